/* subscription_ddl.c - the statements on subscriptions. Their work is done by job/subscription.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/replication/subscription_ddl.h"

#include <strings.h>

#include "data/audited.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/replication/publication.h"
#include "sql/catalog/replication/slots.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/replication/publisher.h"

#define ALTER(kind) PG_QUERY__ALTER_SUBSCRIPTION_TYPE__ALTER_SUBSCRIPTION_##kind

enum option {
    OPTION_CONNECT,
    OPTION_CREATE_SLOT,
    OPTION_COPY_DATA,
    OPTION_ENABLED,
    OPTION_REFRESH,
    OPTION_TWO_PHASE,
    OPTION_BINARY,
    OPTION_STREAMING,
    OPTION_DISABLE_ON_ERROR,
    OPTION_SLOT_NAME, /* from here on they are not Boolean */
    OPTION_SYNCHRONOUS_COMMIT,
    OPTION_LSN,
    OPTION_COUNT
};
#define BIT(option)    (1u << OPTION_##option)
#define STORED_OPTIONS (BIT(BINARY) | BIT(STREAMING) | BIT(DISABLE_ON_ERROR) | BIT(SLOT_NAME) | BIT(SYNCHRONOUS_COMMIT))

struct edit {
    struct ddl *ddl;
    struct subscription_store store;
    struct subscription it;
    struct remote *remote;
    unsigned given, on; /* a bit for each enum option */
};

/* ---- options ---- */

static bool set_slot(struct edit *e, const char *name)
{
    e->it.slot = strcmp(name, "none") == 0 ? "" : name;
    return (*name != 0 && strlen(name) <= NAME_BYTES_MAX &&
            name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_")] == 0) ||
           sql_fail(e->ddl->err, "42602",
                    "a replication slot name has up to 63 lower-case letters, digits and underscores");
}

static bool set_text_option(struct edit *e, enum option option, const char *text)
{
    static const char *const levels[] = {"off", "on", "local", "remote_write", "remote_apply", "false", "true"};
    struct sql_error *err = e->ddl->err;
    if (option == OPTION_SLOT_NAME) return set_slot(e, text);
    if (option == OPTION_LSN) {
        e->it.skip = 0;
        if (strcmp(text, "none") == 0) return true;
        if (!lsn_parse(bytes_str(text), &e->it.skip)) return sql_fail(err, "22P02", "invalid input syntax for an LSN");
        return (e->it.skip != 0 && e->it.skip >= e->it.position) ||
               sql_fail(err, "22023", "the subscription is already past that LSN");
    }
    for (size_t i = 0; i < ARRAY_COUNT(levels); i++) {
        e->it.synchronous_commit = levels[i];
        if (strcasecmp(text, levels[i]) == 0) return true;
    }
    return sql_fail(err, "22023", "invalid value for parameter \"synchronous_commit\"");
}

/* Options of PostgreSQL 16 and 17. Only `origin = any` and `failover = false` say what Cairn does anyway. */
static bool check_newer_option(struct edit *e, const PgQuery__DefElem *given, bool *out_is_newer)
{
    const char *name = given->defname, *text = option_text(given, e->ddl->arena);
    bool is_origin = strcmp(name, "origin") == 0, is_failover = strcmp(name, "failover") == 0, on = true;
    if (text == NULL) text = "true";
    *out_is_newer = is_origin || is_failover || strcmp(name, "run_as_owner") == 0 ||
                    strcmp(name, "password_required") == 0 ||
                    (strcmp(name, "streaming") == 0 && strcasecmp(text, "parallel") == 0);
    if (is_failover && !option_bool(given, e->ddl->arena, &on, e->ddl->err)) return false;
    return !*out_is_newer || !on || (is_origin && strcasecmp(text, "any") == 0) ||
           sql_fail(e->ddl->err, "0A000", "a subscription with %s = %s is not supported", name, text);
}

static bool read_options(struct edit *e, PgQuery__Node *const *options, size_t count, unsigned allowed)
{
    static const char *const names[OPTION_COUNT] = {"connect",
                                                    "create_slot",
                                                    "copy_data",
                                                    "enabled",
                                                    "refresh",
                                                    "two_phase",
                                                    "binary",
                                                    "streaming",
                                                    "disable_on_error",
                                                    "slot_name",
                                                    "synchronous_commit",
                                                    "lsn"};
    static const uint64_t flags[OPTION_COUNT] = {[OPTION_BINARY] = SUBSCRIPTION_BINARY,
                                                 [OPTION_STREAMING] = SUBSCRIPTION_STREAMING,
                                                 [OPTION_DISABLE_ON_ERROR] = SUBSCRIPTION_DISABLE_ON_ERROR};
    struct sql_error *err = e->ddl->err;
    for (size_t i = 0; i < count; i++) {
        const PgQuery__DefElem *given = options[i]->def_elem;
        unsigned option = 0;
        bool on, is_newer;
        if (!check_newer_option(e, given, &is_newer)) return false;
        if (is_newer) continue;
        while (option < OPTION_COUNT && strcmp(names[option], given->defname) != 0) option++;
        if (option == OPTION_COUNT || !(allowed & 1u << option))
            return sql_fail(err, "42601", "unrecognized subscription parameter: \"%s\"", given->defname);
        if (e->given & 1u << option) return sql_fail(err, "42601", "conflicting or redundant options");
        e->given |= 1u << option;
        if (option >= OPTION_SLOT_NAME) {
            const char *text = option_text(given, e->ddl->arena);
            if (text == NULL) return sql_fail(err, "42601", "%s requires a parameter", given->defname);
            if (!set_text_option(e, (enum option)option, text)) return false;
            continue;
        }
        if (!option_bool(given, e->ddl->arena, &on, err)) return false;
        e->on = on ? e->on | 1u << option : e->on & ~(1u << option);
        e->it.flags = on ? e->it.flags | flags[option] : e->it.flags & ~flags[option];
    }
    return !(e->on & BIT(TWO_PHASE)) || sql_unsupported(err, "a subscription with two_phase");
}

/* Turns off the options that can't be on without another. */
static bool exclude(struct edit *e, unsigned options, const char *cause)
{
    bool contradicted = (e->given & e->on & options) != 0;
    e->on &= ~options;
    return !contradicted || sql_fail(e->ddl->err, "42601", "%s contradicts another option", cause);
}

static bool set_connection(struct edit *e, const char *text)
{
    struct conninfo info;
    e->it.connection = text;
    return conninfo_parse(text, e->ddl->arena, &info, e->ddl->err);
}

static bool change_publications(struct edit *e, PgQuery__Node *const *names, size_t count, bool drops)
{
    struct subscription *it = &e->it;
    struct sql_error *err = e->ddl->err;
    for (size_t i = 0; i < count; i++) {
        const char *name = string_of(names[i]);
        size_t at = 0;
        while (at < it->publication_count && strcmp(it->publications[at], name) != 0) at++;
        if (drops != (at < it->publication_count))
            return sql_fail(err, drops ? "42P17" : "42710", "publication \"%s\" is %s in subscription \"%s\"", name,
                            drops ? "not" : "already", it->name);
        if (at == SUBSCRIPTION_PUBLICATIONS_MAX)
            return sql_fail(err, "54000", "a subscription has at most %d publications", SUBSCRIPTION_PUBLICATIONS_MAX);
        if (drops) OBJECT_REMOVE(it->publications, it->publication_count, at);
        else it->publications[it->publication_count++] = name;
    }
    return it->publication_count != 0 || sql_fail(err, "42P17", "cannot drop all the publications from a subscription");
}

/* ---- the source ---- */

static bool connect_to_source(struct edit *e)
{
    struct ddl *ddl = e->ddl;
    struct publisher_identity source;
    if (!publisher_connect(ddl->txn, &e->it, ddl->arena, &e->remote, ddl->err) ||
        !publisher_identify(e->remote, ddl->arena, &source, ddl->err))
        return false;
    e->it.refreshed = source.lsn;
    return true;
}

static bool add_table(struct edit *e, const struct published_table *published, struct subscribed_table *known,
                      size_t known_count, bool *kept)
{
    struct ddl *ddl = e->ddl;
    const struct relation *local = schema_find_relation(&ddl->txn->names, published->schema, published->name);
    if (local == NULL)
        return sql_fail(ddl->err, "42P01", "relation \"%s.%s\" does not exist", published->schema, published->name);
    if (!table_is_publishable(local))
        return sql_fail(ddl->err, "42809", "cannot use relation \"%s.%s\" as logical replication target",
                        published->schema, published->name);
    const struct subscribed_table *old = subscribed_find(known, known_count, local->oid);
    if (old != NULL) kept[old - known] = true;
    if (old != NULL && old->source_oid == published->oid) return true;
    struct subscribed_table table = {local->oid, published->oid,
                                     old != NULL ? SUBSCRIBED_TO_REPLACE : SUBSCRIBED_TO_COPY,
                                     .rows_estimate = published->rows_estimate};
    if (!(e->on & BIT(COPY_DATA))) table.state = SUBSCRIBED_COPIED;
    else if (old != NULL)
        sql_txn_notice(ddl->txn, "NOTICE", "00000",
                       "the source has replaced table \"%s\": it will be emptied and copied again", local->name);
    return subscribed_put(&e->store, e->it.oid, &table) && sql_txn_poll(ddl->txn, ddl->err);
}

/* The nearest of the table's ancestors that is in the list, or NULL. */
static const struct relation *listed_ancestor(struct edit *e, const struct relation *table,
                                              struct subscribed_table *list, size_t count)
{
    do table = partition_parent(&e->ddl->txn->names, table);
    while (table != NULL && subscribed_find(list, count, table->oid) == NULL);
    return table;
}

static bool check_no_ancestors(struct edit *e, struct subscribed_table *tables, size_t count,
                               struct subscribed_table *others, size_t other_count)
{
    for (size_t i = 0; i < count; i++) {
        const struct relation *table = schema_object(&e->ddl->txn->names, tables[i].oid);
        const struct relation *root = table != NULL ? listed_ancestor(e, table, others, other_count) : NULL;
        if (root == NULL) continue;
        sql_error_set(e->ddl->err, "55000",
                      "the rows of \"%s\" would be copied twice: under that name, and as part of \"%s\"", table->name,
                      root->name);
        return sql_hint(e->ddl->err,
                        "Take the table out of the subscription, empty it, and then add its new publication.");
    }
    return true;
}

/* A root may take the place of its partition in the source's list, or the reverse. `gone` are the copied tables that have left it. */
static bool check_copied_once(struct edit *e, struct subscribed_table *gone, size_t gone_count)
{
    struct subscribed_table *tables;
    size_t count, new_count = 0;
    if (gone_count == 0) return true;
    if (!subscribed_list(&e->store, e->it.oid, &tables, &count)) return false;
    for (size_t i = 0; i < count; i++)
        if (tables[i].state == SUBSCRIBED_TO_COPY) tables[new_count++] = tables[i];
    return check_no_ancestors(e, gone, gone_count, tables, new_count) &&
           check_no_ancestors(e, tables, new_count, gone, gone_count);
}

static bool refresh_tables(struct edit *e)
{
    struct ddl *ddl = e->ddl;
    struct published_table *published;
    struct subscribed_table *known;
    size_t count, known_count, gone_count = 0;
    if (!connect_to_source(e) || !publisher_tables(e->remote, &e->it, ddl->arena, &published, &count, ddl->err) ||
        !subscribed_list(&e->store, e->it.oid, &known, &known_count))
        return false;
    bool *kept = ARENA_ARRAY(ddl->arena, bool, known_count + 1);
    for (size_t i = 0; i < count; i++)
        if (!add_table(e, &published[i], known, known_count, kept)) return false;
    for (size_t i = 0; i < known_count; i++) {
        if (kept[i]) continue;
        if (!subscribed_remove(&e->store, e->it.oid, known[i].oid)) return false;
        if (known[i].state == SUBSCRIBED_COPIED) known[gone_count++] = known[i];
    }
    return check_copied_once(e, known, gone_count);
}

/* ---- statements ---- */

/* A job ends when it finds that its subscription names another, or none. */
static bool set_enabled(struct edit *e, bool enabled)
{
    struct sql_txn *txn = e->ddl->txn;
    if (!enabled) e->it.job = 0;
    if (!enabled || (e->it.job != 0 && e->it.cluster == data_cluster_number(data_of(txn->data)))) return true;
    if (*e->it.slot == 0)
        return sql_fail(e->ddl->err, "55000", "cannot enable subscription that does not have a slot name");
    e->it.cluster = data_cluster_number(data_of(txn->data));
    return sql_txn_ok(txn,
                      txn->engine->options.start_subscription(txn->data, sql_txn_database(txn), e->it.oid, e->it.name,
                                                              &e->it.job, &txn->data_error),
                      e->ddl->err);
}

static bool store(struct edit *e)
{
    e->it.revision++;
    e->it.error = e->it.sqlstate = "";
    return subscription_put(&e->store, &e->it);
}

static bool find_oid(struct edit *e, const char *name, uint32_t *out)
{
    struct subscription *all;
    size_t count;
    *out = 0;
    if (!subscription_list(&e->store, &all, &count)) return false;
    for (size_t i = 0; i < count; i++)
        if (strcmp(all[i].name, name) == 0) *out = all[i].oid;
    return true;
}

static bool take_name(struct edit *e, const char *name)
{
    uint32_t oid;
    e->it.name = name;
    return subscription_lock_names(&e->store) && find_oid(e, name, &oid) &&
           (oid == 0 || sql_fail(e->ddl->err, "42710", "subscription \"%s\" already exists", name));
}

static bool lock_existing(struct edit *e, const char *name)
{
    uint32_t oid;
    return find_oid(e, name, &oid) && (oid == 0 || subscription_get(&e->store, oid, DATA_EXCLUSIVE, &e->it)) &&
           (e->it.oid != 0 || sql_fail(e->ddl->err, "42704", "subscription \"%s\" does not exist", name));
}

static const char *drop_slot_command(struct edit *e)
{
    return arena_printf(e->ddl->arena, "DROP_REPLICATION_SLOT %s WAIT", remote_identifier(e->ddl->arena, e->it.slot));
}

/* It commits here, so that the slot can be dropped again if that fails. */
static bool create_with_slot(struct edit *e)
{
    struct ddl *ddl = e->ddl;
    struct sql_error ignored;
    if (!publisher_create_slot(e->remote, e->it.slot, false, ddl->arena, &e->it.position, ddl->err)) return false;
    if (store(e) && sql_txn_restart(ddl->txn, ddl->err)) {
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "created replication slot \"%s\" on publisher", e->it.slot);
        return true;
    }
    if (sql_error_class(ddl->err) != ERROR_OUTCOME_UNKNOWN)
        remote_query(e->remote, drop_slot_command(e), ddl->arena, NULL, &ignored);
    return false;
}

static bool create_subscription(struct edit *e, const PgQuery__CreateSubscriptionStmt *node)
{
    struct ddl *ddl = e->ddl;
    const unsigned needs_slot = BIT(ENABLED) | BIT(CREATE_SLOT);
    e->it.synchronous_commit = "off";
    e->it.publications = ARENA_ARRAY(ddl->arena, const char *, SUBSCRIPTION_PUBLICATIONS_MAX);
    if (!read_options(e, node->options, node->n_options, ~(BIT(REFRESH) | BIT(LSN))) ||
        (e->it.slot == NULL && !set_slot(e, node->subname)) ||
        (!(e->on & BIT(CONNECT)) && !exclude(e, needs_slot | BIT(COPY_DATA), "connect = false")))
        return false;
    if (*e->it.slot == 0 && (e->on & needs_slot))
        return sql_fail(ddl->err, "42601", "slot_name = NONE needs enabled = false and create_slot = false");
    bool creates_slot = (e->on & BIT(CREATE_SLOT)) != 0;
    if ((creates_slot &&
         !sql_txn_check_alone(ddl->txn, "CREATE SUBSCRIPTION ... WITH (create_slot = true)", ddl->err)) ||
        !take_name(e, node->subname) || !set_connection(e, node->conninfo) ||
        !change_publications(e, node->publication, node->n_publication, false) ||
        !catalog_new_oid(ddl->txn, &e->it.oid, ddl->err))
        return false;
    if (!(e->on & BIT(CONNECT)))
        sql_txn_notice(ddl->txn, "WARNING", "01000",
                       "no table is subscribed until ALTER SUBSCRIPTION ... REFRESH PUBLICATION");
    else if (!refresh_tables(e)) return false;
    return set_enabled(e, (e->on & BIT(ENABLED)) != 0) && (creates_slot ? create_with_slot(e) : store(e));
}

static bool alter(struct edit *e, const PgQuery__AlterSubscriptionStmt *node)
{
    PgQuery__Node *const *options = node->options;
    size_t count = node->n_options;
    switch (node->kind) {
    case ALTER(OPTIONS):
        return read_options(e, options, count, STORED_OPTIONS) &&
               (*e->it.slot != 0 || e->it.job == 0 ||
                sql_fail(e->ddl->err, "55000", "cannot set slot_name = NONE for enabled subscription"));
    case ALTER(CONNECTION): return set_connection(e, node->conninfo);
    case ALTER(REFRESH): return read_options(e, options, count, BIT(COPY_DATA)) && refresh_tables(e);
    case ALTER(ENABLED): return read_options(e, options, count, BIT(ENABLED)) && set_enabled(e, e->on & BIT(ENABLED));
    case ALTER(SKIP): return read_options(e, options, count, BIT(LSN));
    default:
        if (node->kind == ALTER(SET_PUBLICATION)) e->it.publication_count = 0;
        return read_options(e, options, count, BIT(COPY_DATA) | BIT(REFRESH)) &&
               change_publications(e, node->publication, node->n_publication, node->kind == ALTER(DROP_PUBLICATION)) &&
               (!(e->on & BIT(REFRESH)) || refresh_tables(e));
    }
}

/* The source drops the slot once the job has let go of it, so the subscription is first disabled by a commit of its own. */
static bool drop_slot(struct edit *e)
{
    struct ddl *ddl = e->ddl;
    if (!sql_txn_check_alone(ddl->txn, "DROP SUBSCRIPTION", ddl->err)) return false;
    if (!publisher_connect(ddl->txn, &e->it, ddl->arena, &e->remote, ddl->err))
        return sql_hint(ddl->err, "To leave its slot at the source, use ALTER SUBSCRIPTION ... DISABLE and then "
                                  "ALTER SUBSCRIPTION ... SET (slot_name = NONE).");
    if (!set_enabled(e, false) || !store(e) || !sql_txn_restart(ddl->txn, ddl->err)) return false;
    bool dropped = remote_query(e->remote, drop_slot_command(e), ddl->arena, NULL, ddl->err);
    if (!dropped && strcmp(ddl->err->sqlstate, "42704") != 0) return false;
    sql_txn_notice(ddl->txn, "NOTICE", "00000",
                   dropped ? "dropped replication slot \"%s\" on publisher"
                           : "replication slot \"%s\" was already gone",
                   e->it.slot);
    struct subscription again;
    return subscription_get(&e->store, e->it.oid, DATA_EXCLUSIVE, &again);
}

static bool drop_subscription(struct edit *e, const PgQuery__DropSubscriptionStmt *node)
{
    struct sql_txn *txn = e->ddl->txn;
    if (!lock_existing(e, node->subname)) {
        if (!node->missing_ok || strcmp(e->ddl->err->sqlstate, "42704") != 0) return false;
        sql_txn_notice(txn, "NOTICE", "00000", "subscription \"%s\" does not exist, skipping", node->subname);
        return true;
    }
    /* In a cluster that was restored from a backup, the slot is the original's. */
    bool is_restored = e->it.cluster != 0 && e->it.cluster != data_cluster_number(data_of(txn->data));
    if (*e->it.slot != 0 && is_restored)
        sql_txn_notice(txn, "WARNING", "01000", "replication slot \"%s\" is another cluster's, and stays at the source",
                       e->it.slot);
    return (*e->it.slot == 0 || is_restored || drop_slot(e)) && subscription_remove(&e->store, e->it.oid);
}

const char *subscription_statement_tag(const PgQuery__Node *node)
{
    if (NODE_IS(node, CREATE_SUBSCRIPTION_STMT)) return "CREATE SUBSCRIPTION";
    if (NODE_IS(node, DROP_SUBSCRIPTION_STMT)) return "DROP SUBSCRIPTION";
    bool alters = NODE_IS(node, ALTER_SUBSCRIPTION_STMT) ||
                  (NODE_IS(node, RENAME_STMT) && node->rename_stmt->rename_type == OBJECT_TYPE(SUBSCRIPTION)) ||
                  (NODE_IS(node, ALTER_OWNER_STMT) && node->alter_owner_stmt->object_type == OBJECT_TYPE(SUBSCRIPTION));
    return alters ? "ALTER SUBSCRIPTION" : NULL;
}

static bool run_statement(struct edit *e, const PgQuery__Node *node)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_CREATE_SUBSCRIPTION_STMT: return create_subscription(e, node->create_subscription_stmt);
    case PG_QUERY__NODE__NODE_DROP_SUBSCRIPTION_STMT: return drop_subscription(e, node->drop_subscription_stmt);
    case PG_QUERY__NODE__NODE_ALTER_SUBSCRIPTION_STMT:
        return lock_existing(e, node->alter_subscription_stmt->subname) && alter(e, node->alter_subscription_stmt) &&
               store(e);
    case PG_QUERY__NODE__NODE_RENAME_STMT:
        return lock_existing(e, string_of(node->rename_stmt->object)) && take_name(e, node->rename_stmt->newname) &&
               store(e);
    default: return lock_existing(e, string_of(node->alter_owner_stmt->object)); /* it has no owner */
    }
}

bool subscription_statement_run(struct ddl *ddl, const PgQuery__Node *node)
{
    struct edit e = {ddl, subscription_store_of(ddl->txn, ddl->arena, ddl->err),
                     .on = BIT(CONNECT) | BIT(CREATE_SLOT) | BIT(COPY_DATA) | BIT(ENABLED) | BIT(REFRESH)};
    if (!privileges_check_cluster(ddl->txn, MAY_ADMINISTER, ddl->err)) return false;
    bool ok = run_statement(&e, node);
    remote_close(e.remote);
    const char *action = NODE_IS(node, CREATE_SUBSCRIPTION_STMT) ? "create"
                         : NODE_IS(node, DROP_SUBSCRIPTION_STMT) ? "drop"
                                                                 : "alter";
    if (ok && e.it.oid != 0) audit_object(data_audited_user(ddl->txn->data), ST_OK, action, "subscription", e.it.name);
    return ok;
}
