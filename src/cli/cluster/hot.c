/* hot.c - cairn hot: which keys and partitions take the load, and what can be done.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every node tells what it served itself (/hot.json), so rates are added up: nothing is counted twice. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buf_array.h"
#include "base/json.h"
#include "base/mem.h"
#include "cli/cluster/key_names.h"
#include "cli/cluster/status.h"
#include "cli/escape.h"
#include "replica/load/hot.h"

#define HOT_PATH     "/hot.json"
#define ASK_NS       (10 * NS_PER_S)
#define SHOWN        10 /* lines of each table */
#define KEY_WIDTH    48
#define WATCH_S      2
#define ADVICE_MAX   4
#define ADVICE_BYTES 1400

static struct {
    const char *address;
    bool json, watch;
} options;
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"json", CLI_FLAG, &options.json, NULL, "prints it as JSON, with more keys and partitions", 0, 0},
    {"watch", CLI_FLAG, &options.watch, NULL, "repeats every two seconds until Ctrl-C", 0, 0},
};
void hot_help(void) { cli_options_help(option_table, ARRAY_COUNT(option_table)); }

/* ---- putting together ---- */

/* A key or a partition, of all nodes that served it: after a change of leaders that may be two for some seconds. */
struct busy {
    uint64_t id;        /* the key's hash, or the partition's id */
    const json_t *told; /* by the node that served most of it */
    uint64_t node, reads, writes, load;
};

struct view {
    uint64_t reads, writes, load, partitions; /* partitions: how many there are, the quiet ones too */
    struct busy *keys, *parts;
    size_t key_count, part_count;
    uint64_t keys_load, parts_load; /* what the shares of keys and of partitions are of */
    char advice[ADVICE_MAX][ADVICE_BYTES];
    size_t advice_count;
};

static int by_load(const void *a, const void *b)
{
    const struct busy *x = a, *y = b;
    return x->load != y->load ? (x->load > y->load ? -1 : 1) : 0;
}

static int by_id(const void *a, const void *b)
{
    const struct busy *x = a, *y = b;
    return x->id != y->id ? (x->id < y->id ? -1 : 1) : by_load(a, b);
}

static struct busy *gather(const struct cluster *c, const char *array, size_t *out_count)
{
    size_t n = 0, kept = 0, k;
    json_t *o;
    for (size_t i = 0; i < c->count; i++) n += json_array_size(json_object_get(c->nodes[i].status, array));
    struct busy *all = mem_zalloc((n + 1) * sizeof *all);
    n = 0;
    for (size_t i = 0; i < c->count; i++) {
        json_array_foreach(json_object_get(c->nodes[i].status, array), k, o)
        {
            const char *hash = text(o, "hash");
            all[n++] = (struct busy){.id = hash[0] != 0 ? strtoull(hash, NULL, 16) : num(o, "partition"),
                                     .told = o,
                                     .node = c->nodes[i].id,
                                     .reads = num(o, "reads_per_s"),
                                     .writes = num(o, "writes_per_s"),
                                     .load = num(o, "load_per_s")};
        }
    }
    qsort(all, n, sizeof *all, by_id); /* of the same, the greatest first: it tells the rest */
    for (size_t i = 0; i < n; i++) {
        if (kept != 0 && all[kept - 1].id == all[i].id) {
            all[kept - 1].reads += all[i].reads;
            all[kept - 1].writes += all[i].writes;
            all[kept - 1].load += all[i].load;
        } else {
            all[kept++] = all[i];
        }
    }
    qsort(all, kept, sizeof *all, by_load);
    *out_count = kept;
    return all;
}

/* Keys are sampled, and one request may name several: their loads can add up to more than the total. Shares must not. */
static uint64_t whole_of(const struct busy *all, size_t count, uint64_t total)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < count; i++) sum += all[i].load;
    return MAX(sum, total);
}

/* In thousandths; both are sampled or fade, so it may come out above. */
static uint64_t permille(uint64_t part, uint64_t of) { return of != 0 ? MIN(part * 1000 / of, 1000) : 0; }

static uint64_t node_load(const struct cluster *c, uint64_t node_id)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->nodes[i].id == node_id) return num(c->nodes[i].status, "load_per_s");
    return 0;
}

static const struct busy *part_of(const struct view *v, uint64_t partition)
{
    for (size_t i = 0; i < v->part_count; i++)
        if (num(v->parts[i].told, "partition") == partition) return &v->parts[i];
    return NULL;
}

/* ---- what can be done ---- */

const char *hot_key_text(const json_t *key, size_t max, char *out)
{
    const char *s = text(key, "key");
    size_t n = 0;
    while (s[n] != 0) {
        size_t step = s[n] != '\\' ? 1 : s[n + 1] == 'x' ? 4 : 2; /* what was escaped is not cut in two */
        if (n + step > max) break;
        n += step;
    }
    bool whole = s[n] == 0 && num(key, "key_bytes") <= n;
    if (whole) snprintf(out, max + 40, "\"%s\"", s);
    else snprintf(out, max + 40, "\"%.*s\"… (%" PRIu64 " bytes)", (int)n, s, num(key, "key_bytes"));
    return out;
}

enum { KEY_NAME_BYTES = 300 };

/* As SQL has explained it, or else its bytes. */
static const char *key_name(const json_t *key, char out[KEY_NAME_BYTES])
{
    const char *values = text(key, "values");
    if (text(key, "object")[0] == 0) return hot_key_text(key, KEY_WIDTH, out);
    int length = snprintf(out, KEY_NAME_BYTES, "%s%s%s", values, values[0] != 0 ? " in " : "", text(key, "object"));
    size_t end = KEY_NAME_BYTES - sizeof "…";
    if (length < KEY_NAME_BYTES) return out;
    while ((out[end] & 0xc0) == 0x80) end--;
    memcpy(out + end, "…", sizeof "…");
    return out;
}

static bool is_of_project(const struct cluster *c) { return json_object_get(c->seen, "project") != NULL; }

static char *advise(struct view *v) { return v->advice_count < ADVICE_MAX ? v->advice[v->advice_count++] : NULL; }

static const json_t *table_of(const struct cluster *c, const json_t *told)
{
    return find(json_object_get(c->seen, "tables"), "id", num(told, "table"));
}

unsigned hot_key_copies(const struct cluster *c, const json_t *key)
{
    const json_t *t = table_of(c, key);
    const json_t *p = find(json_object_get(c->seen, "partitions"), "id", num(key, "partition"));
    size_t copies = json_array_size(json_object_get(p, "replicas"));
    bool read = num(key, "reads_per_s") * 2 >= num(key, "load_per_s");
    return read && copies > 1 && strcmp(text(t, "consistency"), "strong") == 0 ? (unsigned)copies : 0;
}

/* As one argument for a shell, of n bytes that the node has written with \\xNN for what is no printable ASCII. Clients choose the keys. */
static void put_argument(struct buf *out, const char *key, size_t n)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789%+,-./:=@_";
    bool bare = strspn(key, plain) == n;
    buf_printf(out, "%s%s", strncmp(key, "--", 2) == 0 ? "-- " : "", bare ? "" : "$'");
    for (size_t i = 0; i < n; i++) buf_printf(out, key[i] == '\'' ? "\\%c" : "%c", key[i]);
    if (!bare) buf_put_u8(out, '\'');
}

bool hot_key_is_spread(const struct cluster *c, const json_t *key) { return has_parts(table_of(c, key)); }

bool hot_key_salt(const struct cluster *c, const json_t *key, struct buf *out)
{
    const json_t *t = table_of(c, key);
    const char *name = text(key, "key"), *replication = text(t, "replication");
    if (is_of_project(c) || text(t, "name")[0] == '_' || num(key, "reads_per_s") * 2 >= num(key, "load_per_s") ||
        strcmp(replication, "multi") == 0 || strcmp(replication, "primary:async") == 0 ||
        json_is_string(json_object_get(t, "replicas")))
        return false;
    buf_printf(out, "cairn table salt %s ", text(t, "name"));
    if (num(key, "key_bytes") > HOT_KEY_KEPT || strstr(name, "\\x00") != NULL) buf_printf(out, "KEY");
    else put_argument(out, name, strlen(name));
    return true;
}

static void advise_key(struct view *v, const struct cluster *c, const struct busy *key)
{
    char name[KEY_NAME_BYTES];
    if (hot_key_is_spread(c, key->told)) return;
    uint64_t load = node_load(c, key->node), share = permille(key->load, load);
    if (load < BUSY_LOAD || share <= HOT_KEY_PERCENT * 10) return;
    char *out = advise(v);
    if (out == NULL) return;
    key_name(key->told, name);
    bool reads = key->reads * 2 >= key->load;
    unsigned copies = hot_key_copies(c, key->told);
    char spread[120] = "";
    if (copies != 0)
        snprintf(spread, sizeof spread, "spread them over its %u replicas (AT bounded:1s GET …, through all nodes), ",
                 copies);
    int n = snprintf(out, ADVICE_BYTES,
                     "The key %s takes %" PRIu64 " %% of what node %" PRIu64
                     " is asked for%s. A key lies in one partition, so no split helps. ",
                     name, share / 10, key->node, is_of_project(c) ? " by this project" : "");
    struct buf salt = {0};
    if (reads)
        snprintf(
            out + n, ADVICE_BYTES - (size_t)n,
            "Most of it is reads: %slet clients keep the value for a moment, or write it under several names and read "
            "any of them.",
            spread);
    else if (hot_key_salt(c, key->told, &salt))
        snprintf(out + n, ADVICE_BYTES - (size_t)n,
                 "Most of it is writes: batch changes in the clients, or, if it is a counter, a set or a stream, "
                 "spread it over parts: %.*s",
                 (int)salt.n, (const char *)salt.p);
    else
        snprintf(out + n, ADVICE_BYTES - (size_t)n,
                 "Most of it is writes: batch changes in the clients, or spread them over several keys.");
    buf_deinit(&salt);
}

/* Does one key make the partition what it is? Then that was said, and the partition is not to blame. */
static bool one_key(const struct view *v, const struct busy *part)
{
    for (size_t i = 0; i < v->key_count; i++)
        if (num(v->keys[i].told, "partition") == num(part->told, "partition"))
            return v->keys[i].load * 2 >= part->load; /* the first is its hottest */
    return false;
}

/* What the partition's table has against a split; NULL: nothing. */
static const char *why_whole(const struct cluster *c, const struct busy *part)
{
    const json_t *t = table_of(c, part->told);
    if (t == NULL || strcmp(text(t, "partitioning"), "single") != 0) return NULL;
    return "Its table has all keys in one partition, so no split helps: put keys that need not be changed together "
           "into a table that is partitioned by hash.";
}

/* The command that splits there. The node writes a key in double quotes, with \xNN for what is no printable ASCII. */
static void put_split(struct buf *out, const struct cluster *c, const json_t *part)
{
    const json_t *cut = json_object_get(part, "cut");
    const char *at = text(cut, "at");
    size_t n = strlen(at);
    buf_printf(out, "%scairn partition split ", is_of_project(c) ? "ask the cluster's administrator for " : "");
    if (n >= 2 &&
        (at[0] != '"' || is_of_project(c))) { /* the user may not see this key, or the table has another name outside */
        buf_printf(out, "%" PRIu64, num(part, "partition"));
        return;
    }
    if (n < 2) {
        buf_printf(out, "%" PRIu64 " --at %" PRIu64, num(part, "partition"), num(cut, "slot"));
        return;
    }
    if (strstr(at, "\\x00") != NULL) { /* no argument can hold that byte */
        buf_printf(out, "%" PRIu64 " (in the middle of its keys; the best boundary is %s)", num(part, "partition"), at);
        return;
    }
    buf_printf(out, "%s ", text(table_of(c, part), "name"));
    put_argument(out, at + 1, n - 2);
}

/* Why no split helps. */
static void put_indivisible(struct buf *out, const struct cluster *c, const json_t *part)
{
    const json_t *slot = json_array_get(json_object_get(part, "slots"), 0);
    if (json_object_get(part, "from") != NULL)
        buf_printf(
            out,
            "Keys that its table keeps together have %" PRIu64
            " %% of that, so a split does not help. Let them begin differently where they need not be changed together.",
            num(json_object_get(part, "cut"), "heaviest_permille") / 10);
    else if (has_parts(table_of(c, part)))
        buf_printf(out,
                   "One place has %" PRIu64 " %% of that, so a split does not help: make a table with more places.",
                   num(slot, "permille") / 10);
    else
        buf_printf(
            out,
            "Slot %" PRIu64 " has %" PRIu64
            " %% of that, so a split does not help: its keys have the same {tag}. Give them different ones where "
            "they need not be changed together.",
            num(slot, "slot"), num(slot, "permille") / 10);
}

static void advise_partition(struct view *v, const struct cluster *c, const struct busy *part)
{
    const json_t *cut = json_object_get(part->told, "cut");
    const char *kind = text(cut, "kind");
    uint64_t id = num(part->told, "partition"), lower = num(cut, "lower_permille");
    bool stands_out = part->load * v->partitions >= 3 * v->load || (c->count > 1 && part->load * 2 >= v->load);
    if (json_object_get(table_of(c, part->told), "parts-of") != NULL) return; /* of a salted key: as even as can be */
    if (!stands_out || node_load(c, part->node) < BUSY_LOAD || strcmp(kind, "unknown") == 0 || one_key(v, part)) return;
    char *out = advise(v);
    if (out == NULL) return;
    struct buf advice = {0};
    buf_printf(&advice, "Partition %" PRIu64 " takes %" PRIu64 " %% of the load, on node %" PRIu64 ". ", id,
               permille(part->load, v->load) / 10, part->node);
    bool at = strcmp(kind, "at") == 0;
    const char *whole = why_whole(c, part);
    if (whole != NULL) {
        buf_printf(&advice, "%s", whole);
    } else if (at) {
        buf_printf(&advice, "A split helps, its halves would get %" PRIu64 " and %" PRIu64 " %% of that: ", lower / 10,
                   100 - lower / 10);
        put_split(&advice, c, part->told);
    } else if (strcmp(kind, "moving") == 0) {
        buf_printf(
            &advice,
            "The load moves along its keys, as when they rise, so a split does not help. A hashed table spreads such keys.");
    } else {
        put_indivisible(&advice, c, part->told);
    }
    snprintf(out, ADVICE_BYTES, "%.*s", (int)advice.n, (const char *)advice.p);
    buf_deinit(&advice);
}

static void view_init(struct view *v, const struct cluster *c)
{
    *v = (struct view){.partitions = json_array_size(json_object_get(c->seen, "partitions"))};
    for (size_t i = 0; i < c->count; i++) {
        v->reads += num(c->nodes[i].status, "reads_per_s");
        v->writes += num(c->nodes[i].status, "writes_per_s");
        v->load += num(c->nodes[i].status, "load_per_s");
    }
    v->keys = gather(c, "keys", &v->key_count);
    v->parts = gather(c, "partitions", &v->part_count);
    v->keys_load = whole_of(v->keys, v->key_count, v->load);
    v->parts_load = whole_of(v->parts, v->part_count, v->load);
    for (size_t i = 0; i < MIN(v->key_count, 2); i++) advise_key(v, c, &v->keys[i]);
    for (size_t i = 0; i < MIN(v->part_count, 3); i++) advise_partition(v, c, &v->parts[i]);
}

static void view_deinit(struct view *v)
{
    mem_free(v->keys);
    mem_free(v->parts);
}

/* ---- printing ---- */

static const char *table_name(const struct cluster *c, uint64_t id)
{
    return id == 0 ? "meta" : text(find(json_object_get(c->seen, "tables"), "id", id), "name");
}

static void print_share(uint64_t part, uint64_t of)
{
    uint64_t share = permille(part, of);
    printf("  %3" PRIu64 ".%" PRIu64 " %%", share / 10, share % 10);
}

static void print_keys(const struct view *v, const struct cluster *c)
{
    char reads[32], writes[32], slot[24], name[KEY_NAME_BYTES];
    for (size_t i = 0; i < MIN(v->key_count, SHOWN); i++) {
        const struct busy *k = &v->keys[i];
        if (permille(k->load, v->load) == 0) break; /* one of many */
        if (i == 0)
            printf("\n  %7s %11s %11s  %-10s %5s  %9s  %6s  %s\n", "load", "reads/s", "writes/s", "table", "slot",
                   "partition", "leader", "key");
        const struct busy *part = part_of(v, num(k->told, "partition"));
        snprintf(slot, sizeof slot, "%" PRIu64, num(k->told, "slot"));
        print_share(k->load, v->keys_load);
        const json_t *t = table_of(c, k->told);
        if (json_object_get(t, "parts-of") != NULL) { /* it has no one slot, partition or leader */
            printf(" %11s %11s  %-10.10s %5s  %9s  %6s  %s (salted)\n", cli_thousands(k->reads, reads),
                   cli_thousands(k->writes, writes), text(t, "name"), "-", "-", "-",
                   hot_key_text(k->told, KEY_WIDTH, name));
            continue;
        }
        printf(" %11s %11s  %-10.10s %5s  %9" PRIu64 "  %6" PRIu64 "  %s\n", cli_thousands(k->reads, reads),
               cli_thousands(k->writes, writes), table_name(c, num(k->told, "table")),
               json_object_get(k->told, "slot") != NULL ? slot : "-", num(k->told, "partition"),
               part != NULL ? part->node : k->node, key_name(k->told, name));
    }
}

static void print_partitions(const struct view *v, const struct cluster *c)
{
    char reads[32], writes[32], bytes[32], slots[INTERVAL_TEXT_MAX];
    int width = 11;
    for (size_t i = 0; i < MIN(v->part_count, SHOWN); i++) width = MAX(width, interval_text(v->parts[i].told, slots));
    printf("\n  %7s %11s %11s  %-10s %*s  %9s  %6s  %11s  %6s\n", "load", "reads/s", "writes/s", "table", width,
           "slots", "partition", "leader", "written/s", "busy");
    for (size_t i = 0; i < MIN(v->part_count, SHOWN); i++) {
        const struct busy *p = &v->parts[i];
        uint64_t busy = MIN(num(p->told, "busy_permille"), 1000);
        int blanks = width - interval_text(p->told, slots);
        print_share(p->load, v->parts_load);
        printf(" %11s %11s  %-10.10s %*s%s  %9" PRIu64 "  %6" PRIu64 "  %11s  %2" PRIu64 ".%" PRIu64 " %%\n",
               cli_thousands(p->reads, reads), cli_thousands(p->writes, writes), table_name(c, num(p->told, "table")),
               blanks, "", slots, num(p->told, "partition"), p->node,
               cli_bytes(num(p->told, "write_bytes_per_s"), bytes), busy / 10, busy % 10);
    }
    if (v->part_count > SHOWN) printf("   (%zu more)\n", v->part_count - SHOWN);
}

static void print_view(const struct view *v, const struct cluster *c)
{
    char reads[32], writes[32];
    if (is_of_project(c)) printf("Project %s: ", text(c->seen, "project"));
    else printf("Cluster %.8s: ", text(c->seen, "cluster"));
    printf("%s reads and %s writes a second, over about the last ten seconds\n", cli_thousands(v->reads, reads),
           cli_thousands(v->writes, writes));
    for (size_t i = 0; i < c->count; i++)
        if (c->nodes[i].why_not[0] != 0)
            printf("Node %" PRIu64 " %s, what it serves is missing here: %s\n", c->nodes[i].id,
                   why_missing(&c->nodes[i]), c->nodes[i].why_not);
    print_keys(v, c);
    if (v->part_count != 0) print_partitions(v, c);
    printf("\n");
    for (size_t i = 0; i < v->advice_count; i++) printf("%s\n", v->advice[i]);
    if (v->advice_count != 0) return;
    printf("%s\n", v->load < BUSY_LOAD ? "There is little load: nothing has to be done."
                                       : "No key and no partition stands out: nothing has to be done.");
}

static void put_busy(struct json *j, const struct busy *b, uint64_t whole)
{
    static const char *const same_names[] = {"partition", "table", "slot", "slot_first", "slot_last", "key_bytes"};
    static const char *const same_texts[] = {"key", "object", "values", "from", "to"};
    json_begin_object(j, NULL);
    for (size_t i = 0; i < ARRAY_COUNT(same_texts); i++)
        if (json_object_get(b->told, same_texts[i]) != NULL)
            json_put_text(j, same_texts[i], text(b->told, same_texts[i]));
    for (size_t i = 0; i < ARRAY_COUNT(same_names); i++)
        if (json_object_get(b->told, same_names[i]) != NULL)
            json_put_u64(j, same_names[i], num(b->told, same_names[i]));
    json_put_u64(j, "node", b->node);
    json_put_u64(j, "reads_per_s", b->reads);
    json_put_u64(j, "writes_per_s", b->writes);
    json_put_u64(j, "load_per_s", b->load);
    json_put_u64(j, "permille", permille(b->load, whole));
    const json_t *cut = json_object_get(b->told, "cut");
    if (cut != NULL) json_put_text(j, "cut", text(cut, "kind"));
    if (json_object_get(cut, "slot") != NULL) json_put_u64(j, "cut_slot", num(cut, "slot"));
    if (json_object_get(cut, "at") != NULL) json_put_text(j, "cut_at", text(cut, "at"));
    if (json_object_get(cut, "lower_permille") != NULL)
        json_put_u64(j, "cut_lower_permille", num(cut, "lower_permille"));
    json_end_object(j);
}

static void print_json(const struct view *v, const struct cluster *c)
{
    struct buf out = {0};
    struct json j = {&out, false};
    json_begin_object(&j, NULL);
    const char *scope = is_of_project(c) ? "project" : "cluster";
    json_put_text(&j, scope, text(c->seen, scope));
    json_put_u64(&j, "reads_per_s", v->reads);
    json_put_u64(&j, "writes_per_s", v->writes);
    json_put_u64(&j, "load_per_s", v->load);
    json_begin_array(&j, "silent_nodes");
    for (size_t i = 0; i < c->count; i++)
        if (c->nodes[i].why_not[0] != 0) json_put_u64(&j, NULL, c->nodes[i].id);
    json_end_array(&j);
    json_begin_array(&j, "keys");
    for (size_t i = 0; i < v->key_count; i++) put_busy(&j, &v->keys[i], v->keys_load);
    json_end_array(&j);
    json_begin_array(&j, "partitions");
    for (size_t i = 0; i < v->part_count; i++) put_busy(&j, &v->parts[i], v->parts_load);
    json_end_array(&j);
    json_begin_array(&j, "advice");
    for (size_t i = 0; i < v->advice_count; i++) json_put_text(&j, NULL, v->advice[i]);
    json_end_array(&j);
    json_end_object(&j);
    printf("%.*s\n", (int)out.n, (const char *)out.p);
    buf_deinit(&out);
}

void hot_print(const struct cluster *c, bool json)
{
    struct view v;
    view_init(&v, c);
    if (json) print_json(&v, c);
    else print_view(&v, c);
    view_deinit(&v);
}

/* ---- asking ---- */

/* NULL after an error, which is printed unless `out_why_not` takes it. */
static json_t *get_page(const char *path, char *out_why_not, size_t size)
{
    struct buf body = {0};
    struct error err = {0};
    int status = cli_http(options.address, "GET", path, (struct bytes){0}, ASK_NS, &body, &err);
    json_t *page = cli_page(buf_view(&body));
    if (status != 200 || page == NULL) {
        if (out_why_not == NULL) cli_refusal(options.address, status, buf_view(&body), &err);
        else
            snprintf(out_why_not, size, "%.190s",
                     status == 0    ? err.text
                     : page != NULL ? text(page, "error")
                                    : "the answer is no JSON");
        json_decref(page);
        page = NULL;
    }
    buf_deinit(&body);
    return page;
}

/* An application may reach only a load balancer, so the node that is asked first fetches the others' pages. Takes `project`. */
static int ask_in_project(json_t *project, struct cluster *c)
{
    const json_t *nodes = json_object_get(project, "nodes");
    json_t *own = get_page("/api/project/hot", NULL, 0);
    if (own == NULL) {
        json_decref(project);
        return EXIT_FAILED;
    }
    *c = (struct cluster){.seen = project, .nodes = mem_zalloc((json_array_size(nodes) + 1) * sizeof *c->nodes)};
    for (; c->count < json_array_size(nodes); c->count++) {
        const json_t *node = json_array_get(nodes, c->count);
        struct asked *a = &c->nodes[c->count];
        char path[80];
        *a = (struct asked){c, num(node, "id")};
        snprintf(path, sizeof path, "/api/console/nodes/%" PRIu64 "/api/project/hot", a->id);
        if (a->id == num(own, "node")) a->status = json_incref(own);
        else if (strcmp(text(node, "state"), "down") == 0) snprintf(a->why_not, sizeof a->why_not, "it is down");
        else a->status = get_page(path, a->why_not, sizeof a->why_not);
    }
    json_decref(own);
    return EXIT_OK;
}

static int ask_nodes(struct cluster *c)
{
    char ignored[8]; /* load_cluster meets the same fault, and reports it */
    json_t *project = get_page("/api/project", ignored, sizeof ignored);
    if (json_object_get(project, "project") != NULL) return ask_in_project(project, c);
    json_decref(project);
    int code = load_cluster(options.address, c);
    if (code == EXIT_OK) ask_all(c, HOT_PATH);
    return code;
}

static void name_keys(const struct cluster *c)
{
    struct buf keys = {};
    size_t k;
    json_t *key;
    for (size_t i = 0; i < c->count; i++) {
        json_array_foreach(json_object_get(c->nodes[i].status, "keys"), k, key)
        {
            struct key_to_name wanted = {table_name(c, num(key, "table")), text(key, "stored_key"), key};
            buf_put(&keys, &wanted, sizeof wanted);
        }
    }
    key_names_add(options.address, BUF_ITEMS(keys, struct key_to_name), BUF_COUNT(keys, struct key_to_name));
    buf_deinit(&keys);
}

int hot_main(int argc, char **argv)
{
    options.address = DEFAULT_ADDRESS;
    options.json = options.watch = false;
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 0)) return EXIT_USAGE;
    for (bool first = true;; first = false) {
        struct cluster c = {0};
        int code = ask_nodes(&c);
        if (code != EXIT_OK) return code;
        name_keys(&c);
        if (!options.json && isatty(STDOUT_FILENO) && options.watch) printf("\033[H\033[2J");
        else if (!options.json && !first) printf("\n");
        hot_print(&c, options.json);
        code = options.watch ? EXIT_OK : report_refusals(&c);
        free_cluster(&c);
        if (!options.watch) return code;
        if (fflush(stdout) != 0) return EXIT_FAILED; /* who read it is gone */
        sleep(WATCH_S);
    }
}
