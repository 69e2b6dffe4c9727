/* write_set.c - what a transaction has written and what it must validate, key by key.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The keys in memory are a skip list in an arena. A key may also have a record in any number of spilled runs; its state is folded
 * from all of them, newest first. An iterator holds a block of every run, so a long value lies in a block of its own, which is read
 * only for the write that is given out. */
#include "data/txn/write_set.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/memory_pressure.h"
#include "data/txn/write_runs.h"
#include "data/txn/write_set_internal.h"
#include "model/txn/txn_new_key.h"

#define LEVELS          10u /* each has a quarter of the nodes of the one below */
#define FINGERS         4u
#define GROUP_BYTES     10u /* of a key in the set: its table, its slot, and the storage id of a SQL table or index */
#define CHUNK_BYTES_MIN 2048u
#define CHUNK_BYTES_MAX (256u << 10)
#define APART_BYTES_MIN (256u << 10) /* of a spilled value and its patch together */

struct version {
    const struct version *older;
    uint64_t sequence;
    struct key_write write;
};

/* What a savepoint and the earlier ones have added to a key's checks. */
struct later_checks {
    struct later_checks *older;
    uint64_t savepoint;
    struct key_checks checks;
};

struct node {
    struct bytes key;
    struct key_checks checks; /* under no savepoint */
    struct later_checks *later;
    const struct version *newest;
    struct node *previous;
    struct node *next[];
};

struct chunk {
    struct chunk *older;
    size_t used, size;
    _Alignas(8) uint8_t bytes[];
};

/* The numbers above `after`, up to `last`. */
struct voided {
    uint64_t after, last;
};

struct voided_list {
    struct voided *at; /* ascending and apart */
    size_t count, cap;
};

/* On each level, the last node that was below a key when that was searched; NULL: none was. Others may have come between since. */
struct finger {
    struct node *below[LEVELS];
};

struct write_set {
    size_t memory_max, memory;
    struct chunk *chunk;
    struct node *first[LEVELS];
    struct finger fingers[FINGERS];
    uint64_t comparisons;
    size_t count;
    struct voided_list voided_writes, voided_checks; /* sequence numbers; savepoints */
    struct spill spill;
    struct spill_cursor finder;
    struct buf found; /* the value that write_set_find gave from a run */
};

struct write_set *write_set_new(const struct write_set_options *options)
{
    struct write_set *w = mem_zalloc(sizeof *w);
    w->memory_max = options->memory_max;
    w->spill = (struct spill){
        .place = {options->env, options->worker, options->dir, options->data, options->adds_data}};
    w->finder.spill = &w->spill;
    return w;
}

static void clear_memory(struct write_set *w)
{
    for (struct chunk *c; (c = w->chunk) != NULL;) {
        w->chunk = c->older;
        mem_free(c);
    }
    memset(w->first, 0, sizeof w->first);
    memset(w->fingers, 0, sizeof w->fingers);
    w->memory = w->count = 0;
}

void write_set_free(struct write_set *w)
{
    if (w == NULL) return;
    clear_memory(w);
    spill_cursor_deinit(&w->finder);
    spill_deinit(&w->spill);
    buf_deinit(&w->found);
    mem_free(w->voided_writes.at);
    mem_free(w->voided_checks.at);
    mem_free(w);
}

uint64_t write_set_spilled_bytes(const struct write_set *w) { return w->spill.file.bytes; }
uint64_t write_set_comparisons(const struct write_set *w) { return w->comparisons; }

/* ---- visibility ---- */

static void add_voided(struct voided_list *list, uint64_t keep, uint64_t last)
{
    if (keep >= last) return;
    for (; list->count != 0 && list->at[list->count - 1].last >= keep; list->count--)
        keep = MIN(keep, list->at[list->count - 1].after);
    if (list->count == list->cap) {
        list->cap = MAX(4, 2 * list->cap);
        list->at = mem_realloc(list->at, list->cap * sizeof *list->at);
    }
    list->at[list->count++] = (struct voided){keep, last};
}

static bool is_voided(const struct voided_list *list, uint64_t number)
{
    size_t at = 0; /* the first that ends at or above it */
    for (size_t end = list->count; at < end;) {
        size_t middle = at + (end - at) / 2;
        if (list->at[middle].last < number) at = middle + 1;
        else end = middle;
    }
    return at != list->count && number > list->at[at].after;
}

void write_set_roll_back(struct write_set *w, uint64_t keep, uint64_t last)
{
    add_voided(&w->voided_writes, keep, last);
}

void write_set_void_checks(struct write_set *w, uint64_t first, uint64_t last)
{
    ASSERT(first != 0);
    add_voided(&w->voided_checks, first - 1, last);
}

static bool is_visible(const struct write_set *w, uint64_t sequence, uint64_t sequence_max)
{
    return sequence <= sequence_max && !is_voided(&w->voided_writes, sequence);
}

static struct later_checks *first_in_force(const struct write_set *w, struct later_checks *later)
{
    while (later != NULL && is_voided(&w->voided_checks, later->savepoint)) later = later->older;
    return later;
}

static const struct version *first_visible(const struct write_set *w, const struct version *v, uint64_t sequence_max)
{
    while (v != NULL && !is_visible(w, v->sequence, sequence_max)) v = v->older;
    return v;
}

/* ---- folding ---- */

#define VERSION_OF_NO_KEY 1u /* a version is a commit timestamp, and none is this low */

/* A transaction that has seen two versions of one key, such as its snapshot's and the newest, cannot commit: whichever the key has
 * by then, one read was wrong. */
static struct key_checks combine_checks(const struct key_checks *older, const struct key_checks *newer)
{
    struct key_checks both = older->has_version ? *older : *newer;
    if (older->has_version && newer->has_version) {
        if (older->version != newer->version && !MUTATION("txn_first_version_counts")) both.version = VERSION_OF_NO_KEY;
        both.read_at = MIN(older->read_at, newer->read_at);
    }
    both.lock = MAX(older->lock, newer->lock);
    both.locked_at = older->locked_at != 0 ? older->locked_at : newer->locked_at;
    both.may_retake = both.locked_at != 0 && (older->may_retake || older->locked_at == 0) &&
                      (newer->may_retake || newer->locked_at == 0);
    both.must_exist = older->must_exist || newer->must_exist;
    both.unchanged_since = older->unchanged_since != 0 ? older->unchanged_since : newer->unchanged_since;
    return both;
}

/* A key that the transaction has written or deleted before may be stored. */
static void doubt_that_new(struct key_write *write)
{
    if (write->kind == ITEM_PUT && write->number == TXN_NEW_KEY && !MUTATION("deleted_key_counts_as_new"))
        write->number = 0;
}

static void fold_older(struct key_state *state, const struct key_checks *checks, const struct key_write *write,
                       uint64_t sequence)
{
    state->checks = combine_checks(checks, &state->checks);
    if (write == NULL) return;
    if (state->write.kind == 0) {
        state->write = *write;
        state->sequence = sequence;
    } else {
        doubt_that_new(&state->write);
    }
    state->write.must_be_absent = state->write.must_be_absent || write->must_be_absent;
}

static void fold_node(const struct write_set *w, const struct node *n, uint64_t sequence_max, struct key_state *state)
{
    const struct version *v = first_visible(w, n->newest, sequence_max);
    const struct later_checks *later = first_in_force(w, n->later);
    if (later != NULL) fold_older(state, &later->checks, NULL, 0);
    fold_older(state, &n->checks, v != NULL ? &v->write : NULL, v != NULL ? v->sequence : 0);
}

static void put_checks(const struct key_checks *checks, struct buf *out)
{
    buf_put_u8(out, (uint8_t)checks->lock);
    buf_put_u8(out, (uint8_t)(checks->has_version | checks->must_exist << 1 | checks->may_retake << 2));
    buf_put_varint(out, checks->version);
    buf_put_varint(out, checks->read_at);
    buf_put_varint(out, checks->unchanged_since);
    buf_put_varint(out, checks->locked_at);
}

static struct key_checks get_checks(struct reader *in)
{
    struct key_checks checks = {.lock = (enum lock_mode)reader_u8(in)};
    uint8_t bits = reader_u8(in);
    checks.has_version = bits & 1;
    checks.must_exist = bits & 2;
    checks.may_retake = bits & 4;
    checks.version = reader_varint(in);
    checks.read_at = reader_varint(in);
    checks.unchanged_since = reader_varint(in);
    checks.locked_at = reader_varint(in);
    return checks;
}

/* Where a write's value and patch are, if its record does not have them. */
struct apart {
    struct spill_block value, patch;
};

static bool goes_apart(const struct key_write *write) { return write->value.n + write->patch.n >= APART_BYTES_MIN; }

/* A spilled record: each savepoint and its checks, then the writes. Both are newest first, and the savepoints end with 0. */
static void put_record(const struct write_set *w, const struct node *n, struct reader *aparts, struct buf *out)
{
    for (struct later_checks *later = n->later; (later = first_in_force(w, later)) != NULL; later = later->older) {
        buf_put_varint(out, later->savepoint);
        put_checks(&later->checks, out);
    }
    buf_put_varint(out, 0);
    put_checks(&n->checks, out);
    for (const struct version *v = n->newest; (v = first_visible(w, v, UINT64_MAX)) != NULL; v = v->older) {
        buf_put_varint(out, v->sequence);
        buf_put_u8(out, (uint8_t)v->write.kind);
        buf_put_u8(out, v->write.must_be_absent);
        buf_put_varint(out, v->write.number);
        bool is_apart = goes_apart(&v->write);
        buf_put_u8(out, is_apart);
        buf_put_lp(out, is_apart ? reader_bytes(aparts, sizeof(struct apart)) : v->write.value);
        buf_put_lp(out, is_apart ? BYTES_LIT("") : v->write.patch);
    }
}

/* `stored` is a struct apart. */
static enum status read_apart(const struct write_set *w, struct bytes stored, struct buf *space, struct key_write *out,
                              struct error *err)
{
    struct apart apart;
    ASSERT(stored.n == sizeof apart);
    memcpy(&apart, stored.p, sizeof apart);
    buf_clear(space);
    uint8_t *value = buf_extend(space, (size_t)apart.value.bytes + apart.patch.bytes),
            *patch = value + apart.value.bytes;
    enum status st = spill_file_read(w->spill.place, &w->spill.file, apart.value, value, err);
    if (st == ST_OK && apart.patch.bytes != 0)
        st = spill_file_read(w->spill.place, &w->spill.file, apart.patch, patch, err);
    out->value = bytes_of(value, apart.value.bytes);
    out->patch = bytes_of(patch, apart.patch.bytes);
    return st;
}

/* If it gives the state its write, that lies in the record or in `space`. */
static enum status fold_record(const struct write_set *w, struct bytes record, uint64_t sequence_max, struct buf *space,
                               struct key_state *state, struct error *err)
{
    struct reader in = reader_of(record);
    bool has_later = false;
    for (uint64_t savepoint; (savepoint = reader_varint(&in)) != 0;) {
        struct key_checks later = get_checks(&in);
        if (has_later || is_voided(&w->voided_checks, savepoint)) continue;
        fold_older(state, &later, NULL, 0);
        has_later = true;
    }
    struct key_checks checks = get_checks(&in);
    struct key_write write = {0};
    uint64_t sequence = 0;
    bool visible = false, is_apart = false;
    while (!visible && reader_left(&in) != 0) {
        sequence = reader_varint(&in);
        visible = is_visible(w, sequence, sequence_max);
        write.kind = (enum txn_item_kind)reader_u8(&in);
        write.must_be_absent = reader_u8(&in) != 0;
        write.number = reader_varint(&in);
        is_apart = reader_u8(&in) != 0;
        write.value = reader_lp(&in);
        write.patch = reader_lp(&in);
    }
    bool is_read = visible && is_apart && state->write.kind == 0;
    enum status st = is_read ? read_apart(w, write.value, space, &write, err) : ST_OK;
    if (st == ST_OK) fold_older(state, &checks, visible ? &write : NULL, sequence);
    return st;
}

/* ---- the keys in memory ---- */

static void *allocate(struct write_set *w, size_t size)
{
    size = (size + 7) & ~(size_t)7;
    if (w->chunk == NULL || w->chunk->size - w->chunk->used < size) {
        size_t room = MAX(size, MIN(MAX(w->memory, CHUNK_BYTES_MIN), CHUNK_BYTES_MAX));
        struct chunk *c = mem_alloc(sizeof *c + room);
        *c = (struct chunk){.older = w->chunk, .size = room};
        w->chunk = c;
    }
    w->memory += size;
    w->chunk->used += size;
    return w->chunk->bytes + w->chunk->used - size;
}

static struct bytes keep_bytes(struct write_set *w, struct bytes b)
{
    return b.n != 0 ? bytes_of(memcpy(allocate(w, b.n), b.p, b.n), b.n) : (struct bytes){0};
}

static struct node **link_after(struct write_set *w, struct node *n, unsigned level)
{
    return n != NULL ? &n->next[level] : &w->first[level];
}

static bool is_below(struct write_set *w, const struct node *n, struct bytes key, bool to_end)
{
    w->comparisons += n != NULL;
    return n != NULL && (to_end || bytes_compare(n->key, key) < 0);
}

/* A statement writes a row and its index entries in turn, so each table and index should have its own finger. */
static struct node **finger_for(struct write_set *w, struct bytes key)
{
    return w->fingers[key.n >= GROUP_BYTES ? key.p[GROUP_BYTES - 1] % FINGERS : 0].below;
}

/* The last node below the key; with to_end, the last of all. Large statements go through keys in order, so a search goes on from
 * the last one if it can, and climbs only as many levels as it has to. */
static struct node *node_below(struct write_set *w, struct bytes key, bool to_end)
{
    struct node **finger = finger_for(w, key);
    unsigned levels = LEVELS;
    if (is_below(w, finger[0], key, to_end))
        for (levels = 0; levels < LEVELS && is_below(w, *link_after(w, finger[levels], levels), key, to_end);) levels++;
    struct node *below = levels < LEVELS ? finger[levels] : NULL;
    for (unsigned level = levels; level-- != 0;) {
        while (is_below(w, *link_after(w, below, level), key, to_end)) below = *link_after(w, below, level);
        finger[level] = below;
    }
    return finger[0];
}

static struct node *node_from(struct write_set *w, struct bytes key)
{
    struct node *below = node_below(w, key, false);
    return below != NULL ? below->next[0] : w->first[0];
}

static struct node *node_for(struct write_set *w, struct bytes key)
{
    struct node *below = node_below(w, key, false), *next = *link_after(w, below, 0);
    if (next != NULL && bytes_equal(next->key, key)) return next;
    unsigned levels = 1;
    for (uint64_t bits = hash_u64(w->count++); levels < LEVELS && (bits & 3) == 0; bits >>= 2) levels++;
    struct node *n = allocate(w, sizeof *n + levels * sizeof(struct node *));
    *n = (struct node){.key = keep_bytes(w, key), .previous = below};
    struct node **finger = finger_for(w, key);
    for (unsigned level = 0; level < levels; level++) {
        /* The search has not looked at the levels above those that it climbed. */
        while (level != 0 && is_below(w, *link_after(w, finger[level], level), key, false))
            finger[level] = *link_after(w, finger[level], level);
        struct node **link = link_after(w, finger[level], level);
        n->next[level] = *link;
        *link = n;
    }
    if (next != NULL) next->previous = n;
    return n;
}

struct spilling {
    const struct write_set *set;
    const struct node *node;
    struct buf record;
    struct reader aparts; /* those of the records that are still to come */
};

static void next_to_spill(void *ctx, struct bytes *out_key, struct bytes *out_value)
{
    struct spilling *s = ctx;
    buf_clear(&s->record);
    put_record(s->set, s->node, &s->aparts, &s->record);
    *out_key = s->node->key;
    *out_value = buf_view(&s->record);
    s->node = s->node->next[0];
}

/* Appends a struct apart for each, in the order in which put_record meets them. */
static enum status spill_long_values(struct write_set *w, struct buf *out, struct error *err)
{
    struct spill *s = &w->spill;
    for (const struct node *n = w->first[0]; n != NULL; n = n->next[0]) {
        for (const struct version *v = n->newest; (v = first_visible(w, v, UINT64_MAX)) != NULL; v = v->older) {
            struct apart apart = {0};
            if (!goes_apart(&v->write)) continue;
            enum status st = spill_file_write(s->place, &s->file, v->write.value, &apart.value, err);
            if (st == ST_OK && v->write.patch.n != 0)
                st = spill_file_write(s->place, &s->file, v->write.patch, &apart.patch, err);
            if (st != ST_OK) return st;
            buf_put(out, &apart, sizeof apart);
        }
    }
    return ST_OK;
}

static enum status spill_if_full(struct write_set *w, struct error *err)
{
    enum { BYTES_UNDER_PRESSURE = 256 << 10 };
    bool spills_early = w->memory > BYTES_UNDER_PRESSURE && data_memory_is_short(w->spill.place.data);
    if (w->memory <= w->memory_max && !spills_early) return ST_OK;
    struct buf aparts = {0};
    enum status st = spill_long_values(w, &aparts, err);
    struct spilling s = {.set = w, .node = w->first[0], .aparts = reader_of(buf_view(&aparts))};
    if (st == ST_OK) st = spill_write_run(&w->spill, w->count, next_to_spill, &s, err);
    buf_deinit(&aparts);
    buf_deinit(&s.record);
    if (st == ST_OK) clear_memory(w);
    return st;
}

static bool demand_the_same(const struct key_checks *a, const struct key_checks *b)
{
    return a->lock == b->lock && a->locked_at == b->locked_at && a->may_retake == b->may_retake &&
           a->has_version == b->has_version && a->must_exist == b->must_exist &&
           a->unchanged_since == b->unchanged_since && (!a->has_version || a->version == b->version);
}

/* Checks only grow stronger, so a key's list stays short however many savepoints there are. */
static void add_later_checks(struct write_set *w, struct node *n, uint64_t savepoint, const struct key_checks *checks)
{
    struct later_checks *older = n->later = first_in_force(w, n->later);
    struct key_checks all = older != NULL ? combine_checks(&older->checks, checks) : *checks;
    ASSERT(older == NULL || older->savepoint <= savepoint);
    if (older != NULL && demand_the_same(&older->checks, &all)) return;
    if (older == NULL || older->savepoint != savepoint) {
        n->later = allocate(w, sizeof *n->later);
        *n->later = (struct later_checks){.older = older, .savepoint = savepoint};
    }
    n->later->checks = all;
}

enum status write_set_check(struct write_set *w, struct bytes key, uint64_t savepoint, const struct key_checks *checks,
                            struct error *err)
{
    struct node *n = node_for(w, key);
    if (savepoint != 0) add_later_checks(w, n, savepoint, checks);
    else n->checks = combine_checks(&n->checks, checks);
    return spill_if_full(w, err);
}

enum status write_set_write(struct write_set *w, struct bytes key, uint64_t sequence, const struct key_write *write,
                            struct error *err)
{
    struct node *n = node_for(w, key);
    struct version *v = allocate(w, sizeof *v);
    *v = (struct version){.older = first_visible(w, n->newest, UINT64_MAX), .sequence = sequence, .write = *write};
    v->write.value = keep_bytes(w, write->value);
    v->write.patch = keep_bytes(w, write->patch);
    v->write.must_be_absent = write->must_be_absent || (v->older != NULL && v->older->write.must_be_absent);
    if (v->older != NULL) doubt_that_new(&v->write);
    n->newest = v;
    return spill_if_full(w, err);
}

enum status write_set_find(struct write_set *w, struct bytes key, struct key_state *out, struct error *err)
{
    return write_set_find_as_of(w, key, UINT64_MAX, out, err);
}

enum status write_set_find_as_of(struct write_set *w, struct bytes key, uint64_t sequence_max, struct key_state *out,
                                 struct error *err)
{
    const struct node *n = node_from(w, key);
    *out = (struct key_state){.key = key};
    if (n != NULL && bytes_equal(n->key, key)) fold_node(w, n, sequence_max, out);
    if (spill_is_above_all(&w->spill, key)) return ST_OK;
    uint64_t hash = hash64(key, 0);
    for (size_t run = w->spill.run_count; run-- != 0;) {
        if (!spill_may_have(&w->spill, run, key, hash)) continue;
        bool had_write = out->write.kind != 0;
        w->finder.valid = w->finder.valid && w->finder.run == run;
        w->finder.run = run;
        enum status st = spill_seek(&w->finder, key, false, err);
        if (st == ST_OK && w->finder.valid && bytes_equal(w->finder.key, key))
            st = fold_record(w, w->finder.value, sequence_max, &w->found, out, err);
        if (st != ST_OK) return st;
        if (had_write) continue;
        out->write.patch = (struct bytes){0};
        if (out->write.value.p == w->found.p) continue;
        buf_clear_keep(&w->found, APART_BYTES_MIN);
        buf_put_bytes(&w->found, out->write.value);
        out->write.value = buf_view(&w->found);
    }
    return ST_OK;
}

/* ---- iterating ---- */

struct write_set_iterator {
    struct write_set *set;
    struct buf lo, hi;
    bool reverse, begun;
    uint64_t sequence_max;
    const struct node *node; /* NULL: the keys in memory are exhausted */
    struct spill_cursor *cursors;
    /* The cursors that are valid. The one whose key comes next is last; of equal keys, that of the newest run. */
    struct spill_cursor **queue;
    size_t queued;
    size_t given;     /* how many at the end of the queue are at the key that was returned last */
    struct buf value; /* of that key, if it lay apart */
};

struct write_set_iterator *write_set_iterate(struct write_set *w, struct bytes lo, struct bytes hi, bool reverse,
                                             uint64_t sequence_max)
{
    struct write_set_iterator *it = mem_zalloc(sizeof *it);
    *it = (struct write_set_iterator){.set = w, .reverse = reverse, .sequence_max = sequence_max};
    buf_put_bytes(&it->lo, lo);
    buf_put_bytes(&it->hi, hi);
    it->node = reverse ? node_below(w, hi, hi.n == 0) : node_from(w, lo);
    if (w->spill.run_count == 0) return it;
    it->cursors = mem_zalloc(w->spill.run_count * sizeof *it->cursors);
    it->queue = mem_alloc(w->spill.run_count * sizeof(struct spill_cursor *));
    return it;
}

void write_set_iterator_free(struct write_set_iterator *it)
{
    if (it == NULL) return;
    for (size_t i = 0; it->cursors != NULL && i < it->set->spill.run_count; i++) spill_cursor_deinit(&it->cursors[i]);
    mem_free(it->cursors);
    mem_free(it->queue);
    buf_deinit(&it->lo);
    buf_deinit(&it->hi);
    buf_deinit(&it->value);
    mem_free(it);
}

/* Negative if the iterator comes to a before b. */
static int compare_in_order(const struct write_set_iterator *it, struct bytes a, struct bytes b)
{
    return it->reverse ? bytes_compare(b, a) : bytes_compare(a, b);
}

static void enqueue(struct write_set_iterator *it, struct spill_cursor *c)
{
    size_t at = 0;
    if (!c->valid) return;
    for (size_t end = it->queued; at < end;) {
        size_t middle = at + (end - at) / 2;
        int order = compare_in_order(it, c->key, it->queue[middle]->key);
        if (order < 0 || (order == 0 && c->run > it->queue[middle]->run)) at = middle + 1;
        else end = middle;
    }
    memmove(it->queue + at + 1, it->queue + at, (it->queued++ - at) * sizeof(struct spill_cursor *));
    it->queue[at] = c;
}

static enum status position_cursors(struct write_set_iterator *it, struct error *err)
{
    struct spill *spill = &it->set->spill;
    enum status st = ST_OK;
    for (size_t run = 0; !it->begun && run < spill->run_count && st == ST_OK; run++) {
        if (!spill_overlaps(spill, run, buf_view(&it->lo), buf_view(&it->hi))) continue;
        it->cursors[run] = (struct spill_cursor){.spill = spill, .run = run};
        st = spill_seek(&it->cursors[run], buf_view(it->reverse ? &it->hi : &it->lo), it->reverse, err);
        enqueue(it, &it->cursors[run]);
    }
    it->begun = true;
    for (; it->given != 0 && st == ST_OK; it->given--) {
        struct spill_cursor *c = it->queue[--it->queued];
        st = spill_step(c, it->reverse, err);
        enqueue(it, c);
    }
    return st;
}

enum status write_set_next(struct write_set_iterator *it, struct key_state *out, struct error *err)
{
    enum status st = position_cursors(it, err);
    if (st != ST_OK) return st;
    const struct node *n = it->node;
    const struct spill_cursor *next = it->queued != 0 ? it->queue[it->queued - 1] : NULL;
    if (n == NULL && next == NULL) return ST_NOT_FOUND;
    bool in_memory = n != NULL && (next == NULL || compare_in_order(it, n->key, next->key) <= 0);
    struct bytes key = in_memory ? n->key : next->key;
    if (bytes_compare(key, buf_view(&it->lo)) < 0 || (it->hi.n != 0 && bytes_compare(key, buf_view(&it->hi)) >= 0))
        return ST_NOT_FOUND;
    *out = (struct key_state){.key = key};
    if (in_memory) {
        fold_node(it->set, n, it->sequence_max, out);
        it->node = it->reverse ? n->previous : n->next[0];
    }
    for (; st == ST_OK && it->given < it->queued; it->given++) {
        const struct spill_cursor *c = it->queue[it->queued - 1 - it->given];
        if (!bytes_equal(c->key, key)) break;
        st = fold_record(it->set, c->value, it->sequence_max, &it->value, out, err);
    }
    return st;
}
