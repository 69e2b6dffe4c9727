/* mongo_users_internal.h - gathers changes of users and roles from MongoDB's terms, and applies them together.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: the changes are in the command's arena.
 * Errors:    in the command's context. Nothing is applied after one. */
#ifndef CAIRN_WIRE_MONGO_MONGO_USERS_INTERNAL_H
#define CAIRN_WIRE_MONGO_MONGO_USERS_INTERNAL_H

#include "wire/mongo/mongo_internal.h"

struct role_changes {
    struct mongo_command *command;
    struct policy_change *items;
    size_t count;
};

/* These two fail if the name is taken. The password may be NULL. */
void mongo_create_user(struct role_changes *changes, const char *name, const char *database,
                       const struct scram_verifier *password);
const char *mongo_create_role(struct role_changes *changes, const char *own,
                              const char *database); /* gives "OWN@DATABASE" */
/* `roles` and `privileges` are the arrays that createRole takes. */
void mongo_change_roles(struct role_changes *changes, enum policy_verb verb, const char *member, struct bson roles);
void mongo_change_privileges(struct role_changes *changes, enum policy_verb verb, const char *role,
                             struct bson privileges);
void mongo_commit_changes(struct role_changes *changes); /* blocks */

/* Whether it is one of MongoDB's built-in roles, supported or not, or one that createRole has made. */
bool mongo_knows_role(struct mongo_command *command, const char *name, const char *database);

#endif
