/* cron.c - see cron.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/schedule/cron.h"

#include <strings.h>

#include "base/status.h"
#include "scalar/value/datetime.h"
#include "scalar/value/scalar.h"

enum { TEXT_BYTES_MAX = 999, FIELDS = 5, SECONDS_MAX = 59, LAST_DAY = 0, NUMBER_MAX = 1000 };
enum {
    MINUTE_MS = 60000,
    HOUR_MS = 60 * MINUTE_MS,
    ALL_HOURS = (1 << 24) - 1,
    DAY_MINUTES = 24 * 60,
    UNIX_EPOCH_DATE = -10957
};
enum { SEARCHED_DAYS = 41 * 366 }; /* 29 February falls on each weekday within forty years */

struct field {
    const char *name;
    unsigned first, last;
    const char *const *words; /* for the numbers from `first` on; or NULL */
    unsigned word_count;
    bool has_last_day;
};

static const struct field fields[FIELDS] = {{"minute", 0, 59},
                                            {"hour", 0, 23},
                                            {"day of the month", 1, 31, .has_last_day = true},
                                            {"month", 1, 12, month_names, 12},
                                            {"day of the week", 0, 7, weekday_names, 7}};

static bool is_blank(uint8_t c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

static struct bytes next_word(struct reader *in)
{
    size_t length = 0;
    while (reader_left(in) != 0 && is_blank(in->p[0])) reader_u8(in);
    while (length < reader_left(in) && !is_blank(in->p[length])) length++;
    return reader_bytes(in, length);
}

static bool begins(struct bytes start, const char *word)
{
    return start.n != 0 && start.n <= strlen(word) && strncasecmp((const char *)start.p, word, start.n) == 0;
}

static bool is_word(struct bytes text, const char *word) { return text.n == strlen(word) && begins(text, word); }

static bool skip(struct reader *in, char c)
{
    bool is_there = reader_left(in) != 0 && in->p[0] == (uint8_t)c;
    if (is_there) reader_u8(in);
    return is_there;
}

static bool take_number(struct reader *in, unsigned *out)
{
    size_t digits = 0;
    for (*out = 0; reader_left(in) != 0 && in->p[0] >= '0' && in->p[0] <= '9' && *out < NUMBER_MAX; digits++)
        *out = *out * 10 + (unsigned)(reader_u8(in) - '0');
    return digits != 0;
}

/* A number, or a name of which at least three letters are given. */
static bool take_value(struct reader *in, const struct field *field, unsigned *out)
{
    size_t length = 0;
    while (length < reader_left(in) && (in->p[length] | 0x20) >= 'a' && (in->p[length] | 0x20) <= 'z') length++;
    if (length == 0) return take_number(in, out) && *out >= field->first && *out <= field->last;
    struct bytes word = reader_bytes(in, length);
    for (unsigned i = 0; length >= 3 && i < field->word_count; i++) {
        *out = field->first + i;
        if (begins(word, field->words[i])) return true;
    }
    return false;
}

static bool take_range(struct reader *in, const struct field *field, uint64_t *bits)
{
    unsigned first = field->first, last = field->last, step = 1;
    if (field->has_last_day && skip(in, '$')) {
        *bits |= UINT64_C(1) << LAST_DAY;
        return true;
    }
    bool is_range = skip(in, '*');
    if (!is_range) {
        if (!take_value(in, field, &first)) return false;
        last = first;
        is_range = skip(in, '-');
        if (is_range && !take_value(in, field, &last)) return false;
    }
    if (field->words == weekday_names && first != 0 && last == 0) last = 7; /* as in FRI-SUN */
    if (first > last || (is_range && skip(in, '/') && (!take_number(in, &step) || step == 0))) return false;
    for (unsigned number = first; number <= last; number += step) *bits |= UINT64_C(1) << number;
    return true;
}

static bool take_field(struct bytes text, const struct field *field, uint64_t *out)
{
    struct reader in = reader_of(text);
    do {
        if (!take_range(&in, field, out)) return false;
    } while (skip(&in, ','));
    return reader_left(&in) == 0;
}

static bool refuse(struct bytes text, struct sql_error *err)
{
    sql_error_set(err, "22023", "invalid schedule: %.*s", (int)utf8_clip(text, 200).n,
                  text.n != 0 ? (const char *)text.p : "");
    return sql_hint(
        err,
        "Give five fields as in '30 3 * * 1-5', a word such as '@daily', or an interval from '1 second' to '59 seconds'.");
}

static const char *fields_of_word(struct bytes word)
{
    static const char *const words[][2] = {
        {"@hourly", "0 * * * *"},  {"@daily", "0 0 * * *"},  {"@midnight", "0 0 * * *"}, {"@weekly", "0 0 * * 0"},
        {"@monthly", "0 0 1 * *"}, {"@yearly", "0 0 1 1 *"}, {"@annually", "0 0 1 1 *"}};
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        if (is_word(word, words[i][0])) return words[i][1];
    return NULL;
}

bool cron_parse(struct bytes text, struct cron *out, struct sql_error *err)
{
    struct reader in = reader_of(text);
    struct bytes words[FIELDS + 1];
    size_t count = 0;
    uint64_t seconds = 0;
    *out = (struct cron){0};
    if (text.n == 0 || text.n > TEXT_BYTES_MAX) return refuse(text, err);
    while (count < ARRAY_COUNT(words) && (words[count] = next_word(&in)).n != 0) count++;
    if (count == 1 && fields_of_word(words[0]) != NULL)
        return cron_parse(bytes_str(fields_of_word(words[0])), out, err);
    if (count == 1 && (is_word(words[0], "@reboot") || is_word(words[0], "@restart")))
        return sql_fail(
            err, "0A000",
            "the schedules @reboot and @restart are not supported, as a cluster does not restart at one time");
    if (count == 2 && (is_word(words[1], "seconds") || is_word(words[1], "second"))) {
        if (!bytes_to_u64(words[0], &seconds) || seconds == 0 || seconds > SECONDS_MAX) return refuse(text, err);
        out->interval_ms = (int64_t)seconds * 1000;
        return true;
    }
    if (count != FIELDS) return refuse(text, err);
    uint64_t *const bits[FIELDS] = {&out->minutes, &out->hours, &out->days, &out->months, &out->weekdays};
    for (size_t i = 0; i < FIELDS; i++)
        if (!take_field(words[i], &fields[i], bits[i]))
            return refuse(text, err) ||
                   sql_detail(err, "The %s must be from %u to %u.", fields[i].name, fields[i].first, fields[i].last);
    out->weekdays |= out->weekdays >> 7;
    out->takes_either_day = words[2].p[0] != '*' && words[4].p[0] != '*';
    return true;
}

static bool has(uint64_t bits, int64_t number) { return (bits >> number & 1) != 0; }

static bool runs_on(const struct cron *cron, int64_t date)
{
    struct civil civil = civil_of_date(date);
    bool by_day = has(cron->days, civil.day) ||
                  (has(cron->days, LAST_DAY) && civil.day == days_in_month(civil.year, civil.month));
    bool by_weekday = has(cron->weekdays, date_weekday(date));
    return has(cron->months, civil.month) && (cron->takes_either_day ? by_day || by_weekday : by_day && by_weekday);
}

/* By the zone's clock. */
static int64_t next_local_ms(const struct cron *cron, int64_t after_ms)
{
    int64_t earliest = floor_divide(after_ms, MINUTE_MS) + 1, first_day = floor_divide(earliest, DAY_MINUTES);
    for (int64_t day = first_day; day < first_day + SEARCHED_DAYS; day++) {
        if (!runs_on(cron, day + UNIX_EPOCH_DATE)) continue;
        for (int64_t minute = MAX(earliest - day * DAY_MINUTES, 0); minute < DAY_MINUTES; minute++)
            if (has(cron->hours, minute / 60) && has(cron->minutes, minute % 60))
                return (day * DAY_MINUTES + minute) * MINUTE_MS;
    }
    return CRON_NEVER;
}

static int64_t timestamp_of(int64_t unix_ms) { return (unix_ms - SQL_EPOCH_UNIX_US / 1000) * 1000; }
static int64_t offset_ms_at(const struct cron *cron, int64_t unix_ms)
{
    return time_zone_at(&cron->zone, timestamp_of(unix_ms)).offset_s * INT64_C(1000);
}

/* When the clocks change, a job of every hour keeps its pace. Another runs once at a time that is repeated, and late if its time is
 * skipped. */
int64_t cron_next_ms(const struct cron *cron, int64_t after_ms)
{
    if (cron->interval_ms != 0) return after_ms + cron->interval_ms;
    int64_t offset_ms = offset_ms_at(cron, after_ms), local_ms = next_local_ms(cron, after_ms + offset_ms);
    if (local_ms == CRON_NEVER) return CRON_NEVER;
    int64_t next_ms = local_ms - offset_ms;
    if (offset_ms_at(cron, next_ms) == offset_ms || (cron->hours == ALL_HOURS && next_ms <= after_ms + HOUR_MS))
        return next_ms;
    return MAX(local_ms - time_zone_offset_of_local(&cron->zone, timestamp_of(local_ms)) * INT64_C(1000), after_ms + 1);
}
