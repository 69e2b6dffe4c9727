/* causes_internal.h - what the rules of causes.h share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_RECORD_CAUSES_INTERNAL_H
#define CAIRN_DATA_RECORD_CAUSES_INTERNAL_H

#include "base/buf_array.h"
#include "base/map.h"
#include "data/record/causes.h"

#define SECOND_NS       1e9
#define WORTH_NAMING_NS SECOND_NS
#define TEXT_OF(bytes)  (int)(bytes).n, (bytes).n != 0 ? (const char *)(bytes).p : "" /* for "%.*s" */

#define HOT_KEY_ADVICE \
    "cairn hot shows the key while it is busy. Spread its writes over several keys, or cache its reads."

/* Of a project: the time that its statements have lost without a cause of their own. */
struct unexplained {
    double all_ns, writing_ns; /* the second is the part of those that mostly waited for commits, locks or the disk */
};

struct search {
    struct record_table *table;
    struct arena *arena;
    struct buf *causes;
    struct map unexplained; /* by project; RECORD_EVERY_PROJECT has the sum */
    struct map blocked;     /* struct runs of waiting, by statement */
    struct map running;     /* likewise, as sampled */
    struct map named_keys;  /* the hashes of the hot keys that their locks have shown */
};

static inline bool is_in_window(const struct search *s, const struct record_row *row)
{
    return !record_is_before(row, s->table->intervals.since_ms);
}
static inline double count_of(const struct record_row *row) { return (double)record_figure(row, FIGURE_COUNT); }
static inline void add_cause(struct search *s, struct cause cause) { buf_put(s->causes, &cause, sizeof cause); }

struct unexplained *unexplained_of(struct search *s, uint64_t project);
const char *time_text(struct search *s, double ns); /* "35 ms" */

/* cluster_causes.c: keys, partitions, disks, nodes and jobs. The statements must have been examined. */
void find_cluster_causes(struct search *s);

#endif
