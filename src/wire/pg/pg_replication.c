/* pg_replication.c - connections that were started with replication=database.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/pg/pg_replication.h"

#include <inttypes.h>
#include <strings.h>

#include "base/hash.h"
#include "base/mem.h"
#include "data/changes/versions.h"
#include "data/changes/wakeup.h"
#include "scalar/value/charset.h"
#include "sql/catalog/replication/slots.h"
#include "sql/session/functions/replication.h"
#include "wire/pg/pg_replication_command.h"

#define KEEPALIVE_NS (500 * NS_PER_MS)
#define CHECK_NS     (250 * NS_PER_MS) /* how soon an idle stream notices a cancel, or the loss of its slot */
#define SAVE_NS      (3 * NS_PER_S)    /* between two writes of a slot's position */
#define IDLE_SAVE_NS (30 * NS_PER_S)   /* the same, while the client has confirmed no new transaction */
#define SILENCE_NS   (60 * NS_PER_S)   /* after which a client is taken to be gone; it is asked after half of it */

enum { TEMPORARY_SLOTS_MAX = 4 };

struct pg_replication {
    struct slot temporary[TEMPORARY_SLOTS_MAX]; /* a free place has no name */
};

static struct sql_txn *txn_of(struct pg_connection *connection) { return sql_session_txn(connection->session); }

bool pg_replication_begin(struct pg_connection *connection, const char *value, struct sql_error *err)
{
    static const char *const off[] = {"false", "off", "no", "0"};
    for (size_t i = 0; i < ARRAY_COUNT(off); i++)
        if (strcasecmp(value, off[i]) == 0) return true;
    if (strcmp(value, "database") != 0) return sql_unsupported(err, "a connection for physical replication");
    if (connection->replication == NULL) connection->replication = mem_zalloc(sizeof *connection->replication);
    return true;
}

/* ---- slots ---- */

/* The connection's temporary slot of this name, or NULL. */
static struct slot *own_slot(struct pg_connection *connection, const char *name)
{
    for (size_t i = 0; i < TEMPORARY_SLOTS_MAX; i++)
        if (strcmp(connection->replication->temporary[i].name, name) == 0)
            return &connection->replication->temporary[i];
    return NULL;
}

/* Gives a temporary slot of the connection, or acquires another in `space`, which the caller releases. */
static struct slot *use_slot(struct pg_connection *connection, const struct replication_command *command,
                             struct slot *space, struct sql_error *err)
{
    struct slot *own = command->slot[0] != 0 ? own_slot(connection, command->slot) : NULL;
    if (own != NULL) return own;
    return slot_acquire(txn_of(connection), command->slot, command->waits, space, err) ? space : NULL;
}

static void forget_slot(struct slot *slot)
{
    slot_release(slot);
    slot->name[0] = 0;
}

void pg_replication_end(struct pg_connection *connection)
{
    struct sql_error ignored; /* the sweep of the database drops what is left */
    for (size_t i = 0; connection->replication != NULL && i < TEMPORARY_SLOTS_MAX; i++)
        if (connection->replication->temporary[i].name[0] != 0)
            slot_drop(txn_of(connection), &connection->replication->temporary[i], &ignored);
}

void pg_replication_free(struct pg_connection *connection)
{
    for (size_t i = 0; connection->replication != NULL && i < TEMPORARY_SLOTS_MAX; i++)
        slot_release(&connection->replication->temporary[i]);
    mem_free(connection->replication);
}

enum { RESULT_COLUMNS = 4 };

static bool answer(struct pg_connection *connection, const char *tag, const struct query_column columns[RESULT_COLUMNS],
                   const struct value values[RESULT_COLUMNS], struct sql_error *err)
{
    struct sql_result_shape shape = {true, columns, RESULT_COLUMNS, NULL};
    pg_put_description(connection, &shape);
    if (!pg_frontend.row(connection, &shape, values, err)) return false;
    pg_frontend.complete(connection, tag);
    return true;
}
#define COLUMN(column_name, column_type)                           \
    {                                                              \
        .name = (column_name), .type = (column_type), .typmod = -1 \
    }

static bool identify(struct pg_connection *connection, struct sql_error *err)
{
    static const struct query_column columns[] = {COLUMN("systemid", TYPE_TEXT), COLUMN("timeline", TYPE_INT4),
                                                  COLUMN("xlogpos", TYPE_TEXT), COLUMN("dbname", TYPE_TEXT)};
    struct sql_txn *txn = txn_of(connection);
    struct lsn_text lsn;
    hlc_t now;
    if (!slots_current_time(txn, &now, err)) return false;
    uint64_t id = data_cluster_number(data_of(txn->side));
    struct value values[] = {value_string(arena_printf(&txn->arena, "%" PRIu64, id)), value_int(1),
                             value_string(lsn_format(&lsn, lsn_after(now))), value_string(sql_txn_database(txn))};
    return answer(connection, "IDENTIFY_SYSTEM", columns, values, err);
}

static bool create_slot(struct pg_connection *connection, const struct replication_command *command,
                        struct sql_error *err)
{
    static const struct query_column columns[] = {COLUMN("slot_name", TYPE_TEXT), COLUMN("consistent_point", TYPE_TEXT),
                                                  COLUMN("snapshot_name", TYPE_TEXT),
                                                  COLUMN("output_plugin", TYPE_TEXT)};
    struct sql_txn *txn = txn_of(connection);
    struct slot lasting, *slot = command->temporary ? own_slot(connection, "") : &lasting;
    struct lsn_text lsn;
    if (slot == NULL) return sql_fail(err, "53400", "a connection has at most %d temporary slots", TEMPORARY_SLOTS_MAX);
    if (command->snapshot == SNAPSHOT_USE && !replication_may_use_snapshot(connection->session, err)) return false;
    bool ok = slot_create(txn, command->slot, command->plugin, command->temporary, slot, err);
    if (!ok || !command->temporary) forget_slot(slot);
    if (!ok) return false;
    hlc_t position = slot->hold.position;
    if (command->snapshot == SNAPSHOT_USE) replication_use_snapshot(connection->session, position);
    struct value values[] = {
        value_string(arena_strdup(&txn->arena, command->slot)), value_string(lsn_format(&lsn, lsn_after(position))),
        command->snapshot == SNAPSHOT_EXPORT ? value_string(replication_export_snapshot(connection->session, position))
                                             : value_null(),
        value_string(SLOT_PLUGIN)};
    return answer(connection, "CREATE_REPLICATION_SLOT", columns, values, err);
}

static bool drop_slot(struct pg_connection *connection, const struct replication_command *command,
                      struct sql_error *err)
{
    struct slot space = {0}, *slot = use_slot(connection, command, &space, err);
    bool ok = slot != NULL && slot_drop(txn_of(connection), slot, err);
    forget_slot(ok ? slot : &space);
    if (ok) pg_frontend.complete(connection, "DROP_REPLICATION_SLOT");
    return ok;
}

/* ---- the stream ---- */

struct stream {
    struct pg_connection *connection;
    struct sql_txn *txn;
    struct slot *slot;
    struct row_changes *changes;
    struct pgoutput *output;
    hlc_t after; /* the client has asked for the commits after this time; the changes are read from a little earlier */
    hlc_t confirmed;
    uint64_t last_sent_lsn;
    uint64_t heard_ns, told_ns, saved_ns;
    uint64_t holds_hash; /* of their names and states: a hold that is starting has no position yet */
    bool reply_is_due, ended;
    struct replication_sender shown;
};

static uint64_t now_ns(const struct stream *s) { return env_now_ns(s->txn->engine->env); }

static hlc_t sent_up_to(const struct stream *s) { return MAX(s->after, row_changes_members_done(s->changes)); }

static bool send_change(void *ctx, uint64_t lsn, struct bytes message, struct sql_error *err)
{
    struct stream *s = ctx;
    struct buf *out = &s->connection->base.output;
    size_t begun = pg_message_begin(out, 'd');
    buf_put_u8(out, 'w');
    buf_put_be64(out, lsn);
    buf_put_be64(out, lsn);
    buf_put_be64(out, (uint64_t)sql_txn_clock_us(s->txn));
    buf_put_bytes(out, message);
    pg_message_end(out, begun);
    long_lease_use(&s->slot->lease);
    s->last_sent_lsn = MAX(s->last_sent_lsn, lsn);
    s->shown.sent_lsn = MAX(s->shown.sent_lsn, lsn);
    for (size_t i = 0; i < REPLY_STAGES; i++)
        if (s->shown.stages[i].behind_since_us == 0) s->shown.stages[i].behind_since_us = sql_txn_clock_us(s->txn);
    s->heard_ns = now_ns(s); /* a client that is busy with these may say nothing */
    return pg_send_if_full(s->connection, err);
}

static void send_keepalive(struct stream *s)
{
    struct buf *out = &s->connection->base.output;
    size_t begun = pg_message_begin(out, 'd');
    s->told_ns = now_ns(s);
    s->reply_is_due = false;
    s->shown.sent_lsn = MAX(s->shown.sent_lsn, lsn_after(sent_up_to(s)));
    buf_put_u8(out, 'k');
    buf_put_be64(out, lsn_after(sent_up_to(s)));
    buf_put_be64(out, (uint64_t)sql_txn_clock_us(s->txn));
    buf_put_u8(out, s->told_ns - s->heard_ns > SILENCE_NS / 2);
    pg_message_end(out, begun);
}

static bool keep_alive(void *ctx, struct sql_error *err)
{
    struct stream *s = ctx;
    s->heard_ns = now_ns(s); /* the client is not being read */
    if (now_ns(s) - s->told_ns >= KEEPALIVE_NS) send_keepalive(s);
    connection_flush(&s->connection->base);
    return pg_wait_until_drained(s->connection, err);
}

/* A client that has come to an LSN lacks only changes that were committed, and so sent, after its time. */
static void show_reply(struct stream *s, enum reply_stage stage, uint64_t lsn)
{
    int64_t *since_us = &s->shown.stages[stage].behind_since_us;
    s->shown.stages[stage].lsn = lsn;
    if (lsn >= s->last_sent_lsn) *since_us = 0;
    else if (*since_us != 0) *since_us = MAX(*since_us, (int64_t)hlc_us(lsn) - SQL_EPOCH_UNIX_US);
}

static bool take_feedback(struct stream *s, struct bytes body, struct sql_error *err)
{
    struct reader in = reader_of(body);
    uint8_t kind = reader_u8(&in);
    if (kind == 'h') return true; /* a standby's oldest transaction means nothing here */
    for (enum reply_stage stage = 0; stage < REPLY_STAGES; stage++) show_reply(s, stage, reader_be64(&in));
    hlc_t flushed = ts_before_lsn(s->shown.stages[STAGE_FLUSH].lsn);
    reader_be64(&in); /* the client's clock */
    s->shown.replied_us = sql_txn_clock_us(s->txn);
    s->reply_is_due |= reader_u8(&in) != 0;
    if (kind != 'r' || in.failed) return sql_fail(err, "08P01", "invalid message in a replication stream");
    s->confirmed = MAX(s->confirmed, MIN(flushed, sent_up_to(s)));
    return true;
}

static bool read_client(struct stream *s, struct sql_error *err)
{
    struct pg_message message;
    while (!s->ended && pg_next_message(s->connection, &message)) {
        s->heard_ns = now_ns(s);
        s->ended = message.type == 'c';
        if (message.type == 'X') pg_close(s->connection, NULL);
        else if (message.type == 'd' && !take_feedback(s, message.body, err)) return false;
        else if (message.type != 'd' && !s->ended)
            return sql_fail(err, "08P01", "unexpected message type 0x%02X in a replication stream",
                            (uint8_t)message.type);
    }
    if (now_ns(s) - s->heard_ns <= SILENCE_NS) return true;
    sql_error_set(err, "08006", "the replication client has not answered for a minute");
    pg_close(s->connection, err);
    return false;
}

static void advance_slot(struct stream *s, bool goes_on)
{
    struct sql_error ignored;
    hlc_t confirmed = MIN(s->confirmed, row_changes_done(s->changes));
    slot_advance(s->txn, s->slot, pgoutput_next_position(s->output, s->slot->hold.position, confirmed, goes_on),
                 &ignored);
}

/* A position that can't be written now is written later. */
static void save_position(struct stream *s)
{
    bool has_news = s->last_sent_lsn > lsn_after(s->slot->hold.position);
    if (s->confirmed <= s->slot->hold.position || now_ns(s) - s->saved_ns < (has_news ? SAVE_NS : IDLE_SAVE_NS)) return;
    advance_slot(s, true);
    s->saved_ns = now_ns(s);
}

static void wait_for_changes(struct stream *s, struct wakeup *wakeup)
{
    uint64_t left_ns = wakeup_attach(wakeup);
    if (left_ns != 0) connection_wait(&s->connection->base, MIN(left_ns, CHECK_NS));
    wakeup_detach(wakeup);
}

/* A subscriber copies a new table through another slot, and then waits until this stream has passed the position of that one. */
static bool slots_have_changed(struct stream *s)
{
    const struct catalog *holds = data_holds(data_of(s->txn->data));
    struct catalog_hold hold;
    uint64_t hash_before = s->holds_hash;
    s->holds_hash = 0;
    for (size_t at = 0; catalog_next_hold(holds, &at, &hold);)
        s->holds_hash += hash64(bytes_str(hold.name), hold.state);
    return s->holds_hash != hash_before;
}

static bool run_stream(struct stream *s, struct sql_error *err)
{
    struct version_reader *idle = NULL;
    s->heard_ns = now_ns(s);
    while (read_client(s, err)) {
        if (s->ended) return true;
        if (idle != NULL && (slots_have_changed(s) || s->reply_is_due)) versions_end_wait(idle);
        if (!slot_check(s->txn, s->slot, err) || !row_changes_step(s->changes, &idle, err)) return false;
        s->shown.has_caught_up |= idle != NULL;
        bool tells = s->reply_is_due || now_ns(s) - s->told_ns >= KEEPALIVE_NS;
        if (tells) send_keepalive(s);
        if (tells || idle != NULL) connection_flush(&s->connection->base);
        save_position(s);
        if (!pg_wait_until_drained(s->connection, err) || !sql_txn_poll(s->txn, err)) return false;
        if (idle != NULL) wait_for_changes(s, versions_wakeup(idle));
    }
    return false;
}

/* What a client has confirmed just before it closed the connection still counts. */
static void take_last_feedback(struct stream *s)
{
    struct pg_message message;
    struct sql_error ignored;
    while (s->connection->base.stream == NULL && pg_next_message_after_close(s->connection, &message))
        if (message.type == 'd') take_feedback(s, message.body, &ignored);
}

static bool start(struct pg_connection *connection, const struct replication_command *command, struct sql_error *err)
{
    static const uint8_t as_text[3] = {0};
    struct slot space = {0};
    struct stream s = {connection, txn_of(connection), use_slot(connection, command, &space, err)};
    if (s.slot != NULL) s.after = MAX(s.slot->hold.position, ts_before_lsn(command->start_lsn));
    bool ok = s.slot != NULL && slot_check(s.txn, s.slot, err) && catalog_refresh(s.txn, err) &&
              pgoutput_new(s.txn, command->options, command->option_count,
                           (struct pgoutput_client){&s, send_change, keep_alive, s.after}, &s.output, err) &&
              row_changes_open(s.txn, pgoutput_start(s.output, s.slot->hold.position), pgoutput_sink(s.output),
                               &s.changes, err);
    if (ok) {
        pg_message_put(&connection->base.output, 'W', bytes_of(as_text, sizeof as_text));
        connection_flush(&connection->base);
        connection->has_streamed = true;
        s.shown = (struct replication_sender){s.slot->name, .sent_lsn = lsn_after(s.after)};
        replication_show_sender(connection->session, &s.shown);
        ok = run_stream(&s, err);
        replication_show_sender(connection->session, NULL);
        take_last_feedback(&s);
        advance_slot(&s, false);
    }
    row_changes_close(s.changes);
    pgoutput_free(s.output);
    slot_release(&space);
    if (!ok) return false;
    pg_frontend.copy_end(connection);
    pg_frontend.complete(connection, "COPY 0");
    pg_frontend.complete(connection, "START_REPLICATION");
    return true;
}

bool pg_replication_query(struct pg_connection *connection, const char *text, struct sql_error *err)
{
    struct replication_command command;
    if (!replication_command_parse(text, &connection->scratch, &command, err)) return false;
    if (command.verb == REPLICATION_SQL) return sql_session_query(connection->session, bytes_str(text), err);
    if (command.verb == REPLICATION_START && charset_converts(pg_client_charset(connection)))
        return sql_unsupported(err, "a stream of changes in a client_encoding other than UTF8");
    if (!replication_begin_command(connection->session, text, command.verb == REPLICATION_START, err)) return false;
    switch (command.verb) {
    case REPLICATION_CREATE_SLOT: return create_slot(connection, &command, err);
    case REPLICATION_DROP_SLOT: return drop_slot(connection, &command, err);
    case REPLICATION_START: return start(connection, &command, err);
    default: return identify(connection, err);
    }
}
