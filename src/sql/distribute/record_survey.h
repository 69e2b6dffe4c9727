/* record_survey.h - asks every node for its part of the record (data/record/README.md).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a session's fiber. */
#ifndef CAIRN_SQL_DISTRIBUTE_RECORD_SURVEY_H
#define CAIRN_SQL_DISTRIBUTE_RECORD_SURVEY_H

#include "data/record/question.h"
#include "sql/distribute/service.h"

enum { RECORD_SURVEY = 65 }; /* the first byte of such a survey's question */

struct record_answer {
    uint64_t node_id;
    struct bytes rows;
};

/* Each node answers for the asker's project, whichever the question names. The client is warned of each node that is left out, and
 * of each answer that was cut. The answers lie in the arena. It fails if the statement is interrupted, or has no memory for them. */
bool record_survey(struct sql_txn *txn, const struct record_question *question, struct arena *arena,
                   const struct record_answer **out, size_t *out_count, struct sql_error *err);

#endif
