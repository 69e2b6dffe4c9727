/* heads_view.h - many head rows that an op will read in ascending order, read ahead by a scan.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a step of a scan costs a tenth of a look-up in the engine. This wrapper of an op's view (op.h) shows exactly the rows
 *            that its base shows, so it changes only how long an op takes. What it has not read ahead, it asks the base for.
 * Bound:     it keeps a few MiB, and stops scanning where the rows lie far apart, or are not in memory.
 * Threading: one owner. The base is borrowed, and must be written only through the wrapper while that is in use. */
#ifndef CAIRN_MODEL_HEADS_VIEW_H
#define CAIRN_MODEL_HEADS_VIEW_H

#include "model/op.h"

struct heads_view {
    struct op_view view; /* give this one to the op, after heads_view_load */
    struct op_view *base;
    struct buf heads, text;
    size_t loaded; /* the heads before this one have been read, or left to look-ups */
    size_t next;   /* those before this one are not served any more */
    bool whole;
};

/* Without `whole`, only get_front profits. */
void heads_view_init(struct heads_view *h, struct op_view *base, bool whole);
void heads_view_deinit(struct heads_view *h);
/* False: the key is not above the last one, and is left out. */
bool heads_view_add(struct heads_view *h, struct bytes key);
enum status heads_view_load(struct heads_view *h);

/* For callers that go through the heads themselves, by the order in which they were added. The row is valid until the next add or
 * load. */
struct bytes heads_view_row(const struct heads_view *h, size_t index);
/* As the view's get; it needs `whole`. *out_adjoins: no row lies between this head and the one before. False says nothing. */
enum status heads_view_peek(const struct heads_view *h, size_t index, struct bytes *out, bool *out_adjoins);

#endif
