/* create.c - the attempts to create a branch, or the copy of a template.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   open ─► record the attempt ─► hold ─► choose the moment ─► probe ─► take the name ─► copy ─► commit ─► finish
 *
 * The attempt's record names all that it will make, before it makes any. The publishing transaction holds the record's lock from the
 * start, and deletes it. So the record either goes with the commit that makes the parts visible, or stays for whoever removes them.
 *
 * A reset copies before it takes the name, so the old branch is untouched if the copy fails or is cancelled. */
#include <stdlib.h>

#include "data/audited.h"
#include "data/bulk/reserve.h"
#include "data/bulk/table_copy.h"
#include "data/bulk/transfer.h"
#include "data/clock.h"
#include "data/shares.h"
#include "router/gate/gate.h"
#include "router/gate/gate_restore.h"
#include "sql/branch/branch_internal.h"
#include "sql/storage/load_memory.h"

/* ---- steps that are taken for each part ---- */

enum step { OPEN, HOLD, PROBE, RESERVE, COPY, TAKE_NAME, PUBLISH };

static enum status take_step(struct branching *b, enum step step)
{
    for (struct branch_part *part = b->branch->parts; part < b->branch->parts + b->branch->part_count; part++) {
        const struct part_class *class = class_of_part(part);
        enum status (*const steps[])(struct branching *, struct branch_part *) = {
            class->open, class->hold, class->probe, class->reserve, class->copy, class->take_name, class->publish};
        enum status st = data_yield(branching_caller(b), &b->work->err);
        if (st == ST_OK && steps[step] != NULL) st = steps[step](b, part);
        if (st != ST_OK) return st == ST_TOO_OLD ? part_lacks_moment(b->work, part) : st;
    }
    return ST_OK;
}

static enum status check_names(struct branch_work *work, const struct branch *branch)
{
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < branch->part_count; i++)
        st = class_of_part(&branch->parts[i])->check_name(work, branch, &branch->parts[i]);
    return st;
}

/* ---- the attempt ---- */

/* An older cluster can only copy templates, and keeps the tables of a copy whose node has failed. */
static enum status record_attempt(struct branching *b)
{
    struct branch_work *work = b->work;
    struct buf value = {0};
    if (!gate_has_feature(branch_work_gate(work), FEATURE_BRANCHES)) return ST_OK;
    enum status st = data_internal_table(work->session, BRANCHES_TABLE, &work->table, &work->err);
    branch_encode(b->branch, &value);
    struct garbage_record record = {work->table, branch_attempt_key(work, b->branch), value.n};
    b->load.witness.table = record.table;
    b->load.witness.key = record.key;
    if (st == ST_OK) st = data_reserve(b->publisher, record, value.p, &b->load.witness.version, &work->err);
    buf_deinit(&value);
    return st;
}

static enum status choose_moment(struct branching *b)
{
    enum status st = take_step(b, HOLD);
    if (st == ST_OK)
        st = txn_begin_at_moment(b->reader, BUF_ITEMS(b->tables, uint32_t), BUF_COUNT(b->tables, uint32_t),
                                 &b->branch->moment, &b->work->err);
    data_see(b->publisher, b->branch->moment);
    return st == ST_OK ? take_step(b, PROBE) : st;
}

/* All but the commit. A drop of the branch has changed its record, and so fails the attempt here. */
static enum status prepare_publishing(struct branching *b)
{
    struct branch published = *b->branch;
    enum status st = branch_drop_holds(b->work, b->branch);
    if (st == ST_OK && !branch_is_template(b->branch)) {
        published.state = BRANCH_PUBLISHED;
        published.created_ms = data_wall_ms(data_of(b->publisher));
        st = branch_expect(b->work, b->publisher, b->branch);
        if (st == ST_OK && !b->is_reset) st = check_names(b->work, b->branch);
    }
    if (st == ST_OK) st = take_step(b, PUBLISH);
    if (st == ST_OK && !branch_is_template(b->branch)) st = branch_put(b->work, b->publisher, &published);
    b->branch->created_ms = published.created_ms;
    data_see(b->publisher, data_token(b->work->session));
    return st;
}

static enum status drop_replaced(struct branching *b, struct branch *replaced)
{
    struct branch_work *work = b->work;
    enum status st = b->must_finish ? ST_OK : branch_expect(work, work->session, replaced);
    if (st == ST_OK) st = take_step(b, RESERVE);
    if (st != ST_OK) return st;
    b->must_finish = true;
    work->spares_collections = b->is_staged;
    st = branch_remove(work, replaced);
    work->spares_collections = false;
    return st;
}

static enum status fill(struct branching *b, struct branch *replaced)
{
    enum status st = record_attempt(b);
    if (st == ST_OK) st = choose_moment(b);
    if (st == ST_OK && b->is_staged) st = take_step(b, COPY);
    if (st == ST_OK && replaced != NULL) st = drop_replaced(b, replaced);
    if (st == ST_OK && !branch_is_template(b->branch)) st = branch_add(b->work, b->branch);
    b->has_taken_name = st == ST_OK && !branch_is_template(b->branch);
    if (st == ST_OK && !b->is_staged) st = take_step(b, COPY);
    if (st == ST_OK) st = take_step(b, TAKE_NAME);
    if (st == ST_OK) st = prepare_publishing(b);
    return st == ST_OUTCOME_UNKNOWN ? ST_UNAVAILABLE : st; /* that of the whole is known */
}

/* If the outcome of the commit is unknown, the sweep will find either the attempt's record or a published branch. */
static enum status fill_and_commit(struct branching *b, struct branch *replaced)
{
    struct branch_work *work = b->work;
    txn_begin(b->publisher, (struct txn_options){0});
    enum status st = fill(b, replaced);
    txn_abort(b->reader);
    if (st == ST_OK) {
        st = txn_commit(b->publisher, &work->err);
        b->so_far->last_lost_its_commit = st == ST_CONFLICT;
    }
    txn_abort(b->publisher);
    if (st == ST_OK || st == ST_OUTCOME_UNKNOWN) return st;
    struct error cause = work->err;
    bool had_name, is_undone = branch_undo_attempt(work, *b->branch, &had_name) == ST_OK; /* else the sweep does it */
    b->so_far->last_is_undone = is_undone && (had_name || !b->has_taken_name);
    work->err = cause;
    return st;
}

/* `replaced` is NULL, or the branch of the same name. */
static enum status attempt(struct branch_work *work, struct sql_txn *txn, struct branch *branch,
                           struct branch *replaced, struct attempts *so_far)
{
    struct data *data = data_of(work->session);
    struct load_memory memory = load_take_memory(txn);
    struct branching b = {work,
                          branch,
                          txn,
                          data_session_fork(work->session),
                          data_session_fork(work->session),
                          {.memory_bytes = memory.bytes},
                          .is_of_the_past = branch->moment != 0,
                          .is_reset = replaced != NULL,
                          .is_staged = replaced != NULL &&
                                       gate_has_feature(branch_work_gate(work), FEATURE_SWAPPED_RESETS),
                          .must_finish = replaced != NULL && replaced->state != BRANCH_READY,
                          .so_far = so_far};
    branch->id = env_random_u64(work->engine->env) | 1;
    branch->state = BRANCH_CREATING;
    branch->creator = sql_txn_user(txn);
    branch->created_ms = data_wall_ms(data);
    enum status st = share_check_own_storage(data, 0, &work->err);
    if (st == ST_OK) st = data_catch_up(work->session, &work->err);
    if (st == ST_OK) st = take_step(&b, OPEN);
    if (st == ST_OK) st = check_names(work, replaced != NULL ? replaced : branch);
    if (st == ST_OK) st = fill_and_commit(&b, replaced);
    if (st == ST_OK) branch->state = BRANCH_PUBLISHED;
    data_session_close(b.reader);
    data_session_close(b.publisher);
    buf_deinit(&b.tables);
    load_give_memory(memory);
    return st;
}

/* A clone needs all replicas, and a copy only a majority. A failover shortly before the commit costs the publishing transaction its lock.
 * And even the present is beyond a retention that was set just now, until each partition has logged that. */
static enum status keep_attempting(struct branch_work *work, struct sql_txn *txn, struct branch *branch,
                                   struct branch *replaced)
{
    enum { ATTEMPTS_MAX = 6, FIRST_PAUSE_MS = 100 };
    struct attempts so_far = {0};
    hlc_t chosen_moment = branch->moment;
    for (unsigned count = 1;; count++) {
        bool could_clone = !so_far.clone_has_failed;
        enum status st = attempt(work, txn, branch, replaced, &so_far);
        if (!so_far.last_is_undone || count == ATTEMPTS_MAX) return st;
        if (could_clone && so_far.clone_has_failed)
            sql_txn_notice(txn, "NOTICE", "00000", "the rows can't be shared, and are copied instead: %s",
                           work->err.text);
        else if (!so_far.last_lost_its_commit && (st != ST_TOO_OLD || chosen_moment != 0)) return st;
        st = st == ST_TOO_OLD ? data_sleep(work->session, FIRST_PAUSE_MS * NS_PER_MS << (count - 1), &work->err)
                              : ST_OK;
        if (st != ST_OK) return st;
        so_far.last_is_undone = so_far.last_lost_its_commit = false;
        branch->moment = chosen_moment;
    }
}

static enum status make_branch(struct branch_work *work, struct sql_txn *txn, struct branch *branch,
                               struct branch *replaced)
{
    const struct restore_mark *restore = gate_restore_mark(branch_work_gate(work));
    if (restore->closed != CLOSED_NOTHING && restore->project == data_project(data_of(work->session)))
        return restore_mark_refuse(restore, &work->err);
    if (data_is_being_restored(data_of(work->session)))
        return error_set(&work->err, ST_BUSY, "a restore into this cluster is unfinished");
    enum status st = keep_attempting(work, txn, branch, replaced);
    return st == ST_OK ? branch_finish(work, branch) : st;
}

/* ---- names ---- */

/* It must do as the end of a bucket's name, and need no quotes in a URL. */
static enum status check_branch_name(const char *name, struct error *err)
{
    size_t length = strlen(name);
    if (length != 0 && length <= BRANCH_NAME_MAX && strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_-") == length &&
        strchr("_-", name[0]) == NULL && strchr("_-", name[length - 1]) == NULL)
        return ST_OK;
    return error_set(err, ST_INVALID,
                     "the name of a branch has 1 to %d lowercase letters and digits, with _ or - between them",
                     BRANCH_NAME_MAX);
}

static int compare_parts(const void *x, const void *y)
{
    const struct branch_part *a = x, *b = y;
    return a->kind != b->kind ? (int)a->kind - (int)b->kind : strcmp(a->source, b->source);
}

static enum status name_parts(struct branch_work *work, struct branch *branch)
{
    ASSERT(branch->part_count != 0 && branch->part_count <= BRANCH_PARTS_MAX);
    qsort(branch->parts, branch->part_count, sizeof *branch->parts, compare_parts);
    for (struct branch_part *part = branch->parts; part < branch->parts + branch->part_count; part++) {
        if (part != branch->parts && compare_parts(part - 1, part) == 0)
            return error_set(&work->err, ST_INVALID, "%s \"%s\" is named twice", branch_kind_name(part->kind),
                             part->source);
        char *name = arena_printf(&work->arena, "%s_%s", part->source, branch->name);
        for (char *at = name + strlen(part->source); part->kind == BRANCH_BUCKET && *at != 0; at++)
            if (*at == '_') *at = '-';
        part->name = name;
    }
    return ST_OK;
}

static enum status check_is_new(struct branch_work *work, const char *name)
{
    struct branch other;
    enum status st = branch_find(work, name, &other);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    const char *how = other.state == BRANCH_CREATING ? "is being created; dropping it ends that"
                      : other.state <= BRANCH_READY  ? "already exists"
                                                     : "is still being dropped";
    return error_set(&work->err, ST_EXISTS, "branch \"%s\" %s", name, how);
}

/* ---- what clients ask for ---- */

bool branch_create(struct sql_txn *txn, struct branch *branch, struct sql_error *err)
{
    struct branch_work work;
    branch_work_init(&work, txn->engine);
    enum status st = gate_require_version(branch_work_gate(&work), FEATURE_BRANCHES, "branches", &work.err);
    if (st == ST_OK) st = check_branch_name(branch->name, &work.err);
    if (st == ST_OK) st = name_parts(&work, branch);
    if (st == ST_OK) st = branch_check_creator(&work, txn, branch);
    if (st == ST_OK) st = check_is_new(&work, branch->name);
    if (st == ST_OK) st = make_branch(&work, txn, branch, NULL);
    audit_object(data_audited_user(txn->data), st, "create", "branch", branch->name);
    bool ok = branch_work_ok(&work, st, txn, err);
    branch_work_deinit(&work);
    return ok;
}

static enum status reset(struct branch_work *work, struct sql_txn *txn, struct branch *old, hlc_t moment)
{
    struct branch next = *old;
    next.moment = moment;
    next.parts = arena_copy(&work->arena, old->parts, old->part_count * sizeof *old->parts);
    if (old->state != BRANCH_READY)
        return error_set(&work->err, ST_BUSY, "branch \"%s\" is being created or dropped", old->name);
    enum status st = branch_check_creator(work, txn, old);
    if (st == ST_OK) st = make_branch(work, txn, &next, old);
    if (st == ST_OK && !txn->abandoned) { /* a cancel that came too late must not make it seem undone */
        data_set_deadline(txn->data, 0);
        data_set_deadline(txn->side, 0);
    }
    if (st == ST_OK || st == ST_OUTCOME_UNKNOWN || old->state == BRANCH_READY) return st;
    sql_txn_notice(txn, "WARNING", "01000", "branch \"%s\" is dropped, and has to be created again", old->name);
    return st;
}

bool branch_reset(struct sql_txn *txn, const char *name, hlc_t moment, struct sql_error *err)
{
    struct branch_work work;
    struct branch old;
    branch_work_init(&work, txn->engine);
    bool ok = branch_find_to_drop(&work, txn, name, &old, err);
    if (ok) {
        enum status st = reset(&work, txn, &old, moment);
        audit_object(data_audited_user(txn->data), st, "reset", "branch", name);
        ok = branch_work_ok(&work, st, txn, err);
    }
    branch_work_deinit(&work);
    return ok;
}

bool database_create_like(struct sql_txn *txn, const char *name, const char *template_name, struct sql_error *err)
{
    struct branch_part part = {BRANCH_DATABASE, template_name, name};
    struct branch copy = {"", .parts = &part, .part_count = 1};
    struct branch_work work;
    branch_work_init(&work, txn->engine);
    enum status st = keep_attempting(&work, txn, &copy, NULL);
    audit_object(data_audited_user(txn->data), st, "create", "database", name);
    bool ok = st == ST_EXISTS      ? sql_fail(err, "42P04", "database \"%s\" already exists", name)
              : st == ST_NOT_FOUND ? sql_fail(err, "3D000", "database \"%s\" does not exist", template_name)
                                   : branch_work_ok(&work, st, txn, err);
    branch_work_deinit(&work);
    return ok;
}
