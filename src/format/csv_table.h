/* csv_table.h - the table in delimited text: where it begins, its columns, and which rows are records.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   makes these decisions for `cairn load` and read_csv alike. After the head, the caller parses each row into
 *            `row`, from anywhere in the file, and asks what it is.
 * Ownership: the notices must outlive the table. Deinit it also if reading the head fails.
 * Threading: pure. */
#ifndef CAIRN_FORMAT_CSV_TABLE_H
#define CAIRN_FORMAT_CSV_TABLE_H

#include "base/arena.h"
#include "format/csv_totals.h"

/* Why the head could mean two things. The caller names its option that decides it. */
enum csv_doubt {
    CSV_NO_DOUBT,
    CSV_DOUBT_DELIMITER,
    CSV_DOUBT_HEADER,      /* layout.header_line could be names or data */
    CSV_DOUBT_HEADER_LINE, /* layout.header_line or layout.rival_line could be the header */
};

struct csv_table {
    struct csv_options options;
    struct notices *notices;
    struct csv_layout layout;
    enum csv_doubt doubt;
    struct csv_row row;
    struct arena arena;
    struct bytes *names;  /* distinct; a zero byte follows each */
    struct bytes *header; /* the fields of that row, trimmed; NULL without one */
    bool *unnamed;        /* for each column: the header, or the given list, has no name for it */
    size_t columns, header_count;
    size_t required; /* the columns up to the last one with a name */
    bool has_header;
    bool padded; /* a space follows each delimiter of the header, so unquoted values are trimmed */
    bool
        last_is_total; /* the latest record is labelled as a sum of the others, and the user has not said what such a row is */
    bool adds_up;     /* the caller sets it if it will judge every row of the file, and wants last_is_sum */
    bool last_is_sum; /* the latest record has that label, and adds up the file or the rows since the label before */
    bool has_groups;  /* a record has had that label */
    struct csv_sums of_file, of_group;
};

/* Consumes the text before the first record. Text without any row has no columns. */
enum status csv_table_read_head(struct csv_table *table, struct text *text, const struct csv_options *options,
                                struct notices *notices, struct error *err);
void csv_table_deinit(struct csv_table *table);

enum csv_verdict { ROW_IS_RECORD, ROW_IS_SKIPPED, ROW_IS_TOO_LONG, ROW_IS_TOO_SHORT };

/* Judges table->row, and trims its values if the file is padded. */
enum csv_verdict csv_table_judge_row(struct csv_table *table, uint64_t line);
void csv_table_trim_row(struct csv_table *table, uint64_t line); /* only that, for a record that was parsed again */

#endif
