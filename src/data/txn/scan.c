/* scan.c - cursors: a range of keys, page by page, merged with the transaction's own writes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A page is one partition's answer for the next stretch of the range. The transaction's writes in that stretch are merged into
 * it, a bounded number for each call of data_next.
 *
 * A scan without a snapshot waits for the intents that were there when it arrived. It then reads as of a time after
 * their commits. Cursors that start together send one request to each partition, which names all their ranges there. */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/memory_pressure.h"
#include "data/txn/cursors.h"
#include "data/txn/fields.h"
#include "data/txn/first_read.h"
#include "data/txn/followed.h"
#include "data/txn/follower_reads.h"
#include "data/txn/regional_internal.h"
#include "data/txn/snapshot.h"
#include "data/txn/value_sizes.h"
#include "data/txn/written.h"
#include "model/txn/txn_tuples.h"
#include "table/global.h"

#define FIRST_PAGE_ROWS    256u
#define SKIPPED_PAGE_ROWS  64u /* at least, after data_cursor_skip */
#define PAGE_GROWTH        4u
#define PAGE_ROWS_MAX      16384u
#define AHEAD_ROWS         4096u      /* a page of so many is asked for before it is needed */
#define BULK_ROWS          1024u      /* a page of more than this is read by a worker */
#define LOCAL_PAGES        16u        /* of BULK_ROWS, before a scan of this node's replica is left to workers */
#define SHARED_RANGES_MAX  128u       /* of one request */
#define STARTED_BYTES_MAX  (1u << 20) /* of first pages, after which the other cursors ask when they are read */
#define TENTATIVE_ROWS_MAX 8192u      /* of a scan in a gap, after which a restart would waste too much */
#define OWN_ROWS_MAX       4096u      /* of the transaction's own, for one data_next */
#define OWN_BYTES_MAX      (1u << 20)

/* The request for the next page, which a fiber of its own waits for. */
struct page_ahead {
    struct data *data;
    struct call call;
    struct buf asked; /* its body */
    struct fiber *waiter;
    bool done, abandoned;
};

struct data_cursor {
    struct data_session *session;
    struct data_session *own_session; /* outside a transaction: holds one for this cursor alone */
    struct txn *txn;                  /* NULL: it has ended */
    struct link in_txn;
    uint32_t table_id;
    struct table_ref table;
    unsigned flags;
    struct bytes fields; /* see fields.h */
    bool reverse, sees_writes;
    uint64_t sequence; /* of the last write that it sees */
    hlc_t snapshot;
    size_t page_rows;
    size_t rows_read, rows_expected;
    size_t own_rows;   /* of the transaction's own, for the next data_next */
    struct buf lo, hi; /* what no page has been asked for yet */
    bool exhausted;    /* nothing is */

    struct buf page;             /* the answer that `stored` points into */
    struct buf stored;           /* struct data_row: its rows */
    size_t next_stored;          /* the first of them that has not been returned */
    struct buf page_lo, page_hi; /* the part of its stretch that has not been returned */
    struct bytes page_fields;    /* that it was asked for */
    bool in_page;
    uint8_t largest; /* the highest first byte of a row of the page: see SCANNED_WHOLE */
    bool expects_few, is_bulk, wants_sizes;
    bool only_read;                  /* its first page may give it its snapshot */
    enum first_read first_read;      /* of the page that is being asked for */
    const struct txn_follow *follow; /* for that page; or NULL */
    struct page_ahead *ahead;

    struct buf rows;     /* struct data_row */
    struct buf own_text; /* the keys and values of own rows among them */
};

struct data_cursor *data_scan(struct data_session *s, uint32_t table, struct data_range range, unsigned flags,
                              size_t expected_rows)
{
    struct data_cursor *c = mem_zalloc(sizeof *c);
    c->session = s;
    if (s->txn == NULL) {
        c->own_session = data_session_fork(s);
        txn_begin(c->own_session, (struct txn_options){0});
    }
    struct txn *t = c->txn = s->txn != NULL ? s->txn : c->own_session->txn;
    list_push_back(&t->reads.cursors, &c->in_txn);
    c->table_id = table;
    c->flags = t->options.as_of != 0 ? flags & ~(unsigned)DATA_LATEST : flags;
    c->reverse = (flags & DATA_REVERSE) != 0;
    c->sees_writes = t->written.has_any;
    c->sequence = flags & DATA_BEFORE_MARK ? t->written.mark : t->sequence;
    c->snapshot = t->reads.snapshot;
    c->page_rows = expected_rows != 0 ? MIN(expected_rows, PAGE_ROWS_MAX) : FIRST_PAGE_ROWS;
    c->rows_expected = expected_rows;
    c->own_rows = expected_rows != 0 ? MIN(expected_rows, OWN_ROWS_MAX) : OWN_ROWS_MAX;
    c->expects_few = expected_rows != 0 && expected_rows < PAGE_ROWS_MAX;
    buf_put_bytes(&c->lo, range.lo);
    buf_put_bytes(&c->hi, range.hi);
    c->exhausted = range.hi.n != 0 && bytes_compare(range.lo, range.hi) >= 0;
    return c;
}

void data_cursor_set_only_read(struct data_cursor *c)
{
    const struct txn *t = c->txn;
    c->only_read = c->snapshot == 0 && !c->reverse && t->options.isolation == TXN_READ_COMMITTED &&
                   !(c->flags & (DATA_LATEST | DATA_VALIDATE | DATA_NEARBY));
}

void data_cursor_set_bulk(struct data_cursor *c) { c->is_bulk = true; }

void data_cursor_set_sizes(struct data_cursor *c) { c->wants_sizes = true; }

void data_cursor_set_fields(struct data_cursor *c, struct bytes fields) { c->fields = fields; }

size_t data_cursor_whole_bytes(const struct data_cursor *c)
{
    return c->largest > SCANNED_WHOLE ? (size_t)1 << MIN(c->largest, 31) : 0;
}

static void ahead_free(struct page_ahead *ahead)
{
    call_deinit(&ahead->call);
    buf_deinit(&ahead->asked);
    mem_free(ahead);
}

void data_cursor_close(struct data_cursor *c)
{
    if (c == NULL) return;
    if (c->txn != NULL) link_remove(&c->in_txn);
    if (c->ahead != NULL) c->ahead->abandoned = true;
    if (c->ahead != NULL && c->ahead->done) ahead_free(c->ahead);
    if (c->own_session != NULL) txn_end(c->own_session);
    data_session_close(c->own_session);
    buf_deinit(&c->lo);
    buf_deinit(&c->hi);
    buf_deinit(&c->page);
    buf_deinit(&c->stored);
    buf_deinit(&c->page_lo);
    buf_deinit(&c->page_hi);
    buf_deinit(&c->rows);
    buf_deinit(&c->own_text);
    mem_free(c);
}

void cursors_move_snapshot(struct txn *t, hlc_t from)
{
    for (struct link *k = list_first(&t->reads.cursors); k != NULL; k = list_next(&t->reads.cursors, k)) {
        struct data_cursor *c = CONTAINER_OF(k, struct data_cursor, in_txn);
        if (c->snapshot == from) c->snapshot = t->reads.snapshot;
    }
}

hlc_t cursors_oldest_snapshot(const struct txn *t, hlc_t floor)
{
    hlc_t oldest = parked_oldest_snapshot(t, floor);
    for (struct link *k = list_first(&t->reads.cursors); k != NULL; k = list_next(&t->reads.cursors, k)) {
        const struct data_cursor *c = CONTAINER_OF(k, struct data_cursor, in_txn);
        if (c->snapshot != 0 && c->snapshot >= floor && !c->exhausted) oldest = MIN(oldest, c->snapshot);
    }
    return oldest;
}

void cursors_detach(struct txn *t)
{
    for (struct link *k; (k = list_pop_front(&t->reads.cursors)) != NULL;)
        CONTAINER_OF(k, struct data_cursor, in_txn)->txn = NULL;
}

static void set_key(struct buf *b, struct bytes key)
{
    buf_clear(b);
    buf_put_bytes(b, key);
}

/* ---- pages ---- */

static struct data_range keys_left(const struct data_cursor *c)
{
    return (struct data_range){buf_view(&c->lo), buf_view(&c->hi)};
}

/* A point of the partition that has the last keys below hi. Boundaries are not longer than a unit, so the keys just below one share
 * their partition with the longest unit below it. */
static struct point point_below(const struct table_ref *table, struct bytes hi)
{
    struct point at = table_point(table, hi);
    if (at.n < hi.n) return at;
    if (at.n != 0 && at.unit[at.n - 1] == 0) {
        at.n--;
        return at;
    }
    if (at.n != 0) at.unit[at.n - 1]--;
    memset(at.unit + at.n, 0xff, POINT_UNIT_MAX - at.n);
    at.n = POINT_UNIT_MAX;
    return at;
}

static bool next_stored(struct reader *in, struct data_row *out)
{
    if (reader_left(in) == 0 || *in->p == 0) return false;
    reader_u8(in);
    out->key = reader_lp(in);
    out->version = reader_varint(in);
    out->value = reader_lp(in);
    return !in->failed;
}

/* Pages that are read ahead grow slowly, so that the caller and the leader each have about as much to do at a time. */
static size_t next_page_rows(size_t rows)
{
    return MIN(rows < AHEAD_ROWS ? PAGE_GROWTH * rows : rows + rows / 4, PAGE_ROWS_MAX);
}

/* A worker reads the engine, which costs several times as much as a cached range. Small pages cost little where they cross no network. */
static bool stays_on_loop(const struct data_cursor *c, const struct call *answered)
{
    return !c->is_bulk && !(c->flags & DATA_BACKGROUND) && c->rows_read < (size_t)LOCAL_PAGES * BULK_ROWS &&
           answered->request.consistency.got.node_id == gate_self(c->session->data->gate);
}

static enum status take_page(struct data_cursor *c, struct call *call, struct error *err)
{
    struct data_row row;
    struct reader in = reader_of(call->answer.rest);
    buf_clear(&c->stored);
    c->next_stored = 0;
    c->largest = SCANNED_WHOLE;
    for (const uint8_t *at = in.p; next_stored(&in, &row); at = in.p) {
        c->largest = MAX(c->largest, *at);
        buf_put(&c->stored, &row, sizeof row);
    }
    size_t row_count = BUF_COUNT(c->stored, struct data_row);
    reader_u8(&in);
    struct bytes cut = reader_bytes(&in, reader_left(&in));
    if (in.failed) return error_set(err, ST_CORRUPT, "a partition's answer is cut short");
    buf_deinit(&c->page);
    c->page = call->result;
    c->page_fields = c->fields;
    call->result = (struct buf){0};
    c->in_page = true;
    bool ends_partition = row_count < c->page_rows;
    c->exhausted = cut.n == 0 ||
                   (ends_partition && c->txn->options.as_of != 0 && MUTATION("split_off_partition_skipped"));
    set_key(&c->page_lo, c->reverse && cut.n != 0 ? cut : buf_view(&c->lo));
    set_key(&c->page_hi, !c->reverse && cut.n != 0 ? cut : buf_view(&c->hi));
    set_key(c->reverse ? &c->hi : &c->lo, cut);
    c->page_rows = next_page_rows(c->page_rows);
    c->rows_read += row_count;
    /* A page can end short, with its partition or its budget. The next one then has only the rest of what is expected. */
    if (c->rows_read < c->rows_expected) c->page_rows = MIN(c->page_rows, c->rows_expected - c->rows_read);
    if (stays_on_loop(c, call)) c->page_rows = MIN(c->page_rows, BULK_ROWS);
    if (data_memory_is_short(c->session->data)) c->page_rows = MIN(c->page_rows, FIRST_PAGE_ROWS);

    struct txn *t = c->txn;
    struct data_range read = {buf_view(&c->page_lo), buf_view(&c->page_hi)};
    bool serializable = t->options.isolation == TXN_SERIALIZABLE && t->options.as_of == 0;
    if (!serializable && !(c->flags & DATA_VALIDATE)) return snapshot_note_read(t, c->table.id, read, err);
    t->checks.validates_reads = t->checks.validates_reads || c->flags & (DATA_VALIDATE | DATA_LATEST);
    return txn_add_range(t, c->table.id, ITEM_RANGE, read, call->answer.number, err);
}

/* For a partition that has the start of what is left, and ends at `end`. */
static bool ends_within(const struct data_cursor *c, const struct point *end)
{
    if (end->slot != SLOT_ORDERED) return end->slot > SLOT_ORDERED;
    return c->hi.n != 0 && bytes_compare(buf_view(&c->hi), point_unit(end)) <= 0;
}

static bool lies_in_one_partition(const struct data_session *s, const struct data_cursor *c)
{
    struct point at = table_point(&c->table, buf_view(&c->lo));
    struct partition_ref partition = table_partition(s->data, &c->table, &at);
    return ends_within(c, &partition.hi);
}

/* A scan that names no time sees every commit that was acknowledged before it, and its partition commits nothing in the range at or
 * below the time of the answer. So that time is a snapshot of the range, but of nothing in another partition. */
static bool may_do_without_snapshot(const struct data_session *s, const struct data_cursor *c)
{
    return c->only_read && c->snapshot == 0 && c->table.internal && lies_in_one_partition(s, c);
}

static hlc_t read_time(const struct data_cursor *c, bool loose)
{
    return loose || c->flags & DATA_LATEST ? 0 : c->snapshot;
}

static bool is_in_gap(const struct data_cursor *c, bool loose)
{
    return read_time(c, loose) != 0 && snapshot_has_gap(c->txn, c->snapshot, &c->table, keys_left(c));
}

static void build_request(struct data_session *s, const struct data_cursor *c, bool loose, struct call *out)
{
    struct point at = c->reverse ? point_below(&c->table, buf_view(&c->hi)) : table_point(&c->table, buf_view(&c->lo));
    struct txn_address to = table_address(&c->table, &at);
    struct call call;
    struct txn_read_options options = read_options_for(c->fields, c->follow);
    hlc_t read_ts = read_time(c, loose);
    uint32_t flags = (c->reverse ? TXN_FLAG_REVERSE : 0) | (c->flags & DATA_KEYS_ONLY ? TXN_FLAG_KEYS_ONLY : 0) |
                     (c->page_rows > BULK_ROWS && (c->page.n != 0 || c->is_bulk) ? TXN_FLAG_BULK : 0);
    if (c->wants_sizes) flags |= TXN_FLAG_SIZES;
    if (is_in_gap(c, loose)) flags |= TXN_FLAG_UNCERTAIN;
    if (c->first_read == FIRST_READ_OF_WHOLE_TABLE) flags |= TXN_FLAG_TAKES_SNAPSHOT;
    flags |= txn_read_options_flags(&options);
    struct txn_header header = txn_header_for(c->txn, c->table.id, flags);
    if (c->first_read != NOT_FIRST_READ) header.above = first_read_floor(s, c->first_read);
    if (!loose && read_ts == 0) header.above = MAX(header.above, s->floor);
    call_init(&call, &to, TXN_OP_SCAN, header);
    if (flags & TXN_FLAG_BULK && c->flags & DATA_BACKGROUND) call.request.op_flags |= OP_BACKGROUND;
    call.request.consistency = (struct consistency){.after = loose ? loose_read_floor(s) : MAX(read_ts, header.above)};
    if (loose) call.request.consistency.level = s->level;
    if (read_ts != 0 && c->flags & DATA_NEARBY && !(flags & TXN_FLAG_UNCERTAIN))
        call.request.consistency.level.kind = LEVEL_SESSION;
    if (!loose && txn_reads_nearby(c->txn, &c->table)) call.request.consistency.level = LEVEL_OF_GLOBAL_READ;
    bool suits_proof = read_ts != 0 || c->only_read || (c->first_read != NOT_FIRST_READ && lies_in_one_partition(s, c));
    call.may_use_follower = suits_proof && follower_reads_suit(c->txn, &c->table);
    txn_read_options_put(&options, &call.request.body);
    buf_put_varint(&call.request.body, read_ts);
    buf_put_varint(&call.request.body, c->page_rows);
    buf_put_lp(&call.request.body, buf_view(&c->lo));
    buf_put_lp(&call.request.body, buf_view(&c->hi));
    *out = call;
}

static void read_ahead(void *ctx)
{
    struct page_ahead *ahead = ctx;
    calls_run(ahead->data, &ahead->call, 1);
    page_slot_give(ahead->data);
    ahead->done = true;
    if (ahead->waiter != NULL) fiber_wake(ahead->waiter);
    if (ahead->abandoned) ahead_free(ahead);
}

/* A scan that has come this far is likely to go on, so the leader reads the next page while the caller works on this one. */
static void ask_ahead(struct data_session *s, struct data_cursor *c)
{
    if (c->exhausted || c->page_rows < AHEAD_ROWS || c->expects_few || s->data->stopping) return;
    if (!page_slot_try_take(s->data)) return;
    c->ahead = mem_zalloc(sizeof *c->ahead);
    c->ahead->data = s->data;
    build_request(s, c, false, &c->ahead->call);
    buf_put_bytes(&c->ahead->asked, buf_view(&c->ahead->call.request.body));
    data_spawn(s->data, read_ahead, c->ahead);
}

/* Replaces the call by the one that was made ahead, if that asked the same and has succeeded. */
static bool take_ahead(struct data_cursor *c, struct call *call)
{
    struct page_ahead *ahead = c->ahead;
    if (ahead == NULL) return false;
    c->ahead = NULL;
    ahead->waiter = fiber_current();
    uint64_t mark = fiber_wait_begin();
    while (!ahead->done) fiber_suspend();
    fiber_wait_end(mark, call_time_kind(c->session->data, &ahead->call));
    bool fits = ahead->call.status == ST_OK && ahead->call.answer.verdict == VERDICT_OK &&
                bytes_equal(buf_view(&ahead->asked), buf_view(&call->request.body));
    if (fits) {
        struct call unsent = *call;
        *call = ahead->call;
        ahead->call = unsent;
    }
    ahead_free(ahead);
    return fits;
}

/* Leaves the cursor without a page if it has to ask again. */
static enum status take_answer(struct data_session *s, struct data_cursor *c, bool loose, struct call *call,
                               struct error *err)
{
    hlc_t read_ts = read_time(c, loose);
    enum txn_verdict verdict = call->status == ST_OK ? call->answer.verdict : VERDICT_COUNT;
    enum status st = ST_OK;
    enum first_read first_read = c->first_read;
    const struct txn_follow *follow = c->follow;
    c->first_read = NOT_FIRST_READ;
    c->follow = NULL;
    if (first_read != NOT_FIRST_READ && verdict == VERDICT_MOVED) return txn_need_snapshot(s, &c->table, err);
    if (first_read != NOT_FIRST_READ && verdict == VERDICT_OK) {
        st = first_read_take(s, &c->table, first_read, call->answer.number, err);
        if (st != ST_OK) return st;
    }
    if (verdict == VERDICT_OK && c->only_read) {
        c->only_read = false;
        if (!ends_within(c, &call->request.seen_hi) && !MUTATION("first_page_vouches_for_split_range")) return ST_OK;
        c->snapshot = call->answer.number;
    }
    if (verdict == VERDICT_OK) {
        data_see(s, call->answer.number);
        /* Deleted rows leave no version, so the partition's last entry stands for them. */
        if (!MUTATION("snapshot_moves_below_scan")) first_read_note(c->txn, call->request.consistency.got.ts);
        if (c->txn->options.as_of != 0) call_count_read(c->session, call);
        if (read_ts != 0) st = snapshot_check_answer(c->txn, call, err);
        if (st == ST_OK && follow != NULL) st = followed_take(c->txn, c->table.id, follow, &call->answer, err);
        if (st == ST_OK) st = take_page(c, call, err);
        if (st == ST_OK && !loose) ask_ahead(s, c);
    } else if (verdict == VERDICT_GUARD_CHANGED) {
        st = guards_refresh(s, &c->table, call->answer.number, read_ts, err);
    } else if (verdict != VERDICT_BLOCKED) {
        st = snapshot_refuse_read(s, call, err);
    }
    return st;
}

/* `s` is the session that has the cursor's transaction. is_alone: no other request is sent beside this one. */
static enum status prepare_request(struct data_session *s, struct data_cursor *c, bool is_alone, bool *out_loose,
                                   struct error *err)
{
    enum status st = txn_table(c->txn, c->table_id, &c->table, err);
    if (st == ST_OK) st = session_permit(s, c->table_id, TABLE_READ, err);
    if (st != ST_OK) return st;
    if (!place_ordered(c->table.by)) return error_set(err, ST_UNSUPPORTED, "only an ordered table can be scanned");
    bool loose = c->snapshot == 0 && !(c->flags & DATA_VALIDATE) && txn_reads_loosely(s);
    c->only_read = !loose && may_do_without_snapshot(s, c);
    if (!loose && !(c->flags & DATA_LATEST)) {
        bool is_small = is_alone && c->page_rows < AHEAD_ROWS;
        bool may_be_first = is_alone && !c->only_read && c->snapshot == 0;
        c->first_read = may_be_first ? first_read_of(s, &c->table) : NOT_FIRST_READ;
        c->follow = is_small && !c->only_read ? c->txn->reads.followed.asked : NULL;
        bool names_time = !c->only_read && c->first_read == NOT_FIRST_READ;
        if (names_time && (c->snapshot == 0 || c->snapshot == c->txn->options.as_of))
            st = snapshot_for_read(s, &c->table, err);
        else if (c->rows_read > TENTATIVE_ROWS_MAX && txn_snapshot_is_tentative(s) && is_in_gap(c, false))
            st = txn_restart(s, err);
        heartbeat_pin_read(c->txn, c->table.id, keys_left(c));
    }
    *out_loose = loose;
    return st;
}

/* The calls ask for so many rows in all, for `c` and perhaps for other cursors of its session. */
static enum status ask_for_pages(struct data_session *s, const struct data_cursor *c, size_t row_count,
                                 struct call *calls, size_t count, struct error *err)
{
    bool is_large = row_count >= FIRST_PAGE_ROWS;
    enum status st = is_large ? page_slot_take(c->session, err) : ST_OK;
    if (st != ST_OK) return st;
    session_calls_run(s, calls, count);
    if (is_large) page_slot_give(s->data);
    return ST_OK;
}

static enum status fetch_page(struct data_session *s, struct data_cursor *c, struct error *err)
{
    bool loose;
    enum status st = prepare_request(s, c, true, &loose, err);
    if (st != ST_OK) {
        c->follow = NULL;
        return st;
    }
    struct call call;
    build_request(s, c, loose, &call);
    if (!take_ahead(c, &call)) st = ask_for_pages(s, c, c->page_rows, &call, 1, err);
    if (st == ST_OK) st = take_answer(s, c, loose, &call, err);
    else c->follow = NULL;
    call_deinit(&call);
    return st;
}

void data_cursor_skip(struct data_cursor *c, struct bytes key)
{
    struct buf *edge = c->reverse ? &c->hi : &c->lo;
    int order = bytes_compare(key, buf_view(edge));
    if (c->exhausted || (c->reverse ? order >= 0 : order <= 0)) return;
    set_key(edge, key);
    c->expects_few = true; /* a page that was read ahead would be skipped too */
    c->exhausted = c->hi.n != 0 && bytes_compare(buf_view(&c->lo), buf_view(&c->hi)) >= 0;
    c->page_rows = MAX(c->page_rows / PAGE_GROWTH, SKIPPED_PAGE_ROWS);
}

bool data_cursor_is_ready(const struct data_cursor *c) { return c->in_page || c->exhausted; }

/* ---- cursors that start together ---- */

/* A cursor that waits for its first page. */
struct asker {
    struct data_cursor *cursor;
    bool loose, is_in_gap;
    size_t call; /* that asks for it */
};

/* A call for one cursor's page, or for those of several in one partition. */
struct shared_call {
    const struct asker *first;
    struct partition_ref partition;
    size_t range_count;
    struct reader answers; /* with several ranges: those that have not been taken */
};

static bool may_share_call(const struct data_cursor *c, const struct partition_ref *partition)
{
    struct bytes end = point_unit(&partition->hi);
    return c->page_rows <= BULK_ROWS && c->hi.n != 0 &&
           bytes_compare(point_unit(&partition->lo), buf_view(&c->lo)) <= 0 &&
           (end.n == 0 || bytes_compare(buf_view(&c->hi), end) <= 0);
}

/* Whether their requests differ in nothing but their ranges. */
static bool ask_alike(const struct asker *a, const struct asker *b)
{
    const struct data_cursor *x = a->cursor, *y = b->cursor;
    return a->loose == b->loose && x->table_id == y->table_id && x->flags == y->flags && x->snapshot == y->snapshot &&
           x->page_rows == y->page_rows && bytes_equal(x->fields, y->fields) && a->is_in_gap == b->is_in_gap;
}

/* Adds the cursor's range to one of the calls, or makes a further call. Returns how many there are then. */
static size_t add_to_calls(struct data_session *s, struct asker *asker, struct shared_call *shared, struct call *calls,
                           size_t count)
{
    const struct data_cursor *c = asker->cursor;
    asker->is_in_gap = is_in_gap(c, asker->loose);
    for (size_t i = count; i-- > 0;) {
        if (shared[i].range_count == 0 || shared[i].range_count == SHARED_RANGES_MAX ||
            !ask_alike(shared[i].first, asker) || !may_share_call(c, &shared[i].partition))
            continue;
        buf_put_lp(&calls[i].request.body, buf_view(&c->lo));
        buf_put_lp(&calls[i].request.body, buf_view(&c->hi));
        shared[i].range_count++;
        asker->call = i;
        return count;
    }
    build_request(s, c, asker->loose, &calls[count]);
    shared[count] = (struct shared_call){asker, table_partition(s->data, &c->table, &calls[count].request.at)};
    shared[count].range_count = may_share_call(c, &shared[count].partition);
    asker->call = count;
    return count + 1;
}

/* A cursor whose range was not answered stays as it was, and data_next asks again. */
static enum status take_share(struct data_session *s, const struct asker *asker, struct shared_call *shared,
                              struct call *call, struct error *err)
{
    bool is_first = asker == shared->first;
    if (shared->range_count <= 1 || call->status != ST_OK || call->answer.verdict != VERDICT_OK)
        return is_first ? take_answer(s, asker->cursor, asker->loose, call, err) : ST_OK;
    if (is_first) shared->answers = reader_of(call->answer.rest);
    if (reader_left(&shared->answers) == 0) return ST_OK;
    struct call own = *call;
    own.result = (struct buf){0};
    buf_put_bytes(&own.result, reader_bytes(&shared->answers, reader_be32(&shared->answers)));
    own.answer.rest = buf_view(&own.result);
    enum status st = take_answer(s, asker->cursor, asker->loose, &own, err);
    buf_deinit(&own.result);
    return st;
}

/* Each cursor asks for what data_next would ask for, and treats the answer in the same way. A partition may answer only the first. */
static enum status ask_together(struct data_session *s, struct asker *askers, size_t count, struct error *err)
{
    struct call *calls = mem_alloc(count * sizeof *calls);
    struct shared_call *shared = mem_alloc(count * sizeof *shared);
    size_t call_count = 0;
    for (size_t i = 0; i < count; i++) call_count = add_to_calls(s, &askers[i], shared, calls, call_count);
    enum status st = ask_for_pages(s, askers[0].cursor, count * askers[0].cursor->page_rows, calls, call_count, err);
    for (const struct asker *asker = askers; asker < askers + count && st == ST_OK; asker++)
        st = take_share(s, asker, &shared[asker->call], &calls[asker->call], err);
    for (size_t i = 0; i < call_count; i++) call_deinit(&calls[i]);
    mem_free(calls);
    mem_free(shared);
    return st;
}

/* Asking for the snapshot alone would take a request too, and one that neither a follower nor another shard can answer. */
static bool goes_ahead_for_snapshot(const struct data_cursor *c)
{
    return !c->exhausted && !c->only_read && c->snapshot == 0 && !(c->flags & DATA_LATEST) &&
           txn_snapshot_comes_with_read(c->session, c->table_id);
}

enum status data_cursors_start(struct data_cursor *const *cursors, size_t count, struct error *err)
{
    if (count < 2 || cursors[0]->own_session != NULL || cursors[0]->txn == NULL) return ST_OK;
    struct data_session *s = cursors[0]->session;
    struct asker *askers = mem_alloc(count * sizeof *askers);
    size_t asker_count = 0;
    enum status st = data_yield(s, err);
    size_t first = 0;
    if (st == ST_OK && goes_ahead_for_snapshot(cursors[0])) st = fetch_page(s, cursors[first++], err);
    for (size_t i = first; i < count && st == ST_OK; i++) {
        struct data_cursor *c = askers[asker_count].cursor = cursors[i];
        ASSERT(c->session == s && c->page.n == 0);
        if (!c->exhausted) st = prepare_request(s, c, false, &askers[asker_count++].loose, err);
    }
    for (size_t bytes = 0; st == ST_OK && asker_count != 0 && bytes < STARTED_BYTES_MAX;) {
        st = ask_together(s, askers, asker_count, err);
        size_t left = 0;
        for (size_t i = 0; i < asker_count; i++) {
            bytes += askers[i].cursor->page.n;
            if (!data_cursor_is_ready(askers[i].cursor)) askers[left++] = askers[i];
        }
        asker_count = left < asker_count ? left : 0;
        if (asker_count != 0 && st == ST_OK) st = data_yield(s, err);
    }
    mem_free(askers);
    return txn_end_call(s, false, st, err);
}

/* ---- merging ---- */

/* Returns the stored rows that come before the key, and passes over the one that has it. */
static void return_stored_before(struct data_cursor *c, const struct bytes *key)
{
    for (; c->next_stored < BUF_COUNT(c->stored, struct data_row); c->next_stored++) {
        const struct data_row *row = &BUF_ITEMS(c->stored, struct data_row)[c->next_stored];
        int order = key == NULL ? -1 : c->reverse ? bytes_compare(*key, row->key) : bytes_compare(row->key, *key);
        if (order > 0) return;
        if (order < 0) buf_put(&c->rows, row, sizeof *row);
    }
}

/* Its text is pointed at later, when own_text no longer moves. */
static void return_own(struct data_cursor *c, struct bytes key, struct bytes value)
{
    if (c->flags & DATA_KEYS_ONLY) value.n = 0;
    buf_put(&c->rows, &(struct data_row){{NULL, key.n}, {NULL, value.n}, DATA_OWN_VERSION}, sizeof(struct data_row));
    buf_put_bytes(&c->own_text, key);
    buf_put_bytes(&c->own_text, value);
}

static void point_at_own_text(struct data_cursor *c)
{
    struct reader text = reader_of(buf_view(&c->own_text));
    for (size_t i = 0; i < BUF_COUNT(c->rows, struct data_row); i++) {
        struct data_row *row = &BUF_ITEMS(c->rows, struct data_row)[i];
        if (row->version != DATA_OWN_VERSION) continue;
        row->key = reader_bytes(&text, row->key.n);
        row->value = reader_bytes(&text, row->value.n);
    }
}

static struct write_set_iterator *iterate_own(struct data_cursor *c)
{
    struct buf lo = {0};
    buf_put_bytes(&lo, txn_key(c->txn, &c->table, buf_view(&c->page_lo)));
    struct bytes hi = txn_key(c->txn, &c->table, buf_view(&c->page_hi));
    if (c->page_hi.n == 0) put_be16(c->txn->key.p + 4, SLOT_ORDERED + 1);
    struct write_set_iterator *it = write_set_iterate(c->txn->writes, buf_view(&lo), hi, c->reverse, c->sequence);
    buf_deinit(&lo);
    return it;
}

static enum status merge_own_writes(struct data_cursor *c, struct error *err)
{
    struct write_set_iterator *it = iterate_own(c);
    struct key_state own;
    enum status st;
    for (size_t seen = 0; (st = write_set_next(it, &own, err)) == ST_OK; seen++) {
        struct bytes key = bytes_of(own.key.p + TXN_KEY_PREFIX, own.key.n - TXN_KEY_PREFIX);
        if (seen == c->own_rows || c->own_text.n >= OWN_BYTES_MAX) { /* the next call goes on with this key */
            set_key(c->reverse ? &c->page_hi : &c->page_lo, key);
            if (c->reverse) buf_put_u8(&c->page_hi, 0);
            c->own_rows = MIN(PAGE_GROWTH * c->own_rows, OWN_ROWS_MAX);
            break;
        }
        if (own.write.kind == 0) continue;
        return_stored_before(c, &key);
        if (own.write.kind != ITEM_DELETE) return_own(c, key, own.write.value);
    }
    write_set_iterator_free(it);
    return st;
}

static enum status return_from_page(struct data_cursor *c, struct error *err)
{
    enum status st = c->sees_writes ? merge_own_writes(c, err) : ST_NOT_FOUND;
    if (st != ST_NOT_FOUND) return st;
    if (c->rows.n == 0 && c->next_stored == 0) {
        struct buf empty = c->rows;
        c->rows = c->stored;
        c->stored = empty;
    }
    return_stored_before(c, NULL);
    c->in_page = false;
    return ST_OK;
}

enum status data_next(struct data_cursor *c, const struct data_row **out_rows, size_t *out_count, struct error *err)
{
    struct data_session *s = c->own_session != NULL ? c->own_session : c->session;
    enum status st = ST_OK;
    if (c->txn == NULL) return error_set(err, ST_INVALID, "the cursor's transaction has ended");
    s->level = c->session->level;
    data_see(s, c->session->token);
    buf_clear(&c->rows);
    buf_clear(&c->own_text);
    while (st == ST_OK && c->rows.n == 0 && (c->in_page || !c->exhausted)) {
        st = data_yield(c->session, err);
        if (st == ST_OK) st = c->in_page ? return_from_page(c, err) : fetch_page(s, c, err);
    }
    data_see(c->session, s->token);
    c->txn->reads.followed.asked = NULL;
    if (st != ST_OK) return txn_end_call(s, false, st, err);
    if (c->sees_writes) point_at_own_text(c);
    *out_rows = BUF_ITEMS(c->rows, struct data_row);
    *out_count = BUF_COUNT(c->rows, struct data_row);
    return ST_OK;
}

hlc_t cursors_last_rows(const struct txn *t, uint32_t table, struct bytes key, struct bytes fields,
                        const struct data_row **out_rows, size_t *out_count)
{
    for (struct link *k = list_first(&t->reads.cursors); k != NULL; k = list_next(&t->reads.cursors, k)) {
        const struct data_cursor *c = CONTAINER_OF(k, struct data_cursor, in_txn);
        const struct data_row *rows = BUF_ITEMS(c->rows, struct data_row);
        size_t count = BUF_COUNT(c->rows, struct data_row);
        if (c->table_id != table || count == 0 || c->flags & ~(unsigned)DATA_BEFORE_MARK) continue;
        if (c->largest != SCANNED_WHOLE && !tuple_set_covers(c->page_fields, fields)) continue;
        if (bytes_compare(key, rows[0].key) < 0 || bytes_compare(key, rows[count - 1].key) > 0) continue;
        *out_rows = rows;
        *out_count = count;
        return c->snapshot;
    }
    return 0;
}

/* Appends the keys that the transaction has written in the range. False in *out_fit if they are more than `count_max`. */
static enum status list_own_keys(struct data_cursor *c, struct data_range range, size_t count_max, struct buf *out_keys,
                                 bool *out_fit, struct error *err)
{
    set_key(&c->page_lo, range.lo);
    set_key(&c->page_hi, range.hi);
    struct write_set_iterator *it = iterate_own(c);
    struct key_state own;
    enum status st;
    for (size_t count = 0; (st = write_set_next(it, &own, err)) == ST_OK;) {
        if (own.write.kind == 0) continue;
        if (count++ == count_max || out_keys->n >= OWN_BYTES_MAX) break;
        buf_put_lp(out_keys, bytes_of(own.key.p + TXN_KEY_PREFIX, own.key.n - TXN_KEY_PREFIX));
    }
    write_set_iterator_free(it);
    *out_fit = st == ST_NOT_FOUND;
    return *out_fit ? ST_OK : st;
}

enum status txn_share_range(struct data_session *s, uint32_t table, struct data_range range, bool *out_shared,
                            struct error *err)
{
    return txn_share_unwritten(s, table, range, NULL, out_shared, err);
}

enum status txn_share_unwritten(struct data_session *s, uint32_t table, struct data_range range,
                                struct buf *out_own_keys, bool *out_shared, struct error *err)
{
    struct txn *t = s->txn;
    struct data_cursor *c = data_scan(s, table, range, 0, 0);
    enum status st = txn_table(t, table, &c->table, err);
    bool fit = true;
    if (st == ST_OK && t->written.has_any)
        st = list_own_keys(c, range, out_own_keys != NULL ? OWN_ROWS_MAX : 0, out_own_keys, &fit, err);
    /* Other sessions know nothing of the snapshot's doubts. */
    bool has_gap = st == ST_OK && snapshot_has_gap(t, t->reads.snapshot, &c->table, range);
    if (has_gap && txn_snapshot_is_tentative(s)) st = txn_restart(s, err);
    *out_shared = fit && st == ST_OK && !has_gap && !snapshot_missed_leaders(t);
    data_cursor_close(c);
    if (st != ST_OK || !*out_shared || t->options.isolation != TXN_SERIALIZABLE || t->options.as_of != 0) return st;
    return txn_add_range(t, table, ITEM_RANGE, range, t->reads.snapshot, err);
}
