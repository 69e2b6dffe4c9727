/* change.c - changes the policy in the catalog, by compare-and-set.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/audit.h"
#include "base/cluster_version.h"
#include "base/diag.h"
#include "data/access/access_internal.h"
#include "data/access/draft.h"
#include "data/access/follow.h"
#include "data/access/prefix_grants.h"
#include "data/access/project_visit.h"
#include "data/access/role_mentions.h"
#include "data/access/role_options.h"
#include "data/clock.h"
#include "data/data.h"
#include "data/read_only.h"
#include "model/catalog/catalog_access.h"
#include "model/result.h"
#include "router/gate/gate.h"

enum { ATTEMPTS_MAX = 100, DELEGATED_CHANGES_MAX = 256 /* of a user with CREATEROLE, in one statement */ };
#define CATALOG_WAIT_NS (10 * NS_PER_S)
#define SHARED_BYTES_MAX \
    (CATALOG_ACCESS_BYTES_MAX / 8 * 7) /* projects leave the rest to the cluster's administrators */

/* Five random bits for each character. */
void access_make_password(struct access *access, char *out, size_t length)
{
    env_random(access->env, out, length);
    for (size_t i = 0; i < length; i++) out[i] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"[(uint8_t)out[i] % 32];
    out[length] = 0;
}

static struct access_key random_key(struct access *access)
{
    struct access_key key = {0};
    access_make_password(access, key.id, ACCESS_KEY_ID_LENGTH);
    access_make_password(access, key.secret, ACCESS_KEY_SECRET_LENGTH);
    return key;
}

struct access_key access_make_project_key(struct access *access)
{
    struct access_key key = random_key(access);
    for (size_t i = 0; PROJECT_KEY_PREFIX[i] != 0; i++) key.id[i] = PROJECT_KEY_PREFIX[i];
    return key;
}

struct access_key access_make_key(struct access *access)
{
    return access->project != PROJECT_DEFAULT ? access_make_project_key(access) : random_key(access);
}

struct proposal {
    struct request request;
    struct fiber *fiber;
    bool answered;
    int64_t result;
};

static void on_answer(struct request *request)
{
    struct proposal *proposal = CONTAINER_OF(request, struct proposal, request);
    struct reader in = reader_of(request->result);
    struct result result;
    if (request->status == ST_OK && result_next(&in, &result) && result.tag == 'i') proposal->result = result.number;
    else if (request->status == ST_OK)
        request->status = error_set(&request->err, ST_UNAVAILABLE, "the catalog is not ready for users");
    proposal->answered = true;
    fiber_wake(proposal->fiber);
}

/* Submits CATALOG_ACCESS, and waits until this shard has the policy that the catalog had afterwards. */
static enum status propose(struct access *access, struct bytes encoded, bool *out_applied, struct error *err)
{
    struct proposal proposal = {
        .request = {.kind = REQUEST_WRITE, .table = TABLE_CATALOG, .opcode = CATALOG_ACCESS, .done = on_answer},
        .fiber = fiber_current()};
    catalog_op_access(&proposal.request.body, access->epoch, encoded);
    gate_submit(data_gate(access->data), &proposal.request);
    while (!proposal.answered) fiber_suspend();
    buf_deinit(&proposal.request.body);
    enum status st = proposal.request.status;
    if (st == ST_OUTCOME_UNKNOWN && encoded.n == 0) st = ST_UNAVAILABLE;
    if (st != ST_OK) return error_set(err, st, "%s", proposal.request.err.text);
    *out_applied = proposal.result > 0;
    uint64_t epoch = (uint64_t)(*out_applied ? proposal.result : -proposal.result);
    uint64_t deadline_ns = env_now_ns(access->env) + CATALOG_WAIT_NS;
    while (access->epoch < epoch && env_now_ns(access->env) < deadline_ns && !data_stopping(access->data))
        fiber_sleep(2 * NS_PER_MS);
    if (*out_applied || (access->epoch >= epoch && access->known)) return ST_OK;
    return error_set(err, ST_UNAVAILABLE, "this node's catalog is out of date");
}

enum status access_catch_up(struct access *access, struct error *err)
{
    bool applied;
    return propose(access->of_default, BYTES_LIT(""), &applied, err);
}

/* A user whom only a certificate or a token lets in must not give itself a login that outlasts those. */
static bool may_renew_own(const struct policy *policy, const struct role *role, enum policy_verb verb)
{
    if (role == NULL || (verb != POLICY_SET_PASSWORD && verb != POLICY_ADD_KEY)) return verb == POLICY_DROP_KEY;
    for (size_t i = 0; verb == POLICY_ADD_KEY && i < policy->key_count; i++)
        if (policy->keys[i].role_id == role->id) return true;
    return role->password.iterations != 0;
}

enum status access_authorize(const struct access *access, struct principal principal,
                             const struct policy_change *changes, size_t count, struct error *err)
{
    const char *self = principal.only_database == NULL ? access_name(access, principal) : NULL;
    const struct role *role = policy_role(&access->policy, principal.role_id);
    bool own = self != NULL;
    for (size_t i = 0; own && i < count; i++) {
        enum policy_verb verb = changes[i].verb;
        /* Tools send VALID UNTIL 'infinity' along with a new password. */
        bool changes_nothing = verb == POLICY_SET_EXPIRY && !changes[i].expiry.is_set && role != NULL &&
                               !role->expiry.is_set;
        own = strcmp(changes[i].role, self) == 0 && (changes_nothing || may_renew_own(&access->policy, role, verb));
    }
    bool delegated = self != NULL && role_has_option(&access->policy, principal.role_id, ROLE_OPTION_CREATEROLE) &&
                     count <= DELEGATED_CHANGES_MAX;
    for (size_t i = 0; delegated && i < count; i++) delegated = createrole_allows(&access->policy, &changes[i]);
    return own || delegated ? ST_OK
                            : access_check(access, principal, (struct access_object){ON_CLUSTER}, MAY_ADMINISTER, err);
}

void access_copy_policy(const struct access *access, struct policy *out)
{
    struct buf encoded = {0};
    policy_encode(&access->policy, &encoded);
    bool copied = policy_decode(buf_view(&encoded), out);
    ASSERT(copied);
    out->is_of_project = access->policy.is_of_project;
    buf_deinit(&encoded);
}

enum status access_encode_policy(const struct policy *policy, struct buf *out, struct error *err)
{
    buf_clear(out);
    policy_encode(policy, out);
    if (policy->is_of_project && out->n > PROJECT_POLICY_BYTES_MAX)
        return error_set(err, ST_TOO_LARGE, "the users and grants of a project may take at most %d KiB",
                         PROJECT_POLICY_BYTES_MAX >> 10);
    if (out->n <= CATALOG_ACCESS_BYTES_MAX) return ST_OK;
    return error_set(err, ST_TOO_LARGE, "users and grants may take at most %u MiB", CATALOG_ACCESS_BYTES_MAX >> 20);
}

static enum status compare_and_set(struct access *access,
                                   enum status (*edit)(struct policy *policy, void *ctx, struct error *err), void *ctx,
                                   struct error *err)
{
    struct access *of_default = access->of_default;
    struct buf encoded = {0};
    enum status st = data_check_writable(access->data, err);
    bool applied = false;
    for (int attempt = 0; st == ST_OK && !applied; attempt++) {
        struct policy policy;
        access_copy_policy(of_default, &policy);
        if (!policy_has_users(&policy)) access_make_password(of_default, policy.cluster_key, CLUSTER_KEY_LENGTH);
        st = attempt < ATTEMPTS_MAX ? edit(&policy, ctx, err)
                                    : error_set(err, ST_OVERLOADED, "too many changes of users at the same time");
        if (st == ST_OK && access == of_default) project_visits_follow_rights(&policy, &of_default->policy);
        if (st == ST_OK) policy_stamp_projects(&policy, &of_default->policy, data_wall_ms(access->data));
        if (st == ST_OK) st = policy_check_projects(&policy, err);
        if (st == ST_OK) st = access_encode_policy(&policy, &encoded, err);
        policy_deinit(&policy);
        if (st == ST_OK && access != of_default && encoded.n > SHARED_BYTES_MAX &&
            encoded.n > catalog_access(gate_catalog(data_gate(access->data))).n)
            st = error_set(err, ST_TOO_LARGE, "the users and grants of all projects may take at most %u KiB",
                           SHARED_BYTES_MAX >> 10);
        if (st == ST_OK) st = propose(of_default, buf_view(&encoded), &applied, err);
    }
    buf_deinit(&encoded);
    return st;
}

enum status access_edit_projects(struct access *access,
                                 enum status (*edit)(struct policy *policy, void *ctx, struct error *err), void *ctx,
                                 struct error *err)
{
    enum status st = access_catch_up(access, err);
    return st == ST_OK ? compare_and_set(access->of_default, edit, ctx, err) : st;
}

/* Exchanges the users, and leaves the projects. */
static void swap_users(struct policy *a, struct policy *b)
{
    struct policy first = *a, second = *b;
    *a = second;
    *b = first;
    a->projects = first.projects;
    a->project_count = first.project_count;
    a->last_project_id = first.last_project_id;
    b->projects = second.projects;
    b->project_count = second.project_count;
    b->last_project_id = second.last_project_id;
}

enum status access_follow_primary(struct access *access, struct policy *primary,
                                  enum status (*confirm)(void *ctx, struct error *err), void *ctx, struct error *err)
{
    struct policy own;
    struct buf present = {0}, wanted = {0};
    bool applied = false;
    ASSERT(access == access->of_default);
    enum status st = access_catch_up(access, err);
    if (st != ST_OK) return st;
    uint64_t epoch = access->epoch;
    access_copy_policy(access, &own);
    policy_encode(&own, &present);
    if (!policy_has_users(primary) && policy_has_users(&own)) swap_users(primary, &own);
    memcpy(primary->cluster_key, access->policy.cluster_key, sizeof primary->cluster_key);
    if (policy_has_users(primary) && !policy_has_users(&access->policy))
        access_make_password(access, primary->cluster_key, CLUSTER_KEY_LENGTH);
    policy_stamp_projects(primary, &access->policy, data_wall_ms(access->data));
    st = access_encode_policy(primary, &wanted, err);
    if (st == ST_OK && !bytes_equal(buf_view(&present), buf_view(&wanted))) {
        st = confirm(ctx, err);
        if (st == ST_OK && access->epoch == epoch) st = propose(access, buf_view(&wanted), &applied, err);
        if (st == ST_OK && !applied) st = error_set(err, ST_CONFLICT, "another node has changed the users");
    }
    policy_deinit(&own);
    buf_deinit(&present);
    buf_deinit(&wanted);
    return st;
}

struct project_edit {
    uint32_t project;
    enum status (*edit)(struct policy *policy, void *ctx, struct error *err);
    void *ctx;
};

static enum status edit_own_project(struct policy *policy, void *ctx, struct error *err)
{
    const struct project_edit *e = ctx;
    if (e->project == PROJECT_DEFAULT) return e->edit(policy, e->ctx, err);
    struct project *project = policy_project(policy, e->project);
    if (!project_has_servers(project)) return error_set(err, ST_STOPPED, "the project was dropped or reset");
    struct buf encoded = {0};
    enum status st = e->edit(&project->policy, e->ctx, err);
    if (st == ST_OK) st = access_encode_policy(&project->policy, &encoded, err);
    buf_deinit(&encoded);
    return st;
}

enum status access_edit(struct access *access, enum status (*edit)(struct policy *policy, void *ctx, struct error *err),
                        void *ctx, struct error *err)
{
    return compare_and_set(access, edit_own_project, &(struct project_edit){access->project, edit, ctx}, err);
}

struct user_changes {
    const struct access *access;
    struct principal principal;
    const struct policy_change *changes;
    size_t count;
};

static enum status apply_user_changes(struct policy *policy, void *ctx, struct error *err)
{
    const struct user_changes *u = ctx;
    enum status st = access_authorize(u->access, u->principal, u->changes, u->count, err);
    return st == ST_OK ? policy_apply(policy, u->changes, u->count, err) : st;
}

static const char *const verbs[] = {"create",    "drop",    "login",    "password",   "grant",
                                    "revoke",    "key",     "drop-key", "bypassrls",  "nobypassrls",
                                    "noinherit", "inherit", "share",    "valid-until"};

void role_share_put_json(const struct role_share *share, struct json *j)
{
    json_put_u64(j, "weight", share->weight);
    json_put_u64(j, "long_statements", share->long_statements);
    json_put_u64(j, "memory_bytes", share->memory_bytes);
    json_put_u64(j, "stored_bytes", share->stored_bytes);
}

void password_expiry_put_json(struct password_expiry expiry, struct json *j)
{
    int64_t unix_ms = expiry.timestamp / 1000 + PASSWORD_EXPIRY_EPOCH_MS;
    if (expiry.is_set) json_put_u64(j, "valid_until_ms", unix_ms > 0 ? (uint64_t)unix_ms : 0);
}

static void audit_change(struct audit_user by, enum status outcome, const struct policy_change *change)
{
    struct audit audit;
    struct json *j = &audit.json;
    if (!audit_begin(&audit, "access", by, outcome)) return;
    json_put_text(j, "change", verbs[change->verb]);
    json_put_text(j, "role", change->role);
    if (change->verb == POLICY_SET_LOGIN) json_put_bool(j, "login", change->can_log_in);
    if (change->verb == POLICY_ADD_KEY || change->verb == POLICY_DROP_KEY) json_put_text(j, "key", change->key.id);
    if (change->verb == POLICY_SET_SHARE) role_share_put_json(&change->share, j);
    if (change->verb == POLICY_SET_EXPIRY) password_expiry_put_json(change->expiry, j);
    if (change->verb == POLICY_GRANT || change->verb == POLICY_REVOKE) {
        struct buf privileges = {0};
        privileges_describe(change->privileges, &privileges);
        if (change->object.type != ON_ROLE) json_put_bytes(j, "level", buf_view(&privileges));
        json_put_text(j, "on", granted_object_name(change->object.type, change->object.id));
        if (change->object.type == ON_RELATION) json_put_text(j, "database", change->object.name);
        json_put_text(j, "name", change->object.type == ON_RELATION ? change->label : change->object.name);
        buf_deinit(&privileges);
    }
    audit_end(&audit);
}

/* The entry of implied_connect.h is no grant of its own. */
static bool is_audited(const struct policy_change *change)
{
    return change->object.type != ON_RELATION || change->object.id != 0;
}

void access_log_changes(struct audit_user by, enum status outcome, const struct policy_change *changes, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (is_audited(&changes[i])) audit_change(by, outcome, &changes[i]);
    for (size_t i = 0; outcome == ST_OK && i < count; i++)
        if (i == 0 || changes[i].verb != changes[i - 1].verb || changes[i].role != changes[i - 1].role)
            diag(DIAG_INFO, "access.changed change=%s role=%s by=%s", verbs[changes[i].verb], changes[i].role,
                 by.name != NULL ? by.name : "(anybody)");
}

enum status access_change(struct access *access, struct principal principal, const struct policy_change *changes,
                          size_t count, struct error *err)
{
    struct buf by = {0};
    const char *name = access_audited_name(access, principal);
    bool is_known = name != NULL;
    buf_printf(&by, "%s%c", is_known ? name : "", 0);
    enum status st = access_authorize(access, principal, changes, count, err);
    for (size_t i = 0; st == ST_OK && i < count; i++)
        if (changes[i].verb == POLICY_GRANT &&
            (changes[i].object.id == GRANT_ON_COLLECTIONS || (changes[i].privileges & MAY_OWN_DATABASE) != 0))
            st = gate_require_version(data_gate(access->data), FEATURE_DATABASE_GRANTS,
                                      "grants on collections, and owners of databases", err);
    if (st == ST_OK) st = access_catch_up(access, err);
    if (st == ST_OK) st = access_check_mentions(access, changes, count, err);
    if (st == ST_OK)
        st = access_edit(access, apply_user_changes, &(struct user_changes){access, principal, changes, count}, err);
    access_log_changes((struct audit_user){is_known ? (const char *)by.p : NULL, access->project}, st, changes, count);
    buf_deinit(&by);
    return st;
}
