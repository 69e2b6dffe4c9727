/* observers.c - see observers.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/record/observers.h"

#include <jansson.h>
#include <stdlib.h>

#include "base/audit.h"
#include "base/diag.h"
#include "data/record/events.h"

/* ---- the audit log ---- */

static const char *field(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "";
}

static void put_word(struct buf *out, const char *separator, const char *word)
{
    if (word[0] != 0) buf_printf(out, "%s%s", out->n != 0 ? separator : "", word);
}

static void describe_ddl(const json_t *record, struct buf *objects, struct buf *text)
{
    const json_t *list = json_object_get(record, "objects");
    bool has_statement = field(record, "statement")[0] != 0;
    put_word(text, "", field(record, has_statement ? "statement" : "command"));
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *object = json_array_get(list, i);
        const char *schema = field(object, "schema"), *table = field(object, "table"),
                   *former = field(object, "former_name");
        put_word(objects, ", ", field(object, "kind"));
        buf_printf(objects, " %s%s%s%s%s", schema, schema[0] != 0 ? "." : "", field(object, "name"),
                   table[0] != 0 ? " on " : "", table);
        if (former[0] != 0) buf_printf(objects, " (was %s)", former);
        if (!has_statement) put_word(text, ", ", field(object, "action"));
    }
    if (field(record, "collection")[0] != 0) buf_printf(objects, "collection %s", field(record, "collection"));
    put_word(text, " to ", field(record, "to"));
}

static void describe_access(const json_t *record, struct buf *objects, struct buf *text)
{
    bool has_object = field(record, "on")[0] != 0;
    put_word(objects, " ", has_object ? field(record, "on") : "role");
    put_word(objects, " ", field(record, has_object ? "name" : "role"));
    put_word(text, " ", field(record, "change"));
    put_word(text, " ", field(record, "level"));
    if (has_object)
        buf_printf(text, " on %.*s %s", (int)objects->n, (const char *)objects->p,
                   strcmp(field(record, "change"), "revoke") == 0 ? "from" : "to");
    put_word(text, " ", field(record, "role"));
}

static void describe_other(json_t *record, struct buf *objects, struct buf *text)
{
    const char *name;
    json_t *value;
    put_word(objects, "", field(record, "name"));
    json_object_foreach(record, name, value)
    {
        if (strcmp(name, "event") == 0 || strcmp(name, "user") == 0 || !json_is_string(value)) continue;
        put_word(text, " ", name);
        buf_printf(text, "=%s", json_string_value(value));
    }
}

static void observe_audit(uint32_t project, struct bytes members)
{
    struct buf whole = {0}, objects = {0}, text = {0};
    buf_printf(&whole, "{%.*s}", (int)members.n, (const char *)members.p);
    json_t *record = json_loadb((const char *)whole.p, whole.n, 0, NULL);
    const char *event = field(record, "event"), *user = field(record, "user"), *mark = strrchr(user, PROJECT_MARK);
    if (strcmp(event, "ddl") == 0) describe_ddl(record, &objects, &text);
    else if (strcmp(event, "access") == 0) describe_access(record, &objects, &text);
    else describe_other(record, &objects, &text);
    if (event[0] != 0 && strncmp(event, "login", strlen("login")) != 0)
        record_event((struct record_row){.project = project,
                                         .user = project != PROJECT_DEFAULT && mark != NULL
                                                     ? bytes_of(user, (size_t)(mark - user))
                                                     : bytes_str(user),
                                         .database = bytes_str(field(record, "database")),
                                         .name = bytes_str(event),
                                         .code = bytes_str(field(record, "outcome")),
                                         .object = buf_view(&objects),
                                         .text = buf_view(&text)});
    json_decref(record);
    buf_deinit(&whole);
    buf_deinit(&objects);
    buf_deinit(&text);
}

/* ---- the log ---- */

/* Every project sees those that name no partition. So none of these may speak of a table, a user or a path. */
static const char *const recorded[] = {
    "alert.firing",     "alert.resolved",  "cluster.upgraded", "node.clock",
    "node.health",      "node.ready",      "node.stopping",    "node.memory_exhausted",
    "partition.merged", "partition.split", "partition.stuck",  "plan.change",
    "raft.role",        "store.full",      "store.lost",       "store.stalled",
    "store.unstalled"};

enum { FIRST_TERM = 1 };

static uint64_t number_after(const char *line, const char *name)
{
    const char *at = strstr(line, name);
    return at != NULL ? strtoull(at + strlen(name), NULL, 10) : 0;
}

static void observe_log(const char *line)
{
    struct bytes name = bytes_of(line, strcspn(line, " "));
    size_t i = 0;
    while (i < ARRAY_COUNT(recorded) && !bytes_equal(name, bytes_str(recorded[i]))) i++;
    if (i == ARRAY_COUNT(recorded) || line[name.n] == 0) return;
    if (strcmp(recorded[i], "raft.role") == 0 &&
        (strstr(line, " role=leader") == NULL || number_after(line, " term=") <= FIRST_TERM))
        return;
    const char *fields = line + name.n + 1, *key = strstr(fields, " at=");
    record_event(
        (struct record_row){.project = RECORD_EVERY_PROJECT,
                            .partition = number_after(line, " partition="),
                            .name = name,
                            .text = key != NULL ? bytes_of(fields, (size_t)(key - fields)) : bytes_str(fields)});
}

void observers_start(void)
{
    if (!record_is_on()) return;
    audit_set_observer(observe_audit);
    diag_set_observer(observe_log);
}

void observers_stop(void)
{
    audit_set_observer(NULL);
    diag_set_observer(NULL);
}

static void place_partition(const struct catalog *catalog, struct record_row *row)
{
    struct catalog_partition partition;
    const struct catalog_table *table = catalog != NULL && catalog_partition(catalog, row->partition, &partition)
                                            ? catalog_table_of_rows(catalog, partition.table)
                                            : NULL;
    row->project = table != NULL ? definition_project(&table->is) : PROJECT_DEFAULT;
    if (table != NULL) row->object = bytes_str(table->is.name);
}

void observers_take_events(const struct shard *s, struct buf *out)
{
    struct buf events = {0};
    struct record_row row;
    record_take_events(&events);
    for (struct reader in = reader_of(buf_view(&events)); record_row_next(&in, &row);) {
        if (row.partition != 0) place_partition(s->catalog, &row);
        record_row_put(&row, out);
    }
    buf_deinit(&events);
}
