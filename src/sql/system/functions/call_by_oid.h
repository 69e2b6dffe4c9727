/* call_by_oid.h - the query that calls the function with an oid of pg_proc, for the protocol's function call message.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_FUNCTIONS_CALL_BY_OID_H
#define CAIRN_SQL_SYSTEM_FUNCTIONS_CALL_BY_OID_H

#include "scalar/func/func.h"

struct call_by_oid {
    const char *text; /* in the statement's arena; its parameters are the arguments */
    uint32_t types[FUNCTION_ARGUMENTS_MAX];
    size_t count;
};

/* Blocks. */
bool call_by_oid_find(struct sql_txn *txn, uint32_t oid, struct call_by_oid *out, struct sql_error *err);

#endif
