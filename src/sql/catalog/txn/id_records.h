/* id_records.h - the keys of a database that say which transaction ids have ended.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   reads and writes them for transaction_ids.h, which has the invariants.
 * Threading: the session's fiber. The session has no open transaction, unless a function says so.
 * Errors:    as in data.h. */
#ifndef CAIRN_SQL_CATALOG_TXN_ID_RECORDS_H
#define CAIRN_SQL_CATALOG_TXN_ID_RECORDS_H

#include "data/data.h"

enum { ID_STEP = 2, ID_WATCH_MS = 60000 };

/* These numbers are stored, after PREFIX_OID_COUNTER. The last two keys end with an id. */
enum id_key_kind { ID_COUNTER = 2, ID_SUMMARY, ID_WATCH, ID_OUTCOME, ID_LOCK };
struct id_key {
    uint8_t bytes[16];
};
struct bytes id_key(struct id_key *space, enum id_key_kind kind, uint64_t id);
bool id_key_is(struct bytes key, enum id_key_kind kind, uint64_t *out_id);

/* The first three numbers are stored. An id is abandoned if others have ended it. */
enum id_status { ID_COMMITTED, ID_ABORTED, ID_ABANDONED, ID_RUNNING, ID_FORGOTTEN, ID_FUTURE };
struct id_outcome {
    enum id_status status;
    hlc_t given_at, ended_at; /* of one that has committed */
};

struct id_state {
    uint64_t next;      /* odd, and above all ids that were given */
    struct buf running; /* of uint64_t, rising */
    uint64_t summarized,
        swept;        /* the summary covers the ids below the first, and those below the second are forgotten */
    hlc_t watched_at; /* the version of ID_WATCH; or 0 */
};

/* Must have succeeded before the first draw. */
enum status id_records_start(struct data_session *s, uint32_t table, struct error *err);
enum status id_records_draw(struct data_session *s, uint32_t table, uint64_t *out_id, struct error *err);
/* Also as part of an open transaction, whose commit is then ST_EXISTS if the id has ended already. */
enum status id_records_end(struct data_session *s, uint32_t table, uint64_t id, struct id_outcome outcome,
                           struct error *err);
/* At the snapshot of the open transaction. The caller deinits out->running, also after an error. */
enum status id_records_read(struct data_session *s, uint32_t table, struct id_state *out, struct error *err);
void id_records_finish_reading(struct data_session *s); /* ends that transaction, without counting as an abort */
enum status id_records_look_up(struct data_session *s, uint32_t table, uint64_t id, struct id_outcome *out,
                               struct error *err);
/* Brings the summary up to date, and deletes some outcomes that are not among the newest `kept`. */
enum status id_records_summarize(struct data_session *s, uint32_t table, uint64_t kept, struct error *err);

#endif
