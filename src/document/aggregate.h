/* aggregate.h - pipelines on stored collections: where their documents come from, and where $out and $merge put them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: calls block, in the open transaction of the context's session. All collections are read under the context's collation. */
#ifndef CAIRN_DOCUMENT_AGGREGATE_H
#define CAIRN_DOCUMENT_AGGREGATE_H

#include "document/collection.h"

/* ---- aggregate.c. The stages have passed pipeline_check_whole ---- */

void aggregate_run(struct collection *collection, struct bson stages, struct spool *results);
/* Runs the stages on these documents. `beside` only names the database in which they look up others. */
void aggregate_documents(struct collection *beside, struct doc_list documents, struct bson stages,
                         struct spool *results);
struct selection aggregate_selection(struct collection *collection,
                                     struct bson stages); /* what the leading stages read */
/* collection_each, for a view. */
void view_each(struct collection *view, struct selection selection, bool (*visit)(void *ctx, struct bson document),
               void *ctx);

/* ---- aggregate_output.c. `stage` is a $out or a $merge ---- */

/* Checks the stage, and names its target. *database is that of the command at first. */
void output_check(struct doc_context *context, struct bson stage, const char **database, const char **out_name);
/* Frees the spool. Give the garbage to collection_purge after the commit. */
void output_write(struct collection *target, struct bson stage, struct spool *results, struct doc_list *garbage);

#endif
