/* cmd_door_test.c - commands that the door answers itself: about the connection, the server, clients and tables.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "wire/resp/resp_bed_test_util.h"

/* ---- replies of the connection and server commands: as redis-server 7.0.15 sends them ---- */

static void test_replies(void **state)
{
    static const struct {
        const char *in, *out;
    } rows[] = {
        {"ping\r\n", "+PONG\r\n"},
        {"PING hello\r\n", "$5\r\nhello\r\n"},
        {"ping a b\r\n", "-ERR wrong number of arguments for 'ping' command\r\n"},
        {"echo hi\r\n", "$2\r\nhi\r\n"},
        {"echo\r\n", "-ERR wrong number of arguments for 'echo' command\r\n"},
        {"foo\r\n", "-ERR unknown command 'foo', with args beginning with: \r\n"},
        {"foo a b c\r\n", "-ERR unknown command 'foo', with args beginning with: 'a' 'b' 'c' \r\n"},
        {"foo \"\\r\\nx\"\r\n", "-ERR unknown command 'foo', with args beginning with: '  x' \r\n"},
        {"*1\r\n$0\r\n\r\n", "-ERR unknown command '', with args beginning with: \r\n"},
        {"latency x\r\n", "-ERR unknown command 'latency', with args beginning with: 'x' \r\n"},
        {"client|id\r\n", "-ERR unknown command 'client|id', with args beginning with: \r\n"},
        {"client\r\n", "-ERR wrong number of arguments for 'client' command\r\n"},
        {"client foo bar\r\n", "-ERR unknown subcommand 'foo'. Try CLIENT HELP.\r\n"},
        {"select 0\r\n", "+OK\r\n"},
        {"select a\r\n", "-ERR value is not an integer or out of range\r\n"},
        {"select 16\r\n", "-ERR DB index is out of range\r\n"},
        {"select 99999999999999\r\n", "-ERR value is out of range, value must between -2147483648 and 2147483647\r\n"},
        {"auth x\r\n",
         "-ERR AUTH <password> called without any password configured for the default user. Are you sure your "
         "configuration is correct?\r\n"},
        {"auth default y\r\n", "+OK\r\n"},
        {"auth other y\r\n", "-WRONGPASS invalid username-password pair or user is disabled.\r\n"},
        {"auth a b c\r\n", "-ERR syntax error\r\n"},
        {"hello 4\r\n", "-NOPROTO unsupported protocol version\r\n"},
        {"hello x\r\n", "-ERR Protocol version is not an integer or out of range\r\n"},
        {"hello 3 foo\r\n", "-ERR Syntax error in HELLO option 'foo'\r\n"},
        {"hello 3 auth\r\n", "-ERR Syntax error in HELLO option 'auth'\r\n"},
        {"hello 3 auth a b\r\n", "-WRONGPASS invalid username-password pair or user is disabled.\r\n"},
        {"hello 3 setname 'a b'\r\n", "-ERR Client names cannot contain spaces, newlines or special characters.\r\n"},
        {"hello\r\n",
         "*14\r\n$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$5\r\n7.4.0\r\n$5\r\nproto\r\n:2\r\n$2\r\nid\r\n"
         ":1\r\n$4\r\nmode\r\n$10\r\nstandalone\r\n$4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n*0\r\n"},
        {"client id\r\n", ":1\r\n"},
        {"client getname\r\n", "$-1\r\n"},
        {"client setname ab\r\n", "+OK\r\n"},
        {"client getname\r\n", "$2\r\nab\r\n"},
        {"client setname 'a b'\r\n", "-ERR Client names cannot contain spaces, newlines or special characters.\r\n"},
        {"client setname ''\r\n", "+OK\r\n"},
        {"client getname\r\n", "$-1\r\n"},
        {"client setinfo lib-name x\r\n", "+OK\r\n"},
        {"client setinfo lib-foo x\r\n", "-ERR Unrecognized option 'lib-foo'\r\n"},
        {"client kill 1.2.3.4:5\r\n", "-ERR No such client\r\n"},
        {"client kill id 0\r\n", "-ERR client-id should be greater than 0\r\n"},
        {"client kill id abc\r\n", "-ERR client-id should be greater than 0\r\n"},
        {"client kill type foo\r\n", "-ERR Unknown client type 'foo'\r\n"},
        {"client kill skipme maybe\r\n", "-ERR syntax error\r\n"},
        {"client kill id 999\r\n", ":0\r\n"},
        {"client kill user bob\r\n", "-ERR No such user 'bob'\r\n"},
        {"client kill foo bar\r\n", "-ERR syntax error\r\n"},
        {"client kill id\r\n", "-ERR No such client\r\n"},
        {"client list type foo\r\n", "-ERR Unknown client type 'foo'\r\n"},
        {"client list id 7 8\r\n", "$0\r\n\r\n"},
        {"client list id x\r\n", "-ERR Invalid client ID\r\n"},
        {"client list foo\r\n", "-ERR syntax error\r\n"},
        {"client list id\r\n", "-ERR syntax error\r\n"},
        {"client kill id -5\r\n", "-ERR client-id should be greater than 0\r\n"},
        {"client kill id 99 addr\r\n", "-ERR syntax error\r\n"},
        {"client kill id 99 user default addr 1.2.3.4:5 laddr 127.0.0.1:7001 type normal skipme no\r\n", ":0\r\n"},
        {"client unblock 1\r\n", ":0\r\n"},
        {"client unblock x\r\n", "-ERR value is not an integer or out of range\r\n"},
        {"client unblock 1 foo\r\n", "-ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR\r\n"},
        {"client no-evict foo\r\n", "-ERR syntax error\r\n"},
        {"client no-evict on\r\n", "+OK\r\n"},
        {"client no-touch on\r\n", "+OK\r\n"},
        {"client tracking foo\r\n", "-ERR syntax error\r\n"},
        {"client tracking off\r\n", "+OK\r\n"},
        {"client trackinginfo\r\n",
         "*6\r\n$5\r\nflags\r\n*1\r\n$3\r\noff\r\n$8\r\nredirect\r\n:-1\r\n$8\r\nprefixes\r\n*0\r\n"},
        {"client getredir\r\n", ":-1\r\n"},
        {"client caching yes\r\n",
         "-ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or "
         "OPTOUT mode enabled\r\n"},
        {"client unpause\r\n", "+OK\r\n"},
        {"client reply foo\r\n", "-ERR syntax error\r\n"},
        {"client reply on\r\n", "+OK\r\n"},
        {"command foo\r\n", "-ERR unknown subcommand 'foo'. Try COMMAND HELP.\r\n"},
        {"command info foo\r\n", "*1\r\n$-1\r\n"},
        {"command docs foo\r\n", "*0\r\n"},
        {"command getkeys get a\r\n", "*1\r\n$1\r\na\r\n"},
        {"command getkeys mset a b c d\r\n", "*2\r\n$1\r\na\r\n$1\r\nc\r\n"},
        {"command getkeys foo a b\r\n", "-ERR Invalid command specified\r\n"},
        {"command getkeys get a b\r\n", "-ERR Invalid number of arguments specified for command\r\n"},
        {"command getkeys ping a\r\n", "-ERR The command has no key arguments\r\n"},
        {"command getkeys get\r\n", "-ERR wrong number of arguments for 'command|getkeys' command\r\n"},
        {"command list foo\r\n", "-ERR syntax error\r\n"},
        {"command list filterby module x\r\n", "*0\r\n"},
        {"command list filterby pattern echo\r\n", "*1\r\n$4\r\necho\r\n"},
        {"config get save\r\n", "*2\r\n$4\r\nsave\r\n$0\r\n\r\n"},
        {"config get REQUEST-*\r\n", "*2\r\n$18\r\nrequest-timeout-ms\r\n$2\r\n42\r\n"},
        {"config get replicaof\r\n", "*2\r\n$9\r\nreplicaof\r\n$0\r\n\r\n"},
        {"config get foo\r\n", "*0\r\n"},
        {"config get\r\n", "-ERR wrong number of arguments for 'config|get' command\r\n"},
        {"config set foo bar\r\n", "-ERR Unknown option or number of arguments for CONFIG SET - 'foo'\r\n"},
        {"config set foo\r\n", "-ERR wrong number of arguments for 'config|set' command\r\n"},
        {"config set request-timeout-ms abc\r\n",
         "-ERR CONFIG SET failed (possibly related to argument 'request-timeout-ms') - "
         "argument couldn't be parsed into an integer\r\n"},
        {"config set request-timeout-ms 1 request-timeout-ms 2\r\n",
         "-ERR CONFIG SET failed (possibly related to argument 'request-timeout-ms') - duplicate parameter\r\n"},
        {"config set request-timeout-ms 9\r\n", "+OK\r\n"},
        {"config get request-timeout-ms\r\n", "*2\r\n$18\r\nrequest-timeout-ms\r\n$1\r\n9\r\n"},
        {"config rewrite\r\n", "-ERR The server is running without a config file\r\n"},
        {"config resetstat\r\n", "+OK\r\n"},
        {"config foo\r\n", "-ERR unknown subcommand 'foo'. Try CONFIG HELP.\r\n"},
        {"time\r\n", "*2\r\n$10\r\n1700000000\r\n$6\r\n123000\r\n"},
        {"info foo\r\n", "$0\r\n\r\n"},
        {"info cluster\r\n", "$30\r\n# Cluster\r\ncluster_enabled:0\r\n\r\n"},
        {"info keyspace\r\n", "$24\r\n# Keyspace\r\ndb0:keys=1\r\n\r\n"},
        {"cluster\r\n", "-ERR wrong number of arguments for 'cluster' command\r\n"},
        {"cluster foo\r\n", "-ERR unknown subcommand 'foo'. Try CLUSTER HELP.\r\n"},
        {"cluster keyslot 123456789\r\n", ":12739\r\n"},
        {"cluster myid\r\n", "$40\r\n0000000000000000000000000000000000000001\r\n"},
        {"cluster slots\r\n",
         "*1\r\n*4\r\n:0\r\n:16383\r\n*4\r\n$8\r\n10.0.0.1\r\n:7001\r\n$"
         "40\r\n0000000000000000000000000000000000000001\r\n*0\r\n"
         "*4\r\n$8\r\n10.0.0.2\r\n:7002\r\n$40\r\n0000000000000000000000000000000000000002\r\n*0\r\n"},
        {"cluster nodes\r\n",
         "$223\r\n0000000000000000000000000000000000000001 10.0.0.1:7001@7001 myself,master - 0 0 7 connected 0-16383\n"
         "0000000000000000000000000000000000000002 10.0.0.2:7002@7002 slave "
         "0000000000000000000000000000000000000001 0 0 7 connected\n\r\n"},
        {"cluster replicas 0000000000000000000000000000000000000001\r\n",
         "*1\r\n$122\r\n0000000000000000000000000000000000000002 10.0.0.2:7002@7002 slave "
         "0000000000000000000000000000000000000001 0 0 7 connected\r\n"},
        {"cluster replicas xyz\r\n", "-ERR Unknown node xyz\r\n"},
        {"cluster countkeysinslot 99999\r\n", "-ERR Invalid slot\r\n"},
        {"cluster countkeysinslot 12182\r\n", ":0\r\n"},
        {"readonly\r\n", "+OK\r\n"},
        {"readwrite\r\n", "+OK\r\n"},
        {"asking\r\n", "+OK\r\n"},
        {"wait x 0\r\n", "-ERR value is not an integer or out of range\r\n"},
        {"wait 0 -1\r\n", "-ERR timeout is negative\r\n"},
        {"wait 0 x\r\n", "-ERR timeout is not an integer or out of range\r\n"},
        {"wait 0 0\r\n", ":1\r\n"},
        {"reset\r\n", "+RESET\r\n"},
        {"*0\r\n*-1\r\n\r\nping\r\n", "+PONG\r\n"},
    };
    struct bed b;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) ask(s, rows[i].in, rows[i].out);
    ask(s, "quit\r\n", "+OK\r\n");
    assert_true(s->closed);
    fake_stream_free(s);
    bed_close(&b);
}

static void test_protocol_error_closes(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    ask(s, "ping\r\n*1\r\n+4\r\nping\r\n", "+PONG\r\n-ERR Protocol error: expected '$', got '+'\r\n");
    assert_true(s->closed);
    fake_stream_free(s);
    s = client_new(&b);
    ask(s, "POST / HTTP/1.1\r\nping\r\n", ""); /* a browser made to talk to us */
    assert_true(s->closed);
    fake_stream_free(s);
    bed_close(&b);
}

static void test_resp3(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    ask(s, "hello 3 auth default x setname me\r\n",
        "%7\r\n$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$5\r\n7.4.0\r\n$5\r\nproto\r\n:3\r\n$2\r\nid\r\n:1\r\n$"
        "4\r\nmode\r\n"
        "$10\r\nstandalone\r\n$4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n*0\r\n");
    ask(s, "get nokey\r\n", "_\r\n");
    ask(s, "client getname\r\n", "$2\r\nme\r\n");
    say(s, "hset h f v\r\nhgetall h\r\n");
    fake_gate_answer_all(&b.gate);
    assert_said(s, ":1\r\n%1\r\n$1\r\nf\r\n$1\r\nv\r\n");
    ask(s, "config get save\r\n", "%1\r\n$4\r\nsave\r\n$0\r\n\r\n");
    ask(s, "info foo\r\n", "=4\r\ntxt:\r\n");
    ask(s, "client trackinginfo\r\n",
        "%3\r\n$5\r\nflags\r\n~1\r\n$3\r\noff\r\n$8\r\nredirect\r\n:-1\r\n$8\r\nprefixes\r\n*0\r\n");
    ask(s, "command info get\r\n",
        "*1\r\n*10\r\n$3\r\nget\r\n:2\r\n~2\r\n+readonly\r\n+fast\r\n:1\r\n:1\r\n:1\r\n~3\r\n+@read\r\n+@fast\r\n+@"
        "string\r\n~0\r\n"
        "~1\r\n%3\r\n$5\r\nflags\r\n~2\r\n+RO\r\n+access\r\n$12\r\nbegin_search\r\n%2\r\n$4\r\ntype\r\n$5\r\nindex\r\n$"
        "4\r\nspec\r\n"
        "%1\r\n$5\r\nindex\r\n:1\r\n$9\r\nfind_keys\r\n%2\r\n$4\r\ntype\r\n$5\r\nrange\r\n$4\r\nspec\r\n%3\r\n$"
        "7\r\nlastkey\r\n:0\r\n"
        "$7\r\nkeystep\r\n:1\r\n$5\r\nlimit\r\n:0\r\n~0\r\n");
    ask(s, "reset\r\nget nokey\r\n", "+RESET\r\n$-1\r\n");
    ask(s, "hello 2\r\nhello 3\r\n*1\r\n", /* a protocol change in a pipeline; an unfinished command */
        "*14\r\n$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$5\r\n7.4.0\r\n$5\r\nproto\r\n:2\r\n$2\r\nid\r\n:"
        "1\r\n$4\r\nmode\r\n"
        "$10\r\nstandalone\r\n$4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n*0\r\n"
        "%7\r\n$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$5\r\n7.4.0\r\n$5\r\nproto\r\n:3\r\n$2\r\nid\r\n:1\r\n$"
        "4\r\nmode\r\n"
        "$10\r\nstandalone\r\n$4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n*0\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

/* ---- CLIENT ---- */

static void test_client_reply(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    ask(s, "client reply off\r\nping\r\nclient reply skip\r\nping\r\nping\r\nclient reply on\r\nping\r\n",
        "+OK\r\n+PONG\r\n");
    ask(s, "client reply skip\r\nping\r\nping\r\n", "+PONG\r\n");
    ask_all(&b, s, "client reply skip\r\nset a 1\r\nget a\r\n", "$1\r\n1\r\n");
    ask_all(
        &b, s,
        "client reply off\r\nset a 2\r\nmset a 3 b 4\r\nfoo\r\nmulti\r\nincr a\r\nexec\r\nclient reply on\r\nget a\r\n",
        "+OK\r\n$1\r\n4\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

static void test_client_list_and_kill(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b), *t = client_new(&b);
    ask(t, "client setname two\r\n", "+OK\r\n");
    say(t, "set a 1\r\n");
    b.env.now_ns += 5 * NS_PER_S;
    say(s, "client list id 2\r\n");
    fake_settle(&b.env);
    buf_put_u8(&s->sent, 0);
    assert_non_null(
        strstr((char *)s->sent.p,
               "\r\nid=2 addr=127.0.0.1:43210 laddr=127.0.0.1:7001 name=two age=5 idle=5 flags=N db=0 sub=0 "
               "psub=0 ssub=0 multi=-1 watch=0 pending=1 qbuf=0 omem=0 events=r cmd=set user=default "
               "redir=-1 resp=2 qbuf-free="));
    assert_non_null(strstr((char *)s->sent.p, " argv-mem=0 multi-mem=0 obl=0 oll=0 tot-mem="));
    buf_clear(&s->sent);
    ask(s, "client kill id 2\r\n", ":1\r\n");
    assert_true(t->closed);
    fake_gate_answer_all(&b.gate);
    ask(s, "client kill type normal skipme no\r\n", ":1\r\n");
    assert_true(s->closed);
    bed_close(&b);
    fake_stream_free(s);
    fake_stream_free(t);
}

/* A node of two shards: rounds go over both doors, and come back when the test lets them. */
struct doors {
    struct resp_door *all[2];
    struct resp_round *under_way;
};

static void hold_round(void *ctx, struct resp_round *r)
{
    struct doors *d = ctx;
    assert_null(d->under_way);
    d->under_way = r;
}

static void end_round(struct doors *d)
{
    struct resp_round *r = d->under_way;
    assert_non_null(r);
    d->under_way = NULL;
    for (size_t i = 0; i < 2; i++) r->visit(r, d->all[i]);
    r->done(r);
}

static const char *said(struct fake_stream *s)
{
    fake_settle(s->fake);
    buf_put_u8(&s->sent, 0);
    s->sent.n = 0;
    return (const char *)s->sent.p;
}

static void test_client_commands_see_all_shards(void **state)
{
    struct bed b;
    struct doors doors = {0};
    bed_init(&b, 1);
    b.config.go_round = hold_round;
    b.config.ctx = &doors;
    b.config.client_id_step = 2;
    bed_open(&b);
    doors.all[0] = b.door;
    struct resp_door_config other = b.config;
    other.client_id_first = 2;
    doors.all[1] = resp_door_new(&other);
    struct fake_stream *s = client_new(&b), *t = fake_stream_new(&b.env), *u = fake_stream_new(&b.env);
    resp_conn_new(doors.all[1], &t->stream, bytes_of(NULL, 0)); /* id 2 */
    resp_conn_new(doors.all[1], &u->stream, bytes_of(NULL, 0)); /* id 4 */

    say(s, "client list\r\nping\r\n");
    assert_said(s, ""); /* nothing passes it */
    end_round(&doors);
    const char *text = said(s);
    assert_non_null(strstr(text, "id=1 "));
    assert_non_null(strstr(text, "id=2 "));
    assert_non_null(strstr(text, "id=4 "));
    assert_non_null(strstr(text, "\r\n+PONG\r\n"));
    say(s, "client list id 4 77 1\r\n");
    end_round(&doors);
    text = said(s);
    assert_non_null(strstr(text, "id=1 "));
    assert_null(strstr(text, "id=2 "));
    assert_non_null(strstr(text, "id=4 "));
    say(s, "client list type replica\r\n");
    end_round(&doors);
    assert_said(s, "$0\r\n\r\n");

    say(s, "client kill id 4\r\n");
    end_round(&doors);
    assert_said(s, ":1\r\n");
    assert_true(u->closed);
    assert_false(t->closed);
    say(s, "client kill laddr 1.1.1.1:1\r\n");
    end_round(&doors);
    assert_said(s, ":0\r\n");
    say(s, "client kill type pubsub\r\n");
    end_round(&doors);
    assert_said(s, ":0\r\n");
    say(s, "client kill 127.0.0.1:43210\r\n"); /* all have that address here: one goes */
    end_round(&doors);
    assert_said(s, "+OK\r\n");
    assert_true(s->closed);
    assert_false(t->closed);

    struct fake_stream *v = client_new(&b); /* one that is gone before its round is back */
    say(v, "client kill user default\r\n");
    fake_end(v, ST_CLOSED);
    fake_settle(&b.env);
    end_round(&doors);
    fake_settle(&b.env);
    assert_true(t->closed);

    struct fake_stream *w = client_new(&b);
    say(w, "multi\r\nping\r\nclient kill id 1\r\nclient kill type normal skipme yes\r\nexec\r\n");
    end_round(&doors);
    end_round(&doors);
    assert_said(w, "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n+PONG\r\n:0\r\n:0\r\n");
    struct fake_stream *x = client_new(&b); /* gone in the middle */
    say(x, "multi\r\nclient kill id 1\r\nping\r\nexec\r\n");
    fake_end(x, ST_CLOSED);
    fake_settle(&b.env);
    end_round(&doors);
    fake_settle(&b.env);
    resp_door_free(doors.all[1]);
    bed_close(&b);
    struct fake_stream *all[] = {s, t, u, v, w, x};
    for (size_t i = 0; i < ARRAY_COUNT(all); i++) fake_stream_free(all[i]);
}

/* ---- TABLE ---- */

/* Each connection has its table; one that was dropped is refused, and so is another one of its name until it is chosen. */
static void test_tables(void **state)
{
    struct bed b;
    bed_init(&b, 2);
    bed_open(&b);
    struct fake_stream *s = client_new(&b), *other = client_new(&b);
    ask_all(&b, s, "table create t hash-of until:/ partitions 4\r\ntable use t\r\n", "+OK\r\n+OK\r\n");
    ask_all(&b, s, "mset a/1 x a/2 y\r\nrename a/1 a/3\r\nrename a/2 b/2\r\n",
            "+OK\r\n+OK\r\n-CROSSSLOT Keys in request don't hash to the same slot\r\n");
    ask_all(&b, other, "dbsize\r\ntable use t\r\nget a/3\r\n", ":0\r\n+OK\r\n$1\r\nx\r\n");
    ask_all(&b, s, "table create one partitioning single\r\ntable use one\r\n", "+OK\r\n+OK\r\n");
    ask_all(&b, s, "mset a 1 b 2\r\nmulti\r\nincr a\r\nincr b\r\nexec\r\n",
            "+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:2\r\n:3\r\n");
    ask_all(&b, s, "watch a\r\nselect 0\r\nmulti\r\nset a 1\r\nexec\r\n",
            "+OK\r\n+OK\r\n+OK\r\n+QUEUED\r\n-ERR not executed: what is watched is in another table\r\n");
    ask_all(&b, s, "multi\r\nselect 1\r\ndiscard\r\n",
            "+OK\r\n-ERR Command not allowed inside a transaction\r\n+OK\r\n");
    ask_all(&b, s, "table alter one value-max 5\r\ntable use one\r\nset a 12345\r\nset a 123456\r\n",
            "+OK\r\n+OK\r\n+OK\r\n-ERR not executed: an argument has 6 bytes, and the table's value-max is 5\r\n");
    ask_all(&b, other, "set a 123456\r\nselect 0\r\nset a 123456\r\ntable use t\r\n", "+OK\r\n+OK\r\n+OK\r\n+OK\r\n");
    ask_all(&b, s, "table drop t\r\ntable create t\r\n", "+OK\r\n+OK\r\n");
    ask_all(&b, other, "get a/3\r\nset a/3 y\r\n",
            "-ERR not executed: the test says so\r\n-ERR not executed: the test says so\r\n");
    ask_all(&b, other, "dbsize\r\n", "-ERR not executed: its table was dropped\r\n");
    ask_all(&b, other, "table use t\r\nget a/3\r\nflushall\r\n", "+OK\r\n$-1\r\n+OK\r\n");
    ask_all(&b, s, "table use one\r\ndbsize\r\nreset\r\nselect 1\r\ndbsize\r\n",
            "+OK\r\n:0\r\n+RESET\r\n+OK\r\n:0\r\n");
    bed_close(&b);
    fake_stream_free(s);
    fake_stream_free(other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_replies),
        cmocka_unit_test(test_protocol_error_closes),
        cmocka_unit_test(test_resp3),
        cmocka_unit_test(test_client_reply),
        cmocka_unit_test(test_client_list_and_kill),
        cmocka_unit_test(test_client_commands_see_all_shards),
        cmocka_unit_test(test_tables),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
