/* pg_client_test_util.h - a simulated client of the PostgreSQL protocol, which sends one simple query after the other.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It connects to any node, and again after an error in a transaction block or a long silence. */
#ifndef CAIRN_SIM_PG_CLIENT_TEST_UTIL_H
#define CAIRN_SIM_PG_CLIENT_TEST_UTIL_H

#include "format/pg_message.h"
#include "sim/scenario/rig_test_util.h"

#define PG_CLIENT_PATIENCE_NS (15 * NS_PER_S)

struct pg_client {
    /* set by the test */
    struct sim_cluster *cluster;
    struct rng *rng;
    uint64_t rest_ms_max;                        /* between queries */
    bool (*is_wanted)(struct pg_client *client); /* false: it rests again */
    void (*choose)(struct pg_client *client);    /* fills `request` */
    void (*row)(struct pg_client *client, struct bytes first_value);
    void (*error)(struct pg_client *client, const char *sqlstate, const char *message);
    void (*succeeded)(struct pg_client *client);
    char request[1600];
    void (*notified)(struct pg_client *client, struct bytes payload); /* needed only after LISTEN */
    const char *database;                                             /* NULL: cairn */
    const char *address;                                              /* NULL: a random node's */

    struct env_loop *loop;
    struct env_stream *stream;
    struct env_timer timer; /* for the next request, or for the answer to this one */
    uint8_t input[1 << 17];
    size_t input_bytes;
    bool waiting, asked, failed;
};

static inline void pg_client_send(struct pg_client *client, char type, struct bytes body)
{
    struct buf message = {0};
    pg_message_put(&message, type, body);
    env_stream_write(client->stream, buf_view(&message));
    buf_deinit(&message);
    client->waiting = true;
    client->failed = false;
    env_timer_start(&client->timer, PG_CLIENT_PATIENCE_NS);
}

static inline void pg_client_rest(struct pg_client *client)
{
    client->waiting = client->asked = false;
    env_timer_start(&client->timer, rng_between(client->rng, 1, client->rest_ms_max) * NS_PER_MS);
}

static inline void pg_client_disconnect(struct pg_client *client)
{
    env_stream_close(client->stream);
    client->stream = NULL;
    client->input_bytes = 0;
    pg_client_rest(client);
}

/* Returns false if the connection is to be dropped, which also ends a failed transaction. */
static inline bool pg_client_take(struct pg_client *client, const struct pg_message *message)
{
    if (message->type == 'D') client->row(client, bytes_of(message->body.p + 6, message->body.n - 6));
    if (message->type == 'A') { /* a process id, the channel and the payload */
        const char *channel = (const char *)message->body.p + 4;
        client->notified(client, bytes_str(channel + strlen(channel) + 1));
    }
    if (message->type == 'E') {
        client->failed = true;
        client->error(client, pg_error_field(message->body, 'C'), pg_error_field(message->body, 'M'));
    }
    if (message->type != 'Z') return true;
    if (client->asked && !client->failed) client->succeeded(client);
    pg_client_rest(client);
    return message->body.p[0] == 'I';
}

static inline void pg_client_on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct pg_client *client = ctx;
    ASSERT(client->input_bytes + data.n <= sizeof client->input);
    memcpy(client->input + client->input_bytes, data.p, data.n);
    client->input_bytes += data.n;
    struct pg_message message;
    while (pg_message_parse(bytes_of(client->input, client->input_bytes), true, &message) == PG_FRAME_WHOLE) {
        if (!pg_client_take(client, &message)) {
            pg_client_disconnect(client);
            return;
        }
        client->input_bytes -= message.size;
        memmove(client->input, client->input + message.size, client->input_bytes);
    }
}

static inline void pg_client_on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text)
{
    pg_client_disconnect(ctx);
}

static inline void pg_client_on_connected(struct env_stream *stream, void *ctx, enum status st)
{
    if (st != ST_OK) pg_client_disconnect(ctx);
}

static inline void pg_client_on_timer(struct env_timer *timer)
{
    static const struct env_stream_events events = {.data = pg_client_on_data, .closed = pg_client_on_closed};
    struct pg_client *client = CONTAINER_OF(timer, struct pg_client, timer);
    if (client->waiting) {
        pg_client_disconnect(client);
    } else if (!client->is_wanted(client)) {
        pg_client_rest(client);
    } else if (client->stream == NULL) {
        uint64_t node = rng_below(client->rng, *sim_cluster_address_count(client->cluster));
        const char *address = client->address != NULL ? client->address : sim_cluster_addresses(client->cluster)[node];
        client->stream = env_connect(client->loop, address, &events, client, pg_client_on_connected);
        struct buf startup = {0};
        buf_put_bytes(&startup, BYTES_LIT("\0\3\0\0user\0cairn\0"));
        if (client->database != NULL) buf_printf(&startup, "database%c%s%c", 0, client->database, 0);
        buf_put_u8(&startup, 0);
        pg_client_send(client, 0, buf_view(&startup));
        buf_deinit(&startup);
    } else {
        client->choose(client);
        client->asked = true;
        pg_client_send(client, 'Q', bytes_of(client->request, strlen(client->request) + 1));
    }
}

static inline void pg_client_start(struct pg_client *client, struct env_loop *loop)
{
    client->loop = loop;
    env_timer_init(loop, &client->timer, pg_client_on_timer);
    pg_client_rest(client);
}

#endif
