/* splitter.h - finds the statements and the backslash commands in lines of SQL.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a semicolon ends a statement unless it is in quotes, a comment, parentheses or BEGIN ATOMIC … END. The node's
 *            parser can't do this job, because it needs whole and valid statements.
 * Ownership: a zeroed splitter is empty. splitter_reset frees it, and makes it empty again.
 * Threading: pure. */
#ifndef CAIRN_CLI_SHELL_SPLITTER_H
#define CAIRN_CLI_SHELL_SPLITTER_H

#include "base/bytes.h"

enum split_place { IN_CODE, IN_STRING, IN_NAME, IN_DOLLAR_STRING, IN_COMMENT };
enum split_event { SPLIT_NEEDS_LINE, SPLIT_STATEMENT, SPLIT_COMMAND };

struct splitter {
    struct buf text; /* the statement so far, from its first token */
    uint64_t line;   /* of that token */
    enum split_place place;
    size_t parentheses;

    size_t comments, blocks; /* that are open */
    bool has_escapes;        /* the string that is open, or is the last token, began with E */
    struct buf delimiter;    /* of the open dollar-quoted string */
    char previous[16];       /* the last token, in lower case */
    char outline[512];       /* the first tokens outside parentheses, in lower case, each followed by a space */
};

/* Takes bytes from the front of a whole line, up to the next event. After SPLIT_STATEMENT the caller resets the splitter.
 * After SPLIT_COMMAND the line begins with the backslash. */
enum split_event splitter_feed(struct splitter *splitter, struct bytes *line, uint64_t line_number);
/* At the end of the input. Returns whether a statement without a semicolon is left. */
bool splitter_finish(struct splitter *splitter);
void splitter_reset(struct splitter *splitter);

/* What the statement that has ended does to a transaction block. */
enum split_control { SPLIT_NO_CONTROL, SPLIT_BEGINS, SPLIT_COMMITS, SPLIT_ROLLS_BACK, SPLIT_SETS_LOCALLY };
enum split_control splitter_control(const struct splitter *splitter);

#endif
