/* privileges.c - the grants that SQL statements need.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/session/privileges.h"

#include "query/cql/cql_names.h"
#include "query/session/session_internal.h"

static const struct access *access_of(const struct sql_session *session)
{
    return data_access(session->engine->options.data);
}

static bool check(struct sql_session *session, struct access_object object, unsigned privileges, struct sql_error *err)
{
    struct error refusal;
    enum status st = access_check(access_of(session), session->principal, object, privileges, &refusal);
    return st == ST_OK || sql_fail(err, st == ST_DENIED ? "42501" : "57P03", "permission denied: %s", refusal.text);
}

bool privileges_check_database(struct sql_session *session, unsigned privileges, struct sql_error *err)
{
    return check(session, (struct access_object){ON_DATABASE, session->database_name}, privileges, err);
}

bool privileges_check_cluster(struct sql_session *session, unsigned privileges, struct sql_error *err)
{
    return check(session, (struct access_object){ON_CLUSTER}, privileges, err);
}

struct access_object privileges_object(const struct sql_session *session, const struct relation *relation)
{
    return (struct access_object){ON_RELATION, session->database_name,
                                  (uint64_t)session->database->oid << 32 | relation->oid};
}

static unsigned held(const struct sql_session *session, const struct relation *relation)
{
    return access_privileges(access_of(session), session->principal, privileges_object(session, relation));
}

/* The catalogs describe the schema, which every user of the database may see. What shows keys needs more. */
static bool check_system_relation(struct sql_session *session, const struct relation *relation, struct sql_error *err)
{
    return relation->namespace_oid != OID_NAMESPACE_CAIRN || privileges_check_cluster(session, MAY_MONITOR, err);
}

/* A malformed row there breaks the table for all its readers, so only administrators write it, as to restore a dump. */
static bool holds_cql_rows(struct sql_session *session, const struct relation *relation)
{
    const char *suffix = strchr(relation->name, '$');
    if (suffix == NULL || strcmp(suffix, CQL_ROWS_SUFFIX) != 0) return false;
    const char *schema = schema_namespace_name(session, relation->namespace_oid);
    return schema != NULL && schema_find_relation(session, schema, CQL_KEYSPACE_RELATION) != NULL;
}

bool privileges_check_relation(struct sql_session *session, const struct relation *relation, unsigned privileges,
                               struct sql_error *err)
{
    if (!access_is_locked(access_of(session))) return true;
    if (relation->oid < OID_FIRST_USER && privileges == MAY_READ) return check_system_relation(session, relation, err);
    if ((privileges & (MAY_INSERT | MAY_UPDATE | MAY_DELETE)) != 0 && holds_cql_rows(session, relation))
        return privileges_check_database(session, MAY_ADMINISTER, err);
    if ((held(session, relation) & privileges) == privileges) return true;
    const char *kind = relation->kind == OBJECT_VIEW       ? "view"
                       : relation->kind == OBJECT_SEQUENCE ? "sequence"
                                                           : "table";
    return sql_fail(err, "42501", "permission denied for %s %s", kind, relation->name);
}

/* What is read through a view needs no grant of its own, as only a database's administrators create views. That does not
 * hold for the relations of the cluster, which are not theirs. */
bool privileges_check_query(struct sql_session *session, const struct query_description *description,
                            struct sql_error *err)
{
    for (size_t i = 0; i < description->dependency_count; i++) {
        const struct query_dependency *used = &description->dependencies[i];
        bool reads = used->relation->oid < OID_FIRST_USER || (used->direct && (used->scanned || !used->written));
        unsigned needed = (reads ? MAY_READ : 0u) | (used->inserted ? MAY_INSERT : 0u) |
                          (used->updated ? MAY_UPDATE : 0u) | (used->deleted ? MAY_DELETE : 0u);
        if (used->written && !used->inserted && !used->deleted) needed |= MAY_UPDATE; /* also to lock rows */
        if (used->updated) needed |= MAY_READ;
        if (!privileges_check_relation(session, used->relation, needed, err)) return false;
    }
    return true;
}

/* Who may insert into a table may draw from the sequences of its columns. */
bool privileges_check_nextval(struct sql_session *session, const struct relation *sequence, struct sql_error *err)
{
    if (held(session, sequence) & (MAY_INSERT | MAY_UPDATE)) return true;
    const struct relation *owner = schema_object(session, sequence->sequence.owner_oid);
    return (owner != NULL && held(session, owner) & MAY_INSERT) ||
           privileges_check_relation(session, sequence, MAY_INSERT, err);
}

bool privileges_check_utility(struct sql_session *session, const PgQuery__Node *node, struct sql_error *err)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_TRANSACTION_STMT:
    case PG_QUERY__NODE__NODE_VARIABLE_SET_STMT:
    case PG_QUERY__NODE__NODE_VARIABLE_SHOW_STMT:
    case PG_QUERY__NODE__NODE_DEALLOCATE_STMT:
    case PG_QUERY__NODE__NODE_FETCH_STMT:
    case PG_QUERY__NODE__NODE_CLOSE_PORTAL_STMT:
    case PG_QUERY__NODE__NODE_DISCARD_STMT:
    case PG_QUERY__NODE__NODE_CONSTRAINTS_SET_STMT:
    case PG_QUERY__NODE__NODE_UNLISTEN_STMT:
    case PG_QUERY__NODE__NODE_PREPARE_STMT: /* from here on, the relations are checked when they are used */
    case PG_QUERY__NODE__NODE_DECLARE_CURSOR_STMT:
    case PG_QUERY__NODE__NODE_LOCK_STMT:
    case PG_QUERY__NODE__NODE_COPY_STMT: return true;
    case PG_QUERY__NODE__NODE_CREATEDB_STMT:
        return check(session, (struct access_object){ON_DATABASE, node->createdb_stmt->dbname}, MAY_ADMINISTER, err);
    case PG_QUERY__NODE__NODE_DROPDB_STMT:
        return check(session, (struct access_object){ON_DATABASE, node->dropdb_stmt->dbname}, MAY_ADMINISTER, err);
    default: return roles_handles(node) || privileges_check_database(session, MAY_ADMINISTER, err);
    }
}
