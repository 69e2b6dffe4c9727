/* txn_piece.c - validates the items of a commit, and writes them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "base/patch.h"
#include "model/kv/types/kv_hash.h"
#include "model/kv/types/kv_patched.h"
#include "model/txn/txn_internal.h"
#include "model/txn/txn_new_key.h"
#include "model/txn/txn_patched.h"
#include "model/txn/txn_sorted.h"
#include "model/txn/txn_tuples.h"
#include "model/view/heads_view.h"
#include "model/view/history_view.h"
#include "model/view/version_log.h"

static bool head_item_well_formed(const struct txn_item *item)
{
    struct reader in = reader_of(item->value);
    struct kv_head head;
    struct txn_element element;
    if (!kv_head_decode(reader_lp(&in), &head) || head.seal != 0 || head.type == KV_TYPE_LOCK || head.is_patched)
        return false;
    if (kv_is_inline(head.type)) return head.text.n <= KV_INLINE_MAX && reader_done(&in);
    while (txn_element_get(&in, &element)) continue;
    return reader_done(&in);
}

static bool item_well_formed(const struct op_view *view, const struct txn_item *item)
{
    if (txn_item_is_range(item->kind)) return place_ordered(view->by);
    if (item->key.n > KV_KEY_MAX) return false;
    if (item->kind == ITEM_JOURNAL) return item->number <= UINT32_MAX && item->value.n != 0;
    if (item->kind == ITEM_LOCKED_KEY) return txn_item_held(item, &(struct txn_held){0});
    if (item->kind == ITEM_PATCH) return patch_decode(item->value, &(struct patch){0});
    return item->kind == ITEM_HEAD ? head_item_well_formed(item) : item->value.n <= KV_STRING_MAX;
}

static bool item_is_here(const struct op_view *view, const struct txn_item *item)
{
    struct point at;
    place_of(view->by, item->key, &at);
    if (!op_here(view, &at)) return false;
    if (!txn_item_is_range(item->kind) || view->hi->slot > SLOT_ORDERED) return true;
    return item->value.n != 0 && bytes_compare(item->value, point_unit(view->hi)) <= 0;
}

static void add_intent(struct txn_run *run, const struct txn_item *item)
{
    enum intent_mode mode = INTENT_READ;
    if (item->kind == ITEM_GUARDED || item->kind == ITEM_LOCKED_RANGE || item->kind == ITEM_LOCKED_KEY ||
        item->kind == ITEM_JOURNAL)
        return;
    if (item->kind == ITEM_RANGE) {
        intents_add(&run->intents, txn_range_rows(run, item->key, item->value));
        return;
    }
    if (item->kind == ITEM_EXISTS) mode = INTENT_EXISTS;
    if (txn_item_writes(item->kind)) mode = item->kind == ITEM_DELETE ? INTENT_DELETE : INTENT_WRITE;
    intents_add_key(&run->intents, run->kv.view, item->key, mode);
}

/* If the next item writes the key, its intent keeps every locker waiting already. */
static void add_lock_intent(struct txn_run *run, const struct txn_item *item, bool written_next)
{
    struct txn_held held;
    if (!txn_item_held(item, &held)) return;
    if (item->kind == ITEM_LOCKED_RANGE) {
        txn_add_range_lock_intent(run, item->key, item->value);
        return;
    }
    if (written_next) return;
    intents_add_key(&run->intents, run->kv.view, item->key, intent_of_lock(held.mode));
}

static bool next_writes_key(struct reader following, struct bytes key)
{
    struct txn_item next;
    return txn_item_get(&following, &next) && txn_item_writes(next.kind) && bytes_equal(next.key, key);
}

/* What can be told without reading rows. */
static enum status survey(struct txn_run *run, struct bytes items, struct piece_summary *out)
{
    const struct op_view *view = run->kv.view;
    bool prepares = run->kv.op->opcode == TXN_OP_PREPARE, needs_intents = view->counters->transactions != 0 || prepares;
    struct reader in = reader_of(items);
    struct txn_item item;
    unsigned incarnations = 0;
    while (txn_item_get(&in, &item)) {
        if (!item_well_formed(view, &item)) return txn_malformed(run);
        if (item.kind == ITEM_APPEND && (prepares || !txn_append_is_well_formed(&item))) return txn_malformed(run);
        if (!item_is_here(view, &item)) return txn_moved(run);
        out->appends = out->appends || item.kind == ITEM_APPEND;
        incarnations += txn_item_makes_incarnation(&item) || txn_item_is_split(&item, run->header.flags);
        out->writes = out->writes || txn_item_writes(item.kind) || item.kind == ITEM_JOURNAL;
        out->guarded = out->guarded || item.kind == ITEM_GUARDED;
        bool written_next = prepares && !txn_item_writes(item.kind) && !txn_item_is_range(item.kind) &&
                            next_writes_key(in, item.key);
        if (needs_intents && !(written_next && run->header.flags & (TXN_FLAG_EXACT | TXN_FLAG_INDEXED)))
            add_intent(run, &item);
        /* A COMMIT is the decision, so its locks have done their work. */
        if (prepares) add_lock_intent(run, &item, written_next);
    }
    if (in.failed || incarnations > TXN_PIECE_INCARNATIONS) return txn_malformed(run);
    if (version_log_is_on(view) && run->header.unfollowed_at != 0 &&
        run->header.unfollowed_at < view->counters->hold_epoch && !MUTATION("commit_passes_new_hold"))
        return txn_verdict(run, VERDICT_HOLDS_CHANGED, view->counters->hold_epoch);
    /* After VERDICT_MOVED, as no leader confirms the locks of another partition. */
    return run->header.flags & TXN_FLAG_LOCK_LOST ? txn_verdict(run, VERDICT_LOCK_LOST, 0) : ST_OK;
}

enum status txn_op_confirm(struct txn_run *run)
{
    struct bytes items = reader_bytes(&run->kv.body, reader_left(&run->kv.body));
    struct piece_summary piece = {0};
    if (!(run->header.flags & TXN_FLAG_PROMISE)) return survey(run, items, &piece);
    /* Its commit may have records elsewhere, so it must not wait for those of others. */
    enum status st = txn_piece_validate(run, items, &piece);
    return st == ST_LOCKED ? txn_verdict(run, VERDICT_BLOCKED, run->number) : st;
}

/* A field expires without a new version of its key. If one has expired since the coordinator changed its deadline, readers may have
 * seen it gone, and the commit must not bring it back. The version in the item's head is the coordinator's time. */
static enum status validate_deadlines(struct kv_run *kv, const struct kv_key *k, const struct txn_item *item,
                                      bool *out_conflict)
{
    struct reader in = reader_of(item->value);
    struct kv_head head;
    struct txn_element element;
    bool decoded = kv_head_decode(reader_lp(&in), &head);
    ASSERT(decoded);
    enum status st = ST_OK;
    while (st == ST_OK && !*out_conflict && txn_element_get(&in, &element))
        st = hash_deadline_passed(kv, k, element.name, hlc_ms(head.version), out_conflict);
    return st;
}

static enum status validate_key(struct txn_run *run, const struct txn_item *item, bool *out_conflict)
{
    struct kv_key k;
    enum status st = kv_open_stored(&run->kv, &k, item->key);
    if (st != ST_OK) return st;
    if (k.head.seal != 0) return txn_refuse(run, TXN_KEY_SALTED);
    bool exists = k.head.type != KV_NONE && !kv_head_expired(&k.head, run->kv.now_ms);
    if (item->kind == ITEM_VERSION || item->kind == ITEM_PATCH)
        *out_conflict = item->number != (exists ? k.head.version : 0);
    if (item->kind == ITEM_PATCH && !*out_conflict) return txn_patch_validate(run, item);
    if (item->kind == ITEM_EXISTS) *out_conflict = !exists;
    if (item->kind == ITEM_HEAD && item->number == 0 && hash_has_expired_fields(&run->kv, &k))
        return validate_deadlines(&run->kv, &k, item, out_conflict);
    if (item->kind == ITEM_INSERT && exists) {
        txn_verdict(run, VERDICT_EXISTS, 0);
        buf_put(&run->rest, item->key.p, MIN(item->key.n, TXN_KEY_SHOWN));
    }
    return ST_OK;
}

static enum status validate_item(struct txn_run *run, const struct txn_item *item)
{
    bool conflict = false;
    enum status st = ST_OK;
    if (item->kind == ITEM_RANGE && !MUTATION("txn_range_not_validated")) {
        struct intent rows = txn_range_rows(run, item->key, item->value);
        st = txn_range_changed(run, rows.lo, rows.hi, item->number, &conflict);
    } else if (item->kind == ITEM_UNCHANGED) {
        st = txn_key_changed(run, item->key, item->number, &conflict);
    } else if (!txn_item_is_range(item->kind) && item->kind != ITEM_LOCKED_KEY && item->kind != ITEM_JOURNAL) {
        st = validate_key(run, item, &conflict);
    }
    return st == ST_OK && conflict && !MUTATION("txn_validation_skipped") ? txn_verdict(run, VERDICT_CONFLICT, 0) : st;
}

/* For the planted bug that leaves a record without the intents of what it read. */
static void keep_write_intents_only(struct txn_run *run, struct bytes items)
{
    struct txn_item item;
    buf_clear(&run->intents.encoded);
    for (struct reader in = reader_of(items); txn_item_get(&in, &item);)
        if (txn_item_writes(item.kind)) add_intent(run, &item);
}

/* For an op with TXN_FLAG_BULK: reads ahead the heads of the piece's keys, or only of those that it writes. */
static enum status load_heads(struct heads_view *heads, struct bytes items, bool only_written)
{
    struct txn_item item;
    struct bytes last = {0};
    for (struct reader in = reader_of(items); txn_item_get(&in, &item);) {
        if (txn_item_is_range(item.kind) || item.kind == ITEM_JOURNAL || (only_written && !txn_item_writes(item.kind)))
            continue;
        if (txn_item_is_new_key(&item)) continue;
        if (last.p == NULL || !bytes_equal(last, item.key)) heads_view_add(heads, item.key);
        last = item.key;
    }
    return heads_view_load(heads);
}

static enum status validate_items(struct txn_run *run, struct bytes items)
{
    struct txn_item item, before = {0};
    enum status st = ST_OK;
    for (struct reader in = reader_of(items); txn_going(run, st) && txn_item_get(&in, &item); before = item) {
        bool adds_nothing = before.kind == ITEM_VERSION && (item.kind == ITEM_PUT || item.kind == ITEM_DELETE) &&
                            bytes_equal(before.key, item.key);
        if (!adds_nothing && !txn_item_is_new_key(&item)) st = validate_item(run, &item);
    }
    return st;
}

static enum status validate_in_bulk(struct txn_run *run, struct bytes items)
{
    struct heads_view heads;
    enum status st = ST_OK;
    if (run->header.flags & TXN_FLAG_SORTED) {
        struct buf *to_read = kv_temp(&run->kv);
        st = txn_sorted_items_to_read(run, items, to_read);
        items = buf_view(to_read);
    }
    if (st != ST_OK) return st;
    heads_view_init(&heads, run->kv.view, false);
    st = load_heads(&heads, items, false);
    run->kv.view = &heads.view;
    if (st == ST_OK) st = validate_items(run, items);
    run->kv.view = heads.base;
    heads_view_deinit(&heads);
    return st;
}

enum status txn_piece_validate(struct txn_run *run, struct bytes items, struct piece_summary *out)
{
    *out = (struct piece_summary){0};
    enum status st = survey(run, items, out);
    if (txn_going(run, st) && run->header.flags & TXN_FLAG_INDEXED && run->intents.count > 1)
        intents_simplify(&run->intents);
    if (txn_going(run, st)) st = txn_check_others(run, UINT64_MAX);
    if (txn_going(run, st)) st = (run->header.flags & TXN_FLAG_BULK ? validate_in_bulk : validate_items)(run, items);
    if (MUTATION("txn_read_intents_left_out")) keep_write_intents_only(run, items);
    return st;
}

/* ---- writing ---- */

void txn_piece_write_head(struct kv_run *kv, struct kv_key *k, const struct txn_item *item)
{
    struct op_view *view = kv->view;
    struct reader in = reader_of(item->value);
    struct kv_head head;
    struct txn_element element;
    bool decoded = kv_head_decode(reader_lp(&in), &head);
    ASSERT(decoded);
    if (!kv_is_inline(head.type)) {
        /* Changes to elements are validated with the key's version, so the key is as the coordinator saw it. */
        if (item->number == 0 && k->stored.type != head.type) return;
        head.incarnation = item->number != 0 ? kv_incarnation(kv) : k->stored.incarnation;
    }
    while (txn_element_get(&in, &element)) {
        buf_clear(&kv->row);
        row_element(&kv->row, view->table, &k->at, head.incarnation, element.name);
        if (element.deleted) view->del(view->ctx, buf_view(&kv->row));
        else view->put(view->ctx, buf_view(&kv->row), element.value);
    }
    (item->number == 0 ? kv_store_unwatched : kv_store)(kv, k, &head);
}

static void write_string(struct kv_run *kv, struct kv_key *k, const struct txn_item *item, uint64_t flags)
{
    if (txn_item_is_split(item, flags)) kv_set_wide_tuple(kv, k, item->value, kv_incarnation(kv));
    else kv_set_string(kv, k, item->value, NULL);
}

static enum status write_items(struct kv_run *kv, struct bytes items, uint64_t flags, struct history_writer *history)
{
    struct txn_item item;
    for (struct reader in = reader_of(items); txn_item_get(&in, &item);) {
        struct kv_key k;
        if (!txn_item_writes(item.kind)) continue;
        history->head_is_new = txn_item_is_new_key(&item);
        if (history->head_is_new) {
            if (!kv_place(kv, &k, item.key)) return ST_STALE;
            write_string(kv, &k, &item, flags);
            continue;
        }
        /* As stored: a key that has expired since it was validated is still the one that the transaction changed. */
        enum status st = item.kind == ITEM_PATCH ? txn_patch_apply(kv, &item, (flags & TXN_FLAG_TUPLES) != 0)
                                                 : kv_open_stored(kv, &k, item.key);
        if (st != ST_OK) return st;
        if (item.kind == ITEM_DELETE) kv_delete(kv, &k);
        else if (item.kind == ITEM_HEAD) txn_piece_write_head(kv, &k, &item);
        else if (item.kind != ITEM_PATCH) write_string(kv, &k, &item, flags);
    }
    return ST_OK;
}

static bool written_keys_ascend(struct bytes items)
{
    struct txn_item item;
    struct bytes last = {0};
    for (struct reader in = reader_of(items); txn_item_get(&in, &item);) {
        if (!txn_item_writes(item.kind)) continue;
        if (last.p != NULL && bytes_compare(last, item.key) >= 0) return false;
        last = item.key;
    }
    return true;
}

static void write_journal(struct txn_run *run, struct bytes items, hlc_t commit_ts)
{
    struct txn_item item;
    for (struct reader in = reader_of(items); txn_item_get(&in, &item);)
        if (item.kind == ITEM_JOURNAL)
            version_log_put_chunk(run->kv.view, commit_ts, run->header.attempt, (uint32_t)item.number, item.value);
}

static enum status apply_items(struct txn_run *run, struct bytes items, hlc_t commit_ts, uint64_t flags)
{
    struct op_view *base = run->kv.view, view = *base;
    struct history_writer writer;
    if (flags & TXN_FLAG_JOURNALED && version_log_is_on(base)) write_journal(run, items, commit_ts);
    view.commit_ts = commit_ts;
    run->kv.view = &view;
    bool keeps_history = view.keep_history;
    if (keeps_history) {
        history_writer_init(&writer, &view);
        writer.heads_once = flags & TXN_FLAG_NO_FEED && written_keys_ascend(items);
        writer.is_journaled = flags & TXN_FLAG_JOURNALED;
        writer.splits_tuples = flags & TXN_FLAG_TUPLES;
        run->kv.view = &writer.view;
    }
    enum status st = write_items(&run->kv, items, flags, &writer);
    run->kv.view = base;
    if (!keeps_history) return st;
    if (st == ST_OK) (flags & TXN_FLAG_NO_FEED ? history_writer_log_versions : history_writer_end)(&writer);
    if (writer.status != ST_OK) st = writer.status;
    history_writer_deinit(&writer);
    return st;
}

enum status txn_piece_apply(struct txn_run *run, struct bytes items, hlc_t commit_ts, uint64_t flags)
{
    struct heads_view heads;
    if (!(run->header.flags & TXN_FLAG_BULK)) return apply_items(run, items, commit_ts, flags);
    heads_view_init(&heads, run->kv.view, run->kv.view->keep_history);
    enum status st = load_heads(&heads, items, true);
    run->kv.view = &heads.view;
    if (st == ST_OK) st = apply_items(run, items, commit_ts, flags);
    run->kv.view = heads.base;
    heads_view_deinit(&heads);
    return st;
}
