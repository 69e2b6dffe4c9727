/* file_system.h - what the C and the C++ of this folder need of each other, and what the engine needs of the C++.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading:  any thread.
 * Errors:     a function that returns char * returns NULL, or an error as RocksDB words it, to be freed with free. */
#ifndef CAIRN_STORE_ENGINE_SHARE_FILE_SYSTEM_H
#define CAIRN_STORE_ENGINE_SHARE_FILE_SYSTEM_H

#include "store/engine/engine_rocks_extra.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The companions of the shared table 000123.sst are 000123.sst.map, and its links 000123.sst.1, 000123.sst.2 and so on. */
#define TABLE_SUFFIX ".sst"
#define MAP_SUFFIX   ".map"
#define CORRUPTION   "Corruption: " /* begins the errors that mean damage */

/* ---- file_system.cc ---- */

/* Call this between rocks_encrypt_files and rocks_check_blocks. */
void rocks_share_files(rocksdb_options_t *options);

/* A file as it is stored, but decrypted. All its names in a directory share one descriptor. */
struct rocks_file;
char *rocks_file_open(const char *path, struct rocks_file **out, uint64_t *out_size);
void rocks_file_close(struct rocks_file *file);                                          /* NULL is fine */
char *rocks_file_read(struct rocks_file *file, uint64_t offset, size_t size, void *out); /* all, or an error */
void rocks_file_prefetch(struct rocks_file *file, uint64_t offset, size_t size);
bool rocks_file_link(const char *from, const char *to);

bool rocks_is_shared_table(const char *path);
void rocks_remove_companions(const char *path);
uint64_t rocks_bytes_freed_with(const char *path); /* of the table and its companions: what has no other name */

/* Counts the open files of an engine's directory, which are all of its tables. */
struct rocks_directory *rocks_directory_open(const char *path);
void rocks_directory_close(struct rocks_directory *directory);
uint64_t rocks_directory_bytes(struct rocks_directory *directory); /* a file with several names counts once */
bool rocks_has_shared_tables(struct rocks_directory *directory);
/* Where shared tables and their sources begin, and the keys just after their ends: those above lo, and at or below hi. */
void rocks_each_shared_bound(struct rocks_directory *directory, const struct rocks_range *range,
                             void (*each)(void *ctx, const char *key, size_t size), void *ctx);
/* About what the rows of the range would take on the disk if they shared nothing. */
uint64_t rocks_stored_bytes(struct rocks_directory *directory, rocksdb_t *db, const struct rocks_range *range);

struct rocks_live_file {
    const char *path;
    struct rocks_range keys; /* both ends count */
    uint64_t sequence_min;   /* an ingested file's rows have this in place of 0 */
    uint64_t size;
    int level;
};
/* The files that reach into the range, in the order of their first keys. */
void rocks_each_file(rocksdb_t *db, const struct rocks_range *range,
                     void (*each)(void *ctx, const struct rocks_live_file *file), void *ctx);
/* Compacts the files of one level that reach into the range into the next level that is in use; never from level 0 straight into
 * the last. It does nothing if one is being compacted. */
void rocks_push_down(rocksdb_t *db, const struct rocks_range *range, int level);
uint64_t rocks_snapshot_sequence(const rocksdb_snapshot_t *snapshot);

/* ---- anchors.cc: keeps the compaction of a range tombstone away from shared tables that it does not touch ---- */

struct rocks_anchors *rocks_anchors_new(void);
void rocks_anchors_free(struct rocks_anchors *anchors);
void rocks_want_anchor(struct rocks_anchors *anchors, const char *start,
                       size_t size); /* of a tombstone that was written */
/* On one worker at a time. The first, before a flush and while nobody writes, returns whether there are any. If so the second follows the
 * flush; it waits a moment for a compaction, if one is expected. */
bool rocks_set_anchors(struct rocks_anchors *anchors, rocksdb_t *handle);
void rocks_release_anchors(struct rocks_anchors *anchors, rocksdb_t *db, bool expects_compaction);

/* ---- stored_table.c: a table, shared or not, as RocksDB is to see it ---- */

struct stored_table;
struct stored_table_facts {
    uint64_t size, stored_bytes;
    uint32_t source_table;
    struct rocks_range keys; /* of a shared table: its first and its last; borrowed */
};
char *stored_table_open(const char *path, struct stored_table **out);
void stored_table_close(struct stored_table *table); /* NULL is fine */
struct stored_table_facts stored_table_facts_of(const struct stored_table *table);
char *stored_table_read(const struct stored_table *table, uint64_t offset, size_t size,
                        void *out); /* within its size */
void stored_table_prefetch(const struct stored_table *table, uint64_t offset, size_t size);

#ifdef __cplusplus
}
#endif

#endif
