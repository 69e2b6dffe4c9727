/* load_hashes.c - cairn load: stores each record as a hash that replaces whatever its key held.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A record is written in one atomic step, in one of two ways. `IF key ABSENT THEN HSET` can be pipelined, so it is the
 * fast way for new keys. `MULTI, DEL, HSET, EXEC` replaces an existing key, but a connection runs only one transaction
 * at a time, which is why there are many connections. The loader expects of each key what it found for the last one.
 *
 * A key that the loader has chosen must not repeat, as nobody has said that such records are the same thing. With --key, the last
 * record of a key wins, because only one write per key is in flight. A later record waits behind it,
 * and takes the place of any other that was waiting. A key always uses the same connection, so that a write whose
 * outcome was unknown cannot overtake the next one. */
#include <stdio.h>

#include "base/hash.h"
#include "base/list.h"
#include "base/map.h"
#include "base/mem.h"
#include "cli/cli.h"
#include "cli/client/reply.h"
#include "cli/client/resp_client.h"
#include "cli/data/load.h"
#include "cli/result.h"
#include "env/real.h"
#include "format/text.h"

#define CONNECTIONS    32u
#define WINDOW_RECORDS 4096u /* read and not yet answered */
#define WINDOW_BYTES   (8u << 20)
#define READ_BATCH     8192u /* records read before the loop gets a turn */
#define ATTEMPTS_MAX   30u
#define RETRY_NS       NS_PER_S
#define TICK_NS        (100 * NS_PER_MS)
#define HOPELESS_AFTER 1000u /* refusals while nothing was stored */

struct write {
    struct link link;        /* in its connection's `in_flight`, or in `retries` */
    struct write *successor; /* the latest record with the same key, waiting for this one */
    struct write *same_hash; /* the next write in flight whose different key has the same hash */
    uint64_t hash, line, retry_ns;
    uint64_t skipped; /* earlier records of its key that it displaced while they waited */
    unsigned attempts, replies_left;
    bool follows_duplicate;
    bool replacing; /* it was sent as a transaction */
    bool uncertain; /* an earlier attempt may have been executed */
    size_t words, key_size, size;
    uint8_t bytes[]; /* the key, then the `words` of HSET in RESP */
};

struct connection {
    struct resp_client client;
    struct list in_flight; /* in the order sent */
    bool choosing_table;   /* nothing is sent until TABLE USE is answered */
    struct buf held;       /* commands that wait for that */
    struct buf refusal;    /* the first error within the current transaction */
};

struct loader {
    const struct load_options *options;
    struct load_input *input;
    struct env_loop *loop;
    struct env_timer tick, resume;
    struct connection connections[CONNECTIONS];
    struct map by_hash;  /* the write in flight of each key */
    struct list retries; /* by retry_ns */
    size_t window_records, window_bytes;
    bool expect_existing, input_ended;

    const char *prefix;
    struct buf default_key; /* the name of the key column, if it was not given */
    struct bytes key_columns[LOAD_KEY_COLUMNS_MAX];
    size_t key_column_count;
    struct buf key, command;
    struct map seen; /* with a default key: the hash of each key so far */

    uint64_t stored, replaced, keyless, refused;
    uint64_t first_keyless_line;
    struct error first_refusal, input_error, cluster_error;
};

static struct bytes write_key(const struct write *w) { return bytes_of(w->bytes, w->key_size); }

static void write_free(struct loader *l, struct write *w)
{
    l->window_records--;
    l->window_bytes -= w->size;
    mem_free(w);
}

/* ---- from records to writes ---- */

static enum status unknown_column(const struct record *record, struct bytes name, struct error *err)
{
    char excerpt[48];
    struct buf names = {0};
    for (size_t i = 0; i < record->count && names.n < 200; i++)
        buf_printf(&names, "%s%s", i != 0 ? ", " : "", text_excerpt(record->fields[i].name, excerpt));
    error_set(err, ST_INVALID, "--key: there is no column '%s'; the columns are %.*s", text_excerpt(name, excerpt),
              (int)names.n, (const char *)names.p);
    buf_deinit(&names);
    return ST_INVALID;
}

static enum status choose_key(struct loader *l, const struct record *first, struct error *err)
{
    enum record_format format = l->input->format;
    const char *key = l->options->key == NULL && format == FORMAT_DEB822 ? "Package" : l->options->key;
    l->prefix = l->options->prefix != NULL ? l->options->prefix : format == FORMAT_DEB822 ? "package:" : "";
    if (key == NULL) {
        const struct record_field *field = record_find(first, BYTES_LIT("id"));
        if (field == NULL) field = record_find(first, BYTES_LIT("key"));
        for (size_t i = 0; field == NULL && i < first->count; i++) /* an unnamed, empty first column is no key */
            if (first->fields[i].kind != FIELD_NULL || (format != FORMAT_CSV && format != FORMAT_TSV))
                field = &first->fields[i];
        if (field == NULL) return ST_OK; /* an empty object: the next record decides */
        buf_reserve(&l->default_key, 1);
        buf_put_bytes(&l->default_key, field->name);
        l->key_columns[l->key_column_count++] = buf_view(&l->default_key);
        return ST_OK;
    }
    l->key_column_count = load_key_columns(key, first, l->key_columns);
    for (size_t i = 0; i < l->key_column_count && (format == FORMAT_CSV || format == FORMAT_TSV); i++)
        if (record_find(first, l->key_columns[i]) == NULL) return unknown_column(first, l->key_columns[i], err);
    return ST_OK;
}

/* Into l->key. ST_NOT_FOUND: the record has none. */
static enum status build_key(struct loader *l, const struct record *record, struct error *err)
{
    char excerpt[48];
    buf_clear(&l->key);
    buf_put_bytes(&l->key, bytes_str(l->prefix));
    for (size_t i = 0; i < l->key_column_count; i++) {
        const struct record_field *field = record_find(record, l->key_columns[i]);
        if (field == NULL || field->value.n == 0) return ST_NOT_FOUND;
        if (field->kind == FIELD_NESTED)
            return error_set(err, ST_INVALID, "line %llu: '%s' is an object or array and can't be a key: give --key",
                             (unsigned long long)record->line, text_excerpt(field->name, excerpt));
        if (i != 0) buf_put_u8(&l->key, ':');
        buf_put_bytes(&l->key, field->value);
    }
    return l->key_column_count != 0 ? ST_OK : ST_NOT_FOUND;
}

static uint64_t hash_of_key(const struct loader *l) { return hash64(buf_view(&l->key), l->input->started_ns); }

/* Two different keys with one hash would only make the user give --key. Among a million keys, that happens in one of 30 million loads. */
static enum status check_key_is_new(struct loader *l, const struct record *record, struct error *err)
{
    char key[48], column[48];
    if (l->default_key.p == NULL || map_set(&l->seen, hash_of_key(l), l) == NULL) return ST_OK;
    return error_set(
        err, ST_INVALID,
        "line %llu repeats the key '%s' of column '%s': give --key with the columns that identify a record; "
        "the last record of each key then wins",
        (unsigned long long)record->line, text_excerpt(buf_view(&l->key), key),
        text_excerpt(l->key_columns[0], column));
}

static struct write *write_new(struct loader *l, const struct record *record)
{
    size_t words = 2;
    buf_clear(&l->command);
    buf_put_bytes(&l->command, buf_view(&l->key));
    command_word(&l->command, BYTES_LIT("HSET"));
    command_word(&l->command, buf_view(&l->key));
    for (size_t i = 0; i < record->count; i++) {
        if (record->fields[i].kind == FIELD_NULL) continue;
        command_word(&l->command, record->fields[i].name);
        command_word(&l->command, record->fields[i].value);
        words += 2;
    }
    struct write *w = mem_alloc(sizeof *w + l->command.n);
    *w = (struct write){
        .hash = hash_of_key(l), .line = record->line, .words = words, .key_size = l->key.n, .size = l->command.n};
    memcpy(w->bytes, l->command.p, l->command.n);
    l->window_records++;
    l->window_bytes += w->size;
    return w;
}

/* ---- sending ---- */

static void on_reply(struct resp_client *client, struct bytes reply);
static void on_replies_done(struct resp_client *client);

static void give_up(struct loader *l, const char *why)
{
    if (l->cluster_error.status == ST_OK) error_set(&l->cluster_error, ST_UNAVAILABLE, "%s", why);
    env_real_loop_stop(l->loop);
}

static void on_failed(struct resp_client *client, const char *why) { give_up(client->ctx, why); }

static void put_command_start(struct buf *out, size_t words)
{
    char digits[24];
    buf_put_u8(out, '*');
    buf_put(out, digits, u64_to_text(words, digits));
    buf_put_bytes(out, BYTES_LIT("\r\n"));
}

static struct connection *connection_of(struct loader *l, const struct write *w)
{
    struct connection *c = &l->connections[w->hash % CONNECTIONS];
    if (c->client.stream != NULL) return c;
    c->client = (struct resp_client){.reply = on_reply, .turn = on_replies_done, .failed = on_failed, .ctx = l};
    resp_client_open(&c->client, l->loop, l->options->address);
    resp_client_allow_any_order(&c->client);
    c->choosing_table = l->options->table != NULL;
    if (c->choosing_table) {
        put_command_start(&c->client.out, 3);
        command_word(&c->client.out, BYTES_LIT("TABLE"));
        command_word(&c->client.out, BYTES_LIT("USE"));
        command_word(&c->client.out, bytes_str(l->options->table));
    }
    return c;
}

static void send_write(struct loader *l, struct write *w, bool replacing)
{
    struct connection *c = connection_of(l, w);
    struct buf *out = c->choosing_table ? &c->held : &c->client.out;
    if (replacing) {
        buf_put_bytes(out, BYTES_LIT("*1\r\n$5\r\nMULTI\r\n*2\r\n$3\r\nDEL\r\n"));
        command_word(out, write_key(w));
        put_command_start(out, w->words);
    } else {
        put_command_start(out, 4 + w->words);
        buf_put_bytes(out, BYTES_LIT("$2\r\nIF\r\n"));
        command_word(out, write_key(w));
        buf_put_bytes(out, BYTES_LIT("$6\r\nABSENT\r\n$4\r\nTHEN\r\n"));
    }
    buf_put(out, w->bytes + w->key_size, w->size - w->key_size);
    if (replacing) buf_put_bytes(out, BYTES_LIT("*1\r\n$4\r\nEXEC\r\n"));
    w->replacing = replacing;
    w->replies_left = replacing ? 4 : 1;
    list_push_back(&c->in_flight, &w->link);
}

static void start_write(struct loader *l, struct write *w, bool replacing)
{
    w->same_hash = map_set(&l->by_hash, w->hash, w);
    send_write(l, w, replacing);
}

static void submit(struct loader *l, struct write *w)
{
    struct write *earlier = map_get(&l->by_hash, w->hash);
    while (earlier != NULL && !bytes_equal(write_key(earlier), write_key(w))) earlier = earlier->same_hash;
    if (earlier == NULL) {
        start_write(l, w, l->expect_existing);
        return;
    }
    w->follows_duplicate = true;
    if (earlier->successor != NULL) {
        w->skipped = earlier->successor->skipped + 1;
        write_free(l, earlier->successor);
    }
    earlier->successor = w;
}

static void end_write(struct loader *l, struct write *w)
{
    struct write *first = map_get(&l->by_hash, w->hash), **link = &first;
    while (*link != w) link = &(*link)->same_hash;
    *link = w->same_hash;
    if (first != NULL) map_set(&l->by_hash, w->hash, first);
    else map_remove(&l->by_hash, w->hash);
    if (w->successor != NULL) start_write(l, w->successor, true);
    write_free(l, w);
}

static void read_record(struct loader *l)
{
    struct record record;
    struct error err;
    enum status st = load_input_next(l->input, &record, &err);
    l->input_ended = st != ST_OK;
    if (st == ST_OK && l->key_column_count == 0) st = choose_key(l, &record, &err);
    if (st == ST_OK) st = build_key(l, &record, &err);
    if (st == ST_OK) st = check_key_is_new(l, &record, &err);
    if (st == ST_OK) {
        submit(l, write_new(l, &record));
    } else if (st != ST_NOT_FOUND) {
        l->input_error = err;
        l->input_ended = true;
    } else if (!l->input_ended && l->keyless++ == 0) {
        l->first_keyless_line = record.line;
    }
}

/* Refills the window once a quarter of it is free, so that each connection sends several records at a time. */
static void advance(struct loader *l)
{
    if (l->window_records <= WINDOW_RECORDS * 3 / 4 && l->window_bytes <= WINDOW_BYTES * 3 / 4) {
        unsigned left = READ_BATCH;
        for (; left != 0 && !l->input_ended && l->window_records < WINDOW_RECORDS && l->window_bytes < WINDOW_BYTES;
             left--)
            read_record(l);
        if (left == 0) env_timer_start(&l->resume, 0);
    }
    for (size_t i = 0; i < CONNECTIONS; i++) {
        struct resp_client *client = &l->connections[i].client;
        resp_client_flush(client);
        buf_clear_keep(&client->out, WINDOW_BYTES / CONNECTIONS);
    }
    if (l->input_ended && l->window_records == 0) env_real_loop_stop(l->loop);
}

static void on_replies_done(struct resp_client *client) { advance(client->ctx); }

static void on_resume(struct env_timer *timer) { advance(CONTAINER_OF(timer, struct loader, resume)); }

static void on_tick(struct env_timer *timer)
{
    struct loader *l = CONTAINER_OF(timer, struct loader, tick);
    uint64_t now_ns = env_now_ns(l->input->env);
    while (!list_empty(&l->retries)) {
        struct write *w = CONTAINER_OF(list_first(&l->retries), struct write, link);
        if (w->retry_ns > now_ns) break;
        link_remove(&w->link);
        send_write(l, w, w->replacing);
    }
    load_progress(l->input, l->stored, "stored");
    env_timer_start(timer, TICK_NS);
    advance(l);
}

/* ---- replies ---- */

static bool has_code(struct bytes error, const char *code)
{
    return error.n >= strlen(code) && memcmp(error.p, code, strlen(code)) == 0;
}

static void on_refused(struct loader *l, struct write *w, struct bytes error)
{
    char text[sizeof l->first_refusal.text];
    bool unknown = has_code(error, "UNKNOWN");
    bool passing = unknown || has_code(error, "UNAVAILABLE") || has_code(error, "OVERLOADED") ||
                   has_code(error, "TIMEOUT") || has_code(error, "TRYAGAIN");
    if (passing && ++w->attempts < ATTEMPTS_MAX) {
        w->uncertain |= unknown;
        w->retry_ns = env_now_ns(l->input->env) + RETRY_NS;
        list_push_back(&l->retries, &w->link);
        return;
    }
    snprintf(text, sizeof text, "line %llu: %.*s", (unsigned long long)w->line, (int)error.n, (const char *)error.p);
    if (l->refused++ == 0) error_set(&l->first_refusal, ST_INVALID, "%s", text);
    end_write(l, w);
    if (passing) give_up(l, text);
    else if (l->stored == 0 && l->refused >= HOPELESS_AFTER) give_up(l, "every record is being refused");
}

static void on_stored(struct loader *l, struct write *w, bool existed)
{
    l->stored += 1 + w->skipped;
    l->replaced += w->skipped + (existed && !w->uncertain);
    if (!w->follows_duplicate) l->expect_existing = existed;
    end_write(l, w);
}

static void on_table_chosen(struct loader *l, struct connection *c, const struct reply_part *reply)
{
    char text[sizeof l->cluster_error.text];
    if (reply->type == '-') {
        snprintf(text, sizeof text, "--table: %.*s", (int)reply->text.n, (const char *)reply->text.p);
        give_up(l, text);
        return;
    }
    c->choosing_table = false;
    buf_put_bytes(&c->client.out, buf_view(&c->held));
    buf_deinit(&c->held);
}

static void on_reply(struct resp_client *client, struct bytes reply)
{
    struct loader *l = client->ctx;
    struct connection *c = CONTAINER_OF(client, struct connection, client);
    struct reply_part part = {0}, deleted = {0};
    reply_part(reply, &part);
    if (c->choosing_table) {
        on_table_chosen(l, c, &part);
        return;
    }
    if (list_empty(&c->in_flight)) return; /* a farewell; the connection closes next */
    struct write *w = CONTAINER_OF(list_first(&c->in_flight), struct write, link);
    if (part.type == '*' && part.count == 2) { /* EXEC: the replies of DEL and HSET */
        size_t at = part.size;
        reply_part(bytes_of(reply.p + at, reply.n - at), &deleted);
        at += deleted.size;
        reply_part(bytes_of(reply.p + at, reply.n - at), &part);
    }
    if (part.type == '-' && c->refusal.n == 0) buf_put_bytes(&c->refusal, part.text);
    if (--w->replies_left != 0) return;
    link_remove(&w->link);
    if (part.type == ':') on_stored(l, w, bytes_equal(deleted.text, BYTES_LIT("1")));
    else if (!w->replacing && has_code(buf_view(&c->refusal), "UNMET")) send_write(l, w, true);
    else on_refused(l, w, c->refusal.n != 0 ? buf_view(&c->refusal) : BYTES_LIT("an unexpected reply"));
    buf_clear(&c->refusal);
}

/* ---- the whole ---- */

static void print_summary(struct loader *l)
{
    char count[48], excerpt[48];
    load_summary(l->input, l->stored);
    CLI_RESULT(FIELD("table", l->options->table != NULL ? l->options->table : "default"), FIELD("prefix", l->prefix),
               FIELD("replaced", l->replaced));
    for (size_t i = 0; i < l->key_column_count; i++)
        cli_result_append("key_columns", cli_json_bytes(l->key_columns[i]));
    cli_say("Keys: %s", l->prefix);
    for (size_t i = 0; i < l->key_column_count; i++)
        cli_say("%s<%s>", i != 0 ? ":" : "", text_excerpt(l->key_columns[i], excerpt));
    cli_say(" in table '%s'\n", l->options->table != NULL ? l->options->table : "default");
    if (l->replaced != 0) cli_say("%s replaced an earlier one with the same key\n", load_count(l->replaced, count));
    /* With --table or --prefix, the user has asked for hashes. */
    bool has_columns = l->input->parquet != NULL || record_reader_delimiter(l->input->reader) != 0;
    if (has_columns && l->options->table == NULL && l->options->prefix == NULL)
        cli_say("The records are Redis hashes. To get an SQL table instead, add --sql TABLE\n");
}

static int report(struct loader *l)
{
    char stored[48], count[48], excerpt[48];
    const char *name = l->input->name;
    load_progress_end(l->input);
    load_count(l->stored, stored);
    bool complete = l->input_error.status == ST_OK && l->cluster_error.status == ST_OK;
    if (complete && l->stored != 0) print_summary(l);
    if (l->keyless != 0)
        cli_error("'%s': %s without a value for the key '%s' left out, the first on line %llu", name,
                  load_count(l->keyless, count), text_excerpt(l->key_columns[0], excerpt),
                  (unsigned long long)l->first_keyless_line);
    if (l->refused != 0)
        cli_error("'%s': %s refused, the first on %s", name, load_count(l->refused, count), l->first_refusal.text);
    if (l->cluster_error.status != ST_OK)
        cli_error("%s: %s; %s%s stored", l->options->address, l->cluster_error.text, l->stored != 0 ? "at least " : "",
                  stored);
    else if (!complete) cli_error("'%s': %s; %s stored before that", name, l->input_error.text, stored);
    else if (l->stored == 0)
        cli_error("'%s': nothing was stored%s", name, l->keyless + l->refused == 0 ? ": it has no records" : "");
    /* In deb822 it is normal that some paragraphs describe no package. */
    bool lost = l->refused != 0 || (l->keyless != 0 && l->input->format != FORMAT_DEB822);
    return complete && l->stored != 0 && !lost ? EXIT_OK : EXIT_FAILED;
}

static void free_writes(struct loader *l, struct list *writes)
{
    for (struct link *link; (link = list_pop_front(writes)) != NULL;) {
        struct write *w = CONTAINER_OF(link, struct write, link);
        if (w->successor != NULL) write_free(l, w->successor);
        write_free(l, w);
    }
}

int load_hashes(struct load_input *input, const struct load_options *options)
{
    struct loader l = {.options = options, .input = input};
    if (load_input_start(input, &options->format, &l.input_error) != ST_OK) {
        cli_error("'%s': %s", input->name, l.input_error.text);
        return EXIT_FAILED;
    }
    l.loop = env_real_loop_new(input->env);
    list_init(&l.retries);
    for (size_t i = 0; i < CONNECTIONS; i++) list_init(&l.connections[i].in_flight);
    env_timer_init(l.loop, &l.tick, on_tick);
    env_timer_init(l.loop, &l.resume, on_resume);
    env_timer_start(&l.tick, TICK_NS);
    env_timer_start(&l.resume, 0);
    env_real_loop_run(l.loop);
    int code = report(&l);

    env_timer_stop(&l.tick);
    env_timer_stop(&l.resume);
    for (size_t i = 0; i < CONNECTIONS; i++) {
        resp_client_close(&l.connections[i].client);
        free_writes(&l, &l.connections[i].in_flight);
        buf_deinit(&l.connections[i].held);
        buf_deinit(&l.connections[i].refusal);
    }
    free_writes(&l, &l.retries);
    map_deinit(&l.by_hash);
    map_deinit(&l.seen);
    buf_deinit(&l.default_key);
    buf_deinit(&l.key);
    buf_deinit(&l.command);
    env_real_loop_free(l.loop);
    return code;
}
