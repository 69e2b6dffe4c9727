/* text_ids.c - see text_ids.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The argument is walked twice: to gather the strings, which are then looked up together, and to replace them. */
#include "document/text_ids.h"

#include "base/hex.h"
#include "document/value/calendar.h"
#include "document/value/extended_json.h"

struct resolver {
    struct doc_context *context;
    struct doc_context memory; /* for `stored`, as a scan releases what its visits allocate in its own context */
    bool replaces;             /* the second walk */
    struct doc_builder strings, typed;
    struct doc_list stored; /* those of both that are a document's _id */
};

/* 0 in the shape is a decimal digit, and x a hexadecimal one in lower case. */
static bool has_shape(struct bytes text, const char *shape)
{
    if (text.n != strlen(shape)) return false;
    for (size_t i = 0; i < text.n; i++) {
        bool is_digit = text.p[i] >= '0' && text.p[i] <= '9', is_letter = text.p[i] >= 'a' && text.p[i] <= 'f';
        if (shape[i] == '0' ? !is_digit : shape[i] == 'x' ? !is_digit && !is_letter : text.p[i] != (uint8_t)shape[i])
            return false;
    }
    return true;
}

static struct bson generic_binary(struct doc_context *context, struct bytes digits)
{
    uint8_t *data = arena_zalloc(&context->arena, 5 + digits.n / 2);
    put_u32(data, (uint32_t)(digits.n / 2));
    return hex_parse(digits, data + 5, digits.n / 2) ? (struct bson){BSON_BINARY, {data, 5 + digits.n / 2}} : BSON_NONE;
}

/* As jsonb prints a number: no plus sign, exponent or leading zero. */
static bool is_plain_number(struct bytes text)
{
    enum { NUMBER_BYTES_MAX = 64 };
    size_t first = text.n != 0 && text.p[0] == '-' ? 1 : 0, points = 0;
    if (text.n == first || text.n > NUMBER_BYTES_MAX || bytes_equal(text, BYTES_LIT("-0"))) return false;
    for (size_t i = first; i < text.n; i++) {
        if (text.p[i] == '.' && i != first && i + 1 != text.n) points++;
        else if (text.p[i] < '0' || text.p[i] > '9') return false;
    }
    return points <= 1 && (text.p[first] != '0' || text.n == first + 1 || text.p[first + 1] == '.');
}

static struct bson shown_number(struct doc_context *context, struct bson string)
{
    int64_t whole;
    bool is_exact;
    if (bytes_to_i64(bson_string(string), &whole)) return doc_integer(context, whole);
    struct bson real = extended_json_real(context, bson_text(string), &is_exact);
    return is_exact ? real : BSON_NONE;
}

/* A string that only begins like an object is no error. An _id has no operators. */
static struct bson shown_document(struct doc_context *context, struct bytes text)
{
    enum { DOCUMENT_BYTES_MAX = 1024 };
    if (text.n > DOCUMENT_BYTES_MAX) return BSON_NONE;
    struct doc_context trial = {0};
    struct bson parsed = extended_json_parse(&trial, text, false), shown = BSON_NONE;
    if (doc_ok(&trial) && parsed.type == BSON_DOCUMENT && *bson_first(parsed).name != '$')
        shown = doc_copy(context, parsed);
    arena_deinit(&trial.arena);
    return shown;
}

/* The value of another type that SQL shows as this string; missing if there is none. */
static struct bson shown_as(struct doc_context *context, struct bson string)
{
    struct bytes text = bson_string(string);
    if (has_shape(text, "xxxxxxxxxxxxxxxxxxxxxxxx"))
        return extended_json_object(context, doc_of(context, "$oid", string), (struct json_place){0});
    if (has_shape(text, "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"))
        return extended_json_object(context, doc_of(context, "$uuid", string), (struct json_place){0});
    if (has_shape(text, "0000-00-00T00:00:00.000Z")) return calendar_parse(context, bson_text(string), NULL, NULL);
    if (is_plain_number(text)) return shown_number(context, string);
    if (text.n > 2 && text.p[0] == '{' && text.p[1] == '"') return shown_document(context, text);
    if (text.n < 2 || text.p[0] != '\\' || text.p[1] != 'x') return BSON_NONE;
    return generic_binary(context, bytes_of(text.p + 2, text.n - 2));
}

static bool is_stored(struct resolver *resolver, struct bson id)
{
    return doc_list_has(&resolver->stored, doc_key(&resolver->memory, id));
}

static struct bson resolve_string(struct resolver *resolver, struct bson string)
{
    struct bson typed = shown_as(resolver->context, string);
    if (typed.type == BSON_MISSING) return string;
    if (resolver->replaces) return is_stored(resolver, typed) && !is_stored(resolver, string) ? typed : string;
    doc_put(&resolver->strings, "", string);
    doc_put(&resolver->typed, "", typed);
    return string;
}

/* is_id: the value is compared with _id, or assigned to it. Otherwise it is a whole argument, or a part that can name _id. */
static struct bson walk(struct resolver *resolver, struct bson value, bool is_id)
{
    if (is_id && value.type == BSON_STRING) return resolve_string(resolver, value);
    if (!bson_is_container(value)) return value;
    const char *leading = is_id ? "$eq $ne $in $nin $not" : "$and $or $nor $set $setOnInsert";
    struct doc_builder copy = doc_begin(resolver->context, value.type);
    size_t step = 0;
    for (struct bson_field field = bson_fields(value); bson_next(&field) && doc_poll_at(resolver->context, step++);) {
        if (!is_id && strcmp(field.name, "_id") == 0) field.value = walk(resolver, field.value, true);
        else if (value.type == BSON_ARRAY || doc_name_in(field.name, leading))
            field.value = walk(resolver, field.value, is_id);
        if (resolver->replaces) doc_put(&copy, field.name, field.value);
    }
    return resolver->replaces ? doc_end(&copy) : value;
}

static bool note_stored(void *ctx, struct bson document)
{
    struct resolver *resolver = ctx;
    doc_list_add(&resolver->memory, &resolver->stored, doc_copy(&resolver->memory, bson_get(document, "_id")));
    return true;
}

static void look_up(struct resolver *resolver, struct collection *collection, struct doc_builder *ids)
{
    struct doc_context *context = resolver->context;
    const struct filter *filter = filter_parse(context, doc_of(context, "_id", doc_of(context, "$in", doc_end(ids))));
    if (doc_ok(context)) collection_scan(collection, filter, NULL, note_stored, resolver);
}

struct bson text_ids_resolve(struct collection *collection, struct bson argument)
{
    struct doc_context *context = collection->context;
    if (!doc_ok(context) || !collection->exists) return argument;
    struct resolver resolver = {context, .strings = doc_begin(context, BSON_ARRAY),
                                .typed = doc_begin(context, BSON_ARRAY)};
    walk(&resolver, argument, false);
    if (resolver.typed.count != 0) look_up(&resolver, collection, &resolver.typed);
    if (resolver.stored.count != 0) {
        look_up(&resolver, collection, &resolver.strings);
        resolver.stored = doc_set_of(&resolver.memory, resolver.stored);
        resolver.replaces = true;
        argument = walk(&resolver, argument, false);
    }
    arena_deinit(&resolver.memory.arena);
    return argument;
}
