/* project_life_test.c - projects are created, written, dropped, brought back and purged under faults.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every project writes its id under the same key and the same path. Whichever is open must read its own id there, even if its undo has
 * raced with the purger. In the end nothing of the others may be left, not even what came after their records had gone.
 * `project_life_test FIRST LAST` runs those seeds. */
#include <stdlib.h>

#include "base/tier_test_util.h"
#include "blob/files/scope.h"
#include "blob/rows.h"
#include "data/access/draft.h"
#include "data/access/project_life.h"
#include "data/bulk/transfer.h"
#include "data/changes/holds.h"
#include "data/clock.h"
#include "data/projects.h"
#include "data/shares.h"
#include "node/project/lifecycle.h"
#include "router/admin/table_change.h"
#include "sim/scenario/task_test_util.h"

#define BUCKET "same"
enum { ROUNDS = 5, SEEDS = 6, FILLING_KEYS = 300, FILLING_BYTES = 4000, RESERVE_BYTES = 4 << 20 };
enum { REWRITTEN_KEYS = 50, ROOM_BYTES = 4 * RESERVE_BYTES };

static struct {
    uint32_t id, survivor; /* of this round's project, and of one that is never dropped */
    bool is_open;
    unsigned undone, refusals;
} state;

static const struct policy *policy_of(struct data_session *s) { return access_policy(data_access(data_of(s))); }
static enum status catch_up(struct data_session *s, struct error *err)
{
    return access_catch_up(data_access(data_of(s)), err);
}

/* ---- markers ---- */

static enum status write_file(struct blob_client *c, uint32_t id)
{
    struct file file = {0};
    snprintf(file.owner, sizeof file.owner, "%u", id);
    enum status st = bucket_create(c, BUCKET, &(struct bucket){LAYOUT_DEFAULT});
    return st == ST_OK || st == ST_EXISTS
               ? file_put(c, (struct file_name){BUCKET, "marker"}, &file, (struct file_guard){0})
               : st;
}

static enum status write_markers(struct blob_client *c, uint32_t id)
{
    uint32_t table;
    enum status st = data_internal_table(c->session, "test", &table, &c->err);
    if (st == ST_OK) st = data_put(c->session, table, K("marker"), bytes_of(&id, sizeof id), &c->err);
    if (st == ST_OK && id > state.survivor)
        st = data_hold_ensure(c->session, &(struct catalog_hold){"reader", "test", table, HOLD_NEEDS_VERSIONS},
                              &c->err);
    return st == ST_OK ? write_file(c, id) : st;
}

static enum status check_markers(struct blob_client *c, uint32_t id)
{
    struct bytes key = K("marker");
    struct data_value value = {0};
    struct file file = {0};
    uint32_t table;
    enum status st = data_internal_table_open(c->session, "test", &table, &c->err);
    if (st == ST_OK) st = data_get(c->session, table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &value, &c->err);
    if (st == ST_OK && !(value.found && bytes_equal(value.value, bytes_of(&id, sizeof id))))
        FIND("project %u reads a wrong key", id);
    if (st == ST_OK) st = file_get(c, (struct file_name){BUCKET, "marker"}, &file);
    if (st == ST_OK && strtoul(file.owner, NULL, 10) != id) FIND("project %u reads the file of another", id);
    if (st == ST_NOT_FOUND) FIND("project %u is open, but has lost data", id);
    file_deinit(&file);
    return st;
}

static enum status in_project(struct data_session *s, uint32_t id, enum status (*act)(struct blob_client *, uint32_t))
{
    struct data *data = data_of_project(data_of(s), id);
    struct blob_client client;
    if (data == NULL) return ST_UNAVAILABLE;
    blob_client_open(&client, data_servers(data)->files, PRINCIPAL_NODE);
    enum status st = act(&client, id);
    blob_client_close(&client);
    return st;
}

static enum status write_own(struct data_session *s, uint32_t unused, struct error *err)
{
    return in_project(s, state.id, write_markers);
}

static enum status check_open_ones(struct data_session *s, uint32_t unused, struct error *err)
{
    enum status st = state.is_open ? in_project(s, state.id, check_markers) : ST_OK;
    if (st == ST_OK) st = in_project(s, state.survivor, check_markers);
    return st == ST_OK ? in_project(s, PROJECT_DEFAULT, check_markers) : st;
}

/* ---- changes ---- */

/* An earlier attempt may have made the change, so the policy says how it has ended. All rounds use one name. */
static enum status change(struct data_session *s, enum project_verb verb, struct error *err)
{
    const char *name = state.survivor == 0 ? "survivor" : "shop";
    enum status st = project_change_run(data_of(s), PRINCIPAL_NODE, &(struct project_change){verb, name, state.id},
                                        err);
    if (st == ST_OK || st == ST_EXISTS || st == ST_NOT_FOUND) st = catch_up(s, err);
    if (st != ST_OK) return st;
    const struct project *open = policy_open_project(policy_of(s), K(name));
    state.is_open = open != NULL;
    if (open != NULL) state.id = open->id;
    else if (data_of_project(data_of(s), state.id) != NULL) FIND("project %u is served after its drop", state.id);
    return ST_OK;
}

static enum status create(struct data_session *s, uint32_t unused, struct error *err)
{
    return change(s, PROJECT_CREATE, err);
}
static enum status drop(struct data_session *s, uint32_t unused, struct error *err)
{
    return change(s, PROJECT_DROP, err);
}
static enum status undo(struct data_session *s, uint32_t unused, struct error *err)
{
    return change(s, PROJECT_UNDO, err);
}
static enum status purge(struct data_session *s, uint32_t unused, struct error *err)
{
    return change(s, PROJECT_PURGE, err);
}

static enum status end_retention(struct policy *policy, void *unused, struct error *err)
{
    struct project *project = policy_project(policy, state.id);
    if (project != NULL && project->state == PROJECT_DROPPED) project->expires_ms = 1;
    return ST_OK;
}

/* In every other round it waits until the purger has decided. */
static enum status undo_as_it_expires(struct data_session *s, uint32_t unused, struct error *err)
{
    enum status st = access_edit_projects(data_access(data_of(s)), end_retention, NULL, err);
    uint64_t waits = now.round % 2 == 0 ? rng_below(&now.rng, 700) : 5000;
    while (st == ST_OK && waits-- != 0 && !policy_project_is_gone(policy_of(s), state.id))
        st = data_sleep(s, NS_PER_MS, err);
    return st == ST_OK ? undo(s, 0, err) : st;
}

static enum status add_unfinished(struct policy *policy, void *data, struct error *err)
{
    struct project *project;
    enum status st = policy_add_project(policy, "unfinished", data_wall_ms(data), &project, err);
    if (st != ST_OK) return st;
    project->expires_ms = data_wall_ms(data) + PROJECT_BUILD_LEASE_MS;
    state.id = project->id;
    return ST_OK;
}

static enum status build_and_abandon(struct data_session *s, uint32_t unused, struct error *err)
{
    enum status st = access_edit_projects(data_access(data_of(s)), add_unfinished, data_of(s), err);
    return st == ST_OK ? write_own(s, 0, err) : st;
}

/* As slow nodes would, for the projects of the first two rounds. */
static enum status add_late_things(struct data_session *s, uint32_t table, struct error *err)
{
    struct table_change late = {TABLE_CREATE, gate_table(data_gate(data_of(s)), table)->is};
    struct blob_client client;
    enum status st = catch_up(s, err);
    if (st != ST_OK || policy_project(policy_of(s), state.survivor + 1) != NULL ||
        policy_project(policy_of(s), state.survivor + 2) != NULL)
        return ST_BUSY;
    late.definition.extra[TABLE_EXTRA_PROJECT] = state.survivor + 1;
    st = data_change_table(s, &late, err);
    blob_client_open(&client, data_servers(data_of(s))->files, PRINCIPAL_NODE);
    blob_client_enter(&client, state.survivor + 2);
    if (st == ST_OK || st == ST_EXISTS) st = write_file(&client, state.survivor + 2);
    blob_client_close(&client);
    return st;
}

/* ---- what is left ---- */

static enum status find_rows_left(struct data_session *s, struct error *err)
{
    const struct data_row *rows;
    struct bytes rest;
    uint32_t table, project;
    size_t count;
    enum status st = data_internal_table_open(s, BLOB_TABLE, &table, err);
    if (st != ST_OK) return st;
    struct data_cursor *cursor = data_scan(s, table, (struct data_range){0}, 0, 0);
    while ((st = data_next(cursor, &rows, &count, err)) == ST_OK && count != 0)
        for (size_t i = 0; i < count; i++)
            if (bucket_key_split(rows[i].key, &project, &rest) && project > state.survivor)
                FIND("a bucket of project %u is left", project);
    data_cursor_close(cursor);
    return st;
}

static enum status find_what_is_left(struct data_session *s, uint32_t unused, struct error *err)
{
    const struct catalog *catalog = data_holds(data_of(s));
    struct catalog_hold hold;
    if (policy_of(s)->project_count != 1) FIND("%zu records are left", policy_of(s)->project_count);
    for (size_t i = 0; i < catalog->table_count; i++)
        if (definition_project(&catalog->tables[i].is) > state.survivor)
            FIND("table %u is left", catalog->tables[i].id);
    for (size_t at = 0; catalog_next_hold(catalog, &at, &hold);)
        if (strcmp(hold.note, "test") == 0) FIND("the hold %s is left", hold.name);
    return find_rows_left(s, err);
}

/* ---- runs ---- */

static void begin(uint64_t seed)
{
    now = (struct scenario){.rig.w = world_new(seed)};
    memset(&state, 0, sizeof state);
    rng_init(&now.rng, seed);
    now.rig.c = sim_cluster_new(
        now.rig.w, &(struct sim_cluster_options){
                       .nodes = 3, .shards = 1, .partitions = 1, .fault_every_ns = 2 * NS_PER_S, .faults = faults});
    now.rig.c->base.default_retention_ns = 3600 * NS_PER_S;
    now.rig.c->base.limits.log.reserve_bytes = RESERVE_BYTES;
    now.rig.c->base.limits.flush_ns = NS_PER_S;
    world_run(now.rig.w, 8 * NS_PER_S);
    insist_on(write_own);
    insist_on(create);
    state.survivor = state.id;
    insist_on(write_own);
}

static bool end_after(uint64_t seconds)
{
    state.is_open = false;
    if (now.finding[0] == 0) world_run(now.rig.w, seconds * NS_PER_S);
    insist_on(find_what_is_left);
    insist_on(check_open_ones);
    if (now.finding[0] != 0) printf("%s\n", now.finding);
    fflush(stdout);
    rig_deinit(&now.rig);
    return now.finding[0] == 0;
}

static bool run_seed(uint64_t seed)
{
    begin(seed);
    sim_cluster_disturb(now.rig.c, true);
    for (now.round = 1; now.round <= ROUNDS && now.finding[0] == 0; now.round++) {
        insist_on(create);
        insist_on(write_own);
        insist((struct task){drop}, (struct task){write_own});
        insist_on(undo);
        if (!state.is_open) FIND("the drop of project %u can't be undone", state.id);
        insist_on(check_open_ones);
        insist_on(drop);
        insist_on(undo_as_it_expires);
        state.undone += state.is_open;
        insist_on(check_open_ones);
        insist((struct task){purge}, (struct task){write_own});
    }
    insist_on(build_and_abandon);
    insist_on(add_late_things);
    if (now.finding[0] == 0) check_cluster();
    printf("seed %" PRIu64 ": %u of %d undos were faster than the purger\n", seed, state.undone, ROUNDS);
    return end_after(PROJECT_BUILD_LEASE_MS / 1000 + 30);
}

static void a_project_is_whole_or_gone(void **unused)
{
    for (uint64_t seed = 1; seed <= by_tier(1, SEEDS); seed++) assert_true(run_seed(seed));
}

static enum status fill(struct blob_client *c, uint32_t id)
{
    uint64_t value[FILLING_BYTES / sizeof(uint64_t)];
    uint32_t table;
    enum status st = data_internal_table(c->session, "test", &table, &c->err);
    for (unsigned key = 0; st == ST_OK && key < FILLING_KEYS; key++) {
        for (size_t i = 0; i < ARRAY_COUNT(value); i++) value[i] = rng_next(&now.rng);
        st = data_put(c->session, table, bytes_of(&key, sizeof key), bytes_of(value, sizeof value), &c->err);
    }
    return st == ST_OK ? write_markers(c, id) : st;
}

static enum status fill_own(struct data_session *s, uint32_t unused, struct error *err)
{
    return in_project(s, state.id, fill);
}

/* It has to be repeated, because a log shrinks when space is short. */
static void squeeze_disks(void)
{
    for (unsigned i = 0; i < now.rig.c->count; i++) {
        struct sim_node *machine = now.rig.c->servers[i].machine;
        sim_disk_options(machine)->capacity_bytes = sim_disk_used(machine) + RESERVE_BYTES;
    }
    world_run(now.rig.w, NS_PER_S);
}

static void a_dropped_project_yields_to_full_disks(void **unused)
{
    begin(1);
    insist_on(create);
    insist_on(fill_own);
    world_run(now.rig.w, 5 * NS_PER_S);
    for (unsigned seconds = 0; seconds < 20; seconds++) squeeze_disks();
    assert_int_equal(now.rig.c->servers[0].node->shards[0].hosts[0]->space.room, STORE_FULL);
    insist_on(drop);
    assert_true(end_after(30));
}

/* As a client would, in a table that the default retention covers. */
static enum status rewrite(struct blob_client *c, uint32_t id)
{
    uint64_t value[FILLING_BYTES / sizeof(uint64_t)];
    uint32_t table;
    enum status st = data_internal_table(c->session, "sql.99", &table, &c->err);
    share_enter_job(data_of(c->session));
    for (unsigned key = 0; st == ST_OK && key < REWRITTEN_KEYS; key++) {
        for (size_t i = 0; i < ARRAY_COUNT(value); i++) value[i] = rng_next(&now.rng);
        st = data_put(c->session, table, bytes_of(&key, sizeof key), bytes_of(value, sizeof value), &c->err);
    }
    share_leave_job(data_of(c->session));
    state.refusals += st == ST_QUOTA;
    return st;
}

static enum status rewrite_survivor(struct data_session *s, uint32_t unused, struct error *err)
{
    return in_project(s, state.survivor, rewrite);
}

/* Only one disk is small, so the other nodes have to obey its restrictions, and all writes together are twice its room. */
static bool run_beside_small_disk(uint64_t seed)
{
    begin(seed);
    insist_on(create);
    insist_on(write_own);
    insist_on(drop);
    struct sim_server *small = &now.rig.c->servers[2];
    sim_disk_options(small->machine)->capacity_bytes = sim_disk_used(small->machine) + ROOM_BYTES;
    for (unsigned bytes = 0; bytes < 2 * ROOM_BYTES; bytes += REWRITTEN_KEYS * FILLING_BYTES)
        insist_on(rewrite_survivor);
    if (small->node->shards[0].hosts[0]->space.full_since_ns != 0) FIND("one project has filled the disk");
    if (state.refusals == 0) FIND("no write was refused");
    insist_on(undo);
    if (!state.is_open) FIND("the dropped project is gone");
    insist_on(check_open_ones);
    insist_on(purge);
    return end_after(30);
}

static void a_project_pays_for_its_own_history(void **unused) { assert_true(run_beside_small_disk(1)); }

static enum status build_slowly(struct data_session *s, uint32_t unused, struct error *err)
{
    enum status st = build_and_abandon(s, 0, err);
    struct project_lease *lease = project_lease_begin(data_of(s), state.id);
    if (st == ST_OK) st = data_sleep(s, (PROJECT_BUILD_LEASE_MS + 10000) * NS_PER_MS, err);
    if (policy_project_is_gone(policy_of(s), state.id)) FIND("a project has expired under its builder");
    project_lease_end(lease);
    return st;
}

static void an_unfinished_project_lasts_as_long_as_its_builder(void **unused)
{
    begin(1);
    insist_on(build_slowly);
    assert_true(end_after(PROJECT_BUILD_LEASE_MS / 1000 + 15));
}

static void planted_bugs_are_caught(void **unused)
{
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"purged_project_comes_back", "late_table_outlives_project",
                                       "late_bucket_outlives_project"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 1;
        while (seed <= SEEDS && !caught(bugs[i], run_seed, seed)) seed++;
        if (seed > SEEDS) fail_msg("%s was not caught", bugs[i]);
    }
    assert_true(caught("project_fills_disk", run_beside_small_disk, 1));
#else
    skip();
#endif
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_project_is_whole_or_gone),
                                       cmocka_unit_test(a_dropped_project_yields_to_full_disks),
                                       cmocka_unit_test(a_project_pays_for_its_own_history),
                                       cmocka_unit_test(an_unfinished_project_lasts_as_long_as_its_builder),
                                       cmocka_unit_test(planted_bugs_are_caught)};
    if (argc == 1) return cmocka_run_group_tests(tests, NULL, NULL);
    bool good = true;
    for (uint64_t seed = strtoull(argv[1], NULL, 10); seed <= strtoull(argv[argc - 1], NULL, 10); seed++)
        good = run_seed(seed) && good;
    return good ? 0 : 1;
}
