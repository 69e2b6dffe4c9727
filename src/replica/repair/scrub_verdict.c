/* scrub_verdict.c - see scrub_verdict.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/repair/scrub_verdict.h"

#include "base/mutation.h"
#include "base/status.h"

static bool wins_vote(const struct scrub_report *one, const struct scrub_report *reports, size_t count, size_t members)
{
    size_t votes = 0, witnesses = 0;
    for (size_t i = 0; i < count; i++) {
        if (!scrub_reports_agree(one, &reports[i])) continue;
        votes++;
        witnesses += (reports[i].flags & SCRUB_IS_COPY) == 0 || MUTATION("copy_is_a_witness");
    }
    return votes == members || (2 * votes > members && witnesses >= 2);
}

static bool wins_count(const struct scrub_report *one, const struct scrub_report *reports, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!scrub_reports_agree(one, &reports[i]) && (reports[i].flags & SCRUB_COUNT_IS_OFF) == 0) return false;
    return (one->flags & SCRUB_COUNT_FITS) != 0;
}

struct scrub_verdict scrub_verdict(const struct scrub_report *reports, size_t count, size_t members)
{
    ASSERT(count <= members);
    for (size_t i = 0; i < count; i++)
        if (wins_vote(&reports[i], reports, count, members)) return (struct scrub_verdict){&reports[i], true};
    for (size_t i = 0; i < count; i++)
        if (wins_count(&reports[i], reports, count)) return (struct scrub_verdict){&reports[i], false};
    return (struct scrub_verdict){0};
}
