/* table_part.c - a key-value table as a part of a suffixed branch.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The copy bears the branch's id in its definition, as a restore gives tables other ids. It is hidden until the branch is published. */
#include <inttypes.h>

#include "data/bulk/table_copy.h"
#include "data/bulk/transfer.h"
#include "model/catalog/catalog_vacated.h"
#include "router/admin/table_change.h"
#include "sql/branch/branch_internal.h"

/* The catalog finds a table by its name, so the epoch makes sure that it is still the branch's. */
static enum status change_own_table(struct branch_work *work, const struct branch *branch, const char *name,
                                    enum table_verb verb)
{
    for (;;) {
        const struct catalog_table *table = gate_any_table_named(branch_work_gate(work),
                                                                 data_project(data_of(work->session)), bytes_str(name));
        if (table == NULL || table->is.extra[TABLE_EXTRA_BRANCH] != branch->id) return ST_OK;
        struct table_change change = {(uint8_t)verb, table->is, TABLE_GIVEN_SHOWN, .if_epoch = table->epoch};
        hlc_t *filled_at = &change.definition.extra[TABLE_EXTRA_COPIED_AT];
        enum status st = verb == TABLE_ALTER ? data_table_time(work->session, table->id, filled_at, &work->err) : ST_OK;
        if (st == ST_OK) st = data_change_table(work->session, &change, &work->err);
        if (st != ST_STALE) return st == ST_NOT_FOUND ? ST_OK : st == ST_DENIED ? ST_BUSY : st;
        st = data_catch_up(work->session, &work->err);
        if (st != ST_OK) return st;
    }
}

static const char *stand_in_name(struct branch_work *work, unsigned number)
{
    return arena_printf(&work->arena, "db%u", number);
}

/* An unfinished reset has left hidden tables, which kept SELECT from taking the branch's numbers. */
static enum status drop_stand_ins(struct branch_work *work, const struct branch *branch)
{
    enum status st = ST_OK;
    for (unsigned number = 1; st == ST_OK && number < TABLE_DATABASES; number++)
        st = change_own_table(work, branch, stand_in_name(work, number), TABLE_DROP);
    return st;
}

static enum status check_table_name(struct branch_work *work, const struct branch *branch,
                                    const struct branch_part *part)
{
    const struct catalog_table *table = gate_any_table_named(
        branch_work_gate(work), data_project(data_of(work->session)), bytes_str(part->name));
    return table == NULL || table->is.extra[TABLE_EXTRA_BRANCH] == branch->id
               ? ST_OK
               : part_name_is_taken(work, part->kind, part->name);
}

/* Under this name an unfinished reset has left its copy. */
static const char *staged_name(struct branch_work *work, const struct branch *branch, const struct branch_part *part)
{
    return arena_printf(&work->arena, "reset.%016" PRIx64 ".%td", branch->id, part - branch->parts);
}

static enum status show_table(struct branch_work *work, const struct branch *branch, const struct branch_part *part)
{
    enum status st = drop_stand_ins(work, branch);
    return st == ST_OK ? change_own_table(work, branch, part->name, TABLE_ALTER) : st;
}

static enum status vacate_number(struct branch_work *work, unsigned number)
{
    char name[VACATED_SETTING_BYTES];
    uint32_t project = data_project(data_of(work->session));
    if (number == 0 || catalog_number_is_vacated(gate_catalog(branch_work_gate(work)), project, number)) return ST_OK;
    return data_set_setting(work->session, vacated_setting(project, number, name), "1", &work->err);
}

static enum status remove_table(struct branch_work *work, const struct branch *branch, const struct branch_part *part)
{
    enum status st = vacate_number(work, part->redis_number);
    if (st == ST_OK) st = drop_stand_ins(work, branch);
    if (st == ST_OK) st = change_own_table(work, branch, staged_name(work, branch, part), TABLE_DROP);
    return st == ST_OK ? change_own_table(work, branch, part->name, TABLE_DROP) : st;
}

const struct part_class table_part = {ON_TABLE, remove_table, check_table_name, show_table};
