/* multi_set.c - see multi_set.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * When a replica is replaced, the old one may be alive behind a network failure. Each set therefore has a generation,
 * the catalog epoch of its last replacement, and every answer carries the generation that its node has on disk. A
 * coordinator ignores answers from a later generation than its own, and the replacement is filled only from answers of
 * the new one. So the remaining replicas stop counting with the old one before they count with the new one. */
#include "router/multi/multi_set.h"

#include "model/result.h"

struct multi_set multi_set_nth(struct gate *g, const struct catalog_table *t, unsigned number)
{
    ASSERT(t->is.by.kind == EVERYWHERE);
    ASSERT(number < sets_count(t->is.by));
    return (struct multi_set){
        gate_epoch(g), t->id, t->rows, t->is.by, number, sets_replicas(t->is.by), definition_agrees(&t->is)};
}

struct multi_set multi_set_of_key(struct gate *g, const struct catalog_table *t, struct bytes key)
{
    return multi_set_nth(g, t, sets_of_slot(t->is.by, key_slot(key)));
}

bool multi_set_is_current(struct gate *g, const struct multi_set *s)
{
    const struct catalog_table *t = gate_table(g, s->table);
    return t != NULL && t->rows == s->rows;
}

const struct gate_partition *multi_set_partition(struct gate *g, const struct multi_set *s, unsigned replica)
{
    const struct point at = sets_point(s->by, s->number, replica);
    return multi_set_is_current(g, s) ? gate_partition_of(g, s->table, &at) : NULL;
}

bool multi_set_joins(struct gate *g, const struct multi_set *s, unsigned replica)
{
    const struct gate_partition *p = multi_set_partition(g, s, replica);
    return p != NULL && p->joins;
}

bool multi_set_has_stranded(struct gate *g, const struct multi_set *s)
{
    for (unsigned i = 0; i < s->replicas; i++) {
        const struct gate_partition *p = multi_set_partition(g, s, i);
        if (p != NULL && p->stranded) return true;
    }
    return false;
}

bool multi_set_is_here(struct gate *g, const struct multi_set *s, unsigned replica)
{
    const struct gate_partition *p = multi_set_partition(g, s, replica);
    return p != NULL && p->leader_node == gate_self(g);
}

void multi_set_members(struct gate *g, const struct multi_set *s, struct quorum_members *out)
{
    unsigned joining = 0;
    *out = (struct quorum_members){.count = s->replicas, .stranded = multi_set_has_stranded(g, s)};
    for (unsigned i = 0; i < out->count; i++) {
        const struct gate_partition *p = multi_set_partition(g, s, i);
        out->member[i].region = p != NULL && p->replica_count != 0 ? gate_region(g, p->replica_nodes[0]) : 0;
        out->member[i].joins = p != NULL && p->joins;
        joining += out->member[i].joins;
    }
    /* If all were lost there is nothing to wait for. */
    for (unsigned i = 0; i < out->count && joining == out->count; i++) out->member[i].joins = false;
}

struct request multi_set_request(const struct multi_set *s, unsigned replica, enum request_kind kind, uint16_t opcode,
                                 void (*done)(struct request *r))
{
    return (struct request){.kind = (uint8_t)kind,
                            .table = s->table,
                            .of_rows = s->rows,
                            .epoch = s->epoch,
                            .at = sets_point(s->by, s->number, replica),
                            .opcode = opcode,
                            .op_flags = OP_PLACED | (kind == REQUEST_READ ? OP_READ : 0),
                            .timeout_ns = MULTI_ATTEMPT_NS,
                            .done = done};
}

void multi_set_frees_space(struct request *r)
{
    if (r->kind == REQUEST_WRITE) r->op_flags |= OP_FREES_SPACE;
}

bool multi_set_handed_over(const struct request *r) { return r->status == ST_MOVED; }

bool multi_next_here(struct gate *g, bool (*wanted)(const struct table_definition *d), struct multi_cursor *at)
{
    const struct multi_cursor last = *at;
    const struct catalog_table *t;
    for (size_t i = 0; (t = gate_each_table(g, PROJECT_DEFAULT, &i)) != NULL;) {
        if (t->id < last.set.table || !wanted(&t->is)) continue;
        unsigned replicas = sets_replicas(t->is.by);
        unsigned place = t->rows == last.set.rows ? last.set.number * replicas + last.replica + 1 : 0;
        for (; place < sets_places(t->is.by); place++) {
            *at = (struct multi_cursor){multi_set_nth(g, t, place / replicas), place % replicas};
            if (multi_set_is_here(g, &at->set, at->replica)) return true;
        }
    }
    *at = (struct multi_cursor){0};
    return false;
}

bool multi_fills(struct gate *g, const struct multi_cursor *at, const struct request *r)
{
    const struct gate_partition *p = multi_set_partition(g, &at->set, at->replica);
    return r->status == ST_OK && p != NULL && gate_answer_counts(g, r) && r->consistency.generation >= p->began;
}

void multi_submit_filled(struct gate *g, const struct multi_cursor *at, uint64_t epoch, struct request *r,
                         void (*done)(struct request *r))
{
    const struct gate_partition *p = multi_set_partition(g, &at->set, at->replica);
    ASSERT(p != NULL);
    *r = (struct request){.kind = REQUEST_WRITE, .table = TABLE_CATALOG, .opcode = CATALOG_SETTING, .done = done};
    catalog_op_filled(&r->body, p->partition_id, epoch);
    gate_submit(g, r);
}
