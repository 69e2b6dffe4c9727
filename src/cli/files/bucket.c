/* bucket.c - cairn bucket: creates, alters, lists, shows and drops buckets.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "blob/chunk/layout.h"
#include "blob/files/names.h"
#include "cli/files/remote.h"
#include "cli/result.h"
#include "wire/s3/s3_xml.h"

static struct {
    const char *address, *erasure, *home, *survive;
    uint64_t replicas;
    bool force;
    const char *name;
    struct layout layout;
} options = {.address = DEFAULT_ADDRESS};

static const struct cli_option bucket_options[] = {
    {"replicas", CLI_NUMBER, &options.replicas, "N", "create: keep N whole replicas of the data [3]", 1,
     LAYOUT_REPLICAS_MAX},
    {"erasure", CLI_TEXT, &options.erasure, "K+M", "create: keep K data and M parity pieces instead, on K+M nodes", 0,
     0},
    {"home", CLI_TEXT, &options.home, "REGION", "create, alter: where its files live, or default", 0, 0},
    {"survive", CLI_TEXT, &options.survive, "GOAL", "create, alter: zone (all at home), region or default", 0, 0},
    {"force", CLI_FLAG, &options.force, NULL, "drop: delete the bucket's files and their versions first", 0, 0},
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "of any node [" DEFAULT_ADDRESS "]", 0, 0},
    CLI_JSON_OPTION,
};

void bucket_help(void)
{
    cli_options_help(bucket_options, ARRAY_COUNT(bucket_options));
    cli_help_text("\nExample: cairn bucket create archive --erasure 4+2\n");
}

static enum status put(struct remote *r, const char *query, const char *redundancy)
{
    const char *const fields[][2] = {{"redundancy", redundancy}, {"home", options.home}, {"survive", options.survive}};
    struct buf headers = {0};
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++)
        if (fields[i][1] != NULL)
            buf_printf(&headers, "%sx-cairn-%s: %s", headers.n != 0 ? "\r\n" : "", fields[i][0], fields[i][1]);
    buf_put_u8(&headers, 0);
    enum status st = remote_s3(r, "PUT", options.name, query, (const char *)headers.p, NULL);
    buf_deinit(&headers);
    return st;
}

static enum status alter(struct remote *r, void *unused)
{
    enum status st = put(r, "?home", NULL);
    if (st == ST_OK) cli_say("altered bucket %s; its files move in the background\n", options.name);
    if (st == ST_OK) CLI_RESULT(FIELD("altered", options.name));
    return st;
}

static enum status create(struct remote *r, void *unused)
{
    char redundancy[LAYOUT_TEXT_MAX];
    layout_format(options.layout, redundancy);
    enum status st = put(r, "", redundancy);
    if (st == ST_OK) cli_say("created bucket %s with %s\n", options.name, redundancy);
    if (st == ST_OK) CLI_RESULT(FIELD("name", options.name), FIELD("redundancy", redundancy));
    return st;
}

static enum status drop(struct remote *r, void *unused)
{
    json_t *removed = NULL;
    enum status st = options.force ? remote_hdfs_json(r, "DELETE", options.name, "DELETE&recursive=true&versions=true",
                                                      "boolean", &removed)
                                   : remote_s3(r, "DELETE", options.name, "", "", NULL);
    if (json_is_false(removed)) st = error_set(&r->err, ST_NOT_FOUND, "bucket '%s' does not exist", options.name);
    json_decref(removed);
    if (st == ST_OK) cli_say("dropped bucket %s\n", options.name);
    if (st == ST_OK) CLI_RESULT(FIELD("dropped", options.name));
    return st;
}

static const char *field(const struct s3_element *bucket, const char *name)
{
    const char *text = s3_xml_child_text(bucket, name);
    return text != NULL ? text : "";
}

static json_t *describe(const struct s3_element *bucket)
{
    return CLI_OBJECT(FIELD("name", field(bucket, "Name")), FIELD("redundancy", field(bucket, "Redundancy")),
                      FIELD("created", field(bucket, "CreationDate")), FIELD("home", s3_xml_child_text(bucket, "Home")),
                      FIELD("survive", s3_xml_child_text(bucket, "Survive")));
}

static enum status show_one(struct remote *r, const struct s3_element *bucket)
{
    json_t *summary;
    char files[32], size[32], space[32];
    enum status st = remote_hdfs_json(r, "GET", options.name, "GETCONTENTSUMMARY", "ContentSummary", &summary);
    if (st != ST_OK) return st;
    cli_say("name        %s\nredundancy  %s\ncreated     %.19sZ\nfiles       %s\nsize        %s (%s with redundancy)\n",
            options.name, field(bucket, "Redundancy"), field(bucket, "CreationDate"),
            cli_thousands(remote_number(summary, "fileCount"), files),
            cli_bytes(remote_number(summary, "length"), size),
            cli_bytes(remote_number(summary, "spaceConsumed"), space));
    if (*field(bucket, "Home") != 0) cli_say("home        %s\n", field(bucket, "Home"));
    if (*field(bucket, "Survive") != 0) cli_say("survive     %s\n", field(bucket, "Survive"));
    cli_result_merge(describe(bucket));
    CLI_RESULT(FIELD("files", remote_number(summary, "fileCount")), FIELD("bytes", remote_number(summary, "length")),
               FIELD("stored_bytes", remote_number(summary, "spaceConsumed")));
    json_decref(summary);
    return ST_OK;
}

/* With a name it shows that bucket alone. */
static enum status list(struct remote *r, void *unused)
{
    struct buf answer = {0};
    struct s3_element *root = NULL;
    enum status st = remote_s3(r, "GET", "/", "", "", &answer);
    if (st == ST_OK) st = s3_xml_parse(buf_view(&answer), "ListAllMyBucketsResult", 0, &root, &r->err);
    buf_deinit(&answer);
    if (st != ST_OK) return st;
    const struct s3_element *buckets = s3_xml_child(root, "Buckets");
    if (options.name == NULL) CLI_RESULT(FIELD("buckets", json_array()));
    if (options.name == NULL) cli_say("%-24s %-13s %s\n", "BUCKET", "REDUNDANCY", "CREATED");
    else st = error_set(&r->err, ST_NOT_FOUND, "bucket '%s' does not exist", options.name);
    for (const struct s3_element *b = buckets != NULL ? buckets->first_child : NULL; b != NULL; b = b->next) {
        if (options.name == NULL) cli_result_append("buckets", describe(b));
        if (options.name == NULL)
            cli_say("%-24s %-13s %.19sZ\n", field(b, "Name"), field(b, "Redundancy"), field(b, "CreationDate"));
        else if (strcmp(field(b, "Name"), options.name) == 0) st = show_one(r, b);
    }
    s3_xml_free(root);
    return st;
}

static enum status check_options(const char *verb, struct error *err)
{
    char text[64];
    bool creates = strcmp(verb, "create") == 0;
    if ((options.replicas != 0) + (options.erasure != NULL) > creates)
        return error_set(err, ST_INVALID,
                         "'cairn bucket create' takes either --replicas or --erasure, and other verbs neither");
    if (options.force && strcmp(verb, "drop") != 0)
        return error_set(err, ST_INVALID, "--force belongs to 'cairn bucket drop'");
    bool places = options.home != NULL || options.survive != NULL;
    if (!creates && places != (strcmp(verb, "alter") == 0))
        return error_set(err, ST_INVALID,
                         "--home and --survive belong to 'cairn bucket create' and 'alter', which needs one of them");
    if ((options.home != NULL && strpbrk(options.home, "\r\n") != NULL) ||
        (options.survive != NULL && strpbrk(options.survive, "\r\n") != NULL))
        return error_set(err, ST_INVALID, "--home and --survive take one line");
    if (options.erasure != NULL) snprintf(text, sizeof text, "erasure %s", options.erasure);
    else
        snprintf(text, sizeof text, "replicas %" PRIu64,
                 options.replicas != 0 ? options.replicas : layout_slots(LAYOUT_DEFAULT));
    enum status st = layout_parse(text, &options.layout, err);
    return st == ST_OK && options.name != NULL ? name_check_bucket(options.name, err) : st;
}

int bucket_main(int argc, char **argv)
{
    static const struct {
        const char *name;
        int argc;
        enum status (*run)(struct remote *r, void *ctx);
    } verbs[] = {{"create", 3, create}, {"alter", 3, alter}, {"list", 2, list}, {"show", 3, list}, {"drop", 3, drop}};
    struct error err = {0};
    if (!cli_options(bucket_options, ARRAY_COUNT(bucket_options), &argc, argv, 2)) return EXIT_USAGE;
    options.name = argc == 3 ? argv[2] : NULL;
    for (size_t i = 0; i < ARRAY_COUNT(verbs); i++) {
        if (argc != verbs[i].argc || strcmp(argv[1], verbs[i].name) != 0) continue;
        if (check_options(argv[1], &err) == ST_OK) return remote_command(options.address, verbs[i].run, NULL);
        cli_error("%s", err.text);
        return EXIT_USAGE;
    }
    cli_error("say what to do: cairn bucket create NAME, alter NAME, list, show NAME or drop NAME");
    return EXIT_USAGE;
}
