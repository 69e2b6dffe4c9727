/* layout.h - how a chunk becomes fragments: whole replicas, or the pieces and parity of a Reed-Solomon code.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a chunk has data + parity *slots*, each holding one fragment, and any `data` of them give the chunk back.
 *             `replicas N` is the case data = 1, parity = N - 1, where every fragment is the chunk itself.
 *             With data > 1, slot i < data holds the i-th consecutive piece, the last one padded with zeros.
 *             A *cold* chunk is one object in the cold store, and its slots are empty until it comes back.
 * Threading:  pure. */
#ifndef CAIRN_BLOB_CHUNK_LAYOUT_H
#define CAIRN_BLOB_CHUNK_LAYOUT_H

#include "base/bytes.h"
#include "base/status.h"

#define LAYOUT_SLOTS_MAX    24u
#define LAYOUT_REPLICAS_MAX 9u
#define LAYOUT_TEXT_MAX     24u

struct layout {
    uint8_t data, parity;
    /* Of a bucket with a home: */
    bool survives_region; /* else all fragments are at home */
    uint32_t home;        /* layout_region; 0: none */
    bool is_cold;
};

#define LAYOUT_DEFAULT ((struct layout){1, 2})

static inline size_t layout_slots(struct layout l) { return (size_t)l.data + l.parity; }
static inline bool layout_is_coded(struct layout l) { return l.data > 1; }
static inline bool layout_equal(struct layout a, struct layout b)
{
    return a.data == b.data && a.parity == b.parity && a.survives_region == b.survives_region && a.home == b.home &&
           a.is_cold == b.is_cold;
}
static inline struct layout layout_with_cold(struct layout l, bool is_cold)
{
    l.is_cold = is_cold;
    return l;
}
/* Rows and backups store a layout as two bytes: `data`, and `parity` with this bit if it is cold. */
enum { LAYOUT_COLD_BIT = 0x80 };
static inline uint8_t layout_second_byte(struct layout l) { return l.parity | (l.is_cold ? LAYOUT_COLD_BIT : 0); }
static inline struct layout layout_of_bytes(uint8_t first, uint8_t second)
{
    return (struct layout){first, second & (LAYOUT_COLD_BIT - 1), .is_cold = (second & LAYOUT_COLD_BIT) != 0};
}
static inline bool layout_has_home(struct layout l) { return l.survives_region || l.home != 0; }
uint32_t layout_region(const char *name); /* a hash of it, which is stored; 0 for the empty name alone */
/* survives_region u8 | home u32 */
void layout_put_home(struct layout l, struct buf *out);
void layout_take_home(struct reader *r, struct layout *l);
bool layout_valid(struct layout l);

/* "replicas 3" or "erasure 4+2"; ':' or '=' may stand for the blank. */
enum status layout_parse(const char *text, struct layout *out, struct error *err);
void layout_format(struct layout l, char out[LAYOUT_TEXT_MAX]);

/* How many fragments, on distinct nodes, must be synced before a write is acknowledged, in a cluster of so many nodes. */
size_t layout_write_quorum(struct layout l, size_t nodes);
size_t layout_fragment_bytes(struct layout l, size_t chunk_bytes);

/* For coded layouts. `stripe` holds all slots' fragments one after another; this computes the parity from the data. */
void layout_encode(struct layout l, uint8_t *stripe, size_t fragment_bytes);
/* For coded layouts. Computes `size` bytes of the data slot `wanted` from the same byte range of l.data other slots. */
void layout_decode(struct layout l, const uint8_t *slots, uint8_t **pieces, size_t size, size_t wanted, uint8_t *out);

#endif
