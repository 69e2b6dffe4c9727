/* resp_dealt.c - keys with parts in all partitions: what is one op in one place, and commands that are asked of all parts.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/spread/resp_dealt.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "model/result.h"
#include "wire/resp/command_build.h"

/* ---- adding ---- */

static bool one_of(struct bytes word, const char *const *words)
{
    while (*words != NULL && !bytes_equal(word, bytes_str(*words))) words++;
    return *words != NULL;
}

/* Is the word among argv[from …], before the id of an XADD? */
static bool has_option(const struct bytes *argv, size_t argc, size_t from, const char *word)
{
    for (size_t i = from; i < argc && !bytes_equal(argv[i], BYTES_LIT("*")); i++)
        if (command_word(argv[i], word)) return true;
    return false;
}

/* Is it this XADD's turn to trim the whole stream? It is drawn: a count would have to be kept for each stream, over all doors. */
static bool trims(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (!has_option(argv, argc, 2, "maxlen")) return false;
    c->trim_due = c->trim_due || env_random_u64(c->door->env) % ((uint64_t)DEALT_TRIM_ADDS * c->by.argument) == 0;
    return c->trim_due;
}

/* The additions of a pipeline stay in one place for as long as they can travel as one op, as they would on a whole key. */
static struct point place_of_addition(struct resp_conn *c, struct bytes key)
{
    struct addition_run *run = &c->additions;
    if (resp_conn_quiet(c) || run->table != c->table || run->left == 0)
        *run = (struct addition_run){.table = c->table, .slot = dealt_next(c, key).slot, .left = GROUP_MAX};
    run->left--;
    return point_of_slot(run->slot);
}

bool resp_dealt_one(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                    struct point *out)
{
    if (!command->parts.one || command->parts.of != c->by.kind) return false;
    if (c->by.kind == SALTED_SETS) {
        if (argc != 3) return false;
        *out = MUTATION("member_in_turn") ? dealt_next(c, argv[1])
                                          : point_of_slot(dealt_slot(c->by, dealt_member(c->by, argv[2])));
        return true;
    }
    if (c->by.kind == DEALT && (trims(c, argv, argc) || has_option(argv, argc, 2, "nomkstream"))) return false;
    *out = c->by.kind == DEALT ? dealt_next(c, argv[1]) : place_of_addition(c, argv[1]);
    return true;
}

void resp_dealt_added(struct resp_conn *c, struct reader result)
{
    struct result v;
    struct kv_id id;
    if (result_next(&result, &v) && v.tag == 'b' && command_stream_id(v.bytes, &id) && kv_id_compare(id, c->added) > 0)
        c->added = id;
}

void dealt_ask(struct request *r, struct partitioner by, uint32_t place, uint16_t opcode, uint8_t flags)
{
    r->kind = flags & OP_READ ? REQUEST_READ : REQUEST_WRITE;
    r->at = point_of_slot(dealt_slot(by, place));
    r->opcode = opcode;
    r->op_flags = flags | OP_PLACED;
}

/* ---- is there a part anywhere? ---- */

bool dealt_look_part(struct dealt_look *l, struct partitioner by, struct bytes key, struct request *r)
{
    if (l->found || l->next == by.argument) return false;
    kv_build_keys(&r->body, &key, 1);
    dealt_ask(r, by, l->next++, KV_EXISTS, OP_READ);
    return true;
}

void dealt_look_result(struct dealt_look *l, struct bytes encoded)
{
    struct reader r = reader_of(encoded);
    struct result v;
    if (result_next(&r, &v) && v.tag == 'i' && v.number != 0) l->found = true;
}

/* ---- in the order of ids ---- */

bool dealt_take(struct reader *r, struct kv_id *out_id, struct bytes *out_whole)
{
    const uint8_t *begin = r->p;
    struct reader at = *r;
    struct result v;
    if (!result_next(&at, &v) || (v.tag == 'a' && !result_next(&at, &v)) || v.tag != 'b') return false;
    if (!command_stream_id(v.bytes, out_id) || !result_skip(r)) return false;
    *out_whole = bytes_of(begin, (size_t)(r->p - begin));
    return true;
}

void dealt_add(struct dealt_list *l, struct kv_id id, struct bytes encoded)
{
    if (l->count == l->cap) {
        l->cap = MAX(2 * l->cap, 64);
        l->items = mem_realloc(l->items, l->cap * sizeof *l->items);
    }
    l->items[l->count++] = (struct dealt_item){id, l->bytes.n, encoded.n};
    buf_put_bytes(&l->bytes, encoded);
}

bool dealt_add_all(struct dealt_list *l, struct reader *r, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++) {
        struct kv_id id;
        struct bytes whole;
        if (!dealt_take(r, &id, &whole)) return false;
        dealt_add(l, id, whole);
    }
    return true;
}

static int compare_items(const void *a, const void *b)
{
    return kv_id_compare(((const struct dealt_item *)a)->id, ((const struct dealt_item *)b)->id);
}

void dealt_sort(struct dealt_list *l)
{
    if (l->count > 1) qsort(l->items, l->count, sizeof *l->items, compare_items);
}

void dealt_put(const struct dealt_list *l, size_t most, struct buf *out)
{
    size_t n = MIN(most, l->count);
    result_array(out, n);
    for (size_t i = 0; i < n; i++) buf_put(out, l->bytes.p + l->items[i].at, l->items[i].n);
}

void dealt_list_deinit(struct dealt_list *l)
{
    buf_deinit(&l->bytes);
    mem_free(l->items);
    *l = (struct dealt_list){0};
}

static void put_id(struct buf *out, struct kv_id id)
{
    char text[48];
    size_t n = u64_to_text(id.ms, text);
    text[n++] = '-';
    n += u64_to_text(id.seq, text + n);
    result_bulk(out, bytes_of(text, n));
}

/* ---- commands that all parts of a stream are asked ---- */

struct spread {
    struct resp_job job;
    const struct command *command;
    const struct command_parts *rule;
    enum parts_merge merge;
    struct partitioner by;
    struct buf bytes;          /* a copy of the arguments */
    struct bytes *argv, *part; /* into it; and those of one part */
    size_t argc, keys, first;  /* keys: from argv[first] on, each asked for alone */
    size_t ids_end;            /* argv[rule->ids … ids_end) are ids, or members: */
    struct bytes *ids;         /* those that are of a place, in the order of places … */
    uint32_t *ends;            /* … of each place up to here */
    bool whole;                /* only the first place is asked, for all that the client has said */
    bool looking;              /* XGROUP CREATE without MKSTREAM: nothing is written until a part is found */
    struct dealt_look look;
    uint32_t next;   /* a unit is a place and a key: key × places + place. The next one to be asked */
    uint32_t *units; /* of each part, by its number */
    size_t units_cap;
    uint32_t *more; /* COMMAND_IN_PARTS: units that have to go on */
    size_t more_count;
    size_t good;      /* places that did not answer an error */
    struct buf error; /* of those that did, the last; of those that have a part, if any has */
    int64_t sum, lowest, *highest;
    __int128 total;     /* COUNTER */
    bool there;         /* … some part is */
    struct kv_id claim; /* XAUTOCLAIM: where to go on */
    struct buf results; /* lp */
};

/* Whose is an id, or a member? UINT32_MAX: it is none. */
static uint32_t place_named(struct partitioner by, struct bytes argument)
{
    struct kv_id id;
    if (by.kind == SALTED_SETS) return dealt_member(by, argument);
    return command_stream_id(argument, &id) ? kv_id_place(by, id) : UINT32_MAX;
}

static size_t find_ids_end(struct partitioner by, const struct command_parts *rule, const struct bytes *argv,
                           size_t argc)
{
    size_t end = rule->ids;
    if (end != 0 && by.kind == SALTED_SETS) return argc; /* any word is a member */
    while (end != 0 && end < argc && place_named(by, argv[end]) != UINT32_MAX) end++;
    return end;
}

/* Each is looked at once here, however many places there are. Within a place they stay in their order. */
static void sort_ids(struct spread *s)
{
    size_t first = s->rule->ids, n = s->ids_end - first;
    uint32_t places = s->by.argument, *of = mem_alloc((n + 1) * sizeof *of), sum = 0;
    s->ids = mem_alloc((n + 1) * sizeof *s->ids);
    s->ends = mem_zalloc(places * sizeof *s->ends);
    for (size_t i = 0; i < n; i++) {
        of[i] = place_named(s->by, s->argv[first + i]);
        if (of[i] < places) s->ends[of[i]]++;
    }
    for (uint32_t i = 0; i < places; i++) { /* for now, where those of the place begin */
        uint32_t count = s->ends[i];
        s->ends[i] = sum;
        sum += count;
    }
    for (size_t i = 0; i < n; i++)
        if (of[i] < places) s->ids[s->ends[of[i]]++] = s->argv[first + i];
    mem_free(of);
}

/* The arguments for that place: the ids that are of it, and all that is no id. 0: none. */
static size_t choose_ids(struct spread *s, uint32_t place)
{
    size_t begin = place != 0 ? s->ends[place - 1] : 0, ids = s->ends[place] - begin, first = s->rule->ids;
    if (ids == 0) return 0;
    memcpy(s->part, s->argv, first * sizeof *s->part);
    memcpy(s->part + first, s->ids + begin, ids * sizeof *s->part);
    memcpy(s->part + first + ids, s->argv + s->ids_end, (s->argc - s->ids_end) * sizeof *s->part);
    return first + ids + s->argc - s->ids_end;
}

static size_t choose_arguments(struct spread *s, uint32_t place, size_t key)
{
    if (s->rule->ids != 0 && !s->whole) return choose_ids(s, place);
    memcpy(s->part, s->argv, s->argc * sizeof *s->part);
    if (s->keys > 1) {
        s->part[1] = s->argv[s->first + key];
        return 2;
    }
    if (strcmp(s->command->name, "xgroup|create") == 0) { /* a part that no entry came to yet is made, too */
        s->part[s->argc] = BYTES_LIT("MKSTREAM");
        return s->argc + 1;
    }
    return s->argc;
}

static void build_part(struct spread *s, uint32_t place, size_t argc, struct request *r)
{
    struct resp_conn *c = s->job.cmd->conn;
    struct buf error = {0};
    struct command_op op = resp_conn_op(c, &r->body, &error);
    enum status st = s->command->build(s->part, argc, &op);
    ASSERT(st == ST_OK); /* the whole command was built before */
    buf_deinit(&error);
    dealt_ask(r, s->by, place, op.opcode, op.flags);
    if (r->kind == REQUEST_WRITE) resp_conn_wrote(c, &r->at);
}

static bool spread_part(struct resp_job *j, struct request *r)
{
    struct spread *s = (struct spread *)j;
    uint32_t places = s->by.argument, all = s->whole ? 1 : places * (uint32_t)s->keys, unit;
    size_t argc = 0;
    if (s->looking) {
        if (dealt_look_part(&s->look, s->by, s->argv[s->first], r)) return true;
        if (j->running != 0) return false;
        s->looking = false;
        if (!s->look.found) {
            buf_put_bytes(&s->error, BYTES_LIT(KV_GROUP_NEEDS_KEY));
            return false;
        }
    }
    if (s->more_count != 0) {
        unit = s->more[--s->more_count];
        argc = choose_arguments(s, unit % places, unit / places);
    } else {
        while (s->next < all && (argc = choose_arguments(s, s->next % places, s->next / places)) == 0) s->next++;
        if (s->next >= all) return false;
        unit = s->next++;
    }
    build_part(s, unit % places, argc, r);
    if (j->next >= s->units_cap) {
        s->units_cap = MAX(2 * j->next, 64);
        s->units = mem_realloc(s->units, s->units_cap * sizeof *s->units);
    }
    s->units[j->next] = unit;
    return true;
}

static void take_number(struct spread *s, uint32_t unit, struct reader *r, struct result *v)
{
    bool more = s->more != NULL && v->tag == 'a' && v->count == 1 && result_next(r, v);
    int64_t *highest = &s->highest[unit / s->by.argument];
    s->sum += v->number;
    s->lowest = MIN(s->lowest, v->number);
    *highest = MAX(*highest, v->number);
    if (more) s->more[s->more_count++] = unit;
}

static bool is_word(struct bytes b, const char *word) { return bytes_equal(b, bytes_str(word)); }

/* "No such key" is true of the stream only if all places say it. */
static void take_error(struct spread *s, struct bytes text)
{
    if (s->error.n != 0 && (is_word(text, KV_GROUP_NEEDS_KEY) || is_word(text, "ERR no such key"))) return;
    buf_clear(&s->error);
    buf_put_bytes(&s->error, text);
}

static bool spread_missed(struct resp_job *j, size_t number)
{
    const struct spread *s = (struct spread *)j;
    return s->looking && s->look.found;
}

static void spread_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct spread *s = (struct spread *)j;
    struct result v = {0};
    struct reader r = reader_of(encoded);
    if (s->looking) {
        dealt_look_result(&s->look, encoded);
        return;
    }
    result_next(&r, &v);
    if (v.tag == 'e') {
        take_error(s, v.bytes);
        return;
    }
    s->good++;
    if (s->merge == PARTS_SUM || s->merge == PARTS_HIGHEST || s->merge == PARTS_LOWEST) {
        take_number(s, s->units[number], &r, &v);
    } else if (s->merge == PARTS_COUNTER) {
        int64_t part = 0;
        bool is = v.tag == 'b' && bytes_to_i64(v.bytes, &part);
        s->there = s->there || is;
        s->total += part;
    } else if (s->merge != PARTS_OK) {
        if (s->merge == PARTS_BY_MEMBER) buf_put_u32(&s->results, s->units[number]);
        buf_put_lp(&s->results, encoded);
    }
    if (s->results.n <= j->door->config.reply_max) return;
    buf_printf(&j->error, "ERR the reply would be larger than %zu bytes: ask for less", j->door->config.reply_max);
    j->stop = true;
}

/* ---- putting answers together ---- */

static void merge_type(struct spread *s, struct buf *out)
{
    struct reader all = reader_of(buf_view(&s->results));
    struct result v, type = {.bytes = BYTES_LIT("none")};
    while (reader_left(&all) != 0) {
        struct reader r = reader_of(reader_lp(&all));
        if (result_next(&r, &v) && !is_word(v.bytes, "none")) type = v;
    }
    result_simple(out, type.bytes);
}

static bool merge_by_id(struct spread *s, struct buf *out)
{
    struct dealt_list list = {0};
    struct reader all = reader_of(buf_view(&s->results));
    struct result v;
    int64_t most = INT64_MAX; /* XPENDING … first last count */
    if (strcmp(s->command->name, "xpending") == 0)
        bytes_to_i64(s->argv[command_word(s->argv[3], "idle") ? 7 : 5], &most);
    bool good = true;
    while (good && reader_left(&all) != 0) {
        struct reader r = reader_of(reader_lp(&all));
        good = result_next(&r, &v) && v.tag == 'a' && dealt_add_all(&list, &r, v.count);
    }
    dealt_sort(&list);
    if (good) dealt_put(&list, (size_t)MAX(most, 0), out);
    dealt_list_deinit(&list);
    return good;
}

/* Consumers with so many pending entries. */
struct owner {
    struct bytes name;
    uint64_t pending;
};

static int compare_owners(const void *a, const void *b)
{
    return bytes_compare(((const struct owner *)a)->name, ((const struct owner *)b)->name);
}

static void put_owners(struct owner *owners, size_t n, struct buf *out)
{
    size_t kept = 0;
    if (n > 1) qsort(owners, n, sizeof *owners, compare_owners);
    for (size_t i = 0; i < n; i++) {
        if (kept != 0 && bytes_equal(owners[kept - 1].name, owners[i].name))
            owners[kept - 1].pending += owners[i].pending;
        else owners[kept++] = owners[i];
    }
    result_array(out, kept);
    for (size_t i = 0; i < kept; i++) {
        char text[24];
        result_array(out, 2);
        result_bulk(out, owners[i].name);
        result_bulk(out, bytes_of(text, u64_to_text(owners[i].pending, text)));
    }
}

/* Each part answers [number, lowest id, highest id, [[consumer, number], …]]. */
static bool merge_pending(struct spread *s, struct buf *out)
{
    struct reader all = reader_of(buf_view(&s->results));
    struct result number, v, name;
    struct kv_id id, lowest = KV_ID_MAX, highest = {0};
    struct owner *owners = NULL;
    size_t n = 0;
    int64_t sum = 0;
    bool good = true;
    while (good && reader_left(&all) != 0) {
        struct reader r = reader_of(reader_lp(&all));
        good = result_next(&r, &v) && v.tag == 'a' && v.count == 4 && result_next(&r, &number);
        if (!good || number.number == 0) continue;
        sum += number.number;
        good = result_next(&r, &v) && command_stream_id(v.bytes, &id);
        if (good && kv_id_compare(id, lowest) < 0) lowest = id;
        good = good && result_next(&r, &v) && command_stream_id(v.bytes, &id);
        if (good && kv_id_compare(id, highest) > 0) highest = id;
        good = good && result_next(&r, &v) && v.tag == 'a' && v.count <= reader_left(&r);
        if (good) owners = mem_realloc(owners, (n + v.count + 1) * sizeof *owners);
        for (uint64_t i = 0, count = v.count; good && i < count; i++, n++) {
            good = result_next(&r, &v) && result_next(&r, &name) && result_next(&r, &v);
            owners[n] = (struct owner){.name = name.bytes};
            good = good && bytes_to_u64(v.bytes, &owners[n].pending);
        }
    }
    if (good) {
        result_array(out, 4);
        result_int(out, sum);
        if (sum == 0) {
            result_nil(out);
            result_nil(out);
            result_nil_array(out);
        } else {
            put_id(out, lowest);
            put_id(out, highest);
            put_owners(owners, n, out);
        }
    }
    mem_free(owners);
    return good;
}

/* ---- XINFO: maps of the same fields, of the parts of one stream, group or consumer ---- */

struct map_of {
    struct reader fields; /* behind the map's head */
    uint64_t count;
    struct bytes name; /* the value of "name"; none: of a stream */
};

/* The encoded value of a field; empty: it has none. */
static struct bytes field_of(const struct map_of *m, struct bytes field)
{
    struct reader r = m->fields;
    struct result v;
    for (uint64_t i = 0; i < m->count && result_next(&r, &v); i++) {
        const uint8_t *begin = r.p;
        if (!result_skip(&r)) break;
        if (bytes_equal(v.bytes, field)) return bytes_of(begin, (size_t)(r.p - begin));
    }
    return (struct bytes){0};
}

/* Is b to be taken instead of a, of a field that is not added up? */
static bool is_better(struct bytes field, struct bytes a, struct bytes b)
{
    static const char *const least[] = {"first-entry", "recorded-first-entry-id", "idle", NULL};
    struct reader x = reader_of(a), y = reader_of(b);
    struct kv_id i = {0}, k = {0};
    struct result v, w;
    struct bytes whole;
    bool want_least = one_of(field, least);
    if (result_next(&x, &v) && result_next(&y, &w) && v.tag == 'i' && w.tag == 'i')
        return want_least ? w.number < v.number : w.number > v.number;
    x = reader_of(a);
    y = reader_of(b);
    if (!dealt_take(&y, &k, &whole) || (k.ms == 0 && k.seq == 0)) return false; /* there is none */
    if (!dealt_take(&x, &i, &whole) || (i.ms == 0 && i.seq == 0)) return true;
    return want_least ? kv_id_compare(k, i) < 0 : kv_id_compare(k, i) > 0;
}

/* One field of the whole, from `n` maps. */
static void put_field(struct buf *out, struct bytes field, const struct map_of *const *maps, size_t n)
{
    static const char *const sums[] = {
        "length", "radix-tree-keys", "radix-tree-nodes", "entries-added", "pending", "entries-read", "lag", NULL};
    struct bytes value = field_of(maps[0], field);
    int64_t sum = 0;
    bool adds = one_of(field, sums);
    result_bulk(out, field);
    for (size_t i = 0; i < n; i++) {
        struct bytes other = field_of(maps[i], field);
        struct reader r = reader_of(other);
        struct result v;
        if (adds && (!result_next(&r, &v) || v.tag != 'i')) { /* one that is not known: nor is the sum */
            result_nil(out);
            return;
        }
        if (adds) sum += v.number;
        else if (is_better(field, value, other)) value = other;
    }
    if (adds) result_int(out, sum);
    else buf_put_bytes(out, value);
}

static int compare_maps(const void *a, const void *b)
{
    return compare_owners(&(struct owner){.name = (*(const struct map_of *const *)a)->name},
                          &(struct owner){.name = (*(const struct map_of *const *)b)->name});
}

static bool take_map(struct reader *r, struct map_of *out)
{
    struct reader at = *r;
    struct result v;
    if (!result_next(&at, &v) || v.tag != 'm' || !result_skip(r)) return false;
    *out = (struct map_of){.fields = at, .count = v.count};
    struct reader name = reader_of(field_of(out, BYTES_LIT("name")));
    if (result_next(&name, &v)) out->name = v.bytes;
    return true;
}

static bool merge_info(struct spread *s, struct buf *out)
{
    struct reader all = reader_of(buf_view(&s->results));
    struct map_of *maps = NULL;
    const struct map_of **order = NULL;
    size_t n = 0, wholes = 0;
    bool good = true, list = strcmp(s->command->name, "xinfo|stream") != 0;
    struct buf found = {0};
    while (good && reader_left(&all) != 0) {
        struct reader r = reader_of(reader_lp(&all));
        struct result v = {.count = 1};
        good = !list || (result_next(&r, &v) && v.tag == 'a' && v.count <= reader_left(&r));
        if (good) maps = mem_realloc(maps, (n + v.count + 1) * sizeof *maps);
        for (uint64_t i = 0; good && i < v.count; i++) good = take_map(&r, &maps[n++]);
    }
    order = mem_alloc((n + 1) * sizeof *order);
    for (size_t i = 0; i < n; i++) order[i] = &maps[i];
    if (n > 1) qsort(order, n, sizeof *order, compare_maps);
    for (size_t i = 0, end; good && i < n; i = end, wholes++) {
        for (end = i + 1; end < n && bytes_equal(order[i]->name, order[end]->name);) end++;
        struct reader r = order[i]->fields;
        struct result field;
        result_map(&found, order[i]->count);
        for (uint64_t k = 0; k < order[i]->count && result_next(&r, &field) && result_skip(&r); k++)
            put_field(&found, field.bytes, order + i, end - i);
    }
    if (good && list) result_array(out, wholes);
    if (good) buf_put_bytes(out, buf_view(&found));
    buf_deinit(&found);
    mem_free(order);
    mem_free(maps);
    return good;
}

/* ---- salted counters and sets ---- */

static void merge_counter(const struct spread *s, struct buf *out)
{
    char text[24];
    if (!s->there) result_nil(out);
    else if (s->total != (int64_t)s->total) result_error(out, "ERR the sum is out of range");
    else result_bulk(out, bytes_of(text, i64_to_text((int64_t)s->total, text)));
}

static bool merge_union(const struct spread *s, struct buf *out)
{
    struct reader all = reader_of(buf_view(&s->results));
    struct buf members = {0};
    struct result v;
    uint64_t count = 0;
    bool good = true;
    while (good && reader_left(&all) != 0) {
        struct reader r = reader_of(reader_lp(&all));
        good = result_next(&r, &v) && v.tag == 't';
        count += v.count;
        buf_put(&members, r.p, reader_left(&r));
    }
    result_set(out, count);
    buf_put_bytes(out, buf_view(&members));
    buf_deinit(&members);
    return good;
}

static bool merge_by_member(const struct spread *s, struct buf *out)
{
    struct reader *of = mem_zalloc(s->by.argument * sizeof *of), all = reader_of(buf_view(&s->results));
    struct result v;
    bool good = true;
    while (good && reader_left(&all) != 0) {
        uint32_t place = reader_u32(&all);
        of[place] = reader_of(reader_lp(&all));
        good = result_next(&of[place], &v) && v.tag == 'a';
    }
    result_array(out, s->argc - s->rule->ids);
    for (size_t i = s->rule->ids; i < s->argc && good; i++) {
        good = result_next(&of[dealt_member(s->by, s->argv[i])], &v) && v.tag == 'i';
        result_int(out, v.number);
    }
    mem_free(of);
    return good;
}

static void spread_reply(struct resp_job *j, struct buf *out, int proto)
{
    struct spread *s = (struct spread *)j;
    struct buf result = {0};
    bool good = true;
    if (s->good == 0 && s->error.n != 0) { /* what some parts lack (no entry came there yet) is no error */
        resp_put_error(out, buf_view(&s->error));
        return;
    }
    switch (s->merge) {
    case PARTS_SUM: result_int(&result, s->sum); break;
    case PARTS_HIGHEST:
        s->sum = 0;
        for (size_t i = 0; i < s->keys; i++) s->sum += s->highest[i];
        result_int(&result, s->sum);
        break;
    case PARTS_LOWEST: result_int(&result, s->lowest); break;
    case PARTS_OK: result_ok(&result); break;
    case PARTS_TYPE: merge_type(s, &result); break;
    case PARTS_PENDING: good = merge_pending(s, &result); break;
    case PARTS_INFO: good = merge_info(s, &result); break;
    case PARTS_COUNTER: merge_counter(s, &result); break;
    case PARTS_UNION: good = merge_union(s, &result); break;
    case PARTS_BY_MEMBER: good = merge_by_member(s, &result); break;
    default: good = merge_by_id(s, &result); break;
    }
    if (good) resp_put_result(out, proto, buf_view(&result));
    else resp_put_errorf(out, "ERR internal error: malformed result");
    buf_deinit(&result);
}

static void spread_free(struct resp_job *j)
{
    struct spread *s = (struct spread *)j;
    buf_deinit(&s->bytes);
    buf_deinit(&s->error);
    buf_deinit(&s->results);
    mem_free(s->argv);
    mem_free(s->part);
    mem_free(s->ids);
    mem_free(s->ends);
    mem_free(s->more);
    mem_free(s->units);
    mem_free(s->highest);
    mem_free(s);
}

/* ---- XAUTOCLAIM: one place after another, as its cursor says ---- */

static bool claim_part(struct resp_job *j, struct request *r)
{
    struct spread *s = (struct spread *)j;
    uint32_t place = kv_id_place(s->by, s->claim);
    struct buf from = {0};
    struct result v;
    if (j->running != 0 || s->results.n != 0) return false;
    memcpy(s->part, s->argv, s->argc * sizeof *s->part);
    put_id(&from, s->claim);
    struct reader text = reader_of(buf_view(&from));
    if (result_next(&text, &v)) s->part[5] = v.bytes;
    build_part(s, place, s->argc, r);
    buf_deinit(&from);
    return true;
}

/* [where to go on, entries, deleted ids]. A place that has nothing is passed over. */
static void claim_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct spread *s = (struct spread *)j;
    struct reader r = reader_of(encoded);
    struct result all, v, entries;
    struct kv_id next;
    uint32_t place = kv_id_place(s->by, s->claim);
    if (!result_next(&r, &all) || !result_next(&r, &v) || !command_stream_id(v.bytes, &next)) return;
    struct reader rest = r;
    bool last = next.ms == 0 && next.seq == 0;
    s->claim = last ? (struct kv_id){0, place + 1} : next;
    bool none = result_next(&r, &entries) && entries.count == 0 && result_next(&r, &v) && v.count == 0;
    if (none && last && place + 1 < s->by.argument) return;
    if (last && place + 1 == s->by.argument) s->claim = (struct kv_id){0};
    buf_put(&s->results, rest.p, reader_left(&rest));
}

static void claim_reply(struct resp_job *j, struct buf *out, int proto)
{
    struct spread *s = (struct spread *)j;
    struct buf result = {0};
    result_array(&result, 3);
    put_id(&result, s->claim);
    buf_put_bytes(&result, buf_view(&s->results));
    resp_put_result(out, proto, buf_view(&result));
    buf_deinit(&result);
}

/* ---- beginning ---- */

static const char *refusal(struct partitioner by, const struct command *command, const struct bytes *argv, size_t argc,
                           const struct command_parts *rule)
{
    if (command->parts.merge == PARTS_REFUSED_EXPIRY)
        return by.kind != DEALT ? "its keys have no time to live"
                                : "its streams have no time to live; MAXLEN, MINID and XTRIM keep them short, DEL "
                                  "deletes them";
    if (strcmp(command->name, "xsetid") == 0 && by.kind == DEALT) return "it makes the ids of its entries itself";
    if (rule == NULL)
        return by.kind == DEALT
                   ? "it has streams only, and each lies in all partitions. TABLE USE chooses another table"
               : by.kind == SALTED_COUNTERS
                   ? "it has counters only, for INCR, INCRBY, DECR, DECRBY, GET and DEL, and each lies in all "
                     "partitions. TABLE USE chooses another table"
                   : "it has sets only, and each lies in all partitions, so that several can't be taken together. "
                     "TABLE USE chooses another table";
    if (strcmp(command->name, "xinfo|stream") == 0 && argc > 3)
        return "XINFO STREAM is without FULL there; XINFO GROUPS, XINFO CONSUMERS and XPENDING tell the rest";
    for (size_t i = 5; rule->merge == PARTS_OK && i < argc; i++)
        if (command_word(argv[i], "entriesread"))
            return "what a group has read is counted by parts: leave ENTRIESREAD away";
    return NULL;
}

/* Is the command, with one key, for another type than these parts have? */
static bool wrong_type(const struct command *command, uint8_t kind)
{
    if (command->parts.merge == PARTS_REFUSED_ANY_TYPE) return false;
    if (command->group == GROUP_STRING || command->group == GROUP_BITMAP) return kind != SALTED_COUNTERS;
    if (command->group == GROUP_SET) return kind != SALTED_SETS;
    if (command->group == GROUP_STREAM) return kind != DEALT;
    return command->group == GROUP_HASH || command->group == GROUP_LOCK;
}

/* Of a salted key in an ordinary table: what the whole key would refuse, too, is no reason to unsalt it. */
static void refuse_for_key(struct resp_conn *c, const struct command *command)
{
    if (wrong_type(command, c->by.kind))
        resp_put_errorf(resp_conn_out(c), "WRONGTYPE Operation against a key holding the wrong kind of value");
    else
        resp_put_errorf(resp_conn_out(c),
                        "ERR not executed: the key is a salted %s, whose parts can't do that: TABLE UNSALT makes it "
                        "whole again",
                        salt_kind_name(c->by.kind));
}

/* UNORDERED is an option of this kind of table alone: it is taken out. */
static size_t take_unordered(const struct command *command, const struct bytes *argv, size_t argc, struct bytes *out)
{
    bool options = command->parts.merge == PARTS_READ || command->parts.merge == PARTS_GROUP;
    size_t from = command->flags & COMMAND_STREAM_KEYS ? 1 : 4, n = 0, names = 0;
    for (size_t i = 0; i < argc; i++) {
        if (names != 0) {
            names--; /* of a group and a consumer: they may be any word */
        } else if (options && i >= from) {
            if (command_word(argv[i], "unordered")) continue;
            if (command_word(argv[i], "group")) names = 2;
            if (command_word(argv[i], "streams")) options = false;
        }
        out[n++] = argv[i];
    }
    return n;
}

static struct spread *spread_new(struct resp_conn *c, const struct command *command, const struct command_parts *rule,
                                 const struct bytes *argv, size_t argc, size_t ids_end)
{
    struct spread *s = mem_zalloc(sizeof *s);
    size_t total = 0, last = 1, step;
    s->command = command;
    s->rule = rule;
    s->merge = rule->merge == PARTS_PENDING && argc > 3 ? PARTS_BY_ID : rule->merge;
    s->by = c->by;
    s->argc = argc;
    s->lowest = INT64_MAX;
    s->looking = strcmp(command->name, "xgroup|create") == 0 && !has_option(argv, argc, 5, "mkstream");
    for (size_t i = 0; i < argc; i++) total += argv[i].n;
    buf_reserve(&s->bytes, total + 1); /* no moves: the views stay good */
    s->argv = mem_alloc(argc * sizeof *s->argv);
    s->part = mem_alloc((argc + 1) * sizeof *s->part);
    for (size_t i = 0; i < argc; i++) {
        s->argv[i] = bytes_of(s->bytes.p + s->bytes.n, argv[i].n);
        buf_put_bytes(&s->bytes, argv[i]);
    }
    s->first = last = 1;
    resp_command_keys(command, argv, argc, &s->first, &last, &step);
    s->keys = last - s->first + 1;
    if (command->flags & COMMAND_IN_PARTS) s->more = mem_alloc(s->by.argument * s->keys * sizeof *s->more);
    s->highest = mem_alloc(s->keys * sizeof *s->highest);
    for (size_t i = 0; i < s->keys; i++) s->highest[i] = INT64_MIN;
    if (rule->ids != 0) {
        bool options = strcmp(command->name, "xclaim") == 0;
        s->ids_end = ids_end;
        sort_ids(s);
        bool any = s->ends[s->by.argument - 1] != 0;
        s->whole = !any || (ids_end < argc && !options); /* what is wrong with it, the op says */
    }
    return s;
}

/* All arguments but ids and members are for every place: so many, times places, at most. It bounds how many requests come of a
 * command (keys times places), and what they are made from, most of which happens in one turn of the loop. */
#define SPREAD_MAX (64u << 10)

void resp_dealt(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    const struct command_parts *rule = &command->parts;
    if (rule->merge < PARTS_SUM || (rule->of != 0 && rule->of != c->by.kind)) rule = NULL;
    const char *why = refusal(c->by, command, argv, argc, rule);
    if (why != NULL && c->salt.table != 0) {
        refuse_for_key(c, command);
        return;
    }
    if (why != NULL) {
        resp_put_errorf(resp_conn_out(c), "ERR not executed, for this is a %s table: %s",
                        c->by.kind == DEALT ? "round-robin" : "salted", why);
        return;
    }
    struct bytes *args = mem_alloc(argc * sizeof *args);
    size_t n = take_unordered(command, argv, argc, args);
    struct buf body = {0}, error = {0};
    struct command_op op = resp_conn_op(c, &body, &error);
    enum status st = command->build(args, n, &op); /* errors are found before anything is executed */
    struct kv_id claim = {0};
    struct kv_trim trim = {0};
    struct reader built = reader_of(buf_view(&body));
    if (st == ST_OK && op.opcode == KV_XTRIM) {
        reader_lp(&built);
        kv_take_trim(&built, &trim);
    }
    bool claims = rule->merge == PARTS_CLAIM;
    size_t ids_end = find_ids_end(c->by, rule, args, n), most = SPREAD_MAX / c->by.argument;
    if (st != ST_OK) {
        resp_put_error(resp_conn_out(c), buf_view(&error));
    } else if (rule->merge == PARTS_ADD) {
        resp_dealt_add(c, command, args, n);
    } else if (kv_trims_by_length(&trim)) {
        resp_dealt_trim(c, command, args[1], &trim);
    } else if (n - (ids_end - rule->ids) > most) {
        resp_put_errorf(
            resp_conn_out(c),
            "ERR not executed: each key of this table lies in %u places, so a command can have %zu words at "
            "most, ids and members not counted: name fewer keys at a time",
            c->by.argument, most);
    } else if (claims && !is_word(args[5], "-") && !command_stream_id(args[5], &claim)) {
        resp_put_errorf(resp_conn_out(c),
                        "ERR XAUTOCLAIM on a round-robin table starts at 0, or where its last answer says");
    } else if (rule->merge == PARTS_READ) {
        resp_dealt_read(c, command, args, n, n != argc);
    } else if (rule->merge == PARTS_GROUP) {
        resp_dealt_group(c, command, args, n, n != argc);
    } else if (rule->merge == PARTS_MEMBERS) {
        resp_dealt_members(c, command, args, n);
    } else {
        struct resp_cmd *cmd = resp_conn_barrier(c, command, !(op.flags & OP_READ));
        struct spread *s = cmd != NULL ? spread_new(c, command, rule, args, n, ids_end) : NULL;
        if (s != NULL) {
            s->claim = claim;
            s->job.takes_errors = !claims;
            s->job.part = claims ? claim_part : spread_part;
            s->job.result = claims ? claim_result : spread_result;
            s->job.missed = spread_missed;
            s->job.reply = claims ? claim_reply : spread_reply;
            s->job.free = spread_free;
            resp_job_start(&s->job, cmd, claims ? 1 : JOB_PARTS_UNDER_WAY);
        }
    }
    buf_deinit(&body);
    buf_deinit(&error);
    mem_free(args);
}
