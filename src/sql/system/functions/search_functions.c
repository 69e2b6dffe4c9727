/* search_functions.c - the functions of text search and pg_trgm that read settings, and the catalogs of searches and indexes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each reads its setting in the session's fiber, and leaves the work to a pure function, on a worker if it is much. */
#include <stdlib.h>

#include "scalar/expr/heavy.h"
#include "scalar/search/trigrams.h"
#include "scalar/search/words.h"
#include "sql/catalog/extensions/extensions.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/system_internal.h"

enum { OID_DEFAULT_PARSER = 3722 };

static const char *setting(struct call *call, const char *name)
{
    return sql_settings_get(sql_txn_settings(call->context->txn), name, NULL);
}

struct pure_call {
    const struct function *function;
    struct value args[FUNCTION_PARAMETERS_MAX], result;
};

static bool run_pure(struct sql_context *context, void *ctx)
{
    struct pure_call *pure = ctx;
    const struct function *function = pure->function;
    struct call call = {context, function, function->parameters, function_parameter_count(function), function->result};
    return function->scalar(&call, pure->args, &pure->result);
}

/* These take some 100 ns for a byte, and so move to a worker earlier than other functions do. */
static bool call_pure(struct call *call, struct pure_call pure, struct value *out)
{
    enum { SLOWNESS = 4 };
    size_t bytes = 0;
    for (size_t i = 0; i < FUNCTION_PARAMETERS_MAX; i++) bytes += pure.args[i].n;
    return heavy_run_if_large(call->context, bytes * SLOWNESS, run_pure, &pure) && give(out, pure.result);
}

/* ---- text search ---- */

static bool current_configuration(struct call *call, const struct value *args, struct value *out)
{
    return value_from_text(call->context, TYPE_REGCONFIG, -1, bytes_str(setting(call, "default_text_search_config")),
                           out);
}

/* The function of this name that takes a configuration, and then these parameters. */
static const struct function *configured(const char *name, const uint32_t *parameters)
{
    const struct function *f = text_search_functions;
    while (strcmp(f->name, name) != 0 || memcmp(f->parameters + 1, parameters, 3 * sizeof *parameters) != 0) f++;
    return f;
}

static bool with_default(struct call *call, const struct value *args, struct value *out)
{
    struct pure_call pure = {configured(call->function->name, call->function->parameters)};
    memcpy(pure.args + 1, args, call->argument_count * sizeof *args);
    return current_configuration(call, NULL, &pure.args[0]) && call_pure(call, pure, out);
}

static bool text_matches(struct call *call, const struct value *args, struct value *out)
{
    static const uint32_t text[3] = {TYPE_TEXT};
    struct value configuration, vector, query = args[1];
    bool found;
    return current_configuration(call, NULL, &configuration) &&
           call_pure(call, (struct pure_call){configured("to_tsvector", text), {configuration, args[0]}}, &vector) &&
           (call->argument_types[1] == TYPE_TSQUERY ||
            call_pure(call, (struct pure_call){configured("plainto_tsquery", text), {configuration, args[1]}},
                      &query)) &&
           tsvector_matches(call->context, vector, tsquery_read(call->context->arena, query), &found) &&
           give(out, value_bool(found));
}

enum { BY_SETTING = FUNCTION_STABLE | FUNCTION_SESSION };

const struct function default_search_functions[] = {
    SQL_FUNCTION("get_current_ts_config", current_configuration, TYPE_REGCONFIG, (TYPE_NONE), .flags = BY_SETTING),
    SQL_FUNCTION("to_tsvector", with_default, TYPE_TSVECTOR, (TYPE_TEXT), .flags = BY_SETTING),
    SQL_FUNCTION("to_tsvector", with_default, TYPE_TSVECTOR, (TYPE_JSON), .flags = BY_SETTING),
    SQL_FUNCTION("to_tsvector", with_default, TYPE_TSVECTOR, (TYPE_JSONB), .flags = BY_SETTING),
    SQL_FUNCTION("json_to_tsvector", with_default, TYPE_TSVECTOR, (TYPE_JSON, TYPE_JSONB), .flags = BY_SETTING),
    SQL_FUNCTION("jsonb_to_tsvector", with_default, TYPE_TSVECTOR, (TYPE_JSONB, TYPE_JSONB), .flags = BY_SETTING),
    SQL_FUNCTION("to_tsquery", with_default, TYPE_TSQUERY, (TYPE_TEXT), .flags = BY_SETTING),
    SQL_FUNCTION("plainto_tsquery", with_default, TYPE_TSQUERY, (TYPE_TEXT), .flags = BY_SETTING),
    SQL_FUNCTION("phraseto_tsquery", with_default, TYPE_TSQUERY, (TYPE_TEXT), .flags = BY_SETTING),
    SQL_FUNCTION("websearch_to_tsquery", with_default, TYPE_TSQUERY, (TYPE_TEXT), .flags = BY_SETTING),
    SQL_FUNCTION("ts_headline", with_default, TYPE_TEXT, (TYPE_TEXT, TYPE_TSQUERY), .flags = BY_SETTING),
    SQL_FUNCTION("ts_headline", with_default, TYPE_TEXT, (TYPE_TEXT, TYPE_TSQUERY, TYPE_TEXT), .flags = BY_SETTING),
    SQL_FUNCTION("ts_headline", with_default, TYPE_JSON, (TYPE_JSON, TYPE_TSQUERY), .flags = BY_SETTING),
    SQL_FUNCTION("ts_headline", with_default, TYPE_JSON, (TYPE_JSON, TYPE_TSQUERY, TYPE_TEXT), .flags = BY_SETTING),
    SQL_FUNCTION("ts_headline", with_default, TYPE_JSONB, (TYPE_JSONB, TYPE_TSQUERY), .flags = BY_SETTING),
    SQL_FUNCTION("ts_headline", with_default, TYPE_JSONB, (TYPE_JSONB, TYPE_TSQUERY, TYPE_TEXT), .flags = BY_SETTING),
    SQL_OPERATOR("@@", text_matches, TYPE_BOOL, (TYPE_TEXT, TYPE_TSQUERY), .flags = BY_SETTING),
    SQL_OPERATOR("@@", text_matches, TYPE_BOOL, (TYPE_TEXT, TYPE_TEXT), .flags = BY_SETTING),
    {0},
};

/* ---- pg_trgm ---- */

static bool is_similar(struct call *call, const struct value *args, struct value *out)
{
    struct function measure = SQL_FUNCTION("similarity", trigram_measure, TYPE_FLOAT4, (TYPE_TEXT, TYPE_TEXT),
                                           .variant = call->function->variant);
    struct value similarity;
    return call_pure(call, (struct pure_call){&measure, {args[0], args[1]}}, &similarity) &&
           give(out, value_bool(similarity.f >= strtod(setting(call, trigram_threshold_name(measure.variant)), NULL)));
}

static bool show_limit(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_float(strtof(setting(call, trigram_threshold_name(MEASURE_WHOLE)), NULL)));
}

static bool set_limit(struct call *call, const struct value *args, struct value *out)
{
    return sql_settings_set(call->context->txn->settings, trigram_threshold_name(MEASURE_WHOLE),
                            value_describe(call->context, TYPE_FLOAT4, args[0]), SETTING_SESSION,
                            call->context->error) &&
           show_limit(call, args, out);
}

#define TWO_TEXTS                (TYPE_TEXT, TYPE_TEXT)
#define MEASURE(KIND, name, how) KIND(name, trigram_measure, TYPE_FLOAT4, TWO_TEXTS, .variant = (how))
#define TEST(name, how)          SQL_OPERATOR(name, is_similar, TYPE_BOOL, TWO_TEXTS, .flags = BY_SETTING, .variant = (how))

const struct function trigram_functions[] = {
    MEASURE(SQL_FUNCTION, "similarity", MEASURE_WHOLE),
    MEASURE(SQL_FUNCTION, "word_similarity", MEASURE_WORD),
    MEASURE(SQL_FUNCTION, "strict_word_similarity", MEASURE_STRICT_WORD),
    MEASURE(SQL_OPERATOR, "<->", MEASURE_WHOLE | TRIGRAM_DISTANCE),
    MEASURE(SQL_OPERATOR, "<<->", MEASURE_WORD | TRIGRAM_DISTANCE),
    MEASURE(SQL_OPERATOR, "<->>", MEASURE_WORD | TRIGRAM_DISTANCE | TRIGRAM_SWAPPED),
    MEASURE(SQL_OPERATOR, "<<<->", MEASURE_STRICT_WORD | TRIGRAM_DISTANCE),
    MEASURE(SQL_OPERATOR, "<->>>", MEASURE_STRICT_WORD | TRIGRAM_DISTANCE | TRIGRAM_SWAPPED),
    TEST("%", MEASURE_WHOLE),
    TEST("<%", MEASURE_WORD),
    TEST("%>", MEASURE_WORD | TRIGRAM_SWAPPED),
    TEST("<<%", MEASURE_STRICT_WORD),
    TEST("%>>", MEASURE_STRICT_WORD | TRIGRAM_SWAPPED),
    SQL_FUNCTION("show_trgm", trigram_show, TYPE_TEXT_ARRAY, (TYPE_TEXT)),
    SQL_FUNCTION("show_limit", show_limit, TYPE_FLOAT4, (TYPE_NONE), .flags = BY_SETTING),
    SQL_FUNCTION("set_limit", set_limit, TYPE_FLOAT4, (TYPE_FLOAT4), .flags = FUNCTION_VOLATILE | FUNCTION_SESSION),
    {0},
};

/* ---- catalogs ---- */

static void add_configuration(struct system_scan *scan, uint32_t oid, const struct configuration *configuration,
                              const struct relation *object)
{
    row_begin(scan);
    row_int(scan, "oid", oid);
    row_text(scan, "cfgname", object != NULL ? object->name : configuration->name);
    row_int(scan, "cfgnamespace", object != NULL ? object->namespace_oid : OID_NAMESPACE_CATALOG);
    row_int(scan, "cfgowner", relation_owner_oid(scan, object));
    row_int(scan, "cfgparser", OID_DEFAULT_PARSER);
    row_end(scan);
}

static void add_mappings(struct system_scan *scan, uint32_t oid, const struct configuration *configuration,
                         const struct relation *object)
{
    struct token_mapping mapping;
    configuration_mapping(configuration, &mapping);
    for (int type = 1; type < TOKEN_TYPES; type++) {
        for (int i = 0; i < MAPPED_DICTIONARIES_MAX && mapping.dictionaries[type][i] != 0; i++) {
            row_begin(scan);
            row_int(scan, "mapcfg", oid);
            row_int(scan, "maptokentype", type);
            row_int(scan, "mapseqno", i + 1);
            row_int(scan, "mapdict", mapping.dictionaries[type][i]);
            row_end(scan);
        }
    }
}

/* `object` is NULL for a built-in one. */
static bool each_configuration(struct system_scan *scan,
                               void (*add)(struct system_scan *scan, uint32_t oid,
                                           const struct configuration *configuration, const struct relation *object))
{
    const struct configuration *configuration;
    uint32_t oid;
    for (size_t i = 0; (configuration = configuration_at(i, &oid)) != NULL; i++)
        if (!configuration->refused) add(scan, oid, configuration, NULL);
    for (size_t i = 0; i < scan->object_count; i++) {
        const struct relation *object = scan->objects[i];
        if (object->kind == OBJECT_SEARCH_CONFIGURATION)
            add(scan, object->oid, &(struct configuration){.mapping = object->mapping}, object);
    }
    return !scan->failed;
}

bool pg_ts_config_rows(struct system_scan *scan) { return each_configuration(scan, add_configuration); }
bool pg_ts_config_map_rows(struct system_scan *scan) { return each_configuration(scan, add_mappings); }

bool pg_ts_parser_rows(struct system_scan *scan)
{
    row_begin(scan);
    row_int(scan, "oid", OID_DEFAULT_PARSER);
    row_text(scan, "prsname", "default");
    row_int(scan, "prsnamespace", OID_NAMESPACE_CATALOG);
    row_end(scan);
    return !scan->failed;
}

static bool next_token_type(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    bool is_default = call->argument_types[0] == TYPE_OID
                          ? args[0].i == OID_DEFAULT_PARSER
                          : bytes_equal(value_view(args[0]), BYTES_LIT("default")) ||
                                bytes_equal(value_view(args[0]), BYTES_LIT("pg_catalog.default"));
    if (!is_default) return sql_unsupported(call->context->error, "a text search parser other than the default one");
    state->done = ++state->position == TOKEN_TYPES;
    if (state->done) return true;
    row[0] = value_int(state->position);
    row[1] = value_string(token_type_alias((enum token_type)state->position));
    row[2] = value_string(token_type_description((enum token_type)state->position));
    return true;
}

static const struct function_column token_columns[] = {
    {"tokid", TYPE_INT4}, {"alias", TYPE_TEXT}, {"description", TYPE_TEXT}, {0}};

const struct function token_type_functions[] = {
    SQL_SET("ts_token_type", next_token_type, TYPE_RECORD, (TYPE_OID), .columns = token_columns),
    SQL_SET("ts_token_type", next_token_type, TYPE_RECORD, (TYPE_TEXT), .columns = token_columns,
            .flags = FUNCTION_STABLE),
    {0},
};
