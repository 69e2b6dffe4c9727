/* locality.h - the clauses about regions, which PostgreSQL's grammar lacks. They are CockroachDB's.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each stands at the end of a statement, and is short for options of that statement:
 *              LOCALITY REGIONAL [BY TABLE] [IN r | IN PRIMARY REGION]   home = r, or 'default'
 *              LOCALITY REGIONAL BY ROW [AS c]                           home_column = c, or crdb_region
 *              LOCALITY GLOBAL                                           read_replicas = 'global'
 *              SURVIVE ZONE | REGION FAILURE                             survive = zone or region
 *              [SET] PRIMARY REGION r                                    home = r
 *              REGIONS r, …;  ADD REGION r;  DROP REGION r               regions, add_region, drop_region = r
 *              PLACEMENT DEFAULT | RESTRICTED                            placement = 'default' or restricted
 * Threading: pure. */
#ifndef CAIRN_SQL_PARSE_LOCALITY_H
#define CAIRN_SQL_PARSE_LOCALITY_H

#include "sql/parse/parse.h"

/* The clauses of one statement. */
struct locality {
    size_t at;           /* in the text */
    const char *options; /* a statement that has only their options */
};

/* Gives the text without the clauses; everything else keeps its place. Returns how many statements had some. */
size_t locality_take(struct bytes text, struct arena *arena, struct bytes *out_text, struct locality **out);
/* Adds the options, which were parsed, to the statement that had the clauses. False: it is none that takes them. */
bool locality_add(PgQuery__RawStmt *statement, const PgQuery__ParseResult *options, struct arena *arena);

#endif
