/* text.h - a window of decoded text that a parser moves through.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   gives UTF-8. The encoding is that of a byte-order mark, which is dropped, or else the one that the caller
 *            names (base/encoding.h). If the first line ends in CRLF or CR, all such line ends become line feeds.
 *            Otherwise carriage returns are left to the parser.
 * Ownership: text_peek is borrowed until the next text_more.
 * Errors:    text_more delivers all text before a fault first, and then returns the fault on every call. */
#ifndef CAIRN_FORMAT_TEXT_H
#define CAIRN_FORMAT_TEXT_H

#include "base/encoding.h"
#include "format/records.h"

#define TEXT_BLOCK_BYTES  (64u << 10)
#define TEXT_SAMPLE_BYTES (256u << 10) /* what detection looks at */

enum line_ends { LINE_ENDS_UNKNOWN, LINE_ENDS_LF, LINE_ENDS_CRLF, LINE_ENDS_CR };

struct text {
    struct byte_source source;
    struct decoder decoder; /* a byte-order mark replaces it */
    enum line_ends line_ends;
    bool keep_invalid; /* UTF-8 is passed on unchecked */
    bool started, source_ended;
    bool held_cr;      /* the decoded text ends in a carriage return that is not in the window yet */
    struct buf raw;    /* read and not yet decoded */
    struct buf window; /* decoded */
    size_t at;         /* of window: what the parser has consumed */
    uint64_t consumed; /* bytes of decoded text before `at` */
    uint64_t line;     /* of `at`, from 1; the parser maintains it */
    bool ended;        /* the window holds all that remains */
    struct error fault;
};

/* The encoding must outlive the text. NULL is UTF-8. */
void text_init(struct text *t, struct byte_source source, const char *encoding);
void text_deinit(struct text *t);
void text_set_encoding(struct text *t, const char *encoding); /* of the bytes that are not decoded yet */

static inline struct bytes text_peek(const struct text *t)
{
    return bytes_of(t->window.p + t->at, t->window.n - t->at);
}
static inline void text_consume(struct text *t, size_t size, uint64_t lines)
{
    t->at += size;
    t->consumed += size;
    t->line += lines;
}
/* Lengthens the window or sets `ended`. It grows in proportion, so that parsing a long record again stays linear.
 * ST_TOO_LARGE once more than RECORD_BYTES_MAX are unconsumed. */
enum status text_more(struct text *t, struct error *err);
/* Up to TEXT_SAMPLE_BYTES of the unconsumed text. *out_whole: nothing follows it. */
struct bytes text_sample(struct text *t, bool *out_whole);

uint64_t text_count_lines(struct bytes text);
struct bytes text_trim_blanks(struct bytes text); /* without spaces, tabs and line ends around it */
/* The start of a value for an error message, without control characters and invalid UTF-8. */
const char *text_excerpt(struct bytes text, char out[48]);

#endif
