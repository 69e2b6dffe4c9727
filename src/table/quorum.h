/* quorum.h - how many replicas of a leaderless table must have answered.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the levels of reads and writes by their names, and whether those who have answered are enough. While replicas are
 *            being replaced there are two sets, and both have to be satisfied, each by itself.
 * Errors:    quorum_parse, quorum_check: ST_INVALID, with a text that says what there is.
 * Threading: pure. */
#ifndef CAIRN_TABLE_QUORUM_H
#define CAIRN_TABLE_QUORUM_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/status.h"

#define QUORUM_MEMBERS_MAX 16u

enum quorum_kind {
    QUORUM_COUNT,    /* so many: "one", "two", "any:N" */
    QUORUM_MAJORITY, /* "quorum" */
    QUORUM_LOCAL,    /* "local-quorum": a majority of those in the region of who was asked */
    QUORUM_EACH,     /* "each-quorum": a majority in each region */
    QUORUM_ALL,      /* "all" */
    /* These have no names: levels that promise something need them (level_needs). A read *settles* what it has found: it is answered
     * only once a majority has that. */
    QUORUM_SETTLED,  /* a majority */
    QUORUM_COMPLETE, /* every replica that may have acknowledged a write: all, and none is stranded */
};
struct quorum {
    uint8_t kind;
    uint8_t count; /* QUORUM_COUNT */
};

struct quorum_member {
    uint32_t region;
    bool joins; /* it replaces a lost one, and is of the new set alone */
};
struct quorum_members {
    unsigned count;
    struct quorum_member member[QUORUM_MEMBERS_MAX];
    bool stranded; /* a former member may have writes that these lack */
};

enum status quorum_parse(struct bytes text, struct quorum *out, struct error *err);
#define QUORUM_TEXT_MAX 16u
void quorum_show(const struct quorum *q, char out[QUORUM_TEXT_MAX]);
static inline bool quorum_settles(const struct quorum *q) { return q->kind >= QUORUM_SETTLED; }
/* Whether these (a bit each) are enough for somebody in region `here`. */
bool quorum_met(const struct quorum *q, const struct quorum_members *m, uint32_t here, uint32_t who);
/* ST_INVALID if not even all of them are enough; ST_UNAVAILABLE if that is because of a stranded one. */
enum status quorum_check(const struct quorum *q, const struct quorum_members *m, uint32_t here, struct error *err);
/* Why those who have answered are not enough: the end of a sentence that counts them. */
const char *quorum_shortfall(const struct quorum *q);

#endif
