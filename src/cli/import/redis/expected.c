/* expected.c - see expected.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/import/redis/expected.h"

#include "cli/import/redis/redis_internal.h"
#include "wire/resp/command_build.h"

enum { REGISTERS = 16384, REGISTER_BITS = 6, SKETCH_HEADER_BYTES = 16 };

void expected_put(struct buf *list, struct expected expected)
{
    buf_put_u8(list, (uint8_t)expected.kind);
    buf_put_lp(list, expected.text);
    buf_put_varint(list, expected.number);
    buf_put_varint(list, expected.slack);
    buf_put_varint(list, expected.deadline_ms);
}

static struct expected take_expected(struct reader *list)
{
    struct expected expected = {.kind = reader_u8(list)};
    expected.text = reader_lp(list);
    expected.number = reader_varint(list);
    expected.slack = reader_varint(list);
    expected.deadline_ms = reader_varint(list);
    return expected;
}

/* A HyperLogLog has a cached count, and is dense or made of runs, as its server has chosen. */
static bool read_registers(struct bytes sketch, uint8_t out[REGISTERS])
{
    struct reader in = reader_of(sketch);
    size_t count = 0;
    if (!redis_begins(reader_bytes(&in, SKETCH_HEADER_BYTES), "HYLL")) return false;
    for (bool is_dense = sketch.p[4] == 0; reader_left(&in) != 0 && count < REGISTERS;) {
        uint32_t first = reader_u8(&in);
        if (is_dense) {
            uint32_t four = first | (uint32_t)reader_u16(&in) << 8;
            for (unsigned i = 0; i < 4; i++) out[count++] = four >> REGISTER_BITS * i & 63;
            continue;
        }
        size_t run = 1 + (first & 0x80 ? first & 3 : first & 0x40 ? (first & 63) << 8 | reader_u8(&in) : first);
        if (run > REGISTERS - count) return false;
        memset(out + count, first & 0x80 ? (int)(first >> 2 & 31) + 1 : 0, run);
        count += run;
    }
    return count == REGISTERS && reader_done(&in);
}

static bool are_equal_sketches(struct bytes left, struct bytes right)
{
    uint8_t a[REGISTERS], b[REGISTERS];
    return read_registers(left, a) && read_registers(right, b) && memcmp(a, b, REGISTERS) == 0;
}

static bool is_met(const struct expected *expected, const struct reply_part *found)
{
    uint64_t number;
    double score;
    if (found->type == 0 || found->nil) return found->type == 0 && expected->kind == EXPECTED_NO_MORE;
    switch (expected->kind) {
    case EXPECTED_TEXT:
    case EXPECTED_SKIP_TO: return bytes_equal(found->text, expected->text);
    case EXPECTED_STRING:
        return bytes_equal(found->text, expected->text) || are_equal_sketches(found->text, expected->text);
    case EXPECTED_SCORE: return command_double(found->text, &score) && score == kv_score_decode(expected->number);
    case EXPECTED_DEADLINE:
        if (expected->number == 0) return bytes_equal(found->text, BYTES_LIT("-1"));
        return bytes_to_u64(found->text, &number) && redis_released(number) == expected->number;
    case EXPECTED_COUNT:
        return bytes_to_u64(found->text, &number) && number <= expected->number &&
               number + expected->slack >= expected->number;
    case EXPECTED_ANYTHING: return true;
    case EXPECTED_NO_MORE: break;
    }
    return false;
}

bool expected_matches(struct bytes list, struct bytes reply, uint64_t now_ms)
{
    if (redis_begins(reply, "-")) return false;
    for (struct reader in = reader_of(list); reader_left(&in) != 0;) {
        struct expected expected = take_expected(&in);
        struct reply_part found = redis_next(&reply);
        while (found.type == '*' ||
               (found.type != 0 && expected.kind == EXPECTED_SKIP_TO && !is_met(&expected, &found)))
            found = redis_next(&reply);
        bool has_expired = expected.deadline_ms != 0 && expected.deadline_ms <= now_ms;
        if (!has_expired && !is_met(&expected, &found)) return false;
    }
    return true;
}
