/* tails.h - knows where rising keys are being added, so that a new one costs no read of the engine. Only the row cache uses it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an insert must find its key absent, on every replica, and the engine needs a filter of each level for that. Serial ids
 *            and keys that begin with a time always lie above all others of their *group*, the keys with the same first bytes. A *tail*
 *            is the end of a group in which every row is in the row cache's table, so what the table lacks there does not exist.
 *            A tail also grows downwards where keys in any order are missed, so it may come to hold all of a set or a hash.
 * Contract:  the owner reports each row that leaves its table, or reaches the engine without passing through it.
 * Bound:     TAILS_MAX groups, and no allocation. All zero is empty.
 * Threading: one thread. */
#ifndef CAIRN_STORE_TAILS_H
#define CAIRN_STORE_TAILS_H

#include "base/bytes.h"

enum {
    TAIL_GROUP_BYTES = 13, /* a row's table, slot and space, and the id of an SQL table or index */
    TAIL_KEY_BYTES_MAX = 61,
    TAILS_MAX = 128,
};

struct tail {
    uint8_t key[TAIL_KEY_BYTES_MAX]; /* the tail lies above it; of a candidate, the highest absent key */
    uint8_t key_n;                   /* 0: the place is free */
    uint8_t score;                   /* of a candidate: rising keys raise it, and others lower it */
    uint8_t misses;                  /* of a candidate: absent keys of its group */
};

struct tails {
    struct tail known[TAILS_MAX], candidates[TAILS_MAX]; /* by the hash of the group */
    bool has_known;
};

bool tails_cover(const struct tails *t, struct bytes key);

enum tail_hint {
    TAIL_NO_HINT,
    TAIL_MAY_BEGIN, /* keys have been rising to this one. If the engine has no higher one in its group, call tails_begin */
    TAIL_MAY_GROW, /* many keys of the group were absent. If the table has the rows below tails_start too, call tails_begin */
};
enum tail_hint tails_note_absent(struct tails *t, struct bytes key); /* the engine lacks this key */
struct bytes tails_start(const struct tails *t,
                         struct bytes key); /* of the tail of the key's group; empty: it has none */
void tails_begin(struct tails *t, struct bytes key);
struct bytes tails_group_end(struct bytes key, uint8_t space[TAIL_GROUP_BYTES]); /* empty: it has none */

void tails_forget_row(struct tails *t, struct bytes key);
void tails_forget(struct tails *t, struct bytes lo, struct bytes hi); /* an empty hi has no end */

#endif
