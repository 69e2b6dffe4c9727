/* sink.h - moves rows that are about to be shared into the engine's last level.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a worker; it may block for as long as a compaction takes. */
#ifndef CAIRN_STORE_ENGINE_SHARE_SINK_H
#define CAIRN_STORE_ENGINE_SHARE_SINK_H

#include "store/engine/share/stored_table.h"

/* Looks at the first few files' worth of the range. It changes no row, so it has no errors. */
void sink_young_rows(rocksdb_t *db, rocksdb_options_t *options, struct engine_range range);

#endif
