/* kv_type.c - the table of value types, and the ops that work on keys of any of them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/types/kv_type.h"

#include <strings.h>

static enum status hash_encoding(struct kv_run *run, struct kv_key *k, const char **out)
{
    return kv_hash_encoding(run, k, out);
}

static enum status stream_encoding(struct kv_run *run, struct kv_key *k, const char **out)
{
    *out = "stream";
    return ST_OK;
}

static enum status set_encoding(struct kv_run *run, struct kv_key *k, const char **out)
{
    *out = k->head.form == KV_FORM_RAW ? "hashtable" : "intset";
    return ST_OK;
}

static enum status set_members(struct kv_run *run, struct kv_key *k, struct buf *out)
{
    return kv_elements_put(run, k, KV_HASH_FIELDS, out);
}

static const struct kv_value_type *const types[] = {
    [KV_STRING] = &(const struct kv_value_type){"string"},
    [KV_LONG] = &(const struct kv_value_type){"string", .counted = true},
    [KV_HASH] = &(const struct kv_value_type){"hash", .counted = true, .never_empty = true, hash_encoding},
    [KV_STREAM] = &(const struct kv_value_type){"stream", .encoding = stream_encoding},
    [KV_TYPE_SET] = &(const struct kv_value_type){"set", .counted = true, .never_empty = true, set_encoding,
                                                  set_members},
    [KV_TYPE_LOCK] = &(const struct kv_value_type){"lock"},
    [KV_TYPE_LIST] = &kv_list_type,
    [KV_TYPE_ZSET] = &kv_zset_type,
    [KV_TYPE_JSON] = &kv_json_type,
};

const struct kv_value_type *kv_type_of(uint8_t type) { return type < ARRAY_COUNT(types) ? types[type] : NULL; }

const char *kv_type_name(uint8_t type)
{
    if (type == KV_NONE) return "none";
    return kv_type_of(type) != NULL ? kv_type_of(type)->name : "string";
}

uint8_t kv_type_named(struct bytes name)
{
    for (size_t type = KV_STRING; type < ARRAY_COUNT(types); type++)
        if (name.n == strlen(types[type]->name) && strncasecmp((const char *)name.p, types[type]->name, name.n) == 0)
            return (uint8_t)type;
    return UINT8_MAX;
}

struct reader kv_take_list(struct reader *body, uint64_t *out_count)
{
    *out_count = reader_varint(body);
    struct reader items = *body;
    for (uint64_t i = 0; i < *out_count && !body->failed; i++) reader_lp(body);
    return items;
}

enum status kv_op_length(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body);
    uint8_t type = reader_u8(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    enum status st = kv_open_front(run, &k, key);
    if (st != ST_OK) return st;
    if (run->op->opcode == KV_FILLED && k.head.type != type) {
        result_nil(run->out);
        return ST_OK;
    }
    return kv_may_be(&k, type) ? kv_int(run, (int64_t)k.head.count) : kv_wrong_type(run);
}

#define ROW_OVERHEAD 16u /* about what the engine adds to a row */

#define USAGE_ROWS   64u /* element rows that are looked at */

struct usage {
    uint64_t bytes, rows;
};

static bool add_usage(void *ctx, struct bytes row, struct bytes value)
{
    struct usage *u = ctx;
    u->bytes += row.n + value.n + ROW_OVERHEAD;
    return ++u->rows < USAGE_ROWS;
}

static enum status average_row_bytes(struct kv_run *run, struct kv_key *k, uint64_t *out)
{
    struct usage u = {0};
    struct bytes lo, hi;
    kv_element_range(run, &k->at, k->head.incarnation, &lo, &hi);
    enum status st = run->view->scan(run->view->ctx, lo, hi, false, add_usage, &u);
    *out = u.bytes / MAX(u.rows, 1);
    return st;
}

enum status kv_key_bytes(struct kv_run *run, struct kv_key *k, uint64_t *out)
{
    const struct kv_value_type *type = kv_type_of(k->head.type);
    uint64_t each = 1; /* the count of a long string is its length */
    enum status st = ST_OK;
    if (!kv_is_inline(k->head.type) && k->head.type != KV_LONG) {
        st = kv_through_rows(run, MIN(k->head.count, USAGE_ROWS));
        if (st == ST_OK) st = (type->element_bytes != NULL ? type->element_bytes : average_row_bytes)(run, k, &each);
    }
    *out = k->row.n + OP_FRONT_BYTES + ROW_OVERHEAD + k->head.text.n + each * k->head.count;
    return st;
}

enum status kv_op_usage(struct kv_run *run)
{
    struct kv_key k;
    uint64_t bytes;
    enum status st = kv_open(run, &k, run->op->body);
    if (st == ST_OK && k.head.type == KV_NONE) result_nil(run->out);
    if (st != ST_OK || k.head.type == KV_NONE) return st;
    st = kv_key_bytes(run, &k, &bytes);
    return st == ST_OK ? kv_int(run, (int64_t)bytes) : st;
}
