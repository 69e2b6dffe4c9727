/* files_test.c - the record keeps its counts through merges and restarts, stays within its bound, and survives damage.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "data/record/files.h"
#include "env/real.h"

#define START_MS (500000 * RECORD_HOUR_MS)
enum { PROJECT = 3, KEPT_PROJECT = 2 };

static struct {
    struct env *env;
    char dir[300];
    struct record_files *files;
    uint64_t now_ms, bytes_max;
    struct rng rng;
} t;

struct listed {
    uint64_t bytes;
    char last[600];
};

static void list_one(void *ctx, const char *name)
{
    struct listed *listed = ctx;
    struct env_file *file;
    uint64_t size;
    snprintf(listed->last, sizeof listed->last, "%s/%s", t.dir, name);
    assert_int_equal(env_file_open(t.env, listed->last, ENV_READ, &file, &(struct error){0}), ST_OK);
    assert_int_equal(env_file_size(file, &size, &(struct error){0}), ST_OK);
    env_file_close(file);
    listed->bytes += size;
}

static struct listed list(void)
{
    struct listed listed = {0};
    assert_int_equal(env_dir_list(t.env, t.dir, list_one, &listed, &(struct error){0}), ST_OK);
    return listed;
}

static void reopen(uint64_t bytes_max)
{
    if (t.files != NULL) record_files_close(t.files);
    t.bytes_max = bytes_max;
    t.files = record_files_open(t.env, t.dir, bytes_max);
}

static int set_up(void **state)
{
    t = (typeof(t)){env_real_new(), .now_ms = START_MS};
    snprintf(t.dir, sizeof t.dir, "%s/cairn-record-XXXXXX", getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp");
    assert_non_null(mkdtemp(t.dir));
    rng_init(&t.rng, 1);
    reopen(64 << 20);
    return 0;
}

static int tear_down(void **state)
{
    reopen(0);
    record_files_close(t.files);
    assert_int_equal(env_dir_remove(t.env, t.dir, &(struct error){0}), ST_OK);
    env_real_free(t.env);
    return 0;
}

static void tidy(struct record_projects projects) { record_files_tidy(t.files, projects, t.now_ms, true); }

/* One call of each of so many statements. Their ids are random unless they `repeat`. */
static void step(uint64_t length_ms, uint64_t project, size_t statements, bool repeat, bool has_room)
{
    struct record_table rows = {0};
    struct buf encoded = {0};
    for (size_t i = 0; i < statements; i++) {
        struct record_row row = {RECORD_STATEMENT, project, .query_id = repeat ? i + 1 : rng_next(&t.rng),
                                 .first_ms = t.now_ms, .last_ms = t.now_ms + length_ms};
        record_table_count(&rows, row, 1);
        row.part = RECORD_TEXT;
        row.text = BYTES_LIT("SELECT $1");
        record_table_add(&rows, &row);
    }
    t.now_ms += length_ms;
    record_table_put(&rows, &encoded);
    record_files_append(t.files, buf_view(&encoded), t.now_ms, has_room);
    if (has_room) tidy((struct record_projects){0});
    record_table_clear(&rows);
    buf_deinit(&encoded);
}

static uint64_t calls(uint32_t project, uint64_t since_ms, uint64_t until_ms)
{
    struct record_table found = {0};
    uint64_t count = 0;
    record_files_answer(t.files,
                        &(struct record_question){RECORD_PART(RECORD_STATEMENT) | RECORD_PART(RECORD_TEXT),
                                                  {since_ms},
                                                  until_ms,
                                                  .project = project,
                                                  .sight = SEES_PROJECT},
                        &found);
    for (size_t i = 0; i < record_table_size(&found); i++) {
        const struct record_row *row = record_table_at(&found, i);
        count += record_figure(row, FIGURE_COUNT);
        assert_true(bytes_equal(record_table_note(&found, RECORD_TEXT, row), BYTES_LIT("SELECT $1")));
    }
    record_table_clear(&found);
    return count;
}

static void old_intervals_become_minutes_and_then_go(void **state)
{
    for (int i = 0; i < 720; i++) step(5000, PROJECT, 10, true, true);
    uint64_t fine_bytes = list().bytes;
    assert_int_equal(calls(PROJECT, START_MS + 10000, START_MS + 14000), 10);
    reopen(t.bytes_max);
    t.now_ms += 13 * RECORD_DAY_MS;
    tidy((struct record_projects){0});
    assert_true(list().bytes < fine_bytes / 10);
    assert_int_equal(calls(PROJECT, START_MS + 10000, START_MS + 14000), 120);
    assert_int_equal(calls(PROJECT, 0, UINT64_MAX), 7200);
    assert_int_equal(calls(KEPT_PROJECT, 0, UINT64_MAX), 0);
    t.now_ms += 2 * RECORD_DAY_MS;
    tidy((struct record_projects){0});
    assert_int_equal(list().bytes, 0);
}

static void a_small_bound_costs_detail_before_it_costs_days(void **state)
{
    enum { STEPS = 24 * 30 };
    reopen(32 << 10);
    for (int i = 0; i < STEPS; i++) step(2 * RECORD_MINUTE_MS, PROJECT, 20, true, true);
    assert_true(list().bytes <= t.bytes_max);
    assert_int_equal(calls(PROJECT, 0, UINT64_MAX), STEPS * 20);
    assert_true(calls(PROJECT, START_MS, START_MS + 1) > 20);
}

static void ever_new_statements_stay_within_the_bound(void **state)
{
    reopen(128 << 10);
    for (int i = 0; i < 150; i++) {
        step(5000, PROJECT, 200, false, true);
        assert_true(list().bytes <= t.bytes_max);
    }
    assert_int_equal(calls(PROJECT, t.now_ms - 1, UINT64_MAX), 200);
    assert_int_equal(calls(PROJECT, 0, START_MS + 1), 0);
}

static void a_full_disk_gets_nothing_and_the_rows_wait(void **state)
{
    step(5000, PROJECT, 3, true, false);
    assert_int_equal(list().bytes, 0);
    assert_int_equal(calls(PROJECT, 0, UINT64_MAX), 3);
    step(5000, PROJECT, 3, true, true);
    reopen(t.bytes_max);
    assert_int_equal(calls(PROJECT, 0, UINT64_MAX), 6);
}

static void a_purged_project_goes_also_after_a_restart(void **state)
{
    step(5000, PROJECT, 3, true, true);
    step(5000, KEPT_PROJECT, 4, true, true);
    reopen(t.bytes_max);
    step(5000, PROJECT + 1, 5, true, true); /* too new for this list */
    tidy((struct record_projects){&(uint32_t){KEPT_PROJECT}, 1, PROJECT});
    assert_int_equal(calls(PROJECT, 0, UINT64_MAX), 0);
    assert_int_equal(calls(KEPT_PROJECT, 0, UINT64_MAX), 4);
    assert_int_equal(calls(PROJECT + 1, 0, UINT64_MAX), 5);
}

static void damage_costs_only_its_block(void **state)
{
    struct env_file *file;
    struct error err;
    for (int i = 0; i < 3; i++) step(5000, PROJECT, 1, true, true);
    struct listed listed = list();
    assert_int_equal(env_file_open(t.env, listed.last, ENV_WRITE, &file, &err), ST_OK);
    assert_int_equal(env_file_write(file, 35, "damage", 6, &err), ST_OK);
    assert_int_equal(env_file_truncate(file, listed.bytes - 1, &err), ST_OK);
    env_file_close(file);
    reopen(t.bytes_max);
    assert_int_equal(calls(PROJECT, 0, UINT64_MAX), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(old_intervals_become_minutes_and_then_go),   TEST(a_small_bound_costs_detail_before_it_costs_days),
        TEST(ever_new_statements_stay_within_the_bound),  TEST(a_full_disk_gets_nothing_and_the_rows_wait),
        TEST(a_purged_project_goes_also_after_a_restart), TEST(damage_costs_only_its_block),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
