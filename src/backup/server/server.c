/* server.c - a node's part in backups: holds history, chooses the moment, and exports.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The hold is a setting of the catalog, "OWNER RENEWALS". Nothing rests on it for correctness: a partition that has lost the
 * history of a moment refuses to export it. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "backup/repository/inventory.h"
#include "backup/server/server_internal.h"
#include "base/diag.h"
#include "base/hash.h"
#include "blob/transfer.h"
#include "data/access/project.h"
#include "data/audited.h"
#include "data/bulk/transfer_stamp.h"
#include "data/read_only.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate_restore.h"
#include "router/gate/gate_role.h"

#define OWNERLESS_HOLD "0 0"

static uint64_t setting_number(const struct catalog *catalog, const char *name)
{
    return strtoull(catalog_setting(catalog, name), NULL, 10);
}

static enum status set_number(struct served *r, const char *name, uint64_t number)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, number);
    return data_set_setting(r->session, name, text, r->err);
}

enum status served_audit(struct served *r, const char *event, enum status st)
{
    struct audit audit;
    if (audit_begin(&audit, event,
                    (struct audit_user){access_audited_name(data_access(data_of(r->session)), r->principal)}, st))
        audit_end(&audit);
    return st;
}

static enum status serve_expect(struct served *r)
{
    uint64_t max_age_ms = reader_varint(&r->in);
    return reader_done(&r->in) ? set_number(r, BACKUP_MAX_AGE_SETTING, max_age_ms) : served_malformed(r);
}

static enum status serve_version(struct served *r)
{
    buf_put_varint(r->out, gate_cluster_version(r->gate));
    return ST_OK;
}

/* ---- the hold ---- */

/* A schedule's next runner goes on with the moment of one that has died, so its history must be kept until that runner has the hold.
 * So the hold first loses only its owner, and lapses a second time if nobody takes it. */
static const char *value_after_lapse(const struct gate *gate, const char *seen)
{
    bool awaits_runner = strcmp(seen, OWNERLESS_HOLD) != 0 && catalog_backup_schedule_id(gate_catalog(gate)) != 0;
    return awaits_runner ? OWNERLESS_HOLD : "";
}

/* Clocks are not compared: the hold has lapsed when its value has stayed the same for a while. */
static void watch_hold(void *data)
{
    struct data_session *session = data_session_open(data, PRINCIPAL_NODE);
    struct gate *gate = data_gate(data);
    char seen[CATALOG_NAME_MAX + 1];
    struct error err;
    while (data_history_held(gate_catalog(gate))) {
        snprintf(seen, sizeof seen, "%s", catalog_setting(gate_catalog(gate), DATA_HOLD_SETTING));
        if (data_sleep(session, BACKUP_HOLD_NS, &err) != ST_OK) break;
        if (data_catch_up_settings(session, &err) != ST_OK || seen[0] == 0) continue;
        if (strcmp(seen, catalog_setting(gate_catalog(gate), DATA_HOLD_SETTING)) != 0) continue;
        if (data_set_setting(session, DATA_HOLD_SETTING, value_after_lapse(gate, seen), &err) == ST_OK)
            diag(DIAG_WARN, "backup.abandoned");
    }
    data_session_close(session);
}

void backup_watch_hold(struct data *data, const struct catalog *old, const struct catalog *catalog)
{
    if (data_history_held(catalog) && !data_history_held(old) && !data_stopping(data))
        data_spawn(data, watch_hold, data);
}

/* 0: any backup may take the hold. */
static uint64_t hold_owner(struct served *r) { return setting_number(gate_catalog(r->gate), DATA_HOLD_SETTING); }

static enum status check_owner(struct served *r, uint64_t owner)
{
    enum status st = data_catch_up_settings(r->session, r->err);
    if (st != ST_OK || hold_owner(r) == owner) return st;
    return error_set(r->err, ST_TOO_OLD,
                     "the cluster stopped keeping history for this backup, which was silent for too long");
}

static enum status serve_hold(struct served *r)
{
    uint64_t owner = reader_varint(&r->in), renewals = reader_varint(&r->in);
    char value[48];
    if (!reader_done(&r->in) || owner == 0) return served_malformed(r);
    enum status st = renewals != 0 ? check_owner(r, owner) : data_catch_up_settings(r->session, r->err);
    if (st != ST_OK) return st;
    if (hold_owner(r) != 0 && hold_owner(r) != owner)
        return error_set(r->err, ST_BUSY, "another backup of this cluster is running");
    snprintf(value, sizeof value, "%" PRIu64 " %" PRIu64, owner, renewals);
    st = data_set_setting(r->session, DATA_HOLD_SETTING, value, r->err);
    return renewals == 0 ? served_audit(r, "backup_begun", st) : st;
}

static enum status serve_release(struct served *r)
{
    uint64_t owner = reader_varint(&r->in);
    hlc_t finished = reader_varint(&r->in);
    if (!reader_done(&r->in)) return served_malformed(r);
    enum status st = finished != 0
                         ? served_audit(r, "backup_finished", set_number(r, BACKUP_LAST_SETTING, hlc_ms(finished)))
                         : ST_OK;
    if (st == ST_OK) st = data_catch_up_settings(r->session, r->err);
    return st == ST_OK && hold_owner(r) == owner ? data_set_setting(r->session, DATA_HOLD_SETTING, "", r->err) : st;
}

/* ---- the moment ---- */

static void put_inventory(struct served *r, hlc_t moment)
{
    inventory_encode(gate_catalog(r->gate), access_policy(data_access(data_of(r->session))), moment, r->out);
}

static enum status serve_inventory(struct served *r)
{
    enum status st = data_catch_up_settings(r->session, r->err);
    if (st == ST_OK) put_inventory(r, 0);
    return st;
}

/* The latest time of any partition, once all of them keep history: so the moment has every acknowledged write. */
static enum status find_moment(struct served *r, const struct catalog *catalog, hlc_t *out)
{
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < catalog->table_count; i++) {
        const struct catalog_table *table = &catalog->tables[i];
        *out = MAX(*out,
                   table->dropped.at); /* the backup lacks the table, so the archive must too from the moment on */
        if (table->successor_of != 0 || table->id == TABLE_CATALOG || table->is.by.kind == EVERYWHERE) continue;
        if (catalog_table_is_dropped(table)) continue;
        if (table->salt.of != 0 && table->salt.state != SALT_SALTED)
            return error_set(r->err, ST_BUSY, "a key of table '%s' is being salted or unsalted", table->is.name);
        st = data_held_time(r->session, table->id, out, r->err);
        if (st != ST_OK) error_prefix(r->err, st, "table '%s': ", table->is.name);
    }
    return st == ST_NOT_FOUND ? ST_BUSY : st; /* dropped meanwhile */
}

/* It changes when a project becomes whole, or ceases to be. */
static uint64_t digest_of_whole_projects(const struct served *r)
{
    const struct policy *policy = access_policy(data_access(data_of(r->session)));
    uint64_t digest = 0;
    for (size_t i = 0; i < policy->project_count; i++)
        if (project_is_whole(&policy->projects[i])) digest = hash_u64(digest + policy->projects[i].id);
    return digest;
}

/* The inventory is listed after the moment is found, so neither the tables nor the whole projects may have changed meanwhile. */
static enum status serve_moment(struct served *r)
{
    uint64_t owner = reader_varint(&r->in);
    hlc_t moment = 0;
    enum status st = reader_done(&r->in) ? check_owner(r, owner) : served_malformed(r);
    if (st != ST_OK) return st;
    struct catalog *before = catalog_ref((struct catalog *)gate_catalog(r->gate));
    uint64_t projects_before = digest_of_whole_projects(r);
    st = find_moment(r, before, &moment);
    if (st == ST_OK) st = check_owner(r, owner);
    if (st == ST_OK && gate_catalog(r->gate)->tables_epoch != before->tables_epoch)
        st = error_set(r->err, ST_BUSY, "tables keep being created, changed or dropped");
    if (st == ST_OK && digest_of_whole_projects(r) != projects_before)
        st = error_set(r->err, ST_BUSY, "projects keep being created or purged");
    catalog_unref(before);
    if (st == ST_OK) put_inventory(r, moment);
    return st;
}

/* ---- reading ---- */

static struct data_export take_export(struct served *r)
{
    struct data_export request = {.table = (uint32_t)reader_varint(&r->in), .for_backup = true};
    request.rows = (uint32_t)reader_varint(&r->in);
    request.ts = reader_varint(&r->in);
    request.keys_only = reader_varint(&r->in) != 0;
    request.bytes_max = reader_varint(&r->in);
    request.until = point_get(&r->in);
    request.position = served_rest(r);
    return request;
}

static enum status serve_export(struct served *r)
{
    struct data_export request = take_export(r);
    request.background = true;
    return r->in.failed ? served_malformed(r) : data_export(r->session, &request, r->out, r->err);
}

static enum status serve_stamp(struct served *r)
{
    struct data_export request = take_export(r);
    return r->in.failed || request.ts == 0 ? served_malformed(r)
                                           : data_export_stamp(r->session, &request, r->out, r->err);
}

static enum status serve_read_chunk(struct served *r)
{
    struct chunk_id id;
    reader_take(&r->in, &id.blob, sizeof id.blob);
    id.index = (uint32_t)reader_varint(&r->in);
    return reader_done(&r->in) ? chunk_export(r->files, id, r->out) : served_malformed(r);
}

/* ---- dispatch ---- */

static const struct {
    const char *verb;
    enum status (*serve)(struct served *r);
} handlers[] = {
    {"inventory", serve_inventory},
    {"hold", serve_hold},
    {"moment", serve_moment},
    {"release", serve_release},
    {"expect", serve_expect},
    {"set-schedule", serve_set_schedule},
    {"check-schedule", serve_check_schedule},
    {"remove-schedule", serve_remove_schedule},
    {"cold-set", serve_cold_set},
    {"cold-check", serve_cold_check},
    {"cold-remove", serve_cold_remove},
    {"record-window", serve_record_window},
    {"record-tables", serve_record_tables},
    {"record-old-versions", serve_record_old_versions},
    {"record-findings", serve_record_findings},
    {"record-chain", serve_record_chain},
    {"record-check", serve_record_check},
    {"record-failure", serve_record_failure},
    {"export", serve_export},
    {"stamp", serve_stamp},
    {"read-chunk", serve_read_chunk},
    {"mark", serve_mark},
    {"create", serve_create},
    {"configure", serve_configure},
    {"salt", serve_salt},
    {"release-name", serve_release_name},
    {"database", serve_database},
    {"project-database", serve_project_database},
    {"finish-database", serve_finish_database},
    {"import", serve_import},
    {"insert", serve_insert},
    {"put-chunk", serve_put_chunk},
    {"adopt", serve_adopt},
    {"imported", serve_imported},
    {"settings", serve_settings},
    {"dismiss", serve_dismiss},
    {"finish", serve_finish},
    {"reserve-projects", serve_reserve_projects},
    {"finish-projects", serve_finish_projects},
    {"add-project", serve_add_project},
    {"renew-project", serve_renew_project},
    {"discard-project", serve_discard_project},
    {"import-buckets", serve_import_buckets},
    {"open-project", serve_open_project},
    {"verified", serve_verified},
    {"version", serve_version},
    {"allows", serve_allows},
    {"reaches", serve_reaches},
    {"task", serve_task},
    {"locate", serve_locate},
    {"split", serve_split},
    {"archive", serve_archive},
    {"end-archive", serve_end_archive},
    {"dropped", serve_dropped},
    {"list-changes", serve_list_changes},
    {"export-changes", serve_export_changes},
    {"standby-check", serve_standby_check},
    {"standby-start", serve_standby_start},
    {"standby-newest", serve_standby_newest},
    {"standby-state", serve_standby_state},
    {"standby-prepare", serve_standby_prepare},
    {"standby-supersede", serve_standby_supersede},
    {"standby-promote", serve_standby_promote},
    {"standby-demote", serve_standby_demote},
    {"standby-withdraw", serve_standby_withdraw},
};

static int http_status_of(enum status st)
{
    switch (st) {
    case ST_OK: return 200;
    case ST_INVALID:
    case ST_TOO_LARGE:
    case ST_UNSUPPORTED: return 400;
    case ST_NOT_FOUND: return 404;
    case ST_DENIED:
    case ST_EXISTS:
    case ST_READ_ONLY:
    case ST_DISK_FULL: return 409;
    case ST_TOO_OLD: return 410;
    case ST_CORRUPT: return 500;
    default: return 503;
    }
}

/* A standby has no backups of its own: they would be of another cluster's place, or have its progress in them.
 * These requests are the only ones that pass into what a restore has closed. */
static enum status check_role(struct served *r, const char *verb)
{
    bool begins_backups = strcmp(verb, "hold") == 0 || strcmp(verb, "archive") == 0 ||
                          strcmp(verb, "set-schedule") == 0;
    bool is_standby = catalog_standby_id(gate_catalog(r->gate)) != 0;
    const struct restore_mark *restore = gate_restore_mark(r->gate);
    if (restore->closed == CLOSED_CLUSTER && begins_backups && strcmp(verb, "set-schedule") != 0) {
        struct error why;
        (void)restore_mark_refuse(restore, &why);
        return error_set(r->err, ST_DENIED, "%s", why.text); /* so that the client does not try again */
    }
    if (restore->closed != CLOSED_NOTHING && gate_role(r->gate) == CLUSTER_PRIMARY) data_pass_read_only(r->session);
    bool is_refused = strcmp(verb, "mark") == 0 || (is_standby && begins_backups);
    if (catalog_is_superseded(gate_catalog(r->gate)) && strcmp(verb, "archive") == 0) is_refused = true;
    return is_refused ? data_check_writable(data_of(r->session), r->err) : ST_OK;
}

static enum status serve(struct served *r, const char *verb)
{
    static const uint8_t any[CLUSTER_ID_BYTES];
    uint8_t wanted[CLUSTER_ID_BYTES];
    const struct catalog *catalog = gate_catalog(r->gate);
    reader_take(&r->in, wanted, sizeof wanted);
    if (r->in.failed) return served_malformed(r);
    if (catalog == NULL) return error_set(r->err, ST_UNAVAILABLE, "the node has not joined its cluster yet");
    if (memcmp(wanted, any, sizeof any) != 0 && memcmp(wanted, catalog->cluster_id, sizeof wanted) != 0)
        return error_set(r->err, ST_UNAVAILABLE, "the node belongs to another cluster");
    enum status st = check_role(r, verb);
    if (st != ST_OK) return st;
    for (size_t i = 0; i < ARRAY_COUNT(handlers); i++)
        if (strcmp(verb, handlers[i].verb) == 0) return handlers[i].serve(r);
    return error_set(r->err, ST_NOT_FOUND, "there is no route " BACKUP_ROUTE "%.40s", verb);
}

static struct served begin_serving(struct backup_service *service, struct blob_client *client,
                                   struct principal principal, struct bytes body, struct buf *out)
{
    data_set_deadline(client->session, REQUEST_NS);
    return (struct served){service,         client, client->session, data_gate(data_of(client->session)), principal,
                           reader_of(body), out,    &client->err};
}

int backup_serve(struct backup_service *service, struct blob_client *client, struct principal principal,
                 const char *verb, struct bytes body, struct buf *out)
{
    if (principal.project != PROJECT_DEFAULT) {
        error_set(&client->err, ST_DENIED, "a backup concerns the whole cluster, so it is not available in a project");
        return 403;
    }
    struct served r = begin_serving(service, client, principal, body, out);
    return http_status_of(serve(&r, verb));
}

int backup_serve_scheduled(struct backup_service *service, struct blob_client *client, const char *verb,
                           struct bytes body, struct buf *out)
{
    struct served r = begin_serving(service, client, PRINCIPAL_NODE, body, out);
    r.is_scheduled = true;
    return http_status_of(serve(&r, verb));
}
