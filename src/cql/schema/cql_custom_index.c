/* cql_custom_index.c - the classes and options of SAI and SASI indexes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "cql/schema/cql_schema.h"
#include "scalar/value/scalar.h"

#define SASI_PACKAGE "org.apache.cassandra.index.sasi."

struct index_options {
    struct sql_context *context;
    const struct cql_option *map;
    const struct cql_type *type; /* of the index's keys; NULL for entries */
};

static const char *option_text(const struct index_options *options, const char *name)
{
    const struct cql_option *entry = cql_find_option(options->map->entries, options->map->entry_count, name);
    return entry != NULL ? entry->value : NULL;
}

static bool is_word(const char *text, const char *word) { return bytes_equal_nocase(bytes_str(text), word); }

/* Leaves *out as it is if the option is absent. */
static bool read_flag(const struct index_options *options, const char *name, bool *out)
{
    const char *text = option_text(options, name);
    if (text == NULL) return true;
    *out = is_word(text, "true");
    return *out || is_word(text, "false") ||
           cql_invalid(options->context->error, "Illegal value for boolean option '%s': %s", name, text);
}

static bool check_known(const struct index_options *options, const char *const *known, size_t count)
{
    for (size_t i = 0; i < options->map->entry_count; i++) {
        const char *name = options->map->entries[i].name;
        size_t k = 0;
        while (k < count && strcmp(known[k], name) != 0) k++;
        if (k == count)
            return sql_fail(options->context->error, "0A000", "The index option '%s' is not supported", name);
    }
    return true;
}

static bool check_text(const struct index_options *options)
{
    return (options->type != NULL && cql_is_string(options->type)) ||
           cql_invalid(options->context->error, "Only an index on text can be analyzed");
}

/* ---- SAI ---- */

static bool define_sai(const struct index_options *options, struct cql_index *index)
{
    static const char *const known[] = {"case_sensitive", "normalize", "ascii"};
    bool case_sensitive = true, normalize = false, ascii = false;
    if (!check_known(options, known, ARRAY_COUNT(known)) || !read_flag(options, "case_sensitive", &case_sensitive) ||
        !read_flag(options, "normalize", &normalize) || !read_flag(options, "ascii", &ascii))
        return false;
    index->analyzer.steps = (case_sensitive ? 0u : ANALYZE_LOWER) | (normalize ? ANALYZE_NFC : 0u) |
                            (ascii ? ANALYZE_ASCII : 0u);
    return options->map->entry_count == 0 || check_text(options);
}

/* ---- SASI ---- */

static bool read_mode(const struct index_options *options, struct cql_index *index)
{
    const char *mode = option_text(options, "mode");
    bool is_text = cql_is_string(options->type), is_literal = is_text;
    if (!read_flag(options, "is_literal", &is_literal)) return false;
    if (is_literal != is_text) return sql_unsupported(options->context->error, "is_literal that differs from the type");
    if (mode == NULL || is_word(mode, "prefix")) return true;
    index->finds_substrings = is_word(mode, "contains");
    if (!index->finds_substrings && !is_word(mode, "sparse"))
        return sql_fail(options->context->error, "F0000", "Incorrect index mode: %s", mode);
    return index->finds_substrings || !is_text ||
           sql_fail(options->context->error, "F0000", "SPARSE mode is only supported on non-literal columns");
}

static bool read_case(const struct index_options *options, struct cql_analyzer *out)
{
    bool case_sensitive = true, lower = false, upper = false;
    if (!read_flag(options, "case_sensitive", &case_sensitive) || !read_flag(options, "normalize_lowercase", &lower) ||
        !read_flag(options, "normalize_uppercase", &upper))
        return false;
    if ((lower || upper) && (lower == upper || option_text(options, "case_sensitive") != NULL))
        return sql_fail(options->context->error, "F0000",
                        "Only one of case_sensitive, normalize_lowercase and normalize_uppercase can be given");
    out->steps = upper ? ANALYZE_UPPER : lower || !case_sensitive ? ANALYZE_LOWER : 0;
    return true;
}

static bool read_delimiter(const struct index_options *options, struct cql_analyzer *out)
{
    const char *given = option_text(options, "delimiter");
    struct bytes text = bytes_str(given != NULL ? given : ",");
    if (text.n == 0 || text.n > 3 || text.n != utf8_width(text.p[0]))
        return sql_fail(options->context->error, "F0000", "The delimiter must be one character, up to U+FFFF");
    out->delimiter = (uint16_t)utf8_decode(text.p);
    return true;
}

/* As in Cassandra, an analyzer reads only its own options, and without one none counts. */
static bool define_sasi(const struct index_options *options, struct cql_index *index)
{
    static const char *const known[] = {"mode",
                                        "analyzed",
                                        "analyzer_class",
                                        "is_literal",
                                        "case_sensitive",
                                        "delimiter",
                                        "normalize_lowercase",
                                        "normalize_uppercase",
                                        "max_compaction_flush_memory_in_mb"};
    struct sql_error *err = options->context->error;
    const char *analyzer = option_text(options, "analyzer_class");
    bool analyzed = analyzer != NULL;
    if (index->target != CQL_INDEX_WHOLE)
        return sql_fail(err, "F0000", "SASI can't index a collection that is not frozen");
    if (!read_flag(options, "analyzed", &analyzed)) return false;
    if (analyzer == NULL && cql_is_string(options->type)) analyzer = SASI_PACKAGE "analyzer.StandardAnalyzer";
    analyzed = analyzed && analyzer != NULL && strcmp(analyzer, SASI_PACKAGE "analyzer.NoOpAnalyzer") != 0;
    bool splits = analyzed && strcmp(analyzer, SASI_PACKAGE "analyzer.DelimiterAnalyzer") == 0;
    if (analyzed && !splits && strcmp(analyzer, SASI_PACKAGE "analyzer.NonTokenizingAnalyzer") != 0)
        return sql_fail(err, "0A000", "The analyzer %s is not supported", analyzer);
    return check_known(options, known, ARRAY_COUNT(known)) && read_mode(options, index) &&
           (!analyzed || (check_text(options) && (splits ? read_delimiter : read_case)(options, &index->analyzer)));
}

/* ---- the class ---- */

bool cql_define_custom_index(struct sql_context *context, const struct cql_column *column,
                             const struct definition_syntax *syntax, struct cql_index *index)
{
    static const struct cql_option no_options = {.name = "options"};
    const char *name = syntax->index_class;
    const struct cql_option *map = syntax->options.count > 0 ? syntax->options.at : &no_options;
    struct index_options options = {context, map, cql_indexed_type(column->type, index->target)};
    if (syntax->options.count > 1 || strcmp(map->name, "options") != 0 || map->value != NULL)
        return sql_fail(context->error, "42601", "An index has only the property 'options', which is a map");
    if (name == NULL || is_word(name, "legacy_local_table"))
        return syntax->options.count == 0 ||
               cql_invalid(context->error, "Cannot specify options for a non-CUSTOM index");
    index->class_name = name;
    index->options = *map;
    if (is_word(name, "sai") || is_word(name, "storageattachedindex") ||
        strcmp(name, "org.apache.cassandra.index.sai.StorageAttachedIndex") == 0) {
        index->kind = INDEX_SAI;
        return define_sai(&options, index);
    }
    if (strcmp(name, SASI_PACKAGE "SASIIndex") != 0)
        return sql_fail(context->error, "0A000", "The index class %s is not supported", name);
    index->kind = INDEX_SASI;
    return define_sasi(&options, index);
}
