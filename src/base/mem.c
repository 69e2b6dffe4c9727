/* mem.c - the one door to the heap.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"

#include <malloc.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/mem_reuse.h"
#include "base/mem_thread.h"
#include "base/status.h"

#ifdef __SANITIZE_ADDRESS__
/* Undefined behaviour traps (cmake/fast_tools.cmake), and is reported with its stack. The value 2 keeps cmocka's handler away.
 * Recording 30 callers of each allocation, and touching 256 MiB before any is used again, would take a tenth of a test's time.
 * The check for uses of a frame after its return doubles that time, so only the hunt turns it on. */
const char *__asan_default_options(void);
const char *__asan_default_options(void)
{
    return "handle_sigill=2:handle_sigtrap=2:malloc_context_size=8:quarantine_size_mb=64:"
           "detect_stack_use_after_return=0";
}
#endif

/* ---- large blocks, on huge pages ----
 *
 * A block of megabytes that is used once (a large value on its way) costs more in page faults than in copying: 24 us for 4 KiB
 * on a virtual machine with shadowed page tables, where the copy of a whole megabyte takes 80. Huge pages are asked for where
 * the kernel leaves that to the program ("madvise"); small blocks stay as they are, as theirs would be half empty.
 *
 * The pages of a large block go back to the system when it is freed. The allocator would keep them for seconds, for the thread that
 * allocated it alone: every loop and worker would hold its own peak, which no quota counts. mem_reuse.h has the exception. */
#define HUGE_PAGE   ((size_t)2 << 20)
#define LARGE_BLOCK (2 * HUGE_PAGE) /* so at most a third of a block is unused */

static _Atomic(void *) kept_blocks[MEM_REUSE_BLOCKS];
static atomic_uint reuse_ticks_left;

/* A hint: where it fails, the allocator returns the pages later. */
static void return_pages(void *p, size_t size) { madvise(p, size, MADV_DONTNEED); }

static void large_release(void *p)
{
    size_t size = malloc_usable_size(p);
    return_pages(p, size - size % HUGE_PAGE);
    madvise(p, size, MADV_NOHUGEPAGE); /* or a small block that comes to lie here would take a huge page */
    free(p);
}

/* Blocks that are too small are released on the way, so that the size which is in use now takes their places. */
static void *take_kept_block(size_t size)
{
    for (size_t i = 0; i < MEM_REUSE_BLOCKS; i++) {
        void *p = atomic_exchange(&kept_blocks[i], NULL);
        if (p == NULL) continue;
        if (malloc_usable_size(p) >= size) return p;
        large_release(p);
    }
    return NULL;
}

static bool keep_block(void *p, size_t size)
{
    if (size > MEM_REUSE_BLOCK_BYTES || atomic_load(&reuse_ticks_left) == 0) return false;
    for (size_t i = 0; i < MEM_REUSE_BLOCKS; i++) {
        void *empty = NULL;
        if (atomic_compare_exchange_strong(&kept_blocks[i], &empty, p)) return true;
    }
    return false;
}

void mem_reuse_request(void) { atomic_store(&reuse_ticks_left, 2); }

void mem_reuse_tick(void)
{
    if (atomic_load(&reuse_ticks_left) != 0 && atomic_fetch_sub(&reuse_ticks_left, 1) > 1) return;
    take_kept_block(SIZE_MAX); /* none is so large, so all are released */
}

static void *large_alloc(size_t size)
{
    size = (size + HUGE_PAGE - 1) & ~(HUGE_PAGE - 1);
    void *p = size <= MEM_REUSE_BLOCK_BYTES ? take_kept_block(size) : NULL;
    if (p != NULL) return p;
    if (posix_memalign(&p, HUGE_PAGE, size) != 0) return NULL;
    madvise(p, size, MADV_HUGEPAGE); /* a hint, too: no error matters */
    return p;
}

static void *plain_alloc(size_t size) { return size >= LARGE_BLOCK ? large_alloc(size) : malloc(size); }

static void plain_free(void *p)
{
    size_t size = (uintptr_t)p % HUGE_PAGE == 0 ? malloc_usable_size(p) : 0; /* small blocks pay for this test only */
    if (size < LARGE_BLOCK) free(p);
    else if (!keep_block(p, size)) large_release(p);
}

void mem_move(void *to, void *from, size_t size)
{
    uint8_t *out = to, *in = from;
    if (size >= LARGE_BLOCK) {
        size_t step = HUGE_PAGE - (uintptr_t)in % HUGE_PAGE; /* the first ends where a page does */
        for (; step <= size; in += step, out += step, size -= step, step = HUGE_PAGE) {
            memcpy(out, in, step);
            if (step == HUGE_PAGE) return_pages(in, step);
        }
    }
    if (size != 0) memcpy(out, in, size);
}

/* A large block that grows gets at least twice its size, so it is seldom moved. What is not touched of it takes no memory. */
static void *plain_realloc(void *p, size_t size)
{
    if (size < LARGE_BLOCK) return realloc(p, size);
    size_t old = malloc_usable_size(p);
    if (old >= size && old / 2 <= size) return p;
    void *q = large_alloc(size > old && size / 2 < old ? 2 * old : size);
    if (q == NULL || p == NULL) return q;
    mem_move(q, p, old < size ? old : size);
    plain_free(p);
    return q;
}

static const struct mem_hooks plain = {plain_alloc, plain_realloc, plain_free};
static const struct mem_hooks *hooks = &plain;

void mem_hooks_set(const struct mem_hooks *h) { hooks = h != NULL ? h : &plain; }

static _Thread_local const struct mem_hooks *thread_hooks;

const struct mem_hooks *mem_thread_hooks_set(const struct mem_hooks *h)
{
    thread_hooks = h;
    return hooks;
}

static const struct mem_hooks *heap(void) { return thread_hooks != NULL ? thread_hooks : hooks; }

void *mem_alloc(size_t size)
{
    void *p = heap()->alloc(size != 0 ? size : 1);
    ASSERT(p != NULL);
    return p;
}

void *mem_zalloc(size_t size)
{
    void *p = mem_alloc(size);
    memset(p, 0, size);
    return p;
}

void *mem_realloc(void *p, size_t size)
{
    void *q = heap()->realloc(p, size != 0 ? size : 1);
    ASSERT(q != NULL);
    return q;
}

void *mem_copy(const void *p, size_t size)
{
    void *q = mem_alloc(size);
    if (size != 0) memcpy(q, p, size);
    return q;
}

char *mem_strdup(const char *s) { return mem_copy(s, strlen(s) + 1); }

void mem_free(void *p)
{
    if (p != NULL) heap()->free(p);
}
