/* sequence_ddl.c - CREATE and ALTER SEQUENCE, and the sequences of serial and identity columns.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "sql/ddl/ddl_internal.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/tables/tuning.h"

/* A NULL option was not given; one without an argument is NO MINVALUE, or RESTART without a value. */
struct sequence_options {
    const PgQuery__DefElem *type, *increment, *min, *max, *start, *restart, *cache, *cycle, *owned_by, *name,
        *generated;
};

static bool sort_options(struct ddl *ddl, PgQuery__Node *const *options, size_t count, struct sequence_options *out)
{
    const struct {
        const char *name;
        const PgQuery__DefElem **option;
    } known[] = {{"as", &out->type},
                 {"increment", &out->increment},
                 {"minvalue", &out->min},
                 {"maxvalue", &out->max},
                 {"start", &out->start},
                 {"restart", &out->restart},
                 {"cache", &out->cache},
                 {"cycle", &out->cycle},
                 {"owned_by", &out->owned_by},
                 {"sequence_name", &out->name},
                 {"generated", &out->generated}};
    *out = (struct sequence_options){0};
    for (size_t i = 0; i < count; i++) {
        size_t k = 0;
        while (k < ARRAY_COUNT(known) && strcmp(known[k].name, options[i]->def_elem->defname) != 0) k++;
        if (k == ARRAY_COUNT(known))
            return sql_fail(ddl->err, "0A000", "the sequence option %s is not supported",
                            options[i]->def_elem->defname);
        if (*known[k].option != NULL) return sql_fail(ddl->err, "42601", "conflicting or redundant options");
        *known[k].option = options[i]->def_elem;
    }
    return true;
}

/* Leaves *value alone if the option was not given. */
static bool read_number(struct ddl *ddl, const PgQuery__DefElem *option, int64_t without_argument, int64_t *value)
{
    if (option == NULL) return true;
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    struct value number = value_int(without_argument);
    if (option->arg != NULL &&
        !value_from_text(&context, TYPE_INT8, -1, bytes_str(option_text(option, ddl->arena)), &number))
        return false;
    *value = number.i;
    return true;
}

static int64_t largest_of(uint32_t type)
{
    return type == TYPE_INT2 ? INT16_MAX : type == TYPE_INT4 ? INT32_MAX : INT64_MAX;
}

static bool check_bounds(struct ddl *ddl, const struct sequence *sequence, bool origin_given)
{
    int64_t largest = largest_of(sequence->type);
    if (sequence->increment == 0) return sql_fail(ddl->err, "22023", "INCREMENT must not be zero");
    if (sequence->max > largest || sequence->min < -largest - 1)
        return sql_fail(ddl->err, "22023", "MINVALUE or MAXVALUE is out of range for the sequence's data type");
    if (sequence->min >= sequence->max)
        return sql_fail(ddl->err, "22023", "MINVALUE (%" PRId64 ") must be less than MAXVALUE (%" PRId64 ")",
                        sequence->min, sequence->max);
    if (sequence->start < sequence->min || sequence->start > sequence->max)
        return sql_fail(ddl->err, "22023", "START value (%" PRId64 ") must lie between MINVALUE and MAXVALUE",
                        sequence->start);
    if (origin_given && (sequence->origin < sequence->min || sequence->origin > sequence->max))
        return sql_fail(ddl->err, "22023", "RESTART value (%" PRId64 ") must lie between MINVALUE and MAXVALUE",
                        sequence->origin);
    return sequence->cache > 0 ||
           sql_fail(ddl->err, "22023", "CACHE (%" PRId64 ") must be greater than zero", sequence->cache);
}

static bool apply_numbers(struct ddl *ddl, struct sequence *sequence, const struct sequence_options *options,
                          bool creating)
{
    int64_t old_largest = largest_of(sequence->type);
    int32_t typmod;
    if (options->type != NULL &&
        !query_resolve_type(ddl->txn, options->type->arg->type_name, &sequence->type, &typmod, ddl->err))
        return false;
    if (sequence->type != TYPE_INT2 && sequence->type != TYPE_INT4 && sequence->type != TYPE_INT8)
        return sql_fail(ddl->err, "22023", "sequence type must be smallint, integer, or bigint");
    if (!read_number(ddl, options->increment, 1, &sequence->increment) ||
        !read_number(ddl, options->cache, 1, &sequence->cache))
        return false;
    int64_t largest = largest_of(sequence->type), usual_max = sequence->increment > 0 ? largest : -1,
            usual_min = sequence->increment > 0 ? 1 : -largest - 1;
    if (creating || sequence->max == old_largest) sequence->max = creating ? usual_max : largest;
    if (creating || sequence->min == -old_largest - 1) sequence->min = creating ? usual_min : -largest - 1;
    if (!read_number(ddl, options->max, usual_max, &sequence->max) ||
        !read_number(ddl, options->min, usual_min, &sequence->min))
        return false;
    if (creating) sequence->start = sequence->increment > 0 ? sequence->min : sequence->max;
    if (!read_number(ddl, options->start, 0, &sequence->start)) return false;
    if (creating) sequence->origin = sequence->start;
    if (options->cycle != NULL && !option_bool(options->cycle, ddl->arena, &sequence->cycle, ddl->err)) return false;
    return read_number(ddl, options->restart, sequence->start, &sequence->origin) &&
           check_bounds(ddl, sequence, options->restart != NULL);
}

static bool apply_owner(struct ddl *ddl, struct relation *object, const PgQuery__DefElem *owned_by)
{
    if (owned_by == NULL) return true;
    const PgQuery__List *names = owned_by->arg->list;
    if (object->sequence.of_identity)
        return sql_fail(ddl->err, "0A000", "cannot change ownership of identity sequence");
    object->sequence.owner_oid = 0;
    object->sequence.owner_number = 0;
    if (names->n_items == 1)
        return strcmp(string_of(names->items[0]), "none") == 0 ||
               sql_fail(ddl->err, "42601", "invalid OWNED BY option");
    PgQuery__RangeVar name = ddl_name_of(names->items, names->n_items - 1);
    const struct relation *table;
    int column;
    if (!ddl_find(ddl, &name, OBJECT_TABLE, false, &table) ||
        !ddl_find_column(ddl, table, string_of(names->items[names->n_items - 1]), &column))
        return false;
    if (table->namespace_oid != object->namespace_oid)
        return sql_fail(ddl->err, "55000", "sequence must be in same schema as table it is linked to");
    object->sequence.owner_oid = table->oid;
    object->sequence.owner_number = table->columns[column].number;
    return catalog_lock(ddl->txn, table, DATA_SHARE, ddl->err);
}

static struct relation *new_sequence(struct ddl *ddl, uint32_t namespace_oid, const char *name, uint32_t type,
                                     const struct sequence_options *options)
{
    static const struct column columns[] = {{"last_value", 1, TYPE_INT8, -1, true},
                                            {"log_cnt", 2, TYPE_INT8, -1, true},
                                            {"is_called", 3, TYPE_BOOL, -1, true}};
    struct relation *object = ddl_new(ddl, OBJECT_SEQUENCE, namespace_oid, name);
    if (object == NULL) return NULL;
    object->columns = arena_copy(object_arena(object), columns, sizeof columns);
    object->column_count = ARRAY_COUNT(columns);
    object->last_number = ARRAY_COUNT(columns);
    object->sequence = (struct sequence){.type = type, .increment = 1, .cache = 1};
    return apply_numbers(ddl, &object->sequence, options, true) ? object : NULL;
}

bool create_sequence(struct ddl *ddl, const PgQuery__CreateSeqStmt *node)
{
    struct sequence_options options;
    uint32_t namespace_oid;
    if (!sort_options(ddl, node->options, node->n_options, &options) ||
        !ddl_creation_namespace(ddl, node->sequence, &namespace_oid))
        return false;
    if (node->if_not_exists && ddl_already_there(ddl, namespace_oid, node->sequence->relname)) return true;
    struct relation *object = new_sequence(ddl, namespace_oid, node->sequence->relname, TYPE_INT8, &options);
    if (object != NULL) tuning_set_persistence(object, node->sequence);
    return object != NULL && apply_owner(ddl, object, options.owned_by) && ddl_store(ddl, object);
}

/* SEQUENCE NAME, whose schema must be that of the table. NULL after an error. */
static const char *given_name(struct ddl *ddl, const struct relation *table, const PgQuery__DefElem *option)
{
    PgQuery__RangeVar name = ddl_name_of(option->arg->list->items, option->arg->list->n_items);
    uint32_t namespace_oid;
    if (*name.schemaname == 0 || schema_find_namespace(&ddl->txn->names, name.schemaname) == table->namespace_oid)
        return name.relname;
    if (ddl_creation_namespace(ddl, &name, &namespace_oid))
        sql_error_set(ddl->err, "55000", "sequence must be in same schema as table it is linked to");
    return NULL;
}

bool create_owned_sequence(struct ddl *ddl, struct relation *table, struct column *column,
                           PgQuery__Node *const *options, size_t count)
{
    struct sequence_options sorted;
    if (!sort_options(ddl, options, count, &sorted)) return false;
    const char *name = sorted.name != NULL
                           ? given_name(ddl, table, sorted.name)
                           : ddl_choose_name(ddl, table->namespace_oid, table->name, column->name, "seq");
    if (name == NULL) return false;
    struct relation *object = new_sequence(ddl, table->namespace_oid, name, column->type, &sorted);
    if (object == NULL) return false;
    object->sequence.owner_oid = table->oid;
    object->sequence.owner_number = column->number;
    object_take_owner_of(object, table);
    object->unlogged = table->unlogged;
    object->sequence.of_identity = column->identity != 0;
    column->not_null = true;
    column->default_sql = arena_printf(object_arena(table), "nextval(%s)", sequence_literal(ddl, object));
    return ddl_store(ddl, object);
}

/* Gives the sequence a counter of its own, which makes the change part of the transaction: after a rollback the old
 * counter counts on. */
static bool store_with_new_counter(struct ddl *ddl, struct relation *object)
{
    return catalog_new_oid(ddl->txn, &object->storage_id, ddl->err) && ddl_store(ddl, object);
}

/* Makes the new definition go on after the last value of the old one.
 *
 * Other sessions use the old definition until they learn of the commit. So both definitions share the counter, from
 * which no value can be taken twice. A new counter is needed only if the sequence has passed its end or turns round;
 * the old definition then has no value left, or the user has asked for repeated ones. */
static bool continue_sequence(struct ddl *ddl, const struct relation *old, struct relation *object)
{
    struct sequence *sequence = &object->sequence, from_last = *sequence;
    struct sequence_position at;
    if (!sequence_position(ddl->txn, old, &at, ddl->err)) return false;
    from_last.origin = at.last_value;
    if (!check_bounds(ddl, &from_last, true)) return false;
    if (at.passed_end || (sequence->increment > 0) != (old->sequence.increment > 0)) {
        sequence->origin = at.last_value;
        return store_with_new_counter(ddl, object) &&
               (!at.called || sequence_set(ddl->txn, object, at.last_value, true, ddl->err));
    }
    /* The counter stands one old increment past the last value. The origin makes up for the difference. */
    int64_t origin;
    if (at.called && !__builtin_add_overflow(sequence->origin, sequence->increment - old->sequence.increment, &origin))
        sequence->origin = origin;
    return ddl_store(ddl, object);
}

bool alter_sequence(struct ddl *ddl, uint32_t oid, PgQuery__Node *const *options, size_t count)
{
    struct sequence_options sorted;
    struct relation *object = ddl_edit(ddl, oid);
    if (object == NULL || !sort_options(ddl, options, count, &sorted)) return false;
    const struct relation *old = ddl_object(ddl, oid);
    struct sequence *sequence = &object->sequence;
    if (!apply_numbers(ddl, sequence, &sorted, false) || !apply_owner(ddl, object, sorted.owned_by)) return false;
    if (sorted.restart != NULL) return sequence_pause(ddl->txn, old, ddl->err) && store_with_new_counter(ddl, object);
    bool counts_alike = sequence->increment == old->sequence.increment && sequence->min == old->sequence.min &&
                        sequence->max == old->sequence.max && sequence->cycle == old->sequence.cycle;
    return counts_alike ? ddl_store(ddl, object) : continue_sequence(ddl, old, object);
}

bool restart_sequence(struct ddl *ddl, uint32_t oid)
{
    struct relation *object = ddl_edit(ddl, oid);
    if (object == NULL || !sequence_pause(ddl->txn, object, ddl->err)) return false;
    sequence_settle(ddl->txn, object); /* undo goes on from the stored number */
    object->sequence.origin = object->sequence.start;
    return store_with_new_counter(ddl, object);
}
