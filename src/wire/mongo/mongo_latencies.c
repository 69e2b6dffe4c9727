/* mongo_latencies.c - see mongo_latencies.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/mongo/mongo_latencies.h"

#include "base/mem.h"

enum { COLLECTIONS_MAX = 1024 };
/* As in MongoDB, the bounds double up to 2,048 microseconds. From there to about two seconds, half steps lie between them. */
enum { BUCKETS = 51, FIRST_HALVED_BIT = 11, LAST_HALVED_BIT = 20 };

/* MongoDB counts a transaction's statements as reads and writes, and the transaction for no collection. */
enum kind { READS, WRITES, COMMANDS, TRANSACTIONS, KINDS };
static const char *const kind_names[KINDS] = {"reads", "writes", "commands", "transactions"};

struct command_times {
    uint64_t total_us, counts[BUCKETS];
};

struct counted_collection {
    struct link link; /* the one that was used last is at the end */
    uint64_t id;
    struct command_times kinds[TRANSACTIONS];
};

static size_t bucket_of(uint64_t us)
{
    size_t bit = us != 0 ? 63 - (size_t)__builtin_clzll(us) : 0;
    if (bit < FIRST_HALVED_BIT) return bit;
    if (bit <= LAST_HALVED_BIT) return 2 * bit - FIRST_HALVED_BIT + (us >> (bit - 1) & 1);
    return MIN(bit + LAST_HALVED_BIT + 1 - FIRST_HALVED_BIT, (size_t)BUCKETS - 1);
}

static uint64_t lower_bound_us(size_t bucket)
{
    enum { HALVED = LAST_HALVED_BIT + 1 - FIRST_HALVED_BIT };
    if (bucket < FIRST_HALVED_BIT) return bucket != 0 ? UINT64_C(1) << bucket : 0;
    if (bucket >= FIRST_HALVED_BIT + 2 * HALVED) return UINT64_C(1) << (bucket - HALVED);
    size_t step = bucket - FIRST_HALVED_BIT;
    return (UINT64_C(2) + step % 2) << (FIRST_HALVED_BIT - 1 + step / 2);
}

static enum kind kind_of(const char *command)
{
    if (doc_name_in(command, "find getMore aggregate count distinct")) return READS;
    return doc_name_in(command, "insert update delete findAndModify findandmodify bulkWrite") ? WRITES : COMMANDS;
}

static void forget_oldest(struct mongo_server *server)
{
    struct counted_collection *oldest = CONTAINER_OF(list_pop_front(&server->counted), struct counted_collection, link);
    mem_free(map_remove(&server->counted_by_id, oldest->id));
}

void mongo_latencies_add(const struct mongo_command *command, uint64_t took_ns)
{
    struct mongo_server *server = command->server;
    if (command->collection_id == 0) return;
    struct counted_collection *counted = map_get(&server->counted_by_id, command->collection_id);
    if (counted == NULL) {
        if (server->counted_by_id.count == COLLECTIONS_MAX) forget_oldest(server);
        counted = mem_zalloc(sizeof *counted);
        counted->id = command->collection_id;
        map_set(&server->counted_by_id, counted->id, counted);
    } else {
        link_remove(&counted->link);
    }
    list_push_back(&server->counted, &counted->link);
    struct command_times *latencies = &counted->kinds[kind_of(command->name)];
    latencies->total_us += took_ns / NS_PER_US;
    latencies->counts[bucket_of(took_ns / NS_PER_US)]++;
}

void mongo_latencies_clear(struct mongo_server *server)
{
    while (server->counted_by_id.count != 0) forget_oldest(server);
    map_deinit(&server->counted_by_id);
}

/* ---- reporting ---- */

/* An array with the total and the counts of each kind in turn, or an empty one. */
static struct bson give_latencies(struct mongo_command *errand)
{
    uint64_t id = get_u64(bson_get(errand->message.body, "id").data.p);
    const struct counted_collection *counted = map_get(&errand->server->counted_by_id, id);
    struct doc_builder numbers = doc_begin(&errand->context, BSON_ARRAY);
    for (enum kind kind = READS; counted != NULL && kind < TRANSACTIONS; kind++) {
        doc_put_integer(&numbers, "", (int64_t)counted->kinds[kind].total_us);
        for (size_t i = 0; i < BUCKETS; i++) doc_put_integer(&numbers, "", (int64_t)counted->kinds[kind].counts[i]);
    }
    struct bson array = doc_end(&numbers);
    struct doc_builder answer = doc_begin(&errand->context, BSON_DOCUMENT);
    doc_put(&answer, "numbers", array);
    return doc_end(&answer);
}

static void add_shard(struct bson numbers, struct command_times sums[KINDS])
{
    size_t at = 0;
    for (struct bson_field number = bson_fields(numbers); at < KINDS * (1 + BUCKETS) && bson_next(&number); at++) {
        struct command_times *sum = &sums[at / (1 + BUCKETS)];
        size_t place = at % (1 + BUCKETS);
        *(place == 0 ? &sum->total_us : &sum->counts[place - 1]) += (uint64_t)bson_number(number.value);
    }
}

static struct bson describe(struct doc_context *context, const struct command_times *latencies, bool has_histogram)
{
    struct doc_builder histogram = doc_begin(context, BSON_ARRAY);
    uint64_t count = 0;
    for (size_t i = 0; i < BUCKETS; i++) {
        if (latencies->counts[i] == 0) continue;
        struct doc_builder bucket = doc_begin(context, BSON_DOCUMENT);
        doc_put(&bucket, "micros", doc_wide(context, BSON_INT64, (int64_t)lower_bound_us(i)));
        doc_put(&bucket, "count", doc_wide(context, BSON_INT64, (int64_t)latencies->counts[i]));
        doc_put(&histogram, "", doc_end(&bucket));
        count += latencies->counts[i];
    }
    struct bson buckets = doc_end(&histogram);
    struct doc_builder described = doc_begin(context, BSON_DOCUMENT);
    if (has_histogram) doc_put(&described, "histogram", buckets);
    doc_put(&described, "latency", doc_wide(context, BSON_INT64, (int64_t)latencies->total_us));
    doc_put(&described, "ops", doc_wide(context, BSON_INT64, (int64_t)count));
    return doc_end(&described);
}

struct bson mongo_latencies_of(struct mongo_command *command, const struct collection *collection, struct bson options)
{
    struct doc_context *context = &command->context;
    struct command_times sums[KINDS] = {0};
    if (options.type != BSON_DOCUMENT)
        doc_fail(context, DOC_TYPE_MISMATCH, "latencyStats of $collStats must be an object");
    doc_check_fields(context, options, "latencyStats", "histograms");
    if (!doc_ok(context)) return BSON_EMPTY;
    struct doc_builder question = doc_begin(context, BSON_DOCUMENT);
    doc_put(&question, "id", doc_wide(context, BSON_INT64, (int64_t)mongo_collection_id(collection)));
    struct doc_list shards = mongo_ask_shards(command, give_latencies, doc_end(&question));
    for (size_t i = 0; i < shards.count; i++) add_shard(bson_get(shards.entries[i].value, "numbers"), sums);
    struct doc_builder stats = doc_begin(context, BSON_DOCUMENT);
    for (enum kind kind = READS; kind < KINDS; kind++)
        doc_put(&stats, kind_names[kind],
                describe(context, &sums[kind], bson_is_true(bson_get(options, "histograms"))));
    return doc_end(&stats);
}
