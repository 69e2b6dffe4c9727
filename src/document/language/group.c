/* group.c - the $group stage.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A group holds the state of its accumulators, and no documents. Values that an accumulator keeps are copied to an arena.
 * Whenever that has doubled, the values that still matter move to a new one.
 *
 * When memory is short, the state of every group moves to a spool, and from then on so do the accumulators' values of each
 * document. The spool sorts them by group and otherwise keeps their order. So in the end each group, alone in memory, gets
 * its state back and then its later values, and the result is exactly what it would have been without spilling.
 *
 * An entry of the spool is an entry_kind u8, the _id, and for each accumulator its state or its value. A value is its type u8
 * and its data lp. A state is a value, a varint and as many values, or the bytes of `union state`, as its kind requires. */
#include "document/language/group.h"

#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "document/value/spool.h"

enum { COMPACT_SLACK_BYTES = 1 << 20, LARGE_VALUE_BYTES = 64 << 10 };

enum entry_kind { ENTRY_STATES, ENTRY_VALUES };

enum accumulator_kind {
    KIND_SUM,
    KIND_AVERAGE,
    KIND_DEVIATION,
    KIND_SAMPLE_DEVIATION,
    KIND_COUNT,
    KIND_FIRST,
    KIND_LAST,
    KIND_MIN,
    KIND_MAX,
    KIND_PUSH,
    KIND_SET,
    KIND_MERGE,
    KIND_CHOICE, /* and all later ones: those of choice.c */
};

static const char *const kind_names[] = {
    [KIND_SUM] = "$sum",
    [KIND_AVERAGE] = "$avg",
    [KIND_DEVIATION] = "$stdDevPop",
    [KIND_SAMPLE_DEVIATION] = "$stdDevSamp",
    [KIND_COUNT] = "$count",
    [KIND_FIRST] = "$first",
    [KIND_LAST] = "$last",
    [KIND_MIN] = "$min",
    [KIND_MAX] = "$max",
    [KIND_PUSH] = "$push",
    [KIND_SET] = "$addToSet",
    [KIND_MERGE] = "$mergeObjects",
    [KIND_CHOICE] = "$firstN",
    "$lastN",
    "$minN",
    "$maxN",
    "$top",
    "$bottom",
    "$topN",
    "$bottomN",
};

struct accumulator {
    const char *field;
    enum accumulator_kind kind;
    struct bson expression;
};

union state {
    struct running_sum sum;
    struct running_deviation deviation;
    int64_t count;
    struct bson chosen;     /* of $first, $last, $min and $max; missing until there is one */
    struct doc_list values; /* of $push, $addToSet and $mergeObjects */
};

struct group {
    struct group *older, *same_hash;
    struct bson id;
    struct bytes key;
    union state states[];
};

struct grouping {
    struct doc_context *context;
    struct bson id_expression;
    struct accumulator *accumulators;
    size_t accumulator_count;
    struct map by_hash;
    struct group *newest;
    struct doc_context fixed,
        values; /* only their arenas are used: for the groups, and for what their states point at */
    size_t compact_at_bytes;
    struct spool *spool;
    bool has_spilled;
    struct buf entry; /* for the spool */
};

static bool chooses_one(enum accumulator_kind kind) { return kind >= KIND_FIRST && kind <= KIND_MAX; }

static bool keeps_list(enum accumulator_kind kind) { return kind >= KIND_PUSH; }

struct grouping *grouping_new(struct doc_context *context, struct bson fields)
{
    struct grouping *grouping = mem_alloc(sizeof *grouping);
    *grouping = (struct grouping){context, bson_get(fields, "_id"), .compact_at_bytes = COMPACT_SLACK_BYTES};
    grouping->spool = spool_new(context, 0);
    grouping->accumulators = mem_alloc((bson_count(fields) + 1) * sizeof *grouping->accumulators);
    if (grouping->id_expression.type == BSON_MISSING) doc_fail(context, DOC_BAD_VALUE, "$group must have an _id");
    for (struct bson_field field = bson_fields(fields); bson_next(&field) && doc_poll(context);) {
        if (strcmp(field.name, "_id") == 0) {
            expression_check(context, field.value);
            continue;
        }
        struct bson_field call = bson_first(field.value);
        size_t kind = 0;
        while (kind < ARRAY_COUNT(kind_names) && strcmp(call.name, kind_names[kind]) != 0) kind++;
        if (kind == ARRAY_COUNT(kind_names) || call.rest.n != 0) doc_unsupported(context, "accumulator", call.name);
        else if (kind >= KIND_CHOICE ? choice_check(context, call.name, call.value)
                                     : expression_check(context, call.value))
            grouping->accumulators[grouping->accumulator_count++] = (struct accumulator){field.name, kind, call.value};
    }
    return grouping;
}

static size_t bytes_held(const struct grouping *grouping)
{
    return grouping->values.arena.bytes + grouping->fixed.arena.bytes;
}

/* Lets others run between the copies of a large value. A failure stays in the context, where the next poll finds it. */
static void pause_after(struct grouping *grouping, struct bytes copied)
{
    if (copied.n >= LARGE_VALUE_BYTES) doc_poll(grouping->context);
}

static struct group *group_new(struct grouping *grouping, struct bson id, struct bytes key)
{
    struct group *group = arena_zalloc(&grouping->fixed.arena,
                                       sizeof *group + grouping->accumulator_count * sizeof(union state));
    group->id = doc_copy(&grouping->fixed, id);
    pause_after(grouping, id.data);
    group->key = bytes_of(arena_copy(&grouping->fixed.arena, key.p, key.n), key.n);
    pause_after(grouping, key);
    group->older = grouping->newest;
    grouping->newest = group;
    return group;
}

static struct group *group_of(struct grouping *grouping, struct bson id, struct bytes key)
{
    uint64_t hash = hash64(key, 0);
    struct group *group = map_get(&grouping->by_hash, hash);
    while (group != NULL && !bytes_equal(group->key, key)) group = group->same_hash;
    if (group != NULL) return group;
    group = group_new(grouping, id, key);
    group->same_hash = map_set(&grouping->by_hash, hash, group);
    return group;
}

static void forget_groups(struct grouping *grouping)
{
    map_deinit(&grouping->by_hash);
    grouping->by_hash = (struct map){0};
    arena_reset(&grouping->fixed.arena);
    arena_reset(&grouping->values.arena);
    grouping->newest = NULL;
    grouping->compact_at_bytes = COMPACT_SLACK_BYTES;
}

static bool replaces(struct doc_context *context, enum accumulator_kind kind, struct bson chosen, struct bson value)
{
    if (kind == KIND_FIRST) return chosen.type == BSON_MISSING;
    if (kind == KIND_LAST) return true;
    return !bson_is_nullish(value) &&
           (chosen.type == BSON_MISSING || (doc_compare(context, value, chosen) < 0) == (kind == KIND_MIN));
}

static void accumulate(struct grouping *grouping, enum accumulator_kind kind, union state *state, struct bson value)
{
    struct doc_context *kept = &grouping->values;
    if (keeps_list(kind)) doc_list_add(kept, &state->values, doc_copy(kept, value));
    else if (kind == KIND_COUNT) state->count++;
    else if (kind == KIND_SUM || kind == KIND_AVERAGE) running_sum_add(grouping->context, &state->sum, value);
    else if (!chooses_one(kind)) running_deviation_add(&state->deviation, value);
    else if (replaces(grouping->context, kind, state->chosen, value))
        state->chosen = doc_copy(kept, bson_or_null(value));
}

/* Copies as few values as give the same result. */
static struct doc_list copy_reduced(struct doc_context *context, enum accumulator_kind kind, struct doc_list values,
                                    struct doc_context *into)
{
    struct arena_mark mark = arena_mark(&context->arena);
    struct doc_list copy = {0};
    if (kind == KIND_SET) values = doc_set_of(context, values);
    if (kind >= KIND_CHOICE) values = choice_reduce(context, kind_names[kind], values);
    if (kind == KIND_MERGE && values.count > 1) {
        values.entries[0].value = expression_accumulate(context, kind_names[kind], values);
        values.count = 1;
    }
    size_t bytes = 0;
    for (size_t i = 0; i < values.count; i++) bytes += values.entries[i].value.data.n;
    if (bytes > DOC_BUILT_BYTES_MAX)
        doc_fail(context, DOC_MEMORY_EXCEEDED, "%s holds more than %d bytes for one group", kind_names[kind],
                 DOC_BUILT_BYTES_MAX);
    for (size_t i = 0; i < values.count && doc_ok(context) && doc_poll_at(context, i); i++)
        doc_list_add(into, &copy, doc_copy(into, values.entries[i].value));
    arena_release(&context->arena, mark);
    return copy;
}

/* After an error some states point at freed memory, and no state is read again. */
static void compact(struct grouping *grouping)
{
    struct doc_context *context = grouping->context, smaller = {0};
    for (struct group *group = grouping->newest; group != NULL && doc_poll(context); group = group->older) {
        for (size_t i = 0; i < grouping->accumulator_count; i++) {
            enum accumulator_kind kind = grouping->accumulators[i].kind;
            union state *state = &group->states[i];
            if (chooses_one(kind)) state->chosen = doc_copy(&smaller, state->chosen);
            if (keeps_list(kind)) state->values = copy_reduced(context, kind, state->values, &smaller);
        }
    }
    arena_deinit(&grouping->values.arena);
    grouping->values.arena = smaller.arena;
    size_t live_bytes = smaller.arena.bytes + grouping->fixed.arena.bytes;
    grouping->compact_at_bytes = MIN(2 * live_bytes + COMPACT_SLACK_BYTES, (size_t)DOC_MEMORY_BYTES_MAX / 4 * 5);
    if (live_bytes > DOC_MEMORY_BYTES_MAX)
        doc_fail(context, DOC_MEMORY_EXCEEDED, "one group of $group needs more than %d MiB of memory",
                 DOC_MEMORY_BYTES_MAX >> 20);
}

static void take(struct grouping *grouping, struct group *group, size_t accumulator, struct bson value)
{
    accumulate(grouping, grouping->accumulators[accumulator].kind, &group->states[accumulator], value);
    if (bytes_held(grouping) > grouping->compact_at_bytes) compact(grouping);
}

/* ---- spilling ---- */

static void put_value(struct buf *out, struct bson value)
{
    buf_put_u8(out, (uint8_t)value.type);
    buf_put_lp(out, value.data);
}

static struct bson read_value(struct reader *in)
{
    enum bson_type type = (enum bson_type)reader_u8(in);
    return (struct bson){type, reader_lp(in)};
}

static void begin_entry(struct grouping *grouping, enum entry_kind kind, struct bson id)
{
    buf_clear(&grouping->entry);
    buf_put_u8(&grouping->entry, (uint8_t)kind);
    put_value(&grouping->entry, id);
    pause_after(grouping, id.data);
}

static void put_state(struct grouping *grouping, enum accumulator_kind kind, const union state *state)
{
    struct buf *out = &grouping->entry;
    if (chooses_one(kind)) {
        put_value(out, state->chosen);
    } else if (keeps_list(kind)) {
        buf_put_varint(out, state->values.count);
        for (size_t i = 0; i < state->values.count && doc_poll_at(grouping->context, i); i++)
            put_value(out, state->values.entries[i].value);
    } else {
        buf_put(out, state, sizeof *state);
    }
}

static void read_state(struct grouping *grouping, struct reader *in, struct group *group, size_t accumulator)
{
    enum accumulator_kind kind = grouping->accumulators[accumulator].kind;
    union state *state = &group->states[accumulator];
    if (chooses_one(kind)) {
        state->chosen = doc_copy(&grouping->values, read_value(in));
    } else if (keeps_list(kind)) {
        for (uint64_t left = reader_varint(in); left != 0 && doc_poll_at(grouping->context, left); left--)
            accumulate(grouping, kind, state, read_value(in));
    } else {
        struct bytes stored = reader_bytes(in, sizeof *state);
        ASSERT(stored.p != NULL);
        memcpy(state, stored.p, sizeof *state);
    }
}

static void spill_groups(struct grouping *grouping)
{
    struct doc_context *context = grouping->context;
    for (const struct group *group = grouping->newest; group != NULL && doc_poll(context); group = group->older) {
        begin_entry(grouping, ENTRY_STATES, group->id);
        for (size_t i = 0; i < grouping->accumulator_count; i++)
            put_state(grouping, grouping->accumulators[i].kind, &group->states[i]);
        spool_add(context, grouping->spool, group->key, buf_view(&grouping->entry));
    }
    buf_deinit(&grouping->entry);
    forget_groups(grouping);
    grouping->has_spilled = true;
}

/* Groups that compaction halves stay, so that the work of compacting is paid for by what it frees. */
static void make_room(struct grouping *grouping)
{
    size_t before = bytes_held(grouping);
    if (!spool_count_beside(grouping->spool, before)) return;
    compact(grouping);
    if (bytes_held(grouping) > before / 2) spill_groups(grouping);
}

void grouping_add(struct grouping *grouping, struct bson document)
{
    struct doc_context *context = grouping->context;
    if (!doc_ok(context)) return;
    struct arena_mark mark = arena_mark(&context->arena);
    struct bson id = bson_or_null(expression_run(context, grouping->id_expression, document, NULL));
    pause_after(grouping, id.data);
    struct bytes key = doc_key(context, id);
    pause_after(grouping, key);
    struct group *group = grouping->has_spilled ? NULL : group_of(grouping, id, key);
    if (group == NULL) begin_entry(grouping, ENTRY_VALUES, id);
    for (size_t i = 0; i < grouping->accumulator_count && doc_poll(context); i++) {
        const struct accumulator *accumulator = &grouping->accumulators[i];
        struct bson value = accumulator->kind >= KIND_CHOICE
                                ? choice_entry(context, kind_names[accumulator->kind], accumulator->expression,
                                               document)
                                : expression_run(context, accumulator->expression, document, NULL);
        if (group != NULL) take(grouping, group, i, value);
        else put_value(&grouping->entry, value);
        if (grouping->entry.n > DOC_MEMORY_BYTES_MAX)
            doc_fail(context, DOC_MEMORY_EXCEEDED, "one document gives $group more than %d MiB",
                     DOC_MEMORY_BYTES_MAX >> 20);
    }
    if (group == NULL) spool_add(context, grouping->spool, key, buf_view(&grouping->entry));
    else if (doc_ok(context)) make_room(grouping);
    arena_release(&context->arena, mark);
}

/* ---- results ---- */

static struct bson result_of(struct doc_context *context, enum accumulator_kind kind, const union state *state)
{
    if (keeps_list(kind)) return expression_accumulate(context, kind_names[kind], state->values);
    if (chooses_one(kind)) return bson_or_null(state->chosen);
    if (kind == KIND_COUNT) return doc_integer(context, state->count);
    if (kind == KIND_SUM || kind == KIND_AVERAGE) return running_sum_result(context, &state->sum, kind == KIND_AVERAGE);
    return running_deviation_result(context, &state->deviation, kind == KIND_SAMPLE_DEVIATION);
}

static bool visit_group(struct grouping *grouping, const struct group *group,
                        bool (*visit)(void *ctx, struct bson document), void *ctx)
{
    struct doc_context *context = grouping->context;
    struct arena_mark mark = arena_mark(&context->arena);
    struct doc_builder result = doc_begin(context, BSON_DOCUMENT);
    doc_put(&result, "_id", group->id);
    for (size_t i = 0; i < grouping->accumulator_count && doc_poll(context); i++)
        doc_put(&result, grouping->accumulators[i].field,
                result_of(context, grouping->accumulators[i].kind, &group->states[i]));
    bool going = doc_ok(context) && visit(ctx, doc_end(&result));
    arena_release(&context->arena, mark);
    return going;
}

static void visit_held(struct grouping *grouping, bool (*visit)(void *ctx, struct bson document), void *ctx)
{
    struct doc_list sorted = {0}; /* each entry's data points at its group */
    for (const struct group *group = grouping->newest; group != NULL && doc_poll(grouping->context);
         group = group->older)
        doc_list_add(&grouping->fixed, &sorted, (struct bson){BSON_MISSING, bytes_of(group, 0)})->key = group->key;
    doc_list_sort(&sorted);
    for (size_t i = 0; i < sorted.count && doc_poll(grouping->context); i++)
        if (!visit_group(grouping, (const void *)sorted.entries[i].value.data.p, visit, ctx)) return;
}

/* Reads the entries of the next group, which is then the only one. */
static bool load_group(struct grouping *grouping)
{
    struct doc_context *context = grouping->context;
    struct group *group = NULL;
    forget_groups(grouping);
    for (struct spool_entry entry; spool_peek(context, grouping->spool, &entry); spool_pass(grouping->spool)) {
        if (group != NULL && !bytes_equal(entry.key, group->key)) break;
        struct reader in = reader_of(entry.value);
        enum entry_kind kind = (enum entry_kind)reader_u8(&in);
        struct bson id = read_value(&in);
        ASSERT(group == NULL || kind == ENTRY_VALUES);
        if (group == NULL) group = group_new(grouping, id, entry.key);
        for (size_t i = 0; i < grouping->accumulator_count && doc_ok(context); i++) {
            if (kind == ENTRY_STATES) read_state(grouping, &in, group, i);
            else take(grouping, group, i, read_value(&in));
        }
    }
    return group != NULL && doc_ok(context);
}

void grouping_finish(struct grouping *grouping, bool (*visit)(void *ctx, struct bson document), void *ctx)
{
    if (!grouping->has_spilled) visit_held(grouping, visit, ctx);
    while (grouping->has_spilled && load_group(grouping) && visit_group(grouping, grouping->newest, visit, ctx))
        continue;
    map_deinit(&grouping->by_hash);
    arena_deinit(&grouping->fixed.arena);
    arena_deinit(&grouping->values.arena);
    buf_deinit(&grouping->entry);
    spool_free(grouping->spool);
    mem_free(grouping->accumulators);
    mem_free(grouping);
}
