/* cold_storms_test.c - files and a topic move to a cold store and back, while that fails, lags, garbles and loses answers, and while
 * nodes fail. Clients read what they wrote, and the store ends with exactly the objects that rows name. With CAIRN_MUTATIONS, each
 * planted bug must be found. The optional argument is the number of seeds.
 * SPDX-License-Identifier: Apache-2.0
 *
 * test-tier: full */
#include <inttypes.h>
#include <stdlib.h>

#include "blob/cold/cold_place.h"
#include "blob/files/lifecycle.h"
#include "blob/keeper/keeper_internal.h"
#include "data/projects.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/scenario/scenario.h"
#include "sim/workload/files.h"
#include "sim/workload/topics.h"
#include "topic/topic_log.h"

#define TOPIC   BYTES_LIT("events")
#define F(name) (1u << FAULT_##name)

enum { OBJECTS_MAX = 1 << 15, PATIENCE_S = 200, HUNT_SEEDS = 6 };

static const struct blob_limits small_limits = {.inline_bytes = 75,
                                                .chunk_bytes = 2000,
                                                .volume_bytes = 64 << 10,
                                                .free_after_ns = 2 * NS_PER_S,
                                                .upload_expiry_ns = 6 * NS_PER_S,
                                                .pause_ns = 400 * NS_PER_MS,
                                                .scrub_pause_ns = 400 * NS_PER_MS,
                                                .day_ns = NS_PER_S};

/* ---- the store, whose memory is no node's ---- */

struct object {
    char folder[32];
    struct cold_name name;
    uint64_t arrives_ns; /* a put that its client has given up may land later */
    uint8_t *bytes;
    size_t size;
};

static struct {
    struct world *world;
    struct sim_cluster *cluster;
    struct sim_files *files;
    struct sim_topics topics;
    struct object objects[OBJECTS_MAX];
    size_t count;
    bool is_shaky, is_down;
    uint64_t puts, gets, named;
    uint8_t wanted_class;
    char finding[300];
} now;

#define FIND(...) (now.finding[0] == 0 ? (void)snprintf(now.finding, sizeof now.finding, __VA_ARGS__) : (void)0)

static bool happens(uint64_t one_in) { return now.is_shaky && rng_chance(world_rng(now.world), one_in); }
static bool has_arrived(const struct object *o) { return o->arrives_ns <= world_now_ns(now.world); }

static struct object *find_object(const char *folder, const char *name)
{
    for (struct object *o = now.objects; o < now.objects + now.count; o++)
        if (strcmp(o->name.text, name) == 0 && (folder == NULL || strcmp(o->folder, folder) == 0) && has_arrived(o))
            return o;
    return NULL;
}

/* The way there, and the way back. */
static enum status travel(struct cold_request request)
{
    fiber_sleep(NS_PER_MS * (1 + rng_below(world_rng(now.world), happens(20) ? 1500 : 20)));
    return now.is_down || happens(40) ? error_set(request.err, ST_IO, "the store does not answer") : ST_OK;
}

static enum status put(struct cold_request request, const char *name, struct bytes content)
{
    enum status st = travel(request);
    if (st != ST_OK && !happens(2)) return st;
    if (find_object(request.folder, name) != NULL) FIND("the name %s was used twice", name);
    ASSERT(now.count < OBJECTS_MAX);
    struct object *o = &now.objects[now.count++];
    *o = (struct object){.bytes = malloc(content.n), .size = content.n};
    snprintf(o->folder, sizeof o->folder, "%s", request.folder);
    snprintf(o->name.text, sizeof o->name.text, "%s", name);
    memcpy(o->bytes, content.p, content.n);
    if (st != ST_OK) o->arrives_ns = world_now_ns(now.world) + rng_below(world_rng(now.world), 10 * NS_PER_S);
    if (happens(40)) o->bytes[0] ^= 1;
    now.puts++;
    return st == ST_OK ? travel(request) : st;
}

static enum status get(struct cold_request request, const char *name, uint32_t offset, uint32_t size, struct buf *out)
{
    enum status st = travel(request);
    if (st != ST_OK) return st;
    const struct object *o = find_object(request.folder, name);
    if (o == NULL) return error_set(request.err, ST_NOT_FOUND, "no such key");
    ASSERT(offset + size <= o->size);
    buf_clear(out);
    buf_put(out, o->bytes + offset, size);
    now.gets++;
    return travel(request);
}

static enum status remove_objects(struct cold_request request, struct bytes names)
{
    enum status st = travel(request);
    for (size_t at = 0; st == ST_OK && at < names.n; at += strlen((const char *)names.p + at) + 1) {
        struct object *o = find_object(request.folder, (const char *)names.p + at);
        if (o == NULL) continue;
        free(o->bytes);
        *o = now.objects[--now.count];
    }
    return st == ST_OK ? travel(request) : st;
}

static enum status list(struct cold_request request, const char *after, struct buf *out)
{
    enum { PAGE = 40 };
    enum status st = travel(request);
    for (size_t i = 0; st == ST_OK && i < PAGE; i++) {
        const char *next = NULL;
        for (const struct object *o = now.objects; o < now.objects + now.count; o++)
            if (strcmp(o->name.text, after) > 0 && (next == NULL || strcmp(o->name.text, next) < 0) &&
                strcmp(o->folder, request.folder) == 0 && has_arrived(o))
                next = o->name.text;
        if (next == NULL) break;
        buf_put(out, next, strlen(next) + 1);
        after = next;
    }
    return st == ST_OK ? travel(request) : st;
}

/* ---- what the administrator and the owners do ---- */

static struct blob_client client_of(struct data_session *s)
{
    return (struct blob_client){data_servers(data_of(s))->files, s};
}

static void must(struct blob_client *c, enum status st) { scenario_must(st, "a call of the files", &c->err); }

static void set_store(struct data_session *s, struct error *err)
{
    struct blob_client c = client_of(s);
    must(&c, cold_place_set(&c, &(struct cold_place){.address = {"s3://cold"}}));
}

static void remove_store(struct data_session *s, struct error *err)
{
    struct blob_client c = client_of(s);
    enum status st = cold_place_remove(&c, &(bool){false}, err);
    if ((st == ST_EXISTS) != (now.named != 0))
        FIND("removing a store of %" PRIu64 " chunks: %s", now.named, c.err.text);
}

static void note_bucket(void *names, const char *name, const struct bucket *bucket)
{
    buf_put(names, name, strlen(name) + 1);
}

static enum status change_settings(void *ctx, struct topic *topic, struct error *err)
{
    MUST(topic_setting_set(&topic->settings, TOPIC_LOCAL_RETENTION_MS, BYTES_LIT("0"), err));
    MUST(topic_setting_set(&topic->settings, TOPIC_SEGMENT_MS, BYTES_LIT("1000"), err));
    return topic_setting_set(&topic->settings, TOPIC_REMOTE_STORAGE,
                             bytes_str(now.wanted_class != CLASS_STANDARD ? "true" : "false"), err);
}

static void set_rules(struct data_session *s, struct error *err)
{
    struct blob_client c = client_of(s);
    struct buf names = {0}, transitions = {0}, rules = {0}, text = {0};
    transition_put(&transitions, &(struct transition){now.wanted_class});
    lifecycle_put(&rules,
                  &(struct lifecycle_rule){RULE_ENABLED | RULE_HAS_TRANSITIONS, .transitions = buf_view(&transitions)});
    must(&c, bucket_list(&c, note_bucket, &names));
    for (size_t at = 0; at < names.n; at += strlen((const char *)names.p + at) + 1)
        must(&c, bucket_configure(&c, (const char *)names.p + at, BUCKET_LIFECYCLE,
                                  lifecycle_text(buf_view(&rules), &text)));
    MUST(topic_change(s, TOPIC, change_settings, NULL, err));
    buf_deinit(&names);
    buf_deinit(&transitions);
    buf_deinit(&rules);
    buf_deinit(&text);
}

static void delete_older_half(struct data_session *s, struct error *err)
{
    struct topic topic;
    MUST(topic_open(s, TOPIC, MAY_READ, &topic, err));
    for (struct topic_log log = {s, &topic}; log.partition < topic.partition_count; log.partition++)
        MUST(topic_log_delete_before(&log, &(int64_t){now.topics.partitions[log.partition].acknowledged / 2}, err));
}

static void delete_topic(struct data_session *s, struct error *err) { MUST(topic_delete(s, TOPIC, 0, err)); }

/* ---- the checks ---- */

/* An object that a row has named is missing only if the row has stopped naming it since. */
static void count_named(struct data_session *s, struct error *err)
{
    struct blob_client c = client_of(s);
    struct page page;
    struct chunk_row row;
    struct data_value again;
    now.named = 0;
    page_begin(&page, ROW_CHUNK, (struct share){0, SHARES});
    do {
        must(&c, page_next(&c, &page));
        for (const struct data_row *r = page.rows; r < page.rows + page.count; r++) {
            if (!chunk_row_decode(r->value, &row) || !row.layout.is_cold) continue;
            now.named++;
            if (find_object(NULL, cold_name_of(&row.object).text) != NULL) continue;
            must(&c, blob_get(&c, r->key, DATA_NO_LOCK, &again));
            if (again.found && bytes_equal(again.value, r->value)) FIND("the store lacks an object that a row names");
        }
    } while (page.count == PAGE_ROWS);
    page_end(&page);
}

struct reading {
    int64_t next;
    struct buf batches; /* struct stored_batch */
};

static bool follow(void *ctx, const struct stored_batch *stored)
{
    struct reading *reading = ctx;
    if (stored->batch.first_offset > reading->next || stored->end <= reading->next)
        FIND("a read skips or repeats offset %" PRId64, reading->next);
    reading->next = stored->end;
    buf_put(&reading->batches, stored, sizeof *stored);
    return true;
}

/* A reader's end, and a time that is asked for, may lie within a pack. */
static void check_batch(const struct topic_log *log, const struct topic_head *head, const struct stored_batch *batch,
                        struct error *err)
{
    struct reading part = {MAX(batch->batch.first_offset, head->start)};
    int64_t end = head->end, peeked_end;
    uint64_t appended_ms;
    MUST(topic_log_peek(log, part.next, batch->end, &appended_ms, &peeked_end, err));
    MUST(topic_log_read(log, part.next, batch->end, follow, &part, err));
    if (part.next != batch->end) FIND("a read ends at offset %" PRId64 ", and not at %" PRId64, part.next, batch->end);
    if (appended_ms != batch->appended_ms || peeked_end != batch->end) FIND("a peek gives another batch");
    MUST(topic_log_end_at(log, batch->version - 1, head->start, &end, err));
    if (end > MAX(batch->batch.first_offset, head->start)) FIND("a batch counts before it was appended");
    end = head->end;
    MUST(topic_log_end_at(log, batch->version, head->start, &end, err));
    if (end < batch->end) FIND("a batch does not count when it was appended");
    buf_deinit(&part.batches);
}

static void read_topic(struct data_session *s, struct error *err)
{
    struct topic topic;
    struct topic_head head;
    MUST(topic_open(s, TOPIC, MAY_READ, &topic, err));
    for (struct topic_log log = {s, &topic}; log.partition < topic.partition_count; log.partition++) {
        MUST(topic_log_head(&log, &head, err));
        struct reading all = {head.start};
        if (topic_log_read(&log, head.start, head.end, follow, &all, err) != ST_OK) FIND("%s", err->text);
        if (all.next != now.topics.partitions[log.partition].acknowledged) FIND("a partition lacks its last records");
        const struct stored_batch *batches = (const void *)all.batches.p;
        for (size_t i = 0; now.finding[0] == 0 && i < all.batches.n / sizeof *batches; i += 23)
            check_batch(&log, &head, &batches[i], err);
        buf_deinit(&all.batches);
    }
}

static bool is_good(void)
{
    const char *const findings[] = {sim_files_finding(now.files), now.topics.finding, sim_cluster_finding(now.cluster)};
    for (size_t i = 0; i < ARRAY_COUNT(findings); i++)
        if (findings[i] != NULL && findings[i][0] != 0) FIND("%s", findings[i]);
    return now.finding[0] == 0;
}

static void await(const char *what, bool (*is_reached)(void))
{
    for (int i = 0; is_good() && !is_reached(); i++) {
        if (i == PATIENCE_S)
            FIND("waited in vain until %s: %zu objects, %" PRIu64 " named", what, now.count, now.named);
        world_run(now.world, NS_PER_S);
    }
}

static bool files_have_ended(void) { return sim_files_ended(now.files); }
static bool is_ready(void) { return sim_cluster_ready(now.cluster); }
static bool is_drained(void) { return sim_topics_drained(&now.topics); }
static bool clients_are_gone(void) { return now.topics.clients_left == 0; }

static bool store_is_exact(void)
{
    scenario_act(now.cluster, count_named);
    return now.count == now.named + 1; /* with the mark */
}

static bool store_is_empty(void) { return store_is_exact() && now.named == 0; }

static void go_through(enum sim_files_phase phase)
{
    sim_files_begin(now.files, phase);
    await("the files' clients have ended", files_have_ended);
}

/* ---- a run ---- */

static void storm(uint8_t wanted_class)
{
    now.wanted_class = wanted_class;
    scenario_act(now.cluster, set_rules);
    sim_files_begin(now.files, FILES_WORK);
    now.is_shaky = true;
    world_run(now.world, 4 * NS_PER_S);
    sim_cluster_disturb(now.cluster, true);
    for (int second = 0; second < 10; second++) {
        now.is_down = second == 4 || second == 5;
        world_run(now.world, NS_PER_S);
    }
    sim_cluster_heal(now.cluster);
    now.is_shaky = false;
    go_through(FILES_REST);
    await("the nodes are ready", is_ready);
    world_run(now.world, 5 * NS_PER_S);
    if (is_good()) scenario_act(now.cluster, count_named);
}

static void audit(const char *what, bool (*is_reached)(void))
{
    await(what, is_reached);
    go_through(FILES_AUDIT);
    if (is_good()) scenario_act(now.cluster, read_topic);
}

static void run_storms(uint64_t seed)
{
    scenario_act(now.cluster, set_store);
    storm(CLASS_GLACIER_IR);
    if (is_good()) storm(CLASS_STANDARD);
    if (is_good()) storm(TO_GLACIER);
    now.topics.stops_producing = true;
    await("the group has consumed what was acknowledged", is_drained);
    now.topics.stops = true;
    await("the topic's clients have ended", clients_are_gone);
    world_run(now.world, 10 * NS_PER_S);
    audit("the store has exactly the objects that rows name", store_is_exact);
    printf("%" PRIu64 " objects are left of %" PRIu64 ", after %" PRIu64 " reads. ", now.named, now.puts, now.gets);
    if (now.named < 50) FIND("too little has become cold");
    if (is_good()) scenario_act(now.cluster, remove_store);
    if (is_good()) scenario_act(now.cluster, delete_older_half);
    audit("the store has lost the deleted records", store_is_exact);
    now.wanted_class = CLASS_STANDARD;
    if (is_good() && seed % 2 == 0) {
        scenario_act(now.cluster, set_rules);
        audit("all has come back", store_is_empty);
    } else if (is_good()) {
        scenario_act(now.cluster, delete_topic);
        go_through(FILES_CLEAR);
        await("all has been deleted", store_is_empty);
    }
    if (is_good()) scenario_act(now.cluster, remove_store);
    if (now.count != 0) FIND("the removed store has objects");
}

static bool holds(uint64_t seed)
{
    static const struct cold_client client = {put, get, remove_objects, list};
    const uint32_t faults = F(KILL) | F(POWER) | F(CUT_BOTH) | F(ISOLATE) | F(RESET) | F(PAUSE) | F(DISK_STALL) |
                            F(STOP) | F(FRAME_DROP) | F(FRAME_REPEAT) | F(FRAME_DELAY) | F(SPLIT) | F(MERGE);
    struct sim_cluster_options options = {
        .nodes = 3, .shards = 1 + seed % 2, .partitions = 1, .fault_every_ns = 2 * NS_PER_S, .faults = faults};
    memset(&now, 0, sizeof now);
    now.world = world_new(seed);
    now.cluster = sim_cluster_new(now.world, &options);
    now.cluster->base.files = small_limits;
    now.cluster->base.cold_client = &client;
    now.files = sim_files_new(now.world, sim_cluster_addresses(now.cluster), sim_cluster_address_count(now.cluster),
                              &small_limits);
    world_run(now.world, 5 * NS_PER_S);
    sim_topics_start(&now.topics, now.world, now.cluster, seed);
    sim_files_begin(now.files, FILES_WORK);
    world_run(now.world, 4 * NS_PER_S);
    printf("seed %" PRIu64 ": ", seed);
    run_storms(seed);
    printf("%s\n", is_good() ? "good" : now.finding);
    fflush(stdout);
    sim_files_free(now.files);
    sim_cluster_free(now.cluster);
    world_free(now.world);
    while (now.count != 0) free(now.objects[--now.count].bytes);
    return now.finding[0] == 0;
}

static uint64_t seed_count = 2;

static void test_nothing_is_lost_or_left(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) assert_true(holds(seed));
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"cold_object_deleted_early", "cold_object_is_not_verified",
                                       "reader_misses_pack"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        bool found = false;
        printf("planted: %s\n", bugs[i]);
        mutation_set(bugs[i]);
        for (uint64_t seed = 1; seed <= HUNT_SEEDS && !found; seed++) found = !holds(seed);
        mutation_set(NULL);
        assert_true(found);
    }
}
#endif

int main(int argc, char **argv)
{
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nothing_is_lost_or_left),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
