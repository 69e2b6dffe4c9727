/* connection.c - the client connections of the PostgreSQL, MongoDB, CQL and Kafka front ends.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/connection.h"

#include "base/hash.h"
#include "base/mem.h"
#include "data/access/access.h"
#include "data/access/external.h"
#include "data/access/logged_out.h"
#include "data/account.h"
#include "data/projects.h"
#include "wire/connection_share.h"
#include "wire/intake.h"
#include "wire/reserve.h"

enum {
    READ_AHEAD_BYTES = 1 << 20, /* beyond the message that is awaited */
    UNSENT_BYTES_MAX = 1 << 20,
    REQUEST_BYTES_MAX = 16 << 20, /* of a connection's requests together; further ones wait in its input */
    IDLE_BUFFER_BYTES = 8 << 10,
};
#define QUIET_NS   (100 * NS_PER_MS)
#define REFUSED_NS (500 * NS_PER_MS)

/* May evict any connection of the shard, also this one. */
static void count_memory(struct connection *c)
{
    c->holder.reply_bytes = c->output.cap + connection_unsent_bytes(c); /* front ends stop once it is backed up */
    size_t bytes = c->input.cap + c->arrived.cap + c->request_bytes + c->holder.reply_bytes;
    budget_hold(c->all->budget, &c->holder, c->is_dropped ? 0 : bytes);
}

/* ---- input ---- */

struct bytes connection_input(const struct connection *c)
{
    return c->input_at < c->input.n ? bytes_of(c->input.p + c->input_at, c->input.n - c->input_at) : BYTES_LIT("");
}

static void pause_or_resume(struct connection *c)
{
    bool is_full = connection_input(c).n + c->arrived.n > c->awaited_bytes + READ_AHEAD_BYTES;
    if (c->stream != NULL) intake_set_paused(c->intake, is_full);
}

static void append_input(struct connection *c, struct bytes data)
{
    ASSERT(!c->is_borrowed);
    if (c->input_at >= c->input.n / 2) { /* so no more bytes are moved than were consumed */
        buf_consume(&c->input, c->input_at);
        c->input_at = 0;
    }
    buf_put_bytes(&c->input, data);
}

static void give_back_input(struct connection *c)
{
    c->is_borrowed = false;
    if (c->arrived.n == 0) return;
    if (connection_input(c).n == 0) {
        struct buf spare = c->input;
        c->input = c->arrived;
        c->arrived = spare;
        c->input_at = 0;
    } else {
        append_input(c, buf_view(&c->arrived));
    }
    buf_clear(&c->arrived);
}

bool connection_await(struct connection *c, size_t size)
{
    if (connection_input(c).n >= size) return true;
    give_back_input(c);
    c->awaited_bytes = size;
    pause_or_resume(c);
    return connection_input(c).n >= size;
}

void connection_consume(struct connection *c, size_t size)
{
    ASSERT(size <= connection_input(c).n);
    c->input_at += size;
    if (size != 0) c->awaited_bytes = 0;
    if (c->input_at < c->input.n || c->is_borrowed) return;
    buf_clear_keep(&c->input, IDLE_BUFFER_BYTES);
    c->input_at = 0;
}

/* Whichever is less is copied: the message, or the input around it. */
struct shared_buf *connection_share(struct connection *c, struct bytes *message)
{
    struct buf whole = c->input;
    ASSERT(!c->is_borrowed && message->p == connection_input(c).p);
    if (whole.n / 2 >= message->n) {
        struct shared_buf *copy = shared_buf_keep(NULL, message);
        connection_consume(c, message->n);
        return copy;
    }
    struct bytes rest = bytes_of(message->p + message->n, connection_input(c).n - message->n);
    c->input = (struct buf){0};
    c->input_at = c->awaited_bytes = 0;
    if (rest.n != 0) buf_reserve(&c->input, whole.n); /* the next is likely to be as large */
    buf_put_bytes(&c->input, rest);
    return shared_buf_new(whole);
}

void connection_borrow(struct connection *c, size_t size)
{
    ASSERT(c->is_working);
    c->is_borrowed = true;
    connection_consume(c, size);
}

void connection_put_back(struct connection *c, struct bytes message)
{
    ASSERT(!c->is_borrowed);
    struct buf input = {0};
    buf_put_bytes(&input, message);
    buf_put_bytes(&input, connection_input(c));
    buf_deinit(&c->input);
    c->input = input;
    c->input_at = 0;
}

/* ---- output ---- */

void connection_write(struct connection *c, struct bytes data)
{
    if (c->stream != NULL && data.n != 0) env_stream_write(c->stream, data);
}

static void write_output(struct connection *c, size_t size)
{
    if (size != 0) connection_write(c, bytes_of(c->output.p + c->output_sent, size));
    c->output_sent += size;
}

void connection_flush(struct connection *c)
{
    write_output(c, c->output.n - c->output_sent);
    buf_clear(&c->output);
    c->output_sent = 0;
    count_memory(c);
}

bool connection_flush_piece(struct connection *c, size_t size)
{
    if (c->stream == NULL || c->output.n - c->output_sent <= size) return false;
    write_output(c, size);
    count_memory(c);
    return true;
}

size_t connection_unsent_bytes(const struct connection *c)
{
    return c->stream != NULL ? env_stream_queued(c->stream) : 0;
}

bool connection_is_backed_up(const struct connection *c) { return connection_unsent_bytes(c) > UNSENT_BYTES_MAX; }

/* ---- lifetime ---- */

static void connection_free(struct connection *c)
{
    if (c->type->deinit != NULL) c->type->deinit(c);
    budget_hold(c->all->budget, &c->holder, 0);
    env_timer_stop(&c->timer);
    backend_close(&c->backend);
    data_unref(c->data);
    link_remove(&c->link);
    buf_deinit(&c->input);
    buf_deinit(&c->arrived);
    buf_deinit(&c->output);
    mem_free(c);
}

/* The front end has done what it can for now. Frees what is not needed any more, which may be the connection. */
static void settle(struct connection *c)
{
    ASSERT(!c->is_working);
    if (c->stream == NULL && c->request_count == 0) {
        connection_free(c);
        return;
    }
    give_back_input(c);
    connection_consume(c, c->is_dropped ? connection_input(c).n : 0);
    buf_clear_keep(&c->arrived, IDLE_BUFFER_BYTES);
    if (c->output.n == 0) buf_clear_keep(&c->output, IDLE_BUFFER_BYTES);
    pause_or_resume(c);
    count_memory(c);
}

static void run_work(void *ctx)
{
    struct connection *c = ctx;
    c->type->work(c);
    c->is_working = false; /* first, so that an eviction while it settles starts another fiber */
    settle(c);
}

void connection_wake(struct connection *c)
{
    if (c->waiter != NULL) fiber_wake(c->waiter);
    if (c->is_working || data_stopping(c->all->data)) return;
    c->is_working = true;
    data_spawn(c->all->data, run_work, c);
}

void connection_wait(struct connection *c, uint64_t ns)
{
    c->waiter = fiber_current();
    fiber_suspend_for(ns);
    c->waiter = NULL;
}

void connection_advance(struct connection *c)
{
    if (c->type->work != NULL) connection_wake(c);
    else c->type->advance(c);
    if (!c->is_working) settle(c);
}

static void forget_stream(struct connection *c)
{
    intake_free(c->intake);
    c->intake = NULL;
    c->stream = NULL;
    c->all->front_ends[c->protocol].open_count--;
    account_disconnect(c->is_unproven ? c->all->data : c->data, PLACE_CLIENT);
    c->all->moved_count -= c->was_moved;
    if (c->user_count != NULL) --*c->user_count;
    c->all->left(c->all->ctx);
}

void connection_close(struct connection *c, enum close_cause cause, const char *why)
{
    const struct connection_type *type = c->type;
    if (c->is_dropped) return;
    c->is_dropped = cause != CLOSE_CLIENT_LEFT || !type->outlives_client;
    if (c->stream != NULL) {
        if (type->closing != NULL) type->closing(c, cause, why);
        write_output(c, c->output.n - c->output_sent);
        env_stream_close(c->stream);
        forget_stream(c);
    }
    if (c->is_dropped) budget_hold(c->all->budget, &c->holder, 0);
    env_timer_stop(&c->timer);
    if (c->waiter != NULL) fiber_wake(c->waiter);
    if (type->work != NULL) connection_wake(c);
    else env_timer_start(&c->timer, 0);
}

static bool offer_to_move(struct connection *c, const struct session_hints *hints, uint8_t user_hash,
                          struct bytes message)
{
    ASSERT(c->is_borrowed && c->request_count == 0);
    if (c->all->move == NULL || c->was_moved || c->stream == NULL || c->output.n != 0) return false;
    if (intake_active_ns(c->intake) != 0) return false; /* a backlog can't move */
    struct buf input = {0};
    buf_put_bytes(&input, message);
    buf_put_bytes(&input, connection_input(c));
    buf_put_bytes(&input, buf_view(&c->arrived));
    bool moved = c->all->move(c->all->ctx, hints, user_hash, c->protocol, c->stream, buf_view(&input));
    buf_deinit(&input);
    if (!moved) return false;
    forget_stream(c);
    connection_close(c, CLOSE_ASKED, NULL);
    return true;
}

bool connection_move(struct connection *c, const struct session_hints *hints, struct bytes message)
{
    uint8_t user_hash = (uint8_t)hash64(hints->user, 0);
    if (offer_to_move(c, hints, user_hash, message)) return true;
    if (c->stream == NULL || c->user_count != NULL) return false;
    c->user_count = &c->all->of_user[user_hash];
    ++*c->user_count;
    return false;
}

void connection_note_table(struct connection *c, struct bytes database, uint32_t table)
{
    if (c->all->note_table != NULL) c->all->note_table(c->all->ctx, database, table);
}

/* ---- requests ---- */

bool connection_has_room(const struct connection *c, size_t requests_max)
{
    return !c->is_dropped && c->request_count < requests_max && c->request_bytes <= REQUEST_BYTES_MAX &&
           !connection_is_backed_up(c);
}

void connection_request_begin(struct connection_request *request, struct connection *c, size_t bytes)
{
    *request = (struct connection_request){.connection = c, .bytes = bytes, .began_in = c->all->phase};
    list_push_back(&c->requests, &request->link);
    c->request_count++;
    c->request_bytes += bytes;
}

void connection_request_resize(struct connection_request *request, size_t bytes)
{
    request->connection->request_bytes += bytes - request->bytes;
    request->bytes = bytes;
    count_memory(request->connection);
}

void connection_request_end(struct connection_request *request)
{
    link_remove(&request->link);
    request->connection->request_count--;
    request->connection->request_bytes -= request->bytes;
}

/* ---- events ---- */

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct connection *c = ctx;
    if (c->is_borrowed) buf_put_bytes(&c->arrived, data);
    else append_input(c, data);
    if (c->is_working) { /* its fiber may be busy for long, and nothing settles meanwhile */
        pause_or_resume(c);
        count_memory(c);
    }
    connection_advance(c);
}

/* Has the client been sent the answers to all that was executed? A fiber may wait for input inside a request, as in COPY. */
static bool owes_nothing(const struct connection *c)
{
    bool awaits_input = c->waiter != NULL && connection_input(c).n < c->awaited_bytes;
    return c->request_count == 0 && c->output.n == 0 && (!c->is_working || awaits_input);
}

static void on_drained(struct env_stream *stream, void *ctx)
{
    struct connection *c = ctx;
    const char *overflow = intake_overflow(c->intake);
    if (overflow != NULL && owes_nothing(c)) connection_close(c, CLOSE_EVICTED, overflow);
    else connection_advance(c);
}

static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text)
{
    connection_close(ctx, CLOSE_CLIENT_LEFT, NULL);
}

static void on_timer(struct env_timer *timer)
{
    struct connection *c = CONTAINER_OF(timer, struct connection, timer);
    if (c->stream != NULL) connection_close(c, CLOSE_ASKED, NULL);
    else connection_advance(c);
}

static void on_evict(struct budget_holder *holder, const char *why)
{
    connection_close(CONTAINER_OF(holder, struct connection, holder), CLOSE_EVICTED, why);
}

bool connections_evict(struct connections *all, const char *why)
{
    struct connection *newest = NULL;
    for (struct link *k = list_first(&all->list); k != NULL; k = list_next(&all->list, k)) {
        struct connection *c = CONTAINER_OF(k, struct connection, link);
        if (c->stream != NULL) newest = c;
    }
    if (newest == NULL) return false;
    connection_close(newest, CLOSE_EVICTED, why);
    return true;
}

/* A protocol with a login time-out keeps its principal elsewhere, and needs no eviction. */
bool connections_evict_anonymous(struct connections *all, const char *why)
{
    for (struct link *k = list_first(&all->list); k != NULL; k = list_next(&all->list, k)) {
        struct connection *c = CONTAINER_OF(k, struct connection, link);
        if (c->stream == NULL || c->type->login_timeout_ns != 0 || c->data != all->data ||
            access_is_logged_in(data_access(all->data), c->principal))
            continue;
        connection_close(c, CLOSE_EVICTED, why);
        return true;
    }
    return false;
}

static void on_terminate(struct backend *backend)
{
    connection_close(CONTAINER_OF(backend, struct connection, backend), CLOSE_ASKED, NULL);
}

static const struct backend_type backend_type = {on_terminate};

static void *server_of(struct data *data, enum protocol protocol)
{
    const struct project_servers *servers = data_servers(data);
    switch (protocol) {
    case PROTOCOL_POSTGRESQL: return servers->sql;
    case PROTOCOL_MONGODB: return servers->mongo;
    case PROTOCOL_CQL: return servers->cql;
    default: ASSERT(protocol == PROTOCOL_KAFKA); return servers->kafka;
    }
}

/* The front end has time to tell the client why. Then the place is taken back, whatever the client does. */
static enum status refuse_place(struct connection *c)
{
    c->principal = PRINCIPAL_LOGGED_OUT;
    if (c->stream != NULL) env_timer_start(&c->timer, REFUSED_NS);
    return ST_OVERLOADED;
}

static enum status enter_project(struct connection *c, bool is_proven, struct error *err)
{
    if (c->principal.project == data_project(c->data))
        return account_check_login(c->data, c->principal, err) == ST_OK ? ST_OK : refuse_place(c);
    bool is_in_project = data_project(c->data) != PROJECT_DEFAULT;
    struct data *data = !is_in_project && c->stream != NULL ? data_of_project(c->data, c->principal.project) : NULL;
    if (data == NULL) {
        c->principal = PRINCIPAL_LOGGED_OUT;
        return is_in_project
                   ? error_set(err, ST_DENIED, "a connection stays in the project of its first login: open another one")
                   : error_set(err, ST_UNAVAILABLE, "this node does not serve the project now");
    }
    if (is_proven && account_move_connection(c->data, data, PLACE_CLIENT, err) != ST_OK) return refuse_place(c);
    c->is_unproven = !is_proven;
    backend_close(&c->backend);
    data_unref(c->data);
    c->data = data_ref(data);
    c->server = server_of(data, c->protocol);
    if (c->type->is_backend)
        backend_open(&c->backend, data, &backend_type, c->protocol, &c->principal, env_stream_peer(c->stream));
    return ST_OK;
}

enum status connection_enter_project(struct connection *c, struct error *err) { return enter_project(c, true, err); }
enum status connection_claim_project(struct connection *c, struct error *err) { return enter_project(c, false, err); }

/* The client may have left during its login, and then it has no place to move. */
enum status connection_take_place(struct connection *c, struct principal principal, struct error *err)
{
    if (!c->is_unproven || c->stream == NULL) return account_check_login(c->data, principal, err);
    enum status st = account_move_connection(c->all->data, c->data, PLACE_CLIENT, err);
    c->is_unproven = st != ST_OK;
    return st;
}

void connections_close_project(struct connections *all, const struct data *data)
{
    for (struct link *k = list_first(&all->list); k != NULL; k = list_next(&all->list, k)) {
        struct connection *c = CONTAINER_OF(k, struct connection, link);
        if (c->data == data) connection_close(c, CLOSE_STOPPING, data_stop_reason(data));
    }
}

static void open_connection(struct connections *all, enum protocol protocol, struct env_stream *stream,
                            struct bytes first, bool was_moved)
{
    static const struct env_stream_events events = {.data = on_data, .drained = on_drained, .closed = on_closed};
    struct front_end *front_end = &all->front_ends[protocol];
    struct connection *c = mem_zalloc(front_end->type->size);
    *c = (struct connection){all, .protocol = protocol, .type = front_end->type, .server = front_end->server};
    ++*(was_moved ? &front_end->adopted_count : &front_end->accepted_count);
    c->number = front_end->accepted_count + front_end->adopted_count;
    c->data = data_ref(all->data);
    c->was_moved = was_moved;
    front_end->open_count++;
    account_connect(c->data, PLACE_CLIENT);
    c->stream = stream;
    /* A PostgreSQL client has yet to say which user it wants to be. */
    c->principal = protocol == PROTOCOL_POSTGRESQL
                       ? access_principal_of(stream)
                       : access_identify(data_access(all->data), stream, protocol_name(protocol));
    c->holder.evict = on_evict;
    c->opened_in = all->phase;
    list_init(&c->requests);
    list_push_back(&all->list, &c->link);
    if (c->type->is_backend)
        backend_open(&c->backend, all->data, &backend_type, protocol, &c->principal, env_stream_peer(stream));
    env_timer_init(data_loop(all->data), &c->timer, on_timer);
    if (c->type->login_timeout_ns != 0) env_timer_start(&c->timer, c->type->login_timeout_ns);
    c->intake = intake_new(stream, all->budget, &events, c);
    /* A certificate may have chosen a project. If that is gone, the front end tells the client that it needs a login. */
    if (c->principal.project == PROJECT_OF_LOGGED_OUT || connection_enter_project(c, NULL) == ST_OK)
        on_data(stream, c, first);
    else connection_close(c, CLOSE_ASKED, NULL);
}

void connections_accept(struct connections *all, enum protocol protocol, struct env_stream *stream, struct bytes first)
{
    open_connection(all, protocol, stream, first, false);
}

void connections_adopt(struct connections *all, enum protocol protocol, struct env_stream *stream, struct bytes input)
{
    open_connection(all, protocol, stream, input, true);
}

void connection_logged_in(struct connection *c)
{
    if (c->stream != NULL) env_timer_stop(&c->timer);
}

/* ---- stopping ---- */

bool connection_is_finishing(const struct connection *c)
{
    return c->request_count != 0 &&
           CONTAINER_OF(list_first(&c->requests), struct connection_request, link)->began_in < c->all->phase;
}

/* A driver that finds its connection closed when it sends fails all requests on it, also those whose answers it has yet to read.
 * And closing a socket that has unread input discards what the kernel has yet to send. So the close comes a while after the last
 * answer. The node does not wait for connections of this phase, or clients that reconnect would keep it from stopping. */
bool connection_close_when_quiet(struct connection *c)
{
    uint64_t now_ns = env_now_ns(env_loop_env(data_loop(c->all->data)));
    if (connection_is_finishing(c) || connection_unsent_bytes(c) != 0) c->quiet_since_ns = 0;
    else if (c->quiet_since_ns == 0) c->quiet_since_ns = now_ns;
    else if (now_ns - c->quiet_since_ns >= QUIET_NS) connection_close(c, CLOSE_STOPPING, NULL);
    return !c->is_dropped && c->opened_in < c->all->phase;
}

size_t connections_drain(struct connections *all, enum serving_phase phase)
{
    size_t left = 0;
    all->phase = phase;
    for (struct link *link = list_first(&all->list); link != NULL; link = list_next(&all->list, link)) {
        struct connection *c = CONTAINER_OF(link, struct connection, link);
        if (c->type->drain != NULL) left += c->type->drain(c);
    }
    return left;
}

void connections_stop(struct connections *all)
{
    all->phase = SERVING_STOPPED;
    for (struct link *link = list_first(&all->list), *next; link != NULL; link = next) {
        struct connection *c = CONTAINER_OF(link, struct connection, link);
        next = list_next(&all->list, link);
        connection_close(c, CLOSE_STOPPING, NULL);
        connection_advance(c);
    }
}
