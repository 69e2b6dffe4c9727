/* expression_object.c - the operators on fields, sizes and metadata, and $convert.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/language/expression_internal.h"
#include "document/language/text_query.h"
#include "document/value/convert.h"

struct bson operator_field(const struct operator_call *call)
{
    struct doc_context *context = call->context;
    bool is_named = bson_get(call->operand, "field").type != BSON_MISSING;
    struct bson name = run(call, is_named ? bson_get(call->operand, "field") : call->operand);
    struct bson input = is_named ? run(call, bson_get(call->operand, "input")) : call->root;
    if (name.type != BSON_STRING || strlen(bson_text(name)) != bson_string(name).n) return mismatch(call, name);
    if (is(call, "$getField") && input.type != BSON_NULL && input.type != BSON_UNDEFINED)
        return input.type == BSON_DOCUMENT ? bson_get(input, bson_text(name)) : BSON_NONE;
    if (input.type != BSON_DOCUMENT) return bson_is_nullish(input) ? BSON_NULL_VALUE : mismatch(call, input);
    struct bson value = run(call, bson_get(call->operand, "value"));
    struct doc_builder changed = doc_begin(context, BSON_DOCUMENT);
    for (struct bson_field field = bson_fields(input); bson_next(&field) && doc_poll_at(context, changed.count);)
        doc_put(&changed, field.name, strcmp(field.name, bson_text(name)) == 0 ? value : field.value);
    if (bson_get(input, bson_text(name)).type == BSON_MISSING) doc_put(&changed, bson_text(name), value);
    return doc_end(&changed);
}

struct bson operator_byte_size(const struct operator_call *call)
{
    struct bson value = argument(call, 0);
    if (is(call, "$bsonSize") ? value.type != BSON_DOCUMENT : value.type != BSON_STRING && value.type != BSON_BINARY)
        return mismatch(call, value);
    return doc_integer(call->context, (int64_t)value.data.n - (value.type == BSON_DOCUMENT ? 0 : 5));
}

struct bson operator_meta(const struct operator_call *call)
{
    if (strcmp(bson_text(call->operand), "textScore") == 0) return text_score(call->context, call->root);
    if (strcmp(bson_text(call->operand), "randVal") == 0) return operator_random(call);
    doc_unsupported(call->context, "metadata", bson_text(call->operand));
    return BSON_NULL_VALUE;
}

struct bson operator_convert_to(const struct operator_call *call)
{
    struct doc_context *context = call->context;
    struct bson input = run(call, bson_get(call->operand, "input")), to = run(call, bson_get(call->operand, "to"));
    struct bson on_error = bson_get(call->operand, "onError");
    unsigned type = BSON_DOUBLE;
    while (type <= BSON_MIN_KEY && (*bson_type_name(type) == 0 || (strcmp(bson_text(to), bson_type_name(type)) != 0 &&
                                                                   bson_number(to) != (int8_t)type)))
        type++;
    if (type > BSON_MIN_KEY && !bson_is_nullish(to))
        doc_fail(context, DOC_BAD_VALUE, "Unknown type name: %s", bson_text(to));
    if (bson_is_nullish(input)) return run(call, bson_or_null(bson_get(call->operand, "onNull")));
    if (bson_is_nullish(to) || !doc_ok(context)) return BSON_NULL_VALUE;
    struct bson result = convert(context, input, type);
    if (context->code != DOC_CONVERSION_FAILURE || on_error.type == BSON_MISSING) return result;
    doc_clear_error(context);
    return run(call, on_error);
}
