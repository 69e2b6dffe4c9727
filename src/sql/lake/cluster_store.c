/* cluster_store.c - resolves, lists and opens paths.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/lake/cluster_store.h"

#include "sql/catalog/txn/runtime.h"

enum { LISTED_MAX = 1000000 };

static struct cluster_store *cluster_of(struct lake_store *store)
{
    return CONTAINER_OF(store, struct cluster_store, store);
}

static bool resolve(struct lake_store *store, struct sql_context *context, const char *path, const char **out)
{
    struct file_name name;
    if (!files_resolve(&cluster_of(store)->client, context->arena, path, MAY_READ, &name, context->error)) return false;
    *out = arena_printf(context->arena, "%s%s%s%s", name_is_outside(name) ? "" : "/", name.bucket,
                        name.path[0] != 0 ? "/" : "", name.path);
    return true;
}

struct directory {
    struct arena *arena;
    size_t prefix_length;
    struct lake_entry *entries;
    size_t count;
};

static void add_entry(void *ctx, const struct listed *entry)
{
    struct directory *directory = ctx;
    if (entry->is_prefix) return;
    directory->entries = arena_grow(directory->arena, directory->entries, directory->count, sizeof *directory->entries);
    directory->entries[directory->count++] = (struct lake_entry){
        arena_strdup(directory->arena, entry->path + directory->prefix_length), (int64_t)entry->file.modified_ms,
        entry->file.size == 0};
}

static bool list(struct lake_store *store, struct sql_context *context, const char *path, struct lake_entry **out,
                 size_t *out_count)
{
    struct cluster_store *cluster = cluster_of(store);
    struct file_name name;
    if (!files_resolve(&cluster->client, context->arena, path, 0, &name, context->error)) return false;
    const char *prefix = arena_printf(context->arena, "%s/", name.path);
    struct directory directory = {context->arena, strlen(prefix)};
    struct listing listing = {name.bucket, prefix, "/", "", LISTED_MAX, add_entry, &directory};
    if (!files_list(&cluster->client, &listing, context->error)) return false;
    *out = directory.entries;
    *out_count = directory.count;
    return !listing.truncated || sql_fail(context->error, "54000", "%s has more than %d files", path, LISTED_MAX);
}

static bool open_file(struct lake_store *store, struct sql_context *context, const char *path, int64_t size,
                      struct parquet_source *out)
{
    struct cluster_store *cluster = cluster_of(store);
    file_deinit(&cluster->reader.file);
    cluster->reader = (struct input_reader){0};
    arena_reset(&cluster->arena);
    cluster->input = (struct input){.size = size >= 0 ? (uint64_t)size : INPUT_ANY_SIZE};
    if (!files_resolve(&cluster->client, &cluster->arena, path, 0, &cluster->input.name, context->error) ||
        !input_open(&cluster->reader, &cluster->client, &cluster->input, context->error))
        return false;
    *out = (struct parquet_source){input_read, &cluster->reader, cluster->reader.file.size};
    return runtime_poll(cluster->client.runtime, context->error);
}

void cluster_store_open(struct cluster_store *store, struct sql_runtime *runtime)
{
    *store = (struct cluster_store){{resolve, list, open_file}};
    files_connect(runtime, &store->client);
}

void cluster_store_close(struct cluster_store *store)
{
    file_deinit(&store->reader.file);
    files_disconnect(&store->client);
    arena_deinit(&store->arena);
}
