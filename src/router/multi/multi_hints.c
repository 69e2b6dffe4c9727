/* multi_hints.c - see multi_hints.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "router/multi/multi_hints.h"

#include "base/hash.h"
#include "base/mem.h"

void hints_init(struct multi_hints *h)
{
    *h = (struct multi_hints){0};
    list_init(&h->order);
}

static void hint_free(struct multi_hints *h, struct multi_hint *one)
{
    map_remove(&h->by_id, one->id);
    link_remove(&one->link);
    h->bytes -= one->key.n;
    buf_deinit(&one->key);
    mem_free(one);
}

void hints_deinit(struct multi_hints *h)
{
    while (!list_empty(&h->order)) hint_free(h, CONTAINER_OF(list_first(&h->order), struct multi_hint, link));
    map_deinit(&h->by_id);
}

static void again_later(struct multi_hints *h, struct multi_hint *one, uint64_t now_ns)
{
    if (link_linked(&one->link)) link_remove(&one->link);
    one->next_ns = now_ns + HINTS_AGAIN_NS;
    list_push_back(&h->order, &one->link);
}

void hints_note(struct multi_hints *h, uint32_t table, struct bytes key, uint64_t now_ns)
{
    uint64_t id = hash64(key, table) | 1;
    struct multi_hint *one = map_get(&h->by_id, id);
    if (one == NULL && (h->by_id.count >= HINTS_MAX || h->bytes + key.n > HINTS_BYTES_MAX)) {
        h->dropped++;
        return;
    }
    if (one == NULL) {
        one = mem_zalloc(sizeof *one);
        *one = (struct multi_hint){.id = id, .table = table};
        buf_put_bytes(&one->key, key);
        h->bytes += key.n;
        map_set(&h->by_id, id, one);
        h->noted++;
        again_later(h, one, now_ns);
    }
    one->number = ++h->last_number; /* when it is next looked after stays: who is noted often would never be */
    one->expires_ns = now_ns + HINTS_NS;
}

const struct multi_hint *hints_due(struct multi_hints *h, uint64_t now_ns)
{
    while (!list_empty(&h->order)) {
        struct multi_hint *one = CONTAINER_OF(list_first(&h->order), struct multi_hint, link);
        if (one->next_ns > now_ns) return NULL;
        if (one->expires_ns > now_ns) {
            again_later(h, one, now_ns);
            return one;
        }
        hint_free(h, one);
        h->dropped++;
    }
    return NULL;
}

uint64_t hints_next_ns(const struct multi_hints *h)
{
    const struct link *k = list_first(&h->order);
    return k != NULL ? CONTAINER_OF(k, const struct multi_hint, link)->next_ns : UINT64_MAX;
}

void hints_done(struct multi_hints *h, uint64_t id, uint64_t number)
{
    struct multi_hint *one = map_get(&h->by_id, id);
    if (one == NULL || one->number != number) return;
    hint_free(h, one);
    h->done++;
}

void hints_drop(struct multi_hints *h, uint64_t id)
{
    struct multi_hint *one = map_get(&h->by_id, id);
    if (one != NULL) hint_free(h, one);
}
