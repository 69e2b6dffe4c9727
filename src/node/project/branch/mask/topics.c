/* topics.c - masks topics. One that is kept whole stays as it is. Any other is created anew, and gets the listed parts of its records.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "node/project/branch/mask/mask_internal.h"
#include "topic/topic.h"

/* So many records of the usual largest size fit into one transaction. */
enum { BATCH_RECORDS = 200 };

static const struct {
    const char *name, *column;
} record_parts[] = {{"key", "key_bytes"}, {"value", "value_bytes"}, {"headers", "headers"}};

static bool is_sink(const struct masking *m, const char *topic)
{
    for (size_t i = 0; i < BUF_COUNT(m->sink_topics, const char *); i++)
        if (strcmp(BUF_ITEMS(m->sink_topics, const char *)[i], topic) == 0) return true;
    return false;
}

static size_t count_parts(const struct mask_entry *entry, enum mask_verb verb)
{
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_COUNT(record_parts); i++)
        count += mask_verb_of(mask_rule_named(entry, bytes_str(record_parts[i].name))) == verb;
    return count;
}

static bool stage_records(struct masking *m, const struct mask_entry *entry)
{
    struct buf parts = {0};
    for (size_t i = 0; i < ARRAY_COUNT(record_parts); i++) {
        const struct mask_rule *rule = mask_rule_named(entry, bytes_str(record_parts[i].name));
        buf_printf(&parts, ", %s AS %s",
                   mask_verb_of(rule) == MASK_DROP ? "NULL"
                   : rule->verb == MASK_KEEP       ? record_parts[i].column
                                                   : mask_expression(m, rule),
                   record_parts[i].name);
    }
    return mask_query(
        m,
        arena_printf(
            &m->arena,
            "CREATE SCHEMA %s; CREATE TABLE %s.records AS "
            "SELECT row_number() OVER (ORDER BY _partition, _offset) AS number, _partition%s "
            "FROM (SELECT _partition, _offset, _key AS key_bytes, convert_from(_key, 'UTF8') AS key, "
            "_value AS value_bytes, convert_from(_value, 'UTF8') AS value, _headers AS headers "
            "FROM read_topic(%s) AS t (_partition int, _offset bigint, _key bytea, _value bytea, _headers jsonb)) AS record; "
            "CREATE INDEX ON %s.records (number)",
            m->stage, m->stage, mask_take_text(m, &parts), mask_literal(m, entry->object.name), m->stage));
}

static bool produce_records(struct masking *m, const char *topic)
{
    struct arena arena = {0};
    const char *name = mask_literal(m, topic);
    bool ok = true;
    for (uint64_t done = 0, count = BATCH_RECORDS; ok && count == BATCH_RECORDS; done += count, arena_reset(&arena))
        ok = mask_count_rows(
            m,
            arena_printf(&arena,
                         "SELECT cairn.produce(%s, key, value, headers::jsonb, _partition) FROM (SELECT * FROM "
                         "%s.records WHERE number > %" PRIu64 " ORDER BY number LIMIT %d) AS batch",
                         name, m->stage, done, BATCH_RECORDS),
            &count);
    arena_deinit(&arena);
    return ok && mask_query(m, arena_printf(&m->arena, "DROP SCHEMA %s CASCADE", m->stage));
}

static enum status create_anew(struct data_session *s, void *old, struct error *err)
{
    struct topic topic = *(const struct topic *)old;
    return topic_replace(s, bytes_str(((const struct topic *)old)->name), &topic, err);
}

static bool mask_topic(struct masking *m, struct data_session *s, struct topic *topic)
{
    struct mask_object object = {MASK_TOPIC, .name = topic->name};
    const struct mask_entry *entry = mask_list_find(&m->build->list, object);
    struct error err;
    m->subject = mask_describe(m, object);
    bool has_records = count_parts(entry, MASK_DROP) != ARRAY_COUNT(record_parts);
    if (has_records && is_sink(m, topic->name)) {
        mask_notice(m, "%s is the sink of a continuous view, which writes it anew: line %u of the mask does not apply",
                    m->subject, entry->line);
        has_records = false;
    }
    if (has_records && count_parts(entry, MASK_KEEP) == ARRAY_COUNT(record_parts)) return true;
    buf_put(&m->new_topics, &(const char *){arena_strdup(&m->arena, topic->name)}, sizeof(const char *));
    return (!has_records || stage_records(m, entry)) &&
           mask_check(m, txn_run(s, TXN_READ_COMMITTED, create_anew, topic, &err), &err) &&
           (!has_records || produce_records(m, topic->name)) && mask_poll(m);
}

static bool note_topic(void *topics, const struct topic *topic)
{
    buf_put(topics, topic, sizeof *topic);
    return true;
}

bool mask_each_topic(struct masking *m, bool (*visit)(struct masking *m, struct data_session *s, struct topic *topic))
{
    struct buf topics = {0};
    struct error err;
    uint32_t table;
    if (data_internal_table_find(m->project, TOPIC_TABLE, &table) != ST_OK) return true;
    struct data_session *s = data_session_open(m->project, PRINCIPAL_NODE);
    bool ok = mask_check(m, topic_each(s, note_topic, &topics, &err), &err);
    for (size_t i = 0; ok && i < BUF_COUNT(topics, struct topic); i++)
        ok = visit(m, s, &BUF_ITEMS(topics, struct topic)[i]);
    data_session_close(s);
    buf_deinit(&topics);
    return ok;
}

bool mask_topics(struct masking *m) { return mask_each_topic(m, mask_topic); }
