/* reserve.h - garbage records for what does not exist yet, such as the keys of a bulk load.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a transaction that makes something outside its commit records it as garbage first. Only its commit takes the record
 *             back. Otherwise a collector claims the record, which appends a zero byte to it, and frees what it names.
 * Threading:  calls block the session's fiber. */
#ifndef CAIRN_DATA_BULK_RESERVE_H
#define CAIRN_DATA_BULK_RESERVE_H

#include "data/data.h"

struct garbage_record {
    uint32_t table;
    struct bytes key;
    size_t bytes; /* of its value, before it is claimed */
};

/* Commits the record at once, then locks and deletes it in the session's transaction. The version is a witness for data/bulk/bulk.h. */
enum status data_reserve(struct data_session *s, struct garbage_record record, const void *value, uint64_t *out_version,
                         struct error *err);
/* Not in a transaction. After ST_OK no commit can take the record back, and `out_value` has its value. ST_BUSY: it is locked, or
 * gone. ST_NOT_READY: bulk runs may still arrive, which is considered only if `is_load` says that its value is that of a load. */
enum status data_claim(struct data_session *s, struct garbage_record record, bool (*is_load)(const uint8_t *value),
                       uint8_t *out_value, struct error *err);

#endif
