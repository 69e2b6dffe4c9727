/* target.c - matches a table of the source with ours.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ours may have further columns, and other types, from the start. But a change at the source may have changed its rows
 * without sending them, so it stops the subscription until it has been made here too. For that, a table's entry keeps the
 * source's columns: each is its name with a varint length, its type and its modifier. */
#include "job/subscription/subscriber_internal.h"
#include "sql/bind/stored/row_expression.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/partitions/partitions.h"

static bool fail_for_column(struct subscriber *s, const struct stream_relation *source, struct bytes column,
                            const char *what)
{
    sql_error_set(s->err, "55000", "the source's schema differs: column \"%.*s\" of table \"%s.%s\" %s", (int)column.n,
                  column.p, source->schema, source->name, what);
    return sql_hint(s->err, "Make the same change here, and the subscription goes on.");
}

/* The oids of users' types differ between servers. */
static bool has_type(const struct column *ours, const struct stream_column *theirs)
{
    uint32_t type = type_declared(ours->type, ours->typmod);
    if (theirs->type >= OID_FIRST_USER) return type >= OID_FIRST_USER;
    return type == theirs->type && modifier_declared(ours->typmod) == theirs->typmod;
}

static bool check_changes(struct subscriber *s, const struct stream_relation *source, const struct relation *table,
                          struct bytes earlier)
{
    for (struct reader in = reader_of(earlier); reader_left(&in) != 0;) {
        struct bytes name = reader_lp(&in);
        uint32_t type = reader_u32(&in);
        int32_t typmod = (int32_t)reader_u32(&in);
        int position = relation_find_column(table, arena_string(&s->txn->arena, name));
        size_t at = 0;
        if (position < 0) continue;
        while (at < source->column_count && !bytes_equal(name, bytes_str(source->columns[at].name))) at++;
        if (at == source->column_count) return fail_for_column(s, source, name, "is no longer there");
        const struct stream_column *now = &source->columns[at];
        if ((now->type != type || now->typmod != typmod) && !has_type(&table->columns[position], now))
            return fail_for_column(s, source, name, "has another type there now");
    }
    return true;
}

bool target_check_columns(struct subscriber *s, const struct stream_relation *source, const struct relation *table,
                          struct subscribed_table *entry, bool *out_changed)
{
    struct buf columns = {0};
    bool ok = true;
    for (size_t i = 0; ok && i < source->column_count; i++) {
        const struct stream_column *column = &source->columns[i];
        buf_put_lp(&columns, bytes_str(column->name));
        buf_put_u32(&columns, column->type);
        buf_put_u32(&columns, (uint32_t)column->typmod);
        ok = relation_find_column(table, column->name) >= 0 ||
             fail_for_column(s, source, bytes_str(column->name), "does not exist here");
    }
    *out_changed = !bytes_equal(entry->columns, buf_view(&columns));
    ok = ok && (!*out_changed || check_changes(s, source, table, entry->columns));
    if (ok && *out_changed) entry->columns = bytes_of(arena_string(&s->arena, buf_view(&columns)), columns.n);
    buf_deinit(&columns);
    return ok;
}

static bool can_find_rows(const struct target *target, const struct index *index)
{
    if (index->method != INDEX_BTREE || index->inverted || index_is_of_elements(index) || !index->valid ||
        index->predicate_sql != NULL)
        return false;
    for (size_t i = 0; i < index->key_count; i++) {
        const struct index_key *key = &index->keys[i];
        if (key->column < 0 || !target->identifies[key->column]) return false;
    }
    return true;
}

static bool fires_triggers(const struct relation *table)
{
    for (size_t i = 0; i < table->trigger_count; i++)
        if (table->triggers[i].state == TRIGGER_ALWAYS || table->triggers[i].state == TRIGGER_ON_REPLICA) return true;
    return false;
}

bool target_bind(struct subscriber *s, const struct stream_relation *source, const struct relation *table,
                 struct arena *arena, struct target *out)
{
    typedef const struct row_expression *expression_pointer;
    bool *sent = ARENA_ARRAY(arena, bool, table->column_count + 1);
    *out = (struct target){source,
                           table,
                           ARENA_ARRAY(arena, int, source->column_count + 1),
                           ARENA_ARRAY(arena, expression_pointer, table->column_count + 1),
                           ARENA_ARRAY(arena, bool, table->column_count + 1),
                           .has_identity = source->identity_is_full,
                           .has_triggers = fires_triggers(table)};
    for (size_t i = 0; i < source->column_count; i++) {
        int position = out->positions[i] = relation_find_column(table, source->columns[i].name);
        ASSERT(position >= 0); /* target_check_columns has passed */
        sent[position] = true;
        out->has_identity |= out->identifies[position] = source->columns[i].identifies;
    }
    for (size_t i = 0; i < table->column_count; i++) {
        const struct column *column = &table->columns[i];
        struct row_expression_options options = {NULL,           "DEFAULT expressions", column->type,
                                                 column->typmod, column->name,          .holder = table};
        const char *text = sent[i] ? NULL : column_default_sql(&s->txn->names, column);
        if (text != NULL && !row_expression_parse(s->txn, text, &options, arena, &out->defaults[i], s->err))
            return false;
    }
    for (size_t i = 0; i < table->index_count; i++)
        if ((out->index == NULL || (!out->index->unique && table->indexes[i].unique)) &&
            can_find_rows(out, &table->indexes[i]))
            out->index = &table->indexes[i];
    /* The source leaves generated columns out of a key, and the rest of it could find another row. */
    if (!source->identity_is_full && (out->index == NULL || !out->index->unique)) out->has_identity = false;
    return true;
}
