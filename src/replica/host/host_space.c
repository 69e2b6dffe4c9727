/* host_space.c - see host_space.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/host/host_space.h"

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/kv/kv_build.h"
#include "model/op_table.h"
#include "model/txn/txn.h"
#include "replica/host/host_internal.h"

/* A drop also writes a few short values, such as its entry in the log of schema changes. Definitions are longer. */
#define NOTE_BYTES_MAX 20u

/* Deletes come in bursts, and one compaction is for many of them: it waits until they pause, but not for ever. */
#define QUIET_NS       (1500 * NS_PER_MS)
#define GATHER_NS      (10 * NS_PER_S)
#define TIGHT_NS       (60 * NS_PER_S) /* the elements of deleted keys go in the background, after the first space is back */

enum space_effect { MAY_GROW, KEEPS_SIZE, SHRINKS };

/* A put of an empty value passes, because a drop in SQL leaves such marks for the work that follows it. */
static enum space_effect effect_of_piece(const struct op *op)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    struct txn_item item;
    bool makes_record;
    enum space_effect effect = KEEPS_SIZE;
    if (!txn_header_get(&body, &header)) return MAY_GROW;
    bool changes_schema = header.flags & TXN_FLAG_CHANGES_GUARDED, has_notes = false;
    for (struct reader items = reader_of(txn_items_of(op->opcode, body, &makes_record)); txn_item_get(&items, &item);) {
        bool is_mark = item.kind == ITEM_PUT && item.value.n == 0;
        bool is_note = item.kind == ITEM_PUT && !is_mark && item.value.n <= NOTE_BYTES_MAX;
        changes_schema = changes_schema || item.kind == ITEM_GUARDED;
        has_notes = has_notes || is_note;
        if (item.kind == ITEM_DELETE) effect = SHRINKS;
        else if (txn_item_writes(item.kind) && !is_mark && !is_note) return MAY_GROW;
    }
    return has_notes && !changes_schema ? MAY_GROW : effect;
}

static enum space_effect effect_of(struct bytes encoded)
{
    struct op op;
    if (!op_decode(encoded, &op)) return MAY_GROW;
    switch ((enum op_effect)op_row(op.opcode)->effect) {
    case EFFECT_UNKNOWN:
    case EFFECT_READS: /* a read that is logged takes room in the log, and frees none */
    case EFFECT_GROWS: break;
    case EFFECT_KEEPS: return KEEPS_SIZE;
    case EFFECT_SHRINKS: return SHRINKS;
    case EFFECT_BY_BODY:
        if (op_has(op.opcode, OP_HAS_ITEMS)) return effect_of_piece(&op);
        return kv_only_deletes(&op) ? SHRINKS : MAY_GROW;
    }
    return MAY_GROW;
}

enum status space_admit(struct replica *r, const struct replica_request *write)
{
    if (!log_full(r->host->log)) return ST_OK;
    /* Dropping a table, and adding a node, are changes of the catalog. */
    if (r->table == TABLE_CATALOG || effect_of(write->op) != MAY_GROW) return ST_OK;
    return replica_has_fit_successor(r) && !MUTATION("full_disk_leads_on") ? ST_BUSY : ST_DISK_FULL;
}

bool space_is_tight(struct host *h)
{
    return log_full(h->log) || (h->space.tight_until_ns != 0 && host_now(h) < h->space.tight_until_ns);
}

void space_note_entry(struct replica *r, const struct entry *e)
{
    struct host_space *space = &r->host->space;
    if (e->kind != ENTRY_OPS || !space_is_tight(r->host)) return;
    struct reader ops = reader_of(entry_data(e));
    for (uint64_t count = reader_varint(&ops); count > 0 && !ops.failed; count--) {
        if (effect_of(reader_lp(&ops)) != SHRINKS) continue;
        uint64_t now_ns = host_now(r->host);
        if (id_queue_count(&space->shrunk) == 0) space->first_delete_ns = now_ns;
        space->compact_ns = MIN(now_ns + QUIET_NS, space->first_delete_ns + GATHER_NS);
        id_queue_push(&space->shrunk, r->partition_id);
        return;
    }
}

struct compaction {
    struct env_job job;
    struct host *host;
    uint64_t partition_id;
    struct row_ranges rows;
    enum status status;
    struct error err;
};

static void compaction_run(struct env_job *job)
{
    struct compaction *c = CONTAINER_OF(job, struct compaction, job);
    c->status = ST_OK;
    for (unsigned i = 0; i < c->rows.n && c->status == ST_OK; i++)
        c->status = engine_compact(c->host->engine, buf_view(&c->rows.at[i].lo), buf_view(&c->rows.at[i].hi), &c->err);
}

static void compaction_done(struct env_job *job)
{
    struct compaction *c = CONTAINER_OF(job, struct compaction, job);
    c->host->space.compacting = false;
    if (c->status != ST_OK && c->status != ST_STOPPED)
        diag(DIAG_WARN, "store.not_compacted partition=%llu why=\"%s\"", (unsigned long long)c->partition_id,
             c->err.text);
    row_ranges_deinit(&c->rows);
    mem_free(c);
}

void space_tick(struct host *h, uint64_t now_ns)
{
    struct host_space *space = &h->space;
    if (log_full(h->log)) space->tight_until_ns = now_ns + TIGHT_NS;
    if (id_queue_count(&space->shrunk) == 0 || space->compacting || now_ns < space->compact_ns || h->failed) return;
    struct replica *r = host_replica(h, id_queue_pop(&space->shrunk));
    if (r == NULL) return;
    host_write_rows(h);
    struct compaction *c = mem_zalloc(sizeof *c);
    *c = (struct compaction){.job = {.run = compaction_run, .done = compaction_done},
                             .host = h,
                             .partition_id = r->partition_id,
                             .status = ST_STOPPED};
    row_ranges_init(&c->rows, r->table, &r->lo, &r->hi);
    space->compacting = true;
    host_submit(h, &c->job);
}
