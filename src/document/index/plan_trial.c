/* plan_trial.c - see plan_trial.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An $or contends as the union of a plan for each branch. Each branch has a trial of its own, within the budget that the
 * outer one has reached, so choosing costs little where another plan finishes early. */
#include "document/index/plan_trial.h"

#include "base/hash.h"
#include "document/collection_internal.h"
#include "document/value/spool.h"

enum {
    FIRST_BUDGET = 16,
    PATIENT_BUDGET = 16384, /* a plan that needs no gathering is not tried for longer */
    MATCHES_TO_WIN = 101,
    REMEMBERED_MAX = 100000, /* of the _ids in `seen` */
    TRIED_BRANCHES_MAX = 32,
    UNIONS_MAX = 4,
    UNION_DEPTH_MAX = 2,
    GATHERED_PAGE_ROWS = 128,
};

static size_t wanted_of(const struct trial *trial) { return trial->selection.skip + trial->selection.limit; }

/* ---- one contender ---- */

struct turn {
    struct trial *trial;
    struct contender *contender;
    bool (*visit)(void *ctx, struct bson document); /* NULL during the trial */
    void *ctx;
};

/* Returns whether the key is new. */
static bool remember(struct doc_context *context, struct contender *contender, struct bytes key)
{
    uint64_t slot = hash64(key, 0);
    for (const struct bytes *known; (known = map_get(&contender->seen, slot)) != NULL; slot++)
        if (bytes_equal(*known, key)) return false;
    key = doc_join(&contender->memory, key, BYTES_LIT(""));
    map_set(&contender->seen, slot, arena_copy(&contender->memory.arena, &key, sizeof key));
    return doc_poll(&contender->memory) || doc_fail(context, contender->memory.code, "%s", contender->memory.message);
}

static bool take_document(void *ctx, const struct data_row *row)
{
    const struct turn *turn = ctx;
    struct collection *collection = turn->trial->collection;
    struct bson document = {BSON_DOCUMENT, row->value};
    if (!collection_examine(collection, turn->trial->selection.filter, document)) return true;
    if (wanted_of(turn->trial) <= REMEMBERED_MAX && !remember(collection->context, turn->contender, row->key))
        return true;
    turn->contender->matches++;
    if (turn->visit != NULL) return turn->visit(turn->ctx, document);
    spool_add(collection->context, turn->contender->found, (struct bytes){0}, row->value);
    return true;
}

/* Reads a batch of entries, or fewer if the budget ends. Returns false if the visitor did, or after an error. */
static bool read_batch(struct turn *turn, size_t budget)
{
    struct collection *collection = turn->trial->collection;
    struct contender *contender = turn->contender;
    struct buf ids = {0};
    for (size_t count = 0; count < contender->batch && !contender->has_ended;) {
        struct bytes id = {0};
        uint64_t before = collection->keys_examined;
        enum reader_step step = index_reader_step(contender->reader, &id);
        contender->has_ended = step == READER_END;
        if (step != READER_ENTRY) {
            contender->work += MAX(collection->keys_examined - before, 1);
            if (contender->work > budget) break;
            continue;
        }
        count++;
        if (contender->streams) buf_put_lp(&ids, id);
        else if (bytes_compare(id, turn->trial->after) > 0)
            spool_add(collection->context, contender->found, id, (struct bytes){0});
        contender->work += contender->streams;
    }
    contender->batch = MIN(2 * contender->batch, (size_t)FETCH_BATCH);
    bool going = collection_fetch(collection, buf_view(&ids), take_document, turn);
    buf_deinit(&ids);
    return going;
}

static void start(struct trial *trial, struct contender *contender, size_t expected)
{
    if (contender->reader != NULL) return;
    contender->reader = index_reader_new(trial->collection, contender->plans, contender->merges, expected);
    contender->found = spool_new(trial->collection->context, 0);
    contender->batch = contender->streams ? MIN(expected, (size_t)FETCH_BATCH) : FETCH_BATCH;
}

static void stop(struct contender *contender)
{
    index_reader_free(contender->reader);
    spool_free(contender->found);
    map_deinit(&contender->seen);
    arena_deinit(&contender->memory.arena);
    *contender = (struct contender){contender->plans, contender->merges, contender->streams};
}

/* The pages of one query should come from one plan, to agree on the order of documents that sort as equal. So the skip
 * counts only where none are equal, or where a single match would be mere luck. */
static size_t matches_to_win(const struct trial *trial)
{
    bool counts_skip = trial->selection.limit == 1 || bson_get(trial->selection.order, "_id").type != BSON_MISSING;
    return MIN(counts_skip ? wanted_of(trial) : trial->selection.limit, (size_t)MATCHES_TO_WIN);
}

/* Returns whether it has won. */
static bool take_turn(struct trial *trial, struct contender *contender, size_t budget)
{
    size_t goal = contender->streams ? matches_to_win(trial) : SIZE_MAX;
    /* A match takes an entry and a document, which any winner has to read. So matches add to the budget, and the most
     * promising plan gets that in advance. Those of a union say nothing of its other branches. */
    bool has_head_start = contender->streams && contender == trial->contenders;
    start(trial, contender, has_head_start ? goal : MIN(goal, (size_t)FIRST_BUDGET));
    do {
        size_t allowed = budget + 2 * (has_head_start ? goal : contender->plans.count == 1 ? contender->matches : 0);
        if (contender->work > allowed || !read_batch(&(struct turn){trial, contender}, allowed)) return false;
    } while (!contender->has_ended && contender->matches < goal);
    return true;
}

/* ---- who contends ---- */

static bool may_repeat(struct planner planner, struct plan_list plans)
{
    const struct collection_index *index = plans.plans->index;
    bool repeats = plans.count > 1;
    if (!repeats && plan_is_id_range(planner.collection, plans.plans, &(struct bytes){0})) return false;
    for (size_t i = 0; !repeats && i < bson_count(index->pattern); i++)
        repeats = index_may_have_several(&planner.arrays[index - planner.collection->indexes], i, 0);
    return repeats;
}

static void enter(struct trial *trial, struct planner planner, struct plan_list plans)
{
    bool sorts = bson_count(trial->selection.order) != 0, streams = trial->selection.limit != 0;
    size_t run_count = 0;
    for (const struct index_plan *plan = plans.plans; plan < plans.plans + plans.count; plan++) {
        run_count += plan->run_count;
        streams &= plan->index->type != INDEX_TEXT && plan->index->type != INDEX_GEO;
        if (sorts)
            streams &= plan->run_count != 0 && run_count <= MERGED_RUNS_MAX &&
                       plan->index->keys == plans.plans->index->keys;
    }
    streams = streams && (wanted_of(trial) <= REMEMBERED_MAX || !may_repeat(planner, plans));
    trial->contenders = arena_grow(&trial->collection->context->arena, trial->contenders, trial->count,
                                   sizeof *trial->contenders);
    trial->contenders[trial->count++] = (struct contender){plans, streams && sorts, streams};
}

/* ---- the race ---- */

struct race {
    struct trial *trial;
    struct planner planner;
    unsigned depth;                          /* how often $or encloses its filter */
    const struct filter *unions[UNIONS_MAX]; /* each $or that may yet contend */
    size_t union_count;
};

enum verdict { NO_PLAN, UNDECIDED, DECIDED };

static enum verdict run_race(struct race *race, size_t budget_max);

static void note_union(void *ctx, const struct filter *condition)
{
    struct race *race = ctx;
    bool has_branches = condition->kind == FILTER_OR && condition->children != NULL &&
                        condition->children->kind == FILTER_AND;
    if (has_branches && race->union_count < UNIONS_MAX && race->depth < UNION_DEPTH_MAX)
        race->unions[race->union_count++] = condition;
}

/* Copies of the conditions beside an $or, which hold in each of its branches. */
struct others {
    struct doc_context *context;
    struct filter *first;
    size_t count;
};

/* Long lists are left out, as each branch would make their bounds again. */
static void copy_other(void *ctx, const struct filter *condition)
{
    struct others *others = ctx;
    if (condition->kind == FILTER_OR || condition->set.count > MERGED_RUNS_MAX || others->count++ >= INDEX_FIELDS_MAX)
        return;
    struct filter *copy = arena_copy(&others->context->arena, condition, sizeof *condition);
    copy->next = others->first;
    others->first = copy;
}

/* Appends the plans with the fewest entries, or if that stays undecided the most promising. With an order, only plans that give it count. */
static enum verdict plan_branch(const struct race *outer, const struct filter *branch, struct bson order, size_t budget,
                                struct plan_list *out)
{
    struct trial trial = {outer->trial->collection, {branch}};
    struct race race = {&trial, outer->planner, outer->depth + 1};
    struct plan_list plans = plans_for(race.planner, branch, order);
    bool sorts = bson_count(order) != 0;
    for (struct index_plan *plan = plans.plans; plan < plans.plans + plans.count; plan++)
        if (!sorts || (plan->run_count != 0 && !bounds_are_all(plan->fields->bounds)))
            enter(&trial, race.planner, (struct plan_list){plan, 1});
    if (!sorts && budget != 0) filter_each_conjunct(branch, note_union, &race);
    enum verdict verdict = run_race(&race, budget);
    trial_end(&trial);
    for (size_t i = 0; trial.winner != NULL && i < trial.winner->plans.count; i++) {
        out->plans = arena_grow(&trial.collection->context->arena, out->plans, out->count, sizeof *out->plans);
        out->plans[out->count++] = trial.winner->plans.plans[i];
    }
    return verdict;
}

/* A union that may stop early begins with the plans whose entries are most likely to match. */
static void sort_by_score(struct plan_list list)
{
    for (size_t i = 1; i < list.count; i++) {
        struct index_plan moved = list.plans[i];
        size_t at = i;
        for (; at > 0 && list.plans[at - 1].score < moved.score; at--) list.plans[at] = list.plans[at - 1];
        list.plans[at] = moved;
    }
}

/* Enters the union once every branch is decided. If it `guesses`, each only needs a plan. */
static enum verdict enter_union(struct race *race, const struct filter *any, struct bson order, size_t budget,
                                bool guesses)
{
    struct others others = {race->trial->collection->context};
    struct plan_list plans = {0};
    enum verdict verdict = DECIDED;
    size_t branch_count = 0;
    for (const struct filter *branch = any->children; branch != NULL; branch = branch->next) branch_count++;
    bool tries = branch_count <= TRIED_BRANCHES_MAX;
    if (tries) filter_each_conjunct(race->trial->selection.filter, copy_other, &others);
    if (branch_count > MERGED_RUNS_MAX && bson_count(order) != 0) return NO_PLAN;
    for (const struct filter *branch = any->children; branch != NULL; branch = branch->next) {
        struct filter first = *branch, all = {.kind = FILTER_AND, .children = &first};
        size_t count_before = plans.count;
        first.next = others.first;
        enum verdict own = plan_branch(race, &all, order, tries ? budget : 0, &plans);
        if (own == NO_PLAN || !doc_poll(others.context)) return NO_PLAN;
        if (own == UNDECIDED && tries) verdict = UNDECIDED;
        if (plans.count == count_before || (verdict == UNDECIDED && !guesses)) return UNDECIDED;
    }
    if (guesses && plans.count <= TRIED_BRANCHES_MAX) sort_by_score(plans);
    if (plans.count != 0) enter(race->trial, race->planner, plans);
    return verdict;
}

/* A union that streams may finish long before its branches would, so it enters with the first budget. */
static void enter_unions(struct race *race, size_t budget)
{
    const struct selection *selection = &race->trial->selection;
    bool may_stream = selection->limit != 0 && budget == FIRST_BUDGET, sorts = bson_count(selection->order) != 0;
    struct arena *arena = &race->trial->collection->context->arena;
    size_t kept = 0;
    for (size_t i = 0; i < race->union_count; i++) {
        if (may_stream && sorts) enter_union(race, race->unions[i], selection->order, budget, true);
        struct arena_mark mark = arena_mark(arena);
        size_t count_before = race->trial->count;
        if (enter_union(race, race->unions[i], BSON_NONE, budget, may_stream && !sorts) == UNDECIDED)
            race->unions[kept++] = race->unions[i];
        if (race->trial->count == count_before) arena_release(arena, mark);
    }
    race->union_count = kept;
}

static bool is_open(const struct race *race)
{
    const struct trial *trial = race->trial;
    return trial->winner == NULL && (trial->count > 1 || race->union_count != 0) && doc_ok(trial->collection->context);
}

static void take_turns(struct race *race, size_t budget)
{
    struct trial *trial = race->trial;
    for (size_t i = 0; i < trial->count && is_open(race); i++)
        if (take_turn(trial, &trial->contenders[i], budget)) trial->winner = &trial->contenders[i];
}

/* If none finishes, the first contender wins, and starts anew. */
static enum verdict run_race(struct race *race, size_t budget_max)
{
    struct trial *trial = race->trial;
    for (size_t budget = FIRST_BUDGET; is_open(race) && budget <= budget_max; budget *= 2) {
        take_turns(race, budget);
        if (is_open(race)) enter_unions(race, budget);
        take_turns(race, budget);
    }
    enum verdict verdict = is_open(race) ? UNDECIDED : trial->count != 0 ? DECIDED : NO_PLAN;
    for (size_t i = 0; i < trial->count; i++)
        if (&trial->contenders[i] != trial->winner && trial->contenders[i].reader != NULL) stop(&trial->contenders[i]);
    if (trial->winner == NULL) trial->winner = trial->contenders;
    return verdict;
}

void trial_run(struct trial *trial)
{
    struct selection *selection = &trial->selection;
    struct race race = {trial, planner_of(trial->collection)};
    /* Without a limit all matches are read anyway, and faster in the order of _id. */
    if (selection->limit == 0) selection->order = BSON_NONE;
    struct plan_list plans = plans_for(race.planner, selection->filter, selection->order);
    for (size_t i = 0; i < plans.count; i++) enter(trial, race.planner, (struct plan_list){&plans.plans[i], 1});
    size_t budget_max = SIZE_MAX / 2;
    if (plans.count != 0 && plan_is_one_key(plans.plans)) budget_max = 0;
    else if (plans.count != 0 && selection->limit == 0 &&
             plan_is_id_range(trial->collection, plans.plans, &(struct bytes){0}))
        budget_max = trial->after.n != 0 ? 0 : PATIENT_BUDGET; /* a cursor has had its trial with its first batch */
    filter_each_conjunct(selection->filter, note_union, &race);
    run_race(&race, budget_max);
}

/* ---- the winner ---- */

void trial_stream(struct trial *trial, bool (*visit)(void *ctx, struct bson document), void *ctx)
{
    struct contender *winner = trial->winner;
    ASSERT(winner->streams);
    start(trial, winner, wanted_of(trial));
    for (struct spool_entry kept; spool_peek(trial->collection->context, winner->found, &kept);
         spool_pass(winner->found))
        if (!visit(ctx, (struct bson){BSON_DOCUMENT, kept.value})) return;
    while (!winner->has_ended && read_batch(&(struct turn){trial, winner, visit, ctx}, SIZE_MAX)) continue;
}

bool trial_gather(struct trial *trial, size_t budget)
{
    struct contender *winner = trial->winner;
    ASSERT(!winner->streams);
    start(trial, winner, GATHERED_PAGE_ROWS);
    while (!winner->has_ended && winner->work <= budget && read_batch(&(struct turn){trial, winner}, budget)) continue;
    return winner->has_ended;
}

void trial_end(struct trial *trial)
{
    if (trial->winner != NULL && trial->winner->reader != NULL) stop(trial->winner);
}
