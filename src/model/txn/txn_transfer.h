/* txn_transfer.h - whole keys as records, which are exported at a timestamp and imported elsewhere.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the encodings of the ops that backups are made of. A record does not depend on the type of its key, on the
 *             partitioning or on the size of the cluster. Records are stored in backups, so their format is permanent.
 * Threading:  pure.
 *
 *   op          rest of the body                                 number with VERDICT_OK   rest of the answer
 *   HELD_TIME   -                                                the partition's time     1 if it keeps history for a backup
 *   EXPORT      read_ts (0: the newest), bytes_max, a position,  when it was read         the next position, then records
 *               the point at which to stop
 *   IMPORT      salt, enum import_values u8, records             -                        - */
#ifndef CAIRN_MODEL_TXN_TRANSFER_H
#define CAIRN_MODEL_TXN_TRANSFER_H

#include "model/txn/txn_op.h"
#include "table/definition.h"

/* The retention of every table while a backup runs. */
#define TXN_HELD_RETENTION_MS TABLE_RETENTION_MAX_MS

/* A large collection takes several records. Only the last has the head, so the key appears when it is complete.
 * Encoding: key lp | slot varint | head lp | elements lp. */
struct key_record {
    struct bytes key;
    uint16_t slot;         /* of a table whose keys have parts: where this part lies. Otherwise 0 */
    struct bytes head;     /* as in a head row, with version and incarnation 0; empty: more records of the key follow */
    struct bytes elements; /* txn_element, to the end */
};
void key_record_put(const struct key_record *record, struct buf *out);
bool key_record_get(struct reader *in, struct key_record *out); /* as txn_item_get */
/* The value of a key that holds a short string. */
bool key_record_string(const struct key_record *record, struct bytes *out);
/* Likewise, if a bulk run would write the key just as an import does. */
bool key_record_fits_run(const struct key_record *record, struct bytes *out);
/* Appends the value of a string of any length that has no expiry, if the record has all of it. Otherwise false. */
bool key_record_plain_string(const struct key_record *record, struct buf *out);
/* Appends the value of an ITEM_HEAD that writes the record's head and elements, whichever of the key's fields have expired. */
void key_record_put_head_item(const struct key_record *record, struct buf *out);
void key_record_put_string(struct bytes key, struct bytes value, struct buf *out);
const char *key_record_type(const struct key_record *record); /* as Redis's TYPE says it */

enum import_values {
    IMPORT_KEYS,
    IMPORT_PARTS,     /* of salted keys and round-robin streams */
    IMPORT_MERGED,    /* of a multi-master table */
    IMPORT_REGISTERS, /* of one with conflicts paxos */
};

/* Where an export goes on. The bytes are borrowed. */
struct export_position {
    struct point at;
    struct bytes row;     /* a head row without its table; empty: the first at that point */
    struct bytes element; /* the first element of that key which has not been exported */
};
void export_position_put(const struct export_position *position, struct buf *out);
bool export_position_get(struct reader *in, struct export_position *out);
/* The position of a key in an ordered table. */
void export_position_put_key(struct partitioner by, struct bytes key, struct buf *out);

#endif
