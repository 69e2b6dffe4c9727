/* outside.c - the registry of outside buckets: one key of the default database.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Its value has, for each bucket: name lp | endpoint lp | region lp | key lp | secret lp. */
#include "sql/files/outside.h"

#include "data/audited.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/catalog/txn/txn.h"

enum { TEXT_BYTES_MAX = 255, BUCKETS_MAX = 1000 };

struct registry {
    struct arena *arena;
    uint32_t table;
    struct outside_bucket *buckets;
    size_t count;
    struct outside_bucket change;
};

static enum status read_registry(struct data_session *session, struct registry *registry, enum data_lock lock,
                                 struct error *err)
{
    struct catalog_key storage;
    struct bytes key = catalog_key(&storage, PREFIX_DEFAULTS, DEFAULT_OUTSIDE_BUCKETS);
    struct data_value stored = {0};
    struct arena *arena = registry->arena;
    enum status st = data_get(session, registry->table, &key, 1, lock, DATA_LATEST, &stored, err);
    registry->buckets = NULL;
    registry->count = 0;
    for (struct reader in = reader_of(stored.value); st == ST_OK && reader_left(&in) != 0;) {
        registry->buckets = arena_grow(arena, registry->buckets, registry->count, sizeof *registry->buckets);
        struct outside_bucket *bucket = &registry->buckets[registry->count++];
        const char **texts[] = {&bucket->name, &bucket->endpoint, &bucket->region, &bucket->key, &bucket->secret};
        for (size_t i = 0; i < ARRAY_COUNT(texts); i++) *texts[i] = arena_string(arena, reader_lp(&in));
        if (in.failed) st = error_set(err, ST_CORRUPT, "the list of outside buckets can't be decoded");
    }
    return st;
}

bool outside_buckets_read(struct sql_runtime *runtime, struct arena *arena, struct outside_bucket **out,
                          size_t *out_count, struct sql_error *err)
{
    struct database_table_name name;
    struct registry registry = {arena};
    enum status st = data_internal_table_open(runtime->side, database_table_name(&name, OID_DEFAULT_DATABASE),
                                              &registry.table, runtime->data_error);
    if (st == ST_OK) st = read_registry(runtime->side, &registry, DATA_NO_LOCK, runtime->data_error);
    *out = registry.buckets;
    *out_count = registry.count;
    return st == ST_NOT_FOUND || runtime_ok(runtime, st, err);
}

static bool is_word(const char *text)
{
    for (size_t i = 0; text[i] != 0; i++)
        if (i == TEXT_BYTES_MAX || text[i] <= ' ' || text[i] > '~') return false;
    return true;
}

static bool check_account(struct outside_bucket bucket, struct sql_error *err)
{
    bool has_scheme = strncmp(bucket.endpoint, "https://", strlen("https://")) == 0 ||
                      strncmp(bucket.endpoint, "http://", strlen("http://")) == 0;
    const char *host = has_scheme ? strchr(bucket.endpoint, '/') + 2 : "";
    if (!is_word(bucket.endpoint) || host[0] == 0 || strpbrk(host, "/?#@") != NULL)
        return sql_fail(err, "22023", "the endpoint must be of the form https://HOST[:PORT]");
    if (!is_word(bucket.region) || !is_word(bucket.key) || !is_word(bucket.secret))
        return sql_fail(err, "22023",
                        "the region, the key and the secret must each be up to %d visible ASCII characters",
                        TEXT_BYTES_MAX);
    return ((bucket.key[0] == 0) == (bucket.secret[0] == 0) && (bucket.key[0] == 0 || bucket.region[0] != 0)) ||
           sql_fail(err, "22023", "give a region, a key and a secret, or neither key nor secret");
}

static void put_bucket(const struct outside_bucket *bucket, struct buf *out)
{
    const char *texts[] = {bucket->name, bucket->endpoint, bucket->region, bucket->key, bucket->secret};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) buf_put_lp(out, bytes_str(texts[i]));
}

static enum status change_registry(struct data_session *session, void *ctx, struct error *err)
{
    struct registry *registry = ctx;
    struct catalog_key key;
    struct buf value = {0};
    size_t kept = 0;
    enum status st = read_registry(session, registry, DATA_UPDATE, err);
    for (size_t i = 0; st == ST_OK && i < registry->count; i++) {
        if (strcmp(registry->buckets[i].name, registry->change.name) == 0) continue;
        put_bucket(&registry->buckets[i], &value);
        kept++;
    }
    if (registry->change.endpoint != NULL) put_bucket(&registry->change, &value);
    else if (st == ST_OK && kept == registry->count) st = ST_NOT_FOUND;
    if (st == ST_OK && kept == BUCKETS_MAX) st = error_set(err, ST_TOO_LARGE, "%d buckets are registered", BUCKETS_MAX);
    if (st == ST_OK)
        st = data_put(session, registry->table, catalog_key(&key, PREFIX_DEFAULTS, DEFAULT_OUTSIDE_BUCKETS),
                      buf_view(&value), err);
    buf_deinit(&value);
    return st;
}

bool outside_bucket_write(struct sql_txn *txn, struct outside_bucket bucket, struct sql_error *err)
{
    struct database_table_name name;
    struct registry registry = {&txn->arena, .change = bucket};
    struct error *cause = &txn->data_error;
    if (!privileges_check_cluster(txn, MAY_ADMINISTER, err) || !sql_txn_check_writable(txn, "a change of buckets", err))
        return false;
    if (name_check_bucket(bucket.name, cause) != ST_OK) return sql_fail(err, "22023", "%s", cause->text);
    if (bucket.endpoint != NULL &&
        (!check_account(bucket, err) || !project_check_host(&txn->runtime, bucket.endpoint, err)))
        return false;
    enum status st = data_internal_table(txn->side, database_table_name(&name, OID_DEFAULT_DATABASE), &registry.table,
                                         cause);
    if (st == ST_OK) st = txn_run(txn->side, TXN_READ_COMMITTED, change_registry, &registry, cause);
    if (st == ST_NOT_FOUND) return sql_fail(err, "42704", "bucket \"%s\" is not registered", bucket.name);
    audit_object(data_audited_user(txn->data), st, bucket.endpoint != NULL ? "create" : "drop", "outside bucket",
                 bucket.name);
    return sql_txn_ok(txn, st, err);
}
