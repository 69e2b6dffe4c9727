/* near.h - follower reads.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_NEAR_H
#define CAIRN_REPLICA_NEAR_H

#include "replica/host/host.h"

/* Invariant: both kinds of list have only the current state of open replicas. */
struct host_nears {
    struct list asking;         /* replicas that ask their leaders how far they are */
    struct list kept_proofs[2]; /* those that do so unasked, by enum proof_upkeep less one */
    uint64_t kept_proofs_due_ns[2];
};
const char *nears_check(const struct host *h);

bool near_serves(const struct replica *r, const struct consistency *c); /* without the leader's lease? */
bool near_waits(const struct level *l);                                 /* for an answer of its leader */
bool near_allows(struct replica *r, struct consistency *c, uint64_t now);
bool near_holds(const struct replica *r, const struct replica_request *q);
enum status near_submit(struct replica *r, struct replica_request *q);
void near_on_question(struct host *h, const struct mesh_frame *f);
void near_on_answer(struct host *h, const struct mesh_frame *f);
void near_turn(struct host *h);                                  /* sends the questions of this turn */
uint64_t near_tick(struct host *h, uint64_t now);                /* returns when the next question is due */
void near_note_loaded(struct replica *r, const struct entry *e); /* from its log, while it is opened */
void near_free(struct replica *r);                               /* forgets what was proved, too */

#endif
