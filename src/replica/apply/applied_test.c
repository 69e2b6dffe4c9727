/* applied_test.c - applied rows are read as they were written; one of a later format is refused, with what to do about it.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "replica/host/host_internal.h"

static struct buf row_of(bool history)
{
    struct buf row = {0};
    struct replica r = {.partition_id = 4, .replica_id = 77, .applied = 12, .applied_term = 3, .hi.slot = 100};
    if (history) r.counters.watermark = 9;
    replica_encode_applied(&r, &row);
    return row;
}

static void test_formats(void **state)
{
    for (unsigned format = 1; format <= 2; format++) {
        struct buf row = row_of(format == 2);
        assert_int_equal(row.p[0], format);
        struct replica r = {.partition_id = 4, .replica_id = 77};
        assert_int_equal(replica_load_applied(&r, buf_view(&row), NULL), ST_OK);
        assert_int_equal(r.applied, 12);
        assert_int_equal(r.counters.watermark, format == 2 ? 9 : 0);
        assert_int_equal(replica_applied_owner(buf_view(&row)), 77);
        r = (struct replica){.partition_id = 4, .replica_id = 78};
        assert_int_equal(replica_load_applied(&r, buf_view(&row), NULL), ST_CORRUPT);
        buf_deinit(&row);
    }
}

/* Nor is it taken for a row that an earlier replica has left, which would be deleted with all that belongs to it. */
static void test_later_formats(void **state)
{
    struct buf row = row_of(false);
    for (unsigned format = 0; format < 256; format++) {
        if (format == 1 || format == 2) continue;
        struct replica r = {.partition_id = 4, .replica_id = 77};
        struct error err = {0};
        char want[100];
        row.p[0] = (uint8_t)format;
        snprintf(want, sizeof want,
                 "partition 4: its applied row has format %u; this build reads up to 2: use the newer cairn", format);
        assert_int_equal(replica_load_applied(&r, buf_view(&row), &err), ST_VERSION);
        assert_string_equal(err.text, want);
        assert_int_equal(r.applied, 0);
        assert_int_equal(replica_applied_owner(buf_view(&row)), 0);
    }
    buf_deinit(&row);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_formats), cmocka_unit_test(test_later_formats)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
