/* access_internal.h - the state that the files of data/access share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_ACCESS_ACCESS_INTERNAL_H
#define CAIRN_DATA_ACCESS_ACCESS_INTERNAL_H

#include "base/audit.h"
#include "base/map.h"
#include "data/access/external.h"
#include "data/access/project.h"

enum { FAILURE_SLOTS = 2048, AUDITED_SLOTS = 512 };

/* Logins are all checked by the default project's struct. Another project's uses only the fields of the first paragraph, and borrows its
 * policy from that one. */
struct access {
    struct access *of_default;
    uint32_t project;
    struct data *data;
    struct env *env;
    struct access_options options;
    bool known, locked;
    uint64_t epoch; /* of the catalog's record that `policy` was decoded from */
    struct policy policy;
    uint32_t last_draft_version;

    uint8_t secret[SCRAM_KEY_BYTES]; /* random; keys the digests below */
    struct map verified;             /* role id → a digest of the password that it last logged in with */
    bool hashing;
    unsigned delayed; /* failed logins that wait for their answer */
    /* When each client's failures will be forgotten. Unknown names have slots apart, so they lock nobody out. */
    uint64_t forgiven_ns[2][FAILURE_SLOTS];
    uint64_t failures, failures_logged, logged_ns;
    uint64_t audited[AUDITED_SLOTS]; /* hashes of the recent logins over HTTP that are in the audit log */

    void (*await_nodes)(void *ctx); /* project_life.h; may be NULL */
    void *await_ctx;
    enum status (*check_mentions)(struct data *, const char *role, struct error *); /* role_mentions.h; may be NULL */

    struct external_logins external;
    struct token_keys token_keys; /* this shard's copy */
    uint64_t token_keys_version;
    struct buf token_users; /* likewise */
    uint64_t token_users_version;
    uint64_t next_certificate_log_ns;
};

/* change.c: the steps of access_change */
enum status access_authorize(const struct access *access, struct principal principal,
                             const struct policy_change *changes, size_t count, struct error *err);
void access_copy_policy(const struct access *access, struct policy *out);
enum status access_encode_policy(const struct policy *policy, struct buf *out, struct error *err); /* ST_TOO_LARGE */
/* Blocks. Replaces the project's policy by what `edit` makes of a copy. That is called again if another change came first. */
enum status access_edit(struct access *access, enum status (*edit)(struct policy *policy, void *ctx, struct error *err),
                        void *ctx, struct error *err);
/* `by` is NULL if the user is not known. */
void access_log_changes(struct audit_user by, enum status outcome, const struct policy_change *changes, size_t count);

/* login.c */
void access_forget_passwords(struct access *access);
/* `method` is NULL for a password or an access key. */
void access_audit_login(struct access *access, const struct login *login, struct principal principal,
                        const char *method);
/* Blocks. Logs and delays a failure whose reason the client may know. */
enum status access_refuse_login(struct access *access, const struct login *login, const char *why, struct error *err);

/* external.c */
struct principal access_user_named(const struct access *access, struct bytes name); /* nobody, unless it can log in */
/* As access_login_token, but a failure is neither logged nor delayed. */
enum status access_try_token(struct access *access, const struct login *login, struct bytes token,
                             struct principal *out, struct error *err);

#endif
