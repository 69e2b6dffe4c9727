/* partition_directory.c - see partition_directory.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/partitions/partition_directory.h"

#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/object.h"
#include "sql/catalog/partitions/partition_columns.h"

enum {
    HASH_KEY_BYTES = 8,
    NOTED_PARTITIONS_MAX = 32, /* a plan that depends on more is made again after any change of a definition */
};

struct partition_directories {
    size_t references;
    struct map by_parent; /* its oid */
};

/* ---- making them ---- */

static struct bytes hash_key(uint8_t space[HASH_KEY_BYTES], uint32_t modulus, uint32_t remainder)
{
    put_be32(space, modulus);
    put_be32(space + HASH_KEY_BYTES / 2, remainder);
    return bytes_of(space, HASH_KEY_BYTES);
}

static int by_key(const void *a, const void *b)
{
    return bytes_compare(((const struct partition_entry *)a)->key, ((const struct partition_entry *)b)->key);
}

static int by_first_key(const void *a, const void *b)
{
    return bytes_compare((*(const struct relation *const *)a)->partitioning->bound.keys[0],
                         (*(const struct relation *const *)b)->partitioning->bound.keys[0]);
}

static void list_partitions(struct sql_names *names, struct partition_directory *directory)
{
    const struct relation *parent = directory->parent;
    directory->partitions = ARENA_ARRAY(&directory->arena, const struct relation *, partition_count(parent) + 1);
    for (size_t i = 0; i < partition_count(parent); i++) {
        const struct relation *partition = partition_at(names, parent, i);
        if (partition == NULL || partition_parent_oid(partition) != parent->oid) {
            directory->is_whole = false;
            continue;
        }
        if (partition->partitioning->bound.is_default) directory->fallback = partition;
        else directory->partitions[directory->count++] = partition;
        directory->has_reordered |= partition_is_reordered(partition) || has_reordered_partitions(names, partition);
    }
    if (parent->partitioning->strategy == BY_RANGE)
        qsort((void *)directory->partitions, directory->count, sizeof *directory->partitions, by_first_key);
}

static void list_entries(struct partition_directory *directory)
{
    enum partition_strategy strategy = directory->parent->partitioning->strategy;
    struct arena *arena = &directory->arena;
    size_t count = 0;
    for (size_t rank = 0; rank < directory->count; rank++)
        count += strategy == BY_LIST ? directory->partitions[rank]->partitioning->bound.key_count : 1;
    directory->entries = ARENA_ARRAY(arena, struct partition_entry, count + 1);
    for (size_t rank = 0; rank < directory->count; rank++) {
        const struct partition_bound *bound = &directory->partitions[rank]->partitioning->bound;
        for (size_t k = 0; k < (strategy == BY_LIST ? bound->key_count : 1); k++)
            directory->entries[directory->entry_count++] = (struct partition_entry){
                strategy == BY_HASH ? hash_key(arena_alloc(arena, HASH_KEY_BYTES), bound->modulus, bound->remainder)
                                    : bound->keys[k],
                rank};
    }
    if (strategy != BY_RANGE) qsort(directory->entries, count, sizeof *directory->entries, by_key);
}

static void directory_free(struct partition_directory *directory)
{
    if (directory == NULL) return;
    object_unref(directory->parent);
    map_deinit(&directory->merged_counts);
    arena_deinit(&directory->arena);
    mem_free(directory);
}

/* A plan holds for another view only if it has the same partitions. */
static void note_lookups(struct sql_names *names, const struct relation *parent)
{
    if (partition_count(parent) > NOTED_PARTITIONS_MAX) names->lookups->incomplete = true;
    for (size_t i = 0; i < partition_count(parent) && !names->lookups->incomplete; i++) {
        const struct relation *partition = partition_at(names, parent, i);
        if (partition != NULL) note_lookups(names, partition);
    }
}

/* A running statement may have an older definition of the parent than its view. */
struct partition_directory *partition_directory_of(struct sql_names *names, const struct relation *parent)
{
    ASSERT(relation_is_partitioned(parent));
    struct map *known = &schema_view_directories(names->view)->by_parent;
    if (names->lookups != NULL) note_lookups(names, parent);
    struct partition_directory *directory = map_get(known, parent->oid);
    if (directory != NULL && directory->parent == parent) return directory;
    directory = mem_zalloc(sizeof *directory);
    directory->parent = object_ref(parent);
    directory->is_whole = true;
    list_partitions(names, directory);
    list_entries(directory);
    directory_free(map_set(known, parent->oid, directory));
    return directory;
}

struct partition_directories *partition_directories_new(void)
{
    return partition_directories_ref(mem_zalloc(sizeof(struct partition_directories)));
}

struct partition_directories *partition_directories_ref(struct partition_directories *directories)
{
    directories->references++;
    return directories;
}

void partition_directories_unref(struct partition_directories *directories)
{
    uint64_t oid;
    void *directory;
    if (--directories->references > 0) return;
    for (size_t at = 0; map_each(&directories->by_parent, &at, &oid, &directory);) directory_free(directory);
    map_deinit(&directories->by_parent);
    mem_free(directories);
}

/* ---- searching ---- */

/* How many entries lie below the key, or with `or_equal` not above it. */
static size_t count_below(const struct partition_directory *directory, struct bytes key, bool or_equal)
{
    size_t low = 0, high = directory->entry_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(directory->entries[middle].key, key) < (or_equal ? 1 : 0)) low = middle + 1;
        else high = middle;
    }
    return low;
}

/* The position of the range that holds the key, or else of the next one. */
static size_t seek_range(const struct partition_directory *directory, struct bytes key)
{
    size_t at = count_below(directory, key, true);
    return at != 0 && bytes_compare(key, directory->partitions[at - 1]->partitioning->bound.keys[1]) < 0 ? at - 1 : at;
}

struct partition_span partition_directory_span(const struct partition_directory *directory, struct bytes lo,
                                               struct bytes hi)
{
    enum partition_strategy strategy = directory->parent->partitioning->strategy;
    ASSERT(strategy != BY_HASH);
    size_t first = strategy == BY_RANGE ? seek_range(directory, lo) : count_below(directory, lo, false);
    return (struct partition_span){first, MAX(first, count_below(directory, hi, false))};
}

static const struct partition_entry *find_exactly(const struct partition_directory *directory, struct bytes key)
{
    size_t at = count_below(directory, key, false);
    return at < directory->entry_count && bytes_equal(directory->entries[at].key, key) ? &directory->entries[at] : NULL;
}

/* Each modulus divides the next, so there are few. */
static const struct partition_entry *find_by_hash(const struct partition_directory *directory, uint64_t hash)
{
    const struct partition_entry *found = NULL;
    uint8_t space[HASH_KEY_BYTES];
    for (size_t at = 0; found == NULL && at < directory->entry_count;) {
        uint32_t modulus = get_be32(directory->entries[at].key.p);
        found = find_exactly(directory, hash_key(space, modulus, (uint32_t)(hash % modulus)));
        at = count_below(directory, hash_key(space, modulus, UINT32_MAX), true);
    }
    return found;
}

const struct partition_entry *partition_directory_find(const struct partition_directory *directory, struct bytes key,
                                                       bool whole)
{
    enum partition_strategy strategy = directory->parent->partitioning->strategy;
    if (strategy == BY_HASH) return find_by_hash(directory, hash64(key, 0));
    if (strategy == BY_LIST) return find_exactly(directory, key);
    size_t at = seek_range(directory, key);
    return whole && at < directory->count && bytes_compare(directory->entries[at].key, key) <= 0
               ? &directory->entries[at]
               : NULL;
}
