/* csv_boundary.c - finds where a row begins, from the middle of a CSV file.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/format/csv.h"

static bool is_edge(uint8_t byte, uint8_t delimiter) { return byte == delimiter || byte == '\n' || byte == '\r'; }

/* A quote between a delimiter and an ordinary character opens a value, and one the other way round closes it. The first
 * such quote tells which line ends after it are outside quotes. */
size_t csv_boundary_find(struct bytes window, uint8_t delimiter)
{
    bool known = false, inside = false;
    for (size_t i = 1; i + 1 < window.n; i++) {
        if (known && !inside && window.p[i] == '\n') return i + 1;
        if (window.p[i] != '"') continue;
        uint8_t before = window.p[i - 1], after = window.p[i + 1];
        if (known) {
            inside = !inside && (is_edge(before, delimiter) || before == '"' || before == ' ');
        } else if (before != '"' && after != '"' && is_edge(before, delimiter) != is_edge(after, delimiter) &&
                   before != ' ') {
            known = true;
            inside = is_edge(before, delimiter);
        }
    }
    return 0;
}
