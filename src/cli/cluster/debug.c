/* debug.c - cairn debug bundle: one archive with what a bug report needs from all nodes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An administrator's pages show keys and the names of tenants. So of their texts only those of known fields are kept, and a field
 * that a later release adds is hidden until it is listed here. The node itself keeps values out of its events. */
#include "cli/cluster/debug.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>
#include <zlib.h>

#include "base/release.h"
#include "cli/cluster/status.h"
#include "cli/result.h"

#define ASK_NS (10 * NS_PER_S)
#define FOLDER "cairn-debug/"
enum { TAR_BLOCK_BYTES = 512 };

static struct {
    const char *address, *output;
} options = {.address = DEFAULT_ADDRESS};

static const struct cli_option option_table[] = {
    {"output", CLI_TEXT, &options.output, "FILE", "the archive, which must not exist [cairn-debug-TIME.tar.gz]"},
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "any node of the cluster [" DEFAULT_ADDRESS "]"},
    CLI_JSON_OPTION,
};

void debug_help(void) { cli_options_help(option_table, ARRAY_COUNT(option_table)); }

/* ---- the archive ---- */

struct bundle {
    gzFile file; /* it remembers an error until it is closed */
    struct buf summary;
};

/* The header of POSIX's ustar format. Its numbers are octal. */
struct tar_header {
    char name[100], mode[8], owner[8], group[8], size[12], time[12], checksum[8], type, link[100], magic[8];
    char rest[247];
};
_Static_assert(sizeof(struct tar_header) == TAR_BLOCK_BYTES, "a header is one block");

static void put_zeros(struct bundle *bundle, size_t count)
{
    while (count-- != 0) gzputc(bundle->file, 0);
}

/* Node 0 is the cluster. */
static void add_file(struct bundle *bundle, uint64_t node, const char *name, struct bytes content)
{
    struct tar_header header = {.mode = "0000600", .owner = "0000000", .group = "0000000", .type = '0'};
    unsigned sum = 0;
    if (node == 0) snprintf(header.name, sizeof header.name, FOLDER "%s", name);
    else snprintf(header.name, sizeof header.name, FOLDER "node-%" PRIu64 "/%s", node, name);
    snprintf(header.size, sizeof header.size, "%011zo", content.n);
    snprintf(header.time, sizeof header.time, "%011" PRIo64, (uint64_t)time(NULL));
    memcpy(header.magic, (char[]){'u', 's', 't', 'a', 'r', 0, '0', '0'}, sizeof header.magic);
    memset(header.checksum, ' ', sizeof header.checksum);
    for (size_t i = 0; i < sizeof header; i++) sum += ((const uint8_t *)&header)[i];
    snprintf(header.checksum, sizeof header.checksum, "%06o", sum);
    gzfwrite(&header, 1, sizeof header, bundle->file);
    gzfwrite(content.p, 1, content.n, bundle->file);
    put_zeros(bundle, -content.n % TAR_BLOCK_BYTES);
}

static void add_json(struct bundle *bundle, uint64_t node, const char *name, const json_t *page)
{
    char *dumped = json_dumps(page, JSON_INDENT(1));
    if (dumped != NULL) add_file(bundle, node, name, bytes_str(dumped));
    free(dumped);
}

/* ---- the pages ---- */

static bool is_public(const char *field)
{
    static const char *const fields[] = {"address", "cluster", "damaged",     "home",    "name",         "pressure",
                                         "reason",  "region",  "replicas",    "role",    "partitioning", "state",
                                         "step",    "stopped", "replication", "survive", "table",        "version",
                                         "waits",   "why",     "warnings",    "full",    "zone"};
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++)
        if (strcmp(field, fields[i]) == 0) return true;
    return false;
}

/* Jansson's parser limits the depth. */
static void hide_texts(json_t *value, const char *field)
{
    const char *key;
    json_t *member;
    size_t i;
    if (json_is_string(value) && !is_public(field)) json_string_set(value, "(hidden)");
    json_array_foreach(value, i, member) hide_texts(member, field);
    json_object_foreach(value, key, member) hide_texts(member, key);
}

static void add_status(struct bundle *bundle, uint64_t node, const char *name, json_t *page)
{
    hide_texts(page, "");
    add_json(bundle, node, name, page);
}

/* Only a setting that names a place could have a login in it. */
static void add_settings(struct bundle *bundle, uint64_t node, const char *name, json_t *page)
{
    const char *key;
    json_t *value;
    json_object_foreach(page, key, value)
    {
        if (strpbrk(text(page, key), "@?") != NULL) json_string_set(value, "(hidden)");
    }
    add_json(bundle, node, name, page);
}

static void add_as_it_is(struct bundle *bundle, uint64_t node, const char *name, json_t *page)
{
    add_json(bundle, node, name, page);
}

static void add_process(struct bundle *bundle, uint64_t node, const char *name, json_t *page)
{
    add_file(bundle, node, "events.log", bytes_str(text(page, "events")));
    if (json_object_get(page, "crash") != NULL) add_file(bundle, node, "crash.txt", bytes_str(text(page, "crash")));
    json_object_del(page, "events");
    json_object_del(page, "crash");
    add_json(bundle, node, name, page);
}

static const struct {
    const char *path, *file;
    void (*add)(struct bundle *bundle, uint64_t node, const char *name, json_t *page); /* NULL: it is plain text */
} pages[] = {
    {"/api/debug", "process.json", add_process},
    {STATUS_PATH, "status.json", add_status},
    {"/moves.json", "moves.json", add_status},
    {"/api/settings", "settings.json", add_settings},
    {"/api/alerts/history", "alerts.json", add_as_it_is},
    {"/metrics", "metrics.txt", NULL},
};

/* Returns the number of pages that are missing. */
static size_t add_node(struct bundle *bundle, uint64_t node, const char *address)
{
    size_t added = 0;
    buf_printf(&bundle->summary, "node %" PRIu64 " at %s\n", node, address);
    for (size_t i = 0; i < ARRAY_COUNT(pages); i++) {
        struct buf body = {0};
        struct error err = {0};
        int status = cli_http(address, "GET", pages[i].path, (struct bytes){0}, ASK_NS, &body, &err);
        json_t *page = status == 200 && pages[i].add != NULL ? json_loadb((char *)body.p, body.n, JSON_ALLOW_NUL, NULL)
                                                             : NULL;
        if (page != NULL) pages[i].add(bundle, node, pages[i].file, page);
        else if (status == 200 && pages[i].add == NULL) add_file(bundle, node, pages[i].file, buf_view(&body));
        else if (status == 0) buf_printf(&bundle->summary, "  does not answer: %s\n", err.text);
        else buf_printf(&bundle->summary, "  %s is missing: HTTP status %d\n", pages[i].path, status);
        added += page != NULL || (status == 200 && pages[i].add == NULL);
        json_decref(page);
        buf_deinit(&body);
        if (status == 0) break;
    }
    return ARRAY_COUNT(pages) - added;
}

/* The node that was named is asked at that address, which works also before it has joined, or through a tunnel. */
static void add_nodes(struct bundle *bundle, const struct cluster *c)
{
    uint64_t first = num(c->seen, "node");
    size_t missing = add_node(bundle, first, options.address), i;
    json_t *node;
    json_array_foreach(json_object_get(c->seen, "nodes"), i, node)
    {
        if (num(node, "id") != first && strcmp(text(node, "state"), "removed") != 0)
            missing += add_node(bundle, num(node, "id"), text(node, "address"));
    }
    add_file(bundle, 0, "summary.txt", buf_view(&bundle->summary));
    CLI_RESULT(FIELD("missing_pages", missing));
    if (missing != 0)
        fprintf(
            cli_remarks(),
            "Some pages are missing. For a node that is down, add crash.new from its data directory, if it has one.\n%.*s",
            (int)bundle->summary.n, (const char *)bundle->summary.p);
}

static int write_bundle(const struct cluster *c, const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600), problem = Z_OK;
    struct bundle bundle = {fd >= 0 ? gzdopen(fd, "wb") : NULL};
    if (bundle.file == NULL) {
        cli_error("can't create '%s': %s", path, strerror(errno));
        return EXIT_FAILED;
    }
    buf_printf(&bundle.summary, "Collected by cairn %s from these nodes:\n", CAIRN_VERSION);
    add_nodes(&bundle, c);
    put_zeros(&bundle, (size_t)2 * TAR_BLOCK_BYTES);
    buf_deinit(&bundle.summary);
    gzerror(bundle.file, &problem);
    if (gzclose(bundle.file) != Z_OK || problem != Z_OK) {
        cli_error("can't write '%s': is the disk full?", path);
        unlink(path);
        return EXIT_FAILED;
    }
    cli_say("Wrote %s. It has addresses and the names of tables, topics and groups, but no secrets, keys or values.\n",
            path);
    CLI_RESULT(FIELD("file", path));
    return EXIT_OK;
}

int debug_main(int argc, char **argv)
{
    struct cluster c = {0};
    char name[64];
    struct tm utc;
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 1)) return EXIT_USAGE;
    if (argc != 2 || strcmp(argv[1], "bundle") != 0) {
        cli_error("write: cairn debug bundle [--output FILE] [--address HOST:PORT]");
        return EXIT_USAGE;
    }
    strftime(name, sizeof name, "cairn-debug-%Y%m%dT%H%M%SZ.tar.gz", gmtime_r(&(time_t){time(NULL)}, &utc));
    int code = load_cluster(options.address, &c);
    if (code == EXIT_OK) code = write_bundle(&c, options.output != NULL ? options.output : name);
    free_cluster(&c);
    return code;
}
