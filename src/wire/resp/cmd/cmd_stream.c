/* cmd_stream.c - the stream commands: their rows, and how their arguments become ops.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/stream/kv_build_stream.h"

#include <ctype.h>

#include "base/hash.h"
#include "base/mem.h"
#include "wire/resp/command_build.h"
#include "wire/resp/command_row.h"
#include "wire/resp/resp_program.h"

#define ERROR_ID "ERR Invalid stream ID specified as stream command argument"

/* ---- ids ---- */

/* A number as Redis takes it in ids: blanks, a plus and zeros may stand before it. */
static bool take_number(struct bytes text, uint64_t *out)
{
    size_t i = 0;
    while (i < text.n && isspace(text.p[i])) i++;
    if (i < text.n && text.p[i] == '+') i++;
    while (i + 1 < text.n && text.p[i] == '0') i++;
    return bytes_to_u64(bytes_of(text.p + i, text.n - i), out);
}

/* 'ms' or 'ms-seq'; *out_part: it is 'ms-*' (NULL: not allowed). */
static bool parse_id(struct bytes text, uint64_t missing_seq, struct kv_id *out, bool *out_part)
{
    const uint8_t *dash = text.n != 0 ? memchr(text.p, '-', text.n) : NULL;
    struct bytes ms = bytes_of(text.p, dash != NULL ? (size_t)(dash - text.p) : text.n);
    struct kv_id id = {.seq = missing_seq};
    if (out_part != NULL) *out_part = false;
    if (text.n > 127 || !take_number(ms, &id.ms)) return false;
    if (dash != NULL) {
        struct bytes seq = bytes_of(dash + 1, text.n - ms.n - 1);
        if (out_part != NULL && bytes_equal(seq, BYTES_LIT("*"))) *out_part = true;
        else if (!take_number(seq, &id.seq)) return false;
    }
    *out = id;
    return true;
}

bool command_stream_id(struct bytes text, struct kv_id *out) { return parse_id(text, 0, out, NULL); }

static enum status take_id(struct command_op *out, struct bytes arg, struct kv_id *id)
{
    return parse_id(arg, 0, id, NULL) ? ST_OK : command_fail(out, ERROR_ID);
}

/* As take_id, also '-' and '+'. */
static enum status take_any_id(struct command_op *out, struct bytes arg, uint64_t missing_seq, struct kv_id *id)
{
    if (bytes_equal(arg, BYTES_LIT("-"))) *id = (struct kv_id){0};
    else if (bytes_equal(arg, BYTES_LIT("+"))) *id = KV_ID_MAX;
    else if (!parse_id(arg, missing_seq, id, NULL)) return command_fail(out, ERROR_ID);
    return ST_OK;
}

/* The first id of an interval: '(id' leaves that one out. */
static enum status take_first(struct command_op *out, struct bytes arg, struct kv_id *id)
{
    if (arg.n < 2 || arg.p[0] != '(') return take_any_id(out, arg, 0, id);
    if (take_id(out, bytes_of(arg.p + 1, arg.n - 1), id) != ST_OK) return ST_INVALID;
    if (kv_id_compare(*id, KV_ID_MAX) == 0) return command_fail(out, "ERR invalid start ID for the interval");
    if (++id->seq == 0) id->ms++;
    return ST_OK;
}

static enum status take_last(struct command_op *out, struct bytes arg, struct kv_id *id)
{
    if (arg.n < 2 || arg.p[0] != '(') return take_any_id(out, arg, UINT64_MAX, id);
    if (!parse_id(bytes_of(arg.p + 1, arg.n - 1), UINT64_MAX, id, NULL)) return command_fail(out, ERROR_ID);
    if (id->ms == 0 && id->seq == 0) return command_fail(out, "ERR invalid end ID for the interval");
    if (id->seq-- == 0) id->ms--;
    return ST_OK;
}

/* Ids from argv[at] on, appended to the body. */
static enum status put_ids(struct command_op *out, const struct bytes *argv, size_t argc, size_t at)
{
    buf_put_varint(out->body, argc - at);
    for (; at < argc; at++) {
        struct kv_id id = {0};
        if (take_id(out, argv[at], &id) != ST_OK) return ST_INVALID;
        kv_put_id(out->body, id);
    }
    return ST_OK;
}

/* ---- XADD, XTRIM ---- */

struct add {
    struct kv_trim trim;
    int64_t limit;
    bool limited, nomkstream, names_references;
    enum stream_references references;
    uint8_t how;
    struct kv_id id;
};

/* MAXLEN or MINID, [= | ~], threshold: *at moves to the last of them. */
static enum status take_threshold(const struct bytes *argv, size_t argc, size_t *at, struct command_op *out,
                                  struct kv_trim *t, uint8_t mode)
{
    size_t i = *at + 1;
    if (t->mode != KV_TRIM_NONE)
        return command_fail(out, "ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
    t->mode = mode;
    bool about = bytes_equal(argv[i], BYTES_LIT("~"));
    if (i + 1 < argc && (about || bytes_equal(argv[i], BYTES_LIT("=")))) {
        if (about) t->mode |= KV_TRIM_ABOUT;
        i++;
    }
    *at = i;
    if (mode == KV_TRIM_MINID) return take_id(out, argv[i], &t->at);
    int64_t length;
    if (command_i64(out, argv[i], &length) != ST_OK) return ST_INVALID;
    if (length < 0) return command_fail(out, "ERR The MAXLEN argument must be >= 0.");
    t->at.ms = (uint64_t)length;
    return ST_OK;
}

/* The options from argv[2] on, and of XADD the id; *out_at: behind them. */
static enum status take_add(const struct bytes *argv, size_t argc, struct command_op *out, bool xadd, struct add *a,
                            size_t *out_at)
{
    size_t i = 2;
    for (; i < argc; i++) {
        bool more = i + 1 < argc, part;
        enum status st = ST_OK;
        if (xadd && bytes_equal(argv[i], BYTES_LIT("*"))) break;
        if (more && command_word(argv[i], "maxlen")) {
            st = take_threshold(argv, argc, &i, out, &a->trim, KV_TRIM_MAXLEN);
        } else if (more && command_word(argv[i], "minid")) {
            st = take_threshold(argv, argc, &i, out, &a->trim, KV_TRIM_MINID);
        } else if (more && command_word(argv[i], "limit")) {
            st = command_i64(out, argv[++i], &a->limit);
            if (st == ST_OK && a->limit < 0) st = command_fail(out, "ERR The LIMIT argument must be >= 0.");
            a->limited = true;
        } else if (!a->names_references && command_stream_references(argv[i], &a->references)) {
            a->names_references = true;
        } else if (xadd && command_word(argv[i], "nomkstream")) {
            a->nomkstream = true;
        } else if (xadd && parse_id(argv[i], 0, &a->id, &part)) {
            a->how = part ? KV_ID_IN_MS : KV_ID_GIVEN;
            break;
        } else {
            st = command_fail(out, xadd ? ERROR_ID : ERROR_SYNTAX);
        }
        if (st != ST_OK) return st;
    }
    *out_at = i + 1;
    bool about = a->trim.mode & KV_TRIM_ABOUT;
    if (a->limit != 0 && a->trim.mode == KV_TRIM_NONE)
        return command_fail(out, "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy");
    if (!xadd && a->trim.mode == KV_TRIM_NONE)
        return command_fail(out, "ERR syntax error, XTRIM must be called with a trimming strategy");
    if (a->limited && !about)
        return command_fail(out, "ERR syntax error, LIMIT cannot be used without the special ~ option");
    a->trim.rows_max = a->limit > 0 ? (uint32_t)MIN(a->limit, KV_STREAM_ROWS_MAX) : KV_STREAM_ROWS_MAX;
    return ST_OK;
}

/* In a round-robin table each part of the stream makes its ids. MAXLEN holds for a part as it is: what has that many newer entries
 * there has them in the whole stream. */
static enum status deal(struct command_op *out, struct add *a)
{
    if (a->how != KV_ID_AUTO)
        return command_fail(out, "ERR a round-robin or salted stream makes the ids of its entries itself: say *");
    a->how = KV_ID_DEALT;
    a->id.seq = dealt_place(out->by, out->slot);
    return ST_OK;
}

/* XADD or XTRIM with DELREF or ACKED. */
static enum status run_trim_referenced(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    bool adds = command_word(argv[0], "xadd");
    struct command_op op = p->context;
    struct buf body = {0};
    struct reader in;
    struct add a = {0};
    size_t at = 0;
    int64_t deleted = 0;
    enum status st = take_add(argv, argc, &op, adds, &a, &at);
    ASSERT(st == ST_OK);
    if (adds) {
        kv_build_xadd(&body, argv[1], a.nomkstream ? KV_XADD_NOMKSTREAM : 0, a.how, a.id, &(struct kv_trim){0},
                      argv + at, (argc - at) / 2);
        st = resp_program_result(p, command_find(argv[0]), &(struct command_op){.opcode = KV_XADD, .body = &body});
        in = reader_of(buf_view(&p->result));
        buf_deinit(&body);
    } else {
        st = PROGRAM_CALL(p, WITHOUT_EVENTS, &in, "xlen", argv[1]);
    }
    if (st != ST_OK || resp_program_failed(in, out)) return st;
    if (adds) resp_put_result(out, p->proto, buf_view(&p->result));
    st = command_trim_referenced(p, argv[1], &a.trim, a.references, &deleted);
    if (!adds) resp_put_int(out, deleted);
    return st;
}

BUILD(build_xadd)
{
    size_t at;
    struct add a = {0};
    if (take_add(argv, argc, out, true, &a, &at) != ST_OK) return ST_INVALID;
    if (at + 2 > argc || (argc - at) % 2 != 0) return command_fail_arity(out, "xadd");
    bool dealt = out->by.kind == DEALT;
    if (dealt && deal(out, &a) != ST_OK) return ST_INVALID;
    if (a.how == KV_ID_GIVEN && a.id.ms == 0 && a.id.seq == 0)
        return command_fail(out, "ERR The ID specified in XADD must be greater than 0-0");
    if (a.references != REFERENCES_KEEP && a.trim.mode != KV_TRIM_NONE)
        return command_program(out, "XADD with DELREF or ACKED", run_trim_referenced, true);
    bool exact = a.trim.mode != KV_TRIM_NONE && !(a.trim.mode & KV_TRIM_ABOUT);
    uint8_t flags = a.nomkstream ? KV_XADD_NOMKSTREAM : 0;
    if (exact && !dealt) flags |= KV_XADD_TRIM_ALL;
    kv_build_xadd(out->body, argv[1], flags, a.how, a.id, &a.trim, argv + at, (argc - at) / 2);
    return command_is(out, KV_XADD, 0);
}

BUILD(build_xtrim)
{
    size_t at;
    struct add a = {0};
    if (take_add(argv, argc, out, false, &a, &at) != ST_OK) return ST_INVALID;
    if (a.references != REFERENCES_KEEP)
        return command_program(out, "XTRIM with DELREF or ACKED", run_trim_referenced, true);
    kv_build_xtrim(out->body, argv[1], &a.trim);
    return command_is(out, KV_XTRIM, 0);
}

/* ---- entries ---- */

BUILD(build_xlen)
{
    kv_build_key(out->body, argv[1]);
    return command_is(out, KV_XLEN, OP_READ);
}

BUILD(build_xdel)
{
    buf_put_lp(out->body, argv[1]);
    if (put_ids(out, argv, argc, 2) != ST_OK) {
        buf_clear(out->body);
        return command_refuse(out, &argv[1], 1, KV_STREAM, KV_ABSENT_ZERO, "");
    }
    return command_is(out, KV_XDEL, 0);
}

static enum status build_range(const struct bytes *argv, size_t argc, struct command_op *out, bool reverse)
{
    struct kv_id first = {0}, last = {0};
    int64_t count = -1;
    if (take_first(out, argv[reverse ? 3 : 2], &first) != ST_OK) return ST_INVALID;
    if (take_last(out, argv[reverse ? 2 : 3], &last) != ST_OK) return ST_INVALID;
    for (size_t i = 4; i < argc; i += 2) {
        if (i + 1 == argc || !command_word(argv[i], "count")) return command_fail(out, ERROR_SYNTAX);
        if (command_i64(out, argv[i + 1], &count) != ST_OK) return ST_INVALID;
        count = MAX(count, 0);
    }
    kv_build_xrange(out->body, argv[1], reverse, first, last, count < 0 ? UINT64_MAX : (uint64_t)count);
    return command_is(out, KV_XRANGE, OP_READ);
}

BUILD(build_xrange) { return build_range(argv, argc, out, false); }
BUILD(build_xrevrange) { return build_range(argv, argc, out, true); }

BUILD(build_xsetid)
{
    struct kv_id id, deleted = {0};
    int64_t added = 0;
    uint8_t flags = 0;
    if (take_id(out, argv[2], &id) != ST_OK) return ST_INVALID;
    for (size_t i = 3; i < argc; i += 2) {
        if (i + 1 < argc && command_word(argv[i], "entriesadded")) {
            if (command_i64(out, argv[i + 1], &added) != ST_OK) return ST_INVALID;
            if (added < 0) return command_fail(out, "ERR entries_added must be positive");
            flags |= KV_SETID_ADDED;
        } else if (i + 1 < argc && command_word(argv[i], "maxdeletedid")) {
            if (take_id(out, argv[i + 1], &deleted) != ST_OK) return ST_INVALID;
            if (kv_id_compare(id, deleted) < 0)
                return command_fail(out,
                                    "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
            flags |= KV_SETID_DELETED;
        } else {
            return command_fail(out, ERROR_SYNTAX);
        }
    }
    kv_build_xsetid(out->body, argv[1], id, flags, (uint64_t)added, deleted);
    return command_is(out, KV_XSETID, 0);
}

/* ---- XREAD, XREADGROUP ---- */

struct read {
    int64_t count;
    uint8_t flags;
    const struct bytes *group; /* and behind it the consumer */
    size_t keys, at;           /* the keys begin there, then come so many ids */
};

static enum status take_read(const struct bytes *argv, size_t argc, struct command_op *out, bool groups,
                             struct read *read)
{
    static const char only_group[] = "ERR The %s option is only supported by XREADGROUP. You called XREAD instead.";
    for (size_t i = 1; i < argc && read->at == 0; i++) {
        size_t more = argc - i - 1;
        if (command_word(argv[i], "block") && more >= 1) {
            if (!bytes_to_i64(argv[++i], &out->wait.ms))
                return command_fail(out, "ERR timeout is not an integer or out of range");
            if (out->wait.ms < 0) return command_fail(out, "ERR timeout is negative");
            out->wait.asked = true;
        } else if (command_word(argv[i], "count") && more >= 1) {
            if (command_i64(out, argv[++i], &read->count) != ST_OK) return ST_INVALID;
        } else if (command_word(argv[i], "streams") && more >= 1) {
            if (more % 2 != 0)
                return command_fail(out, "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must "
                                         "be specified.");
            read->at = i + 1;
            read->keys = more / 2;
        } else if (command_word(argv[i], "group") && more >= 2) {
            if (!groups) return command_fail(out, only_group, "GROUP");
            read->group = &argv[i + 1];
            i += 2;
        } else if (command_word(argv[i], "noack")) {
            if (!groups) return command_fail(out, only_group, "NOACK");
            read->flags |= KV_READ_NOACK;
        } else {
            return command_fail(out, ERROR_SYNTAX);
        }
    }
    if (read->at == 0) return command_fail(out, ERROR_SYNTAX);
    if (groups && read->group == NULL) return command_fail(out, "ERR Missing GROUP option for XREADGROUP");
    return ST_OK;
}

static enum status take_from(struct command_op *out, struct bytes arg, bool groups, struct kv_read_key *key)
{
    if (bytes_equal(arg, BYTES_LIT("$"))) {
        key->from = KV_FROM_LAST;
        return !groups ? ST_OK
                       : command_fail(out, "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read "
                                           "the history of this consumer by specifying a proper ID, or use the > ID to "
                                           "get new messages. The $ ID would just return an empty result set.");
    }
    if (bytes_equal(arg, BYTES_LIT(">"))) {
        key->from = KV_FROM_NEW;
        return groups ? ST_OK
                      : command_fail(out, "ERR The > ID can be specified only when calling XREADGROUP using the GROUP "
                                          "<group> <consumer> option.");
    }
    return take_id(out, arg, &key->id);
}

/* Who waits for the same group of the same streams stands in one line: an entry goes to one of them. */
static uint32_t line_of(const struct read *read, const struct kv_read_key *keys)
{
    uint64_t h = hash64(read->group[0], 0);
    for (size_t i = 0; i < read->keys; i++) h = hash64(keys[i].key, h);
    return (uint32_t)h | 1;
}

static void set_wait(struct command_op *out, const struct read *read, const struct kv_read_key *keys, bool groups)
{
    struct command_wait *w = &out->wait;
    w->opcode = groups ? KV_XREADY : KV_XREAD_WAIT;
    w->answers = !groups;
    if (groups) w->line = line_of(read, keys);
    for (size_t i = 0; i < read->keys; i++)
        if (keys[i].from == KV_FROM_LAST) w->prepare_opcode = KV_XLAST;
    w->prepare = kv_build_from_last;
}

/* A client that blocks for new entries reads again, and then gets those that one op left out. Any other takes a short reply
 * for the end. */
static bool needs_pages(const struct read *read, const struct kv_read_key *keys, bool waits)
{
    bool history = false;
    for (size_t i = 0; i < read->keys; i++) history |= keys[i].from != KV_FROM_NEW;
    return (read->count <= 0 || read->count > KV_STREAM_ROWS_MAX) && (history || !waits);
}

static enum status build_read(const struct bytes *argv, size_t argc, struct command_op *out, bool groups)
{
    struct read read = {0};
    enum status st = take_read(argv, argc, out, groups, &read);
    if (st != ST_OK) return st;
    ASSERT(!groups || read.group != NULL);
    struct kv_read_key *keys = mem_zalloc(read.keys * sizeof *keys);
    for (size_t i = 0; i < read.keys && st == ST_OK; i++) {
        keys[i].key = argv[read.at + i];
        st = take_from(out, argv[read.at + read.keys + i], groups, &keys[i]);
    }
    if (groups && (read.group[0].n > KV_STREAM_NAME_MAX || read.group[1].n > KV_STREAM_NAME_MAX) && st == ST_OK)
        st = command_fail(out, "ERR the name of a group or consumer is longer than %u bytes", KV_STREAM_NAME_MAX);
    if (st == ST_OK && groups && out->takes_program && out->has_transactions &&
        needs_pages(&read, keys, out->wait.asked)) {
        mem_free(keys);
        out->wait.asked = false; /* a read of pending entries always answers */
        return command_program(out, "XREADGROUP", command_xreadgroup_program, true);
    }
    if (st == ST_OK && groups && !out->is_paged && !is_dealt(out->by) && needs_pages(&read, keys, out->wait.asked))
        read.flags |= KV_READ_ALL;
    if (groups && !is_dealt(out->by)) read.flags |= KV_READ_UNWATCHED;
    if (st == ST_OK && out->wait.asked) set_wait(out, &read, keys, groups);
    if (st == ST_OK)
        kv_build_xread(out->body, read.flags, read.count > 0 ? (uint64_t)read.count : 0,
                       groups ? read.group[0] : (struct bytes){0}, groups ? read.group[1] : (struct bytes){0}, keys,
                       read.keys);
    mem_free(keys);
    return st == ST_OK ? command_is(out, groups ? KV_XREADGROUP : KV_XREAD, groups ? 0 : OP_READ) : st;
}

BUILD(build_xread) { return build_read(argv, argc, out, false); }
BUILD(build_xreadgroup) { return build_read(argv, argc, out, true); }

bool command_stream_keys(const struct bytes *argv, size_t argc, size_t *out_first, size_t *out_last)
{
    size_t i = 1;
    while (i < argc && !command_word(argv[i], "streams"))
        i += command_word(argv[i], "group")                                     ? 3
             : command_word(argv[i], "count") || command_word(argv[i], "block") ? 2
                                                                                : 1;
    if (i + 2 >= argc) return false;
    *out_first = i + 1;
    *out_last = i + (argc - i - 1) / 2;
    return true;
}

/* ---- groups ---- */

static enum status fail_subcommand(struct command_op *out, const struct bytes *argv, const char *name)
{
    return command_fail(out, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try %s HELP.",
                        (int)MIN(argv[1].n, 128), (const char *)argv[1].p, name);
}

static enum status build_group(const struct bytes *argv, size_t argc, struct command_op *out, bool create)
{
    struct kv_id id = {0};
    int64_t entries_read = -1;
    uint8_t flags = bytes_equal(argv[4], BYTES_LIT("$")) ? KV_GROUP_LAST : 0;
    for (size_t i = 5; i < argc; i++) {
        if (create && command_word(argv[i], "mkstream")) {
            flags |= KV_GROUP_MKSTREAM;
        } else if (i + 1 < argc && command_word(argv[i], "entriesread")) {
            if (command_i64(out, argv[++i], &entries_read) != ST_OK) return ST_INVALID;
            if (entries_read < -1) return command_fail(out, "ERR value for ENTRIESREAD must be positive or -1");
        } else {
            return fail_subcommand(out, argv, "XGROUP");
        }
    }
    enum status st = flags & KV_GROUP_LAST ? ST_OK
                     : create              ? take_id(out, argv[4], &id)
                                           : take_any_id(out, argv[4], 0, &id);
    if (st != ST_OK) return st;
    if (create && !is_dealt(out->by)) flags |= KV_GROUP_UNWATCHED;
    kv_build_xgroup(out->body, argv[2], argv[3], flags, id, entries_read);
    return command_is(out, create ? KV_XGROUP_CREATE : KV_XGROUP_SETID, 0);
}

BUILD(build_xgroup_create) { return build_group(argv, argc, out, true); }
BUILD(build_xgroup_setid) { return build_group(argv, argc, out, false); }

BUILD(build_xgroup_destroy)
{
    kv_build_two(out->body, argv[2], argv[3]);
    buf_put_u32(out->body, KV_STREAM_ROWS_MAX);
    return command_is(out, KV_XGROUP_DESTROY, 0);
}

BUILD(build_xgroup_createconsumer)
{
    kv_build_two(out->body, argv[2], argv[3]);
    buf_put_lp(out->body, argv[4]);
    return command_is(out, KV_XGROUP_ADD_CONSUMER, 0);
}

BUILD(build_xgroup_delconsumer)
{
    kv_build_two(out->body, argv[2], argv[3]);
    buf_put_lp(out->body, argv[4]);
    buf_put_u32(out->body, KV_STREAM_ROWS_MAX);
    return command_is(out, KV_XGROUP_DEL_CONSUMER, 0);
}

BUILD(build_xack)
{
    kv_build_two(out->body, argv[1], argv[2]);
    size_t ids = out->body->n;
    if (put_ids(out, argv, argc, 3) != ST_OK) { /* it counts only if there is such a group */
        out->body->n = ids;
        buf_put_varint(out->body, 0);
        buf_put_bytes(out->body, buf_view(out->error));
        buf_clear(out->error);
    }
    return command_is(out, KV_XACK, 0);
}

BUILD(build_xpending)
{
    struct kv_id first = {0}, last = {0};
    int64_t idle = 0, count;
    size_t at = 3;
    if (argc == 3) {
        kv_build_two(out->body, argv[1], argv[2]);
        return command_is(out, KV_XPENDING, OP_READ);
    }
    if (argc < 6 || argc > 9) return command_fail(out, ERROR_SYNTAX);
    if (command_word(argv[3], "idle")) {
        if (command_i64(out, argv[4], &idle) != ST_OK) return ST_INVALID;
        if (argc < 8) return command_fail(out, ERROR_SYNTAX);
        at = 5;
    }
    if (command_i64(out, argv[at + 2], &count) != ST_OK || take_first(out, argv[at], &first) != ST_OK ||
        take_last(out, argv[at + 1], &last) != ST_OK)
        return ST_INVALID;
    kv_build_pending_range(out->body, argv[1], argv[2], idle, first, last, (uint64_t)MAX(count, 0),
                           argc > at + 3 ? &argv[at + 3] : NULL);
    return command_is(out, KV_XPENDING_RANGE, OP_READ);
}

static enum status claim_option(const struct bytes *argv, size_t argc, size_t *at, struct command_op *out,
                                struct kv_claim *claim)
{
    static const char *const names[] = {"idle", "time", "retrycount"};
    struct bytes arg = argv[*at];
    bool more = *at + 1 < argc;
    if (command_word(arg, "force")) claim->flags |= KV_CLAIM_FORCE;
    else if (command_word(arg, "justid")) claim->flags |= KV_CLAIM_JUSTID;
    else if (more && command_word(arg, "lastid")) return take_id(out, argv[++*at], &claim->last);
    else {
        size_t i = 0;
        int64_t v;
        while (i < ARRAY_COUNT(names) && !(more && command_word(arg, names[i]))) i++;
        if (i == ARRAY_COUNT(names))
            return command_fail(out, "ERR Unrecognized XCLAIM option '%.*s'", (int)MIN(arg.n, 128),
                                (const char *)arg.p);
        if (!bytes_to_i64(argv[++*at], &v))
            return command_fail(out, "ERR Invalid %s option argument for XCLAIM",
                                i == 0   ? "IDLE"
                                : i == 1 ? "TIME"
                                         : "RETRYCOUNT");
        if (i == 2) claim->deliveries = v;
        else claim->when = (struct kv_when){i == 0 ? KV_WHEN_RELATIVE : KV_WHEN_ABSOLUTE, v};
    }
    return ST_OK;
}

BUILD(build_xclaim)
{
    struct kv_claim claim = {.deliveries = -1};
    size_t ids = 5;
    if (!bytes_to_i64(argv[4], &claim.min_idle_ms))
        return command_fail(out, "ERR Invalid min-idle-time argument for XCLAIM");
    struct kv_id *id = mem_alloc(argc * sizeof *id);
    while (ids < argc && parse_id(argv[ids], 0, &id[ids - 5], NULL)) ids++;
    enum status st = ST_OK;
    for (size_t i = ids; i < argc && st == ST_OK; i++) st = claim_option(argv, argc, &i, out, &claim);
    if (st == ST_OK) kv_build_xclaim(out->body, argv[1], argv[2], argv[3], &claim, id, ids - 5);
    mem_free(id);
    return st == ST_OK ? command_is(out, KV_XCLAIM, 0) : st;
}

BUILD(build_xautoclaim)
{
    struct kv_id first = {0};
    int64_t idle, count = 100;
    uint8_t flags = 0;
    if (!bytes_to_i64(argv[4], &idle)) return command_fail(out, "ERR Invalid min-idle-time argument for XAUTOCLAIM");
    if (take_first(out, argv[5], &first) != ST_OK) return ST_INVALID;
    for (size_t i = 6; i < argc; i++) {
        if (i + 1 < argc && command_word(argv[i], "count")) {
            if (!bytes_to_i64(argv[++i], &count) || count <= 0) return command_fail(out, "ERR COUNT must be > 0");
        } else if (command_word(argv[i], "justid")) {
            flags = KV_CLAIM_JUSTID;
        } else {
            return command_fail(out, ERROR_SYNTAX);
        }
    }
    kv_build_xautoclaim(out->body, argv[1], argv[2], argv[3], idle, flags, first, (uint64_t)count);
    return command_is(out, KV_XAUTOCLAIM, 0);
}

/* ---- XINFO ---- */

BUILD(build_xinfo_stream)
{
    int64_t count = 10;
    bool good = argc == 3 || argc == 4 || (argc == 6 && command_word(argv[4], "count"));
    if (!good || (argc > 3 && !command_word(argv[3], "full"))) return fail_subcommand(out, argv, "XINFO");
    if (argc == 6 && command_i64(out, argv[5], &count) != ST_OK) return ST_INVALID;
    kv_build_key_u8(out->body, argv[2], argc > 3);
    buf_put_u64(out->body, count > 0 ? (uint64_t)count : count == 0 ? UINT64_MAX : 10);
    return command_is(out, KV_XINFO_STREAM, OP_READ);
}

BUILD(build_xinfo_groups)
{
    kv_build_key(out->body, argv[2]);
    return command_is(out, KV_XINFO_GROUPS, OP_READ);
}

BUILD(build_xinfo_consumers)
{
    kv_build_two(out->body, argv[2], argv[3]);
    return command_is(out, KV_XINFO_CONSUMERS, OP_READ);
}

#define READ      COMMAND_READONLY
#define WRITE     COMMAND_WRITE
#define GROWS     (COMMAND_WRITE | COMMAND_GROWS)
#define FAST      COMMAND_FAST
#define BLOCKS    (COMMAND_BLOCKING | COMMAND_STREAM_KEYS)
#define ROW_GROUP GROUP_STREAM

const struct command commands_stream[] = {
    DATA_ROW("xack", -4, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | UPDATE), NO_EVENT, PARTS(DEALT, SUM, 3),
             build_xack),
    DATA_ROW("xackdel", -6, ONE_SLOT, WRITE | COMMAND_WHOLE_KEYS, KEYS(1, 1, 1, RW | UPDATE | DELETE),
             EVENT(STREAM, "xdel"), NO_PARTS, command_build_xackdel),
    DATA_ROW("xadd", -5, ONE_SLOT, GROWS | FAST,
             KEYS_NOTED(1, 1, 1, RW | UPDATE, "UPDATE instead of INSERT because of the optional trimming feature"),
             EVENT(STREAM, "xadd"), ONE_PART(DEALT, ADD, 0), build_xadd),
    DATA_ROW("xautoclaim", -6, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | DELETE), EVENT_VARIES(STREAM),
             PARTS(DEALT, CLAIM, 0), build_xautoclaim),
    DATA_ROW("xclaim", -6, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT_VARIES(STREAM),
             PARTS(DEALT, BY_ID, 5), build_xclaim),
    DATA_ROW("xdel", -3, ONE_SLOT, WRITE | FAST, KEYS(1, 1, 1, RW | DELETE), EVENT(STREAM, "xdel"),
             PARTS(DEALT, SUM, 2), build_xdel),
    DATA_ROW("xdelex", -5, ONE_SLOT, WRITE | COMMAND_WHOLE_KEYS, KEYS(1, 1, 1, RW | DELETE), EVENT(STREAM, "xdel"),
             NO_PARTS, command_build_xdelex),
    DATA_ROW("xgroup|create", -5, ONE_SLOT, GROWS, KEYS(2, 2, 1, RW | INSERT), EVENT(STREAM, "xgroup-create"),
             PARTS(DEALT, OK, 0), build_xgroup_create),
    DATA_ROW("xgroup|createconsumer", 5, ONE_SLOT, GROWS, KEYS(2, 2, 1, RW | INSERT),
             EVENT(STREAM, "xgroup-createconsumer"), PARTS(DEALT, LOWEST, 0), build_xgroup_createconsumer),
    DATA_ROW("xgroup|delconsumer", 5, ONE_SLOT, WRITE | COMMAND_IN_PARTS, KEYS(2, 2, 1, RW | DELETE),
             EVENT(STREAM, "xgroup-delconsumer"), PARTS(DEALT, SUM, 0), build_xgroup_delconsumer),
    DATA_ROW("xgroup|destroy", 4, ONE_SLOT, WRITE | COMMAND_IN_PARTS, KEYS(2, 2, 1, RW | DELETE),
             EVENT(STREAM, "xgroup-destroy"), PARTS(DEALT, HIGHEST, 0), build_xgroup_destroy),
    DATA_ROW("xgroup|setid", -5, ONE_SLOT, WRITE, KEYS(2, 2, 1, RW | UPDATE), EVENT(STREAM, "xgroup-setid"),
             PARTS(DEALT, OK, 0), build_xgroup_setid),
    DATA_ROW("xinfo|consumers", 4, ONE_SLOT, READ, KEYS(2, 2, 1, RO | ACCESS), NO_EVENT, PARTS(DEALT, INFO, 0),
             build_xinfo_consumers),
    DATA_ROW("xinfo|groups", 3, ONE_SLOT, READ, KEYS(2, 2, 1, RO | ACCESS), NO_EVENT, PARTS(DEALT, INFO, 0),
             build_xinfo_groups),
    DATA_ROW("xinfo|stream", -3, ONE_SLOT, READ, KEYS(2, 2, 1, RO | ACCESS), NO_EVENT, PARTS(DEALT, INFO, 0),
             build_xinfo_stream),
    DATA_ROW("xlen", 2, ONE_SLOT, READ | FAST, KEYS(1, 1, 1, RO), NO_EVENT, PARTS(DEALT, SUM, 0), build_xlen),
    DATA_ROW("xpending", -3, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, PARTS(DEALT, PENDING, 0),
             build_xpending),
    DATA_ROW("xrange", -4, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, PARTS(DEALT, READ, 0), build_xrange),
    DATA_ROW("xread", -4, ONE_SLOT, READ | BLOCKS, KEYS(0, 0, 0, RO | ACCESS), NO_EVENT, PARTS(DEALT, READ, 0),
             build_xread),
    DATA_ROW("xreadgroup", -7, ONE_SLOT, WRITE | BLOCKS, KEYS(0, 0, 0, RO | ACCESS), EVENT_VARIES(STREAM),
             PARTS(DEALT, GROUP, 0), build_xreadgroup),
    DATA_ROW("xrevrange", -4, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, PARTS(DEALT, READ, 0),
             build_xrevrange),
    DATA_ROW("xsetid", -3, ONE_SLOT, GROWS | FAST, KEYS(1, 1, 1, RW | UPDATE), EVENT(STREAM, "xsetid"), NO_PARTS,
             build_xsetid),
    DATA_ROW("xtrim", -4, ONE_SLOT, WRITE | COMMAND_IN_PARTS, KEYS(1, 1, 1, RW | DELETE), EVENT(STREAM, "xtrim"),
             PARTS(DEALT, SUM, 0), build_xtrim),
    {.name = NULL},
};
