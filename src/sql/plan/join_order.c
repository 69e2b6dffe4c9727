/* join_order.c - orders a run of inner joins, and turns the subqueries among their conditions into joins.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The search is greedy: from each first table in turn, it joins next the table that costs least and leaves the fewest
 * rows, and it keeps the cheapest of these orders. A query that proves to be large gets the full search of join_search.c. */
#include <math.h>
#include <stdlib.h>

#include "sql/plan/decorrelate.h"
#include "sql/plan/narrowing.h"

#define SEARCH_BUDGET        2000 /* about how many joins are estimated, beyond those of the first order */
#define EARLY_FIRSTS_MAX     4    /* tables that are tried as the first below a LIMIT without an order */
#define FLEXIBLE_MAX         4
#define COST_WORTH_FLIPPING  500.0
#define COST_WORTH_SEARCHING 8000.0
#define RUNS_FOR_A_ROW       3 /* of a subquery in a condition, for each row of the result */

struct member {
    struct join_side side;
    struct column_set others; /* the columns of all other members */
    struct column_list links; /* the conditions that name it and other members */
    struct column_list needs; /* the members that it names LATERALly */
    bool joined;
};

struct link {
    struct expr *condition;
    struct column_list members;
};

/* EXISTS or NOT EXISTS, applied after the inner joins. */
struct existence {
    enum join_kind kind;
    const struct plan *inner;
    struct expr *condition;
};

/* How the subqueries of a region are joined. */
struct forms {
    /* Some can be joined in two forms: as a semi join, or as a member that has their distinct rows. */
    uint32_t flipped;  /* a bit for each of them that takes the form which it was not written in */
    bool decorrelates; /* correlated aggregates become members, where they can */
    /* Found while the region is planned. */
    size_t flexible_count;
    const struct subquery *aggregates[FLEXIBLE_MAX];
    size_t aggregate_count;
};

struct region {
    struct planner *planner;
    struct member *members;
    size_t member_count;
    struct expr_list conditions;
    struct column_set columns;
    struct link *links;
    size_t link_count;
    struct existence *existences;
    size_t existence_count;
    struct expr_list last; /* conditions that name no member */
    struct forms *forms;
};

static void add_member(struct region *region, const struct plan *logical)
{
    struct arena *arena = region->planner->builder->arena;
    region->members = arena_grow(arena, region->members, region->member_count, sizeof *region->members);
    region->members[region->member_count++].side.logical = logical;
    region->columns = column_set_union(arena, region->columns, logical->outputs);
}

/* An outer join is an inner one if the conditions above it discard the rows that it would add. */
static const struct plan *reduce_outer_join(struct region *region, const struct plan *join)
{
    struct builder *builder = region->planner->builder;
    if (join->kind != PLAN_JOIN || (join->join != JOIN_LEFT && join->join != JOIN_FULL)) return join;
    bool keeps_left = !rejects_nulls(builder, region->conditions, join->inputs[1]->outputs);
    bool keeps_right = join->join == JOIN_FULL && !rejects_nulls(builder, region->conditions, join->inputs[0]->outputs);
    if (keeps_left && keeps_right == (join->join == JOIN_FULL)) return join;
    return plan_join(builder, keeps_left || keeps_right ? JOIN_LEFT : JOIN_INNER, join->inputs[keeps_right],
                     join->inputs[!keeps_right], join->filter);
}

static void gather(struct region *region, const struct plan *logical, bool top)
{
    struct builder *builder = region->planner->builder;
    logical = reduce_outer_join(region, logical);
    bool merges = logical->kind == PLAN_FILTER || (logical->kind == PLAN_JOIN && logical->join == JOIN_INNER);
    if (!merges || !builder_step(builder) ||
        (!top && logical->kind == PLAN_FILTER && (logical->filter->flags & EXPR_VOLATILE) != 0)) {
        add_member(region, logical);
        return;
    }
    if (logical->filter != NULL) { /* inner conditions come first: they may guard the outer ones against errors */
        struct expr_list conditions = {0};
        split_condition(builder, logical->filter, &conditions);
        expr_list_add_all(builder, &conditions, region->conditions);
        region->conditions = conditions;
    }
    for (size_t i = 0; i < logical->input_count; i++) gather(region, logical->inputs[i], false);
}

/* ---- subqueries ---- */

static bool takes_other_form(struct region *region)
{
    struct forms *forms = region->forms;
    return forms->flexible_count < FLEXIBLE_MAX && (forms->flipped >> forms->flexible_count++ & 1) != 0;
}

static void add_semi_join(struct region *region, enum join_kind kind, const struct plan *inner,
                          struct expr_list conditions)
{
    struct builder *builder = region->planner->builder;
    region->existences = arena_grow(builder->arena, region->existences, region->existence_count,
                                    sizeof *region->existences);
    region->existences[region->existence_count++] = (struct existence){kind, inner,
                                                                       expr_combine(builder, EXPR_AND, conditions)};
}

/* An EXISTS needs those of its conditions that name none of its own rows, so the outer query can check them. Returns the others. */
static struct expr_list lift_conditions(struct builder *builder, struct expr_list conditions, struct column_set own,
                                        struct expr_list *out_lifted)
{
    struct expr_list kept = {0};
    for (size_t i = 0; i < conditions.count; i++) {
        struct expr *condition = conditions.items[i];
        bool stays = column_set_overlaps(condition->columns, own) || (condition->flags & EXPR_HAS_SUBQUERY) != 0;
        expr_list_add(builder, stays ? &kept : out_lifted, condition);
    }
    return kept;
}

/* A correlated subquery becomes a semi or anti join if only its WHERE names the outer query. */
static bool add_existence(struct region *region, enum join_kind kind, const struct plan *plan,
                          struct expr_list conditions, struct expr_list *out_conditions)
{
    struct builder *builder = region->planner->builder;
    if (plan->kind != PLAN_FILTER || column_set_overlaps(plan->inputs[0]->outer, region->columns)) return false;
    split_condition(builder, plan->filter, &conditions);
    if (kind == JOIN_SEMI) conditions = lift_conditions(builder, conditions, plan->outputs, out_conditions);
    bool has_key = false;
    for (size_t i = 0; i < conditions.count; i++) {
        const struct expr *condition = conditions.items[i];
        has_key |= expr_comparison(condition) == COMPARE_EQ &&
                   column_set_overlaps(condition->columns, region->columns) &&
                   column_set_overlaps(condition->columns, plan->outputs);
    }
    if (!has_key) return false;
    struct membership in;
    if (kind == JOIN_SEMI && !column_set_overlaps(plan->outputs, region->columns) &&
        as_membership(builder, plan->inputs[0], conditions, region->columns, &in) && takes_other_form(region)) {
        add_member(region, plan_unique(builder, in.plan, in.columns));
        expr_list_add_all(builder, out_conditions, in.equalities);
    } else {
        add_semi_join(region, kind, plan->inputs[0], conditions);
    }
    return true;
}

/* Returns true if the condition has become a join. */
static bool join_subquery(struct region *region, const struct expr *condition, struct expr_list *out_conditions)
{
    struct builder *builder = region->planner->builder;
    bool negated = condition->kind == EXPR_NOT;
    const struct expr *expr = negated ? condition->args[0] : condition;
    if (expr->kind != EXPR_SUBQUERY || expr->subquery->is_volatile || (expr->flags & EXPR_VOLATILE) != 0 ||
        !column_set_overlaps(expr->columns, region->columns) || !passes_columns_as_they_are(expr))
        return false;
    const struct subquery *subquery = expr->subquery;
    struct expr_list equalities = {0};
    if (subquery->kind == SUBQUERY_EXISTS)
        return add_existence(region, negated ? JOIN_ANTI : JOIN_SEMI, strip_for_existence(subquery->plan), equalities,
                             out_conditions);
    if (subquery->kind != SUBQUERY_ANY || negated || !membership_conditions(builder, expr, &equalities)) return false;
    if (column_set_overlaps(subquery->outer, region->columns))
        return add_existence(region, JOIN_SEMI, subquery->plan, equalities, out_conditions);
    if (column_set_overlaps(subquery->plan->outputs, region->columns)) return false; /* the same subquery twice */
    const struct plan *rows = drop_unused_joins(region->planner, subquery->plan, subquery->results);
    if (takes_other_form(region)) {
        add_semi_join(region, JOIN_SEMI, rows, equalities);
        return true;
    }
    add_member(region, plan_unique(builder, (struct plan *)rows, subquery->results));
    expr_list_add_all(builder, out_conditions, equalities);
    return true;
}

/* Returns true if the condition has become a join. */
static bool join_aggregate(struct region *region, struct expr *condition, struct expr_list *out_conditions)
{
    struct builder *builder = region->planner->builder;
    struct decorrelated join;
    struct forms *forms = region->forms;
    if ((condition->flags & EXPR_HAS_SUBQUERY) == 0 || forms->aggregate_count == FLEXIBLE_MAX ||
        !decorrelate(builder, condition, region->columns, &join))
        return false;
    forms->aggregates[forms->aggregate_count++] = join.subquery;
    if (!forms->decorrelates) return false;
    add_member(region, join.groups);
    expr_list_add_all(builder, out_conditions, join.conditions);
    return true;
}

/* ---- conditions ---- */

static struct column_list members_naming(struct region *region, struct column_set columns)
{
    struct column_list members = {0};
    for (size_t m = 0; m < region->member_count && columns.count != 0; m++)
        if (column_set_overlaps(columns, region->members[m].side.logical->outputs))
            column_list_add(region->planner->builder->arena, &members, (int)m);
    return members;
}

static void distribute_conditions(struct region *region)
{
    struct builder *builder = region->planner->builder;
    struct expr_list conditions = {0};
    for (size_t i = 0; i < region->conditions.count; i++)
        if (!join_subquery(region, region->conditions.items[i], &conditions) &&
            !join_aggregate(region, region->conditions.items[i], &conditions))
            expr_list_add(builder, &conditions, region->conditions.items[i]);
    if (region->member_count > 1)
        region->planner->fixed_columns = propagate_equalities(builder, &conditions, region->columns);
    for (size_t i = 0; i < conditions.count && builder_step(builder); i++) {
        struct link link = {conditions.items[i], members_naming(region, conditions.items[i]->columns)};
        if (link.members.count <= 1) {
            expr_list_add(builder,
                          link.members.count == 1 ? &region->members[link.members.ids[0]].side.conditions
                                                  : &region->last,
                          link.condition);
            continue;
        }
        for (size_t m = 0; m < link.members.count; m++)
            column_list_add(builder->arena, &region->members[link.members.ids[m]].links, (int)region->link_count);
        region->links = arena_grow(builder->arena, region->links, region->link_count, sizeof link);
        region->links[region->link_count++] = link;
    }
}

/* Adds the conditions that can be checked a second time, on these columns alone. */
static void add_repeatable(struct builder *builder, struct expr_list conditions, struct column_set columns,
                           struct expr_list *out)
{
    for (size_t i = 0; i < conditions.count; i++)
        if ((conditions.items[i]->flags & (EXPR_VOLATILE | EXPR_HAS_SUBQUERY)) == 0 &&
            column_set_within(conditions.items[i]->columns, columns))
            expr_list_add(builder, out, conditions.items[i]);
}

/* The rows of a member that pass its conditions, joined with those of its neighbours that have conditions too. */
static struct plan *rows_that_ask(struct region *region, size_t member)
{
    struct builder *builder = region->planner->builder;
    const struct member *own = &region->members[member];
    struct plan *plan = (struct plan *)own->side.logical;
    struct expr_list conditions = {0};
    add_repeatable(builder, own->side.conditions, plan->outputs, &conditions);
    for (size_t i = 0; i < own->links.count; i++) {
        ASSERT(region->links != NULL);
        struct link *link = &region->links[own->links.ids[i]];
        const struct join_side *other =
            &region->members[link->members.ids[(size_t)link->members.ids[0] == member]].side;
        struct plan *rows = other->logical->kind == PLAN_UNIQUE ? other->logical->inputs[0]
                                                                : (struct plan *)other->logical;
        if (link->members.count != 2 || expr_comparison(link->condition) != COMPARE_EQ ||
            (link->condition->flags & EXPR_HAS_SUBQUERY) != 0 || !can_read_again(rows) ||
            (rows->kind == PLAN_SCAN && other->conditions.count == 0))
            continue;
        if (!column_set_overlaps(plan->outputs, rows->outputs)) {
            plan = plan_join(builder, JOIN_INNER, plan, rows, NULL);
            add_repeatable(builder, other->conditions, rows->outputs, &conditions);
        }
        add_repeatable(builder, (struct expr_list){&link->condition, 1}, plan->outputs, &conditions);
    }
    return conditions.count != 0 ? plan_filter(builder, plan, join_conditions(builder, conditions)) : NULL;
}

static void narrow_condition(struct region *region, struct expr **condition)
{
    const struct subquery *subquery = narrowable_subquery(*condition);
    if (subquery == NULL || region->planner->statement == NULL || region->planner->statement->is_volatile) return;
    for (size_t m = 0; m < region->member_count; m++) {
        const struct plan *logical = region->members[m].side.logical;
        if (!column_set_within(subquery->outer, logical->outputs) || !can_read_again(logical)) continue;
        struct plan *asking = rows_that_ask(region, m);
        if (asking != NULL) *condition = narrow_subquery(region->planner, *condition, asking);
        return;
    }
}

static void narrow_subqueries(struct region *region)
{
    for (size_t i = 0; i < region->link_count; i++) narrow_condition(region, &region->links[i].condition);
    for (size_t m = 0; m < region->member_count; m++)
        for (size_t i = 0; i < region->members[m].side.conditions.count; i++)
            narrow_condition(region, &region->members[m].side.conditions.items[i]);
}

/* ---- the order ---- */

static bool all_joined(const struct region *region, struct column_list members, size_t but)
{
    for (size_t i = 0; i < members.count; i++)
        if ((size_t)members.ids[i] != but && !region->members[members.ids[i]].joined) return false;
    return true;
}

/* The conditions that can be checked once this member is joined. */
static struct expr_list ready_conditions(struct region *region, size_t member)
{
    struct expr_list ready = {0};
    struct column_list links = region->members[member].links;
    for (size_t i = 0; i < links.count; i++)
        if (all_joined(region, region->links[links.ids[i]].members, member))
            expr_list_add(region->planner->builder, &ready, region->links[links.ids[i]].condition);
    return ready;
}

static struct join_choice join_member(struct region *region, size_t member, double rows, struct expr_list conditions)
{
    return choose_join(region->planner, JOIN_INNER, rows, region->members[member].others, &region->members[member].side,
                       conditions);
}

/* A cross product is considered only if no condition leads on. */
static size_t next_member(struct region *region, double rows, struct join_choice *out)
{
    size_t best = SIZE_MAX;
    for (unsigned cross = 0; cross < 2 && best == SIZE_MAX; cross++) {
        for (size_t m = 0; m < region->member_count; m++) {
            const struct member *member = &region->members[m];
            if (member->joined || !all_joined(region, member->needs, m)) continue;
            struct expr_list conditions = ready_conditions(region, m);
            if (!cross && conditions.count == 0 && (member->side.physical->rows > 1 || member->needs.count != 0))
                continue;
            struct join_choice choice = join_member(region, m, rows, conditions);
            if (best != SIZE_MAX && choice.cost + choice.rows >= out->cost + out->rows) continue;
            best = m;
            *out = choice;
        }
    }
    ASSERT(best != SIZE_MAX);
    return best;
}

static void start_from(struct region *region, size_t first)
{
    for (size_t m = 0; m < region->member_count; m++) region->members[m].joined = m == first;
}

struct outcome {
    double rows, cost;
};

/* Estimates the order that begins with `first`, which gives `start`. Keeps none of the memory that it uses. */
static struct outcome try_order(struct region *region, size_t first, struct outcome start)
{
    struct builder *builder = region->planner->builder;
    start_from(region, first);
    for (size_t step = 1; step < region->member_count && builder_step(builder); step++) {
        struct arena_mark mark = arena_mark(builder->arena);
        size_t remembered = planner_remembered(region->planner);
        struct join_choice choice = {0};
        region->members[next_member(region, start.rows, &choice)].joined = true;
        start = (struct outcome){choice.rows, start.cost + choice.cost};
        if (planner_remembered(region->planner) == remembered) arena_release(builder->arena, mark);
    }
    return start;
}

static struct plan *build_order(struct region *region, size_t first, struct plan *plan, bool keep_order)
{
    start_from(region, first);
    for (size_t step = 1; step < region->member_count && builder_step(region->planner->builder); step++) {
        struct join_choice choice = {0};
        region->members[next_member(region, rows_taken(plan), &choice)].joined = true;
        if (plan->skipped != 0) choice.rows = estimate_clamp(plan->rows * choice.fanout);
        plan = make_join(region->planner, JOIN_INNER, plan, choice, keep_order);
    }
    return plan;
}

static int compare_sizes(const void *a, const void *b, void *region)
{
    const struct member *members = ((const struct region *)region)->members;
    int x = *(const int *)a, y = *(const int *)b;
    double difference = members[x].side.physical->rows - members[y].side.physical->rows;
    return difference < 0 ? -1 : difference > 0 ? 1 : x - y;
}

/* The sort key in terms of this member's columns, or NULL. A column of another member may be joined with one of them. */
static struct expr *own_sort_key(const struct region *region, const struct member *member, struct expr *key)
{
    if (!column_set_overlaps(key->columns, member->others)) return key;
    for (size_t i = 0; i < 2 * member->links.count && key->kind == EXPR_COLUMN; i++) {
        const struct expr *link = region->links[member->links.ids[i / 2]].condition;
        if (expr_comparison(link) != COMPARE_EQ) continue;
        struct expr *other = expr_strip_casts(link->args[i % 2]), *own = expr_strip_casts(link->args[1 - i % 2]);
        if (other->kind == EXPR_COLUMN && other->number == key->number && own->kind == EXPR_COLUMN &&
            column_set_has(member->side.logical->outputs, own->number))
            return own;
    }
    return NULL;
}

/* The order that begins with the first rows of this member, in the goal's order. NULL unless it costs less than `best`. */
static struct plan *order_from(struct region *region, size_t first, struct goal goal, struct outcome best)
{
    const struct member *member = &region->members[first];
    size_t own_keys = 0;
    struct sort_key *keys = ARENA_ARRAY(region->planner->builder->arena, struct sort_key, goal.order.count);
    for (; own_keys < goal.order.count; own_keys++) {
        keys[own_keys] = goal.order.items[own_keys];
        keys[own_keys].column = own_sort_key(region, member, keys[own_keys].column);
        if (keys[own_keys].column == NULL) break;
    }
    goal.order.items = keys;
    goal = goal_prefix(goal, own_keys);
    if (goal.rows == 0 || (member->side.logical->kind != PLAN_SCAN && !may_plan_again(region->planner))) return NULL;
    goal.rows = estimate_clamp(member->side.physical->rows * goal.rows / best.rows);
    struct plan *start = optimize(region->planner, member->side.logical, member->side.conditions, goal);
    if ((own_keys != 0 ? start->ordered == 0 : start->skipped == 0) ||
        try_order(region, first, (struct outcome){rows_taken(start), start->cost}).cost >= best.cost)
        return NULL;
    return build_order(region, first, start, true);
}

/* Below a LIMIT it may be cheaper to read one table's first rows, and to stop early. NULL if it is not. */
static struct plan *order_from_goal(struct region *region, struct column_list firsts, struct goal goal,
                                    struct outcome best)
{
    if (goal.rows == 0 || goal.rows >= best.rows) return NULL;
    struct plan *cheapest = NULL;
    if (goal.order.count == 0) best.cost /= 2; /* the rows that pass may not be spread evenly */
    for (size_t i = 0; i < (goal.order.count != 0 ? firsts.count : MIN(firsts.count, EARLY_FIRSTS_MAX)); i++) {
        struct plan *plan = order_from(region, (size_t)firsts.ids[i], goal, best);
        if (plan == NULL) continue;
        cheapest = plan;
        best.cost = plan->cost;
    }
    return cheapest;
}

static struct plan *search_all_trees(struct region *region)
{
    struct builder *builder = region->planner->builder;
    struct join_side *sides = ARENA_ARRAY(builder->arena, struct join_side, region->member_count);
    struct expr_list links = {0};
    for (size_t m = 0; m < region->member_count; m++) sides[m] = region->members[m].side;
    for (size_t i = 0; i < region->link_count; i++) expr_list_add(builder, &links, region->links[i].condition);
    return search_joins(region->planner, sides, region->member_count, links);
}

static struct plan *order_members(struct region *region, struct goal goal)
{
    struct builder *builder = region->planner->builder;
    struct column_list firsts = {0};
    for (size_t m = 0; m < region->member_count; m++) {
        struct member *member = &region->members[m];
        if (member->side.physical == NULL)
            member->side.physical = optimize(region->planner, member->side.logical, member->side.conditions,
                                             (struct goal){0});
        member->others = column_set_minus(builder->arena, region->columns, member->side.logical->outputs);
        member->needs = members_naming(region, member->side.logical->outer);
        if (member->needs.count == 0) column_list_add(builder->arena, &firsts, (int)m);
    }
    ASSERT(firsts.count != 0);
    qsort_r(firsts.ids, firsts.count, sizeof *firsts.ids, compare_sizes, region);
    size_t tries = MIN(firsts.count, 1 + SEARCH_BUDGET / (region->member_count * region->member_count)),
           first = (size_t)firsts.ids[0];
    struct outcome best = {0, INFINITY};
    for (size_t i = 0; i < tries; i++) {
        const struct plan *start = region->members[firsts.ids[i]].side.physical;
        struct outcome outcome = try_order(region, (size_t)firsts.ids[i], (struct outcome){start->rows, start->cost});
        if (outcome.cost >= best.cost) continue;
        best = outcome;
        first = (size_t)firsts.ids[i];
    }
    struct plan *ordered = order_from_goal(region, firsts, goal, best), *start = region->members[first].side.physical;
    if (ordered == NULL && best.cost >= COST_WORTH_SEARCHING) ordered = search_all_trees(region);
    return ordered != NULL ? ordered : build_order(region, first, start, false);
}

static struct plan *apply_existence(struct planner *planner, struct plan *plan, const struct existence *existence)
{
    struct join_side inner = {existence->inner};
    struct expr_list conditions = {0}, on = {0};
    split_condition(planner->builder, existence->condition, &conditions);
    for (size_t i = 0; i < conditions.count; i++)
        expr_list_add(planner->builder,
                      column_set_overlaps(conditions.items[i]->columns, plan->outputs) ? &on : &inner.conditions,
                      conditions.items[i]);
    inner.physical = optimize(planner, inner.logical, inner.conditions, (struct goal){0});
    return make_join(planner, existence->kind, plan,
                     choose_join_after(planner, existence->kind, plan, plan->outputs, &inner, on), true);
}

static struct plan *join_members(struct region *region, struct goal goal)
{
    const struct join_side *only = &region->members[0].side;
    if (region->member_count > 1) return order_members(region, goal);
    if (only->logical->kind == PLAN_JOIN)
        return optimize_outer_join(region->planner, only->logical, only->conditions, goal);
    return optimize(region->planner, only->logical, only->conditions, goal);
}

static struct plan *apply_existences(struct region *region, struct plan *plan)
{
    for (size_t i = 0; i < region->existence_count; i++)
        plan = apply_existence(region->planner, plan, &region->existences[i]);
    return plan;
}

static struct plan *plan_region(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                struct goal goal, struct forms *forms)
{
    struct region region = {planner, .conditions = {conditions.items, conditions.count}, .forms = forms};
    *forms = (struct forms){forms->flipped, forms->decorrelates};
    struct column_set fixed_outside = planner->fixed_columns;
    gather(&region, logical, true);
    distribute_conditions(&region);
    planner->samples_sources |= region.member_count != 1 || region.existence_count != 0 ||
                                forms->aggregate_count != 0 || region.members[0].side.logical->kind == PLAN_JOIN;
    narrow_subqueries(&region);
    if (planner->builder->failed) return plan_one_row(planner->builder);
    struct plan *joined = join_members(&region, goal), *plan = apply_existences(&region, joined);
    if (joined->skipped != 0 && plan->rows < joined->rows / 2 && may_plan_again(planner)) {
        goal.rows = estimate_clamp(goal.rows * joined->rows / plan->rows); /* the subqueries reject most rows */
        plan = apply_existences(&region, join_members(&region, goal));
    }
    planner->fixed_columns = fixed_outside;
    return apply_conditions(planner, plan, region.last);
}

/* What the correlated aggregates cost if each runs for every row that asks; 0 if those are few. A plan's cost leaves them out. */
static double cost_of_runs(struct planner *planner, const struct plan *plan, const struct forms *forms)
{
    double runs = plan->rows * RUNS_FOR_A_ROW, cost = 0;
    if (runs < RUNS_WORTH_KEEPING || plan->skipped != 0 || plan->outer.count != 0) return 0;
    bool no_kept_rows = planner->no_kept_rows;
    planner->no_kept_rows = true;
    for (size_t i = 0; i < forms->aggregate_count && may_plan_again(planner); i++)
        cost += COST_RUN + optimize(planner, forms->aggregates[i]->plan, (struct expr_list){0}, (struct goal){0})->cost;
    planner->no_kept_rows = no_kept_rows;
    return runs * cost;
}

struct plan *optimize_inner_joins(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                  struct goal goal)
{
    struct forms forms = {0};
    struct plan *best = plan_region(planner, logical, conditions, goal, &forms);
    double hidden_cost = cost_of_runs(planner, best, &forms);
    if (hidden_cost != 0) {
        struct plan *joined = plan_region(planner, logical, conditions, goal, &(struct forms){.decorrelates = true});
        forms.decorrelates = joined->cost < best->cost + hidden_cost;
        if (forms.decorrelates) best = joined;
    }
    for (size_t i = 0; i < forms.flexible_count && best->cost > COST_WORTH_FLIPPING && may_plan_again(planner); i++) {
        struct forms flipped = {forms.flipped | 1u << i, forms.decorrelates};
        struct plan *other = plan_region(planner, logical, conditions, goal, &flipped);
        if (other->cost >= best->cost / 2) continue;
        best = other;
        forms = flipped;
    }
    return best;
}
