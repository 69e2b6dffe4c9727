/* catalog_fuzz.c - arbitrary bytes as what a catalog is made of: a delta from another node or a file, or ops of partition 1.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The first byte chooses. A delta that is taken gives a catalog that can be written down and read again, as a delta and as
 * rows, and is the same. Ops, each with its length (u16), never crash, answer what result_check takes, and leave rows that are a
 * catalog. */
#include "base/mem.h"
#include "model/catalog/catalog.h"
#include "model/result.h"
#include "model/view/memory_view.h"
#include "table/place.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void load(void *ctx, struct bytes row, struct bytes value)
{
    enum status st = catalog_load_row(ctx, row, value);
    ASSERT(st == ST_OK);
}

static void fuzz_delta(struct bytes delta)
{
    struct catalog *c = catalog_new();
    if (catalog_merge(c, delta) == ST_OK && c->epoch != 0) {
        struct catalog *by_delta = catalog_new(), *by_rows = catalog_new();
        struct buf once = {0}, again = {0}, rows = {0};
        catalog_encode(c, 0, &once);
        enum status st = catalog_merge(by_delta, buf_view(&once));
        ASSERT(st == ST_OK);
        catalog_encode(by_delta, 0, &again);
        ASSERT(bytes_equal(buf_view(&once), buf_view(&again)));
        catalog_rows(c, load, by_rows);
        catalog_encode(by_rows, 0, &rows);
        ASSERT(bytes_equal(buf_view(&once), buf_view(&rows)));
        buf_deinit(&once);
        buf_deinit(&again);
        buf_deinit(&rows);
        catalog_unref(by_delta);
        catalog_unref(by_rows);
    }
    catalog_unref(c);
}

static void fuzz_ops(struct bytes ops)
{
    struct reader r = reader_of(ops);
    struct memory_view *m = mem_zalloc(sizeof *m);
    struct catalog *c = catalog_new();
    struct buf out = {0};
    hlc_t ts = hlc_from_ms(1000000);
    memory_view_init(m, TABLE_CATALOG, 0, SLOTS);
    for (int count = 0; count < 64 && reader_left(&r) != 0; count++) {
        size_t n = reader_u16(&r);
        struct op op;
        if (!op_decode(reader_bytes(&r, MIN(n, reader_left(&r))), &op)) continue;
        op.opcode = (uint16_t)(OPCODE_CATALOG | (op.opcode & 0xff));
        op.flags &= OP_READ | OP_HAS_ID | OP_SINCE;
        buf_clear(&out);
        enum status st = memory_view_run(m, &op, ts++, &out);
        ASSERT(st == ST_OK || st == ST_VERSION);
        ASSERT(st != ST_OK || result_check(buf_view(&out)));
    }
    for (const struct row_node *n = row_tree_first(&m->rows); n != NULL; n = row_tree_next(n))
        load(c, n->key, n->value);
    catalog_unref(c);
    memory_view_deinit(m);
    mem_free(m);
    buf_deinit(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) return 0;
    if (data[0] % 2 == 0) fuzz_delta(bytes_of(data + 1, size - 1));
    else fuzz_ops(bytes_of(data + 1, size - 1));
    return 0;
}
