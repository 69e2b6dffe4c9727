/* policy_format.c - the policy as the catalog stores it.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   format u8 (1) | last role id u64 | lp cluster key | role count u32 | grant count u32 | key count u32
 *   each role:  id u64 | lp name | flags u8 | with a share: its five fields, as varints
 *               | iterations u32 | if not 0: lp salt | stored key 32 | server key 32
 *   each grant: role id u64 | type u8 | object id varint | privileges u8 | lp name | lp label
 *   each key:   role id u64 | lp id | lp secret
 *
 * `CREATEDB` and `CREATEROLE` are grants on the
 * cluster with the names `createdb` and `createrole`. */
#include "base/mem.h"
#include "data/access/policy.h"

enum { POLICY_FORMAT = 1 };
enum {
    ROLE_LOGS_IN = 1,
    /* from CLUSTER_VERSION_3: */ ROLE_BYPASSES_ROW_SECURITY = 2,
    ROLE_INHERITS_NOTHING = 4,
    /* with FEATURE_SHARES: */ ROLE_HAS_SHARE = 8
};

static void put_role(const struct role *role, struct buf *out)
{
    buf_put_u64(out, role->id);
    buf_put_lp(out, bytes_str(role->name));
    buf_put_u8(
        out, (role->can_log_in ? ROLE_LOGS_IN : 0) | (role->bypasses_row_security ? ROLE_BYPASSES_ROW_SECURITY : 0) |
                 (role->inherits_nothing ? ROLE_INHERITS_NOTHING : 0) | (role->share.weight != 0 ? ROLE_HAS_SHARE : 0));
    const struct role_share *share = &role->share;
    const uint64_t fields[] = {share->weight, share->long_statements, share->memory_bytes, share->stored_bytes,
                               share->slot};
    for (size_t i = 0; share->weight != 0 && i < ARRAY_COUNT(fields); i++) buf_put_varint(out, fields[i]);
    buf_put_u32(out, role->password.iterations);
    if (role->password.iterations == 0) return;
    buf_put_lp(out, bytes_of(role->password.salt, role->password.salt_size));
    buf_put(out, role->password.stored_key, SCRAM_KEY_BYTES);
    buf_put(out, role->password.server_key, SCRAM_KEY_BYTES);
}

void policy_encode(const struct policy *policy, struct buf *out)
{
    buf_put_u8(out, POLICY_FORMAT);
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

static bool get_role(struct reader *in, uint64_t previous_id, struct role *out)
{
    out->id = reader_u64(in);
    if (out->id <= previous_id || !get_text(in, out->name, sizeof out->name)) return false;
    uint8_t flags = reader_u8(in);
    out->can_log_in = (flags & ROLE_LOGS_IN) != 0;
    out->bypasses_row_security = (flags & ROLE_BYPASSES_ROW_SECURITY) != 0;
    out->inherits_nothing = (flags & ROLE_INHERITS_NOTHING) != 0;
    if ((flags & ROLE_HAS_SHARE) != 0 && !get_share(in, &out->share)) return false;
    out->password.iterations = reader_u32(in);
    if (out->password.iterations == 0) return true;
    struct bytes salt = reader_lp(in);
    if (salt.n == 0 || salt.n > SCRAM_SALT_BYTES_MAX || out->password.iterations > SCRAM_ITERATIONS_MAX) return false;
    memcpy(out->password.salt, salt.p, salt.n);
    out->password.salt_size = (uint8_t)salt.n;
    reader_take(in, out->password.stored_key, SCRAM_KEY_BYTES);
    reader_take(in, out->password.server_key, SCRAM_KEY_BYTES);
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

bool policy_decode(struct bytes encoded, struct policy *out)
{
    struct reader in = reader_of(encoded);
    *out = (struct policy){0};
    if (encoded.n == 0) return true;
    bool valid = reader_u8(&in) == POLICY_FORMAT;
    out->last_role_id = reader_u64(&in);
    valid = valid && get_text(&in, out->cluster_key, sizeof out->cluster_key);
    out->role_count = reader_u32(&in);
    out->grant_count = reader_u32(&in);
    out->key_count = reader_u32(&in);
    valid = valid && out->role_count <= ROLES_MAX && out->grant_count <= GRANTS_MAX &&
            out->key_count <= ACCESS_KEYS_MAX;
    if (valid) {
        out->roles = mem_zalloc((out->role_count + 1) * sizeof *out->roles);
        out->grants = mem_zalloc((out->grant_count + 1) * sizeof *out->grants);
        out->keys = mem_zalloc((out->key_count + 1) * sizeof *out->keys);
    }
    for (size_t i = 0; valid && i < out->role_count; i++)
        valid = get_role(&in, i != 0 ? out->roles[i - 1].id : 0, &out->roles[i]);
    for (size_t i = 0; valid && i < out->grant_count; i++) valid = get_grant(&in, &out->grants[i]);
    for (size_t i = 0; valid && i < out->key_count; i++) valid = get_key(&in, &out->keys[i]);
    if (valid && reader_done(&in)) return true;
    policy_deinit(out);
    return false;
}
