/* bind_select.c - SELECT, VALUES and set operations, with ORDER BY, DISTINCT, LIMIT and FOR UPDATE.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/binder_internal.h"
#include "sql/bind/expr/bind_collation.h"
#include "sql/bind/modify/current_of.h"
#include "sql/bind/query/bind_heirs.h"
#include "sql/bind/query/bind_policy.h"

/* Sort keys, with the target that each refers to. */
struct ordering {
    struct sort_keys keys;
    struct column_list targets;
    struct column_list by_bytes; /* the positions of the keys that have USING ~<~ or ~>~ */
};

static const struct clause select_list = {"SELECT", .aggregates = true, .windows = true, .sets = true,
                                          .repeats_sets = true};

struct column_list bind_result_ids(struct binder *binder, struct named_columns results)
{
    struct column_list ids = {0};
    for (size_t i = 0; i < results.count; i++) {
        ASSERT(results.items[i].value->kind == EXPR_COLUMN);
        column_list_add(binder->arena, &ids, results.items[i].value->number);
    }
    return ids;
}

static void add_result_column(struct binder *binder, struct plan *plan, struct column_info info,
                              struct named_columns *results)
{
    int id = builder_add_column(binder->builder, info);
    column_list_add(binder->arena, &plan->produces, id);
    named_columns_add(binder, results, (struct named_column){info.name, expr_column(binder->builder, id)});
}

/* ---- VALUES and set operations ---- */

/* An item such as NEW.* gives a value for each field. */
bool bind_values_row(struct binder *binder, const PgQuery__List *row, struct expr_list *out)
{
    struct clause enclosing = binder->scope->clause;
    struct named_columns values = {0};
    bool ok = true;
    binder->scope->clause = (struct clause){"VALUES"};
    for (size_t i = 0; ok && i < row->n_items; i++) ok = bind_target(binder, row->items[i], "", &values);
    binder->scope->clause = enclosing;
    for (size_t i = 0; ok && i < values.count; i++) expr_list_add(binder->builder, out, values.items[i].value);
    return ok;
}

static bool bind_values(struct binder *binder, const PgQuery__SelectStmt *syntax, struct bound_query *out)
{
    struct plan model = {.kind = PLAN_VALUES, .row_count = syntax->n_values_lists};
    size_t width = 0;
    for (size_t r = 0; r < model.row_count; r++) {
        if (!bind_values_row(binder, syntax->values_lists[r]->list, &model.exprs)) return false;
        if (r == 0) width = model.exprs.count;
        if (model.exprs.count != (r + 1) * width)
            return bind_false(binder, model.exprs.count > r * width ? model.exprs.items[r * width]->location : -1,
                              "42601", "VALUES lists must all be the same length");
    }
    struct expr **column = ARENA_ARRAY(binder->arena, struct expr *, model.row_count);
    for (size_t c = 0; c < width; c++) {
        struct column_info info = {.name = arena_printf(binder->arena, "column%zu", c + 1)};
        for (size_t r = 0; r < model.row_count; r++) column[r] = model.exprs.items[r * width + c];
        if (!bind_unify(binder, "VALUES", column, model.row_count, &info.type, &info.typmod)) return false;
        for (size_t r = 0; r < model.row_count; r++) model.exprs.items[r * width + c] = column[r];
        info.collation = expr_result_collation(info.type, column, model.row_count);
        add_result_column(binder, &model, info, &out->results);
    }
    out->plan = plan_make(binder->builder, &model, NULL, NULL);
    return true;
}

/* The fields of a column of records are known if they have the same names and types in all inputs. */
static const struct record_shape *common_shape(struct expr *const *column, size_t count)
{
    const struct record_shape *first = column[0]->shape;
    for (size_t i = 1; first != NULL && i < count; i++) {
        const struct record_shape *other = column[i]->shape;
        if (other == NULL || other->count != first->count) return NULL;
        for (size_t k = 0; k < first->count; k++)
            if (other->types[k] != first->types[k] || strcmp(other->names[k], first->names[k]) != 0) return NULL;
    }
    return first;
}

/* PostgreSQL finds the type of a chain of set operations pair by pair, so two untyped columns at its start are text. */
static bool unify_column(struct binder *binder, const char *construct, struct expr **column, size_t count,
                         struct column_info *info)
{
    if (count > 2 && column[0]->type == TYPE_UNKNOWN && column[1]->type == TYPE_UNKNOWN)
        column[0] = bind_known(binder, column[0]);
    if (!bind_unify(binder, construct, column, count, &info->type, &info->typmod)) return false;
    info->shape = common_shape(column, count);
    return true;
}

static uint32_t combined_collation(uint32_t type, struct expr *const *column, size_t count)
{
    uint32_t collation = expr_result_collation(type, column, count);
    return collation == COLLATION_DEFAULT ? 0 : collation;
}

/* Gives INTERSECT, EXCEPT or a recursive UNION one more column for each that is compared by its sort key. */
static bool add_compared_keys(struct binder *binder, struct plan *plan)
{
    struct builder *builder = binder->builder;
    size_t width = plan->produces.count;
    struct column_list compared = {0};
    struct expr_list exprs = {0};
    for (size_t i = 0; i < plan->input_count; i++) {
        struct plan_mapper mapper = {builder, plan->inputs[i]};
        struct expr **own = plan->exprs.items + i * width;
        expr_list_add_all(builder, &exprs, (struct expr_list){own, width});
        for (size_t c = 0; c < width; c++) {
            /* All inputs must be keyed alike, so each takes the collation and the shape of the result. */
            struct expr *result = expr_column(builder, plan->produces.ids[c]);
            result->number = own[c]->number;
            result = expr_make(builder, result, NULL, 0);
            struct expr *key = bind_key(binder, result, KEY_FOR_EQUALITY);
            if (key == NULL) return false;
            if (i == 0) column_list_add(binder->arena, &compared, (int)(key != result ? plan->produces.count : c));
            if (key == result) continue;
            expr_list_add(builder, &exprs, plan_mapper_column(&mapper, key));
            if (i == 0)
                column_list_add(
                    binder->arena, &plan->produces,
                    builder_add_column(builder, (struct column_info){.name = "key", .type = key->type, .typmod = -1}));
        }
        plan->inputs[i] = plan_mapper_finish(&mapper);
    }
    plan->exprs = exprs;
    if (plan->produces.count != width) plan->compared = compared;
    return true;
}

bool bind_combine(struct binder *binder, struct plan model, struct bound_query *inputs, size_t count,
                  struct bound_query *out)
{
    struct builder *builder = binder->builder;
    const char *construct = model.kind == PLAN_INTERSECT ? "INTERSECT" : model.kind == PLAN_EXCEPT ? "EXCEPT" : "UNION";
    size_t width = inputs[0].results.count;
    struct plan_mapper *mappers = ARENA_ARRAY(binder->arena, struct plan_mapper, count);
    for (size_t i = 0; i < count; i++) {
        if (inputs[i].results.count != width)
            return bind_false(binder, -1, "42601", "each %s query must have the same number of columns", construct);
        mappers[i] = (struct plan_mapper){builder, inputs[i].plan};
    }
    *out = (struct bound_query){0};
    model.exprs = (struct expr_list){ARENA_ARRAY(binder->arena, struct expr *, count * width), count * width};
    struct expr **column = ARENA_ARRAY(binder->arena, struct expr *, count);
    uint32_t *collations = ARENA_ARRAY(binder->arena, uint32_t, width);
    bool compares = !model.all || model.kind == PLAN_INTERSECT || model.kind == PLAN_EXCEPT;
    for (size_t c = 0; c < width; c++) {
        struct column_info info = {.name = inputs[0].results.items[c].name};
        for (size_t i = 0; i < count; i++) column[i] = inputs[i].results.items[c].value;
        for (size_t i = 1; compares && i < count; i++)
            if (!bind_check_row_values(binder, column[0], column[i], -1)) return false;
        if (!unify_column(binder, construct, column, count, &info) ||
            (compares && !bind_check_ordered(binder, column[0], "an equality operator")))
            return false;
        collations[c] = info.collation = combined_collation(info.type, column, count);
        for (size_t i = 0; i < count; i++)
            model.exprs.items[i * width + c] = plan_mapper_column(&mappers[i], column[i]);
        add_result_column(binder, &model, info, &out->results);
    }
    model.inputs = ARENA_ARRAY(binder->arena, struct plan *, count);
    model.input_count = count;
    for (size_t i = 0; i < count; i++) model.inputs[i] = plan_mapper_finish(&mappers[i]);
    if (compares && model.kind != PLAN_APPEND && !add_compared_keys(binder, &model)) return false;
    out->plan = plan_make(builder, &model, NULL, NULL);
    if (model.kind == PLAN_APPEND && !model.all) out->plan = bind_unique(binder, out->plan, model.produces, collations);
    return !builder->failed;
}

static bool continues_union(const PgQuery__SelectStmt *inner, const PgQuery__SelectStmt *outer)
{
    return outer->op == PG_QUERY__SET_OPERATION__SETOP_UNION && inner->op == outer->op && inner->all == outer->all &&
           inner->with_clause == NULL && inner->n_sort_clause == 0 && inner->limit_count == NULL &&
           inner->limit_offset == NULL && inner->n_locking_clause == 0;
}

/* The type and the collation of a column of `left UNION right`, in an expression that stands for nothing else. */
static struct expr united(struct binder *binder, struct expr *left, struct expr *right)
{
    struct sql_context quiet = binder->builder->context;
    struct sql_error ignored; /* bind_combine reports it */
    struct expr result = {.type = left->type};
    quiet.error = &ignored;
    if (left->type != right->type || left->type == TYPE_UNKNOWN)
        (void)common_type(&quiet, "UNION", (uint32_t[]){left->type, right->type}, 2, &result.type);
    result.collation = combined_collation(result.type, (struct expr *[]){left, right}, 2);
    return result;
}

/* How many of the first inputs one operator can combine. UNION works pair by pair, so the operator ends before an input that
 * changes the type or the collation of a column: the rows before it must be compared by their own. */
static size_t count_alike(struct binder *binder, const struct bound_query *inputs, size_t count)
{
    size_t width = inputs[0].results.count;
    for (size_t i = 1; i < count; i++)
        if (inputs[i].results.count != width) return count; /* bind_combine reports it */
    for (size_t c = 0; c < width && bind_derives_all_collations(binder); c++) {
        struct expr first = united(binder, inputs[0].results.items[c].value, inputs[1].results.items[c].value);
        for (size_t i = 2; i < count && builder_step(binder->builder); i++) {
            struct expr *own = inputs[i].results.items[c].value, next = united(binder, &first, own);
            if (next.type != first.type || next.collation != first.collation) count = i;
        }
    }
    return count;
}

/* A chain of UNIONs becomes as few operators as may be. */
static bool bind_set_operation(struct binder *binder, const PgQuery__SelectStmt *syntax, struct bound_query *out)
{
    size_t count = 2;
    for (const PgQuery__SelectStmt *at = syntax; continues_union(at->larg, syntax); at = at->larg) count++;
    const PgQuery__SelectStmt **operands = ARENA_ARRAY(binder->arena, const PgQuery__SelectStmt *, count);
    operands[0] = syntax;
    for (size_t i = count - 1; i > 0; i--) {
        operands[i] = operands[0]->rarg;
        operands[0] = operands[0]->larg;
    }
    struct bound_query *inputs = ARENA_ARRAY(binder->arena, struct bound_query, count);
    for (size_t i = 0; i < count; i++)
        if (!bind_select(binder, operands[i], (struct select_options){.keep_unknown = true}, &inputs[i])) return false;
    enum plan_kind kind = syntax->op == PG_QUERY__SET_OPERATION__SETOP_UNION       ? PLAN_APPEND
                          : syntax->op == PG_QUERY__SET_OPERATION__SETOP_INTERSECT ? PLAN_INTERSECT
                                                                                   : PLAN_EXCEPT;
    while (count > 1) {
        size_t alike = count_alike(binder, inputs, count);
        if (!bind_combine(binder, (struct plan){.kind = kind, .all = syntax->all != 0}, inputs, alike, out))
            return false;
        inputs += alike - 1;
        count -= alike - 1;
        inputs[0] = *out;
    }
    return true;
}

/* ---- ORDER BY and DISTINCT ---- */

static bool find_named_result(struct binder *binder, struct select_state *select, const PgQuery__ColumnRef *ref,
                              const char *clause, int *out)
{
    const char *name = node_string(ref->fields[0]);
    if (strcmp(clause, "GROUP BY") == 0) { /* there a column of the input comes first */
        const struct named_column *column;
        if (!scope_find_column(binder, binder->scope, name, ref->location, &column)) return false;
        if (column != NULL) return true;
    }
    for (size_t i = 0; i < select->result_count; i++) {
        if (strcmp(select->targets.items[i].name, name) != 0) continue;
        if (*out < 0) *out = (int)i;
        else if (!expr_equal(binder->builder, select->targets.items[*out].value, select->targets.items[i].value))
            return bind_false(binder, ref->location, "42702", "%s \"%s\" is ambiguous", clause, name);
    }
    return true;
}

bool bind_target_reference(struct binder *binder, struct select_state *select, const PgQuery__Node *node,
                           struct clause clause, struct expr **out)
{
    int target = -1;
    if (NODE_IS(node, COLUMN_REF) && node->column_ref->n_fields == 1 && NODE_IS(node->column_ref->fields[0], STRING)) {
        if (!find_named_result(binder, select, node->column_ref, clause.name, &target)) return false;
    } else if (NODE_IS(node, A_CONST)) {
        const PgQuery__AConst *constant = node->a_const;
        if (constant->val_case != PG_QUERY__A__CONST__VAL_IVAL)
            return bind_false(binder, constant->location, "42601", "non-integer constant in %s", clause.name);
        if (constant->ival->ival < 1 || (size_t)constant->ival->ival > select->result_count)
            return bind_false(binder, constant->location, "42P10", "%s position %d is not in select list", clause.name,
                              constant->ival->ival);
        target = constant->ival->ival - 1;
    }
    *out = bind_known(binder, target >= 0 ? select->targets.items[target].value : bind_in_clause(binder, node, clause));
    if (target >= 0) select->targets.items[target].value = *out;
    struct note *note = target >= 0 ? bind_note(binder, node) : NULL;
    if (note != NULL) note->result_number = (size_t)target + 1;
    return *out != NULL;
}

/* The target that computes a key. If there is none, one is added, which is not a result. */
static int target_of(struct binder *binder, struct select_state *select, struct expr *key)
{
    for (size_t i = 0; i < select->targets.count; i++)
        if (select->targets.items[i].value == key) return (int)i;
    for (size_t i = 0; i < select->targets.count; i++)
        if (select->targets.items[i].value->collation == key->collation &&
            expr_equal(binder->builder, select->targets.items[i].value, key))
            return (int)i;
    named_columns_add(binder, &select->targets, (struct named_column){.value = key});
    return (int)select->targets.count - 1;
}

static void add_key(struct binder *binder, struct ordering *ordering, struct sort_key key, int target)
{
    if (column_list_find(ordering->targets, target) >= 0) return;
    ordering->keys.items = arena_grow(binder->arena, ordering->keys.items, ordering->keys.count, sizeof key);
    ordering->keys.items[ordering->keys.count++] = key;
    column_list_add(binder->arena, &ordering->targets, target);
}

static bool bind_order(struct binder *binder, const PgQuery__SelectStmt *syntax, struct select_state *select,
                       struct ordering *out)
{
    struct clause clause = select_list;
    clause.name = "ORDER BY";
    for (size_t i = 0; i < syntax->n_sort_clause; i++) {
        const PgQuery__SortBy *by = syntax->sort_clause[i]->sort_by;
        struct sort_key key;
        struct expr *expr;
        if (!bind_target_reference(binder, select, by->node, clause, &expr) ||
            !bind_sort_direction(binder, by, expr, &key))
            return false;
        /* Each field gets its own key, unless the row must be found in the select list. */
        if (expr->kind == EXPR_ROW && syntax->n_distinct_clause == 0) expr = bind_key(binder, expr, KEY_FOR_ORDER);
        if (expr == NULL) return false;
        size_t position = out->keys.count;
        add_key(binder, out, key, target_of(binder, select, expr));
        if (sorts_by_bytes(by) && out->keys.count > position)
            column_list_add(binder->arena, &out->by_bytes, (int)position);
    }
    if (syntax->larg != NULL && select->targets.count > select->result_count)
        return bind_false(binder, select->targets.items[select->result_count].value->location, "0A000",
                          "invalid UNION/INTERSECT/EXCEPT ORDER BY clause");
    return true;
}

static bool has_distinct_on(const PgQuery__SelectStmt *syntax)
{
    return syntax->n_distinct_clause != 0 && syntax->distinct_clause[0]->node_case != PG_QUERY__NODE__NODE__NOT_SET;
}

/* The targets that DISTINCT compares. DISTINCT ON also extends the order by those that it lacks. */
static bool bind_distinct(struct binder *binder, const PgQuery__SelectStmt *syntax, struct select_state *select,
                          struct ordering *order, struct column_list *out)
{
    if (!has_distinct_on(syntax)) {
        if (select->targets.count > select->result_count)
            return bind_false(binder, select->targets.items[select->result_count].value->location, "42P10",
                              "for SELECT DISTINCT, ORDER BY expressions must appear in select list");
        for (size_t i = 0; i < select->result_count; i++) {
            select->targets.items[i].value = bind_known(binder, select->targets.items[i].value);
            if (!bind_check_ordered(binder, select->targets.items[i].value, "an equality operator")) return false;
            column_list_add(binder->arena, out, (int)i);
        }
        return true;
    }
    struct clause clause = select_list;
    clause.name = "DISTINCT ON";
    for (size_t i = 0; i < syntax->n_distinct_clause; i++) {
        struct expr *expr;
        if (!bind_target_reference(binder, select, syntax->distinct_clause[i], clause, &expr) ||
            !bind_check_ordered(binder, expr, "an equality operator"))
            return false;
        int target = target_of(binder, select, expr);
        if (column_list_find(*out, target) < 0) column_list_add(binder->arena, out, target);
        add_key(binder, order, (struct sort_key){expr}, target);
    }
    ASSERT(order->targets.ids != NULL);
    for (size_t i = 0; i < out->count; i++)
        if (column_list_find(*out, order->targets.ids[i]) < 0)
            return bind_false(binder, order->keys.items[i].column->location, "42P10",
                              "SELECT DISTINCT ON expressions must match initial ORDER BY expressions");
    return true;
}

/* ---- FOR UPDATE and LIMIT ---- */

static const char *lock_name(const PgQuery__LockingClause *clause)
{
    static const char *const names[] = {"FOR KEY SHARE", "FOR SHARE", "FOR NO KEY UPDATE", "FOR UPDATE"};
    return names[clause->strength - PG_QUERY__LOCK_CLAUSE_STRENGTH__LCS_FORKEYSHARE];
}

static bool check_lockable(struct binder *binder, const PgQuery__SelectStmt *syntax,
                           const PgQuery__LockingClause *clause)
{
    const struct scope *scope = binder->scope;
    const char *obstacle = NULL;
    if (syntax->larg != NULL) obstacle = "UNION/INTERSECT/EXCEPT";
    else if (syntax->n_distinct_clause != 0) obstacle = "DISTINCT clause";
    else if (syntax->n_group_clause != 0) obstacle = "GROUP BY clause";
    else if (syntax->having_clause != NULL) obstacle = "HAVING clause";
    else if (scope->aggregates.count != 0) obstacle = "aggregate functions";
    else if (scope->windows.count != 0) obstacle = "window functions";
    else if (scope->sets.count != 0) obstacle = "set-returning functions in the target list";
    if (obstacle != NULL)
        return bind_false(binder, -1, "0A000", "%s is not allowed with %s", lock_name(clause), obstacle);
    for (size_t r = 0; clause != scope->lock_all && r < clause->n_locked_rels; r++) {
        const PgQuery__RangeVar *name = clause->locked_rels[r]->range_var;
        size_t i = 0;
        while (i < scope->item_count &&
               (scope->items[i]->name == NULL || strcmp(scope->items[i]->name, name->relname) != 0))
            i++;
        if (i == scope->item_count)
            return bind_false(binder, name->location, "42P01", "relation \"%s\" in %s clause not found in FROM clause",
                              name->relname, lock_name(clause));
        if (scope->items[i]->relation == NULL && !scope->items[i]->is_subquery)
            return bind_false(binder, name->location, "0A000",
                              "%s cannot be applied to a join, a function or a WITH query", lock_name(clause));
    }
    return true;
}

/* Notes which of the target's columns an outer join or a LATERAL item reads. */
static bool mark_reads_below(struct binder *binder, const struct plan *plan, struct column_list columns, bool *read)
{
    bool any = false;
    if (!builder_step(binder->builder)) return false;
    for (size_t i = 0; plan->kind == PLAN_JOIN && i + 1 < columns.count; i++) {
        bool joins = plan->join != JOIN_INNER && plan->filter != NULL &&
                     column_set_has(plan->filter->columns, columns.ids[i]);
        if (joins || column_set_has(plan->inputs[1]->outer, columns.ids[i])) any = read[i] = true;
    }
    for (size_t i = 0; i < plan->input_count; i++)
        if (column_set_has(plan->inputs[i]->outputs, columns.ids[0]))
            any |= mark_reads_below(binder, plan->inputs[i], columns, read);
    return any;
}

void bind_find_reads_below(struct binder *binder, const struct plan *input, struct plan_target *target)
{
    bool *read = ARENA_ARRAY(binder->arena, bool, target->columns.count);
    if (!mark_reads_below(binder, input, target->columns, read)) return;
    target->read_below = read;
    binder->statement->needs_snapshot = true;
}

/* Fills the targets of a PLAN_LOCK; there may be none. */
static bool bind_locks(struct binder *binder, const PgQuery__SelectStmt *syntax, const struct plan *input,
                       struct plan *lock)
{
    const struct scope *scope = binder->scope;
    if (scope->lock_all != NULL && !check_lockable(binder, syntax, scope->lock_all)) return false;
    for (size_t i = 0; i < syntax->n_locking_clause; i++)
        if (!check_lockable(binder, syntax, syntax->locking_clause[i]->locking_clause)) return false;
    for (size_t i = 0; i < scope->item_count; i++) {
        const struct from_item *item = scope->items[i];
        const PgQuery__LockingClause *clause = item->scan != NULL ? bind_lock_of(scope, item->scan->scan->alias) : NULL;
        if (clause == NULL) continue;
        if (relation_shown_kind(item->relation) != OBJECT_TABLE)
            return bind_false(binder, -1, "42809", "cannot lock rows in \"%s\"", item->relation->name);
        if (item->nullable)
            return bind_false(binder, -1, "0A000", "%s cannot be applied to the nullable side of an outer join",
                              lock_name(clause));
        lock->targets = arena_grow(binder->arena, lock->targets, lock->target_count, sizeof *lock->targets);
        lock->targets[lock->target_count++] = (struct plan_target){
            item->relation, item->scan->produces,
            clause->strength == PG_QUERY__LOCK_CLAUSE_STRENGTH__LCS_FORKEYSHARE ? ROW_LOCK_KEY_SHARE
            : clause->strength == PG_QUERY__LOCK_CLAUSE_STRENGTH__LCS_FORSHARE  ? ROW_LOCK_SHARE
            : clause->strength == PG_QUERY__LOCK_CLAUSE_STRENGTH__LCS_FORUPDATE ? ROW_LOCK_EXCLUSIVE
                                                                                : ROW_LOCK_UPDATE,
            clause->wait_policy == PG_QUERY__LOCK_WAIT_POLICY__LockWaitSkip    ? ROW_SKIP_LOCKED
            : clause->wait_policy == PG_QUERY__LOCK_WAIT_POLICY__LockWaitError ? ROW_NOWAIT
                                                                               : ROW_WAIT};
        bind_find_reads_below(binder, input, &lock->targets[lock->target_count - 1]);
        bind_note_access(binder, item->relation, NULL, true);
        if (lock->target_count == 1 && scope->join_conditions.count != 0)
            lock->filter = expr_combine(binder->builder, EXPR_AND, scope->join_conditions);
        bind_note_heirs_written(binder, item);
        bind_hide_rows(binder, item, POLICY_UPDATE);
        lock->filter = bind_recheck(binder, item, lock->filter);
    }
    return !binder->builder->failed;
}

static struct expr *bind_row_count(struct binder *binder, const PgQuery__Node *node, const char *clause)
{
    if (node == NULL) return expr_constant(binder->builder, TYPE_INT8, value_null());
    size_t references = binder->scope->references;
    struct expr *count = bind_require(binder, bind_in_clause(binder, node, (struct clause){clause}), TYPE_INT8, clause);
    if (count == NULL || binder->scope->references == references) return count;
    return bind_fail(binder, count->location, "42P10", "argument of %s must not contain variables", clause);
}

static struct plan *bind_limit(struct binder *binder, const PgQuery__SelectStmt *syntax, struct plan *input,
                               struct sort_keys order)
{
    if (syntax->limit_count == NULL && syntax->limit_offset == NULL) return input;
    struct plan model = {.kind = PLAN_LIMIT};
    if (syntax->limit_option == PG_QUERY__LIMIT_OPTION__LIMIT_OPTION_WITH_TIES) model.keys = order;
    expr_list_add(binder->builder, &model.exprs, bind_row_count(binder, syntax->limit_count, "LIMIT"));
    expr_list_add(binder->builder, &model.exprs, bind_row_count(binder, syntax->limit_offset, "OFFSET"));
    return binder->builder->failed ? NULL : plan_make(binder->builder, &model, input, NULL);
}

/* ---- the whole statement ---- */

/* Computes the targets that are compared, then removes duplicates and sorts. */
static struct plan *plan_order(struct binder *binder, const PgQuery__SelectStmt *syntax, struct select_state *select,
                               struct ordering *order, struct column_list distinct, const uint32_t *collations,
                               bool locks)
{
    struct builder *builder = binder->builder;
    struct named_column *targets = select->targets.items;
    struct plan_mapper mapper = {builder, select->plan};
    struct column_list compared = {0};
    for (size_t i = 0; i < distinct.count; i++) {
        struct named_column *target = &targets[distinct.ids[i]];
        column_list_add(binder->arena, &compared, plan_mapper_add(&mapper, target->value, target->name));
    }
    for (size_t i = 0; i < order->keys.count; i++) {
        struct named_column *target = &targets[order->targets.ids[i]];
        order->keys.items[i].column = expr_column(builder, plan_mapper_add(&mapper, target->value, target->name));
    }
    /* A lock may find a newer row, so after one the results are computed again. */
    for (size_t i = 0; i < distinct.count; i++) targets[distinct.ids[i]].value = expr_column(builder, compared.ids[i]);
    for (size_t i = 0; i < order->keys.count && !locks; i++)
        targets[order->targets.ids[i]].value = order->keys.items[i].column;
    uint32_t *compared_by = ARENA_ARRAY(binder->arena, uint32_t, distinct.count);
    for (size_t i = 0; i < distinct.count; i++) compared_by[i] = collations[distinct.ids[i]];
    struct plan *plan = plan_mapper_finish(&mapper);
    if (syntax->n_distinct_clause != 0 && !has_distinct_on(syntax))
        plan = bind_unique(binder, plan, compared, compared_by);
    mapper = (struct plan_mapper){builder, plan};
    for (size_t i = 0; i < order->keys.count; i++) {
        if (column_list_find(order->by_bytes, (int)i) >= 0) continue;
        struct expr **column = &order->keys.items[i].column;
        struct expr *key = bind_key_in(binder, *column, collations[order->targets.ids[i]], KEY_FOR_ORDER);
        if (key != NULL && key != *column) *column = plan_mapper_column(&mapper, key);
    }
    plan = plan_mapper_finish(&mapper);
    if (order->keys.count != 0)
        plan = plan_make(builder, &(struct plan){.kind = PLAN_SORT, .keys = order->keys}, plan, NULL);
    return has_distinct_on(syntax) ? bind_unique(binder, plan, compared, compared_by) : plan;
}

/* PostgreSQL runs the select list's set-returning functions after ORDER BY, and so after DISTINCT ON, unless one of
 * them is a key of some clause. DISTINCT ON then picks a row, and all values of the sets come with it. */
static bool sets_follow_distinct(const struct scope *scope, const PgQuery__SelectStmt *syntax,
                                 const struct select_state *select, const struct ordering *order)
{
    if (!has_distinct_on(syntax) || syntax->n_sort_clause == 0 || select->grouped_by_sets) return false;
    for (size_t k = 0; k < order->targets.count; k++) {
        const struct expr *key = select->targets.items[order->targets.ids[k]].value;
        for (size_t i = 0; i < scope->sets.count; i++)
            for (size_t r = 0; r < scope->sets.items[i].call.result_count; r++)
                if (column_set_has(key->columns, scope->sets.items[i].column + (int)r)) return false;
    }
    return true;
}

static bool bind_source(struct binder *binder, const PgQuery__SelectStmt *syntax, struct select_state *select)
{
    struct scope *scope = binder->scope;
    if (syntax->larg != NULL || syntax->n_values_lists != 0) {
        struct bound_query query = {0};
        if (!(syntax->larg != NULL ? bind_set_operation(binder, syntax, &query) : bind_values(binder, syntax, &query)))
            return false;
        struct from_item *item = ARENA_NEW(binder->arena, struct from_item);
        item->columns = query.results;
        scope_add_item(binder, item);
        for (size_t i = 0; i < query.results.count; i++)
            named_columns_add(binder, &select->targets, query.results.items[i]);
        select->plan = query.plan;
        return true;
    }
    select->plan = bind_from(binder, NULL, syntax->from_clause, syntax->n_from_clause);
    if (select->plan == NULL) return false;
    scope->clause = select_list;
    if (!bind_targets(binder, syntax->target_list, syntax->n_target_list, &select->targets)) return false;
    if (syntax->where_clause == NULL) return true;
    struct expr *where = bind_condition(binder, syntax->where_clause, "WHERE");
    expr_list_add(binder->builder, &scope->join_conditions, where);
    select->plan = plan_filter(binder->builder, select->plan, where);
    return where != NULL;
}

static bool bind_in_scope(struct binder *binder, const PgQuery__SelectStmt *syntax, bool keep_unknown,
                          struct bound_query *out)
{
    struct builder *builder = binder->builder;
    struct select_state select = {0};
    struct ordering order = {0};
    struct column_list distinct = {0};
    struct plan *lock = ARENA_NEW(binder->arena, struct plan);
    lock->kind = PLAN_LOCK;
    if (!bind_with(binder, syntax->with_clause) || !bind_source(binder, syntax, &select)) return false;
    select.result_count = select.targets.count;
    if (!bind_order(binder, syntax, &select, &order) ||
        (syntax->n_distinct_clause != 0 && !bind_distinct(binder, syntax, &select, &order, &distinct)))
        return false;
    if (select.plan->kind == PLAN_SCAN && syntax->limit_count != NULL && binder->enforces_policies)
        select.plan->scan->nearest.is_unfiltered = true;
    /* Grouping and sorting replace the targets by columns, which two targets of different collations may share. */
    uint32_t *collations = ARENA_ARRAY(binder->arena, uint32_t, select.targets.count);
    bool *is_explicit = ARENA_ARRAY(binder->arena, bool, select.targets.count);
    for (size_t i = 0; i < select.targets.count; i++) {
        collations[i] = select.targets.items[i].value->collation;
        is_explicit[i] = select.targets.items[i].value->collation_explicit;
    }
    if (!bind_locks(binder, syntax, select.plan, lock) || !bind_groups(binder, syntax, &select)) return false;
    bind_cursor_keys(binder, syntax, lock);
    bool sets_last = sets_follow_distinct(binder->scope, syntax, &select, &order);
    select.plan = bind_plan_windows(binder, select.plan);
    if (!sets_last) select.plan = bind_plan_sets(binder, select.plan, binder->scope->sets, false);
    struct plan *plan = plan_order(binder, syntax, &select, &order, distinct, collations, lock->target_count != 0);
    if (sets_last) plan = bind_plan_sets(binder, plan, binder->scope->sets, false);
    struct plan_mapper mapper = {builder, lock->target_count != 0 ? plan_make(builder, lock, plan, NULL) : plan};

    *out = (struct bound_query){.results = {select.targets.items, select.result_count}};
    struct column_list taken = {0}; /* grouping sets further out must be able to tell equal results apart */
    for (size_t i = 0; i < select.result_count; i++) {
        struct named_column *result = &out->results.items[i];
        if (keep_unknown && result->value->type == TYPE_UNKNOWN &&
            (result->value->kind == EXPR_CONSTANT || result->value->kind == EXPR_PARAMETER))
            continue;
        struct expr *value = bind_known(binder, result->value);
        if (value == NULL) return false;
        result->value = expr_column(builder, bind_separate_column(&mapper, value, result->name, taken));
        if (binder->under_grouping_sets) column_list_add(binder->arena, &taken, result->value->number);
        result->value->location = value->location;
        result->value = bind_with_collation(binder, result->value, collations[i]);
        if (keep_unknown && is_explicit[i] && bind_derives_all_collations(binder)) { /* for a set operation */
            result->value->collation = collations[i];
            result->value->collation_explicit = true;
        }
    }
    out->plan = bind_limit(binder, syntax, plan_mapper_finish(&mapper), order.keys);
    return out->plan != NULL;
}

bool bind_select(struct binder *binder, const PgQuery__SelectStmt *syntax, struct select_options options,
                 struct bound_query *out)
{
    if (!builder_step(binder->builder)) return false;
    if (syntax->into_clause != NULL && binder->scope != NULL)
        return bind_false(binder, -1, "42601", "SELECT ... INTO is not allowed here");
    struct scope scope = {.parent = binder->scope,
                          .select = syntax,
                          .lock_all = options.lock_all,
                          .clause = {"FROM clause of their own query level"}};
    binder->scope = &scope;
    bool was_under_grouping_sets = binder->under_grouping_sets;
    binder->under_grouping_sets |= bind_has_grouping_sets(syntax);
    bool ok = bind_in_scope(binder, syntax, options.keep_unknown, out);
    binder->under_grouping_sets = was_under_grouping_sets;
    binder->scope = scope.parent;
    return ok && !binder->builder->failed;
}
