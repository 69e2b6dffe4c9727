/* stream_ids.h - the transaction id under which a stream sends each commit.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a transaction that has asked for an id is sent under that. Any other gets an odd number that no earlier snapshot calls
 *            ended. Usually that comes from its timestamp, so that neighbours differ. While somebody *watches* the database by
 *            taking snapshots, it is the xmax of its moment, so that later snapshots call it ended.
 *            The id depends only on the database's history, so every reader finds the same.
 * Threading: only stream_ids_start blocks. */
#ifndef CAIRN_SQL_REPLICATION_STREAM_IDS_H
#define CAIRN_SQL_REPLICATION_STREAM_IDS_H

#include "data/changes/versions.h"

struct stream_id {
    uint32_t number;
    /* The commit is sent even if it is empty. A client that compares snapshots with the last id that it got needs a fitting one. */
    bool begins_watch;
};

struct stream_ids {
    uint64_t counter;
    hlc_t watched_at;
    uint64_t asked; /* by the commit at hand; or 0 */
    bool begins_watch;
};

enum status stream_ids_start(struct stream_ids *ids, struct data_session *s, uint32_t table, hlc_t after,
                             struct error *err);
void stream_ids_note(struct stream_ids *ids, const struct data_version *version); /* each of the database's own table */
struct stream_id stream_ids_finish(struct stream_ids *ids, hlc_t ts);             /* after all versions of a commit */
/* For a member of a shared commit that is not its last. None has asked for an id. */
struct stream_id stream_ids_of_member(const struct stream_ids *ids, hlc_t ts);

#endif
