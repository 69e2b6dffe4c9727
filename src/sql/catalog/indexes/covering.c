/* covering.c - whether an index's entries hold all the columns that a scan needs.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/indexes/covering.h"

#include "scalar/value/type.h"
#include "sql/catalog/indexes/key_forms.h"

bool index_key_gives_column(const struct index_key *key)
{
    enum representation representation = type_representation(key->type);
    return key->column >= 0 && key->sort_locale == NULL && key->form == FORM_PLAIN &&
           (representation == REPR_INTEGER || representation == REPR_BYTES);
}

/* Keys are decoded from the first on, up to one that does not give its column. */
static bool gives_column(const struct index *index, size_t column)
{
    for (size_t k = 0; index != NULL && k < index->key_count && index_key_gives_column(&index->keys[k]); k++)
        if ((size_t)index->keys[k].column == column) return true;
    return false;
}

static bool includes_column(const struct index *index, size_t column)
{
    for (size_t i = 0; index_holds_values(index) && i < index->included_count; i++)
        if ((size_t)index->included[i] == column) return true;
    return false;
}

static bool has_plain_entries(const struct index *index)
{
    return index != NULL && !index->primary && index->local_id == 0 && !index->inverted && !index_is_of_elements(index);
}

bool index_gives_column(const struct relation *table, const struct index *index, size_t column)
{
    return has_plain_entries(index) && (gives_column(index, column) || includes_column(index, column) ||
                                        gives_column(relation_primary(table), column));
}

bool index_covers(const struct relation *table, const struct index *index, const bool *wanted)
{
    if (wanted == NULL || !has_plain_entries(index)) return false;
    for (size_t c = 0; c < table->column_count; c++)
        if (wanted[c] && !index_gives_column(table, index, c)) return false;
    return true;
}
