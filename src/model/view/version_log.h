/* version_log.h - what each commit has changed in a partition, in the order of commit timestamps.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    while a hold asks for it, every op that changes heads also writes their old and new values into the log.
 *             docs/internals/versions.md explains why. From cluster version 3.
 * Rows:       they lie among those of the change feed (model/kv/kv_changes.h), so splits and merges leave them where they are,
 *             and the sweep drops them with the history. The rest of the key is a *mark*, big-endian:
 *               offset  size
 *                    0     8  the commit timestamp
 *                    8     1  enum version_kind, of all its versions
 *                    9     8  the timestamp of the op that wrote it
 *                   17     4  its number within that op. Bit 30 says that its transaction has a journal
 *             The value is versions, to the end: key lp, the old state lp, the new state lp. A state is empty if the key is absent.
 *             Otherwise it is the head's type (u8), and the text if that is KV_STRING.
 * Journals:   a row may be a chunk of a journal (data/changes/journal.h). Its mark has VERSION_INSERT,
 *             the transaction's attempt with the top bit set, and the chunk's number. So the journals of one timestamp follow its
 *             versions, one after the other.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_VERSION_LOG_H
#define CAIRN_MODEL_VERSION_LOG_H

#include "model/op.h"

/* Within a commit, versions come in this order, so that what gives up a unique value mostly precedes what takes it. */
enum version_kind { VERSION_DELETE, VERSION_UPDATE, VERSION_INSERT, VERSION_KINDS };

struct version_mark {
    uint8_t bytes[21];
};
static inline hlc_t version_mark_ts(const struct version_mark *m) { return get_be64(m->bytes); }
static inline int version_mark_compare(const struct version_mark *a, const struct version_mark *b)
{
    return memcmp(a->bytes, b->bytes, sizeof a->bytes);
}
struct version_mark version_mark_after(hlc_t ts); /* above all rows of that time, and below all later ones */
/* The latest time of which all rows lie at or below the mark. */
hlc_t version_mark_covers(const struct version_mark *m);
bool version_mark_is_chunk(const struct version_mark *m);
bool version_mark_is_journaled(const struct version_mark *m); /* of a row of versions */
struct version_mark version_mark_get(struct reader *in);
/* False if the row is not one of the log. */
bool version_row(const struct row_parts *p, struct version_mark *out);
void version_row_key(struct buf *out, uint32_t table, const struct point *at, const struct version_mark *mark);

struct logged_version {
    struct bytes key, before, after;
};
/* False at the end, and if it is malformed: then in->failed is set. */
bool logged_version_get(struct reader *in, struct logged_version *out);

/* Zero is a writer that writes nothing. */
struct version_writer {
    struct op_view *view;
    hlc_t commit_ts;
    uint32_t number;   /* of its next row. Two writers of one op begin far apart */
    bool is_journaled; /* the transaction has a journal */
    struct buf pending[VERSION_KINDS];
};
static inline bool version_log_is_on(const struct op_view *view) { return view->counters->versions_since != 0; }
/* The heads are encoded, and empty if absent. They may be borrowed from the view. */
void version_writer_add(struct version_writer *w, struct bytes key, struct bytes old_head, struct bytes new_head);
void version_writer_end(struct version_writer *w);

void version_log_put_chunk(struct op_view *view, hlc_t commit_ts, uint64_t attempt, uint32_t number,
                           struct bytes chunk);

#endif
