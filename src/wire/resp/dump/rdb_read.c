/* rdb_read.c - parses a value, of RESTORE or of a file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The first failure is kept, and every later read gives nothing, so only loops have to look at it. */
#include <math.h>
#include <stdlib.h>

#include "base/mem.h"
#include "format/roaring.h"
#include "model/kv/stream/kv_build_stream.h"
#include "model/kv/types/kv_json.h"
#include "model/view/row_tree.h"
#include "wire/resp/command_build.h"
#include "wire/resp/dump/json_cbor.h"
#include "wire/resp/dump/rdb.h"
#include "wire/resp/json/json_apply.h"

enum { REDIS_VERSION_MAX = 17, VALKEY_VERSION = 80, NUMBER_TEXT_MAX = 24 };

struct parser {
    struct reader in;
    struct rdb_limits limits; /* bytes_max is what is left */
    enum rdb_outcome outcome;
    struct rdb_value *value;
    const struct rdb_pieces *pieces; /* NULL: the value is kept whole */
    uint64_t piece_bytes_max;
    enum rdb_outcome refusal; /* with pieces: why the value is only passed over */
    struct buf string;        /* the last string, unless it lies in the payload */
    struct buf packed;        /* the same for a list that is packed into a string */
};

static bool going(const struct parser *p) { return p->outcome == RDB_OK && !p->in.failed; }

static void fail(struct parser *p, enum rdb_outcome why)
{
    if (going(p)) p->outcome = why;
    p->in.failed = true;
}

/* In a file, other keys follow, so the parser goes on to the value's end. */
static void refuse(struct parser *p, enum rdb_outcome why)
{
    if (p->pieces == NULL) fail(p, why);
    else if (p->refusal == RDB_OK) p->refusal = why;
}

static void end_item(struct parser *p)
{
    struct rdb_value *value = p->value;
    if (p->pieces == NULL || !going(p) || (value->count < RDB_PIECE_ITEMS && value->items.n < RDB_PIECE_BYTES)) return;
    p->pieces->take(p->pieces->ctx, value);
    value->count_before += value->count;
    value->count = 0;
    buf_clear(&value->items);
    p->limits.bytes_max = p->piece_bytes_max;
}

static void require(struct parser *p, bool holds)
{
    if (!holds) fail(p, RDB_BAD_DATA);
}

static bool spend(struct parser *p, uint64_t bytes)
{
    if (bytes > p->limits.bytes_max) fail(p, RDB_TOO_LARGE);
    else p->limits.bytes_max -= bytes;
    return going(p);
}

/* ---- lengths and strings ---- */

static uint64_t length_after(struct parser *p, uint8_t first)
{
    if (first < 0x40) return first;
    if (first < 0x80) return (uint64_t)(first & 0x3f) << 8 | reader_u8(&p->in);
    require(p, first <= 0x81);
    return first == 0x80 ? reader_be32(&p->in) : reader_be64(&p->in);
}

static uint64_t take_length(struct parser *p) { return length_after(p, reader_u8(&p->in)); }

/* Little-endian, with a sign. */
static int64_t take_integer(struct reader *in, unsigned bytes)
{
    uint64_t number = 0, sign = 1ull << (8 * bytes - 1);
    for (unsigned i = 0; i < bytes; i++) number |= (uint64_t)reader_u8(in) << 8 * i;
    return (int64_t)((number ^ sign) - sign);
}

/* LZF is a series of literal runs and of references to earlier output. */
static bool expand(struct reader in, size_t size, struct buf *out)
{
    while (reader_left(&in) != 0) {
        unsigned control = reader_u8(&in);
        if (control < 32) {
            buf_put_bytes(out, reader_bytes(&in, control + 1));
        } else {
            size_t length = 2 + (control >> 5) + (control >> 5 == 7 ? reader_u8(&in) : 0);
            size_t back = 1 + ((control & 31) << 8 | reader_u8(&in));
            if (back > out->n) return false;
            for (uint8_t *to = buf_extend(out, length), *end = to + length; to < end; to++) *to = *(to - back);
        }
        if (out->n > size) return false;
    }
    return !in.failed && out->n == size;
}

static struct bytes take_string_into(struct parser *p, struct buf *room)
{
    uint8_t first = reader_u8(&p->in);
    if (first < 0xc0) return reader_bytes(&p->in, length_after(p, first));
    buf_clear(room);
    if (first < 0xc3) {
        int64_t number = take_integer(&p->in, 1u << (first - 0xc0));
        room->n = i64_to_text(number, (char *)buf_extend(room, NUMBER_TEXT_MAX));
        return buf_view(room);
    }
    require(p, first == 0xc3);
    uint64_t compressed = take_length(p), size = take_length(p);
    struct bytes data = reader_bytes(&p->in, compressed);
    if (size > p->limits.bytes_max) {
        refuse(p, RDB_TOO_LARGE);
        return (struct bytes){0};
    }
    require(p, going(p) && expand(reader_of(data), size, room));
    return going(p) ? buf_view(room) : (struct bytes){0};
}

static struct bytes take_string(struct parser *p) { return take_string_into(p, &p->string); }

static void keep(struct parser *p, struct buf *out, struct bytes string, uint64_t bytes_max)
{
    if (string.n > MIN(bytes_max, p->limits.value_bytes_max)) {
        refuse(p, RDB_TOO_LARGE);
        string.n = 0;
    }
    if (spend(p, string.n + RDB_STRING_COST)) buf_put_lp(out, string);
}

/* ---- where the elements come from: the payload itself, or a list that is packed into one string ---- */

enum packing { UNPACKED, LISTPACK, ZIPLIST, INTSET };

struct source {
    struct parser *parser;
    enum packing packing;
    struct reader in;
    unsigned width; /* INTSET: bytes of a number */
    char text[NUMBER_TEXT_MAX];
};

static struct source open_packed(struct parser *p, enum packing packing)
{
    struct bytes all = take_string_into(p, &p->packed);
    struct source s = {.parser = p, .packing = packing, .in = reader_of(all)};
    uint32_t first = reader_u32(&s.in);
    if (packing == INTSET) {
        uint64_t count = reader_u32(&s.in);
        require(p, (first == 2 || first == 4 || first == 8) && count * first == reader_left(&s.in));
        s.width = first;
        return s;
    }
    reader_bytes(&s.in, packing == ZIPLIST ? 6 : 2); /* where the last element is, and their number if it is small */
    require(p, first == all.n && reader_left(&s.in) != 0 && all.p != NULL && all.p[all.n - 1] == 0xff);
    if (going(p)) s.in.end--;
    return s;
}

static bool has_more(const struct source *s) { return going(s->parser) && reader_left(&s->in) != 0; }

static struct bytes as_text(struct source *s, int64_t number)
{
    return bytes_of(s->text, i64_to_text(number, s->text));
}

static struct bytes listpack_content(struct source *s)
{
    static const uint8_t widths[] = {2, 3, 4, 8};
    struct reader *in = &s->in;
    unsigned first = reader_u8(in);
    if (first < 0x80) return as_text(s, first);
    if (first < 0xc0) return reader_bytes(in, first & 0x3f);
    if (first < 0xe0) return as_text(s, (int64_t)(((first & 0x1f) << 8 | reader_u8(in)) ^ 0x1000) - 0x1000);
    if (first < 0xf0) return reader_bytes(in, (first & 0x0f) << 8 | reader_u8(in));
    if (first == 0xf0) return reader_bytes(in, reader_u32(in));
    require(s->parser, first <= 0xf4);
    return as_text(s, take_integer(in, widths[(first - 0xf1) % ARRAY_COUNT(widths)]));
}

static struct bytes listpack_element(struct source *s)
{
    size_t before = reader_left(&s->in);
    struct bytes content = listpack_content(s);
    size_t size = before - reader_left(&s->in), width = rdb_back_length_bytes(size);
    /* A size such as 16,383 fits into one byte less than most versions give it. Redis 8.8 to 8.10 leave that leading zero out. */
    bool is_compact = size + 1 == (size_t)1 << 7 * (width - 1) && reader_left(&s->in) != 0 && *s->in.p != 0;
    reader_bytes(&s->in, width - is_compact);
    return content;
}

static struct bytes ziplist_element(struct source *s)
{
    struct reader *in = &s->in;
    if (reader_u8(in) == 0xfe) reader_u32(in); /* the size of the element before */
    unsigned first = reader_u8(in);
    if (first < 0x40) return reader_bytes(in, first);
    if (first < 0x80) return reader_bytes(in, (first & 0x3f) << 8 | reader_u8(in));
    if (first < 0xc0) return reader_bytes(in, reader_be32(in));
    if (first > 0xf0 && first < 0xfe) return as_text(s, first - 0xf1);
    require(s->parser, first == 0xfe || (first & 0x0f) == 0);
    return as_text(s, take_integer(in, first > 0xf0 ? 1 : first == 0xf0 ? 3 : 2u << ((first - 0xc0) >> 4)));
}

/* Valid until the next one is taken. */
static struct bytes take_element(struct source *s)
{
    if (!going(s->parser)) return (struct bytes){0};
    if (s->packing == UNPACKED) return take_string(s->parser);
    struct bytes element = s->packing == LISTPACK  ? listpack_element(s)
                           : s->packing == ZIPLIST ? ziplist_element(s)
                                                   : as_text(s, take_integer(&s->in, s->width));
    require(s->parser, !s->in.failed);
    return element;
}

static int64_t take_number(struct source *s)
{
    int64_t number = 0;
    require(s->parser, bytes_to_i64(take_element(s), &number));
    return number;
}

/* ---- lists, sets, sorted sets and hashes ---- */

static double take_score(struct source *s, enum rdb_type type)
{
    struct parser *p = s->parser;
    double score = 0;
    if (type == RDB_ZSET) {
        reader_take(&p->in, &score, sizeof score);
    } else if (type == RDB_ZSET_TEXT) {
        uint8_t length = reader_u8(&p->in);
        if (length >= 254) return length == 254 ? INFINITY : -INFINITY;
        require(p, length != 253 && command_double(reader_bytes(&p->in, length), &score));
    } else {
        require(p, command_double(take_element(s), &score));
    }
    require(p, !isnan(score));
    return score;
}

static void take_field(struct source *s, enum rdb_type type, uint64_t first_deadline_ms)
{
    struct parser *p = s->parser;
    struct buf *items = &p->value->items;
    uint64_t deadline_ms = type == RDB_HASH_DEADLINES ? take_length(p) : 0;
    if (deadline_ms != 0) deadline_ms += first_deadline_ms - 1;
    keep(p, items, take_element(s), KV_KEY_MAX);
    keep(p, items, take_element(s), UINT64_MAX);
    if (type == RDB_HASH_DEADLINES_LISTPACK) deadline_ms = (uint64_t)take_number(s);
    if (type == RDB_HASH_DEADLINES_VALKEY) {
        deadline_ms = reader_u64(&p->in);
        deadline_ms = deadline_ms == UINT64_MAX ? 0 : MAX(deadline_ms, 1);
    }
    require(p, deadline_ms <= INT64_MAX);
    p->value->has_deadlines |= deadline_ms != 0;
    buf_put_u64(items, deadline_ms);
}

static void take_item(struct source *s, enum rdb_type type, uint64_t first_deadline_ms)
{
    struct parser *p = s->parser;
    struct rdb_value *value = p->value;
    size_t score_at = value->items.n;
    value->count++;
    if (value->type == KV_HASH) {
        take_field(s, type, first_deadline_ms);
        return;
    }
    if (value->type == KV_TYPE_ZSET) buf_put_u64(&value->items, 0);
    keep(p, &value->items, take_element(s), value->type == KV_TYPE_LIST ? UINT64_MAX : KV_KEY_MAX);
    if (value->type == KV_TYPE_ZSET) put_u64(value->items.p + score_at, kv_score_encode(take_score(s, type)));
}

static void take_packed(struct parser *p, enum rdb_type type, enum packing packing)
{
    for (struct source s = open_packed(p, packing); has_more(&s); end_item(p)) take_item(&s, type, 0);
}

static void take_collection(struct parser *p, enum rdb_type type, enum packing packing)
{
    enum { NODE_PLAIN = 1, NODE_PACKED = 2 };
    struct source payload = {.parser = p};
    bool has_nodes = type == RDB_LIST_ZIPLISTS || type == RDB_LIST_LISTPACKS;
    bool timed = type == RDB_HASH_DEADLINES || type == RDB_HASH_DEADLINES_LISTPACK;
    uint64_t first_deadline_ms = timed ? reader_u64(&p->in) : 0;
    for (uint64_t left = packing == UNPACKED || has_nodes ? take_length(p) : 1; left != 0 && going(p); left--) {
        uint64_t node = type == RDB_LIST_LISTPACKS ? take_length(p) : packing == UNPACKED ? NODE_PLAIN : NODE_PACKED;
        require(p, node == NODE_PLAIN || node == NODE_PACKED);
        if (node == NODE_PLAIN) take_item(&payload, type, first_deadline_ms);
        else take_packed(p, type, packing);
        end_item(p);
    }
    require(p, p->value->count_before + p->value->count != 0);
}

/* ---- the forms of Redis 8.10 and later ---- */

static void take_values(struct source *values, struct source *fields, uint64_t count)
{
    struct parser *p = values->parser;
    for (; going(p) && (fields->packing == UNPACKED ? count-- != 0 : has_more(fields)); end_item(p)) {
        keep(p, &p->value->items, take_element(fields), KV_KEY_MAX);
        keep(p, &p->value->items, take_element(values), UINT64_MAX);
        buf_put_u64(&p->value->items, 0);
        p->value->count++;
        require(p, going(fields->parser));
    }
    require(p, going(fields->parser) && p->value->count_before + p->value->count != 0 &&
                   (values->packing == UNPACKED || !has_more(values)));
}

/* The names stand before all values, so a second parser reads them. A listpack of values begins with its template's number. */
static void take_templated_hash(struct parser *p, enum rdb_type type, enum packing packing)
{
    enum { NAMES_PACKED, NAMES_PLAIN };
    bool is_numbered = type == RDB_HASH_NUMBERED_TEMPLATE || type == RDB_HASH_NUMBERED_TEMPLATE_LISTPACK;
    uint64_t form = is_numbered ? NAMES_PLAIN : take_length(p);
    struct parser names = {.in = p->in, .limits = p->limits};
    require(p, form <= NAMES_PLAIN);
    for (uint64_t left = is_numbered ? 0 : form == NAMES_PACKED ? 1 : take_length(p); left != 0 && going(p); left--)
        take_string(p);
    struct source values = packing == UNPACKED ? (struct source){p} : open_packed(p, packing);
    uint64_t number = packing != UNPACKED ? (uint64_t)take_number(&values) : is_numbered ? take_length(p) : 0;
    if (is_numbered) {
        bool is_in_file = p->pieces != NULL && p->pieces->find_template != NULL;
        names.in = reader_of(is_in_file ? p->pieces->find_template(p->pieces->ctx, number) : (struct bytes){0});
    }
    struct source fields = form == NAMES_PACKED ? open_packed(&names, LISTPACK) : (struct source){&names};
    take_values(&values, &fields, form == NAMES_PACKED ? 0 : take_length(&names));
    buf_deinit(&names.string);
    buf_deinit(&names.packed);
}

/* It becomes a string, in which the first bit is the highest of its byte. */
static void take_bitmap(struct parser *p)
{
    uint64_t size = take_length(p), members;
    struct bytes set = take_string(p);
    struct buf *out = &p->value->items;
    p->value->count = 1;
    if (size > MIN(p->limits.value_bytes_max, p->limits.bytes_max)) refuse(p, RDB_TOO_LARGE);
    if (!going(p) || p->refusal != RDB_OK || size == 0) return;
    memset(buf_extend(out, size), 0, size);
    require(p, roaring_read(set, (struct bit_window){0, 8 * size, out->p}, &members));
    for (size_t i = 0; i < size; i++) {
        unsigned reversed = 0;
        for (unsigned bits = out->p[i], bit = 0x80; bits != 0; bits >>= 1, bit >>= 1) reversed |= bits & 1 ? bit : 0;
        out->p[i] = (uint8_t)reversed;
    }
}

/* The members of Cairn's sets do not expire. */
static void skip_set_with_deadlines(struct parser *p, enum packing packing)
{
    refuse(p, RDB_UNSUPPORTED);
    reader_u64(&p->in);
    for (uint64_t left = packing == UNPACKED ? take_length(p) : 1; left != 0 && going(p); left--) {
        if (packing == UNPACKED) take_length(p);
        take_string(p);
    }
}

/* ---- streams ---- */

static struct kv_id take_id(struct parser *p)
{
    uint64_t ms = take_length(p);
    return (struct kv_id){ms, take_length(p)};
}

static struct kv_id take_raw_id(struct reader *in)
{
    uint64_t ms = reader_be64(in);
    return (struct kv_id){ms, reader_be64(in)};
}

/* The front of a node has the fields that its entries may share. `value->last` is the id of the entry before. */
static void take_entry(struct source *s, struct kv_id base, struct bytes shared_fields, int64_t shared_count)
{
    struct parser *p = s->parser;
    struct rdb_value *value = p->value;
    struct reader shared = reader_of(shared_fields);
    size_t before = value->items.n;
    uint64_t flags = (uint64_t)take_number(s);
    struct kv_id id = {.ms = base.ms + (uint64_t)take_number(s)};
    id.seq = base.seq + (uint64_t)take_number(s);
    int64_t pairs = flags & RDB_ENTRY_SAME_FIELDS ? shared_count : take_number(s);
    require(p, pairs > 0);
    kv_put_id(&value->items, id);
    buf_put_varint(&value->items, (uint64_t)pairs);
    for (int64_t i = 0; i < pairs && going(p); i++) {
        keep(p, &value->items, flags & RDB_ENTRY_SAME_FIELDS ? reader_lp(&shared) : take_element(s), UINT64_MAX);
        keep(p, &value->items, take_element(s), UINT64_MAX);
    }
    take_number(s); /* of its elements, for reading backwards */
    if (flags & RDB_ENTRY_DELETED) {
        value->items.n = before;
        return;
    }
    require(p, kv_id_compare(id, value->last) > 0);
    value->last = id;
    value->count++;
}

static void take_node(struct parser *p)
{
    struct buf shared = {0};
    struct reader name = reader_of(take_string(p));
    struct kv_id base = take_raw_id(&name);
    require(p, reader_done(&name));
    struct source s = open_packed(p, LISTPACK);
    take_number(&s); /* of entries, and of deleted ones */
    take_number(&s);
    int64_t shared_count = take_number(&s);
    for (int64_t i = 0; i < shared_count && going(p); i++) keep(p, &shared, take_element(&s), UINT64_MAX);
    require(p, take_number(&s) == 0);
    for (; has_more(&s); end_item(p)) take_entry(&s, base, buf_view(&shared), shared_count);
    buf_deinit(&shared);
}

static void keep_unique_name(struct parser *p, struct row_tree *names)
{
    struct bytes name = take_string(p);
    keep(p, &p->value->groups, name, KV_STREAM_NAME_MAX);
    require(p, row_tree_find(names, name) == NULL);
    if (spend(p, name.n + 4 * RDB_STRING_COST)) row_tree_put(names, name, (struct bytes){0});
}

/* A group lists its pending entries by id, and each consumer then names its own. */
struct pending {
    struct buf entries;
    bool *owned;
    size_t unowned;
};

static void take_consumer(struct parser *p, enum rdb_type type, struct pending *pending)
{
    struct buf *out = &p->value->groups;
    buf_put_u64(out, reader_u64(&p->in));
    if (type >= RDB_STREAM_ACTIVE) reader_u64(&p->in);
    uint64_t count = take_length(p);
    require(p, count <= pending->unowned);
    buf_put_varint(out, count * RDB_PENDING_BYTES);
    for (; count != 0 && going(p); count--) {
        struct kv_id id = take_raw_id(&p->in);
        const uint8_t *found = bsearch(&id, pending->entries.p, pending->entries.n / RDB_PENDING_BYTES,
                                       RDB_PENDING_BYTES, rdb_compare_pending);
        bool *owned = found != NULL ? &pending->owned[(found - pending->entries.p) / RDB_PENDING_BYTES] : NULL;
        require(p, owned != NULL && !*owned);
        if (owned == NULL || *owned) return;
        *owned = true;
        pending->unowned--;
        buf_put(out, found, RDB_PENDING_BYTES);
    }
}

static void take_group(struct parser *p, enum rdb_type type)
{
    struct buf *out = &p->value->groups;
    struct pending pending = {0};
    struct row_tree names = {0};
    kv_put_id(out, take_id(p));
    int64_t entries_read = type >= RDB_STREAM_COUNTED ? (int64_t)take_length(p) : -1;
    require(p, entries_read >= -1);
    buf_put_u64(out, (uint64_t)entries_read);
    for (uint64_t left = take_length(p); left != 0 && spend(p, 2 * RDB_PENDING_BYTES); left--, pending.unowned++) {
        kv_put_id(&pending.entries, take_raw_id(&p->in));
        buf_put_u64(&pending.entries, reader_u64(&p->in));
        buf_put_u64(&pending.entries, take_length(p));
    }
    if (pending.unowned > 1) qsort(pending.entries.p, pending.unowned, RDB_PENDING_BYTES, rdb_compare_pending);
    pending.owned = mem_zalloc(pending.unowned + 1);
    uint64_t consumers = take_length(p);
    buf_put_varint(out, consumers);
    for (; consumers != 0 && going(p); consumers--) {
        keep_unique_name(p, &names);
        take_consumer(p, type, &pending);
    }
    uint64_t returned = type >= RDB_STREAM_RETURNED ? take_length(p) : 0;
    if (returned != 0) refuse(p, RDB_UNSUPPORTED);
    require(p, pending.unowned == returned);
    reader_bytes(&p->in, pending.unowned * sizeof(struct kv_id));
    row_tree_deinit(&names);
    mem_free(pending.owned);
    buf_deinit(&pending.entries);
}

static void skip_producer(struct parser *p)
{
    refuse(p, RDB_UNSUPPORTED);
    take_string(p);
    for (uint64_t left = take_length(p); left != 0 && going(p); left--) {
        take_string(p);
        take_id(p);
    }
}

static void take_stream(struct parser *p, enum rdb_type type)
{
    struct rdb_value *value = p->value;
    struct row_tree names = {0};
    for (uint64_t nodes = take_length(p); nodes != 0 && going(p); nodes--) take_node(p);
    uint64_t count = value->count_before + value->count;
    require(p, take_length(p) == count);
    struct kv_id last = take_id(p);
    require(p, kv_id_compare(last, value->last) >= 0);
    value->last = last;
    value->added = count;
    if (type >= RDB_STREAM_COUNTED) {
        take_id(p); /* of the first entry */
        value->deleted = take_id(p);
        value->added = take_length(p);
        require(p, value->added >= count && value->added <= INT64_MAX);
    }
    value->group_count = take_length(p);
    for (uint64_t i = 0; i < value->group_count && going(p); i++) {
        keep_unique_name(p, &names);
        take_group(p, type);
    }
    row_tree_deinit(&names);
    if (type < RDB_STREAM_PRODUCERS) return;
    take_length(p); /* for how long, and for how many entries, a producer is remembered */
    take_length(p);
    for (uint64_t left = take_length(p); left != 0 && going(p); left--) skip_producer(p);
    take_length(p); /* how many entries producers have added, and repeated */
    take_length(p);
}

static void take_json(struct parser *p)
{
    uint64_t module = take_length(p);
    if (!rdb_is_json_module(module)) fail(p, RDB_UNSUPPORTED);
    require(p, take_length(p) == RDB_TAG_STRING);
    struct bytes text = take_string(p);
    uint64_t bytes_max = MIN(p->limits.value_bytes_max, KV_JSON_BYTES_MAX);
    enum rdb_outcome outcome = text.n > bytes_max ? RDB_TOO_LARGE : RDB_OK;
    if (module == RDB_BINARY_JSON_MODULE && going(p) && p->refusal == RDB_OK) {
        outcome = json_from_cbor(text, 2 * bytes_max, &p->packed); /* its numbers get shorter yet */
        text = buf_view(&p->packed);
    }
    if (outcome == RDB_BAD_DATA) fail(p, outcome);
    else if (outcome != RDB_OK) refuse(p, outcome);
    else if (going(p) && !json_normalize(text, bytes_max, &p->value->items)) refuse(p, RDB_UNSUPPORTED);
    require(p, take_length(p) == RDB_TAG_END);
    p->value->count = 1;
}

/* ---- the payload ---- */

static const struct form {
    uint8_t type; /* enum kv_type */
    enum packing packing;
} forms[] = {
    [RDB_STRING] = {KV_STRING},
    [RDB_MODULE] = {KV_TYPE_JSON},
    [RDB_LIST] = {KV_TYPE_LIST},
    [RDB_LIST_ZIPLIST] = {KV_TYPE_LIST, ZIPLIST},
    [RDB_LIST_ZIPLISTS] = {KV_TYPE_LIST, ZIPLIST},
    [RDB_LIST_LISTPACKS] = {KV_TYPE_LIST, LISTPACK},
    [RDB_SET] = {KV_TYPE_SET},
    [RDB_SET_INTSET] = {KV_TYPE_SET, INTSET},
    [RDB_SET_LISTPACK] = {KV_TYPE_SET, LISTPACK},
    [RDB_ZSET_TEXT] = {KV_TYPE_ZSET},
    [RDB_ZSET] = {KV_TYPE_ZSET},
    [RDB_ZSET_ZIPLIST] = {KV_TYPE_ZSET, ZIPLIST},
    [RDB_ZSET_LISTPACK] = {KV_TYPE_ZSET, LISTPACK},
    [RDB_HASH] = {KV_HASH},
    [RDB_HASH_ZIPLIST] = {KV_HASH, ZIPLIST},
    [RDB_HASH_LISTPACK] = {KV_HASH, LISTPACK},
    [RDB_HASH_DEADLINES_VALKEY] = {KV_HASH},
    [RDB_HASH_DEADLINES] = {KV_HASH},
    [RDB_HASH_DEADLINES_LISTPACK] = {KV_HASH, LISTPACK},
    [RDB_STREAM] = {KV_STREAM},
    [RDB_STREAM_COUNTED] = {KV_STREAM},
    [RDB_STREAM_ACTIVE] = {KV_STREAM},
    [RDB_STREAM_PRODUCERS] = {KV_STREAM},
    [RDB_STREAM_RETURNED] = {KV_STREAM},
    [RDB_HASH_TEMPLATE_LISTPACK] = {KV_HASH, LISTPACK},
    [RDB_HASH_NUMBERED_TEMPLATE_LISTPACK] = {KV_HASH, LISTPACK},
    [RDB_HASH_TEMPLATE] = {KV_HASH},
    [RDB_HASH_NUMBERED_TEMPLATE] = {KV_HASH},
    [RDB_BITMAP] = {KV_STRING},
    [RDB_SET_DEADLINES_LISTPACK] = {KV_TYPE_SET, LISTPACK},
    [RDB_SET_DEADLINES] = {KV_TYPE_SET},
};

/* Redis and Valkey give different meanings to the numbers from RDB_HASH_DEADLINES_VALKEY on. */
bool rdb_knows_type(uint8_t type, uint16_t version)
{
    if (type >= ARRAY_COUNT(forms) || forms[type].type == KV_NONE) return false;
    return type < RDB_HASH_DEADLINES_VALKEY || (type == RDB_HASH_DEADLINES_VALKEY) == (version == VALKEY_VERSION);
}

bool rdb_knows_version(uint16_t version) { return version <= REDIS_VERSION_MAX || version == VALKEY_VERSION; }

static void take_value(struct parser *p, uint8_t type, uint16_t version)
{
    struct rdb_value *out = p->value;
    if (!rdb_knows_type(type, version)) {
        fail(p, RDB_UNSUPPORTED);
        return;
    }
    out->type = forms[type].type;
    if (out->type == KV_STREAM) {
        take_stream(p, type);
    } else if (out->type == KV_TYPE_JSON) {
        take_json(p);
    } else if (type >= RDB_SET_DEADLINES_LISTPACK) {
        skip_set_with_deadlines(p, forms[type].packing);
    } else if (type == RDB_BITMAP) {
        take_bitmap(p);
    } else if (type >= RDB_HASH_TEMPLATE_LISTPACK) {
        take_templated_hash(p, type, forms[type].packing);
    } else if (out->type != KV_STRING) {
        take_collection(p, type, forms[type].packing);
    } else {
        struct bytes string = take_string(p);
        if (string.n > MIN(p->limits.value_bytes_max, p->limits.bytes_max)) refuse(p, RDB_TOO_LARGE);
        else buf_put_bytes(&out->items, string);
        out->count = 1;
    }
    buf_deinit(&p->string);
    buf_deinit(&p->packed);
}

bool rdb_take_footer(struct bytes *payload, uint16_t *out_version)
{
    if (payload->n < RDB_FOOTER_BYTES) return false;
    const uint8_t *footer = payload->p + payload->n - RDB_FOOTER_BYTES;
    *out_version = get_u16(footer);
    if (!rdb_knows_version(*out_version) ||
        get_u64(footer + 2) != rdb_checksum(bytes_of(payload->p, payload->n - sizeof(uint64_t))))
        return false;
    payload->n -= RDB_FOOTER_BYTES;
    return true;
}

enum rdb_outcome rdb_read(struct bytes payload, struct rdb_limits limits, struct rdb_value *out)
{
    uint16_t version;
    *out = (struct rdb_value){0};
    if (!rdb_take_footer(&payload, &version)) return RDB_BAD_FOOTER;
    struct parser p = {.in = reader_of(payload), limits, .value = out};
    uint8_t type = reader_u8(&p.in);
    take_value(&p, type, version);
    return p.outcome == RDB_OK && !reader_done(&p.in) ? RDB_BAD_DATA : p.outcome;
}

/* ---- parts of a file ---- */

enum rdb_outcome rdb_take_value(struct reader *in, uint8_t type, uint16_t version, struct rdb_limits limits,
                                const struct rdb_pieces *pieces, struct rdb_value *out)
{
    struct parser p = {.in = *in, limits, .value = out, .pieces = pieces, .piece_bytes_max = limits.bytes_max};
    *out = (struct rdb_value){0};
    take_value(&p, type, version);
    *in = p.in;
    if (p.refusal != RDB_OK) return p.refusal;
    return p.outcome == RDB_OK && in->failed ? RDB_BAD_DATA : p.outcome;
}

uint64_t rdb_take_length(struct reader *in)
{
    struct parser p = {.in = *in};
    uint64_t length = take_length(&p);
    *in = p.in;
    return length;
}

struct bytes rdb_take_string(struct reader *in, uint64_t bytes_max, struct buf *room)
{
    struct parser p = {.in = *in, .limits.bytes_max = bytes_max};
    struct bytes string = take_string_into(&p, room);
    *in = p.in;
    return string;
}
