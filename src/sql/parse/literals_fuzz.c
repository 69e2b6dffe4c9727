/* literals_fuzz.c - a general text has the tokens of its original, with a parameter for each literal that was taken.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/buf_array.h"
#include "base/status.h"
#include "sql/parse/literals.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void compare(struct bytes text, struct bytes general, const struct sql_token *literals, size_t count)
{
    struct sql_token own, other;
    struct buf unquoted = {0};
    size_t general_at = 0, taken = 0;
    for (size_t at = 0; sql_next_token(text, &at, &own);) {
        bool has_more = sql_next_token(general, &general_at, &other);
        ASSERT(has_more);
        if (other.kind != SQL_PARAMETER) ASSERT(bytes_equal(own.text, other.text));
        else ASSERT(taken < count && bytes_equal(own.text, literals[taken++].text));
        if (other.kind == SQL_PARAMETER && own.kind == SQL_STRING) sql_unquote(own, &unquoted);
    }
    ASSERT(taken == count && !sql_next_token(general, &general_at, &other));
    buf_deinit(&unquoted);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf general = {0}, literals = {0};
    if (sql_take_literals(bytes_of(data, size), &general, &literals))
        compare(bytes_of(data, size), buf_view(&general), BUF_ITEMS(literals, struct sql_token),
                BUF_COUNT(literals, struct sql_token));
    buf_deinit(&general);
    buf_deinit(&literals);
    return 0;
}
