/* patterns.c - refuses the patterns that would leave in a branch what their author takes for hidden, and reports what each has matched.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "base/cluster_version.h"
#include "data/projects.h"
#include "node/project/branch/mask/mask_internal.h"
#include "router/gate/gate.h"
#include "sql/branch/project/mask_pattern.h"

/* A rule that only repeats an earlier one is harmless. */
static enum status check_pattern(const struct mask_entry *entry, const struct mask_rule *rule, struct error *err)
{
    if (strlen(rule->name) > MASK_PATTERN_BYTES_MAX)
        return error_set(err, ST_INVALID, "line %u of the mask: a pattern has at most %d bytes", rule->line,
                         MASK_PATTERN_BYTES_MAX);
    const char *mistake = mask_pattern_mistake(entry->object.kind, rule->name);
    if (mistake != NULL)
        return error_set(err, ST_INVALID, "line %u of the mask: \"%.100s\" can't match what it means: %s", rule->line,
                         rule->name, mistake);
    for (const struct mask_rule *earlier = entry->rules; earlier < rule; earlier++) {
        fiber_yield();
        if (!mask_pattern_covers(earlier->name, rule->name)) continue;
        if (earlier->verb == rule->verb && rule->verb != MASK_REPLACE) break;
        return error_set(
            err, ST_INVALID,
            "line %u of the mask: \"%.100s\" can't match, because \"%.100s\" in line %u matches first: put "
            "the narrower rule first",
            rule->line, rule->name, earlier->name, earlier->line);
    }
    return ST_OK;
}

enum status mask_check_patterns(struct branch_build *build)
{
    const struct mask_list *list = &build->list;
    enum status st = ST_OK;
    for (const struct mask_entry *entry = list->entries; entry < list->entries + list->count; entry++)
        for (size_t i = 0; st == ST_OK && mask_has_patterns(entry) && i < entry->rule_count; i++) {
            struct data *d = build->request->data;
            st = data_stopping(d) ? error_set(build->err, ST_STOPPED, "%s", data_stop_reason(d))
                                  : check_pattern(entry, &entry->rules[i], build->err);
            if (st == ST_OK && entry->rules[i].is_optional)
                st = gate_require_version(data_gate(d), FEATURE_KNOWN_NAMES, "an optional rule of a mask", build->err);
        }
    return st;
}

/* The later rule that would keep the names which `rule` is to hide, if that is misspelt; or NULL. */
static const struct mask_rule *keeps_what_is_missed(const struct mask_entry *entry, const struct mask_rule *rule)
{
    if (rule->verb == MASK_KEEP || rule->matches != 0 || rule->is_optional) return NULL;
    for (const struct mask_rule *earlier = entry->rules; earlier < rule; earlier++)
        if (mask_pattern_covers(earlier->name, rule->name)) return NULL; /* it only repeats that one */
    for (const struct mask_rule *later = rule + 1; later < entry->rules + entry->rule_count; later++)
        if (later->verb == MASK_KEEP) return later;
    return NULL;
}

bool mask_report_matches(struct masking *m)
{
    const struct mask_list *list = &m->build->list;
    for (const struct mask_entry *entry = list->entries; entry < list->entries + list->count; entry++) {
        if (!entry->is_found || !mask_has_patterns(entry)) continue;
        m->subject = mask_describe(m, entry->object);
        for (const struct mask_rule *rule = entry->rules; rule < entry->rules + entry->rule_count; rule++) {
            if (rule->overruled_by != NULL)
                return sql_fail(&m->err, "22023",
                                "\"%.60s\" in line %u keeps what \"%.60s\" in line %u is to hide: put that rule first, "
                                "or keep those names by a narrower pattern",
                                rule->overruled_by->name, rule->overruled_by->line, rule->name, rule->line);
            fiber_yield();
            const struct mask_rule *keeper = keeps_what_is_missed(entry, rule);
            if (keeper != NULL)
                return sql_fail(
                    &m->err, "22023",
                    "\"%.60s\" in line %u matches nothing, so \"%.60s\" in line %u may keep what it is to hide: "
                    "correct it, or write \"optional\" before its rule",
                    rule->name, rule->line, keeper->name, keeper->line);
            mask_notice(m, "line %u of the mask: %s %s has %" PRIu64 " %s in %s", rule->line,
                        mask_verb_word(rule->verb), rule->name, rule->matches, rule->matches == 1 ? "match" : "matches",
                        m->subject);
        }
    }
    return true;
}
