/* fs.c - cairn fs: lists, copies, prints, removes, moves and measures files.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <limits.h>
#include <time.h>

#include "base/mem.h"
#include "cli/files/remote.h"
#include "cli/result.h"
#include "wire/http/http_text.h"

static struct {
    const char *address;
    struct copy_options copy;
} options = {.address = DEFAULT_ADDRESS, .copy.parallel = 8};

static const struct cli_option fs_options[] = {
    {"recursive", CLI_FLAG, &options.copy.recursive, NULL, "ls, cp, rm: include everything under a directory; also -r",
     0, 0},
    {"parallel", CLI_NUMBER, &options.copy.parallel, "N", "cp: files copied at a time [8]", 1, 256},
    {"quiet", CLI_FLAG, &options.copy.quiet, NULL, "cp: print neither progress nor a summary", 0, 0},
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "of any node [" DEFAULT_ADDRESS "]", 0, 0},
    CLI_JSON_OPTION,
};

void fs_help(void)
{
    cli_options_help(fs_options, ARRAY_COUNT(fs_options));
    cli_help_text("\nExample: cairn fs cp -r ./photos cairn:/backup/photos\n         cairn fs ls /backup/photos\n");
}

struct arguments {
    char **paths;
    size_t count;
    enum status (*each)(struct remote *r, const char *path);
};

static void print_entry(const json_t *entry, const char *path, bool is_directory)
{
    if (cli_json) {
        CLI_RESULT_ITEM("paths", FIELD("path", path), FIELD("directory", is_directory),
                        FIELD("bytes", remote_number(entry, "length")),
                        FIELD("modified_ms", remote_number(entry, "modificationTime")));
        return;
    }
    time_t seconds = (time_t)(remote_number(entry, "modificationTime") / 1000);
    struct tm tm;
    char when[32] = "-", size[32] = "-";
    if (seconds != 0 && gmtime_r(&seconds, &tm) != NULL) strftime(when, sizeof when, "%Y-%m-%d %H:%M:%S", &tm);
    if (!is_directory) snprintf(size, sizeof size, "%" PRIu64, remote_number(entry, "length"));
    printf("%-19s %13s  ", when, size);
    remote_print(stdout, path);
    printf("%s\n", is_directory ? "/" : "");
}

static enum status list(struct remote *r, const char *path)
{
    json_t *entries;
    bool complete;
    enum status st = remote_list(r, path, &entries, &complete);
    if (st == ST_OK && !complete) {
        remote_print(stderr, path);
        fprintf(stderr, " also has keys that are not valid paths; list them with an S3 client\n");
    }
    for (size_t i = 0; st == ST_OK && i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i);
        bool is_directory = strcmp(remote_text(entry, "type"), "DIRECTORY") == 0;
        char *child = remote_join(path, remote_text(entry, "pathSuffix"));
        print_entry(entry, child, is_directory);
        if (is_directory && options.copy.recursive) st = list(r, child);
        mem_free(child);
    }
    json_decref(entries);
    return st;
}

static enum status print_file(struct remote *r, const char *path)
{
    uint64_t bytes = 0;
    return remote_download(r, path, stdout, &bytes);
}

static enum status remove_path(struct remote *r, const char *path)
{
    const char *bucket = path + strspn(path, "/"), *rest = bucket + strcspn(bucket, "/");
    json_t *removed;
    if (rest[strspn(rest, "/")] == 0)
        return error_set(&r->err, ST_INVALID, "%s is not a path within a bucket: 'cairn bucket drop' removes a bucket",
                         path);
    enum status st = remote_hdfs_json(r, "DELETE", path, options.copy.recursive ? "DELETE&recursive=true" : "DELETE",
                                      "boolean", &removed);
    if (st == ST_OK && !json_is_true(removed)) st = error_set(&r->err, ST_NOT_FOUND, "%s does not exist", path);
    if (st == ST_OK) CLI_RESULT_ITEM("paths", FIELD("path", path));
    json_decref(removed);
    return st;
}

static enum status measure(struct remote *r, const char *path)
{
    json_t *summary;
    char size[32], space[32], files[32];
    enum status st = remote_hdfs_json(r, "GET", path, "GETCONTENTSUMMARY", "ContentSummary", &summary);
    if (st != ST_OK) return st;
    CLI_RESULT_ITEM("paths", FIELD("path", path), FIELD("files", remote_number(summary, "fileCount")),
                    FIELD("bytes", remote_number(summary, "length")),
                    FIELD("stored_bytes", remote_number(summary, "spaceConsumed")));
    cli_say("%10s  %10s with redundancy  %9s %-5s  ", cli_bytes(remote_number(summary, "length"), size),
            cli_bytes(remote_number(summary, "spaceConsumed"), space),
            cli_thousands(remote_number(summary, "fileCount"), files),
            remote_number(summary, "fileCount") == 1 ? "file" : "files");
    if (!cli_json) remote_print(stdout, path);
    cli_say("\n");
    json_decref(summary);
    return ST_OK;
}

static enum status for_each_path(struct remote *r, void *ctx)
{
    const struct arguments *a = ctx;
    CLI_RESULT(FIELD("paths", json_array()));
    enum status st = a->count == 0 ? a->each(r, "/") : ST_OK;
    for (size_t i = 0; st == ST_OK && i < a->count; i++) st = a->each(r, remote_path(a->paths[i]));
    return st;
}

static enum status copy(struct remote *r, void *ctx)
{
    const struct arguments *a = ctx;
    return remote_copy(r, a->paths, a->count - 1, a->paths[a->count - 1], options.copy);
}

static enum status move(struct remote *r, void *ctx)
{
    const struct arguments *a = ctx;
    const char *from = remote_path(a->paths[0]), *to = remote_path(a->paths[1]);
    struct http_link_request request = {.method = "PUT"};
    struct buf op = {0};
    size_t end = strlen(from), start;
    bool into;
    enum status st = remote_is_directory(r, to, &into);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    while (end > 0 && from[end - 1] == '/') end--;
    for (start = end; start > 0 && from[start - 1] != '/';) start--;
    char *name = mem_strdup(from + start);
    buf_printf(&op, "RENAME&renameoptions=NONE&destination=/");
    http_escape(to, true, &op);
    buf_put_u8(&op, '/');
    if (into) http_escape(name, true, &op);
    buf_put_u8(&op, 0);
    st = remote_hdfs(r, &request, from, (const char *)op.p);
    char *target = into ? remote_join(to, name) : mem_strdup(to);
    if (st == ST_OK) CLI_RESULT(FIELD("from", from), FIELD("to", target));
    mem_free(target);
    mem_free(name);
    buf_deinit(&op);
    buf_deinit(&request.answer);
    return st;
}

int fs_main(int argc, char **argv)
{
    static char long_form[] = "--recursive";
    static const struct {
        const char *name, *usage;
        size_t least, most;
        enum status (*run)(struct remote *r, void *ctx);
        enum status (*each)(struct remote *r, const char *path);
    } verbs[] = {
        {"ls", "[PATH …]", 0, SIZE_MAX, for_each_path, list},
        {"cat", "PATH …", 1, SIZE_MAX, for_each_path, print_file},
        {"rm", "PATH …", 1, SIZE_MAX, for_each_path, remove_path},
        {"du", "[PATH …]", 0, SIZE_MAX, for_each_path, measure},
        {"cp", "SOURCE … TARGET", 2, SIZE_MAX, copy, NULL},
        {"mv", "PATH TARGET", 2, 2, move, NULL},
    };
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++)
        if (strcmp(argv[i], "-r") == 0 || strcmp(argv[i], "-R") == 0) argv[i] = long_form;
    if (!cli_options(fs_options, ARRAY_COUNT(fs_options), &argc, argv, INT_MAX)) return EXIT_USAGE;
    for (size_t i = 0; argc > 1 && i < ARRAY_COUNT(verbs); i++) {
        struct arguments a = {argv + 2, (size_t)argc - 2, verbs[i].each};
        if (strcmp(argv[1], verbs[i].name) != 0) continue;
        bool prints_files = verbs[i].each == print_file || (verbs[i].run == copy && strcmp(argv[argc - 1], "-") == 0);
        if (cli_json && prints_files) {
            cli_error("the files go to standard output as they are, so there is no room for --json");
            return EXIT_USAGE;
        }
        if (a.count >= verbs[i].least && a.count <= verbs[i].most)
            return remote_command(options.address, verbs[i].run, &a);
        cli_error("usage: cairn fs %s %s", verbs[i].name, verbs[i].usage);
        return EXIT_USAGE;
    }
    cli_error("say what to do: cairn fs ls, cp, cat, rm, mv or du");
    return EXIT_USAGE;
}
