/* notices.c - the messages about what a reader has skipped, changed or guessed.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/notices.h"

#include <stdio.h>

#include "format/text.h"

static const struct {
    const char *before, *after; /* the value */
    const char *options[2];     /* by enum option_style */
} messages[NOTICE_KIND_COUNT] = {
    [NOTICE_TITLE] = {"the table begins here, and the lines from \"",
                      "\" on are skipped as its title",
                      {"--header-line N to choose the line", "skip => N to choose how many"}},
    [NOTICE_HEADER_GUESSED] = {"the first row is taken as the header, but could be data",
                               "",
                               {"--header-line or --columns", "header => true or false"}},
    [NOTICE_NO_HEADER] = {"the first row is taken as data, and not as a header",
                          "",
                          {"--header-line or --columns", "header => true or false"}},
    [NOTICE_REPEATED_NAME] = {"a column that repeats a name gets its position after it, as in \"", "\""},
    [NOTICE_TRIMMED] = {"the header has spaces after its delimiters, so values such as \"", "\" are trimmed"},
    [NOTICE_EMPTY_ROW] = {"rows without any value are skipped", "", {NULL, "keep_empty_rows => true to read them"}},
    [NOTICE_BLANK_LINE] = {"in a file of one column, blank lines are read as empty rows", ""},
    [NOTICE_REPEATED_HEADER] = {"rows that repeat the header are skipped", ""},
    [NOTICE_JOINED_LINES] = {"quotes make one value of lines that could be rows: \"",
                             "\"",
                             {"--no-quotes if they are", "quotes => false if they are"}},
    [NOTICE_LINE_ENDS] = {"line ends inside values are stored as line feeds", ""},
    [NOTICE_TOTAL] = {"the last row looks like a total, and is read as data",
                      "",
                      {"--total-rows skip if it is one", "total_rows => 'skip' if it is one"}},
    [NOTICE_SKIPPED_TOTAL] = {"rows that are labelled as totals are skipped", ""},
    [NOTICE_WINDOWS_1252] = {"the text is not UTF-8, and is read as Windows-1252",
                             "",
                             {NULL, "the option encoding in the view"}},
    [NOTICE_REPEATED_MEMBER] = {"where an object repeats a member, such as \"", "\", the last value counts"},
    [NOTICE_SURROGATE] = {"surrogates without a partner, such as ", ", are read as U+FFFD"},
    [NOTICE_OUTSIDE_ARRAY] = {"values outside the array of records, such as \"",
                              "\", are left out",
                              {"--format jsonl if the whole object is the record"}},
    [NOTICE_NANOSECONDS] = {"nanoseconds, such as those of column \"", "\", are cut to microseconds"},
};

void notices_add(struct notices *notices, enum notice_kind kind, uint64_t line, struct bytes value)
{
    if ((notices->seen >> kind & 1) != 0) return;
    notices->seen |= 1u << kind;
    notices->first[kind].line = line;
    text_excerpt(value, notices->first[kind].excerpt);
}

bool notices_take(struct notices *notices, enum notice_kind kind, enum option_style style, char out[NOTICE_BYTES])
{
    if (((notices->seen & ~notices->taken) >> kind & 1) == 0) return false;
    const char *options = messages[kind].options[style];
    notices->taken |= 1u << kind;
    snprintf(out, NOTICE_BYTES, "%s%s%s%s%s", messages[kind].before, notices->first[kind].excerpt, messages[kind].after,
             options != NULL ? ": give " : "", options != NULL ? options : "");
    return true;
}
