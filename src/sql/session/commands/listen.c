/* listen.c - LISTEN, UNLISTEN and NOTIFY.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A request of the open transaction is verb u8 | channel lp | payload lp.
 * A notification, in a row and in a listener's queue, is process id u32 | channel lp | payload lp.
 *
 * A new channel is joined just before the commit, right after a read of the log. So the listener gets nothing that was
 * committed before its COMMIT began, and all that is committed after it. The queue is filtered once more on the way to the
 * client, which is between transactions, so it does not matter that the commit may still fail. */
#include "sql/session/commands/listen.h"

#include "base/mem.h"
#include "scalar/func/support.h"
#include "sql/catalog/txn/notification_log.h"
#include "sql/session/session_internal.h"

enum {
    PAYLOAD_BYTES_MAX = 7999,
    CHANNELS_MAX = 10000,
    CHANNEL_BYTES = 192, /* with its entries in the listener's map and list */
    ROW_BYTES = 64 << 10,
    REQUEST_BYTES_MAX = 16 << 20, /* of one transaction */
    QUEUE_BYTES_MAX = 32 << 20,   /* of one listener */
};
#define SPACING_NS      (5 * NS_PER_MS) /* between reads, under load */
#define TURN_NS         (NS_PER_MS / 2) /* between looks at whether another fiber's read has ended */
#define READ_TIMEOUT_NS (10 * NS_PER_S)
#define CUT_OFF_NS      (60 * NS_PER_S) /* after so long without a read, the log no longer has what it had then */

/* Reads one database's log for the listeners of one shard. */
struct follower {
    struct sql_engine *engine;
    struct notification_reader reader;
    struct list listeners;
    unsigned references;
    bool reading;
    uint64_t reads_begun, read_completed; /* the number of the last that succeeded */
};

struct channel {
    char name[NAME_BYTES_MAX + 1];
    bool committed, wanted; /* before and after the open transaction's requests */
};

struct listener_state {
    struct sql_session *session;
    struct follower *follower;
    struct link link;
    struct bytes_map by_name;
    struct buf channels; /* of channel_pointer */
    struct buf queue;
    size_t queue_at;
    bool lost; /* its connection is being ended */
};

typedef struct channel *channel_pointer;

struct request_record {
    enum listen_verb verb;
    struct bytes channel, payload, whole;
};

static bool next_request(struct reader *in, struct request_record *out)
{
    if (reader_left(in) == 0) return false;
    struct reader ahead = *in;
    out->verb = reader_u8(&ahead);
    out->channel = reader_lp(&ahead);
    out->payload = reader_lp(&ahead);
    out->whole = reader_bytes(in, reader_left(in) - reader_left(&ahead));
    return true;
}

static bool next_notification(struct reader *in, struct sql_notification *out)
{
    out->process_id = reader_u32(in);
    out->channel = reader_lp(in);
    out->payload = reader_lp(in);
    return !in->failed;
}

static void put_notification(struct sql_notification notification, struct buf *out)
{
    buf_put_u32(out, notification.process_id);
    buf_put_lp(out, notification.channel);
    buf_put_lp(out, notification.payload);
}

size_t listen_kept_bytes(struct sql_session *session)
{
    const struct listener_state *listener = session->listener;
    return session->listen_requests.cap +
           (listener != NULL ? BUF_COUNT(listener->channels, channel_pointer) * CHANNEL_BYTES + listener->queue.cap
                             : 0);
}

/* ---- following the log ---- */

static void lose(struct listener_state *listener, const char *sqlstate, const char *why)
{
    struct sql_error cause;
    sql_error_set(&cause, sqlstate, "terminating connection because it has missed notifications: %s", why);
    listener->lost = true;
    buf_deinit(&listener->queue);
    listener->queue_at = 0;
    listener->session->frontend->terminate(listener->session->frontend_ctx, &cause);
}

static void lose_all(struct follower *follower, const char *why)
{
    for (struct link *link = list_first(&follower->listeners); link != NULL;
         link = list_next(&follower->listeners, link))
        lose(CONTAINER_OF(link, struct listener_state, link), "57P01", why);
    follower->reader.snapshot = 0;
}

static void on_row(void *ctx, struct bytes value)
{
    struct follower *follower = ctx;
    for (struct link *link = list_first(&follower->listeners); link != NULL;
         link = list_next(&follower->listeners, link)) {
        struct listener_state *listener = CONTAINER_OF(link, struct listener_state, link);
        struct sql_notification notification;
        struct sql_error refusal;
        size_t before = listener->queue.n, capacity = listener->queue.cap;
        for (struct reader in = reader_of(value); !listener->lost && next_notification(&in, &notification);)
            if (bytes_map_get(&listener->by_name, notification.channel) != NULL)
                put_notification(notification, &listener->queue);
        if (listener->queue.n > QUEUE_BYTES_MAX) lose(listener, "54000", "its client does not read them");
        else if (listener->queue.cap > capacity &&
                 !session_may_keep(listener->session, KEPT_NOTIFICATIONS, 0, &refusal))
            lose(listener, refusal.sqlstate, refusal.message);
        else if (listener->queue.n > before) listener->session->frontend->notified(listener->session->frontend_ctx);
    }
}

/* Returns once a read has succeeded that began after this call. */
static enum status catch_up(struct follower *follower, struct data_session *data, struct error *err)
{
    uint64_t begun = follower->reads_begun;
    enum status st = ST_OK;
    while (st == ST_OK && follower->reading && follower->read_completed <= begun) st = data_sleep(data, TURN_NS, err);
    if (st != ST_OK || follower->read_completed > begun) return st;
    follower->reading = true;
    follower->reads_begun++;
    st = notification_log_read(data, &follower->reader, err);
    follower->reading = false;
    if (st == ST_OK) follower->read_completed = follower->reads_begun;
    if (st == ST_SESSION_LOST) lose_all(follower, err->text);
    return st;
}

/* What the leader has listed may be older than a call of catch_up, so this does not count as a read for that. */
static bool read_listed(struct follower *follower, struct data_session *data, const struct wakeup *wakeup)
{
    struct error ignored;
    while (follower->reading)
        if (data_sleep(data, TURN_NS, &ignored) != ST_OK) return false;
    follower->reading = true;
    bool ok = notification_log_read_listed(data, &follower->reader, wakeup);
    follower->reading = false;
    return ok;
}

static void follower_unref(struct follower *follower)
{
    if (--follower->references > 0) return;
    map_remove(&follower->engine->registry->followers, follower->reader.table);
    mem_free(follower);
}

static void follow(void *ctx)
{
    struct follower *follower = ctx;
    struct data *data = follower->engine->options.data;
    struct data_session *session = data_session_open(data, PRINCIPAL_NODE);
    struct wakeup *wakeup = wakeup_new(data);
    struct error err;
    uint64_t failing_since_ns = 0;
    while (follower->references > 1 && !data_stopping(data)) {
        uint64_t began_ns = env_now_ns(follower->engine->env);
        data_set_deadline(session, READ_TIMEOUT_NS);
        bool has_read = read_listed(follower, session, wakeup) || catch_up(follower, session, &err) == ST_OK;
        if (has_read || failing_since_ns == 0) failing_since_ns = has_read ? 0 : began_ns;
        if (!has_read && !follower->reading && env_now_ns(follower->engine->env) > failing_since_ns + CUT_OFF_NS) {
            lose_all(follower, "this node has been unable to read them for a minute");
            failing_since_ns = 0;
        }
        wakeup_reset(wakeup, SPACING_NS);
        if (has_read) notification_log_await(&follower->reader, wakeup);
        data_set_deadline(session, 0);
        (void)wakeup_sleep(wakeup, session, UINT64_MAX, &err);
    }
    wakeup_free(wakeup);
    data_session_close(session);
    follower_unref(follower);
}

static struct listener_state *listener_of(struct sql_session *session)
{
    if (session->listener != NULL) return session->listener;
    struct sql_engine *engine = session->engine;
    uint32_t table = session->txn->database->table;
    struct follower *follower = map_get(&engine->registry->followers, table);
    bool is_new = follower == NULL;
    if (is_new) {
        follower = mem_zalloc(sizeof *follower);
        *follower = (struct follower){engine, {table, on_row, follower}, .references = 1};
        list_init(&follower->listeners);
        map_set(&engine->registry->followers, table, follower);
    }
    struct listener_state *listener = session->listener = mem_zalloc(sizeof *listener);
    *listener = (struct listener_state){session, follower, .by_name.seed = session->key.secret};
    list_push_back(&follower->listeners, &listener->link);
    follower->references++;
    if (is_new) data_spawn(engine->options.data, follow, follower);
    return listener;
}

/* ---- channels ---- */

static bool apply_to_channels(struct listener_state *listener, const struct request_record *request,
                              struct sql_error *err)
{
    size_t count = BUF_COUNT(listener->channels, channel_pointer);
    struct channel *channel = bytes_map_get(&listener->by_name, request->channel);
    for (size_t i = 0; request->channel.n == 0 && i < count; i++)
        BUF_ITEMS(listener->channels, channel_pointer)[i]->wanted = false;
    if (channel == NULL && request->verb == VERB_LISTEN) {
        if (count == CHANNELS_MAX)
            return sql_fail(err, "54000", "a session can listen on at most %d channels", CHANNELS_MAX);
        if (!session_may_keep(listener->session, KEPT_NOTIFICATIONS, CHANNEL_BYTES, err)) return false;
        channel = mem_zalloc(sizeof *channel);
        memcpy(channel->name, request->channel.p, request->channel.n);
        bytes_map_add(&listener->by_name, bytes_str(channel->name), channel);
        buf_put(&listener->channels, &channel, sizeof(channel_pointer));
    }
    if (channel != NULL) channel->wanted = request->verb == VERB_LISTEN;
    return true;
}

/* Frees the listener with its last channel. */
static void settle_channels(struct sql_session *session, bool committed, bool all_go)
{
    struct listener_state *listener = session->listener;
    if (listener == NULL) return;
    struct channel **channels = BUF_ITEMS(listener->channels, channel_pointer);
    size_t kept = 0;
    for (size_t i = 0; i < BUF_COUNT(listener->channels, channel_pointer); i++) {
        struct channel *channel = channels[i];
        channel->committed = channel->wanted = !all_go && (committed ? channel->wanted : channel->committed);
        if (channel->committed) channels[kept++] = channel;
        else mem_free(bytes_map_remove(&listener->by_name, bytes_str(channel->name)));
    }
    listener->channels.n = kept * sizeof(channel_pointer);
    if (kept > 0) return;
    link_remove(&listener->link);
    follower_unref(listener->follower);
    bytes_map_deinit(&listener->by_name);
    buf_deinit(&listener->channels);
    buf_deinit(&listener->queue);
    mem_free(listener);
    session->listener = NULL;
}

void listen_stop(struct sql_session *session) { settle_channels(session, true, true); }

/* ---- transactions ---- */

bool listen_request(struct sql_session *session, enum listen_verb verb, struct bytes channel, struct bytes payload,
                    struct sql_error *err)
{
    struct buf *requests = &session->listen_requests;
    if (verb != VERB_UNLISTEN) {
        if (session->txn->historic) return sql_unsupported(err, "LISTEN or NOTIFY with cairn.as_of");
        if (channel.n == 0) return sql_fail(err, "22023", "channel name cannot be empty");
    }
    if (verb == VERB_LISTEN && session->frontend->notified == NULL)
        return sql_unsupported(err, "LISTEN without a client");
    if (channel.n > NAME_BYTES_MAX) return sql_fail(err, "22023", "channel name too long");
    if (payload.n > PAYLOAD_BYTES_MAX) return sql_fail(err, "22023", "payload string too long");
    if (requests->n > REQUEST_BYTES_MAX)
        return sql_fail(err, "54000", "the notifications of a transaction can have at most %d bytes",
                        REQUEST_BYTES_MAX);
    bool frees = verb == VERB_UNLISTEN && session->txn->run->alone;
    if (!frees && !session_may_keep(session, KEPT_NOTIFICATIONS, channel.n + payload.n, err)) return false;
    buf_put_u8(requests, (uint8_t)verb);
    buf_put_lp(requests, channel);
    buf_put_lp(requests, payload);
    return true;
}

/* As in PostgreSQL, a transaction sends equal notifications once. */
static bool write_notifications(struct sql_session *session, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    struct bytes_map seen = {.seed = session->key.secret};
    struct buf row = {0}, rows = {0};
    struct arena arena = {0};
    struct request_record request;
    bool ok = true, more = true;
    for (struct reader in = reader_of(buf_view(&session->listen_requests)); ok && more;) {
        more = next_request(&in, &request);
        if (more && request.verb == VERB_NOTIFY && bytes_map_get(&seen, request.whole) == NULL) {
            bytes_map_add(&seen, request.whole, session);
            put_notification((struct sql_notification){session->key.process_id, request.channel, request.payload},
                             &row);
        }
        if (row.n < (more ? ROW_BYTES : 1u)) continue;
        struct bytes value = bytes_of(arena_copy(&arena, row.p, row.n), row.n);
        buf_put(&rows, &value, sizeof value);
        buf_clear(&row);
        ok = sql_txn_poll(txn, err);
    }
    if (ok && rows.n > 0)
        ok = sql_txn_ok(txn,
                        notification_log_append(txn->data, txn->database->table, BUF_ITEMS(rows, struct bytes),
                                                BUF_COUNT(rows, struct bytes), &txn->data_error),
                        err);
    bytes_map_deinit(&seen);
    buf_deinit(&row);
    buf_deinit(&rows);
    arena_deinit(&arena);
    return ok;
}

static bool has_request(const struct sql_session *session, enum listen_verb verb)
{
    struct request_record request;
    for (struct reader in = reader_of(buf_view(&session->listen_requests)); next_request(&in, &request);)
        if (request.verb == verb) return true;
    return false;
}

bool listen_before_commit(struct sql_session *session, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    struct request_record request;
    if (session->listen_requests.n == 0) return true;
    if (has_request(session, VERB_LISTEN) &&
        !(sql_txn_poll(txn, err) &&
          sql_txn_ok(txn, catch_up(listener_of(session)->follower, txn->side, &txn->data_error), err)))
        return false;
    for (struct reader in = reader_of(buf_view(&session->listen_requests));
         session->listener != NULL && next_request(&in, &request);)
        if (request.verb != VERB_NOTIFY &&
            !(apply_to_channels(session->listener, &request, err) && sql_txn_poll(txn, err)))
            return false;
    return write_notifications(session, err);
}

void listen_end_transaction(struct sql_session *session, bool committed)
{
    if (session->listen_requests.p == NULL) return;
    bool notified = committed && has_request(session, VERB_NOTIFY);
    buf_deinit(&session->listen_requests);
    settle_channels(session, committed, false);
    /* A session gets its own notifications before it is told that it is ready. If the read fails, they come later. */
    struct error ignored;
    if (notified && session->listener != NULL)
        (void)catch_up(session->listener->follower, session->txn->side, &ignored);
}

bool sql_session_next_notification(struct sql_session *session, struct sql_notification *out)
{
    struct listener_state *listener = session->listener;
    if (listener == NULL || session->active || session->transaction.block != BLOCK_NONE) return false;
    if (listener->queue_at > listener->queue.n / 2) {
        buf_consume(&listener->queue, listener->queue_at);
        listener->queue_at = 0;
    }
    while (listener->queue_at < listener->queue.n) {
        struct reader in = reader_of(
            bytes_of(listener->queue.p + listener->queue_at, listener->queue.n - listener->queue_at));
        next_notification(&in, out);
        listener->queue_at = listener->queue.n - reader_left(&in);
        if (bytes_map_get(&listener->by_name, out->channel) != NULL) return true;
    }
    bool had_queue = listener->queue.cap != 0;
    buf_deinit(&listener->queue);
    listener->queue_at = 0;
    if (had_queue) kept_recount(session, KEPT_NOTIFICATIONS);
    return false;
}

/* ---- functions ---- */

bool listen_pg_notify(struct call *call, const struct value *arguments, struct value *out)
{
    struct bytes none = BYTES_LIT("");
    *out = value_string("");
    return listen_request(session_of_txn(call->context->txn), VERB_NOTIFY,
                          arguments[0].null ? none : value_view(arguments[0]),
                          arguments[1].null ? none : value_view(arguments[1]), call->context->error);
}

bool listen_channels(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    const struct listener_state *listener = session_of_txn(call->context->txn)->listener;
    if (listener == NULL || (size_t)state->position >= BUF_COUNT(listener->channels, channel_pointer))
        return end_of_set(state);
    row[0] = value_string(
        arena_strdup(call->context->arena, BUF_ITEMS(listener->channels, channel_pointer)[state->position++]->name));
    return true;
}
