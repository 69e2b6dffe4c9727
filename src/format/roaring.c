/* roaring.c - buckets by the high 32 bits, containers by the next 16, and in each an array, a bitset or runs.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/roaring.h"

#include "base/status.h"

enum {
    COOKIE_WITHOUT_RUNS = 12346,
    COOKIE_WITH_RUNS = 12347,
    CONTAINER_NUMBERS = 1 << 16,
    ARRAY_MEMBERS_MAX = 4096,
    OFFSETS_FROM_CONTAINERS = 4, /* fewer containers have no list of offsets, if there may be runs */
};

struct container {
    struct reader *in;
    struct bit_window window;
    uint64_t base;
    uint32_t members, next; /* so far; the least number that may follow */
};

static void add_run(struct container *c, uint32_t first, uint32_t length)
{
    c->in->failed |= first < c->next || first + length > CONTAINER_NUMBERS;
    c->next = first + length;
    c->members += length;
    if (c->in->failed) return;
    uint64_t from = MAX(c->base + first, c->window.first), last = c->base + (first + length - 1);
    for (uint64_t number = from; number <= last && number - c->window.first < c->window.count; number++)
        bit_window_set(c->window, number);
}

static void read_container(struct container c, bool has_runs, uint32_t members)
{
    if (has_runs) {
        for (unsigned left = reader_u16(c.in); left > 0 && !c.in->failed; left--) {
            uint32_t first = reader_u16(c.in);
            add_run(&c, first, reader_u16(c.in) + 1u);
        }
    } else if (members <= ARRAY_MEMBERS_MAX) {
        while (c.members < members && !c.in->failed) add_run(&c, reader_u16(c.in), 1);
    } else {
        for (uint32_t first = 0; first < CONTAINER_NUMBERS && !c.in->failed; first += 64)
            for (uint64_t word = reader_u64(c.in); word != 0; word &= word - 1)
                add_run(&c, first + (uint32_t)__builtin_ctzll(word), 1);
    }
    c.in->failed |= c.members != members;
}

static uint64_t read_bucket(struct reader *in, uint64_t base, struct bit_window window)
{
    uint32_t cookie = reader_u32(in);
    bool may_have_runs = (cookie & 0xffff) == COOKIE_WITH_RUNS;
    size_t count = may_have_runs ? (cookie >> 16) + 1 : reader_u32(in);
    in->failed |= !may_have_runs && cookie != COOKIE_WITHOUT_RUNS;
    struct bytes run_flags = reader_bytes(in, may_have_runs ? (count + 7) / 8 : 0);
    struct reader headers = reader_of(reader_bytes(in, 4 * count));
    if (!may_have_runs || count >= OFFSETS_FROM_CONTAINERS) reader_bytes(in, 4 * count);
    uint64_t total = 0;
    for (uint32_t i = 0, next_key = 0; i < count && !in->failed; i++) {
        uint32_t key = reader_u16(&headers), members = reader_u16(&headers) + 1u;
        in->failed |= key < next_key;
        next_key = key + 1;
        read_container((struct container){in, window, base | key << 16},
                       may_have_runs && (run_flags.p[i / 8] >> i % 8 & 1) != 0, members);
        total += members;
    }
    return total;
}

bool roaring_read(struct bytes data, struct bit_window window, uint64_t *out_members)
{
    struct reader in = reader_of(data);
    *out_members = 0;
    for (uint64_t left = reader_u64(&in), next_key = 0; left > 0 && !in.failed; left--) {
        uint64_t key = reader_u32(&in);
        in.failed |= key < next_key || key > INT32_MAX;
        next_key = key + 1;
        *out_members += read_bucket(&in, key << 32, window);
    }
    return reader_done(&in);
}
