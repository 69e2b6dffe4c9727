/* service_internal.h - what the files of blob/ share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BLOB_SERVICE_INTERNAL_H
#define CAIRN_BLOB_SERVICE_INTERNAL_H

#include "base/arena.h"
#include "base/map.h"
#include "blob/chunk/placement.h"
#include "blob/client.h"
#include "blob/service.h"
#include "blob/turns.h"
#include "data/data.h"

/* Tickets that were committed ahead, for attachments (attached/upload.c). */
struct spare_tickets {
    struct turns turn;
    struct blob_id blobs[32];
    size_t count;
    uint64_t usable_until_ns;
};

struct blob_service {
    struct blob_options options;
    struct env *env;
    /* The shard's own service. The fields below are used only there, and not in a project's view of it. */
    struct blob_service *shared;
    struct catalog *catalog;
    bool in_use, stopping;
    struct env_worker *compute;
    struct map calls;     /* call id → struct fragment_call */
    uint64_t last_call;   /* 0: none has been made */
    struct map peers;     /* node id → struct peer */
    struct turns storing; /* chunks that are being sent to their nodes */
    bool is_revived;      /* see attached/saved.h */
    struct spare_tickets spare;
    uint64_t attaches_from_ns; /* after an upload has failed */
    struct cold_state *cold;
    struct list cached_packs;    /* see attached/pack_cache.c */
    struct turns uncached_loads; /* likewise */
    uint64_t packs_overdue_until_ns;
    /* The bucket policy that was parsed last (files/permit.c). */
    struct arena policy_arena;
    struct bytes policy_document;
    const void *policy;
    /* Shard 0 only. */
    struct fragment_store *store;
    struct keeper *keeper;
    struct turns serving; /* reads for other nodes */
    size_t put_bytes;     /* received and not yet synced */
};

uint64_t service_self(const struct blob_service *s);
uint64_t service_now_ns(const struct blob_service *s);
bool service_reaches(struct blob_service *s, uint64_t node);
/* Lower is nearer. UINT64_MAX: it can't be reached. */
#define DISTANCE_SHUNNED (UINT64_MAX - 1) /* it has just let a call time out */
uint64_t service_distance(struct blob_service *s, uint64_t node);
void service_note_timeout(struct blob_service *s, uint64_t node);
void service_note_full(struct blob_service *s, uint64_t node, bool full);
void service_members(struct blob_service *s, struct members *out); /* mem_free(out->nodes) */
void service_compute(struct blob_service *s, size_t bytes, void (*work)(void *arg), void *arg);
struct fragment_store *service_store(struct blob_service *s); /* shard 0; made at first use */

#endif
