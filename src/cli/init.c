/* init.c - cairn init: founds the cluster of nodes that were all started with --join.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <unistd.h>

#include "cli/cli.h"
#include "env/real.h"

#define ANSWER_NS (10 * NS_PER_S)
#define READY_NS  (30 * NS_PER_S)

static struct {
    const char *address;
    uint64_t wait_ns;
    bool if_needed;
} options = {DEFAULT_ADDRESS, 10 * NS_PER_S};
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT",
     "address of a node in the --join list [" DEFAULT_ADDRESS "]"},
    {"wait", CLI_DURATION, &options.wait_ns, "TIME", "how long to wait for nodes that do not answer yet [10s]"},
    {"if-needed", CLI_FLAG, &options.if_needed, NULL, "also succeeds if the node serves in a cluster that exists"},
};

void init_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    printf("\nWith TLS it needs a node's certificate: cairn init --address db1:7000 --tls certs/db1\n");
}

/* Repeats a request while the node is not there, or says "not now". The pauses vary, so that two commands that have stopped each
 * other do not meet again. Returns the last HTTP status, after printing the node's reason if that is not 200. */
static int ask(struct env *env, const char *method, const char *path, uint64_t wait_ns)
{
    for (uint64_t until_ns = env_now_ns(env) + wait_ns;; usleep((useconds_t)(20000 + env_random_u64(env) % 200000))) {
        struct buf body = {0};
        struct error err = {0};
        int status = cli_http(options.address, method, path, (struct bytes){0}, ANSWER_NS, &body, &err);
        bool again = (status == 503 || (status == 0 && err.status != ST_DENIED)) && env_now_ns(env) < until_ns;
        if (status == 401)
            cli_error(
                "only a node's certificate or an administrator may ask for this: give --tls the directory of a node, and no --user");
        else if (status != 200 && !again) cli_refusal(options.address, status, buf_view(&body), &err);
        buf_deinit(&body);
        if (!again) return status;
    }
}

int init_main(int argc, char **argv)
{
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 0)) return EXIT_USAGE;
    struct env *env = env_real_new();
    int status = ask(env, "POST", "/api/init", options.wait_ns);
    if (status == 200)
        printf(
            "founded the cluster at %s: the other nodes join by themselves, and cairn status says when it is healthy\n",
            options.address);
    bool may_serve = status == 200 || (status == 409 && options.if_needed);
    bool done = may_serve && ask(env, "GET", "/health", READY_NS) == 200;
    env_real_free(env);
    return done ? EXIT_OK : EXIT_FAILED;
}
