/* keywords.c - pg_get_keywords: the keywords of PostgreSQL 15's grammar.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "scalar/func/support.h"

/* Each list is sorted, and a space follows each word. */
static const struct {
    const char *code, *description, *words;
} categories[] = {
    {"U", "unreserved",
     "abort absolute access action add admin after aggregate also alter always asensitive assertion assignment at "
     "atomic attach attribute backward before begin breadth by cache call called cascade cascaded catalog chain "
     "characteristics checkpoint class close cluster columns comment comments commit committed compression "
     "configuration conflict connection constraints content continue conversion copy cost csv cube current cursor "
     "cycle data database day deallocate declare defaults deferred definer delete delimiter delimiters depends "
     "depth detach dictionary disable discard document domain double drop each enable encoding encrypted enum "
     "escape event exclude excluding exclusive execute explain expression extension external family filter "
     "finalize first following force forward function functions generated global granted groups handler header "
     "hold hour identity if immediate immutable implicit import include including increment index indexes inherit "
     "inherits inline input insensitive insert instead invoker isolation key label language large last leakproof "
     "level listen load local location lock locked logged mapping match matched materialized maxvalue merge method "
     "minute minvalue mode month move name names new next nfc nfd nfkc nfkd no normalized nothing notify nowait "
     "nulls object of off oids old operator option options ordinality others over overriding owned owner parallel "
     "parameter parser partial partition passing password plans policy preceding prepare prepared preserve prior "
     "privileges procedural procedure procedures program publication quote range read reassign recheck recursive "
     "ref referencing refresh reindex relative release rename repeatable replace replica reset restart restrict "
     "return returns revoke role rollback rollup routine routines rows rule savepoint schema schemas scroll search "
     "second security sequence sequences serializable server session set sets share show simple skip snapshot sql "
     "stable standalone start statement statistics stdin stdout storage stored strict strip subscription support "
     "sysid system tables tablespace temp template temporary text ties transaction transform trigger truncate "
     "trusted type types uescape unbounded uncommitted unencrypted unknown unlisten unlogged until update vacuum "
     "valid validate validator value varying version view views volatile whitespace within without work wrapper "
     "write xml year yes zone "},
    {"C", "unreserved (cannot be function or type name)",
     "between bigint bit boolean char character coalesce dec decimal exists extract float greatest grouping inout "
     "int integer interval least national nchar none normalize nullif numeric out overlay position precision real "
     "row setof smallint substring time timestamp treat trim values varchar xmlattributes xmlconcat xmlelement "
     "xmlexists xmlforest xmlnamespaces xmlparse xmlpi xmlroot xmlserialize xmltable "},
    {"T", "reserved (can be function or type name)",
     "authorization binary collation concurrently cross current_schema freeze full ilike inner is isnull join left "
     "like natural notnull outer overlaps right similar tablesample verbose "},
    {"R", "reserved",
     "all analyse analyze and any array as asc asymmetric both case cast check collate column constraint create "
     "current_catalog current_date current_role current_time current_timestamp current_user default deferrable "
     "desc distinct do else end except false fetch for foreign from grant group having in initially intersect into "
     "lateral leading limit localtime localtimestamp not null offset on only or order placing primary references "
     "returning select session_user some symmetric table then to trailing true union unique user using variadic "
     "when where window with "},
};
static const char need_as[] =
    " array as char character create day except fetch filter for from grant group having hour intersect into "
    "isnull limit minute month notnull offset on order over overlaps precision returning second to union varying "
    "where window with within without year ";

/* Merges the lists. The state is an offset into each. */
static bool next_keyword(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if (state->data == NULL) state->data = ARENA_ARRAY(call->state_arena, size_t, ARRAY_COUNT(categories));
    size_t *offsets = state->data, least = 0;
    const char *word = NULL;
    for (size_t i = 0; i < ARRAY_COUNT(categories); i++) {
        const char *next = categories[i].words + offsets[i];
        if (*next == 0 || (word != NULL && strcmp(word, next) < 0)) continue;
        word = next;
        least = i;
    }
    if (word == NULL) return end_of_set(state);
    size_t length = strcspn(word, " ");
    bool is_bare = strstr(need_as, arena_printf(call->context->arena, " %.*s ", (int)length, word)) == NULL;
    offsets[least] += length + 1;
    row[0] = value_bytes(bytes_of(word, length));
    row[1] = value_string(categories[least].code);
    row[2] = value_bool(is_bare);
    row[3] = value_string(categories[least].description);
    row[4] = value_string(is_bare ? "can be bare label" : "requires AS");
    return true;
}

static const struct function_column columns[] = {{"word", TYPE_TEXT},      {"catcode", TYPE_CHAR},
                                                 {"barelabel", TYPE_BOOL}, {"catdesc", TYPE_TEXT},
                                                 {"baredesc", TYPE_TEXT},  {0}};

const struct function keyword_functions[] = {
    SQL_SET("pg_get_keywords", next_keyword, TYPE_RECORD, (TYPE_NONE), .flags = FUNCTION_STABLE, .columns = columns),
    {0},
};
