/* statement_stats.c - how often and how long each kind of statement has run.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/session/statement_stats.h"

#include <stdio.h>

#include "base/audit.h"
#include "base/hash.h"
#include "base/mem.h"
#include "query/func/support.h"
#include "query/session/answers.h"
#include "query/session/audit_ddl.h"
#include "query/session/session_internal.h"
#include "query/sql/tokens.h"

enum {
    ENTRIES_MAX = 2000,
    READ_BYTES_MAX = 64 << 10, /* of a statement's text; the rest does not tell kinds apart */
    KIND_BYTES_MAX = 16 << 10, /* the same, without the constants */
    SHOWN_BYTES_MAX = 2048,
    LOGGED_NAME_BYTES_MAX = 100, /* these two keep an event within its line */
    LOGGED_BYTES_MAX = 550,
};

struct entry {
    struct link in_by_use;
    uint64_t key, query_id;
    uint32_t database;
    char user[NAME_BYTES_MAX + 1];
    uint64_t calls, rows, total_ns, min_ns, max_ns;
    double squares_ms; /* the sum of the squares of the times */
    char text[];
};

/* The part of a text that one of its statements takes. */
static struct bytes text_of(const struct statement *statement)
{
    const struct source *source = statement->source;
    const PgQuery__RawStmt *raw = source->tree->stmts[statement->position];
    size_t start = MIN((size_t)raw->stmt_location, source->text.n), left = source->text.n - start;
    return bytes_of(source->text.p + start, raw->stmt_len != 0 ? MIN((size_t)raw->stmt_len, left) : left);
}

static struct bytes normalized(struct statement_stats *stats, const struct statement *statement)
{
    buf_clear(&stats->text);
    sql_normalize(utf8_clip(text_of(statement), READ_BYTES_MAX), KIND_BYTES_MAX, &stats->text);
    return buf_view(&stats->text);
}

static void remove_oldest(struct statement_stats *stats)
{
    struct entry *entry = CONTAINER_OF(list_pop_front(&stats->by_use), struct entry, in_by_use);
    map_remove(&stats->entries, entry->key);
    mem_free(entry);
}

void statement_stats_begin(struct sql_session *session, struct statement *statement)
{
    struct statement_stats *stats = &session->engine->registry->statement_stats;
    const char *user = sql_txn_user(session->txn);
    uint32_t database = session->txn->database->oid;
    if (statement->query_id == 0) statement->query_id = hash64(normalized(stats, statement), 0) | 1;
    session->last_query_id = statement->query_id;
    uint64_t key = session->last_stats_key = hash64(bytes_str(user), statement->query_id + database);
    struct entry *entry = map_get(&stats->entries, key);
    if (entry != NULL) {
        link_remove(&entry->in_by_use);
    } else {
        if (stats->entries.count == ENTRIES_MAX) remove_oldest(stats);
        struct bytes text = utf8_clip(normalized(stats, statement), SHOWN_BYTES_MAX);
        entry = mem_zalloc(sizeof *entry + text.n + 1);
        entry->key = key;
        entry->query_id = statement->query_id;
        entry->database = database;
        snprintf(entry->user, sizeof entry->user, "%s", user);
        if (text.n != 0) memcpy(entry->text, text.p, text.n);
        map_set(&stats->entries, key, entry);
    }
    list_push_back(&stats->by_use, &entry->in_by_use);
    if (audit_is_on()) audit_ddl_statement(session, entry->text);
}

/* NULL if it was removed while its statement ran. */
static struct entry *last_entry(const struct sql_session *session)
{
    return map_get(&session->engine->registry->statement_stats.entries, session->last_stats_key);
}

void statement_stats_count(struct sql_session *session, bool is_first_part, uint64_t took_ns, uint64_t rows)
{
    struct entry *entry = last_entry(session);
    if (entry == NULL) return;
    entry->rows += rows;
    entry->total_ns += took_ns;
    entry->max_ns = MAX(entry->max_ns, took_ns);
    entry->squares_ms += (double)took_ns / 1e6 * ((double)took_ns / 1e6);
    if (is_first_part) entry->min_ns = entry->calls++ == 0 ? took_ns : MIN(entry->min_ns, took_ns);
}

void statement_stats_clear(struct statement_stats *stats)
{
    while (!list_empty(&stats->by_use)) remove_oldest(stats);
    map_deinit(&stats->entries);
    buf_deinit(&stats->text);
    stats->entries = (struct map){0};
}

/* ---- showing them ---- */

/* In double quotes, on one line, and with nothing that a terminal would obey. */
static void put_field(struct buf *out, const char *name, struct bytes text, size_t bytes_max)
{
    buf_printf(out, " %s=\"", name);
    for (size_t i = 0, end = out->n + bytes_max; i < text.n && out->n < end; i++) {
        uint8_t c = text.p[i];
        if (c == '"' || c == '\\') buf_put_u8(out, '\\');
        if (c >= ' ' && c < 0x7f) buf_put_u8(out, c);
        else buf_printf(out, "\\x%02x", c);
    }
    buf_put_u8(out, '"');
}

void sql_session_describe_last(const struct sql_session *session, struct buf *out)
{
    const struct entry *entry = last_entry(session);
    buf_printf(out, " pid=%u client=%s", session->key.process_id, session->client);
    put_field(out, "user", bytes_str(sql_txn_user(session->txn)), LOGGED_NAME_BYTES_MAX);
    put_field(out, "database", bytes_str(sql_txn_database(session->txn)), LOGGED_NAME_BYTES_MAX);
    if (entry != NULL) put_field(out, "statement", bytes_str(entry->text), LOGGED_BYTES_MAX);
}

enum { COLUMN_USER = 1 };
const struct function_column statement_stats_columns[] = {{"dbid", TYPE_OID},
                                                          {"usename", TYPE_NAME},
                                                          {"queryid", TYPE_INT8},
                                                          {"query", TYPE_TEXT},
                                                          {"calls", TYPE_INT8},
                                                          {"rows", TYPE_INT8},
                                                          {"total_ns", TYPE_INT8},
                                                          {"min_ns", TYPE_INT8},
                                                          {"max_ns", TYPE_INT8},
                                                          {"squares_ms", TYPE_FLOAT8},
                                                          {0}};

void statement_stats_put(const struct statement_stats *stats, struct buf *out)
{
    for (struct link *link = list_first(&stats->by_use); link != NULL; link = list_next(&stats->by_use, link)) {
        const struct entry *entry = CONTAINER_OF(link, struct entry, in_by_use);
        if (entry->calls == 0) continue;
        answer_put_number(out, entry->database);
        answer_put_text(out, bytes_str(entry->user));
        answer_put_number(out, (int64_t)entry->query_id);
        answer_put_text(out, bytes_str(entry->text));
        const uint64_t figures[] = {entry->calls, entry->rows, entry->total_ns, entry->min_ns, entry->max_ns};
        for (size_t i = 0; i < ARRAY_COUNT(figures); i++) answer_put_number(out, (int64_t)figures[i]);
        answer_put_number(out, value_float(entry->squares_ms).i); /* its bits */
    }
}

/* Other users' statements are for administrators alone. */
bool statement_stats_rows(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error ignored;
    if (state->data == NULL && !answers_ask_and_keep(call, state, ASK_STATEMENTS)) return false;
    while (answers_take_row(call, state, row))
        if (bytes_equal(value_view(row[COLUMN_USER]), bytes_str(sql_txn_user(txn))) ||
            privileges_check_cluster(txn, MAY_ADMINISTER, &ignored))
            return true;
    return end_of_set(state);
}

bool statement_stats_reset(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct buf answer = {0};
    bool ok = privileges_check_cluster(txn, MAY_ADMINISTER, call->context->error) &&
              answers_ask(txn, ASK_TO_RESET_STATEMENTS, 0, &answer, call->context->error);
    buf_deinit(&answer);
    *out = value_string("");
    return ok;
}
