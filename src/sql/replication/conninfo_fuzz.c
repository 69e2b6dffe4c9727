/* conninfo_fuzz.c - arbitrary bytes as a connection string. One that is accepted means the same once it is written again.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/replication/conninfo.h"

#include "base/status.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct conninfo info, again;
    struct sql_error err;
    if (conninfo_parse(arena_string(&arena, bytes_of(data, size)), &arena, &info, &err)) {
        const char *text = conninfo_format(&info, true, &arena);
        bool parsed = conninfo_parse(text, &arena, &again, &err);
        ASSERT(parsed ? strcmp(text, conninfo_format(&again, true, &arena)) == 0 : strlen(text) > CONNINFO_BYTES_MAX);
    }
    arena_deinit(&arena);
    return 0;
}
