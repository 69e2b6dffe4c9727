/* csv_layout.c - finds the delimiter and the header of delimited text.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each candidate delimiter parses the first rows. The right one gives many rows with the same number of fields. */
#include "query/format/csv.h"

#define SURVEY_ROWS 100u

struct row_shape {
    uint64_t line;
    size_t width, extent;
    bool comment;       /* it begins with '#' */
    bool has_gap;       /* a blank field lies between two that are not */
    bool all_words;     /* no field is blank or a number */
    bool blank_follows; /* a blank row comes next */
};

struct survey {
    struct csv_dialect dialect;
    struct row_shape rows[SURVEY_ROWS]; /* without blank ones */
    size_t count;
    size_t width, matching; /* the commonest width above one, and how many rows have it */
};

static size_t line_size(struct bytes text)
{
    const uint8_t *end = memchr(text.p, '\n', text.n);
    return end != NULL ? (size_t)(end - text.p) + 1 : text.n;
}

static struct bytes drop_front(struct bytes text, size_t size) { return bytes_of(text.p + size, text.n - size); }

static void find_common_width(struct survey *s)
{
    for (size_t i = 0; i < s->count; i++) {
        size_t width = s->rows[i].width, matching = 0;
        for (size_t k = 0; k < s->count; k++) matching += s->rows[k].width == width;
        if (width < 2 || matching < s->matching || (matching == s->matching && width < s->width)) continue;
        s->width = width;
        s->matching = matching;
    }
}

static void measure_row(const struct csv_row *row, struct row_shape *shape)
{
    size_t filled = 0;
    shape->width = row->count;
    shape->extent = csv_row_extent(row);
    shape->all_words = true;
    for (size_t i = 0; i < shape->extent; i++) {
        struct bytes value = text_trim_blanks(row->fields[i].value);
        shape->has_gap |= value.n == 0 && filled != 0;
        shape->all_words &= value.n != 0 && !csv_looks_like_number(value);
        filled += value.n != 0;
    }
}

static void survey_rows(struct survey *s, struct csv_dialect dialect, struct bytes text, bool whole, uint64_t line)
{
    struct csv_row row = {0};
    *s = (struct survey){.dialect = dialect};
    while (text.n != 0 && s->count < SURVEY_ROWS) {
        enum status st = csv_row_parse(&row, dialect, text, whole, line, NULL);
        if (st == ST_NOT_READY) break;
        struct row_shape shape = {.line = line, .width = 1, .extent = 1, .comment = text.p[0] == '#'};
        if (st == ST_OK) measure_row(&row, &shape); /* a row that does not parse counts as one field */
        if (shape.extent != 0) s->rows[s->count++] = shape;
        else if (s->count != 0) s->rows[s->count - 1].blank_follows = true;
        line += st == ST_OK ? row.lines : 1;
        text = drop_front(text, st == ST_OK ? row.size : line_size(text));
    }
    csv_row_deinit(&row);
    find_common_width(s);
}

/* A delimiter is plausible if it splits the first row, or half of the rows and more than one. */
static bool is_plausible(const struct survey *s)
{
    return s->matching != 0 && (s->rows[0].width > 1 || (s->matching > 1 && s->matching * 2 >= s->count) ||
                                (s->matching > 1 && s->rows[s->count - 1].width == s->width));
}

/* Positive if `a` fits better, zero if nothing tells them apart. */
static int compare_surveys(const struct survey *a, const struct survey *b)
{
    if (a->matching != b->matching) return a->matching > b->matching ? 1 : -1;
    return (a->width > b->width) - (a->width < b->width);
}

static enum status choose_delimiter(struct bytes text, bool whole, uint64_t line, bool no_quotes, bool prefer_tab,
                                    struct survey *best, struct error *err)
{
    struct survey other;
    uint8_t rival = 0;
    survey_rows(best, (struct csv_dialect){prefer_tab ? '\t' : ',', no_quotes}, text, whole, line);
    if (prefer_tab && is_plausible(best)) return ST_OK;
    for (const char *candidate = prefer_tab ? ",;|" : "\t;|"; *candidate != 0; candidate++) {
        survey_rows(&other, (struct csv_dialect){(uint8_t)*candidate, no_quotes}, text, whole, line);
        if (!is_plausible(&other)) continue;
        int order = is_plausible(best) ? compare_surveys(&other, best) : 1;
        /* Values often contain commas and hardly ever tabs, so tabs win whenever they fit as many rows. */
        if (*candidate == '\t' && other.matching >= best->matching) order = 1;
        else if (best->dialect.delimiter == '\t' && is_plausible(best) && other.matching <= best->matching) order = -1;
        if (order > 0) *best = other;
        if (order >= 0) rival = order == 0 ? (uint8_t)*candidate : 0;
    }
    if (rival == 0) return ST_OK;
    return error_set(err, ST_INVALID, "line %llu: both '%c' and '%c' could be the delimiter: choose with --delimiter",
                     (unsigned long long)line, best->dialect.delimiter, rival);
}

/* Rows above the header fill much less of the table's width than it does, or are set apart from it. */
static uint64_t find_header(const struct survey *s, uint64_t first_line)
{
    size_t extent = 0;
    if (!is_plausible(s)) return first_line;
    for (size_t i = 0; i < s->count; i++)
        if (s->rows[i].width == s->width) extent = MAX(extent, s->rows[i].extent);
    for (size_t i = 0; i + 1 < s->count; i++) {
        const struct row_shape *row = &s->rows[i];
        bool set_apart = row->blank_follows && !s->rows[i + 1].blank_follows && row->extent < extent;
        bool comment = row->comment && row->width != s->width;
        if (!comment && !set_apart && row->extent * 2 > extent) return row->line;
    }
    return s->rows[s->count - 1].line;
}

/* Spreadsheets often have a row of group titles, with gaps, above the names of the columns. */
static enum status check_single_header(const struct survey *s, uint64_t header_line, struct error *err)
{
    for (size_t i = 0; i + 1 < s->count; i++) {
        const struct row_shape *row = &s->rows[i], *next = &s->rows[i + 1];
        if (row->line == header_line && row->has_gap && next->all_words && next->extent >= row->extent)
            return error_set(err, ST_INVALID, "line %llu or line %llu could be the header: choose with --header-line N",
                             (unsigned long long)row->line, (unsigned long long)next->line);
    }
    return ST_OK;
}

/* Excel's first line "sep=;". Returns the delimiter, or 0. */
static uint8_t declared_delimiter(struct bytes text)
{
    size_t at = text.n != 0 && text.p[0] == '"';
    if (text.n < at + 5 || !bytes_equal_nocase(bytes_of(text.p + at, 4), "sep=")) return 0;
    uint8_t delimiter = text.p[at + 4];
    return delimiter > 0x7f || delimiter == '\n' || delimiter == '\r' || delimiter == '"' ? 0 : delimiter;
}

enum status csv_layout_detect(struct bytes sample, bool whole, const struct record_options *options, bool prefer_tab,
                              struct csv_layout *out, struct error *err)
{
    struct survey survey;
    uint8_t declared = declared_delimiter(sample);
    uint8_t delimiter = options->delimiter != 0 ? options->delimiter : declared;
    uint64_t first_line = options->header_line != 0 ? options->header_line : declared != 0 ? 2 : 1;
    enum status st = ST_OK;
    for (uint64_t line = 1; line < first_line && sample.n != 0; line++) sample = drop_front(sample, line_size(sample));
    if (delimiter == 0 && options->format == FORMAT_TSV) delimiter = '\t';
    if (delimiter != 0)
        survey_rows(&survey, (struct csv_dialect){delimiter, options->no_quotes}, sample, whole, first_line);
    else st = choose_delimiter(sample, whole, first_line, options->no_quotes, prefer_tab, &survey, err);
    if (st != ST_OK) return st;
    bool stated = options->header_line != 0 || options->columns != NULL;
    *out = (struct csv_layout){survey.dialect, stated ? first_line : find_header(&survey, first_line)};
    return stated ? ST_OK : check_single_header(&survey, out->header_line, err);
}
