/* lower_json.c - the parser of SQL/JSON's clauses. json_syntax.h shows what it writes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It does not parse expressions and types, but only finds their ends. Most words that begin a clause are also names, as in
 * JSON_OBJECT(value VALUE value). But no expression goes on with such a word directly after an operand, so there the word begins a
 * clause. Each expression is put in parentheses, which leaves the rest to the grammar.
 *
 * A call such as json_value(a, b) must stay as it is, and that is known only at its end. So edits are collected first, and those of
 * a construct count once it has shown a clause. No token is read again after a construct has turned out to be something else. */
#include "sql/parse/json_syntax.h"

#include <strings.h>

#include "base/status.h"
#include "scalar/value/scalar.h"
#include "sql/parse/tokens.h"

enum { CONSTRUCT_DEPTH_MAX = 100 }; /* constructs and NESTED, inside each other */

struct json_edit {
    size_t at, size, text; /* the last is an offset in pass.texts */
    size_t construct;
};

struct pass {
    struct bytes text;
    size_t at;    /* the end of the last token that was taken */
    size_t start; /* where the last `take` began */
    struct sql_token last;
    struct buf edits;       /* struct json_edit, in the order of the text */
    struct buf texts;       /* each with its NUL */
    struct buf has_clauses; /* a byte for each construct */
    size_t construct;       /* the innermost open one */
    unsigned depth;
    struct sql_error *err;
    bool failed;
};

/* ---- tokens ---- */

static struct sql_token peek(const struct pass *pass)
{
    struct sql_token token = {SQL_SYMBOL, BYTES_LIT(";")}; /* at the end, which no rule takes */
    size_t at = pass->at;
    if (!pass->failed) sql_next_token(pass->text, &at, &token);
    return token;
}

static bool is_symbol(struct sql_token token, const char *symbols)
{
    return token.kind == SQL_SYMBOL && token.text.p[0] != '\0' && strchr(symbols, token.text.p[0]) != NULL;
}

/* The words have a space between them. */
static bool is_among(struct sql_token token, const char *words)
{
    for (size_t length; token.kind == SQL_WORD && *words != '\0'; words += length + (words[length] != '\0')) {
        length = strcspn(words, " ");
        if (length == token.text.n && strncasecmp(words, (const char *)token.text.p, length) == 0) return true;
    }
    return false;
}

static bool advance(struct pass *pass) { return !pass->failed && sql_next_token(pass->text, &pass->at, &pass->last); }

static bool comes(const struct pass *pass, const char *words)
{
    size_t at = pass->at;
    return !pass->failed && sql_take_words(pass->text, &at, words);
}

static size_t next_start(const struct pass *pass)
{
    struct sql_token token;
    size_t at = pass->at;
    return sql_next_token(pass->text, &at, &token) ? at - token.text.n : at;
}

static bool take(struct pass *pass, const char *words)
{
    size_t end = pass->at;
    if (pass->failed || !sql_take_words(pass->text, &end, words)) return false;
    pass->start = next_start(pass);
    while (pass->at < end) advance(pass);
    return true;
}

static bool fail_at(struct pass *pass, size_t at)
{
    pass->failed = true;
    return sql_at(pass->err, (int)at);
}

static void fail_syntax(struct pass *pass)
{
    size_t at = next_start(pass);
    struct bytes shown = utf8_clip(peek(pass).text, 100);
    if (at == pass->text.n) sql_error_set(pass->err, "42601", "syntax error at end of input");
    else sql_error_set(pass->err, "42601", "syntax error at or near \"%.*s\"", SHOWN(shown));
    fail_at(pass, at);
}

static bool descend(struct pass *pass)
{
    if (++pass->depth <= CONSTRUCT_DEPTH_MAX) return true;
    sql_error_set(pass->err, "54001", "SQL/JSON is nested more than %d deep", CONSTRUCT_DEPTH_MAX);
    return fail_at(pass, pass->start);
}

/* ---- edits ---- */

/* Replaces the text from `start` to the last token's end. The caller appends to pass->texts, and ends with a NUL. */
static void begin_edit(struct pass *pass, size_t start)
{
    struct json_edit edit = {start, pass->at - start, pass->texts.n, pass->construct};
    buf_put(&pass->edits, &edit, sizeof edit);
}

static void replace_from(struct pass *pass, size_t start, const char *with)
{
    begin_edit(pass, start);
    buf_put(&pass->texts, with, strlen(with) + 1);
}

static void insert(struct pass *pass, const char *text) { replace_from(pass, pass->at, text); }

/* Takes punctuation that the lowered call has no use for. */
static bool drop(struct pass *pass, const char *words)
{
    if (!take(pass, words)) return false;
    replace_from(pass, pass->start, " ");
    return true;
}

static void note_clause(struct pass *pass) { pass->has_clauses.p[pass->construct] = true; }

static void write_clause(struct pass *pass, size_t start, int clause)
{
    note_clause(pass);
    begin_edit(pass, start);
    buf_printf(&pass->texts, ",%s=> %d ", SQL_RESERVED_QUOTED(""), clause);
    buf_put_u8(&pass->texts, 0);
}

static bool take_clause(struct pass *pass, const char *words, int clause)
{
    if (!take(pass, words)) return false;
    write_clause(pass, pass->start, clause);
    return true;
}

/* A word gets quotes, because it may be a keyword. */
static bool take_name(struct pass *pass, enum json_clause clause)
{
    struct sql_token name = peek(pass);
    if (name.kind != SQL_WORD && name.kind != SQL_QUOTED_NAME) return false;
    advance(pass);
    begin_edit(pass, pass->at - name.text.n);
    buf_put_text(&pass->texts, name.kind == SQL_WORD ? ", \"" : ", ");
    for (size_t i = 0; i < name.text.n; i++)
        buf_put_u8(&pass->texts, name.kind == SQL_WORD ? ascii_lower(name.text.p[i])
                                 : name.text.p[i] != 0 ? name.text.p[i]
                                                       : ' ');
    buf_printf(&pass->texts, "%s => %d ", name.kind == SQL_WORD ? "\"" : "", clause);
    buf_put_u8(&pass->texts, 0);
    return true;
}

/* ---- expressions and types ---- */

enum part { AN_EXPRESSION, A_TYPE, A_QUERY };

static bool lower_next(struct pass *pass, size_t *parentheses);

static bool ends_part(const struct pass *pass, struct sql_token token, enum part part, bool after_operand)
{
    if (is_symbol(token, part == A_QUERY ? ")]" : ")],")) return true;
    if (is_symbol(token, ":")) return part != A_QUERY && !comes(pass, ": :") && !comes(pass, ": =");
    if (token.kind != SQL_WORD || is_symbol(pass->last, ".")) return false;
    if (is_among(token, "returning") || (after_operand && comes(pass, "format json"))) return true;
    if (part == A_QUERY) return false;
    if (!after_operand) return comes(pass, "null on null") || comes(pass, "absent on null");
    if (is_among(token, "with without")) return !comes(pass, "with time") && !comes(pass, "without time");
    return (part == A_TYPE && is_among(token, "path exists")) ||
           is_among(token,
                    "absent as columns default empty error except false fetch intersect keep limit null offset omit on "
                    "order passing true union unknown value");
}

/* Takes a token, or the few of an operator. Returns whether an operand may end with it. */
static bool take_token(struct pass *pass, struct sql_token token, bool after_operand)
{
    bool after_dot = is_symbol(pass->last, ".");
    if (take(pass, ": :") || (after_operand && take(pass, "at time zone"))) return false;
    advance(pass);
    if (after_dot) return true;
    if (token.kind == SQL_SYMBOL) return is_symbol(token, ")]");
    return !is_among(token,
                     "and asymmetric between case collate else from ilike is like not or symmetric then to when") &&
           !(after_operand && is_among(token, "escape over"));
}

/* Moves to the end of the part, and lowers what lies inside. False if it is empty. */
static bool skip_part(struct pass *pass, enum part part, bool after_operand)
{
    size_t start = pass->at, parentheses = 0;
    for (struct sql_token token = peek(pass); !is_symbol(token, ";"); token = peek(pass)) {
        if (parentheses == 0 && ends_part(pass, token, part, after_operand)) break;
        if (lower_next(pass, &parentheses)) {
            after_operand = true;
            continue;
        }
        parentheses += is_symbol(token, "([");
        parentheses -= is_symbol(token, ")]");
        after_operand = take_token(pass, token, after_operand);
    }
    return pass->at != start && parentheses == 0;
}

static bool query_comes(const struct pass *pass)
{
    return is_among(peek(pass), "select with table") || comes(pass, "values (");
}

static bool take_part(struct pass *pass, enum part part)
{
    if (query_comes(pass)) return false;
    insert(pass, part == A_TYPE ? ", CAST(NULL AS " : ", (");
    if (!skip_part(pass, part, false)) return false;
    insert(pass, ")");
    return true;
}

static bool take_expression(struct pass *pass) { return take_part(pass, AN_EXPRESSION); }

/* ---- clauses. One that is optional returns false only if it is malformed ---- */

static bool take_format(struct pass *pass)
{
    static const char *const encodings[] = {[FORMAT_UTF8] = "utf8", "utf16", "utf32"};
    if (!take(pass, "format json")) return true;
    size_t start = pass->start;
    int format = FORMAT_JSON;
    if (take(pass, "encoding")) {
        struct sql_token token = peek(pass);
        size_t quotes = token.kind == SQL_QUOTED_NAME && token.text.n >= 2;
        struct bytes name = bytes_of(token.text.p + quotes, token.text.n - 2 * quotes);
        note_clause(pass);
        if (token.kind != SQL_WORD && quotes == 0) return false;
        for (format = FORMAT_UTF8; format <= FORMAT_UTF32 && !bytes_equal_nocase(name, encodings[format]);) format++;
        if (format > FORMAT_UTF32) {
            sql_error_set(pass->err, "22023", "unrecognized JSON encoding: %.*s", SHOWN(utf8_clip(name, 100)));
            return fail_at(pass, next_start(pass));
        }
        advance(pass);
    }
    write_clause(pass, start, CLAUSE_FORMAT + format);
    return true;
}

static bool take_value(struct pass *pass) { return take_expression(pass) && take_format(pass); }

static bool take_returning(struct pass *pass)
{
    return !take_clause(pass, "returning", CLAUSE_RETURNING) || (take_part(pass, A_TYPE) && take_format(pass));
}

static void take_null_clause(struct pass *pass)
{
    if (!take_clause(pass, "null on null", CLAUSE_NULL_ON_NULL))
        take_clause(pass, "absent on null", CLAUSE_ABSENT_ON_NULL);
}

static void take_uniqueness(struct pass *pass)
{
    if (take_clause(pass, "with unique", CLAUSE_WITH_UNIQUE) ||
        take_clause(pass, "without unique", CLAUSE_WITHOUT_UNIQUE))
        drop(pass, "keys");
}

static bool take_wrapper_and_quotes(struct pass *pass)
{
    bool with = take(pass, "with");
    if (with || take(pass, "without")) {
        size_t start = pass->start;
        enum json_wrapper wrapper = !with                       ? JSON_NO_WRAPPER
                                    : take(pass, "conditional") ? JSON_CONDITIONAL_WRAPPER
                                                                : JSON_UNCONDITIONAL_WRAPPER;
        if (wrapper == JSON_UNCONDITIONAL_WRAPPER) take(pass, "unconditional");
        take(pass, "array");
        bool is_whole = take(pass, "wrapper");
        write_clause(pass, start, CLAUSE_WRAPPER + (int)wrapper);
        if (!is_whole) return false;
    }
    if (take_clause(pass, "keep quotes", CLAUSE_KEEP_QUOTES) || take_clause(pass, "omit quotes", CLAUSE_OMIT_QUOTES))
        drop(pass, "on scalar string");
    return true;
}

static bool take_behaviors(struct pass *pass, bool has_on_empty)
{
    static const struct {
        const char *words;
        enum json_behavior behavior;
    } spellings[] = {
        {"null", JSON_GIVES_NULL},           {"error", JSON_GIVES_ERROR},     {"true", JSON_GIVES_TRUE},
        {"false", JSON_GIVES_FALSE},         {"unknown", JSON_GIVES_UNKNOWN}, {"empty array", JSON_GIVES_ARRAY},
        {"empty object", JSON_GIVES_OBJECT}, {"empty", JSON_GIVES_ARRAY},     {"default", JSON_GIVES_DEFAULT}};
    for (size_t i = 0; i < ARRAY_COUNT(spellings); i++) {
        if (!take_clause(pass, spellings[i].words, CLAUSE_BEHAVIOR + (int)spellings[i].behavior)) continue;
        if (spellings[i].behavior == JSON_GIVES_DEFAULT && !take_expression(pass)) return false;
        if (has_on_empty && take_clause(pass, "on empty", CLAUSE_ON_EMPTY)) return take_behaviors(pass, false);
        return take_clause(pass, "on error", CLAUSE_ON_ERROR);
    }
    return true;
}

static bool take_passing(struct pass *pass)
{
    if (!take_clause(pass, "passing", CLAUSE_PASSING)) return true;
    do {
        if (!take_value(pass) || !drop(pass, "as") || !take_name(pass, CLAUSE_AS)) return false;
    } while (drop(pass, ","));
    return true;
}

/* ---- JSON_TABLE ---- */

static bool take_columns(struct pass *pass);

static bool take_path_name(struct pass *pass) { return !drop(pass, "as") || take_name(pass, CLAUSE_AS); }

static bool take_path(struct pass *pass)
{
    return (peek(pass).kind == SQL_STRING || comes(pass, "u &")) && take_expression(pass);
}

/* A column may be called `nested`, and its type may be `path`. */
static bool take_nested(struct pass *pass)
{
    struct pass ahead = *pass;
    const char *words = comes(pass, "nested path") ? "nested path" : "nested";
    return take(&ahead, words) && (peek(&ahead).kind == SQL_STRING || comes(&ahead, "u &")) &&
           take_clause(pass, words, CLAUSE_NESTED);
}

static bool take_column(struct pass *pass)
{
    if (take_nested(pass)) return take_path(pass) && take_path_name(pass) && take_columns(pass);
    if (!take_name(pass, CLAUSE_COLUMN)) return false;
    if (take_clause(pass, "for ordinality", CLAUSE_ORDINALITY)) return true;
    if (!take_part(pass, A_TYPE)) return false;
    bool exists = take_clause(pass, "exists", CLAUSE_EXISTS);
    return (exists || take_format(pass)) && (!take_clause(pass, "path", CLAUSE_PATH) || take_path(pass)) &&
           (exists || take_wrapper_and_quotes(pass)) && take_behaviors(pass, !exists);
}

static bool take_columns(struct pass *pass)
{
    if (!drop(pass, "columns (")) return false;
    note_clause(pass);
    bool ok = descend(pass) && take_column(pass);
    while (ok && drop(pass, ",")) ok = take_column(pass);
    pass->depth--;
    return ok && take_clause(pass, ")", CLAUSE_END_OF_COLUMNS);
}

/* ---- the constructs, between their parentheses ---- */

static bool take_object(struct pass *pass, bool is_aggregate)
{
    if (!is_aggregate && comes(pass, "returning")) return take_returning(pass);
    do {
        if (!take_expression(pass) || !(drop(pass, "value") || drop(pass, ":"))) return false;
        note_clause(pass);
        if (!take_value(pass)) return false;
    } while (!is_aggregate && drop(pass, ","));
    take_null_clause(pass);
    take_uniqueness(pass);
    return take_returning(pass);
}

/* A query may begin in parentheses, and then shows only by what follows them. */
static bool take_array(struct pass *pass)
{
    if (comes(pass, "returning")) return take_returning(pass);
    bool is_query = query_comes(pass), is_enclosed = comes(pass, "(");
    insert(pass, ", (");
    if (!is_query && !skip_part(pass, AN_EXPRESSION, false)) return false;
    is_query |= is_enclosed && is_among(peek(pass), "union intersect except order limit offset fetch");
    if (is_query && !skip_part(pass, A_QUERY, false)) return false;
    insert(pass, ")");
    if (is_query) write_clause(pass, pass->at, CLAUSE_IS_QUERY);
    if (!take_format(pass)) return false;
    while (!is_query && drop(pass, ","))
        if (!take_value(pass)) return false;
    if (!is_query) take_null_clause(pass);
    return take_returning(pass);
}

static bool take_array_aggregate(struct pass *pass)
{
    if (!take_value(pass)) return false;
    bool is_ordered = take(pass, "order by");
    for (bool more = is_ordered; more; more = take(pass, ","))
        if (!skip_part(pass, AN_EXPRESSION, false)) return false;
    if (is_ordered) insert(pass, "," SQL_RESERVED_QUOTED("") "(" SQL_RESERVED_QUOTED("") "=> 0 ");
    take_null_clause(pass);
    if (!take_returning(pass)) return false;
    if (is_ordered) insert(pass, ")");
    return true;
}

static bool take_query(struct pass *pass, enum json_form form)
{
    if (!take_value(pass) || !drop(pass, ",") || !take_expression(pass)) return false;
    if (form == FORM_TABLE)
        return take_path_name(pass) && take_passing(pass) && take_columns(pass) && take_behaviors(pass, false);
    return take_passing(pass) && (form == FORM_EXISTS || take_returning(pass)) &&
           (form != FORM_QUERY || take_wrapper_and_quotes(pass)) && take_behaviors(pass, form != FORM_EXISTS);
}

static bool take_inside(struct pass *pass, enum json_form form)
{
    switch (form) {
    case FORM_JSON:
        if (!take_value(pass)) return false;
        take_uniqueness(pass);
        return true;
    case FORM_SERIALIZE: return take_value(pass) && take_returning(pass);
    case FORM_OBJECT:
    case FORM_OBJECTAGG: return take_object(pass, form == FORM_OBJECTAGG);
    case FORM_ARRAY: return take_array(pass);
    case FORM_ARRAYAGG: return take_array_aggregate(pass);
    default: return take_query(pass, form);
    }
}

static size_t begin_construct(struct pass *pass)
{
    size_t enclosing = pass->construct;
    pass->construct = pass->has_clauses.n;
    buf_put_u8(&pass->has_clauses, false);
    return enclosing;
}

/* After the opening parenthesis. Returns whether it has reached and taken the closing one. */
static bool lower_call(struct pass *pass, enum json_form form, size_t start)
{
    _Static_assert(CLAUSE_START == 0, "it is written as a digit");
    size_t enclosing = begin_construct(pass);
    begin_edit(pass, start);
    buf_printf(&pass->texts, " \"%s%s\"(%s=> 0 ", SQL_RESERVED(""), json_form_names[form], SQL_RESERVED_QUOTED(""));
    buf_put_u8(&pass->texts, 0);
    bool is_closed = descend(pass) && take_inside(pass, form) && take(pass, ")");
    if (!is_closed && !pass->failed && pass->has_clauses.p[pass->construct]) fail_syntax(pass);
    pass->depth--;
    pass->construct = enclosing;
    return is_closed;
}

static bool lower_predicate(struct pass *pass)
{
    bool negated = take(pass, "is not json");
    if (!negated && !take(pass, "is json")) return false;
    size_t start = pass->start, enclosing = begin_construct(pass);
    enum json_shape shape = take(pass, "scalar")   ? JSON_SCALAR_SHAPE
                            : take(pass, "array")  ? JSON_ARRAY_SHAPE
                            : take(pass, "object") ? JSON_OBJECT_SHAPE
                                                   : JSON_ANY_SHAPE;
    if (shape == JSON_ANY_SHAPE) take(pass, "value");
    bool unique = take(pass, "with unique");
    if (unique || take(pass, "without unique")) take(pass, "keys");
    note_clause(pass);
    begin_edit(pass, start);
    buf_printf(&pass->texts, " IS %sNORMALIZED COLLATE \"%s%d%d\" ", negated ? "NOT " : "", JSON_PREDICATE_NAME, shape,
               unique);
    buf_put_u8(&pass->texts, 0);
    pass->construct = enclosing;
    return true;
}

/* Returns false, and takes nothing, unless a construct may begin at the next token. If it then finds none, it counts the
 * parenthesis that it has taken. */
static bool lower_next(struct pass *pass, size_t *parentheses)
{
    struct sql_token token = peek(pass);
    if (token.kind != SQL_WORD || is_symbol(pass->last, ".")) return false;
    if (is_among(token, "is"))
        return !is_symbol(pass->last, "(,") && lower_predicate(pass); /* there it names a parameter */
    enum json_form form = ascii_lower(token.text.p[0]) == 'j' ? 0 : FORM_PREDICATE;
    while (form < FORM_PREDICATE && !is_among(token, json_form_names[form])) form++;
    if (form == FORM_PREDICATE || form == FORM_SCALAR || /* it has no clauses */
        is_among(pass->last, "aggregate as call copy exists function into procedure references routine table view"))
        return false;
    advance(pass);
    size_t start = pass->at - token.text.n;
    if (take(pass, "(") && !lower_call(pass, form, start)) ++*parentheses;
    return true;
}

bool lower_json(struct edited_text *edited, struct sql_error *err)
{
    struct pass pass = {edited->original, .last = {SQL_SYMBOL, BYTES_LIT(";")}, .err = err};
    size_t parentheses = 0;
    while (lower_next(&pass, &parentheses) || advance(&pass)) continue;
    for (size_t i = 0; !pass.failed && i < pass.edits.n / sizeof(struct json_edit); i++) {
        const struct json_edit *edit = (const struct json_edit *)pass.edits.p + i;
        if (!pass.has_clauses.p[edit->construct]) continue;
        bool in_order = edited_text_replace(edited, edit->at, edit->size, (const char *)pass.texts.p + edit->text);
        ASSERT(in_order);
    }
    buf_deinit(&pass.edits);
    buf_deinit(&pass.texts);
    buf_deinit(&pass.has_clauses);
    return !pass.failed;
}
