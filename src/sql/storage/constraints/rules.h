/* rules.h - the rules that a table's stored rows must obey, and their test.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   DDL tests the rules that it has not yet proven for a table's rows (ddl/prove.h), and `cairn check` tests all of
 *            them (check.h). A rule is tested by the function that enforces it for writers.
 *            Unique indexes are no such rules: their entries can't hold a duplicate. But see RULE_COLLATED_KEY.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_CONSTRAINTS_RULES_H
#define CAIRN_SQL_STORAGE_CONSTRAINTS_RULES_H

#include "base/map.h"
#include "sql/storage/table.h"

enum rule_kind {
    RULE_NOT_NULL, /* of a column, as is the next */
    RULE_DOMAIN,
    RULE_BOUND,        /* of a partition, and of the partitions above it */
    RULE_ITEM,         /* the shape of a DynamoDB table's item */
    RULE_COLLATED_KEY, /* of a unique index whose entries ignore a collation, as an earlier release has made them */
    RULE_CHECK,        /* of a constraint, as are the rest */
    RULE_EXCLUSION,
    RULE_DEFERRABLE_KEY,
    RULE_FOREIGN_KEY,
};

struct rule {
    enum rule_kind kind;
    size_t position;                   /* of the column, the index or the constraint */
    const char *name;                  /* likewise; NULL for a bound */
    const struct domain_rule *domains; /* of RULE_DOMAIN */
    const struct index *wanted;        /* of RULE_COLLATED_KEY: the index as it would be made today */
};

/* Zero but for the first three fields at the start. */
struct rules {
    struct sql_txn *txn;
    const struct relation *table;
    struct arena *arena; /* has the items */
    struct rule *items;
    size_t count;
    bool of_writer; /* see rules_check_domains */
};

void rules_add_not_null(struct rules *rules, size_t column);
/* For the domains in a column's type, also those of its elements and fields. Constraints that are NOT VALID are left out.
 * With `earlier`, which has earlier definitions by their oids, it adds only what those domains have gained since. */
bool rules_add_domains(struct rules *rules, size_t column, const struct map *earlier, struct sql_error *err);
bool rules_add_collated_key(struct rules *rules, size_t index, struct sql_error *err); /* nothing for other indexes */
void rules_add_bound(struct rules *rules);
void rules_add_item(struct rules *rules);                          /* all rows of other tables obey it */
void rules_add_constraint(struct rules *rules, size_t constraint); /* nothing for one that a unique index enforces */

/* For a table that the transaction has stored. Reads its newest rows, and fails at the first that breaks a rule. */
bool rules_prove(const struct rules *rules, struct sql_error *err);

/* Likewise: whether a row has this oid in a column of oids, or of arrays of them. */
bool rules_find_oid(struct sql_txn *txn, const struct relation *table, size_t column, uint32_t oid, bool *out,
                    struct sql_error *err);

/* For a writer: tests the values that differ from `old`, which may be NULL, against the domains in their columns' types. It leaves
 * out checks that are NOT VALID or not immutable, which hold only when a value is cast; and NULLs, unless `with_nulls`. */
bool rules_check_domains(struct sql_txn *txn, const struct relation *table, const struct value *old,
                         const struct value *values, bool with_nulls, struct arena *scratch, struct sql_error *err);

/* ---- for check.c, which reads at the snapshot and tests foreign keys beside the indexes ---- */

/* A violation is an error of class 23. A key is not tested here. */
bool rule_test_row(const struct rules *rules, const struct rule *rule, const struct table_row *row,
                   struct arena *scratch, struct sql_error *err);
/* Calls `report` for each row that has the deferrable or collated key of another, with error 23505. It returns whether to go on. */
bool rule_test_key(const struct rules *rules, const struct rule *rule,
                   bool (*report)(void *ctx, const struct rule *rule, const struct table_row *row), void *ctx,
                   struct sql_error *err);

#endif
