/* leading_key.c - see leading_key.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/placement/leading_key.h"

#include "base/mutation.h"
#include "base/status.h"
#include "scalar/value/value.h"
#include "sql/catalog/indexes/key_forms.h"

int leading_key_column(const struct relation *table)
{
    const struct index *primary = relation_primary(table);
    if (primary == NULL || table->placement.kind != PLACED_IN_DATABASE || primary->buckets != 0) return -1;
    const struct index_key *key = &primary->keys[0];
    enum representation representation = type_representation(key->type);
    bool qualifies = (representation == REPR_INTEGER || representation == REPR_BYTES) && !key->descending &&
                     key->form == FORM_PLAIN && key->sort_locale == NULL;
    return qualifies ? key->column : -1;
}

/* No value's bytes begin with those of another. So a key that does not begin with a whole value separates no equal ones. */
struct bytes leading_key_boundary(const struct relation *table, struct bytes key)
{
    ASSERT(leading_key_column(table) >= 0);
    struct reader in = reader_of(key);
    struct arena arena = {0};
    struct value unused;
    reader_bytes(&in, STORAGE_ID_BYTES);
    bool has_value = value_decode_key(&arena, relation_primary(table)->keys[0].type, 0, &in, &unused);
    arena_deinit(&arena);
    return has_value && !MUTATION("boundary_among_equal_keys") ? bytes_of(key.p, key.n - reader_left(&in)) : key;
}
