/* txn_commit.c - the steps of two-phase commit in one partition: PREPARE, COMMIT, RESOLVE, SETTLE and FORGET.
 * SPDX-License-Identifier: Apache-2.0
 *
 * One participant is the decider. It is not prepared, unless the transaction is too large for one op: its COMMIT validates and
 * writes its own piece and records the decision, so a transaction in one partition is that one op. The commit timestamp is the
 * COMMIT's own, which the coordinator has raised above every PREPARE.
 *
 * SETTLE asks the decider for the outcome, and aborts the attempt if there is none. A COMMIT must not succeed after that, although
 * the abort is forgotten in the end. So a COMMIT names either its record at the decider (`opened`), which an abort destroys, or a
 * deadline (`not_after`), until which the abort is remembered. Every COMMIT has a deadline for its client's sake too: see
 * data/txn/commit.c. */
#include "base/mutation.h"
#include "model/txn/txn_exact.h"
#include "model/txn/txn_internal.h"
#include "model/txn/txn_parts.h"
#include "model/txn/txn_sorted.h"
#include "model/txn/txn_tuples.h"

#define DROPPED_MAX 64u /* pieces of an aborted record with TXN_FLAG_EXACT, by one RESOLVE */

static struct txn_record new_record(const struct txn_run *run, const struct txn_directory *d)
{
    const struct txn_header *h = &run->header;
    return (struct txn_record){.attempt = h->attempt,
                               .owner = h->owner,
                               .priority = h->priority,
                               .state = RECORD_PREPARED,
                               .flags = h->flags & (TXN_FLAG_NO_FEED | TXN_FLAG_CROSS_TABLE | TXN_FLAG_JOURNALED |
                                                    TXN_FLAG_TUPLES | TXN_FLAG_INDEXED),
                               .prepare_ts = run->kv.view->ts,
                               .seat = d->free_seat};
}

/* Runs a step with the attempt's record at hand. */
static enum status with_directory(struct txn_run *run, uint64_t attempt,
                                  enum status (*step)(struct txn_run *run, struct txn_directory *d))
{
    struct txn_directory directory;
    if (attempt == 0) return txn_malformed(run);
    enum status st = txn_directory_open(run->kv.view, attempt, run->header.flags, &directory);
    if (st == ST_OK) st = step(run, &directory);
    txn_directory_close(&directory);
    return st;
}

static bool has_room(const struct txn_run *run, const struct txn_directory *d)
{
    return d->found || run->kv.view->counters->transactions < TXN_RECORDS_MAX;
}

static struct bytes piece_row(struct txn_run *run, const struct txn_record *record, uint32_t number)
{
    struct buf *row = kv_temp(&run->kv);
    txn_piece_row(run->kv.view, record, number, row);
    return buf_view(row);
}

/* ---- PREPARE ---- */

/* Leaves in run->intents only those that it could not list. */
static enum status list_intents(struct txn_run *run, struct txn_record *record, size_t written_bytes, bool *out_listed)
{
    struct intents ranges = {0};
    struct intent intent;
    record->flags |= run->header.flags & (TXN_FLAG_EXACT | TXN_FLAG_CROSS_TABLE);
    enum status st = txn_exact_add(run->kv.view, record, record->pieces, buf_view(&run->intents.encoded),
                                   kv_temp(&run->kv), out_listed);
    if (record->flags & TXN_FLAG_MAPPED && (*out_listed || written_bytes != 0))
        txn_exact_map(run->kv.view, record, written_bytes, buf_view(&run->intents.encoded), *out_listed);
    if (!*out_listed) return st;
    for (struct reader in = reader_of(buf_view(&run->intents.encoded)); intent_get(&in, &intent);)
        if (intent.hi.n != 0) intents_add(&ranges, intent);
    buf_deinit(&run->intents.encoded);
    run->intents = ranges;
    return st;
}

/* In the simulator, leaves are split at once, and every other attempt finds the tree full. */
static struct intent_tree_limits tree_limits(const struct txn_header *h)
{
    if (!(h->flags & TXN_FLAG_FEW_INTENTS)) return (struct intent_tree_limits){.leaf_bytes = 4 << 10, .bytes = 4 << 20};
    return (struct intent_tree_limits){.leaf_bytes = 32, .bytes = h->attempt & 2 ? 0 : 1 << 10};
}

/* Leaves none in run->intents, unless the tree is full. */
static enum status index_intents(struct txn_run *run, struct txn_directory *d, struct txn_record *record)
{
    struct intent_tree_limits limits = tree_limits(&run->header);
    bool added = false;
    enum status st = txn_directory_add_intents(run->kv.view, d, record, buf_view(&run->intents.encoded), &limits,
                                               &added);
    if (added) buf_clear(&run->intents.encoded);
    return st;
}

/* The record itself takes those that have found no other place. */
static void keep_intents(struct txn_run *run, struct txn_record *record)
{
    struct buf *intents = kv_temp(&run->kv);
    buf_put_bytes(&run->intents.encoded, record->intents);
    intents_condense(buf_view(&run->intents.encoded),
                     run->header.flags & TXN_FLAG_FEW_INTENTS ? TXN_INTENTS_FEW : TXN_INTENTS_MAX, intents);
    record->intents = buf_view(intents);
}

static struct bytes writes_among(struct txn_run *run, struct bytes items)
{
    struct buf *writes = kv_temp(&run->kv);
    struct txn_item item;
    struct reader in = reader_of(items);
    for (const uint8_t *at = in.p; txn_item_get(&in, &item); at = in.p)
        if (txn_item_writes(item.kind) || item.kind == ITEM_JOURNAL) buf_put(writes, at, (size_t)(in.p - at));
    return buf_view(writes);
}

/* Only its first PREPARE can stage a record, as readers may rely on one that is not staged to block them. A map needs all pieces to
 * have TXN_FLAG_EXACT. False if this one lacks it. */
static bool note_staging(const struct txn_run *run, bool is_new, struct txn_record *record)
{
    uint64_t flags = run->header.flags;
    if (is_new && flags & TXN_FLAG_STAGED) record->flags |= TXN_FLAG_STAGED | TXN_FLAG_MAPPED;
    if (!(flags & TXN_FLAG_STAGED)) record->flags &= ~(uint64_t)TXN_FLAG_STAGED;
    return !(record->flags & TXN_FLAG_MAPPED) || flags & TXN_FLAG_EXACT;
}

static void store_piece(struct txn_run *run, struct txn_record *record, struct bytes items)
{
    struct op_view *view = run->kv.view;
    if (run->header.flags & TXN_FLAG_PARTS && items.n != 0) {
        struct buf *stored = kv_temp(&run->kv);
        record->flags |= TXN_FLAG_PARTS;
        txn_parts_put(view, record->attempt, record->pieces, run->header.flags, items, stored);
        items = buf_view(stored);
    }
    view->put(view->ctx, piece_row(run, record, record->pieces++), items);
}

static enum status prepare(struct txn_run *run, struct txn_directory *d)
{
    struct op_view *view = run->kv.view;
    struct reader *body = &run->kv.body;
    struct txn_address address;
    struct piece_summary piece;
    const uint8_t *decider = body->p;
    if (!txn_address_get(body, &address)) return txn_malformed(run);
    struct txn_record record = d->found ? d->record : new_record(run, d);
    record.decider = bytes_of(decider, (size_t)(body->p - decider));
    struct bytes items = reader_bytes(body, reader_left(body));
    if (record.state != RECORD_PREPARED) return txn_verdict(run, VERDICT_ABORTED, view->ts);
    if (!has_room(run, d)) return txn_verdict(run, VERDICT_BLOCKED, 0);
    if (!note_staging(run, !d->found, &record)) return txn_malformed(run);
    enum status st = txn_piece_validate(run, items, &piece);
    bool listed = false;
    if (txn_going(run, st) && run->header.flags & TXN_FLAG_SORTED && !(run->header.flags & TXN_FLAG_PARTS))
        items = writes_among(run, items);
    if (txn_going(run, st) && run->header.flags & TXN_FLAG_EXACT)
        st = list_intents(run, &record, piece.writes ? items.n : 0, &listed);
    else if (txn_going(run, st) && d->is_indexed && run->intents.encoded.n != 0) st = index_intents(run, d, &record);
    if (!txn_going(run, st)) return st;

    if (run->intents.encoded.n != 0 || record.intents.n != 0) keep_intents(run, &record);
    if (piece.guarded) record.flags |= TXN_FLAG_GUARDED;
    /* Without this flag, the piece's incarnations were counted without those of its tuples. */
    if (!(run->header.flags & TXN_FLAG_TUPLES)) record.flags &= ~(uint64_t)TXN_FLAG_TUPLES;
    if (run->header.flags & TXN_FLAG_SORTED)
        record.flags |= run->header.flags & (TXN_FLAG_SORTED | TXN_FLAG_STACKS | TXN_FLAG_FEW_INTENTS);
    if (piece.writes || listed) /* a list goes with its piece */
        store_piece(run, &record, piece.writes ? items : BYTES_LIT(""));
    run->number = view->ts;
    buf_put_varint(&run->rest, record.prepare_ts);
    return txn_directory_store(view, d, &record);
}

enum status txn_op_prepare(struct txn_run *run) { return with_directory(run, run->header.attempt, prepare); }

/* ---- deciding ---- */

static void clear_intents(struct txn_record *record)
{
    record->intents = (struct bytes){0};
    record->span = (struct intent_span){0};
    record->is_in_tree = false;
}

static void mark_committed(struct op_view *view, struct txn_record *record, hlc_t commit_ts)
{
    ASSERT(record->state == RECORD_PREPARED); /* model/txn invariant 1 */
    ASSERT(commit_ts != 0);
    record->state = RECORD_COMMITTED;
    record->commit_ts = commit_ts;
    record->flags &= ~(uint64_t)TXN_FLAG_STAGED;
    if (record->flags & TXN_FLAG_GUARDED) view->counters->guarded_ts = MAX(view->counters->guarded_ts, commit_ts);
    if (record->pieces_resolved == record->pieces) clear_intents(record);
}

static void mark_aborted(struct txn_record *record)
{
    ASSERT(record->state != RECORD_COMMITTED); /* model/txn invariant 1 */
    record->state = RECORD_ABORTED;
    record->flags &= ~(uint64_t)TXN_FLAG_STAGED;
    clear_intents(record);
}

static bool may_commit(const struct txn_run *run, const struct txn_directory *d, hlc_t opened, hlc_t not_after)
{
    if (d->found && d->record.state != RECORD_PREPARED) return false;
    if (opened != 0 && !(d->found && d->record.prepare_ts == opened)) return false;
    return not_after == 0 || run->kv.view->ts <= not_after;
}

static enum status commit(struct txn_run *run, struct txn_directory *d)
{
    struct op_view *view = run->kv.view;
    struct reader *body = &run->kv.body;
    struct piece_summary piece;
    hlc_t opened = reader_varint(body), not_after = reader_varint(body);
    struct bytes participants = reader_lp(body), items = reader_bytes(body, reader_left(body));
    if (body->failed) return txn_malformed(run);
    bool keeps_record = d->found || participants.n != 0;
    if (!may_commit(run, d, opened, not_after)) return txn_verdict(run, VERDICT_ABORTED, view->ts);
    if (keeps_record && !has_room(run, d)) return txn_verdict(run, VERDICT_BLOCKED, 0);
    enum status st = txn_piece_validate(run, items, &piece);
    if (txn_going(run, st) && piece.appends) st = txn_appends_place(run, &items);
    if (txn_going(run, st) && piece.writes) st = txn_piece_apply(run, items, view->ts, run->header.flags);
    if (!txn_going(run, st)) return st;

    struct txn_record record = d->found ? d->record : new_record(run, d);
    if (piece.guarded) record.flags |= TXN_FLAG_GUARDED;
    mark_committed(view, &record, view->ts);
    record.is_decision = true;
    record.participants = participants;
    run->number = view->ts;
    return keeps_record ? txn_directory_store(view, d, &record) : ST_OK;
}

enum status txn_op_commit(struct txn_run *run) { return with_directory(run, run->header.attempt, commit); }

static enum status settle(struct txn_run *run, struct txn_directory *d)
{
    hlc_t remember_until = reader_varint(&run->kv.body);
    if (!reader_done(&run->kv.body)) return txn_malformed(run);
    struct txn_record record = d->found ? d->record : new_record(run, d);
    if (record.state == RECORD_COMMITTED) return txn_verdict(run, VERDICT_OK, record.commit_ts);
    mark_aborted(&record);
    record.is_decision = true;
    record.commit_ts = MAX(record.commit_ts, remember_until);
    return txn_directory_store(run->kv.view, d, &record);
}

enum status txn_op_settle(struct txn_run *run) { return with_directory(run, run->header.attempt, settle); }

/* ---- finishing ---- */

/* Writes the record's next piece, or a step of it. */
static enum status write_piece(struct txn_run *run, struct txn_record *record, struct bytes row, bool *out_is_done)
{
    struct op_view *view = run->kv.view;
    struct buf *items = kv_temp(&run->kv);
    struct bytes stored;
    hlc_t commit_ts = MUTATION("txn_commit_ts_too_low") ? record->prepare_ts : record->commit_ts;
    enum status st = view->get(view->ctx, row, &stored);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_CORRUPT : st;
    struct bytes rest = txn_piece_rest(record, record->pieces_resolved, stored);
    bool sorted = record->flags & TXN_FLAG_SORTED && run->header.flags & TXN_FLAG_BULK;
    buf_put_bytes(items, sorted ? txn_sorted_next_step(record, rest) : rest);
    struct bytes left = sorted ? buf_view(items) : BYTES_LIT("");
    st = sorted ? txn_sorted_apply(run, record, &left, commit_ts)
                : txn_piece_apply(run, buf_view(items), commit_ts, record->flags);
    if (st != ST_OK) return st;
    *out_is_done = items->n - left.n == rest.n;
    if (*out_is_done) record->written_bytes = 0;
    else if (txn_sorted_takes_steps(record)) record->written_bytes += (uint32_t)(items->n - left.n);
    else view->put(view->ctx, row, left);
    return ST_OK;
}

static enum status count_parts(struct op_view *view, const struct txn_record *record, struct bytes row, uint32_t *out)
{
    struct bytes stored = {0};
    enum status st = record->flags & TXN_FLAG_PARTS ? view->get(view->ctx, row, &stored) : ST_OK;
    if (st == ST_OK) *out = txn_parts_count(stored);
    return st == ST_NOT_FOUND ? ST_CORRUPT : st;
}

static enum status write_parts(struct txn_run *run, const struct txn_record *record, uint32_t parts)
{
    struct buf items = {0};
    enum status st = txn_parts_get(run->kv.view, record->attempt, record->pieces_resolved, parts, &items);
    if (st == ST_OK) st = txn_piece_apply(run, buf_view(&items), record->commit_ts, record->flags);
    buf_deinit(&items);
    return st;
}

static enum status resolve_piece(struct txn_run *run, struct txn_record *record)
{
    struct op_view *view = run->kv.view;
    ASSERT(record->state != RECORD_PREPARED); /* model/txn invariant 2 */
    ASSERT(record->pieces_resolved < record->pieces);
    uint32_t number = record->pieces_resolved, parts = 0;
    struct bytes row = piece_row(run, record, number);
    bool is_done = true;
    enum status st = count_parts(view, record, row, &parts);
    if (st == ST_OK && record->state == RECORD_COMMITTED)
        st = parts != 0 ? write_parts(run, record, parts) : write_piece(run, record, row, &is_done);
    if (st != ST_OK || !is_done) return st;
    record->pieces_resolved++;
    view->del(view->ctx, row);
    txn_parts_delete(view, record->attempt, number, parts);
    return record->flags & TXN_FLAG_EXACT ? txn_exact_drop(view, record, number) : ST_OK;
}

/* Writes a piece or a step of it, or drops many. A record that knows its outcome already keeps it. */
static enum status resolve(struct txn_run *run, struct txn_directory *d)
{
    struct txn_record record = d->record;
    enum status st = ST_OK;
    if (!d->found) return txn_verdict(run, VERDICT_OK, 0);
    if (record.state == RECORD_PREPARED && run->header.above != 0)
        mark_committed(run->kv.view, &record, run->header.above);
    if (record.state == RECORD_PREPARED) mark_aborted(&record);
    uint32_t at_once = record.state == RECORD_COMMITTED ? 1 : record.flags & TXN_FLAG_EXACT ? DROPPED_MAX : UINT32_MAX;
    bool writes = !(run->header.flags & TXN_FLAG_OUTCOME_ONLY);
    for (; writes && st == ST_OK && at_once != 0 && record.pieces_resolved < record.pieces; at_once--)
        st = resolve_piece(run, &record);
    if (writes && st == ST_OK && record.span.modes != 0)
        st = txn_exact_narrow(run->kv.view, &record, kv_temp(&run->kv));
    if (st != ST_OK) return st;
    uint32_t left = record.pieces - record.pieces_resolved;
    if (left == 0) clear_intents(&record);
    run->number = left;
    return txn_directory_store(run->kv.view, d, left != 0 || record.is_decision ? &record : NULL);
}

enum status txn_op_resolve(struct txn_run *run) { return with_directory(run, run->header.attempt, resolve); }

static enum status forget(struct txn_run *run, struct txn_directory *d)
{
    const struct txn_record *record = &d->record;
    if (!d->found || !record->is_decision || record->pieces_resolved != record->pieces) return ST_OK;
    bool may_go = record->state == RECORD_COMMITTED || run->kv.view->ts > record->commit_ts;
    return may_go ? txn_directory_store(run->kv.view, d, NULL) : ST_OK;
}

enum status txn_op_forget(struct txn_run *run) { return with_directory(run, run->header.attempt, forget); }

enum status txn_forget_carried(struct txn_run *run)
{
    struct reader in = reader_of(run->header.forgets);
    enum status st = ST_OK;
    if (run->header.forgets.n > TXN_FORGETS_MAX * sizeof(uint64_t)) return txn_malformed(run);
    while (txn_going(run, st) && reader_left(&in) != 0) st = with_directory(run, reader_u64(&in), forget);
    return st;
}
