/* output.h - prints results as tables, as CSV or as JSON.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_SHELL_OUTPUT_H
#define CAIRN_CLI_SHELL_OUTPUT_H

#include "cli/client/sql_client.h"

/* A result is kept until it is whole, because a column is as wide as its widest value. */
struct output {
    bool is_for_scripts; /* rows are printed as they come, and nothing else is */
    bool json;           /* for scripts, in place of CSV */
    bool expanded;       /* each value has a line of its own */
    bool uses_pager;
    bool omits_count; /* of rows, below a table */
    bool has_copied;  /* standard output holds rows of COPY */

    bool open;
    size_t column_count, row_count;
    struct buf types;  /* a uint32_t for each column */
    struct buf widths; /* a uint32_t for each column */
    struct buf cells;  /* the header, then the rows; each cell with its length before it */
};

struct sql_client_handler output_begin(struct output *output); /* for one query */
void output_deinit(struct output *output);
/* Control characters are shown escaped, so that a value can't steer the terminal. */
void output_put_printable(struct buf *out, struct bytes text);
void output_complain(const char *format, ...) __attribute__((format(printf, 1, 2))); /* one printable line, to stderr */

#endif
