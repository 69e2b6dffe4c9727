/* key_descriptions.c - cairn.describe_key(table, key): the object that a key of an internal table belongs to, and its values.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Hot keys, locks and the boundaries of partitions show such keys to those who may read them. This function reads no rows: the
 * values come from the caller's own bytes, and it names only objects that the caller could list. The bytes may be cut short, or
 * be anything, so only types whose every value can be printed are decoded. "…" stands for the rest. */
#include "sql/system/cairn/key_descriptions.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "base/hex.h"
#include "blob/chunk/chunk_row.h"
#include "blob/files/scope.h"
#include "data/access/access.h"
#include "data/access/database_grants.h"
#include "data/access/project.h"
#include "document/collection.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/txn/txn.h"
#include "sql/storage/rows/buckets.h"
#include "sql/storage/rows/row.h"
#include "sql/system/system_internal.h"
#include "topic/topic.h"

#define ELLIPSIS "…"
enum { KEY_BYTES_MAX = 1024, UUID_BYTES = 16, OBJECT_ID_BYTES = 12 };
/* About 2,700 years on either side of 2000. */
#define DAYS_MAX INT64_C(1000000)
#define DAY_US   INT64_C(86400000000)

const struct function_column key_description_columns[] = {{"object", TYPE_TEXT}, {"key", TYPE_TEXT}, {0}};

struct description {
    struct sql_context *context;
    struct reader in; /* what is left of the key */
    struct buf object, key;
};

/* Text stays text if all of it is UTF-8. Control characters are escaped in any case. */
static void put_printable(struct bytes text, struct buf *out)
{
    struct sql_error ignored;
    bool is_utf8 = sql_check_utf8(text, &ignored);
    for (size_t i = 0; i < text.n; i++) {
        uint8_t byte = text.p[i];
        if (byte < ' ' || byte == 0x7f || (byte >= 0x80 && !is_utf8)) buf_printf(out, "\\x%02x", byte);
        else buf_put_u8(out, byte);
    }
}

static void put_quoted(struct bytes text, struct buf *out)
{
    buf_put_u8(out, '\'');
    put_printable(text, out);
    buf_put_u8(out, '\'');
}

static void begin_part(struct description *d, const char *name)
{
    buf_printf(&d->key, "%s%s = ", d->key.n != 0 ? ", " : "", name);
}

/* Takes the bytes before the next zero, or all, and that zero. */
static struct bytes take_until_zero(struct reader *in)
{
    size_t left = reader_left(in);
    struct bytes text = reader_bytes(in, left != 0 ? strnlen((const char *)in->p, left) : 0);
    if (text.n < left) reader_u8(in);
    return text;
}

/* ---- SQL ---- */

static bool is_text(uint32_t type)
{
    return type == TYPE_TEXT || type == TYPE_VARCHAR || type == TYPE_BPCHAR || type == TYPE_CITEXT || type == TYPE_NAME;
}

static bool is_printable(uint32_t type, struct value value)
{
    switch (type) {
    case TYPE_INT2:
    case TYPE_INT4:
    case TYPE_INT8:
    case TYPE_BOOL:
    case TYPE_BYTEA: return true;
    case TYPE_UUID: return value.n == UUID_BYTES;
    case TYPE_DATE: return value.i > -DAYS_MAX && value.i < DAYS_MAX;
    case TYPE_TIME: return value.i >= 0 && value.i <= DAY_US;
    case TYPE_TIMESTAMP:
    case TYPE_TIMESTAMPTZ: return value.i > -DAYS_MAX * DAY_US && value.i < DAYS_MAX * DAY_US;
    default: return false;
    }
}

static bool put_column_value(struct description *d, const struct index_key *part)
{
    struct value value;
    uint32_t type = is_text(part->type) ? TYPE_TEXT : part->type;
    struct reader start = d->in;
    if (part->sort_locale != NULL || !type_key_is_decodable(type)) return false;
    if (!value_decode_key(d->context->arena, type, index_key_flags(part), &d->in, &value)) {
        /* A partition's boundary usually ends inside a text, whose bytes follow one that marks it as not NULL. */
        reader_u8(&start);
        if (type == TYPE_TEXT && (index_key_flags(part) & KEY_DESCENDING) == 0)
            put_quoted(take_until_zero(&start), &d->key);
        return false;
    }
    if (!value.null && type == TYPE_TEXT) put_quoted(value_view(value), &d->key);
    else if (value.null || is_printable(type, value)) buf_put_text(&d->key, value_describe(d->context, type, value));
    else return false;
    return true;
}

static void describe_columns(struct description *d, const struct relation *table, const struct index *index)
{
    for (size_t i = 0; index != NULL && !index->inverted && i < index->key_count && reader_left(&d->in) != 0; i++) {
        const struct index_key *part = &index->keys[i];
        begin_part(d, part->column >= 0 ? quoted_name(d->context, table->columns[part->column].name) : "(expression)");
        if (part->form == FORM_PLAIN && put_column_value(d, part)) continue;
        buf_put_text(&d->key, ELLIPSIS);
        return;
    }
}

/* `index` is NULL for the rows of a table without a primary key. */
static void name_relation(struct description *d, const struct relation *table, const struct index *index)
{
    if (index != NULL && !index->primary) buf_printf(&d->object, "index %s of ", quoted_name(d->context, index->name));
    buf_printf(&d->object, "table %s", qualified_name(d->context, table->namespace_oid, table->name));
}

static void describe_in_database(struct description *d)
{
    struct sql_txn *txn = d->context->txn;
    const struct relation *table = NULL;
    struct bytes prefix = reader_bytes(&d->in, PREFIX_BYTES);
    if (d->in.failed) return;
    uint32_t storage_id = get_be32(prefix.p), after = 0;
    const struct index *index = index_of_key(txn, prefix, &table);
    while (index == NULL && (table = schema_next_linked(&txn->names, link_of_id(LINK_STORAGE, storage_id), &after)))
        if (table->storage_id == storage_id) break;
    if (table == NULL) {
        if (storage_id < OID_FIRST_USER) buf_put_text(&d->object, "definitions and counters");
        return;
    }
    name_relation(d, table, index);
    if (index != NULL) reader_bytes(&d->in, bucket_head_bytes(index));
    describe_columns(d, table, index);
}

/* Whether a key that begins with a bucket is of the rows or of a local index of this member of a group. */
static bool is_of_member(const struct relation *table, struct reader key)
{
    struct bytes head = reader_bytes(&key, GROUP_HEAD_BYTES);
    if (key.failed || head.p[2] != GROUP_RANGE_MARK) return true; /* a boundary, which is every member's */
    for (size_t i = 0; i < table->index_count; i++)
        if (table->indexes[i].local_id == get_be32(head.p + 3)) return true;
    return table->placement.member_id == get_be32(head.p + 3);
}

/* The keys are those of storage/rows/placed.c and storage/rows/buckets.c. A boundary of a hashed table may be a hash alone. */
static void describe_placed(struct description *d, uint32_t home_oid)
{
    struct sql_names *names = &d->context->txn->names;
    const struct relation *table;
    uint32_t after = 0;
    while ((table = schema_next_linked(names, link_of_id(LINK_PLACED, 0), &after)) != NULL)
        if (table->placement.kind != PLACED_IN_DATABASE && table->placement.home_oid == home_oid &&
            (!table_is_in_group(table) || is_of_member(table, d->in)))
            break;
    if (table == NULL) return;
    const struct index *index = table->index_count != 0 && table->indexes[0].primary ? table->indexes : NULL;
    if (table->placement.kind == PLACED_BY_HASH && reader_left(&d->in) >= 2) {
        uint16_t hash = get_be16(reader_bytes(&d->in, 2).p);
        if (reader_left(&d->in) == 0) buf_printf(&d->key, "hash %u", hash);
        if (reader_left(&d->in) > PREFIX_BYTES && *d->in.p == GROUP_RANGE_MARK) {
            uint32_t local_id = get_be32(reader_bytes(&d->in, 1 + PREFIX_BYTES).p + 1);
            if (local_id != table->placement.member_id) index = NULL;
            for (size_t i = 0; i < table->index_count && local_id != 0; i++)
                if (table->indexes[i].local_id == local_id) index = &table->indexes[i];
        }
    }
    name_relation(d, table, index);
    describe_columns(d, table, index);
}

/* The table is "_sql.DATABASE" or "_sql.DATABASE.HOME". Only the session's own database is known to it. */
static void describe_sql(struct description *d, struct bytes table)
{
    char own[32];
    size_t length = (size_t)snprintf(own, sizeof own, "_sql.%u", d->context->txn->database->oid);
    uint64_t home_oid = 0;
    if (table.n < length || memcmp(table.p, own, length) != 0) return;
    if (table.n == length) describe_in_database(d);
    else if (table.p[length] == '.' && bytes_to_u64(bytes_of(table.p + length + 1, table.n - length - 1), &home_oid) &&
             home_oid <= UINT32_MAX)
        describe_placed(d, (uint32_t)home_oid);
}

/* ---- documents ---- */

static bool has_rank(uint8_t rank, enum bson_type type) { return rank == bson_rank((struct bson){.type = type}); }

/* Reverses bson_put_key for numbers that a double holds, strings and object ids. */
static bool put_field_value(struct description *d, bool collated)
{
    uint8_t rank = reader_u8(&d->in);
    if (has_rank(rank, BSON_DOUBLE)) {
        enum { NO_REST = 2 };
        uint64_t bits = reader_be64(&d->in);
        double number;
        bits = bits >> 63 != 0 ? bits & INT64_MAX : ~bits;
        memcpy(&number, &bits, sizeof number);
        if (reader_u8(&d->in) != NO_REST || !isfinite(number)) return false;
        buf_printf(&d->key, "%.16g", number);
    } else if (has_rank(rank, BSON_STRING) && !collated) {
        struct bytes text = take_until_zero(&d->in);
        if (reader_u8(&d->in) != 0 || d->in.failed) return false;
        put_quoted(text, &d->key);
    } else if (has_rank(rank, BSON_OBJECT_ID) && reader_left(&d->in) >= OBJECT_ID_BYTES) {
        hex_encode(reader_bytes(&d->in, OBJECT_ID_BYTES), &d->key);
    } else {
        return false;
    }
    return true;
}

static void describe_fields(struct description *d, struct bson definition)
{
    bool collated = bson_get(definition, "collation").type != BSON_MISSING;
    if (reader_u8(&d->in) != 0) return; /* not an entry */
    for (struct bson_field field = bson_fields(bson_get(definition, "key"));
         reader_left(&d->in) != 0 && bson_next(&field);) {
        begin_part(d, field.name);
        if (bson_is_number(field.value) && put_field_value(d, collated)) continue;
        buf_put_text(&d->key, ELLIPSIS);
        return;
    }
}

/* Returns whether the index with this id is one of the collection's. */
static bool describe_in_collection(struct description *d, struct bson descriptor, uint64_t id)
{
    const char *database = bson_text(bson_get(descriptor, "database"));
    struct error refusal;
    size_t position = 0;
    for (struct bson_field index = bson_fields(bson_get(descriptor, "indexes")); bson_next(&index); position++) {
        if ((uint64_t)(int64_t)bson_number(bson_get(index.value, "id")) != id) continue;
        struct access_object object = collections_of(database);
        if (data_authorize(d->context->txn->data, object, MAY_READ, &refusal) != ST_OK) return true;
        struct bson definition = bson_get(index.value, "definition");
        if (position != 0) buf_printf(&d->object, "index %s of ", bson_text(bson_get(definition, "name")));
        buf_printf(&d->object, "collection %s.%s", database, bson_text(bson_get(descriptor, "name")));
        describe_fields(d, definition);
        return true;
    }
    return false;
}

/* The keys are in document/README.md. */
static enum status describe_document(struct description *d, struct data_session *session, struct error *err)
{
    struct doc_context context = {.session = session, .caller = d->context->txn->data};
    uint32_t table;
    uint8_t kind = reader_u8(&d->in);
    uint64_t id = reader_be64(&d->in);
    if (kind != 'i' || d->in.failed) return ST_OK;
    enum status st = data_internal_table_open(session, DOCUMENT_TABLE, &table, err);
    if (st != ST_OK) return st;
    struct doc_list all = collection_list(&context, table, NULL);
    for (size_t i = 0; i < all.count && !describe_in_collection(d, all.entries[i].value, id);) i++;
    st = doc_status(&context, err);
    arena_deinit(&context.arena);
    return st;
}

/* ---- topics and files ---- */

static bool describe_in_topic(void *ctx, const struct topic *topic)
{
    struct description *d = ctx;
    struct reader in = d->in;
    if (reader_be64(&in) != topic->id || in.failed) return true;
    buf_printf(&d->object, "topic %s", topic->name);
    if (reader_left(&in) >= 4) buf_printf(&d->key, "partition %" PRIu32, get_be32(in.p));
    return false;
}

/* The keys are in blob/chunk/chunk_row.c. */
static void describe_file(struct description *d)
{
    struct reader whole = d->in;
    struct bytes rest;
    uint32_t project;
    uint8_t kind = reader_u8(&d->in);
    if (kind == ROW_CHUNK || kind == ROW_PART || kind == ROW_TICKET || kind == ROW_OWNERS || kind == ROW_CONVERSION ||
        kind == ROW_REPORT || kind == ROW_COLD_PLACE) {
        buf_put_text(&d->object, "chunks of files");
    } else if (bucket_key_split(reader_bytes(&whole, reader_left(&whole)), &project, &rest)) {
        struct data *data = data_of(d->context->txn->data);
        const struct project *owner = data_project(data) == PROJECT_DEFAULT
                                          ? policy_project(access_cluster_policy(data_access(data)), project)
                                          : NULL;
        d->in = reader_of(rest);
        buf_put_text(&d->object, "bucket ");
        put_printable(take_until_zero(&d->in), &d->object);
        if (owner != NULL) buf_printf(&d->object, "%c%s", PROJECT_MARK, owner->name);
        put_printable(take_until_zero(&d->in), &d->key);
    }
}

static enum status describe(struct description *d, struct bytes table, struct error *err)
{
    enum status st = ST_OK;
    struct data_session *session = data_session_fork(d->context->txn->data);
    if (bytes_equal(table, BYTES_LIT("_" DOCUMENT_TABLE))) st = describe_document(d, session, err);
    else if (bytes_equal(table, BYTES_LIT("_files"))) describe_file(d);
    else if (!bytes_equal(table, BYTES_LIT("_" TOPIC_TABLE))) describe_sql(d, table);
    else if (reader_u8(&d->in) == TOPIC_ROW_LOG) st = topic_each(session, describe_in_topic, d, err);
    data_session_close(session);
    return st == ST_NOT_FOUND ? ST_OK : st;
}

static struct value take_text(struct sql_context *context, struct buf *text)
{
    struct value value = text->n != 0 ? value_string(arena_string(context->arena, buf_view(text))) : value_null();
    buf_deinit(text);
    return value;
}

bool describe_stored_key(struct sql_context *context, struct bytes table, struct bytes key, struct value out[2])
{
    struct sql_txn *txn = context->txn;
    struct description d = {context, reader_of(bytes_of(key.p, MIN(key.n, (size_t)KEY_BYTES_MAX)))};
    enum status st = describe(&d, table, &txn->data_error);
    out[0] = take_text(context, &d.object);
    out[1] = take_text(context, &d.key);
    return sql_txn_ok(txn, st, context->error);
}

struct value describe_plain_key(struct sql_context *context, struct bytes key)
{
    struct buf text = {};
    put_quoted(key, &text);
    return take_text(context, &text);
}

bool describe_key_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if (state->position++ != 0) return end_of_set(state);
    return describe_stored_key(call->context, value_view(args[0]), value_view(args[1]), row);
}
