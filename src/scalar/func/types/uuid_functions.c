/* uuid_functions.c - UUIDs that are ordered by time, and the fields of a UUID (RFC 9562).
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/func_internal.h"
#include "scalar/value/datetime.h"

enum {
    UUID_BYTES = 16,
    TICK_BITS = 12,
    TICKS_PER_MS = 1 << TICK_BITS,
    TIME_BITS = 48,
    LEAD_TICKS_MAX = 1000 * TICKS_PER_MS
};
#define GREGORIAN_TO_UNIX_US INT64_C(12219292800000000) /* version 1 counts from 1582-10-15 */

static int64_t ticks_of(int64_t unix_us) { return (int64_t)((__int128)unix_us * TICKS_PER_MS / 1000); }

/* A session stays on one thread, so its UUIDs rise even within one tick. If the clock is set back by over a second, they follow it. */
static int64_t rising_ticks(int64_t now)
{
    static _Thread_local int64_t last;
    last = now > last || last - now > LEAD_TICKS_MAX ? now : last + 1;
    return last;
}

/* 48 bits of milliseconds, the version, 12 bits of a millisecond's fraction, the variant, and 62 random bits. */
static bool version_7(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    uint8_t *uuid = arena_alloc(context->arena, UUID_BYTES);
    if (!random_bytes(context, uuid + 8, 8)) return false;
    if (context->hooks->clock_us == NULL) return sql_unsupported(context->error, "reading the clock here");
    struct value now = value_int(context->hooks->clock_us(context)), shifted = now;
    if (call->argument_count == 1 &&
        !timestamp_add(context, TYPE_TIMESTAMPTZ, now.i, interval_of(args[0]), 1, &shifted))
        return false;
    if (shifted.i < -SQL_EPOCH_UNIX_US || shifted.i >= (INT64_C(1000) << TIME_BITS) - SQL_EPOCH_UNIX_US)
        return sql_fail(context->error, "22008", "timestamp out of range for UUID version 7");
    uint64_t ticks = (uint64_t)(rising_ticks(ticks_of(now.i + SQL_EPOCH_UNIX_US)) + ticks_of(shifted.i - now.i));
    put_be64(uuid, ticks >> TICK_BITS << 16 | 7u << TICK_BITS | ticks % TICKS_PER_MS);
    uuid[8] = (uuid[8] & 0x3f) | 0x80;
    return give(out, value_bytes(bytes_of(uuid, UUID_BYTES)));
}

/* NULL for a UUID of another variant. */
static struct value version_of(struct value uuid)
{
    return uuid.p[8] >> 6 == 2 ? value_int(uuid.p[6] >> 4) : value_null();
}

static bool extract_version(struct call *call, const struct value *args, struct value *out)
{
    return give(out, version_of(args[0]));
}

static bool extract_timestamp(struct call *call, const struct value *args, struct value *out)
{
    struct reader in = reader_of(value_view(args[0]));
    int64_t first = reader_be32(&in), second = reader_be16(&in), third = reader_be16(&in) & 0xfff;
    switch (version_of(args[0]).i) {
    case 1:
        return give(out,
                    value_int((third << 48 | second << 32 | first) / 10 - GREGORIAN_TO_UNIX_US - SQL_EPOCH_UNIX_US));
    case 7: return give(out, value_int((first << 16 | second) * 1000 - SQL_EPOCH_UNIX_US));
    default: return give(out, value_null());
    }
}

const struct function uuid_functions[] = {
    SQL_FUNCTION("uuidv7", version_7, TYPE_UUID, (TYPE_NONE), .flags = FUNCTION_VOLATILE),
    SQL_FUNCTION("uuidv7", version_7, TYPE_UUID, (TYPE_INTERVAL), .flags = FUNCTION_VOLATILE),
    SQL_FUNCTION("uuid_extract_version", extract_version, TYPE_INT2, (TYPE_UUID)),
    SQL_FUNCTION("uuid_extract_timestamp", extract_timestamp, TYPE_TIMESTAMPTZ, (TYPE_UUID)),
    {0},
};
