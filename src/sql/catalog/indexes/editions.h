/* editions.h - which edition of the functions a cluster uses, and which expressions that matters to.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a correction of an immutable function makes a new edition (enum edition). What stores a function's results records
 *            its edition, and goes on being computed in that (src/sql/catalog/README.md).
 * Threading: one shard. Nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_INDEXES_EDITIONS_H
#define CAIRN_SQL_CATALOG_INDEXES_EDITIONS_H

#include "scalar/expr/expr.h"
#include "sql/catalog/schema.h"

struct data;
struct zone_uses;

/* The newest edition that all nodes know. A transaction keeps the one that it began with, in its context. */
enum edition edition_of_cluster(struct data *data);

#define ALL_CORRECTIONS UINT32_MAX

/* A bit for each edition that may have changed the expression's result. It must not have been simplified, which computes
 * calls of constants. NULL has none. */
uint32_t corrections_of_expr(struct sql_context *context, const struct expr *expr);
/* Adds the time zones that it and its routines use (zone_rules.h). It must not have been simplified either. */
void zones_of_expr(struct sql_context *context, const struct expr *expr, struct zone_uses *uses);
/* Whether an expression with these corrections may give different results in the two editions. */
bool editions_differ(uint32_t corrections, enum edition a, enum edition b);

bool index_computes(const struct index *index);                            /* it has a predicate or an expression */
void index_choose_edition(const struct sql_txn *txn, struct index *index); /* for one that is about to be filled */
/* Whether its entries, or those of one of its partitions, may not be what the transaction would compute. */
bool index_has_other_edition(struct sql_txn *txn, const struct relation *table, const struct index *index,
                             uint32_t corrections);

/* The comment of a replacement that REINDEX CONCURRENTLY builds for no client. */
#define AUTOMATIC_REPLACEMENT_COMMENT "Cairn is rebuilding an outdated index"

#endif
