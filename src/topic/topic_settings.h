/* topic_settings.h - the configuration of a topic, under Kafka's names.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a value is kept as the text that was given, because clients compare what they read back.
 * Threading: pure. */
#ifndef CAIRN_TOPIC_TOPIC_SETTINGS_H
#define CAIRN_TOPIC_TOPIC_SETTINGS_H

#include "base/bytes.h"
#include "base/status.h"

enum topic_setting {
    TOPIC_CLEANUP_POLICY,
    TOPIC_COMPRESSION_TYPE, /* batches stay as they came, which no consumer can tell from their records */
    TOPIC_DELETE_RETENTION_MS,
    TOPIC_MAX_COMPACTION_LAG_MS,
    TOPIC_MAX_MESSAGE_BYTES,
    TOPIC_TIMESTAMP_TYPE,
    TOPIC_MIN_DIRTY_RATIO,
    TOPIC_MIN_COMPACTION_LAG_MS,
    TOPIC_MIN_INSYNC_REPLICAS,
    TOPIC_RETENTION_BYTES,
    TOPIC_RETENTION_MS,
    TOPIC_SEGMENT_BYTES, /* there are no segments, but this and the next say what compaction spares */
    TOPIC_SEGMENT_MS,
    TOPIC_UNCLEAN_ELECTION, /* allows what Raft never does */
    TOPIC_TIMESTAMP_AFTER_MAX_MS,
    TOPIC_TIMESTAMP_BEFORE_MAX_MS,
    TOPIC_TIMESTAMP_DIFFERENCE_MAX_MS,
    TOPIC_DOWNCONVERSION,
    TOPIC_REMOTE_STORAGE, /* these four: see packing.c */
    TOPIC_LOCAL_RETENTION_BYTES,
    TOPIC_LOCAL_RETENTION_MS,
    TOPIC_REMOTE_COPY_DISABLE,
    /* These can only have their defaults. */
    TOPIC_THROTTLED_FOLLOWERS,
    TOPIC_THROTTLED_LEADERS,
    /* These tune Kafka's files, and change nothing here. */
    TOPIC_FORMAT_VERSION,
    TOPIC_FILE_DELETE_DELAY_MS,
    TOPIC_FLUSH_MESSAGES,
    TOPIC_FLUSH_MS,
    TOPIC_GZIP_LEVEL,
    TOPIC_LZ4_LEVEL,
    TOPIC_ZSTD_LEVEL,
    TOPIC_INDEX_INTERVAL_BYTES,
    TOPIC_PREALLOCATE,
    TOPIC_REMOTE_DELETE_ON_DISABLE,
    TOPIC_SEGMENT_INDEX_BYTES,
    TOPIC_SEGMENT_JITTER_MS,
    TOPIC_SETTING_COUNT
};

/* Kafka's numbers. */
enum topic_setting_type {
    TOPIC_TYPE_BOOLEAN = 1,
    TOPIC_TYPE_STRING,
    TOPIC_TYPE_INT,
    TOPIC_TYPE_LONG = 5,
    TOPIC_TYPE_DOUBLE,
    TOPIC_TYPE_LIST
};

enum { TOPIC_SETTING_BYTES = 24 };

/* Zero is the defaults. */
struct topic_settings {
    char given[TOPIC_SETTING_COUNT][TOPIC_SETTING_BYTES]; /* empty: the default */
};

struct topic_setting_info {
    const char *name, *default_text;
    enum topic_setting_type type;
    int64_t min, max;
    const char *choices; /* separated by '|'; a string without any is a version of Kafka */
};
extern const struct topic_setting_info topic_setting_infos[TOPIC_SETTING_COUNT];

/* Both fail with ST_INVALID. A text whose p is NULL restores the default. */
enum status topic_setting_find(struct bytes name, enum topic_setting *out, struct error *err);
enum status topic_setting_set(struct topic_settings *settings, enum topic_setting setting, struct bytes text,
                              struct error *err);

const char *topic_setting_text(const struct topic_settings *settings, enum topic_setting setting);
int64_t topic_setting_number(const struct topic_settings *settings, enum topic_setting setting);
bool topic_setting_has(const struct topic_settings *settings, enum topic_setting setting, const char *word);

/* max.message.bytes, or the limit of all batches if that is lower. */
size_t topic_batch_bytes_max(const struct topic_settings *settings);

/* ST_INVALID if the topic takes no records whose times are so far from now. */
enum status topic_settings_check_times(const struct topic_settings *settings, int64_t min_time_ms, int64_t max_time_ms,
                                       uint64_t now_ms, struct error *err);

void topic_settings_encode(const struct topic_settings *settings, struct buf *out);
bool topic_settings_decode(struct reader *in, struct topic_settings *out); /* takes all that is left */

#endif
