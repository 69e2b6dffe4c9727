/* node_hot.c - /hot.json: the keys and partitions that this node is asked for most.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A node tells what it served itself, wherever the requests came in: whoever wants to know of the cluster adds up what all nodes
 * say (cli/cluster/hot.c). */
#include <stdio.h>
#include <stdlib.h>

#include "base/hex.h"
#include "base/mem.h"
#include "data/access/key_privacy.h"
#include "node/admin/node_pages.h"

/* A key with both of its rates: sketches know reads and writes apart, and each store has its own. */
struct busy_key {
    const struct hot_key *key;
    struct load_counts rates;
};

static int by_hash(const void *a, const void *b)
{
    uint64_t x = ((const struct busy_key *)a)->key->hash, y = ((const struct busy_key *)b)->key->hash;
    return x < y ? -1 : x > y;
}

static int by_load(const void *a, const void *b)
{
    uint64_t x = load_total(&((const struct busy_key *)a)->rates), y = load_total(&((const struct busy_key *)b)->rates);
    return x != y ? (x > y ? -1 : 1) : by_hash(a, b);
}

/* All keys that are named, each once, the one with the greatest load first. The caller frees. */
static struct busy_key *busy_keys(const struct node_report *r, size_t *out_count)
{
    size_t n = 0, kept = 0;
    for (uint16_t i = 0; i < r->shard_count; i++) n += r->shards[i].hot_count[0] + r->shards[i].hot_count[1];
    struct busy_key *keys = mem_alloc((n + 1) * sizeof *keys);
    n = 0;
    for (uint16_t i = 0; i < r->shard_count; i++) {
        for (int writes = 0; writes < 2; writes++) {
            for (size_t k = 0; k < r->shards[i].hot_count[writes]; k++) {
                const struct hot_rate *p = &r->shards[i].hot[writes][k];
                if (p->per_s == 0) continue;
                keys[n++] = (struct busy_key){&p->key,
                                              {.reads = writes ? 0 : p->per_s, .writes = writes ? p->per_s : 0}};
            }
        }
    }
    qsort(keys, n, sizeof *keys, by_hash);
    for (size_t i = 0; i < n; i++) {
        if (kept != 0 && keys[kept - 1].key->hash == keys[i].key->hash) {
            keys[kept - 1].rates.reads += keys[i].rates.reads;
            keys[kept - 1].rates.writes += keys[i].rates.writes;
        } else {
            keys[kept++] = keys[i];
        }
    }
    qsort(keys, kept, sizeof *keys, by_load);
    *out_count = kept;
    return keys;
}

static struct load_counts rates_of(const struct node_report *r)
{
    struct load_counts sum = {0};
    for (uint16_t i = 0; i < r->shard_count; i++) {
        const struct load_counts *p = &r->shards[i].rates;
        sum.reads += p->reads;
        sum.writes += p->writes;
        sum.write_bytes += p->write_bytes;
        sum.busy_ns += p->busy_ns;
    }
    return sum;
}

static uint32_t permille_of(const struct load_counts *part, const struct load_counts *all)
{
    uint64_t total = MAX(load_total(all), 1);
    return (uint32_t)MIN(load_total(part) * 1000 / total, 1000); /* sampled by counted: it may come out above */
}

uint32_t hottest_permille(const struct node_report *r)
{
    size_t n;
    struct load_counts all = rates_of(r);
    struct busy_key *keys = busy_keys(r, &n);
    uint32_t permille = n != 0 ? permille_of(&keys[0].rates, &all) : 0;
    mem_free(keys);
    return permille;
}

bool hides_keys_of(const struct shard *s, const struct node_report *r, uint32_t rows)
{
    return !r->shows_values &&
           access_keys_hold_values(s->catalog != NULL ? catalog_table_of_rows(s->catalog, rows) : NULL);
}

void put_point(struct json *j, const char *slot, const char *unit, const struct point *p)
{
    char text[POINT_TEXT_MAX];
    point_show(p, text);
    if (p->slot < SLOT_ORDERED) json_put_u64(j, slot, p->slot);
    else json_put_text(j, unit, p->slot == SLOT_ORDERED ? text : "");
}

void put_boundary(struct json *j, const char *unit, const struct point *p, bool hidden)
{
    if (hidden && p->slot == SLOT_ORDERED && p->n != 0) json_put_text(j, unit, ACCESS_HIDDEN_KEY);
    else put_point(j, "slot", unit, p);
}

void put_interval(struct json *j, const struct point *lo, const struct point *hi, bool hidden)
{
    if (lo->slot < SLOT_ORDERED) {
        json_put_u64(j, "slot_first", lo->slot);
        json_put_u64(j, "slot_last", hi->slot - 1u);
    } else {
        put_boundary(j, "from", lo, hidden);
        put_boundary(j, "to", hi, hidden);
    }
}

/* As redis-cli writes strings, without the quotes: what is no printable ASCII can't harm a terminal, and the text can be pasted
 * back. */
static void put_key_text(struct json *j, const struct hot_key *k)
{
    struct buf text = {0};
    for (size_t i = 0; i < MIN(k->key_n, HOT_KEY_KEPT); i++) {
        uint8_t ch = k->key[i];
        if (ch == '"' || ch == '\\') buf_printf(&text, "\\%c", ch);
        else if (ch < 0x20 || ch >= 0x7f) buf_printf(&text, "\\x%02x", ch);
        else buf_put_u8(&text, ch);
    }
    json_put_bytes(j, "key", buf_view(&text));
    buf_deinit(&text);
}

static void put_rates(struct json *j, const struct load_counts *c)
{
    json_put_u64(j, "reads_per_s", c->reads);
    json_put_u64(j, "writes_per_s", c->writes);
    json_put_u64(j, "load_per_s", load_total(c));
}

static void put_key(struct json *j, struct shard *s, const struct node_report *r, const struct busy_key *k,
                    const struct load_counts *all)
{
    bool hidden = hides_keys_of(s, r, k->key->table);
    char hash[17];
    uint64_t id = 0, unused;
    if (s->catalog != NULL) catalog_route(s->catalog, k->key->table, &k->key->at, &id, &unused);
    snprintf(hash, sizeof hash, "%016llx",
             (unsigned long long)(hidden ? access_disguise_hash(s->access, k->key->hash) : k->key->hash));
    if (hidden) json_put_text(j, "key", ACCESS_HIDDEN_KEY);
    else put_key_text(j, k->key);
    if (!hidden && s->catalog != NULL && access_keys_hold_values(catalog_table_of_rows(s->catalog, k->key->table))) {
        char hex[2 * HOT_KEY_KEPT + 1]; /* for cairn.describe_key */
        hex_format(bytes_of(k->key->key, MIN(k->key->key_n, HOT_KEY_KEPT)), hex);
        json_put_text(j, "stored_key", hex);
    }
    json_put_u64(j, "key_bytes", k->key->key_n);
    json_put_text(j, "hash", hash);
    json_put_u64(j, "table", table_id(s, k->key->table));
    if (k->key->at.slot < SLOT_ORDERED) json_put_u64(j, "slot", k->key->at.slot);
    json_put_u64(j, "partition", id);
    put_rates(j, &k->rates);
    json_put_u64(j, "permille", permille_of(&k->rates, all));
}

void put_load(struct json *j, struct shard *s, const struct node_report *r)
{
    size_t n;
    struct load_counts all = rates_of(r);
    struct busy_key *keys = busy_keys(r, &n);
    json_begin_object(j, "load");
    put_rates(j, &all);
    if (n != 0) {
        json_begin_object(j, "hottest_key");
        put_key(j, s, r, &keys[0], &all);
        json_end_object(j);
    } else {
        json_put_null(j, "hottest_key");
    }
    json_end_object(j);
    mem_free(keys);
}

static void put_partition(struct json *j, const struct shard *s, const struct node_report *r,
                          const struct report_load *p)
{
    static const char *const kinds[] = {[LOAD_CUT_UNKNOWN] = "unknown",
                                        [LOAD_CUT_AT] = "at",
                                        [LOAD_CUT_ONE_SLOT] = "one slot",
                                        [LOAD_CUT_MOVING] = "moving"};
    const struct load_cut *cut = &p->load.cut;
    json_begin_object(j, NULL);
    json_put_u64(j, "partition", p->partition_id);
    json_put_u64(j, "table", table_id(s, p->table));
    put_interval(j, &p->lo, &p->hi, hides_keys_of(s, r, p->table));
    json_put_bool(j, "leads", p->leads);
    put_rates(j, &p->load.rates);
    json_put_u64(j, "write_bytes_per_s", p->load.rates.write_bytes);
    json_put_u64(j, "busy_permille", p->load.rates.busy_ns / NS_PER_MS);
    json_begin_object(j, "cut");
    json_put_text(j, "kind", kinds[cut->kind]);
    if (cut->kind != LOAD_CUT_UNKNOWN) json_put_u64(j, "heaviest_permille", cut->heaviest_permille);
    if (cut->kind == LOAD_CUT_AT) {
        put_boundary(j, "at", &cut->at, hides_keys_of(s, r, p->table));
        json_put_u64(j, "lower_permille", cut->lower_permille);
    }
    json_end_object(j);
    json_begin_array(j, "slots");
    for (size_t i = 0; i < p->load.heaviest_count; i++) {
        json_begin_object(j, NULL);
        json_put_u64(j, "slot", p->load.heaviest[i].slot);
        json_put_u64(j, "permille", p->load.heaviest[i].permille);
        json_end_object(j);
    }
    json_end_array(j);
    json_end_object(j);
}

void page_hot(struct shard *s, const struct node_report *r, struct buf *out)
{
    size_t n;
    struct json j = {out, false};
    struct load_counts all = rates_of(r);
    struct busy_key *keys = busy_keys(r, &n);
    json_begin_object(&j, NULL);
    json_put_u64(&j, "node", s->node_id);
    put_rates(&j, &all);
    json_begin_array(&j, "keys");
    for (size_t i = 0; i < MIN(n, HOT_KEYS); i++) {
        json_begin_object(&j, NULL);
        put_key(&j, s, r, &keys[i], &all);
        json_end_object(&j);
    }
    json_end_array(&j);
    json_begin_array(&j, "partitions");
    for (uint16_t i = 0; i < r->shard_count; i++)
        for (size_t k = 0; k < r->shards[i].load_count; k++) put_partition(&j, s, r, &r->shards[i].loads[k]);
    json_end_array(&j);
    json_end_object(&j);
    buf_put_u8(out, '\n');
    mem_free(keys);
}
