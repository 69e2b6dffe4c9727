/* console_project.c - who has signed in, and what the console knows of a project in place of the cluster's status.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The internal tables tell the pages which models are in use, so that looking at one creates no partition. */
#include "base/release.h"
#include "data/access/project.h"
#include "node/console/console_internal.h"
#include "node/project/project_pages.h"
#include "node/project/use_http.h"

bool console_may(const struct console_request *r, unsigned privileges)
{
    struct error refusal;
    return access_check(data_access(r->data), r->principal, (struct access_object){ON_CLUSTER}, privileges, &refusal) ==
           ST_OK;
}

/* Measuring can take two seconds, so only the dashboard asks for it. If it fails, the answer has the limits alone. */
static void put_use(struct console_request *r)
{
    struct cluster_use use = {0};
    struct error ignored;
    bool is_measured = cluster_use_gather(r->data, &use, &ignored) == ST_OK;
    const struct project *project = access_project(data_access(r->data));
    if (project != NULL) project_put_use(r->shard, project, is_measured ? &use : NULL, &r->answer);
    cluster_use_deinit(&use);
}

enum status console_project(struct console_request *r)
{
    const struct project *project = access_project(data_access(r->data));
    if (r->shard->catalog == NULL || r->shard->gate == NULL)
        return error_set(&r->err, ST_UNAVAILABLE, "this node has no catalog yet");
    json_put_text(&r->answer, "project", project != NULL ? project->name : NULL);
    json_put_text(&r->answer, "user", access_name(data_access(r->data), r->principal));
    json_put_bool(&r->answer, "administers", console_may(r, MAY_ADMINISTER));
    json_put_bool(&r->answer, "reads", console_may(r, MAY_READ));
    json_put_bool(&r->answer, "monitors", console_may(r, MAY_MONITOR));
    json_put_text(&r->answer, "version", CAIRN_VERSION);
    project_put_nodes(&r->answer, r->shard);
    project_put_tables(&r->answer, r->shard, data_project(r->data));
    if (project != NULL && json_is_true(json_object_get(r->body, "use")) && console_may(r, MAY_MONITOR)) put_use(r);
    return ST_OK;
}
