/* txn_read.c - reads of a transaction: keys and ranges at a timestamp, and the elements of one key.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A head whose version is at or below the timestamp is the answer, and so is an absent head if nothing has been deleted in the
 * partition since. Only the other keys need history. */
#include "base/buf_array.h"
#include "base/mutation.h"
#include "model/kv/kv_build.h"
#include "model/kv/types/kv_patched.h"
#include "model/txn/txn_counter.h"
#include "model/txn/txn_internal.h"
#include "model/txn/txn_patched.h"
#include "model/txn/txn_proof.h"
#include "model/txn/txn_time.h"
#include "model/txn/txn_tuples.h"
#include "model/txn/txn_written.h"
#include "model/view/heads_view.h"
#include "model/view/history_blocks.h"
#include "model/view/history_seek.h"
#include "model/view/history_view.h"
#include "store/rows/history.h"

#define READ_BYTES       (4u << 20) /* an answer ends with the key that takes it beyond this */
#define SCAN_BYTES       (1u << 20)
#define ELEMENTS_BYTES   (256u << 10)
#define SMALL_COLLECTION 64u /* elements: such a collection is sent along with its head */
#define SMALL_BYTES      (16u << 10)
#define MANY_KEYS        512u  /* a worker reads the rows that so many locks return */
#define MANY_ABSENT      16u   /* keys whose past a read looks up one by one, before it probes for all others */
#define SHORT_PAGE_BYTES 2048u /* a scan that has answered so much ends with its budget, and is not left to a worker */
#define RANGES_MAX       1024u /* of one scan */
#define GAP_ROWS         8u    /* between two ranges, that one pass steps over */
#define WINDOW_HEADS     256u  /* a scan of the past gathers the history of this many keys at a time */
#define LOOKUP_HEADS     16u   /* looking up one key's past costs as much as gathering the history of so many */
#define LOOKUPS_AHEAD    16u   /* how many lookups a scan may make before it has passed those heads */

/* Opens a key without deleting it if it has expired. */
static enum status open_key(struct kv_run *kv, struct bytes key, struct kv_key *out)
{
    bool writing = kv->writing;
    kv->writing = false;
    enum status st = kv_open(kv, out, key);
    kv->writing = writing;
    return st;
}

static bool is_current_at(const struct op_view *view, const struct kv_key *k, hlc_t ts)
{
    return (k->stored.type != KV_NONE ? k->stored.version : view->counters->last_delete) <= ts;
}

enum status txn_key_changed(struct txn_run *run, struct bytes key, hlc_t since, bool *out_changed)
{
    struct op_view *view = run->kv.view;
    struct history_reader then;
    struct kv_key k;
    struct bytes old;
    enum status st = kv_open_stored(&run->kv, &k, key);
    if (st != ST_OK) return st;
    *out_changed = !is_current_at(view, &k, since);
    if (!*out_changed || k.stored.type != KV_NONE || !txn_has_history(view, since)) return ST_OK;
    history_reader_init(&then, view, since, view->ts);
    st = then.view.get(then.view.ctx, k.row, &old);
    history_reader_deinit(&then);
    *out_changed = st == ST_OK;
    return st == ST_NOT_FOUND ? ST_OK : st;
}

/* Returns whether the head now lacks fields that the read does not name. */
static bool project(struct txn_run *run, struct kv_head *head)
{
    return run->fields.n != 0 && kv_project_head(head, run->fields, &run->projected);
}

/* Appends the key's value, lp. Only strings have one. */
static enum status put_string(struct txn_run *run, const struct kv_key *k)
{
    struct kv_head head = k->head;
    struct kv_key part;
    if (project(run, &head)) {
        part = *k;
        part.head = head;
        k = &part;
    }
    uint64_t length = run->header.flags & TXN_FLAG_KEYS_ONLY || !kv_is_string(k) ? 0 : kv_length(k);
    buf_put_varint(&run->rest, length);
    if (length == 0) return ST_OK;
    enum status st = kv_answers(&run->kv, length);
    if (st == ST_NO_MEMORY) return txn_refuse(run, "the value is larger than an answer may be");
    return st == ST_OK ? kv_read(&run->kv, k, 0, length, &run->rest) : st;
}

/* ---- elements ---- */

struct element_page {
    struct buf *rows;
    uint64_t count, count_max;
    size_t bytes_max;
    bool full;
};

static bool add_element(void *ctx, struct bytes row, struct bytes value)
{
    struct element_page *page = ctx;
    size_t name_at = kv_element_at(row);
    page->full = page->count == page->count_max || page->rows->n >= page->bytes_max;
    if (page->full) return false;
    txn_element_put(&(struct txn_element){bytes_of(row.p + name_at, row.n - name_at), value}, page->rows);
    page->count++;
    return true;
}

static struct bytes element_row(struct txn_run *run, const struct kv_key *k, struct bytes name)
{
    struct buf *row = kv_temp(&run->kv);
    row_element(row, run->kv.view->table, &k->at, k->head.incarnation, name);
    return buf_view(row);
}

/* An empty hi is the end of the key's elements. */
static enum status scan_elements(struct txn_run *run, const struct kv_key *k, struct bytes lo, struct bytes hi,
                                 struct element_page *page)
{
    struct op_view *view = run->kv.view;
    struct bytes first, end;
    kv_element_range(&run->kv, &k->at, k->head.incarnation, &first, &end);
    return view->scan(view->ctx, element_row(run, k, lo), hi.n != 0 ? element_row(run, k, hi) : end,
                      (run->header.flags & TXN_FLAG_REVERSE) != 0, add_element, page);
}

enum status txn_op_elements(struct txn_run *run)
{
    struct reader *body = &run->kv.body;
    struct op_view *view = run->kv.view;
    struct element_page page = {.rows = kv_temp(&run->kv), .bytes_max = ELEMENTS_BYTES};
    struct kv_key k;
    uint64_t version = reader_varint(body);
    page.count_max = reader_varint(body);
    struct bytes key = reader_lp(body), lo = reader_lp(body), hi = reader_lp(body);
    if (!reader_done(body) || page.count_max == 0) return txn_malformed(run);
    enum status st = kv_through_rows(&run->kv, page.count_max);
    if (st == ST_OK) st = kv_open_stored(&run->kv, &k, key);
    if (st != ST_OK) return st;
    if (k.head.type == KV_NONE || k.head.version != version) return txn_verdict(run, VERDICT_CONFLICT, 0);
    if (run->header.flags & TXN_FLAG_POINT) {
        struct bytes row = element_row(run, &k, lo), value;
        st = view->get(view->ctx, row, &value);
        if (st == ST_OK) add_element(&page, row, value);
        if (st == ST_NOT_FOUND) st = ST_OK;
    } else {
        st = scan_elements(run, &k, lo, hi, &page);
    }
    txn_elements_put(&(struct txn_elements){!page.full, buf_view(page.rows)}, &run->rest);
    return st;
}

/* Appends the encoded head, lp, and all its elements if they are few. */
static enum status put_head(struct txn_run *run, const struct kv_key *k)
{
    struct op_view *view = run->kv.view;
    struct element_page page = {.count_max = 4 * SMALL_COLLECTION, .bytes_max = SMALL_BYTES};
    struct bytes head = {0};
    enum status st = k->head.type != KV_NONE ? view->get(view->ctx, k->row, &head) : ST_OK;
    if (st != ST_OK) return st;
    buf_put_lp(&run->rest, head);
    bool small = head.n != 0 && !kv_is_inline(k->head.type) && k->head.count <= SMALL_COLLECTION;
    if (small) {
        page.rows = kv_temp(&run->kv);
        st = kv_through_rows(&run->kv, k->head.count);
        if (st == ST_OK) st = scan_elements(run, k, BYTES_LIT(""), BYTES_LIT(""), &page);
    }
    struct txn_elements all = {.complete = small && !page.full};
    if (all.complete) all.rows = buf_view(page.rows);
    txn_elements_put(&all, &run->rest);
    return st;
}

/* ---- keys ---- */

/* No deletion or expiry of the absent key was later than this. */
static hlc_t absent_since(const struct op_view *view, const struct kv_key *k)
{
    if (k->expired_version != 0) return k->expired_version;
    hlc_t bound = view->counters->last_delete;
    return view->deleted_at != NULL ? MIN(bound, view->deleted_at(view->deleted_at_ctx, k->row)) : bound;
}

static enum status put_value(struct txn_run *run, const struct kv_key *k)
{
    bool found = k->head.type != KV_NONE;
    if (k->stored.seal != 0) return txn_refuse(run, TXN_KEY_SALTED);
    buf_put_u8(&run->rest, found);
    buf_put_varint(&run->rest, found ? k->head.version : absent_since(run->kv.view, k));
    return run->header.flags & TXN_FLAG_HEADS ? put_head(run, k) : put_string(run, k);
}

/* Opens the key as it was at ts, and calls put with it. */
static enum status with_key_at(struct txn_run *run, struct bytes key, hlc_t ts,
                               enum status (*put)(struct txn_run *run, const struct kv_key *k))
{
    struct op_view *view = run->kv.view;
    struct history_reader then;
    struct kv_key k;
    enum status st = open_key(&run->kv, key, &k);
    if (st != ST_OK) return st;
    if (is_current_at(view, &k, ts)) return put(run, &k);
    if (!txn_has_history(view, ts)) return txn_verdict(run, VERDICT_TOO_OLD, 0);
    history_reader_init(&then, view, ts, view->ts);
    run->kv.view = &then.view;
    st = open_key(&run->kv, key, &k);
    if (st == ST_OK) st = put(run, &k);
    run->kv.view = view;
    history_reader_deinit(&then);
    return st;
}

/* The levels that promise only some committed state pass over every intent. They say so with the time 1, which is not a time to
 * read at: it lies below every watermark, and before every expiry. */
static bool heeds_no_intents(const struct op_view *view) { return view->intents_up_to == 1; }

/* The time of a read that names none. A transaction prepared after the read arrived was not acknowledged before the read began,
 * so it need not be waited for. It may commit below view->ts, though, so the read cannot claim that time. */
static hlc_t newest_time(const struct txn_run *run)
{
    const struct op_view *view = run->kv.view;
    if (view->intents_up_to == 0 || heeds_no_intents(view)) return view->ts;
    return MIN(view->ts, MAX(view->intents_up_to, run->header.above));
}

/* Waits until nothing can commit at or below ts any more among run->intents. */
static enum status wait_for(struct txn_run *run, hlc_t ts)
{
    if (run->kv.view->ts < MAX(ts, run->header.above)) return ST_LOCKED;
    if (run->header.flags & TXN_FLAG_UNCERTAIN) ts = MAX(ts, newest_time(run));
    if (heeds_no_intents(run->kv.view)) ts = 1;
    return txn_check_others(run, MUTATION("txn_snapshot_ignores_intents") ? 0 : ts);
}

/* The time at which to read: the op's own, or with TXN_FLAG_TAKES_SNAPSHOT the partition's. That is a snapshot of the table if no other
 * partition has keys of it, and if no transaction is prepared here, whose commit another table may have stamped later. */
static hlc_t time_to_read_at(struct txn_run *run, hlc_t named)
{
    const struct op_view *view = run->kv.view;
    struct point first, end;
    if (!(run->header.flags & TXN_FLAG_TAKES_SNAPSHOT)) return named;
    place_all(view->by, &first, &end);
    bool spans_table = point_equal(view->lo, &first) && point_equal(view->hi, &end);
    if ((!spans_table && !MUTATION("snapshot_of_a_split_table")) || view->counters->transactions != 0)
        txn_verdict(run, VERDICT_MOVED, 0);
    return view->ts;
}

static bool key_is_here(const struct op_view *view, struct bytes key)
{
    struct point at;
    place_of(view->by, key, &at);
    return op_here(view, &at);
}

/* A locking read returns the newest value. Its read_ts, if there is one, is the time since which the key must not have changed. */
static enum status read_key(struct txn_run *run, struct bytes key, hlc_t read_ts, bool locking)
{
    bool changed = false;
    if (read_ts != 0 && !locking && !(run->header.flags & TXN_FLAG_UNCERTAIN))
        return with_key_at(run, key, read_ts, put_value);
    enum status st = read_ts != 0 ? txn_key_changed(run, key, read_ts, &changed) : ST_OK;
    if (st != ST_OK) return st;
    return changed ? txn_verdict(run, VERDICT_CONFLICT, 0) : with_key_at(run, key, UINT64_MAX, put_value);
}

/* It goes on after a missing base for the reason that value_gaps_fill does.
 *
 * Any later deletion in the partition makes a read look up the past of each absent key. If the history has nothing newer than the
 * read in the range of the remaining keys, none of those was deleted since, and they are read as if no key had been. */
static enum status read_keys(struct txn_run *run, size_t count, hlc_t read_ts, bool locking)
{
    struct op_view *view = run->kv.view, undeleted;
    struct op_counters counters;
    enum status st = ST_OK;
    bool is_corrupt = false, looks_up_absent = !locking && !(run->header.flags & TXN_FLAG_UNCERTAIN) && read_ts != 0 &&
                                               view->counters->last_delete > read_ts;
    for (size_t i = 0, absent = 0; i < count && run->rest.n < READ_BYTES && txn_going(run, st); i++) {
        size_t answer_at = run->rest.n;
        bool is_unchanged = false;
        st = read_key(run, reader_lp(&run->kv.body), read_ts, locking);
        is_corrupt = is_corrupt || st == ST_CORRUPT;
        if (st == ST_CORRUPT) st = ST_OK;
        if (looks_up_absent && st == ST_OK && run->rest.n > answer_at && !run->rest.p[answer_at] &&
            ++absent == MANY_ABSENT && count - i > MANY_ABSENT)
            st = txn_probe_listed_keys(run, run->kv.body, count - i - 1, read_ts, &is_unchanged);
        if (!is_unchanged) continue;
        counters = *view->counters;
        counters.last_delete = read_ts;
        undeleted = *view;
        undeleted.counters = &counters;
        run->kv.view = &undeleted;
    }
    run->kv.view = view;
    return is_corrupt ? ST_CORRUPT : st;
}

static enum status read_many_keys(struct txn_run *run, size_t count, hlc_t read_ts, bool locking)
{
    struct heads_view heads;
    struct reader keys = run->kv.body;
    heads_view_init(&heads, run->kv.view, true);
    for (size_t i = 0; i < count; i++) heads_view_add(&heads, reader_lp(&keys));
    enum status st = heads_view_load(&heads);
    run->kv.view = &heads.view;
    if (st == ST_OK) st = read_keys(run, count, read_ts, locking);
    run->kv.view = heads.base;
    heads_view_deinit(&heads);
    return st;
}

/* Answers nothing if a key may have changed. */
static enum status confirm_scanned_keys(struct txn_run *run, size_t count, hlc_t scanned_at)
{
    struct reader keys = run->kv.body;
    struct bytes first = reader_lp(&keys), last = first;
    bool unchanged;
    for (size_t i = 1; i < count; i++) {
        struct bytes key = reader_lp(&keys);
        if (bytes_compare(key, last) < 0) return txn_malformed(run);
        last = key;
    }
    enum status st = txn_probe_keys(run, first, last, count, scanned_at, &unchanged);
    for (size_t i = 0; (unchanged || MUTATION("scanned_rows_not_probed")) && i < count; i++) {
        buf_put_u8(&run->rest, true);
        buf_put_varint(&run->rest, 0);
        buf_put_lp(&run->rest, BYTES_LIT(""));
    }
    return st;
}

enum status txn_op_read(struct txn_run *run)
{
    struct reader *body = &run->kv.body;
    struct op_view *view = run->kv.view;
    struct txn_waiter waiter;
    bool locking = run->kv.op->opcode == TXN_OP_LOCK;
    uint64_t mode = LOCK_NONE;
    if (locking) {
        txn_waiter_get(body, &waiter);
        mode = reader_varint(body);
    }
    if (mode != LOCK_NONE && !lock_mode_is_valid(mode)) return txn_malformed(run);
    bool heeds_locks = mode != LOCK_NONE && run->header.flags & TXN_FLAG_CONFIRMS;
    hlc_t read_ts = time_to_read_at(run, reader_varint(body));
    if (!txn_going(run, ST_OK)) return ST_OK;
    size_t count = 0;
    for (struct reader keys = *body; reader_left(&keys) != 0; count++) {
        struct bytes key = reader_lp(&keys);
        if (keys.failed) return txn_malformed(run);
        if (!key_is_here(view, key)) break;
        if (view->counters->transactions == 0) continue;
        intents_add_key(&run->intents, view, key, INTENT_READ);
        if (heeds_locks) intents_add_key(&run->intents, view, key, intent_of_lock((enum lock_mode)mode));
    }
    if (count == 0) return txn_malformed(run);
    hlc_t ts = locking ? view->ts : read_ts != 0 ? read_ts : newest_time(run);
    enum status st = kv_through_rows(&run->kv, count / 8); /* look-ups cost less than a scan's rows */
    if (st == ST_OK) st = wait_for(run, ts);
    if (!txn_going(run, st)) return st;
    bool many = count >= MANY_KEYS, on_worker = view->budget == NULL;
    if (many && locking && !on_worker) return ST_TOO_LARGE;
    run->number = ts;
    run->kv.now_ms = hlc_ms(ts);
    if (locking && run->header.flags & TXN_FLAG_SCANNED) {
        st = confirm_scanned_keys(run, count, read_ts);
        if (!txn_going(run, st) || run->rest.n != 0) return st;
        read_ts = 0;
    }
    return (many && on_worker ? read_many_keys : read_keys)(run, count, read_ts, locking);
}

/* ---- READ_AT: see txn_read_at.h ---- */

struct named_keys {
    struct bytes last;
    size_t count;
};

static bool note_named_key(void *ctx, struct bytes key, bool read)
{
    struct named_keys *named = ctx;
    named->last = key;
    named->count++;
    return true;
}

/* Whether the rows of now answer for `ts`. `key` is NULL for a listing. */
static enum status is_unchanged_since(struct txn_run *run, const struct bytes *key, hlc_t ts, bool *out)
{
    const struct op_view *view = run->kv.view;
    struct kv_key k;
    *out = view->counters->last_delete <= ts;
    if (key == NULL) return ST_OK;
    enum status st = kv_open_stored(&run->kv, &k, *key);
    if (st != ST_OK) return st;
    if (k.stored.seal != 0) return txn_refuse(run, TXN_KEY_SALTED);
    *out = (k.stored.type != KV_NONE ? k.stored.version : absent_since(view, &k)) <= ts;
    return ST_OK;
}

static enum status run_inner_op(struct txn_run *run, const struct op *inner, const struct bytes *key,
                                struct op_view *then)
{
    struct op_view *view = run->kv.view;
    struct kv_key k = {0};
    run->kv.view = then;
    run->kv.now_ms = hlc_ms(then->ts);
    enum status st = key != NULL ? kv_open_front(&run->kv, &k, *key) : ST_OK;
    run->kv.view = view;
    if (st != ST_OK) return st;
    run->number = MAX(then->ts, k.stored.version);
    buf_put_varint(&run->rest, k.head.type != KV_NONE ? k.head.version : 0);
    return op_run(inner, then, &run->rest);
}

enum status txn_op_read_at(struct txn_run *run)
{
    struct reader *body = &run->kv.body;
    struct op_view *view = run->kv.view;
    struct named_keys named = {0};
    hlc_t read_ts = reader_varint(body);
    uint64_t opcode = reader_varint(body);
    struct op inner = {.semantics = run->kv.op->semantics,
                       .opcode = (uint16_t)opcode,
                       .flags = OP_READ,
                       .body = reader_bytes(body, reader_left(body))};
    if (body->failed || (opcode & ~0xffull) != OPCODE_KV || op_row(inner.opcode)->effect != EFFECT_READS)
        return txn_malformed(run);
    const struct bytes *key = opcode != KV_KEYS ? &named.last : NULL;
    op_keys(&inner, note_named_key, &named);
    if (key != NULL && (named.count != 1 || key->n > KV_KEY_MAX || !key_is_here(view, *key))) return txn_malformed(run);
    if (key != NULL) intents_add_key(&run->intents, view, *key, INTENT_READ);
    else intents_add(&run->intents, (struct intent){INTENT_READ, BYTES_LIT(""), BYTES_LIT("\xff\xff\xff\xff")});
    hlc_t ts = read_ts != 0 ? read_ts : newest_time(run);
    bool unchanged = false;
    enum status st = wait_for(run, ts);
    if (txn_going(run, st)) st = is_unchanged_since(run, key, read_ts != 0 ? ts : UINT64_MAX, &unchanged);
    if (!txn_going(run, st)) return st;
    if (unchanged || MUTATION("key_read_passes_its_snapshot")) {
        struct op_view then = *view;
        then.ts = ts; /* which decides what has expired */
        return run_inner_op(run, &inner, key, &then);
    }
    if (run->header.flags & TXN_FLAG_UNCERTAIN) return txn_verdict(run, VERDICT_CONFLICT, 0);
    if (!txn_has_history(view, ts)) return txn_verdict(run, VERDICT_TOO_OLD, 0);
    struct history_reader then;
    history_reader_init(&then, view, ts, view->ts);
    st = run_inner_op(run, &inner, key, &then.view);
    history_reader_deinit(&then);
    return st;
}

enum status txn_op_draw(struct txn_run *run)
{
    struct op_view *view = run->kv.view;
    struct txn_draw draw;
    if (!txn_draw_get(&run->kv.body, &draw) || !key_is_here(view, draw.key)) return txn_malformed(run);
    if (view->counters->transactions != 0) intents_add_key(&run->intents, view, draw.key, INTENT_READ);
    enum status st = wait_for(run, view->ts);
    if (txn_going(run, st)) st = with_key_at(run, draw.key, UINT64_MAX, put_value);
    if (!txn_going(run, st)) return st;
    run->verdict = VERDICT_BLOCKED;
    run->number = view->ts;
    return ST_OK;
}

/* A large commit that is decided in another table says so only just before its decision. */
static bool may_be_decided(const struct txn_record *record, uint32_t own_rows)
{
    struct reader in = reader_of(record->decider);
    struct txn_address decider;
    if (record->state != RECORD_PREPARED || record->pieces == 0 || !txn_address_get(&in, &decider)) return false;
    return decider.rows == own_rows || record->flags & TXN_FLAG_CROSS_TABLE;
}

static enum status name_deciders(struct txn_run *run)
{
    struct buf *records = kv_temp(&run->kv);
    struct txn_record record;
    enum status st = txn_directory_list(run->kv.view, records);
    for (struct reader in = reader_of(buf_view(records)); st == ST_OK && txn_record_get(&in, &record);) {
        if (!may_be_decided(&record, run->kv.view->table)) continue;
        if (run->header.above == 0) buf_put_bytes(&run->rest, record.decider);
        else if (record.prepare_ts <= run->header.above) st = ST_LOCKED;
    }
    return st;
}

/* A commit is stamped by its decider. If that is in another table, no partition of this one may have reached the commit
 * timestamp before the transaction is resolved here. */
enum status txn_op_time(struct txn_run *run)
{
    struct op_view *view = run->kv.view;
    struct intent_query query = {.prepared_up_to = newest_time(run), .any_of_flags = TXN_FLAG_CROSS_TABLE};
    uint64_t priority;
    run->number = view->ts;
    if (run->header.flags & TXN_FLAG_PROOF) return txn_op_proof(run);
    if (run->header.flags & TXN_FLAG_NAMES_DECIDERS) return name_deciders(run);
    return txn_directory_blocks(view, &query, &priority);
}

/* ---- ranges ---- */

static struct bytes head_row(struct txn_run *run, struct bytes key)
{
    struct buf *row = kv_temp(&run->kv);
    row_head(row, run->kv.view->table, run->kv.view->by, key);
    return buf_view(row);
}

struct intent txn_range_rows(struct txn_run *run, struct bytes lo, struct bytes hi)
{
    const struct op_view *view = run->kv.view;
    struct buf *first = kv_temp(&run->kv), *end = kv_temp(&run->kv);
    struct intent rows = {INTENT_READ, head_row(run, lo), head_row(run, hi)};
    row_range_of_space(first, end, view->table, view->lo, view->hi, SPACE_HEAD);
    if (bytes_compare(rows.lo, buf_view(first)) < 0) rows.lo = buf_view(first);
    if (hi.n == 0 || bytes_compare(rows.hi, buf_view(end)) > 0) rows.hi = buf_view(end);
    return rows;
}

void txn_add_range_lock_intent(struct txn_run *run, struct bytes lo, struct bytes hi)
{
    struct intent rows = txn_range_rows(run, lo, hi);
    rows.mode = INTENT_LOCK_EXCLUSIVE;
    intents_add(&run->intents, rows);
}

/* The leader has granted the range in its memory. That may lack the locks of transactions that were prepared under another leader. */
enum status txn_op_lock_range(struct txn_run *run)
{
    struct reader *body = &run->kv.body;
    struct txn_waiter waiter;
    txn_waiter_get(body, &waiter);
    struct bytes lo = reader_lp(body), hi = reader_lp(body);
    if (!reader_done(body) || !place_ordered(run->kv.view->by)) return txn_malformed(run);
    txn_add_range_lock_intent(run, lo, hi);
    struct intent_query query = {.intents = buf_view(&run->intents.encoded), .prepared_up_to = UINT64_MAX};
    uint64_t priority;
    run->number = run->kv.view->ts;
    return txn_directory_blocks(run->kv.view, &query, &priority);
}

struct change_search {
    struct txn_run *run;
    hlc_t since;
    struct intent rows;
    struct buf *row;
    bool found;
    enum status status;
};

static bool find_newer_head(void *ctx, struct bytes row, struct bytes value)
{
    struct change_search *s = ctx;
    struct kv_head head;
    s->status = kv_head_decode(value, &head) ? kv_through_rows(&s->run->kv, 1) : ST_CORRUPT;
    s->found = s->status == ST_OK && head.version > s->since;
    return s->status == ST_OK && !s->found;
}

static bool find_newer_history(void *ctx, struct bytes row, struct bytes value)
{
    struct change_search *s = ctx;
    hlc_t superseded = 0;
    buf_clear(s->row);
    bool known = history_key_decode(row, SPACE_HISTORY, SPACE_HEAD, s->row, &superseded);
    s->status = known ? kv_through_rows(&s->run->kv, 1) : ST_CORRUPT;
    s->found = superseded > s->since && bytes_compare(buf_view(s->row), s->rows.lo) >= 0 &&
               bytes_compare(buf_view(s->row), s->rows.hi) < 0;
    return s->status == ST_OK && !s->found;
}

enum status txn_range_changed(struct txn_run *run, struct bytes lo_row, struct bytes hi_row, hlc_t since,
                              bool *out_changed)
{
    struct op_view *view = run->kv.view;
    struct change_search s = {.run = run, .since = since, .rows = {.lo = lo_row, .hi = hi_row}};
    *out_changed = false;
    if (bytes_compare(lo_row, hi_row) >= 0) return ST_OK;
    enum status st = view->scan(view->ctx, lo_row, hi_row, false, find_newer_head, &s);
    if (st == ST_OK && s.status == ST_OK && !s.found && view->counters->last_delete > since) {
        struct buf *lo = kv_temp(&run->kv), *hi = kv_temp(&run->kv);
        s.row = kv_temp(&run->kv);
        s.found = !txn_has_history(view, since);
        history_rows_between(lo_row, hi_row, lo, hi);
        if (!s.found) st = history_scan_first_changes(view, buf_view(lo), buf_view(hi), since, find_newer_history, &s);
    }
    *out_changed = s.found;
    return st != ST_OK ? st : s.status;
}

/* The answer of a SCAN: for each row SCANNED_WHOLE or a size (txn_tuples.h) u8, key lp, version varint, value lp. Then 0 u8, and if the range goes on, the key at which
 * it was cut, to the end: the next lo, or in reverse the next hi. */
struct scan {
    struct txn_run *run;
    hlc_t ts;
    bool reverse;
    struct buf *lo, *hi; /* the head rows that are left */
    uint64_t rows_left;
    struct buf *key, *stopped_at; /* of the row last seen; the row that the scan has not passed */
    struct value_gaps *gaps;
    enum { SCAN_GOING, SCAN_FULL, SCAN_AT_LONG, SCAN_AT_NEWER, SCAN_AFTER_HISTORY } state;
    uint64_t windows, rows_left_after_history; /* of the last stretch that was read through history */
    uint64_t lookup_debt, rows_left_at_lookup; /* heads to pass until its lookups have paid; when that was counted */
    enum status status;
};

static bool scan_stop(struct scan *s, struct bytes row, int state)
{
    s->state = state;
    buf_clear(s->stopped_at);
    buf_put_bytes(s->stopped_at, row);
    return false;
}

/* A worker would read all the rows again, and from the engine. */
static bool page_ends_short(const struct txn_run *run)
{
    const uint64_t *budget = run->kv.view->budget;
    return budget != NULL && *budget < OP_ROW_COST && run->rest.n >= SHORT_PAGE_BYTES;
}

static bool scan_row(void *ctx, struct bytes row, struct bytes value)
{
    struct scan *s = ctx;
    struct buf *out = &s->run->rest;
    struct kv_head head;
    struct row_parts parts;
    bool readable = kv_head_decode(value, &head) && row_parse(row, &parts);
    bool ends_short = page_ends_short(s->run);
    s->status = !readable ? ST_CORRUPT : ends_short ? ST_OK : kv_through_rows(&s->run->kv, 1);
    if (s->status != ST_OK) return false;
    struct bytes key = row_key_of(&parts, s->key);
    bool keys_only = s->run->header.flags & TXN_FLAG_KEYS_ONLY;
    if (s->rows_left == 0 || out->n >= SCAN_BYTES || ends_short) return scan_stop(s, row, SCAN_FULL);
    if (head.version > s->ts) return scan_stop(s, row, SCAN_AT_NEWER);
    if (head.type != KV_TYPE_LOCK && kv_head_expired(&head, hlc_ms(s->ts))) return true;
    s->rows_left--;
    uint64_t whole_bytes = head.type == KV_STRING ? head.text.n : head.count;
    buf_put_u8(out, project(s->run, &head) ? (uint8_t)(64 - __builtin_clzll(whole_bytes)) : SCANNED_WHOLE);
    buf_put_lp(out, key);
    buf_put_varint(out, head.version);
    bool leaves_gap = head.is_patched && head.count <= SCAN_BYTES && !keys_only;
    if (head.type == KV_LONG && !keys_only && !leaves_gap) return scan_stop(s, row, SCAN_AT_LONG);
    if (leaves_gap) value_gaps_add(s->gaps, s->run, &parts.at, &head);
    else buf_put_lp(out, head.type == KV_STRING && !keys_only ? head.text : (struct bytes){0});
    return true;
}

/* What is left begins at the row where the scan stopped, or just past it. */
static void scan_resume(struct scan *s, bool past)
{
    struct buf *edge = s->reverse ? s->hi : s->lo;
    buf_clear(edge);
    buf_put_bytes(edge, buf_view(s->stopped_at));
    if (past != s->reverse) buf_put_u8(edge, 0);
    s->state = SCAN_GOING;
}

struct window {
    unsigned heads_left;
    struct buf *end;
};

static bool find_window_end(void *ctx, struct bytes row, struct bytes value)
{
    struct window *w = ctx;
    if (w->heads_left-- != 0) return true;
    buf_put_bytes(w->end, row);
    return false;
}

/* Scans through history, a window of keys at a time, so that a short page does not pay for a long range. That costs about three times
 * as much as reading heads, and in a large table the next changed row is mostly far away. So it stops after one window, unless the
 * scan has had to come back soon: then it takes twice as many as the last time. */
static enum status scan_past(struct scan *s)
{
    struct op_view *view = s->run->kv.view;
    struct history_reader then;
    struct buf end = {0};
    enum status st = ST_OK;
    bool is_back_soon = s->windows != 0 && s->rows_left_after_history - s->rows_left < WINDOW_HEADS;
    uint64_t windows_left = s->windows = is_back_soon ? MIN(2 * s->windows, (uint64_t)UINT32_MAX) : 1;
    history_reader_init(&then, view, s->ts, view->ts);
    do {
        struct window w = {(unsigned)MIN(s->rows_left + 1, WINDOW_HEADS), &end};
        buf_clear(&end);
        if (!s->reverse) st = view->scan(view->ctx, buf_view(s->lo), buf_view(s->hi), false, find_window_end, &w);
        struct bytes hi = buf_view(end.n != 0 ? &end : s->hi);
        if (st == ST_OK) st = then.view.scan(then.view.ctx, buf_view(s->lo), hi, s->reverse, scan_row, s);
        if (st == ST_OK && s->status == ST_OK) st = kv_through_rows(&s->run->kv, WINDOW_HEADS / 8);
        if (s->state != SCAN_GOING || end.n == 0) break;
        buf_clear(s->lo);
        buf_put_bytes(s->lo, buf_view(&end));
        if (--windows_left == 0) s->state = SCAN_AFTER_HISTORY;
    } while (st == ST_OK && s->status == ST_OK && s->state == SCAN_GOING);
    s->rows_left_after_history = s->rows_left_at_lookup = s->rows_left;
    history_reader_deinit(&then);
    buf_deinit(&end);
    return st;
}

/* The scan has stopped at a head that is newer than its time. While such heads are few, each is looked up by itself, which reads
 * no history of the others. So is any whose versions scan_past would have to step through. */
static bool chooses_lookup(struct scan *s)
{
    const struct op_view *view = s->run->kv.view;
    if (s->run->header.flags & TXN_FLAG_UNCERTAIN || !txn_has_history(view, s->ts)) return false;
    if (view->counters->last_delete <= s->ts && !history_can_seek(view, buf_view(s->stopped_at))) return true;
    if (s->lookup_debt != 0) s->lookup_debt -= MIN(s->lookup_debt, s->rows_left_at_lookup - s->rows_left);
    s->rows_left_at_lookup = s->rows_left;
    if (s->lookup_debt > (uint64_t)(LOOKUPS_AHEAD - 1) * LOOKUP_HEADS) return false;
    s->lookup_debt += LOOKUP_HEADS;
    return true;
}

/* Answers the head at which the scan has stopped as it was at the scan's time, and goes past it unless it is a long string. */
static enum status scan_old_head(struct scan *s)
{
    struct op_view *view = s->run->kv.view;
    struct history_reader then;
    struct buf row = {0};
    struct bytes value;
    buf_put_bytes(&row, buf_view(s->stopped_at));
    history_reader_init(&then, view, s->ts, view->ts);
    enum status st = kv_through_rows(&s->run->kv, 1);
    if (st == ST_OK) st = then.view.get(then.view.ctx, buf_view(&row), &value);
    if (st == ST_NOT_FOUND || (st == ST_OK && scan_row(s, buf_view(&row), value))) scan_resume(s, true);
    history_reader_deinit(&then);
    buf_deinit(&row);
    return st == ST_OK || st == ST_NOT_FOUND ? s->status : st;
}

/* How far a scan gets before it meets a row that was deleted after its time. */
struct clear_stretch {
    const struct scan *scan;
    struct buf *edge; /* where it ends; in reverse, where it begins */
    bool unknown;
};

static void shorten_stretch(void *ctx, struct bytes front)
{
    struct clear_stretch *c = ctx;
    struct row_parts parts;
    struct bytes lo = buf_view(c->scan->reverse ? c->edge : c->scan->lo);
    struct bytes hi = buf_view(c->scan->reverse ? c->scan->hi : c->edge);
    if (bytes_compare(front, hi) >= 0 || bytes_compare(front, bytes_of(lo.p, MIN(lo.n, front.n))) < 0) return;
    bool is_whole = row_parse(front, &parts) && parts.at.n < POINT_UNIT_MAX &&
                    c->scan->run->kv.view->by.kind == ORDERED;
    c->unknown = c->unknown || !is_whole;
    if (!is_whole || bytes_compare(front, lo) < 0) return;
    buf_clear(c->edge);
    buf_put_bytes(c->edge, front);
    if (c->scan->reverse) buf_put_u8(c->edge, 0);
}

/* Scans the current rows up to the first one that was deleted after the scan's time, if the view can tell which that is. So the
 * head of a queue is found without going through the history of all that was taken from it. */
static enum status scan_up_to_deleted(struct scan *s)
{
    struct op_view *view = s->run->kv.view;
    struct clear_stretch c = {s, kv_temp(&s->run->kv)};
    struct buf *near = s->reverse ? s->hi : s->lo;
    buf_put_bytes(c.edge, buf_view(s->reverse ? s->lo : s->hi));
    if (view->deleted_after == NULL) return ST_OK;
    if (!MUTATION("recent_delete_overlooked") &&
        (!view->deleted_after(view->deleted_after_ctx, s->ts, shorten_stretch, &c) || c.unknown))
        return ST_OK;
    enum status st = view->scan(view->ctx, buf_view(s->reverse ? c.edge : s->lo), buf_view(s->reverse ? s->hi : c.edge),
                                s->reverse, scan_row, s);
    if (s->state != SCAN_GOING) return st;
    buf_clear(near);
    buf_put_bytes(near, buf_view(c.edge));
    return st;
}

static bool scan_has_rows_left(const struct scan *s) { return bytes_compare(buf_view(s->lo), buf_view(s->hi)) < 0; }

static enum status scan_rows(struct scan *s)
{
    struct txn_run *run = s->run;
    struct op_view *view = run->kv.view;
    bool needs_history = view->counters->last_delete > s->ts;
    for (bool first = true; scan_has_rows_left(s);) {
        enum status st = ST_OK;
        if (!needs_history) st = view->scan(view->ctx, buf_view(s->lo), buf_view(s->hi), s->reverse, scan_row, s);
        else if (first && txn_has_history(view, s->ts)) st = scan_up_to_deleted(s);
        if (needs_history && st == ST_OK && s->status == ST_OK && s->state == SCAN_GOING && scan_has_rows_left(s)) {
            if (run->header.flags & TXN_FLAG_UNCERTAIN) return txn_verdict(run, VERDICT_CONFLICT, 0);
            if (!txn_has_history(view, s->ts)) return txn_verdict(run, VERDICT_TOO_OLD, 0);
            st = scan_past(s);
        }
        if (st == ST_OK) st = s->status;
        if (st != ST_OK || s->state == SCAN_GOING || s->state == SCAN_FULL) return st;
        bool looks_up = s->state == SCAN_AT_NEWER && chooses_lookup(s);
        if (looks_up && (st = scan_old_head(s)) != ST_OK) return st;
        if (s->state == SCAN_GOING) continue;
        first = s->state == SCAN_AFTER_HISTORY;
        if (first) {
            needs_history = view->counters->last_delete > s->ts;
            s->state = SCAN_GOING;
            continue;
        }
        if (s->state == SCAN_AT_LONG) st = with_key_at(run, buf_view(s->key), s->ts, put_string);
        if (!txn_going(run, st)) return st;
        needs_history = needs_history || s->state == SCAN_AT_NEWER;
        scan_resume(s, s->state == SCAN_AT_LONG);
    }
    return ST_OK;
}

static void put_scan_end(struct scan *s, struct bytes lo, struct bytes hi)
{
    const struct op_view *view = s->run->kv.view;
    struct buf *out = &s->run->rest;
    struct bytes boundary = point_unit(s->reverse ? view->lo : view->hi);
    buf_put_u8(out, 0);
    if (s->state == SCAN_FULL) {
        buf_put_bytes(out, buf_view(s->key));
        if (s->reverse) buf_put_u8(out, 0);
    } else if (s->reverse ? bytes_compare(lo, boundary) < 0 : hi.n == 0 || bytes_compare(boundary, hi) < 0) {
        buf_put_bytes(out, boundary); /* empty at either end of the table */
    }
}

static enum status await_records(struct txn_run *run, struct intent rows, hlc_t ts)
{
    rows.mode = INTENT_DELETE; /* which conflicts with all */
    intents_add(&run->intents, rows);
    enum status st = wait_for(run, ts);
    if (txn_going(run, st)) run->number = ts;
    return st;
}

/* Appends the answer for one range. `s` has the time, the direction and the buffers. */
static enum status scan_range(struct scan s, struct intent rows, struct bytes lo, struct bytes hi)
{
    buf_clear(s.lo);
    buf_clear(s.hi);
    buf_put_bytes(s.lo, rows.lo);
    buf_put_bytes(s.hi, rows.hi);
    enum status st = scan_rows(&s);
    if (txn_going(s.run, st)) put_scan_end(&s, lo, hi);
    return st;
}

static bool range_is_here(const struct op_view *view, struct bytes lo, struct bytes hi)
{
    struct bytes end = point_unit(view->hi);
    return bytes_compare(point_unit(view->lo), lo) <= 0 && hi.n != 0 && (end.n == 0 || bytes_compare(hi, end) <= 0);
}

/* From cluster version 3 a SCAN may have further pairs of lo and hi, and rows_max then counts for each range. It answers the first
 * ranges, as long as they lie wholly in this partition and the answer has room; perhaps none. Each answer is that of a SCAN of the
 * range alone, after its length as a big-endian u32. */
struct asked_range {
    struct bytes lo, hi;
    struct intent rows;
};

struct range_list {
    struct scan fresh, scan;               /* before any row; of the range at hand */
    const struct asked_range *range, *end; /* those that have not been answered */
    size_t answer_at;                      /* where that of the range at hand begins */
    unsigned gap_left;
    bool stopped, pass_has_missed;
};

static void begin_answer(struct range_list *l)
{
    l->scan = l->fresh;
    l->answer_at = l->fresh.run->rest.n;
    l->gap_left = GAP_ROWS;
    buf_put_be32(&l->fresh.run->rest, 0);
}

static void end_answer(struct range_list *l)
{
    struct buf *out = &l->fresh.run->rest;
    put_be32(out->p + l->answer_at, (uint32_t)(out->n - l->answer_at - 4));
    l->range++;
}

static void pass_range(struct range_list *l)
{
    put_scan_end(&l->scan, l->range->lo, l->range->hi);
    end_answer(l);
    begin_answer(l);
}

/* The pass ends with its last range, so some range ends after this row. */
static bool pass_row(void *ctx, struct bytes row, struct bytes value)
{
    struct range_list *l = ctx;
    while (bytes_compare(row, l->range->rows.hi) >= 0) pass_range(l);
    l->stopped = bytes_compare(row, l->range->rows.lo) < 0 ? l->gap_left-- == 0 : !scan_row(&l->scan, row, value);
    return !l->stopped;
}

/* A new iterator costs as much as dozens of steps. So one pass answers rising ranges, for as long as they lie close together and
 * need neither history nor long strings. It may answer none. A fetch brings only the ranges, and not the rows between them, so after a
 * miss each range is scanned alone. */
static enum status pass_near_ranges(struct range_list *l)
{
    struct op_view *view = l->fresh.run->kv.view;
    const struct asked_range *first = l->range, *last = first;
    size_t first_at = l->fresh.run->rest.n;
    if (l->pass_has_missed) return ST_OK;
    while (last + 1 < l->end && bytes_compare(last->rows.hi, last[1].rows.lo) <= 0) last++;
    if (last == l->range || l->fresh.reverse || view->counters->last_delete > l->fresh.ts) return ST_OK;
    begin_answer(l);
    l->stopped = false;
    enum status st = view->scan(view->ctx, l->range->rows.lo, last->rows.hi, false, pass_row, l);
    if (st == ST_OK) st = l->scan.status;
    while (st == ST_OK && l->range <= last && (!l->stopped || l->scan.state == SCAN_FULL)) pass_range(l);
    if (st == ST_NOT_READY) {
        l->pass_has_missed = true;
        l->range = first;
        l->answer_at = first_at;
        st = ST_OK;
    }
    l->fresh.run->rest.n = l->answer_at;
    value_gaps_cut(l->fresh.gaps, l->answer_at);
    return st;
}

static enum status scan_ranges(struct scan s, struct reader in)
{
    struct txn_run *run = s.run;
    struct buf *ranges = kv_temp(&run->kv);
    while (reader_left(&in) != 0) {
        struct bytes lo = reader_lp(&in), hi = reader_lp(&in);
        if (in.failed || BUF_COUNT(*ranges, struct asked_range) == RANGES_MAX) return txn_malformed(run);
        if (!range_is_here(run->kv.view, lo, hi) || bytes_compare(lo, hi) >= 0) break;
        struct asked_range range = {lo, hi, {INTENT_READ, head_row(run, lo), head_row(run, hi)}};
        if (ranges->n == 0 || !MUTATION("later_range_ignores_intents")) intents_add(&run->intents, range.rows);
        buf_put(ranges, &range, sizeof range);
    }
    size_t count = BUF_COUNT(*ranges, struct asked_range);
    enum status st = kv_through_rows(&run->kv, count);
    if (st == ST_OK) st = wait_for(run, s.ts);
    if (txn_going(run, st)) run->number = s.ts;
    if (count == 0) return st;
    struct range_list l = {s, .range = BUF_ITEMS(*ranges, struct asked_range)};
    for (l.end = l.range + count;
         l.range < l.end && run->rest.n < SCAN_BYTES && !page_ends_short(run) && txn_going(run, st);) {
        const struct asked_range *first = l.range;
        st = pass_near_ranges(&l);
        if (st != ST_OK || l.range != first) continue;
        begin_answer(&l);
        st = scan_range(s, first->rows, first->lo, first->hi);
        if (txn_going(run, st)) end_answer(&l);
    }
    return st;
}

static enum status scan_leaving_gaps(struct txn_run *run, struct value_gaps *gaps)
{
    struct kv_run *kv = &run->kv;
    struct scan s = {.run = run, .reverse = (run->header.flags & TXN_FLAG_REVERSE) != 0, .gaps = gaps};
    s.ts = time_to_read_at(run, reader_varint(&kv->body));
    if (!txn_going(run, ST_OK)) return ST_OK;
    s.rows_left = reader_varint(&kv->body);
    struct reader ranges = kv->body;
    struct bytes lo = reader_lp(&kv->body), hi = reader_lp(&kv->body);
    if (kv->body.failed || s.rows_left == 0 || s.rows_left > UINT32_MAX || !place_ordered(kv->view->by))
        return txn_malformed(run);
    if (s.ts == 0) s.ts = newest_time(run);
    kv->now_ms = hlc_ms(s.ts);
    s.lo = kv_temp(kv);
    s.hi = kv_temp(kv);
    s.key = kv_temp(kv);
    s.stopped_at = kv_temp(kv);
    if (reader_left(&kv->body) != 0) return scan_ranges(s, ranges);
    struct intent rows = txn_range_rows(run, lo, hi);
    if (run->header.flags & TXN_FLAG_AWAIT_RECORDS) return await_records(run, rows, s.ts);
    intents_add(&run->intents, rows);
    enum status st = wait_for(run, s.ts);
    if (txn_going(run, st) && run->header.flags & TXN_FLAG_BULK && kv->view->budget != NULL) st = ST_TOO_LARGE;
    if (!txn_going(run, st)) return st;
    run->number = s.ts;
    return scan_range(s, rows, lo, hi);
}

enum status txn_op_scan(struct txn_run *run)
{
    struct value_gaps gaps = {0};
    enum status st = scan_leaving_gaps(run, &gaps);
    if (txn_going(run, st)) st = value_gaps_fill(&gaps, run);
    value_gaps_deinit(&gaps);
    return st;
}

/* ---- written keys ---- */

void txn_written_put(const struct txn_written *ask, struct buf *out)
{
    buf_put_varint(out, ask->read_ts);
    buf_put_varint(out, ask->since);
    buf_put_lp(out, ask->lo);
    buf_put_lp(out, ask->hi);
    buf_put_lp(out, ask->watched_lo);
    buf_put_lp(out, ask->watched_hi);
}

bool txn_written_get(struct reader *in, struct txn_written *out)
{
    out->read_ts = reader_varint(in);
    out->since = reader_varint(in);
    out->lo = reader_lp(in);
    out->hi = reader_lp(in);
    out->watched_lo = reader_lp(in);
    out->watched_hi = reader_lp(in);
    return reader_done(in) && out->read_ts != 0 && bytes_compare(out->watched_lo, out->lo) <= 0 &&
           (out->hi.n == 0 || bytes_compare(out->lo, out->hi) < 0) &&
           (out->watched_hi.n == 0 || (out->hi.n != 0 && bytes_compare(out->hi, out->watched_hi) <= 0));
}

enum status txn_op_written(struct txn_run *run)
{
    struct txn_written ask;
    if (!txn_written_get(&run->kv.body, &ask) || !place_ordered(run->kv.view->by)) return txn_malformed(run);
    if (!MUTATION("written_keys_not_awaited")) intents_add(&run->intents, txn_range_rows(run, ask.lo, ask.hi));
    enum status st = wait_for(run, ask.read_ts);
    if (txn_going(run, st)) run->number = ask.read_ts;
    return st;
}
