/* pin_keeper.c - see pin_keeper.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A step ends the snapshots that are at least half as old as the oldest, so a forgotten transaction goes before a dump that has just
 * begun. The history that a step gives up is still measured until its files are rewritten. So the next step waits for that, and unless
 * writes are being refused, also until the disk has gone on filling. */
#include "node/pin_keeper.h"

#include "base/buf_array.h"
#include "base/mutation.h"
#include "data/clock.h"
#include "data/txn/pin_floor.h"
#include "model/catalog/catalog_space.h"
#include "node/node_internal.h"
#include "replica/host/table_size.h"

#define PAUSE_NS       NS_PER_S
#define FULL_LATELY_NS (10 * NS_PER_S)
enum {
    REST = 50, /* times as long as the measuring has taken */
    REST_MS_MAX = 10000,
    WARNED_MS = 5 * 60 * 1000, /* while writes go on, a snapshot is spared until the alert LongTransaction is due */
    PROJECT_REFUSED_MS = 30000,
    RETURN_MS = 45000, /* in which the space of dropped history comes back */
    EPISODE_MS = 3600 * 1000,
};

/* A table whose watermark waits for a pin. */
struct pinned_table {
    uint32_t id, rows, project;
    hlc_t oldest;
    uint64_t history_bytes; /* on this node */

    /* These are kept from one look to the next. */
    uint64_t refused_since_ms; /* 0: its writes are taken */
    hlc_t floor;
    uint64_t available_bytes; /* when that floor was first seen */
};

struct keeper {
    struct shard *shard;
    struct data_session *session;
    struct buf tables; /* struct pinned_table */
};

static struct pinned_table *find(const struct buf *tables, uint32_t rows)
{
    for (size_t i = 0; i < BUF_COUNT(*tables, struct pinned_table); i++)
        if (BUF_ITEMS(*tables, struct pinned_table)[i].rows == rows) return &BUF_ITEMS(*tables, struct pinned_table)[i];
    return NULL;
}

struct listing {
    const struct keeper *keeper;
    struct buf tables;
};

/* Ending a snapshot frees nothing while a hold keeps the same history. */
static void list_pin(void *ctx, const struct pin *pin)
{
    struct listing *listing = ctx;
    const struct shard *s = listing->keeper->shard;
    const struct catalog_table *table = catalog_table_of_rows(s->catalog, pin->rows);
    struct pinned_table *listed = find(&listing->tables, pin->rows);
    if (listed != NULL) listed->oldest = MIN(listed->oldest, pin->ts);
    if (listed != NULL || table == NULL || hlc_ms(pin->ts) + PIN_SPARED_MS > data_wall_ms(s->data) ||
        pin->ts >= catalog_held(s->catalog, table).position)
        return;
    const struct pinned_table *known = find(&listing->keeper->tables, pin->rows);
    struct pinned_table next = known != NULL
                                   ? *known
                                   : (struct pinned_table){table->id, pin->rows, definition_project(&table->is)};
    next.oldest = pin->ts;
    next.history_bytes = 0;
    buf_put(&listing->tables, &next, sizeof next);
}

/* False if there are none. */
static bool list_tables(struct keeper *k)
{
    struct shard *s = k->shard;
    struct listing listing = {k};
    if (s->catalog != NULL && disk_is_short(&s->node->disk))
        pins_each(&s->pins, env_now_ns(s->node->env), list_pin, &listing);
    buf_deinit(&k->tables);
    k->tables = listing.tables;
    return k->tables.n != 0;
}

/* On a worker. A shard's stores do not change between their opening and the end of the node. */
static void measure_stores(void *ctx)
{
    struct keeper *k = ctx;
    const struct node *n = k->shard->node;
    for (size_t t = 0; t < BUF_COUNT(k->tables, struct pinned_table); t++) {
        struct pinned_table *table = &BUF_ITEMS(k->tables, struct pinned_table)[t];
        for (const struct shard *s = n->shards; s < n->shards + n->shard_count; s++)
            for (size_t i = 0; i < s->host_count; i++)
                table->history_bytes += host_table_size(s->hosts[i], table->rows).history_bytes;
    }
}

static bool measure(struct keeper *k)
{
    struct node *n = k->shard->node;
    struct error ignored;
    if (n->opened != n->shard_count || !node_enter(n)) return false;
    enum status st = data_offload(k->session, measure_stores, k, &ignored);
    node_leave(n);
    return st == ST_OK;
}

/* A disk that is full takes writes again once it has gained a quarter of its reserve, so less history would not help. */
static bool blocks_writes(const struct shard *s, struct pinned_table *table, uint64_t now_ms)
{
    const struct disk_space *disk = &s->node->disk;
    uint64_t now_ns = env_now_ns(s->node->env);
    bool is_full = disk_was_full_since(disk, now_ns - MIN(now_ns, FULL_LATELY_NS));
    if (!is_full && !(catalog_restricted(s->catalog, table->project, now_ms) & RESTRICTED_WRITES))
        table->refused_since_ms = 0;
    else if (table->refused_since_ms == 0) table->refused_since_ms = now_ms;
    return table->refused_since_ms != 0 && table->history_bytes >= disk->reserve_bytes / 4 &&
           now_ms >= table->refused_since_ms + (is_full ? PIN_SPARED_MS : PROJECT_REFUSED_MS);
}

static void judge(struct shard *s, struct pinned_table *table)
{
    const struct disk_space *disk = &s->node->disk;
    uint64_t now_ms = data_wall_ms(s->data), available_bytes = disk_available(disk, disk->free_bytes);
    struct pin_floor floor = pin_floor_of(s->data, table->id);
    if (floor.ts != table->floor) table->available_bytes = available_bytes;
    table->floor = floor.ts;
    bool is_urgent = blocks_writes(s, table, now_ms);
    bool has_filled_further = now_ms >= floor.raised_ms + EPISODE_MS ||
                              available_bytes < table->available_bytes / 4 * 3;
    bool is_due = is_urgent ||
                  (table->history_bytes > MAX(available_bytes, disk->reserve_bytes / 4) && has_filled_further);
    uint64_t age_ms = now_ms - MIN(now_ms, hlc_ms(table->oldest));
    uint64_t spared_ms = MAX(age_ms / 2, is_urgent ? PIN_SPARED_MS : WARNED_MS);
    if (is_due && age_ms > spared_ms && now_ms >= floor.raised_ms + RETURN_MS)
        pin_floor_raise(s->data, table->id, hlc_from_ms(now_ms - spared_ms));
}

static void run(void *shard)
{
    struct shard *s = shard;
    struct keeper k = {s, data_session_open(s->data, PRINCIPAL_NODE)};
    struct error ignored;
    for (uint64_t pause_ns = PAUSE_NS; data_sleep(k.session, pause_ns, &ignored) == ST_OK && list_tables(&k);) {
        uint64_t began_ns = env_now_ns(s->node->env);
        if (!measure(&k)) continue;
        pause_ns = MIN(MAX(PAUSE_NS, REST * (env_now_ns(s->node->env) - began_ns)), REST_MS_MAX * NS_PER_MS);
        for (size_t i = 0; i < BUF_COUNT(k.tables, struct pinned_table); i++)
            judge(s, &BUF_ITEMS(k.tables, struct pinned_table)[i]);
    }
    data_session_close(k.session);
    buf_deinit(&k.tables);
    s->keeps_pins = false;
}

void pin_keeper_wake(struct shard *s)
{
    if (s->keeps_pins || s->data == NULL || data_stopping(s->data) || !disk_is_short(&s->node->disk) ||
        MUTATION("pin_outlasts_full_disk"))
        return;
    s->keeps_pins = true;
    data_spawn(s->data, run, s);
}
