/* catalog_space.h - the restrictions on projects whose history fills some node's disk.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a node decides by its own disk (node/project/space_policy.h), but history is dropped by leaders, and writes are admitted
 *             where their clients are. So it publishes its decisions, and all nodes obey the strictest.
 * Rows:       the setting "space-NODE", in hexadecimal with spaces: the time until which it is valid, and for each project its id,
 *             its flags and keeps_from_ms. So the restrictions of a node that has died end by themselves.
 * Threading:  pure. A catalog may be NULL. Times are of the wall clock. */
#ifndef CAIRN_MODEL_CATALOG_SPACE_H
#define CAIRN_MODEL_CATALOG_SPACE_H

#include "model/catalog/catalog.h"
#include "model/catalog/catalog_hold.h"

#define ANY_PROJECT UINT32_MAX
enum { RESTRICTIONS_MAX = 8 /* of one node */ };

/* These numbers are stored. */
enum restriction_flag {
    RESTRICTED = 1,         /* always set */
    RESTRICTED_HISTORY = 2, /* the project's space is freed as on a full disk */
    RESTRICTED_WRITES = 4,  /* it may only free space */
};

struct restriction {
    uint32_t project;
    unsigned flags;
    uint64_t keeps_from_ms; /* its retentions reach no further back */
};

struct restrictions {
    uint64_t until_ms;
    size_t count;
    struct restriction of[RESTRICTIONS_MAX];
};

struct catalog_setting restrictions_encode(uint64_t node, const struct restrictions *restrictions);
struct restrictions restrictions_decode(const char *value); /* as many as are well-formed */
struct restrictions catalog_restrictions_by(const struct catalog *c, uint64_t node);

/* The flags that any node has set for the project, which may be ANY_PROJECT. */
unsigned catalog_restricted(const struct catalog *c, uint32_t project, uint64_t now_ms);
/* From when a hold keeps the history of a table that it covers. All projects share the default retention, so that can't be moved for one. */
hlc_t catalog_hold_position_for(const struct catalog *c, const struct catalog_hold *hold,
                                const struct catalog_table *table);

#endif
