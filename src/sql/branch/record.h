/* record.h - the stored description of a suffixed branch, or of the copy of a template while that is being made.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_SQL_BRANCH_RECORD_H
#define CAIRN_SQL_BRANCH_RECORD_H

#include "base/hlc.h"
#include "sql/catalog/txn/branch_names.h"

enum { BRANCH_PARTS_MAX = 256 };

/* These numbers are stored.
 *
 *   CREATING ──► PUBLISHED ──► READY
 *       │            └───────────┤
 *       ▼                        ▼
 *   ABANDONED                DROPPING      both end with the deletion of the record */
enum branch_state {
    BRANCH_CREATING,  /* its parts are being filled, and no client can see them */
    BRANCH_PUBLISHED, /* it exists. What no transaction can do may be left: grants, and showing key-value tables */
    BRANCH_READY,
    BRANCH_DROPPING,
    BRANCH_ABANDONED,
    BRANCH_STATES
};

struct branch_part {
    enum branch_kind kind;
    const char *source, *name;
    uint64_t source_id;   /* a SQL database's oid */
    uint64_t id;          /* likewise, or a topic's id. Tables and buckets bear the branch's id instead */
    uint8_t redis_number; /* of a key-value table, for SELECT; 0: it has none */
};

struct branch {
    const char *name; /* "": it is the copy of a template, which has no record once it is made */
    uint64_t id;      /* random */
    enum branch_state state;
    hlc_t moment;
    uint64_t created_ms;
    uint64_t lifetime_ms; /* 0: it does not expire */
    const char *creator;
    struct branch_part *parts; /* by kind */
    size_t part_count;
};

static inline bool branch_is_template(const struct branch *branch) { return branch->name[0] == 0; }

void branch_encode(const struct branch *branch, struct buf *out);
bool branch_decode(struct reader *in, struct arena *arena, struct branch *out); /* leaves what follows it */

#endif
