/* run_internal.h - what the files of this folder share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: false, after the error has been printed. */
#ifndef CAIRN_CLI_RUN_RUN_INTERNAL_H
#define CAIRN_CLI_RUN_RUN_INTERNAL_H

#include <limits.h>
#include <signal.h>
#include <sys/types.h>

#include "base/hash.h"
#include "cli/cli.h"

enum { RUN_NODES_MAX = 9, RUN_WORKERS_MAX = 256 };
/* As env(1) has them. */
enum { EXIT_RUN_FAILED = 125, EXIT_NOT_EXECUTABLE = 126, EXIT_NO_COMMAND = 127 };
#define RUN_BRANCH_VARIABLE "CAIRN_RUN_BRANCH"

struct run {
    uint64_t nodes, workers, seed;
    const char *setup, *config; /* may be NULL */
    bool has_faults;
    char **command;

    char directory[PATH_MAX - 64];
    pid_t group;         /* of the first process */
    sigset_t awaited;    /* they are blocked */
    sigset_t given_mask; /* that the first process was started with */
};

/* ---- processes.c ---- */

struct launch {
    const char *program; /* is searched in PATH */
    char **arguments, **environment;
    pid_t group;               /* 0: a new one */
    int input, output, errors; /* -1: as this process has it */
};
/* The process dies with this one. Returns 0 after an error. If the program can't be executed, the process says so and exits as a shell would. */
pid_t run_launch(const struct run *run, const struct launch *launch);
void run_list_children(struct buf *out); /* pid_t */
/* Kills and reaps the children that are not spared, and then those that it adopts from them. */
void run_end_descendants(const struct buf *spared);

/* The directory stays locked while this process or a forked one lives. Those of earlier runs that are not locked are removed. */
bool run_make_directory(struct run *run);
void run_remove_directory(const struct run *run);

/* ---- aws.c ---- */

/* Changes this process's environment, which the commands inherit. Returns false after an error. */
bool run_confine_aws_clients(const struct run *run, const char *address);

/* ---- nodes.c ---- */

struct run_node {
    pid_t pid;        /* 0: it is not running */
    int reservation;  /* a socket that is bound to its port, so that nobody takes that while it is down */
    int announcement; /* its output, until it has said that it is ready; else -1 */
    bool is_ready;
    char address[32];
};

enum fault_state { FAULT_NONE, FAULT_KILLED, FAULT_PAUSED, FAULT_HEALING };

struct run_cluster {
    const struct run *run;
    struct env *env;
    struct run_node nodes[RUN_NODES_MAX];
    char **environment;
    bool has_failed; /* a node has ended unasked */

    struct rng rng;
    enum fault_state fault;
    struct run_node *victim;
    uint64_t next_step_ns; /* 0: there are no faults */
};

bool run_cluster_init(struct run_cluster *cluster, const struct run *run);
void run_cluster_deinit(struct run_cluster *cluster);
bool run_node_start(struct run_cluster *cluster, struct run_node *node);
void run_node_hear(struct run_node *node);                                     /* its announcement can be read */
void run_cluster_note_end(struct run_cluster *cluster, pid_t pid, int status); /* of any process */
bool run_cluster_is_whole(const struct run_cluster *cluster);                  /* blocks for up to a second */
void run_faults_begin(struct run_cluster *cluster);
void run_faults_step(struct run_cluster *cluster); /* once next_step_ns has come */

/* ---- keeper.c ---- */

/* `first` is a socket whose other end the first process has. Returns the wait status with which that one is to end. */
int run_keep(const struct run *run, int first);

#endif
