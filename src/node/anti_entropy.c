/* anti_entropy.c - starts and ends the background work of multi-master tables.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/anti_entropy.h"

#include "base/mem.h"
#include "router/multi/multi_compare.h"
#include "router/multi/multi_forget.h"
#include "router/multi/multi_renew.h"

struct anti_entropy {
    struct multi_compare *compare;
    struct multi_forget *forget;
    struct multi_renew *renew;
};

struct anti_entropy *anti_entropy_new(struct gate *gate, struct multi *multi, uint64_t round_ns)
{
    struct anti_entropy *work = mem_alloc(sizeof *work);
    work->compare = multi_compare_new(gate, multi, round_ns);
    work->forget = multi_forget_new(gate, round_ns);
    work->renew = multi_renew_new(gate, round_ns);
    return work;
}

void anti_entropy_stop(struct anti_entropy *work)
{
    if (work == NULL) return;
    multi_compare_stop(work->compare);
    multi_forget_stop(work->forget);
    multi_renew_stop(work->renew);
}

void anti_entropy_free(struct anti_entropy *work)
{
    if (work == NULL) return;
    multi_compare_free(work->compare);
    multi_forget_free(work->forget);
    multi_renew_free(work->renew);
    mem_free(work);
}
