/* standby.h - what `cairn standby` asks of a cluster.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the client's side. docs/internals/standby.md explains the design.
 * Errors:     as in backup.h. What the user should know besides goes to the run's notes.
 * Threading:  a fiber. */
#ifndef CAIRN_BACKUP_STANDBY_STANDBY_H
#define CAIRN_BACKUP_STANDBY_STANDBY_H

#include "backup/backup.h"
#include "model/catalog/catalog_standby.h"

#define STANDBY_TABLE "standby" /* the internal table in which a standby keeps its progress */

enum { STANDBY_PARALLEL = 8 }; /* tasks under way while it loads its first backup */

/* Beyond this lag the alert fires. */
#define STANDBY_LAG_MS_MAX (UINT64_C(60) * 1000)

/* Makes an empty cluster follow the place. Of `place`, only the texts count. run->progress.nodes can read it. */
enum status standby_start(struct backup_run *run, const struct backup_schedule *place);

enum promotion {
    PROMOTE_CAUGHT_UP, /* first applies all that the place has, as far as it can be read */
    PROMOTE_PLANNED,   /* likewise, and is refused if a write of the primary could be lost */
    PROMOTE_NOW,
};
struct promote_options {
    enum promotion how;
    bool is_drill;  /* it leaves no mark in the place, so the primary goes on */
    bool is_forced; /* it opens a primary that has found such a mark, or can't look for one */
};
enum mark_outcome {
    MARK_NONE, /* none was to be written, or it was before */
    MARK_WRITTEN,
    MARK_OWED,    /* the nodes keep trying */
    MARK_TOO_NEW, /* for the cluster's version */
};
struct promoted {
    enum cluster_role was;
    struct standby_applied applied;
    bool lost_nothing;
    enum mark_outcome mark;
    char mark_problem[BACKUP_TEXT_MAX + 1];
};
/* Opens a standby, or a demoted cluster, for writes. */
enum status standby_promote(struct backup_run *run, struct promote_options options, struct promoted *out);

/* For an archiver outside the cluster, whose nodes do not know the place: tells them of a promotion's mark there. */
enum status standby_report_promotion(struct backup_run *run);

/* Makes a primary read-only, and waits until its archive has the second of its last write. */
enum status standby_demote(struct backup_run *run, bool accepts_unarchived, uint64_t *out_final_second);

#endif
