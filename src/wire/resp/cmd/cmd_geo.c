/* cmd_geo.c - the geo commands. GEOADD is a ZADD; the others are programs that read the sorted set, so that no replica computes with
 * trigonometric functions, whose last bits differ between machines.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <stdlib.h>

#include "model/kv/kv_build_types.h"
#include "wire/resp/cmd/geo.h"
#include "wire/resp/command_build.h"
#include "wire/resp/command_row.h"
#include "wire/resp/resp_notify.h"

#define PAGE_MEMBERS 4096

/* ---- arguments and replies ---- */

static enum status parse_point(struct command_op *out, const struct bytes *args, struct geo_point *p)
{
    if (!command_double(args[0], &p->longitude) || !command_double(args[1], &p->latitude))
        return command_fail(out, ERROR_FLOAT);
    return geo_valid(*p) ? ST_OK
                         : command_fail(out, "ERR invalid longitude,latitude pair %f,%f", p->longitude, p->latitude);
}

static enum status parse_unit(struct command_op *out, struct bytes name, double *out_meters)
{
    *out_meters = command_word(name, "m")    ? 1
                  : command_word(name, "km") ? 1000
                  : command_word(name, "ft") ? 0.3048
                  : command_word(name, "mi") ? 1609.34
                                             : 0;
    return *out_meters != 0 ? ST_OK : command_fail(out, "ERR unsupported unit provided. please use M, KM, FT, MI");
}

static void put_distance(struct buf *out, double distance)
{
    char text[64];
    resp_put_bulk(out, bytes_of(text, (size_t)snprintf(text, sizeof text, "%.4f", distance)));
}

static void put_angle(struct buf *out, int proto, double angle)
{
    char text[64];
    int n = snprintf(text, sizeof text, "%.17f", angle);
    while (text[n - 1] == '0') n--;
    n -= text[n - 1] == '.';
    if (proto >= 3) buf_printf(out, ",%.*s\r\n", n, text);
    else resp_put_bulk(out, bytes_of(text, (size_t)n));
}

static void put_point(struct buf *out, int proto, struct geo_point p)
{
    resp_put_array(out, 2);
    put_angle(out, proto, p.longitude);
    put_angle(out, proto, p.latitude);
}

/* Takes a score off a result. False: it is nil. */
static bool take_score(struct reader *r, uint64_t *out)
{
    struct result score;
    double number;
    if (!result_next(r, &score) || score.tag != 'd' || !command_double(score.bytes, &number)) return false;
    *out = number >= 0 && number < 0x1p63 ? (uint64_t)number : 0;
    return true;
}

/* *out stands at the first member's score, unless *out_failed: then the error is the reply. */
static enum status read_scores(struct resp_program *p, struct bytes key, const struct bytes *members, size_t count,
                               struct reader *out, struct buf *reply, bool *out_failed)
{
    struct buf body = {0};
    struct result array;
    kv_build_key_u8(&body, key, true);
    kv_build_keys(&body, members, count);
    enum status st = resp_program_op(p, KV_ZSCORE, OP_READ, buf_view(&body), out);
    buf_deinit(&body);
    *out_failed = st != ST_OK || resp_program_failed(*out, reply);
    result_next(out, &array);
    return st;
}

/* ---- members ---- */

BUILD(build_geoadd)
{
    uint8_t flags = 0;
    size_t at = 2;
    for (; at < argc; at++) {
        if (command_word(argv[at], "nx")) flags |= KV_ZADD_NX;
        else if (command_word(argv[at], "xx")) flags |= KV_ZADD_XX;
        else if (command_word(argv[at], "ch")) flags |= KV_ZADD_CH;
        else break;
    }
    if (at == argc || (argc - at) % 3 != 0 || (flags & KV_ZADD_NX && flags & KV_ZADD_XX))
        return command_fail(out, ERROR_SYNTAX);
    kv_build_key_u8(out->body, argv[1], flags);
    buf_put_varint(out->body, (argc - at) / 3);
    for (struct geo_point p = {0}; at < argc; at += 3) {
        if (parse_point(out, argv + at, &p) != ST_OK) return ST_INVALID;
        buf_put_u64(out->body, kv_score_encode((double)geo_encode(p)));
        buf_put_lp(out->body, argv[at + 2]);
    }
    return command_is(out, KV_ZADD, 0);
}

/* GEOPOS, GEOHASH. */
static enum status run_positions(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    struct reader scores;
    bool failed, as_hash = command_word(argv[0], "geohash");
    enum status st = read_scores(p, argv[1], argv + 2, argc - 2, &scores, out, &failed);
    if (failed) return st;
    resp_put_array(out, argc - 2);
    for (size_t i = 2; i < argc; i++) {
        uint64_t score;
        char hash[11];
        if (!take_score(&scores, &score)) {
            (as_hash ? resp_put_nil : resp_put_nil_array)(out, p->proto);
        } else if (as_hash) {
            geo_hash_text(geo_decode(score), hash);
            resp_put_bulk(out, bytes_of(hash, sizeof hash));
        } else {
            put_point(out, p->proto, geo_decode(score));
        }
    }
    return ST_OK;
}

BUILD(build_positions) { return command_program(out, "a geo command", run_positions, false); }

static enum status run_geodist(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    struct reader scores;
    uint64_t a, b;
    double unit_m = 1;
    bool failed;
    if (argc == 5) parse_unit(&p->context, argv[4], &unit_m); /* the builder has checked it */
    enum status st = read_scores(p, argv[1], argv + 2, 2, &scores, out, &failed);
    if (failed) return st;
    if (take_score(&scores, &a) && take_score(&scores, &b))
        put_distance(out, geo_distance_m(geo_decode(a), geo_decode(b)) / unit_m);
    else resp_put_nil(out, p->proto);
    return ST_OK;
}

BUILD(build_geodist)
{
    double unit_m;
    if (argc > 5) return command_fail(out, ERROR_SYNTAX);
    if (argc == 5 && parse_unit(out, argv[4], &unit_m) != ST_OK) return ST_INVALID;
    return command_program(out, "a geo command", run_geodist, false);
}

/* ---- the arguments of searches ---- */

struct search {
    struct bytes key;
    bool general, may_store; /* GEOSEARCH or GEOSEARCHSTORE; GEORADIUS or GEORADIUSBYMEMBER */
    const struct bytes *from_member, *store;
    bool has_center, has_shape, store_distance;
    struct geo_shape shape;
    double unit_m;
    bool with_distance, with_hash, with_point, any;
    int order; /* 1: nearest first; -1: farthest first; 0: as found */
    int64_t count;
};

/* args: a radius and a unit, or a width, a height and a unit. */
static enum status parse_shape(struct command_op *out, const struct bytes *args, bool is_box, struct search *s)
{
    double width, height;
    if (!command_double(args[0], &width)) return command_fail(out, "ERR need numeric %s", is_box ? "width" : "radius");
    if (!command_double(args[is_box], &height)) return command_fail(out, "ERR need numeric height");
    if (width < 0 || height < 0)
        return command_fail(out, "ERR %s cannot be negative", is_box ? "height or width" : "radius");
    if (parse_unit(out, args[1 + is_box], &s->unit_m) != ST_OK) return ST_INVALID;
    s->shape.is_box = is_box;
    s->shape.half_width_m = width * s->unit_m / (1 + is_box);
    s->shape.half_height_m = height * s->unit_m / (1 + is_box);
    s->has_shape = true;
    return ST_OK;
}

/* Parses the option that args begins with, of `left` arguments. *out_used: how many it has. */
static enum status parse_option(struct command_op *out, const struct bytes *args, size_t left, struct search *s,
                                size_t *out_used)
{
    struct bytes word = args[0];
    bool box = command_word(word, "bybox");
    *out_used = 1;
    if (command_word(word, "withdist")) s->with_distance = true;
    else if (command_word(word, "withhash")) s->with_hash = true;
    else if (command_word(word, "withcoord")) s->with_point = true;
    else if (command_word(word, "any")) s->any = true;
    else if (command_word(word, "asc")) s->order = 1;
    else if (command_word(word, "desc")) s->order = -1;
    else if (command_word(word, "storedist") && s->general && s->store != NULL) s->store_distance = true;
    else *out_used = 2;
    if (*out_used == 1) return ST_OK;
    if (left >= 2 && command_word(word, "count")) {
        if (command_i64(out, args[1], &s->count) != ST_OK) return ST_INVALID;
        return s->count > 0 ? ST_OK : command_fail(out, "ERR COUNT must be > 0");
    }
    if (left >= 2 && s->may_store && (command_word(word, "store") || command_word(word, "storedist"))) {
        s->store = &args[1];
        s->store_distance = command_word(word, "storedist");
        return ST_OK;
    }
    if (left >= 2 && s->general && !s->has_center && command_word(word, "frommember")) {
        s->from_member = &args[1];
        return ST_OK;
    }
    *out_used = 3 + box;
    if (left >= 3 && s->general && s->from_member == NULL && command_word(word, "fromlonlat")) {
        s->has_center = true;
        return parse_point(out, args + 1, &s->shape.center);
    }
    if (left >= *out_used && s->general && (box || command_word(word, "byradius")) &&
        (!s->has_shape || s->shape.is_box == box))
        return parse_shape(out, args + 1, box, s);
    return command_fail(out, ERROR_SYNTAX);
}

static enum status parse_search(const struct bytes *argv, size_t argc, struct command_op *out, struct search *s)
{
    bool stores = command_word(argv[0], "geosearchstore");
    bool by_member = command_word(argv[0], "georadiusbymember") || command_word(argv[0], "georadiusbymember_ro");
    *s = (struct search){.key = argv[1 + stores], .general = stores || command_word(argv[0], "geosearch")};
    s->may_store = !s->general && argv[0].p[argv[0].n - 3] != '_';
    s->store = stores ? &argv[1] : NULL;
    s->from_member = by_member ? &argv[2] : NULL;
    s->has_center = !s->general && !by_member;
    size_t at = s->general ? 2u + stores : by_member ? 5 : 6, used;
    if (s->has_center && parse_point(out, argv + 2, &s->shape.center) != ST_OK) return ST_INVALID;
    if (!s->general && parse_shape(out, argv + at - 2, false, s) != ST_OK) return ST_INVALID;
    for (; at < argc; at += used)
        if (parse_option(out, argv + at, argc - at, s, &used) != ST_OK) return ST_INVALID;
    int n = (int)argv[0].n;
    if (s->store != NULL && (s->with_distance || s->with_hash || s->with_point))
        return command_fail(out, "ERR %s is not compatible with WITHDIST, WITHHASH and WITHCOORD options",
                            stores ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS");
    if (!s->has_center && s->from_member == NULL)
        return command_fail(out, "ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for %.*s", n,
                            (const char *)argv[0].p);
    if (!s->has_shape)
        return command_fail(out, "ERR exactly one of BYRADIUS and BYBOX can be specified for %.*s", n,
                            (const char *)argv[0].p);
    if (s->any && s->count == 0) return command_fail(out, "ERR the ANY argument requires COUNT argument");
    if (s->count != 0 && s->order == 0 && !s->any) s->order = 1;
    return ST_OK;
}

/* ---- searching ---- */

struct place {
    size_t name_at, name_n; /* in found.names */
    uint64_t score;
    double distance, sort_key;
};

struct found {
    struct buf places, names, body;
    size_t count;
};

static bool has_enough(const struct search *s, const struct found *f) { return s->any && f->count >= (size_t)s->count; }

static void build_page(struct buf *body, struct bytes key, struct geo_range range, uint64_t offset)
{
    buf_clear(body);
    kv_build_key_u8(body, key, KV_BY_SCORE);
    buf_put_u8(body, false);
    buf_put_u8(body, KV_BOUND_CLOSED);
    buf_put_u64(body, kv_score_encode((double)range.first));
    buf_put_u8(body, KV_BOUND_OPEN);
    buf_put_u64(body, kv_score_encode((double)range.end));
    buf_put_u64(body, offset);
    buf_put_u64(body, PAGE_MEMBERS);
    buf_put_u8(body, KV_ZANSWER_SCORES);
}

static enum status search_range(struct resp_program *p, const struct search *s, struct geo_range range, struct found *f)
{
    struct result page = {.count = PAGE_MEMBERS}, member;
    for (uint64_t offset = 0; page.count == PAGE_MEMBERS && !has_enough(s, f); offset += PAGE_MEMBERS) {
        struct reader r;
        build_page(&f->body, s->key, range, offset);
        enum status st = data_yield(p->session, &p->err);
        if (st == ST_OK) st = resp_program_op(p, KV_ZRANGE, OP_READ, buf_view(&f->body), &r);
        if (st != ST_OK) return st;
        if (!result_next(&r, &page) || page.tag != 'p')
            return error_set(&p->err, ST_TOO_LARGE, "the members are too large");
        for (uint64_t score; !has_enough(s, f) && result_next(&r, &member) && take_score(&r, &score);) {
            if (!geo_contains(&s->shape, geo_decode(score))) continue;
            double distance = geo_distance_m(s->shape.center, geo_decode(score)) / s->unit_m;
            buf_put(&f->places, &(struct place){f->names.n, member.bytes.n, score, distance, distance * s->order},
                    sizeof(struct place));
            buf_put_bytes(&f->names, member.bytes);
            f->count++;
        }
    }
    return ST_OK;
}

static int by_sort_key(const void *a, const void *b)
{
    const struct place *x = a, *y = b;
    if (x->sort_key != y->sort_key) return x->sort_key < y->sort_key ? -1 : 1;
    return (x->name_at > y->name_at) - (x->name_at < y->name_at);
}

static void sort_places(void *ctx)
{
    struct found *f = ctx;
    qsort(f->places.p, f->count, sizeof(struct place), by_sort_key);
}

static struct bytes name_of(const struct found *f, const struct place *place)
{
    return place->name_n != 0 ? bytes_of(f->names.p + place->name_at, place->name_n) : BYTES_LIT("");
}

static void put_places(const struct search *s, const struct found *f, int proto, struct buf *out)
{
    unsigned extras = (unsigned)s->with_distance + s->with_hash + s->with_point;
    const struct place *places = (const void *)f->places.p;
    resp_put_array(out, f->count);
    for (size_t i = 0; i < f->count; i++) {
        if (extras != 0) resp_put_array(out, 1 + extras);
        resp_put_bulk(out, name_of(f, &places[i]));
        if (s->with_distance) put_distance(out, places[i].distance);
        if (s->with_hash) resp_put_int(out, (int64_t)places[i].score);
        if (s->with_point) put_point(out, proto, geo_decode(places[i].score));
        fiber_yield();
    }
}

static enum status store_places(struct resp_program *p, const struct search *s, struct found *f, struct buf *out)
{
    const struct place *places = (const void *)f->places.p;
    struct reader r;
    struct result deleted = {0};
    buf_clear(&f->body);
    kv_build_keys(&f->body, s->store, 1);
    enum status st = resp_program_op(p, KV_DEL, 0, buf_view(&f->body), &r);
    result_next(&r, &deleted);
    buf_clear(&f->body);
    kv_build_key_u8(&f->body, *s->store, 0);
    buf_put_varint(&f->body, f->count);
    for (size_t i = 0; i < f->count; i++) {
        buf_put_u64(&f->body, kv_score_encode(s->store_distance ? places[i].distance : (double)places[i].score));
        buf_put_lp(&f->body, name_of(f, &places[i]));
    }
    if (st == ST_OK) st = resp_program_op(p, KV_ZADD, 0, buf_view(&f->body), &r);
    if (st != ST_OK || resp_program_failed(r, out)) return st;
    if (f->count != 0) resp_notify(p, NOTIFY_ZSET, s->general ? "geosearchstore" : "georadiusstore", *s->store);
    else if (deleted.number != 0) resp_notify(p, NOTIFY_GENERIC, "del", *s->store);
    resp_put_int(out, (int64_t)f->count);
    return ST_OK;
}

static enum status search(struct resp_program *p, struct search *s, struct found *f, struct buf *out)
{
    struct reader r;
    struct result length = {0};
    kv_build_key_u8(&f->body, s->key, KV_TYPE_ZSET);
    enum status st = resp_program_op(p, KV_LENGTH, OP_READ, buf_view(&f->body), &r);
    if (st != ST_OK || resp_program_failed(r, out)) return st;
    result_next(&r, &length);
    if (length.number != 0 && s->from_member != NULL) {
        uint64_t score;
        bool failed;
        st = read_scores(p, s->key, s->from_member, 1, &r, out, &failed);
        if (failed) return st;
        if (!take_score(&r, &score)) {
            resp_put_errorf(out, "ERR could not decode requested zset member");
            return ST_OK;
        }
        s->shape.center = geo_decode(score);
    }
    struct geo_range ranges[GEO_RANGES_MAX];
    size_t range_count = length.number != 0 ? geo_cover(&s->shape, ranges) : 0;
    for (size_t i = 0; i < range_count && st == ST_OK; i++) st = search_range(p, s, ranges[i], f);
    if (st == ST_OK && s->order != 0 && f->count != 0) st = resp_program_compute(p, f->count, sort_places, f);
    if (st != ST_OK) return st;
    if (s->count != 0) f->count = MIN(f->count, (size_t)s->count);
    if (s->store != NULL) return store_places(p, s, f, out);
    put_places(s, f, p->proto, out);
    return ST_OK;
}

static enum status run_search(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    struct search s;
    struct found f = {0};
    enum status st = parse_search(argv, argc, &p->context, &s);
    ASSERT(st == ST_OK); /* the builder has checked them */
    st = search(p, &s, &f, out);
    buf_deinit(&f.places);
    buf_deinit(&f.names);
    buf_deinit(&f.body);
    return st;
}

BUILD(build_search)
{
    struct search s;
    if (parse_search(argv, argc, out, &s) != ST_OK) return ST_INVALID;
    return command_program(out, "a geo command", run_search, s.store != NULL);
}

#define READ      (COMMAND_WHOLE_KEYS | COMMAND_READONLY)
#define GROWS     (COMMAND_WHOLE_KEYS | COMMAND_WRITE | COMMAND_GROWS)
#define ROW_GROUP GROUP_GEO

const struct command commands_geo[] = {
    DATA_ROW("geoadd", -5, ONE_SLOT, GROWS, KEYS(1, 1, 1, RW | UPDATE), EVENT(ZSET, "zadd"), NO_PARTS, build_geoadd),
    DATA_ROW("geodist", -4, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_geodist),
    DATA_ROW("geohash", -2, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_positions),
    DATA_ROW("geopos", -2, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_positions),
    DATA_ROW("georadius", -6, ONE_SLOT, GROWS | COMMAND_OPTION_KEYS, KEYS(1, 1, 1, RW | UPDATE), EVENT_VARIES(ZSET),
             NO_PARTS, build_search),
    DATA_ROW("georadius_ro", -6, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_search),
    DATA_ROW("georadiusbymember", -5, ONE_SLOT, GROWS | COMMAND_OPTION_KEYS, KEYS(1, 1, 1, RW | UPDATE),
             EVENT_VARIES(ZSET), NO_PARTS, build_search),
    DATA_ROW("georadiusbymember_ro", -5, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_search),
    DATA_ROW("geosearch", -7, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_search),
    DATA_ROW("geosearchstore", -8, ONE_SLOT, GROWS, KEYS(1, 2, 1, RW | UPDATE), EVENT_VARIES(ZSET), NO_PARTS,
             build_search),
    {.name = NULL},
};
