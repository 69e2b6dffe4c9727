/* tails.c - see tails.h. Giving up a tail, or the start of one, is always right.
 * SPDX-License-Identifier: Apache-2.0 */
#include "store/rows/tails.h"

#include "base/hash.h"
#include "base/status.h"

/* Keys from many nodes arrive somewhat out of order, so one in five may be a new highest. Random keys soon are none. */
enum { SCORE_OF_RISE = 4, SCORE_NEEDED = 128, MISSES_NEEDED = 64 };

static size_t place_of(struct bytes key) { return hash64(bytes_of(key.p, TAIL_GROUP_BYTES), 0) % TAILS_MAX; }
static struct bytes key_of(const struct tail *tail) { return bytes_of(tail->key, tail->key_n); }

static bool has_group_of(const struct tail *tail, struct bytes key)
{
    return tail->key_n != 0 && memcmp(tail->key, key.p, TAIL_GROUP_BYTES) == 0;
}

/* A key that is too long frees the place. */
static void set_key(struct tail *tail, struct bytes key)
{
    ASSERT(key.n >= TAIL_GROUP_BYTES);
    tail->key_n = key.n <= TAIL_KEY_BYTES_MAX ? (uint8_t)key.n : 0;
    memcpy(tail->key, key.p, tail->key_n);
}

bool tails_cover(const struct tails *t, struct bytes key)
{
    if (!t->has_known || key.n < TAIL_GROUP_BYTES) return false;
    const struct tail *tail = &t->known[place_of(key)];
    return has_group_of(tail, key) && bytes_compare(key, key_of(tail)) > 0;
}

enum tail_hint tails_note_absent(struct tails *t, struct bytes key)
{
    if (key.n < TAIL_GROUP_BYTES) return TAIL_NO_HINT;
    struct tail *candidate = &t->candidates[place_of(key)];
    bool is_same = has_group_of(candidate, key), rises = is_same && bytes_compare(key, key_of(candidate)) > 0;
    if (is_same && ++candidate->misses == MISSES_NEEDED) {
        candidate->misses = 0;
        return TAIL_MAY_GROW;
    }
    if (!rises && candidate->score != 0) {
        candidate->score--;
        return TAIL_NO_HINT;
    }
    if (!is_same) candidate->misses = 0;
    set_key(candidate, key);
    candidate->score += SCORE_OF_RISE;
    if (candidate->score < SCORE_NEEDED) return TAIL_NO_HINT;
    candidate->score = candidate->misses = 0;
    return candidate->key_n != 0 ? TAIL_MAY_BEGIN : TAIL_NO_HINT;
}

struct bytes tails_start(const struct tails *t, struct bytes key)
{
    const struct tail *tail = &t->known[place_of(key)];
    return has_group_of(tail, key) ? key_of(tail) : (struct bytes){0};
}

void tails_begin(struct tails *t, struct bytes key)
{
    set_key(&t->known[place_of(key)], key);
    t->has_known = true;
}

struct bytes tails_group_end(struct bytes key, uint8_t space[TAIL_GROUP_BYTES])
{
    size_t n = TAIL_GROUP_BYTES;
    memcpy(space, key.p, n);
    while (n != 0 && ++space[n - 1] == 0) n--;
    return bytes_of(space, n);
}

void tails_forget_row(struct tails *t, struct bytes key)
{
    if (tails_cover(t, key)) set_key(&t->known[place_of(key)], key);
}

void tails_forget(struct tails *t, struct bytes lo, struct bytes hi)
{
    struct bytes first_group = bytes_of(lo.p, MIN(lo.n, (size_t)TAIL_GROUP_BYTES));
    for (struct tail *tail = t->known; t->has_known && tail < t->known + TAILS_MAX; tail++)
        if (bytes_compare(first_group, bytes_of(tail->key, TAIL_GROUP_BYTES)) <= 0 &&
            (hi.n == 0 || bytes_compare(key_of(tail), hi) < 0))
            tail->key_n = 0;
}
