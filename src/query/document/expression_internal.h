/* expression_internal.h - an operator being evaluated, for the files that implement operators.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_QUERY_DOCUMENT_EXPRESSION_INTERNAL_H
#define CAIRN_QUERY_DOCUMENT_EXPRESSION_INTERNAL_H

#include "query/document/language.h"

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
struct bson operator_regex_match(const struct operator_call *call);
struct bson operator_date_to_string(const struct operator_call *call);

#endif
