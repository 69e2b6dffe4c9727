/* txn_intent_tree.c - see txn_intent_tree.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Intents live for milliseconds, so leaves are never merged. A leaf goes when no intent begins in it any more, and the leaf before
 * it then covers its rows. Whatever ranges it still had began earlier, so that leaf has them already. */
#include "model/txn/txn_intent_tree.h"

#include "base/buf_array.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/txn/txn_directory.h"

#define SLOT_BYTES   8u /* of a leaf in the root */
#define HOLDER_BYTES 16u
#define NUMBERS_MAX  (1u << 20) /* more leaves than a tree within its limits has */

struct entry {
    struct intent intent;
    struct bytes holders;
};

static inline bool entry_get(struct reader *in, struct entry *out)
{
    if (!intent_get(in, &out->intent)) return false;
    out->holders = reader_lp(in);
    return !in->failed;
}

static void entry_put(const struct entry *entry, struct buf *out)
{
    intent_put(entry->intent, out);
    buf_put_lp(out, entry->holders);
}

/* ---- going to the leaves that some intents overlap ---- */

struct cursor {
    struct op_view *view;
    struct buf root; /* a copy */
    uint32_t leaves;
    struct intent *all;
    size_t count, next;
    uint32_t at;     /* the place of the leaf at hand in the root */
    struct buf here; /* struct intent: those that overlap it, in order */
};

static uint32_t number_at(const struct cursor *c, uint32_t at) { return get_u32(c->root.p + (size_t)at * SLOT_BYTES); }

static struct bytes separator_at(const struct cursor *c, uint32_t at)
{
    const uint8_t *slot = c->root.p + (size_t)at * SLOT_BYTES;
    size_t text_at = (size_t)c->leaves * SLOT_BYTES;
    size_t end = MIN(get_u32(slot + 4), c->root.n - text_at), begin = at != 0 ? MIN(get_u32(slot - 4), end) : end;
    return bytes_of(c->root.p + text_at + begin, end - begin);
}

/* An empty tree is opened as one with an empty leaf. */
static enum status cursor_open(struct cursor *c, struct op_view *view, const struct intent_tree *tree,
                               struct bytes intents)
{
    struct bytes root = BYTES_LIT("\0\0\0\0\0\0\0\0");
    *c = (struct cursor){.view = view, .leaves = MAX(tree->leaves, 1u)};
    enum status st = tree->leaves != 0 ? txn_index_get(view, INDEX_ROOT, 0, &root) : ST_OK;
    if (st != ST_OK) return st;
    if (root.n < (size_t)c->leaves * SLOT_BYTES) return ST_CORRUPT;
    buf_put_bytes(&c->root, root);
    c->all = intents_decode_sorted(intents, &c->count);
    return ST_OK;
}

static void cursor_close(struct cursor *c)
{
    buf_deinit(&c->root);
    buf_deinit(&c->here);
    mem_free(c->all);
}

/* The place of the leaf that covers a row. It is not before `first`. */
static uint32_t place_of_row(const struct cursor *c, uint32_t first, struct bytes row)
{
    for (uint32_t end = c->leaves; first + 1 < end;) {
        uint32_t middle = first + (end - first) / 2;
        if (bytes_compare(separator_at(c, middle), row) <= 0) first = middle;
        else end = middle;
    }
    return first;
}

static bool reaches(const struct intent *intent, struct bytes separator)
{
    return intent->hi.n != 0 && bytes_compare(separator, intent->hi) < 0;
}

static bool cursor_next(struct cursor *c)
{
    struct intent *here = BUF_ITEMS(c->here, struct intent);
    size_t kept = 0;
    for (size_t i = 0; c->at + 1 < c->leaves && i < BUF_COUNT(c->here, struct intent); i++)
        if (here[i].hi.n != 0 && reaches(&here[i], separator_at(c, c->at + 1))) here[kept++] = here[i];
    c->here.n = kept * sizeof *here;
    if (kept == 0 && c->next == c->count) return false;
    c->at = kept != 0 ? c->at + 1 : place_of_row(c, c->at, c->all[c->next].lo);
    size_t end = c->at + 1 < c->leaves ? c->next + (kept == 0) : c->count;
    while (end < c->count && bytes_compare(c->all[end].lo, separator_at(c, c->at + 1)) < 0) end++;
    buf_put(&c->here, c->all + c->next, (end - c->next) * sizeof *here);
    c->next = end;
    return true;
}

static enum status read_leaf(const struct cursor *c, struct bytes *out)
{
    return txn_index_get(c->view, INDEX_LEAF, number_at(c, c->at), out);
}

/* ---- conflicts ---- */

struct conflict {
    struct intent_holder holder;
    enum intent_mode mode;
};

static bool conflicts_with(const struct intent *theirs, const struct intent *ours, const struct intent *end)
{
    for (; ours < end && intent_ends_after(theirs, ours->lo); ours++)
        if (intent_mode_conflicts(ours->mode, theirs->mode) && intent_ends_after(ours, theirs->lo)) return true;
    return false;
}

static enum status list_conflicts(const struct cursor *c, struct bytes leaf, struct buf *out)
{
    const struct intent *ours = BUF_ITEMS(c->here, struct intent), *end = ours + BUF_COUNT(c->here, struct intent);
    struct reader in = reader_of(leaf);
    for (struct entry theirs; ours < end && entry_get(&in, &theirs);) {
        if (!intent_ends_after(&theirs.intent, ours->lo)) continue;
        while (ours < end && !intent_ends_after(ours, theirs.intent.lo)) ours++;
        if (!conflicts_with(&theirs.intent, ours, end)) continue;
        for (struct reader holders = reader_of(theirs.holders); reader_left(&holders) >= HOLDER_BYTES;) {
            struct conflict conflict = {.holder.attempt = reader_u64(&holders), .mode = theirs.intent.mode};
            conflict.holder.prepare_ts = reader_u64(&holders);
            buf_put(out, &conflict, sizeof conflict);
        }
    }
    return in.failed ? ST_CORRUPT : ST_OK;
}

static enum status charge(struct op_view *view, uint64_t cost)
{
    if (view->budget == NULL) return ST_OK;
    if (cost > *view->budget) return ST_TOO_LARGE;
    *view->budget -= cost;
    return ST_OK;
}

enum status intent_tree_find_conflicts(struct op_view *view, const struct intent_tree *tree, struct bytes intents,
                                       enum status (*each)(void *ctx, struct intent_holder holder,
                                                           enum intent_mode mode),
                                       void *ctx)
{
    struct cursor c;
    struct buf conflicts = {0};
    if (tree->leaves == 0 || intents.n == 0) return ST_OK;
    enum status st = cursor_open(&c, view, tree, intents);
    for (bool is_first = true; st == ST_OK && cursor_next(&c); is_first = false) {
        struct bytes leaf;
        buf_clear(&conflicts);
        st = read_leaf(&c, &leaf);
        if (st == ST_OK && !is_first) st = charge(view, leaf.n + c.here.n);
        if (st == ST_OK) st = list_conflicts(&c, leaf, &conflicts);
        for (size_t i = 0; st == ST_OK && i < BUF_COUNT(conflicts, struct conflict); i++) {
            const struct conflict *conflict = &BUF_ITEMS(conflicts, struct conflict)[i];
            st = each(ctx, conflict->holder, conflict->mode);
        }
    }
    buf_deinit(&conflicts);
    cursor_close(&c);
    return st;
}

/* ---- changes ---- */

struct change {
    struct cursor cursor;
    struct intent_tree *tree;
    struct intent_holder holder;
    bool adds;
    size_t leaf_bytes;
    struct buf leaf, holders; /* as they will be */
    /* The new root. It is made only if leaves come or go, and has the old one's leaves before the place `copied`. */
    bool has_new_root;
    uint32_t copied;
    struct buf slots, separators;
    struct buf is_taken; /* a byte for each number of a leaf */
    size_t first_free;
};

static void add_slot(struct change *ch, uint32_t number, struct bytes separator)
{
    if (ch->slots.n != 0) buf_put_bytes(&ch->separators, separator);
    buf_put_u32(&ch->slots, number);
    buf_put_u32(&ch->slots, (uint32_t)ch->separators.n);
}

static void copy_slots(struct change *ch, uint32_t end)
{
    ch->has_new_root = true;
    for (; ch->copied < end; ch->copied++)
        add_slot(ch, number_at(&ch->cursor, ch->copied), separator_at(&ch->cursor, ch->copied));
}

static void mark_taken(struct buf *is_taken, size_t number)
{
    while (is_taken->n <= number) buf_put_u8(is_taken, false);
    is_taken->p[number] = true;
}

static uint32_t take_number(struct change *ch)
{
    for (uint32_t at = 0, end = ch->is_taken.n == 0 ? ch->cursor.leaves : 0; at < end; at++)
        mark_taken(&ch->is_taken, MIN(number_at(&ch->cursor, at), NUMBERS_MAX));
    while (ch->first_free < ch->is_taken.n && ch->is_taken.p[ch->first_free]) ch->first_free++;
    mark_taken(&ch->is_taken, ch->first_free);
    return (uint32_t)ch->first_free;
}

static void write_leaf(struct change *ch, uint32_t number, struct bytes leaf)
{
    txn_index_put(ch->cursor.view, INDEX_LEAF, number, leaf);
    ch->tree->bytes += leaf.n;
}

/* Appends an intent with the holders that it will have, if any. */
static void change_entry(struct change *ch, struct entry entry)
{
    buf_clear(&ch->holders);
    if (ch->adds) {
        buf_put_bytes(&ch->holders, entry.holders);
        buf_put_u64(&ch->holders, ch->holder.attempt);
        buf_put_u64(&ch->holders, ch->holder.prepare_ts);
    }
    for (size_t at = 0; !ch->adds && at + HOLDER_BYTES <= entry.holders.n; at += HOLDER_BYTES)
        if (get_u64(entry.holders.p + at) != ch->holder.attempt && !MUTATION("txn_shared_intent_goes_with_one_holder"))
            buf_put(&ch->holders, entry.holders.p + at, HOLDER_BYTES);
    entry.holders = buf_view(&ch->holders);
    if (entry.holders.n != 0) entry_put(&entry, &ch->leaf);
}

/* Makes ch->leaf. The entries between the changed ones are copied as they are. */
static enum status merge(struct change *ch, struct bytes leaf)
{
    const struct intent *here = BUF_ITEMS(ch->cursor.here, struct intent);
    struct reader in = reader_of(leaf);
    struct entry theirs;
    size_t copied = 0, theirs_at = 0;
    bool has_theirs = entry_get(&in, &theirs);
    buf_clear(&ch->leaf);
    for (size_t i = 0; i < BUF_COUNT(ch->cursor.here, struct intent); i++) {
        int order = 1;
        if (i != 0 && intent_compare(&here[i - 1], &here[i]) == 0) continue;
        while (has_theirs && (order = intent_compare(&theirs.intent, &here[i])) < 0) {
            theirs_at = leaf.n - reader_left(&in);
            has_theirs = entry_get(&in, &theirs);
        }
        buf_put(&ch->leaf, leaf.p + copied, theirs_at - copied);
        change_entry(ch, order == 0 ? theirs : (struct entry){here[i]});
        if (order == 0) {
            theirs_at = leaf.n - reader_left(&in);
            has_theirs = entry_get(&in, &theirs);
        }
        copied = theirs_at;
    }
    buf_put(&ch->leaf, leaf.p + copied, leaf.n - copied);
    return in.failed ? ST_CORRUPT : ST_OK;
}

/* Leaves in `part` only the ranges that reach the next leaf. */
static void carry_ranges(struct buf *part, struct bytes separator)
{
    struct buf carried = {0};
    struct entry entry;
    for (struct reader in = reader_of(buf_view(part)); entry_get(&in, &entry);)
        if (reaches(&entry.intent, separator) && !MUTATION("txn_split_leaf_loses_ranges")) entry_put(&entry, &carried);
    buf_deinit(part);
    *part = carried;
}

/* Writes ch->leaf as leaves that are half full. A leaf is cut off only if it has at least as many bytes of its own as it has of
 * ranges that began earlier, so the copies of ranges at most double a tree. */
static void split(struct change *ch)
{
    struct bytes separator = separator_at(&ch->cursor, ch->cursor.at), last = {0};
    uint32_t number = number_at(&ch->cursor, ch->cursor.at);
    struct reader in = reader_of(buf_view(&ch->leaf));
    struct buf part = {0};
    struct entry entry;
    size_t own = 0;
    for (const uint8_t *at = in.p; entry_get(&in, &entry); at = in.p, last = entry.intent.lo) {
        struct bytes lo = entry.intent.lo;
        if (own >= MAX(ch->leaf_bytes / 2, part.n - own) && (size_t)(in.end - at) >= ch->leaf_bytes / 4 &&
            !bytes_equal(lo, last)) {
            write_leaf(ch, number, buf_view(&part));
            separator = bytes_of(lo.p, bytes_common_prefix(last, lo) + 1);
            number = take_number(ch);
            copy_slots(ch, ch->cursor.at + 1);
            add_slot(ch, number, separator);
            carry_ranges(&part, separator);
            own = 0;
        }
        buf_put(&part, at, (size_t)(in.p - at));
        if (own != 0 || bytes_compare(lo, separator) >= 0) own += (size_t)(in.p - at);
    }
    write_leaf(ch, number, buf_view(&part));
    buf_deinit(&part);
}

static bool has_own_intent(struct bytes leaf, struct bytes separator)
{
    struct entry entry;
    for (struct reader in = reader_of(leaf); entry_get(&in, &entry);)
        if (bytes_compare(entry.intent.lo, separator) >= 0) return true;
    return false;
}

static enum status change_leaf(struct change *ch)
{
    const struct cursor *c = &ch->cursor;
    struct bytes leaf = BYTES_LIT("");
    enum status st = ch->tree->leaves != 0 ? read_leaf(c, &leaf) : ST_OK;
    if (st == ST_OK) st = merge(ch, leaf);
    if (st != ST_OK) return st;
    ch->tree->bytes -= leaf.n;
    if (ch->adds && ch->leaf.n > ch->leaf_bytes) {
        split(ch);
    } else if (ch->adds || has_own_intent(buf_view(&ch->leaf), separator_at(c, c->at))) {
        write_leaf(ch, number_at(c, c->at), buf_view(&ch->leaf));
    } else {
        write_leaf(ch, number_at(c, c->at), (struct bytes){0});
        copy_slots(ch, c->at);
        ch->copied++;
    }
    return ST_OK;
}

static enum status change_tree(struct change *ch)
{
    enum status st = ST_OK;
    while (st == ST_OK && cursor_next(&ch->cursor)) st = change_leaf(ch);
    if (st != ST_OK || (!ch->has_new_root && ch->tree->leaves != 0)) return st;
    copy_slots(ch, ch->cursor.leaves);
    ch->tree->leaves = (uint32_t)(ch->slots.n / SLOT_BYTES);
    ASSERT((ch->tree->leaves == 0) == (ch->tree->bytes == 0));
    buf_put_bytes(&ch->slots, buf_view(&ch->separators));
    txn_index_put(ch->cursor.view, INDEX_ROOT, 0, buf_view(&ch->slots));
    return ST_OK;
}

static void change_deinit(struct change *ch)
{
    cursor_close(&ch->cursor);
    buf_deinit(&ch->leaf);
    buf_deinit(&ch->holders);
    buf_deinit(&ch->slots);
    buf_deinit(&ch->separators);
    buf_deinit(&ch->is_taken);
}

/* About how many bytes the cursor's intents would add to the leaves. */
static uint64_t bytes_needed(const struct cursor *c)
{
    uint64_t bytes = 0;
    for (const struct intent *intent = c->all; intent < c->all + c->count; intent++) {
        uint32_t first = intent->hi.n != 0 ? place_of_row(c, 0, intent->lo) : 0;
        uint32_t last = intent->hi.n != 0 ? place_of_row(c, first, intent->hi) : 0;
        bytes += (4 + intent->lo.n + intent->hi.n + HOLDER_BYTES) * (1 + last - first);
    }
    return bytes;
}

enum status intent_tree_add(struct op_view *view, struct intent_tree *tree, struct bytes intents,
                            struct intent_holder holder, const struct intent_tree_limits *limits, bool *out_added)
{
    struct change ch = {.tree = tree, .holder = holder, .adds = true, .leaf_bytes = limits->leaf_bytes};
    ASSERT(intents.n != 0);
    enum status st = cursor_open(&ch.cursor, view, tree, intents);
    *out_added = st == ST_OK && tree->bytes + bytes_needed(&ch.cursor) <= limits->bytes;
    if (*out_added) st = change_tree(&ch);
    change_deinit(&ch);
    return st;
}

enum status intent_tree_remove(struct op_view *view, struct intent_tree *tree, struct bytes intents, uint64_t attempt)
{
    struct change ch = {.tree = tree, .holder.attempt = attempt};
    if (tree->leaves == 0) return MUTATION("txn_shared_intent_goes_with_one_holder") ? ST_OK : ST_CORRUPT;
    enum status st = cursor_open(&ch.cursor, view, tree, intents);
    if (st == ST_OK) st = change_tree(&ch);
    change_deinit(&ch);
    return st;
}
