/* follow.h - the node that each database's leader should be on, for the sake of its clients.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a leader reports the node that has lately sent most of its requests (replica/load/demand.h), and a new leader knows
 *             nothing at first. So the metadata leader remembers the choice, and puts it in the place of the reported one.
 * Invariants: 1. After a leader was sent to a node, it is sent to no other for FOLLOW_REST_NS.
 *             2. A choice lasts for FOLLOW_REST_NS after the first report that does not name it. Until then the balancer leaves the leader alone.
 *             A new metadata leader begins without choices, which can cost one early transfer.
 * Bounds:     one entry for each partition with a choice. All zero is empty.
 * Threading:  one owner; pure. */
#ifndef CAIRN_CLUSTER_FOLLOW_H
#define CAIRN_CLUSTER_FOLLOW_H

#include "cluster/control/leads.h"

#define FOLLOW_REST_NS (60 * NS_PER_S)

struct follow {
    struct map choices; /* by partition id */
};

void follow_deinit(struct follow *f);
void follow_hear(struct follow *f, struct plan_report *report, uint64_t now_ns); /* changes its clients_node */
/* Takes the choices that have ended out of the reports. True: there were some. */
bool follow_tick(struct follow *f, struct leads *reports, uint64_t now_ns);

#endif
