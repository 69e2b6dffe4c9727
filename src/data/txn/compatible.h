/* compatible.h - changes of a guarded key that those who guard it may live with.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the writer of a guarded key may put a note before its value, which says that it is compatible with every value that
 *            the key has had since some version. A value without a note is compatible with none. So a guard needs only the newest
 *            value to tell whether all changes that it has missed were compatible.
 * Format:    the byte 255 and that version (u64, big-endian). A value without a note must not begin so, unless it is shorter.
 *            The version may have COMPATIBLE_FOR_LOCKS set.
 * Threading: the session's fiber. Only the announcement blocks. */
#ifndef CAIRN_DATA_TXN_COMPATIBLE_H
#define CAIRN_DATA_TXN_COMPATIBLE_H

#include "data/data.h"

enum { COMPATIBLE_TAG = 255, COMPATIBLE_NOTE_BYTES = 9 };

/* The change concerns whoever writes what the key describes, but not who only reads or locks that. */
#define COMPATIBLE_FOR_LOCKS (1ull << 63)

static inline void compatible_note_put(struct buf *out, uint64_t since)
{
    buf_put_u8(out, COMPATIBLE_TAG);
    buf_put_be64(out, since);
}

/* With its flag. 0 if the value has no note. */
static inline uint64_t compatible_since(struct bytes value)
{
    return value.n >= COMPATIBLE_NOTE_BYTES && value.p[0] == COMPATIBLE_TAG ? get_be64(value.p + 1) : 0;
}

static inline struct bytes compatible_skip_note(struct bytes value)
{
    return compatible_since(value) != 0 ? bytes_of(value.p + COMPATIBLE_NOTE_BYTES, value.n - COMPATIBLE_NOTE_BYTES)
                                        : value;
}

/* As data_guard, but it also accepts values with COMPATIBLE_FOR_LOCKS. */
void data_guard_for_locks(struct data_session *s, uint32_t table, struct bytes key, uint64_t version, hlc_t read_at);

#define COMPATIBLE_ALL UINT64_MAX

/* From now on the transaction's guards accept compatible values whose version is at most `until`, and go on from those. At first
 * they accept none. Does nothing outside a transaction. */
void txn_accept_compatible(struct data_session *s, hlc_t until);
/* After the commit of such a change. It fails nobody's commit, so work that sends no request learns of it only from
 * data_guarded_changed. This tells all nodes once more, and waits for each unless it seems to be down. */
void data_announce_compatible(struct data_session *s, uint32_t table);

#endif
