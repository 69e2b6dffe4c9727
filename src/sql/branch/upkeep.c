/* upkeep.c - removes suffixed branches, and ends what a failed node has begun.
 * SPDX-License-Identifier: Apache-2.0
 *
 * No lock says who does this. Each step may be repeated, and touches only what bears the branch's ids, so a node that is slow
 * can't harm a later branch of the same name. Only a node of 0.5.0 or earlier can have left a suffixed branch unfinished. */
#include <inttypes.h>

#include "base/diag.h"
#include "base/mutation.h"
#include "data/audited.h"
#include "data/bulk/reserve.h"
#include "data/bulk/transfer.h"
#include "data/changes/project_holds.h"
#include "data/sweeper.h"
#include "sql/branch/branch_internal.h"

#define SWEEP_PERIOD_NS (3 * NS_PER_S)
#define LEFT_ALONE_MS   10000u /* after a record has changed, its client is taken to be at work for so long */

/* ---- removing ---- */

static enum status drop_holds(struct branch_work *work, const struct branch *branch)
{
    const char *prefix = arena_printf(&work->arena, "branch.%016" PRIx64 ".", branch->id);
    struct catalog_hold hold;
    for (size_t at = 0; data_next_hold(data_of(work->session), &at, &hold);) {
        if (strncmp(hold.name, prefix, strlen(prefix)) != 0) continue;
        enum status st = data_hold_drop(work->session, hold.name, &work->err);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        at = 0; /* the catalog has changed */
    }
    return ST_OK;
}

/* The database goes first, so that its views and triggers do not miss the other parts. */
static enum status remove_parts(struct branch_work *work, const struct branch *branch)
{
    enum status st = ST_OK;
    ASSERT(branch->state == BRANCH_DROPPING || branch->state == BRANCH_ABANDONED);
    for (size_t left = branch->part_count; st == ST_OK && left != 0; left--)
        st = class_of_part(&branch->parts[left - 1])->remove(work, branch, &branch->parts[left - 1]);
    return st;
}

static enum status check_removable(struct branch_work *work, const struct branch *branch)
{
    enum status st = ST_OK;
    for (const struct branch_part *part = branch->parts; st == ST_OK && part < branch->parts + branch->part_count;
         part++)
        if (class_of_part(part)->check_removable != NULL) st = class_of_part(part)->check_removable(work, branch, part);
    return st;
}

static enum status remove_by_state(struct branch_work *work, struct branch *branch)
{
    enum status st = branch->state == BRANCH_READY ? check_removable(work, branch) : ST_OK;
    if (st == ST_OK && branch->state <= BRANCH_READY)
        st = branch_set_state(work, branch, branch->state == BRANCH_CREATING ? BRANCH_ABANDONED : BRANCH_DROPPING);
    if (st == ST_OK)
        st = branch->state == BRANCH_DROPPING ? branch_revoke_grants(work, branch)
                                              : data_catch_up(work->session, &work->err);
    if (st == ST_OK) st = remove_parts(work, branch);
    return st == ST_OK ? branch_delete(work, branch) : st;
}

static enum status branch_remove(struct branch_work *work, struct branch *branch)
{
    bool freed = data_set_frees_space(work->session, true);
    enum status st = remove_by_state(work, branch);
    /* Somebody else has changed the record. That happens at most once for each state. */
    for (int round = 0; st == ST_NOT_FOUND && round < BRANCH_STATES; round++) {
        struct branch now;
        st = branch_find(work, branch->name, &now);
        if (st == ST_OK && now.id == branch->id) {
            *branch = now;
            st = remove_by_state(work, branch);
        } else if (st == ST_NOT_FOUND) {
            st = ST_OK;
        }
    }
    data_set_frees_space(work->session, freed);
    return st;
}

/* The parts are removed even if the branch has no record: it may have been dropped while the attempt went on. */
enum status branch_undo_attempt(struct branch_work *work, struct branch attempt)
{
    struct branch unpublished = attempt;
    ASSERT(attempt.state == BRANCH_CREATING);
    unpublished.state = BRANCH_ABANDONED;
    bool freed = data_set_frees_space(work->session, true);
    enum status st = data_catch_up_settings(work->session, &work->err);
    if (st == ST_OK) st = drop_holds(work, &attempt);
    if (st == ST_OK) st = remove_parts(work, &unpublished);
    if (st == ST_OK && !branch_is_template(&attempt)) st = branch_remove(work, &attempt);
    ASSERT(attempt.state != BRANCH_DROPPING); /* branch invariant 2 */
    if (st == ST_OK && work->table != 0)
        st = data_delete(work->session, work->table, branch_attempt_key(work, &attempt), &work->err);
    data_set_frees_space(work->session, freed);
    return st;
}

static bool find_to_drop(struct branch_work *work, struct sql_txn *txn, const char *name, struct branch *out,
                         struct sql_error *err)
{
    enum status st = branch_find(work, name, out);
    if (st == ST_OK) st = branch_check_keeper(txn, out, &work->err);
    if (st != ST_OK) return branch_work_ok(work, st, txn, err);
    for (const struct branch_part *part = out->parts; part < out->parts + out->part_count; part++) {
        if (part->kind != BRANCH_DATABASE || out->state != BRANCH_READY) continue;
        if (part->id == txn->database->oid) return sql_fail(err, "55006", "cannot drop the currently open database");
        if (!database_check_no_subscriptions(txn, part->name, (uint32_t)part->id, true, err)) return false;
    }
    return true;
}

bool branch_drop(struct sql_txn *txn, const char *name, struct sql_error *err)
{
    struct branch_work work;
    struct branch branch;
    branch_work_init(&work, txn->engine);
    bool ok = find_to_drop(&work, txn, name, &branch, err);
    if (ok) {
        enum status st = branch_remove(&work, &branch);
        audit_object(data_audited_user(txn->data), st, "drop", "branch", name);
        ok = branch_work_ok(&work, st, txn, err);
    }
    branch_work_deinit(&work);
    return ok;
}

/* ---- finishing ---- */

static enum status show_parts(struct branch_work *work, struct branch *branch)
{
    enum status st = branch_copy_grants(work, branch);
    for (const struct branch_part *part = branch->parts; st == ST_OK && part < branch->parts + branch->part_count;
         part++)
        if (class_of_part(part)->show != NULL) st = class_of_part(part)->show(work, branch, part);
    return st == ST_OK ? branch_set_state(work, branch, BRANCH_READY) : st;
}

/* From PUBLISHED to READY. Only a lack of room for the grants is final. After any other failure the next sweep goes on. */
static enum status finish(struct branch_work *work, struct branch *branch)
{
    ASSERT(branch->state == BRANCH_PUBLISHED);
    bool freed = data_set_frees_space(work->session, true); /* it adds no data */
    enum status st = show_parts(work, branch);
    data_set_frees_space(work->session, freed);
    return st == ST_TOO_LARGE ? branch_remove(work, branch) : st;
}

/* ---- the sweep ---- */

static bool may_have_runs(const uint8_t *value) { return true; }

static void note_outcome(const struct branch_work *work, const struct branch *branch, enum status st)
{
    if (st != ST_OK && st != ST_STOPPED)
        diag(DIAG_DEBUG, "branch.upkeep_failed name=%s why=\"%s\"", branch->name, work->err.text);
}

static void sweep_attempt(struct branch_work *work, const struct stored_branch *attempt)
{
    struct garbage_record record = {work->table, branch_attempt_key(work, &attempt->branch), attempt->bytes};
    if (MUTATION("failed_attempt_stays")) return;
    if (data_claim(work->session, record, may_have_runs, arena_alloc(&work->arena, attempt->bytes), &work->err) ==
        ST_OK)
        note_outcome(work, &attempt->branch, branch_undo_attempt(work, attempt->branch));
}

/* A creator that was taken for dead may add its branch's record after its attempt's has gone. */
static bool has_lost_its_attempt(struct branch_work *work, const struct branch *branch)
{
    struct bytes key = branch_attempt_key(work, branch);
    struct data_value row;
    return data_get(work->session, work->table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &row, &work->err) == ST_OK &&
           !row.found;
}

static enum status sweep_branch(struct branch_work *work, struct stored_branch *stored, uint64_t now_ms)
{
    struct branch *branch = &stored->branch;
    if (branch->state == BRANCH_READY) {
        if (branch->lifetime_ms == 0 || now_ms < branch->created_ms + branch->lifetime_ms) return ST_OK;
        diag(DIAG_INFO, "branch.expired name=%s", branch->name);
        return branch_remove(work, branch);
    }
    if (now_ms < hlc_ms(stored->version) + LEFT_ALONE_MS) return ST_OK;
    if (branch->state == BRANCH_PUBLISHED) return finish(work, branch);
    if (branch->state != BRANCH_CREATING) return branch_remove(work, branch);
    /* If the attempt has just committed instead, the record is no longer as expected. */
    return has_lost_its_attempt(work, branch) ? branch_set_state(work, branch, BRANCH_ABANDONED) : ST_OK;
}

static bool sweep_all(void *engine, uint64_t now_ms)
{
    struct branch_work work;
    struct stored_branch *all;
    size_t count;
    branch_work_init(&work, engine);
    if (branch_read_all(&work, ROW_OF_ATTEMPT, &work.arena, &all, &count) == ST_OK)
        for (size_t i = 0; i < count; i++) sweep_attempt(&work, &all[i]);
    if (branch_read_all(&work, ROW_OF_BRANCH, &work.arena, &all, &count) == ST_OK)
        for (size_t i = 0; i < count; i++) note_outcome(&work, &all[i].branch, sweep_branch(&work, &all[i], now_ms));
    branch_work_deinit(&work);
    return false;
}

static bool find_table(struct data *data, uint32_t *out)
{
    return data_internal_table_find(data, BRANCHES_TABLE, out) == ST_OK;
}

static void sweep_pass(struct sweep *sweep, void *engine) { sweep_range(sweep, BYTES_LIT(""), sweep_all, engine); }

void branches_sweep(struct sql_engine *engine)
{
    sweeper_start(engine->options.data, (struct sweep_source){SWEEP_PERIOD_NS, find_table, sweep_pass, engine});
}
