/* team.h - fibers on many shards that work together, and send each other messages.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a leader invites the shards of the nodes that are up, and gives all the same order. Members have ranks, and the
 *            leader's is 0. On each numbered channel, what one member sends to another arrives once and in order. Sending never
 *            waits for the receiver, so it can't deadlock: what the receiver has no room for is kept, beyond a bound on disk.
 * Ownership: the leader ends the team. A member's part ends with that, or once its leader has fallen silent.
 * Threading: one fiber for each member. Calls that take `err` may block it.
 * Errors:    false, with the error in err. Once a member's work has failed, all calls of the leader fail with its error. A member
 *            that falls silent is error 40001. */
#ifndef CAIRN_SQL_DISTRIBUTE_TEAM_H
#define CAIRN_SQL_DISTRIBUTE_TEAM_H

#include "scalar/value/value.h"

struct env;
struct query_service;
struct sql_txn;
struct team;

#define TEAM_MEMBERS_MAX 64u
#define TEAM_ANY         SIZE_MAX /* member */

enum team_work { TEAM_VIEW, TEAM_PROGRAMS, TEAM_WORKS };

/* Lets this shard take part in such work. `run` is called in a fiber of its own, and the order lasts until it returns. */
void team_offer(struct query_service *service, enum team_work work,
                bool (*run)(void *ctx, struct team *team, struct bytes order, struct sql_error *err), void *ctx);

/* ---- the leader ---- */

/* Whether there is another shard to invite. Does not block. */
bool team_is_possible(struct sql_txn *txn);
/* *out is NULL if no other shard takes part. The team lasts beyond the transaction, but not beyond `txn`. */
bool team_start(struct sql_txn *txn, enum team_work work, struct bytes order, struct team **out, struct sql_error *err);
bool team_has_lost_member(const struct team *team); /* it has failed, perhaps for a fault of another node */
void team_end(struct team *team);                   /* does not block; NULL is fine */

/* ---- a member ---- */

/* `interrupt` is called once, outside the fiber, if the team ends while the work runs. NULL takes that back. */
void team_on_end(struct team *team, void (*interrupt)(void *ctx), void *ctx);

/* ---- all ---- */

struct env *team_env(const struct team *team);
size_t team_size(const struct team *team);
size_t team_rank(const struct team *team);
uint64_t team_node(const struct team *team, size_t rank);
size_t team_message_bytes(const struct team *team); /* a good size for a message; any is allowed */

bool team_send(struct team *team, uint32_t channel, size_t to, struct bytes message, struct sql_error *err);
/* Waits until little is left that the receiver has not taken. Only for a receiver that will not wait for this member first. */
bool team_await_room(struct team *team, uint32_t channel, size_t to, struct sql_error *err);
/* Says that no more will come on this channel, to one member or to all. */
bool team_close(struct team *team, uint32_t channel, size_t to, struct sql_error *err);
/* The next message of one member or of any, valid until the next call. out->p is NULL once that one has, or all have, closed. */
bool team_receive(struct team *team, uint32_t channel, size_t from, struct bytes *out, struct sql_error *err);

#endif
