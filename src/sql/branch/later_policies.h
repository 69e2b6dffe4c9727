/* later_policies.h - tells the tables whose row policies have changed since the moment of a branch.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: later_policies_read blocks the fiber. */
#ifndef CAIRN_SQL_BRANCH_LATER_POLICIES_H
#define CAIRN_SQL_BRANCH_LATER_POLICIES_H

#include "base/map.h"
#include "data/data.h"
#include "sql/catalog/schema.h"

/* It begins as zero. Both maps are by a table's oid. */
struct later_policies {
    struct map
        differences; /* the hashes of its policies of then and of now, combined by XOR, so that equal ones cancel out */
    struct map secured; /* those that exist now, and have row-level security */
};

void later_policies_note(struct later_policies *later, const struct relation *policy, struct bytes stored);
/* Reads the present definitions of a database. `s` is outside a transaction. */
enum status later_policies_read(struct later_policies *later, struct data_session *s, uint32_t table,
                                struct error *err);
/* False for a table that is gone, or whose policies no longer apply. */
bool later_policies_differ(const struct later_policies *later, uint32_t table_oid);
void later_policies_deinit(struct later_policies *later);

#endif
