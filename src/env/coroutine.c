/* coroutine.c - switches between stacks, and tells the sanitizers about it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "env/coroutine.h"

#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/sanitizer.h"
#include "base/status.h"

#ifdef WITH_ASAN
#include <sanitizer/asan_interface.h>
#include <sanitizer/common_interface_defs.h>
#endif
#ifdef WITH_TSAN
#include <sanitizer/tsan_interface.h>
#endif

/* Boost.Context's assembly routines have C linkage, but its header (boost/context/detail/fcontext.hpp) is C++. */
struct transfer {
    void *from;
    void *data;
};
struct transfer jump_fcontext(void *to, void *data);
void *make_fcontext(void *stack_top, size_t bytes, void (*entry)(struct transfer));

static size_t page_bytes(void) { return (size_t)sysconf(_SC_PAGESIZE); }

void *coroutine_stack_map(size_t bytes)
{
    size_t guard = page_bytes();
    uint8_t *map = mmap(NULL, bytes + guard, PROT_READ | PROT_WRITE,
                        MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
    if (map == MAP_FAILED) return NULL;
    madvise(map, bytes + guard,
            MADV_NOHUGEPAGE); /* or the first touch could take megabytes. It fails if there are none */
    if (mprotect(map, guard, PROT_NONE) == 0) return map + guard;
    munmap(map, bytes + guard);
    return NULL;
}

void coroutine_stack_discard(void *part, size_t bytes) { madvise(part, bytes, MADV_DONTNEED); }

void coroutine_stack_unmap(void *stack, size_t bytes)
{
    size_t guard = page_bytes();
    munmap((uint8_t *)stack - guard, bytes + guard);
}

static void entered(struct coroutine *c, struct transfer t)
{
    c->caller_context = t.from;
#ifdef WITH_ASAN
    __sanitizer_finish_switch_fiber(c->asan_fake_stack, &c->caller_stack, &c->caller_stack_bytes);
#endif
}

void coroutine_suspend(struct coroutine *c)
{
    void *to = c->caller_context;
#ifdef WITH_ASAN
    __sanitizer_start_switch_fiber(c->done ? NULL : &c->asan_fake_stack, c->caller_stack, c->caller_stack_bytes);
#endif
#ifdef WITH_TSAN
    __tsan_switch_to_fiber(c->tsan_caller, 0);
#endif
    entered(c, jump_fcontext(to, NULL));
}

static void entry(struct transfer t)
{
    struct coroutine *c = t.data;
    entered(c, t);
    c->main(c->arg);
    c->done = true;
    coroutine_suspend(c);
    ASSERT(false); /* a finished coroutine was resumed */
}

void coroutine_init(struct coroutine *c, void *stack, size_t stack_bytes, void (*main)(void *arg), void *arg)
{
    *c = (struct coroutine){.stack = stack, .stack_bytes = stack_bytes, .main = main, .arg = arg};
    c->context = make_fcontext((uint8_t *)stack + stack_bytes, stack_bytes, entry);
#ifdef WITH_TSAN
    c->tsan_fiber = __tsan_create_fiber(0);
#endif
}

void coroutine_deinit(struct coroutine *c)
{
#ifdef WITH_ASAN /* the frames of calls that never returned are still marked */
    __asan_unpoison_memory_region(c->context, (size_t)((uint8_t *)c->stack + c->stack_bytes - (uint8_t *)c->context));
#endif
#ifdef WITH_TSAN
    __tsan_destroy_fiber(c->tsan_fiber);
#endif
    c->context = NULL;
}

void coroutine_resume(struct coroutine *c)
{
    ASSERT(!c->done && c->context != NULL);
    void *to = c->context;
#ifdef WITH_ASAN
    void *fake_stack = NULL;
    __sanitizer_start_switch_fiber(&fake_stack, c->stack, c->stack_bytes);
#endif
#ifdef WITH_TSAN
    c->tsan_caller = __tsan_get_current_fiber();
    __tsan_switch_to_fiber(c->tsan_fiber, 0);
#endif
    void *suspended_at = jump_fcontext(to, c).from;
#ifdef WITH_ASAN
    __sanitizer_finish_switch_fiber(fake_stack, NULL, NULL);
#endif
    c->context = suspended_at;
}
