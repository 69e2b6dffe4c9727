/* pgoutput.c - the changes that some publications send, as messages of PostgreSQL's logical replication protocol.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/replication/pgoutput.h"

#include <stdlib.h>
#include <strings.h>

#include "base/mem.h"
#include "scalar/expr/heavy.h"
#include "scalar/value/datetime.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/catalog/replication/publication.h"
#include "sql/catalog/replication/slots.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/replication/outgoing.h"
#include "sql/replication/selection.h"
#include "sql/replication/unique_updates.h"
#include "sql/storage/rows/row.h"

enum { PROTOCOL_MAX = 4, MESSAGE_BYTES_MAX = 1 << 30, KEPT_BYTES = 1 << 20 };

struct pgoutput {
    struct sql_txn *txn;
    struct outgoing transaction, loose; /* the second has logical messages that are not transactional */
    struct buf publications;            /* their names, each with its zero */
    bool binary, sends_messages;
    struct map tables;    /* the address of a definition → struct selection */
    struct map described; /* oid → the definition that the client was last sent */
    struct arena schema_arena, row_arena;
    struct buf message;
    struct unique_updates held;
    struct lsn_space lsns;
    hlc_t began_ts; /* of the transaction that has a BEGIN and no COMMIT yet; or 0 */
    bool sends_if_empty;
};

/* ---- options ---- */

/* Takes names off a list such as `a, "B"`. */
static bool read_publications(struct pgoutput *p, const char *list, struct sql_error *err)
{
    for (const char *at = list; at != NULL; at = *at == ',' ? at + 1 : NULL) {
        size_t start = p->publications.n;
        at += strspn(at, " ");
        bool quoted = *at == '"', closed = !quoted;
        for (at += quoted; *at != 0 && (quoted || (*at != ',' && *at != ' ')); at++) {
            if (quoted && *at == '"' && (closed = *++at != '"')) break;
            buf_put_u8(&p->publications, (uint8_t)(!quoted && *at >= 'A' && *at <= 'Z' ? *at - 'A' + 'a' : *at));
        }
        at += strspn(at, " ");
        if (!closed || p->publications.n == start || (*at != 0 && *at != ','))
            return sql_fail(err, "42602", "invalid publication_names syntax");
        buf_put_u8(&p->publications, 0);
        const char *name = (const char *)p->publications.p + start;
        if (schema_find_publication(&p->txn->names, name) == NULL)
            return sql_fail(err, "42704", "publication \"%.63s\" does not exist", name);
    }
    return true;
}

static bool read_boolean(const struct pgoutput_option *option, bool *out, struct sql_error *err)
{
    static const char *const words[] = {"false", "true", "off", "on", "0", "1"};
    for (size_t i = 0; i < ARRAY_COUNT(words); i++) {
        *out = i % 2 == 1;
        if (strcasecmp(option->value != NULL ? option->value : "true", words[i]) == 0) return true;
    }
    return sql_fail(err, "42601", "%s requires a Boolean value", option->name);
}

/* A change does not record whether a subscription made it. */
static bool check_origin(const char *value, struct sql_error *err)
{
    if (strcasecmp(value, "none") == 0) return sql_unsupported(err, "origin = none");
    return strcasecmp(value, "any") == 0 || sql_fail(err, "22023", "unrecognized origin value: \"%.63s\"", value);
}

/* Cairn has no prepared transactions, and streaming is up to the server. */
static bool read_options(struct pgoutput *p, const struct pgoutput_option *options, size_t count, struct sql_error *err)
{
    long version = 0;
    for (const struct pgoutput_option *option = options; option < options + count; option++) {
        const char *name = option->name, *value = option->value != NULL ? option->value : "";
        bool unused, ok = true;
        if (strcmp(name, "proto_version") == 0) version = strtol(value, NULL, 10);
        else if (strcmp(name, "publication_names") == 0) ok = read_publications(p, value, err);
        else if (strcmp(name, "binary") == 0) ok = read_boolean(option, &p->binary, err);
        else if (strcmp(name, "messages") == 0) ok = read_boolean(option, &p->sends_messages, err);
        else if (strcmp(name, "origin") == 0) ok = check_origin(value, err);
        else if (strcmp(name, "streaming") == 0 && strcasecmp(value, "parallel") == 0) continue;
        else if (strcmp(name, "streaming") == 0 || strcmp(name, "two_phase") == 0)
            ok = read_boolean(option, &unused, err);
        else ok = sql_fail(err, "0A000", "the option \"%.63s\" of pgoutput is not supported", name);
        if (!ok) return false;
    }
    if (version < 1 || version > PROTOCOL_MAX)
        return sql_fail(err, "0A000", "proto_version must be from 1 to %d", PROTOCOL_MAX);
    return p->publications.n != 0 || sql_fail(err, "22023", "publication_names parameter missing");
}

/* ---- what is sent ---- */

static const struct selection *sent_table(struct pgoutput *p, const struct relation *table)
{
    struct selection *sent = map_get(&p->tables, (uintptr_t)table);
    if (sent != NULL) return sent;
    sent = selection_new(&p->txn->names, buf_view(&p->publications), table, &p->schema_arena);
    map_set(&p->tables, (uintptr_t)table, sent);
    return sent;
}

static bool wants(void *ctx, const struct relation *table) { return sent_table(ctx, table)->as != NULL; }

static void schema_changed(void *ctx)
{
    struct pgoutput *p = ctx;
    map_deinit(&p->tables);
    map_deinit(&p->described);
    arena_reset(&p->schema_arena);
}

/* ---- messages ---- */

static void put_string(struct buf *out, const char *text) { buf_put(out, text, strlen(text) + 1); }

static void put_time(struct buf *out, hlc_t ts)
{
    buf_put_be64(out, (uint64_t)((int64_t)hlc_us(ts) - SQL_EPOCH_UNIX_US));
}

static bool queue_message(struct pgoutput *p, struct outgoing *queue, struct sql_error *err)
{
    bool ok = outgoing_add(queue, buf_view(&p->message), err);
    buf_clear_keep(&p->message, KEPT_BYTES);
    return ok;
}

static bool send_message(struct pgoutput *p, struct sql_error *err) { return queue_message(p, &p->transaction, err); }

static bool begin(struct pgoutput *p, hlc_t ts, struct sql_error *err)
{
    if (p->began_ts != 0) return true;
    p->began_ts = ts;
    buf_put_u8(&p->message, 'B');
    buf_put_be64(&p->message, ts);
    put_time(&p->message, ts);
    buf_put_be32(&p->message, 0); /* outgoing_send puts the id here */
    return send_message(p, err);
}

static bool commit(struct pgoutput *p, hlc_t ts, struct sql_error *err)
{
    if (p->began_ts == 0) return true;
    p->began_ts = 0;
    buf_put_u8(&p->message, 'C');
    buf_put_u8(&p->message, 0);
    buf_put_be64(&p->message, ts);
    buf_put_be64(&p->message, lsn_after(ts));
    put_time(&p->message, ts);
    return send_message(p, err);
}

static uint16_t sent_column_count(const struct selection *sent)
{
    uint16_t count = 0;
    for (size_t i = 0; i < sent->table->column_count; i++) count += sent->is_sent[i];
    return count;
}

static void put_namespace(struct pgoutput *p, uint32_t oid)
{
    const char *name = oid != OID_NAMESPACE_CATALOG ? schema_namespace_name(&p->txn->names, oid) : NULL;
    put_string(&p->message, name != NULL ? name : "");
}

static bool describe_type(struct pgoutput *p, const struct column *column, struct sql_error *err)
{
    uint32_t declared = type_declared(column->type, column->typmod), namespace_oid = OID_NAMESPACE_CATALOG;
    const char *name;
    if (declared < TYPE_FIRST_USER) return true;
    bool is_array = type_is_array(column->type);
    if (!type_identity(&p->txn->names, is_array ? type_element(column->type) : column->type, &namespace_oid, &name))
        return true;
    buf_put_u8(&p->message, 'Y');
    buf_put_be32(&p->message, declared);
    put_namespace(p, namespace_oid);
    if (is_array) buf_put_u8(&p->message, '_');
    put_string(&p->message, name);
    return send_message(p, err);
}

/* Begins the transaction if need be, and tells the client of a table that it does not know in this form. */
static bool describe(struct pgoutput *p, hlc_t ts, const struct relation *table, struct sql_error *err)
{
    struct buf *out = &p->message;
    if (!begin(p, ts, err)) return false;
    if (map_set(&p->described, table->oid, (void *)table) == table) return true;
    if (privileges_under_policies(p->txn, table))
        return sql_fail(err, "42501", "row-level security keeps this user from following table \"%s\"", table->name);
    const struct selection *sent = sent_table(p, table);
    const bool *is_key = sent->is_key;
    if (sent->lists_differ)
        return sql_fail(err, "0A000", "the publications have different column lists for table \"%s\"", table->name);
    for (size_t i = 0; i < table->column_count; i++)
        if (sent->is_sent[i] && !describe_type(p, &table->columns[i], err)) return false;
    buf_put_u8(out, 'R');
    buf_put_be32(out, table->oid);
    put_namespace(p, table->namespace_oid);
    put_string(out, table->name);
    buf_put_u8(out, (uint8_t)table_identity_letter(table));
    buf_put_be16(out, sent_column_count(sent));
    for (size_t i = 0; i < table->column_count; i++) {
        const struct column *column = &table->columns[i];
        if (!sent->is_sent[i]) continue;
        buf_put_u8(out, table->replica_identity == 'f' || (is_key != NULL && is_key[i]));
        put_string(out, column->name);
        buf_put_be32(out, type_declared(column->type, column->typmod));
        buf_put_be32(out, (uint32_t)modifier_declared(column->typmod));
    }
    return send_message(p, err);
}

struct printed_value {
    uint32_t type;
    struct value value;
    bool binary;
};

static bool print_value(struct sql_context *context, const void *ctx, struct buf *out)
{
    const struct printed_value *v = ctx;
    return (v->binary ? value_to_binary : value_to_text)(context, v->type, v->value, out);
}

/* Columns that are not wanted are sent as NULL. */
static bool put_row(struct pgoutput *p, char kind, const struct relation *table, struct bytes stored,
                    const bool *wanted, struct sql_error *err)
{
    struct sql_context context = sql_txn_local_context(p->txn, &p->row_arena, err);
    struct buf *out = &p->message;
    const struct selection *sent = sent_table(p, table);
    struct value *values;
    if (!row_decode(table, stored, wanted, &p->row_arena, &values, err)) return false;
    buf_put_u8(out, (uint8_t)kind);
    buf_put_be16(out, sent_column_count(sent));
    bool reorders = sent->as->oid != table->oid && partition_is_reordered(table);
    const int *positions = reorders ? partition_columns(&p->row_arena, table) : NULL;
    for (size_t i = 0; i < table->column_count; i++) {
        size_t at = reorders ? (size_t)positions[i] : i;
        struct printed_value v = {table->columns[at].type, values[at], p->binary};
        if (!sent->is_sent[i]) continue;
        buf_put_u8(out, v.value.null ? 'n' : p->binary ? 'b' : 't');
        if (v.value.null) continue;
        buf_put_be32(out, 0);
        size_t start = out->n;
        if (!heavy_put(&context, v.value.n, print_value, &v, out)) return false;
        if (out->n > MESSAGE_BYTES_MAX) return sql_fail(err, "54000", "a changed row is larger than 1 GiB");
        put_be32(out->p + start - 4, (uint32_t)(out->n - start));
    }
    return true;
}

/* An update has its old key only if that has changed. */
static bool put_old_row(struct pgoutput *p, const struct changed_row *row, struct sql_error *err)
{
    const struct relation *table = row->table;
    struct bytes before = row->before, after = row->after;
    const bool *is_key = sent_table(p, table)->is_key;
    struct buf *out = &p->message;
    size_t start = out->n;
    if (is_key == NULL) return put_row(p, 'O', table, before, NULL, err);
    if (after.p != NULL && table->replica_identity == 0 && !(row->flags & ROW_GETS_OTHER_KEY)) return true;
    if (!put_row(p, 'K', table, before, is_key, err)) return false;
    if (after.p == NULL) return true;
    size_t end = out->n;
    if (!put_row(p, 'K', table, after, is_key, err)) return false;
    out->n = bytes_equal(bytes_of(out->p + start, end - start), bytes_of(out->p + end, out->n - end)) ? start : end;
    return true;
}

static enum published_action action_of(const struct changed_row *row)
{
    return row->before.p == NULL ? PUBLISH_INSERT : row->after.p == NULL ? PUBLISH_DELETE : PUBLISH_UPDATE;
}

/* An update that takes a row into the filters is sent as an insertion, and one that takes it out as a deletion. */
static bool send_row(void *ctx, hlc_t ts, const struct changed_row *change, struct sql_error *err)
{
    struct pgoutput *p = ctx;
    struct changed_row row = *change;
    const struct selection *sent = sent_table(p, row.table);
    enum published_action action = action_of(&row);
    if (!(sent->actions & action)) return true;
    arena_reset(&p->row_arena);
    if (!selection_filter(p->txn, sent, action, &p->row_arena, &row.before, err) ||
        !selection_filter(p->txn, sent, action, &p->row_arena, &row.after, err))
        return false;
    if (row.before.p == NULL && row.after.p == NULL) return true;
    action = action_of(&row);
    if (!describe(p, ts, sent->as, err)) return false;
    buf_put_u8(&p->message, action == PUBLISH_INSERT ? 'I' : action == PUBLISH_DELETE ? 'D' : 'U');
    buf_put_be32(&p->message, sent->as->oid);
    return (row.before.p == NULL || put_old_row(p, &row, err)) &&
           (row.after.p == NULL || put_row(p, 'N', row.table, row.after, NULL, err)) && send_message(p, err);
}

static bool send_held(struct pgoutput *p, hlc_t ts, struct sql_error *err)
{
    return unique_updates_release(&p->held, ts, (struct row_change_sink){p, .row = send_row}, err);
}

/* A deletion and an insertion can stand for an update only if the publications send all three. */
static bool row(void *ctx, hlc_t ts, const struct changed_row *change, struct sql_error *err)
{
    enum { ROW_ACTIONS = PUBLISH_INSERT | PUBLISH_UPDATE | PUBLISH_DELETE };
    struct pgoutput *p = ctx;
    struct changed_row sent = *change;
    bool may_divide = (sent_table(p, sent.table)->actions & ROW_ACTIONS) == ROW_ACTIONS, held = false;
    bool may_wait = sent.origin != ORIGIN_CHANGE && action_of(&sent) == PUBLISH_UPDATE;
    if (sent.flags & ROW_MAKES_WAY && !may_divide) return true;
    if (sent.flags & ROW_HAS_MADE_WAY && may_divide) sent.before = (struct bytes){0};
    if ((!may_wait || unique_updates_may_have(&p->held, &sent)) && !send_held(p, ts, err)) return false;
    if (may_wait && may_divide && !unique_updates_hold(&p->held, &sent, &held, err)) return false;
    return held || send_row(p, ts, &sent, err);
}

static void identified(void *ctx, struct stream_id id)
{
    struct pgoutput *p = ctx;
    p->transaction.transaction_id = id.number;
    p->sends_if_empty = id.begins_watch;
}

static void withhold(struct pgoutput *p)
{
    for (uint64_t left = p->loose.count + p->transaction.count; left != 0; left--) lsn_space_next(&p->lsns);
    outgoing_clear(&p->loose);
    outgoing_clear(&p->transaction);
    map_deinit(&p->described);
}

static bool committed(void *ctx, hlc_t ts, struct sql_error *err)
{
    struct pgoutput *p = ctx;
    if (p->sends_if_empty && !begin(p, ts, err)) return false;
    if (!send_held(p, ts, err) || !commit(p, ts, err)) return false;
    lsn_space_take(&p->lsns, ts, p->loose.count + p->transaction.count);
    if (ts > p->transaction.client.after)
        return outgoing_send(&p->loose, &p->lsns, err) && outgoing_send(&p->transaction, &p->lsns, err);
    withhold(p);
    return true;
}

static bool logical_message(void *ctx, hlc_t ts, const struct logical_message *message, struct sql_error *err)
{
    struct pgoutput *p = ctx;
    struct buf *out = &p->message;
    if (!p->sends_messages) return true;
    if (message->transactional && !(send_held(p, ts, err) && begin(p, ts, err))) return false;
    buf_put_u8(out, 'M');
    buf_put_u8(out, message->transactional);
    buf_put_be64(out, 0); /* outgoing_send puts its LSN here */
    buf_put_bytes(out, message->prefix);
    buf_put_u8(out, 0);
    buf_put_be32(out, (uint32_t)message->content.n);
    buf_put_bytes(out, message->content);
    return queue_message(p, message->transactional ? &p->transaction : &p->loose, err);
}

static bool truncated(void *ctx, hlc_t ts, struct truncation truncation, struct sql_error *err)
{
    struct pgoutput *p = ctx;
    const struct relation *const *tables = truncation.tables;
    struct buf oids = {0};
    bool ok = send_held(p, ts, err);
    for (size_t i = 0; ok && i < truncation.count; i++) {
        const struct selection *sent = sent_table(p, tables[i]);
        if (sent->as != tables[i] || !(sent->actions & PUBLISH_TRUNCATE)) continue;
        buf_put_be32(&oids, tables[i]->oid);
        ok = describe(p, ts, tables[i], err);
    }
    if (ok && oids.n != 0) {
        buf_put_u8(&p->message, 'T');
        buf_put_be32(&p->message, (uint32_t)(oids.n / 4));
        buf_put_u8(&p->message, (uint8_t)truncation.options);
        buf_put_bytes(&p->message, buf_view(&oids));
        ok = send_message(p, err);
    }
    buf_deinit(&oids);
    return ok;
}

static hlc_t last_time(void *ctx) { return ((const struct pgoutput *)ctx)->lsns.ts; }

struct row_change_sink pgoutput_sink(struct pgoutput *p)
{
    return (struct row_change_sink){p,          wants,    row, truncated, committed, schema_changed, logical_message,
                                    identified, last_time};
}

hlc_t pgoutput_start(const struct pgoutput *p, hlc_t position)
{
    hlc_t after = p->transaction.client.after;
    return MAX(position, after - MIN(after, LSN_REACH));
}

hlc_t pgoutput_next_position(struct pgoutput *p, hlc_t position, hlc_t confirmed, bool goes_on)
{
    if (goes_on && p->began_ts != 0) confirmed = MIN(confirmed, p->began_ts - MIN(p->began_ts, LSN_REACH));
    lsn_space_forget(&p->lsns, position);
    return lsn_space_restart_point(&p->lsns, confirmed);
}

bool pgoutput_new(struct sql_txn *txn, const struct pgoutput_option *options, size_t count,
                  struct pgoutput_client client, struct pgoutput **out, struct sql_error *err)
{
    struct pgoutput *p = mem_alloc(sizeof *p);
    *p = (struct pgoutput){.txn = txn, .transaction = {txn, client}, .loose = {txn, client}, .held.txn = txn};
    if (!read_options(p, options, count, err)) {
        pgoutput_free(p);
        return false;
    }
    *out = p;
    return true;
}

void pgoutput_free(struct pgoutput *p)
{
    if (p == NULL) return;
    unique_updates_clear(&p->held);
    lsn_space_deinit(&p->lsns);
    outgoing_clear(&p->transaction);
    outgoing_clear(&p->loose);
    map_deinit(&p->tables);
    map_deinit(&p->described);
    arena_deinit(&p->schema_arena);
    arena_deinit(&p->row_arena);
    buf_deinit(&p->publications);
    buf_deinit(&p->message);
    mem_free(p);
}
