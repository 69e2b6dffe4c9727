/* paxos_sizes.c - see paxos_sizes.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "table/paxos_sizes.h"

#include <stdio.h>

#include "consensus/paxos/paxos.h"

enum { SIZE_MOST = 9 }; /* one digit */

/* Consumes `label` and the size after it. 0: the text goes on otherwise. */
static uint8_t take_size(const char **text, const char *label)
{
    size_t n = strlen(label);
    const char *at = *text;
    if (strncmp(at, label, n) != 0 || at[n] < '1' || at[n] > '0' + SIZE_MOST) return 0;
    *text += n + 1;
    return (uint8_t)(at[n] - '0');
}

enum status paxos_sizes_parse(const char *text, struct paxos_sizes *out, struct error *err)
{
    const char *rest = text;
    struct paxos_sizes s = {.prepare = take_size(&rest, "prepare:")};
    s.accept = take_size(&rest, ",accept:");
    s.fast = take_size(&rest, ",fast:");
    if (strcmp(text, "majority") != 0 && (s.prepare == 0 || s.accept == 0 || *rest != 0))
        return error_set(err, ST_INVALID,
                         "quorums '%.40s': use majority, or numbers of replicas as in prepare:4,accept:2 or "
                         "prepare:4,accept:2,fast:4",
                         text);
    *out = s;
    return ST_OK;
}

void paxos_sizes_show(struct paxos_sizes s, char *out, size_t max)
{
    if (s.prepare == 0) snprintf(out, max, "majority");
    else if (s.fast == 0) snprintf(out, max, "prepare:%u,accept:%u", s.prepare, s.accept);
    else snprintf(out, max, "prepare:%u,accept:%u,fast:%u", s.prepare, s.accept, s.fast);
}

bool paxos_sizes_valid(struct paxos_sizes s)
{
    if (s.prepare == 0) return s.accept == 0 && s.fast == 0;
    return s.accept != 0 && s.prepare <= SIZE_MOST && s.accept <= SIZE_MOST && s.fast <= SIZE_MOST;
}

struct paxos_sizes paxos_sizes_of(struct paxos_sizes s, unsigned replicas)
{
    ASSERT(replicas >= 1 && replicas <= PAXOS_MEMBERS_MAX);
    if (s.prepare == 0) {
        const struct paxos_quorums majority = paxos_quorums_of((1u << replicas) - 1, 0);
        return (struct paxos_sizes){majority.prepare, majority.accept, majority.fast};
    }
    unsigned least = (2 * replicas - MIN(s.prepare, replicas)) / 2 + 1;
    if (s.fast == 0) s.fast = (uint8_t)MAX(least, s.accept);
    return s;
}

enum status paxos_sizes_check(struct paxos_sizes s, unsigned replicas, struct error *err)
{
    s = paxos_sizes_of(s, replicas);
    const struct paxos_quorums q = {(1u << replicas) - 1, s.prepare, s.accept, s.fast};
    if (paxos_check_quorums(&q, err) != ST_OK) return error_prefix(err, ST_INVALID, "quorums: ");
    if (s.fast < s.accept) /* safe, but `accept` is also the durability that receipts state */
        return error_set(err, ST_INVALID, "quorums: a fast round would put a write on %u disks, and accept asks for %u",
                         s.fast, s.accept);
    return ST_OK;
}
