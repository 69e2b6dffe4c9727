/* role_options.h - SQL's role options CREATEDB and CREATEROLE, and what CREATEROLE allows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    an option is stored as a grant on the cluster that has the option's name. Every check of a privilege on the cluster
 *             looks for the grant without a name, so an option gives none. The members of a role do not inherit its options.
 * Threading:  pure. */
#ifndef CAIRN_DATA_ACCESS_ROLE_OPTIONS_H
#define CAIRN_DATA_ACCESS_ROLE_OPTIONS_H

#include "data/access/policy.h"

/* These names are stored. */
#define ROLE_OPTION_CREATEDB   "createdb"
#define ROLE_OPTION_CREATEROLE "createrole"

bool is_role_option(struct access_object object);
bool role_has_option(const struct policy *policy, uint64_t role_id, const char *option);
struct policy_change role_option_change(const char *role, const char *option, bool on);

/* Whether a user with CREATEROLE may make the change. It must involve only roles whose rights lie within databases, and give
 * them no others. */
bool createrole_allows(const struct policy *policy, const struct policy_change *change);

#endif
