/* runner.c - the nodes of a standby take turns at following the archive.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The runner is the node that has the lock on the key "runner" of the standby's table. A node that dies loses the lock within seconds,
 * and one that fails gives it up and pauses, so that a node which does better gets a turn. The lock decides who works, and never whether
 * a result counts: see progress.c.
 *
 * The table outlives the promotion until its notes of erased ranges are done. */
#include <stdio.h>

#include "backup/standby/marks.h"
#include "backup/standby/standby_internal.h"
#include "base/diag.h"
#include "base/mem.h"
#include "data/access/project_life.h"
#include "data/clock.h"
#include "model/catalog/catalog.h"

#define RUNNER_KEY      BYTES_LIT("runner")
#define CLAIM_EVERY_NS  (500 * NS_PER_MS)
#define FAILED_REST_NS  (1500 * NS_PER_MS)
#define POLL_NS         (200 * NS_PER_MS)
#define ERASE_EVERY_NS  (2 * NS_PER_S)
#define QUIET_NS        (10 * NS_PER_S) /* after so long without a new second, the runner looks for the reason */
#define GAP_PATIENCE_NS (5 * NS_PER_S)

struct watcher {
    struct backup_service *service;
    struct data *data;
    struct blob_service *files;
};

/* One node's time at the work. */
struct term {
    struct standby standby;
    struct scheduled_place place;
    bool is_over, is_erasing;
    uint64_t quiet_since_ns;
};

static uint64_t now_ns(const struct standby *s) { return env_now_ns(env_loop_env(data_loop(s->data))); }

struct backup_schedule standby_place_of(const struct standby_record *record)
{
    struct backup_schedule place = {.parallel = STANDBY_PARALLEL};
    memcpy(place.texts, record->texts, sizeof place.texts);
    return place;
}

struct standby_applied standby_applied_of(const struct standby *s)
{
    return (struct standby_applied){hlc_ms(s->progress.reached), inventory_final_second(&s->tables.inventory),
                                    gate_self(s->gate)};
}

/* Nothing may rely on the news of a lost lock, so the simulator often withholds it. */
static void end_term(void *ctx)
{
    struct term *term = ctx;
    struct env *env = env_loop_env(data_loop(term->standby.data));
    term->is_over = term->is_over || !env->simulated || env_random_u64(env) % 4 == 0;
}

static bool term_is_over(const void *ctx)
{
    struct term *term = (struct term *)ctx;
    const struct standby *s = &term->standby;
    term->is_over = term->is_over || data_stopping(s->data) || catalog_standby_id(gate_catalog(s->gate)) != s->id;
    return term->is_over;
}

/* ---- telling the operator ---- */

/* `cause` is NULL after a success. */
static enum status record_problem(struct standby *s, const char *cause)
{
    struct standby_record record;
    catalog_standby(gate_catalog(s->gate), &record);
    if (record.id == 0 || record.id != s->id || (cause == NULL && record.problem_since_ms == 0)) return ST_OK;
    uint64_t since_ms = record.problem_since_ms != 0 ? record.problem_since_ms : data_wall_ms(s->data);
    struct backup_setting setting = standby_problem_setting(s->id, cause != NULL ? since_ms : 0,
                                                            cause != NULL ? cause : "");
    if (cause != NULL && record.problem_since_ms == 0) diag(DIAG_WARN, "standby.held_up why=\"%s\"", setting.value);
    return standby_write_setting(s, setting);
}

static enum status record_applied(struct standby *s, const struct buf *gaps)
{
    struct buf stale = {0};
    standby_name_stale_tables(&s->tables.inventory, gaps, s->progress.reached, &stale);
    buf_put_u8(&stale, 0);
    enum status st = standby_write_setting(s, standby_stale_setting(s->id, (const char *)stale.p));
    buf_deinit(&stale);
    return st == ST_OK ? standby_write_setting(s, standby_applied_setting(s->id, standby_applied_of(s))) : st;
}

/* ---- following ---- */

static enum status failure_of(struct standby *s, const struct backup_run *run, enum status st)
{
    return st == ST_OK ? ST_OK : error_set(&s->err, st, "%s", run->err.text);
}

static enum status explain_quiet(struct term *term, struct archive_cursor *cursor, const struct step *step)
{
    struct standby *s = &term->standby;
    char cause[200];
    if (now_ns(s) - term->quiet_since_ns < (step->waits_for[0] != 0 ? GAP_PATIENCE_NS : QUIET_NS)) return ST_OK;
    term->quiet_since_ns = now_ns(s);
    if (step->waits_for[0] != 0) {
        snprintf(cause, sizeof cause,
                 "the archive has a gap in table '%s', which ends once the primary has copied that table whole",
                 step->waits_for);
        return record_problem(s, cause);
    }
    enum status st = failure_of(s, cursor->run, archive_check_chain(cursor, s->progress.reached));
    return st == ST_OK ? record_problem(s, NULL) : st;
}

/* It applies no second that its own clock has not reached, which would push the standby's timestamps ahead. */
static enum status take_step(struct term *term, struct archive_cursor *cursor)
{
    struct standby *s = &term->standby;
    struct step step;
    uint64_t latest_second = data_wall_ms(s->data) / 1000;
    bool could_clone = !cursor->has_failed_to_clone;
    enum status st = failure_of(s, cursor->run, standby_choose_step(s, cursor, latest_second, &step));
    if (st == ST_OK && step.second == 0) {
        st = explain_quiet(term, cursor, &step);
        if (st == ST_OK) st = data_sleep(s->session, POLL_NS, &s->err);
    } else if (st == ST_OK && (st = standby_apply(s, cursor, &step)) == ST_OK) {
        clone_wait_end(&cursor->wait);
        cursor->has_failed_to_clone = false;
        st = standby_settle(s);
        if (st == ST_OK) st = record_applied(s, &step_last_segment(&step)->gaps);
        if (st == ST_OK) st = record_problem(s, NULL);
        term->quiet_since_ns = now_ns(s);
    } else if (st == ST_BUSY && (cursor->least_second > step.second || (could_clone && cursor->has_failed_to_clone))) {
        st = standby_settle(s);
    }
    step_deinit(&step);
    return st;
}

static bool has_another_place(const struct term *term)
{
    struct standby_record record;
    catalog_standby(gate_catalog(term->standby.gate), &record);
    return memcmp(standby_place_of(&record).texts, term->place.schedule.texts, sizeof record.texts) != 0;
}

static enum status follow(struct term *term)
{
    struct standby *s = &term->standby;
    struct backup_run run = scheduled_place_impatient_run(&term->place);
    struct archive_cursor cursor = {&run};
    enum status st = ST_OK;
    term->quiet_since_ns = now_ns(s);
    while (st == ST_OK && !term_is_over(term) && !has_another_place(term)) st = take_step(term, &cursor);
    archive_cursor_deinit(&cursor);
    backup_run_deinit(&run);
    return st;
}

static enum status seed(struct term *term)
{
    struct backup_run run = scheduled_place_run(&term->place);
    run.options.via = VIA_CLIENT;
    enum status st = standby_seed(&term->standby, &run);
    backup_run_deinit(&run);
    return st;
}

/* Leaders refuse a former runner's imports once they know that the seed is done, so they must know before keys are deleted. */
static enum status open_for_reads(struct standby *s)
{
    bool was_seeding = catalog_role(gate_catalog(s->gate)) == CLUSTER_SEEDING;
    enum status st = standby_settle(s);
    if (st == ST_OK) st = standby_check_current(s);
    if (st == ST_OK && was_seeding) st = record_applied(s, NULL);
    if (st == ST_OK) st = standby_write_setting(s, standby_applied_setting(s->id, standby_applied_of(s)));
    if (st == ST_OK && was_seeding) project_await_nodes(s->data);
    return st;
}

static void keep_erasing(void *ctx)
{
    struct term *term = ctx;
    struct standby s;
    bool is_done;
    standby_open(&s, term->standby.service, term->standby.data, term->standby.files);
    s.table = term->standby.table;
    for (uint64_t erased_ns = now_ns(&s); !term_is_over(term); fiber_sleep(POLL_NS)) {
        if (now_ns(&s) - erased_ns < ERASE_EVERY_NS) continue;
        (void)standby_erase_retired(&s, &is_done);
        erased_ns = now_ns(&s);
    }
    standby_close(&s);
    term->is_erasing = false;
}

/* The place is opened anew for each term, so a term that fails for want of a rotated key is followed by one that has it. */
static enum status serve_term(struct term *term)
{
    struct standby *s = &term->standby;
    struct standby_record record;
    enum status st = standby_read_progress(s);
    if (st == ST_OK && s->progress.is_promoted) return standby_finish_promotion(s);
    if (st == ST_OK && s->progress.reached != 0) st = open_for_reads(s);
    if (st != ST_OK) return st;
    catalog_standby(gate_catalog(s->gate), &record);
    term->place = (struct scheduled_place){s->service,           s->data,           s->files, standby_place_of(&record),
                                           {term_is_over, term}, .is_standby = true};
    st = scheduled_place_open(&term->place, &s->err);
    if (st == ST_OK && s->progress.reached == 0 && (st = seed(term)) == ST_OK) st = open_for_reads(s);
    if (st == ST_OK) {
        /* The start may have failed to write it, or have been an earlier release's. */
        (void)marks_put_followed(term->place.impatient, s->tables.inventory.cluster_id, s->id, &(struct error){0});
        term->is_erasing = true;
        data_spawn(s->data, keep_erasing, term);
        st = follow(term);
    }
    scheduled_place_close(&term->place);
    return st;
}

/* Notes that a restore has brought from another cluster name that cluster's tables. */
static enum status clean_up(struct standby *s)
{
    bool is_done = true;
    enum status st = data_catch_up_settings(s->session, &s->err);
    if (st != ST_OK || catalog_standby_id(gate_catalog(s->gate)) != 0 || data_is_being_restored(s->data)) return st;
    st = standby_read_progress(s);
    if (st == ST_OK && memcmp(s->progress.cluster_id, gate_catalog(s->gate)->cluster_id, CLUSTER_ID_BYTES) == 0)
        st = standby_erase_retired(s, &is_done);
    return st == ST_OK && is_done ? data_drop_table(s->session, s->table, &s->err) : st;
}

/* ---- taking turns ---- */

static enum status claim(struct term *term, struct data_session *holder)
{
    struct standby *s = &term->standby;
    struct bytes key = RUNNER_KEY;
    struct data_value ignored;
    enum status st = standby_open_table(s);
    txn_begin(holder, (struct txn_options){0});
    if (st == ST_OK)
        st = data_get(holder, s->table, &key, 1, DATA_EXCLUSIVE, DATA_LATEST | DATA_NOWAIT, &ignored, &s->err);
    if (st == ST_OK) txn_watch_locks(holder, end_term, term);
    return st;
}

/* Returns how long to rest. */
static uint64_t take_turn(const struct watcher *watcher)
{
    struct term *term = mem_zalloc(sizeof *term);
    struct standby *s = &term->standby;
    standby_open(s, watcher->service, watcher->data, watcher->files);
    struct data_session *holder = data_session_fork(s->session);
    enum status st = claim(term, holder);
    bool has_turn = st == ST_OK;
    if (has_turn) st = s->id != 0 ? serve_term(term) : clean_up(s);
    bool has_failed = has_turn && st != ST_OK && st != ST_CONFLICT && !term_is_over(term);
    if (has_failed) {
        struct error cause = s->err;
        (void)record_problem(s, cause.text);
    }
    data_session_close(holder);
    term->is_over = true;
    while (term->is_erasing) fiber_sleep(POLL_NS / 10);
    bool rests = has_failed || s->id == 0;
    standby_close(s);
    mem_free(term);
    return rests ? FAILED_REST_NS : CLAIM_EVERY_NS;
}

static bool has_work(const struct catalog *catalog)
{
    for (size_t i = 0; catalog_standby_id(catalog) == 0 && i < catalog->table_count; i++)
        if (standby_is_progress_table(&catalog->tables[i].is) && !catalog_table_is_dropped(&catalog->tables[i]))
            return true;
    return catalog_standby_id(catalog) != 0;
}

static void watch_standby(void *ctx)
{
    struct watcher *watcher = ctx;
    struct data_session *session = data_session_open(watcher->data, PRINCIPAL_NODE);
    struct error ignored;
    for (uint64_t rest_ns = POLL_NS;
         data_sleep(session, rest_ns, &ignored) == ST_OK && has_work(gate_catalog(data_gate(watcher->data)));)
        rest_ns = take_turn(watcher);
    *service_watches_standby(watcher->service) = false;
    data_session_close(session);
    mem_free(watcher);
}

void backup_watch_standby(struct backup_service *service, struct data *data, struct blob_service *files,
                          const struct catalog *catalog)
{
    bool *is_watched = service_watches_standby(service);
    if (*is_watched || data_stopping(data) || !has_work(catalog)) return;
    *is_watched = true;
    data_spawn(data, watch_standby, mem_copy(&(struct watcher){service, data, files}, sizeof(struct watcher)));
}
