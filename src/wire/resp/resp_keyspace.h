/* resp_keyspace.h - counts the keys of all databases for INFO.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   asks each partition as DBSIZE does, so the counts include every acknowledged write. INFO must answer while the cluster
 *            is in trouble, so a database that can't be counted within a second is left out.
 * Threading: the front end's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_KEYSPACE_H
#define CAIRN_WIRE_RESP_RESP_KEYSPACE_H

#include "wire/resp/resp_internal.h"

struct keyspace {
    struct {
        bool asked; /* false: its table is not one that DBSIZE counts by partitions */
        uint64_t keys, expires;
    } databases[TABLE_DATABASES];
};

/* `reply` writes the reply of cmd, a barrier whose connection is open. It gets a copy of `text`. */
typedef void (*keyspace_reply)(const struct keyspace *counts, struct bytes text, struct buf *out, int proto);
void resp_keyspace_count(struct resp_cmd *cmd, struct bytes text, keyspace_reply reply);

#endif
