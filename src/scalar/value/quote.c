/* quote.c - names and strings as they are written in SQL.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/scalar.h"

/* The keywords of PostgreSQL 15's grammar that cannot stand everywhere as a name; a space is on both sides of each. */
static const char keywords[] =
    " all analyse analyze and any array as asc asymmetric authorization between bigint binary bit boolean both case"
    " cast char character check coalesce collate collation column concurrently constraint create cross"
    " current_catalog current_date current_role current_schema current_time current_timestamp current_user dec"
    " decimal default deferrable desc distinct do else end except exists extract false fetch float for foreign"
    " freeze from full grant greatest group grouping having ilike in initially inner inout int integer intersect"
    " interval into is isnull join lateral leading least left like limit localtime localtimestamp national natural"
    " nchar none normalize not notnull null nullif numeric offset on only or order out outer overlaps overlay"
    " placing position precision primary real references returning right row select session_user setof similar"
    " smallint some substring symmetric table tablesample then time timestamp to trailing treat trim true union"
    " unique user using values varchar variadic verbose when where window with xmlattributes xmlconcat xmlelement"
    " xmlexists xmlforest xmlnamespaces xmlparse xmlpi xmlroot xmlserialize xmltable ";

static bool needs_quotes(struct bytes name)
{
    if (name.n == 0 || ascii_is_digit(name.p[0])) return true;
    for (size_t i = 0; i < name.n; i++)
        if ((name.p[i] < 'a' || name.p[i] > 'z') && name.p[i] != '_' && !ascii_is_digit(name.p[i])) return true;
    char word[24] = " ";
    if (name.n > sizeof word - 3) return false;
    memcpy(word + 1, name.p, name.n);
    word[name.n + 1] = ' ';
    return strstr(keywords, word) != NULL;
}

void sql_quote_identifier(struct bytes name, struct buf *out)
{
    bool quoted = needs_quotes(name);
    if (quoted) buf_put_u8(out, '"');
    for (size_t i = 0; i < name.n; i++) {
        if (name.p[i] == '"') buf_put_u8(out, '"');
        buf_put_u8(out, name.p[i]);
    }
    if (quoted) buf_put_u8(out, '"');
}

void sql_quote_literal(struct bytes text, struct buf *out)
{
    if (text.n != 0 && memchr(text.p, '\\', text.n) != NULL) buf_put_u8(out, 'E');
    buf_put_u8(out, '\'');
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '\'' || text.p[i] == '\\') buf_put_u8(out, text.p[i]);
        buf_put_u8(out, text.p[i]);
    }
    buf_put_u8(out, '\'');
}
