/* kv_internal.h - what the files of the key-value model share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An op's handler takes its fields off run->body, opens the keys it names, and appends exactly one result to run->out. It
 * returns ST_OK, or the view's status, at which everything it did is dropped by the caller. Temporary memory comes from
 * kv_temp and goes when the op ends, so that a handler can leave anywhere. */
#ifndef CAIRN_MODEL_KV_INTERNAL_H
#define CAIRN_MODEL_KV_INTERNAL_H

#include "base/hash.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "table/place.h"

struct kv_temp {
    struct kv_temp *next;
    struct buf buf;
};

/* What an op has made so far, its sub-ops included. */
struct kv_made {
    uint64_t incarnations;
    uint64_t copied;   /* bytes, by COPY and BITOP, and held in memory all at once */
    uint64_t answered; /* bytes of values in the result */
    uint64_t answer_max;
    struct rank_series *series; /* that the running sub-op belongs to (rank_tree.h); NULL: none */
};
static inline struct kv_made kv_made_for(const struct op *op)
{
    uint64_t limit = (uint64_t)op->answer_mib << 20;
    return (struct kv_made){.answer_max = limit != 0 ? MIN(limit, KV_ANSWER_MAX) : KV_ANSWER_MAX};
}

/* One op being run. */
struct kv_run {
    struct op_view *view;
    const struct op *op;
    struct reader body;
    struct buf *out;
    uint64_t now_ms;
    struct kv_made *made; /* shared by the sub-ops of a MULTI */
    bool writing;         /* the view takes writes */
    bool nested;          /* a sub-op */
    struct kv_temp *temps;
    struct buf row; /* for element rows */
};

struct buf *kv_temp(struct kv_run *run); /* an empty buffer, freed with the run */
uint64_t kv_incarnation(struct kv_run *run);
/* To be asked before so many bytes, or rows of OP_ROW_COST, are gone through. ST_TOO_LARGE: not here, a worker has the time. */
static inline enum status kv_through(const struct kv_run *run, uint64_t bytes)
{
    uint64_t *left = run->view->budget;
    if (left == NULL) return ST_OK;
    if (bytes > *left) return ST_TOO_LARGE;
    *left -= bytes;
    return ST_OK;
}
static inline enum status kv_through_rows(const struct kv_run *run, uint64_t rows)
{
    return kv_through(run, MIN(rows, UINT64_MAX / OP_ROW_COST) * OP_ROW_COST);
}
/* To be asked before so many bytes of a value become part of the result. ST_NO_MEMORY: it would be too large; the op ends with
 * that, having written nothing, and an error is its answer. Others: op_view.answers. */
static inline enum status kv_answers(const struct kv_run *run, uint64_t bytes)
{
    run->made->answered += bytes;
    if (run->made->answered > run->made->answer_max) return ST_NO_MEMORY;
    return run->view->answers != NULL ? run->view->answers(run->view->answers_ctx, run->made->answered) : ST_OK;
}
/* An op that writes while it answers can't end so. It asks before it begins, and notes what it gave: a bounded number of bytes. */
static inline enum status kv_may_give(const struct kv_run *run) { return kv_answers(run, 0); }
static inline void kv_gave(const struct kv_run *run, uint64_t bytes) { run->made->answered += bytes; }
/* As kv_gave, before the bytes become part of the result. Never ST_NO_MEMORY, but what op_view.answers says: all is dropped then. */
static inline enum status kv_gives(const struct kv_run *run, uint64_t bytes)
{
    kv_gave(run, bytes);
    return run->view->answers != NULL ? run->view->answers(run->view->answers_ctx, run->made->answered) : ST_OK;
}
/* Where the op goes on in parts; NULL: it is done at once, and what it makes is held in memory. */
static inline struct op_parts *kv_parts(const struct kv_run *run) { return run->nested ? NULL : run->view->parts; }
/* A sub-op is about to make so many bytes. False: that is too much for one transaction, and the error is the answer. */
bool kv_may_hold(struct kv_run *run, uint64_t bytes);
/* Runs an op inside another one: the same view, timestamp and incarnations, its result appended to out. */
enum status kv_run_nested(struct kv_run *outer, const struct op *op, struct buf *out);

/* How a string came to be, as far as Redis's OBJECT ENCODING tells. The values are flags in the head row. */
enum kv_form {
    KV_FORM_SET = 0,  /* whole: a number if it looks like one */
    KV_FORM_RAW = 2,  /* changed in place */
    KV_FORM_TEXT = 4, /* whole, and no number whatever it looks like: by INCRBYFLOAT */
};

/* Head rows: see kv.h for their format. */
struct kv_head {
    uint8_t type; /* enum kv_type; KV_NONE: absent */
    uint8_t form; /* enum kv_form, of a string; of a set KV_FORM_RAW: Redis has a hash table for it */
    bool has_expiry;
    bool is_patched;   /* KV_LONG: `text` is a patch, and its pieces are the patch's base (kv_patched.h) */
    bool taking;       /* with a seal: its value is what it has taken so far, not what was sealed */
    uint8_t sealed_as; /* with a seal: the type of the salted key, which `type` is not while it has no value here */
    uint32_t seal;     /* kv_seal.h; 0: it is not sealed */
    uint64_t version;
    uint64_t expiry_ms;       /* if has_expiry */
    uint64_t incarnation;     /* of all but KV_STRING and KV_TYPE_LOCK */
    uint64_t count;           /* KV_LONG: length in bytes; KV_HASH, KV_STREAM, KV_TYPE_SET: elements */
    struct bytes text;        /* KV_STRING: the value; KV_TYPE_LOCK: its holders (kv_lock.c) */
    struct kv_stream {        /* KV_STREAM */
        struct kv_id last;    /* given, or set by XSETID: the next one is above */
        struct kv_id first;   /* of the entries there are; 0-0: none */
        struct kv_id deleted; /* the highest that XDEL took */
        uint64_t added;
        hlc_t watched; /* 0, or what WATCH takes for its version: the last change that was not to its groups alone */
    } stream;
    struct kv_deadlines { /* KV_HASH: of the fields that expire (kv_hash.h) */
        uint64_t count, first_ms, last_ms;
    } deadlines;
    uint64_t last_position; /* KV_HASH: the highest that a field has had (kv_hash.h); 0: it keeps no order */
};
static inline bool kv_is_inline(uint8_t type)
{
    return type == KV_STRING || type == KV_TYPE_LOCK;
} /* all is in the head */
/* A lock ends by ops alone, never by the log's clock. Its expiry row is how locks are found, and lies behind all others. */
#define KV_LOCK_EXPIRY_MS UINT64_MAX
bool kv_head_decode(struct bytes value, struct kv_head *out);
/* As clients see it. */
static inline uint8_t kv_head_type(const struct kv_head *h) { return h->seal != 0 ? h->sealed_as : h->type; }
bool kv_head_sealed(struct bytes value); /* its front is enough */
/* Appends the head of a string that is inline and does not expire. */
void kv_head_put_plain(uint64_t version, struct bytes text, struct buf *out);
void kv_head_put_long(uint64_t version, uint64_t incarnation, uint64_t length,
                      struct buf *out); /* likewise, in pieces */
bool kv_head_plain(struct bytes value,
                   struct bytes *out_text); /* a shortcut for scans: is it a KV_STRING that never expires? */
const char *kv_type_name(uint8_t type);     /* as TYPE answers it */
/* Whether the key is gone: its own time has come, or that of a hash's last field. */
bool kv_head_expired(const struct kv_head *h, uint64_t now_ms);
/* The time in its expiry row: when the key or the first of its fields expires. False: it has no such row. */
bool kv_head_due(const struct kv_head *h, uint64_t *out_ms);
uint64_t kv_head_version(struct bytes value, hlc_t ts); /* op_model.version */

/* A key that an op works on. Not to be moved: row points into it. */
struct kv_key {
    struct bytes key;
    uint64_t hash48; /* of a hashed table */
    struct point at;
    struct bytes row; /* its head row */
    struct kv_head
        head; /* what the key is now. head.text is borrowed from the view: valid until the view's next call */
    struct kv_head stored;    /* what its row says; only `text` is not kept */
    uint64_t expired_version; /* of the head that was there, but expired; 0: none */
    uint64_t last_delete;     /* the partition's, before this op */
    uint8_t fixed[144];
};

/* Reads the key's head. An expired key is absent; if the view takes writes it is deleted here, and a patched string is
 * stored whole. ST_STALE if it is not in the partition. */
enum status kv_open(struct kv_run *run, struct kv_key *k, struct bytes key);
/* As kv_open, for ops that do not look at a string's bytes: head.text is empty, so nothing that needs it or the length
 * (kv_store of the same head, kv_length) may follow. */
enum status kv_open_front(struct kv_run *run, struct kv_key *k, struct bytes key);
/* As kv_open_front, of a key whose row was seen in that slot: its table may have parts of a key in several. */
enum status kv_open_at(struct kv_run *run, struct kv_key *k, uint16_t slot, struct bytes key);
/* As kv_open_front, but an expired key is what its row says: for copies, whose time has not come. */
enum status kv_open_stored(struct kv_run *run, struct kv_key *k, struct bytes key);
/* As kv_open_stored, with the string's bytes or patch. It never writes. */
enum status kv_open_stored_whole(struct kv_run *run, struct kv_key *k, struct bytes key);
/* What WATCH remembers and EXEC compares. Of an absent key it is the (negated) version of its expired head, or time of the last
 * removal in the partition: a key that came and went in between does not look untouched. It may differ though nothing happened
 * to the key: a transaction is then aborted for nothing, which clients are ready for. */
uint64_t kv_watch_version(const struct kv_key *k);
/* As kv_open, without reading: for keys of rows already seen. */
bool kv_place(struct kv_run *run, struct kv_key *k, struct bytes key);
/* Makes `h` the key's head, with this op's version: its row, its expiry row, the counters, and garbage if the incarnation
 * changes. h->text may be borrowed from the view. */
void kv_store(struct kv_run *run, struct kv_key *k, const struct kv_head *h);
/* As kv_store, for a change to a stream's groups. WATCH does not see it if h->stream.watched is set. */
void kv_store_unwatched(struct kv_run *run, struct kv_key *k, const struct kv_head *h);
bool kv_history_may_go(const struct op_view *v,
                       const struct row_parts *p);    /* a history row at or below the watermark */
void kv_delete(struct kv_run *run, struct kv_key *k); /* nothing if it is absent */
/* Takes the head away without garbage: its elements get another head (RENAME). */
void kv_unlink(struct kv_run *run, struct kv_key *k);
static inline bool kv_is_string(const struct kv_key *k) { return k->head.type == KV_STRING || k->head.type == KV_LONG; }
/* Is it of that type, or absent? */
static inline bool kv_may_be(const struct kv_key *k, enum kv_type type)
{
    return k->head.type == KV_NONE || k->head.type == type;
}
static inline bool kv_may_be_string(const struct kv_key *k) { return k->head.type == KV_NONE || kv_is_string(k); }

/* [lo, hi) of all element rows of an incarnation; lo and hi are temporary buffers. */
void kv_element_range(struct kv_run *run, const struct point *at, uint64_t incarnation, struct bytes *out_lo,
                      struct bytes *out_hi);

/* Where an element's row goes on behind the incarnation. */
static inline size_t kv_element_at(struct bytes row) { return row_rest_at(row) + 8; }

/* Strings (kv_long.c). */
static inline uint64_t kv_length(const struct kv_key *k)
{
    return k->head.type == KV_LONG ? k->head.count : k->head.type == KV_STRING ? k->head.text.n : 0;
}
/* Appends bytes [offset, offset + n), which lie within the string; absent pieces are zeros. For an inline string head.text
 * must still be valid. */
enum status kv_read(struct kv_run *run, const struct kv_key *k, uint64_t offset, uint64_t n, struct buf *dst);
enum status kv_result_range(struct kv_run *run, const struct kv_key *k, uint64_t offset, uint64_t n);
/* Calls each for the bytes [offset, offset + n) in order, in parts; parts that no piece covers come as p == NULL: zeros. */
enum status kv_each_part(struct kv_run *run, const struct kv_key *k, uint64_t offset, uint64_t n,
                         bool (*each)(void *ctx, const uint8_t *p, uint64_t n), void *ctx);
/* Sets the whole value. expiry as given in h_expiry (NULL: none). */
void kv_set_string_as(struct kv_run *run, struct kv_key *k, struct bytes value, enum kv_form form,
                      const uint64_t *expiry_ms);
static inline void kv_set_string(struct kv_run *run, struct kv_key *k, struct bytes value, const uint64_t *expiry_ms)
{
    kv_set_string_as(run, k, value, KV_FORM_SET, expiry_ms);
}

/* Writes a whole piece of a long string that k will become. */
void kv_put_piece(struct kv_run *run, const struct kv_key *k, uint64_t incarnation, uint64_t piece, struct bytes data);

/* A string being changed in place: only the pieces touched are read and written. */
struct kv_edit {
    struct kv_run *run;
    struct kv_key *k;
    struct kv_head head; /* as it will be stored */
    struct buf *whole;   /* the value, while it is inline */
    bool fresh;          /* the incarnation is new: pieces not written here are absent */
    uint64_t fresh_end;  /* with fresh: pieces from this number on have never been written */
};
/* Opens k (a string, or absent) for change and makes it at least `length` bytes long, filled with zeros. */
void kv_edit_open(struct kv_edit *e, struct kv_run *run, struct kv_key *k, uint64_t length);
enum status kv_edit_read(struct kv_edit *e, uint64_t offset, uint8_t *dst, size_t n); /* zeros beyond the end */
enum status kv_edit_write(struct kv_edit *e, uint64_t offset, struct bytes data);     /* within the length */
void kv_edit_close(struct kv_edit *e); /* stores the head; the expiry stays, the form is KV_FORM_RAW */

/* Answers, as ST_OK. */
enum status kv_malformed(struct kv_run *run);
enum status kv_wrong_type(struct kv_run *run);
enum status kv_error(struct kv_run *run, const char *text);
static inline enum status kv_int(struct kv_run *run, int64_t v)
{
    result_int(run->out, v);
    return ST_OK;
}
bool kv_take_when(struct kv_run *run, struct kv_when *out);
/* The expiry as milliseconds since 1970; false: it is not after now. */
bool kv_when_ms(const struct kv_run *run, struct kv_when when, uint64_t *out_ms);
/* An expiry as TTL and its kin show it. mode: enum kv_ttl_mode. */
int64_t kv_ttl_of(const struct kv_run *run, uint8_t mode, uint64_t expiry_ms);

/* Takes a condition off the body and looks whether it is met (kv_if.c). */
enum status kv_take_if(struct kv_run *run, bool *out_met, bool *out_malformed);
/* Is the key a string with that value? It was opened by kv_open. */
enum status kv_is_value(struct kv_run *run, const struct kv_key *k, struct bytes value, bool *out);
/* Is that token a holder's? text: a lock's. */
bool kv_lock_held(struct bytes text, uint64_t token);

/* Float arithmetic as Redis prints it (kv_float.c); run by the leader only. */
bool kv_float_parse(struct bytes text, long double *out);
size_t kv_float_text(long double v, char *out, size_t max); /* at most KV_FLOAT_TEXT_MAX */
#define KV_FLOAT_TEXT_MAX 5120
enum status kv_evaluate(const struct op *op, struct op_view *view, struct buf *out_op, struct buf *out_result);
/* One evaluation: appends an encoded plain op to out_op, or a result to out_result. */
enum status kv_evaluate_one(struct kv_run *run, struct buf *out_op, struct buf *out_result);
void kv_run_init(struct kv_run *run, const struct op *op, struct op_view *view, struct kv_made *made, struct buf *out);
void kv_run_deinit(struct kv_run *run);

/* Elements of hashes and sets (kv_element.c): a row for each field or member. */
#define KV_RESERVED_HASH 0xffffffffffffu /* the last hash48; behind it lie the deadlines of a hash's fields */
void kv_element_row(struct kv_run *run, const struct kv_key *k, uint64_t incarnation,
                    struct bytes field); /* run->row */
enum status kv_element_get(struct kv_run *run, const struct kv_key *k, struct bytes field, struct bytes *out);
void kv_element_put(struct kv_run *run, const struct kv_key *k, const struct kv_head *h, struct bytes field,
                    struct bytes value);
bool kv_element_field(struct bytes row, struct bytes *out); /* false: the row is none */
enum status kv_elements_scan(struct kv_run *run, const struct kv_key *k,
                             bool (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx);
/* Appends the parts (enum kv_hash_parts) of all elements, as bulks; or answers them as an array, map or pairs. */
enum status kv_elements_put(struct kv_run *run, const struct kv_key *k, uint8_t parts, struct buf *out);
enum status kv_elements_answer(struct kv_run *run, const struct kv_key *k, uint8_t parts, bool pairs);
/* Deletes n elements chosen at random, fewer than there are, and appends them as bulks. The head is still to be stored. */
enum status kv_elements_pop(struct kv_run *run, const struct kv_key *k, struct rng *rng, uint64_t n, uint8_t flags,
                            struct buf *out);

/* Writes a member that the set has not. h: the set's head as it will be. */
void kv_set_put(struct kv_run *run, const struct kv_key *k, struct kv_head *h, struct bytes member);

uint64_t kv_sealed_take_timestamps(const struct op *op);

/* Of kv_check: the rows of one stream. */
enum status kv_check_stream(struct op_view *view, const struct point *at, const struct kv_head *head,
                            struct error *err);

enum status kv_hash_encoding(struct kv_run *run, const struct kv_key *k, const char **out); /* as Redis names it */

enum status kv_op_get(struct kv_run *run);
enum status kv_op_set(struct kv_run *run);
enum status kv_op_getdel(struct kv_run *run);
enum status kv_op_getex(struct kv_run *run);
enum status kv_op_append(struct kv_run *run);
enum status kv_op_strlen(struct kv_run *run);
enum status kv_op_setrange(struct kv_run *run);
enum status kv_op_getrange(struct kv_run *run);
enum status kv_op_incr(struct kv_run *run);
enum status kv_op_mget(struct kv_run *run);
enum status kv_op_mset(struct kv_run *run);
enum status kv_op_lcs(struct kv_run *run);
enum status kv_op_getbit(struct kv_run *run);
enum status kv_op_setbit(struct kv_run *run);
enum status kv_op_bitcount(struct kv_run *run);
enum status kv_op_bitpos(struct kv_run *run);
enum status kv_op_bitop(struct kv_run *run);
enum status kv_op_bitfield(struct kv_run *run);
enum status kv_op_del(struct kv_run *run);
enum status kv_op_exists(struct kv_run *run);
enum status kv_op_type(struct kv_run *run);
enum status kv_op_ttl(struct kv_run *run);
enum status kv_op_expire(struct kv_run *run);
enum status kv_op_persist(struct kv_run *run);
enum status kv_op_rename(struct kv_run *run);
enum status kv_op_copy(struct kv_run *run);
enum status kv_op_object(struct kv_run *run);
enum status kv_op_sort(struct kv_run *run);
enum status kv_op_sort_store(struct kv_run *run);
enum status kv_op_version(struct kv_run *run);
enum status kv_op_hset(struct kv_run *run);
enum status kv_op_hget(struct kv_run *run);
enum status kv_op_hmget(struct kv_run *run);
enum status kv_op_hdel(struct kv_run *run);
enum status kv_op_hlen(struct kv_run *run);
enum status kv_op_hgetall(struct kv_run *run);
enum status kv_op_hincr(struct kv_run *run);
enum status kv_op_hrandfield(struct kv_run *run);
enum status kv_op_hscan(struct kv_run *run);
enum status kv_op_sadd(struct kv_run *run);
enum status kv_op_srem(struct kv_run *run);
enum status kv_op_scard(struct kv_run *run);
enum status kv_op_sismember(struct kv_run *run);
enum status kv_op_smismember(struct kv_run *run);
enum status kv_op_smembers(struct kv_run *run);
enum status kv_op_spop(struct kv_run *run);
enum status kv_op_smove(struct kv_run *run);
enum status kv_op_scombine(struct kv_run *run);
enum status kv_op_sstore(struct kv_run *run);
enum status kv_op_scan(struct kv_run *run);
enum status kv_op_keys(struct kv_run *run);
enum status kv_op_range(struct kv_run *run);
enum status kv_op_middle(struct kv_run *run);
enum status kv_op_handover(struct kv_run *run);
enum status kv_op_give(struct kv_run *run);
enum status kv_op_forget(struct kv_run *run);
enum status kv_op_take(struct kv_run *run);
enum status kv_op_lacks(struct kv_run *run);
enum status kv_op_seal(struct kv_run *run);
enum status kv_op_sealed_give(struct kv_run *run);
enum status kv_op_sealed_take(struct kv_run *run);
enum status kv_op_unseal(struct kv_run *run);
enum status kv_op_dbsize(struct kv_run *run);
enum status kv_op_randomkey(struct kv_run *run);
enum status kv_op_flush(struct kv_run *run);
enum status kv_op_multi(struct kv_run *run);
enum status kv_op_effect(struct kv_run *run);
enum status kv_op_once(struct kv_run *run);
enum status kv_evaluate_once(struct kv_run *run, struct buf *out_op); /* or a result in run->out, and no op */
/* The plain op that takes the place of a sub-op. If that does nothing but answer, out_result has the answer. Both are empty before. */
enum status kv_evaluate_nested(struct kv_run *run, const struct op *sub, struct buf *out_op, struct buf *out_result);
enum status kv_op_outcome(struct kv_run *run);
enum status kv_op_clean(struct kv_run *run);
enum status kv_op_expire_sweep(struct kv_run *run);
enum status kv_op_garbage_find(struct kv_run *run);
enum status kv_op_expired_find(struct kv_run *run);
enum status kv_op_retention(struct kv_run *run);
enum status kv_op_changes(struct kv_run *run);
enum status kv_op_written(struct kv_run *run);
enum status kv_op_key_changes(struct kv_run *run);
enum status kv_op_history_find(struct kv_run *run);
enum status kv_op_history_drop(struct kv_run *run);
enum status kv_op_xadd(struct kv_run *run);
enum status kv_op_xtrim(struct kv_run *run);
enum status kv_op_xdel(struct kv_run *run);
enum status kv_op_xlen(struct kv_run *run);
enum status kv_op_xrange(struct kv_run *run);
enum status kv_op_xpart(struct kv_run *run);
enum status kv_op_xoldest(struct kv_run *run);
enum status kv_op_xsetid(struct kv_run *run);
enum status kv_op_xread(struct kv_run *run);
enum status kv_op_xlast(struct kv_run *run);
enum status kv_op_xgroup_create(struct kv_run *run);
enum status kv_op_xgroup_setid(struct kv_run *run);
enum status kv_op_xgroup_destroy(struct kv_run *run);
enum status kv_op_xgroup_add_consumer(struct kv_run *run);
enum status kv_op_xgroup_del_consumer(struct kv_run *run);
enum status kv_op_xconsumer_load(struct kv_run *run);
enum status kv_op_xreadgroup(struct kv_run *run);
enum status kv_op_xready(struct kv_run *run);
enum status kv_op_xack(struct kv_run *run);
enum status kv_op_xpending(struct kv_run *run);
enum status kv_op_xpending_range(struct kv_run *run);
enum status kv_op_xclaim(struct kv_run *run);
enum status kv_op_xautoclaim(struct kv_run *run);
enum status kv_op_xinfo_stream(struct kv_run *run);
enum status kv_op_xinfo_groups(struct kv_run *run);
enum status kv_op_xinfo_consumers(struct kv_run *run);
enum status kv_op_merge_write(struct kv_run *run);
enum status kv_op_merge(struct kv_run *run);
enum status kv_op_merge_page(struct kv_run *run);
enum status kv_op_merge_sums(struct kv_run *run);
enum status kv_op_merge_fence(struct kv_run *run);
enum status kv_op_merge_forget(struct kv_run *run);
enum status kv_op_register(struct kv_run *run);
enum status kv_op_refuse(struct kv_run *run);
enum status kv_op_lock(struct kv_run *run);
enum status kv_op_unlock(struct kv_run *run);
enum status kv_op_lock_renew(struct kv_run *run);
enum status kv_op_lock_free(struct kv_run *run);
enum status kv_op_lock_holders(struct kv_run *run);
enum status kv_op_lock_find(struct kv_run *run);
enum status kv_op_if(struct kv_run *run);
enum status kv_op_if_then(struct kv_run *run);
enum status kv_op_zadd(struct kv_run *run);
enum status kv_op_zrem(struct kv_run *run);
enum status kv_op_zscore(struct kv_run *run);
enum status kv_op_zrank(struct kv_run *run);
enum status kv_op_zrange(struct kv_run *run);
enum status kv_op_zrangestore(struct kv_run *run);
enum status kv_op_zpop(struct kv_run *run);
enum status kv_op_zrandmember(struct kv_run *run);
enum status kv_op_zscan(struct kv_run *run);
enum status kv_op_zcombine(struct kv_run *run);
enum status kv_op_lpush(struct kv_run *run);
enum status kv_op_lpop(struct kv_run *run);
enum status kv_op_lmove(struct kv_run *run);
enum status kv_op_lrange(struct kv_run *run);
enum status kv_op_lindex(struct kv_run *run);
enum status kv_op_linsert(struct kv_run *run);
enum status kv_op_lrem(struct kv_run *run);
enum status kv_op_lpos(struct kv_run *run);
enum status kv_op_pfadd(struct kv_run *run);
enum status kv_op_pfunion(struct kv_run *run);
enum status kv_op_sample(struct kv_run *run);
enum status kv_op_evict(struct kv_run *run);
enum status kv_op_hexpire(struct kv_run *run);
enum status kv_op_hgetex(struct kv_run *run);
enum status kv_op_hsetex(struct kv_run *run);
enum status kv_op_httl(struct kv_run *run);
enum status kv_op_hdeadlines(struct kv_run *run);
enum status kv_op_length(struct kv_run *run);
enum status kv_op_usage(struct kv_run *run);

#endif
