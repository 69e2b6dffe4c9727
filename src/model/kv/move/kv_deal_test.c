/* kv_deal_test.c - streams that are dealt to places, or gathered from them, while clients go on, have in the end what their sources have.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mutation.h"
#include "model/kv/kv_test_util.h"
#include "model/kv/move/kv_deal.h"
#include "model/kv/move/kv_handover.h"
#include "model/kv/stream/kv_stream.h"

enum { KEYS = 3, GROUPS = 3, RECENT = 16 };
#define ZERO ((struct kv_id){0})

/* Each table is one partition. */
struct world {
    struct kv_bench from, to;
    struct rng rng;
    struct buf cursor;
    struct kv_id recent[KEYS][RECENT];
    size_t entry_bytes;
    unsigned taken_again; /* TAKEs that had to be repeated */
};

static unsigned places_of(const struct kv_bench *b) { return b->m.base.by.kind == DEALT ? b->m.base.by.argument : 1; }

static const char *run_in(struct kv_bench *b, unsigned place, uint16_t opcode)
{
    bool dealt = b->m.base.by.kind == DEALT;
    b->slot = dealt ? dealt_slot(b->m.base.by, place) : 0;
    return bench_run(b, opcode, dealt ? OP_PLACED : 0);
}

static void tell(struct world *w, struct kv_bench *b, enum handover_state state)
{
    kv_build_handover(&b->body, &(struct handover){.state = (uint8_t)state, .by = w->to.m.base.by, .to = 9, .run = 1},
                      0);
    assert_int_equal(bench_run(b, KV_HANDOVER, 0)[0], '[');
}

static void world_init(struct world *w, uint64_t seed, struct partitioner from, struct partitioner to)
{
    *w = (struct world){.entry_bytes = 8};
    rng_init(&w->rng, seed);
    bench_init_by(&w->from, 1, from);
    bench_init_by(&w->to, 9, to);
    tell(w, &w->to, HANDOVER_TAKING);
}

static void world_deinit(struct world *w)
{
    bench_deinit(&w->from);
    bench_deinit(&w->to);
    buf_deinit(&w->cursor);
}

/* ---- what clients do ---- */

static struct bytes name_of(unsigned number) { return bytes_of(&"abc"[number], 1); }

static struct kv_id add(struct world *w, struct kv_bench *b, unsigned key, unsigned place, struct kv_id given)
{
    static const uint8_t filler[4096];
    const struct bytes pair[] = {bytes_of(&b->ts, sizeof b->ts), bytes_of(filler, w->entry_bytes)};
    uint8_t how = given.ms != 0 ? KV_ID_GIVEN : b->m.base.by.kind == DEALT ? KV_ID_DEALT : KV_ID_AUTO;
    unsigned long long ms = 0, seq = 0;
    kv_build_xadd(&b->body, name_of(key), 0, how, given.ms != 0 ? given : (struct kv_id){0, place},
                  &(struct kv_trim){0}, pair, 1);
    assert_int_equal(sscanf(run_in(b, place, KV_XADD), "\"%llu-%llu", &ms, &seq), 2);
    return (struct kv_id){ms, seq};
}

/* What a door asks of all places comes to one at a time here: the rest may be late, or never come. */
static void client(struct world *w)
{
    struct kv_bench *b = &w->from;
    struct rng *rng = &w->rng;
    unsigned k = (unsigned)rng_below(rng, KEYS), place = (unsigned)rng_below(rng, places_of(b));
    struct bytes key = name_of(k), group = name_of((unsigned)rng_below(rng, GROUPS));
    struct bytes consumer = name_of((unsigned)rng_below(rng, 3));
    struct kv_id *id = &w->recent[k][rng_below(rng, RECENT)];
    unsigned of_id = kv_id_place((struct partitioner){DEALT, (uint16_t)places_of(b)}, *id);
    uint64_t what = rng_below(rng, 100);
    if (rng_chance(rng, 10)) b->ts = hlc_from_ms(hlc_ms(b->ts) + 1);
    if (what < 45) {
        *id = add(w, b, k, place, ZERO);
    } else if (what < 53) {
        kv_build_xgroup(&b->body, key, group, KV_GROUP_MKSTREAM | (uint8_t)rng_below(rng, 2), ZERO, -1);
        run_in(b, place, what == 45 ? KV_XGROUP_SETID : KV_XGROUP_CREATE);
    } else if (what < 72) {
        kv_build_xread(&b->body, 0, 1 + rng_below(rng, 4), group, consumer, &(struct kv_read_key){key, KV_FROM_NEW}, 1);
        run_in(b, place, KV_XREADGROUP);
    } else if (what < 88) {
        buf_put_lp(&b->body, key);
        if (what < 83) buf_put_lp(&b->body, group);
        kv_build_ids(&b->body, id, 1);
        run_in(b, of_id, what < 83 ? KV_XACK : KV_XDEL);
    } else if (what < 93) {
        kv_build_xautoclaim(&b->body, key, group, consumer, 0, 0, ZERO, 2);
        run_in(b, place, KV_XAUTOCLAIM);
    } else if (what < 95) {
        kv_build_xtrim(&b->body, key, &(struct kv_trim){KV_TRIM_MAXLEN, {rng_below(rng, 20)}, 3});
        run_in(b, place, KV_XTRIM);
    } else if (what < 99) {
        buf_put_lp(&b->body, key);
        buf_put_lp(&b->body, group);
        if (what < 97) buf_put_lp(&b->body, consumer);
        buf_put_u32(&b->body, 1 + (uint32_t)rng_below(rng, 30));
        run_in(b, place, what < 97 ? KV_XGROUP_DEL_CONSUMER : KV_XGROUP_DESTROY);
    } else {
        kv_build_keys(&b->body, &key, 1);
        run_in(b, place, KV_DEL);
    }
    assert_int_equal(b->status, ST_OK);
    assert_null(strstr((const char *)b->text.p, "malformed"));
}

/* ---- who drives the handover ---- */

/* False: the driver has failed in the middle of it. */
static bool take(struct world *w, struct bytes record, bool may_fail)
{
    for (unsigned place = 0; place < places_of(&w->to);) {
        if (may_fail && rng_chance(&w->rng, 100)) return false;
        kv_build_take(&w->to.body, 1, 1);
        if (w->to.m.base.by.kind == DEALT) kv_deal_share(&w->to.body, record, w->to.m.base.by, place);
        else buf_put_lp(&w->to.body, record);
        const char *taken = run_in(&w->to, place, KV_TAKE);
        if (strcmp(taken, "0") == 0) w->taken_again++;
        else assert_string_equal(taken, "1");
        place += taken[0] == '1';
    }
    return true;
}

/* One pass; `busy`: beside clients, and it begins anew at times. How many records it had. */
static uint64_t pass(struct world *w, bool noted, bool busy)
{
    uint64_t count = 0;
    struct buf answer = {0};
    for (bool more = true; more;) {
        struct result all, next, list, one;
        bool good = true;
        kv_build_give(&w->from.body, noted, w->entry_bytes == 0 ? 1 : 1 + rng_below(&w->rng, 100 * w->entry_bytes),
                      buf_view(&w->cursor));
        assert_int_equal(bench_run(&w->from, KV_GIVE, OP_READ)[0], '[');
        buf_clear(&answer);
        buf_put_bytes(&answer, buf_view(&w->from.result));
        struct reader r = reader_of(buf_view(&answer));
        assert_true(result_next(&r, &all) && result_next(&r, &next) && result_next(&r, &list));
        for (uint64_t i = 0; i < list.count && result_next(&r, &one); i++, count++) {
            assert_true(count < 100000); /* it gets on */
            good = good && take(w, one.bytes, busy && count < 100);
            while (busy && count < 300 && !rng_chance(&w->rng, 3)) client(w);
        }
        buf_clear(&w->cursor);
        more = !good || next.bytes.n != 0;
        if (!good) continue;
        buf_put_bytes(&w->cursor, next.bytes);
        assert_true(result_next(&r, &list));
        if (list.count == 0) continue;
        kv_build_forget(&w->from.body, 1, list.count);
        while (result_next(&r, &one)) buf_put_lp(&w->from.body, one.bytes);
        bench_run(&w->from, KV_FORGET, 0);
    }
    buf_deinit(&answer);
    return count;
}

static void cut_over(struct world *w)
{
    struct error err = {0};
    tell(w, &w->from, HANDOVER_CLOSED);
    while (pass(w, true, false) != 0) {
    }
    w->to.ts = MAX(w->to.ts, w->from.ts);
    tell(w, &w->to, HANDOVER_NONE);
    kv_build_forget(&w->to.body, 1, 0);
    bench_run(&w->to, KV_FORGET, 0);
    assert_int_equal(bench_rows(&w->to, SPACE_NOTE), 0);
    memory_view_inject(&w->to.m, 0, 0);
    w->to.m.base.ts = w->to.ts;
    if (kv_check(&w->to.m.base, &err) != ST_OK) fail_msg("%s", err.text);
}

/* ---- what a table has, from its rows ---- */

struct facts {
    struct row_tree
        same; /* keys, groups, entries and what is pending: wherever they lie, and whatever the numbers of groups */
    struct row_tree owed;  /* key, group, id: entries that the group has yet to deliver */
    struct row_tree maybe; /* key, group, id: entries of parts that lack the group */
};

static void put_fact(struct row_tree *t, uint8_t kind, struct bytes key, struct bytes group, struct bytes id,
                     struct bytes value)
{
    struct buf name = {0};
    buf_printf(&name, "%c%c%c", key.p[0], group.n != 0 ? group.p[0] : '-', '0' + kind);
    buf_put_bytes(&name, id);
    row_tree_put(t, buf_view(&name), value);
    buf_deinit(&name);
}

static void facts_of_part(const struct kv_bench *b, const struct row_parts *head, uint64_t incarnation, struct facts *f)
{
    struct buf scratch = {0}, lo = {0};
    struct bytes key = row_key_of(head, &scratch), none = {0};
    struct stream_group groups[GROUPS] = {0};
    put_fact(&f->same, 0, key, none, none, none);
    row_element(&lo, head->table, &head->at, incarnation, none);
    for (int round = 0; round < 2; round++) { /* the first finds the groups */
        const struct row_node *n = row_tree_from(&b->m.rows, buf_view(&lo));
        for (; n != NULL && n->key.n > lo.n && memcmp(n->key.p, lo.p, lo.n) == 0; n = row_tree_next(n)) {
            const uint8_t kind = n->key.p[lo.n], *rest = n->key.p + lo.n + 1;
            struct bytes id = bytes_of(n->key.p + n->key.n - STREAM_ID_BYTES, STREAM_ID_BYTES);
            if (kind == STREAM_GROUP)
                assert_true(stream_group_decode(bytes_of(rest, 1), n->value, &groups[rest[0] - 'a']));
            if (round == 0) continue;
            if (kind == STREAM_GROUP) put_fact(&f->same, kind, key, bytes_of(rest, 1), none, none);
            if (kind == STREAM_ENTRY) put_fact(&f->same, kind, key, none, id, n->value);
            for (unsigned i = 0; i < GROUPS; i++) {
                const struct stream_group *g = &groups[i];
                if (kind == STREAM_PENDING && g->number == get_be64(rest))
                    put_fact(&f->same, kind, key, g->name, id, n->value);
                if (kind != STREAM_ENTRY) continue;
                struct kv_id entry = {get_be64(id.p), get_be64(id.p + 8)};
                if (kv_id_compare(entry, g->last) > 0)
                    put_fact(g->number != 0 ? &f->owed : &f->maybe, 0, key, name_of(i), id, none);
                if (b->m.base.by.kind == DEALT)
                    assert_int_equal(dealt_slot(b->m.base.by, kv_id_place(b->m.base.by, entry)), head->at.slot);
            }
        }
    }
    buf_deinit(&scratch);
    buf_deinit(&lo);
}

static struct facts facts_of(const struct kv_bench *b)
{
    struct facts f = {0};
    struct row_parts p;
    struct kv_head h;
    for (const struct row_node *n = row_tree_first(&b->m.rows); n != NULL; n = row_tree_next(n))
        if (row_parse(n->key, &p) && p.space == SPACE_HEAD && kv_head_decode(n->value, &h))
            facts_of_part(b, &p, h.incarnation, &f);
    return f;
}

static bool has_all(const struct row_tree *t, const struct row_tree *of)
{
    for (const struct row_node *n = row_tree_first(of); n != NULL; n = row_tree_next(n)) {
        const struct row_node *is = row_tree_find(t, n->key);
        if (is == NULL || !bytes_equal(is->value, n->value)) return false;
    }
    return true;
}

/* A gathered group goes on at the oldest entry that it owes, and not before. */
static bool begins_with_what_is_owed(const struct facts *is, const struct facts *was)
{
    const struct row_node *before = NULL;
    for (const struct row_node *n = row_tree_first(&is->owed); n != NULL; before = n, n = row_tree_next(n)) {
        bool first = before == NULL || memcmp(before->key.p, n->key.p, 2) != 0;
        if (first && row_tree_find(&was->owed, n->key) == NULL && row_tree_find(&was->maybe, n->key) == NULL)
            return false;
    }
    return true;
}

static bool has_the_same(const struct world *w)
{
    struct facts f[2] = {facts_of(&w->from), facts_of(&w->to)}, *was = &f[0], *is = &f[1];
    bool good = has_all(&is->same, &was->same) && has_all(&was->same, &is->same) && has_all(&is->owed, &was->owed) &&
                (places_of(&w->from) == 1 ? has_all(&was->owed, &is->owed) : begins_with_what_is_owed(is, was));
    for (int i = 0; i < 2; i++) {
        row_tree_deinit(&f[i].same);
        row_tree_deinit(&f[i].owed);
        row_tree_deinit(&f[i].maybe);
    }
    return good;
}

/* ---- tests ---- */

static bool random_run_is_good(uint64_t seed)
{
    static const struct partitioner wholes[] = {{HASH_TAG, 0}, {SINGLE, 0}, {ORDERED, 0}};
    const struct partitioner whole = wholes[seed % 3], dealt = {DEALT, (uint16_t)(1 + seed % 5)};
    struct world w;
    world_init(&w, seed, seed % 2 ? dealt : whole, seed % 2 ? whole : dealt);
    if (seed % 7 == 0) memory_view_inject(&w.from.m, 20, seed);
    if (seed % 7 == 1) memory_view_inject(&w.to.m, 20, seed);
    for (int i = 0; i < 300; i++) client(&w);
    tell(&w, &w.from, HANDOVER_NOTING);
    for (int round = 0; round < 4; round++) pass(&w, round != 0, true);
    cut_over(&w);
    bool good = has_the_same(&w);
    world_deinit(&w);
    return good;
}

static void test_random(void **unused)
{
    for (uint64_t seed = 1; seed <= 300; seed++)
        if (!random_run_is_good(seed)) fail_msg("seed %llu", (unsigned long long)seed);
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **unused)
{
    static const char *const bugs[] = {"dealt_deletions_not_given", "gathered_group_of_one_part", "gathered_part_stays",
                                       "destroyed_group_not_given"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 1;
        mutation_set(bugs[i]);
        while (seed <= 100 && random_run_is_good(seed)) seed++;
        mutation_set(NULL);
        if (seed > 100) fail_msg("%s was not found", bugs[i]);
    }
}
#endif

static void test_a_part_of_a_long_stream_is_taken_back_in_steps(void **unused)
{
    struct world w;
    world_init(&w, 1, (struct partitioner){DEALT, 2}, (struct partitioner){HASH_TAG, 0});
    w.entry_bytes = 4096;
    for (unsigned i = 0; i < 300; i++) add(&w, &w.from, 0, i % 2, ZERO);
    tell(&w, &w.from, HANDOVER_NOTING);
    pass(&w, false, false);
    kv_build_keys(&w.from.body, (struct bytes[]){name_of(0)}, 1);
    assert_string_equal(run_in(&w.from, 0, KV_DEL), "1");
    add(&w, &w.from, 0, 0, ZERO);
    cut_over(&w);
    assert_true(w.taken_again >= 3);
    assert_true(has_the_same(&w));
    assert_string_equal(bench_key_op(&w.to, KV_XLEN, OP_READ, "a"), "151");
    world_deinit(&w);
}

static void test_it_gets_on_however_little_is_asked_for(void **unused)
{
    struct world w;
    world_init(&w, 1, (struct partitioner){HASH_TAG, 0}, (struct partitioner){DEALT, 2});
    w.entry_bytes = 0;
    for (unsigned i = 0; i < 10; i++) {
        add(&w, &w.from, 0, 0, ZERO);
        if (i == 3) tell(&w, &w.from, HANDOVER_NOTING);
        if (i == 6) pass(&w, false, false);
    }
    cut_over(&w);
    assert_true(has_the_same(&w));
    world_deinit(&w);
}

/* As after a merge of two partitions, each of which made its part at the same time by its own clock. */
static void test_parts_with_one_incarnation(void **unused)
{
    struct world w;
    world_init(&w, 1, (struct partitioner){DEALT, 2}, (struct partitioner){HASH_TAG, 0});
    hlc_t ts = w.from.ts;
    add(&w, &w.from, 0, 0, ZERO);
    w.from.ts = ts;
    add(&w, &w.from, 0, 1, ZERO);
    tell(&w, &w.from, HANDOVER_NOTING);
    pass(&w, false, false);
    for (unsigned i = 0; i < 4; i++) add(&w, &w.from, 0, i % 2, ZERO);
    for (bool more = true; more;) more = pass(&w, true, false) != 0;
    cut_over(&w);
    assert_true(has_the_same(&w));
    world_deinit(&w);
}

static void test_a_new_id_names_its_place_behind_any_old_one(void **unused)
{
    static const uint64_t sequences[] = {1ull << 40, UINT64_MAX};
    for (size_t i = 0; i < ARRAY_COUNT(sequences); i++) {
        struct world w;
        world_init(&w, 1, (struct partitioner){HASH_TAG, 0}, (struct partitioner){DEALT, 4});
        kv_build_xgroup(&w.from.body, name_of(0), name_of(0), KV_GROUP_MKSTREAM, ZERO, -1); /* each place gets a part */
        run_in(&w.from, 0, KV_XGROUP_CREATE);
        struct kv_id old = add(&w, &w.from, 0, 0, (struct kv_id){hlc_ms(w.from.ts), sequences[i]});
        tell(&w, &w.from, HANDOVER_NOTING);
        pass(&w, false, false);
        cut_over(&w);
        struct kv_id id = add(&w, &w.to, 0, 2, ZERO);
        assert_true(kv_id_compare(id, old) > 0);
        assert_int_equal(kv_id_place(w.to.m.base.by, id), 2);
        world_deinit(&w);
    }
}

static void test_keys_that_no_round_robin_table_can_have(void **unused)
{
    static const char *const why[] = {"it is no stream", "it expires", "its last id is in the future"};
    for (size_t i = 0; i < ARRAY_COUNT(why); i++) {
        struct world w;
        world_init(&w, 1, (struct partitioner){HASH_TAG, 0}, (struct partitioner){DEALT, 4});
        add(&w, &w.from, 0, 0, (struct kv_id){hlc_ms(w.from.ts) + (i == 2 ? 1000 : 0), 1});
        if (i == 0) bench_set(&w.from, "a", "1");
        if (i == 1) kv_build_expire(&w.from.body, name_of(0), 0, (struct kv_when){KV_WHEN_RELATIVE, 1000});
        if (i == 1) bench_run(&w.from, KV_EXPIRE, 0);
        tell(&w, &w.from, HANDOVER_NOTING);
        kv_build_give(&w.from.body, false, 1000, (struct bytes){0});
        const char *answer = bench_run(&w.from, KV_GIVE, OP_READ);
        assert_non_null(strstr(answer, "DENIED key \\x22a\\x22 can't be in a round-robin table: "));
        assert_non_null(strstr(answer, why[i]));
        world_deinit(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
        cmocka_unit_test(test_a_part_of_a_long_stream_is_taken_back_in_steps),
        cmocka_unit_test(test_it_gets_on_however_little_is_asked_for),
        cmocka_unit_test(test_parts_with_one_incarnation),
        cmocka_unit_test(test_a_new_id_names_its_place_behind_any_old_one),
        cmocka_unit_test(test_keys_that_no_round_robin_table_can_have),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
