/* publication_ddl.c - the statements on publications, and REPLICA IDENTITY.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/replication/publication_ddl.h"

#include <strings.h>

#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/replication/publication.h"
#include "sql/ddl/stored_text.h"
#include "sql/ddl/tables/inheritance_ddl.h"

#define MEMBER_TYPE(kind) PG_QUERY__PUBLICATION_OBJ_SPEC_TYPE__PUBLICATIONOBJ_##kind
#define ACTION(kind)      PG_QUERY__ALTER_PUBLICATION_ACTION__AP_##kind##Objects

/* ---- options ---- */

static bool read_actions(struct ddl *ddl, const char *list, unsigned *out)
{
    static const char *const names[] = {"insert", "update", "delete", "truncate"};
    *out = 0;
    for (list += strspn(list, " "); *list != 0; list += strspn(list, " ")) {
        size_t length = strcspn(list, ", "), i = 0;
        while (i < ARRAY_COUNT(names) && (strlen(names[i]) != length || strncasecmp(list, names[i], length) != 0)) i++;
        if (i == ARRAY_COUNT(names))
            return sql_fail(ddl->err, "42601", "unrecognized value for publication option \"publish\": \"%.*s\"",
                            (int)MIN(length, (size_t)NAME_BYTES_MAX), list);
        *out |= 1u << i;
        list += length;
        list += strspn(list, " ");
        list += *list == ',';
    }
    return true;
}

static bool apply_options(struct ddl *ddl, struct published *published, PgQuery__Node *const *options, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const PgQuery__DefElem *option = options[i]->def_elem;
        for (size_t k = 0; k < i; k++)
            if (strcmp(options[k]->def_elem->defname, option->defname) == 0)
                return sql_fail(ddl->err, "42601", "conflicting or redundant options");
        if (strcmp(option->defname, "publish_via_partition_root") == 0) {
            if (!option_bool(option, ddl->arena, &published->via_root, ddl->err)) return false;
            continue;
        }
        if (strcmp(option->defname, "publish") != 0)
            return sql_fail(ddl->err, "42601", "unrecognized publication parameter: \"%s\"", option->defname);
        const char *list = option_text(option, ddl->arena);
        if (list == NULL) return sql_fail(ddl->err, "42601", "publish requires a parameter");
        if (!read_actions(ddl, list, &published->actions)) return false;
    }
    return true;
}

/* ---- row filters and column lists ---- */

static struct column_numbers numbers_of(struct relation *owner, const struct relation *table, const bool *chosen)
{
    struct column_numbers numbers = {ARENA_ARRAY(object_arena(owner), int16_t, table->column_count + 1)};
    for (size_t i = 0; i < table->column_count; i++)
        if (chosen[i]) numbers.items[numbers.count++] = table->columns[i].number;
    return numbers;
}

/* A stream computes it later, with its reader's rights and a past schema. So it may depend on nothing but the row. */
static bool set_filter(struct ddl *ddl, struct relation *object, const struct relation *table, PgQuery__Node *node,
                       struct published_member *member)
{
    const struct row_expression_description *description;
    struct row_expression_options options = {table, "publication WHERE expressions", TYPE_BOOL, -1};
    bool is_users;
    if (!expression_store(ddl, object, node, options, &member->filter_sql, &description) ||
        !expression_names_objects(ddl, member->filter_sql, &is_users))
        return false;
    for (size_t i = 0; i < table->column_count; i++)
        is_users |= description->used_columns[i] &&
                    type_declared(table->columns[i].type, table->columns[i].typmod) >= TYPE_FIRST_USER;
    member->filtered = numbers_of(object, table, description->used_columns);
    if (description->immutable && !is_users) return true;
    sql_error_set(ddl->err, "0A000", "invalid publication WHERE expression");
    return sql_detail(ddl->err, "It may use only built-in types and collations, and immutable built-in functions.");
}

/* It stores the table too, so that a concurrent change of the columns conflicts with it. */
static bool set_limits(struct ddl *ddl, struct relation *object, const PgQuery__PublicationTable *node,
                       struct published_member *member)
{
    if (!ddl_touch(ddl, member->target_oid)) return false;
    const struct relation *table = ddl_object(ddl, member->target_oid);
    bool *listed = ARENA_ARRAY(ddl->arena, bool, table->column_count + 1);
    for (size_t i = 0; i < node->n_columns; i++) {
        const char *name = string_of(node->columns[i]);
        int column;
        if (!ddl_find_column(ddl, table, name, &column)) return false;
        if (table->columns[column].generated_sql != NULL)
            return sql_fail(ddl->err, "42P10", "cannot use generated column \"%s\" in publication column list", name);
        if (listed[column])
            return sql_fail(ddl->err, "42710", "duplicate column \"%s\" in publication column list", name);
        listed[column] = true;
    }
    member->listed = numbers_of(object, table, listed);
    return node->where_clause == NULL || set_filter(ddl, object, table, node->where_clause, member);
}

/* Refuses those that would have no effect. */
static bool check_limits(struct ddl *ddl, const struct relation *object)
{
    const struct published *published = object->published;
    bool has_schema = false, has_list = false;
    for (size_t i = 0; i < published->member_count; i++) {
        const struct published_member *member = &published->members[i];
        const struct relation *target = ddl_object(ddl, member->target_oid);
        if (target == NULL) continue;
        has_schema |= target->kind == OBJECT_NAMESPACE;
        has_list |= member->listed.count != 0;
        if (member_has_limits(member) && relation_is_partitioned(target) && !published->via_root)
            return sql_fail(ddl->err, "22023",
                            "a row filter or column list of partitioned table \"%s\" needs publish_via_partition_root",
                            target->name);
    }
    return !(has_schema && has_list) ||
           sql_fail(ddl->err, "22023", "publication \"%s\" cannot have both a schema and a column list", object->name);
}

/* ---- members ---- */

static bool find_table(struct ddl *ddl, const PgQuery__PublicationTable *node, const struct relation **out)
{
    if (!ddl_find_relation(ddl->txn, node->relation, false, out, ddl->err)) return false;
    return table_is_publishable(*out) ||
           sql_fail(ddl->err, "22023", "cannot add relation \"%s\" to publication", (*out)->name);
}

static bool find_schema(struct ddl *ddl, const PgQuery__PublicationObjSpec *node, const struct relation **out)
{
    struct sql_names *names = &ddl->txn->names;
    uint32_t oid = 0;
    if (node->pubobjtype == MEMBER_TYPE(TABLES_IN_SCHEMA)) oid = schema_find_namespace(names, node->name);
    else if (schema_search_path(names, false, &oid, 1) == 0)
        return sql_fail(ddl->err, "3F000", "no schema has been selected for CURRENT_SCHEMA");
    if (oid == 0) return sql_fail(ddl->err, "3F000", "schema \"%s\" does not exist", node->name);
    *out = ddl_object(ddl, oid);
    return (*out != NULL && !(*out)->temporary) ||
           sql_fail(ddl->err, "22023", "cannot add schema \"%s\" to publication", schema_namespace_name(names, oid));
}

static bool remove_member(struct published *published, uint32_t target_oid)
{
    const struct published_member *member = publication_member(published, target_oid);
    if (member == NULL) return false;
    size_t at = (size_t)(member - published->members);
    OBJECT_REMOVE(published->members, published->member_count, at);
    return true;
}

/* Without ONLY, a table stands for its present heirs too. */
static bool change_heirs(struct ddl *ddl, struct relation *object, const PgQuery__PublicationTable *node, bool drops)
{
    struct published *published = object->published;
    const struct relation *table;
    if (!find_table(ddl, node, &table)) return false;
    struct oid_list family = table_lasting_family(&ddl->txn->names, ddl->arena, table);
    for (size_t i = 1; node->relation->inh && i < family.count; i++) {
        if (drops) remove_member(published, family.items[i]);
        if (drops || publication_member(published, family.items[i]) != NULL) continue;
        if (!table_is_publishable(ddl_object(ddl, family.items[i])))
            return sql_fail(ddl->err, "22023", "cannot add relation \"%s\" to publication",
                            ddl_object(ddl, family.items[i])->name);
        struct published_member *member = OBJECT_APPEND(object, published->members, published->member_count);
        *member = (struct published_member){.target_oid = family.items[i]};
        if (!catalog_new_oid(ddl->txn, &member->oid, ddl->err) ||
            ((node->where_clause != NULL || node->n_columns != 0) && !set_limits(ddl, object, node, member)))
            return false;
    }
    return true;
}

static bool change_members(struct ddl *ddl, struct relation *object, PgQuery__Node *const *nodes, size_t count,
                           PgQuery__AlterPublicationAction action)
{
    struct published *published = object->published;
    if (action == ACTION(Set)) published->member_count = 0;
    size_t earlier = published->member_count;
    for (size_t i = 0; i < count; i++) {
        const PgQuery__PublicationObjSpec *node = nodes[i]->publication_obj_spec;
        const struct relation *target;
        bool is_table = node->pubobjtype == MEMBER_TYPE(TABLE);
        if (!(is_table ? find_table(ddl, node->pubtable, &target) : find_schema(ddl, node, &target))) return false;
        const char *kind = is_table ? "relation" : "schema";
        bool limits = is_table && (node->pubtable->where_clause != NULL || node->pubtable->n_columns != 0);
        struct published_member *member = publication_member(published, target->oid);
        if (action == ACTION(Drop)) {
            if (limits)
                return sql_fail(ddl->err, "42601", "ALTER PUBLICATION ... DROP takes no row filter or column list");
            if (!remove_member(published, target->oid))
                return sql_fail(ddl->err, "42704", "%s \"%s\" is not part of the publication", kind, target->name);
        } else if (member == NULL) {
            member = OBJECT_APPEND(object, published->members, published->member_count);
            *member = (struct published_member){.target_oid = target->oid};
            if (!catalog_new_oid(ddl->txn, &member->oid, ddl->err) ||
                (limits && !set_limits(ddl, object, node->pubtable, member)))
                return false;
        } else if (member < published->members + earlier || limits || member_has_limits(member)) {
            return sql_fail(ddl->err, "42710", "%s \"%s\" is already member of publication \"%s\"", kind, target->name,
                            object->name);
        }
    }
    for (size_t i = 0; i < count; i++) {
        const PgQuery__PublicationObjSpec *node = nodes[i]->publication_obj_spec;
        if (node->pubobjtype == MEMBER_TYPE(TABLE) &&
            !change_heirs(ddl, object, node->pubtable, action == ACTION(Drop)))
            return false;
    }
    return check_limits(ddl, object);
}

/* ---- following a table's columns ---- */

const struct relation *publication_using_column(struct ddl *ddl, const struct relation *table, int column)
{
    int16_t number = table->columns[column].number;
    uint32_t after = 0;
    for (const struct relation *object; (object = schema_next_publication(&ddl->txn->names, &after)) != NULL;) {
        const struct published_member *member = publication_member(object->published, table->oid);
        if (member != NULL &&
            (column_numbers_have(member->filtered, number) || column_numbers_have(member->listed, number)))
            return object;
    }
    return NULL;
}

bool publication_remove_table(struct ddl *ddl, uint32_t publication_oid, uint32_t table_oid)
{
    struct relation *object = ddl_edit(ddl, publication_oid);
    if (object != NULL) remove_member(object->published, table_oid);
    return object != NULL && ddl_store(ddl, object);
}

bool publications_rename_column(struct ddl *ddl, uint32_t table_oid, const char *from, const char *to)
{
    uint32_t after = 0;
    for (const struct relation *found; (found = schema_next_publication(&ddl->txn->names, &after)) != NULL;) {
        struct published_member *member = publication_member(found->published, table_oid);
        if (member == NULL || member->filter_sql == NULL) continue;
        struct relation *object = ddl_edit(ddl, found->oid);
        if (object == NULL) return false;
        member = publication_member(object->published, table_oid);
        if ((member != NULL && !expression_rename_column(ddl, object, &member->filter_sql, from, to)) ||
            !ddl_store(ddl, object))
            return false;
    }
    return true;
}

/* ---- statements ---- */

static bool check_name_is_free(struct ddl *ddl, const char *name)
{
    return schema_find_publication(&ddl->txn->names, name) == NULL ||
           sql_fail(ddl->err, "42710", "publication \"%s\" already exists", name);
}

static struct relation *edit_publication(struct ddl *ddl, const char *name)
{
    const struct relation *found = schema_find_publication(&ddl->txn->names, name);
    if (found == NULL) sql_error_set(ddl->err, "42704", "publication \"%s\" does not exist", name);
    return found != NULL ? ddl_edit(ddl, found->oid) : NULL;
}

static bool create_publication(struct ddl *ddl, const PgQuery__CreatePublicationStmt *node)
{
    if (!check_name_is_free(ddl, node->pubname)) return false;
    struct relation *object = ddl_new(ddl, OBJECT_PUBLICATION, OID_NAMESPACE_PUBLICATIONS, node->pubname);
    if (object == NULL) return false;
    object->published = ARENA_NEW(object_arena(object), struct published);
    *object->published = (struct published){.all_tables = node->for_all_tables, .actions = PUBLISH_ALL};
    return apply_options(ddl, object->published, node->options, node->n_options) &&
           change_members(ddl, object, node->pubobjects, node->n_pubobjects, ACTION(Add)) && ddl_store(ddl, object);
}

static bool alter_publication(struct ddl *ddl, const PgQuery__AlterPublicationStmt *node)
{
    struct relation *object = edit_publication(ddl, node->pubname);
    if (object == NULL) return false;
    if (node->n_options != 0)
        return apply_options(ddl, object->published, node->options, node->n_options) && check_limits(ddl, object) &&
               ddl_store(ddl, object);
    if (object->published->all_tables)
        return sql_fail(ddl->err, "55000", "publication \"%s\" is defined as FOR ALL TABLES", object->name);
    return change_members(ddl, object, node->pubobjects, node->n_pubobjects, node->action) && ddl_store(ddl, object);
}

static bool drop_publications(struct ddl *ddl, const PgQuery__DropStmt *node)
{
    for (size_t i = 0; i < node->n_objects; i++) {
        const char *name = string_of(node->objects[i]);
        if (node->missing_ok && schema_find_publication(&ddl->txn->names, name) == NULL) {
            sql_txn_notice(ddl->txn, "NOTICE", "00000", "publication \"%s\" does not exist, skipping", name);
            continue;
        }
        const struct relation *object = edit_publication(ddl, name);
        if (object == NULL || !catalog_remove(ddl->txn, object, ddl->err)) return false;
    }
    return true;
}

static bool rename_publication(struct ddl *ddl, const PgQuery__RenameStmt *node)
{
    struct relation *object = edit_publication(ddl, string_of(node->object));
    if (object == NULL || !check_name_is_free(ddl, node->newname)) return false;
    object->name = object_text(object, node->newname);
    return ddl_store(ddl, object);
}

static bool comment_on_publication(struct ddl *ddl, const PgQuery__CommentStmt *node)
{
    struct relation *object = edit_publication(ddl, string_of(node->object));
    if (object == NULL) return false;
    object->comment = *node->comment != 0 ? object_text(object, node->comment) : NULL;
    return ddl_store(ddl, object);
}

const char *publication_statement_tag(const PgQuery__Node *node)
{
    if (NODE_IS(node, CREATE_PUBLICATION_STMT)) return "CREATE PUBLICATION";
    if (NODE_IS(node, DROP_STMT) && node->drop_stmt->remove_type == OBJECT_TYPE(PUBLICATION)) return "DROP PUBLICATION";
    if (NODE_IS(node, COMMENT_STMT) && node->comment_stmt->objtype == OBJECT_TYPE(PUBLICATION)) return "COMMENT";
    bool alters = NODE_IS(node, ALTER_PUBLICATION_STMT) ||
                  (NODE_IS(node, RENAME_STMT) && node->rename_stmt->rename_type == OBJECT_TYPE(PUBLICATION)) ||
                  (NODE_IS(node, ALTER_OWNER_STMT) && node->alter_owner_stmt->object_type == OBJECT_TYPE(PUBLICATION));
    return alters ? "ALTER PUBLICATION" : NULL;
}

bool publication_statement_run(struct ddl *ddl, const PgQuery__Node *node)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_CREATE_PUBLICATION_STMT: return create_publication(ddl, node->create_publication_stmt);
    case PG_QUERY__NODE__NODE_ALTER_PUBLICATION_STMT: return alter_publication(ddl, node->alter_publication_stmt);
    case PG_QUERY__NODE__NODE_DROP_STMT: return drop_publications(ddl, node->drop_stmt);
    case PG_QUERY__NODE__NODE_RENAME_STMT: return rename_publication(ddl, node->rename_stmt);
    case PG_QUERY__NODE__NODE_COMMENT_STMT: return comment_on_publication(ddl, node->comment_stmt);
    default: return edit_publication(ddl, string_of(node->alter_owner_stmt->object)) != NULL; /* it has no owner */
    }
}

/* ---- REPLICA IDENTITY ---- */

static bool check_identity_index(struct ddl *ddl, const struct relation *table, const struct index *index)
{
    const char *fault = index_deferrable_key(table, index) != NULL ? "non-immediate"
                        : index->predicate_sql != NULL             ? "partial"
                                                                   : NULL;
    if (fault == NULL && !index->unique)
        return sql_fail(ddl->err, "42809", "cannot use non-unique index \"%s\" as replica identity", index->name);
    for (size_t i = 0; i < index->key_count; i++)
        if (index->keys[i].column < 0) fault = "expression";
    if (fault != NULL)
        return sql_fail(ddl->err, "0A000", "cannot use %s index \"%s\" as replica identity", fault, index->name);
    for (size_t i = 0; i < index->key_count; i++) {
        const struct column *column = &table->columns[index->keys[i].column];
        if (!column->not_null)
            return sql_fail(ddl->err, "42809",
                            "index \"%s\" cannot be used as replica identity because column \"%s\" is nullable",
                            index->name, column->name);
    }
    return true;
}

bool set_replica_identity(struct ddl *ddl, struct relation *table, const PgQuery__ReplicaIdentityStmt *node)
{
    char letter = node->identity_type[0];
    table->replica_identity = (char)(letter != 'd' ? letter : 0);
    table->identity_index_oid = 0;
    for (size_t i = 0; letter == 'i' && i < table->index_count; i++) {
        if (strcmp(table->indexes[i].name, node->name) != 0) continue;
        if (!check_identity_index(ddl, table, &table->indexes[i])) return false;
        table->identity_index_oid = table->indexes[i].oid;
    }
    if (letter == 'i' && table->identity_index_oid == 0)
        return sql_fail(ddl->err, "42704", "index \"%s\" for table \"%s\" does not exist", node->name, table->name);
    return ddl_store(ddl, table);
}
