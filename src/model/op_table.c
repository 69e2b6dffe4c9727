/* op_table.c - see op_table.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/op_table.h"

#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"
#include "model/op_list.h"
#include "model/txn/txn_op.h"

#define KV_ROW(opcode, run, effect_, keys_, timestamps_, prefetch_, shares_, traits_) \
    [opcode] = {.effect = EFFECT_##effect_,                                           \
                .keys = KEYS_##keys_,                                                 \
                .timestamps = TIMESTAMPS_##timestamps_,                               \
                .prefetch = PREFETCH_##prefetch_,                                     \
                .shares = SHARES_##shares_,                                           \
                .traits = (traits_)},
#define TXN_ROW(opcode, run, effect_, timestamps_, handover_, traits_) \
    [opcode] = {.effect = EFFECT_##effect_,                            \
                .timestamps = TIMESTAMPS_##timestamps_,                \
                .handover = TXN_HANDOVER_##handover_,                  \
                .traits = (traits_)},
#define CATALOG_ROW(opcode, run, effect_, traits_) [opcode] = {.effect = EFFECT_##effect_, .traits = (traits_)},

const struct op_row op_table[OPCODE_END] = {[OPCODE_WRITE_SET] = {.effect = EFFECT_GROWS},
                                            KV_OPS(KV_ROW) TXN_OPS(TXN_ROW) CATALOG_OPS(CATALOG_ROW)};

/* Never called. These switches have no default, so the compiler names each opcode that has no row. */
#define CASE(opcode, ...) case opcode:
__attribute__((unused)) static void each_opcode_has_a_row(enum kv_opcode kv, enum txn_opcode txn,
                                                          enum catalog_opcode catalog)
{
    switch (kv) {
        KV_OPS(CASE) break;
    }
    switch (txn) {
        TXN_OPS(CASE) break;
    }
    switch (catalog) {
        CATALOG_OPS(CASE) break;
    }
}
