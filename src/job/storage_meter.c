/* storage_meter.c - goes through all stored objects, and adds the size of each to the shares that may write to it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A pass that meets an error notes nothing, because a sum that lacks a part would lift a limit. */
#include "job/storage_meter.h"

#include "base/buf_array.h"
#include "base/diag.h"
#include "base/mem.h"
#include "blob/files/tree.h"
#include "data/access/access.h"
#include "data/bulk/transfer.h"
#include "data/shares.h"
#include "document/collection.h"
#include "model/catalog/catalog.h"
#include "model/txn/txn_transfer.h"
#include "router/gate/gate.h"
#include "sql/catalog/privileges.h"
#include "sql/session/stored_sizes.h"
#include "topic/topic_log.h"

#define PAUSE_NS     (2 * NS_PER_S)
#define PAUSE_FACTOR 20 /* it rests so many times as long as a pass has taken */
#define PAGE_BYTES   (256u << 10)
#define SAMPLED_BYTES \
    (8u << 20) /* of a hashed table, and at least SAMPLED_SLOTS; the other slots are taken to be alike */
#define SAMPLED_SLOTS 256u

struct metered_share {
    struct role role;
    uint64_t bytes;
    bool writes_object; /* the one that is being measured */
};

struct metered_user {
    uint64_t id;
    size_t share; /* its position in meter.shares */
};

struct meter {
    struct sql_engine *engine;
    struct blob_service *files;
    struct data *data;
    struct data_session *session;
    struct buf shares, users; /* of the pass under way */
    struct error err;
};

/* ---- who writes what ---- */

static const struct policy *policy_of(const struct meter *m) { return access_policy(data_access(m->data)); }
static struct metered_share *shares_of(const struct meter *m) { return BUF_ITEMS(m->shares, struct metered_share); }
static size_t share_count(const struct meter *m) { return BUF_COUNT(m->shares, struct metered_share); }

static void list_shares(struct meter *m)
{
    const struct policy *policy = policy_of(m);
    buf_clear(&m->shares);
    buf_clear(&m->users);
    for (const struct role *role = policy->roles; role < policy->roles + policy->role_count; role++)
        if (role->share.stored_bytes != 0)
            buf_put(&m->shares, &(struct metered_share){*role}, sizeof(struct metered_share));
    for (size_t r = 0; r < policy->role_count && share_count(m) != 0; r++) {
        const struct role *user = &policy->roles[r], *holder = policy_share_holder(policy, user->id);
        for (size_t i = 0; holder != NULL && user->can_log_in && i < share_count(m); i++)
            if (shares_of(m)[i].role.id == holder->id)
                buf_put(&m->users, &(struct metered_user){user->id, i}, sizeof(struct metered_user));
    }
}

/* Marks the shares that may write to the object, and returns whether there are any. With `txn`, SQL's own grants count too. */
static bool choose_writers(struct meter *m, struct access_object object, struct sql_txn *txn)
{
    bool any = false;
    for (size_t i = 0; i < share_count(m); i++) shares_of(m)[i].writes_object = false;
    for (size_t i = 0; i < BUF_COUNT(m->users, struct metered_user); i++) {
        struct metered_user user = BUF_ITEMS(m->users, struct metered_user)[i];
        const struct role *role = policy_role(policy_of(m), user.id);
        if (role == NULL || shares_of(m)[user.share].writes_object) continue;
        unsigned held = txn != NULL ? privileges_of_user(txn, role->name, object)
                                    : policy_privileges(policy_of(m), user.id, object);
        any |= shares_of(m)[user.share].writes_object = (held & (MAY_INSERT | MAY_UPDATE)) != 0;
    }
    return any;
}

static void add_bytes(void *meter, uint64_t bytes)
{
    struct meter *m = meter;
    for (size_t i = 0; i < share_count(m); i++) shares_of(m)[i].bytes += shares_of(m)[i].writes_object ? bytes : 0;
}

/* ---- key-value tables ---- */

static enum status measure_table(struct meter *m, const struct catalog_table *table)
{
    struct data_export request = {table->id, table->rows, .bytes_max = PAGE_BYTES, .background = true};
    struct export_position next = {0};
    struct buf position = {0}, page = {0};
    uint64_t bytes = 0;
    bool is_hashed = table->is.by.kind != EVERYWHERE && !place_ordered(table->is.by) && !is_dealt(table->is.by);
    enum status st = ST_OK;
    place_all(table->is.by, &next.at, &request.until);
    while (st == ST_OK && point_compare(&next.at, &request.until) < 0) {
        if (is_hashed && bytes > SAMPLED_BYTES && next.at.slot >= SAMPLED_SLOTS) {
            bytes = bytes / next.at.slot * SLOTS;
            break;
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
    add_bytes(m, bytes);
    buf_deinit(&position);
    buf_deinit(&page);
    return st;
}

static enum status measure_tables(struct meter *m)
{
    enum status st = ST_OK;
    const struct catalog_table *table;
    for (size_t at = 0; st == ST_OK && (table = gate_each_table(data_gate(m->data), &at)) != NULL;)
        if (!definition_is_internal(&table->is) &&
            choose_writers(m, (struct access_object){ON_TABLE, table->is.name}, NULL))
            st = measure_table(m, table);
    return st;
}

/* ---- SQL, and so CQL and DynamoDB ---- */

static bool wants_sql_table(void *meter, struct sql_txn *txn, const struct relation *table)
{
    return choose_writers(meter, privileges_object(txn, table), txn);
}

static enum status measure_sql(struct meter *m)
{
    struct sql_error error;
    if (stored_sizes_visit(m->engine, &(struct stored_sizes_visitor){wants_sql_table, add_bytes, m}, &error))
        return ST_OK;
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
        if (!choose_writers(m, (struct access_object){ON_DATABASE, database}, NULL)) continue;
        struct arena_mark mark = arena_mark(&context.arena);
        txn_statement(m->session);
        struct collection *collection = collection_open(&context, table, database,
                                                        bson_text(bson_get(all.entries[i].value, "name")), false);
        for (size_t index = 0; index < collection->index_count; index++) {
            struct range_size size = collection_estimate(collection, index);
            add_bytes(m, size.key_bytes + size.value_bytes);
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

static enum status measure_buckets(struct meter *m)
{
    struct blob_client client;
    struct buf names = {0};
    blob_client_open(&client, m->files, PRINCIPAL_NODE);
    enum status st = bucket_list(&client, note_bucket, &names);
    for (size_t at = 0; st == ST_OK && at < names.n; at += strlen((const char *)names.p + at) + 1) {
        const char *name = (const char *)names.p + at;
        uint64_t bytes;
        if (!choose_writers(m, (struct access_object){ON_FILES, name}, NULL)) continue;
        st = bucket_stored_bytes(&client, name, &bytes);
        if (st == ST_OK) add_bytes(m, bytes);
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
    if (!choose_writers(m, (struct access_object){ON_TOPIC, topic->name}, NULL)) return true;
    for (uint32_t partition = 0; partition < topic->partition_count; partition++) {
        struct topic_head head;
        if (topic_log_head(&(struct topic_log){m->session, topic, partition}, &head, &m->err) != ST_OK) return false;
        add_bytes(m, head.bytes);
    }
    return true;
}

static enum status measure_topics(struct meter *m)
{
    m->err.status = ST_OK;
    enum status st = topic_each(m->session, measure_topic, m, &m->err);
    return st != ST_OK ? st : m->err.status == ST_NOT_FOUND ? ST_OK : m->err.status;
}

/* ---- passes ---- */

static void run_pass(struct meter *m)
{
    static enum status (*const steps[])(struct meter * m) = {measure_tables, measure_sql, measure_collections,
                                                             measure_buckets, measure_topics};
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < ARRAY_COUNT(steps); i++) st = steps[i](m);
    for (size_t i = 0; st == ST_OK && i < share_count(m); i++)
        st = share_note_stored(m->session, &shares_of(m)[i].role, shares_of(m)[i].bytes, &m->err);
    if (st != ST_OK && !data_stopping(m->data)) diag(DIAG_INFO, "share.unmeasured why=\"%s\"", m->err.text);
}

static void run(void *ctx)
{
    struct meter *m = ctx;
    struct env *env = env_loop_env(data_loop(m->data));
    m->session = data_session_open(m->data, PRINCIPAL_NODE);
    uint64_t took_before_ns = 0;
    for (uint64_t pause_ns = PAUSE_NS; data_sleep(m->session, pause_ns, &m->err) == ST_OK;) {
        uint64_t began_ns = env_now_ns(env);
        if (policy_of(m)->role_count == 0 || !data_leads_first_partition(m->data, TABLE_DEFAULT) ||
            data_is_being_restored(m->data))
            continue;
        list_shares(m);
        if (share_count(m) != 0) run_pass(m);
        /* One slow pass may only have waited for an election, so it takes two to lengthen the pause. */
        uint64_t took_ns = env_now_ns(env) - began_ns;
        pause_ns = MAX(MIN(took_ns, took_before_ns) * PAUSE_FACTOR, PAUSE_NS);
        took_before_ns = took_ns;
    }
    data_session_close(m->session);
    buf_deinit(&m->shares);
    buf_deinit(&m->users);
    mem_free(m);
}

void storage_meter_start(struct sql_engine *engine, struct blob_service *files)
{
    struct meter meter = {engine, files, engine->options.data};
    data_spawn(meter.data, run, mem_copy(&meter, sizeof meter));
}
