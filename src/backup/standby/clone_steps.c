/* clone_steps.c - chooses steps so that the rows of a clone can be shared.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rows are shared only in the step that creates their table, and only with what earlier steps have brought (clones.c). So one step ends
 * just before a clone's moment, and the next goes on until the primary has published the clone. Any choice is correct: a wrong one only
 * costs space. */
#include <stdio.h>

#include "backup/standby/standby_internal.h"
#include "base/buf_array.h"
#include "data/access/project.h"
#include "sql/catalog/databases/database_registry.h"
#include "table/clone_family.h"

/* A promotion without the place loses the seconds that wait, and one with it has to sit out the patience. */
enum { WAITING_SECONDS_MAX = 50, QUIET_SECONDS_MAX = 10 }; /* a mask's script may run long after the clones */
#define PATIENCE_NS (20 * NS_PER_S)                        /* with an archive that does not grow */

void clone_wait_end(struct clone_wait *wait)
{
    map_deinit(&wait->named);
    *wait = (struct clone_wait){0};
}

/* ---- whether a clone has been published ---- */

static uint64_t database_id(uint32_t registry, uint32_t oid) { return (uint64_t)registry << 32 | oid; }

struct look_ahead {
    const struct standby *standby;
    struct clone_wait *wait;
};

static enum status note_batch(void *ctx, const struct change_batch *batch, const struct block_home *home)
{
    const struct look_ahead *look = ctx;
    struct clone_wait *wait = look->wait;
    struct key_change change;
    if (copied_table_of(&look->standby->tables, batch->table) == 0) {
        wait->busy_second = MAX(wait->busy_second, batch->second);
        return ST_OK;
    }
    for (struct reader in = reader_of(batch->changes); key_change_get(&in, &change);) {
        struct reader content = reader_of(change.content);
        struct key_record record;
        struct bytes oid;
        if (change.kind == CHANGE_KEY && key_record_get(&content, &record) && database_registry_has_key(record.key) &&
            key_record_string(&record, &oid) && oid.n == sizeof(uint32_t))
            map_set(&wait->named, database_id(batch->table, get_be32(oid.p)), wait);
    }
    return ST_OK;
}

static enum status read_ahead(const struct standby *s, struct archive_cursor *cursor, const struct step *step)
{
    struct clone_wait *wait = &cursor->wait;
    struct replay unread = {cursor->run, step->second};
    for (size_t i = 0; i < BUF_COUNT(step->parts, struct replayed_segment); i++) {
        struct replayed_segment part = BUF_ITEMS(step->parts, struct replayed_segment)[i];
        part.first_second = MAX(part.first_second, wait->read_second + 1);
        if (part.first_second <= part.last_second) buf_put(&unread.segments, &part, sizeof part);
    }
    enum status st = replay_each_batch(&unread, note_batch, &(struct look_ahead){s, wait});
    wait->read_second = step->second;
    buf_deinit(&unread.segments);
    return st;
}

/* A branch is published when its project is built. False: the project is older than the clone, so it is the copy of a template. */
static bool is_of_branch(const struct inventory *inventory, const struct table_definition *clone, uint64_t second,
                         bool *out_is_built)
{
    struct policy users;
    if (!policy_decode(inventory->policy, &users)) return false;
    const struct project *project = policy_project(&users, definition_project(clone));
    bool is = project != NULL &&
              (project->built_ms == 0 || project->built_ms >= hlc_ms(clone->extra[TABLE_EXTRA_COPIED_AT]));
    *out_is_built = is && project->state != PROJECT_BUILDING && project->built_ms < second * 1000;
    policy_deinit(&users);
    return is;
}

static bool lacks_name(const struct archive_cursor *cursor, const struct table_definition *clone)
{
    struct database_table_name own;
    char name[TABLE_NAME_MAX + 1];
    snprintf(name, sizeof name, "%c%s", TABLE_INTERNAL_MARK, database_table_name(&own, OID_DEFAULT_DATABASE));
    const struct inventory_table *registry = inventory_table_named(&cursor->inventory, definition_project(clone), name);
    return registry != NULL &&
           map_get(&cursor->wait.named, database_id(registry->id, database_oid_of_table(clone->name))) == NULL;
}

static enum status ends_within_clone(struct standby *s, struct archive_cursor *cursor, const struct step *step,
                                     bool *out)
{
    const struct inventory *inventory = &cursor->inventory;
    enum status st = ST_OK;
    *out = false;
    for (size_t i = 0; st == ST_OK && !*out && i < inventory->table_count; i++) {
        const struct inventory_table *table = &inventory->tables[i];
        bool is_built = false;
        if (standby_relative_of(s, table) == 0 || standby_copy_begins(s, table) > step->second) continue;
        bool is_branch = is_of_branch(inventory, &table->definition, step->second, &is_built);
        if (is_built) continue;
        st = read_ahead(s, cursor, step);
        *out = is_branch || lacks_name(cursor, &table->definition);
    }
    uint64_t busy_second = MAX(cursor->wait.busy_second, second_with(s->progress.reached));
    *out = *out && step->second < busy_second + QUIET_SECONDS_MAX;
    return st;
}

/* ---- choosing ---- */

/* The first second of the earliest clone that has no pair yet; UINT64_MAX: there is none. */
static uint64_t first_clone_begins(const struct standby *s, const struct inventory *inventory)
{
    uint64_t first = UINT64_MAX;
    for (const struct inventory_table *t = inventory->tables; t < inventory->tables + inventory->table_count; t++)
        if (standby_copy_begins(s, t) != 0 && t->definition.extra[TABLE_EXTRA_FAMILY] != CLONE_FAMILY_OWN)
            first = MIN(first, standby_copy_begins(s, t));
    return first;
}

static enum status choose_before_clones(struct standby *s, struct archive_cursor *cursor, struct step_bounds bounds,
                                        struct step *out)
{
    struct step_bounds shorter = bounds;
    enum status st = step_choose(cursor, bounds, out);
    if (st != ST_OK || out->second == 0) return st;
    shorter.latest_second = first_clone_begins(s, &cursor->inventory) - 1;
    if (shorter.latest_second >= out->second || shorter.latest_second < second_with(bounds.reached + 1)) return ST_OK;
    step_deinit(out);
    if ((st = step_choose(cursor, shorter, out)) != ST_OK || out->second != 0) return st;
    step_deinit(out);
    return step_choose(cursor, bounds, out); /* again, as the cursor must have the step's inventory */
}

/* Only a step that was too short raises the least second, so the archive has that one. */
static enum status choose_longer(struct archive_cursor *cursor, struct step_bounds bounds, bool is_patient,
                                 struct step *out)
{
    bounds.least_second = MAX(bounds.least_second, cursor->wait.second + is_patient);
    return step_choose(cursor, bounds, out);
}

enum status standby_choose_step(struct standby *s, struct archive_cursor *cursor, uint64_t latest_second,
                                struct step *out)
{
    struct step_bounds bounds = {s->progress.reached, cursor->least_second, latest_second};
    struct clone_wait *wait = &cursor->wait;
    struct env *env = env_loop_env(data_loop(s->data));
    if (!standby_may_clone(s) || cursor->has_failed_to_clone) return step_choose(cursor, bounds, out);
    for (;; step_deinit(out)) {
        bool is_patient = wait->second == 0 || env_now_ns(env) - wait->since_ns < PATIENCE_NS, is_too_short = false;
        enum status st = wait->second == 0 ? choose_before_clones(s, cursor, bounds, out)
                                           : choose_longer(cursor, bounds, is_patient, out);
        bool may_wait = is_patient && out->second < second_with(bounds.reached) + WAITING_SECONDS_MAX &&
                        inventory_final_second(&cursor->inventory) == 0;
        if (st == ST_OK && out->second != 0 && may_wait) st = ends_within_clone(s, cursor, out, &is_too_short);
        if (st != ST_OK || !is_too_short) return st;
        wait->second = out->second;
        wait->since_ns = env_now_ns(env);
    }
}
