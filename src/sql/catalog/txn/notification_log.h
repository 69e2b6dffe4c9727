/* notification_log.h - the rows by which NOTIFY reaches other nodes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a transaction writes its notifications as rows of its database's table, so they exist exactly if it has
 *            committed. Readers follow those rows in commit order. A sweep deletes them after a minute.
 * Threading: a fiber. */
#ifndef CAIRN_SQL_CATALOG_TXN_NOTIFICATION_LOG_H
#define CAIRN_SQL_CATALOG_TXN_NOTIFICATION_LOG_H

#include "data/changes/wakeup.h"

enum { NOTIFICATION_KEY_BYTES = 24 };

struct notification_row {
    hlc_t version;
    uint8_t key[NOTIFICATION_KEY_BYTES];
};

/* A reader's position. Set the first three fields; the first read then finds the present and gives nothing. */
struct notification_reader {
    uint32_t table;
    void (*each)(void *ctx, struct bytes value);
    void *ctx;
    hlc_t snapshot;               /* all rows up to it have been given */
    struct notification_row last; /* that was given; a read that failed may have gone beyond `snapshot` */
};

/* Writes the values in the open transaction. Readers get them in this order. */
enum status notification_log_append(struct data_session *s, uint32_t table, const struct bytes *values, size_t count,
                                    struct error *err);
/* Gives the rows that have committed since the last read, each once. A transaction that begins to commit after ST_OK is
 * given by a later read. ST_SESSION_LOST: rows were swept before the reader had them. Other errors lose nothing. */
enum status notification_log_read(struct data_session *s, struct notification_reader *reader, struct error *err);
/* Names the rows that the reader has yet to give. Does not block. */
void notification_log_await(const struct notification_reader *reader, struct wakeup *wakeup);
/* Gives the rows that the leader has listed with that wake-up, which takes at most one request. False: use notification_log_read. */
bool notification_log_read_listed(struct data_session *s, struct notification_reader *reader,
                                  const struct wakeup *wakeup);
/* Deletes a batch of old rows. Returns whether there may be more. */
bool notification_log_sweep(struct data_session *s, uint32_t table, uint64_t now_ms);

#endif
