/* uuid_ossp.c - the extension uuid-ossp: the UUIDs of RFC 4122.
 * SPDX-License-Identifier: Apache-2.0 */
#include <openssl/evp.h>

#include "scalar/func/func_internal.h"

enum { UUID_BYTES = 16 };

static bool give_uuid(uint8_t *uuid, int version, struct value *out)
{
    uuid[6] = (uint8_t)((uuid[6] & 0x0f) | version << 4);
    uuid[8] = (uuid[8] & 0x3f) | 0x80;
    return give(out, value_bytes(bytes_of(uuid, UUID_BYTES)));
}

static bool from_chance(struct call *call, const struct value *args, struct value *out)
{
    uint8_t *uuid = arena_alloc(call->context->arena, UUID_BYTES);
    return random_bytes(call->context, uuid, UUID_BYTES) && give_uuid(uuid, 4, out);
}

/* The clock sequence and the node are random, as section 4.5 allows, so that no address of the machine is shown. */
static bool from_clock(struct call *call, const struct value *args, struct value *out)
{
    const int64_t gregorian_us = INT64_C(12219292800000000); /* from 1582-10-15 to 1970 */
    struct sql_context *context = call->context;
    uint8_t *uuid = arena_alloc(context->arena, UUID_BYTES);
    if (!random_bytes(context, uuid, UUID_BYTES)) return false;
    if (context->hooks->clock_us == NULL) return sql_unsupported(context->error, "reading the clock here");
    uint64_t ticks = (uint64_t)(context->hooks->clock_us(context) + SQL_EPOCH_UNIX_US + gregorian_us) * 10;
    put_be32(uuid, (uint32_t)ticks);
    put_be32(uuid + 4, (uint32_t)((ticks >> 32 & 0xffff) << 16 | ticks >> 48));
    uuid[10] |= 0x03; /* multicast, and locally administered */
    return give_uuid(uuid, 1, out);
}

/* The variant is the version. */
static bool from_name(struct call *call, const struct value *args, struct value *out)
{
    int version = call->function->variant;
    uint8_t *sum = arena_alloc(call->context->arena, EVP_MAX_MD_SIZE);
    struct buf input = {0};
    buf_put_bytes(&input, value_view(args[0]));
    buf_put_bytes(&input, value_view(args[1]));
    bool ok = EVP_Digest(input.p, input.n, sum, NULL, version == 3 ? EVP_md5() : EVP_sha1(), NULL) == 1;
    buf_deinit(&input);
    return ok ? give_uuid(sum, version, out)
              : sql_fail(call->context->error, "XX000", "could not compute %s", call->function->name);
}

/* The variant is the one byte in which the namespaces of appendix C differ, or 0 for the nil UUID. */
static bool well_known(struct call *call, const struct value *args, struct value *out)
{
    int byte = call->function->variant;
    const char *text = byte == 0 ? "00000000000000000000000000000000"
                                 : arena_printf(call->context->arena, "6ba7b8%02x9dad11d180b400c04fd430c8", byte);
    return uuid_parse_text(call->context, bytes_str(text), out);
}

const struct function uuid_ossp_functions[] = {
    SQL_FUNCTION("uuid_generate_v1", from_clock, TYPE_UUID, (TYPE_NONE), .flags = FUNCTION_VOLATILE),
    SQL_FUNCTION("uuid_generate_v1mc", from_clock, TYPE_UUID, (TYPE_NONE), .flags = FUNCTION_VOLATILE),
    SQL_FUNCTION("uuid_generate_v3", from_name, TYPE_UUID, (TYPE_UUID, TYPE_TEXT), .variant = 3),
    SQL_FUNCTION("uuid_generate_v4", from_chance, TYPE_UUID, (TYPE_NONE), .flags = FUNCTION_VOLATILE),
    SQL_FUNCTION("uuid_generate_v5", from_name, TYPE_UUID, (TYPE_UUID, TYPE_TEXT), .variant = 5),
    SQL_FUNCTION("uuid_nil", well_known, TYPE_UUID, (TYPE_NONE)),
    SQL_FUNCTION("uuid_ns_dns", well_known, TYPE_UUID, (TYPE_NONE), .variant = 0x10),
    SQL_FUNCTION("uuid_ns_url", well_known, TYPE_UUID, (TYPE_NONE), .variant = 0x11),
    SQL_FUNCTION("uuid_ns_oid", well_known, TYPE_UUID, (TYPE_NONE), .variant = 0x12),
    SQL_FUNCTION("uuid_ns_x500", well_known, TYPE_UUID, (TYPE_NONE), .variant = 0x14),
    {0},
};
