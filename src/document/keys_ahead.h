/* keys_ahead.h - reads the keys that many writes to a collection will ask for, in one request.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   only about time. While collection.ahead points here, a look-up by a unique key or a check for a duplicate that finds its key sends
 *            nothing. The keys are locked, or validated by the commit if the collection is optimistic, so their values stay true until the
 *            transaction itself writes them.
 * Ownership: it has memory of its own, and must not outlive the transaction. All zero is empty. */
#ifndef CAIRN_DOCUMENT_KEYS_AHEAD_H
#define CAIRN_DOCUMENT_KEYS_AHEAD_H

#include "document/collection.h"

enum { KEYS_AHEAD_DOCUMENTS = 128 }; /* that are worth reading at once */

struct keys_ahead {
    struct arena memory;
    struct buf wanted; /* struct bytes */
    bool wants_owners; /* of the index entries that it finds */
    struct map values; /* by the hash of the key */
};

/* These three pass over what is missing or invalid: the write will report that. */
void keys_ahead_want_id(struct keys_ahead *ahead, struct collection *collection, struct bson id);
void keys_ahead_want_unique(struct keys_ahead *ahead, struct collection *collection, struct bson document);
/* The one document that a query can match, if it gives an _id or all the fields of a unique index. */
void keys_ahead_want_match(struct keys_ahead *ahead, struct collection *collection, struct bson query);
void keys_ahead_read(struct keys_ahead *ahead, struct collection *collection);
void keys_ahead_deinit(struct keys_ahead *ahead); /* leaves it empty */

/* For a query that gives all the fields of a unique index: whether collection.ahead has that entry. *out_id is then the key of the
 * document's _id, or empty if no document has those values. */
bool keys_ahead_find_match(struct collection *collection, struct bson query, struct bytes *out_id);
/* `ahead` may be NULL in both. */
const struct data_value *keys_ahead_find(const struct keys_ahead *ahead, struct bytes key); /* NULL: it was not read */
void keys_ahead_forget(struct keys_ahead *ahead, struct bytes key);

#endif
