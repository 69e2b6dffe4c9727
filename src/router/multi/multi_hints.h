/* multi_hints.h - keys of multi tables that some replica may lack something of: to be looked after until all have the same.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   which key is next, and when. Each is tried again after HINTS_AGAIN_NS, as long as HINTS_NS after it was last noted.
 * Bounds:    HINTS_MAX keys of HINTS_BYTES_MAX bytes; what is beyond is dropped and counted, as is what gets too old: comparing the
 *            replicas finds those (multi_compare.h).
 * Threading: one owner. */
#ifndef CAIRN_ROUTER_MULTI_MULTI_HINTS_H
#define CAIRN_ROUTER_MULTI_MULTI_HINTS_H

#include "base/bytes.h"
#include "base/list.h"
#include "base/map.h"

#define HINTS_MAX       65536u
#define HINTS_BYTES_MAX (16u << 20)
#define HINTS_AGAIN_NS  (2 * NS_PER_S)
#define HINTS_NS        (3600 * NS_PER_S)

struct multi_hint {
    struct link link;
    uint64_t id; /* hash of table and key: of two that are equal in it one is noted */
    uint32_t table;
    struct buf key;
    uint64_t next_ns, expires_ns;
    uint64_t number; /* rises whenever something more is missing */
};

struct multi_hints {
    struct map by_id;
    struct list order; /* by next_ns */
    size_t bytes;
    uint64_t last_number;
    uint64_t noted, done, dropped; /* counters */
};

void hints_init(struct multi_hints *h);
void hints_deinit(struct multi_hints *h);
void hints_note(struct multi_hints *h, uint32_t table, struct bytes key, uint64_t now_ns);
/* The next one that is due; it will be again unless it is done. NULL: none is. Borrowed until the next call. */
const struct multi_hint *hints_due(struct multi_hints *h, uint64_t now_ns);
uint64_t hints_next_ns(const struct multi_hints *h); /* when one will be due; UINT64_MAX: there is none */
/* All replicas have the same: as of when the hint had that number. */
void hints_done(struct multi_hints *h, uint64_t id, uint64_t number);
void hints_drop(struct multi_hints *h, uint64_t id); /* its table is gone */

#endif
