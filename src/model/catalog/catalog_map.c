/* catalog_map.c - the partitions of a catalog, in pages that copies share.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_map.h"

#include "base/mem.h"
#include "base/status.h"

#define PAGE_ITEMS 64u

/* Never changed once it is in a map. */
struct item {
    uint32_t refs, size;
    uint64_t id, epoch, gained;
    uint32_t table;
    uint16_t slot; /* of lo; in an ordered table the unit decides, which is in `encoded` only */
    bool unplaced, split, merged;
    uint8_t encoded[]; /* id u64 | epoch u64 | table u32 | lo | hi | … */
};
#define BORDERS_AT 20

struct catalog_page {
    uint32_t refs, count;
    uint64_t newest; /* no partition here changed at a later epoch */
    struct item *items[PAGE_ITEMS];
};

/* What an order is searched for. */
struct key {
    const struct point *lo; /* NULL: by id */
    uint64_t id;
    uint32_t table;
};

struct spot {
    uint32_t page, item;
};

/* NOLINTBEGIN(readability-non-const-parameter): they are written to */
static bool drop_ref(uint32_t *refs) { return __atomic_sub_fetch(refs, 1, __ATOMIC_ACQ_REL) == 0; }
static void add_ref(uint32_t *refs) { __atomic_add_fetch(refs, 1, __ATOMIC_RELAXED); }
/* NOLINTEND(readability-non-const-parameter) */

static void item_unref(struct item *i)
{
    if (drop_ref(&i->refs)) mem_free(i);
}

static void page_unref(struct catalog_page *p)
{
    if (!drop_ref(&p->refs)) return;
    for (uint32_t i = 0; i < p->count; i++) item_unref(p->items[i]);
    mem_free(p);
}

static struct reader borders_of(const struct item *i)
{
    return reader_of(bytes_of(i->encoded + BORDERS_AT, i->size - BORDERS_AT));
}

static int compare(const struct item *i, const struct key *k)
{
    if (k->lo == NULL) return i->id < k->id ? -1 : i->id > k->id;
    if (i->table != k->table) return i->table < k->table ? -1 : 1;
    if (i->slot != k->lo->slot) return i->slot < k->lo->slot ? -1 : 1;
    if (i->slot != SLOT_ORDERED) return 0;
    struct reader r = borders_of(i);
    struct point lo = point_get(&r);
    return point_compare(&lo, k->lo);
}

/* ---- an order ---- */

/* Where the key is, or would be: in the page whose first item lies before it, perhaps behind its last one. */
static struct spot find(const struct catalog_order *o, const struct key *k)
{
    uint32_t lo = 0, hi = o->page_count;
    while (lo < hi) {
        uint32_t mid = lo + (hi - lo) / 2;
        if (compare(o->pages[mid]->items[0], k) < 0) lo = mid + 1;
        else hi = mid;
    }
    struct spot s = {lo != 0 ? lo - 1 : 0, 0};
    if (lo == 0) return s;
    const struct catalog_page *p = o->pages[s.page];
    for (lo = 0, hi = p->count; lo < hi;) {
        uint32_t mid = lo + (hi - lo) / 2;
        if (compare(p->items[mid], k) < 0) lo = mid + 1;
        else hi = mid;
    }
    s.item = lo;
    return s;
}

/* Behind the last item of a page is the first one of the next. */
static struct spot there(const struct catalog_order *o, struct spot s)
{
    return s.page < o->page_count && s.item == o->pages[s.page]->count ? (struct spot){s.page + 1, 0} : s;
}

static struct spot next_of(const struct catalog_order *o, struct spot s)
{
    s = there(o, s);
    return (struct spot){s.page, s.item + 1};
}

static struct item *item_at(const struct catalog_order *o, struct spot s)
{
    s = there(o, s);
    return s.page < o->page_count ? o->pages[s.page]->items[s.item] : NULL;
}

static struct item *find_exactly(const struct catalog_order *o, const struct key *k)
{
    struct item *i = item_at(o, find(o, k));
    return i != NULL && compare(i, k) == 0 ? i : NULL;
}

static void insert_page(struct catalog_order *o, uint32_t at, struct catalog_page *p)
{
    if (o->page_count == o->page_cap) {
        o->page_cap = MAX(8, 2 * o->page_cap);
        o->pages = mem_realloc(o->pages, o->page_cap * sizeof *o->pages);
    }
    memmove(&o->pages[at + 1], &o->pages[at], (o->page_count - at) * sizeof *o->pages);
    o->pages[at] = p;
    o->page_count++;
}

static struct catalog_page *new_page(void)
{
    struct catalog_page *p = mem_zalloc(sizeof *p);
    p->refs = 1;
    return p;
}

/* The page, as this order's alone. */
static struct catalog_page *own(struct catalog_order *o, uint32_t at)
{
    struct catalog_page *p = o->pages[at];
    if (__atomic_load_n(&p->refs, __ATOMIC_ACQUIRE) == 1) return p;
    struct catalog_page *mine = mem_copy(p, sizeof *p);
    mine->refs = 1;
    for (uint32_t i = 0; i < mine->count; i++) add_ref(&mine->items[i]->refs);
    page_unref(p);
    return o->pages[at] = mine;
}

/* Makes room in a full page. One that is filled from front to end stays full. */
static struct spot divide(struct catalog_order *o, struct spot s)
{
    struct catalog_page *p = own(o, s.page), *next = new_page();
    uint32_t keep = s.item == PAGE_ITEMS ? PAGE_ITEMS : PAGE_ITEMS / 2;
    next->newest = p->newest;
    next->count = p->count - keep;
    memcpy(next->items, &p->items[keep], next->count * sizeof next->items[0]);
    p->count = keep;
    insert_page(o, s.page + 1, next);
    return s.item > keep || s.item == PAGE_ITEMS ? (struct spot){s.page + 1, s.item - keep} : s;
}

/* Puts it where the key is, in place of what is there already. */
static void order_put(struct catalog_order *o, const struct key *k, struct item *i)
{
    struct spot s = find(o, k);
    struct item *old = item_at(o, s);
    add_ref(&i->refs);
    if (o->page_count == 0) insert_page(o, 0, new_page());
    if (old != NULL && compare(old, k) == 0) {
        s = there(o, s);
        struct catalog_page *p = own(o, s.page);
        p->items[s.item] = i;
        p->newest = MAX(p->newest, i->epoch);
        item_unref(old);
        return;
    }
    if (o->pages[s.page]->count == PAGE_ITEMS) s = divide(o, s);
    struct catalog_page *p = own(o, s.page);
    memmove(&p->items[s.item + 1], &p->items[s.item], (p->count - s.item) * sizeof p->items[0]);
    p->items[s.item] = i;
    p->count++;
    p->newest = MAX(p->newest, i->epoch);
}

static void order_remove(struct catalog_order *o, const struct key *k)
{
    struct spot s = there(o, find(o, k));
    struct catalog_page *p = own(o, s.page);
    struct item *i = p->items[s.item];
    ASSERT(compare(i, k) == 0);
    memmove(&p->items[s.item], &p->items[s.item + 1], (p->count - s.item - 1) * sizeof p->items[0]);
    item_unref(i);
    if (--p->count != 0) return;
    mem_free(p);
    o->page_count--;
    memmove(&o->pages[s.page], &o->pages[s.page + 1], (o->page_count - s.page) * sizeof *o->pages);
}

static void order_copy(struct catalog_order *out, const struct catalog_order *o)
{
    *out = (struct catalog_order){.page_count = o->page_count, .page_cap = o->page_count};
    if (o->page_count == 0) return;
    out->pages = mem_copy(o->pages, o->page_count * sizeof *o->pages);
    for (uint32_t i = 0; i < o->page_count; i++) add_ref(&o->pages[i]->refs);
}

static void order_deinit(struct catalog_order *o)
{
    for (uint32_t i = 0; i < o->page_count; i++) page_unref(o->pages[i]);
    mem_free(o->pages);
    *o = (struct catalog_order){0};
}

/* ---- the map ---- */

void catalog_map_copy(struct catalog_map *out, const struct catalog_map *m)
{
    *out = *m;
    order_copy(&out->by_place, &m->by_place);
    order_copy(&out->by_id, &m->by_id);
}

void catalog_map_deinit(struct catalog_map *m)
{
    order_deinit(&m->by_place);
    order_deinit(&m->by_id);
    *m = (struct catalog_map){0};
}

static void count(struct catalog_map *m, const struct item *i, size_t one)
{
    m->count += one;
    m->unplaced += i->unplaced ? one : 0;
    m->split += i->split ? one : 0;
    m->merged += i->merged ? one : 0;
}

static void remove_item(struct catalog_map *m, struct item *i)
{
    struct reader r = borders_of(i);
    struct point lo = point_get(&r);
    count(m, i, (size_t)-1);
    order_remove(&m->by_id, &(struct key){.id = i->id});
    order_remove(&m->by_place, &(struct key){.lo = &lo, .table = i->table});
}

void catalog_map_remove(struct catalog_map *m, uint64_t id)
{
    struct item *i = find_exactly(&m->by_id, &(struct key){.id = id});
    if (i != NULL) remove_item(m, i);
}

/* Another partition that begins in [place, end); NULL: none. */
static struct item *other_within(const struct catalog_map *m, const struct key *place, const struct key *end,
                                 uint64_t id)
{
    struct spot s = find(&m->by_place, place);
    struct item *i = item_at(&m->by_place, s);
    if (i != NULL && i->id == id) i = item_at(&m->by_place, next_of(&m->by_place, s));
    return i != NULL && compare(i, end) < 0 ? i : NULL;
}

void catalog_map_put(struct catalog_map *m, const struct catalog_entry *e, struct bytes encoded)
{
    struct key place = {.lo = &e->lo, .table = e->table}, end = {.lo = &e->hi, .table = e->table};
    struct item *i = mem_alloc(sizeof *i + encoded.n), *old = find_exactly(&m->by_id, &(struct key){.id = e->id});
    *i = (struct item){.refs = 1,
                       .size = (uint32_t)encoded.n,
                       .id = e->id,
                       .epoch = e->epoch,
                       .gained = e->gained,
                       .table = e->table,
                       .slot = e->lo.slot,
                       .unplaced = e->unplaced,
                       .split = e->split,
                       .merged = e->merged};
    memcpy(i->encoded, encoded.p, encoded.n);
    if (old != NULL && compare(old, &place) != 0) remove_item(m, old);
    else if (old != NULL) count(m, old, (size_t)-1); /* it is replaced */
    while ((old = other_within(m, &place, &end, e->id)) != NULL) remove_item(m, old);
    order_put(&m->by_place, &place, i);
    order_put(&m->by_id, &(struct key){.id = e->id}, i);
    count(m, i, 1);
    item_unref(i);
}

/* ---- reading ---- */

static struct bytes give(const struct item *i) { return i != NULL ? bytes_of(i->encoded, i->size) : (struct bytes){0}; }

struct bytes catalog_map_get(const struct catalog_map *m, uint64_t id)
{
    return give(find_exactly(&m->by_id, &(struct key){.id = id}));
}

struct bytes catalog_map_of(const struct catalog_map *m, uint32_t table, const struct point *at, uint64_t *out_id,
                            uint64_t *out_gained)
{
    struct key k = {.lo = at, .table = table};
    struct spot s = find(&m->by_place, &k);
    const struct item *i = item_at(&m->by_place, s);
    if (i == NULL || compare(i, &k) != 0) { /* the one before */
        if (s.item == 0) return (struct bytes){0};
        i = m->by_place.pages[s.page]->items[s.item - 1];
    }
    struct reader r = borders_of(i);
    point_get(&r);
    struct point hi = point_get(&r);
    if (i->table != table || point_compare(at, &hi) >= 0) return (struct bytes){0};
    *out_id = i->id;
    *out_gained = i->gained;
    return give(i);
}

struct bytes catalog_map_each(const struct catalog_map *m, struct catalog_at *at, uint64_t epoch)
{
    const struct catalog_order *o = &m->by_place;
    for (; at->page < o->page_count; at->page++, at->item = 0) {
        const struct catalog_page *p = o->pages[at->page];
        for (; p->newest >= epoch && at->item < p->count; at->item++)
            if (p->items[at->item]->epoch >= epoch) return give(p->items[at->item++]);
    }
    return (struct bytes){0};
}

struct bytes catalog_map_each_split(const struct catalog_map *m, struct catalog_at *at)
{
    const struct catalog_order *o = &m->by_place;
    for (; m->split != 0 && at->page < o->page_count; at->page++, at->item = 0) {
        const struct catalog_page *p = o->pages[at->page];
        for (; at->item < p->count; at->item++)
            if (p->items[at->item]->split) return give(p->items[at->item++]);
    }
    return (struct bytes){0};
}

struct catalog_at catalog_map_first(const struct catalog_map *m, uint32_t table)
{
    struct spot s = find(&m->by_place, &(struct key){.lo = &(struct point){0}, .table = table});
    return (struct catalog_at){s.page, s.item, true};
}

size_t catalog_map_count(const struct catalog_map *m, uint32_t table)
{
    struct catalog_at at = catalog_map_first(m, table), end = catalog_map_first(m, table + 1);
    size_t n = end.item;
    for (uint32_t i = at.page; i < end.page; i++) n += m->by_place.pages[i]->count;
    return n - at.item;
}
