/* disk_use.c - see disk_use.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/disk_use.h"

#include <stdatomic.h>

#include "data/account_internal.h"
#include "data/data_internal.h"

enum { REST = 5 }; /* times as long as the measuring has taken */

bool measuring_begin(struct measuring *m, uint64_t now_ns)
{
    if (now_ns < m->rests_until_ns || atomic_exchange(&m->is_under_way, true)) return false;
    m->began_ns = now_ns;
    return true;
}

/* One that has waited for an unavailable partition must not keep the figures old for long. */
void measuring_end(struct measuring *m, uint64_t now_ns)
{
    m->rests_until_ns = now_ns + MIN(REST * (now_ns - MIN(now_ns, m->began_ns)), 60 * NS_PER_S);
    m->is_under_way = false;
}

struct measuring *measuring_of_projects(struct data *d) { return &d->shard->accounts->node->projects; }

void disk_use_note(struct data *d, struct buf *tables)
{
    struct accounts *all = d->shard->accounts->node;
    ASSERT(d->shard->options.shard == 0);
    buf_deinit(&all->tables);
    all->tables = *tables;
    *tables = (struct buf){0};
    measuring_end(&all->disks, env_now_ns(d->env));
}

static void put_row(struct buf *out, uint32_t id, uint64_t first, uint64_t second)
{
    buf_put_varint(out, (uint64_t)id + 1);
    buf_put_varint(out, first);
    buf_put_varint(out, second);
}

static void put_account(void *answer, uint32_t project, const struct account *account)
{
    if (account->connections + account->spill_bytes != 0)
        put_row(answer, project, account->connections, account->spill_bytes);
}

void disk_use_respond(struct data *d, bool may_start, struct buf *answer)
{
    struct accounts *all = d->shard->accounts->node;
    if (d->shard->options.shard != 0 || d->project != PROJECT_DEFAULT || d->stopping) return;
    if (may_start && measuring_begin(&all->disks, env_now_ns(d->env)))
        accounts_host(d)->measure_disks(accounts_host(d)->ctx);
    buf_put_varint(answer, gate_self(d->gate));
    buf_put_varint(answer, all->disks.is_under_way);
    accounts_each(d, put_account, answer);
    buf_put_varint(answer, 0);
    for (size_t i = 0; i < BUF_COUNT(all->tables, struct table_disk_use); i++) {
        const struct table_disk_use *table = &BUF_ITEMS(all->tables, struct table_disk_use)[i];
        if (table->bytes != 0) put_row(answer, table->rows, table->bytes, table->history_bytes);
    }
    buf_put_varint(answer, 0);
}
