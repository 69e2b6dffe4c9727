/* column_type_test.c - the types that columns get from their values.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "format/column_type.h"

static enum column_type stored_type(const struct record_field *first, const struct record_field *second)
{
    const struct type_options options = {0};
    struct column_survey survey = {0};
    column_survey_add(&survey, &options, first);
    column_survey_add(&survey, &options, second);
    return column_survey_decide(&survey, &options, (struct number_evidence){','}).type;
}

static void test_types(void **state)
{
    static const struct {
        const char *type, *first, *second;
        enum field_kind kind;
    } cases[] = {
        {"text", "", ""},
        {"bigint", "-9223372036854775808", ""},
        {"numeric", "9223372036854775808", "1"},
        {"numeric", "1", "-0.50"},
        {"numeric", "1.5e10", "1e-7"},
        {"numeric", "1e3", "", FIELD_NUMBER},
        {"text", "1e3", ""},
        {"text", "12E3", "2310"},
        {"numeric", "12E3", ".5"},
        {"timestamp", "2024-01-02 03:04:05.123456000", "2024-01-02 03:04 PM"},
        {"timestamptz", "2024-01-02 03:04 UTC", "2024-01-02 03:04 Europe/Oslo"},
        {"text", "2024-01-02 03:04 CST", ""},
        {"text", "2016-12-31 23:59:60", ""},
        {"text", "1", "007"},
        {"text", "+4930123", ""},
        {"text", "1,234", ""},
        {"text", "1.", ""},
        {"text", "12", "", FIELD_STRING},
        {"boolean", "TRUE", "false"},
        {"text", "true", "1"},
        {"date", "2024-02-29", "2024-03-01", FIELD_STRING},
        {"text", "2024-02-29", "", FIELD_STRING},
        {"text", "2023-02-29", ""},
        {"text", "01/02/2024", ""},
        {"timestamp", "2024-01-02", "2024-01-02T03:04:05.678"},
        {"text", "2024-01-02 03:04:05.123456789", ""},
        {"timestamptz", "2024-01-02T03:04:05Z", "2024-01-02 03:04+05:30"},
        {"text", "2024-01-02T03:04:05Z", "2024-01-02T03:04:05"},
        {"jsonb", "{}", "[1]", FIELD_NESTED},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct record_field first = {.value = bytes_str(cases[i].first), .kind = cases[i].kind};
        struct record_field second = {.value = bytes_str(cases[i].second), .kind = cases[i].kind};
        enum column_type type = stored_type(&first, &second);
        assert_int_equal(type, stored_type(&second, &first));
        if (strcmp(column_type_name(type), cases[i].type) != 0)
            fail_msg("'%s' and '%s' give %s", cases[i].first, cases[i].second, column_type_name(type));
    }
}

/* A column of two values, beside a column of one. */
static void test_notations(void **state)
{
    static const struct {
        uint8_t delimiter;
        const char *first, *second, *beside;
        const char *expected; /* the cast type, then the first value as SQL is given it if that differs */
        struct type_options options;
    } cases[] = {
        {';', "1.200", "950", "3,50", "bigint 1200"},
        {';', "-1.234,5", "4", "x", "numeric -1234.5"},
        {';', "1,200", "4", "3,50", "numeric 1.200"},
        {';', "1,200", "4", "x", "text"},
        {';', "1.200", "950", "x", "doubt"},
        {';', "1.200", "950", "3.50", "numeric"},
        {';', "1.200", "0.950", "3,50", "numeric"},
        {';', "192.168.100.200", "", "3,50", "text"},
        {',', "1.200", "950", "x", "numeric"},
        {',', "12345678901234567891", "1e+5", "x", "numeric"},
        {',', "-9007199254740993", "1e+5", "x", "numeric"},
        {',', "0.123456789012345678", "1e+5", "x", "numeric"},
        {',', "9007199254740992", "1e+5", "x", "double precision"},
        {',', "0.30000000000000004", "1e+5", "x", "double precision"},
        {',', "1,2", "3", "x", "text"},
        {'\t', "1.200", "950", "3,50", "doubt"},
        {'\t', "1.200", "950", "x", "bigint 1200", {.decimal = ','}},
        {',', "1,200.5", "950", "x", "numeric 1200.5", {.decimal = '.'}},
        {',', "04/06/2025", "13/06/2025", "", "date 2025-06-04"},
        {',', "04/06/2025", "6/13/2025 7:00", "", "timestamp 2025-04-06"},
        {',', "4.6.2025", "", "", "date 2025-06-04"},
        {',', "04/06/2025", "05/06/2025", "", "doubt"},
        {',', "13/06/2025", "06/13/2025", "", "text"},
        {',', "13/06/2025", "2025-06-13", "", "text"},
        {',', "04/06/25", "", "", "date 2025-06-04", {.date_format = "DD/MM/YY"}},
        {',', "20250604", "", "", "date 2025-06-04", {.date_format = "%Y%m%d"}},
        {',', "13/06/2025", "", "", "text", {.date_format = "%m/%d/%Y"}},
        {',',
         "jun 4 2025 12:05 AM",
         "",
         "",
         "timestamp 2025-06-04 00:05:00.000000",
         {.timestamp_format = "%b %d %Y %I:%M %p"}},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        const struct type_options *options = &cases[i].options;
        struct column_survey column = {0}, beside = {0};
        struct number_evidence evidence = {cases[i].delimiter};
        struct buf found = {0};
        column_survey_add(&column, options, &(struct record_field){.value = bytes_str(cases[i].first)});
        column_survey_add(&column, options, &(struct record_field){.value = bytes_str(cases[i].second)});
        column_survey_add(&beside, options, &(struct record_field){.value = bytes_str(cases[i].beside)});
        number_evidence_add(&evidence, &column);
        number_evidence_add(&evidence, &beside);
        struct column_reading reading = column_survey_decide(&column, options, evidence);
        buf_printf(&found, "%s%s", reading.doubt != DOUBT_NONE ? "doubt" : column_type_name(reading.cast_type),
                   reading.notation != NOTATION_PLAIN ? " " : "");
        notation_read(reading.notation, options, bytes_str(cases[i].first), &found);
        buf_put_u8(&found, 0);
        assert_string_equal((const char *)found.p, cases[i].expected);
        buf_deinit(&found);
    }
    assert_true(date_format_is_valid("YYYY-MM-DDTHH24:MI"));
    assert_false(date_format_is_valid("DD/MM"));
    assert_false(date_format_is_valid("%d/%m/%Y %z"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_types), cmocka_unit_test(test_notations)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
