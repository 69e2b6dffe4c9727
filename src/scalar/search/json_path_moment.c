/* json_path_moment.c - reads, compares and prints the dates and times of JSON paths.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/search/json_path_moment.h"

#include "scalar/func/datetime_read.h"
#include "scalar/search/json_path.h"
#include "scalar/value/datetime.h"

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
    static const char *const ends[] = {".USTZH:TZM", ".USTZH", "TZH:TZM", "TZH", ".US", ""};
    const char *template = "YYYY-MM-DD";
    for (size_t i = 0; !datetime_read(context, text, bytes_str(template), out); i++) {
        if (strncmp(context->error->sqlstate, "22", 2) != 0 || !sql_work(context, text.n + 1000) ||
            !value_check_size(context, text.n))
            return false;
        if (i == ARRAY_COUNT(starts) * ARRAY_COUNT(ends))
            return sql_fail(context->error, "22031", "datetime format is not recognized: \"%.*s\"", SHOWN(text));
        template = arena_printf(context->arena, "%s%s", starts[i / ARRAY_COUNT(ends)], ends[i % ARRAY_COUNT(ends)]);
        out->type = TYPE_NONE;
    }
    return true;
}

bool moment_read(struct sql_context *context, struct bytes text, struct bytes template, struct bytes *out)
{
    struct read_moment moment = {0};
    if (!value_check_size(context, text.n + template.n) || !sql_work(context, text.n + template.n) ||
        !(template.p != NULL ? datetime_read(context, text, template, &moment) : read_iso(context, text, &moment)))
        return false;
    uint8_t *item = arena_zalloc(context->arena, HEADER_BYTES + sizeof moment);
    item[0] = JSON_KIND_STRING;
    item[1] = MOMENT_MARK;
    memcpy(item + HEADER_BYTES, &moment, sizeof moment);
    *out = bytes_of(item, HEADER_BYTES + sizeof moment);
    return true;
}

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
    if (mixed && !uses_zone) {
        sql_error_set(context->error, "0A000", "cannot compare %s with %s without time zone usage",
                      type_info(left.type)->sql_name, type_info(right.type)->sql_name);
        return sql_hint(context->error, "Use the function whose name ends in _tz.");
    }
    __int128 x = position_of(context, left, mixed), y = position_of(context, right, mixed);
    return give(out, value_int((x > y) - (x < y)));
}
