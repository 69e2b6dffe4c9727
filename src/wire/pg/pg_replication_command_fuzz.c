/* pg_replication_command_fuzz.c - arbitrary bytes as a command of a replication connection.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/pg/pg_replication_command.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct replication_command command;
    struct sql_error err;
    if (replication_command_parse(arena_string(&arena, bytes_of(data, size)), &arena, &command, &err)) {
        ASSERT(command.verb == REPLICATION_SQL || command.verb == REPLICATION_IDENTIFY || command.slot != NULL);
        for (size_t i = 0; i < command.option_count; i++) ASSERT(strlen(command.options[i].name) <= size);
    }
    arena_deinit(&arena);
    return 0;
}
