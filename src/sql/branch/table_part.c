/* table_part.c - a key-value table as a part of a branch.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The copy bears the branch's id in its definition, as a restore gives tables other ids. It is hidden until the branch is published. */
#include <inttypes.h>

#include "base/mutation.h"
#include "data/bulk/table_copy.h"
#include "data/bulk/transfer.h"
#include "model/catalog/catalog_hold.h"
#include "model/catalog/catalog_vacated.h"
#include "router/admin/table_change.h"
#include "sql/branch/branch_internal.h"

enum { PINNED_IN_TIME_MS = 60000 }; /* with such a retention, the reader's pin keeps the history without a hold */
enum { OWN_HOLDS_MAX = 16 };        /* a cluster has few holds, so a branch of more parts takes one for all tables */

static const char *why_not_branched(struct gate *gate, const struct catalog_table *table)
{
    if (table->is.by.kind == EVERYWHERE) return "is a multi-master table";
    if (definition_replication(&table->is) == REPLICATION_PRIMARY) return "has primary replication";
    if (keys_have_parts(table->is.by)) return "is a round-robin table";
    if (table->salted_count != 0) return "has salted keys";
    return catalog_successor(gate_catalog(gate), table) != NULL ? "is being repartitioned" : NULL;
}

static enum status find_source(struct branch_work *work, const struct branch_part *part, struct catalog_table *out)
{
    const struct catalog_table *table = gate_table_named(branch_work_gate(work), data_project(data_of(work->session)),
                                                         bytes_str(part->source));
    *out = table != NULL ? *table : (struct catalog_table){0};
    if (table == NULL)
        return error_set(&work->err, ST_NOT_FOUND, "key-value table \"%s\" does not exist", part->source);
    const char *why = why_not_branched(branch_work_gate(work), table);
    return why == NULL ? ST_OK
                       : error_set(&work->err, ST_UNSUPPORTED, "key-value table \"%s\" %s, and can't be branched",
                                   part->source, why);
}

static enum status open_table(struct branching *b, struct branch_part *part)
{
    struct catalog_table source;
    enum status st = find_source(b->work, part, &source);
    if (st == ST_OK) buf_put(&b->tables, &source.id, sizeof source.id);
    return st == ST_OK ? definition_name(&source.is, bytes_str(part->name), &b->work->err) : st;
}

static enum status hold_table(struct branching *b, struct branch_part *part)
{
    struct catalog_table source;
    enum status st = find_source(b->work, part, &source);
    if (st != ST_OK || source.is.retention_ms >= PINNED_IN_TIME_MS) return st;
    return branching_hold(b, b->branch->part_count <= OWN_HOLDS_MAX ? source.id : HOLD_ALL_TABLES);
}

static enum status probe_table(struct branching *b, struct branch_part *part)
{
    struct catalog_table source;
    enum status st = find_source(b->work, part, &source);
    struct export_reader reader = {b->work->session, source.id, b->branch->moment};
    if (st == ST_OK && reader.moment < source.is.extra[TABLE_EXTRA_COPIED_AT] && b->is_of_the_past)
        st = error_set(&b->work->err, ST_NOT_FOUND, "key-value table \"%s\" did not exist at that time", part->source);
    if (st == ST_OK) st = export_reader_next(&reader, &(struct bytes){0}, &b->work->err);
    export_reader_deinit(&reader);
    return st;
}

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

/* Redis's SELECT creates the table db15 if no table has the number 15. A hidden stand-in of that name prevents it, so that the branch's
 * own clients do not take its number between the old copy and the new one. */
static enum status reserve_number(struct branching *b, struct branch_part *part)
{
    struct branch_work *work = b->work;
    struct table_change change = {.verb = TABLE_CREATE};
    if (part->redis_number == 0) return ST_OK;
    definition_init(&change.definition);
    change.definition.partitions = 1;
    change.definition.extra[TABLE_EXTRA_BRANCH] = b->branch->id;
    change.definition.extra[TABLE_EXTRA_HIDDEN] = 1;
    enum status st = definition_name(&change.definition, bytes_str(stand_in_name(work, part->redis_number)),
                                     &work->err);
    if (st == ST_OK) st = data_change_table(work->session, &change, &work->err);
    return st == ST_EXISTS ? ST_OK : st;
}

static enum status drop_stand_ins(struct branch_work *work, const struct branch *branch)
{
    enum status st = ST_OK;
    for (unsigned number = 1; st == ST_OK && number < TABLE_DATABASES; number++)
        st = change_own_table(work, branch, stand_in_name(work, number), TABLE_DROP);
    return st;
}

/* Applications count upwards, so branches take the highest. A reset keeps its number. 0: none is free. */
static uint8_t free_redis_number(struct data *data, uint8_t former)
{
    const struct catalog *catalog = gate_catalog(data_gate(data));
    bool taken[TABLE_DATABASES] = {true};
    for (size_t i = 0; i < catalog->table_count; i++)
        if (catalog->tables[i].is.database < TABLE_DATABASES &&
            definition_project(&catalog->tables[i].is) == data_project(data))
            taken[catalog->tables[i].is.database] = true;
    uint8_t number = former < TABLE_DATABASES && !taken[former] ? former : TABLE_DATABASES - 1;
    while (number != 0 && taken[number]) number--;
    return number;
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

/* Under this name a reset fills the copy, while the old one still has the part's. */
static const char *staged_name(struct branch_work *work, const struct branch *branch, const struct branch_part *part)
{
    return arena_printf(&work->arena, "reset.%016" PRIx64 ".%td", branch->id, part - branch->parts);
}

static enum status define_copy(struct branching *b, const struct catalog_table *source, const char *name,
                               struct table_definition *out)
{
    *out = source->is;
    out->colocated[0] = 0;
    out->database = TABLE_NO_DATABASE;
    out->extra[TABLE_EXTRA_BRANCH] = b->branch->id;
    out->extra[TABLE_EXTRA_HIDDEN] = 1;
    return definition_name(out, bytes_str(name), &b->work->err);
}

static enum status create_staged(struct branching *b, const struct branch_part *part,
                                 const struct catalog_table *source, uint32_t *out)
{
    struct table_definition copy;
    enum status st = define_copy(b, source, staged_name(b->work, b->branch, part), &copy);
    return st == ST_OK ? data_create_like(b->work->session, source->id, copy, out, &b->work->err) : st;
}

/* Creates the table under the part's name, or gives that name to the staged one. Another branch may take the number first. */
static enum status name_table(struct branching *b, struct branch_part *part, const struct catalog_table *source,
                              uint32_t *out)
{
    struct branch_work *work = b->work;
    struct table_definition copy;
    enum status st = define_copy(b, source, part->name, &copy);
    for (unsigned tries = 1; st == ST_OK; tries++) {
        bool is_numbered = source->is.database != TABLE_NO_DATABASE;
        part->redis_number = is_numbered ? free_redis_number(data_of(work->session), part->redis_number) : 0;
        copy.database = part->redis_number != 0 ? part->redis_number : TABLE_NO_DATABASE;
        struct table_change renaming = {TABLE_ALTER, copy, .former_name = staged_name(work, b->branch, part)};
        st = b->is_staged ? data_change_table(work->session, &renaming, &work->err)
                          : data_create_like(work->session, source->id, copy, out, &work->err);
        if (st != ST_EXISTS || tries == TABLE_DATABASES) return st;
        st = data_catch_up(work->session, &work->err);
        if (st == ST_OK) st = check_table_name(work, b->branch, part);
    }
    return st;
}

static enum status copy_table(struct branching *b, struct branch_part *part)
{
    struct catalog_table source;
    uint32_t copy = 0;
    enum status st = find_source(b->work, part, &source);
    struct export_reader reader = {b->work->session, source.id,
                                   MUTATION("branch_reads_newest_keys") ? 0 : b->branch->moment};
    if (st == ST_OK) st = b->is_staged ? create_staged(b, part, &source, &copy) : name_table(b, part, &source, &copy);
    if (st == ST_OK) st = data_copy_records(&reader, copy, branching_caller(b), &b->work->err);
    export_reader_deinit(&reader);
    return st;
}

static enum status rename_staged(struct branching *b, struct branch_part *part)
{
    struct catalog_table source;
    if (!b->is_staged) return ST_OK;
    enum status st = find_source(b->work, part, &source);
    return st == ST_OK ? name_table(b, part, &source, NULL) : st;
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

const struct part_class table_part = {ON_TABLE,
                                      open_table,
                                      hold_table,
                                      probe_table,
                                      reserve_number,
                                      copy_table,
                                      rename_staged,
                                      .show = show_table,
                                      .remove = remove_table,
                                      .check_name = check_table_name};
