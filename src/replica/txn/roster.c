/* roster.c - see roster.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The list of owners is logged: pairs of owner u64 and time u64, in ascending order. A hand-over may log the parts too, in the order
 * of their keys: first key lp | timestamp u64 | owners lp. The first part begins at the empty key. */
#include "replica/txn/roster.h"

#include <stdlib.h>

#include "base/status.h"

#define PAIR_BYTES 16u
#define PARTS_MAX  8u /* beyond them, no lock counts */

struct part {
    struct bytes lo, hi; /* an empty hi: no end */
    hlc_t logged_at;
    struct bytes owners;
};

static void put_part(const struct part *part, struct buf *out)
{
    buf_put_lp(out, part->lo);
    buf_put_u64(out, part->logged_at);
    buf_put_lp(out, part->owners);
}

static bool get_part(struct reader *in, struct part *out)
{
    if (reader_left(in) == 0) return false;
    out->lo = reader_lp(in);
    out->logged_at = reader_u64(in);
    out->owners = reader_lp(in);
    if (in->failed) *out = (struct part){.logged_at = UINT64_MAX}; /* it allows nothing */
    struct reader next = *in;
    out->hi = reader_left(&next) != 0 ? reader_lp(&next) : BYTES_LIT("");
    return true;
}

static bool is_before(struct bytes key, struct bytes end) { return end.n == 0 || bytes_compare(key, end) < 0; }

static bool owners_ascend(struct bytes owners)
{
    for (size_t at = PAIR_BYTES; at + PAIR_BYTES <= owners.n; at += PAIR_BYTES)
        if (get_u64(owners.p + at - PAIR_BYTES) >= get_u64(owners.p + at)) return false;
    return true;
}

void roster_deinit(struct roster *roster) { buf_deinit(&roster->parts); }

void roster_copy(struct roster *to, const struct roster *from)
{
    ASSERT(to != from);
    roster_deinit(to);
    buf_put_bytes(&to->parts, buf_view(&from->parts));
}

static int compare_owners(const void *left, const void *right)
{
    return (get_u64(left) > get_u64(right)) - (get_u64(left) < get_u64(right));
}

void roster_owners_add(struct buf *owners, uint64_t owner, hlc_t valid_from)
{
    ASSERT(owner != 0 && valid_from != 0);
    buf_put_u64(owners, owner);
    buf_put_u64(owners, valid_from);
}

void roster_owners_sort(struct buf *owners)
{
    ASSERT(owners->n % PAIR_BYTES == 0);
    if (owners->n != 0) qsort(owners->p, owners->n / PAIR_BYTES, PAIR_BYTES, compare_owners);
    ASSERT(owners_ascend(buf_view(owners))); /* so each has one time, which part_allows finds */
}

void roster_set(struct roster *roster, hlc_t logged_at, struct bytes owners)
{
    roster_deinit(roster);
    put_part(&(struct part){.logged_at = logged_at, .owners = owners}, &roster->parts);
}

void roster_merge(struct roster *left, struct bytes boundary, const struct roster *right)
{
    struct buf merged = {0};
    struct part part;
    unsigned count = 0;
    ASSERT(left != right);
    for (struct reader in = reader_of(buf_view(&left->parts)); get_part(&in, &part) && is_before(part.lo, boundary);
         count++)
        put_part(&part, &merged);
    for (struct reader in = reader_of(buf_view(&right->parts)); get_part(&in, &part);) {
        if (!is_before(boundary, part.hi)) continue;
        if (bytes_compare(part.lo, boundary) < 0) part.lo = boundary;
        put_part(&part, &merged);
        count++;
    }
    if (left->parts.n == 0 || right->parts.n == 0 || count > PARTS_MAX) buf_deinit(&merged);
    roster_deinit(left);
    left->parts = merged;
}

static bool part_allows(const struct part *part, uint64_t owner, hlc_t since)
{
    uint8_t wanted[8];
    if (since >= part->logged_at) return true;
    if (part->owners.n == 0) return false;
    put_u64(wanted, owner);
    const uint8_t *pair = bsearch(wanted, part->owners.p, part->owners.n / PAIR_BYTES, PAIR_BYTES, compare_owners);
    return pair != NULL && since >= get_u64(pair + sizeof wanted);
}

bool roster_allows(const struct roster *roster, uint64_t owner, struct bytes lo, struct bytes hi, hlc_t since)
{
    struct part part;
    for (struct reader in = reader_of(buf_view(&roster->parts)); get_part(&in, &part);)
        if (is_before(lo, part.hi) && is_before(part.lo, hi) && !part_allows(&part, owner, since)) return false;
    return roster->parts.n != 0;
}
