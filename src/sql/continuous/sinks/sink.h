/* sink.h - writes the changes of a continuous view to a Kafka topic and to Parquet files, each change once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   follows the view's stored rows as any reader of a table does, so it never sees a row that an epoch has made only in
 *            passing. Its state outlives REFRESH, which is therefore told as a change like any other.
 * Threading: the session's fiber, in a transaction.
 * Errors:    false, with the error in err. */
#ifndef CAIRN_SQL_CONTINUOUS_SINKS_SINK_H
#define CAIRN_SQL_CONTINUOUS_SINKS_SINK_H

#include "sql/catalog/schema.h"

struct sql_txn;
struct wakeup;

/* For DDL: checks that the user may write to the view's topic and directory, and creates them. */
bool sinks_prepare(struct sql_txn *txn, const struct relation *view, struct sql_error *err);

enum sink_step { SINK_CAPTURE, SINK_TOPIC, SINK_FILES, SINK_STEPS };

/* Runs one step in a job's open transaction, and commits that if the step has done anything. Sets due[s] for each step s
 * that has work now, and clears it for the others. A job that is about to rest passes its wake-up, and otherwise NULL. */
bool sinks_step(struct sql_txn *txn, uint32_t oid, enum sink_step step, struct wakeup *rest, bool due[SINK_STEPS],
                struct sql_error *err);

/* A change that a sink could not take, and that on_sink_error = 'skip' has set aside. They are numbered from 1 without gaps. */
struct rejected_row {
    const char *sink; /* "topic" or "files" */
    struct bytes reason;
    struct bytes record; /* JSON, as a topic would get it */
};

bool sinks_count_rejected(struct sql_txn *txn, const struct relation *view, uint64_t *out, struct sql_error *err);
/* The result lies in the context's arena. */
bool sinks_read_rejected(struct sql_context *context, const struct relation *view, uint64_t number,
                         struct rejected_row *out);

#endif
