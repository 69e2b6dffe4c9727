/* backends.c - the clients of all protocols but PostgreSQL's, and their requests.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/backends.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "data/access/access.h"
#include "data/data_internal.h"
#include "data/projects.h"
#include "data/recent_runs.h"
#include "data/shares.h"
#include "data/txn/waits.h"

#define WALL_TOLERANCE_US 20000 /* while the clocks agree this well, a time is shown the same each time */

struct backends {
    struct data *data;
    struct map by_id;
    struct list strays; /* requests whose backend is gone, or on another shard */
    uint64_t opened;    /* only the default project's counts */
    struct request_kinds kinds;
    int64_t wall_offset_us;
};

static struct backend_request *request_at(struct link *link)
{
    return CONTAINER_OF(link, struct backend_request, link);
}

struct backends *backends_new(struct data *data)
{
    struct backends *all = mem_zalloc(sizeof *all);
    all->data = data;
    list_init(&all->strays);
    request_kinds_init(&all->kinds);
    return all;
}

void backends_free(struct backends *all)
{
    ASSERT(all->by_id.count == 0);
    while (!list_empty(&all->strays)) backend_request_end(request_at(list_first(&all->strays)), false);
    request_kinds_deinit(&all->kinds);
    map_deinit(&all->by_id);
    mem_free(all);
}

/* ---- backends ---- */

static bool is_taken_in_some_project(const struct data *data, uint32_t process_id)
{
    const struct data *each;
    for (size_t at = 0; (each = data_next_project(data, &at)) != NULL;)
        if (map_get(&each->backends->by_id, process_id) != NULL) return true;
    return false;
}

/* The projects of a shard count together, so the cluster's administrator can name any backend by its id. */
static uint32_t new_process_id(struct backends *all)
{
    const struct data_options *options = &all->data->shard->options;
    uint64_t *opened = &data_of_default_project(all->data)->backends->opened;
    uint32_t turns = BACKEND_ID_BIT / options->shard_count;
    for (;;) {
        bool has_wrapped = *opened >= turns;
        uint32_t turn = (uint32_t)((*opened)++ % turns);
        uint32_t id = (uint32_t)(gate_self(all->data->gate) & 0x7f) << 24 | BACKEND_ID_BIT |
                      (turn * options->shard_count + options->shard);
        if (!has_wrapped || (map_get(&all->by_id, id) == NULL && !is_taken_in_some_project(all->data, id))) return id;
    }
}

void backend_open(struct backend *backend, struct data *data, const struct backend_type *type, enum protocol protocol,
                  const struct principal *principal, const char *peer)
{
    *backend = (struct backend){.type = type, .protocol = protocol, .principal = principal};
    if (data == NULL) return;
    backend->all = data->backends;
    backend->process_id = new_process_id(backend->all);
    backend->began_ns = env_now_ns(data->env);
    snprintf(backend->peer, sizeof backend->peer, "%s", peer);
    list_init(&backend->requests);
    map_set(&backend->all->by_id, backend->process_id, backend);
}

void backend_close(struct backend *backend)
{
    if (backend->all == NULL) return;
    for (struct link *link; (link = list_pop_front(&backend->requests)) != NULL;) {
        request_at(link)->backend = NULL;
        list_push_back(&backend->all->strays, link);
    }
    counted_kind_hold(&backend->last, NULL);
    map_remove(&backend->all->by_id, backend->process_id);
    backend->all = NULL;
}

/* ---- kinds ---- */

struct request_kinds *backends_kinds(struct data *data) { return &data->backends->kinds; }

struct counted_kind *backends_use_kind(struct backends *all, uint64_t key)
{
    return request_kinds_use(&all->kinds, key);
}

struct counted_kind *backends_add_kind(struct backends *all, uint64_t key, enum protocol protocol,
                                       struct principal principal, struct bytes text)
{
    struct counted_kind *kind = request_kinds_add(&all->kinds, key, access_name(all->data->access, principal), text);
    kind->protocol = protocol;
    kind->query_id = backends_query_id(protocol, text);
    return kind;
}

uint64_t backends_query_id(enum protocol protocol, struct bytes text) { return hash64(text, protocol) | 1; }

void backends_count(struct backends *all, struct counted_kind *kind, const char *error_code, uint64_t took_ns)
{
    struct recent_runs *runs = recent_runs_of(&all->kinds, kind, all->data->env, 0, error_code, NULL);
    if (runs != NULL) run_times_count(&runs->times, true, took_ns);
    if (error_code == NULL) counted_kind_count(kind, true, took_ns);
}

/* ---- requests ---- */

void backend_request_join(struct backend_request *request, struct backend *backend)
{
    *request = (struct backend_request){0};
    if (backend == NULL || backend->all == NULL) return;
    request->all = backend->all;
    request->backend = backend;
    request->process_id = backend->process_id;
    list_push_back(&backend->requests, &request->link);
}

void backend_request_begin(struct backend_request *request, struct backend *backend)
{
    backend_request_join(request, backend);
    if (request->all != NULL) request->began_ns = backend->last_began_ns = env_now_ns(request->all->data->env);
}

void backend_request_visit(struct backend_request *request, struct data *data, uint32_t process_id)
{
    *request = (struct backend_request){.all = data->backends, .process_id = process_id};
    list_push_back(&request->all->strays, &request->link);
}

void backend_request_describe(struct backend_request *request, enum protocol protocol, struct principal principal,
                              struct bytes text)
{
    if (request->all == NULL) return;
    share_enter(request->all->data, principal);
    uint64_t key = hash64(text, principal.role_id * PROTOCOL_COUNT + protocol);
    struct counted_kind *kind = backends_use_kind(request->all, key);
    if (kind == NULL) kind = backends_add_kind(request->all, key, protocol, principal, text);
    counted_kind_hold(&request->kind, kind);
    if (request->backend == NULL) return;
    request->backend->protocol = protocol;
    counted_kind_hold(&request->backend->last, kind);
}

static void cancel_sessions(const struct backend_request *request)
{
    for (size_t i = 0; i < ARRAY_COUNT(request->sessions); i++)
        if (request->sessions[i] != NULL) data_cancel(request->sessions[i]);
}

void backend_request_use(struct backend_request *request, struct data_session *first, struct data_session *second,
                         unsigned use)
{
    request->sessions[0] = first;
    request->sessions[1] = second;
    request->use = use;
    if (first != NULL) first->process_id = request->process_id;
    if (request->cancelled && (use & USE_CANCELS) != 0) cancel_sessions(request);
}

void backend_request_release(struct backend_request *request)
{
    for (size_t i = 0; request->cancelled && i < ARRAY_COUNT(request->sessions); i++)
        if (request->sessions[i] != NULL) request->sessions[i]->cancelled = false; /* it was not meant for the next */
    backend_request_use(request, NULL, NULL, 0);
}

static void count(const struct backend_request *request, const char *error_code)
{
    if (request->all == NULL || request->kind == NULL) return;
    uint64_t took_ns = env_now_ns(request->all->data->env) - request->began_ns;
    backends_count(request->all, request->kind, error_code, took_ns - MIN(request->waited_ns, took_ns));
}

void backend_request_fail(const struct backend_request *request, const char *format, ...)
{
    char code[sizeof((struct recent_runs *)0)->code];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(code, sizeof code, format, arguments);
    va_end(arguments);
    count(request, code);
}

void backend_request_end(struct backend_request *request, bool counts)
{
    if (request->all == NULL) return;
    if (counts) count(request, NULL);
    counted_kind_hold(&request->kind, NULL);
    link_remove(&request->link);
    request->all = NULL;
    request->backend = NULL;
}

/* ---- looking ---- */

static bool waits_for_lock(const struct backend_request *request)
{
    for (size_t i = 0; (request->use & USE_LOCKS) != 0 && i < ARRAY_COUNT(request->sessions); i++)
        if (request->sessions[i] != NULL && data_waits_of(request->sessions[i]).queued) return true;
    return false;
}

/* Of several requests the oldest is shown, unless a later one waits for a lock. */
static const struct backend_request *shown_request(const struct backend *backend)
{
    const struct list *requests = &backend->requests;
    for (struct link *link = list_first(requests); link != NULL; link = list_next(requests, link))
        if (waits_for_lock(request_at(link))) return request_at(link);
    return list_empty(requests) ? NULL : request_at(list_first(requests));
}

static void look(const struct backend *backend, struct backend_view *view)
{
    const struct backend_request *request = shown_request(backend);
    const struct counted_kind *kind = request != NULL ? request->kind : backend->last;
    *view = (struct backend_view){.process_id = backend->process_id,
                                  .protocol = backend->protocol,
                                  .peer = backend->peer,
                                  .application = "",
                                  .request = kind != NULL ? kind->text : "",
                                  .began_ns = backend->began_ns,
                                  .request_began_ns = backend->last_began_ns};
    if (backend->principal != NULL) view->user = access_name(backend->all->data->access, *backend->principal);
    else if (kind != NULL && kind->user[0] != 0) view->user = kind->user;
    if (request != NULL) {
        view->state = BACKEND_ACTIVE;
        view->request_began_ns = request->began_ns;
        view->waits_for_lock = waits_for_lock(request);
        view->waits_for_data = request->waits_for_data;
    }
    if (backend->type->look != NULL) backend->type->look(backend, view);
}

void backends_each(struct data *data, void (*each)(void *ctx, const struct backend_view *view), void *ctx)
{
    uint64_t id;
    void *backend;
    for (size_t at = 0; map_each(&data->backends->by_id, &at, &id, &backend);) {
        struct backend_view view;
        look(backend, &view);
        each(ctx, &view);
    }
}

static void each_session_of(const struct list *requests,
                            void (*each)(void *ctx, uint32_t process_id, const struct data_session *session), void *ctx)
{
    for (struct link *link = list_first(requests); link != NULL; link = list_next(requests, link)) {
        const struct backend_request *request = request_at(link);
        for (size_t i = 0; (request->use & USE_LOCKS) != 0 && i < ARRAY_COUNT(request->sessions); i++)
            if (request->sessions[i] != NULL) each(ctx, request->process_id, request->sessions[i]);
    }
}

void backends_each_session(struct data *data,
                           void (*each)(void *ctx, uint32_t process_id, const struct data_session *session), void *ctx)
{
    uint64_t id;
    void *backend;
    each_session_of(&data->backends->strays, each, ctx);
    for (size_t at = 0; map_each(&data->backends->by_id, &at, &id, &backend);)
        each_session_of(&((const struct backend *)backend)->requests, each, ctx);
}

int64_t backends_unix_us(struct data *data, uint64_t ns)
{
    struct backends *all = data->backends;
    int64_t offset_us = (int64_t)env_wall_us(data->env) - (int64_t)(env_now_ns(data->env) / NS_PER_US);
    if (llabs(offset_us - all->wall_offset_us) > WALL_TOLERANCE_US) all->wall_offset_us = offset_us;
    return (int64_t)(ns / NS_PER_US) + all->wall_offset_us;
}

/* ---- stopping ---- */

static enum signal_outcome cancel_requests(const struct list *requests, uint32_t process_id)
{
    enum signal_outcome outcome = SIGNAL_NOT_FOUND;
    for (struct link *link = list_first(requests); link != NULL; link = list_next(requests, link)) {
        struct backend_request *request = request_at(link);
        if (request->process_id != process_id) continue;
        bool can_cancel = (request->use & USE_CANCELS) != 0;
        outcome = MAX(outcome, can_cancel ? SIGNAL_DELIVERED : SIGNAL_CANNOT_CANCEL);
        request->cancelled |= can_cancel;
        if (can_cancel) cancel_sessions(request);
    }
    return outcome;
}

enum signal_outcome backends_signal(struct data *data, uint32_t process_id, bool terminate)
{
    struct backend *backend = map_get(&data->backends->by_id, process_id);
    enum signal_outcome of_strays = cancel_requests(&data->backends->strays, process_id);
    if (backend == NULL) return of_strays;
    enum signal_outcome of_own = cancel_requests(&backend->requests, process_id);
    if (terminate) {
        backend->type->terminate(backend);
        return SIGNAL_DELIVERED;
    }
    enum signal_outcome of_front_end = backend->type->cancel != NULL ? backend->type->cancel(backend) : SIGNAL_IDLE;
    return MAX(MAX(of_strays, of_own), of_front_end);
}
