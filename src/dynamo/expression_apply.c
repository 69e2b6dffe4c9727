/* expression_apply.c - evaluates conditions, projections and updates on an item.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "dynamo/expression.h"

/* ---- paths ---- */

static bool step_fits(const struct path_step *step, const struct attribute *parent)
{
    return parent->type == (step->name.p != NULL ? ATTRIBUTE_MAP : ATTRIBUTE_LIST);
}

/* Whether the step leads to a child. If not, *out_position is where a new one goes: a list grows at its end. */
static bool locate(const struct path_step *step, const struct attribute *parent, size_t *out_position)
{
    if (step->name.p != NULL) return attribute_locate(parent, step->name, out_position);
    *out_position = MIN(step->position, parent->count);
    return step->position < parent->count;
}

static const struct attribute *follow_step(const struct path_step *step, const struct attribute *parent)
{
    size_t position;
    return parent != NULL && step_fits(step, parent) && locate(step, parent, &position) ? &parent->children[position]
                                                                                        : NULL;
}

static const struct attribute *follow(const struct item_path *path, size_t steps, const struct attribute *item)
{
    for (size_t i = 0; i < steps; i++) item = follow_step(&path->steps[i], item);
    return item;
}

const struct attribute *item_follow(const struct item_path *path, const struct attribute *item)
{
    return follow(path, path->count, item);
}

/* ---- conditions ---- */

/* Room for what size() gives. */
struct computed {
    struct attribute number;
    char digits[24];
};

/* NULL: it has no value for this item. */
static const struct attribute *operand_value(const struct item_term *operand, const struct attribute *item,
                                             struct computed *room)
{
    if (operand->kind == TERM_VALUE) return &operand->value;
    if (operand->kind == TERM_PATH) return item_follow(&operand->path, item);
    const struct attribute *of = operand_value(&operand->arguments[0], item, room);
    if (of == NULL || of->type == ATTRIBUTE_NUMBER || of->type >= ATTRIBUTE_BOOL) return NULL;
    size_t size = of->type == ATTRIBUTE_STRING   ? utf8_length(of->text)
                  : of->type == ATTRIBUTE_BINARY ? of->text.n
                                                 : of->count;
    room->number = (struct attribute){.type = ATTRIBUTE_NUMBER,
                                      .text = bytes_of(room->digits, u64_to_text(size, room->digits))};
    return &room->number;
}

static bool are_strings_or_binaries(const struct attribute *a, const struct attribute *b)
{
    return a->type == b->type && (a->type == ATTRIBUTE_STRING || a->type == ATTRIBUTE_BINARY);
}

static bool contains(const struct attribute *whole, const struct attribute *part)
{
    if (attribute_is_set(whole)) return attribute_set_has(whole, part);
    if (are_strings_or_binaries(whole, part))
        return memmem(whole->text.p, whole->text.n, part->text.p, part->text.n) != NULL;
    for (size_t i = 0; whole->type == ATTRIBUTE_LIST && i < whole->count; i++)
        if (attribute_equal(&whole->children[i], part)) return true;
    return false;
}

/* Compares with the term's argument at that position. */
static bool relates(enum term_kind kind, const struct attribute *a, const struct item_term *argument,
                    const struct attribute *item)
{
    struct computed room;
    const struct attribute *b = operand_value(argument, item, &room);
    if (a == NULL || b == NULL) return false;
    bool ordered = a->type == b->type && attribute_is_scalar(a);
    switch (kind) {
    case TERM_LESS: return ordered && attribute_compare(a, b) < 0;
    case TERM_LESS_OR_EQUAL: return ordered && attribute_compare(a, b) <= 0;
    case TERM_GREATER: return ordered && attribute_compare(a, b) > 0;
    case TERM_GREATER_OR_EQUAL: return ordered && attribute_compare(a, b) >= 0;
    case TERM_BEGINS_WITH:
        return are_strings_or_binaries(a, b) && bytes_equal(bytes_of(a->text.p, MIN(a->text.n, b->text.n)), b->text);
    case TERM_CONTAINS: return contains(a, b);
    case TERM_NOT_CONTAINS: return !contains(a, b);
    case TERM_HAS_TYPE: return text_is(b->text, attribute_type_names[a->type]);
    default: return attribute_equal(a, b);
    }
}

bool condition_holds(const struct item_term *condition, const struct attribute *item)
{
    const struct item_term *arguments = condition->arguments;
    if (condition->kind == TERM_NOT) return !condition_holds(arguments, item);
    if (condition->kind == TERM_AND || condition->kind == TERM_OR) {
        bool deciding = condition->kind == TERM_OR;
        for (size_t i = 0; i < condition->count; i++)
            if (condition_holds(&arguments[i], item) == deciding) return deciding;
        return !deciding;
    }
    struct computed room;
    const struct attribute *first = operand_value(arguments, item, &room);
    switch (condition->kind) {
    case TERM_EXISTS: return first != NULL;
    case TERM_NOT_EXISTS: return first == NULL;
    case TERM_NOT_EQUAL: return !relates(TERM_EQUAL, first, &arguments[1], item);
    case TERM_BETWEEN:
        return relates(TERM_GREATER_OR_EQUAL, first, &arguments[1], item) &&
               relates(TERM_LESS_OR_EQUAL, first, &arguments[2], item);
    case TERM_IN:
        for (size_t i = 1; i < condition->count; i++)
            if (relates(TERM_EQUAL, first, &arguments[i], item)) return true;
        return false;
    default: return relates(condition->kind, first, &arguments[1], item);
    }
}

bool condition_names(const struct item_term *condition, struct bytes name)
{
    if (condition->kind == TERM_PATH) return bytes_equal(condition->path.steps[0].name, name);
    for (size_t i = 0; i < condition->count; i++)
        if (condition_names(&condition->arguments[i], name)) return true;
    return false;
}

struct item_term condition_with_path_first(struct arena *arena, const struct item_term *condition)
{
    if (condition->kind > TERM_GREATER_OR_EQUAL || condition->arguments[0].kind != TERM_VALUE) return *condition;
    struct item_term turned = {.kind = condition->kind};
    if (condition->kind >= TERM_LESS)
        turned.kind = condition->kind >= TERM_GREATER ? condition->kind - (TERM_GREATER - TERM_LESS)
                                                      : condition->kind + (TERM_GREATER - TERM_LESS);
    expression_add_argument(arena, &turned, &condition->arguments[1]);
    expression_add_argument(arena, &turned, &condition->arguments[0]);
    return turned;
}

/* ---- projections ---- */

static bool same_step(const struct path_step *a, const struct path_step *b)
{
    return a->position == b->position && bytes_equal(a->name, b->name);
}

/* The paths agree in their first `depth` steps, which lead to `from`. Returns false if they select nothing of it. */
static bool project(struct arena *arena, const struct item_action *paths, size_t count, size_t depth,
                    const struct attribute *from, struct attribute *out)
{
    *out = *from;
    if (count > 0 && paths[0].path.count == depth) return true;
    *out = (struct attribute){.name = from->name, .type = from->type};
    for (size_t first = 0, end; first < count; first = end) {
        const struct path_step *step = &paths[first].path.steps[depth];
        const struct attribute *child = follow_step(step, from);
        struct attribute part;
        for (end = first + 1; end < count && same_step(step, &paths[end].path.steps[depth]);) end++;
        if (child != NULL && project(arena, paths + first, end - first, depth + 1, child, &part))
            attribute_insert(arena, out, out->count, part);
    }
    return out->count > 0;
}

struct attribute item_project(struct arena *arena, const struct item_actions *paths, const struct attribute *item)
{
    struct attribute projected;
    project(arena, paths->list, paths->count, 0, item, &projected);
    return projected;
}

/* ---- updates ---- */

static bool fail_type(struct sql_context *context)
{
    return dynamo_invalid(context->error,
                          "Type mismatch: an operand in the update expression has an incorrect data type");
}

static bool fail_size(struct sql_context *context)
{
    return dynamo_invalid(context->error, "Item size to update has exceeded the maximum allowed size of 400 KiB");
}

static bool make_room(struct sql_context *context, enum attribute_type type, size_t count, struct attribute *out)
{
    if (count > ITEM_BYTES_MAX) return fail_size(context);
    if (!arena_check(context->arena, count * sizeof *out, context->error)) return false;
    *out = (struct attribute){.type = type, .children = arena_alloc(context->arena, count * sizeof *out)};
    return true;
}

static bool append_lists(struct sql_context *context, const struct attribute *a, const struct attribute *b,
                         struct attribute *out)
{
    if (a->type != ATTRIBUTE_LIST || b->type != ATTRIBUTE_LIST) return fail_type(context);
    if (!make_room(context, ATTRIBUTE_LIST, (size_t)a->count + b->count, out)) return false;
    for (size_t i = 0; i < a->count; i++) out->children[out->count++] = a->children[i];
    for (size_t i = 0; i < b->count; i++) out->children[out->count++] = b->children[i];
    return true;
}

static bool combine_sets(struct sql_context *context, const struct attribute *a, const struct attribute *b,
                         bool subtract, struct attribute *out)
{
    if (!make_room(context, a->type, (size_t)a->count + b->count, out)) return false;
    for (size_t i = 0, k = 0; i < a->count || k < b->count;) {
        int order = i == a->count ? 1 : k == b->count ? -1 : attribute_compare(&a->children[i], &b->children[k]);
        if (order < 0 || !subtract) out->children[out->count++] = order < 0 ? a->children[i] : b->children[k];
        i += order <= 0;
        k += order >= 0;
    }
    return true;
}

static bool evaluate(struct sql_context *context, const struct item_term *term, const struct attribute *item,
                     struct attribute *out)
{
    if (term->kind == TERM_VALUE) {
        *out = term->value;
        return true;
    }
    if (term->kind == TERM_PATH || term->kind == TERM_IF_NOT_EXISTS) {
        const struct item_path *path = term->kind == TERM_PATH ? &term->path : &term->arguments[0].path;
        const struct attribute *found = item_follow(path, item);
        if (found == NULL && term->kind == TERM_IF_NOT_EXISTS) return evaluate(context, &term->arguments[1], item, out);
        if (found == NULL)
            return dynamo_invalid(context->error,
                                  "The provided expression refers to an attribute that does not exist in the item");
        *out = *found;
        return true;
    }
    struct attribute a, b;
    if (!evaluate(context, &term->arguments[0], item, &a) || !evaluate(context, &term->arguments[1], item, &b))
        return false;
    if (term->kind == TERM_LIST_APPEND) return append_lists(context, &a, &b, out);
    if (a.type != ATTRIBUTE_NUMBER || b.type != ATTRIBUTE_NUMBER) return fail_type(context);
    return attribute_add_numbers(context, &a, &b, term->kind == TERM_MINUS, out);
}

enum effect_kind { EFFECT_NONE, EFFECT_PUT, EFFECT_REMOVE };

struct effect {
    enum effect_kind kind;
    struct attribute value;
};

static bool work_out(struct sql_context *context, const struct item_action *action, const struct attribute *item,
                     struct effect *out)
{
    const struct path_step *last = &action->path.steps[action->path.count - 1];
    const struct attribute *parent = follow(&action->path, action->path.count - 1, item);
    const struct attribute *old = follow_step(last, parent), *operand = &action->operand.value;
    if (parent == NULL || !step_fits(last, parent))
        return dynamo_invalid(context->error,
                              "The document path provided in the update expression is invalid for update");
    *out = (struct effect){EFFECT_PUT, *operand};
    if (action->kind == ACTION_SET) return evaluate(context, &action->operand, item, &out->value);
    if (old == NULL) {
        if (action->kind != ACTION_ADD) out->kind = EFFECT_NONE;
        return true;
    }
    if (action->kind == ACTION_REMOVE) {
        out->kind = EFFECT_REMOVE;
        return true;
    }
    if (old->type != operand->type) return fail_type(context);
    if (old->type == ATTRIBUTE_NUMBER) return attribute_add_numbers(context, old, operand, false, &out->value);
    if (old->type == ATTRIBUTE_LIST) return append_lists(context, old, operand, &out->value);
    if (!combine_sets(context, old, operand, action->kind == ACTION_DELETE, &out->value)) return false;
    if (out->value.count == 0) out->kind = EFFECT_REMOVE;
    return true;
}

static void apply(struct arena *arena, const struct item_path *path, const struct effect *effect,
                  struct attribute *parent)
{
    size_t position;
    for (size_t i = 0; i + 1 < path->count; i++) {
        locate(&path->steps[i], parent, &position);
        attribute_own_children(arena, parent);
        parent = &parent->children[position];
    }
    const struct path_step *last = &path->steps[path->count - 1];
    struct attribute value = effect->value;
    value.name = last->name;
    if (!locate(last, parent, &position)) {
        attribute_insert(arena, parent, position, value);
    } else if (effect->kind == EFFECT_REMOVE) {
        attribute_remove(arena, parent, position);
    } else {
        attribute_own_children(arena, parent);
        parent->children[position] = value;
    }
}

/* Every action reads the old item. Removals come last and from the back, so that positions in lists keep their meaning. */
bool item_update(struct sql_context *context, const struct item_actions *update, const struct attribute *item,
                 struct attribute *out)
{
    struct effect *effects = ARENA_ARRAY(context->arena, struct effect, update->count);
    size_t put_bytes = 0;
    *out = *item;
    out->capacity = 0;
    for (size_t i = 0; i < update->count; i++) {
        if (!work_out(context, &update->list[i], item, &effects[i])) return false;
        if (effects[i].kind != EFFECT_PUT) continue;
        put_bytes += attribute_size(&effects[i].value);
        if (put_bytes > ITEM_BYTES_MAX) return fail_size(context);
        apply(context->arena, &update->list[i].path, &effects[i], out);
    }
    for (size_t i = update->count; i-- > 0;)
        if (effects[i].kind == EFFECT_REMOVE) apply(context->arena, &update->list[i].path, &effects[i], out);
    return item_check_limits(out, context->error);
}
