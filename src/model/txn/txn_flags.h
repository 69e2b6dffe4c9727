/* txn_flags.h - the flags in the header of a transaction's op, and in its records.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    every flag has one row here, with its bit and the ops that read it. RECORD stands for the stored record of a
 *             transaction (txn_directory.h). Bits are in logs and records, so they never change.
 * Format:     one varint of two words. The first word is bits 0 to 31. It is full, and some of its bits mean different things in
 *             different ops. An op ignores the other bits of that word, and senders leave some set, so none can get a new meaning.
 *             The second word is bits 32 to 63. While it is zero, it adds nothing to the varint.
 * New flags:  take the next bit of the second word, which has one meaning for all ops. An op is refused if it has a bit of that
 *             word that its rows do not give it. Cluster version 6 would drop the word unread, so the router sends it only from
 *             version 7 (model/op_version.h). Until then the sender has to do without the flag.
 * Errors:     txn_flags.c does not compile if two flags of one op share a bit, or if a row breaks the rules above.
 * Threading:  values only. */
#ifndef CAIRN_MODEL_TXN_FLAGS_H
#define CAIRN_MODEL_TXN_FLAGS_H

#include <stdbool.h>
#include <stdint.h>

/* clang-format off */

/* name, bit, the ops that read it */
#define TXN_FIRST_WORD_FLAGS(X) \
    /* The answer has no values. */ \
    X(TXN_FLAG_KEYS_ONLY,        0, READ, LOCK, LOCK_FREE, SCAN, EXPORT, VERSIONS, AWAIT) \
    /* The rows come from a backup, as those of an IMPORT do. */ \
    X(TXN_RUN_RESTORES,          0, RUN) \
    /* The keys come from no backup, so the partition's history does not begin anew, which would be a gap in the archive. */ \
    X(TXN_IMPORT_COPIES,         0, IMPORT) \
    /* A partition that has never had a key keeps all its past: see txn_versions.h. */ \
    X(HOLD_FLAG_FROM_BIRTH,      0, HOLD) \
    \
    X(TXN_FLAG_REVERSE,          1, SCAN, ELEMENTS) \
    /* Its owner's wait for another lock goes on. */ \
    X(TXN_FLAG_REGISTERS,        1, LOCK) \
    /* It asks for the partition's stamp: see txn_stamp.h. */ \
    X(TXN_EXPORT_STAMP,          1, EXPORT) \
    \
    /* Values are encoded heads, each followed by txn_elements. */ \
    X(TXN_FLAG_HEADS,            2, READ, LOCK, LOCK_FREE) \
    /* The chunks of journals are wanted too, whatever their keys. */ \
    X(VERSIONS_FLAG_JOURNALS,    2, VERSIONS, AWAIT) \
    \
    /* Only the row `lo`. */ \
    X(TXN_FLAG_POINT,            3, ELEMENTS) \
    /* The values are tuples: see txn_tuples.h. */ \
    X(TXN_FLAG_TUPLES,           3, READ, SCAN, PREPARE, COMMIT, RUN, RECORD) \
    \
    /* Many rows are expected, so a worker runs the op. */ \
    X(TXN_FLAG_BULK,             4, SCAN, PREPARE, COMMIT, RESOLVE) \
    \
    X(TXN_FLAG_NOWAIT,           5, LOCK, LOCK_RANGE, LOCK_FREE) \
    \
    /* It waits for the lock, but does not keep it. */ \
    X(TXN_FLAG_INSTANT,          6, LOCK, LOCK_FREE) \
    /* From cluster version 7: a RELEASE follows, so the transaction is ending (replica/txn/holders.c). */ \
    X(TXN_FLAG_ENDS,             6, CONFIRM) \
    \
    /* The writes are left out of the change feed. */ \
    X(TXN_FLAG_NO_FEED,          7, PREPARE, COMMIT, RECORD) \
    /* See data_share_row_locks_at_once. */ \
    X(TXN_FLAG_SHARES_AT_ONCE,   7, LOCK) \
    \
    /* The decider is in another table. */ \
    X(TXN_FLAG_CROSS_TABLE,      8, PREPARE, RECORD) \
    /* With TXN_FLAG_KEYS_ONLY: each value is a u32, the length of the real one. */ \
    X(TXN_FLAG_SIZES,            8, SCAN) \
    \
    /* It has an ITEM_GUARDED. */ \
    X(TXN_FLAG_GUARDED,          9, RECORD) \
    \
    /* This partition has prepared an earlier piece. */ \
    X(TXN_FLAG_CONTINUES,       10, PREPARE) \
    \
    /* The transaction will make another attempt. */ \
    X(TXN_FLAG_KEEP_LOCKS,      11, RESOLVE) \
    /* The leader keeps the owner's locks for TXN_LONG_LEASE_MS. */ \
    X(TXN_FLAG_LONG_LEASE,      11, CONFIRM) \
    \
    /* A request for a lock waits for lock intents too. Items may name locks. */ \
    X(TXN_FLAG_CONFIRMS,        12, LOCK, LOCK_RANGE, LOCK_FREE, PREPARE, COMMIT, CONFIRM) \
    /* The leader sets it, before it logs or runs the op, if it cannot confirm one of those locks. */ \
    X(TXN_FLAG_LOCK_LOST,       13, PREPARE, COMMIT, CONFIRM) \
    /* The simulator has small records widened too. */ \
    X(TXN_FLAG_FEW_INTENTS,     14, PREPARE, RECORD) \
    /* A new record gets its own row. */ \
    X(TXN_FLAG_OWN_ROW,         15, PREPARE, COMMIT, SETTLE) \
    /* Intents are listed key by key: see txn_exact.h. */ \
    X(TXN_FLAG_EXACT,           16, PREPARE, RECORD) \
    /* It names no time, and the number of its answer is a snapshot of the whole table. A partition that can't vouch for that \
     * answers VERDICT_MOVED. */ \
    X(TXN_FLAG_TAKES_SNAPSHOT,  17, READ, SCAN) \
    /* The rows that its values name come along: see txn_follow.h. */ \
    X(TXN_FLAG_FOLLOWS,         18, READ, SCAN) \
    /* read_ts is when a scan has found all the keys. If the history shows that none has changed since, each is answered as \
     * found, with the version 0 and no value. Otherwise it is a LOCK without a read_ts. */ \
    X(TXN_FLAG_SCANNED,         19, LOCK) \
    /* The snapshot may lack acknowledged commits here, so a newer version is a conflict. */ \
    X(TXN_FLAG_UNCERTAIN,       20, READ, SCAN, READ_AT) \
    /* It waits for every intent of another attempt in its range, and returns only the time. */ \
    X(TXN_FLAG_AWAIT_RECORDS,   21, SCAN) \
    /* See TXN_ADVISORY_HOLDER_MS. */ \
    X(TXN_FLAG_ADVISORY,        22, LOCK, CONFIRM) \
    /* The header has `unfollowed_at` and `changes`, which PREPARE and COMMIT use: see data/changes/journal.c. */ \
    X(TXN_FLAG_STREAMS,         23, EVERY_OP) \
    /* Some piece has an ITEM_GUARDED. Cluster version 6 sets it, and nothing reads it. */ \
    X(TXN_FLAG_CHANGES_GUARDED, 24, PREPARE, COMMIT) \
    /* Streams get the transaction's changes from its journal. */ \
    X(TXN_FLAG_JOURNALED,       25, PREPARE, COMMIT, RECORD) \
    /* With TXN_FLAG_SORTED: its blocks of history may join earlier ones. */ \
    X(TXN_FLAG_STACKS,          26, PREPARE, RECORD) \
    /* The piece is validated and written by ranges: see txn_sorted.h. */ \
    X(TXN_FLAG_SORTED,          27, PREPARE, ERASE_HISTORY, RECORD) \
    /* For a snapshot that asks only some partitions (data/txn/regional.c). It concerns the prepared records that write, and \
     * whose commit may have been decided. Without `above` it does not wait, and the rest of its answer is the txn_address of \
     * each one's decider. With `above` it waits for those that were prepared by then. */ \
    X(TXN_FLAG_NAMES_DECIDERS,  28, TIME) \
    /* It asks for a proof, or a follower answers it under one: see txn_proof.h. */ \
    X(TXN_FLAG_PROOF,           29, TIME, READ, SCAN) \
    /* See data_set_frees_space. */ \
    X(TXN_FLAG_FREES_SPACE,     30, PREPARE, COMMIT) \
    /* The header has a `statement`. */ \
    X(TXN_FLAG_STATEMENT,       31, EVERY_OP)

/* Rows as above, from bit 32 on. */
#define TXN_SECOND_WORD_FLAGS(X) \
    /* A new record goes into a bucket, and its intents into the tree: see txn_directory.h. */ \
    X(TXN_FLAG_INDEXED,         32, PREPARE, COMMIT, SETTLE, RECORD) \
    /* The header has `forgets`. */ \
    X(TXN_FLAG_FORGETS,         33, PREPARE, COMMIT, RESOLVE, FORGET) \
    /* It asks for a promise, or ends one: see txn_promise.h. */ \
    X(TXN_FLAG_PROMISE,         34, CONFIRM, RELEASE) \
    /* A PREPARE without this flag comes before the COMMIT, or the partition is the decider. So the commit will be later than any \
     * read that finds the flag in the record, which keeps it until then. See data/txn/commit.c. */ \
    X(TXN_FLAG_STAGED,          35, PREPARE, RECORD) \
    /* It has been staged, and a map leads from its keys to its pieces: see txn_exact.h. */ \
    X(TXN_FLAG_MAPPED,          36, RECORD) \
    /* It tells the outcome, and writes no piece. */ \
    X(TXN_FLAG_OUTCOME_ONLY,    37, RESOLVE) \
    /* The owners of the locks that it names end with this commit: see data/txn/group_commit.c. */ \
    X(TXN_FLAG_SHARED,          39, PREPARE, COMMIT, CONFIRM) \
    /* The piece is stored in parts; some piece of the record is. See txn_parts.h. */ \
    X(TXN_FLAG_PARTS,           40, PREPARE, RECORD) \
    /* The header has `fields`. */ \
    X(TXN_FLAG_FIELDS,          46, LOCK)

/* clang-format on */

#define TXN_SECOND_WORD                (~(uint64_t)UINT32_MAX)

#define TXN_FLAG_VALUE(name, bit, ...) name = UINT64_C(1) << (bit),
enum txn_flags { TXN_FIRST_WORD_FLAGS(TXN_FLAG_VALUE) TXN_SECOND_WORD_FLAGS(TXN_FLAG_VALUE) };
#undef TXN_FLAG_VALUE

/* The flags that the rows above give to an op. */
uint64_t txn_flags_of(uint16_t opcode);

/* False: the op must be refused. */
static inline bool txn_flags_are_known(uint16_t opcode, uint64_t flags)
{
    return (flags & TXN_SECOND_WORD) == 0 || (flags & TXN_SECOND_WORD & ~txn_flags_of(opcode)) == 0;
}

#endif
