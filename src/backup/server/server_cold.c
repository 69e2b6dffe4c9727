/* server_cold.c - the cold store: the S3 client that blob/ uses for it, and the requests that set, check and remove it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The rules are those of a schedule's place: a node uses the store only if its --backup-places allows it, and with its own keys. */
#include <stdio.h>

#include "backup/server/server_internal.h"
#include "base/json.h"
#include "blob/cold/cold.h"
#include "data/read_only.h"
#include "model/catalog/catalog_home.h"

#define CALL_NS (30 * NS_PER_S)

/* ---- the client ---- */

struct call {
    struct data *data;
    uint64_t deadline_ns;
    struct backup_options options;
    struct storage *storage;
};

static uint64_t now_ns(struct data *data) { return env_now_ns(env_loop_env(data_loop(data))); }

static bool is_over(const void *ctx)
{
    const struct call *call = ctx;
    return data_stopping(call->data) || now_ns(call->data) > call->deadline_ns;
}

static enum status begin(struct cold_request request, struct call *call)
{
    const struct cold_address *address = request.address;
    char directory[ENV_PATH_BYTES];
    *call = (struct call){request.data, now_ns(request.data) + CALL_NS, {.place = {address->location}}};
    call->options.place.account.endpoint = address->endpoint;
    if (address->s3_region[0] != 0) call->options.place.account.region = address->s3_region;
    struct s3_client client = {.stop = {is_over, call}, .is_impatient = true};
    enum status st = service_open_place(request.ctx, request.data, client, &call->options, directory, request.err);
    call->storage = call->options.storage;
    return st;
}

static enum status end(struct call *call, enum status st)
{
    if (call->storage != NULL) call->storage->ops->close(call->storage);
    return st;
}

static enum status put_object(struct cold_request request, const char *name, struct bytes content)
{
    struct call call;
    enum status st = begin(request, &call);
    if (st == ST_OK)
        st = call.storage->ops->put(call.storage, (struct storage_name){request.folder, name}, content, request.err);
    return end(&call, st);
}

static enum status get_range(struct cold_request request, const char *name, uint32_t offset, uint32_t size,
                             struct buf *out)
{
    struct call call;
    enum status st = begin(request, &call);
    if (st == ST_OK)
        st = storage_s3_get_range(call.storage, (struct storage_name){request.folder, name}, offset, size, out,
                                  request.err);
    return end(&call, st);
}

static enum status remove_objects(struct cold_request request, struct bytes names)
{
    struct call call;
    enum status st = begin(request, &call);
    if (st == ST_OK) st = call.storage->ops->remove_batch(call.storage, request.folder, names, request.err);
    return end(&call, st);
}

static enum status list_objects(struct cold_request request, const char *after, struct buf *out)
{
    struct call call;
    enum status st = begin(request, &call);
    if (st == ST_OK)
        st = storage_s3_list_after(call.storage, (struct storage_name){request.folder, after}, out, request.err);
    return end(&call, st);
}

static enum status check_rules(struct cold_request request)
{
    struct call call;
    struct error of_backups;
    enum status st = begin(request, &call);
    if (st == ST_OK && call.storage->ops->check_expiry(call.storage, &of_backups) != ST_OK)
        st = error_set(request.err, ST_INVALID,
                       "a lifecycle rule of the store's bucket would expire or archive the objects in %s",
                       request.address->location);
    return end(&call, st);
}

struct cold_client backup_cold_client(struct backup_service *service)
{
    return (struct cold_client){put_object, get_range, remove_objects, list_objects, check_rules, service};
}

/* ---- requests ---- */

static void take_text(struct served *r, char out[COLD_TEXT_BYTES])
{
    const char *text = protocol_take_text(&r->in);
    if (snprintf(out, COLD_TEXT_BYTES, "%s", text != NULL ? text : "") >= COLD_TEXT_BYTES) r->in.failed = true;
}

static enum status check_region(struct served *r, const char *region)
{
    struct catalog_regions regions;
    catalog_regions(gate_catalog(r->gate), 0, &regions);
    for (size_t i = 0; i < regions.count; i++)
        if (strcmp(regions.at[i].name, region) == 0) return ST_OK;
    return region[0] == 0 ? ST_OK : error_set(r->err, ST_INVALID, "no node of the cluster is in region '%s'", region);
}

/* A standby has a store of its own, and a full disk is a reason to name one. */
static void pass_limits(struct served *r)
{
    data_pass_read_only(r->session);
    data_set_frees_space(r->session, true);
}

enum status serve_cold_set(struct served *r)
{
    struct cold_place place = {0};
    char *location = place.address.location;
    take_text(r, location);
    take_text(r, place.address.endpoint);
    take_text(r, place.address.s3_region);
    take_text(r, place.region);
    if (!reader_done(&r->in)) return served_malformed(r);
    if (strncmp(location, STORAGE_S3_SCHEME, strlen(STORAGE_S3_SCHEME)) != 0 || place.address.endpoint[0] == 0)
        return error_set(r->err, ST_INVALID, "a cold store is s3://BUCKET/PREFIX, with an endpoint");
    for (size_t n = strlen(location); n > strlen(STORAGE_S3_SCHEME) && location[n - 1] == '/';) location[--n] = 0;
    enum status st = check_region(r, place.region);
    pass_limits(r);
    return st == ST_OK ? served_audit(r, "cold_store_set", cold_place_set(r->files, &place)) : st;
}

enum status serve_cold_remove(struct served *r)
{
    struct error left;
    bool existed;
    if (!reader_done(&r->in)) return served_malformed(r);
    pass_limits(r);
    enum status st = served_audit(r, "cold_store_removed", cold_place_remove(r->files, &existed, &left));
    if (st != ST_OK) return st;
    buf_put_u8(r->out, existed);
    buf_put_bytes(r->out, bytes_str(left.text));
    return ST_OK;
}

enum status serve_cold_check(struct served *r)
{
    struct cold_place place;
    struct error problem = {0};
    struct json j = {r->out, false};
    enum status st = reader_done(&r->in) ? cold_place_read(r->files, &place) : served_malformed(r);
    if (st != ST_OK) return st;
    if (place.id != 0) (void)cold_place_check(r->files->service, &place, &problem);
    json_begin_object(&j, NULL);
    json_put_text(&j, "place", place.id != 0 ? place.address.location : NULL);
    if (place.id != 0) {
        json_put_text(&j, "s3_endpoint", place.address.endpoint);
        json_put_text(&j, "s3_region", place.address.s3_region[0] != 0 ? place.address.s3_region : NULL);
        json_put_text(&j, "region", place.region[0] != 0 ? place.region : NULL);
        json_put_text(&j, "problem", problem.status != ST_OK ? problem.text : NULL);
    }
    json_end_object(&j);
    return ST_OK;
}
