/* plan_trial.h - chooses among plans by trying them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   collections have no statistics. So the plans take turns, with budgets that double, and the first to finish
 *            wins. The winner keeps what it has read, and each loser has read a small multiple of that.
 * Ownership: end every trial. What it allocates in the context's arena must stay until then.
 * Errors:    in the collection's context. */
#ifndef CAIRN_DOCUMENT_INDEX_PLAN_TRIAL_H
#define CAIRN_DOCUMENT_INDEX_PLAN_TRIAL_H

#include "document/index/index_reader.h"

struct contender {
    struct plan_list plans; /* one, or those for the branches of an $or */
    bool merges;            /* it gives the selection's order */
    bool streams;           /* it gives documents, and can stop at the limit; otherwise it gathers all _ids first */
    struct index_reader *reader; /* NULL until it has had a turn */
    struct spool *found;         /* the documents that it has matched in the trial, or the keys of the _ids */
    size_t work, matches, batch;
    bool has_ended;
    struct map seen;           /* the _ids of its matches, because a document may have several entries */
    struct doc_context memory; /* of those; only its arena is used */
};

struct trial {
    struct collection *collection;
    struct selection selection;
    struct bytes after; /* only the _ids whose keys are greater are gathered */
    struct contender *contenders;
    size_t count;
    struct contender *winner; /* NULL: no index helps */
};

/* Set the first three fields. A plan without a rival wins without reading. */
void trial_run(struct trial *trial);
/* Visits the matches of a winner that streams, until `visit` returns false. */
void trial_stream(struct trial *trial, bool (*visit)(void *ctx, struct bson document), void *ctx);
/* Lets any other winner read about so many entries in all, and returns whether it has finished. Its _ids may repeat. */
bool trial_gather(struct trial *trial, size_t budget);
void trial_end(struct trial *trial);

#endif
