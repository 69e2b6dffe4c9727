/* s3_xml.h - reads the XML bodies of S3 requests into a tree, and writes those of answers.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    parsing is Expat's. A document type declaration, and with it any entity of the sender's, is refused.
 * Bounds:     S3_XML_DEPTH_MAX levels and S3_XML_ELEMENTS_MAX elements.
 * Threading:  pure. */
#ifndef CAIRN_WIRE_S3_S3_XML_H
#define CAIRN_WIRE_S3_S3_XML_H

#include "base/bytes.h"
#include "base/status.h"

#define S3_XML_DEPTH_MAX    16u
#define S3_XML_ELEMENTS_MAX 100000u

struct s3_element {
    char *name; /* without a namespace prefix */
    char *text; /* what stands before its first child; never NULL */
    struct s3_element *first_child, *next;
};

/* ST_INVALID with a text, also if the root has another name. `salt` seeds the parser's hash tables. */
enum status s3_xml_parse(struct bytes document, const char *root, uint64_t salt, struct s3_element **out,
                         struct error *err);
void s3_xml_free(struct s3_element *root);
const struct s3_element *s3_xml_child(const struct s3_element *parent, const char *name); /* NULL: none */
const char *s3_xml_child_text(const struct s3_element *parent, const char *name);         /* NULL: none */
/* ST_INVALID with a text unless each child is named in one of the two lists of words, and those of `single` come once. */
enum status s3_xml_check(const struct s3_element *parent, const char *single, const char *repeated, struct error *err);

void s3_xml_begin(struct buf *out, const char *root); /* the declaration and the root's start tag */
void s3_xml_open(struct buf *out, const char *name);
void s3_xml_close(struct buf *out, const char *name);
/* A whole element. Text is escaped; what is not UTF-8 becomes U+FFFD. Nothing is written for NULL. */
void s3_xml_text(struct buf *out, const char *name, const char *text);
void s3_xml_number(struct buf *out, const char *name, uint64_t number);
void s3_xml_flag(struct buf *out, const char *name, bool flag);
void s3_xml_time(struct buf *out, const char *name, uint64_t wall_ms);
void s3_xml_etag(struct buf *out, const char *etag);
void s3_xml_tags(struct buf *out, struct bytes tags); /* a Tag element for each pair */

#endif
