/* attribute.c - measures, compares and changes DynamoDB's values. attribute_json.c reads and writes them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "dynamo/attribute.h"

#include "base/status.h"

const char *const attribute_type_names[ATTRIBUTE_TYPE_COUNT + 1] = {"S", "N", "B",    "SS",   "NS", "BS",
                                                                    "L", "M", "BOOL", "NULL", NULL};

bool attribute_type_named(struct bytes name, enum attribute_type *out)
{
    for (enum attribute_type type = 0; type < ATTRIBUTE_TYPE_COUNT; type++) {
        if (!text_is(name, attribute_type_names[type])) continue;
        *out = type;
        return true;
    }
    return false;
}

static bool is_container(const struct attribute *a) { return a->type == ATTRIBUTE_LIST || a->type == ATTRIBUTE_MAP; }

/* ---- sizes ---- */

/* One byte for two significant digits, and one more. */
static size_t number_size(struct bytes text)
{
    size_t first = 0, end = text.n;
    while (first < end && text.p[first] <= '0') first++;
    while (end > first && text.p[end - 1] <= '0') end--;
    size_t digits = end - first - (memchr(text.p + first, '.', end - first) != NULL);
    return (digits + 1) / 2 + 1;
}

size_t attribute_size(const struct attribute *attribute)
{
    if (attribute->type == ATTRIBUTE_NUMBER) return number_size(attribute->text);
    if (attribute_is_scalar(attribute)) return attribute->text.n;
    if (!is_container(attribute) && !attribute_is_set(attribute)) return 1;
    size_t size = is_container(attribute) ? 3 + attribute->count : 0;
    for (size_t i = 0; i < attribute->count; i++)
        size += attribute->children[i].name.n + attribute_size(&attribute->children[i]);
    return size;
}

size_t item_size(const struct attribute *item) { return attribute_size(item) - 3 - item->count; }

static bool fits_levels(const struct attribute *attribute, int levels)
{
    if (!is_container(attribute)) return true;
    for (size_t i = 0; levels > 0 && i < attribute->count; i++)
        if (!fits_levels(&attribute->children[i], levels - 1)) return false;
    return levels > 0;
}

bool item_check_limits(const struct attribute *item, struct sql_error *err)
{
    if (!fits_levels(item, ITEM_NESTING_MAX))
        return dynamo_invalid(err, "Nesting Levels have exceeded supported limits: an item may be nested %d deep",
                              ITEM_NESTING_MAX);
    return item_size(item) <= ITEM_BYTES_MAX ||
           dynamo_invalid(err, "Item size has exceeded the maximum allowed size of 400 KiB");
}

bool attribute_check_name(struct bytes name, struct sql_error *err)
{
    if (name.n == 0) return dynamo_invalid(err, INVALID_VALUES "Attribute name is empty");
    return name.n <= ATTRIBUTE_NAME_BYTES_MAX ||
           dynamo_invalid(err, INVALID_VALUES "Attribute name is longer than %d bytes", ATTRIBUTE_NAME_BYTES_MAX);
}

/* ---- comparison ---- */

static size_t whole_length(struct bytes number)
{
    const uint8_t *point = memchr(number.p, '.', number.n);
    return point != NULL ? (size_t)(point - number.p) : number.n;
}

static int compare_numbers(struct bytes a, struct bytes b)
{
    bool negative = a.p[0] == '-';
    if (negative != (b.p[0] == '-')) return negative ? -1 : 1;
    size_t a_whole = whole_length(a), b_whole = whole_length(b);
    int order = a_whole != b_whole ? (a_whole > b_whole ? 1 : -1) : bytes_compare(a, b);
    return negative ? -order : order;
}

int attribute_compare(const struct attribute *a, const struct attribute *b)
{
    ASSERT(a->type == b->type && attribute_is_scalar(a));
    return a->type == ATTRIBUTE_NUMBER ? compare_numbers(a->text, b->text) : bytes_compare(a->text, b->text);
}

bool attribute_prefix_end(struct arena *arena, struct bytes prefix, struct bytes *out)
{
    while (prefix.n > 0 && prefix.p[prefix.n - 1] == 0xff) prefix.n--;
    if (prefix.n == 0) return false;
    uint8_t *end = arena_copy(arena, prefix.p, prefix.n);
    end[prefix.n - 1]++;
    *out = bytes_of(end, prefix.n);
    return true;
}

bool attribute_equal(const struct attribute *a, const struct attribute *b)
{
    if (a->type != b->type) return false;
    if (attribute_is_scalar(a)) return bytes_equal(a->text, b->text);
    if (a->type == ATTRIBUTE_BOOL || a->type == ATTRIBUTE_NULL) return a->truth == b->truth;
    if (a->count != b->count) return false;
    for (size_t i = 0; i < a->count; i++)
        if (!bytes_equal(a->children[i].name, b->children[i].name) ||
            !attribute_equal(&a->children[i], &b->children[i]))
            return false;
    return true;
}

/* ---- children ---- */

int attribute_compare_names(struct bytes a, struct bytes b)
{
    return a.n != b.n ? (a.n > b.n ? 1 : -1) : bytes_compare(a, b);
}

static bool search(const struct attribute *parent, const struct attribute *wanted, size_t *out_position)
{
    size_t low = 0;
    for (size_t high = parent->count; low < high;) {
        size_t middle = (low + high) / 2;
        const struct attribute *child = &parent->children[middle];
        int order = parent->type == ATTRIBUTE_MAP ? attribute_compare_names(child->name, wanted->name)
                                                  : attribute_compare(child, wanted);
        if (order == 0) {
            *out_position = middle;
            return true;
        }
        if (order < 0) low = middle + 1;
        else high = middle;
    }
    *out_position = low;
    return false;
}

bool attribute_locate(const struct attribute *map, struct bytes name, size_t *out_position)
{
    ASSERT(map->type == ATTRIBUTE_MAP);
    return search(map, &(struct attribute){.name = name}, out_position);
}

const struct attribute *attribute_member(const struct attribute *map, struct bytes name)
{
    size_t position;
    return attribute_locate(map, name, &position) ? &map->children[position] : NULL;
}

bool attribute_set_has(const struct attribute *set, const struct attribute *element)
{
    size_t position;
    return attribute_element_type(set) == element->type && search(set, element, &position);
}

/* In the new array the grandchildren are shared with the old one. */
static void move_children(struct arena *arena, struct attribute *parent, uint32_t capacity)
{
    struct attribute *children = arena_alloc(arena, capacity * sizeof *children);
    for (size_t i = 0; i < parent->count; i++) {
        children[i] = parent->children[i];
        if (parent->capacity == 0 && is_container(&children[i])) children[i].capacity = 0;
    }
    parent->children = children;
    parent->capacity = capacity;
}

void attribute_own_children(struct arena *arena, struct attribute *parent)
{
    if (parent->capacity == 0) move_children(arena, parent, parent->count + 4);
}

void attribute_insert(struct arena *arena, struct attribute *parent, size_t position, struct attribute child)
{
    ASSERT(is_container(parent) && position <= parent->count);
    attribute_own_children(arena, parent);
    if (parent->count == parent->capacity) move_children(arena, parent, 2 * parent->capacity);
    memmove(&parent->children[position + 1], &parent->children[position], (parent->count - position) * sizeof child);
    parent->children[position] = child;
    parent->count++;
}

void attribute_remove(struct arena *arena, struct attribute *parent, size_t position)
{
    ASSERT(is_container(parent) && position < parent->count);
    attribute_own_children(arena, parent);
    parent->count--;
    memmove(&parent->children[position], &parent->children[position + 1],
            (parent->count - position) * sizeof *parent->children);
}

void attribute_put_member(struct arena *arena, struct attribute *map, struct attribute member)
{
    size_t position;
    if (!attribute_locate(map, member.name, &position)) {
        attribute_insert(arena, map, position, member);
        return;
    }
    attribute_own_children(arena, map);
    map->children[position] = member;
}
