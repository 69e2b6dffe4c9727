/* read_only.c - see read_only.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A standby is written only by its own runner, which uses imports for the seed and transactions afterwards. Its coordinators have
 * known since it was empty that clients may not write, so its leaders let all transactions pass. An import that arrives after the seed
 * is a former runner's, and could bring a deleted key back. So could its runs, which have no deadline. Clones and other runs pass: the
 * runner sends them only to a table that is dropped unless all of them have been answered (backup/standby/clones.c).
 *
 * A demoted cluster had clients a moment ago, and a coordinator may not have heard of the change. So its leaders refuse commits too. */
#include "replica/read_only.h"

#include "model/catalog/catalog_standby.h"
#include "model/kv/kv_build.h"
#include "model/op_table.h"
#include "model/txn/txn.h"
#include "replica/host/host_internal.h"

bool replica_removes_keys(const struct replica *r) { return r->host->role == CLUSTER_PRIMARY; }

/* A SERIALIZABLE transaction that only reads may have its reads validated by a commit. */
static bool piece_writes(const struct op *op)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    struct txn_item item;
    bool makes_record;
    if (!txn_header_get(&body, &header)) return true;
    for (struct reader items = reader_of(txn_items_of(op->opcode, body, &makes_record)); txn_item_get(&items, &item);)
        if (txn_item_writes(item.kind)) return true;
    return false;
}

/* The pieces that a COMMIT decides may have been prepared before the cluster was demoted. */
static bool decides_other_pieces(const struct op *op)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    if (op->opcode != TXN_OP_COMMIT || !txn_header_get(&body, &header)) return false;
    hlc_t opened = reader_varint(&body);
    (void)reader_varint(&body);
    return opened != 0 || reader_lp(&body).n != 0;
}

static bool is_import(const struct op *op)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    if (op->opcode != TXN_OP_RUN) return op->opcode == TXN_OP_IMPORT;
    return !txn_header_get(&body, &header) || reader_varint(&body) == UINT64_MAX;
}

bool read_only_refuses(const struct replica *r, const struct replica_request *write, const struct op *op)
{
    enum cluster_role role = (enum cluster_role)r->host->role;
    if (role == CLUSTER_PRIMARY || r->table == TABLE_CATALOG) return false;
    if (op->opcode == KV_EXPIRE_SWEEP || op->opcode == KV_EVICT) return !replica_removes_keys(r);
    if (write->own) return false;
    if (is_import(op)) return role != CLUSTER_SEEDING;
    if (op->opcode == TXN_OP_RUN || op->opcode == TXN_OP_CLONE) return role == CLUSTER_DEMOTED;
    if (op_has(op->opcode, OP_HAS_ITEMS))
        return role == CLUSTER_DEMOTED && (piece_writes(op) || decides_other_pieces(op));
    return !txn_is_op(op->opcode) && !op_has(op->opcode, OP_HANDS_OVER);
}
