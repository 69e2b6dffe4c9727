/* choice.c - the accumulators that choose some of their values: $firstN, $minN, $top and their kin.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each document gives an entry: {n: how many to choose, k: a sort key, v: the value}. Choosing among some entries first, and then
 * among those and later ones, gives the same as choosing among all. So a group need not keep more than it will give. */
#include "document/language/expression_internal.h"
#include "document/language/group.h"

static bool sorts_by_fields(const char *name) { return doc_name_in(name, "$top $bottom $topN $bottomN"); }

static bool gives_one(const char *name) { return doc_name_in(name, "$top $bottom"); }

bool choice_check(struct doc_context *context, const char *name, struct bson operand)
{
    const char *fields = gives_one(name) ? "output sortBy" : sorts_by_fields(name) ? "n output sortBy" : "n input";
    if (!doc_check_fields(context, operand, name, fields)) return false;
    if (bson_count(operand) != (doc_name_in(name, "$topN $bottomN") ? 3 : 2))
        doc_fail(context, DOC_BAD_VALUE, "%s needs all of: %s", name, fields);
    for (struct bson_field field = bson_fields(operand); bson_next(&field);)
        (strcmp(field.name, "sortBy") == 0 ? sort_check : expression_check)(context, field.value);
    return doc_ok(context);
}

static struct bson entry_of(struct doc_context *context, const char *name, struct bson count, struct bytes key,
                            struct bson value)
{
    struct doc_builder entry = doc_begin(context, BSON_DOCUMENT);
    if (doc_name_in(name, "$minN $maxN")) {
        if (bson_is_nullish(value)) return BSON_NONE;
        key = doc_key(context, value);
        for (size_t i = 0; name[2] == 'a' && i < key.n; i++) ((uint8_t *)key.p)[i] ^= 0xff;
    }
    doc_put(&entry, "n", count);
    doc_put(&entry, "k", doc_string(context, key));
    doc_put(&entry, "v", bson_or_null(value));
    return doc_end(&entry);
}

static struct bson checked_count(struct doc_context *context, const char *name, struct bson count)
{
    if (doc_size(context, count, "n") == 0) doc_fail(context, DOC_BAD_VALUE, "n of %s must be greater than 0", name);
    return count;
}

struct bson choice_entry(struct doc_context *context, const char *name, struct bson operand, struct bson document)
{
    struct bson count = gives_one(name) ? doc_integer(context, 1)
                                        : expression_run(context, bson_get(operand, "n"), document, NULL);
    return entry_of(
        context, name, checked_count(context, name, count), sort_key(context, bson_get(operand, "sortBy"), document),
        expression_run(context, bson_get(operand, sorts_by_fields(name) ? "output" : "input"), document, NULL));
}

struct doc_list choice_reduce(struct doc_context *context, const char *name, struct doc_list entries)
{
    size_t count = 0;
    for (size_t i = 0; i < entries.count && doc_poll_at(context, i); i++) {
        struct bson entry = entries.entries[i].value;
        if (entry.type != BSON_MISSING)
            entries.entries[count++] = (struct doc_entry){entry, bson_string(bson_get(entry, "k"))};
    }
    entries.count = count;
    if (count == 0) return entries;
    doc_list_sort(&entries);
    size_t kept = MIN(count, doc_size(context, bson_get(entries.entries[0].value, "n"), "n"));
    return (struct doc_list){entries.entries + (doc_name_in(name, "$lastN $bottom $bottomN") ? count - kept : 0), kept};
}

struct bson choice_result(struct doc_context *context, const char *name, struct doc_list entries)
{
    struct doc_builder values = doc_begin(context, BSON_ARRAY);
    entries = choice_reduce(context, name, entries);
    for (size_t i = 0; i < entries.count && doc_poll_at(context, i); i++)
        doc_append(&values, bson_get(entries.entries[i].value, "v"));
    return gives_one(name) ? bson_or_null(bson_first(doc_end(&values)).value) : doc_end(&values);
}

struct bson operator_choose(const struct operator_call *call)
{
    struct doc_context *context = call->context;
    struct bson input = run(call, bson_get(call->operand, "input"));
    struct bson count = checked_count(context, call->name, run(call, bson_get(call->operand, "n")));
    if (input.type != BSON_ARRAY) return mismatch(call, input);
    struct doc_list entries = doc_list_of(context, input);
    for (size_t i = 0; i < entries.count && doc_poll(context); i++)
        entries.entries[i].value = entry_of(context, call->name, count, BYTES_LIT(""), entries.entries[i].value);
    return doc_ok(context) ? choice_result(context, call->name, entries) : BSON_NULL_VALUE;
}
