/* eviction.c - keeps the partitions of a cache table within its limits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The leader of a partition samples keys, chooses victims, and proposes an op that deletes them if their versions are
 * unchanged. Times of reads are in its memory only, so reads stay free of writes. */
#include "replica/eviction.h"

#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build_types.h"
#include "model/result.h"
#include "replica/host/host_internal.h"

#define READ_SLOTS       (1u << 20)
#define SAMPLE_MIN       128u
#define SAMPLE_MAX       4096u
#define SAMPLE_FACTOR    16u                             /* keys looked at for each that has to go */
#define AVERAGE_KEYS     1024u                           /* the average size is of about so many keys */
#define SETTLING_SAMPLES (4 * AVERAGE_KEYS / SAMPLE_MIN) /* after which the average has caught up with a change */

/* What this store knows of one partition of a cache table. */
struct cache {
    bool by_recency;
    uint64_t cursor;
    double key_bytes;
    uint64_t averaged;        /* keys that key_bytes stands for */
    uint64_t sampled_applied; /* the partition's applied index when the last sample was asked for */
    unsigned samples_left;    /* to be taken even if nothing more is written */
};

struct eviction {
    struct map caches; /* by partition id */
    uint32_t *read_at; /* READ_SLOTS times in tenths of a second, modulo 2^32; 0: never */
};

struct candidate {
    struct bytes key;
    uint64_t version, value; /* those with the least value go first */
};

/* A sample, and then the removal that follows from it. */
struct round {
    struct replica_request request;
    struct replica *replica;
    struct buf op;
};

void eviction_free(struct eviction *e)
{
    uint64_t id;
    void *cache;
    if (e == NULL) return;
    for (size_t at = 0; map_each(&e->caches, &at, &id, &cache);) mem_free(cache);
    map_deinit(&e->caches);
    mem_free(e->read_at);
    mem_free(e);
}

/* NULL: the partition's table is no cache. */
static const struct table_definition *definition_of(const struct replica *r)
{
    const struct catalog *c = r->host->catalog;
    const struct catalog_table *t = c != NULL && r->counters.keys > 0 ? catalog_table_of_rows(c, r->table) : NULL;
    return t != NULL && t->is.extra[TABLE_EXTRA_EVICTION] != EVICTION_NONE ? &t->is : NULL;
}

static struct cache *cache_of(const struct replica *r)
{
    return r->host->eviction != NULL ? map_get(&r->host->eviction->caches, r->partition_id) : NULL;
}

/* How many keys have to go. */
static uint64_t excess_keys(const struct replica *r, const struct table_definition *d, const struct cache *cache)
{
    double share = r->by.kind == SINGLE ? 1 : (double)(r->hi.slot - r->lo.slot) / SLOTS;
    double keys = (double)r->counters.keys, allowed = d->keys_max != 0 ? (double)d->keys_max * share : keys;
    if (d->bytes_max != 0 && cache != NULL && cache->averaged != 0)
        allowed = MIN(allowed, (double)d->bytes_max * share / cache->key_bytes);
    return keys > allowed ? (uint64_t)(keys - allowed) : 0;
}

bool eviction_due(const struct replica *r)
{
    const struct table_definition *d = definition_of(r);
    const struct cache *cache = cache_of(r);
    if (d == NULL) return false;
    return cache == NULL || excess_keys(r, d, cache) != 0 ||
           (d->bytes_max != 0 && (cache->sampled_applied != r->applied || cache->samples_left != 0));
}

/* ---- reads ---- */

static uint32_t *read_slot(const struct replica *r, struct bytes key)
{
    return &r->host->eviction->read_at[hash64(key, r->table) % READ_SLOTS];
}

static uint64_t now_ms(const struct replica *r) { return clock_guard_wall_ms(r->host->options.clock); }

static bool note_key(void *ctx, struct bytes key, bool read)
{
    *read_slot(ctx, key) = (uint32_t)(now_ms(ctx) / 100);
    return true;
}

bool eviction_notes_reads(const struct replica *r)
{
    const struct cache *cache = cache_of(r);
    return cache != NULL && cache->by_recency;
}

void eviction_note_read(struct replica *r, const struct op *op)
{
    if (eviction_notes_reads(r)) op_keys(op, note_key, r);
}

static uint64_t last_use_ms(const struct replica *r, const struct candidate *c, uint64_t now)
{
    uint32_t read_at = *read_slot(r, c->key), age = (uint32_t)(now / 100) - read_at;
    return MAX(hlc_ms(c->version), read_at != 0 ? now - MIN(now, 100ull * age) : 0);
}

/* ---- a round ---- */

static void round_end(struct round *round)
{
    round->replica->sweep.proposals--;
    buf_deinit(&round->op);
    mem_free(round);
}

static void round_submit(struct round *round, uint16_t opcode, struct bytes body,
                         void (*done)(struct replica_request *q, enum status st, bool maybe, struct bytes result))
{
    struct replica *r = round->replica;
    bool read = opcode == KV_SAMPLE;
    op_encode(&(struct op){.semantics = OP_SEMANTICS, .opcode = opcode, .flags = read ? OP_READ : 0, .body = body},
              &round->op);
    round->request = (struct replica_request){.kind = read ? REPLICA_READ : REPLICA_WRITE,
                                              .at = r->lo,
                                              .op = buf_view(&round->op),
                                              .own = true,
                                              .done = done};
    r->sweep.proposals++;
    if (replica_submit(r, &round->request) != ST_OK) round_end(round);
}

static struct round *round_new(struct replica *r)
{
    return mem_copy(&(struct round){.replica = r}, sizeof(struct round));
}

/* With pauses between its rounds, one partition would evict more slowly than pipelines can fill it. */
static void hurry_if_behind(struct replica *r)
{
    const struct table_definition *d = definition_of(r);
    if (r->dropped || d == NULL || excess_keys(r, d, cache_of(r)) < SAMPLE_MAX) return;
    r->sweep.due_ns = MIN(r->sweep.due_ns, host_now(r->host));
    host_wake(r);
}

static void on_evicted(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct round *round = CONTAINER_OF(q, struct round, request);
    const struct host_options *options = &round->replica->host->options;
    struct reader r = reader_of(result);
    for (struct result key; st == ST_OK && options->key_removed != NULL && result_next(&r, &key);)
        if (key.tag == 'b') options->key_removed(options->ctx, round->replica->table, key.bytes, KEY_EVICTED);
    if (st == ST_OK) hurry_if_behind(round->replica);
    round_end(round);
}

static int by_value(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    if (x->value != y->value) return x->value < y->value ? -1 : 1;
    return (x->version > y->version) - (x->version < y->version);
}

static void evict(struct replica *r, struct candidate *candidates, size_t count, uint64_t excess)
{
    struct buf body = {0};
    uint64_t going = MIN(excess, (count + 1) / 2);
    if (going == 0) return;
    qsort(candidates, count, sizeof *candidates, by_value);
    buf_put_varint(&body, going);
    for (size_t i = 0; i < going; i++) {
        buf_put_lp(&body, candidates[i].key);
        buf_put_lp(&body, bytes_of(&candidates[i].version, sizeof candidates[i].version));
    }
    round_submit(round_new(r), KV_EVICT, buf_view(&body), on_evicted);
    buf_deinit(&body);
}

static void use_sample(struct replica *r, const struct table_definition *d, struct reader sample)
{
    struct cache *cache = cache_of(r);
    struct buf candidates = {0};
    uint64_t policy = d->extra[TABLE_EXTRA_EVICTION], now = now_ms(r);
    /* A partition with few keys has small samples, and its average must settle in as many of them. */
    uint64_t averaged_max = MIN((uint64_t)r->counters.keys, SAMPLE_MIN) * (AVERAGE_KEYS / SAMPLE_MIN);
    cache->cursor = reader_u64(&sample);
    while (reader_left(&sample) != 0) {
        struct candidate c = {.key = reader_lp(&sample)};
        c.version = reader_u64(&sample);
        uint64_t expiry_ms = reader_u64(&sample), bytes = reader_u64(&sample);
        cache->averaged = MIN(cache->averaged + 1, averaged_max);
        cache->key_bytes += ((double)bytes - cache->key_bytes) / (double)cache->averaged;
        if (expiry_ms == 0 && eviction_needs_expiry(policy)) continue;
        if (cache->by_recency) c.value = last_use_ms(r, &c, now);
        else c.value = policy == EVICTION_VOLATILE_TTL ? expiry_ms : hash_u64(c.version ^ now);
        buf_put(&candidates, &c, sizeof c);
    }
    evict(r, (void *)candidates.p, candidates.n / sizeof(struct candidate), excess_keys(r, d, cache));
    buf_deinit(&candidates);
}

static void on_sampled(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct round *round = CONTAINER_OF(q, struct round, request);
    struct reader in = reader_of(result);
    struct result sample;
    const struct table_definition *d = st == ST_OK ? definition_of(round->replica) : NULL;
    if (d != NULL && result_next(&in, &sample) && sample.tag == 'b')
        use_sample(round->replica, d, reader_of(sample.bytes));
    round->replica->jobs--;
    round_end(round);
}

void eviction_sweep(struct replica *r)
{
    const struct table_definition *d = definition_of(r);
    struct host *h = r->host;
    if (d == NULL) return;
    if (h->eviction == NULL) h->eviction = mem_zalloc(sizeof *h->eviction);
    if (cache_of(r) == NULL) map_set(&h->eviction->caches, r->partition_id, mem_zalloc(sizeof(struct cache)));
    struct cache *cache = cache_of(r);
    uint64_t policy = d->extra[TABLE_EXTRA_EVICTION];
    cache->by_recency = policy == EVICTION_ALLKEYS_LRU || policy == EVICTION_VOLATILE_LRU;
    if (cache->by_recency && h->eviction->read_at == NULL)
        h->eviction->read_at = mem_zalloc(READ_SLOTS * sizeof(uint32_t));
    if (!eviction_due(r)) return;
    if (cache->cursor >> 48 < r->lo.slot || cache->cursor >> 48 >= r->hi.slot)
        cache->cursor = (uint64_t)r->lo.slot << 48;
    uint64_t body[] = {cache->cursor, MIN(MAX(excess_keys(r, d, cache) * SAMPLE_FACTOR, SAMPLE_MIN), SAMPLE_MAX)};
    unsigned sweeps = r->sweep.proposals;
    if (cache->sampled_applied != r->applied) cache->samples_left = SETTLING_SAMPLES;
    else if (cache->samples_left != 0) cache->samples_left--;
    cache->sampled_applied = r->applied;
    round_submit(round_new(r), KV_SAMPLE, bytes_of(body, sizeof body), on_sampled);
    r->jobs += r->sweep.proposals - sweeps;
}
