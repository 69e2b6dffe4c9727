/* catalog_op.c - applies the ops of the catalog: dispatch, and reading and writing its rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_op_internal.h"
#include "model/op_list.h"
#include "model/op_table.h"
#include "model/op_version.h"
#include "model/result.h"

bool change_read_text(struct reader *r, char *out, size_t max)
{
    struct bytes b = reader_lp(r);
    if (r->failed || b.n == 0 || b.n >= max || memchr(b.p, 0, b.n) != NULL) return false;
    memcpy(out, b.p, b.n);
    out[b.n] = 0;
    return true;
}

void change_row_of_id(struct change *c, enum catalog_kind kind, uint64_t id)
{
    buf_clear(&c->id);
    buf_clear(&c->key);
    buf_put_be64(&c->id, id);
    catalog_row(&c->key, kind, buf_view(&c->id));
}

static void put_row(struct change *c) { c->view->put(c->view->ctx, buf_view(&c->key), buf_view(&c->value)); }

void change_write_head(struct change *c)
{
    change_row_of_id(c, CATALOG_KIND_HEAD, 0);
    buf_clear(&c->value);
    catalog_put_head(&c->head, &c->value);
    put_row(c);
}

void change_write_node(struct change *c, const struct catalog_node *n)
{
    change_row_of_id(c, CATALOG_KIND_NODE, n->id);
    buf_clear(&c->value);
    catalog_put_node(n, &c->value);
    put_row(c);
}

void change_write_table(struct change *c, const struct catalog_table *t)
{
    change_row_of_id(c, CATALOG_KIND_TABLE, t->id);
    buf_clear(&c->value);
    catalog_put_table(t, &c->value);
    put_row(c);
}

void change_write_tenant(struct change *c, const struct catalog_tenant *t)
{
    buf_clear(&c->key);
    buf_clear(&c->value);
    catalog_tenant_row(&c->key, t->table, &t->lo);
    catalog_put_tenant(t, &c->value);
    put_row(c);
}

void change_write_partition(struct change *c, const struct catalog_partition *p)
{
    change_row_of_id(c, CATALOG_KIND_PARTITION, p->id);
    buf_clear(&c->value);
    catalog_put_partition(p, &c->value);
    put_row(c);
}

/* ST_NOT_FOUND leaves the head empty: before CATALOG_INIT. */
static enum status read_head(struct change *c)
{
    struct bytes value;
    change_row_of_id(c, CATALOG_KIND_HEAD, 0);
    enum status st = c->view->get(c->view->ctx, buf_view(&c->key), &value);
    if (st != ST_OK) return st;
    struct reader r = reader_of(value);
    return catalog_get_head(&r, &c->head) ? ST_OK : ST_CORRUPT;
}

enum status change_read_node(struct change *c, uint64_t id, struct catalog_node *out)
{
    struct bytes value;
    change_row_of_id(c, CATALOG_KIND_NODE, id);
    enum status st = c->view->get(c->view->ctx, buf_view(&c->key), &value);
    if (st != ST_OK) return st;
    struct reader r = reader_of(value);
    return catalog_get_node(&r, out) ? ST_OK : ST_CORRUPT;
}

struct reading {
    struct catalog *catalog;
    enum status status;
};

static bool read_map(void *ctx, struct bytes row, struct bytes value)
{
    struct reading *r = ctx;
    r->status = catalog_load_row(r->catalog, row, value);
    return r->status == ST_OK;
}

/* Takes lo and hi. */
static enum status read_rows(struct change *c, struct buf *lo, struct buf *hi, struct catalog *into)
{
    struct reading reading = {.catalog = into, .status = ST_OK};
    enum status st = c->view->scan(c->view->ctx, buf_view(lo), buf_view(hi), false, read_map, &reading);
    buf_deinit(lo);
    buf_deinit(hi);
    return st == ST_OK ? reading.status : st;
}

enum status change_read_kinds(struct change *c, enum catalog_kind first, enum catalog_kind last, struct catalog *into)
{
    struct buf lo = {0}, hi = {0};
    catalog_row(&lo, first, BYTES_LIT(""));
    catalog_row(&hi, last + 1, BYTES_LIT(""));
    return read_rows(c, &lo, &hi, into);
}

enum status change_read_settings(struct change *c, const char *prefix, struct catalog *into)
{
    struct buf lo = {0}, hi = {0};
    catalog_row(&lo, CATALOG_KIND_SETTING, bytes_str(prefix));
    catalog_row(&hi, CATALOG_KIND_SETTING, bytes_str(prefix));
    buf_put_u8(&hi, 0xff);
    return read_rows(c, &lo, &hi, into);
}

static enum status read_from_tables(struct change *c, uint8_t last_kind, struct catalog **out)
{
    struct catalog *maps = catalog_new();
    enum status st = change_read_kinds(c, CATALOG_KIND_TABLE, last_kind, maps);
    if (st == ST_OK) *out = maps;
    else catalog_unref(maps);
    return st;
}

enum status change_read_tables(struct change *c, struct catalog **out)
{
    return read_from_tables(c, CATALOG_KIND_TABLE, out);
}

enum status change_read_maps(struct change *c, struct catalog **out)
{
    return read_from_tables(c, CATALOG_KIND_PARTITION, out);
}

enum status change_read_maps_and_tenants(struct change *c, struct catalog **out)
{
    enum status st = change_read_maps(c, out);
    if (st != ST_OK) return st;
    st = change_read_kinds(c, CATALOG_KIND_TENANT, CATALOG_KIND_TENANT, *out);
    if (st == ST_OK) st = change_read_homes(c, *out);
    if (st != ST_OK) catalog_unref(*out);
    return st;
}

enum status change_malformed(struct change *c)
{
    result_error(c->out, "ERR malformed catalog op");
    return ST_OK;
}

void change_write_setting(struct change *c, const struct catalog_setting *s)
{
    buf_clear(&c->key);
    buf_clear(&c->value);
    catalog_row(&c->key, CATALOG_KIND_SETTING, bytes_str(s->name));
    catalog_put_setting(s, &c->value);
    put_row(c);
}

static enum status run_setting(struct change *c, struct reader *r)
{
    struct catalog_setting s;
    if (!catalog_get_setting(r, &s) || !reader_done(r)) return change_malformed(c);
    s.epoch = ++c->head.epoch;
    change_write_setting(c, &s);
    change_write_head(c);
    result_int(c->out, (int64_t)c->head.epoch);
    return ST_OK;
}

static enum status run_join(struct change *c, struct reader *r) { return change_run_join(c, r, false); }
static enum status run_rejoin(struct change *c, struct reader *r) { return change_run_join(c, r, true); }

static enum status run_table_create(struct change *c, struct reader *r)
{
    return change_run_table_create(c, r, (struct bytes){0});
}

static enum status run_homed_create(struct change *c, struct reader *r)
{
    return change_run_table_create(c, r, reader_lp(r));
}

static enum status run_read(struct change *c, struct reader *r)
{
    bool wants_version = bytes_equal(reader_bytes(r, reader_left(r)), CATALOG_READ_VERSION_BODY);
    if (wants_version) result_array(c->out, 1);
    result_int(c->out, wants_version ? c->head.cluster_version : (int64_t)c->head.tables_epoch);
    return ST_OK;
}

#define HANDLER(opcode, run, ...) [(opcode)-OPCODE_CATALOG] = (run),
static enum status (*const handlers[])(struct change *c, struct reader *r) = {CATALOG_OPS(HANDLER)};

static enum status run(const struct op *op, struct op_view *view, struct buf *out)
{
    struct change c = {.view = view, .out = out, .out_before = out->n};
    struct reader r = reader_of(op->body);
    uint8_t effect = op_row(op->opcode)->effect;
    if (effect != EFFECT_READS && view->put == NULL) return change_malformed(&c); /* a change that says it is a read */
    enum status st = read_head(&c);
    if (st == ST_NOT_FOUND) st = ST_OK;
    if (st == ST_OK && !op_has(op->opcode, OP_BEFORE_INIT) && c.head.epoch == 0) {
        result_error(out, "UNAVAILABLE not executed: the cluster is not initialised yet");
    } else if (st == ST_OK) {
        st = effect != EFFECT_UNKNOWN ? handlers[op->opcode - OPCODE_CATALOG](&c, &r) : ST_VERSION;
    }
    buf_deinit(&c.key);
    buf_deinit(&c.id);
    buf_deinit(&c.value);
    return st;
}

const struct op_model catalog_model = {.name = "catalog", .run = run};
