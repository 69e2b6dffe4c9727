/* units.c - sizes, times and numbers as people write them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/units.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/status.h"

#define KIB 1024ull
#define MIB (KIB * KIB)
#define GIB (KIB * MIB)
#define TIB (KIB * GIB)

/* "MB" is 1,048,576 bytes, as in the settings of PostgreSQL and Redis. */
const struct unit units_of_size[] = {{"tib", TIB}, {"gib", GIB}, {"mib", MIB}, {"kib", KIB}, {"tb", TIB}, {"gb", GIB},
                                     {"mb", MIB},  {"kb", KIB},  {"b", 1},     {"", 1},      {0}};
/* Read, but never written: programs rely on "24h" staying "24h". */
static const struct unit other_time_units[] = {
    {"w", 7 * 86400 * NS_PER_S}, {"d", 86400 * NS_PER_S}, {"min", 60 * NS_PER_S}, {0}};
static const struct unit time_units[] = {{"h", 3600 * NS_PER_S},
                                         {"m", 60 * NS_PER_S},
                                         {"s", NS_PER_S},
                                         {"ms", NS_PER_MS},
                                         {"us", NS_PER_US},
                                         {"ns", 1},
                                         {0}};
static const struct unit no_units[] = {{"", 1}, {0}};

bool parse_units(const char *text, const struct unit *units, uint64_t *out)
{
    uint64_t n = 0;
    size_t digits = 0;
    char rest[8] = {0};
    for (; isdigit((unsigned char)text[digits]); digits++)
        if (__builtin_mul_overflow(n, 10u, &n) || __builtin_add_overflow(n, (uint64_t)(text[digits] - '0'), &n))
            return false;
    const char *unit = text + digits;
    if (unit[0] == ' ' && unit[1] != 0) unit++;
    if (digits == 0 || strlen(unit) >= sizeof rest) return false;
    for (size_t i = 0; unit[i] != 0; i++) rest[i] = (char)tolower((unsigned char)unit[i]);
    for (; units->name != NULL; units++)
        if (strcmp(rest, units->name) == 0) return !__builtin_mul_overflow(n, units->factor, out);
    return false;
}

bool parse_size(const char *text, uint64_t *out) { return parse_units(text, units_of_size, out); }
bool parse_duration_ns(const char *text, uint64_t *out)
{
    return parse_units(text, time_units, out) || parse_units(text, other_time_units, out);
}
bool parse_number(const char *text, uint64_t *out) { return parse_units(text, no_units, out); }

static void format_units(uint64_t value, const struct unit *units, char *out, size_t max)
{
    for (; units->name != NULL; units++) {
        if (value < units->factor || value % units->factor != 0) continue;
        snprintf(out, max, "%llu%s", (unsigned long long)(value / units->factor), units->name);
        return;
    }
    snprintf(out, max, "%llu", (unsigned long long)value);
}

void format_size(uint64_t bytes, char *out, size_t max)
{
    static const struct unit sizes[] = {{"TiB", KIB * GIB}, {"GiB", GIB}, {"MiB", MIB}, {"KiB", KIB}, {0}};
    format_units(bytes, sizes, out, max);
}

void format_duration(uint64_t ns, char *out, size_t max)
{
    if (ns == 0) snprintf(out, max, "0s");
    else format_units(ns, time_units, out, max);
}
