/* s3_cors.h - a bucket's CORS rules: reads them, writes them, and finds the one for a request.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    rules are stored as text. Each line is a letter of enum cors_field and a value; an empty line ends a rule.
 * Threading:  pure. */
#ifndef CAIRN_WIRE_S3_S3_CORS_H
#define CAIRN_WIRE_S3_S3_CORS_H

#include "wire/s3/s3_xml.h"

/* These letters are stored. */
enum cors_field {
    CORS_ID = 'I',
    CORS_ORIGIN = 'O',
    CORS_METHOD = 'M',
    CORS_HEADER = 'H',
    CORS_EXPOSE = 'E',
    CORS_MAX_AGE = 'A'
};

/* Appends the rules of a CORSConfiguration, and a zero. ST_INVALID with a text. */
enum status s3_cors_parse(const struct s3_element *root, struct buf *out, struct error *err);
void s3_cors_put_xml(const char *rules, struct buf *xml); /* the CORSRule elements */

struct cors_request {
    const char *origin, *method;
    const char *headers; /* names with commas between them */
    bool named_only;     /* an origin with a wildcard does not count */
};

/* The first rule that allows the request; NULL: none. */
const char *s3_cors_find(const char *rules, const struct cors_request *request);
/* Replaces the content of `out` by the rule's values of a field, with commas between them. NULL: it has none. */
const char *s3_cors_values(const char *rule, enum cors_field field, struct buf *out);
bool s3_cors_allows_all_origins(const char *rule);

#endif
