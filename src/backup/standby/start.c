/* start.c - a node makes its cluster a standby, and tells how far that is.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Nothing is stored before this node has read the place and found the cluster empty, so a mistake is an error of the command. */
#include <inttypes.h>
#include <stdio.h>

#include "backup/schedule/policy.h"
#include "backup/standby/marks.h"
#include "backup/standby/standby_internal.h"
#include "backup/unrestored.h"
#include "base/mem.h"
#include "data/access/project_life.h"
#include "data/clock.h"
#include "model/catalog/catalog.h"

#define START_ANSWERS_NS (20 * NS_PER_S)
#define NEWEST_ANSWERS_NS \
    (3 * NS_PER_S) /* a promotion does not wait longer for a place that has died with the primary */

/* One look at a place. */
struct look {
    struct scheduled_place place;
    struct backup_run run;
    uint64_t deadline_ns;
};

static uint64_t now_ns(struct data *data) { return env_now_ns(env_loop_env(data_loop(data))); }

static bool look_is_over(const void *ctx)
{
    const struct look *look = ctx;
    return data_stopping(look->place.data) || now_ns(look->place.data) > look->deadline_ns;
}

/* Errors are left in look->run. Free it also after one. */
static enum status look_open(struct served *r, const struct backup_schedule *place, uint64_t patience_ns,
                             struct look **out)
{
    struct look *look = *out = mem_alloc(sizeof *look);
    struct data *data = data_of(r->session);
    struct error err = {0};
    *look = (struct look){{r->service, data, r->files->service, *place, {look_is_over, look}, .is_standby = true},
                          .deadline_ns = now_ns(data) + patience_ns};
    enum status st = scheduled_place_open(&look->place, &err);
    look->run = scheduled_place_impatient_run(&look->place);
    look->run.err = err;
    return st;
}

/* The client would repeat the request for minutes if a storage's error kept its status. */
static enum status look_close(struct served *r, struct look *look, enum status st)
{
    if (st != ST_OK)
        st = error_set(r->err, data_stopping(look->place.data) ? st : ST_INVALID, "%s", look->run.err.text);
    backup_run_deinit(&look->run);
    scheduled_place_close(&look->place);
    mem_free(look);
    return st;
}

/* An archiver that has been replaced may have begun the last segment, so the one before it may end later. */
static enum status read_newest_segment(struct backup_run *run, struct segment *out)
{
    struct buf names = {0};
    *out = (struct segment){0};
    enum status st = segment_list(run, &names);
    size_t count = names.n / BACKUP_NAME_BYTES;
    for (size_t i = count - MIN(count, 2); st == ST_OK && i < count; i++) {
        struct segment segment;
        st = segment_read(run, backup_name_at(&names, i), &segment);
        bool ends_later = segment.to > out->to;
        segment_deinit(ends_later ? out : &segment);
        if (ends_later) *out = segment;
    }
    buf_deinit(&names);
    if (st != ST_OK || count != 0) return st;
    return error_set(&run->err, ST_NOT_FOUND, "%s has no archive: set the primary's schedule with --archive",
                     run->options.place.location);
}

/* ---- the place ---- */

static bool is_served_by(const char *endpoint, const struct inventory *cluster)
{
    const char *host = endpoint != NULL ? strstr(endpoint, "://") : NULL;
    for (struct reader in = reader_of(cluster->addresses); host != NULL && reader_left(&in) != 0;)
        if (bytes_equal(reader_lp(&in), bytes_of(host + 3, strcspn(host + 3, "/")))) return true;
    return false;
}

static enum status check_place(struct backup_run *run, struct backup_manifest *out_seed)
{
    struct segment newest = {0};
    const char *endpoint = run->options.place.account.endpoint;
    enum status st = backup_open(run, NULL, out_seed);
    if (st == ST_OK) st = read_newest_segment(run, &newest);
    hlc_t chain_began = newest.chain_began;
    segment_deinit(&newest);
    if (st == ST_OK) st = run_call_inventory(run, "inventory", &(struct buf){0});
    if (st != ST_OK) return st;
    if (memcmp(run->cluster.cluster_id, out_seed->inventory.cluster_id, CLUSTER_ID_BYTES) == 0)
        return error_set(&run->err, ST_INVALID, "the place has this cluster's own backups: name a node of the standby");
    if (is_served_by(endpoint, &run->cluster) || is_served_by(endpoint, &out_seed->inventory))
        return error_set(&run->err, ST_INVALID,
                         "the place must lie outside both clusters, and %s is one of their nodes", endpoint);
    if (chain_began > out_seed->inventory.moment)
        return error_set(&run->err, ST_INVALID,
                         "the archive has begun after the newest backup: wait until the primary has made another");
    return ST_OK;
}

static void put_notes(const struct inventory *primary, struct buf *out)
{
    struct buf stale = {0};
    struct bytes item;
    char text[UNRESTORED_TEXT_BYTES];
    standby_name_stale_tables(primary, NULL, 0, &stale);
    if (stale.n != 0)
        buf_printf(out, "the standby does not follow these tables, which the archive leaves out: %.*s%c", (int)stale.n,
                   (const char *)stale.p, 0);
    buf_deinit(&stale);
    for (struct reader in = reader_of(primary->settings); unrestored_next_item(&in, &item);)
        buf_printf(out, "to be made again after a promotion: %s%c", unrestored_describe(item, text), 0);
}

/* ---- the cluster ---- */

static enum status check_table_is_empty(struct backup_run *run, const struct inventory_table *table)
{
    struct table_reader reader = {table, .keys_only = true};
    struct export_position first = {0};
    bool is_files = strcmp(table->definition.name, FILES_TABLE) == 0;
    bool is_used = !definition_is_internal(&table->definition) && table->id != TABLE_DEFAULT;
    enum status st = ST_OK;
    place_all(table->definition.by, &first.at, &reader.until);
    export_position_put(&first, &reader.position);
    while (st == ST_OK && !is_used && reader.position.n != 0) {
        struct bytes records = {0};
        struct key_record record;
        st = table_reader_next(run, &reader, &records, &run->err);
        for (struct reader in = reader_of(records); key_record_get(&in, &record);)
            is_used = is_used || !is_files || !describes_cluster(record.key);
    }
    table_reader_deinit(&reader);
    if (!is_used) return st;
    return error_set(&run->err, ST_EXISTS, "a standby must begin empty, and this cluster has data in table '%s'",
                     table->definition.name);
}

/* The primary's users will replace the standby's, and a session that is open would go on as whoever has its user's id. */
static enum status check_cluster_is_empty(struct served *r, struct backup_run *run)
{
    const struct policy *policy = access_policy(data_access(data_of(r->session)));
    struct backup_record record;
    catalog_backup_record(gate_catalog(r->gate), &record);
    if (policy->project_count != 0)
        return error_set(&run->err, ST_EXISTS, "a standby must begin empty, and this cluster has projects");
    if (record.schedule.id != 0 || record.has_hold || run->cluster.restore_mark.n != 0)
        return error_set(&run->err, ST_EXISTS,
                         "a standby must be a new cluster, and this one has a schedule, an archive or a restore");
    for (size_t i = 0; i < policy->role_count; i++)
        if (!policy_administers(policy, policy->roles[i].id))
            return error_set(&run->err, ST_EXISTS, "a new standby may have only administrators, and '%s' is none",
                             policy->roles[i].name);
    enum status st = run_call_inventory(run, "inventory", &(struct buf){0});
    for (size_t i = 0; st == ST_OK && i < run->cluster.table_count; i++)
        st = check_table_is_empty(run, &run->cluster.tables[i]);
    return st;
}

/* ---- starting ---- */

static enum status set(struct served *r, struct backup_run *run, const char *name, const char *value)
{
    return data_set_setting(r->session, name, value, &run->err);
}

static enum status store_place(struct served *r, struct look *look)
{
    enum status st = ST_OK;
    for (enum schedule_text text = 0; st == ST_OK && text < SCHEDULE_TEXTS; text++) {
        struct backup_setting setting = standby_place_setting(text, look->place.schedule.texts[text]);
        st = set(r, &look->run, setting.name, setting.value);
    }
    return st;
}

/* A client may have written before all nodes knew, so the cluster is checked again. The runner waits for the name of its seed. */
static enum status begin(struct served *r, struct look *look, const struct backup_manifest *seed)
{
    struct backup_run *run = &look->run;
    char id[24], name[BACKUP_NAME_BYTES];
    snprintf(id, sizeof id, "%" PRIu64, env_random_u64(env_loop_env(run->options.loop)) | 1);
    backup_name(seed->inventory.moment, name);
    enum status st = check_cluster_is_empty(r, run);
    if (st == ST_OK) st = set(r, run, STANDBY_SEED_SETTING, "");
    if (st == ST_OK) st = store_place(r, look);
    if (st == ST_OK) st = set(r, run, STANDBY_SETTING, id);
    if (st != ST_OK) return st;
    project_await_nodes(data_of(r->session));
    st = check_cluster_is_empty(r, run);
    if (st == ST_EXISTS) (void)data_set_setting(r->session, STANDBY_SETTING, "", &(struct error){0});
    return st == ST_OK ? set(r, run, STANDBY_SEED_SETTING, name) : st;
}

/* The place may have moved, or its key file. A place that lacks the seed, which is of the primary, is refused until that is loaded. */
static enum status change_place(struct served *r, struct look *look, const struct backup_manifest *newest)
{
    struct standby s;
    struct backup_manifest seed = {0};
    char name[BACKUP_NAME_BYTES];
    backup_copy_text(data_setting(data_of(r->session), STANDBY_SEED_SETTING), name, sizeof name);
    standby_open(&s, r->service, data_of(r->session), r->files->service);
    enum status st = standby_open_table(&s);
    if (st == ST_OK) st = standby_read_progress(&s);
    if (st != ST_OK) error_set(&look->run.err, st, "%s", s.err.text);
    else if (s.progress.reached == 0) st = backup_open(&look->run, name, &seed);
    else if (memcmp(s.tables.inventory.cluster_id, newest->inventory.cluster_id, CLUSTER_ID_BYTES) != 0)
        st = error_set(&look->run.err, ST_INVALID, "the cluster is a standby already, of another primary");
    backup_manifest_deinit(&seed);
    standby_close(&s);
    return st == ST_OK ? store_place(r, look) : st;
}

static void announce(struct served *r, struct look *look, const uint8_t *primary)
{
    struct error err = {0};
    if (marks_put_followed(look->place.impatient, primary, catalog_standby_id(gate_catalog(r->gate)), &err) != ST_OK)
        buf_printf(r->out, "the standby can't write to the place, so its promotion would not stop the primary: %s%c",
                   err.text, 0);
}

static enum status take_place(struct served *r, struct backup_schedule *out)
{
    enum status st = schedule_decode(served_rest(r), out, r->err);
    return st == ST_OK ? data_catch_up_settings(r->session, r->err) : st;
}

enum status serve_standby_check(struct served *r)
{
    struct backup_schedule place;
    struct backup_manifest seed = {0};
    struct look *look;
    enum status st = take_place(r, &place);
    if (st != ST_OK) return st;
    st = look_open(r, &place, START_ANSWERS_NS, &look);
    if (st == ST_OK) st = check_place(&look->run, &seed);
    backup_manifest_deinit(&seed);
    return look_close(r, look, st);
}

enum status serve_standby_start(struct served *r)
{
    struct backup_schedule place;
    struct backup_manifest seed = {0};
    struct look *look;
    enum status st = take_place(r, &place);
    if (st != ST_OK) return st;
    const struct catalog *catalog = gate_catalog(r->gate);
    bool has_begun = catalog_standby_id(catalog) != 0 && catalog_setting(catalog, STANDBY_SEED_SETTING)[0] != 0;
    st = look_open(r, &place, START_ANSWERS_NS, &look);
    if (st == ST_OK) st = check_place(&look->run, &seed);
    if (st == ST_OK) st = has_begun ? change_place(r, look, &seed) : begin(r, look, &seed);
    if (st == ST_OK) put_notes(&seed.inventory, r->out);
    if (st == ST_OK) announce(r, look, seed.inventory.cluster_id);
    backup_manifest_deinit(&seed);
    return served_audit(r, "standby_started", look_close(r, look, st));
}

/* ---- how far it is ---- */

enum status serve_standby_newest(struct served *r)
{
    struct standby_record record;
    struct segment newest = {0};
    struct look *look;
    if (!reader_done(&r->in)) return served_malformed(r);
    catalog_standby(gate_catalog(r->gate), &record);
    struct backup_schedule place = standby_place_of(&record);
    enum status st = look_open(r, &place, NEWEST_ANSWERS_NS, &look);
    if (st == ST_OK) st = read_newest_segment(&look->run, &newest);
    if (st == ST_OK) buf_put_varint(r->out, hlc_ms(newest.to) / 1000);
    segment_deinit(&newest);
    return look_close(r, look, st);
}

enum status serve_standby_state(struct served *r)
{
    struct standby_record standby;
    struct backup_record backups;
    struct owed_mark owed;
    enum status st = reader_done(&r->in) ? served_read_record(r, &backups) : served_malformed(r);
    if (st != ST_OK) return st;
    const struct catalog *catalog = gate_catalog(r->gate);
    catalog_standby(catalog, &standby);
    buf_put_varint(r->out, catalog_role(catalog));
    buf_put_varint(r->out, standby.id != 0 ? standby.id : catalog_demotion_id(catalog));
    buf_put_varint(r->out, standby.id != 0 ? standby.applied.ms : backups.is_hold_lost ? 0 : backups.hold_ms);
    bool owes_mark = catalog_role(catalog) == CLUSTER_PRIMARY && catalog_owed_mark(catalog, &owed);
    const char *problem = standby.id != 0 ? standby.problem : backups.failures[ACTIVITY_ARCHIVE].cause;
    protocol_put_text(owes_mark ? owed.problem : problem, r->out);
    protocol_put_text(standby.stale_tables, r->out);
    buf_put_u8(r->out, owes_mark);
    return ST_OK;
}
