/* lifecycle.h - what the cluster's administrators do to projects. data/access/project_life.h shows the states.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading:  a fiber of the shard.
 * Errors:     ST_INVALID, ST_EXISTS, ST_NOT_FOUND, ST_TOO_LARGE, and those of a write. */
#ifndef CAIRN_NODE_PROJECT_LIFECYCLE_H
#define CAIRN_NODE_PROJECT_LIFECYCLE_H

#include "data/access/project_login.h"

enum project_verb {
    PROJECT_CREATE,
    PROJECT_CREDENTIALS,
    PROJECT_DROP,
    PROJECT_PURGE,
    PROJECT_UNDO,
    PROJECT_SHARE,
    PROJECT_DROP_SHARE,
};

#define SHARE_UNCHANGED (-1)

struct project_change {
    enum project_verb verb;
    const char *name;
    uint32_t only_id;     /* picks one of several projects with that name; 0: the open one, or else the newest */
    const char *new_name; /* UNDO; may be NULL */
    int64_t weight, long_statements, memory_bytes, stored_bytes; /* SHARE; each may be SHARE_UNCHANGED */
    int64_t connections, spill_bytes, branch_stored_bytes;       /* likewise */

    /* The results. */
    uint32_t id;
    uint64_t expires_ms;
    struct project_login login; /* CREATE, CREDENTIALS */
};

/* Makes the change, audits it as that of `by`, and waits for the other nodes. It checks no rights. `d` is the default project's. */
enum status project_change_run(struct data *d, struct principal by, struct project_change *change, struct error *err);

#endif
