/* setting_definitions.h - the list of the settings of SQL sessions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   has every setting of PostgreSQL 15 to 17 with its type, unit and range, and those of Cairn.
 * Threading: pure. */
#ifndef CAIRN_SQL_CATALOG_SETTINGS_SETTING_DEFINITIONS_H
#define CAIRN_SQL_CATALOG_SETTINGS_SETTING_DEFINITIONS_H

#include "base/bytes.h"

enum setting_kind {
    KIND_TEXT,
    KIND_BOOL,
    KIND_INTEGER,
    KIND_REAL,
    KIND_CHOICE,
    KIND_SEARCH_CONFIGURATION,
    KIND_ZONE,
    KIND_DATE_STYLE,
    KIND_LEVEL
};

/* As in pg_settings.context. Only settings of the first two can be changed. */
enum setting_context {
    CONTEXT_USER,
    CONTEXT_SUPERUSER,
    CONTEXT_BACKEND,
    CONTEXT_SUPERUSER_BACKEND,
    CONTEXT_SIGHUP,
    CONTEXT_POSTMASTER,
    CONTEXT_INTERNAL
};

struct setting_definition {
    const char *name;
    enum setting_kind kind;
    const char *initial; /* as SHOW prints it. NULL: that of the setting default_NAME */
    const char *category, *description;
    const char *unit; /* of a bare number, and of `min` and `max`; or NULL */
    double min, max;
    const char *choices;   /* of KIND_CHOICE, separated by '|' */
    const char *supported; /* the values that Cairn honours, likewise; NULL: all */
    enum setting_context context;
    bool reported;     /* to the client, by ParameterStatus */
    bool set_at_login; /* by the session itself, although its user can't change it */
    bool inert;        /* it tunes a part that only PostgreSQL has, and changes no result */
    /* The first and the last announced version that list it; 0: no bound. SET and SHOW know it in all, so that any dump loads. */
    uint8_t since, until;
};

const struct setting_definition *setting_definition_at(size_t index);       /* by name; NULL past the end */
const struct setting_definition *setting_definition_find(const char *name); /* in any case; or NULL */
/* Whether only earlier releases have it. Databases, roles and routines may have stored it, and lose it when they are read. */
bool setting_is_removed(const char *name);

static inline bool setting_is_listed(const struct setting_definition *definition, unsigned version)
{
    return version >= definition->since && (definition->until == 0 || version <= definition->until);
}

static inline bool setting_is_fixed(const struct setting_definition *definition)
{
    return definition->context > CONTEXT_SUPERUSER;
}

#endif
