/* calendar.c - see calendar.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/value/calendar.h"

#include <stdlib.h>
#include <strings.h>

enum { DAYS_1970_TO_2000 = 10957, PARSED_BYTES_MAX = 4096 };
#define RULES_REACH_MS INT64_C(6000000000000000) /* beyond some 190,000 years, a zone keeps its offset */

/* ---- zones ---- */

/* Reads from `fewest` to `most` digits. */
static bool take_number(const char **text, size_t fewest, size_t most, int *out)
{
    size_t count = 0;
    int number = 0;
    for (; count < most && (*text)[count] >= '0' && (*text)[count] <= '9'; count++)
        number = number * 10 + (*text)[count] - '0';
    if (count < fewest) return false;
    *text += count;
    *out = number;
    return true;
}

static bool take_one_of(const char **text, const char *characters)
{
    if (**text == 0 || strchr(characters, **text) == NULL) return false;
    ++*text;
    return true;
}

static bool take_offset(const char **text, int32_t *out_s)
{
    int sign = **text == '-' ? -1 : 1, hours = 0, minutes = 0;
    if (!take_one_of(text, "+-") || !take_number(text, 2, 2, &hours)) return false;
    bool has_colon = take_one_of(text, ":");
    if (!take_number(text, 2, 2, &minutes) && has_colon) return false;
    *out_s = sign * (hours * 3600 + minutes * 60);
    return true;
}

bool calendar_find_zone(const char *name, struct time_zone *out)
{
    *out = (struct time_zone){0};
    if (*name == '+' || *name == '-') return take_offset(&name, &out->offset_s) && *name == 0;
    if (doc_name_in(name, "UTC GMT Z")) return true;
    return *name >= 'A' && time_zone_find(bytes_str(name), out) && out->rules.n > 1; /* no POSIX rule */
}

static int64_t offset_ms_at(const struct time_zone *zone, __int128 time_ms)
{
    int64_t within = (int64_t)MAX(MIN(time_ms, RULES_REACH_MS), -RULES_REACH_MS);
    return (int64_t)time_zone_at(zone, within * 1000 - SQL_EPOCH_UNIX_US).offset_s * 1000;
}

struct local_time calendar_local(const struct time_zone *zone, int64_t time_ms)
{
    int64_t offset_ms = offset_ms_at(zone, time_ms), clock_ms = floor_modulo(time_ms, MS_PER_DAY) + offset_ms;
    int64_t date = floor_divide(time_ms, MS_PER_DAY) + floor_divide(clock_ms, MS_PER_DAY) - DAYS_1970_TO_2000;
    int within = (int)floor_modulo(clock_ms, MS_PER_DAY);
    struct civil civil = civil_of_date(date);
    return (struct local_time){date,
                               civil.year,
                               civil.month,
                               civil.day,
                               within / MS_PER_HOUR,
                               within / MS_PER_MINUTE % 60,
                               within / 1000 % 60,
                               within % 1000,
                               (int)(date - date_of(civil.year, 1, 1)) + 1,
                               date_weekday(date),
                               (int32_t)(offset_ms / 1000)};
}

/* A clock time that a transition skips fits neither offset, and is read with the one before. */
__int128 calendar_moment(const struct time_zone *zone, int64_t date, __int128 clock_ms)
{
    __int128 local = (__int128)(date + DAYS_1970_TO_2000) * MS_PER_DAY + clock_ms;
    int64_t before = offset_ms_at(zone, local - MS_PER_DAY), after = offset_ms_at(zone, local + MS_PER_DAY);
    bool is_after = offset_ms_at(zone, local - before) != before && offset_ms_at(zone, local - after) == after;
    return local - (is_after ? after : before);
}

int calendar_week(const struct local_time *time) { return (time->day_of_year + 6 - time->weekday) / 7; }

/* ---- formatting ---- */

void calendar_format(struct doc_context *context, const char *format, const struct local_time *time, struct buf *out)
{
    int iso_year = 0, iso_week = date_iso_week(time->date, &iso_year), offset_minutes = abs(time->offset_s) / 60;
    for (size_t step = 0; *format != 0 && doc_ok(context) && doc_poll_at(context, step); format++, step++) {
        if (*format != '%') {
            buf_put_u8(out, (uint8_t)*format);
            continue;
        }
        switch (*++format) {
        case 'Y':
        case 'G':
            if (time->year < 0 || time->year > 9999)
                doc_fail(context, DOC_BAD_VALUE, "a date with the year %d can't be written as a string", time->year);
            buf_printf(out, "%04d", *format == 'Y' ? time->year : iso_year);
            break;
        case 'm': buf_printf(out, "%02d", time->month); break;
        case 'b': buf_printf(out, "%.3s", month_names[time->month - 1]); break;
        case 'B': buf_printf(out, "%s", month_names[time->month - 1]); break;
        case 'd': buf_printf(out, "%02d", time->day); break;
        case 'H': buf_printf(out, "%02d", time->hour); break;
        case 'M': buf_printf(out, "%02d", time->minute); break;
        case 'S': buf_printf(out, "%02d", time->second); break;
        case 'L': buf_printf(out, "%03d", time->millisecond); break;
        case 'j': buf_printf(out, "%03d", time->day_of_year); break;
        case 'w': buf_printf(out, "%d", time->weekday + 1); break;
        case 'u': buf_printf(out, "%d", time->weekday != 0 ? time->weekday : 7); break;
        case 'U': buf_printf(out, "%02d", calendar_week(time)); break;
        case 'V': buf_printf(out, "%02d", iso_week); break;
        case 'z':
            buf_printf(out, "%c%02d%02d", time->offset_s < 0 ? '-' : '+', offset_minutes / 60, offset_minutes % 60);
            break;
        case 'Z': buf_printf(out, "%d", time->offset_s / 60); break;
        case '%': buf_put_u8(out, '%'); break;
        default: doc_fail(context, DOC_BAD_VALUE, "the format of a date has an invalid specifier"); return;
        }
    }
}

/* ---- parsing ---- */

struct parsed {
    int year, month, day, hour, minute, second, millisecond; /* the first three are -1 until they are read */
    int iso_year, iso_week, iso_day;                         /* the same for the first */
    bool has_offset;
    struct time_zone offset;
};

static bool take_fraction(const char **text, int *out_ms)
{
    size_t count = strspn(*text, "0123456789");
    for (size_t i = 0; i < 3; i++) *out_ms = *out_ms * 10 + (i < count ? (*text)[i] - '0' : 0);
    *text += count;
    return count != 0;
}

static bool take_zone(const char **text, struct parsed *out)
{
    out->has_offset = true;
    if (strncmp(*text, "UTC", 3) == 0 || strncmp(*text, "GMT", 3) == 0) *text += 3;
    else if (!take_one_of(text, "Zz")) return take_offset(text, &out->offset.offset_s);
    return (**text != '+' && **text != '-') || take_offset(text, &out->offset.offset_s);
}

static bool take_month(const char **text, int *out)
{
    for (int month = 0; month < 12; month++) {
        size_t length = strlen(month_names[month]);
        if (strncasecmp(*text, month_names[month], 3) != 0) continue;
        *text += strncasecmp(*text, month_names[month], length) == 0 ? length : 3;
        *out = month + 1;
        return true;
    }
    return false;
}

static bool parse_standard(const char *text, struct parsed *out)
{
    if (!take_number(&text, 4, 4, &out->year)) return false;
    if (take_one_of(&text, "-/")) {
        if (!take_number(&text, 1, 2, &out->month)) return false;
        out->day = 1;
        if (take_one_of(&text, "-/") && !take_number(&text, 1, 2, &out->day)) return false;
    } else if (!take_number(&text, 2, 2, &out->month) || !take_number(&text, 2, 2, &out->day)) {
        return false;
    }
    if (take_one_of(&text, "Tt ") && take_number(&text, 1, 2, &out->hour) && take_one_of(&text, ":")) {
        if (!take_number(&text, 1, 2, &out->minute)) return false;
        if (take_one_of(&text, ":") && !take_number(&text, 1, 2, &out->second)) return false;
        if (take_one_of(&text, ".") && !take_fraction(&text, &out->millisecond)) return false;
    }
    text += strspn(text, " ");
    return *text == 0 || (take_zone(&text, out) && *text == 0);
}

static bool take_specified(struct doc_context *context, const char **text, char specifier, struct parsed *out)
{
    int sign = **text == '-' ? -1 : 1, minutes = 0;
    switch (specifier) {
    case 'Y': return take_number(text, 1, 4, &out->year);
    case 'm': return take_number(text, 1, 2, &out->month);
    case 'b':
    case 'B': return take_month(text, &out->month);
    case 'd': return take_number(text, 1, 2, &out->day);
    case 'H': return take_number(text, 1, 2, &out->hour);
    case 'M': return take_number(text, 2, 2, &out->minute);
    case 'S': return take_number(text, 2, 2, &out->second);
    case 'L': return take_fraction(text, &out->millisecond);
    case 'G': return take_number(text, 1, 4, &out->iso_year);
    case 'V': return take_number(text, 1, 2, &out->iso_week);
    case 'u': return take_number(text, 1, 1, &out->iso_day);
    case 'z': return take_zone(text, out);
    case 'Z':
        out->has_offset = take_one_of(text, "+-") && take_number(text, 1, 4, &minutes);
        out->offset.offset_s = sign * minutes * 60;
        return out->has_offset;
    case '%': return take_one_of(text, "%");
    default:
        return doc_fail(context, DOC_NOT_IMPLEMENTED,
                        "the format of a date has a specifier that is unknown or not supported");
    }
}

static bool parse_formatted(struct doc_context *context, const char *text, const char *format, struct parsed *out)
{
    for (; *format != 0; format++)
        if (*format == '%' ? !take_specified(context, &text, *++format, out) : *text++ != *format) return false;
    return *text == 0;
}

/* MongoDB reads many forms, so for such a text it is not known that `onError` applies. */
static bool may_be_other_form(const char *text)
{
    int month = 0;
    if (strpbrk(text, "0123456789") == NULL) return false;
    for (const char *at = text; *at != 0; at++)
        if (*at == '/' || take_month(&at, &month)) return true;
    return false;
}

struct bson calendar_parse(struct doc_context *context, const char *text, const char *format,
                           const struct time_zone *zone)
{
    struct parsed parsed = {-1, -1, -1, .iso_year = -1, .iso_week = 1, .iso_day = 1};
    if (strnlen(text, PARSED_BYTES_MAX) == PARSED_BYTES_MAX) return BSON_NONE;
    if (format != NULL ? !parse_formatted(context, text, format, &parsed) : !parse_standard(text, &parsed)) {
        if (format == NULL && may_be_other_form(text))
            doc_unsupported(context, "without a format, the form of the date", text);
        return BSON_NONE;
    }
    bool is_iso = parsed.iso_year >= 0;
    if (is_iso ? parsed.year >= 0 || parsed.iso_week < 1 || parsed.iso_week > 53 || parsed.iso_day < 1 ||
                     parsed.iso_day > 7
               : parsed.year < 0 || parsed.month < 1 || parsed.month > 12 || parsed.day < 1 ||
                     parsed.day > days_in_month(parsed.year, parsed.month))
        return BSON_NONE;
    bool has_two_zones = parsed.has_offset && zone != NULL && (zone->rules.n != 0 || zone->offset_s != 0);
    if (parsed.hour > 23 || parsed.minute > 59 || parsed.second > 59 || has_two_zones) return BSON_NONE;
    int64_t date = is_iso ? date_of_iso_week(parsed.iso_year, parsed.iso_week) + parsed.iso_day - 1
                          : date_of(parsed.year, parsed.month, parsed.day);
    int clock_ms = parsed.hour * MS_PER_HOUR + parsed.minute * MS_PER_MINUTE + parsed.second * 1000 +
                   parsed.millisecond;
    return doc_wide(context, BSON_DATE,
                    (int64_t)calendar_moment(parsed.has_offset ? &parsed.offset : zone, date, clock_ms));
}
