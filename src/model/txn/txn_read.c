/* txn_read.c - reads of a transaction: keys at a timestamp, and the elements of one key.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A head whose version is at or below the timestamp is the answer, and so is an absent head if nothing has been deleted in the
 * partition since. Only the other keys need history. */
#include "model/txn/txn_read.h"
#include "base/buf_array.h"
#include "base/mutation.h"
#include "model/kv/kv_build.h"
#include "model/kv/types/kv_patched.h"
#include "model/txn/txn_counter.h"
#include "model/txn/txn_internal.h"
#include "model/txn/txn_patched.h"
#include "model/txn/txn_proof.h"
#include "model/txn/txn_tuples.h"
#include "model/view/heads_view.h"
#include "model/view/history_view.h"
#include "store/rows/history.h"

#define READ_BYTES       (4u << 20) /* an answer ends with the key that takes it beyond this */
#define ELEMENTS_BYTES   (256u << 10)
#define SMALL_COLLECTION 64u /* elements: such a collection is sent along with its head */
#define SMALL_BYTES      (16u << 10)
#define MANY_KEYS        512u /* a worker reads the rows that so many locks return */
#define MANY_ABSENT      16u  /* keys whose past a read looks up one by one, before it probes for all others */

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

bool txn_project(struct txn_run *run, struct kv_head *head)
{
    return run->fields.n != 0 && kv_project_head(head, run->fields, &run->projected);
}

enum status txn_put_string(struct txn_run *run, const struct kv_key *k)
{
    struct kv_head head = k->head;
    struct kv_key part;
    if (txn_project(run, &head)) {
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

/* The op waits for no intent, as it names the version that it wants. */
static enum status show_unwritten_key(struct txn_run *run, struct bytes key)
{
    if (run->kv.view->counters->transactions == 0) return ST_OK;
    intents_add_key(&run->intents, run->kv.view, key, INTENT_READ);
    struct intent_query query = {.intents = buf_view(&run->intents.encoded), .committed = &run->committed};
    enum status st = txn_directory_blocks(run->kv.view, &query, &(uint64_t){0});
    if (st == ST_OK) txn_show_unwritten(run, UINT64_MAX);
    return st;
}

enum status txn_op_elements(struct txn_run *run)
{
    struct reader *body = &run->kv.body;
    struct element_page page = {.rows = kv_temp(&run->kv), .bytes_max = ELEMENTS_BYTES};
    struct kv_key k;
    uint64_t version = reader_varint(body);
    page.count_max = reader_varint(body);
    struct bytes key = reader_lp(body), lo = reader_lp(body), hi = reader_lp(body);
    if (!reader_done(body) || page.count_max == 0) return txn_malformed(run);
    enum status st = kv_through_rows(&run->kv, page.count_max);
    if (st == ST_OK) st = show_unwritten_key(run, key);
    if (st == ST_OK) st = kv_open_stored(&run->kv, &k, key);
    if (st != ST_OK) return st;
    struct op_view *view = run->kv.view;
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
    return run->header.flags & TXN_FLAG_HEADS ? put_head(run, k) : txn_put_string(run, k);
}

enum status txn_with_key_at(struct txn_run *run, struct bytes key, hlc_t ts,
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

hlc_t txn_newest_time(const struct txn_run *run)
{
    const struct op_view *view = run->kv.view;
    if (view->intents_up_to == 0 || heeds_no_intents(view)) return view->ts;
    return MIN(view->ts, MAX(view->intents_up_to, run->header.above));
}

static enum status wait_by(struct txn_run *run, hlc_t ts, enum status (*check)(struct txn_run *run, hlc_t up_to))
{
    if (run->kv.view->ts < MAX(ts, run->header.above)) return ST_LOCKED;
    if (run->header.flags & TXN_FLAG_UNCERTAIN) ts = MAX(ts, txn_newest_time(run));
    if (heeds_no_intents(run->kv.view)) ts = 1;
    return check(run, MUTATION("txn_snapshot_ignores_intents") ? 0 : ts);
}

enum status txn_wait_for(struct txn_run *run, hlc_t ts) { return wait_by(run, ts, txn_check_others); }
enum status txn_wait_to_read(struct txn_run *run, hlc_t ts) { return wait_by(run, ts, txn_check_read); }

void txn_show_unwritten(struct txn_run *run, hlc_t ts)
{
    enum later_commits later = run->header.flags & TXN_FLAG_UNCERTAIN ? LATER_COMMITS_CONFLICT : LATER_COMMITS_HIDDEN;
    ASSERT(run->unwritten == NULL);
    run->unwritten = txn_unwritten_new(run->kv.view, buf_view(&run->committed), ts, later);
    if (run->unwritten != NULL) run->kv.view = txn_unwritten_view(run->unwritten);
}

hlc_t txn_time_to_read_at(struct txn_run *run, hlc_t named)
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
        return txn_with_key_at(run, key, read_ts, put_value);
    enum status st = read_ts != 0 ? txn_key_changed(run, key, read_ts, &changed) : ST_OK;
    if (st != ST_OK) return st;
    return changed ? txn_verdict(run, VERDICT_CONFLICT, 0) : txn_with_key_at(run, key, UINT64_MAX, put_value);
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
    hlc_t read_ts = txn_time_to_read_at(run, reader_varint(body));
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
    hlc_t ts = locking ? view->ts : read_ts != 0 ? read_ts : txn_newest_time(run);
    enum status st = kv_through_rows(&run->kv, count / 8); /* look-ups cost less than a scan's rows */
    if (st == ST_OK) st = (locking ? txn_wait_for : txn_wait_to_read)(run, ts);
    if (!txn_going(run, st)) return st;
    txn_show_unwritten(run, read_ts != 0 ? read_ts : UINT64_MAX);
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
    /* The intents have been checked for this time. The inner op would check them for the present. */
    struct op_counters counters = *then->counters;
    struct op_view checked = *then;
    counters.transactions = 0;
    checked.counters = &counters;
    return op_run(inner, &checked, &run->rest);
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
    hlc_t ts = read_ts != 0 ? read_ts : txn_newest_time(run);
    bool unchanged = false;
    enum status st = txn_wait_to_read(run, ts);
    if (txn_going(run, st)) txn_show_unwritten(run, read_ts != 0 ? ts : UINT64_MAX);
    view = run->kv.view;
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
    enum status st = txn_wait_for(run, view->ts);
    if (txn_going(run, st)) st = txn_with_key_at(run, draw.key, UINT64_MAX, put_value);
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
    if (record->flags & TXN_FLAG_STAGED) return false;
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
    struct intent_query query = {.prepared_up_to = txn_newest_time(run), .any_of_flags = TXN_FLAG_CROSS_TABLE};
    uint64_t priority;
    run->number = view->ts;
    if (run->header.flags & TXN_FLAG_PROOF) return txn_op_proof(run);
    if (run->header.flags & TXN_FLAG_NAMES_DECIDERS) return name_deciders(run);
    return txn_directory_blocks(view, &query, &priority);
}
