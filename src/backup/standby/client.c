/* client.c - asks a cluster to become a standby, to take over, or to give way.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "backup/backup_internal.h"
#include "backup/protocol.h"
#include "backup/schedule/policy.h"
#include "backup/standby/marks.h"
#include "backup/standby/standby.h"
#include "backup/task/task.h"

#define POLL_NS       (100 * NS_PER_MS)
#define HELD_UP_NS    (3 * NS_PER_S)  /* a promotion does not wait longer for a runner that has a problem */
#define NOTE_EVERY_NS (5 * NS_PER_S)  /* while a command waits */
#define DRAIN_NS      (60 * NS_PER_S) /* that a demotion waits for an archive which does not move */
#define WITHDRAW_NS   (10 * NS_PER_S) /* likewise, before a demoted cluster is opened again */
#define MARK_NS       (4 * NS_PER_S)  /* that a promotion waits for its mark */
enum { CHECKS_AT_ONCE = 32 };

struct state {
    enum cluster_role role;
    uint64_t id;         /* of the standby, or of the demotion */
    uint64_t reached_ms; /* of the standby, or else of the cluster's archive */
    char problem[BACKUP_TEXT_MAX + 1], stale_tables[BACKUP_CAUSE_BYTES];
    bool owes_mark; /* `problem` is then the mark's */
};

static enum status ask_state(struct backup_run *run, struct state *out)
{
    struct buf answer = {0};
    enum status st = run_call(run, "standby-state", &(struct buf){0}, &answer, &run->err);
    struct reader in = reader_of(buf_view(&answer));
    *out = (struct state){(enum cluster_role)(reader_varint(&in) % (CLUSTER_DEMOTED + 1))};
    out->id = reader_varint(&in);
    out->reached_ms = reader_varint(&in);
    const char *problem = protocol_take_text(&in), *stale_tables = protocol_take_text(&in);
    backup_copy_text(problem != NULL ? problem : "", out->problem, sizeof out->problem);
    backup_copy_text(stale_tables != NULL ? stale_tables : "", out->stale_tables, sizeof out->stale_tables);
    out->owes_mark = reader_left(&in) != 0 && reader_u8(&in) != 0;
    if (st == ST_OK && in.failed) st = dispatch_cut_short(&run->err);
    buf_deinit(&answer);
    return st;
}

/* Waits until a demoted cluster's archive has the second, or stands still for so long, or the cluster is opened. *out tells which. */
static enum status await_archive(struct backup_run *run, uint64_t second, uint64_t patience_ns, struct state *out)
{
    uint64_t moved_ns = run_now_ns(run), before_ms = 0;
    enum status st;
    for (; (st = ask_state(run, out)) == ST_OK && out->reached_ms / 1000 < second; fiber_sleep(POLL_NS)) {
        if (out->reached_ms != before_ms) moved_ns = run_now_ns(run);
        before_ms = out->reached_ms;
        if (out->role != CLUSTER_DEMOTED || run_now_ns(run) - moved_ns > patience_ns) break;
    }
    return st;
}

/* ---- starting ---- */

struct node_checks {
    struct backup_run *run;
    struct buf message;
};

static enum status check_node(void *ctx, size_t index, struct error *err)
{
    struct node_checks *checks = ctx;
    struct backup_run *run = checks->run;
    struct reader addresses = reader_of(run->cluster.addresses);
    struct bytes listed = reader_lp(&addresses);
    struct buf answer = {0};
    char address[300];
    for (size_t i = 0; i < index; i++) listed = reader_lp(&addresses);
    snprintf(address, sizeof address, "%.*s", (int)listed.n, (const char *)listed.p);
    enum status st = run_call_node(run, address, "standby-check", buf_view(&checks->message), &answer, err);
    if (st == ST_OK) run->progress.nodes++;
    else run_note(run, "the node at %s can't follow the place: %s", address, err->text);
    buf_deinit(&answer);
    return ST_OK;
}

/* The nodes are checked first, since the login may not work once the standby has the primary's users. */
enum status standby_start(struct backup_run *run, const struct backup_schedule *place)
{
    struct node_checks checks = {run};
    struct buf body = {0}, notes = {0};
    enum status st = run_call_inventory(run, "inventory", &body);
    if (st != ST_OK) return st;
    schedule_encode(place, &body);
    st = run_call(run, "standby-check", &body, NULL, &run->err);
    buf_put(&checks.message, run->cluster.cluster_id, CLUSTER_ID_BYTES);
    schedule_encode(place, &checks.message);
    if (st == ST_OK)
        st = run_steps(run, (struct steps){run->cluster.node_count, CHECKS_AT_ONCE, check_node, &checks}, &run->err);
    buf_deinit(&checks.message);
    if (st != ST_OK) return st;
    schedule_encode(place, &body);
    st = run_call(run, "standby-start", &body, &notes, &run->err);
    if (st == ST_OK) run_note_each(run, buf_view(&notes));
    buf_deinit(&notes);
    return st;
}

/* ---- promoting ---- */

/* Returns ST_BUSY, with the reason, if the standby can't get all that the place has. */
static enum status catch_up(struct backup_run *run, struct state *state)
{
    struct buf answer = {0};
    char time[BACKUP_NAME_BYTES];
    enum status st = run_call(run, "standby-newest", &(struct buf){0}, &answer, &run->err);
    struct reader in = reader_of(buf_view(&answer));
    uint64_t newest_second = reader_varint(&in);
    buf_deinit(&answer);
    if (st == ST_DENIED) error_prefix(&run->err, st, "the place can't be read: ");
    if (st != ST_OK) return st == ST_DENIED ? ST_BUSY : st;
    uint64_t well_ns = run_now_ns(run), noted_ns = well_ns;
    for (uint64_t before_ms = state->reached_ms; (st = ask_state(run, state)) == ST_OK; fiber_sleep(POLL_NS)) {
        if (state->role != CLUSTER_STANDBY || state->reached_ms / 1000 >= newest_second) break;
        if (state->problem[0] == 0 || state->reached_ms != before_ms) well_ns = run_now_ns(run);
        before_ms = state->reached_ms;
        if (run_now_ns(run) - well_ns > HELD_UP_NS)
            return error_set(&run->err, ST_BUSY, "the archive reaches %s, but the standby can't follow: %s",
                             backup_time_text(newest_second, time), state->problem);
        if (run_now_ns(run) - noted_ns < NOTE_EVERY_NS) continue;
        noted_ns = run_now_ns(run);
        run_note(run, "the standby has yet to apply %" PRIu64 " s of the archive; --now would give those up",
                 newest_second - state->reached_ms / 1000);
    }
    return st;
}

/* A cluster whose archive has failed must be opened all the same. */
static enum status withdraw_last_second(struct backup_run *run, bool waits, struct state *state)
{
    struct buf body = {0}, answer = {0};
    buf_put_varint(&body, state->id);
    enum status st = run_call(run, "standby-withdraw", &body, &answer, &run->err);
    struct reader in = reader_of(buf_view(&answer));
    uint64_t second = reader_varint(&in);
    buf_deinit(&answer);
    if (st == ST_OK && waits) st = await_archive(run, second, WITHDRAW_NS, state);
    if (st == ST_OK && state->reached_ms / 1000 < second)
        run_note(run, "the archive does not have this change yet, so `promote --planned` on the standby may "
                      "wrongly say that nothing is lost");
    return st;
}

/* The cluster notes whether it will owe a mark, or refuses to be opened. */
static enum status prepare(struct backup_run *run, struct promote_options options, bool *out_has_marks)
{
    struct buf body = {0}, answer = {0};
    buf_put_u8(&body, options.is_drill);
    buf_put_u8(&body, options.is_forced);
    enum status st = run_call(run, "standby-prepare", &body, &answer, &run->err);
    *out_has_marks = st == ST_OK && answer.n != 0 && answer.p[0] != 0;
    buf_deinit(&answer);
    return st == ST_STALE ? ST_OK : st; /* a node of 0.5.0 knows no such request */
}

/* The cluster takes writes by now, so nothing here fails the promotion. */
static void await_mark(struct backup_run *run, struct promoted *out)
{
    struct state state = {.owes_mark = true}, next;
    for (uint64_t until_ns = run_now_ns(run) + MARK_NS; run_now_ns(run) < until_ns; fiber_sleep(POLL_NS / 4)) {
        if (ask_state(run, &next) == ST_OK && next.role == CLUSTER_PRIMARY) state = next;
        if (!state.owes_mark || state.problem[0] != 0) break;
    }
    out->mark = state.owes_mark ? MARK_OWED : MARK_WRITTEN;
    backup_copy_text(state.problem[0] != 0 ? state.problem : "the place does not answer", out->mark_problem,
                     sizeof out->mark_problem);
}

static enum status open_for_writes(struct backup_run *run, enum promotion how, struct state state, struct promoted *out)
{
    struct buf body = {0}, answer = {0};
    uint64_t id = state.id;
    enum status st = ST_OK;
    if (state.role == CLUSTER_DEMOTED) st = withdraw_last_second(run, how != PROMOTE_NOW, &state);
    else if (state.role == CLUSTER_STANDBY && how != PROMOTE_NOW) st = catch_up(run, &state);
    if (st == ST_BUSY && how == PROMOTE_CAUGHT_UP) run_note(run, "%s", run->err.text);
    else if (st != ST_OK) return st;
    buf_put_varint(&body, id);
    buf_put_u8(&body, how == PROMOTE_PLANNED);
    st = run_call(run, "standby-promote", &body, &answer, &run->err);
    struct reader in = reader_of(buf_view(&answer));
    out->applied.ms = reader_varint(&in);
    out->applied.final_second = reader_varint(&in);
    out->lost_nothing = reader_u8(&in) != 0;
    buf_deinit(&answer);
    if (st == ST_OK && state.stale_tables[0] != 0)
        run_note(run, "these tables are missing or out of date, as the archive leaves them out: %s",
                 state.stale_tables);
    return st;
}

enum status standby_promote(struct backup_run *run, struct promote_options options, struct promoted *out)
{
    struct state state;
    bool has_marks;
    enum status st = run_call_inventory(run, "inventory", &(struct buf){0});
    if (st == ST_OK) st = ask_state(run, &state);
    if (st != ST_OK) return st;
    *out = (struct promoted){state.role};
    if (state.role == CLUSTER_DEMOTED && options.how == PROMOTE_PLANNED)
        return error_set(&run->err, ST_INVALID, "this is the demoted primary: name a node of the standby");
    st = prepare(run, options, &has_marks);
    /* A superseded cluster that no command has demoted is open by now. */
    if (st == ST_OK && state.id != 0) st = open_for_writes(run, options.how, state, out);
    bool was_standby = state.role == CLUSTER_STANDBY || state.role == CLUSTER_SEEDING;
    if (st != ST_OK || options.is_drill || (!was_standby && !state.owes_mark)) return st;
    if (has_marks) await_mark(run, out);
    else out->mark = MARK_TOO_NEW;
    return ST_OK;
}

enum status standby_report_promotion(struct backup_run *run)
{
    struct buf body = {0};
    uint64_t promotion;
    enum status st = marks_get_promotion(run->options.storage, run->cluster.cluster_id, &promotion, &run->err);
    if (st != ST_OK || promotion == 0) return st;
    buf_put_varint(&body, promotion);
    st = run_call(run, "standby-supersede", &body, NULL, &run->err);
    return st == ST_STALE ? ST_OK : st; /* a node of 0.5.0 knows no such request */
}

/* ---- demoting ---- */

static enum status drain_archive(struct backup_run *run, uint64_t final_second)
{
    struct state state;
    enum status st = await_archive(run, final_second, DRAIN_NS, &state);
    if (st == ST_OK && state.role != CLUSTER_DEMOTED)
        return error_set(&run->err, ST_INVALID, "it was promoted again meanwhile");
    if (st != ST_OK || state.reached_ms / 1000 >= final_second) return st;
    return error_set(&run->err, ST_TIMEOUT,
                     "the cluster is read-only, but its archive does not move%s%s. Run the command again, or "
                     "open the cluster with `cairn standby promote`",
                     state.problem[0] != 0 ? ": " : "", state.problem);
}

enum status standby_demote(struct backup_run *run, bool accepts_unarchived, uint64_t *out_final_second)
{
    struct buf body = {0}, answer = {0};
    enum status st = run_call_inventory(run, "inventory", &body);
    if (st != ST_OK) return st;
    buf_put_u8(&body, accepts_unarchived);
    st = run_call(run, "standby-demote", &body, &answer, &run->err);
    struct reader in = reader_of(buf_view(&answer));
    *out_final_second = reader_varint(&in);
    buf_deinit(&answer);
    if (st == ST_OK && *out_final_second == 0)
        return error_set(&run->err, ST_INVALID, "it was promoted again meanwhile");
    if (st == ST_UNAVAILABLE)
        error_prefix(&run->err, st,
                     "the cluster may be read-only; run the command again, or `cairn standby promote`: ");
    return st == ST_OK ? drain_archive(run, *out_final_second) : st;
}
