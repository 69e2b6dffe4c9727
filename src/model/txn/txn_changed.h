/* txn_changed.h - what has become of some keys between two timestamps, for the archive of backups.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    encodings, from cluster version 3. Changes are stored in archives, so their format is permanent.
 * Threading:  pure.
 *
 *   op       rest of the body                                          number with VERDICT_OK   rest of the answer
 *   CHANGED  since, read_ts, bytes_max, resume lp, changed keys        keys that are done       resume lp, key changes
 *
 * It only reads, and the caller must know that all commits up to read_ts have been written. It stops at the first key that lies in
 * another partition. `resume` is empty, or says where the first key that is not done goes on. From cluster version 7, `since`
 * may be read_ts, for a caller that takes every key as replaced. */
#ifndef CAIRN_MODEL_TXN_CHANGED_H
#define CAIRN_MODEL_TXN_CHANGED_H

#include "model/txn/txn_transfer.h"

/* Encoding: replaced u8 | key lp. */
struct changed_key {
    struct bytes key;
    bool replaced; /* it was absent at some time since */
};
void changed_key_put(const struct changed_key *key, struct buf *out);
bool changed_key_get(struct reader *in, struct changed_key *out); /* as txn_item_get */

enum key_change_kind {
    CHANGE_KEY,    /* a key_record, which replaces the key */
    CHANGE_MORE,   /* the next record of that key */
    CHANGE_GONE,   /* a key_record that has only the key */
    CHANGE_PATCH,  /* a key_record with the new head, and elements that have changed or are deleted */
    CHANGE_SALTED, /* as CHANGE_GONE: its value is in another table */
    CHANGE_ERASED, /* lo lp, hi lp, suffix lp, as in txn_erase.h. If all are empty, it is the whole table */
    CHANGE_BLOB,   /* backup/repository/segment.h */
    CHANGE_KINDS
};

/* Encoding: kind u8 | content lp. */
struct key_change {
    enum key_change_kind kind;
    struct bytes content;
};
void key_change_put(const struct key_change *change, struct buf *out);
bool key_change_get(struct reader *in, struct key_change *out); /* as txn_item_get */

#endif
