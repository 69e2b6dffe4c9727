/* cmd_conditional.c - Redis 8's writes of strings that depend on what is there: DELEX, MSETEX, INCREX and the tests of SET.
 * SPDX-License-Identifier: Apache-2.0
 *
 * They are programs, which read and write with ordinary ops under the keys' locks. So nothing new is logged. */
#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "wire/resp/command_build.h"
#include "wire/resp/command_row.h"
#include "wire/resp/resp_notify.h"

enum { DIGEST_TEXT = 16, FLOAT_TEXT_MAX = 5120 };

/* *out is a bulk, a nil or an error. */
static enum status get_string(struct resp_program *p, struct bytes key, struct result *out)
{
    struct reader in;
    *out = (struct result){0};
    enum status st = PROGRAM_CALL(p, WITHOUT_EVENTS, &in, "get", key);
    if (st == ST_OK) result_next(&in, out);
    return st;
}

static enum status refuse(struct buf *out, struct bytes error)
{
    resp_put_error(out, error);
    return ST_OK;
}

/* ---- tests of a string ---- */

struct digest {
    struct bytes value;
    char text[DIGEST_TEXT + 1];
};

/* Redis's digest is XXH3 without a seed, as hash64 is. */
static void make_digest(void *ctx)
{
    struct digest *digest = ctx;
    snprintf(digest->text, sizeof digest->text, "%016" PRIx64, hash64(digest->value, 0));
}

static enum status compute_digest(struct resp_program *p, struct digest *digest)
{
    return resp_program_compute(p, digest->value.n / 1024, make_digest, digest);
}

static bool tests_digest(struct bytes word) { return command_word(word, "ifdeq") || command_word(word, "ifdne"); }

bool command_is_string_test(struct bytes word) { return command_word(word, "ifne") || tests_digest(word); }

/* `test` is the option and its operand. A string that is absent differs from everything. */
static enum status run_test(struct resp_program *p, const struct bytes *test, struct result *string, bool *out_met)
{
    struct digest digest = {string->bytes};
    bool is_equal = string->tag == 'b' && bytes_equal(string->bytes, test[1]);
    if (string->tag == 'b' && tests_digest(test[0])) {
        enum status st = compute_digest(p, &digest);
        if (st != ST_OK) return st;
        is_equal = bytes_equal_nocase(test[1], digest.text);
        if (test[1].n != DIGEST_TEXT)
            *string = (struct result){'e', .bytes = BYTES_LIT("ERR must be exactly 16 hexadecimal characters")};
    }
    *out_met = is_equal == (command_word(test[0], "ifeq") || command_word(test[0], "ifdeq"));
    return ST_OK;
}

enum status command_set_if(struct resp_program *p, const struct bytes *argv, size_t argc, size_t at, bool gets,
                           struct buf *out)
{
    struct result string;
    struct reader unused;
    bool met = false;
    enum status st = get_string(p, argv[1], &string);
    if (st == ST_OK) st = run_test(p, argv + at, &string, &met);
    if (st != ST_OK) return st;
    if (string.tag == 'e') return refuse(out, string.bytes);
    if (met) {
        struct bytes *plain = mem_copy(argv, argc * sizeof *argv);
        memmove(plain + at, plain + at + 2, (argc - at - 2) * sizeof *plain);
        st = resp_program_call(p, WITH_EVENTS, plain, argc - 2, &unused);
        mem_free(plain);
    }
    if (st == ST_OK && (met || gets)) resp_put_result(out, p->proto, buf_view(&p->result));
    else resp_put_nil(out, p->proto);
    return st;
}

static enum status delete_if(struct resp_program *p, struct bytes key, const struct bytes *test,
                             struct bytes wrong_type, struct buf *out)
{
    struct result string;
    struct reader unused;
    bool met = false;
    enum status st = get_string(p, key, &string);
    if (st == ST_OK && string.tag == 'e') return refuse(out, wrong_type.n != 0 ? wrong_type : string.bytes);
    if (st == ST_OK && string.tag == 'b') st = run_test(p, test, &string, &met);
    if (st == ST_OK && string.tag == 'e') return refuse(out, string.bytes);
    if (st == ST_OK && met) st = PROGRAM_CALL(p, WITH_EVENTS, &unused, "del", key);
    resp_put_int(out, met);
    return st;
}

static enum status run_delex(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    return delete_if(p, argv[1], argv + 2, BYTES_LIT("ERR Key should be of string type if conditions are specified"),
                     out);
}

static enum status run_delifeq(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    return delete_if(p, argv[1], (const struct bytes[]){BYTES_LIT("ifeq"), argv[2]}, (struct bytes){0}, out);
}

static enum status run_digest(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    struct result string;
    enum status st = get_string(p, argv[1], &string);
    struct digest digest = {string.bytes};
    if (st == ST_OK && string.tag == 'b') st = compute_digest(p, &digest);
    if (string.tag == 'b') resp_put_bulk_str(out, digest.text);
    else if (st == ST_OK) resp_put_result(out, p->proto, buf_view(&p->result));
    return st;
}

BUILD(build_delex)
{
    if (argc == 2) {
        kv_build_keys(out->body, argv + 1, 1);
        return command_is(out, KV_DEL, 0);
    }
    if (argc != 4) return command_fail_arity(out, "delex");
    if (!command_word(argv[2], "ifeq") && !command_is_string_test(argv[2]))
        return command_fail(out, "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
    return command_program(out, "DELEX", run_delex, true);
}

BUILD(build_delifeq) { return command_program(out, "DELIFEQ", run_delifeq, true); }
BUILD(build_digest) { return command_program(out, "DIGEST", run_digest, false); }

/* ---- MSETEX ---- */

static enum status set_string(struct resp_program *p, struct bytes key, struct kv_when when, struct bytes value,
                              enum program_events events)
{
    struct buf body = {0};
    struct reader unused;
    kv_build_set(&body, key, 0, when, value);
    enum status st = events == WITH_EVENTS ? resp_program_result(p, command_find(BYTES_LIT("set")),
                                                                 &(struct command_op){.opcode = KV_SET, .body = &body})
                                           : resp_program_op(p, KV_SET, 0, buf_view(&body), &unused);
    buf_deinit(&body);
    return st;
}

struct msetex {
    size_t count;
    bool nx, xx;
    struct time_options expiry;
};

static enum status parse_msetex(const struct bytes *argv, size_t argc, struct command_op *out, struct msetex *m)
{
    int64_t count;
    if (!bytes_to_i64(argv[1], &count) || count <= 0 || count > INT32_MAX)
        return command_fail(out, "ERR invalid numkeys value");
    if ((size_t)count > (argc - 2) / 2) return command_fail(out, "ERR wrong number of key-value pairs");
    *m = (struct msetex){(size_t)count};
    for (size_t i = 2 + 2 * m->count; i < argc; i++) {
        if (command_word(argv[i], "nx") && !m->xx) m->nx = true;
        else if (command_word(argv[i], "xx") && !m->nx) m->xx = true;
        else if (command_word(argv[i], "keepttl") ? !command_take_mode(KV_WHEN_KEEP, &m->expiry)
                                                  : !command_take_time(argv, argc, &i, &m->expiry))
            return command_fail(out, ERROR_SYNTAX);
    }
    return command_check_time(out, "msetex", &m->expiry);
}

static enum status run_msetex(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    struct msetex m = {0};
    struct command_op checked = p->context;
    enum status st = parse_msetex(argv, argc, &checked, &m);
    ASSERT(st == ST_OK);
    struct bytes *keys = mem_alloc(m.count * sizeof *keys);
    for (size_t i = 0; i < m.count; i++) keys[i] = argv[2 + 2 * i];
    st = data_run_lock(p->session, p->table, keys, m.count, &p->err);
    bool met = true;
    for (size_t i = 0; st == ST_OK && met && (m.nx || m.xx) && i < m.count; i++) {
        struct reader in;
        struct result exists;
        st = PROGRAM_CALL(p, WITHOUT_EVENTS, &in, "exists", keys[i]);
        met = st == ST_OK && result_next(&in, &exists) && (exists.number != 0) == m.xx;
        if (st == ST_OK) st = data_yield(p->session, &p->err);
    }
    for (size_t i = 0; st == ST_OK && met && i < m.count; i++) {
        st = set_string(p, keys[i], m.expiry.when, argv[3 + 2 * i], WITH_EVENTS);
        if (st == ST_OK) st = data_yield(p->session, &p->err);
    }
    mem_free(keys);
    resp_put_int(out, met);
    return st;
}

BUILD(build_msetex)
{
    struct msetex m;
    return parse_msetex(argv, argc, out, &m) == ST_OK ? command_program(out, "MSETEX", run_msetex, true) : ST_INVALID;
}

/* ---- INCREX. A long double holds the sum of two 64-bit integers exactly, so it serves both forms ---- */

struct increx {
    bool is_float, saturates, keeps_expiry; /* the last is ENX */
    long double by, low, high;
    struct time_options expiry;
};

static bool parse_number(struct bytes text, bool is_float, long double *out)
{
    char copy[FLOAT_TEXT_MAX];
    int64_t integer = 0;
    bool is_infinite;
    if (!(is_float ? text.n < sizeof copy && command_float_valid(text, &is_infinite) : bytes_to_i64(text, &integer)))
        return false;
    snprintf(copy, sizeof copy, "%.*s", (int)text.n, (const char *)text.p);
    *out = is_float ? strtold(copy, NULL) : (long double)integer;
    return true;
}

static struct bytes number_text(long double number, char out[FLOAT_TEXT_MAX])
{
    size_t n = (size_t)snprintf(out, FLOAT_TEXT_MAX, "%.17Lf", number);
    while (out[n - 1] == '0') n--;
    n -= out[n - 1] == '.';
    return n == 2 && memcmp(out, "-0", 2) == 0 ? BYTES_LIT("0") : bytes_of(out, n);
}

static enum status parse_increx(const struct bytes *argv, size_t argc, struct command_op *out, struct increx *x)
{
    const struct bytes *by = NULL, *low = NULL, *high = NULL;
    *x = (struct increx){.by = 1};
    for (size_t i = 2; i < argc; i++) {
        bool has_next = i + 1 < argc, is_float = command_word(argv[i], "byfloat");
        if (has_next && by == NULL && (is_float || command_word(argv[i], "byint"))) {
            x->is_float = is_float;
            by = &argv[++i];
        } else if (has_next && low == NULL && command_word(argv[i], "lbound")) low = &argv[++i];
        else if (has_next && high == NULL && command_word(argv[i], "ubound")) high = &argv[++i];
        else if (command_word(argv[i], "saturate")) x->saturates = true;
        else if (command_word(argv[i], "enx")) x->keeps_expiry = true;
        else if (command_word(argv[i], "persist") ? !command_take_mode(KV_WHEN_PERSIST, &x->expiry)
                                                  : !command_take_time(argv, argc, &i, &x->expiry))
            return command_fail(out, ERROR_SYNTAX);
    }
    x->high = x->is_float ? LDBL_MAX : (long double)INT64_MAX;
    x->low = x->is_float ? -LDBL_MAX : (long double)INT64_MIN;
    if ((by != NULL && (!parse_number(*by, x->is_float, &x->by) || isinf(x->by))) ||
        (low != NULL && !parse_number(*low, x->is_float, &x->low)) ||
        (high != NULL && !parse_number(*high, x->is_float, &x->high)))
        return command_fail(out, "%s", x->is_float ? ERROR_FLOAT : ERROR_INTEGER);
    if (x->low > x->high) return command_fail(out, "ERR LBOUND can't be greater than UBOUND");
    if (x->keeps_expiry && !x->expiry.time_given) return command_fail(out, "ERR ENX flag requires an expiration");
    return command_check_time(out, "increx", &x->expiry);
}

static void put_numbers(struct resp_program *p, const struct increx *x, long double value, long double change,
                        struct buf *out)
{
    char text[FLOAT_TEXT_MAX];
    buf_clear(&p->result);
    result_array(&p->result, 2);
    for (int i = 0; i < 2; i++) {
        if (x->is_float) result_double(&p->result, number_text(i == 0 ? value : change, text));
        else result_int(&p->result, (int64_t)(i == 0 ? value : change));
    }
    resp_put_result(out, p->proto, buf_view(&p->result));
}

static enum status store_sum(struct resp_program *p, struct bytes key, const struct increx *x, long double sum)
{
    char text[FLOAT_TEXT_MAX];
    struct reader in;
    struct result ttl = {0};
    enum status st = PROGRAM_CALL(p, WITHOUT_EVENTS, &in, "pttl", key);
    if (st != ST_OK) return st;
    result_next(&in, &ttl);
    bool expires = ttl.number >= 0, sets_expiry = x->expiry.time_given && !(x->keeps_expiry && expires);
    bool persists = x->expiry.when.mode == KV_WHEN_PERSIST;
    struct kv_when when = sets_expiry ? x->expiry.when : (struct kv_when){persists ? KV_WHEN_NONE : KV_WHEN_KEEP};
    if (ttl.number == -2) resp_notify(p, NOTIFY_NEW, "new", key);
    resp_notify(p, NOTIFY_STRING, x->is_float ? "incrbyfloat" : "incrby", key);
    if (sets_expiry || (persists && expires)) resp_notify(p, NOTIFY_GENERIC, persists ? "persist" : "expire", key);
    return set_string(p, key, when, number_text(sum, text), WITHOUT_EVENTS);
}

static enum status run_increx(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    struct increx x;
    struct command_op checked = p->context;
    struct result string;
    long double old = 0;
    enum status st = parse_increx(argv, argc, &checked, &x);
    ASSERT(st == ST_OK);
    if ((st = get_string(p, argv[1], &string)) != ST_OK) return st;
    if (string.tag == 'e') return refuse(out, string.bytes);
    if (string.tag == 'b' && (!parse_number(string.bytes, x.is_float, &old) || isinf(old)))
        return refuse(out, bytes_str(x.is_float ? ERROR_FLOAT : ERROR_INTEGER));
    long double wanted = old + x.by, sum = MIN(MAX(wanted, x.low), x.high), change = sum - old;
    if (sum != wanted && !x.saturates) {
        put_numbers(p, &x, old, 0, out);
        return ST_OK;
    }
    if (x.is_float ? !isfinite(change) : change < (long double)INT64_MIN || change > (long double)INT64_MAX)
        return refuse(out, BYTES_LIT("ERR applied increment would overflow"));
    st = store_sum(p, argv[1], &x, sum);
    put_numbers(p, &x, sum, change, out);
    return st;
}

BUILD(build_increx)
{
    struct increx x;
    return parse_increx(argv, argc, out, &x) == ST_OK ? command_program(out, "INCREX", run_increx, true) : ST_INVALID;
}

#define WRITE     (COMMAND_WRITE | COMMAND_WHOLE_KEYS)
#define GROWS     (WRITE | COMMAND_GROWS)
#define ROW_GROUP GROUP_STRING

const struct command commands_conditional[] = {
    DATA_ROW("delex", -2, ONE_SLOT, WRITE, KEYS(1, 1, 1, RW | DELETE), EVENT(GENERIC, "del"), NO_PARTS, build_delex),
    DATA_ROW("delifeq", 3, ONE_SLOT, WRITE, KEYS(1, 1, 1, RW | DELETE), EVENT(GENERIC, "del"), NO_PARTS, build_delifeq),
    DATA_ROW("digest", 2, ONE_SLOT, COMMAND_READONLY | COMMAND_WHOLE_KEYS, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT,
             NO_PARTS, build_digest),
    DATA_ROW("increx", -2, ONE_SLOT, GROWS, KEYS(1, 1, 1, RW | ACCESS | UPDATE), EVENT_VARIES(STRING), NO_PARTS,
             build_increx),
    DATA_ROW("msetex", -4, ONE_SLOT, GROWS | COMMAND_KEY_COUNT, KEYS(0, 0, 2, OW | UPDATE), EVENT(STRING, "set"),
             NO_PARTS, build_msetex),
    {.name = NULL},
};
