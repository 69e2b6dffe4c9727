/* capacity_test.c - each kind of limit is told from the others.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/advice/capacity.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/status.h"

/* Three nodes with one shard each. The busiest key and partition are on the first. */
static const struct example {
    const char *wanted; /* the limits; a + marks one that more nodes would lift */
    double first_busy, others_busy, key_share, partition_share;
    uint64_t key_writes_per_s, other_load;
    enum split_outlook split;
} examples[] = {
    {"nothing;", 0.3, 0.2, 0.01, 0.4},
    {"nothing;", 0.3, 0.2, 0.9, 0.9},
    {"key;", 0.3, 0.2, 0.3, 0.9, .key_writes_per_s = 500},
    {"key;", 0.95, 0.2, 0.9, 0.9},
    {"partition;", 0.95, 0.2, 0.01, 0.9, .split = SPLIT_HELPS},
    {"node;", 0.95, 0.2, 0.01, 0.3},
    {"other projects;", 0.95, 0.2, 0.01, 0.3, .other_load = 9000},
    {"all nodes+;", 0.95, 0.8, 0.01, 0.3},
    {"all nodes+;", 0.95, 0.8, 0.01, 0.9, .split = SPLIT_HELPS},
    {"partition;all nodes;", 0.95, 0.8, 0.01, 0.9, .split = SPLIT_RISING_KEYS},
    {"key;all nodes;", 0.95, 0.8, 0.5, 0.9, .key_writes_per_s = 500},
};

static void test_examples(void **state)
{
    for (const struct example *e = examples; e < examples + ARRAY_COUNT(examples); e++) {
        struct node_load nodes[] = {{1, 1, e->first_busy, e->first_busy, .own_load = 1000, .other_load = e->other_load},
                                    {2, 1, e->others_busy, e->others_busy},
                                    {3, 1, e->others_busy, e->others_busy}};
        struct place_load partition = {1, {.partition = 7, .split = e->split}, e->partition_share, e->first_busy};
        struct place_load key = {1, {.partition = 7, .writes_per_s = e->key_writes_per_s}, e->key_share, e->first_busy};
        struct capacity_limit limits[CAPACITY_LIMITS_MAX];
        struct arena arena = {};
        const char *found = "";
        size_t count = capacity_limits(&(struct load_picture){nodes, &partition, &key, ARRAY_COUNT(nodes), 1, 1},
                                       &arena, limits);
        for (size_t i = 0; i < count; i++)
            found = arena_printf(&arena, "%s%s%s;", found, limits[i].limited_by, limits[i].more_nodes_help ? "+" : "");
        assert_string_equal(found, e->wanted);
        arena_deinit(&arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_examples)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
