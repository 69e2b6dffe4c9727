/* zone_rules.h - the time zones on whose rules an index depends, and whether this node has the same rules.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   `AT TIME ZONE 'America/Vancouver'` counts as immutable, but governments change the rules. A node with other rules
 *            for an index's zones can neither find nor make its entries (src/sql/catalog/README.md).
 * Threading: one shard. Nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_INDEXES_ZONE_RULES_H
#define CAIRN_SQL_CATALOG_INDEXES_ZONE_RULES_H

#include "scalar/expr/expr.h"
#include "sql/catalog/schema.h"

/* Zeroed, it has no zone. The owner deinits `names`. */
struct zone_uses {
    struct buf names; /* each followed by a space; only of zones with rules, and so not UTC or an offset */
    bool any;         /* a zone is not a constant, or there are too many */
};

static inline bool zone_uses_are_empty(const struct zone_uses *uses) { return !uses->any && uses->names.n == 0; }
void zone_uses_add_call(struct zone_uses *uses, const struct expr *call); /* of a built-in function */
void zone_uses_add_text(struct zone_uses *uses, const char *text);        /* a routine's body, which is not bound */
void zone_uses_add_name(struct zone_uses *uses, struct bytes name);       /* ignores what is no zone */

/* This node's rules for those zones, as an index records them. */
struct zone_rules zone_rules_for(const struct zone_uses *uses, struct arena *arena);

bool index_has_other_zone_rules(const struct index *index);
/* The same, but for a table with PARTITION BY, whose index has no entries, it looks at the partitions. */
bool index_tree_has_other_zone_rules(struct sql_txn *txn, const struct relation *table, const struct index *index);
/* Fails with 55000 if it has. */
bool index_check_zone_rules(const struct index *index, struct sql_error *err);

#endif
