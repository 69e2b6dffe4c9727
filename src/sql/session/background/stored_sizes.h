/* stored_sizes.h - the estimated bytes that shares store in a project's SQL databases, before compression and replication.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber that runs no statement. */
#ifndef CAIRN_SQL_SESSION_BACKGROUND_STORED_SIZES_H
#define CAIRN_SQL_SESSION_BACKGROUND_STORED_SIZES_H

#include "sql/session/background/stored_charges.h"

/* Adds to the bytes of each account. A cancel of `asker`, which may be NULL, ends it. */
bool stored_sizes_add(struct sql_engine *engine, struct data_session *asker, struct storage_account *accounts,
                      size_t count, struct sql_error *err);

#endif
