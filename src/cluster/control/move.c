/* move.c - how far a copy of a partition is on its way.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/control/move.h"

const char *move_step_name(enum move_step s)
{
    static const char *const names[] = {"in place", "waits", "copies", "catches up", "switches", "leaves", "frees"};
    ASSERT((unsigned)s < ARRAY_COUNT(names));
    return names[s];
}

enum move_step move_step(const struct catalog_replica *m, const struct raft_config *now, bool copying)
{
    const struct raft_member *in = raft_config_find(now, m->replica_id);
    if (m->roles == 0) return in != NULL ? MOVE_LEAVES : MOVE_FREES;
    if (copying) return MOVE_COPIES; /* also to one in place that has fallen far behind */
    if (in == NULL) return MOVE_WAITS;
    if (m->roles == RAFT_LEARNER) return in->roles == RAFT_LEARNER ? MOVE_IN_PLACE : MOVE_SWITCHES;
    if (in->roles == RAFT_LEARNER) return MOVE_CATCHES_UP;
    bool voted_before = (in->roles & RAFT_VOTER_OUT) != 0 || !raft_config_joint(now);
    return (in->roles & RAFT_VOTER) != 0 && voted_before ? MOVE_IN_PLACE : MOVE_SWITCHES;
}

bool move_comes(const struct catalog_partition *p, const struct raft_config *now)
{
    for (size_t i = 0; i < p->count; i++) {
        enum move_step s = move_step(&p->replicas[i], now, false);
        if (s == MOVE_WAITS || s == MOVE_CATCHES_UP) return true;
    }
    return false;
}

enum status move_may_cancel(const struct catalog_partition *p, const struct raft_config *now, struct error *err)
{
    if (raft_config_joint(now))
        return error_set(err, ST_DENIED,
                         "partition %llu is changing its voters this very moment: it will be done at once",
                         (unsigned long long)p->id);
    if (move_comes(p, now)) return ST_OK;
    for (size_t i = 0; i < p->count; i++)
        if (p->replicas[i].roles == 0)
            return error_set(err, ST_DENIED, "the new replica of partition %llu has already replaced the old one",
                             (unsigned long long)p->id);
    return error_set(err, ST_NOT_FOUND, "no replica of partition %llu is being moved", (unsigned long long)p->id);
}

bool moves_held(const struct catalog *c) { return strcmp(catalog_setting(c, MOVES_HELD), "yes") == 0; }

/* The others are learners then, like replicas that are being moved here; but until they vote again writes are on too few disks. */
static bool is_short_after_takeover(const struct catalog *c, const struct catalog_partition *p,
                                    const struct raft_config *now)
{
    const struct catalog_table *t = catalog_table_of_rows(c, p->table);
    unsigned voters = 0;
    for (size_t i = 0; i < now->count; i++) voters += now->members[i].roles != RAFT_LEARNER;
    return p->takeover.epoch != 0 && t != NULL && voters < t->is.replicas;
}

bool move_is_paused(const struct catalog *c, const struct catalog_partition *p, const struct raft_config *now)
{
    return (p->held || moves_held(c)) && move_comes(p, now) && !is_short_after_takeover(c, p, now);
}

static uint64_t rate_setting(const struct catalog *c, const char *name)
{
    uint64_t n;
    return bytes_to_u64(bytes_str(catalog_setting(c, name)), &n) ? n : 0;
}

uint64_t move_rate(const struct catalog *c) { return rate_setting(c, MOVE_RATE); }
uint64_t move_min_rate(const struct catalog *c) { return rate_setting(c, MOVE_MIN_RATE); }
