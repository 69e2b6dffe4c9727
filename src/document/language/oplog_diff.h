/* oplog_diff.h - applies an update of MongoDB's oplog, in the form {$v: 2, diff: …}.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: a dump may already hold a later version of the document. So a diff that does not fit is no error: the
 *          entries that follow it in the oplog overwrite what it gives.
 * Errors:  in the context, if the diff is malformed. */
#ifndef CAIRN_DOCUMENT_LANGUAGE_OPLOG_DIFF_H
#define CAIRN_DOCUMENT_LANGUAGE_OPLOG_DIFF_H

#include "document/value/document.h"

#define OPLOG_UPDATE_STAGE "$_internalApplyOplogUpdate" /* MongoDB's name; its operand is {oplogUpdate: UPDATE} */

struct bson oplog_diff_apply(struct doc_context *context, struct bson update, struct bson document);

#endif
