/* nodes.c - the nodes of a run, and their faults.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   NONE ──► KILLED or PAUSED ──► HEALING ──► NONE        run_faults_step makes each move */
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mem.h"
#include "cli/run/run_internal.h"
#include "env/real.h"
#include "node/settings.h"

#define FIRST_FAULT_NS (200 * NS_PER_MS)
#define CALM_NS        NS_PER_S /* between faults, at most */
#define FAULT_MIN_NS   NS_PER_S /* longer than an election takes */
#define FAULT_MAX_NS   (3 * NS_PER_S)
#define HEALING_NS     (100 * NS_PER_MS) /* between questions */
enum { SHARDS_MAX = 4, LOG_END_BYTES = 2000 };

static unsigned number_of(const struct run_cluster *cluster, const struct run_node *node)
{
    return (unsigned)(node - cluster->nodes) + 1;
}

/* ---- starting and ending ---- */

/* The node can listen on a port that is bound this way, but the kernel gives it to nobody else. */
static bool reserve_port(struct run_node *node)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof at;
    node->reservation = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (node->reservation < 0 || bind(node->reservation, (const struct sockaddr *)&at, size) != 0 ||
        setsockopt(node->reservation, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        getsockname(node->reservation, (struct sockaddr *)&at, &size) != 0) {
        cli_error("can't find a free port: %s", strerror(errno));
        return false;
    }
    snprintf(node->address, sizeof node->address, "127.0.0.1:%u", ntohs(at.sin_port));
    return true;
}

bool run_cluster_init(struct run_cluster *cluster, const struct run *run)
{
    size_t count = 0;
    while (environ[count] != NULL) count++;
    *cluster = (struct run_cluster){run, env_real_new(), .environment = mem_zalloc((count + 1) * sizeof(char *))};
    for (size_t i = 0, kept = 0; i < count; i++)
        if (strncmp(environ[i], "CAIRN_", strlen("CAIRN_")) != 0) cluster->environment[kept++] = environ[i];
    for (size_t i = 0; i < RUN_NODES_MAX; i++) cluster->nodes[i] = (struct run_node){0, -1, -1};
    for (size_t i = 0; i < run->nodes; i++)
        if (!reserve_port(&cluster->nodes[i])) return false;
    return true;
}

void run_cluster_deinit(struct run_cluster *cluster)
{
    for (struct run_node *node = cluster->nodes; node < cluster->nodes + RUN_NODES_MAX; node++) {
        if (node->reservation >= 0) close(node->reservation);
        if (node->announcement >= 0) close(node->announcement);
    }
    mem_free(cluster->environment);
    env_real_free(cluster->env);
}

static const char *log_of(const struct run_cluster *cluster, const struct run_node *node, char out[PATH_MAX])
{
    snprintf(out, PATH_MAX, "%s/node-%u.log", cluster->run->directory, number_of(cluster, node));
    return out;
}

static pid_t launch_node(struct run_cluster *cluster, struct run_node *node, struct launch launch)
{
    const struct run *run = cluster->run;
    char data[PATH_MAX], shards[16], memory[32];
    snprintf(data, sizeof data, "%s/node-%u", run->directory, number_of(cluster, node));
    snprintf(shards, sizeof shards, "%u", MIN(MAX(cli_cores() / 2 / (unsigned)run->nodes, 1u), (unsigned)SHARDS_MAX));
    snprintf(memory, sizeof memory, "%lluMiB",
             (unsigned long long)MAX(node_default_memory_limit(cluster->env) / 2 / run->nodes, NODE_MEMORY_LIMIT_MIN) >>
                 20);
    /* The command needs cores and memory too. With a file of settings these flags are left out, because they would win over it. */
    char *arguments[20] = {"cairn", "serve", "--listen", node->address, "--data", data};
    char *own[] = {"--shards", shards, "--memory-limit", memory, "--idle-poll", "0s"};
    size_t count = 6;
    for (size_t i = 0; run->config == NULL && i < ARRAY_COUNT(own); i++) arguments[count++] = own[i];
    if (run->config != NULL) {
        arguments[count++] = "--config";
        arguments[count++] = (char *)run->config;
    }
    if (node != cluster->nodes) {
        arguments[count++] = "--join";
        arguments[count] = cluster->nodes[0].address;
    }
    launch.arguments = arguments;
    return run_launch(run, &launch);
}

bool run_node_start(struct run_cluster *cluster, struct run_node *node)
{
    char path[PATH_MAX];
    int output[2] = {-1, -1}, nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
    int log = open(log_of(cluster, node, path), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    ASSERT(node->pid == 0 && node->announcement < 0);
    if (nothing < 0 || log < 0 || pipe2(output, O_CLOEXEC) != 0)
        cli_error("can't start node %u: %s", number_of(cluster, node), strerror(errno));
    else
        node->pid = launch_node(
            cluster, node, (struct launch){"/proc/self/exe", NULL, cluster->environment, 0, nothing, output[1], log});
    const int used[] = {nothing, log, output[1]};
    for (size_t i = 0; i < ARRAY_COUNT(used); i++)
        if (used[i] >= 0) close(used[i]);
    node->announcement = output[0];
    cluster->has_failed |= node->pid == 0;
    return node->pid != 0;
}

/* A node prints one line. If it has ended instead, run_cluster_note_end follows. */
void run_node_hear(struct run_node *node)
{
    char line[PATH_MAX + 512];
    node->is_ready = read(node->announcement, line, sizeof line) > 0;
    close(node->announcement);
    node->announcement = -1;
}

static void print_end_of_log(const struct run_cluster *cluster, const struct run_node *node)
{
    char path[PATH_MAX], text[LOG_END_BYTES + 1];
    FILE *log = fopen(log_of(cluster, node, path), "re");
    if (log == NULL) return;
    bool is_cut = fseek(log, -LOG_END_BYTES, SEEK_END) == 0;
    text[fread(text, 1, LOG_END_BYTES, log)] = 0;
    fclose(log);
    fputs(is_cut && strchr(text, '\n') != NULL ? strchr(text, '\n') + 1 : text, stderr);
}

void run_cluster_note_end(struct run_cluster *cluster, pid_t pid, int status)
{
    for (struct run_node *node = cluster->nodes; node < cluster->nodes + RUN_NODES_MAX; node++) {
        if (node->pid != pid) continue;
        cli_error("node %u has ended with %s %d. Its log ends:", number_of(cluster, node),
                  WIFSIGNALED(status) ? "signal" : "exit code",
                  WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
        print_end_of_log(cluster, node);
        node->pid = 0;
        cluster->has_failed = true;
    }
}

bool run_cluster_is_whole(const struct run_cluster *cluster)
{
    struct buf answer = {0};
    struct error err = {0};
    for (size_t i = 0; i < cluster->run->nodes; i++)
        if (!cluster->nodes[i].is_ready) return false;
    int status = cli_http(cluster->nodes[0].address, "GET", "/status.json", (struct bytes){0}, NS_PER_S, &answer, &err);
    json_t *page = status == 200 ? json_loadb((const char *)answer.p, answer.n, 0, NULL) : NULL;
    const json_t *missing = json_object_get(json_object_get(page, "health"), "under_replicated");
    bool is_whole = json_is_integer(missing) && json_integer_value(missing) == 0 &&
                    json_array_size(json_object_get(page, "nodes")) == cluster->run->nodes;
    json_decref(page);
    buf_deinit(&answer);
    return is_whole;
}

/* ---- faults ---- */

void run_faults_begin(struct run_cluster *cluster)
{
    uint64_t seed = cluster->run->seed != 0 ? cluster->run->seed : env_random_u64(cluster->env) % UINT32_MAX + 1;
    rng_init(&cluster->rng, seed);
    cluster->next_step_ns = env_now_ns(cluster->env) + FIRST_FAULT_NS;
    cli_error("--seed %llu repeats the order of these faults", (unsigned long long)seed);
}

static void report(const struct run_cluster *cluster, const char *what)
{
    cli_error("%s node %u (%s)", what, number_of(cluster, cluster->victim), cluster->victim->address);
}

static void strike(struct run_cluster *cluster)
{
    struct run_node *node = cluster->victim = &cluster->nodes[rng_below(&cluster->rng, cluster->run->nodes)];
    bool kills = rng_below(&cluster->rng, 2) == 0;
    ASSERT(node->pid != 0);
    cluster->fault = kills ? FAULT_KILLED : FAULT_PAUSED;
    kill(node->pid, kills ? SIGKILL : SIGSTOP);
    report(cluster, kills ? "killed" : "paused");
    if (!kills) return;
    waitpid(node->pid, NULL, 0);
    node->pid = 0;
    node->is_ready = false;
}

static void restore(struct run_cluster *cluster)
{
    if (cluster->fault == FAULT_KILLED) run_node_start(cluster, cluster->victim);
    else if (cluster->victim->pid != 0) kill(cluster->victim->pid, SIGCONT);
    report(cluster, cluster->fault == FAULT_KILLED ? "restarted" : "resumed");
    cluster->fault = FAULT_HEALING;
}

/* After a node has ended unasked, a fault could take the majority away. So there is no further one. */
void run_faults_step(struct run_cluster *cluster)
{
    uint64_t wait_ns = HEALING_NS;
    if (cluster->fault == FAULT_KILLED || cluster->fault == FAULT_PAUSED) {
        restore(cluster);
    } else if (cluster->has_failed) {
        wait_ns = 0;
    } else if (cluster->fault == FAULT_NONE) {
        strike(cluster);
        wait_ns = rng_between(&cluster->rng, FAULT_MIN_NS, FAULT_MAX_NS);
    } else if (run_cluster_is_whole(cluster)) {
        cluster->fault = FAULT_NONE;
        wait_ns = rng_between(&cluster->rng, CALM_NS / 2, CALM_NS);
    }
    cluster->next_step_ns = wait_ns != 0 ? env_now_ns(cluster->env) + wait_ns : 0;
}
