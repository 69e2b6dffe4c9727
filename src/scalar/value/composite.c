/* composite.c - input of composite values, and casts to composite types.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/composite.h"

#include "base/status.h"
#include "scalar/value/scalar.h"

bool row_type_find(struct sql_context *context, uint32_t type, struct row_type *out)
{
    const struct sql_hooks *hooks = context->hooks;
    if (hooks != NULL && hooks->find_row_type != NULL && hooks->find_row_type(context, type, out)) return true;
    return sql_fail(context->error, "42704", "type with OID %u does not exist", type);
}

bool composite_make(struct sql_context *context, struct row_type type, const struct value *fields, struct value *out)
{
    uint32_t *types = ARENA_ARRAY(context->arena, uint32_t, type.count);
    const char **names = ARENA_ARRAY(context->arena, const char *, type.count);
    for (size_t i = 0; i < type.count; i++) {
        types[i] = type.fields[i].type;
        names[i] = type.fields[i].name;
    }
    return record_make(context, types, names, fields, type.count, out);
}

bool field_from_text(struct sql_context *context, const struct row_field *field, struct value text, struct value *out)
{
    if (!text.null) return value_from_text(context, field->type, field->modifier, value_view(text), out);
    return value_cast(context, field->type, field->type, field->modifier, CAST_ASSIGNMENT, text, out);
}

/* Returns where the part ends, or text.n. It is written to `out` unless that is NULL. */
static size_t unquote_part(struct bytes text, const char *ends, uint8_t *out, size_t *out_size)
{
    size_t at = 0;
    *out_size = 0;
    for (bool quoted = false; at < text.n && (quoted || strchr(ends, text.p[at]) == NULL); at++) {
        bool doubled = quoted && text.p[at] == '"' && at + 1 < text.n && text.p[at + 1] == '"';
        if (text.p[at] == '"' && !doubled) {
            quoted = !quoted;
            continue;
        }
        if ((doubled || text.p[at] == '\\') && ++at == text.n) break;
        if (out != NULL) out[*out_size] = text.p[at];
        ++*out_size;
    }
    return at;
}

bool take_quoted_part(struct arena *arena, struct bytes *text, const char *ends, struct value *out)
{
    size_t size, end = unquote_part(*text, ends, NULL, &size);
    if (end == text->n) return false;
    *out = end == 0 ? value_null() : value_bytes(bytes_of(text->p, size));
    if (size != end && size != 0) {
        uint8_t *plain = arena_alloc(arena, size);
        unquote_part(*text, ends, plain, &size);
        out->p = plain;
    }
    *text = text_from(*text, end);
    return true;
}

static bool fail_malformed(struct sql_context *context, struct bytes text, const char *detail)
{
    sql_error_set(context->error, "22P02", "malformed record literal: \"%.*s\"", SHOWN(text));
    return sql_detail(context->error, "%s", detail);
}

bool composite_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct row_type row;
    if (!row_type_find(context, type, &row)) return false;
    struct value *fields = ARENA_ARRAY(context->arena, struct value, row.count);
    struct bytes rest = text_trim(text);
    if (rest.n == 0 || rest.p[0] != '(') return fail_malformed(context, text, "Missing left parenthesis.");
    rest = text_from(rest, 1);
    for (size_t i = 0; i < row.count; i++) {
        if (i > 0 && rest.p[0] != ',') return fail_malformed(context, text, "Too few columns.");
        rest = text_from(rest, i > 0);
        if (!take_quoted_part(context->arena, &rest, ",)", &fields[i]))
            return fail_malformed(context, text, "Unexpected end of input.");
        if (!field_from_text(context, &row.fields[i], fields[i], &fields[i])) return false;
    }
    if (rest.n == 0 || rest.p[0] != ')') return fail_malformed(context, text, "Too many columns.");
    if (rest.n > 1) return fail_malformed(context, text, "Junk after right parenthesis.");
    return composite_make(context, row, fields, out);
}

bool composite_receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    struct row_type row;
    if (!row_type_find(context, type, &row)) return false;
    uint32_t count = reader_be32(in);
    if (count != row.count)
        return sql_fail(context->error, "42804", "wrong number of columns: %u, expected %zu", count, row.count);
    struct value *fields = ARENA_ARRAY(context->arena, struct value, count);
    for (size_t i = 0; i < count; i++) {
        const struct row_field *field = &row.fields[i];
        uint32_t sent_type = reader_be32(in), size = reader_be32(in);
        struct bytes data = reader_bytes(in, size == UINT32_MAX ? 0 : size);
        if (in->failed) return sql_fail(context->error, "22P03", "insufficient data left in message");
        /* Only built-in types have the same oids in the database that wrote the data. */
        if (sent_type != field->type && sent_type < TYPE_CITEXT && field->type < TYPE_CITEXT)
            return sql_fail(context->error, "42804",
                            "binary data has type %u instead of expected %u in record column %zu", sent_type,
                            field->type, i + 1);
        if (size == UINT32_MAX ? !field_from_text(context, field, value_null(), &fields[i])
                               : !value_from_binary(context, field->type, field->modifier, data, &fields[i]))
            return false;
    }
    return composite_make(context, row, fields, out);
}

bool composite_from_record(struct sql_context *context, uint32_t type, enum cast_context where, struct value record,
                           struct value *out)
{
    struct row_type row;
    if (!row_type_find(context, type, &row)) return false;
    struct value *fields = ARENA_ARRAY(context->arena, struct value, row.count);
    bool fits = record_count(record) == row.count;
    for (size_t i = 0; fits && i < row.count; i++) {
        const struct row_field *field = &row.fields[i];
        uint32_t from = record_type_at(record, i);
        /* ROW() has made text of the literals that had no type. */
        fits = from == TYPE_TEXT || cast_allowed(from, field->type, MAX(where, CAST_ASSIGNMENT));
        if (fits && !value_cast(context, from, field->type, field->modifier, where, record_at(record, i), &fields[i]))
            return false;
    }
    if (fits) return composite_make(context, row, fields, out);
    return sql_fail(context->error, "42846", "cannot cast type record to %s", type_format(context, type, -1));
}
