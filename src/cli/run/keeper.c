/* keeper.c - the process that owns a run: it starts the cluster, makes the project and its branches, and runs the commands.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   the nodes ─► the project ─► the set-up command ─► a branch for each worker ─► the workers, and the faults */
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/project/project_environment.h"
#include "cli/run/run_internal.h"

#define PROJECT      "app"
#define START_NS     (120 * NS_PER_S)
#define ANSWER_NS    (3600 * NS_PER_S) /* the set-up command may have stored much */
#define SPREADING_NS (20 * NS_PER_MS)  /* between questions whether all replicas exist */

/* They would lead a client elsewhere, or make it log in otherwise. */
static const char *const misleading_variables[] = {
    "CAIRN_TLS",   "CAIRN_TOKEN",         "PGHOSTADDR",        "PGSERVICE",         "PGSSLROOTCERT",
    "AWS_PROFILE", "AWS_DEFAULT_PROFILE", "AWS_SESSION_TOKEN", RUN_BRANCH_VARIABLE, "CAIRN_RUN_WORKER"};

struct keeper {
    const struct run *run;
    struct run_cluster cluster;
    int first, signals;
    pid_t commands[RUN_WORKERS_MAX]; /* 0: it has ended */
    size_t started, running;
    int status;         /* of the first command that has failed */
    int signal_number;  /* the last that has asked the run to end; 0: none */
    bool is_alone;      /* the first process is gone */
    bool names_workers; /* the commands are several workers, so one that fails is named */
};

static uint64_t now_ns(const struct keeper *k) { return env_now_ns(k->cluster.env); }
static bool may_go_on(const struct keeper *k)
{
    return !k->is_alone && k->signal_number == 0 && k->status == 0 && !k->cluster.has_failed;
}

/* ---- events ---- */

static void name_failed_worker(size_t worker, int status)
{
    if (WIFEXITED(status)) cli_error("worker %zu has failed with exit code %d", worker, WEXITSTATUS(status));
    else cli_error("worker %zu was ended by signal %d (%s)", worker, WTERMSIG(status), strsignal(WTERMSIG(status)));
}

static void reap(struct keeper *k)
{
    int status;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        run_cluster_note_end(&k->cluster, pid, status);
        for (size_t i = 0; i < k->started; i++) {
            if (k->commands[i] != pid) continue;
            k->commands[i] = 0;
            k->running--;
            if (k->status == 0) k->status = status;
            if (status != 0 && k->names_workers && k->signal_number == 0) name_failed_worker(i + 1, status);
        }
    }
}

/* The first process marks a signal that came from the terminal, which the commands have got too. */
static void take_signals(struct keeper *k)
{
    for (struct signalfd_siginfo info; read(k->signals, &info, sizeof info) == sizeof info;) {
        int number = (int)info.ssi_signo;
        if (number == SIGCHLD) continue;
        if (number != SIGUSR1 && number != SIGUSR2) k->signal_number = number;
        for (size_t i = 0; i < k->started && !(info.ssi_code == SI_QUEUE && info.ssi_int != 0); i++)
            if (k->commands[i] != 0) kill(k->commands[i], number);
    }
    reap(k);
}

/* Waits for anything to happen, at most until that time. 0 stands for no limit. */
static void await_event(struct keeper *k, uint64_t until_ns)
{
    struct pollfd sources[2 + RUN_NODES_MAX] = {{k->first, POLLIN}, {k->signals, POLLIN}};
    for (size_t i = 0; i < RUN_NODES_MAX; i++)
        sources[2 + i] = (struct pollfd){k->cluster.nodes[i].announcement, POLLIN};
    uint64_t left_ns = until_ns - MIN(until_ns, now_ns(k));
    if (poll(sources, ARRAY_COUNT(sources), until_ns != 0 ? (int)((left_ns + NS_PER_MS - 1) / NS_PER_MS) : -1) <= 0)
        return;
    k->is_alone |= sources[0].revents != 0;
    take_signals(k);
    for (size_t i = 0; i < RUN_NODES_MAX; i++)
        if (sources[2 + i].revents != 0) run_node_hear(&k->cluster.nodes[i]);
}

static bool look_up(struct keeper *k)
{
    await_event(k, 1);
    return may_go_on(k);
}

/* ---- the cluster and its projects ---- */

static bool start_cluster(struct keeper *k)
{
    struct run_cluster *cluster = &k->cluster;
    uint64_t deadline_ns = now_ns(k) + START_NS;
    for (size_t i = 0; i < k->run->nodes && may_go_on(k) && run_node_start(cluster, &cluster->nodes[i]); i++)
        while (may_go_on(k) && !cluster->nodes[i].is_ready && now_ns(k) < deadline_ns) await_event(k, deadline_ns);
    while (k->run->nodes > 1 && may_go_on(k) && now_ns(k) < deadline_ns && !run_cluster_is_whole(cluster))
        await_event(k, now_ns(k) + SPREADING_NS);
    if (now_ns(k) < deadline_ns) return may_go_on(k);
    cli_error("the cluster was not ready after %d s", (int)(START_NS / NS_PER_S));
    return false;
}

/* Gives the login of the new project. It releases the body. */
static json_t *make_project(const struct keeper *k, const char *path, json_t *body)
{
    const char *address = k->cluster.nodes[0].address;
    char *text = json_dumps(body, JSON_COMPACT);
    struct buf answer = {0};
    struct error err = {0};
    int status = cli_http(address, "POST", path, bytes_str(text), ANSWER_NS, &answer, &err);
    json_t *login = status == 200 ? json_loadb((const char *)answer.p, answer.n, 0, NULL) : NULL;
    if (login == NULL) cli_refusal(address, status, buf_view(&answer), &err);
    buf_deinit(&answer);
    free(text);
    json_decref(body);
    return login;
}

/* ---- environments ---- */

/* No value needs quotes here, because the cluster has no TLS and the run chooses all names. */
static void export_lines(FILE *file)
{
    char *line = NULL;
    size_t room = 0;
    while (getline(&line, &room, file) > 0) {
        line[strcspn(line, "\n")] = 0;
        char *equals = strchr(line, '=');
        if (equals == NULL) continue;
        *equals = 0;
        setenv(line, equals + 1, 1);
    }
    free(line);
}

/* Puts the project's environment file into this process's environment, which the next command inherits. */
static bool export_login(const struct keeper *k, const json_t *login)
{
    int memory = memfd_create("environment", MFD_CLOEXEC), output = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
    FILE *file = memory >= 0 && output >= 0 ? fdopen(memory, "r") : NULL;
    if (file == NULL) {
        cli_error("can't prepare the environment: %s", strerror(errno));
        return false;
    }
    dup2(memory, STDOUT_FILENO);
    bool ok = project_print_environment(k->cluster.nodes[0].address, login);
    dup2(output, STDOUT_FILENO);
    close(output);
    ok = ok && fseek(file, 0, SEEK_SET) == 0;
    if (ok) export_lines(file);
    fclose(file);
    return ok;
}

/* ---- commands ---- */

static bool start_command(struct keeper *k, char **arguments, bool has_input)
{
    int input = has_input ? -1 : open("/dev/null", O_RDONLY | O_CLOEXEC);
    pid_t pid = run_launch(k->run, &(struct launch){arguments[0], arguments, environ, k->run->group, input, -1, -1});
    if (input >= 0) close(input);
    k->commands[k->started++] = pid;
    k->running += pid != 0;
    return pid != 0;
}

static void await_commands(struct keeper *k)
{
    while (k->running != 0 && !k->is_alone) {
        if (k->cluster.next_step_ns != 0 && now_ns(k) >= k->cluster.next_step_ns) run_faults_step(&k->cluster);
        await_event(k, k->cluster.next_step_ns);
    }
    k->started = 0;
}

static bool set_up(struct keeper *k)
{
    json_t *login = make_project(k, "/api/projects/create", json_pack("{ss}", "name", PROJECT));
    bool ok = login != NULL && look_up(k);
    if (ok && k->run->setup != NULL) {
        ok = export_login(k, login) &&
             start_command(k, (char *[]){"/bin/sh", "-c", (char *)k->run->setup, NULL}, false);
        await_commands(k);
        if (k->status != 0 && k->signal_number == 0) cli_error("the set-up command has failed");
    }
    json_decref(login);
    return ok && may_go_on(k);
}

/* All branches exist before any worker starts, so that a failure leaves no worker half done. */
static bool run_workers(struct keeper *k)
{
    json_t *logins = json_array();
    char text[32];
    bool ok = true;
    for (size_t i = 0; ok && i < k->run->workers; i++) {
        snprintf(text, sizeof text, "worker%zu", i + 1);
        json_t *login = make_project(k, "/api/projects/branch", json_pack("{ss ss}", "name", text, "project", PROJECT));
        ok = json_array_append_new(logins, login) == 0 && look_up(k);
    }
    for (size_t i = 0; ok && i < k->run->workers; i++) {
        snprintf(text, sizeof text, "worker%zu", i + 1);
        setenv(RUN_BRANCH_VARIABLE, text, 1);
        setenv("CAIRN_RUN_WORKER", text + strlen("worker"), 1);
        ok = export_login(k, json_array_get(logins, i)) && start_command(k, k->run->command, k->run->workers == 1);
    }
    json_decref(logins);
    k->names_workers = k->run->workers > 1;
    if (ok && k->run->has_faults) run_faults_begin(&k->cluster);
    if (ok) await_commands(k);
    return ok;
}

int run_keep(const struct run *run, int first)
{
    struct keeper k = {run, .first = first, .signals = signalfd(-1, &run->awaited, SFD_NONBLOCK | SFD_CLOEXEC)};
    bool ok = run_cluster_init(&k.cluster, run) && k.signals >= 0;
    for (size_t i = 0; i < ARRAY_COUNT(misleading_variables); i++) unsetenv(misleading_variables[i]);
    ok = ok && run_confine_aws_clients(run, k.cluster.nodes[0].address);
    ok = ok && start_cluster(&k) && set_up(&k) && run_workers(&k);
    run_cluster_deinit(&k.cluster);
    if (k.status != 0 || (ok && !k.cluster.has_failed)) return k.status;
    return k.signal_number != 0 ? W_EXITCODE(0, k.signal_number) : W_EXITCODE(EXIT_RUN_FAILED, 0);
}
