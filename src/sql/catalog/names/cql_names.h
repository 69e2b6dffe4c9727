/* cql_names.h - the names of the SQL relations that hold CQL's keyspaces, tables and indexes. They are stored.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CATALOG_NAMES_CQL_NAMES_H
#define CAIRN_SQL_CATALOG_NAMES_CQL_NAMES_H

#define CQL_KEYSPACE_RELATION "$keyspace"
#define CQL_ROWS_SUFFIX       "$rows"
#define CQL_INDEX_SUFFIX      "$index"

enum { STORED_POSITION, STORED_MARKER, STORED_EXPIRY, STORED_CELLS }; /* the columns of "t$rows" */

#endif
