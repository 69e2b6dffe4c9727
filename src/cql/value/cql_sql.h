/* cql_sql.h - the SQL functions on cells.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CQL_VALUE_CQL_SQL_H
#define CAIRN_CQL_VALUE_CQL_SQL_H

#include "scalar/func/func.h"

extern const struct function cql_functions[]; /* for sql_register_built_ins */

#endif
