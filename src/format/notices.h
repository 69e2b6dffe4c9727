/* notices.h - what a reader has skipped, changed or guessed, which its user must be told.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   keeps the first case of each kind, so a file causes a bounded number of notices.
 * Ownership: zero-initialised is empty, and owns nothing.
 * Threading: pure. */
#ifndef CAIRN_FORMAT_NOTICES_H
#define CAIRN_FORMAT_NOTICES_H

#include "base/bytes.h"

enum { NOTICE_BYTES = 400 };

/* How a message spells the options that it suggests. */
enum option_style { STYLE_COMMAND, STYLE_SQL };

enum notice_kind {
    NOTICE_TITLE,
    NOTICE_HEADER_GUESSED,
    NOTICE_NO_HEADER,
    NOTICE_REPEATED_NAME,
    NOTICE_TRIMMED,
    NOTICE_EMPTY_ROW,
    NOTICE_BLANK_LINE,
    NOTICE_REPEATED_HEADER,
    NOTICE_JOINED_LINES,
    NOTICE_LINE_ENDS,
    NOTICE_TOTAL,
    NOTICE_SKIPPED_TOTAL,
    NOTICE_WINDOWS_1252,
    NOTICE_REPEATED_MEMBER,
    NOTICE_SURROGATE,
    NOTICE_OUTSIDE_ARRAY,
    NOTICE_NANOSECONDS,
    NOTICE_KIND_COUNT
};

struct notices {
    unsigned seen, taken; /* a bit for each kind */
    struct {
        uint64_t line; /* 0: none */
        char excerpt[48];
    } first[NOTICE_KIND_COUNT];
};

void notices_add(struct notices *notices, enum notice_kind kind, uint64_t line, struct bytes value);
/* Gives the message of this kind, without its line. False if there is none, or it has been taken before. */
bool notices_take(struct notices *notices, enum notice_kind kind, enum option_style style, char out[NOTICE_BYTES]);

#endif
