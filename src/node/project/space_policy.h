/* space_policy.h - decides which projects pay for a disk that is short of space.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a project is *blamed* if its history is large beside the space that is left, and at least half of the largest. Its
 *             retentions are halved. As the disk fills, it loses all history, and then its writes are refused. Its branches pay before
 *             it does, and all other projects only if that has not helped. docs/internals/space.md explains why.
 * Ownership:  a policy starts zeroed, and points at nothing.
 * Threading:  pure. Times are of the wall clock. */
#ifndef CAIRN_NODE_PROJECT_SPACE_POLICY_H
#define CAIRN_NODE_PROJECT_SPACE_POLICY_H

#include "model/catalog/catalog_space.h"
#include "store/disk_space.h"

/* What a project has on this node's disk. */
struct space_account {
    uint32_t project, family; /* a branch's family is the project that it descends from; any other's is itself */
    uint64_t bytes, history_bytes;
};

struct space_facts {
    const struct disk_space *disk;
    const struct space_account *accounts; /* the largest history first */
    size_t account_count;
    uint64_t now_ms;
    uint64_t retained_from_ms; /* the oldest position of a retention */
    bool is_archive_behind;    /* then no project can give its history back */
};

struct blame {
    struct restriction is;
    uint32_t family;
    uint64_t history_bytes;      /* the most that it has had */
    uint64_t first_ms, last_ms;  /* when it was found to have too much */
    uint64_t shortened_ms;       /* when keeps_from_ms last moved */
    uint64_t cut_ms, refused_ms; /* since when it has RESTRICTED_HISTORY, and both that and RESTRICTED_WRITES; else 0 */
};

struct space_policy {
    struct blame blamed[RESTRICTIONS_MAX];
    size_t count;
    bool spares_when_short, spares_when_full; /* see data_spare_neighbours */
};

uint64_t space_policy_least_bytes(const struct disk_space *disk); /* less history is never blamed */
void space_policy_step(struct space_policy *policy, const struct space_facts *facts);

#endif
