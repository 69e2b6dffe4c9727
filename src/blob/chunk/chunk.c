/* chunk.c - stores one chunk on its nodes, and reads it back around those that fail.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/chunk/chunk.h"

#include "base/hash.h"
#include "base/mem.h"
#include "blob/chunk/calls.h"
#include "blob/chunk/content.h"
#include "blob/chunk/volume.h"
#include "blob/cold/cold.h"
#include "blob/service_internal.h"

size_t chunk_stripe_bytes(struct layout layout, size_t chunk_bytes)
{
    return layout_is_coded(layout) ? layout_slots(layout) * layout_fragment_bytes(layout, chunk_bytes) : chunk_bytes;
}

struct bytes chunk_fragment(struct layout layout, const uint8_t *stripe, size_t chunk_bytes, size_t slot)
{
    size_t size = layout_fragment_bytes(layout, chunk_bytes);
    return bytes_of(stripe + (layout_is_coded(layout) ? slot * size : 0), size);
}

struct encoding {
    struct layout layout;
    uint8_t *stripe;
    size_t chunk_bytes;
    uint32_t crc;
};

static void encode(void *arg)
{
    struct encoding *e = arg;
    size_t fragment_bytes = layout_fragment_bytes(e->layout, e->chunk_bytes);
    e->crc = crc32c(0, e->stripe, e->chunk_bytes);
    if (!layout_is_coded(e->layout)) return;
    memset(e->stripe + e->chunk_bytes, 0, e->layout.data * fragment_bytes - e->chunk_bytes);
    layout_encode(e->layout, e->stripe, fragment_bytes);
}

uint32_t chunk_encode(struct blob_service *s, struct layout layout, uint8_t *stripe, size_t chunk_bytes)
{
    struct encoding e = {.layout = layout, .chunk_bytes = chunk_bytes};
    e.stripe = stripe;
    service_compute(s, chunk_bytes, encode, &e);
    return e.crc;
}

/* ---- storing ---- */

#define LAG_NS (500 * NS_PER_MS)

struct storing {
    struct blob_service *service;
    struct chunk_id id;
    const uint8_t *stripe;
    struct shared_buf *memory; /* of the stripe, or NULL */
    size_t quorum;
    struct chunk_row row;
    struct members members;
    const struct member *ranked[PLACEMENT_RANKED_MAX];
    size_t ranked_count;
    bool tried[PLACEMENT_RANKED_MAX];
    struct fragment_call calls[LAYOUT_SLOTS_MAX];
};

static bool has_its_share(const struct storing *s, uint32_t region)
{
    size_t count = 0;
    for (size_t slot = 0; slot < layout_slots(s->row.layout); slot++)
        count += s->row.holders[slot].node != 0 &&
                 members_find(&s->members, s->row.holders[slot].node)->region == region;
    return count >= members_region_share(&s->members, s->row.layout);
}

/* Sends a slot's fragment to the best node that has not been tried. One that has lately been slow or full is a last resort, and so is
 * one whose region has its share. */
static bool try_next_node(struct storing *s, size_t slot, bool last_resort)
{
    for (size_t i = 0; i < s->ranked_count; i++) {
        const struct member *node = s->ranked[i];
        uint64_t distance = service_distance(s->service, node->id);
        if (s->tried[i] || distance == UINT64_MAX ||
            (!last_resort && (node->full || distance == DISTANCE_SHUNNED || has_its_share(s, node->region))))
            continue;
        s->tried[i] = true;
        s->row.holders[slot] = (struct holder){node->id, env_random_u64(s->service->env)};
        /* New content is most often read where it was written, and a replica there serves such a read alone. */
        bool cached = node->id == service_self(s->service) && !layout_is_coded(s->row.layout);
        s->calls[slot].memory = s->memory;
        fragment_call_put(s->service, &s->calls[slot], s->row.holders[slot], s->id,
                          chunk_fragment(s->row.layout, s->stripe, s->row.size, slot), cached);
        return true;
    }
    return false;
}

/* Tries to fill the empty slots, and returns how many it has. *failure keeps the most telling error. */
static size_t fill_slots(struct storing *s, bool last_resort, struct error *failure)
{
    size_t slots = layout_slots(s->row.layout), stored = 0;
    for (size_t slot = 0; slot < slots; slot++)
        if (s->row.holders[slot].node == 0) try_next_node(s, slot, last_resort);
    for (struct fragment_call *call; (call = fragment_calls_wait(s->calls, slots)) != NULL;) {
        size_t slot = (size_t)(call - s->calls);
        enum status st = call->status;
        if (st != ST_OK && failure->status != ST_DISK_FULL) fragment_call_error(call, failure);
        fragment_call_end(call);
        if (st == ST_OK) {
            stored++;
        } else {
            s->row.holders[slot] = (struct holder){0};
            try_next_node(s, slot, last_resort);
        }
        for (size_t other = 0; s->memory != NULL && stored >= s->quorum && other < slots; other++)
            s->calls[other].deadline_ns = MIN(s->calls[other].deadline_ns, service_now_ns(s->service) + LAG_NS);
    }
    return stored;
}

static enum status store(struct blob_service *service, struct chunk_id id, struct layout layout, uint8_t *stripe,
                         size_t chunk_bytes, struct shared_buf *memory, struct chunk_row *out, struct error *err)
{
    struct storing s = {.service = service,
                        .id = id,
                        .stripe = stripe,
                        .memory = memory,
                        .row = {.layout = layout, .size = (uint32_t)chunk_bytes}};
    struct error failure = {.text = "the other nodes can't be reached"};
    char name[LAYOUT_TEXT_MAX];
    turns_take(&service->storing);
    s.row.crc = chunk_encode(service, layout, stripe, chunk_bytes);
    service_members(service, &s.members);
    members_follow_layout(&s.members, layout);
    s.ranked_count = placement_rank(&s.members, id, s.ranked);
    s.quorum = layout_write_quorum(layout, members_active(&s.members));
    size_t quorum = s.quorum, stored = fill_slots(&s, false, &failure);
    if (stored < quorum) stored += fill_slots(&s, true, &failure);
    turns_give(&service->storing);
    mem_free(s.members.nodes);
    if (stored >= quorum) {
        ASSERT(stored >= layout.data);
        ASSERT(stored == chunk_row_holders(&s.row)); /* blob invariant 1: the row names only what was synced */
        *out = s.row;
        return ST_OK;
    }
    layout_format(layout, name);
    return error_set(err, failure.status == ST_DISK_FULL ? ST_DISK_FULL : ST_UNAVAILABLE,
                     "a write with %s needs %zu nodes, and only %zu took it (%s)", name, quorum, stored, failure.text);
}

enum status chunk_store(struct blob_service *s, struct chunk_id id, struct layout layout, uint8_t *stripe,
                        size_t chunk_bytes, struct chunk_row *out, struct error *err)
{
    if (layout.is_cold) return cold_store(s, id, layout, bytes_of(stripe, chunk_bytes), out, err);
    return store(s, id, layout, stripe, chunk_bytes, NULL, out, err);
}

enum status chunk_store_shared(struct blob_service *s, struct chunk_id id, struct layout layout, struct bytes chunk,
                               struct shared_buf *memory, struct chunk_row *out, struct error *err)
{
    ASSERT(!layout_is_coded(layout));
    if (layout.is_cold) return cold_store(s, id, layout, chunk, out, err);
    return store(s, id, layout, memory->buf.p + (chunk.p - memory->buf.p), chunk.n, memory, out, err);
}

/* ---- reading ---- */

uint32_t chunk_read_max(const struct chunk_row *row, uint32_t offset)
{
    if (row->layout.is_cold) return row->size - offset;
    size_t fragment_bytes = layout_fragment_bytes(row->layout, row->size), within = offset % fragment_bytes;
    size_t to_window_end = CONTENT_WINDOW_BYTES - within % CONTENT_WINDOW_BYTES;
    return (uint32_t)MIN(MIN(fragment_bytes - within, to_window_end), row->size - offset);
}

struct reading {
    struct blob_service *service;
    const struct chunk_row *row;
    uint32_t offset, size; /* within each fragment */
    bool tried[LAYOUT_SLOTS_MAX];
    struct fragment_call calls[LAYOUT_SLOTS_MAX];
    struct error failure;
    bool saw_damage, saw_absence; /* of a fragment; of a node */
};

static void ask_slot(struct reading *r, size_t slot)
{
    r->tried[slot] = true;
    if (r->row->holders[slot].node != 0)
        fragment_call_read(r->service, &r->calls[slot], r->row->holders[slot], r->offset, r->size);
}

static void ask_nearest(struct reading *r)
{
    size_t best = LAYOUT_SLOTS_MAX;
    uint64_t best_distance = 0;
    for (size_t slot = 0; slot < layout_slots(r->row->layout); slot++) {
        if (r->tried[slot] || r->row->holders[slot].node == 0) continue;
        uint64_t distance = service_distance(r->service, r->row->holders[slot].node);
        if (best != LAYOUT_SLOTS_MAX && distance >= best_distance) continue;
        best = slot;
        best_distance = distance;
    }
    if (best != LAYOUT_SLOTS_MAX) ask_slot(r, best);
}

static bool succeeded(struct reading *r, const struct fragment_call *call)
{
    if (call->status == ST_OK && call->reply.n == r->size) return true;
    if (call->status != ST_OK) fragment_call_error(call, &r->failure);
    r->saw_damage = r->saw_damage || call->status == ST_CORRUPT;
    r->saw_absence = r->saw_absence || call->status == ST_UNAVAILABLE || call->status == ST_STOPPED;
    return false;
}

/* Reads the range from `wanted` slots that have not been tried. Returns from how many it could. */
static size_t gather(struct reading *r, size_t wanted, uint8_t *out_slots)
{
    size_t count = 0;
    for (size_t i = 0; i < wanted; i++) ask_nearest(r);
    for (struct fragment_call *call; (call = fragment_calls_wait(r->calls, layout_slots(r->row->layout))) != NULL;) {
        if (succeeded(r, call)) out_slots[count++] = (uint8_t)(call - r->calls);
        else ask_nearest(r);
    }
    return count;
}

struct decoding {
    const struct reading *reading;
    const uint8_t *slots;
    size_t wanted;
    uint8_t *out;
};

static void decode(void *arg)
{
    const struct decoding *d = arg;
    const struct reading *r = d->reading;
    uint8_t *pieces[LAYOUT_SLOTS_MAX];
    for (size_t i = 0; i < r->row->layout.data; i++) pieces[i] = r->calls[d->slots[i]].reply.p;
    layout_decode(r->row->layout, d->slots, pieces, r->size, d->wanted, d->out);
}

static void take_reply(struct fragment_call *call, struct buf *out)
{
    buf_deinit(out);
    *out = call->reply;
    call->reply = (struct buf){0};
}

static bool read_range(struct reading *r, size_t home, struct buf *out)
{
    struct layout layout = r->row->layout;
    uint8_t slots[LAYOUT_SLOTS_MAX] = {0};
    uint64_t home_node = r->row->holders[home].node;
    if (layout_is_coded(layout) && home_node != 0 && service_distance(r->service, home_node) < DISTANCE_SHUNNED) {
        ask_slot(r, home);
        if (succeeded(r, fragment_calls_wait(&r->calls[home], 1))) {
            take_reply(&r->calls[home], out);
            return true;
        }
    }
    if (gather(r, layout.data, slots) < layout.data) return false;
    if (!layout_is_coded(layout)) {
        take_reply(&r->calls[slots[0]], out);
        return true;
    }
    buf_clear(out);
    struct decoding d = {r, slots, home, buf_extend(out, r->size)};
    service_compute(r->service, (size_t)r->size * layout.data, decode, &d);
    return true;
}

/* Where every fragment has some damage, each block may still be whole in enough of them. */
static enum status read_by_blocks(struct blob_service *s, const struct chunk_row *row, uint32_t offset, uint32_t size,
                                  struct buf *out, struct error *err)
{
    struct buf block = {0};
    enum status st = ST_OK;
    buf_clear(out);
    while (st == ST_OK && out->n < size) {
        uint32_t at = offset + (uint32_t)out->n;
        size_t within = at % layout_fragment_bytes(row->layout, row->size) % VOLUME_BLOCK_BYTES;
        st = chunk_read(s, row, at, (uint32_t)MIN(size - out->n, VOLUME_BLOCK_BYTES - within), &block, err);
        if (st == ST_OK) buf_put_bytes(out, buf_view(&block));
    }
    buf_deinit(&block);
    return st;
}

enum status chunk_read(struct blob_service *s, const struct chunk_row *row, uint32_t offset, uint32_t size,
                       struct buf *out, struct error *err)
{
    ASSERT(size > 0 && offset < row->size && size <= chunk_read_max(row, offset));
    if (row->layout.is_cold) return cold_read(s, row, (struct cold_range){offset, size}, out, err);
    uint32_t fragment_bytes = (uint32_t)layout_fragment_bytes(row->layout, row->size);
    struct reading r = {.service = s, .row = row, .offset = offset % fragment_bytes, .size = size};
    bool read = read_range(&r, offset / fragment_bytes, out);
    for (size_t slot = 0; slot < layout_slots(row->layout); slot++) fragment_call_end(&r.calls[slot]);
    if (read) return ST_OK;
    if (r.saw_damage && r.offset % VOLUME_BLOCK_BYTES + size > VOLUME_BLOCK_BYTES)
        return read_by_blocks(s, row, offset, size, out, err);
    return error_set(err, r.saw_damage && !r.saw_absence ? ST_CORRUPT : ST_UNAVAILABLE,
                     "too few fragments of a chunk can be read (%s)", r.failure.text);
}

enum status chunk_append_range(struct blob_service *s, const struct chunk_row *row, uint32_t offset, uint32_t size,
                               struct buf *out, struct error *err)
{
    struct buf piece = {0};
    enum status st = ST_OK;
    for (uint32_t at = offset, end = offset + size; st == ST_OK && at < end; at += (uint32_t)piece.n) {
        st = chunk_read(s, row, at, MIN(end - at, chunk_read_max(row, at)), &piece, err);
        if (st == ST_OK) buf_put_bytes(out, buf_view(&piece));
    }
    buf_deinit(&piece);
    return st;
}
