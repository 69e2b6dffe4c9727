/* op_version.c - see op_version.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/op_version.h"

#include <stdio.h>

#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"
#include "model/op_list.h"
#include "model/op_table.h"
#include "model/txn/txn.h"
#include "model/txn/txn_new_key.h"
#include "model/txn/txn_tuples.h"

#define NAME(opcode, ...) [opcode] = #opcode,
static const char *const names[OPCODE_END] = {KV_OPS(NAME) TXN_OPS(NAME) CATALOG_OPS(NAME)};

static struct op_need need_of_opcode(uint16_t opcode)
{
    uint32_t version = op_row(opcode)->version;
    return (struct op_need){version, version != 0 ? names[opcode] : ""};
}

/* The switch has no default, so the compiler names a kind that lacks a version. */
static struct op_need need_of_item(const struct txn_item *item)
{
    if (txn_item_is_new_key(item)) return (struct op_need){FEATURE_TERM_LISTS, "ITEM_PUT of a new key"};
    switch (item->kind) {
    case ITEM_VERSION:
    case ITEM_EXISTS:
    case ITEM_UNCHANGED:
    case ITEM_RANGE:
    case ITEM_GUARDED:
    case ITEM_PUT:
    case ITEM_INSERT:
    case ITEM_DELETE:
    case ITEM_HEAD:
    case ITEM_KINDS: break; /* as old as the ops that carry them */
    case ITEM_LOCKED_RANGE: return (struct op_need){CLUSTER_VERSION_3, "ITEM_LOCKED_RANGE"};
    case ITEM_LOCKED_KEY: return (struct op_need){CLUSTER_VERSION_3, "ITEM_LOCKED_KEY"};
    case ITEM_JOURNAL: return (struct op_need){FEATURE_ORDERED_EVENTS, "ITEM_JOURNAL"};
    case ITEM_APPEND: return (struct op_need){FEATURE_ONE_COMMIT, "ITEM_APPEND"};
    case ITEM_PATCH: return (struct op_need){FEATURE_PATCHED_VALUES, "ITEM_PATCH"};
    }
    return (struct op_need){0, ""};
}

static struct op_need greater_need(struct op_need a, struct op_need b) { return b.version > a.version ? b : a; }

struct op_need op_need_of(uint16_t opcode, struct bytes body)
{
    struct op_need need = need_of_opcode(opcode);
    if (MUTATION("nested_op_version_ignored")) return need;
    if (!op_has(opcode, OP_HAS_ITEMS))
        return greater_need(need, need_of_opcode(kv_newest_opcode(&(struct op){.opcode = opcode, .body = body})));
    struct reader in = reader_of(body);
    struct txn_header header;
    bool makes_record;
    if (!txn_header_get(&in, &header)) return need;
    if (header.flags & TXN_FLAG_TUPLES)
        need = greater_need(need, (struct op_need){FEATURE_WIDE_ROWS, "TXN_FLAG_TUPLES"});
    in = reader_of(txn_items_of(opcode, in, &makes_record));
    for (struct txn_item item; txn_item_get(&in, &item);) need = greater_need(need, need_of_item(&item));
    return need;
}

enum status op_need_require(struct op_need need, uint32_t version, struct error *err)
{
    char subject[64];
    if (need.version <= version) return ST_OK;
    snprintf(subject, sizeof subject, "operation %s", need.name);
    return cluster_version_require(version, need.version, subject, err);
}

/* RESTORE has run KV_XCONSUMER_LOAD in clusters of version 2 since that op exists. Its rows are those of XREADGROUP. */
enum status op_require_for_rows(const struct op *op, uint32_t version, struct error *err)
{
    if (version >= CLUSTER_VERSION_NEWEST || op->flags & OP_READ || op->opcode == KV_XCONSUMER_LOAD) return ST_OK;
    return op_need_require(op_need_of(op->opcode, op->body), version, err);
}
