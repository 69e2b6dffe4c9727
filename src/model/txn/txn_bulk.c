/* txn_bulk.c - encodes and decodes bulk runs, and applies them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A replica may make a run's rows durable before it records that the run was applied (replica/apply/ingest.c). After a crash the op
 * then meets its own rows, and those of later runs. All of these have a version at or above the op's timestamp, which no earlier
 * write has, so the op treats them as absent and decides as it did the first time. */
#include "model/txn/txn_bulk.h"

#include <lz4.h>

#include "base/mutation.h"
#include "model/kv/types/kv_patched.h"
#include "model/txn/txn_internal.h"
#include "model/txn/txn_tuples.h"
#include "model/view/version_notes.h"

#define BLOCK_BYTES    (32u << 10)
#define COMPRESSED_MAX (1u << 20) /* a block with a larger row is stored as it is, as the loop compresses */
#define COST_OF_A_BYTE 16u        /* for op_view.budget: decoding twice, and writing rows of some dozen bytes */

/* ---- the encoding ---- */

void bulk_writer_flush(struct bulk_writer *w)
{
    struct bytes rows = buf_view(&w->open);
    struct buf packed = {0};
    if (rows.n == 0) return;
    size_t room = rows.n <= COMPRESSED_MAX ? compression_room(&w->trials, rows.n) : 0;
    if (room != 0) {
        buf_reserve(&packed, room);
        packed.n = (size_t)LZ4_compress_default((const char *)rows.p, (char *)packed.p, (int)rows.n, (int)room);
    }
    compression_note(&w->trials, packed.n != 0);
    buf_put_varint(&w->blocks, packed.n != 0 ? rows.n : 0);
    buf_put_lp(&w->blocks, packed.n != 0 ? buf_view(&packed) : rows);
    buf_deinit(&packed);
    buf_clear_keep(&w->open, 4 * (size_t)BLOCK_BYTES);
}

void bulk_writer_add(struct bulk_writer *w, struct bytes key, struct bytes value)
{
    size_t before = w->open.n;
    buf_put_lp(&w->open, key);
    buf_put_lp(&w->open, value);
    w->rows++;
    w->bytes += w->open.n - before;
    w->long_values += value.n > KV_INLINE_MAX;
    if (w->open.n >= BLOCK_BYTES) bulk_writer_flush(w);
}

void bulk_writer_deinit(struct bulk_writer *w)
{
    buf_deinit(&w->blocks);
    buf_deinit(&w->open);
    *w = (struct bulk_writer){0};
}

static bool open_block(struct bulk_reader *r)
{
    uint64_t size = reader_varint(&r->blocks);
    struct bytes stored = reader_lp(&r->blocks);
    if (r->blocks.failed || stored.n == 0 || size > COMPRESSED_MAX || (size != 0 && stored.n > size)) return false;
    if (size == 0) {
        r->rows = reader_of(stored);
        return true;
    }
    buf_clear(&r->text);
    uint8_t *text = buf_extend(&r->text, size);
    r->rows = reader_of(buf_view(&r->text));
    return LZ4_decompress_safe((const char *)stored.p, (char *)text, (int)stored.n, (int)size) == (int)size;
}

bool bulk_reader_next(struct bulk_reader *r, struct bytes *out_key, struct bytes *out_value)
{
    if (r->failed || (reader_left(&r->rows) == 0 && reader_left(&r->blocks) == 0)) return false;
    r->failed = reader_left(&r->rows) == 0 && !open_block(r);
    if (r->failed) return false;
    *out_key = reader_lp(&r->rows);
    *out_value = reader_lp(&r->rows);
    r->failed = r->rows.failed;
    return !r->failed;
}

void bulk_reader_deinit(struct bulk_reader *r) { buf_deinit(&r->text); }

uint64_t txn_run_bytes(const struct op *op)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    if (op->opcode != TXN_OP_RUN || !txn_header_get(&body, &header)) return 0;
    reader_varint(&body);
    return reader_varint(&body);
}

/* ---- the op ---- */

struct survey {
    struct buf *first, *last; /* keys */
    uint64_t bytes;           /* that it says it has */
};

static bool survey_rows(struct bytes blocks, const struct survey *s)
{
    struct bulk_reader in = bulk_reader_of(blocks);
    struct bytes key, value, last = {0};
    uint64_t rows = 0, bytes = 0, long_values = 0;
    bool ok = true;
    for (; ok && bulk_reader_next(&in, &key, &value); rows++) {
        if (rows == 0) buf_put_bytes(s->first, key);
        bytes += key.n + value.n + 2;
        long_values += value.n > KV_INLINE_MAX;
        ok = key.n <= KV_KEY_MAX && value.n <= KV_STRING_MAX && bytes <= s->bytes &&
             (rows == 0 || bytes_compare(last, key) < 0);
        last = key;
        if (reader_left(&in.rows) != 0) continue;
        buf_clear(s->last); /* the next block takes this one's place */
        buf_put_bytes(s->last, key);
        last = buf_view(s->last);
    }
    bulk_reader_deinit(&in);
    return ok && !in.failed && rows != 0 && long_values <= TXN_PIECE_INCARNATIONS;
}

static bool is_earlier_write(const struct op_view *view, struct bytes head)
{
    struct kv_head decoded;
    return !kv_head_decode(head, &decoded) || decoded.version < view->ts || MUTATION("run_meets_its_own_rows");
}

static bool note_any_row(void *ctx, struct bytes row, struct bytes value)
{
    *(bool *)ctx = true;
    return false;
}

/* One probe shows that the run falls into a gap, as most do. Otherwise each key is looked up, since a scan would cost as much as
 * there is between the run's keys. */
static enum status find_duplicate(struct txn_run *run, struct bytes blocks, const struct survey *s)
{
    struct op_view *view = run->kv.view;
    struct buf *lo = kv_temp(&run->kv), *row = kv_temp(&run->kv);
    bool any = false;
    row_head(lo, view->table, view->by, buf_view(s->first));
    row_head(row, view->table, view->by, buf_view(s->last));
    buf_put_u8(row, 0);
    enum status st = view->scan(view->ctx, buf_view(lo), buf_view(row), false, note_any_row, &any);
    struct bulk_reader in = bulk_reader_of(blocks);
    struct bytes key, value, head;
    while (any && txn_going(run, st) && bulk_reader_next(&in, &key, &value)) {
        buf_clear(row);
        row_head(row, view->table, view->by, key);
        st = view->get(view->ctx, buf_view(row), &head);
        if (st == ST_OK && is_earlier_write(view, head)) {
            txn_verdict(run, VERDICT_EXISTS, 0);
            buf_put(&run->rest, key.p, MIN(key.n, TXN_KEY_SHOWN));
        }
        if (st == ST_NOT_FOUND) st = ST_OK;
    }
    bulk_reader_deinit(&in);
    return st;
}

static void write_rows(struct txn_run *run, struct bytes blocks)
{
    struct op_view *view = run->kv.view;
    struct buf *row = kv_temp(&run->kv), *head = kv_temp(&run->kv);
    struct bulk_reader in = bulk_reader_of(blocks);
    struct bytes key, value;
    struct kv_key k;
    while (bulk_reader_next(&in, &key, &value)) {
        if (run->header.flags & TXN_FLAG_TUPLES && tuple_is_wide(value)) {
            /* A run may have any number of them. As that of an import, this incarnation lies below every real timestamp. */
            ASSERT(kv_place(&run->kv, &k, key));
            kv_set_wide_tuple(&run->kv, &k, value, hash64(key, view->ts) >> 7 | 1);
            continue;
        }
        if (value.n > KV_INLINE_MAX) {
            ASSERT(kv_place(&run->kv, &k, key));
            kv_set_string(&run->kv, &k, value, NULL);
            continue;
        }
        buf_clear(row);
        buf_clear(head);
        row_head(row, view->table, view->by, key);
        kv_head_put_plain(view->ts, value, head);
        view->put(view->ctx, buf_view(row), buf_view(head));
        if (view->mark != NULL) place_of(view->by, key, &k.at);
        op_count(view, view->mark != NULL ? &k.at : view->lo, 1, 0, 0);
    }
    ASSERT(!in.failed);
    bulk_reader_deinit(&in);
}

enum status txn_op_run(struct txn_run *run)
{
    struct op_view *view = run->kv.view;
    struct reader *body = &run->kv.body;
    hlc_t not_after = reader_varint(body);
    struct survey s = {kv_temp(&run->kv), kv_temp(&run->kv), reader_varint(body)};
    struct bytes blocks = reader_bytes(body, reader_left(body));
    if (body->failed || view->by.kind != ORDERED || s.bytes > UINT32_MAX) return txn_malformed(run);
    if (view->ts > not_after) return txn_verdict(run, VERDICT_ABORTED, view->ts);
    enum status st = kv_through(&run->kv, s.bytes * COST_OF_A_BYTE);
    if (st != ST_OK) return st;
    if (!survey_rows(blocks, &s)) return txn_malformed(run);
    struct point first, last;
    place_of(view->by, buf_view(s.first), &first);
    place_of(view->by, buf_view(s.last), &last);
    if (!op_here(view, &first) || !op_here(view, &last)) {
        txn_verdict(run, VERDICT_MOVED, 0);
        point_put(view->lo, &run->rest);
        point_put(view->hi, &run->rest);
        return ST_OK;
    }
    st = find_duplicate(run, blocks, &s);
    if (!txn_going(run, st)) return st;
    if (run->header.flags & TXN_RUN_RESTORES) txn_note_restore(view);
    write_rows(run, blocks);
    struct version_writer log = version_notes_begin(view);
    version_writer_note(&log, &(struct version_note){NOTE_LOADED, buf_view(s.first), buf_view(s.last)});
    version_writer_end(&log);
    run->number = view->ts;
    return ST_OK;
}
