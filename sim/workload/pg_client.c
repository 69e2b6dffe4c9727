/* pg_client.c - see pg_client.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/workload/pg_client.h"

#include "format/pg_message.h"

void pg_client_send(struct pg_client *client, char type, struct bytes body)
{
    struct buf message = {0};
    pg_message_put(&message, type, body);
    env_stream_write(client->stream, buf_view(&message));
    buf_deinit(&message);
    client->waiting = true;
    client->failed = false;
    env_timer_start(&client->timer, PG_CLIENT_PATIENCE_NS);
}

static void pg_client_rest(struct pg_client *client)
{
    client->waiting = client->asked = false;
    env_timer_start(&client->timer, rng_between(client->rng, 1, client->rest_ms_max) * NS_PER_MS);
}

void pg_client_disconnect(struct pg_client *client)
{
    env_stream_close(client->stream);
    client->stream = NULL;
    client->input_bytes = 0;
    pg_client_rest(client);
}

/* Returns false if the connection is to be dropped, which also ends a failed transaction. */
static bool pg_client_take(struct pg_client *client, const struct pg_message *message)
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
    return message->body.p[0] == 'I' || client->keeps_block;
}

static void pg_client_on_data(struct env_stream *stream, void *ctx, struct bytes data)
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

static void pg_client_on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text)
{
    pg_client_disconnect(ctx);
}

static void pg_client_on_connected(struct env_stream *stream, void *ctx, enum status st)
{
    if (st != ST_OK) pg_client_disconnect(ctx);
}

static void pg_client_on_timer(struct env_timer *timer)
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

void pg_client_start(struct pg_client *client, struct env_loop *loop)
{
    client->loop = loop;
    env_timer_init(loop, &client->timer, pg_client_on_timer);
    pg_client_rest(client);
}
