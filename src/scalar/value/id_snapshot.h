/* id_snapshot.h - the types pg_snapshot and txid_snapshot.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Format:    transaction ids of eight bytes, big-endian: xmin, xmax, and then those that were running, in rising order.
 * Threading: pure. */
#ifndef CAIRN_SCALAR_VALUE_ID_SNAPSHOT_H
#define CAIRN_SCALAR_VALUE_ID_SNAPSHOT_H

#include "scalar/value/type_io.h"

enum { TYPE_TXID_SNAPSHOT = 2970, TYPE_PG_SNAPSHOT = 5038 };
enum { SNAPSHOT_XMIN, SNAPSHOT_XMAX, SNAPSHOT_FIRST_RUNNING };

extern const struct type_io id_snapshot_io;

static inline size_t id_snapshot_count(struct value snapshot) { return snapshot.n / 8; }
static inline uint64_t id_snapshot_at(struct value snapshot, size_t position)
{
    return position < id_snapshot_count(snapshot) ? get_be64(snapshot.p + 8 * position) : 0;
}

#endif
