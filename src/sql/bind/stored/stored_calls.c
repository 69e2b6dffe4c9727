/* stored_calls.c - which routines a stored text calls.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/stored/stored_calls.h"

#include "sql/bind/routines/routine_body.h"
#include "sql/bind/stored/stored_query.h"
#include "sql/catalog/objects/routine.h"
#include "sql/parse/parse.h"

/* A view over files is bound without them, and so only as far as the first file. */
void stored_calls(struct sql_txn *txn, const struct relation *owner, const char *text, struct buf *out)
{
    if (text == NULL || strchr(text, '(') == NULL || strchr(text, '.') == NULL) return; /* each has its schema there */
    struct arena arena = {0};
    struct sql_error ignored;
    struct row_expression_options options = {owner->routine == NULL ? owner : NULL, .typmod = -1};
    for (size_t i = 0; i < owner->trigger_count; i++) options.of_trigger |= text == owner->triggers[i].when_sql;
    struct buf *outer = txn->names.called;
    txn->names.called = out;
    if (owner->routine != NULL && text == owner->routine->body) {
        struct sql_context context = sql_txn_local_context(txn, &arena, &ignored);
        routine_body_resolve_again(&context, owner, (struct column_rename){0}, &(struct resolved_body){0});
    } else if (text == owner->view_sql) {
        PgQuery__ParseResult *parsed;
        struct builder builder;
        const char *resolved;
        builder_init(&builder, &txn->context, &arena, &ignored);
        if (sql_parse(bytes_str(text), &arena, &parsed, &ignored))
            bind_resolve_stored_query(&builder, parsed->stmts[0]->stmt, &(struct resolve_options){.no_files = true},
                                      &resolved);
    } else {
        const struct row_expression *expression;
        row_expression_parse(txn, text, &options, &arena, &expression, &ignored);
    }
    txn->names.called = outer;
    arena_deinit(&arena);
}
