/* scrub.h - the comparison of the replicas of a partition.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_SCRUB_H
#define CAIRN_REPLICA_SCRUB_H

#include "replica/host/host.h"
#include "replica/repair/scrub_verdict.h"

/* Invariant: the reports are all of the awaited scrub, and each is from another replica. */
struct replica_scrub {
    uint64_t at_ns;               /* when the next one is due */
    uint64_t index;               /* of the scrub whose reports or verdict it awaits; 0: none */
    struct scrub_report *reports; /* NULL: none */
    uint16_t count;
    bool is_wanted;     /* as the leader, it does not wait for at_ns */
    uint8_t round_bits; /* the bits of the round's length in ns when at_ns was set; 0: it never was */
};
const char *scrub_check(const struct replica *r);

void scrub_send(struct host *h, store_addr_t to_store, struct replica *r, uint64_t to, const struct scrub_report *p,
                uint8_t verdict);
bool scrub_apply(struct replica *r, const struct entry *e); /* false: not now, the entry stays to be applied */
void scrub_on_frame(struct host *h, const struct mesh_frame *f);
void scrub_tick(struct replica *r);
bool scrub_counts_keys(const struct replica *r); /* counters.keys must be the number of its heads */
void scrub_note_copied_rows(struct replica *r);  /* it has got rows that no scrub has confirmed */

#endif
