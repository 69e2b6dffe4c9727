/* engine_rocks_internal.h - what the C files of the engine on RocksDB share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_STORE_ENGINE_ROCKS_INTERNAL_H
#define CAIRN_STORE_ENGINE_ROCKS_INTERNAL_H

#include "store/engine/engine_internal.h"
#include "store/engine/share/file_system.h"

#define INGEST_PREFIX "ingest-"

struct rocks {
    struct engine base;
    char *dir;
    struct rocks_directory *directory;
    rocksdb_t *db;
    rocksdb_options_t *options;
    rocksdb_writeoptions_t *write;
    rocksdb_readoptions_t *read_memory, *read_disk, *read_durable;
    rocksdb_flushoptions_t *flush;
    rocksdb_writebatch_t *batch; /* the one writer's, reused */
    /* Held by an ingest while RocksDB keeps writers waiting; a write that finds it taken is refused instead. */
    pthread_mutex_t gate;
    unsigned holds;              /* under the gate: compactions are held while there are any */
    _Atomic uint64_t step_bytes; /* what the sizes of its compactions follow; changed under the gate */
    struct rocks_dead_files *dead;
    struct rocks_anchors *anchors;
    struct rocks_merger *merger;
    atomic_bool reaping; /* a flush is deleting dead files */
    atomic_uint_fast64_t ingests, flushes;
    atomic_uint snapshots; /* open */
    struct engine_options given;
    struct engine_pool *own_pool; /* if it was given none */
    atomic_bool no_space;         /* RocksDB waits to be resumed */
    atomic_uint hurried;          /* compactions that somebody waits for: nothing rests */
    atomic_bool held;             /* `holds` is not 0 */
    atomic_bool gated;            /* an ingest holds the gate */
    atomic_bool open;             /* RocksDB's threads may look at db */
};

/* Takes RocksDB's text (NULL: none) and makes it a status. `incomplete` is what "would have to wait" means here. */
enum status rocks_take_error(char *text, enum status incomplete, const char *doing, struct error *err);
enum status rocks_resume_if_stopped(struct rocks *e, struct error *err); /* for lack of space */
enum status rocks_flush_memory(struct rocks *e, struct error *err);      /* and nothing else */

/* Of struct engine_ops. */
enum status rocks_shrink(struct engine *base, const struct engine_compaction *c, enum engine_shrinking how,
                         uint64_t *freed_bytes, struct error *err);
enum status rocks_flush(struct engine *base, struct error *err);
enum status rocks_ingest_new(struct engine *base, struct engine_ingest **out, struct error *err);
enum status rocks_ingest_add(struct engine_ingest *base, struct bytes key, struct bytes value, struct error *err);
enum status rocks_ingest_clear(struct engine_ingest *base, struct bytes lo, struct bytes hi, struct error *err);
enum status rocks_ingest_scan(struct engine_ingest *base, const struct engine_sharing *sharing,
                              struct engine_range range, bool (*each)(void *ctx, struct bytes key, struct bytes value),
                              void *ctx, struct error *err);
enum status rocks_ingest_begin_part(struct engine_ingest *base, const struct ingest_part *part, struct error *err);
enum status rocks_ingest_finish(struct engine_ingest *base, struct error *err);
void rocks_ingest_abort(struct engine_ingest *g);

#endif
