/* language.h - MongoDB's query language: filters, updates, expressions, projections, sorts and pipelines.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: each part is parsed or checked first, so that a mistake is reported even if no document is read.
 * Errors:  in the context (document.h). What failed to parse must not be run. */
#ifndef CAIRN_DOCUMENT_LANGUAGE_LANGUAGE_H
#define CAIRN_DOCUMENT_LANGUAGE_LANGUAGE_H

#include "document/value/document.h"

enum { PATHS_MAX = 20000 }; /* of an update or a projection */

/* ---- filter.c ---- */

enum filter_kind {
    FILTER_AND,
    FILTER_OR,
    FILTER_NOR,
    FILTER_EXPRESSION,
    FILTER_EQ,
    FILTER_GT,
    FILTER_GTE,
    FILTER_LT,
    FILTER_LTE,
    FILTER_IN,
    FILTER_REGEX,
    FILTER_EXISTS,
    FILTER_TYPE,
    FILTER_MOD,
    FILTER_BITS_ALL_SET,
    FILTER_BITS_ANY_SET,
    FILTER_BITS_ALL_CLEAR,
    FILTER_BITS_ANY_CLEAR,
    FILTER_SIZE,
    FILTER_ELEMENT_VALUE,    /* $elemMatch with operators */
    FILTER_ELEMENT_DOCUMENT, /* $elemMatch with fields */
    FILTER_SCHEMA,
    FILTER_TEXT,
    FILTER_GEO,
    FILTER_NEAR,
};

struct filter {
    enum filter_kind kind;
    const char *path;    /* NULL: the value itself */
    struct bson operand; /* of the root: the query */
    bool has_additions;  /* of the root: filter_add_among has added to the query */
    struct doc_list set; /* of FILTER_IN, whose regular expressions are its children */
    void *compiled;      /* a regular expression, a json_schema, a text_query or a geo_query */
    struct filter *children, *last_child, *next;
};

struct filter *filter_parse(struct doc_context *context, struct bson query); /* a missing query matches all */
/* A condition on an element of an array, as $pull takes it. */
struct filter *filter_parse_element(struct doc_context *context, struct bson condition);
/* Adds a condition like $in, except that each element of the array stands for itself, even a regular expression. */
void filter_add_among(struct doc_context *context, struct filter *filter, const char *path, struct bson array);
bool filter_match(struct doc_context *context, const struct filter *filter, struct bson value);
/* What "$" stands for after the path `array`, in a document that matches: 1 + the index of an element, or 0 if there is none. */
size_t filter_position(struct doc_context *context, const struct filter *filter, struct bson document,
                       struct bytes array);
/* The conditions that must all hold. */
void filter_each_conjunct(const struct filter *filter, void (*each)(void *ctx, const struct filter *), void *ctx);

bool filter_has(const struct filter *filter, enum filter_kind kind);
const struct filter *filter_near(const struct filter *filter); /* its $near, or NULL */
/* Tells each $text the definition of the text index, without which it can't match. A scan does this. */
void filter_bind_text(struct doc_context *context, const struct filter *filter, struct bson index);

/* Text with which every match of a FILTER_REGEX begins. It may be empty, and has no zero byte. */
struct bytes filter_regex_prefix(struct doc_context *context, const struct filter *regex);
void *doc_regex_compile(struct doc_context *context, struct bytes pattern,
                        const char *letters); /* NULL after an error */
/* The keys of `out_groups`, which may be NULL, are the match and then each group; that of an unused one points at NULL. */
bool doc_regex_find(struct doc_context *context, const void *regex, struct bytes text, size_t start,
                    struct doc_list *out_groups);

/* ---- update.c ---- */

struct update;
/* The change is a replacement, a document of operators or a pipeline. */
struct update *update_parse(struct doc_context *context, struct bson change, struct bson array_filters);
void sort_elements(struct doc_context *context, struct bson order, struct doc_list *elements); /* as $sort in a $push */
bool update_is_replacement(const struct update *update);
/* `filter` has found the document; NULL: it is about to be inserted. */
struct bson update_apply(struct doc_context *context, const struct update *update, const struct filter *filter,
                         struct bson document);
/* The subdocuments of `document` that the update's operators may replace as a whole. The result has a field for each path. */
struct bson update_replaced_paths(struct doc_context *context, const struct update *update, struct bson document);
struct bson update_make_upsert(struct doc_context *context, const struct update *update, const struct filter *filter);

/* ---- expression.c ---- */

struct variable {
    const char *name;
    struct bson value;
    const struct variable *outer;
};
const struct variable *expression_variable(const struct variable *variables, const char *name); /* or NULL */
/* Evaluates each field of `definitions`, which may be missing, and adds it to the outer variables. */
const struct variable *expression_bind(struct doc_context *context, struct bson definitions, struct bson root,
                                       const struct variable *outer);
bool expression_check(struct doc_context *context, struct bson expression);
struct bson expression_run(struct doc_context *context, struct bson expression, struct bson root,
                           const struct variable *variables);
struct bson expression_accumulate(struct doc_context *context, const char *accumulator, struct doc_list values);

/* ---- projection.c ---- */

enum projection_use { PROJECT_FIND, PROJECT_STAGE, PROJECT_ADD_FIELDS };
struct projection;
struct projection *projection_parse(struct doc_context *context, struct bson fields, enum projection_use use);
/* For a find, whose filter chooses the element that "field.$" stands for. */
struct projection *projection_parse_find(struct doc_context *context, struct bson fields, const struct filter *filter);
struct bson projection_apply(struct doc_context *context, const struct projection *projection, struct bson document);
bool sort_check(struct doc_context *context, struct bson order);
struct bytes sort_key(struct doc_context *context, struct bson order, struct bson document);
struct spool;
void sort_add(struct doc_context *context, struct spool *spool, struct bson order, struct bson document);

/* ---- pipeline.c ---- */

/* How $lookup and $unionWith read another collection. `visit` does not use the session. */
struct pipeline_source {
    void (*each)(void *ctx, const char *collection, const struct filter *filter,
                 bool (*visit)(void *ctx, struct bson document), void *visit_ctx);
    void (*run)(void *ctx, const char *collection, struct bson stages, struct spool *results);
    void *ctx;
};
void pipeline_check(struct doc_context *context, struct bson stages);
void pipeline_refuse_stage(struct doc_context *context, const char *name); /* unless any pipeline can run it */
void pipeline_check_whole(struct doc_context *context,
                          struct bson stages); /* they may begin with $geoNear or $documents */
/* Runs the checked stages of an update, each of which makes one document of one. */
struct bson pipeline_apply(struct doc_context *context, struct bson stages, struct bson document);

/* Runs a pipeline that has been checked on documents that come one at a time. It holds few of them, and spills the rest.
 * The results are added to the spool. Without a source, $lookup gives no documents. */
struct pipeline_stream;
struct pipeline_stream *pipeline_stream_new(struct doc_context *context, struct bson stages,
                                            const struct pipeline_source *source, struct spool *results);
/* A visitor for a scan; `ctx` is the stream. Returns false once it needs no more documents. */
bool pipeline_stream_add(void *ctx, struct bson document);
void pipeline_stream_finish(struct pipeline_stream *stream); /* frees what it holds; call it after an error too */

#endif
