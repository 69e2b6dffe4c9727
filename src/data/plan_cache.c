/* plan_cache.c - see plan_cache.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/plan_cache.h"

#include "base/mem.h"
#include "data/account_internal.h"
#include "data/data_internal.h"

enum { PART_OF_MEMORY = 8, SHARD_BYTES_MIN = 4 << 20, UNLIMITED_NODE_BYTES = 256 << 20 };
enum { SHED_ENTRIES_MAX = 4096 }; /* at a time, as the loop waits */

/* It exists while the project has entries on the shard. */
struct cached_of_project {
    struct shard_accounts *shard;
    uint32_t id;
    struct list entries; /* the least recently used is first */
    size_t bytes;
};

size_t plan_cache_limit(size_t memory_limit_bytes)
{
    return memory_limit_bytes != 0 ? memory_limit_bytes / PART_OF_MEMORY : UNLIMITED_NODE_BYTES;
}

size_t plan_cache_shard_limit(const struct data *d)
{
    const struct accounts *node = d->shard->accounts->node;
    return MAX(node->cached_bytes_max / node->shard_count, SHARD_BYTES_MIN);
}

size_t plan_cache_used(const struct data *d) { return d->shard->accounts->node->cached_bytes; }

static void resize(struct plan_cache_entry *entry, size_t bytes)
{
    size_t change = bytes - entry->bytes;
    entry->bytes = bytes;
    entry->project->bytes += change;
    entry->project->shard->cached_bytes += change;
    entry->project->shard->node->cached_bytes += change;
}

void plan_cache_touch(struct plan_cache_entry *entry)
{
    if (entry->project == NULL) return;
    link_remove(&entry->link);
    list_push_back(&entry->project->entries, &entry->link);
    entry->used_in = entry->project->shard->shed_count;
}

void plan_cache_remove(struct plan_cache_entry *entry)
{
    struct cached_of_project *project = entry->project;
    if (project == NULL) return;
    resize(entry, 0);
    link_remove(&entry->link);
    entry->project = NULL;
    if (list_empty(&project->entries)) mem_free(map_remove(&project->shard->cached, project->id));
}

static struct plan_cache_entry *oldest_of(const struct cached_of_project *project)
{
    return CONTAINER_OF(list_first(&project->entries), struct plan_cache_entry, link);
}

static void evict_entry(struct plan_cache_entry *entry)
{
    plan_cache_remove(entry);
    entry->evict(entry);
}

void plan_cache_shed(struct data *d)
{
    struct shard_accounts *shard = d->shard->accounts;
    struct map projects = map_copy(&shard->cached); /* each is freed with its last entry */
    const struct cached_of_project *project;
    size_t left = SHED_ENTRIES_MAX;
    uint64_t id;
    void *unused;
    for (size_t at = 0; map_each(&projects, &at, &id, &unused);)
        for (; left > 0 && (project = map_get(&shard->cached, id)) != NULL &&
               oldest_of(project)->used_in != shard->shed_count;
             left--)
            evict_entry(oldest_of(project));
    map_deinit(&projects);
    shard->shed_count++;
}

/* Never `spared`, which is the newest of its project. NULL if there is no other entry. */
static struct plan_cache_entry *choose_victim(const struct plan_cache_entry *spared)
{
    const struct cached_of_project *own = spared->project, *largest = oldest_of(own) != spared ? own : NULL;
    if (largest != NULL && own->bytes >= own->shard->cached_bytes / 2) return oldest_of(own);
    uint64_t id;
    void *value;
    for (size_t at = 0; map_each(&own->shard->cached, &at, &id, &value);) {
        const struct cached_of_project *other = value;
        if (other != own && (largest == NULL || other->bytes > largest->bytes)) largest = other;
    }
    return largest != NULL ? oldest_of(largest) : NULL;
}

static struct cached_of_project *project_of(const struct data *d)
{
    struct shard_accounts *shard = d->shard->accounts;
    struct cached_of_project *project = map_get(&shard->cached, d->project);
    if (project != NULL) return project;
    project = mem_alloc(sizeof *project);
    *project = (struct cached_of_project){shard, d->project};
    list_init(&project->entries);
    map_set(&shard->cached, d->project, project);
    return project;
}

void plan_cache_put(struct data *d, struct plan_cache_entry *entry, size_t bytes,
                    void (*evict)(struct plan_cache_entry *entry))
{
    if (entry->project == NULL) {
        entry->project = project_of(d);
        list_push_back(&entry->project->entries, &entry->link);
    }
    plan_cache_touch(entry);
    entry->evict = evict;
    resize(entry, bytes);
    struct plan_cache_entry *victim;
    while (d->shard->accounts->cached_bytes > plan_cache_shard_limit(d) && (victim = choose_victim(entry)) != NULL) {
        evict_entry(victim);
        ASSERT(entry->project != NULL); /* its caller holds it */
    }
}
