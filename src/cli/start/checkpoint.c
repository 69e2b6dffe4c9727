/* checkpoint.c - cairn checkpoint, cairn restore: copies of a node's stores, and a new cluster made of one.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/cli.h"
#include "cli/result.h"
#include "cli/start/key_file.h"
#include "env/real.h"
#include "node/recover/checkpoint.h"

#define MAKE_NS (NS_PER_S * 24 * 3600) /* it first verifies all files */

static struct {
    const char *address, *from, *data, *key_file;
    bool without_large_files;
} options;
static const struct cli_option checkpoint_options[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of the node to back up [" DEFAULT_ADDRESS "]", 0,
     0},
    CLI_JSON_OPTION,
};
static const struct cli_option restore_options[] = {
    {"from", CLI_TEXT, &options.from, "DIR", "a checkpoint: DATA/checkpoints/NAME, or a copy of it", 0, 0},
    {"data", CLI_TEXT, &options.data, "DIR", "data directory of the new node, which must be empty or missing", 0, 0},
    {"encryption-key-file", CLI_TEXT, &options.key_file, "FILE", "the key of an encrypted checkpoint", 0, 0},
    {"without-large-files", CLI_FLAG, &options.without_large_files, NULL,
     "accepts that files above 64 KiB, whose content no checkpoint has, are unreadable", 0, 0},
    CLI_JSON_OPTION,
};
void checkpoint_help(void)
{
    cli_options_help(checkpoint_options, ARRAY_COUNT(checkpoint_options));
    cli_help_text("\nExample: cairn checkpoint\n         cairn checkpoint list\n");
}
void restore_help(void)
{
    cli_options_help(restore_options, ARRAY_COUNT(restore_options));
    cli_help_text("\nExample: cairn restore --from cairn-data/checkpoints/1700000000000 --data restored\n"
                  "         cairn serve --data restored --listen 127.0.0.1:7000\n");
}

static int ask(const char *method)
{
    struct buf body = {0};
    struct error err = {0};
    size_t i;
    json_t *name;
    int status = cli_http(options.address, method, "/api/checkpoints", (struct bytes){0}, MAKE_NS, &body, &err);
    json_t *answer = json_loadb((const char *)body.p, body.n, 0, NULL);
    const char *dir = json_string_value(json_object_get(answer, "checkpoint"));
    json_t *list = json_object_get(answer, "checkpoints");
    uint64_t half = (uint64_t)json_integer_value(json_object_get(answer, "half"));
    if (status != 200 || (dir == NULL && list == NULL)) cli_refusal(options.address, status, buf_view(&body), &err);
    else if (dir != NULL) cli_say("%s\n", dir);
    json_array_foreach(list, i, name) cli_say("%s\n", json_string_value(name));
    if (half != 0) cli_say("%" PRIu64 " unfinished: remove what ends in .new\n", half);
    if (status == 200) cli_result_merge(json_incref(answer));
    json_decref(answer);
    buf_deinit(&body);
    return status == 200 ? EXIT_OK : EXIT_FAILED;
}

int checkpoint_main(int argc, char **argv)
{
    options.address = DEFAULT_ADDRESS;
    if (!cli_options(checkpoint_options, ARRAY_COUNT(checkpoint_options), &argc, argv, 1)) return EXIT_USAGE;
    if (argc == 1) return ask("POST");
    if (strcmp(argv[1], "list") == 0) return ask("GET");
    cli_error("usage: cairn checkpoint, or cairn checkpoint list");
    return EXIT_USAGE;
}

#define FOR_BACKUPS "To restore a backup, use 'cairn backup restore'"

int restore_main(int argc, char **argv)
{
    struct error err = {0};
    struct restore_report report;
    struct key_file key_file;
    char keys[32], rows[32];
    if (!cli_options(restore_options, ARRAY_COUNT(restore_options), &argc, argv, 0)) return EXIT_USAGE;
    if (options.from == NULL || options.data == NULL) {
        cli_error("specify what to restore, and where: cairn restore --from CHECKPOINT --data DIR. " FOR_BACKUPS);
        return EXIT_USAGE;
    }
    umask(077); /* as a node's own files are */
    struct env *env = env_real_new();
    enum status st = key_file_read(options.key_file, &key_file, &err);
    if (st == ST_OK) st = encryption_open_checkpoint(env, options.from, &key_file, &err);
    cipher_erase(&key_file, sizeof key_file);
    enum large_files large_files = options.without_large_files ? LOSE_LARGE_FILES : REFUSE_LARGE_FILES;
    if (st == ST_OK) st = checkpoint_restore(env, options.from, options.data, large_files, &report, &err);
    env_real_free(env);
    if (st != ST_OK) {
        cli_error("not restored: %s. " FOR_BACKUPS, err.text);
        return EXIT_FAILED;
    }
    if (report.large_files != 0) cli_error("large files that have lost their content: %" PRIu64, report.large_files);
    cli_say("restored %s keys in %" PRIu64
            " partitions, %s rows, all read and checked: a new cluster, of one node. Start it with cairn "
            "serve --data %s\n",
            cli_thousands(report.keys, keys), report.partitions, cli_thousands(report.rows, rows), options.data);
    CLI_RESULT(FIELD("data", options.data), FIELD("keys", report.keys), FIELD("partitions", report.partitions),
               FIELD("rows", report.rows), FIELD("lost_large_files", report.large_files));
    return EXIT_OK;
}
