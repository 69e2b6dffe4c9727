/* scrub_verdict.h - decides from the reports of a scrub whose rows are right.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Two replicas that agree prove something only if each has come to its rows by itself. A snapshot copies its sender's damage, so
 * its receiver is a mere *copy* until a scrub has confirmed its rows. The other replicas are *witnesses*.
 *
 * Rows are right if all members have them, or a majority with two witnesses in it. Failing that, the counter of keys decides. Ops
 * keep it, so it does not follow a row that is lost or appears behind their back. It is asked only among replicas that differ: a
 * counter that is wrong everywhere fences nobody.
 * Threading: pure. */
#ifndef CAIRN_REPLICA_REPAIR_SCRUB_VERDICT_H
#define CAIRN_REPLICA_REPAIR_SCRUB_VERDICT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* These are sent. With neither of the last two, the keys were not counted. */
enum scrub_flag { SCRUB_IS_COPY = 1, SCRUB_COUNT_FITS = 2, SCRUB_COUNT_IS_OFF = 4 };

/* What a replica says of its rows as of an entry. */
struct scrub_report {
    uint64_t replica_id, index, hash, rows;
    uint8_t flags;
};

static inline bool scrub_reports_agree(const struct scrub_report *a, const struct scrub_report *b)
{
    return a->hash == b->hash && a->rows == b->rows;
}

struct scrub_verdict {
    const struct scrub_report *right; /* one of the reports; all that disagree with it are wrong. NULL: undecided */
    bool confirms;                    /* the copies that agree with it become witnesses */
};

/* The reports are of `count` different ones of the partition's `members`. */
struct scrub_verdict scrub_verdict(const struct scrub_report *reports, size_t count, size_t members);

#endif
