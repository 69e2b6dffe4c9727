/* storage_meter.c - goes through all stored objects, and adds the size of each to the shares that it counts for.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A pass that meets an error notes nothing, because a sum that lacks a part would lift a limit.
 *
 * The node that leads the default table's first partition measures the roles' shares. A project is measured by the nodes that have had
 * requests for it, so an idle one costs nothing. That leader also measures them in turn, slowly, for what expires by itself.
 *
 * A branch that has a limit but no share is measured by each node that has had writes for it, and the sum stays in that node's account.
 * Branches come and go by the thousand, and the catalog can't delete a setting. */
#include "job/storage_meter.h"

#include "base/buf_array.h"
#include "base/diag.h"
#include "blob/attached/pack.h"
#include "blob/files/tree.h"
#include "blob/rows.h"
#include "data/access/database_grants.h"
#include "data/access/implied_connect.h"
#include "data/access/project.h"
#include "data/access/project_life.h"
#include "data/account.h"
#include "data/bulk/transfer.h"
#include "data/cancel.h"
#include "data/projects.h"
#include "data/shares.h"
#include "data/stored_objects.h"
#include "document/collection.h"
#include "job/store.h"
#include "model/catalog/catalog.h"
#include "model/txn/txn_transfer.h"
#include "router/gate/gate.h"
#include "rowset/estimate.h"
#include "sql/session/background/stored_sizes.h"
#include "topic/topic_log.h"

#define PAUSE_NS     (2 * NS_PER_S)
#define PAUSE_FACTOR 20 /* it rests so many times as long as a pass has taken */
#define PAGE_BYTES   (256u << 10)
#define SAMPLED_BYTES \
    (8u << 20) /* of a hashed table, and at least SAMPLED_SLOTS; the other slots are taken to be alike */
#define SAMPLED_SLOTS   256u
#define PASSES_PER_TURN 5 /* of an idle project */

struct meter {
    struct buf accounts; /* struct storage_account: of the measuring under way */
    struct buf chosen;   /* struct storage_account *: those that the present object counts for */
    struct data *data;   /* of the project that is being read */
    struct data_session *session;
    struct data_session *asker; /* whose cancel ends the measuring; may be NULL */
    uint64_t passes;
    uint32_t last_in_turn; /* the project that was last measured without a request */
    struct error err;
};

/* ---- who writes what ---- */

static const struct policy *policy_of(const struct data *d) { return access_cluster_policy(data_access(d)); }
static struct storage_account *accounts_of(const struct meter *m)
{
    return BUF_ITEMS(m->accounts, struct storage_account);
}
static size_t account_count(const struct meter *m) { return BUF_COUNT(m->accounts, struct storage_account); }

/* Adds the role, and those whose rights it gets only by SET ROLE. */
static void add_role(const struct policy *policy, uint64_t role_id, struct map *roles)
{
    uint64_t inherited[ROLE_REACH_MAX + 1];
    if (map_set(roles, role_id, roles) != NULL) return;
    for (size_t i = policy_inherited_roles(policy, role_id, inherited), count; i-- != 0;) {
        const struct role *role = policy_role(policy, inherited[i]);
        if (role == NULL || !role->inherits_nothing) continue;
        const struct grant *grants = policy_grants_of(policy, role->id, &count);
        for (size_t g = 0; g < count; g++)
            if (grants[g].type == ON_ROLE) add_role(policy, grants[g].object_id, roles);
    }
}

static void open_accounts_of_roles(struct meter *m, const struct policy *policy)
{
    for (size_t r = 0; r < policy->role_count; r++)
        if (policy->roles[r].share.stored_bytes != 0)
            buf_put(&m->accounts, &(struct storage_account){policy->roles[r].id}, sizeof(struct storage_account));
    for (size_t r = 0; r < policy->role_count && account_count(m) != 0; r++) {
        const struct role *holder = policy_share_holder(policy, policy->roles[r].id);
        for (size_t i = 0; holder != NULL && i < account_count(m); i++)
            if (accounts_of(m)[i].share_id == holder->id)
                add_role(policy, policy->roles[r].id, &accounts_of(m)[i].roles);
    }
}

/* Chooses the accounts that may write to the object, and returns whether there are any. */
static bool choose_writers(struct meter *m, struct access_object object)
{
    buf_clear(&m->chosen);
    for (size_t i = 0; i < account_count(m); i++) {
        struct storage_account *account = &accounts_of(m)[i];
        bool writes = account->has_everything;
        uint64_t role_id;
        void *unused;
        for (size_t at = 0; !writes && map_each(&account->roles, &at, &role_id, &unused);)
            writes = (policy_privileges(policy_of(m->data), role_id, object) & (MAY_INSERT | MAY_UPDATE)) != 0;
        if (writes) buf_put(&m->chosen, &account, sizeof account);
    }
    return m->chosen.n != 0;
}

static void charge(struct meter *m, struct stored_object object)
{
    for (size_t i = 0; i < BUF_COUNT(m->chosen, struct storage_account *); i++) {
        struct storage_account *account = BUF_ITEMS(m->chosen, struct storage_account *)[i];
        account->bytes += object.bytes;
        stored_objects_add(account->objects, object);
    }
}

/* ---- key-value tables ---- */

/* The keys of an ordered table below `end` have *bytes. A sample gives the number of all keys, and the lengths of strings. It can't see
 * the elements of other types, so those are taken to be alike throughout. False: the table has to be read on. */
static bool extrapolate(struct meter *m, uint32_t table, const struct point *end, uint64_t *bytes)
{
    struct range_size read, all;
    struct error ignored;
    if (end->n == 0 ||
        range_estimate(m->session, table, (struct data_range){.hi = point_unit(end)}, table, &read, &ignored) !=
            ST_OK ||
        read.count == 0 || range_estimate(m->session, table, (struct data_range){0}, table, &all, &ignored) != ST_OK)
        return false;
    uint64_t unseen = *bytes - MIN(*bytes, read.key_bytes + read.value_bytes);
    *bytes = all.key_bytes + all.value_bytes + (uint64_t)((double)unseen * (double)all.count / (double)read.count);
    return true;
}

static enum status measure_table(struct meter *m, const struct catalog_table *table)
{
    bool is_awaited = accounts_of(m)->objects != NULL; /* under load, background reads would take minutes */
    struct data_export request = {table->id, table->rows, .bytes_max = PAGE_BYTES, .background = !is_awaited};
    struct export_position next = {0};
    struct buf position = {0}, page = {0};
    uint64_t bytes = 0, enough_bytes = place_ordered(table->is.by) ? SAMPLED_BYTES : UINT64_MAX;
    char name[sizeof table->is.name];
    memcpy(name, table->is.name, sizeof name); /* the catalog may change while it reads */
    bool is_hashed = table->is.by.kind != EVERYWHERE && !place_ordered(table->is.by) && !is_dealt(table->is.by);
    enum status st = ST_OK;
    place_all(table->is.by, &next.at, &request.until);
    while (st == ST_OK && point_compare(&next.at, &request.until) < 0) {
        if (is_hashed && bytes > SAMPLED_BYTES && next.at.slot >= SAMPLED_SLOTS) {
            bytes = bytes / next.at.slot * SLOTS;
            break;
        }
        if (bytes > enough_bytes) {
            if (extrapolate(m, request.table, &next.at, &bytes)) break;
            enough_bytes *= 2;
        }
        buf_clear(&position);
        export_position_put(&next, &position);
        request.position = buf_view(&position);
        buf_clear(&page);
        st = data_export(m->session, &request, &page, &m->err);
        struct reader in = reader_of(buf_view(&page));
        if (st == ST_OK && !export_position_get(&in, &next))
            st = error_set(&m->err, ST_CORRUPT, "a page of a table can't be read");
        bytes += reader_left(&in);
    }
    charge(m, (struct stored_object){STORED_KEYS, bytes, .name = name});
    buf_deinit(&position);
    buf_deinit(&page);
    return st;
}

static enum status measure_tables(struct meter *m)
{
    enum status st = ST_OK;
    const struct catalog_table *table;
    for (size_t at = 0;
         st == ST_OK && (table = gate_each_table(data_gate(m->data), data_project(m->data), &at)) != NULL;)
        if (!definition_is_internal(&table->is) && choose_writers(m, (struct access_object){ON_TABLE, table->is.name}))
            st = measure_table(m, table);
    return st;
}

/* ---- SQL, and so CQL and DynamoDB ---- */

static enum status measure_sql(struct meter *m)
{
    struct sql_error error;
    if (stored_sizes_add(data_servers(m->data)->sql, m->asker, accounts_of(m), account_count(m), &error)) return ST_OK;
    return error_set(&m->err, ST_UNAVAILABLE, "%.200s", error.message);
}

/* ---- MongoDB ---- */

static enum status measure_collections(struct meter *m)
{
    struct doc_context context = {.session = m->session};
    uint32_t table;
    if (data_internal_table_find(m->data, DOCUMENT_TABLE, &table) != ST_OK) return ST_OK;
    txn_begin(m->session, (struct txn_options){TXN_READ_COMMITTED});
    struct doc_list all = collection_list(&context, table, NULL);
    for (size_t i = 0; i < all.count && doc_poll(&context); i++) {
        const char *database = bson_text(bson_get(all.entries[i].value, "database"));
        if (!choose_writers(m, collections_of(database))) continue;
        struct arena_mark mark = arena_mark(&context.arena);
        txn_statement(m->session);
        struct collection *collection = collection_open(&context, table, database,
                                                        bson_text(bson_get(all.entries[i].value, "name")), false);
        for (size_t index = 0; index < collection->index_count; index++) {
            struct range_size size = collection_estimate(collection, index);
            struct stored_object object = {STORED_COLLECTION, size.key_bytes + size.value_bytes, database,
                                           collection->name};
            if (index != 0)
                object = (struct stored_object){STORED_COLLECTION_INDEX, object.bytes, database,
                                                bson_text(bson_get(collection->indexes[index].definition, "name")),
                                                collection->name};
            charge(m, object);
        }
        arena_release(&context.arena, mark);
    }
    txn_abort(m->session);
    arena_deinit(&context.arena);
    return doc_status(&context, &m->err);
}

/* ---- buckets ---- */

static void note_bucket(void *names, const char *name, const struct bucket *bucket)
{
    buf_put(names, name, strlen(name) + 1);
}

/* A cluster that was restored without one has its cold data on the nodes. */
static bool has_cold_store(const struct meter *m) { return packs_have_a_store(data_servers(m->data)->files); }

static enum status measure_buckets(struct meter *m)
{
    struct blob_client client;
    struct buf names = {0};
    uint32_t table;
    if (data_internal_table_find(m->data, BLOB_TABLE, &table) != ST_OK) return ST_OK;
    blob_client_open(&client, data_servers(m->data)->files, PRINCIPAL_NODE);
    data_cancel_with(client.session, m->asker);
    enum status st = bucket_list(&client, note_bucket, &names);
    for (size_t at = 0; st == ST_OK && at < names.n; at += strlen((const char *)names.p + at) + 1) {
        const char *name = (const char *)names.p + at;
        struct stored_object bucket = {STORED_BUCKET, .name = name};
        if (!choose_writers(m, (struct access_object){ON_FILES, name})) continue;
        st = bucket_stored_bytes(&client, name, &bucket.bytes, &bucket.cold_bytes);
        if (bucket.cold_bytes != 0 && !has_cold_store(m)) bucket.cold_bytes = 0;
        if (st == ST_OK) charge(m, bucket);
    }
    m->err = client.err;
    buf_deinit(&names);
    blob_client_close(&client);
    return st;
}

/* ---- topics ---- */

static bool measure_topic(void *meter, const struct topic *topic)
{
    struct meter *m = meter;
    if (!choose_writers(m, (struct access_object){ON_TOPIC, topic->name})) return true;
    uint64_t bytes = 0, cold_bytes = 0;
    bool may_be_cold = has_cold_store(m);
    for (uint32_t partition = 0; partition < topic->partition_count; partition++) {
        struct topic_head head;
        struct topic_log log = {m->session, topic, partition};
        uint64_t cold = 0;
        if (topic_log_head(&log, &head, &m->err) != ST_OK) return false;
        if (may_be_cold && topic_log_cold_bytes(&log, &cold, &m->err) != ST_OK) return false;
        bytes += head.bytes;
        cold_bytes += MIN(cold, head.bytes);
    }
    charge(m, (struct stored_object){STORED_TOPIC, bytes, .name = topic->name, .cold_bytes = cold_bytes});
    return true;
}

static enum status measure_topics(struct meter *m)
{
    m->err.status = ST_OK;
    enum status st = topic_each(m->session, measure_topic, m, &m->err);
    return st != ST_OK ? st : m->err.status == ST_NOT_FOUND ? ST_OK : m->err.status;
}

/* ---- jobs ---- */

/* In the default project only administrators have jobs. */
static enum status measure_jobs(struct meter *m)
{
    struct range_size size;
    uint32_t table;
    if (data_project(m->data) == PROJECT_DEFAULT || data_internal_table_find(m->data, JOB_TABLE, &table) != ST_OK)
        return ST_OK;
    enum status st = range_estimate(m->session, table, (struct data_range){0}, table, &size, &m->err);
    if (st == ST_OK && choose_writers(m, (struct access_object){ON_CLUSTER}))
        charge(m, (struct stored_object){STORED_JOBS, size.key_bytes + size.value_bytes});
    return st;
}

/* ---- passes ---- */

static enum status measure_project(struct meter *m, struct data *data)
{
    static enum status (*const steps[])(struct meter * m) = {measure_tables,  measure_sql,    measure_collections,
                                                             measure_buckets, measure_topics, measure_jobs};
    if (data == NULL) return error_set(&m->err, ST_STOPPED, "the node is stopping");
    enum status st = ST_OK;
    m->data = data;
    m->session = data_session_open(data, PRINCIPAL_NODE);
    data_cancel_with(m->session, m->asker);
    for (size_t i = 0; st == ST_OK && i < ARRAY_COUNT(steps); i++) st = steps[i](m);
    data_session_close(m->session);
    return st;
}

/* `st` is the outcome of the measuring. */
static void close_accounts(struct meter *m, struct data_session *s, enum status st)
{
    for (size_t i = 0; i < account_count(m); i++) {
        struct storage_account *account = &accounts_of(m)[i];
        if (st == ST_OK) st = share_note_stored(s, account->share_id, account->bytes, &m->err);
        map_deinit(&account->roles);
    }
    buf_clear(&m->accounts);
    if (st != ST_OK && !data_stopping(data_of(s))) diag(DIAG_INFO, "share.unmeasured why=\"%s\"", m->err.text);
}

const struct project *storage_meter_project_after(const struct data *d, uint32_t id)
{
    const struct policy *policy = policy_of(d);
    const struct project *known = policy_project(policy, id);
    for (size_t i = known != NULL ? (size_t)(known - policy->projects) : 0; i < policy->project_count; i++)
        if (policy->projects[i].id > id) return &policy->projects[i];
    return NULL;
}

static enum status measure_share_of_project(struct meter *m, struct data *d, const struct project *project)
{
    buf_put(&m->accounts, &(struct storage_account){SHARE_OF_PROJECT | project->id, .has_everything = true},
            sizeof(struct storage_account));
    return project->state == PROJECT_OPEN ? measure_project(m, data_of_project(d, project->id)) : ST_OK;
}

enum status storage_meter_measure(struct data *d, struct data_session *asker, struct stored_objects *objects,
                                  struct error *err)
{
    struct meter m = {.asker = asker};
    buf_put(&m.accounts, &(struct storage_account){.has_everything = true, .objects = objects},
            sizeof(struct storage_account));
    data_ref(d);
    enum status st = measure_project(&m, d);
    if (st == ST_OK) data_account(d)->live_bytes = accounts_of(&m)->bytes;
    data_unref(d);
    buf_deinit(&m.accounts);
    buf_deinit(&m.chosen);
    return st == ST_OK ? ST_OK : error_set(err, st, "%s", m.err.text);
}

/* The next open branch of `family` among those that have one limit together; 0 after the last. */
static uint32_t common_branch_after(struct data *d, uint32_t family, uint32_t id)
{
    for (const struct project *project; (project = storage_meter_project_after(d, id)) != NULL;) {
        id = project->id;
        if (project->state == PROJECT_OPEN && project_family(project) == family &&
            share_branch_limit_is_common(d, id) && data_of_project(d, id) != NULL)
            return id;
    }
    return 0;
}

static enum status measure_live_bytes(struct data *project, uint64_t *sum, struct error *err)
{
    data_ref(project);
    enum status st = storage_meter_measure(project, NULL, NULL, err);
    *sum += data_account(project)->live_bytes;
    data_unref(project);
    return st;
}

enum status storage_meter_common_branches(struct data *d, uint32_t family, uint64_t *out_bytes, struct error *err)
{
    uint64_t bytes = 0;
    for (uint32_t id = 0; (id = common_branch_after(d, family, id)) != 0;) {
        enum status st = measure_live_bytes(data_of_project(d, id), &bytes, err);
        if (st != ST_OK) return st;
    }
    for (uint32_t id = 0; (id = common_branch_after(d, family, id)) != 0;)
        data_account(data_of_project(d, id))->limited_bytes = bytes;
    *out_bytes = bytes;
    return ST_OK;
}

/* A full one is measured without a request too, because its space may be freed through another node. `measured` has the families whose
 * branches this pass has measured together. */
static void measure_branch(struct data *d, const struct project *project, struct map *measured)
{
    uint32_t family = project_family(project);
    struct data *branch = data_of_project(d, project->id);
    struct account *account = branch != NULL ? data_account(branch) : NULL;
    if (account == NULL ||
        (account->measurings_due == 0 && account->limited_bytes < share_branch_limit(d, project->id)))
        return;
    if (account->measurings_due != 0) account->measurings_due--; /* only the node's meter lowers it */
    struct error err;
    uint64_t bytes = 0;
    enum status st = ST_OK;
    data_ref(branch);
    if (!share_branch_limit_is_common(d, project->id)) {
        st = measure_live_bytes(branch, &bytes, &err);
        if (st == ST_OK) account->limited_bytes = bytes;
    } else if (map_set(measured, family, d) == NULL) {
        st = storage_meter_common_branches(d, family, &bytes, &err);
    }
    data_unref(branch);
    if (st != ST_OK && !data_stopping(d)) diag(DIAG_INFO, "share.unmeasured why=\"%s\"", err.text);
}

static void run_pass(struct meter *m, struct data_session *s)
{
    struct data *d = data_of(s);
    bool leads = data_leads_first_partition(d, TABLE_DEFAULT), has_turn = leads && m->passes++ % PASSES_PER_TURN == 0;
    const struct project *project;
    struct map families = {0};
    if (leads) open_accounts_of_roles(m, policy_of(d));
    if (account_count(m) != 0) close_accounts(m, s, measure_project(m, d));
    for (uint32_t id = 0; !data_stopping(d) && (project = storage_meter_project_after(d, id)) != NULL;) {
        id = project->id;
        if (project->state == PROJECT_OPEN && share_branch_limit(d, id) != 0) {
            measure_branch(d, project, &families);
            continue;
        }
        if (project->share.stored_bytes == 0 || project->state == PROJECT_PURGING) continue;
        uint64_t known;
        bool is_in_turn = has_turn && id > m->last_in_turn;
        if (is_in_turn) m->last_in_turn = id;
        has_turn = has_turn && !is_in_turn;
        if (share_take_measuring(d, &project->share) || is_in_turn ||
            (leads && !share_stored_bytes(d, SHARE_OF_PROJECT | id, &known)))
            close_accounts(m, s, measure_share_of_project(m, d, project));
    }
    if (has_turn) m->last_in_turn = 0;
    map_deinit(&families);
}

static void run(void *of_default)
{
    struct data *d = of_default;
    struct env *env = env_loop_env(data_loop(d));
    struct data_session *s = data_session_open(d, PRINCIPAL_NODE);
    struct meter m = {0};
    uint64_t took_before_ns = 0;
    for (uint64_t pause_ns = PAUSE_NS; data_sleep(s, pause_ns, &m.err) == ST_OK;) {
        uint64_t began_ns = env_now_ns(env);
        if (policy_of(d)->role_count + policy_of(d)->project_count == 0 || data_is_being_restored(d)) continue;
        run_pass(&m, s);
        /* One slow pass may only have waited for an election, so it takes two to lengthen the pause. */
        uint64_t took_ns = env_now_ns(env) - began_ns;
        pause_ns = MAX(MIN(took_ns, took_before_ns) * PAUSE_FACTOR, PAUSE_NS);
        took_before_ns = took_ns;
    }
    data_session_close(s);
    buf_deinit(&m.accounts);
    buf_deinit(&m.chosen);
}

void storage_meter_start(struct data *of_default) { data_spawn(of_default, run, of_default); }
