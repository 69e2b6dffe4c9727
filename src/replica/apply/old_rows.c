/* old_rows.c - adds the rows that a leader has read to its entry, and caches them on a follower.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/apply/old_rows.h"

#include "base/cluster_version.h"
#include "model/txn/txn.h"
#include "replica/host/host_internal.h"
#include "store/rows/rows_passed.h"

enum {
    FORMAT = 1,
    VALUE_BYTES_MAX = 2048, /* a larger one costs more in the logs and on the network than a read from memory */
    ROW_FRAME_BYTES = 2 * VARINT_MAX + 1,
    HEAD_BYTES = VARINT_MAX + 1,
};

/* ---- the leader ---- */

struct gathering {
    struct rows *rows;
    struct buf text;
    size_t bytes_max;
};

static void gather_row(void *ctx, struct bytes key, struct bytes hi, bool more)
{
    struct gathering *g = ctx;
    struct bytes value = {0};
    ASSERT(hi.n == 0);
    enum status st = rows_pass_on(g->rows, key, &value);
    if (st == ST_NOT_READY || value.n > VALUE_BYTES_MAX || g->text.n + key.n + value.n + ROW_FRAME_BYTES > g->bytes_max)
        return;
    buf_put_lp(&g->text, key);
    buf_put_u8(&g->text, st == ST_OK);
    buf_put_lp(&g->text, value);
}

/* While a worker applies an entry, some of its rows may be in the engine already. */
static bool has_rows_of_applied_entry(const struct replica *r)
{
    return r->applied != 0 && !r->running_off && !r->installing && !r->stopped;
}

static bool may_carry_rows(const struct replica *r)
{
    const struct catalog *catalog = r->host->catalog;
    struct raft_view view;
    if (r->counters.retention_ms == 0 || catalog == NULL || catalog->cluster_version < FEATURE_OLD_ROWS) return false;
    raft_view(r->raft, &view);
    return view.config->count > 1 && !space_is_full(r->host) && has_rows_of_applied_entry(r);
}

void old_rows_append(struct replica *r, struct buf *batch)
{
    size_t entry_bytes_max = r->host->limits.batch_bytes_max;
    if (batch->n + HEAD_BYTES >= entry_bytes_max || !may_carry_rows(r)) return;
    struct gathering g = {r->host->rows, .bytes_max = entry_bytes_max - batch->n - HEAD_BYTES};
    struct op_view view = {.table = r->table, .by = r->by, .lo = &r->lo, .hi = &r->hi};
    struct op op;
    for (struct reader in = reader_of(buf_view(batch)); reader_left(&in) != 0 && op_decode(reader_lp(&in), &op);)
        if ((op.opcode == TXN_OP_COMMIT || op.opcode == TXN_OP_PREPARE) && txn_bulk_attempt(&op) == 0)
            op_reads(&op, &view, gather_row, &g);
    if (g.text.n != 0) {
        buf_put_u8(batch, FORMAT);
        buf_put_varint(batch, r->applied);
        buf_put_bytes(batch, buf_view(&g.text));
    }
    buf_deinit(&g.text);
}

/* ---- followers ---- */

bool old_rows_decode(struct bytes rest, struct old_rows *out)
{
    struct reader in = reader_of(rest);
    *out = (struct old_rows){0};
    if (rest.n == 0) return true;
    bool is_known = reader_u8(&in) == FORMAT;
    uint64_t index = reader_varint(&in);
    if (!is_known || in.failed) return false;
    *out = (struct old_rows){index, in};
    return true;
}

struct old_rows old_rows_of(const struct entry *e)
{
    struct reader in = reader_of(entry_data(e));
    struct old_rows old;
    ASSERT(e->kind == ENTRY_OPS);
    for (uint64_t left = reader_varint(&in); left != 0 && !in.failed; left--) reader_lp(&in);
    bool is_sound = !in.failed && old_rows_decode(reader_bytes(&in, reader_left(&in)), &old) && old.index < e->index;
    return is_sound ? old : (struct old_rows){0};
}

struct old_row {
    struct bytes key, value;
    bool exists;
};

static bool next_row(struct reader *in, struct old_row *out)
{
    if (reader_left(in) == 0) return false;
    out->key = reader_lp(in);
    out->exists = reader_u8(in) != 0;
    out->value = reader_lp(in);
    return !in->failed;
}

bool old_rows_skip(struct old_rows *old, struct bytes key)
{
    struct reader after = old->rows;
    struct old_row row;
    if (!next_row(&after, &row) || !bytes_equal(row.key, key)) return false;
    old->rows = after;
    return true;
}

/* An op may name a key that a split has taken away. That row is another replica's, which may have applied more or less. */
static bool is_own_head(const struct replica *r, struct bytes key)
{
    struct row_parts parts;
    return row_parse(key, &parts) && parts.table == r->table && parts.space == SPACE_HEAD &&
           point_in(&parts.at, &r->lo, &r->hi);
}

void old_rows_cache(struct replica *r, struct old_rows old)
{
    ASSERT(old.index == r->applied);
    if (!has_rows_of_applied_entry(r)) return;
    for (struct old_row row; next_row(&old.rows, &row);)
        if (is_own_head(r, row.key)) rows_take_passed(r->host->rows, row.key, row.exists ? &row.value : NULL);
}
