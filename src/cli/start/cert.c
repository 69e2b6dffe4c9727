/* cert.c - cairn cert: makes a certificate authority and the certificates of nodes and users.
 * SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/result.h"
#include "data/access/project.h"
#include "env/real.h"
#include "env/tls.h"

#define AUTHORITY_KEY_FILE "ca.key"
enum { AUTHORITY_DAYS = 3650, NODES_MAX = 1024, HOSTS_MAX = 64, PATH_BYTES = 1024 };

static const char *directory = "certs", *user;
static uint64_t days = 825;

static const struct cli_option option_table[] = {
    {"dir", CLI_TEXT, &directory, "DIR", "where the authority is, or is made [certs]"},
    {"user", CLI_TEXT, &user, "NAME", "makes this user's certificate, in DIR/users/NAME"},
    {"days", CLI_NUMBER, &days, "N", "how long the certificates are valid [825]", 1, AUTHORITY_DAYS},
    CLI_JSON_OPTION,
};

void cert_help(void) { cli_options_help(option_table, ARRAY_COUNT(option_table)); }

static enum status file_error(const char *path, struct error *err)
{
    return error_set(err, ST_IO, "'%s': %s", path, strerror(errno));
}

static enum status load(const char *name, struct buf *out, struct error *err)
{
    char path[PATH_BYTES], piece[4096];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return errno == ENOENT ? ST_NOT_FOUND : file_error(path, err);
    ssize_t n = 0;
    while (out->n < (1u << 20) && (n = read(fd, piece, sizeof piece)) > 0) buf_put(out, piece, (size_t)n);
    enum status st = n < 0 ? file_error(path, err) : ST_OK;
    close(fd);
    return st;
}

/* By a rename, because a running node may read the file at any moment. */
static enum status save(const char *folder, const char *name, const struct buf *text, mode_t mode, struct error *err)
{
    char path[PATH_BYTES], temporary[PATH_BYTES + 8];
    snprintf(path, sizeof path, "%s/%s", folder, name);
    snprintf(temporary, sizeof temporary, "%s.XXXXXX", path);
    int fd = mkstemp(temporary);
    if (fd < 0) return file_error(path, err);
    bool saved = fchmod(fd, mode) == 0 && write(fd, text->p, text->n) == (ssize_t)text->n && fsync(fd) == 0 &&
                 rename(temporary, path) == 0;
    enum status st = saved ? ST_OK : file_error(path, err);
    if (!saved) unlink(temporary);
    close(fd);
    return st;
}

static enum status find_or_make_authority(bool may_make, struct tls_identity *out, struct error *err)
{
    enum status certificate = load(TLS_AUTHORITY_FILE, &out->certificate, err);
    enum status key = load(AUTHORITY_KEY_FILE, &out->key, err);
    if (certificate == ST_IO || key == ST_IO) return ST_IO;
    if (certificate != key)
        return error_set(err, ST_INVALID, "'%s' has only one of " TLS_AUTHORITY_FILE " and " AUTHORITY_KEY_FILE,
                         directory);
    if (certificate == ST_OK) return ST_OK;
    if (!may_make)
        return error_set(err, ST_INVALID,
                         "'%s' holds no authority: give the --dir in which the nodes' certificates were made",
                         directory);
    enum status st = tls_make_authority(AUTHORITY_DAYS, out, err);
    if (st == ST_OK) st = save(directory, AUTHORITY_KEY_FILE, &out->key, 0600, err);
    if (st == ST_OK) st = save(directory, TLS_AUTHORITY_FILE, &out->certificate, 0644, err);
    if (st == ST_OK)
        cli_say("made the authority in %s: give " TLS_AUTHORITY_FILE " to clients, and keep " AUTHORITY_KEY_FILE
                " secret\n",
                directory);
    if (st == ST_OK) CLI_RESULT(FIELD("new_authority", directory));
    return st;
}

static enum status save_identity(struct env *env, const char *folder, const struct tls_identity *authority,
                                 const struct tls_identity *identity, struct error *err)
{
    enum status st = env_dir_create(env, folder, err);
    if (st == ST_OK) st = save(folder, TLS_AUTHORITY_FILE, &authority->certificate, 0644, err);
    if (st == ST_OK) st = save(folder, TLS_KEY_FILE, &identity->key, 0600, err);
    return st == ST_OK ? save(folder, TLS_CERTIFICATE_FILE, &identity->certificate, 0644, err) : st;
}

/* By the rules of the cluster's users. The name is also that of a directory. */
static enum status check_user_name(struct error *err)
{
    struct policy policy = {0};
    char role[sizeof((struct tls_user){0}).name];
    const char *mark = strchr(user, PROJECT_MARK);
    snprintf(role, sizeof role, "%.*s", (int)(mark != NULL ? (size_t)(mark - user) : strlen(user)), user);
    enum status st = policy_apply(&policy, &(struct policy_change){POLICY_CREATE_ROLE, role}, 1, err);
    policy_deinit(&policy);
    if (st == ST_OK && mark != NULL) st = project_check_name(mark + 1, err);
    if (st == ST_OK && strlen(user) >= sizeof role)
        st = error_set(err, ST_INVALID, "a certificate has room for a name of %zu characters", sizeof role - 1);
    return st == ST_OK && user[strspn(user, ".")] == 0 ? error_set(err, ST_INVALID, "a name needs more than dots") : st;
}

static enum status make_user(struct env *env, const struct tls_identity *authority, struct error *err)
{
    char folder[PATH_BYTES - 32];
    struct tls_identity identity = {0};
    snprintf(folder, sizeof folder, "%s/users/%s", directory, user);
    enum status st = tls_make_user(authority, user, (unsigned)days, &identity, err);
    if (st == ST_OK) st = save_identity(env, folder, authority, &identity, err);
    buf_put_bytes(&identity.key, buf_view(&identity.certificate)); /* MongoDB's clients want both in one file */
    if (st == ST_OK) st = save(folder, "tls.pem", &identity.key, 0600, err);
    if (st == ST_OK)
        cli_say("made the certificate of the user %s: --tls %s logs in at nodes that have --certificate-logins\n", user,
                folder);
    if (st == ST_OK) CLI_RESULT_ITEM("certificates", FIELD("user", user), FIELD("directory", folder));
    buf_deinit(&identity.certificate);
    buf_deinit(&identity.key);
    return st;
}

/* names: "host,alias,10.0.0.1"; it is cut up. */
static enum status make_node(struct env *env, const struct tls_identity *authority, char *names, struct error *err)
{
    static const char *const local_names[] = {"localhost", "127.0.0.1", "::1"};
    const char *hosts[HOSTS_MAX + ARRAY_COUNT(local_names)];
    size_t count = 0;
    do {
        if (count == HOSTS_MAX) return error_set(err, ST_INVALID, "a node has at most %d names", HOSTS_MAX);
        hosts[count++] = strsep(&names, ",");
    } while (names != NULL);
    for (size_t i = 0; i < ARRAY_COUNT(local_names); i++) hosts[count++] = local_names[i];
    char folder[PATH_BYTES - 32];
    struct tls_identity node = {0};
    enum status st = tls_make_node(authority, hosts, count, (unsigned)days, &node, err);
    snprintf(folder, sizeof folder, "%s/%s", directory, hosts[0]);
    if (st == ST_OK) st = save_identity(env, folder, authority, &node, err);
    if (st == ST_OK) cli_say("made the certificate of %s: start that node with --tls %s\n", hosts[0], folder);
    if (st == ST_OK) CLI_RESULT_ITEM("certificates", FIELD("host", hosts[0]), FIELD("directory", folder));
    buf_deinit(&node.certificate);
    buf_deinit(&node.key);
    return st;
}

int cert_main(int argc, char **argv)
{
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, NODES_MAX)) return EXIT_USAGE;
    bool names_nobody = argc < 2 && user == NULL;
    if (names_nobody || strlen(directory) > 300) {
        cli_error(names_nobody ? "name the nodes: cairn cert HOST [HOST …]; or a user: cairn cert --user NAME"
                               : "--dir is longer than 300 bytes");
        return EXIT_USAGE;
    }
    struct error err = {0};
    if (user != NULL && check_user_name(&err) != ST_OK) {
        cli_error("--user: %s", err.text);
        return EXIT_USAGE;
    }
    struct env *env = env_real_new();
    struct tls_identity authority = {0};
    enum status st = argc > 1 ? env_dir_create(env, directory, &err) : ST_OK;
    if (st == ST_OK) st = find_or_make_authority(argc > 1, &authority, &err);
    for (int i = 1; i < argc && st == ST_OK; i++) st = make_node(env, &authority, argv[i], &err);
    if (st == ST_OK && user != NULL) st = make_user(env, &authority, &err);
    if (st != ST_OK) cli_error("%s", err.text);
    buf_deinit(&authority.certificate);
    buf_deinit(&authority.key);
    env_real_free(env);
    return st == ST_OK ? EXIT_OK : EXIT_FAILED;
}
