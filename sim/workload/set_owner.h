/* set_owner.h - a set that one client has to itself: what it asks, and whether the answers can be.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   SADD, SREM, SPOP, DEL, SISMEMBER, SCARD and SMEMBERS of one key. Nobody else touches it, so each answer is known, but for
 *            members whose command had no certain end: they may be there or not, for ever, and others take their place. After such a
 *            SPOP or DEL, which may still come and take any, the client goes on with another key.
 * Use:       set_owner_next, then one of set_owner_answer and set_owner_unsure, or neither: then nothing was done.
 * Ownership: the caller's memory; nothing to release. */
#ifndef CAIRN_SIM_SET_OWNER_H
#define CAIRN_SIM_SET_OWNER_H

#include "base/bytes.h"
#include "base/hash.h"

#define SET_OWNER_MEMBERS 8u

enum set_command { SET_ADD, SET_REMOVE, SET_HAS, SET_COUNT, SET_ALL, SET_POP, SET_DELETE, SET_COMMANDS };

struct set_owner {
    uint32_t generations[SET_OWNER_MEMBERS]; /* member i is called "i-generation" */
    uint32_t number;                         /* of the set; it is called key-number */
    uint32_t strays;                         /* members of former generations that may be there */
    uint8_t present;                         /* a bit for each member */
    uint8_t asked;                           /* … that the command names */
    uint8_t command;
};

/* The next command without its end, such as `SADD key 1-0 4-2`. */
void set_owner_next(struct set_owner *s, struct rng *rng, const char *key, struct buf *out);
/* number: of a number; names, count: of a text (one, or none if it is nil) or a list. NULL: the answer is right, else what is not. */
const char *set_owner_answer(struct set_owner *s, int64_t number, const struct bytes *names, size_t count);
void set_owner_unsure(struct set_owner *s);

#endif
