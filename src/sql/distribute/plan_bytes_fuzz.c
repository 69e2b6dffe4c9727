/* plan_bytes_fuzz.c - any bytes as a plan, an assignment, rows or wanted keys: reading ends cleanly, and what is read can be written.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/built_in/built_in.h"
#include "sql/distribute/distribute_internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct split_source *any_source(struct bytes name)
{
    static const struct split_source source = {.name = "any"};
    return name.n != 0 ? &source : NULL;
}

static void check_rows(struct bytes input)
{
    struct value row[3], again[3];
    struct buf first = {0};
    for (struct reader in = reader_of(input); row_bytes_get(&in, row, 3); buf_clear(&first)) {
        row_bytes_put(row, 3, &first);
        struct reader written = reader_of(buf_view(&first));
        ASSERT(row_bytes_get(&written, again, 3) && reader_done(&written));
        for (size_t c = 0; c < 3; c++) ASSERT(row[c].null == again[c].null && row[c].n == again[c].n);
        for (size_t c = 0; c < 3; c++) ASSERT(row[c].n != 0 || again[c].i == row[c].i);
    }
    buf_deinit(&first);
}

static void check_wanted_keys(struct bytes input)
{
    struct buf keys = {0};
    (void)wanted_keys_get(input, 1, &keys);
    ASSERT(keys.n <= input.n * sizeof(struct value));
    buf_deinit(&keys);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    sql_register_built_ins(NULL);
    struct bytes input = bytes_of(data, MIN(size, 4096)); /* there is no fiber, whose stack would bound the depth */
    struct shipped_plan shipped = {.source_named = any_source};
    struct assignment assignment = {0};
    struct reader in = reader_of(input);
    if (plan_bytes_get(&in, &shipped)) ASSERT(shipped.plan.root->number < shipped.plan.operator_count);
    in = reader_of(input);
    if (assignment_get(&in, &shipped.arena, &assignment)) {
        struct buf written = {0};
        assignment_put(&assignment, 0, &written);
        ASSERT(written.n <= input.n);
        buf_deinit(&written);
    }
    shipped_plan_deinit(&shipped);
    check_rows(input);
    check_wanted_keys(input);
    return 0;
}
