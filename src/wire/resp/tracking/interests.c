/* interests.c - which connection has to hear of which key, and when.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A reply and the report of a change take different ways, so either may come first. What has to wait for a reply becomes a note. Other
 * keys never wait, so a blocked command delays no invalidation. */
#include "base/mem.h"
#include "base/mutation.h"
#include "wire/resp/resp_peers.h"
#include "wire/resp/tracking/tracking_internal.h"

#define INTEREST_BYTES_MAX (32u << 20) /* of a front end; less if the clients' budget is small */
#define OWN_WRITES_MAX     4096u
#define NEVER              UINT64_MAX

/* A key that a client may have cached, or that one of its pending commands uses. */
struct interest {
    struct link by_age;
    struct interest *previous, *next; /* those of other trackers in the same key */
    struct tracker *tracker;
    struct tracked_key key;                     /* the name lies behind the struct */
    uint64_t first_read, last_read, last_write; /* positions; first_read may be NEVER */
};

enum note_kind {
    NOTE_INVALIDATE, /* a pending reply may have the old value */
    NOTE_CHANGED,    /* a pending write may be the one that made this change */
    NOTE_WROTE,
    NOTE_READ, /* with BCAST, which needs an interest only until the reply */
};

/* The key's name follows it in tracker.notes. */
struct note {
    enum note_kind kind;
    uint32_t name_size;
    uint64_t position, hash, writer;
};

static void add_note(struct tracker *t, enum note_kind kind, struct tracked_key key, uint64_t writer)
{
    struct note note = {kind, (uint32_t)key.name.n, last_position(t->conn), key.hash, writer};
    if (t->notes.n - t->notes_at > BACKLOG_BYTES_MAX) {
        t->drops_all_at = note.position;
        return;
    }
    buf_put(&t->notes, &note, sizeof note);
    buf_put_bytes(&t->notes, key.name);
}

static size_t size_of(const struct interest *i) { return sizeof *i + 4 * sizeof(struct map_slot) + i->key.name.n; }

/* The caller takes it out of its tracker's map. */
static void free_interest(struct interest *i)
{
    struct tracking *all = i->tracker->conn->door->tracking;
    if (i->next != NULL) i->next->previous = i->previous;
    if (i->previous != NULL) i->previous->next = i->next;
    else if (i->next != NULL) map_set(&all->interests, i->key.hash, i->next);
    else map_remove(&all->interests, i->key.hash);
    link_remove(&i->by_age);
    ASSERT(all->interest_bytes >= size_of(i));
    all->interest_bytes -= size_of(i);
    all->interest_count--;
    mem_free(i);
}

static void forget(struct interest *i)
{
    struct map *own = &i->tracker->interests;
    map_remove(own, i->key.hash);
    if (own->count == 0) map_deinit(own);
    free_interest(i);
}

const struct row_node *interest_prefix(const struct tracker *t, struct bytes name)
{
    if (!t->mode.broadcasts) return NULL;
    const struct row_node *below = row_tree_below(&t->prefixes, name);
    return below != NULL && has_prefix(name, below->key) ? below : row_tree_find(&t->prefixes, name);
}

static bool is_broadcast(const struct tracker *t, struct bytes name) { return interest_prefix(t, name) != NULL; }

/* Takes back what the client has got of the key, and what it is about to get. */
static void invalidate_reads(struct interest *i)
{
    struct tracker *t = i->tracker;
    uint64_t answered = MUTATION("invalidation_overtakes_reply") ? last_position(t->conn) : t->conn->answered;
    if (i->first_read <= answered && !t->mode.broadcasts) outbox_add_key(t, i->key.name);
    if (i->last_read > answered) add_note(t, NOTE_INVALIDATE, i->key, 0);
    i->first_read = NEVER;
    i->last_read = 0;
}

static void forget_if_unused(struct interest *i)
{
    const struct tracker *t = i->tracker;
    bool is_read = t->mode.broadcasts ? i->last_read > t->conn->answered : i->first_read != NEVER;
    if (!is_read && i->last_write <= t->conn->answered) forget(i);
}

static void evict(struct interest *i)
{
    invalidate_reads(i);
    forget(i);
}

void interest_invalidate(struct tracker *t, struct tracked_key key)
{
    struct interest *i = map_get(&t->interests, key.hash);
    if (is_broadcast(t, key.name)) outbox_add_key(t, key.name);
    if (i == NULL) return;
    invalidate_reads(i);
    forget_if_unused(i);
}

/* Evicts until there is room for so many more keys. */
static void keep_within_bounds(struct resp_door *d, size_t more_keys)
{
    struct tracking *all = d->tracking;
    size_t bytes_max = MIN(budget_limit(d->config.budget) / 8, INTEREST_BYTES_MAX);
    while (all->interest_bytes > bytes_max ||
           (d->tracked_keys_max != 0 && all->interests.count + more_keys > d->tracked_keys_max))
        evict(CONTAINER_OF(list_first(&all->by_age), struct interest, by_age));
}

PEERS_ANSWER(tracking_answer_keys_max)
{
    d->tracked_keys_max = reader_u64(body);
    if (d->tracking != NULL) keep_within_bounds(d, 0);
}

/* ---- a connection's commands ---- */

static struct interest *new_interest(struct tracker *t, struct tracked_key key)
{
    struct tracking *all = t->conn->door->tracking;
    keep_within_bounds(t->conn->door, map_get(&all->interests, key.hash) == NULL);
    struct interest *i = mem_alloc(sizeof *i + key.name.n);
    *i = (struct interest){.tracker = t, .key = {key.hash, bytes_of(i + 1, key.name.n)}, .first_read = NEVER};
    if (key.name.n != 0) memcpy(i + 1, key.name.p, key.name.n);
    i->next = map_set(&all->interests, key.hash, i);
    if (i->next != NULL) i->next->previous = i;
    map_set(&t->interests, key.hash, i);
    all->interest_bytes += size_of(i);
    all->interest_count++;
    return i;
}

static struct interest *use(struct tracker *t, struct tracked_key key)
{
    struct interest *i = map_get(&t->interests, key.hash);
    if (i != NULL && bytes_equal(i->key.name, key.name)) {
        link_remove(&i->by_age);
    } else {
        if (i != NULL) evict(i);
        i = new_interest(t, key);
    }
    list_push_back(&t->conn->door->tracking->by_age, &i->by_age);
    t->last_use = last_position(t->conn);
    return i;
}

void interest_read(struct tracker *t, struct tracked_key key)
{
    if (t->mode.broadcasts && (resp_conn_quiet(t->conn) || !is_broadcast(t, key.name))) return;
    struct interest *i = use(t, key);
    i->last_read = t->last_use;
    i->first_read = MIN(i->first_read, i->last_read);
    t->is_empty = false;
    if (t->mode.broadcasts) add_note(t, NOTE_READ, key, 0);
}

void interest_write(struct tracker *t, struct tracked_key key, bool may_block)
{
    if (t->mode.broadcasts && !is_broadcast(t, key.name)) return;
    struct interest *i = use(t, key);
    if (i->last_write == t->last_use) return;
    if (!may_block) i->last_write = t->last_use;
    add_note(t, NOTE_WROTE, key, 0);
}

static bool is_writing(const struct tracker *t, struct tracked_key key)
{
    const struct interest *i = map_get(&t->interests, key.hash);
    return i != NULL && i->last_write > t->conn->answered;
}

void interest_wrote(struct tracker *t, struct tracked_key key, uint64_t writer)
{
    if (!is_writing(t, key)) return;
    if (t->own_writes.count == OWN_WRITES_MAX) { /* those that changed nothing are never reported */
        map_deinit(&t->older_own_writes);
        t->older_own_writes = t->own_writes;
        t->own_writes = (struct map){0};
    }
    map_set(&t->own_writes, key.hash ^ writer, t);
}

/* ---- changes ---- */

static void invalidate_unless_own(struct tracker *t, struct tracked_key key, uint64_t writer)
{
    uint64_t write = key.hash ^ writer;
    if (map_remove(&t->own_writes, write) == NULL && map_remove(&t->older_own_writes, write) == NULL)
        interest_invalidate(t, key);
}

static void hear_change(struct tracker *t, struct tracked_key key, uint64_t writer)
{
    if (is_writing(t, key)) add_note(t, NOTE_CHANGED, key, writer);
    else invalidate_unless_own(t, key, writer);
}

void interests_changed(struct tracked_table *table, struct written_key written)
{
    struct tracking *all = table->door->tracking;
    struct tracked_key key = tracked_key(all, table->id, written.key);
    uint64_t id;
    void *t;
    all->last_change[key.hash % CHANGE_BUCKETS] = ++all->change_count;
    for (struct interest *i = map_get(&all->interests, key.hash), *next; i != NULL; i = next) {
        next = i->next;
        if (!i->tracker->mode.broadcasts) hear_change(i->tracker, key, written.writer);
    }
    for (size_t at = 0; map_each(&table->broadcasters, &at, &id, &t);) hear_change(t, key, written.writer);
}

void interests_clear(struct tracker *t)
{
    uint64_t hash;
    void *i;
    for (size_t at = 0; map_each(&t->interests, &at, &hash, &i);) free_interest(i);
    map_deinit(&t->interests);
    map_deinit(&t->own_writes);
    map_deinit(&t->older_own_writes);
    buf_deinit(&t->notes);
    t->notes_at = 0;
}

void interests_drop_all(struct tracker *t)
{
    if (t->last_use > t->conn->answered) t->drops_all_at = last_position(t->conn);
    if (!t->is_empty || t->mode.broadcasts) outbox_drop_all(t); /* with BCAST, other connections may fill the cache */
    t->is_empty = t->drops_all_at == 0;
    interests_clear(t);
}

/* ---- replies ---- */

static void settle_note(struct tracker *t, const struct note *note, struct tracked_key key)
{
    struct interest *i = map_get(&t->interests, key.hash);
    bool may_have_old_value = t->mode.broadcasts || (i != NULL && i->first_read <= note->position);
    if (note->kind == NOTE_INVALIDATE) outbox_add_key(t, key.name);
    else if (note->kind == NOTE_CHANGED) invalidate_unless_own(t, key, note->writer);
    else if (note->kind == NOTE_WROTE && may_have_old_value && !t->mode.hides_own_writes) interest_invalidate(t, key);
    else if (i != NULL) forget_if_unused(i);
}

/* The interests of pending commands stay, or a pipeline that never runs dry would be told to drop everything again and again. */
static void settle_drop(struct tracker *t)
{
    t->drops_all_at = 0;
    outbox_drop_all(t);
    if (t->last_use > t->conn->answered) return;
    interests_clear(t);
    t->is_empty = true;
}

void interests_settle(struct tracker *t)
{
    struct buf name = {0}; /* a copy, as settling may add notes */
    if (t->drops_all_at != 0 && t->drops_all_at <= t->conn->answered) settle_drop(t);
    while (t->notes_at < t->notes.n) {
        struct note note;
        memcpy(&note, t->notes.p + t->notes_at, sizeof note);
        if (note.position > t->conn->answered) break;
        buf_clear(&name);
        buf_put(&name, t->notes.p + t->notes_at + sizeof note, note.name_size);
        t->notes_at += sizeof note + note.name_size;
        settle_note(t, &note, (struct tracked_key){note.hash, buf_view(&name)});
    }
    buf_deinit(&name);
    if (t->notes_at <= t->notes.n / 2) return;
    buf_consume(&t->notes, t->notes_at);
    t->notes_at = 0;
    if (t->notes.n == 0) resp_buf_recycle(&t->notes);
}
