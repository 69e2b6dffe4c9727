/* planner.c - runs plan_next on a worker, on a snapshot of its input.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/plan/planner.h"

#include "base/mem.h"

#define CHANGES_MIN 64u /* room for so many in every plan */

struct planner_job {
    struct env_job job;
    struct catalog *catalog;
    struct leads *live_reports;
    struct leads reports;
    struct map freed;
    struct throttle throttle;
    struct plan_databases databases;
    struct plan_bounds merge_below;
    bool merges, store_sizes_wait, is_settling;
    struct {
        enum plan_health health;
        uint64_t room_bytes;
        bool reached;
        struct plan_threads threads;
    } * nodes; /* in the order of catalog.nodes */
    struct plan_change *changes;
    size_t count;
    planner_done_fn done;
    void *ctx;
};

static enum plan_health health(void *ctx, uint64_t node_id)
{
    const struct planner_job *j = ctx;
    const struct catalog_node *n = catalog_node(j->catalog, node_id);
    return n != NULL ? j->nodes[n - j->catalog->nodes].health : PLAN_SILENT;
}

static bool reaches(void *ctx, uint64_t node_id)
{
    const struct planner_job *j = ctx;
    const struct catalog_node *n = catalog_node(j->catalog, node_id);
    return n != NULL && j->nodes[n - j->catalog->nodes].reached;
}

static uint64_t room_bytes(void *ctx, uint64_t node_id)
{
    const struct planner_job *j = ctx;
    const struct catalog_node *n = catalog_node(j->catalog, node_id);
    return n != NULL ? j->nodes[n - j->catalog->nodes].room_bytes : 0;
}

static const struct plan_threads *threads(void *ctx, uint64_t node_id)
{
    const struct planner_job *j = ctx;
    const struct catalog_node *n = catalog_node(j->catalog, node_id);
    return n != NULL ? &j->nodes[n - j->catalog->nodes].threads : NULL;
}

static void run(struct env_job *job)
{
    struct planner_job *j = CONTAINER_OF(job, struct planner_job, job);
    struct plan_input in = {.catalog = j->catalog,
                            .reports = &j->reports,
                            .health = health,
                            .ctx = j,
                            .freed = &j->freed,
                            .throttle = &j->throttle,
                            .reaches = reaches,
                            .databases = &j->databases,
                            .merge_below = j->merges ? &j->merge_below : NULL,
                            .room_bytes = room_bytes,
                            .store_sizes_wait = j->store_sizes_wait,
                            .threads = threads,
                            .is_settling = j->is_settling};
    /* More at a time where a plan costs more, and a new table at once; but the loop proposes them all in one turn. */
    size_t max = CHANGES_MIN + MIN(catalog_count(j->catalog) / 16, TABLE_PARTITIONS_MAX) +
                 MIN(j->catalog->map.unplaced, TABLE_PARTITIONS_MAX);
    j->changes = mem_alloc(max * sizeof *j->changes);
    j->count = plan_next(&in, j->changes, max);
}

static void finish(struct env_job *job)
{
    struct planner_job *j = CONTAINER_OF(job, struct planner_job, job);
    leads_snapshot_release(j->live_reports, &j->reports);
    j->done(j->ctx, j->catalog, j->changes, j->count);
    catalog_unref(j->catalog);
    map_deinit(&j->freed);
    mem_free(j->nodes);
    plan_changes_deinit(j->changes, j->count);
    mem_free(j->changes);
    mem_free(j);
}

void planner_submit(struct env_worker *worker, struct env_loop *loop, const struct plan_input *in,
                    struct catalog *catalog, struct leads *reports, planner_done_fn done)
{
    ASSERT(in->catalog == catalog && in->reports == reports);
    struct planner_job *j = mem_alloc(sizeof *j);
    *j = (struct planner_job){.job = {.run = run, .done = finish},
                              .catalog = catalog_ref(catalog),
                              .live_reports = reports,
                              .freed = map_copy(in->freed),
                              .throttle = *in->throttle,
                              .databases = *in->databases,
                              .merges = in->merge_below != NULL,
                              .store_sizes_wait = in->store_sizes_wait,
                              .is_settling = in->is_settling,
                              .done = done,
                              .ctx = in->ctx};
    if (j->merges) j->merge_below = *in->merge_below;
    leads_snapshot_take(reports, &j->reports);
    j->nodes = mem_alloc(catalog->node_count * sizeof *j->nodes);
    for (size_t i = 0; i < catalog->node_count; i++) {
        j->nodes[i].health = in->health(in->ctx, catalog->nodes[i].id);
        j->nodes[i].room_bytes = in->room_bytes != NULL ? in->room_bytes(in->ctx, catalog->nodes[i].id) : 0;
        j->nodes[i].reached = in->reaches(in->ctx, catalog->nodes[i].id);
        const struct plan_threads *its = in->threads != NULL ? in->threads(in->ctx, catalog->nodes[i].id) : NULL;
        j->nodes[i].threads = its != NULL ? *its : (struct plan_threads){0};
    }
    env_worker_submit(worker, loop, &j->job);
}
