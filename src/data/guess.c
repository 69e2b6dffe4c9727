/* guess.c - what a shard remembers of the keys that programs read: for each program and shape of key, whether it was absent.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A shard remembers, for each script and each shape of key (the key without its words that have digits), whether it was
 * absent. After 16 times in a row, a transaction that has written takes it for absent. After a wrong guess the
 * transaction runs again without guessing, and that shape needs twice as many. */
#include "data/guess.h"

#include <ctype.h>

#include "base/hash.h"
#include "base/mem.h"

#define HABITS        1024u
#define SHAPE_BYTES   256u /* of a key that count */
#define ABSENT_ENOUGH 16u /* reads in a row. It doubles with each wrong guess, so those stay rare however keys behave */
#define DOUBLINGS_MAX 20u

struct habit {
    uint64_t shape;
    uint32_t absent;
    uint32_t doublings;
};

struct key_habits {
    struct habit at[HABITS];
};

/* The shape of a key leaves out the words that have a digit: "queue:17:lock" and "queue:18:lock" have the same. */
static uint64_t shape_of(uint64_t program, struct bytes key)
{
    uint8_t kept[SHAPE_BYTES];
    size_t size = 0, word_at = 0;
    bool has_digit = false;
    for (size_t i = 0; i < MIN(key.n, (size_t)SHAPE_BYTES); i++) {
        if (isdigit(key.p[i])) {
            has_digit = true;
            size = word_at;
        } else if (!isalpha(key.p[i])) {
            kept[size++] = key.p[i];
            has_digit = false;
            word_at = size;
        } else if (!has_digit) {
            kept[size++] = key.p[i];
        }
    }
    return hash64(bytes_of(kept, size), program);
}

static bool is_settled(const struct habit *habit) { return habit->absent >= ABSENT_ENOUGH << habit->doublings; }

bool habits_expect_absent(const struct key_habits *h, uint64_t program, struct bytes key)
{
    if (h == NULL) return false;
    uint64_t shape = shape_of(program, key);
    return h->at[shape % HABITS].shape == shape && is_settled(&h->at[shape % HABITS]);
}

void habits_note(struct key_habits **h, uint64_t program, struct bytes key, bool found)
{
    uint64_t shape = shape_of(program, key);
    if (*h == NULL) *h = mem_zalloc(sizeof **h);
    struct habit *habit = &(*h)->at[shape % HABITS];
    if (habit->shape != shape) *habit = (struct habit){shape};
    if (found && is_settled(habit) && habit->doublings < DOUBLINGS_MAX) habit->doublings++;
    if (found) habit->absent = 0;
    else if (!is_settled(habit)) habit->absent++;
}
