/* json_records.h - the objects of a JSON array, or of JSON Lines, as records.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: in a document, the records are the elements of the top-level array, or of the one array of objects inside
 *          the top-level object. In JSON Lines each top-level object is a record. Numbers stay as written.
 *          Of the members of a record that have one name, only the last is a field. */
#ifndef CAIRN_FORMAT_JSON_RECORDS_H
#define CAIRN_FORMAT_JSON_RECORDS_H

#include "format/text.h"

struct json_reader;

/* Tells FORMAT_JSON from FORMAT_JSONL by the start of the text; a lone object without records inside is one record.
 * Fails if the sample already shows two arrays that could hold the records. */
enum status json_reader_survey(struct bytes sample, bool whole, enum record_format *out, struct error *err);

/* `array` names the member that holds the records; NULL finds it. The notices must outlive the reader. */
struct json_reader *json_reader_new(enum record_format format, const char *array, struct notices *notices);
void json_reader_free(struct json_reader *json);
enum status json_reader_next(struct json_reader *json, struct text *text, struct record *out, struct error *err);
/* For JSON Lines that the caller cuts: a line without white space around it. After an error the reader can only be freed. */
enum status json_reader_line(struct json_reader *json, struct bytes line, uint64_t number, struct record *out,
                             struct error *err);
const char *json_reader_array(const struct json_reader *json); /* an excerpt of that member's name; "" if none */

#endif
