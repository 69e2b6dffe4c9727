/* principal.h - on whose behalf something is done.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_ACCESS_PRINCIPAL_H
#define CAIRN_DATA_ACCESS_PRINCIPAL_H

#include <stdbool.h>
#include <stdint.h>

/* Zero is a client that has not logged in. */
struct principal {
    uint64_t role_id;
    bool is_node; /* the node itself, or a client with a node's certificate, which could do anything anyway */
    bool is_lent; /* an owner whose SQL code runs for another user: it need not be able to log in or to connect */
    /* The built-in role of the administrators of only_database, which has all rights there. If role_id is not 0, it is that of a
     * former administrator, whose own rights bound those outside. */
    bool is_administrators;
    /* Not NULL: outside this database, a lent right counts only if all administrators of the database have it too, and none of the
     * node's does. The name belongs to the SQL session. */
    const char *only_database;
    /* After SET ROLE, role_id is that role. Its grants count even in a cluster without users, for as long as the login may set it. */
    struct {
        bool is_set, by_node;
        uint64_t login_id;
        /* While a view reads another model, the role may also read what both the login and the view's owner may. */
        bool is_in_view;
        uint64_t view_owner_id; /* 0: the administrators */
    } set_role;
    /* The project that a login has chosen. Each project numbers its roles by itself, so no other project accepts this principal. One that
     * code makes from a role of its session's own policy may leave it 0. */
    uint32_t project;
};

/* With a role_id, the node runs a job for that user, whom the audit log and a bucket's policy then see. */
#define PRINCIPAL_NODE      ((struct principal){.is_node = true})
#define ADMINISTRATORS_NAME "pg_database_owner"

static inline struct principal principal_set_role(struct principal login, uint64_t role_id)
{
    return (struct principal){role_id, .set_role = {true, login.is_node, login.role_id}, .project = login.project};
}

/* The principal as it is without SET ROLE. Shares and the audit log follow that. */
static inline struct principal principal_login(struct principal principal)
{
    if (!principal.set_role.is_set) return principal;
    return (struct principal){principal.set_role.login_id, principal.set_role.by_node, .project = principal.project};
}

/* Where a request comes from, which the conditions of a bucket's policy may ask. */
struct client_origin {
    const char *peer; /* "host:port", borrowed; NULL for a job */
    bool is_secure;   /* it came over TLS */
};

#endif
