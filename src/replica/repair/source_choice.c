/* source_choice.c - see source_choice.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/repair/source_choice.h"

#include "base/buf_array.h"

enum rank { RANK_NONE, RANK_SILENT, RANK_VOTER, RANK_LEADER, RANK_LOCAL };

void source_choice_deinit(struct source_choice *c)
{
    buf_deinit(&c->asked);
    buf_deinit(&c->declined);
    *c = (struct source_choice){0};
}

static bool has(const struct buf *ids, uint64_t id)
{
    for (size_t i = 0; i < BUF_COUNT(*ids, uint64_t); i++)
        if (BUF_ITEMS(*ids, uint64_t)[i] == id) return true;
    return false;
}

void source_choice_declined(struct source_choice *c, uint64_t replica_id)
{
    if (!has(&c->declined, replica_id)) buf_put(&c->declined, &replica_id, sizeof replica_id);
}

static bool choose(struct source_choice *c, const struct raft_config *config, store_addr_t self,
                   struct snapshot_peer leader, uint64_t silent, struct snapshot_peer *out)
{
    enum rank best = RANK_NONE;
    for (size_t i = 0; i <= config->count; i++) { /* the leader may be newer than the configuration */
        struct raft_member m = i < config->count ? config->members[i]
                                                 : (struct raft_member){leader.replica_id, leader.store, RAFT_VOTER};
        if (m.replica_id == 0 || !snapshot_may_serve(&m, self) || has(&c->asked, m.replica_id)) continue;
        enum rank rank = m.replica_id == silent                              ? RANK_SILENT
                         : store_addr_node(m.store) == store_addr_node(self) ? RANK_LOCAL
                         : m.replica_id == leader.replica_id                 ? RANK_LEADER
                                                                             : RANK_VOTER;
        if (rank <= best) continue;
        best = rank;
        *out = (struct snapshot_peer){m.replica_id, m.store};
    }
    if (best == RANK_NONE) return false;
    ASSERT(out->store != self);
    ASSERT(!has(&c->asked, out->replica_id)); /* so a round ends */
    buf_put(&c->asked, &out->replica_id, sizeof out->replica_id);
    return true;
}

bool source_choice_next(struct source_choice *c, const struct raft_config *config, store_addr_t self,
                        struct snapshot_peer leader, uint64_t silent, struct snapshot_peer *out)
{
    if (choose(c, config, self, leader, silent, out)) return true;
    if (has(&c->declined, leader.replica_id)) return false;
    source_choice_deinit(c);
    return choose(c, config, self, leader, silent, out);
}
