/* compaction.h - has all replicas of a table give back the space of dead rows, for VACUUM FULL and its like in other protocols.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   takes no lock, and keeps all that a retention, a hold or a snapshot needs. Nodes that are down are left out; they do the same
 *            by themselves later (replica/host/host_shrink.h).
 * Messages:  the asker repeats a question to the shards of the table's nodes until all are done. They keep no state but the work itself,
 *            which ends when the questions do. node/shard_compact.c answers.
 * Threading: a fiber; the codecs are pure. */
#ifndef CAIRN_SQL_SESSION_COMMANDS_COMPACTION_H
#define CAIRN_SQL_SESSION_COMMANDS_COMPACTION_H

#include "data/data.h"

struct compaction {
    hlc_t time;           /* when it was asked for; 0 at first. Several calls of one request share it */
    uint64_t freed_bytes; /* on one replica */
    bool keeps_history;   /* much is left, for a retention, a hold or a snapshot */
};

/* An empty range is the whole table. The caller has checked the grants, and reads at no snapshot meanwhile.
 * ST_UNSUPPORTED: the cluster's version is too low. ST_DISK_FULL. Also what data_sleep returns. */
enum status compaction_run(struct data_session *s, uint32_t table, const struct data_range *ranges, size_t count,
                           struct compaction *compaction, struct error *err);

/* ---- messages ---- */

enum compaction_step {
    COMPACTION_SWEEP,   /* leaders drop the history from before `time`, and say how far they have applied */
    COMPACTION_REWRITE, /* all replicas apply up to those marks, and then rewrite their files */
};

struct compaction_question {
    uint64_t id; /* of the step */
    enum compaction_step step;
    uint32_t rows;     /* catalog_table.rows */
    hlc_t time;        /* 0: no history has to go */
    uint64_t epoch;    /* of the catalog whose holds count */
    struct buf ranges; /* struct shrink_range */
    struct buf marks;  /* struct shrink_mark */
};
bool compaction_question_get(struct bytes question, struct compaction_question *out); /* deinit it in any case */
void compaction_question_deinit(struct compaction_question *question);

struct compaction_answer {
    bool waits, is_kept;
    uint64_t backlog; /* long values, commits and pins that may go by themselves, but of which clients may add more */
    uint64_t bytes_before, bytes, history_bytes; /* as in struct shrink_outcome */
    struct error err;
    struct buf marks;
};
void compaction_answer_put(const struct compaction_answer *answer, struct buf *out);
void compaction_answers_add(struct bytes answers, struct compaction_answer *sum);

#endif
