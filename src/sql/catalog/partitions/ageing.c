/* ageing.c - see ageing.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/partitions/ageing.h"

#include "base/hash.h"
#include "base/mutation.h"
#include "data/changes/holds.h"
#include "model/catalog/catalog_project.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/partitions/partition_directory.h"
#include "sql/catalog/txn/txn.h"

#define CLOCK_SPREAD_US (30 * SECOND_US) /* nodes take the same jump at different times */
enum { FUTURE_PERIODS_MAX = 100 };       /* beyond those that are made ahead */

/* A cluster never gives the id of a table twice. */
uint64_t ageing_origin(const struct sql_txn *txn)
{
    return hash_u64(data_cluster_number(txn->engine->options.data) + hash_u64(txn->database->table));
}

enum ageing_pause ageing_pause_of(const struct sql_txn *txn, const struct relation *table)
{
    const struct ageing *ageing = table->ageing;
    return ageing->pause == AGEING_RUNS && ageing->origin != ageing_origin(txn) ? AGEING_PAUSED_IN_COPY : ageing->pause;
}

static const char *interval_option(struct arena *arena, const char *name, struct interval span)
{
    struct buf text = {0};
    buf_printf(&text, "%s=", name);
    interval_format(span, &text);
    const char *option = arena_string(arena, buf_view(&text));
    buf_deinit(&text);
    return option;
}

size_t ageing_list_options(const struct relation *table, struct arena *arena, const char *out[AGEING_OPTIONS_MAX])
{
    const struct ageing *ageing = table->ageing;
    size_t count = 0;
    if (interval_is_set(ageing->every)) out[count++] = interval_option(arena, "partition_every", ageing->every);
    if (interval_is_set(ageing->keep)) out[count++] = interval_option(arena, "keep", ageing->keep);
    if (ageing->ahead != AGEING_AHEAD_DEFAULT) out[count++] = arena_printf(arena, "partitions_ahead=%u", ageing->ahead);
    if (ageing->ttl_number != 0)
        out[count++] = arena_printf(arena, "ttl_column=%s",
                                    table->columns[relation_column_by_number(table, ageing->ttl_number)].name);
    if (interval_is_set(ageing->ttl_after)) out[count++] = interval_option(arena, "ttl_after", ageing->ttl_after);
    out[count++] = arena_printf(arena, "ageing_time_zone=%s", ageing->zone_name);
    if (ageing->pause == AGEING_PAUSED_BY_OWNER) out[count++] = "ageing_paused=true";
    return count;
}

/* After `keep` has passed, all that was written before the jump is old by either clock. An owner who sets the options accepts the
 * clock as it is. */
int64_t ageing_removal_time(const struct relation *table, int64_t now_us, struct clock_leap leap)
{
    const struct ageing *ageing = table->ageing;
    int64_t doubt_us = ageing->ttl_number != 0 ? LEAP_DOUBT_MAX_US
                                               : (int64_t)MIN(interval_span(ageing->keep), LEAP_DOUBT_MAX_US);
    bool is_in_doubt = now_us >= leap.at_us - MIN(leap.size_us / 2, CLOCK_SPREAD_US) &&
                       now_us < leap.at_us + doubt_us && ageing->set_us < leap.at_us;
    return is_in_doubt && !MUTATION("ageing_trusts_leap") ? now_us - leap.size_us : now_us;
}

/* A zone that later rules lack counts as UTC. */
static struct time_scale scale_of(const struct relation *table, int column)
{
    struct time_scale scale = {table->columns[column].type};
    if (!time_zone_find(bytes_str(table->ageing->zone_name), &scale.zone)) scale.zone = (struct time_zone){0};
    return scale;
}

/* ---- partitions ---- */

struct time_scale ageing_partition_scale(const struct relation *parent)
{
    ASSERT(table_makes_partitions(parent));
    return scale_of(parent, partition_key_column(parent, 0));
}

static int64_t key_of_bound(uint32_t type, struct bytes bound)
{
    if (bound.n == 0) return TIMESTAMP_MINUS_INFINITY;
    struct reader in = reader_of(bound);
    struct arena unused = {0};
    struct value value;
    bool is_value = bound.p[0] != 0xff && value_decode_key(&unused, type, 0, &in, &value);
    arena_deinit(&unused);
    return is_value ? key_of_value(type, value) : TIMESTAMP_INFINITY;
}

struct period partition_period(const struct relation *parent, const struct relation *partition)
{
    const struct partition_bound *bound = &partition->partitioning->bound;
    uint32_t type = partition_key_type(parent, 0);
    ASSERT(bound->key_count == 2);
    return (struct period){key_of_bound(type, bound->keys[0]), key_of_bound(type, bound->keys[1])};
}

/* The rank of the first partition that ends after the key. */
static size_t rank_after(const struct partition_directory *directory, int64_t key)
{
    size_t low = 0, high = directory->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (partition_period(directory->parent, directory->partitions[middle]).hi <= key) low = middle + 1;
        else high = middle;
    }
    return low;
}

bool ageing_find_gap(struct sql_names *names, const struct relation *parent, int64_t key, struct period *out)
{
    const struct partition_directory *directory = partition_directory_of(names, parent);
    struct time_scale scale = ageing_partition_scale(parent);
    struct period gap = period_at(&scale, parent->ageing->every, key);
    size_t rank = rank_after(directory, key);
    if (rank != 0) gap.lo = MAX(gap.lo, partition_period(parent, directory->partitions[rank - 1]).hi);
    if (rank != directory->count) gap.hi = MIN(gap.hi, partition_period(parent, directory->partitions[rank]).lo);
    if (gap.hi > key) *out = gap;
    return gap.hi > key;
}

/* The key at which so many periods after the current one have ended. */
static int64_t end_of_periods(const struct relation *parent, int64_t now_us, uint32_t count)
{
    struct time_scale scale = ageing_partition_scale(parent);
    int64_t key = key_at_time(&scale, now_us);
    for (uint32_t i = 0; i <= count && key_has_period(key); i++) key = period_at(&scale, parent->ageing->every, key).hi;
    return key;
}

bool ageing_next_gap(struct sql_names *names, const struct relation *parent, int64_t now_us, int64_t from,
                     struct period *out)
{
    struct time_scale scale = ageing_partition_scale(parent);
    const struct partition_directory *directory = partition_directory_of(names, parent);
    int64_t end = end_of_periods(parent, now_us, parent->ageing->ahead);
    for (int64_t key = MAX(from, key_at_time(&scale, now_us)); key < end && key_has_period(key);) {
        if (ageing_find_gap(names, parent, key, out)) return true;
        key = partition_period(parent, directory->partitions[rank_after(directory, key)]).hi;
    }
    return false;
}

int64_t ageing_drop_time(const struct relation *parent, const struct relation *partition)
{
    if (parent->ageing == NULL || !interval_is_set(parent->ageing->keep) || partition->partitioning->bound.is_default)
        return TIMESTAMP_INFINITY;
    struct time_scale scale = ageing_partition_scale(parent);
    struct period period = partition_period(parent, partition);
    int64_t newest = MUTATION("partition_dropped_early") ? period.lo : period.hi;
    return time_add(&scale, time_of_key(&scale, newest), parent->ageing->keep, 1);
}

const struct relation *ageing_oldest(struct sql_names *names, const struct relation *parent, size_t rank)
{
    if (!table_makes_partitions(parent)) return NULL;
    const struct partition_directory *directory = partition_directory_of(names, parent);
    return rank < directory->count ? directory->partitions[rank] : NULL;
}

/* Once a project has half of its tables, dropped ones are no longer kept for undo (data_is_held_before). The other half is for them,
 * and for the project's other tables. */
size_t ageing_partitions_max(const struct relation *parent)
{
    const struct placement *placement = &parent->partitioning->handed_down;
    return placement->kind != PLACED_IN_DATABASE && placement->member_id == 0 ? PROJECT_TABLES_MAX * 7 / 8
                                                                              : PARTITIONS_MAX;
}

/* Stray keys must leave room for the partitions of the present. */
const char *ageing_refusal(struct sql_txn *txn, const struct relation *parent, int64_t key)
{
    const struct ageing *ageing = parent->ageing;
    struct time_scale scale = ageing_partition_scale(parent);
    int64_t now_us = sql_txn_clock_us(txn), began_us = MIN(txn->context.transaction_time_us, now_us);
    if (!key_has_period(key)) return "Partitions are made only for the years 1000 to 9000.";
    int64_t end_us = time_of_key(&scale, period_at(&scale, ageing->every, key).hi);
    if (interval_is_set(ageing->keep) && ageing_pause_of(txn, parent) == AGEING_RUNS &&
        time_add(&scale, end_us, ageing->keep, 1) <= began_us)
        return "The row is older than the table's option keep allows.";
    if (key >= key_at_time(&scale, now_us + DAY_US) &&
        key >= end_of_periods(parent, now_us, ageing->ahead + FUTURE_PERIODS_MAX))
        return "The row lies too far in the future. Raise the table's option partitions_ahead, or create its partition.";
    if (parent->followed) /* a further partition then waits for all writers, and so for this one */
        return "No partition is made for a row while a continuous view or a job follows the table.";
    bool is_of_present = end_us > began_us && key < end_of_periods(parent, now_us, ageing->ahead);
    if (!is_of_present && partition_count(parent) + ageing->ahead + 2 > ageing_partitions_max(parent))
        return "The table has as many partitions as it can have.";
    return NULL;
}

/* ---- rows ---- */

bool ageing_row_rule(struct sql_names *names, const struct relation *table, enum row_rule_kind kind,
                     struct row_rule *out)
{
    const struct ageing *ageing = table->ageing;
    if (ageing == NULL || (kind == BY_KEEP ? !interval_is_set(ageing->keep) : ageing->ttl_number == 0)) return false;
    const struct relation *top = kind == BY_KEEP ? partition_directory_of(names, table)->fallback : table;
    int column = kind == BY_KEEP ? partition_key_column(table, 0)
                                 : relation_column_by_number(table, ageing->ttl_number);
    if (top == NULL) return false;
    *out = (struct row_rule){table, top, column, scale_of(table, column),
                             kind == BY_KEEP ? ageing->keep : ageing->ttl_after};
    return true;
}

int64_t row_rule_cutoff(const struct row_rule *rule, int64_t time)
{
    return key_at_time(&rule->scale, time_add(&rule->scale, time, rule->life, -1));
}

static void list_leaves(struct sql_names *names, const struct relation *table, struct buf *out)
{
    if (table == NULL) return;
    if (!relation_is_partitioned(table)) buf_put(out, &table->oid, sizeof table->oid);
    for (size_t i = 0; i < partition_count(table); i++) list_leaves(names, partition_at(names, table, i), out);
}

void row_rule_list_leaves(struct sql_names *names, const struct row_rule *rule, struct buf *out)
{
    list_leaves(names, rule->top, out);
}

/* A hashed table's primary key has no order across its partition keys. */
const struct index *ageing_index_on(const struct relation *table, int column)
{
    bool is_hashed = table->placement.kind == PLACED_BY_HASH ||
                     (relation_is_partitioned(table) && table->partitioning->handed_down.kind == PLACED_BY_HASH);
    for (size_t i = 0; i < table->index_count; i++) {
        const struct index *index = &table->indexes[i];
        if (index->valid && !index->inverted && index->method == INDEX_BTREE && index->predicate_sql == NULL &&
            index->keys[0].column == column && index->keys[0].form == FORM_PLAIN && !(index->primary && is_hashed))
            return index;
    }
    return NULL;
}
