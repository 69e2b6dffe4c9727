/* oplog_diff.c - see oplog_diff.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   In the diff of a document                          In that of an array
 *   d: {NAME: false, …}  removes fields                a: true     comes first
 *   u: {NAME: VALUE, …}  sets fields in their places   l: LENGTH   cuts it, or fills it with nulls
 *   i: {NAME: VALUE, …}  sets fields at the end        uN: VALUE   sets an element; positions ascend
 *   sNAME: DIFF          changes a field               sN: DIFF    changes an element */
#include "document/language/oplog_diff.h"

#include <stdlib.h>

enum { ARRAY_LENGTH_MAX = BSON_BYTES_MAX / 8 }; /* more nulls do not fit into a document */

static struct bson apply(struct doc_context *context, struct bson diff, struct bson value);

static void malformed(struct doc_context *context, const char *field)
{
    doc_fail(context, DOC_FAILED_TO_PARSE, "the field '%s' of an oplog entry's diff is malformed", field);
}

static void index_fields(struct doc_context *context, struct bson document, struct doc_list *out)
{
    for (struct bson_field field = bson_fields(document); bson_next(&field) && doc_poll(context);)
        doc_list_add(context, out, field.value)->key = bytes_str(field.name);
}

static int compare_name(const void *name, const void *entry)
{
    return bytes_compare(bytes_str(name), ((const struct doc_entry *)entry)->key);
}

static struct doc_entry *find(struct doc_list sorted, const char *name)
{
    return sorted.count != 0 ? bsearch(name, sorted.entries, sorted.count, sizeof *sorted.entries, compare_name) : NULL;
}

static struct bson apply_to_document(struct doc_context *context, struct bson diff, struct bson document)
{
    struct doc_list removed = {0}, updated = {0}, changed = {0};
    struct doc_builder result = doc_begin(context, BSON_DOCUMENT);
    for (struct bson_field part = bson_fields(diff); bson_next(&part) && doc_poll(context);) {
        if (part.value.type != BSON_DOCUMENT || (*part.name != 's' && !doc_name_in(part.name, "d u i")))
            malformed(context, part.name);
        else if (*part.name == 's') doc_list_add(context, &changed, part.value)->key = bytes_str(part.name + 1);
        else index_fields(context, part.value, *part.name == 'u' ? &updated : &removed);
    }
    doc_list_unique(&removed);
    doc_list_unique(&updated);
    doc_list_unique(&changed);
    for (struct bson_field field = bson_fields(document); bson_next(&field) && doc_poll(context);) {
        struct doc_entry *update = find(updated, field.name), *change = find(changed, field.name);
        if (update != NULL) {
            doc_put(&result, field.name, update->value);
            update->value = BSON_NONE; /* so that it is not appended below */
        } else if (find(removed, field.name) == NULL) {
            doc_put(&result, field.name, change != NULL ? apply(context, change->value, field.value) : field.value);
        }
    }
    for (struct bson_field field = bson_fields(bson_get(diff, "u")); bson_next(&field) && doc_poll(context);) {
        const struct doc_entry *update = find(updated, field.name);
        if (find(removed, field.name) != NULL) malformed(context, field.name);
        if (update != NULL) doc_put(&result, field.name, update->value);
    }
    doc_put_all(&result, bson_get(diff, "i"));
    return doc_end(&result);
}

static struct bson next_or_null(struct bson_field *element)
{
    return bson_next(element) ? element->value : BSON_NULL_VALUE;
}

static struct bson apply_to_array(struct doc_context *context, struct bson diff, struct bson array)
{
    struct doc_builder result = doc_begin(context, BSON_ARRAY);
    struct bson_field old = bson_fields(array);
    bool resizes = bson_get(diff, "l").type != BSON_MISSING;
    size_t length = resizes ? doc_size(context, bson_get(diff, "l"), "the length in a diff") : bson_count(array);
    if (length > ARRAY_LENGTH_MAX) malformed(context, "l");
    for (struct bson_field part = bson_first(diff); bson_next(&part) && doc_poll(context);) {
        uint64_t position = 0;
        if (strcmp(part.name, "l") == 0) continue;
        if ((*part.name != 'u' && *part.name != 's') || !bytes_to_u64(bytes_str(part.name + 1), &position) ||
            position < result.count || position >= (resizes ? length : ARRAY_LENGTH_MAX))
            malformed(context, part.name);
        while (result.count < position && doc_poll(context)) doc_append(&result, next_or_null(&old));
        struct bson element = next_or_null(&old);
        doc_append(&result, *part.name == 's' ? apply(context, part.value, element) : part.value);
    }
    while (result.count < length && doc_poll(context)) doc_append(&result, next_or_null(&old));
    return doc_end(&result);
}

static struct bson apply(struct doc_context *context, struct bson diff, struct bson value)
{
    bool is_of_array = strcmp(bson_first(diff).name, "a") == 0;
    if (!doc_expect(context, diff, BSON_DOCUMENT, "a diff") || value.type != (is_of_array ? BSON_ARRAY : BSON_DOCUMENT))
        return BSON_NULL_VALUE;
    return is_of_array ? apply_to_array(context, diff, value) : apply_to_document(context, diff, value);
}

struct bson oplog_diff_apply(struct doc_context *context, struct bson update, struct bson document)
{
    struct bson diff = bson_get(update, "diff");
    if (bson_double(bson_get(update, "$v")) != 2 || diff.type != BSON_DOCUMENT)
        doc_fail(context, DOC_FAILED_TO_PARSE, "an update of the oplog must be {$v: 2, diff: DOCUMENT}");
    return apply_to_document(context, diff, document);
}
