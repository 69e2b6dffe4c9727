/* model_readers.h - which moment SQL reads of topics, keys, documents and files.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the one owner of that rule. The binder reports every call of a function of the schema cairn, and a table here says
 *            what each reads. A function that has no row there is refused wherever the transaction has a fixed snapshot, so a new
 *            reader can't ignore the snapshot by mistake.
 * Threading: the session's fiber.
 * Errors:    false, with the error in err. */
#ifndef CAIRN_SQL_CATALOG_TXN_MODEL_READERS_H
#define CAIRN_SQL_CATALOG_TXN_MODEL_READERS_H

#include "data/data.h"
#include "sql/catalog/description.h"
#include "sql/catalog/txn/branch_names.h"
#include "sql/catalog/txn/runtime.h"

struct function;

/* ---- when a statement is bound ---- */

bool model_function_only_reads(const struct function *function); /* for a built-in function, such as cairn.get_key */
/* For a built-in function. Returns whether the call reads at the statement's snapshot. */
bool model_reads_add_call(struct model_reads *reads, const struct function *function);
static inline void model_reads_add(struct model_reads *reads, enum branch_kind kind) { reads->kinds |= 1u << kind; }
static inline bool model_reads_have(const struct model_reads *reads, enum branch_kind kind)
{
    return (reads->kinds & 1u << kind) != 0;
}
static inline bool model_reads_are_none(const struct model_reads *reads)
{
    return reads->kinds == 0 && !reads->transaction_ids && reads->of_present == NULL && reads->undeclared == NULL;
}

/* ---- when it starts ---- */

/* Before the one snapshot of a transaction: keeps it current for every model that a later statement may read, and for nothing else. */
void model_scope_snapshot(struct sql_txn *txn);
/* Refuses the readers that can't obey the transaction, and takes a snapshot that is current for the models that it reads. */
bool model_reads_begin(struct sql_txn *txn, const struct query_description *description, struct sql_error *err);

/* ---- while it runs ---- */

/* Opens a read-only session at the statement's snapshot, for the models in internal tables. The caller closes it. If there is no
 * snapshot, as while a READ COMMITTED statement is planned, the session reads the newest state. */
struct data_session *model_session_open(struct sql_runtime *runtime);

/* For cairn.entries and read_stream, which at READ COMMITTED read the newest keys. Says whether to read the table at the snapshot. */
bool model_listing_moment(struct sql_txn *txn, const char *reader, uint32_t table, bool *out_at_snapshot,
                          struct sql_error *err);
/* As runtime_ok, after a read of a key-value table at the snapshot. */
bool model_keys_ok(struct sql_runtime *runtime, const char *reader, uint32_t table, enum status st,
                   struct sql_error *err);

/* Error 0A000 under cairn.as_of. `why` completes the message. */
bool model_check_present(struct sql_txn *txn, const char *reader, const char *why, struct sql_error *err);

#endif
