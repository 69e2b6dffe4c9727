/* array.c - arrays and records in memory.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Both are laid out as: struct header; one slot for each part; the shape of an array, or a struct field for each field of
 * a record; the bytes of the parts. A slot is a struct value with an offset in place of its pointer. */
#include "scalar/value/array.h"

#include "base/status.h"
#include "scalar/value/array_edit.h"
#include "scalar/value/scalar.h"

struct header {
    uint32_t element_type; /* of an array */
    uint32_t count;
    uint16_t dimensions;
    uint16_t depth; /* 1 if no part is an array or a record */
};

struct field {
    uint32_t type;
    uint32_t name_offset;
    uint32_t name_size;
};

static struct header header_of(struct value container)
{
    struct header header;
    memcpy(&header, container.p, sizeof header);
    return header;
}

static size_t slot_offset(size_t position) { return sizeof(struct header) + position * sizeof(struct value); }

static unsigned depth_of(uint32_t type, struct value part)
{
    if (part.null || part.n == 0) return 0;
    enum representation representation = type_representation(type);
    return representation == REPR_ARRAY || representation == REPR_RECORD ? header_of(part).depth : 0;
}

/* Writes the header and the parts, and leaves `extra` bytes after the slots. NULL on error. */
static uint8_t *build(struct sql_context *context, struct header header, const struct value *parts, size_t extra,
                      struct value *out)
{
    size_t next = slot_offset(header.count) + extra, size = next;
    for (size_t i = 0; i < header.count; i++) size += parts[i].null ? 0 : parts[i].n;
    if (header.depth > VALUE_NESTING_MAX) {
        sql_error_set(context->error, "54001", "rows and arrays are nested more than %d deep", VALUE_NESTING_MAX);
        return NULL;
    }
    if (!value_check_size(context, size)) return NULL;
    uint8_t *p = arena_alloc(context->arena, size);
    memcpy(p, &header, sizeof header);
    for (size_t i = 0; i < header.count; i++) {
        struct value slot = parts[i].null ? value_null() : parts[i];
        if (slot.n != 0) {
            memcpy(p + next, slot.p, slot.n);
            slot.i = (int64_t)next;
            next += slot.n;
        }
        memcpy(p + slot_offset(i), &slot, sizeof slot);
    }
    *out = value_bytes(bytes_of(p, size));
    return p;
}

static bool fail_too_large(struct sql_context *context)
{
    return sql_fail(context->error, "54000", "array size exceeds the maximum allowed (%zu)",
                    VALUE_BYTES_MAX / sizeof(struct value));
}

static bool count_elements(struct sql_context *context, const struct array_shape *shape, size_t *out)
{
    *out = shape->dimensions != 0;
    for (int i = 0; i < shape->dimensions; i++) {
        *out *= (uint32_t)shape->length[i];
        if (*out > VALUE_BYTES_MAX / sizeof(struct value)) return fail_too_large(context);
        if ((int64_t)shape->lower[i] + shape->length[i] > INT32_MAX)
            return sql_fail(context->error, "54000", "array lower bound is too large: %d", shape->lower[i]);
    }
    return true;
}

bool array_make_shaped(struct sql_context *context, const struct array_shape *shape, const struct value *elements,
                       struct value *out)
{
    size_t count;
    if (!count_elements(context, shape, &count)) return false;
    struct header header = {shape->element_type, (uint32_t)count, count == 0 ? 0 : (uint16_t)shape->dimensions, 1};
    for (size_t i = 0; i < count && type_is_row(shape->element_type); i++) {
        unsigned depth = depth_of(TYPE_RECORD, elements[i]);
        if (depth >= header.depth) header.depth = (uint16_t)(depth + 1);
    }
    size_t bounds_size = header.dimensions * sizeof(int32_t);
    uint8_t *p = build(context, header, elements, 2 * bounds_size, out);
    if (p == NULL) return false;
    memcpy(p + slot_offset(count), shape->length, bounds_size);
    memcpy(p + slot_offset(count) + bounds_size, shape->lower, bounds_size);
    return true;
}

bool array_make(struct sql_context *context, uint32_t element_type, const struct value *elements, size_t count,
                struct value *out)
{
    if (count > INT32_MAX) return fail_too_large(context);
    struct array_shape shape = {element_type, 1, {(int32_t)count}, {1}};
    return array_make_shaped(context, &shape, elements, out);
}

struct array_shape array_shape(struct value array)
{
    struct header header = header_of(array);
    struct array_shape shape = {.element_type = header.element_type, .dimensions = header.dimensions};
    size_t bounds_size = header.dimensions * sizeof(int32_t);
    memcpy(shape.length, array.p + slot_offset(header.count), bounds_size);
    memcpy(shape.lower, array.p + slot_offset(header.count) + bounds_size, bounds_size);
    return shape;
}

uint32_t array_element_type(struct value array) { return header_of(array).element_type; }
size_t array_count(struct value array) { return header_of(array).count; }

struct value array_at(struct value array, size_t position)
{
    struct value part;
    memcpy(&part, array.p + slot_offset(position), sizeof part);
    if (part.n != 0) part.p = array.p + part.i;
    return part;
}

struct value *array_elements(struct arena *arena, struct value array, size_t spare)
{
    size_t count = array_count(array);
    struct value *elements = arena_alloc(arena, (count + spare) * sizeof *elements);
    for (size_t i = 0; i < count; i++) elements[i] = array_at(array, i);
    return elements;
}

bool array_stack(struct sql_context *context, uint32_t element_type, const struct value *arrays, size_t count,
                 struct value *out)
{
    struct array_shape inner = {0};
    for (size_t i = 0; i < count; i++) {
        struct array_shape shape = arrays[i].null ? (struct array_shape){0} : array_shape(arrays[i]);
        shape.element_type = element_type;
        if (i > 0 && memcmp(&shape, &inner, sizeof shape) != 0)
            return sql_fail(context->error, "2202E",
                            "multidimensional arrays must have array expressions with matching dimensions");
        inner = shape;
    }
    if (inner.dimensions == 0) return array_make(context, element_type, NULL, 0, out);
    if (inner.dimensions == ARRAY_DIMENSIONS_MAX)
        return sql_fail(context->error, "54000", "number of array dimensions (7) exceeds the maximum allowed (6)");
    struct array_shape shape = {element_type, inner.dimensions + 1, {(int32_t)count}, {1}};
    memcpy(shape.length + 1, inner.length, (size_t)inner.dimensions * sizeof(int32_t));
    memcpy(shape.lower + 1, inner.lower, (size_t)inner.dimensions * sizeof(int32_t));
    size_t total, each = array_count(arrays[0]);
    if (!count_elements(context, &shape, &total)) return false;
    struct value *elements = ARENA_ARRAY(context->arena, struct value, total);
    for (size_t i = 0; i < total; i++) elements[i] = array_at(arrays[i / each], i % each);
    return array_make_shaped(context, &shape, elements, out);
}

static bool position_of(const struct array_shape *shape, const int32_t *subscripts, size_t count, size_t *out)
{
    *out = 0;
    if (count != (size_t)shape->dimensions || count == 0) return false;
    for (size_t i = 0; i < count; i++) {
        int64_t index = (int64_t)subscripts[i] - shape->lower[i];
        if (index < 0 || index >= shape->length[i]) return false;
        *out = *out * (size_t)shape->length[i] + (size_t)index;
    }
    return true;
}

struct value array_subscript(struct value array, const int32_t *subscripts, size_t count)
{
    struct array_shape shape = array_shape(array);
    size_t position;
    return position_of(&shape, subscripts, count, &position) ? array_at(array, position) : value_null();
}

bool array_slice(struct sql_context *context, struct value array, const int32_t *lower, const int32_t *upper,
                 size_t count, struct value *out)
{
    struct array_shape whole = array_shape(array), slice = whole;
    int32_t first[ARRAY_DIMENSIONS_MAX] = {0}, subscripts[ARRAY_DIMENSIONS_MAX];
    size_t dimensions = (size_t)whole.dimensions, total = count <= dimensions && dimensions != 0;
    for (size_t i = 0; i < dimensions; i++) {
        int32_t last = whole.lower[i] + whole.length[i] - 1;
        first[i] = i < count && lower[i] > whole.lower[i] ? lower[i] : whole.lower[i];
        if (i < count && upper[i] < last) last = upper[i];
        slice.lower[i] = 1;
        slice.length[i] = last < first[i] ? 0 : last - first[i] + 1;
        total *= (size_t)slice.length[i];
    }
    if (total == 0) return array_make(context, whole.element_type, NULL, 0, out);
    struct value *elements = ARENA_ARRAY(context->arena, struct value, total);
    for (size_t position = 0; position < total; position++) {
        size_t rest = position;
        for (size_t i = dimensions; i-- > 0; rest /= (size_t)slice.length[i])
            subscripts[i] = first[i] + (int32_t)(rest % (size_t)slice.length[i]);
        elements[position] = array_subscript(array, subscripts, dimensions);
    }
    return array_make_shaped(context, &slice, elements, out);
}

/* Assignment beyond either end of a one-dimensional array fills the gap with NULL. */
static bool assign_beyond(struct sql_context *context, struct value array, int32_t subscript, struct value element,
                          struct value *out)
{
    struct array_shape shape = array_shape(array);
    int64_t old_first = shape.lower[0], old_length = shape.length[0];
    int64_t first = subscript < old_first ? subscript : old_first;
    int64_t length = (subscript < old_first ? old_first + old_length : (int64_t)subscript + 1) - first;
    if (!value_check_size(context, (size_t)length * sizeof(struct value))) return false;
    struct value *elements = ARENA_ARRAY(context->arena, struct value, length);
    for (int64_t i = 0; i < length; i++) {
        int64_t old = first + i - old_first;
        elements[i] = old >= 0 && old < old_length ? array_at(array, (size_t)old) : value_null();
    }
    elements[subscript - first] = element;
    shape.lower[0] = (int32_t)first;
    shape.length[0] = (int32_t)length;
    return array_make_shaped(context, &shape, elements, out);
}

bool array_assign(struct sql_context *context, uint32_t element_type, struct value array, const int32_t *subscripts,
                  size_t count, struct value element, struct value *out)
{
    if (count > ARRAY_DIMENSIONS_MAX) return sql_fail(context->error, "2202E", "wrong number of array subscripts");
    if (array.null || array_count(array) == 0) {
        struct array_shape shape = {element_type, (int32_t)count, {1, 1, 1, 1, 1, 1}, {0}};
        memcpy(shape.lower, subscripts, count * sizeof *subscripts);
        return array_make_shaped(context, &shape, &element, out);
    }
    struct array_shape shape = array_shape(array);
    size_t position;
    if (count != (size_t)shape.dimensions) return sql_fail(context->error, "2202E", "wrong number of array subscripts");
    if (!position_of(&shape, subscripts, count, &position)) {
        if (count == 1) return assign_beyond(context, array, subscripts[0], element, out);
        return sql_fail(context->error, "2202E", "array subscript out of range");
    }
    struct value *elements = array_elements(context->arena, array, 0);
    elements[position] = element;
    return array_make_shaped(context, &shape, elements, out);
}

/* ---- changes in place ---- */

enum { SPARE_ONE_IN = 4, SPARE_SLOTS_MIN = 16 };

static struct value array_in(const struct buf *array) { return value_bytes(buf_view(array)); }

static void store_part(struct buf *array, size_t position, struct value part)
{
    struct value slot = part.null ? value_null() : part;
    if (slot.n != 0) {
        slot.i = (int64_t)array->n;
        buf_put(array, part.p, part.n);
    }
    memcpy(array->p + slot_offset(position), &slot, sizeof slot);
}

/* Lays the array out anew if it lacks slots, or has many unused bytes. Either takes a number of changes in proportion to its size. */
static void make_room(struct buf *array, struct array_room *room, size_t slots)
{
    struct value old = array_in(array);
    struct header header = header_of(old);
    if (slots <= MAX(room->slots, header.count) && room->unused_bytes <= array->n / SPARE_ONE_IN) return;
    struct buf copy = {0};
    room->slots = slots + slots / SPARE_ONE_IN + SPARE_SLOTS_MIN;
    size_t spare_bytes = (room->slots - header.count) * sizeof(struct value);
    buf_put(&copy, old.p, slot_offset(header.count) + 2 * sizeof(int32_t) * header.dimensions);
    memset(buf_extend(&copy, spare_bytes), 0, spare_bytes);
    for (size_t i = 0; i < header.count; i++) store_part(&copy, i, array_at(old, i));
    room->unused_bytes = 0;
    room->copied_bytes += copy.n;
    buf_deinit(array);
    *array = copy;
}

/* Stores elements from a position on. A one-dimensional array grows to hold them, with NULL in any gap. */
static bool store_elements(struct buf *array, struct array_room *room, size_t first, const struct value *elements,
                           size_t count)
{
    struct header header = header_of(array_in(array));
    struct array_shape shape = array_shape(array_in(array));
    size_t old_count = header.count, new_count = MAX(old_count, first + count);
    size_t added_bytes = (new_count - old_count) * sizeof(struct value);
    for (size_t i = 0; i < count; i++) {
        added_bytes += elements[i].null ? 0 : elements[i].n;
        header.depth = (uint16_t)MAX(header.depth, depth_of(header.element_type, elements[i]) + 1);
    }
    if (header.depth > VALUE_NESTING_MAX || array->n + added_bytes > VALUE_BYTES_MAX / 2 ||
        shape.lower[0] + (int64_t)new_count > INT32_MAX)
        return false;
    make_room(array, room, new_count);
    if (new_count > old_count) {
        ASSERT(header.dimensions == 1);
        const int32_t bounds[] = {(int32_t)new_count, shape.lower[0]};
        memcpy(array->p + slot_offset(new_count), bounds, sizeof bounds);
        for (size_t i = old_count; i < new_count; i++) store_part(array, i, value_null());
    }
    header.count = (uint32_t)new_count;
    memcpy(array->p, &header, sizeof header);
    for (size_t i = 0; i < count; i++) {
        room->unused_bytes += array_at(array_in(array), first + i).n;
        store_part(array, first + i, elements[i]);
    }
    room->copied_bytes += added_bytes;
    return true;
}

bool array_edit_assign(struct buf *array, struct array_room *room, const int32_t *subscripts, size_t count,
                       struct value element)
{
    struct array_shape shape = array_shape(array_in(array));
    size_t position;
    if (count == 1 && shape.dimensions == 1 && subscripts[0] >= shape.lower[0])
        position = (size_t)((int64_t)subscripts[0] - shape.lower[0]);
    else if (!position_of(&shape, subscripts, count, &position)) return false;
    return store_elements(array, room, position, &element, 1);
}

bool array_edit_append(struct buf *array, struct array_room *room, const struct value *elements, size_t count)
{
    struct header header = header_of(array_in(array));
    return header.dimensions == 1 && store_elements(array, room, header.count, elements, count);
}

/* ---- records ---- */

static struct bytes field_name(const char *const *names, size_t position, char spare[24])
{
    if (names != NULL && names[position] != NULL) return bytes_str(names[position]);
    spare[0] = 'f';
    return bytes_of(spare, 1 + u64_to_text(position + 1, spare + 1));
}

bool record_make(struct sql_context *context, const uint32_t *types, const char *const *names,
                 const struct value *fields, size_t count, struct value *out)
{
    struct header header = {.count = (uint32_t)count, .depth = 1};
    size_t extra = count * sizeof(struct field), name_offset = slot_offset(count) + extra;
    char spare[24];
    for (size_t i = 0; i < count; i++) {
        unsigned depth = depth_of(types[i], fields[i]);
        if (depth >= header.depth) header.depth = (uint16_t)(depth + 1);
        extra += field_name(names, i, spare).n;
    }
    uint8_t *p = build(context, header, fields, extra, out);
    if (p == NULL) return false;
    for (size_t i = 0; i < count; i++) {
        struct bytes name = field_name(names, i, spare);
        struct field field = {types[i], (uint32_t)name_offset, (uint32_t)name.n};
        memcpy(p + slot_offset(count) + i * sizeof field, &field, sizeof field);
        memcpy(p + name_offset, name.p, name.n);
        name_offset += name.n;
    }
    return true;
}

static struct field field_of(struct value record, size_t position)
{
    struct field field;
    memcpy(&field, record.p + slot_offset(record_count(record)) + position * sizeof field, sizeof field);
    return field;
}

size_t record_count(struct value record) { return header_of(record).count; }
struct value record_at(struct value record, size_t position) { return array_at(record, position); }
uint32_t record_type_at(struct value record, size_t position) { return field_of(record, position).type; }

struct bytes record_name_at(struct value record, size_t position)
{
    struct field field = field_of(record, position);
    return bytes_of(record.p + field.name_offset, field.name_size);
}
