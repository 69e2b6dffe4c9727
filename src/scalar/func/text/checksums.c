/* checksums.c - CRCs of bytes, and PostgreSQL's hashes of integers.
 * SPDX-License-Identifier: Apache-2.0 */
#include <isa-l/crc.h>

#include "base/hash.h"
#include "scalar/func/func_internal.h"

static bool gzip_crc(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(crc32_gzip_refl(0, value_view(args[0]).p, args[0].n)));
}

static bool castagnoli_crc(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(crc32c(0, value_view(args[0]).p, args[0].n)));
}

static uint32_t rotate(uint32_t word, int bits) { return word << bits | word >> (32 - bits); }

/* Bob Jenkins's lookup3 of one word, with PostgreSQL's initial state. Applications place rows by these numbers. */
static uint64_t lookup3(uint32_t word, uint64_t seed)
{
    static const int mixing[] = {4, 6, 8, 16, 19, 4}, finishing[] = {14, 11, 25, 16, 4, 14, 24};
    const uint32_t initial = 0x9e3779b9u + 3923095u + (uint32_t)sizeof word;
    uint32_t state[] = {initial + (uint32_t)(seed >> 32), initial + (uint32_t)seed, initial};
    for (size_t i = 0; seed != 0 && i < sizeof mixing / sizeof *mixing; i++) {
        uint32_t *previous = &state[(i + 2) % 3];
        state[i % 3] = (state[i % 3] - *previous) ^ rotate(*previous, mixing[i]);
        *previous += state[(i + 1) % 3];
    }
    state[0] += word;
    for (size_t i = 0; i < sizeof finishing / sizeof *finishing; i++) {
        uint32_t previous = state[(i + 1) % 3];
        state[(i + 2) % 3] = (state[(i + 2) % 3] ^ previous) - rotate(previous, finishing[i]);
    }
    return (uint64_t)state[1] << 32 | state[2];
}

/* The high half is folded in so that a small number has one hash in every type. */
static bool hash_integer(struct call *call, const struct value *args, struct value *out)
{
    uint32_t high = (uint32_t)((uint64_t)args[0].i >> 32);
    uint64_t hash = lookup3((uint32_t)args[0].i ^ (args[0].i < 0 ? ~high : high),
                            call->argument_count > 1 ? (uint64_t)args[1].i : 0);
    return give(out, value_int(call->result_type == TYPE_INT4 ? (int32_t)hash : (int64_t)hash));
}

#define HASHES(name, type)                               \
    SQL_FUNCTION(name, hash_integer, TYPE_INT4, (type)), \
        SQL_FUNCTION(name "extended", hash_integer, TYPE_INT8, (type, TYPE_INT8))

const struct function checksum_functions[] = {
    SQL_FUNCTION("crc32", gzip_crc, TYPE_INT8, (TYPE_BYTEA)),
    SQL_FUNCTION("crc32c", castagnoli_crc, TYPE_INT8, (TYPE_BYTEA)),
    HASHES("hashint2", TYPE_INT2),
    HASHES("hashint4", TYPE_INT4),
    HASHES("hashint8", TYPE_INT8),
    HASHES("hashoid", TYPE_OID),
    {0},
};
