/* key_names.c - see key_names.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/key_names.h"

#include <stdio.h>

#include "cli/client/sql_client.h"
#include "cli/escape.h"

#define SQL_PREFIX "_sql."
#define BRIEFLY    "SET statement_timeout = '2s';"
enum { NAMED_MAX = 5000 };

struct naming {
    const struct key_to_name *keys;
    size_t count;
    json_t *databases; /* oid → name */
};

static bool is_made_of(const char *word, const char *letters) { return word[strspn(word, letters)] == 0; }

/* Both parts come from a node's page, and go into a query as they are. The tables of other projects have a ~ in their names. */
static bool can_be_named(const struct key_to_name *key)
{
    return key->table[0] == '_' && is_made_of(key->table, "abcdefghijklmnopqrstuvwxyz0123456789._") &&
           key->hex[0] != 0 && is_made_of(key->hex, "0123456789abcdef");
}

/* NULL stands for the tables of the other models, which any database can explain. */
static bool is_in_database(const struct key_to_name *key, const char *oid)
{
    if (strncmp(key->table, SQL_PREFIX, strlen(SQL_PREFIX)) != 0) return oid == NULL;
    const char *own = key->table + strlen(SQL_PREFIX);
    return oid != NULL && bytes_equal(bytes_of(own, strcspn(own, ".")), bytes_str(oid));
}

static void take_database(void *ctx, const struct bytes *values, size_t count)
{
    struct naming *naming = ctx;
    if (count == 2)
        json_object_setn_new(naming->databases, (const char *)values[0].p, values[0].n,
                             json_stringn((const char *)values[1].p, values[1].n));
}

static void set_escaped(json_t *object, const char *member, struct bytes text)
{
    struct buf escaped = {};
    cli_escape(text, &escaped);
    if (escaped.n != 0) json_object_set_new(object, member, json_stringn((const char *)escaped.p, escaped.n));
    buf_deinit(&escaped);
}

static void take_name(void *ctx, const struct bytes *values, size_t count)
{
    const struct naming *naming = ctx;
    uint64_t at;
    if (count != 3 || !bytes_to_u64(values[0], &at) || at >= naming->count) return;
    set_escaped(naming->keys[at].out, "object", values[1]);
    set_escaped(naming->keys[at].out, "values", values[2]);
}

/* Returns false if the node does not answer, so that it is not waited for again. */
static bool ask(const char *address, const char *database, const char *query, struct sql_client_handler handler)
{
    struct sql_client *client = NULL;
    struct error ignored;
    enum status st = sql_client_open(address, database, &client, &ignored);
    if (st == ST_OK) st = sql_client_query(client, query, &handler, &ignored);
    sql_client_close(client);
    return st != ST_UNAVAILABLE;
}

static bool name_in_database(const char *address, struct naming *naming, const char *oid, const char *database)
{
    struct buf query = {};
    for (size_t i = 0; i < naming->count; i++)
        if (can_be_named(&naming->keys[i]) && is_in_database(&naming->keys[i], oid))
            buf_printf(&query, "%s(%zu, '%s', '%s')",
                       query.n == 0 ? BRIEFLY "SELECT n, object, key FROM (VALUES " : ", ", i, naming->keys[i].table,
                       naming->keys[i].hex);
    if (query.n == 0) return true;
    buf_printf(&query, ") wanted (n, name, hex), cairn.describe_key(name, decode(hex, 'hex'))");
    buf_put_u8(&query, 0);
    bool answers = ask(address, database, (const char *)query.p,
                       (struct sql_client_handler){.row = take_name, .ctx = naming});
    buf_deinit(&query);
    return answers;
}

void key_names_add(const char *address, const struct key_to_name *keys, size_t count)
{
    struct naming naming = {keys, count < NAMED_MAX ? count : NAMED_MAX, json_object()};
    bool has_sql = false;
    for (size_t i = 0; i < naming.count; i++) has_sql |= can_be_named(&keys[i]) && !is_in_database(&keys[i], NULL);
    bool answers = !has_sql || ask(address, "cairn", BRIEFLY "SELECT oid, datname FROM pg_database",
                                   (struct sql_client_handler){.row = take_database, .ctx = &naming});
    const char *oid;
    json_t *name;
    json_object_foreach(naming.databases, oid, name)
        answers = answers && name_in_database(address, &naming, oid, json_string_value(name));
    if (answers) name_in_database(address, &naming, NULL, "cairn");
    json_decref(naming.databases);
}
