/* past_grants.c - see past_grants.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A bulk revocation is a key without a value. The row's version says when it last happened, so repeating it adds no row.
 *
 *   size  big-endian
 *   8     PREFIX_DEFAULTS, DEFAULT_REVOCATIONS
 *         the role's name, and a zero byte
 *   4     namespace oid
 *   4     privileges
 *   1     object kind */
#include "sql/catalog/roles/past_grants.h"

#include "sql/catalog/objects/routine.h"
#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/roles/role_references.h"
#include "sql/catalog/snapshot_schema.h"
#include "sql/catalog/txn/txn.h"

enum { KEY_HEAD_BYTES = 8, KEY_TAIL_BYTES = 9, READ_OBJECTS_MAX = 256 };
/* These marks take something away, so they count if either form has them. */
enum { DENIALS = USAGE_REVOKED | GRANTS_MOVED };

struct later_form {
    const struct relation *object;
    hlc_t dropped_at; /* 0: it still exists */
};

struct schema_view *grants_present_view(const struct sql_txn *txn)
{
    if (snapshot_is_pinned(txn)) return txn->catalog.base;
    return txn->catalog.past != NULL && !txn->catalog.detached ? txn->database->view : txn->names.view;
}

const struct relation *grants_present_form(const struct sql_txn *txn, const struct relation *object)
{
    if (object != NULL && snapshot_is_pinned(txn)) return snapshot_last_form(txn, object);
    if (txn->catalog.past == NULL || object == NULL) return object;
    const struct relation *now = schema_view_object(grants_present_view(txn), object->oid);
    return now != NULL && now->kind == object->kind ? now : object;
}

/* ---- bulk revocations ---- */

static void put_role_prefix(const char *role, struct buf *key)
{
    buf_put_be32(key, PREFIX_DEFAULTS);
    buf_put_be32(key, DEFAULT_REVOCATIONS);
    buf_put(key, role, strlen(role) + 1);
}

bool past_grants_forget_role(struct sql_txn *txn, const char *role, struct sql_error *err)
{
    struct buf low = {0}, high = {0};
    put_role_prefix(role, &low);
    put_role_prefix(role, &high);
    high.p[high.n - 1] = 1;
    uint32_t table = txn->database->table;
    struct data_cursor *cursor = data_scan(txn->side, table, (struct data_range){buf_view(&low), buf_view(&high)}, 0,
                                           0);
    enum status st = ST_OK;
    for (size_t count = 1; st == ST_OK && count != 0;) {
        const struct data_row *rows;
        st = data_next(cursor, &rows, &count, &txn->data_error);
        for (size_t i = 0; st == ST_OK && i < count; i++)
            st = data_delete(txn->data, table, rows[i].key, &txn->data_error);
    }
    data_cursor_close(cursor);
    buf_deinit(&low);
    buf_deinit(&high);
    return sql_txn_ok(txn, st, err);
}

bool past_grants_note(struct sql_txn *txn, struct bulk_revocation revocation, struct sql_error *err)
{
    if (revocation.privileges == 0) return true;
    struct buf key = {0};
    put_role_prefix(revocation.role, &key);
    buf_put_be32(&key, revocation.namespace_oid);
    buf_put_be32(&key, revocation.privileges);
    buf_put_u8(&key, (uint8_t)revocation.object_kind);
    enum status st = data_put(txn->data, txn->database->table, buf_view(&key), BYTES_LIT(""), &txn->data_error);
    buf_deinit(&key);
    return sql_txn_ok(txn, st, err);
}

static enum status read_revocations(struct later_grants *later, struct data_session *s, uint32_t table, hlc_t since,
                                    struct error *err)
{
    struct catalog_key low, high;
    struct data_range range = {catalog_key(&low, PREFIX_DEFAULTS, DEFAULT_REVOCATIONS),
                               catalog_key(&high, PREFIX_DEFAULTS, DEFAULT_REVOCATIONS + 1)};
    struct data_cursor *cursor = data_scan(s, table, range, 0, 0);
    const struct data_row *rows;
    size_t count;
    enum status st;
    while ((st = data_next(cursor, &rows, &count, err)) == ST_OK && count != 0) {
        for (const struct data_row *row = rows; row < rows + count; row++) {
            if (row->key.n <= KEY_HEAD_BYTES + KEY_TAIL_BYTES || row->version <= since) continue;
            const uint8_t *tail = row->key.p + row->key.n - KEY_TAIL_BYTES;
            struct bytes role = bytes_of(row->key.p + KEY_HEAD_BYTES, row->key.n - KEY_HEAD_BYTES - KEY_TAIL_BYTES - 1);
            struct bulk_revocation revocation = {get_be32(tail), (char)tail[8], get_be32(tail + 4),
                                                 arena_string(&later->arena, role), row->version};
            buf_put(&later->revocations, &revocation, sizeof revocation);
        }
    }
    data_cursor_close(cursor);
    return st;
}

static unsigned revoked_in_bulk(const struct later_grants *later, const struct later_form *form, const char *role)
{
    const struct relation *object = form->object;
    char kind = (char)(object->kind == OBJECT_VIEW ? OBJECT_TABLE : object->kind);
    unsigned revoked = 0;
    for (size_t i = 0; form->dropped_at != 0 && i < BUF_COUNT(later->revocations, struct bulk_revocation); i++) {
        const struct bulk_revocation *one = &BUF_ITEMS(later->revocations, struct bulk_revocation)[i];
        if (one->at >= form->dropped_at && strcmp(one->role, role) == 0 &&
            (one->namespace_oid == 0 || one->namespace_oid == object->namespace_oid) &&
            (one->object_kind == 0 || one->object_kind == kind))
            revoked |= one->privileges;
    }
    return revoked;
}

/* ---- the newest forms ---- */

void later_grants_want(struct later_grants *later, uint32_t oid) { buf_put(&later->wanted, &oid, sizeof oid); }

/* Reads the wanted objects in the session's transaction. Those that it does not find stay wanted. */
static enum status take_forms(struct later_grants *later, struct data_session *s, uint32_t table, hlc_t dropped_at,
                              struct error *err)
{
    uint32_t *oids = BUF_ITEMS(later->wanted, uint32_t);
    size_t count = BUF_COUNT(later->wanted, uint32_t), missing = 0;
    struct catalog_key spaces[READ_OBJECTS_MAX];
    struct bytes keys[READ_OBJECTS_MAX];
    struct data_value stored[READ_OBJECTS_MAX];
    for (size_t first = 0; first < count; first += READ_OBJECTS_MAX) {
        size_t batch = MIN(count - first, (size_t)READ_OBJECTS_MAX);
        for (size_t i = 0; i < batch; i++) keys[i] = catalog_key(&spaces[i], PREFIX_OBJECT, oids[first + i]);
        enum status st = data_get(s, table, keys, batch, DATA_NO_LOCK, 0, stored, err);
        if (st != ST_OK) return st;
        for (size_t i = 0; i < batch; i++) {
            if (stored[i].value.n == 0) {
                oids[missing++] = oids[first + i];
                continue;
            }
            struct later_form *form = ARENA_NEW(&later->arena, struct later_form);
            *form = (struct later_form){object_decode(stored[i].value), dropped_at};
            if (form->object == NULL) return error_set(err, ST_CORRUPT, "a definition can't be decoded");
            const struct later_form *twice = map_set(&later->forms, form->object->oid, form);
            if (twice != NULL) object_unref(twice->object);
        }
    }
    later->wanted.n = missing * sizeof *oids;
    return ST_OK;
}

/* Every commit of DDL writes the version key, so its versions lead back from one such commit to the one before. */
enum status later_grants_read(struct later_grants *later, struct data_session *s, uint32_t table, hlc_t since,
                              struct error *err)
{
    struct catalog_key space;
    struct bytes version_key = catalog_key(&space, PREFIX_VERSION, 0);
    enum status st = later->wanted.n != 0 ? read_revocations(later, s, table, since, err) : ST_OK;
    for (hlc_t next_change = 0; st == ST_OK && later->wanted.n != 0;) {
        struct data_value version;
        txn_begin(s, next_change != 0 ? (struct txn_options){.as_of = next_change - 1}
                                      : (struct txn_options){TXN_REPEATABLE_READ});
        st = take_forms(later, s, table, next_change, err);
        if (st == ST_OK) st = data_get(s, table, &version_key, 1, DATA_NO_LOCK, 0, &version, err);
        txn_abort(s);
        if (st != ST_OK || version.version <= since) break;
        next_change = version.version;
    }
    buf_clear(&later->wanted);
    return st;
}

void later_grants_deinit(struct later_grants *later)
{
    uint64_t oid;
    void *form;
    for (size_t at = 0; map_each(&later->forms, &at, &oid, &form);) object_unref(((struct later_form *)form)->object);
    map_deinit(&later->forms);
    buf_deinit(&later->wanted);
    buf_deinit(&later->revocations);
    arena_deinit(&later->arena);
}

/* ---- what still holds ---- */

/* From any grantor. A grant on the whole relation covers each column. */
static unsigned held_in(const struct relation *object, const struct stored_grant *like)
{
    unsigned privileges = 0;
    for (size_t i = 0; i < object->grant_count; i++) {
        const struct stored_grant *grant = &object->grants[i];
        if (grant->role_id == like->role_id && (grant->column == 0 || grant->column == like->column))
            privileges |= grant->privileges;
    }
    return privileges;
}

static void append_grant(struct relation *object, struct stored_grant grant)
{
    grant.role_name = object_text(object, grant.role_name);
    *OBJECT_APPEND(object, object->grants, object->grant_count) = grant;
}

static void add_denials(struct relation *then, unsigned denials)
{
    for (size_t i = 0; i < then->grant_count; i++) {
        struct stored_grant *grant = &then->grants[i];
        if (grant->role_id != 0 || grant->column != 0 || grant->grantor != NULL) continue;
        grant->privileges |= denials;
        return;
    }
    if (denials != 0) append_grant(then, (struct stored_grant){0, "", denials});
}

/* The policy had the listed grants of that time, and keeps no history. Those of now can stand for them, unless the table has
 * policies that they may have been given under. */
static void take_listed(struct relation *then, const struct relation *now)
{
    for (size_t i = 0; !now->row_security && i < now->grant_count; i++) {
        struct stored_grant listed = now->grants[i];
        if ((listed.privileges & GRANT_LISTED) == 0) continue;
        listed.privileges &= MAY_WRITE | LISTED_MARKS;
        size_t at = 0;
        while (at < then->grant_count && (then->grants[at].role_id != listed.role_id || then->grants[at].column != 0 ||
                                          then->grants[at].grantor != NULL))
            at++;
        if (at < then->grant_count) then->grants[at].privileges |= listed.privileges;
        else append_grant(then, listed);
    }
}

static void keep_held(const struct later_grants *later, const struct later_form *form, struct relation *then)
{
    const struct relation *now = form->object;
    if (listed_grants_are_moved(now) && !listed_grants_are_moved(then)) take_listed(then, now);
    for (size_t i = then->grant_count; i-- > 0;) {
        struct stored_grant *grant = &then->grants[i];
        if ((grant->privileges & MAY_OWN) != 0 || grant_is_role_reference(grant)) continue;
        grant->privileges &= (held_in(now, grant) & ~revoked_in_bulk(later, form, grant->role_name)) | DENIALS;
        if ((grant->privileges & MAY_WRITE) == 0) grant->privileges &= ~(unsigned)LISTED_MARKS;
        if (grant->privileges == 0) OBJECT_REMOVE(then->grants, then->grant_count, i);
    }
    add_denials(then, held_in(now, &(struct stored_grant){0}) & DENIALS);
    if (then->routine != NULL && now->routine != NULL)
        then->routine->restricted |= now->routine->restricted || (revoked_in_bulk(later, form, "") & MAY_EXECUTE) != 0;
}

void later_grants_apply(const struct later_grants *later, struct relation *then)
{
    const struct later_form *form = map_get(&later->forms, then->oid);
    if (form != NULL) keep_held(later, form, then); /* the schema public has no row until it is changed */
}

const struct relation *later_grants_form(const struct later_grants *later, uint32_t oid)
{
    const struct later_form *form = map_get(&later->forms, oid);
    return form != NULL ? form->object : NULL;
}

void past_grants_keep_held(struct relation *then, const struct relation *now)
{
    static const struct relation without_grants;
    keep_held(&(struct later_grants){0}, &(struct later_form){now != NULL ? now : &without_grants}, then);
}
