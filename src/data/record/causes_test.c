/* causes_test.c - each cause is named on its evidence, and not without it.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/buf_array.h"
#include "base/status.h"
#include "data/record/causes.h"
#include "data/record/question.h"

#define WINDOW_MS UINT64_C(1800000000000)
enum { STEP_MS = 5000, EARLIER = -100, QUERY = 11, PLAN = 21, OTHER_PLAN = 23, MS = 1000000 };

static struct record_table table;

/* `step` counts from the window's beginning. */
static void add(int step, struct record_row row, struct record_figures figures)
{
    row.first_ms = (uint64_t)((int64_t)WINDOW_MS + (int64_t)step * STEP_MS);
    row.last_ms = row.first_ms + (row.part == RECORD_WAIT ? 0 : STEP_MS);
    record_table_add_figures(&table, row, &figures);
}

static void run(int step, uint64_t plan_id, uint64_t calls, uint64_t mean_ms, uint64_t spilled_bytes)
{
    add(step, (struct record_row){RECORD_STATEMENT, .query_id = QUERY, .plan_id = plan_id},
        (struct record_figures){{[FIGURE_COUNT] = calls,
                                 [FIGURE_TOTAL_NS] = calls * mean_ms * MS,
                                 [FIGURE_SPILLED_BYTES] = spilled_bytes}});
}

static void load(int step, uint64_t partition, uint64_t key_hash, uint64_t requests)
{
    add(step, (struct record_row){RECORD_LOAD, .partition = partition, .key_hash = key_hash, .object = BYTES_LIT("t")},
        (struct record_figures){{[FIGURE_PARTITIONS] = 4, [FIGURE_COUNT] = requests}});
}

static void syncs(int step, uint64_t count, uint64_t mean_ms)
{
    add(step, (struct record_row){RECORD_NODE, RECORD_EVERY_PROJECT, 2},
        (struct record_figures){{[FIGURE_SYNCS] = count, [FIGURE_SYNC_NS] = count * mean_ms * MS}});
}

static void once(int step, struct record_row row) { add(step, row, (struct record_figures){.of[FIGURE_COUNT] = 1}); }

static void waits(uint64_t blockers, uint64_t keys)
{
    for (uint64_t i = 0; i < 6; i++)
        once(1, (struct record_row){RECORD_WAIT, .query_id = QUERY, .process_id = 1 + i, .blocker = 1 + i % blockers,
                                    .key_hash = 1 + i % keys, .name = BYTES_LIT("row lock")});
}

/* A day on which the statement takes 2 ms, and four partitions share its requests. */
static void begin(void)
{
    table.intervals = (struct record_intervals){WINDOW_MS, STEP_MS};
    for (int step = EARLIER; step < 1; step++) {
        run(step, PLAN, 1000, 2, 0);
        syncs(step, 100, 1);
        for (uint64_t partition = 1; partition <= 4; partition++) load(step, partition, 0, 250);
    }
    record_table_add(&table, &(struct record_row){RECORD_READS, .query_id = QUERY, .plan_id = PLAN,
                                                  .text = BYTES_LIT("t by index t_a, all of u")});
}

static void expect(const char *names)
{
    struct arena arena = {0};
    struct buf causes = {0}, found = {0};
    series_sort(&table);
    causes_find(&table, &arena, &causes);
    for (size_t i = 0; i < BUF_COUNT(causes, struct cause); i++)
        buf_printf(&found, "%s%s", i != 0 ? ", " : "", BUF_ITEMS(causes, struct cause)[i].name);
    buf_put_u8(&found, 0);
    assert_string_equal((const char *)found.p, names);
    buf_deinit(&found);
    buf_deinit(&causes);
    arena_deinit(&arena);
    record_table_clear(&table);
    begin();
}

static void plans_and_spills(void **state)
{
    static const char *const statements[][2] = {{"DROP INDEX t_a", "lost index"},
                                                {"DROP INDEX t_ab", "changed plan"},
                                                {"ALTER INDEX t_a RENAME TO b", "changed plan"}};
    for (size_t i = 0; i < ARRAY_COUNT(statements); i++) {
        once(0, (struct record_row){RECORD_EVENT, .name = BYTES_LIT("ddl"), .text = bytes_str(statements[i][0])});
        run(1, OTHER_PLAN, 50, 40, 0);
        expect(statements[i][1]);
    }
    run(1, OTHER_PLAN, 1000, 2, 0); /* no slower */
    expect("");
    run(1, PLAN, 50, 40, 1 << 20);
    expect("spill");
    run(1, PLAN, 1000, 2, 1 << 20);
    expect("spill");
}

static void an_earlier_incident_is_not_usual(void **state)
{
    run(-1000, PLAN, 100, 100000, 0);
    run(1, PLAN, 100, 20, 0);
    expect("slower");
}

static void keys_and_partitions_need_lost_time(void **state)
{
    for (int is_slow = 0; is_slow < 2; is_slow++) {
        for (int has_key = 0; has_key < 2; has_key++) {
            for (int step = 1; step < 4; step++) {
                run(step, PLAN, 1000, is_slow ? 6 : 2, 0);
                load(step, 1, 0, 1000);
                if (has_key) load(step, 1, 77, 900);
            }
            expect(!is_slow ? "" : has_key ? "hot key, slower" : "skew, slower");
        }
    }
}

static void locks(void **state)
{
    waits(1, 1);
    expect("lock");
    waits(6, 1);
    expect("hot key");
    waits(6, 3);
    expect("lock queue");
}

static void disks_jobs_and_errors(void **state)
{
    syncs(1, 100, 30);
    expect("");
    syncs(1, 10, 400);
    expect("slow disk");
    once(1, (struct record_row){RECORD_EVENT, .name = BYTES_LIT(RECORD_JOB_FAILED)});
    once(-1, (struct record_row){RECORD_EVENT, .name = BYTES_LIT("store.stalled")});
    expect("failing job");
    once(1, (struct record_row){RECORD_FAILURE, .protocol = PROTOCOL_POSTGRESQL, .code = BYTES_LIT("23505")});
    once(1, (struct record_row){RECORD_FAILURE, .protocol = PROTOCOL_S3, .code = BYTES_LIT("404")});
    expect("");
    once(1, (struct record_row){RECORD_FAILURE, .protocol = PROTOCOL_POSTGRESQL, .code = BYTES_LIT("57014")});
    expect("errors");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(plans_and_spills),
                                       cmocka_unit_test(an_earlier_incident_is_not_usual),
                                       cmocka_unit_test(keys_and_partitions_need_lost_time), cmocka_unit_test(locks),
                                       cmocka_unit_test(disks_jobs_and_errors)};
    begin();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    record_table_clear(&table);
    return failed;
}
