/* promote.c - a node's part in a switch: demotes a primary, and promotes a standby.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A promotion is one commit, which marks the progress. No runner's commit can follow it, and the data is that of one second already.
 * The rest only changes the catalog, so it takes the same time for any amount of data.
 *
 * A demotion must name a second that has the last write:
 *   1. The catalog says that the cluster is read-only.
 *   2. Every node has that catalog, or can lead no partition until it has. That is how a drop reaches all nodes, and it
 *      survives restarts only for a change of a table. So the default table is altered, to what it is.
 *   3. Each partition logs an op behind the writes that it had admitted, and tells its time.
 *   4. The catalog gets the second of the latest time. The archive's inventory takes that to the standby.
 *
 * Before a demoted cluster takes writes again, that second is withdrawn and the archive gets the news. Otherwise its standby could
 * still be promoted as if nothing were lost. */
#include <inttypes.h>
#include <stdio.h>

#include "backup/standby/fence.h"
#include "backup/standby/standby_internal.h"
#include "base/buf_array.h"
#include "base/diag.h"
#include "blob/rows.h"
#include "blob/transfer.h"
#include "data/access/project_life.h"
#include "data/clock.h"
#include "data/read_only.h"
#include "model/catalog/catalog.h"
#include "router/admin/table_change.h"

/* ---- promoting ---- */

enum status standby_finish_promotion(struct standby *s)
{
    ASSERT(s->progress.is_promoted);
    enum status st = standby_settle(s);
    if (st == ST_OK) st = standby_check_current(s);
    if (st == ST_OK) st = standby_copy_last_settings(s);
    if (st == ST_OK) st = standby_write_setting(s, standby_applied_setting(s->id, standby_applied_of(s)));
    if (st == ST_OK) st = data_set_setting(s->session, STANDBY_SETTING, "", &s->err);
    if (st == ST_OK) diag(DIAG_INFO, "standby.promoted reached_ms=%" PRIu64, hlc_ms(s->progress.reached));
    return st;
}

/* The rows of buckets stay as the primary has them until now, as a standby stores no upload. */
static enum status fit_buckets(struct standby *s)
{
    struct blob_client client;
    uint32_t table;
    if (data_internal_table_find(s->data, BLOB_TABLE, &table) != ST_OK) return ST_OK;
    blob_client_join(&client, s->files, s->session);
    enum status st = buckets_fit_nodes(&client, standby_count_nodes(s));
    return st == ST_OK ? ST_OK : error_set(&s->err, st, "%s", client.err.text);
}

static bool has_lost_nothing(struct standby_applied applied)
{
    return applied.final_second != 0 && applied.ms / 1000 >= applied.final_second;
}

/* The tables that a runner has created for a second that it has not committed are retired too. */
static enum status mark_promoted(struct standby *s)
{
    enum status st = standby_settle(s);
    if (st != ST_OK) return st;
    struct copied_tables next = copied_tables_copy(&s->tables);
    standby_list_retired(s, &next);
    txn_begin(s->session, (struct txn_options){0});
    st = fit_buckets(s);
    if (st == ST_OK)
        st = standby_commit(s, (struct progress){.reached = s->progress.reached, .is_promoted = true}, &next);
    txn_abort(s->session);
    copied_tables_deinit(&next);
    return st;
}

static enum status promote(struct standby *s, bool is_planned)
{
    enum status st = standby_open_table(s);
    if (st == ST_OK) st = standby_read_progress(s);
    if (st != ST_OK) return st;
    if (s->progress.reached == 0) return error_set(&s->err, ST_INVALID, SEEDING_TEXT ", and can't be promoted yet");
    if (!s->progress.is_promoted && is_planned && !has_lost_nothing(standby_applied_of(s)))
        return error_set(&s->err, ST_INVALID,
                         "the standby may lack writes of the primary, so it was not promoted: run `cairn standby "
                         "demote` on the primary first");
    if (!s->progress.is_promoted) st = mark_promoted(s);
    return st == ST_OK ? standby_finish_promotion(s) : st;
}

/* It names the standby, so that a request which is repeated after the promotion still learns where that has ended. */
enum status serve_standby_promote(struct served *r)
{
    uint64_t id = reader_varint(&r->in);
    bool is_planned = reader_u8(&r->in) != 0;
    enum status st = reader_done(&r->in) ? data_catch_up_settings(r->session, r->err) : served_malformed(r);
    if (st != ST_OK) return st;
    struct standby_applied applied = catalog_standby_applied(gate_catalog(r->gate), id);
    if (catalog_standby_id(gate_catalog(r->gate)) != 0) {
        struct standby s;
        standby_open(&s, r->service, data_of(r->session), r->files->service);
        st = s.id == id ? promote(&s, is_planned) : error_set(&s.err, ST_INVALID, "the standby was started anew");
        if (st != ST_OK) error_set(r->err, st, "%s", s.err.text);
        applied = standby_applied_of(&s);
        standby_close(&s);
    } else if (catalog_is_superseded(gate_catalog(r->gate))) {
        st = error_set(r->err, ST_INVALID, SUPERSEDED_TEXT);
    } else if (id == catalog_demotion_id(gate_catalog(r->gate))) {
        st = data_set_setting(r->session, DEMOTED_SETTING, "", r->err);
    }
    if (st != ST_OK) return st == ST_INVALID ? served_audit(r, "standby_promoted", st) : ST_UNAVAILABLE;
    project_await_nodes(data_of(r->session));
    buf_put_varint(r->out, applied.ms);
    buf_put_varint(r->out, applied.final_second);
    buf_put_u8(r->out, has_lost_nothing(applied));
    return served_audit(r, "standby_promoted", st);
}

/* ---- demoting ---- */

static enum status check_may_demote(struct served *r, bool accepts_unarchived)
{
    const struct catalog *catalog = gate_catalog(r->gate);
    struct backup_record record;
    if (catalog_standby_id(catalog) != 0) return error_set(r->err, ST_INVALID, "the cluster is a standby");
    if (catalog_is_superseded(catalog)) return error_set(r->err, ST_INVALID, SUPERSEDED_TEXT);
    if (catalog_setting(catalog, DATA_RESTORE_SETTING)[0] != 0)
        return error_set(r->err, ST_INVALID, "a restore into the cluster is unfinished");
    catalog_backup_record(catalog, &record);
    if (!record.has_hold || record.is_hold_lost)
        return error_set(r->err, ST_INVALID, "the cluster has no working archive, so no standby would get its writes");
    for (const struct catalog_table *t = catalog->tables; t < catalog->tables + catalog->table_count; t++) {
        if (t->id == TABLE_CATALOG || catalog_table_is_dropped(t) || t->repartition == REPARTITION_SETTLED) continue;
        if (t->successor_of != 0 || (t->salt.of != 0 && t->salt.state != SALT_SALTED))
            return error_set(r->err, ST_INVALID,
                             "table '%s' is being repartitioned or salted: wait until that has ended", t->is.name);
        if (!accepts_unarchived && (t->salt.of != 0 || !backup_can_archive(&t->is)))
            return error_set(r->err, ST_INVALID,
                             "the standby lacks the changes of table '%s': " UNFOLLOWED_TEXT
                             ". Add --accept-unarchived, and restore that table from a backup afterwards",
                             t->is.name);
    }
    return ST_OK;
}

static enum status inform_all_nodes(struct served *r, struct data_session *session)
{
    const struct backup_service_options *options = service_options(r->service);
    struct table_change change = {.verb = TABLE_ALTER,
                                  .definition = gate_table(r->gate, TABLE_DEFAULT)->is,
                                  .given = 1u << TABLE_OPTION_VALUE_MAX,
                                  .guard = {options->count_users, options->ctx}};
    return data_change_table(session, &change, r->err);
}

static enum status find_final_second(struct served *r, uint64_t *out)
{
    struct data_session *session = data_session_fork(r->session);
    hlc_t latest = 1;
    data_pass_read_only(session);
    enum status st = inform_all_nodes(r, session);
    struct catalog *catalog = catalog_ref((struct catalog *)gate_catalog(r->gate));
    for (const struct catalog_table *t = catalog->tables; st == ST_OK && t < catalog->tables + catalog->table_count;
         t++)
        if (t->id != TABLE_CATALOG && catalog_table_is_own(t) && !catalog_table_is_dropped(t) && t->salted_count == 0 &&
            backup_can_archive(&t->is))
            st = data_outwait_writes(session, t->id, &latest, r->err);
    catalog_unref(catalog);
    data_session_close(session);
    *out = second_with(latest);
    return st == ST_NOT_FOUND ? ST_BUSY : st; /* a table was dropped meanwhile */
}

/* The second is stored once it has begun. The archiver's next round then has both the second and the news. */
static enum status store_final_second(struct served *r, uint64_t id)
{
    uint64_t second;
    enum status st = find_final_second(r, &second);
    uint64_t now_ms = data_wall_ms(data_of(r->session));
    if (st == ST_OK && now_ms < second * 1000)
        st = data_sleep(r->session, (second * 1000 - now_ms) * NS_PER_MS, r->err);
    return st == ST_OK ? served_write(r, final_second_setting(id, second)) : st;
}

enum status serve_standby_demote(struct served *r)
{
    bool accepts_unarchived = reader_u8(&r->in) != 0;
    char value[24];
    enum status st = reader_done(&r->in) ? data_catch_up_settings(r->session, r->err) : served_malformed(r);
    if (st == ST_OK && catalog_demotion_id(gate_catalog(r->gate)) == 0) {
        snprintf(value, sizeof value, "%" PRIu64, env_random_u64(env_loop_env(gate_loop(r->gate))) | 1);
        st = check_may_demote(r, accepts_unarchived);
        if (st == ST_OK) st = data_set_setting(r->session, DEMOTED_SETTING, value, r->err);
        served_audit(r, "primary_demoted", st);
    }
    if (st == ST_OK && catalog_final_second(gate_catalog(r->gate)) == 0)
        st = store_final_second(r, catalog_demotion_id(gate_catalog(r->gate)));
    if (st == ST_OK) buf_put_varint(r->out, catalog_final_second(gate_catalog(r->gate)));
    return st;
}

/* It answers with a second that has yet to begin on every node, so the round of the archiver that has it reads a later inventory. */
enum status serve_standby_withdraw(struct served *r)
{
    uint64_t id = reader_varint(&r->in);
    enum status st = reader_done(&r->in) ? data_catch_up_settings(r->session, r->err) : served_malformed(r);
    if (st == ST_OK && id == catalog_demotion_id(gate_catalog(r->gate)))
        st = served_write(r, final_second_setting(id, 0));
    if (st != ST_OK) return st;
    project_await_nodes(data_of(r->session));
    buf_put_varint(r->out, data_wall_ms(data_of(r->session)) / 1000 + 2);
    return ST_OK;
}
