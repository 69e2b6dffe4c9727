/* collection_plan.h - the ways in which indexes can serve a filter and an order.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   lists plans by their shape alone. It reads no entries, only marks (index_marks.h); plan_trial.h finds out
 *            which plan is best on the data.
 * Ownership: plans live in the context's arena. */
#ifndef CAIRN_DOCUMENT_INDEX_COLLECTION_PLAN_H
#define CAIRN_DOCUMENT_INDEX_COLLECTION_PLAN_H

#include "document/index/index_bounds.h"

enum { PLANS_MAX = 8, MERGED_RUNS_MAX = 256 };

struct plan_field {
    const char *path;
    struct key_bounds bounds;
    bool is_sorted; /* it is part of the wanted order */
    bool descending;
};

struct index_plan {
    const struct collection_index *index;
    struct bytes prefix;       /* of the keys, before the fields */
    struct plan_field *fields; /* in an index that is not unique, _id follows those of the pattern */
    size_t field_count;
    bool is_opaque;    /* of a text, geo or wildcard index: there is one field, and its intervals are only scanned */
    bool is_whole_key; /* each combination of the bounds is a key of a unique index */
    /* Not 0: the plan gives the order, by merging so many runs. Each has one key of each field before the sorted ones. */
    size_t run_count;
    size_t choice; /* see struct bounded_field */
    unsigned score;
};

struct plan_list {
    struct index_plan *plans;
    size_t count;
};

struct planner {
    struct collection *collection;
    struct index_arrays *arrays; /* one for each index */
};
struct planner planner_of(struct collection *collection);

/* At most PLANS_MAX plans, each of which finds all matches, and the most promising first. `order` may be missing. */
struct plan_list plans_for(struct planner planner, const struct filter *filter, struct bson order);
bool plan_is_one_key(const struct index_plan *plan);
/* Whether it is a single range of keys that differ only in their _id. Gives what comes before that. */
bool plan_is_id_range(const struct collection *collection, const struct index_plan *plan, struct bytes *out_prefix);
/* Whether the plan, which is of an ordinary index, would read this document. */
bool plan_reaches(struct doc_context *context, const struct index_plan *plan, struct bson document);

#endif
