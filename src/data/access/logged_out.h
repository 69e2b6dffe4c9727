/* logged_out.h - keeps a client that may have meant a project out of a default project that needs no login.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading:  a shard's loop. `access` may be that of any project, or NULL. */
#ifndef CAIRN_DATA_ACCESS_LOGGED_OUT_H
#define CAIRN_DATA_ACCESS_LOGGED_OUT_H

#include "data/access/access.h"

/* No project has this id, so no project accepts this principal. */
#define PROJECT_OF_LOGGED_OUT UINT32_MAX
#define PRINCIPAL_LOGGED_OUT  ((struct principal){.project = PROJECT_OF_LOGGED_OUT})

bool access_knows_users(const struct access *access); /* false until the node's first catalog */
/* It stays true after the last project is gone, as clients may still have its credentials. It is also true while that is unknown. */
bool access_may_have_projects(const struct access *access);
/* A signed token names its user itself, so it has to be checked before its project is known. */
bool access_may_be_project_token(const struct access *access, struct bytes secret);
/* The principal of a connection from the start of a login until that succeeds. */
struct principal access_begin_login(const struct access *access, struct principal before);

#endif
