/* resp_sequence.h - numbers published messages between nodes, so that a subscriber that has missed one is disconnected.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a client of Redis takes an unbroken connection to mean that it has got every message. The mesh may lose messages.
 * Bounds:     a few words for each front end of another node that has published.
 * Threading:  the front end's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_SEQUENCE_H
#define CAIRN_WIRE_RESP_RESP_SEQUENCE_H

#include "wire/resp/resp_internal.h"

/* Counts a message, and writes the body of PEERS_NUMBERED for it. False: the cluster can't number messages yet. */
bool resp_sequence_number(struct resp_door *d, struct bytes message, struct buf *out);
/* Takes the head off the body of PEERS_NUMBERED. False: no message follows. */
bool resp_sequence_receive(struct resp_door *d, uint64_t node, uint16_t shard, struct reader *body);
void resp_sequence_confirm(struct resp_door *d, uint64_t node, struct reader *body); /* PEERS_CONFIRMED */

/* Whether this node has declared most nodes down. It can then neither get their messages, nor learn that it has missed some. */
bool resp_sequence_is_cut_off(struct resp_door *d);
void resp_sequence_tick(struct resp_door *d);
void resp_sequence_free(struct resp_door *d);

#endif
