/* branch_names.c - what the names of other data models mean in the database of a branch.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The list is in the database itself, so that it also confines a copy or a restored backup of the branch. It is never empty, as it
 * has the database's own name. An alias is: kind u8 | allowed u8 | name lp | meaning lp | a zero. */
#include "sql/catalog/txn/branch_names.h"

#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/txn/txn.h"

const char *branch_kind_name(enum branch_kind kind)
{
    static const char *const names[BRANCH_KINDS] = {"bucket", "key-value table", "MongoDB database", "topic",
                                                    "database"};
    return names[kind];
}

void branch_alias_put(const struct branch_alias *alias, struct buf *out)
{
    buf_put_u8(out, (uint8_t)alias->kind);
    buf_put_u8(out, (uint8_t)alias->allowed);
    buf_put_lp(out, alias->name);
    buf_put_lp(out, alias->meaning);
    buf_put_u8(out, 0);
}

bool branch_alias_get(struct reader *in, struct branch_alias *out)
{
    if (reader_left(in) == 0) return false;
    out->kind = reader_u8(in);
    out->allowed = reader_u8(in);
    out->name = reader_lp(in);
    out->meaning = reader_lp(in);
    if (reader_u8(in) != 0 || out->kind >= BRANCH_KINDS || out->allowed > BRANCH_WRITES) in->failed = true;
    return !in->failed;
}

/* The row never changes. But a restore may add it to a database that is open, which then gets another version. */
static bool load_names(struct sql_runtime *runtime, struct sql_database *database, struct sql_error *err)
{
    uint64_t version = database->version + 1;
    if (database->branch_names.n != 0 || database->branch_names_version == version) return true;
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_DEFAULTS, DEFAULT_BRANCH_NAMES);
    struct data_value row;
    struct data_session *s = data_session_open(data_of(runtime->data), PRINCIPAL_NODE);
    enum status st = data_get(s, database->table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &row, runtime->data_error);
    if (st == ST_OK && database->branch_names.n == 0) buf_put_bytes(&database->branch_names, row.value);
    if (st == ST_OK) database->branch_names_version = version;
    data_session_close(s);
    return runtime_ok(runtime, st, err);
}

bool database_is_branch(struct sql_txn *txn, bool *out, struct sql_error *err)
{
    bool ok = load_names(&txn->runtime, txn->database, err);
    *out = txn->database->branch_names.n != 0;
    return ok;
}

bool branch_resolve(struct sql_runtime *runtime, enum branch_kind kind, enum branch_use use, struct bytes *name,
                    struct sql_error *err)
{
    struct branch_alias alias;
    struct sql_database *database = database_at(runtime->engine, runtime_database_oid(runtime),
                                                runtime_database_table(runtime));
    if (!load_names(runtime, database, err)) return false;
    struct reader in = reader_of(buf_view(&database->branch_names));
    if (reader_left(&in) == 0) return true;
    while (branch_alias_get(&in, &alias)) {
        if (alias.kind != kind || !(bytes_equal(alias.name, *name) || bytes_equal(alias.meaning, *name))) continue;
        if (use > alias.allowed) break;
        *name = alias.meaning;
        return true;
    }
    if (in.failed) return sql_fail(err, "XX001", "the names of the branch's parts can't be decoded");
    if (use == BRANCH_READS) return true;
    struct sql_txn *txn;
    if (!runtime_require_txn(runtime, "write", &txn, err)) return false;
    sql_error_set(err, "42501", "database \"%s\" is a branch, and can't write to %s \"%.*s\", which is no part of it",
                  sql_txn_database(txn), branch_kind_name(kind), (int)MIN(name->n, 300), (const char *)name->p);
    return sql_hint(err, "'cairn branch create' makes a branch that has all of the project.");
}

bool branch_resolve_text(struct sql_runtime *runtime, enum branch_kind kind, enum branch_use use, const char **name,
                         struct sql_error *err)
{
    struct bytes resolved = bytes_str(*name);
    if (!branch_resolve(runtime, kind, use, &resolved, err)) return false;
    *name = (const char *)resolved.p;
    return true;
}
