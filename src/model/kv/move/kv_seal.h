/* kv_seal.h - sealed keys: how the value of one key moves to the parts of a salted key, and back.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a move seals its sources and targets, copies the items of the sources to the targets, and unseals the targets
 *            (src/wire/resp/spread/README.md). Every other op that names a sealed key is answered 'S' and not executed.
 * Ops:       each body begins with: key lp, rows u32, type u8 (KV_STRING for a counter, KV_TYPE_SET, KV_STREAM), seal u32
 *              SEAL         epoch u64, elements_max u64    the op's timestamp; "DENIED why": the value can't be moved; "STALE …"
 *                           With KV_SEAL_DISCARDS for elements_max the value is discarded, whatever it is: the key is only a target
 *              SEALED_GIVE  bytes_max u32, cursor…         array: bulk cursor (empty: that was all), array of items; "STALE …"
 *              SEALED_TAKE  varint count, count × lp item  ok. The first one discards the value that was sealed
 *              UNSEAL       epoch u64, above u64           ok; "STALE …": its timestamp is not above `above` yet
 * Repeats:   any of them may be repeated, late, or by several drivers at once. Items are taken as a set, so twice is once. TAKE and UNSEAL
 *            do nothing to a key with another seal, or none. UNSEAL raises the partition's floor to its epoch, and SEAL is refused below the
 *            floor: so a late SEAL can't follow the UNSEAL that ended its move.
 * Items:     kv_item.h.
 * Threading: pure. */
#ifndef CAIRN_MODEL_KV_SEAL_H
#define CAIRN_MODEL_KV_SEAL_H

#include "model/kv/move/kv_item.h"

#define KV_SEAL_DENIED   "DENIED "
#define KV_SEAL_STALE    "STALE "
#define KV_SEAL_DISCARDS 0u

struct kv_seal {
    struct bytes key;
    uint32_t
        rows; /* of its table: a late op must not follow the key through a repartition, which leaves the floor behind */
    uint8_t type;
    uint32_t seal; /* not 0; higher for each later move of the key */
};

void kv_build_seal(struct buf *body, const struct kv_seal *s, uint64_t epoch, uint64_t elements_max);
void kv_build_sealed_give(struct buf *body, const struct kv_seal *s, uint32_t bytes_max, struct bytes cursor);
void kv_build_sealed_take(struct buf *body, const struct kv_seal *s, uint64_t count, struct bytes items /* lp each */);
void kv_build_unseal(struct buf *body, const struct kv_seal *s, uint64_t epoch, hlc_t above);

/* Does the op name a sealed key? Then it is not executed. It is asked before the op runs, which may write one key before it opens the next. */
enum status kv_names_sealed(const struct op *op, struct op_view *view, bool *out);

#endif
