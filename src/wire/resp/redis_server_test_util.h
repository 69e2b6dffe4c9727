/* redis_server_test_util.h - a redis-server of a test's own, on a private socket; its replies are read byte for byte.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Without one installed redis.fd stays -1. Include it in one file of a test program. */
#ifndef CAIRN_WIRE_RESP_REDIS_SERVER_TEST_UTIL_H
#define CAIRN_WIRE_RESP_REDIS_SERVER_TEST_UTIL_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "wire/resp/resp_reply.h"

static struct {
    pid_t pid;
    char dir[64], path[96];
    int fd, other; /* two connections */
} redis = {.pid = -1, .fd = -1, .other = -1};

static inline int redis_connect(void)
{
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    strncpy(a.sun_path, redis.path, sizeof a.sun_path - 1);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (connect(fd, (struct sockaddr *)&a, sizeof a) == 0) return fd;
    close(fd);
    return -1;
}

static inline int free_port(void)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof a;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool found = bind(fd, (struct sockaddr *)&a, size) == 0 && getsockname(fd, (struct sockaddr *)&a, &size) == 0;
    close(fd);
    return found ? ntohs(a.sin_port) : 0;
}

/* cluster: in cluster mode, on a port of its own too. */
static inline bool redis_start(bool cluster)
{
    strcpy(redis.dir, "/tmp/cairn-compare-XXXXXX");
    if (mkdtemp(redis.dir) == NULL) return false;
    snprintf(redis.path, sizeof redis.path, "%s/s", redis.dir);
    redis.pid = fork();
    if (redis.pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        int null = open("/dev/null", O_RDWR);
        dup2(null, 1);
        setenv("LC_ALL", "C", 1); /* SORT with ALPHA goes by it */
        char bus[16];
        snprintf(bus, sizeof bus, "%d", cluster ? free_port() : 0);
        if (cluster)
            execlp("redis-server", "redis-server", "--port", "0", "--unixsocket", redis.path, "--save", "",
                   "--appendonly", "no", "--dir", redis.dir, "--bind", "127.0.0.1", "--cluster-enabled", "yes",
                   "--cluster-port", bus, (char *)NULL);
        execlp("redis-server", "redis-server", "--port", "0", "--unixsocket", redis.path, "--save", "", "--appendonly",
               "no", "--dir", redis.dir, (char *)NULL);
        _exit(127);
    }
    for (int i = 0; i < 1000; i++) {
        int status;
        if (waitpid(redis.pid, &status, WNOHANG) == redis.pid) {
            redis.pid = -1;
            return false;
        }
        redis.fd = redis_connect();
        if (redis.fd >= 0) {
            redis.other = redis_connect();
            return redis.other >= 0;
        }
        nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
    return false;
}

static inline void redis_stop(void)
{
    char path[128];
    if (redis.fd >= 0) close(redis.fd);
    if (redis.other >= 0) close(redis.other);
    if (redis.pid > 0) {
        kill(redis.pid, SIGKILL);
        waitpid(redis.pid, NULL, 0);
    }
    unlink(redis.path);
    snprintf(path, sizeof path, "%s/nodes.conf", redis.dir);
    unlink(path);
    rmdir(redis.dir);
    redis.pid = redis.fd = redis.other = -1;
}

static inline int group_teardown(void **state)
{
    redis_stop();
    return 0;
}

/* Cairn prints numbers and errors as Redis 7.0 does. Later versions differ in both. */
static inline bool redis_is_comparable(void)
{
    static const char request[] = "INFO server\r\n";
    char reply[200] = "";
    int fd = redis_connect();
    bool has_answered = write(fd, request, strlen(request)) > 0 && read(fd, reply, sizeof reply - 1) > 0;
    close(fd);
    return has_answered && strstr(reply, "redis_version:7.0.") != NULL;
}

static inline int group_setup(void **state)
{
    if (redis_start(false) && redis_is_comparable()) return 0;
    printf("SKIP the comparison: no redis-server 7.0 starts here\n");
    redis_stop();
    return 0;
}

/* ---- the wire ---- */

static inline void send_command(int fd, const struct bytes *argv, size_t argc)
{
    struct buf out = {0};
    resp_put_array(&out, argc);
    for (size_t i = 0; i < argc; i++) resp_put_bulk(&out, argv[i]);
    for (size_t at = 0; at < out.n;) {
        ssize_t n = write(fd, out.p + at, out.n - at);
        if (n <= 0) fail_msg("redis-server is gone: %s", strerror(errno));
        at += (size_t)n;
    }
    buf_deinit(&out);
}

/* The length of a string, a number or an aggregate's header, whose elements it adds to *items_left. 0: it is not whole yet. */
static inline size_t item_length(struct bytes b, int64_t *items_left)
{
    const uint8_t *end = b.n != 0 ? memchr(b.p, '\n', b.n) : NULL;
    if (end == NULL) return 0;
    size_t length = (size_t)(end - b.p) + 1;
    int64_t count = -1;
    if (strchr("$=*%~", b.p[0]) != NULL) assert_true(bytes_to_i64(bytes_of(b.p + 1, length - 3), &count));
    if (count >= 0 && (b.p[0] == '$' || b.p[0] == '=')) length += (size_t)count + 2;
    else if (count >= 0) *items_left += b.p[0] == '%' ? 2 * count : count;
    return length <= b.n ? length : 0;
}

/* The length of the reply at the front; 0: incomplete. */
static inline size_t reply_length(struct bytes b)
{
    size_t parsed = 0;
    for (int64_t items_left = 1; items_left > 0; items_left--) {
        size_t length = parsed < b.n ? item_length(bytes_of(b.p + parsed, b.n - parsed), &items_left) : 0;
        if (length == 0) return 0;
        parsed += length;
    }
    return parsed;
}

/* It parses each part once, as some replies have millions of elements. */
static inline void read_reply(int fd, struct buf *out)
{
    size_t parsed = 0;
    buf_clear(out);
    for (int64_t items_left = 1; items_left > 0;) {
        buf_reserve(out, 65536);
        size_t length = item_length(bytes_of(out->p + parsed, out->n - parsed), &items_left);
        parsed += length;
        items_left -= length != 0;
        if (length != 0) continue;
        ssize_t n = read(fd, out->p + out->n, 65536);
        if (n <= 0) fail_msg("redis-server is gone: %s", strerror(errno));
        out->n += (size_t)n;
    }
    assert_int_equal(out->n, parsed);
}

static inline void ask(int fd, const struct bytes *argv, size_t argc, struct buf *out)
{
    send_command(fd, argv, argc);
    read_reply(fd, out);
}

#endif
