/* mongo_message.h - the messages of MongoDB's wire protocol: OP_MSG, and OP_QUERY as drivers send it for commands.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_WIRE_MONGO_MONGO_MESSAGE_H
#define CAIRN_WIRE_MONGO_MONGO_MESSAGE_H

#include "document/value/document.h"

enum { MONGO_HEADER_BYTES = 16, MONGO_MESSAGE_BYTES_MAX = 48000000, MONGO_BATCH_MAX = 100000 };

struct mongo_message {
    uint32_t request_id;
    bool is_legacy, wants_reply;
    struct bson body; /* the command; it borrows from the message */
    const char *database;
    const char *sequence_name; /* of the documents that came beside the body; NULL if none did */
    struct doc_list sequence;
    struct doc_list namespaces; /* the sequence nsInfo, which may come as a second one */
    bool allows_repeats;        /* the client takes several replies to it: an exhaust cursor */
    bool repeats;               /* set by the command: it is to run again after its reply */
};

/* `whole` has at least a header. The first three fields are set even if it fails. */
bool mongo_message_parse(struct doc_context *context, struct bytes whole, struct mongo_message *out);
void mongo_reply_put(struct buf *out, const struct mongo_message *request, struct bson reply);

#endif
