/* objects.c - schemas, views, enums, databases and comments.
 * SPDX-License-Identifier: Apache-2.0 */
#include <strings.h>

#include "sql/bind/stored/stored_query.h"
#include "sql/branch/branch.h"
#include "sql/catalog/databases/database_comment.h"
#include "sql/catalog/roles/connect_grants.h"
#include "sql/catalog/roles/database_owner.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/ddl/extensions/extension.h"
#include "sql/ddl/placement/database_home.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/rights/policy.h"
#include "sql/ddl/types/collation.h"
#include "sql/ddl/types/types.h"

/* The statements that CREATE SCHEMA can hold, in the order in which they run. */
enum element_rank { RANK_SEQUENCE, RANK_TABLE, RANK_VIEW, RANK_INDEX, RANK_TRIGGER, RANK_GRANT };

static enum element_rank rank_of(const PgQuery__Node *node, PgQuery__RangeVar **out_name)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_CREATE_SEQ_STMT: *out_name = node->create_seq_stmt->sequence; return RANK_SEQUENCE;
    case PG_QUERY__NODE__NODE_CREATE_STMT: *out_name = node->create_stmt->relation; return RANK_TABLE;
    case PG_QUERY__NODE__NODE_VIEW_STMT: *out_name = node->view_stmt->view; return RANK_VIEW;
    case PG_QUERY__NODE__NODE_INDEX_STMT: *out_name = node->index_stmt->relation; return RANK_INDEX;
    case PG_QUERY__NODE__NODE_CREATE_TRIG_STMT: *out_name = node->create_trig_stmt->relation; return RANK_TRIGGER;
    default: return RANK_GRANT;
    }
}

static bool create_element(struct ddl *ddl, char *schema, PgQuery__Node *node, enum element_rank now)
{
    PgQuery__RangeVar *name;
    enum element_rank rank = rank_of(node, &name);
    char tag[COMMAND_TAG_BYTES];
    if (rank == RANK_GRANT) return sql_unsupported(ddl->err, "GRANT within CREATE SCHEMA");
    char *written = name->schemaname;
    if (*written != 0 && strcmp(written, schema) != 0)
        return sql_fail(ddl->err, "42P15", "CREATE specifies a schema (%s) different from the one being created (%s)",
                        written, schema);
    name->schemaname = schema;
    bool ok = rank != now || ddl_run(ddl->txn, node, tag, ddl->err);
    name->schemaname = written;
    return ok;
}

/* While they run, the new schema is the first of the path. */
static bool create_elements(struct ddl *ddl, const char *schema, const PgQuery__CreateSchemaStmt *node)
{
    struct sql_settings *settings = ddl->txn->settings;
    size_t undo_count = settings->undo_count;
    const char *quoted = ddl_qualified(ddl, schema, NULL);
    const char *path = arena_printf(ddl->arena, "%.*s, %s", (int)strlen(quoted) - 1, quoted, settings->search_path);
    bool ok = sql_settings_set(settings, "search_path", path, SETTING_LOCAL, ddl->err);
    for (enum element_rank rank = RANK_SEQUENCE; rank < RANK_GRANT; rank++)
        for (size_t i = 0; ok && i < node->n_schema_elts; i++)
            ok = create_element(ddl, arena_strdup(ddl->arena, schema), node->schema_elts[i], rank);
    sql_settings_roll_back(settings, undo_count);
    return ok;
}

/* The owner of a new schema also gets what was created with it. A sequence of a column follows its table. */
static bool authorize_schema(struct ddl *ddl, uint32_t oid, const PgQuery__RoleSpec *role)
{
    size_t count;
    const struct relation *const *members = schema_linked(&ddl->txn->names, ddl->arena, link_of_id(LINK_NAMESPACE, oid),
                                                          &count);
    if (!object_change_owner(ddl, oid, role)) return false;
    for (size_t i = 0; i < count; i++)
        if (members[i]->namespace_oid == oid && members[i]->sequence.owner_oid == 0 &&
            !object_change_owner(ddl, members[i]->oid, role))
            return false;
    return true;
}

bool create_schema(struct ddl *ddl, const PgQuery__CreateSchemaStmt *node)
{
    const char *name = *node->schemaname != 0 ? node->schemaname : ddl_role_name(ddl->txn, node->authrole);
    if (!ddl_check_in_database(ddl, MAY_CREATE)) return false;
    if (strncmp(name, "pg_", 3) == 0) {
        sql_error_set(ddl->err, "42939", "unacceptable schema name \"%s\"", name);
        return sql_detail(ddl->err, "The prefix \"pg_\" is reserved for system schemas.");
    }
    if (node->if_not_exists && ddl_already_there(ddl, 0, name)) return true;
    if (schema_find_namespace(&ddl->txn->names, name) != 0)
        return sql_fail(ddl->err, "42P06", "schema \"%s\" already exists", name);
    struct relation *namespace = ddl_new(ddl, OBJECT_NAMESPACE, 0, name);
    return namespace != NULL && ddl_store(ddl, namespace) &&
           (node->n_schema_elts == 0 || create_elements(ddl, name, node)) &&
           (node->authrole == NULL || authorize_schema(ddl, namespace->oid, node->authrole));
}

/* ---- views ---- */

static bool set_view_columns(struct ddl *ddl, struct relation *view, const PgQuery__ViewStmt *node,
                             const struct query_description *description)
{
    if (node->n_aliases > description->column_count)
        return sql_fail(ddl->err, "42601", "CREATE VIEW specifies more column names than columns");
    if (description->column_count < view->column_count)
        return sql_fail(ddl->err, "42P16", "cannot drop columns from view");
    for (size_t i = 0; i < description->column_count; i++) {
        const struct query_column *column = &description->columns[i];
        const char *name = i < node->n_aliases ? string_of(node->aliases[i]) : column->name;
        if (i >= view->column_count &&
            (!views_follow_column(ddl, view, i, name) ||
             !column_take_collation(ddl, column_append(ddl, view, name, column->type, column->typmod),
                                    column->collation)))
            return false;
        const struct column *kept = &view->columns[i];
        if (strcmp(kept->name, name) != 0)
            return sql_fail(ddl->err, "42P16", "cannot change name of view column \"%s\" to \"%s\"", kept->name, name);
        if (type_is_composite(column->type) && kept->type == TYPE_RECORD) /* as an earlier version stored a whole row */
            view->columns[i].type = column->type;
        if (column->type != TYPE_UNKNOWN && (kept->type != column->type || kept->typmod != column->typmod))
            return sql_fail(ddl->err, "42P16", "cannot change data type of view column \"%s\"", name);
        uint32_t collation = kept->collation;
        if (!column_take_collation(ddl, &view->columns[i], column->collation)) return false;
        if (collation != 0 && kept->collation != collation)
            return sql_fail(ddl->err, "42P16", "cannot change collation of view column \"%s\"", name);
    }
    return true;
}

bool view_set_dependencies(struct ddl *ddl, struct relation *view, const struct query_description *description)
{
    view->depends_on_count = 0;
    for (size_t i = 0; i < description->dependency_count; i++) {
        const struct relation *used = description->dependencies[i].relation;
        if (used->oid == view->oid)
            return sql_fail(ddl->err, "42P17", "infinite recursion detected in rules for relation \"%s\"", view->name);
        if (!description->dependencies[i].direct || used->cache == NULL) continue;
        if (!privileges_check_schema_of(ddl->txn, used, ddl->err) ||
            !catalog_lock(ddl->txn, used, DATA_SHARE, ddl->err))
            return false;
        uint32_t *added = OBJECT_APPEND(view, view->depends_on, view->depends_on_count);
        *added = used->oid;
    }
    return true;
}

/* An earlier release has derived other domains for some expressions. So the new columns are compared with those that the old query
 * has today. */
static bool renew_domains(struct ddl *ddl, struct relation *view, const struct query_description *wanted)
{
    bool differs = false;
    for (size_t i = 0; i < MIN(view->column_count, wanted->column_count); i++) {
        int32_t kept = view->columns[i].typmod, given = wanted->columns[i].typmod;
        differs |= kept != given && (modifier_is_domain(kept) || modifier_is_domain(given));
    }
    PgQuery__ParseResult *tree;
    struct query *query;
    if (!differs) return true;
    if (!sql_parse(bytes_str(view->view_sql), ddl->arena, &tree, ddl->err) ||
        !query_prepare(ddl->txn, tree->stmts[0]->stmt, &STORED_QUERY_DESCRIBED, &query, ddl->err))
        return false;
    const struct query_description *today = query_describe(query);
    for (size_t i = 0; i < MIN(view->column_count, today->column_count); i++)
        if (view->columns[i].type == today->columns[i].type) view->columns[i].typmod = today->columns[i].typmod;
    query_unref(query);
    return true;
}

static bool define_view(struct ddl *ddl, const PgQuery__ViewStmt *node, const struct query_description *description,
                        const char *text)
{
    PgQuery__RangeVar name = *node->view;
    uint32_t namespace_oid;
    if (description->writes) return sql_unsupported(ddl->err, "a view that changes or locks rows");
    for (size_t i = 0; i < description->dependency_count; i++)
        if (description->dependencies[i].relation->temporary) name.relpersistence = "t";
    if (!ddl_creation_namespace(ddl, &name, &namespace_oid)) return false;
    const struct relation *old = node->replace ? schema_view_find(ddl->txn->names.view, namespace_oid, name.relname)
                                               : NULL;
    if (old != NULL && old->kind != OBJECT_VIEW)
        return sql_fail(ddl->err, "42809", "\"%s\" is not a view", name.relname);
    if (!ddl_check_owner(ddl, old) || (old != NULL && !extension_may_reuse(ddl, old))) return false;
    struct relation *view = old != NULL ? ddl_edit(ddl, old->oid)
                                        : ddl_new(ddl, OBJECT_VIEW, namespace_oid, name.relname);
    if (view == NULL || !renew_domains(ddl, view, description)) return false;
    view->view_sql = object_text(view, text);
    view->view_options = node->with_check_option == PG_QUERY__VIEW_CHECK_OPTION__LOCAL_CHECK_OPTION ? VIEW_CHECK_LOCAL
                         : node->with_check_option == PG_QUERY__VIEW_CHECK_OPTION__CASCADED_CHECK_OPTION
                             ? VIEW_CHECK_CASCADED
                             : 0;
    return set_view_columns(ddl, view, node, description) &&
           view_apply_options(ddl, view, node->options, node->n_options, false) &&
           view_set_dependencies(ddl, view, description) && ddl_store(ddl, view);
}

bool create_view(struct ddl *ddl, const PgQuery__ViewStmt *node)
{
    if (!statement_is_query(node->query)) return sql_fail(ddl->err, "0A000", "views must not contain SELECT INTO");
    struct query *query;
    if (!query_prepare(ddl->txn, node->query, &(struct query_options){.no_parameters = true, .describe_only = true},
                       &query, ddl->err))
        return false;
    const char *text;
    bool ok = view_resolve(ddl, node->query, (struct resolve_options){0}, &text) &&
              define_view(ddl, node, query_describe(query), text);
    query_unref(query);
    return ok;
}

/* ---- enums ---- */

static bool find_label(const struct relation *object, const char *name, size_t *out)
{
    for (*out = 0; *out < object->label_count; ++*out)
        if (strcmp(object->labels[*out].name, name) == 0) return true;
    return false;
}

static bool check_new_label(struct ddl *ddl, const struct relation *object, const char *name)
{
    size_t at;
    if (strlen(name) > NAME_BYTES_MAX) return sql_fail(ddl->err, "42602", "invalid enum label \"%s\"", name);
    return !find_label(object, name, &at) || sql_fail(ddl->err, "42710", "enum label \"%s\" already exists", name);
}

/* Rows hold a label's `order`, so that of the others never changes. */
static bool insert_label(struct ddl *ddl, struct relation *object, size_t at, const char *name)
{
    size_t count = object->label_count;
    uint32_t oid;
    if (!check_new_label(ddl, object, name) || !catalog_new_oid(ddl->txn, &oid, ddl->err)) return false;
    if (count >= 10000) return sql_fail(ddl->err, "54000", "an enum can have at most 10000 labels");
    double order = count == 0 ? 1 : at == 0 ? object->labels[0].order - 1 : object->labels[at - 1].order + 1;
    if (at > 0 && at < count) {
        order = (object->labels[at - 1].order + object->labels[at].order) / 2;
        if (order <= object->labels[at - 1].order || order >= object->labels[at].order)
            return sql_fail(ddl->err, "54000", "too many labels were added at this place");
    }
    object->labels = object_grow(object, object->labels, count, sizeof *object->labels);
    object->label_oids = object_grow(object, object->label_oids, count, sizeof oid);
    memmove(object->labels + at + 1, object->labels + at, (count - at) * sizeof *object->labels);
    memmove(object->label_oids + at + 1, object->label_oids + at, (count - at) * sizeof oid);
    object->labels[at] = (struct enum_label){object_text(object, name), order};
    object->label_oids[at] = oid;
    object->label_count++;
    return true;
}

bool create_enum(struct ddl *ddl, const PgQuery__CreateEnumStmt *node)
{
    PgQuery__RangeVar name = ddl_name_of(node->type_name, node->n_type_name);
    uint32_t namespace_oid;
    if (!ddl_creation_namespace(ddl, &name, &namespace_oid)) return false;
    struct relation *object = ddl_new(ddl, OBJECT_ENUM, namespace_oid, name.relname);
    for (size_t i = 0; object != NULL && i < node->n_vals; i++)
        if (!insert_label(ddl, object, i, string_of(node->vals[i]))) return false;
    return object != NULL && ddl_store(ddl, object);
}

bool alter_enum(struct ddl *ddl, const PgQuery__AlterEnumStmt *node)
{
    const struct relation *found;
    if (!ddl_find_enum(ddl, ddl_name_of(node->type_name, node->n_type_name), false, &found)) return false;
    if (found->kind != OBJECT_ENUM) return sql_fail(ddl->err, "42809", "%s is not an enum", found->name);
    size_t at;
    if (node->skip_if_new_val_exists && find_label(found, node->new_val, &at)) {
        sql_txn_notice(ddl->txn, "NOTICE", "42710", "enum label \"%s\" already exists, skipping", node->new_val);
        return true;
    }
    struct relation *object = ddl_edit(ddl, found->oid);
    const char *existing = *node->old_val != 0 ? node->old_val : node->new_val_neighbor;
    if (object == NULL) return false;
    if (*existing != 0 && !find_label(object, existing, &at))
        return sql_fail(ddl->err, "22023", "\"%s\" is not an existing enum label", existing);
    if (*node->old_val == 0)
        return insert_label(ddl, object, *existing != 0 ? at + (node->new_val_is_after != 0) : object->label_count,
                            node->new_val) &&
               ddl_store(ddl, object);
    if (!check_new_label(ddl, object, node->new_val) || !catalog_refresh(ddl->txn, ddl->err)) return false;
    object->labels[at].name = object_text(object, node->new_val);
    return ddl_store(ddl, object) && texts_rename_label(ddl, found, object);
}

/* ---- databases ---- */

static bool check_database_option(struct ddl *ddl, const PgQuery__DefElem *option)
{
    static const struct {
        const char *name, *values[3];
    } accepted[] = {
        {"encoding", {"utf8", "utf-8", "unicode"}}, {"tablespace", {"pg_default"}}, {"connection_limit", {"-1"}}};
    const char *value = option_text(option, ddl->arena);
    if (value == NULL || strcmp(option->defname, "owner") == 0 || strcmp(option->defname, "template") == 0 ||
        is_locale_option(option->defname) || database_home_has_option(option->defname))
        return true;
    for (size_t i = 0; i < ARRAY_COUNT(accepted); i++)
        for (size_t k = 0; k < 3 && accepted[i].values[k] != NULL; k++)
            if (strcmp(accepted[i].name, option->defname) == 0 && strcasecmp(accepted[i].values[k], value) == 0)
                return true;
    return sql_fail(ddl->err, "0A000", "CREATE DATABASE with %s = %s is not supported", option->defname, value);
}

static bool make_database(struct ddl *ddl, const PgQuery__CreatedbStmt *node)
{
    const char *template = NULL;
    bool names_locale = false;
    for (size_t i = 0; i < node->n_options; i++) {
        const PgQuery__DefElem *option = node->options[i]->def_elem;
        if (!check_database_option(ddl, option)) return false;
        if (strcmp(option->defname, "template") == 0) template = option_text(option, ddl->arena);
        names_locale |= is_locale_option(option->defname);
    }
    if (template != NULL && strcmp(template, "template0") != 0 && strcmp(template, "template1") != 0)
        return (!names_locale || sql_unsupported(ddl->err, "a locale together with a template")) &&
               sql_txn_check_alone(ddl->txn, "CREATE DATABASE", ddl->err) &&
               database_check_owner(ddl->txn, template, ddl->err) &&
               database_check_new_name(ddl->txn, template, node->dbname, ddl->err) &&
               connect_grants_release(ddl->txn, node->dbname, NULL, ddl->err) &&
               database_create_like(ddl->txn, node->dbname, template, ddl->err);
    struct collation_definition locale;
    return sql_txn_check_alone(ddl->txn, "CREATE DATABASE", ddl->err) && read_database_locale(ddl, node, &locale) &&
           connect_grants_release(ddl->txn, node->dbname, NULL, ddl->err) &&
           database_create(ddl->txn, node->dbname, &locale, ddl->err);
}

bool create_database(struct ddl *ddl, const PgQuery__CreatedbStmt *node)
{
    struct database_home home;
    return database_home_read(ddl, node, &home) && make_database(ddl, node) &&
           database_home_apply(ddl, node->dbname, &home);
}

bool drop_database(struct ddl *ddl, const PgQuery__DropdbStmt *node)
{
    if (!sql_txn_check_alone(ddl->txn, "DROP DATABASE", ddl->err)) return false;
    if (database_drop(ddl->txn, node->dbname, ddl->err)) return true;
    if (!node->missing_ok || strcmp(ddl->err->sqlstate, "3D000") != 0) return false;
    sql_txn_notice(ddl->txn, "NOTICE", "00000", "database \"%s\" does not exist, skipping", node->dbname);
    return true;
}

/* ---- comments ---- */

bool find_commented(struct ddl *ddl, const PgQuery__CommentStmt *node, const struct relation **out,
                    const char **out_part)
{
    const PgQuery__Node *target = node->object;
    if (node->objtype == OBJECT_TYPE(SCHEMA)) {
        *out = schema_view_find(ddl->txn->names.view, 0, string_of(target));
        return *out != NULL || sql_fail(ddl->err, "3F000", "schema \"%s\" does not exist", string_of(target));
    }
    if (node->objtype == OBJECT_TYPE(EXTENSION)) return ddl_find_extension(ddl, string_of(target), false, out);
    if (node->objtype == OBJECT_TYPE(COLLATION)) return ddl_find_collation(ddl, target->list, false, out);
    if (node->objtype == OBJECT_TYPE(DOMCONSTRAINT)) {
        *out_part = string_of(target->list->items[1]);
        target = target->list->items[0];
    }
    if (node->objtype == OBJECT_TYPE(DOMAIN) || node->objtype == OBJECT_TYPE(DOMCONSTRAINT))
        return ddl_find_domain(ddl, ddl_name_of(target->type_name->names, target->type_name->n_names), false, out);
    if (node->objtype == OBJECT_TYPE(TYPE))
        return ddl_find_enum(ddl, ddl_name_of(target->type_name->names, target->type_name->n_names), false, out);
    bool part = node->objtype == OBJECT_TYPE(COLUMN) || node->objtype == OBJECT_TYPE(TABCONSTRAINT),
         index = node->objtype == OBJECT_TYPE(INDEX);
    enum object_kind kind = node->objtype == OBJECT_TYPE(TABLE)      ? OBJECT_TABLE
                            : node->objtype == OBJECT_TYPE(VIEW)     ? OBJECT_VIEW
                            : node->objtype == OBJECT_TYPE(MATVIEW)  ? OBJECT_MATERIALIZED_VIEW
                            : node->objtype == OBJECT_TYPE(SEQUENCE) ? OBJECT_SEQUENCE
                                                                     : 0;
    if (!part && !index && kind == 0) return sql_unsupported(ddl->err, "COMMENT on this kind of object");
    if (part && target->list->n_items < 2) return sql_fail(ddl->err, "42601", "column name must be qualified");
    PgQuery__RangeVar name = ddl_name_of(target->list->items, target->list->n_items - part);
    *out_part = string_of(target->list->items[target->list->n_items - 1]);
    if (!index) return ddl_find(ddl, &name, kind, false, out);
    return schema_find_index(&ddl->txn->names, name.schemaname, name.relname, out) != NULL ||
           sql_fail(ddl->err, "42P01", "relation \"%s\" does not exist", name.relname);
}

bool comment_on(struct ddl *ddl, const PgQuery__CommentStmt *node)
{
    const struct relation *found;
    const char *part = "";
    if (node->objtype == OBJECT_TYPE(EXTENSION) && strcmp(string_of(node->object), "plpgsql") == 0)
        return true; /* dumps of old servers set the comment that it has anyway */
    if (node->objtype == OBJECT_TYPE(DATABASE))
        return database_comment_write(ddl->txn, string_of(node->object), node->comment, ddl->err);
    if (!find_commented(ddl, node, &found, &part) || !ddl_check_owner(ddl, found)) return false;
    struct relation *object = ddl_edit(ddl, found->oid);
    if (object == NULL) return false;
    const char **comment = &object->comment;
    if (node->objtype == OBJECT_TYPE(COLUMN)) {
        int column;
        if (!ddl_find_column(ddl, object, part, &column)) return false;
        comment = &object->columns[column].comment;
    } else if (node->objtype == OBJECT_TYPE(TABCONSTRAINT) || node->objtype == OBJECT_TYPE(DOMCONSTRAINT)) {
        struct constraint *constraint;
        if (!constraint_require(ddl, object, part, &constraint)) return false;
        comment = &constraint->comment;
    }
    for (size_t i = 0; node->objtype == OBJECT_TYPE(INDEX) && i < object->index_count; i++)
        if (strcmp(object->indexes[i].name, part) == 0) comment = &object->indexes[i].comment;
    *comment = *node->comment != 0 ? object_text(object, node->comment) : NULL;
    return ddl_store(ddl, object);
}
