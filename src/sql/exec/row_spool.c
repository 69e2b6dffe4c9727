/* row_spool.c - see row_spool.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/row_spool.h"

#include "rowset/row_bytes.h"

bool row_spool_add(struct row_spool *spool, const struct value *row, struct spool_owner owner, struct sql_error *err)
{
    row_bytes_put(row, spool->width, record_spool_begin(&spool->records));
    spool->count++;
    return record_spool_end(&spool->records, owner, err);
}

bool row_spool_read(const struct row_spool *spool, struct spool_reader *reader, uint64_t number,
                    const struct value **out, struct sql_error *err)
{
    enum { KEPT_BYTES = 256 << 10 };
    struct bytes record;
    bool goes_forward = number >= reader->passed;
    ASSERT(number < spool->count);
    do {
        if (!(goes_forward ? spool_cursor_next : spool_cursor_previous)(&reader->records, &spool->records, &record,
                                                                        err))
            return false;
        reader->passed = goes_forward ? reader->passed + 1 : reader->passed - 1;
    } while (reader->passed != number + goes_forward);
    size_t value_bytes = spool->width * sizeof(struct value);
    buf_clear_keep(&reader->row, MAX(KEPT_BYTES, 4 * record.n));
    buf_extend(&reader->row, value_bytes);
    buf_put_bytes(&reader->row, record);
    struct reader in = reader_of(bytes_of(reader->row.p + value_bytes, record.n));
    bool is_whole = row_bytes_get(&in, (struct value *)(void *)reader->row.p, spool->width);
    ASSERT(is_whole); /* its checksum was right */
    *out = (const struct value *)(void *)reader->row.p;
    return true;
}

void row_spool_clear(struct row_spool *spool)
{
    record_spool_clear(&spool->records);
    spool->count = 0;
}

void spool_reader_clear(struct spool_reader *reader)
{
    spool_cursor_clear(&reader->records);
    buf_deinit(&reader->row);
    reader->passed = 0;
}
