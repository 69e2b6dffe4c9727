/* extension_members.c - the stored objects that belong to an extension, and go and move with it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/extensions/extensions.h"
#include "sql/ddl/extensions/extension.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/routines/routine.h"

const uint32_t *extension_members(struct ddl *ddl, uint32_t extension_oid, size_t *out_count)
{
    size_t count;
    const struct relation *const *objects = schema_objects(&ddl->txn->names, &count);
    uint32_t *oids = ARENA_ARRAY(ddl->arena, uint32_t, count);
    *out_count = 0;
    for (size_t i = 0; i < count; i++)
        if (objects[i]->extension_oid == extension_oid) oids[(*out_count)++] = objects[i]->oid;
    return oids;
}

void extension_adopt(struct ddl *ddl, struct relation *object)
{
    if (ddl->txn->creating_extension != 0 && ddl_object(ddl, object->oid) == NULL && !object->temporary &&
        object->kind != OBJECT_POLICY && object->kind != OBJECT_PUBLICATION)
        object->extension_oid = ddl->txn->creating_extension;
}

static bool fail_no_member(struct ddl *ddl, const struct relation *object, uint32_t extension_oid)
{
    return sql_fail(ddl->err, "55000", "%s is not a member of extension \"%s\"", ddl_describe(ddl, object),
                    ddl_object(ddl, extension_oid)->name);
}

bool extension_may_reuse(struct ddl *ddl, const struct relation *object)
{
    uint32_t creating = ddl->txn->creating_extension;
    return creating == 0 || object->extension_oid == creating || object->temporary ||
           fail_no_member(ddl, object, creating) ||
           sql_detail(ddl->err, "An extension is not allowed to replace an object that it does not own.");
}

bool extension_lets_drop(struct ddl *ddl, const struct relation *object)
{
    const struct relation *extension = extension_of(&ddl->txn->names, object);
    if (extension == NULL || extension->oid == ddl->txn->creating_extension) return true;
    sql_error_set(ddl->err, "2BP01", "cannot drop %s because extension %s requires it", ddl_describe(ddl, object),
                  extension->name);
    return sql_hint(ddl->err, "You can drop extension %s instead.", extension->name);
}

bool drop_incomplete_extensions(struct ddl *ddl)
{
    for (size_t i = 0; i < BUF_COUNT(ddl->dropping, uint32_t); i++) {
        const struct relation *object = ddl_object(ddl, BUF_ITEMS(ddl->dropping, uint32_t)[i]);
        if (object == NULL || object->kind != OBJECT_EXTENSION) continue;
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "drop cascades to extension %s", object->name);
        ddl->cascade = true;
        if (!drop_object(ddl, object->oid)) return false;
    }
    return true;
}

bool move_extension_members(struct ddl *ddl, const struct relation *extension, const char *schema)
{
    size_t count;
    const uint32_t *oids = extension_members(ddl, extension->oid, &count);
    uint32_t from = extension_schema_oid(extension), to = schema_find_namespace(&ddl->txn->names, schema);
    if (extension->sql_extension == NULL && count == 0) return true;
    bool is_movable = (extension->sql_extension == NULL || extension->sql_extension->is_relocatable) &&
                      to != OID_NAMESPACE_CATALOG;
    if (from == to) return true;
    for (size_t i = 0; i < count; i++) is_movable &= ddl_object(ddl, oids[i])->namespace_oid == from;
    if (!is_movable)
        return sql_fail(ddl->err, "0A000", "extension \"%s\" does not support SET SCHEMA", extension->name);
    for (size_t i = 0; i < count; i++) {
        const struct relation *member = ddl_object(ddl, oids[i]);
        if (member->routine != NULL ? !move_routine(ddl, ddl_edit(ddl, oids[i]), schema, NULL)
                                    : !move_object(ddl, member, to, member->name))
            return false;
    }
    return true;
}

static bool find_member(struct ddl *ddl, const PgQuery__AlterExtensionContentsStmt *node, const struct relation **out)
{
    const char *no_part;
    switch (node->objtype) {
    case OBJECT_TYPE(FUNCTION):
    case OBJECT_TYPE(PROCEDURE):
    case OBJECT_TYPE(ROUTINE):
    case OBJECT_TYPE(AGGREGATE):
        return ddl_find_routine(ddl, node->objtype, node->object->object_with_args, false, out);
    case OBJECT_TYPE(TABLE):
    case OBJECT_TYPE(VIEW):
    case OBJECT_TYPE(MATVIEW):
    case OBJECT_TYPE(SEQUENCE):
    case OBJECT_TYPE(TYPE):
    case OBJECT_TYPE(DOMAIN):
    case OBJECT_TYPE(COLLATION):
    case OBJECT_TYPE(SCHEMA):
        return find_commented(ddl, &(PgQuery__CommentStmt){.objtype = node->objtype, .object = node->object}, out,
                              &no_part);
    default: return sql_unsupported(ddl->err, "this kind of object in an extension");
    }
}

bool change_extension_members(struct ddl *ddl, const PgQuery__AlterExtensionContentsStmt *node)
{
    const struct relation *extension, *found;
    bool adds = node->action > 0;
    if (!ddl_find_extension(ddl, node->extname, false, &extension) || !ddl_lock_extension(ddl, node->extname))
        return false;
    if (extension->sql_extension == NULL)
        return sql_unsupported(ddl->err, "changing the members of a built-in extension");
    if (!find_member(ddl, node, &found) || !ddl_check_owner(ddl, found)) return false;
    const struct relation *current = extension_of(&ddl->txn->names, found);
    if (!adds && found->extension_oid != extension->oid) return fail_no_member(ddl, found, extension->oid);
    if (adds && current != NULL)
        return sql_fail(ddl->err, "55000", "%s is already a member of extension \"%s\"", ddl_describe(ddl, found),
                        current->name);
    if (found->oid == extension_schema_oid(extension))
        return sql_fail(ddl->err, "55000",
                        "cannot add schema \"%s\" to extension \"%s\" because the schema contains the extension",
                        found->name, extension->name);
    if (found->temporary) return sql_unsupported(ddl->err, "a temporary object in an extension");
    struct relation *object = ddl_edit(ddl, found->oid);
    if (object == NULL) return false;
    object->extension_oid = adds ? extension->oid : 0;
    return ddl_store(ddl, object);
}
