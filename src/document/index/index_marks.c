/* index_marks.c - see index_marks.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/index/index_marks.h"

#include "document/collection_internal.h"

enum { DEPTH_UNKNOWN = UINT8_MAX, SEEKS_MAX = 16 };

/* `value` is what `depth` parts of a path lead to, and `rest` is the remainder of that path. */
static uint8_t deepest_array(struct doc_context *context, struct bson value, const char *rest, uint8_t depth)
{
    uint8_t deepest = value.type == BSON_ARRAY ? depth : 0;
    if (rest == NULL || !bson_is_container(value)) return deepest;
    uint8_t below = deepest_array(context, bson_get_bytes(value, doc_path_head(rest)), doc_path_tail(rest), depth + 1);
    deepest = MAX(deepest, below);
    for (struct bson_field element = bson_fields(value);
         value.type == BSON_ARRAY && bson_next(&element) && doc_poll(context);) {
        below = element.value.type == BSON_DOCUMENT ? deepest_array(context, element.value, rest, depth) : 0;
        deepest = MAX(deepest, below);
    }
    return deepest;
}

struct bytes index_mark(struct doc_context *context, const struct collection_index *index, struct bson document,
                        size_t entry_count, struct bytes id_key)
{
    uint8_t depths[INDEX_FIELDS_MAX] = {0};
    size_t count = 0;
    bool is_needed = entry_count > 1;
    for (struct bson_field field = bson_fields(index->pattern);
         index->marks_depths && entry_count != 0 && count < INDEX_FIELDS_MAX && bson_next(&field); count++) {
        depths[count] = deepest_array(context, document, field.name, 0);
        is_needed |= depths[count] != 0;
    }
    if (!is_needed) return (struct bytes){0};
    return stored_key(context, index, INDEX_MULTIKEY_MARKS, doc_join(context, bytes_of(depths, count), id_key));
}

/* Reads one mark for each combination of depths. Returns false if the marks do not tell the depths. */
static bool read_depths(struct index_arrays *arrays)
{
    struct doc_context *context = arrays->collection->context;
    struct data_range range = stored_range(context,
                                           stored_key(context, arrays->index, INDEX_MULTIKEY_MARKS, BYTES_LIT("")));
    size_t field_count = MIN(bson_count(arrays->index->pattern), (size_t)INDEX_FIELDS_MAX);
    bool is_known = doc_ok(context);
    for (size_t seeks = 0, count = 1; is_known && count != 0; seeks++) {
        struct data_cursor *cursor = data_scan(context->session, arrays->collection->table, range, DATA_KEYS_ONLY, 1);
        const struct data_row *mark = NULL;
        struct error err;
        is_known = doc_check_status(context, data_next(cursor, &mark, &count, &err), &err) &&
                   (count == 0 || (arrays->index->marks_depths && seeks < SEEKS_MAX &&
                                   mark->key.n > STORED_PREFIX_BYTES + field_count));
        if (is_known && count != 0) {
            for (size_t i = 0; i < field_count; i++)
                arrays->depths[i] = MAX(arrays->depths[i], mark->key.p[STORED_PREFIX_BYTES + i]);
            range.lo = stored_range(context, bytes_of(mark->key.p, STORED_PREFIX_BYTES + field_count)).hi;
        }
        data_cursor_close(cursor);
    }
    return is_known;
}

bool index_may_have_several(struct index_arrays *arrays, size_t position, unsigned depth)
{
    ASSERT(position < INDEX_FIELDS_MAX);
    if (arrays->index == arrays->collection->indexes) return false;
    if (!arrays->is_read && !read_depths(arrays)) memset(arrays->depths, DEPTH_UNKNOWN, sizeof arrays->depths);
    arrays->is_read = true;
    return arrays->depths[position] > depth;
}

bool index_may_have_array(struct index_arrays *arrays, size_t position)
{
    if (arrays->index == arrays->collection->indexes) return false;
    return !arrays->index->marks_depths || index_may_have_several(arrays, position, 0);
}
