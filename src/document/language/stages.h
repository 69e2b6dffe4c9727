/* stages.h - the larger stages of a pipeline, which pipeline.c runs. Each has a check, which must have passed first.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DOCUMENT_LANGUAGE_STAGES_H
#define CAIRN_DOCUMENT_LANGUAGE_STAGES_H

#include "document/language/language.h"

/* ---- stages.c ---- */

/* Stores a stage's result. Unlike doc_path_set, it replaces whatever is on the path and is no document, as $lookup does. */
struct bson stage_set_field(struct doc_context *context, struct bson document, const char *path, struct bson value);

void graph_lookup_check(struct doc_context *context, struct bson operand);
struct bson graph_lookup(struct doc_context *context, const struct pipeline_source *source, struct bson operand,
                         struct bson document);
struct bson redact(struct doc_context *context, struct bson expression,
                   struct bson document); /* missing if it is pruned */
struct bson bucket_group(struct doc_context *context,
                         struct bson operand); /* checks a $bucket, and gives the same $group */

/* These two stages have their input sorted by their key, in a spool. Draining gives the output, and frees the spool. */
void bucket_auto_check(struct doc_context *context, struct bson operand);
struct bytes bucket_auto_key(struct doc_context *context, struct bson operand, struct bson document);
void bucket_auto_drain(struct doc_context *context, struct bson operand, struct spool *input, size_t count,
                       bool (*visit)(void *ctx, struct bson document), void *ctx);

/* ---- window.c: $setWindowFields ---- */

void window_check(struct doc_context *context, struct bson operand);
struct bytes window_key(struct doc_context *context, struct bson operand, struct bson document);
void window_drain(struct doc_context *context, struct bson operand, struct spool *input,
                  bool (*visit)(void *ctx, struct bson document), void *ctx);

#endif
