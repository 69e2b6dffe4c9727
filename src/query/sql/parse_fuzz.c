/* parse_fuzz.c - any text is parsed or refused with a SQLSTATE.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "query/sql/parse.h"
#include "query/value/arena.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct sql_error err = {0};
    PgQuery__ParseResult *parsed;
    if (!sql_parse(bytes_of(data, size), &arena, &parsed, &err)) {
        ASSERT(strlen(err.sqlstate) == 5);
        ASSERT((size_t)err.position <= size + 1);
    }
    arena_deinit(&arena);
    return 0;
}
