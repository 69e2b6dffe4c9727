/* kv_item.h - a value as items, which can be dealt to the parts of a key and put together again.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   what travels when a key is salted or unsalted (kv_seal.h), or its table becomes round-robin or ceases to be (kv_deal.h).
 *            An item says what is, not what was done: to take it twice is to take it once.
 * Items:     kind u8 (enum kv_item_kind), then
 *              NUMBER        its decimal text…
 *              MEMBER        member…
 *              LAST          id: the stream's last
 *              ENTRY         id, entry…
 *              GROUP         id, name…: everything up to the id was delivered; KV_ID_MAX: all entries were
 *              PENDING       id, group lp, value… (kv_stream.h)
 *              NO_ENTRY      id
 *              NOT_PENDING   id, group lp
 * Threading: pure. */
#ifndef CAIRN_MODEL_KV_ITEM_H
#define CAIRN_MODEL_KV_ITEM_H

#include "model/kv/stream/kv_build_stream.h"
#include "model/op.h"

enum kv_item_kind {
    KV_ITEM_NUMBER = 1,
    KV_ITEM_MEMBER,
    KV_ITEM_LAST,
    KV_ITEM_ENTRY,
    KV_ITEM_GROUP,
    KV_ITEM_PENDING,
    KV_ITEM_NO_ENTRY,
    KV_ITEM_NOT_PENDING,
};

/* Which place of a table that is partitioned so gets the item. */
#define KV_ALL_PLACES UINT32_MAX
uint32_t kv_item_place(struct partitioner by, struct bytes item);

/* The parts of a counter are added up on their way: the sum need not fit into 64 bits. False: the item is no number. */
bool kv_item_add(struct bytes item, __int128 *sum);
void kv_item_put_number(struct buf *item, __int128 sum);

/* ---- for the model's ops ---- */

struct kv_key;
struct kv_run;

struct kv_item {
    uint8_t kind;
    struct kv_id id;
    struct bytes group; /* PENDING, NOT_PENDING; borrowed, as is rest */
    struct bytes rest;
};
/* False: malformed, or not of a key of that type (KV_STRING for a counter). */
bool kv_item_decode(struct bytes encoded, uint8_t type, struct kv_item *out);

/* Makes items of one key. */
struct kv_item_writer {
    struct kv_run *run;
    const struct kv_key *k;
    struct buf *items; /* lp each */
    uint64_t count;
    struct buf *item;
    uint64_t group; /* the number of the group that was last looked up, … */
    struct buf *name;
    bool named; /* … and whether there is one, of that name */
};
struct kv_item_writer kv_item_writer(struct kv_run *run, const struct kv_key *k);
/* NUMBER or LAST: what the head says. Nothing of a set. */
void kv_item_write_head(struct kv_item_writer *w);
/* Of an element row, by what follows the incarnation; value NULL: the row is gone. Consumers have none: they follow from what is
 * pending. rest and value must not be borrowed from the view. */
enum status kv_item_write_element(struct kv_item_writer *w, struct bytes rest, const struct bytes *value);
/* The id below the first entry behind `after`; KV_ID_MAX: there is none. */
enum status kv_item_position(struct kv_run *run, const struct kv_key *k, struct kv_id after, struct kv_id *out);

/* Changes k->head, which the caller stores. Of a GROUP the lowest position counts; it has to come before what is pending in it. After
 * NO_ENTRY the head's first id may be too low: see stream_find_first. */
enum status kv_item_take(struct kv_run *run, struct kv_key *k, const struct kv_item *item);

/* Element rows from a cursor on. */
struct kv_item_page {
    struct buf *rows; /* lp what follows the incarnation, lp value */
    struct buf *next; /* the cursor to go on with; empty: that was all */
};
enum status kv_item_page(struct kv_run *run, const struct kv_key *k, struct bytes cursor, size_t bytes_max,
                         struct kv_item_page *out);

#endif
