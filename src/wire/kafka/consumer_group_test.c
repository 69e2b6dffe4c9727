/* consumer_group_test.c - members of the consumer protocol under seeded faults, with a checker of who reads which partition.
 * With CAIRN_MUTATIONS, each planted bug must be found.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Clients join, leave, crash, stall and change their subscriptions, and topics grow. Requests are held up, repeated and lost, and so
 * are answers. Each request acts on the stored bytes, as it would on any node. The checker knows only what clients are told:
 *
 * - No client begins to read a partition that another reads, unless that one's session has ended. A session may end only by the
 *   client's own leave, or after a time-out.
 * - A commit that is accepted never follows one from a later reader of that partition.
 * - Once the faults stop, each partition that somebody subscribes to gets a reader. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/mutation.h"
#include "base/status.h"
#include "base/tier_test_util.h"
#include "wire/kafka/group.h"

enum { CLIENTS = 6, TOPICS = 3, PARTITIONS = 8, IN_FLIGHT_MAX = 256 };
enum { TICK_MS = 50, SESSION_MS = 6000, REBALANCE_MS = 8000, FAULTY_TICKS = 2400, CALM_TICKS = 600 };

/* A set of partitions has the bit topic * PARTITIONS + number. */
struct client {
    char id[16];
    unsigned topics; /* a bit for each */
    int32_t epoch;
    uint32_t assigned, reads;
    uint64_t turns[TOPICS * PARTITIONS]; /* which reader of each partition it is */
    uint64_t awaited;                    /* the number of the request whose answer it would take */
    uint64_t stalled_until_ms;
    uint64_t heard_ms, revoked_ms; /* when a heartbeat of it last succeeded, and when one last took partitions away */
    uint32_t granted;              /* by that heartbeat, whether or not the answer arrived */
    bool is_evicted;               /* its session has ended, which it may not know yet */
};

struct request {
    uint64_t number, due_ms;
    size_t client;
    char id[16];
    int32_t epoch;
    unsigned topics;
    uint32_t owned;
    bool reports_owned, is_commit;
    unsigned committed; /* a bit's number */
    uint64_t turn;
};

static struct {
    struct rng rng;
    struct arena arena;
    struct buf stored;
    uint64_t now_ms, last_number;
    bool has_faults, prefers_range;
    uint32_t partition_counts[TOPICS];
    struct client clients[CLIENTS];
    struct request in_flight[IN_FLIGHT_MAX];
    size_t in_flight_count;
    uint64_t turns[TOPICS * PARTITIONS], committed_turns[TOPICS * PARTITIONS];
    size_t handovers, refused_commits, evictions;
    const char *finding;
} w;

static const char *const topic_names[TOPICS] = {"a", "b", "c"};

static bool faults(uint64_t one_in) { return w.has_faults && rng_chance(&w.rng, one_in); }

/* The first four clients are two pairs with the same instance id. */
static struct bytes instance_of(size_t client)
{
    return client < 4 ? bytes_str(client < 2 ? "left" : "right") : (struct bytes){0};
}

/* ---- the clients ---- */

static void send(size_t index, struct request request)
{
    request.client = index;
    memcpy(request.id, w.clients[index].id, sizeof request.id);
    for (int copies = faults(10) ? 0 : faults(10) ? 2 : 1; copies > 0 && w.in_flight_count < IN_FLIGHT_MAX; copies--) {
        request.due_ms = w.now_ms + (faults(5) ? rng_below(&w.rng, SESSION_MS) : 0);
        w.in_flight[w.in_flight_count++] = request;
    }
}

static void forget_assignment(struct client *client)
{
    client->epoch = CONSUMER_JOINS;
    client->assigned = client->reads = 0;
    client->awaited = 0;
}

static void start_again(size_t index)
{
    struct client *client = &w.clients[index];
    *client = (struct client){.topics = rng_chance(&w.rng, 2) ? 7 : (unsigned)rng_between(&w.rng, 1, 7)};
    snprintf(client->id, sizeof client->id, "m%llu", (unsigned long long)++w.last_number);
}

static void take_assignment(struct client *client)
{
    uint32_t gained = client->assigned & ~client->reads;
    for (const struct client *other = w.clients; other < w.clients + CLIENTS; other++)
        if (!client->is_evicted && !other->is_evicted && (other->reads & gained) != 0)
            w.finding = "a partition has two readers";
    for (unsigned bit = 0; bit < TOPICS * PARTITIONS; bit++)
        if ((gained >> bit & 1) != 0) client->turns[bit] = ++w.turns[bit];
    w.handovers += gained != 0;
    client->reads |= gained;
}

static void run_client(size_t index)
{
    struct client *client = &w.clients[index];
    if (w.now_ms < client->stalled_until_ms) return;
    if (faults(600)) client->stalled_until_ms = w.now_ms + rng_below(&w.rng, 2 * SESSION_MS);
    if (faults(150)) client->topics = (unsigned)rng_between(&w.rng, 1, 7);
    if (faults(250)) {
        bool pauses = instance_of(index).n != 0 && rng_chance(&w.rng, 2);
        if (!rng_chance(&w.rng, 4)) send(index, (struct request){.epoch = pauses ? CONSUMER_PAUSES : CONSUMER_LEAVES});
        start_again(index);
    }
    if (rng_chance(&w.rng, 10)) client->reads &= client->assigned; /* letting go takes a while */
    unsigned bit = (unsigned)rng_below(&w.rng, TOPICS * PARTITIONS);
    if ((client->reads >> bit & 1) != 0)
        send(index,
             (struct request){.epoch = client->epoch, .is_commit = true, .committed = bit, .turn = client->turns[bit]});
    if (!rng_chance(&w.rng, 4)) return;
    client->awaited = ++w.last_number;
    send(index, (struct request){client->awaited, .epoch = client->epoch, .topics = client->topics,
                                 .owned = client->reads, .reports_owned = rng_chance(&w.rng, 2)});
}

/* ---- the coordinator ---- */

static struct kafka_message message_of(const struct request *request)
{
    struct kafka_message message = {.member_id = bytes_str(request->id),
                                    .instance_id = instance_of(request->client),
                                    .generation = request->epoch,
                                    .rebalance_timeout_ms = REBALANCE_MS,
                                    .assignor = w.prefers_range ? BYTES_LIT("range") : (struct bytes){0},
                                    .topics.is_null = !request->reports_owned && !request->is_commit};
    for (unsigned bit = 0; bit < TOPICS * PARTITIONS; bit++) {
        if (request->is_commit ? bit != request->committed : (request->owned >> bit & 1) == 0) continue;
        struct kafka_topic *topic = KAFKA_ADD(kafka_topic, &w.arena, message.topics);
        topic->id = kafka_topic_uuid(bit / PARTITIONS + 1);
        KAFKA_ADD(kafka_number, &w.arena, topic->partition_numbers)->value = (int32_t)(bit % PARTITIONS);
        KAFKA_ADD(kafka_partition, &w.arena, topic->partitions)->index = (int32_t)(bit % PARTITIONS);
    }
    return message;
}

static void serve_commit(struct group *group, const struct request *request)
{
    struct kafka_message message = message_of(request);
    message.call = KAFKA_OFFSET_COMMIT;
    if (group_commit(group, &message) != KAFKA_OK) {
        w.refused_commits++;
        return;
    }
    if (request->turn < w.committed_turns[request->committed]) w.finding = "a former reader has overwritten an offset";
    w.committed_turns[request->committed] = request->turn;
}

static uint32_t set_of(struct kafka_array topics)
{
    uint32_t set = 0;
    KAFKA_EACH (kafka_topic, topic, topics)
        KAFKA_EACH (kafka_number, number, topic->partition_numbers)
            set |= 1u << ((topic->id.high - 1) * PARTITIONS + (uint64_t)number->value);
    return set;
}

static void serve_heartbeat(struct group *group, const struct request *request)
{
    struct client *client = &w.clients[request->client];
    struct kafka_message message = message_of(request);
    struct consumer_topic topics[TOPICS];
    struct consumer_heartbeat heartbeat = {&message, BYTES_LIT("host"), SESSION_MS, true, topics};
    struct consumer_answer answer = {0};
    for (size_t t = 0; t < TOPICS; t++)
        if ((request->topics >> t & 1) != 0)
            topics[heartbeat.topic_count++] = (struct consumer_topic){t + 1, bytes_str(topic_names[t]),
                                                                      w.partition_counts[t]};
    enum kafka_error error = group_consumer_heartbeat(group, &heartbeat, &answer);
    if (strcmp(request->id, client->id) != 0) return;
    if (error == KAFKA_OK) {
        if ((client->granted & ~set_of(answer.topics)) != 0) client->revoked_ms = w.now_ms;
        client->granted = set_of(answer.topics);
        client->heard_ms = w.now_ms;
    }
    if (request->number != client->awaited || faults(10)) return;
    client->awaited = 0;
    if (error != KAFKA_OK) {
        if (!client->is_evicted && client->epoch != CONSUMER_JOINS && w.finding == NULL)
            w.finding = "a member has been fenced without cause";
        forget_assignment(client);
        return;
    }
    client->is_evicted = false;
    client->epoch = answer.epoch;
    client->assigned = set_of(answer.topics);
    take_assignment(client);
}

/* Only time passes in group_decode, so whoever is missing afterwards must have timed out. */
static void note_evictions(const struct group *before, const struct group *after)
{
    for (struct client *client = w.clients; client < w.clients + CLIENTS; client++) {
        const struct group *groups[] = {before, after};
        bool is_member[2] = {0};
        for (size_t g = 0; g < 2; g++)
            for (size_t i = 0; groups[g]->consumers != NULL && i < groups[g]->consumers->member_count; i++)
                is_member[g] = is_member[g] || bytes_equal(groups[g]->consumers->members[i].id, bytes_str(client->id));
        if (!is_member[0] || is_member[1]) continue;
        bool is_late = client->revoked_ms != 0 && w.now_ms >= client->revoked_ms + REBALANCE_MS;
        if (w.now_ms < client->heard_ms + SESSION_MS && !is_late) w.finding = "a member has been removed too early";
        client->is_evicted = true;
        client->granted = 0;
        w.evictions++;
    }
}

static void serve(const struct request *request)
{
    struct group before, group;
    struct buf changed = {0};
    assert_true(group_decode(&w.arena, buf_view(&w.stored), 0, &before));
    assert_true(group_decode(&w.arena, buf_view(&w.stored), w.now_ms, &group));
    note_evictions(&before, &group);
    if (request->is_commit) serve_commit(&group, request);
    else serve_heartbeat(&group, request);
    group_encode(&group, &changed);
    buf_deinit(&w.stored);
    w.stored = changed;
    arena_reset(&w.arena);
}

/* ---- a run ---- */

static void tick(void)
{
    w.now_ms += TICK_MS;
    uint32_t *partition_count = &w.partition_counts[rng_below(&w.rng, TOPICS)];
    if (faults(200) && *partition_count < PARTITIONS) ++*partition_count;
    for (size_t i = 0; i < CLIENTS; i++) run_client(i);
    for (size_t i = 0; i < w.in_flight_count;) {
        struct request request = w.in_flight[i];
        if (request.due_ms > w.now_ms) {
            i++;
            continue;
        }
        w.in_flight[i] = w.in_flight[--w.in_flight_count];
        serve(&request);
    }
}

static bool is_all_read(void)
{
    uint32_t wanted = 0, read = 0;
    for (const struct client *client = w.clients; client < w.clients + CLIENTS; client++) {
        for (size_t t = 0; t < TOPICS && client->epoch != CONSUMER_JOINS; t++)
            if ((client->topics >> t & 1) != 0) wanted |= ((1u << w.partition_counts[t]) - 1) << t * PARTITIONS;
        read |= client->reads;
    }
    return wanted != 0 && read == wanted;
}

/* Returns what the checker has found, or NULL. */
static const char *run(uint64_t seed)
{
    memset(&w, 0, sizeof w);
    rng_init(&w.rng, seed);
    w.prefers_range = seed % 3 == 0;
    for (size_t t = 0; t < TOPICS; t++) w.partition_counts[t] = (uint32_t)rng_between(&w.rng, 1, 4);
    for (size_t i = 0; i < CLIENTS; i++) start_again(i);
    for (int i = 0; i < FAULTY_TICKS + CALM_TICKS && w.finding == NULL; i++) {
        w.has_faults = i < FAULTY_TICKS;
        tick();
    }
    if (w.finding == NULL && !is_all_read()) w.finding = "a partition is left without a reader";
    if (w.finding != NULL) printf("seed %d, at %d ms: %s\n", (int)seed, (int)w.now_ms, w.finding);
    buf_deinit(&w.stored);
    arena_deinit(&w.arena);
    return w.finding;
}

static void test_no_partition_has_two_owners(void **state)
{
    size_t handovers = 0, refused_commits = 0, evictions = 0, seed_count = by_tier(50, 2000);
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        assert_null(run(seed));
        handovers += w.handovers;
        refused_commits += w.refused_commits;
        evictions += w.evictions;
    }
    printf("%zu handovers, %zu refused commits, %zu evictions\n", handovers, refused_commits, evictions);
    assert_true(handovers > 20 * seed_count && refused_commits > seed_count && evictions > seed_count);
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const struct {
        const char *name, *finding;
    } bugs[] = {{"revocation_is_not_awaited", "a partition has two readers"},
                {"late_heartbeat_confirms_revocation", "a partition has two readers"},
                {"static_member_is_displaced", "a partition has two readers"},
                {"commit_of_earlier_ownership_counts", "a former reader has overwritten an offset"}};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        bool found = false;
        printf("planted: %s\n", bugs[i].name);
        mutation_set(bugs[i].name);
        for (uint64_t seed = 1; seed <= 500 && !found; seed++)
            found = run(seed) != NULL && strcmp(w.finding, bugs[i].finding) == 0;
        mutation_set(NULL);
        assert_true(found);
    }
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_partition_has_two_owners),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
