/* catalog_standby.c - see catalog_standby.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_standby.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "model/catalog/catalog.h"

#define APPLIED_SETTING "standby-applied"
#define STALE_SETTING   "standby-stale"
#define PROBLEM_SETTING "standby-problem"
#define FINAL_SETTING   "demoted-at"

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
    return catalog_demotion_id(catalog) != 0 ? CLUSTER_DEMOTED : CLUSTER_PRIMARY;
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
                     role == CLUSTER_DEMOTED ? "it was demoted for a switch to its standby" : "it is a standby");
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

void catalog_standby(const struct catalog *catalog, struct standby_record *out)
{
    *out = (struct standby_record){catalog_standby_id(catalog)};
    if (out->id == 0) return;
    for (enum schedule_text text = 0; text < SCHEDULE_TEXTS; text++)
        snprintf(out->texts[text], sizeof out->texts[text], "%s",
                 catalog_setting(catalog, standby_place_setting(text, "").name));
    out->applied = catalog_standby_applied(catalog, out->id);
    backup_copy_text(value_for(catalog, STALE_SETTING, out->id), out->stale_tables, sizeof out->stale_tables);
    const char *problem = value_for(catalog, PROBLEM_SETTING, out->id);
    out->problem_since_ms = take_number(&problem);
    backup_copy_text(problem, out->problem, sizeof out->problem);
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
