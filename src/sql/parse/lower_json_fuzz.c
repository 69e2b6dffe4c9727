/* lower_json_fuzz.c - any mixture of SQL/JSON's words is parsed or refused, and what is parsed is printed as text that reads back.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A byte from 0x80 on stands for one of the phrases below, so that a small mutation often gives other valid syntax. */
#include "base/status.h"
#include "scalar/value/scalar.h"
#include "sql/bind/print/print.h"
#include "sql/parse/json_syntax.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char *const phrases[] = {"JSON(",
                                      "JSON_SERIALIZE(",
                                      "JSON_OBJECT(",
                                      "JSON_ARRAY(",
                                      "JSON_OBJECTAGG(",
                                      "JSON_ARRAYAGG(",
                                      "JSON_EXISTS(",
                                      "JSON_VALUE(",
                                      "JSON_QUERY(",
                                      "JSON_TABLE(",
                                      "IS JSON",
                                      "IS NOT JSON ARRAY",
                                      "FORMAT JSON",
                                      "ENCODING utf8",
                                      "RETURNING text",
                                      "VALUE",
                                      "NULL ON NULL",
                                      "ABSENT ON NULL",
                                      "WITH UNIQUE KEYS",
                                      "PASSING a AS b",
                                      "WITH WRAPPER",
                                      "OMIT QUOTES",
                                      "NULL ON EMPTY",
                                      "DEFAULT 1 ON ERROR",
                                      "ERROR ON ERROR",
                                      "COLUMNS (",
                                      "NESTED '$'",
                                      "PATH '$'",
                                      "EXISTS",
                                      "FOR ORDINALITY",
                                      "AS n",
                                      "ORDER BY a",
                                      "SELECT a",
                                      "OVER ()",
                                      "a int",
                                      "a, '$'"};

static const char *printed(struct arena *arena, const PgQuery__ParseResult *tree)
{
    struct sql_error err;
    const char *text;
    bool ok = tree->n_stmts == 1 &&
              sql_print(&(struct sql_context){arena, &err}, tree->stmts[0]->stmt, (struct sql_print_options){0}, &text);
    return ok ? text : NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct sql_error err = {0};
    struct buf text = {0};
    PgQuery__ParseResult *tree;
    buf_put_text(&text, "SELECT ");
    for (size_t i = 0; i < size; i++) {
        if (data[i] < 0x80) buf_put_u8(&text, data[i]);
        else buf_printf(&text, " %s ", phrases[(data[i] - 0x80u) % ARRAY_COUNT(phrases)]);
    }
    if (!sql_parse(buf_view(&text), &arena, &tree, &err)) {
        ASSERT(strlen(err.sqlstate) == 5);
        ASSERT((size_t)err.position <= text.n + 1);
        ASSERT(strchr(err.message, SQL_RESERVED_BYTE) == NULL);
    } else if (sql_has_newer_syntax(tree)) {
        const char *first = printed(&arena, tree);
        ASSERT(first == NULL || strchr(first, SQL_RESERVED_BYTE) == NULL);
        ASSERT(first == NULL || sql_parse(bytes_str(first), &arena, &tree, &err) || strcmp(err.sqlstate, "54001") == 0);
    }
    buf_deinit(&text);
    arena_deinit(&arena);
    return 0;
}
