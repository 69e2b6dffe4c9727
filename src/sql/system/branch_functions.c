/* branch_functions.c - the SQL functions that create, reset, list, compare and drop branches.
 * SPDX-License-Identifier: Apache-2.0
 *
 * scalar/func/registry.c has the names of their parameters. */
#include "scalar/func/support.h"
#include "scalar/value/array.h"
#include "scalar/value/datetime.h"
#include "sql/branch/branch.h"
#include "sql/catalog/txn.h"
#include "sql/system/past_functions.h"

enum { ARGUMENT_BYTES_MAX = 255, LIFETIME_DAYS_MAX = 3650 };

/* ---- arguments ---- */

static struct value argument(const struct call *call, const struct value *args, size_t position)
{
    return position < call->argument_count ? args[position] : value_null();
}

static bool is_true(struct value value) { return !value.null && value.i != 0; }

static bool read_name(struct sql_context *context, struct value name, const char **out)
{
    if (name.null) return sql_fail(context->error, "22004", "a name must not be null");
    if (name.n > ARGUMENT_BYTES_MAX) return sql_fail(context->error, "42622", "the name is too long");
    *out = arena_string(context->arena, value_view(name));
    return true;
}

static bool read_moment(struct sql_context *context, struct value time, hlc_t *out)
{
    *out = 0;
    if (time.null) return true;
    if (time.i <= 0 || time.i > sql_txn_clock_us(context->txn))
        return sql_fail(context->error, "22023", "the time of a branch must lie in the recent past");
    *out = hlc_from_us((uint64_t)(time.i + SQL_EPOCH_UNIX_US));
    return true;
}

static bool read_lifetime(struct sql_context *context, struct value interval, uint64_t *out_ms)
{
    if (interval.null) return true;
    __int128 span_us = interval_span(interval_of(interval));
    if (span_us < SECOND_US || span_us > (__int128)LIFETIME_DAYS_MAX * DAY_US)
        return sql_fail(context->error, "22023", "a branch expires after 1 second to %d days", LIFETIME_DAYS_MAX);
    *out_ms = (uint64_t)(span_us / 1000);
    return true;
}

static bool add_part(struct sql_context *context, struct branch *branch, enum branch_kind kind, struct value source)
{
    if (branch->part_count == BRANCH_PARTS_MAX)
        return sql_fail(context->error, "54000", "a branch has at most %d parts", BRANCH_PARTS_MAX);
    branch->parts = arena_grow(context->arena, branch->parts, branch->part_count, sizeof *branch->parts);
    branch->parts[branch->part_count].kind = kind;
    return read_name(context, source, &branch->parts[branch->part_count++].source);
}

static bool add_parts(struct sql_context *context, struct branch *branch, enum branch_kind kind, struct value sources)
{
    if (sources.null) return true;
    if (kind == BRANCH_DATABASE || kind == BRANCH_DOCUMENTS) return add_part(context, branch, kind, sources);
    for (size_t i = 0; i < array_count(sources); i++)
        if (!add_part(context, branch, kind, array_at(sources, i))) return false;
    return true;
}

/* ---- changes ---- */

/* As with CREATE DATABASE, no rollback would undo it. */
static bool begin_change(struct call *call, const struct value *args, const char **out_name, struct value *out)
{
    struct sql_context *context = call->context;
    if (!sql_txn_check_writable(context->txn, call->function->name, context->error) ||
        !sql_txn_check_alone(context->txn, call->function->name, context->error))
        return false;
    context->txn->run->irrevocable = true;
    *out = value_string("");
    return read_name(context, args[0], out_name);
}

static bool create_branch(struct call *call, const struct value *args, struct value *out)
{
    static const enum branch_kind kinds[] = {BRANCH_DATABASE, BRANCH_DOCUMENTS, BRANCH_TABLE, BRANCH_BUCKET,
                                             BRANCH_TOPIC};
    enum { AT = 1 + ARRAY_COUNT(kinds), EXPIRES_IN };
    struct sql_context *context = call->context;
    struct branch branch = {0};
    bool ok = begin_change(call, args, &branch.name, out) &&
              read_moment(context, argument(call, args, AT), &branch.moment) &&
              read_lifetime(context, argument(call, args, EXPIRES_IN), &branch.lifetime_ms);
    for (size_t i = 0; ok && i < ARRAY_COUNT(kinds); i++)
        ok = add_parts(context, &branch, kinds[i], argument(call, args, 1 + i));
    if (ok && branch.part_count == 0)
        ok = add_part(context, &branch, BRANCH_DATABASE, value_string(sql_txn_database(context->txn)));
    return ok && branch_create(context->txn, &branch, context->error);
}

static bool reset_branch(struct call *call, const struct value *args, struct value *out)
{
    const char *name = NULL;
    hlc_t moment;
    return begin_change(call, args, &name, out) && read_moment(call->context, argument(call, args, 1), &moment) &&
           branch_reset(call->context->txn, name, moment, call->context->error);
}

static bool drop_branch(struct call *call, const struct value *args, struct value *out)
{
    struct sql_error *err = call->context->error;
    const char *name = NULL;
    return begin_change(call, args, &name, out) &&
           (branch_drop(call->context->txn, name, err) ||
            (is_true(argument(call, args, 1)) && strcmp(err->sqlstate, "42704") == 0));
}

/* ---- cairn.branches ---- */

static const struct function_column branch_columns[] = {{"branch", TYPE_TEXT},
                                                        {"state", TYPE_TEXT},
                                                        {"kind", TYPE_TEXT},
                                                        {"source", TYPE_TEXT},
                                                        {"name", TYPE_TEXT},
                                                        {"redis_database", TYPE_INT4},
                                                        {"branched_at", TYPE_TIMESTAMPTZ},
                                                        {"created_at", TYPE_TIMESTAMPTZ},
                                                        {"expires_at", TYPE_TIMESTAMPTZ},
                                                        {"creator", TYPE_TEXT},
                                                        {0}};

struct branch_listing {
    struct branch *left;
    size_t count;
};

static struct value time_of(uint64_t ms) { return value_int((int64_t)ms * 1000 - SQL_EPOCH_UNIX_US); }

static bool branches_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    static const char *const states[BRANCH_STATES] = {"creating", "creating", "ready", "dropping", "dropping"};
    struct branch_listing *listing = state->data;
    if (listing == NULL) {
        listing = state->data = ARENA_NEW(call->state_arena, struct branch_listing);
        if (!branch_list(call->context->txn, call->state_arena, &listing->left, &listing->count, call->context->error))
            return false;
    }
    for (; listing->count != 0 && listing->left->part_count == 0; listing->count--) listing->left++;
    state->done = listing->count == 0;
    if (state->done) return true;
    struct branch *branch = listing->left;
    const struct branch_part *part = &branch->parts[--branch->part_count]; /* the SQL database first */
    const struct value values[] = {value_string(branch->name),
                                   value_string(states[branch->state]),
                                   value_string(branch_kind_name(part->kind)),
                                   value_string(part->source),
                                   value_string(part->name),
                                   part->redis_number != 0 ? value_int(part->redis_number) : value_null(),
                                   value_int((int64_t)hlc_us(branch->moment) - SQL_EPOCH_UNIX_US),
                                   time_of(branch->created_ms),
                                   branch->lifetime_ms != 0 ? time_of(branch->created_ms + branch->lifetime_ms)
                                                            : value_null(),
                                   value_string(branch->creator)};
    memcpy(row, values, sizeof values);
    return true;
}

/* ---- cairn.branch_changes ---- */

static const struct function_column change_columns[] = {{"kind", TYPE_TEXT},
                                                        {"name", TYPE_TEXT},
                                                        {"definition", TYPE_TEXT},
                                                        {"added", TYPE_INT8},
                                                        {"changed", TYPE_INT8},
                                                        {"removed", TYPE_INT8},
                                                        {0}};

struct change_listing {
    struct branch_change *all;
    size_t count;
};

static bool changes_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct sql_context *context = call->context;
    struct change_listing *listing = state->data;
    if (listing == NULL) {
        const char *name = NULL;
        listing = state->data = ARENA_NEW(call->state_arena, struct change_listing);
        if (!read_name(context, args[0], &name) ||
            !branch_compare(context->txn, name, is_true(argument(call, args, 1)), call->state_arena, &listing->all,
                            &listing->count, context->error))
            return false;
    }
    state->done = (size_t)state->position == listing->count;
    if (state->done) return true;
    const struct branch_change *change = &listing->all[state->position++];
    const struct value values[] = {value_string(change->kind),
                                   value_string(change->name),
                                   change->definition != NULL ? value_string(change->definition) : value_null(),
                                   value_int((int64_t)change->added),
                                   value_int((int64_t)change->changed),
                                   value_int((int64_t)change->removed)};
    memcpy(row, values, sizeof values);
    return true;
}

enum { IN_SESSION = FUNCTION_VOLATILE | FUNCTION_SESSION };

#define CHANGE(function, ...) \
    SQL_FUNCTION("cairn." #function, function, TYPE_VOID, (__VA_ARGS__), .flags = IN_SESSION | FUNCTION_TAKES_NULL)
#define THREE_NAMES TYPE_TEXT, TYPE_TEXT, TYPE_TEXT
#define THREE_LISTS TYPE_TEXT_ARRAY, TYPE_TEXT_ARRAY, TYPE_TEXT_ARRAY

const struct function branch_functions[] = {
    CHANGE(create_branch, TYPE_TEXT),
    CHANGE(create_branch, TYPE_TEXT, TYPE_TEXT),
    CHANGE(create_branch, THREE_NAMES),
    CHANGE(create_branch, THREE_NAMES, TYPE_TEXT_ARRAY),
    CHANGE(create_branch, THREE_NAMES, TYPE_TEXT_ARRAY, TYPE_TEXT_ARRAY),
    CHANGE(create_branch, THREE_NAMES, THREE_LISTS),
    CHANGE(create_branch, THREE_NAMES, THREE_LISTS, TYPE_TIMESTAMPTZ),
    CHANGE(create_branch, THREE_NAMES, THREE_LISTS, TYPE_TIMESTAMPTZ, TYPE_INTERVAL),
    CHANGE(reset_branch, TYPE_TEXT),
    CHANGE(reset_branch, TYPE_TEXT, TYPE_TIMESTAMPTZ),
    CHANGE(drop_branch, TYPE_TEXT),
    CHANGE(drop_branch, TYPE_TEXT, TYPE_BOOL),
    SQL_SET("cairn.branches", branches_next, TYPE_RECORD, (TYPE_NONE), .flags = IN_SESSION, .columns = branch_columns),
    SQL_SET("cairn.branch_changes", changes_next, TYPE_RECORD, (TYPE_TEXT), .flags = IN_SESSION,
            .columns = change_columns),
    SQL_SET("cairn.branch_changes", changes_next, TYPE_RECORD, (TYPE_TEXT, TYPE_BOOL), .flags = IN_SESSION,
            .columns = change_columns),
    SQL_FUNCTION("cairn.set_bucket_retention", set_bucket_retention, TYPE_VOID, (TYPE_TEXT, TYPE_INTERVAL),
                 .flags = IN_SESSION),
    {0},
};
