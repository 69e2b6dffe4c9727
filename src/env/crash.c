/* crash.c - the handler of fatal signals, and the report that it leaves.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The heap may be damaged, so the handler never calls malloc: libbacktrace maps its own memory. It does call snprintf, gmtime_r
 * and the dynamic loader, which POSIX does not allow there, because they may wait for a lock. So an alarm ends the process if the
 * handler hangs, a fault in the handler ends it at once, and each line is written as soon as it is known, the most important first. */
#include "env/crash.h"

#include <backtrace.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <link.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <ucontext.h>
#include <unistd.h>

#include "base/hex.h"
#include "base/release.h"
#include "base/sanitizer.h"
#include "env/real_internal.h"
#include "env/recent_events.h"

enum {
    SIGNAL_STACK_BYTES = 256 << 10, /* only the pages that a crash touches take memory */
    FRAMES_MAX = 64,
    PLACE_BYTES = 48,
    HANDLER_SECONDS_MAX = 10,
    EVENTS_BYTES_MAX = 32 << 10,
    REPORT_BYTES_MAX = 128 << 10,
    BUILD_ID_BYTES_MAX = 32,
    OVERFLOW_REACH_BYTES = 64 << 10, /* a fault this near to the stack pointer has hit the guard page */
};

#if defined(WITH_ASAN) || defined(WITH_TSAN)
static const bool is_sanitized = true;
#else
static const bool is_sanitized = false;
#endif

static const struct {
    int number;
    const char *name;
} signals[] = {{SIGABRT, "SIGABRT"}, {SIGSEGV, "SIGSEGV"}, {SIGBUS, "SIGBUS"}, {SIGILL, "SIGILL"},
               {SIGFPE, "SIGFPE"},   {SIGTRAP, "SIGTRAP"}, {SIGSYS, "SIGSYS"}};

/* Set by crash_install. */
static pid_t installed_pid;
static char new_report_path[PATH_MAX], build_id[2 * BUILD_ID_BYTES_MAX + 1];
static struct crash_report last_report;

static _Thread_local struct {
    const char *file, *condition;
    int line;
} failed_assertion;

/* Set by the first thread that crashes. */
static atomic_int fatal_signal;
static int report_fd = -1;

/* ---- the report ---- */

__attribute__((format(printf, 1, 2))) static void report(const char *format, ...)
{
    char line[PIPE_BUF], when[REAL_TIME_TEXT_BYTES];
    va_list args;
    real_time_text(when);
    size_t length = (size_t)snprintf(line, sizeof line, "%s error ", when);
    va_start(args, format);
    vsnprintf(line + length, sizeof line - length - 1, format, args);
    va_end(args);
    length = strlen(line);
    line[length++] = '\n';
    if (report_fd >= 0) (void)!write(report_fd, line, length); /* first, as standard error may be a full pipe */
    (void)!write(STDERR_FILENO, line, length);
}

static int create_report(void)
{
    int flags = O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, fd = open(new_report_path, flags, 0600);
    if (fd >= 0 || errno != EMFILE) return fd;
    close(STDIN_FILENO);
    return open(new_report_path, flags, 0600);
}

static const char *from_src(const char *path)
{
    const char *src = strstr(path, "/src/");
    return src != NULL ? src + 1 : path;
}

#ifdef __x86_64__
static uintptr_t program_counter(const mcontext_t *m) { return (uintptr_t)m->gregs[REG_RIP]; }
static uintptr_t stack_pointer(const mcontext_t *m) { return (uintptr_t)m->gregs[REG_RSP]; }
static void go_back_to_call(mcontext_t *m)
{
    m->gregs[REG_RIP] = *(const greg_t *)stack_pointer(m) - 1;
    m->gregs[REG_RSP] += (greg_t)sizeof(greg_t);
}
#else
static uintptr_t program_counter(const mcontext_t *m) { return m->pc; }
static uintptr_t stack_pointer(const mcontext_t *m) { return m->sp; }
static void go_back_to_call(mcontext_t *m) { m->pc = m->regs[30] - 1; }
#endif

/* The file that has the code, and the offset that addr2line takes. */
static const char *place_of(uintptr_t pc, char *out)
{
    Dl_info object;
    struct link_map *map = NULL;
    if (dladdr1((const void *)pc, &object, (void **)&map, RTLD_DL_LINKMAP) == 0) {
        snprintf(out, PLACE_BYTES, "0x%zx", (size_t)pc);
        return out;
    }
    const char *slash = strrchr(map->l_name, '/'), *file = slash != NULL ? slash + 1 : map->l_name;
    snprintf(out, PLACE_BYTES, "%.28s+0x%zx", file[0] != 0 ? file : "cairn", (size_t)(pc - map->l_addr));
    return out;
}

static void report_cause(const siginfo_t *info, const mcontext_t *machine)
{
    char thread[17] = "", cause[600] = "";
    size_t at = 0;
    uintptr_t address = (uintptr_t)info->si_addr;
    bool overflows = info->si_signo == SIGSEGV &&
                     address - (stack_pointer(machine) - OVERFLOW_REACH_BYTES) < (uintptr_t)2 * OVERFLOW_REACH_BYTES;
    while (signals[at].number != info->si_signo) at++;
    prctl(PR_GET_NAME, thread);
    if (failed_assertion.file != NULL)
        snprintf(cause, sizeof cause, " why=\"%s:%d: assertion failed: %s\"", from_src(failed_assertion.file),
                 failed_assertion.line, failed_assertion.condition);
    else if (info->si_code > 0)
        snprintf(cause, sizeof cause, " address=0x%zx%s", (size_t)address, overflows ? " why=\"stack overflow\"" : "");
    else if (info->si_pid != installed_pid) snprintf(cause, sizeof cause, " sent_by_pid=%d", (int)info->si_pid);
    report("node.crashed signal=%s version=%s build=%s in=%s thread=%s%s", signals[at].name, CAIRN_VERSION, build_id,
           place_of(program_counter(machine), (char[PLACE_BYTES]){0}), thread, cause);
}

struct stack {
    uintptr_t pcs[FRAMES_MAX];
    size_t count;
    bool is_past_handler;
};

static void ignore_error(void *ctx, const char *message, int errnum) {}

static int on_frame(void *ctx, uintptr_t pc)
{
    struct stack *stack = ctx;
    if (stack->is_past_handler && pc != UINTPTR_MAX) stack->pcs[stack->count++] = pc;
    stack->is_past_handler = stack->is_past_handler || pc == stack->pcs[0];
    return stack->count == FRAMES_MAX;
}

static struct stack unwind(struct backtrace_state *state, const siginfo_t *info, mcontext_t *machine)
{
    mcontext_t original = *machine;
    /* A call through a bad pointer has left no frame to unwind. The unwinder reads the registers from this context. */
    if (info->si_signo == SIGSEGV && info->si_code > 0 && (uintptr_t)info->si_addr == program_counter(machine))
        go_back_to_call(machine);
    struct stack stack = {{program_counter(machine)}, 1};
    backtrace_simple(state, 0, on_frame, ignore_error, &stack);
    *machine = original;
    return stack;
}

struct frame {
    size_t number;
    char place[PLACE_BYTES];
    bool is_named;
};

/* Called once for each function that was inlined at the place, too. */
static int on_source_line(void *ctx, uintptr_t pc, const char *file, int line, const char *function)
{
    struct frame *frame = ctx;
    if (function == NULL || file == NULL) return 0;
    report("node.stack frame=%zu in=%s function=%s source=%s:%d", frame->number, frame->place, function, from_src(file),
           line);
    frame->is_named = true;
    return 0;
}

static void on_symbol(void *ctx, uintptr_t pc, const char *name, uintptr_t start, uintptr_t size)
{
    struct frame *frame = ctx;
    if (name == NULL) return;
    report("node.stack frame=%zu in=%s function=%s", frame->number, frame->place, name);
    frame->is_named = true;
}

/* Reading the debugging information can take seconds, so the bare places come first. */
static void report_stack(const siginfo_t *info, mcontext_t *machine)
{
    char places[FRAMES_MAX * PLACE_BYTES + 1], *end = places;
    struct backtrace_state *state = backtrace_create_state(NULL, false, ignore_error, NULL);
    if (state == NULL) return;
    struct stack stack = unwind(state, info, machine);
    for (size_t i = 0; i < stack.count; i++) {
        *end++ = ' ';
        end += strlen(place_of(stack.pcs[i], end));
    }
    report("node.stack frames=\"%s\"", places + 1);
    for (size_t i = 0; i < stack.count; i++) {
        struct frame frame = {i};
        place_of(stack.pcs[i], frame.place);
        backtrace_pcinfo(state, stack.pcs[i], on_source_line, ignore_error, &frame);
        if (!frame.is_named) backtrace_syminfo(state, stack.pcs[i], on_symbol, ignore_error, &frame);
        if (!frame.is_named) report("node.stack frame=%zu in=%s", i, frame.place);
    }
}

/* ---- the handler ---- */

static void on_alarm(int number) { _exit(128 + fatal_signal); }

static void on_fatal_signal(int number, siginfo_t *info, void *context)
{
    mcontext_t *machine = &((ucontext_t *)context)->uc_mcontext;
    if (getpid() == installed_pid) { /* and not a child that is about to run a job's program */
        int none = 0;
        if (!atomic_compare_exchange_strong(&fatal_signal, &none, number))
            for (;;) pause(); /* the first thread ends the process */
        sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, NULL);
        alarm(HANDLER_SECONDS_MAX);
        report_fd = create_report();
        if (report_fd >= 0) recent_events_write(report_fd, EVENTS_BYTES_MAX);
        report_cause(info, machine);
        report_stack(info, machine);
    }
    if (getpid() == 1) _exit(128 + number); /* the first process of a container ignores signals without a handler */
    sigaction(number, &(struct sigaction){.sa_handler = SIG_DFL}, NULL);
    raise(number); /* it is blocked until the handler returns, so a core dump has the registers of the fault */
}

static void on_failed_assertion(const char *file, int line, const char *condition)
{
    failed_assertion.file = file;
    failed_assertion.line = line;
    failed_assertion.condition = condition;
}

/* The second stack lies at the top of the thread's own, which an overflow does not reach. */
__attribute__((noinline)) static void run_with_signal_stack(void (*fn)(void *arg), void *arg)
{
    char stack[SIGNAL_STACK_BYTES];
    sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL);
    fn(arg);
    sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL);
}

void crash_run_thread(void (*fn)(void *arg), void *arg)
{
    if (installed_pid != 0 && !is_sanitized) run_with_signal_stack(fn, arg);
    else fn(arg);
}

/* ---- at the start ---- */

static size_t note_padded(size_t bytes) { return (bytes + 3) & ~(size_t)3; }

/* The first object is the program. */
static int find_build_id(struct dl_phdr_info *program, size_t size, void *unused)
{
    for (const ElfW(Phdr) *segment = program->dlpi_phdr; segment < program->dlpi_phdr + program->dlpi_phnum;
         segment++) {
        const char *notes = (const char *)(program->dlpi_addr + segment->p_vaddr);
        for (size_t at = 0; segment->p_type == PT_NOTE && at + sizeof(ElfW(Nhdr)) <= segment->p_memsz;) {
            const ElfW(Nhdr) *note = (const void *)(notes + at);
            at += sizeof *note + note_padded(note->n_namesz);
            if (note->n_type == NT_GNU_BUILD_ID)
                hex_format(bytes_of(notes + at, MIN(note->n_descsz, (size_t)BUILD_ID_BYTES_MAX)), build_id);
            at += note_padded(note->n_descsz);
        }
    }
    return 1;
}

/* The file's time becomes that of this start, so that an alert lasts however long the node was down. A full disk leaves it empty. */
static void load_last_report(const char *dir)
{
    static char text[REPORT_BYTES_MAX];
    char path[PATH_MAX];
    struct stat is;
    snprintf(path, sizeof path, "%s/crash.txt", dir);
    if (rename(new_report_path, path) == 0) {
        utimensat(AT_FDCWD, path, NULL, 0);
        diag(DIAG_WARN, "node.crashed_before report=\"%s\"", path);
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return;
    ssize_t length = read(fd, text, sizeof text);
    if (length >= 0 && fstat(fd, &is) == 0)
        last_report = (struct crash_report){bytes_of(text, (size_t)length), (uint64_t)is.st_mtime * 1000};
    close(fd);
}

void crash_install(const char *dir)
{
    static char main_stack[SIGNAL_STACK_BYTES];
    struct sigaction action = {.sa_sigaction = on_fatal_signal, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    ASSERT(installed_pid == 0);
    installed_pid = getpid();
    snprintf(new_report_path, sizeof new_report_path, "%s/crash.new", dir);
    dl_iterate_phdr(find_build_id, NULL);
    load_last_report(dir);
    assert_hook = on_failed_assertion;
    if (!is_sanitized) sigaltstack(&(stack_t){.ss_sp = main_stack, .ss_size = sizeof main_stack}, NULL);
    sigemptyset(&action.sa_mask);
    for (size_t i = 0; i < ARRAY_COUNT(signals); i++) sigaddset(&action.sa_mask, signals[i].number);
    for (size_t i = 0; i < ARRAY_COUNT(signals); i++)
        if (!is_sanitized || signals[i].number == SIGABRT) sigaction(signals[i].number, &action, NULL);
}

struct crash_report crash_last_report(void) { return last_report; }

const char *crash_build_id(void) { return build_id; }
