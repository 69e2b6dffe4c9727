/* ddl.c - finds the code for a DDL statement; names, and temporary tables.
 * SPDX-License-Identifier: Apache-2.0 */
#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "sql/catalog/grant_changes.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/roles/effective_role.h"
#include "sql/catalog/schema_lease.h"
#include "sql/ddl/ddl_internal.h"
#include "sql/ddl/extensions/extension.h"
#include "sql/ddl/lock_levels.h"
#include "sql/ddl/partitions/ageing_ddl.h"
#include "sql/ddl/placement/database_home.h"
#include "sql/ddl/placement/regional_ddl.h"
#include "sql/ddl/prove.h"
#include "sql/ddl/replication/publication_ddl.h"
#include "sql/ddl/replication/subscription_ddl.h"
#include "sql/ddl/rights/grants.h"
#include "sql/ddl/rights/large_object_ddl.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/rights/policy.h"
#include "sql/ddl/routines/event_trigger_ddl.h"
#include "sql/ddl/routines/operator_ddl.h"
#include "sql/ddl/routines/routine.h"
#include "sql/ddl/tables/invalidation.h"
#include "sql/ddl/tables/statistics_ddl.h"
#include "sql/ddl/tables/tuning.h"
#include "sql/ddl/types/collation.h"
#include "sql/ddl/types/types.h"
#include "sql/ddl/undo/undo.h"

typedef struct relation *object_pointer;

/* ---- objects ---- */

static struct ddl ddl_begin(struct sql_txn *txn, struct sql_error *err)
{
    return (struct ddl){.txn = txn, .arena = &txn->arena, .err = err};
}

static void ddl_end(struct ddl *ddl)
{
    for (size_t i = 0; i < BUF_COUNT(ddl->copies, object_pointer); i++)
        object_unref(BUF_ITEMS(ddl->copies, object_pointer)[i]);
    buf_deinit(&ddl->copies);
    buf_deinit(&ddl->dropping);
    prove_forget(ddl);
}

static struct relation *hold(struct ddl *ddl, struct relation *object)
{
    buf_put(&ddl->copies, &object, sizeof(object_pointer));
    return object;
}

struct relation *ddl_new(struct ddl *ddl, enum object_kind kind, uint32_t namespace_oid, const char *name)
{
    if (ddl->unchecked && !ddl_check_administrator(ddl)) return NULL;
    /* A view that is not saved yet may name a type or a sequence that the new one would hide. */
    if ((kind == OBJECT_ENUM || kind == OBJECT_SEQUENCE) && namespace_oid != OID_NAMESPACE_PUBLIC &&
        !views_save_resolved(ddl, 0))
        return NULL;
    uint32_t oid, next = 0;
    bool is_type = kind == OBJECT_ENUM || kind == OBJECT_DOMAIN;
    do { /* a type needs an even oid, and the next one for its array type */
        if (!catalog_new_oid(ddl->txn, &oid, ddl->err)) return NULL;
        if (is_type && oid % 2 == 0 && !catalog_new_oid(ddl->txn, &next, ddl->err)) return NULL;
    } while (is_type && next != oid + 1);
    struct relation *object = hold(ddl, object_new(kind, oid, namespace_oid, name));
    object->temporary = namespace_oid != 0 && namespace_oid == ddl->txn->names.temporary_namespace;
    if (kind == OBJECT_TABLE || kind == OBJECT_SEQUENCE) object->storage_id = oid;
    if (kind != OBJECT_NAMESPACE || *name != 0) object_take_creator(ddl, object); /* a temporary one has no name yet */
    return grants_take_defaults(ddl, object) ? object : NULL;
}

struct relation *ddl_edit(struct ddl *ddl, uint32_t oid)
{
    if (ddl->unchecked && !ddl_check_administrator(ddl)) return NULL;
    const struct relation *object = ddl_object(ddl, oid);
    if (object == NULL) sql_txn_stale(ddl->txn, ddl->err);
    if (object == NULL || !(ddl->beside_writers ? catalog_lock_beside_writers(ddl->txn, object, ddl->err)
                                                : catalog_lock(ddl->txn, object, DATA_EXCLUSIVE, ddl->err)))
        return NULL;
    return hold(ddl, object_copy(object));
}

struct relation *ddl_edit_referenced(struct ddl *ddl, uint32_t oid)
{
    enum ddl_reach reach = ddl->txn->run->ddl_reach;
    ddl->txn->run->ddl_reach = DDL_STOPS_WRITERS;
    struct relation *table = ddl_edit(ddl, oid);
    ddl->txn->run->ddl_reach = reach;
    return table;
}

bool ddl_store(struct ddl *ddl, struct relation *object)
{
    extension_adopt(ddl, object);
    prove_note_change(ddl, object->oid);
    return (ddl->beside_writers ? catalog_store_beside_writers : catalog_store)(ddl->txn, object, ddl->err);
}

bool ddl_touch(struct ddl *ddl, uint32_t oid)
{
    const struct relation *now = ddl_object(ddl, oid);
    if (now != prove_original(ddl, oid) && (now == NULL || now->version == DATA_OWN_VERSION)) return true;
    struct relation *object = ddl_edit(ddl, oid);
    return object != NULL && ddl_store(ddl, object);
}

bool ddl_check_nothing_pending(struct ddl *ddl, const struct relation *table, const char *verb)
{
    bool is_pending;
    if (!storage_has_deferred(ddl->txn, table->oid, &is_pending, ddl->err)) return false;
    return !is_pending ||
           sql_fail(ddl->err, "55006", "cannot %s \"%s\" because it has pending trigger events", verb, table->name);
}

/* ---- names ---- */

const char *ddl_kind_name(enum object_kind kind)
{
    switch (kind) {
    case OBJECT_NAMESPACE: return "schema";
    case OBJECT_VIEW: return "view";
    case OBJECT_MATERIALIZED_VIEW: return "materialized view";
    case OBJECT_SEQUENCE: return "sequence";
    case OBJECT_ENUM:
    case OBJECT_RANGE:
    case OBJECT_DOMAIN:
    case OBJECT_COMPOSITE: return "type";
    case OBJECT_POLICY: return "policy";
    case OBJECT_COLLATION: return "collation";
    case OBJECT_ROUTINE: return "function";
    case OBJECT_EXTENSION: return "extension";
    case OBJECT_EVENT_TRIGGER: return "event trigger";
    case OBJECT_OPERATOR: return "operator";
    case OBJECT_CAST: return "cast";
    case OBJECT_SEARCH_CONFIGURATION: return "text search configuration";
    case OBJECT_LARGE: return "large object";
    default: return "table";
    }
}

const char *ddl_qualified(struct ddl *ddl, const char *schema, const char *name)
{
    struct buf text = {0};
    sql_quote_identifier(bytes_str(schema), &text);
    buf_put_u8(&text, '.');
    if (name != NULL) sql_quote_identifier(bytes_str(name), &text);
    const char *result = arena_string(ddl->arena, buf_view(&text));
    buf_deinit(&text);
    return result;
}

PgQuery__RangeVar ddl_name_of(PgQuery__Node *const *names, size_t count)
{
    PgQuery__RangeVar name = PG_QUERY__RANGE_VAR__INIT;
    if (count > 0) name.relname = names[count - 1]->string->sval;
    if (count > 1) name.schemaname = names[count - 2]->string->sval;
    name.location = -1;
    return name;
}

bool ddl_find_relation(struct sql_txn *txn, const PgQuery__RangeVar *name, bool missing_ok, const struct relation **out,
                       struct sql_error *err)
{
    const char *schema = name->schemaname;
    if (*name->catalogname != 0 && strcmp(name->catalogname, txn->names.database_name) != 0)
        return sql_unsupported(err, "a cross-database reference");
    *out = schema_find_relation(&txn->names, schema, name->relname);
    if (*out != NULL) return privileges_check_schema_of(txn, *out, err);
    if (schema_find_index(&txn->names, schema, name->relname, NULL) != NULL)
        return sql_fail(err, "42809", "\"%s\" is an index", name->relname);
    if (missing_ok) {
        sql_txn_notice(txn, "NOTICE", "00000", "relation \"%s\" does not exist, skipping", name->relname);
        return true;
    }
    if (*schema != 0 && schema_find_namespace(&txn->names, schema) == 0)
        return sql_fail(err, "3F000", "schema \"%s\" does not exist", schema);
    return sql_fail(err, "42P01", "relation \"%s%s%s\" does not exist", schema, *schema != 0 ? "." : "", name->relname);
}

static bool find_of_kind(struct ddl *ddl, const PgQuery__RangeVar *name, enum object_kind kind, bool missing_ok,
                         const struct relation **out)
{
    if (!ddl_find_relation(ddl->txn, name, missing_ok, out, ddl->err)) return false;
    if (*out == NULL) return true;
    if ((*out)->cache == NULL)
        return sql_fail(ddl->err, "42501", "permission denied: \"%s\" is a system catalog", name->relname);
    if (kind == 0 || relation_shown_kind(*out) == kind) return true;
    sql_error_set(ddl->err, "42809", "\"%s\" is not a %s", name->relname, ddl_kind_name(kind));
    const char *actual = ddl_kind_name(relation_shown_kind(*out));
    char *keyword = arena_strdup(ddl->arena, actual);
    for (char *c = keyword; *c != 0; c++) *c = (char)toupper(*c);
    return ddl->drops && sql_hint(ddl->err, "Use DROP %s to remove a %s.", keyword, actual);
}

bool ddl_find(struct ddl *ddl, const PgQuery__RangeVar *name, enum object_kind kind, bool missing_ok,
              const struct relation **out)
{
    return find_of_kind(ddl, name, kind, missing_ok, out) && ddl_check_owner(ddl, *out);
}

bool ddl_find_granted(struct ddl *ddl, const PgQuery__RangeVar *name, enum object_kind kind, unsigned privilege,
                      const struct relation **out)
{
    return find_of_kind(ddl, name, kind, false, out) && *out != NULL && ddl_check_privilege(ddl, *out, privilege);
}

bool ddl_find_maintained(struct ddl *ddl, const PgQuery__RangeVar *name, enum object_kind kind,
                         const struct relation **out)
{
    return find_of_kind(ddl, name, kind, false, out) && *out != NULL && ddl_check_maintainer(ddl, *out);
}

bool ddl_find_enum(struct ddl *ddl, PgQuery__RangeVar name, bool missing_ok, const struct relation **out)
{
    struct type_use found = schema_find_type(&ddl->txn->names, *name.schemaname != 0 ? name.schemaname : NULL,
                                             name.relname);
    uint32_t declared = type_declared(found.type, found.modifier);
    *out = declared >= TYPE_FIRST_USER && declared % 2 == 0 ? ddl_object(ddl, type_object(declared)) : NULL;
    if (*out != NULL && object_has_row_type(*out) && (*out)->kind != OBJECT_COMPOSITE)
        return sql_fail(ddl->err, "42809", "%s is a table's row type", name.relname);
    if (*out == NULL && found.type != TYPE_NONE &&
        schema_find_enum(&ddl->txn->names, name.schemaname, name.relname) != NULL) {
        sql_error_set(ddl->err, "42501", "permission denied: the built-in type %s can't be changed", name.relname);
        return sql_hint(ddl->err, "It comes first in the search path. Give your own type its schema.");
    }
    if (*out == NULL && missing_ok)
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "type \"%s\" does not exist, skipping", name.relname);
    if (*out != NULL) return ddl_check_owner(ddl, *out);
    return missing_ok || sql_fail(ddl->err, "42704", "type \"%s\" does not exist", name.relname);
}

bool ddl_find_column(struct ddl *ddl, const struct relation *table, const char *name, int *out)
{
    *out = relation_find_column(table, name);
    return *out >= 0 ||
           sql_fail(ddl->err, "42703", "column \"%s\" of relation \"%s\" does not exist", name, table->name);
}

bool ddl_already_there(struct ddl *ddl, uint32_t namespace_oid, const char *name)
{
    const struct relation *holder = schema_view_find(ddl->txn->names.view, namespace_oid, name);
    if (holder != NULL && namespace_oid != 0 && !object_is_relation(holder)) return false; /* a type or a collation */
    if (holder == NULL || !extension_may_reuse(ddl, holder)) return false;
    sql_txn_notice(ddl->txn, "NOTICE", namespace_oid == 0 ? "42P06" : "42P07", "%s \"%s\" already exists, skipping",
                   namespace_oid == 0 ? "schema" : "relation", name);
    return true;
}

static int whole_characters(const char *text, size_t length)
{
    while (length > 0 && (text[length] & 0xc0) == 0x80) length--;
    return (int)length;
}

static bool name_is_used(struct ddl *ddl, uint32_t namespace_oid, const char *name)
{
    size_t count;
    const struct relation *const *objects = schema_linked(
        &ddl->txn->names, ddl->arena, link_of_name(LINK_CONSTRAINT_NAME, namespace_oid, name), &count);
    for (size_t i = 0; i < count; i++)
        if (objects[i]->namespace_oid == namespace_oid && constraint_find(objects[i], name) != NULL) return true;
    return schema_view_find(ddl->txn->names.view, namespace_oid, name) != NULL;
}

const char *ddl_choose_name(struct ddl *ddl, uint32_t namespace_oid, const char *first, const char *second,
                            const char *label)
{
    for (unsigned number = 0;; number++) {
        const char *suffix = number == 0 ? label : arena_printf(ddl->arena, "%s%u", label, number);
        size_t first_length = strlen(first), second_length = second != NULL ? strlen(second) : 0;
        size_t room = NAME_BYTES_MAX - strlen(suffix) - (second != NULL ? 2 : 1);
        while (first_length + second_length > room) --*(first_length > second_length ? &first_length : &second_length);
        const char *name = arena_printf(ddl->arena, "%.*s", whole_characters(first, first_length), first);
        if (second != NULL)
            name = arena_printf(ddl->arena, "%s_%.*s", name, whole_characters(second, second_length), second);
        name = arena_printf(ddl->arena, "%s_%s", name, suffix);
        if (!name_is_used(ddl, namespace_oid, name)) return name;
    }
}

/* ---- options ---- */

const char *option_text(const PgQuery__DefElem *option, struct arena *arena)
{
    const PgQuery__Node *value = option->arg;
    if (NODE_IS(value, STRING)) return string_of(value);
    if (NODE_IS(value, INTEGER)) return arena_printf(arena, "%d", value->integer->ival);
    if (NODE_IS(value, FLOAT)) return value->float_->fval;
    if (NODE_IS(value, BOOLEAN)) return value->boolean->boolval ? "true" : "false";
    if (NODE_IS(value, TYPE_NAME)) return string_of(value->type_name->names[value->type_name->n_names - 1]);
    if (!NODE_IS(value, A_CONST)) return NULL;
    if (value->a_const->val_case == PG_QUERY__A__CONST__VAL_IVAL)
        return arena_printf(arena, "%d", value->a_const->ival->ival);
    return value->a_const->val_case == PG_QUERY__A__CONST__VAL_SVAL ? value->a_const->sval->sval : NULL;
}

bool option_bool(const PgQuery__DefElem *option, struct arena *arena, bool *out, struct sql_error *err)
{
    static const char *const words[] = {"false", "true", "off", "on", "0", "1"};
    const char *text = option->arg == NULL ? "true" : option_text(option, arena);
    for (size_t i = 0; text != NULL && i < ARRAY_COUNT(words); i++) {
        *out = i % 2 == 1;
        if (strcasecmp(text, words[i]) == 0) return true;
    }
    return sql_fail(err, "42601", "%s requires a Boolean value", option->defname);
}

/* Those that tune PostgreSQL's pages and its vacuum change no result, and are accepted. */
bool ddl_check_storage_options(struct ddl *ddl, PgQuery__Node *const *options, size_t count)
{
    static const char *const harmless[] = {"fillfactor",         "autovacuum_",      "vacuum_",
                                           "toast_tuple_target", "parallel_workers", "deduplicate_items"};
    for (size_t i = 0; i < count; i++) {
        const PgQuery__DefElem *option = options[i]->def_elem;
        bool known = false, with_oids = true;
        for (size_t k = 0; k < ARRAY_COUNT(harmless); k++)
            known = known || strncmp(option->defname, harmless[k], strlen(harmless[k])) == 0;
        if (strcmp(option->defname, "oids") == 0)
            known = option_bool(option, ddl->arena, &with_oids, ddl->err) && !with_oids;
        known = known || strcmp(option->defname, "cache") == 0; /* see table_apply_cache_option */
        if (!known)
            return sql_fail(ddl->err, "0A000", "the storage parameter \"%s\" is not supported", option->defname);
    }
    return true;
}

/* ---- temporary tables ---- */

static uint64_t own_shard(const struct sql_txn *txn)
{
    return engine_node_id(txn->engine) << 16 | txn->engine->options.shard;
}

/* Notices about what goes with them are of no use to the client. */
static bool drop_quietly(struct ddl *ddl, uint32_t oid)
{
    bool notices = ddl->txn->settings->notices, cascade = ddl->cascade;
    ddl->txn->settings->notices = false;
    ddl->cascade = true;
    bool ok = drop_object(ddl, oid);
    ddl->txn->settings->notices = notices;
    ddl->cascade = cascade;
    return ok;
}

/* Drops the temporary namespaces that sessions of this shard left behind, as when the node was killed. */
static bool drop_abandoned(struct ddl *ddl)
{
    struct sql_txn *txn = ddl->txn;
    size_t count;
    const struct relation *const *objects = schema_linked(&txn->names, ddl->arena,
                                                          link_of_id(LINK_SHARD, own_shard(txn)), &count);
    for (size_t i = 0; i < count; i++) {
        const struct relation *object = objects[i];
        if (object->kind != OBJECT_NAMESPACE || !object->temporary || object->owner_shard != own_shard(txn)) continue;
        if (!txn->engine->callbacks->namespace_in_use(txn, object->oid) && !drop_quietly(ddl, object->oid))
            return false;
    }
    return true;
}

static bool temporary_namespace(struct ddl *ddl, uint32_t *out)
{
    if (!role_check_unrestricted(ddl->txn, "create temporary table", ddl->err) ||
        !ddl_check_in_database(ddl, MAY_CREATE_TEMPORARY))
        return false;
    *out = schema_find_namespace(&ddl->txn->names, "pg_temp");
    if (*out != 0) return true;
    if (!drop_abandoned(ddl)) return false;
    struct relation *namespace = ddl_new(ddl, OBJECT_NAMESPACE, 0, "");
    if (namespace == NULL) return false;
    namespace->name = arena_printf(object_arena(namespace), "pg_temp_%u", namespace->oid);
    namespace->temporary = true;
    namespace->owner_shard = own_shard(ddl->txn);
    *out = ddl->txn->names.temporary_namespace = namespace->oid;
    return ddl_store(ddl, namespace);
}

bool ddl_creation_namespace(struct ddl *ddl, const PgQuery__RangeVar *name, uint32_t *out)
{
    const char *schema = name->schemaname;
    if (*name->catalogname != 0 && strcmp(name->catalogname, ddl->txn->names.database_name) != 0)
        return sql_unsupported(ddl->err, "a cross-database reference");
    if (*schema != 0 ? strcmp(schema, "pg_temp") == 0
                     : name->relpersistence[0] == 't' || schema_path_begins_temporary(&ddl->txn->names))
        return name->relpersistence[0] != 'u'
                   ? temporary_namespace(ddl, out)
                   : sql_fail(ddl->err, "42P16", "only temporary relations may be created in temporary schemas");
    if (name->relpersistence[0] == 't')
        return sql_fail(ddl->err, "42P16", "cannot create temporary relation in non-temporary schema");
    if (*schema != 0) *out = schema_find_namespace(&ddl->txn->names, schema);
    else if (schema_search_path(&ddl->txn->names, false, out, 1) == 0)
        return sql_fail(ddl->err, "3F000", "no schema has been selected to create in");
    if (*out == 0) return sql_fail(ddl->err, "3F000", "schema \"%s\" does not exist", schema);
    if (*out == ddl->txn->names.temporary_namespace) return temporary_namespace(ddl, out);
    if (ddl_object(ddl, *out) != NULL) return ddl_check_privilege(ddl, ddl_object(ddl, *out), MAY_CREATE);
    return sql_fail(ddl->err, "42501", "permission denied to create \"%s.%s\"",
                    schema_namespace_name(&ddl->txn->names, *out), name->relname);
}

bool ddl_drop_temporary(struct sql_txn *txn, struct sql_error *err)
{
    uint32_t oid = schema_find_namespace(&txn->names, "pg_temp");
    struct ddl ddl = ddl_begin(txn, err);
    bool ok = oid == 0 || drop_quietly(&ddl, oid);
    ddl_end(&ddl);
    return ok;
}

static bool was_written(const struct sql_txn *txn, const struct relation *table)
{
    for (size_t i = 0; i < BUF_COUNT(txn->catalog.guarded, uint32_t); i++)
        if (BUF_ITEMS(txn->catalog.guarded, uint32_t)[i] == table->oid) return true;
    return table->version == DATA_OWN_VERSION;
}

bool ddl_before_commit(struct sql_txn *txn, struct sql_error *err)
{
    if (txn->names.temporary_namespace == 0) return true;
    struct ddl ddl = ddl_begin(txn, err);
    size_t count;
    const struct relation *const *objects = schema_linked(
        &txn->names, ddl.arena, link_of_id(LINK_NAMESPACE, txn->names.temporary_namespace), &count);
    bool ok = true;
    for (size_t i = 0; ok && i < count; i++) {
        if (objects[i]->namespace_oid != txn->names.temporary_namespace || objects[i]->on_commit == 0) continue;
        if (ddl_object(&ddl, objects[i]->oid) == NULL) continue; /* it was dropped with its parent */
        if (objects[i]->on_commit == 'x') ok = drop_quietly(&ddl, objects[i]->oid);
        /* As in PostgreSQL, each partition follows its own ON COMMIT. */
        if (objects[i]->on_commit != 'd' || relation_is_partitioned(objects[i]) || !was_written(txn, objects[i]))
            continue;
        struct relation *table = ddl_edit(&ddl, objects[i]->oid);
        ok = table != NULL && table_renew_storage(&ddl, table) && ddl_store(&ddl, table);
    }
    ddl_end(&ddl);
    return ok;
}

/* ---- dispatch ---- */

static const char *object_word(PgQuery__ObjectType type)
{
    switch (type) {
    case OBJECT_TYPE(TABLE):
    case OBJECT_TYPE(COLUMN):
    case OBJECT_TYPE(TABCONSTRAINT): return "TABLE";
    case OBJECT_TYPE(INDEX): return "INDEX";
    case OBJECT_TYPE(VIEW): return "VIEW";
    case OBJECT_TYPE(MATVIEW): return "MATERIALIZED VIEW";
    case OBJECT_TYPE(SEQUENCE): return "SEQUENCE";
    case OBJECT_TYPE(SCHEMA): return "SCHEMA";
    case OBJECT_TYPE(TYPE):
    case OBJECT_TYPE(ATTRIBUTE): return "TYPE";
    case OBJECT_TYPE(DOMAIN):
    case OBJECT_TYPE(DOMCONSTRAINT): return "DOMAIN";
    case OBJECT_TYPE(EXTENSION): return "EXTENSION";
    case OBJECT_TYPE(COLLATION): return "COLLATION";
    case OBJECT_TYPE(DATABASE): return "DATABASE";
    default: return NULL;
    }
}

static const char *tag_for(struct ddl *ddl, const char *verb, PgQuery__ObjectType type)
{
    if (object_word(type) != NULL) return arena_printf(ddl->arena, "%s %s", verb, object_word(type));
    const ProtobufCEnumValue *value = protobuf_c_enum_descriptor_get_value(&pg_query__object_type__descriptor,
                                                                           (int)type);
    sql_error_set(ddl->err, "0A000", "%s %s is not supported", verb,
                  value != NULL ? value->name + strlen("OBJECT_") : "of this object");
    return NULL;
}

/* The first words of the statement name it best: CREATE RULE, LISTEN. */
static const char *unsupported_statement(struct ddl *ddl, const PgQuery__Node *node)
{
    static const struct {
        PgQuery__Node__NodeCase node;
        const char *name;
    } names[] = {
        {PG_QUERY__NODE__NODE_RULE_STMT, "CREATE RULE"},
        {PG_QUERY__NODE__NODE_CREATE_OP_CLASS_STMT, "CREATE OPERATOR CLASS"},
        {PG_QUERY__NODE__NODE_SEC_LABEL_STMT, "SECURITY LABEL"},
        {PG_QUERY__NODE__NODE_DEFINE_STMT, "creating a base type, or a dictionary, parser or template of text search"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (names[i].node != node->node_case) continue;
        sql_unsupported(ddl->err, names[i].name);
        return NULL;
    }
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(&pg_query__node__descriptor,
                                                                                    node->node_case);
    char *words = arena_strdup(ddl->arena, field->name); /* such as alter_database_set_stmt */
    for (char *c = words; *c != 0; c++) *c = (char)(*c == '_' ? ' ' : *c - 'a' + 'A');
    sql_error_set(ddl->err, "0A000", "%.*s is not supported", (int)(strlen(words) - strlen(" STMT")), words);
    return NULL;
}

/* NULL, with an error, for a statement that Cairn lacks. */
static bool defines_collation(const PgQuery__Node *node)
{
    return NODE_IS(node, DEFINE_STMT) && node->define_stmt->kind == OBJECT_TYPE(COLLATION);
}

/* DROP IF EXISTS of a kind of object that can't be made here has nothing to do. Returns its tag, or NULL. */
static const char *tag_of_idle_drop(const PgQuery__Node *node)
{
    switch (NODE_IS(node, DROP_STMT) && node->drop_stmt->missing_ok ? node->drop_stmt->remove_type
                                                                    : OBJECT_TYPE(TABLE)) {
    case OBJECT_TYPE(RULE): return "DROP RULE";
    case OBJECT_TYPE(FDW): return "DROP FOREIGN DATA WRAPPER";
    case OBJECT_TYPE(FOREIGN_SERVER): return "DROP SERVER";
    case OBJECT_TYPE(FOREIGN_TABLE): return "DROP FOREIGN TABLE";
    case OBJECT_TYPE(OPCLASS): return "DROP OPERATOR CLASS";
    case OBJECT_TYPE(OPFAMILY): return "DROP OPERATOR FAMILY";
    case OBJECT_TYPE(CONVERSION): return "DROP CONVERSION";
    case OBJECT_TYPE(TSPARSER): return "DROP TEXT SEARCH PARSER";
    case OBJECT_TYPE(TSTEMPLATE): return "DROP TEXT SEARCH TEMPLATE";
    case OBJECT_TYPE(TSDICTIONARY): return "DROP TEXT SEARCH DICTIONARY";
    default: return NULL;
    }
}

static const char *tag_of(struct ddl *ddl, const PgQuery__Node *node)
{
    if (tag_of_idle_drop(node) != NULL) return tag_of_idle_drop(node);
    if (defines_collation(node)) return "CREATE COLLATION";
    if (large_object_statement_tag(node) != NULL) return large_object_statement_tag(node);
    if (publication_statement_tag(node) != NULL) return publication_statement_tag(node);
    if (subscription_statement_tag(node) != NULL) return subscription_statement_tag(node);
    if (event_trigger_statement_tag(node) != NULL) return event_trigger_statement_tag(node);
    if (operator_statement_tag(ddl, node) != NULL) return operator_statement_tag(ddl, node);
    if (policy_statement_tag(node) != NULL) return policy_statement_tag(node);
    if (routine_statement_tag(ddl, node) != NULL) return routine_statement_tag(ddl, node);
    if (statistics_statement_tag(node) != NULL) return statistics_statement_tag(node);
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_CALL_STMT: return "CALL";
    case PG_QUERY__NODE__NODE_UPDATE_STMT: return "UPDATE";
    case PG_QUERY__NODE__NODE_CREATE_STMT: return "CREATE TABLE";
    case PG_QUERY__NODE__NODE_CREATE_TABLE_AS_STMT:
        return node->create_table_as_stmt->objtype == OBJECT_TYPE(MATVIEW) ? "CREATE MATERIALIZED VIEW"
                                                                           : "CREATE TABLE AS";
    case PG_QUERY__NODE__NODE_REFRESH_MAT_VIEW_STMT: return "REFRESH MATERIALIZED VIEW";
    case PG_QUERY__NODE__NODE_SELECT_STMT: return "SELECT INTO";
    case PG_QUERY__NODE__NODE_INDEX_STMT: return "CREATE INDEX";
    case PG_QUERY__NODE__NODE_REINDEX_STMT: return "REINDEX";
    case PG_QUERY__NODE__NODE_VIEW_STMT: return "CREATE VIEW";
    case PG_QUERY__NODE__NODE_CREATE_SEQ_STMT: return "CREATE SEQUENCE";
    case PG_QUERY__NODE__NODE_ALTER_SEQ_STMT: return "ALTER SEQUENCE";
    case PG_QUERY__NODE__NODE_CREATE_SCHEMA_STMT: return "CREATE SCHEMA";
    case PG_QUERY__NODE__NODE_CREATE_DOMAIN_STMT: return "CREATE DOMAIN";
    case PG_QUERY__NODE__NODE_ALTER_DOMAIN_STMT: return "ALTER DOMAIN";
    case PG_QUERY__NODE__NODE_COMPOSITE_TYPE_STMT:
    case PG_QUERY__NODE__NODE_CREATE_RANGE_STMT:
    case PG_QUERY__NODE__NODE_CREATE_ENUM_STMT: return "CREATE TYPE";
    case PG_QUERY__NODE__NODE_ALTER_ENUM_STMT: return "ALTER TYPE";
    case PG_QUERY__NODE__NODE_CREATE_EXTENSION_STMT: return "CREATE EXTENSION";
    case PG_QUERY__NODE__NODE_ALTER_EXTENSION_CONTENTS_STMT:
    case PG_QUERY__NODE__NODE_ALTER_EXTENSION_STMT: return "ALTER EXTENSION";
    case PG_QUERY__NODE__NODE_CREATEDB_STMT: return "CREATE DATABASE";
    case PG_QUERY__NODE__NODE_ALTER_DATABASE_STMT: return "ALTER DATABASE";
    case PG_QUERY__NODE__NODE_DROPDB_STMT: return "DROP DATABASE";
    case PG_QUERY__NODE__NODE_TRUNCATE_STMT: return "TRUNCATE TABLE";
    case PG_QUERY__NODE__NODE_COMMENT_STMT: return "COMMENT";
    case PG_QUERY__NODE__NODE_CLUSTER_STMT: return "CLUSTER";
    case PG_QUERY__NODE__NODE_REASSIGN_OWNED_STMT: return "REASSIGN OWNED";
    case PG_QUERY__NODE__NODE_DROP_OWNED_STMT: return "DROP OWNED";
    case PG_QUERY__NODE__NODE_DROP_STMT: return tag_for(ddl, "DROP", node->drop_stmt->remove_type);
    case PG_QUERY__NODE__NODE_ALTER_TABLE_STMT: return tag_for(ddl, "ALTER", node->alter_table_stmt->objtype);
    case PG_QUERY__NODE__NODE_RENAME_STMT:
        return tag_for(ddl, "ALTER",
                       node->rename_stmt->relation_type == OBJECT_TYPE(VIEW) ? OBJECT_TYPE(VIEW)
                                                                             : node->rename_stmt->rename_type);
    case PG_QUERY__NODE__NODE_ALTER_OBJECT_SCHEMA_STMT:
        return tag_for(ddl, "ALTER", node->alter_object_schema_stmt->object_type);
    case PG_QUERY__NODE__NODE_ALTER_OWNER_STMT: return tag_for(ddl, "ALTER", node->alter_owner_stmt->object_type);
    default: return unsupported_statement(ddl, node);
    }
}

const char *ddl_statement_tag(struct sql_txn *txn, const PgQuery__Node *node)
{
    struct sql_error ignored;
    struct ddl ddl = ddl_begin(txn, &ignored);
    return tag_of(&ddl, node);
}

static bool run_alter_sequence(struct ddl *ddl, const PgQuery__AlterSeqStmt *node)
{
    const struct relation *sequence;
    return ddl_find(ddl, node->sequence, OBJECT_SEQUENCE, node->missing_ok, &sequence) &&
           (sequence == NULL || alter_sequence(ddl, sequence->oid, node->options, node->n_options));
}

/* Only the procedures that query_handles leaves out come here. */
static bool run_call(struct ddl *ddl, const PgQuery__FuncCall *call)
{
    return ddl_check_administrator(ddl) &&
           (strcmp(string_of(call->funcname[1]), "undo") == 0 ? undo_run : replace_view_run)(ddl, call);
}

static bool dispatch(struct ddl *ddl, PgQuery__Node *node)
{
    if (tag_of_idle_drop(node) != NULL) return true;
    if (NODE_IS(node, ALTER_OWNER_STMT) && !ddl_check_new_owner(ddl, node->alter_owner_stmt->newowner)) return false;
    if (defines_collation(node)) return create_collation(ddl, node->define_stmt);
    if (large_object_statement_tag(node) != NULL) return large_object_statement_run(ddl, node);
    if (publication_statement_tag(node) != NULL)
        return ddl_check_administrator(ddl) && publication_statement_run(ddl, node);
    if (subscription_statement_tag(node) != NULL) return subscription_statement_run(ddl, node);
    if (event_trigger_statement_tag(node) != NULL) return event_trigger_statement_run(ddl, node);
    if (operator_statement_tag(ddl, node) != NULL) return operator_statement_run(ddl, node);
    if (ageing_policy_handles(ddl, node)) return ageing_policy_run(ddl, node);
    if (policy_statement_tag(node) != NULL) return policy_statement_run(ddl, node);
    if (routine_statement_tag(ddl, node) != NULL) return routine_statement_run(ddl, node);
    if (statistics_statement_tag(node) != NULL) return statistics_statement_run(ddl, node);
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_CREATE_STMT: return create_table(ddl, node->create_stmt);
    case PG_QUERY__NODE__NODE_CREATE_TABLE_AS_STMT:
    case PG_QUERY__NODE__NODE_SELECT_STMT: return create_table_as(ddl, node);
    case PG_QUERY__NODE__NODE_REFRESH_MAT_VIEW_STMT: return refresh_materialized_view(ddl, node->refresh_mat_view_stmt);
    case PG_QUERY__NODE__NODE_INDEX_STMT: return create_index(ddl, node->index_stmt);
    case PG_QUERY__NODE__NODE_REINDEX_STMT: return reindex(ddl, node->reindex_stmt);
    case PG_QUERY__NODE__NODE_VIEW_STMT: return create_view(ddl, node->view_stmt);
    case PG_QUERY__NODE__NODE_CREATE_SEQ_STMT: return create_sequence(ddl, node->create_seq_stmt);
    case PG_QUERY__NODE__NODE_ALTER_SEQ_STMT: return run_alter_sequence(ddl, node->alter_seq_stmt);
    case PG_QUERY__NODE__NODE_CREATE_SCHEMA_STMT: return create_schema(ddl, node->create_schema_stmt);
    case PG_QUERY__NODE__NODE_CREATE_DOMAIN_STMT: return create_domain(ddl, node->create_domain_stmt);
    case PG_QUERY__NODE__NODE_ALTER_DOMAIN_STMT: return alter_domain(ddl, node->alter_domain_stmt);
    case PG_QUERY__NODE__NODE_COMPOSITE_TYPE_STMT: return create_composite(ddl, node->composite_type_stmt);
    case PG_QUERY__NODE__NODE_CREATE_RANGE_STMT: return create_range_type(ddl, node->create_range_stmt);
    case PG_QUERY__NODE__NODE_CREATE_ENUM_STMT: return create_enum(ddl, node->create_enum_stmt);
    case PG_QUERY__NODE__NODE_ALTER_ENUM_STMT: return alter_enum(ddl, node->alter_enum_stmt);
    case PG_QUERY__NODE__NODE_CREATE_EXTENSION_STMT: return create_extension(ddl, node->create_extension_stmt);
    case PG_QUERY__NODE__NODE_ALTER_EXTENSION_STMT: return update_extension(ddl, node->alter_extension_stmt);
    case PG_QUERY__NODE__NODE_ALTER_EXTENSION_CONTENTS_STMT:
        return change_extension_members(ddl, node->alter_extension_contents_stmt);
    case PG_QUERY__NODE__NODE_CREATEDB_STMT: return create_database(ddl, node->createdb_stmt);
    case PG_QUERY__NODE__NODE_ALTER_DATABASE_STMT: return database_home_alter(ddl, node->alter_database_stmt);
    case PG_QUERY__NODE__NODE_DROPDB_STMT: return drop_database(ddl, node->dropdb_stmt);
    case PG_QUERY__NODE__NODE_CALL_STMT: return run_call(ddl, node->call_stmt->funccall);
    case PG_QUERY__NODE__NODE_UPDATE_STMT: return invalidate_constraints(ddl, node->update_stmt);
    case PG_QUERY__NODE__NODE_TRUNCATE_STMT: return truncate_tables(ddl, node->truncate_stmt);
    case PG_QUERY__NODE__NODE_COMMENT_STMT: return comment_on(ddl, node->comment_stmt);
    case PG_QUERY__NODE__NODE_CLUSTER_STMT: return tuning_cluster(ddl, node->cluster_stmt);
    case PG_QUERY__NODE__NODE_DROP_STMT: return drop_objects(ddl, node->drop_stmt);
    case PG_QUERY__NODE__NODE_ALTER_TABLE_STMT: return alter_table(ddl, node->alter_table_stmt);
    case PG_QUERY__NODE__NODE_RENAME_STMT: return rename_object(ddl, node->rename_stmt);
    case PG_QUERY__NODE__NODE_ALTER_OBJECT_SCHEMA_STMT: return move_to_schema(ddl, node->alter_object_schema_stmt);
    case PG_QUERY__NODE__NODE_REASSIGN_OWNED_STMT: return reassign_owned(ddl, node->reassign_owned_stmt);
    case PG_QUERY__NODE__NODE_DROP_OWNED_STMT: return drop_owned(ddl, node->drop_owned_stmt);
    default: return alter_owner(ddl, node->alter_owner_stmt);
    }
}

/* These options come last, when the table has its rows and its indexes. */
static bool finish_new_table(struct ddl *ddl, const PgQuery__Node *node)
{
    const PgQuery__IntoClause *into = NODE_IS(node, CREATE_TABLE_AS_STMT) ? node->create_table_as_stmt->into : NULL;
    if (ddl->empty_table == 0 || (into == NULL && !NODE_IS(node, CREATE_STMT))) return true;
    PgQuery__Node *const *options = into != NULL ? into->options : node->create_stmt->options;
    size_t count = into != NULL ? into->n_options : node->create_stmt->n_options;
    uint32_t oid = ddl->empty_table;
    if (!table_apply_cache_option(ddl, oid, options, count, false)) return false;
    if (into != NULL && ageing_is_asked(options, count)) {
        ddl->empty_table = 0; /* an index has to find its rows */
        if (!storage_finish_statement(ddl->txn, ddl->err)) return false;
    }
    return ageing_apply_options(ddl, oid, options, count, false);
}

/* These run a query or a script for the current user. All other DDL is maintenance (catalog/roles/effective_role.h). */
static bool runs_own_statements(const PgQuery__Node *node)
{
    return NODE_IS(node, CREATE_TABLE_AS_STMT) || NODE_IS(node, SELECT_STMT) || NODE_IS(node, CREATE_EXTENSION_STMT) ||
           NODE_IS(node, ALTER_EXTENSION_STMT) || NODE_IS(node, UPDATE_STMT);
}

static bool only_describes(const PgQuery__Node *node)
{
    return NODE_IS(node, COMMENT_STMT) || NODE_IS(node, CREATE_STATS_STMT) || NODE_IS(node, ALTER_STATS_STMT);
}

bool ddl_run(struct sql_txn *txn, PgQuery__Node *node, char *out_tag, struct sql_error *err)
{
    struct ddl ddl = ddl_begin(txn, err);
    const char *tag = tag_of(&ddl, node);
    if (tag == NULL || !sql_txn_check_writable(txn, tag, err) || !privileges_check_current_role(txn, err)) return false;
    ddl.tag = out_tag;
    ddl.drops = NODE_IS(node, DROP_STMT);
    ddl.unchecked = true;
    ddl.beside_writers = only_describes(node);
    txn->run->ddl_reach = ddl_reach_of(node);
    snprintf(out_tag, COMMAND_TAG_BYTES, "%s", tag);
    bool ok = (txn->run->fresh && !database_is_cut_off(txn->database)) || catalog_refresh(txn, err);
    struct catalog_mark began = catalog_mark(txn);
    struct schema_view *before = ok ? schema_view_ref(txn->names.view) : NULL;
    bool maintained = txn->identity.rules.maintains;
    txn->identity.rules.maintains = !runs_own_statements(node);
    ok = ok && dispatch(&ddl, node) && drop_incomplete_extensions(&ddl) && finish_new_table(&ddl, node) &&
         ageing_finish_statement(&ddl, began) && prove_changes(&ddl) && regions_finish_statement(&ddl, before, began);
    txn->identity.rules.maintains = maintained;
    schema_view_unref(before);
    ddl_end(&ddl);
    return ok;
}

bool ddl_run_step(struct sql_txn *txn, bool (*step)(struct ddl *ddl, void *ctx), void *ctx, struct sql_error *err)
{
    struct ddl ddl = ddl_begin(txn, err);
    struct sql_run before = *txn->run;
    bool maintained = txn->identity.rules.maintains;
    txn->catalog.runs_queries = txn->identity.rules.maintains = txn->run->is_concurrent = true;
    txn->run->ddl_reach = DDL_STOPS_LOCKERS;
    bool ok = catalog_refresh(txn, err) && step(&ddl, ctx) && prove_changes(&ddl);
    txn->identity.rules.maintains = maintained;
    txn->run->is_concurrent = before.is_concurrent;
    txn->run->ddl_reach = before.ddl_reach;
    ddl_end(&ddl);
    return ok;
}
