/* pack_cache.c - keeps the packs that consumers are reading, and fetches the next ones ahead.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A consumer asks for a part of a pack at a time, and the cold store takes long to answer. An entry is known by its blob, whose bytes
 * never change, so it is never out of date. It has a fiber, which loads it and drops it once it has been idle for a while.
 *
 * An entry makes room only if it is spent or idle. So when there are more readers than room, some keep their packs and the others
 * go without, where evicting the oldest would leave all of them without. Those take turns to load, as each holds a whole pack. */
#include "base/mem.h"
#include "blob/attached/attached_rows.h"
#include "blob/attached/pack.h"
#include "blob/attached/saved.h"
#include "blob/cold/cold.h"
#include "blob/service_internal.h"

#define CHECK_NS (NS_PER_S / 2)
#define IDLE_NS  (3 * NS_PER_S)
#define KEPT_NS  (10 * NS_PER_S)

enum { PACKS_AHEAD = 14 };

struct cached_pack {
    struct link link; /* while it is kept, and has taken the shard's memory */
    struct blob_service *service;
    struct extent extent;
    struct turns loading; /* the loader has the turn */
    struct buf content;
    struct error err;
    size_t users; /* with the loader, while it loads */
    bool has_fiber, is_spent;
    uint64_t used_ns;
};

static void settle(struct cached_pack *pack)
{
    if (pack->users != 0 || link_linked(&pack->link)) return;
    buf_deinit(&pack->content);
    if (!pack->has_fiber) mem_free(pack);
}

static void forget(struct cached_pack *pack)
{
    if (!link_linked(&pack->link)) return;
    link_remove(&pack->link);
    cold_give_memory(pack->service, pack->extent.size);
}

static enum status append_to(void *out, struct bytes data)
{
    buf_put_bytes(out, data);
    return ST_OK;
}

static void load_and_keep(void *ctx)
{
    struct cached_pack *pack = ctx;
    struct blob_client c;
    struct buf extents = {0};
    bool is_kept = link_linked(&pack->link);
    if (!is_kept) turns_take(&pack->service->uncached_loads);
    blob_client_open(&c, pack->service, PRINCIPAL_NODE);
    extent_put(&extents, &pack->extent);
    buf_reserve(&pack->content, pack->extent.size);
    enum status st = content_stream(&c, buf_view(&extents), 0, pack->extent.size, append_to, &pack->content);
    buf_deinit(&extents);
    if (st != ST_OK) error_set(&pack->err, st, "%s", c.err.text);
    pack->used_ns = service_now_ns(pack->service);
    pack->users--;
    turns_give(&pack->loading);
    if (!is_kept) turns_give(&pack->service->uncached_loads);
    while (st == ST_OK && link_linked(&pack->link) && service_now_ns(pack->service) - pack->used_ns < KEPT_NS)
        st = data_sleep(c.session, CHECK_NS, &c.err);
    blob_client_close(&c);
    pack->has_fiber = false;
    forget(pack);
    settle(pack);
}

static bool make_room(struct blob_service *s, size_t bytes)
{
    for (struct link *k = list_first(&s->cached_packs), *next; !cold_take_memory(s, bytes); k = next) {
        if (k == NULL) return false;
        struct cached_pack *pack = CONTAINER_OF(k, struct cached_pack, link);
        next = list_next(&s->cached_packs, k);
        if (pack->users != 0 || (!pack->is_spent && service_now_ns(s) - pack->used_ns < IDLE_NS)) continue;
        forget(pack);
        settle(pack);
    }
    return true;
}

/* NULL: there is no room, and it is not needed yet. */
static struct cached_pack *find_or_load(struct blob_service *s, const struct extent *extent, bool is_needed)
{
    for (struct link *k = list_first(&s->cached_packs); k != NULL; k = list_next(&s->cached_packs, k)) {
        struct cached_pack *pack = CONTAINER_OF(k, struct cached_pack, link);
        if (memcmp(&pack->extent.blob, &extent->blob, sizeof extent->blob) != 0) continue;
        pack->used_ns = service_now_ns(s);
        pack->is_spent = false;
        return pack;
    }
    bool has_room = make_room(s, extent->size);
    if (!has_room && !is_needed) return NULL;
    struct cached_pack *pack = mem_alloc(sizeof *pack);
    *pack = (struct cached_pack){
        .service = s, .extent = {extent->size, extent->chunk_bytes, extent->blob}, .users = 1, .has_fiber = true};
    turns_init(&pack->loading, 0);
    if (has_room) list_push_back(&s->cached_packs, &pack->link);
    data_spawn(s->options.data, load_and_keep, pack);
    return pack;
}

struct borrowing {
    struct bytes key;
    struct cached_pack *pack;
};

static enum status take_manifest(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct borrowing *b = ctx;
    struct extent extent;
    *stop = b->pack == NULL && !bytes_equal(row->key, b->key);
    enum status st = *stop ? ST_OK : attached_decode(c, row, &(struct bytes){0}, &extent);
    if (*stop || st != ST_OK) return st;
    struct cached_pack *pack = find_or_load(c->service->shared, &extent, b->pack == NULL);
    *stop = pack == NULL;
    if (pack == NULL || b->pack != NULL) return ST_OK;
    b->pack = pack;
    pack->users++;
    return ST_OK;
}

enum status pack_borrow(struct blob_client *c, struct data_range names, bool reads_ahead, struct cached_pack **out)
{
    struct buf lo = {0}, hi = {0};
    struct borrowing b = {attached_key(data_project(data_of(c->session)), names.lo, &lo)};
    struct blob_scan scan = {{b.key, attached_key(data_project(data_of(c->session)), names.hi, &hi)},
                             reads_ahead ? 1 + PACKS_AHEAD : 1,
                             .each = take_manifest,
                             .ctx = &b};
    enum status st = attachments_await_revival(c);
    if (st == ST_OK) st = blob_scan(c, &scan);
    buf_deinit(&lo);
    buf_deinit(&hi);
    if (b.pack == NULL) return st == ST_OK ? error_set(&c->err, ST_NOT_FOUND, "they are not stored") : st;
    turns_take(&b.pack->loading);
    turns_give(&b.pack->loading);
    st = b.pack->err.status;
    if (st != ST_OK) error_set(&c->err, st, "%s", b.pack->err.text);
    if (st == ST_OK) *out = b.pack;
    else pack_return(b.pack, true);
    return st;
}

struct bytes pack_content(const struct cached_pack *pack) { return buf_view(&pack->content); }

void pack_return(struct cached_pack *pack, bool is_spent)
{
    ASSERT(pack->users != 0);
    pack->users--;
    pack->is_spent = is_spent;
    pack->used_ns = service_now_ns(pack->service);
    settle(pack);
}
