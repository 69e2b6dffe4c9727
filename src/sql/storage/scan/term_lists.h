/* term_lists.h - a shard's packed copies of the long lists of inverted indexes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    spares a search the entries of terms that searches have often read. The entries remain the truth.
 * Ownership:  lists are items of the column cache. A reader holds none between calls, so it needs no closing. Its list may be gone
 *             at any call, and the caller then reads entries.
 * Threading:  a fiber. The functions that take `err` may wait.
 * Invariants: a reader passes over no row that has the term in the eyes of its transaction. It may give other rows too. */
#ifndef CAIRN_SQL_STORAGE_SCAN_TERM_LISTS_H
#define CAIRN_SQL_STORAGE_SCAN_TERM_LISTS_H

#include "rowset/packed_keys.h"
#include "sql/catalog/txn/txn.h"

struct term_reader {
    struct sql_txn *txn;
    uint32_t table;
    struct data_range range; /* of the term's entries */
    struct bytes key;        /* of its list in the cache */
    hlc_t snapshot;          /* for which the list may be read; 0: it may not */
    struct key_reader rows;
};

/* Whether a scan with these data_read_flags may use lists. */
bool term_lists_suit(const struct sql_txn *txn, const struct relation *table, unsigned flags);

struct term_reader *term_reader_new(struct sql_txn *txn, struct data_range range, struct arena *arena);
size_t term_reader_count(const struct term_reader *reader); /* of the rows in the term's list; 0 if it has none */
/* Brings the list up to the transaction's snapshot, if it can. At SERIALIZABLE that counts as reading all of the term's entries. */
bool term_reader_attach(struct term_reader *reader, struct sql_error *err);

/* Says that the lack of a list has cost a search as much as reading so many entries. */
void term_reader_note_miss(const struct term_reader *reader, size_t entries);
/* Attaches the reader. If misses have paid for it, also begins or extends the list. */
bool term_reader_load(struct term_reader *reader, struct sql_error *err);
/* Says that the search has found the reader's row, and that fetching it costs as much as so many entries. */
void term_reader_note_found(const struct term_reader *reader, size_t entries);

enum term_seek { TERM_AT_ROW, TERM_ENDED, TERM_NOT_LISTED };
/* Moves `rows` to the first row that is not before `target`, which must lie above the reader's last one. */
enum term_seek term_reader_seek(struct term_reader *reader, struct bytes target);

#endif
