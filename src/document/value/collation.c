/* collation.c - see collation.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/value/collation.h"

#include <stdio.h>
#include <unicode/ucol.h>

#include "scalar/func/text/collator.h"

enum { LOCALE_NAME_MAX = 40, OFFLOADED_BYTES_MIN = 32 << 10 };
#define SPECIFICATION_VERSION "57.1" /* the only one that MongoDB's tools and servers take */

/* In the order in which MongoDB lists them. */
static const struct option {
    const char *name, *keyword; /* MongoDB's, and that of a language tag */
    UColAttribute attribute;    /* UCOL_ATTRIBUTE_COUNT: maxVariable, which ICU treats apart */
    enum bson_type type;
    struct choice {
        const char *name, *word;
        int value;
    } choices[5];
} options[] = {
    {"caseLevel", "kc", UCOL_CASE_LEVEL, BSON_BOOL, {{"0", "false", UCOL_OFF}, {"1", "true", UCOL_ON}}},
    {"caseFirst",
     "kf",
     UCOL_CASE_FIRST,
     BSON_STRING,
     {{"off", "false", UCOL_OFF}, {"upper", "upper", UCOL_UPPER_FIRST}, {"lower", "lower", UCOL_LOWER_FIRST}}},
    {"strength",
     "ks",
     UCOL_STRENGTH,
     BSON_INT32,
     {{"1", "level1", UCOL_PRIMARY},
      {"2", "level2", UCOL_SECONDARY},
      {"3", "level3", UCOL_TERTIARY},
      {"4", "level4", UCOL_QUATERNARY},
      {"5", "identic", UCOL_IDENTICAL}}},
    {"numericOrdering", "kn", UCOL_NUMERIC_COLLATION, BSON_BOOL, {{"0", "false", UCOL_OFF}, {"1", "true", UCOL_ON}}},
    {"alternate",
     "ka",
     UCOL_ALTERNATE_HANDLING,
     BSON_STRING,
     {{"non-ignorable", "noignore", UCOL_NON_IGNORABLE}, {"shifted", "shifted", UCOL_SHIFTED}}},
    {"maxVariable",
     "kv",
     UCOL_ATTRIBUTE_COUNT,
     BSON_STRING,
     {{"punct", "punct", UCOL_REORDER_CODE_PUNCTUATION}, {"space", "space", UCOL_REORDER_CODE_SPACE}}},
    {"normalization", "kk", UCOL_NORMALIZATION_MODE, BSON_BOOL, {{"0", "false", UCOL_OFF}, {"1", "true", UCOL_ON}}},
    {"backwards", "kb", UCOL_FRENCH_COLLATION, BSON_BOOL, {{"0", "false", UCOL_OFF}, {"1", "true", UCOL_ON}}},
};

static const struct choice *default_choice(const UCollator *collator, const struct option *option)
{
    UErrorCode status = U_ZERO_ERROR;
    int value = option->attribute == UCOL_ATTRIBUTE_COUNT
                    ? (int)ucol_getMaxVariable(collator)
                    : (int)ucol_getAttribute(collator, option->attribute, &status);
    for (size_t i = 0; i < ARRAY_COUNT(option->choices); i++)
        if (option->choices[i].name != NULL && option->choices[i].value == value) return &option->choices[i];
    return option->choices;
}

static const struct choice *given_choice(struct doc_context *context, const struct option *option, struct bson value)
{
    const char *name = bson_text(value);
    if (value.type == BSON_BOOL) name = bson_is_true(value) ? "1" : "0";
    if (bson_is_number(value)) name = arena_printf(&context->arena, "%Lg", bson_number(value));
    bool fits = option->type == BSON_INT32 ? bson_is_number(value) : value.type == option->type;
    for (size_t i = 0; fits && i < ARRAY_COUNT(option->choices); i++)
        if (option->choices[i].name != NULL && strcmp(option->choices[i].name, name) == 0) return &option->choices[i];
    doc_fail(context, fits ? DOC_BAD_VALUE : DOC_TYPE_MISMATCH, "the collation's option %s does not take this value",
             option->name);
    return option->choices;
}

/* ICU falls back on a more general locale for one that it does not know, but MongoDB refuses that. */
static UCollator *open_locale(struct doc_context *context, const char *locale, char tag[COLLATION_LOCALE_BYTES])
{
    UErrorCode status = U_ZERO_ERROR;
    const char *variant = strchr(locale, '@');
    size_t length = strcspn(locale, "@");
    bool is_known = false;
    for (int32_t i = 0; !is_known && i < ucol_countAvailable(); i++)
        is_known = strncmp(ucol_getAvailable(i), locale, length) == 0 && ucol_getAvailable(i)[length] == 0;
    is_known &= strlen(locale) <= LOCALE_NAME_MAX &&
                (variant == NULL || (strncmp(variant, "@collation=", 11) == 0 && strchr(variant, ';') == NULL));
    if (is_known) uloc_toLanguageTag(locale, tag, COLLATION_LOCALE_BYTES, true, &status);
    UCollator *collator = is_known ? ucol_open(locale, &status) : NULL;
    if (collator == NULL) doc_fail(context, DOC_BAD_VALUE, "Field 'locale' is invalid in the collation: '%s'", locale);
    return collator;
}

/* An option that can't matter at the strength is refused, as in MongoDB, also if it is the locale's default. */
static void check_strength(struct doc_context *context, struct bson complete)
{
    long double strength = bson_number(bson_get(complete, "strength"));
    if (strength == 1 && bson_is_true(bson_get(complete, "backwards")))
        doc_fail(context, DOC_BAD_VALUE, "the collation's option backwards needs a strength above 1");
    if (strength <= 2 && !bson_is_true(bson_get(complete, "caseLevel")) &&
        strcmp(bson_text(bson_get(complete, "caseFirst")), "off") != 0)
        doc_fail(context, DOC_BAD_VALUE, "the collation's option caseFirst needs caseLevel, or a strength above 2");
}

static struct bson parse(struct doc_context *context, struct bson given, struct doc_collation *out)
{
    const char *locale = bson_text(bson_get(given, "locale"));
    struct bson version = bson_get(given, "version");
    *out = (struct doc_collation){0};
    if (bson_is_nullish(given) || (given.type == BSON_DOCUMENT && bson_count(given) == 0)) return BSON_NONE;
    if (!doc_check_fields(
            context, given, "a collation",
            "locale caseLevel caseFirst strength numericOrdering alternate maxVariable normalization backwards version"))
        return BSON_NONE;
    if (strcmp(locale, "simple") == 0) {
        if (bson_count(given) != 1) doc_fail(context, DOC_FAILED_TO_PARSE, "the simple collation takes no options");
        return BSON_NONE;
    }
    if (version.type != BSON_MISSING && strcmp(bson_text(version), SPECIFICATION_VERSION) != 0)
        doc_unsupported(context, "collation version", bson_text(version));
    struct doc_collation made = {0};
    UCollator *collator = open_locale(context, locale, made.locale);
    if (collator == NULL) return BSON_NONE;
    struct doc_builder complete = doc_begin(context, BSON_DOCUMENT);
    doc_put_text(&complete, "locale", locale);
    for (const struct option *option = options; option < options + ARRAY_COUNT(options); option++) {
        struct bson value = bson_get(given, option->name);
        const struct choice *usual = default_choice(collator, option);
        const struct choice *chosen = value.type != BSON_MISSING ? given_choice(context, option, value) : usual;
        size_t length = strlen(made.locale);
        if (chosen != usual)
            snprintf(made.locale + length, sizeof made.locale - length, "%s-%s-%s",
                     strstr(made.locale, "-u-") != NULL ? "" : "-u", option->keyword, chosen->word);
        if (option->type == BSON_STRING) doc_put_text(&complete, option->name, chosen->name);
        else if (option->type == BSON_BOOL) doc_put(&complete, option->name, bson_bool(chosen->value == UCOL_ON));
        else doc_put_integer(&complete, option->name, chosen->name[0] - '0');
    }
    ucol_close(collator);
    doc_put_text(&complete, "version", SPECIFICATION_VERSION);
    check_strength(context, doc_end(&complete));
    if (!collator_exists(made.locale)) doc_unsupported(context, "so many options for the locale", locale);
    if (doc_ok(context)) *out = made;
    return doc_end(&complete);
}

struct bson collation_complete(struct doc_context *context, struct bson given)
{
    return parse(context, given, &(struct doc_collation){0});
}

struct doc_collation collation_of(struct doc_context *context, struct bson given)
{
    struct doc_collation collation;
    parse(context, given, &collation);
    return collation;
}

bool collation_equal(const struct doc_collation *a, const struct doc_collation *b)
{
    return strcmp(a != NULL ? a->locale : "", b != NULL ? b->locale : "") == 0;
}

bool collation_matters(struct bson value)
{
    for (struct bson_field field = bson_fields(value); bson_next(&field);)
        if (collation_matters(field.value)) return true;
    return value.type == BSON_STRING || value.type == BSON_SYMBOL;
}

struct key_job {
    struct doc_context *context;
    const char *locale;
    struct bytes text;
    struct buf *out;
};

static void compute_key(void *ctx)
{
    const struct key_job *job = ctx;
    collator_put_key(job->locale, false, job->text, job->out);
}

static void put_text(void *ctx, struct bytes text, struct buf *out)
{
    struct key_job *job = ctx;
    struct error err;
    job->text = text;
    job->out = out;
    if (!doc_poll(job->context)) return;
    if (text.n < OFFLOADED_BYTES_MIN || job->context->session == NULL) compute_key(job);
    else doc_check_status(job->context, data_offload(job->context->session, compute_key, job, &err), &err);
}

struct plain_key_job {
    struct bson value;
    struct buf *out;
};

static void compute_plain_key(void *ctx)
{
    const struct plain_key_job *job = ctx;
    bson_put_key(job->out, job->value);
}

/* A large document or array takes a step for each of its millions of elements, so a worker does that. */
static void put_plain_key(struct doc_context *context, struct bson value, struct buf *out)
{
    enum { OFFLOADED_VALUE_BYTES_MIN = 1 << 20 };
    struct plain_key_job job = {value, out};
    struct error err;
    if (value.data.n < OFFLOADED_VALUE_BYTES_MIN || context->session == NULL) compute_plain_key(&job);
    else doc_check_status(context, data_offload(context->session, compute_plain_key, &job, &err), &err);
}

void collation_put_key(struct doc_context *context, const struct doc_collation *collation, struct bson value,
                       struct buf *out)
{
    if (collation_is_simple(collation)) put_plain_key(context, value, out);
    else
        bson_put_collated_key(out, value, &(struct text_keys){put_text, &(struct key_job){context, collation->locale}});
}
