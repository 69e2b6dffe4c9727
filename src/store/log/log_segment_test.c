/* log_segment_test.c - how the next segment is made: of which file, and with how many rests, which are counted, not slept.
 * SPDX-License-Identifier: Apache-2.0 */
#include "store/log/log_test_util.h"

#include "store/log/log_internal.h"

enum { SEGMENT_BYTES = LOG_FIRST_FILL_BYTES, PARTS = SEGMENT_BYTES / LOG_FILL_BYTES };
_Static_assert(PARTS > 1, "there has to be a rest to leave out");

static struct rig g;
static unsigned rests;
static unsigned percent_meanwhile;

/* So much of a segment is written. */
static void append(unsigned percent)
{
    rig_append(&g, 1, g.model.r[1].last + 1, percent, 1, SEGMENT_BYTES / 100);
    fake_run(g.fake);
}

static void count_rest(struct env *env, unsigned factor)
{
    if (rests++ == 0 && percent_meanwhile != 0) append(percent_meanwhile);
}

/* Until the second segment is made, which begins when a quarter of the first is written. */
static unsigned rests_with(unsigned percent_before, unsigned percent_during_first_rest)
{
    rig_init(&g, NULL);
    struct env_ops ops = *g.loop->env->ops;
    ops.rest = count_rest;
    g.loop->env->ops = &ops;
    g.limits.segment_bytes = g.limits.first_segment_bytes = SEGMENT_BYTES;
    g.limits.batch_bytes_max = g.limits.fill_batch_bytes = SEGMENT_BYTES;
    g.limits.bytes_max = 16 * SEGMENT_BYTES;
    rests = 0;
    percent_meanwhile = percent_during_first_rest;
    rig_open(&g);
    append(percent_before);
    assert_non_null(g.log->next);
    assert_log_is_model(&g);
    rig_deinit(&g);
    return rests;
}

static void rests_after_each_part_while_there_is_time(void **state)
{
    assert_int_equal(rests_with(30, 0), PARTS);
    assert_int_equal(rests_with(30, 10), PARTS);
}

static void rests_no_more_once_half_a_segment_is_written(void **state)
{
    assert_int_equal(rests_with(30, 25), 1);
    assert_int_equal(rests_with(55, 0), 0);
}

static enum status (*real_unlink)(struct env *env, const char *path, struct error *err);
static unsigned unlinks;

static enum status count_unlink(struct env *env, const char *path, struct error *err)
{
    unlinks++;
    return real_unlink(env, path, err);
}

static void a_log_at_its_bound_recycles_every_segment(void **state)
{
    rig_init(&g, NULL);
    struct env_ops ops = *g.loop->env->ops;
    real_unlink = ops.unlink;
    ops.unlink = count_unlink;
    g.loop->env->ops = &ops;
    g.limits.segment_bytes = g.limits.first_segment_bytes = 64 << 10;
    g.limits.bytes_max = 8 * g.limits.segment_bytes;
    rig_open(&g);
    while (g.log->gather_number < 24) {
        rig_append(&g, 1, g.model.r[1].last + 1, 1, 1, 6000);
        fake_run(g.fake);
        rig_compact(&g, 1, g.model.r[1].last);
        assert_true(log_total_bytes(g.log) <= g.limits.bytes_max);
    }
    assert_int_equal(unlinks, 0);
    assert_log_is_model(&g);
    rig_deinit(&g);
}

static void an_idle_log_gives_up_a_large_segment_that_it_made_ahead(void **state)
{
    enum { SMALL_LOG_BYTES = 512 << 10 };
    rig_init(&g, NULL);
    g.limits.segment_bytes = 4 << 20;
    g.limits.first_segment_bytes = 64 << 10;
    g.limits.bytes_max = 8 * g.limits.segment_bytes;
    rig_open(&g);
    rig_append(&g, 1, 1, 4, 1, 6000);
    fake_run(g.fake);
    rig_compact(&g, 1, g.model.r[1].last);
    assert_true(log_segment_last(g.log)->bytes < SMALL_LOG_BYTES && g.log->next->bytes > SMALL_LOG_BYTES);
    for (int tick = 0; tick < 10; tick++) {
        log_set_size(g.log, SMALL_LOG_BYTES);
        fake_run(g.fake);
    }
    assert_true(log_total_bytes(g.log) <= SMALL_LOG_BYTES);
    assert_log_is_model(&g);
    rig_deinit(&g);
}

static void an_idle_log_shrinks_after_a_late_compaction(void **state)
{
    enum { SMALL_LOG_BYTES = 512 << 10 };
    rig_init(&g, NULL);
    g.limits.segment_bytes = g.limits.first_segment_bytes = 64 << 10;
    g.limits.bytes_max = 16 * SMALL_LOG_BYTES;
    rig_open(&g);
    log_set_size(g.log, SMALL_LOG_BYTES);
    while (log_total_bytes(g.log) < 3 * SMALL_LOG_BYTES) {
        rig_append(&g, 1, g.model.r[1].last + 1, 4, 1, 6000);
        fake_run(g.fake);
    }
    rig_compact(&g, 1, g.model.r[1].last);
    for (int tick = 0; tick < 10; tick++) {
        log_set_size(g.log, SMALL_LOG_BYTES);
        fake_run(g.fake);
    }
    assert_true(log_total_bytes(g.log) <= SMALL_LOG_BYTES);
    assert_log_is_model(&g);
    rig_deinit(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(rests_after_each_part_while_there_is_time),
                                       cmocka_unit_test(rests_no_more_once_half_a_segment_is_written),
                                       cmocka_unit_test(a_log_at_its_bound_recycles_every_segment),
                                       cmocka_unit_test(an_idle_log_gives_up_a_large_segment_that_it_made_ahead),
                                       cmocka_unit_test(an_idle_log_shrinks_after_a_late_compaction)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
