/* access.h - who may do what: logins, permissions and changes of users, for every front end.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a front end gets a principal from a login and opens its data sessions with it (data.h). access_check is for
 *             what needs no session. While the cluster has no users it is open: every principal
 *             may do everything.
 * Threading:  one struct access for each shard and project; any of them checks the logins of all projects.
 *             Calls marked "blocks" need a fiber. A NULL access is an open cluster, for
 *             tests of a front end alone.
 * Errors:     ST_DENIED: a failed login or a missing privilege. ST_OVERLOADED: too many failed logins. ST_UNAVAILABLE:
 *             the node does not know the users yet. */
#ifndef CAIRN_DATA_ACCESS_ACCESS_H
#define CAIRN_DATA_ACCESS_ACCESS_H

#include "data/access/policy.h"
#include "data/access/principal.h"
#include "env/env.h"

enum { PASSWORD_BYTES_MAX = 160 };

struct access;
struct catalog;
struct data;
struct json;

struct access_options {
    bool always_locked; /* also while there are no users: the port is reachable from other machines */
    bool expects_users; /* locked until the first catalog tells otherwise */
};

struct access *access_new(struct data *data, struct access_options options); /* data_access returns it from then on */
void access_free(struct access *access);
struct access *data_access(const struct data *data); /* NULL for NULL */
/* Returns true if the permissions may have changed. */
bool access_set_catalog(struct access *access, const struct catalog *catalog);
const struct policy *access_policy(const struct access *access); /* until the fiber blocks or the callback returns */

/* ---- permissions ---- */

bool access_is_locked(const struct access *access);
struct principal access_principal_of(const struct env_stream *stream);             /* before any login */
bool access_is_logged_in(const struct access *access, struct principal principal); /* or needs not be */
const char *access_name(const struct access *access, struct principal principal);  /* NULL: it is no user */
/* For the audit log: its name, "(certificate)" for a node's, or NULL. */
const char *access_audited_name(const struct access *access, struct principal principal);
unsigned access_privileges(const struct access *access, struct principal principal, struct access_object object);
/* The next administrator of principal.only_database who lacks the principal's rights, and so limits them outside that database.
 * NULL after the last. *position starts at 0. */
const struct role *access_next_limiting_role(const struct access *access, struct principal principal, size_t *position);
/* No privileges: a login is enough. */
enum status access_check(const struct access *access, struct principal principal, struct access_object object,
                         unsigned privileges, struct error *err);

/* ---- logins: failures are logged, delayed and limited for each pair of client host and user ---- */

struct login {
    const char *protocol, *peer; /* for the log and the limit; the peer is "host:port" */
    struct bytes user;           /* a name, or the id of an access key */
};

/* Blocks. A signed token may stand in place of the password (external.h). */
enum status access_login_password(struct access *access, const struct login *login, struct bytes password,
                                  struct principal *out, struct error *err);
/* Blocks. `header` is the value of Authorization. On entry, *out is the principal of the connection. */
enum status access_login_http(struct access *access, const char *peer, struct bytes header, struct principal *out,
                              struct error *err);
/* For a challenge. An unknown user gets a verifier that no password fits, with a salt that stays the same. */
void access_find_verifier(const struct access *access, struct bytes user, struct scram_verifier *out);
/* Blocks. Ends an exchange that has used this verifier. `proven` says that its last step has succeeded. */
enum status access_login_finish_scram(struct access *access, const struct login *login, const struct scram *exchange,
                                      const struct scram_verifier *verifier, bool proven, struct principal *out,
                                      struct error *err);
/* Blocks. Ends a login by an access key, whose proof the front end has checked. */
enum status access_login_finish(struct access *access, const struct login *login, struct principal principal,
                                bool proven, struct error *err);
uint64_t access_failed_logins(const struct access *access);

/* ---- changes ---- */

/* Blocks. */
enum status access_hash_password(struct access *access, struct bytes password, struct scram_verifier *out,
                                 struct error *err);
void role_share_put_json(const struct role_share *share, struct json *j);     /* its fields, into an open object */
void password_expiry_put_json(struct password_expiry expiry, struct json *j); /* likewise, if it is set */
struct access_key access_make_key(struct access *access);
/* Blocks. Applies all changes or none. An administrator may make any; a user may change its own password and keys. Errors
 * are those of policy_apply and of a write. */
enum status access_change(struct access *access, struct principal principal, const struct policy_change *changes,
                          size_t count, struct error *err);

#endif
