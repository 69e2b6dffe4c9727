/* cmd_command.c - COMMAND: what the server says of its commands.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/command_row.h"

static bool is_top(const struct command *command) { return strchr(command->name, '|') == NULL; }

static const struct {
    const char *name;
    const char *category; /* Redis's category beside "write", "fast" and such; NULL: none */
} groups[] = {
    [GROUP_STRING] = {"string", "@string"},
    [GROUP_BITMAP] = {"bitmap", "@bitmap"},
    [GROUP_GENERIC] = {"generic", "@keyspace"},
    [GROUP_HASH] = {"hash", "@hash"},
    [GROUP_SET] = {"set", "@set"},
    [GROUP_STREAM] = {"stream", "@stream"},
    [GROUP_LOCK] = {"lock", NULL},
    [GROUP_LIST] = {"list", "@list"},
    [GROUP_SORTED_SET] = {"sorted-set", "@sortedset"},
    [GROUP_HYPERLOGLOG] = {"hyperloglog", "@hyperloglog"},
    [GROUP_GEO] = {"geo", "@geo"},
    [GROUP_JSON] = {"json", "@json"},
    [GROUP_SCRIPTING] = {"scripting", "@scripting"},
    [GROUP_PUBSUB] = {"pubsub", "@pubsub"},
    [GROUP_TRANSACTIONS] = {"transactions", "@transaction"},
    [GROUP_CLUSTER] = {"cluster", NULL},
    [GROUP_SERVER] = {"server", NULL},
    [GROUP_CONNECTION] = {"connection", "@connection"},
};

/* Words into a set: first they are counted. */
struct words {
    const char *word[12];
    size_t n;
};

static void put_words(struct buf *out, int proto, const struct words *w)
{
    resp_put_set(out, proto, w->n);
    for (size_t i = 0; i < w->n; i++) resp_put_simple(out, w->word[i]);
}

/* ---- what commands do with their keys, in Redis's words ---- */

static const char *const key_flag_names[] = {
    "RO", "RW", "OW", "RM", "access", "update", "insert", "delete", "variable_flags"};

static void put_key_flags(struct buf *out, int proto, uint16_t flags)
{
    struct words words = {0};
    for (size_t i = 0; i < ARRAY_COUNT(key_flag_names); i++)
        if (flags & (1u << i)) words.word[words.n++] = key_flag_names[i];
    put_words(out, proto, &words);
}

/* Where keys are: `first` is an argument, or that from which on the word `after` is looked for; `last` counts from there, or
 * from the end if it is below 0. */
struct key_place {
    const char *after; /* NULL: none */
    int first, last, step, limit;
    bool counted; /* the argument at `first` says how many follow */
};

static void put_key_spec(struct buf *out, int proto, uint16_t flags, const char *notes, struct key_place at)
{
    resp_put_map(out, proto, notes != NULL ? 4 : 3);
    if (notes != NULL) {
        resp_put_bulk_str(out, "notes");
        resp_put_bulk_str(out, notes);
    }
    resp_put_bulk_str(out, "flags");
    put_key_flags(out, proto, flags);
    resp_put_bulk_str(out, "begin_search");
    resp_put_map(out, proto, 2);
    resp_put_bulk_str(out, "type");
    resp_put_bulk_str(out, at.after != NULL ? "keyword" : "index");
    resp_put_bulk_str(out, "spec");
    resp_put_map(out, proto, at.after != NULL ? 2 : 1);
    if (at.after != NULL) {
        resp_put_bulk_str(out, "keyword");
        resp_put_bulk_str(out, at.after);
    }
    resp_put_bulk_str(out, at.after != NULL ? "startfrom" : "index");
    resp_put_int(out, at.first);
    resp_put_bulk_str(out, "find_keys");
    resp_put_map(out, proto, 2);
    resp_put_bulk_str(out, "type");
    resp_put_bulk_str(out, at.counted ? "keynum" : "range");
    resp_put_bulk_str(out, "spec");
    resp_put_map(out, proto, 3);
    if (at.counted) {
        resp_put_bulk_str(out, "keynumidx");
        resp_put_int(out, 0);
        resp_put_bulk_str(out, "firstkey");
        resp_put_int(out, 1);
        resp_put_bulk_str(out, "keystep");
        resp_put_int(out, MAX(at.step, 1));
        return;
    }
    resp_put_bulk_str(out, "lastkey");
    resp_put_int(out, at.last);
    resp_put_bulk_str(out, "keystep");
    resp_put_int(out, at.step);
    resp_put_bulk_str(out, "limit");
    resp_put_int(out, at.limit);
}

static void put_key_specs(struct buf *out, int proto, const struct command *cmd)
{
    struct command_key_use use = cmd->key_use;
    int first = cmd->key_first, last = cmd->key_last, step = cmd->key_step;
    if (cmd->flags & COMMAND_STREAM_KEYS) {
        int from = cmd->flags & COMMAND_WRITE ? 4 : 1; /* behind GROUP, group and consumer */
        resp_put_set(out, proto, 1);
        put_key_spec(out, proto, use.first, use.notes, (struct key_place){"STREAMS", from, -1, 1, 2});
    } else if (cmd->flags & COMMAND_KEY_COUNT) {
        resp_put_set(out, proto, 1);
        put_key_spec(out, proto, use.first, use.notes, (struct key_place){.first = 1, .step = step, .counted = true});
    } else if (cmd->flags & COMMAND_KEY_COUNT_SECOND) {
        resp_put_set(out, proto, first != 0 ? 2 : 1);
        if (first != 0) put_key_spec(out, proto, OW | UPDATE, NULL, (struct key_place){NULL, first, 0, 1, 0});
        put_key_spec(out, proto, first != 0 ? RO | ACCESS : use.first, use.notes,
                     (struct key_place){.first = 2, .counted = true});
    } else if (first <= 0) {
        resp_put_set(out, proto, 0);
    } else if (use.others == 0) {
        resp_put_set(out, proto, 1);
        put_key_spec(out, proto, use.first, use.notes,
                     (struct key_place){NULL, first, last < 0 ? last : last - first, step, 0});
    } else {
        resp_put_set(out, proto, 2);
        put_key_spec(out, proto, use.first, use.notes, (struct key_place){NULL, first, 0, step, 0});
        put_key_spec(out, proto, use.others, NULL,
                     (struct key_place){NULL, first + 1, last < 0 ? last : last - first - 1, step, 0});
    }
}

static void put_info(struct buf *out, int proto, const struct command *cmd)
{
    struct words flags = {0}, categories = {0};
    const char *category = groups[cmd->group].category;
    if (cmd->flags & COMMAND_WRITE) flags.word[flags.n++] = "write";
    if (cmd->flags & COMMAND_READONLY) flags.word[flags.n++] = "readonly";
    if (cmd->flags & COMMAND_GROWS) flags.word[flags.n++] = "denyoom";
    if (cmd->flags & COMMAND_ADMIN) flags.word[flags.n++] = "admin";
    if (cmd->flags & COMMAND_FAST) flags.word[flags.n++] = "fast";
    if (cmd->flags & COMMAND_NO_MULTI) flags.word[flags.n++] = "no_multi";
    if (cmd->flags & COMMAND_BLOCKING) flags.word[flags.n++] = "blocking";
    if (cmd->flags & (COMMAND_STREAM_KEYS | COMMAND_KEY_COUNT | COMMAND_KEY_COUNT_SECOND | COMMAND_OPTION_KEYS))
        flags.word[flags.n++] = "movablekeys";
    if (cmd->flags & COMMAND_WRITE) categories.word[categories.n++] = "@write";
    if (cmd->flags & COMMAND_READONLY) categories.word[categories.n++] = "@read";
    if (cmd->flags & COMMAND_ADMIN) categories.word[categories.n++] = "@admin";
    categories.word[categories.n++] = cmd->flags & COMMAND_FAST ? "@fast" : "@slow";
    if (category != NULL) categories.word[categories.n++] = category;
    if (cmd->flags & COMMAND_BLOCKING) categories.word[categories.n++] = "@blocking";

    resp_put_array(out, 10);
    resp_put_bulk_str(out, cmd->name);
    resp_put_int(out, cmd->arity);
    put_words(out, proto, &flags);
    resp_put_int(out, cmd->key_first);
    resp_put_int(out, cmd->key_last);
    resp_put_int(out, cmd->key_step);
    put_words(out, proto, &categories);
    resp_put_set(out, proto, 0); /* tips */
    put_key_specs(out, proto, cmd);
    size_t n = strlen(cmd->name), subs = 0, at = 0;
    const struct command *sub;
    while (command_each(&at, &sub))
        if (is_top(cmd) && strncmp(sub->name, cmd->name, n) == 0 && sub->name[n] == '|') subs++;
    resp_put_set(out, proto, subs);
    for (at = 0; subs != 0 && command_each(&at, &sub);)
        if (strncmp(sub->name, cmd->name, n) == 0 && sub->name[n] == '|') put_info(out, proto, sub);
}

static size_t count_top(void)
{
    size_t at = 0, n = 0;
    const struct command *cmd;
    while (command_each(&at, &cmd)) n += is_top(cmd);
    return n;
}

static void put_all(struct resp_conn *c)
{
    struct buf *out = resp_conn_out(c);
    size_t at = 0;
    const struct command *cmd;
    resp_put_array(out, count_top());
    while (command_each(&at, &cmd))
        if (is_top(cmd)) put_info(out, c->proto, cmd);
}

void cmd_command_count(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    resp_put_int(resp_conn_out(c), (int64_t)count_top());
}

void cmd_command_info(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (argc == 2) {
        put_all(c);
        return;
    }
    struct buf *out = resp_conn_out(c);
    resp_put_array(out, argc - 2);
    for (size_t i = 2; i < argc; i++) {
        const struct command *cmd = command_find(argv[i]);
        if (cmd != NULL) put_info(out, c->proto, cmd);
        else resp_put_nil(out, c->proto);
    }
}

static void put_doc(struct buf *out, int proto, const struct command *cmd)
{
    resp_put_bulk_str(out, cmd->name);
    resp_put_map(out, proto, 1);
    resp_put_bulk_str(out, "group");
    resp_put_bulk_str(out, groups[cmd->group].name);
}

void cmd_command_docs(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf *out = resp_conn_out(c);
    struct buf docs = {0};
    size_t at = 0, n = 0;
    const struct command *cmd;
    while (argc == 2 && command_each(&at, &cmd)) {
        if (!is_top(cmd)) continue;
        put_doc(&docs, c->proto, cmd);
        n++;
    }
    for (size_t i = 2; i < argc; i++) {
        if ((cmd = command_find(argv[i])) == NULL) continue;
        put_doc(&docs, c->proto, cmd);
        n++;
    }
    resp_put_map(out, c->proto, n);
    buf_put_bytes(out, buf_view(&docs));
    buf_deinit(&docs);
}

static bool in_category(const struct command *cmd, struct bytes category)
{
    if (bytes_equal_nocase(category, "write")) return cmd->flags & COMMAND_WRITE;
    if (bytes_equal_nocase(category, "read")) return cmd->flags & COMMAND_READONLY;
    if (bytes_equal_nocase(category, "admin")) return cmd->flags & COMMAND_ADMIN;
    if (bytes_equal_nocase(category, "fast")) return cmd->flags & COMMAND_FAST;
    if (bytes_equal_nocase(category, "slow")) return !(cmd->flags & COMMAND_FAST);
    const char *own = groups[cmd->group].category;
    return own != NULL && bytes_equal_nocase(category, own + 1);
}

void cmd_command_list(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    enum { BY_NOTHING, BY_MODULE, BY_ACLCAT, BY_PATTERN, BY_ERROR } by = BY_NOTHING;
    if (argc != 2) {
        by = BY_ERROR;
        if (argc == 5 && bytes_equal_nocase(argv[2], "filterby")) {
            if (bytes_equal_nocase(argv[3], "module")) by = BY_MODULE;
            if (bytes_equal_nocase(argv[3], "aclcat")) by = BY_ACLCAT;
            if (bytes_equal_nocase(argv[3], "pattern")) by = BY_PATTERN;
        }
    }
    struct buf *out = resp_conn_out(c);
    if (by == BY_ERROR) {
        resp_put_errorf(out, "ERR syntax error");
        return;
    }
    struct buf names = {0};
    size_t at = 0, n = 0;
    const struct command *cmd;
    while (command_each(&at, &cmd)) {
        if (by == BY_MODULE) continue;
        if (by == BY_ACLCAT && !in_category(cmd, argv[4])) continue;
        if (by == BY_PATTERN && !resp_glob(argv[4], bytes_str(cmd->name))) continue;
        resp_put_bulk_str(&names, cmd->name);
        n++;
    }
    resp_put_array(out, n);
    buf_put_bytes(out, buf_view(&names));
    buf_deinit(&names);
}

/* What SET and BITFIELD do with their key depends on their options. */
static uint16_t key_flags_of(const struct command *cmd, const struct bytes *argv, size_t argc, size_t key)
{
    struct command_key_use use = cmd->key_use;
    uint16_t flags = key > 0 && use.others != 0 ? use.others : use.first;
    if (!(flags & VARIABLE)) return flags;
    if (strcmp(cmd->name, "set") == 0) {
        for (size_t i = 3; i < argc; i++)
            if (bytes_equal_nocase(argv[i], "get")) return RW | ACCESS | UPDATE;
        return OW | UPDATE;
    }
    for (size_t i = 2; i < argc; i++) /* BITFIELD: each GET has two arguments */
        if (!bytes_equal_nocase(argv[i], "get")) return RW | ACCESS | UPDATE;
        else i += 2;
    return RO | ACCESS;
}

static void put_key(struct buf *out, int proto, bool with_flags, struct bytes key, uint16_t flags)
{
    if (with_flags) resp_put_array(out, 2);
    resp_put_bulk(out, key);
    if (with_flags) put_key_flags(out, proto, flags);
}

/* The key that SORT stores to: the last STORE counts. */
static const struct bytes *sort_store_key(const struct command *cmd, const struct bytes *argv, size_t argc)
{
    const struct bytes *found = NULL;
    if (strcmp(cmd->name, "sort") != 0) return NULL;
    for (size_t i = 2; i < argc; i++) {
        if (bytes_equal_nocase(argv[i], "limit")) i += 2;
        else if (bytes_equal_nocase(argv[i], "get") || bytes_equal_nocase(argv[i], "by")) i++;
        else if (bytes_equal_nocase(argv[i], "store") && i + 1 < argc) found = &argv[++i];
    }
    return found;
}

static void get_keys(struct resp_conn *c, const struct bytes *argv, size_t argc, bool with_flags)
{
    struct buf *out = resp_conn_out(c);
    struct buf ignored = {0};
    size_t first, last, step;
    const struct command *cmd = command_find(argv[0]);
    if (cmd == NULL) {
        resp_put_errorf(out, "ERR Invalid command specified");
        return;
    }
    cmd = resp_command_lookup(argv, argc, &ignored);
    buf_deinit(&ignored);
    if (cmd == NULL) {
        resp_put_errorf(out, "ERR Invalid number of arguments specified for command");
    } else if (cmd->flags & COMMAND_RUNS_SCRIPT && bytes_equal(argv[2], BYTES_LIT("0"))) {
        resp_put_array(out, 0);
    } else if (!resp_command_keys(cmd, argv, argc, &first, &last, &step)) {
        resp_put_errorf(out, "ERR The command has no key arguments");
    } else {
        const struct bytes *store = sort_store_key(cmd, argv, argc);
        uint64_t sources = 0; /* of ZUNIONSTORE and its kin, whose key specification has the destination only */
        if (cmd->flags & COMMAND_KEY_COUNT_SECOND && cmd->key_first != 0 && bytes_to_u64(argv[2], &sources))
            sources = MIN(sources, argc - 3);
        resp_put_array(out, (last - first) / step + 1 + (store != NULL) + sources);
        for (size_t i = first; i <= last; i += step)
            put_key(out, c->proto, with_flags, argv[i], key_flags_of(cmd, argv, argc, (i - first) / step));
        for (size_t i = 0; i < sources; i++) put_key(out, c->proto, with_flags, argv[3 + i], RO | ACCESS);
        if (store != NULL) put_key(out, c->proto, with_flags, *store, OW | UPDATE);
    }
}

void cmd_command_getkeys(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    get_keys(c, argv + 2, argc - 2, false);
}

void cmd_command_getkeysandflags(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    get_keys(c, argv + 2, argc - 2, true);
}

/* COMMAND is a container that also runs alone. */
void cmd_command(struct resp_conn *c, const struct bytes *argv, size_t argc) { put_all(c); }
