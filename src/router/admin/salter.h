/* salter.h - moves the value of a key to its parts when it is salted, and back when it is unsalted.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the catalog says in which state each salted key is (table/salt.h). Where meta leads, the salter does what that state asks for,
 *            with the ops of model/kv_seal.h, and records the next one. src/wire/resp/spread/README.md.
 * Pauses:    commands on the key wait while its value moves. Salting is given up if that takes more than a few seconds; unsalting takes as
 *            long as it needs.
 * Failures:  a step that fails is repeated; the next leader of meta begins the state anew. Every op may be repeated or late, so two salters
 *            at once do no harm. After a recovery or a restore it repairs what copies may lack of a move (enum salt_repair).
 * Threading: the gate's shard. */
#ifndef CAIRN_ROUTER_ADMIN_SALTER_H
#define CAIRN_ROUTER_ADMIN_SALTER_H

#include "model/catalog/catalog.h"
#include "router/gate/gate.h"

struct salter;

/* grace_ns: between a state in which commands wait and the first seal. By then doors should have heard of the state, and what they sent
 * before should have been executed: else those commands are refused. */
struct salter *salter_new(struct gate *g, uint64_t grace_ns);
/* The gate's catalog, and whether meta leads here. Call it whenever one of them changes, and now and then. */
void salter_drive(struct salter *s, const struct catalog *c, bool leads);
/* Begins nothing any more. Requests may be under way until gate_stop has ended them, after which it can be freed. NULL is fine for both. */
void salter_stop(struct salter *s);
void salter_free(struct salter *s);

#endif
