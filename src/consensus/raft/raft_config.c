/* raft_config.c - who is a member: checks, encoding, and the configurations along the log.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A configuration is in force from the moment its entry is appended (dissertation, 4.1), and is undone when the entry
 * is replaced. So the last committed one and all after it are kept. */
#include "consensus/raft/raft_internal.h"

#include <inttypes.h>

void raft_config_init(struct raft_config *c, uint64_t epoch)
{
    memset(c, 0, offsetof(struct raft_config, members));
    c->epoch = epoch;
}

size_t raft_config_size(const struct raft_config *c)
{
    return offsetof(struct raft_config, members) + c->count * sizeof *c->members;
}

void raft_config_copy(struct raft_config *out, const struct raft_config *c) { memcpy(out, c, raft_config_size(c)); }

struct raft_config *raft_config_keep(const struct raft_config *c) { return mem_copy(c, raft_config_size(c)); }

bool raft_config_joint(const struct raft_config *c)
{
    for (unsigned i = 0; i < c->count; i++)
        if (c->members[i].roles & RAFT_VOTER_OUT) return true;
    return false;
}

const struct raft_member *raft_config_find(const struct raft_config *c, uint64_t replica_id)
{
    for (unsigned lo = 0, hi = c->count; lo < hi;) {
        unsigned mid = (lo + hi) / 2;
        if (c->members[mid].replica_id == replica_id) return &c->members[mid];
        if (c->members[mid].replica_id < replica_id) lo = mid + 1;
        else hi = mid;
    }
    return NULL;
}

bool raft_config_votes(const struct raft_config *c, uint64_t replica_id)
{
    const struct raft_member *m = raft_config_find(c, replica_id);
    return m != NULL && (m->roles & (RAFT_VOTER | RAFT_VOTER_OUT)) != 0;
}

bool raft_config_in_sync(const struct raft_config *c, uint64_t replica_id)
{
    const struct raft_member *m = raft_config_find(c, replica_id);
    return m != NULL && raft_roles_in_sync(c, m->roles);
}

static bool roles_valid(uint8_t roles)
{
    switch (roles) {
    case RAFT_VOTER:
    case RAFT_VOTER | RAFT_BEHIND:
    case RAFT_VOTER_OUT:
    case RAFT_VOTER | RAFT_VOTER_OUT:
    case RAFT_VOTER | RAFT_VOTER_OUT | RAFT_BEHIND:
    case RAFT_LEARNER:
    case RAFT_LEARNER | RAFT_VOTER_OUT: return true;
    default: return false;
    }
}

enum status raft_config_check(const struct raft_config *c, struct error *err)
{
    unsigned voters = 0, outgoing = 0;
    if (c->count == 0 || c->count > RAFT_MEMBERS_MAX)
        return error_set(err, ST_INVALID, "a group has 1 to %d members, not %u", RAFT_MEMBERS_MAX, c->count);
    for (unsigned i = 0; i < c->count; i++) {
        const struct raft_member *m = &c->members[i];
        if (m->replica_id == 0 || (i > 0 && m->replica_id <= c->members[i - 1].replica_id))
            return error_set(err, ST_INVALID, "members are not by rising replica id");
        if (!roles_valid(m->roles))
            return error_set(err, ST_INVALID, "replica %" PRIu64 " has roles %u", m->replica_id, m->roles);
        if (m->roles & RAFT_VOTER) voters++;
        if (m->roles & RAFT_VOTER_OUT) outgoing++;
    }
    if (voters == 0) return error_set(err, ST_INVALID, "a group needs a voter");
    if (MAX(voters, outgoing) > RAFT_VOTERS_MAX)
        return error_set(err, ST_INVALID, "a group has at most %d voters", RAFT_VOTERS_MAX);
    if (c->acks > RAFT_ACKS_LEADER || (c->acks == RAFT_ACKS_MAJORITY && c->acks_least != 0))
        return error_set(err, ST_INVALID, "there is no rule %u for acknowledgements", c->acks);
    return ST_OK;
}

/* version u8 = 1, 2 with a floor, or 3 with acks | epoch varint | [floor varint] | [acks u8 | acks_least u8] | count varint | per
 * member: replica id varint, store varint, roles u8. The lowest version that can say it is written. */
enum { CONFIG_VERSION = 1, CONFIG_VERSION_FLOOR = 2, CONFIG_VERSION_ACKS = 3 };

/* Members are listed by rising replica id: at most 1,024, and 16 in each voter set. `acks` is enum raft_acks. Replicas
 * with ids below the floor that are no members are not listened to.
 *
 * A new group's first member begins with an empty log and a configuration that names it alone. Only a replica that the
 * catalog marks as initial, and that has applied nothing, is given one. */
void raft_config_encode(const struct raft_config *c, struct buf *out)
{
    uint8_t version = c->acks != RAFT_ACKS_MAJORITY ? CONFIG_VERSION_ACKS
                      : c->floor != 0               ? CONFIG_VERSION_FLOOR
                                                    : CONFIG_VERSION;
    buf_put_u8(out, version);
    buf_put_varint(out, c->epoch);
    if (version >= CONFIG_VERSION_FLOOR) buf_put_varint(out, c->floor);
    if (version == CONFIG_VERSION_ACKS) {
        buf_put_u8(out, c->acks);
        buf_put_u8(out, c->acks_least);
    }
    buf_put_varint(out, c->count);
    for (unsigned i = 0; i < c->count; i++) {
        buf_put_varint(out, c->members[i].replica_id);
        buf_put_varint(out, c->members[i].store);
        buf_put_u8(out, c->members[i].roles);
    }
}

bool raft_config_decode(struct bytes in, struct raft_config *out)
{
    struct reader r = reader_of(in);
    struct raft_config c;
    uint8_t version = reader_u8(&r);
    raft_config_init(&c, reader_varint(&r));
    if (version >= CONFIG_VERSION_FLOOR) c.floor = reader_varint(&r);
    if (version == CONFIG_VERSION_ACKS) {
        c.acks = reader_u8(&r);
        c.acks_least = reader_u8(&r);
    }
    uint64_t count = reader_varint(&r);
    bool known = version == CONFIG_VERSION || (version == CONFIG_VERSION_FLOOR && c.floor != 0) ||
                 (version == CONFIG_VERSION_ACKS && c.acks != RAFT_ACKS_MAJORITY);
    if (r.failed || !known || count > RAFT_MEMBERS_MAX) return false;
    c.count = (uint16_t)count;
    for (unsigned i = 0; i < c.count; i++) {
        c.members[i].replica_id = reader_varint(&r);
        c.members[i].store = reader_varint(&r);
        c.members[i].roles = reader_u8(&r);
    }
    if (!reader_done(&r) || raft_config_check(&c, NULL) != ST_OK) return false;
    raft_config_copy(out, &c);
    return true;
}

const struct raft_config *raft_config_now(const struct raft *r) { return r->configs[r->config_count - 1].config; }

bool raft_is_voter(const struct raft *r) { return raft_config_votes(raft_config_now(r), r->id); }

bool raft_sole_voter(const struct raft *r)
{
    const struct raft_config *c = raft_config_now(r);
    for (unsigned i = 0; i < c->count; i++)
        if (c->members[i].replica_id != r->id && (c->members[i].roles & (RAFT_VOTER | RAFT_VOTER_OUT)) != 0)
            return false;
    return raft_is_voter(r);
}

void raft_config_push(struct raft *r, uint64_t index, uint64_t term, const struct raft_config *c)
{
    ASSERT(r->config_count == 0 || index > r->configs[r->config_count - 1].index);
    r->configs = mem_realloc(r->configs, (r->config_count + 1) * sizeof *r->configs);
    r->configs[r->config_count++] = (struct raft_config_at){index, term, raft_config_keep(c)};
    raft_peers_sync(r);
}

void raft_config_truncate(struct raft *r, uint64_t from)
{
    uint32_t before = r->config_count;
    while (r->config_count > 1 && r->configs[r->config_count - 1].index >= from)
        mem_free(r->configs[--r->config_count].config);
    if (r->config_count != before) raft_peers_sync(r);
}

void raft_config_prune(struct raft *r)
{
    uint32_t drop = 0;
    while (drop + 1 < r->config_count && r->configs[drop + 1].index <= r->commit) mem_free(r->configs[drop++].config);
    if (drop == 0) return;
    memmove(r->configs, r->configs + drop, (r->config_count - drop) * sizeof *r->configs);
    r->config_count -= drop;
    r->configs = mem_realloc(r->configs, r->config_count * sizeof *r->configs);
}

void raft_config_forget(struct raft *r)
{
    while (r->config_count > 0) mem_free(r->configs[--r->config_count].config);
}

/* Makes peers[] the members of the config in force; those that stay keep what is known of them. */
void raft_peers_sync(struct raft *r)
{
    const struct raft_config *c = raft_config_now(r);
    struct raft_peer *old = r->peers;
    uint32_t old_count = r->peer_count, j = 0;
    r->peers = mem_alloc(c->count * sizeof *r->peers);
    r->peer_count = c->count;
    for (unsigned i = 0; i < c->count; i++) {
        const struct raft_member *m = &c->members[i];
        while (j < old_count && old[j].id < m->replica_id) mem_free(old[j++].inflights);
        if (j < old_count && old[j].id == m->replica_id) {
            r->peers[i] = old[j++];
        } else {
            r->peers[i] = (struct raft_peer){.id = m->replica_id,
                                             .next = r->log.last_index + 1,
                                             .timer_ns = NEVER,
                                             .notice_ns = NEVER,
                                             .backoff_ns = r->limits->resend_ns,
                                             .last_active_ns = r->now_ns};
        }
        r->peers[i].store = m->store;
        r->peers[i].roles = m->roles;
    }
    while (j < old_count) mem_free(old[j++].inflights);
    mem_free(old);
}
