/* topic_reader.h - reads the records of all partitions of a Kafka topic, for SQL.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a query reads the topic as it was at its snapshot. A continuous view reads up to the ends that the partitions had
 *            when the reader was opened. It takes from every partition what had arrived by one time, so no partition runs
 *            ahead of the others. Of Kafka's transactions, both see what a consumer with read_committed does.
 * Threading: the session's fiber.
 * Errors:    false, with the error in err. */
#ifndef CAIRN_SQL_CONTINUOUS_READERS_TOPIC_READER_H
#define CAIRN_SQL_CONTINUOUS_READERS_TOPIC_READER_H

#include "scalar/value/value.h"
#include "topic/topic_log.h"

struct sql_runtime;
struct sql_txn;

struct topic_place {
    int64_t next, end;
    uint64_t next_ms;   /* the batch at `next` did not arrive earlier */
    int64_t aborts_end; /* of its head */
    hlc_t head_version;
    int64_t whole_from; /* below this offset, retention or compaction may have removed records */
};

struct topic_reader {
    struct sql_runtime *runtime;
    struct data_session *session; /* reads batches from any replica that is as new as the heads */
    bool at_snapshot;             /* that session is in a transaction at the snapshot */
    bool needs_history;           /* the client has asked for a past time, so retention must not take records from it */
    struct topic topic;
    struct topic_place *places; /* one for each partition; they begin at its start */
    uint64_t missed;            /* offsets that retention took before they were read */
    uint64_t stable_ms;         /* no record that had arrived by then waits for a producer's open transaction */

    uint64_t round_ms; /* it takes what had arrived by then; the caller sets it */
    uint32_t partition;
    struct buf page; /* batches of that partition, each lp */
    struct reader page_rest;
    int64_t page_from;
    struct record_cursor cursor;
};

bool topic_status_ok(struct sql_runtime *runtime, enum status st,
                     struct sql_error *err); /* runtime_ok for calls on topics */
bool topic_check_readable(struct sql_txn *txn, struct bytes name, struct topic *out, struct sql_error *err);
/* The same at the snapshot, for a resolved name. A topic that was created after the snapshot is an error only under cairn.as_of. */
bool topic_open_at_snapshot(struct sql_txn *txn, struct bytes name, struct topic *out, struct sql_error *err);
/* Close it whatever these return. */
bool topic_reader_open(struct topic_reader *reader, struct sql_txn *txn, struct bytes name, struct sql_error *err);
bool topic_reader_open_at_snapshot(struct topic_reader *reader, struct sql_runtime *runtime, const struct topic *topic,
                                   bool needs_history, struct sql_error *err);
void topic_reader_close(struct topic_reader *reader);

/* The next record, which is in reader->partition and valid until the next call. At the end, *out_found is
 * false. */
bool topic_reader_next(struct topic_reader *reader, struct topic_record *out, bool *out_found, struct sql_error *err);

#endif
