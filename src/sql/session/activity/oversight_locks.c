/* oversight_locks.c - lists the locks of a project for the cluster's administrator.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/buf_array.h"
#include "base/map.h"
#include "data/projects.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "sql/session/activity/oversight.h"
#include "sql/session/locks/blocking.h"

static bool has_table(struct data *data, uint32_t project)
{
    const struct catalog *catalog = gate_catalog(data_gate(data));
    for (size_t i = 0; catalog != NULL && i < catalog->table_count; i++)
        if (definition_project(&catalog->tables[i].is) == project) return true;
    return false;
}

/* Only a project that has locks is asked for its sessions, because that opens its servers on every shard. */
void oversight_visit_locks(struct data *data, const struct project_answer *project, uint64_t timeout_ns,
                           const struct lock_visitor *visitor)
{
    struct data *own = has_table(data, project->id) ? data_of_project(data, project->id) : NULL;
    if (own == NULL) return;
    struct data_session *session = data_session_open(own, PRINCIPAL_NODE);
    struct kept_locks locks = {0};
    struct map sessions = {0};
    struct error err;
    data_set_deadline(session, timeout_ns);
    if (blocking_read_locks(session, &locks, &err) != ST_OK && !data_stopping(own))
        visitor->failure(visitor->ctx, project->name, &err);
    size_t count = BUF_COUNT(locks.list, struct data_lock_info);
    if (count != 0 && !data_stopping(own)) blocking_find_sessions(data_servers(own)->sql, &sessions);
    for (size_t i = 0; i < count; i++) {
        const struct data_lock_info *lock = &BUF_ITEMS(locks.list, struct data_lock_info)[i];
        void *process_id = lock->transaction != 0 ? map_get(&sessions, lock->transaction) : NULL;
        visitor->lock(visitor->ctx, project->name, lock, (uint32_t)(uintptr_t)process_id);
    }
    map_deinit(&sessions);
    kept_locks_deinit(&locks);
    data_session_close(session);
}
