/* dump_fuzz.c - arbitrary bytes as a script of pg_dump.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/import/postgres/dump.h"

#include "base/status.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct dump dump = dump_split(bytes_of(data, size), &arena);
    size_t total = 0;
    for (const struct dump_entry *entry = dump.entries; entry != NULL && entry < dump.entries + dump.count; entry++) {
        ASSERT(memmem(data, size, entry->sql, strlen(entry->sql)) != NULL);
        total += strlen(entry->type) + strlen(entry->schema) + strlen(entry->name) + strlen(entry->sql);
    }
    ASSERT(total <= size);
    arena_deinit(&arena);
    return 0;
}
