/* cmd_stream_delete.c - deletions of a stream's entries that look at its groups: XDELEX, XACKDEL, and trims with DELREF or ACKED.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A group refers to an entry that is pending there, or that it has not been given yet. These commands are programs. */
#include <inttypes.h>
#include <stdio.h>

#include "model/kv/stream/kv_build_stream.h"
#include "wire/resp/command_build.h"
#include "wire/resp/resp_notify.h"

enum outcome { NOT_FOUND = -1, DELETED = 1, STILL_REFERENCED = 2 }; /* as the reply has them */
enum { ID_TEXT_MAX = 48 };
#define PAGE_ENTRIES "128"

struct deletion {
    struct resp_program *program;
    struct bytes key;
    enum stream_references references;
    struct buf groups; /* each: name lp, last delivered id */
    int64_t count;     /* of the entries that it has deleted */
};

bool command_stream_references(struct bytes word, enum stream_references *out)
{
    if (command_word(word, "keepref")) *out = REFERENCES_KEEP;
    else if (command_word(word, "delref")) *out = REFERENCES_DELETE;
    else if (command_word(word, "acked")) *out = REFERENCES_PROTECT;
    else return false;
    return true;
}

static struct bytes id_text(struct kv_id id, char out[ID_TEXT_MAX])
{
    return bytes_of(out, (size_t)snprintf(out, ID_TEXT_MAX, "%" PRIu64 "-%" PRIu64, id.ms, id.seq));
}

static struct result next(struct reader *in)
{
    struct result result = {0};
    result_next(in, &result);
    return result;
}

/* An absent stream has none. */
static enum status read_groups(struct deletion *d)
{
    struct reader in;
    enum status st = resp_program_op(d->program, KV_XINFO_GROUPS, OP_READ, d->key, &in);
    struct result list = st == ST_OK ? next(&in) : (struct result){0};
    for (uint64_t groups = list.tag == 'a' ? list.count : 0; groups != 0; groups--) {
        for (uint64_t members = next(&in).count; members != 0; members--) {
            struct bytes member = next(&in).bytes, value = next(&in).bytes;
            struct kv_id last;
            if (bytes_equal(member, BYTES_LIT("name"))) buf_put_lp(&d->groups, value);
            if (bytes_equal(member, BYTES_LIT("last-delivered-id")) && command_stream_id(value, &last))
                kv_put_id(&d->groups, last);
        }
    }
    return st;
}

/* Takes the entry out of all groups, or finds whether one protects it. */
static enum status visit_groups(struct deletion *d, struct kv_id id, bool *out_protected)
{
    struct resp_program *p = d->program;
    char room[ID_TEXT_MAX];
    struct bytes text = id_text(id, room);
    enum status st = data_yield(p->session, &p->err);
    *out_protected = false;
    if (d->references == REFERENCES_KEEP) return st;
    for (struct reader groups = reader_of(buf_view(&d->groups)), in;
         st == ST_OK && !*out_protected && reader_left(&groups) != 0;) {
        struct bytes group = reader_lp(&groups);
        bool is_delivered = kv_id_compare(id, kv_take_id(&groups)) <= 0;
        if (d->references == REFERENCES_DELETE) {
            st = PROGRAM_CALL(p, WITHOUT_EVENTS, &in, "xack", d->key, group, text);
        } else {
            st = PROGRAM_CALL(p, WITHOUT_EVENTS, &in, "xpending", d->key, group, text, text, BYTES_LIT("1"));
            *out_protected = st == ST_OK && (!is_delivered || next(&in).count != 0);
        }
        if (st == ST_OK) st = data_yield(p->session, &p->err);
    }
    return st;
}

/* ---- XDELEX and XACKDEL ---- */

static enum status delete_entry(struct deletion *d, const struct bytes *group, struct kv_id id, enum outcome *out)
{
    struct resp_program *p = d->program;
    struct reader in;
    char room[ID_TEXT_MAX];
    struct bytes text = id_text(id, room);
    bool is_protected;
    *out = NOT_FOUND;
    enum status st = group != NULL ? PROGRAM_CALL(p, WITHOUT_EVENTS, &in, "xack", d->key, *group, text) : ST_OK;
    if (st != ST_OK || (group != NULL && next(&in).number == 0)) return st;
    if ((st = visit_groups(d, id, &is_protected)) != ST_OK) return st;
    *out = STILL_REFERENCED;
    if (is_protected || (st = PROGRAM_CALL(p, WITHOUT_EVENTS, &in, "xdel", d->key, text)) != ST_OK) return st;
    int64_t deleted = next(&in).number;
    d->count += deleted;
    *out = deleted != 0 || group != NULL ? DELETED : NOT_FOUND;
    return ST_OK;
}

struct id_list {
    enum stream_references references;
    size_t first, count;
};

static enum status parse_id_list(const struct bytes *argv, size_t argc, size_t at, struct command_op *out,
                                 struct id_list *list)
{
    bool has_references = false;
    *list = (struct id_list){0};
    for (; at < argc; at++) {
        int64_t count;
        if (!has_references && command_stream_references(argv[at], &list->references)) {
            has_references = true;
            continue;
        }
        if (!command_word(argv[at], "ids") || at + 1 == argc) return command_fail(out, ERROR_SYNTAX);
        if (!bytes_to_i64(argv[++at], &count) || count < 1)
            return command_fail(out, "ERR Number of IDs must be a positive integer");
        if ((uint64_t)count > argc - at - 1)
            return command_fail(out, "ERR The `numids` parameter must match the number of arguments");
        list->first = at + 1;
        list->count = (size_t)count;
        at += list->count;
    }
    if (list->count == 0) return command_fail(out, "ERR IDS option is required");
    return ST_OK;
}

static bool are_ids(const struct bytes *words, size_t count)
{
    struct kv_id id;
    while (count != 0 && command_stream_id(words[count - 1], &id)) count--;
    return count == 0;
}

static enum status run_deletion(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    const struct bytes *group = command_word(argv[0], "xackdel") ? &argv[2] : NULL;
    struct command_op checked = p->context;
    struct id_list list;
    struct reader in;
    enum status st = parse_id_list(argv, argc, group != NULL ? 3 : 2, &checked, &list);
    ASSERT(st == ST_OK);
    st = PROGRAM_CALL(p, WITHOUT_EVENTS, &in, "xlen", argv[1]);
    if (st != ST_OK || resp_program_failed(in, out)) return st;
    struct deletion d = {p, argv[1], list.references};
    st = read_groups(&d);
    resp_put_array(out, list.count);
    for (size_t i = 0; st == ST_OK && i < list.count; i++) {
        struct kv_id id;
        enum outcome outcome;
        command_stream_id(argv[list.first + i], &id);
        st = delete_entry(&d, group, id, &outcome);
        resp_put_int(out, outcome);
        if (st == ST_OK) st = data_yield(p->session, &p->err);
    }
    if (d.count != 0) resp_notify(p, NOTIFY_STREAM, "xdel", d.key);
    buf_deinit(&d.groups);
    return st;
}

static enum status build_deletion(const struct bytes *argv, size_t argc, size_t at, const char *name,
                                  struct command_op *out)
{
    struct id_list list;
    if (parse_id_list(argv, argc, at, out, &list) != ST_OK) return ST_INVALID;
    if (!are_ids(argv + list.first, list.count))
        return command_fail(out, "ERR Invalid stream ID specified as stream command argument");
    return command_program(out, name, run_deletion, true);
}

enum status command_build_xdelex(const struct bytes *argv, size_t argc, struct command_op *out)
{
    return build_deletion(argv, argc, 2, "XDELEX", out);
}

enum status command_build_xackdel(const struct bytes *argv, size_t argc, struct command_op *out)
{
    return build_deletion(argv, argc, 3, "XACKDEL", out);
}

/* ---- trims ---- */

/* Appends the ids of the next few entries after *after, which is NULL at the stream's front. */
static enum status read_ids(struct deletion *d, const struct kv_id *after, struct buf *out)
{
    char start[1 + ID_TEXT_MAX] = "-";
    struct reader in;
    if (after != NULL) {
        start[0] = '(';
        id_text(*after, start + 1);
    }
    enum status st = PROGRAM_CALL(d->program, WITHOUT_EVENTS, &in, "xrange", d->key, bytes_str(start), BYTES_LIT("+"),
                                  BYTES_LIT("count"), BYTES_LIT(PAGE_ENTRIES));
    struct result list = st == ST_OK ? next(&in) : (struct result){0};
    for (uint64_t left = list.tag == 'a' ? list.count : 0; left != 0; left--) {
        struct kv_id id;
        next(&in);
        if (command_stream_id(next(&in).bytes, &id)) kv_put_id(out, id);
        result_skip(&in);
    }
    return st;
}

/* The oldest entry is trimmed, because XDEL would record a gap in the stream, which makes the groups' lag unknown. */
static enum status trim_entry(struct deletion *d, struct kv_id id, bool is_oldest, int64_t length)
{
    struct reader in;
    char text[ID_TEXT_MAX];
    d->count++;
    if (!is_oldest) return PROGRAM_CALL(d->program, WITHOUT_EVENTS, &in, "xdel", d->key, id_text(id, text));
    return PROGRAM_CALL(d->program, WITHOUT_EVENTS, &in, "xtrim", d->key, BYTES_LIT("maxlen"),
                        bytes_of(text, i64_to_text(length - d->count, text)));
}

static bool is_undelivered(const struct deletion *d, struct kv_id id)
{
    for (struct reader groups = reader_of(buf_view(&d->groups)); reader_left(&groups) != 0;) {
        reader_lp(&groups);
        if (kv_id_compare(id, kv_take_id(&groups)) > 0) return true;
    }
    return false;
}

static bool trim_is_done(const struct deletion *d, const struct kv_trim *trim, int64_t length, struct kv_id next_id)
{
    if (trim->mode & KV_TRIM_ABOUT && d->count == trim->rows_max) return true;
    if (d->references == REFERENCES_PROTECT && is_undelivered(d, next_id)) return true; /* as are all later ones */
    return trim->mode & KV_TRIM_MAXLEN ? (uint64_t)(length - d->count) <= trim->at.ms
                                       : kv_id_compare(next_id, trim->at) >= 0;
}

enum status command_trim_referenced(struct resp_program *p, struct bytes key, const struct kv_trim *trim,
                                    enum stream_references references, int64_t *out_deleted)
{
    struct deletion d = {p, key, references};
    struct buf page = {0};
    struct reader in, ids = {0};
    struct kv_id id = {0};
    enum status st = PROGRAM_CALL(p, WITHOUT_EVENTS, &in, "xlen", key);
    int64_t length = st == ST_OK ? next(&in).number : 0;
    if (st == ST_OK) st = read_groups(&d);
    for (int64_t seen = 0; st == ST_OK && seen < length; seen++) {
        bool is_protected;
        if (reader_left(&ids) == 0) {
            buf_clear(&page);
            st = read_ids(&d, seen != 0 ? &id : NULL, &page);
            ids = reader_of(buf_view(&page));
        }
        id = kv_take_id(&ids);
        if (st != ST_OK || ids.failed || trim_is_done(&d, trim, length, id)) break;
        st = visit_groups(&d, id, &is_protected);
        if (st == ST_OK && !is_protected) st = trim_entry(&d, id, d.count == seen, length);
    }
    if (d.count != 0) resp_notify(p, NOTIFY_STREAM, "xtrim", key);
    *out_deleted = d.count;
    buf_deinit(&page);
    buf_deinit(&d.groups);
    return st;
}
