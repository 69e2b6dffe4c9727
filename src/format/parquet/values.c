/* values.c - Parquet's encodings, and its values as SQL values.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "format/parquet/parquet_internal.h"
#include "scalar/value/datetime.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/numeric.h"

/* ---- packed bits ---- */

/* Up to 56 bits, lowest first. Bits beyond the end are zero. */
static inline uint64_t bits_at(struct bytes data, uint64_t bit, unsigned count)
{
    uint64_t word = 0, byte = bit / 8;
    if (byte + 8 <= data.n) word = get_u64(data.p + byte);
    else if (byte < data.n) memcpy(&word, data.p + byte, data.n - byte);
    return word >> bit % 8 & ((UINT64_C(1) << count) - 1);
}

bool runs_next(struct run_decoder *runs)
{
    uint64_t header = reader_varint(&runs->in);
    if (header >> 1 == 0 || header > UINT32_MAX) return false;
    runs->packed = (header & 1) != 0;
    runs->left = header >> 1;
    if (runs->packed) { /* some writers leave out the padding of the last group */
        runs->group = reader_bytes(&runs->in, MIN(runs->left * runs->bits, reader_left(&runs->in)));
        runs->left = runs->bits != 0 ? runs->group.n * 8 / runs->bits : runs->left * 8;
        runs->bit_at = 0;
    } else {
        runs->value = 0;
        reader_take(&runs->in, &runs->value, (runs->bits + 7) / 8);
    }
    return !runs->in.failed;
}

bool runs_read(struct run_decoder *runs, uint32_t *out, size_t count)
{
    while (count > 0) {
        if (runs->left == 0 && !runs_next(runs)) return false;
        size_t taken = MIN(count, runs->left);
        if (runs->packed) {
            struct bytes group = runs->group;
            uint64_t bit = runs->bit_at;
            unsigned bits = runs->bits;
            for (size_t i = 0; i < taken; i++, bit += bits) out[i] = (uint32_t)bits_at(group, bit, bits);
            runs->bit_at = bit;
        } else {
            uint32_t value = runs->value;
            for (size_t i = 0; i < taken; i++) out[i] = value;
        }
        runs->left -= taken;
        out += taken;
        count -= taken;
    }
    return true;
}

/* ---- deltas ---- */

static bool deltas_begin(struct delta_decoder *deltas, struct reader in)
{
    *deltas = (struct delta_decoder){in};
    uint64_t block_values = reader_varint(&deltas->in);
    deltas->miniblock_count = reader_varint(&deltas->in);
    deltas->total_left = reader_varint(&deltas->in);
    deltas->last = (uint64_t)zigzag_decode(reader_varint(&deltas->in));
    if (deltas->in.failed || deltas->miniblock_count == 0 || block_values > 1u << 20) return false;
    deltas->miniblock_values = block_values / deltas->miniblock_count;
    return deltas->miniblock_values != 0 && deltas->miniblock_values % 8 == 0;
}

static bool next_miniblock(struct delta_decoder *deltas)
{
    if (deltas->widths.n == 0) {
        deltas->min_delta = (uint64_t)zigzag_decode(reader_varint(&deltas->in));
        deltas->widths = reader_bytes(&deltas->in, deltas->miniblock_count);
    }
    if (deltas->widths.n == 0 || deltas->widths.p[0] > 64) return false;
    deltas->bits = deltas->widths.p[0];
    deltas->widths = bytes_of(deltas->widths.p + 1, deltas->widths.n - 1);
    deltas->group = reader_bytes(&deltas->in, deltas->miniblock_values * deltas->bits / 8);
    deltas->miniblock_left = deltas->miniblock_values;
    deltas->bit_at = 0;
    return !deltas->in.failed;
}

/* The value is left in deltas->last. */
static bool deltas_next(struct delta_decoder *deltas)
{
    if (deltas->total_left == 0) return false;
    deltas->total_left--;
    if (!deltas->started) return deltas->started = true;
    if (deltas->miniblock_left == 0 && !next_miniblock(deltas)) return false;
    uint64_t delta = bits_at(deltas->group, deltas->bit_at, MIN(deltas->bits, 32u));
    if (deltas->bits > 32) delta |= bits_at(deltas->group, deltas->bit_at + 32, deltas->bits - 32) << 32;
    deltas->last += deltas->min_delta + delta;
    deltas->bit_at += deltas->bits;
    deltas->miniblock_left--;
    return true;
}

/* Begins to read deltas, and moves `in` to what follows them. */
static bool deltas_split_off(struct delta_decoder *deltas, struct reader *in)
{
    if (!deltas_begin(deltas, *in)) return false;
    struct delta_decoder rest = *deltas;
    for (uint64_t left = rest.total_left; left > 1; left -= MIN(left - 1, rest.miniblock_values))
        if (!next_miniblock(&rest)) return false;
    *in = rest.in;
    return true;
}

/* ---- physical values ---- */

static void unpack_fixed(const struct parquet_node *leaf, const uint8_t *data, struct value *out, size_t count)
{
    float narrow;
    switch (leaf->physical) {
    case PHYSICAL_INT32:
        for (size_t i = 0; i < count; i++) out[i] = value_int((int32_t)get_u32(data + 4 * i));
        break;
    case PHYSICAL_INT64:
    case PHYSICAL_DOUBLE:
        for (size_t i = 0; i < count; i++) out[i] = value_int((int64_t)get_u64(data + 8 * i));
        break;
    case PHYSICAL_FLOAT:
        for (size_t i = 0; i < count; i++) {
            memcpy(&narrow, data + 4 * i, 4);
            out[i] = value_float(narrow);
        }
        break;
    default:
        for (size_t i = 0; i < count; i++) out[i] = value_bytes(bytes_of(data + leaf->width * i, leaf->width));
    }
}

static bool read_plain(struct value_decoder *decoder, struct value *out, size_t count)
{
    const struct parquet_node *leaf = decoder->leaf;
    struct reader *in = &decoder->in;
    if (leaf->physical == PHYSICAL_BOOLEAN) {
        if (decoder->position + count > reader_left(in) * 8) return false;
        for (size_t i = 0; i < count; i++, decoder->position++)
            out[i] = value_bool((in->p[decoder->position / 8] >> decoder->position % 8 & 1) != 0);
    } else if (leaf->physical == PHYSICAL_BYTES) {
        for (size_t i = 0; i < count; i++) out[i] = value_bytes(reader_bytes(in, reader_u32(in)));
    } else {
        struct bytes data = reader_bytes(in, count * leaf->width);
        if (data.n != 0) unpack_fixed(leaf, data.p, out, count);
    }
    return !in->failed;
}

/* The page has the first bytes of all values, then all second bytes, and so on. */
static bool read_streams(struct arena *arena, struct value_decoder *decoder, struct value *out, size_t count)
{
    size_t width = decoder->leaf->width, total = reader_left(&decoder->in) / width;
    if (decoder->position + count > total) return false;
    uint8_t *joined = arena_alloc(arena, count * width);
    for (size_t byte = 0; byte < width; byte++)
        for (size_t i = 0; i < count; i++)
            joined[i * width + byte] = decoder->in.p[byte * total + decoder->position + i];
    decoder->position += count;
    unpack_fixed(decoder->leaf, joined, out, count);
    return true;
}

static bool read_delta_value(struct arena *arena, struct value_decoder *decoder, struct value *out)
{
    if (!deltas_next(&decoder->deltas)) return false;
    uint64_t number = decoder->deltas.last;
    if (decoder->encoding == PAGE_DELTA) {
        *out = value_int(decoder->leaf->physical == PHYSICAL_INT32 ? (int32_t)number : (int64_t)number);
        return true;
    }
    struct bytes data = reader_bytes(&decoder->in, (uint32_t)number);
    if (decoder->encoding == PAGE_DELTA_BYTES) {
        if (!deltas_next(&decoder->prefixes) || (uint32_t)decoder->prefixes.last > decoder->previous.n ||
            arena->bytes > VALUE_BYTES_MAX)
            return false;
        decoder->previous.n = (uint32_t)decoder->prefixes.last;
        buf_put_bytes(&decoder->previous, data);
        data = bytes_of(arena_string(arena, buf_view(&decoder->previous)), decoder->previous.n);
    }
    *out = value_bytes(data);
    return !decoder->in.failed && (decoder->leaf->width == 0 || data.n == decoder->leaf->width);
}

static bool read_runs(struct value_decoder *decoder, struct value *out, size_t count)
{
    uint32_t numbers[PARQUET_BATCH_ROWS];
    ASSERT(count <= PARQUET_BATCH_ROWS);
    if (!runs_read(&decoder->runs, numbers, count)) return false;
    if (decoder->encoding == PAGE_RLE) {
        for (size_t i = 0; i < count; i++) out[i] = value_bool(numbers[i] != 0);
        return true;
    }
    const struct value *dictionary = decoder->dictionary;
    size_t size = decoder->dictionary_count;
    for (size_t i = 0; i < count; i++) {
        if (numbers[i] >= size) return false;
        out[i] = dictionary[numbers[i]];
    }
    return true;
}

/* ---- SQL values ---- */

static __int128 power_of_ten(uint64_t exponent)
{
    unsigned __int128 power = 1;
    ASSERT(exponent <= DECIMAL_DIGITS_MAX);
    for (unsigned __int128 square = 10; exponent != 0; exponent >>= 1, square *= square)
        if ((exponent & 1) != 0) power *= square;
    return (__int128)power;
}

/* Big-endian, in two's complement. */
static bool convert_wide_decimal(struct sql_context *context, const struct parquet_node *leaf, struct value *value)
{
    struct bytes data = value_view(*value);
    uint8_t sign = data.n != 0 && data.p[0] >= 0x80 ? 0xff : 0;
    unsigned __int128 bits = sign != 0 ? ~(unsigned __int128)0 : 0;
    for (size_t i = 0; i < data.n; i++) {
        if ((__int128)bits >> 119 != -(sign != 0))
            return sql_unsupported(context->error, "a Parquet decimal of more than 38 digits");
        bits = bits << 8 | data.p[i];
    }
    __int128 number = (__int128)bits;
    uint64_t scale = leaf->scale;
    if (leaf->padding != 0) {
        __int128 factor = power_of_ten(leaf->padding), quotient = number / factor;
        if (quotient * factor == number) {
            number = quotient;
            scale -= leaf->padding;
        }
    }
    *value = numeric_from_wide(context->arena, number, (int)scale);
    return true;
}

/* IEEE 754 binary16: a sign, 5 bits of exponent and 10 of fraction. */
static double half_float(uint16_t bits)
{
    int exponent = bits >> 10 & 31, fraction = bits & 1023;
    if (exponent == 31 && fraction != 0) return NAN;
    double size = exponent == 31  ? INFINITY
                  : exponent == 0 ? ldexp(fraction, -24)
                                  : ldexp(fraction + 1024, exponent - 25);
    return bits >> 15 != 0 ? -size : size;
}

/* The date that has the year, month and day which this day has in Spark's legacy calendar. As in Spark, a leap day that
 * only the Julian calendar has becomes the first of March. The arithmetic counts years from March. */
static int64_t rebase_julian(int64_t date)
{
    enum { JULIAN_DAY_OF_MARCH_0 = 1721118, FOUR_YEARS_DAYS = 1461 };
    if (date >= date_of(1582, 10, 15)) return date;
    int64_t days = date + JULIAN_DAY_OF_EPOCH - JULIAN_DAY_OF_MARCH_0;
    int64_t year = floor_divide(4 * days + 3, FOUR_YEARS_DAYS);
    return date_of(year, 3, 1) + days - floor_divide(year * FOUR_YEARS_DAYS, 4);
}

static bool is_utc(const char *zone)
{
    if (strncmp(zone, "Etc/", 4) == 0) zone += 4;
    return strcmp(zone, "UTC") == 0 || strcmp(zone, "GMT") == 0 || strcmp(zone, "Z") == 0;
}

/* Before 1900 the legacy calendar also has other offsets for time zones, which only Java's own tables give. Where the file
 * names no zone, Spark takes the session's. */
static bool convert_legacy_timestamp(struct sql_context *context, const struct parquet_origin *origin, __int128 us,
                                     struct value *out)
{
    if (us >= (__int128)date_of(1900, 1, 1) * DAY_US || us < INT64_MIN) return timestamp_result(context, us, out);
    const char *zone = origin->time_zone;
    if (zone == NULL) zone = context->time_zone != NULL ? context->time_zone->name : "UTC";
    if (!is_utc(zone))
        return sql_unsupported(context->error, "a timestamp before 1900 in Spark's legacy calendar, outside UTC,");
    int64_t date = rebase_julian(floor_divide((int64_t)us, DAY_US));
    return timestamp_result(context, (__int128)date * DAY_US + floor_modulo((int64_t)us, DAY_US), out);
}

/* Nanoseconds of the day, then the Julian day. Spark lets 64 bits of microseconds wrap, both to write and to read. */
static bool convert_int96(struct sql_context *context, const struct parquet_origin *origin, struct value *value)
{
    __int128 days = (int64_t)(int32_t)get_u32(value->p + 8) - JULIAN_DAY_OF_EPOCH;
    __int128 us = days * DAY_US + (int64_t)get_u64(value->p) / 1000;
    if (origin->is_spark) us = (__int128)(int64_t)(uint64_t)(us + SQL_EPOCH_UNIX_US) - SQL_EPOCH_UNIX_US;
    return origin->julian_int96 ? convert_legacy_timestamp(context, origin, us, value)
                                : timestamp_result(context, us, value);
}

/* DuckDB writes the infinities as the greatest integer and its negation. */
static bool convert_date(struct sql_context *context, const struct parquet_node *leaf, struct value *value)
{
    if (value->i == INT32_MAX || value->i <= -INT32_MAX) {
        *value = value_int(value->i > 0 ? DATE_INFINITY : DATE_MINUS_INFINITY);
        return true;
    }
    int64_t date = value->i - UNIX_EPOCH_DAYS;
    return date_result(context, leaf->origin->julian_dates ? rebase_julian(date) : date, value);
}

static void notice_nanoseconds(const struct parquet_node *leaf)
{
    notices_add(leaf->origin->notices, NOTICE_NANOSECONDS, 0, bytes_str(leaf->name));
}

static bool convert_time(struct sql_context *context, const struct parquet_node *leaf, struct value *value)
{
    if (leaf->physical == PHYSICAL_INT96 && get_u64(value->p) % 1000 != 0) notice_nanoseconds(leaf);
    if (leaf->physical == PHYSICAL_INT96) return convert_int96(context, leaf->origin, value);
    /* In nanoseconds the same integers are ordinary times, which pandas uses as its least and greatest. */
    if (leaf->type != TYPE_TIME && (value->i == INT64_MAX || value->i <= -INT64_MAX) &&
        (leaf->unit != IN_NANOS || leaf->origin->is_duckdb)) {
        *value = value_int(value->i > 0 ? TIMESTAMP_INFINITY : TIMESTAMP_MINUS_INFINITY);
        return true;
    }
    if (leaf->unit == IN_NANOS && value->i % 1000 != 0) notice_nanoseconds(leaf);
    __int128 us = leaf->unit == IN_MILLIS  ? (__int128)value->i * 1000
                  : leaf->unit == IN_NANOS ? floor_divide(value->i, 1000)
                                           : value->i;
    if (leaf->type == TYPE_TIMESTAMPTZ && leaf->origin->julian_dates)
        return convert_legacy_timestamp(context, leaf->origin, us - SQL_EPOCH_UNIX_US, value);
    if (leaf->type != TYPE_TIME) return timestamp_result(context, us - SQL_EPOCH_UNIX_US, value);
    *value = value_int((int64_t)us);
    return (us >= 0 && us <= DAY_US) || parquet_damaged(context, "a time is not within a day");
}

static bool convert(struct sql_context *context, const struct parquet_node *leaf, struct value *value)
{
    switch (leaf->type) {
    case TYPE_TEXT: return sql_check_utf8(value_view(*value), context->error);
    case TYPE_JSONB: return value_from_text(context, TYPE_JSONB, -1, value_view(*value), value);
    case TYPE_DATE: return convert_date(context, leaf, value);
    case TYPE_FLOAT4: *value = value_float(half_float(get_u16(value->p))); return true;
    case TYPE_INTERVAL: /* months, days and milliseconds */
        return interval_result(context, get_u32(value->p), get_u32(value->p + 4),
                               (__int128)get_u32(value->p + 8) * 1000, value);
    case TYPE_INT8: value->i = (uint32_t)value->i; return true;
    case TYPE_NUMERIC:
        if (leaf->physical >= PHYSICAL_BYTES) return convert_wide_decimal(context, leaf, value);
        if (leaf->logical == LOGICAL_DECIMAL) value->scale = (int16_t)leaf->scale;
        else *value = numeric_from_wide(context->arena, (uint64_t)value->i, 0);
        return true;
    default: return convert_time(context, leaf, value);
    }
}

static bool needs_conversion(const struct parquet_node *leaf)
{
    if (leaf->type == TYPE_INT8) return leaf->physical == PHYSICAL_INT32;
    if (leaf->type == TYPE_FLOAT4) return leaf->physical == PHYSICAL_FIXED;
    return leaf->type != TYPE_BOOL && leaf->type != TYPE_INT4 && leaf->type != TYPE_FLOAT8 &&
           leaf->type != TYPE_BYTEA && leaf->type != TYPE_UUID;
}

/* ---- pages ---- */

static bool begin_encoding(struct value_decoder *decoder)
{
    uint64_t physical = decoder->leaf->physical;
    struct reader *in = &decoder->in;
    switch (decoder->encoding) {
    case PAGE_PLAIN: return true;
    case PAGE_STREAM_SPLIT: return decoder->leaf->width != 0;
    case PAGE_RLE:
        decoder->runs = (struct run_decoder){reader_of(reader_bytes(in, reader_u32(in))), 1};
        return physical == PHYSICAL_BOOLEAN;
    case PAGE_RLE_DICTIONARY:
        decoder->runs = (struct run_decoder){.bits = reader_u8(in)};
        decoder->runs.in = *in;
        return decoder->runs.bits <= 32;
    case PAGE_DELTA:
        return (physical == PHYSICAL_INT32 || physical == PHYSICAL_INT64) && deltas_begin(&decoder->deltas, *in);
    case PAGE_DELTA_LENGTH: return physical == PHYSICAL_BYTES && deltas_split_off(&decoder->deltas, in);
    default:
        return physical >= PHYSICAL_BYTES && deltas_split_off(&decoder->prefixes, in) &&
               deltas_split_off(&decoder->deltas, in);
    }
}

bool values_begin(struct sql_context *context, struct value_decoder *decoder, uint64_t encoding, struct bytes data)
{
    if (encoding == 1 || encoding == PAGE_BIT_PACKED || encoding > PAGE_STREAM_SPLIT)
        return sql_fail(context->error, "0A000", "Parquet encoding number %u is not supported", (unsigned)encoding);
    decoder->encoding = encoding == PAGE_PLAIN_DICTIONARY ? PAGE_RLE_DICTIONARY : encoding;
    if (data.n == 0) decoder->encoding = PAGE_PLAIN; /* a page of NULLs may lack the header of its encoding */
    decoder->in = reader_of(data);
    decoder->position = 0;
    return begin_encoding(decoder) || parquet_damaged(context, "a page does not fit its encoding");
}

bool values_read(struct sql_context *context, struct value_decoder *decoder, struct value *out, size_t count)
{
    bool ok = true;
    if (decoder->encoding == PAGE_PLAIN) ok = read_plain(decoder, out, count);
    else if (decoder->encoding == PAGE_STREAM_SPLIT) ok = read_streams(context->arena, decoder, out, count);
    else if (decoder->encoding == PAGE_RLE || decoder->encoding == PAGE_RLE_DICTIONARY)
        ok = read_runs(decoder, out, count);
    else
        for (size_t i = 0; ok && i < count; i++) ok = read_delta_value(context->arena, decoder, &out[i]);
    if (!ok) return parquet_damaged(context, "the values of a page can't be decoded");
    if (decoder->encoding == PAGE_RLE_DICTIONARY || !needs_conversion(decoder->leaf)) return true;
    for (size_t i = 0; ok && i < count; i++) ok = convert(context, decoder->leaf, &out[i]);
    return ok;
}
