/* background_reader.c - see background_reader.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/background/background_reader.h"

#include "sql/session/session_internal.h"

static void ignore_notice(struct sql_txn *txn, const char *severity, const struct sql_error *notice) {}

void background_reader_init(struct background_reader *reader, struct sql_engine *engine, struct sql_error *err)
{
    sql_settings_init(&reader->settings);
    struct sql_txn *txn = reader->txn = sql_txn_new(engine, &reader->settings, &session_hooks);
    txn->notice = ignore_notice;
    txn->storage = storage_session_new();
    txn->context.error = err;
    sql_txn_set_principal(txn, PRINCIPAL_NODE);
}

void background_reader_deinit(struct background_reader *reader)
{
    catalog_end_statement(reader->txn);
    storage_session_free(reader->txn->storage);
    sql_txn_free(reader->txn);
    sql_settings_deinit(&reader->settings);
}
