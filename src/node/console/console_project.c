/* console_project.c - what the console knows of a project in place of the cluster's status.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The internal tables tell the pages which models are in use, so that looking at one creates no partition. */
#include "base/release.h"
#include "data/access/project.h"
#include "node/console/console_internal.h"

enum status console_project(struct console_request *r)
{
    const struct project *project = access_project(data_access(r->data));
    const struct catalog *catalog = r->shard->catalog;
    json_put_text(&r->answer, "project", project != NULL ? project->name : NULL);
    json_put_text(&r->answer, "user", access_name(data_access(r->data), r->principal));
    json_put_text(&r->answer, "version", CAIRN_VERSION);
    json_begin_array(&r->answer, "tables");
    for (size_t i = 0; project != NULL && catalog != NULL && i < catalog->table_count; i++) {
        const struct catalog_table *table = &catalog->tables[i];
        if (definition_project(&table->is) != project->id || !definition_is_internal(&table->is)) continue;
        json_begin_object(&r->answer, NULL);
        json_put_u64(&r->answer, "id", table->id);
        json_put_text(&r->answer, "name", table->is.name);
        json_end_object(&r->answer);
    }
    json_end_array(&r->answer);
    return ST_OK;
}
