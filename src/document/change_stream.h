/* change_stream.h - the changes of collections as MongoDB's change events.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   reads the versions of the table of documents (data/changes/versions.h). The first stream makes the hold that keeps them.
 * Ownership: a stream outlives commands. Each call names the context that it works for, and events lie in that one's arena.
 * Errors:    in the context. After one the stream can only be closed. */
#ifndef CAIRN_DOCUMENT_CHANGE_STREAM_H
#define CAIRN_DOCUMENT_CHANGE_STREAM_H

#include "document/value/document.h"

struct change_stream;
struct wakeup;

/* `collection` is "" for a whole database, and so is `database` for all of them. The caller has checked the grant.
 * `options` are those of the stage $changeStream. NULL after an error. */
struct change_stream *change_stream_open(struct doc_context *context, uint32_t table, const char *database,
                                         const char *collection, struct bson options);
void change_stream_close(struct change_stream *stream); /* does not block; NULL is fine */

/* A missing value if there is no event for now. *out_wait is then what to wait for, and NULL if there may be one at once. */
struct bson change_stream_next(struct doc_context *context, struct change_stream *stream, struct wakeup **out_wait);
/* The next call asks the partitions, even if none has announced a change. */
void change_stream_end_wait(struct change_stream *stream);
bool change_stream_has_ended(const struct change_stream *stream); /* it has given `invalidate` */
struct bson change_stream_token(struct doc_context *context,
                                const struct change_stream *stream); /* of where it stands */

/* Whether the cluster keeps changes for streams, as it does from the first one on. */
bool change_streams_are_on(const struct doc_context *context);

/* In the transaction that drops a database's collections. */
void change_stream_note_dropped(struct doc_context *context, uint32_t table, const char *database);

#endif
