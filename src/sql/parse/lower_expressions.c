/* lower_expressions.c - lowers the newer forms of numbers, and AT LOCAL.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/parse/lower_expressions.h"

#include "scalar/value/number_forms.h"
#include "scalar/value/scalar.h"
#include "sql/parse/tokens.h"

#define LOCAL_ZONE "local"

/* Whatever adjoins a number belongs to it, or makes it an error. */
static size_t number_end(struct bytes text, size_t start)
{
    bool is_hexadecimal = start + 1 < text.n && (text.p[start + 1] | 0x20) == 'x';
    size_t at = start + 1;
    for (; at < text.n; at++) {
        uint8_t c = text.p[at];
        bool signs_exponent = (c == '+' || c == '-') && !is_hexadecimal && (text.p[at - 1] | 0x20) == 'e';
        if (!ascii_is_digit(c) && !ascii_is_letter(c) && c != '_' && c != '.' && c < 0x80 && !signs_exponent) break;
    }
    return at;
}

/* Moves to the end of the number. */
static bool lower_number(struct edited_text *edited, size_t start, size_t *at, struct sql_error *err)
{
    struct buf plain = {0};
    start -= start > 0 && edited->original.p[start - 1] == '.';
    *at = number_end(edited->original, start);
    enum number_form form = number_rewrite(bytes_of(edited->original.p + start, *at - start), &plain);
    buf_put_u8(&plain, 0);
    if (form == NUMBER_REWRITTEN) edited_text_replace(edited, start, *at - start, (const char *)plain.p);
    buf_deinit(&plain);
    if (form != NUMBER_TOO_LONG) return true;
    sql_error_set(err, "22003", "a number with 0x, 0o or 0b can have at most %d digits", PREFIXED_DIGITS_MAX);
    return sql_at(err, (int)start);
}

/* Otherwise `at local` is a column with an alias, or the like. */
static bool ends_operand(struct sql_token token)
{
    return !sql_precedes_operand(token) && !sql_token_among(token, "all join using update column add exists only");
}

bool lower_expressions(struct edited_text *edited, struct sql_error *err)
{
    struct bytes text = edited->original;
    struct sql_token token, last = {SQL_SYMBOL};
    bool has_xmlserialize = false;
    for (size_t at = 0; sql_next_token(text, &at, &token); last = token) {
        size_t start = at - token.text.n, end = at;
        has_xmlserialize |= sql_token_among(token, "xmlserialize");
        if (token.kind == SQL_NUMBER) {
            if (!lower_number(edited, start, &at, err)) return false;
        } else if (token.text.p[0] == '\v') {
            edited_text_replace(edited, start, 1, " ");
            token = last;
        } else if (sql_token_among(token, "at") && ends_operand(last) && sql_take_words(text, &at, "local")) {
            edited_text_replace(edited, end, at - end, " TIME ZONE CAST(NULL AS" SQL_RESERVED_QUOTED(LOCAL_ZONE) ") ");
        } else if (has_xmlserialize && sql_token_among(token, "indent") && sql_take_words(text, &end, ")")) {
            return sql_unsupported(err, "XMLSERIALIZE");
        }
    }
    return true;
}

/* In `x AT LOCAL::date` the grammar has given the cast to the mark. The call then takes the mark's place below it. */
void finish_at_local(PgQuery__Node *node)
{
    if (node->node_case != PG_QUERY__NODE__NODE_FUNC_CALL || node->func_call->n_args != 2 ||
        node->func_call->funcformat != PG_QUERY__COERCION_FORM__COERCE_SQL_SYNTAX)
        return;
    PgQuery__FuncCall *call = node->func_call;
    PgQuery__Node *zone = call->args[0], *mark = zone;
    while (sql_marked(mark, SQL_RESERVED(LOCAL_ZONE)) == NULL) {
        if (mark->node_case == PG_QUERY__NODE__NODE_TYPE_CAST) mark = mark->type_cast->arg;
        else if (mark->node_case == PG_QUERY__NODE__NODE_COLLATE_CLAUSE) mark = mark->collate_clause->arg;
        else return;
    }
    call->args++;
    call->n_args = 1;
    *mark = *node;
    *node = *zone;
}
