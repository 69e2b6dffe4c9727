/* general_plans.c - see general_plans.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/general_plans.h"

#include "scalar/value/scalar.h"
#include "sql/exec/any_values.h"
#include "sql/parse/literals.h"
#include "sql/session/definitions.h"

#define REFUSAL_NS (30 * NS_PER_S) /* an index may make the general plan good enough meanwhile */

static bool read_number(struct sql_context *context, struct sql_token number, uint32_t *out_type, struct value *out)
{
    return value_from_number_literal(context, arena_string(context->arena, number.text), out_type, out);
}

/* A number's type depends on its size. A string gets its type from its place, as a parameter without one does. */
static bool list_types(struct sql_session *session, const struct buf *literals, struct arena *arena, uint32_t *out)
{
    struct sql_error ignored;
    struct sql_context context = sql_txn_local_context(session->txn, arena, &ignored);
    for (size_t i = 0; i < BUF_COUNT(*literals, struct sql_token); i++) {
        struct sql_token literal = BUF_ITEMS(*literals, struct sql_token)[i];
        out[i] = TYPE_NONE;
        if (literal.kind == SQL_NUMBER && !read_number(&context, literal, &out[i], &(struct value){0})) return false;
    }
    return true;
}

static void refuse(struct sql_session *session, struct cache_slot *slot, uint64_t hash)
{
    slot->refused_hash = hash;
    slot->refused_until_ns = sql_txn_clock_ns(session->txn) + REFUSAL_NS;
}

/* The caller gets a reference, or NULL. */
static struct statement *find_general(struct sql_session *session, struct bytes text, struct bytes types,
                                      bool may_parse)
{
    uint64_t hash;
    struct cache_slot *slot = statement_slot(session, text, types, false, &hash);
    if (slot->refused_hash == hash && sql_txn_clock_ns(session->txn) < slot->refused_until_ns) return NULL;
    struct statement *general = statement_in_slot(session, slot, text, types, false);
    if (general != NULL && general->source->misnamed == NULL) return general;
    if (general == NULL && (!may_parse || slot->hash != hash)) {
        slot->hash = hash;
        return NULL;
    }
    struct source *several = NULL;
    struct sql_error ignored;
    if (general == NULL &&
        statement_get(session, text, (const uint32_t *)types.p, types.n / sizeof(uint32_t), false, &general, &several,
                      &ignored) &&
        general != NULL && general->slot != NULL && general->source->misnamed == NULL)
        return general;
    statement_unref(general);
    source_unref(several);
    refuse(session, slot, hash);
    return NULL;
}

struct statement *general_statement_for(struct sql_session *session, struct bytes text, bool is_repeated)
{
    struct buf general_text = {0}, literals = {0};
    struct arena scratch = {0};
    struct sql_error ignored;
    struct statement *general = NULL, *own = NULL;
    uint32_t types[LITERALS_MAX];
    if (sql_take_literals(text, &general_text, &literals) && sql_check_utf8(text, &ignored) &&
        list_types(session, &literals, &scratch, types))
        general = find_general(session, buf_view(&general_text),
                               bytes_of(types, BUF_COUNT(literals, struct sql_token) * sizeof *types), !is_repeated);
    if (general != NULL) {
        struct source *source = source_new(session, text);
        struct sql_token *tokens = arena_copy(&source->arena, literals.p, literals.n);
        for (size_t i = 0; i < general->declared_count; i++)
            tokens[i].text.p = source->text.p + (tokens[i].text.p - text.p);
        source->tree = general->source->tree;
        own = statement_new(source, general->node, NULL, 0, true);
        own->general = general;
        own->literals = tokens;
        source_unref(source);
    }
    arena_deinit(&scratch);
    buf_deinit(&general_text);
    buf_deinit(&literals);
    return own;
}

/* A literal of another type may be read by its column's modifier, as an interval is, or may name an object. */
static bool reads_as_parameter(uint32_t type)
{
    static const uint32_t types[] = {TYPE_BOOL,   TYPE_INT2,  TYPE_INT4, TYPE_INT8,      TYPE_NUMERIC,    TYPE_FLOAT4,
                                     TYPE_FLOAT8, TYPE_TEXT,  TYPE_UUID, TYPE_VARCHAR,   TYPE_BPCHAR,     TYPE_JSON,
                                     TYPE_JSONB,  TYPE_BYTEA, TYPE_DATE, TYPE_TIMESTAMP, TYPE_TIMESTAMPTZ};
    if (type_is_array(type)) type = type_element(type);
    for (size_t i = 0; i < ARRAY_COUNT(types); i++)
        if (types[i] == type) return true;
    return type_is_enum(type);
}

static bool suits_literals(const struct statement *general, const struct plan *plan)
{
    const struct query_description *description = plan->description;
    if (description->parameter_count != general->declared_count) return false;
    for (size_t i = 0; i < description->parameter_count; i++)
        if (!reads_as_parameter(description->parameter_types[i])) return false;
    return plan_suits_any_values(query_planned_run(plan->query, NULL));
}

static bool read_literals(struct sql_session *session, struct portal *portal)
{
    const struct query_description *description = portal->plan->description;
    size_t count = portal->parameter_count = description->parameter_count;
    struct sql_error ignored;
    struct sql_context context = sql_txn_local_context(session->txn, &portal->arena, &ignored);
    struct buf text = {0};
    bool ok = true;
    portal->parameters = ARENA_ARRAY(&portal->arena, struct value, count);
    portal->parameter_types = arena_copy(&portal->arena, description->parameter_types, count * sizeof(uint32_t));
    for (size_t i = 0; ok && i < count; i++) {
        struct sql_token literal = portal->statement->literals[i];
        uint32_t type = description->parameter_types[i];
        buf_clear(&text);
        if (literal.kind == SQL_STRING) sql_unquote(literal, &text);
        ok = literal.kind == SQL_NUMBER
                 ? read_number(&context, literal, &type, &portal->parameters[i]) &&
                       type == description->parameter_types[i]
                 : value_from_text(&context, type, -1, bytes_of(arena_string(&portal->arena, buf_view(&text)), text.n),
                                   &portal->parameters[i]);
    }
    buf_deinit(&text);
    return ok && plan_accepts_values(session->txn, query_planned_run(portal->plan->query, portal->parameters));
}

bool general_plan_portal(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    struct statement *own = portal->statement, *general = own->general;
    struct sql_error cause;
    ASSERT(own->literals != NULL && portal->plan == NULL);
    if (!definitions_plan(session, general, NULL, &portal->plan, &cause) && !sql_error_is_of_values(&cause)) {
        *err = cause;
        return false;
    }
    bool suits = portal->plan != NULL && suits_literals(general, portal->plan);
    if (suits && read_literals(session, portal)) return true;
    if (!suits) {
        uint64_t hash;
        struct cache_slot *slot = statement_slot(
            session, general->source->text,
            bytes_of(general->declared_types, general->declared_count * sizeof(uint32_t)), false, &hash);
        refuse(session, slot, hash);
    }
    plan_unref(portal->plan);
    portal->plan = NULL;
    portal->parameter_count = 0;
    return statement_parse_own(session, own, err);
}
