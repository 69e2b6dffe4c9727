/* editions.c - see editions.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each test here may err in one direction only. To take a call for changed costs a rebuild. To miss one gives wrong answers. */
#include "sql/catalog/indexes/editions.h"

#include <strings.h>

#include "data/data.h"
#include "router/gate/gate.h"
#include "scalar/func/text/collator.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/indexes/zone_rules.h"
#include "sql/catalog/links.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/txn/txn.h"

/* A search that would go further takes the expression for changed. */
enum { ROUTINES_MAX = 32, BODY_BYTES_MAX = 64 << 10, LOOKUPS_MAX = 100000 };

static bool is_word_byte(char c) { return ascii_is_letter(c) || ascii_is_digit(c) || c == '_' || (c & 0x80) != 0; }

static const struct function *built_in_of(const struct expr *expr)
{
    return expr->function != NULL && (expr->function->flags & FUNCTION_ROUTINE) == 0 ? expr->function : NULL;
}

/* ---- EDITION_UNICODE_CLASSES ---- */

static bool pattern_may_have_classes(struct expr *pattern)
{
    pattern = expr_strip_casts(pattern);
    if (pattern->kind == EXPR_CALL && pattern->arg_count == 1 && (pattern->function->flags & FUNCTION_ROUTINE) == 0 &&
        strcmp(pattern->function->name, "similar_to_escape") == 0)
        pattern = expr_strip_casts(pattern->args[0]);
    if (pattern->kind != EXPR_CONSTANT || (pattern->type != TYPE_TEXT && pattern->type != TYPE_CITEXT)) return true;
    struct bytes text = pattern->value.null ? (struct bytes){0} : value_view(pattern->value);
    for (size_t i = 1; i < text.n; i++)
        if (text.p[i - 1] == '\\' ? strchr("wWsSDyYmM", text.p[i]) != NULL : text.p[i - 1] == '[' && text.p[i] == ':')
            return true;
    return false;
}

static bool path_may_have(struct sql_context *context, const struct expr *path, const char *word)
{
    if (path->kind != EXPR_CONSTANT) return true;
    struct buf text = {0};
    bool may = !path->value.null && (!value_to_text(context, TYPE_JSONPATH, path->value, &text) ||
                                     memmem(text.p, text.n, word, strlen(word)) != NULL);
    buf_deinit(&text);
    return may;
}

static bool call_has_classes(struct sql_context *context, const struct expr *call)
{
    const struct function *function = built_in_of(call);
    if (function == NULL || call->arg_count < 2) return false;
    if (function->parameters[1] == TYPE_JSONPATH) return path_may_have(context, call->args[1], "like_regex");
    bool knows_unicode = function->parameters[0] == TYPE_CITEXT ||
                         ((function->flags & FUNCTION_HIDDEN) != 0 && (function->variant & BY_UNICODE) != 0);
    const char *name = function->name + (function->name[0] == '!');
    bool is_substring = strcmp(name, "substring") == 0;
    if (!knows_unicode ||
        !(is_substring || strcmp(name, "~") == 0 || strcmp(name, "~*") == 0 || strstr(name, "regex") != NULL))
        return false;
    return (is_substring && call->arg_count == 3) || /* which names its own escape character */
           pattern_may_have_classes(call->args[1]);
}

/* ---- EDITION_2 ---- */

static bool has_collation(const struct expr *expr)
{
    bool has = expr->collation != 0;
    for (size_t i = 0; !has && i < expr->arg_count; i++) has = expr->args[i] != NULL && has_collation(expr->args[i]);
    return has;
}

/* NULLIF lost the collation of its second argument, and some casts to a domain had the wrong one. */
static bool derives_other_collation(struct sql_context *context, const struct expr *expr)
{
    if (expr->collation == COLLATION_DEFAULT) return true;            /* a routine did not take it from an argument */
    if (expr->type == TYPE_NAME && expr->arg_count != 0) return true; /* it was "C", whatever it was made from */
    if (expr->kind == EXPR_CASE && expr->arg_count == 3 && expr_is_null(expr->args[1]))
        return type_is_collatable(expr->type) && has_collation(expr->args[0]);
    uint32_t collation = modifier_is_domain(expr->typmod) ? domain_collation(&context->txn->names, expr->typmod) : 0;
    if (collation == 0 && expr->type == TYPE_NAME && modifier_is_domain(expr->typmod)) collation = COLLATION_C;
    return collation != 0 && (expr->kind != EXPR_COLUMN || expr->collation != collation);
}

/* A call ignored the collations of the domains that its routine takes and returns, and gave none to a polymorphic output. */
static bool routine_derives_other_collation(struct sql_names *names, const struct routine *routine)
{
    for (size_t i = 0; i < routine->parameter_count; i++) {
        const struct routine_parameter *parameter = &routine->parameters[i];
        if (domain_collation(names, parameter->domain) != 0 ||
            (parameter_is_output(parameter) && type_is_polymorphic(parameter->type)))
            return true;
    }
    return domain_collation(names, routine->result_domain) != 0;
}

/* SIMILAR TO took the first ] for the end of a bracket expression. */
static bool may_have_similar_brackets(const struct expr *call)
{
    const struct function *function = call->function;
    bool is_substring = strcmp(function->name, "substring") == 0 && call->arg_count == 3 &&
                        function->parameters[1] == TYPE_TEXT;
    if (!is_substring && strcmp(function->name, "similar_to_escape") != 0 &&
        strcmp(function->name, "similar_escape") != 0)
        return false;
    const struct expr *pattern = expr_strip_casts(call->args[is_substring]);
    if (pattern->kind != EXPR_CONSTANT) return true;
    return !pattern->value.null && pattern->value.n != 0 && memchr(pattern->value.p, '[', pattern->value.n) != NULL;
}

static bool changes_in_edition_2(struct sql_context *context, const struct expr *expr)
{
    /* The date and time methods of a JSON path did not take Z or a zone's abbreviation as PostgreSQL does. */
    if (expr->type == TYPE_JSONPATH)
        return path_may_have(context, expr, ".date") || path_may_have(context, expr, ".time");
    /* ltree's patterns measured a prefix that ignores case in bytes. */
    if (expr->type == TYPE_LQUERY || type_element(expr->type) == TYPE_LQUERY) return true;
    /* width_bucket of floats rounded otherwise than PostgreSQL. */
    if (built_in_of(expr) != NULL && strcmp(expr->function->name, "width_bucket") == 0 &&
        expr->function->parameters[0] == TYPE_FLOAT8)
        return true;
    return derives_other_collation(context, expr) || (built_in_of(expr) != NULL && may_have_similar_brackets(expr));
}

/* ---- the list of corrections ---- */

static const struct correction {
    enum cluster_feature feature; /* 0: every cluster has it */
    bool (*changes)(struct sql_context *context, const struct expr *node);
    const char *spellings[20]; /* a routine's body that has such a node has one of these, in either case */
} corrections[EDITION_NEWEST + 1] = {
    [EDITION_UNICODE_CLASSES] = {0, call_has_classes, {"~", "regex", "substring", "similar", "jsonb_path", "@?", "@@"}},
    [EDITION_2] = {FEATURE_EDITION_2,
                   changes_in_edition_2,
                   {"nullif", "union", "intersect", "except", "collate", "::name", "as name", "similar", "substring",
                    "jsonb_path", "@?", "@@", "json_", "width_bucket", "~", "?", "lq_"}},
};

enum edition edition_of_cluster(struct data *data)
{
    enum edition edition = EDITION_NEWEST;
    while (!gate_has_feature(data_gate(data), corrections[edition].feature)) edition--;
    return edition;
}

bool editions_differ(uint32_t found, enum edition a, enum edition b)
{
    for (unsigned edition = MIN(a, b) + 1; edition <= MAX(a, b); edition++)
        if ((found >> edition & 1) != 0) return true;
    return false;
}

/* ---- searching expressions and routines ---- */

struct search {
    struct sql_context *context;
    struct zone_uses *zones;
    uint32_t found;
    uint32_t routines[ROUTINES_MAX]; /* the oids of those that were met */
    size_t routine_count, lookups;
};

static void meet_routine(struct search *search, uint32_t oid)
{
    for (size_t i = 0; i < search->routine_count; i++)
        if (search->routines[i] == oid) return;
    if (search->routine_count == ROUTINES_MAX) search->found = ALL_CORRECTIONS;
    else search->routines[search->routine_count++] = oid;
}

static void search_expr(struct search *search, const struct expr *expr)
{
    if (expr == NULL) return;
    if (built_in_of(expr) != NULL) zone_uses_add_call(search->zones, expr);
    else if (expr->function != NULL) meet_routine(search, (uint32_t)expr->function->variant);
    for (unsigned edition = EDITION_FIRST + 1; edition <= EDITION_NEWEST; edition++)
        search->found |= (uint32_t)corrections[edition].changes(search->context, expr) << edition;
    for (size_t i = 0; i < expr->arg_count; i++) search_expr(search, expr->args[i]);
}

/* A body is bound only when it runs, so a name stands for the routines of all schemas that have it. */
static void meet_name(struct search *search, struct bytes written, bool is_quoted)
{
    struct sql_names *names = &search->context->txn->names;
    char name[NAME_BYTES_MAX + 1] = {0};
    written = utf8_clip(written, NAME_BYTES_MAX);
    for (size_t i = 0; i < written.n; i++) name[i] = (char)(is_quoted ? written.p[i] : ascii_lower(written.p[i]));
    if (!is_quoted && strcmp(name, "execute") == 0) search->found = ALL_CORRECTIONS;
    /* A recorded listing would outdate the plan at every change of any object, such as each step of each rebuild. The plan need
     * not follow these routines: whoever changes an index's function must rebuild the index, which does outdate it. */
    struct schema_lookups *lookups = names->lookups;
    names->lookups = NULL;
    uint32_t after_schema = 0;
    for (const struct relation *schema, *routine;
         (schema = schema_next_linked(names, link_of_id(LINK_NAMESPACE, 0), &after_schema)) != NULL;) {
        uint32_t link = link_of_name(LINK_ROUTINE, schema->oid, name), after = 0;
        if (++search->lookups > LOOKUPS_MAX) search->found = ALL_CORRECTIONS;
        while ((routine = schema_next_linked(names, link, &after)) != NULL)
            if (routine->routine != NULL) meet_routine(search, routine->oid);
        after = 0;
        for (const struct relation *type;
             (type = schema_next_linked(names, link_of_name(LINK_NAME, schema->oid, name), &after)) != NULL;)
            if (type->kind == OBJECT_DOMAIN && type->columns[0].collation != 0)
                search->found |= 1u << EDITION_2; /* see derives_other_collation */
    }
    names->lookups = lookups;
}

static void search_text(struct search *search, const char *text)
{
    if (text == NULL) return;
    if (strlen(text) > BODY_BYTES_MAX) search->found = ALL_CORRECTIONS;
    else zone_uses_add_text(search->zones, text);
    for (unsigned edition = EDITION_FIRST + 1; search->found != ALL_CORRECTIONS && edition <= EDITION_NEWEST; edition++)
        for (const char *const *spelling = corrections[edition].spellings; *spelling != NULL; spelling++)
            search->found |= (uint32_t)(strcasestr(text, *spelling) != NULL) << edition;
    for (const char *at = text, *end; *at != 0 && search->found != ALL_CORRECTIONS; at = MAX(end, at + 1)) {
        const char *quote = *at == '"' ? strchr(at + 1, '"') : NULL;
        if (quote != NULL) meet_name(search, bytes_of(at + 1, (size_t)(quote - at - 1)), true);
        for (end = at; is_word_byte(*end) || (end != at && *end == '$');) end++;
        if (end != at) meet_name(search, bytes_of(at, (size_t)(end - at)), false);
    }
}

static uint32_t search_with_routines(struct sql_context *context, const struct expr *expr, struct zone_uses *zones)
{
    struct search search = {context, zones};
    search_expr(&search, expr);
    for (size_t i = 0; i < search.routine_count; i++) {
        const struct relation *object = schema_object(&context->txn->names, search.routines[i]);
        if (object == NULL || object->routine->step_oid != 0) return ALL_CORRECTIONS;
        search.found |= (uint32_t)routine_derives_other_collation(&context->txn->names, object->routine) << EDITION_2;
        search_text(&search, object->routine->body);
        for (size_t k = 0; k < object->routine->parameter_count; k++)
            search_text(&search, object->routine->parameters[k].default_sql);
        for (size_t k = 0; k < object->routine->setting_count; k++) {
            const struct routine_setting *setting = &object->routine->settings[k];
            if (strcasecmp(setting->name, "timezone") == 0 && setting->value != NULL)
                zone_uses_add_name(zones, bytes_str(setting->value));
        }
    }
    return search.found;
}

/* Nobody knows with which time zone rules an index of the first edition was built, so they count as corrected. */
uint32_t corrections_of_expr(struct sql_context *context, const struct expr *expr)
{
    struct zone_uses zones = {0};
    uint32_t found = search_with_routines(context, expr, &zones);
    if (!zone_uses_are_empty(&zones)) found |= 1u << (EDITION_FIRST + 1);
    buf_deinit(&zones.names);
    return found;
}

void zones_of_expr(struct sql_context *context, const struct expr *expr, struct zone_uses *uses)
{
    (void)search_with_routines(context, expr, uses);
}

/* ---- indexes ---- */

bool index_computes(const struct index *index)
{
    for (size_t i = 0; i < index->key_count; i++)
        if (index->keys[i].column < 0) return true;
    return index->predicate_sql != NULL;
}

void index_choose_edition(const struct sql_txn *txn, struct index *index)
{
    index->edition = (uint8_t)(index_computes(index) ? txn->context.edition : EDITION_FIRST);
}

/* The index of a table with PARTITION BY has no entries, so its own edition says nothing. */
bool index_has_other_edition(struct sql_txn *txn, const struct relation *table, const struct index *index,
                             uint32_t found)
{
    if (!relation_is_partitioned(table)) return editions_differ(found, index->edition, txn->context.edition);
    for (size_t i = 0; found != 0 && i < partition_count(table); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        const struct index *own = partition != NULL ? partition_index(partition, index) : NULL;
        if (own != NULL && index_has_other_edition(txn, partition, own, found)) return true;
    }
    return false;
}
