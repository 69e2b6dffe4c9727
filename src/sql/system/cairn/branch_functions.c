/* branch_functions.c - the SQL functions that list and drop suffixed branches.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Those that made, reset and compared them keep their signatures, because stored routines may call them, and say what replaces them.
 * scalar/func/registry.c has the names of the parameters. */
#include "scalar/func/support.h"
#include "scalar/value/datetime.h"
#include "sql/branch/branch.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/cairn/past_functions.h"

enum { ARGUMENT_BYTES_MAX = 255 };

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

/* ---- changes ---- */

static bool refuse(struct call *call, const char *instead)
{
    return sql_fail(call->context->error, "0A000", "%s is gone, as suffixed branches are no longer made: %s",
                    call->function->name, instead);
}

static bool create_branch(struct call *call, const struct value *args, struct value *out)
{
    return refuse(call,
                  "run 'cairn branch create NAME', which copies the whole project, or CREATE DATABASE with TEMPLATE");
}

static bool reset_branch(struct call *call, const struct value *args, struct value *out)
{
    return refuse(call,
                  "drop the branch and run 'cairn branch create NAME', whose branch 'cairn branch reset' can reset");
}

/* As with DROP DATABASE, no rollback would undo it. */
static bool drop_branch(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    const char *name = NULL;
    if (!sql_txn_check_writable(context->txn, call->function->name, context->error) ||
        !sql_txn_check_alone(context->txn, call->function->name, context->error) || !read_name(context, args[0], &name))
        return false;
    context->txn->run->irrevocable = true;
    *out = value_string("");
    return branch_drop(context->txn, name, context->error) ||
           (is_true(argument(call, args, 1)) && strcmp(context->error->sqlstate, "42704") == 0);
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

static bool changes_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    return refuse(call, "run 'cairn branch diff NAME', which compares the branch of a project with its parent");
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
