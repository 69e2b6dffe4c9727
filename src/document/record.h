/* record.h - what a client's session wrote last, so that any node can answer when the client repeats it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a record is read and replaced in the transaction of the write that it describes. The commit validates the
 *            read, so of two attempts at one write only one commits. Calls block, and use the context's session.
 * Ownership: results live in the context's arena. */
#ifndef CAIRN_DOCUMENT_RECORD_H
#define CAIRN_DOCUMENT_RECORD_H

#include "document/value/document.h"

enum { RECORD_MINUTES = 30 }; /* then it is deleted */

struct session_record {
    int64_t number;      /* the client's txnNumber; -1 if there is no record */
    const char *command; /* its name */
    struct bson result;
};

/* Each statement of a batch has a record of its own. */
struct bytes record_key(struct doc_context *context, uint64_t user, struct bson session_id, size_t statement);
struct session_record record_read(struct doc_context *context, uint32_t table, struct bytes key);
/* Reads records as record_read does. True: none is of this txnNumber or a later one. */
bool records_are_older(struct doc_context *context, uint32_t table, const struct bytes *keys, size_t count,
                       int64_t number);
void record_write(struct doc_context *context, uint32_t table, struct bytes key, struct session_record record);
/* Deletes the old records among some that follow `place`, and moves it on. Returns false after the last. */
bool record_expire_some(struct doc_context *context, uint32_t table, struct bytes *place);

#endif
