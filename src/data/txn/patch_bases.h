/* patch_bases.h - the large values that a transaction has lately locked, so that it can write a patch in place of a new value.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    no caller of the data API knows of patches. Whoever reads a key of an internal table under a lock and then puts a
 *             similar value commits an ITEM_PATCH. The value and its version come from the same answer of the leader, and the commit
 *             validates that version. So a value that is out of date or forgotten can cost bytes, but can't change what is written.
 * Memory:     about the transaction's memory for its write set, and little while the node's memory is short. Beyond that the older
 *             half is forgotten.
 * Threading:  the transaction's fiber. */
#ifndef CAIRN_DATA_TXN_PATCH_BASES_H
#define CAIRN_DATA_TXN_PATCH_BASES_H

#include "data/data_internal.h"

void patch_bases_add(struct txn *t, const struct table_ref *table, struct bytes key, const struct txn_value *locked);
/* Gives a put its patch, if that is much shorter than the value. It is borrowed until the next call. */
void patch_bases_attach(struct txn *t, const struct table_ref *table, struct bytes key, struct key_write *write);
void patch_bases_forget(struct txn *t);

#endif
