/* host_configure.h - changes the limits of a store while it runs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_HOST_CONFIGURE_H
#define CAIRN_REPLICA_HOST_CONFIGURE_H

#include "replica/host/host.h"

/* Takes split_bytes and scrub_ns, and reads no other limit. */
void host_configure(struct host *h, const struct host_limits *limits);

#endif
