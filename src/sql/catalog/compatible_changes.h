/* compatible_changes.h - which changes of a partitioned table, an enum or a sequence the open writers may live with.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A writer of a partition guards its ancestors, but locks nothing of theirs, so a change of one fails its commit. A parent's index
 * does not concern it: each partition has an index of its own, and the DDL that adds that one waits for the writer. pg_restore
 * relies on this, as it makes a parent's keys and indexes while other jobs still load the partitions.
 * Threading: pure. */
#ifndef CAIRN_SQL_CATALOG_COMPATIBLE_CHANGES_H
#define CAIRN_SQL_CATALOG_COMPATIBLE_CHANGES_H

#include "sql/catalog/partitions/partitions.h"

/* Whether both are a partitioned table, and `changed` differs only by further indexes or keys. */
bool parent_only_gains_indexes(const struct relation *old, const struct relation *changed);
/* Whether it is an enum or a sequence, and the values that writers have taken from it are still good. */
bool object_keeps_its_values(const struct relation *old, const struct relation *changed);
/* Whether the rows and index entries keep their keys, so that the locks on them stay good. */
bool table_keeps_its_rows(const struct relation *old, const struct relation *changed);
/* Whether a row that was made for a partition, and routed to it, still belongs there as it is. */
bool partition_takes_same_rows(const struct relation *old, const struct relation *changed,
                               const struct relation *parent);

#endif
