/* lower_merge.c - lowers BY SOURCE, BY TARGET and RETURNING in MERGE.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/parse/lower_merge.h"

#include "sql/parse/grammar.h"
#include "sql/parse/tokens.h"

#define BY_SOURCE "by source"
#define RETURNING "returning"

/* How far a MERGE has come between one pair of parentheses. */
enum progress { NO_MERGE, AFTER_INTO, AFTER_WHEN, IN_RETURNING };

static void end_statement(struct edited_text *edited, enum progress progress, size_t at)
{
    if (progress == IN_RETURNING)
        edited_text_replace(edited, at, 0, ") AS" SQL_RESERVED_QUOTED(RETURNING) ") THEN DO NOTHING ");
}

/* `*at` is after WHEN. */
static void lower_when(struct edited_text *edited, size_t *at)
{
    struct bytes text = edited->original;
    size_t start = *at, end = start;
    if (!sql_take_words(text, &end, "not matched")) return;
    size_t by = end;
    if (sql_take_words(text, &end, "by target")) {
        edited_text_replace(edited, by, end - by, " ");
    } else if (sql_take_words(text, &end, "by source")) {
        size_t next = end;
        bool has_condition = sql_take_words(text, &end, "and");
        if (!has_condition && !sql_take_words(text, &next, "then")) return;
        edited_text_replace(edited, start, end - start,
                            " MATCHED AND CAST(NULL AS" SQL_RESERVED_QUOTED(BY_SOURCE) ") ");
        if (has_condition) edited_text_replace(edited, end, 0, "OR ");
    }
    *at = end;
}

static enum progress after_word(struct edited_text *edited, enum progress progress, struct bytes word, size_t *at)
{
    if (progress == IN_RETURNING) return progress;
    if (bytes_equal_nocase(word, "merge") && sql_take_words(edited->original, at, "into")) return AFTER_INTO;
    if (progress != NO_MERGE && bytes_equal_nocase(word, "when")) {
        lower_when(edited, at);
        return AFTER_WHEN;
    }
    if (progress != AFTER_WHEN || !bytes_equal_nocase(word, "returning")) return progress;
    edited_text_replace(edited, *at - word.n, word.n, " WHEN MATCHED AND CAST((SELECT NULL, ");
    return IN_RETURNING;
}

bool lower_merge(struct edited_text *edited, struct sql_error *err)
{
    struct buf outer = {0}; /* a byte of progress for each open parenthesis */
    enum progress progress = NO_MERGE;
    struct sql_token token;
    size_t last_end = 0;
    bool is_after_dot = false;
    for (size_t at = 0; sql_next_token(edited->original, &at, &token); last_end = at) {
        uint8_t c = token.text.p[0];
        if (c == '(') {
            buf_put_u8(&outer, (uint8_t)progress);
            progress = NO_MERGE;
        } else if (c == ')' || c == ';') {
            end_statement(edited, progress, last_end);
            progress = c == ')' && outer.n != 0 ? outer.p[--outer.n] : NO_MERGE;
        } else if (token.kind == SQL_WORD && !is_after_dot) {
            progress = after_word(edited, progress, token.text, &at);
        }
        is_after_dot = c == '.';
    }
    end_statement(edited, progress, last_end);
    buf_deinit(&outer);
    return true;
}

/* ---- reading the marks ---- */

static struct merge_clause read_clause(const PgQuery__MergeWhenClause *lowered, struct arena *arena)
{
    const PgQuery__Node *condition = lowered->condition;
    if (sql_marked(condition, SQL_RESERVED(BY_SOURCE)) != NULL)
        return (struct merge_clause){WHEN_NOT_IN_SOURCE, NULL, lowered};
    if (condition == NULL || condition->node_case != PG_QUERY__NODE__NODE_BOOL_EXPR ||
        sql_marked(condition->bool_expr->args[0], SQL_RESERVED(BY_SOURCE)) == NULL)
        return (struct merge_clause){grammar_when_matched(lowered) ? WHEN_MATCHED : WHEN_NOT_IN_TARGET, condition,
                                     lowered};
    PgQuery__Node *rest = arena_copy(arena, condition, sizeof *rest);
    rest->bool_expr = arena_copy(arena, rest->bool_expr, sizeof *rest->bool_expr);
    rest->bool_expr->args++;
    rest->bool_expr->n_args--;
    return (struct merge_clause){WHEN_NOT_IN_SOURCE, rest->bool_expr->n_args == 1 ? rest->bool_expr->args[0] : rest,
                                 lowered};
}

static bool is_only_a_list(const PgQuery__SelectStmt *select)
{
    return select->larg == NULL && select->into_clause == NULL && select->where_clause == NULL &&
           select->having_clause == NULL && select->limit_count == NULL && select->limit_offset == NULL &&
           select->n_from_clause + select->n_group_clause + select->n_window_clause + select->n_sort_clause +
                   select->n_locking_clause ==
               0;
}

bool merge_syntax_read(const PgQuery__MergeStmt *lowered, struct arena *arena, struct merge_syntax *out,
                       struct sql_error *err)
{
    *out = (struct merge_syntax){ARENA_ARRAY(arena, struct merge_clause, lowered->n_merge_when_clauses)};
    for (size_t i = 0; i < lowered->n_merge_when_clauses; i++) {
        const PgQuery__MergeWhenClause *clause = lowered->merge_when_clauses[i]->merge_when_clause;
        const PgQuery__Node *list = sql_marked(clause->condition, SQL_RESERVED(RETURNING));
        if (list == NULL) {
            out->clauses[out->clause_count++] = read_clause(clause, arena);
            continue;
        }
        const PgQuery__SelectStmt *select = list->sub_link->subselect->select_stmt;
        if (!is_only_a_list(select)) return sql_fail(err, "42601", "syntax error after the RETURNING list of MERGE");
        out->returning = select->target_list + 1;
        out->returning_count = select->n_target_list - 1;
    }
    return true;
}
