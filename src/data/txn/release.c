/* release.c - see release.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/release.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/txn/bundles.h"
#include "data/txn/promises.h"

/* A leader that is silent for so long is being replaced, and an ended transaction reclaims nothing from its successor. */
#define AWAIT_NS NS_PER_S

/* Those of one client. Its sessions have a reference each, and so has each request. */
struct releases {
    size_t references;
    size_t under_way;
    uint64_t await_until_ns;
    struct fiber *waiter; /* or NULL */
};

static struct releases *releases_of(struct data_session *s)
{
    if (s->releases == NULL) s->releases = mem_copy(&(struct releases){.references = 1}, sizeof *s->releases);
    return s->releases;
}

void releases_unref(struct releases *releases)
{
    if (releases != NULL && --releases->references == 0) mem_free(releases);
}

void releases_share(struct data_session *s, struct data_session *first)
{
    ASSERT(s->releases == NULL);
    s->releases = releases_of(first);
    s->releases->references++;
}

static void on_released(void *ctx)
{
    struct releases *releases = ctx;
    ASSERT(releases->under_way != 0);
    if (--releases->under_way == 0 && releases->waiter != NULL) fiber_wake(releases->waiter);
    releases_unref(releases);
}

void release_send(struct data_session *s, struct call *c, const struct point *end)
{
    struct releases *releases = releases_of(s);
    releases->references++;
    releases->under_way++;
    releases->await_until_ns = env_now_ns(s->data->env) + AWAIT_NS;
    call_send_and_tell(s->data, c, end, on_released, releases);
}

void release_sites(struct data_session *s, struct txn *t)
{
    bool has_locks = t->locks.need_confirming || t->locks.of_tables.n != 0;
    struct txn_header header = {.owner = t->owner};
    promises_fill_release(t, &header);
    for (size_t i = 0; i < BUF_COUNT(t->beat.sites, struct site); i++) {
        const struct site *site = &BUF_ITEMS(t->beat.sites, struct site)[i];
        struct call c;
        call_init(&c, &(struct txn_address){site->address.table, site->address.rows, site->lo}, TXN_OP_RELEASE, header);
        if (has_locks && !site->knows_of_end) release_send(s, &c, &site->hi);
        else if (site->knows_of_end) bundle_send_release(t->data, &c, site);
        else call_send_up_to(t->data, &c, &site->hi);
    }
    buf_clear(&t->beat.sites);
}

void data_await_releases(struct data_session *s)
{
    struct releases *releases = s->releases;
    if (releases == NULL || MUTATION("release_not_awaited")) return;
    ASSERT(releases->waiter == NULL);
    releases->waiter = fiber_current();
    for (uint64_t now_ns; releases->under_way != 0 && !s->data->stopping &&
                          (now_ns = env_now_ns(s->data->env)) < releases->await_until_ns;)
        fiber_suspend_for(releases->await_until_ns - now_ns);
    releases->waiter = NULL;
}
