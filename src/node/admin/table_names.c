/* table_names.c - see table_names.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/admin/table_names.h"

#include "data/access/project.h"

void put_qualified_name(struct json *j, const char *key, const struct shard *s, const struct catalog_table *table)
{
    uint32_t id = definition_project(&table->is);
    const struct project *project = policy_project(access_policy(s->access), id);
    struct buf name = {0};
    buf_put_bytes(&name, bytes_str(table->is.name));
    if (project != NULL && project->state == PROJECT_OPEN) buf_printf(&name, "%c%s", PROJECT_MARK, project->name);
    else if (id != PROJECT_DEFAULT) buf_printf(&name, "%c%u", PROJECT_MARK, id);
    json_put_bytes(j, key, buf_view(&name));
    buf_deinit(&name);
}

const struct catalog_table *table_of_qualified_name(const struct shard *s, const char *name)
{
    const char *mark = strchr(name, PROJECT_MARK);
    if (mark == NULL) return catalog_table_named(s->catalog, PROJECT_DEFAULT, bytes_str(name));
    const struct project *project = policy_open_project(access_policy(s->access), bytes_str(mark + 1));
    return project != NULL ? catalog_table_named(s->catalog, project->id, bytes_of(name, (size_t)(mark - name))) : NULL;
}
