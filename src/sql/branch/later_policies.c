/* later_policies.c - see later_policies.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/branch/later_policies.h"

#include "base/hash.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/object.h"

void later_policies_note(struct later_policies *later, const struct relation *policy, struct bytes stored)
{
    ASSERT(policy->kind == OBJECT_POLICY);
    uintptr_t difference = (uintptr_t)map_get(&later->differences, policy->namespace_oid) ^ hash64(stored, 0);
    if (difference != 0) map_set(&later->differences, policy->namespace_oid, (void *)difference);
    else map_remove(&later->differences, policy->namespace_oid);
}

static enum status note_present(struct later_policies *later, struct bytes stored, struct error *err)
{
    if (stored.n == 0) return ST_OK; /* the schema public, if it was dropped */
    struct relation *object = object_decode(stored);
    if (object == NULL) return error_set(err, ST_CORRUPT, "a definition of the database can't be decoded");
    if (object->kind == OBJECT_POLICY) later_policies_note(later, object, stored);
    if (object->kind == OBJECT_TABLE && object->row_security) map_set(&later->secured, object->oid, later);
    object_unref(object);
    return ST_OK;
}

enum status later_policies_read(struct later_policies *later, struct data_session *s, uint32_t table, struct error *err)
{
    struct catalog_key space;
    enum status st = ST_OK;
    txn_begin(s, (struct txn_options){TXN_REPEATABLE_READ});
    struct data_cursor *cursor = data_scan(s, table, catalog_range(&space, PREFIX_OBJECT), 0, 0);
    for (size_t count = 1; st == ST_OK && count != 0;) {
        const struct data_row *rows;
        st = data_next(cursor, &rows, &count, err);
        for (size_t i = 0; st == ST_OK && i < count; i++) st = note_present(later, rows[i].value, err);
    }
    data_cursor_close(cursor);
    txn_abort(s);
    return st;
}

bool later_policies_differ(const struct later_policies *later, uint32_t table_oid)
{
    return map_get(&later->secured, table_oid) != NULL && map_get(&later->differences, table_oid) != NULL;
}

void later_policies_deinit(struct later_policies *later)
{
    map_deinit(&later->differences);
    map_deinit(&later->secured);
}
