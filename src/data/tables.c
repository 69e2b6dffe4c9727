/* tables.c - finds tables and their partitions; creates and drops internal tables.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/access/project_life.h"
#include "data/bulk/transfer.h"
#include "data/data_internal.h"
#include "data/homes.h"
#include "data/project_tables.h"
#include "model/catalog/catalog_dropped.h"
#include "model/txn/txn_directory.h"
#include "router/admin/table_change.h"

#define DECISIONS_WAIT_NS (15 * NS_PER_S) /* of a drop: ample for the recovery of a silent coordinator's commits */

enum status table_unknown(struct data *d, uint32_t table, struct error *err)
{
    if (gate_table_gone(d->gate, table)) return error_set(err, ST_NOT_FOUND, "the table was dropped");
    return error_set(err, ST_UNAVAILABLE, "this node does not know the table yet");
}

static enum status make_ref(const struct catalog_table *t, bool needs_raft, struct table_ref *out, struct error *err)
{
    const char *kind = NULL;
    if (needs_raft && definition_replication(&t->is) == REPLICATION_PRIMARY) kind = "has primary replication";
    else if (t->is.by.kind == EVERYWHERE) kind = "is a multi-master table";
    else if (keys_have_parts(t->is.by)) kind = "spreads each key over its partitions";
    if (kind != NULL)
        return error_set(err, ST_UNSUPPORTED, "table '%s' %s, so it cannot take part in a transaction", t->is.name,
                         kind);
    *out = (struct table_ref){.id = t->id, .rows = t->rows, .by = t->is.by, .internal = definition_is_internal(&t->is)};
    out->global = out->internal && t->is.home.read_replicas == READ_REPLICAS_GLOBAL;
    return ST_OK;
}

enum status table_ref_of(struct data *d, uint32_t table, struct table_ref *out, struct error *err)
{
    const struct catalog_table *t = gate_table(d->gate, table);
    return t != NULL ? make_ref(t, true, out, err) : table_unknown(d, table, err);
}

enum status table_ref_for_backup(struct data *d, uint32_t table, enum backup_reads reads, struct table_ref *out,
                                 struct error *err)
{
    const struct catalog_table *t = catalog_dropped_table(gate_catalog(d->gate), table);
    if (t == NULL) t = gate_table(d->gate, table);
    return t != NULL ? make_ref(t, reads == BACKUP_READS_VERSIONS, out, err) : table_unknown(d, table, err);
}

struct partition_ref table_partition(struct data *d, const struct table_ref *table, const struct point *at)
{
    struct partition_ref ref = {0};
    const struct gate_partition *p = gate_partition_of(d->gate, table->id, at);
    if (p != NULL) return (struct partition_ref){p->partition_id, p->lo, p->hi};
    place_all(table->by, &ref.lo, &ref.hi);
    return ref;
}

void data_spans(struct data *d, uint32_t table, struct data_range range,
                void (*each)(void *ctx, struct data_range span, uint64_t leader_node), void *ctx)
{
    struct gate_map map;
    gate_map(d->gate, table, &map);
    /* A copy, as the callback may ask for other maps. */
    struct gate_partition *all = mem_copy(map.partitions, map.partition_count * sizeof *all);
    for (size_t i = 0; i < map.partition_count; i++) {
        struct data_range span = {point_unit(&all[i].lo), point_unit(&all[i].hi)};
        if (bytes_compare(range.lo, span.lo) > 0) span.lo = range.lo;
        if (span.hi.n == 0 || (range.hi.n != 0 && bytes_compare(range.hi, span.hi) < 0)) span.hi = range.hi;
        if (span.hi.n == 0 || bytes_compare(span.lo, span.hi) < 0) each(ctx, span, all[i].leader_node);
    }
    mem_free(all);
}

bool data_table_is_down(struct data *d, uint32_t table)
{
    struct gate_map map;
    gate_map(d->gate, table, &map);
    size_t down_nodes = 0;
    for (size_t n = 0; n < map.node_count; n++) down_nodes += !map.nodes[n].up;
    for (size_t i = 0; i < map.partition_count && down_nodes != 0; i++) {
        const struct gate_partition *p = &map.partitions[i];
        size_t down = 0;
        for (size_t r = 0; r < p->replica_count; r++)
            for (size_t n = 0; n < map.node_count; n++)
                down += map.nodes[n].node_id == p->replica_nodes[r] && !map.nodes[n].up;
        if (down != 0 && 2 * down >= p->replica_count) return true;
    }
    return false;
}

/* ---- changes of the catalog ---- */

struct waited_change {
    struct table_change change;
    struct fiber *fiber;
    bool done;
};

static void on_changed(struct table_change *change)
{
    struct waited_change *w = CONTAINER_OF(change, struct waited_change, change);
    w->done = true;
    fiber_wake(w->fiber);
}

enum status data_check_room_for_table(struct data *d, struct error *err)
{
    const struct project *own = access_project(data_access(d));
    const struct catalog *catalog = own != NULL ? gate_catalog(d->gate) : NULL;
    size_t count = 0;
    for (size_t i = 0; catalog != NULL && i < catalog->table_count; i++) {
        const struct catalog_table *table = &catalog->tables[i];
        const struct project *other = policy_project(access_cluster_policy(d->access), definition_project(&table->is));
        count += other != NULL && project_family(other) == project_family(own) && !catalog_table_is_dropped(table);
    }
    if (count < FAMILY_TABLES_MAX) return ST_OK;
    return error_set(
        err, ST_DENIED,
        "a project and its branches have at most %d key-value tables, databases and tables with their own partitions",
        FAMILY_TABLES_MAX);
}

enum status data_change_table(struct data_session *s, const struct table_change *change, struct error *err)
{
    struct waited_change w = {.change = *change, .fiber = fiber_current()};
    enum status st = session_check(s, err);
    if (st == ST_OK && change->verb == TABLE_CREATE) st = data_check_room_for_table(s->data, err);
    if (st != ST_OK) {
        borders_deinit(&w.change.borders);
        return st;
    }
    /* Only the default project's sessions may name another project, as a restore does. */
    if (s->data->project != PROJECT_DEFAULT && !table_is_of_all_projects(&change->definition))
        w.change.definition.extra[TABLE_EXTRA_PROJECT] = s->data->project;
    w.change.done = on_changed;
    w.change.passes_read_only = s->passes_read_only;
    table_change_submit(s->data->gate, &w.change);
    while (!w.done) fiber_suspend();
    return w.change.status == ST_OK ? ST_OK : error_set(err, w.change.status, "%s", w.change.err.text);
}

static enum status change_table(struct data_session *s, enum table_verb verb, const struct table_definition *definition,
                                struct error *err)
{
    return data_change_table(s, &(struct table_change){.verb = (uint8_t)verb, .definition = *definition}, err);
}

enum status data_catch_up(struct data_session *s, struct error *err)
{
    struct table_definition none;
    definition_init(&none);
    return change_table(s, TABLE_LOOK, &none, err);
}

/* A project's table `default`, which is Redis's database 0, costs no partition until it is first looked up. */
static enum status create_default_table(struct data_session *s, struct error *err)
{
    struct table_definition definition = {.name = "default", .database = 0};
    definition_make_automatic(&definition);
    const struct catalog_table *of_cluster = gate_table(s->data->gate, TABLE_DEFAULT);
    if (of_cluster != NULL) definition.retention_ms = of_cluster->is.retention_ms;
    enum status st = change_table(s, TABLE_CREATE, &definition, err);
    if (st == ST_EXISTS || st == ST_OUTCOME_UNKNOWN) st = data_catch_up(s, err);
    if (st != ST_OK || gate_table_named(s->data->gate, s->data->project, bytes_str(definition.name)) != NULL) return st;
    return error_set(err, ST_UNAVAILABLE, "table 'default' could not be created in time");
}

enum status data_table(struct data_session *s, struct bytes name, uint32_t *out_table, struct error *err)
{
    struct gate *gate = s->data->gate;
    enum status st = ST_OK;
    if (gate_table_named(gate, s->data->project, name) == NULL) {
        bool is_made_now = s->data->project != PROJECT_DEFAULT && bytes_equal(name, BYTES_LIT("default"));
        st = is_made_now ? create_default_table(s, err) : data_catch_up(s, err);
    }
    if (st != ST_OK) return st;
    const struct catalog_table *t = gate_table_named(gate, s->data->project, name);
    if (t == NULL)
        return error_set(err, ST_NOT_FOUND, "table '%.*s' does not exist", (int)MIN(name.n, 80), (const char *)name.p);
    *out_table = t->id;
    return ST_OK;
}

bool table_is_of_all_projects(const struct table_definition *definition)
{
    return definition_is_internal(definition) && strcmp(definition->name + 1, "files") == 0;
}

static enum status define_internal(const char *name, struct table_definition *out, struct error *err)
{
    definition_init(out);
    out->by = (struct partitioner){.kind = ORDERED};
    return definition_internal_name(out, bytes_str(name), err);
}

enum status data_internal_table_find(struct data *d, const char *name, uint32_t *out_table)
{
    struct table_definition definition;
    if (define_internal(name, &definition, NULL) != ST_OK) return ST_NOT_FOUND;
    uint32_t project = table_is_of_all_projects(&definition) ? PROJECT_DEFAULT : d->project;
    const struct catalog_table *t = gate_any_table_named(d->gate, project, bytes_str(definition.name));
    if (t == NULL) return ST_NOT_FOUND;
    *out_table = t->id;
    return ST_OK;
}

enum status data_internal_table_open(struct data_session *s, const char *name, uint32_t *out_table, struct error *err)
{
    if (data_internal_table_find(s->data, name, out_table) == ST_OK) return ST_OK;
    enum status st = data_catch_up(s, err);
    if (st != ST_OK || data_internal_table_find(s->data, name, out_table) == ST_OK) return st;
    return error_set(err, ST_NOT_FOUND, "the internal table '%s' does not exist", name);
}

enum status data_homed_table_create(struct data_session *s, const char *name, const struct data_layout *layout,
                                    const struct home *home, struct bytes ranges, struct error *err)
{
    struct table_definition definition, base = {0};
    uint32_t table;
    enum status st = define_internal(name, &definition, err);
    if (st == ST_OK && layout->colocate_with != NULL) st = define_internal(layout->colocate_with, &base, err);
    memcpy(definition.colocated, base.name, sizeof definition.colocated);
    definition.replicas = (uint8_t)layout->replicas;
    definition.retention_ms = s->data->shard->options.history_ms;
    definition.home = *home;
    struct table_change change = {.verb = TABLE_CREATE, .definition = definition, .home_ranges = ranges};
    if (st == ST_OK && layout->borders.n != 0) st = borders_of(&definition, layout->borders, 0, &change.borders, err);
    if (st == ST_OK) st = data_change_table(s, &change, err);
    if (st == ST_EXISTS || st == ST_OUTCOME_UNKNOWN) st = data_catch_up(s, err);
    if (st != ST_OK || data_internal_table_find(s->data, name, &table) == ST_OK) return st;
    return error_set(err, ST_UNAVAILABLE, "the internal table '%s' could not be created in time", name);
}

enum status data_internal_table_create(struct data_session *s, const char *name, const struct data_layout *layout,
                                       struct error *err)
{
    return data_homed_table_create(s, name, layout, &(struct home){0}, (struct bytes){0}, err);
}

enum status data_internal_table(struct data_session *s, const char *name, uint32_t *out_table, struct error *err)
{
    enum status st = data_internal_table_open(s, name, out_table, err);
    if (st != ST_NOT_FOUND) return st;
    st = data_internal_table_create(s, name, &(struct data_layout){0}, err);
    return st == ST_OK ? data_internal_table_find(s->data, name, out_table) : st;
}

/* One that is colocated with another comes first. */
static const struct catalog_table *next_to_drop(struct data *d, const char *prefix)
{
    const struct catalog *catalog = gate_catalog(d->gate);
    const struct catalog_table *found = NULL;
    for (const struct catalog_table *table = catalog->tables; table < catalog->tables + catalog->table_count; table++)
        if (definition_project(&table->is) == d->project && definition_is_internal(&table->is) &&
            strncmp(table->is.name + 1, prefix, strlen(prefix)) == 0 && !catalog_table_is_dropped(table) &&
            (found == NULL || table->is.colocated[0] != 0))
            found = table;
    return found;
}

enum status data_internal_tables_drop(struct data_session *s, const char *name_prefix, struct error *err)
{
    enum status st = data_catch_up(s, err);
    for (const struct catalog_table *table; st == ST_OK && (table = next_to_drop(s->data, name_prefix)) != NULL;) {
        st = change_table(s, TABLE_DROP, &table->is, err);
        if (st == ST_NOT_FOUND) st = data_catch_up(s, err);
    }
    return st;
}

/* ---- a drop waits for its decisions ----
 *
 * A committed decision may be the only thing that tells a partition of another table to commit. It lists its participants, and is
 * forgotten once all have resolved. A table that is down cannot be asked, so then the others are asked whether they wait for it. */

struct decision_search {
    uint32_t dropped, asked; /* tables */
    bool found;
};

static void find_decision(void *ctx, const struct txn_answer *answer)
{
    struct decision_search *search = ctx;
    struct txn_record record;
    struct txn_address other;
    for (struct reader in = reader_of(answer->rest); txn_record_get(&in, &record);) {
        bool own = search->asked == search->dropped;
        if (!own && record.state != RECORD_PREPARED) continue;
        struct reader others = reader_of(own ? record.participants : record.decider);
        while (reader_left(&others) != 0 && txn_address_get(&others, &other))
            search->found = search->found || (own ? other.table != search->dropped : other.table == search->dropped);
    }
}

static enum status search_decisions(struct data_session *s, struct decision_search *search, struct error *err)
{
    struct buf tables = {0};
    const struct catalog *catalog = gate_catalog(s->data->gate);
    bool down = data_table_is_down(s->data, search->dropped);
    for (const struct catalog_table *t = catalog->tables; t < catalog->tables + catalog->table_count; t++) {
        struct table_ref table;
        bool wanted = down ? definition_is_internal(&t->is) && catalog_table_is_own(t) &&
                                 !data_table_is_down(s->data, t->id)
                           : t->id == search->dropped;
        if (wanted && table_ref_of(s->data, t->id, &table, NULL) == ST_OK) buf_put(&tables, &table, sizeof table);
    }
    enum status st = ST_OK;
    for (size_t i = 0; i < BUF_COUNT(tables, struct table_ref) && st == ST_OK; i++) {
        const struct table_ref *table = &BUF_ITEMS(tables, struct table_ref)[i];
        search->asked = table->id;
        st = call_each_partition(s, table, TXN_OP_RECORDS, find_decision, search, err);
        if (st == ST_NOT_FOUND) st = ST_OK; /* dropped meanwhile */
    }
    buf_deinit(&tables);
    return st;
}

static enum status await_decisions(struct data_session *s, uint32_t table, struct error *err)
{
    uint64_t began_ns = env_now_ns(s->data->env);
    enum status st = ST_OK;
    for (unsigned round = 0; st == ST_OK; round++) {
        struct decision_search search = {.dropped = table};
        st = search_decisions(s, &search, err);
        if (st != ST_OK || !search.found || MUTATION("txn_drop_ignores_decisions")) break;
        if (env_now_ns(s->data->env) - began_ns > DECISIONS_WAIT_NS)
            return error_set(err, ST_UNAVAILABLE,
                             "the table holds the outcome of a commit that another table has yet to learn");
        st = session_back_off(s, round, err);
    }
    return st;
}

enum status data_internal_table_drop(struct data_session *s, const char *name, struct error *err)
{
    struct table_definition definition;
    enum status st = define_internal(name, &definition, err);
    uint32_t table = 0;
    if (st == ST_OK) st = data_internal_table_open(s, name, &table, err);
    if (st == ST_OK) st = await_decisions(s, table, err);
    return st == ST_OK ? change_table(s, TABLE_DROP, &definition, err) : st;
}

enum status data_drop_table(struct data_session *s, uint32_t table, struct error *err)
{
    const struct catalog_table *known = gate_table(s->data->gate, table);
    enum status st = known != NULL && definition_is_internal(&known->is) ? await_decisions(s, table, err) : ST_OK;
    known = gate_table(s->data->gate, table);
    if (known == NULL) return ST_OK;
    if (st != ST_OK) return st;
    /* The epoch keeps the drop from a later table with the same name. */
    struct table_change change = {.verb = TABLE_DROP, .definition = known->is, .if_epoch = known->epoch};
    st = data_change_table(s, &change, err);
    return st == ST_NOT_FOUND ? data_catch_up(s, err) : st;
}

/* One that is colocated with another comes first. */
static const struct catalog_table *next_of_project(const struct catalog *catalog, uint32_t project)
{
    const struct catalog_table *found = NULL;
    for (const struct catalog_table *table = catalog->tables; table < catalog->tables + catalog->table_count; table++)
        if (definition_project(&table->is) == project && catalog_table_is_own(table) &&
            !catalog_table_is_dropped(table) && (found == NULL || table->is.colocated[0] != 0))
            found = table;
    return found;
}

/* Decisions matter here too, because a commit may include the table of files, which stays. */
enum status data_drop_project_tables(struct data_session *s, uint32_t project, struct error *err)
{
    ASSERT(project != PROJECT_DEFAULT && s->data->project == PROJECT_DEFAULT);
    enum status st = data_catch_up(s, err);
    const struct catalog_table *table;
    while (st == ST_OK && (table = next_of_project(gate_catalog(s->data->gate), project)) != NULL) {
        struct table_definition definition = table->is;
        bool is_repartitioned = catalog_successor(gate_catalog(s->data->gate), table) != NULL;
        st = await_decisions(s, table->id, err);
        if (st == ST_OK && is_repartitioned) (void)!change_table(s, TABLE_CANCEL, &definition, err);
        if (st == ST_OK) st = change_table(s, TABLE_DROP, &definition, err);
        if (st == ST_NOT_FOUND) st = data_catch_up(s, err);
    }
    return st;
}

/* ---- locks, for people ---- */

struct lock_listing {
    uint32_t table;
    void (*each)(void *ctx, const struct data_lock_info *lock);
    void *ctx;
};

static void list_locks(void *ctx, const struct txn_answer *answer)
{
    const struct lock_listing *listing = ctx;
    struct txn_lock_info lock;
    for (struct reader in = reader_of(answer->rest); txn_lock_info_get(&in, &lock);)
        listing->each(listing->ctx,
                      &(struct data_lock_info){.table = listing->table,
                                               .key = lock.key,
                                               .range_hi = lock.range_hi,
                                               .is_range = lock.is_range,
                                               .mode = (enum data_lock)MIN(lock_row_mode(lock.mode), LOCK_EXCLUSIVE),
                                               .exact_mode = lock.mode,
                                               .granted = lock.granted,
                                               .transaction = lock.owner,
                                               .node_id = lock.node_id,
                                               .age_ms = lock.age_ms,
                                               .blocked_by = lock.blocked_by});
}

enum status data_each_lock(struct data_session *s, void (*each)(void *ctx, const struct data_lock_info *lock),
                           void *ctx, struct error *err)
{
    struct buf tables = {0};
    const struct catalog *catalog = gate_catalog(s->data->gate);
    for (size_t i = 0; catalog != NULL && i < catalog->table_count; i++) {
        struct table_ref table;
        if (catalog_table_is_own(&catalog->tables[i]) &&
            definition_project(&catalog->tables[i].is) == s->data->project &&
            table_ref_of(s->data, catalog->tables[i].id, &table, NULL) == ST_OK)
            buf_put(&tables, &table, sizeof table);
    }
    enum status st = ST_OK;
    for (size_t i = 0; i < BUF_COUNT(tables, struct table_ref) && st == ST_OK; i++) {
        const struct table_ref *table = &BUF_ITEMS(tables, struct table_ref)[i];
        st = call_each_partition(s, table, TXN_OP_LOCKS, list_locks, &(struct lock_listing){table->id, each, ctx}, err);
        if (st == ST_NOT_FOUND) st = ST_OK; /* dropped meanwhile */
    }
    buf_deinit(&tables);
    return st;
}
