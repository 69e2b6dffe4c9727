/* s3_text.h - the small grammars of S3 requests: times, ranges and lists of ETags.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_WIRE_S3_S3_TEXT_H
#define CAIRN_WIRE_S3_S3_TEXT_H

#include "base/bytes.h"

/* Seconds since 1970 from "20130524T000000Z", or from "Fri, 24 May 2013 00:00:00 GMT" (also with "+0000"). */
bool s3_parse_time(const char *text, uint64_t *out_s);
void s3_format_time(uint64_t wall_ms, char out[32]); /* "2013-05-24T00:00:00.000Z" */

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

static inline bool s3_has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

#endif
