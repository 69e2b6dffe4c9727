/* server_version.h - how version() learns what its session announces.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_SERVER_VERSION_H
#define CAIRN_SCALAR_FUNC_SERVER_VERSION_H

struct sql_txn;

/* For sql/built_in. The function gives the setting server_version. */
void server_version_register(const char *(*of_session)(const struct sql_txn *txn));

#endif
