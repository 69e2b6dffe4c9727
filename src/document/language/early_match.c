/* early_match.c - see early_match.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/language/early_match.h"

/* ---- what a stage leaves alone ---- */

static bool is_in(const char *path, struct bytes field) { return bytes_equal(doc_path_head(path), field); }
static bool is_switch(struct bson value) { return bson_is_number(value) || value.type == BSON_BOOL; }

static bool project_keeps(struct doc_context *context, struct bson fields, struct bytes field)
{
    bool is_included = bytes_equal(field, BYTES_LIT("_id")), only_excludes = true;
    for (struct bson_field named = bson_fields(fields); bson_next(&named) && doc_poll(context);) {
        only_excludes = only_excludes && is_switch(named.value) && !bson_is_true(named.value);
        if (!is_in(named.name, field)) continue;
        if (doc_path_tail(named.name) != NULL || !is_switch(named.value) || !bson_is_true(named.value)) return false;
        is_included = true;
    }
    return is_included || only_excludes;
}

static bool unwind_keeps(struct bson operand, struct bytes field)
{
    const char *path = bson_text(operand.type == BSON_STRING ? operand : bson_get(operand, "path"));
    return *path == '$' && !is_in(path + 1, field) && !is_in(bson_text(bson_get(operand, "includeArrayIndex")), field);
}

static bool stage_keeps(struct doc_context *context, struct bson_field stage, const char *path)
{
    struct bytes field = doc_path_head(path);
    if (strcmp(stage.name, "$sort") == 0) return true;
    if (strcmp(stage.name, "$project") == 0) return project_keeps(context, stage.value, field);
    if (strcmp(stage.name, "$unwind") == 0) return unwind_keeps(stage.value, field);
    if (doc_name_in(stage.name, "$lookup $graphLookup")) return !is_in(bson_text(bson_get(stage.value, "as")), field);
    for (struct bson_field named = bson_fields(stage.value); bson_next(&named) && doc_poll(context);)
        if (is_in(stage.value.type == BSON_ARRAY ? bson_text(named.value) : named.name, field)) return false;
    return !is_in(bson_text(stage.value), field); /* $set and $unset */
}

/* ---- what a condition reads ---- */

struct passage {
    struct doc_context *context;
    struct bson_field stage;
    bool drops_documents; /* which an expression must not see, as it could fail on them */
};

static bool expression_passes(const struct passage *passage, struct bson expression)
{
    const char *text = bson_text(expression);
    if (is_in(text, BYTES_LIT("$$ROOT")) || is_in(text, BYTES_LIT("$$CURRENT"))) return false;
    if (text[0] == '$' && text[1] != '$') return stage_keeps(passage->context, passage->stage, text + 1);
    for (struct bson_field part = bson_fields(expression); bson_next(&part);)
        if (!doc_poll(passage->context) || doc_name_in(part.name, "$getField $meta $rand") ||
            !expression_passes(passage, part.value))
            return false;
    return true;
}

static bool condition_passes(const struct passage *passage, struct bson_field condition)
{
    if (!doc_poll(passage->context)) return false;
    if (condition.name[0] != '$') return stage_keeps(passage->context, passage->stage, condition.name);
    if (strcmp(condition.name, "$expr") == 0)
        return !passage->drops_documents && expression_passes(passage, condition.value);
    for (struct bson_field query = bson_fields(condition.value); bson_next(&query);)
        for (struct bson_field inner = bson_fields(query.value); bson_next(&inner);)
            if (!condition_passes(passage, inner)) return false;
    return doc_name_in(condition.name, "$and $or $nor");
}

/* ---- moving ---- */

/* A stage other than $match, and the conditions that are to come just before it. The last place has no stage. */
struct place {
    struct doc_list conditions;
    struct bson stage;
};

/* Whether the condition may move from this place to the one before it. */
static bool may_move(struct doc_context *context, const struct place *from, struct bson_field condition)
{
    struct bson_field stage = bson_first(from[-1].stage);
    struct passage passage = {context, stage, from->conditions.count != 0 || strcmp(stage.name, "$unwind") == 0};
    return doc_name_in(stage.name, "$sort $project $set $addFields $unset $unwind $lookup $graphLookup") &&
           condition_passes(&passage, condition);
}

/* Returns whether any has moved. */
static bool place_conditions(struct doc_context *context, struct place *first, struct place *own, struct bson query)
{
    bool has_moved = false;
    for (struct bson_field condition = bson_fields(query); bson_next(&condition) && doc_poll(context);) {
        if (strcmp(condition.name, "$and") == 0) {
            for (struct bson_field inner = bson_fields(condition.value); bson_next(&inner);)
                has_moved |= place_conditions(context, first, own, inner.value);
            continue;
        }
        struct place *place = own;
        while (place > first && may_move(context, place, condition)) place--;
        doc_list_add(context, &place->conditions, doc_of(context, condition.name, condition.value));
        has_moved |= place != own;
    }
    return has_moved;
}

/* ---- a page: $sort, perhaps $skip, and $limit ---- */

static bool follows_at_once(const struct place *place, const char *name)
{
    return place->conditions.count == 0 && bson_get(place->stage, name).type != BSON_MISSING;
}

/* How many stages the page that begins here has; 0 if there is none. */
static size_t page_length(const struct place *place)
{
    if (bson_get(place->stage, "$sort").type == BSON_MISSING) return 0;
    size_t length = follows_at_once(place + 1, "$skip") ? 2 : 1;
    return follows_at_once(place + length, "$limit") ? length + 1 : 0;
}

/* The stage before it must give one document for each that it takes, with the same sort keys. */
static bool page_may_move(struct doc_context *context, const struct place *page)
{
    struct bson_field stage = bson_first(page[-1].stage);
    for (struct bson_field key = bson_fields(bson_get(page->stage, "$sort")); bson_next(&key);)
        if (key.name[0] == '$' || !bson_is_number(key.value) || !stage_keeps(context, stage, key.name)) return false;
    return page->conditions.count == 0 &&
           doc_name_in(stage.name, "$project $set $addFields $unset $lookup $graphLookup");
}

/* Returns whether any has moved. */
static bool move_pages(struct doc_context *context, struct place *first, const struct place *last)
{
    bool has_moved = false;
    for (struct place *place = first; place < last; place++) {
        size_t length = page_length(place);
        for (struct place *page = place; length != 0 && page > first && page_may_move(context, page); page--) {
            struct bson passed = page[-1].stage;
            for (struct place *own = page; own < page + length; own++) own[-1].stage = own->stage;
            page[length - 1].stage = passed;
            has_moved = true;
        }
    }
    return has_moved;
}

static bool has_late_selection(struct bson stages)
{
    struct bson_field stage = bson_first(stages);
    while (bson_next(&stage))
        if (doc_name_in(bson_first(stage.value).name, "$match $sort")) return true;
    return false;
}

struct bson pipeline_match_early(struct doc_context *context, struct bson stages)
{
    if (!doc_ok(context) || !has_late_selection(stages)) return stages;
    struct place *first = ARENA_ARRAY(&context->arena, struct place, bson_count(stages) + 1), *last = first;
    bool has_moved = false;
    for (struct bson_field stage = bson_fields(stages); bson_next(&stage);) {
        struct bson query = bson_get(stage.value, "$match");
        if (query.type == BSON_DOCUMENT) has_moved |= place_conditions(context, first, last, query);
        else last++->stage = stage.value;
    }
    has_moved |= move_pages(context, first, last);
    if (!has_moved) return stages;
    struct doc_builder moved = doc_begin(context, BSON_ARRAY);
    for (const struct place *place = first; place <= last; place++) {
        struct doc_list all = place->conditions;
        if (all.count != 0)
            doc_put(
                &moved, "",
                doc_of(context, "$match",
                       all.count == 1 ? all.entries[0].value : doc_of(context, "$and", doc_array_of(context, all))));
        doc_put(&moved, "", place->stage);
    }
    return doc_end(&moved);
}
