/* update.c - replacements, update operators and upserts.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "document/language/language.h"
#include "document/language/oplog_diff.h"
#include "document/value/collation.h"
#include "document/value/field_changes.h"

#define OPERATORS \
    "$set $setOnInsert $unset $inc $mul $min $max $currentDate $rename $push $addToSet $pop $pull $pullAll $bit"

struct change {
    const char *operation, *path;
    struct bson operand;
    const struct filter *condition; /* of $pull and $pullAll */
    struct bytes matched_array;     /* the path before "$"; empty if it has none */
};

struct array_filter {
    struct bytes name;
    const struct filter *filter;
    bool used;
};

struct update {
    struct bson source;
    struct change *changes; /* NULL for a replacement or a pipeline */
    size_t change_count;
    /* Sorted by path, as MongoDB applies them. An entry's position is that of its change, or, for the target of a $rename, that plus
     * change_count. */
    struct doc_list order;
    bool renames; /* one of the changes is a $rename */
    struct array_filter *array_filters;
    size_t array_filter_count;
};

static bool is(const struct change *change, const char *operations)
{
    return doc_name_in(change->operation, operations);
}

/* ---- parsing ---- */

/* For a part such as "$[name]". */
static struct array_filter *find_array_filter(const struct update *update, struct bytes part)
{
    if (part.n < 4 || memcmp(part.p, "$[", 2) != 0 || part.p[part.n - 1] != ']') return NULL;
    for (size_t i = 0; i < update->array_filter_count; i++)
        if (bytes_equal(update->array_filters[i].name, bytes_of(part.p + 2, part.n - 3)))
            return &update->array_filters[i];
    return NULL;
}

/* "$", "$[]" or "$[name]". Any other part is the name of a field, also if it begins with a dollar. */
static bool is_positional(struct bytes part)
{
    return bytes_equal(part, BYTES_LIT("$")) ||
           (part.n >= 3 && memcmp(part.p, "$[", 2) == 0 && part.p[part.n - 1] == ']');
}

static void check_update_path(struct doc_context *context, const struct update *update, struct change *change)
{
    const char *path = change->path;
    size_t depth = 0;
    for (const char *rest = path; rest != NULL && doc_ok(context); rest = doc_path_tail(rest)) {
        struct bytes part = doc_path_head(rest);
        struct array_filter *filter = find_array_filter(update, part);
        bool lacks_filter = part.n > 3 && filter == NULL;
        if (filter != NULL) filter->used = true;
        if (part.n == 0 || ++depth > BSON_DEPTH_MAX || (is_positional(part) && (lacks_filter || rest == path)))
            doc_fail(context, DOC_BAD_VALUE, "The update path '%s' is not valid, or lacks its array filter", path);
        if (!bytes_equal(part, BYTES_LIT("$")) || rest == path) continue;
        if (change->matched_array.n != 0)
            doc_fail(context, DOC_BAD_VALUE, "Too many positional (i.e. '$') elements found in path '%s'", path);
        change->matched_array = bytes_of(path, (size_t)(rest - path) - 1);
    }
}

static void check_operand(struct doc_context *context, struct change *change)
{
    struct bson operand = change->operand;
    if (is(change, "$inc $mul") && !bson_is_number(operand)) {
        doc_fail(context, DOC_TYPE_MISMATCH, "Cannot apply %s with a non-numeric argument", change->operation);
    } else if (is(change, "$pop") && bson_number(operand) != 1 && bson_number(operand) != -1) {
        doc_fail(context, DOC_FAILED_TO_PARSE, "$pop expects 1 or -1");
    } else if (is(change, "$bit")) {
        doc_check_fields(context, operand, "$bit", "and or xor");
        for (struct bson_field field = bson_fields(operand); bson_next(&field);)
            if (!bson_is_integer(field.value)) doc_fail(context, DOC_BAD_VALUE, "$bit needs integers");
    } else if (is(change, "$pull")) {
        change->condition = filter_parse_element(context, operand);
    } else if (is(change, "$pullAll") && doc_expect(context, operand, BSON_ARRAY, "$pullAll")) {
        struct filter *among = filter_parse(context, BSON_NONE);
        filter_add_among(context, among, NULL, operand);
        change->condition = among;
    } else if (is(change, "$rename") && doc_expect(context, operand, BSON_STRING, "the target of $rename")) {
        doc_check_path(context, change->path);
        doc_check_path(context, bson_text(operand));
    } else if (is(change, "$currentDate") && operand.type != BSON_BOOL &&
               !doc_name_in(bson_text(bson_get(operand, "$type")), "date timestamp")) {
        doc_fail(context, DOC_BAD_VALUE, "$currentDate expects true, or a $type of 'date' or 'timestamp'");
    } else if (is(change, "$push $addToSet") &&
               (*bson_first(operand).name == '$' || bson_get(operand, "$each").type != BSON_MISSING)) {
        doc_check_fields(context, operand, change->operation,
                         is(change, "$push") ? "$each $position $slice $sort" : "$each");
        doc_expect(context, bson_get(operand, "$each"), BSON_ARRAY, "$each");
    }
}

/* With a zero byte after each part, a path sorts directly before the paths that it contains. */
static struct bytes path_key(struct doc_context *context, const char *path)
{
    char *key = arena_strdup(&context->arena, path);
    for (char *dot = strchr(key, '.'); dot != NULL; dot = strchr(dot + 1, '.')) *dot = 0;
    return bytes_of(key, strlen(path) + 1);
}

/* Returns the first part of a path that is, or contains, another; NULL if there is none. */
static const char *order_changes(struct doc_context *context, struct update *update)
{
    struct doc_list *order = &update->order;
    for (size_t i = 0; i < update->change_count; i++)
        doc_list_add(context, order, BSON_NONE)->key = path_key(context, update->changes[i].path);
    size_t *renames = ARENA_ARRAY(&context->arena, size_t, update->change_count);
    for (size_t i = 0; i < update->change_count; i++) {
        if (!is(&update->changes[i], "$rename")) continue;
        update->renames = true;
        renames[order->count - update->change_count] = i;
        doc_list_add(context, order, BSON_NONE)->key = path_key(context, bson_text(update->changes[i].operand));
    }
    doc_list_sort(order);
    for (size_t i = 0; i < order->count; i++) {
        size_t *position = &order->entries[i].position;
        if (*position >= update->change_count)
            *position = update->change_count + renames[*position - update->change_count];
    }
    for (size_t i = 1; i < order->count; i++) {
        struct bytes outer = order->entries[i - 1].key, inner = order->entries[i].key;
        if (inner.n >= outer.n && memcmp(inner.p, outer.p, outer.n) == 0) return (const char *)outer.p;
    }
    return NULL;
}

static bool names_only(const struct filter *filter, struct bytes name)
{
    if (filter->kind > FILTER_NOR) return filter->path != NULL && bytes_equal(doc_path_head(filter->path), name);
    for (const struct filter *child = filter->children; child != NULL; child = child->next)
        if (!names_only(child, name)) return false;
    return true;
}

/* A filter, or a part of one, that had no effect would leave the update changing more elements than were meant. */
static void check_array_filters(struct doc_context *context, const struct update *update)
{
    for (size_t i = 0; i < update->array_filter_count && doc_poll(context); i++) {
        const struct array_filter *filter = &update->array_filters[i];
        const char *name = arena_string(&context->arena, filter->name);
        if (!filter->used)
            doc_fail(context, DOC_FAILED_TO_PARSE, "The array filter for '%s' is not used, or is given twice", name);
        if (!names_only(filter->filter, filter->name))
            doc_fail(context, DOC_FAILED_TO_PARSE,
                     "Each condition in the array filter for '%s' must begin with that name", name);
    }
}

static void parse_array_filters(struct doc_context *context, struct update *update, struct bson filters)
{
    if (!bson_is_nullish(filters)) doc_expect(context, filters, BSON_ARRAY, "arrayFilters");
    if (bson_count(filters) > PATHS_MAX) {
        doc_fail(context, DOC_BAD_VALUE, "an update has at most %d array filters", PATHS_MAX);
        return;
    }
    update->array_filters = ARENA_ARRAY(&context->arena, struct array_filter, bson_count(filters));
    for (struct bson_field field = bson_fields(filters); bson_next(&field) && doc_poll(context);) {
        struct bson_field first = bson_first(field.value);
        while (*first.name == '$') first = bson_first(bson_first(first.value).value); /* inside $and or $or */
        update->array_filters[update->array_filter_count++] = (struct array_filter){doc_path_head(first.name),
                                                                                    filter_parse(context, field.value)};
    }
}

bool update_is_replacement(const struct update *update)
{
    return update->source.type == BSON_DOCUMENT && *bson_first(update->source).name != '$';
}

static void parse_operators(struct doc_context *context, struct update *update)
{
    for (struct bson_field group = bson_fields(update->source); bson_next(&group);) {
        if (!doc_name_in(group.name, OPERATORS))
            doc_fail(context, DOC_FAILED_TO_PARSE, "Unknown or unsupported modifier: %s", group.name);
        doc_expect(context, group.value, BSON_DOCUMENT, group.name);
        for (struct bson_field field = bson_fields(group.value); bson_next(&field) && doc_poll(context);) {
            update->changes = arena_grow(&context->arena, update->changes, update->change_count, sizeof(struct change));
            update->changes[update->change_count] = (struct change){group.name, field.name, field.value};
            if (update->change_count == PATHS_MAX)
                doc_fail(context, DOC_BAD_VALUE, "an update has at most %d paths", PATHS_MAX);
            check_update_path(context, update, &update->changes[update->change_count]);
            check_operand(context, &update->changes[update->change_count++]);
        }
    }
    const char *twice = order_changes(context, update);
    if (twice != NULL)
        doc_fail(context, DOC_CONFLICTING_UPDATE, "Updating two paths would create a conflict in '%s'", twice);
}

struct update *update_parse(struct doc_context *context, struct bson change, struct bson array_filters)
{
    struct update *update = ARENA_NEW(&context->arena, struct update);
    update->source = change;
    parse_array_filters(context, update, array_filters);
    if (change.type == BSON_ARRAY) {
        for (struct bson_field stage = bson_fields(change); bson_next(&stage);)
            doc_check_fields(context, stage.value, "an update pipeline",
                             "$set $addFields $unset $project $replaceRoot $replaceWith " OPLOG_UPDATE_STAGE);
        pipeline_check(context, change);
    } else if (update_is_replacement(update)) {
        for (struct bson_field field = bson_fields(change); bson_next(&field);)
            if (*field.name == '$' && !doc_name_in(field.name, "$ref $id $db"))
                doc_fail(context, DOC_DOLLAR_FIELD, "A replacement cannot have the field '%s'", field.name);
    } else if (doc_expect(context, change, BSON_DOCUMENT, "an update")) {
        parse_operators(context, update);
    }
    check_array_filters(context, update);
    return update;
}

/* ---- arrays ---- */

/* A negative number counts from the end. */
static size_t array_offset(struct doc_context *context, struct bson number, size_t count, const char *what)
{
    int64_t offset = 0;
    if (!bson_whole(number, &offset)) doc_fail(context, DOC_BAD_VALUE, "%s must be a whole number", what);
    return (size_t)(offset < 0 ? MAX(offset + (int64_t)count, 0) : MIN(offset, (int64_t)count));
}

/* Unlike the sort of a find, this compares an array as a whole, and a path enters one only by an index. */
static struct bytes element_key(struct doc_context *context, struct bson order, struct bson element)
{
    struct buf key = {0};
    for (struct bson_field field = bson_fields(order); bson_next(&field);) {
        size_t start = key.n;
        collation_put_key(
            context, &context->collation,
            element.type == BSON_DOCUMENT ? bson_or_null(doc_path_get(element, field.name)) : BSON_NULL_VALUE, &key);
        for (size_t i = start; bson_number(field.value) < 0 && i < key.n; i++) key.p[i] ^= 0xff;
    }
    struct bytes kept = bytes_of(arena_copy(&context->arena, key.p, key.n), key.n);
    buf_deinit(&key);
    return kept;
}

void sort_elements(struct doc_context *context, struct bson order, struct doc_list *elements)
{
    if (order.type == BSON_DOCUMENT) {
        if (!sort_check(context, order)) return;
        for (size_t i = 0; i < elements->count && doc_poll(context); i++)
            elements->entries[i].key = element_key(context, order, elements->entries[i].value);
        if (doc_ok(context)) doc_list_sort(elements);
        return;
    }
    sort_check(context, doc_of(context, "element", order));
    for (size_t i = 0; i < elements->count; i++) {
        struct bytes key = elements->entries[i].key = doc_key(context, elements->entries[i].value);
        for (size_t k = 0; bson_number(order) < 0 && k < key.n; k++) ((uint8_t *)key.p)[k] ^= 0xff;
    }
    doc_list_sort(elements);
}

static struct doc_list push(struct doc_context *context, struct bson operand, struct doc_list old)
{
    struct bson each = bson_get(operand, "$each"), position = bson_get(operand, "$position");
    struct bson order = bson_get(operand, "$sort"), slice = bson_get(operand, "$slice");
    if (each.type == BSON_MISSING) {
        doc_list_add(context, &old, operand);
        return old;
    }
    struct doc_list result = {0};
    size_t at = position.type != BSON_MISSING ? array_offset(context, position, old.count, "$position") : old.count;
    for (size_t i = 0; i < at; i++) doc_list_add(context, &result, old.entries[i].value);
    for (struct bson_field field = bson_fields(each); bson_next(&field) && doc_poll(context);)
        doc_list_add(context, &result, field.value);
    for (size_t i = at; i < old.count; i++) doc_list_add(context, &result, old.entries[i].value);
    if (order.type != BSON_MISSING) sort_elements(context, order, &result);
    if (slice.type == BSON_MISSING) return result;
    size_t cut = array_offset(context, slice, result.count, "$slice");
    if (bson_number(slice) >= 0) result.count = cut;
    else if (cut != 0) result = (struct doc_list){result.entries + cut, result.count - cut};
    return result;
}

static struct doc_list add_to_set(struct doc_context *context, struct bson operand, struct bson old)
{
    struct doc_list result = doc_list_of(context, old), present = doc_set_of(context, doc_list_of(context, old));
    struct doc_list added = doc_list_of(context, bson_get(operand, "$each"));
    if (bson_get(operand, "$each").type == BSON_MISSING) doc_list_add(context, &added, operand);
    struct bson *in_order = ARENA_ARRAY(&context->arena, struct bson, added.count);
    struct doc_list unique = doc_set_of(context, added);
    for (size_t i = 0; i < unique.count && doc_poll_at(context, i); i++)
        if (!doc_list_has(&present, unique.entries[i].key))
            in_order[unique.entries[i].position] = unique.entries[i].value;
    for (size_t i = 0; i < added.count; i++) doc_list_add(context, &result, in_order[i]);
    return result;
}

static struct bson change_array(struct doc_context *context, const struct change *change, struct bson old)
{
    if (old.type == BSON_MISSING && !is(change, "$push $addToSet")) return old;
    if (old.type != BSON_MISSING && old.type != BSON_ARRAY) {
        doc_fail(context, DOC_BAD_VALUE, "Cannot apply %s to the non-array field '%s'", change->operation,
                 change->path);
        return old;
    }
    if (is(change, "$addToSet")) return doc_array_of(context, add_to_set(context, change->operand, old));
    struct doc_list elements = doc_list_of(context, old);
    if (is(change, "$push")) return doc_array_of(context, push(context, change->operand, elements));
    for (size_t i = 0; i < elements.count; i++)
        if (change->condition != NULL ? filter_match(context, change->condition, elements.entries[i].value)
                                      : i == (bson_number(change->operand) < 0 ? 0 : elements.count - 1))
            elements.entries[i].value = BSON_NONE;
    return doc_array_of(context, elements);
}

/* ---- applying ---- */

static struct bson change_number(struct doc_context *context, const struct change *change, struct bson old)
{
    if (old.type == BSON_MISSING) old = doc_integer(context, 0);
    if (!bson_is_number(old))
        doc_fail(context, DOC_TYPE_MISMATCH, "Cannot apply %s to the field '%s' of non-numeric type %s",
                 change->operation, change->path, bson_type_name(old.type));
    struct bson result = doc_arithmetic(context, is(change, "$inc") ? '+' : '*', old, change->operand);
    if (result.type == BSON_DOUBLE && bson_is_integer(old) && bson_is_integer(change->operand))
        doc_fail(context, DOC_BAD_VALUE, "%s overflows the field '%s'", change->operation, change->path);
    return result;
}

static struct bson change_bits(struct doc_context *context, const struct change *change, struct bson old)
{
    if (old.type != BSON_MISSING && !bson_is_integer(old)) {
        doc_fail(context, DOC_BAD_VALUE, "Cannot apply $bit to the non-integer field '%s'", change->path);
        return old;
    }
    int64_t bits = (int64_t)bson_number(old);
    bool is_wide = old.type == BSON_INT64;
    for (struct bson_field field = bson_fields(change->operand); bson_next(&field);) {
        int64_t mask = (int64_t)bson_number(field.value);
        bits = field.name[0] == 'a' ? bits & mask : field.name[0] == 'o' ? bits | mask : bits ^ mask;
        is_wide |= field.value.type == BSON_INT64;
    }
    return is_wide ? doc_wide(context, BSON_INT64, bits) : doc_integer(context, bits);
}

static struct bson change_value(struct doc_context *context, const struct change *change, struct bson old)
{
    if (is(change, "$set $setOnInsert")) return change->operand;
    if (is(change, "$unset")) return BSON_NONE;
    if (is(change, "$inc $mul")) return change_number(context, change, old);
    if (is(change, "$bit")) return change_bits(context, change, old);
    if (is(change, "$min $max")) {
        int order = doc_compare(context, change->operand, old);
        return old.type == BSON_MISSING || (is(change, "$min") ? order < 0 : order > 0) ? change->operand : old;
    }
    if (!is(change, "$currentDate")) return change_array(context, change, old);
    if (strcmp(bson_text(bson_get(change->operand, "$type")), "timestamp") == 0)
        return doc_wide(context, BSON_TIMESTAMP,
                        (int64_t)(context->now_ms / 1000 << 32 | (context->now_ms % 1000 + 1)));
    return doc_wide(context, BSON_DATE, (int64_t)context->now_ms);
}

/* Paths with positional parts may turn out to meet. Null counts as missing, since another change may pad an array. */
static void check_untouched(struct doc_context *context, const struct change *change, struct bson value,
                            struct bson original)
{
    if (bson_is_nullish(value) && bson_is_nullish(original)) return;
    if (value.type != original.type || !bytes_equal(value.data, original.data))
        doc_fail(context, DOC_CONFLICTING_UPDATE, "Updating two paths would create a conflict in '%s'", change->path);
}

/* ---- walking the paths ----
 *
 * The sorted paths form a tree: those that begin alike are neighbours, and none contains another. One walk along that tree reads and
 * copies each subdocument once, however many of its fields change. Only each positional part takes a pass of its own over its array. */

/* One path of a change. A $rename has two. */
struct step {
    const struct change *change;
    struct bytes key; /* see path_key */
    bool is_target;   /* of a $rename */
    size_t position;  /* what the query's match gives to "$" */
};

/* Neighbours whose keys agree in the bytes before `at`. */
struct steps {
    const struct step *first, *end;
    size_t at;
};

/* Where a path has led. */
struct place {
    struct bson value;
    struct bson original; /* before the first change; array filters look at that */
    bool in_array;
    bool is_impossible; /* the path passes through a value that can't have such a field */
};

struct walk {
    struct doc_context *context;
    const struct update *update;
    struct bson (*visit)(struct walk *walk, const struct step *step, struct place place); /* returns the new value */
    struct step *steps;
    size_t step_count;
    struct bson *moved;          /* what each $rename has found, by the index of its change */
    struct doc_builder replaced; /* for update_replaced_paths */
};

static struct bson walk_steps(struct walk *walk, struct steps steps, struct place place);

static const char *next_part(struct steps steps) { return (const char *)steps.first->key.p + steps.at; }

/* Takes the first steps that have the same next part, and returns them with that part passed. */
static struct steps take_branch(struct steps *steps)
{
    const char *part = next_part(*steps);
    struct steps branch = {steps->first, NULL, steps->at + strlen(part) + 1};
    while (steps->first < steps->end && strcmp(next_part(*steps), part) == 0) steps->first++;
    branch.end = steps->first;
    return branch;
}

static bool begins_with_field(struct steps steps)
{
    return steps.first < steps.end && !is_positional(bytes_str(next_part(steps)));
}

/* Frees all that was allocated since the mark, but for a copy of the value. */
static struct bson keep_only(struct doc_context *context, struct arena_mark mark, struct bson value)
{
    if (!bson_is_container(value)) return value;
    void *held = mem_copy(value.data.p, value.data.n);
    arena_release(&context->arena, mark);
    value = doc_copy(context, (struct bson){value.type, bytes_of(held, value.data.n)});
    mem_free(held);
    return value;
}

/* Takes the steps up to the next positional part. */
static struct bson walk_fields(struct walk *walk, struct steps *steps, struct place place)
{
    size_t count = 0;
    for (struct steps rest = *steps; begins_with_field(rest); take_branch(&rest)) count++;
    struct field_change *fields = mem_zalloc(2 * count * sizeof *fields), *originals = fields + count;
    struct steps rest = *steps;
    for (size_t i = 0; i < count; i++, take_branch(&rest)) fields[i].name = originals[i].name = next_part(rest);
    field_changes_read(place.value, fields, count);
    if (place.original.data.p == place.value.data.p) originals = fields;
    else field_changes_read(place.original, originals, count);
    for (size_t i = 0; i < count && doc_poll(walk->context); i++) {
        uint64_t index;
        bool is_array = place.value.type == BSON_ARRAY;
        bool can_have = place.value.type == BSON_MISSING || place.value.type == BSON_DOCUMENT ||
                        (is_array && bytes_to_u64(bytes_str(fields[i].name), &index));
        struct place inner = {fields[i].old, originals[i].old, place.in_array || is_array,
                              place.is_impossible || !can_have};
        fields[i].value = walk_steps(walk, take_branch(steps), inner);
    }
    if (doc_ok(walk->context)) place.value = field_changes_apply(walk->context, place.value, fields, count);
    mem_free(fields);
    return place.value;
}

/* Takes the steps of one positional part. */
static struct bson walk_elements(struct walk *walk, struct steps *steps, struct place place)
{
    struct doc_context *context = walk->context;
    const char *part = next_part(*steps);
    struct steps branch = take_branch(steps);
    bool is_matched = strcmp(part, "$") == 0;
    size_t position = branch.first->position;
    if (is_matched && position == 0)
        doc_fail(context, DOC_BAD_VALUE, "The positional operator did not find the match needed from the query.");
    if (place.value.type != BSON_ARRAY)
        doc_fail(context, DOC_BAD_VALUE, "The path '%s' must lead through an array", branch.first->change->path);
    const struct array_filter *filter = find_array_filter(walk->update, bytes_str(part));
    const char *name = filter != NULL ? arena_string(&context->arena, filter->name) : "";
    struct doc_builder array = doc_begin(context, BSON_ARRAY);
    struct bson_field originals = bson_fields(place.original);
    for (struct bson_field element = bson_fields(place.value); bson_next(&element) && doc_poll(context);) {
        struct bson value = element.value, old = bson_next(&originals) ? originals.value : BSON_NONE;
        if (is_matched ? array.count + 1 == position
                       : filter == NULL || filter_match(context, filter->filter, doc_of(context, name, old)))
            value = walk_steps(walk, branch, (struct place){value, old, .in_array = true});
        doc_put(&array, "", bson_or_null(value));
    }
    return doc_end(&array);
}

static struct bson walk_steps(struct walk *walk, struct steps steps, struct place place)
{
    if (steps.first < steps.end && steps.first->key.n == steps.at) return walk->visit(walk, steps.first, place);
    struct arena_mark mark = arena_mark(&walk->context->arena);
    while (steps.first < steps.end && doc_ok(walk->context)) {
        place.value = begins_with_field(steps) ? walk_fields(walk, &steps, place) : walk_elements(walk, &steps, place);
        if (steps.first < steps.end) place.value = keep_only(walk->context, mark, place.value);
    }
    return place.value;
}

static void choose_steps(struct walk *walk, bool (*is_wanted)(const struct step *step))
{
    const struct update *update = walk->update;
    walk->steps = ARENA_ARRAY(&walk->context->arena, struct step, update->order.count);
    walk->step_count = 0;
    for (size_t i = 0; i < update->order.count && doc_poll_at(walk->context, i); i++) {
        size_t position = update->order.entries[i].position;
        struct step step = {&update->changes[position % update->change_count], update->order.entries[i].key,
                            position >= update->change_count};
        if (is_wanted(&step)) walk->steps[walk->step_count++] = step;
    }
}

static struct bson walk_document(struct walk *walk, struct bson document)
{
    return walk_steps(walk, (struct steps){walk->steps, walk->steps + walk->step_count},
                      (struct place){document, document});
}

/* An operator that leaves a missing field alone still fails on a path that could not exist. */
static void check_viable(struct doc_context *context, const struct change *change, struct place place, bool moves)
{
    if (moves && place.in_array)
        doc_fail(context, DOC_BAD_VALUE, "$rename of '%s' cannot reach into an array", change->path);
    if (place.is_impossible) doc_fail(context, DOC_PATH_NOT_VIABLE, "Cannot traverse the path '%s'", change->path);
}

static struct bson find_moved(struct walk *walk, const struct step *step, struct place place)
{
    check_viable(walk->context, step->change, place, place.value.type != BSON_MISSING);
    return walk->moved[step->change - walk->update->changes] = place.value;
}

static struct bson apply_step(struct walk *walk, const struct step *step, struct place place)
{
    const struct change *change = step->change;
    if (walk->moved != NULL && is(change, "$rename")) {
        struct bson moved = walk->moved[change - walk->update->changes];
        if (moved.type == BSON_MISSING) return place.value;
        check_viable(walk->context, change, place, true);
        return step->is_target ? moved : BSON_NONE;
    }
    if (place.is_impossible && is(change, "$pop $pull $pullAll")) check_viable(walk->context, change, place, false);
    check_untouched(walk->context, change, place.value, place.original);
    return change_value(walk->context, change, place.value);
}

static bool is_source(const struct step *step) { return !step->is_target && is(step->change, "$rename"); }
static bool applies_to_new(const struct step *step) { return true; }
static bool applies_to_found(const struct step *step) { return !is(step->change, "$setOnInsert"); }

/* Checks the steps for a document that `filter` has found, and gives them their positions. */
static void fit_steps(struct walk *walk, const struct filter *filter, struct bson document)
{
    struct bytes array = {0};
    size_t position = 0;
    for (struct step *step = walk->steps; step < walk->steps + walk->step_count; step++) {
        const struct change *change = step->change;
        if (*change->path == '$')
            doc_fail(walk->context, DOC_DOLLAR_FIELD, "Only an insertion can set the top-level field '%s'",
                     change->path);
        if (change->matched_array.n == 0) continue;
        if (!bytes_equal(change->matched_array, array) && doc_poll(walk->context)) {
            array = change->matched_array;
            position = filter_position(walk->context, filter, document, array);
        }
        step->position = position;
    }
}

/* `filter` has found the document; NULL: it is inserted. */
static struct bson apply_changes(struct doc_context *context, const struct update *update, struct bson document,
                                 const struct filter *filter)
{
    struct arena_mark mark = arena_mark(&context->arena);
    struct walk walk = {context, update, find_moved};
    if (update->renames) {
        walk.moved = ARENA_ARRAY(&context->arena, struct bson, update->change_count);
        choose_steps(&walk, is_source);
        walk_document(&walk, document);
    }
    walk.visit = apply_step;
    choose_steps(&walk, filter != NULL ? applies_to_found : applies_to_new);
    if (filter != NULL) fit_steps(&walk, filter, document);
    return keep_only(context, mark, walk_document(&walk, document));
}

struct bson update_apply(struct doc_context *context, const struct update *update, const struct filter *filter,
                         struct bson document)
{
    struct bson id = bson_get(document, "_id"), result = update->source;
    bool keeps_id = true;
    if (update->source.type == BSON_ARRAY) {
        result = pipeline_apply(context, update->source, document);
    } else if (!update_is_replacement(update)) {
        result = apply_changes(context, update, document, filter);
        keeps_id = false;
    }
    if (keeps_id && bson_get(result, "_id").type == BSON_MISSING) return doc_path_set(context, result, "_id", id);
    if (id.type != BSON_MISSING && bson_compare(id, bson_get(result, "_id")) != 0)
        doc_fail(context, DOC_IMMUTABLE_FIELD, "Performing the update would modify the immutable field '_id'");
    return result;
}

/* A positional part names no field of the document. */
static bool may_replace(const struct step *step)
{
    for (const char *rest = step->change->path; rest != NULL; rest = doc_path_tail(rest))
        if (is_positional(doc_path_head(rest))) return false;
    return step->is_target || is(step->change, "$set $min $max");
}

static struct bson note_replaced(struct walk *walk, const struct step *step, struct place place)
{
    const char *path = step->is_target ? bson_text(step->change->operand) : step->change->path;
    if (place.value.type == BSON_DOCUMENT) doc_put(&walk->replaced, path, bson_bool(true));
    return place.value;
}

struct bson update_replaced_paths(struct doc_context *context, const struct update *update, struct bson document)
{
    struct walk walk = {context, update, note_replaced, .replaced = doc_begin(context, BSON_DOCUMENT)};
    choose_steps(&walk, may_replace);
    walk_document(&walk, document);
    return doc_end(&walk.replaced);
}

/* What an upsert takes from its query: a $set of each equality. */
struct seed {
    struct doc_context *context;
    struct update update;
    bool takes_only_id;
};

static void seed_equality(void *ctx, const struct filter *condition)
{
    struct seed *seed = ctx;
    struct update *update = &seed->update;
    if (condition->kind == FILTER_OR && condition->children != NULL && condition->children->next == NULL)
        filter_each_conjunct(condition->children, seed_equality, seed);
    struct bson value = condition->kind == FILTER_EQ ? condition->operand : BSON_NONE;
    if (condition->kind == FILTER_IN && condition->set.count == 1 && condition->children == NULL)
        value = condition->set.entries[0].value;
    if (value.type == BSON_MISSING ||
        (seed->takes_only_id && !bytes_equal(doc_path_head(condition->path), BYTES_LIT("_id"))) ||
        !doc_check_path(seed->context, condition->path))
        return;
    update->changes = arena_grow(&seed->context->arena, update->changes, update->change_count, sizeof(struct change));
    update->changes[update->change_count++] = (struct change){"$set", condition->path, value};
}

struct bson update_make_upsert(struct doc_context *context, const struct update *update, const struct filter *filter)
{
    struct seed seed = {context, .takes_only_id = update_is_replacement(update)};
    filter_each_conjunct(filter, seed_equality, &seed);
    const char *twice = order_changes(context, &seed.update);
    if (twice != NULL)
        doc_fail(context, DOC_NOT_SINGLE_VALUE, "cannot infer query fields to set, path '%s' is matched twice", twice);
    return update_apply(context, update, NULL, apply_changes(context, &seed.update, BSON_EMPTY, NULL));
}
