/* xml.c - the type xml, whose input Expat checks. Nothing outside the text is ever read.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/xml.h"

#include <expat.h>

#include "base/hash.h"

/* Newer versions of Expat deprecate calls whose replacements the older ones lack. */
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

enum { DEPTH_MAX = 257, BLOCK_HEADER_BYTES = 16 };

static struct bytes attribute_of(struct bytes declaration, const char *name)
{
    const uint8_t *at = memmem(declaration.p, declaration.n, name, strlen(name)), *end = declaration.p + declaration.n;
    while (at != NULL && at < end && *at != '"' && *at != '\'') at++;
    const uint8_t *close = at != NULL && at < end ? memchr(at + 1, *at, (size_t)(end - at - 1)) : NULL;
    return close != NULL ? bytes_of(at + 1, (size_t)(close - at - 1)) : BYTES_LIT("");
}

struct xml_parts xml_parts_of(struct bytes text)
{
    bool is_declared = text.n > 5 && memcmp(text.p, "<?xml", 5) == 0 && ascii_is_space(text.p[5]);
    const uint8_t *end = is_declared ? memmem(text.p, text.n, "?>", 2) : NULL;
    struct bytes declaration = bytes_of(text.p, end != NULL ? (size_t)(end - text.p) + 2 : 0);
    return (struct xml_parts){attribute_of(declaration, "version"), attribute_of(declaration, "standalone"),
                              text_from(text, declaration.n)};
}

bool xml_put_declaration(struct xml_parts parts, struct buf *out)
{
    if (parts.version.n == 0) parts.version = BYTES_LIT("1.0");
    if (parts.standalone.n == 0 && bytes_equal(parts.version, BYTES_LIT("1.0"))) return false;
    buf_printf(out, "<?xml version=\"%.*s\"", SHOWN(parts.version));
    if (parts.standalone.n != 0) buf_printf(out, " standalone=\"%.*s\"", SHOWN(parts.standalone));
    buf_put_text(out, "?>");
    return true;
}

/* Expat's allocator takes no context. No fiber yields while this is set. */
static _Thread_local struct arena *parser_arena;

static void *allocate(size_t size)
{
    uint8_t *block = arena_alloc(parser_arena, BLOCK_HEADER_BYTES + size);
    put_u64(block, size);
    return block + BLOCK_HEADER_BYTES;
}

static void *reallocate(void *old, size_t size)
{
    void *block = allocate(size);
    return old != NULL ? memcpy(block, old, MIN(size, (size_t)get_u64((uint8_t *)old - BLOCK_HEADER_BYTES))) : block;
}

static void leave_to_arena(void *block) {}

struct check {
    XML_Parser parser;
    size_t depth;
    const char *unsupported, *fault;
    size_t line;
};

static void refuse(struct check *check, const char *what)
{
    check->unsupported = what;
    XML_StopParser(check->parser, XML_FALSE);
}

static void on_start(void *ctx, const char *name, const char **attributes)
{
    if (++((struct check *)ctx)->depth > DEPTH_MAX) refuse(ctx, "XML that is nested more than 256 deep");
}

static void on_end(void *ctx, const char *name) { ((struct check *)ctx)->depth--; }

/* Entities and default attributes can make the work grow much faster than the text. */
static void on_doctype(void *ctx, const char *name, const char *system_id, const char *public_id, int has_subset)
{
    if (has_subset != 0) refuse(ctx, "XML with declarations inside its DOCTYPE");
}

/* Content is parsed inside an element. */
static struct check run_parser(struct bytes text, bool as_document)
{
    static const XML_Memory_Handling_Suite memory = {allocate, reallocate, leave_to_arena};
    struct bytes body = xml_parts_of(text).body;
    struct bytes pieces[] = {bytes_of(text.p, text.n - body.n), bytes_str(as_document ? "" : "<_>"), body,
                             bytes_str(as_document ? "" : "</_>")};
    struct arena arena = {0};
    parser_arena = &arena;
    struct check check = {XML_ParserCreate_MM("UTF-8", &memory, NULL)};
    XML_SetHashSalt(check.parser, hash64(text, 0) | 1); /* with 0 Expat would ask the kernel */
    XML_SetUserData(check.parser, &check);
    XML_SetElementHandler(check.parser, on_start, on_end);
    XML_SetStartDoctypeDeclHandler(check.parser, on_doctype);
    for (size_t i = 0; i < ARRAY_COUNT(pieces) && check.fault == NULL; i++) {
        if (XML_Parse(check.parser, (const char *)pieces[i].p, (int)pieces[i].n, i + 1 == ARRAY_COUNT(pieces)) ==
            XML_STATUS_OK)
            continue;
        check.fault = XML_ErrorString(XML_GetErrorCode(check.parser));
        check.line = XML_GetCurrentLineNumber(check.parser);
    }
    parser_arena = NULL;
    arena_deinit(&arena);
    return check;
}

bool xml_check(struct sql_context *context, struct bytes text, bool as_document)
{
    struct check check = run_parser(text, as_document);
    if (check.fault != NULL && !as_document && memmem(text.p, text.n, "<!DOCTYPE", strlen("<!DOCTYPE")) != NULL)
        check = run_parser(text, true);
    if (check.unsupported != NULL) return sql_unsupported(context->error, check.unsupported);
    if (check.fault == NULL) return true;
    sql_error_set(context->error, as_document ? "2200M" : "2200N", "invalid XML %s",
                  as_document ? "document" : "content");
    return sql_detail(context->error, "line %zu: %s", check.line, check.fault);
}

static bool parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    *out = value_bytes(text);
    return xml_check(context, text, context->style.xml_is_document);
}

static bool format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    struct xml_parts parts = xml_parts_of(value_view(value));
    bool skips_newline = !xml_put_declaration(parts, out) && parts.body.n != 0 && parts.body.p[0] == '\n';
    buf_put_bytes(out, text_from(parts.body, skips_newline));
    return true;
}

const struct type_io xml_io = {parse, format, .unordered = true};
