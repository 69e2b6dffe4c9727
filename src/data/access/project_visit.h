/* project_visit.h - how an administrator of the cluster enters a project, whose own credentials stay as they are.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a visit is an ordinary login to the project, so every protocol takes it and it reaches nothing outside. Each visitor has
 *             its own role there, so the audit log and the project's users see who did what. The role stays after the visit, because it
 *             may own objects. Its password and its keys expire together.
 * Threading:  a shard's loop. `access` is the default project's, and the caller has checked that `by` administers the cluster.
 * Errors:     ST_NOT_FOUND, and those of a write. */
#ifndef CAIRN_DATA_ACCESS_PROJECT_VISIT_H
#define CAIRN_DATA_ACCESS_PROJECT_VISIT_H

#include "data/access/project_login.h"

#define VISITOR_ROLE "cairn-operator" /* a dot and the name of the cluster's user follow, if there is one */
enum { VISIT_MS = 3600 * 1000 };

struct project_visit {
    struct project_login login;
    uint64_t expires_ms;
};

/* Blocks. A visit that is under way is prolonged and keeps its credentials, so a shell and the console can share it. */
enum status project_visit_begin(struct access *access, struct principal by, const char *project,
                                struct project_visit *out, struct error *err);
/* Blocks. The visitor's open sessions lose their rights too. */
enum status project_visit_end(struct access *access, struct principal by, const char *project, struct error *err);

/* For each edit of the cluster's policy, so it does not block. Ends the visits of those whom the edit takes from its administrators. */
void project_visits_follow_rights(struct policy *cluster, const struct policy *before);

bool role_is_visitor(const struct role *role); /* of a role in a project */

#endif
