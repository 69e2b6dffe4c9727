/* txn.c - the transaction model: dispatch, what its ops will read, and the check of key-value ops against intents.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/txn/txn.h"

#include "base/large.h"
#include "base/mutation.h"
#include "model/kv/move/kv_handover.h"
#include "model/op_list.h"
#include "model/op_table.h"
#include "model/txn/txn_await.h"
#include "model/txn/txn_changed.h"
#include "model/txn/txn_internal.h"
#include "model/txn/txn_new_key.h"
#include "model/txn/txn_proof.h"
#include "model/txn/txn_sorted.h"
#include "model/txn/txn_tuples.h"
#include "model/txn/txn_versions.h"
#include "model/txn/txn_written.h"
#include "model/view/op_overlay.h"

#define PATCHED_BYTES_MAX (256u << 10) /* of the values that a COMMIT patches, if it is to share its entry */

enum status txn_refuse(struct txn_run *run, const char *why)
{
    txn_verdict(run, VERDICT_REFUSED, 0);
    buf_put_bytes(&run->rest, bytes_str(why));
    return ST_OK;
}

enum status txn_moved(struct txn_run *run)
{
    txn_verdict(run, VERDICT_MOVED, 0);
    point_put(run->kv.view->lo, &run->rest);
    point_put(run->kv.view->hi, &run->rest);
    return ST_OK;
}

static enum status check_records(struct txn_run *run, struct intent_query query)
{
    struct op_view *view = run->kv.view;
    hlc_t guard = run->header.guard;
    if (guard != 0 && guard < view->counters->guarded_ts)
        return txn_verdict(run, VERDICT_GUARD_CHANGED, view->counters->guarded_ts);
    if (run->header.flags & TXN_FLAG_PROOF && MUTATION("follower_passes_intent")) return ST_OK;
    query.intents = buf_view(&run->intents.encoded);
    query.attempt = run->header.attempt;
    query.any_of_flags = guard != 0 ? TXN_FLAG_GUARDED : 0;
    return txn_directory_blocks(view, &query, &run->number);
}

enum status txn_check_others(struct txn_run *run, hlc_t prepared_up_to)
{
    return check_records(run, (struct intent_query){.prepared_up_to = prepared_up_to});
}

enum status txn_check_read(struct txn_run *run, hlc_t prepared_up_to)
{
    struct intent_query query = {.prepared_up_to = prepared_up_to, .passes_staged = true, .committed = &run->committed};
    return check_records(run, query);
}

static bool is_bulk_step(const struct op *op, const struct txn_header *header)
{
    return op_has(op->opcode, OP_MAY_BE_BULK) && header->flags & TXN_FLAG_BULK;
}

static enum status txn_op_records(struct txn_run *run) { return txn_directory_list(run->kv.view, &run->rest); }

#define HANDLER(opcode, run, ...) [(opcode)-OPCODE_TXN] = (run),
static enum status (*const handlers[])(struct txn_run *run) = {TXN_OPS(HANDLER)};

static enum status dispatch(struct txn_run *run, uint16_t opcode)
{
    enum status (*handler)(struct txn_run *) = handlers[opcode - OPCODE_TXN];
    const struct handover *h = &run->kv.view->counters->handover;
    uint8_t when = op_row(opcode)->handover;
    if (handler == NULL) handler = txn_malformed; /* the leader answers these from its memory */
    if (when == TXN_HANDOVER_ALWAYS || (when == TXN_HANDOVER_READABLE && handover_serves(h)) ||
        (when == TXN_HANDOVER_IDLE && h->state == HANDOVER_NONE))
        return handler(run);
    if (h->transactions >= HANDOVER_TXN_PAUSED) return txn_verdict(run, VERDICT_CONFLICT, 0);
    bool served = when == TXN_HANDOVER_SERVED && h->transactions == HANDOVER_TXN_SERVED && handover_serves(h);
    if ((h->state != HANDOVER_NONE && !served) || is_dealt(run->kv.view->by))
        return txn_refuse(run, "a table has no transactions while it is being repartitioned");
    return handler(run);
}

/* In a partition that gives its keys away, the keys that a commit writes have to be given again. */
static enum status dispatch_noting(struct txn_run *run, uint16_t opcode)
{
    struct op_view *base = run->kv.view;
    struct note_writer writer;
    if (!op_has(opcode, OP_APPLIES_PIECE) || !handover_notes(&base->counters->handover) || MUTATION("commit_not_noted"))
        return dispatch(run, opcode);
    note_writer_init(&writer, base);
    run->kv.view = &writer.view;
    enum status st = dispatch(run, opcode);
    run->kv.view = base;
    if (writer.status != ST_OK) st = writer.status;
    note_writer_deinit(&writer);
    return st;
}

static enum status dispatch_with_options(struct txn_run *run, uint16_t opcode)
{
    struct txn_read_options options = txn_read_options_get(opcode, run->header.flags, &run->kv.body);
    if (!options.follows) run->fields = opcode == TXN_OP_LOCK ? run->header.fields : options.fields;
    struct op_view *view = run->kv.view;
    enum status st = txn_forget_carried(run);
    if (txn_going(run, st)) st = dispatch_noting(run, opcode);
    run->kv.view = view;
    if (st == ST_CONFLICT && run->unwritten != NULL) st = txn_verdict(run, VERDICT_CONFLICT, 0);
    if (options.follows && txn_going(run, st)) txn_follow_entries(run, &options);
    return st;
}

static enum status run_op(const struct op *op, struct op_view *view, struct buf *out)
{
    if (op_row(op->opcode)->effect == EFFECT_UNKNOWN) return ST_VERSION;
    struct kv_made made = kv_made_for(op);
    struct txn_run run = {0};
    enum status st;
    kv_run_init(&run.kv, op, view, &made, &run.rest);
    if (!txn_header_get(&run.kv.body, &run.header) || op_writes(op->opcode) != (view->put != NULL))
        st = txn_malformed(&run);
    else if (!txn_flags_are_known(op->opcode, run.header.flags))
        st = txn_refuse(&run, "the operation has a flag that this node does not know");
    else if (!op_here(view, &run.header.at)) st = ST_STALE;
    else if (view->budget != NULL && is_bulk_step(op, &run.header)) st = ST_TOO_LARGE;
    else st = dispatch_with_options(&run, op->opcode);
    /* A write's answer has to be an outcome: the coordinator acts on it, so a late copy of the op must not be run. */
    if (st == ST_LOCKED && op_writes(op->opcode)) st = txn_verdict(&run, VERDICT_BLOCKED, run.number);
    if (st == ST_OK) {
        txn_answer_begin(run.verdict, run.number, run.rest.n, out);
        large_put(out, buf_view(&run.rest), run.rest.n > LARGE_STEP ? &run.rest : NULL);
    }
    kv_run_deinit(&run.kv);
    buf_deinit(&run.rest);
    buf_deinit(&run.projected);
    buf_deinit(&run.committed);
    txn_unwritten_free(run.unwritten);
    buf_deinit(&run.intents.encoded);
    return st;
}

/* How many timestamps an op takes beyond those for its incarnations: see STREAMED_COMMIT_STEP. A stream passes over two in each step. */
static uint64_t room_for_changes(const struct op *op)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    if (op->opcode != TXN_OP_COMMIT || !txn_header_get(&body, &header) || header.changes == 0) return 0;
    uint64_t changes = MIN(header.changes, STREAMED_CHANGES_MAX);
    return changes + changes / 64 + 4 + STREAMED_COMMIT_STEP;
}

static enum status txn_model_run(const struct op *op, struct op_view *view, struct buf *out)
{
    uint64_t room = room_for_changes(op);
    if (room == 0) return run_op(op, view, out);
    struct op_view later = *view;
    later.ts = (view->ts + room) / STREAMED_COMMIT_STEP * STREAMED_COMMIT_STEP;
    return run_op(op, &later, out);
}

struct bytes txn_items_of(uint16_t opcode, struct reader body, bool *out_makes_record)
{
    struct txn_address decider;
    *out_makes_record = opcode == TXN_OP_PREPARE;
    if (opcode == TXN_OP_PREPARE) {
        txn_address_get(&body, &decider);
    } else if (opcode == TXN_OP_COMMIT) {
        reader_varint(&body);
        reader_varint(&body);
        *out_makes_record = reader_lp(&body).n != 0;
    }
    return reader_bytes(&body, reader_left(&body));
}

/* The items that a RESOLVE would write after `earlier` others, if the directory and the piece are in memory. */
static struct bytes next_piece(struct op_view *view, const struct txn_header *header, uint32_t earlier, struct buf *row,
                               op_reads_each each, void *ctx)
{
    struct bytes value;
    struct txn_record record;
    if (!txn_directory_peek(view, header->attempt, each, ctx, &record) || header->flags & TXN_FLAG_OUTCOME_ONLY)
        return (struct bytes){0};
    bool commits = record.state == RECORD_COMMITTED || (record.state == RECORD_PREPARED && header->above != 0);
    if (!commits) return (struct bytes){0};
    uint32_t skipped = txn_sorted_takes_steps(&record) ? 0 : earlier;
    earlier -= skipped;
    for (uint32_t number = record.pieces_resolved + skipped; number < record.pieces; number++) {
        buf_clear(row);
        txn_piece_row(view, &record, number, row);
        each(ctx, buf_view(row), (struct bytes){0}, true);
        if (view->get(view->ctx, buf_view(row), &value) != ST_OK) break;
        struct reader rest = reader_of(txn_piece_rest(&record, number, value));
        do {
            struct bytes step = txn_sorted_next_step(&record, bytes_of(rest.p, reader_left(&rest)));
            if (earlier-- == 0) return step;
            reader_bytes(&rest, step.n);
        } while (reader_left(&rest) != 0);
    }
    return (struct bytes){0};
}

uint64_t txn_bulk_attempt(const struct op *op)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    return op_has(op->opcode, OP_MAY_BE_BULK) && txn_header_get(&body, &header) && is_bulk_step(op, &header)
               ? header.attempt
               : 0;
}

struct bytes txn_step_items(const struct op *op, struct op_view *view, uint32_t earlier, op_reads_each each, void *ctx)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    struct buf row = {0};
    struct bytes items = {0};
    if (!txn_header_get(&body, &header)) return items;
    if (op_has(op->opcode, OP_HAS_ITEMS)) items = txn_items_of(op->opcode, body, &(bool){false});
    if (op->opcode == TXN_OP_RESOLVE) items = next_piece(view, &header, earlier, &row, each, ctx);
    buf_deinit(&row);
    return items;
}

struct bytes txn_step_items_read(const struct op *op, struct op_view *view, struct bytes items, struct buf *room)
{
    struct reader body = reader_of(op->body);
    struct txn_run run = {0};
    if (op->opcode == TXN_OP_RESOLVE || !txn_header_get(&body, &run.header) || !(run.header.flags & TXN_FLAG_SORTED))
        return items;
    kv_run_init(&run.kv, op, view, NULL, NULL);
    (void)txn_sorted_items_to_read(&run, items, room);
    kv_run_deinit(&run.kv);
    return buf_view(room);
}

void txn_name_heads(struct bytes items, const struct op_view *view, op_reads_each each, void *ctx)
{
    struct txn_item item;
    struct bytes last = {0};
    struct buf row = {0};
    for (struct reader in = reader_of(items); txn_item_get(&in, &item);) {
        if (!txn_item_reads_head(item.kind) || txn_item_is_new_key(&item) ||
            (last.p != NULL && bytes_equal(last, item.key)))
            continue;
        last = item.key;
        buf_clear(&row);
        row_head(&row, view->table, view->by, item.key);
        each(ctx, buf_view(&row), (struct bytes){0}, false);
    }
    buf_deinit(&row);
}

static void txn_reads(const struct op *op, struct op_view *view, op_reads_each each, void *ctx)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    if (!op_writes(op->opcode)) return;
    if (op->opcode != TXN_OP_IMPORT) txn_name_heads(txn_step_items(op, view, 0, each, ctx), view, each, ctx);
    else if (txn_header_get(&body, &header)) txn_import_reads(body, view, each, ctx);
}

/* Only the first key of a read: enough to sample load, and the router must not take the keys for one slot's. */
static void txn_keys(const struct op *op, op_keys_each each, void *ctx)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    struct txn_waiter waiter;
    if ((op->opcode != TXN_OP_READ && op->opcode != TXN_OP_LOCK) || !txn_header_get(&body, &header)) return;
    txn_read_options_get(op->opcode, header.flags, &body);
    if (op->opcode == TXN_OP_LOCK) {
        txn_waiter_get(&body, &waiter);
        reader_varint(&body);
    }
    reader_varint(&body);
    struct bytes key = reader_lp(&body);
    if (!body.failed) each(ctx, key, op->opcode == TXN_OP_READ);
}

static uint64_t txn_timestamps(const struct op *op)
{
    return op_row(op->opcode)->timestamps == TIMESTAMPS_PIECE ? TXN_PIECE_INCARNATIONS + room_for_changes(op) : 1;
}

static hlc_t txn_above(const struct op *op)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    return txn_header_get(&body, &header) ? header.above : 0;
}

/* A short patch may have the partition write its value whole. */
static bool patches_much(const struct op *op, struct reader body)
{
    struct txn_item item;
    bool makes_record;
    size_t bytes = 0;
    if (op->opcode != TXN_OP_COMMIT) return false;
    for (struct reader in = reader_of(txn_items_of(op->opcode, body, &makes_record)); txn_item_get(&in, &item);)
        if (item.kind == ITEM_PATCH) bytes += txn_item_value_bytes(&item);
    return bytes > PATCHED_BYTES_MAX;
}

/* So that no entry has several, and the ops of others do not go to the worker along with one. */
static bool txn_grows(const struct op *op)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    return op_has(op->opcode, OP_OWN_ENTRY) ||
           (txn_header_get(&body, &header) && (is_bulk_step(op, &header) || patches_much(op, body)));
}

const struct op_model txn_model = {
    .name = "txn",
    .run = txn_model_run,
    .reads = txn_reads,
    .keys = txn_keys,
    .timestamps = txn_timestamps,
    .above = txn_above,
    .grows = txn_grows,
};

/* ---- key-value ops and intents ---- */

struct plain_keys {
    const struct op_view *view;
    struct intents intents;
    size_t count;
};

static bool add_plain_key(void *ctx, struct bytes key, bool read)
{
    struct plain_keys *keys = ctx;
    keys->count++;
    intents_add_key(&keys->intents, keys->view, key, read ? INTENT_READ : INTENT_DELETE);
    return true;
}

static const struct intent ALL_KEYS = {INTENT_READ, {(const uint8_t *)"", 0}, {(const uint8_t *)"\xff\xff\xff\xff", 4}};

/* Heeds the records that were prepared up to a time; 0: all. With `committed` it checks as txn_check_read does. */
static enum status check_intents(struct op_view *view, struct intents *intents, hlc_t up_to, struct buf *committed)
{
    uint64_t priority;
    struct intent_query query = {.intents = buf_view(&intents->encoded),
                                 .prepared_up_to = up_to != 0 ? up_to : UINT64_MAX,
                                 .passes_staged = committed != NULL,
                                 .committed = committed};
    enum status st = intents->count != 0 ? txn_directory_blocks(view, &query, &priority) : ST_OK;
    buf_deinit(&intents->encoded);
    return st;
}

static enum status check_plain(const struct op *op, struct op_view *view, struct buf *committed)
{
    struct plain_keys keys = {.view = view};
    if (op->opcode == KV_HANDOVER) /* records are not handed over */
        return handover_awaits_records(op->body) ? ST_LOCKED : ST_OK;
    if (view->put == NULL && MUTATION("txn_reader_ignores_intents")) return ST_OK;
    if (op_has(op->opcode, OP_READS_ALL_KEYS)) intents_add(&keys.intents, ALL_KEYS);
    else op_keys(op, add_plain_key, &keys);
    /* A read may pass over transactions that were prepared after it arrived, which keeps it from starving. A read of several keys
     * may not: it could see a write that depends on such a transaction. The time 1 is that of levels which heed no intents. */
    bool heeds_all = keys.count > 1 && view->intents_up_to != 1;
    return check_intents(view, &keys.intents, heeds_all ? 0 : view->intents_up_to, committed);
}

enum status txn_check_plain(const struct op *op, struct op_view *view) { return check_plain(op, view, NULL); }

static enum status run_plain_read(const struct op *op, struct op_view *view, struct buf *out)
{
    struct buf committed = {0};
    struct txn_unwritten *unwritten = NULL;
    enum status st = check_plain(op, view, &committed);
    if (st == ST_OK) unwritten = txn_unwritten_new(view, buf_view(&committed), UINT64_MAX, LATER_COMMITS_HIDDEN);
    if (unwritten != NULL) view = txn_unwritten_view(unwritten);
    if (unwritten != NULL && op->opcode == KV_DBSIZE) view->as_of = true; /* so it counts, and trusts no counter */
    if (st == ST_OK) st = kv_model.run(op, view, out);
    txn_unwritten_free(unwritten);
    buf_deinit(&committed);
    return st;
}

/* These ops find their keys as they go, so they run on an overlay, which is checked before it is written. */
static enum status run_sweeping(const struct op *op, struct op_view *view, struct buf *out)
{
    struct op_overlay overlay;
    struct intents written = {0};
    struct row_parts parts;
    op_overlay_init(&overlay, view);
    enum status st = kv_model.run(op, &overlay.view, out);
    for (struct row_node *n = row_tree_first(&overlay.writes); st == ST_OK && n != NULL; n = row_tree_next(n))
        if (row_parse(n->key, &parts) && parts.space == SPACE_HEAD)
            intents_add(&written, (struct intent){.mode = INTENT_DELETE, .lo = n->key});
    if (st == ST_OK) st = check_intents(view, &written, 0, NULL);
    if (st == ST_OK && op->opcode == KV_FLUSH) { /* an acknowledged transaction may have yet to create its keys */
        struct intents all = {0};
        intents_add(&all, ALL_KEYS);
        st = check_intents(view, &all, 0, NULL);
    }
    if (st == ST_OK) op_overlay_commit(&overlay);
    op_overlay_deinit(&overlay);
    return st;
}

enum status txn_run_plain(const struct op *op, struct op_view *view, struct buf *out)
{
    if (view->put == NULL) return run_plain_read(op, view, out);
    if (op_has(op->opcode, OP_FINDS_KEYS)) return run_sweeping(op, view, out);
    enum status st = txn_check_plain(op, view);
    return st == ST_OK ? kv_model.run(op, view, out) : st;
}
