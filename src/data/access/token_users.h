/* token_users.h - maps the subjects of tokens to users, by the lines of a file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Format:    each line is a subject, blanks, and a user. A subject may contain blanks, and one `*`, which matches one or more
 *            characters. A `*` in the user stands for those. Empty lines, and lines that begin with `#`, are skipped.
 * Threading: pure. */
#ifndef CAIRN_DATA_ACCESS_TOKEN_USERS_H
#define CAIRN_DATA_ACCESS_TOKEN_USERS_H

#include "data/access/policy.h"

enum { TOKEN_USERS_LINES_MAX = 4096 };

/* ST_INVALID, with the number of the line. */
enum status token_users_check(struct bytes text, struct error *err);
/* The first line of a valid text that matches decides. False if there is none, or its user's name would be too long. */
bool token_users_find(struct bytes text, struct bytes subject, char out_user[FULL_ROLE_NAME_MAX + 1]);

#endif
