/* database_part.c - a SQL database as a part of a suffixed branch, or as the unfinished copy of a template.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/branch/branch_internal.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/roles/defaults.h"

static enum status remove_database(struct branch_work *work, const struct branch *branch,
                                   const struct branch_part *part)
{
    uint32_t oid = (uint32_t)part->id, named;
    ASSERT(oid >= OID_FIRST_USER);
    if (branch->state == BRANCH_ABANDONED) return database_drop_tables(work->session, oid, &work->err);
    enum status st = database_registry_find(work->session, part->name, &named, &work->err);
    if (st == ST_OK && named == oid) st = database_remove(work->session, part->name, named, &work->err);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    /* After a failure, the end of the retention does this. */
    (void)!defaults_forget_database(data_of(work->session), oid, &(struct error){0});
    return ST_OK;
}

static bool has_database(const struct branch *branch, uint32_t oid)
{
    for (size_t i = 0; i < branch->part_count; i++)
        if (branch->parts[i].kind == BRANCH_DATABASE && branch->parts[i].id == oid) return true;
    return false;
}

enum status check_database_name(struct branch_work *work, const struct branch *branch, const struct branch_part *part)
{
    uint32_t oid;
    enum status st = database_registry_find(work->session, part->name, &oid, &work->err);
    if (st == ST_OK && !has_database(branch, oid)) return part_name_is_taken(work, BRANCH_DATABASE, part->name);
    return st == ST_NOT_FOUND ? ST_OK : st;
}

const struct part_class database_part = {ON_DATABASE, remove_database, check_database_name};
