/* iceberg_values.c - partition values and bounds as SQL values, and the hash of the bucket transform.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A value has the width that its field had when it was written, which a later schema may have widened. */
#include "scalar/value/datetime.h"
#include "sql/lake/lake_internal.h"

enum { UNIX_EPOCH_DAYS = 10957, UUID_BYTES = 16 };

/* Iceberg counts dates and timestamps from 1970. */
static bool from_integer(struct sql_context *context, uint32_t type, int64_t number, struct value *out)
{
    *out = value_int(number);
    if (type == TYPE_TIMESTAMP || type == TYPE_TIMESTAMPTZ)
        return timestamp_result(context, (__int128)number - SQL_EPOCH_UNIX_US, out);
    if (type == TYPE_TIME) return number >= 0 && number < INT64_C(86400000000);
    if (type == TYPE_INT8) return true;
    if (number < INT32_MIN || number > INT32_MAX) return false;
    return type == TYPE_DATE ? date_result(context, number - UNIX_EPOCH_DAYS, out) : type == TYPE_INT4;
}

/* A decimal is its coefficient in two's complement, highest byte first. */
static bool from_bytes(struct sql_context *context, const struct parquet_field *field, struct bytes data,
                       struct value *out)
{
    *out = value_bytes(data);
    if (field->type == TYPE_NUMERIC && data.n >= 1 && data.n <= sizeof(__int128)) {
        unsigned __int128 number = data.p[0] >= 0x80 ? ~(unsigned __int128)0 : 0;
        for (size_t i = 0; i < data.n; i++) number = number << 8 | data.p[i];
        *out = numeric_from_wide(context->arena, (__int128)number, numeric_modifier_scale(field->typmod));
        return true;
    }
    if ((field->type == TYPE_FLOAT4 || field->type == TYPE_FLOAT8) && data.n == sizeof(float)) {
        float narrow;
        memcpy(&narrow, data.p, sizeof narrow);
        *out = value_float(narrow);
        return true;
    }
    if (field->type == TYPE_FLOAT8 && data.n == sizeof(double)) {
        *out = value_float(0);
        memcpy(&out->f, data.p, sizeof out->f);
        return true;
    }
    if (field->type == TYPE_UUID) return data.n == UUID_BYTES || lake_value_from_text(context, field, data, out);
    return field->type == TYPE_BYTEA || (field->type == TYPE_TEXT && sql_check_utf8(data, context->error));
}

bool iceberg_partition_value(struct sql_context *context, const struct parquet_field *field, struct bytes node,
                             struct value *out)
{
    int64_t number;
    *out = jsonb_is_null(node) ? value_null() : value_bool(jsonb_kind(node) == JSON_KIND_TRUE);
    if (jsonb_kind(node) == JSON_KIND_STRING) return from_bytes(context, field, jsonb_string(node), out);
    if (jsonb_integer(node, &number)) return from_integer(context, field->type, number, out);
    return out->null || (field->type == TYPE_BOOL && (out->i != 0 || jsonb_kind(node) == JSON_KIND_FALSE));
}

/* The bounds of floats leave out NaN, which SQL sorts last, and writers disagree on the order of UUIDs. */
bool iceberg_bound(struct sql_context *context, const struct parquet_field *field, struct bytes stored,
                   struct value *out)
{
    uint32_t type = field->type;
    if (type == TYPE_TEXT || type == TYPE_BYTEA || type == TYPE_NUMERIC) return from_bytes(context, field, stored, out);
    if (stored.n == sizeof(int64_t)) return from_integer(context, type, (int64_t)get_u64(stored.p), out);
    return stored.n == sizeof(int32_t) && (type == TYPE_INT4 || type == TYPE_INT8 || type == TYPE_DATE) &&
           from_integer(context, type, (int32_t)get_u32(stored.p), out);
}

static uint32_t rotate(uint32_t word, unsigned bits) { return word << bits | word >> (32 - bits); }
static uint32_t scramble(uint32_t word) { return rotate(word * 0xcc9e2d51, 15) * 0x1b873593; }

/* MurmurHash3, in its 32-bit form with the seed 0. */
static uint32_t murmur32(struct bytes data)
{
    uint32_t hash = 0, tail = 0;
    size_t whole = data.n / 4 * 4;
    for (size_t i = 0; i < whole; i += 4) hash = rotate(hash ^ scramble(get_u32(data.p + i)), 13) * 5 + 0xe6546b64;
    for (size_t i = data.n; i > whole; i--) tail = tail << 8 | data.p[i - 1];
    hash ^= scramble(tail) ^ (uint32_t)data.n;
    hash = (hash ^ hash >> 16) * 0x85ebca6b;
    hash = (hash ^ hash >> 13) * 0xc2b2ae35;
    return hash ^ hash >> 16;
}

bool iceberg_hash(uint32_t type, struct value value, uint32_t *out)
{
    uint8_t number[sizeof value.i];
    bool is_integer = type == TYPE_INT4 || type == TYPE_INT8;
    if (!is_integer && type != TYPE_TEXT && type != TYPE_UUID) return false;
    put_u64(number, (uint64_t)value.i);
    *out = murmur32(is_integer ? bytes_of(number, sizeof number) : value_view(value));
    return true;
}
