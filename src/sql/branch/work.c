/* work.c - one call's session and memory, and the rows of the table of branches.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/branch/branch_internal.h"

void branch_work_init(struct branch_work *work, struct sql_engine *engine)
{
    *work = (struct branch_work){engine, data_session_open(engine->options.data, PRINCIPAL_NODE)};
}

void branch_work_deinit(struct branch_work *work)
{
    data_session_close(work->session);
    arena_deinit(&work->arena);
}

struct gate *branch_work_gate(const struct branch_work *work) { return data_gate(work->engine->options.data); }

/* sql_txn_ok would take the first cases for news about the session's own transaction. */
bool branch_work_ok(struct branch_work *work, enum status st, struct sql_txn *txn, struct sql_error *err)
{
    const char *text = work->err.text;
    switch (st) {
    case ST_OK: return true;
    case ST_EXISTS: return sql_fail(err, "42710", "%s", text);
    case ST_NOT_FOUND: return sql_fail(err, "42704", "%s", text);
    case ST_TOO_OLD: return sql_fail(err, "72000", "%s", text);
    case ST_BUSY: return sql_fail(err, "55006", "%s", text);
    case ST_DENIED: return sql_fail(err, "42501", "permission denied: %s", text);
    case ST_STALE:
    case ST_CONFLICT: return sql_fail(err, "40001", "%s", text);
    default: txn->data_error = work->err; return sql_txn_ok(txn, st, err);
    }
}

const struct part_class *class_of_part(const struct branch_part *part)
{
    static const struct part_class *const classes[BRANCH_KINDS] = {[BRANCH_BUCKET] = &bucket_part,
                                                                   [BRANCH_TABLE] = &table_part,
                                                                   [BRANCH_DOCUMENTS] = &documents_part,
                                                                   [BRANCH_TOPIC] = &topic_part,
                                                                   [BRANCH_DATABASE] = &database_part};
    return classes[part->kind];
}

enum status part_name_is_taken(struct branch_work *work, enum branch_kind kind, const char *name)
{
    return error_set(&work->err, ST_EXISTS, "%s \"%s\" already exists", branch_kind_name(kind), name);
}

enum status part_lacks_moment(struct branch_work *work, const struct branch_part *part)
{
    static const char *const remedies[BRANCH_KINDS] = {[BRANCH_BUCKET] = "cairn.set_bucket_retention",
                                                       [BRANCH_TABLE] = "'cairn table alter --retention'",
                                                       [BRANCH_DOCUMENTS] = "cairn.set_collection_retention",
                                                       [BRANCH_DATABASE] = "cairn.set_retention"};
    if (remedies[part->kind] == NULL) return ST_TOO_OLD;
    return error_set(&work->err, ST_TOO_OLD, "that time is beyond the retention of %s \"%s\", which %s sets",
                     branch_kind_name(part->kind), part->source, remedies[part->kind]);
}

/* ---- reading ---- */

static struct bytes key_of(struct branch_work *work, const char *name)
{
    return bytes_str(arena_printf(&work->arena, "%c%s", ROW_OF_BRANCH, name));
}

struct bytes branch_attempt_key(struct branch_work *work, const struct branch *branch)
{
    uint8_t *key = arena_alloc(&work->arena, 1 + sizeof branch->id);
    key[0] = ROW_OF_ATTEMPT;
    put_be64(key + 1, branch->id);
    return bytes_of(key, 1 + sizeof branch->id);
}

static enum status open_table(struct branch_work *work)
{
    return work->table != 0 ? ST_OK : data_internal_table_open(work->session, BRANCHES_TABLE, &work->table, &work->err);
}

static enum status decode(struct branch_work *work, struct reader *in, struct arena *arena, struct branch *out)
{
    return branch_decode(in, arena, out) ? ST_OK
                                         : error_set(&work->err, ST_CORRUPT, "the record of a branch can't be decoded");
}

static enum status read_record(struct branch_work *work, struct data_session *s, const char *name, struct branch *out)
{
    struct bytes key = key_of(work, name);
    struct data_value row = {0};
    enum status st = open_table(work);
    if (st == ST_OK)
        st = data_get(s, work->table, &key, 1, txn_active(s) ? DATA_EXCLUSIVE : DATA_NO_LOCK, DATA_LATEST, &row,
                      &work->err);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    if (!row.found) return error_set(&work->err, ST_NOT_FOUND, "branch \"%.80s\" does not exist", name);
    struct reader in = reader_of(row.value);
    return decode(work, &in, &work->arena, out);
}

enum status branch_find(struct branch_work *work, const char *name, struct branch *out)
{
    return read_record(work, work->session, name, out);
}

enum status branch_expect(struct branch_work *work, struct data_session *s, const struct branch *branch)
{
    struct branch stored = {0};
    enum status st = read_record(work, s, branch->name, &stored);
    if (st == ST_NOT_FOUND || (st == ST_OK && (stored.id != branch->id || stored.state != branch->state)))
        return error_set(&work->err, ST_NOT_FOUND, "branch \"%s\" was dropped meanwhile", branch->name);
    return st;
}

enum status branch_read_all(struct branch_work *work, enum branch_row kind, struct arena *arena,
                            struct stored_branch **out, size_t *out_count)
{
    const uint8_t bounds[] = {(uint8_t)kind, (uint8_t)(kind + 1)};
    *out = NULL;
    *out_count = 0;
    enum status st = open_table(work);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    struct data_range range = {bytes_of(bounds, 1), bytes_of(bounds + 1, 1)};
    struct data_cursor *cursor = data_scan(work->session, work->table, range, DATA_LATEST, 0);
    for (size_t count = 1; st == ST_OK && count != 0;) {
        const struct data_row *rows;
        st = data_next(cursor, &rows, &count, &work->err);
        for (size_t i = 0; st == ST_OK && i < count; i++) {
            struct reader in = reader_of(rows[i].value);
            *out = arena_grow(arena, *out, *out_count, sizeof **out);
            struct stored_branch *stored = &(*out)[(*out_count)++];
            st = decode(work, &in, arena, &stored->branch);
            stored->bytes = rows[i].value.n - reader_left(&in);
            stored->version = rows[i].version;
        }
    }
    data_cursor_close(cursor);
    return st;
}

bool branch_list(struct sql_txn *txn, struct arena *arena, struct branch **out, size_t *out_count,
                 struct sql_error *err)
{
    struct branch_work work;
    struct stored_branch *all;
    size_t count;
    branch_work_init(&work, txn->engine);
    bool ok = branch_work_ok(&work, branch_read_all(&work, ROW_OF_BRANCH, arena, &all, &count), txn, err);
    *out = ARENA_ARRAY(arena, struct branch, count);
    *out_count = 0;
    for (size_t i = 0; ok && i < count; i++)
        if (branch_check_keeper(txn, &all[i].branch, &work.err) == ST_OK) (*out)[(*out_count)++] = all[i].branch;
    branch_work_deinit(&work);
    return ok;
}

/* ---- writing ---- */

static enum status branch_put(struct branch_work *work, struct data_session *s, const struct branch *branch)
{
    struct buf value = {0};
    ASSERT(txn_active(s) && !branch_is_template(branch));
    branch_encode(branch, &value);
    enum status st = data_put(s, work->table, key_of(work, branch->name), buf_view(&value), &work->err);
    buf_deinit(&value);
    return st;
}

struct replacement {
    struct branch_work *work;
    const struct branch *expected;
    const struct branch *wanted; /* NULL: no record */
};

static enum status replace_record(struct data_session *s, void *ctx, struct error *err)
{
    const struct replacement *r = ctx;
    enum status st = branch_expect(r->work, s, r->expected);
    if (st != ST_OK) return st;
    return r->wanted != NULL ? branch_put(r->work, s, r->wanted)
                             : data_delete(s, r->work->table, key_of(r->work, r->expected->name), err);
}

static enum status replace(struct branch_work *work, const struct branch *expected, const struct branch *wanted)
{
    return txn_run(work->session, TXN_READ_COMMITTED, replace_record, &(struct replacement){work, expected, wanted},
                   &work->err);
}

enum status branch_set_state(struct branch_work *work, struct branch *branch, enum branch_state state)
{
    struct branch next = *branch;
    ASSERT(state > branch->state);
    ASSERT((state == BRANCH_ABANDONED) == (branch->state == BRANCH_CREATING));
    next.state = state;
    enum status st = replace(work, branch, &next);
    if (st == ST_OK) *branch = next;
    return st;
}

enum status branch_delete(struct branch_work *work, const struct branch *branch)
{
    ASSERT(branch->state == BRANCH_DROPPING || branch->state == BRANCH_ABANDONED);
    return replace(work, branch, NULL);
}
