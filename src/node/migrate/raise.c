/* raise.c - see raise.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * In a rolling upgrade each node announces its own binary. Here the leader announces for all, lost members included: the barrier has
 * shown that no other binary takes part. The ops go straight to the replica, because the routers have no catalog. They enter the log
 * in the order of this file, so one is applied only if those before it are. */
#include "node/migrate/raise.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "cql/exec/cql_nodes.h"
#include "model/catalog/catalog_version.h"
#include "node/upgrade.h"
#include "replica/replica.h"
#include "table/place.h"

struct proposal {
    struct replica_request request;
    struct buf op;
};

static void proposal_free(struct proposal *p)
{
    buf_deinit(&p->op);
    mem_free(p);
}

static void on_done(struct replica_request *request, enum status st, bool maybe_executed, struct bytes result)
{
    proposal_free(CONTAINER_OF(request, struct proposal, request));
}

/* Empties `body`. Returns false if the replica has refused the op. */
static bool propose(struct replica *leader, uint16_t opcode, struct buf *body)
{
    struct proposal *p = mem_zalloc(sizeof *p);
    op_encode(&(struct op){.semantics = OP_SEMANTICS, .opcode = opcode, .body = buf_view(body)}, &p->op);
    buf_clear(body);
    p->request = (struct replica_request){
        .kind = REPLICA_WRITE, .at = point_of_slot(0), .op = buf_view(&p->op), .own = true, .done = on_done};
    if (replica_submit(leader, &p->request) == ST_OK) return true;
    proposal_free(p);
    return false;
}

void raise_propose(struct replica *metadata_leader, const struct catalog *catalog, uint32_t version)
{
    ASSERT(catalog->cluster_version < version);
    struct buf body = {0};
    bool accepted = true;
    if (upgrade_must_keep_data_centers(catalog) && !MUTATION("migration_forgets_data_centers")) {
        catalog_op_setting(&body, CQL_REGIONS_SETTING, "yes");
        accepted = propose(metadata_leader, CATALOG_SETTING, &body);
    }
    for (size_t i = 0; accepted && i < catalog->node_count; i++) {
        const struct catalog_node *node = &catalog->nodes[i];
        if (catalog_node_version(catalog, node) >= version) continue;
        catalog_op_announce_version(&body, node->id, node->incarnation, version);
        accepted = propose(metadata_leader, CATALOG_SETTING, &body);
    }
    if (accepted) {
        catalog_op_raise_version(&body, version);
        propose(metadata_leader, CATALOG_RAISE_VERSION, &body);
    }
    buf_deinit(&body);
}
