/* kv_functions.h - the internal table in which a project keeps its libraries of Redis functions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: wire/resp/script/function_store.c has its format. No row names a table or a project, so a copy needs no translation. */
#ifndef CAIRN_MODEL_KV_FUNCTIONS_H
#define CAIRN_MODEL_KV_FUNCTIONS_H

#define FUNCTION_TABLE "functions"

#endif
