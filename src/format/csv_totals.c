/* csv_totals.c - sums of columns, whose notation is not known yet.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/csv_totals.h"

#include <math.h>

#include "base/mem.h"

enum { NUMBER_BYTES_MAX = 40 };
static const uint8_t decimal_separators[] = {'.', ','};

struct column_sum {
    double by_separator[ARRAY_COUNT(decimal_separators)];
};

bool csv_has_total_label(const struct csv_row *row)
{
    static const char *const labels[] = {"total", "totals", "grand total", "subtotal",      "sum",
                                         "summe", "gesamt", "ergebnis",    "gesamtergebnis"};
    size_t first = 0;
    while (first + 1 < row->count && row->fields[first].value.n == 0) first++;
    struct bytes label = text_trim_blanks(row->fields[first].value);
    label.n -= label.n != 0 && label.p[label.n - 1] == ':';
    for (size_t i = 0; label.n != 0 && i < ARRAY_COUNT(labels); i++)
        if ((label.p[0] | 0x20) == labels[i][0] && bytes_equal_nocase(label, labels[i])) return true;
    return false;
}

struct amount {
    double value;
    double unit; /* of its last digit */
};

/* As a spreadsheet shows a number: signs of currencies and separators of thousands are passed over, and (5) is negative. */
static bool read_amount(struct bytes text, uint8_t decimal_separator, struct amount *out)
{
    double digits = 0, scale = 1, sign = 1;
    bool has_digit = false, is_fraction = false;
    if (text.n > NUMBER_BYTES_MAX) return false;
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];
        if (c >= '0' && c <= '9') {
            digits = 10 * digits + (c - '0');
            scale *= is_fraction ? 10 : 1;
            has_digit = true;
        } else if (c == decimal_separator && !is_fraction) {
            is_fraction = true;
        } else if ((c == '-' || c == '(') && !has_digit) {
            sign = -1;
        } else if (c < 0x80 && (c == decimal_separator || strchr(" .,'+$%)", c) == NULL)) {
            return false;
        }
    }
    *out = (struct amount){sign * digits / scale, 1 / scale};
    return has_digit;
}

void csv_sums_add(struct csv_sums *sums, const struct csv_row *row)
{
    if (row->count > sums->count) {
        sums->columns = mem_realloc(sums->columns, row->count * sizeof *sums->columns);
        memset(sums->columns + sums->count, 0, (row->count - sums->count) * sizeof *sums->columns);
        sums->count = row->count;
    }
    sums->rows++;
    for (size_t i = 0; i < row->count; i++) {
        struct amount amount;
        for (size_t k = 0; k < ARRAY_COUNT(decimal_separators); k++)
            if (read_amount(row->fields[i].value, decimal_separators[k], &amount))
                sums->columns[i].by_separator[k] += amount.value;
    }
}

/* Values with decimals may each have been rounded after they were added up. */
static bool is_sum(struct amount total, double sum, uint64_t rows)
{
    double rounding = total.unit < 1 ? total.unit * sqrt((double)rows) : total.unit / 2;
    return total.value != 0 && fabs(total.value - sum) <= rounding + 1e-12 * fabs(sum);
}

/* One column is enough, because others may hold a mean or a year. But two records easily share a value, so below a single
 * row every number must agree. */
bool csv_sums_match(const struct csv_sums *sums, const struct csv_row *row)
{
    size_t numbers = 0, matches = 0;
    for (size_t i = 0; i < MIN(row->count, sums->count); i++) {
        bool is_number = false, is_match = false;
        for (size_t k = 0; k < ARRAY_COUNT(decimal_separators); k++) {
            struct amount total;
            if (!read_amount(row->fields[i].value, decimal_separators[k], &total)) continue;
            is_number |= total.value != 0;
            is_match |= is_sum(total, sums->columns[i].by_separator[k], sums->rows);
        }
        numbers += is_number;
        matches += is_match;
    }
    return matches != 0 && (sums->rows > 1 || matches == numbers);
}

void csv_sums_deinit(struct csv_sums *sums)
{
    mem_free(sums->columns);
    *sums = (struct csv_sums){0};
}
