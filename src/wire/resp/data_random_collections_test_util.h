/* data_random_collections_test_util.h - random commands on lists, sorted sets and HyperLogLogs. Part of data_random_test_util.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A command is drawn from a table of forms, in which a word that begins with % stands for a random argument. */
#ifndef CAIRN_WIRE_RESP_DATA_RANDOM_COLLECTIONS_TEST_UTIL_H
#define CAIRN_WIRE_RESP_DATA_RANDOM_COLLECTIONS_TEST_UTIL_H

/* One of the words between bars; nothing if that word is empty. */
static inline void word_among(struct data_command *c, struct rng *r, struct bytes choices)
{
    size_t count = 1, at = 0;
    for (size_t i = 0; i < choices.n; i++) count += choices.p[i] == '|';
    for (uint64_t skip = rng_below(r, count); skip != 0; at++) skip -= choices.p[at] == '|';
    size_t end = at;
    while (end < choices.n && choices.p[end] != '|') end++;
    if (end != at) word(c, bytes_of(choices.p + at, end - at));
}

/* Some are too long to lie in a list's nodes, and few of these fill a sorted set's. */
static inline void word_element(struct data_command *c, struct rng *r, const char *prefix)
{
    char text[700];
    unsigned number = (unsigned)rng_below(r, rng_chance(r, 2) ? 8 : 2000);
    snprintf(text, sizeof text, "%s%0*u", prefix, number % 7 == 3 ? 600 : 1, number);
    word(c, bytes_str(text));
}

static inline void word_score(struct data_command *c, struct rng *r, const char *prefix)
{
    char text[32];
    if (rng_chance(r, 30)) snprintf(text, sizeof text, "%s%s", prefix, rng_chance(r, 2) ? "inf" : "-inf");
    else snprintf(text, sizeof text, "%s%d.%u", prefix, (int)rng_below(r, 40) - 9, (unsigned)rng_below(r, 3) * 3 + 1);
    word(c, bytes_str(text));
}

static inline void word_collection_key(struct data_command *c, struct rng *r, const char *names)
{
    if (rng_chance(r, 25)) word_key(c, r);
    else word_among(c, r, bytes_str(names));
}

static inline void word_placeholder(struct data_command *c, struct rng *r, char kind)
{
    switch (kind) {
    case 'l': word_collection_key(c, r, "{t}l1|{t}l2"); break;
    case 'z': word_collection_key(c, r, "{t}z1|{t}z2"); break;
    case 'u': word_collection_key(c, r, "{t}z1|{t}z2|{t}z3|{t}u1"); break;
    case 'p': word_among(c, r, BYTES_LIT("{t}p1|{t}p2|{t}p3")); break;
    case 'e': word_element(c, r, ""); break;
    case 's': word_score(c, r, ""); break;
    case 'b': word_score(c, r, rng_chance(r, 2) ? "(" : ""); break;
    case 'x':
        rng_chance(r, 4) ? word_among(c, r, BYTES_LIT("-|+")) : word_element(c, r, rng_chance(r, 2) ? "(" : "[");
        break;
    case 'n': word_i64(c, (int64_t)rng_below(r, 6)); break;
    case 'i': word_i64(c, rng_chance(r, 2) ? (int64_t)rng_below(r, 12) - 6 : some_i64(r) / 4); break;
    case 'E':
        for (uint64_t n = 1 + rng_below(r, 50); n > 0; n--) word_element(c, r, "");
        break;
    default: /* 'S': scores and members; '0': members whose score is 0 */
        for (uint64_t n = 1 + rng_below(r, 28); n > 0; n--) {
            kind == 'S' ? word_score(c, r, "") : words(c, "0");
            word_element(c, r, "");
        }
    }
}

static inline void random_collection(struct data_command *c, struct rng *r)
{
    static const char *const forms[] = {
        "LPUSH|RPUSH %l %E",
        "LPUSH|RPUSH %l %E",
        "LPUSHX|RPUSHX %l %e",
        "LPOP|RPOP %l",
        "LPOP|RPOP %l %n",
        "LMPOP 2 %l %l LEFT|RIGHT COUNT 1|3|70",
        "LMOVE %l %l LEFT|RIGHT LEFT|RIGHT",
        "RPOPLPUSH %l %l",
        "LLEN %l",
        "LRANGE %l %i %i",
        "LRANGE %l 0 -1",
        "LINDEX %l %i",
        "LSET %l %i %e",
        "LINSERT %l BEFORE|AFTER %e %e",
        "LREM %l %i %e",
        "LTRIM %l %n -1|-2|-60|300",
        "LPOS %l %e RANK 1|2|-1|-3 COUNT %n MAXLEN 0|50",
        "LPOS %l %e",
        "SORT {t}l1 |DESC |ALPHA LIMIT %n 9",
        "ZADD %z %S",
        "ZADD %z |NX|XX|GT|LT |CH %S",
        "ZADD %z |NX|XX|GT|LT INCR %s %e",
        "ZINCRBY %z %s %e",
        "ZREM %z %e %e %e",
        "ZCARD %z",
        "ZSCORE|ZRANK|ZREVRANK %z %e",
        "ZMSCORE %z %e %e",
        "ZRANGE|ZREVRANGE %z %i %i |WITHSCORES",
        "ZRANGE %u 0 -1 WITHSCORES",
        "ZRANGE %z %b %b BYSCORE |REV LIMIT %i %i |WITHSCORES",
        "ZRANGEBYSCORE|ZREVRANGEBYSCORE %z %b %b |WITHSCORES",
        "ZCOUNT %z %b %b",
        "ZREMRANGEBYRANK %z %n 3|9|60",
        "ZREMRANGEBYSCORE %z %b 2|(-3",
        "ZRANGESTORE {t}z3 %z %b %b BYSCORE |REV",
        "ZPOPMIN|ZPOPMAX %z |0|2|40",
        "ZMPOP 2 %z %z MIN|MAX COUNT 1|3",
        "ZUNION|ZINTER 2 %u %u WEIGHTS %s 1|2 AGGREGATE SUM|MIN|MAX |WITHSCORES",
        "ZUNIONSTORE|ZINTERSTORE|ZDIFFSTORE {t}z3 2 %u %u",
        "ZDIFF 2 %u %u |WITHSCORES",
        "ZINTERCARD 2 %u %u LIMIT %n",
        "ZADD {t}lex %0",
        "ZRANGEBYLEX|ZREVRANGEBYLEX {t}lex %x %x LIMIT %n %i",
        "ZLEXCOUNT {t}lex %x %x",
        "ZREMRANGEBYLEX {t}lex %x [12",
        "PFADD %p %E",
        "PFCOUNT %p |{t}p1",
        "PFMERGE %p %p %p",
    };
    for (const char *form = forms[rng_below(r, ARRAY_COUNT(forms))]; *form != 0;) {
        size_t n = strcspn(form, " ");
        if (form[0] == '%') word_placeholder(c, r, form[1]);
        else word_among(c, r, bytes_of(form, n));
        form += n + (form[n] == ' ');
    }
}

#endif
