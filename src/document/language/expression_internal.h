/* expression_internal.h - an operator being evaluated, for the files that implement operators.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DOCUMENT_LANGUAGE_EXPRESSION_INTERNAL_H
#define CAIRN_DOCUMENT_LANGUAGE_EXPRESSION_INTERNAL_H

#include "document/language/language.h"

struct operator_call {
    struct doc_context *context;
    const char *name;
    struct bson operand, root;
    const struct variable *variables;
    struct doc_list arguments; /* evaluated, unless the operator is lazy */
};

static inline struct bson run(const struct operator_call *call, struct bson expression)
{
    return expression_run(call->context, expression, call->root, call->variables);
}

static inline struct bson argument(const struct operator_call *call, size_t index)
{
    return index < call->arguments.count ? call->arguments.entries[index].value : BSON_NONE;
}

static inline bool is(const struct operator_call *call, const char *names) { return doc_name_in(call->name, names); }

static inline struct bson mismatch(const struct operator_call *call, struct bson value)
{
    doc_fail(call->context, DOC_TYPE_MISMATCH, "%s does not accept a value of type %s", call->name,
             bson_type_name(value.type));
    return BSON_NULL_VALUE;
}

/* ---- expression_array.c ---- */

struct bson operator_reduce(const struct operator_call *call);
struct bson operator_slice(const struct operator_call *call);
struct bson operator_range(const struct operator_call *call);
struct bson operator_reverse(const struct operator_call *call);
struct bson operator_index_of(const struct operator_call *call);
struct bson operator_zip(const struct operator_call *call);
struct bson operator_sort(const struct operator_call *call);
struct bson operator_set(const struct operator_call *call);
struct bson operator_elements_true(const struct operator_call *call);
struct bson operator_object_to_array(const struct operator_call *call);
struct bson operator_array_to_object(const struct operator_call *call);

/* ---- expression_text.c ---- */

struct bson operator_convert(const struct operator_call *call);
struct bson operator_length(const struct operator_call *call);
struct bson operator_substring(const struct operator_call *call);
struct bson operator_split(const struct operator_call *call);
struct bson operator_trim(const struct operator_call *call);
struct bson operator_regex(const struct operator_call *call);
struct bson operator_compare_text(const struct operator_call *call);
struct bson operator_index_in_text(const struct operator_call *call);
struct bson operator_replace(const struct operator_call *call);

/* ---- expression_math.c ---- */

struct bson operator_divide(const struct operator_call *call);
struct bson operator_absolute(const struct operator_call *call);
struct bson operator_round(const struct operator_call *call);
struct bson operator_real_function(const struct operator_call *call);
struct bson operator_random(const struct operator_call *call);

/* ---- expression_object.c ---- */

struct bson operator_field(const struct operator_call *call);
struct bson operator_byte_size(const struct operator_call *call);
struct bson operator_meta(const struct operator_call *call);
struct bson operator_convert_to(const struct operator_call *call);

/* ---- choice.c ---- */

struct bson operator_choose(const struct operator_call *call);

/* ---- expression_date.c ---- */

struct bson operator_date_part(const struct operator_call *call);
struct bson operator_date_to_parts(const struct operator_call *call);
struct bson operator_date_from_parts(const struct operator_call *call);
struct bson operator_date_to_string(const struct operator_call *call);
struct bson operator_date_from_string(const struct operator_call *call);
struct bson operator_date_add(const struct operator_call *call);
struct bson operator_date_difference(const struct operator_call *call);
struct bson operator_date_truncate(const struct operator_call *call);
struct bson operator_timestamp_part(const struct operator_call *call);

/* One of its lengths is not 0. */
struct date_unit {
    const char *name;
    int months, days, ms;
};
struct time_zone;
const struct date_unit *date_unit_named(struct doc_context *context, struct bson name); /* never NULL */
__int128 date_add(const struct time_zone *zone, int64_t time_ms, const struct date_unit *unit, int64_t amount);

#endif
