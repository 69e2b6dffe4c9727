/* answers.h - the questions that one session asks all shards about their sessions, and the rows that answer them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A question is its kind u8 | a process id u32. An answer is rows, and a value of a row is a tag u8: 0 for NULL, 1 before
 * a u64, 2 before a text lp.
 *
 * Threading: the session's fiber; what is put, anywhere on its shard. */
#ifndef CAIRN_SQL_SESSION_ACTIVITY_ANSWERS_H
#define CAIRN_SQL_SESSION_ACTIVITY_ANSWERS_H

#include "scalar/func/func.h"

struct sql_txn;

enum question {
    ASK_SESSIONS,
    ASK_LOCKS,
    ASK_TO_CANCEL,
    ASK_TO_TERMINATE,
    ASK_TRANSACTIONS,
    ASK_STATEMENTS,
    ASK_TO_RESET_STATEMENTS,
    ASK_CLIENTS,
    ASK_USAGE,               /* with a question and an answer of its own form: see usage_views.c */
    ASK_TO_RELOAD,           /* with a question of its own form: see stored_settings.c */
    ASK_EXPORTER,            /* with a question and an answer of its own form: see snapshots.c */
    ASK_SHARES,              /* with an answer of its own form: see share_view.c */
    ASK_IDLE,                /* with a question and an answer of its own form: see idle_segments.c */
    ASK_TO_CANCEL_BY_KEY,    /* with a question of its own form: see cancel_request.h */
    ASK_TO_RECALL,           /* with forms of its own: see catalog/locks/recall.c */
    ASK_DISK_USE,            /* with forms of its own: see data/disk_use.h */
    ASK_ALL_PROJECTS,        /* with forms of its own: see oversight.c */
    ASK_TO_LEAVE_NAME,       /* with a question of its own form: see database_rename.c */
    ASK_TO_COMPACT,          /* with forms of its own: see commands/compaction.h */
    ASK_STATEMENT_WORK = 40, /* ASK_STATEMENTS with more columns. This and the next four need FEATURE_ADVICE */
    ASK_STATEMENTS_INFO,
    ASK_TO_RESET_SOME, /* with a question of its own form: see statement_stats.c */
    ASK_SENDERS,
    ASK_LOAD, /* with an answer of its own form: see advice/load.c */
    /* 64 is taken by system/cairn/cluster_holds.h, and 65 by distribute/record_survey.h. */
};
enum { ANSWER_BYTES_MAX = 8 << 20 }; /* of one shard; further rows are left out */

bool answers_ask(struct sql_txn *txn, enum question kind, uint32_t process_id, struct buf *out, struct sql_error *err);
/* The same without a warning: *out_missed counts the nodes that were left out. */
bool answers_gather(struct sql_txn *txn, enum question kind, uint32_t process_id, struct buf *out, size_t *out_missed,
                    struct sql_error *err);

void answer_put_null(struct buf *out);
void answer_put_number(struct buf *out, int64_t number);
void answer_put_text(struct buf *out, struct bytes text);
void answer_put_number_if(struct buf *out, bool is_known, int64_t number); /* else NULL */
void answer_put_text_or_null(struct buf *out, const char *text);
/* For a text of another protocol's client. If it is not UTF-8, all but its ASCII becomes question marks. */
void answer_put_foreign_text(struct buf *out, const char *text, size_t bytes_max);
enum { FOREIGN_TEXT_BYTES_MAX = 1023 };
struct value answer_get(struct reader *in);

/* For a function that returns a set, and makes all its rows in the first call. answers_keep frees `rows`. */
bool answers_keep(struct call *call, struct set_state *state, struct buf *rows);
bool answers_ask_and_keep(struct call *call, struct set_state *state, enum question kind);
bool answers_take_row(struct call *call, struct set_state *state, struct value *row); /* false after the last */

#endif
