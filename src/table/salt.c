/* salt.c - see salt.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "table/salt.h"

const char *salt_state_name(enum salt_state state)
{
    if (state == SALT_SALTED) return "salted";
    return state < SALT_SALTED ? "being salted" : "being unsalted";
}

const char *salt_kind_name(uint8_t kind)
{
    return kind == SALTED_COUNTERS ? "counter" : kind == SALTED_SETS ? "set" : "stream";
}

enum status salt_kind_parse(struct bytes word, uint8_t *out_kind, struct error *err)
{
    static const uint8_t kinds[] = {SALTED_COUNTERS, SALTED_SETS, DEALT};
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++) {
        if (!bytes_equal_nocase(word, salt_kind_name(kinds[i]))) continue;
        *out_kind = kinds[i];
        return ST_OK;
    }
    return error_set(err, ST_INVALID, "a counter, a set or a stream can be salted, not a %.*s", (int)MIN(word.n, 40),
                     (const char *)word.p);
}

enum status salt_check(struct bytes key, uint64_t parts, struct error *err)
{
    if (key.n == 0 || key.n > SALTED_KEY_MAX)
        return error_set(err, ST_INVALID, "a salted key has 1 to %u bytes", SALTED_KEY_MAX);
    if (parts < 2 || parts > SALT_PARTS_MAX)
        return error_set(err, ST_INVALID, "a salted key has 2 to %u parts", SALT_PARTS_MAX);
    return ST_OK;
}
