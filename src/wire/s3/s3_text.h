/* s3_text.h - the small grammars of S3 requests: times, ranges and lists of ETags.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_WIRE_S3_S3_TEXT_H
#define CAIRN_WIRE_S3_S3_TEXT_H

#include "base/bytes.h"

/* Seconds since 1970 from "20130524T000000Z", or from "Fri, 24 May 2013 00:00:00 GMT" (also with "+0000"). */
bool s3_parse_time(const char *text, uint64_t *out_s);
/* Milliseconds since 1970 from "2013-05-24", or from "2013-05-24T00:00:00" with an optional fraction and "Z" or "+02:00". */
bool s3_parse_iso_time(const char *text, uint64_t *out_ms);
#define S3_TIME_MS_MAX ((uint64_t)253402300799999)         /* the end of the year 9999 */
void s3_format_exact_time(uint64_t wall_ms, char out[32]); /* "2013-05-24T00:00:00.000Z" */
void s3_format_time(uint64_t wall_ms, char out[32]);       /* the same in whole seconds, as Last-Modified has */

enum s3_range {
    S3_RANGE_MALFORMED, /* or several ranges: HTTP has such a header ignored */
    S3_RANGE_OUTSIDE,
    S3_RANGE_OK,
};
/* "bytes=0-9", "bytes=10-" or "bytes=-10", cut to an object of `size` bytes. */
enum s3_range s3_parse_range(const char *text, uint64_t size, uint64_t *out_offset, uint64_t *out_length);

/* Does the value of an If-Match or If-None-Match header name this ETag, which is given without quotes? */
bool s3_etag_listed(const char *list, const char *etag);

/* Digits only, and no overflow. */
bool s3_parse_count(const char *text, uint64_t *out);

/* Is the text one of the words, which have a blank between them? */
bool s3_is_among(const char *text, const char *words);
/* Replaces the content of `out` by the text and a zero. */
const char *s3_terminated(struct bytes text, struct buf *out);

static inline bool s3_has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

#endif
