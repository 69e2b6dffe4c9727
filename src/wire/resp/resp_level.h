/* resp_level.h - how consistent a connection wants its answers, and what its session has seen.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    CONSISTENCY, AT, SESSION and RECEIPT (docs/guides/consistency.md). A request is told the level that counts for it, and the timestamp that
 *             its session has come to; the answer's timestamp joins the session.
 * Cost:       a connection that never asked for less than strong, and has no token, sends no timestamps.
 * Threading:  the door's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_LEVEL_H
#define CAIRN_WIRE_RESP_RESP_LEVEL_H

#include "router/gate/gate.h"
#include "table/level.h"

struct resp_conn;

/* A token's 12 bytes in hexadecimal: unsettled (1 bit), timestamp (63), cluster u16, exposure (12 bits), incarnation (4 bits). */
#define SESSION_TEXT 24u

/* What a command asked for, and got; of several requests, what holds for all of them. */
struct resp_receipt {
    uint32_t number; /* of the command, on its connection; 0: there is none */
    bool write;
    struct level asked;
    struct receipt got;
};

/* A receipt that a door wrote lately, in RESP3, up to its timestamp. Formatting that anew would add a tenth to the cost of a near read. */
struct resp_receipt_text {
    struct resp_receipt is;
    struct buf text; /* empty: there was none */
};
#define RECEIPT_TEXTS 32u /* a door keeps one for each hash of who answered */

/* What a connection keeps. Zero: strong, and a session that has seen nothing. */
struct resp_session {
    struct level level;       /* of its reads: its own, else the table's */
    uint8_t replication;      /* enum replication: the table's */
    const struct level *once; /* AT: of the command that is being executed; else NULL */
    bool own;                 /* the level is the connection's */
    bool used;                /* it asked for less than strong, or took or gave a token: what it has seen counts */
    hlc_t read_to, wrote_to;  /* all that it has read, or written, is stamped at most so */
    bool read_unsettled, wrote_unsettled; /* … and some of it, in a merging table, may be on fewer than a majority */
    struct exposure exposure;
    bool receipts;            /* RECEIPT ON */
    uint32_t commands;        /* begun since then */
    struct resp_receipt last; /* of the newest command that has ended */
    uint32_t tag;             /* of the cluster and its incarnation that these are of; 0: not looked at yet */
};

struct level resp_level(const struct resp_conn *c); /* of the command that is being executed */
/* Can't the table give that? Then the error is in out. */
bool resp_level_refused(const struct resp_conn *c, const struct level *l, struct buf *out);
/* Before a request is sent, and when it has been answered with ST_OK. */
void resp_level_ask(const struct resp_conn *c, const struct level *l, struct request *r);
void resp_level_got(struct resp_conn *c, const struct request *r);
/* It has waited for other commands since resp_level_ask, and is sent now. */
void resp_level_expose(const struct resp_conn *c, struct request *r);
/* It has ended, with any status: in place of resp_level_got. */
void resp_level_ended(struct resp_conn *c, const struct request *r);
/* Likewise in a merging table: the replicas that are needed, and what was answered. ts: of the newest write that was found. */
struct quorum resp_level_needs(const struct resp_conn *c, const struct level *l, bool write);
void resp_level_merged(struct resp_conn *c, bool write, hlc_t ts, bool settled);
/* A command begins: its receipt, if any is wanted. With each of its requests that has ended well it learns more. When its reply is
 * written it is kept for RECEIPT, and goes before the reply in RESP3. */
struct resp_receipt resp_receipt_begin(struct resp_conn *c);
void resp_receipt_add(struct resp_receipt *is, const struct request *r);
void resp_receipt_end(struct resp_conn *c, const struct resp_receipt *is, int proto, struct buf *out);
/* A command may be refused before it has a receipt: RECEIPT must not tell of the one before it then. */
void resp_receipt_forget(struct resp_conn *c);
/* Begin, add and end, for a read that was answered at once. */
void resp_receipt_now(struct resp_conn *c, const struct request *r, struct buf *out);
/* The catalog is new, or the connection's table is another. */
void resp_level_refresh(struct resp_conn *c, const struct catalog_table *t);
/* Before each command on keys. False: what its session has seen may be lost, and the error is written. */
bool resp_level_check(struct resp_conn *c);

#endif
