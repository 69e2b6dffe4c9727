/* driver.c - see driver.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The library is loaded on demand, and not linked. Its constructor loads the system's SASL plug-ins and makes a file of counters
 * in /dev/shm, which no node should do. Linked, libbson would also call Cairn's bson_compare in place of its own. */
#include "cli/import/mongo/driver.h"

#include <dlfcn.h>
#include <mongoc/mongoc.h>

#include "base/mem.h"

#define LIBRARY       "libmongoc-1.0.so.0" /* packaging/ names it too */

/* clang-format off */
#define FUNCTIONS(X) \
    X(bson_append_int32) X(bson_destroy) X(bson_get_data) X(bson_has_field) X(bson_init_static) X(bson_new) \
    X(bson_copy) X(mongoc_client_command_with_opts) X(mongoc_client_destroy) X(mongoc_client_new_from_uri_with_error) \
    X(mongoc_client_select_server) X(mongoc_client_session_append) X(mongoc_client_session_destroy) \
    X(mongoc_client_session_get_lsid) X(mongoc_client_start_session) X(mongoc_init) X(mongoc_log_set_handler) \
    X(mongoc_server_description_destroy) X(mongoc_server_description_id) X(mongoc_uri_destroy) \
    X(mongoc_uri_get_database) X(mongoc_uri_get_hosts) X(mongoc_uri_get_password) X(mongoc_uri_get_srv_hostname) \
    X(mongoc_uri_new_with_error) X(mongoc_uri_set_auth_mechanism) X(mongoc_uri_set_option_as_utf8) \
    X(mongoc_uri_set_password) X(mongoc_uri_set_username)
/* clang-format on */

#define DECLARE(name) __typeof__(name) *(name);
static struct {
    FUNCTIONS(DECLARE)
} library;

struct driver_connection {
    mongoc_client_t *client;
    mongoc_client_session_t *session;
    bson_t *options; /* of every command: the session and the server */
    bson_t *reply;
};

enum status driver_load(struct error *err)
{
#define LOCATE(name) {#name, (void **)&library.name},
    static const struct {
        const char *name;
        void **address;
    } functions[] = {FUNCTIONS(LOCATE)};
    setenv("MONGOC_DISABLE_SHM", "1", 1);
    void *handle = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
    for (size_t i = 0; i < ARRAY_COUNT(functions); i++)
        if (handle == NULL || (*functions[i].address = dlsym(handle, functions[i].name)) == NULL)
            return error_set(err, ST_UNSUPPORTED, "an import from MongoDB needs libmongoc: %s", dlerror());
    library.mongoc_init();
    library.mongoc_log_set_handler(NULL, NULL); /* its messages may quote the URI */
    return ST_OK;
}

/* The library only warns of an option that it does not know, such as a misspelt `tls`. */
static void note_unknown_option(mongoc_log_level_t level, const char *domain, const char *message, void *err)
{
    if (strstr(message, "Unsupported URI option") == message) error_set(err, ST_INVALID, "%s", message);
}

enum status driver_parse(const char *uri, struct arena *arena, struct driver_address *out, struct error *err)
{
    *err = (struct error){0};
    library.mongoc_log_set_handler(note_unknown_option, err);
    mongoc_uri_t *parsed = library.mongoc_uri_new_with_error(uri, NULL);
    library.mongoc_log_set_handler(NULL, NULL);
    if (parsed == NULL)
        return error_set(
            err, ST_INVALID,
            "the source is not a valid mongodb://USER@HOST:PORT/DATABASE?OPTIONS; percent-encode any : / @ and %% in a password");
    const char *service = library.mongoc_uri_get_srv_hostname(parsed),
               *database = library.mongoc_uri_get_database(parsed);
    out->hosts = arena_strdup(arena, service != NULL ? service : "");
    out->database = database != NULL && *database != 0 ? arena_strdup(arena, database) : NULL;
    for (const mongoc_host_list_t *host = library.mongoc_uri_get_hosts(parsed); host != NULL; host = host->next)
        out->hosts = arena_printf(arena, "%s%s%s", out->hosts, *out->hosts != 0 ? " " : "", host->host_and_port);
    library.mongoc_uri_destroy(parsed);
    return *err->text != 0 ? ST_INVALID : ST_OK;
}

static mongoc_client_t *new_client(const char *uri, struct driver_login login, bson_error_t *error)
{
    mongoc_uri_t *parsed = library.mongoc_uri_new_with_error(uri, error);
    if (parsed == NULL) return NULL;
    if (login.user != NULL) library.mongoc_uri_set_username(parsed, login.user);
    if (login.password != NULL && library.mongoc_uri_get_password(parsed) == NULL)
        library.mongoc_uri_set_password(parsed, login.password);
    if (login.mechanism != NULL) library.mongoc_uri_set_auth_mechanism(parsed, login.mechanism);
    if (login.authority_file != NULL)
        library.mongoc_uri_set_option_as_utf8(parsed, MONGOC_URI_TLSCAFILE, login.authority_file);
    if (login.certificate_file != NULL)
        library.mongoc_uri_set_option_as_utf8(parsed, MONGOC_URI_TLSCERTIFICATEKEYFILE, login.certificate_file);
    mongoc_client_t *client = library.mongoc_client_new_from_uri_with_error(parsed, error);
    library.mongoc_uri_destroy(parsed);
    return client;
}

/* Cursors and transactions live on one server, so all commands go there. */
static bool begin_session(struct driver_connection *connection, bson_error_t *error)
{
    mongoc_server_description_t *server = library.mongoc_client_select_server(connection->client, true, NULL, error);
    if (server == NULL) return false;
    library.bson_append_int32(connection->options, "serverId", -1,
                              (int32_t)library.mongoc_server_description_id(server));
    library.mongoc_server_description_destroy(server);
    connection->session = library.mongoc_client_start_session(connection->client, NULL, error);
    return connection->session != NULL &&
           library.mongoc_client_session_append(connection->session, connection->options, error);
}

enum status driver_open(const char *uri, struct driver_login login, struct driver_connection **out, struct error *err)
{
    bson_error_t error = {0};
    struct driver_connection *connection = mem_zalloc(sizeof *connection);
    connection->options = library.bson_new();
    connection->client = new_client(uri, login, &error);
    if (connection->client == NULL || !begin_session(connection, &error)) {
        driver_close(connection);
        return error_set(err, ST_UNAVAILABLE, "%s", error.message);
    }
    *out = connection;
    return ST_OK;
}

void driver_close(struct driver_connection *connection)
{
    if (connection == NULL) return;
    library.bson_destroy(connection->reply);
    library.bson_destroy(connection->options);
    library.mongoc_client_session_destroy(connection->session);
    library.mongoc_client_destroy(connection->client);
    mem_free(connection);
}

static struct bytes bytes_of_document(const bson_t *document)
{
    return bytes_of(library.bson_get_data(document), document->len);
}

struct bytes driver_session_id(const struct driver_connection *connection)
{
    return bytes_of_document(library.mongoc_client_session_get_lsid(connection->session));
}

enum status driver_call(struct driver_connection *connection, const char *database, struct bytes command,
                        struct bytes *out_reply, struct error *err)
{
    bson_t body, reply;
    bson_error_t error = {0};
    bool is_document = library.bson_init_static(&body, command.p, command.n);
    ASSERT(is_document);
    library.bson_destroy(connection->reply);
    library.mongoc_client_command_with_opts(connection->client, database, &body, NULL, connection->options, &reply,
                                            &error);
    connection->reply = library.bson_copy(&reply);
    library.bson_destroy(&reply);
    if (!library.bson_has_field(connection->reply, "ok")) return error_set(err, ST_UNAVAILABLE, "%s", error.message);
    *out_reply = bytes_of_document(connection->reply);
    return ST_OK;
}
