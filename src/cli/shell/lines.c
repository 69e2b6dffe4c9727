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
    size_t size = 0;
    if (!lines->keeps_all && lines->at != 0) {
        buf_consume(&lines->buffer, lines->at);
        lines->at = 0;
    }
    if (lines->buffer.n > PG_MESSAGE_BYTES_MAX) {
        error_set(&lines->fault, ST_TOO_LARGE, "%s is longer than %d bytes",
                  lines->keeps_all ? "without --autocommit the script is one query, and it" : "a line",
                  PG_MESSAGE_BYTES_MAX);
    } else if (lines->is_utf16) {
        (void)text_more(&lines->decoder, &lines->fault);
        size = lines->decoder.window.n - lines->decoder.at;
        if (size != 0) buf_put_bytes(&lines->buffer, text_peek(&lines->decoder));
        text_consume(&lines->decoder, size, 0);
    } else {
        buf_reserve(&lines->buffer, TEXT_BLOCK_BYTES);
        (void)read_file(lines->file, lines->buffer.p + lines->buffer.n, TEXT_BLOCK_BYTES, &size, &lines->fault);
        lines->buffer.n += size;
    }
    if (lines->fault.status != ST_OK || (lines->is_utf16 ? lines->decoder.ended : size == 0)) lines->file = NULL;
}

void lines_init(struct lines *lines, FILE *file)
{
    int first = getc(file);
    if (first != EOF) ungetc(first, file);
    *lines = (struct lines){.file = file, .is_utf16 = first == 0xff || first == 0xfe}; /* neither occurs in UTF-8 */
    if (lines->is_utf16) text_init(&lines->decoder, (struct byte_source){read_file, file}, NULL);
    read_more(lines);
    struct buf *start = &lines->buffer;
    if (start->n < 5) return;
    if (memcmp(start->p, "\xef\xbb\xbf", 3) == 0) buf_consume(start, 3);
    else if (memcmp(start->p, "PGDMP", 5) == 0)
        error_set(&lines->fault, ST_INVALID,
                  "this is a dump in pg_dump's custom format: pipe it through 'pg_restore -f -'");
    else if (memcmp(start->p, "\x1f\x8b", 2) == 0)
        error_set(&lines->fault, ST_INVALID, "the script is compressed: pipe it through gunzip");
}

void lines_deinit(struct lines *lines)
{
    if (lines->is_utf16) text_deinit(&lines->decoder);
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
        if (c == 0) error_set(&lines->fault, ST_INVALID, "the script has a zero byte: save it as text in UTF-8");
        if (c == '\n' || (c == '\r' && peek(lines, size) != '\n')) break;
    }
    if (size == 0 || lines->fault.status != ST_OK) return false;
    *out = bytes_of(lines->buffer.p + lines->at, size);
    lines->at += size;
    lines->number++;
    return true;
}

void lines_rewind(struct lines *lines)
{
    ASSERT(lines->keeps_all);
    lines->keeps_all = false;
    lines->at = lines->number = 0;
}
