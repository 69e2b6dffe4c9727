/* s3_text.c - the small grammars of S3 requests.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/s3/s3_text.h"

#include <stdio.h>
#include <time.h>

#include "base/status.h"

bool s3_parse_time(const char *text, uint64_t *out_s)
{
    static const char *const formats[] = {"%Y%m%dT%H%M%SZ", "%a, %d %b %Y %H:%M:%S GMT", "%a, %d %b %Y %H:%M:%S +0000",
                                          "%a, %d %b %Y %H:%M:%S -0000", "%a, %d %b %Y %H:%M:%S UTC"};
    for (size_t i = 0; i < ARRAY_COUNT(formats); i++) {
        struct tm tm = {0};
        const char *end = strptime(text, formats[i], &tm);
        if (end == NULL || *end != 0 || tm.tm_year < 70) continue;
        *out_s = (uint64_t)timegm(&tm);
        return true;
    }
    return false;
}

/* Takes `count` digits off *text, after the character `before` unless that is 0. Below 0: they are not there. */
static int take_digits(const char **text, char before, int count)
{
    int value = 0;
    if (before != 0 && **text != before) return -1;
    for (*text += before != 0; count > 0; count--, (*text)++) {
        if (**text < '0' || **text > '9') return -1;
        value = value * 10 + (**text - '0');
    }
    return value;
}

/* "T00:00:00.5+02:00", as milliseconds since the day began in UTC. */
static bool parse_time_of_day(const char *text, int64_t *out_ms)
{
    int hour = take_digits(&text, 'T', 2), minute = take_digits(&text, ':', 2), second = take_digits(&text, ':', 2);
    if (hour < 0 || hour > 23 || minute < 0 || minute > 59 || second < 0 || second > 59) return false;
    *out_ms = ((hour * 60 + minute) * 60 + second) * (int64_t)1000;
    if (*text == '.')
        for (int64_t unit = 100; *++text >= '0' && *text <= '9'; unit /= 10) *out_ms += unit * (*text - '0');
    if (*text != '+' && *text != '-') return strcmp(text, "Z") == 0;
    int64_t sign = *text++ == '+' ? 1 : -1;
    hour = take_digits(&text, 0, 2);
    minute = take_digits(&text, ':', 2);
    *out_ms -= sign * (hour * 60 + minute) * 60000;
    return hour >= 0 && hour <= 23 && minute >= 0 && minute <= 59 && *text == 0;
}

bool s3_parse_iso_time(const char *text, uint64_t *out_ms)
{
    int year = take_digits(&text, 0, 4), month = take_digits(&text, '-', 2), day = take_digits(&text, '-', 2);
    struct tm tm = {.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day};
    int64_t ms = 0;
    if (year < 1970 || (*text != 0 && !parse_time_of_day(text, &ms))) return false;
    ms += (int64_t)timegm(&tm) * 1000;
    *out_ms = (uint64_t)ms;
    return tm.tm_mon == month - 1 && tm.tm_mday == day &&
           *out_ms <= S3_TIME_MS_MAX; /* timegm moves a day that does not exist */
}

void s3_format_exact_time(uint64_t wall_ms, char out[32])
{
    time_t seconds = (time_t)(MIN(wall_ms, S3_TIME_MS_MAX) / 1000);
    struct tm tm;
    gmtime_r(&seconds, &tm);
    size_t length = strftime(out, 32, "%Y-%m-%dT%H:%M:%S", &tm);
    snprintf(out + length, 32 - length, ".%03uZ", (unsigned)(wall_ms % 1000));
}

void s3_format_time(uint64_t wall_ms, char out[32]) { s3_format_exact_time(wall_ms - wall_ms % 1000, out); }

/* Takes digits off *text. A number that is too large becomes the largest. */
static bool take_number(const char **text, uint64_t *out)
{
    const char *start = *text;
    uint64_t n = 0;
    for (; **text >= '0' && **text <= '9'; (*text)++)
        if (__builtin_mul_overflow(n, 10, &n) || __builtin_add_overflow(n, (uint64_t)(**text - '0'), &n))
            n = UINT64_MAX;
    *out = n;
    return *text != start;
}

bool s3_parse_count(const char *text, uint64_t *out)
{
    return take_number(&text, out) && *text == 0 && *out != UINT64_MAX;
}

enum s3_range s3_parse_range(const char *text, uint64_t size, uint64_t *out_offset, uint64_t *out_length)
{
    uint64_t first, last;
    if (!s3_has_prefix(text, "bytes=")) return S3_RANGE_MALFORMED;
    text += strlen("bytes=");
    bool has_first = take_number(&text, &first);
    if (*text++ != '-') return S3_RANGE_MALFORMED;
    bool has_last = take_number(&text, &last);
    if (*text != 0 || (!has_first && !has_last) || (has_first && has_last && last < first)) return S3_RANGE_MALFORMED;
    if (!has_first) first = size - MIN(last, size);
    if (first >= size) return S3_RANGE_OUTSIDE;
    *out_offset = first;
    *out_length = (has_first && has_last ? MIN(last, size - 1) + 1 : size) - first;
    return S3_RANGE_OK;
}

bool s3_etag_listed(const char *list, const char *etag)
{
    while (*(list += strspn(list, " ,")) != 0) {
        struct bytes item = bytes_of(list, strcspn(list, " ,"));
        list += item.n;
        if (bytes_equal(item, BYTES_LIT("*"))) return true;
        if (item.n >= 2 && item.p[0] == '"' && item.p[item.n - 1] == '"') item = bytes_of(item.p + 1, item.n - 2);
        if (bytes_equal(item, bytes_str(etag))) return true;
    }
    return false;
}

bool s3_is_among(const char *text, const char *words)
{
    while (*words != 0) {
        size_t length = strcspn(words, " ");
        if (strncmp(text, words, length) == 0 && text[length] == 0) return true;
        words += length + (words[length] != 0);
    }
    return false;
}

const char *s3_terminated(struct bytes text, struct buf *out)
{
    buf_clear(out);
    buf_put_bytes(out, text);
    buf_put_u8(out, 0);
    return (const char *)out->p;
}
