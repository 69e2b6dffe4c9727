/* set_owner.c - a set that one client has to itself.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/workload/set_owner.h"

#include <inttypes.h>

#include "base/status.h"

static unsigned bits(unsigned of) { return (unsigned)__builtin_popcount(of); }

void set_owner_next(struct set_owner *s, struct rng *rng, const char *key, struct buf *out)
{
    static const char *const names[] = {"SADD", "SREM", "SISMEMBER", "SCARD", "SMEMBERS", "SPOP", "DEL"};
    static const uint8_t weights[SET_COMMANDS] = {10, 6, 3, 3, 6, 2, 1};
    uint64_t drawn = rng_below(rng, 31);
    for (s->command = 0; drawn >= weights[s->command]; s->command++) drawn -= weights[s->command];
    s->asked = 0;
    if (s->command <= SET_HAS) s->asked = (uint8_t)(1u << rng_below(rng, SET_OWNER_MEMBERS));
    if (s->command < SET_HAS && rng_chance(rng, 2)) s->asked |= (uint8_t)rng_below(rng, 1u << SET_OWNER_MEMBERS);
    buf_printf(out, "%s %s-%" PRIu32, names[s->command], key, s->number);
    for (unsigned i = 0; i < SET_OWNER_MEMBERS; i++)
        if (s->asked >> i & 1) buf_printf(out, " %u-%" PRIu32, i, s->generations[i]);
}

/* Members that are named, as bits. False: one is named that was not there, or twice. */
static bool take_names(const struct set_owner *s, const struct bytes *names, size_t count, uint8_t *out)
{
    *out = 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t generation;
        unsigned member = names[i].n > 2 ? names[i].p[0] - (unsigned)'0' : SET_OWNER_MEMBERS;
        if (member >= SET_OWNER_MEMBERS || !bytes_to_u64(bytes_of(names[i].p + 2, names[i].n - 2), &generation))
            return false;
        if (generation != s->generations[member]) continue;
        if (*out >> member & 1 || !(s->present >> member & 1)) return false;
        *out |= (uint8_t)(1u << member);
    }
    return true;
}

const char *set_owner_answer(struct set_owner *s, int64_t number, const struct bytes *names, size_t count)
{
    uint8_t was = s->present, named;
    unsigned have = bits(was);
    if (!take_names(s, names, count, &named)) return "it has a member that it should not have, or one twice";
    switch ((enum set_command)s->command) {
    case SET_ADD:
        s->present |= s->asked;
        return number == bits(s->asked & ~(unsigned)was) ? NULL : "SADD added another number of members than it should";
    case SET_REMOVE:
        s->present &= (uint8_t)~s->asked;
        return number == bits(s->asked & was) ? NULL : "SREM removed another number of members than it should";
    case SET_HAS: return number == bits(s->asked & was) ? NULL : "SISMEMBER is wrong";
    case SET_COUNT: return number >= have && number <= have + s->strays ? NULL : "SCARD is wrong";
    case SET_ALL: return named == was && count <= have + s->strays ? NULL : "SMEMBERS lacks a member";
    case SET_POP: s->present &= (uint8_t)~named; return count == 1 || was == 0 ? NULL : "SPOP found nothing";
    case SET_DELETE: s->present = 0; return number == 1 || (number == 0 && was == 0) ? NULL : "DEL found nothing";
    case SET_COMMANDS: break;
    }
    ASSERT(false);
    return NULL;
}

void set_owner_unsure(struct set_owner *s)
{
    if (s->command == SET_POP || s->command == SET_DELETE) {
        *s = (struct set_owner){.number = s->number + 1};
        return;
    }
    unsigned unsure = s->command < SET_HAS ? s->asked : 0;
    for (unsigned i = 0; i < SET_OWNER_MEMBERS; i++) s->generations[i] += unsure >> i & 1;
    s->strays += bits(unsure);
    s->present &= (uint8_t)~unsure;
}
