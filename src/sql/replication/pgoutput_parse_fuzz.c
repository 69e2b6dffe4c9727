/* pgoutput_parse_fuzz.c - arbitrary bytes as a message of a replication stream.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/replication/pgoutput_parse.h"

#include "base/status.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_tuple(const struct stream_tuple *tuple, const uint8_t *data, size_t size)
{
    for (size_t i = 0; i < tuple->count; i++) {
        struct bytes text = tuple->fields[i].text;
        ASSERT(text.n == 0 || (text.p >= data && text.p + text.n <= data + size));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct stream_message m;
    struct sql_error err;
    if (pgoutput_parse(bytes_of(data, size), &arena, &m, &err)) {
        ASSERT((m.new_row.fields != NULL) == (m.kind == STREAM_INSERT || m.kind == STREAM_UPDATE));
        ASSERT(m.kind == STREAM_UPDATE || (m.old_row.fields != NULL) == (m.kind == STREAM_DELETE));
        ASSERT(m.truncated_count * 4 < size);
        check_tuple(&m.old_row, data, size);
        check_tuple(&m.new_row, data, size);
        for (size_t i = 0; i < m.relation.column_count; i++) ASSERT(strlen(m.relation.columns[i].name) <= SQL_NAME_MAX);
    }
    arena_deinit(&arena);
    return 0;
}
