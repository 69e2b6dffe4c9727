/* memory_pressure.h - what requests do while the node's memory is short (store/memory_account.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard's fibers. */
#ifndef CAIRN_DATA_MEMORY_PRESSURE_H
#define CAIRN_DATA_MEMORY_PRESSURE_H

#include "data/data.h"

bool data_memory_is_short(const struct data *d); /* then buffers are kept small. d may be NULL */
bool data_memory_is_exhausted(const struct data *d);

/* ST_OVERLOADED while the node's memory is exhausted, for a client's request that neither commits nor frees space. Ask where a request
 * is about to hold much, and where it has run for long: the small ones go on, so that clients can end what they have begun. */
enum status session_check_memory(const struct data_session *s, struct error *err);
/* The same after a pause of up to three seconds, which ends as soon as there is memory. A request that rests does not grow either, and a
 * short peak must not end a load that has run for an hour. Also fails as session_check does. */
enum status session_await_memory(const struct data_session *s, struct error *err);

/* Frees the values that the session's last call has lent out, so that an idle session holds none. */
void session_free_results(struct data_session *s);

/* The largest row that a client may write: the memory of every node has room for it. */
size_t data_largest_value(const struct data *d);
/* ST_TOO_LARGE if that leaves no room for so large an element of a hash, a list or a stream. */
enum status data_check_element(size_t largest_value_bytes, size_t bytes, struct error *err);

/* A scan holds a slot while it has asked for a large page that has not arrived. No measurement shows such pages, and a thousand scans
 * may ask at once. So a node has only as many slots as pages of the largest size fit into its spare memory, and a few for each shard.
 * Scans wait for one in order. A holder waits for nothing but its answer, and briefly for memory. */
bool page_slot_try_take(struct data *d);
enum status page_slot_take(struct data_session *s, struct error *err); /* fails as session_await_memory does */
void page_slot_give(struct data *d);

/* A commit is never refused for memory, and holds its pieces several times on their way into the log. So large ones take turns: one
 * that buffers so many bytes at a time waits while others have reserved up to an eighth of the node's limit. The caller must have prepared
 * nothing, and must give its turn back before it waits for a lock. Fails as session_check does, and then reserves nothing. */
struct commit_turn {
    uint64_t reserved_bytes;
};
enum status commit_turn_take(struct data_session *s, uint64_t buffered_bytes, struct commit_turn *out,
                             struct error *err);
void commit_turn_give(struct data *d, struct commit_turn *turn); /* fine for a zeroed one */
bool commit_turns_are_taken(const struct data *d);               /* on any shard of the node */

#endif
