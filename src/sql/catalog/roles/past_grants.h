/* past_grants.h - keeps a definition of the past from reviving a grant that was revoked since.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   cairn.as_of, undo and a branch of the past use earlier definitions, which hold grants. One rule serves all three: a
 *            grant counts if it held then and still holds. So a newer grant never meets older policies either. An object that is
 *            gone still holds what it had when it was dropped, less what was revoked in bulk since.
 * Threading: calls that take `err` block the fiber. */
#ifndef CAIRN_SQL_CATALOG_ROLES_PAST_GRANTS_H
#define CAIRN_SQL_CATALOG_ROLES_PAST_GRANTS_H

#include "base/arena.h"
#include "base/map.h"
#include "data/data.h"
#include "sql/catalog/schema.h"

/* The transaction's own view and object, unless it sees earlier definitions. An object that is gone stands for itself. */
struct schema_view *grants_present_view(const struct sql_txn *txn);
const struct relation *grants_present_form(const struct sql_txn *txn, const struct relation *object);

/* A statement that takes privileges from a role on all objects of a kind. */
struct bulk_revocation {
    uint32_t namespace_oid; /* 0: in the whole database */
    char object_kind;       /* OBJECT_TABLE, which includes views, OBJECT_SEQUENCE or OBJECT_ROUTINE; 0: all */
    unsigned privileges;
    const char *role; /* "": PUBLIC */
    hlc_t at;         /* of its last commit; set when it is read */
};
/* Records it in the transaction, for the objects that are dropped and might come back. */
bool past_grants_note(struct sql_txn *txn, struct bulk_revocation revocation, struct sql_error *err);
/* Removes this database's records of a role that was dropped. Its grants can't come back, as they name its id. */
bool past_grants_forget_role(struct sql_txn *txn, const char *role, struct sql_error *err);

/* What has become of some objects of a database. It begins as zero. */
struct later_grants {
    struct arena arena;
    struct buf wanted;      /* of uint32_t */
    struct map forms;       /* by oid: struct later_form */
    struct buf revocations; /* of struct bulk_revocation */
};

void later_grants_want(struct later_grants *later, uint32_t oid);
/* Reads the newest forms of the wanted objects, which existed at `since`. `s` is outside a transaction, and may use `table`. */
enum status later_grants_read(struct later_grants *later, struct data_session *s, uint32_t table, hlc_t since,
                              struct error *err);
/* Takes from a copy of an earlier definition what no longer holds. Its owner stays. */
void later_grants_apply(const struct later_grants *later, struct relation *then);
const struct relation *later_grants_form(const struct later_grants *later, uint32_t oid); /* or NULL */
void later_grants_deinit(struct later_grants *later);

/* As later_grants_apply, for a large object whose newest definition the caller has read. One that is gone (NULL) keeps only its owner. */
void past_grants_keep_held(struct relation *then, const struct relation *now);

#endif
