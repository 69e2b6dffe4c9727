/* resp_access.c - logins of Redis clients, and the grant that each command needs.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_access.h"

#include <stdio.h>

#include "base/mem.h"
#include "data/access/external.h"
#include "data/access/logged_out.h"
#include "data/access/project.h"
#include "data/account.h"
#include "data/data.h"
#include "data/shares.h"
#include "env/tls.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/resp_block.h"
#include "wire/resp/resp_branch.h"
#include "wire/resp/resp_projects.h"
#include "wire/resp/resp_reply.h"
#include "wire/resp/resp_txn.h"
#include "wire/resp/tracking/tracking.h"

static struct access *access_of(const struct resp_door *d) { return data_access(d->config.data); }

bool resp_access_locked(const struct resp_door *d) { return access_is_locked(access_of(d)); }

const char *resp_access_user(const struct resp_conn *c)
{
    const char *name = access_name(access_of(c->door), c->identity.principal);
    return name != NULL ? name : "default";
}

bool resp_access_is_user(const struct resp_conn *c, struct bytes name)
{
    struct principal named;
    if (bytes_equal(name, bytes_str(resp_access_user(c)))) return true;
    return c->door->project != PROJECT_DEFAULT && access_role_of_login(access_of(c->door), name, &named) != NULL &&
           named.project == c->door->project && named.role_id == c->identity.principal.role_id;
}

const char *resp_access_audited_user(const struct resp_conn *c)
{
    return access_audited_name(access_of(c->door), c->identity.principal);
}

void cmd_acl_whoami(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    resp_put_bulk_str(resp_conn_out(c), resp_access_user(c));
}

/* ---- what commands need ---- */

static struct access_object current_table(const struct resp_conn *c)
{
    const struct catalog_table *table = gate_table(c->door->gate, c->table);
    return (struct access_object){ON_TABLE, table != NULL                   ? table->is.name
                                            : c->table == RESP_TABLE_UNMADE ? "default"
                                                                            : ""};
}

static void refresh(struct resp_conn *c)
{
    struct resp_identity *identity = &c->identity;
    const struct access *access = access_of(c->door);
    identity->current = gate_table(c->door->gate, c->table) != NULL;
    identity->table = c->table;
    identity->on_table = access_privileges(access, identity->principal, current_table(c));
    identity->on_channels = access_privileges(access, identity->principal, (struct access_object){ON_CHANNELS});
    identity->on_cluster = access_privileges(access, identity->principal, (struct access_object){ON_CLUSTER});
}

bool resp_access_allows(const struct resp_door *d, struct principal principal, struct access_object object,
                        unsigned privileges, struct buf *out)
{
    struct error err;
    enum status st = access_check(access_of(d), principal, object, privileges, &err);
    if (st == ST_OK) return true;
    if (st == ST_UNAVAILABLE) resp_put_errorf(out, "UNAVAILABLE not executed: %s", err.text);
    else if (access_is_logged_in(access_of(d), principal)) resp_put_errorf(out, "NOPERM %s", err.text);
    else resp_put_errorf(out, "NOAUTH Authentication required.");
    return false;
}

/* SELECT creates the table of a number that has none, and only that needs a grant. */
static bool select_creates(struct resp_conn *c, struct bytes number, char *out_name, size_t max)
{
    uint64_t database;
    const struct catalog_table *table;
    if (!bytes_to_u64(number, &database) || database == 0 || database >= TABLE_DATABASES) return false;
    for (size_t at = 0; (table = gate_each_table(c->door->gate, c->door->project, &at)) != NULL;)
        if (table->is.database == database) return false;
    snprintf(out_name, max, "db%u", (unsigned)database);
    return !resp_number_awaits_branch(c->door, (unsigned)database, out_name);
}

static bool is_allowed(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    unsigned privileges = command->grant.privileges;
    struct access_object object = {ON_CLUSTER};
    char name[TABLE_NAME_MAX + 1] = "";
    switch ((enum command_target)command->grant.target) {
    case TARGET_NOBODY: return true;
    case TARGET_CLUSTER: break;
    case TARGET_CHANNELS: object.type = ON_CHANNELS; break;
    case TARGET_CURRENT_TABLE:
        if ((c->identity.on_table & privileges) == privileges) return true;
        object = current_table(c);
        break;
    case TARGET_NAMED_TABLE: /* a name that no table can have is checked as the empty one */
        if (argc > 2 && argv[2].n != 0 && argv[2].n < sizeof name && memchr(argv[2].p, 0, argv[2].n) == NULL)
            memcpy(name, argv[2].p, argv[2].n);
        object = (struct access_object){ON_TABLE, name};
        break;
    case TARGET_SELECTED_TABLE:
        if (!select_creates(c, argv[1], name, sizeof name)) privileges = 0;
        object = (struct access_object){ON_TABLE, name};
        break;
    }
    struct buf refusal = {0};
    if (resp_access_allows(c->door, c->identity.principal, object, privileges, &refusal)) return true;
    buf_put_bytes(resp_conn_out(c), buf_view(&refusal));
    buf_deinit(&refusal);
    return false;
}

static bool may_store(struct resp_conn *c, const struct command *command)
{
    struct error err;
    if (!(command->flags & COMMAND_GROWS) ||
        share_check_storage(c->door->config.data, c->identity.principal, 0, &err) == ST_OK)
        return true;
    resp_put_status(resp_conn_out(c), true, err.status, err.text);
    return false;
}

/* ---- logins ---- */

struct resp_login {
    struct resp_conn *conn; /* NULL: it is gone */
    struct access *access;
    struct buf user, password;
    char peer[64];
    bool done;
    struct principal principal;
    struct error err;
};

static void login_free(struct resp_login *login)
{
    buf_deinit(&login->user);
    buf_deinit(&login->password);
    mem_free(login);
}

static void check_login(void *ctx)
{
    struct resp_login *login = ctx;
    login->err.status = access_login_password(login->access,
                                              &(struct login){"redis", login->peer, buf_view(&login->user)},
                                              buf_view(&login->password), &login->principal, &login->err);
    login->done = true;
    if (login->conn != NULL) resp_conn_wake(login->conn);
    else login_free(login);
}

static void end_login(struct resp_conn *c)
{
    struct resp_login *login = c->identity.login;
    c->identity.login = NULL;
    if (login != NULL && login->done) login_free(login);
    else if (login != NULL) login->conn = NULL;
}

/* A client that has asked for a project which it is not in may do nothing until a login succeeds, even where none is needed. */
static void bar(struct resp_conn *c)
{
    c->identity.principal = PRINCIPAL_LOGGED_OUT;
    c->identity.current = false;
    tracking_check_grants(c);
}

static bool is_barred(const struct resp_conn *c) { return c->identity.principal.project == PROJECT_OF_LOGGED_OUT; }

void resp_access_reset(struct resp_conn *c)
{
    end_login(c);
    c->identity = (struct resp_identity){.principal = is_barred(c) ? PRINCIPAL_LOGGED_OUT : (struct principal){0},
                                         .has_project_certificate = c->identity.has_project_certificate,
                                         .on_table = MAY_ALL,
                                         .on_channels = MAY_ALL,
                                         .on_cluster = MAY_ALL};
}

void resp_access_open(struct resp_conn *c)
{
    const struct access *access = access_of(c->door);
    const struct tls_user *user = access_takes_certificates(access) ? tls_stream_user(c->stream) : NULL;
    resp_access_reset(c);
    c->identity.has_project_certificate = user != NULL && access_is_project_login(access, bytes_str(user->name));
    if (c->identity.has_project_certificate) bar(c);
}

static bool find_credentials(const struct command *command, const struct bytes *argv, size_t argc,
                             struct bytes *out_user, struct bytes *out_password)
{
    if (!(command->flags & COMMAND_SECRET)) return false;
    if (command->run == cmd_auth && argc <= 3) {
        *out_user = argc == 3 ? argv[1] : BYTES_LIT("default");
        *out_password = argv[argc - 1];
        return true;
    }
    for (size_t i = 2; command->run == cmd_hello && i + 2 < argc; i += 2) {
        if (!bytes_equal_nocase(argv[i], "auth")) continue;
        *out_user = argv[i + 1];
        *out_password = argv[i + 2];
        return true;
    }
    return false;
}

/* Whether the credentials may be meant for another project than the connection's. A token names its user inside. */
static bool may_mean_other_project(const struct resp_conn *c, struct bytes user, struct bytes password)
{
    const struct access *access = access_of(c->door);
    struct principal named;
    if (c->door->project != PROJECT_DEFAULT)
        return access_role_of_login(access, user, &named) == NULL || named.project != c->door->project;
    return access_is_project_login(access, user) || access_may_be_project_token(access, password);
}

/* As Redis does when it is full, it tells the client and hangs up. Returns false. */
static bool refuse_place(struct resp_conn *c, const struct error *why)
{
    resp_put_errorf(resp_conn_out(c), "ERR %s", why->text);
    bar(c);
    c->hang_up = true;
    return false;
}

static bool keeps_place(struct resp_conn *c, struct principal principal)
{
    struct error err;
    return account_check_login(c->door->config.data, principal, &err) == ST_OK || refuse_place(c, &err);
}

static bool move(struct resp_conn *c, struct resp_door *to)
{
    struct error err;
    if (account_move_connection(c->door->config.data, to->config.data, PLACE_CLIENT, &err) != ST_OK)
        return refuse_place(c, &err);
    resp_conn_move(c, to);
    return true;
}

/* False: the error is written. */
static bool enter_project(struct resp_conn *c, uint32_t project)
{
    if (c->tracker != NULL) {
        resp_put_errorf(resp_conn_out(c), "ERR log in to a project before CLIENT TRACKING ON");
        return false;
    }
    bool may_leave = c->door->project == PROJECT_DEFAULT;
    struct resp_door *to = may_leave ? resp_door_of_project(c->door, project) : NULL;
    if (to != NULL) return move(c, to);
    if (may_leave) resp_put_status(resp_conn_out(c), true, ST_UNAVAILABLE, "this node does not serve the project now");
    else
        resp_put_errorf(resp_conn_out(c), "ERR a connection stays in the project of its first login: open another one");
    return false;
}

/* The command waits at the front of the input while a fiber checks the password, and then comes again. */
static enum resp_admission log_in(struct resp_conn *c, struct bytes user, struct bytes password)
{
    struct resp_login *login = c->identity.login;
    if (c->txn != NULL || c->subscriber != NULL) { /* what it has begun was allowed to the former user */
        resp_put_errorf(resp_conn_out(c),
                        "ERR a login is not allowed inside MULTI, or after a subscription: RESET first");
        return RESP_ANSWERED;
    }
    if (login == NULL && resp_conn_quiet(c) && !data_stopping(c->door->config.data)) {
        login = c->identity.login = mem_zalloc(sizeof *login);
        login->conn = c;
        login->access = access_of(c->door);
        buf_put(&login->user, user.p, MIN(user.n, (size_t)ROLE_NAME_MAX + 1 + PROJECT_NAME_MAX + 1));
        buf_put(&login->password, password.p, MIN(password.n, (size_t)TOKEN_BYTES_MAX + 1));
        snprintf(login->peer, sizeof login->peer, "%s", env_stream_peer(c->stream));
        data_spawn(c->door->config.data, check_login, login);
    }
    if (login == NULL || !login->done) return RESP_WAITS;
    enum status st = login->err.status;
    if (st == ST_OK && login->principal.project != c->door->project) {
        if (enter_project(c, login->principal.project)) return RESP_WAITS;
        st = ST_DENIED;
    } else if (st == ST_OK && !keeps_place(c, login->principal)) {
        st = ST_OVERLOADED;
    } else if (st == ST_OK) {
        c->identity.principal = login->principal;
        refresh(c);
        tracking_check_grants(c);
    } else if (st == ST_DENIED && !token_is_likely(password)) {
        resp_put_errorf(resp_conn_out(c), "WRONGPASS invalid username-password pair or user is disabled.");
    } else {
        resp_put_errorf(resp_conn_out(c), "%s %s", st == ST_DENIED || st == ST_OVERLOADED ? "WRONGPASS" : "UNAVAILABLE",
                        login->err.text);
    }
    end_login(c);
    return st == ST_OK ? RESP_ADMITTED : RESP_ANSWERED;
}

/* Until a client logs in, its certificate says who it is. Each project numbers its own roles, so only one of this project counts.
 * False: it has no place, and the error is written. */
static bool identify(struct resp_conn *c)
{
    if (c->identity.principal.role_id != 0 || is_barred(c)) return true;
    struct principal principal = access_identify(access_of(c->door), c->stream, "redis");
    if (principal.project == c->door->project) c->identity.principal = principal;
    else bar(c);
    return keeps_place(c, principal);
}

/* True: it has moved, or was refused and hangs up. Having been barred from the start, it has nothing pending. */
static bool follow_certificate(struct resp_conn *c)
{
    uint32_t project = access_identify(access_of(c->door), c->stream, NULL).project;
    struct resp_door *to = resp_door_of_project(c->door, project);
    if (to == NULL || to == c->door) return false;
    move(c, to);
    c->identity.has_project_certificate = false;
    return true;
}

enum resp_admission resp_access_admit(struct resp_conn *c, const struct command *command, const struct bytes *argv,
                                      size_t argc)
{
    struct bytes user = {0}, password = {0};
    bool logs_in = find_credentials(command, argv, argc, &user, &password);
    if (logs_in) {
        c->identity.has_project_certificate = false;
        if (may_mean_other_project(c, user, password)) bar(c);
    }
    if (c->identity.login == NULL && !is_barred(c) && !resp_access_locked(c->door)) return RESP_ADMITTED;
    if (c->identity.has_project_certificate && follow_certificate(c)) return c->hang_up ? RESP_ANSWERED : RESP_WAITS;
    if (!identify(c)) return RESP_ANSWERED;
    if (!c->identity.current || c->identity.table != c->table) refresh(c);
    enum resp_admission admission = RESP_ANSWERED;
    if (logs_in) admission = log_in(c, user, password);
    else if (is_allowed(c, command, argv, argc) && may_store(c, command)) admission = RESP_ADMITTED;
    if (admission != RESP_ANSWERED) return admission;
    c->door->stats.errors++;
    if (c->txn != NULL) resp_txn_spoil(c);
    return admission;
}

/* What a connection waits for, or has queued, was checked earlier. If it has lost a privilege since, it is closed. */
static void check_connections(struct resp_door *d)
{
    for (struct link *k = list_first(&d->conns); k != NULL; k = list_next(&d->conns, k)) {
        struct resp_conn *c = CONTAINER_OF(k, struct resp_conn, link);
        struct resp_identity before = c->identity, *now = &c->identity;
        bool busy = c->txn != NULL || resp_conn_blocked(c) || c->subscriber != NULL;
        identify(c);
        refresh(c);
        now->current = false;
        tracking_check_grants(c);
        bool lost = (before.on_table & ~now->on_table) != 0 || (before.on_channels & ~now->on_channels) != 0 ||
                    (before.on_cluster & ~now->on_cluster) != 0;
        if (!busy || !lost) continue;
        c->kill = true;
        resp_conn_wake(c);
    }
}

void resp_door_access_changed(struct resp_door *d)
{
    for (; d != NULL; d = d->next) check_connections(d);
}
