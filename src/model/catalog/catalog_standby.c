/* catalog_standby.c - see catalog_standby.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_standby.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hex.h"
#include "model/catalog/catalog.h"

#define APPLIED_SETTING      "standby-applied"
#define STALE_SETTING        "standby-stale"
#define PROBLEM_SETTING      "standby-problem"
#define FINAL_SETTING        "demoted-at"
#define SUPERSEDED_SETTING   "superseded"
#define OVERRULED_SETTING    "superseded-overruled"
#define FOLLOWED_SETTING     "followed"
#define OWED_SETTING         "mark-owed"
#define MARK_PROBLEM_SETTING "mark-problem"

/* Takes a number and the space after it. What is no number counts as 0. */
static uint64_t take_number(const char **text)
{
    char *end;
    uint64_t number = strtoull(*text, &end, 10);
    *text = end + (*end == ' ');
    return number;
}

static uint64_t id_in(const struct catalog *catalog, const char *name)
{
    return catalog != NULL ? strtoull(catalog_setting(catalog, name), NULL, 10) : 0;
}

/* What follows the ID; "" if the setting has another. */
static const char *value_for(const struct catalog *catalog, const char *name, uint64_t id)
{
    const char *value = id != 0 ? catalog_setting(catalog, name) : "";
    return take_number(&value) == id ? value : "";
}

uint64_t catalog_standby_id(const struct catalog *catalog) { return id_in(catalog, STANDBY_SETTING); }
uint64_t catalog_demotion_id(const struct catalog *catalog) { return id_in(catalog, DEMOTED_SETTING); }

enum cluster_role catalog_role(const struct catalog *catalog)
{
    uint64_t id = catalog_standby_id(catalog);
    if (id != 0) return value_for(catalog, APPLIED_SETTING, id)[0] != 0 ? CLUSTER_STANDBY : CLUSTER_SEEDING;
    return catalog_demotion_id(catalog) != 0 || catalog_is_superseded(catalog) ? CLUSTER_DEMOTED : CLUSTER_PRIMARY;
}

const char *cluster_role_name(enum cluster_role role)
{
    static const char *const names[] = {"primary", "seeding", "standby", "demoted"};
    return names[role];
}

enum status cluster_role_check_writable(enum cluster_role role, struct error *err)
{
    if (role == CLUSTER_PRIMARY) return ST_OK;
    return error_set(err, ST_READ_ONLY, "the cluster is read-only, because %s",
                     role == CLUSTER_DEMOTED ? "it was demoted in favour of its standby" : "it is a standby");
}

uint64_t catalog_final_second(const struct catalog *catalog)
{
    const char *value = value_for(catalog, FINAL_SETTING, catalog_demotion_id(catalog));
    return take_number(&value);
}

struct standby_applied catalog_standby_applied(const struct catalog *catalog, uint64_t id)
{
    const char *value = value_for(catalog, APPLIED_SETTING, id);
    struct standby_applied applied = {take_number(&value)};
    applied.final_second = take_number(&value);
    applied.node = take_number(&value);
    return applied;
}

static void copy_place(const struct catalog *catalog, char out[SCHEDULE_TEXTS][BACKUP_TEXT_MAX + 1])
{
    for (enum schedule_text text = 0; text < SCHEDULE_TEXTS; text++)
        snprintf(out[text], sizeof out[text], "%s", catalog_setting(catalog, standby_place_setting(text, "").name));
}

void catalog_standby(const struct catalog *catalog, struct standby_record *out)
{
    *out = (struct standby_record){catalog_standby_id(catalog)};
    if (out->id == 0) return;
    copy_place(catalog, out->texts);
    out->applied = catalog_standby_applied(catalog, out->id);
    backup_copy_text(value_for(catalog, STALE_SETTING, out->id), out->stale_tables, sizeof out->stale_tables);
    const char *problem = value_for(catalog, PROBLEM_SETTING, out->id);
    out->problem_since_ms = take_number(&problem);
    backup_copy_text(problem, out->problem, sizeof out->problem);
}

bool catalog_is_superseded(const struct catalog *catalog)
{
    uint64_t id = id_in(catalog, SUPERSEDED_SETTING);
    return id != 0 && id != id_in(catalog, OVERRULED_SETTING);
}

bool catalog_must_heed_promotion(const struct catalog *catalog, uint64_t standby_id)
{
    return standby_id != 0 && standby_id != id_in(catalog, SUPERSEDED_SETTING) &&
           standby_id != id_in(catalog, OVERRULED_SETTING);
}

bool catalog_is_followed(const struct catalog *catalog)
{
    uint64_t id = id_in(catalog, FOLLOWED_SETTING);
    return id != 0 && id == catalog_backup_schedule_id(catalog);
}

bool catalog_owed_mark(const struct catalog *catalog, struct owed_mark *out)
{
    uint64_t id = id_in(catalog, OWED_SETTING);
    if (id == 0 || catalog_standby_id(catalog) != 0) return false;
    *out = (struct owed_mark){id};
    copy_place(catalog, out->texts);
    backup_copy_text(value_for(catalog, MARK_PROBLEM_SETTING, id), out->problem, sizeof out->problem);
    return hex_parse(bytes_str(value_for(catalog, OWED_SETTING, id)), out->primary, sizeof out->primary);
}

/* ---- writing ---- */

static struct backup_setting setting_of(const char *name, const uint64_t *numbers, size_t count, const char *text)
{
    struct backup_setting setting;
    size_t length = 0;
    snprintf(setting.name, sizeof setting.name, "%s", name);
    for (size_t i = 0; i < count; i++)
        length += (size_t)snprintf(setting.value + length, sizeof setting.value - length, "%" PRIu64 " ", numbers[i]);
    backup_copy_text(text, setting.value + length, sizeof setting.value - length);
    return setting;
}

struct backup_setting standby_place_setting(enum schedule_text text, const char *value)
{
    struct backup_setting setting;
    snprintf(setting.name, sizeof setting.name, "standby-place-%u", (unsigned)text);
    snprintf(setting.value, sizeof setting.value, "%s", value);
    return setting;
}

struct backup_setting standby_applied_setting(uint64_t id, struct standby_applied applied)
{
    return setting_of(APPLIED_SETTING, (uint64_t[]){id, applied.ms, applied.final_second, applied.node}, 4, "");
}

struct backup_setting standby_stale_setting(uint64_t id, const char *names)
{
    return setting_of(STALE_SETTING, &id, 1, names);
}

struct backup_setting standby_problem_setting(uint64_t id, uint64_t since_ms, const char *cause)
{
    return setting_of(PROBLEM_SETTING, (uint64_t[]){id, since_ms}, 2, cause);
}

struct backup_setting final_second_setting(uint64_t demotion_id, uint64_t second)
{
    return setting_of(FINAL_SETTING, (uint64_t[]){demotion_id, second}, 2, "");
}

struct backup_setting superseded_setting(uint64_t standby_id)
{
    return setting_of(SUPERSEDED_SETTING, &standby_id, 1, "");
}

struct backup_setting overruled_setting(const struct catalog *catalog)
{
    return setting_of(OVERRULED_SETTING, (uint64_t[]){id_in(catalog, SUPERSEDED_SETTING)}, 1, "");
}

struct backup_setting followed_setting(uint64_t schedule_id)
{
    return setting_of(FOLLOWED_SETTING, &schedule_id, 1, "");
}

struct backup_setting owed_mark_setting(uint64_t id, const uint8_t primary[16])
{
    char text[2 * 16 + 1] = "";
    if (id != 0) hex_format(bytes_of(primary, 16), text);
    return setting_of(OWED_SETTING, &id, id != 0, text);
}

struct backup_setting mark_problem_setting(uint64_t id, const char *cause)
{
    return setting_of(MARK_PROBLEM_SETTING, &id, 1, cause);
}
