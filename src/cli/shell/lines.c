/* lines.c - the lines of a script.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/shell/lines.h"

#include <errno.h>

#include "format/pg_message.h"

static enum status read_file(void *file, uint8_t *out, size_t max, size_t *out_size, struct error *err)
{
    *out_size = fread(out, 1, max, file);
    return ferror(file) ? error_set(err, ST_IO, "the script can't be read: %s", strerror(errno)) : ST_OK;
}

static void read_more(struct lines *lines)
{
    struct error numbered; /* by a line that the text does not know */
    if (!lines->keeps_all && lines->at != 0) {
        buf_consume(&lines->buffer, lines->at);
        lines->at = 0;
    }
    if (lines->buffer.n > PG_MESSAGE_BYTES_MAX) {
        error_set(&lines->fault, ST_TOO_LARGE, "%s is longer than %d bytes",
                  lines->keeps_all ? "the first statement" : "a line", PG_MESSAGE_BYTES_MAX);
    } else if (text_more(&lines->text, &numbered) != ST_OK) {
        lines->fault = lines->text.fault;
    } else if (text_peek(&lines->text).n != 0) {
        buf_put_bytes(&lines->buffer, text_peek(&lines->text));
        text_consume(&lines->text, text_peek(&lines->text).n, 0);
    }
    if (lines->fault.status != ST_OK || lines->text.ended) lines->file = NULL;
}

void lines_init_text(struct text *text, FILE *file, const char *encoding)
{
    text_init(text, (struct byte_source){read_file, file}, encoding);
    text->line_ends = LINE_ENDS_LF; /* carriage returns stay as they are */
}

void lines_init(struct lines *lines, FILE *file, const char *encoding)
{
    enum { GZIP_FIRST_BYTE = 0x1f };
    *lines = (struct lines){.file = file};
    lines_init_text(&lines->text, file, encoding);
    read_more(lines);
    const struct buf *start = &lines->buffer;
    if (start->n >= 5 && memcmp(start->p, "PGDMP", 5) == 0)
        error_set(&lines->fault, ST_INVALID,
                  "this is a dump in pg_dump's custom format: pipe it through 'pg_restore -f -'");
    else if (start->n != 0 && start->p[0] == GZIP_FIRST_BYTE)
        error_set(&lines->fault, ST_INVALID, "the script is compressed: pipe it through gunzip");
}

void lines_deinit(struct lines *lines)
{
    text_deinit(&lines->text);
    buf_deinit(&lines->buffer);
}

/* The byte at this distance from the start of the next line, or EOF. */
static int peek(struct lines *lines, size_t distance)
{
    while (lines->at + distance >= lines->buffer.n && lines->file != NULL) read_more(lines);
    return lines->at + distance < lines->buffer.n ? lines->buffer.p[lines->at + distance] : EOF;
}

bool lines_next(struct lines *lines, struct bytes *out)
{
    size_t size = 0;
    for (int c; lines->fault.status == ST_OK && (c = peek(lines, size)) != EOF;) {
        size++;
        if (c == 0)
            error_set(&lines->fault, ST_INVALID,
                      "the script has a zero byte: name its encoding, such as --encoding utf-16le");
        if (c == '\n' || (c == '\r' && peek(lines, size) != '\n')) break;
    }
    if (size == 0 || lines->fault.status != ST_OK) return false;
    *out = bytes_of(lines->buffer.p + lines->at, size);
    lines->at += size;
    lines->number++;
    return true;
}

bool lines_are_several(const struct lines *lines) { return lines->number > 1 || lines->at < lines->buffer.n; }

void lines_rewind(struct lines *lines)
{
    ASSERT(lines->keeps_all);
    lines->keeps_all = false;
    lines->at = lines->number = 0;
}
