/* text_records.h - the records of one split of a CSV, JSON or text file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a split is a range of bytes. Its two ends are moved forward to where a record begins, by a rule that
 *             depends on the file alone, so neighbours agree. A file that can't be entered in the middle (compressed,
 *             a multi-byte encoding other than UTF-8, one JSON document) belongs to its first split as a whole.
 * Threading:  the session's fiber.
 * Invariants: if a boundary falls inside a quoted CSV value after all, the split before it fails. No row is ever wrong. */
#ifndef CAIRN_SQL_FILES_TEXT_RECORDS_H
#define CAIRN_SQL_FILES_TEXT_RECORDS_H

#include "format/csv_table.h"
#include "sql/files/file_scan.h"
#include "sql/files/inputs.h"
#include "sql/files/old_view_encoding.h"

#define ENCODING_HINT    "Give the file's encoding, such as encoding => 'windows-1252', 'windows-1251' or 'utf-16le'."
#define DAY_ORDER_ADVICE "give date_format or timestamp_format, such as 'DD/MM/YYYY'"

enum record_step { RECORD_READ, RECORD_MALFORMED, RECORD_END, RECORD_FAILED };

struct text_records {
    struct sql_runtime *runtime;
    const struct file_scan *scan;
    struct input_reader *input;
    struct csv_table csv;
    struct notices notices; /* their lines count as `line` does */
    struct bytes null_text;
    uint64_t head_bytes;  /* of the text before the first record */
    uint64_t bytes_taken; /* of the text, by the records so far */
    struct decompressor *decompressor;

    uint64_t start, position, end; /* in the file */
    struct buf piece;
    size_t piece_at, piece_bytes;
    bool read_failed;
    struct sql_error read_error;
    struct text text;
    struct old_view_encoding old_view; /* zeroed for any other scan */
    uint64_t line;                     /* of the last record, where the split's first line is 1 */
    uint64_t record_line;  /* the same, but not counting the empty rows of CSV that follow the last record */
    uint64_t lines_before; /* the split; UINT64_MAX until they are counted */
    struct json_reader *json;
    bool json_lines;
    struct record_field line_field;
};

/* Close it also if this fails. */
bool text_records_open(struct text_records *records, struct sql_runtime *runtime, const struct file_scan *scan,
                       struct input_reader *input, uint64_t start, uint64_t end, struct sql_error *err);
/* The record is borrowed until the next call. The fields of CSV and text have no names, and a CSV record may lack
 * the last ones. RECORD_MALFORMED and
 * RECORD_FAILED fill the error, but only after the first can reading go on. */
enum record_step text_records_next(struct text_records *records, struct record *out, struct sql_error *err);
/* Puts the file and the line of the last record into the error. Returns false. */
bool text_records_blame(struct text_records *records, struct sql_error *err);
void text_records_close(struct text_records *records);

#endif
