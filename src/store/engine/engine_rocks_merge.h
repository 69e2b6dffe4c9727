/* engine_rocks_merge.h - merges the small files of bulk runs, in the background.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading:  any thread. A merger has a thread of its own while it has work, and calls `may_merge` there. */
#ifndef CAIRN_STORE_ENGINE_ENGINE_ROCKS_MERGE_H
#define CAIRN_STORE_ENGINE_ENGINE_ROCKS_MERGE_H

#include "store/engine/engine_rocks_extra.h"

#ifdef __cplusplus
extern "C" {
#endif

struct rocks_merger *rocks_merger_new(rocksdb_t *db, bool (*may_merge)(void *ctx), void *ctx);
void rocks_merger_free(struct rocks_merger *merger); /* after RocksDB's background work is cancelled; NULL is fine */
void rocks_merger_wake(struct rocks_merger *merger); /* there may be new small files */
/* Between these two calls no file is replaced, so files may be linked. The first waits for the merge that is under way. */
void rocks_merger_pause(struct rocks_merger *merger);
void rocks_merger_resume(struct rocks_merger *merger);

/* What the compaction on the calling thread is. */
enum rocks_merging { ROCKS_NOT_MERGING, ROCKS_MERGING, ROCKS_MERGING_BEHIND };
enum rocks_merging rocks_thread_merging(void);

#ifdef __cplusplus
}
#endif

#endif
