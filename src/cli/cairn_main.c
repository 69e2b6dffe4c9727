/* cairn_main.c - the binary: finds the command and runs it.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

#include "cli/cli.h"
#include "node/settings.h"
#include "sim/command.h"
#include "sim/demo.h"

/* Read by jemalloc when the process starts; MALLOC_CONF in the environment goes before it. What a store frees it wants again
 * a moment later (a memtable, a batch), and giving pages back makes every other processor of the process drop
 * its translations: it is done seconds later, and by a thread that nobody waits for. The threshold is high because it holds for
 * runs of adjacent free blocks, too, such as a memtable's. Large values go back at once all the same (base/mem.c). */
extern const char *malloc_conf;
const char *malloc_conf =
    "oversize_threshold:33554432,background_thread:true,max_background_threads:1,dirty_decay_ms:10000";

static int help_main(int argc, char **argv);

/* Every command is one row here. */
static const struct cli_command commands[] = {
    {"serve", "[--listen HOST:PORT] [--data DIR] [--join HOST:PORT] …", "runs one node",
     "Without arguments: a cluster of one node on 127.0.0.1:7000, its data in ./cairn-data. Redis clients, HTTP "
     "(/status.json,\n"
     "/metrics, /health) and other nodes all use the one port. SIGINT and SIGTERM stop it in order.",
     serve_main, serve_help},
    {"local", "--nodes N [--port P] [--dir D] [--fresh] [-- SETTING …]", "runs a cluster of N nodes on this machine",
     "Stays in the foreground; Ctrl-C stops all nodes. Run again, it finds its data. Settings after -- go to every "
     "node.",
     local_main, local_help},
    {"status", "[--all] [--json] [--address HOST:PORT]", "shows nodes, partitions and health of a cluster", NULL,
     status_main, status_help},
    {"hot", "[--watch] [--json] [--address HOST:PORT]", "shows which keys and partitions take the load",
     "Of the last ten seconds or so, from all nodes; and what can be done where one takes too much.", hot_main,
     hot_help},
    {"node", "list | drain ID | undrain ID | decommission ID  [--force] [--no-wait] [--address HOST:PORT]",
     "lists nodes, empties one, or removes one from its cluster",
     "A node that is drained hands its leaders over, then its copies; it stays a member, and undrain gives it its share again. One "
     "that is\nremoved (decommission, or remove) does the same and ends, for ever. What would break a rule is refused, and says which.",
     node_main, node_help},
    {"rebalance", "--explain  [--json] [--address HOST:PORT]", "shows what the cluster will move, with cost and gain",
     "Copies and leaders are moved by themselves. This asks for the plan and changes nothing.", rebalance_main,
     rebalance_help},
    {"moves", "[pause|resume [ID] | cancel ID | rate BYTES]  [--json] [--address HOST:PORT]",
     "shows and steers the copying of partitions",
     "Without a word it shows each copy that comes or goes: how far it is, how fast, and when it will be done. ID is a partition;\n"
     "without one all moves pause or resume. A move that is cancelled goes back to the copies before, and rests until it is "
     "resumed.\n"
     "rate bounds what copying may take a second, in the whole cluster: 50MiB, say, or 0 for no bound.",
     moves_main, moves_help},
    {"recover", "[--explain | --log | --yes --lost ID,…] [--address HOST:PORT]",
     "goes on when a majority of the copies is lost for good",
     "For the day on which nodes are gone and will not come back, with partitions that can't elect a leader without them. It shows\n"
     "which nodes do not answer, which copy each partition would go on from, and what may be lost, and asks before it does\n"
     "anything. Nothing else can bring such a partition back; nothing can take it back either.",
     recover_main, recover_help},
    {"table",
     "list | create NAME | show NAME | alter NAME | repartition NAME | drop NAME | tenants NAME | assign NAME TENANT … | "
     "unassign NAME TENANT … | salt NAME KEY | unsalt NAME KEY  [--OPTION VALUE …]",
     "makes, shows, alters and drops tables",
     "Redis clients choose a table with TABLE USE NAME, or with SELECT and the number that --db gave it.", table_main,
     table_help},
    {"partition", "split ID [--at SLOT] | split TABLE KEY | merge ID | unsplit ID | unmerge ID  [--address HOST:PORT]",
     "splits a partition in two, or makes one of it and the one behind it",
     "Nothing is copied and nobody waits: the new one begins there, with copies where the old one has its. unsplit gives up "
     "a\nsplit that has not happened yet.",
     partition_main, partition_help},
    {"checkpoint", "[list]  [--address HOST:PORT]", "makes a copy of a node's stores on its disk, or lists them",
     "In DATA/checkpoints/, with hard links to files that never change: it costs little until they would have gone.",
     checkpoint_main, checkpoint_help},
    {"restore", "--from CHECKPOINT --data DIR", "makes the data directory of a new cluster from a checkpoint",
     "Reads and checks every row. The new cluster has one node and its own id; others may join it.", restore_main,
     restore_help},
    {"query", "[--address HOST:PORT] COMMAND [ARGUMENT …]", "sends one Redis command and prints its reply", NULL,
     query_main, query_help},
    {"sql", "[--address HOST:PORT] [--database NAME] [--csv] [STATEMENT]", "runs SQL and prints its result", NULL,
     sql_main, sql_help},
    {"load", "FILE|- [--key COLUMN] [--table NAME] [--prefix TEXT] [--sql TABLE] …",
     "loads a CSV, TSV, JSON, JSON Lines or deb822 file",
     "Stores each record as a hash, or with --sql as a row of an SQL table. The format, the encoding and gzip or zstd\n"
     "compression are detected. A hash replaces whatever its key held, so the last record with a key wins.",
     load_main, load_help},
    {"bench", "[--address HOST:PORT,…] [--clients N] [--rate R] …", "measures throughput and latency",
     "Closed loop: every connection keeps --pipeline requests under way. With --rate, open loop: requests start by the "
     "clock\n"
     "whatever the answers do, and latency counts from the moment a request was due, so that waiting is not left out.",
     bench_main, bench_help},
    {"sim", "[--seed S] [--seeds N] [--seconds T] [--nodes N] …",
     "runs clusters in simulation, under faults, and checks them", NULL, sim_main, sim_help},
    {"demo", "cap | distance", "shows what tables do while the network is cut, or slow",
     "Three nodes in simulation, real commands and replies. Nothing is left behind.\n"
     "cap: one table refuses where it can't be right, one reads what is there, one takes writes on both sides of a cut.\n"
     "distance: how long replicas take to agree on a write when 25 ms lie between them.",
     demo_main, NULL},
    {"version", "", "prints the version", NULL, version_main, NULL},
    {"help", "[COMMAND]", "prints this, or a command's help", NULL, help_main, NULL},
};

/* Verbs of a command that have a help of their own. */
static const struct cli_command verbs[] = {
    {"table salt", "NAME KEY [--parts N] [--as TYPE] …", "spreads one counter, set or stream of a table over parts",
     "Clients keep their table and their key. While it is salted INCR answers what one part has, not the sum, and what would\n"
     "change all parts at once is refused: SET, a time to live, transactions, commands with several keys.",
     NULL, table_salt_help},
    {"table unsalt", "NAME KEY …", "makes a salted key whole again", NULL, NULL, table_unsalt_help},
};

static const struct cli_command *find(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(commands); i++)
        if (strcmp(commands[i].name, name) == 0) return &commands[i];
    return NULL;
}

static const char *next_command(void *ctx, size_t at) { return at < ARRAY_COUNT(commands) ? commands[at].name : NULL; }

static int unknown(const char *name)
{
    const char *near = nearest_word(name, next_command, NULL);
    if (name[0] == '-') {
        cli_error("a command comes before '%s': 'cairn help' lists them; cairn serve %s …, perhaps?", name, name);
        return EXIT_USAGE;
    }
    if (near != NULL) cli_error("there is no command '%s'. Did you mean 'cairn %s'?", name, near);
    else cli_error("there is no command '%s': 'cairn help' lists them", name);
    return EXIT_USAGE;
}

/* verb: the word behind the command's name; NULL: there is none. */
static void help_of(const struct cli_command *c, const char *verb)
{
    char name[64];
    snprintf(name, sizeof name, "%s %s", c->name, verb != NULL ? verb : "");
    for (size_t i = 0; i < ARRAY_COUNT(verbs); i++)
        if (strcmp(verbs[i].name, name) == 0) c = &verbs[i];
    printf("cairn %s%s%s\n\n%s\n", c->name, c->arguments[0] != 0 ? " " : "", c->arguments, c->summary);
    if (c->about != NULL) printf("\n%s\n", c->about);
    if (c->more != NULL) {
        printf("\n");
        c->more();
    }
}

static int help_main(int argc, char **argv)
{
    if (argc > 1) {
        const struct cli_command *c = find(argv[1]);
        if (c == NULL) return unknown(argv[1]);
        help_of(c, argv[2]);
        return EXIT_OK;
    }
    printf("cairn %s: a distributed data system in one binary\n\n", CAIRN_VERSION);
    for (size_t i = 0; i < ARRAY_COUNT(commands); i++)
        printf("  cairn %-10s %s\n", commands[i].name, commands[i].summary);
    printf("\n'cairn help COMMAND' says more. To try it: cairn serve, then redis-cli -p 7000\n");
    return EXIT_OK;
}

int main(int argc, char **argv)
{
    prctl(PR_SET_NAME, "cairn"); /* also for nodes that cairn local starts */
    if (argc < 2) {
        help_main(0, NULL);
        return EXIT_USAGE;
    }
    if (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0) return help_main(0, NULL);
    if (strcmp(argv[1], "--version") == 0) return version_main(argc - 1, argv + 1);
    const struct cli_command *c = find(argv[1]);
    if (c == NULL) return unknown(argv[1]);
    for (int i = 2; i < argc && strcmp(argv[i], "--") != 0; i++) {
        if (strcmp(argv[i], "--help") != 0) continue;
        help_of(c, argv[2]);
        return EXIT_OK;
    }
    int code = c->run(argc - 1, argv + 1);
    if (fflush(stdout) != 0 && code == EXIT_OK) {
        cli_error("what it printed could not be written: is the disk full, or the reader gone?");
        code = EXIT_FAILED;
    }
    return code;
}
