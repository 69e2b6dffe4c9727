/* http_pool.c - requests to services outside the cluster, over connections that are used again.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/http/http_pool.h"

#include "base/mem.h"
#include "wire/http/http_proxy.h"

#define TIMEOUT_NS (60 * NS_PER_S) /* in which nothing moves */

struct pooled_link {
    struct link in_idle;
    struct http_link *link;
    struct http_url url;
    bool has_proxy;
    uint64_t idle_since_ns;
};

struct http_pool {
    struct env_loop *loop;
    struct list idle; /* the most recently used first, so that those which are not needed grow old */
    size_t idle_count;
    struct env_timer timer; /* runs while any connection is idle */
};

static struct pooled_link *pooled_of(struct link *k) { return CONTAINER_OF(k, struct pooled_link, in_idle); }

static uint64_t now_ns(const struct http_pool *pool) { return env_now_ns(env_loop_env(pool->loop)); }

static void pooled_free(struct pooled_link *pooled)
{
    http_link_free(pooled->link);
    mem_free(pooled);
}

static struct pooled_link *take(struct http_pool *pool, struct link *k)
{
    link_remove(k);
    pool->idle_count--;
    return pooled_of(k);
}

static void close_old_links(struct env_timer *timer)
{
    struct http_pool *pool = CONTAINER_OF(timer, struct http_pool, timer);
    for (struct link *oldest; (oldest = list_last(&pool->idle)) != NULL; pooled_free(take(pool, oldest))) {
        uint64_t idle_ns = now_ns(pool) - pooled_of(oldest)->idle_since_ns;
        if (idle_ns >= HTTP_LINK_REUSE_NS) continue;
        env_timer_start(timer, HTTP_LINK_REUSE_NS - idle_ns);
        return;
    }
}

/* NULL if no connection to the service is idle. */
static struct pooled_link *take_idle(struct http_pool *pool, const struct http_url *url, bool has_proxy)
{
    for (struct link *k = list_first(&pool->idle); k != NULL; k = list_next(&pool->idle, k))
        if (pooled_of(k)->has_proxy == has_proxy && http_url_same_origin(&pooled_of(k)->url, url)) return take(pool, k);
    return NULL;
}

static void give_back(struct http_pool *pool, struct pooled_link *pooled)
{
    if (pool->idle_count == HTTP_POOL_IDLE_MAX) pooled_free(take(pool, list_last(&pool->idle)));
    if (pool->idle_count++ == 0) env_timer_start(&pool->timer, HTTP_LINK_REUSE_NS);
    pooled->idle_since_ns = now_ns(pool);
    list_push_front(&pool->idle, &pooled->in_idle);
}

/* `proxy` may be NULL. */
static enum status send_request(struct http_pool *pool, const struct http_url *url, struct tls_context *tls,
                                const struct http_proxy *proxy, struct http_link_request *request, struct error *err)
{
    ASSERT(!url->is_https || tls != NULL);
    struct pooled_link *pooled = take_idle(pool, url, proxy != NULL);
    if (pooled == NULL) {
        pooled = mem_alloc(sizeof *pooled);
        *pooled = (struct pooled_link){
            .link = http_link_new_outside(pool->loop, url->address, url->is_https ? tls : NULL, TIMEOUT_NS),
            .url = *url,
            .has_proxy = proxy != NULL};
        if (proxy != NULL) http_link_use_proxy(pooled->link, proxy);
    }
    request->host = url->host;
    enum status st = http_link_request(pooled->link, request, err);
    if (st == ST_OK) give_back(pool, pooled);
    else pooled_free(pooled);
    /* What broke this connection has probably broken the idle ones, and each would cost the caller another attempt. */
    while (st != ST_OK && st != ST_CANCELLED && (pooled = take_idle(pool, url, proxy != NULL)) != NULL)
        pooled_free(pooled);
    return st;
}

enum status http_pool_request(struct http_pool *pool, const struct http_url *url, struct tls_context *tls,
                              struct http_link_request *request, struct error *err)
{
    return send_request(pool, url, tls, NULL, request, err);
}

enum status http_pool_request_by_proxy(struct http_pool *pool, const struct http_url *url, struct tls_context *tls,
                                       struct http_link_request *request, struct error *err)
{
    struct http_proxy proxy;
    ASSERT(request->source == NULL && request->sink == NULL);
    enum status st = http_proxy_find(env_loop_env(pool->loop), url, &proxy, err);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    return send_request(pool, url, tls, st == ST_OK ? &proxy : NULL, request, err);
}

struct http_pool *http_pool_new(struct env_loop *loop)
{
    struct http_pool *pool = mem_zalloc(sizeof *pool);
    pool->loop = loop;
    list_init(&pool->idle);
    env_timer_init(loop, &pool->timer, close_old_links);
    return pool;
}

void http_pool_free(struct http_pool *pool)
{
    if (pool == NULL) return;
    env_timer_stop(&pool->timer);
    while (!list_empty(&pool->idle)) pooled_free(take(pool, list_first(&pool->idle)));
    mem_free(pool);
}
