/* event_trigger_ddl.c - CREATE, ALTER and DROP EVENT TRIGGER, and which commands fire one.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/routines/event_trigger_ddl.h"

#include <ctype.h>

#include "scalar/value/added_types.h"
#include "sql/catalog/objects/event_trigger.h"
#include "sql/ddl/rights/owners.h"

/* ---- tags ---- */

/* Each item of the list ends with a comma. */
static bool is_listed(const char *list, const char *text)
{
    for (size_t length = strlen(text); *list != 0; list += strcspn(list, ",") + 1)
        if (strcspn(list, ",") == length && strncmp(list, text, length) == 0) return true;
    return false;
}

static bool defines_one_of(const char *kinds, const char *tag)
{
    static const char *const verbs[] = {"CREATE ", "ALTER ", "DROP "};
    for (size_t i = 0; i < ARRAY_COUNT(verbs); i++)
        if (strncmp(tag, verbs[i], strlen(verbs[i])) == 0) return is_listed(kinds, tag + strlen(verbs[i]));
    return false;
}

/* A filter may also name the commands of PostgreSQL that Cairn refuses. */
bool tag_fires_event_triggers(const char *tag)
{
    return is_listed("ALTER DEFAULT PRIVILEGES,ALTER LARGE OBJECT,COMMENT,CREATE TABLE AS,DROP OWNED,GRANT,"
                     "IMPORT FOREIGN SCHEMA,REFRESH MATERIALIZED VIEW,REVOKE,SECURITY LABEL,SELECT INTO,",
                     tag) ||
           defines_one_of(
               "ACCESS METHOD,AGGREGATE,CAST,COLLATION,CONSTRAINT,CONVERSION,DOMAIN,EXTENSION,"
               "FOREIGN DATA WRAPPER,FOREIGN TABLE,FUNCTION,INDEX,LANGUAGE,MATERIALIZED VIEW,OPERATOR,"
               "OPERATOR CLASS,OPERATOR FAMILY,POLICY,PROCEDURE,PUBLICATION,ROUTINE,RULE,SCHEMA,SEQUENCE,SERVER,"
               "STATISTICS,SUBSCRIPTION,TABLE,TEXT SEARCH CONFIGURATION,TEXT SEARCH DICTIONARY,"
               "TEXT SEARCH PARSER,TEXT SEARCH TEMPLATE,TRANSFORM,TRIGGER,TYPE,USER MAPPING,VIEW,",
               tag);
}

static bool check_tag(struct ddl *ddl, const char *tag)
{
    if (tag_fires_event_triggers(tag)) return true;
    if (defines_one_of("DATABASE,EVENT TRIGGER,ROLE,TABLESPACE,", tag) ||
        is_listed("ALTER SYSTEM,ANALYZE,CALL,CLUSTER,COPY,DELETE,DO,GRANT ROLE,INSERT,MERGE,REASSIGN OWNED,REINDEX,"
                  "REVOKE ROLE,SELECT,TRUNCATE TABLE,UPDATE,VACUUM,",
                  tag))
        return sql_fail(ddl->err, "0A000", "event triggers are not supported for %s", tag);
    return sql_fail(ddl->err, "42601", "filter value \"%s\" not recognized for filter variable \"tag\"", tag);
}

static bool read_filter(struct ddl *ddl, struct relation *object, const PgQuery__DefElem *filter)
{
    struct event_trigger *trigger = object->event_trigger;
    if (strcmp(filter->defname, "tag") != 0)
        return sql_fail(ddl->err, "42601", "unrecognized filter variable \"%s\"", filter->defname);
    if (trigger->tag_count != 0) return sql_fail(ddl->err, "42601", "filter variable \"tag\" specified more than once");
    trigger->tags = ARENA_ARRAY(object_arena(object), const char *, filter->arg->list->n_items);
    for (size_t i = 0; i < filter->arg->list->n_items; i++) {
        char *tag = arena_strdup(object_arena(object), string_of(filter->arg->list->items[i]));
        for (char *c = tag; *c != 0; c++) *c = (char)toupper((unsigned char)*c);
        if (!check_tag(ddl, tag) || !sql_txn_poll(ddl->txn, ddl->err)) return false;
        trigger->tags[trigger->tag_count++] = tag;
    }
    return true;
}

/* ---- statements ---- */

static const struct relation *find(struct ddl *ddl, const char *name)
{
    return schema_view_find(ddl->txn->names.view, OID_NAMESPACE_EVENT_TRIGGERS, name);
}

static bool check_name_is_free(struct ddl *ddl, const char *name)
{
    return find(ddl, name) == NULL || sql_fail(ddl->err, "42710", "event trigger \"%s\" already exists", name);
}

static bool check_superuser(struct ddl *ddl)
{
    return privileges_check_cluster(ddl->txn, MAY_ADMINISTER, ddl->err) && ddl_check_administrator(ddl);
}

static struct relation *edit(struct ddl *ddl, const char *name)
{
    const struct relation *found = find(ddl, name);
    if (found == NULL) sql_error_set(ddl->err, "42704", "event trigger \"%s\" does not exist", name);
    return found != NULL && check_superuser(ddl) ? ddl_edit(ddl, found->oid) : NULL;
}

static bool set_function(struct ddl *ddl, struct relation *object, PgQuery__RangeVar name)
{
    const struct relation *function = schema_find_routine(
        &ddl->txn->names, ddl->arena, *name.schemaname != 0 ? name.schemaname : NULL, name.relname, (uint32_t[]){0}, 0);
    if (function == NULL) return sql_fail(ddl->err, "42883", "function %s() does not exist", name.relname);
    if (function->routine->result != TYPE_EVENT_TRIGGER)
        return sql_fail(ddl->err, "42P17", "function %s must return type event_trigger", name.relname);
    if (function->temporary) return sql_unsupported(ddl->err, "an event trigger with a temporary function");
    *OBJECT_APPEND(object, object->depends_on, object->depends_on_count) = function->oid;
    return catalog_lock(ddl->txn, function, DATA_KEY_SHARE, ddl->err);
}

static bool create(struct ddl *ddl, const PgQuery__CreateEventTrigStmt *node)
{
    enum ddl_event event = 0;
    if (!check_superuser(ddl)) return false;
    if (strcmp(node->eventname, "table_rewrite") == 0 || strcmp(node->eventname, "login") == 0)
        return sql_fail(ddl->err, "0A000", "the event %s is not supported", node->eventname);
    while (event < DDL_EVENT_COUNT && strcmp(node->eventname, ddl_event_name(event)) != 0) event++;
    if (event == DDL_EVENT_COUNT) return sql_fail(ddl->err, "42601", "unrecognized event name \"%s\"", node->eventname);
    struct relation *object = ddl_new(ddl, OBJECT_EVENT_TRIGGER, OID_NAMESPACE_EVENT_TRIGGERS, node->trigname);
    if (object == NULL) return false;
    object->event_trigger = ARENA_NEW(object_arena(object), struct event_trigger);
    *object->event_trigger = (struct event_trigger){event, TRIGGER_ON_ORIGIN};
    for (size_t i = 0; i < node->n_whenclause; i++)
        if (!read_filter(ddl, object, node->whenclause[i]->def_elem)) return false;
    return check_name_is_free(ddl, node->trigname) &&
           set_function(ddl, object, ddl_name_of(node->funcname, node->n_funcname)) && ddl_store(ddl, object);
}

static bool drop(struct ddl *ddl, const PgQuery__DropStmt *node)
{
    for (size_t i = 0; i < node->n_objects; i++) {
        const char *name = string_of(node->objects[i]);
        if (node->missing_ok && find(ddl, name) == NULL) {
            sql_txn_notice(ddl->txn, "NOTICE", "00000", "event trigger \"%s\" does not exist, skipping", name);
            continue;
        }
        const struct relation *object = edit(ddl, name);
        if (object == NULL || !drop_object(ddl, object->oid)) return false;
    }
    return true;
}

static bool change_owner(struct ddl *ddl, const PgQuery__AlterOwnerStmt *node)
{
    const struct relation *object = edit(ddl, string_of(node->object));
    const char *owner = ddl_role_name(ddl->txn, node->newowner);
    if (object == NULL) return false;
    if (privileges_role_id(ddl->txn, owner) != 0 && !privileges_role_administers(ddl->txn, owner))
        return sql_fail(ddl->err, "42501", "permission denied: the owner of an event trigger must be a superuser");
    return object_change_owner(ddl, object->oid, node->newowner);
}

const char *event_trigger_statement_tag(const PgQuery__Node *node)
{
    const PgQuery__ObjectType type = OBJECT_TYPE(EVENT_TRIGGER);
    if (NODE_IS(node, CREATE_EVENT_TRIG_STMT)) return "CREATE EVENT TRIGGER";
    if (NODE_IS(node, DROP_STMT) && node->drop_stmt->remove_type == type) return "DROP EVENT TRIGGER";
    if (NODE_IS(node, COMMENT_STMT) && node->comment_stmt->objtype == type) return "COMMENT";
    bool alters = NODE_IS(node, ALTER_EVENT_TRIG_STMT) ||
                  (NODE_IS(node, RENAME_STMT) && node->rename_stmt->rename_type == type) ||
                  (NODE_IS(node, ALTER_OWNER_STMT) && node->alter_owner_stmt->object_type == type);
    return alters ? "ALTER EVENT TRIGGER" : NULL;
}

bool event_trigger_statement_run(struct ddl *ddl, const PgQuery__Node *node)
{
    struct relation *object;
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_CREATE_EVENT_TRIG_STMT: return create(ddl, node->create_event_trig_stmt);
    case PG_QUERY__NODE__NODE_DROP_STMT: return drop(ddl, node->drop_stmt);
    case PG_QUERY__NODE__NODE_ALTER_OWNER_STMT: return change_owner(ddl, node->alter_owner_stmt);
    case PG_QUERY__NODE__NODE_RENAME_STMT:
        object = edit(ddl, string_of(node->rename_stmt->object));
        if (object == NULL || !check_name_is_free(ddl, node->rename_stmt->newname)) return false;
        object->name = object_text(object, node->rename_stmt->newname);
        break;
    case PG_QUERY__NODE__NODE_COMMENT_STMT:
        object = edit(ddl, string_of(node->comment_stmt->object));
        if (object == NULL) return false;
        object->comment = *node->comment_stmt->comment != 0 ? object_text(object, node->comment_stmt->comment) : NULL;
        break;
    default:
        object = edit(ddl, node->alter_event_trig_stmt->trigname);
        if (object == NULL) return false;
        object->event_trigger->state = (enum trigger_state)node->alter_event_trig_stmt->tgenabled[0];
    }
    return ddl_store(ddl, object);
}
