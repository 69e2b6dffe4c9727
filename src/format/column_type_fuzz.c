/* column_type_fuzz.c - a value that a notation reads has the same type once it is rewritten as SQL reads it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The input is a value, and perhaps a line feed and a date format. */
#include "format/column_type.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = memchr(data, '\n', size);
    struct record_field field = {.value = bytes_of(data, end != NULL ? (size_t)(end - data) : size)};
    struct buf format = {0}, plain = {0};
    if (end != NULL) buf_put(&format, end + 1, size - field.value.n - 1);
    buf_put_u8(&format, 0);
    struct type_options options = {0};
    if (date_format_is_valid((const char *)format.p)) options.date_format = (const char *)format.p;

    struct column_survey survey = {0};
    struct number_evidence evidence = {';'};
    column_survey_add(&survey, &options, &field);
    number_evidence_add(&evidence, &survey);
    struct column_reading reading = column_survey_decide(&survey, &options, evidence);
    if (reading.notation != NOTATION_PLAIN) {
        ASSERT(notation_read(reading.notation, &options, field.value, &plain).type == reading.cast_type);
        if (reading.type == COLUMN_BIGINT || reading.cast_type == COLUMN_DOUBLE || reading.type == COLUMN_DATE)
            ASSERT(notation_read(NOTATION_PLAIN, &options, buf_view(&plain), NULL).type == reading.cast_type);
    }
    char text[NOTICE_BYTES];
    if (column_explain_text(&survey, reading, STYLE_SQL, text)) ASSERT(strlen(text) + 1 < sizeof text);
    buf_deinit(&format);
    buf_deinit(&plain);
    return 0;
}
