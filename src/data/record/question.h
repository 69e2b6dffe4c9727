/* question.h - which rows a reader wants of a node's record, and may see.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_DATA_RECORD_QUESTION_H
#define CAIRN_DATA_RECORD_QUESTION_H

#include "data/record/table.h"

#define RECORD_MINUTE_MS UINT64_C(60000)
#define RECORD_HOUR_MS   (60 * RECORD_MINUTE_MS)
#define RECORD_DAY_MS    (24 * RECORD_HOUR_MS)
#define RECORD_KEPT_MS   (14 * RECORD_DAY_MS)

enum record_sight {
    SEES_OWN,     /* the rows of one user */
    SEES_CLUSTER, /* also those about nodes, partitions and keys */
    SEES_PROJECT,
    SEES_ALL_PROJECTS,
};

enum record_event_kinds {
    EVENTS_ALL,
    EVENTS_OF_CHANGES, /* that users make: of definitions, rights and settings */
    EVENTS_OF_JOBS,
};

struct record_question {
    uint32_t parts; /* RECORD_PART of each. Notes come only for the rows that have been chosen */
    struct record_intervals intervals;
    uint64_t until_ms;
    uint64_t earlier_ms; /* so much of the time before intervals.since_ms is wanted too */
    uint64_t query_id;   /* 0: any */
    struct bytes word;   /* not empty: only the rows whose object or text has this word */
    enum record_event_kinds kinds;
    uint32_t project;
    enum record_sight sight;
    struct bytes user;
};

void record_question_put(const struct record_question *question, struct buf *out);
bool record_question_get(struct bytes encoded, struct record_question *out); /* borrows its texts */

static inline uint64_t record_question_first_ms(const struct record_question *question)
{
    uint64_t since_ms = question->intervals.since_ms;
    return question->earlier_ms < since_ms ? since_ms - question->earlier_ms : 0;
}
bool record_question_chooses(const struct record_question *question, const struct record_row *row); /* no note */

bool record_has_word(struct bytes text, struct bytes word); /* as a whole name, in any case */

#endif
