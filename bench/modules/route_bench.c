/* route_bench.c - what it costs to know where a key is: key → slot → partition → the store of its leader, in nanoseconds.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Usage: route_bench
 * With the functions that a request goes through (router/gate.c), on catalogs of some sizes, whose partitions are shared by tables of
 * at most 1,024 partitions. Keys come in no order and all tables are asked, so that with many partitions the processor's caches do not
 * have them: a node that serves few of them is quicker. Each column is the processor time up to there, the best of ROUNDS. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/map.h"
#include "base/mem.h"
#include "env/env.h"
#include "model/catalog/catalog.h"
#include "model/view/memory_view.h"

enum { KEYS = 1 << 17, KEY_BYTES = 18, KEY_NUMBERS = 1000000, ROUNDS = 5 };

#define IN_TABLE        1024u
#define FIRST_TABLE     2u /* behind the default one … */
#define FIRST_PARTITION 3u /* … and its partition, and the catalog's */

static char keys[KEYS][KEY_BYTES + 1];
static uint32_t tables[KEYS]; /* which one the key is looked for in */

static uint64_t time_used(void)
{
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

/* The catalog's rows, made by its own ops. */
struct maker {
    struct memory_view rows;
    hlc_t ts;
};

static void make(struct maker *m, uint16_t opcode, struct buf *body)
{
    struct buf result = {0};
    struct op op = {.semantics = OP_SEMANTICS, .opcode = opcode, .body = buf_view(body)};
    if (memory_view_run(&m->rows, &op, m->ts += 1024, &result) != ST_OK || result.p[0] != 'i') abort();
    buf_deinit(&result);
    buf_clear(body);
}

/* Key number n, of a table of so many partitions. In a directory each partition has a tenant of its own. */
static size_t key_of(char out[KEY_BYTES + 1], struct partitioner by, uint32_t partitions, uint32_t n)
{
    if (!is_directory(by)) return (size_t)snprintf(out, KEY_BYTES + 1, "bench:%012u", n);
    return (size_t)snprintf(out, KEY_BYTES + 1, "t%06u:%010u", (unsigned)((uint64_t)n * partitions / KEY_NUMBERS), n);
}

static void assign_tenants(struct maker *m, struct bytes name, uint32_t count, struct buf *body)
{
    struct buf names = {0};
    char text[16];
    for (uint32_t i = 0; i < count; i++) {
        buf_put_lp(&names, bytes_of(text, (size_t)snprintf(text, sizeof text, "t%06u", i)));
        uint32_t n = i % CATALOG_ASSIGN_MAX + 1;
        if (n != CATALOG_ASSIGN_MAX && i + 1 != count) continue;
        catalog_op_assign(body, name, 0, true, "", n, buf_view(&names));
        make(m, CATALOG_ASSIGN, body);
        buf_clear(&names);
    }
    buf_deinit(&names);
}

/* Tables of the same size, cut evenly: ordered ones at keys. */
static void make_table(struct maker *m, struct partitioner by, unsigned number, uint32_t partitions, struct buf *body)
{
    struct table_definition d;
    char text[KEY_BYTES + 1];
    struct point *borders = mem_zalloc(partitions * sizeof *borders);
    definition_init(&d);
    definition_name(&d, bytes_of(text, (size_t)snprintf(text, sizeof text, "t%u", number)), NULL);
    d.by = by;
    d.partitions = partitions;
    for (uint32_t i = 1; i < partitions; i++) {
        key_of(text, by, partitions, (uint32_t)(((uint64_t)i * KEY_NUMBERS + partitions - 1) / partitions));
        if (is_directory(by)) text[8] = 0; /* where the tenant begins */
        place_of(by, bytes_str(text), &borders[i - 1]);
    }
    catalog_op_table_create(body, &d, borders, place_ordered(by) ? partitions - 1 : 0);
    make(m, CATALOG_TABLE_CREATE, body);
    if (is_directory(by)) assign_tenants(m, bytes_str(d.name), partitions, body);
    mem_free(borders);
}

static struct catalog *catalog_of(struct partitioner by, uint32_t partitions)
{
    struct maker m = {.ts = hlc_from_ms(1000)};
    struct lineage lineage = {0};
    struct buf body = {0};
    memory_view_init(&m.rows, TABLE_CATALOG, 0, SLOTS);
    lineage_grow(&lineage, 1);
    catalog_op_init(&body, (const uint8_t[16]){1}, (const uint8_t[16]){2}, "n1:1", 1, &lineage,
                    &(struct catalog_site){.capacity = CATALOG_CAPACITY}, 1, 1, 0);
    make(&m, CATALOG_INIT, &body);
    for (unsigned i = 0; i * IN_TABLE < partitions; i++) make_table(&m, by, i, MIN(partitions, IN_TABLE), &body);
    struct catalog *c = catalog_new();
    for (const struct row_node *n = row_tree_first(&m.rows.rows); n != NULL; n = row_tree_next(n))
        if (catalog_load_row(c, n->key, n->value) != ST_OK) abort();
    memory_view_deinit(&m.rows);
    buf_deinit(&body);
    catalog_index(c);
    return c;
}

struct route {
    const struct catalog *catalog;
    struct partitioner by;
    struct map leaders; /* partition id → what the gate knows of it */
};

/* How far each way goes: to the slot, the partition, the store. */
static uint64_t go(const struct route *r, size_t i, int steps)
{
    struct point at;
    place_of(r->by, bytes_of(keys[i], KEY_BYTES), &at);
    if (steps == 0) return at.slot;
    uint64_t id = 0, gained;
    catalog_route(r->catalog, tables[i], &at, &id, &gained);
    if (steps == 1) return id;
    return *(const store_addr_t *)map_get(&r->leaders, id);
}

static void measure(const char *name, struct partitioner by, uint32_t count)
{
    struct catalog *c = catalog_of(by, count);
    struct route r = {.catalog = c, .by = by};
    struct rng rng;
    store_addr_t *stores = mem_zalloc((count + FIRST_PARTITION) * sizeof *stores);
    rng_init(&rng, count);
    for (uint32_t i = 0; i < count + FIRST_PARTITION; i++) map_set(&r.leaders, i, &stores[i]);
    for (size_t i = 0; i < KEYS; i++) {
        key_of(keys[i], by, MIN(count, IN_TABLE), (uint32_t)rng_below(&rng, KEY_NUMBERS));
        tables[i] = (uint32_t)(FIRST_TABLE + rng_below(&rng, (count + IN_TABLE - 1) / IN_TABLE));
    }
    printf("%-9s %6u partitions", name, count);
    for (int steps = 0; steps < 3; steps++) {
        uint64_t best = UINT64_MAX, sum = 0;
        for (int round = 0; round < ROUNDS; round++) {
            uint64_t began = time_used();
            for (size_t i = 0; i < KEYS; i++) sum += go(&r, i, steps);
            best = MIN(best, time_used() - began);
        }
        __asm__ volatile("" : : "r"(sum)); /* it is wanted */
        printf("%s %6.1f ns", steps == 0 ? "" : ",", (double)best / KEYS);
    }
    printf("\n");
    fflush(stdout);
    map_deinit(&r.leaders);
    mem_free(stores);
    catalog_unref(c);
}

int main(void)
{
    static const uint32_t counts[] = {16, 256, 4096, 32768};
    printf("                             to the slot, partition, store\n");
    for (size_t i = 0; i < ARRAY_COUNT(counts); i++) measure("hash", (struct partitioner){HASH_TAG, 0}, counts[i]);
    for (size_t i = 0; i < ARRAY_COUNT(counts); i++) measure("range", (struct partitioner){ORDERED, 0}, counts[i]);
    for (size_t i = 0; i < ARRAY_COUNT(counts); i++)
        measure("directory", (struct partitioner){DIRECTORY_UNTIL, ':'}, MIN(counts[i], CATALOG_TENANTS_MAX));
    return 0;
}
