/* mem_test.c - large blocks keep their bytes when they move, and their pages do not stay behind.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/mem_reuse.h"

#define MIB ((size_t)1 << 20)

static void fill(uint8_t *p, size_t from, size_t to)
{
    for (size_t i = from; i < to; i++) p[i] = (uint8_t)(1 + i % 251);
}

static bool is_filled(const uint8_t *p, size_t size)
{
    for (size_t i = 0; i < size; i++)
        if (p[i] != 1 + i % 251) return false;
    return true;
}

/* What is not mapped is not resident. */
static size_t resident_bytes(uintptr_t at, size_t size)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE), bytes = 0;
    for (uintptr_t p = at - at % page; p < at + size; p += page) {
        unsigned char in = 0;
        if (mincore((void *)p, page, &in) == 0 && (in & 1)) bytes += page;
    }
    return bytes;
}

static void test_move_touches_nothing_around_its_source(void **state)
{
    static const size_t starts[] = {0, 1, 2 * MIB - 1}, sizes[] = {0, 100, 4 * MIB, 6 * MIB + 7};
    uint8_t *from = mem_alloc(10 * MIB), *to = mem_alloc(10 * MIB);
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        for (size_t k = 0; k < sizeof sizes / sizeof *sizes; k++) {
            size_t start = starts[i], size = sizes[k];
            memset(from, 0xff, 10 * MIB);
            fill(from + start, 0, size);
            mem_move(to, from + start, size);
            assert_true(resident_bytes((uintptr_t)from + start, size) < 3 * MIB);
            assert_true(is_filled(to, size));
            assert_true(start == 0 || from[start - 1] == 0xff);
            assert_int_equal(from[start + size], 0xff);
        }
    }
    mem_free(from);
    mem_free(to);
}

static void test_growing_and_shrinking_keep_the_bytes(void **state)
{
    uint8_t *p = NULL;
    size_t size = 0, moves = 0;
    while (size < 32 * MIB) {
        uintptr_t before = (uintptr_t)p;
        p = mem_realloc(p, size + MIB);
        moves += size >= 4 * MIB && (uintptr_t)p != before;
        fill(p, size, size + MIB);
        size += MIB;
    }
    assert_true(moves <= 3);
    assert_true(is_filled(p, size));
    p = mem_realloc(p, 5 * MIB);
    assert_true(is_filled(p, 5 * MIB));
    mem_free(p);
}

/* Several times: an allocator may unmap the first of a size, and keep later ones. */
static void test_a_freed_block_is_not_resident(void **state)
{
    for (int i = 0; i < 4; i++) {
        uint8_t *p = mem_alloc(6 * MIB);
        uintptr_t at = (uintptr_t)p;
        fill(p, 0, 6 * MIB);
        mem_free(p);
        assert_true(resident_bytes(at, 6 * MIB) < 3 * MIB); /* the allocator may write to its start */
    }
}

static size_t resident_blocks(const uintptr_t *blocks, size_t count)
{
    size_t resident = 0;
    for (size_t i = 0; i < count; i++) resident += resident_bytes(blocks[i], 6 * MIB) >= 3 * MIB;
    return resident;
}

static void test_a_few_blocks_are_reused_for_a_while(void **state)
{
    enum { COUNT = MEM_REUSE_BLOCKS + 2 };
    uintptr_t blocks[COUNT];
    mem_reuse_request();
    for (size_t i = 0; i < COUNT; i++) blocks[i] = (uintptr_t)memset(mem_alloc(6 * MIB), 1, 6 * MIB);
    for (size_t i = 0; i < COUNT; i++) mem_free((void *)blocks[i]);
    mem_reuse_tick();
    assert_int_equal(resident_blocks(blocks, COUNT), MEM_REUSE_BLOCKS);
    void *again = mem_alloc(5 * MIB);
    assert_int_equal((uintptr_t)again, blocks[0]);
    mem_free(again);
    mem_reuse_tick();
    assert_int_equal(resident_blocks(blocks, COUNT), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_move_touches_nothing_around_its_source),
                                       cmocka_unit_test(test_growing_and_shrinking_keep_the_bytes),
                                       cmocka_unit_test(test_a_freed_block_is_not_resident),
                                       cmocka_unit_test(test_a_few_blocks_are_reused_for_a_while)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
