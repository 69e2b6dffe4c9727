/* csv_layout.c - finds the delimiter and the header of delimited text.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each candidate delimiter parses the first rows. The right one gives many rows with the same number of fields. */
#include "format/csv.h"

#include "base/mem.h"

struct row_shape {
    uint64_t line;
    const uint8_t *start;
    size_t width, extent;
    bool comment;       /* it begins with '#' */
    bool has_gap;       /* a blank field lies between two that are not */
    bool all_words;     /* no field is blank or a number */
    bool padded;        /* a space follows each delimiter */
    bool blank_follows; /* a blank row comes next */
};

struct survey {
    struct csv_dialect dialect;
    struct row_shape rows[CSV_SURVEY_ROWS]; /* without blank ones */
    size_t count;
    size_t width, matching; /* the commonest width above one, and how many rows have it */
};

static size_t line_size(struct bytes text)
{
    size_t size = 0;
    while (size < text.n && text.p[size] != '\n' && text.p[size] != '\r') size++;
    if (size + 1 < text.n && text.p[size] == '\r' && text.p[size + 1] == '\n') size++;
    return MIN(size + 1, text.n);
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
    shape->padded = csv_row_is_padded(row);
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
    while (text.n != 0 && s->count < CSV_SURVEY_ROWS) {
        enum status st = csv_row_parse(&row, dialect, text, whole, line, NULL);
        if (st == ST_NOT_READY) break;
        struct row_shape shape = {.line = line, .start = text.p, .width = 1, .extent = 1, .comment = text.p[0] == '#'};
        if (st == ST_OK) measure_row(&row, &shape); /* a row that does not parse counts as one field */
        if (shape.extent != 0) s->rows[s->count++] = shape;
        else if (s->count != 0 && row.count != 0) s->rows[s->count - 1].blank_follows = true;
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

static enum status choose_delimiter(struct bytes text, bool whole, uint64_t line, struct csv_dialect dialect,
                                    bool prefer_tab, struct survey *best, struct error *err)
{
    struct survey other;
    uint8_t rival = 0;
    dialect.delimiter = prefer_tab ? '\t' : ',';
    survey_rows(best, dialect, text, whole, line);
    if (prefer_tab && is_plausible(best)) return ST_OK;
    for (const char *candidate = prefer_tab ? ",;|" : "\t;|"; *candidate != 0; candidate++) {
        dialect.delimiter = (uint8_t)*candidate;
        survey_rows(&other, dialect, text, whole, line);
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
static size_t find_header(const struct survey *s)
{
    size_t extent = 0;
    if (!is_plausible(s)) return 0;
    for (size_t i = 0; i < s->count; i++)
        if (s->rows[i].width == s->width) extent = MAX(extent, s->rows[i].extent);
    for (size_t i = 0; i + 1 < s->count; i++) {
        const struct row_shape *row = &s->rows[i];
        bool set_apart = row->blank_follows && !s->rows[i + 1].blank_follows && row->extent < extent;
        bool comment = row->comment && row->width != s->width;
        if (!comment && !set_apart && row->extent * 2 > extent) return i;
    }
    return s->count - 1;
}

/* Spreadsheets often have a row of group titles, with gaps, above the names of the columns. */
static uint64_t find_rival(const struct survey *s, size_t header)
{
    if (header + 1 >= s->count) return 0;
    const struct row_shape *row = &s->rows[header], *next = &s->rows[header + 1];
    return row->has_gap && next->all_words && next->extent >= row->extent ? next->line : 0;
}

/* ---- names or data ---- */

enum { HAS_NUMBER = 1, HAS_WORD = 2 };

/* For each column of the rows in `text`, which of the two it holds. */
static void survey_columns(struct csv_dialect dialect, struct bytes text, bool whole, uint8_t *out, size_t columns)
{
    struct csv_row row = {0};
    for (size_t count = 0; count < CSV_SURVEY_ROWS && text.n != 0; count++) {
        if (csv_row_parse(&row, dialect, text, whole, 1, NULL) != ST_OK) break;
        for (size_t i = 0; i < MIN(row.count, columns); i++) {
            struct bytes value = text_trim_blanks(row.fields[i].value);
            if (value.n != 0) out[i] |= csv_looks_like_number(value) ? HAS_NUMBER : HAS_WORD;
        }
        text = drop_front(text, row.size);
    }
    csv_row_deinit(&row);
}

/* Tables with a column for each period have years, dates or ranges as names. */
static bool may_name_period(struct bytes text)
{
    int64_t year;
    size_t separators = 0;
    if (bytes_to_i64(text, &year)) return year >= 1900 && year <= 2100;
    for (size_t i = 1; i < text.n; i++) separators += text.p[i] == '.' ? 1 : strchr("-/:", text.p[i]) != NULL ? 2 : 0;
    return separators >= 2;
}

/* A word above a column of numbers is a name. Without one, numbers in the first row suggest data, unless they count up as
 * the names 0, 1, 2 do, or could be periods. A row that begins with a word and has other numbers could be either. */
static enum csv_first_row judge_row(const struct csv_row *row, const uint8_t *below, bool *out_is_guess)
{
    size_t numbers = 0, periods = 0, steps = 0;
    int64_t previous = INT64_MAX, integer;
    bool has_name = false;
    for (size_t i = 0; i < row->count; i++) {
        struct bytes value = text_trim_blanks(row->fields[i].value);
        if (!csv_looks_like_number(value)) {
            has_name |= value.n != 0 && below[i] == HAS_NUMBER;
            continue;
        }
        numbers++;
        periods += may_name_period(value);
        if (!bytes_to_i64(value, &integer)) continue;
        steps += previous < integer && previous + 1 == integer;
        previous = integer;
    }
    bool counts_up = numbers > 1 && steps + 1 == numbers;
    if (csv_looks_like_number(row->fields[0].value))
        return has_name || (counts_up && numbers == row->count) ? FIRST_ROW_UNCLEAR : FIRST_ROW_DATA;
    bool has_index = row->fields[0].value.n == 0 && numbers + 1 == row->count; /* as pandas writes: ",0" */
    *out_is_guess = !has_name && !has_index;
    return has_name || periods == numbers || counts_up || has_index || below[0] == 0 ? FIRST_ROW_NAMES
                                                                                     : FIRST_ROW_UNCLEAR;
}

static enum csv_first_row judge_first_row(struct csv_dialect dialect, struct bytes text, bool whole, bool *out_is_guess)
{
    struct csv_row row = {0};
    enum csv_first_row verdict = FIRST_ROW_NAMES;
    if (csv_row_parse(&row, dialect, text, whole, 1, NULL) == ST_OK && row.count != 0) {
        uint8_t *below = mem_zalloc(row.count);
        survey_columns(dialect, drop_front(text, row.size), whole, below, row.count);
        verdict = judge_row(&row, below, out_is_guess);
        mem_free(below);
    }
    csv_row_deinit(&row);
    return verdict;
}

/* ---- the layout ---- */

uint8_t csv_declared_delimiter(struct bytes text)
{
    size_t at = text.n != 0 && text.p[0] == '"';
    if (text.n < at + 5 || !bytes_equal_nocase(bytes_of(text.p + at, 4), "sep=")) return 0;
    uint8_t delimiter = text.p[at + 4];
    return delimiter > 0x7f || delimiter == '\n' || delimiter == '\r' || delimiter == '"' ? 0 : delimiter;
}

/* "name" above "Lee, Ann" and "Ray, Bob" is the header of one column whose values lack quotes. That is likely if nothing
 * sets the title apart, and either the user has said that the file begins with a header, or the rows are spaced as prose. */
static bool title_may_be_header(const struct survey *s, size_t header, const struct csv_options *options)
{
    const struct row_shape *row = &s->rows[header], *above = row - 1;
    return !above->blank_follows && !above->comment && above->width < row->width &&
           (options->header == HEADER_PRESENT || row->padded);
}

enum status csv_layout_detect(struct bytes sample, bool whole, uint64_t first_line, const struct csv_options *options,
                              struct csv_layout *out, struct error *err)
{
    struct survey survey;
    enum status st = ST_OK;
    if (options->dialect.delimiter != 0) survey_rows(&survey, options->dialect, sample, whole, first_line);
    else st = choose_delimiter(sample, whole, first_line, options->dialect, options->prefer_tab, &survey, err);
    if (st != ST_OK) return st;
    *out = (struct csv_layout){survey.dialect, first_line};
    if (survey.count == 0) return ST_OK;
    bool stated = options->skip_stated || options->header == HEADER_ABSENT;
    size_t header = stated ? 0 : find_header(&survey);
    const struct row_shape *row = &survey.rows[header];
    out->first_row = judge_first_row(survey.dialect, drop_front(sample, (size_t)(row->start - sample.p)), whole,
                                     &out->names_are_guess);
    if (header != 0) { /* what was taken for a title may be a header with few names */
        out->first_row = out->first_row == FIRST_ROW_NAMES ? FIRST_ROW_NAMES : FIRST_ROW_UNCLEAR;
        out->header_line = row->line;
        out->header_offset = (size_t)(row->start - sample.p);
        struct bytes title = drop_front(sample, (size_t)(survey.rows[0].start - sample.p));
        out->title = text_trim_blanks(bytes_of(title.p, line_size(title)));
        out->title_line = survey.rows[0].line;
        out->title_may_be_header = out->names_are_guess && title_may_be_header(&survey, header, options);
    }
    if (!stated && out->first_row != FIRST_ROW_DATA) out->rival_line = find_rival(&survey, header);
    return ST_OK;
}
