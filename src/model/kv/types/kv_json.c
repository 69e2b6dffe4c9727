/* kv_json.c - JSON documents: the model stores a document's text, and does not look into it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The text lies in pieces, as a long string does, but the head counts the pieces, and a write replaces them under the same incarnation.
 * So a change leaves no garbage. wire/resp/json runs the commands. */
#include "model/kv/types/kv_json.h"

#include "model/kv/types/kv_type.h"

struct pieces {
    struct buf *text; /* NULL: they are only counted */
    uint64_t count;
    bool is_corrupt;
};

static bool take_piece(void *ctx, struct bytes row, struct bytes value)
{
    struct pieces *pieces = ctx;
    size_t at = kv_element_at(row);
    pieces->is_corrupt = row.n != at + 4 || get_be32(row.p + at) != pieces->count++ || value.n > KV_PIECE;
    if (pieces->text != NULL) buf_put_bytes(pieces->text, value);
    return !pieces->is_corrupt;
}

static enum status read_pieces(struct kv_run *run, const struct kv_key *k, struct buf *out)
{
    struct pieces pieces = {out};
    struct bytes lo, hi;
    kv_element_range(run, &k->at, k->head.incarnation, &lo, &hi);
    enum status st = run->view->scan(run->view->ctx, lo, hi, false, take_piece, &pieces);
    return st == ST_OK && (pieces.is_corrupt || pieces.count != k->head.count) ? ST_CORRUPT : st;
}

enum status kv_op_json_read(struct kv_run *run)
{
    struct kv_key k;
    enum status st = kv_open_front(run, &k, run->op->body);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, (enum kv_type)KV_TYPE_JSON)) return kv_wrong_type(run);
    if (k.head.type == KV_NONE) {
        result_nil(run->out);
        return ST_OK;
    }
    struct buf *text = kv_temp(run);
    st = kv_through(run, (k.head.count - 1) * KV_PIECE);
    if (st == ST_OK) st = read_pieces(run, &k, text);
    if (st == ST_OK) st = kv_answers(run, text->n);
    if (st == ST_OK) result_bulk(run->out, buf_view(text));
    return st;
}

enum status kv_op_json_write(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body), text = reader_bytes(&run->body, reader_left(&run->body));
    if (run->body.failed || text.n == 0 || text.n > KV_JSON_BYTES_MAX) return kv_malformed(run);
    enum status st = kv_open_front(run, &k, key);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, (enum kv_type)KV_TYPE_JSON)) return kv_wrong_type(run);
    struct kv_head head = k.head;
    if (head.type == KV_NONE) head = (struct kv_head){.type = KV_TYPE_JSON, .incarnation = kv_incarnation(run)};
    head.count = 0;
    for (size_t at = 0; at < text.n; at += KV_PIECE)
        kv_put_piece(run, &k, head.incarnation, head.count++, bytes_of(text.p + at, MIN(KV_PIECE, text.n - at)));
    for (uint64_t piece = head.count; piece < k.head.count; piece++) kv_delete_piece(run, &k, piece);
    kv_store(run, &k, &head);
    result_ok(run->out);
    return ST_OK;
}

static enum status encoding(struct kv_run *run, struct kv_key *k, const char **out)
{
    *out = "raw";
    return ST_OK;
}

static enum status check(struct kv_run *run, struct kv_key *k, uint64_t *out_rows)
{
    *out_rows = k->head.count;
    return read_pieces(run, k, NULL);
}

const struct kv_value_type kv_json_type = {"ReJSON-RL", .counted = true, .never_empty = true, encoding, .check = check};
