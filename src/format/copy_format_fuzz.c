/* copy_format_fuzz.c - any bytes as COPY data: the rows do not depend on how they are cut, and fields survive being written.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "format/copy_format.h"

static void check_round_trip(const struct copy_format *format, struct bytes text)
{
    struct buf line = {0};
    struct copy_reader reader = {.format = *format};
    const struct copy_field *fields;
    size_t count;
    struct sql_error err;
    copy_put_field(format, text, false, &line);
    buf_put_u8(&line, '\n');
    copy_reader_feed(&reader, buf_view(&line));
    ASSERT(copy_reader_next(&reader, &fields, &count, &err) == COPY_ROW);
    ASSERT(count == 1 && !fields[0].null && bytes_equal(fields[0].text, text));
    copy_reader_deinit(&reader);
    buf_deinit(&line);
}

/* Appends all fields, and how the reading ended. */
static void read_all(const struct copy_format *format, struct bytes input, size_t piece, struct buf *out)
{
    struct copy_reader reader = {.format = *format};
    struct reader rest = reader_of(input);
    struct sql_error err;
    enum copy_step step;
    do {
        const struct copy_field *fields;
        size_t count;
        step = copy_reader_next(&reader, &fields, &count, &err);
        if (step == COPY_NEED_INPUT) copy_reader_feed(&reader, reader_bytes(&rest, MIN(piece, reader_left(&rest))));
        for (size_t i = 0; step == COPY_ROW && i < count; i++) {
            buf_put_u8(out, (uint8_t)(fields[i].null + 2 * (i == 0)));
            buf_put_lp(out, fields[i].text);
        }
    } while (step == COPY_ROW || step == COPY_NEED_INPUT);
    buf_put_u8(out, (uint8_t)step);
    copy_reader_deinit(&reader);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct copy_format formats[] = {{COPY_TEXT, '\t', '"', '"', BYTES_LIT("\\N")},
                                          {COPY_CSV, ',', '"', '"', BYTES_LIT("")},
                                          {COPY_CSV, ';', '\'', '\\', BYTES_LIT("null")},
                                          {COPY_BINARY}};
    for (size_t i = 0; i < ARRAY_COUNT(formats); i++) {
        struct buf whole = {0}, pieces = {0};
        read_all(&formats[i], bytes_of(data, size), SIZE_MAX, &whole);
        read_all(&formats[i], bytes_of(data, size), 1 + size % 3, &pieces);
        ASSERT(bytes_equal(buf_view(&whole), buf_view(&pieces)));
        if (formats[i].encoding != COPY_BINARY) check_round_trip(&formats[i], bytes_of(data, size));
        buf_deinit(&whole);
        buf_deinit(&pieces);
    }
    return 0;
}
