/* domain.c - CREATE DOMAIN and ALTER DOMAIN.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Writers guard their table, and not the domains of its columns. So every change of a domain locks those tables and stores
 * them again. A writer that has used the old constraints then either commits before the rows are tested (prove.c), or fails its
 * guard. A table that takes up the domain meanwhile must lock the domain first (ddl_use_type). */
#include "sql/ddl/types/types.h"

#define CONSTRAINT_TYPE(kind) PG_QUERY__CONSTR_TYPE__CONSTR_##kind

bool ddl_find_domain(struct ddl *ddl, PgQuery__RangeVar name, bool missing_ok, const struct relation **out)
{
    return ddl_find_enum(ddl, name, missing_ok, out) &&
           (*out == NULL || (*out)->kind == OBJECT_DOMAIN ||
            sql_fail(ddl->err, "42809", "\"%s\" is not a domain", name.relname));
}

static const char *unused_check_name(struct ddl *ddl, const struct relation *domain)
{
    const char *name = ddl_choose_name(ddl, domain->namespace_oid, domain->name, NULL, "check");
    for (size_t n = 1; constraint_find(domain, name) != NULL; n++)
        name = ddl_choose_name(ddl, domain->namespace_oid, domain->name, NULL, arena_printf(ddl->arena, "check%zu", n));
    return name;
}

static bool add_check(struct ddl *ddl, struct relation *domain, const PgQuery__Constraint *node)
{
    if (node->contype == CONSTRAINT_TYPE(GENERATED) || node->contype == CONSTRAINT_TYPE(IDENTITY) ||
        node->contype >= CONSTRAINT_TYPE(ATTR_DEFERRABLE))
        return sql_unsupported(ddl->err, "this constraint on a domain");
    if (node->contype != CONSTRAINT_TYPE(CHECK))
        return sql_fail(ddl->err, "42601", "keys and exclusion constraints are not possible for domains");
    if (node->is_no_inherit)
        return sql_fail(ddl->err, "42P17", "check constraints for domains cannot be marked NO INHERIT");
    if (constraint_find(domain, node->conname) != NULL)
        return sql_fail(ddl->err, "42710", "constraint \"%s\" for domain \"%s\" already exists", node->conname,
                        domain->name);
    struct constraint check = {
        .name = object_text(domain, *node->conname != 0 ? node->conname : unused_check_name(ddl, domain)),
        .kind = CONSTRAINT_CHECK,
        .validated = !node->skip_validation,
        .edition = (uint8_t)ddl->txn->context.edition};
    struct row_expression_options options = {domain, "check constraints", TYPE_BOOL, -1, NULL};
    if (!catalog_new_oid(ddl->txn, &check.oid, ddl->err) ||
        !expression_store(ddl, domain, node->raw_expr, options, &check.check_sql, NULL))
        return false;
    struct constraint *added = OBJECT_APPEND(domain, domain->constraints, domain->constraint_count);
    *added = check;
    return true;
}

/* As in PostgreSQL, a domain copies the default that the domain below it has at this moment. */
static bool add_base(struct ddl *ddl, struct relation *domain, const PgQuery__CreateDomainStmt *node)
{
    PgQuery__ColumnDef definition = PG_QUERY__COLUMN_DEF__INIT;
    definition.colname = "value";
    definition.type_name = node->type_name;
    definition.coll_clause = node->coll_clause;
    struct type_use base;
    if (!query_resolve_type(ddl->txn, node->type_name, &base.type, &base.modifier, ddl->err)) return false;
    if (type_category(base.type) == 'P' || base.type == TYPE_UNKNOWN)
        return sql_fail(ddl->err, "42804", "a pseudo-type is not a valid base type for a domain");
    if (!column_add(ddl, domain, &definition)) return false;
    const struct relation *below = schema_domain(&ddl->txn->names, base.modifier);
    if (below != NULL) domain->columns[0].default_sql = object_text(domain, below->columns[0].default_sql);
    return true;
}

bool create_domain(struct ddl *ddl, const PgQuery__CreateDomainStmt *node)
{
    PgQuery__RangeVar name = ddl_name_of(node->domainname, node->n_domainname);
    uint32_t namespace_oid;
    if (!ddl_creation_namespace(ddl, &name, &namespace_oid)) return false;
    struct relation *domain = ddl_new(ddl, OBJECT_DOMAIN, namespace_oid, name.relname);
    if (domain == NULL || !add_base(ddl, domain, node)) return false;
    struct column *base = &domain->columns[0];
    bool nullable = false, has_default = false;
    for (size_t i = 0; i < node->n_constraints; i++) {
        const PgQuery__Constraint *constraint = node->constraints[i]->constraint;
        switch (constraint->contype) {
        case CONSTRAINT_TYPE(NULL): nullable = true; break;
        case CONSTRAINT_TYPE(NOTNULL): base->not_null = true; break;
        case CONSTRAINT_TYPE(DEFAULT):
            if (has_default) return sql_fail(ddl->err, "42601", "multiple default expressions");
            has_default = true;
            if (!column_set_default(ddl, domain, base, constraint->raw_expr)) return false;
            break;
        default:
            if (!add_check(ddl, domain, constraint)) return false;
        }
    }
    if (nullable && base->not_null) return sql_fail(ddl->err, "42601", "conflicting NULL/NOT NULL constraints");
    return ddl_store(ddl, domain);
}

/* ---- ALTER DOMAIN ---- */

/* `type` is the domain, or a type that is built on it. With `contained`, values of the domain are parts of its values.
 * `stricter` is the domain if stored values must be tested, and else NULL. */
static bool tell_users(struct ddl *ddl, const struct relation *stricter, const struct relation *type, bool contained)
{
    if (!sql_check_stack(ddl->err) || !catalog_lock(ddl->txn, type, DATA_EXCLUSIVE, ddl->err) ||
        !catalog_refresh(ddl->txn, ddl->err))
        return false;
    size_t count;
    const struct relation *const *users = schema_linked(&ddl->txn->names, ddl->arena, link_of_id(LINK_USES, type->oid),
                                                        &count);
    for (size_t i = 0; i < count; i++) {
        const struct relation *user = users[i];
        for (size_t k = 0; user->kind != OBJECT_VIEW && k < user->column_count; k++) {
            uint32_t declared = type_declared(user->columns[k].type, user->columns[k].typmod);
            if (type_object(declared) != type->oid) continue;
            bool inside = contained || declared % 2 != 0;
            if (user->kind != OBJECT_TABLE) {
                if (!tell_users(ddl, stricter, user, inside || user->kind == OBJECT_COMPOSITE)) return false;
                continue;
            }
            if (stricter != NULL && inside)
                return sql_fail(ddl->err, "0A000", "cannot alter type \"%s\" because column \"%s.%s\" uses it",
                                stricter->name, user->name, user->columns[k].name);
            if (!ddl_touch(ddl, user->oid)) return false;
        }
    }
    return true;
}

static bool alter_check(struct ddl *ddl, struct relation *domain, const PgQuery__AlterDomainStmt *node)
{
    struct constraint *check = constraint_find(domain, node->name);
    if (check == NULL && node->missing_ok) {
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "constraint \"%s\" of domain \"%s\" does not exist, skipping",
                       node->name, domain->name);
        return true;
    }
    if (check == NULL)
        return sql_fail(ddl->err, "42704", "constraint \"%s\" of domain \"%s\" does not exist", node->name,
                        domain->name);
    if (node->subtype[0] == 'X') {
        OBJECT_REMOVE(domain->constraints, domain->constraint_count, check - domain->constraints);
        return true;
    }
    check->validated = true;
    return true;
}

bool alter_domain(struct ddl *ddl, const PgQuery__AlterDomainStmt *node)
{
    const struct relation *found;
    if (!ddl_find_domain(ddl, ddl_name_of(node->type_name, node->n_type_name), false, &found)) return false;
    struct relation *domain = ddl_edit(ddl, found->oid);
    if (domain == NULL) return false;
    struct column *base = &domain->columns[0];
    bool ok = true, is_stricter = false;
    switch (node->subtype[0]) { /* the parser's letters */
    case 'T': ok = column_set_default(ddl, domain, base, node->def); break;
    case 'N': base->not_null = false; break;
    case 'O':
        is_stricter = !base->not_null;
        base->not_null = true;
        break;
    case 'C':
        ok = add_check(ddl, domain, node->def->constraint);
        is_stricter = !node->def->constraint->skip_validation;
        break;
    default:
        ok = alter_check(ddl, domain, node);
        is_stricter = node->subtype[0] == 'V';
        break;
    }
    return ok && ddl_store(ddl, domain) && tell_users(ddl, is_stricter ? domain : NULL, domain, false);
}
