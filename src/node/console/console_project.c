/* console_project.c - what the console knows of a project in place of the cluster's status.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The internal tables tell the pages which models are in use, so that looking at one creates no partition. */
#include "base/release.h"
#include "data/access/project.h"
#include "node/console/console_internal.h"
#include "node/project/project_pages.h"

enum status console_project(struct console_request *r)
{
    const struct project *project = access_project(data_access(r->data));
    struct error refusal;
    if (r->shard->catalog == NULL || r->shard->gate == NULL)
        return error_set(&r->err, ST_UNAVAILABLE, "this node has no catalog yet");
    json_put_text(&r->answer, "project", project != NULL ? project->name : NULL);
    json_put_text(&r->answer, "user", access_name(data_access(r->data), r->principal));
    json_put_bool(&r->answer, "administers",
                  access_check(data_access(r->data), r->principal, (struct access_object){ON_CLUSTER}, MAY_ADMINISTER,
                               &refusal) == ST_OK);
    json_put_text(&r->answer, "version", CAIRN_VERSION);
    project_put_nodes(&r->answer, r->shard);
    project_put_tables(&r->answer, r->shard, data_project(r->data));
    return ST_OK;
}
