/* load.c - see load.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A shard's answer to ASK_LOAD has varints, but for the last two fields of a place:
 *
 *   part        fields
 *   head        the node's id, the shard's busy permille, the load of other projects, the number of places
 *   each place  the table's rows, the partition, reads, writes and load a second, busy permille, enum split_outlook, the key's
 *               hash u64, the key lp */
#include "sql/session/advice/load.h"

#include <stdlib.h>

#include "data/access/key_privacy.h"
#include "data/account.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "scalar/func/support.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/session/activity/answers.h"
#include "sql/system/cairn/key_descriptions.h"

enum { SHOWN_MAX = 100 }; /* of partitions, and of keys */

/* ---- answering ---- */

struct answering {
    struct data *data;
    struct buf places;
    uint64_t place_count, other_load, busy_permille;
};

static void note_shard(void *ctx, unsigned busy_permille) { ((struct answering *)ctx)->busy_permille = busy_permille; }

static void put_place(void *ctx, const struct reported_load *load)
{
    struct answering *answering = ctx;
    const struct catalog_table *table = catalog_table_of_rows(gate_catalog(data_gate(answering->data)), load->rows);
    if (table == NULL || table->id == 0 || answering->places.n >= ANSWER_BYTES_MAX) return;
    if (definition_project(&table->is) != data_project(answering->data)) {
        answering->other_load += load->key_hash == 0 ? load->load_per_s : 0;
        return;
    }
    const uint64_t numbers[] = {load->rows,       load->partition,     load->reads_per_s, load->writes_per_s,
                                load->load_per_s, load->busy_permille, load->split};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(&answering->places, numbers[i]);
    buf_put_u64(&answering->places, load->key_hash);
    buf_put_lp(&answering->places, load->key);
    answering->place_count++;
}

void load_respond(struct sql_engine *engine, struct buf *answer)
{
    struct answering answering = {engine->options.data};
    const struct account_host *host = accounts_host(answering.data);
    if (host->report_load == NULL) return; /* a test's engine has no node */
    host->report_load(host->ctx, &(struct load_visitor){note_shard, put_place, &answering});
    const uint64_t head[] = {engine_node_id(engine), answering.busy_permille, answering.other_load,
                             answering.place_count};
    for (size_t i = 0; i < ARRAY_COUNT(head); i++) buf_put_varint(answer, head[i]);
    buf_put_bytes(answer, buf_view(&answering.places));
    buf_deinit(&answering.places);
}

/* ---- gathering ---- */

static struct reported_load take_place(struct reader *in, struct arena *arena)
{
    struct reported_load load = {.rows = (uint32_t)reader_varint(in)};
    load.partition = reader_varint(in);
    load.reads_per_s = reader_varint(in);
    load.writes_per_s = reader_varint(in);
    load.load_per_s = reader_varint(in);
    load.busy_permille = (unsigned)reader_varint(in);
    uint64_t split = reader_varint(in);
    load.split = split <= SPLIT_RISING_KEYS ? (enum split_outlook)split : SPLIT_UNKNOWN;
    load.key_hash = reader_u64(in);
    load.key = value_view(value_copy(arena, value_bytes(reader_lp(in))));
    return load;
}

static struct node_load *node_with_id(struct load_picture *picture, uint64_t node_id, struct arena *arena)
{
    size_t at = 0;
    while (at < picture->node_count && picture->nodes[at].node_id < node_id) at++;
    if (at < picture->node_count && picture->nodes[at].node_id == node_id) return &picture->nodes[at];
    picture->nodes = arena_grow(arena, picture->nodes, picture->node_count, sizeof *picture->nodes);
    memmove(picture->nodes + at + 1, picture->nodes + at, (picture->node_count++ - at) * sizeof *picture->nodes);
    picture->nodes[at] = (struct node_load){node_id};
    return &picture->nodes[at];
}

/* The keys from `first` on are those of the same shard. */
static void add_key(struct load_picture *picture, size_t first, struct place_load key, struct arena *arena)
{
    for (struct place_load *known = picture->keys + first; known < picture->keys + picture->key_count; known++) {
        if (known->is.key_hash != key.is.key_hash) continue;
        known->is.reads_per_s += key.is.reads_per_s;
        known->is.writes_per_s += key.is.writes_per_s;
        known->is.load_per_s += key.is.load_per_s;
        return;
    }
    picture->keys = arena_grow(arena, picture->keys, picture->key_count, sizeof key);
    picture->keys[picture->key_count++] = key;
}

static void take_shard(struct reader *in, struct load_picture *picture, struct arena *arena)
{
    struct node_load *node = node_with_id(picture, reader_varint(in), arena);
    double busy = MIN((double)reader_varint(in) / 1000, 1);
    size_t first_key = picture->key_count;
    node->busy = (node->busy * node->shards + busy) / (node->shards + 1);
    node->shards++;
    node->busiest = MAX(node->busiest, busy);
    node->other_load += reader_varint(in);
    for (uint64_t left = reader_varint(in); left != 0 && !in->failed; left--) {
        struct place_load place = {node->node_id, take_place(in, arena), .shard_busy = busy};
        if (place.is.key_hash != 0) {
            add_key(picture, first_key, place, arena);
            continue;
        }
        node->reads_per_s += place.is.reads_per_s;
        node->writes_per_s += place.is.writes_per_s;
        node->own_load += place.is.load_per_s;
        picture->partitions = arena_grow(arena, picture->partitions, picture->partition_count, sizeof place);
        picture->partitions[picture->partition_count++] = place;
    }
}

static int busiest_first(const void *left, const void *right)
{
    const struct place_load *a = left, *b = right;
    return (a->is.load_per_s < b->is.load_per_s) - (a->is.load_per_s > b->is.load_per_s);
}

static const char *text_or_null(struct arena *arena, struct value value)
{
    return value.null ? NULL : arena_string(arena, value_view(value));
}

static bool describe_place(struct sql_context *context, struct place_load *place)
{
    struct data_session *session = context->txn->data;
    const struct catalog_table *table = catalog_table_of_rows(gate_catalog(data_gate(data_of(session))),
                                                              place->is.rows);
    struct value shown[2];
    if (table == NULL) return true;
    bool is_hidden = access_keys_hold_values(table) &&
                     !access_sees_values(data_access(data_of(session)), data_principal(session));
    place->table_name = arena_strdup(context->arena, table->is.name);
    if (!definition_is_internal(&table->is)) {
        shown[0] = value_string(arena_printf(context->arena, "table %s", place->table_name));
        shown[1] = describe_plain_key(context, place->is.key);
    } else if (!describe_stored_key(context, bytes_str(place->table_name), place->is.key, shown)) {
        return false;
    }
    place->object = text_or_null(context->arena, shown[0]);
    place->key = is_hidden ? ACCESS_HIDDEN_KEY : text_or_null(context->arena, shown[1]);
    return true;
}

/* Keys are sampled, and a request may name several, so their loads can add up to more than the total. */
static bool finish_places(struct sql_context *context, struct place_load *places, size_t *count, uint64_t total)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < *count; i++) sum += places[i].is.load_per_s;
    if (*count != 0) qsort(places, *count, sizeof *places, busiest_first);
    *count = MIN(*count, (size_t)SHOWN_MAX);
    for (size_t i = 0; i < *count; i++) {
        places[i].share = (double)places[i].is.load_per_s / (double)MAX(MAX(sum, total), 1);
        if (!describe_place(context, &places[i])) return false;
    }
    return true;
}

bool load_gather(struct sql_context *context, struct load_picture *out)
{
    struct sql_txn *txn = context->txn;
    struct buf answers = {};
    struct sql_error ignored;
    uint64_t total = 0;
    *out = (struct load_picture){};
    enum status st = gate_require_version(data_gate(data_of(txn->data)), FEATURE_ADVICE, "the load in SQL",
                                          &txn->data_error);
    bool ok = (privileges_check_cluster(txn, MAY_ADMINISTER, &ignored) ||
               privileges_check_cluster(txn, MAY_MONITOR, context->error)) &&
              sql_txn_ok(txn, st, context->error) && answers_ask(txn, ASK_LOAD, 0, &answers, context->error) &&
              arena_check(context->arena, 16 * answers.n, context->error);
    for (struct reader in = reader_of(buf_view(&answers)); ok && reader_left(&in) != 0 && !in.failed;)
        take_shard(&in, out, context->arena);
    buf_deinit(&answers);
    for (size_t i = 0; i < out->node_count; i++) total += out->nodes[i].own_load;
    return ok && finish_places(context, out->partitions, &out->partition_count, total) &&
           finish_places(context, out->keys, &out->key_count, total);
}

/* ---- the functions ---- */

const struct function_column node_load_columns[] = {{"node", TYPE_INT8},
                                                    {"shards", TYPE_INT4},
                                                    {"busy", TYPE_FLOAT8},
                                                    {"busiest", TYPE_FLOAT8},
                                                    {"reads_per_s", TYPE_INT8},
                                                    {"writes_per_s", TYPE_INT8},
                                                    {0}};
const struct function_column hot_partition_columns[] = {{"node", TYPE_INT8},        {"partition", TYPE_INT8},
                                                        {"table_name", TYPE_TEXT},  {"object", TYPE_TEXT},
                                                        {"reads_per_s", TYPE_INT8}, {"writes_per_s", TYPE_INT8},
                                                        {"share", TYPE_FLOAT8},     {"busy", TYPE_FLOAT8},
                                                        {"split", TYPE_TEXT},       {0}};
const struct function_column hot_key_columns[] = {
    {"node", TYPE_INT8},         {"partition", TYPE_INT8}, {"table_name", TYPE_TEXT},
    {"object", TYPE_TEXT},       {"key", TYPE_TEXT},       {"reads_per_s", TYPE_INT8},
    {"writes_per_s", TYPE_INT8}, {"share", TYPE_FLOAT8},   {0}};

static struct value text_value(const char *text) { return text != NULL ? value_string(text) : value_null(); }

static void set_node(const struct node_load *node, struct value *row)
{
    const struct value values[] = {value_int((int64_t)node->node_id),
                                   value_int(node->shards),
                                   value_float(node->busy),
                                   value_float(node->busiest),
                                   value_int((int64_t)node->reads_per_s),
                                   value_int((int64_t)node->writes_per_s)};
    memcpy(row, values, sizeof values);
}

static void set_place(const struct place_load *place, struct value *row)
{
    static const char *const splits[] = {
        [SPLIT_HELPS] = "helps", [SPLIT_ONE_KEY] = "one key", [SPLIT_RISING_KEYS] = "rising keys"};
    *row++ = value_int((int64_t)place->node_id);
    *row++ = value_int((int64_t)place->is.partition);
    *row++ = text_value(place->table_name);
    *row++ = text_value(place->object);
    if (place->is.key_hash != 0) *row++ = text_value(place->key);
    *row++ = value_int((int64_t)place->is.reads_per_s);
    *row++ = value_int((int64_t)place->is.writes_per_s);
    *row++ = value_float(place->share);
    if (place->is.key_hash != 0) return;
    *row++ = value_float(MIN((double)place->is.busy_permille / 1000, 1));
    *row = text_value(splits[place->is.split]);
}

bool load_rows(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    const struct function_column *columns = call->function->columns;
    struct sql_context context = *call->context;
    context.arena = call->state_arena;
    if (state->data == NULL && !load_gather(&context, state->data = ARENA_NEW(context.arena, struct load_picture)))
        return false;
    const struct load_picture *picture = state->data;
    size_t at = (size_t)state->position++;
    if (columns == node_load_columns && at < picture->node_count) set_node(&picture->nodes[at], row);
    else if (columns == hot_partition_columns && at < picture->partition_count)
        set_place(&picture->partitions[at], row);
    else if (columns == hot_key_columns && at < picture->key_count) set_place(&picture->keys[at], row);
    else return end_of_set(state);
    return true;
}
