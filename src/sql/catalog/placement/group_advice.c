/* group_advice.c - see group_advice.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each table gets the column whose value other tables of the same transaction have most often. Two tables are linked if they mostly
 * agree in those columns. Linked tables are advised as a group only if that makes most of their transactions local: one table that
 * all of them write under another key would make each commit cross partitions, which costs more than the group gains. So would an
 * index that stays in the database's own partitions. */
#include "sql/catalog/placement/group_advice.h"

#include <stdlib.h>

#include "sql/catalog/schema.h"

enum {
    TRANSACTIONS_MAX = 1024,
    COLUMNS_MAX = 8,       /* that are told apart in one table */
    LINK_MIN = 2,          /* transactions in which two tables agree */
    TRANSACTIONS_MIN = 20, /* of a group */
    LOCAL_PERCENT_MIN = 70,
    KEYS_MIN = 4,    /* with fewer values there is nothing to spread */
    KEYS_KNOWN = 64, /* with so many, the sample does not show them all */
    PARTITIONS_A_NODE = 4,
    PARTITIONS_MIN = 24,
    PARTITIONS_MAX = 1024,
    NO_TABLE = ADVICE_TABLES_MAX,
};

struct write {
    unsigned table; /* its position in advice.tables, or NO_TABLE */
    uint16_t column;
    uint32_t hash;
};

struct transaction {
    struct write *writes;
    size_t count;
};

struct table {
    uint32_t oid;
    struct {
        uint16_t number;
        unsigned agreements;
    } columns[COLUMNS_MAX];
    uint16_t column; /* the chosen one; 0: none */
    unsigned group;  /* the lowest position among the tables that it is linked with */
};

struct advice {
    struct arena *arena;
    struct transaction *transactions;
    size_t transaction_count;
    struct table tables[ADVICE_TABLES_MAX];
    unsigned table_count;
};

void sampled_write_add(struct buf *writes, struct sampled_write write)
{
    uint8_t encoded[SAMPLED_WRITE_BYTES];
    put_u32(encoded, write.table);
    put_u16(encoded + 4, write.column);
    put_u32(encoded + 6, write.hash);
    for (size_t at = 0; at < writes->n; at += sizeof encoded)
        if (memcmp(writes->p + at, encoded, sizeof encoded) == 0) return;
    buf_put(writes, encoded, sizeof encoded);
}

static unsigned table_position(struct advice *a, uint32_t oid)
{
    unsigned i = 0;
    while (i < a->table_count && a->tables[i].oid != oid) i++;
    if (i == a->table_count && i != NO_TABLE) a->tables[a->table_count++] = (struct table){.oid = oid, .group = i};
    return i;
}

static void read_sample(struct advice *a, struct bytes sample)
{
    for (struct reader all = reader_of(sample); reader_left(&all) != 0 && a->transaction_count < TRANSACTIONS_MAX;) {
        struct reader in = reader_of(reader_lp(&all));
        size_t count = reader_left(&in) / SAMPLED_WRITE_BYTES;
        if (all.failed || count > SAMPLED_WRITES_MAX) return;
        struct write *writes = ARENA_ARRAY(a->arena, struct write, count + 1);
        for (size_t i = 0; i < count; i++) {
            writes[i].table = table_position(a, reader_u32(&in));
            writes[i].column = reader_u16(&in);
            writes[i].hash = reader_u32(&in);
        }
        a->transactions = arena_grow(a->arena, a->transactions, a->transaction_count, sizeof *a->transactions);
        a->transactions[a->transaction_count++] = (struct transaction){writes, count};
    }
}

/* ---- columns ---- */

static bool has_value(const struct write *write) { return write->column != 0 && write->column < SAMPLED_INDEX; }

static void count_agreements(struct advice *a, const struct transaction *t, const struct write *write)
{
    if (write->table == NO_TABLE || !has_value(write)) return;
    struct table *table = &a->tables[write->table];
    size_t at = 0;
    while (at < COLUMNS_MAX && table->columns[at].number != write->column && table->columns[at].number != 0) at++;
    if (at == COLUMNS_MAX) return;
    table->columns[at].number = write->column;
    for (const struct write *other = t->writes; other < t->writes + t->count; other++)
        table->columns[at].agreements += other->table != write->table && has_value(other) && other->hash == write->hash;
}

static void choose_columns(struct advice *a)
{
    for (const struct transaction *t = a->transactions; t < a->transactions + a->transaction_count; t++)
        for (size_t i = 0; i < t->count; i++) count_agreements(a, t, &t->writes[i]);
    for (struct table *table = a->tables; table < a->tables + a->table_count; table++) {
        unsigned most = 0;
        for (size_t i = 0; i < COLUMNS_MAX; i++) {
            if (table->columns[i].agreements <= most) continue;
            most = table->columns[i].agreements;
            table->column = table->columns[i].number;
        }
    }
}

static bool is_chosen(const struct advice *a, const struct write *write)
{
    return write->table != NO_TABLE && write->column != 0 && write->column == a->tables[write->table].column;
}

/* ---- groups ---- */

static void link_tables(struct advice *a)
{
    struct pair {
        unsigned together, agree;
    } *pairs = ARENA_ARRAY(a->arena, struct pair, (size_t)a->table_count * a->table_count + 1);
    for (const struct transaction *t = a->transactions; t < a->transactions + a->transaction_count; t++)
        for (const struct write *x = t->writes; x < t->writes + t->count; x++)
            for (const struct write *y = t->writes; is_chosen(a, x) && y < t->writes + t->count; y++) {
                if (!is_chosen(a, y) || y->table <= x->table) continue;
                pairs[x->table * a->table_count + y->table].together++;
                pairs[x->table * a->table_count + y->table].agree += x->hash == y->hash;
            }
    for (unsigned i = 0; i < a->table_count * a->table_count; i++) {
        if (pairs[i].agree < LINK_MIN || 2 * pairs[i].agree < pairs[i].together) continue;
        unsigned one = a->tables[i / a->table_count].group, other = a->tables[i % a->table_count].group;
        for (unsigned k = 0; k < a->table_count; k++)
            if (a->tables[k].group == MAX(one, other)) a->tables[k].group = MIN(one, other);
    }
}

struct keys {
    uint32_t hashes[KEYS_KNOWN];
    size_t count;
};

static uint32_t bucket_of(uint32_t hash, uint32_t partitions)
{
    return placement_bucket_of(partitions, placement_hash_of((uint64_t)hash << 32));
}

/* While the number of partitions is not chosen, no two values are taken to share one. */
static bool share_partition(const struct write *a, const struct write *b, uint32_t partitions)
{
    return partitions != 0 ? bucket_of(a->hash, partitions) == bucket_of(b->hash, partitions) : a->hash == b->hash;
}

static bool changes_global_index(const struct advice *a, const struct write *write)
{
    return write->column >= SAMPLED_INDEX && write->column != SAMPLED_READ &&
           write->column - SAMPLED_INDEX != a->tables[write->table].column;
}

static void count_transaction(const struct advice *a, const struct transaction *t, unsigned group,
                              struct advised_group *out, struct keys *keys)
{
    const struct write *first = NULL;
    bool writes_group = false, crosses = false;
    for (const struct write *write = t->writes; write < t->writes + t->count; write++) {
        bool is_member = write->table != NO_TABLE && a->tables[write->table].group == group;
        writes_group = writes_group || (is_member && write->column != SAMPLED_READ);
        if (is_member && is_chosen(a, write) && first == NULL) first = write;
        crosses = crosses || !is_member || changes_global_index(a, write) ||
                  (is_chosen(a, write) && !share_partition(write, first, out->partitions));
    }
    out->transactions += writes_group;
    if (first == NULL || crosses) return;
    out->local++;
    size_t at = 0;
    while (at < keys->count && keys->hashes[at] != first->hash) at++;
    if (at == keys->count && at < KEYS_KNOWN) keys->hashes[keys->count++] = first->hash;
}

static size_t count_collisions(const struct keys *keys, uint32_t partitions)
{
    bool taken[PARTITIONS_MAX] = {0};
    size_t collisions = 0;
    for (size_t i = 0; i < keys->count; i++) {
        uint32_t bucket = bucket_of(keys->hashes[i], partitions);
        collisions += taken[bucket];
        taken[bucket] = true;
    }
    return collisions;
}

/* Keys that share a bucket can never be on different nodes, which matters if there are few. */
static uint32_t choose_partitions(const struct keys *keys, unsigned nodes)
{
    uint32_t least = MIN(MAX(PARTITIONS_A_NODE * nodes, (uint32_t)PARTITIONS_MIN), (uint32_t)PARTITIONS_MAX),
             best = least;
    for (uint32_t count = least; keys->count < KEYS_KNOWN && count <= MIN(4 * least, (uint32_t)PARTITIONS_MAX); count++)
        if (count_collisions(keys, count) < count_collisions(keys, best)) best = count;
    return best;
}

static int by_oid(const void *left, const void *right)
{
    const struct advised_table *a = left, *b = right;
    return (a->oid > b->oid) - (a->oid < b->oid);
}

static bool judge_group(struct advice *a, unsigned group, unsigned nodes, struct advised_group *out)
{
    struct keys keys = {0};
    *out = (struct advised_group){0};
    for (const struct table *table = a->tables; table < a->tables + a->table_count; table++) {
        if (table->group != group) continue;
        out->tables = arena_grow(a->arena, out->tables, out->table_count, sizeof *out->tables);
        out->tables[out->table_count++] = (struct advised_table){table->oid, table->column};
    }
    if (out->table_count < 2) return false;
    qsort(out->tables, out->table_count, sizeof *out->tables, by_oid);
    for (size_t i = 0; i < a->transaction_count; i++) count_transaction(a, &a->transactions[i], group, out, &keys);
    out->partitions = choose_partitions(&keys, nodes);
    out->transactions = out->local = 0;
    for (size_t i = 0; i < a->transaction_count; i++) count_transaction(a, &a->transactions[i], group, out, &keys);
    return out->transactions >= TRANSACTIONS_MIN && 100 * out->local >= LOCAL_PERCENT_MIN * out->transactions &&
           keys.count >= KEYS_MIN;
}

size_t group_advice(struct bytes sample, unsigned nodes, struct arena *arena, struct advised_group **out)
{
    struct advice *a = ARENA_NEW(arena, struct advice);
    size_t count = 0;
    a->arena = arena;
    read_sample(a, sample);
    choose_columns(a);
    link_tables(a);
    *out = ARENA_ARRAY(arena, struct advised_group, a->table_count + 1);
    for (unsigned group = 0; group < a->table_count; group++) count += judge_group(a, group, nodes, &(*out)[count]);
    return count;
}
