/* cold.c - see cold.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A shard caches the place's row. No safety rests on that: a chunk's row names the place of its object, and the commit that writes
 * it validates the place's row. */
#include "base/diag.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "blob/cold/cold_internal.h"
#include "blob/rows.h"
#include "blob/service_configure.h"
#include "blob/service_internal.h"
#include "data/memory_pressure.h"
#include "data/read_only.h"

#define SHARD_BYTES_MAX ((size_t)96 << 20) /* of the node's budget */

enum {
    MARK_PAUSES = 5,     /* a mark that was seen counts for so many times pause_ns, … */
    PROBLEM_PAUSES = 30, /* … and a failed write for so many */
    DROPPED_MAX = 16 * COLD_NAMES_MAX,
};

struct cold_state {
    struct cold_place place;
    uint64_t place_until_ns;           /* it is read again then */
    uint64_t marked_id, mark_until_ns; /* of the place whose mark was seen */
    struct error mark_problem, write_problem, failure;
    uint64_t write_problem_until_ns;
    uint64_t rests_until_ns; /* calls fail with `failure` until then */
    struct buf dropped;      /* struct cold_object */
    struct cold_budget *budget;
    size_t memory_bytes; /* that this shard has taken of it */
};

struct cold_state *cold_state_new(void) { return mem_zalloc(sizeof(struct cold_state)); }

void cold_state_free(struct cold_state *state)
{
    if (state == NULL) return;
    ASSERT(state->memory_bytes == 0);
    buf_deinit(&state->dropped);
    mem_free(state);
}

static struct cold_state *state_of(const struct blob_service *s) { return s->shared->cold; }
static uint64_t after_pauses(const struct blob_service *s, uint64_t count)
{
    return service_now_ns(s) + count * s->options.limits.pause_ns;
}

const struct cold_client *cold_client_of(const struct blob_service *s) { return &s->options.cold; }

struct cold_request cold_request_to(const struct blob_service *s, const struct cold_place *place, const char *folder,
                                    struct error *err)
{
    return (struct cold_request){s->options.cold.ctx, s->shared->options.data, &place->address, folder, err};
}

/* ---- memory ---- */

void blob_service_set_cold_budget(struct blob_service *s, struct cold_budget *budget)
{
    state_of(s)->budget = budget;
    turns_init(&s->uncached_loads, budget->loads_max);
}

bool cold_take_memory(struct blob_service *s, size_t bytes)
{
    struct cold_state *state = state_of(s);
    struct cold_budget *budget = state->budget;
    if (state->memory_bytes + bytes > SHARD_BYTES_MAX || data_memory_is_short(s->shared->options.data)) return false;
    if ((budget->used_bytes += bytes) > budget->bytes_max) {
        budget->used_bytes -= bytes;
        return false;
    }
    state->memory_bytes += bytes;
    return true;
}

void cold_give_memory(struct blob_service *s, size_t bytes)
{
    ASSERT(state_of(s)->memory_bytes >= bytes);
    state_of(s)->memory_bytes -= bytes;
    state_of(s)->budget->used_bytes -= bytes;
}

/* ---- the place ---- */

void cold_forget_place(struct blob_service *s)
{
    struct cold_state *state = state_of(s);
    state->place_until_ns = state->mark_until_ns = state->rests_until_ns = state->write_problem_until_ns = 0;
}

enum status cold_known_place(struct blob_service *s, struct cold_place *out, struct error *err)
{
    struct cold_state *state = state_of(s);
    struct blob_client c;
    enum status st = ST_OK;
    if (service_now_ns(s) >= state->place_until_ns) {
        blob_client_open(&c, s->shared, PRINCIPAL_NODE);
        data_pass_read_only(c.session);
        st = cold_place_read(&c, out);
        if (st == ST_OK) state->place = *out;
        if (st == ST_OK) state->place_until_ns = after_pauses(s, 1);
        else error_set(err, st, "%s", c.err.text);
        blob_client_close(&c);
    }
    *out = state->place;
    return out->id != 0 ? ST_OK : st;
}

/* ---- health ---- */

static enum status check_rested(const struct blob_service *s, struct error *err)
{
    const struct cold_state *state = state_of(s);
    return service_now_ns(s) >= state->rests_until_ns ? ST_OK
                                                      : error_set(err, ST_UNAVAILABLE, "%s", state->failure.text);
}

/* A store that is down takes seconds to fail each request, which would hold up the callers' other work. */
static enum status store_has_failed(struct blob_service *s, const struct error *cause, struct error *err)
{
    struct cold_state *state = state_of(s);
    error_set(&state->failure, ST_UNAVAILABLE, "the cold store can't be used: %s", cause->text);
    state->rests_until_ns = service_now_ns(s) + s->options.limits.pause_ns / 3;
    state->mark_until_ns = 0;
    return error_set(err, ST_UNAVAILABLE, "%s", state->failure.text);
}

const char *cold_problem(const struct blob_service *s)
{
    const struct cold_state *state = state_of(s);
    if (!cold_place_is_own(s, &state->place)) return NULL;
    if (state->mark_problem.status != ST_OK) return state->mark_problem.text;
    return service_now_ns(s) < state->write_problem_until_ns ? state->write_problem.text : NULL;
}

enum status cold_read_mark(struct blob_service *s, const struct cold_place *place, struct error *err)
{
    struct cold_name mark = cold_mark_of(place);
    struct buf content = {0};
    enum status st = cold_client_of(s)->get(cold_request_to(s, place, COLD_OWNERS, err), mark.text, 0, 1, &content);
    buf_deinit(&content);
    if (st != ST_NOT_FOUND) return st;
    return error_set(err, ST_UNAVAILABLE, "%s was emptied, or is another store: it lacks " COLD_OWNERS "/%s",
                     place->address.location, mark.text);
}

enum status cold_marked_place(struct blob_service *s, struct cold_place *out, struct error *err)
{
    struct cold_state *state = state_of(s);
    struct error cause = {0};
    enum status st = cold_known_place(s, out, err);
    if (st != ST_OK) return st;
    if (!cold_place_is_own(s, out)) return error_set(err, ST_NOT_FOUND, "the cluster has no cold store");
    if (state->marked_id == out->id && service_now_ns(s) < state->mark_until_ns) return ST_OK;
    st = cold_read_mark(s, out, &cause);
    if (st != ST_OK && state->mark_problem.status == ST_OK && !s->shared->stopping)
        diag(DIAG_WARN, "cold.unusable why=\"%s\"", cause.text);
    state->mark_problem = st == ST_OK ? (struct error){0} : cause;
    if (st != ST_OK) return error_set(err, ST_UNAVAILABLE, "the cold store can't be used: %s", cause.text);
    state->marked_id = out->id;
    state->mark_until_ns = after_pauses(s, MARK_PAUSES);
    return ST_OK;
}

/* ---- storing ---- */

enum status cold_resolve(struct blob_service *s, struct layout *layout, bool *out_waits, struct error *err)
{
    struct cold_place place;
    *out_waits = false;
    if (!layout->is_cold) return ST_OK;
    enum status st = cold_known_place(s, &place, err);
    if (st != ST_OK) return st;
    *out_waits = !cold_place_is_open(s, &place);
    layout->is_cold = !*out_waits && cold_place_admits(&place, *layout);
    return ST_OK;
}

struct sealing {
    const struct cold_place *place;
    const struct cold_object *object;
    struct bytes chunk;
    struct buf sealed, read;
    bool is_same;
};

static void seal(void *arg)
{
    struct sealing *sealing = arg;
    cold_object_seal(sealing->place->key, sealing->object, sealing->chunk, &sealing->sealed);
}

/* Opens what was read, so that a fault in the encryption is found too. */
static void compare(void *arg)
{
    struct sealing *sealing = arg;
    uint32_t size = (uint32_t)sealing->chunk.n;
    sealing->is_same = cold_object_open(sealing->place->key, sealing->object, size, (struct cold_range){0, size},
                                        &sealing->read) &&
                       bytes_equal(buf_view(&sealing->read), sealing->chunk);
}

enum status cold_put_verified(struct blob_service *s, const struct cold_place *place, const struct cold_object *object,
                              struct bytes chunk, struct error *err)
{
    struct cold_folder folder = cold_folder_of(place);
    struct cold_name name = cold_name_of(object);
    struct cold_request request = cold_request_to(s, place, folder.text, err);
    struct sealing sealing = {place, object, chunk};
    service_compute(s->shared, chunk.n, seal, &sealing);
    uint32_t size = (uint32_t)sealing.sealed.n;
    enum status st = cold_client_of(s)->put(request, name.text, buf_view(&sealing.sealed));
    buf_deinit(&sealing.sealed);
    if (MUTATION("cold_object_is_not_verified")) return st;
    if (st == ST_OK) st = cold_client_of(s)->get(request, name.text, 0, size, &sealing.read);
    if (st == ST_OK) service_compute(s->shared, chunk.n, compare, &sealing);
    if (st == ST_OK && !sealing.is_same)
        st = error_set(err, ST_IO, "%s: an object does not read back as it was written", place->address.location);
    buf_deinit(&sealing.read);
    return st;
}

struct summing {
    struct bytes chunk;
    uint32_t crc;
};

static void sum(void *arg)
{
    struct summing *summing = arg;
    summing->crc = crc32c(0, summing->chunk.p, summing->chunk.n);
}

enum status cold_store(struct blob_service *s, struct chunk_id id, struct layout layout, struct bytes chunk,
                       struct chunk_row *out, struct error *err)
{
    struct cold_state *state = state_of(s);
    struct cold_place place;
    struct error cause;
    ASSERT(layout.is_cold && chunk.n != 0 && chunk.n <= CHUNK_BYTES_MAX);
    if (check_rested(s, err) != ST_OK) return ST_UNAVAILABLE;
    if (cold_marked_place(s, &place, err) != ST_OK) return err->status = ST_UNAVAILABLE;
    struct chunk_row row = {layout, (uint32_t)chunk.n, .object = {id, place.id, env_random_u64(s->env)}};
    if (cold_put_verified(s, &place, &row.object, chunk, &cause) != ST_OK) {
        state->write_problem = cause;
        state->write_problem_until_ns = after_pauses(s, PROBLEM_PAUSES);
        return store_has_failed(s, &cause, err);
    }
    state->write_problem_until_ns = 0;
    struct summing summing = {chunk};
    service_compute(s->shared, chunk.n, sum, &summing);
    row.crc = summing.crc;
    *out = row;
    return ST_OK;
}

enum status cold_confirm(struct blob_client *c, const struct chunk_row *row)
{
    struct cold_place place;
    if (!row->layout.is_cold) return ST_OK;
    ASSERT(txn_active(c->session) && (c->read_flags & DATA_VALIDATE) != 0);
    enum status st = cold_place_read(c, &place);
    if (st != ST_OK || (place.id == row->object.place && cold_place_is_open(c->service, &place))) return st;
    return error_set(&c->err, ST_UNAVAILABLE, "the cold store is being removed");
}

/* ---- reading ---- */

struct opening {
    const struct cold_place *place;
    const struct chunk_row *row;
    struct cold_range range;
    struct buf *part;
    bool is_whole;
};

static void open_part(void *arg)
{
    struct opening *o = arg;
    o->is_whole = cold_object_open(o->place->key, &o->row->object, o->row->size, o->range, o->part);
}

enum status cold_read(struct blob_service *s, const struct chunk_row *row, struct cold_range range, struct buf *out,
                      struct error *err)
{
    struct cold_place place;
    struct error cause;
    ASSERT(row->layout.is_cold);
    if (state_of(s)->place.id != row->object.place) cold_forget_place(s);
    enum status st = check_rested(s, err);
    if (st == ST_OK) st = cold_known_place(s, &place, err);
    if (st != ST_OK) return st;
    if (place.id != row->object.place)
        return error_set(err, ST_UNAVAILABLE, "a chunk lies in a cold store that the cluster does not have");
    struct cold_folder folder = cold_folder_of(&place);
    struct cold_name name = cold_name_of(&row->object);
    struct cold_range part = cold_object_range(row->size, range);
    st = cold_client_of(s)->get(cold_request_to(s, &place, folder.text, &cause), name.text, part.offset, part.size,
                                out);
    if (st != ST_OK && st != ST_NOT_FOUND) return store_has_failed(s, &cause, err);
    struct opening opening = {&place, row, range, out};
    if (st == ST_OK) service_compute(s->shared, part.size, open_part, &opening);
    if (opening.is_whole) return ST_OK;
    return error_set(err, ST_CORRUPT, "the cold object %s/%s is %s in %s", folder.text, name.text,
                     st == ST_OK ? "damaged" : "missing", place.address.location);
}

/* ---- removing ---- */

void cold_drop(struct blob_service *s, const struct cold_object *object)
{
    struct buf *dropped = &state_of(s)->dropped;
    ASSERT(s->options.shard == 0 && object->place != 0);
    if (dropped->n < DROPPED_MAX * sizeof *object) buf_put(dropped, object, sizeof *object);
}

enum status cold_remove_dropped(struct blob_service *s, struct error *err)
{
    struct cold_place place;
    struct buf *dropped = &state_of(s)->dropped, names = {0};
    enum status st = cold_marked_place(s, &place, err);
    if (st == ST_NOT_FOUND) buf_clear(dropped);
    while (st == ST_OK && dropped->n != 0) {
        struct cold_folder folder = cold_folder_of(&place);
        const struct cold_object *objects = (const void *)dropped->p;
        size_t count = MIN(dropped->n / sizeof *objects, (size_t)COLD_NAMES_MAX);
        buf_clear(&names);
        for (size_t i = 0; i < count; i++)
            if (objects[i].place == place.id) buf_put(&names, cold_name_of(&objects[i]).text, COLD_NAME_BYTES);
        if (names.n != 0)
            st = cold_client_of(s)->remove(cold_request_to(s, &place, folder.text, err), buf_view(&names));
        if (st == ST_OK) buf_consume(dropped, count * sizeof *objects);
    }
    buf_deinit(&names);
    return st;
}
