/* undo_functions.c - cairn.undoable, and the functions that bring back a collection or a database.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/cairn/undo_functions.h"

#include <stdio.h>
#include <stdlib.h>

#include "data/access/role_options.h"
#include "data/audited.h"
#include "document/lost_collections.h"
#include "scalar/value/datetime.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/databases/dropped_databases.h"
#include "sql/catalog/roles/connect_grants.h"
#include "sql/catalog/roles/database_owner.h"
#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/storage/bulk/past.h"
#include "sql/storage/storage.h"

/* A session of its own for the collections, and those of them that can return. */
struct collection_losses {
    struct doc_context context;
    uint32_t table;
    struct buf all; /* struct lost_collection */
};

static bool open_losses(struct sql_txn *txn, struct collection_losses *out, struct sql_error *err)
{
    *out = (struct collection_losses){{.session = data_session_fork(txn->data), .caller = txn->data}};
    enum status st = data_internal_table_open(txn->data, DOCUMENT_TABLE, &out->table, &txn->data_error);
    if (st != ST_OK) return st == ST_NOT_FOUND || sql_txn_ok(txn, st, err);
    lost_collections_list(&out->context, out->table, &out->all);
    return sql_txn_ok(txn, doc_status(&out->context, &txn->data_error), err);
}

static void close_losses(struct collection_losses *losses)
{
    data_session_close(losses->context.session);
    arena_deinit(&losses->context.arena);
    buf_deinit(&losses->all);
}

static bool administers(struct sql_txn *txn, const char *database, struct sql_error *err)
{
    return privileges_check(txn, (struct access_object){ON_DATABASE, database}, MAY_ADMINISTER | MAY_READ, err);
}

/* Whether the current user has the rights of the role that owned a dropped database. */
static bool has_owned(struct sql_txn *txn, struct default_list grants, uint32_t oid)
{
    const struct stored_grant *owner = defaults_database_owner(txn, grants, oid);
    return owner != NULL && (owner->privileges & OWNS_WITHOUT_LEVEL) != 0 &&
           privileges_user_inherits(txn, sql_txn_user(txn), owner->role_name);
}

/* ---- cairn.undoable ---- */

const struct function_column undoable_columns[] = {
    {"name", TYPE_TEXT}, {"statement", TYPE_TEXT}, {"intact_at", TYPE_TIMESTAMPTZ}, {"kind", TYPE_TEXT}, {0}};

struct listed_loss {
    const char *kind, *name, *statement;
    hlc_t at;
    size_t number;
};

struct listing {
    struct arena *arena;
    struct listed_loss *losses;
    size_t count;
};

static void list_loss(struct listing *listing, struct listed_loss loss)
{
    listing->losses = arena_grow(listing->arena, listing->losses, listing->count, sizeof loss);
    loss.number = listing->count;
    listing->losses[listing->count++] = loss;
}

static bool list_table(void *ctx, const struct loss *loss)
{
    struct listing *listing = ctx;
    const char *name = arena_printf(listing->arena, "%s.%s", loss->schema, loss->table->name);
    list_loss(listing, (struct listed_loss){"table", name, loss->dropped ? "DROP" : "TRUNCATE", loss->at});
    return true;
}

static bool list_collections(struct sql_txn *txn, struct listing *listing, struct sql_error *err)
{
    struct collection_losses losses;
    bool ok = open_losses(txn, &losses, err);
    for (size_t i = 0; ok && i < BUF_COUNT(losses.all, struct lost_collection); i++) {
        const struct lost_collection *lost = &BUF_ITEMS(losses.all, struct lost_collection)[i];
        const char *name = arena_printf(listing->arena, "%s.%s", lost->database, lost->name);
        list_loss(listing,
                  (struct listed_loss){"collection", name, arena_strdup(listing->arena, lost->command), lost->at});
    }
    close_losses(&losses);
    return ok;
}

static bool list_databases(struct sql_txn *txn, struct listing *listing, struct sql_error *err)
{
    struct buf all = {0};
    struct sql_error refusal;
    struct default_list grants;
    if (!defaults_read(txn, DEFAULT_DATABASE_GRANTS, false, &grants, err)) return false;
    enum status st = dropped_databases_list(txn->side, listing->arena, &all, &txn->data_error);
    for (size_t i = 0; i < BUF_COUNT(all, struct dropped_database); i++) {
        const struct dropped_database *dropped = &BUF_ITEMS(all, struct dropped_database)[i];
        if (dropped->name[0] != 0 &&
            (administers(txn, dropped->name, &refusal) || has_owned(txn, grants, dropped->oid)))
            list_loss(listing, (struct listed_loss){"database", dropped->name, "DROP", dropped->at});
    }
    buf_deinit(&all);
    return sql_txn_ok(txn, st, err);
}

static int newest_first(const void *x, const void *y)
{
    const struct listed_loss *a = x, *b = y;
    return a->at != b->at ? (a->at < b->at) - (a->at > b->at) : (a->number > b->number) - (a->number < b->number);
}

bool undoable_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    struct listing *listing = state->data;
    if (listing == NULL) {
        listing = state->data = ARENA_NEW(call->state_arena, struct listing);
        *listing = (struct listing){call->state_arena};
        if (!past_each_loss(txn, list_table, listing, err) || !list_collections(txn, listing, err) ||
            !list_databases(txn, listing, err))
            return false;
        if (listing->count != 0) qsort(listing->losses, listing->count, sizeof *listing->losses, newest_first);
    }
    state->done = (size_t)state->position == listing->count;
    if (state->done) return true;
    const struct listed_loss *loss = &listing->losses[state->position++];
    row[0] = value_string(loss->name);
    row[1] = value_string(loss->statement);
    row[2] = value_int((int64_t)hlc_us(loss->at - 1) - SQL_EPOCH_UNIX_US);
    row[3] = value_string(loss->kind);
    return true;
}

/* ---- bringing one back ---- */

/* Gives the first argument, and the last one as the new name. */
static bool read_names(struct call *call, const struct value *args, const char **out_name, const char **out_new_name)
{
    struct sql_context *context = call->context;
    struct bytes name = value_view(args[0]), new_name = value_view(args[call->argument_count - 1]);
    if (MAX(name.n, new_name.n) > 400) return sql_fail(context->error, "42622", "the name is too long");
    *out_name = arena_string(context->arena, name);
    *out_new_name = arena_string(context->arena, new_name);
    return sql_txn_check_writable(context->txn, "undo", context->error);
}

static bool refuse_unknown(const char *kind, const char *name, struct sql_error *err)
{
    sql_error_set(err, strcmp(kind, "database") == 0 ? "3D000" : "42P01",
                  "no %s \"%.130s\" was dropped within the retention", kind, name);
    return sql_hint(err, "cairn.undoable() lists those that were.");
}

/* The drop has taken the owner's grant, which goes by the database's name. A level on another name also covers MongoDB's database of
 * that name, so only an administrator of the cluster gives it. The database is back by now, and a failure is only a warning. */
static void give_owner_its_grant(struct sql_txn *txn, uint32_t oid, const char *name, bool is_renamed)
{
    struct access *access = data_access(data_of(txn->data));
    struct default_list grants;
    struct sql_error unread;
    struct error cause;
    if (access == NULL) return;
    if (!defaults_read(txn, DEFAULT_DATABASE_GRANTS, false, &grants, &unread)) {
        sql_txn_notice(txn, "WARNING", "01007", "the owner of database \"%s\" may lack its rights: %s", name,
                       unread.message);
        return;
    }
    const struct stored_grant *owner = defaults_database_owner(txn, grants, oid);
    if (owner == NULL || privileges_role_administers(txn, owner->role_name)) return;
    struct policy_change grant = {POLICY_GRANT, owner->role_name, .object = {ON_DATABASE, name},
                                  .privileges = database_owner_privileges(owner)};
    bool gives_level = (grant.privileges & MAY_ADMINISTER) != 0;
    if (access_change(access, is_renamed && gives_level ? data_principal(txn->data) : PRINCIPAL_NODE, &grant, 1,
                      &cause) != ST_OK)
        sql_txn_notice(txn, "WARNING", "01007", "role \"%s\" did not get its rights on database \"%s\" back: %s",
                       owner->role_name, name, cause.text);
}

static void bring_connect_along(struct sql_txn *txn, const char *name, const char *new_name)
{
    struct sql_error err;
    if (!connect_grants_release(txn, name, new_name, &err))
        sql_txn_notice(txn, "WARNING", "01007", "database \"%s\" needs new grants of CONNECT: %s", new_name,
                       err.message);
}

/* The database's jobs end soon after the drop. A continuous view would go on giving its last rows, and nobody would notice. */
static void warn_of_stopped_jobs(struct sql_txn *txn, const char *name)
{
    struct sql_error err;
    size_t count = 0;
    struct sql_txn *reader = sql_txn_new(txn->engine, txn->settings, txn->context.hooks);
    reader->storage = storage_session_new();
    reader->context.error = &err;
    sql_txn_set_principal(reader, PRINCIPAL_NODE);
    snprintf(reader->names.database_name, sizeof reader->names.database_name, "%s", name);
    bool ok = database_open(txn, name, &reader->database, &err) && catalog_refresh(reader, &err);
    const struct relation *const *objects = ok ? schema_objects(&reader->names, &count) : NULL;
    if (!ok) sql_txn_notice(txn, "WARNING", "01000", "continuous views and schedules may be stopped: %s", err.message);
    for (size_t i = 0; i < count; i++)
        if (objects[i]->continuous.state_id != 0)
            sql_txn_notice(txn, "WARNING", "01000",
                           "continuous view \"%s\" may have stopped: run REFRESH MATERIALIZED VIEW", objects[i]->name);
    if (ok && schema_find_extension(&reader->names, "pg_cron") != NULL)
        sql_txn_notice(txn, "WARNING", "01000",
                       "the schedules of database \"%s\" may have stopped: call cairn.start_schedules() there", name);
    catalog_end_statement(reader);
    storage_session_free(reader->storage);
    sql_txn_free(reader);
}

/* An owner needs CREATEDB to choose another name, as for a rename. `oid` is 0 if no such database was dropped. */
static bool check_may_return(struct sql_txn *txn, uint32_t oid, const char *name, const char *new_name,
                             struct sql_error *err)
{
    struct default_list grants;
    struct sql_error refusal;
    if (administers(txn, name, &refusal) && administers(txn, new_name, &refusal)) return true;
    if (!defaults_read(txn, DEFAULT_DATABASE_GRANTS, false, &grants, err)) return false;
    uint64_t user_id = privileges_role_id(txn, sql_txn_user(txn));
    bool may_name = strcmp(name, new_name) == 0 || role_has_option(grants_policy(txn), user_id, ROLE_OPTION_CREATEDB);
    if (oid != 0 && has_owned(txn, grants, oid) && may_name && data_principal(txn->data).only_database == NULL)
        return database_check_new_name(txn, name, new_name, err);
    *err = refusal;
    return false;
}

bool undo_database(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    const char *name = NULL, *new_name = NULL;
    struct buf all = {0};
    struct dropped_database newest = {0};
    if (!read_names(call, args, &name, &new_name)) return false;
    if (new_name[0] == 0 || strlen(new_name) > NAME_BYTES_MAX)
        return sql_fail(err, "42602", "the name of a database has 1 to %d bytes", NAME_BYTES_MAX);
    enum status st = dropped_databases_list(txn->side, call->context->arena, &all, &txn->data_error);
    for (size_t left = BUF_COUNT(all, struct dropped_database); left-- != 0 && name[0] != 0;)
        if (strcmp(BUF_ITEMS(all, struct dropped_database)[left].name, name) == 0)
            newest = BUF_ITEMS(all, struct dropped_database)[left];
    buf_deinit(&all);
    uint32_t oid = newest.oid;
    if (st == ST_OK && !check_may_return(txn, oid, name, new_name, err)) return false;
    if (st == ST_OK && oid != 0 && !dropped_database_check_unreserved(txn, &newest, err)) return false;
    bool is_renamed = strcmp(name, new_name) != 0;
    if (st == ST_OK && oid != 0 && is_renamed && !connect_grants_release(txn, new_name, NULL, err)) return false;
    if (st == ST_OK) st = oid != 0 ? dropped_database_return(txn->side, oid, new_name, &txn->data_error) : ST_NOT_FOUND;
    if (st == ST_NOT_FOUND) return refuse_unknown("database", name, err);
    audit_object(data_audited_user(txn->data), st, "create", "database", new_name);
    if (st == ST_EXISTS) return sql_fail(err, "42P04", "database \"%s\" already exists", new_name);
    if (st == ST_OK) give_owner_its_grant(txn, oid, new_name, is_renamed);
    if (st == ST_OK && is_renamed) bring_connect_along(txn, name, new_name);
    if (st == ST_OK) warn_of_stopped_jobs(txn, new_name);
    *out = value_string("");
    return sql_txn_ok(txn, st, err);
}

struct collection_return {
    struct collection_losses losses;
    const struct lost_collection *lost;
    const char *database, *name;
    bool is_taken;
};

static enum status return_collection(struct data_session *s, void *ctx, struct error *err)
{
    struct collection_return *undo = ctx;
    struct doc_context *context = &undo->losses.context;
    doc_clear_error(context);
    struct collection *target = collection_open(context, undo->losses.table, undo->database, undo->name, true);
    undo->is_taken = target->exists;
    if (doc_ok(context) && !undo->is_taken) lost_collection_return(undo->lost, target);
    return doc_status(context, err);
}

static bool find_collection(struct sql_context *context, struct collection_return *undo, const char *name)
{
    for (size_t i = 0; i < BUF_COUNT(undo->losses.all, struct lost_collection); i++) {
        const struct lost_collection *lost = undo->lost = &BUF_ITEMS(undo->losses.all, struct lost_collection)[i];
        size_t length = strlen(lost->database);
        if (strncmp(name, lost->database, length) == 0 && name[length] == '.' &&
            strcmp(name + length + 1, lost->name) == 0)
            return true;
    }
    return refuse_unknown("collection", name, context->error);
}

bool undo_collection(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct sql_txn *txn = context->txn;
    struct sql_error *err = context->error;
    const char *name = NULL, *new_name = NULL;
    if (!read_names(call, args, &name, &new_name)) return false;
    const char *dot = strchr(new_name, '.');
    if (dot == NULL) return sql_fail(err, "42602", "write the name of a collection as DATABASE.NAME");
    struct collection_return undo = {
        .database = arena_string(context->arena, bytes_of(new_name, (size_t)(dot - new_name))), .name = dot + 1};
    if (!administers(txn, undo.database, err)) return false;
    bool ok = open_losses(txn, &undo.losses, err) && find_collection(context, &undo, name);
    if (ok) {
        enum status st = txn_run(undo.losses.context.session, TXN_REPEATABLE_READ, return_collection, &undo,
                                 &txn->data_error);
        ok = st == ST_TOO_OLD ? refuse_unknown("collection", name, err) : sql_txn_ok(txn, st, err);
    }
    close_losses(&undo.losses);
    *out = value_string("");
    return ok && (!undo.is_taken || sql_fail(err, "42P07", "collection \"%s\" already exists", new_name));
}
