/* column_names.c - names for columns whose own are empty, repeated or too long.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/column_names.h"

#include <stdio.h>
#include <zlib.h>

#include "base/bytes_map.h"
#include "base/status.h"

static struct bytes cut(struct bytes name, size_t bytes_max)
{
    size_t size = MIN(name.n, bytes_max);
    while (size != 0 && size < name.n && (name.p[size] & 0xc0) == 0x80) size--;
    return bytes_of(name.p, size);
}

static struct bytes with_suffix(struct arena *arena, struct bytes name, const char *suffix, size_t bytes_max)
{
    size_t length = strlen(suffix);
    name = cut(name, bytes_max - length);
    uint8_t *joined = arena_alloc(arena, name.n + length + 1);
    memcpy(joined, name.p, name.n);
    memcpy(joined + name.n, suffix, length + 1);
    return bytes_of(joined, name.n + length);
}

void column_names_make_distinct(struct arena *arena, struct bytes *names, size_t count, size_t bytes_max)
{
    struct bytes_map starts = {0}, taken = {0};
    bool *collides = ARENA_ARRAY(arena, bool, count);
    for (size_t i = 0; i < count; i++) {
        if (names[i].n == 0) names[i] = bytes_str(arena_printf(arena, "column%zu", i + 1));
        bool *first = bytes_map_get(&starts, cut(names[i], bytes_max));
        if (first != NULL) *first = collides[i] = true;
        else bytes_map_add(&starts, cut(names[i], bytes_max), &collides[i]);
    }
    for (size_t i = 0; i < count; i++) {
        char suffix[24] = "";
        struct bytes given = names[i];
        if (collides[i] && given.n > bytes_max) snprintf(suffix, sizeof suffix, "_%08lx", crc32_z(0, given.p, given.n));
        names[i] = with_suffix(arena, given, suffix, bytes_max);
        /* No two columns try the same number, so the attempts of all are at most twice their count. */
        for (size_t number = i + 1; bytes_map_get(&taken, names[i]) != NULL; number += count) {
            snprintf(suffix, sizeof suffix, "_%zu", number);
            names[i] = with_suffix(arena, given, suffix, bytes_max);
        }
        bytes_map_add(&taken, names[i], &names[i]);
    }
    bytes_map_deinit(&starts);
    bytes_map_deinit(&taken);
}
