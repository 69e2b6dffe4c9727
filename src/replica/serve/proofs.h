/* proofs.h - followers that keep asking how far their leader is, so that the first read after a pause stays in its region too.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the replica's shard. */
#ifndef CAIRN_REPLICA_SERVE_PROOFS_H
#define CAIRN_REPLICA_SERVE_PROOFS_H

struct replica;

enum proof_upkeep {
    PROOF_ON_DEMAND,
    PROOF_FOR_BOUNDED, /* twice a second */
    PROOF_FOR_GLOBAL,  /* see table/global.h */
};
void replica_want_proof(struct replica *r, enum proof_upkeep upkeep);

#endif
