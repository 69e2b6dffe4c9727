/* parse_fuzz.c - any text is parsed or refused with a SQLSTATE, and what is parsed can be given to the printer.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/arena.h"
#include "base/status.h"
#include "scalar/value/error.h"
#include "sql/bind/print/print.h"
#include "sql/parse/tokens.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct sql_error err = {0};
    PgQuery__ParseResult *parsed;
    if (!sql_parse(bytes_of(data, size), &arena, &parsed, &err)) {
        ASSERT(strlen(err.sqlstate) == 5);
        ASSERT((size_t)err.position <= size + 1);
    } else if (parsed->n_stmts != 0) {
        const char *text;
        if (!sql_print(&(struct sql_context){&arena, &err}, parsed->stmts[0]->stmt, (struct sql_print_options){0},
                       &text))
            ASSERT(strlen(err.sqlstate) == 5);
    }
    struct buf normalized = {0};
    sql_normalize(bytes_of(data, size), SIZE_MAX, &normalized);
    sql_generalize(bytes_of(data, size), SIZE_MAX, &normalized);
    buf_deinit(&normalized);
    arena_deinit(&arena);
    return 0;
}
