/* catalog_space.c - see catalog_space.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_space.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "model/catalog/catalog_internal.h"

#define SETTING_PREFIX "space-"

struct catalog_setting restrictions_encode(uint64_t node, const struct restrictions *restrictions)
{
    struct catalog_setting out = {0};
    snprintf(out.name, sizeof out.name, SETTING_PREFIX "%" PRIu64, node);
    if (restrictions->count == 0) return out;
    size_t length = (size_t)snprintf(out.value, sizeof out.value, "%" PRIx64, restrictions->until_ms);
    for (const struct restriction *r = restrictions->of; r < restrictions->of + restrictions->count; r++) {
        length += (size_t)snprintf(out.value + length, sizeof out.value - length, " %" PRIx32 " %x %" PRIx64,
                                   r->project, r->flags, r->keeps_from_ms);
        ASSERT(length < sizeof out.value);
    }
    return out;
}

static bool take_number(const char **text, uint64_t max, uint64_t *out)
{
    char *end;
    *out = strtoull(*text, &end, 16);
    bool is_number = end != *text && *out <= max;
    *text = end;
    return is_number;
}

struct restrictions restrictions_decode(const char *value)
{
    struct restrictions out = {0};
    uint64_t project, flags, keeps_from_ms;
    if (!take_number(&value, UINT64_MAX, &out.until_ms)) return out;
    while (out.count < RESTRICTIONS_MAX && take_number(&value, UINT32_MAX, &project) &&
           take_number(&value, UINT8_MAX, &flags) && take_number(&value, hlc_ms(UINT64_MAX), &keeps_from_ms))
        out.of[out.count++] = (struct restriction){(uint32_t)project, (unsigned)flags, keeps_from_ms};
    return out;
}

struct restrictions catalog_restrictions_by(const struct catalog *c, uint64_t node)
{
    struct catalog_setting empty = restrictions_encode(node, &(struct restrictions){0});
    return restrictions_decode(c != NULL ? catalog_setting(c, empty.name) : "");
}

static struct restriction strictest(const struct catalog *c, uint32_t project, uint64_t now_ms)
{
    struct restriction out = {project};
    if (c == NULL) return out;
    for (size_t at = catalog_setting_place(c, SETTING_PREFIX);
         at < c->setting_count && strncmp(c->settings[at].name, SETTING_PREFIX, strlen(SETTING_PREFIX)) == 0; at++) {
        if (c->settings[at].value[0] == 0) continue;
        struct restrictions by_node = restrictions_decode(c->settings[at].value);
        for (size_t i = 0; i < by_node.count && now_ms < by_node.until_ms; i++) {
            if (project != ANY_PROJECT && by_node.of[i].project != project) continue;
            out.flags |= by_node.of[i].flags;
            out.keeps_from_ms = MAX(out.keeps_from_ms, by_node.of[i].keeps_from_ms);
        }
    }
    return out;
}

unsigned catalog_restricted(const struct catalog *c, uint32_t project, uint64_t now_ms)
{
    return strictest(c, project, now_ms).flags;
}

/* A restriction that has lapsed may count here, as the history before its time is gone anyway. One that is lifted brings nothing back:
 * watermarks never fall, and reads below them are refused. */
hlc_t catalog_hold_position_for(const struct catalog *c, const struct catalog_hold *hold,
                                const struct catalog_table *table)
{
    if (hold->table != HOLD_ALL_DATABASES) return hold->position;
    hlc_t keeps_from = hlc_from_ms(strictest(c, definition_project(&table->is), 0).keeps_from_ms);
    return MAX(hold->position, keeps_from);
}
