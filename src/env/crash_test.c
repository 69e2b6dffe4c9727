/* crash_test.c - child processes crash in each way, and their reports name the cause and the functions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * test-sanitizer: no, a sanitizer reports the faults itself */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/sanitizer.h"
#include "env/coroutine.h"
#include "env/crash.h"
#include "env/fiber.h"
#include "env/real.h"

static char report[64 << 10];
static int *volatile nowhere;
static void (*volatile no_function)(void);
static volatile int calls;

__attribute__((noinline)) static void write_nowhere(void *unused) { *nowhere = 1; }

__attribute__((noinline)) static void call_nothing(void *unused)
{
    no_function();
    calls++;
}

__attribute__((noinline)) static void fail_assertion(void *unused) { ASSERT(calls == 42); }

__attribute__((noinline)) static void recurse(void *outer)
{
    char frame[100] = {0};
    if (calls >= 0) recurse(frame);
    calls += *(volatile char *)frame;
}

static void (*fault)(void *);

static void on_a_fiber(void *unused)
{
    struct coroutine fiber;
    coroutine_init(&fiber, coroutine_stack_map(FIBER_STACK_BYTES), FIBER_STACK_BYTES, fault, NULL);
    coroutine_resume(&fiber);
}

static void on_a_thread(void *unused) { env_real_thread_join(env_real_thread_new("crasher", fault, NULL)); }
static void on_a_fiber_of_a_thread(void *unused)
{
    env_real_thread_join(env_real_thread_new("crasher", on_a_fiber, NULL));
}

/* Returns the signal that has ended the child, and fills `report`. */
static int crash(void (*where)(void *), void (*how)(void *))
{
    char dir[] = "/tmp/cairn-crash-XXXXXX", path[64];
    int status = 0;
    assert_non_null(mkdtemp(dir));
    fflush(NULL);
    pid_t child = fork();
    if (child == 0) {
        setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        dup2(open("/dev/null", O_WRONLY), STDERR_FILENO);
        env_real_diag_stderr(DIAG_INFO);
        crash_install(dir);
        diag(DIAG_INFO, "node.ready node=7");
        fault = how;
        where(NULL);
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    snprintf(path, sizeof path, "%s/crash.new", dir);
    int fd = open(path, O_RDONLY);
    ssize_t length = read(fd, report, sizeof report - 1);
    assert_true(length > 0);
    report[length] = 0;
    close(fd);
    unlink(path);
    rmdir(dir);
    return WIFSIGNALED(status) ? WTERMSIG(status) : 0;
}

static void expect_text(const char *text)
{
    if (strstr(report, text) == NULL) fail_msg("'%s' is not in this report:\n%s", text, report);
}

static void a_failed_assertion_is_reported(void **state)
{
    assert_int_equal(crash(on_a_fiber, fail_assertion), SIGABRT);
    expect_text("node.ready node=7\n");
    expect_text("node.crashed signal=SIGABRT version=");
    expect_text("assertion failed: calls == 42");
    expect_text("function=fail_assertion");
    assert_true(strspn(strstr(report, " build=") + strlen(" build="), "0123456789abcdef") >= 16);
}

static void skip_if_sanitized(void)
{
#if defined(WITH_ASAN) || defined(WITH_TSAN)
    skip();
#endif
}

static void bad_pointers_are_reported(void **state)
{
    skip_if_sanitized();
    assert_int_equal(crash(on_a_thread, write_nowhere), SIGSEGV);
    expect_text(" thread=crasher address=0x0\n");
    expect_text("frame=0 in=cairn+0x");
    expect_text("function=write_nowhere");
    assert_int_equal(crash(on_a_fiber, call_nothing), SIGSEGV);
    expect_text("function=call_nothing");
    expect_text("function=entry");
}

static void stack_overflows_are_reported(void **state)
{
    void (*const places[])(void *) = {on_a_fiber, on_a_thread, on_a_fiber_of_a_thread};
    skip_if_sanitized();
    for (size_t i = 0; i < ARRAY_COUNT(places); i++) {
        assert_int_equal(crash(places[i], recurse), SIGSEGV);
        expect_text("why=\"stack overflow\"");
        expect_text("frame=63 ");
        expect_text("function=recurse");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_failed_assertion_is_reported),
                                       cmocka_unit_test(bad_pointers_are_reported),
                                       cmocka_unit_test(stack_overflows_are_reported)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
