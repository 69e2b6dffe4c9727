/* infer.c - the columns of a set of files, from a sample of them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>
#include <strings.h>

#include "base/decompress.h"
#include "format/parquet/parquet.h"
#include "sql/catalog/txn/txn.h"
#include "sql/files/text_records.h"

enum { SAMPLED_FILES_MAX = 8, FOOTERS_SEARCHED_MAX = 100, SAMPLE_BYTES_MIN = 16 << 10, COMPRESSION_RATIO = 4 };

struct column_facts {
    struct column_survey survey;      /* CSV, JSON, and directories */
    const struct type_choice *choice; /* or NULL */
    uint32_t guessed_type;            /* Parquet: that of a file which has only NULLs in it */
    int32_t guessed_typmod;
    bool is_unnamed; /* CSV: its field in the header is empty */
};

struct inference {
    struct sql_txn *txn;
    struct file_scan *scan;
    struct arena *arena;
    struct sql_error *err;
    struct arena scratch;
    struct input_client client;
    struct column_facts *facts; /* for each column */
    struct number_evidence evidence;
    double sampled_rows, sampled_bytes; /* the bytes are those of the files */
    bool has_noted_header;
};

/* ---- types; TYPE_NONE is that of a column with only NULLs so far ---- */

/* The type that holds the values of both, or TYPE_NONE. */
static uint32_t wider_type(uint32_t a, uint32_t b)
{
    static const uint32_t ladders[][6] = {{TYPE_INT4, TYPE_INT8, TYPE_NUMERIC, TYPE_FLOAT8},
                                          {TYPE_FLOAT4, TYPE_FLOAT8},
                                          {TYPE_DATE, TYPE_TIMESTAMP, TYPE_TIMESTAMPTZ}};
    if (a == b || a == TYPE_NONE || b == TYPE_NONE) return a != TYPE_NONE ? a : b;
    for (size_t i = 0; i < ARRAY_COUNT(ladders); i++) {
        size_t found = 0;
        for (const uint32_t *type = ladders[i]; *type != TYPE_NONE; type++)
            if ((*type == a || *type == b) && ++found == 2) return *type;
    }
    return TYPE_NONE;
}

/* The reader checks the values of a chosen type, unless they come from a path. */
static void explain_column(struct inference *inference, const struct file_column *column,
                           const struct column_facts *facts, struct column_reading reading)
{
    const struct file_scan *scan = inference->scan;
    char text[NOTICE_BYTES];
    bool is_cast = scan->declared || (facts->choice != NULL && column->origin == FROM_DIRECTORY);
    bool is_inferred_text = column->type == TYPE_TEXT && facts->choice == NULL && !scan->all_text &&
                            column->origin == FROM_RECORD;
    bool warns = reading.doubt == DOUBT_DAY_ORDER;
    bool explains = is_cast ? column_explain_cast(&facts->survey, reading, column_type_of_sql(column->type), text)
                            : is_inferred_text && column_explain_text(&facts->survey, reading, STYLE_SQL, text);
    if (explains)
        sql_txn_notice(inference->txn, warns ? "WARNING" : "NOTICE", warns ? "01000" : "00000", "%s: column \"%s\" %s",
                       scan->path, column->name, text);
    if (warns && scan->declared && type_category(column->type) == 'D' &&
        strcmp(scan->encoding, ENCODING_OF_OLD_VIEW) == 0)
        sql_txn_notice(
            inference->txn, "WARNING", "01000",
            "%s: column \"%s\" is read month first, but its dates could begin with the day or the month: give "
            "date_format, such as 'DD/MM/YYYY'",
            scan->path, column->name);
}

/* A declared column in plain notation is read by a cast, which refuses dates of an open order. So a stated format must apply even
 * if the sample has only ISO dates, and the reader must be told if the sample has shown the month first. */
static enum notation detected_notation(const struct file_scan *scan, const struct column_survey *survey,
                                       struct column_reading reading, enum column_type type)
{
    if (scan->declared) reading.type = COLUMN_TEXT;
    enum notation notation = column_notation_as(reading, &scan->types, type);
    bool is_cast = scan->declared && notation == NOTATION_PLAIN && column_type_is_time(type);
    return is_cast && column_shows_month_first(survey) ? NOTATION_MONTH_FIRST : notation;
}

static bool check_day_order(struct inference *inference, const struct file_column *column,
                            const struct column_survey *survey, struct column_reading reading)
{
    const struct file_scan *scan = inference->scan;
    struct sql_context context = sql_txn_local_context(inference->txn, inference->arena, inference->err);
    bool is_excused = scan->declared ? file_scan_casts_any_date(scan, &context) : reading.doubt != DOUBT_DAY_ORDER;
    if (is_excused || !column_order_is_open(survey, column_type_of_sql(column->type), column->notation)) return true;
    return sql_fail(inference->err, "22007",
                    "%s: column \"%s\": its dates could begin with the day or the month: " DAY_ORDER_ADVICE, scan->path,
                    column->name);
}

static bool decide_column(struct inference *inference, struct file_column *column, const struct column_facts *facts)
{
    const struct file_scan *scan = inference->scan;
    if (column->origin == FROM_RECORD && scan->format == FILE_PARQUET) {
        if (column->type != TYPE_NONE) return true;
        column->type = facts->guessed_type;
        column->typmod = facts->guessed_typmod;
        return true;
    }
    struct column_reading reading = column_survey_decide(&facts->survey, &scan->types, inference->evidence);
    if (column->origin != FROM_RECORD) { /* a path's values are read by SQL's input functions */
        reading = column_survey_decide(&facts->survey, &(struct type_options){0}, (struct number_evidence){0});
        if (reading.cast_notation != NOTATION_PLAIN || reading.doubt != DOUBT_NONE || reading.cast_type == COLUMN_TEXT)
            reading = (struct column_reading){COLUMN_TEXT, .cast_type = COLUMN_TEXT};
    }
    enum column_type type = scan->declared            ? column_type_of_sql(column->type)
                            : facts->choice != NULL   ? facts->choice->type
                            : scan->all_text          ? COLUMN_TEXT
                            : scan->infers_cast_types ? reading.cast_type
                                                      : reading.type;
    bool knows_notation = facts->choice != NULL && facts->choice->notation != NOTATION_PLAIN;
    if (!scan->declared) column->type = column_type_to_sql(type);
    column->notation = knows_notation ? facts->choice->notation
                                      : detected_notation(scan, &facts->survey, reading, type);
    if (knows_notation && column->origin != FROM_RECORD)
        return sql_fail(inference->err, "22023", "column \"%s\" comes from directories, and can't have a notation",
                        column->name);
    if (reading.doubt == DOUBT_DECIMAL && column_type_is_number(type) && !knows_notation) {
        sql_error_set(inference->err, "22P04",
                      "%s: column \"%s\": a number such as 1.200 could have decimals or thousands", scan->path,
                      column->name);
        return sql_hint(inference->err, "Give decimal_separator => '.' or decimal_separator => ','.");
    }
    if (!check_day_order(inference, column, &facts->survey, reading)) return false;
    explain_column(inference, column, facts, reading);
    return true;
}

static bool decide_columns(struct inference *inference)
{
    struct file_scan *scan = inference->scan;
    for (size_t i = 0; i < scan->column_count; i++)
        if (scan->columns[i].origin == FROM_RECORD)
            number_evidence_add(&inference->evidence, &inference->facts[i].survey);
    for (size_t i = 0; i < scan->column_count; i++)
        if (!decide_column(inference, &scan->columns[i], &inference->facts[i])) return false;
    return true;
}

/* ---- columns ---- */

/* `likely` is where it probably is. */
static struct file_column *find_column(const struct file_scan *scan, struct bytes name, size_t likely)
{
    for (size_t i = 0; i < scan->column_count; i++) {
        struct file_column *column = &scan->columns[(likely + i) % scan->column_count];
        if (bytes_equal(bytes_str(column->name), name)) return column;
    }
    return NULL;
}

static void add_facts(struct inference *inference, size_t count)
{
    inference->facts = arena_grow(inference->arena, inference->facts, count, sizeof *inference->facts);
    inference->facts[count] = (struct column_facts){0};
}

/* NULL: it has failed. */
static struct file_column *add_column(struct inference *inference, struct bytes name, enum column_origin origin)
{
    struct file_scan *scan = inference->scan;
    if (!sql_check_utf8(name, inference->err)) return NULL;
    if (scan->column_count == RELATION_COLUMNS_MAX) {
        sql_error_set(inference->err, "54011", "the files have more than %d columns", RELATION_COLUMNS_MAX);
        return NULL;
    }
    add_facts(inference, scan->column_count);
    scan->columns = arena_grow(inference->arena, scan->columns, scan->column_count, sizeof *scan->columns);
    scan->columns[scan->column_count] = (struct file_column){arena_string(inference->arena, name), TYPE_NONE, -1,
                                                             origin};
    return &scan->columns[scan->column_count++];
}

static struct file_column *column_named(struct inference *inference, struct bytes name, size_t likely)
{
    struct file_column *column = find_column(inference->scan, name, likely);
    return column != NULL ? column : add_column(inference, name, FROM_RECORD);
}

/* The first file decides which columns there are, and reading reports a file that differs. */
static bool takes_new_columns(const struct inference *inference)
{
    return inference->scan->union_by_name || inference->scan->column_count == 0;
}

/* ---- sampling ---- */

static struct column_facts *facts_of(struct inference *inference, const struct file_column *column)
{
    return &inference->facts[column - inference->scan->columns];
}

static struct file_column *declared_column(const struct file_scan *scan, struct bytes name)
{
    for (size_t i = 0; i < scan->column_count; i++)
        if (strlen(scan->columns[i].name) == name.n &&
            strncasecmp(scan->columns[i].name, (const char *)name.p, name.n) == 0)
            return &scan->columns[i];
    return NULL;
}

/* The column that the field at this position of a CSV file belongs to, or NULL. */
static struct file_column *csv_column(const struct file_scan *scan, const struct text_records *records, size_t position)
{
    if (!scan->declared) return find_column(scan, records->csv.names[position], position);
    if (records->csv.has_header) return declared_column(scan, records->csv.names[position]);
    for (size_t i = 0; i < scan->column_count; i++)
        if (scan->columns[i].origin == FROM_RECORD && position-- == 0) return &scan->columns[i];
    return NULL;
}

/* `unread` has a survey for each field of CSV. The fields that the query leaves out still show how numbers are written. */
static bool sample_record(struct inference *inference, const struct text_records *records, const struct record *record,
                          struct column_survey *unread)
{
    const struct file_scan *scan = inference->scan;
    for (size_t i = 0; i < record->count; i++) {
        const struct record_field *field = &record->fields[i];
        struct file_column *column = scan->format == FILE_CSV ? csv_column(scan, records, i)
                                     : scan->declared         ? declared_column(scan, field->name)
                                                              : column_named(inference, field->name, i);
        if (column == NULL && scan->format == FILE_JSON && !scan->declared) return false;
        if (field_is_null(field, records->null_text)) continue;
        if (column != NULL) column_survey_add(&facts_of(inference, column)->survey, &scan->types, field);
        else if (scan->format == FILE_CSV) column_survey_add(&unread[i], &scan->types, field);
    }
    return true;
}

/* The sample for declared columns is small, but goes on while a later date may still show the order. */
static bool wants_more(const struct inference *inference, uint64_t taken, uint64_t bytes)
{
    const struct file_scan *scan = inference->scan;
    for (size_t i = 0; scan->declared && taken >= bytes && i < scan->column_count; i++)
        if (inference->facts[i].survey.day_orders == DAY_ORDER_OPEN &&
            column_type_is_time(column_type_of_sql(scan->columns[i].type)))
            return taken < scan->sample_bytes;
    return taken < bytes;
}

static bool sample_records(struct inference *inference, struct text_records *records, uint64_t bytes)
{
    struct file_scan *scan = inference->scan;
    bool surveys = scan->format != FILE_TEXT, adds = surveys && !scan->declared && takes_new_columns(inference);
    arena_reset(&inference->scratch);
    struct column_survey *unread = ARENA_ARRAY(&inference->scratch, struct column_survey, records->csv.columns + 1);
    if (!records->csv.options.is_exact && inference->evidence.delimiter == 0)
        inference->evidence.delimiter = records->csv.layout.dialect.delimiter;
    if (scan->delimiter == 0) scan->delimiter = records->csv.layout.dialect.delimiter;
    for (size_t i = 0; adds && i < records->csv.columns; i++) {
        const struct file_column *column = column_named(inference, records->csv.names[i], i);
        if (column == NULL) return false;
        facts_of(inference, column)->is_unnamed = records->csv.unnamed[i] && !records->csv.options.is_exact;
    }
    for (unsigned count = 1; wants_more(inference, records->bytes_taken - records->head_bytes, bytes); count++) {
        struct record record;
        enum record_step step = text_records_next(records, &record, inference->err);
        if (step == RECORD_END) break;
        if (step == RECORD_FAILED || (step == RECORD_MALFORMED && scan->on_error == ON_ERROR_FAIL) ||
            (step == RECORD_READ && surveys && !sample_record(inference, records, &record, unread)))
            return text_records_blame(records, inference->err);
        if (count % 256 == 0 && !sql_txn_poll(inference->txn, inference->err)) return false;
        inference->sampled_rows++;
    }
    for (size_t i = 0; i < records->csv.columns; i++) number_evidence_add(&inference->evidence, &unread[i]);
    bool is_compressed = decompressor_name(records->decompressor) != NULL;
    inference->sampled_bytes += (double)records->bytes_taken / (is_compressed ? COMPRESSION_RATIO : 1);
    return true;
}

/* Integers and dates can have no more values than lie between their bounds. 0: not known. */
static double values_between_bounds(struct sql_context *context, const struct parquet_file *file, size_t column)
{
    uint32_t type = file->columns[column].type;
    double least = INFINITY, greatest = -INFINITY;
    if (type != TYPE_INT4 && type != TYPE_INT8 && type != TYPE_DATE) return 0;
    for (size_t group = 0; group < file->group_count; group++) {
        struct value min, max;
        if (!parquet_bounds(context, file, group, column, &min, &max)) continue;
        least = fmin(least, (double)min.i);
        greatest = fmax(greatest, (double)max.i);
    }
    return least <= greatest ? greatest - least + 1 : 0;
}

static bool sample_parquet(struct inference *inference, struct input_reader *input)
{
    struct parquet_file file;
    arena_reset(&inference->scratch);
    struct sql_context context = sql_txn_local_context(inference->txn, &inference->scratch, inference->err);
    if (!parquet_open(&context, (struct parquet_source){input_read, input, input->file.size}, &file))
        return input_blame(input->input, 0, inference->err);
    inference->sampled_rows += (double)file.rows;
    inference->sampled_bytes += (double)input->file.size;
    bool adds = takes_new_columns(inference);
    for (size_t i = 0; !inference->scan->declared && i < file.column_count; i++) {
        const struct parquet_column *found = &file.columns[i];
        struct file_column *column = adds ? column_named(inference, bytes_str(found->name), i)
                                          : find_column(inference->scan, bytes_str(found->name), i);
        if (column == NULL && adds) return input_blame(input->input, 0, inference->err);
        if (column != NULL && found->only_nulls) {
            *facts_of(inference, column) = (struct column_facts){.guessed_type = found->type, found->typmod};
            continue;
        }
        if (column == NULL || wider_type(column->type, found->type) == TYPE_NONE) continue;
        column->typmod = column->type == TYPE_NONE || column->typmod == found->typmod ? found->typmod : -1;
        column->type = wider_type(column->type, found->type);
        column->distinct += values_between_bounds(&context, &file, i);
    }
    return true;
}

static bool sample_file(struct inference *inference, const struct input *file, uint64_t bytes)
{
    struct input_reader input;
    struct text_records records = {0};
    bool ok = input_open(&input, &inference->client, file, inference->err);
    if (ok && inference->scan->format == FILE_PARQUET) ok = sample_parquet(inference, &input);
    else if (ok)
        ok = text_records_open(&records, &inference->txn->runtime, inference->scan, &input, 0, file->size,
                               inference->err) &&
             sample_records(inference, &records, bytes);
    char text[NOTICE_BYTES];
    if (ok && !inference->has_noted_header &&
        (notices_take(&records.notices, NOTICE_HEADER_GUESSED, STYLE_SQL, text) ||
         notices_take(&records.notices, NOTICE_NO_HEADER, STYLE_SQL, text))) {
        inference->has_noted_header = true;
        sql_txn_notice(inference->txn, "NOTICE", "00000", NAME_FORMAT ": %s", NAME_ARGS(file->name), text);
    }
    text_records_close(&records);
    file_deinit(&input.file);
    return ok && sql_txn_poll(inference->txn, inference->err);
}

/* Whether a column of Parquet has had only NULLs so far. */
static bool lacks_type(const struct inference *inference)
{
    for (size_t i = 0; i < inference->scan->column_count; i++)
        if (inference->scan->columns[i].type == TYPE_NONE) return true;
    return false;
}

static bool sample_files(struct inference *inference, struct inputs inputs)
{
    struct file_scan *scan = inference->scan;
    bool only_estimates = scan->declared || scan->format == FILE_TEXT;
    size_t count = MIN(inputs.count, only_estimates ? 1 : scan->union_by_name ? SIZE_MAX : SAMPLED_FILES_MAX);
    for (size_t i = 0; i < count; i++) {
        uint64_t bytes = only_estimates ? SAMPLE_BYTES_MIN
                                        : MAX(scan->sample_bytes / count, MIN(scan->sample_bytes, SAMPLE_BYTES_MIN));
        /* The last file is among them, as it is often the newest. */
        if (!sample_file(inference, &inputs.items[i * (inputs.count - 1) / MAX(count - 1, (size_t)1)], bytes))
            return false;
    }
    for (size_t i = 0; scan->format == FILE_PARQUET && count < inputs.count &&
                       i < MIN(inputs.count, (size_t)FOOTERS_SEARCHED_MAX) && lacks_type(inference);
         i++)
        if (!sample_file(inference, &inputs.items[i], 0)) return false;
    if (scan->format != FILE_TEXT || scan->declared) return true;
    return add_column(inference, BYTES_LIT("line"), FROM_RECORD) != NULL;
}

/* ---- the columns that are not in the records ---- */

/* Where the files have an inferred column of the same name, that one counts. */
static bool add_directories(struct inference *inference, const char *path)
{
    struct file_scan *scan = inference->scan;
    struct arena names = {0};
    const char *key;
    bool ok = true;
    for (struct value value; ok && input_next_directory(&names, &path, &key, &value);) {
        struct file_column *column = find_column(scan, bytes_str(key), 0);
        if (scan->declared) {
            for (size_t i = 0; i < scan->column_count; i++)
                if (strcasecmp(scan->columns[i].name, key) == 0) scan->columns[i].origin = FROM_DIRECTORY;
            continue;
        }
        if (column == NULL) column = add_column(inference, bytes_str(key), FROM_DIRECTORY);
        ok = column != NULL;
        if (ok && column->origin == FROM_DIRECTORY && !value.null)
            column_survey_add(&facts_of(inference, column)->survey, &scan->types,
                              &(struct record_field){.value = value.n != 0 ? value_view(value) : BYTES_LIT(" ")});
    }
    arena_deinit(&names);
    return ok;
}

static bool add_extra(struct inference *inference, const char *name, enum column_origin origin)
{
    if (find_column(inference->scan, bytes_str(name), 0) != NULL)
        return sql_fail(inference->err, "42701", "column \"%s\" can't be added, as it already exists", name);
    return add_column(inference, bytes_str(name), origin) != NULL;
}

/* Where a column may be missing from a file, it may be missing from the whole sample. A view may not use all the columns
 * whose types it has stored, so one that is gone is no error. */
static bool apply_choices(struct inference *inference)
{
    struct file_scan *scan = inference->scan;
    for (size_t i = 0; i < scan->choices.count; i++) {
        const struct type_choice *choice = &scan->choices.items[i];
        struct file_column *column = find_column(scan, bytes_str(choice->name), 0);
        if (column == NULL && scan->types_text != NULL) {
            bool adds = scan->format == FILE_JSON || scan->union_by_name;
            sql_txn_notice(inference->txn, "WARNING", "01000",
                           "%s: option \"types\" names column \"%s\", which the sample lacks", scan->path,
                           choice->name);
            if (adds) column = add_column(inference, bytes_str(choice->name), FROM_RECORD);
            if (adds && column == NULL) return false;
        }
        if (column != NULL) facts_of(inference, column)->choice = choice;
        if (!sql_txn_poll(inference->txn, inference->err)) return false;
    }
    return true;
}

/* A delimiter at the end of each line makes a column with neither a name nor a value. A view that has such a column names it among
 * its types, or is one of those that infer the types of casts. */
static void leave_out_empty_columns(struct inference *inference)
{
    struct file_scan *scan = inference->scan;
    size_t kept = 0;
    for (size_t i = 0; i < scan->column_count; i++) {
        const struct column_facts *facts = &inference->facts[i];
        if (facts->is_unnamed && facts->survey.values == 0 && facts->choice == NULL && !scan->infers_cast_types)
            continue;
        inference->facts[kept] = *facts;
        scan->columns[kept++] = scan->columns[i];
    }
    scan->column_count = kept;
}

static bool infer(struct inference *inference, double *out_rows)
{
    struct file_scan *scan = inference->scan;
    struct file_name pattern;
    struct inputs inputs;
    struct arena listing = {0};
    bool ok = files_resolve(&inference->client, &listing, scan->path, MAY_READ, &pattern, inference->err) &&
              inputs_find(&inference->client, &listing, pattern, &inputs, inference->err) &&
              (scan->format != FILE_PARQUET ||
               inputs_check_no_table(&inference->client, &listing, &inputs, inference->err));
    /* Declared columns that directories fill have no position in the records. */
    if (ok && scan->declared && inputs.count != 0) ok = add_directories(inference, inputs.items[0].name.path);
    ok = ok && sample_files(inference, inputs);
    if (ok && scan->column_count == 0) {
        sql_error_set(inference->err, "22P04", "%s has no record from which to infer columns", scan->path);
        ok = sql_hint(inference->err, "List the columns: AS t (name type, ...).");
    }
    *out_rows = 0;
    for (size_t i = 0; ok && i < inputs.count; i++) {
        *out_rows += (double)inputs.items[i].size * inference->sampled_rows / MAX(inference->sampled_bytes, 1.0);
        ok = add_directories(inference, inputs.items[i].name.path) &&
             (i % 256 != 0 || sql_txn_poll(inference->txn, inference->err));
    }
    for (size_t i = 0; i < scan->column_count; i++) /* as if the files had no value in common */
        scan->columns[i].distinct *= *out_rows / MAX(inference->sampled_rows, 1.0);
    arena_deinit(&listing);
    if (!ok || !apply_choices(inference)) return false;
    leave_out_empty_columns(inference);
    return decide_columns(inference) && (!scan->filename || add_extra(inference, "filename", FROM_FILE_NAME)) &&
           (scan->on_error != ON_ERROR_KEEP || add_extra(inference, "error", FROM_ERROR));
}

bool file_scan_infer(struct sql_txn *txn, struct arena *arena, struct file_scan *scan, double *out_rows,
                     struct sql_error *err)
{
    struct inference inference = {txn, scan, arena, err};
    for (size_t i = 0; i < scan->column_count; i++) add_facts(&inference, i);
    files_connect(&txn->runtime, &inference.client);
    bool ok = infer(&inference, out_rows);
    for (size_t i = 0; i < scan->column_count; i++)
        if (scan->columns[i].type == TYPE_NONE) scan->columns[i].type = TYPE_TEXT;
    files_disconnect(&inference.client);
    arena_deinit(&inference.scratch);
    return ok;
}
