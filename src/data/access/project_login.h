/* project_login.h - the new credentials that a project gets when it is created, branched or restored.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading:  a shard's loop. */
#ifndef CAIRN_DATA_ACCESS_PROJECT_LOGIN_H
#define CAIRN_DATA_ACCESS_PROJECT_LOGIN_H

#include "data/access/project.h"

#define PROJECT_FIRST_ROLE "app"
enum { PROJECT_PASSWORD_LENGTH = 26 }; /* 130 bits */

struct project_login {
    char role[ROLE_NAME_MAX + 1];
    char password[PROJECT_PASSWORD_LENGTH + 1];
    struct scram_verifier verifier;
    struct access_key key;
};

/* Blocks. Chooses a password and a key. */
enum status project_login_make(struct access *access, struct project_login *out, struct error *err);
/* Takes the passwords and keys of all the project's roles away, and gives the new ones to its oldest administrator who can log in. If
 * it has none, PROJECT_FIRST_ROLE is made one. Sets login->role. For an edit of access_edit_projects. */
enum status project_login_install(struct project *project, struct project_login *login, struct error *err);
/* The same, but the other roles keep their passwords and keys. */
enum status project_login_renew(struct project *project, struct project_login *login, struct error *err);
const struct role *project_login_role(const struct project *project); /* that administrator, or NULL */
/* "name", "user", "password", "key" and "secret", into an open object. */
void project_login_put_json(const char *project, const struct project_login *login, struct json *j);

#endif
