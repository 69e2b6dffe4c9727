/* decimal_keys_test.c - stored indexes of documents that have rounded keys get exact keys, also while a client writes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/collection_internal.h"
#include "sim/scenario/data_test_util.h"

enum { PLAIN_DOCUMENTS = 1500 /* more than a review reads at once */, SEEDS = 3, HUNT_SEEDS = 12 };

/* "ids" has a decimal as an _id, and "prices" in an index. "plain" has none, and "late" gets one during its review. */
static const char *const names[] = {"ids", "prices", "plain", "late"};
enum { IDS, PRICES, PLAIN, LATE, COLLECTIONS };

struct step {
    struct doc_context context;
    uint32_t table;
    size_t which;
    void (*body)(struct step *step, struct collection *collection);
    uint64_t index_id;
    enum index_keys keys;
};

static uint64_t first_index_ids[COLLECTIONS];
static bool all_found;

/* 10^24 + last; those with a small `last` have one rounded key. */
static struct bson decimal(struct doc_context *context, uint64_t last)
{
    unsigned __int128 coefficient = (unsigned __int128)1000000000000 * 1000000000000 + last;
    uint8_t data[16];
    put_u64(data, (uint64_t)coefficient);
    put_u64(data + 8, (uint64_t)(coefficient >> 64) | UINT64_C(6176) << 49);
    return doc_copy(context, (struct bson){BSON_DECIMAL, bytes_of(data, sizeof data)});
}

static void insert(struct collection *collection, struct bson id, struct bson price)
{
    struct doc_builder document = doc_begin(collection->context, BSON_DOCUMENT);
    doc_put(&document, "_id", id);
    doc_put(&document, "price", price);
    collection_write(collection, BSON_NONE, doc_end(&document), true);
}

static void insert_decimal(struct step *step, struct collection *collection, uint64_t last)
{
    struct bson exact = decimal(&step->context, last), whole = doc_integer(&step->context, -(int64_t)last);
    insert(collection, step->which == IDS ? exact : whole, step->which == IDS ? whole : exact);
}

static size_t count_equal(struct step *step, struct collection *collection, uint64_t last)
{
    struct bson query = doc_of(&step->context, step->which == IDS ? "_id" : "price", decimal(&step->context, last));
    return collection_find(collection, (struct selection){filter_parse(&step->context, query)}).count;
}

static enum status run_body(struct data_session *session, void *ctx, struct error *err)
{
    struct step *step = ctx;
    doc_clear_error(&step->context);
    struct collection *collection = collection_open(&step->context, step->table, "test", names[step->which], true);
    if (step->body != NULL && doc_ok(&step->context)) step->body(step, collection);
    step->index_id = collection->indexes[1].id;
    step->keys = MIN(collection->indexes[0].keys, collection->indexes[1].keys);
    return doc_status(&step->context, err);
}

static struct step run(struct actor *a, size_t which, void (*body)(struct step *step, struct collection *collection))
{
    struct step step = {.context.session = a->s, .which = which, .body = body};
    OK(data_internal_table(a->s, DOCUMENT_TABLE, &step.table, &a->err));
    OK(txn_run(a->s, TXN_REPEATABLE_READ, run_body, &step, &a->err));
    arena_deinit(&step.context.arena);
    return step;
}

static void create(struct step *step, struct collection *collection)
{
    struct doc_context *context = &step->context;
    struct doc_builder index = doc_begin(context, BSON_DOCUMENT);
    doc_put(&index, "key", doc_of(context, "price", doc_integer(context, 1)));
    doc_put_text(&index, "name", "by_price");
    doc_put(&index, "unique", bson_bool(true));
    collection_create(collection);
    collection_add_index(collection, doc_end(&index));
    /* As a restore of an old backup brings them. */
    for (size_t i = 0; i < collection->index_count; i++) {
        collection->indexes[i].keys = KEYS_ROUNDED;
        collection->indexes[i].marks_depths = false;
    }
    collection_save(collection);
    for (int64_t i = 1; i <= (step->which == LATE ? PLAIN_DOCUMENTS : 5); i++)
        insert(collection, doc_integer(context, i), doc_integer(context, i));
    if (step->which <= PRICES) insert_decimal(step, collection, 1);
}

static void find_only_the_first(struct step *step, struct collection *collection)
{
    bool found = count_equal(step, collection, 1) == 1 && count_equal(step, collection, 3) == 0;
    if (doc_ok(&step->context)) all_found &= found;
}

static void insert_first(struct step *step, struct collection *collection) { insert_decimal(step, collection, 1); }
static void insert_second(struct step *step, struct collection *collection) { insert_decimal(step, collection, 3); }

static void find_both(struct step *step, struct collection *collection)
{
    struct bson query = doc_of(&step->context, "price", doc_integer(&step->context, 5));
    bool found = count_equal(step, collection, 1) == 1 && count_equal(step, collection, 3) == 1 &&
                 collection_find(collection, (struct selection){filter_parse(&step->context, query)}).count == 1;
    if (doc_ok(&step->context)) all_found &= found;
}

/* As if the index could not be built again. */
static void sort_without_the_index(struct step *step, struct collection *collection)
{
    struct doc_context *context = &step->context;
    struct selection first = {filter_parse(context, BSON_NONE), doc_of(context, "price", doc_integer(context, 1)),
                              .limit = 1};
    bool sorts = false;
    collection->indexes[1].keys = KEYS_STAY_ROUNDED;
    if (doc_ok(context)) collection_explain(collection, first, &sorts);
    ASSERT(sorts || !doc_ok(context));
}

static void close_session(struct actor *a)
{
    data_session_close(a->s);
    a->s = NULL;
}

/* One transaction, as the sweeper may come at any time. */
static void create_and_read(struct step *step, struct collection *collection)
{
    create(step, collection);
    if (step->which <= PRICES) find_only_the_first(step, collection);
    if (step->which == PRICES) sort_without_the_index(step, collection);
}

static void write_during_the_review(struct actor *a)
{
    for (size_t i = 0; i < COLLECTIONS; i++) first_index_ids[i] = run(a, i, create_and_read).index_id;
    while (run(a, LATE, NULL).keys == KEYS_ROUNDED) OK(data_sleep(a->s, NS_PER_MS / 10, &a->err));
    run(a, LATE, insert_first);
    for (size_t i = 0; i < COLLECTIONS; i++) {
        while (run(a, i, NULL).keys != KEYS_EXACT) OK(data_sleep(a->s, 100 * NS_PER_MS, &a->err));
        if (i == PLAIN) {
            ASSERT(run(a, i, NULL).index_id == first_index_ids[i]); /* it was not built again */
            continue;
        }
        run(a, i, find_only_the_first);
        run(a, i, insert_second);
        run(a, i, find_both);
    }
    close_session(a);
}

static bool keys_become_exact(uint64_t seed)
{
    struct sim_cluster_options options = {.nodes = 3, .shards = 1, .partitions = 1};
    struct rig g = {.w = world_new(seed)};
    struct actor client = {0};
    all_found = true;
    g.c = sim_cluster_new(g.w, &options);
    world_run(g.w, 5 * NS_PER_S);
    actor_run(&g, seed % 2, &client, write_during_the_review);
    rig_deinit(&g);
    return all_found;
}

static void test_keys_become_exact(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) assert_true(keys_become_exact(seed));
#ifdef CAIRN_MUTATIONS
    bool found = false;
    for (uint64_t seed = 1; seed <= HUNT_SEEDS && !found; seed++)
        found = caught("rounding_not_marked", keys_become_exact, seed);
    assert_true(found);
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_keys_become_exact)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
