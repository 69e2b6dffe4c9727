/* draft.c - writes a first list for a project.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The draft names every object and every column, and keeps as little as lets the rows exist: booleans, enums, the numbers that a sequence has
 * given, and what chooses a partition. Other keys, and text that is required, become a salted hash. One salt serves the whole draft, so
 * equal values stay equal. */
#include "base/hash.h"
#include "blob/files/files.h"
#include "blob/rows.h"
#include "cql/exec/cql_catalog.h"
#include "data/access/project.h"
#include "data/projects.h"
#include "document/collection.h"
#include "dynamo/definition.h"
#include "model/catalog/catalog.h"
#include "node/project/branch/mask/mask_internal.h"
#include "router/gate/gate.h"
#include "sql/catalog/extensions/cron_extension.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/partitions/partitions.h"
#include "topic/topic.h"

enum {
    SAMPLED_DOCUMENTS = 100,
    SAMPLED_FIELDS_MAX = 200,
    HASH_CHARACTERS = 32,
    VARCHAR_HEADER = 4,
    SALT_CHARACTERS = 16,
    REFERENCES_MAX = 32
};

#define INTRODUCTION                                                                                                 \
    MASK_LIST_HEADING                                                                                                \
    "\n\n# A branch with this mask has only what a rule keeps or replaces. An object that is not listed is empty.\n" \
    "# A column that is not listed stops the branch. Read each rule before you rely on it.\n"                        \
    "# The hashes hide their values only from those who can't read this file.\n"

struct draft {
    struct masking masking;
    struct buf *out;
    const char *salt;
};

static struct draft *draft_of(struct masking *m) { return CONTAINER_OF(m, struct draft, masking); }

static void put_entry(struct masking *m, struct mask_object object, const char *suggestion)
{
    struct buf *out = draft_of(m)->out;
    buf_put_u8(out, '\n');
    mask_put_object(object, out);
    buf_printf(out, "\n%s", suggestion);
}

/* Without an expression the verb is keep or drop. A name with a line break is left out, as no rule can name it. */
static void put_rule(struct masking *m, enum mask_verb verb, const char *name, const char *expression)
{
    struct buf *out = draft_of(m)->out;
    if (name[0] == 0 || strchr(name, '\n') != NULL) return;
    buf_printf(out, "    %s ", mask_verb_word(verb));
    mask_put_name(name, out);
    buf_printf(out, "%s%s\n", verb == MASK_REPLACE ? " with " : "", verb == MASK_REPLACE ? expression : "");
}

static const char *hash_of(struct masking *m, const char *value)
{
    return arena_printf(&m->arena, "md5('%s' || %s)", draft_of(m)->salt, value);
}

/* A bigint of 60 bits. */
static const char *number_hash_of(struct masking *m, const char *text)
{
    return arena_printf(&m->arena, "('x' || left(%s, 15))::bit(60)::int8", hash_of(m, text));
}

/* A hash of so few bits would repeat, so this permutes the numbers below a prime, which is a little under a power of two. Anyone can guess
 * the values of some columns, and so their constants. Therefore `name` gives each column others. */
static const char *permutation_of(struct masking *m, const char *number, const char *name, uint32_t prime)
{
    uint32_t constants[4];
    for (size_t i = 0; i < ARRAY_COUNT(constants); i++)
        constants[i] = 1 + (uint32_t)(hash64(bytes_str(name), hash64(bytes_str(draft_of(m)->salt), i)) % (prime - 1));
    return arena_printf(&m->arena, "((%s::int8 * %u + %u) %% %u # %u) * %u %% %u", number, constants[0], constants[1],
                        prime, constants[2], constants[3], prime);
}

/* A replacement for a key of this type, which keeps distinct values apart. NULL if the type has none. */
static const char *key_replacement(struct masking *m, uint32_t type, const char *value, const char *name)
{
    const char *text = arena_printf(&m->arena, "%s::text", value);
    switch (type) {
    case TYPE_INT2: return permutation_of(m, value, name, 32749);
    case TYPE_INT4: return permutation_of(m, value, name, INT32_MAX);
    case TYPE_INT8:
    case TYPE_FLOAT8: return number_hash_of(m, text);
    case TYPE_NUMERIC: return number_hash_of(m, arena_printf(&m->arena, "trim_scale(%s)::text", value));
    case TYPE_UUID: return arena_printf(&m->arena, "%s::uuid", hash_of(m, text));
    case TYPE_BYTEA:
        return arena_printf(&m->arena, "decode(%s, 'hex')",
                            hash_of(m, arena_printf(&m->arena, "encode(%s, 'hex')", value)));
    case TYPE_DATE:
        return arena_printf(
            &m->arena, "date '0001-01-01' + (%s)::int",
            permutation_of(m, arena_printf(&m->arena, "(%s - date '0001-01-01')", value), name, 1048573));
    case TYPE_TIMESTAMP:
    case TYPE_TIMESTAMPTZ:
        return arena_printf(&m->arena, "timestamptz '2000-01-01 +00' + %s %% 1000000000000 * interval '1 ms'",
                            number_hash_of(m, arena_printf(&m->arena, "extract(epoch FROM %s)::text", value)));
    default: return NULL;
    }
}

/* ---- tables ---- */

static bool is_in_key(const struct relation *table, int position)
{
    for (const struct constraint *c = table->constraints; c < table->constraints + table->constraint_count; c++)
        for (size_t i = 0; c->kind != CONSTRAINT_CHECK && i < c->column_count; i++)
            if (c->columns[i] == position) return true;
    for (const struct index *index = table->indexes; index < table->indexes + table->index_count; index++)
        for (size_t i = 0; index->unique && i < index->key_count; i++)
            if (index->keys[i].column == position) return true;
    return false;
}

static bool chooses_partition(const struct relation *table, int position)
{
    for (size_t i = 0; relation_is_partitioned(table) && i < table->partitioning->key_count; i++)
        if (partition_key_column(table, i) == position) return table->partitioning->strategy != BY_HASH;
    return false;
}

/* NULL if the type has none. */
static const char *neutral_value(struct masking *m, const struct column *column)
{
    switch (column->type) {
    case TYPE_INT2:
    case TYPE_INT4:
    case TYPE_INT8:
    case TYPE_FLOAT4:
    case TYPE_FLOAT8:
    case TYPE_NUMERIC:
    case TYPE_MONEY: return "'1'";
    case TYPE_DATE:
    case TYPE_TIMESTAMP:
    case TYPE_TIMESTAMPTZ: return "'2000-01-01'";
    case TYPE_TIME:
    case TYPE_TIMETZ:
    case TYPE_INTERVAL: return "'00:00'";
    case TYPE_JSON:
    case TYPE_JSONB: return "'{}'";
    case TYPE_BYTEA:
    case TYPE_TSVECTOR: return "''";
    case TYPE_INET:
    case TYPE_CIDR: return "'0.0.0.0'";
    case TYPE_UUID: return "gen_random_uuid()";
    default: return type_is_array(column->type) ? "'{}'" : NULL;
    }
}

/* Follows foreign keys to the column whose values these are. Both sides must be masked alike. */
static const struct relation *referenced_column(struct masking *m, const struct relation *table, int *position)
{
    for (unsigned count = 0; count < REFERENCES_MAX; count++) {
        const struct relation *parent = NULL;
        for (const struct constraint *c = table->constraints; c < table->constraints + table->constraint_count; c++)
            for (size_t i = 0; parent == NULL && c->kind == CONSTRAINT_FOREIGN && i < c->column_count; i++) {
                if (c->columns[i] != *position) continue;
                parent = schema_object(mask_names(m), c->parent_oid);
                *position = relation_column_by_number(parent, c->parent_numbers[i]);
            }
        if (parent == NULL) break;
        table = parent;
    }
    return table;
}

static bool has_default_number(const struct column *column)
{
    return column->identity != 0 || (column->default_sql != NULL && strstr(column->default_sql, "nextval(") != NULL);
}

/* An application can put any number into such a column, and then move the sequence past it. So only small ones below the sequence stay. */
static const char *unless_from_sequence(struct masking *m, const struct relation *table, const struct column *column,
                                        const char *value, const char *replacement)
{
    return arena_printf(
        &m->arena,
        "CASE WHEN %s BETWEEN 0 AND (SELECT least(coalesce(pg_sequence_last_value(pg_get_serial_sequence(%s, %s)), "
        "0), %d)) THEN %s ELSE %s END",
        value, mask_literal(m, mask_relation_name(m, table)), mask_literal(m, column->name), INT32_MAX, value,
        replacement);
}

static void draft_key(struct masking *m, const struct relation *table, int position)
{
    const struct column *column = &table->columns[position];
    table = referenced_column(m, table, &position);
    const struct column *first = &table->columns[position];
    const char *replacement = key_replacement(m, first->type, mask_identifier(m, column->name),
                                              arena_printf(&m->arena, "%u.%s", table->oid, first->name));
    int modifier = first->typmod - VARCHAR_HEADER, digits = (modifier >> 16) - (modifier & 0x7ff);
    if (first->type == TYPE_NUMERIC && modifier > 0)
        replacement = arena_printf(&m->arena, "%s %% 1e%d", replacement, digits);
    if (replacement != NULL && has_default_number(first) && type_category(first->type) == 'N')
        replacement = unless_from_sequence(m, table, first, mask_identifier(m, column->name), replacement);
    bool is_kept = first->identity == 'a' || chooses_partition(table, position);
    put_rule(m, is_kept ? MASK_KEEP : replacement != NULL ? MASK_REPLACE : MASK_DROP, column->name, replacement);
}

static void draft_column(struct masking *m, const struct relation *table, int position)
{
    const struct column *column = &table->columns[position];
    const struct relation *type = schema_object(mask_names(m), column->type);
    bool is_text = column->type == TYPE_TEXT || column->type == TYPE_VARCHAR || column->type == TYPE_BPCHAR;
    bool is_key = is_in_key(table, position);
    if (column->generated_sql != NULL) return;
    if (column->type == TYPE_BOOL || (type != NULL && type->kind == OBJECT_ENUM) || column->identity == 'a' ||
        chooses_partition(table, position)) {
        put_rule(m, MASK_KEEP, column->name, NULL);
    } else if ((is_key && !is_text) || column->identity != 0) {
        draft_key(m, table, position);
    } else if (is_text && (is_key || column->not_null)) {
        const char *hash = hash_of(m, mask_identifier(m, column->name));
        int length = modifier_below_domains(mask_names(m), column->typmod) - VARCHAR_HEADER;
        put_rule(m, MASK_REPLACE, column->name,
                 length > 0 && length < HASH_CHARACTERS ? arena_printf(&m->arena, "left(%s, %d)", hash, length) : hash);
    } else {
        const char *neutral = column->not_null ? neutral_value(m, column) : NULL;
        put_rule(m, neutral != NULL ? MASK_REPLACE : MASK_DROP, column->name, neutral);
    }
}

/* A timeuuid is one that the database or a driver has generated. */
static void draft_cql_table(struct masking *m, const struct cql_table *table)
{
    static const uint32_t sql_types[CQL_TUPLE + 1] = {
        [CQL_SMALLINT] = TYPE_INT2,  [CQL_INT] = TYPE_INT4,        [CQL_BIGINT] = TYPE_INT8,
        [CQL_VARINT] = TYPE_NUMERIC, [CQL_DECIMAL] = TYPE_NUMERIC, [CQL_DOUBLE] = TYPE_FLOAT8,
        [CQL_UUID] = TYPE_UUID,      [CQL_DATE] = TYPE_DATE,       [CQL_TIMESTAMP] = TYPE_TIMESTAMPTZ};
    for (size_t i = 0; i < table->column_count; i++) {
        const struct cql_type *type = table->columns[i].type;
        const char *name = table->columns[i].name, *value = mask_identifier(m, name);
        const char *replacement = cql_is_string(type) ? hash_of(m, value)
                                                      : key_replacement(m, sql_types[type->kind], value, name);
        bool is_kept = type->kind == CQL_BOOLEAN || type->kind == CQL_TINYINT || type->kind == CQL_TIMEUUID;
        put_rule(m,
                 i >= table->key_count ? MASK_DROP
                 : is_kept             ? MASK_KEEP
                 : replacement != NULL ? MASK_REPLACE
                                       : MASK_DROP,
                 name, replacement);
    }
}

static void draft_dynamo_table(struct masking *m, const struct relation *table)
{
    struct dynamo_table items;
    bool is_read = mask_read_dynamo_table(m, table, &items);
    ASSERT(is_read);
    for (const struct dynamo_key *key = items.primary.keys; key < items.primary.keys + items.primary.key_count; key++)
        put_rule(m, MASK_REPLACE, arena_string(&m->arena, key->name),
                 key->type == ATTRIBUTE_STRING ? hash_of(m, "value")
                 : key->type == ATTRIBUTE_NUMBER
                     ? number_hash_of(m, "value")
                     : arena_printf(&m->arena, "jsonb_build_object('B', %s)", hash_of(m, "value")));
}

/* No schedule runs in a branch, and a hash is no valid schedule. */
static bool is_of_schedules(struct masking *m, const struct relation *table)
{
    const struct relation *extension = schema_find_extension(mask_names(m), CRON_EXTENSION);
    return extension != NULL && table->extension_oid == extension->oid;
}

static bool draft_table(struct masking *m, const struct relation *table, void *ctx)
{
    struct mask_object object;
    if (is_of_schedules(m, table) || !mask_object_of_table(m, table, &object)) return true;
    put_entry(m, object, "");
    if (object.kind == MASK_CQL) draft_cql_table(m, cql_table_of(sql_session_txn(m->build->session), table));
    if (object.kind == MASK_DYNAMODB) draft_dynamo_table(m, table);
    for (size_t i = 0; object.kind == MASK_TABLE && i < table->column_count; i++) draft_column(m, table, (int)i);
    return true;
}

static bool draft_database(struct masking *m)
{
    struct buf *out = draft_of(m)->out;
    buf_printf(out, "\ndatabase ");
    mask_put_name(m->database, out);
    buf_put_u8(out, '\n');
    bool ok = mask_open_as_node(m) && mask_each_object(m, draft_table, NULL);
    mask_close(m);
    return ok;
}

/* ---- the other models ---- */

struct sample {
    struct arena *arena;
    const char *fields[SAMPLED_FIELDS_MAX];
    size_t field_count, document_count;
    bool has_object_ids, has_number_ids; /* each is one */
};

static bool note_fields(void *ctx, struct bson document)
{
    struct sample *sample = ctx;
    struct bson id = bson_get(document, "_id");
    sample->has_object_ids = sample->has_object_ids && id.type == BSON_OBJECT_ID;
    sample->has_number_ids = sample->has_number_ids && bson_is_number(id);
    for (struct bson_field field = bson_fields(document);
         sample->field_count < SAMPLED_FIELDS_MAX && bson_next(&field);) {
        size_t i = 0;
        while (i < sample->field_count && strcmp(sample->fields[i], field.name) != 0) i++;
        if (i == sample->field_count && strcmp(field.name, "_id") != 0 && strchr(field.name, '.') == NULL)
            sample->fields[sample->field_count++] = arena_strdup(sample->arena, field.name);
    }
    return ++sample->document_count < SAMPLED_DOCUMENTS;
}

static bool is_unique_field(const struct collection *collection, const char *field)
{
    for (size_t i = 0; i < collection->index_count; i++)
        if (collection->indexes[i].unique && bson_get(collection->indexes[i].pattern, field).type != BSON_MISSING)
            return true;
    return false;
}

static bool draft_collection(struct masking *m, uint32_t table, struct mask_object object)
{
    struct doc_context context = {.session = data_session_open(m->project, PRINCIPAL_NODE)};
    struct sample sample = {&m->arena, .has_object_ids = true, .has_number_ids = true};
    txn_begin(context.session, (struct txn_options){TXN_REPEATABLE_READ});
    struct collection *collection = collection_open(&context, table, object.scope, object.name, false);
    if (doc_ok(&context) && collection->exists && !collection->is_view) {
        collection_scan(collection, filter_parse(&context, BSON_NONE), &(struct scan_place){0}, note_fields, &sample);
        put_entry(m, object, "");
        put_rule(m, sample.has_object_ids ? MASK_KEEP : MASK_REPLACE, "_id",
                 (sample.has_number_ids ? number_hash_of : hash_of)(m, "value"));
        for (size_t i = 0; i < sample.field_count; i++)
            put_rule(m, is_unique_field(collection, sample.fields[i]) ? MASK_REPLACE : MASK_DROP, sample.fields[i],
                     hash_of(m, "value"));
    }
    bool ok = doc_ok(&context) || sql_fail(&m->err, "58000", "%s", context.message);
    txn_abort(context.session);
    data_session_close(context.session);
    arena_deinit(&context.arena);
    return ok;
}

static void draft_key_tables(struct masking *m)
{
    const struct catalog *catalog = gate_catalog(data_gate(m->project));
    for (const struct catalog_table *table = catalog->tables; table < catalog->tables + catalog->table_count; table++)
        if (definition_project(&table->is) == data_project(m->project) && catalog_table_is_own(table) &&
            !catalog_table_is_dropped(table) && definition_is_shown(&table->is))
            put_entry(m, (struct mask_object){MASK_KEYS, .name = table->is.name}, "    # keep settings:*\n");
}

static bool draft_topic(struct masking *m, struct data_session *s, struct topic *topic)
{
    put_entry(m, (struct mask_object){MASK_TOPIC, .name = topic->name}, "    drop key, value, headers\n");
    return true;
}

static void draft_bucket(void *masking, const char *name, const struct bucket *bucket)
{
    put_entry(masking, (struct mask_object){MASK_BUCKET, .name = name}, "    # keep public/*\n");
}

static bool draft_buckets(struct masking *m)
{
    uint32_t table;
    if (data_internal_table_find(m->project, BLOB_TABLE, &table) != ST_OK) return true;
    struct blob_client client = {data_servers(m->project)->files, data_session_open(m->project, PRINCIPAL_NODE)};
    bool ok = mask_check(m, bucket_list(&client, draft_bucket, m), &client.err);
    data_session_close(client.session);
    return ok;
}

enum status mask_draft(struct branch_build *build, struct data *project, struct buf *out)
{
    struct draft draft = {{build, project}, out};
    struct masking *m = &draft.masking;
    char salt[SALT_CHARACTERS + 1];
    access_make_password(data_access(build->request->data), salt, SALT_CHARACTERS);
    draft.salt = salt;
    buf_printf(out, INTRODUCTION);
    bool ok = mask_each_database(m, draft_database) && mask_each_collection(m, draft_collection);
    if (ok) draft_key_tables(m);
    ok = ok && mask_each_topic(m, draft_topic) && draft_buckets(m);
    enum status st = ok ? ST_OK : error_set(build->err, ST_UNAVAILABLE, "%s", m->err.message);
    arena_deinit(&m->arena);
    return st;
}
