/* op_version.h - the cluster version that an op needs, and the read that tells the cluster's.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a replica stops at a logged op that its binary does not know, so no op may leave a node before the cluster has reached
 *            the version in its row (op_list.h). The router enforces that (router/gate/gate_version.c). Only opcodes and the kinds
 *            of a transaction's items count: whoever sets a new flag in an old op must check its feature.
 * Errors:    a malformed body needs the version of what can be read of it.
 * Threading: pure. */
#ifndef CAIRN_MODEL_OP_VERSION_H
#define CAIRN_MODEL_OP_VERSION_H

#include "base/cluster_version.h"
#include "model/op.h"

/* Of the op itself, its sub-ops and its items, the one that needs the newest version. */
struct op_need {
    uint32_t version;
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

/* The opcode of the op or sub-op whose row has the highest version (kv/kv.c). 0 unless one of them is a key-value op. */
uint16_t kv_newest_opcode(const struct op *op);

/* With this body, CATALOG_READ answers an array that holds the cluster version. Binaries before version 5 ignore the body, and
 * answer an integer. */
#define CATALOG_READ_VERSION_BODY BYTES_LIT("v")

#endif
