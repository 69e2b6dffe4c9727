/* txn_intents.c - see txn_intents.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/txn/txn_intents.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/mutation.h"

void intent_put(struct intent intent, struct buf *out)
{
    buf_put_u8(out, (uint8_t)intent.mode);
    buf_put_lp(out, intent.lo);
    buf_put_lp(out, intent.hi);
}

void intents_add(struct intents *set, struct intent intent)
{
    intent_put(intent, &set->encoded);
    set->count++;
}

void intents_add_key(struct intents *set, const struct op_view *view, struct bytes key, enum intent_mode mode)
{
    uint8_t space[256];
    bool fits = 16 + 2 * key.n <=
                sizeof space; /* a row has at most 13 bytes besides the key's, each of which may be escaped */
    struct buf row = fits ? (struct buf){.p = space, .cap = sizeof space} : (struct buf){0};
    row_head(&row, view->table, view->by, key);
    intents_add(set, (struct intent){.mode = mode, .lo = buf_view(&row)});
    if (!fits) buf_deinit(&row);
}

static int compare_intents(const void *left, const void *right) { return intent_compare(left, right); }

struct intent *intents_decode_sorted(struct bytes encoded, size_t *out_count)
{
    struct intent one;
    size_t count = 0;
    for (struct reader in = reader_of(encoded); intent_get(&in, &one);) count++;
    struct intent *all = mem_alloc((count + 1) * sizeof *all);
    struct reader in = reader_of(encoded);
    bool sorted = true;
    for (size_t i = 0; i < count; i++) {
        intent_get(&in, &all[i]);
        sorted = sorted && (i == 0 || intent_compare(&all[i - 1], &all[i]) <= 0);
    }
    if (!sorted) qsort(all, count, sizeof *all, compare_intents);
    *out_count = count;
    return all;
}

/* Sorted intents are cut into groups where neighbours share fewer than this many bytes: the longest such length that makes no
 * more than count_max groups. Keys of different relations or slots then stay apart for as long as possible. */
static size_t grouping_prefix(const struct intent *all, size_t count, size_t count_max)
{
    enum { PREFIX_MAX = 128 };
    size_t cuts_at[PREFIX_MAX + 1] = {0}, groups = 1, prefix = 0;
    for (size_t i = 1; i < count; i++) cuts_at[MIN(bytes_common_prefix(all[i - 1].lo, all[i].lo), PREFIX_MAX)]++;
    while (prefix < PREFIX_MAX && groups + cuts_at[prefix] <= count_max) groups += cuts_at[prefix++];
    return prefix;
}

static void put_covering(const struct intent *group, size_t count, struct buf *out)
{
    struct intent cover = group[0];
    struct buf end = {0}, candidate = {0};
    for (size_t i = 0; count > 1 && i < count; i++) {
        cover.mode = MAX(cover.mode, group[i].mode);
        buf_clear(&candidate);
        buf_put_bytes(&candidate, group[i].hi.n != 0 ? group[i].hi : group[i].lo);
        if (group[i].hi.n == 0 && !MUTATION("txn_widened_intent_misses_last_key")) buf_put_u8(&candidate, 0);
        if (bytes_compare(buf_view(&candidate), buf_view(&end)) <= 0) continue;
        buf_clear(&end);
        buf_put_bytes(&end, buf_view(&candidate));
        cover.hi = buf_view(&end);
    }
    intent_put(cover, out);
    buf_deinit(&end);
    buf_deinit(&candidate);
}

static void condense_family(const struct intent *all, size_t count, size_t count_max, struct buf *out)
{
    size_t prefix = count > count_max ? grouping_prefix(all, count, count_max) : SIZE_MAX, groups = 0;
    for (size_t first = 0, end; first < count; first = end) {
        for (end = first + 1; end < count && bytes_common_prefix(all[end - 1].lo, all[end].lo) >= prefix;) end++;
        put_covering(all + first, end - first, out);
        groups++;
    }
    ASSERT(groups <= count_max); /* model/txn invariant 6 */
}

static bool is_lock(enum intent_mode mode) { return mode > INTENT_DELETE; }

void intents_condense(struct bytes encoded, size_t count_max, struct buf *out)
{
    size_t count, lock_count = 0, other_count = 0;
    ASSERT(count_max != 0);
    struct intent *all = intents_decode_sorted(encoded, &count), *locks = mem_alloc((count + 1) * sizeof *locks);
    for (size_t i = 0; i < count; i++) {
        if (is_lock(all[i].mode)) locks[lock_count++] = all[i];
        else all[other_count++] = all[i];
    }
    condense_family(all, other_count, count_max, out);
    condense_family(locks, lock_count, count_max, out);
    mem_free(locks);
    mem_free(all);
}

static bool writes(enum intent_mode mode) { return mode == INTENT_WRITE || mode == INTENT_DELETE; }

/* As those of a large commit's pieces are. */
static bool are_on_ascending_rows(struct bytes encoded)
{
    struct reader in = reader_of(encoded);
    struct intent last, next;
    for (bool has_one = intent_get(&in, &last); has_one && intent_get(&in, &next); last = next)
        if (intent_compare_rows(&last, &next) >= 0) return false;
    return true;
}

void intents_simplify(struct intents *set)
{
    size_t count;
    if (are_on_ascending_rows(buf_view(&set->encoded))) return;
    struct intent *all = intents_decode_sorted(buf_view(&set->encoded), &count);
    struct intents kept = {0};
    buf_reserve(&kept.encoded, set->encoded.n);
    for (size_t first = 0, end; first < count; first = end) {
        const struct intent *write = NULL; /* the strongest on these rows */
        for (end = first; end < count && (end == first || intent_compare_rows(&all[first], &all[end]) == 0); end++)
            if (writes(all[end].mode)) write = &all[end];
        if (write != NULL) intents_add(&kept, *write);
        for (size_t i = first; write == NULL && i < end; i++)
            if (i == first || all[i].mode != all[i - 1].mode) intents_add(&kept, all[i]);
    }
    mem_free(all);
    buf_deinit(&set->encoded);
    *set = kept;
}

/* The lock that an intent stands for, or that its write needs. */
static enum lock_mode lock_of(enum intent_mode mode)
{
    if (is_lock(mode)) return (enum lock_mode)(mode - INTENT_DELETE);
    return mode == INTENT_DELETE ? LOCK_EXCLUSIVE : mode == INTENT_WRITE ? LOCK_UPDATE : LOCK_NONE;
}

bool intent_mode_conflicts(enum intent_mode a, enum intent_mode b)
{
    enum intent_mode stronger = MAX(a, b), weaker = MIN(a, b);
    if (is_lock(stronger)) return lock_modes_conflict(lock_of(a), lock_of(b));
    return stronger == INTENT_DELETE || (stronger == INTENT_WRITE && weaker != INTENT_EXISTS);
}

bool intent_modes_conflict(enum intent_mode mode, uint8_t other_bits)
{
    for (enum intent_mode other = INTENT_EXISTS; other <= INTENT_LOCK_EXCLUSIVE; other++)
        if (other_bits & intent_bit(other) && intent_mode_conflicts(mode, other)) return true;
    return false;
}
