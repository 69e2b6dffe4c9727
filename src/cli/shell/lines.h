/* lines.h - the lines of a script, or of what was typed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a line ends in LF, CRLF or CR, and keeps that ending, because it may be inside a string. format/text.h decodes it.
 * Ownership: a line is borrowed until the next is taken. */
#ifndef CAIRN_CLI_SHELL_LINES_H
#define CAIRN_CLI_SHELL_LINES_H

#include <stdio.h>

#include "format/text.h"

/* Zeroed, it gives the lines that the caller puts into `buffer`. */
struct lines {
    struct buf buffer;
    size_t at;
    uint64_t number;    /* of the line that was taken last */
    bool keeps_all;     /* the buffer keeps the lines that were taken, for lines_rewind */
    struct error fault; /* why the lines have ended early */
    FILE *file;         /* NULL once it has ended */
    struct text text;
};

/* The caller closes the file. A NULL encoding is UTF-8. */
void lines_init(struct lines *lines, FILE *file, const char *encoding);
void lines_init_text(struct text *text, FILE *file, const char *encoding); /* the same text, not divided into lines */
void lines_deinit(struct lines *lines);
bool lines_next(struct lines *lines, struct bytes *out);
bool lines_are_several(const struct lines *lines);
void lines_rewind(struct lines *lines); /* and keeps no more */

#endif
