/* kv_stream.h - what the files of the streams share: their rows, and passes over them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rows:      the head has the numbers and ids (kv_head.c). All else are element rows of its incarnation; `id` is ms u64,
 *            sequence u64, big-endian, `number` a group's, which no other group of the stream ever had:
 *              1 | id                                        an entry: varint pairs, pairs × (field lp, value lp)
 *              2 | name                                      a group: number u64, last delivered id, entries read i64 (-1: not
 *                                                            known), pending entries u64, consumers u64, the highest id that
 *                                                            ever was pending
 *              3 | number u64 BE | name                      a consumer: last seen ms u64, its pending entries u64
 *              4 | number u64 BE | id                        a pending entry: delivered ms u64, deliveries u64, consumer…
 *              5 | number u64 BE | length u16 BE, consumer | id    the same one, among its consumer's; no value
 * Working:   kv_key.head is the stream as the op changes it; kv_store puts it in the end. What is got or scanned is
 *            borrowed from the view, so it is copied (names) before anything else is asked for.
 * Threading: pure. */
#ifndef CAIRN_MODEL_KV_STREAM_H
#define CAIRN_MODEL_KV_STREAM_H

#include "model/kv/kv_internal.h"
#include "model/kv/stream/kv_build_stream.h"

enum stream_row { STREAM_ENTRY = 1, STREAM_GROUP = 2, STREAM_CONSUMER = 3, STREAM_PENDING = 4, STREAM_OWNED = 5 };

#define STREAM_ID_BYTES 16

/* Fields of bodies. false: malformed. */
struct kv_read {
    uint8_t flags;
    uint64_t count; /* UINT64_MAX: all */
    struct bytes group, consumer;
    uint64_t keys; /* so many kv_take_read_key follow */
};
void kv_read_head(struct reader *r, struct kv_read *out); /* as far as to the keys */
bool kv_take_read(struct kv_run *run, struct kv_read *out);
void kv_take_read_key(struct reader *r, struct kv_read_key *out);
bool kv_take_ids(struct kv_run *run, uint64_t *out_count); /* so many ids are all that is left of the body */

/* Opens the key. False: *out_st is the op's end; it is of another type, and the error is answered, or it can't be read. */
bool stream_open(struct kv_run *run, struct kv_key *k, struct bytes key, enum status *out_st);
/* op_model.reads, of the stream ops: what hangs on the heads of their keys. */
void stream_reads(const struct op *op, struct op_view *view, op_reads_each each, void *ctx);
/* So many milliseconds of the stream hold its n oldest entries, and some more, probably. */
uint64_t stream_width_ms(const struct kv_head *h, uint64_t n);

/* Makes an absent key an empty stream, which kv_store has to put. */
void stream_create(struct kv_run *run, struct kv_key *k);
/* The beginning of a row key, in `out`, which is cleared. */
void stream_row(struct kv_run *run, const struct kv_key *k, enum stream_row kind, struct buf *out);
void stream_put_row_id(struct buf *row, struct kv_id id);

/* Calls each for the rows `prefix`, id of [first, last], until it returns false. each must not call the view. */
typedef bool (*stream_each)(void *ctx, struct kv_id id, struct bytes value);
enum status stream_scan(struct kv_run *run, struct bytes prefix, struct kv_id first, struct kv_id last, bool reverse,
                        stream_each each, void *ctx);
enum status stream_entries(struct kv_run *run, const struct kv_key *k, struct kv_id first, struct kv_id last,
                           bool reverse, stream_each each, void *ctx);
enum status stream_has(struct kv_run *run, const struct kv_key *k, struct kv_id id, bool *out);
/* Sets the head's first id, which may be too low: entries were deleted. */
enum status stream_find_first(struct kv_run *run, struct kv_key *k);
/* The id after, and before; false: there is none. */
bool stream_id_next(struct kv_id *id);

bool stream_entry_well_formed(struct bytes entry);
void stream_result_id(struct buf *out, struct kv_id id);
/* false: the row can't be read. */
bool stream_result_entry(struct buf *out, struct kv_id id, struct bytes entry);
/* What gives entries to a consumer ends when it has given so many bytes: it writes, so it can't be refused half way. */
#define STREAM_GIVES_BYTES (16u << 20)

/* Entries for an answer, as they are passed. */
struct stream_answer {
    struct kv_run *run;
    struct buf *out;
    uint64_t count, count_max;
    uint64_t bytes,
        bytes_max;   /* bytes_max: it ends with the entry that reaches it; 0: the result is bounded as any read's */
    struct buf *ids; /* not NULL: all their ids, as kv_put_id */
    enum status status;
};
bool stream_answer_each(void *ctx, struct kv_id id, struct bytes entry);

struct stream_group {
    struct bytes name;
    uint64_t number;
    struct kv_id last;
    int64_t read; /* entries of the stream up to `last`, also those deleted; -1: not known */
    uint64_t pending, consumers;
    struct kv_id top; /* nothing above it ever was pending */
};
/* ST_NOT_FOUND: the stream has no such group. name must outlive the group. */
enum status stream_group_get(struct kv_run *run, const struct kv_key *k, struct bytes name, struct stream_group *out);
bool stream_group_decode(struct bytes name, struct bytes value, struct stream_group *out);
void stream_group_put(struct kv_run *run, const struct kv_key *k, const struct stream_group *g);
void stream_group_del(struct kv_run *run, const struct kv_key *k, struct bytes name); /* its row alone */
/* Appends all groups, by name: name lp, value lp. */
enum status stream_groups_copy(struct kv_run *run, const struct kv_key *k, struct buf *out);
/* Calls each for all groups, by name. each must not call the view. */
enum status stream_groups(struct kv_run *run, const struct kv_key *k,
                          bool (*each)(void *ctx, struct bytes name, struct bytes value), void *ctx);
/* How many entries the stream had had up to that id; -1: it can't be told from the head. */
int64_t stream_distance(const struct kv_head *h, struct kv_id id);
/* May an entry behind that id have been deleted by XDEL? */
bool stream_has_holes(const struct kv_head *h, struct kv_id id);

struct stream_consumer {
    struct bytes name;
    uint64_t seen_ms, pending;
    bool found;
};
enum status stream_consumer_get(struct kv_run *run, const struct kv_key *k, const struct stream_group *g,
                                struct bytes name, struct stream_consumer *out);
/* One that is new is counted in the group, which has to be put, too. */
void stream_consumer_put(struct kv_run *run, const struct kv_key *k, struct stream_group *g, struct stream_consumer *c);
void stream_consumer_del(struct kv_run *run, const struct kv_key *k, struct stream_group *g,
                         struct bytes name); /* likewise */
bool stream_consumer_decode(struct bytes name, struct bytes value, struct stream_consumer *out);
enum status stream_consumers(struct kv_run *run, const struct kv_key *k, const struct stream_group *g,
                             bool (*each)(void *ctx, struct bytes name, struct bytes value), void *ctx);

struct stream_pending {
    uint64_t delivered_ms, deliveries;
    struct bytes consumer;
};
bool stream_pending_decode(struct bytes value, struct stream_pending *out);
enum status stream_pending_get(struct kv_run *run, const struct kv_key *k, const struct stream_group *g,
                               struct kv_id id, struct stream_pending *out);
/* Puts both rows of it. Counters are the caller's. */
void stream_pending_put(struct kv_run *run, const struct kv_key *k, struct stream_group *g, struct kv_id id,
                        const struct stream_pending *p);
void stream_pending_del(struct kv_run *run, const struct kv_key *k, const struct stream_group *g, struct kv_id id,
                        struct bytes consumer);
/* As stream_pending_del, and counted: its consumer is put, the group has to be. consumer may be borrowed from the view. */
enum status stream_pending_end(struct kv_run *run, const struct kv_key *k, struct stream_group *g, struct kv_id id,
                               struct bytes consumer);
/* The prefixes of the pending entries of a group, and of a consumer, for stream_scan. */
void stream_pending_row(struct kv_run *run, const struct kv_key *k, const struct stream_group *g, struct buf *out);
void stream_owned_row(struct kv_run *run, const struct kv_key *k, const struct stream_group *g, struct bytes consumer,
                      struct buf *out);

#endif
