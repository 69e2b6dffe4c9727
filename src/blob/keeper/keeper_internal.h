/* keeper_internal.h - what the keeper's tasks share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BLOB_KEEPER_KEEPER_INTERNAL_H
#define CAIRN_BLOB_KEEPER_KEEPER_INTERNAL_H

#include "blob/keeper/keeper.h"
#include "blob/rows.h"
#include "blob/service_internal.h"

enum task_kind {
    TASK_COLLECT,
    TASK_REPAIR,
    TASK_CONVERT,
    TASK_SWEEP,
    TASK_COMPACT,
    TASK_SCRUB,
    TASK_REPORT,
    TASK_EXPIRE,
    TASK_REHOME,
    TASK_SWEEP_COLD,
    TASK_DROP_COLD,
    TASK_COUNT
};

struct task {
    struct keeper *keeper;
    enum task_kind kind;
    struct fiber *fiber; /* NULL while it does not run */
    struct blob_client client;
    uint64_t rest_ns; /* set by a pass, in proportion to what it went through: the pause before the next one */
};

/* Chunks that wait for the layout of their file's new bucket: one that survives more losses, or any other. */
struct backlog {
    uint64_t degraded, misplaced;
    uint64_t cold_bytes, cold_overdue; /* as in struct blob_report */
};

struct keeper {
    struct blob_service *service;
    struct task tasks[TASK_COUNT];
    struct turns reviving;
    struct blob_report own, cluster;
    struct backlog unconverted; /* of this node's share; reported together with `own` */
    uint64_t own_view;          /* under which the latest pass of repair ran */
    uint64_t cluster_view;      /* under which `cluster` was added up */
    struct buf published;       /* this node's report row, as it was last written */
};

/* A hash of the nodes and their states. When it changes, so do the shares and where fragments belong. */
uint64_t keeper_view(struct blob_service *s);

/* The blobs that this node looks after: those whose ids begin with two bytes from `first` up to but not including `end`. */
#define SHARES 65536u
struct share {
    uint32_t first, end;
};
struct share keeper_share(struct blob_service *s);

/* Goes through the rows of one kind in a share, a page at a time, without holding a cursor or a snapshot. */
#define PAGE_ROWS 128u
struct page {
    struct buf next, end; /* the key at which the next page begins; the first key behind the last page */
    struct buf storage;
    struct data_row rows[PAGE_ROWS];
    size_t count;
};
void page_begin(struct page *page, enum blob_row kind, struct share share);
void page_begin_blob(struct page *page, struct blob_id blob);    /* its chunk rows */
enum status page_next(struct blob_client *c, struct page *page); /* page->count is 0 at the end */
void page_end(struct page *page);

#define REST_PER_ROW_NS (2 * NS_PER_MS) /* after a pass over rows that found all in order */

/* Waits for as long as so many bytes take at that rate. ST_STOPPED. */
enum status task_throttle(struct task *task, uint64_t bytes, uint64_t bytes_per_s);
enum status task_throttle_repair(struct task *task, uint64_t bytes); /* at the rate of repair */

/* A fragment that a node holds, or an object that the cold store does. */
struct stored_piece {
    struct chunk_id chunk;
    struct holder holder; /* node 0: it is an object */
    uint64_t object_id;
    bool is_needed; /* result. False: no row names it, and none ever will */
};
enum status keeper_find_named(struct blob_client *c, struct stored_piece *pieces, size_t count); /* up to PAGE_ROWS */

enum status keeper_collect(struct task *task);
enum status keeper_repair(struct task *task);
enum status keeper_convert(struct task *task);
enum status keeper_sweep(struct task *task);
enum status keeper_compact(struct task *task);
enum status keeper_scrub(struct task *task);
enum status keeper_expire(struct task *task);
enum status keeper_rehome(struct task *task);
enum status keeper_sweep_cold(struct task *task);
enum status keeper_drop_cold(struct task *task);
/* Looks at one chunk now, whichever share it is in. */
enum status keeper_repair_chunk(struct task *task, struct chunk_id id);

#endif
