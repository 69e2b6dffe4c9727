/* stored_catalogs.c - names the version of the catalogs in a stored query.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/stored_catalogs.h"

#include <stdio.h>

#include "sql/bind/edited_text.h"
#include "sql/bind/tokens.h"
#include "sql/catalog/announced_version.h"
#include "sql/catalog/txn.h"

/* After the word pg_catalog. A function may have the name of a catalog. */
static bool changed_catalog_follows(struct bytes text, size_t at, enum postgresql_version version)
{
    struct sql_token dot, word, next;
    char name[NAME_BYTES_MAX + 1];
    if (!sql_next_token(text, &at, &dot) || !bytes_equal(dot.text, BYTES_LIT(".")) ||
        !sql_next_token(text, &at, &word) || word.text.n >= sizeof name)
        return false;
    snprintf(name, sizeof name, "%.*s", (int)word.text.n, (const char *)word.text.p);
    return newer_form_named(name, version) != NULL && (!sql_next_token(text, &at, &next) || next.text.p[0] != '(');
}

const char *stored_catalogs_pin(const struct sql_txn *txn, struct arena *arena, const char *text)
{
    enum postgresql_version version = announced_version(txn->settings);
    if (version == POSTGRESQL_15 || strstr(text, "pg_catalog.pg_") == NULL) return text;
    struct edited_text edited = {.original = bytes_str(text)};
    struct sql_token token;
    bool is_type = false; /* resolved text has every type after :: */
    for (size_t at = 0; sql_next_token(edited.original, &at, &token); is_type = token.text.p[0] == ':')
        if (!is_type && bytes_equal(token.text, BYTES_LIT("pg_catalog")) &&
            changed_catalog_follows(edited.original, at, version))
            edited_text_replace(&edited, at - token.text.n, token.text.n, catalog_schema_of_version(POSTGRESQL_15));
    if (edited_text_differs(&edited)) text = arena_string(arena, edited_text_peek(&edited));
    edited_text_deinit(&edited);
    return text;
}
