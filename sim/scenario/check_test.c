/* check_test.c - damages tables and collections through the data API, behind the back of their indexes and constraints.
 * The checks must name each damage, and nothing once the remedy has run.
 * The stored forms are those of sql/storage/README.md.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/collection_internal.h"
#include "scalar/value/value.h"
#include "sim/scenario/data_test_util.h"
#include "sql/session/session.h"

static struct sql_session *session;
static char answer[2000];

static void ignore_description(void *ctx, const struct sql_result_shape *shape) {}
static void ignore_tag(void *ctx, const char *tag) {}
static void ignore_notice(void *ctx, const char *severity, const struct sql_error *notice) {}

static bool keep_text(void *ctx, const struct sql_result_shape *shape, const struct value *row, struct sql_error *err)
{
    struct bytes text = value_view(row[0]);
    size_t length = strlen(answer);
    snprintf(answer + length, sizeof answer - length, "%s%.*s", length != 0 ? "; " : "", (int)text.n, text.p);
    return true;
}

static void connect_sql(struct actor *a)
{
    static const struct sql_frontend frontend = {
        .describe = ignore_description, .row = keep_text, .complete = ignore_tag, .notice = ignore_notice};
    struct sql_error err;
    session = sql_session_new(a->rig->c->servers[0].node->shards[0].sql, &frontend, NULL);
    ASSERT(sql_session_start(session, "cairn", "cairn", &err));
    OK(data_internal_table(a->s, "sql.1", &a->table, &a->err));
}

static void disconnect_sql(void)
{
    sql_session_end(session);
    sql_session_free(session);
}

/* Returns the texts that it gives, or its SQLSTATE. */
static const char *run(const char *text)
{
    struct sql_error err;
    answer[0] = 0;
    if (!sql_session_query(session, bytes_str(text), &err)) {
        sql_session_fail(session);
        snprintf(answer, sizeof answer, "%s", err.sqlstate);
    }
    sql_session_ready(session);
    return answer;
}

static void sql(const char *text, const char *wanted)
{
    if (strcmp(run(text), wanted) != 0) printf("%s\n  gave   %s\n  wanted %s\n", text, answer, wanted);
    fflush(stdout);
    ASSERT(strcmp(answer, wanted) == 0);
}

#define FINDINGS(call) "SELECT concat_ws(', ', object, problem, count, example) FROM cairn." call " ORDER BY 1"

/* ---- tables ---- */

static struct bytes key_of(uint32_t storage_id, int number)
{
    static uint8_t bytes[32];
    struct buf key = {0};
    buf_put_be32(&key, storage_id);
    value_encode_key(TYPE_INT4, value_int(number), 0, &key);
    memcpy(bytes, key.p, key.n);
    size_t size = key.n;
    buf_deinit(&key);
    return bytes_of(bytes, size);
}

/* Until it is rebuilt, the storage id of a table or an index is its oid. */
static uint32_t storage_of(const char *name)
{
    char text[100];
    uint64_t oid = 0;
    snprintf(text, sizeof text, "SELECT '%s'::regclass::oid::text", name);
    ASSERT(bytes_to_u64(bytes_str(run(text)), &oid));
    return (uint32_t)oid;
}

/* Of three columns, which are integers or NULL. */
static void put_row(struct actor *a, uint32_t storage_id, int id, const struct value *values)
{
    struct buf row = {0};
    buf_put_varint(&row, 3);
    for (size_t i = 0; i < 3; i++) value_encode(TYPE_INT4, values[i], &row);
    OK(data_put(a->s, a->table, key_of(storage_id, id), buf_view(&row), &a->err));
    buf_deinit(&row);
}

static void damage_indexes(struct actor *a)
{
    connect_sql(a);
    sql("CREATE TABLE t (id int PRIMARY KEY, k int, tags int[]); CREATE UNIQUE INDEX by_k ON t (k);"
        "CREATE INDEX by_tag ON t ((tags || 0) element_ops);"
        "INSERT INTO t SELECT g, g, ARRAY[g, 1, 1] FROM generate_series(1, 1500) g",
        "");
    sql(FINDINGS("check_table('t')"), "");
    uint32_t t = storage_of("t");
    OK(data_delete(a->s, a->table, key_of(storage_of("by_k"), 1400), &a->err));
    OK(data_delete(a->s, a->table, key_of(t, 7), &a->err));
    put_row(a, t, 2000, (struct value[]){value_int(2000), value_int(9), value_null()});
    sql(FINDINGS("check_table('t')"), "by_k, duplicate keys, 1, id = 2000; by_k, missing entries, 1, id = 1400; "
                                      "by_k, stray entries, 1; by_tag, missing entries, 1, id = 2000; "
                                      "by_tag, stray entries, 3");
    sql("REINDEX INDEX by_k", "23505");
    sql("REINDEX INDEX CONCURRENTLY by_k", "23505");
    sql("REINDEX INDEX CONCURRENTLY by_tag", "");
    sql("UPDATE t SET k = 2000 WHERE id = 2000", "");
    sql("SELECT DISTINCT remedy FROM cairn.check_table('t')", "REINDEX INDEX CONCURRENTLY public.by_k");
    sql("REINDEX INDEX CONCURRENTLY public.by_k", "");
    sql(FINDINGS("check_table('t')"), "");

    sql("CREATE UNIQUE INDEX CONCURRENTLY by_k_ccnew ON t ((k % 2))", "23505"); /* as after a crash in REINDEX */
    sql("REINDEX TABLE t", "");
    sql("SELECT problem || ': ' || remedy FROM cairn.check_table('t')",
        "not valid: DROP INDEX CONCURRENTLY public.by_k_ccnew");
    disconnect_sql();
}

static void damage_rows(struct actor *a)
{
    connect_sql(a);
    sql("CREATE TABLE parent (id int PRIMARY KEY) WITH (partitions = 2)", "");
    sql("CREATE TABLE c (id int PRIMARY KEY, p int NOT NULL REFERENCES parent CHECK (10 / p > 0),"
        "  twice int GENERATED ALWAYS AS (p * 2) STORED);"
        "INSERT INTO parent VALUES (0), (1), (20); INSERT INTO c VALUES (1, 1);"
        "ALTER TABLE c ADD CHECK (id > 100) NOT VALID",
        "");
    sql(FINDINGS("check_table('c')"), "");
    sql("INSERT INTO parent SELECT g + 100 + (SELECT count(*) FROM cairn.check_table(('parent' || left('', g))::regclass))"
        "  FROM generate_series(1, 1030) g", /* while it is written */
        "");
    uint32_t c = storage_of("c");
    put_row(a, c, 102, (struct value[]){value_int(102), value_null(), value_null()});
    put_row(a, c, 103, (struct value[]){value_int(103), value_int(2), value_int(4)});
    put_row(a, c, 104, (struct value[]){value_int(104), value_int(20), value_int(40)});
    put_row(a, c, 105, (struct value[]){value_int(105), value_int(0), value_int(0)});
    put_row(a, c, 106, (struct value[]){value_int(106), value_int(1), value_int(3)});
    put_row(a, c, 107, (struct value[]){value_int(108), value_int(1), value_int(2)});
    sql(FINDINGS("check_table('c')"),
        "c_p_check, expression fails, 1, division by zero; c_p_check, violating rows, 1, id = 104; "
        "c_p_fkey, violating rows, 1, id = 103; c_pkey, rows under wrong keys, 1, id = 108; "
        "p, violating rows, 1, id = 102; twice, wrong values, 1, id = 106");
    sql("SET cairn.consistency = 'eventual'", "");
    sql(FINDINGS("check_table('c')"), "55000");
    disconnect_sql();
}

/* ---- collections ---- */

static struct bson document_of(struct doc_context *context, int id, int k)
{
    struct doc_builder document = doc_begin(context, BSON_DOCUMENT), tags = doc_begin(context, BSON_ARRAY);
    doc_put_integer(&tags, "", id);
    doc_put_integer(&tags, "", -1);
    doc_put_integer(&document, "_id", id);
    doc_put_integer(&document, "k", k);
    doc_put(&document, "tags", doc_end(&tags));
    return doc_end(&document);
}

static void add_index(struct collection *collection, const char *field, bool unique)
{
    struct doc_context *context = collection->context;
    struct doc_builder definition = doc_begin(context, BSON_DOCUMENT);
    doc_put(&definition, "key", doc_of(context, field, doc_integer(context, 1)));
    doc_put_text(&definition, "name", field);
    doc_put(&definition, "unique", bson_bool(unique));
    collection_add_index(collection, doc_end(&definition));
}

static struct collection *begin(struct actor *a, struct doc_context *context)
{
    OK(data_internal_table(a->s, DOCUMENT_TABLE, &a->table, &a->err));
    txn_begin(a->s, (struct txn_options){.isolation = TXN_REPEATABLE_READ});
    return collection_open(context, a->table, "shop", "items", true);
}

static void commit(struct actor *a, struct doc_context *context)
{
    OK(doc_status(context, &a->err));
    OK(txn_commit(a->s, &a->err));
}

static void damage_documents(struct actor *a)
{
    struct doc_context context = {.session = a->s};
    connect_sql(a);
    sql("SELECT name FROM cairn.collections()", "");
    struct collection *items = begin(a, &context);
    collection_create(items);
    add_index(items, "k", true);
    add_index(items, "tags", false);
    for (int id = 1; id <= 300; id++) collection_write(items, BSON_NONE, document_of(&context, id, id), true);
    commit(a, &context);
    sql("SELECT database || '.' || name FROM cairn.collections()", "shop.items");
    sql(FINDINGS("check_collection('shop', 'items')"), "");

    items = begin(a, &context);
    items->index_count = 1; /* so that these writes keep no index */
    collection_write(items, document_of(&context, 200, 200), BSON_NONE, false);
    collection_write(items, BSON_NONE, document_of(&context, 301, 5), false);
    commit(a, &context);
    sql(FINDINGS("check_collection('shop', 'items')"),
        "k, duplicate keys, 1, _id = 301; k, stray entries, 1; tags, missing entries, 3, _id = 301; "
        "tags, stray entries, 3");

    struct doc_list garbage = {0};
    items = begin(a, &context);
    collection_write(items, document_of(&context, 301, 5), document_of(&context, 301, 301), false);
    collection_reindex(items, &garbage);
    commit(a, &context);
    collection_purge(&context, a->table, garbage);
    sql(FINDINGS("check_collection('shop', 'items')"), "");
    sql(FINDINGS("check_collection('shop', 'none')"), "42P01");
    arena_deinit(&context.arena);
    disconnect_sql();
}

static void test_damage_is_found_and_repaired(void **state)
{
    struct rig rig;
    struct actor actor = {0};
    data_rig_init(&rig, 1);
    actor_run(&rig, 0, &actor, damage_indexes);
    actor_run(&rig, 0, &actor, damage_rows);
    actor_run(&rig, 0, &actor, damage_documents);
    rig_deinit(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_damage_is_found_and_repaired)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
