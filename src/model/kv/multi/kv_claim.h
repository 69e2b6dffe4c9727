/* kv_claim.h - what the id of a ONCE holds in a merging multi table: the claims of the attempts to execute it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the id is a key with a crdt.h map, one field for each attempt, so it is replicated, repaired and handed over as any key.
 *             The replica that wrote a claim is its *holder*, and the only one that can execute it (src/router/multi/README.md).
 *
 *               HELD ──the holder, with the write──► MADE ──anybody, once a majority has the write──► EXECUTED
 *                ├─────the holder──────────────────► CLOSED
 *                └─────revoked by the holder, or withdrawn by its attempt
 *
 * Ownership:  a claim borrows from the value that it was read from.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_KV_CLAIM_H
#define CAIRN_MODEL_KV_CLAIM_H

#include "model/kv/multi/crdt.h"

#define KV_CLAIM_KEY_MAX 4096u /* the id has to stay a short string: long ones are never purged */

enum kv_claim_state { CLAIM_NONE, CLAIM_HELD, CLAIM_MADE, CLAIM_EXECUTED, CLAIM_CLOSED };

struct kv_claim {
    uint64_t attempt; /* random, not 0 */
    uint8_t state;
    uint64_t ttl_ms;     /* from dot.ts on */
    hlc_t ts;            /* MADE, EXECUTED: of the write … */
    struct bytes result; /* … what it answered */
    struct bytes key;    /* MADE: where it is */
    struct crdt_dot dot; /* set by reading; of HELD and MADE its actor is the holder */
};

/* An id, as one attempt sees it. */
struct kv_claims {
    struct kv_claim own;   /* the attempt's, if it is HELD */
    struct kv_claim other; /* of the rest the most advanced, then the newest */
    uint64_t expiry_ms;    /* of the last to expire; 0: there are none */
};
/* False: the value is something else than an id. */
bool kv_claims_read(struct bytes value, uint64_t attempt, struct kv_claims *out);

/* The change that writes a claim, or withdraws it (CLAIM_NONE). It points into `room`. */
struct crdt_change kv_claim_change(const struct kv_claim *claim, struct buf *room);
/* What the replica `actor` makes of such a change, given the id: up to two changes. A new claim revokes the one that the replica holds,
 * and is written only if no other is left. Returns how many. */
size_t kv_claim_admit(struct bytes value, uint64_t actor, const struct crdt_change *wanted, struct crdt_change out[2]);

#endif
