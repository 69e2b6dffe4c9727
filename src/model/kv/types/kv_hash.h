/* kv_hash.h - a hash whose fields may expire, and keep their order.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rows:    a field's row is kv_element.c's. A field that expires also has the row KV_RESERVED_HASH | 'd' | field, whose value is
 *          its deadline (u64), and the item deadline (u64, big-endian) | field in a sorted rank tree behind the same prefix.
 *          So a hash with deadlines can't have a field whose hash48 is KV_RESERVED_HASH, and refuses one.
 * Order:   in an ordered hash, the value of a field's row is its position (varint, from 1) | the field's value. A new field gets the
 *          position after the head's last, and keeps it until it is deleted or expires. So a write touches no row for the sake of
 *          the order, and whatever copies rows copies it. The op that creates a hash decides for good whether it is ordered.
 *          A value above HASH_ORDERED_BYTES_MAX has its length in place of a position. Its hash is not read in order anyway, and
 *          the row's value is then a part of the op's body, which need not be copied.
 * Expiry:  an expired field keeps its rows, and counts in the head, until a write names it or the sweep comes. The head has the
 *          first and the last deadline, so it alone tells when the sweep is due and whether any field is left. */
#ifndef CAIRN_MODEL_KV_HASH_H
#define CAIRN_MODEL_KV_HASH_H

#include "model/kv/types/rank_tree.h"

/* A small hash, which is read in order. These decide what logged ops do, and never change. They cover all that Redis keeps in order by
 * default: 512 fields, with names and values of up to 64 bytes. */
enum { HASH_ORDERED_FIELDS_MAX = 512, HASH_ORDERED_BYTES_MAX = 256 << 10 /* of names and values */ };

#define HASH_NO_DEADLINE 0u
#define FIELD_TOO_LONG   "ERR a field is longer than 65535 bytes"
#define FIELD_RESERVED   "ERR a hash whose fields expire can't hold a field with this name's hash value"

struct hash {
    struct kv_run *run;
    struct kv_key *key;
    struct kv_head head;    /* as it will be stored */
    struct rank_tree order; /* of the deadlines; its run is NULL until it is needed */
    struct buf *item;
    bool ordered;
    bool changed;
};

static inline bool hash_name_is_reserved(struct bytes field) { return key_hash48(field) == KV_RESERVED_HASH; }

/* Takes the position off the value of an ordered hash's row. 0: the row is damaged. */
static inline uint64_t hash_take_position(struct bytes *value)
{
    struct reader r = reader_of(*value);
    uint64_t position = reader_varint(&r);
    *value = bytes_of(r.p, reader_left(&r));
    return r.failed ? 0 : position;
}

/* The key is open, and a hash or absent. */
void hash_init(struct hash *h, struct kv_run *run, struct kv_key *k);
/* False: *out_st is the op's end. The key is of another type, and the error is answered, or it can't be read. */
bool hash_open(struct kv_run *run, struct hash *h, struct kv_key *k, struct bytes key, enum status *out_st);
/* Appends the field's value to the op's result, or nil. */
enum status hash_answer_field(struct hash *h, struct bytes field);
/* ST_NOT_FOUND: the field is absent or has expired. The value is valid until the view's next call. */
enum status hash_get(struct hash *h, struct bytes field, struct bytes *out_value, uint64_t *out_deadline_ms);
/* *out_added: hash_get would not have found it. */
enum status hash_put(struct hash *h, struct bytes field, struct bytes value, uint64_t deadline_ms, bool *out_added);
/* Writes a field that has no row yet, without reading. */
void hash_add(struct hash *h, struct bytes field, struct bytes value);
/* These two are for a field that hash_get has found with `old_ms`. */
enum status hash_set_deadline(struct hash *h, struct bytes field, uint64_t old_ms, uint64_t deadline_ms);
enum status hash_remove(struct hash *h, struct bytes field, uint64_t old_ms);
/* To be asked before a field gets a deadline. */
enum status hash_takes_deadlines(struct hash *h, bool *out);
/* Writes the head if anything has changed. A hash without a living field is deleted. */
enum status hash_store(struct hash *h);

static inline bool hash_has_expired_fields(const struct kv_run *run, const struct kv_key *k)
{
    return k->head.deadlines.count != 0 && k->head.deadlines.first_ms <= run->now_ms;
}
enum status hash_count_expired(struct hash *h, uint64_t *out);
/* Deletes expired fields, at most *budget of them, and lowers that number. */
enum status hash_sweep(struct kv_run *run, struct kv_key *k, uint64_t *budget);
/* Runs the op, a read of many fields, again on a view that lacks the expired ones. */
enum status hash_read_living(struct kv_run *run, struct bytes key);
/* Whether the element row with this name holds a deadline that lies after `since_ms` and has passed. */
enum status hash_deadline_passed(struct kv_run *run, const struct kv_key *k, struct bytes name, uint64_t since_ms,
                                 bool *out);
/* As kv_elements_scan, in the order of insertion, if the hash is ordered and small. Otherwise *out_done is false and `each` was not called. */
enum status hash_scan_in_order(struct kv_run *run, const struct kv_key *k,
                               bool (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx,
                               bool *out_done);
/* Scans the rows of a hash's fields as they are stored, with their positions. */
enum status hash_scan_stored(struct kv_run *run, const struct kv_key *k,
                             bool (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx);
/* As kv_value_type.check, for a hash with deadlines. */
enum status hash_check(struct kv_run *run, struct kv_key *k, uint64_t *out_rows);

#endif
