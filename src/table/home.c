/* home.c - where data lives, and what it must survive.
 * SPDX-License-Identifier: Apache-2.0 */
#include "table/home.h"

#include <strings.h>

#include "table/place.h"

#define UNSET "default"

static const char *const survivals[] = {UNSET, "zone", "region"};
static const char *const read_replicas[] = {UNSET, "none", "every-region", "global"};

bool home_equal(const struct home *a, const struct home *b)
{
    return a->survive == b->survive && a->read_replicas == b->read_replicas && strcmp(a->region, b->region) == 0;
}

void home_inherit(struct home *h, const struct home *from)
{
    if (h->region[0] == 0) memcpy(h->region, from->region, sizeof h->region);
    if (h->survive == SURVIVE_UNSET) h->survive = from->survive;
    if (h->read_replicas == READ_REPLICAS_UNSET) h->read_replicas = from->read_replicas;
}

static bool find_word(const char *const *words, size_t count, const char *text, uint8_t *out)
{
    for (size_t i = 0; i < count; i++) {
        if (strcasecmp(words[i], text) != 0) continue;
        *out = (uint8_t)i;
        return true;
    }
    return false;
}

enum status home_set(struct home *h, enum home_field field, const char *text, struct error *err)
{
    if (text[0] == 0) text = UNSET;
    if (field == HOME_FIELD_SURVIVE)
        return find_word(survivals, ARRAY_COUNT(survivals), text, &h->survive)
                   ? ST_OK
                   : error_set(err, ST_INVALID, "'%.40s' is no survival goal: use zone, region or default", text);
    if (field == HOME_FIELD_READ_REPLICAS)
        return find_word(read_replicas, ARRAY_COUNT(read_replicas), text, &h->read_replicas)
                   ? ST_OK
                   : error_set(err, ST_INVALID, "read replicas '%.40s': use every-region, none or default", text);
    size_t length = strcmp(text, UNSET) == 0 ? 0 : strlen(text);
    if (length > HOME_REGION_MAX)
        return error_set(err, ST_INVALID, "the name of a region has at most %u bytes", HOME_REGION_MAX);
    memset(h->region, 0, sizeof h->region);
    memcpy(h->region, text, length);
    return ST_OK;
}

const char *home_show(const struct home *h, enum home_field field)
{
    if (field == HOME_FIELD_SURVIVE) return survivals[h->survive];
    if (field == HOME_FIELD_READ_REPLICAS) return read_replicas[h->read_replicas];
    return h->region[0] != 0 ? h->region : UNSET;
}

void home_encode(const struct home *h, struct buf *out)
{
    buf_put_lp(out, bytes_str(h->region));
    buf_put_u8(out, h->survive);
    buf_put_u8(out, h->read_replicas);
}

bool home_decode(struct reader *r, struct home *out)
{
    struct bytes region = reader_lp(r);
    *out = (struct home){.survive = reader_u8(r)};
    out->read_replicas = reader_u8(r);
    if (r->failed || region.n > HOME_REGION_MAX) return false;
    if (region.n != 0) memcpy(out->region, region.p, region.n);
    return strlen(out->region) == region.n && out->survive <= SURVIVE_REGION &&
           out->read_replicas <= READ_REPLICAS_GLOBAL;
}

void home_range_put(const struct home_range *range, struct buf *list)
{
    buf_put_lp(list, range->lo);
    buf_put_lp(list, range->hi);
    home_encode(&range->home, list);
}

bool home_range_next(struct reader *list, struct home_range *out)
{
    if (reader_left(list) == 0) return false;
    out->lo = reader_lp(list);
    out->hi = reader_lp(list);
    return home_decode(list, &out->home);
}

bool home_ranges_valid(struct bytes list)
{
    struct home_range range;
    struct bytes end = {0};
    for (struct reader r = reader_of(list); reader_left(&r) != 0; end = range.hi) {
        if (!home_range_next(&r, &range) || MAX(range.lo.n, range.hi.n) > POINT_UNIT_MAX) return false;
        if (bytes_compare(range.lo, end) < 0) return false;
        if (range.hi.n == 0 ? reader_left(&r) != 0 : bytes_compare(range.lo, range.hi) >= 0) return false;
    }
    return true;
}
