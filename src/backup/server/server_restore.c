/* server_restore.c - a node's part in a restore: creates tables and databases, and writes records, chunks and users.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <stdlib.h>

#include "backup/restore/restored_roles.h"
#include "backup/retentions.h"
#include "backup/server/server_internal.h"
#include "backup/unrestored.h"
#include "base/diag.h"
#include "base/mem.h"
#include "blob/transfer.h"
#include "data/access/project_life.h"
#include "data/bulk/bulk.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_cluster_settings.h"
#include "model/catalog/catalog_home.h"
#include "model/catalog/catalog_restore.h"
#include "router/admin/table_change.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/roles/connect_grants.h"
#include "table/clone_family.h"

#define SPLITS_NS (20 * NS_PER_S) /* after which a restore begins with the partitions that there are */

/* A client that comes right after the restore's first or last request may ask any node. */
static enum status set_mark(struct served *r, const char *value)
{
    enum status st = data_set_setting(r->session, DATA_RESTORE_SETTING, value, r->err);
    if (st == ST_OK) project_await_nodes(data_of(r->session));
    return st;
}

enum status serve_mark(struct served *r)
{
    char value[RESTORE_MARK_BYTES];
    struct bytes mark = served_rest(r);
    if (mark.n == 0 || mark.n >= sizeof value) return served_malformed(r);
    snprintf(value, sizeof value, "%.*s", (int)mark.n, (const char *)mark.p);
    return served_audit(r, "restore_begun", set_mark(r, value));
}

/* ---- tables ---- */

/* A backup must open in a cluster with other regions, or none. */
static void leave_unmet_home(struct gate *gate, struct table_definition *d)
{
    struct catalog_regions regions;
    struct error unmet;
    catalog_regions(gate_catalog(gate), 0, &regions);
    if (home_check(&regions, &d->home, d->replicas, &unmet) == ST_OK) return;
    diag(DIAG_WARN, "restore.home_dropped table=%s why=\"%s\"", d->name, unmet.text);
    d->home = (struct home){0};
}

void restored_definition_fit(struct gate *gate, struct table_definition *definition)
{
    leave_unmet_home(gate, definition);
    /* A restored copy shares no files, and its family was named by an id of another cluster. */
    bool is_copy = definition->extra[TABLE_EXTRA_COPIED_AT] != 0;
    definition->extra[TABLE_EXTRA_FAMILY] = is_copy ? CLONE_FAMILY_OWN : 0;
}

enum status serve_create(struct served *r)
{
    struct table_change change = {.verb = TABLE_CREATE};
    struct buf borders = {0};
    if (!definition_decode(&r->in, &change.definition)) return served_malformed(r);
    for (; reader_left(&r->in) != 0 && change.borders.count < TABLE_PARTITIONS_MAX; change.borders.count++) {
        struct point at = point_get(&r->in);
        buf_put(&borders, &at, sizeof at);
    }
    change.borders.at = (void *)borders.p;
    uint32_t project = definition_project(&change.definition);
    enum status st = reader_done(&r->in) ? ST_OK : served_malformed(r);
    struct data_session *in_project = NULL; /* so the limit on an open project's tables applies */
    if (st == ST_OK && project != PROJECT_DEFAULT) st = served_check_building(r, project);
    if (st == ST_NOT_FOUND && served_project_is_open(r, project)) st = served_enter_project(r, project, &in_project);
    if (st != ST_OK) {
        buf_deinit(&borders);
        return st;
    }
    struct error refusal = {0};
    restored_definition_fit(r->gate, &change.definition);
    enum status created = data_change_table(in_project != NULL ? in_project : r->session, &change, &refusal);
    data_session_close(in_project);
    st = data_catch_up(r->session, r->err);
    if (st != ST_OK) return st;
    const struct catalog_table *table = gate_any_table_named(r->gate, project, bytes_str(change.definition.name));
    if (table == NULL) return error_set(r->err, created != ST_OK ? created : ST_NOT_FOUND, "%s", refusal.text);
    buf_put_varint(r->out, table->id);
    return ST_OK;
}

static bool is_boundary(struct served *r, uint32_t table, const struct point *at)
{
    const struct gate_partition *partition = gate_partition_of(r->gate, table, at);
    return partition == NULL || point_equal(&partition->lo, at);
}

static bool may_split(struct served *r, uint32_t id)
{
    const struct catalog_table *table = gate_table(r->gate, id);
    return table != NULL && table->is.by.kind == ORDERED && catalog_may_split(gate_catalog(r->gate), table);
}

/* A partition splits at one point at a time, so each round halves all the parts that the one before has made. */
enum status serve_split(struct served *r)
{
    struct data *data = data_of(r->session);
    struct env *env = env_loop_env(data_loop(data));
    uint32_t table = (uint32_t)reader_varint(&r->in);
    struct point *at = mem_alloc(TABLE_PARTITIONS_MAX * sizeof *at);
    size_t count = 1; /* at[0] stands for the table's beginning */
    while (reader_left(&r->in) != 0 && count < TABLE_PARTITIONS_MAX) at[count++] = point_get(&r->in);
    enum status st = reader_done(&r->in) ? data_catch_up(r->session, r->err) : served_malformed(r);
    uint64_t until_ns = env_now_ns(env) + SPLITS_NS;
    for (size_t step = TABLE_PARTITIONS_MAX / 2; st == ST_OK && step != 0 && env_now_ns(env) < until_ns; step /= 2) {
        for (size_t i = step; i < count && may_split(r, table); i += 2 * step)
            if (!is_boundary(r, table, &at[i])) data_split_soon(data, table, point_unit(&at[i]));
        for (size_t i = step; i < count; i += 2 * step)
            while (st == ST_OK && may_split(r, table) && !is_boundary(r, table, &at[i]) && env_now_ns(env) < until_ns)
                st = data_sleep(r->session, 20 * NS_PER_MS, r->err);
    }
    mem_free(at);
    return st;
}

enum status serve_configure(struct served *r)
{
    struct table_change change = {.verb = TABLE_ALTER,
                                  .given = 1u << TABLE_OPTION_CONSISTENCY | 1u << TABLE_OPTION_RETENTION |
                                           1u << TABLE_OPTION_VALUE_MAX | 1u << TABLE_OPTION_KEYS_MAX |
                                           1u << TABLE_OPTION_BYTES_MAX | 1u << TABLE_OPTION_EVICTION |
                                           1u << TABLE_OPTION_NOTIFY};
    if (!definition_decode(&r->in, &change.definition) || !reader_done(&r->in)) return served_malformed(r);
    return data_change_table(r->session, &change, r->err);
}

enum status serve_salt(struct served *r)
{
    struct table_change change = {.verb = TABLE_SALT};
    struct bytes name = reader_lp(&r->in), key = reader_lp(&r->in);
    uint64_t kind = reader_varint(&r->in), parts = reader_varint(&r->in);
    if (!reader_done(&r->in) || !keys_have_parts((struct partitioner){(uint8_t)kind})) return served_malformed(r);
    definition_init(&change.definition);
    enum status st = definition_name(&change.definition, name, r->err);
    if (st == ST_OK) st = table_change_key(&change, key, parts, bytes_str(salt_kind_name((uint8_t)kind)), r->err);
    if (st == ST_OK) st = data_catch_up(r->session, r->err);
    if (st != ST_OK) return st;
    const struct catalog_table *table = gate_table_named(r->gate, PROJECT_DEFAULT, name);
    const struct catalog_table *salted = table != NULL ? gate_parts_of(r->gate, table, key) : NULL;
    if (salted != NULL && salted->salt.state == SALT_SALTED) {
        buf_put_varint(r->out, salted->id);
        return ST_OK;
    }
    if (salted == NULL) st = data_change_table(r->session, &change, r->err);
    return st == ST_OK ? error_set(r->err, ST_BUSY, "a key is still being salted") : st;
}

static enum status open_database(struct served *r, struct data_session *session)
{
    char name[DATABASE_NAME_MAX + 1];
    struct bytes given = served_rest(r);
    uint32_t oid;
    if (given.n == 0 || given.n >= sizeof name || memchr(given.p, 0, given.n) != NULL)
        return error_set(r->err, ST_INVALID, "the name of a database has 1 to %d bytes", DATABASE_NAME_MAX);
    snprintf(name, sizeof name, "%.*s", (int)given.n, (const char *)given.p);
    enum status st = database_registry_add(session, name, r->err);
    if (st == ST_OK || st == ST_EXISTS) st = database_registry_find(session, name, &oid, r->err);
    if (st == ST_OK) buf_put_varint(r->out, oid);
    return st;
}

enum status serve_release_name(struct served *r)
{
    const char *name = protocol_take_text(&r->in);
    if (!reader_done(&r->in) || name == NULL) return served_malformed(r);
    return connect_grants_release_in(r->session, name, NULL, r->err);
}

enum status serve_database(struct served *r) { return open_database(r, r->session); }

enum status serve_project_database(struct served *r)
{
    struct data_session *session = NULL;
    uint32_t project = (uint32_t)reader_varint(&r->in);
    enum status st = r->in.failed ? served_malformed(r) : served_enter_project(r, project, &session);
    if (st == ST_OK) st = open_database(r, session);
    data_session_close(session);
    return st;
}

/* ---- rows and chunks ---- */

enum status serve_import(struct served *r)
{
    uint32_t table = (uint32_t)reader_varint(&r->in);
    struct partitioner source = {.kind = (uint8_t)reader_varint(&r->in)};
    source.argument = (uint16_t)reader_varint(&r->in);
    uint64_t salt = reader_varint(&r->in);
    return r->in.failed ? served_malformed(r) : data_import(r->session, table, source, salt, served_rest(r), r->err);
}

enum status serve_insert(struct served *r)
{
    uint32_t table = (uint32_t)reader_varint(&r->in);
    struct bytes key = reader_lp(&r->in);
    if (r->in.failed) return served_malformed(r);
    enum status st = data_insert(r->session, table, key, served_rest(r), r->err);
    return st == ST_EXISTS ? ST_OK : st;
}

enum status serve_put_chunk(struct served *r)
{
    struct chunk_id id;
    reader_take(&r->in, &id.blob, sizeof id.blob);
    id.index = (uint32_t)reader_varint(&r->in);
    uint8_t data_slots = (uint8_t)reader_varint(&r->in);
    struct layout layout = layout_of_bytes(data_slots, (uint8_t)reader_varint(&r->in));
    return r->in.failed ? served_malformed(r) : chunk_import(r->files, id, layout, served_rest(r));
}

enum status serve_adopt(struct served *r)
{
    if (reader_left(&r->in) % sizeof(struct blob_id) != 0) return served_malformed(r);
    return blobs_adopt_imported(r->files, served_rest(r));
}

static enum status announce_change(struct data_session *s, void *ctx, struct error *err)
{
    uint32_t table = *(uint32_t *)ctx;
    txn_changes_guarded(s, table);
    const struct catalog_table *known = gate_table(data_gate(data_of(s)), table);
    return known != NULL && database_has_table_name(known->is.name) ? database_note_restored(s, table, err) : ST_OK;
}

enum status serve_imported(struct served *r)
{
    uint32_t table = (uint32_t)reader_varint(&r->in);
    if (!reader_done(&r->in)) return served_malformed(r);
    enum status st = gate_table(r->gate, table) == NULL ? data_catch_up(r->session, r->err) : ST_OK;
    return st == ST_OK ? txn_run(r->session, TXN_READ_COMMITTED, announce_change, &table, r->err) : st;
}

/* ---- settings ---- */

/* A node ignores a name that it does not know and a value that it does not accept, so only their form is checked here. */
enum status serve_settings(struct served *r)
{
    char key[CLUSTER_SETTING_KEY_BYTES], text[CATALOG_NAME_MAX + 1];
    struct bytes settings = bytes_of(r->in.p, reader_left(&r->in));
    enum status st = data_catch_up_settings(r->session, r->err);
    while (st == ST_OK && reader_left(&r->in) != 0) {
        struct bytes name = reader_lp(&r->in), value = reader_lp(&r->in);
        if (r->in.failed || !cluster_setting_key(name, key) || value.n == 0 || value.n >= sizeof text)
            return served_malformed(r);
        if (!inventory_is_cluster_setting(name) || catalog_setting(gate_catalog(r->gate), key)[0] != 0) continue;
        snprintf(text, sizeof text, "%.*s", (int)value.n, (const char *)value.p);
        st = data_set_setting(r->session, key, text, r->err);
        if (st == ST_OK)
            buf_printf(r->out, "%s%.*s = %s", r->out->n != 0 ? ", " : "", (int)name.n, (const char *)name.p, text);
    }
    if (st == ST_OK) st = retentions_restore(r->session, settings, r->err);
    return st == ST_OK ? unrestored_remind(r->session, settings, r->err) : st;
}

enum status serve_dismiss(struct served *r)
{
    return reader_done(&r->in) ? unrestored_dismiss(r->session, r->err) : served_malformed(r);
}

/* ---- users ---- */

static enum status add_roles(struct served *r, const struct policy *from)
{
    struct access *access = data_access(data_of(r->session));
    struct buf changes = {0};
    restored_roles_plan(from, access_policy(access), &changes, r->out);
    size_t count = changes.n / sizeof(struct policy_change);
    enum status st = count != 0 ? access_change(access, r->principal, (void *)changes.p, count, r->err) : ST_OK;
    buf_deinit(&changes);
    return st;
}

/* One request, because the first users lock the cluster against the next. */
enum status serve_finish(struct served *r)
{
    struct policy policy = {0};
    if (!policy_decode(served_rest(r), &policy)) return served_malformed(r);
    enum status st = data_catch_up_settings(r->session, r->err);
    if (st == ST_OK) st = add_roles(r, &policy);
    policy_deinit(&policy);
    return st == ST_OK ? served_audit(r, "restore_finished", set_mark(r, "")) : st;
}
