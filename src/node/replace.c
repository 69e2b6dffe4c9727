/* replace.c - see replace.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/replace.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "model/catalog/catalog_replaced.h"
#include "node/init.h"
#include "node/node_internal.h"

struct claim {
    struct shard *shard;
    struct catalog_node member; /* as it was before the question: a later start of it voids the op */
    uint8_t uuid[16];
    void (*refuse)(struct shard *s, void *conn, enum status st, const char *text);
    void *conn;
};

static enum status judge_claim(struct claim *claim, const struct mesh_frame *f, const char *why_not, struct error *err)
{
    const struct catalog_node *member = &claim->member;
    struct founding_answer answer;
    struct buf op = {0};
    if (!init_read_answer(f, &answer))
        return error_set(err, ST_UNAVAILABLE,
                         "node %" PRIu64 " has this address, and the new node can't be reached there (%s)", member->id,
                         why_not != NULL ? why_not : "the answer can't be read");
    if (memcmp(answer.uuid, claim->uuid, sizeof claim->uuid) != 0 || !catalog_op_vacate(&op, member))
        return error_set(err, answer.state == FOUNDING_MEMBER ? ST_EXISTS : ST_UNAVAILABLE,
                         "node %" PRIu64
                         " has the address %s already, and another process answers there: give this node an "
                         "address of its own",
                         member->id, member->address);
    diag(DIAG_WARN, "node.replacing node=%" PRIu64 " address=%s", member->id, member->address);
    shard_propose(claim->shard, CATALOG_REJOIN, buf_view(&op), NS_PER_S);
    buf_deinit(&op);
    return error_set(err, ST_UNAVAILABLE, "node %" PRIu64 " had this address, and is giving it up", member->id);
}

static void on_answer(void *ctx, const struct mesh_frame *f, const char *why_not)
{
    struct claim *claim = ctx;
    struct error err = {0};
    if (!claim->shard->node->stopping) {
        enum status st = judge_claim(claim, f, why_not, &err);
        claim->refuse(claim->shard, claim->conn, st, err.text);
    }
    mem_free(claim);
}

void replace_make_room(struct shard *s, const struct catalog_node *member, const uint8_t uuid[16],
                       void (*refuse)(struct shard *s, void *conn, enum status st, const char *text), void *conn)
{
    struct claim claim = {s, *member, .refuse = refuse, .conn = conn};
    memcpy(claim.uuid, uuid, sizeof claim.uuid);
    init_ask(s->node, member->address, false, on_answer, mem_copy(&claim, sizeof claim));
}

/* The report covers the present members and their states, or its checked_percent is below 100. */
static bool chunks_are_whole(const struct shard *s)
{
    struct blob_report files;
    return !blob_service_report(s->blobs, &files) ||
           (files.checked_percent == 100 && files.degraded + files.unreadable + files.misplaced == 0);
}

void replace_retire(struct shard *s)
{
    struct control *control = s->node->control;
    if (control == NULL || !control_leads(control) || control_catalog(control) != s->catalog) return;
    struct plan_input in = control_planning(control);
    for (const struct catalog_node *node = in.catalog->nodes; node < in.catalog->nodes + in.catalog->node_count;
         node++) {
        if (!catalog_node_is_replaced(in.catalog, node) || !plan_may_retire(&in, node->id, chunks_are_whole(s)))
            continue;
        struct buf op = {0};
        diag(DIAG_INFO, "node.retiring node=%" PRIu64, node->id);
        catalog_op_node_state(&op, in.catalog->epoch, node->id, NODE_REMOVED);
        shard_propose(s, CATALOG_NODE_STATE, buf_view(&op), NS_PER_S);
        buf_deinit(&op);
        return; /* one at a time: a change of any node's state voids the decision */
    }
}
