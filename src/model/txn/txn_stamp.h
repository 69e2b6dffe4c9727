/* txn_stamp.h - asks a partition for its stamp, and for the rows that have changed since an earlier backup.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Op:        an EXPORT (txn_transfer.h) with TXN_EXPORT_STAMP. It waits for the same writes and intents as any export, and reads
 *            no key. From cluster version 7, the element of its position may hold a question.
 * Answer:    the rest is empty unless the partition has the whole range. Then it is the byte 1, and what this table names. The
 *            leader appends those parts from its memory (replica/txn/write_stamp.h). If it does not, they are not known.
 *
 *   question                            answer
 *   none                                the leader's stamp
 *   STAMP_ASKS_CHANGES, the moment and  the leader's stamp and its count of keys. If it knows what has changed since that moment:
 *   the stamp of an earlier backup      change_pages, and then further spans
 *   STAMP_ASKS_PAGES, change_pages      the spans of those pages; or an empty rest if this replica lacks one
 *
 *            Numbers are varints.
 * Threading: pure. */
#ifndef CAIRN_MODEL_TXN_STAMP_H
#define CAIRN_MODEL_TXN_STAMP_H

#include "model/txn/txn_transfer.h"

/* A key that expires is left out of later exports before any op removes it, so a stamp holds only until then.
 * Returns when the key or the first of its fields expires. UINT64_MAX: never. */
uint64_t key_record_expiry_ms(const struct key_record *record);

enum stamp_question { STAMP_ASKS_CHANGES = 1, STAMP_ASKS_PAGES };

#define STAMP_UNKNOWN UINT64_MAX

/* Head rows without their table: those of [lo, hi), or only lo if hi is empty. Backups store spans, so the encoding is
 * permanent: lo lp | hi lp. */
struct row_span {
    struct bytes lo, hi;
};
enum { ROW_TABLE_BYTES = 4 };
void row_span_put(const struct row_span *span, struct buf *out);
bool row_span_get(struct reader *in, struct row_span *out); /* as txn_item_get */

/* A replica lists no more, and a backup's layers over one range replace no more together. */
#define CHANGED_SPANS_BYTES_MAX (4u << 20)

/* The pages [first, end) of one replica's list. A page never changes, and its row is never used for another. */
struct change_pages {
    uint64_t partition_id, replica_id;
    hlc_t list_began;
    uint64_t first, end;
};
void change_pages_put(const struct change_pages *pages, struct buf *out);
struct change_pages change_pages_get(struct reader *in);
void change_page_row(const struct change_pages *pages, uint64_t number, struct buf *out);

/* Appends their spans. ST_NOT_FOUND: some are missing. */
enum status change_pages_read(const struct op_view *view, const struct change_pages *pages, struct buf *out);

/* Appends the op's own part of the answer. */
enum status txn_stamp_answer(struct op_view *view, struct bytes question, struct buf *out);

#endif
