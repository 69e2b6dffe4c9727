/* remote_view.c - runs ops of the key-value model at the coordinator, on keys that lie in any partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The op sees a table of one partition. Three views lie on one another:
 *
 *   the op's overlay            dropped if the op fails
 *   the transaction's overlay   becomes the write set at commit: each key's new head, and its elements
 *   the remote view             fetches heads and elements from their leaders when they are first read
 *
 * Elements hang on incarnations, and two partitions may have used the same one. So a fetched head is given the number of its key
 * as its incarnation; those that ops create are timestamps, and far higher. */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/guess.h"
#include "model/kv/kv.h"
#include "model/kv/types/kv_element.h"
#include "model/op_version.h"
#include "model/view/op_overlay.h"

#define FIRST_PAGE_ROWS 16u
#define PAGE_ROWS_MAX   1024u
#define MISSES_PER_PAGE 16u         /* requests for single elements that cost as much as a large page */
#define CACHED_BYTES    (16u << 20) /* of elements that were fetched one by one, and of kept pages */
#define LOADED_BYTES    (1u << 30)  /* of all the heads and new elements that a transaction holds */
#define YIELD_BYTES     (32u << 10) /* of elements that are collected between two turns of the loop */
#define YIELD_ROWS      256u        /* likewise */
#define FREED_AT_ONCE   4096u       /* rows */
/* An op has used at most this many timestamps after the version of a head. */
#define TIMESTAMPS_USED 65536u

static const struct partitioner ONE_SLOT = {.kind = SINGLE};

/* All elements of a key whose names are in [lo, hi); an empty hi has no end. The scripts of a queue scan the same ones in turn. */
struct kept_page {
    struct buf lo, hi, rows;
};

struct remote_key {
    struct buf key;
    struct buf head;        /* empty: the key is absent */
    uint64_t version;       /* if it is absent: no deletion of it was later */
    bool has_all_elements;  /* they are in `elements` */
    struct kept_page *page; /* the first of its last forward scan; NULL: none */
    size_t misses;          /* of single elements */
    struct buf loaded_to;   /* all elements with lower names are in `elements` */
    bool guessed;           /* it was taken for absent, and is not locked */
};

struct remote_view {
    struct data_session *session;
    struct table_ref table;
    struct point lo, hi;
    struct op_counters counters;
    struct op_view view;
    struct op_overlay written;
    struct buf keys;          /* struct remote_key; its incarnation is its index plus 1 */
    struct row_tree by_key;   /* `number` is the index */
    struct row_tree elements; /* rows that were fetched; `deleted`: known to be absent */
    size_t cached_bytes;
    struct buf value;  /* the last element that was not cached */
    struct error *err; /* of the call under way */
};

struct remote_views {
    struct buf all; /* struct remote_view * */
    hlc_t ts;       /* of the next op */
    size_t loaded_bytes;
    uint64_t program; /* txn_name_program; 0: none */
    bool may_guess;
};

static struct remote_key *key_at(const struct remote_view *v, uint64_t index)
{
    return &BUF_ITEMS(v->keys, struct remote_key)[index];
}

/* The key that a fetched incarnation belongs to; NULL for one that an op has created. */
static struct remote_key *owner_of(const struct remote_view *v, uint64_t incarnation)
{
    return incarnation - 1 < BUF_COUNT(v->keys, struct remote_key) ? key_at(v, incarnation - 1) : NULL;
}

static void element_row(const struct remote_view *v, uint64_t incarnation, struct bytes name, struct buf *out)
{
    buf_clear(out);
    row_element(out, v->table.id, &v->lo, incarnation, name);
}

static enum status count_loaded(struct remote_views *views, size_t bytes, struct error *err)
{
    views->loaded_bytes += bytes;
    if (views->loaded_bytes <= LOADED_BYTES) return ST_OK;
    return error_set(err, ST_TOO_LARGE, "commands on keys of several partitions can hold at most 1 GiB at a time");
}

/* ---- heads ---- */

static enum status keep_key(struct remote_view *v, const struct fetched *fetched, enum lock_mode lock,
                            struct error *err)
{
    struct txn *t = v->session->txn;
    const struct txn_value *value = &fetched->value;
    uint64_t index = BUF_COUNT(v->keys, struct remote_key);
    struct remote_key key = {
        .version = value->version, .has_all_elements = fetched->elements.complete, .guessed = !fetched->done};
    struct txn_element element;
    struct buf row = {0};
    buf_put_bytes(&key.key, fetched->key);
    buf_put_bytes(&key.head, value->value);
    size_t incarnation_at = txn_head_incarnation_at(value->value);
    if (incarnation_at != 0 && key.head.p != NULL) put_u64(key.head.p + incarnation_at, index + 1);
    buf_put(&v->keys, &key, sizeof key);
    row_tree_put(&v->by_key, fetched->key, BYTES_LIT(""))->number = index;
    for (struct reader in = reader_of(fetched->elements.rows); txn_element_get(&in, &element);) {
        element_row(v, index + 1, element.name, &row);
        row_tree_put(&v->elements, buf_view(&row), element.value);
    }
    buf_deinit(&row);
    if (value->found) t->views->ts = MAX(t->views->ts, value->version + TIMESTAMPS_USED);
    t->checks.validates_reads = true;
    struct key_checks checks = {
        .lock = lock, .has_version = true, .version = value->found ? value->version : 0, .read_at = fetched->read_at};
    enum status st = count_loaded(t->views, value->value.n + fetched->elements.rows.n, err);
    if (!fetched->done && MUTATION("guess_not_validated")) return st;
    return st == ST_OK ? txn_add_checks(t, &v->table, fetched->key, &checks, err) : st;
}

static enum status load_keys(struct remote_view *v, const struct bytes *keys, size_t count, struct error *err)
{
    struct txn *t = v->session->txn;
    struct buf results = {0};
    struct fetch f = {.table = &v->table,
                      .keys = mem_alloc((count + 1) * sizeof(struct fetched)),
                      .lock = t->optimistic ? LOCK_NONE : LOCK_EXCLUSIVE,
                      .flags = TXN_FLAG_HEADS,
                      .results = &results};
    struct bytes_map named = {.seed = t->owner}; /* the scripts of a batch mostly name the same keys */
    bool sets_time = t->views->ts == 0;
    enum status st = ST_OK;
    for (size_t i = 0; i < count && st == ST_OK; i++) {
        if (keys[i].n > DATA_KEY_MAX) st = error_set(err, ST_INVALID, "a key is longer than %u bytes", DATA_KEY_MAX);
        if (row_tree_find(&v->by_key, keys[i]) != NULL || bytes_map_get(&named, keys[i]) != NULL) continue;
        if (i + 1 < count) bytes_map_add(&named, keys[i], v);
        f.keys[f.count++] = (struct fetched){.key = keys[i], .index = i};
    }
    bytes_map_deinit(&named);
    if (st == ST_OK) st = fetch_run(v->session, &f, err);
    for (size_t i = 0; i < f.count && st == ST_OK; i++) {
        if (sets_time) t->views->ts = MAX(t->views->ts, f.keys[i].read_at);
        st = keep_key(v, &f.keys[i], f.lock, err);
        if (st == ST_OK && i % 1024 == 1023) st = data_yield(v->session, err);
    }
    mem_free(f.keys);
    results_clear(&results);
    return st;
}

/* Only for a single key, as several share their round trips. And only after a write, as a commit without one can
 * validate a key only against the time of its read. */
static enum status load_or_guess(struct remote_view *v, struct bytes key, struct error *err)
{
    struct data *d = v->session->data;
    const struct remote_views *views = v->session->txn->views;
    if (row_tree_find(&v->by_key, key) != NULL) return ST_OK;
    if (views->may_guess && row_tree_first(&v->written.writes) != NULL && key.n <= DATA_KEY_MAX &&
        habits_expect_absent(d->habits, views->program, key))
        return keep_key(v, &(struct fetched){.key = key}, LOCK_NONE, err);
    enum status st = load_keys(v, &key, 1, err);
    if (st == ST_OK && views->program != 0)
        habits_note(&d->habits, views->program, key, key_at(v, row_tree_find(&v->by_key, key)->number)->head.n != 0);
    return st;
}

static enum status get_head(struct remote_view *v, struct bytes key, struct bytes *out)
{
    enum status st = load_or_guess(v, key, v->err);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_CONFLICT : st; /* of the table, not the key: the next try says so */
    *out = buf_view(&key_at(v, row_tree_find(&v->by_key, key)->number)->head);
    return out->n != 0 ? ST_OK : ST_NOT_FOUND;
}

/* ---- elements ---- */

struct element_request {
    struct bytes lo, hi; /* names; an empty hi has no end */
    uint32_t flags;
    size_t rows_max;
};

/* The caller deinits the call, which the elements point into. */
static enum status fetch_elements(struct remote_view *v, const struct remote_key *key, struct element_request request,
                                  struct call *c, struct txn_elements *out)
{
    struct point at = table_point(&v->table, buf_view(&key->key));
    struct txn_address to = table_address(&v->table, &at);
    struct buf *body = &c->request.body;
    call_init(c, &to, TXN_OP_ELEMENTS, (struct txn_header){.flags = request.flags});
    buf_put_varint(body, key->version);
    buf_put_varint(body, request.rows_max);
    buf_put_lp(body, buf_view(&key->key));
    buf_put_lp(body, request.lo);
    buf_put_lp(body, request.hi);
    enum status st = data_yield(v->session, v->err);
    if (st != ST_OK) return st;
    calls_run(v->session->data, c, 1);
    if (c->status != ST_OK || c->answer.verdict != VERDICT_OK) st = call_error(c, v->err);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_CONFLICT : st;
    struct reader in = reader_of(c->answer.rest);
    *out = txn_elements_get(&in);
    return ST_OK;
}

/* A script or a SINTER may look up many elements of one set or hash. Once that has cost as much as loading them all, they are loaded. */
static bool is_worth_loading(const struct remote_view *v, const struct remote_key *key)
{
    uint64_t count = key->misses >= MISSES_PER_PAGE ? kv_element_count(buf_view(&key->head)) : 0;
    return count != 0 && count / PAGE_ROWS_MAX <= key->misses / MISSES_PER_PAGE && v->cached_bytes < CACHED_BYTES;
}

static enum status load_next_page(struct remote_view *v, uint64_t incarnation)
{
    struct remote_key *key = owner_of(v, incarnation);
    struct call c;
    struct txn_elements page = {0};
    struct txn_element element;
    struct buf row = {0};
    enum status st = fetch_elements(
        v, key, (struct element_request){buf_view(&key->loaded_to), .rows_max = PAGE_ROWS_MAX}, &c, &page);
    for (struct reader in = reader_of(page.rows); txn_element_get(&in, &element);) {
        element_row(v, incarnation, element.name, &row);
        row_tree_put(&v->elements, buf_view(&row), element.value);
        v->cached_bytes += row.n + element.value.n;
        buf_clear(&key->loaded_to);
        buf_put_bytes(&key->loaded_to, element.name);
        buf_put_u8(&key->loaded_to, 0);
    }
    key->has_all_elements = page.complete;
    buf_deinit(&row);
    call_deinit(&c);
    return st;
}

static enum status get_element(struct remote_view *v, struct bytes row, const struct row_parts *parts,
                               struct bytes *out)
{
    struct remote_key *key = owner_of(v, parts->incarnation);
    while (key != NULL && !key->has_all_elements && is_worth_loading(v, key)) {
        enum status st = load_next_page(v, parts->incarnation);
        if (st != ST_OK) return st;
    }
    const struct row_node *known = row_tree_find(&v->elements, row);
    if (known != NULL) *out = known->value;
    if (known != NULL) return known->deleted ? ST_NOT_FOUND : ST_OK;
    if (key == NULL || key->has_all_elements) return ST_NOT_FOUND;
    key->misses++;
    struct call c;
    struct txn_elements page = {0};
    struct txn_element element = {0};
    enum status st = fetch_elements(v, key, (struct element_request){parts->rest, .flags = TXN_FLAG_POINT, 1}, &c,
                                    &page);
    struct reader in = reader_of(page.rows);
    bool found = txn_element_get(&in, &element);
    buf_clear(&v->value);
    buf_put_bytes(&v->value, element.value);
    call_deinit(&c);
    if (st != ST_OK) return st;
    *out = buf_view(&v->value);
    if (v->cached_bytes < CACHED_BYTES) row_tree_put(&v->elements, row, *out)->deleted = !found;
    v->cached_bytes += row.n + out->n;
    return found ? ST_OK : ST_NOT_FOUND;
}

static enum status remote_get(void *ctx, struct bytes row, struct bytes *out)
{
    struct row_parts parts;
    if (!row_parse(row, &parts)) return ST_NOT_FOUND;
    if (parts.space == SPACE_HEAD) return get_head(ctx, parts.rest, out);
    return parts.space == SPACE_ELEMENT ? get_element(ctx, row, &parts, out) : ST_NOT_FOUND;
}

struct element_scan {
    struct bytes lo, hi; /* rows */
    bool reverse;
    bool (*each)(void *ctx, struct bytes row, struct bytes value);
    void *ctx;
};

static void scan_cached(const struct remote_view *v, const struct element_scan *scan)
{
    const struct row_node *n = scan->reverse ? row_tree_below(&v->elements, scan->hi)
                                             : row_tree_from(&v->elements, scan->lo);
    while (n != NULL && bytes_compare(n->key, scan->lo) >= 0 && bytes_compare(n->key, scan->hi) < 0 &&
           (n->deleted || scan->each(scan->ctx, n->key, n->value)))
        n = scan->reverse ? row_tree_below(&v->elements, n->key) : row_tree_next(n);
}

static void kept_page_free(struct kept_page *page)
{
    if (page == NULL) return;
    buf_deinit(&page->lo);
    buf_deinit(&page->hi);
    buf_deinit(&page->rows);
    mem_free(page);
}

static void keep_page(struct remote_view *v, struct remote_key *key, const struct element_request *request,
                      const struct txn_elements *page)
{
    struct txn_element element;
    struct bytes last = {0};
    if (v->cached_bytes >= CACHED_BYTES || (!page->complete && page->rows.n == 0)) return;
    for (struct reader in = reader_of(page->rows); txn_element_get(&in, &element);) last = element.name;
    kept_page_free(key->page);
    struct kept_page *kept = key->page = mem_zalloc(sizeof *kept);
    buf_put_bytes(&kept->lo, request->lo);
    buf_put_bytes(&kept->hi, page->complete ? request->hi : last);
    if (!page->complete) buf_put_u8(&kept->hi, 0);
    buf_put_bytes(&kept->rows, page->rows);
    v->cached_bytes += kept->lo.n + kept->hi.n + kept->rows.n;
}

static bool is_in(struct bytes name, struct bytes lo, struct bytes hi)
{
    return bytes_compare(name, lo) >= 0 && (hi.n == 0 || bytes_compare(name, hi) < 0);
}

/* The scan begins in the page. Returns whether it goes on behind it. */
static bool scan_kept(const struct remote_view *v, uint64_t incarnation, const struct element_request *request,
                      const struct element_scan *scan, struct buf *row)
{
    const struct kept_page *kept = key_at(v, incarnation - 1)->page;
    struct txn_element element;
    for (struct reader in = reader_of(buf_view(&kept->rows)); txn_element_get(&in, &element);) {
        if (!is_in(element.name, request->lo, request->hi)) continue;
        element_row(v, incarnation, element.name, row);
        if (!scan->each(scan->ctx, buf_view(row), element.value)) return false;
    }
    return kept->hi.n != 0 && is_in(buf_view(&kept->hi), request->lo, request->hi);
}

static enum status scan_remote(struct remote_view *v, uint64_t incarnation, struct element_request request,
                               const struct element_scan *scan)
{
    struct buf row = {0}, edge = {0};
    enum status st = ST_OK;
    const struct kept_page *kept = scan->reverse ? NULL : key_at(v, incarnation - 1)->page;
    bool more = true;
    if (kept != NULL && is_in(request.lo, buf_view(&kept->lo), buf_view(&kept->hi))) {
        more = scan_kept(v, incarnation, &request, scan, &row);
        buf_put_bytes(&edge, buf_view(&kept->hi));
        request.lo = buf_view(&edge);
    }
    for (; more && st == ST_OK; request.rows_max = MIN(4 * request.rows_max, PAGE_ROWS_MAX)) {
        struct call c;
        struct txn_elements page = {0};
        struct txn_element element;
        st = fetch_elements(v, owner_of(v, incarnation), request, &c, &page);
        if (st == ST_OK && !scan->reverse && request.rows_max == FIRST_PAGE_ROWS)
            keep_page(v, key_at(v, incarnation - 1), &request, &page);
        for (struct reader in = reader_of(page.rows); more && txn_element_get(&in, &element);) {
            element_row(v, incarnation, element.name, &row);
            more = scan->each(scan->ctx, buf_view(&row), element.value);
            buf_clear(&edge);
            buf_put_bytes(&edge, element.name);
        }
        if (!scan->reverse) buf_put_u8(&edge, 0);
        *(scan->reverse ? &request.hi : &request.lo) = buf_view(&edge);
        more = more && !page.complete && edge.n != 0;
        call_deinit(&c);
    }
    buf_deinit(&row);
    buf_deinit(&edge);
    return st;
}

static enum status remote_scan(void *ctx, struct bytes lo, struct bytes hi, bool reverse,
                               bool (*each)(void *each_ctx, struct bytes row, struct bytes value), void *each_ctx)
{
    struct remote_view *v = ctx;
    struct row_parts first, end;
    struct element_scan scan = {lo, hi, reverse, each, each_ctx};
    if (!row_parse(lo, &first) || first.space != SPACE_ELEMENT)
        return error_set(v->err, ST_UNSUPPORTED, "a command that goes through all keys cannot run in this transaction");
    const struct remote_key *key = owner_of(v, first.incarnation);
    if (key == NULL || bytes_compare(lo, hi) >= 0) return ST_OK;
    if (key->has_all_elements) {
        scan_cached(v, &scan);
        return ST_OK;
    }
    struct element_request request = {first.rest, .flags = reverse ? TXN_FLAG_REVERSE : 0, .rows_max = FIRST_PAGE_ROWS};
    if (row_parse(hi, &end) && end.space == SPACE_ELEMENT && end.incarnation == first.incarnation)
        request.hi = end.rest;
    return scan_remote(v, first.incarnation, request, &scan);
}

/* ---- running ops ---- */

static struct remote_view *view_of(struct data_session *s, const struct table_ref *table, struct error *err)
{
    struct txn *t = s->txn;
    if (t->views == NULL) t->views = mem_zalloc(sizeof *t->views);
    for (size_t i = 0; i < BUF_COUNT(t->views->all, struct remote_view *); i++) {
        struct remote_view *known = BUF_ITEMS(t->views->all, struct remote_view *)[i];
        known->err = err;
        if (known->table.id == table->id) return known;
    }
    struct remote_view *v = mem_zalloc(sizeof *v);
    *v = (struct remote_view){.session = s, .table = *table, .err = err};
    place_all(ONE_SLOT, &v->lo, &v->hi);
    v->view = (struct op_view){.ctx = v,
                               .table = table->id,
                               .by = ONE_SLOT,
                               .lo = &v->lo,
                               .hi = &v->hi,
                               .counters = &v->counters,
                               .get = remote_get,
                               .get_front = remote_get,
                               .scan = remote_scan};
    op_overlay_init(&v->written, &v->view);
    buf_put(&t->views->all, &v, sizeof(struct remote_view *));
    return v;
}

enum status remote_load(struct data_session *s, const struct table_ref *table, const struct bytes *keys, size_t count,
                        struct error *err)
{
    return load_keys(view_of(s, table, err), keys, count, err);
}

enum status remote_load_or_guess(struct data_session *s, const struct table_ref *table, const struct bytes *keys,
                                 size_t count, struct error *err)
{
    struct remote_view *v = view_of(s, table, err);
    return count == 1 ? load_or_guess(v, keys[0], err) : load_keys(v, keys, count, err);
}

void txn_name_program(struct data_session *s, uint64_t program, bool may_guess)
{
    struct txn *t = s->txn;
    ASSERT(t != NULL);
    if (t->views == NULL) t->views = mem_zalloc(sizeof *t->views);
    t->views->program = program | 1;
    t->views->may_guess = may_guess;
}

static bool view_guessed_wrong(const struct remote_view *v)
{
    size_t count = BUF_COUNT(v->keys, struct remote_key);
    struct buf results = {0};
    struct error ignored;
    struct fetch f = {.table = &v->table,
                      .keys = mem_alloc((count + 1) * sizeof(struct fetched)),
                      .flags = TXN_FLAG_KEYS_ONLY,
                      .results = &results};
    for (size_t i = 0; i < count; i++)
        if (key_at(v, i)->guessed)
            f.keys[f.count++] = (struct fetched){.key = buf_view(&key_at(v, i)->key), .index = i};
    bool wrong = false;
    if (fetch_run(v->session, &f, &ignored) == ST_OK)
        for (size_t i = 0; i < f.count; i++) wrong = wrong || f.keys[i].value.found;
    mem_free(f.keys);
    results_clear(&results);
    return wrong;
}

bool txn_guessed_wrong(struct data_session *s)
{
    const struct remote_views *views = s->txn->views;
    for (size_t i = 0; views != NULL && i < BUF_COUNT(views->all, struct remote_view *); i++)
        if (view_guessed_wrong(BUF_ITEMS(views->all, struct remote_view *)[i])) return true;
    return false;
}

bool remote_is_absent(struct txn *t, const struct table_ref *table, struct bytes key, hlc_t *out_since)
{
    for (size_t i = 0; i < BUF_COUNT(t->views->all, struct remote_view *); i++) {
        const struct remote_view *v = BUF_ITEMS(t->views->all, struct remote_view *)[i];
        const struct row_node *found = v->table.id == table->id ? row_tree_find(&v->by_key, key) : NULL;
        if (found == NULL) continue;
        *out_since = key_at(v, found->number)->version;
        return key_at(v, found->number)->head.n == 0;
    }
    return false;
}

static enum status run_evaluated(const struct op *op, struct op_view *view, struct buf *out_result)
{
    struct buf encoded = {0};
    struct op evaluated;
    enum status st = op_evaluate(op, view, &encoded, out_result);
    if (st == ST_OK && encoded.n != 0 && op_decode(buf_view(&encoded), &evaluated))
        st = op_run(&evaluated, view, out_result);
    buf_deinit(&encoded);
    return st;
}

enum status remote_run(struct data_session *s, const struct table_ref *table, const struct op *op,
                       struct buf *out_result, struct error *err)
{
    struct error failure = {0};
    enum status st = op_require_for_rows(op, gate_cluster_version(s->data->gate), err);
    if (st != ST_OK) return st;
    struct remote_view *v = view_of(s, table, &failure);
    struct remote_views *views = s->txn->views;
    struct op_overlay overlay;
    if (views->ts == 0) views->ts = MAX(hlc_from_us(env_wall_us(s->data->env)), s->token);
    op_overlay_init(&overlay, &v->written.view);
    overlay.view.ts = ++views->ts;
    views->ts += op_timestamps(op);
    st = op->flags & OP_EVALUATE ? run_evaluated(op, &overlay.view, out_result) : op_run(op, &overlay.view, out_result);
    size_t bytes = 0;
    for (const struct row_node *n = row_tree_first(&overlay.writes); n != NULL; n = row_tree_next(n))
        bytes += n->key.n + n->value.n;
    if (st == ST_OK) st = count_loaded(views, bytes, &failure);
    if (st == ST_OK) op_overlay_commit(&overlay);
    if (st == ST_OK && bytes != 0 && kv_effect(op) == EFFECT_GROWS) txn_count_put(s, bytes);
    else if (st == ST_OK && bytes != 0)
        s->txn->written.note_bytes++; /* what it puts are heads that have lost elements */
    op_overlay_deinit(&overlay);
    if (st == ST_OK) return ST_OK;
    return error_set(err, st, "%s", failure.status != ST_OK ? failure.text : status_name(st));
}

/* ---- the effects ---- */

static void put_element(struct txn_element element, struct buf *out)
{
    size_t before = out->n;
    txn_element_put(&element, out);
    if (before / YIELD_BYTES != out->n / YIELD_BYTES) fiber_yield();
}

static bool put_whole_element(void *out, struct bytes row, struct bytes value)
{
    struct row_parts parts;
    if (row_parse(row, &parts)) put_element((struct txn_element){parts.rest, value}, out);
    return ((struct buf *)out)->n <= DATA_VALUE_MAX; /* beyond that the write is refused */
}

/* Appends the elements of a written head. `whole`: all of them, and not only those that were written. */
static enum status put_elements(struct remote_view *v, uint64_t incarnation, bool whole, struct buf *out)
{
    struct buf lo = {0}, hi = {0};
    struct row_parts parts;
    enum status st = ST_OK;
    element_row(v, incarnation, BYTES_LIT(""), &lo);
    element_row(v, incarnation + 1, BYTES_LIT(""), &hi);
    if (whole) st = v->written.view.scan(&v->written, buf_view(&lo), buf_view(&hi), false, put_whole_element, out);
    for (const struct row_node *n = row_tree_from(&v->written.writes, buf_view(&lo));
         !whole && n != NULL && bytes_compare(n->key, buf_view(&hi)) < 0; n = row_tree_next(n))
        if (row_parse(n->key, &parts)) put_element((struct txn_element){parts.rest, n->value, n->deleted}, out);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return st;
}

static enum status collect_head(struct remote_view *v, struct bytes key, const struct row_node *head, struct error *err)
{
    struct txn *t = v->session->txn;
    const struct row_node *loaded = row_tree_find(&v->by_key, key);
    if (head->deleted && loaded != NULL && key_at(v, loaded->number)->head.n == 0) return ST_OK;
    if (head->deleted) return txn_add_write(t, &v->table, key, &(struct key_write){.kind = ITEM_DELETE}, err);
    if (txn_head_is_lock(head->value))
        return error_set(err, ST_UNSUPPORTED, "a lock cannot be changed by a script, or with keys of other slots");
    struct buf value = {0};
    size_t incarnation_at = txn_head_incarnation_at(head->value);
    uint64_t incarnation = incarnation_at != 0 ? get_u64(head->value.p + incarnation_at) : 0;
    bool whole = incarnation != 0 && (loaded == NULL || incarnation != loaded->number + 1);
    buf_put_lp(&value, head->value);
    enum status st = incarnation != 0 ? put_elements(v, incarnation, whole, &value) : ST_OK;
    struct key_write write = {.kind = ITEM_HEAD, .number = whole, .value = buf_view(&value)};
    if (st == ST_OK) st = txn_add_write(t, &v->table, key, &write, err);
    buf_deinit(&value);
    return st;
}

enum status remote_collect_writes(struct data_session *s, struct error *err)
{
    const struct remote_views *views = s->txn->views;
    struct row_parts parts;
    size_t rows = 0;
    enum status st = ST_OK;
    for (size_t i = 0; i < BUF_COUNT(views->all, struct remote_view *); i++) {
        struct remote_view *v = BUF_ITEMS(views->all, struct remote_view *)[i];
        v->err = err;
        for (const struct row_node *n = row_tree_first(&v->written.writes); n != NULL && st == ST_OK;
             n = row_tree_next(n)) {
            if (row_parse(n->key, &parts) && parts.space == SPACE_HEAD) st = collect_head(v, parts.rest, n, err);
            if (++rows % YIELD_ROWS == 0) fiber_yield();
        }
    }
    return st;
}

static void free_rows(void *ctx)
{
    struct row_tree *rows = ctx;
    while (rows->count != 0) {
        row_tree_remove(rows, row_tree_first(rows)->key);
        if (rows->count % FREED_AT_ONCE == 0) fiber_yield();
    }
    mem_free(rows);
}

/* Empties a large tree, and frees its rows in the background. */
static void free_later(struct data *d, struct row_tree *rows)
{
    if (rows->count <= FREED_AT_ONCE || d->stopping) return;
    data_spawn(d, free_rows, mem_copy(rows, sizeof *rows));
    *rows = (struct row_tree){0};
}

void remote_views_free(struct remote_views *views)
{
    if (views == NULL) return;
    for (size_t i = 0; i < BUF_COUNT(views->all, struct remote_view *); i++) {
        struct remote_view *v = BUF_ITEMS(views->all, struct remote_view *)[i];
        for (size_t k = 0; k < BUF_COUNT(v->keys, struct remote_key); k++) {
            buf_deinit(&key_at(v, k)->key);
            buf_deinit(&key_at(v, k)->head);
            buf_deinit(&key_at(v, k)->loaded_to);
            kept_page_free(key_at(v, k)->page);
        }
        free_later(v->session->data, &v->written.writes);
        free_later(v->session->data, &v->elements);
        free_later(v->session->data, &v->by_key);
        op_overlay_deinit(&v->written);
        row_tree_deinit(&v->by_key);
        row_tree_deinit(&v->elements);
        buf_deinit(&v->keys);
        buf_deinit(&v->value);
        mem_free(v);
    }
    buf_deinit(&views->all);
    mem_free(views);
}
