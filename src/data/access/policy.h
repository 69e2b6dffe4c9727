/* policy.h - the users, roles, grants and access keys of a cluster, as a value.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    answers what a role may do, applies changes, and is encoded for the catalog. A user is a role that can log in.
 * Ownership:  a zeroed policy is empty; policy_deinit frees one. Pointers into it last until its next change.
 * Threading:  pure.
 * Errors:     after a failed change the policy may be half changed: discard it. */
#ifndef CAIRN_DATA_ACCESS_POLICY_H
#define CAIRN_DATA_ACCESS_POLICY_H

#include "base/project_id.h"
#include "data/access/scram.h"

enum {
    ROLE_NAME_MAX = 63,
    FULL_ROLE_NAME_MAX = ROLE_NAME_MAX + 1 + PROJECT_NAME_MAX,
    OBJECT_NAME_MAX = 199,
    ROLES_MAX = 4096,
    GRANTS_MAX = 32768,
    ACCESS_KEYS_MAX = 4096,
    ROLE_REACH_MAX = 64, /* a role, and all that it is a member of, directly or not */
    SHARES_MAX = 1024,
    SHARE_WEIGHT_MAX = 100,
    SHARE_MEMORY_MIN = 16 << 20,
    ACCESS_KEY_ID_LENGTH = 20,
    ACCESS_KEY_SECRET_LENGTH = 40,
    CLUSTER_KEY_LENGTH = 32,
};

/* These numbers are stored. Only SQL tells inserting, updating and deleting apart. */
enum privilege {
    MAY_CONNECT = 1, /* to a database; every other privilege in it implies this one */
    MAY_READ = 2,
    MAY_INSERT = 4,
    MAY_UPDATE = 8,
    MAY_DELETE = 16,
    MAY_ADMINISTER = 32, /* create, alter and drop the object; of the cluster: also nodes, settings and users */
    MAY_MONITOR = 64,    /* of the cluster: see status, metrics and alerts */
    MAY_WRITE = MAY_READ | MAY_INSERT | MAY_UPDATE | MAY_DELETE,
    MAY_ALL = 127,
};

/* These numbers are stored. A grant on the cluster covers everything, and one on a database covers its relations. */
enum object_type {
    ON_CLUSTER,
    ON_TABLE,
    ON_DATABASE,
    ON_RELATION,
    ON_FILES,
    ON_CHANNELS,
    ON_ROLE,
    ON_TOPIC,
    ON_CONSUMER_GROUP,
    OBJECT_TYPE_COUNT
};

struct access_object {
    enum object_type type;
    const char *name; /* the object's, which for ON_FILES is a bucket; of a relation: that of its database */
    uint64_t id;      /* of a relation: its database's oid, then its own. Grants follow it through a rename */
};

/* What a role and its members get of each node together (data/shares.h). A limit of 0 is none. */
struct role_share {
    uint32_t weight; /* 0: the role has no share */
    uint32_t long_statements;
    uint64_t memory_bytes;
    uint64_t stored_bytes; /* in the whole cluster */
    uint32_t slot;         /* below SHARES_MAX, and unlike that of any other share; the policy chooses it */
};

/* SQL's VALID UNTIL. As in PostgreSQL it applies to the password alone, and stays when that is changed. */
struct password_expiry {
    bool is_set;
    int64_t timestamp; /* as in SQL: microseconds since 2000-01-01, or INT64_MIN */
};
#define PASSWORD_EXPIRY_EPOCH_MS INT64_C(946684800000) /* that day, in Unix time */

struct role {
    uint64_t id;
    char name[ROLE_NAME_MAX + 1];
    bool can_log_in;
    bool bypasses_row_security; /* its members do not inherit that */
    bool inherits_nothing;      /* NOINHERIT: it has the privileges of its roles only after SET ROLE */
    struct scram_verifier password;
    struct role_share share;
    struct password_expiry expiry;
    char login_name[FULL_ROLE_NAME_MAX + 1]; /* with its project, as "app~shop". Set by policy_decode */
};

bool is_role_name(const char *name);
bool role_password_has_expired(const struct role *role, uint64_t now_ms);

struct grant {
    uint64_t role_id;
    enum object_type type;
    uint64_t object_id; /* of a relation or a role; else 0 */
    uint8_t privileges; /* enum privilege; for a membership, all of them */
    char name[OBJECT_NAME_MAX + 1];
    char label[2 * ROLE_NAME_MAX + 2]; /* of a relation: "schema.name" when it was granted, for people */
};

struct access_key {
    uint64_t role_id;
    char id[ACCESS_KEY_ID_LENGTH + 1], secret[ACCESS_KEY_SECRET_LENGTH + 1];
};

struct policy {
    uint64_t last_role_id;
    char cluster_key[CLUSTER_KEY_LENGTH + 1]; /* by which nodes without TLS know each other */
    uint32_t drafts_ended; /* the number of the last stored draft that was applied or refused (draft.h) */
    struct role *roles;    /* by id */
    struct grant *grants;  /* by role, type, name and object id */
    struct access_key *keys;
    size_t role_count, grant_count, key_count;
    /* Only the default project's policy has these: see project.h. */
    struct project *projects; /* by id */
    size_t project_count;
    uint32_t last_project_id;
    bool is_of_project;      /* its grants "on the cluster" cover only that project */
    uint16_t drafts_refused; /* it wraps around */
};

void policy_deinit(struct policy *policy);
void policy_encode(const struct policy *policy, struct buf *out);
bool policy_decode(struct bytes encoded, struct policy *out); /* no bytes are the empty policy */

bool policy_has_users(const struct policy *policy);
const struct role *policy_role(const struct policy *policy, uint64_t id);
const struct role *policy_role_named(const struct policy *policy, struct bytes name);
const struct access_key *policy_key(const struct policy *policy, struct bytes id);
const struct grant *policy_grants_of(const struct policy *policy, uint64_t role_id, size_t *out_count);
/* Whether a role is the other, or belongs to it. With `inheriting`, it must also have its privileges without SET ROLE. */
bool policy_is_member(const struct policy *policy, uint64_t member_id, uint64_t role_id, bool inheriting);
unsigned policy_privileges(const struct policy *policy, uint64_t role_id, struct access_object object);
bool policy_administers(const struct policy *policy, uint64_t role_id); /* the cluster */
/* The role whose share a user works under: itself, or the nearest of its roles that has one. An administrator has only its own. NULL
 * if there is none. */
const struct role *policy_share_holder(const struct policy *policy, uint64_t user_id);

/* These numbers are stored. */
enum policy_verb {
    POLICY_CREATE_ROLE,
    POLICY_DROP_ROLE,
    POLICY_SET_LOGIN,
    POLICY_SET_PASSWORD,
    POLICY_GRANT,
    POLICY_REVOKE,
    POLICY_ADD_KEY,
    POLICY_DROP_KEY,
    POLICY_BYPASS_ROW_SECURITY,
    POLICY_OBEY_ROW_SECURITY,
    POLICY_INHERIT_NOTHING,
    POLICY_INHERIT,
    POLICY_SET_SHARE,
    POLICY_SET_EXPIRY,
};

struct policy_change {
    enum policy_verb verb;
    const char *role;
    bool can_log_in;                /* SET_LOGIN */
    bool may_unlock;                /* DROP_ROLE: it may be the last user */
    bool has_reserved_id;           /* CREATE_ROLE: object.id was set aside for it, by raising last_role_id */
    struct scram_verifier password; /* SET_PASSWORD */
    struct access_object object;    /* GRANT, REVOKE */
    const char *label;              /* GRANT on a relation */
    unsigned privileges;            /* GRANT, REVOKE */
    struct access_key key;          /* ADD_KEY; its id alone for DROP_KEY */
    struct role_share share;        /* SET_SHARE */
    struct password_expiry expiry;  /* SET_EXPIRY */
};

/* ST_EXISTS and ST_NOT_FOUND are about roles and keys. ST_CONFLICT: no administrator would be left. */
enum status policy_apply(struct policy *policy, const struct policy_change *changes, size_t count, struct error *err);

/* For the changes that SQL makes, which are none of keys or shares. The texts of a decoded change point into the input. */
void policy_change_encode(const struct policy_change *change, struct buf *out);
bool policy_change_decode(struct reader *in, struct policy_change *out);

/* "read", "write", "admin" and "monitor" as sets of privileges; 0 for another word. */
unsigned privileges_named(const char *word);
void privileges_describe(unsigned privileges, struct buf *out); /* "write", or "read, insert" */
const char *object_type_name(enum object_type type);

#endif
