/* serve.c - cairn serve: one node of a cluster, as a process.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The main thread runs shard 0, one further thread each other shard. A node that can't go on ends the process at once:
 * what it acknowledged is on disk, and its successors do not wait for its farewell. */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/diag.h"
#include "base/latency.h"
#include "base/mem.h"
#include "base/release.h"
#include "base/units.h"
#include "cli/cli.h"
#include "cli/start/key_file.h"
#include "cli/text_file.h"
#include "data/access/token_users.h"
#include "env/crash.h"
#include "env/descriptors.h"
#include "env/real.h"
#include "node/address_file.h"
#include "node/certificates.h"
#include "node/near_setting.h"
#include "node/settings.h"

#define STOP_NS            (20 * NS_PER_S)   /* an orderly stop takes no longer, after stop-grace */
#define TWICE_NS           (500 * NS_PER_MS) /* one wish may come twice: from a terminal and a script, from timeout(1) */
/* One for each partition of a new default table. More would begin empty, and each costs memory, flushes at start, and heartbeats with
 * the stores of other nodes. */
#define STORES_DEFAULT_MAX 16
#define BALLAST_BYTES      ((uint64_t)8 << 20)

struct serve {
    struct settings settings;
    struct env *env;
    struct env_loop **loops;
    struct env_thread **threads;
    struct node *node;
    struct address_file_writer *addresses; /* NULL until the directory may be written to */
    struct env_timer stop_timer;
    uint64_t started_ns;
    uint64_t stop_ns; /* when it was told to stop; 0: it was not */
};

void serve_help(void)
{
    const struct setting *row;
    struct settings defaults;
    settings_default(&defaults);
    printf("Settings (a flag --name VALUE wins over CAIRN_NAME in the environment, that over 'name = value' in "
           "--config FILE):\n");
    for (size_t at = 0; setting_each(&at, &row);) {
        char left[64], value[400];
        setting_show(row, &defaults, value, sizeof value);
        bool unset = value[0] == 0 || (row->type >= SETTING_NUMBER && setting_number(row, &defaults) < row->min);
        if (row->offset == offsetof(struct settings, advertise)) snprintf(value, sizeof value, "the one it listens on");
        else if (row->offset == offsetof(struct settings, shards))
            snprintf(value, sizeof value, "the cores, %u here", cli_cores());
        else if (unset && row->unset != NULL) snprintf(value, sizeof value, "%s", row->unset);
        snprintf(left, sizeof left, "--%s %s", row->name, row->argument != NULL ? row->argument : "");
        printf("  %-28s %s [%s]%s\n", left, row->help, value,
               row->runtime ? " (at run time: CONFIG SET, cairn settings)" : "");
    }
}

/* ---- settings ---- */

static enum status read_file(struct settings *s, struct error *err)
{
    struct buf text = {0};
    struct stat is;
    if (stat(s->config, &is) == 0 && !S_ISREG(is.st_mode))
        return error_set(err, ST_INVALID, "--config: '%s' is not a file", s->config);
    enum status st = text_file_read_unchecked(s->config, SETTINGS_FILE_MAX, &text, err);
    if (st == ST_TOO_LARGE)
        st = error_set(err, ST_INVALID, "'%s' is larger than %u KiB: it is not a file of settings", s->config,
                       SETTINGS_FILE_MAX >> 10);
    if (st == ST_OK) st = settings_file(s, buf_view(&text), s->config, err);
    buf_deinit(&text);
    return st;
}

/* Replaces a leading "~" or "~user", which no shell does for a file, a variable or --name=value. */
static enum status expand_home(char *path, size_t max, struct error *err)
{
    char user[64], expanded[4096];
    if (path[0] != '~' || access(path, F_OK) == 0) return ST_OK;
    const char *rest = strchrnul(path, '/');
    snprintf(user, sizeof user, "%.*s", (int)(rest - path - 1), path + 1);
    const char *home = user[0] == 0 ? getenv("HOME") : NULL;
    if (home == NULL || home[0] == 0) {
        const struct passwd *account = user[0] == 0 ? getpwuid(geteuid()) : getpwnam(user);
        if (account == NULL) return error_set(err, ST_INVALID, "'%s': there is no such home directory", path);
        home = account->pw_dir;
    }
    if ((size_t)snprintf(expanded, sizeof expanded, "%s%s", home, rest) >= max)
        return error_set(err, ST_INVALID, "'%s': the full path is longer than %zu bytes", path, max - 1);
    snprintf(path, max, "%s", expanded);
    return ST_OK;
}

/* Earlier releases took quotes and "~" literally. A directory that they created under such a name stays in use:
 * otherwise the node would found a new, empty cluster. */
static enum status resolve_data_directory(struct settings *s, struct error *err)
{
    if (s->dir_as_written[0] != 0 && access(s->dir_as_written, F_OK) == 0) {
        snprintf(s->dir, sizeof s->dir, "%s", s->dir_as_written);
        return ST_OK;
    }
    if ((s->dir[0] == '"' || s->dir[0] == '\'') && access(s->dir, F_OK) != 0)
        return error_set(err, ST_INVALID, "data: %s begins with a quote: close it in a file, and remove it elsewhere",
                         s->dir);
    return expand_home(s->dir, sizeof s->dir, err);
}

/* The file may be a pipe, and may end with a line break. */
static enum status read_cluster_key(struct settings *s, struct error *err)
{
    if (s->cluster_key[0] != 0) return error_set(err, ST_INVALID, "give --cluster-key or --cluster-key-file, not both");
    enum status st = expand_home(s->cluster_key_file, sizeof s->cluster_key_file, err);
    if (st != ST_OK) return st;
    struct buf text = {0};
    st = text_file_read(s->cluster_key_file, SETTINGS_FILE_MAX, &text, err);
    while (text.n > 0 && isspace(text.p[text.n - 1])) text.n--;
    if (st == ST_OK && text.n == MESH_KEY_BYTES)
        snprintf(s->cluster_key, sizeof s->cluster_key, "%.*s", (int)text.n, (const char *)text.p);
    buf_deinit(&text);
    if (st == ST_IO) return error_prefix(err, ST_INVALID, "--cluster-key-file: ");
    if (strlen(s->cluster_key) == MESH_KEY_BYTES) return ST_OK;
    return error_set(err, ST_INVALID, "--cluster-key-file: '%s' must hold only what 'cairn user cluster-key' prints",
                     s->cluster_key_file);
}

/* Every account of the machine can read a process's arguments. */
static void hide_cluster_key(int argc, char **argv, const char *key)
{
    for (int i = 1; key[0] != 0 && i < argc; i++) {
        char *found = strstr(argv[i], key);
        if (found != NULL) memset(found, '*', strlen(key));
    }
}

static enum status open_token_keys(struct settings *s, struct error *err)
{
    enum status st = expand_home(s->token_keys, sizeof s->token_keys, err);
    if (st == ST_OK) st = watched_file_open(s->token_keys, token_keys_check, &s->logins.token_keys, err);
    return st == ST_OK ? st : error_prefix(err, st, "--token-keys: ");
}

static enum status open_token_users(struct settings *s, struct error *err)
{
    enum status st = expand_home(s->token_users, sizeof s->token_users, err);
    if (st == ST_OK) st = watched_file_open(s->token_users, token_users_check, &s->logins.token_users, err);
    return st == ST_OK ? st : error_prefix(err, st, "--token-users: ");
}

static enum status open_public_tls(struct settings *s, struct error *err)
{
    struct tls_context *public;
    enum status st = expand_home(s->public_tls, sizeof s->public_tls, err);
    if (st == ST_OK) st = tls_context_open(s->public_tls, TLS_PUBLIC, &public, err);
    if (st != ST_OK) return error_prefix(err, st, "--public-tls: ");
    tls_context_add_public(s->node.tls, public);
    return ST_OK;
}

static void close_credentials(struct settings *s)
{
    tls_context_close(s->node.tls);
    watched_file_close(s->logins.token_keys);
    watched_file_close(s->logins.token_users);
}

/* An empty directory can't tell a first start from a lost disk, but a file on another disk can. If the node could not create that
 * file, the next start could not tell either. */
static bool may_have_started_before(const struct settings *s)
{
    char folder[sizeof s->first_start_file];
    memcpy(folder, s->first_start_file, sizeof folder);
    return folder[0] != 0 && (access(s->first_start_file, F_OK) == 0 || access(dirname(folder), W_OK) != 0);
}

static void note_first_start(const struct settings *s)
{
    const char *path = s->first_start_file;
    if (path[0] == 0 || access(path, F_OK) == 0) return;
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || fsync(fd) != 0)
        diag(DIAG_WARN, "serve.first_start_not_noted file=\"%s\" why=\"%s\"", path, strerror(errno));
    if (fd >= 0) close(fd);
}

/* File, environment, flags, the later winning; the first look is only for --config. */
static enum status read_settings(struct env *env, int argc, char **argv, struct settings *s, struct error *err)
{
    settings_default(s);
    enum status st = settings_environment(s, environ, err);
    if (st == ST_OK) st = settings_flags(s, argc - 1, argv + 1, err);
    if (st == ST_OK && s->config[0] != 0) {
        char config[sizeof s->config];
        memcpy(config, s->config, sizeof config);
        settings_default(s);
        memcpy(s->config, config, sizeof config);
        st = expand_home(s->config, sizeof s->config, err);
        if (st == ST_OK) st = read_file(s, err);
        if (st == ST_OK) st = settings_environment(s, environ, err);
        if (st == ST_OK) st = settings_flags(s, argc - 1, argv + 1, err);
    }
    if (st == ST_OK) st = settings_refuse_near_misses(s, environ, err);
    if (st == ST_OK) st = resolve_data_directory(s, err);
    if (st == ST_OK && s->cluster_key_file[0] != 0) st = read_cluster_key(s, err);
    if (st == ST_OK) st = settings_check(s, err);
    if (st == ST_OK) st = expand_home(s->first_start_file, sizeof s->first_start_file, err);
    if (st == ST_OK && may_have_started_before(s)) s->node.awaits_init = true;
    if (st == ST_OK) hide_cluster_key(argc, argv, s->cluster_key);
    if (st == ST_OK) st = expand_home(s->tls, sizeof s->tls, err);
    if (st == ST_OK && s->tls[0] != 0) st = tls_context_open(s->tls, TLS_NODE, &s->node.tls, err);
    if (st == ST_OK && s->public_tls[0] != 0) st = open_public_tls(s, err);
    if (st == ST_OK && s->token_keys[0] != 0) st = open_token_keys(s, err);
    if (st == ST_OK && s->token_users[0] != 0) st = open_token_users(s, err);
    if (st != ST_OK) close_credentials(s);
    return st;
}

/* ---- the process ---- */

/* Raises the limit on open files, and divides it (env/descriptors.h). */
static enum status budget_descriptors(const struct settings *s, struct error *err)
{
    enum {
        PROCESS_OPEN = 8,
        SHARD_OPEN = 7,    /* its event loop and its listener */
        STORE_OPEN = 7,    /* an empty engine, and a log of two segments */
        STORE_OPENING = 4, /* more, for a moment, while all stores start side by side */
        STORE_GROWTH = 20, /* a full log, and the engine's first files */
        STORE_RESERVE = 8, /* for what a store opens before clients have been closed */
        WORK_RESERVE = 32,
        USUAL_LIMIT = 1024,
    };
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return ST_OK;
    limit.rlim_cur = limit.rlim_max;
    if (setrlimit(RLIMIT_NOFILE, &limit) != 0) getrlimit(RLIMIT_NOFILE, &limit);
    size_t allowed = limit.rlim_cur, stores = s->node.stores;
    size_t at_start = PROCESS_OPEN + SHARD_OPEN * (size_t)s->shards + STORE_OPEN * stores;
    size_t to_work = at_start + (STORE_GROWTH + STORE_RESERVE) * stores + WORK_RESERVE;
    /* With the usual limit, a machine with very many cores starts if it can at all, and has smaller reserves. */
    if (allowed < MAX(at_start + STORE_OPENING * stores, MIN(to_work, (size_t)USUAL_LIMIT)))
        return error_set(err, ST_INVALID,
                         "the limit on open files is %zu, and %u shards with %zu stores need at least %zu: raise "
                         "'ulimit -n' (LimitNOFILE of systemd), or lower --shards",
                         allowed, s->shards, stores, to_work);
    size_t grown = at_start + s->shards + STORE_GROWTH * stores; /* libuv keeps one more for a loop with sockets */
    size_t reserve_max = (allowed - MIN(allowed, grown)) / 3;
    descriptors_reserve(MIN(STORE_RESERVE * stores, reserve_max), MIN((size_t)WORK_RESERVE, reserve_max));
    size_t wanted = s->node.clients_max + s->node.clients_max / 4 + 1024;
    if (allowed < wanted)
        diag(DIAG_WARN,
             "serve.few_files limit=%zu wanted=%zu text=\"fewer than --clients-max can connect: raise 'ulimit -n'\"",
             allowed, wanted);
    return ST_OK;
}

/* The data directory holds all rows and the secrets of access keys. New files are private by the umask, and closing the
 * directory covers those that exist. A directory with the sticky bit, such as /tmp, is not the node's own. */
static void make_data_private(const char *dir)
{
    struct stat is;
    umask(077);
    if (stat(dir, &is) != 0 || !S_ISDIR(is.st_mode) || (is.st_mode & 077) == 0) return;
    if ((is.st_mode & S_ISVTX) != 0 || chmod(dir, is.st_mode & 07700) != 0)
        diag(DIAG_WARN, "serve.open_directory dir=\"%s\" text=\"other accounts can enter the data directory\"", dir);
}

static enum status open_encryption(struct env *env, struct settings *s, struct error *err)
{
    struct key_file keys;
    enum status st = expand_home(s->encryption_key_file, sizeof s->encryption_key_file, err);
    if (st == ST_OK) st = key_file_read(s->encryption_key_file, &keys, err);
    if (st == ST_OK) st = encryption_open_node(env, s->dir, &keys, err);
    cipher_erase(&keys, sizeof keys);
    return st;
}

static uint64_t free_bytes(const char *dir)
{
    struct statvfs disk;
    return statvfs(dir, &disk) == 0 ? (uint64_t)disk.f_bavail * disk.f_frsize : UINT64_MAX;
}

/* A start writes a few small files. The ballast holds room for them, so that a node whose disk has filled up can start, and
 * take the deletes that free it. */
static void drop_ballast_if_needed(const char *dir)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/ballast", dir);
    if (free_bytes(dir) < BALLAST_BYTES && unlink(path) == 0) diag(DIAG_WARN, "serve.ballast_dropped dir=\"%s\"", dir);
}

/* A node without ballast runs as well, so a failure is ignored. */
static void make_ballast(const char *dir)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/ballast", dir);
    int fd = free_bytes(dir) > 4 * BALLAST_BYTES ? open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (fd < 0) return;
    if (fallocate(fd, 0, 0, BALLAST_BYTES) != 0) unlink(path);
    close(fd);
}

/* `cairn local` names itself, so that its nodes end with it even if it is killed. */
static void follow_parent(void)
{
    const char *text = getenv("CAIRN_FOLLOW_PARENT");
    uint64_t pid;
    if (text == NULL || !parse_number(text, &pid)) return;
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if ((uint64_t)getppid() != pid) raise(SIGTERM); /* it has ended before this could be asked for */
}

static void on_writes_directory(void *ctx)
{
    struct serve *s = ctx;
    make_ballast(s->settings.dir);
    s->addresses = address_file_writer_new(s->loops[0], s->settings.dir);
}

static void on_ready(void *ctx)
{
    struct serve *s = ctx;
    const char *listen = s->settings.listen;
    char address[300];
    note_first_start(&s->settings);
    snprintf(address, sizeof address, "%.*s:%u", (int)(strrchr(listen, ':') - listen), listen, node_port(s->node));
    printf("cairn %s: node %llu is ready on %s after %llu ms; data in %s, %u shards. Connect: redis-cli -p %u, or "
           "cairn status "
           "--address %s\n",
           CAIRN_VERSION, (unsigned long long)node_id(s->node), address,
           (unsigned long long)((env_now_ns(s->env) - s->started_ns) / NS_PER_MS), s->settings.dir, s->settings.shards,
           node_port(s->node), address);
    fflush(stdout);
}

static void on_failed(void *ctx, enum status st, const char *text)
{
    (void)ctx;
    cli_error("the node can't go on (%s): %s", status_name(st), text);
    _exit(EXIT_FAILED);
}

static void on_stopped(void *ctx)
{
    struct serve *s = ctx;
    env_timer_stop(&s->stop_timer);
    for (uint16_t i = 0; i < s->settings.shards; i++) env_real_loop_stop(s->loops[i]);
}

static void on_stop_timer(struct env_timer *timer)
{
    const struct serve *s = CONTAINER_OF(timer, struct serve, stop_timer);
    cli_error("the node did not stop within %llu s: ending the process. What was acknowledged is on disk",
              (unsigned long long)((s->settings.node.stop_grace_ns + STOP_NS) / NS_PER_S));
    _exit(EXIT_FAILED);
}

static void on_signal(void *ctx, int sig)
{
    struct serve *s = ctx;
    uint64_t now_ns = env_now_ns(s->env);
    if (s->stop_ns != 0) {
        if (now_ns < s->stop_ns + TWICE_NS) return;
        cli_error("second signal: ending the process without an orderly stop. What was acknowledged is on disk");
        _exit(128 + sig);
    }
    s->stop_ns = now_ns;
    env_timer_start(&s->stop_timer, s->settings.node.stop_grace_ns + STOP_NS);
    node_stop(s->node);
}

static void run_loop(void *arg) { env_real_loop_run(arg); }

static void run(struct serve *s)
{
    uint16_t count = s->settings.shards;
    s->threads = mem_zalloc(count * sizeof(struct env_thread *));
    for (uint16_t i = 1; i < count; i++) {
        char name[24];
        snprintf(name, sizeof name, "shard-%u", i);
        s->threads[i] = env_real_thread_new(name, run_loop, s->loops[i]);
    }
    env_real_loop_run(s->loops[0]);
    for (uint16_t i = 1; i < count; i++) env_real_thread_join(s->threads[i]);
    mem_free(s->threads);
}

int serve_main(int argc, char **argv)
{
    struct serve s = {.env = env_real_new()};
    struct error err = {0};
    follow_parent();
    s.started_ns = env_now_ns(s.env);
    if (read_settings(s.env, argc, argv, &s.settings, &err) != ST_OK) {
        cli_error("%s", err.text);
        env_real_free(s.env);
        return EXIT_USAGE;
    }
    if (s.settings.shards == 0) s.settings.shards = (uint16_t)MIN(cli_cores(), 256u);
    if (s.settings.node.stores == 0) s.settings.node.stores = MIN(s.settings.shards, STORES_DEFAULT_MAX);
    env_real_diag_stderr(s.settings.node.log_level);
    crash_install(s.settings.dir);
    latency_log_slow_requests();
    if (budget_descriptors(&s.settings, &err) != ST_OK) {
        cli_error("can't start: %s", err.text);
        close_credentials(&s.settings);
        env_real_free(s.env);
        return EXIT_FAILED;
    }
    make_data_private(s.settings.dir);
    drop_ballast_if_needed(s.settings.dir);
    uint16_t count = s.settings.shards;
    s.loops = mem_zalloc(count * sizeof(struct env_loop *));
    for (uint16_t i = 0; i < count; i++) {
        s.loops[i] = env_real_loop_new(s.env);
        env_real_loop_poll(s.loops[i], s.settings.node.idle_poll_ns);
    }
    env_timer_init(s.loops[0], &s.stop_timer, on_stop_timer);
    s.settings.node.alerts = true;
    s.settings.node.loop_busy_permille = env_real_loop_busy_permille;
    s.settings.node.writes_directory = on_writes_directory;
    s.settings.node.ready = on_ready;
    s.settings.node.failed = on_failed;
    s.settings.node.stopped = on_stopped;
    s.settings.node.ctx = &s;
    struct tls_context *tls = s.settings.node.tls;
    tls_use_for_connections(tls);
    struct certificate_watch *certificates = certificate_watch_new(s.loops[0], tls, &s.settings.logins);
    struct env_audit_file *audit = NULL;
    enum status st = open_encryption(s.env, &s.settings, &err);
    if (st == ST_OK && s.settings.audit_log[0] != 0) st = env_real_audit_open(s.settings.audit_log, &audit, &err);
    if (st == ST_OK) address_file_read(s.env, s.settings.dir);
    if (st == ST_OK) st = node_start(s.env, s.loops, count, &s.settings.node, &s.node, &err);
    if (st == ST_OK) {
        env_real_on_signal(s.loops[0], on_signal, &s);
        run(&s);
        address_file_writer_stop(s.addresses);
        node_free(s.node);
    } else {
        cli_error("can't start: %s%s", err.text,
                  strstr(err.text, "listen on") != NULL && st == ST_BUSY
                      ? ": another process listens there; stop it, or give another address with --listen"
                      : "");
    }
    env_real_audit_close(audit);
    certificate_watch_stop(certificates);
    for (uint16_t i = 0; i < count; i++) env_real_loop_free(s.loops[i]);
    certificate_watch_free(certificates);
    address_file_writer_free(s.addresses);
    tls_use_for_connections(NULL);
    close_credentials(&s.settings);
    mem_free(s.loops);
    env_real_free(s.env);
    return st == ST_OK ? EXIT_OK : EXIT_FAILED;
}
