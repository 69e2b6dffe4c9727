/* placement_ddl.c - the options that say how a table's rows and its indexes' entries are partitioned and replicated.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "router/gate/gate.h"
#include "scalar/value/array.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/ddl/ddl_internal.h"
#include "sql/ddl/indexes/index_method.h"
#include "sql/ddl/partitions/ageing_ddl.h"
#include "sql/ddl/placement/regional_ddl.h"
#include "sql/ddl/prove.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/types/collation.h"
#include "table/definition.h"

enum { DEFAULT_HASH_PARTITIONS = 12, INDEX_BUCKETS_MAX = 256 };

enum option { PARTITIONING, PARTITIONS, KEY, COLOCATE_WITH, REPLICAS, SPLIT_AT, OPTION_COUNT };
static const char *const option_names[] = {"partitioning",  "partitions", "key",
                                           "colocate_with", "replicas",   "split_at"};

static enum option option_named(const char *name)
{
    enum option option = 0;
    while (option < OPTION_COUNT && strcmp(option_names[option], name) != 0) option++;
    return option;
}

bool placement_is_asked(PgQuery__Node *const *options, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (option_named(options[i]->def_elem->defname) != OPTION_COUNT) return true;
    return home_is_asked(options, count);
}

bool ddl_check_table_options(struct ddl *ddl, PgQuery__Node *const *options, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!placement_is_asked(options + i, 1) && !ageing_is_asked(options + i, 1) &&
            !ddl_check_storage_options(ddl, options + i, 1))
            return false;
    return true;
}

static bool read_count(struct ddl *ddl, const char **texts, enum option option, unsigned max, uint32_t *out)
{
    char *end;
    unsigned long number = strtoul(texts[option], &end, 10);
    *out = (uint32_t)number;
    return (*end == 0 && number >= 1 && number <= max) ||
           sql_fail(ddl->err, "22023", "%s must be a number from 1 to %u%s", option_names[option], max,
                    option == REPLICAS ? ", or 'all'" : "");
}

/* Values between commas, quoted as in the text of an array where they need it. */
static bool read_list(struct ddl *ddl, const char *text, uint32_t type, struct value *out)
{
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    return value_from_text(&context, type_array_of(type), -1, bytes_str(arena_printf(ddl->arena, "{%s}", text)), out);
}

static bool read_key(struct ddl *ddl, struct relation *table, const char *text)
{
    struct placement *placement = &table->placement;
    const struct index *primary = relation_primary(table);
    if (text == NULL && placement->key_count != 0) return placement_check(ddl, table); /* the key that it had */
    placement->key_count = 0;
    for (size_t k = 0; text == NULL && placement->kind == PLACED_BY_HASH && primary != NULL && k < primary->key_count;
         k++)
        *OBJECT_APPEND(table, placement->key_numbers,
                       placement->key_count) = table->columns[primary->keys[k].column].number;
    struct value names;
    if (text != NULL && !read_list(ddl, text, TYPE_TEXT, &names)) return false;
    if (text != NULL && array_count(names) > INDEX_KEYS_MAX)
        return sql_fail(ddl->err, "54011", "a partition key can have at most %d columns", INDEX_KEYS_MAX);
    for (size_t i = 0; text != NULL && i < array_count(names); i++) {
        int column;
        if (!ddl_find_column(ddl, table, arena_string(ddl->arena, value_view(array_at(names, i))), &column))
            return false;
        if (!type_is_ordered(table->columns[column].type))
            return sql_fail(ddl->err, "42704", "column \"%s\" can't be a partition key: its type has no equality",
                            table->columns[column].name);
        *OBJECT_APPEND(table, placement->key_numbers, placement->key_count) = table->columns[column].number;
    }
    if (placement->kind == PLACED_BY_HASH && placement->key_count == 0)
        return sql_fail(ddl->err, "42P16", "a table that is partitioned by hash needs a primary key or the option key");
    return placement_check(ddl, table);
}

static bool check_local(struct ddl *ddl, const struct relation *table, const struct index *index)
{
    if (table->placement.kind != PLACED_BY_HASH)
        return sql_fail(ddl->err, "42P16", "local index \"%s\" needs a table that is partitioned by hash", index->name);
    for (size_t i = 0; index->unique && i < table->placement.key_count; i++)
        if (placement_key_position(table, index, i) == index->key_count)
            return sql_fail(ddl->err, "0A000", "unique local index \"%s\" must include \"%s\", of the partition key",
                            index->name,
                            table->columns[relation_column_by_number(table, table->placement.key_numbers[i])].name);
    return true;
}

/* Rows are placed by the bytes of their key. A composite key that an earlier release has accepted stays as it is. */
static bool check_collation(struct ddl *ddl, const struct relation *table, const struct column *column)
{
    const struct relation *original = prove_original(ddl, table->oid);
    const char *recipe;
    for (size_t i = 0; original != NULL && !type_is_collatable(column->type) && i < original->placement.key_count; i++)
        if (original->placement.key_numbers[i] == column->number &&
            original->columns[relation_column_by_number(original, column->number)].type == column->type)
            return true;
    return collation_find_recipe(ddl, column->type, column->collation, KEY_FOR_INDEX, &recipe) &&
           (recipe == NULL || sql_unsupported(ddl->err, "a partition key with a nondeterministic collation"));
}

bool placement_check(struct ddl *ddl, const struct relation *table)
{
    bool hands_down = relation_is_partitioned(table) && table->placement.kind == PLACED_IN_DATABASE;
    const struct placement *placement = hands_down ? &table->partitioning->handed_down : &table->placement;
    const struct index *primary = relation_primary(table);
    for (size_t i = 0; i < placement->key_count; i++) {
        int column = relation_column_by_number(table, placement->key_numbers[i]);
        if (column < 0) return sql_fail(ddl->err, "42P16", "cannot drop a column of the partition key");
        if (!check_collation(ddl, table, &table->columns[column])) return false;
        size_t at = 0, count = primary != NULL ? primary->key_count : 0;
        while (at < count && primary->keys[at].column != column) at++;
        if (placement->kind == PLACED_BY_RANGE && (at == count || at != i))
            return sql_fail(ddl->err, "0A000", "the primary key of \"%s\" must begin with its range partition key",
                            table->name);
        if (primary != NULL && at == count)
            return sql_fail(ddl->err, "0A000", "the primary key of \"%s\" must include \"%s\", of its partition key",
                            table->name, table->columns[column].name);
    }
    for (size_t i = 0; i < table->index_count; i++)
        if (table->indexes[i].local_id != 0 && !check_local(ddl, table, &table->indexes[i])) return false;
    return true;
}

static bool join_group(struct ddl *ddl, struct placement *placement, const struct relation *base)
{
    placement->group_oid = base->placement.group_oid;
    if (table_is_in_group(base)) placement->home_oid = base->placement.home_oid;
    placement->partitions = base->placement.partitions;
    placement->replicas = base->placement.replicas;
    return catalog_lock(ddl->txn, base, DATA_KEY_SHARE, ddl->err);
}

static bool colocate(struct ddl *ddl, struct relation *table, const char **texts)
{
    struct placement *placement = &table->placement;
    const char *name = texts[COLOCATE_WITH];
    const struct relation *base = schema_find_relation(&ddl->txn->names, NULL, name);
    for (const char *dot = strchr(name, '.'); base == NULL && dot != NULL; dot = strchr(dot + 1, '.'))
        base = schema_find_relation(&ddl->txn->names, arena_string(ddl->arena, bytes_of(name, (size_t)(dot - name))),
                                    dot + 1);
    if (base == NULL) return sql_fail(ddl->err, "42P01", "relation \"%s\" does not exist", name);
    if (base->oid == table->oid) return sql_fail(ddl->err, "22023", "a table can't be colocated with itself");
    const struct placement *theirs = &base->placement;
    if (placement->kind != PLACED_BY_HASH || theirs->kind != PLACED_BY_HASH)
        return sql_fail(ddl->err, "0A000", "only tables that are partitioned by hash can be colocated");
    if (texts[PARTITIONING] != NULL && (strcmp(texts[PARTITIONING], "group") == 0) != table_is_in_group(base))
        return sql_fail(ddl->err, "22023", "a colocated table has the partitioning of \"%s\"", base->name);
    placement->member_id = theirs->member_id; /* until it gets its own */
    if (placement->key_count != theirs->key_count)
        return sql_fail(ddl->err, "42P16", "the partition key must have %zu columns, as that of \"%s\" has",
                        theirs->key_count, base->name);
    if ((texts[PARTITIONS] != NULL && placement->partitions != theirs->partitions) ||
        (texts[REPLICAS] != NULL && placement->replicas != theirs->replicas))
        return sql_fail(ddl->err, "22023", "a colocated table has the partitions and replicas of \"%s\"", base->name);
    return join_group(ddl, placement, base);
}

static bool range_borders(struct ddl *ddl, struct relation *table, const char **texts, struct buf *out)
{
    struct placement *placement = &table->placement;
    struct value values = {0};
    const struct index *primary = relation_primary(table);
    if (texts[SPLIT_AT] != NULL && (primary == NULL || !type_array_of(primary->keys[0].type)))
        return sql_fail(ddl->err, "42P16", "split_at needs a primary key whose first column is no array");
    if (texts[SPLIT_AT] != NULL && !read_list(ddl, texts[SPLIT_AT], primary->keys[0].type, &values)) return false;
    size_t count = texts[SPLIT_AT] != NULL ? array_count(values) : 0;
    if (texts[PARTITIONS] != NULL && placement->partitions != count + 1) {
        sql_error_set(ddl->err, "22023", "a range table of %u partitions needs %u values in split_at",
                      placement->partitions, placement->partitions - 1);
        return sql_hint(ddl->err, "Without both options it begins with one partition, and is split as it grows.");
    }
    placement->partitions = (uint32_t)count + 1;
    placement->split_at = object_text(table, texts[SPLIT_AT]);
    struct buf key = {0};
    for (size_t i = 0; i < count; i++) {
        buf_clear(&key);
        value_encode_key(primary->keys[0].type, array_at(values, i), 0, &key);
        buf_put_lp(out, buf_view(&key));
    }
    buf_deinit(&key);
    return true;
}

static void hash_borders(uint32_t partitions, struct buf *out)
{
    for (uint32_t i = 1; i < partitions; i++) {
        uint8_t border[2];
        put_be16(border, placement_first_hash(partitions, i));
        buf_put_lp(out, bytes_of(border, sizeof border));
    }
}

/* Starts from what the table had, as far as that still applies. A new table had nothing. */
static bool read_options(struct ddl *ddl, struct relation *table, const char **texts, uint32_t home_oid)
{
    struct placement *placement = &table->placement, had = *placement;
    const char *kind = texts[PARTITIONING];
    if (kind == NULL && had.kind != PLACED_IN_DATABASE && texts[SPLIT_AT] == NULL && texts[COLOCATE_WITH] == NULL)
        kind = had.member_id != 0 ? "group" : had.kind == PLACED_BY_HASH ? "hash" : "range";
    if (kind == NULL)
        kind = texts[SPLIT_AT] == NULL && (texts[PARTITIONS] || texts[KEY] || texts[COLOCATE_WITH]) ? "hash" : "range";
    bool group = strcmp(kind, "group") == 0, hash = group || strcmp(kind, "hash") == 0;
    if (!hash && strcmp(kind, "range") != 0)
        return sql_fail(ddl->err, "22023", "partitioning must be hash, group or range");
    if (hash && texts[SPLIT_AT] != NULL) return sql_fail(ddl->err, "22023", "split_at is for range partitioning");
    if (had.kind != (hash ? PLACED_BY_HASH : PLACED_BY_RANGE))
        *placement = (struct placement){.kind = hash ? PLACED_BY_HASH : PLACED_BY_RANGE,
                                        .partitions = DEFAULT_HASH_PARTITIONS,
                                        .replicas = had.replicas};
    placement->home_oid = placement->group_oid = home_oid;
    placement->member_id = group ? home_oid : 0; /* until it gets its own */
    if (texts[SPLIT_AT] == NULL) texts[SPLIT_AT] = placement->split_at;
    if (texts[REPLICAS] != NULL && strcmp(texts[REPLICAS], "all") == 0) placement->replicas = PLACEMENT_ALL_NODES;
    else if (texts[REPLICAS] != NULL && !read_count(ddl, texts, REPLICAS, TABLE_REPLICAS_MAX, &placement->replicas))
        return false;
    return (texts[PARTITIONS] == NULL ||
            read_count(ddl, texts, PARTITIONS, TABLE_PARTITIONS_MAX, &placement->partitions)) &&
           read_key(ddl, table, texts[KEY]) && (texts[COLOCATE_WITH] == NULL || colocate(ddl, table, texts));
}

/* Makes the Cairn table that `home_oid` was to name, unless the table has joined a group instead. */
static bool create_home(struct ddl *ddl, struct relation *table, const char **texts, uint32_t home_oid)
{
    struct buf borders = {0};
    struct placement *placement = &table->placement;
    bool is_member = table_is_in_group(table);
    if (is_member && !catalog_new_oid(ddl->txn, &placement->member_id, ddl->err)) return false;
    if (placement->home_oid != home_oid) return placement_join(ddl->txn, table, ddl->err);
    if (placement->kind == PLACED_BY_HASH && placement->group_oid == placement->home_oid)
        hash_borders(placement->partitions, &borders);
    bool ok = (placement->kind != PLACED_BY_RANGE || range_borders(ddl, table, texts, &borders)) &&
              placement_create(ddl->txn, table, buf_view(&borders), ddl->err);
    buf_deinit(&borders);
    return ok && (!is_member || placement_join(ddl->txn, table, ddl->err));
}

static bool place_at_home(struct ddl *ddl, struct relation *table, PgQuery__Node *const *options, size_t count,
                          uint32_t home_oid)
{
    const char *texts[OPTION_COUNT] = {0};
    for (size_t i = 0; i < count; i++)
        if (option_named(options[i]->def_elem->defname) != OPTION_COUNT)
            return sql_fail(ddl->err, "0A000", "parameter \"%s\" is not supported for a table with a LOCALITY",
                            options[i]->def_elem->defname);
    if (!home_read_options(ddl, table, options, count) || !placement_check(ddl, table)) return false;
    if (table->placement.kind == PLACED_IN_DATABASE) return true;
    table->placement.home_oid = table->placement.group_oid = home_oid;
    texts[SPLIT_AT] = table->placement.split_at;
    return create_home(ddl, table, texts, home_oid);
}

static bool read_texts(struct ddl *ddl, PgQuery__Node *const *options, size_t count, const char **texts)
{
    for (size_t i = 0; i < count; i++) {
        const PgQuery__DefElem *given = options[i]->def_elem;
        enum option option = option_named(given->defname);
        if (option == OPTION_COUNT) continue;
        if (texts[option] != NULL)
            return sql_fail(ddl->err, "22023", "parameter \"%s\" specified more than once", given->defname);
        texts[option] = option_text(given, ddl->arena);
        if (texts[option] == NULL) return sql_fail(ddl->err, "22023", "parameter \"%s\" needs a value", given->defname);
    }
    return true;
}

static bool place(struct ddl *ddl, struct relation *table, PgQuery__Node *const *options, size_t count,
                  uint32_t home_oid)
{
    _Static_assert(PLACEMENT_ALL_NODES == TABLE_ON_ALL_NODES, "it is passed on as it is");
    const char *texts[OPTION_COUNT] = {0};
    if (table->temporary) return sql_unsupported(ddl->err, "partitioning or replicating a temporary table");
    if (home_is_asked(options, count) || table_has_home(table))
        return place_at_home(ddl, table, options, count, home_oid);
    if (!read_texts(ddl, options, count, texts)) return false;
    if (!read_options(ddl, table, texts, home_oid) || !create_home(ddl, table, texts, home_oid)) return false;
    group_localize_indexes(table);
    return true;
}

bool placement_renew(struct ddl *ddl, struct relation *table, const struct relation *beside)
{
    struct placement *placement = &table->placement;
    const char *texts[OPTION_COUNT] = {[SPLIT_AT] = placement->split_at};
    if (placement->kind == PLACED_IN_DATABASE) return true;
    uint32_t home_oid;
    if (!catalog_new_oid(ddl->txn, &home_oid, ddl->err)) return false;
    placement->group_oid = placement->home_oid = home_oid;
    return (beside == NULL || join_group(ddl, placement, beside)) && create_home(ddl, table, texts, home_oid);
}

bool placement_apply(struct ddl *ddl, struct relation *table, PgQuery__Node *const *options, size_t count)
{
    return !placement_is_asked(options, count) ||
           (ddl_check_administrator(ddl) && place(ddl, table, options, count, table->oid));
}

bool placement_change(struct ddl *ddl, struct relation *table, PgQuery__Node *const *options, size_t count)
{
    uint32_t home_oid;
    return catalog_new_oid(ddl->txn, &home_oid, ddl->err) && place(ddl, table, options, count, home_oid);
}

/* ---- tables with PARTITION BY ---- */

/* The options are read as if the parent itself were to be placed, so its keys are checked against them. */
bool placement_hand_down(struct ddl *ddl, struct relation *parent, PgQuery__Node *const *options, size_t count,
                         bool resets)
{
    struct placement *placement = &parent->placement, *handed_down = &parent->partitioning->handed_down;
    const char *texts[OPTION_COUNT] = {0};
    struct buf borders = {0};
    struct error cause;
    if (!ddl_check_administrator(ddl)) return false;
    if (resets) {
        *handed_down = (struct placement){0};
        return repartition_check_reset(ddl, options, count);
    }
    if (parent->temporary) return sql_unsupported(ddl->err, "partitioning or replicating a temporary table");
    if (gate_require_version(data_gate(data_of(ddl->txn->data)), FEATURE_AGEING, "options that partitions inherit",
                             &cause) != ST_OK)
        return sql_fail(ddl->err, "0A000", "%s", cause.text);
    *placement = *handed_down;
    bool ok = read_texts(ddl, options, count, texts) && read_options(ddl, parent, texts, parent->oid) &&
              (placement->kind != PLACED_BY_RANGE || range_borders(ddl, parent, texts, &borders));
    buf_deinit(&borders);
    *handed_down = *placement;
    *placement = (struct placement){0};
    handed_down->home_oid = 0;
    if (texts[COLOCATE_WITH] == NULL) handed_down->group_oid = 0;
    return ok;
}

static bool is_laid_out_as(const struct placement *a, const struct placement *b)
{
    return a->kind == b->kind && a->key_count == b->key_count && a->partitions == b->partitions &&
           a->replicas == b->replicas && (a->member_id != 0) == (b->member_id != 0);
}

/* The table that a new partition is colocated with, or NULL. With partitioning = 'group', the partitions are one group. */
static const struct relation *find_neighbour(struct ddl *ddl, const struct relation *parent)
{
    const struct placement *wanted = &parent->partitioning->handed_down;
    const struct relation *table;
    for (uint32_t after = 0;
         (wanted->group_oid != 0 || wanted->member_id != 0) &&
         (table = schema_next_linked(&ddl->txn->names, link_of_id(LINK_PLACED, 0), &after)) != NULL;)
        if (is_laid_out_as(&table->placement, wanted) &&
            (wanted->group_oid != 0 ? table->placement.group_oid == wanted->group_oid
                                    : partition_parent_oid(table) == parent->oid))
            return table;
    return NULL;
}

bool placement_inherit(struct ddl *ddl, uint32_t partition_oid)
{
    const struct relation *current = ddl_object(ddl, partition_oid),
                          *parent = partition_parent(&ddl->txn->names, current);
    if (parent == NULL || parent->partitioning->handed_down.kind == PLACED_IN_DATABASE)
        return placement_check(ddl, current);
    struct relation *table = ddl_edit(ddl, partition_oid);
    if (table == NULL) return false;
    struct placement inherited = parent->partitioning->handed_down;
    inherited.split_at = object_text(table, inherited.split_at);
    inherited.key_numbers = ARENA_ARRAY(object_arena(table), int16_t, inherited.key_count + 1);
    for (size_t i = 0; i < inherited.key_count; i++) {
        int column = relation_column_by_number(parent, parent->partitioning->handed_down.key_numbers[i]);
        ASSERT(column >= 0); /* placement_check keeps it */
        inherited.key_numbers[i] = table->columns[relation_find_column(table, parent->columns[column].name)].number;
    }
    *(relation_is_partitioned(table) ? &table->partitioning->handed_down : &table->placement) = inherited;
    if (!placement_check(ddl, table) || !placement_renew(ddl, table, find_neighbour(ddl, parent))) return false;
    group_localize_indexes(table);
    return ddl_store(ddl, table);
}

/* ---- indexes ---- */

static bool read_index_option(struct ddl *ddl, struct relation *table, struct index *index,
                              PgQuery__Node *const *option)
{
    const PgQuery__DefElem *given = (*option)->def_elem;
    if (strcmp(given->defname, "cache") == 0)
        return sql_fail(ddl->err, "0A000", "the storage parameter \"cache\" is for tables, not for indexes");
    if (strcmp(given->defname, "local") == 0) {
        bool local;
        if (!option_bool(given, ddl->arena, &local, ddl->err)) return false;
        index->local_id = local ? index->oid : 0;
        return true;
    }
    if (strcmp(given->defname, "buckets") != 0) return index_keep_option(ddl, table, index, option, false);
    const char *text = option_text(given, ddl->arena);
    uint64_t buckets;
    if (text == NULL || !bytes_to_u64(bytes_str(text), &buckets) || buckets < 2 || buckets > INDEX_BUCKETS_MAX)
        return sql_fail(ddl->err, "22023", "buckets must be a number from 2 to %d", INDEX_BUCKETS_MAX);
    index->buckets = (uint32_t)buckets;
    return true;
}

bool index_apply_options(struct ddl *ddl, struct relation *table, struct index *index, PgQuery__Node *const *options,
                         size_t count)
{
    bool is_placed = false;
    for (size_t i = 0; i < count; i++) {
        const char *name = options[i]->def_elem->defname;
        is_placed = is_placed || strcmp(name, "local") == 0;
        for (size_t k = 0; k < i; k++)
            if (strcmp(options[k]->def_elem->defname, name) == 0)
                return sql_fail(ddl->err, "22023", "parameter \"%s\" specified more than once", name);
        if (!read_index_option(ddl, table, index, options + i)) return false;
    }
    if (!is_placed) group_localize_index(table, index);
    if (index->buckets == 0 && index->local_id == 0) return true;
    if (index->buckets != 0 && index->local_id != 0)
        return sql_fail(ddl->err, "22023", "an index can have buckets or be local, but not both");
    if (index->method != INDEX_BTREE) return sql_unsupported(ddl->err, "a hashed or local index of this method");
    if (index_is_of_elements(index)) return sql_unsupported(ddl->err, INDEX_OF_ELEMENTS " in a hashed or local index");
    if (index->primary) {
        sql_error_set(ddl->err, "0A000", "the options buckets and local are not supported for a primary key");
        return sql_hint(ddl->err,
                        "The rows are stored by their primary key. Give the table the option partitioning = 'hash'.");
    }
    return true;
}
