/* txn_sorted.c - validates and writes the pieces of a large commit by ranges instead of key by key.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Why a probe of the history can replace the check of versions. A key that was read under a lock had its version at some time at or
 * after the grant. Whatever has replaced or deleted it since has left a history row with a later time. That row is still there if
 * the watermark has not passed the grant. Keys that were absent leave no such row, so they are looked up.
 *
 * What a large commit does in an internal table, unless it feeds changes:
 *
 * - Pieces grow to 12 times their usual number of items as the commit goes on.
 * - PREPARE does not read keys that were read under a lock. It looks for history that is newer than the locks, and
 *   reads them only if there is some. Nor does it read keys that are only written, such as most index entries.
 * - RESOLVE packs the old values into blocks of up to 256 keys, each one row (model/view/history_blocks.h). Readers of
 *   the past get them merged with ordinary history. A block among the keys of an earlier one is stacked on that, so
 *   one seek finds all blocks of a key. Where the stack is full, the piece writes ordinary history.
 * - RESOLVE deletes 1,024 or more neighbouring keys with one range tombstone, so later scans do not step over them.
 * - RESOLVE writes a piece in steps of about equal work. How large the old values are is known only when they are read, so each step
 *   sets the number of items of the next, in the record. The leader can thus tell which keys the coming steps will read, and fetches
 *   each once (replica/fetch/write_fetch.c). The number is a power of two, so that it rarely changes under such a forecast. */
#include "model/txn/txn_sorted.h"

#include "base/mutation.h"
#include "model/txn/txn_erase.h"
#include "model/txn/txn_internal.h"
#include "model/txn/txn_new_key.h"
#include "model/txn/txn_tuples.h"
#include "model/view/heads_view.h"
#include "model/view/history_blocks.h"
#include "model/view/history_view.h"
#include "model/view/version_log.h"
#include "store/rows/history.h"

#define OLD_BYTES_MAX    (4u << 20) /* of values that one op replaces */
#define FIRST_LOG_ROW    (1u << 31) /* the items that take the ordinary way number theirs from 0 */
#define RUN_MIN          1024u /* fewer deleted neighbours are not worth a range tombstone, which every read pays for */
#define KEYS_A_STACK     16u   /* a piece with fewer would read more of the earlier blocks than it saves */
#define RUN_MIN_FEW      2u    /* with TXN_FLAG_FEW_INTENTS */

/* All replicas must take the same steps, so these never change. */
#define STEP_WORK        (2u << 20) /* in bytes of items and old values, and … */
#define ITEM_WORK        192u       /* … so many for each item */
#define STEP_BYTES       (1u << 20) /* of items and old values alone */
#define FIRST_STEP_ITEMS 1024u
#define STEP_ITEMS_FEW   2u /* with TXN_FLAG_FEW_INTENTS */

/* ---- validating ---- */

/* A weaker lock can be taken without reading the version. The version 1 stands for two that differ (data/txn/write_set.c). */
static bool read_under_lock(const struct txn_item *item, struct txn_held *out)
{
    return item->kind == ITEM_VERSION && item->number > 1 && txn_item_held(item, out) && out->mode >= LOCK_SHARE;
}

struct probe {
    hlc_t since;
    size_t rows_left; /* beyond these, reading the heads costs less */
    bool unchanged;
};

static bool probe_row(void *ctx, struct bytes row, struct bytes value)
{
    struct probe *p = ctx;
    p->unchanged = p->rows_left-- != 0 && get_be64(row.p + row.n - 8) <= p->since;
    return p->unchanged;
}

enum status txn_probe_keys(struct txn_run *run, struct bytes first, struct bytes last, size_t count, hlc_t since,
                           bool *out_unchanged)
{
    struct op_view *view = run->kv.view;
    struct probe p = {since, count, .unchanged = true};
    *out_unchanged = false;
    if (count == 0 || view->by.kind != ORDERED || !txn_has_history(view, since)) return ST_OK;
    struct buf *first_row = kv_temp(&run->kv), *last_row = kv_temp(&run->kv);
    struct buf *lo = kv_temp(&run->kv), *hi = kv_temp(&run->kv);
    row_head(first_row, view->table, view->by, first);
    row_head(last_row, view->table, view->by, last);
    history_rows_between(buf_view(first_row), buf_view(last_row), lo, hi); /* which goes to the end of the last unit */
    enum status st = history_scan(view, buf_view(lo), buf_view(hi), since, probe_row, &p);
    *out_unchanged = st == ST_OK && p.unchanged;
    return st;
}

/* A probe passes over older blocks without counting them, so this counts what it asks of the view. */
struct limited_view {
    struct op_view view;
    struct op_view *base;
    size_t rows_left;
    bool (*each)(void *ctx, struct bytes row, struct bytes value);
    void *each_ctx;
};

static bool give_if_allowed(void *ctx, struct bytes row, struct bytes value)
{
    struct limited_view *limited = ctx;
    return limited->rows_left != 0 && --limited->rows_left != 0 && limited->each(limited->each_ctx, row, value);
}

static enum status scan_within_limit(void *ctx, struct bytes lo, struct bytes hi, bool reverse,
                                     bool (*each)(void *each_ctx, struct bytes row, struct bytes value), void *each_ctx)
{
    struct limited_view *limited = ctx;
    limited->each = each;
    limited->each_ctx = each_ctx;
    return limited->base->scan(limited->base->ctx, lo, hi, reverse, give_if_allowed, limited);
}

enum status txn_probe_listed_keys(struct txn_run *run, struct reader keys, size_t count, hlc_t since,
                                  bool *out_unchanged)
{
    struct limited_view limited = {*run->kv.view, run->kv.view, .rows_left = 2 * count};
    struct bytes first = reader_lp(&keys), last = first;
    for (size_t i = 1; i < count; i++) {
        struct bytes key = reader_lp(&keys);
        if (bytes_compare(key, first) < 0) first = key;
        if (bytes_compare(key, last) > 0) last = key;
    }
    limited.view.ctx = &limited;
    limited.view.scan = scan_within_limit;
    run->kv.view = &limited.view;
    enum status st = txn_probe_keys(run, first, last, limited.rows_left, since, out_unchanged);
    run->kv.view = limited.base;
    *out_unchanged = *out_unchanged && limited.rows_left != 0;
    return st;
}

/* A plain write can only fail on a salted key, and these tables have none. */
static bool is_validated(const struct txn_item *item) { return item->kind != ITEM_PUT && item->kind != ITEM_DELETE; }

static void put_to_read(struct txn_item item, struct buf *out)
{
    if (item.kind == ITEM_INSERT) item.value.n = 0; /* only its key is validated */
    txn_item_put(&item, out);
}

/* Each replica asks this several times for a piece. So it expects the probe to succeed, and then goes through the items only once. */
enum status txn_sorted_items_to_read(struct txn_run *run, struct bytes items, struct buf *out)
{
    hlc_t since = UINT64_MAX;
    size_t count = 0, out_at = out->n;
    struct bytes first = {0}, last = {0};
    struct txn_item item;
    struct txn_held held;
    bool ascends = true, unchanged = false;
    for (struct reader in = reader_of(items); txn_item_get(&in, &item);) {
        if (!read_under_lock(&item, &held)) {
            if (is_validated(&item)) put_to_read(item, out);
            continue;
        }
        if (count++ == 0) first = item.key;
        else ascends = ascends && bytes_compare(item.key, last) >= 0;
        last = item.key;
        since = MIN(since, held.since);
    }
    enum status st = ascends ? txn_probe_keys(run, first, last, count, since, &unchanged) : ST_OK;
    if (unchanged || count == 0) return st;
    out->n = out_at;
    for (struct reader in = reader_of(items); txn_item_get(&in, &item);)
        if (is_validated(&item)) put_to_read(item, out);
    return st;
}

/* ---- writing ---- */

struct writing {
    struct op_view *view;
    hlc_t commit_ts;
    uint64_t flags; /* of the record */
    struct heads_view heads;
    bool reads_heads; /* not all its keys are new */
    struct block_writer history;
    struct version_writer log;
    struct buf *others;      /* items that take the ordinary way */
    struct buf *mark, *text; /* the head row at which a split begins; scratch */
    struct buf *head;        /* of the item at hand */
    size_t run_at, run;      /* in heads: neighbours that are deleted, and have yet to be written */
    size_t run_min, ranges_left;
    size_t old_bytes;
};

static void end_run(struct writing *w)
{
    struct op_view *view = w->view;
    if (w->run >= w->run_min && w->ranges_left != 0) {
        w->ranges_left--;
        buf_clear(w->text);
        buf_put_bytes(w->text, heads_view_row(&w->heads, w->run_at + w->run - 1));
        buf_put_u8(w->text, 0);
        view->del_range(view->ctx, heads_view_row(&w->heads, w->run_at), buf_view(w->text));
    } else {
        for (size_t i = 0; i < w->run; i++) view->del(view->ctx, heads_view_row(&w->heads, w->run_at + i));
    }
    w->run = 0;
}

static void count_key(struct writing *w, struct bytes row, int change)
{
    bool is_behind_mark = w->mark->n != 0 && bytes_compare(row, buf_view(w->mark)) >= 0;
    op_count(w->view, is_behind_mark ? w->view->mark : w->view->lo, change, 0, 0);
}

static enum status write_item(struct writing *w, const struct txn_item *item, size_t index)
{
    struct op_view *view = w->view;
    struct bytes row = heads_view_row(&w->heads, index), old = {0};
    bool adjoins = false;
    enum status st = txn_item_is_new_key(item) ? ST_NOT_FOUND : heads_view_peek(&w->heads, index, &old, &adjoins);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    bool existed = st == ST_OK;
    bool is_plain = item->kind != ITEM_HEAD && item->kind != ITEM_PATCH && item->key.n < POINT_UNIT_MAX &&
                    item->value.n <= KV_INLINE_MAX && !txn_item_is_split(item, w->flags) &&
                    (!existed || kv_head_plain(old, &(struct bytes){0}));
    bool deletes = is_plain && existed && item->kind == ITEM_DELETE;
    w->old_bytes += old.n;
    if (is_plain && existed) block_writer_add(&w->history, row, old);
    buf_clear(w->head);
    if (is_plain && item->kind != ITEM_DELETE) kv_head_put_plain(w->commit_ts, item->value, w->head);
    if (is_plain) version_writer_add(&w->log, item->key, existed ? old : BYTES_LIT(""), buf_view(w->head));
    if (!deletes || !(adjoins || MUTATION("deleted_run_spans_live_rows"))) end_run(w);
    if (!is_plain) {
        txn_item_put(item, w->others);
    } else if (deletes) {
        if (w->run++ == 0) w->run_at = index;
        count_key(w, row, -1);
        view->counters->last_delete = view->ts;
    } else if (item->kind != ITEM_DELETE) {
        view->put(view->ctx, row, buf_view(w->head));
        if (!existed) count_key(w, row, 1);
    }
    return ST_OK;
}

static enum status write_items(struct writing *w, struct bytes *items, size_t count)
{
    struct reader in = reader_of(*items);
    struct txn_item item;
    size_t stacks_max = w->flags & TXN_FLAG_STACKS ? 4 + count / KEYS_A_STACK : 0;
    enum status st = block_writer_begin(&w->history, w->view, heads_view_row(&w->heads, 0),
                                        heads_view_row(&w->heads, count - 1), w->commit_ts, stacks_max);
    if (st == ST_OK && w->reads_heads) st = heads_view_load(&w->heads);
    for (size_t i = 0; st == ST_OK && w->old_bytes < OLD_BYTES_MAX && txn_item_get(&in, &item);) {
        if (txn_item_writes(item.kind)) st = write_item(w, &item, i++);
        else if (item.kind == ITEM_JOURNAL) txn_item_put(&item, w->others);
    }
    end_run(w);
    block_writer_end(&w->history);
    version_writer_end(&w->log);
    *items = reader_bytes(&in, reader_left(&in));
    return st;
}

struct bytes txn_sorted_next_step(const struct txn_record *record, struct bytes rest)
{
    struct reader in = reader_of(rest), end = in;
    struct txn_item item, last = {0};
    if (!txn_sorted_takes_steps(record)) return rest;
    size_t wanted = record->step_items != 0 ? record->step_items : FIRST_STEP_ITEMS;
    if (record->flags & TXN_FLAG_FEW_INTENTS) wanted = STEP_ITEMS_FEW;
    for (size_t count = 0; txn_item_get(&in, &item); count++, end = in, last = item)
        if (count >= wanted && !bytes_equal(item.key, last.key)) return bytes_of(rest.p, rest.n - reader_left(&end));
    return rest;
}

static uint32_t items_of_next_step(struct bytes written, size_t old_bytes)
{
    struct txn_item item;
    uint64_t count = 0;
    for (struct reader in = reader_of(written); txn_item_get(&in, &item);) count++;
    uint64_t item_bytes = (written.n + old_bytes) / MAX(count, 1);
    uint64_t fitting = MIN(STEP_WORK / (ITEM_WORK + item_bytes), STEP_BYTES / MAX(item_bytes, 1));
    return 1u << (63 - __builtin_clzll(MAX(fitting, 1)));
}

enum status txn_sorted_apply(struct txn_run *run, struct txn_record *record, struct bytes *items, hlc_t commit_ts)
{
    const struct bytes given = *items;
    uint64_t flags = record->flags;
    struct op_view *view = run->kv.view;
    struct writing w = {.view = view,
                        .commit_ts = commit_ts,
                        .flags = flags,
                        .others = kv_temp(&run->kv),
                        .mark = kv_temp(&run->kv),
                        .text = kv_temp(&run->kv),
                        .head = kv_temp(&run->kv),
                        .run_min = flags & TXN_FLAG_FEW_INTENTS ? RUN_MIN_FEW : RUN_MIN,
                        .ranges_left = view->del_range != NULL ? ERASE_RANGES_MAX : 0};
    struct txn_item item;
    size_t count = 0;
    bool ascends = true;
    heads_view_init(&w.heads, view, true);
    for (struct reader in = reader_of(*items); txn_item_get(&in, &item);) {
        if (!txn_item_writes(item.kind)) continue;
        w.reads_heads = w.reads_heads || !txn_item_is_new_key(&item);
        ascends = heads_view_add(&w.heads, item.key) && ascends;
        count++;
    }
    enum status st = ST_OK;
    if (count != 0 && ascends && view->keep_history && view->by.kind == ORDERED) {
        if (view->mark != NULL) row_prefix(w.mark, view->table, view->mark, SPACE_HEAD);
        if (version_log_is_on(view))
            w.log = (struct version_writer){view, commit_ts, FIRST_LOG_ROW, (flags & TXN_FLAG_JOURNALED) != 0};
        st = write_items(&w, items, count);
    } else {
        buf_put_bytes(w.others, *items);
        *items = BYTES_LIT("");
    }
    heads_view_deinit(&w.heads);
    record->step_items = items_of_next_step(bytes_of(given.p, given.n - items->n), w.old_bytes);
    return st == ST_OK && w.others->n != 0 ? txn_piece_apply(run, buf_view(w.others), commit_ts, flags) : st;
}
