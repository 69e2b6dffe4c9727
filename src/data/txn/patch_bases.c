/* patch_bases.c - the large values that a transaction has lately locked, so that it can write a patch in place of a new value.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/patch_bases.h"

#include "base/arena.h"
#include "base/bytes_map.h"
#include "base/mem.h"
#include "base/patch.h"
#include "data/memory_pressure.h"

#define VALUE_BYTES_MIN           2048u      /* a shorter value costs less to log than to keep and compare */
#define HALF_BYTES_MIN            (1u << 20) /* the simulator's transactions may have almost no memory */
#define HALF_BYTES_UNDER_PRESSURE (128u << 10)

struct base {
    uint64_t version;
    struct bytes value;
};

struct half {
    struct arena memory;
    struct bytes_map by_key; /* keys of the write set → struct base */
};

struct patch_bases {
    struct half newer, older;
    struct buf patch;
};

static void half_deinit(struct half *h)
{
    bytes_map_deinit(&h->by_key);
    arena_deinit(&h->memory);
}

void patch_bases_forget(struct txn *t)
{
    struct patch_bases *bases = t->locks.patch_bases;
    if (bases == NULL) return;
    t->locks.patch_bases = NULL;
    half_deinit(&bases->newer);
    half_deinit(&bases->older);
    buf_deinit(&bases->patch);
    mem_free(bases);
}

static struct bytes keep(struct half *h, struct bytes b) { return bytes_of(arena_copy(&h->memory, b.p, b.n), b.n); }

/* While the node's memory is short, this also forgets what was kept under the higher bound. */
static size_t half_bytes_max(struct txn *t)
{
    struct patch_bases *bases = t->locks.patch_bases;
    if (!data_memory_is_short(t->data)) return MAX(t->data->shard->options.txn_memory_bytes / 2, HALF_BYTES_MIN);
    if (bases != NULL && bases->newer.memory.bytes + bases->older.memory.bytes > HALF_BYTES_MIN) patch_bases_forget(t);
    return HALF_BYTES_UNDER_PRESSURE;
}

void patch_bases_add(struct txn *t, const struct table_ref *table, struct bytes key, const struct txn_value *locked)
{
    if (locked->value.n < VALUE_BYTES_MIN || !table->internal) return;
    size_t half_bytes = half_bytes_max(t);
    if (locked->value.n > 2 * half_bytes) return;
    if (t->locks.patch_bases == NULL) {
        t->locks.patch_bases = mem_zalloc(sizeof *t->locks.patch_bases);
        t->locks.patch_bases->newer.by_key.seed = t->owner;
    }
    struct half *newer = &t->locks.patch_bases->newer;
    struct bytes name = txn_key(t, table, key);
    struct base *base = bytes_map_get(&newer->by_key, name);
    if (base != NULL && base->version == locked->version) return;
    if (newer->memory.bytes + locked->value.n > half_bytes) {
        half_deinit(&t->locks.patch_bases->older);
        t->locks.patch_bases->older = *newer;
        *newer = (struct half){.by_key.seed = t->owner};
        base = NULL;
    }
    if (base == NULL) {
        base = arena_alloc(&newer->memory, sizeof *base);
        bytes_map_add(&newer->by_key, keep(newer, name), base);
    }
    *base = (struct base){locked->version, keep(newer, locked->value)};
}

void patch_bases_attach(struct txn *t, const struct table_ref *table, struct bytes key, struct key_write *write)
{
    struct patch_bases *bases = t->locks.patch_bases;
    if (bases == NULL || write->kind != ITEM_PUT || write->value.n < VALUE_BYTES_MIN) return;
    struct bytes name = txn_key(t, table, key);
    const struct base *base = bytes_map_get(&bases->newer.by_key, name);
    if (base == NULL) base = bytes_map_get(&bases->older.by_key, name);
    buf_clear(&bases->patch);
    if (base == NULL || !patch_make(base->value, write->value, write->value.n / 2, &bases->patch)) return;
    write->number = base->version;
    write->patch = buf_view(&bases->patch);
}
