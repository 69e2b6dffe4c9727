/* engine_rocks_extra.h - what engine_rocks.c needs of RocksDB and its C interface lacks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    counting the look-ups in the block cache that found nothing, of the calling thread. See engine_rocks.c,
 *             "Reading from memory alone". A call from within flushes and compactions. And a memtable that is faster to insert into. */
#ifndef CAIRN_STORE_ENGINE_ROCKS_EXTRA_H
#define CAIRN_STORE_ENGINE_ROCKS_EXTRA_H

#include <rocksdb/c.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define ROCKS_LAST_LEVEL 6 /* by RocksDB's default */

struct rocks_directory; /* share/file_system.h */

unsigned rocks_version(void); /* 708 for 7.8 */

void rocks_count_misses(bool on);
uint64_t rocks_misses(void); /* while counting was on; rises only */

/* Has each flush and compaction call `between`, on its own thread and with no lock held, whenever it has made `piece_bytes` of a file.
 * It may sleep. Not called while writes are stalled. */
void rocks_between_pieces(rocksdb_options_t *options, size_t piece_bytes, void (*between)(void *ctx, bool flush),
                          void *ctx);

/* engine_rocks_files.cc. Call this before rocks_check_blocks, which wraps these files. */
void rocks_use_block_files(rocksdb_options_t *options);
/* Between the two calls this thread reads only small blocks, and only from the kernel's page cache. The second returns false if a
 * read was refused; then what RocksDB answered must be discarded. */
void rocks_no_wait_begin(void);
void rocks_no_reads_begin(void); /* the same, but every read is refused */
bool rocks_no_wait_end(void);
bool rocks_refuses_to_wait(void);   /* true between them, where it counts as a read that was refused */
unsigned rocks_no_wait_reads(void); /* how many blocks it read between them */

/* engine_rocks_encrypted.cc. Call this between rocks_use_block_files and rocks_check_blocks. */
void rocks_encrypt_files(rocksdb_options_t *options);

/* engine_rocks_blocks.cc. Does this version of RocksDB need the check? Then iterators must not set readahead_size. */
bool rocks_checks_blocks(void);
void rocks_check_blocks(rocksdb_options_t *options); /* before the database is opened */
/* Around one move of an iterator. Returns NULL, or the error of a block that it read, to be freed with rocksdb_free. */
void rocks_watch_blocks(void);
char *rocks_block_error(void);

/* `tell` is called, on any thread, when a flush or a compaction has found no space. Then compactions stop, and after a
 * flush writes too, until rocks_resume, which returns NULL or an error to be freed with rocksdb_free. */
void rocks_on_no_space(rocksdb_options_t *options, void (*tell)(void *ctx), void *ctx);
char *rocks_resume(rocksdb_t *db);
/* Gives warnings and errors to `tell`, on any thread, instead of the file LOG. RocksDB 7.8 ends the process by an assertion
 * when it writes to that file again after a write that found no space. */
void rocks_log_to(rocksdb_options_t *options, void (*tell)(bool is_error, const char *line));
/* As rocksdb_compact_range, which tells of no error. Returns NULL, or the error, to be freed with rocksdb_free. */
char *rocks_compact_range(rocksdb_t *db, const char *lo, size_t lo_size, const char *hi, size_t hi_size);
/* Reads all files and checks their checksums. Returns NULL, or the error, to be freed with rocksdb_free. */
char *rocks_verify_files(rocksdb_t *db);

/* engine_rocks_runs.cc. The first is called before the database is opened; the second on any thread, before a run is ingested. */
void rocks_leave_room_for_runs(rocksdb_options_t *options, struct rocks_directory *directory);
void rocks_note_run_end(rocksdb_options_t *options, const char *key, size_t size);
void rocks_open_upper_level(rocksdb_t *handle); /* on a worker, before a run is ingested */
/* Likewise. It also cuts the file of the last level in two that reaches over the key, which was noted as a run's end. */
void rocks_make_room_at(rocksdb_t *handle, const char *key, size_t size);

/* engine_rocks_dead.cc. Ranges are noted on any thread; the rest blocks. */
struct rocks_dead_files *rocks_dead_files_new(void);
void rocks_dead_files_free(struct rocks_dead_files *dead);
void rocks_note_deleted(struct rocks_dead_files *dead, const char *lo, size_t lo_size, const char *hi, size_t hi_size);
/* NULL: too few. The engine must be flushed between this call and rocks_delete_files, which does nothing while old snapshots last. */
struct rocks_doomed *rocks_find_dead_files(struct rocks_dead_files *dead, rocksdb_t *db);
void rocks_delete_files(struct rocks_doomed *doomed, rocksdb_t *db);
void rocks_doomed_free(struct rocks_doomed *doomed);
bool rocks_outwait_snapshots(rocksdb_t *db, uint64_t below_sequence); /* false: one is still open after half a second */
void rocks_hold_compactions(rocksdb_t *db, bool held); /* those under way go on; writers wait during the call */

/* engine_rocks_sift.cc. The first is called before the database is opened; the rest blocks. */
void rocks_allow_sifting(rocksdb_options_t *options);
struct rocks_range {
    const char *lo, *hi;
    size_t lo_size, hi_size;
};
struct rocks_sifting { /* as struct engine_compaction */
    const struct rocks_range *ranges;
    size_t count;
    uint64_t (*room)(void *ctx);
    void *ctx;
};
bool rocks_is_oldest_snapshot(rocksdb_t *db, const rocksdb_snapshot_t *snapshot); /* waits a moment for that */
bool rocks_live_rows_fit(rocksdb_t *db, const rocksdb_snapshot_t *snapshot, uint64_t bytes_max);
/* The snapshot has to be flushed, and the oldest. Returns NULL, or the error, to be freed with rocksdb_free. */
char *rocks_sift(rocksdb_t *handle, const rocksdb_snapshot_t *view, const struct rocks_sifting *c);
/* The same for one file. The error begins with "Result incomplete" if a compaction has taken it. */
char *rocks_sift_file(rocksdb_t *handle, const rocksdb_snapshot_t *view, const char *path, uint64_t *out_written_bytes);

/* Registers the memtable of engine_rocks_memtable.cc, and returns the value for RocksDB's option "memtable". Any thread. */
const char *rocks_memtable(void);

/* What this thread's iterators have done while rocks_count_misses was on. */
struct rocks_steps {
    uint64_t skipped, comparisons; /* tombstones and old versions; of keys */
};
struct rocks_steps rocks_count_steps(void);

/* Has files compacted that hold a range tombstone or a long run of tombstones, so that the rows below them stop taking space and
 * time without further writes. `opened` is called on RocksDB's threads, and gives NULL while the database is not open. */
void rocks_compact_deleted_rows(rocksdb_options_t *options, rocksdb_t *(*opened)(void *ctx), void *ctx);

struct rocks_sizes {
    uint64_t file_bytes, compaction_bytes, base_level_bytes;
};
void rocks_set_sizes(rocksdb_t *db, struct rocks_sizes sizes); /* writers wait during the call */

#ifdef __cplusplus
}
#endif

#endif
