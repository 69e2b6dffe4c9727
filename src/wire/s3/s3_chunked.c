/* s3_chunked.c - decodes "aws-chunked" bodies.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   body    = *(HEX [";chunk-signature=" HEX] CRLF data CRLF) "0" [";chunk-signature=" HEX] CRLF trailer
 *   trailer = [name ":" value CRLF ["x-amz-trailer-signature:" HEX CRLF]] CRLF */
#include "wire/s3/s3_chunked.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "wire/s3/s3_text.h"

enum { BLANK_LINES_MAX = 4 }; /* SDKs differ in how many they put around the trailer */

static enum status end_chunk(struct s3_chunked *d, struct error *err)
{
    if (d->signature == NULL || s3_signature_verify_chunk(d->signature, digest_result(&d->sha256), d->claimed))
        return ST_OK;
    return error_set(err, ST_DENIED, "The signature of a chunk of the body does not match.");
}

static enum status on_size_line(struct s3_chunked *d, struct error *err)
{
    static const char extension[] = ";chunk-signature=";
    size_t digits = strspn(d->line, "0123456789abcdefABCDEF");
    const char *rest = d->line + digits;
    if (digits == 0 || digits > 15 || (*rest != 0 && !s3_has_prefix(rest, extension)))
        return error_set(err, ST_INVALID, "A chunk of the aws-chunked body does not begin with its size.");
    snprintf(d->claimed, sizeof d->claimed, "%s", *rest != 0 ? rest + strlen(extension) : "");
    d->left = strtoull(d->line, NULL, 16);
    digest_init(&d->sha256, d->signature != NULL ? DIGEST_SHA256 : DIGEST_NONE);
    d->state = d->left != 0 ? CHUNKED_DATA : CHUNKED_TRAILER;
    return d->left != 0 ? ST_OK : end_chunk(d, err);
}

static enum status on_trailer_line(struct s3_chunked *d, struct error *err)
{
    char *colon = strchr(d->line, ':'), signed_text[2 * S3_CHUNKED_LINE_MAX + 4];
    if (d->line[0] == 0 && ++d->blank_lines <= BLANK_LINES_MAX) return ST_OK;
    if (colon == NULL || colon == d->line || d->trailer_signed)
        return error_set(err, ST_INVALID, "The trailer of the aws-chunked body is malformed.");
    *colon = 0;
    const char *value = colon + 1 + strspn(colon + 1, " ");
    for (char *c = d->line; *c != 0; c++) *c = (char)tolower((unsigned char)*c);
    if (strcmp(d->line, "x-amz-trailer-signature") == 0) {
        d->trailer_signed = true;
        snprintf(signed_text, sizeof signed_text, "%s:%s\n", d->trailer_name, d->trailer_value);
        if (d->signature == NULL ||
            s3_signature_verify_trailer(d->signature, digest_of(DIGEST_SHA256, bytes_str(signed_text)), value))
            return ST_OK;
        return error_set(err, ST_DENIED, "The signature of the body's trailer does not match.");
    }
    if (d->trailer_name[0] != 0) return error_set(err, ST_INVALID, "The body's trailer holds more than one checksum.");
    snprintf(d->trailer_name, sizeof d->trailer_name, "%s", d->line);
    snprintf(d->trailer_value, sizeof d->trailer_value, "%s", value);
    return ST_OK;
}

static enum status on_line(struct s3_chunked *d, struct error *err)
{
    if (d->line_bytes > 0 && d->line[d->line_bytes - 1] == '\r') d->line_bytes--;
    d->line[d->line_bytes] = 0;
    d->line_bytes = 0;
    if (d->state == CHUNKED_SIZE) return on_size_line(d, err);
    if (d->state == CHUNKED_TRAILER) return on_trailer_line(d, err);
    if (d->line[0] != 0)
        return error_set(err, ST_INVALID, "A chunk of the aws-chunked body is longer than its size says.");
    d->state = CHUNKED_SIZE;
    return end_chunk(d, err);
}

enum status s3_chunked_step(struct s3_chunked *d, struct bytes *input, struct bytes *out, struct error *err)
{
    enum status st = ST_OK;
    *out = (struct bytes){0};
    while (st == ST_OK && input->n > 0 && d->state != CHUNKED_DATA) {
        uint8_t c = input->p[0];
        *input = bytes_of(input->p + 1, input->n - 1);
        if (c == '\n') st = on_line(d, err);
        else if (c != 0 && d->line_bytes < S3_CHUNKED_LINE_MAX) d->line[d->line_bytes++] = (char)c;
        else st = error_set(err, ST_INVALID, "The body is not in the aws-chunked encoding that its headers announce.");
    }
    if (st != ST_OK || input->n == 0) return st;
    *out = bytes_of(input->p, (size_t)MIN((uint64_t)input->n, d->left));
    *input = bytes_of(input->p + out->n, input->n - out->n);
    digest_update(&d->sha256, *out);
    d->left -= out->n;
    if (d->left == 0) d->state = CHUNKED_DATA_END;
    return ST_OK;
}

enum status s3_chunked_finish(const struct s3_chunked *d, struct error *err)
{
    if (d->state != CHUNKED_TRAILER || d->line_bytes != 0)
        return error_set(err, ST_INVALID, "The aws-chunked body ends before its last chunk.");
    if (d->signature != NULL && d->trailer_name[0] != 0 && !d->trailer_signed)
        return error_set(err, ST_DENIED, "The body's trailer is not signed.");
    return ST_OK;
}
