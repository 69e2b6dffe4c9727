/* kafka_client.c - see kafka_client.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/workload/kafka_client.h"

void kafka_client_disconnect(struct kafka_client *client)
{
    if (client->stream != NULL) env_stream_close(client->stream);
    client->stream = NULL;
    buf_clear(&client->input);
}

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct kafka_client *client = ctx;
    buf_put_bytes(&client->input, data);
    fiber_wake(client->fiber);
}

static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text)
{
    kafka_client_disconnect(ctx);
    fiber_wake(((struct kafka_client *)ctx)->fiber);
}

static void on_connected(struct env_stream *stream, void *ctx, enum status st)
{
    if (st != ST_OK) on_closed(stream, ctx, st, "");
}

static bool has_frame(const struct buf *input) { return input->n >= 4 && input->n - 4 >= get_be32(input->p); }

bool kafka_client_call(struct kafka_client *client, struct kafka_message *request, int first_version,
                       uint64_t patience_ns)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    struct buf out = {0};
    int16_t last_version = 0;
    client->fiber = fiber_current();
    fiber_sleep((1 + rng_below(client->rng, 60)) * NS_PER_MS);
    if (rng_below(client->rng, 10) == 0) kafka_client_disconnect(client);
    if (client->stream == NULL) {
        size_t node = rng_below(client->rng, *sim_cluster_address_count(client->cluster));
        client->stream = env_connect(client->loop, sim_cluster_addresses(client->cluster)[node], &events, client,
                                     on_connected);
    }
    kafka_last_version(request->call, &last_version);
    request->version = (int16_t)rng_between(client->rng, (uint64_t)first_version, (uint64_t)last_version);
    kafka_request_encode(request, &out);
    env_stream_write(client->stream, buf_view(&out));
    buf_deinit(&out);
    client->sent_ns = world_now_ns(client->world);
    for (uint64_t waited_ns = 0; client->stream != NULL && !has_frame(&client->input);
         waited_ns = world_now_ns(client->world) - client->sent_ns) {
        if (waited_ns >= patience_ns) kafka_client_disconnect(client);
        else fiber_suspend_for(patience_ns - waited_ns);
    }
    if (client->stream == NULL) return false;
    arena_reset(&client->arena);
    struct bytes frame = bytes_of(arena_copy(&client->arena, client->input.p + 4, client->input.n - 4),
                                  client->input.n - 4);
    client->response = (struct kafka_message){request->call, request->version};
    bool is_whole = kafka_response_decode(&client->arena, frame, &client->response);
    ASSERT(is_whole);
    buf_clear(&client->input);
    return true;
}

const struct kafka_partition *kafka_client_call_on(struct kafka_client *client, struct kafka_message request,
                                                   struct bytes topic_name, struct kafka_partition partition,
                                                   int first_version, uint64_t patience_ns)
{
    struct kafka_topic topic = {topic_name, .partitions = {&partition, 1}};
    struct kafka_group group = {request.group_id, .topics = {&topic, 1}};
    request.topics = group.topics;
    request.groups = (struct kafka_array){&group, 1};
    if (!kafka_client_call(client, &request, first_version, patience_ns)) return NULL;
    const struct kafka_group *groups = client->response.groups.items;
    const struct kafka_topic *topics = groups != NULL ? groups->topics.items : client->response.topics.items;
    return topics->partitions.items;
}

bool kafka_client_create_topic(struct kafka_client *client, struct bytes name, int32_t partition_count,
                               bool is_compacted)
{
    struct kafka_topic topic = {name, .replica_count = -1, .partition_count = partition_count};
    struct kafka_message request = {KAFKA_CREATE_TOPICS, .topics = {&topic, 1}};
    struct kafka_config compaction[] = {{BYTES_LIT("cleanup.policy"), BYTES_LIT("compact")},
                                        {BYTES_LIT("min.cleanable.dirty.ratio"), BYTES_LIT("0")},
                                        {BYTES_LIT("segment.ms"), BYTES_LIT("1")}};
    if (is_compacted) topic.configs = (struct kafka_array){compaction, ARRAY_COUNT(compaction)};
    if (!kafka_client_call(client, &request, 0, KAFKA_PATIENCE_NS)) return false;
    int error = ((const struct kafka_topic *)client->response.topics.items)->error;
    return error == KAFKA_OK || error == KAFKA_TOPIC_ALREADY_EXISTS;
}

void kafka_client_deinit(struct kafka_client *client)
{
    kafka_client_disconnect(client);
    buf_deinit(&client->input);
    arena_deinit(&client->arena);
}
