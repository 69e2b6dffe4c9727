/* collations.c - finds collations, and says what they do.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The oid of a built-in collation for a language is stored in columns, so it must not depend on ICU's list of locales:
 *
 *   bits   meaning
 *   29     set
 *   25-26  enum spelling
 *   10-24  the language: up to three letters of five bits, from 1
 *   0-9    the region: two letters, or 0
 *
 * CREATE DATABASE stores the locale's object before it registers the name. The built-in databases are never created.
 * One that has had no DDL has the default locale, and its first commit of DDL stores that
 * (schema_log.c). */
#include "sql/catalog/names/collations.h"

#include <stdio.h>
#include <strings.h>

#include "scalar/expr/builder.h"
#include "scalar/func/text/collated_key.h"
#include "scalar/func/text/collator.h"
#include "scalar/value/scalar.h"
#include "scalar/value/type_io.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/names/search_path.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/catalog/txn/txn.h"

enum spelling { SPELLED_ICU /* de-AT-x-icu */, SPELLED_UTF8 /* de_AT.utf8 */, SPELLED_PLAIN /* de_AT */ };
enum { LETTER_BITS = 5, LANGUAGE_SHIFT = 10, SPELLING_SHIFT = 25 };

const struct collation_definition usual_locale = {"C", "C.UTF-8"};
static const struct collation_definition c_locale = {"C", "C"};

static const struct {
    uint32_t oid;
    const char *name, *locale;
} by_bytes[] = {{COLLATION_C, "C", "C"},
                {COLLATION_POSIX, "POSIX", "POSIX"},
                {COLLATION_UCS_BASIC, "ucs_basic", "C"},
                {COLLATION_C_UTF8, "C.utf8", "C.utf8"}};

/* ---- the collations of languages ---- */

/* Takes the letters from `first` on off the text. */
static uint32_t take_letters(const char **text, char first, size_t count_max)
{
    uint32_t bits = 0;
    for (size_t i = 0; i < count_max && **text >= first && **text < first + 26; i++)
        bits = bits << LETTER_BITS | (uint32_t)(*(*text)++ - first + 1);
    return bits;
}

static char *put_letters(char *at, uint32_t bits, char first)
{
    for (int shift = 2 * LETTER_BITS; shift >= 0; shift -= LETTER_BITS)
        if ((bits >> shift & 31) != 0) *at++ = (char)(first + (char)(bits >> shift & 31) - 1);
    *at = '\0';
    return at;
}

static const char *spell(char text[8], uint32_t oid, char separator)
{
    char *at = put_letters(text, oid >> LANGUAGE_SHIFT & 0x7fff, 'a');
    if ((oid & 0x3ff) != 0) *at++ = separator;
    put_letters(at, oid & 0x3ff, 'A');
    return text;
}

/* Takes "de" or "de_AT" off the text. */
static uint32_t take_locale(const char **text, char separator)
{
    uint32_t language = take_letters(text, 'a', 3), region = 0;
    if ((*text)[0] == separator && (*text)[1] >= 'A' && (*text)[1] <= 'Z') {
        ++*text;
        region = take_letters(text, 'A', 2);
    }
    return COLLATION_FIRST_LOCALE | language << LANGUAGE_SHIFT | region;
}

uint32_t collation_of_icu_locale(const char *locale)
{
    uint32_t oid = take_locale(&locale, '_');
    return *locale == '\0' ? oid : 0;
}

static bool icu_has(uint32_t oid)
{
    char text[8];
    const char *known;
    if (strcmp(spell(text, oid, '_'), "und") == 0) return true;
    for (size_t i = 0; (known = collator_locale_at(i)) != NULL; i++)
        if (strcmp(known, text) == 0) return true;
    return false;
}

static uint32_t find_built_in(const char *name)
{
    if (strcmp(name, "default") == 0) return COLLATION_DEFAULT;
    for (size_t i = 0; i < ARRAY_COUNT(by_bytes); i++)
        if (strcmp(name, by_bytes[i].name) == 0) return by_bytes[i].oid;
    const char *rest = name;
    uint32_t oid = take_locale(&rest, '-');
    if (strcmp(rest, "-x-icu") == 0) return icu_has(oid) ? oid : 0;
    rest = name;
    oid = take_locale(&rest, '_');
    if ((oid & 0x3ff) == 0 || (*rest != '\0' && strcmp(rest, ".utf8") != 0) || !icu_has(oid)) return 0;
    return oid | (uint32_t)(*rest != '\0' ? SPELLED_UTF8 : SPELLED_PLAIN) << SPELLING_SHIFT;
}

static void describe_locale(struct arena *arena, uint32_t oid, struct collation *out)
{
    char text[8];
    enum spelling spelling = oid >> SPELLING_SHIFT & 3;
    const char *locale = arena_strdup(arena, spell(text, oid, spelling == SPELLED_ICU ? '-' : '_'));
    if (spelling == SPELLED_ICU) {
        out->name = arena_printf(arena, "%s-x-icu", locale);
        out->definition.icu_locale = locale;
        return;
    }
    out->definition.collate = out->definition.ctype = arena_printf(arena, "%s.utf8", locale);
    out->name = spelling == SPELLED_UTF8 ? out->definition.collate : locale;
}

/* ---- any collation ---- */

/* Also the names that later versions of PostgreSQL have brought. */
static uint32_t find_in_catalog(const char *name, unsigned *out_version)
{
    *out_version = strcmp(name, "unicode") == 0     ? POSTGRESQL_16
                   : strcmp(name, "pg_c_utf8") == 0 ? POSTGRESQL_17
                                                    : POSTGRESQL_15;
    if (*out_version == POSTGRESQL_15) return find_built_in(name);
    return *out_version == POSTGRESQL_16 ? collation_of_icu_locale("und") : COLLATION_C_UTF8;
}

uint32_t collation_find(struct sql_names *names, const char *schema, const char *name)
{
    struct search_path path;
    unsigned version;
    search_path_init(&path, names, schema, NAME_OF_OTHER_OBJECT);
    uint32_t built_in = find_in_catalog(name, &version);
    unsigned place = built_in != 0 ? search_path_place_of_built_in(&path, version) : PLACE_NONE;
    for (size_t i = 0; i < MIN(path.count, (size_t)place); i++) {
        const struct relation *object = schema_find_collation(names, path.schemas[i], name);
        if (object != NULL) return object->oid;
    }
    return place != PLACE_NONE ? built_in : 0;
}

bool locale_is_implied(struct sql_txn *txn) { return txn->catalog.version == 0 && txn->database->oid < OID_FIRST_USER; }

bool collation_describe(struct sql_txn *txn, struct arena *arena, uint32_t oid, struct collation *out)
{
    *out = (struct collation){"default", OID_NAMESPACE_CATALOG};
    if (oid == 0) oid = COLLATION_DEFAULT;
    if (oid >= COLLATION_FIRST_LOCALE) {
        describe_locale(arena, oid, out);
        return true;
    }
    for (size_t i = 0; i < ARRAY_COUNT(by_bytes); i++) {
        if (by_bytes[i].oid != oid) continue;
        *out = (struct collation){by_bytes[i].name, OID_NAMESPACE_CATALOG, {by_bytes[i].locale, by_bytes[i].locale}};
        return true;
    }
    bool connected = txn != NULL && txn->names.view != NULL;
    const struct relation *object = connected ? schema_object(&txn->names, oid) : NULL;
    if (object != NULL && object->kind == OBJECT_COLLATION) {
        *out = (struct collation){object->name, object->namespace_oid, object->collation};
        return true;
    }
    out->definition = connected && locale_is_implied(txn) ? usual_locale : c_locale;
    return oid == COLLATION_DEFAULT;
}

static bool is_c(const char *locale) { return strcmp(locale, "C") == 0 || strcmp(locale, "POSIX") == 0; }
static bool sorts_by_bytes(const char *locale) { return is_c(locale) || strncmp(locale, "C.", 2) == 0; }

/* A locale of the C library is followed by ICU's rules for the same language, which all nodes have. */
struct collation_rules collation_rules(struct sql_txn *txn, struct arena *arena, uint32_t oid)
{
    struct collation collation;
    collation_describe(txn, arena, oid, &collation);
    const struct collation_definition *is = &collation.definition;
    if (is->icu_locale != NULL)
        return (struct collation_rules){is->icu_locale, is->icu_locale, true, is->nondeterministic};
    struct collation_rules rules = {.unicode = !is_c(is->ctype)};
    if (!sorts_by_bytes(is->collate))
        rules.order = arena_string(arena, bytes_of(is->collate, strcspn(is->collate, ".")));
    return rules;
}

bool collation_recipe_of_fields(struct sql_context *context, const char *const *fields, size_t count, const char **out)
{
    enum { RECIPE_BYTES_MAX = 1 << 16 };
    struct buf recipe = {0};
    while (count > 0 && fields[count - 1] == NULL) count--;
    buf_put_u8(&recipe, RECIPE_FIELDS);
    for (size_t i = 0; i < count && recipe.n <= RECIPE_BYTES_MAX; i++) {
        if (fields[i] != NULL) buf_put_bytes(&recipe, bytes_str(fields[i]));
        else buf_put_u8(&recipe, RECIPE_PLAIN);
    }
    buf_put_u8(&recipe, RECIPE_END);
    bool fits = recipe.n <= RECIPE_BYTES_MAX;
    *out = count != 0 && fits ? arena_string(context->arena, buf_view(&recipe)) : NULL;
    buf_deinit(&recipe);
    return fits || sql_fail(context->error, "54000", "a record has too many fields with collations to be compared");
}

static bool recipe_of_composite(struct sql_context *context, uint32_t type, enum key_use use, const char **out)
{
    const struct relation *row = schema_object(&context->txn->names, type_object(type));
    size_t count = row != NULL ? row->column_count : 0;
    const char **fields = ARENA_ARRAY(context->arena, const char *, count);
    if (!sql_check_stack(context->error) || !sql_work(context, 100 * count) ||
        !arena_check(context->arena, 0, context->error))
        return false;
    for (size_t i = 0; i < count; i++)
        if (!collation_recipe(context, row->columns[i].type, row->columns[i].collation, use, &fields[i])) return false;
    return collation_recipe_of_fields(context, fields, count, out);
}

bool collation_recipe(struct sql_context *context, uint32_t type, uint32_t collation, enum key_use use,
                      const char **out)
{
    const char *locale = NULL;
    struct collation_rules rules = {0};
    if (type_is_array(type)) type = type_element(type);
    if (type_is_composite(type)) return recipe_of_composite(context, type, use, out);
    if (type == TYPE_RECORD || type_category(type) == 'S') {
        if (collation != 0 || use == KEY_FOR_ORDER) rules = collation_rules(context->txn, context->arena, collation);
        if (use == KEY_FOR_ORDER || (rules.nondeterministic && (type != TYPE_CITEXT || use == KEY_FOR_INDEX)))
            locale = rules.order;
    }
    if (use == KEY_FOR_ORDER && type_sorts_by_key(type)) locale = "";
    else if (locale != NULL && locale[0] == '\0') locale = "und"; /* both name ICU's root */
    *out = locale == NULL ? NULL
                          : arena_printf(context->arena, "%c%zu:%s",
                                         rules.nondeterministic ? RECIPE_EQUAL : RECIPE_ORDER, strlen(locale), locale);
    return true;
}

bool collation_sort_locale(struct sql_context *context, uint32_t type, uint32_t collation, const char **out)
{
    if (!collation_recipe(context, type, collation, KEY_FOR_INDEX, out)) return false;
    if (*out != NULL && type_category(type) == 'S' && type != TYPE_CITEXT)
        *out = collation_rules(context->txn, context->arena, collation).order;
    return true;
}

bool index_key_has_recipe(const struct index_key *key)
{
    if (key->sort_locale == NULL) return false;
    return key->type == TYPE_CITEXT ? key->sort_locale[0] == RECIPE_EQUAL : type_category(key->type) != 'S';
}

uint32_t index_key_stored_type(const struct index_key *key)
{
    return index_key_has_recipe(key) ? collated_key_type(key->type) : key->type;
}

static bool check_library_locale(const char *locale, struct sql_error *err)
{
    if (locale == NULL || is_c(locale)) return true;
    const char *rest = locale + 1;
    bool known = true;
    if (!sorts_by_bytes(locale)) {
        rest = locale;
        known = icu_has(take_locale(&rest, '_'));
    }
    if (known && (*rest == '\0' || strcasecmp(rest, ".utf8") == 0 || strcasecmp(rest, ".utf-8") == 0)) return true;
    sql_error_set(err, "0A000", "the locale \"%s\" is not supported", locale);
    return sql_hint(err, "Use C, C.UTF-8, or a name such as en_US.UTF-8.");
}

bool collation_check(const struct collation_definition *definition, struct sql_error *err)
{
    if (definition->icu_locale != NULL && !collator_exists(definition->icu_locale))
        return sql_fail(err, "22023", "could not open collator for locale \"%s\"", definition->icu_locale);
    return check_library_locale(definition->collate, err) && check_library_locale(definition->ctype, err);
}

/* ---- the locale of a database ---- */

struct relation *locale_object(const struct collation_definition *locale)
{
    struct relation *object = object_new(OBJECT_COLLATION, COLLATION_DEFAULT, OID_NAMESPACE_CATALOG, "default");
    object->collation = (struct collation_definition){object_text(object, locale->collate),
                                                      object_text(object, locale->ctype),
                                                      object_text(object, locale->icu_locale)};
    return object;
}

static const char *copy_text(struct arena *arena, const char *text)
{
    return text != NULL ? arena_strdup(arena, text) : NULL;
}

bool locale_of_database(struct sql_txn *txn, struct arena *arena, uint32_t oid, struct collation_definition *out,
                        struct sql_error *err)
{
    struct database_table_name name;
    struct catalog_key slots[2];
    struct bytes keys[] = {catalog_key(&slots[0], PREFIX_OBJECT, COLLATION_DEFAULT),
                           catalog_key(&slots[1], PREFIX_VERSION, 0)};
    struct data_value found[2] = {0};
    uint32_t table;
    /* A database that has no table yet, or has just lost it, has neither key. */
    enum status st = data_internal_table_find(txn->engine->options.data, database_table_name(&name, oid), &table);
    if (st == ST_OK) st = data_get(txn->side, table, keys, 2, DATA_NO_LOCK, DATA_LATEST, found, &txn->data_error);
    if (st != ST_NOT_FOUND && !sql_txn_ok(txn, st, err)) return false;
    *out = !found[1].found && oid < OID_FIRST_USER ? usual_locale : c_locale;
    struct relation *object = st == ST_OK && found[0].found ? object_decode(found[0].value) : NULL;
    if (object == NULL) return true;
    *out = (struct collation_definition){copy_text(arena, object->collation.collate),
                                         copy_text(arena, object->collation.ctype),
                                         copy_text(arena, object->collation.icu_locale)};
    object_unref(object);
    return true;
}

const char *sql_txn_setting(struct sql_txn *txn, const char *name)
{
    struct collation locale;
    if (strcasecmp(name, "cron.database_name") == 0 && *sql_settings_get(txn->settings, name, NULL) == 0)
        return sql_txn_database(txn); /* every database may have the extension */
    bool is_ctype = strcasecmp(name, "lc_ctype") == 0;
    if (!is_ctype && strcasecmp(name, "lc_collate") != 0) return sql_settings_get(txn->settings, name, NULL);
    collation_describe(txn, &txn->arena, COLLATION_DEFAULT, &locale);
    return is_ctype ? locale.definition.ctype : locale.definition.collate;
}
