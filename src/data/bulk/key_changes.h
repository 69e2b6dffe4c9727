/* key_changes.h - makes the writes of one transaction from the archive's changes of keys (model/txn/txn_changed.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a key may be replaced, patched and deleted many times, and a transaction writes it once. So the changes are sorted by key,
 *             and each key's are folded into one write. It knows no value types.
 * Memory:     as a transaction's write set, which spills; and all that is written to one key, at most DATA_VALUE_MAX.
 * Threading:  the session's fiber. */
#ifndef CAIRN_DATA_BULK_KEY_CHANGES_H
#define CAIRN_DATA_BULK_KEY_CHANGES_H

#include "data/data.h"
#include "model/txn/txn_changed.h"

struct key_changes;

struct key_changes *key_changes_new(struct data_session *s);
void key_changes_free(struct key_changes *changes); /* NULL is fine */

/* Takes CHANGE_KEY, CHANGE_MORE, CHANGE_PATCH and CHANGE_GONE, in their order. */
enum status key_changes_add(struct key_changes *changes, uint32_t table, const struct key_change *change,
                            struct error *err);
/* The table loses all that it has, and all that was added for it so far. */
void key_changes_empty_table(struct key_changes *changes, uint32_t table);

/* Shows the keys that the changes give a table which was empty, in their order. `string` is NULL unless the key is a string that never
 * expires. */
enum status key_changes_each(struct key_changes *changes, uint32_t table,
                             enum status (*each)(void *ctx, struct bytes key, const struct bytes *string,
                                                 struct error *err),
                             void *ctx, struct error *err);
/* That table now has those of its keys that lie in the ranges, and no others, so they will not be written. The ranges are rising pairs of
 * keys, each lp. They are copied. */
void key_changes_leave_out(struct key_changes *changes, uint32_t table, struct bytes ranges);

/* Adds the writes to the session's transaction. Nobody else may write those tables until it has ended. */
enum status key_changes_write(struct key_changes *changes, struct error *err);

#endif
