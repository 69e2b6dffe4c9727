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

void s3_format_time(uint64_t wall_ms, char out[32])
{
    time_t seconds = (time_t)MIN(wall_ms / 1000, 253402300799u); /* the end of the year 9999 */
    struct tm tm;
    gmtime_r(&seconds, &tm);
    strftime(out, 32, "%Y-%m-%dT%H:%M:%S.000Z", &tm); /* whole seconds, as in Last-Modified */
}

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
