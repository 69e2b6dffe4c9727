/* stuck.h - logs what a leader waits for when it has long applied nothing, since all clients of its partition then wait too.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_REPLICA_APPLY_STUCK_H
#define CAIRN_REPLICA_APPLY_STUCK_H

#include <stdint.h>

struct replica;

struct stuck {
    uint64_t index, since_ns; /* the entry that has been the next to apply since then */
    uint64_t report_ns;       /* when the wait is logged next */
};

void stuck_tick(struct replica *r, uint64_t now_ns);
/* What the entry that the replica runs in parts waits for; NULL: nothing but its next turn. In replica_apply.c. */
const char *long_run_obstacle(const struct replica *r);

#endif
