/* lower_merge.h - what PostgreSQL 17 has added to the syntax of MERGE, and how the binder finds it again.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a pass of lower.h. OR binds most loosely, so a mark is the condition, or the first operand of it:
 *              WHEN NOT MATCHED BY TARGET           WHEN NOT MATCHED
 *              WHEN NOT MATCHED BY SOURCE [AND c]   WHEN MATCHED AND mark [OR c]
 *              RETURNING list                       WHEN MATCHED AND mark of (SELECT NULL, list) THEN DO NOTHING
 * Threading: pure. */
#ifndef CAIRN_SQL_PARSE_LOWER_MERGE_H
#define CAIRN_SQL_PARSE_LOWER_MERGE_H

#include "sql/parse/lower.h"

enum merge_match { WHEN_MATCHED, WHEN_NOT_IN_TARGET, WHEN_NOT_IN_SOURCE, MERGE_MATCH_COUNT };

struct merge_clause {
    enum merge_match match;
    const PgQuery__Node *condition;         /* or NULL */
    const PgQuery__MergeWhenClause *action; /* for its other fields */
};

/* A statement as the user wrote it. */
struct merge_syntax {
    struct merge_clause *clauses;
    size_t clause_count;
    PgQuery__Node **returning;
    size_t returning_count;
};

bool lower_merge(struct edited_text *edited, struct sql_error *err);
bool merge_syntax_read(const PgQuery__MergeStmt *lowered, struct arena *arena, struct merge_syntax *out,
                       struct sql_error *err);

#endif
