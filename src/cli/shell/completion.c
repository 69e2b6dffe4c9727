/* completion.c - what Tab offers: commands, keywords, and names from the catalogs. The word before decides which.
 * SPDX-License-Identifier: Apache-2.0 */
#include <ctype.h>
#include <strings.h>

#include "cli/shell/shell.h"

/* In these lists, a space follows each word. */
#define FIRST_WORDS                                                                                                            \
    "alter analyze begin call comment commit copy create deallocate declare delete drop execute explain fetch grant insert "   \
    "listen lock merge notify prepare refresh reindex release reset revoke rollback savepoint select set show table truncate " \
    "update vacuum values with "
#define LATER_WORDS                                                                                                                   \
    "add all analyze and asc between bigint boolean cascade case check column concurrently conflict constraint database default "     \
    "delete desc distinct drop else end except exists extension false foreign from function group having index inner insert integer " \
    "intersect into join jsonb key lateral left like limit materialized not nothing null numeric offset order over partition "        \
    "primary procedure references rename replace returning right role schema select sequence serial set table temporary text then "   \
    "timestamptz trigger true type union unique update user using values view when where with "

#define RELATIONS(kinds)                                                                                               \
    "SELECT quote_ident(relname) FROM pg_class WHERE relkind IN (" kinds ") AND pg_table_is_visible(oid) "             \
    "UNION SELECT quote_ident(nspname) || '.' FROM pg_namespace, typed WHERE strpos(word, '.') = 0 "                   \
    "UNION SELECT format('%I.%I', nspname, relname) FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace, typed " \
    "WHERE relkind IN (" kinds ") AND strpos(word, '.') > 0"
#define ROUTINES_OF_SCHEMA \
    "SELECT format('%I.%I', nspname, proname) FROM pg_proc JOIN pg_namespace n ON n.oid = pronamespace"
/* Those of the tables that the statement names; before it names one, those of all. */
#define COLUMNS                                                                                                                  \
    "WITH t AS (SELECT oid, relnamespace, lower(relname) = ANY (regexp_split_to_array(lower(statement), '\\W+')) AS named "      \
    "FROM pg_class, typed WHERE relkind IN ('r', 'p', 'v', 'm')) "                                                               \
    "SELECT quote_ident(attname) FROM pg_attribute JOIN t ON t.oid = attrelid WHERE attnum > 0 AND NOT attisdropped AND (named " \
    "OR NOT EXISTS (SELECT FROM t WHERE named) AND relnamespace::regnamespace::text = ANY (current_schemas(false)::text[]))"

static const struct {
    const char *after, *query;
} contexts[] = {
    {"from join into update table truncate copy references view \\d \\d+ \\dt \\dt+ \\dv \\dm ",
     RELATIONS("'r', 'p', 'v', 'm', 'f'")},
    {"index \\di ", RELATIONS("'i', 'I'")},
    {"sequence \\ds ", RELATIONS("'S'")},
    {"database \\c \\connect \\l ", "SELECT quote_ident(datname) FROM pg_database"},
    {"schema \\dn ", "SELECT quote_ident(nspname) FROM pg_namespace"},
    {"function procedure call \\df ", "SELECT quote_ident(proname) FROM pg_proc"},
    {"user role \\du ", "SELECT quote_ident(rolname) FROM pg_roles"},
    {"show reset ", "SELECT lower(name) FROM pg_settings"},
};

static bool completes(const char *candidate, struct bytes word)
{
    return strncasecmp(candidate, (const char *)word.p, word.n) == 0;
}

static bool lists(const char *list, struct bytes word)
{
    for (; *list != 0; list += strcspn(list, " ") + 1)
        if (completes(list, word) && list[word.n] == ' ') return true;
    return false;
}

/* In the case in which the word was begun. */
static void add_keywords(const char *list, struct bytes word, struct buf *out)
{
    bool is_upper = word.n == 0 || isupper(word.p[0]);
    for (; *list != 0; list += strcspn(list, " ") + 1) {
        if (!completes(list, word)) continue;
        for (const char *c = list; *c != ' '; c++) buf_put_u8(out, (uint8_t)(is_upper ? toupper(*c) : *c));
        buf_put_u8(out, 0);
    }
}

static void add_name(void *ctx, const struct bytes *values, size_t count)
{
    if (count != 1) return;
    output_put_printable(ctx, values[0]);
    buf_put_u8(ctx, 0);
}

/* The system's names are offered only once "pg_" has been typed. A failure offers nothing. */
static void add_names(struct shell *shell, const char *query, struct bytes text, struct bytes word, struct buf *out)
{
    struct buf sql = {0};
    struct error ignored;
    buf_printf(&sql, "WITH typed (word, statement) AS (SELECT ");
    shell_put_literal(&sql, word);
    buf_printf(&sql, "::text, ");
    shell_put_literal(&sql, text);
    buf_printf(&sql,
               "::text) SELECT DISTINCT name FROM (%s) names (name), typed WHERE starts_with(lower(name), lower(word)) "
               "AND (name !~ '^pg_' OR word ~* '^pg_') ORDER BY 1 LIMIT 1000",
               query);
    buf_put_u8(&sql, 0);
    (void)sql_client_query(shell->client, (const char *)sql.p,
                           &(struct sql_client_handler){.row = add_name, .ctx = out}, &ignored);
    buf_deinit(&sql);
}

static struct bytes last_word(struct bytes text, const char *punctuation)
{
    size_t at = text.n;
    while (at != 0 &&
           (isalnum(text.p[at - 1]) || text.p[at - 1] >= 0x80 || strchr(punctuation, text.p[at - 1]) != NULL))
        at--;
    return bytes_of(text.p + at, text.n - at);
}

struct bytes completion_find(struct shell *shell, struct bytes text, struct buf *out)
{
    struct bytes word = last_word(text, "_\"\\."), before = text_trim_blanks(bytes_of(text.p, text.n - word.n));
    if (word.n != 0 && word.p[0] == '\\') {
        const char *name;
        for (size_t i = 0; (name = shell_command_name(i)) != NULL; i++)
            if (completes(name, word)) buf_put(out, name, strlen(name) + 1);
        return word;
    }
    if (before.n == 0 || before.p[before.n - 1] == ';') {
        add_keywords(FIRST_WORDS, word, out);
        return word;
    }
    struct bytes previous = last_word(before, "_\\+");
    bool was_shown = shell_show_own_schema(shell, word);
    for (size_t i = 0; i < ARRAY_COUNT(contexts); i++)
        if (lists(contexts[i].after, previous)) add_names(shell, contexts[i].query, text, word, out);
    if (out->n == 0 && memchr(word.p, '.', word.n) != NULL) add_names(shell, ROUTINES_OF_SCHEMA, text, word, out);
    if (was_shown) shell_hide_own_schema(shell);
    if (out->n != 0 || before.p[0] == '\\') return word;
    struct bytes column = last_word(text, "_\"");
    if (!lists("create alter drop insert delete ", previous)) add_names(shell, COLUMNS, text, column, out);
    if (column.n == word.n && word.n != 0) add_keywords(LATER_WORDS, word, out);
    return column;
}
