/* kafka_topics.c - opening topics, and the calls that administer them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/map.h"
#include "wire/kafka/kafka_internal.h"

#define NO_ASSIGNMENTS "assigning replicas to brokers is not supported: the cluster places them"

enum { RESOURCE_TOPIC = 2, RESOURCE_BROKER = 4 };
enum { SOURCE_TOPIC = 1, SOURCE_DEFAULT = 5 };
enum { OPERATION_SET, OPERATION_DELETE, OPERATION_APPEND, OPERATION_SUBTRACT };

struct bytes kafka_copy(struct kafka_request *request, struct bytes bytes)
{
    return bytes.n != 0 ? bytes_of(arena_copy(&request->arena, bytes.p, bytes.n), bytes.n) : BYTES_LIT("");
}

struct bytes kafka_error_text(struct kafka_request *request)
{
    return kafka_copy(request, bytes_str(request->err.text));
}

int16_t kafka_topic_error(enum status st, enum kafka_error passing)
{
    switch (st) {
    case ST_OK: return KAFKA_OK;
    case ST_NOT_FOUND: return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    case ST_INVALID: return KAFKA_INVALID_TOPIC;
    case ST_DENIED: return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    case ST_EXISTS: return KAFKA_TOPIC_ALREADY_EXISTS;
    case ST_QUOTA:
    case ST_READ_ONLY:
    case ST_TOO_LARGE: return KAFKA_POLICY_VIOLATION;
    case ST_UNSUPPORTED: return KAFKA_UNSUPPORTED_VERSION;
    case ST_CORRUPT: return KAFKA_UNKNOWN_SERVER_ERROR;
    case ST_OUTCOME_UNKNOWN: return KAFKA_REQUEST_TIMED_OUT;
    default: return (int16_t)passing;
    }
}

const struct topic *kafka_open_topic(struct kafka_request *request, struct kafka_topic *asked, unsigned privileges,
                                     enum kafka_error passing)
{
    struct topic topic;
    bool is_frequent = request->message.call == KAFKA_PRODUCE || request->message.call == KAFKA_FETCH;
    enum status st = ST_STOPPED;
    if (kafka_go_on(request))
        st = (is_frequent ? topic_open_shared : topic_open)(request->session, asked->name, privileges, &topic,
                                                            &request->err);
    if (st == ST_OK) return arena_copy(&request->arena, &topic, sizeof topic);
    asked->error = kafka_topic_error(st, passing);
    if (st != ST_STOPPED) asked->error_text = kafka_error_text(request);
    KAFKA_EACH (kafka_partition, partition, asked->partitions) partition->error = asked->error;
    return NULL;
}

struct topic_names {
    struct kafka_request *request;
    struct map by_id;
};

static bool note_name(void *ctx, const struct topic *topic)
{
    struct topic_names *names = ctx;
    map_set(&names->by_id, topic->id, arena_string(&names->request->arena, bytes_str(topic->name)));
    return kafka_go_on(names->request);
}

void kafka_name_topics(struct kafka_request *request, enum kafka_error passing)
{
    struct topic_names names = {request};
    bool has_ids = false;
    KAFKA_EACH (kafka_topic, asked, request->message.topics) has_ids = has_ids || kafka_has_id(asked);
    if (!has_ids) return;
    enum status st = topic_each(request->session, note_name, &names, &request->err);
    KAFKA_EACH (kafka_topic, asked, request->message.topics) {
        if (!kafka_has_id(asked) || asked->error != KAFKA_OK) continue;
        bool may_be_ours = asked->id.high != 0 && asked->id.low == ~asked->id.high;
        const char *name = may_be_ours ? map_get(&names.by_id, asked->id.high) : NULL;
        asked->name = name != NULL ? bytes_str(name) : (struct bytes){0};
        if (st != ST_OK) asked->error = kafka_topic_error(st, passing);
        else if (name == NULL) asked->error = KAFKA_UNKNOWN_TOPIC_ID;
    }
    map_deinit(&names.by_id);
}

/* Keeps an error that has been set already. */
static void answer(struct kafka_request *request, struct kafka_topic *asked, enum status st)
{
    if (st == ST_OK) return;
    if (asked->error == KAFKA_OK) asked->error = kafka_topic_error(st, KAFKA_REQUEST_TIMED_OUT);
    asked->error_text = kafka_error_text(request);
}

static enum status refuse(struct kafka_topic *asked, enum kafka_error error, const char *why, struct error *err)
{
    asked->error = (int16_t)error;
    return error_set(err, ST_INVALID, "%s", why);
}

/* ---- settings ---- */

/* The only list that can have items is cleanup.policy. */
static enum status change_policy(const struct kafka_config *config, struct topic_settings *settings, struct error *err)
{
    static const char *const policies[] = {"", "compact", "delete", "compact,delete"};
    struct topic_settings given = {0};
    enum status st = topic_setting_set(&given, TOPIC_CLEANUP_POLICY,
                                       config->value.p != NULL ? config->value : BYTES_LIT(""), err);
    unsigned chosen = 0;
    for (unsigned bit = 1; bit <= 2; bit++) {
        bool is_given = topic_setting_has(&given, TOPIC_CLEANUP_POLICY, policies[bit]);
        if (is_given ? config->operation == OPERATION_APPEND
                     : topic_setting_has(settings, TOPIC_CLEANUP_POLICY, policies[bit]))
            chosen |= bit;
    }
    return st == ST_OK ? topic_setting_set(settings, TOPIC_CLEANUP_POLICY, bytes_str(policies[chosen]), err) : st;
}

static enum status apply_config(const struct kafka_config *config, struct topic_settings *settings, struct error *err)
{
    enum topic_setting setting;
    enum status st = topic_setting_find(config->name, &setting, err);
    /* MirrorMaker deletes each setting that has its default at the source, also those of other versions and vendors. */
    if (st != ST_OK) return config->operation == OPERATION_DELETE ? ST_OK : st;
    if (config->operation == OPERATION_SET) return topic_setting_set(settings, setting, config->value, err);
    if (config->operation == OPERATION_DELETE) return topic_setting_set(settings, setting, (struct bytes){0}, err);
    if (setting == TOPIC_CLEANUP_POLICY &&
        (config->operation == OPERATION_APPEND || config->operation == OPERATION_SUBTRACT))
        return change_policy(config, settings, err);
    return error_set(err, ST_INVALID, "%s can only be set or deleted", topic_setting_infos[setting].name);
}

static enum status apply_configs(struct kafka_topic *asked, struct topic_settings *settings, struct error *err)
{
    KAFKA_EACH (kafka_config, config, asked->configs) {
        if (apply_config(config, settings, err) == ST_OK) continue;
        asked->error = KAFKA_INVALID_CONFIG;
        return ST_INVALID;
    }
    return ST_OK;
}

static void add_config(struct kafka_request *request, struct kafka_topic *asked, const char *name, const char *value,
                       enum topic_setting_type type, bool is_default)
{
    bool is_wanted = asked->config_names.count == 0;
    KAFKA_EACH (kafka_name, wanted, asked->config_names)
        is_wanted = is_wanted || bytes_equal(wanted->name, bytes_str(name));
    if (!is_wanted) return;
    const struct kafka_config config = {.name = bytes_str(name),
                                        .value = kafka_copy(request, bytes_str(value)),
                                        .source = is_default ? SOURCE_DEFAULT : SOURCE_TOPIC,
                                        .type = (int8_t)type,
                                        .is_default = is_default,
                                        .is_read_only = asked->resource_type == RESOURCE_BROKER};
    struct kafka_config *added = KAFKA_ADD(kafka_config, &request->arena, asked->configs);
    *added = config;
    /* Synonyms are the settings that a value may come from. Brokers set no defaults here, so there is one. */
    if (request->message.wants_synonyms) *KAFKA_ADD(kafka_config, &request->arena, added->synonyms) = config;
}

static void list_settings(struct kafka_request *request, const struct topic_settings *settings,
                          struct kafka_topic *asked)
{
    for (enum topic_setting setting = 0; setting < TOPIC_SETTING_COUNT; setting++)
        add_config(request, asked, topic_setting_infos[setting].name, topic_setting_text(settings, setting),
                   topic_setting_infos[setting].type, settings->given[setting][0] == 0);
}

static void list_broker_settings(struct kafka_request *request, struct kafka_topic *asked)
{
    static const struct {
        const char *name;
        enum topic_setting setting;
    } defaults[] = {{"compression.type", TOPIC_COMPRESSION_TYPE},
                    {"log.cleanup.policy", TOPIC_CLEANUP_POLICY},
                    {"log.message.timestamp.type", TOPIC_TIMESTAMP_TYPE},
                    {"log.retention.bytes", TOPIC_RETENTION_BYTES},
                    {"log.retention.ms", TOPIC_RETENTION_MS},
                    {"log.roll.ms", TOPIC_SEGMENT_MS},
                    {"log.segment.bytes", TOPIC_SEGMENT_BYTES},
                    {"message.max.bytes", TOPIC_MAX_MESSAGE_BYTES},
                    {"min.insync.replicas", TOPIC_MIN_INSYNC_REPLICAS}};
    bool creates = !request->server->of_default->no_auto_topics;
    add_config(request, asked, "auto.create.topics.enable", creates ? "true" : "false", TOPIC_TYPE_BOOLEAN, true);
    add_config(request, asked, "transaction.max.timeout.ms",
               arena_printf(&request->arena, "%d", TRANSACTION_TIMEOUT_MAX_MS), TOPIC_TYPE_INT, true);
    add_config(request, asked, "delete.topic.enable", "true", TOPIC_TYPE_BOOLEAN, true);
    add_config(request, asked, "num.partitions", "1", TOPIC_TYPE_INT, true);
    for (size_t i = 0; i < ARRAY_COUNT(defaults); i++) {
        const struct topic_setting_info *info = &topic_setting_infos[defaults[i].setting];
        add_config(request, asked, defaults[i].name, info->default_text, info->type, true);
    }
}

void kafka_describe_configs(struct kafka_request *request)
{
    KAFKA_EACH (kafka_topic, asked, request->message.topics) {
        if (!kafka_go_on(request)) return;
        if (asked->resource_type == RESOURCE_BROKER) {
            list_broker_settings(request, asked);
        } else if (asked->resource_type == RESOURCE_TOPIC) {
            const struct topic *topic = kafka_open_topic(request, asked, MAY_READ, KAFKA_REQUEST_TIMED_OUT);
            if (topic != NULL) list_settings(request, &topic->settings, asked);
        } else {
            answer(request, asked,
                   refuse(asked, KAFKA_INVALID_REQUEST, "only topics and brokers have settings", &request->err));
        }
    }
}

/* ---- changes ---- */

struct change {
    struct kafka_topic *asked;
    int call;
};

static enum status check_partitions(struct kafka_topic *asked, uint32_t old_count, struct error *err)
{
    if (asked->partitions.count != 0) return refuse(asked, KAFKA_INVALID_REPLICA_ASSIGNMENT, NO_ASSIGNMENTS, err);
    if (asked->partition_count > (int32_t)old_count && asked->partition_count <= TOPIC_PARTITIONS_MAX) return ST_OK;
    asked->error = KAFKA_INVALID_PARTITIONS;
    return error_set(err, ST_INVALID, "the number of partitions must be above %u and at most %d", old_count,
                     TOPIC_PARTITIONS_MAX);
}

static enum status change_topic(void *ctx, struct topic *topic, struct error *err)
{
    const struct change *change = ctx;
    if (change->call == KAFKA_ALTER_CONFIGS) topic->settings = (struct topic_settings){0};
    if (change->call != KAFKA_CREATE_PARTITIONS) return apply_configs(change->asked, &topic->settings, err);
    enum status st = check_partitions(change->asked, topic->partition_count, err);
    if (st == ST_OK) topic->partition_count = (uint32_t)change->asked->partition_count;
    return st;
}

static enum status alter(struct kafka_request *request, struct kafka_topic *asked)
{
    struct change change = {asked, request->message.call};
    struct topic topic;
    if (change.call != KAFKA_CREATE_PARTITIONS && asked->resource_type != RESOURCE_TOPIC)
        return refuse(asked, KAFKA_INVALID_REQUEST, "only the settings of topics can be changed", &request->err);
    if (!request->message.validates_only)
        return topic_change(request->session, asked->name, change_topic, &change, &request->err);
    enum status st = topic_open(request->session, asked->name, MAY_ADMINISTER, &topic, &request->err);
    return st == ST_OK ? change_topic(&change, &topic, &request->err) : st;
}

void kafka_alter_topics(struct kafka_request *request)
{
    KAFKA_EACH (kafka_topic, asked, request->message.topics)
        if (kafka_go_on(request)) answer(request, asked, alter(request, asked));
}

/* A topic has as many replicas as the cluster keeps, which may be more than were asked for. */
static enum status create(struct kafka_request *request, struct kafka_topic *asked, struct topic *topic)
{
    struct data_session *s = request->session;
    struct error *err = &request->err;
    if (asked->partition_count == -1) asked->partition_count = 1;
    enum status st = topic_authorize(s, asked->name, MAY_WRITE, err);
    if (st == ST_OK) st = check_partitions(asked, 0, err);
    if (st == ST_OK) st = apply_configs(asked, &topic->settings, err);
    if (st == ST_OK) st = topic_table(s, true, &topic->table, err);
    /* If another request is creating the table, it has no replicas yet. A read waits for them. */
    while (st == ST_OK && topic_replica_count(data_of(s), topic->table) == 0) {
        st = data_get(s, topic->table, &asked->name, 1, DATA_NO_LOCK, DATA_LATEST, &(struct data_value){0}, err);
        if (st == ST_OK) st = data_sleep(s, NS_PER_MS, err);
    }
    if (st != ST_OK) return st;
    int replica_count = (int)topic_replica_count(data_of(s), topic->table);
    if (asked->replica_count < -1 || asked->replica_count == 0 || asked->replica_count > replica_count) {
        asked->error = KAFKA_INVALID_REPLICATION_FACTOR;
        return error_set(err, ST_INVALID, "the replication factor must be from 1 to the cluster's, which is %d",
                         replica_count);
    }
    asked->replica_count = (int16_t)replica_count;
    topic->partition_count = (uint32_t)asked->partition_count;
    if (!request->message.validates_only) return topic_create(s, asked->name, topic, err);
    struct topic other;
    st = topic_open(s, asked->name, MAY_WRITE, &other, err);
    if (st == ST_OK) return error_set(err, ST_EXISTS, "topic \"%s\" already exists", other.name);
    return st == ST_NOT_FOUND ? ST_OK : st;
}

void kafka_create_topics(struct kafka_request *request)
{
    KAFKA_EACH (kafka_topic, asked, request->message.topics) {
        struct topic topic = {0};
        if (!kafka_go_on(request)) return;
        answer(request, asked, create(request, asked, &topic));
        asked->configs = (struct kafka_array){0};
        if (asked->error == KAFKA_OK && !request->message.validates_only) asked->id = kafka_topic_uuid(topic.id);
        if (asked->error == KAFKA_OK) list_settings(request, &topic.settings, asked);
        else asked->partition_count = asked->replica_count = -1;
    }
}

void kafka_delete_topics(struct kafka_request *request)
{
    KAFKA_EACH (kafka_topic, asked, request->message.topics)
        if (kafka_has_id(asked) && asked->name.n != 0) {
            asked->error = KAFKA_INVALID_REQUEST;
            asked->error_text = BYTES_LIT("give the name of a topic or its id, not both");
        }
    kafka_name_topics(request, KAFKA_REQUEST_TIMED_OUT);
    KAFKA_EACH (kafka_topic, asked, request->message.topics) {
        if (asked->error != KAFKA_OK || !kafka_go_on(request)) continue;
        enum status st = topic_delete(request->session, asked->name, asked->id.high, &request->err);
        if (st == ST_NOT_FOUND && kafka_has_id(asked)) asked->error = KAFKA_UNKNOWN_TOPIC_ID;
        answer(request, asked, st);
    }
}

static int16_t delete_records(struct kafka_request *request, const struct topic *topic,
                              struct kafka_partition *partition)
{
    struct topic_log log = {request->session, topic, (uint32_t)partition->index};
    if (!topic_setting_has(&topic->settings, TOPIC_CLEANUP_POLICY, "delete")) return KAFKA_POLICY_VIOLATION;
    enum status st = topic_log_delete_before(&log, &partition->offset, &request->err);
    if (st == ST_INVALID) return KAFKA_OFFSET_OUT_OF_RANGE;
    return kafka_topic_error(st, KAFKA_NOT_LEADER);
}

void kafka_delete_records(struct kafka_request *request)
{
    KAFKA_EACH (kafka_topic, asked, request->message.topics) {
        const struct topic *topic = kafka_open_topic(request, asked, MAY_ADMINISTER, KAFKA_NOT_LEADER);
        KAFKA_EACH (kafka_partition, partition, asked->partitions) {
            if (!kafka_go_on(request)) return;
            if (topic != NULL) partition->error = delete_records(request, topic, partition);
            partition->log_start = partition->error == KAFKA_OK ? partition->offset : -1;
        }
    }
}
