/* records_test_util.h - reads bytes in memory and prints the records, for the test and the fuzzer.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_FORMAT_RECORDS_TEST_UTIL_H
#define CAIRN_FORMAT_RECORDS_TEST_UTIL_H

#include "format/records.h"

struct memory_source {
    struct bytes rest;
    size_t piece; /* the most that one read returns */
};

static inline enum status memory_read(void *ctx, uint8_t *out, size_t max, size_t *out_size, struct error *err)
{
    struct memory_source *source = ctx;
    *out_size = MIN(MIN(max, source->piece), source->rest.n);
    if (*out_size == 0) return ST_OK;
    memcpy(out, source->rest.p, *out_size);
    source->rest = bytes_of(source->rest.p + *out_size, source->rest.n - *out_size);
    return ST_OK;
}

/* Prints "name=value|name=value\n" for each record, without null fields, and then any error. Stops at `print_max`. */
static inline void print_records(struct bytes input, size_t piece, const struct record_options *options,
                                 size_t print_max, struct buf *out)
{
    struct memory_source source = {input, piece};
    struct record_reader *reader = NULL;
    struct record record;
    struct error err = {0};
    enum status st = record_reader_new((struct byte_source){memory_read, &source}, options, &reader, &err);
    while (st == ST_OK && out->n < print_max && (st = record_reader_next(reader, &record, &err)) == ST_OK) {
        size_t start = out->n;
        for (size_t i = 0; i < record.count; i++) {
            if (record.fields[i].kind == FIELD_NULL) continue;
            if (out->n != start) buf_put_u8(out, '|');
            buf_put_bytes(out, record.fields[i].name);
            buf_put_u8(out, '=');
            buf_put_bytes(out, record.fields[i].value);
        }
        buf_put_u8(out, '\n');
    }
    if (st != ST_OK && st != ST_NOT_FOUND) buf_printf(out, "error: %s", err.text);
    record_reader_free(reader);
}

#endif
