/* outdated.c - indexes whose sort keys another version of ICU has made.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/outdated.h"

#include "scalar/func/collator.h"

static const struct index_key *outdated_key(const struct index *index)
{
    for (size_t i = 0; i < index->key_count; i++)
        if (index->keys[i].sort_locale != NULL && index->keys[i].sort_key_version != collator_version())
            return &index->keys[i];
    return NULL;
}

bool index_has_other_icu(const struct index *index) { return outdated_key(index) != NULL; }

bool index_check_icu(const struct index *index, struct sql_error *err)
{
    const struct index_key *key = outdated_key(index);
    if (key == NULL) return true;
    sql_error_set(err, "55000", "index \"%s\" was built with version %u of ICU, and this node has version %u",
                  index->name, key->sort_key_version, collator_version());
    return sql_hint(err, "Give all nodes the same version, and then run REINDEX INDEX CONCURRENTLY.");
}

static void put_indexed_values(const struct relation *table, const struct index *index, const struct table_row *row,
                               struct buf *out)
{
    buf_put_lp(out, row->key);
    for (size_t i = 0; i < index->key_count; i++)
        value_encode(table->columns[index->keys[i].column].type, row->values[index->keys[i].column], out);
    for (size_t i = 0; i < index->included_count; i++)
        value_encode(table->columns[index->included[i]].type, row->values[index->included[i]], out);
}

bool index_entry_stays(const struct relation *table, const struct index *index, const struct table_row *old_row,
                       const struct table_row *new_row)
{
    if (old_row == NULL || new_row == NULL || index->predicate_sql != NULL) return false;
    for (size_t i = 0; i < index->key_count; i++)
        if (index->keys[i].column < 0) return false;
    struct buf before = {0}, after = {0};
    put_indexed_values(table, index, old_row, &before);
    put_indexed_values(table, index, new_row, &after);
    bool stays = bytes_equal(buf_view(&before), buf_view(&after));
    buf_deinit(&before);
    buf_deinit(&after);
    return stays;
}
