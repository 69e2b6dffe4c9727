/* json_path_moment.c - reads, compares and prints the dates and times of JSON paths.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/search/json_path_moment.h"

#include <stdlib.h>

#include "scalar/func/datetime/datetime_read.h"
#include "scalar/search/json_path.h"
#include "scalar/value/datetime.h"
#include "scalar/value/zone_abbreviations.h"

enum { HEADER_BYTES = 2 };

static struct read_moment moment_of(struct bytes item)
{
    struct read_moment moment;
    ASSERT(item.n == HEADER_BYTES + sizeof moment);
    memcpy(&moment, item.p + HEADER_BYTES, sizeof moment);
    return moment;
}

static bool read_iso(struct sql_context *context, struct bytes text, struct read_moment *out)
{
    static const char *const starts[] = {"HH24:MI:SS", "YYYY-MM-DD HH24:MI:SS", "YYYY-MM-DD\"T\"HH24:MI:SS"};
    static const char *const with_names[] = {".USTZ", "TZ", ".US", ""}, *const with_offsets[] = {".USOF", "OF", ".US",
                                                                                                 ""};
    const char *const *ends = context->edition >= EDITION_2 ? with_names : with_offsets;
    const char *template = "YYYY-MM-DD";
    for (size_t i = 0; !datetime_read(context, text, bytes_str(template), out); i++) {
        if (strncmp(context->error->sqlstate, "22", 2) != 0 || !sql_work(context, text.n + 1000) ||
            !value_check_size(context, text.n))
            return false;
        if (i == ARRAY_COUNT(starts) * ARRAY_COUNT(with_names))
            return sql_fail(context->error, "22031", "datetime format is not recognized: \"%.*s\"", SHOWN(text));
        template = arena_printf(context->arena, "%s%s", starts[i / ARRAY_COUNT(with_names)],
                                ends[i % ARRAY_COUNT(with_names)]);
        out->type = TYPE_NONE;
    }
    return true;
}

static struct bytes item_of(struct arena *arena, struct read_moment moment)
{
    uint8_t *item = arena_zalloc(arena, HEADER_BYTES + sizeof moment);
    item[0] = JSON_KIND_STRING;
    item[1] = MOMENT_MARK;
    memcpy(item + HEADER_BYTES, &moment, offsetof(struct read_moment, value.null)); /* without the padding */
    return bytes_of(item, HEADER_BYTES + sizeof moment);
}

/* For the editions before 2. Puts the offset in the place of a zone's abbreviation at the end. */
static struct bytes with_numeric_zone(struct arena *arena, struct bytes text)
{
    size_t start = text.n;
    while (start > 0 && ascii_is_letter(text.p[start - 1])) start--;
    struct bytes name = text_from(text, start);
    const struct zone_abbreviation *zone = NULL;
    for (size_t i = 0; name.n != 0 && (zone = zone_abbreviation_at(i)) != NULL; i++)
        if (bytes_equal_nocase(name, zone->name)) break;
    if (zone == NULL) return text;
    int minutes = abs(zone->offset_minutes);
    return bytes_str(arena_printf(arena, "%.*s%c%02d:%02d", (int)start, (const char *)text.p,
                                  zone->offset_minutes < 0 ? '-' : '+', minutes / 60, minutes % 60));
}

bool moment_read(struct sql_context *context, struct bytes text, struct bytes template, bool takes_zone_names,
                 struct bytes *out)
{
    struct read_moment moment = {0};
    if (!value_check_size(context, text.n + template.n) || !sql_work(context, text.n + template.n)) return false;
    if (template.p == NULL && takes_zone_names && context->edition < EDITION_2)
        text = with_numeric_zone(context->arena, text);
    if (!(template.p != NULL ? datetime_read(context, text, template, &moment) : read_iso(context, text, &moment)))
        return false;
    *out = item_of(context->arena, moment);
    return true;
}

struct bytes moment_make(struct arena *arena, uint32_t type, struct value value)
{
    return item_of(arena, (struct read_moment){type, type == TYPE_TIMETZ ? timetz_offset(value) : 0, value});
}

struct value moment_value(struct bytes item) { return moment_of(item).value; }
uint32_t moment_type(struct bytes item) { return moment_of(item).type; }

struct bytes moment_to_string(struct sql_context *context, struct bytes item)
{
    struct read_moment moment = moment_of(item);
    struct time_zone zone = {.offset_s = moment.offset_s};
    struct buf text = {0};
    if (moment.type == TYPE_TIMETZ) {
        time_format(timetz_time(moment.value), &text);
        zone_offset_format(moment.offset_s, true, &text);
    } else {
        datetime_format(&(struct sql_context){.time_zone = &zone}, moment.type, moment.value, true, &text);
    }
    item = json_of_string(context->arena, bytes_of(text.p, text.n));
    buf_deinit(&text);
    return item;
}

static bool has_date(uint32_t type) { return type != TYPE_TIME && type != TYPE_TIMETZ; }
static bool has_zone(uint32_t type) { return type == TYPE_TIMESTAMPTZ || type == TYPE_TIMETZ; }

static bool fail_without_zone(struct sql_context *context, const char *verb, uint32_t first, const char *word,
                              uint32_t second)
{
    sql_error_set(context->error, "0A000", "cannot %s %s %s %s without time zone usage", verb,
                  type_info(first)->sql_name, word, type_info(second)->sql_name);
    return sql_hint(context->error, "Use the function whose name ends in _tz.");
}

bool moment_cast(struct sql_context *context, struct bytes item, uint32_t type, int32_t precision, bool uses_zone,
                 struct bytes *out)
{
    struct read_moment moment = moment_of(item);
    uint32_t from = moment.type;
    if (has_date(type) ? !has_date(from) : from == TYPE_DATE || (from == TYPE_TIMESTAMP && type == TYPE_TIMETZ))
        return sql_fail(context->error, "22031", "a %s in a JSON path cannot be converted to %s",
                        type_info(from)->sql_name, type_info(type)->sql_name);
    if (has_zone(from) != has_zone(type) && !uses_zone) return fail_without_zone(context, "convert", from, "to", type);
    /* PostgreSQL gives a timetz the session's zone even without `uses_zone`. An immutable function must not. */
    struct sql_context zoned = *context;
    if (!uses_zone) zoned.time_zone = NULL;
    if (!value_cast(&zoned, from, type, precision, CAST_EXPLICIT, moment.value, &moment.value)) return false;
    if (type == TYPE_TIMETZ) moment.offset_s = timetz_offset(moment.value);
    if (type == TYPE_TIMESTAMPTZ && from != type)
        moment.offset_s = time_zone_at(zoned.time_zone, moment.value.i).offset_s;
    moment.type = type;
    *out = item_of(context->arena, moment);
    return true;
}

/* A date can lie beyond the last timestamp, and then stays there. */
static __int128 position_of(struct sql_context *context, struct read_moment moment, bool with_zone)
{
    __int128 position = moment.type == TYPE_DATE ? (__int128)moment.value.i * DAY_US : moment.value.i;
    if (!with_zone || has_zone(moment.type) || position > INT64_MAX - 2 * DAY_US) return position;
    if (moment.type == TYPE_TIME)
        return timetz_value(moment.value.i, time_zone_at(context->time_zone, context->transaction_time_us).offset_s).i;
    return position - time_zone_offset_of_local(context->time_zone, (int64_t)position) * SECOND_US;
}

bool moment_compare(struct sql_context *context, struct bytes a, struct bytes b, bool uses_zone, struct value *out)
{
    struct read_moment left = moment_of(a), right = moment_of(b);
    if (has_date(left.type) != has_date(right.type)) return give(out, value_null());
    bool mixed = has_zone(left.type) != has_zone(right.type);
    if (mixed && !uses_zone) return fail_without_zone(context, "compare", left.type, "with", right.type);
    __int128 x = position_of(context, left, mixed), y = position_of(context, right, mixed);
    return give(out, value_int((x > y) - (x < y)));
}
