/* projects.c - see projects.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The body of MESH_PROJECT: project u32 | kind u8 | the body of that kind */
#include "data/projects.h"

#include "data/data_internal.h"

uint32_t data_project(const struct data *d) { return d != NULL ? d->project : PROJECT_DEFAULT; }
struct data *data_of_default_project(const struct data *d) { return d != NULL ? d->shard->of_default : NULL; }
struct project_servers *data_servers(struct data *d) { return &d->servers; }
void data_set_project_host(struct data *d, struct project_host host) { d->shard->host = host; }

struct data *data_of_project(struct data *d, uint32_t project)
{
    if (project == PROJECT_DEFAULT) return data_of_default_project(d);
    struct data_shard *shard = d->shard;
    struct data *found = map_get(&shard->projects, project);
    if (found == NULL && shard->host.open != NULL && !shard->of_default->stopping)
        found = shard->host.open(shard->host.ctx, project);
    ASSERT(found == NULL || found->project == project);
    return found;
}

struct data *data_next_project(const struct data *d, size_t *position)
{
    if (*position == 0) {
        *position = 1;
        return d->shard->of_default;
    }
    uint64_t project;
    void *found;
    size_t at = *position - 1;
    if (!map_each(&d->shard->projects, &at, &project, &found)) return NULL;
    *position = at + 1;
    return found;
}

struct data *data_ref(struct data *d)
{
    if (d != NULL) d->references++;
    return d;
}

void data_unref(struct data *d)
{
    if (d == NULL) return;
    ASSERT(d->references != 0);
    d->references--;
}

bool data_has_references(const struct data *d) { return d->references != 0; }

const char *data_stop_reason(const struct data *d)
{
    return d->shard->of_default->stopping ? "the node is stopping" : "the project was dropped or reset";
}

enum status data_refuse_in_project(const struct data *d, const char *what, struct error *err)
{
    if (data_project(d) == PROJECT_DEFAULT) return ST_OK;
    return error_set(err, ST_DENIED, "%s concerns the whole cluster, so it is not available in a project", what);
}

/* ---- messages ---- */

enum status project_send(struct mesh *mesh, uint32_t project, uint64_t node_id, uint16_t shard, enum mesh_lane lane,
                         enum mesh_kind kind, struct bytes head, struct bytes body)
{
    uint16_t endpoint = (uint16_t)(MESH_SHARD + shard);
    if (project == PROJECT_DEFAULT) return mesh_send2(mesh, node_id, endpoint, lane, kind, head, body);
    struct buf wrapped = {0};
    buf_put_u32(&wrapped, project);
    buf_put_u8(&wrapped, (uint8_t)kind);
    buf_put_bytes(&wrapped, head);
    enum status st = mesh_send2(mesh, node_id, endpoint, lane, MESH_PROJECT, buf_view(&wrapped), body);
    buf_deinit(&wrapped);
    return st;
}

bool project_unwrap(const struct mesh_frame *frame, uint32_t *out_project, struct mesh_frame *out)
{
    struct reader in = reader_of(frame->body);
    *out = *frame;
    *out_project = reader_u32(&in);
    out->kind = reader_u8(&in);
    if (in.failed || *out_project == PROJECT_DEFAULT) return false;
    out->body = reader_bytes(&in, reader_left(&in));
    return true;
}
