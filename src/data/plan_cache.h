/* plan_cache.h - one bound on what a shard keeps only to save work: plans, parsed statements and compiled routines.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    owners list such things here with their sizes. Above the bound, the project that has the most loses the entry that it
 *             has used least recently. So no client is ever refused for them, and no project displaces a smaller one.
 * Ownership:  an entry is part of the thing that it stands for. Zeroed, it is not listed. All are removed before their project closes.
 * Threading:  the shard's loop; nothing blocks. */
#ifndef CAIRN_DATA_PLAN_CACHE_H
#define CAIRN_DATA_PLAN_CACHE_H

#include <stddef.h>

#include "base/list.h"

struct data;

struct plan_cache_entry {
    struct link link;
    struct cached_of_project *project; /* NULL: it is not listed */
    size_t bytes;
    size_t used_in; /* how many times the shard had shed by then */
    /* Frees what the entry stood for, which is no longer listed. It may remove other entries, but must put none. */
    void (*evict)(struct plan_cache_entry *entry);
};

/* Lists the entry, or gives it another size. It may evict any other entry of the shard. */
void plan_cache_put(struct data *d, struct plan_cache_entry *entry, size_t bytes,
                    void (*evict)(struct plan_cache_entry *entry));
void plan_cache_touch(struct plan_cache_entry *entry);  /* it was used. Fine if it is not listed */
void plan_cache_remove(struct plan_cache_entry *entry); /* likewise */

/* Evicts the entries of all the shard's projects that were not used since the last call. It is for a node that is short of memory, as an
 * idle entry may hold more than its size says: the version of the schema that it was made for, with objects that were dropped since. */
void plan_cache_shed(struct data *d);

size_t plan_cache_shard_limit(const struct data *d);
/* Of the whole node; on any shard. */
size_t plan_cache_used(const struct data *d);
size_t plan_cache_limit(size_t memory_limit_bytes); /* 0: the node has no limit */

#endif
