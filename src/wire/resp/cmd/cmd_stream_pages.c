/* cmd_stream_pages.c - an XREADGROUP that may return more entries than one op gives.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The whole op runs first, so that it reports every error before anything changes. Each stream whose answer may have been cut
 * is then read on, page by page, in the same transaction. */
#include "model/kv/stream/kv_build_stream.h"
#include "wire/resp/command_build.h"
#include "wire/resp/resp_program.h"

enum { FULL_PAGE_BYTES = 8 << 20 }; /* a page that was cut for its size is larger */

struct paged_read {
    struct resp_program *program;
    uint8_t flags;
    uint64_t count_max;
    struct bytes group, consumer;
    struct reader keys; /* those of the op that have not been answered or passed */
    struct buf entries, body;
};

/* Answers come in the order of the keys, but leave some out. */
static struct kv_read_key key_of_answer(struct paged_read *read, struct bytes name)
{
    struct kv_read_key key;
    do {
        key.key = reader_lp(&read->keys);
        key.from = reader_u8(&read->keys);
        key.id = kv_take_id(&read->keys);
    } while (!read->keys.failed && !bytes_equal(key.key, name));
    return key;
}

/* Appends an array's entries, and moves the key behind them. Returns whether the page may have been cut. */
static bool take_page(struct paged_read *read, struct reader *in, struct kv_read_key *key, uint64_t *count)
{
    struct result page = {0}, id = {0};
    result_next(in, &page);
    const uint8_t *first = in->p;
    struct reader last = *in;
    for (uint64_t i = 0; i < page.count; i++) {
        last = *in;
        result_skip(in);
    }
    buf_put(&read->entries, first, (size_t)(in->p - first));
    *count += page.count;
    if (page.count < KV_STREAM_ROWS_MAX && in->p - first < FULL_PAGE_BYTES) return false;
    result_next(&last, &id); /* the entry's array */
    result_next(&last, &id);
    return key->from == KV_FROM_NEW || command_stream_id(id.bytes, &key->id);
}

static enum status read_stream(struct paged_read *read, struct reader *first_page, struct bytes name, struct buf *out)
{
    struct resp_program *p = read->program;
    struct kv_read_key key = key_of_answer(read, name);
    uint64_t count = 0;
    struct reader page;
    buf_clear(&read->entries);
    for (bool cut = take_page(read, first_page, &key, &count); cut && count < read->count_max;
         cut = take_page(read, &page, &key, &count)) {
        struct result head = {0};
        if (out->n + read->entries.n > p->door->config.reply_max)
            return error_set(&p->err, ST_TOO_LARGE, "the reply would be too large: give a smaller COUNT");
        buf_clear(&read->body);
        kv_build_xread(&read->body, read->flags, read->count_max - count, read->group, read->consumer, &key, 1);
        enum status st = resp_program_op(p, KV_XREADGROUP, 0, buf_view(&read->body), &page);
        if (st == ST_OK) st = data_yield(p->session, &p->err);
        if (st != ST_OK) return st;
        if (!result_next(&page, &head) || head.tag != 'k') break; /* nothing new is left */
        result_skip(&page);
    }
    result_bulk(out, name);
    result_array(out, count);
    buf_put_bytes(out, buf_view(&read->entries));
    return ST_OK;
}

/* `first` is the result of the whole op, whose body is `whole`. */
static enum status read_streams(struct resp_program *p, struct bytes whole, struct bytes first, struct buf *out)
{
    struct reader in = reader_of(first);
    struct result head = {0}, name = {0};
    if (!result_next(&in, &head) || head.tag != 'k') {
        buf_put_bytes(out, first);
        return ST_OK;
    }
    struct paged_read read = {.program = p, .keys = reader_of(whole)};
    read.flags = reader_u8(&read.keys);
    read.count_max = reader_u64(&read.keys);
    if (read.count_max == 0) read.count_max = UINT64_MAX;
    read.group = reader_lp(&read.keys);
    read.consumer = reader_lp(&read.keys);
    reader_varint(&read.keys);
    enum status st = ST_OK;
    result_keyed(out, head.count);
    for (uint64_t i = 0; i < head.count && st == ST_OK; i++) {
        result_next(&in, &name);
        st = read_stream(&read, &in, name.bytes, out);
    }
    buf_deinit(&read.entries);
    buf_deinit(&read.body);
    return st;
}

enum status command_xreadgroup_program(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    const struct command *command = command_find(argv[0]);
    struct buf body = {0}, first = {0}, all = {0};
    struct command_op op = p->context;
    op.body = op.error = &body;
    op.has_transactions = false; /* so that it is built as an op */
    op.is_paged = true;
    enum status st = command->build(argv, argc, &op);
    ASSERT(st == ST_OK && op.program == NULL);
    st = resp_program_result(p, command, &op);
    buf_put_bytes(&first, buf_view(&p->result));
    if (st == ST_OK) st = read_streams(p, buf_view(&body), buf_view(&first), &all);
    if (st == ST_OK) resp_put_result(out, p->proto, buf_view(&all));
    buf_deinit(&body);
    buf_deinit(&first);
    buf_deinit(&all);
    return st;
}
