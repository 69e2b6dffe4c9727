/* replica_demand.c - counts a replica's requests as load, and says where a split would halve it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_database.h"
#include "model/kv/kv_build.h"
#include "model/kv/kv_span.h"
#include "replica/eviction.h"
#include "replica/replica_lead_internal.h"
#include "replica/reshape/cuts.h"

bool replica_is_of_database(const struct replica *r)
{
    const struct catalog *c = r->host->catalog;
    return r->by.kind == ORDERED && c != NULL && catalog_is_database(c, catalog_table_of_rows(c, r->table));
}

static bool follows_clients(const struct replica *r)
{
    const struct catalog *c = r->host->catalog;
    const struct catalog_table *t = c != NULL ? catalog_table_of_rows(c, r->table) : NULL;
    return catalog_has_sql_rows(c, t) || catalog_prefers_one_group(c, t);
}

static struct demand *demand_of(struct replica *r, uint64_t now)
{
    if (r->demand == NULL && replica_leads(r) && follows_clients(r)) {
        r->demand = mem_alloc(sizeof *r->demand);
        demand_init(r->demand, store_addr_node(r->host->self), now);
    }
    return r->demand;
}

void replica_note_run(struct replica *r)
{
    uint64_t now = host_now(r->host);
    struct demand *demand = demand_of(r, now);
    if (demand == NULL) return;
    if (demand->run_ns == 0) r->told.at_ns = 0; /* the planner must hear of it before it merges the partition */
    demand->run_ns = now;
    host_wake(r);
}

struct demand_summary replica_demand(struct replica *r)
{
    uint64_t now = host_now(r->host);
    return demand_of(r, now) != NULL ? demand_summarize(r->demand, now) : (struct demand_summary){0};
}

static void begin_count(struct replica *r, const struct op *op, uint64_t now)
{
    if (r->demand != NULL) demand_count(r->demand, now, op);
    load_pass(&r->load, now);
    if (!link_linked(&r->loaded)) list_push_back(&r->host->loaded, &r->loaded);
}

static void sample(struct replica *r, const struct op *op, uint64_t now)
{
    hot_sample(&r->host->hot, now, r->table, r->by, op);
    if (r->demand == NULL || place_ordered(r->by)) return;
    r->demand->sampled += (uint32_t)kv_commands(op);
    if (kv_spans_slots(op, r->by)) r->demand->spanning += (uint32_t)kv_commands(op);
}

void load_count_read(struct replica *r, const struct op *op, uint64_t now, uint64_t busy_ns)
{
    begin_count(r, op, now);
    background_hear_request(&r->host->background.budget);
    r->load.counts.reads++;
    r->load.counts.busy_ns += busy_ns;
    if (now > r->told.at_ns + NS_PER_S) host_wake(r); /* reads alone give it no turn in which to tell of them */
    if (r->host->eviction != NULL) eviction_note_read(r, op);
    if (hot_due(&r->host->hot)) sample(r, op, now);
}

void load_count_request(struct replica *r, const struct replica_request *q)
{
    struct op op = {0};
    bool write = q->kind == REPLICA_WRITE;
    if (q->own || (!write && q->kind != REPLICA_READ)) return;
    op_decode(q->op, &op);                /* malformed: it names no keys, and will be refused */
    if (op.flags & OP_BACKGROUND) return; /* it is no reason to split or move the partition */
    background_hear_request(&r->host->background.budget);
    begin_count(r, &op, r->asked_ns);
    if (write) {
        r->load.counts.writes += kv_commands(&op); /* pipelined ones come as one op */
        r->load.counts.write_bytes += q->op.n;
        /* A plain write of Redis's is a commit without other participants. */
        if (r->demand != NULL && !place_ordered(r->by) && (op.opcode & 0xff00) == OPCODE_KV) r->demand->commits++;
    } else {
        r->load.counts.reads += kv_commands(&op);
        if (r->host->eviction != NULL) eviction_note_read(r, &op);
    }
    if (hot_due(&r->host->hot)) sample(r, &op, r->asked_ns);
}

void replica_load(const struct replica *r, struct replica_load *out)
{
    uint64_t now = host_now(r->host);
    *out = (struct replica_load){.rates = load_rates(&r->load, now)};
    if (load_total(&out->rates) == 0) return; /* most partitions of many: the slots need not be looked at */
    if (place_ordered(r->by)) {
        out->cut = load_cut_units(&r->host->hot.units, now, r->table, &r->lo, &r->hi);
        return;
    }
    const uint32_t *slots = load_slots_peek(&r->host->hot.slots, now, r->table);
    out->cut = load_cut(slots, r->lo.slot, r->hi.slot);
    out->heaviest_count = load_heaviest(slots, r->lo.slot, r->hi.slot, out->heaviest, ARRAY_COUNT(out->heaviest));
}

bool replica_ops_span_slots(const struct replica *r)
{
    enum { SPANNING_ONE_IN = 10 };
    return r->demand != NULL && (uint64_t)r->demand->spanning * SPANNING_ONE_IN > r->demand->sampled &&
           !MUTATION("split_parts_pipelines");
}
