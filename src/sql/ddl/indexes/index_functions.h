/* index_functions.h - records with which edition of the functions, and which time zone rules, an index is computed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Both functions are for an index of an edited table, whose entries are about to be made. */
#ifndef CAIRN_SQL_DDL_INDEXES_INDEX_FUNCTIONS_H
#define CAIRN_SQL_DDL_INDEXES_INDEX_FUNCTIONS_H

#include "sql/catalog/schema.h"

struct ddl;

bool index_choose_functions(struct ddl *ddl, struct relation *table, struct index *index);
bool index_choose_zone_rules(struct ddl *ddl, struct relation *table, struct index *index); /* it keeps its edition */

#endif
