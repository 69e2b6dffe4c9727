/* xml_functions.c - the functions that check, make and join values of type xml.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/func_internal.h"
#include "scalar/value/xml.h"

enum { AS_XMLOPTION_SAYS, AS_CONTENT, AS_DOCUMENT };

static bool is_well_formed(struct call *call, const struct value *args, struct value *out)
{
    bool as_document = call->function->variant == AS_XMLOPTION_SAYS ? call->context->style.xml_is_document
                                                                    : call->function->variant == AS_DOCUMENT;
    *out = value_bool(xml_check(call->context, value_view(args[0]), as_document));
    return out->i != 0 || strncmp(call->context->error->sqlstate, "22", 2) == 0;
}

static bool as_text(struct call *call, const struct value *args, struct value *out) { return give(out, args[0]); }

static bool comment(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]);
    struct buf xml = {0};
    if (memmem(text.p, text.n, "--", 2) != NULL || (text.n != 0 && text.p[text.n - 1] == '-'))
        return sql_fail(call->context->error, "2200S", "invalid XML comment");
    buf_printf(&xml, "<!--%.*s-->", (int)text.n, text.p);
    return value_from_buf(call->context, true, &xml, out);
}

static bool escape(struct call *call, const struct value *args, struct value *out)
{
    static const char special[] = "<>&\"\r", *const entities[] = {"&lt;", "&gt;", "&amp;", "&quot;", "&#13;"};
    struct buf xml = {0};
    for (size_t i = 0; i < args[0].n; i++) {
        const char *found = strchr(special, args[0].p[i]);
        if (found != NULL) buf_put_text(&xml, entities[found - special]);
        else buf_put_u8(&xml, args[0].p[i]);
    }
    return value_from_buf(call->context, true, &xml, out);
}

/* The result's declaration says what those of all the parts do. */
static bool join(struct call *call, const struct value *parts, size_t count, struct value *out)
{
    if (count <= 1) return give(out, count == 1 ? parts[0] : value_null());
    struct xml_parts common = xml_parts_of(value_view(parts[0]));
    struct buf xml = {0};
    for (size_t i = 1; i < count; i++) {
        struct xml_parts own = xml_parts_of(value_view(parts[i]));
        if (!bytes_equal(own.version, common.version)) common.version.n = 0;
        if (common.standalone.n != 0 && !bytes_equal(own.standalone, BYTES_LIT("yes")))
            common.standalone = own.standalone;
    }
    xml_put_declaration(common, &xml);
    for (size_t i = 0; i < count; i++) buf_put_bytes(&xml, xml_parts_of(value_view(parts[i])).body);
    return value_from_buf(call->context, true, &xml, out);
}

static bool join_two(struct call *call, const struct value *args, struct value *out)
{
    return join(call, args + args[0].null, (size_t)!args[0].null + !args[1].null, out);
}

static bool join_rows(struct call *call, const struct value *state, struct value *out)
{
    size_t count;
    const struct value *rows = collected_rows(call, state, &count);
    return rows != NULL && join(call, rows, count, out);
}

static const struct aggregate joining = {COLLECTED_STATE_COUNT, collect_step, collect_combine, join_rows};

const struct function xml_functions[] = {
    SQL_FUNCTION("xml_is_well_formed", is_well_formed, TYPE_BOOL, (TYPE_TEXT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("xml_is_well_formed_content", is_well_formed, TYPE_BOOL, (TYPE_TEXT), .variant = AS_CONTENT),
    SQL_FUNCTION("xml_is_well_formed_document", is_well_formed, TYPE_BOOL, (TYPE_TEXT), .variant = AS_DOCUMENT),
    SQL_FUNCTION("text", as_text, TYPE_TEXT, (TYPE_XML)),
    SQL_FUNCTION("xmlcomment", comment, TYPE_XML, (TYPE_TEXT)),
    SQL_FUNCTION("xmltext", escape, TYPE_XML, (TYPE_TEXT)),
    SQL_FUNCTION("xmlconcat2", join_two, TYPE_XML, (TYPE_XML, TYPE_XML), .flags = FUNCTION_TAKES_NULL),
    SQL_AGGREGATE("xmlagg", joining, TYPE_XML, (TYPE_XML)),
    {0},
};
