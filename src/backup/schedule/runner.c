/* runner.c - the nodes take turns at running the cluster's schedule.
 * SPDX-License-Identifier: Apache-2.0
 *
 * While there is work, one node has the *lease*, a setting of the catalog: "NODE TERM RENEWALS". Another node claims it when it is
 * empty, or when its value has stayed the same for a while, so no clocks are compared. A node claims it only after it has used the
 * place. One that no longer can is *ailing*: it keeps trying, but renews the lease with the same value, so that a node which does
 * better takes over. Between two backups of a schedule without an archive, nobody writes the lease.
 *
 * The lease decides who works, and never whether a result counts. It is written blindly, so two nodes may each believe for a moment
 * that they have it; the catalog keeps the later write, and the other node stops when it sees that. Meanwhile the two are like two
 * commands: the backup's hold admits one backup, and archivers may overlap.
 *
 * A node that is cut off sees nothing. It stops once its last renewal is GOOD_NS old, which is before the hold of its backup can
 * lapse. So it begins no removal of a block after another node's backup could have come to rely on that block. */
#include "backup/schedule/runner.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "backup/archive/unprotected.h"
#include "backup/schedule/key_watch.h"
#include "backup/schedule/place.h"
#include "backup/schedule/policy.h"
#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/clock.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_standby.h"
#include "router/gate/gate_hold.h"

#define LEASE_SETTING "backup-runner"
#define POLL_NS       (250 * NS_PER_MS)
#define RENEW_NS      (2 * NS_PER_S)
#define SILENT_NS     (4 * NS_PER_S) /* a lease that has not changed for so long is in doubt … */
#define CONFIRM_NS    (3 * NS_PER_S) /* … and is taken if it stays so, although the catalog takes writes */
#define GOOD_NS       (20 * NS_PER_S)
#define CHAIN_WAIT_NS (10 * NS_PER_S) /* a backup from before the archive's chain is of no use to it */
#define TRIAL_NS      (60 * NS_PER_S) /* between two checks of the place … */
#define DOUBTFUL_TRIAL_NS \
    (10 * NS_PER_S) /* … and while something is wrong. A check that takes longer counts as failed */
#define RETRY_MIN_NS   (2 * NS_PER_S)
#define RETRY_CLAIM_NS (10 * NS_PER_S)
#define RETRY_MAX_NS   (300 * NS_PER_S)

_Static_assert(GOOD_NS + BACKUP_HOLD_NS / 10 < BACKUP_HOLD_NS, "a node stops before its backup's hold can lapse");
_Static_assert(CONFIRM_NS > RENEW_NS, "a node that was held up by the catalog has the time to renew");

struct runner {
    struct backup_service *service;
    struct data *data;
    struct blob_service *files;
    struct env *env;
    struct data_session *session;

    char seen[CATALOG_NAME_MAX + 1]; /* the lease */
    uint64_t seen_ns;                /* since when it has that value */
    uint64_t claim_ns;               /* no attempt before this time */
    unsigned failed_claims;          /* in a row, while nobody had the lease */
};

/* One node's time at the work. */
struct term {
    struct runner *runner;
    struct scheduled_place place;
    char prefix[48]; /* of the lease's value; empty until it has been claimed */
    uint64_t began_ns, good_until_ns, renewals;
    bool is_over;
    bool has_failed_trial;   /* the last check of the place */
    uint64_t trial_began_ns; /* 0: none is under way */
    unsigned fibers;         /* that work for it */
};

uint64_t schedule_runner_node(const struct catalog *catalog)
{
    return catalog != NULL ? strtoull(catalog_setting(catalog, LEASE_SETTING), NULL, 10) : 0;
}

static uint64_t now_ns(const struct runner *runner) { return env_now_ns(runner->env); }
static const struct catalog *catalog_of(const struct runner *runner) { return gate_catalog(data_gate(runner->data)); }
static const char *lease_of(const struct runner *runner) { return data_setting(runner->data, LEASE_SETTING); }

/* A backup of a cluster that is half restored would pass for a good one. */
static enum schedule_step step_of(const struct runner *runner, const struct backup_record *record)
{
    if (data_is_being_restored(runner->data)) return STEP_NONE;
    enum schedule_step step = schedule_next_step(record, data_wall_ms(runner->data));
    bool may_add_backup = step == STEP_NONE && record->schedule.id != 0 && !record->schedule.is_torn;
    const struct catalog *catalog = gate_catalog(data_gate(runner->data));
    return may_add_backup && protection_is_found(catalog, record, UNPROTECTED_IN_NO_BACKUP) ? STEP_BACKUP : step;
}

/* An old primary must add nothing to the history from which its standby went on, and remove nothing from it. */
static bool is_fenced(const struct runner *runner)
{
    return gate_writes_held(data_gate(runner->data)) != NULL || catalog_is_superseded(catalog_of(runner));
}

static bool has_work(const struct runner *runner, const struct backup_record *record)
{
    if (is_fenced(runner)) return false;
    return (record->schedule.archives && !record->schedule.is_torn) || step_of(runner, record) != STEP_NONE;
}

/* ---- a term ---- */

static bool has_lease(const struct term *term)
{
    return term->prefix[0] != 0 && strncmp(lease_of(term->runner), term->prefix, strlen(term->prefix)) == 0;
}

/* It remembers the end, because a slow renewal can bring the lease back. */
static bool term_is_over(const void *ctx)
{
    struct term *term = (struct term *)ctx;
    const struct runner *runner = term->runner;
    bool is_expired = now_ns(runner) > term->good_until_ns && !MUTATION("schedule_outlives_lease");
    bool is_replaced = term->prefix[0] != 0 && !has_lease(term);
    term->is_over = term->is_over || is_expired || is_replaced || is_fenced(runner) || data_stopping(runner->data) ||
                    catalog_backup_schedule_id(catalog_of(runner)) != term->place.schedule.id;
    return term->is_over;
}

static void pause_term(struct term *term, uint64_t ns)
{
    for (uint64_t until_ns = now_ns(term->runner) + ns; !term_is_over(term) && now_ns(term->runner) < until_ns;)
        fiber_sleep(POLL_NS);
}

/* `err` is NULL after a success. Work that was stopped has neither failed nor succeeded. */
static void note_attempt(struct term *term, enum backup_activity activity, const struct error *err)
{
    struct backup_run run = scheduled_place_run(&term->place);
    char cause[sizeof err->text + 32], line[sizeof cause];
    if (term_is_over(term)) return;
    if (err != NULL) {
        snprintf(cause, sizeof cause, "node %" PRIu64 ": %s", gate_self(data_gate(term->runner->data)), err->text);
        backup_copy_text(err->text, line, sizeof line);
        diag(DIAG_WARN, "backup.failed activity=%s why=\"%s\"", backup_activity_names[activity], line);
    }
    run.options.patience_ns = RETRY_MIN_NS;
    record_attempt(&run, activity, err != NULL ? cause : NULL);
}

static void note_blocked_step(struct term *term, const struct error *err)
{
    struct backup_record record;
    catalog_backup_record(catalog_of(term->runner), &record);
    enum schedule_step step = step_of(term->runner, &record);
    if (step != STEP_NONE) note_attempt(term, step == STEP_VERIFY ? ACTIVITY_VERIFICATION : ACTIVITY_BACKUP, err);
}

/* Nothing can be done in a place that can't be used. */
static void note_unusable_place(struct term *term, const struct error *err)
{
    note_blocked_step(term, err);
    if (term->place.schedule.archives) note_attempt(term, ACTIVITY_ARCHIVE, err);
}

/* With a key that only its memory has, a node must not call a backup verified, or remove an older one. It goes on archiving, so that
 * there is no gap once the file is back. */
static bool check_place(struct term *term)
{
    struct error err = {0};
    struct error of_file = {0};
    enum status file_status = scheduled_place_check_key_file(&term->place, &of_file);
    if (file_status == ST_STALE) { /* the next term begins with the new keys */
        term->is_over = true;
        return false;
    }
    enum status st = scheduled_place_check_mark(&term->place, &err);
    if (st != ST_OK) note_unusable_place(term, &err);
    else if ((st = file_status) != ST_OK) note_blocked_step(term, &of_file);
    term->has_failed_trial = st != ST_OK;
    if (st == ST_NOT_FOUND) term->is_over = true;
    return st == ST_OK;
}

static bool is_ailing(const struct term *term)
{
    bool is_stuck = term->trial_began_ns != 0 && now_ns(term->runner) - term->trial_began_ns > DOUBTFUL_TRIAL_NS;
    return (term->has_failed_trial || is_stuck) && !MUTATION("schedule_stays_on_ailing_node");
}

/* ---- the work ---- */

static void keep_archiving(void *ctx)
{
    struct term *term = ctx;
    while (!term_is_over(term)) {
        struct backup_run run = scheduled_place_run(&term->place);
        (void)backup_archive(&run);
        note_attempt(term, ACTIVITY_ARCHIVE, &run.err);
        backup_run_deinit(&run);
        pause_term(term, RETRY_MIN_NS);
    }
    term->fibers--;
}

static bool make_backup(struct term *term, const struct backup_record *record, bool full)
{
    struct backup_run run = scheduled_place_run(&term->place);
    struct error retention = {0};
    char name[BACKUP_NAME_BYTES];
    struct create_options options = {.full = full,
                                     .retain_ms = record->schedule.retain_ms,
                                     .verified_ms = record->verified.whole_backup_ms,
                                     .out_retention_error = &retention};
    enum status st = backup_create(&run, options, name);
    if (st == ST_OK)
        diag(DIAG_INFO, "backup.made name=%s stored_bytes=%" PRIu64 " read_bytes=%" PRIu64, name,
             run.progress.stored_bytes, run.progress.bytes - run.progress.unread_bytes);
    note_attempt(term, ACTIVITY_BACKUP, st == ST_OK ? NULL : &run.err);
    if (st == ST_OK) note_attempt(term, ACTIVITY_RETENTION, retention.status == ST_OK ? NULL : &retention);
    backup_run_deinit(&run);
    return st == ST_OK && retention.status == ST_OK;
}

/* One that finds damage has done its work, and the damage has an alert of its own. */
static bool verify(struct term *term)
{
    struct backup_run run = scheduled_place_run(&term->place);
    bool is_recorded;
    if (backup_verify_place(&run, NULL, NULL, &is_recorded) == ST_OK && !is_recorded)
        error_set(&run.err, ST_UNAVAILABLE, "the catalog did not take the result");
    note_attempt(term, ACTIVITY_VERIFICATION, is_recorded ? NULL : &run.err);
    backup_run_deinit(&run);
    return is_recorded;
}

struct retry {
    uint64_t not_before_ns, pause_ns;
};

static void take_step(struct term *term, const struct backup_record *record, enum schedule_step step,
                      struct retry *retry)
{
    uint64_t every_ns = record->schedule.every_ms * NS_PER_MS;
    bool succeeded = step == STEP_VERIFY ? verify(term) : make_backup(term, record, step == STEP_FULL_BACKUP);
    retry->pause_ns = succeeded ? 0 : MAX(MIN(2 * retry->pause_ns, MIN(every_ns, RETRY_MAX_NS)), RETRY_MIN_NS);
    /* After the clocks were set back, backups bear future times, and the record can't tell when the next is due. */
    bool is_ahead = record->window.newest_ms > data_wall_ms(term->runner->data) + ARCHIVE_LAG_MS_MAX;
    retry->not_before_ns = now_ns(term->runner) + (succeeded && is_ahead ? every_ns : retry->pause_ns);
}

static void keep_stepping(void *ctx)
{
    struct term *term = ctx;
    struct runner *runner = term->runner;
    struct retry backups = {0}, verifications = {0};
    struct backup_record record;
    for (; !term_is_over(term); fiber_sleep(POLL_NS)) {
        catalog_backup_record(catalog_of(runner), &record);
        if (!has_work(runner, &record)) break;
        enum schedule_step step = step_of(runner, &record);
        struct retry *retry = step == STEP_VERIFY ? &verifications : &backups;
        bool awaits_chain = record.schedule.archives && now_ns(runner) - term->began_ns < CHAIN_WAIT_NS &&
                            !(record.is_chain_growing && record.chain.place == record.place);
        if (step == STEP_NONE || awaits_chain || now_ns(runner) < retry->not_before_ns) continue;
        /* An empty directory that is not mounted must get no backup, and must not pass for one whose backups are lost. */
        if (check_place(term)) take_step(term, &record, step, retry);
        else retry->not_before_ns = now_ns(runner) + DOUBTFUL_TRIAL_NS;
    }
    term->is_over = true;
    term->fibers--;
}

/* The work waits for minutes if the store is busy or down. Meanwhile this tells the operator why, and lets another node take over. */
static void keep_checking(void *ctx)
{
    struct term *term = ctx;
    struct runner *runner = term->runner;
    struct backup_record record;
    for (uint64_t checked_ns = now_ns(runner); !term_is_over(term); fiber_sleep(POLL_NS)) {
        if (now_ns(runner) - checked_ns < DOUBTFUL_TRIAL_NS) continue;
        catalog_backup_record(catalog_of(runner), &record);
        uint64_t lag_ms = backup_health_of(&record, data_wall_ms(runner->data)).archive_lag_ms;
        bool is_doubtful = term->has_failed_trial || (record.schedule.archives && lag_ms > ARCHIVE_LAG_MS_MAX / 4);
        if (!is_doubtful && now_ns(runner) - checked_ns < TRIAL_NS) continue;
        term->trial_began_ns = now_ns(runner);
        (void)check_place(term);
        term->trial_began_ns = 0;
        checked_ns = now_ns(runner);
    }
    term->fibers--;
}

/* ---- the lease ---- */

static enum status write_lease(struct term *term, const char *prefix)
{
    struct runner *runner = term->runner;
    struct error err;
    char value[80];
    uint64_t sent_ns = now_ns(runner);
    term->renewals += !is_ailing(term);
    snprintf(value, sizeof value, "%s%" PRIu64, prefix, term->renewals);
    enum status st = data_set_setting(runner->session, LEASE_SETTING, value, &err);
    if (st == ST_OK && !term_is_over(term)) term->good_until_ns = sent_ns + GOOD_NS;
    return st;
}

static void serve_term(struct term *term)
{
    struct runner *runner = term->runner;
    struct error ignored;
    char prefix[sizeof term->prefix];
    snprintf(prefix, sizeof prefix, "%" PRIu64 " %016" PRIx64 " ", gate_self(data_gate(runner->data)),
             env_random_u64(runner->env));
    if (write_lease(term, prefix) != ST_OK) return;
    memcpy(term->prefix, prefix, sizeof prefix);
    term->began_ns = now_ns(runner);
    pause_term(term, POLL_NS); /* a node that has claimed it at the same time shows by then */
    if (!term_is_over(term)) {
        diag(DIAG_INFO, "backup.runner_began");
        term->fibers = term->place.schedule.archives ? 3 : 2;
        data_spawn(runner->data, keep_checking, term);
        data_spawn(runner->data, keep_stepping, term);
        if (term->place.schedule.archives) data_spawn(runner->data, keep_archiving, term);
    }
    while (!term_is_over(term)) {
        pause_term(term, RENEW_NS);
        if (!term_is_over(term)) (void)write_lease(term, prefix);
    }
    while (term->fibers != 0) fiber_sleep(POLL_NS / 10);
    if (has_lease(term)) (void)data_set_setting(runner->session, LEASE_SETTING, "", &ignored);
}

static bool lease_is_unchanged(struct runner *runner)
{
    struct error ignored;
    return data_catch_up_settings(runner->session, &ignored) == ST_OK && strcmp(lease_of(runner), runner->seen) == 0;
}

/* A node that can't use the place says so only at its second attempt, by when any node that can has taken the lease. */
static void try_to_claim(struct runner *runner, const struct backup_schedule *schedule)
{
    struct term *term = mem_alloc(sizeof *term);
    struct error err = {0};
    *term = (struct term){runner,
                          {runner->service, runner->data, runner->files, *schedule, {term_is_over, term}},
                          .good_until_ns = now_ns(runner) + GOOD_NS};
    enum status st = scheduled_place_open(&term->place, &err);
    if (st == ST_OK) st = scheduled_place_check_mark(&term->place, &err);
    if (st != ST_OK) { /* the place may have used up the time, and the failure must still be recorded */
        term->is_over = false;
        term->good_until_ns = now_ns(runner) + GOOD_NS;
        runner->claim_ns = now_ns(runner) + RETRY_CLAIM_NS;
    }
    if (lease_is_unchanged(runner) && !term_is_over(term)) {
        runner->failed_claims = st == ST_OK ? 0 : runner->failed_claims + 1;
        if (st == ST_OK) serve_term(term);
        else if (runner->failed_claims > 1) note_unusable_place(term, &err);
    }
    ASSERT(term->fibers == 0);
    scheduled_place_close(&term->place);
    mem_free(term);
}

/* It waits for a random time too, so that usually one node tries first. */
static bool lease_is_vacant(struct runner *runner)
{
    struct error ignored;
    uint64_t pause_ns = env_random_u64(runner->env) % (2 * POLL_NS);
    if (runner->seen[0] != 0) {
        if (now_ns(runner) - runner->seen_ns < SILENT_NS || MUTATION("schedule_is_never_taken_over")) return false;
        if (!lease_is_unchanged(runner)) return false;
        pause_ns += CONFIRM_NS;
    }
    return data_sleep(runner->session, pause_ns, &ignored) == ST_OK && strcmp(lease_of(runner), runner->seen) == 0;
}

static void watch_schedule(void *ctx)
{
    struct runner *runner = ctx;
    struct backup_record record;
    struct error ignored;
    runner->session = data_session_open(runner->data, PRINCIPAL_NODE);
    while (data_sleep(runner->session, POLL_NS, &ignored) == ST_OK) {
        catalog_backup_record(catalog_of(runner), &record);
        if (record.schedule.id == 0) break;
        if (strcmp(lease_of(runner), runner->seen) != 0 || !has_work(runner, &record)) {
            snprintf(runner->seen, sizeof runner->seen, "%s", lease_of(runner));
            runner->seen_ns = now_ns(runner);
            runner->failed_claims = 0;
        }
        if (has_work(runner, &record) && now_ns(runner) >= runner->claim_ns && lease_is_vacant(runner))
            try_to_claim(runner, &record.schedule);
    }
    *service_watches_schedule(runner->service) = false;
    data_session_close(runner->session);
    mem_free(runner);
}

void backup_watch_schedule(struct backup_service *service, struct data *data, struct blob_service *files,
                           const struct catalog *catalog)
{
    bool *is_watched = service_watches_schedule(service);
    key_watch_start(service, data, catalog);
    if (*is_watched || data_stopping(data) || catalog_backup_schedule_id(catalog) == 0) return;
    struct runner *runner = mem_alloc(sizeof *runner);
    *runner = (struct runner){service, data, files, env_loop_env(data_loop(data))};
    *is_watched = true;
    data_spawn(data, watch_schedule, runner);
}
