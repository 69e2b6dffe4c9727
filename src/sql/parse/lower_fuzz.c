/* lower_fuzz.c - the passes take any row of the phrases that they look for, and no reserved name gets into an error.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each byte of the input chooses a phrase. parse_fuzz.c gives the passes raw bytes. */
#include "base/arena.h"
#include "base/status.h"
#include "sql/parse/lower_merge.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char phrases[] =
    "(|)|,|;|.|*|+|-|a|a|'|\"|--|\n|\v|é|0x1f|0b|1_0|1|_|e|.5|::text|COLLATE a|AT LOCAL|SELECT|FROM|AS|AND|OR|UNION SELECT|"
    "MERGE INTO t USING s ON a|WHEN MATCHED|WHEN NOT MATCHED BY SOURCE|WHEN NOT MATCHED BY TARGET|THEN DELETE|"
    "THEN DO NOTHING|RETURNING|WITH m AS (|CREATE TABLE t (|a text|STORAGE main|ALTER TABLE t|ALTER a|ADD|SET|DEFAULT|"
    "SET EXPRESSION AS (|SET STATISTICS|SET STORAGE|CREATE STATISTICS|ON a, b|REINDEX DATABASE|CLUSTER (VERBOSE|"
    "ALTER DOMAIN d|NOT NULL|CONSTRAINT|ALTER OPERATOR + (a, a) SET (|HASHES|COPY t FROM STDIN|FORCE NULL|GRANT a TO b|"
    "WITH|INHERIT TRUE|SET TRUE|ADMIN OPTION|GRANTED BY a|xmlserialize(|INDENT|LOCALITY GLOBAL|";

/* Half of the bytes add a space. */
static void put_phrase(uint8_t choice, struct buf *out)
{
    const char *phrase = phrases;
    for (int i = 0; i < choice % 128; i++) {
        phrase = strchr(phrase, '|') + 1;
        if (*phrase == 0) phrase = phrases;
    }
    buf_put(out, phrase, strcspn(phrase, "|"));
    if (choice < 128) buf_put_u8(out, ' ');
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct buf text = {0};
    struct sql_error err = {0};
    struct merge_syntax merge;
    PgQuery__ParseResult *tree;
    for (size_t i = 0; i < size; i++) put_phrase(data[i], &text);
    bool ok = sql_parse(buf_view(&text), &arena, &tree, &err);
    for (size_t i = 0; ok && i < tree->n_stmts; i++) {
        const PgQuery__RawStmt *statement = tree->stmts[i];
        ASSERT((size_t)statement->stmt_location + (size_t)statement->stmt_len <= text.n);
        if (statement->stmt->node_case == PG_QUERY__NODE__NODE_MERGE_STMT)
            ok = merge_syntax_read(statement->stmt->merge_stmt, &arena, &merge, &err);
    }
    ASSERT(ok || (strlen(err.sqlstate) == 5 && (size_t)err.position <= text.n + 1));
    ASSERT(ok || strchr(err.message, SQL_RESERVED_BYTE) == NULL);
    buf_deinit(&text);
    arena_deinit(&arena);
    return 0;
}
