/* mixed_group_test.c - groups that change their protocol a member at a time, with a checker of who reads which partition.
 * With CAIRN_MUTATIONS, the planted bug must be found.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A stable classic group has members that let go of everything before they join again, and cooperative ones. Members stop or crash, and
 * start again with any protocol. Each call acts on the stored bytes, and the members' calls interleave at random. No partition may
 * ever have two readers, a member that goes on is never fenced, and in the end each partition has a reader. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/mutation.h"
#include "base/tier_test_util.h"
#include "wire/kafka/mixed_group.h"

enum { CLIENTS = 4, PARTITIONS = 12, TICK_MS = 50, SESSION_MS = 6000, CHANGING_TICKS = 600, CALM_TICKS = 600 };
enum kind { EAGER, COOPERATIVE, NEW_PROTOCOL };
enum next_call { JOIN, SYNC, HEARTBEAT };

struct client {
    enum kind kind;
    enum next_call next;
    char id[16]; /* empty until a classic one has joined */
    int32_t epoch;
    uint32_t reads; /* a bit for each partition */
};

static struct {
    struct rng rng;
    struct arena arena;
    struct buf stored;
    struct group group;
    uint64_t now_ms;
    unsigned last_id, mixed_calls;
    struct client clients[CLIENTS];
    const char *finding;
} w;

static const struct consumer_topic topic = {1, {(const uint8_t *)"t", 1}, PARTITIONS};

static void load(void) { assert_true(group_decode(&w.arena, buf_view(&w.stored), w.now_ms, &w.group)); }

static void store(void)
{
    struct buf changed = {0};
    group_encode(&w.group, &changed);
    w.mixed_calls += w.group.consumers != NULL && consumer_group_is_mixed(w.group.consumers);
    buf_deinit(&w.stored);
    w.stored = changed;
    arena_reset(&w.arena);
}

static struct kafka_array topics_of(uint32_t partitions)
{
    struct kafka_array topics = {0};
    struct kafka_topic *only = KAFKA_ADD(kafka_topic, &w.arena, topics);
    *only = (struct kafka_topic){topic.name, .id = kafka_topic_uuid(topic.id)};
    for (int32_t i = 0; i < PARTITIONS; i++)
        if ((partitions >> i & 1) != 0) KAFKA_ADD(kafka_number, &w.arena, only->partition_numbers)->value = i;
    return topics;
}

static void begin_reading(struct client *client, uint32_t assigned)
{
    client->reads = assigned;
    for (const struct client *other = w.clients; other < w.clients + CLIENTS; other++)
        if (other != client && (other->reads & assigned) != 0) w.finding = "a partition has two readers";
}

static bool is_accepted(enum kafka_error error)
{
    if (error != KAFKA_OK && error != KAFKA_REBALANCE_IN_PROGRESS) w.finding = "a member has been fenced";
    return error == KAFKA_OK;
}

/* ---- classic members ---- */

static struct kafka_message call_of(const struct client *client, int16_t call)
{
    return (struct kafka_message){call, .member_id = bytes_str(client->id), .generation = client->epoch};
}

static struct kafka_message join_of(const struct client *client)
{
    struct kafka_message request = call_of(client, KAFKA_JOIN_GROUP);
    struct kafka_array names = {&(struct kafka_name){topic.name}, 1};
    struct bytes subscription = classic_subscription_encode(&w.arena, names),
                 kept = classic_assignment_encode(&w.arena, topics_of(client->reads));
    struct buf metadata = {0};
    buf_put_bytes(&metadata, subscription);
    metadata.p[1] = 1; /* the version that has the partitions */
    buf_put(&metadata, kept.p + 2, kept.n - 6);
    *KAFKA_ADD(kafka_protocol, &w.arena, request.protocols) = (struct kafka_protocol){
        BYTES_LIT("sticky"), bytes_of(arena_copy(&w.arena, metadata.p, metadata.n), metadata.n)};
    buf_deinit(&metadata);
    request.protocol_type = BYTES_LIT("consumer");
    request.session_timeout_ms = request.rebalance_timeout_ms = SESSION_MS;
    return request;
}

static struct group_joiner new_joiner(void)
{
    return (struct group_joiner){bytes_str(arena_printf(&w.arena, "m%u", ++w.last_id)), BYTES_LIT("host"), w.now_ms};
}

static void join_mixed(struct client *client)
{
    const struct consumer *member;
    struct group_joiner joiner = new_joiner();
    if (client->kind == EAGER) client->reads = 0;
    struct kafka_message request = join_of(client);
    assert_int_equal(mixed_group_names(w.group.consumers, &request).n, 1 + topic.name.n);
    if (!is_accepted(mixed_group_join(w.group.consumers, &request, &joiner, (struct found_topics){&topic, 1}, &member)))
        return;
    if (client->id[0] == 0)
        snprintf(client->id, sizeof client->id, "%.*s", (int)member->id.n, (const char *)member->id.p);
    client->epoch = member->epoch;
    client->next = SYNC;
}

static void sync_mixed(struct client *client)
{
    struct kafka_message request = call_of(client, KAFKA_SYNC_GROUP), answer;
    uint32_t assigned = 0;
    if (!is_accepted(mixed_group_sync(w.group.consumers, &request, &answer))) return;
    struct reader in = reader_of(answer.assignment);
    reader_be16(&in);
    if (reader_be32(&in) != 0 && bytes_equal(reader_bytes(&in, reader_be16(&in)), topic.name))
        for (uint32_t left = reader_be32(&in); left != 0; left--) assigned |= 1u << reader_be32(&in);
    client->next = (client->reads & ~assigned) != 0 ? JOIN : HEARTBEAT;
    begin_reading(client, assigned);
}

static void heartbeat_mixed(struct client *client)
{
    struct kafka_message request = call_of(client, KAFKA_HEARTBEAT), commit = call_of(client, KAFKA_OFFSET_COMMIT);
    commit.version = 2;
    is_accepted(group_commit(&w.group, &commit));
    if (!is_accepted(mixed_group_heartbeat(w.group.consumers, &request, (struct found_topics){&topic, 1})))
        client->next = JOIN;
}

/* The first member leads, and deals the partitions out. */
static void form_classic_group(void)
{
    struct kafka_array assignments = {0};
    load();
    for (size_t round = 0; round < 2; round++)
        for (struct client *client = w.clients; client < w.clients + (round == 0 ? CLIENTS : 1); client++) {
            struct group_joiner joiner = new_joiner();
            struct kafka_message request = join_of(client);
            request.member_id = bytes_str(arena_strdup(&w.arena, client->id));
            assert_int_equal(group_join(&w.group, &request, &joiner, &client->epoch), KAFKA_OK);
            if (round == 0) snprintf(client->id, sizeof client->id, "%s", (const char *)joiner.new_id.p);
        }
    for (size_t i = 0; i < PARTITIONS; i++) w.clients[rng_below(&w.rng, CLIENTS)].reads |= 1u << i;
    for (struct client *client = w.clients; client < w.clients + CLIENTS; client++) {
        client->kind = rng_chance(&w.rng, 2) ? EAGER : COOPERATIVE;
        client->next = HEARTBEAT;
        client->epoch = w.group.generation;
        *KAFKA_ADD(kafka_member, &w.arena, assignments) = (struct kafka_member){
            bytes_str(client->id), .assignment = classic_assignment_encode(&w.arena, topics_of(client->reads))};
    }
    struct kafka_message sync = call_of(&w.clients[0], KAFKA_SYNC_GROUP);
    sync.members = assignments;
    assert_int_equal(group_sync(&w.group, &sync), KAFKA_OK);
    assert_int_equal(w.group.state, GROUP_STABLE);
    store();
}

/* ---- members of the consumer protocol ---- */

static void heartbeat_new(struct client *client, int32_t epoch)
{
    struct consumer_answer answer;
    struct kafka_message request = {.member_id = bytes_str(client->id),
                                    .generation = epoch,
                                    .rebalance_timeout_ms = SESSION_MS,
                                    .topics = topics_of(client->reads)};
    struct consumer_heartbeat heartbeat = {&request, BYTES_LIT("host"),  SESSION_MS, true, &topic,
                                           1,        .may_convert = true};
    uint32_t assigned = 0;
    if (!is_accepted(group_consumer_heartbeat(&w.group, &heartbeat, &answer))) return;
    KAFKA_EACH (kafka_topic, given, answer.topics)
        KAFKA_EACH (kafka_number, number, given->partition_numbers) assigned |= 1u << number->value;
    client->epoch = answer.epoch;
    begin_reading(client, assigned);
}

/* ---- a run ---- */

static void call(struct client *client)
{
    load();
    if (client->kind == NEW_PROTOCOL) heartbeat_new(client, client->epoch);
    else (client->next == JOIN ? join_mixed : client->next == SYNC ? sync_mixed : heartbeat_mixed)(client);
    store();
}

static void restart(struct client *client, enum kind kind)
{
    bool is_member = client->id[0] != 0 && client->epoch != CONSUMER_JOINS, crashes = rng_chance(&w.rng, 4);
    client->reads = 0;
    load();
    if (is_member && !crashes && client->kind == NEW_PROTOCOL) heartbeat_new(client, CONSUMER_LEAVES);
    else if (is_member && !crashes) is_accepted(group_leave(&w.group, bytes_str(client->id), BYTES_LIT("")));
    store();
    *client = (struct client){kind};
    if (kind == NEW_PROTOCOL) snprintf(client->id, sizeof client->id, "n%u", ++w.last_id);
    call(client);
}

/* Returns what the checker has found, or NULL. */
static const char *run(uint64_t seed)
{
    uint32_t read = 0;
    memset(&w, 0, sizeof w);
    rng_init(&w.rng, seed);
    form_classic_group();
    restart(&w.clients[rng_below(&w.rng, CLIENTS)], NEW_PROTOCOL);
    for (int tick = 0; tick < CHANGING_TICKS + CALM_TICKS && w.finding == NULL; tick++) {
        w.now_ms += TICK_MS;
        for (size_t i = 0; i < CLIENTS; i++)
            if ((tick + i) % 20 == 0 || rng_chance(&w.rng, 10)) call(&w.clients[i]);
        if (tick < CHANGING_TICKS && rng_chance(&w.rng, 60))
            restart(&w.clients[rng_below(&w.rng, CLIENTS)], (enum kind)rng_below(&w.rng, 3));
    }
    for (size_t i = 0; i < CLIENTS; i++) read |= w.clients[i].reads;
    if (w.finding == NULL && read != (1u << PARTITIONS) - 1) w.finding = "a partition is left without a reader";
    if (w.finding != NULL) printf("seed %d, at %d ms: %s\n", (int)seed, (int)w.now_ms, w.finding);
    buf_deinit(&w.stored);
    arena_deinit(&w.arena);
    return w.finding;
}

static void test_no_partition_has_two_readers(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(100, 5000); seed++) {
        assert_null(run(seed));
        assert_int_not_equal(w.mixed_calls, 0);
    }
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bug_is_found(void **state)
{
    mutation_set("unreported_partitions_are_granted");
    assert_string_equal(run(1), "a partition has two readers");
    mutation_set(NULL);
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_partition_has_two_readers),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bug_is_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
