/* s3_project.c - finds the project of an S3 request.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The first of these decides: the endpoint's path or a bucket that is written NAME~PROJECT, a password or a token, and the id of the access
 * key in a signature. The first and the last prove nothing, so the request enters as a stranger. Its signature is then checked against the keys of that
 * project alone. A stranger takes none of the project's places for connections, or anybody could shut the project out. */
#include "data/access/project.h"
#include "data/backends.h"
#include "wire/http/http_project.h"
#include "wire/s3/s3_endpoint.h"
#include "wire/s3/s3_internal.h"

void s3_open_client(struct s3_request *r, struct blob_service *service)
{
    blob_client_open(&r->client, service, PRINCIPAL_NODE);
    r->client.requester.kind = REQUESTER_JUDGED;
    backend_request_use(http_transfer_listed(r->transfer), r->client.session, NULL, USE_LOCKS);
}

void s3_close_client(struct s3_request *r)
{
    backend_request_release(http_transfer_listed(r->transfer));
    blob_client_close(&r->client);
}

bool s3_is_in_project(const struct s3_request *r)
{
    return data_project(data_of(r->client.session)) != PROJECT_DEFAULT;
}

static enum status enter(struct s3_request *r, uint32_t project)
{
    if (project == PROJECT_DEFAULT || s3_is_in_project(r)) return ST_OK;
    enum status st = http_transfer_claim_project(r->transfer, project, &r->client.err);
    if (st != ST_OK) return st;
    struct data *data = http_transfer_data(r->transfer);
    s3_close_client(r);
    s3_open_client(r, data_servers(data)->files);
    r->access = data_access(data);
    if (r->principal.project != project)
        r->principal = (struct principal){0}; /* each project has a role with that id */
    return ST_OK;
}

enum status s3_enter_named_project(struct s3_request *r)
{
    struct s3_endpoint endpoint;
    if (s3_endpoint_parse(r->head->path, &endpoint)) {
        const struct project *named = policy_open_project(access_cluster_policy(r->access), endpoint.project);
        return named != NULL ? enter(r, named->id) : s3_refuse_stranger(r);
    }
    const char *mark = strchr(r->name.bucket, PROJECT_MARK);
    if (mark == NULL || r->bucket_in_host || !access_is_project_login(r->access, bytes_str(r->name.bucket)))
        return enter(r, r->principal.project);
    const struct project *project = policy_open_project(access_cluster_policy(r->access), bytes_str(mark + 1));
    if (project == NULL || mark == r->name.bucket) return s3_refuse_stranger(r);
    r->name.bucket = arena_string(&r->arena, bytes_of(r->name.bucket, (size_t)(mark - r->name.bucket)));
    return enter(r, project->id);
}

enum status s3_enter_project_of_key(struct s3_request *r, const char *key)
{
    struct principal owner = {0};
    if (access_is_project_key(r->access, bytes_str(key))) access_find_key(r->access, bytes_str(key), &owner);
    return enter(r, owner.project);
}

bool s3_checks_signature(const struct s3_request *r)
{
    return access_is_locked(r->access) || access_is_project_key(r->access, bytes_str(r->signature.key));
}
