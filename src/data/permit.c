/* permit.c - refuses what a session's principal may not touch.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A table that users see is an object of grants, so each call is checked against them here. An internal table holds many
 * objects (SQL tables, collections, buckets), and only the layer that keeps it knows whose a key is. Such a table is
 * closed to a session until that layer has named an object to data_authorize, and the principal was found to hold the
 * grant. So code that forgets to ask is refused.
 *
 * A project's session touches only the project's tables, even with the node's rights. So an id that a client has forged, or that a
 * branch has copied from its parent, reaches nothing. */
#include "data/access/draft.h"
#include "data/as_node.h"
#include "data/data_internal.h"
#include "model/catalog/catalog_dropped.h"
#include "router/gate/gate_restore.h"

struct principal data_principal(const struct data_session *s) { return s->principal; }

void data_set_principal(struct data_session *s, struct principal principal)
{
    s->principal = principal;
    s->authorized = false;
}

enum status data_as_node(struct data_session *s,
                         enum status (*step)(struct data_session *s, void *ctx, struct error *err), void *ctx,
                         struct error *err)
{
    struct principal own = s->principal;
    bool authorized = s->authorized;
    s->principal = PRINCIPAL_NODE;
    enum status st = step(s, ctx, err);
    s->principal = own;
    s->authorized = authorized;
    return st;
}

enum status data_authorize(struct data_session *s, struct access_object object, unsigned privileges, struct error *err)
{
    /* A transaction that takes its own CONNECT away must still be able to end. An owner may be a role that it has just created. */
    bool is_of_login = privileges == MAY_CONNECT && !s->principal.is_lent;
    const struct access *access = is_of_login ? data_access(s->data) : session_access(s);
    enum status st = access_check(access, s->principal, object, privileges, err);
    if (st == ST_OK) s->authorized = true;
    return st;
}

void session_share_authorization(const struct data_session *s, struct data_session *helper)
{
    ASSERT(helper->data == s->data);
    helper->authorized = s->authorized;
}

enum status data_authorize_any(struct data_session *s, struct access_object object, unsigned privileges,
                               struct error *err)
{
    ASSERT(privileges != 0);
    unsigned held = access_privileges(session_access(s), s->principal, object) & privileges;
    return data_authorize(s, object, held != 0 ? held : privileges & -privileges, err);
}

enum status session_permit(struct data_session *s, uint32_t table_id, enum table_use use, struct error *err)
{
    enum status st = session_check_role(s, use, err);
    if (st != ST_OK) return st;
    if (gate_table_is_closed(s->data->gate, table_id) && !s->passes_read_only)
        return restore_mark_refuse(gate_restore_mark(s->data->gate), err);
    const struct access *access = session_access(s);
    bool is_node = s->principal.is_node && s->principal.only_database == NULL;
    bool needs_no_grant = is_node || (!access_is_locked(access) && !s->principal.set_role.is_set);
    if (needs_no_grant && s->data->project == PROJECT_DEFAULT && s->principal.project == PROJECT_DEFAULT) return ST_OK;
    const struct catalog_table *table = gate_table(s->data->gate, table_id);
    if (table == NULL) return table_unknown(s->data, table_id, err);
    if (definition_project(&table->is) != s->data->project && !table_is_of_all_projects(&table->is))
        return error_set(err, ST_DENIED, "the table belongs to another project");
    if (is_node) return ST_OK;
    if (definition_is_internal(&table->is))
        return s->authorized ? ST_OK : error_set(err, ST_DENIED, "no grant was checked for an internal table");
    struct access_object object = {ON_TABLE, table->is.name};
    unsigned held = access_privileges(access, s->principal, object);
    unsigned changes = MAY_INSERT | MAY_UPDATE | MAY_DELETE; /* only SQL tells them apart */
    if (use == TABLE_WRITE ? (held & changes) != 0 : (held & MAY_READ) != 0) return ST_OK;
    return access_check(access, s->principal, object, use == TABLE_WRITE ? MAY_WRITE : MAY_READ, err);
}

enum status session_permit_backup(struct data_session *s, uint32_t table_id, struct error *err)
{
    bool is_dropped = catalog_dropped_table(gate_catalog(s->data->gate), table_id) != NULL;
    return is_dropped ? ST_OK : session_permit(s, table_id, TABLE_READ, err);
}

enum status session_table(struct data_session *s, uint32_t table_id, enum table_use use, struct table_ref *out,
                          struct error *err)
{
    enum status st = txn_table(s->txn, table_id, out, err);
    return st == ST_OK ? session_permit(s, table_id, use, err) : st;
}
