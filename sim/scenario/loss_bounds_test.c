/* loss_bounds_test.c - each bound that keeps a write from being lost, from just below and from just above.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The storms of backups and of the standby seldom stop exactly at a bound. These tests have no faults, and place a write next to it. */
#include <stdlib.h>

#include "backup/repository/segment.h"
#include "backup/schedule/policy.h"
#include "backup/standby/standby.h"
#include "base/buf_array.h"
#include "base/hex.h"
#include "data/changes/holds.h"
#include "sim/scenario/data_test_util.h"
#include "sim/scenario/talk_test_util.h"

#define PLACE "/shared"

/* ---- a storage that outlives worlds ---- */

struct stored_object {
    char path[32 + BLOCK_NAME_BYTES];
    void *data;
    size_t size;
};

struct memory_storage {
    struct storage storage;
    struct stored_object objects[1024];
    size_t count;
    bool is_stalled; /* no segment can be written */
    bool is_down;    /* nothing can be read */
};

static struct memory_storage *memory_of(struct storage *s) { return (struct memory_storage *)s; }

/* The first one from this position on; with `is_whole`, the name is no prefix. */
static struct stored_object *find(struct storage *s, struct storage_name name, size_t from, bool is_whole)
{
    char path[sizeof memory_of(s)->objects[0].path];
    size_t length = (size_t)snprintf(path, sizeof path, "%s/%s", name.folder, name.name) + is_whole;
    for (size_t i = from; i < memory_of(s)->count; i++)
        if (strncmp(memory_of(s)->objects[i].path, path, length) == 0) return &memory_of(s)->objects[i];
    return NULL;
}

static void forget(struct memory_storage *m, struct stored_object *object)
{
    free(object->data);
    *object = m->objects[--m->count];
}

static enum status remove_object(struct storage *s, struct storage_name name, struct error *err)
{
    if (find(s, name, 0, true) != NULL) forget(memory_of(s), find(s, name, 0, true));
    return ST_OK;
}

static enum status put_object(struct storage *s, struct storage_name name, struct bytes data, struct error *err)
{
    struct memory_storage *m = memory_of(s);
    while (m->is_stalled && strcmp(name.folder, SEGMENTS) == 0) fiber_sleep(10 * NS_PER_MS);
    (void)remove_object(s, name, err);
    ASSERT(m->count < ARRAY_COUNT(m->objects));
    struct stored_object *object = &m->objects[m->count++];
    *object = (struct stored_object){.data = memcpy(malloc(data.n), data.p, data.n), .size = data.n};
    snprintf(object->path, sizeof object->path, "%s/%s", name.folder, name.name);
    return ST_OK;
}

static enum status get_object(struct storage *s, struct storage_name name, struct buf *out, struct error *err)
{
    if (memory_of(s)->is_down) return error_set(err, ST_IO, "the storage is down");
    const struct stored_object *object = find(s, name, 0, true);
    if (object != NULL) buf_put(out, object->data, object->size);
    return object != NULL ? ST_OK : error_set(err, ST_NOT_FOUND, "no such object");
}

static bool has_object(struct storage *s, struct storage_name name) { return find(s, name, 0, true) != NULL; }

static enum status list_objects(struct storage *s, struct storage_name prefix, struct buf *out, struct error *err)
{
    for (const struct stored_object *o = find(s, prefix, 0, false); o != NULL;
         o = find(s, prefix, (size_t)(o - memory_of(s)->objects) + 1, false))
        buf_put(out, o->path + strlen(prefix.folder) + 1, strlen(o->path + strlen(prefix.folder)));
    return ST_OK;
}

static enum status sync_folder(struct storage *s, const char *folder, struct error *err) { return ST_OK; }
static void close_storage(struct storage *s) {}

static const struct storage_ops ops = {put_object,   get_object,  remove_object, has_object,
                                       list_objects, sync_folder, close_storage};
static struct memory_storage place = {{&ops, "memory"}}, scratch = {{&ops, "scratch"}};

/* ---- a cluster, and its commands ---- */

static struct {
    struct rig rig;
    struct talk talks[2];
    struct backup_options options;
    struct sim_node *archiver;
    uint64_t second; /* the argument or the result of a command */
    struct promote_options promotion;
    struct promoted promoted;
    struct archived_span span;
    unsigned copies;
} now;

struct command {
    enum status (*run)(struct backup_run *run);
    enum status status;
    bool has_ended;
};

static struct backup_options options_on(struct env *env, struct env_loop *loop)
{
    struct backup_options options = {.loop = loop,
                                     .fibers = fiber_pool_new(loop),
                                     .worker = env_worker_new(env, "backup", 1),
                                     .storage = &place.storage,
                                     .address = now.talks[0].address,
                                     .parallel = 2,
                                     .patience_ns = 30 * NS_PER_S,
                                     .limits = BACKUP_LIMITS,
                                     .place = {PLACE}};
    options.limits.segment_seconds = 3;
    return options;
}

static void start_client(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    talk_main(now.talks, env, loops, loop_count);
    now.options = options_on(env, loops[0]);
}

/* The seed decides the id of the cluster. */
static void begin_cluster_of(unsigned nodes, uint64_t seed)
{
    now.rig = (struct rig){.w = world_new(seed)};
    now.rig.c = sim_cluster_new(
        now.rig.w, &(struct sim_cluster_options){.nodes = nodes, .shards = MIN(nodes, 2u), .partitions = 2});
    snprintf(now.rig.c->base.backup_places, sizeof now.rig.c->base.backup_places, PLACE);
    now.rig.c->base.backup_storage = &place.storage;
    world_run(now.rig.w, 5 * NS_PER_S);
    now.talks[0] = (struct talk){.address = sim_cluster_addresses(now.rig.c)[0]};
    now.archiver = world_node_new(now.rig.w, "archiver");
    world_start(world_node_new(now.rig.w, "client"), 1, start_client, NULL);
    world_run(now.rig.w, NS_PER_S);
}

static void begin_cluster(uint64_t seed) { begin_cluster_of(1, seed); }

static void end_cluster(void)
{
    assert_null(sim_cluster_finding(now.rig.c));
    world_free(now.rig.w);
}

static int empty_place(void **state)
{
    while (place.count != 0) forget(&place, place.objects);
    return 0;
}

static void command_main(void *ctx)
{
    struct command *command = ctx;
    struct backup_run run = {now.options};
    command->status = command->run(&run);
    if (command->status != ST_OK) printf("%s: %s\n", status_name(command->status), run.err.text);
    backup_run_deinit(&run);
    command->has_ended = true;
}

static void spawn_command(void *ctx) { fiber_start(now.options.fibers, command_main, ctx); }

static enum status await_command(struct command *command)
{
    for (unsigned steps = 0; !command->has_ended && steps < 20000; steps++) world_run(now.rig.w, 10 * NS_PER_MS);
    assert_true(command->has_ended);
    return command->status;
}

static enum status run_command(enum status (*run)(struct backup_run *run))
{
    struct command command = {run};
    world_call(now.options.loop, spawn_command, &command);
    return await_command(&command);
}

static const char *redis(const char *line, unsigned argument) { return ask(now.rig.w, now.talks, line, argument); }

static uint64_t wall_ms(void)
{
    world_enter(now.rig.c->servers[0].machine);
    uint64_t ms = clock_guard_wall_ms(host_of(&now.rig, 0)->options.clock);
    world_leave(now.rig.w);
    return ms;
}

/* Runs until the node's clock is so far into a second, and returns that second. */
static uint64_t run_until_ms(uint64_t into_second)
{
    world_run(now.rig.w, (1000 + into_second - wall_ms() % 1000) % 1000 * NS_PER_MS);
    return wall_ms() / 1000;
}

static enum status find_span(struct backup_run *run)
{
    struct buf spans = {0};
    enum status st = backup_archived_spans(run, &spans);
    now.span = spans.n != 0 ? BUF_ITEMS(spans, struct archived_span)[0] : (struct archived_span){0};
    buf_deinit(&spans);
    return st;
}

static struct archived_span archived(void)
{
    assert_int_equal(run_command(find_span), ST_OK);
    return now.span;
}

static void archive(void *run) { (void)backup_archive(run); }

static void archiver_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    static struct backup_run run;
    run = (struct backup_run){options_on(env, loops[0])};
    fiber_start(run.options.fibers, archive, &run);
}

static void start_archiver(void)
{
    world_start(now.archiver, 1, archiver_main, NULL);
    world_run(now.rig.w, 8 * NS_PER_S);
    assert_int_not_equal(archived().last_second, 0);
}

static void stop_archiver(void)
{
    world_crash(now.archiver, SIM_POWER_LOSS);
    world_run(now.rig.w, 3 * NS_PER_S);
}

/* ---- a planned switch ---- */

static enum status demote(struct backup_run *run) { return standby_demote(run, false, &now.second); }
static enum status promote(struct backup_run *run) { return standby_promote(run, now.promotion, &now.promoted); }

static enum status start_standby(struct backup_run *run)
{
    return standby_start(run, &(struct backup_schedule){.every_ms = SCHEDULE_EVERY_MS_MAX,
                                                        .verify_every_ms = SCHEDULE_EVERY_MS_MAX,
                                                        .parallel = 1,
                                                        .texts = {PLACE}});
}

static void a_demotion_ends_only_when_the_archive_has_its_last_second(void **state)
{
    struct backup_record record;
    begin_cluster(1);
    start_archiver();
    uint64_t second = run_until_ms(500);
    place.is_stalled = true;
    assert_string_equal(redis("INCR last", 0), ":1\r\n");
    assert_int_equal(run_command(demote), ST_TIMEOUT);
    catalog_backup_record(host_of(&now.rig, 0)->catalog, &record);
    assert_int_equal(now.second, second + 1);
    assert_int_equal(record.hold_ms, second * 1000);
    place.is_stalled = false;
    assert_int_equal(run_command(demote), ST_OK);
    assert_true(archived().last_second >= second + 1);
    end_cluster();
}

/* Leaves the archive as an archiver would that had got only as far as now.second. */
static enum status cut_archive(struct backup_run *run)
{
    struct buf names = {0};
    enum status st = segment_list(run, &names);
    for (size_t i = 0; st == ST_OK && i < names.n / BACKUP_NAME_BYTES; i++) {
        struct segment segment;
        struct segment_writer writer = segment_writer_begin(run);
        struct stored_object *version;
        st = segment_read(run, backup_name_at(&names, i), &segment);
        char time[BACKUP_NAME_BYTES];
        backup_name(segment.from, time);
        while ((version = find(&place.storage, (struct storage_name){SEGMENTS, time}, 0, false)) != NULL)
            forget(&place, version);
        segment.to = MIN(segment.to, second_begins(now.second));
        struct segment_block *blocks = BUF_ITEMS(segment.blocks, struct segment_block);
        size_t kept = 0;
        for (size_t k = 0; k < BUF_COUNT(segment.blocks, struct segment_block); k++) {
            blocks[k].last_second = MIN(blocks[k].last_second, now.second);
            if (blocks[k].first_second <= now.second) blocks[kept++] = blocks[k];
        }
        segment.blocks.n = kept * sizeof *blocks;
        if (st == ST_OK && segment.from < segment.to) st = segment_write(run, &writer, &segment);
        segment_deinit(&segment);
    }
    buf_deinit(&names);
    return st;
}

/* The archiver is behind, so the news of the demotion comes with seconds that precede the last write. Returns that write's second. */
static uint64_t demote_while_behind(void)
{
    struct command demotion = {demote};
    begin_cluster(1);
    start_archiver();
    stop_archiver();
    uint64_t last_second = run_until_ms(500) + 1;
    assert_string_equal(redis("INCR last", 0), ":1\r\n");
    world_call(now.options.loop, spawn_command, &demotion);
    world_run(now.rig.w, 2 * NS_PER_S);
    start_archiver();
    assert_int_equal(await_command(&demotion), ST_OK);
    assert_int_equal(now.second, last_second);
    end_cluster();
    return last_second;
}

static void begin_standby_of_archive_until(uint64_t second)
{
    begin_cluster(2);
    now.second = second;
    assert_int_equal(run_command(cut_archive), ST_OK);
    assert_int_equal(run_command(start_standby), ST_OK);
    world_run(now.rig.w, 5 * NS_PER_S);
    assert_true(wall_ms() / 1000 + 1 < second); /* its clock keeps it behind, so a promotion has to wait */
}

static enum status promote_as(enum promotion how)
{
    now.promotion = (struct promote_options){how};
    return run_command(promote);
}

static void a_planned_switch_needs_the_last_second(void **state)
{
    uint64_t last_second = demote_while_behind();

    begin_standby_of_archive_until(last_second);
    assert_int_equal(promote_as(PROMOTE_PLANNED), ST_OK);
    assert_int_equal(now.promoted.applied.ms, last_second * 1000);
    assert_true(now.promoted.lost_nothing);
    assert_string_equal(redis("EXISTS last", 0), ":1\r\n");
    end_cluster();

    begin_standby_of_archive_until(last_second - 1);
    assert_int_equal(promote_as(PROMOTE_PLANNED), ST_DENIED);
    assert_int_equal(promote_as(PROMOTE_CAUGHT_UP), ST_OK);
    assert_int_equal(now.promoted.applied.ms, (last_second - 1) * 1000);
    assert_int_equal(now.promoted.applied.final_second, last_second);
    assert_false(now.promoted.lost_nothing);
    assert_string_equal(redis("EXISTS last", 0), ":0\r\n");
    end_cluster();
}

/* ---- a primary that returns ---- */

enum { SITE_NODES = 3, RETURN_SEEDS = 2 };

static enum status set_schedule(struct backup_run *run)
{
    return backup_set_schedule(run, &(struct backup_schedule){.every_ms = SCHEDULE_EVERY_MS_MAX,
                                                              .verify_every_ms = SCHEDULE_EVERY_MS_MAX,
                                                              .parallel = 1,
                                                              .archives = true,
                                                              .texts = {PLACE}});
}

/* As a standby would, which has no world here. */
static void leave_mark(const char *kind)
{
    char name[BLOCK_NAME_BYTES];
    hex_format(bytes_of(host_of(&now.rig, 0)->catalog->cluster_id, CLUSTER_ID_BYTES),
               name + snprintf(name, sizeof name, "%s-", kind));
    assert_int_equal(put_object(&place.storage, (struct storage_name){BLOCKS, name}, BYTES_LIT("7\n"), NULL), ST_OK);
}

static void connect_again(void *unused) { talk_main(now.talks, NULL, &now.options.loop, 1); }

/* The write is sent as soon as the node listens. */
static const char *write_at(unsigned node)
{
    now.talks[0] = (struct talk){.address = sim_cluster_addresses(now.rig.c)[node]};
    while (!now.talks[0].connected) {
        world_call(now.options.loop, connect_again, NULL);
        world_run(now.rig.w, 20 * NS_PER_MS);
    }
    return redis("INCR counter", 0);
}

static void restart_site(struct rng *rng)
{
    for (unsigned i = 0; i < SITE_NODES; i++) server_crash(&now.rig.c->servers[i], SIM_POWER_LOSS);
    world_run(now.rig.w, 3 * NS_PER_S);
    for (unsigned i = 0; i < SITE_NODES; i++) {
        world_run(now.rig.w, rng_below(rng, 500 * NS_PER_MS));
        server_start(&now.rig.c->servers[i]);
    }
}

static unsigned count_writing_nodes(void)
{
    unsigned count = 0;
    for (unsigned i = SITE_NODES; i-- != 0;) count += write_at(i)[0] == ':';
    return count;
}

static enum status force(void)
{
    now.promotion = (struct promote_options){.is_forced = true};
    return run_command(promote);
}

/* Returns false if the old primary has taken a write. With odd seeds its place comes back later than it does. */
static bool old_primary_takes_no_write(uint64_t seed)
{
    struct rng rng;
    rng_init(&rng, seed);
    begin_cluster_of(SITE_NODES, seed);
    assert_int_equal(run_command(set_schedule), ST_OK);
    place.is_down = true;
    restart_site(&rng);
    world_run(now.rig.w, 5 * NS_PER_S);
    assert_int_equal(count_writing_nodes(), SITE_NODES); /* it has no standby */
    place.is_down = false;
    leave_mark("followed");
    world_run(now.rig.w, 15 * NS_PER_S);

    place.is_down = true;
    for (unsigned i = 0; i < SITE_NODES; i++) {
        server_crash(&now.rig.c->servers[i], SIM_KILL);
        world_run(now.rig.w, 3 * NS_PER_S);
        server_start(&now.rig.c->servers[i]);
        assert_int_equal(write_at(i)[0], ':');
        world_run(now.rig.w, 2 * NS_PER_S);
    }

    leave_mark("promoted");
    restart_site(&rng);
    place.is_down = seed % 2 == 1;
    bool is_fenced = count_writing_nodes() == 0;
    place.is_down = false;
    world_run(now.rig.w, 3 * NS_PER_S);
    size_t objects = place.count;
    for (unsigned i = 0; i < SITE_NODES; i++) assert_non_null(strstr(write_at(i), "-READONLY"));
    world_run(now.rig.w, 20 * NS_PER_S);
    assert_int_equal(place.count, objects);

    assert_int_equal(promote_as(PROMOTE_NOW), ST_DENIED);
    assert_int_equal(force(), ST_OK);
    assert_int_equal(count_writing_nodes(), SITE_NODES);
    place.is_down = true;
    restart_site(&rng);
    is_fenced = is_fenced && write_at(0)[0] != ':';
    assert_int_equal(force(), ST_OK);
    assert_int_equal(count_writing_nodes(), SITE_NODES);
    place.is_down = false;
    end_cluster();
    empty_place(NULL);
    return is_fenced;
}

static void a_primary_that_returns_waits_for_its_place(void **state)
{
    for (uint64_t seed = 1; seed <= RETURN_SEEDS; seed++) assert_true(old_primary_takes_no_write(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("old_primary_writes_at_once", old_primary_takes_no_write, 1));
    assert_true(caught("old_primary_needs_no_place", old_primary_takes_no_write, 1));
#endif
}

static void an_archiver_outside_the_cluster_reports_the_mark(void **state)
{
    begin_cluster(1);
    start_archiver();
    leave_mark("promoted");
    world_run(now.rig.w, 2 * NS_PER_S);
    assert_non_null(strstr(redis("INCR counter", 0), "-READONLY"));
    uint64_t last_second = archived().last_second;
    world_run(now.rig.w, 10 * NS_PER_S);
    assert_int_equal(archived().last_second, last_second);
    end_cluster();
}

/* ---- a restore to a second ---- */

static enum status restore(struct backup_run *run)
{
    char name[16];
    snprintf(name, sizeof name, "copy%u", ++now.copies);
    return backup_restore_at(run, &(struct restore_time){now.second, .scratch = &scratch.storage},
                             &(struct restore_options){RESTORE_TABLE, "default", name});
}

/* -1 if the restore is refused. */
static int counter_at(uint64_t second)
{
    now.second = second;
    enum status st = run_command(restore);
    if (st == ST_NOT_FOUND) return -1;
    assert_int_equal(st, ST_OK);
    assert_string_equal(redis("TABLE USE copy%u", now.copies), "+OK\r\n");
    int counter = (int)strtol(redis("INCRBY counter 0", 0) + 1, NULL, 10);
    assert_string_equal(redis("TABLE USE default", 0), "+OK\r\n");
    return counter;
}

/* Adds 1 just before the next second begins, and 1 just after. Returns that second. */
static uint64_t write_around_second(void)
{
    uint64_t second = run_until_ms(950) + 1;
    assert_int_equal(redis("INCR counter", 0)[0], ':');
    assert_true(wall_ms() < second * 1000);
    assert_int_equal(run_until_ms(2), second);
    assert_int_equal(redis("INCR counter", 0)[0], ':');
    return second;
}

static enum status back_up_and_keep_two(struct backup_run *run)
{
    struct backup_manifest manifest = {0};
    char name[BACKUP_NAME_BYTES];
    enum status st = backup_create(run, (struct create_options){.keep = 2}, name);
    if (st == ST_OK) st = backup_open(run, name, &manifest);
    now.second = hlc_ms(manifest.inventory.moment) / 1000;
    backup_manifest_deinit(&manifest);
    return st;
}

static void a_restore_has_exactly_the_seconds_of_the_archive(void **state)
{
    begin_cluster(1);
    start_archiver();
    uint64_t second = write_around_second();
    world_run(now.rig.w, 2 * NS_PER_S);
    assert_int_equal(counter_at(second - 1), 0);
    assert_int_equal(counter_at(second), 1);
    assert_int_equal(counter_at(second + 1), 2);

    /* The removal of older backups leaves the segment that began before the oldest one that stays. */
    run_until_ms(100);
    assert_int_equal(run_command(back_up_and_keep_two), ST_OK);
    uint64_t backed_up = now.second;
    assert_string_equal(redis("INCR counter", 0), ":3\r\n");
    world_run(now.rig.w, 7 * NS_PER_S);
    assert_int_equal(run_command(back_up_and_keep_two), ST_OK);
    uint64_t last = write_around_second();
    run_until_ms(500);
    stop_archiver();
    assert_int_equal(archived().first_second, backed_up + 1);
    assert_int_equal(archived().last_second, last);
    assert_int_equal(counter_at(backed_up), -1);
    assert_int_equal(counter_at(backed_up + 1), 3);
    assert_int_equal(counter_at(last), 4);
    assert_int_equal(counter_at(last + 1), -1);
    end_cluster();
}

/* ---- history ---- */

enum { RETENTION_MS = 16000, WINDOW_MS = 32000 };

/* The least of each, over some time in which the table is written. */
struct margins {
    int64_t history_ms;     /* from the watermark to the present */
    int64_t held_ms;        /* from the position of the holds to the present */
    int64_t beyond_hold_ms; /* from the watermark to that position */
};

static struct margins watch_margins(unsigned seconds)
{
    struct margins least = {INT64_MAX, INT64_MAX, INT64_MAX};
    struct host *host = host_of(&now.rig, 0);
    for (unsigned i = 0; i < 50 * seconds; i++) {
        if (i % 10 == 0) assert_int_equal(redis("INCR counter", 0)[0], ':');
        world_run(now.rig.w, 20 * NS_PER_MS);
        struct held held = catalog_held(host->catalog, catalog_table_of_rows(host->catalog, TABLE_DEFAULT));
        int64_t present = (int64_t)wall_ms(), position = (int64_t)hlc_ms(held.position);
        least.held_ms = MIN(least.held_ms, present - position);
        struct replica *r;
        for (size_t at = 0; host_each_replica(host, &at, &r);) {
            if (r->table != TABLE_DEFAULT) continue;
            least.history_ms = MIN(least.history_ms, present - (int64_t)hlc_ms(r->counters.watermark));
            least.beyond_hold_ms = MIN(least.beyond_hold_ms, position - (int64_t)hlc_ms(r->counters.watermark));
        }
    }
    return least;
}

/* As a database's retention for undo does. */
static void hold_window(struct actor *a)
{
    struct catalog_hold hold = {"undo", .note = "test", .table = TABLE_DEFAULT, .need = HOLD_NEEDS_HISTORY,
                                .window_ms = WINDOW_MS};
    OK(data_hold_create(a->s, &hold, &a->err));
}

static void history_is_kept_for_its_whole_time_and_not_much_longer(void **state)
{
    struct actor actor = {0};
    begin_cluster(1);
    assert_string_equal(redis("TABLE ALTER default RETENTION %ums", RETENTION_MS), "+OK\r\n");
    watch_margins(RETENTION_MS / 1000 + 2);
    assert_in_range(watch_margins(10).history_ms, RETENTION_MS, RETENTION_MS + 100);
    actor_run(&now.rig, 0, &actor, hold_window);
    watch_margins(WINDOW_MS / 1000 + 2);
    struct margins least = watch_margins(30);
    assert_in_range(least.held_ms, WINDOW_MS, WINDOW_MS + 100);
    assert_int_equal(least.beyond_hold_ms, 0);
    end_cluster();
}

#define TEST(name) cmocka_unit_test_teardown(name, empty_place)

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(a_demotion_ends_only_when_the_archive_has_its_last_second),
                                       TEST(a_planned_switch_needs_the_last_second),
                                       TEST(a_primary_that_returns_waits_for_its_place),
                                       TEST(an_archiver_outside_the_cluster_reports_the_mark),
                                       TEST(a_restore_has_exactly_the_seconds_of_the_archive),
                                       TEST(history_is_kept_for_its_whole_time_and_not_much_longer)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
