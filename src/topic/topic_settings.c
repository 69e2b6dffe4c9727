/* topic_settings.c - see topic_settings.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "topic/topic_settings.h"

#include <inttypes.h>
#include <stdlib.h>

#include "topic/codec.h"

#define NO_LIMIT "9223372036854775807"

const struct topic_setting_info topic_setting_infos[TOPIC_SETTING_COUNT] = {
    [TOPIC_CLEANUP_POLICY] = {"cleanup.policy", "delete", TOPIC_TYPE_LIST,
                              .choices = "delete|compact|compact,delete|delete,compact"},
    [TOPIC_COMPRESSION_TYPE] = {"compression.type", "producer", TOPIC_TYPE_STRING,
                                .choices = "producer|uncompressed|gzip|snappy|lz4|zstd"},
    [TOPIC_DELETE_RETENTION_MS] = {"delete.retention.ms", "86400000", TOPIC_TYPE_LONG, 0, INT64_MAX},
    [TOPIC_MAX_COMPACTION_LAG_MS] = {"max.compaction.lag.ms", NO_LIMIT, TOPIC_TYPE_LONG, 1, INT64_MAX},
    [TOPIC_MAX_MESSAGE_BYTES] = {"max.message.bytes", "1048588", TOPIC_TYPE_INT, 0, INT32_MAX},
    [TOPIC_TIMESTAMP_TYPE] = {"message.timestamp.type", "CreateTime", TOPIC_TYPE_STRING,
                              .choices = "CreateTime|LogAppendTime"},
    [TOPIC_MIN_DIRTY_RATIO] = {"min.cleanable.dirty.ratio", "0.5", TOPIC_TYPE_DOUBLE, 0, 1},
    [TOPIC_MIN_COMPACTION_LAG_MS] = {"min.compaction.lag.ms", "0", TOPIC_TYPE_LONG, 0, INT64_MAX},
    [TOPIC_MIN_INSYNC_REPLICAS] = {"min.insync.replicas", "1", TOPIC_TYPE_INT, 1, 2},
    [TOPIC_RETENTION_BYTES] = {"retention.bytes", "-1", TOPIC_TYPE_LONG, -1, INT64_MAX},
    [TOPIC_RETENTION_MS] = {"retention.ms", "604800000", TOPIC_TYPE_LONG, -1, INT64_MAX},
    [TOPIC_SEGMENT_BYTES] = {"segment.bytes", "1073741824", TOPIC_TYPE_INT, 14, INT32_MAX},
    [TOPIC_SEGMENT_MS] = {"segment.ms", "604800000", TOPIC_TYPE_LONG, 1, INT64_MAX},
    [TOPIC_UNCLEAN_ELECTION] = {"unclean.leader.election.enable", "false", TOPIC_TYPE_BOOLEAN, .choices = "true|false"},
    [TOPIC_TIMESTAMP_AFTER_MAX_MS] = {"message.timestamp.after.max.ms", NO_LIMIT, TOPIC_TYPE_LONG, 0, INT64_MAX},
    [TOPIC_TIMESTAMP_BEFORE_MAX_MS] = {"message.timestamp.before.max.ms", NO_LIMIT, TOPIC_TYPE_LONG, 0, INT64_MAX},
    [TOPIC_TIMESTAMP_DIFFERENCE_MAX_MS] = {"message.timestamp.difference.max.ms", NO_LIMIT, TOPIC_TYPE_LONG, 0,
                                           INT64_MAX},
    [TOPIC_DOWNCONVERSION] = {"message.downconversion.enable", "true", TOPIC_TYPE_BOOLEAN, .choices = "true|false"},
    [TOPIC_FORMAT_VERSION] = {"message.format.version", "3.0-IV1", TOPIC_TYPE_STRING},
    [TOPIC_REMOTE_STORAGE] = {"remote.storage.enable", "false", TOPIC_TYPE_BOOLEAN, .choices = "true|false"},
    [TOPIC_THROTTLED_FOLLOWERS] = {"follower.replication.throttled.replicas", "", TOPIC_TYPE_LIST, .choices = ""},
    [TOPIC_THROTTLED_LEADERS] = {"leader.replication.throttled.replicas", "", TOPIC_TYPE_LIST, .choices = ""},
    [TOPIC_FILE_DELETE_DELAY_MS] = {"file.delete.delay.ms", "60000", TOPIC_TYPE_LONG, 0, INT64_MAX},
    [TOPIC_FLUSH_MESSAGES] = {"flush.messages", NO_LIMIT, TOPIC_TYPE_LONG, 1, INT64_MAX},
    [TOPIC_FLUSH_MS] = {"flush.ms", NO_LIMIT, TOPIC_TYPE_LONG, 0, INT64_MAX},
    [TOPIC_GZIP_LEVEL] = {"compression.gzip.level", "-1", TOPIC_TYPE_INT, -1, 9},
    [TOPIC_LZ4_LEVEL] = {"compression.lz4.level", "9", TOPIC_TYPE_INT, 1, 17},
    [TOPIC_ZSTD_LEVEL] = {"compression.zstd.level", "3", TOPIC_TYPE_INT, -131072, 22},
    [TOPIC_INDEX_INTERVAL_BYTES] = {"index.interval.bytes", "4096", TOPIC_TYPE_INT, 0, INT32_MAX},
    [TOPIC_LOCAL_RETENTION_BYTES] = {"local.retention.bytes", "-2", TOPIC_TYPE_LONG, -2, INT64_MAX},
    [TOPIC_LOCAL_RETENTION_MS] = {"local.retention.ms", "-2", TOPIC_TYPE_LONG, -2, INT64_MAX},
    [TOPIC_PREALLOCATE] = {"preallocate", "false", TOPIC_TYPE_BOOLEAN, .choices = "true|false"},
    [TOPIC_REMOTE_COPY_DISABLE] = {"remote.log.copy.disable", "false", TOPIC_TYPE_BOOLEAN, .choices = "true|false"},
    [TOPIC_REMOTE_DELETE_ON_DISABLE] = {"remote.log.delete.on.disable", "false", TOPIC_TYPE_BOOLEAN,
                                        .choices = "true|false"},
    [TOPIC_SEGMENT_INDEX_BYTES] = {"segment.index.bytes", "10485760", TOPIC_TYPE_INT, 4, INT32_MAX},
    [TOPIC_SEGMENT_JITTER_MS] = {"segment.jitter.ms", "0", TOPIC_TYPE_LONG, 0, INT64_MAX},
};

enum status topic_setting_find(struct bytes name, enum topic_setting *out, struct error *err)
{
    for (*out = 0; *out < TOPIC_SETTING_COUNT; ++*out)
        if (bytes_equal(name, bytes_str(topic_setting_infos[*out].name))) return ST_OK;
    return error_set(err, ST_INVALID, "the topic setting '%.*s' is not supported", (int)MIN(name.n, (size_t)100),
                     name.n != 0 ? (const char *)name.p : "");
}

/* Blanks do not count, as in "compact, delete". */
static bool is_choice(const char *choices, const char *text)
{
    for (const char *choice = choices; choice != NULL; choice = strchr(choice, '|')) {
        const char *at = text + strspn(text, " ");
        for (choice += *choice == '|'; *at != 0 && *at != '|' && *at == *choice; choice++)
            at += 1 + strspn(at + 1, " ");
        if (*at == 0 && (*choice == 0 || *choice == '|')) return true;
    }
    return false;
}

static bool is_valid(const struct topic_setting_info *info, const char *text)
{
    int64_t number;
    char *end;
    if (info->choices != NULL) return is_choice(info->choices, text);
    if (info->type == TOPIC_TYPE_STRING) return strchr(text, '.') != NULL && text[strspn(text, "0123456789.-IV ")] == 0;
    if (info->type != TOPIC_TYPE_DOUBLE)
        return bytes_to_i64(bytes_str(text), &number) && number >= info->min && number <= info->max;
    double ratio = strtod(text, &end);
    return end != text && *end == 0 && ratio >= (double)info->min && ratio <= (double)info->max;
}

enum status topic_setting_set(struct topic_settings *settings, enum topic_setting setting, struct bytes text,
                              struct error *err)
{
    const struct topic_setting_info *info = &topic_setting_infos[setting];
    char given[TOPIC_SETTING_BYTES] = "";
    if (text.p != NULL && text.n < sizeof given) memcpy(given, text.p, text.n);
    if (text.p == NULL || (strlen(given) == text.n && is_valid(info, given))) {
        memcpy(settings->given[setting], given, sizeof given);
        return ST_OK;
    }
    if (info->choices != NULL)
        return error_set(err, ST_INVALID, "%s can only be %s", info->name,
                         *info->choices != 0 ? info->choices : "empty");
    if (info->type == TOPIC_TYPE_STRING) return error_set(err, ST_INVALID, "%s must be a version of Kafka", info->name);
    return error_set(err, ST_INVALID, "%s must be a number from %" PRId64 " to %" PRId64, info->name, info->min,
                     info->max);
}

const char *topic_setting_text(const struct topic_settings *settings, enum topic_setting setting)
{
    return settings->given[setting][0] != 0 ? settings->given[setting] : topic_setting_infos[setting].default_text;
}

int64_t topic_setting_number(const struct topic_settings *settings, enum topic_setting setting)
{
    int64_t number;
    bool is_number = bytes_to_i64(bytes_str(topic_setting_text(settings, setting)), &number);
    ASSERT(is_number);
    return number;
}

bool topic_setting_has(const struct topic_settings *settings, enum topic_setting setting, const char *word)
{
    return strstr(topic_setting_text(settings, setting), word) != NULL;
}

size_t topic_batch_bytes_max(const struct topic_settings *settings)
{
    return (size_t)MIN(topic_setting_number(settings, TOPIC_MAX_MESSAGE_BYTES), (int64_t)CODEC_PLAIN_BYTES_MAX);
}

/* As in Kafka, the limit for both directions applies where that for one is not set. */
static enum status check_distance(const struct topic_settings *settings, enum topic_setting limit, __int128 distance_ms,
                                  struct error *err)
{
    if (topic_setting_number(settings, limit) == INT64_MAX) limit = TOPIC_TIMESTAMP_DIFFERENCE_MAX_MS;
    int64_t limit_ms = topic_setting_number(settings, limit);
    if (limit_ms == INT64_MAX || distance_ms <= limit_ms) return ST_OK;
    return error_set(err, ST_INVALID, "the timestamp of a record is further from now than the topic's %s",
                     topic_setting_infos[limit].name);
}

enum status topic_settings_check_times(const struct topic_settings *settings, int64_t min_time_ms, int64_t max_time_ms,
                                       uint64_t now_ms, struct error *err)
{
    if (topic_setting_has(settings, TOPIC_TIMESTAMP_TYPE, "LogAppendTime")) return ST_OK;
    enum status st = check_distance(settings, TOPIC_TIMESTAMP_BEFORE_MAX_MS, (__int128)now_ms - min_time_ms, err);
    return st == ST_OK ? check_distance(settings, TOPIC_TIMESTAMP_AFTER_MAX_MS, (__int128)max_time_ms - now_ms, err)
                       : st;
}

void topic_settings_encode(const struct topic_settings *settings, struct buf *out)
{
    for (enum topic_setting setting = 0; setting < TOPIC_SETTING_COUNT; setting++) {
        if (settings->given[setting][0] == 0) continue;
        buf_put_lp(out, bytes_str(topic_setting_infos[setting].name));
        buf_put_lp(out, bytes_str(settings->given[setting]));
    }
}

bool topic_settings_decode(struct reader *in, struct topic_settings *out)
{
    enum topic_setting setting;
    *out = (struct topic_settings){0};
    while (reader_left(in) != 0)
        if (topic_setting_find(reader_lp(in), &setting, NULL) != ST_OK ||
            topic_setting_set(out, setting, reader_lp(in), NULL) != ST_OK)
            return false;
    return !in->failed;
}
