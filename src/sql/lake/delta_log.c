/* delta_log.c - chooses a version of a Delta Lake table, and the checkpoint and commits that make it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The names in _delta_log begin with a version of 20 digits, so they are listed oldest first:
 *   V.json                                  a commit
 *   V.checkpoint.parquet                    a checkpoint
 *   V.checkpoint.PART.PARTS.parquet         one part of a checkpoint, which counts only if all parts are there
 *   V.checkpoint.UUID.json or .parquet      a checkpoint that may name sidecar files
 * _last_checkpoint only saves a listing, and is not read. */
#include <inttypes.h>
#include <stdlib.h>

#include "sql/lake/lake_internal.h"

enum { VERSION_DIGITS = 20, PART_DIGITS = 10, UUID_LENGTH = 36 };

struct log {
    struct lake_load *load;
    const char *directory;
    struct lake_entry *entries;
    size_t count;
};

static bool has_digits(const char *text, size_t count) { return strspn(text, "0123456789") == count; }

/* -1 for another file. */
static int64_t version_of(const char *name)
{
    return has_digits(name, VERSION_DIGITS) && strncmp(name, "00", 2) == 0 ? strtoll(name, NULL, 10) : -1;
}

static bool is_commit(const char *name) { return version_of(name) >= 0 && strcmp(name + VERSION_DIGITS, ".json") == 0; }

/* The number of parts if this is the last or only part of a checkpoint, or else 0. */
static uint64_t ends_checkpoint(const char *name)
{
    if (version_of(name) < 0 || strncmp(name + VERSION_DIGITS, ".checkpoint.", strlen(".checkpoint.")) != 0) return 0;
    const char *rest = name + VERSION_DIGITS + strlen(".checkpoint.");
    if (has_digits(rest, PART_DIGITS) && rest[PART_DIGITS] == '.') {
        const char *parts = rest + PART_DIGITS + 1;
        return strncmp(rest, parts, PART_DIGITS) == 0 && strcmp(parts + PART_DIGITS, ".parquet") == 0
                   ? strtoull(parts, NULL, 10)
                   : 0;
    }
    if (strspn(rest, "0123456789abcdefABCDEF-") != UUID_LENGTH) return strcmp(rest, "parquet") == 0;
    return strcmp(rest + UUID_LENGTH, ".json") == 0 || strcmp(rest + UUID_LENGTH, ".parquet") == 0;
}

static void add_name(const struct log *log, struct delta_segment *segment, const char *name)
{
    segment->names = arena_grow(log->load->context->arena, (void *)segment->names, segment->count, sizeof name);
    segment->names[segment->count++] = name;
}

/* Whether entry `last` ends a whole checkpoint. Parts of another attempt may lie between its parts. */
static bool take_checkpoint(const struct log *log, size_t last, struct delta_segment *out)
{
    const char *name = log->entries[last].name;
    uint64_t parts = ends_checkpoint(name);
    size_t same_from = VERSION_DIGITS + strlen(".checkpoint.") + PART_DIGITS;
    *out = (struct delta_segment){0};
    if (parts != 0) add_name(log, out, name);
    for (size_t i = last; parts > 1 && i-- > 0 && strncmp(log->entries[i].name, name, VERSION_DIGITS) == 0;) {
        const char *other = log->entries[i].name;
        if (strlen(other) == strlen(name) && strcmp(other + same_from, name + same_from) == 0)
            add_name(log, out, other);
    }
    out->checkpoint_count = out->count;
    return parts != 0 && out->count == parts;
}

bool delta_parse_action(struct sql_context *context, struct bytes line, struct bytes *out, bool *out_mended)
{
    const struct bytes zero = BYTES_LIT("\\u0000"), replacement = BYTES_LIT("\\ufffd");
    *out_mended = false;
    if (memmem(line.p, line.n, zero.p, zero.n) == NULL) return lake_parse_json(context, line, out);
    if (!arena_check(context->arena, line.n, context->error)) return false;
    uint8_t *text = arena_copy(context->arena, line.p, line.n);
    for (size_t at = 0; at + zero.n <= line.n; at += text[at] == '\\' ? 2 : 1) {
        if (!sql_work(context, 1)) return false;
        if (memcmp(text + at, zero.p, zero.n) != 0) continue;
        memcpy(text + at, replacement.p, replacement.n);
        *out_mended = true;
    }
    return lake_parse_json(context, bytes_of(text, line.n), out);
}

/* A commit that records its own time has it on its first line. -1 if it has none. */
static bool recorded_time(const struct log *log, const char *name, int64_t *out)
{
    struct sql_context *context = log->load->context;
    struct arena_mark mark = arena_mark(context->arena);
    const char *path = arena_printf(context->arena, "%s/%s", log->directory, name);
    struct bytes text, action;
    bool mended;
    if (!lake_read_file(log->load->store, context, path, &text)) return lake_blame(context, path);
    const uint8_t *end = memchr(text.p, '\n', text.n);
    if (!delta_parse_action(context, bytes_of(text.p, end != NULL ? (size_t)(end - text.p) : text.n), &action, &mended))
        return lake_blame(context, path);
    *out = jsonb_integer_or(jsonb_get(jsonb_get(action, "commitInfo"), "inCommitTimestamp"), -1);
    arena_release(context->arena, mark);
    return true;
}

/* The newest commits may record their times. That of each commit before them is the time of its file, or of an earlier
 * commit's file if that is later. */
static bool version_at(const struct log *log, int64_t time_ms, int64_t *out)
{
    size_t unrecorded = log->count;
    for (; unrecorded > 0; unrecorded--) {
        const char *name = log->entries[unrecorded - 1].name;
        int64_t recorded_ms = -1;
        if (!is_commit(name)) continue;
        if (!recorded_time(log, name, &recorded_ms)) return false;
        if (recorded_ms < 0) break;
        *out = version_of(name);
        if (recorded_ms <= time_ms) return true;
    }
    *out = -1;
    for (size_t i = 0; i < unrecorded; i++) {
        if (!is_commit(log->entries[i].name)) continue;
        if (log->entries[i].modified_ms > time_ms) break;
        *out = version_of(log->entries[i].name);
    }
    return *out >= 0 || sql_fail(log->load->context->error, "22023", "the log has no version as old as as_of");
}

static bool choose_version(const struct log *log)
{
    struct lake_scan *scan = log->load->scan;
    struct sql_error *err = log->load->context->error;
    struct delta_segment ignored;
    int64_t newest = -1;
    for (size_t i = log->count; newest < 0 && i-- > 0;)
        if (is_commit(log->entries[i].name) || take_checkpoint(log, i, &ignored))
            newest = version_of(log->entries[i].name);
    if (newest < 0)
        return sql_fail(err, "58P01", "%s is not a Delta Lake table: it has no commit in _delta_log", scan->path);
    if (scan->moment == MOMENT_CURRENT) scan->version = newest;
    if (scan->moment == MOMENT_TIME && !version_at(log, scan->time_ms, &scan->version)) return false;
    scan->moment = MOMENT_VERSION;
    return (scan->version >= 0 && scan->version <= newest) ||
           sql_fail(err, "22023", "there is no version %" PRId64 ": the newest is %" PRId64, scan->version, newest);
}

/* A writer that fails can leave an empty checkpoint. The commits before it then say the same, or are missed by name. */
static void drop_empty_checkpoints(struct log *log)
{
    size_t kept = 0;
    for (size_t i = 0; i < log->count; i++) {
        struct lake_entry entry = log->entries[i];
        if (entry.is_empty && version_of(entry.name) >= 0 && strstr(entry.name, ".checkpoint.") != NULL)
            log->load->empty_checkpoint = entry.name;
        else log->entries[kept++] = entry;
    }
    log->count = kept;
}

bool delta_find_segment(struct lake_load *load, const char *log_directory, struct delta_segment *out)
{
    struct log log = {load, log_directory};
    if (!load->store->list(load->store, load->context, log_directory, &log.entries, &log.count)) return false;
    drop_empty_checkpoints(&log);
    if (!choose_version(&log)) return false;
    int64_t version = load->scan->version, next = 0;
    size_t first = log.count;
    for (; first > 0; first--) {
        if (!sql_work(load->context, 256)) return false;
        if (version_of(log.entries[first - 1].name) <= version && take_checkpoint(&log, first - 1, out)) break;
    }
    if (first == 0) *out = (struct delta_segment){0};
    else next = version_of(log.entries[first - 1].name) + 1;
    for (size_t i = first; i < log.count && next <= version; i++) {
        if (!is_commit(log.entries[i].name) || version_of(log.entries[i].name) != next) continue;
        add_name(&log, out, log.entries[i].name);
        next++;
    }
    return next > version ||
           sql_fail(load->context->error, "58P01", "version %" PRId64 " can't be read: the log lacks commit %" PRId64,
                    version, next);
}
