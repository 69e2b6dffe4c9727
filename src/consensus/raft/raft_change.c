/* raft_change.c - members come and go by joint consensus (dissertation, 4.3).
 * SPDX-License-Identifier: Apache-2.0
 *
 *   C_old --raft_change--> C_old,new (joint: majorities of both) --committed--> C_new --committed--> done
 * A change that leaves the voters as they are needs no joint phase. */
#include "consensus/raft/raft_internal.h"

#include <inttypes.h>

/* Reads may have been served up to a limit that only the old voters acknowledged. A joint configuration is in the log
 * of every leader that the new voters can elect; so its timestamp carries those times over to them. Likewise to a voter that
 * comes into sync, and may take over. */
static hlc_t config_ts(const struct raft *r, const struct raft_config *c)
{
    bool carries = raft_config_joint(c);
    for (unsigned i = 0; i < c->count; i++)
        carries |= raft_roles_in_sync(c, c->members[i].roles) &&
                   !raft_config_in_sync(raft_config_now(r), c->members[i].replica_id);
    return carries ? raft_past_used(r) : r->log.last_ts;
}

static void append_config(struct raft *r, const struct raft_config *wanted)
{
    struct buf b = {0};
    struct raft_config c;
    raft_config_copy(&c, wanted);
    c.floor = raft_config_now(r)->floor; /* for good */
    ASSERT(raft_config_check(&c, NULL) == ST_OK);
    raft_config_encode(&c, &b);
    struct entry *e = raft_leader_append(r, ENTRY_CONF, config_ts(r, &c), buf_view(&b));
    buf_deinit(&b);
    raft_config_push(r, e->index, e->term, &c); /* in force at once */
}

static bool same_voters(const struct raft_config *a, const struct raft_config *b)
{
    for (unsigned i = 0; i < a->count; i++) {
        const struct raft_member *m = raft_config_find(b, a->members[i].replica_id);
        if ((a->members[i].roles & RAFT_VOTER) && (m == NULL || !(m->roles & RAFT_VOTER))) return false;
    }
    return true;
}

/* The union of both member sets, by rising id: voters of `from` are outgoing, roles of `to` are incoming. */
static bool make_joint(const struct raft_config *from, const struct raft_config *to, struct raft_config *out)
{
    *out = (struct raft_config){.epoch = to->epoch, .acks = to->acks, .acks_least = to->acks_least};
    unsigned i = 0, j = 0;
    while (i < from->count || j < to->count) {
        const struct raft_member *f = i < from->count ? &from->members[i] : NULL;
        const struct raft_member *t = j < to->count ? &to->members[j] : NULL;
        if (f != NULL && t != NULL && f->replica_id != t->replica_id) {
            if (f->replica_id < t->replica_id) t = NULL;
            else f = NULL;
        }
        if (f != NULL) i++;
        if (t != NULL) j++;
        uint8_t roles = (uint8_t)((t != NULL ? t->roles : 0) |
                                  (f != NULL && (f->roles & RAFT_VOTER) ? RAFT_VOTER_OUT : 0));
        if (roles == 0) continue; /* a learner that leaves */
        if (out->count == RAFT_MEMBERS_MAX) return false;
        out->members[out->count] = t != NULL ? *t : *f;
        out->members[out->count++].roles = roles;
    }
    return true;
}

static enum status target_check(const struct raft *r, const struct raft_config *target, struct error *err)
{
    enum status st = raft_config_check(target, err);
    if (st != ST_OK) return st;
    for (unsigned i = 0; i < target->count; i++) {
        const struct raft_member *m = &target->members[i];
        const struct raft_member *old = raft_config_find(raft_config_now(r), m->replica_id);
        if (m->roles & RAFT_VOTER_OUT)
            return error_set(err, ST_INVALID, "replica %" PRIu64 ": outgoing voters are the raft's own affair",
                             m->replica_id);
        if (old != NULL && old->store != m->store)
            return error_set(err, ST_INVALID, "replica %" PRIu64 " can't move to another store", m->replica_id);
    }
    return ST_OK;
}

enum status raft_change(struct raft *r, uint64_t now_ns, const struct raft_config *target, struct error *err)
{
    ASSERT(r->started && now_ns >= r->now_ns);
    r->now_ns = now_ns;
    if (r->role != RAFT_LEADER) return error_set(err, ST_NOT_LEADER, "not the leader");
    enum status st = target_check(r, target, err);
    if (st != ST_OK) return st;
    const struct raft_config_at *now = &r->configs[r->config_count - 1];
    /* The rule that Raft's single-server changes lacked (raft-dev, July 2015). */
    if (r->commit < r->own_first && !MUTATION("config_before_own_term"))
        return error_set(err, ST_BUSY, "no entry of this term is committed yet");
    if (r->transfer_to != 0 || !raft_is_voter(r)) return error_set(err, ST_BUSY, "a transfer is under way");
    if ((now->index > r->commit || raft_config_joint(now->config)) && !MUTATION("config_before_own_term"))
        return error_set(err, ST_BUSY, "a change of members is under way");
    if (same_voters(now->config, target) && same_voters(target, now->config)) {
        append_config(r, target);
    } else {
        struct raft_config joint;
        if (!make_joint(now->config, target, &joint))
            return error_set(err, ST_INVALID, "old and new members together are more than %d", RAFT_MEMBERS_MAX);
        append_config(r, &joint);
    }
    raft_commit_advance(r);
    raft_check(r);
    return ST_OK;
}

enum status raft_change_acks(struct raft *r, uint64_t now_ns, const struct raft_config *target)
{
    ASSERT(r->started && now_ns >= r->now_ns && target->count == r->peer_count);
    for (unsigned i = 0; i < target->count; i++) {
        ASSERT(target->members[i].replica_id == r->peers[i].id);
        ASSERT(((target->members[i].roles ^ r->peers[i].roles) & ~RAFT_BEHIND) == 0);
    }
    r->now_ns = now_ns;
    if (r->role != RAFT_LEADER) return ST_NOT_LEADER;
    if (r->transfer_to != 0) return ST_BUSY;
    append_config(r, target);
    raft_reads_check(r);
    raft_commit_advance(r);
    raft_check(r);
    return ST_OK;
}

static void leave_joint(struct raft *r)
{
    struct raft_config c;
    uint16_t n = 0;
    raft_config_copy(&c, raft_config_now(r));
    for (unsigned i = 0; i < c.count; i++) {
        struct raft_member m = c.members[i];
        m.roles &= (uint8_t)~RAFT_VOTER_OUT;
        if (m.roles != 0) c.members[n++] = m;
    }
    c.count = n;
    append_config(r, &c);
    raft_event(r, "joint_left");
    raft_commit_advance(r);
}

void raft_change_committed(struct raft *r)
{
    const struct raft_config_at *now = &r->configs[r->config_count - 1];
    if (r->role != RAFT_LEADER || r->commit < r->own_first || now->index > r->commit) return;
    if (raft_config_joint(now->config)) leave_joint(r);
    else if (!raft_is_voter(r) && r->transfer_to == 0) raft_transfer_away(r);
}

/* Without being leader, in a term that no leader has: appends a configuration whose only voter it is. It elects itself at the next tick. */
static void go_on_alone(struct raft *r, const struct raft_config *alone, const char *why)
{
    struct buf b = {0};
    raft_config_encode(alone, &b);
    struct entry *e = entry_new(ENTRY_CONF, r->log.last_index + 1, r->term, r->log.last_ts, buf_view(&b));
    raft_log_append(&r->log, e);
    raft_config_push(r, e->index, e->term, alone);
    entry_unref(e);
    buf_deinit(&b);
    ASSERT(raft_sole_voter(r));
    r->election_ns = r->now_ns;
    raft_event(r, why);
    raft_check(r);
}

/* ---- when a voter that has everything is left without a majority ---- */

/* Of a joint configuration only the incoming voters count: they can leave it without the outgoing ones. */
static bool is_one_of_two(const struct raft_config *c, uint64_t id)
{
    const struct raft_member *self = raft_config_find(c, id);
    unsigned voters = 0;
    for (unsigned i = 0; i < c->count; i++) voters += (c->members[i].roles & RAFT_VOTER) != 0;
    return self != NULL && (self->roles & RAFT_VOTER) != 0 && voters <= 2;
}

enum raft_claim raft_claim(struct raft *r, uint64_t now_ns)
{
    bool pair = true, in_sync = true;
    ASSERT(r->started && now_ns >= r->now_ns);
    r->now_ns = now_ns;
    if (r->role == RAFT_LEADER || r->leader != 0 || r->suspect || !raft_vote_able(r) || raft_sole_voter(r))
        return RAFT_CLAIM_NONE;
    if (raft_vote_silent(r) || raft_vote_bound(r, r->id)) return RAFT_CLAIM_NONE;
    for (uint32_t i = 0; i < r->config_count; i++) { /* any of them may be the one that others act on */
        pair = pair && is_one_of_two(r->configs[i].config, r->id);
        in_sync = in_sync && raft_config_in_sync(r->configs[i].config, r->id);
    }
    return pair ? RAFT_CLAIM_PAIR : in_sync ? RAFT_CLAIM_IN_SYNC : RAFT_CLAIM_NONE;
}

void raft_set_barred(struct raft *r, uint64_t now_ns, bool barred)
{
    ASSERT(r->started && now_ns >= r->now_ns);
    r->now_ns = now_ns;
    r->barred = barred;
    if (barred && r->role != RAFT_FOLLOWER) raft_become_follower(r, r->term, 0, 0);
    raft_check(r);
}

void raft_take_over(struct raft *r, uint64_t now_ns, uint64_t epoch)
{
    struct raft_config alone;
    enum raft_claim claim = raft_claim(r, now_ns);
    raft_config_copy(&alone, raft_config_now(r));
    ASSERT(claim != RAFT_CLAIM_NONE && epoch > alone.epoch);
    alone.epoch = epoch;
    for (unsigned i = 0; i < alone.count; i++)
        alone.members[i].roles = alone.members[i].replica_id == r->id ? RAFT_VOTER : RAFT_LEARNER;
    raft_become_follower(r, (r->term / RAFT_ERA_TERMS + 1) * RAFT_ERA_TERMS, 0, 0);
    go_on_alone(r, &alone, "took_over");
}

/* ---- when a majority is lost for good ---- */

#define RECOVERY_TERMS (UINT64_C(1) << 20) /* elections that the others can't have had without this replica */

bool raft_given_up(const struct raft *r, uint64_t replica_id)
{
    /* Not who went on alone, although he may have been removed since: as our leader he has to say that this is committed, and hands
     * over to us. */
    bool leads = replica_id == r->leader || replica_id == r->promise.leader;
    if (leads && !MUTATION("handover_unheard")) return false;
    const struct raft_config *c = raft_config_now(r);
    return replica_id < c->floor && raft_config_find(c, replica_id) == NULL && !MUTATION("given_up_heard");
}

enum status raft_recover(struct raft *r, uint64_t now_ns, uint64_t epoch, uint64_t floor, uint64_t term_min,
                         struct bytes ops, struct error *err)
{
    ASSERT(r->started && now_ns >= r->now_ns && floor > r->id);
    r->now_ns = now_ns;
    bool heard = r->leader_heard_ns != 0 && now_ns < r->leader_heard_ns + raft_election_timeout(r);
    if (r->role == RAFT_LEADER || (r->leader != 0 && (heard || raft_vote_bound(r, r->id))))
        return error_set(err, ST_BUSY, "replica %" PRIu64 " leads: no majority is lost",
                         r->role == RAFT_LEADER ? r->id : r->leader);
    const struct raft_config *now = raft_config_now(r);
    struct raft_config alone = {.epoch = epoch,
                                .floor = floor,
                                .acks = now->acks, /* fewer copies do not make promises smaller */
                                .acks_least = now->acks_least,
                                .count = 1,
                                .members = {{r->id, r->store, RAFT_VOTER}}};
    raft_become_follower(r, MAX(r->term, term_min) + RECOVERY_TERMS, 0, 0);
    r->suspect_cleared = r->suspect_cleared || r->suspect;
    r->suspect = r->damaged = r->unfit = r->barred = false;
    /* It may not have been among those that the lost leader relied on: all that its store knows of counts. */
    r->past = (struct raft_past){.bound = MAX(r->past.bound, liveness_vote_bound(r->liveness)), .term = r->term};
    r->promise = (struct raft_promise){0}; /* it was to one of those given up */
    /* First: if a crash leaves only this of the two, nobody goes on alone without it. */
    if (ops.n != 0) {
        struct entry *first = entry_new(ENTRY_OPS, r->log.last_index + 1, r->term, raft_hlc_floor(r) + 1, ops);
        raft_log_append(&r->log, first);
        entry_unref(first);
    }
    go_on_alone(r, &alone, "recovered");
    return ST_OK;
}
