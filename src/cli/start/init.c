/* init.c - cairn init: founds the cluster of empty nodes.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <unistd.h>

#include "cli/cluster/readiness.h"
#include "cli/escape.h"
#include "cli/result.h"
#include "env/real.h"
#include "node/removed_settings.h"

#define ANSWER_NS (10 * NS_PER_S)
#define READY_NS  (30 * NS_PER_S)
#define FORMED_NS (120 * NS_PER_S) /* or --wait, if that is longer */
#define POLL_US   100000

static struct {
    const char *address;
    uint64_t wait_ns;
    bool if_needed, found_only;
} options = {DEFAULT_ADDRESS, 10 * NS_PER_S};
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT",
     "address of the first node, or of one in the --join list [" DEFAULT_ADDRESS "]"},
    {"wait", CLI_DURATION, &options.wait_ns, "TIME", "how long to wait for nodes that do not answer yet [10s]"},
    {"if-needed", CLI_FLAG, &options.if_needed, NULL, "also succeeds if the node serves in a cluster that exists"},
    {"found-only", CLI_FLAG, &options.found_only, NULL, "does not wait until the other nodes vote"},
    CLI_JSON_OPTION,
};

void init_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    printf("\nWith TLS it needs a node's certificate: cairn init --address db1:7000 --tls certs/db1\n");
}

/* Repeats a request while the node is not there, or says "not now". The pauses vary, so that two commands that have stopped each
 * other do not meet again. Returns the last HTTP status, after printing the node's reason if that is not 200.
 * `out_nodes`, which may be NULL, gets the answer's field "nodes". */
static int ask(struct env *env, const char *method, const char *path, uint64_t wait_ns, uint64_t *out_nodes)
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
        json_t *answer = status == 200 ? cli_page(buf_view(&body)) : NULL;
        if (out_nodes != NULL) *out_nodes = num(answer, "nodes");
        json_decref(answer);
        buf_deinit(&body);
        if (!again) return status;
    }
}

/* Until the others vote, the founder has the only copy of the catalog, and its loss would be the end of the cluster. Only the founder
 * is asked, as this machine may not reach the others. */
static bool await_voters(struct env *env, uint64_t nodes)
{
    uint64_t until_ns = env_now_ns(env) + MAX(options.wait_ns, FORMED_NS);
    struct error err = {0};
    json_t *earlier = NULL;
    bool formed = false;
    while (!formed && env_now_ns(env) < until_ns) {
        struct buf body = {0};
        if (earlier != NULL || err.status != ST_OK) usleep(POLL_US);
        int status = cli_http(options.address, "GET", STATUS_PATH "?replicas=all", (struct bytes){0}, ANSWER_NS, &body,
                              &err);
        json_t *page = status == 200 ? cli_page(buf_view(&body)) : NULL;
        buf_deinit(&body);
        if (page == NULL && status != 0)
            error_set(&err, ST_UNAVAILABLE, "the node answers with HTTP status %d", status);
        formed = page != NULL && readiness_check_formed(earlier, page, nodes, &err) == ST_OK;
        json_decref(earlier);
        earlier = page;
    }
    json_decref(earlier);
    if (!formed)
        cli_error(
            "the cluster exists, but would not survive the loss of the node at %s: %s. The other nodes keep trying to join: "
            "see their logs, and cairn status. With --found-only, cairn init does not wait for them",
            options.address, err.text);
    return formed;
}

int init_main(int argc, char **argv)
{
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 0)) return EXIT_USAGE;
    struct error err = {0};
    if (removed_settings_refuse_variables(environ, &err) != ST_OK) {
        cli_error("%s", err.text);
        return EXIT_USAGE;
    }
    struct env *env = env_real_new();
    uint64_t nodes = 0;
    int status = ask(env, "POST", "/api/init", options.wait_ns, &nodes);
    bool awaits_voters = status == 200 && !options.found_only;
    if (status == 200)
        cli_say("founded the cluster at %s: %s\n", options.address,
                awaits_voters ? "waiting until the other nodes have joined, and vote"
                              : "the other nodes join by themselves, and cairn status says when it is healthy");
    fflush(stdout);
    bool may_serve = status == 200 || (status == 409 && options.if_needed);
    bool done = may_serve && ask(env, "GET", "/health", READY_NS, NULL) == 200;
    if (done && awaits_voters) done = await_voters(env, nodes);
    if (done && awaits_voters) cli_say("the cluster is ready: every partition has all its voters\n");
    if (may_serve) CLI_RESULT(FIELD("founded", (bool)(status == 200)), FIELD("ready", done));
    env_real_free(env);
    return done ? EXIT_OK : EXIT_FAILED;
}
