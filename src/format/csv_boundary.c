/* csv_boundary.c - finds where a row begins, from the middle of a CSV file.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/csv.h"

static bool is_edge(uint8_t byte, uint8_t delimiter) { return byte == delimiter || byte == '\n' || byte == '\r'; }

/* A quote between a delimiter and an ordinary character opens a value, and one the other way round closes it. The first
 * such quote tells which line ends after it are outside quotes. */
size_t csv_boundary_find(struct bytes window, struct csv_dialect dialect)
{
    uint8_t delimiter = dialect.delimiter, quote = csv_quote(dialect);
    bool has_escape = dialect.escape != 0 && dialect.escape != quote;
    bool known = false, inside = false;
    for (size_t i = 1; i + 1 < window.n; i++) {
        if (known && !inside && window.p[i] == '\n') return i + 1;
        if (has_escape && (inside || !known) && window.p[i] == dialect.escape) {
            i++;
            continue;
        }
        if (window.p[i] != quote) continue;
        uint8_t before = window.p[i - 1], after = window.p[i + 1];
        if (known) {
            inside = !inside && (is_edge(before, delimiter) || before == quote || before == ' ');
        } else if (before != quote && after != quote && is_edge(before, delimiter) != is_edge(after, delimiter) &&
                   before != ' ') {
            known = true;
            inside = is_edge(before, delimiter);
        }
    }
    return 0;
}
