/* row_feed.h - the changes of stored rows, as rows that came and rows that went.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the reader keeps an image of each row in its state. The change feed tells which rows to compare with their images.
 *            If it does not reach back far enough, all rows are compared, so the result is the same either way.
 *            With a team, all its members make the same call, and each compares some of the rows.
 * Threading: the session's fiber, in a transaction that has its snapshot.
 * Errors:    false, with the error in state->err. */
#ifndef CAIRN_SQL_CONTINUOUS_READERS_ROW_FEED_H
#define CAIRN_SQL_CONTINUOUS_READERS_ROW_FEED_H

#include "sql/continuous/state/stamp.h"

struct team;

enum part_reading {
    PART_CHANGED, /* the rows that the feed names */
    PART_NEW,     /* all rows; there are no images yet */
    PART_WHOLE,   /* all rows and all images */
    PART_GONE,    /* it has only images */
};

/* Rows that lie together. A row's key is the prefix, its identity and the suffix. Its image's is the space, the tag and the identity. */
struct feed_part {
    enum part_reading reading;
    uint32_t table;
    struct bytes prefix, suffix, tag;
    const void *source; /* the caller's */
};

struct feed_parts {
    struct feed_part *items;
    size_t count;
};

/* How the reader shares the work. Zero is a reader that does all by itself. */
struct feed_sharing {
    struct team *team;
    uint32_t channel; /* and the next one */
    /* Is told of rows before they are compared, and ends the reading by returning false. May be NULL. */
    bool (*will_read)(void *ctx, size_t rows);
    void *ctx;
    struct stamp *stamp; /* is set before each change is told; NULL in all members or in none */
};

struct row_image {
    struct buf *bytes; /* empty at first */
    bool is_left_out;
    int64_t now_s, until_s; /* the snapshot's time; and if it is set, when the image changes without a write */
};

struct row_feed {
    const struct state *state;
    uint16_t space;
    struct feed_part *parts;
    size_t part_count;
    hlc_t after; /* the snapshot of the last reading */
    /* Gives what the reader wants of a row. A change that leaves this as it was is not told. */
    bool (*image)(void *ctx, const struct feed_part *part, struct bytes stored, struct arena *scratch,
                  struct row_image *out);
    /* The weight is 1 for a row that came, and -1 for one that went. An update is both, in that order: went, came. */
    bool (*change)(void *ctx, struct bytes image, int64_t weight);
    void *ctx;
    struct feed_sharing sharing;
    bool images_expire;             /* they may have until_s. Only with one part */
    const struct state *view_state; /* of the continuous view whose rows these are, which has their stamps; or NULL */

    /* A result. A row that the transaction inserts and later deletes never reaches the feed, so compare all once more. */
    bool saw_own_write;
};

bool row_feed_read(struct row_feed *feed);
void feed_parts_add(struct feed_parts *parts, struct arena *arena, struct feed_part part);
struct data_range feed_part_range(const struct feed_part *part, struct arena *arena);

#endif
