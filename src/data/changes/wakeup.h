/* wakeup.h - lets a reader that has found nothing wait until there may be something.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    in each *round*, a reader names what it has read and up to where, and waits until the wake-up is *due*. Then it
 *             reads again. The first wait sends those positions to the partitions' leaders (model/txn/txn_await.h), which
 *             answer once they have applied something later. A round may outlast several waits, and so several requests of a client.
 *             Awaits that were not answered *stand*: the next round keeps those that it names again. So news in one partition
 *             costs one new await.
 * Promise:    a wake-up may be due without news. A round lasts up to five seconds for each partition that it names, so the requests
 *             of an idle reader do not grow with their number. A lost message delays it by some seconds (replica/serve/long_awaits.h).
 *             If leaders can't be asked, as beyond a limit, it *polls*: it is due after 50 ms, or
 *             after its spacing if that is longer. So nothing here fails, and errors are left to the next read.
 * Rights:     it checks none. Name only what the reader has been allowed to read.
 * Threading:  one shard. Only the functions that take a session block. Those that name something accept NULL for the wake-up. */
#ifndef CAIRN_DATA_CHANGES_WAKEUP_H
#define CAIRN_DATA_CHANGES_WAKEUP_H

#include "data/data.h"

struct point;
struct version_mark;
struct wakeup;

struct wakeup *wakeup_new(struct data *d);
void wakeup_free(struct wakeup *w); /* NULL is fine */

/* Ends the last round, and begins one that names nothing yet. Apart from short bursts, news ends at most one round in each
 * `spacing_ns`, so that a busy reader takes many changes at a time. */
void wakeup_reset(struct wakeup *w, uint64_t spacing_ns);
/* Makes this and later rounds last a minute or more, for a reader to which a round costs many requests. */
void wakeup_allow_rest(struct wakeup *w, bool is_allowed);
/* Whether that is allowed, and nothing in the round polls so far. The reader must then name all that it depends on. NULL is fine. */
bool wakeup_may_rest(const struct wakeup *w);

/* The key gets a version above `since`, or is deleted. */
void wakeup_on_key(struct wakeup *w, uint32_t table, struct bytes key, hlc_t since);
/* The same, from its newest version. Call it before reading what the key stands for. */
enum status wakeup_on_next_write(struct wakeup *w, struct data_session *s, uint32_t table, struct bytes key,
                                 struct error *err);
/* The versions of the keys that begin with range.lo, which are few, no longer add up to this. */
void wakeup_on_rows(struct wakeup *w, uint32_t table, struct data_range range, uint64_t version_sum);
/* data_changes would give a key of the range after that snapshot. The leaders keep their feeds for it meanwhile. */
void wakeup_on_feed(struct wakeup *w, uint32_t table, struct data_range range, hlc_t after);
/* The version log at the points [lo, hi) of one partition has a row above the mark, or can be closed up to `wanted` (0: none). */
void wakeup_on_versions(struct wakeup *w, uint32_t table, const struct point *lo, const struct point *hi,
                        const struct version_mark *mark, hlc_t wanted);
/* Between two rounds: whether the last named those points, with no `wanted`, and their leader has not answered so far. */
bool wakeup_awaits_versions(const struct wakeup *w, uint32_t table, const struct point *lo, const struct point *hi);
/* That time has passed. */
void wakeup_within(struct wakeup *w, uint64_t ns);
/* For a reader that also depends on something which no leader tells. A round that names nothing polls too. */
void wakeup_poll(struct wakeup *w);

/* Begins the wait, for a reader that will only ask wakeup_is_pending. */
void wakeup_begin(struct wakeup *w);
/* Whether the round has been waited for, and is not due yet. */
bool wakeup_is_pending(const struct wakeup *w);
/* As data_sleep, but it also ends when the wake-up is due. */
enum status wakeup_sleep(struct wakeup *w, struct data_session *s, uint64_t ns, struct error *err);
/* For a fiber that waits for something else too: between these calls, an answer wakes it. The first returns for how long it may
 * suspend, which is 0 if the wake-up is due. */
uint64_t wakeup_attach(struct wakeup *w);
void wakeup_detach(struct wakeup *w);

/* The latest time that a leader has named in this round; or 0. */
hlc_t wakeup_time(const struct wakeup *w);
/* For a round that names one feed and nothing else. True: *out has the keys (lp) of all its commits up to wakeup_time, which is a
 * snapshot of that range. They are borrowed until the next round. */
bool wakeup_feed_keys(const struct wakeup *w, struct bytes *out);

#endif
