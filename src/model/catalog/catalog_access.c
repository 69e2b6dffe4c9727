/* catalog_access.c - the catalog's record of users and grants.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_access.h"

#include "base/mem.h"
#include "model/catalog/catalog_op_internal.h"
#include "model/result.h"

/* Immutable, and shared by the copies of a catalog. */
struct catalog_access {
    _Atomic uint32_t references;
    uint64_t epoch;
    size_t size;
    uint8_t content[];
};

struct bytes catalog_access(const struct catalog *c)
{
    return c->access != NULL ? bytes_of(c->access->content, c->access->size) : (struct bytes){0};
}

uint64_t catalog_access_epoch(const struct catalog *c) { return c->access != NULL ? c->access->epoch : 0; }

void catalog_share_access(const struct catalog *c)
{
    if (c->access != NULL) c->access->references++;
}

void catalog_clear_access(struct catalog *c)
{
    if (c->access != NULL && --c->access->references == 0) mem_free(c->access);
    c->access = NULL;
}

void catalog_set_access(struct catalog *c, uint64_t epoch, struct bytes content)
{
    if (content.n == 0) return;
    struct catalog_access *access = mem_alloc(sizeof *access + content.n);
    access->references = 1;
    access->epoch = epoch;
    access->size = content.n;
    memcpy(access->content, content.p, content.n);
    catalog_clear_access(c);
    c->access = access;
}

void catalog_op_access(struct buf *out, uint64_t seen_epoch, struct bytes content)
{
    buf_put_u64(out, seen_epoch);
    buf_put_lp(out, content);
}

void catalog_put_access(const struct catalog *c, struct buf *out)
{
    catalog_op_access(out, catalog_access_epoch(c), catalog_access(c));
}

bool catalog_get_access(struct reader *r, struct catalog *c)
{
    uint64_t epoch = reader_u64(r);
    struct bytes content = reader_lp(r);
    if (r->failed || epoch == 0 || content.n == 0) return false;
    catalog_set_access(c, epoch, content);
    return true;
}

enum status change_run_access(struct change *c, struct reader *r)
{
    uint64_t seen_epoch = reader_u64(r);
    struct bytes content = reader_lp(r), stored = {0};
    if (!reader_done(r) || content.n > CATALOG_ACCESS_BYTES_MAX) return change_malformed(c);
    change_row_of_id(c, CATALOG_KIND_ACCESS, 0);
    enum status st = c->view->get(c->view->ctx, buf_view(&c->key), &stored);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    struct reader row = reader_of(stored);
    uint64_t epoch = st == ST_OK ? reader_u64(&row) : 0;
    if (content.n == 0 || seen_epoch != epoch) {
        result_int(c->out, -(int64_t)epoch);
        return ST_OK;
    }
    buf_clear(&c->value);
    catalog_op_access(&c->value, ++c->head.epoch, content);
    c->view->put(c->view->ctx, buf_view(&c->key), buf_view(&c->value));
    change_write_head(c);
    result_int(c->out, (int64_t)c->head.epoch);
    return ST_OK;
}
