/* csv.h - rows of delimited text, and their layout.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Format: RFC 4180 with any delimiter. A quote inside an unquoted field is an ordinary character, and spaces may stand
 *         around a quoted field. With tabs, a field whose quotes are not well formed is taken as it is, because most
 *         programs write TSV without quoting. */
#ifndef CAIRN_FORMAT_CSV_H
#define CAIRN_FORMAT_CSV_H

#include "format/text.h"

struct csv_dialect {
    uint8_t delimiter;
    bool no_quotes;
    uint8_t quote, escape, comment; /* as in struct record_options */
};

static inline uint8_t csv_quote(struct csv_dialect dialect) { return dialect.quote != 0 ? dialect.quote : '"'; }

/* One parsed row. The fields' values point into the input, or into `unescaped`. */
struct csv_row {
    struct record_field *fields; /* without names */
    size_t count, capacity;
    struct buf unescaped;
    size_t size;        /* bytes of input, with the line end */
    uint64_t lines;     /* line ends within `size` */
    bool has_line_ends; /* inside its values */
};

/* Parses the first row of `in`, which begins on `line`. ST_NOT_READY: the row may continue (never if `last`).
 * A comment is a row without fields. */
enum status csv_row_parse(struct csv_row *row, struct csv_dialect dialect, struct bytes in, bool last, uint64_t line,
                          struct error *err);
/* Parses the row at this offset of the unconsumed text, and reads as much as that needs. ST_NOT_FOUND: the text has ended. */
enum status csv_row_peek(struct csv_row *row, struct csv_dialect dialect, struct text *text, size_t offset,
                         struct error *err);
void csv_row_deinit(struct csv_row *row);
/* The number of fields up to the last one that is not blank. */
size_t csv_row_extent(const struct csv_row *row);
/* Whether a space follows each delimiter of a header. The unquoted values of such a file are to be trimmed. */
bool csv_row_is_padded(const struct csv_row *header);
/* Digits and the punctuation of numbers, dates and times only. */
bool csv_looks_like_number(struct bytes text);

/* The offset of a row's start in a window that begins anywhere in a file; 0 if its quotes do not show one (csv_boundary.c).
 * Odd quoting can mislead it. The text before that offset then ends in an open quote, which its reader must check. */
size_t csv_boundary_find(struct bytes window, struct csv_dialect dialect);

enum csv_header { HEADER_DETECT, HEADER_PRESENT, HEADER_ABSENT };
/* By default, a row without any value is a record only in a file of one column, or with HEADER_ABSENT. */
enum csv_empty_rows { EMPTY_ROWS_DEFAULT, EMPTY_ROWS_KEPT, EMPTY_ROWS_SKIPPED };

/* What the user has stated. Zero-initialised detects everything. */
struct csv_options {
    struct csv_dialect dialect;
    enum csv_header header;
    enum csv_empty_rows empty_rows;
    enum total_rows total_rows;
    uint64_t skip; /* lines before the table */
    bool skip_stated, short_rows, prefer_tab;
    bool is_exact;     /* the file's writer has stated its layout, and every row is a record as it stands */
    const char *names; /* separated by commas, in place of the header's; or NULL */
    /* A row with a name that the user expects is the header, whatever else it looks like. May be NULL. */
    bool (*has_known_name)(const void *ctx, const struct csv_row *row);
    const void *ctx;
};

#define CSV_SURVEY_ROWS 100u /* that show the layout */

/* What the first row of the table is, to judge by its values and those below them. */
enum csv_first_row { FIRST_ROW_NAMES, FIRST_ROW_DATA, FIRST_ROW_UNCLEAR };

struct csv_layout {
    struct csv_dialect dialect;
    uint64_t header_line; /* lines before it are skipped; without a header, the first line of data */
    size_t header_offset; /* of that line in the sample */
    enum csv_first_row first_row;
    bool
        names_are_guess; /* with FIRST_ROW_NAMES: nothing tells the row from those below it, but most files have a header */
    uint64_t rival_line; /* a later line that could as well be the header; 0: none */
    uint64_t title_line; /* of the first row that is skipped as a title; 0: none */
    struct bytes title;  /* that line, in the sample */
    bool title_may_be_header;
};

/* Finds the delimiter and the header from the start of the text (csv_layout.c). ST_INVALID: two delimiters fit equally. */
enum status csv_layout_detect(struct bytes sample, bool whole, uint64_t first_line, const struct csv_options *options,
                              struct csv_layout *out, struct error *err);
/* The delimiter that Excel's first line "sep=;" declares, or 0. */
uint8_t csv_declared_delimiter(struct bytes text);

#endif
