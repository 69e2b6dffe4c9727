/* mongo_watch.h - aggregate with $changeStream: checks the command, and makes its batches.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_MONGO_MONGO_WATCH_H
#define CAIRN_WIRE_MONGO_MONGO_WATCH_H

#include "document/change_stream.h"
#include "wire/mongo/mongo_internal.h"

bool mongo_pipeline_watches(const struct mongo_command *command);
struct change_stream *mongo_watch_open(struct mongo_command *command); /* NULL after an error */
/* Appends at most so many results of the pipeline of `aggregate` to an array. A getMore waits for the first. */
void mongo_watch_read(struct mongo_command *command, struct change_stream *stream, struct bson aggregate,
                      size_t count_max, struct doc_builder *results);

void mongo_watch(struct mongo_command *command); /* mongo_cursor.c */

#endif
