/* column_type_test.c - the types that columns get from their values.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cli/column_type.h"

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
        {"text", "1", "007"},
        {"text", "+4930123", ""},
        {"text", "1,234", ""},
        {"text", "1.", ""},
        {"text", "12", "", FIELD_STRING},
        {"boolean", "TRUE", "false"},
        {"text", "true", "1"},
        {"date", "2024-02-29", "", FIELD_STRING},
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
        enum column_type type = column_type_widen(column_type_widen(COLUMN_UNKNOWN, &first), &second);
        assert_int_equal(type, column_type_widen(column_type_widen(COLUMN_UNKNOWN, &second), &first));
        if (strcmp(column_type_name(type), cases[i].type) != 0)
            fail_msg("'%s' and '%s' give %s", cases[i].first, cases[i].second, column_type_name(type));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_types)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
