/* locks_internal.h - the locks of tables that one transaction has.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CATALOG_LOCKS_LOCKS_INTERNAL_H
#define CAIRN_SQL_CATALOG_LOCKS_LOCKS_INTERNAL_H

#include "data/txn/lock_registration.h"
#include "sql/catalog/txn.h"

enum lock_strength { RELATION_WEAK, RELATION_STRONG };

struct held_relation {
    uint32_t oid;
    enum lock_strength strength;
    uint64_t savepoint; /* the newest when it was taken */
};

struct answered_recall {
    uint64_t id;
    struct lock_registration *registration;
};

struct relation_locks {
    uint64_t owner;               /* the data transaction that has them. They have ended if the session has another */
    struct buf held;              /* of struct held_relation, oldest first */
    struct buf recalls;           /* of struct answered_recall */
    struct held_relation awaited; /* only shown; its oid is 0 unless the leader is being asked */
};

const struct held_relation *relation_lock_find(const struct sql_txn *txn, uint32_t oid, enum lock_strength strength);

/* A key beside the table's definition, which is locked but never written. Its number is ENTRY_KEY, or the id of a recall. */
enum { ENTRY_KEY = 0 };
struct lock_key {
    uint8_t bytes[16];
};
static inline struct bytes lock_key(struct lock_key *key, uint32_t oid, uint64_t number)
{
    put_be32(key->bytes, PREFIX_OBJECT);
    put_be32(key->bytes + 4, oid);
    put_be64(key->bytes + 8, number);
    return bytes_of(key->bytes, sizeof key->bytes);
}

/* Ends the table's permits. *out_id is the number of the key that its present writers have locked, or 0 if there is no writer. */
bool recall_permits(struct sql_txn *txn, uint32_t oid, uint64_t *out_id, struct sql_error *err);

#endif
