/* announced_version.h - the version of PostgreSQL that a session is told, and the catalogs that have another shape in it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the system relations have PostgreSQL 15's columns. One that a later version changes or adds has a *newer form*, which is
 *            a view over the relation and shares its oid. A name means the newest form that the session's version has.
 *            The README says why stored SQL keeps its meaning.
 * Threading: pure, once the forms are registered. */
#ifndef CAIRN_SQL_CATALOG_SETTINGS_ANNOUNCED_VERSION_H
#define CAIRN_SQL_CATALOG_SETTINGS_ANNOUNCED_VERSION_H

#include "sql/catalog/schema.h"

#define ANNOUNCED_VERSION_SETTING "cairn.postgresql_version"

enum postgresql_version { POSTGRESQL_15 = 15, POSTGRESQL_16, POSTGRESQL_17 };

enum postgresql_version announced_version(const struct sql_settings *settings); /* sql_settings.c has it */

struct newer_form {
    struct relation relation;
    enum postgresql_version since;
};

/* For sql/built_in. The forms of one relation are in the order of their versions. */
void newer_forms_register(const struct newer_form *forms, size_t count);
const struct newer_form *newer_form_at(size_t index); /* NULL past the end */

/* NULL if the relation of pg_catalog that has this name is as in PostgreSQL 15, or does not exist. */
const struct relation *newer_form_named(const char *name, enum postgresql_version version);
/* The same for any relation, in the version of these settings. */
const struct relation *newer_form_of(const struct relation *relation, const struct sql_settings *settings);
/* The first version that has this form of the relation; POSTGRESQL_15 unless it is a newer form. */
enum postgresql_version relation_form_version(const struct relation *relation);

/* In FROM, the schema pg_catalog_16 means pg_catalog as version 16 has it, and likewise for the other versions. */
const char *catalog_schema_of_version(enum postgresql_version version);
bool version_of_catalog_schema(const char *schema, enum postgresql_version *out);
const struct relation *catalog_of_version(const char *name, enum postgresql_version version); /* or NULL */

#endif
