/* snapshot.c - what the senders and the receivers of snapshots share: messages, rates and checks. See snapshot_internal.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/mem.h"
#include "replica/repair/snapshot_internal.h"

#define PATIENCE_MAX_NS (120 * NS_PER_S)

void snapshot_chunk_free(struct chunk *c)
{
    link_remove(&c->link);
    buf_deinit(&c->rows);
    mem_free(c);
}

struct chunk *snapshot_chunk_first(const struct list *chunks)
{
    return list_empty(chunks) ? NULL : CONTAINER_OF(list_first(chunks), struct chunk, link);
}

/* The other end may be silent for about as long as it would take to come this far again. */
bool snapshot_is_silent(uint64_t begun_ns, uint64_t active_ns, uint64_t now)
{
    return now > active_ns + MIN(MAX(active_ns - begun_ns, IDLE_NS), PATIENCE_MAX_NS);
}

/* A broadcast table has a learner on every node, and those are left out. */
bool snapshot_may_serve(const struct raft_member *member, store_addr_t receiver_store)
{
    return member->store != receiver_store &&
           (member->roles != RAFT_LEARNER || store_addr_node(member->store) == store_addr_node(receiver_store));
}

static int compare_u64(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

size_t snapshot_sessions(const struct windows *windows, uint64_t **out)
{
    size_t n = 0;
    uint64_t *sessions = mem_alloc((windows->sessions.count + 1) * sizeof *sessions);
    for (size_t i = 0; windows_each(windows, &i, &sessions[n]);) n++;
    qsort(sessions, n, sizeof *sessions, compare_u64);
    *out = sessions;
    return n;
}

/* ---- rates ---- */

/* The bounds are for each partition that copies. */
void snapshot_share_rates(struct host *h)
{
    uint64_t senders = MAX(h->stats.copying, 1);
    pace_set_bounds(&h->copies.out, h->copies.min_rate * senders, h->copies.rate * senders);
    pace_set_bounds(&h->copies.in, h->copies.min_rate * MAX(h->copies.count, 1), 0);
}

void host_copy_rates(struct host *h, uint64_t min_bytes_per_s, uint64_t max_bytes_per_s)
{
    h->copies.min_rate = MIN(min_bytes_per_s, PACE_TOP);
    h->copies.rate = MIN(max_bytes_per_s, PACE_TOP);
    snapshot_share_rates(h);
}

/* ---- messages ---- */

void snapshot_put_head(struct buf *b, const struct replica *r, uint64_t to, uint64_t id, uint32_t sequence)
{
    buf_clear(b);
    buf_put_u64(b, r->partition_id);
    buf_put_u64(b, r->replica_id);
    buf_put_u64(b, to);
    buf_put_u64(b, id);
    buf_put_u32(b, sequence);
}

static void send_message(struct host *h, store_addr_t to)
{
    mesh_send(h->mesh, store_addr_node(to), store_addr_store(to), MESH_URGENT, MESH_SNAPSHOT_ACK,
              buf_view(&h->message));
}

void snapshot_ack(struct replica *r, struct snapshot_peer to, uint64_t id, uint32_t sequence, enum snapshot_word word)
{
    ASSERT(word < NOTE_BEGUN);
    snapshot_put_head(&r->host->message, r, to.replica_id, id, sequence);
    buf_put_u8(&r->host->message, (uint8_t)word);
    send_message(r->host, to.store);
}

void snapshot_tell(struct replica *r, struct snapshot_peer to, enum snapshot_word word,
                   const struct snapshot_note *note)
{
    struct buf *b = &r->host->message;
    ASSERT(word >= NOTE_BEGUN);
    snapshot_put_head(b, r, to.replica_id, note->id, 0);
    buf_put_u8(b, (uint8_t)word);
    buf_put_u64(b, r->host->self);
    buf_put_u64(b, note->receiver.replica_id);
    buf_put_u64(b, note->receiver.store);
    buf_put_u64(b, note->index);
    buf_put_u64(b, note->progress.bytes);
    buf_put_u64(b, note->progress.bytes_all);
    buf_put_u64(b, note->progress.keys);
    buf_put_u64(b, note->stream_id);
    buf_put_lp(b, note->last_key);
    send_message(r->host, to.store);
}

static bool read_note(struct reader *in, struct snapshot_note *note)
{
    note->receiver.replica_id = reader_u64(in);
    note->receiver.store = reader_u64(in);
    note->index = reader_u64(in);
    note->progress.bytes = reader_u64(in);
    note->progress.bytes_all = reader_u64(in);
    note->progress.keys = reader_u64(in);
    note->stream_id = reader_u64(in);
    note->last_key = reader_lp(in);
    return reader_done(in);
}

void snapshot_on_ack(struct host *h, const struct mesh_frame *f)
{
    struct reader in = reader_of(f->body);
    uint64_t partition = reader_u64(&in);
    struct snapshot_peer from = {reader_u64(&in)};
    uint64_t to = reader_u64(&in);
    struct snapshot_note note = {.id = reader_u64(&in)};
    uint32_t sequence = reader_u32(&in);
    uint8_t word = reader_u8(&in);
    struct replica *r = host_replica(h, partition);
    if (in.failed || word >= SNAPSHOT_WORDS || r == NULL || r->replica_id != to) return;
    if (word < NOTE_BEGUN) {
        struct snapshot_source *source = r->copies.sources;
        while (source != NULL && source->receiver.replica_id != from.replica_id) source = source->next;
        if (source != NULL && reader_done(&in))
            snapshot_send_on_ack(source, note.id, sequence, (enum snapshot_word)word);
        return;
    }
    from.store = reader_u64(&in);
    if (!read_note(&in, &note) || store_addr_node(from.store) != f->from_node) return;
    if (word >= NOTE_QUERY) snapshot_receive_on_note(r, from, (enum snapshot_word)word, &note);
    else snapshot_source_on_note(r, (enum snapshot_word)word, &note);
}

/* ---- both ends ---- */

void snapshot_tick(struct replica *r, uint64_t now)
{
    snapshot_sources_tick(r, now);
    snapshot_receive_tick(r, now);
}

void snapshot_abort_all(struct replica *r)
{
    while (r->copies.sources != NULL) snapshot_source_end(r->copies.sources, COPY_GIVEN_UP);
    if (r->copies.receive != NULL) snapshot_receive_abort(r->copies.receive, "the replica is dropped");
}

void snapshot_free_all(struct replica *r)
{
    while (r->copies.sources != NULL) snapshot_source_end(r->copies.sources, COPY_GIVEN_UP);
    if (r->copies.receive != NULL) snapshot_receive_free(r->copies.receive);
}

/* ---- checking ---- */

const char *replica_copies_check(const struct replica *r)
{
    bool are_own = r->copies.receive == NULL || snapshot_receive_is_of(r->copies.receive, r);
    for (const struct snapshot_source *s = r->copies.sources; s != NULL; s = s->next) {
        are_own = are_own && s->replica == r;
        if (s->state == STATE_HELD && s->snapshot == NULL) return "copies: a source has lost its rows";
    }
    return are_own ? NULL : "copies: it lists another replica's snapshot";
}

static unsigned count_copies(const struct replica *r)
{
    unsigned count = r->copies.receive != NULL;
    for (const struct snapshot_source *s = r->copies.sources; s != NULL; s = s->next) count += s->send != NULL;
    return count;
}

const char *host_copies_check(const struct host *h)
{
    struct replica *r;
    unsigned count = 0;
    for (size_t i = 0; host_each_replica(h, &i, &r);) count += count_copies(r);
    for (const struct link *k = list_first(&h->drop.waiting); k != NULL; k = list_next(&h->drop.waiting, k))
        count += count_copies(CONTAINER_OF(k, struct replica, busy));
    return count != h->copies.count ? "copies: the store miscounts its snapshots" : NULL;
}
