/* object.c - the memory and the stored form of one object of a database.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The stored form is a format byte, then the fields in the order of transfer_object. A number is a zigzag varint, a
 * text is a varint of its length plus one (0: NULL) and its bytes, and an array is its count and its items. One
 * function lists the fields for both directions, so that they can't disagree.
 *
 * Format 2, from cluster version 3, has the fields of format 1, and says that the object's SQL is resolved. Format 3
 * appends the fields of transfer_extension, and then optional sections, each a tag byte and its fields. An object has
 * it if it needs a section, or is a table that has a hashed or local index or is moving or has moved to another
 * partitioning.
 *
 * Domains, composite types and extensions have the kinds 'd', 'c' and 'E'. An exclusion constraint has the kind 'x',
 * and stores its operators after the text of a check. A table's list of children is complete only while it has fewer
 * than 64 items. The name key of a routine has a zero byte before the name, and after it the name's terminating zero
 * and each input type (u32). */
#include "sql/catalog/object.h"

#include "base/mem.h"
#include "data/data.h"
#include "data/txn/compatible.h"
#include "scalar/search/configurations.h"
#include "sql/catalog/extensions/extensions.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/objects/event_trigger.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/objects/statistics_objects.h"
#include "sql/catalog/partitions/ageing.h"
#include "sql/catalog/partitions/inheritance.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/replication/publication.h"
#include "sql/catalog/roles/row_security.h"
#include "sql/catalog/settings/setting_definitions.h"

/* The first two formats have the same fields. The second says that the object's SQL is resolved. The third adds the fields
 * of transfer_extension, and is written only for an object that needs them. Optional sections may follow those. */
enum { OBJECT_FORMAT = 1, OBJECT_FORMAT_RESOLVED = 2, OBJECT_FORMAT_EXTENDED = 3 };

struct object_memory {
    struct relation relation;
    struct relation_cache cache;
    struct grown_array *grown; /* GROWN_ARRAYS of them, in the arena; NULL until a long array grows */
};

/* Writes to `out`, or reads from `in` if that is NULL. */
struct transfer {
    struct buf *out;
    struct reader in;
    struct arena *arena;
};

static int64_t transfer_number(struct transfer *transfer, int64_t number)
{
    if (transfer->out != NULL) {
        buf_put_varint(transfer->out, ((uint64_t)number << 1) ^ (number < 0 ? UINT64_MAX : 0));
        return number;
    }
    uint64_t zigzag = reader_varint(&transfer->in);
    return (int64_t)((zigzag >> 1) ^ ((zigzag & 1) != 0 ? UINT64_MAX : 0));
}
#define NUMBER(field) ((field) = (__typeof__(field))transfer_number(transfer, (int64_t)(field)))

static void transfer_bytes(struct transfer *transfer, struct bytes *bytes)
{
    if (transfer->out != NULL) {
        buf_put_varint(transfer->out, bytes->p != NULL ? bytes->n + 1 : 0);
        if (bytes->p != NULL) buf_put_bytes(transfer->out, *bytes);
        return;
    }
    uint64_t length = reader_varint(&transfer->in);
    if (length == 0) return;
    struct bytes stored = reader_bytes(&transfer->in, length - 1);
    *bytes = bytes_of(arena_string(transfer->arena, stored), stored.n);
}

static void transfer_text(struct transfer *transfer, const char **text)
{
    struct bytes bytes = *text != NULL ? bytes_str(*text) : (struct bytes){0};
    transfer_bytes(transfer, &bytes);
    *text = (const char *)bytes.p;
}
#define TEXT(field) transfer_text(transfer, &(field))

static void *transfer_array(struct transfer *transfer, void *items, size_t *count, size_t item_size)
{
    NUMBER(*count);
    if (transfer->out != NULL) return items;
    if (*count > reader_left(&transfer->in)) {
        transfer->in.failed = true;
        *count = 0;
    }
    return arena_zalloc(transfer->arena, *count * item_size);
}
#define ARRAY(items, count) ((items) = transfer_array(transfer, items, &(count), sizeof *(items)))

static void transfer_column(struct transfer *transfer, struct column *column)
{
    TEXT(column->name);
    NUMBER(column->number);
    NUMBER(column->type);
    NUMBER(column->typmod);
    NUMBER(column->not_null);
    NUMBER(column->identity);
    TEXT(column->default_sql);
    TEXT(column->generated_sql);
    TEXT(column->comment);
    transfer_bytes(transfer, &column->missing);
}

static void transfer_index(struct transfer *transfer, struct index *index)
{
    NUMBER(index->oid);
    NUMBER(index->storage_id);
    TEXT(index->name);
    NUMBER(index->primary);
    NUMBER(index->unique);
    NUMBER(index->nulls_not_distinct);
    NUMBER(index->valid);
    ARRAY(index->keys, index->key_count);
    for (size_t i = 0; i < index->key_count; i++) {
        struct index_key *key = &index->keys[i];
        NUMBER(key->column);
        TEXT(key->expression_sql);
        NUMBER(key->type);
        NUMBER(key->descending);
        NUMBER(key->nulls_first);
        TEXT(key->operator_class);
    }
    ARRAY(index->included, index->included_count);
    for (size_t i = 0; i < index->included_count; i++) NUMBER(index->included[i]);
    TEXT(index->predicate_sql);
    TEXT(index->comment);
}

static void transfer_constraint(struct transfer *transfer, struct constraint *constraint)
{
    NUMBER(constraint->oid);
    TEXT(constraint->name);
    NUMBER(constraint->kind);
    ARRAY(constraint->columns, constraint->column_count);
    for (size_t i = 0; i < constraint->column_count; i++) NUMBER(constraint->columns[i]);
    NUMBER(constraint->index_oid);
    TEXT(constraint->check_sql);
    if (constraint->kind == CONSTRAINT_FOREIGN) {
        NUMBER(constraint->parent_oid);
        size_t count = constraint->column_count;
        ARRAY(constraint->parent_numbers, count);
        transfer->in.failed |= count != constraint->column_count;
        for (size_t i = 0; i < count; i++) NUMBER(constraint->parent_numbers[i]);
        NUMBER(constraint->on_delete);
        NUMBER(constraint->on_update);
        NUMBER(constraint->match_full);
    }
    if (constraint->kind == CONSTRAINT_EXCLUSION) {
        constraint->operators = transfer_array(transfer, (void *)constraint->operators, &constraint->operator_count,
                                               sizeof(const char *));
        for (size_t i = 0; i < constraint->operator_count; i++) TEXT(constraint->operators[i]);
    }
    NUMBER(constraint->deferrable);
    NUMBER(constraint->initially_deferred);
    NUMBER(constraint->validated);
    TEXT(constraint->comment);
}

static void transfer_sequence(struct transfer *transfer, struct sequence *sequence)
{
    NUMBER(sequence->type);
    NUMBER(sequence->start);
    NUMBER(sequence->increment);
    NUMBER(sequence->min);
    NUMBER(sequence->max);
    NUMBER(sequence->cache);
    NUMBER(sequence->origin);
    NUMBER(sequence->cycle);
    NUMBER(sequence->owner_oid);
    NUMBER(sequence->owner_number);
    NUMBER(sequence->of_identity);
}

static void transfer_labels(struct transfer *transfer, struct relation *object)
{
    ARRAY(object->labels, object->label_count);
    for (size_t i = 0; i < object->label_count; i++) {
        int64_t bits;
        TEXT(object->labels[i].name);
        memcpy(&bits, &object->labels[i].order, sizeof bits);
        NUMBER(bits);
        memcpy(&object->labels[i].order, &bits, sizeof bits);
    }
    size_t count = object->label_count;
    ARRAY(object->label_oids, count);
    transfer->in.failed |= count != object->label_count;
    for (size_t i = 0; i < count; i++) NUMBER(object->label_oids[i]);
}

static void transfer_placement(struct transfer *transfer, struct placement *placement)
{
    NUMBER(placement->kind);
    if (placement->kind == PLACED_IN_DATABASE) return;
    ARRAY(placement->key_numbers, placement->key_count);
    for (size_t i = 0; i < placement->key_count; i++) NUMBER(placement->key_numbers[i]);
    NUMBER(placement->partitions);
    NUMBER(placement->replicas);
    NUMBER(placement->group_oid);
    TEXT(placement->split_at);
    if (placement->kind != PLACED_AT_HOME) return;
    if (transfer->out != NULL) home_encode(&placement->home, transfer->out);
    else if (!home_decode(&transfer->in, &placement->home)) transfer->in.failed = true;
}

static void transfer_continuous(struct transfer *transfer, struct relation *table)
{
    struct continuous_options *options = &table->continuous;
    if (transfer->out == NULL && reader_left(&transfer->in) == 0) return;
    NUMBER(table->followed);
    NUMBER(options->state_id);
    if (options->state_id == 0) return;
    NUMBER(options->job);
    NUMBER(options->interval_us);
    NUMBER(options->watermark_us);
    NUMBER(options->created_us);
    TEXT(options->zone_name);
    NUMBER(options->zone_offset_s);
}

static void transfer_object(struct transfer *transfer, struct relation *object)
{
    NUMBER(object->oid);
    NUMBER(object->kind);
    NUMBER(object->namespace_oid);
    TEXT(object->name);
    TEXT(object->comment);
    NUMBER(object->temporary);
    NUMBER(object->on_commit);
    NUMBER(object->last_number);
    NUMBER(object->storage_id);
    ARRAY(object->columns, object->column_count);
    for (size_t i = 0; i < object->column_count; i++) transfer_column(transfer, &object->columns[i]);
    ARRAY(object->indexes, object->index_count);
    for (size_t i = 0; i < object->index_count; i++) transfer_index(transfer, &object->indexes[i]);
    ARRAY(object->constraints, object->constraint_count);
    for (size_t i = 0; i < object->constraint_count; i++) transfer_constraint(transfer, &object->constraints[i]);
    ARRAY(object->children, object->child_count);
    for (size_t i = 0; i < object->child_count; i++) NUMBER(object->children[i]);
    NUMBER(object->owner_shard);
    TEXT(object->view_sql);
    ARRAY(object->depends_on, object->depends_on_count);
    for (size_t i = 0; i < object->depends_on_count; i++) NUMBER(object->depends_on[i]);
    if (relation_shown_kind(object) == OBJECT_MATERIALIZED_VIEW) NUMBER(object->unpopulated);
    if (object->kind == OBJECT_TABLE) NUMBER(object->cache_id);
    if (object->kind == OBJECT_SEQUENCE) transfer_sequence(transfer, &object->sequence);
    if (object->kind == OBJECT_ENUM) transfer_labels(transfer, object);
    if (object->kind == OBJECT_TABLE) transfer_placement(transfer, &object->placement);
    if (object->kind == OBJECT_TABLE) transfer_continuous(transfer, object);
}

static void transfer_extension(struct transfer *transfer, struct relation *table)
{
    NUMBER(table->sql_resolved);
    NUMBER(table->placement.home_oid);
    NUMBER(table->move.storage_id);
    transfer_placement(transfer, &table->move.placement);
    NUMBER(table->move.placement.home_oid);
    for (size_t i = 0; i < table->index_count; i++) {
        NUMBER(table->indexes[i].buckets);
        NUMBER(table->indexes[i].local_id);
        NUMBER(table->indexes[i].move_storage_id);
    }
}

static bool has_text_fields(const struct relation *object)
{
    for (size_t i = 0; i < object->column_count; i++)
        if (object->columns[i].collation != 0) return true;
    for (size_t i = 0; i < object->index_count; i++) {
        const struct index *index = &object->indexes[i];
        for (size_t k = 0; k < index->key_count; k++)
            if (index->method != INDEX_BTREE || index->keys[k].collation != 0 || index->keys[k].sort_key_version != 0)
                return true;
    }
    return object->kind == OBJECT_COLLATION;
}

static void transfer_text_fields(struct transfer *transfer, struct relation *object)
{
    TEXT(object->collation.collate);
    TEXT(object->collation.ctype);
    TEXT(object->collation.icu_locale);
    NUMBER(object->collation.nondeterministic);
    for (size_t i = 0; i < object->column_count; i++) NUMBER(object->columns[i].collation);
    for (size_t i = 0; i < object->index_count; i++) {
        struct index *index = &object->indexes[i];
        NUMBER(index->method);
        NUMBER(index->inverted);
        for (size_t k = 0; k < index->key_count; k++) {
            NUMBER(index->keys[k].collation);
            TEXT(index->keys[k].sort_locale);
            NUMBER(index->keys[k].sort_key_version);
        }
    }
}

static bool has_grants(const struct relation *object)
{
    return object->grant_count > 0 || object->foreign_keys_disabled || object->row_security ||
           object->forces_row_security || object->view_options != 0;
}

static void transfer_grants(struct transfer *transfer, struct relation *object)
{
    NUMBER(object->foreign_keys_disabled);
    NUMBER(object->row_security);
    NUMBER(object->forces_row_security);
    NUMBER(object->view_options);
    ARRAY(object->grants, object->grant_count);
    for (size_t i = 0; i < object->grant_count; i++) {
        NUMBER(object->grants[i].role_id);
        TEXT(object->grants[i].role_name);
        NUMBER(object->grants[i].privileges);
    }
}

static bool is_routine(const struct relation *object) { return object->kind == OBJECT_ROUTINE; }

static void drop_removed_settings(struct routine *routine)
{
    for (size_t i = routine->setting_count; i-- > 0;)
        if (routine->settings[i].name != NULL && setting_is_removed(routine->settings[i].name))
            OBJECT_REMOVE(routine->settings, routine->setting_count, i);
}

static void transfer_routine(struct transfer *transfer, struct relation *object)
{
    if (transfer->out == NULL) object->routine = ARENA_NEW(transfer->arena, struct routine);
    struct routine *routine = object->routine;
    NUMBER(routine->language);
    TEXT(routine->body);
    ARRAY(routine->parameters, routine->parameter_count);
    for (size_t i = 0; i < routine->parameter_count; i++) {
        TEXT(routine->parameters[i].name);
        NUMBER(routine->parameters[i].type);
        NUMBER(routine->parameters[i].domain);
        NUMBER(routine->parameters[i].mode);
        TEXT(routine->parameters[i].default_sql);
    }
    NUMBER(routine->result);
    NUMBER(routine->result_domain);
    NUMBER(routine->result_relation);
    NUMBER(routine->is_procedure);
    NUMBER(routine->returns_set);
    NUMBER(routine->strict);
    NUMBER(routine->leakproof);
    NUMBER(routine->security_definer);
    NUMBER(routine->volatility);
    NUMBER(routine->parallel);
    TEXT(routine->cost);
    TEXT(routine->rows);
    ARRAY(routine->settings, routine->setting_count);
    for (size_t i = 0; i < routine->setting_count; i++) {
        TEXT(routine->settings[i].name);
        TEXT(routine->settings[i].value);
    }
    if (transfer->out == NULL && !transfer->in.failed) drop_removed_settings(routine);
    TEXT(routine->owner);
    NUMBER(routine->owner_role);
    NUMBER(routine->restricted);
    NUMBER(routine->step_oid);
    NUMBER(routine->final_oid);
    NUMBER(routine->state_type);
    TEXT(routine->step_name);
    TEXT(routine->final_name);
    TEXT(routine->initial_state);
}

static bool has_resolved_body(const struct relation *object)
{
    return object->routine != NULL && object->routine->body_resolved;
}

/* It follows the section of the routine, and has no fields. */
static void transfer_resolved_body(struct transfer *transfer, struct relation *object)
{
    if (transfer->out == NULL && object->routine != NULL) object->routine->body_resolved = true;
}

static bool has_triggers(const struct relation *object) { return object->trigger_count > 0; }

static void transfer_triggers(struct transfer *transfer, struct relation *table)
{
    ARRAY(table->triggers, table->trigger_count);
    for (size_t t = 0; t < table->trigger_count; t++) {
        struct trigger *trigger = &table->triggers[t];
        NUMBER(trigger->oid);
        TEXT(trigger->name);
        TEXT(trigger->comment);
        NUMBER(trigger->routine_oid);
        NUMBER(trigger->type);
        NUMBER(trigger->state);
        ARRAY(trigger->column_numbers, trigger->column_count);
        for (size_t i = 0; i < trigger->column_count; i++) NUMBER(trigger->column_numbers[i]);
        TEXT(trigger->when_sql);
        ARRAY(trigger->arguments, trigger->argument_count);
        for (size_t i = 0; i < trigger->argument_count; i++) TEXT(trigger->arguments[i]);
        TEXT(trigger->old_table);
        TEXT(trigger->new_table);
        NUMBER(trigger->is_constraint);
        NUMBER(trigger->deferrable);
        NUMBER(trigger->initially_deferred);
        NUMBER(trigger->parent_oid);
    }
}

static bool has_partitioning(const struct relation *object) { return object->partitioning != NULL; }

static bool has_partition_expressions(const struct relation *object) { return partition_expression_count(object) != 0; }

/* It follows the section of the partitioning. */
static void transfer_partition_expressions(struct transfer *transfer, struct relation *table)
{
    struct partitioning unused = {0}, *partitioning = table->partitioning != NULL ? table->partitioning : &unused;
    if (transfer->out == NULL)
        partitioning->expressions = ARENA_ARRAY(transfer->arena, struct partition_expression, partitioning->key_count);
    for (size_t i = 0; i < partitioning->key_count; i++) {
        TEXT(partitioning->expressions[i].sql);
        NUMBER(partitioning->expressions[i].type);
    }
}

static void transfer_partitioning(struct transfer *transfer, struct relation *table)
{
    if (transfer->out == NULL) table->partitioning = ARENA_NEW(transfer->arena, struct partitioning);
    struct partitioning *partitioning = table->partitioning;
    struct partition_bound *bound = &partitioning->bound;
    NUMBER(partitioning->strategy);
    ARRAY(partitioning->key_numbers, partitioning->key_count);
    for (size_t i = 0; i < partitioning->key_count; i++) NUMBER(partitioning->key_numbers[i]);
    ARRAY(partitioning->partitions, partitioning->partition_count);
    for (size_t i = 0; i < partitioning->partition_count; i++) NUMBER(partitioning->partitions[i]);
    NUMBER(partitioning->parent_oid);
    ARRAY(bound->keys, bound->key_count);
    for (size_t i = 0; i < bound->key_count; i++) transfer_bytes(transfer, &bound->keys[i]);
    NUMBER(bound->modulus);
    NUMBER(bound->remainder);
    NUMBER(bound->is_default);
    TEXT(bound->shown);
}

static bool is_by_region(const struct relation *object)
{
    return object->partitioning != NULL && object->partitioning->by_region;
}

/* It follows the section of the partitioning, and has no fields. */
static void transfer_by_region(struct transfer *transfer, struct relation *table)
{
    if (transfer->out == NULL && table->partitioning != NULL) table->partitioning->by_region = true;
}

/* It follows the section of the partitioning. */
static void transfer_column_order(struct transfer *transfer, struct relation *table)
{
    struct partitioning unused = {0}, *partitioning = table->partitioning != NULL ? table->partitioning : &unused;
    ARRAY(partitioning->column_order, partitioning->column_order_count);
    for (size_t i = 0; i < partitioning->column_order_count; i++) NUMBER(partitioning->column_order[i]);
}

static bool hands_placement_down(const struct relation *object)
{
    return object->partitioning != NULL && object->partitioning->handed_down.kind != PLACED_IN_DATABASE;
}

/* It follows the section of the partitioning. */
static void transfer_handed_down(struct transfer *transfer, struct relation *table)
{
    struct partitioning unused = {0}, *partitioning = table->partitioning != NULL ? table->partitioning : &unused;
    transfer_placement(transfer, &partitioning->handed_down);
    NUMBER(partitioning->handed_down.member_id);
}

static bool is_automatic_partition(const struct relation *object)
{
    return object->partitioning != NULL && object->partitioning->is_automatic;
}

/* It follows the section of the partitioning, and has no fields. */
static void transfer_automatic(struct transfer *transfer, struct relation *table)
{
    if (transfer->out == NULL && table->partitioning != NULL) table->partitioning->is_automatic = true;
}

static bool has_ageing(const struct relation *object) { return object->ageing != NULL; }

static void transfer_interval(struct transfer *transfer, struct interval *span)
{
    NUMBER(span->months);
    NUMBER(span->days);
    NUMBER(span->time_us);
}

static void transfer_ageing(struct transfer *transfer, struct relation *table)
{
    if (transfer->out == NULL) table->ageing = ARENA_NEW(transfer->arena, struct ageing);
    struct ageing *ageing = table->ageing;
    NUMBER(ageing->policy_oid);
    transfer_interval(transfer, &ageing->every);
    transfer_interval(transfer, &ageing->keep);
    NUMBER(ageing->ahead);
    NUMBER(ageing->ttl_number);
    transfer_interval(transfer, &ageing->ttl_after);
    TEXT(ageing->zone_name);
    NUMBER(ageing->pause);
    NUMBER(ageing->origin);
    NUMBER(ageing->set_us);
    transfer->in.failed |= ageing->zone_name == NULL || ageing->pause >= AGEING_PAUSED_IN_COPY;
}

static bool is_policy(const struct relation *object) { return object->kind == OBJECT_POLICY; }

static void transfer_policy(struct transfer *transfer, struct relation *object)
{
    if (transfer->out == NULL) object->policy = ARENA_NEW(transfer->arena, struct row_policy);
    struct row_policy *policy = object->policy;
    NUMBER(policy->command);
    NUMBER(policy->restrictive);
    NUMBER(policy->has_part[POLICY_USING]);
    NUMBER(policy->has_part[POLICY_CHECK]);
    ARRAY(policy->roles, policy->role_count);
    for (size_t i = 0; i < policy->role_count; i++) TEXT(policy->roles[i]);
}

static bool has_revision(const struct relation *object) { return object->revision != 0; }
static void transfer_revision(struct transfer *transfer, struct relation *object) { NUMBER(object->revision); }

static bool has_index_options(const struct relation *table)
{
    for (size_t i = 0; i < table->index_count; i++)
        if (table->indexes[i].options != NULL) return true;
    return false;
}

static void transfer_index_options(struct transfer *transfer, struct relation *table)
{
    for (size_t i = 0; i < table->index_count; i++) TEXT(table->indexes[i].options);
}

static bool has_included_values(const struct relation *object)
{
    for (size_t i = 0; i < object->index_count; i++)
        if (object->indexes[i].stores_included) return true;
    return false;
}

static void transfer_included_values(struct transfer *transfer, struct relation *table)
{
    for (size_t i = 0; i < table->index_count; i++) NUMBER(table->indexes[i].stores_included);
}

static bool has_key_forms(const struct relation *object)
{
    for (size_t i = 0; i < object->index_count; i++)
        if (index_has_extents(&object->indexes[i])) return true;
    return false;
}

static void transfer_key_forms(struct transfer *transfer, struct relation *table)
{
    for (size_t i = 0; i < table->index_count; i++)
        for (size_t k = 0; k < table->indexes[i].key_count; k++) NUMBER(table->indexes[i].keys[k].form);
}

static bool has_owner(const struct relation *object) { return object->owner != NULL; }
static void transfer_owner(struct transfer *transfer, struct relation *object) { TEXT(object->owner); }

static bool is_publication(const struct relation *object) { return object->kind == OBJECT_PUBLICATION; }

static void transfer_publication(struct transfer *transfer, struct relation *object)
{
    if (transfer->out == NULL) object->published = ARENA_NEW(transfer->arena, struct published);
    struct published *published = object->published;
    NUMBER(published->all_tables);
    NUMBER(published->via_root);
    NUMBER(published->actions);
    ARRAY(published->members, published->member_count);
    for (size_t i = 0; i < published->member_count; i++) {
        NUMBER(published->members[i].oid);
        NUMBER(published->members[i].target_oid);
    }
}

static bool is_event_trigger(const struct relation *object) { return object->kind == OBJECT_EVENT_TRIGGER; }

static void transfer_event_trigger(struct transfer *transfer, struct relation *object)
{
    if (transfer->out == NULL) object->event_trigger = ARENA_NEW(transfer->arena, struct event_trigger);
    struct event_trigger *trigger = object->event_trigger;
    NUMBER(trigger->event);
    NUMBER(trigger->state);
    trigger->tags = transfer_array(transfer, (void *)trigger->tags, &trigger->tag_count, sizeof(const char *));
    for (size_t i = 0; i < trigger->tag_count; i++) {
        TEXT(trigger->tags[i]);
        transfer->in.failed |= trigger->tags[i] == NULL;
    }
}

static void transfer_operation(struct transfer *transfer, struct relation *object)
{
    if (transfer->out == NULL) object->operation = ARENA_NEW(transfer->arena, struct user_operator);
    NUMBER(object->operation->left);
    NUMBER(object->operation->right);
    NUMBER(object->operation->result);
    NUMBER(object->operation->routine_oid);
    TEXT(object->operation->built_in);
    NUMBER(object->operation->reach);
    transfer->in.failed |= !object_is_operation(object);
}

static bool is_search_configuration(const struct relation *object)
{
    return object->kind == OBJECT_SEARCH_CONFIGURATION;
}

static void transfer_mapping(struct transfer *transfer, struct relation *object)
{
    if (transfer->out == NULL) object->mapping = ARENA_NEW(transfer->arena, struct token_mapping);
    for (size_t type = 1; type < TOKEN_TYPES; type++)
        for (size_t i = 0; i < MAPPED_DICTIONARIES_MAX; i++) NUMBER(object->mapping->dictionaries[type][i]);
    transfer->in.failed |= !is_search_configuration(object);
}

static bool has_limited_members(const struct relation *object)
{
    for (size_t i = 0; object->published != NULL && i < object->published->member_count; i++)
        if (member_has_limits(&object->published->members[i])) return true;
    return false;
}

static void transfer_column_numbers(struct transfer *transfer, struct column_numbers *numbers)
{
    ARRAY(numbers->items, numbers->count);
    for (size_t i = 0; i < numbers->count; i++) NUMBER(numbers->items[i]);
}

static void transfer_member_limits(struct transfer *transfer, struct relation *object)
{
    for (size_t i = 0; object->published != NULL && i < object->published->member_count; i++) {
        struct published_member *member = &object->published->members[i];
        TEXT(member->filter_sql);
        transfer_column_numbers(transfer, &member->filtered);
        transfer_column_numbers(transfer, &member->listed);
    }
}

static bool has_replication_fields(const struct relation *table)
{
    return table->replica_identity != 0 || table->truncations != 0 || table->loads != 0;
}

static void transfer_replication_fields(struct transfer *transfer, struct relation *table)
{
    NUMBER(table->replica_identity);
    NUMBER(table->identity_index_oid);
    NUMBER(table->truncations);
    NUMBER(table->loads);
}

static bool has_grantors(const struct relation *object)
{
    for (size_t i = 0; i < object->grant_count; i++)
        if (object->grants[i].grantor != NULL) return true;
    return false;
}

static void transfer_grantors(struct transfer *transfer, struct relation *object)
{
    for (size_t i = 0; i < object->grant_count; i++) TEXT(object->grants[i].grantor);
}

static bool has_column_grants(const struct relation *table)
{
    for (size_t i = 0; i < table->grant_count; i++)
        if (table->grants[i].column != 0) return true;
    return false;
}

static void transfer_granted_columns(struct transfer *transfer, struct relation *table)
{
    for (size_t i = 0; i < table->grant_count; i++) NUMBER(table->grants[i].column);
}

static bool has_set_columns(const struct relation *table)
{
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].set_columns != 0) return true;
    return false;
}

static void transfer_set_columns(struct transfer *transfer, struct relation *table)
{
    for (size_t i = 0; i < table->constraint_count; i++) NUMBER(table->constraints[i].set_columns);
}

static bool has_shown_settings(const struct relation *table)
{
    for (size_t i = 0; i < table->index_count; i++)
        if (table->indexes[i].clustered) return true;
    return table->options != NULL || table->unlogged;
}

static void transfer_shown_settings(struct transfer *transfer, struct relation *table)
{
    TEXT(table->options);
    NUMBER(table->unlogged);
    for (size_t i = 0; i < table->index_count; i++) NUMBER(table->indexes[i].clustered);
}

static bool has_view_reading(const struct relation *view)
{
    const struct view_reading *reading = &view->continuous.reading;
    return reading->is_paused || reading->has_skipped_errors || reading->refuses_loss ||
           reading->idle_timeout_us != 0 || reading->start_at != NULL;
}

static void transfer_view_reading(struct transfer *transfer, struct relation *view)
{
    struct view_reading *reading = &view->continuous.reading;
    NUMBER(reading->is_paused);
    NUMBER(reading->skips_errors);
    NUMBER(reading->has_skipped_errors);
    NUMBER(reading->refuses_loss);
    NUMBER(reading->idle_timeout_us);
    TEXT(reading->start_at);
    TEXT(reading->start_ends);
}

static bool has_spread_rows(const struct relation *view) { return view->continuous.spread_rows != 0; }

static void transfer_spread_rows(struct transfer *transfer, struct relation *view)
{
    NUMBER(view->continuous.spread_rows);
}

static bool has_view_outputs(const struct relation *view)
{
    return view->continuous.sinks.state_id != 0 || view->continuous.stop_fails_readers;
}

static void transfer_view_outputs(struct transfer *transfer, struct relation *view)
{
    struct view_sinks *sinks = &view->continuous.sinks;
    NUMBER(view->continuous.stop_fails_readers);
    NUMBER(sinks->state_id);
    TEXT(sinks->topic);
    TEXT(sinks->files);
    NUMBER(sinks->key_number);
    NUMBER(sinks->files_interval_us);
}

static bool skips_rejected_rows(const struct relation *view) { return view->continuous.sinks.skips_rejected; }

static void transfer_skips_rejected(struct transfer *transfer, struct relation *view)
{
    NUMBER(view->continuous.sinks.skips_rejected);
}

static bool has_sinks_off(const struct relation *view) { return view->continuous.sinks.are_off; }

static void transfer_sinks_off(struct transfer *transfer, struct relation *view)
{
    NUMBER(view->continuous.sinks.are_off);
}

static bool has_view_rules(const struct relation *view)
{
    const struct view_rules *rules = &view->continuous.rules;
    return rules->lookup_count != 0 || rules->upsert_key_count != 0 || rules->emits_final || rules->discards_rows ||
           rules->retention_us != 0;
}

static void transfer_view_rules(struct transfer *transfer, struct relation *view)
{
    struct view_rules *rules = &view->continuous.rules;
    NUMBER(rules->retention_us);
    NUMBER(rules->emits_final);
    NUMBER(rules->discards_rows);
    NUMBER(rules->lookup_count);
    NUMBER(rules->upsert_key_count);
    if (rules->lookup_count > VIEW_LOOKUPS_MAX || rules->upsert_key_count > VIEW_UPSERT_KEYS_MAX) {
        transfer->in.failed = true;
        return;
    }
    for (size_t i = 0; i < rules->lookup_count; i++) NUMBER(rules->lookup_oids[i]);
    for (size_t i = 0; i < rules->upsert_key_count; i++) NUMBER(rules->upsert_keys[i]);
}

static bool has_recipes(const struct relation *object)
{
    for (size_t i = 0; i < object->index_count; i++)
        if (object->indexes[i].uses_recipes) return true;
    return false;
}

static void transfer_recipes(struct transfer *transfer, struct relation *object)
{
    for (size_t i = 0; i < object->index_count; i++) NUMBER(object->indexes[i].uses_recipes);
}

static bool has_editions(const struct relation *object)
{
    for (size_t i = 0; i < object->index_count; i++)
        if (object->indexes[i].edition != 0) return true;
    for (size_t i = 0; i < object->constraint_count; i++)
        if (object->constraints[i].edition != 0) return true;
    return object->continuous.edition != 0 || (object->partitioning != NULL && object->partitioning->edition != 0);
}

static void transfer_editions(struct transfer *transfer, struct relation *object)
{
    for (size_t i = 0; i < object->index_count; i++) NUMBER(object->indexes[i].edition);
    for (size_t i = 0; i < object->constraint_count; i++) NUMBER(object->constraints[i].edition);
    NUMBER(object->continuous.edition);
    if (has_partition_expressions(object)) NUMBER(object->partitioning->edition);
}

static bool has_zone_rules(const struct relation *object)
{
    for (size_t i = 0; i < object->index_count; i++)
        if (object->indexes[i].zone_rules.version != NULL) return true;
    return false;
}

static void transfer_zone_rules(struct transfer *transfer, struct relation *object)
{
    for (size_t i = 0; i < object->index_count; i++) {
        TEXT(object->indexes[i].zone_rules.version);
        TEXT(object->indexes[i].zone_rules.names);
        NUMBER(object->indexes[i].zone_rules.hash);
    }
}

static bool is_in_table_group(const struct relation *object)
{
    return object->placement.member_id != 0 || object->move.placement.member_id != 0;
}

static void transfer_table_group(struct transfer *transfer, struct relation *object)
{
    NUMBER(object->placement.member_id);
    NUMBER(object->move.placement.member_id);
}

static bool is_extension_member(const struct relation *object) { return object->extension_oid != 0; }
static void transfer_membership(struct transfer *transfer, struct relation *object) { NUMBER(object->extension_oid); }

static bool is_sql_extension(const struct relation *object) { return object->sql_extension != NULL; }

static void transfer_sql_extension(struct transfer *transfer, struct relation *object)
{
    if (transfer->out == NULL) object->sql_extension = ARENA_NEW(transfer->arena, struct sql_extension);
    struct sql_extension *extension = object->sql_extension;
    TEXT(extension->version);
    NUMBER(extension->is_relocatable);
    ARRAY(extension->dumped, extension->dumped_count);
    for (size_t i = 0; i < extension->dumped_count; i++) {
        NUMBER(extension->dumped[i].oid);
        TEXT(extension->dumped[i].condition);
    }
}

static bool has_inheritance(const struct relation *table)
{
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].no_inherit) return true;
    return table_has_inheritance(table);
}

static void transfer_oid_list(struct transfer *transfer, struct oid_list *list)
{
    ARRAY(list->items, list->count);
    for (size_t i = 0; i < list->count; i++) NUMBER(list->items[i]);
}

static void transfer_inheritance(struct transfer *transfer, struct relation *table)
{
    transfer_oid_list(transfer, &table->inherits);
    transfer_oid_list(transfer, &table->heirs);
    for (size_t i = 0; i < table->column_count; i++) NUMBER(table->columns[i].only_inherited);
    for (size_t i = 0; i < table->constraint_count; i++) {
        NUMBER(table->constraints[i].only_inherited);
        NUMBER(table->constraints[i].no_inherit);
    }
}

static bool has_statistics(const struct relation *table) { return table->statistics_count != 0; }

static void transfer_statistics(struct transfer *transfer, struct relation *table)
{
    ARRAY(table->statistics, table->statistics_count);
    for (size_t i = 0; i < table->statistics_count; i++) {
        struct statistics_object *object = &table->statistics[i];
        NUMBER(object->oid);
        NUMBER(object->namespace_oid);
        TEXT(object->name);
        TEXT(object->comment);
        NUMBER(object->kinds);
        NUMBER(object->target);
        ARRAY(object->numbers, object->column_count);
        for (size_t k = 0; k < object->column_count; k++) NUMBER(object->numbers[k]);
        ARRAY(object->expressions, object->expression_count);
        for (size_t k = 0; k < object->expression_count; k++) TEXT(object->expressions[k]);
    }
}

static bool is_part_of_type(const struct relation *object) { return object->part_of != 0; }
static void transfer_part_of(struct transfer *transfer, struct relation *object) { NUMBER(object->part_of); }

/* A section is its tag, one byte, and its fields. An object has only those that it needs. */
static const struct section {
    uint8_t tag;
    bool (*needed)(const struct relation *object);
    void (*transfer)(struct transfer *transfer, struct relation *object);
} sections[] = {
    {'t', has_text_fields, transfer_text_fields},
    {'g', has_grants, transfer_grants},
    {'f', is_routine, transfer_routine},
    {'B', has_resolved_body, transfer_resolved_body},
    {'T', has_triggers, transfer_triggers},
    {'p', has_partitioning, transfer_partitioning},
    {'k', has_partition_expressions, transfer_partition_expressions},
    {'H', is_by_region, transfer_by_region},
    {'O', partition_is_reordered, transfer_column_order},
    {'h', hands_placement_down, transfer_handed_down},
    {'N', is_automatic_partition, transfer_automatic},
    {'a', has_ageing, transfer_ageing},
    {'P', is_policy, transfer_policy},
    {'U', is_publication, transfer_publication},
    {'u', has_limited_members, transfer_member_limits},
    {'V', is_event_trigger, transfer_event_trigger},
    {'R', has_replication_fields, transfer_replication_fields},
    {'r', has_revision, transfer_revision},
    {'w', has_index_options, transfer_index_options},
    {'i', has_included_values, transfer_included_values},
    {'X', has_key_forms, transfer_key_forms},
    {'o', has_owner, transfer_owner},
    {'G', has_grantors, transfer_grantors},
    {'C', has_column_grants, transfer_granted_columns},
    {'c', has_set_columns, transfer_set_columns},
    {'s', has_shown_settings, transfer_shown_settings},
    {'Z', has_view_reading, transfer_view_reading},
    {'K', has_view_outputs, transfer_view_outputs},
    {'Q', has_spread_rows, transfer_spread_rows},
    {'J', skips_rejected_rows, transfer_skips_rejected},
    {'j', has_sinks_off, transfer_sinks_off},
    {'L', has_recipes, transfer_recipes},
    {'l', has_view_rules, transfer_view_rules},
    {'d', has_editions, transfer_editions},
    {'z', has_zone_rules, transfer_zone_rules},
    {'M', is_in_table_group, transfer_table_group},
    {'I', has_inheritance, transfer_inheritance},
    {'Y', has_statistics, transfer_statistics},
    {'W', is_part_of_type, transfer_part_of},
    {'A', object_is_operation, transfer_operation},
    {'m', is_search_configuration, transfer_mapping},
    {'e', is_extension_member, transfer_membership},
    {'E', is_sql_extension, transfer_sql_extension},
};

static void transfer_sections(struct transfer *transfer, struct relation *object)
{
    for (const struct section *section = sections; section < sections + ARRAY_COUNT(sections); section++) {
        struct reader ahead = transfer->in;
        if (transfer->out != NULL ? !section->needed(object) : reader_u8(&ahead) != section->tag) continue;
        if (transfer->out != NULL) buf_put_u8(transfer->out, section->tag);
        transfer->in = ahead;
        section->transfer(transfer, object);
    }
}

static bool needs_extension(const struct relation *object)
{
    for (size_t i = 0; i < ARRAY_COUNT(sections); i++)
        if (sections[i].needed(object)) return true;
    for (size_t i = 0; i < object->index_count; i++)
        if (object->indexes[i].buckets != 0 || object->indexes[i].local_id != 0) return true;
    return object->move.storage_id != 0 ||
           (object->placement.kind != PLACED_IN_DATABASE && object->placement.home_oid != object->oid);
}

static struct relation *object_empty(void)
{
    struct object_memory *memory = mem_zalloc(sizeof *memory);
    memory->cache.references = 1;
    memory->relation.cache = &memory->cache;
    memory->relation.version = DATA_OWN_VERSION;
    return &memory->relation;
}

struct relation *object_new(enum object_kind kind, uint32_t oid, uint32_t namespace_oid, const char *name)
{
    struct relation *object = object_empty();
    object->kind = kind;
    object->sql_resolved = true;
    object->oid = oid;
    object->namespace_oid = namespace_oid;
    object->name = object_text(object, name);
    return object;
}

struct relation *object_copy(const struct relation *object)
{
    struct buf stored = {0};
    object_encode(object, &stored);
    struct relation *copy = object_decode(buf_view(&stored));
    ASSERT(copy != NULL);
    buf_deinit(&stored);
    return copy;
}

const struct relation *object_ref(const struct relation *object)
{
    object->cache->references++;
    return object;
}

void object_unref(const struct relation *object)
{
    if (object == NULL || --object->cache->references > 0) return;
    object_unref(object->cache->moved);
    arena_deinit(&object->cache->arena);
    mem_free(CONTAINER_OF(object->cache, struct object_memory, cache));
}

void object_forget_move(struct relation *table)
{
    table->move = (struct table_move){0};
    for (size_t i = 0; i < table->index_count; i++) table->indexes[i].move_storage_id = 0;
}

void object_finish_move(struct relation *table)
{
    ASSERT(table->move.storage_id != 0);
    table->storage_id = table->move.storage_id;
    group_reset_indexes(table);
    table->placement = table->move.placement;
    group_localize_indexes(table);
    for (size_t i = 0; i < table->index_count; i++) table->indexes[i].storage_id = table->indexes[i].move_storage_id;
    object_forget_move(table);
}

const struct relation *object_moved(const struct relation *table)
{
    if (table->cache->moved == NULL) {
        struct relation *moved = object_copy(table);
        object_finish_move(moved);
        table->cache->moved = moved;
    }
    return table->cache->moved;
}

const char *object_text(const struct relation *object, const char *text)
{
    return text != NULL ? arena_strdup(object_arena(object), text) : NULL;
}

enum { GROWN_ARRAYS = 8, LONG_ARRAY_ITEMS = 32 };

/* An array that object_grow has given spare room. */
struct grown_array {
    void *items;
    size_t count, capacity;
};

/* Copying a long array for each new item would take 50 MiB for a table of 1,000 columns. Objects have no place for the capacities of
 * their arrays, so those of the last ones that grew are noted. The spare room is still zeroed if the count is as it was left. */
static void *grow_long_array(const struct relation *object, const void *items, size_t count, size_t item_size)
{
    struct object_memory *memory = CONTAINER_OF(object->cache, struct object_memory, cache);
    if (memory->grown == NULL) memory->grown = ARENA_ARRAY(object_arena(object), struct grown_array, GROWN_ARRAYS);
    struct grown_array *array = memory->grown;
    while (array->items != items && array->items != NULL && array < memory->grown + GROWN_ARRAYS - 1) array++;
    if (array->items != items || array->count != count || count == array->capacity) {
        *array = (struct grown_array){arena_zalloc(object_arena(object), 2 * count * item_size), count, 2 * count};
        memcpy(array->items, items, count * item_size);
    }
    array->count++;
    return array->items;
}

void *object_grow(const struct relation *object, const void *items, size_t count, size_t item_size)
{
    if (count >= LONG_ARRAY_ITEMS) return grow_long_array(object, items, count, item_size);
    void *grown = arena_zalloc(object_arena(object), (count + 1) * item_size);
    if (count > 0) memcpy(grown, items, count * item_size);
    return grown;
}

void object_encode(const struct relation *object, struct buf *out)
{
    struct transfer transfer = {.out = out};
    struct relation fields = *object; /* writing stores each field back unchanged */
    bool extended = needs_extension(object);
    buf_put_u8(out, extended ? OBJECT_FORMAT_EXTENDED : object->sql_resolved ? OBJECT_FORMAT_RESOLVED : OBJECT_FORMAT);
    transfer_object(&transfer, &fields);
    if (extended) transfer_extension(&transfer, &fields);
    if (extended) transfer_sections(&transfer, &fields);
}

/* Has it the sections that its other fields call for? */
static bool is_whole(const struct relation *object)
{
    if (is_event_trigger(object) && (object->event_trigger == NULL || object->depends_on_count != 1)) return false;
    if ((object_is_operation(object) && object->operation == NULL) ||
        (is_search_configuration(object) && object->mapping == NULL))
        return false;
    return object->name != NULL && (!is_routine(object) || object->routine != NULL) &&
           (!is_policy(object) || object->policy != NULL) && (!is_publication(object) || object->published != NULL);
}

struct relation *object_decode(struct bytes stored)
{
    struct relation *object = object_empty();
    struct transfer transfer = {.in = reader_of(compatible_skip_note(stored)), .arena = object_arena(object)};
    uint8_t format = reader_u8(&transfer.in);
    object->sql_resolved = format == OBJECT_FORMAT_RESOLVED;
    if (format >= OBJECT_FORMAT && format <= OBJECT_FORMAT_EXTENDED) transfer_object(&transfer, object);
    if (object->placement.kind != PLACED_IN_DATABASE) object->placement.home_oid = object->oid;
    if (format == OBJECT_FORMAT_EXTENDED) transfer_extension(&transfer, object);
    if (format == OBJECT_FORMAT_EXTENDED) transfer_sections(&transfer, object);
    if (reader_done(&transfer.in) && is_whole(object)) return object;
    object_unref(object);
    return NULL;
}
