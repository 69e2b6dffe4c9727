/* dump.c - cuts the script that pg_dump writes into its objects.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/import/postgres/dump.h"

#include "sql/parse/tokens.h"

/* Returns what follows the last `mark` in the text, and ends the text before it; NULL if there is none. */
static char *cut_at_last(char *text, const char *mark)
{
    char *last = NULL;
    for (char *at = strstr(text, mark); at != NULL; at = strstr(at + 1, mark)) last = at;
    if (last == NULL) return NULL;
    *last = 0;
    return last + strlen(mark);
}

/* Among the comments between two statements: "-- Name: n; Type: t; Schema: s; Owner: o". */
static bool read_heading(struct bytes comments, struct arena *arena, struct dump_entry *out)
{
    char *line = cut_at_last(arena_string(arena, comments), "\n-- Name: ");
    if (line == NULL) return false;
    line[strcspn(line, "\n")] = 0;
    cut_at_last(line, "; Owner: ");
    out->schema = cut_at_last(line, "; Schema: ");
    out->type = cut_at_last(line, "; Type: ");
    out->name = line;
    return out->schema != NULL && out->type != NULL;
}

static void add_entry(struct dump *dump, struct dump_entry entry, struct bytes sql, struct arena *arena)
{
    if (sql.n == 0) return;
    entry.sql = arena_string(arena, sql);
    dump->entries = arena_grow(arena, dump->entries, dump->count, sizeof entry);
    dump->entries[dump->count++] = entry;
}

struct dump dump_split(struct bytes script, struct arena *arena)
{
    struct dump dump = {0};
    struct dump_entry entry = {0}, next;
    struct bytes sql = {0}; /* of `entry`, so far */
    struct sql_token token;
    bool is_open = false, begins_statement = true;
    for (size_t at = 0, previous_end = 0; sql_next_token(script, &at, &token); previous_end = at) {
        struct bytes gap = bytes_of(script.p + previous_end, (size_t)(token.text.p - script.p) - previous_end);
        if (begins_statement && read_heading(gap, arena, &next)) {
            add_entry(&dump, entry, sql, arena);
            entry = next;
            sql = bytes_of(token.text.p, 0);
            is_open = true;
        }
        if (begins_statement && (bytes_equal(token.text, BYTES_LIT("SET")) || bytes_equal(token.text, BYTES_LIT("\\"))))
            is_open = false;
        if (is_open) sql.n = (size_t)(token.text.p + token.text.n - sql.p);
        begins_statement = bytes_equal(token.text, BYTES_LIT(";"));
    }
    add_entry(&dump, entry, sql, arena);
    return dump;
}
