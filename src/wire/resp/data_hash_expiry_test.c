/* data_hash_expiry_test.c - random commands on a hash whose fields expire, with rare sweeps, against a table of fields.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <inttypes.h>
#include <stdio.h>

#include "model/kv/kv_check.h"
#include "wire/resp/data_test_util.h"

enum { FIELDS_MAX = 600 };

struct bed {
    struct data data;
    struct buf result;
    struct reader in;
    unsigned field_count;
    struct field {
        bool stored;
        int64_t value;
        uint64_t deadline_ms; /* 0: none */
    } fields[FIELDS_MAX];
};

/* Returns the front of the result. */
__attribute__((format(printf, 2, 3))) static struct result ask(struct bed *b, const char *format, ...)
{
    char line[200];
    struct buf words = {0}, body = {0};
    struct bytes argv[DATA_ARGS_MAX];
    struct command_op op = {.body = &body};
    struct result front;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    buf_clear(&b->result);
    assert_true(data_build(&b->data, argv, data_split(line, &words, argv), &op, &b->result));
    assert_int_equal(data_op(&b->data, op.opcode, op.flags, buf_view(&body), &b->result), ST_OK);
    b->in = reader_of(buf_view(&b->result));
    assert_true(result_next(&b->in, &front) && front.tag != 'e');
    buf_deinit(&words);
    buf_deinit(&body);
    return front;
}

static struct result next(struct bed *b)
{
    struct result result;
    assert_true(result_next(&b->in, &result));
    return result;
}

static bool lives(const struct bed *b, const struct field *f)
{
    return f->stored && (f->deadline_ms == 0 || f->deadline_ms > b->data.now_ms);
}

/* Returns whether more is left. */
static bool sweep(struct bed *b)
{
    struct buf body = {0};
    struct point at;
    place_of(b->data.view.base.by, BYTES_LIT("h"), &at);
    kv_build_expire_sweep(&body, &at, 1, 10);
    buf_clear(&b->result);
    assert_int_equal(data_op(&b->data, KV_EXPIRE_SWEEP, 0, buf_view(&body), &b->result), ST_OK);
    buf_deinit(&body);
    b->in = reader_of(buf_view(&b->result));
    next(b);
    next(b);
    return next(b).number != 0;
}

static void check_rows(struct bed *b)
{
    struct error err = {0};
    b->data.view.base.ts = b->data.clock.last;
    if (kv_check(&b->data.view.base, &err) != ST_OK) fail_msg("%s", err.text);
}

static void check_whole(struct bed *b)
{
    uint64_t count = 0, number = 0;
    for (unsigned i = 0; i < b->field_count; i++) count += lives(b, &b->fields[i]);
    assert_int_equal(ask(b, "HLEN h").number, count);
    assert_int_equal(ask(b, "EXISTS h").number, count != 0);
    assert_int_equal(ask(b, "KEYS *").count, count != 0);
    assert_int_equal(ask(b, "HRANDFIELD h 1000").count, count);
    ask(b, "HSCAN h 0 COUNT 1000 NOVALUES");
    next(b);
    assert_int_equal(next(b).count, count);
    assert_int_equal(ask(b, "HGETALL h").count, count);
    for (int64_t value = 0; count != 0; count--) {
        assert_true(bytes_to_u64(next(b).bytes, &number) && bytes_to_i64(next(b).bytes, &value));
        assert_true(lives(b, &b->fields[number]) && b->fields[number].value == value);
    }
    if (ask(b, "HRANDFIELD h").tag == 'b') {
        b->in = reader_of(buf_view(&b->result));
        assert_true(bytes_to_u64(next(b).bytes, &number) && lives(b, &b->fields[number]));
    }
    check_rows(b);
}

static void change_field(struct bed *b, struct rng *rng, bool all_expire)
{
    unsigned i = (unsigned)rng_below(rng, b->field_count);
    struct field *f = &b->fields[i];
    uint64_t at_ms = b->data.now_ms + rng_below(rng, 4 * b->field_count);
    bool was = lives(b, f);
    if (!was) *f = (struct field){0};
    switch (rng_below(rng, all_expire ? 5 : 11)) {
    case 0:
    case 1:
        assert_int_equal(ask(b, "HSETEX h PXAT %" PRIu64 " FIELDS 1 %u 7", at_ms, i).number, 1);
        *f = (struct field){true, 7, at_ms};
        break;
    case 2:
        ask(b, "HPEXPIREAT h %" PRIu64 " FIELDS 1 %u", at_ms, i);
        assert_int_equal(next(b).number, !was ? -2 : at_ms == b->data.now_ms ? 2 : 1);
        f->deadline_ms = at_ms;
        break;
    case 3:
        assert_int_equal(ask(b, "HDEL h %u %u", i, i).number, was);
        f->stored = false;
        break;
    case 4:
        ask(b, "HGETEX h PXAT %" PRIu64 " FIELDS 1 %u", at_ms, i);
        assert_int_equal(next(b).tag, was ? 'b' : 'n');
        f->deadline_ms = at_ms;
        break;
    case 5:
        assert_int_equal(ask(b, "HSET h %u 1", i).number, !was);
        *f = (struct field){true, 1};
        break;
    case 6:
        assert_int_equal(ask(b, "HINCRBY h %u 1", i).number, ++f->value);
        f->stored = true;
        break;
    case 7:
        ask(b, "HINCRBYFLOAT h %u 2", i);
        *f = (struct field){true, f->value + 2, f->deadline_ms};
        break;
    case 8:
        ask(b, "HPERSIST h FIELDS 1 %u", i);
        assert_int_equal(next(b).number, !was ? -2 : f->deadline_ms == 0 ? -1 : 1);
        f->deadline_ms = 0;
        break;
    case 9:
        assert_int_equal(ask(b, "HSETNX h %u 0", i).number, !was);
        f->stored = true;
        break;
    default: assert_int_equal(ask(b, "HSETEX h FXX KEEPTTL FIELDS 1 %u 3", i).number, was); f->value = 3;
    }
    ask(b, "HPEXPIRETIME h FIELDS 1 %u", i);
    assert_int_equal(next(b).number, !lives(b, f) ? -2 : f->deadline_ms == 0 ? -1 : (int64_t)f->deadline_ms);
}

static void run_seed(uint64_t seed, unsigned field_count)
{
    struct bed b = {.field_count = field_count};
    struct rng rng;
    rng_init(&rng, seed);
    data_init(&b.data, 1700000000000);
    for (unsigned step = 0; step < 3000; step++) {
        b.data.now_ms += rng_below(&rng, 3);
        change_field(&b, &rng, seed % 2 == 0);
        if (rng_below(&rng, 1 + field_count / 4) == 0) check_whole(&b);
        if (rng_below(&rng, 100) == 0) sweep(&b);
    }
    data_deinit(&b.data);
    buf_deinit(&b.result);
}

static void test_random_commands(void **state)
{
    for (uint64_t seed = 0; seed < 6; seed++) run_seed(seed, seed < 2 ? 3 : seed < 4 ? 20 : FIELDS_MAX);
}

static void test_sweep_goes_in_steps(void **state)
{
    struct bed b = {0};
    unsigned sweeps = 1;
    data_init(&b.data, 1700000000000);
    ask(&b, "HSET h lasting 1");
    for (unsigned i = 0; i < 2500; i++) ask(&b, "HSETEX h PX 10 FIELDS 1 %u 1", i);
    b.data.now_ms += 10;
    for (; sweep(&b); sweeps++) assert_int_equal(ask(&b, "HLEN h").number, 1);
    assert_int_equal(sweeps, 3);
    assert_int_equal(b.data.view.base.counters->expires, 0);
    check_rows(&b);
    data_deinit(&b.data);
    buf_deinit(&b.result);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_random_commands),
                                       cmocka_unit_test(test_sweep_goes_in_steps)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
