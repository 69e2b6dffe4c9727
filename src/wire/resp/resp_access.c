/* resp_access.c - logins of Redis clients, and the grant that each command needs.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_access.h"

#include <stdio.h>

#include "base/mem.h"
#include "data/data.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/resp_block.h"
#include "wire/resp/resp_txn.h"

static struct access *access_of(const struct resp_door *d) { return data_access(d->config.data); }

bool resp_access_locked(const struct resp_door *d) { return access_is_locked(access_of(d)); }

const char *resp_access_user(const struct resp_conn *c)
{
    const char *name = access_name(access_of(c->door), c->identity.principal);
    return name != NULL ? name : "default";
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

enum target { NOBODY /* not even a login */, CLUSTER, CURRENT_TABLE, NAMED_TABLE, SELECTED_TABLE, CHANNELS };

struct rule {
    const char *name; /* one that ends in '|' stands for all its sub-commands that no earlier row names */
    enum target target;
    unsigned privileges;
};

static const struct rule rules[] = {
    {"ping", CLUSTER, 0},
    {"multi", CLUSTER, 0},
    {"exec", CLUSTER, 0},
    {"discard", CLUSTER, 0},
    {"unwatch", CLUSTER, 0},
    {"watch", CURRENT_TABLE, MAY_READ},
    {"at", CLUSTER, 0}, /* its command is checked in turn */
    {"auth", NOBODY, 0},
    {"quit", NOBODY, 0},
    {"reset", NOBODY, 0},
    {"hello", CLUSTER, 0},
    {"echo", CLUSTER, 0},
    {"time", CLUSTER, 0},
    {"role", CLUSTER, 0},
    {"info", CLUSTER, 0},
    {"wait", CLUSTER, 0},
    {"readonly", CLUSTER, 0},
    {"readwrite", CLUSTER, 0},
    {"asking", CLUSTER, 0},
    {"consistency", CLUSTER, 0},
    {"session", CLUSTER, 0},
    {"receipt", CLUSTER, 0},
    {"command", CLUSTER, 0},
    {"command|", CLUSTER, 0},
    {"acl|whoami", CLUSTER, 0},
    {"client|list", CLUSTER, MAY_MONITOR},
    {"client|kill", CLUSTER, MAY_ADMINISTER},
    {"client|pause", CLUSTER, MAY_ADMINISTER},
    {"client|unpause", CLUSTER, MAY_ADMINISTER},
    {"client|unblock", CLUSTER, MAY_ADMINISTER},
    {"client|", CLUSTER, 0},
    {"cluster|countkeysinslot", CURRENT_TABLE, MAY_READ},
    {"cluster|getkeysinslot", CURRENT_TABLE, MAY_READ},
    {"cluster|", CLUSTER, 0},
    {"config|get", CLUSTER, MAY_MONITOR},
    {"slowlog|len", CLUSTER, MAY_MONITOR},
    {"slowlog|get", CLUSTER, MAY_READ}, /* it shows arguments */
    {"select", SELECTED_TABLE, MAY_WRITE},
    {"swapdb", CLUSTER, MAY_ADMINISTER},
    {"table|use", CLUSTER, 0},
    {"table|list", CLUSTER, 0},
    {"table|show", CLUSTER, 0},
    {"table|tenants", NAMED_TABLE, MAY_READ},
    {"table|", NAMED_TABLE, MAY_ADMINISTER},
    {"publish", CHANNELS, MAY_WRITE},
    {"spublish", CHANNELS, MAY_WRITE},
    {"subscribe", CHANNELS, MAY_READ},
    {"psubscribe", CHANNELS, MAY_READ},
    {"ssubscribe", CHANNELS, MAY_READ},
    {"pubsub|", CHANNELS, MAY_READ},
    {"unsubscribe", CLUSTER, 0},
    {"punsubscribe", CLUSTER, 0},
    {"sunsubscribe", CLUSTER, 0},
    {"script|load", CURRENT_TABLE, MAY_READ},
    {"script|exists", CURRENT_TABLE, MAY_READ},
};

static struct rule rule_of(const struct command *command)
{
    const char *name = command->name, *bar = command->scope == SCOPE_DOOR ? strchr(name, '|') : NULL;
    bool only_reads = (command->flags & (COMMAND_READONLY | COMMAND_WRITE)) == COMMAND_READONLY;
    struct rule on_keys = {name, CURRENT_TABLE, only_reads ? MAY_READ : MAY_WRITE};
    if (command->scope == SCOPE_ALL && strcmp(name, "flushall") == 0) return (struct rule){name, CLUSTER, MAY_WRITE};
    if (command->scope != SCOPE_DOOR) return on_keys;
    if (bar != NULL && strcmp(bar, "|help") == 0) return (struct rule){name, CLUSTER, 0};
    size_t group = bar != NULL ? (size_t)(bar - name) + 1 : 0;
    for (const struct rule *rule = rules; rule < rules + ARRAY_COUNT(rules); rule++)
        if (rule->name[0] == name[0] &&
            (strcmp(rule->name, name) == 0 ||
             (group != 0 && strncmp(rule->name, name, group) == 0 && rule->name[group] == 0)))
            return *rule;
    return command->flags & (COMMAND_READONLY | COMMAND_WRITE) ? on_keys : (struct rule){name, CLUSTER, MAY_ADMINISTER};
}

static struct access_object current_table(const struct resp_conn *c)
{
    const struct catalog_table *table = gate_table(c->door->gate, c->table);
    return (struct access_object){ON_TABLE, table != NULL ? table->is.name : ""};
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
    for (size_t at = 0; (table = gate_each_table(c->door->gate, &at)) != NULL;)
        if (table->is.database == database) return false;
    snprintf(out_name, max, "db%u", (unsigned)database);
    return true;
}

static bool is_allowed(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    struct rule rule = rule_of(command);
    struct access_object object = {ON_CLUSTER};
    char name[TABLE_NAME_MAX + 1] = "";
    switch (rule.target) {
    case NOBODY: return true;
    case CLUSTER: break;
    case CHANNELS: object.type = ON_CHANNELS; break;
    case CURRENT_TABLE:
        if ((c->identity.on_table & rule.privileges) == rule.privileges) return true;
        object = current_table(c);
        break;
    case NAMED_TABLE: /* a name that no table can have is checked as the empty one */
        if (argc > 2 && argv[2].n != 0 && argv[2].n < sizeof name && memchr(argv[2].p, 0, argv[2].n) == NULL)
            memcpy(name, argv[2].p, argv[2].n);
        object = (struct access_object){ON_TABLE, name};
        break;
    case SELECTED_TABLE:
        if (!select_creates(c, argv[1], name, sizeof name)) rule.privileges = 0;
        object = (struct access_object){ON_TABLE, name};
        break;
    }
    struct buf refusal = {0};
    if (resp_access_allows(c->door, c->identity.principal, object, rule.privileges, &refusal)) return true;
    buf_put_bytes(resp_conn_out(c), buf_view(&refusal));
    buf_deinit(&refusal);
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

void resp_access_reset(struct resp_conn *c)
{
    end_login(c);
    c->identity = (struct resp_identity){.on_table = MAY_ALL, .on_channels = MAY_ALL, .on_cluster = MAY_ALL};
}

static bool find_credentials(const struct command *command, const struct bytes *argv, size_t argc,
                             struct bytes *out_user, struct bytes *out_password)
{
    if (command->scope != SCOPE_DOOR) return false;
    if (resp_door_handler(command)->run == cmd_auth && argc <= 3) {
        *out_user = argc == 3 ? argv[1] : BYTES_LIT("default");
        *out_password = argv[argc - 1];
        return true;
    }
    for (size_t i = 2; resp_door_handler(command)->run == cmd_hello && i + 2 < argc; i += 2) {
        if (!bytes_equal_nocase(argv[i], "auth")) continue;
        *out_user = argv[i + 1];
        *out_password = argv[i + 2];
        return true;
    }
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
        buf_put(&login->user, user.p, MIN(user.n, (size_t)ROLE_NAME_MAX + 1));
        buf_put(&login->password, password.p, MIN(password.n, (size_t)SCRAM_MESSAGE_BYTES_MAX));
        snprintf(login->peer, sizeof login->peer, "%s", env_stream_peer(c->stream));
        data_spawn(c->door->config.data, check_login, login);
    }
    if (login == NULL || !login->done) return RESP_WAITS;
    enum status st = login->err.status;
    if (st == ST_OK) {
        c->identity.principal = login->principal;
        refresh(c);
    } else if (st == ST_DENIED) {
        resp_put_errorf(resp_conn_out(c), "WRONGPASS invalid username-password pair or user is disabled.");
    } else {
        resp_put_errorf(resp_conn_out(c), "%s %s", st == ST_OVERLOADED ? "WRONGPASS" : "UNAVAILABLE", login->err.text);
    }
    end_login(c);
    return st == ST_OK ? RESP_ADMITTED : RESP_ANSWERED;
}

enum resp_admission resp_access_admit(struct resp_conn *c, const struct command *command, const struct bytes *argv,
                                      size_t argc)
{
    struct bytes user, password;
    if (c->identity.login == NULL && !resp_access_locked(c->door)) return RESP_ADMITTED;
    if (c->identity.principal.role_id == 0) c->identity.principal = access_principal_of(c->stream);
    if (!c->identity.current || c->identity.table != c->table) refresh(c);
    enum resp_admission admission = RESP_ANSWERED;
    if (find_credentials(command, argv, argc, &user, &password)) admission = log_in(c, user, password);
    else if (is_allowed(c, command, argv, argc)) admission = RESP_ADMITTED;
    if (admission != RESP_ANSWERED) return admission;
    c->door->stats.errors++;
    if (c->txn != NULL) resp_txn_spoil(c);
    return admission;
}

/* What a connection waits for, or has queued, was checked earlier. If it has lost a privilege since, it is closed. */
void resp_door_access_changed(struct resp_door *d)
{
    for (struct link *k = list_first(&d->conns); k != NULL; k = list_next(&d->conns, k)) {
        struct resp_conn *c = CONTAINER_OF(k, struct resp_conn, link);
        struct resp_identity before = c->identity, *now = &c->identity;
        bool busy = c->txn != NULL || resp_conn_blocked(c) || c->subscriber != NULL;
        if (now->principal.role_id == 0) now->principal = access_principal_of(c->stream);
        refresh(c);
        now->current = false;
        bool lost = (before.on_table & ~now->on_table) != 0 || (before.on_channels & ~now->on_channels) != 0 ||
                    (before.on_cluster & ~now->on_cluster) != 0;
        if (!busy || !lost) continue;
        c->kill = true;
        resp_conn_wake(c);
    }
}
