/* error_texts.h - the texts of an error that are too long for struct sql_error.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an error is a plain value with fixed buffers. Where a text is the user's data, as with RAISE, the error gets its start and
 *            the transaction keeps all of it. Whoever shows the error to the user asks for the whole text.
 * Ownership: a transaction keeps one text for each field: that of the last error or notice, until that has been caught or sent. No
 *            routine runs in between. An error that is kept longer, or sent to another node, has only the start. */
#ifndef CAIRN_SQL_CATALOG_TXN_ERROR_TEXTS_H
#define CAIRN_SQL_CATALOG_TXN_ERROR_TEXTS_H

#include "scalar/value/error.h"

struct sql_txn;

enum error_text { ERROR_MESSAGE, ERROR_DETAIL, ERROR_HINT, ERROR_INTERNAL_QUERY, ERROR_TEXT_COUNT };
enum { ERROR_TEXT_BYTES_MAX = 1 << 20 }; /* a longer one is cut between characters */

void error_text_set(struct sql_txn *txn, struct sql_error *error, enum error_text which, const char *text);
void error_text_detail(struct sql_txn *txn, struct sql_error *error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Valid until the transaction's next error or notice. `txn` may be NULL. */
const char *error_text_peek(const struct sql_txn *txn, const struct sql_error *error, enum error_text which);
void error_texts_forget(struct sql_txn *txn);

#endif
