/* time_zone.c - offsets from UTC, from the TZif files (RFC 8536) that cmake/time_zones.cmake compiles in.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every node of one build therefore agrees on the rules, and nothing here reads a file. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "scalar/value/datetime.h"
#include "scalar/value/scalar.h"
#include "scalar/value/zone_abbreviations.h"

struct zone_file {
    char name[40];
    uint32_t offset; /* in time_zone_data */
    uint32_t size;
};

extern const struct zone_file time_zone_files[]; /* sorted by name, ignoring case */
extern const uint32_t time_zone_file_count;
extern const uint8_t time_zone_data[];

enum { TZIF_HEADER_BYTES = 44, TZIF_TYPE_BYTES = 6 };
#define RULE_IN_NAME BYTES_LIT("P") /* in place of a TZif file: the zone's name is a POSIX rule with daylight time */

/* ---- POSIX rules, such as CET-1CEST,M3.5.0,M10.5.0/3 ---- */

static const char *read_abbreviation(const char *p, struct zone_state *state)
{
    bool quoted = *p == '<';
    size_t length = 0;
    for (p += quoted; quoted ? *p != '>' && *p != '\0' : ascii_is_letter(*p); p++)
        if (length < sizeof state->abbreviation - 1) state->abbreviation[length++] = *p;
    state->abbreviation[length] = '\0';
    return p + (quoted && *p == '>');
}

/* [+-]h[:m[:s]]. Returns `p` itself if there is no such thing. */
static const char *read_duration(const char *p, int32_t *out_seconds)
{
    const char *at = p + (*p == '-' || *p == '+');
    if (!ascii_is_digit(*at)) return p;
    int32_t seconds = 0;
    for (int32_t unit = 3600;; unit /= 60, at++) {
        int32_t number = 0;
        for (; ascii_is_digit(*at) && number < 1000; at++) number = number * 10 + (*at - '0');
        seconds += number * unit;
        if (unit == 1 || at[0] != ':' || !ascii_is_digit(at[1])) break;
    }
    *out_seconds = *p == '-' ? -seconds : seconds;
    return at;
}

/* ",Mmonth.week.weekday[/time]", the only form in tzdata, as seconds on the local clock. */
static const char *read_transition(const char *p, int year, int64_t *out_seconds)
{
    char *end;
    int month = (int)strtol(p + 2, &end, 10), week = end[1] - '0', weekday = end[3] - '0';
    int32_t time_s = 2 * 3600;
    p = end[4] == '/' ? read_duration(end + 5, &time_s) : end + 4;
    int64_t first = date_of(year, month, 1), day = (weekday - date_weekday(first) + 7) % 7 + (week - 1) * 7;
    if (day >= days_in_month(year, month)) day -= 7;
    *out_seconds = (first + day) * 86400 + time_s;
    return p;
}

static struct zone_state state_by_rule(const char *rule, int64_t utc)
{
    struct zone_state standard = {0}, daylight = {.daylight = true};
    int32_t west_s = 0;
    rule = read_duration(read_abbreviation(rule, &standard), &west_s);
    standard.offset_s = -west_s;
    west_s -= 3600;
    rule = read_duration(read_abbreviation(rule, &daylight), &west_s);
    daylight.offset_s = -west_s;
    if (rule[0] == '\0' && daylight.abbreviation[0] != '\0') rule = ",M3.2.0,M11.1.0"; /* as in the United States */
    if (rule[0] != ',' || rule[1] != 'M') return standard;
    int year = civil_of_timestamp(utc).year;
    int64_t start, end, now = floor_divide(utc, SECOND_US);
    read_transition(read_transition(rule, year, &start), year, &end);
    bool started = now >= start - standard.offset_s, ended = now >= end - daylight.offset_s;
    return (start < end ? started && !ended : started || !ended) ? daylight : standard;
}

/* Returns what follows a transition that read_transition can read, or NULL. */
static const char *check_transition(const char *p)
{
    if (p[0] != ',' || p[1] != 'M' || !ascii_is_digit(p[2])) return NULL;
    char *end;
    long month = strtol(p + 2, &end, 10);
    if (month < 1 || month > 12 || end[0] != '.' || end[1] < '1' || end[1] > '5' || end[2] != '.' || end[3] < '0' ||
        end[3] > '6')
        return NULL;
    int32_t time_s = 0;
    if (end[4] != '/') return end + 4;
    p = read_duration(end + 5, &time_s);
    return p != end + 5 && abs(time_s) < 168 * 3600 ? p : NULL;
}

/* Whether this can follow the standard time of a rule: a name, perhaps an offset, and perhaps two transitions. */
static bool is_daylight_rule(const char *p, int32_t standard_west_s)
{
    struct zone_state daylight;
    int32_t west_s = standard_west_s - 3600;
    p = read_duration(read_abbreviation(p, &daylight), &west_s);
    if (daylight.abbreviation[0] == '\0' || abs(west_s) >= ZONE_OFFSET_LIMIT_S) return false;
    if (*p == '\0') return true;
    for (size_t i = 0; i < 2 && p != NULL; i++) p = check_transition(p);
    return p != NULL && *p == '\0';
}

/* ---- TZif ---- */

struct tzif {
    size_t transition_count;
    const uint8_t *times, *type_indexes, *types, *names, *end;
};

static struct tzif tzif_block(const uint8_t *header, size_t time_bytes)
{
    struct tzif block = {.transition_count = get_be32(header + 32), .times = header + TZIF_HEADER_BYTES};
    block.type_indexes = block.times + block.transition_count * time_bytes;
    block.types = block.type_indexes + block.transition_count;
    block.names = block.types + (size_t)get_be32(header + 36) * TZIF_TYPE_BYTES;
    block.end = block.names + get_be32(header + 40) + get_be32(header + 28) * (time_bytes + 4) + get_be32(header + 24) +
                get_be32(header + 20);
    return block;
}

struct zone_state time_zone_at(const struct time_zone *zone, int64_t utc)
{
    struct zone_state state = {.abbreviation = "UTC"};
    if (zone == NULL) return state;
    if (zone->rules.n == 0) {
        if (zone->name[0] != '\0') read_abbreviation(zone->name, &state);
        state.offset_s = zone->offset_s;
        return state;
    }
    if (zone->rules.n == RULE_IN_NAME.n) return state_by_rule(zone->name, utc);
    struct tzif block = tzif_block(tzif_block(zone->rules.p, 4).end, 8);
    int64_t unix_s = floor_divide(utc, SECOND_US) + SQL_EPOCH_UNIX_US / SECOND_US;
    size_t passed = 0;
    for (size_t high = block.transition_count; passed < high;) {
        size_t middle = (passed + high) / 2;
        if ((int64_t)get_be64(block.times + middle * 8) <= unix_s) passed = middle + 1;
        else high = middle;
    }
    if (passed == block.transition_count && block.end[1] != '\n')
        return state_by_rule((const char *)block.end + 1, utc);
    const uint8_t *type = block.types + (passed == 0 ? 0 : block.type_indexes[passed - 1] * TZIF_TYPE_BYTES);
    state = (struct zone_state){.offset_s = (int32_t)get_be32(type), .daylight = type[4] != 0};
    const char *name = (const char *)block.names + type[5];
    memcpy(state.abbreviation, name, strnlen(name, sizeof state.abbreviation - 1));
    return state;
}

int32_t time_zone_offset_of_local(const struct time_zone *zone, int64_t local)
{
    int32_t before = time_zone_at(zone, local - DAY_US).offset_s, after = time_zone_at(zone, local + DAY_US).offset_s;
    if (before != after && zone->name[0] == '\0' && time_zone_at(zone, local - before * SECOND_US).offset_s == after)
        return after; /* an abbreviation has its new meaning in the hour that it skips */
    return before == after || time_zone_at(zone, local - after * SECOND_US).offset_s == after ? after : before;
}

/* ---- names ---- */

bool time_zone_listed(size_t index, struct time_zone *out)
{
    if (index >= time_zone_file_count) return false;
    const struct zone_file *file = &time_zone_files[index];
    *out = (struct time_zone){.rules = bytes_of(time_zone_data + file->offset, file->size)};
    memcpy(out->name, file->name, sizeof file->name);
    return true;
}

static int compare_zone_name(const void *name, const void *file)
{
    return strcasecmp(name, ((const struct zone_file *)file)->name);
}

static bool find_named_or_posix(struct bytes name, struct time_zone *out)
{
    struct time_zone zone = {0};
    if (name.n == 0 || name.n >= sizeof zone.name) return false;
    for (size_t i = 0; i < name.n; i++) zone.name[i] = (char)ascii_upper(name.p[i]);
    if (strcmp(zone.name, "UTC") != 0) {
        const struct zone_file *file = bsearch(zone.name, time_zone_files, time_zone_file_count, sizeof *file,
                                               compare_zone_name);
        if (file != NULL) return time_zone_listed((size_t)(file - time_zone_files), out);
        struct zone_state unused;
        const char *offset = read_abbreviation(zone.name, &unused), *end = read_duration(offset, &zone.offset_s);
        if (end == offset || abs(zone.offset_s) >= ZONE_OFFSET_LIMIT_S) return false;
        if (*end != '\0' && !is_daylight_rule(end, zone.offset_s)) return false;
        if (*end != '\0') zone.rules = RULE_IN_NAME;
        zone.offset_s = -zone.offset_s;
    }
    *out = zone;
    return true;
}

bool time_zone_find(struct bytes name, struct time_zone *out)
{
    char text[16] = {0}, *end = text;
    if (name.n != 0 && name.n < sizeof text) memcpy(text, name.p, name.n);
    double hours = strtod(text, &end);
    if (end == text || *end != '\0') return find_named_or_posix(name, out);
    if (!(fabs(hours) < 15.99)) return false;
    *out = (struct time_zone){.offset_s = (int32_t)(hours * 3600)};
    int minutes = abs(out->offset_s) / 60;
    char offset[12];
    snprintf(offset, sizeof offset, minutes % 60 != 0 ? "%02d:%02d" : "%02d", minutes / 60, minutes % 60);
    snprintf(out->name, sizeof out->name, "<%c%s>%c%s", hours < 0 ? '-' : '+', offset, hours < 0 ? '+' : '-', offset);
    return true;
}

/* MSK is three hours east, but was four from 26 March 2011 to 25 October 2014. Unlike Europe/Moscow it has no summer time. */
static struct time_zone moscow_standard_time(void)
{
    static const struct {
        uint8_t first_header[TZIF_HEADER_BYTES], header[TZIF_HEADER_BYTES];
        uint8_t times[2][8], type_indexes[2], types[2][TZIF_TYPE_BYTES];
        char names[4], rule[3];
    } file = {.header = {[35] = 2, [39] = 2, [43] = 4},
              .times = {{0, 0, 0, 0, 0x4d, 0x8e, 0x6f, 0xf0}, {0, 0, 0, 0, 0x54, 0x4c, 0x1d, 0x60}},
              .type_indexes = {1, 0},
              .types = {{0, 0, 0x2a, 0x30}, {0, 0, 0x38, 0x40}},
              .names = "MSK",
              .rule = "\n\n"};
    return (struct time_zone){.rules = bytes_of(&file, sizeof file)};
}

static const struct zone_abbreviation abbreviations[] = {{"z", 0},
                                                         {"utc", 0},
                                                         {"gmt", 0},
                                                         {"ut", 0},
                                                         {"zulu", 0},
                                                         {"wet", 0},
                                                         {"bst", 60, true},
                                                         {"cet", 60},
                                                         {"met", 60},
                                                         {"wat", 60},
                                                         {"cest", 120, true},
                                                         {"mest", 120, true},
                                                         {"eet", 120},
                                                         {"ist", 120},
                                                         {"sast", 120},
                                                         {"eest", 180, true},
                                                         {"eat", 180},
                                                         {"pkt", 300},
                                                         {"ict", 420},
                                                         {"hkt", 480},
                                                         {"sgt", 480},
                                                         {"awst", 480},
                                                         {"jst", 540},
                                                         {"kst", 540},
                                                         {"acst", 570},
                                                         {"aest", 600},
                                                         {"acdt", 630, true},
                                                         {"aedt", 660, true},
                                                         {"nzst", 720},
                                                         {"nzdt", 780, true},
                                                         {"ndt", -150, true},
                                                         {"adt", -180, true},
                                                         {"brt", -180},
                                                         {"nst", -210},
                                                         {"ast", -240},
                                                         {"edt", -240, true},
                                                         {"est", -300},
                                                         {"cdt", -300, true},
                                                         {"cst", -360},
                                                         {"mdt", -360, true},
                                                         {"mst", -420},
                                                         {"pdt", -420, true},
                                                         {"pst", -480},
                                                         {"akdt", -480, true},
                                                         {"akst", -540},
                                                         {"hst", -600},
                                                         {"uct", 0},
                                                         {"mez", 60},
                                                         {"mesz", 120, true},
                                                         {"metdst", 120, true},
                                                         {"idt", 180, true},
                                                         {"msd", 240, true},
                                                         {"aft", 270},
                                                         {"npt", 345},
                                                         {"mmt", 390},
                                                         {"myt", 480},
                                                         {"pht", 480},
                                                         {"brst", -120, true},
                                                         {"uyt", -180},
                                                         {"bot", -240},
                                                         {"cot", -300},
                                                         {"pet", -300}};

const struct zone_abbreviation *zone_abbreviation_at(size_t index)
{
    return index < sizeof abbreviations / sizeof *abbreviations ? &abbreviations[index] : NULL;
}

bool time_zone_find_in_value(struct bytes name, struct time_zone *out)
{
    for (size_t i = 0; i < sizeof abbreviations / sizeof *abbreviations; i++) {
        if (!bytes_equal_nocase(name, abbreviations[i].name)) continue;
        *out = (struct time_zone){.offset_s = abbreviations[i].offset_minutes * 60};
        return true;
    }
    if (!bytes_equal_nocase(name, "msk")) return find_named_or_posix(name, out);
    *out = moscow_standard_time();
    return true;
}
