/* salvage.c - see salvage.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   SEALING    a write, so it comes after all that the replica has accepted. It also ends a handover that may have closed the replica
 *   MERGING    a page of keys at a time: each is read, and absorbed by the set
 *   MARKING    the replica's log notes that. Tombstones go after the release, so a node that restarts unaware of it must not merge again
 *   RELEASING  until the catalog says so
 * Seal and mark are the two highest runs of a handover: after the mark a seal is refused as stale.
 * What fails is repeated with the next tick, from the same page; after TRIES_MAX other replicas get their turn. */
#include "node/recover/salvage.h"

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog_set.h"
#include "model/kv/move/kv_handover.h"
#include "model/result.h"
#include "node/node_internal.h"
#include "router/multi/multi.h"
#include "router/multi/multi_page.h"

#define PAGE_KEYS 32u
#define TRIES_MAX 25u

enum step { SEALING, MERGING, MARKING, RELEASING };

struct salvage {
    struct shard *shard;
    struct id_queue waiting;
    struct catalog_partition partition; /* being salvaged; id 0: none */
    uint32_t table;
    uint64_t from, next; /* hash48: where this page begins, and the next */
    unsigned running, tries;
    enum step step;
    bool failed;
};

/* An op on the stranded replica. */
struct call {
    struct replica_request request;
    struct salvage *salvage;
    uint16_t opcode;
    struct buf op;
};

static void go_on(struct salvage *v);
static void on_called(struct replica_request *q, enum status st, bool maybe, struct bytes result);

static void call(struct salvage *v, uint16_t opcode, struct bytes body)
{
    struct replica *r = v->shard->opened ? shard_replica(v->shard, v->partition.id) : NULL;
    bool reads = opcode != KV_HANDOVER;
    struct call *c = mem_alloc(sizeof *c);
    *c = (struct call){.salvage = v, .opcode = opcode};
    op_encode(&(struct op){.semantics = OP_SEMANTICS,
                           .opcode = opcode,
                           .flags = OP_PLACED | (reads ? OP_READ : 0),
                           .slot = v->partition.lo.slot,
                           .body = body},
              &c->op);
    c->request = (struct replica_request){.kind = reads ? REPLICA_READ : REPLICA_WRITE,
                                          .at = v->partition.lo,
                                          .op = buf_view(&c->op),
                                          .own = true,
                                          .done = on_called};
    if (r != NULL && replica_submit(r, &c->request) == ST_OK) {
        v->running++;
        return;
    }
    v->failed = true;
    buf_deinit(&c->op);
    mem_free(c);
}

static void end_one(struct salvage *v, bool ok)
{
    v->failed = v->failed || !ok;
    if (--v->running != 0 || v->failed || !v->shard->opened) return;
    if (v->step != MERGING || v->next >= PAGE_END) v->step++;
    v->from = v->next;
    v->tries = 0;
    go_on(v);
}

static void on_absorbed(void *ctx, const struct multi_answer *a) { end_one(ctx, a->status == ST_OK); }

static bool absorb(struct salvage *v, struct bytes key, struct bytes value)
{
    struct multi *m = resp_door_multi(v->shard->resp);
    struct crdt c;
    struct error err;
    if (!crdt_read(value, &c) || multi_check(m, v->table, key, &(struct quorum){QUORUM_ALL, 0}, &err) != ST_OK)
        return false;
    v->running++;
    multi_absorb(m, v->table, key, value, on_absorbed, v);
    return true;
}

static bool take_result(struct salvage *v, const struct call *c, struct bytes result)
{
    struct reader r = reader_of(result);
    struct result first;
    struct page page;
    struct op op;
    if (!result_next(&r, &first)) return false;
    if (c->opcode == KV_HANDOVER) {
        bool marked = first.tag == 'e' && first.bytes.n >= 5 && memcmp(first.bytes.p, "STALE", 5) == 0;
        if (marked && !MUTATION("salvaged_twice")) v->step = MARKING;
        return marked || first.tag == 'a';
    }
    if (c->opcode == KV_GET)
        return first.tag == 'b' && op_decode(buf_view(&c->op), &op) && absorb(v, op.body, first.bytes);
    if (!page_open(&page, result)) return false;
    v->next = page.next;
    for (; page.row.at != PAGE_END; page_step(&page)) call(v, KV_GET, page.row.key);
    return true;
}

static void on_called(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct call *c = CONTAINER_OF(q, struct call, request);
    struct salvage *v = c->salvage;
    bool ok = st == ST_OK && v->shard->opened && take_result(v, c, result);
    buf_deinit(&c->op);
    mem_free(c);
    end_one(v, ok);
}

static bool is_stranded(const struct salvage *v)
{
    struct catalog_partition now;
    return catalog_partition(v->shard->catalog, v->partition.id, &now) && now.stranded.replica_id != 0 &&
           now.stranded.replica_id == v->partition.stranded.replica_id;
}

static void go_on(struct salvage *v)
{
    struct buf body = {0};
    v->failed = false;
    if (!is_stranded(v)) return;
    if (v->step == SEALING || v->step == MARKING) {
        kv_build_handover(&body, &(struct handover){.state = HANDOVER_NONE, .run = UINT64_MAX - (v->step == SEALING)},
                          0);
        call(v, KV_HANDOVER, buf_view(&body));
    } else if (v->step == MERGING) {
        kv_build_merge_page(&body, v->from, PAGE_END, KV_PAGE_ALL, PAGE_KEYS);
        call(v, KV_MERGE_PAGE, buf_view(&body));
    } else {
        catalog_op_release(&body, v->partition.id, v->partition.stranded.replica_id);
        shard_propose(v->shard, CATALOG_RELEASE, buf_view(&body), NS_PER_S);
    }
    buf_deinit(&body);
}

static void begin(struct salvage *v, uint64_t partition_id)
{
    const struct catalog *c = v->shard->saved;
    struct catalog_partition p;
    if (!catalog_partition(c, partition_id, &p) || store_addr_node(p.stranded.store) != gate_self(v->shard->gate))
        return;
    *v = (struct salvage){v->shard, v->waiting, p, .table = catalog_table_of_rows(c, p.table)->id};
    diag(DIAG_INFO, "replica.salvage partition=%llu replica=%llu", (unsigned long long)p.id,
         (unsigned long long)p.stranded.replica_id);
}

void salvage_tick(struct salvage *v)
{
    if (v->running != 0) return;
    if (v->partition.id != 0 && !is_stranded(v)) v->partition.id = 0;
    if (v->partition.id != 0 && v->tries++ >= TRIES_MAX && id_queue_count(&v->waiting) != 0) {
        salvage_add(v, v->partition.id);
        v->partition.id = 0;
    }
    while (v->partition.id == 0 && id_queue_count(&v->waiting) != 0) begin(v, id_queue_pop(&v->waiting));
    if (v->partition.id != 0) go_on(v);
}

void salvage_add(struct salvage *v, uint64_t partition_id) { id_queue_push(&v->waiting, partition_id); }

struct salvage *salvage_new(struct shard *s)
{
    struct salvage *v = mem_zalloc(sizeof *v);
    v->shard = s;
    return v;
}

void salvage_free(struct salvage *v)
{
    if (v == NULL) return;
    ASSERT(v->running == 0);
    id_queue_deinit(&v->waiting);
    mem_free(v);
}
