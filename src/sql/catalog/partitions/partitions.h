/* partitions.h - PARTITION BY: tables whose rows lie in other tables. Not to be confused with placement.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a parent has no rows of its own. Storage passes its scans and changes on to its partitions, which are
 *             ordinary tables, or parents in turn (storage/rows/routing.h).
 * Invariants: a partition has its parent's columns, at the same positions unless partition_columns.h says otherwise. Every row of a
 *             partition is one that its parent would route there.
 * Threading:  one shard; nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_PARTITIONS_PARTITIONS_H
#define CAIRN_SQL_CATALOG_PARTITIONS_PARTITIONS_H

#include "sql/catalog/schema.h"

enum { PARTITIONS_MAX = 4096, PARTITION_LEVELS_MAX = 8 };

/* The letters of pg_partitioned_table.partstrat. */
enum partition_strategy { BY_NOTHING, BY_HASH = 'h', BY_LIST = 'l', BY_RANGE = 'r' };

/* Bounds are compared with a row's key as bytes: each is the value_encode_key of its values. In a range, MINVALUE ends
 * the bound, and MAXVALUE ends it with 0xff, with which no value begins. */
struct partition_bound {
    struct bytes *keys; /* of a list; or a range's first key and the one after its last */
    size_t key_count;
    uint32_t modulus, remainder;
    bool is_default;
    const char *shown; /* FOR VALUES …, or DEFAULT */
};

struct partition_expression {
    const char *sql; /* NULL: the key is a column */
    uint32_t type;
    const struct row_expression *bound; /* storage's own */
};

struct partitioning {
    /* As a parent. */
    enum partition_strategy strategy;
    int16_t *key_numbers; /* column.number */
    size_t key_count;
    struct partition_expression *expressions; /* for each key; NULL if all are columns */
    uint32_t *partitions;
    size_t partition_count;
    bool by_region;  /* see regional.h */
    uint8_t edition; /* in which the expressions are computed (editions.h) */
    /* What new partitions get unless they have options of their own. Its home_oid is 0, and so is its group_oid unless they are to
     * be colocated with a table. */
    struct placement handed_down;
    /* As a partition. */
    bool is_automatic;   /* the option partition_every has made it */
    uint32_t parent_oid; /* or 0 */
    struct partition_bound bound;
    int16_t *column_order; /* see partition_columns.h */
    size_t column_order_count;
};

static inline bool relation_is_partitioned(const struct relation *table)
{
    return table->partitioning != NULL && table->partitioning->strategy != BY_NOTHING;
}
static inline uint32_t partition_parent_oid(const struct relation *table)
{
    return table->partitioning != NULL ? table->partitioning->parent_oid : 0;
}
static inline size_t partition_count(const struct relation *table)
{
    return table->partitioning != NULL ? table->partitioning->partition_count : 0;
}
const struct relation *partition_at(struct sql_names *names, const struct relation *parent,
                                    size_t index);                                              /* NULL: dropped */
const struct relation *partition_parent(struct sql_names *names, const struct relation *table); /* or NULL */
/* Its position in a row. An expression's is column_count + index: for the calls below, the caller appends their values to the row. */
int partition_key_column(const struct relation *parent, size_t index);
uint32_t partition_key_type(const struct relation *parent, size_t index);
static inline size_t partition_expression_count(const struct relation *table)
{
    return table->partitioning != NULL && table->partitioning->expressions != NULL ? table->partitioning->key_count : 0;
}

/* Replaces `out` with a row's key. Returns false if it has a NULL. */
bool partition_key_of(const struct relation *parent, const struct value *row, struct buf *out);
bool partition_bound_holds(enum partition_strategy strategy, const struct partition_bound *bound, struct bytes key,
                           bool whole);
/* The partition for a row, one level down; NULL if there is none. */
const struct relation *partition_for_row(struct sql_names *names, const struct relation *parent,
                                         const struct value *row, struct buf *scratch);

/* What stands for a parent's index or constraint in its partition: the first that is defined alike. NULL if there is none. */
const struct index *partition_index(const struct relation *partition, const struct index *of_parent);
bool partition_indexes_alike(const struct relation *partition, const struct index *own, const struct index *of_parent);
const struct constraint *partition_constraint(const struct relation *partition, const struct relation *parent,
                                              const struct constraint *of_parent);
/* The other way round: NULL if the table is no partition, or this is its own. */
const struct index *partition_parent_index(struct sql_names *names, const struct relation *table,
                                           const struct index *index);
const struct constraint *partition_parent_constraint(struct sql_names *names, const struct relation *table,
                                                     const struct constraint *constraint);

const struct constraint *relation_constraint(const struct relation *relation, uint32_t oid); /* or NULL */
static inline bool constraint_is_key(const struct constraint *constraint)
{
    return constraint->kind == CONSTRAINT_PRIMARY || constraint->kind == CONSTRAINT_UNIQUE;
}
/* Unlike relation_primary, it also finds a DEFERRABLE primary key, by which the rows are not ordered. */
const struct constraint *relation_primary_constraint(const struct relation *table);
/* The constraint of an index that is a DEFERRABLE key, or NULL. Such an index has neither `unique` nor `primary`. */
const struct constraint *index_deferrable_key(const struct relation *table, const struct index *index);
bool relation_has_deferrable_key(const struct relation *table);

#endif
