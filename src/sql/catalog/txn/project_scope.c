/* project_scope.c - see project_scope.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/txn/project_scope.h"

#include "data/access/project.h"
#include "data/projects.h"

struct sql_engine *engine_of_shard(struct sql_engine *engine)
{
    struct data *data = engine->options.data;
    return data_project(data) == PROJECT_DEFAULT ? engine : data_servers(data_of_default_project(data))->sql;
}

uint32_t sql_txn_project(const struct sql_txn *txn) { return runtime_project(&txn->runtime); }
bool sql_txn_is_in_project(const struct sql_txn *txn) { return sql_txn_project(txn) != PROJECT_DEFAULT; }

const char *sql_txn_project_name(const struct sql_txn *txn)
{
    const struct project *project = sql_txn_is_in_project(txn) ? access_project(data_access(txn->engine->options.data))
                                                               : NULL;
    return project != NULL ? project->name : NULL;
}

bool project_refuse(struct sql_txn *txn, const char *what, struct sql_error *err)
{
    struct error refusal;
    return data_refuse_in_project(txn->engine->options.data, what, &refusal) == ST_OK ||
           sql_fail(err, "42501", "%s", refusal.text);
}

/* A node may reach servers that trust it, such as its own cluster while that has no users. A project must not borrow that trust. */
bool project_check_host(struct sql_runtime *runtime, const char *address, struct sql_error *err)
{
    if (runtime_project(runtime) == PROJECT_DEFAULT) return true;
    for (const char *rest = data_servers(runtime->engine->options.data)->outside_hosts; *rest != 0;
         rest += strspn(rest, ", ")) {
        struct bytes allowed = bytes_of(rest, strcspn(rest, ", "));
        if (bytes_equal(allowed, bytes_str(address))) return true;
        rest += allowed.n;
    }
    sql_error_set(err, "42501", "a project may not connect to %s", address);
    return sql_hint(err, "The cluster's operator can add it to the setting project-hosts of all nodes.");
}

const char *project_role_name(struct sql_txn *txn, const char *name)
{
    const char *mark = name != NULL ? strchr(name, PROJECT_MARK) : NULL;
    const char *project = mark != NULL && mark != name ? sql_txn_project_name(txn) : NULL;
    if (project == NULL) return name;
    struct bytes given = bytes_str(mark + 1), own = bytes_str(project);
    if (strlen(name) == ROLE_NAME_MAX) own.n = MIN(own.n, given.n); /* the parser cuts a longer identifier */
    if (!bytes_equal(given, own)) return name;
    return arena_string(&txn->arena, bytes_of(name, (size_t)(mark - name)));
}
