/* op_version.h - the cluster version that an op needs, and the read that tells the cluster's.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a replica stops at a logged op that its binary does not know, so no op that is new in cluster version 7 may leave a node
 *            before the cluster has reached that version. The router enforces that (router/gate/gate_version.c). An op is new if its
 *            opcode or that of a sub-op is, or if it has a flag in the second word of a transaction's header (txn/txn_flags.h).
 *            Whoever sets any other new flag or field in an old op must check its feature.
 * Errors:    a malformed body needs the version of what can be read of it.
 * Threading: pure. */
#ifndef CAIRN_MODEL_OP_VERSION_H
#define CAIRN_MODEL_OP_VERSION_H

#include "base/cluster_version.h"
#include "model/op.h"

/* Opcodes only grow. These are each model's last of cluster version 6, and tests/upgrade/op_versions_test.py checks them. */
#define OPCODE_KV_RELEASED      (OPCODE_KV + 200)
#define OPCODE_CATALOG_RELEASED (OPCODE_CATALOG + 0x23)
#define OPCODE_TXN_RELEASED     (OPCODE_TXN + 0x58)
#define OPCODE_IS_NEW(opcode)                                                                                \
    ((opcode) > OPCODE_TXN_RELEASED || ((opcode) > OPCODE_CATALOG_RELEASED && (int)(opcode) < OPCODE_TXN) || \
     ((opcode) > OPCODE_KV_RELEASED && (int)(opcode) < OPCODE_CATALOG))

struct op_need {
    uint32_t version; /* 0: every running cluster takes the op */
    const char *name; /* static */
};
struct op_need op_need_of(uint16_t opcode, struct bytes body);

/* Once a cluster is upgraded, this costs one comparison. */
static inline bool op_fits_version(uint16_t opcode, struct bytes body, uint32_t version)
{
    return version >= CLUSTER_VERSION_NEWEST || op_need_of(opcode, body).version <= version;
}

/* ST_UNSUPPORTED, as cluster_version_require gives it, unless `version` meets the need. */
enum status op_need_require(struct op_need need, uint32_t version, struct error *err);

/* The same for a key-value op that a transaction runs on its own node. Other nodes get only the rows that it writes. */
enum status op_require_for_rows(const struct op *op, uint32_t version, struct error *err);

/* The highest opcode of a key-value op and its sub-ops (kv/kv.c). 0 for an op of another model. */
uint16_t kv_newest_opcode(const struct op *op);

/* With this body, CATALOG_READ answers an array that holds the cluster version. */
#define CATALOG_READ_VERSION_BODY BYTES_LIT("v")

#endif
