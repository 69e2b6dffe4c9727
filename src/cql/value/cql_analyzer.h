/* cql_analyzer.h - the terms by which an SAI or SASI index finds a text.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: terms point into the text or the arena.
 * Threading: pure.
 * Errors:    53200 at the arena's limit; those of SQL's normalize. */
#ifndef CAIRN_CQL_VALUE_CQL_ANALYZER_H
#define CAIRN_CQL_VALUE_CQL_ANALYZER_H

#include "cql/value/cql_value.h"

enum cql_analyzer_step { ANALYZE_LOWER = 1, ANALYZE_UPPER = 2, ANALYZE_NFC = 4, ANALYZE_ASCII = 8 }; /* stored */

/* Zero leaves a value as it is. */
struct cql_analyzer {
    unsigned steps;     /* in the order of their bits */
    uint16_t delimiter; /* the character between terms; 0: the text is one term */
};
static inline bool cql_analyzes(struct cql_analyzer analyzer) { return analyzer.steps != 0 || analyzer.delimiter != 0; }

/* The stored form, as the last argument of cql_index_keys: the target in 2 bits, the steps in 6, and then the delimiter. */
static inline int cql_index_code(enum cql_index_target target, struct cql_analyzer analyzer)
{
    return (int)((unsigned)target | analyzer.steps << 2 | (unsigned)analyzer.delimiter << 8);
}
static inline enum cql_index_target cql_target_of_code(int64_t code) { return (enum cql_index_target)(code & 3); }
static inline struct cql_analyzer cql_analyzer_of_code(int64_t code)
{
    return (struct cql_analyzer){(unsigned)(code >> 2 & 63), (uint16_t)(code >> 8)};
}

/* The type of what an index on the column has as its keys; NULL for the entries of a map. */
const struct cql_type *cql_indexed_type(const struct cql_type *column, enum cql_index_target target);

/* Appends the terms of a valid text to items that only this function has allocated. */
bool cql_analyze(struct sql_context *context, struct cql_analyzer analyzer, struct bytes text, struct cql_items *terms);
/* The same for the texts that an index has of a column's value. */
bool cql_analyze_column(struct sql_context *context, struct cql_analyzer analyzer, const struct cql_type *type,
                        enum cql_index_target target, struct bytes value, struct cql_items *terms);

#endif
