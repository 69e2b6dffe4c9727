/* ingest.c - applies a large bulk run as a table file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An ingested file is durable at once, but the applied index only with the next flush. After a crash in between, the log is
 * replayed over rows from its future. A run ignores such rows (model/txn/txn_bulk.c), but another op might decide differently
 * because of them, such as a commit that validates a range. So the engine is flushed before a file is ingested, unless the entry
 * before was an ingested run too. Then all that can be replayed before an ingested run is ingested runs.
 *
 * Putting the applied row into the file would cost a flush for each run, and every dozen flushes a compaction.
 *
 * The file fits into the engine's lowest level only between the level's other files, so compactions end their files
 * where the latest runs ended (store/engine/engine_rocks_runs.cc), and flushes are merged into a level above the last.
 * If runs land in level 0 all the same, they wait while compactions are behind. The leader tells the sender that it is
 * still at work, so the load slows down and does not time out.
 *
 * The engine merges the small files of runs a little later (store/engine/engine_rocks_merge.cc). Beyond 4,096 small files, and
 * while the disk is full, runs go through the memtable. */
#include "replica/apply/ingest.h"

#include "base/mutation.h"
#include "env/yielding.h"
#include "model/txn/txn_bulk.h"
#include "replica/host/host_internal.h"

#define SPACE_AT 6 /* in a row's key: table, slot */

bool entry_only_op(const struct entry *e, struct op *out)
{
    struct reader in = reader_of(entry_data(e));
    return e->kind == ENTRY_OPS && reader_varint(&in) == 1 && op_decode(reader_lp(&in), out);
}

uint64_t entry_run_bytes(const struct entry *e)
{
    struct op op;
    return entry_only_op(e, &op) ? txn_run_bytes(&op) : 0;
}

bool ingest_suits(const struct replica *r, const struct entry *e)
{
    struct host *h = r->host;
    bool lacks_space = host_now(h) < h->space.flush_ns;
    return entry_run_bytes(e) >= h->limits.put_bytes_per_turn && !lacks_space && engine_wants_files(h->engine);
}

bool ingest_must_wait(const struct replica *r)
{
    /* A new leader serves nobody until it has applied its own first entry. It takes no runs meanwhile, so few stand before that. */
    struct raft_view view;
    raft_view(r->raft, &view);
    if (replica_leads(r) && r->applied_term != view.term) return false;
    struct engine_stats stats;
    engine_stats(r->host->engine, &stats);
    return stats.compactions_behind;
}

void ingest_init(struct ingest *g, const struct replica *r)
{
    bool follows_run = r->queues != NULL && r->queues->ingested_index == r->applied && r->applied != 0;
    *g = (struct ingest){.engine = r->host->engine, .flushes_first = !follows_run, .leads = replica_leads(r)};
}

void ingest_deinit(struct ingest *g)
{
    ASSERT(g->file == NULL);
    buf_deinit(&g->lo);
    buf_deinit(&g->hi);
    buf_deinit(&g->last_piece);
}

/* Heads and the pieces of long values lie far apart, so a file has only one kind: that of the first row, which is a piece if the first
 * value is long. The others stay in the stage, as do pieces that are out of order. Nobody looks for a run's rows before it has been applied. */
static bool take_row(void *ctx, struct bytes row, struct bytes value)
{
    struct ingest *g = ctx;
    if (g->rows == 0 && (row.p[SPACE_AT] == SPACE_HEAD || row.p[SPACE_AT] == SPACE_ELEMENT)) g->space = row.p[SPACE_AT];
    else if (g->rows == 0 || row.p[SPACE_AT] != g->space) return false;
    if (g->space == SPACE_ELEMENT) {
        if (bytes_compare(row, buf_view(&g->last_piece)) <= 0) return false;
        buf_clear(&g->last_piece);
        buf_put_bytes(&g->last_piece, row);
    }
    if (++g->rows % YIELDING_ROWS == 0) env_allow_preemption();
    if (g->status == ST_OK) g->status = engine_ingest_add(g->file, row, value, &g->err);
    return true;
}

void ingest_begin(struct ingest *g, struct stage *stage)
{
    buf_clear(&g->lo);
    buf_clear(&g->hi);
    buf_clear(&g->last_piece);
    g->rows = 0;
    g->status = engine_ingest_new(g->engine, &g->file, &g->err);
    stage->diverts = take_row;
    stage->diverts_ctx = g;
}

enum status ingest_finish(struct ingest *g, enum status ran)
{
    struct engine_ingest *file = g->file;
    enum status st = ran != ST_OK ? ran : g->status;
    g->file = NULL;
    if (st == ST_OK) {
        buf_put_bytes(&g->lo, engine_ingest_range(file).lo);
        buf_put_bytes(&g->hi, engine_ingest_range(file).hi);
    }
    if (st == ST_OK && g->lo.n != 0 && g->flushes_first) st = engine_flush(g->engine, &g->err);
    if (st != ST_OK || g->lo.n == 0 || (!g->leads && MUTATION("run_lost_at_failover"))) {
        engine_ingest_abort(file);
        return st;
    }
    return engine_ingest_finish_unflushed(file, &g->err);
}

bool ingest_commit(const struct ingest *g, struct rows *rows)
{
    if (g->engine == NULL || g->lo.n == 0) return false;
    rows_forget(rows, buf_view(&g->lo), buf_view(&g->hi)); /* it may know them as absent */
    return true;
}
