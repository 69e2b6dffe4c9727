/* resp_role.h - the site's role in Redis's words: a cluster that takes no writes is a replica.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A standby follows an archive and not a server, so it names no master. */
#ifndef CAIRN_WIRE_RESP_ROLE_H
#define CAIRN_WIRE_RESP_ROLE_H

#include "router/gate/gate_role.h"

static inline bool resp_is_master(const struct gate *g) { return gate_role(g) == CLUSTER_PRIMARY; }

/* The lines of INFO replication. */
static inline const char *resp_role_info(const struct gate *g)
{
    if (resp_is_master(g)) return "role:master\r\n";
    if (gate_role(g) == CLUSTER_STANDBY) return "role:slave\r\nmaster_link_status:up\r\nslave_read_only:1\r\n";
    return "role:slave\r\nmaster_link_status:down\r\nslave_read_only:1\r\n";
}

#endif
