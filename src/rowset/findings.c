/* findings.c - counts what a check finds.
 * SPDX-License-Identifier: Apache-2.0 */
#include "rowset/findings.h"

#include "base/arena.h"
#include "base/hash.h"
#include "base/status.h"

/* Past this many missing unique keys, duplicates among them count as missing entries. A rebuild still finds them. */
enum { UNCLAIMED_MAX = 1 << 18 };

const char *problem_name(enum problem problem)
{
    static const char *const names[] = {
        [PROBLEM_DUPLICATE_KEYS] = "duplicate keys",
        [PROBLEM_MISSING_ENTRIES] = "missing entries",
        [PROBLEM_STRAY_ENTRIES] = "stray entries",
        [PROBLEM_NOT_VALID] = "not valid",
        [PROBLEM_VIOLATED] = "violating rows",
        [PROBLEM_WRONG_VALUES] = "wrong values",
        [PROBLEM_WRONG_KEYS] = "rows under wrong keys",
        [PROBLEM_NOT_COMPUTABLE] = "expression fails",
        [PROBLEM_OTHER_ICU] = "other ICU version",
        [PROBLEM_OUTDATED] = "outdated",
        [PROBLEM_OTHER_ZONE_RULES] = "other time zone rules",
    };
    return names[problem];
}

static bool same_name(const char *a, const char *b) { return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0; }

struct check_finding *findings_note(struct findings *findings, const char *object, bool of_index, enum problem problem,
                                    uint64_t count)
{
    for (size_t i = 0; i < findings->count; i++) {
        struct check_finding *known = &findings->items[i];
        if (known->problem != problem || known->of_index != of_index || !same_name(known->object, object)) continue;
        known->count += count;
        return known;
    }
    findings->items = arena_grow(findings->arena, findings->items, findings->count, sizeof *findings->items);
    findings->items[findings->count] = (struct check_finding){
        object != NULL ? arena_strdup(findings->arena, object) : NULL, of_index, problem, count};
    return &findings->items[findings->count++];
}

struct check_finding *index_audit_entry(struct index_audit *audit, const struct index_entry *entry,
                                        enum stored_entry stored)
{
    if (stored == STORED_RIGHT) {
        audit->claimed++;
        return NULL;
    }
    bool duplicate = stored == STORED_FOR_DUPLICATE;
    if (entry->unique && !duplicate) {
        uint64_t hash = hash64(entry->key, 0);
        duplicate = map_get(&audit->unclaimed, hash) != NULL;
        if (audit->unclaimed.count < UNCLAIMED_MAX) map_set(&audit->unclaimed, hash, audit);
    }
    return findings_note(audit->findings, audit->name, true,
                         duplicate ? PROBLEM_DUPLICATE_KEYS : PROBLEM_MISSING_ENTRIES, 1);
}

void index_audit_count(struct index_audit *audit, uint64_t stored_count)
{
    if (stored_count > audit->claimed)
        findings_note(audit->findings, audit->name, true, PROBLEM_STRAY_ENTRIES, stored_count - audit->claimed);
}

void index_audit_end(struct index_audit *audit)
{
    map_deinit(&audit->unclaimed);
    audit->unclaimed = (struct map){0};
}
