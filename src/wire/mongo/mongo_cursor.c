/* mongo_cursor.c - find, and the cursors that hand out results in batches.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A find without a sort order or a small limit holds only its place, and reads on from there for each batch. Other cursors hold their
 * remaining documents in a spool, which is a temporary file if they are many. */
#include "base/hash.h"
#include "base/mem.h"
#include "data/projects.h"
#include "document/collection_capped.h"
#include "document/value/collation.h"
#include "document/value/spool.h"
#include "wire/mongo/mongo_kept.h"
#include "wire/mongo/mongo_watch.h"

enum { FIRST_BATCH_COUNT = 101, BATCH_BYTES = 8 << 20, CURSORS_MAX = 10000 };
enum { FILES_MAX = 256, FILES_PER_FREE_FILE = 4 }; /* of a shard; a project leaves some to the others */
enum { STREAM_COST_BYTES = 256 << 10, CURSOR_COST_BYTES = 1 << 10 };
#define IDLE_NS         (MONGO_CURSOR_IDLE_S * NS_PER_S)
#define TAIL_SPACING_NS (5 * NS_PER_MS)
#define SESSION_IDLE_NS \
    (MONGO_SESSION_IDLE_S * NS_PER_S) /* with noCursorTimeout: MongoDB ends such a cursor with its session */

struct cursor {
    uint64_t id, role_id, used_ns, idle_ns_max;
    uint64_t session;   /* a hash of its session's id */
    uint64_t pinned_to; /* see struct mongo_command */
    struct mongo_kept kept;
    char *database, *collection;
    struct spool *results; /* NULL: it is a find that reads on, with the fields below */
    struct buf find;
    uint64_t collection_id;
    uint64_t counted_id;   /* mongo_command.collection_id of the command that made it */
    struct buf place;      /* a document with the last _id */
    struct buf candidates; /* of struct scan_place */
    struct bytes candidates_left;
    size_t remaining;
    bool is_tailable, awaits_data;
    uint64_t tail;                /* the place of a tailable cursor */
    struct wakeup *wakeup;        /* NULL until it awaits data */
    struct change_stream *stream; /* not NULL: `find` is the aggregate that opened it */
};

static size_t cursor_size(const struct cursor *cursor)
{
    if (cursor->stream != NULL) return cursor->find.cap + STREAM_COST_BYTES;
    if (cursor->results != NULL) return CURSOR_COST_BYTES + spool_bytes(cursor->results);
    return CURSOR_COST_BYTES + cursor->find.cap + cursor->candidates.cap;
}

static bool has_file(const struct cursor *cursor) { return cursor->results != NULL && spool_has_file(cursor->results); }

static void count_file(struct mongo_server *server, const struct cursor *cursor, int change)
{
    if (!has_file(cursor)) return;
    server->cursor_files += (size_t)change;
    server->of_default->all_cursor_files += (size_t)change;
}

static bool may_keep_file(const struct mongo_server *server)
{
    return server->cursor_files <
           FILES_PER_FREE_FILE * (FILES_MAX - MIN(server->of_default->all_cursor_files, FILES_MAX));
}

struct batch {
    struct doc_builder documents;
    size_t count_max;
};

static struct batch batch_begin(struct mongo_command *command, struct bson size, bool is_first)
{
    size_t count = doc_size(&command->context, size, "batchSize");
    if (is_first && bson_is_nullish(size)) count = FIRST_BATCH_COUNT;
    return (struct batch){doc_begin(&command->context, BSON_ARRAY), count == 0 && !is_first ? SIZE_MAX : count};
}

static bool batch_add(struct batch *batch, struct bson document)
{
    const struct doc_builder *documents = &batch->documents;
    if (documents->count == batch->count_max ||
        (documents->count != 0 && documents->size + document.data.n > BATCH_BYTES))
        return false;
    if (document.data.n > BSON_BYTES_MAX)
        return doc_fail(documents->context, DOC_TOO_LARGE, "a result is larger than %d bytes", BSON_BYTES_MAX);
    doc_put(&batch->documents, "", document);
    return true;
}

/* ---- keeping cursors ---- */

static struct cursor *cursor_new(struct mongo_command *command)
{
    struct cursor *cursor = mem_zalloc(sizeof *cursor);
    const struct mongo_server_options *options = &command->server->options;
    const char *collection = bson_text(bson_first(command->message.body).value);
    cursor->id = ((env_random_u64(command->server->env) >> 18) + 1) * options->shard_count + options->shard;
    cursor->role_id = command->principal.role_id;
    cursor->session = hash64(command_field(command, "lsid").data, 0);
    cursor->pinned_to = command->pinned_to;
    cursor->counted_id = command->collection_id;
    cursor->idle_ns_max = bson_is_true(command_field(command, "noCursorTimeout")) ? SESSION_IDLE_NS : IDLE_NS;
    cursor->database = mem_strdup(command->message.database);
    cursor->collection = mem_strdup(*collection != 0 ? collection
                                                     : arena_printf(&command->context.arena, "$cmd.%s", command->name));
    return cursor;
}

static void cursor_free(struct cursor *cursor)
{
    mongo_kept_release(&cursor->kept);
    mem_free(cursor->database);
    mem_free(cursor->collection);
    spool_free(cursor->results);
    change_stream_close(cursor->stream);
    wakeup_free(cursor->wakeup);
    buf_deinit(&cursor->find);
    buf_deinit(&cursor->place);
    buf_deinit(&cursor->candidates);
    mem_free(cursor);
}

/* While a command uses a cursor, the server does not list it. */
static struct cursor *cursor_take(struct mongo_command *command, struct bson id)
{
    int64_t number = 0;
    struct cursor *cursor = bson_whole(id, &number) ? map_get(&command->server->cursors, (uint64_t)number) : NULL;
    if (cursor == NULL || cursor->role_id != command->principal.role_id ||
        strcmp(cursor->database, command->message.database) != 0)
        return NULL;
    count_file(command->server, cursor, -1);
    return map_remove(&command->server->cursors, cursor->id);
}

/* Keeps the cursor if it has more, and frees it otherwise. */
static void reply_batch(struct mongo_command *command, struct cursor *cursor, struct batch *batch, bool has_more)
{
    struct doc_context *context = &command->context;
    struct mongo_server *server = command->server;
    has_more &= !bson_is_true(command_field(command, "singleBatch"));
    if (has_more && server->closed) doc_fail(context, DOC_SHUTTING_DOWN, "%s", data_stop_reason(server->options.data));
    if (has_more && (server->cursors.count >= CURSORS_MAX ||
                     (cursor->kept.bytes == 0 && has_file(cursor) && !may_keep_file(server)) ||
                     map_get(&server->cursors, cursor->id) != NULL))
        doc_fail(context, DOC_MEMORY_EXCEEDED, "too many cursors are open");
    if (has_more && doc_ok(context)) mongo_keep(command, &cursor->kept, cursor_size(cursor));
    struct doc_builder reply = doc_begin(context, BSON_DOCUMENT);
    doc_put(&reply, "id", doc_wide(context, BSON_INT64, has_more ? (int64_t)cursor->id : 0));
    doc_put_text(&reply, "ns", arena_printf(&context->arena, "%s.%s", cursor->database, cursor->collection));
    doc_put(&reply, strcmp(command->name, "getMore") == 0 ? "nextBatch" : "firstBatch", doc_end(&batch->documents));
    if (cursor->stream != NULL) doc_put(&reply, "postBatchResumeToken", change_stream_token(context, cursor->stream));
    mongo_put_snapshot_time(command, &reply);
    doc_put(&command->reply, "cursor", doc_end(&reply));
    if (!has_more || !doc_ok(context)) {
        cursor_free(cursor);
        return;
    }
    command->message.repeats = command->message.allows_repeats && batch->documents.count != 0 &&
                               strcmp(command->name, "getMore") == 0;
    cursor->used_ns = env_now_ns(server->env);
    count_file(server, cursor, 1);
    map_set(&server->cursors, cursor->id, cursor);
    mongo_sweep_later(server);
}

void mongo_cursors_expire(struct mongo_server *server, uint64_t now_ns)
{
    if (server->cursors.count == 0) return;
    struct map all = map_copy(&server->cursors);
    uint64_t id;
    void *value;
    for (size_t at = 0; map_each(&all, &at, &id, &value);) {
        struct cursor *cursor = value;
        if (now_ns - cursor->used_ns < cursor->idle_ns_max) continue;
        count_file(server, cursor, -1);
        cursor_free(map_remove(&server->cursors, id));
    }
    map_deinit(&all);
}

void mongo_cursors_refresh(struct mongo_command *command, struct bson sessions)
{
    struct map named = {0};
    uint64_t id;
    void *value;
    for (struct bson_field session = bson_fields(sessions); bson_next(&session);)
        map_set(&named, hash64(session.value.data, 0) | 1, command);
    for (size_t at = 0; map_each(&command->server->cursors, &at, &id, &value);) {
        struct cursor *cursor = value;
        if (cursor->role_id == command->principal.role_id && map_get(&named, cursor->session | 1) != NULL)
            cursor->used_ns = env_now_ns(command->server->env);
    }
    map_deinit(&named);
}

void mongo_cursors_release(struct mongo_server *server, uint64_t pinned_to)
{
    uint64_t id;
    void *value;
    for (size_t at = 0; map_each(&server->cursors, &at, &id, &value);) {
        struct cursor *cursor = value;
        if (cursor->pinned_to == pinned_to) cursor->idle_ns_max = 0; /* the next sweep frees it */
    }
}

static void reply_held(struct mongo_command *command, struct cursor *cursor, struct batch batch)
{
    struct spool_entry next;
    bool has_more;
    while ((has_more = spool_peek(&command->context, cursor->results, &next)) &&
           batch_add(&batch, (struct bson){BSON_DOCUMENT, next.value}))
        spool_pass(cursor->results);
    spool_leave_budget(cursor->results);
    reply_batch(command, cursor, &batch, has_more);
}

void mongo_reply_spool(struct mongo_command *command, struct spool *results, struct bson batch_size)
{
    struct cursor *cursor = cursor_new(command);
    cursor->results = results;
    if (mongo_should_spill(command, spool_bytes(results))) spool_move_to_file(&command->context, results);
    reply_held(command, cursor, batch_begin(command, batch_size, true));
}

void mongo_reply_documents(struct mongo_command *command, struct doc_list documents, struct bson batch_size)
{
    struct spool *results = spool_new(&command->context, 0);
    for (size_t i = 0; i < documents.count && doc_poll(&command->context); i++)
        spool_add(&command->context, results, (struct bytes){0}, documents.entries[i].value.data);
    mongo_reply_spool(command, results, batch_size);
}

struct result_read {
    void (*read)(struct mongo_command *command, struct spool *results);
    struct spool *results;
};

static void read_results(struct mongo_command *command, void *ctx)
{
    struct result_read *read = ctx;
    spool_free(read->results); /* of an earlier attempt */
    read->results = spool_new(&command->context, 0);
    read->read(command, read->results);
}

void mongo_reply_read(struct mongo_command *command, void (*read)(struct mongo_command *command, struct spool *results),
                      struct bson batch_size)
{
    struct result_read attempt = {read};
    if (mongo_atomically(command, read_results, &attempt)) mongo_reply_spool(command, attempt.results, batch_size);
    else spool_free(attempt.results);
}

/* ---- find ---- */

struct page {
    struct mongo_command *command;
    struct cursor *cursor;
    const struct projection *projection;
    struct batch batch;
    size_t skip, remaining;
    struct scan_place place;
    uint64_t tail;
    bool has_more;
    bool needs_whole; /* the order is not that of _id, so nothing has been read */
};

static bool add_to_page(void *ctx, struct bson document)
{
    struct page *page = ctx;
    struct doc_context *context = &page->command->context;
    if (page->skip > 0) {
        page->skip--;
        if (page->skip != 0) return true;
    } else {
        page->has_more = !batch_add(&page->batch, projection_apply(context, page->projection, document));
        if (page->has_more) return false;
        page->remaining--;
    }
    page->place.after = doc_copy(context, bson_get(document, "_id"));
    return page->remaining != 0;
}

/* The descriptor may be a cached one. Whatever is read after this confirms it. */
static bool follows_ids(struct collection *collection, const struct filter *filter, struct bson order)
{
    return !collection->is_view && !collection->is_capped && collection->natural_order >= 0 &&
           filter_near(filter) == NULL &&
           (bson_count(order) == 0 || (bson_count(order) == 1 && bson_number(bson_get(order, "_id")) == 1 &&
                                       collation_is_simple(&collection->context->collation)));
}

static void read_page(struct mongo_command *command, void *ctx)
{
    struct page *page = ctx;
    struct cursor *cursor = page->cursor;
    struct doc_context *context = &command->context;
    struct bson find = {BSON_DOCUMENT, buf_view(&cursor->find)};
    bool is_first = strcmp(command->name, "getMore") != 0;
    struct collection *collection = mongo_open_for(command, find, false);
    struct selection selection = mongo_selection_of(collection, find);
    *page = (struct page){command,
                          cursor,
                          projection_parse_find(context, bson_get(find, "projection"), selection.filter),
                          batch_begin(command, command_field(command, "batchSize"), is_first),
                          .remaining = cursor->remaining,
                          .place.candidates = cursor->candidates_left,
                          .tail = cursor->tail};
    if (cursor->place.n != 0)
        page->place.after = bson_get((struct bson){BSON_DOCUMENT, buf_view(&cursor->place)}, "_id");
    if (page->place.after.type == BSON_MISSING && cursor->tail == 0) page->skip = selection.skip;
    if (is_first) cursor->collection_id = collection->indexes[0].id;
    if (cursor->collection_id != collection->indexes[0].id)
        doc_fail(context, DOC_CURSOR_NOT_FOUND, "the collection of this cursor was dropped");
    if (cursor->is_tailable) {
        if (bson_count(selection.order) != 0 || collection->natural_order < 0)
            doc_fail(context, DOC_BAD_VALUE, "a tailable cursor can't be sorted");
        collection_tail(collection, selection.filter, &page->tail, add_to_page, page);
        if (cursor->wakeup != NULL) {
            wakeup_reset(cursor->wakeup, TAIL_SPACING_NS);
            capped_wake_on_write(collection, cursor->wakeup);
        }
        page->has_more = collection->exists && page->remaining != 0;
    } else if (follows_ids(collection, selection.filter, selection.order)) {
        collection_scan(collection, selection.filter, &page->place, add_to_page, page);
    } else {
        page->needs_whole = true;
    }
}

/* For a cursor that awaits data, maxTimeMS of a getMore is how long to wait. */
static bool read_or_await(struct mongo_command *command, struct page *page)
{
    struct doc_context *context = &command->context;
    struct cursor *cursor = page->cursor;
    if (!cursor->awaits_data || strcmp(command->name, "getMore") != 0)
        return mongo_atomically(command, read_page, page);
    size_t wait_ms = doc_size(context, command_field(command, "maxTimeMS"), "maxTimeMS");
    wait_ms = wait_ms != 0 ? MIN(wait_ms, MONGO_CURSOR_IDLE_S * 1000) : MONGO_AWAIT_MS;
    uint64_t until_ns = env_now_ns(command->server->env) + wait_ms * NS_PER_MS;
    *page = (struct page){command,
                          cursor,
                          .batch = batch_begin(command, command_field(command, "batchSize"), false),
                          .remaining = cursor->remaining,
                          .tail = cursor->tail,
                          .has_more = true};
    struct arena_mark mark = arena_mark(&context->arena);
    data_set_deadline(context->session, 0);
    if (cursor->wakeup == NULL) cursor->wakeup = wakeup_new(data_of(context->session));
    if (wait_ms < MONGO_AWAIT_MS) wakeup_reset(cursor->wakeup, TAIL_SPACING_NS);
    while (doc_ok(context)) {
        if (!wakeup_is_pending(cursor->wakeup)) {
            arena_release(&context->arena, mark);
            if (!mongo_atomically(command, read_page, page) || page->batch.documents.count != 0 || !page->has_more)
                break;
            cursor->tail = page->tail;
        }
        uint64_t now_ns = env_now_ns(command->server->env);
        if (now_ns >= until_ns) break;
        mongo_wait_for_data(command, cursor->wakeup, until_ns - now_ns);
    }
    return doc_ok(context);
}

/* Returns false, having freed the cursor and given no reply, if the find has to be read at once. */
static bool reply_page(struct mongo_command *command, struct cursor *cursor)
{
    struct page page = {.cursor = cursor};
    if (!read_or_await(command, &page) || page.needs_whole) {
        cursor_free(cursor);
        return !doc_ok(&command->context);
    }
    struct bson place = doc_of(&command->context, "_id", page.place.after);
    buf_clear(&cursor->place);
    buf_put_bytes(&cursor->place, place.data);
    if (page.has_more) scan_place_keep(&page.place, &cursor->candidates);
    cursor->candidates_left = page.place.candidates;
    cursor->remaining = page.remaining;
    cursor->tail = page.tail;
    reply_batch(command, cursor, &page.batch, page.has_more);
    return true;
}

struct selection mongo_selection_of(struct collection *collection, struct bson find)
{
    struct doc_context *context = collection->context;
    const struct filter *filter = filter_parse(context, bson_get(find, "filter"));
    struct bson order = collection_order(collection, bson_get(find, "sort"));
    collection_bound(collection, bson_get(find, "min"), bson_get(find, "max"));
    if (!bson_is_true(bson_get(find, "tailable"))) order = collection_hinted_order(collection, filter, order);
    return (struct selection){filter, order, doc_size(context, bson_get(find, "skip"), "skip"),
                              doc_size(context, bson_get(find, "limit"), "limit")};
}

struct projecting {
    struct doc_context *context;
    const struct projection *projection;
    struct spool *results;
};

static bool add_projected(void *ctx, struct bson document)
{
    struct projecting *projecting = ctx;
    struct doc_context *context = projecting->context;
    struct arena_mark mark = arena_mark(&context->arena);
    spool_add(context, projecting->results, (struct bytes){0},
              projection_apply(context, projecting->projection, document).data);
    arena_release(&context->arena, mark);
    return doc_ok(context);
}

static void read_at_once(struct mongo_command *command, struct spool *results)
{
    struct doc_context *context = &command->context;
    struct collection *collection = mongo_open_target(command, false);
    struct selection selection = mongo_selection_of(collection, command->message.body);
    struct projecting projecting = {
        context, projection_parse_find(context, command_field(command, "projection"), selection.filter), results};
    collection_each(collection, selection, add_projected, &projecting);
}

enum { READ_AT_ONCE_MAX = 1000 }; /* up to this limit, a find stops within its index instead of gathering _ids */

void mongo_find(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct bson order = command_field(command, "sort");
    size_t limit = doc_size(context, command_field(command, "limit"), "limit");
    bool sorts = bson_count(order) >
                 (bson_number(bson_get(order, "_id")) == 1 || bson_number(bson_get(order, "$natural")) == 1 ? 1 : 0);
    bool is_tailable = bson_is_true(command_field(command, "tailable")),
         awaits_data = bson_is_true(command_field(command, "awaitData"));
    if (awaits_data && !is_tailable)
        doc_fail(context, DOC_FAILED_TO_PARSE, "Cannot set 'awaitData' without also setting 'tailable'");
    if (is_tailable && command->in_transaction)
        doc_fail(context, DOC_NOT_IN_TRANSACTION, "a transaction can't have a tailable cursor");
    if (is_tailable || (!sorts && !mongo_reads_snapshot(command) && (limit == 0 || limit > READ_AT_ONCE_MAX))) {
        struct cursor *cursor = cursor_new(command);
        cursor->remaining = limit != 0 ? limit : SIZE_MAX;
        cursor->is_tailable = is_tailable;
        cursor->awaits_data = awaits_data;
        buf_put_bytes(&cursor->find, command->message.body.data);
        if (reply_page(command, cursor)) return;
    }
    mongo_reply_read(command, read_at_once, command_field(command, "batchSize"));
}

/* ---- change streams ---- */

static void reply_changes(struct mongo_command *command, struct cursor *cursor, struct batch batch)
{
    if (command->in_transaction)
        doc_fail(&command->context, DOC_NOT_IN_TRANSACTION, "a transaction can't read a change stream");
    mongo_watch_read(command, cursor->stream, (struct bson){BSON_DOCUMENT, buf_view(&cursor->find)}, batch.count_max,
                     &batch.documents);
    reply_batch(command, cursor, &batch, !change_stream_has_ended(cursor->stream));
}

void mongo_watch(struct mongo_command *command)
{
    struct change_stream *stream = mongo_watch_open(command);
    if (stream == NULL) return;
    struct cursor *cursor = cursor_new(command);
    cursor->stream = stream;
    buf_put_bytes(&cursor->find, command->message.body.data);
    reply_changes(command, cursor, batch_begin(command, bson_get(command_field(command, "cursor"), "batchSize"), true));
}

/* ---- any cursor ---- */

void mongo_get_more(struct mongo_command *command)
{
    struct cursor *cursor = cursor_take(command, bson_first(command->message.body).value);
    if (cursor != NULL) command->collection_id = cursor->counted_id;
    if (cursor == NULL)
        doc_fail(&command->context, DOC_CURSOR_NOT_FOUND, "cursor id not found%s",
                 command->pinned_to != 0 ? "" : ". Behind a load balancer, connect with loadBalanced=true");
    else if (cursor->stream != NULL)
        reply_changes(command, cursor, batch_begin(command, command_field(command, "batchSize"), false));
    else if (cursor->results != NULL)
        reply_held(command, cursor, batch_begin(command, command_field(command, "batchSize"), false));
    else if (!reply_page(command, cursor))
        doc_fail(&command->context, DOC_CURSOR_NOT_FOUND, "the collection of this cursor has changed");
}

void mongo_kill_cursors(struct mongo_command *command)
{
    struct doc_builder killed = doc_begin(&command->context, BSON_ARRAY);
    struct doc_builder not_found = doc_begin(&command->context, BSON_ARRAY);
    for (struct bson_field id = bson_fields(command_field(command, "cursors")); bson_next(&id);) {
        struct cursor *cursor = cursor_take(command, id.value);
        doc_put(cursor != NULL ? &killed : &not_found, "", id.value);
        if (cursor != NULL) cursor_free(cursor);
    }
    doc_put(&command->reply, "cursorsKilled", doc_end(&killed));
    doc_put(&command->reply, "cursorsNotFound", doc_end(&not_found));
    doc_put(&command->reply, "cursorsAlive", doc_array_of(&command->context, (struct doc_list){0}));
    doc_put(&command->reply, "cursorsUnknown", doc_array_of(&command->context, (struct doc_list){0}));
}
