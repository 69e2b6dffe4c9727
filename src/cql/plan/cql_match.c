/* cql_match.c - predicates that compare terms: LIKE, and those on a column whose index has an analyzer.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The index's analyzer is applied to both sides. The predicate holds if any term of the row matches any term of the operand. */
#include "cql/plan/cql_plan.h"
#include "scalar/expr/heavy.h"
#include "scalar/value/scalar.h"

enum { TERMS_MAX = 64 }; /* of an operand */

/* Only a % at the start or the end of a pattern is special. */
static bool read_pattern(const struct cql_index *index, struct bytes *pattern, enum cql_match *out,
                         struct sql_error *err)
{
    if (pattern->p == NULL) return cql_invalid(err, "Invalid null value for LIKE");
    bool open_end = pattern->n > 0 && pattern->p[pattern->n - 1] == '%';
    pattern->n -= open_end;
    bool open_start = pattern->n > 0 && pattern->p[0] == '%';
    *pattern = text_from(*pattern, open_start);
    *out = open_start ? (open_end ? MATCH_INSIDE : MATCH_END) : open_end ? MATCH_START : MATCH_WHOLE;
    if (pattern->n == 0) return cql_invalid(err, "LIKE value can't be empty.");
    if (open_start && !index->finds_substrings)
        return cql_invalid(err, "LIKE '%%<term>' restriction is only supported on properly indexed columns: "
                                "the mode must be CONTAINS");
    return true;
}

struct analysis {
    struct cql_analyzer analyzer;
    struct bytes text;
    struct cql_items terms;
};

static bool analyze(struct sql_context *context, void *ctx)
{
    struct analysis *analysis = ctx;
    analysis->terms = (struct cql_items){0};
    return cql_analyze(context, analysis->analyzer, analysis->text, &analysis->terms);
}

bool cql_find_terms(struct scope *scope, const struct predicate *predicate, struct operand *operand)
{
    struct sql_error *err = scope->context.error;
    struct analysis analysis = {predicate->index->analyzer, operand->values.at[0]};
    if (predicate->op == OP_LIKE && !read_pattern(predicate->index, &analysis.text, &operand->match, err)) return false;
    if (analysis.text.p == NULL) return true;
    if (!heavy_run_if_large(&scope->context, analysis.text.n, analyze, &analysis)) return false;
    operand->values = analysis.terms;
    return analysis.terms.count <= TERMS_MAX || cql_invalid(err, "A pattern can have %d terms", TERMS_MAX);
}

static bool term_matches(enum cql_match match, struct bytes term, struct bytes wanted)
{
    if (wanted.p == NULL || term.n < wanted.n) return false;
    switch (match) {
    case MATCH_START: return bytes_equal(bytes_of(term.p, wanted.n), wanted);
    case MATCH_END: return bytes_equal(text_from(term, term.n - wanted.n), wanted);
    case MATCH_INSIDE: return memmem(term.p, term.n, wanted.p, wanted.n) != NULL;
    default: return bytes_equal(term, wanted);
    }
}

struct matching {
    const struct predicate *predicate;
    const struct operand *operand;
    struct bytes value;
    bool found;
};

static bool match(struct sql_context *context, void *ctx)
{
    struct matching *m = ctx;
    const struct cql_index *index = m->predicate->index;
    struct cql_items terms = {0}, wanted = m->operand->values;
    if (!cql_analyze_column(context, index->analyzer, m->predicate->left.type, index->target, m->value, &terms))
        return false;
    for (size_t i = 0; i < terms.count && !m->found; i++) {
        for (size_t k = 0; k < wanted.count && !m->found; k++) {
            m->found = term_matches(m->operand->match, terms.at[i], wanted.at[k]);
            if (!sql_work(context, 16 + terms.at[i].n)) return false;
        }
    }
    return true;
}

bool cql_terms_match(struct scope *scope, const struct predicate *predicate, const struct operand *operand,
                     struct bytes value, bool *out)
{
    struct matching matching = {predicate, operand, value};
    bool ok = heavy_run_if_large(&scope->context, value.n * operand->values.count, match, &matching);
    *out = matching.found;
    return ok;
}
