/* commit.c - the coordinator's side of a commit: cuts the write set into pieces, prepares them, and has the decider commit.
 * SPDX-License-Identifier: Apache-2.0
 *
 * model/txn/txn_commit.c has the partitions' side. An attempt that meets an older transaction's intent, or anybody's lock, is
 * aborted and made again; only one that is older than the intent's transaction waits for it (wait-die). So no two attempts ever
 * wait for each other.
 *
 * A participant that writes nothing is asked for a promise in place of a PREPARE (promises.h). If it gives none, or the COMMIT comes too
 * late for one, the same attempt prepares those pieces after all.
 *
 * Functions here return ST_BUSY for "abort this attempt and make another".
 *
 * A PREPARE or COMMIT never waits for a lock: the leader refuses it, and the attempt is aborted. If another copy of the
 * op may have been logged, as after a change of leaders, that refusal proves nothing. The router then sends an expired,
 * empty COMMIT under the same op id. Whichever is logged first gives the outcome of both.
 *
 * The write set is read in the order of its keys, and cut into pieces of 2,000 items. Once eight pieces are full, the
 * commit counts as large:
 *
 * - Each PREPARE and RESOLVE of a piece is an entry of its own, which a worker runs. It reads the piece's rows by a
 *   scan where they lie close together (model/view/heads_view.h), and its writes go to the engine past the row cache.
 * - Its intents would fill the tree, so each piece lists its own (model/txn/txn_exact.h). A key is free once its
 *   piece is resolved.
 * - At most eight PREPAREs, or four RESOLVEs for each partition, are under way, which bounds what other requests queue
 *   behind. They are not background work, as holding them back would keep the transaction's keys blocked.
 * - Its pieces are *staged*: their intents stop writers and lockers, but no reader. Once all are there, a PREPARE without items
 *   *announces* the commit to each participant but the decider, and the COMMIT is stamped above those. So a read that finds a
 *   staged record is earlier than the commit, and a reader waits only from the announcement to the first RESOLVE, which
 *   writes nothing. After that it reads the stored pieces (model/txn/txn_unwritten.h).
 * - The client is answered once each partition knows of the commit and has released its locks. A writer of a key that has
 *   yet to be written waits. The client itself waits for the last piece if there are more than 256 MiB, if its shard is
 *   still writing another large commit, or if its requests have a time limit. */
#include "base/cluster_version.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/changes/journal_internal.h"
#include "data/data_internal.h"
#include "data/memory_pressure.h"
#include "data/shares.h"
#include "data/txn/commit_writer.h"
#include "data/txn/fences.h"
#include "data/txn/group_commit.h"
#include "data/txn/promises.h"
#include "data/txn/table_locks.h"
#include "data/txn/waits.h"
#include "model/txn/txn_new_key.h"
#include "model/txn/txn_promise.h"
#include "model/txn/txn_sorted.h"
#include "model/txn/txn_tuples.h"
#include "table/global.h"

#define PIECE_BYTES            (512u << 10)
#define ONLY_PIECE_BYTES       (7u << 19) /* see piece_bytes_max */
#define WHOLE_PIECE_BYTES      (4u << 20) /* a larger one is stored in parts */
#define LARGE_ITEM_BYTES       (4u << 10)
#define PIECES_AT_ONCE         8u
#define GROWTH_MAX             12u        /* how many times the usual number of items a sorted piece may have */
#define BUFFERED_MAX           (8u << 20) /* bytes of pieces that wait to be sent */
#define BEHIND_MAX             (256u << 20) /* bytes of a large commit that may be written after its client has the answer */
#define NOTES_BYTES            (1u << 20) /* that a commit which frees space may put, … */
#define NOTES_BYTES_PER_DELETE 256u       /* … and so many more for each key that it deletes */
#define NONE                   SIZE_MAX
#define TRIES_UNLOCKED         2u    /* after so many attempts, a lock that was waited for is kept */
#define DEADLINE_MS            4000u /* a COMMIT that is logged later than this after it was sent is refused */
#define CLOCK_LAG_MS           1000u /* how far the decider's clock may be behind this node's */
#define RETAKES_MAX            5u    /* times that a commit takes lost locks again */

/* A partition, as far as the coordinator knows: an answer can show that it is smaller. */
struct participant {
    struct table_ref table;
    struct point at, lo, hi;
    struct buf piece; /* still being filled */
    size_t last_item_at;
    size_t weight; /* its bytes, if its patches were whole values */
    unsigned items, incarnations;
    struct buf promised; /* the items that it has promised */
    bool writes;
    bool needs_record;   /* no promise will do */
    bool unannounced;    /* its record is staged, or has yet to get TXN_FLAG_CROSS_TABLE */
    bool sent, prepared; /* a PREPARE was sent; one has succeeded */
};

struct piece {
    size_t participant;
    struct buf items;
};

struct commit {
    struct data_session *session;
    struct txn *txn;
    struct buf participants; /* struct participant */
    size_t last_used;
    struct buf pieces; /* struct piece: closed, and not yet prepared */
    size_t buffered;
    uint64_t prepared_bytes, prepared_pieces;
    size_t decider;
    hlc_t opened;        /* the prepare timestamp of the decider's record, if that was made before all others */
    hlc_t first_prepare; /* the lowest of any record */
    hlc_t above;
    hlc_t commit_ts;
    hlc_t promised_until; /* the earliest end of the attempt's promises; 0: it has none */
    bool shuns_promises;
    uint64_t guards_advanced; /* the transaction's count when the attempt began */
    bool large;               /* it opens a record at its decider first, and lists its intents exactly */
    bool is_bulk;             /* it is large because of its many pieces, which workers run */
    bool has_large_value;     /* in a piece that has been prepared */
    bool deciding;            /* all items have been added */
    bool only_confirms;       /* it commits nothing: its pieces have the locks alone, and go in CONFIRMs */
    bool announces_end;       /* those have TXN_FLAG_ENDS */
    bool lost_lock;           /* that has ended the attempt; it may be one that can be taken again */
    /* If deferred writes have ended the attempt: what to do before the next. */
    enum status (*remedy)(struct data_session *s, struct error *err);
    unsigned key_reruns;
    unsigned waits, retakes;
    uint64_t holds_epoch;   /* a partition has been told of the holds of this catalog */
    uint64_t waited_ns;     /* toward the lock timeout */
    uint64_t counted_ns;    /* up to when that is counted */
    uint64_t void_after_ns; /* the last COMMIT that was sent cannot take effect after this */
    /* The key whose lock ended the attempt, if one did. */
    struct table_ref locked_table;
    struct buf locked_key;
    enum lock_mode locked_mode;
};

static size_t participant_count(const struct commit *c) { return BUF_COUNT(c->participants, struct participant); }
static struct participant *participant(const struct commit *c, size_t i)
{
    return &BUF_ITEMS(c->participants, struct participant)[i];
}
static struct txn_address address_of(const struct participant *p) { return table_address(&p->table, &p->at); }

/* See model/txn/txn_sorted.h. Internal tables hold strings alone. */
static bool has_sorted_pieces(const struct commit *c, const struct participant *p)
{
    return c->is_bulk && p->table.internal && !c->txn->commit.feeds_changes;
}

/* ---- cutting into pieces ---- */

static bool has_point(const struct participant *p, uint32_t table, const struct point *at)
{
    return p->table.id == table && point_in(at, &p->lo, &p->hi);
}

static size_t find_participant(const struct commit *c, uint32_t table, const struct point *at)
{
    if (c->last_used < participant_count(c) && has_point(participant(c, c->last_used), table, at)) return c->last_used;
    for (size_t i = 0; i < participant_count(c); i++)
        if (has_point(participant(c, i), table, at)) return i;
    return NONE;
}

static size_t participant_for(struct commit *c, const struct table_ref *table, const struct point *at)
{
    c->last_used = find_participant(c, table->id, at);
    if (c->last_used != NONE) return c->last_used;
    struct partition_ref mapped = table_partition(c->txn->data, table, at);
    struct participant p = {.table = *table, .at = *at, .lo = mapped.lo, .hi = mapped.hi};
    for (size_t i = 0; i < participant_count(c); i++) { /* what answers have shown counts for more than the map */
        const struct participant *other = participant(c, i);
        if (other->table.id != table->id) continue;
        if (point_compare(&other->hi, at) <= 0 && point_compare(&other->hi, &p.lo) > 0) p.lo = other->hi;
        if (point_compare(&other->lo, at) > 0 && point_compare(&other->lo, &p.hi) < 0) p.hi = other->lo;
    }
    buf_put(&c->participants, &p, sizeof p);
    return c->last_used = participant_count(c) - 1;
}

/* Appends can't be prepared, so their partition decides. NONE if there are none. */
static size_t participant_of_appends(struct commit *c)
{
    const struct txn_appends *appends = &c->txn->appends;
    if (appends->items.n == 0) return NONE;
    size_t i = participant_for(c, &appends->table, &appends->at);
    participant(c, i)->writes = true;
    return i;
}

/* For the decider: only the drop of an internal table waits until other tables have learnt its decisions. */
static size_t prefer_internal(const struct commit *c, size_t chosen)
{
    for (size_t i = 0; chosen != NONE && !participant(c, chosen)->table.internal && i < participant_count(c); i++)
        if (participant(c, i)->table.internal && participant(c, i)->writes) chosen = i;
    return chosen;
}

static struct buf take_piece(struct participant *p)
{
    struct buf items = p->piece;
    p->piece = (struct buf){0};
    p->items = p->incarnations = 0;
    p->weight = 0;
    return items;
}

static void close_piece(struct commit *c, size_t i)
{
    struct piece piece = {i, take_piece(participant(c, i))};
    if (piece.items.n != 0) buf_put(&c->pieces, &piece, sizeof piece);
}

static void close_all_pieces(struct commit *c)
{
    for (size_t i = 0; i < participant_count(c); i++) close_piece(c, i);
}

/* Pieces are applied in any order, and their lists of intents must not overlap. So all items of a key go into one piece. */
static bool continues_key(const struct participant *p, const struct txn_item *item)
{
    struct txn_item last;
    if (p->items == 0 || txn_item_is_range(item->kind) || item->kind == ITEM_JOURNAL) return false;
    struct reader in = reader_of(bytes_of(p->piece.p + p->last_item_at, p->piece.n - p->last_item_at));
    return txn_item_get(&in, &last) && bytes_equal(last.key, item->key);
}

/* Sorted pieces cost little for each item, and a range tombstone each, so they grow as the commit goes on. */
static bool has_enough_items(const struct commit *c, const struct participant *p)
{
    unsigned usual = c->txn->data->shard->options.piece_items;
    if (p->items < usual) return false;
    return p->items >= usual * MIN(1 + c->prepared_pieces / 2, GROWTH_MAX) || !has_sorted_pieces(c, p);
}

/* A prepared value is stored twice, in its piece and then in its row. So a few large values for one partition stay in one piece,
 * which goes with the COMMIT. */
static size_t piece_bytes_max(const struct commit *c, const struct participant *p, size_t value_bytes)
{
    bool is_only_piece = participant_count(c) == 1 && c->pieces.n == 0 && !p->sent;
    return is_only_piece && p->weight + value_bytes >= (size_t)p->items * LARGE_ITEM_BYTES ? ONLY_PIECE_BYTES
                                                                                           : PIECE_BYTES;
}

static void append_item(struct commit *c, size_t i, const struct txn_item *item)
{
    struct participant *p = participant(c, i);
    size_t value_bytes = txn_item_value_bytes(item);
    bool is_full = p->incarnations + 1 >= TXN_PIECE_INCARNATIONS ||
                   p->weight + value_bytes > piece_bytes_max(c, p, value_bytes) || has_enough_items(c, p);
    if (is_full && !continues_key(p, item)) close_piece(c, i);
    p->last_item_at = p->piece.n;
    size_t before = p->piece.n;
    txn_item_put(item, &p->piece);
    c->buffered += p->piece.n - before;
    p->weight += p->piece.n - before + value_bytes - item->value.n;
    p->items++;
    p->incarnations += txn_item_makes_incarnation(item) || txn_item_is_split(item, TXN_FLAG_TUPLES);
    p->writes = p->writes || txn_item_writes(item->kind);
    p->needs_record = p->needs_record || p->writes || item->kind == ITEM_RANGE || item->kind == ITEM_GUARDED ||
                      item->kind == ITEM_JOURNAL;
}

/* A range becomes one item for each partition that it touches. */
static void add_item(struct commit *c, struct table_ref table, struct txn_item item)
{
    struct point at = table_point(&table, item.key), boundary;
    size_t i = participant_for(c, &table, &at);
    while (txn_item_is_range(item.kind) && participant(c, i)->hi.slot == SLOT_ORDERED) {
        boundary = participant(c, i)->hi;
        struct txn_item part = item;
        part.value = point_unit(&boundary);
        if (item.value.n != 0 && bytes_compare(item.value, part.value) <= 0) break;
        append_item(c, i, &part);
        at = boundary;
        item.key = point_unit(&at);
        i = participant_for(c, &table, &at);
    }
    append_item(c, i, &item);
}

/* Puts back the items of a piece that was refused. In a large commit they stay apart from others, so that each piece is in order. */
static void add_again(struct commit *c, struct table_ref table, struct bytes items)
{
    struct txn_item item;
    if (c->large) close_all_pieces(c);
    for (struct reader in = reader_of(items); txn_item_get(&in, &item);)
        if (item.kind != ITEM_APPEND) add_item(c, table, item);
    if (c->large) close_all_pieces(c);
}

/* The partition has been split: its items are shared out again. */
static enum status cut_again(struct commit *c, size_t i, struct bytes items, struct bytes bounds, struct error *err)
{
    struct participant *p = participant(c, i);
    struct table_ref table = p->table;
    struct reader in = reader_of(bounds);
    struct point lo = point_get(&in), hi = point_get(&in);
    if (in.failed || !point_in(&p->at, &lo, &hi)) return error_set(err, ST_CORRUPT, "a partition named wrong bounds");
    if (point_compare(&lo, &p->lo) > 0) p->lo = lo;
    if (point_compare(&hi, &p->hi) < 0) p->hi = hi;
    c->shuns_promises = c->shuns_promises || p->needs_record; /* the items don't tell which of them need one */
    add_again(c, table, items);
    return ST_OK;
}

/* ---- answers ---- */

static enum status note_locked_key(struct commit *c, size_t i, struct bytes items, uint64_t index, struct error *err)
{
    struct txn_item item = {0};
    if (c->txn->optimistic) return error_set(err, ST_CONFLICT, "another transaction has locked a key");
    for (struct reader in = reader_of(items); txn_item_get(&in, &item) && index != 0;) index--;
    if (item.kind == ITEM_APPEND) {
        c->remedy = appends_await_heads;
        return ST_BUSY;
    }
    if (c->txn->commit.group != NULL)
        return error_set(err, ST_CONFLICT, "only one of the group need wait for this lock");
    c->locked_table = participant(c, i)->table;
    c->locked_mode = txn_item_lock(item.kind);
    buf_clear(&c->locked_key);
    buf_put_bytes(&c->locked_key, item.key);
    return ST_BUSY;
}

static bool sent_any(const struct commit *c)
{
    for (size_t i = 0; i < participant_count(c); i++)
        if (participant(c, i)->sent) return true;
    return false;
}

static enum status wait_a_moment(struct commit *c, struct error *err)
{
    struct data_session *s = c->session;
    if (!c->large && waits_reach_lock_timeout(s, &c->waited_ns, c->counted_ns))
        return error_set(err, ST_LOCKED, "a key was not released within the lock timeout");
    c->counted_ns = env_now_ns(s->data->env);
    return session_back_off(s, c->waits++, err);
}

/* Those who have the promises may be waiting for this attempt's records, so it gives way unless it has prepared much. This is no wait
 * for a lock. */
static enum status outwait_promises(struct commit *c, struct error *err)
{
    c->counted_ns = env_now_ns(c->txn->data->env);
    return sent_any(c) && c->prepared_bytes < BUFFERED_MAX ? ST_BUSY : wait_a_moment(c, err);
}

/* Guards outside the decider's table are validated by their versions (add_foreign_guards), so a change that they accept shows as a
 * conflict. Returns whether that may have been the cause. */
static bool guards_may_have_conflicted(struct commit *c, const struct table_ref *table)
{
    struct error ignored;
    if (c->txn->checks.accepts_until == 0 || !c->deciding || table->id == participant(c, c->decider)->table.id)
        return false;
    enum status st = guards_read_again(c->session, table, &ignored);
    return st == ST_BUSY || (st == ST_OK && c->txn->checks.guards_advanced != c->guards_advanced);
}

/* Acts on the answer to a piece that was not accepted. ST_OK: its items have been put back, to be sent again. */
static enum status piece_refused(struct commit *c, size_t i, struct bytes items, const struct call *call,
                                 struct error *err)
{
    const struct txn_answer *answer = &call->answer;
    struct table_ref table = participant(c, i)->table;
    enum status st;
    if (call->status != ST_OK) return call_error(call, err);
    switch (answer->verdict) {
    case VERDICT_MOVED: return cut_again(c, i, items, answer->rest, err);
    case VERDICT_LOCKED: return note_locked_key(c, i, items, answer->number, err);
    case VERDICT_ABORTED: /* by a deadline, or by recovery during a pause: that time does not count toward the lock timeout */
        c->above = MAX(c->above, answer->number);
        c->counted_ns = env_now_ns(c->txn->data->env);
        return ST_BUSY;
    case VERDICT_HOLDS_CHANGED: c->holds_epoch = answer->number; return ST_BUSY;
    case VERDICT_LOCK_LOST:
        c->lost_lock = c->txn->locks.retake.since != 0 && !c->only_confirms && c->retakes < RETAKES_MAX;
        return c->lost_lock ? ST_BUSY : call_error(call, err);
    case VERDICT_CONFLICT:
        if (guards_may_have_conflicted(c, &table)) return ST_BUSY;
        if (table.internal || c->txn->key_writes == NULL || c->key_reruns++ == RETAKES_MAX)
            return call_error(call, err);
        c->remedy = deferred_write_keys;
        return ST_BUSY;
    case VERDICT_EXISTS:
        buf_clear(&c->session->failed_key);
        buf_put_bytes(&c->session->failed_key, answer->rest);
        return error_set(err, ST_EXISTS, "the key already exists");
    case VERDICT_BLOCKED:
        if (bytes_equal(answer->rest, BLOCKED_BY_PROMISES)) {
            st = outwait_promises(c, err);
            break;
        }
        st = sent_any(c) && c->txn->priority >= answer->number ? ST_BUSY : wait_a_moment(c, err);
        break;
    case VERDICT_GUARD_CHANGED:
        st = guards_refresh(c->session, &table, answer->number, 0, err);
        if (st == ST_OK) st = fences_check(c->session, table.id, answer->number, err);
        break;
    default: return call_error(call, err);
    }
    if (st == ST_OK) add_again(c, table, items);
    return st;
}

static bool frees_space(const struct txn *t)
{
    return !t->written.adds_data && t->written.note_bytes != 0 &&
           t->written.note_bytes <= NOTES_BYTES + NOTES_BYTES_PER_DELETE * t->written.freed_keys;
}

/* The simulator mixes both kinds of record, as a cluster does while its version rises. */
static bool indexes_records(const struct txn *t)
{
    if (t->data->shard->options.few_intents && t->attempt & 4) return false;
    return gate_has_feature(t->data->gate, FEATURE_SHARED_COMMITS);
}

static struct txn_header header_for(const struct commit *c, const struct participant *p)
{
    bool feeds = !p->table.internal || c->txn->commit.feeds_changes;
    struct txn_header header = txn_header_for(c->txn, p->table.id, feeds ? 0 : TXN_FLAG_NO_FEED);
    header.above = c->above;
    header.guard = fences_guard(c->txn, p->table.id, header.guard);
    header.flags |= tuples_flag_for(&p->table);
    if (frees_space(c->txn)) header.flags |= TXN_FLAG_FREES_SPACE;
    if (c->txn->locks.need_confirming) header.flags |= TXN_FLAG_CONFIRMS;
    header.flags |= indexes_records(c->txn) ? TXN_FLAG_INDEXED : TXN_FLAG_OWN_ROW;
    if (c->txn->commit.group != NULL && gate_has_feature(c->txn->data->gate, FEATURE_SHARED_COMMITS))
        header.flags |= TXN_FLAG_SHARED;
    journal_fill_header(c->txn, &header);
    return header;
}

static void run_calls(const struct commit *c, struct call *calls, size_t count)
{
    if (c->txn->commit.group != NULL) group_calls_run(c->txn->commit.group, calls, count);
    else session_calls_run(c->session, calls, count);
}

/* ---- preparing ---- */

static void build_confirm(struct commit *c, const struct piece *piece, struct call *call)
{
    struct txn_address to = address_of(participant(c, piece->participant));
    uint32_t flags = TXN_FLAG_CONFIRMS | (c->announces_end ? TXN_FLAG_ENDS : 0);
    call_init(call, &to, TXN_OP_CONFIRM, (struct txn_header){.owner = c->txn->owner, .flags = flags});
    buf_put_bytes(&call->request.body, buf_view(&piece->items));
}

/* TXN_FLAG_CROSS_TABLE holds up every snapshot of the partition, and is needed only once the COMMIT may have been sent. So a large
 * commit sets it last. */
static bool delays_cross_table(const struct commit *c, const struct participant *p)
{
    return c->large && !c->deciding && p->table.id != participant(c, c->decider)->table.id;
}

static bool stages_pieces(const struct commit *c)
{
    return c->is_bulk && !c->deciding && gate_has_feature(c->txn->data->gate, FEATURE_PUSHED_COMMITS);
}

/* See model/txn/txn_parts.h. The simulator has some small pieces stored so. */
static bool needs_parts(const struct commit *c, const struct piece *piece)
{
    const struct data *d = c->txn->data;
    bool is_sampled = d->shard->options.few_intents && (c->txn->attempt + piece->items.n) % 4 == 0;
    return (piece->items.n > WHOLE_PIECE_BYTES || is_sampled) && gate_has_feature(d->gate, FEATURE_PIECE_PARTS);
}

static void build_prepare(struct commit *c, const struct piece *piece, struct call *call)
{
    struct participant *p = participant(c, piece->participant);
    struct txn_address to = address_of(p), decider = address_of(participant(c, c->decider));
    struct txn_header header = header_for(c, p);
    if (MUTATION("prepare_ignores_guards")) header.guard = 0;
    if (p->prepared) header.flags |= TXN_FLAG_CONTINUES;
    if (delays_cross_table(c, p)) p->unannounced = true;
    else if (decider.table != to.table) header.flags |= TXN_FLAG_CROSS_TABLE;
    if (stages_pieces(c)) header.flags |= TXN_FLAG_STAGED;
    if (stages_pieces(c) && !MUTATION("staged_commit_not_announced")) p->unannounced = true;
    if (c->large) header.flags |= TXN_FLAG_EXACT;
    if (needs_parts(c, piece)) header.flags |= TXN_FLAG_PARTS;
    c->has_large_value = c->has_large_value || piece->items.n > WHOLE_PIECE_BYTES;
    if (has_sorted_pieces(c, p)) header.flags |= TXN_FLAG_SORTED | TXN_FLAG_STACKS;
    if (c->is_bulk && piece->items.n != 0) header.flags |= TXN_FLAG_BULK;
    if (c->txn->data->shard->options.few_intents) header.flags |= TXN_FLAG_FEW_INTENTS;
    p->sent = true;
    heartbeat_add_site(c->txn, &p->table, &p->at);
    call_init(call, &to, TXN_OP_PREPARE, header);
    txn_address_put(&decider, &call->request.body);
    buf_put_bytes(&call->request.body, buf_view(&piece->items));
}

static bool asks_for_promise(const struct commit *c, size_t i)
{
    const struct participant *p = participant(c, i);
    return c->deciding && !c->large && !c->shuns_promises && i != c->decider && !p->needs_record && !p->sent &&
           promises_are_given(c->txn, &p->table);
}

static void build_piece(struct commit *c, const struct piece *piece, struct call *call)
{
    const struct participant *p = participant(c, piece->participant);
    if (c->only_confirms) build_confirm(c, piece, call);
    else if (!asks_for_promise(c, piece->participant)) build_prepare(c, piece, call);
    else promise_build_call(c->txn, &p->table, &p->at, buf_view(&piece->items), call);
}

/* The answer is VERDICT_OK or VERDICT_BLOCKED. */
static void take_promise(struct commit *c, const struct piece *piece, const struct txn_answer *answer)
{
    struct participant *p = participant(c, piece->participant);
    struct txn_promise promise;
    if (answer->verdict != VERDICT_OK || !txn_promise_get(answer->rest, &promise)) {
        p->needs_record = true;
        add_again(c, p->table, buf_view(&piece->items));
        return;
    }
    buf_put_bytes(&p->promised, buf_view(&piece->items));
    if (!MUTATION("commit_not_above_promises")) c->above = MAX(c->above, promise.from);
    c->promised_until = c->promised_until != 0 ? MIN(c->promised_until, promise.until) : promise.until;
}

/* Puts the promised items back, to be prepared. */
static void give_up_promises(struct commit *c)
{
    c->shuns_promises = true;
    c->promised_until = 0;
    for (size_t i = 0; i < participant_count(c); i++) {
        struct buf items = participant(c, i)->promised;
        participant(c, i)->promised = (struct buf){0};
        add_again(c, participant(c, i)->table, buf_view(&items));
        buf_deinit(&items);
    }
}

static enum status take_prepared(struct commit *c, const struct piece *piece, const struct call *call,
                                 struct error *err)
{
    if (call->status == ST_OK && call->request.opcode == TXN_OP_CONFIRM && !c->only_confirms &&
        (call->answer.verdict == VERDICT_OK || call->answer.verdict == VERDICT_BLOCKED)) {
        take_promise(c, piece, &call->answer);
        return ST_OK;
    }
    if (call->status == ST_OUTCOME_UNKNOWN) /* of the PREPARE. The transaction's is known: it will not be committed */
        return error_set(err, ST_UNAVAILABLE, "%s", call->request.err.text);
    if (call->status != ST_OK || call->answer.verdict != VERDICT_OK)
        return piece_refused(c, piece->participant, buf_view(&piece->items), call, err);
    if (c->only_confirms) return ST_OK;
    struct reader in = reader_of(call->answer.rest);
    hlc_t prepare_ts = reader_varint(&in);
    participant(c, piece->participant)->prepared = true;
    if (c->deciding) participant(c, piece->participant)->unannounced = false;
    c->first_prepare = c->first_prepare != 0 ? MIN(c->first_prepare, prepare_ts) : prepare_ts;
    if (!MUTATION("txn_commit_not_above_prepares")) c->above = MAX(c->above, call->answer.number);
    return ST_OK;
}

/* Prepares the first `count` closed pieces, in parallel. */
static enum status prepare_pieces(struct commit *c, size_t count, struct error *err)
{
    struct piece *pieces = mem_copy(c->pieces.p, count * sizeof *pieces);
    struct call *calls = mem_alloc(count * sizeof *calls);
    enum status st = ST_OK;
    buf_consume(&c->pieces, count * sizeof *pieces);
    for (size_t i = 0; i < count; i++) build_piece(c, &pieces[i], &calls[i]);
    run_calls(c, calls, count);
    for (size_t i = 0; i < count; i++) {
        c->buffered -= pieces[i].items.n;
        c->prepared_bytes += pieces[i].items.n;
        c->prepared_pieces++;
        /* A PREPARE that may still arrive rules out another attempt: see prepare_to_retry. */
        if (st == ST_OK || (st == ST_BUSY && calls[i].status == ST_OUTCOME_UNKNOWN))
            st = take_prepared(c, &pieces[i], &calls[i], err);
        call_deinit(&calls[i]);
        buf_deinit(&pieces[i].items);
    }
    mem_free(calls);
    mem_free(pieces);
    return st == ST_OK ? session_check(c->session, err) : st;
}

/* A commit that may take long has a record at its decider before it has any other, so an abort need not be remembered. */
static enum status open_at_decider(struct commit *c, struct error *err)
{
    enum status st = ST_OK;
    ASSERT(c->pieces.p != NULL);
    c->large = true;
    c->decider = participant_of_appends(c);
    if (c->decider == NONE) c->decider = prefer_internal(c, BUF_ITEMS(c->pieces, struct piece)[0].participant);
    while (st == ST_OK && !participant(c, c->decider)->prepared) {
        struct piece empty = {.participant = c->decider};
        buf_extend(&c->pieces, sizeof empty);
        memmove(c->pieces.p + sizeof empty, c->pieces.p, c->pieces.n - sizeof empty);
        BUF_ITEMS(c->pieces, struct piece)[0] = empty;
        st = prepare_pieces(c, 1, err);
    }
    c->opened = c->first_prepare;
    return st;
}

/* While the write set is being read: sends what is ready, so that memory stays bounded. */
static enum status prepare_if_due(struct commit *c, struct error *err)
{
    size_t at_once = MIN(PIECES_AT_ONCE, c->txn->data->shard->options.piece_items / 4 + 2); /* the simulator has few */
    if (c->buffered < BUFFERED_MAX && BUF_COUNT(c->pieces, struct piece) < at_once) return ST_OK;
    if (c->buffered >= BUFFERED_MAX) close_all_pieces(c);
    c->is_bulk = !c->only_confirms;
    enum status st = c->decider == NONE && !c->only_confirms ? open_at_decider(c, err) : ST_OK;
    return st == ST_OK ? prepare_pieces(c, BUF_COUNT(c->pieces, struct piece), err) : st;
}

/* ---- reading the transaction ---- */

/* A patch needs its version, so it is sent only if the commit needs that version anyway. It then causes no conflict of its own. */
static struct txn_item item_of_write(struct bytes key, const struct key_state *state)
{
    const struct key_write *write = &state->write;
    if (write->patch.n != 0 && state->checks.has_version && state->checks.version == write->number)
        return (struct txn_item){ITEM_PATCH, key, write->patch, write->number};
    bool has_number = write->kind == ITEM_HEAD || write->number == TXN_NEW_KEY;
    return (struct txn_item){write->kind, key, write->value, has_number ? write->number : 0};
}

/* A key's checks come before its write, and would keep a large value in the piece of the earlier keys. */
static void close_piece_before(struct commit *c, const struct table_ref *table, struct bytes key)
{
    struct point at = table_point(table, key);
    close_piece(c, participant_for(c, table, &at));
}

static void add_key_items(struct commit *c, const struct table_ref *table, const struct key_state *state)
{
    struct bytes key = bytes_of(state->key.p + TXN_KEY_PREFIX, state->key.n - TXN_KEY_PREFIX);
    const struct key_checks *checks = &state->checks;
    const struct key_write *write = &state->write;
    uint8_t space[TXN_HELD_BYTES_MAX];
    struct bytes held = checks->locked_at != 0 ? txn_held_put(checks->lock, checks->locked_at, space) : BYTES_LIT("");
    if (item_of_write(key, state).value.n > ONLY_PIECE_BYTES && !c->only_confirms) close_piece_before(c, table, key);
    /* Validation takes the time in a key's check for that of its read (txn_sorted.c), so a retaken lock has an item of its own. */
    if (checks->may_retake && c->txn->locks.retake.done_by != 0 && !c->only_confirms)
        add_item(
            c, *table,
            (struct txn_item){ITEM_LOCKED_KEY, key, txn_held_put(checks->lock, c->txn->locks.retake.done_by, space)});
    if (checks->may_retake && (c->txn->locks.retake.done_by != 0 || c->only_confirms)) held.n = 0;
    /* The lock rides on the key's check, so that it costs no item. */
    if (held.n != 0 && (c->only_confirms || !(checks->has_version || checks->must_exist)))
        add_item(c, *table, (struct txn_item){ITEM_LOCKED_KEY, key, held});
    if (c->only_confirms) return;
    const struct txn_held *lent = c->txn->commit.group != NULL
                                      ? bytes_map_get(&c->txn->commit.lent_for_writes, state->key)
                                      : NULL;
    if (lent != NULL) /* it goes into the piece of the write, which then claims no lock */
        add_item(c, *table,
                 (struct txn_item){ITEM_LOCKED_KEY, key, txn_held_put(lent->mode, lent->since, space), lent->owner});
    if (checks->has_version) add_item(c, *table, (struct txn_item){ITEM_VERSION, key, held, checks->version});
    if (checks->must_exist && (!checks->has_version || checks->version == 0))
        add_item(c, *table, (struct txn_item){ITEM_EXISTS, key, held});
    if (checks->unchanged_since != 0 && !checks->has_version)
        add_item(c, *table, (struct txn_item){ITEM_UNCHANGED, key, .number = checks->unchanged_since});
    if (write->must_be_absent) add_item(c, *table, (struct txn_item){ITEM_INSERT, key, write->value});
    if (write->kind != 0 && !(write->must_be_absent && write->kind == ITEM_PUT))
        add_item(c, *table, item_of_write(key, state));
    /* Such checks have just added an item. */
    if (!promise_covers(checks) && !MUTATION("promise_covers_unlocked_reads"))
        participant(c, c->last_used)->needs_record = true;
}

static enum status add_keys_of(struct commit *c, struct write_set *writes, struct error *err)
{
    struct txn *t = c->txn;
    struct table_ref table = {0};
    struct key_state state;
    enum status st = ST_OK;
    if (writes == NULL) return ST_OK;
    struct write_set_iterator *it = write_set_iterate(writes, BYTES_LIT(""), BYTES_LIT(""), false, UINT64_MAX);
    for (size_t count = 1; st == ST_OK; count++) {
        st = write_set_next(it, &state, err);
        if (st == ST_NOT_FOUND) {
            st = ST_OK;
            break;
        }
        if (st == ST_OK && get_be32(state.key.p) != table.id) st = txn_table(t, get_be32(state.key.p), &table, err);
        if (st == ST_OK) add_key_items(c, &table, &state);
        if (st == ST_OK) st = prepare_if_due(c, err);
        if (st == ST_OK && count % 1024 == 0) st = data_yield(c->session, err);
    }
    write_set_iterator_free(it);
    return st;
}

static enum status add_journal_item(void *ctx, uint32_t table_id, struct txn_item item, struct error *err)
{
    struct commit *c = ctx;
    struct table_ref table;
    enum status st = txn_table(c->txn, table_id, &table, err);
    if (st == ST_OK) add_item(c, table, item);
    return st == ST_OK ? prepare_if_due(c, err) : st;
}

static enum status add_keys(struct commit *c, struct error *err)
{
    enum status st = add_keys_of(c, c->txn->writes, err);
    return st == ST_OK ? add_keys_of(c, c->txn->key_writes, err) : st;
}

static enum status add_ranges(struct commit *c, enum txn_item_kind kind, struct error *err)
{
    struct txn *t = c->txn;
    enum status st = ST_OK;
    for (size_t i = 0; i < BUF_COUNT(t->checks.ranges, struct range_check) && st == ST_OK; i++) {
        const struct range_check *range = &BUF_ITEMS(t->checks.ranges, struct range_check)[i];
        struct table_ref table;
        if (range->kind != kind || (st = txn_table(t, range->table, &table, err)) != ST_OK) continue;
        if (range->is_long) close_all_pieces(c);
        add_item(c, table, (struct txn_item){kind, buf_view(&range->lo), buf_view(&range->hi), range->since});
        st = prepare_if_due(c, err);
    }
    return st;
}

static enum status add_lent_locks(struct commit *c, struct txn *lender, struct error *err)
{
    struct key_state state;
    enum status st = ST_OK;
    if (lender->writes == NULL) return ST_OK;
    ASSERT(write_set_spilled_bytes(lender->writes) == 0);
    struct write_set_iterator *it = write_set_iterate(lender->writes, BYTES_LIT(""), BYTES_LIT(""), false, UINT64_MAX);
    while (st == ST_OK && write_set_next(it, &state, err) == ST_OK) {
        uint8_t space[TXN_HELD_BYTES_MAX];
        struct table_ref table;
        if (c->txn->commit.group != NULL && state.write.kind != 0) continue; /* add_key_items has named it */
        if (state.checks.locked_at == 0 || (st = txn_table(c->txn, get_be32(state.key.p), &table, err)) != ST_OK)
            continue;
        add_item(c, table,
                 (struct txn_item){ITEM_LOCKED_KEY,
                                   bytes_of(state.key.p + TXN_KEY_PREFIX, state.key.n - TXN_KEY_PREFIX),
                                   txn_held_put(state.checks.lock, state.checks.locked_at, space), lender->owner});
    }
    write_set_iterator_free(it);
    return st == ST_OK ? prepare_if_due(c, err) : st;
}

static enum status add_table_locks(struct commit *c, struct error *err)
{
    struct buf locks = {0};
    enum status st = ST_OK;
    table_locks_list_relied_on(c->txn, &locks);
    for (size_t i = 0; i < BUF_COUNT(locks, struct granted_table_lock) && st == ST_OK; i++) {
        const struct granted_table_lock *granted = &BUF_ITEMS(locks, struct granted_table_lock)[i];
        uint8_t space[TXN_HELD_BYTES_MAX];
        struct table_ref table;
        if ((st = txn_table(c->txn, granted->lock.table, &table, err)) != ST_OK) break;
        add_item(c, table,
                 (struct txn_item){ITEM_LOCKED_KEY, bytes_of(granted->lock.key, sizeof granted->lock.key),
                                   txn_held_put(granted->lock.mode, granted->since, space)});
        st = prepare_if_due(c, err);
    }
    buf_deinit(&locks);
    return st;
}

/* The locks that are not on keys of its own write set. */
static enum status add_other_locks(struct commit *c, struct error *err)
{
    struct txn *t = c->txn;
    enum status st = add_table_locks(c, err);
    for (size_t i = 0; i < BUF_COUNT(t->locks.of_ranges, struct range_lock) && st == ST_OK; i++) {
        const struct range_lock *range = &BUF_ITEMS(t->locks.of_ranges, struct range_lock)[i];
        struct table_ref table;
        if (range->may_retake && c->only_confirms) continue;
        if ((st = txn_table(t, range->table, &table, err)) != ST_OK) break;
        add_item(c, table,
                 (struct txn_item){ITEM_LOCKED_RANGE, buf_view(&range->lo), buf_view(&range->hi), range->since});
        st = prepare_if_due(c, err);
    }
    for (size_t i = 0; i < BUF_COUNT(t->locks.lenders, struct data_session *) && st == ST_OK; i++)
        st = add_lent_locks(c, BUF_ITEMS(t->locks.lenders, struct data_session *)[i]->txn, err);
    return st;
}

static bool visits_table(const struct commit *c, uint32_t table)
{
    for (size_t i = 0; i < participant_count(c); i++)
        if (participant(c, i)->table.id == table) return true;
    return false;
}

/* The decider checks the guards of its own table. Those of other tables are validated like any key that was read. Not so those of
 * a global table that was only read: its reads have checked them, and its leader may be far away. */
static enum status add_foreign_guards(struct commit *c, struct error *err)
{
    struct txn *t = c->txn;
    for (size_t i = 0; i < BUF_COUNT(t->checks.guards, struct guard); i++) {
        const struct guard *guard = &BUF_ITEMS(t->checks.guards, struct guard)[i];
        struct table_ref table;
        if (guard->table == participant(c, c->decider)->table.id) continue;
        enum status st = txn_table(t, guard->table, &table, err);
        if (st != ST_OK) return st;
        if (table.global && !visits_table(c, table.id)) continue;
        add_item(c, table, (struct txn_item){ITEM_VERSION, buf_view(&guard->key), .number = guard->version});
    }
    return ST_OK;
}

static bool is_guarded(const struct txn *t, uint32_t table, struct bytes key)
{
    for (size_t i = 0; i < BUF_COUNT(t->checks.guards, struct guard); i++) {
        const struct guard *guard = &BUF_ITEMS(t->checks.guards, struct guard)[i];
        if (guard->table == table && bytes_equal(buf_view(&guard->key), key)) return true;
    }
    return false;
}

/* See fences.c. Nearly always the anchor is guarded, so add_foreign_guards has added it. */
static enum status add_foreign_anchors(struct commit *c, struct error *err)
{
    struct txn *t = c->txn;
    for (size_t i = 0; i < BUF_COUNT(t->locks.unconfirmed, struct unconfirmed_lock); i++) {
        const struct short_key *anchor = &BUF_ITEMS(t->locks.unconfirmed, struct unconfirmed_lock)[i].target.anchor;
        struct bytes key = bytes_of(anchor->bytes, anchor->size);
        struct table_ref table;
        if (anchor->table == participant(c, c->decider)->table.id || is_guarded(t, anchor->table, key)) continue;
        enum status st = txn_table(t, anchor->table, &table, err);
        if (st != ST_OK) return st;
        if (!table.global || visits_table(c, table.id)) add_item(c, table, (struct txn_item){ITEM_EXISTS, key});
    }
    return ST_OK;
}

/* The decider's locks are free one log round earlier than the others', and the lock taken last is most often the contended one. */
static size_t choose_decider(const struct commit *c)
{
    const struct txn *t = c->txn;
    const struct txn_address *common = t->commit.group != NULL ? group_decider(t->commit.group) : NULL;
    size_t chosen = NONE;
    if (common != NULL) {
        chosen = find_participant(c, common->table, &common->at);
    } else if (t->beat.sites.n != 0) {
        const struct txn_address *last =
            &BUF_ITEMS(t->beat.sites, struct site)[BUF_COUNT(t->beat.sites, struct site) - 1].address;
        chosen = find_participant(c, last->table, &last->at);
    }
    for (size_t i = 0; i < participant_count(c); i++) {
        bool good = chosen != NONE && participant(c, chosen)->piece.n != 0;
        if (participant(c, i)->piece.n != 0 &&
            (!good || (participant(c, i)->writes && !participant(c, chosen)->writes)))
            chosen = i;
    }
    return prefer_internal(c, chosen);
}

/* ---- deciding ---- */

/* The latest timestamp that the COMMIT may get. One that is refused for it, because this node's clock is behind, raises c->above. */
static hlc_t choose_deadline(struct commit *c, size_t bytes)
{
    struct data *d = c->txn->data;
    uint64_t allowed_ms = DEADLINE_MS + bytes / 1000; /* the router, too, allows a microsecond for each byte */
    hlc_t deadline = MAX(hlc_from_ms(env_wall_ms(d->env)), c->above) + hlc_from_ms(allowed_ms);
    c->void_after_ns = env_now_ns(d->env) + (allowed_ms + CLOCK_LAG_MS) * NS_PER_MS;
    if (c->promised_until != 0 && !MUTATION("commit_outlasts_promise")) deadline = MIN(deadline, c->promised_until);
    if (c->opened != 0) return deadline;
    /* An abort by SETTLE is remembered only for the window. */
    if (c->first_prepare != 0) return MIN(deadline, c->first_prepare + hlc_from_ms(TXN_COMMIT_WINDOW_MS));
    return MUTATION("txn_commit_without_deadline") ? 0 : deadline;
}

/* A client that hears "unknown" looks for the transaction's effect, and repeats it if there is none. So it hears that only when a
 * COMMIT that is still on its way would be refused. Neither a cancel nor the session's deadline ends this wait. */
static void outwait_commit(const struct commit *c)
{
    const struct data *d = c->txn->data;
    while (!d->stopping && env_now_ns(d->env) < c->void_after_ns) fiber_sleep(20 * NS_PER_MS);
}

static void build_commit(struct commit *c, struct bytes items, hlc_t deadline, struct call *call)
{
    const struct participant *decider = participant(c, c->decider);
    struct txn_address to = address_of(decider);
    struct buf others = {0};
    ASSERT(c->pieces.n == 0); /* data invariant 2 */
    for (size_t i = 0; i < participant_count(c); i++) {
        struct txn_address address = address_of(participant(c, i));
        ASSERT(i == c->decider || participant(c, i)->piece.n == 0);
        if (i != c->decider && participant(c, i)->sent) txn_address_put(&address, &others);
    }
    call_init(call, &to, TXN_OP_COMMIT, header_for(c, decider));
    buf_put_varint(&call->request.body, c->opened);
    buf_put_varint(&call->request.body, deadline);
    buf_put_lp(&call->request.body, buf_view(&others));
    buf_put_bytes(&call->request.body, items);
    buf_deinit(&others);
}

/* Appends come first, because a leader claims only the first keys of a piece. */
static struct buf take_deciding_items(struct commit *c)
{
    struct buf piece = take_piece(participant(c, c->decider)), all = {0};
    c->buffered -= piece.n;
    if (c->txn->appends.items.n == 0) return piece;
    buf_put_bytes(&all, buf_view(&c->txn->appends.items));
    buf_put_bytes(&all, buf_view(&piece));
    buf_deinit(&piece);
    return all;
}

uint64_t data_commit_writer(const struct data_session *s) { return s->commit_writer; }

/* Sets commit_ts, or puts the decider's items back to be sent again. */
static enum status decide(struct commit *c, struct error *err)
{
    struct buf items = take_deciding_items(c);
    struct call call;
    enum status st = ST_OK;
    hlc_t deadline = choose_deadline(c, items.n);
    build_commit(c, buf_view(&items), deadline, &call);
    run_calls(c, &call, 1);
    if (call.status == ST_OK && call.answer.verdict == VERDICT_OK) {
        ASSERT(call.answer.number > c->first_prepare); /* data invariant 3 */
        c->commit_ts = call.answer.number;
        c->session->commit_copies = call.request.consistency.got.copies;
        c->session->commit_writer = call.writer;
    } else if (call.status == ST_OK && call.answer.verdict == VERDICT_MOVED && c->txn->appends.items.n != 0) {
        c->remedy = appends_fall_back;
        st = ST_BUSY;
    } else {
        st = piece_refused(c, c->decider, buf_view(&items), &call, err);
        /* A large commit need not prepare again, nor one that a promise has hurried. If it has also been aborted, the next COMMIT is
         * refused before its deadline. */
        bool has_expired = st == ST_BUSY && call.answer.verdict == VERDICT_ABORTED && call.answer.number > deadline;
        bool repeats = has_expired && c->opened != 0 && deadline != 0 && !MUTATION("expired_commit_prepares_again");
        if (has_expired && c->promised_until != 0) {
            give_up_promises(c);
            repeats = true;
        }
        if (repeats && (st = session_check(c->session, err)) == ST_OK)
            add_again(c, participant(c, c->decider)->table, buf_view(&items));
    }
    call_deinit(&call);
    buf_deinit(&items);
    return st;
}

/* The decider's piece too. */
static enum status prepare_all(struct commit *c, struct error *err)
{
    enum status st = ST_OK;
    while (st == ST_OK && c->buffered != 0) {
        close_all_pieces(c);
        if (c->decider == NONE) st = open_at_decider(c, err);
        if (st == ST_OK) st = prepare_pieces(c, BUF_COUNT(c->pieces, struct piece), err);
    }
    return st;
}

/* See guarded.c. The decider is prepared too, as it may be among the partitions of the ranges. */
static enum status prepare_guarded_ranges(struct commit *c, struct error *err)
{
    enum status st = prepare_all(c, err);
    return st == ST_OK ? guarded_await_records(c->session, &c->above, err) : st;
}

static bool must_outwait_leases(const struct commit *c)
{
    for (size_t i = 0; i < participant_count(c); i++)
        if (participant(c, i)->table.global && participant(c, i)->writes) return true;
    return c->txn->commit.outwaits_leases;
}

/* See table/global.h. All pieces are prepared, the decider's too. */
static enum status outwait_leases(struct commit *c, struct error *err)
{
    ASSERT(c->buffered == 0);
    if (MUTATION("global_write_does_not_wait")) return ST_OK;
    enum status st = data_sleep(c->session, GLOBAL_WAIT_MS * NS_PER_MS, err);
    if (st == ST_OK) c->above += hlc_from_ms(GLOBAL_WAIT_MS);
    return st;
}

static enum status make_attempt(struct commit *c, struct error *err)
{
    c->large = c->large || c->txn->checks.guards_ranges;
    c->guards_advanced = c->txn->checks.guards_advanced;
    enum status st = journal_seal(c->session, c->holds_epoch, err);
    if (st == ST_OK) st = add_keys(c, err);
    if (c->large) close_all_pieces(c); /* what follows is not in the order of keys */
    if (st == ST_OK) st = journal_each_item(c->session, add_journal_item, c, err);
    if (st == ST_OK) st = add_ranges(c, ITEM_RANGE, err);
    if (st == ST_OK) st = add_other_locks(c, err);
    if (st == ST_OK && stages_pieces(c)) st = prepare_all(c, err); /* while it holds up no reader */
    /* Last, as these hold up every guarded request of their partitions until they are resolved. */
    if (st == ST_OK) st = add_ranges(c, ITEM_GUARDED, err);
    if (st == ST_OK && c->txn->checks.guards_ranges) st = prepare_guarded_ranges(c, err);
    if (st == ST_OK && c->decider == NONE) c->decider = participant_of_appends(c);
    if (st == ST_OK && c->decider == NONE) c->decider = choose_decider(c);
    if (st != ST_OK || c->decider == NONE) return st; /* all that it wrote was rolled back */
    st = add_foreign_guards(c, err);
    if (st == ST_OK) st = add_foreign_anchors(c, err);
    c->deciding = true;
    c->shuns_promises = c->shuns_promises || must_outwait_leases(c);
    /* The COMMIT itself is later than all that the decider's replicas have read, unless they read under leases of their own. */
    if (!must_outwait_leases(c)) participant(c, c->decider)->unannounced = false;
    for (bool waits = must_outwait_leases(c); st == ST_OK && c->commit_ts == 0;) {
        if (c->promised_until != 0 && c->above >= c->promised_until) give_up_promises(c);
        for (size_t i = 0; i < participant_count(c); i++) {
            const struct participant *p = participant(c, i);
            if (p->unannounced && p->prepared && p->piece.n == 0)
                buf_put(&c->pieces, &(struct piece){.participant = i}, sizeof(struct piece));
            if (i != c->decider || waits) close_piece(c, i);
        }
        if (c->pieces.n != 0) {
            st = prepare_pieces(c, BUF_COUNT(c->pieces, struct piece), err);
            continue;
        }
        st = waits ? outwait_leases(c, err) : decide(c, err);
        waits = false;
    }
    return st;
}

/* ---- ending an attempt ---- */

static struct resolution resolution_of(const struct commit *c)
{
    struct resolution r = {
        .data = c->txn->data, .owner = c->txn->owner, .attempt = c->txn->attempt, .commit_ts = c->commit_ts};
    for (size_t i = 0; i < participant_count(c); i++) {
        struct txn_address address = address_of(participant(c, i));
        if (participant(c, i)->sent) buf_put(&r.participants, &address, sizeof address);
    }
    if (c->is_bulk) r.flags = TXN_FLAG_BULK;
    if (c->is_bulk && gate_has_feature(r.data->gate, FEATURE_PUSHED_COMMITS)) r.flags |= TXN_FLAG_OUTCOME_ONLY;
    r.has_decision = c->commit_ts != 0 && r.participants.n != 0;
    if (r.has_decision) r.decider = address_of(participant(c, c->decider));
    return r;
}

/* NONE also if the site has been split. */
static size_t participant_of_site(const struct commit *c, const struct site *site)
{
    size_t i = find_participant(c, site->address.table, &site->address.at);
    bool is_whole = i != NONE && point_compare(&participant(c, i)->lo, &site->lo) <= 0 &&
                    point_compare(&participant(c, i)->hi, &site->hi) >= 0;
    return is_whole ? i : NONE;
}

/* A COMMIT or RESOLVE releases the locks of its partition. If the commit's outcome is unknown, a release could come too early. */
static void forget_sites_of_participants(struct commit *c, bool decider_too)
{
    struct txn *t = c->txn;
    struct site *sites = BUF_ITEMS(t->beat.sites, struct site);
    size_t kept = 0;
    for (size_t i = 0; i < BUF_COUNT(t->beat.sites, struct site); i++) {
        size_t p = participant_of_site(c, &sites[i]);
        if (p != NONE && participant(c, p)->promised.n != 0) sites[i].knows_of_end = true;
        if (p == NONE || !(participant(c, p)->sent || (decider_too && p == c->decider))) sites[kept++] = sites[i];
    }
    t->beat.sites.n = kept * sizeof *sites;
}

static void clear_attempt(struct commit *c)
{
    for (size_t i = 0; i < participant_count(c); i++) {
        struct participant *p = participant(c, i);
        buf_deinit(&p->piece);
        buf_deinit(&p->promised);
        *p = (struct participant){.table = p->table, .at = p->at, .lo = p->lo, .hi = p->hi};
    }
    for (size_t i = 0; i < BUF_COUNT(c->pieces, struct piece); i++)
        buf_deinit(&BUF_ITEMS(c->pieces, struct piece)[i].items);
    buf_clear(&c->pieces);
    c->buffered = 0;
    c->decider = NONE;
    c->deciding = false;
    c->opened = c->first_prepare = c->promised_until = 0;
    if (!c->only_confirms) c->txn->attempt = 0; /* locks may be confirmed in the middle of an attempt */
}

/* No record of the last attempt may be left: it would block the next, and no leader recovers it while its transaction is alive. */
static enum status prepare_to_retry(struct commit *c, unsigned attempts, struct error *err)
{
    ASSERT(c->commit_ts == 0); /* data invariant 1 */
    struct resolution abort = resolution_of(c);
    abort.flags |= TXN_FLAG_KEEP_LOCKS;
    bool aborted = resolution_run(&abort);
    clear_attempt(c);
    if (!aborted) return error_set(err, ST_UNAVAILABLE, "a partition of the transaction did not answer in time");
    if (c->remedy != NULL) {
        enum status st = c->remedy(c->session, err);
        c->remedy = NULL;
        return st;
    }
    if (c->lost_lock) {
        c->lost_lock = false;
        c->retakes++;
        enum status st = retake_locks(c->session, err);
        c->above = MAX(c->above, c->session->token);
        return st;
    }
    if (c->locked_mode == LOCK_NONE) return wait_a_moment(c, err);
    struct buf results = {0};
    struct fetch f = {.table = &c->locked_table,
                      .keys = &(struct fetched){.key = buf_view(&c->locked_key)},
                      .count = 1,
                      .lock = c->locked_mode,
                      .flags = TXN_FLAG_KEYS_ONLY | (attempts <= TRIES_UNLOCKED ? TXN_FLAG_INSTANT : 0),
                      .results = &results};
    c->locked_mode = LOCK_NONE;
    enum status st = fetch_run(c->session, &f, err);
    results_clear(&results);
    return st;
}

/* Whether a large commit may be written after its client has the answer, as small ones are. The client's next request may then
 * have to wait for it, and so must have no time limit; requests for users' tables always have one. */
static bool may_be_written_later(const struct commit *c)
{
    const struct data_session *s = c->session;
    for (size_t i = 0; i < participant_count(c); i++)
        if (!participant(c, i)->table.internal) return false;
    if (c->has_large_value) return false; /* the next request's copies of it would join those of the RESOLVE */
    return c->commit_ts != 0 && c->prepared_bytes <= BEHIND_MAX && s->lock_timeout_ns == 0 && s->deadline_ns == 0;
}

static void finish(struct commit *c, enum status st)
{
    struct data *d = c->txn->data;
    ASSERT(st == ST_OK || c->commit_ts == 0); /* data invariant 1 */
    promises_note_outcome(c->txn, st, c->commit_ts);
    if (st == ST_OUTCOME_UNKNOWN &&
        !MUTATION("txn_unknown_commit_aborted")) { /* the participants will ask the decider */
        ASSERT(c->void_after_ns != 0);             /* only a COMMIT leaves the outcome open */
        forget_sites_of_participants(c, true);
        outwait_commit(c);
        return;
    }
    struct resolution r = resolution_of(c);
    if (st == ST_OK)
        *(r.has_decision ? &d->shard->stats.commits_two_phase : &d->shard->stats.commits_one_partition) += 1;
    data_see(c->session, c->commit_ts);
    c->session->committed_at = c->commit_ts;
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(c->txn->checks.ranges, struct range_check); i++) {
        const struct range_check *range = &BUF_ITEMS(c->txn->checks.ranges, struct range_check)[i];
        if (range->kind != ITEM_GUARDED) continue;
        data_note_guarded(d, range->table, c->commit_ts);
        session_raise_floor(c->session, c->commit_ts); /* above every promise that it has waited for */
    }
    if (c->txn->commit.resolves_first || d->stopping || (c->large && !may_be_written_later(c)))
        c->txn->commit.unresolved = !resolution_run(&r);
    else if (c->large) resolution_start_large(&r);
    else if (r.participants.n != 0) resolution_start(&r);
    forget_sites_of_participants(c, st == ST_OK);
}

static void commit_deinit(struct commit *c)
{
    clear_attempt(c);
    buf_deinit(&c->participants);
    buf_deinit(&c->pieces);
    buf_deinit(&c->locked_key);
}

static void await_participants(const struct commit *c)
{
    for (size_t i = 0; i < participant_count(c); i++) {
        const struct participant *p = participant(c, i);
        if (p->writes) all_replicas_add(c->txn, &p->table, &p->lo, &p->hi);
    }
}

/* The key may have been computed from a row whose lock was lost, and whose next holder has computed the same. The client must
 * then hear of a conflict, which it retries, and not of a duplicate, which it believes. */
static enum status duplicate_or_lost_lock(struct data_session *s, struct error *err)
{
    struct error unconfirmed;
    enum status st = txn_confirm_locks(s, &unconfirmed);
    return st == ST_OK ? ST_EXISTS : error_set(err, st, "%s", unconfirmed.text);
}

enum status commit_logged(struct data_session *s, struct error *err)
{
    struct txn *t = s->txn;
    struct commit c = {
        .session = s, .txn = t, .decider = NONE, .above = s->token, .counted_ns = env_now_ns(s->data->env)};
    enum status st = session_check(s, err);
    if (st == ST_OK && t->written.has_any) st = session_check_role(s, TABLE_WRITE, err);
    if (st == ST_OK && (t->written.adds_data || (t->written.note_bytes != 0 && !frees_space(t))))
        st = share_check_own_storage(s->data, t->written.added_bytes, err);
    for (unsigned attempts = 1; st == ST_OK; attempts++) {
        struct commit_turn turn = {0};
        if ((st = commit_turn_take(s, MIN(t->written.added_bytes, BUFFERED_MAX), &turn, err)) != ST_OK) break;
        t->attempt = rng_next(&s->data->shard->rng) | 1;
        st = make_attempt(&c, err);
        commit_turn_give(s->data, &turn);
        if (st != ST_BUSY) break;
        st = prepare_to_retry(&c, attempts, err);
    }
    if (st == ST_EXISTS && t->commit.group == NULL) st = duplicate_or_lost_lock(s, err);
    finish(&c, st);
    if (st == ST_OK && t->commit.awaited.n != 0) await_participants(&c);
    commit_deinit(&c);
    return st;
}

/* ---- locks without a commit ---- */

/* All locks were granted before the first is confirmed, so there was a moment at which the transaction held them all. */
static enum status confirm_locks(struct data_session *s, bool announces_end, struct error *err)
{
    ASSERT(s->txn != NULL);
    if (!s->txn->locks.need_confirming) return ST_OK;
    struct commit c = {
        .session = s, .txn = s->txn, .decider = NONE, .only_confirms = true, .counted_ns = env_now_ns(s->data->env)};
    c.announces_end = announces_end;
    enum status st = add_keys(&c, err);
    if (st == ST_OK) st = add_other_locks(&c, err);
    while (st == ST_OK && c.buffered != 0) {
        close_all_pieces(&c);
        st = prepare_pieces(&c, BUF_COUNT(c.pieces, struct piece), err);
    }
    struct site *sites = BUF_ITEMS(s->txn->beat.sites, struct site);
    for (size_t i = 0; st == ST_OK && announces_end && i < BUF_COUNT(s->txn->beat.sites, struct site); i++)
        sites[i].knows_of_end = participant_of_site(&c, &sites[i]) != NONE;
    commit_deinit(&c);
    return st;
}

enum status txn_confirm_locks(struct data_session *s, struct error *err) { return confirm_locks(s, false, err); }

enum status commit_confirm_locks(struct data_session *s, struct error *err)
{
    return confirm_locks(s, gate_cluster_version(s->data->gate) >= CLUSTER_VERSION_7, err);
}

void txn_rely_on_locks(struct data_session *s, struct data_session *holder)
{
    ASSERT(s->txn != NULL && holder->txn != NULL && holder != s);
    if (!holder->txn->locks.need_confirming) return;
    buf_put(&s->txn->locks.lenders, &holder, sizeof(struct data_session *));
    s->txn->locks.need_confirming = true;
}
