/* inputs.c - patterns, key=value directories, and reading ranges of files.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/files/inputs.h"

#include <ctype.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "blob/files/permit.h"
#include "blob/files/tree.h"
#include "blob/rows.h"
#include "env/fiber_away.h"
#include "sql/catalog/roles/effective_role.h"
#include "sql/catalog/txn/branch_names.h"
#include "sql/catalog/txn/model_readers.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/catalog/txn/txn.h"

#define NULL_DIRECTORY "__HIVE_DEFAULT_PARTITION__"

enum { LISTED_MAX = 10 * INPUTS_MAX };

/* Nobody has submitted the node's own work, or a job of an earlier release. Other nodes work for a query that has been checked. */
static struct blob_requester requester_of(const struct sql_runtime *runtime)
{
    const struct sql_txn *txn = runtime_txn(runtime);
    struct principal principal = data_principal(runtime->data);
    if (txn == NULL || txn->session == NULL || (principal.role_id == 0 && role_is_node(txn)))
        return (struct blob_requester){0};
    return (struct blob_requester){REQUESTER_NAMED, principal,
                                   txn->identity.login.is_node ? 0 : txn->identity.login.role_id, txn->identity.origin};
}

void files_connect(struct sql_runtime *runtime, struct input_client *out)
{
    *out = (struct input_client){runtime};
    blob_client_fork(&out->files, runtime->engine->options.files, runtime->data);
    out->files.requester = requester_of(runtime);
}

void files_join(const struct input_client *client, struct blob_client *out)
{
    blob_client_join(out, client->files.service, client->runtime->data);
    out->requester = client->files.requester;
}

void files_disconnect(struct input_client *client)
{
    blob_client_close(&client->names);
    blob_client_close(&client->files);
    file_deinit(&client->bucket.root);
    arena_deinit(&client->arena);
}

bool files_ok(const struct blob_client *client, enum status st, struct sql_error *err)
{
    const char *sqlstate = "58030";
    switch (st) {
    case ST_OK: return true;
    case ST_NOT_FOUND: sqlstate = "58P01"; break;
    case ST_EXISTS: sqlstate = "58P02"; break;
    case ST_INVALID: sqlstate = "22023"; break;
    case ST_TOO_LARGE: sqlstate = "54000"; break;
    case ST_UNSUPPORTED: sqlstate = "0A000"; break;
    case ST_DISK_FULL: sqlstate = "53100"; break;
    case ST_QUOTA: sqlstate = "53400"; break;
    case ST_READ_ONLY: sqlstate = "25006"; break;
    case ST_CONFLICT:
    case ST_DEADLOCK: sqlstate = "40001"; break;
    case ST_TOO_OLD: sqlstate = "72000"; break;
    case ST_CANCELLED: sqlstate = "57014"; break;
    case ST_DENIED:
        if (client->fault == BLOB_DENIED_BY_POLICY)
            return sql_fail(err, "42501", "permission denied: %s", client->err.text);
        break;
    default: break;
    }
    return sql_fail(err, sqlstate, "%s", client->err.text);
}

/* Its session is opened late, so that it inherits the check of the grant. A name leads to content that never changes, and that is kept
 * for a while after the file is deleted. So the snapshot decides only what the names mean. */
static struct blob_client *names_of(struct input_client *client)
{
    if (client->names.session == NULL)
        client->names = (struct blob_client){client->files.service, model_session_open(client->runtime)};
    return &client->names;
}

static bool names_ok(struct input_client *client, enum status st, struct sql_error *err)
{
    if (st != ST_CONFLICT && st != ST_TOO_OLD) return files_ok(&client->names, st, err);
    *client->runtime->data_error = client->names.err;
    return runtime_ok(client->runtime, st, err); /* a new snapshot may help */
}

/* ---- outside buckets ---- */

/* Leaves *out NULL if none has this name. */
static bool find_outside(struct input_client *client, const char *name, const struct outside_bucket **out,
                         struct sql_error *err)
{
    if (!client->knows_outside &&
        !outside_buckets_read(client->runtime, &client->arena, &client->outside, &client->outside_count, err))
        return false;
    client->knows_outside = true;
    *out = NULL;
    for (size_t i = 0; i < client->outside_count; i++)
        if (strcmp(client->outside[i].name, name) == 0) *out = &client->outside[i];
    return true;
}

static bool is_cancelled(const void *ctx)
{
    const struct input_client *client = ctx;
    struct sql_error ignored;
    return !runtime_poll(client->runtime, &ignored);
}

static bool begin_request(struct input_client *client, const char *bucket, struct outside_request *out,
                          struct sql_error *err)
{
    *out = (struct outside_request){NULL, is_cancelled, client, &client->files.err};
    struct sql_txn *txn = runtime_txn(
        client->runtime); /* a worker's gather has listed the files, and so made this check */
    return (txn == NULL || model_check_present(txn, bucket, "the bucket is outside the cluster", err)) &&
           find_outside(client, bucket + strlen(OUTSIDE_SCHEME), &out->bucket, err) &&
           (out->bucket != NULL || sql_fail(err, "58P01", "%s is no longer registered", bucket)) &&
           project_check_host(client->runtime, out->bucket->endpoint, err);
}

/* A request that was cut short reports why the statement ended. */
static bool outside_ok(struct input_client *client, enum status st, struct sql_error *err)
{
    return runtime_poll(client->runtime, err) && files_ok(&client->files, st, err);
}

bool files_list(struct input_client *client, struct listing *listing, struct sql_error *err)
{
    struct outside_client *outside = client->runtime->engine->options.outside;
    struct outside_request request;
    if (!name_is_outside((struct file_name){listing->bucket}))
        return names_ok(client, file_list(names_of(client), listing), err);
    return begin_request(client, listing->bucket, &request, err) &&
           outside_ok(client, outside->list(outside, request, listing), err);
}

/* After files_list has failed: whether an outside bucket's key, or a bucket's policy, does not allow listing that prefix. */
static bool listing_is_denied(const struct input_client *client, const char *bucket, const struct sql_error *err)
{
    return client->files.err.status == ST_DENIED &&
           strcmp(err->sqlstate, name_is_outside((struct file_name){bucket}) ? "58030" : "42501") == 0;
}

struct look_up {
    const char *path;
    struct file *file;
    bool found;
};

static void note_file(void *ctx, const struct listed *entry)
{
    struct look_up *look_up = ctx;
    look_up->found = strcmp(entry->path, look_up->path) == 0;
    if (look_up->found) *look_up->file = entry->file;
}

/* A path is the first of those that begin with it. */
static bool look_up_outside(struct input_client *client, struct file_name name, struct file *out, bool *out_found,
                            struct sql_error *err)
{
    struct look_up look_up = {name.path, out};
    bool ok = files_list(client, &(struct listing){name.bucket, name.path, "", "", 1, note_file, &look_up}, err);
    *out_found = look_up.found;
    return ok;
}

/* ---- paths ---- */

bool files_resolve(struct input_client *client, struct arena *arena, const char *path, unsigned privileges,
                   struct file_name *out, struct sql_error *err)
{
    struct error cause;
    const struct outside_bucket *outside = NULL;
    bool may_be_outside = strncmp(path, OUTSIDE_SCHEME, strlen(OUTSIDE_SCHEME)) == 0;
    if (strncmp(path, "cairn:/", strlen("cairn:/")) == 0) path += strlen("cairn:");
    else if (may_be_outside) path += strlen(OUTSIDE_SCHEME) - 1;
    if (path[0] != '/' || strstr(path, "//") != NULL || strstr(path, "/../") != NULL || strstr(path, "/./") != NULL)
        return sql_fail(err, "22023", "\"%s\" is not a path of the cluster's files, such as /bucket/directory", path);
    char *bucket = arena_strdup(arena, path + 1), *rest = bucket + strcspn(bucket, "/");
    if (*rest == '/') *rest++ = 0;
    if (*rest != 0 && rest[strlen(rest) - 1] == '/') rest[strlen(rest) - 1] = 0;
    if (name_check_bucket(bucket, &cause) != ST_OK || (*rest != 0 && name_check_path(rest, &cause) != ST_OK))
        return sql_fail(err, "22023", "%s", cause.text);
    if (may_be_outside && !find_outside(client, bucket, &outside, err)) return false;
    *out = (struct file_name){outside != NULL ? arena_printf(arena, OUTSIDE_SCHEME "%s", bucket) : bucket, rest};
    if (!branch_resolve_text(client->runtime, BRANCH_BUCKET, privileges & MAY_INSERT ? BRANCH_WRITES : BRANCH_READS,
                             &out->bucket, err))
        return false;
    if (privileges == 0) return true;
    struct access_object object = {ON_FILES, outside != NULL ? bucket : out->bucket};
    enum status st = data_authorize(client->runtime->data, object, privileges, &cause);
    return st == ST_OK || sql_fail(err, st == ST_DENIED ? "42501" : "57P03", "permission denied: %s", cause.text);
}

bool files_permit_read(struct input_client *client, struct file_name name, struct sql_error *err)
{
    if (name_is_outside(name) || client->files.requester.kind != REQUESTER_NAMED) return true;
    enum status st = ST_OK;
    if (client->bucket_name == NULL || strcmp(client->bucket_name, name.bucket) != 0) {
        file_deinit(&client->bucket.root);
        st = bucket_get(&client->files, name.bucket, &client->bucket);
        client->bucket_name = st == ST_OK ? arena_strdup(&client->arena, name.bucket) : NULL;
    }
    return files_ok(&client->files, st == ST_OK ? file_permit_read(&client->files, &client->bucket, name) : st, err);
}

/* ---- finding files ---- */

struct search {
    struct arena *arena;
    const char *bucket, *pattern; /* no pattern: every file that is listed */
    size_t directory_length;      /* of the part of each path that the user has spelled out */
    size_t matches;
    struct inputs *found;
};

static void add_input(struct search *search, const char *path, const struct file *file)
{
    struct inputs *found = search->found;
    if (++search->matches > INPUTS_MAX || file->size == 0) return;
    found->items = arena_grow(search->arena, found->items, found->count, sizeof *found->items);
    found->items[found->count++] = (struct input){
        {search->bucket, arena_strdup(search->arena, path)}, arena_strdup(search->arena, file->etag), file->size};
}

/* A pattern that matches a directory matches all below it. Its first `**` stands for any number of directories. */
static bool matches(const char *pattern, const char *path)
{
    const char *any = strstr(pattern, "**/");
    char front[FILE_PATH_MAX + 1];
    if (any == NULL) return fnmatch(pattern, path, FNM_PATHNAME | FNM_LEADING_DIR) == 0;
    snprintf(front, sizeof front, "%.*s*", (int)(any - pattern), pattern);
    if (!matches(front, path)) return false;
    for (const char *slash = front; (slash = strchr(slash, '/')) != NULL; slash++) path = strchr(path, '/') + 1;
    while (fnmatch(any + 3, path, FNM_PATHNAME | FNM_LEADING_DIR) != 0) {
        path = strchr(path, '/');
        if (path == NULL) return false;
        path++;
    }
    return true;
}

/* As in Hadoop, names that begin with '_' or '.' are hidden, unless they are key=value directories. */
static bool is_hidden(const char *path)
{
    for (;; path += strcspn(path, "/") + 1) {
        size_t length = strcspn(path, "/");
        if (length == 0 || path[0] == '.' || (path[0] == '_' && memchr(path, '=', length) == NULL)) return true;
        if (path[length] == 0) return false;
    }
}

static const struct {
    const char *directory, *file_part, *kind;
} table_marks[] = {
    {"_delta_log/", "", "a Delta Lake"}, {"metadata/", ".metadata.json", "an Iceberg"}, {".hoodie/", "", "a Hudi"}};

static void note_table(void *ctx, const struct listed *entry)
{
    struct search *search = ctx;
    struct inputs *found = search->found;
    for (size_t i = 0; i < ARRAY_COUNT(table_marks); i++) {
        for (const char *mark = entry->path; (mark = strstr(mark, table_marks[i].directory)) != NULL; mark++) {
            if ((mark != entry->path && mark[-1] != '/') || strstr(mark, table_marks[i].file_part) == NULL) continue;
            struct bytes directory = bytes_of(entry->path, (size_t)(mark - entry->path));
            if (found->table_count != 0 &&
                bytes_equal(directory, bytes_str(found->tables[found->table_count - 1].directory)))
                return;
            found->tables = arena_grow(search->arena, found->tables, found->table_count, sizeof *found->tables);
            found->tables[found->table_count++] = (struct table_folder){arena_string(search->arena, directory),
                                                                        table_marks[i].kind};
            return;
        }
    }
}

static void consider(void *ctx, const struct listed *entry)
{
    struct search *search = ctx;
    note_table(search, entry);
    if (!is_hidden(entry->path + search->directory_length) &&
        (search->pattern == NULL || matches(search->pattern, entry->path)))
        add_input(search, entry->path, &entry->file);
}

bool inputs_find(struct input_client *client, struct arena *arena, struct file_name pattern, struct inputs *out,
                 struct sql_error *err)
{
    struct search search = {arena, pattern.bucket, .found = out};
    struct tree_entry entry = {0};
    size_t plain = strcspn(pattern.path, "*?[");
    const char *prefix = arena_printf(arena, "%s%s", pattern.path, pattern.path[0] != 0 ? "/" : "");
    *out = (struct inputs){0};
    bool is_file = false, may_be_pattern = true, ok = true; /* a name that exists is no pattern */
    enum status st = ST_OK;
    if (name_is_outside(pattern)) {
        /* A key that may list "folder/" need not be allowed "folder". */
        ok = look_up_outside(client, pattern, &entry.file, &is_file, err) ||
             listing_is_denied(client, pattern.bucket, err);
        may_be_pattern = !is_file;
    } else {
        st = tree_get(names_of(client), pattern, &entry);
        is_file = st == ST_OK && !entry.is_directory;
        may_be_pattern = st == ST_NOT_FOUND && client->names.fault == BLOB_NO_FILE;
        ok = st == ST_NOT_FOUND || names_ok(client, st, err);
    }
    if (is_file) add_input(&search, pattern.path, &entry.file);
    file_deinit(&entry.file);
    if (!ok) return false;
    if (may_be_pattern && pattern.path[plain] != 0) {
        search.pattern = pattern.path;
        prefix = arena_string(arena, bytes_of(pattern.path, plain));
        st = ST_OK;
    }
    search.directory_length = strrchr(prefix, '/') != NULL ? (size_t)(strrchr(prefix, '/') + 1 - prefix) : 0;
    struct listing listing = {pattern.bucket, prefix, "", "", LISTED_MAX, consider, &search};
    if (st == ST_OK && !is_file) {
        out->directory = arena_string(arena, bytes_of(prefix, search.directory_length));
        if (!files_list(client, &listing, err)) return false;
    }
    if (listing.truncated || search.matches > INPUTS_MAX)
        return sql_fail(err, "54000", NAME_FORMAT " names more than %d files", NAME_ARGS(pattern), INPUTS_MAX);
    return search.matches != 0 || sql_fail(err, "58P01", "no file matches " NAME_FORMAT, NAME_ARGS(pattern));
}

/* The inputs are sorted by path. */
static bool has_input_below(const struct inputs *inputs, const char *directory)
{
    size_t low = 0, high = inputs->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(inputs->items[middle].name.path, directory) < 0) low = middle + 1;
        else high = middle;
    }
    return low < inputs->count && strncmp(inputs->items[low].name.path, directory, strlen(directory)) == 0;
}

/* The path may name only a part of a table, such as a partition, so the directories above it are looked at too. */
bool inputs_check_no_table(struct input_client *client, struct arena *arena, struct inputs *inputs,
                           struct sql_error *err)
{
    enum { MANIFESTS_LISTED_MAX = 10000 };
    const char *directory = inputs->directory;
    if (directory == NULL || inputs->count == 0) return true;
    struct search search = {arena, inputs->items[0].name.bucket, .found = inputs};
    bool is_denied = false;
    for (size_t length = 0; length <= strlen(directory); length += strcspn(directory + length, "/") + 1) {
        for (size_t i = 0; i < ARRAY_COUNT(table_marks); i++) {
            const char *prefix = arena_printf(arena, "%.*s%s", (int)length, directory, table_marks[i].directory);
            size_t max = table_marks[i].file_part[0] != 0 ? MANIFESTS_LISTED_MAX : 1;
            struct listing listing = {search.bucket, prefix, "/", "", max, note_table, &search};
            if (files_list(client, &listing, err)) continue;
            if (!listing_is_denied(client, search.bucket, err)) return false;
            is_denied = true;
        }
    }
    for (size_t i = 0; i < inputs->table_count; i++) {
        const struct table_folder *table = &inputs->tables[i];
        struct file_name name = {search.bucket, table->directory};
        if (!has_input_below(inputs, table->directory)) continue;
        sql_error_set(err, "0A000", NAME_FORMAT " is %s table, whose Parquet files also hold deleted rows",
                      NAME_ARGS(name), table->kind);
        return sql_hint(err, "Use read_delta or read_iceberg. Export any other table as plain Parquet.");
    }
    if (is_denied)
        runtime_notice(
            client->runtime, "NOTICE", "00000",
            "%s/%s is read as plain Parquet: the key may not list the folders above it, which would show whether it belongs to a lake table",
            search.bucket, directory);
    return true;
}

/* ---- key=value directories ---- */

struct bytes percent_decode(struct arena *arena, struct bytes encoded)
{
    const char *text = (const char *)encoded.p;
    size_t length = encoded.n;
    char *out = arena_zalloc(arena, length + 1);
    size_t size = 0;
    for (size_t i = 0; i < length; i++) {
        bool escaped = text[i] == '%' && i + 2 < length && isxdigit((uint8_t)text[i + 1]) &&
                       isxdigit((uint8_t)text[i + 2]);
        out[size++] = (char)(escaped ? strtol((const char[]){text[i + 1], text[i + 2], 0}, NULL, 16) : text[i]);
        i += escaped ? 2 : 0;
    }
    return bytes_of(out, size);
}

bool input_next_directory(struct arena *arena, const char **path, const char **out_key, struct value *out_value)
{
    for (const char *end; (end = strchr(*path, '/')) != NULL;) {
        const char *name = *path, *equals = memchr(name, '=', (size_t)(end - name));
        *path = end + 1;
        if (equals == NULL || equals == name) continue;
        struct bytes value = percent_decode(arena, bytes_of(equals + 1, (size_t)(end - equals - 1)));
        *out_key = (const char *)percent_decode(arena, bytes_of(name, (size_t)(equals - name))).p;
        *out_value = bytes_equal(value, BYTES_LIT(NULL_DIRECTORY)) ? value_null() : value_bytes(value);
        return true;
    }
    return false;
}

static void put_escaped(struct bytes text, struct buf *out)
{
    for (size_t i = 0; i < text.n; i++) {
        bool hides = i == 0 && text.p[i] == '.';
        if (hides || text.p[i] < ' ' || strchr("\"#%'*/:=?\\\x7f{[]^", text.p[i]) != NULL)
            buf_printf(out, "%%%02X", text.p[i]);
        else buf_put_u8(out, text.p[i]);
    }
}

void output_put_directory(const char *key, struct value value, struct buf *out)
{
    put_escaped(bytes_str(key), out);
    buf_put_u8(out, '=');
    put_escaped(value.null ? BYTES_LIT(NULL_DIRECTORY) : value_view(value), out);
    buf_put_u8(out, '/');
}

/* ---- reading ---- */

bool input_open(struct input_reader *reader, struct input_client *client, const struct input *input,
                struct sql_error *err)
{
    *reader = (struct input_reader){client, input};
    bool found = false;
    if (name_is_outside(input->name)) {
        if (!look_up_outside(client, input->name, &reader->file, &found, err)) return false;
    } else {
        enum status st = file_get(names_of(client), input->name, &reader->file);
        if (st != ST_NOT_FOUND && !names_ok(client, st, err)) return false;
        found = st == ST_OK;
        if (found && !files_permit_read(client, input->name, err)) return false;
    }
    bool has_size = found && (input->size == INPUT_ANY_SIZE || reader->file.size == input->size);
    if (input->etag != NULL)
        return (has_size && strcmp(reader->file.etag, input->etag) == 0) ||
               sql_fail(err, "40001", NAME_FORMAT " has changed since the query began", NAME_ARGS(input->name));
    if (!found) return sql_fail(err, "58P01", NAME_FORMAT " does not exist", NAME_ARGS(input->name));
    return has_size || sql_fail(err, "22P04", NAME_FORMAT " has %" PRIu64 " bytes, and its table states %" PRIu64,
                                NAME_ARGS(input->name), reader->file.size, input->size);
}

static enum status append(void *ctx, struct bytes data)
{
    buf_put_bytes(ctx, data);
    return ST_OK;
}

static bool read_range(struct input_reader *input, uint64_t offset, uint64_t length, struct buf *out,
                       struct sql_error *err)
{
    ASSERT(offset <= input->file.size && length <= input->file.size - offset);
    buf_reserve(out, length);
    struct input_client *client = input->client;
    struct file_name name = input->input->name;
    if (!name_is_outside(name))
        return files_ok(&client->files,
                        content_stream(&client->files, input->file.extents, offset, length, append, out), err);
    struct outside_client *outside = client->runtime->engine->options.outside;
    struct outside_request request;
    return begin_request(client, name.bucket, &request, err) &&
           outside_ok(client, outside->read(outside, request, name.path, input->file.etag, offset, length, out), err);
}

bool input_read(void *reader, uint64_t offset, uint64_t length, struct buf *out, struct sql_error *err)
{
    struct env_worker *worker = fiber_return_to_loop();
    bool ok = read_range(reader, offset, length, out, err);
    fiber_leave_loop(worker);
    return ok;
}

bool input_blame(const struct input *input, uint64_t line, struct sql_error *err)
{
    struct sql_error cause = *err;
    char place[32] = "";
    if (line != 0) snprintf(place, sizeof place, ", line %" PRIu64, line);
    sql_error_set(err, cause.sqlstate, NAME_FORMAT "%s: %s", NAME_ARGS(input->name), place, cause.message);
    memcpy(err->hint, cause.hint, sizeof err->hint);
    return false;
}
