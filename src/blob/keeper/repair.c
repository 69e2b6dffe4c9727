/* repair.c - brings each chunk's fragments to where placement.h wants them: repair, rebalancing, drain and decommission.
 * SPDX-License-Identifier: Apache-2.0
 *
 * One step changes one slot: name the new fragment in the row as pending; store it; make it the slot's holder; drop the old
 * one. Each change of the row is made only if the row is as it was, so a step that is cut short or overtaken leaves at most
 * a fragment that no row names. */
#include <inttypes.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "blob/chunk/calls.h"
#include "blob/chunk/chunk.h"
#include "blob/keeper/keeper_internal.h"
#include "cluster/control/move.h"

#define REPAIR_BYTES_PER_S ((uint64_t)100 << 20) /* for each node, unless `cairn moves rate` says less */

struct patient {
    struct chunk_id id;
    struct chunk_row row;
    enum fragment_health health[LAYOUT_SLOTS_MAX];
};

/* ---- asking the holders ---- */

static void probe_node(struct blob_service *s, uint64_t node, struct patient *patients, size_t count)
{
    struct buf ids = {0};
    struct fragment_call call = {0};
    for (const struct patient *p = patients; p < patients + count; p++)
        for (size_t slot = 0; slot < layout_slots(p->row.layout); slot++)
            if (p->row.holders[slot].node == node) buf_put_u64(&ids, p->row.holders[slot].fragment);
    if (ids.n != 0) fragment_call_probe(s, &call, node, buf_view(&ids));
    if (fragment_calls_wait(&call, 1) != NULL && call.status == ST_OK && call.reply.n == ids.n / 8) {
        const uint8_t *good = call.reply.p;
        for (struct patient *p = patients; p < patients + count; p++)
            for (size_t slot = 0; slot < layout_slots(p->row.layout); slot++)
                if (p->row.holders[slot].node == node) p->health[slot] = *good++ != 0 ? FRAGMENT_GOOD : FRAGMENT_BAD;
    }
    fragment_call_end(&call);
    buf_deinit(&ids);
}

static void probe(struct blob_service *s, struct patient *patients, size_t count)
{
    struct members members;
    service_members(s, &members);
    for (const struct member *m = members.nodes; m < members.nodes + members.count; m++)
        if (service_distance(s, m->id) < DISTANCE_SHUNNED) probe_node(s, m->id, patients, count);
    mem_free(members.nodes);
}

/* ---- one step ---- */

struct row_change {
    uint8_t key[CHUNK_KEY_BYTES];
    struct buf before, after;
};

static enum status change_row_body(struct blob_client *c, void *ctx)
{
    struct row_change *change = ctx;
    struct bytes key = bytes_of(change->key, sizeof change->key);
    struct data_value found;
    enum status st = blob_get(c, key, DATA_UPDATE, &found);
    if (st != ST_OK) return st;
    if (!found.found || !bytes_equal(found.value, buf_view(&change->before)))
        return error_set(&c->err, ST_BUSY, "the chunk has been freed, or changed by another node");
    return blob_put(c, key, buf_view(&change->after));
}

static enum status change_row(struct blob_client *c, struct patient *p, const struct chunk_row *after)
{
    struct row_change change = {0};
    ASSERT(after->size == p->row.size && after->crc == p->row.crc); /* a chunk's bytes never change */
    ASSERT(layout_equal(after->layout, p->row.layout));
    chunk_key(p->id, change.key);
    chunk_row_encode(&p->row, &change.before);
    chunk_row_encode(after, &change.after);
    enum status st = blob_transact(c, BLOB_LATEST, change_row_body, &change);
    if (st == ST_OK) p->row = *after;
    buf_deinit(&change.before);
    buf_deinit(&change.after);
    return st;
}

/* Reads the whole chunk and encodes it again. The row's own CRC guards against a wrong fragment and a wrong decoding. */
static enum status load_stripe(struct blob_client *c, const struct chunk_row *row, struct buf *stripe)
{
    buf_reserve(stripe, chunk_stripe_bytes(row->layout, row->size));
    enum status st = chunk_append_range(c->service, row, 0, row->size, stripe, &c->err);
    if (st == ST_OK && chunk_encode(c->service, row->layout, stripe->p, row->size) != row->crc &&
        !MUTATION("repair_from_damaged_replica"))
        st = error_set(&c->err, ST_CORRUPT, "a chunk that was read for repair fails the checksum in its row");
    return st;
}

static enum status store_pending(struct blob_client *c, struct patient *p, struct placement_step step,
                                 const struct buf *stripe)
{
    struct chunk_row row = p->row;
    struct fragment_call call = {0};
    row.pending = (struct holder){step.node, env_random_u64(c->service->env)};
    enum status st = change_row(c, p, &row);
    if (st != ST_OK) return st;
    ASSERT(chunk_row_names(&p->row, row.pending)); /* blob invariant 3 */
    ASSERT(stripe->n == row.size);                 /* blob invariant 5: load_stripe has verified all of it */
    fragment_call_put(c->service, &call, row.pending, p->id, chunk_fragment(row.layout, stripe->p, row.size, step.slot),
                      false);
    fragment_calls_wait(&call, 1);
    if (call.status != ST_OK) st = fragment_call_error(&call, &c->err);
    fragment_call_end(&call);
    return st;
}

enum status task_throttle_repair(struct task *task, uint64_t bytes)
{
    uint64_t rate = move_rate(task->keeper->service->catalog);
    return task_throttle(task, bytes, rate != 0 ? MIN(rate, REPAIR_BYTES_PER_S) : REPAIR_BYTES_PER_S);
}

static enum status take_step(struct task *task, struct patient *p, struct placement_step step, struct buf *stripe)
{
    struct blob_client *c = &task->client;
    struct holder old = p->row.holders[step.slot];
    bool stores = step.kind != STEP_RELEASE;
    enum status st = stores && stripe->n == 0 ? load_stripe(c, &p->row, stripe) : ST_OK;
    if (st == ST_OK && stores) st = store_pending(c, p, step, stripe);
    if (st != ST_OK) return st;
    struct chunk_row row = p->row;
    row.holders[step.slot] = stores ? row.pending : (struct holder){0};
    row.pending = (struct holder){0};
    st = change_row(c, p, &row);
    if (st != ST_OK) return st;
    p->health[step.slot] = stores ? FRAGMENT_GOOD : FRAGMENT_UNKNOWN;
    ASSERT(old.node == 0 || !chunk_row_names(&p->row, old)); /* blob invariant 4 */
    if (old.node != 0) fragment_calls_drop(c->service, old.node, bytes_of(&old.fragment, sizeof old.fragment));
    task->keeper->own.repaired += step.kind == STEP_REPAIR;
    task->keeper->own.moved += step.kind == STEP_MOVE;
    return task_throttle_repair(task, row.size);
}

/* ---- one chunk ---- */

static struct placement_step next_step(struct blob_service *s, const struct patient *p)
{
    struct members members;
    service_members(s, &members);
    members_follow_layout(&members, p->row.layout);
    struct placement_step step = placement_next(&members, p->id, &p->row, p->health);
    mem_free(members.nodes);
    return step;
}

/* Damaged fragments count: their damage may lie in different blocks. */
static bool may_be_readable(const struct patient *p)
{
    size_t answered = 0;
    for (size_t slot = 0; slot < layout_slots(p->row.layout); slot++) answered += p->health[slot] != FRAGMENT_UNKNOWN;
    return answered >= p->row.layout.data;
}

/* Fragments are dropped when their chunk is freed or moved. By blob invariant 4, one that was missing at the probe is lost
 * only if the row names it afterwards too. */
static bool is_outdated(struct blob_client *c, const struct patient *p)
{
    uint8_t key[CHUNK_KEY_BYTES];
    struct data_value found;
    struct chunk_row now;
    chunk_key(p->id, key);
    if (MUTATION("repair_trusts_its_scan") || blob_get(c, bytes_of(key, sizeof key), DATA_NO_LOCK, &found) != ST_OK)
        return false;
    if (!found.found) return true;
    if (!chunk_row_decode(found.value, &now)) return false;
    for (size_t slot = 0; slot < layout_slots(p->row.layout); slot++)
        if (p->health[slot] == FRAGMENT_BAD && !chunk_row_names(&now, p->row.holders[slot])) return true;
    return false;
}

static bool lacks_a_fragment(const struct patient *p)
{
    for (size_t slot = 0; slot < layout_slots(p->row.layout); slot++)
        if (p->health[slot] == FRAGMENT_BAD) return true;
    return false;
}

/* Takes steps until none is left or one fails, and adds what the chunk is like then to the findings. */
static void treat(struct task *task, struct patient *p, struct blob_report *findings)
{
    struct blob_service *s = task->keeper->service;
    struct buf stripe = {0};
    struct placement_step step = next_step(s, p);
    enum status st = may_be_readable(p) ? ST_OK : ST_UNAVAILABLE;
    for (size_t steps = 0; st == ST_OK && step.kind != STEP_NONE && steps < 2 * LAYOUT_SLOTS_MAX; steps++) {
        st = take_step(task, p, step, &stripe);
        step = next_step(s, p);
    }
    buf_deinit(&stripe);
    /* What a dead repairer left pending would be kept for ever. A live one, on the damaged fragment's node, just starts again. */
    if (st == ST_OK && step.kind == STEP_NONE && p->row.pending.node != 0) {
        struct chunk_row row = p->row;
        row.pending = (struct holder){0};
        change_row(&task->client, p, &row);
    }
    if (lacks_a_fragment(p) && is_outdated(&task->client, p)) return;
    bool readable = step.good >= p->row.layout.data;
    findings->chunks++;
    findings->degraded += step.degraded;
    findings->unreadable += !readable;
    findings->misplaced += readable && step.kind != STEP_NONE;
}

enum status keeper_repair_chunk(struct task *task, struct chunk_id id)
{
    uint8_t key[CHUNK_KEY_BYTES];
    struct data_value found;
    struct patient patient = {.id = id};
    struct blob_report findings = {0};
    chunk_key(id, key);
    enum status st = blob_get(&task->client, bytes_of(key, sizeof key), DATA_NO_LOCK, &found);
    if (st != ST_OK || !found.found) return st;
    if (!chunk_row_decode(found.value, &patient.row)) return blob_corrupt(&task->client, bytes_of(key, sizeof key));
    if (patient.row.layout.is_cold) return ST_OK;
    probe(task->keeper->service, &patient, 1);
    treat(task, &patient, &findings);
    return ST_OK;
}

/* ---- a pass ---- */

static void treat_page(struct task *task, const struct page *page, struct blob_report *findings)
{
    struct blob_service *s = task->keeper->service;
    struct patient *patients = mem_zalloc(PAGE_ROWS * sizeof *patients);
    size_t count = 0;
    for (const struct data_row *row = page->rows; row < page->rows + page->count; row++) {
        if (!chunk_key_decode(row->key, &patients[count].id) || !chunk_row_decode(row->value, &patients[count].row)) {
            findings->unreadable++;
        } else if (patients[count].row.layout.is_cold) { /* no node has any of it */
            findings->cold_chunks++;
            findings->cold_bytes += patients[count].row.size;
        } else {
            count++;
        }
    }
    probe(s, patients, count);
    for (size_t i = 0; i < count && !s->stopping; i++) {
        treat(task, &patients[i], findings);
        fiber_yield();
    }
    mem_free(patients);
}

static void show_findings(struct keeper *k, const struct blob_report *findings, uint64_t checked_percent)
{
    k->own.chunks = findings->chunks;
    k->own.cold_chunks = findings->cold_chunks;
    k->own.cold_bytes = findings->cold_bytes;
    k->own.degraded = findings->degraded;
    k->own.unreadable = findings->unreadable;
    k->own.misplaced = findings->misplaced;
    k->own.checked_percent = checked_percent;
}

/* The first pass under a view shows its progress; later ones replace the figures only when they are done. */
enum status keeper_repair(struct task *task)
{
    struct keeper *k = task->keeper;
    struct share share = keeper_share(k->service);
    struct blob_report findings = {0};
    struct page page;
    enum status st;
    if (k->own_view != keeper_view(k->service)) k->own.checked_percent = 0;
    k->own_view = keeper_view(k->service);
    page_begin(&page, ROW_CHUNK, share);
    do {
        st = page_next(&task->client, &page);
        if (st == ST_OK) treat_page(task, &page, &findings);
        if (st == ST_OK && k->own_view != keeper_view(k->service))
            st = error_set(&task->client.err, ST_BUSY, "the nodes have changed");
        if (st == ST_OK && page.count == PAGE_ROWS && k->own.checked_percent < 100)
            show_findings(k, &findings, 100 * (get_be16(page.next.p + 1) - share.first) / (share.end - share.first));
    } while (st == ST_OK && page.count == PAGE_ROWS);
    page_end(&page);
    if (st != ST_OK) return st;
    if (findings.unreadable > k->own.unreadable)
        diag(DIAG_WARN, "files.unreadable chunks=%" PRIu64, findings.unreadable);
    show_findings(k, &findings, 100);
    if (findings.misplaced == 0)
        task->rest_ns = (findings.chunks + findings.cold_chunks) * REST_PER_ROW_NS / (findings.degraded != 0 ? 20 : 1);
    return ST_OK;
}
