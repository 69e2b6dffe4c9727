/* shared_tree_test.c - random changes to several copies of a tree, compared with arrays.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/shared_tree.h"

#include "base/hash.h"
#include "sql/catalog/object.h"

enum { KEYS = 4000, COPIES = 4, VALUES = 3, STEPS = 300000, PHASE_STEPS = 50000 };

static struct copy {
    struct shared_tree tree;
    const struct relation *expected[KEYS];
} copies[COPIES];

static void check(const struct copy *copy)
{
    size_t count = 0;
    uint64_t next = KEYS;
    for (uint64_t key = KEYS; key-- > 0;) {
        struct shared_item item;
        if (copy->expected[key] != NULL) next = key;
        count += next == key;
        ASSERT(shared_tree_seek(&copy->tree, key, &item) == (next != KEYS));
        ASSERT(next == KEYS || (item.key == next && item.value == copy->expected[next]));
    }
    ASSERT(count == copy->tree.count);
}

int main(void)
{
    struct relation *values[VALUES];
    struct rng rng;
    rng_init(&rng, 1);
    for (size_t i = 0; i < VALUES; i++) values[i] = object_new(OBJECT_TABLE, 1, 1, "t");
    for (uint64_t step = 0; step < STEPS; step++) {
        struct copy *copy = &copies[rng_below(&rng, COPIES)], *other = &copies[rng_below(&rng, COPIES)];
        uint64_t key = rng_below(&rng, KEYS);
        bool grows = step / PHASE_STEPS % 2 == 0;
        for (uint64_t end = MIN(key + (grows ? 1 : 4), (uint64_t)KEYS); key < end; key++) {
            copy->expected[key] = grows ? values[rng_below(&rng, VALUES)] : NULL;
            if (grows) shared_tree_set(&copy->tree, key, copy->expected[key]);
            else shared_tree_remove(&copy->tree, key);
        }
        if (other == copy || !rng_chance(&rng, 500)) continue;
        check(other);
        shared_tree_deinit(&other->tree);
        *other = *copy;
        other->tree = shared_tree_copy(&copy->tree);
    }
    for (size_t i = 0; i < COPIES; i++) {
        check(&copies[i]);
        shared_tree_deinit(&copies[i].tree);
    }
    for (size_t i = 0; i < VALUES; i++) {
        ASSERT(values[i]->cache->references == 1);
        object_unref(values[i]);
    }
    return 0;
}
