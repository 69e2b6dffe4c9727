/* node_pages.h - what the HTTP door shows of a node.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard that asked, with its gate open. */
#ifndef CAIRN_NODE_NODE_PAGES_H
#define CAIRN_NODE_NODE_PAGES_H

#include "base/json.h"
#include "node/admin/node_report.h"
#include "wire/http/http.h"

#define JSON_TYPE           "application/json"

/* The size of every buffer that is given to http_query. node_http refuses a request with a longer parameter before a
 * route sees it, so a parameter that a route does not find is really absent. /api/key takes longer ones. */
#define PARAMETER_BYTES     320
#define KEY_PARAMETER_BYTES 4096

void page_status(struct shard *s, const struct node_report *r, struct buf *out);        /* node_status.c */
void page_metrics(struct shard *s, const struct node_report *r, struct buf *out);       /* node_metrics.c */
void init_post(struct shard *s, struct http_exchange *x, const struct http_request *r); /* node_init.c */
void page_hot(struct shard *s, const struct node_report *r, struct buf *out);           /* node_hot.c */
/* The member "load" of /status.json: what the node is asked for, and its hottest key. */
void put_load(struct json *j, struct shard *s, const struct node_report *r);
/* What part of the node's load its hottest key takes, in thousandths. */
uint32_t hottest_permille(const struct node_report *r);

/* A slot under the one name, or an ordered table's unit as text under the other. */
void put_point(struct json *j, const char *slot, const char *unit, const struct point *p);
/* slot_first and slot_last, or from and to (texts). */
void put_interval(struct json *j, const struct point *lo, const struct point *hi, bool hidden);
void put_boundary(struct json *j, const char *unit, const struct point *p, bool hidden);
/* Must the keys of the table with these rows be kept from the report's reader? */
bool hides_keys_of(const struct shard *s, const struct node_report *r, uint32_t rows);
/* node_growth.c; the first is for the metadata leader */
void report_growth(const struct control *c, struct node_report *out);
void put_growth(struct json *j, const struct shard *s, const struct node_report *r);
void page_moves(struct shard *s, const struct node_report *r, struct buf *out); /* node_moves.c */

void answer_error(struct http_exchange *x, int status, const char *text); /* node_http.c: {"error": text} */
/* address: of the node to ask instead; NULL: none. */
void answer_error_at(struct http_exchange *x, int status, const char *text, const char *address);
/* Proposes an op of the catalog. If it is done, the answer is this JSON; both buffers are taken. */
void change_catalog(struct shard *s, struct http_exchange *x, uint16_t opcode, struct buf *op, struct buf *answer);

/* node_recover.c: /api/recover */
void recover_meta(struct shard *s, struct http_exchange *x, const struct http_request *r);
void recover_rest(struct shard *s, struct http_exchange *x, const struct http_request *r);

/* node_moves.c: /api/moves/… */
void moves_pause(struct shard *s, struct http_exchange *x, const struct http_request *r);
void moves_resume(struct shard *s, struct http_exchange *x, const struct http_request *r);
void moves_cancel(struct shard *s, struct http_exchange *x, const struct http_request *r);
void moves_rate(struct shard *s, struct http_exchange *x, const struct http_request *r);
void moves_min_rate(struct shard *s, struct http_exchange *x, const struct http_request *r);

/* node_members.c: /api/nodes/…, /api/rebalance */
void members_post(struct shard *s, struct http_exchange *x, const struct http_request *r);
void rebalance_get(struct shard *s, struct http_exchange *x, const struct http_request *r);

/* node_debug.c: /api/debug */
void debug_get(struct shard *s, struct http_exchange *x, const struct http_request *r);

/* node_keys.c: /api/key */
void key_get(struct shard *s, struct http_exchange *x, const struct http_request *r);

/* node_locks.c: /api/locks */
void locks_get(struct shard *s, struct http_exchange *x, const struct http_request *r);

/* node_tables.c: /api/tables */
void tables_get(struct shard *s, struct http_exchange *x, const struct http_request *r);
void tables_post(struct shard *s, struct http_exchange *x, const struct http_request *r);
void tables_patch(struct shard *s, struct http_exchange *x, const struct http_request *r);
void tables_delete(struct shard *s, struct http_exchange *x, const struct http_request *r);
void tables_repartition(struct shard *s, struct http_exchange *x, const struct http_request *r);
void tables_cancel(struct shard *s, struct http_exchange *x, const struct http_request *r);
void tenants_get(struct shard *s, struct http_exchange *x, const struct http_request *r);
void tenants_post(struct shard *s, struct http_exchange *x, const struct http_request *r);
void tenants_delete(struct shard *s, struct http_exchange *x, const struct http_request *r);
void salted_post(struct shard *s, struct http_exchange *x, const struct http_request *r);
void salted_delete(struct shard *s, struct http_exchange *x, const struct http_request *r);
/* node_changes.c: /api/tables/NAME/changes */
void changes_get(struct shard *s, struct http_exchange *x, const struct http_request *r, struct bytes table);
void put_table(struct json *j, const struct shard *s, const struct catalog_table *t);
/* The id of the table whose rows begin so: what partitions and replicas name as theirs (model/catalog.h). */
uint32_t table_id(const struct shard *s, uint32_t rows);

#endif
