/* policy_format.c - the policy as the catalog stores it.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   format u8 (1, or 2 once a draft has ended) | in format 2: drafts ended u32 | drafts refused u16
 *   last role id u64 | lp cluster key | role count u32 | grant count u32 | key count u32
 *   each role:  id u64 | lp name | flags u8 | with a share: its five fields, as varints
 *               | iterations u32 | if not 0: lp salt | stored key 32 | server key 32
 *               | with SHA-512: stored key 64 | server key 64 | with an expiry: its timestamp u64
 *   each grant: role id u64 | type u8 | object id varint | privileges u8 | lp name | lp label
 *   each key:   role id u64 | lp id | lp secret
 *   once there has been a project: last project id u32 | project count u32
 *   each project: id u32 | lp name | state u8 | created_ms u64 | expires_ms u64 | built_ms u64 | closed_ms u64
 *               | 0, 1 with a share, or 2 with limits too u8 | the share's five fields | the limits' three
 *               | lp branch | lp its own policy, in this format and without projects
 *
 * `CREATEDB` and `CREATEROLE` are grants on the
 * cluster with the names `createdb` and `createrole`. */
#include <stdio.h>

#include "base/mem.h"
#include "data/access/project.h"

enum { POLICY_FORMAT = 1, POLICY_FORMAT_WITH_DRAFTS = 2 };
enum {
    ROLE_LOGS_IN = 1,
    ROLE_BYPASSES_ROW_SECURITY = 2,
    ROLE_INHERITS_NOTHING = 4,
    ROLE_HAS_SHARE = 8,
    ROLE_HAS_SHA512 = 16,
    ROLE_HAS_EXPIRY = 32
};

static void put_password(const struct scram_verifier *password, struct buf *out)
{
    buf_put_u32(out, password->iterations);
    if (password->iterations == 0) return;
    buf_put_lp(out, bytes_of(password->salt, password->salt_size));
    buf_put(out, password->stored_key, SCRAM_KEY_BYTES);
    buf_put(out, password->server_key, SCRAM_KEY_BYTES);
    if (!password->sha512.exists) return;
    buf_put(out, password->sha512.stored_key, SCRAM_SHA512_KEY_BYTES);
    buf_put(out, password->sha512.server_key, SCRAM_SHA512_KEY_BYTES);
}

static void put_share(const struct role_share *share, struct buf *out)
{
    const uint64_t fields[] = {share->weight, share->long_statements, share->memory_bytes, share->stored_bytes,
                               share->slot};
    for (size_t i = 0; share->weight != 0 && i < ARRAY_COUNT(fields); i++) buf_put_varint(out, fields[i]);
}

enum { PROJECT_HAS_SHARE = 1, PROJECT_HAS_LIMITS };

static void put_project_share(const struct project *project, struct buf *out)
{
    const uint64_t limits[] = {project->limits.connections, project->limits.spill_bytes,
                               project->limits.branch_stored_bytes};
    bool has_share = project->share.weight != 0, has_limits = has_share && (limits[0] | limits[1] | limits[2]) != 0;
    buf_put_u8(out, has_limits ? PROJECT_HAS_LIMITS : has_share ? PROJECT_HAS_SHARE : 0);
    put_share(&project->share, out);
    for (size_t i = 0; has_limits && i < ARRAY_COUNT(limits); i++) buf_put_varint(out, limits[i]);
}

static void put_role(const struct role *role, struct buf *out)
{
    buf_put_u64(out, role->id);
    buf_put_lp(out, bytes_str(role->name));
    buf_put_u8(
        out, (role->can_log_in ? ROLE_LOGS_IN : 0) | (role->bypasses_row_security ? ROLE_BYPASSES_ROW_SECURITY : 0) |
                 (role->inherits_nothing ? ROLE_INHERITS_NOTHING : 0) | (role->share.weight != 0 ? ROLE_HAS_SHARE : 0) |
                 (role->password.sha512.exists ? ROLE_HAS_SHA512 : 0) | (role->expiry.is_set ? ROLE_HAS_EXPIRY : 0));
    put_share(&role->share, out);
    put_password(&role->password, out);
    if (role->expiry.is_set) buf_put_u64(out, (uint64_t)role->expiry.timestamp);
}

static void put_users(const struct policy *policy, struct buf *out)
{
    buf_put_u8(out, policy->drafts_ended != 0 ? POLICY_FORMAT_WITH_DRAFTS : POLICY_FORMAT);
    if (policy->drafts_ended != 0) {
        buf_put_u32(out, policy->drafts_ended);
        buf_put_u16(out, policy->drafts_refused);
    }
    buf_put_u64(out, policy->last_role_id);
    buf_put_lp(out, bytes_str(policy->cluster_key));
    buf_put_u32(out, (uint32_t)policy->role_count);
    buf_put_u32(out, (uint32_t)policy->grant_count);
    buf_put_u32(out, (uint32_t)policy->key_count);
    for (size_t i = 0; i < policy->role_count; i++) put_role(&policy->roles[i], out);
    for (size_t i = 0; i < policy->grant_count; i++) {
        const struct grant *grant = &policy->grants[i];
        buf_put_u64(out, grant->role_id);
        buf_put_u8(out, (uint8_t)grant->type);
        buf_put_varint(out, grant->object_id);
        buf_put_u8(out, grant->privileges);
        buf_put_lp(out, bytes_str(grant->name));
        buf_put_lp(out, bytes_str(grant->label));
    }
    for (size_t i = 0; i < policy->key_count; i++) {
        buf_put_u64(out, policy->keys[i].role_id);
        buf_put_lp(out, bytes_str(policy->keys[i].id));
        buf_put_lp(out, bytes_str(policy->keys[i].secret));
    }
}

void policy_encode(const struct policy *policy, struct buf *out)
{
    struct buf users = {0};
    put_users(policy, out);
    if (policy->last_project_id == 0) return;
    buf_put_u32(out, policy->last_project_id);
    buf_put_u32(out, (uint32_t)policy->project_count);
    for (size_t i = 0; i < policy->project_count; i++) {
        const struct project *project = &policy->projects[i];
        buf_put_u32(out, project->id);
        buf_put_lp(out, bytes_str(project->name));
        buf_put_u8(out, (uint8_t)project->state);
        buf_put_u64(out, project->created_ms);
        buf_put_u64(out, project->expires_ms);
        buf_put_u64(out, project->built_ms);
        buf_put_u64(out, project->closed_ms);
        put_project_share(project, out);
        buf_put_lp(out, buf_view(&project->branch));
        buf_clear(&users);
        put_users(&project->policy, &users);
        buf_put_lp(out, buf_view(&users));
    }
    buf_deinit(&users);
}

/* Into zeroed memory. */
static bool get_text(struct reader *in, char *out, size_t max)
{
    struct bytes text = reader_lp(in);
    if (in->failed || text.n >= max) return false;
    if (text.n != 0) memcpy(out, text.p, text.n);
    return strlen(out) == text.n;
}

static bool get_share(struct reader *in, struct role_share *out)
{
    uint64_t weight = reader_varint(in), long_statements = reader_varint(in), memory_bytes = reader_varint(in);
    uint64_t stored_bytes = reader_varint(in), slot = reader_varint(in);
    *out = (struct role_share){(uint32_t)weight, (uint32_t)long_statements, memory_bytes, stored_bytes, (uint32_t)slot};
    return weight != 0 && weight <= SHARE_WEIGHT_MAX && long_statements <= UINT32_MAX && slot < SHARES_MAX;
}

static bool get_project_share(struct reader *in, struct project *out)
{
    uint8_t form = reader_u8(in);
    if (form > PROJECT_HAS_LIMITS || (form != 0 && !get_share(in, &out->share))) return false;
    if (form != PROJECT_HAS_LIMITS) return true;
    uint64_t connections = reader_varint(in), spill_bytes = reader_varint(in), branch_stored_bytes = reader_varint(in);
    out->limits = (struct project_limits){(uint32_t)connections, spill_bytes, branch_stored_bytes};
    return connections <= UINT32_MAX && (connections | spill_bytes | branch_stored_bytes) != 0;
}

static bool get_password(struct reader *in, bool has_sha512, struct scram_verifier *out)
{
    out->iterations = reader_u32(in);
    if (out->iterations == 0) return !has_sha512;
    struct bytes salt = reader_lp(in);
    if (salt.n == 0 || salt.n > SCRAM_SALT_BYTES_MAX || out->iterations > SCRAM_ITERATIONS_MAX) return false;
    memcpy(out->salt, salt.p, salt.n);
    out->salt_size = (uint8_t)salt.n;
    reader_take(in, out->stored_key, SCRAM_KEY_BYTES);
    reader_take(in, out->server_key, SCRAM_KEY_BYTES);
    out->sha512.exists = has_sha512;
    if (!has_sha512) return true;
    reader_take(in, out->sha512.stored_key, SCRAM_SHA512_KEY_BYTES);
    reader_take(in, out->sha512.server_key, SCRAM_SHA512_KEY_BYTES);
    return true;
}

static bool get_role(struct reader *in, uint64_t previous_id, struct role *out)
{
    out->id = reader_u64(in);
    if (out->id <= previous_id || !get_text(in, out->name, sizeof out->name)) return false;
    memcpy(out->login_name, out->name, sizeof out->name);
    uint8_t flags = reader_u8(in);
    out->can_log_in = (flags & ROLE_LOGS_IN) != 0;
    out->bypasses_row_security = (flags & ROLE_BYPASSES_ROW_SECURITY) != 0;
    out->inherits_nothing = (flags & ROLE_INHERITS_NOTHING) != 0;
    if ((flags & ROLE_HAS_SHARE) != 0 && !get_share(in, &out->share)) return false;
    if (!get_password(in, (flags & ROLE_HAS_SHA512) != 0, &out->password)) return false;
    if ((flags & ROLE_HAS_EXPIRY) != 0) out->expiry = (struct password_expiry){true, (int64_t)reader_u64(in)};
    return true;
}

static bool get_grant(struct reader *in, struct grant *out)
{
    out->role_id = reader_u64(in);
    uint8_t type = reader_u8(in);
    if (type >= OBJECT_TYPE_COUNT) return false;
    out->type = (enum object_type)type;
    out->object_id = reader_varint(in);
    out->privileges = reader_u8(in);
    return out->privileges != 0 && get_text(in, out->name, sizeof out->name) &&
           get_text(in, out->label, sizeof out->label);
}

static bool get_key(struct reader *in, struct access_key *out)
{
    out->role_id = reader_u64(in);
    return get_text(in, out->id, sizeof out->id) && get_text(in, out->secret, sizeof out->secret);
}

static bool get_users(struct reader *in, struct policy *out)
{
    uint8_t format = reader_u8(in);
    bool valid = format == POLICY_FORMAT || format == POLICY_FORMAT_WITH_DRAFTS;
    if (format == POLICY_FORMAT_WITH_DRAFTS) {
        out->drafts_ended = reader_u32(in);
        out->drafts_refused = reader_u16(in);
    }
    out->last_role_id = reader_u64(in);
    valid = valid && get_text(in, out->cluster_key, sizeof out->cluster_key);
    out->role_count = reader_u32(in);
    out->grant_count = reader_u32(in);
    out->key_count = reader_u32(in);
    valid = valid && out->role_count <= ROLES_MAX && out->grant_count <= GRANTS_MAX &&
            out->key_count <= ACCESS_KEYS_MAX;
    if (valid) {
        out->roles = mem_zalloc((out->role_count + 1) * sizeof *out->roles);
        out->grants = mem_zalloc((out->grant_count + 1) * sizeof *out->grants);
        out->keys = mem_zalloc((out->key_count + 1) * sizeof *out->keys);
    }
    for (size_t i = 0; valid && i < out->role_count; i++)
        valid = get_role(in, i != 0 ? out->roles[i - 1].id : 0, &out->roles[i]);
    for (size_t i = 0; valid && i < out->grant_count; i++) valid = get_grant(in, &out->grants[i]);
    for (size_t i = 0; valid && i < out->key_count; i++) valid = get_key(in, &out->keys[i]);
    return valid;
}

static bool get_project(struct reader *in, struct project *out)
{
    out->id = reader_u32(in);
    if (!get_text(in, out->name, sizeof out->name)) return false;
    uint8_t state = reader_u8(in);
    if (state < PROJECT_BUILDING || state > PROJECT_PURGING) return false;
    out->state = (enum project_state)state;
    out->created_ms = reader_u64(in);
    out->expires_ms = reader_u64(in);
    out->built_ms = reader_u64(in);
    out->closed_ms = reader_u64(in);
    if (!get_project_share(in, out)) return false;
    buf_put_bytes(&out->branch, reader_lp(in));
    struct reader users = reader_of(reader_lp(in));
    out->policy.is_of_project = true;
    if (!get_users(&users, &out->policy) || !reader_done(&users)) return false;
    for (size_t i = 0; i < out->policy.role_count; i++) {
        char *end = strchr(out->policy.roles[i].login_name, 0);
        snprintf(end, PROJECT_NAME_MAX + 2, "%c%s", PROJECT_MARK, out->name);
    }
    return true;
}

static bool get_projects(struct reader *in, struct policy *out)
{
    out->last_project_id = reader_u32(in);
    uint32_t count = reader_u32(in), previous_id = 0;
    if (out->last_project_id == 0 || count > PROJECTS_MAX) return false;
    out->projects = mem_zalloc((count + 1) * sizeof *out->projects);
    while (out->project_count < count) {
        struct project *project = &out->projects[out->project_count++];
        if (!get_project(in, project) || project->id <= previous_id || project->id > out->last_project_id) return false;
        previous_id = project->id;
    }
    return true;
}

bool policy_decode(struct bytes encoded, struct policy *out)
{
    struct reader in = reader_of(encoded);
    *out = (struct policy){0};
    if (encoded.n == 0) return true;
    if (get_users(&in, out) && (reader_left(&in) == 0 || get_projects(&in, out)) && reader_done(&in)) return true;
    policy_deinit(out);
    return false;
}

/* ---- one change ----
 *
 *   verb u8 | flags u8, as of a role | object type u8 | privileges u8 | object id u64 | lp role | lp object name | lp label
 *   | the password and the expiry, as of a role
 *
 * Each text ends with a zero byte. A new role always has a reserved id. */

static void put_terminated(const char *text, struct buf *out)
{
    if (text == NULL) text = "";
    buf_put_lp(out, bytes_of(text, strlen(text) + 1));
}

static bool get_terminated(struct reader *in, const char **out)
{
    struct bytes text = reader_lp(in);
    *out = (const char *)text.p;
    return !in->failed && text.n != 0 && text.p[text.n - 1] == 0;
}

static bool is_stored_verb(unsigned verb)
{
    return verb <= POLICY_SET_EXPIRY && verb != POLICY_ADD_KEY && verb != POLICY_DROP_KEY && verb != POLICY_SET_SHARE;
}

void policy_change_encode(const struct policy_change *change, struct buf *out)
{
    ASSERT(is_stored_verb(change->verb) && (change->verb != POLICY_CREATE_ROLE || change->has_reserved_id));
    buf_put_u8(out, (uint8_t)change->verb);
    buf_put_u8(out, (change->can_log_in ? ROLE_LOGS_IN : 0) | (change->password.sha512.exists ? ROLE_HAS_SHA512 : 0) |
                        (change->expiry.is_set ? ROLE_HAS_EXPIRY : 0));
    buf_put_u8(out, (uint8_t)change->object.type);
    buf_put_u8(out, (uint8_t)change->privileges);
    buf_put_u64(out, change->object.id);
    put_terminated(change->role, out);
    put_terminated(change->object.name, out);
    put_terminated(change->label, out);
    put_password(&change->password, out);
    if (change->expiry.is_set) buf_put_u64(out, (uint64_t)change->expiry.timestamp);
}

bool policy_change_decode(struct reader *in, struct policy_change *out)
{
    uint8_t verb = reader_u8(in), flags = reader_u8(in), type = reader_u8(in), privileges = reader_u8(in);
    if (!is_stored_verb(verb) || type >= OBJECT_TYPE_COUNT ||
        (verb == POLICY_GRANT && type != ON_ROLE && privileges == 0))
        return false;
    *out = (struct policy_change){.verb = (enum policy_verb)verb,
                                  .can_log_in = (flags & ROLE_LOGS_IN) != 0,
                                  .has_reserved_id = verb == POLICY_CREATE_ROLE,
                                  .object = {(enum object_type)type, .id = reader_u64(in)},
                                  .privileges = privileges};
    if (!get_terminated(in, &out->role) || !get_terminated(in, &out->object.name) || !get_terminated(in, &out->label) ||
        !get_password(in, (flags & ROLE_HAS_SHA512) != 0, &out->password))
        return false;
    if ((flags & ROLE_HAS_EXPIRY) != 0) out->expiry = (struct password_expiry){true, (int64_t)reader_u64(in)};
    return !in->failed;
}
