/* catalog_hold.c - holds: who needs the history of a table from which time on.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_hold.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_op_internal.h"
#include "model/catalog/catalog_project_hold.h"
#include "model/catalog/catalog_space.h"
#include "model/result.h"

static void hold_put(const struct catalog_hold *h, struct buf *out)
{
    char text[CATALOG_NAME_MAX + 1] = "";
    if (h != NULL)
        snprintf(text, sizeof text, "%s %s %" PRIx32 " %x %x %" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64, h->name,
                 h->note, h->table, (unsigned)h->need, (unsigned)h->state, h->position, h->window_ms, h->bytes,
                 h->measured_to);
    buf_put_lp(out, bytes_str(text));
}

static bool take_word(const char **text, char *out, size_t max)
{
    size_t length = strcspn(*text, " ");
    if (length == 0 || length > max || (*text)[length] == 0) return false;
    memcpy(out, *text, length);
    out[length] = 0;
    *text += length + 1;
    return true;
}

static bool hold_parse(const char *text, struct catalog_hold *out)
{
    uint64_t numbers[7];
    if (!take_word(&text, out->name, HOLD_NAME_MAX) || !take_word(&text, out->note, HOLD_NOTE_MAX)) return false;
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        char *end;
        numbers[i] = strtoull(text, &end, 16);
        if (end == text) return false;
        text = end;
    }
    if (*text != 0 || numbers[0] > UINT32_MAX || numbers[1] > HOLD_NEEDS_VERSIONS || numbers[2] > HOLD_LOST)
        return false;
    out->table = (uint32_t)numbers[0];
    out->need = (enum hold_need)numbers[1];
    out->state = (enum hold_state)numbers[2];
    out->position = numbers[3];
    out->window_ms = numbers[4];
    out->bytes = numbers[5];
    out->measured_to = numbers[6];
    return true;
}

uint32_t hold_project(const char *stored_name)
{
    const char *mark = strrchr(stored_name, HOLD_PROJECT_MARK);
    uint64_t id;
    return mark != NULL && bytes_to_u64(bytes_str(mark + 1), &id) ? (uint32_t)id : PROJECT_DEFAULT;
}

bool catalog_next_hold(const struct catalog *c, size_t *at, struct catalog_hold *out)
{
    if (c == NULL) return false;
    if (*at == 0) *at = catalog_setting_place(c, HOLD_SETTING_PREFIX);
    while (*at < c->setting_count &&
           strncmp(c->settings[*at].name, HOLD_SETTING_PREFIX, strlen(HOLD_SETTING_PREFIX)) == 0)
        if (hold_parse(c->settings[(*at)++].value, out)) return true;
    return false;
}

bool catalog_find_hold(const struct catalog *c, const char *name, struct catalog_hold *out)
{
    for (size_t at = 0; catalog_next_hold(c, &at, out);)
        if (strcmp(out->name, name) == 0) return true;
    return false;
}

static bool has_shorter_retention(const struct catalog *c, const struct catalog_table *table, uint64_t window_ms)
{
    struct catalog_hold own;
    for (size_t at = 0; catalog_next_hold(c, &at, &own);)
        if (hold_names_table(&own) && hold_is_retention(&own) && own.state == HOLD_ACTIVE &&
            own.window_ms < window_ms && catalog_hold_covers(c, &own, table))
            return true;
    return false;
}

static bool is_of_database(const struct catalog_table *table)
{
    return definition_is_internal(&table->is) && catalog_table_is_own(table) &&
           (strncmp(table->is.name + 1, "sql.", 4) == 0 || strcmp(table->is.name + 1, "documents") == 0);
}

/* For branches of a project. Its topics have no retention of their own, and take that of its default database. */
static bool covers_within_project(const struct catalog *c, const struct catalog_hold *hold,
                                  const struct catalog_table *table)
{
    bool is_of_keys = !definition_is_internal(&table->is);
    bool may_cover = is_of_keys ? strcmp(hold->note, HOLD_NOTE_ALL_KEYS) == 0
                                : hold_is_retention(hold) && strcmp(table->is.name, "_topics") == 0;
    const struct catalog_table *named = may_cover && catalog_table_is_own(table) ? catalog_table(c, hold->table) : NULL;
    return named != NULL && catalog_same_project(table, named) && (is_of_keys || strcmp(named->is.name, "_sql.1") == 0);
}

bool catalog_hold_covers(const struct catalog *c, const struct catalog_hold *hold, const struct catalog_table *table)
{
    if (hold->table == HOLD_ALL_TABLES)
        return table->id != TABLE_CATALOG && catalog_table_is_own(table) && !is_dealt(table->is.by) &&
               definition_replication(&table->is) != REPLICATION_PRIMARY;
    if (hold->table == HOLD_ALL_DATABASES)
        return is_of_database(table) && !has_shorter_retention(c, table, hold->window_ms);
    if (hold->table == table->id) return true;
    bool has_branches = definition_project(&table->is) != PROJECT_DEFAULT ||
                        c->cluster_version >= FEATURE_DEFAULT_BRANCHES;
    if (has_branches && table->id != TABLE_CATALOG && covers_within_project(c, hold, table)) return true;
    const struct catalog_table *named = definition_is_internal(&table->is) ? catalog_table(c, hold->table) : NULL;
    if (named == NULL || !definition_is_internal(&named->is)) return false;
    size_t length = strlen(named->is.name);
    return catalog_same_project(table, named) && strncmp(table->is.name, named->is.name, length) == 0 &&
           table->is.name[length] == '.';
}

struct held catalog_held(const struct catalog *c, const struct catalog_table *table)
{
    struct held held = {HOLD_NEEDS_NOTHING, UINT64_MAX};
    struct catalog_hold hold;
    for (size_t at = 0; table != NULL && catalog_next_hold(c, &at, &hold);) {
        if (hold.state == HOLD_LOST || !catalog_hold_covers(c, &hold, table)) continue;
        held.need = MAX(held.need, hold.need);
        hlc_t position = catalog_hold_position_for(c, &hold, table);
        held.position = MIN(held.position, position);
    }
    return held;
}

uint64_t catalog_holds_digest(const struct catalog *c)
{
    struct catalog_hold hold;
    uint64_t digest = 0;
    for (size_t at = 0; catalog_next_hold(c, &at, &hold);) {
        uint32_t facts[] = {hold.table, hold.need, hold.state == HOLD_LOST};
        digest = hash64(bytes_of(facts, sizeof facts), digest);
    }
    return digest;
}

/* ---- the op ---- */

void catalog_op_hold(struct buf *out, const struct catalog_hold *expected, const struct catalog_hold *wanted)
{
    ASSERT(expected != NULL || wanted != NULL);
    buf_put_lp(out, bytes_str(expected != NULL ? expected->name : wanted->name));
    hold_put(expected, out);
    hold_put(wanted, out);
}

static bool read_value(struct reader *r, char *out, size_t max)
{
    struct bytes text = reader_lp(r);
    if (r->failed || text.n > max || (text.n != 0 && memchr(text.p, 0, text.n) != NULL)) return false;
    if (text.n != 0) memcpy(out, text.p, text.n);
    out[text.n] = 0;
    return true;
}

/* The setting that has the hold, or else the first free one that its project may take. Its name is empty if there is neither. */
static struct catalog_setting find_setting(const struct catalog *settings, const char *hold_name)
{
    struct catalog_setting free = {0}, setting = {0};
    struct catalog_hold hold;
    uint32_t project = hold_project(hold_name);
    bool is_default = project == PROJECT_DEFAULT;
    unsigned first = is_default ? 0 : HOLDS_MAX, own_count = 0;
    for (unsigned number = HOLDS_MAX + (is_default ? 0 : HOLDS_OF_ALL_PROJECTS_MAX); number-- != first;) {
        snprintf(setting.name, sizeof setting.name, HOLD_SETTING_PREFIX "%02u", number);
        snprintf(setting.value, sizeof setting.value, "%s", catalog_setting(settings, setting.name));
        if (setting.value[0] == 0) free = setting;
        if (!hold_parse(setting.value, &hold)) continue;
        if (strcmp(hold.name, hold_name) == 0) return setting;
        own_count += hold_project(hold.name) == project;
    }
    return is_default || own_count < HOLDS_OF_ONE_PROJECT_MAX ? free : (struct catalog_setting){0};
}

enum status change_run_hold(struct change *c, struct reader *r)
{
    char name[HOLD_NAME_MAX + 1], expected[CATALOG_NAME_MAX + 1], wanted[CATALOG_NAME_MAX + 1];
    struct catalog_hold hold;
    if (!read_value(r, name, HOLD_NAME_MAX) || !read_value(r, expected, CATALOG_NAME_MAX) ||
        !read_value(r, wanted, CATALOG_NAME_MAX) || !reader_done(r) ||
        (wanted[0] != 0 && (!hold_parse(wanted, &hold) || strcmp(hold.name, name) != 0)))
        return change_malformed(c);
    struct catalog *settings = catalog_new();
    enum status st = change_read_settings(c, HOLD_SETTING_PREFIX, settings);
    struct catalog_setting setting = find_setting(settings, name);
    catalog_unref(settings);
    if (st != ST_OK) return st;
    if (strcmp(setting.value, expected) != 0) {
        result_int(c->out, -(int64_t)c->head.epoch);
    } else if (setting.name[0] == 0) {
        result_int(c->out, 0);
    } else {
        snprintf(setting.value, sizeof setting.value, "%s", wanted);
        setting.epoch = ++c->head.epoch;
        change_write_setting(c, &setting);
        change_write_head(c);
        result_int(c->out, (int64_t)c->head.epoch);
    }
    return ST_OK;
}
