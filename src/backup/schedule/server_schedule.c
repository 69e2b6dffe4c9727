/* server_schedule.c - a node sets, checks and removes the cluster's schedule.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A schedule is stored only after this node has used its place, so that a mistake is an error of the command and not a later alert. */
#include "backup/schedule/place.h"
#include "backup/schedule/policy.h"
#include "base/mem.h"
#include "data/clock.h"

#define PLACE_ANSWERS_NS (20 * NS_PER_S)
enum { STORE_ATTEMPTS_MAX = 3 };

struct trial {
    struct scheduled_place place;
    uint64_t deadline_ns;
};

static uint64_t now_ns(struct data *data) { return env_now_ns(env_loop_env(data_loop(data))); }

static bool trial_is_over(const void *ctx)
{
    const struct trial *trial = ctx;
    return data_stopping(trial->place.data) || now_ns(trial->place.data) > trial->deadline_ns;
}

static struct trial *trial_new(struct served *r, const struct backup_schedule *schedule)
{
    struct trial *trial = mem_alloc(sizeof *trial);
    struct data *data = data_of(r->session);
    *trial = (struct trial){{r->service, data, r->files->service, *schedule, {trial_is_over, trial}},
                            now_ns(data) + PLACE_ANSWERS_NS};
    return trial;
}

static void trial_free(struct trial *trial)
{
    scheduled_place_close(&trial->place);
    mem_free(trial);
}

/* The client would repeat the request for minutes if a storage's error kept its status. */
static enum status as_refusal(struct served *r, enum status st)
{
    if (st == ST_OK || data_stopping(data_of(r->session))) return st;
    r->err->status = ST_INVALID;
    return ST_INVALID;
}

static bool has_same_choices(const struct backup_schedule *a, const struct backup_schedule *b)
{
    struct buf left = {0}, right = {0};
    schedule_encode(a, &left);
    schedule_encode(b, &right);
    bool same = bytes_equal(buf_view(&left), buf_view(&right));
    buf_deinit(&left);
    buf_deinit(&right);
    return same;
}

/* Checks that the place's backups are this cluster's and have this key, and marks it. */
static enum status adopt_place(struct served *r, struct scheduled_place *place, struct backup_window *out_window)
{
    struct backup_run run = scheduled_place_impatient_run(place);
    struct backup_manifest previous = {0};
    struct buf names = {0};
    enum status st = run_call_inventory(&run, "inventory", &(struct buf){0});
    if (st == ST_OK) st = repository_read_previous(&run, &previous);
    if (st == ST_OK) st = backup_list(&run, &names);
    if (st == ST_OK) st = scheduled_place_write_mark(place, &run.err);
    if (st == ST_OK) *out_window = window_of_backups(&run, &names);
    else error_set(r->err, st, "%s", run.err.text);
    backup_manifest_deinit(&previous);
    buf_deinit(&names);
    backup_run_deinit(&run);
    return st;
}

/* Two commands at once may take the same slot. The one whose numbers stay then finds other texts, and writes its own again. */
static enum status store(struct served *r, const struct backup_schedule *schedule)
{
    struct backup_record record;
    for (unsigned attempt = 0; attempt < STORE_ATTEMPTS_MAX; attempt++) {
        enum status st = ST_OK;
        for (enum schedule_text text = 0; st == ST_OK && text < SCHEDULE_TEXTS; text++)
            st = served_write(r, backup_schedule_text_setting(schedule, text));
        if (st == ST_OK) st = served_write(r, backup_schedule_setting(schedule));
        if (st == ST_OK) st = served_read_record(r, &record);
        if (st != ST_OK || !record.schedule.is_torn) return st;
    }
    return error_set(r->err, ST_BUSY, "another command keeps changing the schedule");
}

static enum status forget_failures(struct served *r, const struct backup_record *record)
{
    enum status st = ST_OK;
    for (enum backup_activity activity = 0; st == ST_OK && activity < ACTIVITY_ARCHIVE; activity++)
        if (record->failures[activity].since_ms != 0)
            st = served_write(r, backup_failure_setting(activity, &(struct backup_failure){0}));
    return st;
}

/* `next` is NULL for none. The archive's hold is dropped before, so that a request which is cut short leaves none behind, and
 * after, in case the schedule's archiver has made it again meanwhile. */
static enum status replace(struct served *r, const struct backup_record *record, const struct backup_schedule *next)
{
    bool ends_archive = record->schedule.archives && (next == NULL || !next->archives);
    enum status st = ends_archive ? served_drop_archive_hold(r) : ST_OK;
    if (st == ST_OK) st = forget_failures(r, record);
    if (st == ST_OK) st = next != NULL ? store(r, next) : served_write(r, backup_schedule_setting(NULL));
    if (st == ST_OK && ends_archive) st = served_drop_archive_hold(r);
    return served_audit(r, next != NULL ? "backup_schedule_set" : "backup_schedule_removed", st);
}

/* Setting the same schedule again changes nothing, and so does not interrupt a backup. */
static enum status set_schedule(struct served *r, const struct backup_record *record, struct scheduled_place *place)
{
    const struct backup_schedule *old = &record->schedule;
    struct backup_schedule *next = &place->schedule;
    struct backup_window window;
    enum status st = as_refusal(r, scheduled_place_open(place, r->err));
    if (st != ST_OK) return st;
    next->id = old->id;
    if (old->id != 0 && !old->is_torn && has_same_choices(old, next) &&
        scheduled_place_check_mark(place, r->err) == ST_OK)
        return ST_OK;
    next->id = env_random_u64(env_loop_env(place->options.loop)) | 1;
    next->slot = !old->slot;
    next->set_ms = data_wall_ms(place->data);
    st = as_refusal(r, adopt_place(r, place, &window));
    if (st == ST_OK) st = served_write_window(r, &window, next->texts[SCHEDULE_LOCATION]);
    if (st == ST_OK) st = replace(r, record, next);
    if (st == ST_OK && old->id != 0 && record->place == window.place) scheduled_place_remove_mark(place, old->id);
    return st;
}

enum status serve_set_schedule(struct served *r)
{
    struct backup_schedule schedule;
    struct backup_record record;
    enum status st = schedule_decode(served_rest(r), &schedule, r->err);
    if (st == ST_OK) st = served_read_record(r, &record);
    if (st != ST_OK) return st;
    struct trial *trial = trial_new(r, &schedule);
    st = set_schedule(r, &record, &trial->place);
    struct storage *storage = trial->place.impatient;
    if (st == ST_OK && storage->ops->check_rules != NULL) storage->ops->check_rules(storage, r->out);
    trial_free(trial);
    return st;
}

enum status serve_check_schedule(struct served *r)
{
    struct backup_record record;
    enum status st = reader_done(&r->in) ? served_read_record(r, &record) : served_malformed(r);
    if (st != ST_OK) return st;
    if (record.schedule.id == 0) return error_set(r->err, ST_NOT_FOUND, "the cluster has no schedule of backups");
    struct trial *trial = trial_new(r, &record.schedule);
    st = scheduled_place_open(&trial->place, r->err);
    if (st == ST_OK) st = scheduled_place_check_mark(&trial->place, r->err);
    trial_free(trial);
    return as_refusal(r, st);
}

enum status serve_remove_schedule(struct served *r)
{
    struct backup_record record;
    enum status st = reader_done(&r->in) ? served_read_record(r, &record) : served_malformed(r);
    if (st != ST_OK) return st;
    buf_put_u8(r->out, record.schedule.id != 0);
    return record.schedule.id != 0 ? replace(r, &record, NULL) : ST_OK;
}
