/* collations.h - the collations of a database: its default, those that are built in, and those that users made.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a collation is an oid, and 0 stands for the default. The default is a stored object. A database without
 *            that object has the locale C. src/sql/bind/README.md has the design.
 * Threading: one shard. */
#ifndef CAIRN_SQL_CATALOG_NAMES_COLLATIONS_H
#define CAIRN_SQL_CATALOG_NAMES_COLLATIONS_H

#include "sql/catalog/schema.h"

struct sql_context;

enum {
    COLLATION_DEFAULT = 100,
    COLLATION_C = 950,
    COLLATION_POSIX = 951,
    COLLATION_UCS_BASIC = 12340,
    COLLATION_C_UTF8 = 12341,
    COLLATION_FIRST_LOCALE = 1 << 29, /* the oid of "de-AT-x-icu" or "de_AT.utf8" spells its name; objects lie below */
};

/* What a collation does. */
struct collation_rules {
    const char *order;  /* an ICU locale; NULL: text sorts by its bytes */
    const char *casing; /* an ICU locale, whose rules for case apply; else NULL */
    bool unicode;       /* letters and their case are not only those of ASCII */
    bool nondeterministic;
};

struct collation {
    const char *name;
    uint32_t namespace_oid;
    struct collation_definition definition;
};

/* Of a database that is made without naming a locale. */
extern const struct collation_definition usual_locale;

/* False if there is none. Its texts lie in the arena or in the session's view. */
bool collation_describe(struct sql_txn *txn, struct arena *arena, uint32_t oid, struct collation *out);
struct collation_rules collation_rules(struct sql_txn *txn, struct arena *arena, uint32_t oid);

enum key_use {
    KEY_FOR_EQUALITY,
    KEY_FOR_ORDER,
    KEY_FOR_INDEX, /* as for equality, but citext follows a nondeterministic collation, which its `=` does not */
};

/* How a value of this type must be keyed (func/text/collated_key.h). *out is NULL if it compares rightly as it is. The fields of a
 * composite type have their own collations; those of a record are taken to have this one. */
bool collation_recipe(struct sql_context *context, uint32_t type, uint32_t collation, enum key_use use,
                      const char **out);
/* The recipe of a record from those of its fields, each of which may be NULL, as the result may. */
bool collation_recipe_of_fields(struct sql_context *context, const char *const *fields, size_t count, const char **out);
/* As collation_recipe, for the key of an index. It gives a bare locale for text, as index_key.sort_locale has it. */
bool collation_sort_locale(struct sql_context *context, uint32_t type, uint32_t collation, const char **out);
/* Whether the key's sort_locale is a recipe. One of citext may be a bare locale, if an earlier release has made the index. */
bool index_key_has_recipe(const struct index_key *key);
/* The type of the values that the entries of an index hold for this key. */
uint32_t index_key_stored_type(const struct index_key *key);

/* By search_path if `schema` is NULL. 0 if there is none. */
uint32_t collation_find(struct sql_names *names, const char *schema, const char *name);
/* The oid of the built-in collation for ICU's locale "de_AT"; 0 if it has none. */
uint32_t collation_of_icu_locale(const char *locale);
/* Fails unless Cairn can follow the locales. */
bool collation_check(const struct collation_definition *definition, struct sql_error *err);

/* The default collation as an object. */
struct relation *locale_object(const struct collation_definition *locale);
/* True while a built-in database has usual_locale without storing it, which the first commit of DDL does. */
bool locale_is_implied(struct sql_txn *txn);
/* Of any database; may block. */
bool locale_of_database(struct sql_txn *txn, struct arena *arena, uint32_t oid, struct collation_definition *out,
                        struct sql_error *err);
/* As sql_settings_get, but it knows those that depend on the database: lc_collate, lc_ctype and cron.database_name. */
const char *sql_txn_setting(struct sql_txn *txn, const char *name);

#endif
