/* cold_place.c - see cold_place.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   owners/CLUSTER-PLACE   the mark, which is named by the two ids
 *   chunks-PLACE/NAME      a chunk
 *
 * A cluster writes its mark, and then looks for others, so of two that come at once at least one gives way. Their folders differ in any
 * case, so no cluster can take the objects of another for its own orphans.
 *
 * Every commit that makes a chunk cold validates the place's row. So a removal first closes that row, then looks for cold chunks, and
 * deletes the row only if it has found none and the row is still as it left it. */
#include "blob/cold/cold_place.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/cluster_version.h"
#include "base/hex.h"
#include "blob/cold/cold_internal.h"
#include "blob/keeper/keeper_internal.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"

#define PLACE_KEY BYTES_LIT("S")
#define MARK_TEXT "A cluster of Cairn keeps its cold data here, and needs every object.\n"

enum { PLACE_FORMAT = 1 };
_Static_assert(ROW_COLD_PLACE == 'S');

/* ---- the row ---- */

/*   0   1   format
 *   1   8   id
 *   9   8   closing
 *   17  16  the cluster's id
 *   33  32  the key
 *   65  …   location, endpoint, S3's region and the cluster's, each after its length as a varint */
void cold_place_encode(const struct cold_place *place, struct buf *out)
{
    const char *const texts[] = {place->address.location, place->address.endpoint, place->address.s3_region,
                                 place->region};
    buf_put_u8(out, PLACE_FORMAT);
    buf_put_u64(out, place->id);
    buf_put_u64(out, place->closing);
    buf_put(out, place->cluster_id, sizeof place->cluster_id);
    buf_put(out, place->key, sizeof place->key);
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) buf_put_lp(out, bytes_str(texts[i]));
}

bool cold_place_decode(struct bytes value, struct cold_place *out)
{
    char *const texts[] = {out->address.location, out->address.endpoint, out->address.s3_region, out->region};
    struct reader in = reader_of(value);
    *out = (struct cold_place){0};
    if (reader_u8(&in) != PLACE_FORMAT) return false;
    out->id = reader_u64(&in);
    out->closing = reader_u64(&in);
    reader_take(&in, out->cluster_id, sizeof out->cluster_id);
    reader_take(&in, out->key, sizeof out->key);
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        struct bytes text = reader_lp(&in);
        if (text.n >= COLD_TEXT_BYTES) return false;
        if (text.n != 0) memcpy(texts[i], text.p, text.n);
        if (strlen(texts[i]) != text.n) return false;
    }
    return reader_done(&in);
}

enum status cold_place_read(struct blob_client *c, struct cold_place *out)
{
    struct data_value found;
    *out = (struct cold_place){0};
    enum status st = c->has_table ? ST_OK : data_internal_table_open(c->session, BLOB_TABLE, &c->table, &c->err);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    c->has_table = true;
    st = blob_get(c, PLACE_KEY, DATA_NO_LOCK, &found);
    return st != ST_OK || !found.found || cold_place_decode(found.value, out) ? st : blob_corrupt(c, PLACE_KEY);
}

bool cold_place_is_own(const struct blob_service *s, const struct cold_place *place)
{
    const struct catalog *catalog = s->shared->catalog;
    return place->id != 0 && catalog != NULL &&
           memcmp(place->cluster_id, catalog->cluster_id, sizeof place->cluster_id) == 0;
}

bool cold_place_is_open(const struct blob_service *s, const struct cold_place *place)
{
    return cold_place_is_own(s, place) && place->closing == 0;
}

/* A store lies in one region, so it does not survive the loss of any. */
bool cold_place_admits(const struct cold_place *place, struct layout layout)
{
    return !layout.survives_region && (layout.home == 0 || layout.home == layout_region(place->region));
}

struct replacement {
    const struct cold_place *before, *after;
};

static enum status replace_body(struct blob_client *c, void *ctx)
{
    const struct replacement *r = ctx;
    struct cold_place now;
    struct buf value = {0};
    enum status st = cold_place_read(c, &now);
    if (st != ST_OK) return st;
    if (now.id != r->before->id || now.closing != r->before->closing)
        return error_set(&c->err, ST_BUSY, "another command has changed the cold store meanwhile");
    if (r->after->id == 0) return blob_delete(c, PLACE_KEY);
    cold_place_encode(r->after, &value);
    st = blob_put(c, PLACE_KEY, buf_view(&value));
    buf_deinit(&value);
    return st;
}

static enum status replace(struct blob_client *c, const struct cold_place *before, const struct cold_place *after)
{
    enum status st = blob_transact(c, BLOB_LATEST, replace_body, &(struct replacement){before, after});
    cold_forget_place(c->service);
    return st;
}

/* ---- the mark ---- */

struct cold_folder cold_folder_of(const struct cold_place *place)
{
    struct cold_folder folder;
    snprintf(folder.text, sizeof folder.text, "chunks-%016" PRIx64, place->id);
    return folder;
}

struct cold_name cold_mark_of(const struct cold_place *place)
{
    struct cold_name name;
    hex_format(bytes_of(place->cluster_id, sizeof place->cluster_id), name.text);
    snprintf(strchr(name.text, 0), sizeof name.text - 2 * sizeof place->cluster_id, "-%016" PRIx64, place->id);
    return name;
}

static enum status refuse_other_owners(struct blob_client *c, const struct cold_place *place)
{
    const int digits = 2 * sizeof place->cluster_id;
    struct cold_name own = cold_mark_of(place);
    struct buf names = {0};
    enum status st =
        cold_client_of(c->service)->list(cold_request_to(c->service, place, COLD_OWNERS, &c->err), "", &names);
    for (size_t at = 0; st == ST_OK && at < names.n; at += strlen((const char *)names.p + at) + 1)
        if (strncmp((const char *)names.p + at, own.text, (size_t)digits) != 0)
            st = error_set(&c->err, ST_EXISTS, "%s holds the cold data of another cluster, %.*s: choose another prefix",
                           place->address.location, digits, (const char *)names.p + at);
    buf_deinit(&names);
    return st;
}

static enum status remove_name(struct blob_service *s, const struct cold_place *place, const char *folder,
                               struct cold_name name, struct error *err)
{
    return cold_client_of(s)->remove(cold_request_to(s, place, folder, err),
                                     bytes_of(name.text, strlen(name.text) + 1));
}

/* Does what the nodes will: writes an object, reads it back, and removes it. */
static enum status try_store(struct blob_service *s, const struct cold_place *place, struct error *err)
{
    const struct cold_client *client = cold_client_of(s);
    struct cold_folder folder = cold_folder_of(place);
    struct cold_object trial = {.place = place->id, .id = env_random_u64(s->env)};
    enum status st = cold_put_verified(s, place, &trial, BYTES_LIT(MARK_TEXT), err);
    if (st == ST_NOT_FOUND && cold_read_mark(s, place, &(struct error){0}) == ST_OK)
        st = ST_OK; /* a sweep has taken it for an orphan */
    if (st == ST_OK) st = remove_name(s, place, folder.text, cold_name_of(&trial), err);
    if (st != ST_OK || client->check_rules == NULL) return st;
    return client->check_rules(cold_request_to(s, place, folder.text, err));
}

enum status cold_place_check(struct blob_service *s, const struct cold_place *place, struct error *err)
{
    if (!cold_place_is_own(s, place))
        return error_set(err, ST_READ_ONLY,
                         "the store belongs to the cluster that this one's checkpoint came from, so it is only read");
    if (place->closing != 0)
        return error_set(err, ST_BUSY,
                         "nothing moves there during its removal: run 'cairn cold remove' or 'cairn cold set'");
    enum status st = cold_read_mark(s, place, err);
    if (st == ST_OK) st = try_store(s, place, err);
    if (st == ST_OK) *err = (struct error){0};
    return st;
}

static enum status claim_store(struct blob_client *c, const struct cold_place *place)
{
    struct cold_name mark = cold_mark_of(place);
    struct error ignored;
    enum status st = refuse_other_owners(c, place);
    if (st == ST_OK) st = try_store(c->service, place, &c->err);
    if (st != ST_OK) return st;
    st = cold_client_of(c->service)
             ->put(cold_request_to(c->service, place, COLD_OWNERS, &c->err), mark.text, BYTES_LIT(MARK_TEXT));
    if (st == ST_OK) st = refuse_other_owners(c, place);
    if (st != ST_OK) (void)remove_name(c->service, place, COLD_OWNERS, mark, &ignored);
    return st;
}

/* ---- setting and removing ---- */

static enum status check_same_place(struct blob_client *c, const struct cold_place *old,
                                    const struct cold_place *wanted)
{
    if (!cold_place_is_own(c->service, old))
        return error_set(&c->err, ST_EXISTS,
                         "the cluster was restored from a checkpoint that names the cold store %s: remove that first",
                         old->address.location);
    if (strcmp(old->address.location, wanted->address.location) != 0 || strcmp(old->region, wanted->region) != 0)
        return error_set(
            &c->err, ST_EXISTS,
            "the cluster already has the cold store %s%s%s: to change its place or region, remove it first",
            old->address.location, old->region[0] != 0 ? " in region " : "", old->region);
    return ST_OK;
}

enum status cold_place_set(struct blob_client *c, const struct cold_place *wanted)
{
    struct gate *gate = data_gate(data_of(c->session));
    struct cold_place old, place;
    enum status st = gate_require_version(gate, FEATURE_COLD_DATA, "a cold store", &c->err);
    if (st == ST_OK) st = cold_place_read(c, &old);
    if (st == ST_OK && old.id != 0) st = check_same_place(c, &old, wanted);
    if (st != ST_OK) return st;
    place = old.id != 0 ? old : *wanted;
    place.address = wanted->address;
    place.closing = 0;
    if (old.id == 0) {
        place.id = env_random_u64(c->service->env) | 1;
        blob_random(c, place.key, sizeof place.key);
        memcpy(place.cluster_id, gate_catalog(gate)->cluster_id, sizeof place.cluster_id);
    }
    st = old.id == 0 ? claim_store(c, &place) : cold_place_check(c->service, &place, &c->err);
    if (st != ST_OK) return c->err.status = ST_INVALID; /* the cause is the store's, so the request is not repeated */
    return replace(c, &old, &place);
}

static enum status refuse_cold_chunks(struct blob_client *c)
{
    struct page page;
    struct chunk_row chunk;
    enum status st;
    page_begin(&page, ROW_CHUNK, (struct share){0, SHARES});
    do {
        st = page_next(c, &page);
        for (const struct data_row *row = page.rows; st == ST_OK && row < page.rows + page.count; row++)
            if (!chunk_row_decode(row->value, &chunk)) st = blob_corrupt(c, row->key);
            else if (chunk.layout.is_cold)
                st = error_set(&c->err, ST_EXISTS,
                               "the cold store still holds data: bring it back to the nodes, or delete it, and wait "
                               "until 'cairn cold show' counts none");
    } while (st == ST_OK && page.count == PAGE_ROWS);
    page_end(&page);
    return st;
}

static enum status empty_store(struct blob_service *s, const struct cold_place *place, struct error *err)
{
    const struct cold_client *client = cold_client_of(s);
    struct cold_folder folder = cold_folder_of(place);
    struct cold_request request = cold_request_to(s, place, folder.text, err);
    struct buf names = {0};
    struct cold_name after = {""};
    enum status st;
    while ((st = client->list(request, after.text, &names)) == ST_OK && names.n != 0) {
        st = client->remove(request, buf_view(&names));
        if (st != ST_OK) break;
        const char *last = memrchr(names.p, 0, names.n - 1);
        snprintf(after.text, sizeof after.text, "%s", last != NULL ? last + 1 : (const char *)names.p);
        buf_clear(&names);
    }
    buf_deinit(&names);
    return st == ST_OK ? remove_name(s, place, COLD_OWNERS, cold_mark_of(place), err) : st;
}

enum status cold_place_remove(struct blob_client *c, bool *out_existed, struct error *out_left)
{
    struct cold_place open, closed;
    enum status st = cold_place_read(c, &open);
    *out_existed = open.id != 0;
    *out_left = (struct error){0};
    if (st != ST_OK || open.id == 0) return st;
    closed = open;
    closed.closing = env_random_u64(c->service->env) | 1;
    st = replace(c, &open, &closed);
    if (st != ST_OK) return st;
    st = refuse_cold_chunks(c);
    if (st != ST_OK) {
        struct error why = c->err;
        open.closing = 0;
        (void)replace(c, &closed, &open);
        c->err = why;
        return st;
    }
    st = replace(c, &closed, &(struct cold_place){0});
    if (st == ST_OK && cold_place_is_own(c->service, &closed)) (void)empty_store(c->service, &closed, out_left);
    return st;
}
