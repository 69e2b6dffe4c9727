/* cairn_main.c - the binary: finds the command and runs it.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>

#include "base/mutation.h"
#include "base/release.h"
#include "cli/backup/backup.h"
#include "cli/backup/cold.h"
#include "cli/backup/standby.h"
#include "cli/cli.h"
#include "cli/cluster/debug.h"
#include "cli/cluster/settings.h"
#include "cli/cluster/sizes.h"
#include "cli/cluster/upgrade.h"
#include "cli/data/job.h"
#include "cli/data/topic.h"
#include "cli/help.h"
#include "cli/project/branch.h"
#include "cli/project/project.h"
#include "cli/result.h"
#include "cli/run/run.h"
#include "cql/value/cql_sql.h"
#include "node/settings.h"
#include "sim/command.h"
#include "sim/demo.h"
#include "sql/built_in/built_in.h"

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
    {"serve", "[--listen HOST:PORT] [--data DIR] [--join HOST:PORT,…] …", "runs one node",
     "Without arguments, it runs a one-node cluster on 127.0.0.1:7000 with its data in ./cairn-data.\n"
     "Clients, HTTP (/status.json, /metrics, /health) and other nodes all use the one port.\n"
     "SIGINT and SIGTERM stop the node cleanly.",
     serve_main, serve_help},
    {"init", "[--wait TIME] [--if-needed] [--found-only] [--address HOST:PORT]", "founds the cluster of new nodes",
     "Run it once. It founds a cluster only if every node in the --join list answers that it is empty.\n"
     "Only a node on loopback without --join needs none.",
     init_main, init_help},
    {"local", "--nodes N [--port P] [--dir D] [--fresh] [-- SETTING …]", "runs a cluster of N nodes on this machine",
     "Stays in the foreground, and Ctrl-C stops all nodes. The same command starts them again with "
     "their data.\n"
     "Settings after -- apply to every node.",
     local_main, local_help},
    {"run", "[--setup COMMAND] [--workers N] [--nodes N] [--faults] … -- COMMAND [ARGUMENT …]",
     "runs a command, such as a test suite, against a private cluster",
     "The command gets the environment of a project. cairn run ends as the command did, and leaves nothing behind.",
     run_main, run_help},
    {"status", "[--all] [--check | --json] [--address HOST:PORT]", "shows nodes, partitions and health of a cluster",
     NULL, status_main, status_help},
    {"alerts",
     "[history | silence NAME [--for TIME] [--node ID] | webhook URL|none | long-transaction TIME | lag TIME | disk-free PERCENT]",
     "shows what is wrong with a cluster, and what to do",
     "One fault raises one alert, which resolves by itself. The webhook gets each alert in Alertmanager's format.",
     alerts_main, alerts_help},
    {"debug", "bundle [--output FILE] [--address HOST:PORT]", "collects what a bug report needs from all nodes",
     "The archive has each node's status, settings, metrics, alerts, latest events and last crash report.\n"
     "It holds no secrets, and no keys or values of users.",
     debug_main, debug_help},
    {"why",
     "[slow | slower | changed [NAME] | failed] [--at TIME] [--span TIME] [--since TIME] [--json] [--address HOST:PORT]",
     "says why it was slow, what got slower, who changed something, and what failed",
     "Reads the record that each node keeps of the last 14 days. Without a subcommand, it does what\n"
     "'cairn why slow' does.",
     why_main, why_help},
    {"hot", "[--watch] [--json] [--address HOST:PORT]", "shows the busiest keys and partitions",
     "Covers all nodes over about the last ten seconds, and suggests a remedy for uneven load.", hot_main, hot_help},
    {"node",
     "list | ready | drain ID | undrain ID | decommission ID  [--force] [--wait | --no-wait] [--address HOST:PORT]",
     "lists, drains and removes nodes",
     "A change that would break a placement rule is refused, and the message names the rule.", node_main, node_help},
    {"settings", "[set NAME VALUE | reset NAME]  [--this-node] [--json] [--address HOST:PORT]",
     "shows and changes the settings that apply without a restart",
     "set stores a value for the whole cluster, and reset removes it. A node keeps a value of its own, from a flag or\n"
     "from --this-node. 'cairn help serve' explains the settings.",
     settings_main, settings_help},
    {"upgrade", "[hold | finish]  [--json] [--address HOST:PORT]",
     "shows the cluster's version, holds it during an upgrade, or lets it rise",
     "While the version is held, every node can go back to the older binary. A node that is started with\n"
     "CAIRN_HOLD_UPGRADE=yes holds it too. finish raises the version, which can't be undone.",
     upgrade_main, upgrade_help},
    {"rebalance", "--explain  [--json] [--address HOST:PORT]",
     "shows the moves that the cluster plans, with their cost and gain",
     "The cluster moves replicas and leaders automatically. This command only prints the plan.", rebalance_main,
     rebalance_help},
    {"moves", "[pause|resume [ID] | cancel ID | rate|min-rate BYTES]  [--json] [--address HOST:PORT]",
     "shows and controls the moves of replicas between nodes",
     "Without arguments, it lists each move with its progress, rate and time left. ID is a partition.\n"
     "Copying slows down when requests suffer, but not below min-rate.",
     moves_main, moves_help},
    {"locks", "[--json] [--address HOST:PORT]", "lists the transactions that hold locks, and who waits for whom",
     "Asks the leader of every partition. Each reports up to 1,000 locks. cairn top shows what a session\n"
     "is doing, and SELECT pg_terminate_backend(SESSION) ends it.",
     locks_main, locks_help},
    {"sizes", "[--project NAME] [--all] [--json] [--address HOST:PORT]",
     "shows the bytes of each project, and of its tables, indexes, topics and history",
     "The figures are estimates for one replica. Live data counts before compression, and history as it lies on disk.",
     sizes_main, sizes_help},
    {"recover", "[--explain | --log | --yes --lost ID,…] [--address HOST:PORT]",
     "resumes service after a majority of replicas is lost permanently",
     "Use it only if the lost nodes cannot be brought back. It shows which nodes do not answer, which "
     "replica each\n"
     "partition would continue from and what may be lost, and asks for confirmation. It cannot be undone.",
     recover_main, recover_help},
    {"table",
     "list | create NAME | show NAME | alter NAME | repartition NAME | drop NAME | tenants NAME | assign NAME TENANT … | "
     "unassign NAME TENANT … | salt NAME KEY | unsalt NAME KEY  [--OPTION VALUE …]",
     "creates, shows, alters and drops tables",
     "Redis clients choose a table with TABLE USE NAME, or with SELECT and the number given by --db.", table_main,
     table_help},
    {"partition", "split ID [--at SLOT] | split TABLE KEY | merge ID | unsplit ID | unmerge ID  [--address HOST:PORT]",
     "splits a partition, or merges a partition with the next one",
     "A split copies no data: the new partition starts on the same nodes.", partition_main, partition_help},
    {"backup",
     "schedule set --to PLACE --every TIME | schedule show | schedule remove | "
     "create --to PLACE | schedule --to PLACE --every TIME | archive --to PLACE | end-archive | list | verify [NAME] | "
     "restore [NAME] [--at TIME] --from PLACE | abandon | forget NAME | dismiss | expect AGE",
     "backs up a whole cluster as it was at one moment, and restores it",
     "A backup runs while the cluster serves, and can be restored into a cluster of any size.", backup_main,
     backup_help},
    {"standby", "start --from PLACE | show | demote | promote",
     "keeps a second cluster a second or two behind this one, and switches to it",
     "A standby serves reads, and refuses writes. promote leaves a mark in the place that makes the old primary read-only.\n"
     "For a planned switch, which loses nothing, demote the primary first.",
     standby_main, standby_help},
    {"cold", "set --to PLACE | show | remove", "names the S3 store that old files and old records of topics move to",
     "A bucket's lifecycle transitions, and a topic's remote.storage.enable, say what moves. It reads as before.",
     cold_main, cold_help},
    {"checkpoint", "[list]  [--address HOST:PORT]", "makes or lists checkpoints, which are copies of one node",
     "A checkpoint is a directory of hard links in DATA/checkpoints/. Copy it to other storage to "
     "keep it safe.",
     checkpoint_main, checkpoint_help},
    {"restore", "--from CHECKPOINT --data DIR",
     "makes a new cluster's data directory from a checkpoint; for a backup, see 'cairn backup restore'",
     "Reads and checks every row. The new cluster has one node and its own id; other nodes can then join it.",
     restore_main, restore_help},
    {"project",
     "list | create NAME | credentials NAME | enter NAME | leave NAME | drop NAME | undo NAME | share NAME … | drop-share NAME",
     "gives each application its own names, users and limits",
     "'create' prints an environment file with the URLs and keys for every protocol. They are shown once:\n"
     "'credentials' replaces them. 'enter' prints such a file with a login of your own, for an hour or until 'leave'.\n"
     "Only the cluster's administrators can use this command.",
     project_main, project_help},
    {"user",
     "list | whoami | create NAME | create-role NAME | drop NAME | password NAME | grant NAME … | revoke NAME … | "
     "key NAME | drop-key NAME KEY | cluster-key",
     "manages users, roles, grants and access keys",
     "The first user locks the cluster, and must have --role admin. A grant is a role, or read, write or admin on one\n"
     "table, database or bucket. 'key' makes an access key for S3 and a bearer token for HTTP, and shows them once.",
     user_main, user_help},
    {"cert", "HOST[,NAME …] … | --user NAME  [--dir DIR] [--days N]",
     "makes a certificate authority, and certificates of nodes and users",
     "Each argument is one node: the host names and IP addresses by which clients reach it. The node's files go to\n"
     "DIR/HOST. Run it again to add a node or to renew a certificate; a running node notices new files by itself.",
     cert_main, cert_help},
    {"query", "[--address HOST:PORT] COMMAND [ARGUMENT …]", "sends one Redis command and prints its reply", NULL,
     query_main, query_help},
    {"sql", "[--address HOST:PORT] [--database NAME] [--csv | --json] [STATEMENT]",
     "runs SQL, or is a SQL shell at a terminal", NULL, sql_main, sql_help},
    {"check", "[NAME] [--database NAME] [--json] [--address HOST:PORT]",
     "compares indexes and constraints with the rows, and names what to rebuild",
     "Covers the tables of SQL, CQL and DynamoDB and the collections of MongoDB, or only the one that is named. It reads\n"
     "snapshots and holds up no writer. The exit code is 1 if it finds a problem or can't check everything.",
     check_main, check_help},
    {"top", "[--watch] [--address HOST:PORT]", "shows the busy SQL sessions of all nodes, and the costliest statements",
     "Only an administrator sees those of other users. The cluster's administrator sees those of all projects.",
     top_main, top_help},
    {"advise", "[indexes | capacity] [--database NAME] [--address HOST:PORT]",
     "says which index would help, which is unused, and whether another node would help",
     "It changes nothing. Advice on indexes takes an administrator of the database, and that on capacity the role monitor.",
     advise_main, advise_help},
    {"undo", "[NAME] [--database NAME] [--kind KIND] [--as NAME] [--address HOST:PORT]",
     "lists the tables, collections and databases that were dropped or truncated, or brings one back",
     "It reaches as far back as the database's retention, which SELECT cairn.set_retention('1 hour') sets.", undo_main,
     undo_help},
    {"branch", "create NAME | list | reset NAME | diff NAME | drop NAME | draft-mask [--address HOST:PORT] …",
     "makes writable copies of a project, with all its data as of one moment",
     "A branch is a project of its own, and create prints its environment file. It takes an administrator of the parent.",
     branch_main, branch_help},
    {"import", "SOURCE [--check | --cutover | --abandon] …",
     "moves a live PostgreSQL, Redis or MongoDB database into Cairn",
     "SOURCE is postgres://USER@HOST/DATABASE, redis://HOST, rediss://HOST, an RDB file, or mongodb://HOST.\n"
     "Lists what Cairn would refuse, copies the data, and follows the source's changes. It can be interrupted and run\n"
     "again. The source's password may be in PGPASSWORD or REDISCLI_AUTH. A project's login imports into that project.",
     import_main, import_help},
    {"load", "FILE|- [--key COLUMN] [--table NAME] [--prefix TEXT] [--sql TABLE] …",
     "loads a CSV, TSV, JSON, JSON Lines, Parquet or deb822 file",
     "Stores each record as a hash, or with --sql as a row of an SQL table. The format and gzip or zstd compression\n"
     "are detected. Text is UTF-8, unless a byte-order mark or --encoding says otherwise. A hash replaces whatever its key\n"
     "held. With --key the last record of a key wins; without it, a key that repeats is an error.",
     load_main, load_help},
    {"fs", "ls [PATH …] | cp SOURCE … TARGET | cat PATH … | rm PATH … | mv PATH TARGET | du [PATH …]  [--recursive]",
     "lists, copies, prints, removes, moves and measures files",
     "A path is /BUCKET/NAME. In cp, a path in the cluster begins with cairn: and any other is local; - is standard input.",
     fs_main, fs_help},
    {"bucket", "create NAME [--replicas N | --erasure K+M] | alter NAME | list | show NAME | drop NAME [--force]",
     "creates, lists, shows and drops buckets of files", NULL, bucket_main, bucket_help},
    {"topic", "list | create NAME [SETTING=VALUE …] [--partitions N] [--address HOST:PORT] …",
     "lists and creates Kafka topics", NULL, topic_main, topic_help},
    {"job",
     "mapreduce --input PATH --output PATH --mapper COMMAND … | sql STATEMENTS | run FILE | list | show ID | logs ID | cancel ID | forget ID | pause ID | resume ID | replace ID FILE",
     "runs MapReduce jobs, SQL jobs and topologies, and follows them",
     "The programs keep the contract of Hadoop Streaming. They run on the nodes that were started with --job-programs.",
     job_main, job_help},
    {"bench", "[--address HOST:PORT,…] [--clients N] [--rate R] …", "measures throughput and latency",
     "By default, each connection keeps --pipeline requests in flight (a closed loop). With --rate, "
     "requests start\n"
     "on a fixed schedule (an open loop), and latency counts from the time at which each was due.",
     bench_main, bench_help},
    {"sim", "[--seed S] [--seeds N] [--seconds T] [--nodes N] …",
     "runs simulated clusters under faults and checks the results", NULL, sim_main, sim_help},
    {"demo", "cap | async | distance | regions", "shows how tables behave on a cut or slow network",
     "Sends real commands to simulated nodes, and writes no files.", demo_main, NULL},
    {"version", "", "prints the version", NULL, version_main, version_help},
    {"help", "[COMMAND [SUBCOMMAND]]", "prints this list, or the help of a command", NULL, help_main, NULL},
};

/* The order of `cairn help`. Each command is in one group. */
static const struct {
    const char *title, *names[10];
} groups[] = {
    {"Get started", {"local", "run", "project", "sql", "import", "status"}},
    {"Work with data", {"query", "table", "load", "fs", "bucket", "topic", "job", "branch"}},
    {"Set up a cluster", {"serve", "init", "cert", "user", "settings", "upgrade"}},
    {"Find out what is wrong", {"alerts", "why", "advise", "top", "hot", "locks", "sizes", "check", "debug"}},
    {"Add and remove nodes, and move data", {"node", "moves", "rebalance", "partition", "cold"}},
    {"Back up and recover", {"backup", "standby", "undo", "checkpoint", "restore", "recover"}},
    {"Learn about Cairn", {"demo", "sim", "bench", "version", "help"}},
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

static int help_main(int argc, char **argv)
{
    if (argc > 1) {
        const struct cli_command *c = find(argv[1]);
        if (c == NULL) return unknown(argv[1]);
        cli_help(c, argc - 2, argv + 2);
        return EXIT_OK;
    }
    printf("cairn %s: a distributed data system in one binary\n", CAIRN_VERSION);
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_COUNT(groups); i++) {
        printf("\n%s:\n", groups[i].title);
        for (const char *const *name = groups[i].names; *name != NULL; name++, count++)
            printf("  cairn %-10s %s\n", *name, find(*name)->summary);
    }
    ASSERT(count == ARRAY_COUNT(commands));
    printf(
        "\n'cairn help COMMAND' says more. To try it: cairn local --nodes 3, and then cairn sql in another terminal.\n");
    return EXIT_OK;
}

int main(int argc, char **argv)
{
    prctl(PR_SET_NAME, "cairn"); /* also for nodes that cairn local starts */
    sql_register_built_ins(cql_functions);
#ifdef CAIRN_MUTATIONS
    mutation_set(getenv("CAIRN_PLANTED_BUG"));
#endif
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
        cli_help(c, argc - 2, argv + 2);
        return EXIT_OK;
    }
    int code = c->run(argc - 1, argv + 1);
    cli_result_end();
    if (fflush(stdout) != 0 && code == EXIT_OK) {
        cli_error("what it printed could not be written: is the disk full, or the reader gone?");
        code = EXIT_FAILED;
    }
    return code;
}
