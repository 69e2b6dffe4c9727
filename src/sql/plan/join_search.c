/* join_search.c - the cheapest tree of joins for a large query.
 * SPDX-License-Identifier: Apache-2.0
 *
 * For each connected set of tables, smallest first, it tries every division into two connected sets. So both inputs of a join
 * may be joins, as when a small table thins out each of two large ones. A set has the same rows however it is joined: those of
 * its tables, times the selectivity of each edge within it.
 *
 * On several nodes a join also costs the rows that it sends. The search foresees what distribute.c will choose. */
#include <math.h>

#include "sql/catalog/txn/txn.h"
#include "sql/plan/planner_internal.h"

#define SIDES_MAX              10
#define JOINS_TRIED_MAX        4000
#define LINKS_PAIRED_MAX       64
#define COST_SENT_ROW          0.15
#define COST_SENT_COLUMN       0.04
#define COLUMNS_OF_A_TEXT      4
#define FRACTION_WORTH_TESTING 0.5 /* a derived condition that lets more rows pass is left out */

/* From a = v and v = b follows a = b. That joins a with b while v is not among the sides, and then v needs only one of its two. */
struct join_link {
    struct expr *condition;
    unsigned sides;
    unsigned via;        /* of a derived link: the side of v */
    unsigned implied_in; /* of the second of v's links: the sides of a and b */
    bool is_paired;
};

/* The links with the same sides. */
struct edge {
    unsigned sides, via;
    struct expr_list conditions;
    double selectivity;
};

/* Where a tree's rows are. */
struct site {
    struct column_set by; /* each of these columns says which worker has a row */
    uint32_t group_oid;
    bool everywhere;
};

struct tree {
    double rows, cost; /* rows is 0 unless its sides are connected */
    unsigned right;    /* the sides of its right input; 0 if it is one side */
    struct column_set columns;
    double width; /* in columns of fixed size */
    struct site site;
};

struct search {
    struct planner *planner;
    struct join_side *sides;
    size_t side_count;
    struct join_link *links;
    size_t link_count;
    struct edge *edges;
    size_t edge_count;
    struct tree *trees; /* by the bits of their sides */
    size_t tried;
};

/* ---- links and edges ---- */

static bool is_one_side(unsigned set) { return (set & (set - 1)) == 0; }

static unsigned sides_of(const struct search *search, const struct expr *expr)
{
    unsigned sides = 0;
    for (size_t s = 0; s < search->side_count; s++)
        if (column_set_overlaps(expr->columns, search->sides[s].logical->outputs)) sides |= 1u << s;
    return sides;
}

static void add_link(struct search *search, struct expr *condition, unsigned via)
{
    struct builder *builder = search->planner->builder;
    unsigned sides = sides_of(search, condition);
    search->links = arena_grow(builder->arena, search->links, search->link_count, sizeof *search->links);
    search->links[search->link_count++] = (struct join_link){condition, sides, via};
    size_t at = 0;
    while (at < search->edge_count && (search->edges[at].sides != sides || search->edges[at].via != via)) at++;
    if (at == search->edge_count) {
        search->edges = arena_grow(builder->arena, search->edges, at, sizeof *search->edges);
        search->edges[search->edge_count++] = (struct edge){sides, via, .selectivity = 1};
    }
    expr_list_add(builder, &search->edges[at].conditions, condition);
}

static bool equates_columns(const struct join_link *link)
{
    const struct expr *condition = link->condition;
    return !link->is_paired && expr_comparison(condition) == COMPARE_EQ && condition->args[0]->kind == EXPR_COLUMN &&
           condition->args[1]->kind == EXPR_COLUMN && condition->args[0]->type == condition->args[1]->type &&
           type_representation(condition->args[0]->type) == REPR_INTEGER;
}

static bool has_edge(const struct search *search, unsigned sides)
{
    for (size_t i = 0; i < search->edge_count; i++)
        if (search->edges[i].sides == sides) return true;
    return false;
}

/* A link is in one pair at most, so that no two links are each left out for the other. */
static void derive_link(struct search *search, size_t first, size_t second)
{
    ASSERT(search->links != NULL);
    struct join_link *x = &search->links[first], *y = &search->links[second];
    for (size_t i = 0; i < 4 && equates_columns(x) && equates_columns(y); i++) {
        unsigned via = x->sides & y->sides, ends = x->sides ^ y->sides;
        if (x->condition->args[i / 2]->number != y->condition->args[i % 2]->number || ends == 0 ||
            has_edge(search, ends))
            continue;
        struct expr *derived = expr_compare(search->planner->builder, COMPARE_EQ, x->condition->args[1 - i / 2],
                                            y->condition->args[1 - i % 2]);
        if (derived == NULL) return;
        x->is_paired = y->is_paired = true;
        /* The parts of a composite key stay together. */
        size_t beside_x = 0;
        for (size_t k = 0; k < search->link_count; k++) beside_x += search->links[k].sides == x->sides;
        (beside_x > 1 ? y : x)->implied_in = ends;
        add_link(search, derived, via);
        return;
    }
}

/* From (a.x = 1 AND b.y < 2) OR (a.x = 3 AND b.y > 4), b gets y < 2 OR y > 4. The edge does not count those rows again. */
static void derive_conditions(struct search *search, struct edge *edge, struct join_side *side)
{
    struct planner *planner = search->planner;
    for (size_t i = 0; i < edge->conditions.count; i++) {
        struct expr *derived = implied_alternatives(planner->builder, edge->conditions.items[i],
                                                    side->logical->outputs);
        if (derived == NULL) continue;
        double fraction = estimate_selectivity(planner, (struct expr_list){&derived, 1}, side->logical->outputs);
        if (fraction > FRACTION_WORTH_TESTING || !may_plan_again(planner)) continue;
        *side = (struct join_side){side->logical, {side->conditions.items, side->conditions.count}};
        expr_list_add(planner->builder, &side->conditions, derived);
        side->physical = optimize(planner, side->logical, side->conditions, (struct goal){0});
        edge->selectivity /= fmax(fraction, 1e-9);
    }
}

static void estimate_edge(struct search *search, struct edge *edge)
{
    struct arena *arena = search->planner->builder->arena;
    size_t first = (size_t)__builtin_ctz(edge->sides);
    struct column_set others = {0};
    double other_rows = 1;
    for (size_t s = first + 1; s < search->side_count; s++) {
        if ((edge->sides >> s & 1) == 0) continue;
        others = column_set_union(arena, others, search->sides[s].logical->outputs);
        other_rows = fmax(other_rows, search->sides[s].physical->rows);
    }
    edge->selectivity = fmin(1, edge->selectivity * join_selectivity(search->planner, other_rows, others,
                                                                     &search->sides[first], edge->conditions));
}

static double rows_of(const struct search *search, unsigned set)
{
    double rows = 1;
    for (size_t s = 0; s < search->side_count; s++)
        if ((set >> s & 1) != 0) rows *= search->sides[s].physical->rows;
    for (const struct edge *edge = search->edges; edge < search->edges + search->edge_count; edge++)
        if ((edge->sides & ~set) == 0 && (edge->via & set) == 0) rows *= edge->selectivity;
    return estimate_clamp(rows);
}

/* ---- where the rows are ---- */

static struct site site_of(struct builder *builder, const struct plan *plan)
{
    while (plan->input_count == 1) plan = plan->inputs[0];
    if (plan->kind != PLAN_SCAN) return (struct site){0};
    const struct relation *relation = plan->scan->relation;
    struct site site = {.group_oid = relation->placement.group_oid,
                        .everywhere = relation->placement.replicas == PLACEMENT_ALL_NODES};
    if (relation->placement.kind != PLACED_BY_HASH || relation->placement.key_count != 1) return site;
    site.by = expr_column(builder,
                          plan->produces.ids[relation_column_by_number(relation, relation->placement.key_numbers[0])])
                  ->columns;
    return site;
}

static double width_of(struct planner *planner, struct column_set columns)
{
    struct column_set named = statement_columns(planner);
    double width = 0;
    for (size_t i = 0; i < columns.count; i++)
        if (column_set_has(named, columns.ids[i]))
            width += type_category(planner->builder->columns[columns.ids[i]].type) == 'S' ? COLUMNS_OF_A_TEXT : 1;
    return width;
}

static double cost_of_sending(const struct tree *tree)
{
    return tree->rows * (COST_SENT_ROW + tree->width * COST_SENT_COLUMN);
}

/* The cost of bringing the rows of a join together, and where they are then. */
static double cost_of_meeting(struct search *search, const struct tree *inputs[2], const struct join_choice *choice,
                              struct site *out)
{
    struct builder *builder = search->planner->builder;
    double nodes = (double)sql_txn_node_count(builder->txn);
    *out = inputs[inputs[0]->site.everywhere && choice->method == JOIN_HASH]->site;
    if (nodes <= 1 || choice->method != JOIN_HASH || inputs[0]->site.everywhere || inputs[1]->site.everywhere) return 0;
    struct expr *const *keys = choice->keys.items;
    size_t larger = inputs[1]->rows > inputs[0]->rows, staying = SIZE_MAX, key = 0;
    for (size_t i = 0; i < choice->keys.count; i++) {
        if (!column_set_overlaps(keys[i]->columns, inputs[i % 2]->site.by)) continue;
        if (inputs[0]->site.group_oid == inputs[1]->site.group_oid &&
            column_set_overlaps(keys[i ^ 1]->columns, inputs[1 - i % 2]->site.by)) {
            out->by = column_set_union(builder->arena, inputs[0]->site.by, inputs[1]->site.by);
            return 0;
        }
        if (staying == larger) continue;
        staying = i % 2;
        key = i;
    }
    double shuffled = (staying != 0 ? inputs[0]->rows : 0) + (staying != 1 ? inputs[1]->rows : 0);
    if (choice->keys.count == 0 || inputs[!larger]->rows * nodes < shuffled) {
        *out = inputs[larger]->site;
        return nodes * cost_of_sending(inputs[!larger]) + (nodes - 1) * inputs[!larger]->rows * COST_KEPT_ROW;
    }
    *out = staying != SIZE_MAX ? inputs[staying]->site : (struct site){0};
    if (staying != SIZE_MAX || choice->keys.count == 2)
        out->by = column_set_union(builder->arena, out->by,
                                   column_set_union(builder->arena, keys[key]->columns, keys[key ^ 1]->columns));
    return (staying != 0 ? cost_of_sending(inputs[0]) : 0) + (staying != 1 ? cost_of_sending(inputs[1]) : 0);
}

/* ---- trees ---- */

static bool joins(const struct join_link *link, unsigned left, unsigned right)
{
    bool is_implied = link->implied_in != 0 && ((link->implied_in & ~left) == 0 || (link->implied_in & ~right) == 0);
    return (link->sides & ~(left | right)) == 0 && (link->sides & left) != 0 && (link->sides & right) != 0 &&
           (link->via & (left | right)) == 0 && !is_implied;
}

static bool are_linked(const struct search *search, unsigned left, unsigned right)
{
    for (size_t i = 0; i < search->link_count; i++)
        if (joins(&search->links[i], left, right)) return true;
    return false;
}

/* `joined` is the right input if that has several sides. It can only be hashed. */
static struct join_choice choose(struct search *search, unsigned left, unsigned right, struct plan *joined)
{
    struct expr_list conditions = {0};
    for (size_t i = 0; i < search->link_count; i++)
        if (joins(&search->links[i], left, right))
            expr_list_add(search->planner->builder, &conditions, search->links[i].condition);
    struct join_side whole = {&(struct plan){.kind = PLAN_VALUES, .outputs = search->trees[right].columns},
                              .physical = joined};
    return choose_join(search->planner, JOIN_INNER, search->trees[left].rows, search->trees[left].columns,
                       is_one_side(right) ? &search->sides[__builtin_ctz(right)] : &whole, conditions);
}

static void try_divisions(struct search *search, unsigned set)
{
    struct arena *arena = search->planner->builder->arena;
    struct tree *tree = &search->trees[set];
    for (unsigned right = (set - 1) & set; right != 0; right = (right - 1) & set) {
        const struct tree *inputs[] = {&search->trees[set ^ right], &search->trees[right]};
        if (inputs[0]->rows == 0 || inputs[1]->rows == 0 || !are_linked(search, set ^ right, right)) continue;
        if (tree->rows == 0)
            *tree = (struct tree){rows_of(search, set), INFINITY, right,
                                  column_set_union(arena, inputs[0]->columns, inputs[1]->columns),
                                  inputs[0]->width + inputs[1]->width};
        struct arena_mark mark = arena_mark(arena);
        size_t remembered = planner_remembered(search->planner);
        struct plan joined = {.kind = PLAN_JOIN, .rows = inputs[1]->rows, .cost = inputs[1]->cost};
        struct join_choice choice = choose(search, set ^ right, right, &joined);
        struct site site;
        double cost = inputs[0]->cost + choice.cost + cost_of_meeting(search, inputs, &choice, &site);
        search->tried++;
        if (cost < tree->cost) {
            tree->cost = cost;
            tree->right = right;
            tree->site = site;
        } else if (planner_remembered(search->planner) == remembered) {
            arena_release(arena, mark);
        }
    }
}

static struct plan *build(struct search *search, unsigned set)
{
    if (is_one_side(set)) return search->sides[__builtin_ctz(set)].physical;
    unsigned right = search->trees[set].right;
    struct plan *left = build(search, set ^ right);
    struct join_choice choice = choose(search, set ^ right, right, build(search, right));
    choice.rows = search->trees[set].rows;
    return make_join(search->planner, JOIN_INNER, left, choice, false);
}

struct plan *search_joins(struct planner *planner, struct join_side *sides, size_t side_count, struct expr_list links)
{
    if (side_count > SIDES_MAX) return NULL;
    for (size_t s = 0; s < side_count; s++)
        if (sides[s].physical->outer.count != 0 || sides[s].physical->is_volatile) return NULL;
    unsigned all = (1u << side_count) - 1;
    struct search search = {planner, sides, side_count,
                            .trees = ARENA_ARRAY(planner->builder->arena, struct tree, all + 1)};
    for (size_t i = 0; i < links.count && builder_step(planner->builder); i++) add_link(&search, links.items[i], 0);
    for (size_t i = 0; i < links.count && links.count <= LINKS_PAIRED_MAX && !planner->builder->failed; i++)
        for (size_t k = i + 1; k < links.count; k++) derive_link(&search, i, k);
    for (struct edge *edge = search.edges; edge < search.edges + search.edge_count; edge++) {
        for (size_t s = 0; s < side_count; s++)
            if ((edge->sides >> s & 1) != 0) derive_conditions(&search, edge, &sides[s]);
        estimate_edge(&search, edge);
    }
    for (size_t s = 0; s < side_count; s++)
        search.trees[1u << s] = (struct tree){estimate_clamp(sides[s].physical->rows),
                                              sides[s].physical->cost,
                                              0,
                                              sides[s].logical->outputs,
                                              width_of(planner, sides[s].logical->outputs),
                                              site_of(planner->builder, sides[s].physical)};
    for (unsigned set = 1; set <= all && search.tried < JOINS_TRIED_MAX && builder_step(planner->builder); set++)
        try_divisions(&search, set);
    return search.trees[all].rows != 0 ? build(&search, all) : NULL;
}
