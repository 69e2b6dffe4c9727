/* resp_sequence.h - numbers published messages between nodes, so that a subscriber that has missed one is disconnected.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a client of Redis takes an unbroken connection to mean that it has got every message. The mesh may lose messages.
 * Bounds:     a few words for each other node, and for each front end of theirs that has published.
 * Threading:  the front end's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_SEQUENCE_H
#define CAIRN_WIRE_RESP_RESP_SEQUENCE_H

#include "wire/resp/resp_internal.h"

enum { SEQUENCE_HEAD_BYTES = 24 };

/* Counts a message to a node, and writes what precedes it in PEERS_NUMBERED. False: the cluster can't number messages yet. */
bool resp_sequence_number(struct resp_door *d, uint64_t node, uint8_t out[SEQUENCE_HEAD_BYTES]);
/* Takes the head off the body of PEERS_NUMBERED. False: no message follows. */
bool resp_sequence_receive(struct resp_door *d, uint64_t node, uint16_t shard, struct reader *body);
void resp_sequence_confirm(struct resp_door *d, uint64_t node, struct reader *body); /* PEERS_CONFIRMED */

/* Whether this node has declared most nodes down. It can then neither get their messages, nor learn that it has missed some. */
bool resp_sequence_is_cut_off(struct resp_door *d);
void resp_sequence_tick(struct resp_door *d);
void resp_sequence_free(struct resp_door *d);

#endif
