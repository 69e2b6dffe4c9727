/* op_version.c - see op_version.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/op_version.h"

#include <stdio.h>

#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"
#include "model/op_list.h"
#include "model/op_table.h"
#include "model/txn/txn_op.h"

#define NAME(opcode, ...) [opcode] = #opcode,
static const char *const names[OPCODE_END] = {KV_OPS(NAME) TXN_OPS(NAME) CATALOG_OPS(NAME)};

_Static_assert(
    ITEM_KINDS == ITEM_PATCH + 1,
    "items are not searched, so a commit with a newer kind must have a flag in the second word of its header");

static bool has_second_word(struct bytes body)
{
    struct reader in = reader_of(body);
    struct txn_header header;
    return txn_header_get(&in, &header) && header.flags & TXN_SECOND_WORD;
}

struct op_need op_need_of(uint16_t opcode, struct bytes body)
{
    if (!MUTATION("nested_op_version_ignored"))
        opcode = MAX(opcode, kv_newest_opcode(&(struct op){.opcode = opcode, .body = body}));
    if (!OPCODE_IS_NEW(opcode) && !(txn_is_op(opcode) && has_second_word(body))) return (struct op_need){0, ""};
    return (struct op_need){CLUSTER_VERSION_7,
                            op_row(opcode)->effect != EFFECT_UNKNOWN ? names[opcode] : "with an unknown opcode"};
}

enum status op_need_require(struct op_need need, uint32_t version, struct error *err)
{
    char subject[64];
    if (need.version <= version) return ST_OK;
    snprintf(subject, sizeof subject, "operation %s", need.name);
    return cluster_version_require(version, need.version, subject, err);
}

enum status op_require_for_rows(const struct op *op, uint32_t version, struct error *err)
{
    if (version >= CLUSTER_VERSION_NEWEST || op->flags & OP_READ) return ST_OK;
    return op_need_require(op_need_of(op->opcode, op->body), version, err);
}
