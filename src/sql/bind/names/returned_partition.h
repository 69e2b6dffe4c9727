/* returned_partition.h - tableoid of a row that is written to a table with PARTITION BY.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: an inserted row has no key in the plan, and an updated one may have moved. So the row's values are routed again. */
#ifndef CAIRN_SQL_BIND_NAMES_RETURNED_PARTITION_H
#define CAIRN_SQL_BIND_NAMES_RETURNED_PARTITION_H

struct binder;
struct from_item;
struct function;

/* For sql/built_in. The function takes a table and a row of it, and gives the oid of the row's partition. */
void returned_partition_register(const struct function *function);

struct expr *bind_returned_partition(struct binder *binder, const struct from_item *table, int location);

#endif
