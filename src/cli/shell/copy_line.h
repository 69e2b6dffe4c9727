/* copy_line.h - takes the file's name out of the arguments of \copy. The node parses all the rest.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_CLI_SHELL_COPY_LINE_H
#define CAIRN_CLI_SHELL_COPY_LINE_H

#include "base/bytes.h"
#include "base/status.h"

struct copy_line {
    bool is_from;
    struct buf sql;  /* a COPY with STDIN or STDOUT, and a zero */
    struct buf path; /* with a zero; empty for STDIN and STDOUT */
};

/* ST_INVALID, ST_UNSUPPORTED. The caller zeroes *out, and deinits it in any case. */
enum status copy_line_parse(const char *arguments, struct copy_line *out, struct error *err);
void copy_line_deinit(struct copy_line *line);

#endif
