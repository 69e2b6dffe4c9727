/* background_reader.h - a transaction without a client, in which the node itself reads definitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: the struct must not move. The caller sets txn->database.
 * Threading: a fiber. */
#ifndef CAIRN_SQL_SESSION_BACKGROUND_BACKGROUND_READER_H
#define CAIRN_SQL_SESSION_BACKGROUND_BACKGROUND_READER_H

#include "sql/catalog/txn/txn.h"

struct background_reader {
    struct sql_settings settings;
    struct sql_txn *txn;
};

void background_reader_init(struct background_reader *reader, struct sql_engine *engine, struct sql_error *err);
void background_reader_deinit(struct background_reader *reader);

#endif
