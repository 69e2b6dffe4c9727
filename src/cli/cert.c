/* cert.c - cairn cert: makes a certificate authority and the certificates of nodes.
 * SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cli.h"
#include "env/real.h"
#include "env/tls.h"

#define AUTHORITY_KEY_FILE "ca.key"
enum { AUTHORITY_DAYS = 3650, NODES_MAX = 1024, HOSTS_MAX = 64, PATH_BYTES = 1024 };

static const char *directory = "certs";
static uint64_t days = 825;

static const struct cli_option option_table[] = {
    {"dir", CLI_TEXT, &directory, "DIR", "where the authority is, or is made [certs]"},
    {"days", CLI_NUMBER, &days, "N", "how long the nodes' certificates are valid [825]", 1, AUTHORITY_DAYS},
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

static enum status find_or_make_authority(struct tls_identity *out, struct error *err)
{
    enum status certificate = load(TLS_AUTHORITY_FILE, &out->certificate, err);
    enum status key = load(AUTHORITY_KEY_FILE, &out->key, err);
    if (certificate == ST_IO || key == ST_IO) return ST_IO;
    if (certificate != key)
        return error_set(err, ST_INVALID, "'%s' has only one of " TLS_AUTHORITY_FILE " and " AUTHORITY_KEY_FILE,
                         directory);
    if (certificate == ST_OK) return ST_OK;
    enum status st = tls_make_authority(AUTHORITY_DAYS, out, err);
    if (st == ST_OK) st = save(directory, AUTHORITY_KEY_FILE, &out->key, 0600, err);
    if (st == ST_OK) st = save(directory, TLS_AUTHORITY_FILE, &out->certificate, 0644, err);
    if (st == ST_OK)
        printf("made the authority in %s: give " TLS_AUTHORITY_FILE " to clients, and keep " AUTHORITY_KEY_FILE
               " secret\n",
               directory);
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
    if (st == ST_OK) st = env_dir_create(env, folder, err);
    if (st == ST_OK) st = save(folder, TLS_AUTHORITY_FILE, &authority->certificate, 0644, err);
    if (st == ST_OK) st = save(folder, TLS_KEY_FILE, &node.key, 0600, err);
    if (st == ST_OK) st = save(folder, TLS_CERTIFICATE_FILE, &node.certificate, 0644, err);
    if (st == ST_OK) printf("made the certificate of %s: start that node with --tls %s\n", hosts[0], folder);
    buf_deinit(&node.certificate);
    buf_deinit(&node.key);
    return st;
}

int cert_main(int argc, char **argv)
{
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, NODES_MAX)) return EXIT_USAGE;
    if (argc < 2 || strlen(directory) > 300) {
        cli_error(argc < 2 ? "name the nodes: cairn cert HOST [HOST …]" : "--dir is longer than 300 bytes");
        return EXIT_USAGE;
    }
    struct env *env = env_real_new();
    struct tls_identity authority = {0};
    struct error err = {0};
    enum status st = env_dir_create(env, directory, &err);
    if (st == ST_OK) st = find_or_make_authority(&authority, &err);
    for (int i = 1; i < argc && st == ST_OK; i++) st = make_node(env, &authority, argv[i], &err);
    if (st != ST_OK) cli_error("%s", err.text);
    buf_deinit(&authority.certificate);
    buf_deinit(&authority.key);
    env_real_free(env);
    return st == ST_OK ? EXIT_OK : EXIT_FAILED;
}
