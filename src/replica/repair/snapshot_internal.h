/* snapshot_internal.h - the protocol that copies a partition's rows to a member which is too far behind for the log.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A copy is the state at one committed entry. The leader chooses that entry, and tells the other voters, which keep their own rows as of
 * it (snapshot_source.c). Ops are deterministic, so all these *sources* have the same rows, and any of them can go on from any key. The
 * receiver (snapshot_receive.c) takes one *stream* of chunks at a time (snapshot_send.c), and asks another source when that falls silent.
 * It never mixes the rows of different entries, so it has nothing to reconcile.
 *
 * Leaders:  a source sends on when it stops leading. The receiver reports its progress to the voters, and they keep their logs for it. So
 *           a new leader knows of the copy, has the entries after it, and waits for it. A copy begins anew only if the receiver
 *           restarts, or if no source is left.
 * Loss:     a chunk or an ack that is lost with a connection is found by a probe, which is a chunk without rows, sent after a
 *           second of silence. It comes after all chunks that are on their way, so what is missing then is lost. The receiver asks for
 *           the chunks from there on, which the source keeps until they are acknowledged. Both wait the longer for each other the more
 *           has been copied. Notes are repeated, or their loss is found by NOTE_QUERY.
 * Damage:   the keys are counted over all streams. If the leader has sent all and its counter disagrees, it holds the last chunk back, and
 *           asks for a scrub, which fences it if its rows are wrong. If nobody can be compared with it for long, the copy is finished:
 *           these may be the only rows left. Otherwise a wrong count voids the copy, and so does the fencing of a source that has sent
 *           rows. Damage within a row does get copied, so the receiver is no witness at first (scrub_verdict.h).
 * Versions: before FEATURE_RANGE_COPIES a copy is one stream of plain rows, without notes, and ends with the leader's term.
 *
 * Every message begins with: partition u64 | from u64 | to u64 (replica ids) | id u64 | sequence u32. The id is that of a stream, or in a
 * note that of the copy, which its first stream shares.
 *
 * Chunk:    flags u8 | with CHUNK_FIRST: header | rows, or with CHUNK_PACKED: the copy's expected bytes u64 | the size of the rows varint |
 *           the rows as an LZ4 block, or as they are if that size is 0
 * Rows:     lp key, lp value, …
 * Header:   index u64 | term u64 | ts u64 | keys u64 | expires u64 | garbage u64 | last delete u64 | forgotten u64 |
 *           slots (replica_encode_slots) | with CHUNK_HISTORY: retention u64, watermark u64 | lp config | varint sessions |
 *           (session u64, lp window row) by rising session | with CHUNK_PACKED: the write stamp u64,
 *           lp the list of changed rows (txn/changed_rows.h)
 * Ack:      enum snapshot_word u8
 * Note:     enum snapshot_word u8 | the sender's store u64 | the fields of struct snapshot_note, each u64 | lp last key */
#ifndef CAIRN_REPLICA_REPAIR_SNAPSHOT_INTERNAL_H
#define CAIRN_REPLICA_REPAIR_SNAPSHOT_INTERNAL_H

#include "replica/host/host_internal.h"
#include "replica/txn/changed_rows.h"
#include "store/rows/history.h"
#include "table/place.h"

enum chunk_flag {
    CHUNK_FIRST = 1,
    CHUNK_LAST = 2,
    CHUNK_HISTORY = 4, /* with FIRST: the partition has, or had, history */
    CHUNK_PROBE = 8,   /* no rows; the sequence is that of the chunk to come */
    CHUNK_PACKED = 16, /* with FIRST: the copy has notes, and any source may continue it */
    CHUNK_LOCAL = 32,  /* with FIRST: no rows follow in this stream, as the receiver's own node has them */
    CHUNK_FLAGS = 63,
};

enum snapshot_word {
    /* From the receiver, about a stream. */
    ACK_OK,
    ACK_FAILED,
    ACK_INSTALLED,
    ACK_LOST,      /* the sequence is that of the first chunk that is missing */
    ACK_DISMISSED, /* the copy goes on without this stream */
    /* To a source. */
    NOTE_BEGUN,    /* from the leader, until the receiver has answered */
    NOTE_PROGRESS, /* from the receiver, each second */
    NOTE_CONTINUE, /* from the receiver: send the rows after the last key */
    NOTE_INSTALLED,
    NOTE_ABORTED,
    /* To the receiver. */
    NOTE_QUERY,  /* does the copy still go on? */
    NOTE_CANNOT, /* this member lacks the state */
    NOTE_VOID,   /* the rows so far must not be installed */
    NOTE_REST,   /* from the leader, each second: moves are paused */
    SNAPSHOT_WORDS,
};

#define PROBE_NS NS_PER_S
#define QUIET_NS (5 * PROBE_NS / 2) /* two probes or notes have failed to come */
#define IDLE_NS  (10 * NS_PER_S)

/* The other end of a message. */
struct snapshot_peer {
    uint64_t replica_id;
    store_addr_t store;
};

/* How much the receiver has, over all streams. */
struct snapshot_progress {
    uint64_t bytes, bytes_all; /* as they are sent; bytes_all is an estimate */
    uint64_t keys;
};

struct snapshot_note {
    uint64_t id;
    struct snapshot_peer receiver;
    uint64_t index;
    struct snapshot_progress progress;
    uint64_t stream_id;    /* of NOTE_CONTINUE and NOTE_CANNOT */
    struct bytes last_key; /* of NOTE_CONTINUE; empty: from the beginning */
};

struct chunk {
    struct link link;
    uint32_t sequence;
    uint8_t flags;
    struct buf rows; /* at the sender, the whole frame */
};

/* What a replica knows of a copy to another member. */
struct snapshot_source {
    struct replica *replica;
    struct snapshot_source *next; /* of replica.copies.sources */
    unsigned refs;                /* that list's, and one for each stream */
    uint64_t id, index;
    struct snapshot_peer receiver;
    enum {
        STATE_AWAITED, /* it has applied no entry beyond `index`, and so needs no snapshot of its engine yet */
        STATE_HELD,
        STATE_MISSED,
        STATE_SPOILED, /* the rows that were sent may be wrong */
    } state;
    bool has_notes; /* FEATURE_RANGE_COPIES */
    bool is_origin; /* it has begun the copy, as the leader */
    bool is_answered, has_sent;
    struct snapshot_send *send; /* NULL: none */

    /* with STATE_HELD */
    struct engine_snapshot *snapshot;
    struct row_ranges rows;
    struct buf header;                     /* of the origin */
    struct changed_rows_copy changed_rows; /* likewise */
    bool has_history, counts_keys;
    uint64_t keys_all;

    uint64_t begun_ns, heard_ns, told_ns;
    struct snapshot_progress progress;
    struct {
        uint64_t ns, bytes;
    } marks[2]; /* for the rate; the older one first */
};

static inline bool snapshot_is_head(struct bytes key)
{
    return key.n > HISTORY_SPACE_AT && key.p[HISTORY_SPACE_AT] == SPACE_HEAD;
}

/* ---- snapshot.c ---- */

void snapshot_chunk_free(struct chunk *c);
struct chunk *snapshot_chunk_first(const struct list *chunks); /* NULL: none */
void snapshot_put_head(struct buf *b, const struct replica *r, uint64_t to, uint64_t id, uint32_t sequence);
void snapshot_ack(struct replica *r, struct snapshot_peer to, uint64_t id, uint32_t sequence, enum snapshot_word word);
void snapshot_tell(struct replica *r, struct snapshot_peer to, enum snapshot_word word,
                   const struct snapshot_note *note);
/* May this member become a source for the receiver on that store? */
bool snapshot_may_serve(const struct raft_member *member, store_addr_t receiver_store);
bool snapshot_is_silent(uint64_t begun_ns, uint64_t active_ns, uint64_t now);
void snapshot_share_rates(struct host *h); /* after a change in the number of copies */
/* In a fixed order. Returns their number; the caller frees *out. */
size_t snapshot_sessions(const struct windows *windows, uint64_t **out);

/* ---- snapshot_source.c ---- */

enum copy_end { COPY_INSTALLED, COPY_REFUSED, COPY_GIVEN_UP };

void snapshot_source_on_note(struct replica *r, enum snapshot_word word, const struct snapshot_note *note);
bool snapshot_source_take_state(struct snapshot_source *source); /* false: it is not held, or not yet */
void snapshot_source_note_progress(struct snapshot_source *source, struct snapshot_progress progress);
bool snapshot_source_is_unfit(const struct snapshot_source *source); /* its rows have been found wrong */
bool snapshot_source_rests(const struct snapshot_source *source);
void snapshot_source_decline(struct snapshot_source *source, uint64_t stream_id);
void snapshot_source_spoil(struct snapshot_source *source);                  /* may free it */
void snapshot_source_end(struct snapshot_source *source, enum copy_end how); /* may free it */
void snapshot_source_unref(struct snapshot_source *source);
void snapshot_sources_tick(struct replica *r, uint64_t now);

/* ---- snapshot_send.c ---- */

/* Each of these may end the source. */
void snapshot_send_begin(struct snapshot_source *source, bool is_local);
void snapshot_send_continue(struct snapshot_source *source, const struct snapshot_note *note);
void snapshot_send_on_ack(struct snapshot_source *source, uint64_t id, uint32_t sequence, enum snapshot_word word);
void snapshot_send_tick(struct snapshot_source *source, uint64_t now);

void snapshot_send_end(struct snapshot_source *source); /* the copy goes on */
bool snapshot_send_is_in_doubt(const struct snapshot_send *s);
void snapshot_send_end_doubt(struct snapshot_send *s);

/* ---- snapshot_receive.c ---- */

void snapshot_receive_on_note(struct replica *r, struct snapshot_peer from, enum snapshot_word word,
                              const struct snapshot_note *note);
void snapshot_receive_tick(struct replica *r, uint64_t now);
void snapshot_receive_abort(struct snapshot_receive *s, const char *why);
void snapshot_receive_free(struct snapshot_receive *s);
bool snapshot_receive_is_of(const struct snapshot_receive *s, const struct replica *r);

#endif
