/* jsonb.c - the binary form of JSON, which is also its stored form.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A node starts with one byte, its enum json_kind. Its size is known from outside. Then come, little-endian:
 *   string   the UTF-8 bytes
 *   number   the scale (2 bytes), then the coefficient: 8 bytes, or numeric.h's long form, whose size is odd
 *   array    the elements; where each starts (4 bytes each); their count (4); the depth (1)
 *   object   keys and values; in key order, where each key starts, its value starts and its value ends (12 bytes each);
 *            their count (4); the depth (1)
 * Offsets count from the node's start. The tables come last so that a parser writes each byte once. */
#include "scalar/value/jsonb.h"

#include <stdlib.h>

#include "scalar/value/numeric.h"
#include "scalar/value/scalar.h"

enum { TRAILER_BYTES = 5 };

struct member {
    uint32_t key, value, end;
};

struct value jsonb_number(struct bytes node)
{
    struct value number = node.n == 11 ? value_int((int64_t)get_u64(node.p + 3)) : value_bytes(text_from(node, 3));
    number.scale = (int16_t)get_u16(node.p + 1);
    return number;
}

size_t jsonb_count(struct bytes container) { return get_u32(container.p + container.n - TRAILER_BYTES); }

static struct member member_at(struct bytes container, size_t position)
{
    size_t count = jsonb_count(container), trailer = container.n - TRAILER_BYTES;
    struct member member;
    if (jsonb_kind(container) == JSON_KIND_OBJECT) {
        memcpy(&member, container.p + trailer - (count - position) * sizeof member, sizeof member);
        return member;
    }
    size_t table = trailer - count * 4;
    member.key = member.value = get_u32(container.p + table + position * 4);
    member.end = position + 1 < count ? get_u32(container.p + table + position * 4 + 4) : (uint32_t)table;
    return member;
}

static struct bytes key_of(const uint8_t *base, const struct member *member)
{
    return bytes_of(base + member->key, member->value - member->key);
}

struct bytes jsonb_at(struct bytes container, size_t position)
{
    struct member member = member_at(container, position);
    return bytes_of(container.p + member.value, member.end - member.value);
}

struct bytes jsonb_key_at(struct bytes object, size_t position)
{
    struct member member = member_at(object, position);
    return key_of(object.p, &member);
}

static int compare_keys(struct bytes a, struct bytes b)
{
    return a.n != b.n ? (a.n > b.n ? 1 : -1) : bytes_compare(a, b);
}

bool jsonb_find(struct bytes object, struct bytes key, struct bytes *out)
{
    for (size_t low = 0, high = jsonb_count(object); low < high;) {
        size_t middle = (low + high) / 2;
        int order = compare_keys(jsonb_key_at(object, middle), key);
        if (order == 0) {
            *out = jsonb_at(object, middle);
            return true;
        }
        if (order < 0) low = middle + 1;
        else high = middle;
    }
    return false;
}

static int compare_nodes(struct bytes a, struct bytes b)
{
    enum json_kind kind = jsonb_kind(a);
    if (kind != jsonb_kind(b)) return (int)kind - (int)jsonb_kind(b);
    if (kind == JSON_KIND_NUMBER) return numeric_compare(jsonb_number(a), jsonb_number(b));
    if (!jsonb_is_container(a)) return bytes_compare(a, b);
    size_t count = jsonb_count(a);
    int order = (count > jsonb_count(b)) - (count < jsonb_count(b));
    for (size_t i = 0; i < count && order == 0; i++) {
        order = bytes_compare(jsonb_key_at(a, i), jsonb_key_at(b, i));
        if (order == 0) order = compare_nodes(jsonb_at(a, i), jsonb_at(b, i));
    }
    return order;
}

/* PostgreSQL sorts an empty array before everything, but only at the top level. */
int jsonb_compare(struct bytes a, struct bytes b)
{
    bool a_first = jsonb_kind(a) == JSON_KIND_ARRAY && jsonb_count(a) == 0;
    bool b_first = jsonb_kind(b) == JSON_KIND_ARRAY && jsonb_count(b) == 0;
    return a_first || b_first ? b_first - a_first : compare_nodes(a, b);
}

struct jsonb_container jsonb_open(struct jsonb_writer *writer, enum json_kind kind)
{
    struct jsonb_container container = {writer->bytes.n, writer->members.n / sizeof(struct member)};
    buf_put_u8(&writer->bytes, kind);
    return container;
}

void jsonb_member(struct jsonb_writer *writer, struct bytes key)
{
    struct member member = {(uint32_t)writer->bytes.n, (uint32_t)(writer->bytes.n + key.n), 0};
    buf_put(&writer->members, &member, sizeof member);
    buf_put_bytes(&writer->bytes, key);
}

static int compare_members(const void *left, const void *right, void *base)
{
    const struct member *a = left, *b = right;
    int order = compare_keys(key_of(base, a), key_of(base, b));
    return order != 0 ? order : a->key > b->key ? 1 : -1;
}

void jsonb_close(struct jsonb_writer *writer, struct jsonb_container container)
{
    struct buf *bytes = &writer->bytes;
    size_t count = writer->members.n / sizeof(struct member) - container.first_member;
    struct member *members = count == 0 ? NULL : (struct member *)writer->members.p + container.first_member;
    bool object = bytes->p[container.start] == JSON_KIND_OBJECT;
    unsigned depth = 0;
    for (size_t i = 0; i < count; i++) {
        members[i].end = i + 1 < count ? members[i + 1].key : (uint32_t)bytes->n;
        if (bytes->p[members[i].value] >= JSON_KIND_ARRAY && bytes->p[members[i].end - 1] > depth)
            depth = bytes->p[members[i].end - 1];
    }
    if (object && count > 1) qsort_r(members, count, sizeof *members, compare_members, bytes->p);
    uint32_t kept = 0, start = (uint32_t)container.start;
    for (size_t i = 0; i < count; i++) {
        if (object && i + 1 < count && bytes_equal(key_of(bytes->p, &members[i]), key_of(bytes->p, &members[i + 1])))
            continue;
        if (object) buf_put_u32(bytes, members[i].key - start);
        buf_put_u32(bytes, members[i].value - start);
        if (object) buf_put_u32(bytes, members[i].end - start);
        kept++;
    }
    buf_put_u32(bytes, kept);
    buf_put_u8(bytes, (uint8_t)(depth + 1));
    writer->too_deep |= depth >= JSON_NESTING_MAX;
    writer->members.n = container.first_member * sizeof(struct member);
}

void jsonb_put_node(struct jsonb_writer *writer, struct bytes node) { buf_put_bytes(&writer->bytes, node); }
void jsonb_put_constant(struct jsonb_writer *writer, enum json_kind kind) { buf_put_u8(&writer->bytes, kind); }

void jsonb_put_string(struct jsonb_writer *writer, struct bytes text)
{
    buf_put_u8(&writer->bytes, JSON_KIND_STRING);
    buf_put_bytes(&writer->bytes, text);
}

void jsonb_put_number(struct jsonb_writer *writer, struct value numeric)
{
    buf_put_u8(&writer->bytes, JSON_KIND_NUMBER);
    buf_put_u16(&writer->bytes, (uint16_t)numeric.scale);
    if (numeric.n == 0) buf_put_u64(&writer->bytes, (uint64_t)numeric.i);
    else buf_put_bytes(&writer->bytes, value_view(numeric));
}

bool jsonb_finish(struct sql_context *context, bool ok, struct jsonb_writer *writer, struct value *out)
{
    if (ok && writer->too_deep)
        ok = sql_fail(context->error, "54001", "JSON is nested more than %d deep", JSON_NESTING_MAX);
    buf_deinit(&writer->members);
    return value_from_buf(context, ok, &writer->bytes, out);
}
