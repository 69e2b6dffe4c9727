/* spool.h - entries that are added once and read once, in the order of their keys, however many there are.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   holds sorts, groups, candidates and results. What does not fit in memory goes to the runs of
 *            data/sorter.h, and the memory counts against the same budget of the node as that of SQL's operators.
 * Ownership: a spool has memory of its own, so it can outlive a command; each call names the context that it works for.
 * Errors:    in the context. Without a session nothing spills, and more than DOC_MEMORY_BYTES_MAX fails. */
#ifndef CAIRN_DOCUMENT_VALUE_SPOOL_H
#define CAIRN_DOCUMENT_VALUE_SPOOL_H

#include "document/value/document.h"

struct spool;
/* At most the first `wanted` entries will be read; 0: all. Never NULL. */
struct spool *spool_new(struct doc_context *context, size_t wanted);
void spool_free(struct spool *spool); /* does not block; NULL is fine */
/* Copies both. Entries with equal keys, or with none, keep their order. Not after the first spool_peek. */
void spool_add(struct doc_context *context, struct spool *spool, struct bytes key, struct bytes value);
void spool_move_to_file(struct doc_context *context,
                        struct spool *spool); /* if it can. Not after the first spool_peek */

struct spool_entry {
    struct bytes key, value;
};
/* The next entry, which stays valid until the first peek after spool_pass. False at the end, and after an error. */
bool spool_peek(struct doc_context *context, struct spool *spool, struct spool_entry *out);
void spool_pass(struct spool *spool);
/* Visits the remaining values, which are documents, until `visit` returns false. Then frees the spool. */
void spool_drain(struct doc_context *context, struct spool *spool, bool (*visit)(void *ctx, struct bson document),
                 void *ctx);

/* The owner will keep the spool between commands, and counts its memory from now on. */
void spool_leave_budget(struct spool *spool);
size_t spool_bytes(const struct spool *spool);       /* in memory */
size_t spool_share_bytes(const struct spool *spool); /* how much of its entries a reader may copy to memory */
bool spool_has_file(const struct spool *spool);

/* Counts other memory that can move to this spool. Returns whether it should now. */
bool spool_count_beside(struct spool *spool, size_t bytes);

#endif
