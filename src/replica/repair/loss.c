/* loss.c - see loss.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A session tracks the span of uncommitted timestamps that it has seen, and the last loss that it was checked against.
 * Its requests name the last term in the router's catalog, and a replica in a later term refuses them. A session
 * therefore reads nothing from a new leader before the loss has been checked. */
#include "replica/repair/loss.h"

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "replica/host/host_internal.h"

#define ASK_AGAIN_NS NS_PER_S

/* The last timestamp in an entry of its log. */
static hlc_t end_of(const struct replica *r, uint64_t index)
{
    const struct entry *e = r->applied != index ? raft_entry_peek(r->raft, index) : NULL;
    if (e == NULL)
        return r->applied_ts; /* or some entries before it: few are in a log, and neither in the rows nor in memory */
    if (e->kind != ENTRY_OPS) return e->ts;
    struct reader in = reader_of(entry_data(e));
    hlc_t ts = e->ts;
    struct op op;
    for (uint64_t n = reader_varint(&in); n > 0 && op_decode(reader_lp(&in), &op); n--) ts += op_timestamps(&op);
    return MAX(ts - 1, e->ts);
}

/* A leader's first entry names it; once that is applied the applied row says so. So this is known however often the node was started anew,
 * and whoever it has voted for since. */
void loss_loaded(struct replica *r, const struct entry *e)
{
    struct bytes data = entry_data(e);
    if (e->kind == ENTRY_NOOP && data.n == 8 && get_u64(data.p) == r->replica_id)
        r->loss.led_last = MAX(r->loss.led_last, e->term);
}

bool loss_keeps_led(const struct replica *r)
{
    struct raft_view view;
    if (r->raft == NULL || r->loss.led_last == 0) return false;
    raft_view(r->raft, &view);
    return view.config->acks == RAFT_ACKS_LEADER;
}

void loss_opened(struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    r->loss.log_end = view.last_index;
    r->loss.log_end_term = raft_term_at(r->raft, view.last_index);
    r->promised_at_most = true;
    if (r->loss.led_last != r->loss.log_end_term) return;
    r->loss.promised = r->loss.log_end; /* at most that much was */
    r->loss.promised_ts = end_of(r, r->loss.log_end);
    r->loss.promised_term = r->loss.log_end_term;
    if (!view.suspect) r->loss.open_term = r->loss.log_end_term; /* else its log may have been longer */
}

/* ---- the new leader ---- */

/* Who goes on alone writes a configuration in a term of its own, in which nobody leads: a leader's term begins with a NOOP. */
static bool had_no_leader(const struct replica *r, uint64_t index)
{
    const struct entry *e = raft_entry_peek(r->raft, index);
    uint64_t term_before = raft_term_at(r->raft, index - 1);
    return e != NULL && e->kind == ENTRY_CONF && term_before != 0 && term_before != e->term;
}

void loss_term_begins(struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    loss_forget(r);
    if (view.config->acks != RAFT_ACKS_LEADER) return;
    uint64_t index = view.last_index;
    while (index > 0 && (raft_term_at(r->raft, index) == view.term || had_no_leader(r, index))) index--;
    struct catalog_term t = {.partition_id = r->partition_id,
                             .term = view.term,
                             .previous_index = index,
                             .previous_term = raft_term_at(r->raft, index),
                             .previous_ts = end_of(r, index),
                             .floor = raft_hlc_floor(r->raft),
                             .at_ms = env_wall_ms(r->host->env)};
    /* A leader acknowledges nothing before its first entry is committed. A split's entry 1 stands for the rows, and has no leader. */
    if (index == 0 || (index == 1 && r->born)) t.succession = SUCCESSION_FIRST;
    else if (view.by_transfer || r->loss.open_term == t.previous_term) t.succession = SUCCESSION_WHOLE;
    r->loss.began = mem_copy(&t, sizeof t);
}

void loss_forget(struct replica *r)
{
    mem_free(r->loss.began);
    r->loss.began = NULL;
}

bool loss_register_step(struct replica *r, const struct catalog *c, struct buf *out_ask)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    if (r->loss.began == NULL && view.config->acks != RAFT_ACKS_LEADER) return false;
    if (catalog_registered_term(c, r->partition_id) >= view.term) return false;
    uint64_t now = host_now(r->host);
    if (r->led_term != view.term || r->applied_term != view.term || now < r->ask_catalog_ns) return true;
    r->ask_catalog_ns = now + ASK_AGAIN_NS;
    const struct catalog_term altered = {.partition_id = r->partition_id,
                                         .term = view.term,
                                         .succession = SUCCESSION_FIRST}; /* it became asynchronous in this term */
    catalog_op_term(out_ask, r->loss.began != NULL ? r->loss.began : &altered);
    return true;
}

bool loss_unknown_to_gate(const struct replica *r, const struct consistency *c)
{
    struct raft_view view;
    if (c->term_below == 0 || MUTATION("loss_unknown_to_gate")) return false;
    raft_view(r->raft, &view);
    if (r->loss.began == NULL && view.config->acks != RAFT_ACKS_LEADER) return false;
    if (view.role != RAFT_LEADER) return r->applied_term >= c->term_below;
    bool whole = r->loss.began != NULL && r->loss.began->term == view.term &&
                 r->loss.began->succession == SUCCESSION_WHOLE;
    return (whole ? r->loss.began->previous_term : view.term) >= c->term_below;
}

/* ---- the former leader ---- */

static void end_term(struct replica *r)
{
    struct host *h = r->host;
    struct catalog_term_end e = {.partition_id = r->partition_id,
                                 .term = r->loss.open_term,
                                 .acknowledged = r->loss.promised_term == r->loss.open_term ? r->loss.promised : 0,
                                 .state = r->promised_at_most ? LOSS_ABOUT : LOSS_EXACT};
    r->loss.open_term = 0;
    if (e.term != 0 && h->options.term_ended != NULL) h->options.term_ended(h->options.ctx, &e);
}

/* To its own log and metrics. until: the last timestamp of what was lost; 0: not known. */
static void tell_lost(struct replica *r, uint64_t term, uint64_t from, uint64_t to, bool exact, hlc_t until)
{
    if (to < from || MUTATION("loss_not_told")) return;
    hlc_t after = end_of(r, from - 1);
    if (after >= until) after = until = 0; /* the rows are newer already, by a snapshot */
    if (MUTATION("loss_of_another_time")) after = until;
    diag(DIAG_ERROR,
         "replica.lost partition=%llu replica=%llu term=%llu from=%llu to=%llu exact=%d after=%llu until=%llu",
         (unsigned long long)r->partition_id, (unsigned long long)r->replica_id, (unsigned long long)term,
         (unsigned long long)from, (unsigned long long)to, exact, (unsigned long long)after, (unsigned long long)until);
    r->host->stats.lost_entries += to - from + 1;
}

/* Its configuration may have gone with a damaged engine (host_repair.c). */
static bool may_have_promised(const struct replica *r, const struct raft_config *c)
{
    return c->count != 0 ? c->acks == RAFT_ACKS_LEADER : r->fenced && r->stop->answers_ahead;
}

void loss_log_changes(struct replica *r, uint64_t from, uint64_t last_term)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    bool async = may_have_promised(r, view.config);
    if (async && last_term > r->loss.open_term) end_term(r);
    if (r->led_term != 0) r->loss.open_term = r->led_term;
    else if (last_term > r->loss.open_term) r->loss.open_term = 0;
    if (r->loss.log_end < from || !async) return;
    bool promised = r->loss.promised_term ==
                    r->loss.log_end_term; /* else another led, and this is what he may have promised */
    tell_lost(r, r->loss.log_end_term, from, promised ? r->loss.promised : r->loss.log_end,
              promised && !r->promised_at_most, promised ? r->loss.promised_ts : 0);
    r->loss.promised = MIN(r->loss.promised, from - 1);
}

void loss_log_discarded(struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    if (!may_have_promised(r, view.config)) return;
    if (view.role != RAFT_LEADER && !r->host->closing) end_term(r);
    /* Also if entries of a later term follow them: it may have been elected again, and have committed nothing. */
    tell_lost(r, r->loss.promised_term, view.commit + 1, r->loss.promised, false, r->loss.promised_ts);
    r->loss.promised = MIN(r->loss.promised, view.commit);
}

const char *loss_check(const struct replica *r)
{
    if (r->led_term == 0) return r->loss.began != NULL ? "loss 1: a follower would register a term" : NULL;
    return r->loss.led_last != r->led_term ? "loss 2: the applied row would not say that it leads" : NULL;
}
