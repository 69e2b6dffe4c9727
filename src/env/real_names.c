/* real_names.c - looks host names up, and remembers their last good addresses.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every new connection asks for a look-up, so a name that has moved is followed at once. But it does not depend on the answer:
 *
 *   the name has            the connection
 *   no address yet          waits for the look-up. If it gives up, the look-up goes on, and the next attempt has the answer
 *   an address              waits for PATIENCE_NS at most, and then uses that address; so it does if the look-up fails
 *   a slow name server      uses the address at once
 *
 * A server that does not answer says nothing about the name, so the address is kept for as long as that lasts. If the server says
 * that the name does not exist, the address is kept only for a minute, because it may be given to a stranger.
 *
 * getaddrinfo blocks, and can't be cancelled. libuv's pool would run only two at once, and a process could not end before them. So
 * look-ups have detached threads, and all that those touch is static. */
#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "env/names.h"
#include "env/real_internal.h"

#define PATIENCE_NS (100 * NS_PER_MS)
#define NO_NAME_NS  (60 * NS_PER_S)
enum { NAMES_MAX = 2048, THREADS_MAX = 64, HOST_BYTES = 256 };

struct name {
    char host[HOST_BYTES];
    struct name_addresses last_good;
    bool is_node;        /* it is stored */
    bool is_wanted;      /* a look-up is to begin */
    bool was_slow;       /* the last look-up took longer than PATIENCE_NS */
    bool is_failing;     /* the last look-up failed, and that was logged */
    uint64_t began_ns;   /* of the look-up that is under way; 0: none is */
    uint64_t no_name_ns; /* since when the server says that it does not exist; 0: it does not say so */
    uint64_t used_ns;
    struct list waits;
};

struct name_wait {
    struct link link;                /* in name.waits, until there is an answer; under the mutex */
    struct name_addresses addresses; /* under the mutex */
    uv_async_t answered;
    struct env_timer patience;
    name_found_fn found;
    void *ctx;
};

static struct {
    pthread_mutex_t mutex; /* for all below */
    struct name all[NAMES_MAX];
    size_t count;
    unsigned threads;
    uint64_t changes;
} names = {PTHREAD_MUTEX_INITIALIZER};

/* ---- the table, under the mutex ---- */

/* A new name replaces the one that has been unused for longest, and a node's last. NULL: all are being looked up. */
static struct name *find_or_add(const char *host)
{
    struct name *oldest = NULL;
    for (struct name *n = names.all; n < names.all + names.count; n++) {
        if (strcmp(n->host, host) == 0) return n;
        if (n->is_wanted || n->began_ns != 0) continue;
        if (oldest == NULL || (n->is_node != oldest->is_node ? oldest->is_node : n->used_ns < oldest->used_ns))
            oldest = n;
    }
    struct name *n = names.count < NAMES_MAX ? &names.all[names.count++] : oldest;
    if (n == NULL) return NULL;
    *n = (struct name){0};
    snprintf(n->host, sizeof n->host, "%s", host);
    list_init(&n->waits);
    return n;
}

static struct name *use_name(const char *host, bool is_node)
{
    struct name *n = find_or_add(host);
    if (n == NULL) return NULL;
    names.changes += is_node && !n->is_node;
    n->is_node = n->is_node || is_node;
    n->used_ns = real_now_ns(NULL);
    return n;
}

static void set_addresses(struct name *n, const struct name_addresses *addresses)
{
    bool differ = n->last_good.count != addresses->count ||
                  memcmp(n->last_good.at, addresses->at, addresses->count * sizeof *addresses->at) != 0;
    names.changes += differ && n->is_node;
    n->last_good = *addresses;
}

/* `error` is getaddrinfo's. */
static void take_answer(struct name *n, int error, const struct name_addresses *addresses)
{
    uint64_t now_ns = real_now_ns(NULL);
    bool has_no_name = error == EAI_NONAME || error == EAI_NODATA;
    if (error == 0) n->no_name_ns = 0;
    if (has_no_name && n->no_name_ns == 0) n->no_name_ns = now_ns;
    if (error == 0 || (has_no_name && now_ns - n->no_name_ns > NO_NAME_NS)) set_addresses(n, addresses);
    if (error != 0 && n->last_good.count != 0 && !n->is_failing)
        diag(DIAG_WARN, "env.name_not_resolved host=%s why=\"%s: its last good address is used\"", n->host,
             gai_strerror(error));
    n->is_failing = error != 0;
}

static void answer_waits(struct name *n)
{
    for (struct link *k; (k = list_pop_front(&n->waits)) != NULL;) {
        struct name_wait *wait = CONTAINER_OF(k, struct name_wait, link);
        wait->addresses = n->last_good;
        uv_async_send(&wait->answered);
    }
}

static struct name *next_wanted(void)
{
    for (struct name *n = names.all; n < names.all + names.count; n++)
        if (n->is_wanted && n->began_ns == 0) return n;
    return NULL;
}

/* ---- looking up ---- */

static int look_up(const char *host, int flags, struct name_addresses *out)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | flags}, *found = NULL;
    int error = getaddrinfo(host, "0", &hints, &found);
    *out = (struct name_addresses){0};
    if (error != 0) return error;
    out->count = real_address_list(found, out->at);
    freeaddrinfo(found);
    return out->count != 0 ? 0 : EAI_NODATA;
}

/* A name is not replaced while it is being looked up, so its host can be read without the mutex. */
static void *look_up_wanted(void *unused)
{
    struct name_addresses addresses;
    pthread_setname_np(pthread_self(), "names");
    pthread_mutex_lock(&names.mutex);
    for (struct name *n; (n = next_wanted()) != NULL;) {
        n->is_wanted = false;
        n->began_ns = real_now_ns(NULL);
        pthread_mutex_unlock(&names.mutex);
        int error = look_up(n->host, AI_ADDRCONFIG, &addresses);
        pthread_mutex_lock(&names.mutex);
        n->was_slow = real_now_ns(NULL) - n->began_ns > PATIENCE_NS;
        n->began_ns = 0;
        take_answer(n, error, &addresses);
        answer_waits(n);
    }
    names.threads--;
    pthread_mutex_unlock(&names.mutex);
    return NULL;
}

/* Under the mutex. False if no thread runs that could do it. */
static bool want_look_up(struct name *n)
{
    pthread_t thread;
    bool needs_thread = !n->is_wanted && n->began_ns == 0 && names.threads < THREADS_MAX;
    if (needs_thread && pthread_create(&thread, NULL, look_up_wanted, NULL) == 0) {
        pthread_detach(thread);
        names.threads++;
    }
    n->is_wanted = names.threads != 0;
    return n->is_wanted;
}

enum status real_name_resolve_now(const char *host, struct name_addresses *out, struct error *err)
{
    int error = look_up(host, AI_PASSIVE, out);
    pthread_mutex_lock(&names.mutex);
    struct name *n = use_name(host, true);
    if (n != NULL) take_answer(n, error, out);
    if (n != NULL) *out = n->last_good;
    pthread_mutex_unlock(&names.mutex);
    return out->count != 0 ? ST_OK : error_set(err, ST_NOT_FOUND, "%s", gai_strerror(error));
}

/* ---- waiting on a loop ---- */

static void free_wait(uv_handle_t *handle) { mem_free(handle->data); }

/* Afterwards no other thread touches it. */
void real_name_cancel(struct name_wait *wait)
{
    pthread_mutex_lock(&names.mutex);
    if (link_linked(&wait->link)) link_remove(&wait->link);
    pthread_mutex_unlock(&names.mutex);
    env_timer_stop(&wait->patience);
    uv_close((uv_handle_t *)&wait->answered, free_wait);
}

static void end_wait(struct name_wait *wait)
{
    real_name_cancel(wait); /* it is freed at the end of the loop's iteration */
    wait->found(wait->ctx, &wait->addresses);
}

static void on_answered(uv_async_t *handle)
{
    struct name_wait *wait = handle->data;
    real_loop_awake(real_loop_of(wait->patience.loop));
    end_wait(wait);
}

static void on_patience(struct env_timer *timer) { end_wait(CONTAINER_OF(timer, struct name_wait, patience)); }

struct name_wait *real_name_resolve(struct real_loop *loop, const char *host, bool is_node, name_found_fn found,
                                    void *ctx)
{
    struct name_wait *wait = mem_copy(&(struct name_wait){.found = found, .ctx = ctx}, sizeof *wait);
    int rc = uv_async_init(&loop->uv, &wait->answered, on_answered);
    ASSERT(rc == 0); /* it needs no descriptor of its own */
    wait->answered.data = wait;
    env_timer_init(&loop->base, &wait->patience, on_patience);
    pthread_mutex_lock(&names.mutex);
    struct name *n = use_name(host, is_node);
    bool waits = n != NULL && want_look_up(n);
    if (n != NULL) wait->addresses = n->last_good;
    bool has_address = wait->addresses.count != 0;
    if (waits && has_address) waits = !n->was_slow && (n->began_ns == 0 || n->used_ns < n->began_ns + PATIENCE_NS);
    if (waits) list_push_back(&n->waits, &wait->link);
    pthread_mutex_unlock(&names.mutex);
    if (!waits || has_address) env_timer_start(&wait->patience, waits ? PATIENCE_NS : 0);
    return wait;
}

/* ---- across a restart ---- */

uint64_t names_changes(void)
{
    pthread_mutex_lock(&names.mutex);
    uint64_t changes = names.changes;
    pthread_mutex_unlock(&names.mutex);
    return changes;
}

void names_encode(struct buf *out)
{
    char text[INET6_ADDRSTRLEN];
    pthread_mutex_lock(&names.mutex);
    for (const struct name *n = names.all; n < names.all + names.count; n++) {
        if (!n->is_node || n->last_good.count == 0) continue;
        buf_put_bytes(out, bytes_str(n->host));
        for (const struct real_address *a = n->last_good.at; a < n->last_good.at + n->last_good.count; a++) {
            const void *number = a->any.sa_family == AF_INET6 ? (const void *)&a->v6.sin6_addr : &a->v4.sin_addr;
            if (inet_ntop(a->any.sa_family, number, text, sizeof text) != NULL) buf_printf(out, " %s", text);
        }
        buf_put_u8(out, '\n');
    }
    pthread_mutex_unlock(&names.mutex);
}

static bool parse_address(const char *text, struct real_address *out)
{
    bool is_v6 = strchr(text, ':') != NULL;
    memset(out, 0, sizeof *out);
    out->any.sa_family = is_v6 ? AF_INET6 : AF_INET;
    return inet_pton(out->any.sa_family, text, is_v6 ? (void *)&out->v6.sin6_addr : &out->v4.sin_addr) == 1;
}

static void decode_line(char *line)
{
    struct name_addresses addresses = {0};
    char *rest = NULL;
    const char *host = strtok_r(line, " ", &rest);
    for (const char *word; host != NULL && (word = strtok_r(NULL, " ", &rest)) != NULL;)
        if (addresses.count == REAL_ADDRESSES_MAX || !parse_address(word, &addresses.at[addresses.count++])) return;
    if (addresses.count == 0 || strlen(host) >= HOST_BYTES) return;
    pthread_mutex_lock(&names.mutex);
    struct name *n = use_name(host, true);
    if (n != NULL && n->last_good.count == 0) set_addresses(n, &addresses);
    pthread_mutex_unlock(&names.mutex);
}

void names_decode(struct bytes text)
{
    char line[HOST_BYTES + REAL_ADDRESSES_MAX * INET6_ADDRSTRLEN + 1];
    for (const uint8_t *end; text.n != 0 && (end = memchr(text.p, '\n', text.n)) != NULL;) {
        size_t length = (size_t)(end - text.p);
        if (length < sizeof line) {
            memcpy(line, text.p, length);
            line[length] = 0;
            decode_line(line);
        }
        text = bytes_of(end + 1, text.n - length - 1);
    }
}
