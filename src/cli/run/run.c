/* run.c - the options of cairn run, and its first process.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A process that is killed can't clean up. So the first process only forks the keeper, which leaves the process group, does the work, and
 * learns of the first one's death when their socket closes. */
#include "cli/run/run.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/run/run_internal.h"

#define RESET_NS (3600 * NS_PER_S)

static struct run run;
static bool resets;

static const struct cli_option option_table[] = {
    {"setup", CLI_TEXT, &run.setup, "COMMAND",
     "a shell command that runs once, first; each worker gets a branch of its result"},
    {"workers", CLI_NUMBER, &run.workers, "N", "runs the command so many times in parallel [1]", 1, RUN_WORKERS_MAX},
    {"nodes", CLI_NUMBER, &run.nodes, "N", "how many nodes [1]", 1, RUN_NODES_MAX},
    {"faults", CLI_FLAG, &run.has_faults, NULL, "kills or pauses one node after another while the command runs"},
    {"seed", CLI_NUMBER, &run.seed, "N", "chooses the order of the faults [a random one]", 1},
    {"config", CLI_TEXT, &run.config, "FILE", "settings for the nodes, as for 'cairn serve'"},
    {"reset", CLI_FLAG, &resets, NULL, "within a run: takes the worker's branch back to the result of the set-up"},
};

void run_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    printf("\nExample: cairn run -- npm test\n"
           "         cairn run --setup 'npm run migrate' --nodes 3 --faults -- npm test\n");
}

/* ---- within a run ---- */

/* A branch's own login may not reset it. The default project of a run needs none. */
static int reset_branch(void)
{
    const char *nodes = getenv("CAIRN_NODES"), *branch = getenv(RUN_BRANCH_VARIABLE);
    if (nodes == NULL || branch == NULL) {
        cli_error("--reset works only in a command that 'cairn run' has started");
        return EXIT_USAGE;
    }
    char address[64] = "", body[128];
    struct buf answer = {0};
    struct error err = {0};
    int status = 0;
    snprintf(body, sizeof body, "{\"name\": \"%.80s\"}", branch);
    for (const char *next = nodes; status != 200 && *next != 0; next += strspn(next, ",")) {
        size_t length = strcspn(next, ",");
        snprintf(address, sizeof address, "%.*s", (int)length, next);
        next += length;
        buf_clear(&answer);
        status = cli_http(address, "POST", "/api/projects/reset", bytes_str(body), RESET_NS, &answer, &err);
    }
    if (status != 200) cli_refusal(address, status, buf_view(&answer), &err);
    buf_deinit(&answer);
    return status == 200 ? EXIT_OK : EXIT_FAILED;
}

/* ---- the two processes ---- */

/* A signal that is ignored, as under nohup, stays so. */
static void block_signals(void)
{
    static const int passed_on[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
    struct sigaction action;
    sigemptyset(&run.awaited);
    for (size_t i = 0; i < ARRAY_COUNT(passed_on); i++)
        if (sigaction(passed_on[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaddset(&run.awaited, passed_on[i]);
    signal(SIGCHLD, SIG_DFL);
    sigaddset(&run.awaited, SIGCHLD);
    sigprocmask(SIG_BLOCK, &run.awaited, &run.given_mask);
}

/* It is outside the terminal's foreground group, and must not be stopped for printing there, nor die if the reader has gone. */
__attribute__((noreturn)) static void be_keeper(int first)
{
    sigset_t of_output;
    sigemptyset(&of_output);
    sigaddset(&of_output, SIGTTOU);
    sigaddset(&of_output, SIGPIPE);
    sigprocmask(SIG_BLOCK, &of_output, NULL);
    setpgid(0, 0);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    int status = run_keep(&run, first);
    run_end_descendants(&(struct buf){0});
    run_remove_directory(&run);
    send(first, &status, sizeof status, MSG_NOSIGNAL);
    _exit(EXIT_OK);
}

static void await_keeper(pid_t keeper)
{
    for (siginfo_t info; waitpid(keeper, NULL, WNOHANG) == 0;)
        if (sigwaitinfo(&run.awaited, &info) > 0 && info.si_signo != SIGCHLD)
            sigqueue(keeper, info.si_signo, (union sigval){.sival_int = info.si_code == SI_KERNEL});
}

/* A shell tells a command that a signal has ended from one that exits, and stops its script only for the first. */
static int end_like(int status)
{
    if (WIFEXITED(status)) return WEXITSTATUS(status);
    sigset_t fatal;
    sigemptyset(&fatal);
    sigaddset(&fatal, WTERMSIG(status));
    setrlimit(RLIMIT_CORE, &(struct rlimit){0});
    signal(WTERMSIG(status), SIG_DFL);
    sigprocmask(SIG_UNBLOCK, &fatal, NULL);
    raise(WTERMSIG(status));
    return 128 + WTERMSIG(status); /* the first process of a container is not ended by its own signal */
}

static int supervise(void)
{
    struct buf inherited = {0}; /* children of a shell that has become this process */
    int pair[2], status = W_EXITCODE(EXIT_RUN_FAILED, 0);
    block_signals();
    run.group = getpgrp();
    if (!run_make_directory(&run)) return EXIT_RUN_FAILED;
    run_list_children(&inherited);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    pid_t keeper = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) == 0 ? fork() : -1;
    if (keeper < 0) {
        cli_error("can't start a process: %s", strerror(errno));
        run_remove_directory(&run);
    } else if (keeper == 0) {
        close(pair[0]);
        be_keeper(pair[1]);
    } else {
        close(pair[1]);
        await_keeper(keeper);
        if (recv(pair[0], &status, sizeof status, MSG_DONTWAIT) != sizeof status) {
            cli_error("the process that keeps the nodes was killed");
            run_end_descendants(&inherited);
            run_remove_directory(&run);
        }
        close(pair[0]);
    }
    buf_deinit(&inherited);
    return end_like(status);
}

int run_main(int argc, char **argv)
{
    int own = 1;
    while (own < argc && strcmp(argv[own], "--") != 0) own++;
    run = (struct run){.nodes = 1, .workers = 1, .command = own + 1 < argc ? argv + own + 1 : NULL};
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &own, argv, argc)) return EXIT_USAGE;
    if (resets && argc == 2) return reset_branch();
    if (resets) cli_error("--reset takes no command, and no other option");
    else if (run.command == NULL || own != 1) cli_error("write the command after two dashes: cairn run -- npm test");
    else if (run.has_faults && run.nodes < 3) cli_error("--faults needs --nodes 3 or more, so that a majority stays");
    else if (run.seed != 0 && !run.has_faults) cli_error("--seed needs --faults");
    else return supervise();
    return EXIT_USAGE;
}
