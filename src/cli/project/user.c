/* user.c - cairn user: users, roles, grants and access keys.
 * SPDX-License-Identifier: Apache-2.0 */
#include <jansson.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/encoding.h"
#include "base/mem.h"
#include "cli/connection.h"
#include "cli/project/share_options.h"
#include "data/access/access.h"

#define ANSWER_NS (90 * NS_PER_S)

static struct {
    const char *address, *role, *table, *database, *collections, *bucket, *topic, *group;
    struct share_options share;
    bool password_stdin, no_password, channels, unlock, json;
} options = {.address = DEFAULT_ADDRESS};

static const struct cli_option option_table[] = {
    {"role", CLI_TEXT, &options.role, "ROLE,…",
     "admin, write, read or monitor of the whole cluster, or a role of yours"},
    {"password-stdin", CLI_FLAG, &options.password_stdin, NULL, "reads the new password from standard input"},
    {"no-password", CLI_FLAG, &options.no_password, NULL,
     "creates a user that logs in only with keys, certificates or tokens"},
    {"table", CLI_TEXT, &options.table, "NAME", "the grant is on this key-value table"},
    {"database", CLI_TEXT, &options.database, "NAME", "the grant is on the SQL and the MongoDB database of this name"},
    {"collections", CLI_TEXT, &options.collections, "DATABASE", "the grant is on this MongoDB database alone"},
    {"bucket", CLI_TEXT, &options.bucket, "NAME", "the grant is on this bucket"},
    {"channels", CLI_FLAG, &options.channels, NULL, "the grant is on all pub/sub channels"},
    {"topic", CLI_TEXT, &options.topic, "NAME", "the grant is on this Kafka topic"},
    {"group", CLI_TEXT, &options.group, "NAME", "the grant is on this Kafka consumer group"},
    SHARE_OPTION_ROWS(options.share),
    {"unlock", CLI_FLAG, &options.unlock, NULL, "allows dropping the last user, which opens the cluster to everybody"},
    {"json", CLI_FLAG, &options.json, NULL, "prints the node's answer as JSON"},
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "any node of the cluster [" DEFAULT_ADDRESS "]"},
};

void user_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    cli_help_text("\nExample: cairn user create alice --role admin\n"
                  "         cairn user create shop --user alice\n"
                  "         cairn user grant shop write --table orders --user alice\n"
                  "         cairn user grant shop admin --topic 'shop-*' --user alice\n"
                  "         cairn user share shop --weight 3 --stored 100GiB --user alice\n");
}

/* ---- printing ---- */

static const char *text_of(const json_t *object, const char *field)
{
    const char *text = json_string_value(json_object_get(object, field));
    return text != NULL ? text : "";
}

static void print_expiry(const json_t *unix_ms)
{
    time_t seconds = (time_t)(json_integer_value(unix_ms) / 1000);
    struct tm civil;
    char text[40] = "";
    if (gmtime_r(&seconds, &civil) != NULL) strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S", &civil);
    printf("  password valid until %s UTC\n", text);
}

static void print_role(const json_t *role)
{
    size_t i;
    json_t *item;
    printf("%s %s\n", json_is_true(json_object_get(role, "login")) ? "user" : "role", text_of(role, "name"));
    if (json_object_get(role, "valid_until_ms") != NULL) print_expiry(json_object_get(role, "valid_until_ms"));
    json_array_foreach(json_object_get(role, "roles"), i, item) printf("  member of %s\n", json_string_value(item));
    json_array_foreach(json_object_get(role, "grants"), i, item)
    {
        const char *database = text_of(item, "database"), *name = text_of(item, "name");
        printf("  %s on %s%s%s%s%s\n", text_of(item, "level"), text_of(item, "on"), name[0] != 0 ? " " : "", database,
               database[0] != 0 ? "." : "", name);
    }
    json_array_foreach(json_object_get(role, "keys"), i, item) printf("  key %s\n", json_string_value(item));
    if (json_object_get(role, "share") == NULL) return;
    printf("  share: ");
    share_print(json_object_get(role, "share"));
    printf("\n");
}

static void print_unread(const json_t *answer)
{
    const json_t *databases = json_object_get(answer, "unread_databases");
    for (size_t i = 0; i < json_array_size(databases); i++)
        cli_error("database '%s' did not answer, so the grants on its relations are not shown",
                  json_string_value(json_array_get(databases, i)));
}

static void print_list(const json_t *answer)
{
    const json_t *roles = json_object_get(answer, "users");
    for (size_t i = 0; i < json_array_size(roles); i++) print_role(json_array_get(roles, i));
    if (json_array_size(roles) == 0) printf("there are no users\n");
    print_unread(answer);
}

static void print_self(const json_t *answer)
{
    if (text_of(answer, "name")[0] != 0) print_role(answer);
    else if (json_is_true(json_object_get(answer, "node_certificate")))
        printf("a node's certificate: all is allowed\n");
    else printf("nobody: the cluster has no users, and all is allowed\n");
    print_unread(answer);
}

static void print_key(const json_t *answer)
{
    printf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\nBEARER_TOKEN=%s\n", text_of(answer, "key"),
           text_of(answer, "secret"), text_of(answer, "token"));
}

static void print_cluster_key(const json_t *answer) { printf("%s\n", text_of(answer, "cluster_key")); }

/* ---- requests ---- */

struct verb {
    const char *name, *route, *usage;
    int least, most;     /* arguments after the verb; with none it is a GET */
    const char *options; /* those that it takes beside --address and --json */
    void (*print)(const json_t *answer);
    const char *done; /* printed before the name instead */
};

#define GRANT_OPTIONS "role table database collections bucket channels topic group"
#define GRANT_USAGE \
    "NAME --role ROLE, or NAME read|write|admin and --table, --database, --collections, --bucket, --channels, --topic or --group"

static const struct verb verbs[] = {
    {"list", "/api/users", "", 0, 0, "", print_list},
    {"whoami", "/api/users/self", "", 0, 0, "", print_self},
    {"cluster-key", "/api/users/cluster-key", "", 0, 0, "", print_cluster_key},
    {"create", "/api/users/create", "NAME", 1, 1, "role password-stdin no-password", NULL, "created the user"},
    {"create-role", "/api/users/create", "NAME", 1, 1, "role", NULL, "created the role"},
    {"drop", "/api/users/drop", "NAME", 1, 1, "unlock", NULL, "dropped"},
    {"password", "/api/users/password", "NAME", 1, 1, "password-stdin", NULL, "changed the password of"},
    {"grant", "/api/users/grant", GRANT_USAGE, 1, 2, GRANT_OPTIONS, NULL, "granted to"},
    {"revoke", "/api/users/revoke", GRANT_USAGE, 1, 2, GRANT_OPTIONS, NULL, "revoked from"},
    {"share", "/api/users/share", "NAME", 1, 1, SHARE_OPTION_NAMES, NULL, "set the share of"},
    {"drop-share", "/api/users/drop-share", "NAME", 1, 1, "", NULL, "dropped the share of"},
    {"key", "/api/users/key", "NAME", 1, 1, "", print_key},
    {"drop-key", "/api/users/drop-key", "NAME KEY", 2, 2, "", NULL, "dropped the key of"},
};

static bool is(const struct verb *verb, const char *name) { return strcmp(verb->name, name) == 0; }

static bool takes_given_options(const struct verb *verb)
{
    for (const struct cli_option *option = option_table; strcmp(option->name, "json") != 0; option++) {
        bool given = option->type == CLI_FLAG ? *(const bool *)option->out : *(const char **)option->out != NULL;
        if (!given || strstr(verb->options, option->name) != NULL) continue;
        cli_error("cairn user %s does not take --%s", verb->name, option->name);
        return false;
    }
    return true;
}

/* The first line, without waiting for more. Only a file has a byte-order mark, and that is decoded whole. */
static bool read_piped_password(char *out, size_t size)
{
    struct buf raw = {0}, text = {0};
    struct error err;
    for (int c; raw.n < 4 * size && (c = getchar()) != EOF;) {
        buf_put_u8(&raw, (uint8_t)c);
        struct bytes start = buf_view(&raw);
        if (c == '\n' && encoding_take_mark(&start) == NULL) break;
    }
    bool ok = encoding_decode_file(buf_view(&raw), &text, &err) == ST_OK;
    size_t length = strcspn((const char *)text.p, "\r\n");
    ok = ok && encoding_check_text(bytes_of(text.p, MIN(length + 1, text.n)), &err) == ST_OK;
    if (ok) snprintf(out, size, "%.*s", (int)length, (const char *)text.p);
    else cli_error("the password is not UTF-8");
    buf_deinit(&raw);
    buf_deinit(&text);
    return ok;
}

/* NULL: an error was printed. */
static json_t *read_new_password(void)
{
    char password[2 * PASSWORD_BYTES_MAX] = "";
    if (options.password_stdin) {
        if (!read_piped_password(password, sizeof password)) return NULL;
    } else if (isatty(STDIN_FILENO)) {
        snprintf(password, sizeof password, "%s", connection_ask_secret("New password: "));
        if (strcmp(password, connection_ask_secret("The same again: ")) != 0) {
            cli_error("the two passwords differ");
            return NULL;
        }
    } else {
        cli_error("there is no terminal to ask for the password: give --password-stdin");
        return NULL;
    }
    json_t *text = json_string(password);
    if (text == NULL) cli_error("the password is not UTF-8");
    return text;
}

static bool set_text(json_t *body, const char *field, const char *text)
{
    if (text == NULL || json_object_set_new(body, field, json_string(text)) == 0) return true;
    cli_error("the %s is not UTF-8", field);
    return false;
}

static json_t *role_list(void)
{
    json_t *roles = json_array();
    char *list = mem_strdup(options.role), *rest = list;
    while (rest != NULL) {
        json_t *role = json_string(strsep(&rest, ","));
        json_array_append_new(roles, role != NULL ? role : json_null());
    }
    mem_free(list);
    return roles;
}

static bool fill_body(const struct verb *verb, const char *name, const char *second, json_t *body)
{
    bool creates = is(verb, "create") || is(verb, "create-role");
    if (creates && options.role != NULL) json_object_set_new(body, "roles", role_list());
    if (is(verb, "create-role")) json_object_set_new(body, "login", json_false());
    if (options.channels) json_object_set_new(body, "channels", json_true());
    if (options.unlock) json_object_set_new(body, "unlock", json_true());
    bool has_password = is(verb, "password") ||
                        (is(verb, "create") && (options.password_stdin || !options.no_password));
    return set_text(body, "name", name) && set_text(body, is(verb, "drop-key") ? "key" : "level", second) &&
           set_text(body, "role", creates ? NULL : options.role) && set_text(body, "table", options.table) &&
           set_text(body, "database", options.database) && set_text(body, "bucket", options.bucket) &&
           set_text(body, "topic", options.topic) && set_text(body, "group", options.group) &&
           set_text(body, "collections", options.collections) && share_options_put(&options.share, body) &&
           (!has_password || json_object_set_new(body, "password", read_new_password()) == 0);
}

static int append_text(const char *text, size_t size, void *out)
{
    buf_put(out, text, size);
    return 0;
}

static int send_request(const struct verb *verb, const json_t *body)
{
    struct buf request = {0}, reply = {0};
    struct error err = {0};
    if (verb->most != 0) json_dump_callback(body, append_text, &request, JSON_COMPACT);
    int status = cli_http(options.address, verb->most != 0 ? "POST" : "GET", verb->route, buf_view(&request), ANSWER_NS,
                          &reply, &err);
    json_t *answer = json_loadb((const char *)reply.p, reply.n, 0, NULL);
    bool done = status == 200 && answer != NULL;
    if (!done) cli_refusal(options.address, status, buf_view(&reply), &err);
    else if (options.json) fwrite(reply.p, 1, reply.n, stdout);
    else if (verb->print != NULL) verb->print(answer);
    else printf("%s %s\n", verb->done, text_of(answer, "name"));
    json_decref(answer);
    buf_deinit(&request);
    buf_deinit(&reply);
    return done ? EXIT_OK : EXIT_FAILED;
}

int user_main(int argc, char **argv)
{
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 3)) return EXIT_USAGE;
    const struct verb *verb = verbs;
    while (argc > 1 && verb < verbs + ARRAY_COUNT(verbs) && !is(verb, argv[1])) verb++;
    if (verb == verbs + ARRAY_COUNT(verbs)) {
        cli_error("cairn user has no '%.60s': 'cairn help user' lists what it has", argv[1]);
        return EXIT_USAGE;
    }
    int count = MAX(argc - 2, 0);
    if (count < verb->least || count > verb->most) {
        cli_error("write: cairn user %s %s", verb->name, verb->usage);
        return EXIT_USAGE;
    }
    if (!takes_given_options(verb)) return EXIT_USAGE;
    json_t *body = json_object();
    bool filled = count == 0 || fill_body(verb, argv[2], count > 1 ? argv[3] : NULL, body);
    int code = filled ? send_request(verb, body) : EXIT_USAGE;
    json_decref(body);
    return code;
}
