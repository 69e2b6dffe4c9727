/* zone_rules.c - see zone_rules.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A new version of the rules comes several times a year, and changes a few zones. So an index records its zones and a hash of
 * their rules, and outlives every version that leaves them alone. */
#include "sql/catalog/indexes/zone_rules.h"

#include <strings.h>

#include "base/hash.h"
#include "scalar/value/datetime.h"
#include "scalar/value/scalar.h"
#include "scalar/value/time_zone_version.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/txn/txn.h"

enum { NAMES_BYTES_MAX = 1024 };
#define SPACE " \t\r\n"

/* ---- finding the zones ---- */

static bool has_rules(const struct time_zone *zone) { return zone->rules.n > 1; } /* a POSIX rule never changes */

void zone_uses_add_name(struct zone_uses *uses, struct bytes name)
{
    struct time_zone zone;
    if (uses->any || !time_zone_find_in_value(name, &zone) || !has_rules(&zone)) return;
    uses->any = uses->names.n + name.n >= NAMES_BYTES_MAX;
    buf_printf(&uses->names, "%.*s ", (int)name.n, (const char *)name.p);
}

void zone_uses_add_call(struct zone_uses *uses, const struct expr *call)
{
    static const struct {
        const char *function;
        size_t zone_at;
    } rows[] = {{"timezone", 0}, {"date_trunc", 2}, {"date_add", 2}, {"date_subtract", 2}, {"make_timestamptz", 6}};
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        size_t at = rows[i].zone_at;
        if (at >= call->arg_count || call->function->parameters[at] != TYPE_TEXT ||
            strcmp(call->function->name, rows[i].function) != 0)
            continue;
        const struct expr *zone = expr_strip_casts(call->args[at]);
        if (zone->kind != EXPR_CONSTANT || (zone->type != TYPE_TEXT && zone->type != TYPE_VARCHAR)) uses->any = true;
        else if (!zone->value.null) zone_uses_add_name(uses, value_view(zone->value));
    }
}

/* Returns what follows the words, with any space between them, or NULL. */
static const char *after_words(const char *at, const char *const *words)
{
    for (; *words != NULL; words++) {
        if (strncasecmp(at, *words, strlen(*words)) != 0) return NULL;
        at += strlen(*words);
        at += strspn(at, SPACE);
    }
    return at;
}

/* Every quoted text that names a zone counts, wherever it stands. */
void zone_uses_add_text(struct zone_uses *uses, const char *text)
{
    static const char *const operator_words[] = {"at", "time", "zone", NULL}, *const call_words[] = {"timezone", "(",
                                                                                                     NULL};
    for (const char *at = text; *at != 0 && !uses->any; at++) {
        const char *end = *at == '\'' ? strchr(at + 1, '\'') : NULL;
        if (end != NULL) zone_uses_add_name(uses, bytes_of(at + 1, (size_t)(end - at - 1)));
        const char *zone = after_words(at, operator_words);
        if (zone == NULL) zone = after_words(at, call_words);
        uses->any |= zone != NULL && zone[strspn(zone, SPACE "(")] != '\'';
    }
}

/* ---- comparing the rules ---- */

static uint64_t hash_of_rules(const char *names)
{
    uint64_t hash = 0;
    while (*names != 0) {
        struct bytes name = bytes_of(names, strcspn(names, " "));
        struct time_zone zone;
        hash = hash64(time_zone_find_in_value(name, &zone) ? zone.rules : name, hash);
        names += name.n + (names[name.n] != 0);
    }
    return hash;
}

struct zone_rules zone_rules_for(const struct zone_uses *uses, struct arena *arena)
{
    if (zone_uses_are_empty(uses)) return (struct zone_rules){0};
    if (uses->any) return (struct zone_rules){time_zone_rules_version};
    const char *names = arena_string(arena, buf_view(&uses->names));
    return (struct zone_rules){time_zone_rules_version, names, hash_of_rules(names)};
}

bool index_has_other_zone_rules(const struct index *index)
{
    const struct zone_rules *rules = &index->zone_rules;
    return rules->version != NULL && strcmp(rules->version, time_zone_rules_version) != 0 &&
           (rules->names == NULL || hash_of_rules(rules->names) != rules->hash);
}

bool index_tree_has_other_zone_rules(struct sql_txn *txn, const struct relation *table, const struct index *index)
{
    if (!relation_is_partitioned(table)) return index_has_other_zone_rules(index);
    for (size_t i = 0; i < partition_count(table); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        const struct index *own = partition != NULL ? partition_index(partition, index) : NULL;
        if (own != NULL && index_tree_has_other_zone_rules(txn, partition, own)) return true;
    }
    return false;
}

bool index_check_zone_rules(const struct index *index, struct sql_error *err)
{
    if (!index_has_other_zone_rules(index)) return true;
    sql_error_set(err, "55000", "index \"%s\" was built with the time zone rules %s, and this node has %s", index->name,
                  index->zone_rules.version, time_zone_rules_version);
    return sql_hint(err, "Give all nodes the same build, and then run REINDEX INDEX CONCURRENTLY.");
}
