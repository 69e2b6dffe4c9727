/* txn_new_key.h - a put that its partition applies without reading the key.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: an ITEM_PUT whose `number` is TXN_NEW_KEY says that the key is absent if the transaction commits.
 *          Most index entries that a change adds are such keys. Nobody checks the claim. If it is wrong, all replicas alike count the
 *          key twice, and keep no history of its old value. */
#ifndef CAIRN_MODEL_TXN_NEW_KEY_H
#define CAIRN_MODEL_TXN_NEW_KEY_H

#include "model/txn/txn_op.h"

#define TXN_NEW_KEY 1u /* no version is this low */

static inline bool txn_item_is_new_key(const struct txn_item *item)
{
    return item->kind == ITEM_PUT && item->number == TXN_NEW_KEY;
}

#endif
