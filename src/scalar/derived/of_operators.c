/* of_operators.c - the functions of operators, such as int4pl and btint4cmp, and how operators are related.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A function's name is a pattern, which the operands' types give, filled with a word, which the sign gives. A list of words
 * has a sign and its word in turn. A word that begins with a colon is the whole name. */
#include <stdio.h>

#include "scalar/derived/derived_internal.h"
#include "scalar/func/type_functions.h"
#include "scalar/value/vector.h"

enum { LTREE_ARRAY = TYPE_LTREE + 1, LQUERY_ARRAY = TYPE_LQUERY + 1 };

static const char usual_words[] =
    "= eq <> ne < lt <= le > gt >= ge + pl - mi * mul / div % mod & and | or # xor << shl >> shr || cat ~~ like !~~ nlike "
    "~~* iclike !~~* icnlike ~ regexeq !~ regexne ~* icregexeq !~* icregexne ~<~ _pattern_lt ~<=~ _pattern_le "
    "~>~ _pattern_gt ~>=~ _pattern_ge @> contains <@ contained && overlap <~> :hamming_distance <%> :jaccard_distance";
static const char prefix_words[] = "- um + up @ abs ~ not !! not |/ :dsqrt ||/ :dcbrt @@ center @-@ length # npoints "
                                   "?- horizontal ?| vertical %% to_array %# to_matrix";
static const char range_words[] =
    "-|- adjacent >> after << before <@ contained_by && overlaps &< overleft &> overright "
    "+ union - minus * intersect";
static const char shape_words[] =
    "+ add - sub << left >> right <<| below |>> above &< overleft &> overright &<| overbelow |&> overabove @> contain "
    "~= same <-> distance # interpt ?# intersect ?|| parallel ?-| perp";
static const char vector_words[] =
    "+ add - sub <-> :l2_distance <=> :cosine_distance <#> negative_inner_product <+> :l1_distance";
static const char json_words[] = "#> extract_path #>> extract_path_text - delete #- delete_path ? exists ?& exists_all "
                                 "?| exists_any || concat @? path_exists_opr @@ path_match_opr -> object_field "
                                 "->> object_field_text";

/* Where the pattern or a word differs from what usual_pattern and the lists above give. */
static const struct naming {
    uint32_t first, second;
    const char *pattern, *words;
} namings[] = {
    {TYPE_INT2, TYPE_INT4, "int24%", "<< :int2shl >> :int2shr"},
    {TYPE_INT2, TYPE_INT8, "int28%"},
    {TYPE_INT4, TYPE_INT2, "int42%"},
    {TYPE_INT4, TYPE_INT8, "int48%"},
    {TYPE_INT8, TYPE_INT2, "int82%"},
    {TYPE_INT8, TYPE_INT4, "int84%", "<< :int8shl >> :int8shr"},
    {TYPE_FLOAT4, TYPE_FLOAT8, "float48%"},
    {TYPE_FLOAT8, TYPE_FLOAT4, "float84%"},
    {TYPE_FLOAT8, TYPE_FLOAT8, NULL, "^ :dpow"},
    {TYPE_NUMERIC, TYPE_NONE, NULL, "- uminus + uplus"},
    {TYPE_NUMERIC, TYPE_NUMERIC, NULL, "+ add - sub ^ power"},
    {TYPE_MONEY, TYPE_MONEY, NULL, "/ div_cash"},
    {TYPE_MONEY, TYPE_FLOAT4, "cash_%_flt4"},
    {TYPE_MONEY, TYPE_FLOAT8, "cash_%_flt8"},
    {TYPE_FLOAT4, TYPE_MONEY, "flt4_%_cash"},
    {TYPE_FLOAT8, TYPE_MONEY, "flt8_%_cash"},
    {TYPE_TEXT, TYPE_TEXT, NULL,
     "< _lt <= _le > _gt >= _ge ^@ :starts_with @@ :ts_match_tt % :similarity_op "
     "<-> :similarity_dist <% :word_similarity_op %> :word_similarity_commutator_op <<-> :word_similarity_dist_op "
     "<->> :word_similarity_dist_commutator_op <<% :strict_word_similarity_op %>> :strict_word_similarity_commutator_op "
     "<<<-> :strict_word_similarity_dist_op <->>> :strict_word_similarity_dist_commutator_op"},
    {TYPE_RECORD, TYPE_RECORD, NULL, "*= image_eq *<> image_ne"},
    {TYPE_TEXT, TYPE_NAME, "text%name"},
    {TYPE_NAME, TYPE_TEXT, "name%", "= eqtext <> netext < lttext <= letext > gttext >= getext"},
    {TYPE_BPCHAR, TYPE_TEXT, "bpchar%"},
    {TYPE_TEXT, TYPE_ANYNONARRAY, "textanycat"},
    {TYPE_ANYNONARRAY, TYPE_TEXT, "anytextcat"},
    {TYPE_BIT, TYPE_NONE, "bit%"},
    {TYPE_BIT, TYPE_BIT, "bit%"},
    {TYPE_BIT, TYPE_INT4, "bitshift%", "<< left >> right"},
    {TYPE_VARBIT, TYPE_VARBIT, "varbit%", "|| :bitcat"},
    {TYPE_DATE, TYPE_INT4, "date_%i"},
    {TYPE_INT4, TYPE_DATE, "integer_%_date"},
    {TYPE_DATE, TYPE_TIME, "datetime_%"},
    {TYPE_DATE, TYPE_TIMETZ, "datetimetz_%"},
    {TYPE_TIME, TYPE_DATE, "timedate_%"},
    {TYPE_TIMETZ, TYPE_DATE, "timetzdate_%"},
    {TYPE_TIME, TYPE_TIME, NULL, "- mi_time"},
    {TYPE_INTERVAL, TYPE_FLOAT8, "interval_%"},
    {TYPE_FLOAT8, TYPE_INTERVAL, "%_d_interval"},
    {TYPE_INET, TYPE_NONE, "inet%"},
    {TYPE_INET, TYPE_INET, "network_%", "& :inetand | :inetor - :inetmi << sub <<= subeq >> sup >>= supeq"},
    {TYPE_INET, TYPE_INT8, "inet%", "- mi_int8"},
    {TYPE_INT8, TYPE_INET, "int8%_inet"},
    {TYPE_XID, TYPE_XID, NULL, "<> neq"},
    {TYPE_XID, TYPE_INT4, "xid%int4", "<> neq"},
    {TYPE_PG_LSN, TYPE_NUMERIC, "pg_lsn_%i"},
    {TYPE_ACLITEM_ARRAY, TYPE_ACLITEM, "acl%", "+ insert - remove"},
    {TYPE_JSON, TYPE_INT4, NULL, "-> array_element ->> array_element_text"},
    {TYPE_JSONB, TYPE_INT4, NULL, "-> array_element ->> array_element_text"},
    {TYPE_TSQUERY, TYPE_TSQUERY, NULL, "<@ :tsq_mcontained @> :tsq_mcontains && and || or <-> phrase"},
    {TYPE_TSVECTOR, TYPE_TSVECTOR, NULL, "|| concat"},
    {TYPE_TSVECTOR, TYPE_TSQUERY, "ts_match_vq"},
    {TYPE_TSQUERY, TYPE_TSVECTOR, "ts_match_qv"},
    {TYPE_TEXT, TYPE_TSQUERY, "ts_match_tq"},
    {TYPE_ANYARRAY, TYPE_ANYARRAY, NULL, "<@ :arraycontained @> :arraycontains && :arrayoverlap"},
    {TYPE_ANYCOMPATIBLE, TYPE_ANYCOMPATIBLEARRAY, "array_prepend"},
    {TYPE_ANYCOMPATIBLEARRAY, TYPE_ANYCOMPATIBLE, "array_append"},
    {TYPE_ANYCOMPATIBLEARRAY, TYPE_ANYCOMPATIBLEARRAY, "array_cat"},
    {TYPE_POINT, TYPE_POINT, NULL, "~= eq ?- horiz ?| vert <^ below >^ above"},
    {TYPE_POINT, TYPE_LSEG, "%_ps"},
    {TYPE_POINT, TYPE_LINE, "%_pl"},
    {TYPE_POINT, TYPE_BOX, "%_pb"},
    {TYPE_POINT, TYPE_PATH, "%_ppath"},
    {TYPE_POINT, TYPE_POLYGON, "%_ppoly", "<@ :pt_contained_poly"},
    {TYPE_POINT, TYPE_CIRCLE, "%_pc", "<@ :pt_contained_circle"},
    {TYPE_LSEG, TYPE_POINT, "%_sp"},
    {TYPE_LSEG, TYPE_LSEG, NULL, "## :close_lseg"},
    {TYPE_LSEG, TYPE_LINE, "%_sl"},
    {TYPE_LSEG, TYPE_BOX, "%_sb"},
    {TYPE_LINE, TYPE_POINT, "%_lp"},
    {TYPE_LINE, TYPE_LSEG, "%_ls"},
    {TYPE_LINE, TYPE_BOX, "%_lb"},
    {TYPE_BOX, TYPE_POINT, "box_%", "<-> :dist_bp @> contain_pt"},
    {TYPE_BOX, TYPE_LSEG, "%_bs"},
    {TYPE_BOX, TYPE_BOX, NULL, ">^ above_eq <^ below_eq # intersect ?# overlap"},
    {TYPE_PATH, TYPE_POINT, "path_%_pt", "<-> :dist_pathp"},
    {TYPE_PATH, TYPE_PATH, "path_n_%", "+ :path_add <-> :path_distance ?# :path_inter"},
    {TYPE_POLYGON, TYPE_POINT, "poly_%_pt", "<-> :dist_polyp"},
    {TYPE_POLYGON, TYPE_CIRCLE, "%_polyc"},
    {TYPE_CIRCLE, TYPE_POINT, "circle_%_pt", "<-> :dist_cpoint"},
    {TYPE_CIRCLE, TYPE_POLYGON, "%_cpoly"},
    {TYPE_HSTORE, TYPE_HSTORE, NULL,
     "|| :hs_concat @> :hs_contains <@ :hs_contained - :delete #<# lt #<=# le #># gt #>=# ge"},
    {TYPE_HSTORE, TYPE_TEXT, "%", "-> fetchval ? exist - delete"},
    {TYPE_HSTORE, TYPE_TEXT_ARRAY, "%", "-> slice_array ?& exists_all ?| exists_any - delete"},
    {TYPE_ANYELEMENT, TYPE_HSTORE, "populate_record"},
    {TYPE_VECTOR, TYPE_VECTOR, NULL, vector_words},
    {TYPE_HALFVEC, TYPE_HALFVEC, NULL, vector_words},
    {TYPE_SPARSEVEC, TYPE_SPARSEVEC, NULL, vector_words},
    {TYPE_LTREE, TYPE_LTREE, NULL, "@> isparent <@ risparent || addltree"},
    {TYPE_LTREE, TYPE_LQUERY, "ltq_regex"},
    {TYPE_LQUERY, TYPE_LTREE, "ltq_rregex"},
    {TYPE_LTREE, LQUERY_ARRAY, "lt_q_regex"},
    {LQUERY_ARRAY, TYPE_LTREE, "lt_q_rregex"},
    {LTREE_ARRAY, LQUERY_ARRAY, "_lt_q_regex"},
    {LQUERY_ARRAY, LTREE_ARRAY, "_lt_q_rregex"},
    {LTREE_ARRAY, TYPE_LTREE, "_ltree_%", "@> isparent <@ risparent ?@> extract_isparent ?<@ extract_risparent"},
    {LTREE_ARRAY, TYPE_LQUERY, "_ltq_%", "~ regex ?~ extract_regex"},
};

/* The word for a sign in a list, which may be NULL. */
static bool find_word(const char *list, const char *sign, struct name *out)
{
    while (list != NULL && *list != '\0') {
        size_t sign_length = strcspn(list, " ");
        const char *word = list + sign_length + 1;
        size_t length = strcspn(word, " ");
        if (bytes_equal(bytes_of(list, sign_length), bytes_str(sign))) {
            *out = (struct name){0};
            memcpy(out->text, word, length);
            return true;
        }
        list = word + length + (word[length] == ' ');
    }
    return false;
}

static bool is_json(uint32_t type) { return type == TYPE_JSON || type == TYPE_JSONB; }
static bool is_of_shapes(const struct function *operation) { return type_category(operation->parameters[0]) == 'G'; }
static bool is_of_ranges(const struct function *operation)
{
    return type_representation(operation->parameters[0]) == REPR_RANGE ||
           type_representation(operation->parameters[1]) == REPR_RANGE;
}

/* Such as `date_%` for operands of one type, and `date_%_interval` for two. */
static struct name usual_pattern(const struct function *operation)
{
    uint32_t first = operation->parameters[0], second = operation->parameters[1];
    bool relates_multiranges = first == TYPE_ANYMULTIRANGE && operation->result == TYPE_BOOL &&
                               operation->comparison == COMPARE_NONE;
    if (second == TYPE_NONE || is_json(first) || (first == second && !relates_multiranges))
        return name_for_type(first, "%");
    struct name pattern;
    (void)snprintf(pattern.text, sizeof pattern.text, "%s_%%_%s", first == TYPE_ANYELEMENT ? "elem" : type_stem(first),
                   second == TYPE_ANYELEMENT ? "elem" : type_stem(second));
    return pattern;
}

static struct naming naming_of(const struct function *operation)
{
    for (size_t i = 0; i < ARRAY_COUNT(namings); i++)
        if (namings[i].first == operation->parameters[0] && namings[i].second == operation->parameters[1])
            return namings[i];
    return (struct naming){0};
}

static struct name pattern_of(const struct function *operation)
{
    const char *pattern = naming_of(operation).pattern;
    return pattern != NULL ? name_from("%", pattern) : usual_pattern(operation);
}

/* Empty if the sign has no word. */
static struct name function_name(const struct function *operation)
{
    struct name pattern = pattern_of(operation), word = {0};
    const char *sign = operation->name, *family_words = NULL;
    if (operation->parameters[1] == TYPE_NONE) family_words = prefix_words;
    else if (is_of_ranges(operation)) family_words = range_words;
    else if (is_json(operation->parameters[0])) family_words = json_words;
    else if (is_of_shapes(operation))
        family_words = pattern.text[0] == '%' ? "<-> dist ## close <@ on ?# inter" : shape_words;
    if (strchr(pattern.text, '%') == NULL) return pattern;
    if (!find_word(naming_of(operation).words, sign, &word) && !find_word(family_words, sign, &word) &&
        !find_word(usual_words, sign, &word))
        return word;
    return word.text[0] == ':' ? name_from("%", word.text + 1) : name_from(pattern.text, word.text);
}

/* ---- the functions that come with an order ---- */

static bool find_order(struct call *call, const struct value *args, int *out)
{
    if (call->argument_count > 2) { /* the sort keys */
        *out = value_compare(call->argument_types[2], args[2], args[3]);
        return true;
    }
    const struct function *less = function_at((size_t)call->function->variant);
    struct call inner = {call->context, less, call->argument_types, 2, TYPE_BOOL};
    struct value is_less, is_equal;
    if (!require_equality(call->context, call->argument_types[0]) || !function_call(&inner, args, &is_less))
        return false;
    inner.function = function_with("=", less->parameters);
    if (!function_call(&inner, args, &is_equal)) return false;
    *out = is_less.i != 0 ? -1 : is_equal.i == 0;
    return true;
}

static bool three_way(struct call *call, const struct value *args, struct value *out)
{
    int order;
    return find_order(call, args, &order) && give(out, value_int((order > 0) - (order < 0)));
}

static bool larger(struct call *call, const struct value *args, struct value *out)
{
    int order;
    return find_order(call, args, &order) && give(out, args[order <= 0]);
}

static bool smaller(struct call *call, const struct value *args, struct value *out)
{
    int order;
    return find_order(call, args, &order) && give(out, args[order >= 0]);
}

struct name extreme_name(uint32_t type, bool is_larger)
{
    struct name pattern = name_from((type_category(type) == 'N' && type != TYPE_NUMERIC) || type == TYPE_TID ? "%%"
                                                                                                             : "%_%",
                                    type == TYPE_INET ? "network" : type_stem(type));
    return name_from(pattern.text, is_larger ? "larger" : "smaller");
}

static struct name three_way_name(const struct function *less)
{
    uint32_t first = less->parameters[0], second = less->parameters[1];
    if (less->name[0] == '~') return name_from("bt%_pattern_cmp", type_stem(first));
    if (first == TYPE_ANYARRAY || first == TYPE_RECORD) return name_from("bt%cmp", type_stem(first));
    if (first != second && type_category(first) == 'S')
        return name_from("bt%cmp", first == TYPE_NAME ? "nametext" : "textname");
    struct name pattern = pattern_of(less), name = name_from(pattern.text, "cmp");
    return (first <= TYPE_OIDVECTOR && first != TYPE_BYTEA) || type_is_float(first) ? name_from("bt%", name.text)
                                                                                    : name;
}

static void derive_from_order(const struct function *less)
{
    uint32_t type = less->parameters[0];
    bool by_bytes = less->name[0] == '~';
    struct name name = three_way_name(less);
    struct function model = SQL_FUNCTION(name.text, three_way, TYPE_INT4, (type, less->parameters[1]),
                                         .variant = (int)function_number(less),
                                         .flags = less->flags | (by_bytes ? 0 : FUNCTION_TAKES_KEYS));
    if (function_with("=", less->parameters) == NULL) return;
    function_add(model, function_extension(less));
    if (by_bytes || type != less->parameters[1] || FUNCTION_WITH("max", type) == NULL) return;
    for (int is_larger = 0; is_larger < 2; is_larger++) {
        name = extreme_name(type, is_larger);
        model.name = name.text;
        model.scalar = is_larger ? larger : smaller;
        model.result = type;
        function_add(model, function_extension(less));
    }
}

/* ---- related operators ---- */

/* How the name of an estimator of its selectivity begins. Cairn's planner has its own, so these can't be called. */
static bool find_estimator(const struct function *operation, bool of_join, struct name *out)
{
    static const char usual[] =
        "= eq <> neq < scalarlt <= scalarle > scalargt >= scalarge ~<~ scalarlt ~<=~ scalarle "
        "~>~ scalargt ~>=~ scalarge ~~ like !~~ nlike ~~* iclike !~~* icnlike ~ regexeq !~ regexne ~* icregexeq "
        "!~* icregexne ^@ prefix *= eq *<> neq";
    static const char of_ranges[] = "&< scalarlt << scalarlt &> scalargt >> scalargt && area <@ cont @> cont";
    static const char of_shapes[] = "= eq ~= eq <> neq < area <= area > area >= area && area ?# area <@ cont @> cont";
    uint32_t type = operation->parameters[0], other = operation->parameters[1];
    const char *sign = operation->name;
    bool searches = type == TYPE_TSVECTOR || other == TYPE_TSVECTOR;
    if (operation->result != TYPE_BOOL || other == TYPE_NONE) return false;
    *out = name_from("%", is_of_shapes(operation) ? "position"
                          : type == TYPE_INET     ? "network"
                          : type == TYPE_ANYARRAY ? "arraycont"
                          : searches              ? "tsmatch"
                                                  : "matching");
    if (is_of_shapes(operation)) return find_word(of_shapes, sign, out) || sign[0] != '?';
    if (!find_word(usual, sign, out) && is_of_ranges(operation)) find_word(of_ranges, sign, out);
    if (is_of_ranges(operation) && !of_join && strcmp(sign, "-|-") != 0 && operation->comparison != COMPARE_EQ &&
        operation->comparison != COMPARE_NE)
        *out = name_from("%range", type == TYPE_ANYMULTIRANGE || other == TYPE_ANYMULTIRANGE ? "multi" : "");
    return true;
}

/* Empty if it has none. */
static struct name estimator_name(const struct function *operation, bool of_join)
{
    struct name stem;
    return find_estimator(operation, of_join, &stem) ? name_from(of_join ? "%joinsel" : "%sel", stem.text)
                                                     : (struct name){0};
}

static const struct function *commutator_of(const struct function *operation)
{
    static const char of_tests[] =
        "= = <> <> < > > < <= >= >= <= ~<~ ~>~ ~>~ ~<~ ~<=~ ~>=~ ~>=~ ~<=~ @> <@ <@ @> && && "
        "-|- -|- << >> >> << <<= >>= >>= <<= @@ @@ @@@ @@@ ~= ~= ?# ?# ?- ?- ?| ?| ?|| ?|| ?-| ?-| *= *= *<> *<>";
    uint32_t first = operation->parameters[0], second = operation->parameters[1];
    const char *signs = operation->result == TYPE_BOOL                ? of_tests
                        : is_of_shapes(operation)                     ? "+ + * * <-> <-> # #"
                        : type_is_integer(first) || first == TYPE_BIT ? "+ + * * & & | | # #"
                                                                      : "+ + * *";
    struct name sign;
    if (second == TYPE_NONE || (first == TYPE_TEXT && operation->name[0] == '@') ||
        !find_word(signs, operation->name, &sign))
        return NULL;
    return FUNCTION_WITH(sign.text, second, first);
}

static const struct function *negator_of(const struct function *operation)
{
    static const char signs[] = "= <> <> = < >= >= < > <= <= > ~<~ ~>=~ ~>=~ ~<~ ~>~ ~<=~ ~<=~ ~>~ ~~ !~~ !~~ ~~ "
                                "~~* !~~* !~~* ~~* ~ !~ !~ ~ ~* !~* !~* ~* *= *<> *<> *=";
    struct name sign;
    return find_word(signs, operation->name, &sign) ? function_with(sign.text, operation->parameters) : NULL;
}

/* json_extract_path, for one, takes the elements of its operator's array. */
static const struct function *spreading_function(const char *name)
{
    struct function_cursor cursor = {0};
    const struct function *function;
    do function = function_next_named(&cursor, name);
    while (function != NULL && (function->flags & FUNCTION_VARIADIC) == 0);
    return function;
}

struct operator_parts operator_parts_of(const struct function *operation)
{
    struct name name = function_name(operation);
    struct operator_parts parts = {function_with(name.text, operation->parameters), commutator_of(operation),
                                   negator_of(operation)};
    if (parts.function == NULL) parts.function = spreading_function(name.text);
    struct name restriction = estimator_name(operation, false), join = estimator_name(operation, true);
    if (join.text[0] == '\0') return parts;
    parts.restriction_estimator = function_named(restriction.text);
    parts.join_estimator = function_named(join.text);
    return parts;
}

void derive_from_operator(const struct function *operation)
{
    struct name name = function_name(operation);
    if (name.text[0] != '\0' && spreading_function(name.text) == NULL) add_alias(name.text, operation);
    if ((strcmp(operation->name, "<") == 0 || strcmp(operation->name, "~<~") == 0) && !is_of_shapes(operation))
        derive_from_order(operation);
    name = estimator_name(operation, false);
    if (name.text[0] == '\0') return;
    struct function estimator = SQL_FUNCTION(name.text, NULL, TYPE_FLOAT8,
                                             (TYPE_INTERNAL, TYPE_OID, TYPE_INTERNAL, TYPE_INT4),
                                             .flags = FUNCTION_REFUSED | FUNCTION_STABLE);
    function_add(estimator, NULL);
    name = estimator_name(operation, true);
    estimator.name = name.text;
    estimator.parameters[3] = TYPE_INT2;
    estimator.parameters[4] = TYPE_INTERNAL;
    function_add(estimator, NULL);
}
