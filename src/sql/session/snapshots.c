/* snapshots.c - transactions that read at an earlier time.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/snapshots.h"

#include <inttypes.h>
#include <stdlib.h>

#include "scalar/func/func.h"
#include "sql/catalog/settings/setting_rights.h"
#include "sql/distribute/survey.h"
#include "sql/session/activity/answers.h"

enum {
    RECENT_MS = 15500, /* with some room for '-15s' to be computed and checked */
    CLOCKS_APART_MS = 1000,
    EXPORTS_MAX = 10000,
    NAME_DIGITS = 16,
};

static uint64_t now_ms(const struct sql_txn *txn)
{
    return (uint64_t)(sql_txn_clock_us(txn) + SQL_EPOCH_UNIX_US) / 1000;
}

static bool is_recent(const struct sql_txn *txn, hlc_t time) { return hlc_ms(time) + RECENT_MS >= now_ms(txn); }

static bool may_read_past(struct sql_txn *txn, bool *out, struct sql_error *err)
{
    struct access_object database = {ON_DATABASE, sql_txn_database(txn)};
    *out = (privileges_of_user(txn, sql_txn_user(txn), database) & MAY_ADMINISTER) != 0;
    return *out || setting_is_granted(txn, sql_txn_user(txn), "cairn.as_of", out, err);
}

static bool deny(const char *what, struct sql_error *err)
{
    sql_error_set(err, "42501", "permission denied to %s", what);
    return sql_hint(err, "An administrator can allow it with GRANT SET ON PARAMETER cairn.as_of.");
}

/* cairn.as_of is a timestamp, or an interval before now such as '-10s'. */
static bool read_as_of(struct sql_session *session, hlc_t *out, struct sql_error *err)
{
    const char *setting = session->settings.as_of;
    struct buf text = {0};
    buf_printf(&text, "%s", setting[0] == '-' ? "now() + interval " : "timestamptz ");
    sql_quote_literal(bytes_str(setting), &text);
    const char *sql = arena_string(&session->txn->arena, buf_view(&text));
    buf_deinit(&text);
    const struct row_expression *expression;
    struct value time;
    if (!row_expression_parse(session->txn, sql, &(struct row_expression_options){.clause = "cairn.as_of"},
                              &session->txn->arena, &expression, err) ||
        !row_expression_eval(session->txn, expression, NULL, &session->txn->arena, &time, err)) {
        err->position = 0;
        return sql_hint(err, "cairn.as_of takes a timestamp, or a negative interval such as '-10s'.");
    }
    if (time.i <= 0 || time.i > sql_txn_clock_us(session->txn))
        return sql_fail(err, "22023", "cairn.as_of must lie in the recent past");
    *out = hlc_from_us((uint64_t)(time.i + SQL_EPOCH_UNIX_US));
    return true;
}

/* The check is here and not at SET, as a timestamp grows older and a grant can be revoked. */
bool snapshots_choose_time(struct sql_session *session, hlc_t *out, struct sql_error *err)
{
    bool allowed;
    *out = session->transaction.imported_snapshot;
    if (*out != 0 || session->settings.as_of[0] == 0) return true;
    return read_as_of(session, out, err) &&
           (is_recent(session->txn, *out) ||
            (may_read_past(session->txn, &allowed, err) && (allowed || deny("read more than 15 seconds back", err))));
}

/* ---- exported snapshots. The name of one is its timestamp ---- */

const char *snapshots_offer(struct sql_session *session, hlc_t time, struct arena *arena)
{
    buf_put(&session->transaction.exported_snapshots, &time, sizeof time);
    return arena_printf(arena, "%016" PRIX64 "-1", time);
}

bool snapshots_export(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    if (BUF_COUNT(txn->session->transaction.exported_snapshots, hlc_t) >= EXPORTS_MAX)
        return sql_fail(err, "54000", "a transaction can export at most %d snapshots", EXPORTS_MAX);
    if (txn_snapshot_time(txn->data) == 0 && !storage_snapshot_all(txn, err)) return false;
    *out = value_string(snapshots_offer(txn->session, txn_snapshot_time(txn->data), call->context->arena));
    return true;
}

/* The question is ASK_EXPORTER u8 | the database's oid u32 | the snapshot u64. A shard answers with a byte if one of its
 * sessions offers it. */
void snapshots_respond(struct sql_engine *engine, struct bytes question, struct buf *answer)
{
    struct reader in = reader_of(question);
    reader_u8(&in);
    uint32_t database = reader_u32(&in);
    hlc_t time = reader_u64(&in);
    uint64_t id;
    void *found;
    bool offered = false;
    for (size_t at = 0; map_each(&engine->registry->sessions, &at, &id, &found);) {
        const struct sql_session *session = found;
        const struct buf *times = &session->transaction.exported_snapshots;
        for (size_t i = 0; i < BUF_COUNT(*times, hlc_t); i++)
            offered |= BUF_ITEMS(*times, hlc_t)[i] == time && session->txn->database->oid == database;
    }
    if (offered) buf_put_u8(answer, 1);
}

static bool is_exported(struct sql_txn *txn, hlc_t time, bool *out, struct sql_error *err)
{
    uint8_t question[13] = {ASK_EXPORTER};
    put_u32(question + 1, txn->database->oid);
    put_u64(question + 5, time);
    struct buf answers = {0};
    size_t missed;
    bool ok = survey_gather(txn, bytes_of(question, sizeof question), &answers, &missed, err);
    *out = answers.n != 0;
    buf_deinit(&answers);
    return ok;
}

bool snapshots_import(struct sql_session *session, const char *name, struct sql_error *err)
{
    if (session->settings.transaction_started)
        return sql_fail(err, "25001", "SET TRANSACTION SNAPSHOT must be called before any query");
    if (session->settings.isolation == SQL_READ_COMMITTED)
        return sql_fail(err, "0A000",
                        "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ");
    bool is_name = strspn(name, "0123456789ABCDEF") == NAME_DIGITS && strcmp(name + NAME_DIGITS, "-1") == 0, allowed;
    hlc_t time = is_name ? strtoull(name, NULL, 16) : 0;
    if (time == 0 || time > hlc_from_ms(now_ms(session->txn) + CLOCKS_APART_MS))
        return sql_fail(err, "22023", "invalid snapshot identifier: \"%.64s\"", name);
    if (!may_read_past(session->txn, &allowed, err) || (!allowed && !is_exported(session->txn, time, &allowed, err)))
        return false;
    if (!allowed) return deny("import a snapshot that no open transaction of this database has exported", err);
    session->transaction.imported_snapshot = time;
    return true;
}
