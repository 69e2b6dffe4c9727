/* kafka_fetch.c - Fetch and ListOffsets.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A fetch that has too little waits until one of its heads changes. It keeps what it has read, and goes on from there.
 *
 * An idle consumer asks the same again and again. While the wake-up of its last fetch is pending, the next one *resumes*: it takes the
 * topics and heads from that fetch, and sends no request. News may be on its way then, so only a fetch that waits long does this. */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/changes/wakeup.h"
#include "data/clock.h"
#include "topic/message_set.h"
#include "wire/kafka/kafka_internal.h"

#define SPACING_NS NS_PER_MS
#define CHECK_NS   (100 * NS_PER_MS) /* how soon a fetch notices that its node or project stops */

enum { RESUMING_WAIT_MS_MIN = 500, KEPT_PARTITIONS_MAX = 1024 };
enum { RESPONSE_BYTES_MAX = 8 << 20, HEADS_AT_ONCE = 1024, BATCHES_SINCE_VERSION = 4, ABORTED_MAX = 256 };
enum { TIME_LATEST = -1, TIME_EARLIEST = -2, TIME_HIGHEST = -3 };

/* One partition of a fetch. */
struct source {
    struct kafka_partition *partition;
    int64_t next;        /* the first offset that has not been taken */
    size_t capacity;     /* of partition->records */
    int64_t last_marker; /* of the aborted transactions that the response lists, or 0 */
    bool is_full;
};

struct fetch {
    struct kafka_request *request;
    size_t count;
    struct source *sources;
    struct topic_log *logs;
    struct topic_head *heads;
    size_t bytes, bytes_max;
    bool is_urgent; /* waiting would not help: there is an error, or no more room */

    /* What is being read. */
    struct source *source;
    const struct stored_batch *stored;
    struct buf converted;
    enum status status;
};

static size_t room_left(const struct fetch *fetch)
{
    const struct kafka_partition *partition = fetch->source->partition;
    int64_t room = MIN((int64_t)fetch->bytes_max - (int64_t)fetch->bytes,
                       (int64_t)partition->max_bytes - (int64_t)partition->records.n);
    return (size_t)MAX(room, 0);
}

static void add_records(struct fetch *fetch, struct bytes records)
{
    struct source *source = fetch->source;
    struct bytes *all = &source->partition->records;
    if (records.n == 0) return;
    if (all->n + records.n > source->capacity) {
        source->capacity = MAX(2 * source->capacity, all->n + records.n);
        uint8_t *larger = arena_alloc(&fetch->request->arena, source->capacity);
        if (all->n != 0) memcpy(larger, all->p, all->n);
        all->p = larger;
    }
    memcpy((uint8_t *)(uintptr_t)all->p + all->n, records.p, records.n);
    all->n += records.n;
    fetch->bytes += records.n;
}

static void convert_batch(void *ctx)
{
    struct fetch *fetch = ctx;
    int magic = fetch->request->message.version >= 2 ? 1 : 0;
    fetch->status = message_set_from_batch(&fetch->stored->batch, magic, room_left(fetch), &fetch->source->next,
                                           &fetch->converted, &fetch->request->err);
}

static void list_aborted(struct fetch *fetch, const struct stored_batch *stored)
{
    struct source *source = fetch->source;
    struct kafka_aborted aborted = {stored->batch.producer_id, stored->batch.first_offset, stored->aborted_at};
    KAFKA_EACH (kafka_aborted, listed, source->partition->aborted)
        if (listed->marker_offset == aborted.marker_offset) return;
    *KAFKA_ADD(kafka_aborted, &fetch->request->arena, source->partition->aborted) = aborted;
    source->last_marker = MAX(source->last_marker, aborted.marker_offset);
    source->is_full = source->partition->aborted.count == ABORTED_MAX;
}

/* False for a batch that take_batch will find too large. */
static bool needs_records(void *ctx, size_t encoded_bytes)
{
    const struct fetch *fetch = ctx;
    return fetch->request->message.version < BATCHES_SINCE_VERSION || encoded_bytes <= room_left(fetch) ||
           fetch->bytes == 0;
}

/* The first batch of a response is given whatever its size, so that the consumer gets past it. */
static bool take_batch(void *ctx, const struct stored_batch *stored)
{
    struct fetch *fetch = ctx;
    struct source *source = fetch->source;
    struct bytes records = stored->encoded;
    bool is_old = fetch->request->message.version < BATCHES_SINCE_VERSION;
    /* Compaction may just have taken a marker, without which the consumer would drop the producer's later records too. */
    if (stored->batch.first_offset > source->next && source->last_marker != 0 && source->next <= source->last_marker) {
        source->is_full = true;
        return false;
    }
    if (is_old && stored->batch.is_marker) {
        records.n = 0;
    } else if (is_old) {
        fetch->stored = stored;
        buf_clear(&fetch->converted);
        enum status st = data_offload(fetch->request->session, convert_batch, fetch, &fetch->request->err);
        if (st != ST_OK) fetch->status = st;
        if (fetch->status != ST_OK) return false;
        records = buf_view(&fetch->converted);
        source->is_full = source->next <= stored->batch.last_offset;
    }
    if (records.n > room_left(fetch) && fetch->bytes != 0) source->is_full = true;
    else add_records(fetch, records);
    if (!source->is_full && stored->aborted_at != 0) list_aborted(fetch, stored);
    source->next = stored->end;
    source->is_full = source->is_full || room_left(fetch) == 0;
    return !source->is_full && kafka_go_on(fetch->request);
}

static void describe_log(struct kafka_partition *partition, const struct topic_head *head)
{
    partition->stable_end = topic_stable_end(head);
    partition->log_start = head->start;
    partition->log_end = head->end;
}

static enum status read_source(struct fetch *fetch, size_t i)
{
    struct source *source = fetch->source = &fetch->sources[i];
    struct topic_head *head = &fetch->heads[i];
    bool reads_committed = fetch->request->message.reads_committed;
    if (!head->exists) return ST_NOT_FOUND;
    if (reads_committed) topic_log_end_overdue(&fetch->logs[i], head);
    int64_t end = reads_committed && !MUTATION("fetch_passes_stable_end") ? topic_stable_end(head) : head->end;
    describe_log(source->partition, head);
    if (source->next < head->start || source->next > head->end) return ST_TOO_OLD;
    if (source->is_full || source->next >= end || (room_left(fetch) == 0 && fetch->bytes != 0)) return ST_OK;
    struct error *err = &fetch->request->err;
    fetch->status = ST_OK;
    enum status st = reads_committed ? topic_log_read_stable(&fetch->logs[i], source->next, end, head->aborts_end,
                                                             take_batch, fetch, err)
                                     : topic_log_read(&fetch->logs[i], source->next, end, take_batch, fetch, err);
    return st != ST_OK ? st : fetch->status;
}

static void read_sources(struct fetch *fetch)
{
    enum status heads_status = ST_OK;
    for (size_t i = 0; i < fetch->count && kafka_go_on(fetch->request); i++) {
        struct kafka_partition *partition = fetch->sources[i].partition;
        if (i % HEADS_AT_ONCE == 0 && heads_status == ST_OK)
            heads_status = topic_log_heads(fetch->logs + i, MIN(fetch->count - i, (size_t)HEADS_AT_ONCE),
                                           fetch->heads + i, &fetch->request->err);
        enum status st = heads_status == ST_OK ? read_source(fetch, i) : heads_status;
        fetch->is_urgent = fetch->is_urgent || st != ST_OK || fetch->sources[i].is_full;
        if (partition->records.n != 0) continue; /* the next fetch meets the error, if it lasts */
        partition->error = kafka_topic_error(st, KAFKA_NOT_LEADER);
        if (st == ST_TOO_OLD) partition->error = KAFKA_OFFSET_OUT_OF_RANGE;
    }
}

static void add_source(struct fetch *fetch, const struct topic *topic, struct kafka_partition *partition)
{
    fetch->sources[fetch->count] = (struct source){partition, partition->offset};
    fetch->logs[fetch->count++] = (struct topic_log){fetch->request->session, topic, (uint32_t)partition->index,
                                                     needs_records, fetch};
}

/* ---- waiting ---- */

/* A partition of the last fetch. Clients rotate their partitions, so it is looked up by its key. */
struct kept_source {
    const struct topic *topic;
    struct topic_head head;
};

static struct bytes kept_key(struct arena *arena, const struct kafka_message *message, struct bytes topic,
                             const struct kafka_partition *partition)
{
    const int64_t numbers[] = {partition->index, partition->offset, message->reads_committed};
    uint8_t *key = arena_alloc(arena, sizeof numbers + topic.n);
    memcpy(key, numbers, sizeof numbers);
    if (topic.n != 0) memcpy(key + sizeof numbers, topic.p, topic.n);
    return bytes_of(key, sizeof numbers + topic.n);
}

static void forget_sources(struct fetch_wait *wait)
{
    bytes_map_deinit(&wait->sources);
    arena_deinit(&wait->arena);
    *wait = (struct fetch_wait){wait->wakeup, wait->project};
}

void fetch_wait_deinit(struct fetch_wait *wait)
{
    forget_sources(wait);
    wakeup_free(wait->wakeup);
}

static void keep_sources(const struct fetch *fetch)
{
    struct fetch_wait *wait = fetch->request->wait;
    const struct topic *topic = NULL;
    for (size_t i = 0; i < fetch->count; i++) {
        if (topic == NULL || topic->id != fetch->logs[i].topic->id)
            topic = arena_copy(&wait->arena, fetch->logs[i].topic, sizeof *topic);
        struct kept_source kept = {topic, fetch->heads[i]};
        struct bytes key = kept_key(&wait->arena, &fetch->request->message, bytes_str(topic->name),
                                    fetch->sources[i].partition);
        if (bytes_map_get(&wait->sources, key) == NULL)
            bytes_map_add(&wait->sources, key, arena_copy(&wait->arena, &kept, sizeof kept));
    }
}

static const struct kept_source *find_kept(struct kafka_request *request, const struct kafka_topic *asked,
                                           const struct kafka_partition *partition)
{
    return bytes_map_get(&request->wait->sources, kept_key(&request->arena, &request->message, asked->name, partition));
}

static bool may_resume(struct kafka_request *request)
{
    const struct kafka_message *message = &request->message;
    size_t count = 0;
    if (message->wait_ms < RESUMING_WAIT_MS_MIN || message->min_bytes <= 0 ||
        message->version < BATCHES_SINCE_VERSION || !wakeup_is_pending(request->wait->wakeup))
        return false;
    KAFKA_EACH (kafka_topic, asked, message->topics) {
        if (asked->partitions.count == 0 ||
            topic_authorize(request->session, asked->name, MAY_READ, &request->err) != ST_OK)
            return false;
        KAFKA_EACH (kafka_partition, partition, asked->partitions)
            if (++count > KEPT_PARTITIONS_MAX || find_kept(request, asked, partition) == NULL) return false;
    }
    return true;
}

/* In place of open_sources and the first read_sources. */
static void resume_sources(struct fetch *fetch)
{
    struct kafka_request *request = fetch->request;
    KAFKA_EACH (kafka_topic, asked, request->message.topics) {
        const struct topic *topic = NULL;
        KAFKA_EACH (kafka_partition, partition, asked->partitions) {
            const struct kept_source *kept = find_kept(request, asked, partition);
            if (topic == NULL) topic = arena_copy(&request->arena, kept->topic, sizeof *topic);
            fetch->heads[fetch->count] = kept->head;
            describe_log(partition, &kept->head);
            add_source(fetch, topic, partition);
        }
    }
}

static void await_heads(const struct fetch *fetch)
{
    struct wakeup *wakeup = fetch->request->wait->wakeup;
    uint64_t now_ms = data_wall_ms(fetch->request->server->data);
    for (size_t i = 0; i < fetch->count; i++) {
        const struct topic_head *head = &fetch->heads[i];
        topic_log_await(&fetch->logs[i], head->version, wakeup);
        if (!fetch->request->message.reads_committed || head->open_count == 0) continue;
        /* It is the reader that ends an abandoned transaction. */
        if (head->oldest_open.deadline_ms <= now_ms) wakeup_poll(wakeup);
        else wakeup_within(wakeup, (head->oldest_open.deadline_ms - now_ms) * NS_PER_MS);
    }
}

/* True: read again. False: answer now. */
static bool wait_for_news(struct kafka_request *request, uint64_t until_ns)
{
    struct wakeup *wakeup = request->wait->wakeup;
    for (uint64_t now_ns; (now_ns = env_now_ns(request->server->env)) < until_ns;) {
        uint64_t left_ns = wakeup_attach(wakeup);
        bool goes_on = left_ns == 0 || kafka_sleep(request, MIN(MIN(left_ns, CHECK_NS), until_ns - now_ns));
        wakeup_detach(wakeup);
        if (!goes_on || !wakeup_is_pending(wakeup)) return goes_on;
    }
    return false;
}

/* ---- the request ---- */

static void allocate_sources(struct fetch *fetch)
{
    struct kafka_request *request = fetch->request;
    size_t total = 0;
    KAFKA_EACH (kafka_topic, asked, request->message.topics) total += asked->partitions.count;
    fetch->sources = ARENA_ARRAY(&request->arena, struct source, total);
    fetch->logs = ARENA_ARRAY(&request->arena, struct topic_log, total);
    fetch->heads = ARENA_ARRAY(&request->arena, struct topic_head, total);
}

static void open_sources(struct fetch *fetch)
{
    struct kafka_request *request = fetch->request;
    KAFKA_EACH (kafka_topic, asked, request->message.topics) {
        const struct topic *topic = kafka_open_topic(request, asked, MAY_READ, KAFKA_NOT_LEADER);
        if (topic != NULL && request->message.version < BATCHES_SINCE_VERSION &&
            topic_setting_has(&topic->settings, TOPIC_DOWNCONVERSION, "false")) {
            KAFKA_EACH (kafka_partition, partition, asked->partitions) partition->error = KAFKA_UNSUPPORTED_VERSION;
            topic = NULL;
        }
        fetch->is_urgent = fetch->is_urgent || topic == NULL;
        KAFKA_EACH (kafka_partition, partition, asked->partitions) {
            partition->log_start = partition->log_end = partition->stable_end = -1;
            if (topic != NULL) add_source(fetch, topic, partition);
        }
    }
}

static void fill_sources(struct fetch *fetch, uint64_t until_ns)
{
    struct kafka_request *request = fetch->request;
    struct fetch_wait *wait = request->wait;
    struct data *data = request->server->data;
    if (wait->wakeup == NULL || wait->project != data_project(data)) { /* a login may have changed the project */
        fetch_wait_deinit(wait);
        *wait = (struct fetch_wait){wakeup_new(data), data_project(data)};
    }
    if (may_resume(request)) {
        resume_sources(fetch);
        if (!wait_for_news(request, until_ns)) return;
    } else {
        open_sources(fetch);
    }
    forget_sources(wait);
    do {
        wakeup_reset(wait->wakeup, SPACING_NS);
        read_sources(fetch);
        if (fetch->is_urgent || (int64_t)fetch->bytes >= request->message.min_bytes || !kafka_go_on(request)) return;
        await_heads(fetch);
    } while (wait_for_news(request, until_ns));
    if (fetch->bytes == 0 && fetch->count <= KEPT_PARTITIONS_MAX) keep_sources(fetch);
}

/* No fetch session is ever opened, so clients name all their partitions each time. */
void kafka_fetch(struct kafka_request *request)
{
    struct kafka_message *message = &request->message;
    struct env *env = request->server->env;
    struct fetch fetch = {request, .bytes_max = RESPONSE_BYTES_MAX};
    uint64_t until_ns = env_now_ns(env) + (uint64_t)MAX(message->wait_ms, 0) * NS_PER_MS;
    if (message->session_id != 0) {
        message->error = KAFKA_FETCH_SESSION_ID_NOT_FOUND;
        message->session_id = 0;
        message->topics.count = 0;
        return;
    }
    if (message->version >= 3) fetch.bytes_max = (size_t)MIN(MAX(message->max_bytes, 0), RESPONSE_BYTES_MAX);
    allocate_sources(&fetch);
    fill_sources(&fetch, until_ns);
    buf_deinit(&fetch.converted);
}

/* ---- ListOffsets ---- */

static enum status find_offset(struct kafka_request *request, struct topic_log log, struct topic_head head,
                               struct kafka_partition *partition)
{
    bool is_old = request->message.version == 0;
    enum status st = ST_OK;
    if (!head.exists) return ST_NOT_FOUND;
    if (request->message.reads_committed) topic_log_end_overdue(&log, &head);
    int64_t end = request->message.reads_committed ? topic_stable_end(&head) : head.end;
    bool is_by_time = partition->time_ms != TIME_LATEST && partition->time_ms != TIME_EARLIEST;
    if (!is_by_time) {
        partition->offset = partition->time_ms == TIME_LATEST ? end : head.start;
        partition->time_ms = -1;
    } else if (partition->time_ms == TIME_HIGHEST) {
        st = topic_log_find_highest_time(&log, &partition->time_ms, &partition->offset, &request->err);
    } else if (partition->time_ms < 0) {
        return error_set(&request->err, ST_UNSUPPORTED, "this kind of offset is not supported");
    } else {
        st = topic_log_find_time(&log, &partition->time_ms, &partition->offset, &request->err);
    }
    if (is_by_time && request->message.reads_committed && partition->offset >= end)
        partition->offset = partition->time_ms = -1;
    /* Version 0 asks where to begin so as to miss nothing from that time on. */
    if (st == ST_OK && is_old && partition->max_offsets > 0)
        KAFKA_ADD(kafka_offset, &request->arena, partition->offsets)->value = partition->offset >= 0 ? partition->offset
                                                                                                     : head.end;
    return st;
}

static void find_offsets(struct kafka_request *request, const struct topic *topic, struct kafka_partition *partitions,
                         size_t count)
{
    struct topic_log *logs = mem_alloc(count * sizeof *logs);
    struct topic_head *heads = mem_alloc(count * sizeof *heads);
    for (size_t i = 0; i < count; i++)
        logs[i] = (struct topic_log){request->session, topic, (uint32_t)partitions[i].index};
    enum status heads_status = topic_log_heads(logs, count, heads, &request->err);
    for (size_t i = 0; i < count && kafka_go_on(request); i++) {
        enum status st = heads_status == ST_OK ? find_offset(request, logs[i], heads[i], &partitions[i]) : heads_status;
        partitions[i].error = kafka_topic_error(st, KAFKA_NOT_LEADER);
    }
    mem_free(heads);
    mem_free(logs);
}

void kafka_list_offsets(struct kafka_request *request)
{
    KAFKA_EACH (kafka_topic, asked, request->message.topics) {
        const struct topic *topic = kafka_open_topic(request, asked, MAY_READ, KAFKA_NOT_LEADER);
        struct kafka_partition *partitions = asked->partitions.items;
        size_t count = asked->partitions.count;
        for (size_t i = 0; topic != NULL && i < count && kafka_go_on(request); i += HEADS_AT_ONCE)
            find_offsets(request, topic, partitions + i, MIN(count - i, (size_t)HEADS_AT_ONCE));
        KAFKA_EACH (kafka_partition, partition, asked->partitions) {
            if (!kafka_go_on(request)) return;
            if (partition->error != KAFKA_OK) partition->offset = partition->time_ms = -1;
        }
    }
}
