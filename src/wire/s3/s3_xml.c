/* s3_xml.c - reads the XML bodies of S3 requests into a tree, and writes those of answers.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/s3/s3_xml.h"

#include <expat.h>
#include <inttypes.h>
#include <limits.h>

#include "base/mem.h"
#include "base/pairs.h"
#include "blob/files/names.h"
#include "wire/s3/s3_text.h"

/* Newer versions of Expat deprecate two of these calls, and older ones lack their successors. */
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

struct parse {
    XML_Parser parser;
    struct s3_element *root;
    struct s3_element *open[S3_XML_DEPTH_MAX];
    struct s3_element **link[S3_XML_DEPTH_MAX + 1]; /* where the next element of each level is attached */
    size_t depth, elements;
    struct buf text;
    const char *refusal;
};

static void refuse(struct parse *p, const char *why)
{
    p->refusal = why;
    XML_StopParser(p->parser, XML_FALSE);
}

static void finish_text(struct parse *p)
{
    struct s3_element *e = p->depth > 0 ? p->open[p->depth - 1] : NULL;
    if (e != NULL && e->text == NULL) {
        buf_put_u8(&p->text, 0);
        e->text = mem_copy(p->text.p, p->text.n);
    }
    buf_clear(&p->text);
}

static void on_start(void *ctx, const char *name, const char **attributes)
{
    struct parse *p = ctx;
    if (p->depth == S3_XML_DEPTH_MAX) refuse(p, "elements are nested more than 16 deep");
    if (++p->elements > S3_XML_ELEMENTS_MAX) refuse(p, "there are more than 100000 elements");
    if (p->refusal != NULL) return;
    finish_text(p);
    const char *colon = strchr(name, ':');
    struct s3_element *e = mem_zalloc(sizeof *e);
    e->name = mem_strdup(colon != NULL ? colon + 1 : name);
    *p->link[p->depth] = e;
    p->link[p->depth] = &e->next;
    p->open[p->depth++] = e;
    p->link[p->depth] = &e->first_child;
}

static void on_end(void *ctx, const char *name)
{
    struct parse *p = ctx;
    if (p->refusal != NULL) return;
    finish_text(p);
    p->depth--;
}

static void on_text(void *ctx, const char *text, int size)
{
    buf_put(&((struct parse *)ctx)->text, text, (size_t)size);
}

static void on_doctype(void *ctx, const char *name, const char *system_id, const char *public_id, int has_subset)
{
    refuse(ctx, "a DOCTYPE is not allowed");
}

enum status s3_xml_parse(struct bytes document, const char *root, uint64_t salt, struct s3_element **out,
                         struct error *err)
{
    static const XML_Memory_Handling_Suite memory = {mem_alloc, mem_realloc, mem_free};
    ASSERT(document.n <= INT_MAX);
    struct parse p = {.parser = XML_ParserCreate_MM(NULL, &memory, NULL)};
    p.link[0] = &p.root;
    XML_SetHashSalt(p.parser, salt | 1); /* with 0 Expat would ask the kernel */
    XML_SetUserData(p.parser, &p);
    XML_SetElementHandler(p.parser, on_start, on_end);
    XML_SetCharacterDataHandler(p.parser, on_text);
    XML_SetStartDoctypeDeclHandler(p.parser, on_doctype);
    enum status st = ST_OK;
    if (XML_Parse(p.parser, (const char *)document.p, (int)document.n, XML_TRUE) != XML_STATUS_OK)
        st = error_set(err, ST_INVALID, "The XML is not well-formed at line %lu: %s.",
                       XML_GetCurrentLineNumber(p.parser),
                       p.refusal != NULL ? p.refusal : XML_ErrorString(XML_GetErrorCode(p.parser)));
    else if (p.root == NULL || strcmp(p.root->name, root) != 0)
        st = error_set(err, ST_INVALID, "The XML's root element must be %s.", root);
    if (st == ST_OK) *out = p.root;
    else s3_xml_free(p.root);
    XML_ParserFree(p.parser);
    buf_deinit(&p.text);
    return st;
}

void s3_xml_free(struct s3_element *root)
{
    while (root != NULL) {
        struct s3_element *next = root->next;
        s3_xml_free(root->first_child);
        mem_free(root->name);
        mem_free(root->text);
        mem_free(root);
        root = next;
    }
}

const struct s3_element *s3_xml_child(const struct s3_element *parent, const char *name)
{
    const struct s3_element *child = parent->first_child;
    while (child != NULL && strcmp(child->name, name) != 0) child = child->next;
    return child;
}

const char *s3_xml_child_text(const struct s3_element *parent, const char *name)
{
    const struct s3_element *child = s3_xml_child(parent, name);
    return child != NULL ? child->text : NULL;
}

enum status s3_xml_check(const struct s3_element *parent, const char *single, const char *repeated, struct error *err)
{
    for (const struct s3_element *child = parent->first_child; child != NULL; child = child->next)
        if (!s3_is_among(child->name, repeated) &&
            (!s3_is_among(child->name, single) || s3_xml_child(parent, child->name) != child))
            return error_set(err, ST_INVALID, "%.80s is unknown in %.80s, or comes twice.", child->name, parent->name);
    return ST_OK;
}

void s3_xml_begin(struct buf *out, const char *root)
{
    bool plain = s3_is_among(root, "Error PostResponse"); /* clients look for these without a namespace */
    buf_printf(out, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<%s%s>", root,
               plain ? "" : " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"");
}

static void put_tag(struct buf *out, struct bytes opening, const char *name)
{
    buf_put_bytes(out, opening);
    buf_put_bytes(out, bytes_str(name));
    buf_put_u8(out, '>');
}

void s3_xml_open(struct buf *out, const char *name) { put_tag(out, BYTES_LIT("<"), name); }
void s3_xml_close(struct buf *out, const char *name) { put_tag(out, BYTES_LIT("</"), name); }

void s3_xml_text(struct buf *out, const char *name, const char *text)
{
    if (text == NULL) return;
    s3_xml_open(out, name);
    while (*text != 0) {
        size_t n = name_character_bytes(text);
        if (n == 0) buf_put_bytes(out, BYTES_LIT("\xef\xbf\xbd"));
        else if (*text == '&') buf_put_bytes(out, BYTES_LIT("&amp;"));
        else if (*text == '<') buf_put_bytes(out, BYTES_LIT("&lt;"));
        else if (*text == '>') buf_put_bytes(out, BYTES_LIT("&gt;"));
        else if ((uint8_t)*text < ' ') buf_printf(out, "&#x%x;", *text);
        else buf_put(out, text, n);
        text += MAX(n, 1);
    }
    s3_xml_close(out, name);
}

void s3_xml_number(struct buf *out, const char *name, uint64_t number)
{
    buf_printf(out, "<%s>%" PRIu64 "</%s>", name, number, name);
}

void s3_xml_flag(struct buf *out, const char *name, bool flag) { s3_xml_text(out, name, flag ? "true" : "false"); }

void s3_xml_time(struct buf *out, const char *name, uint64_t wall_ms)
{
    char text[32];
    s3_format_time(wall_ms, text);
    s3_xml_text(out, name, text);
}

void s3_xml_etag(struct buf *out, const char *etag) { buf_printf(out, "<ETag>&quot;%s&quot;</ETag>", etag); }

void s3_xml_tags(struct buf *out, struct bytes tags)
{
    for (struct pair tag; pairs_next(&tags, &tag);) {
        s3_xml_open(out, "Tag");
        s3_xml_text(out, "Key", tag.name);
        s3_xml_text(out, "Value", tag.value);
        s3_xml_close(out, "Tag");
    }
}
