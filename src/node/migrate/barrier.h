/* barrier.h - decides when a node may begin each stage of the migration.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a node enters the next stage once every member has reached its own, or once any member has entered the next. That
 *             member has passed the same test, so it is enough to declare a member lost on one node.
 * Format:     the question is a MESH_WHO: BARRIER_FORMAT u8 | cluster id 16 | node id u64 | stage u8. The answer is a
 *             MESH_WHO_REPLY: ST_OK u8, and then the same of the node that answers. Earlier releases refuse the format, or the call.
 * Threading:  pure. */
#ifndef CAIRN_NODE_MIGRATE_BARRIER_H
#define CAIRN_NODE_MIGRATE_BARRIER_H

#include "base/bytes.h"

#define BARRIER_FORMAT 2

/* The numbers from STAGE_HELD on are sent. */
enum migration_stage {
    STAGE_SILENT,  /* of another member: it does not answer */
    STAGE_OLDER,   /* of another member: it runs an earlier release */
    STAGE_HELD,    /* it runs this binary, but must keep its way back */
    STAGE_WAITING, /* it runs this binary, and has written nothing */
    STAGE_MARKED,  /* earlier releases refuse its directory */
    STAGE_PASSED,  /* it runs the metadata partition, or the migration is over */
};

struct barrier_member {
    uint64_t node_id;
    enum migration_stage stage; /* as last heard */
    bool is_lost;               /* by the operator's word. It counts only while the member is silent */
};

/* Does this member keep a node in its stage? */
bool barrier_awaits(enum migration_stage own, const struct barrier_member *member);
/* `own`, or the stage to enter now. `others` are all members but the node itself. */
enum migration_stage barrier_next_stage(enum migration_stage own, const struct barrier_member *others, size_t count);

struct barrier_message {
    uint8_t cluster_id[16];
    uint64_t node_id;
    enum migration_stage stage;
};
void barrier_message_encode(const struct barrier_message *message, struct buf *out);
bool barrier_message_decode(struct bytes body, struct barrier_message *out);

#endif
