/* resp_bed_test_util.h - a door on a fake gate and fake streams, for tests of what clients are answered.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Include it, behind cmocka.h, in one file of a test program. */
#ifndef CAIRN_WIRE_RESP_RESP_BED_TEST_UTIL_H
#define CAIRN_WIRE_RESP_RESP_BED_TEST_UTIL_H

#include "env/fake_env_test_util.h"
#include "router/gate/fake_gate_test_util.h"
#include "wire/intake.h"
#include "wire/resp/resp_conn.h"
#include "wire/resp/resp_internal.h"

struct bed {
    struct fake_env env;
    struct gate gate;
    struct resp_door *door;
    struct resp_door_config config;
};

static inline void bed_init(struct bed *b, unsigned partitions)
{
    fake_env_init(&b->env);
    fake_gate_init(&b->gate, &b->env.loop, partitions);
    resp_door_config_init(&b->config);
    b->config.gate = &b->gate;
    strcpy(b->config.laddr, "127.0.0.1:7001");
    b->door = NULL;
}

static inline void bed_open(struct bed *b) { b->door = resp_door_new(&b->config); }

static inline void bed_close(struct bed *b)
{
    resp_door_close_all(b->door);
    fake_gate_answer_all(&b->gate);
    fake_settle(&b->env);
    assert_int_equal(resp_door_busy(b->door), 0);
    assert_int_equal(b->env.streams, 0);
    resp_door_free(b->door);
    fake_gate_deinit(&b->gate);
}

static inline struct fake_stream *client_new(struct bed *b)
{
    struct fake_stream *s = fake_stream_new(&b->env);
    resp_conn_new(b->door, &s->stream, bytes_of(NULL, 0));
    return s;
}

static inline struct resp_conn *conn_of(struct fake_stream *s) { return intake_context(s->ctx); }
static inline void say(struct fake_stream *s, const char *text) { fake_receive(s, bytes_str(text)); }

/* What came back since the last look. */
static inline void assert_said(struct fake_stream *s, const char *expected)
{
    fake_settle(s->fake);
    buf_put_u8(&s->sent, 0);
    assert_string_equal((char *)s->sent.p, expected);
    buf_clear(&s->sent);
}

static inline void ask(struct fake_stream *s, const char *text, const char *expected)
{
    say(s, text);
    assert_said(s, expected);
}

static inline void fake_advance_seconds(struct bed *b, unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++) {
        b->env.now_ns += NS_PER_S;
        resp_door_tick(b->door);
        fake_settle(&b->env);
    }
}

static inline void settle_all(struct bed *b)
{
    for (fake_settle(&b->env); b->gate.waiting_count != 0; fake_settle(&b->env))
        fake_gate_answer(&b->gate, b->gate.waiting_count - 1, ST_OK, true);
}

static inline void ask_all(struct bed *b, struct fake_stream *s, const char *text, const char *expected)
{
    say(s, text);
    settle_all(b);
    assert_said(s, expected);
}

#endif
