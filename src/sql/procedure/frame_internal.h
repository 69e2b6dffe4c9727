/* frame_internal.h - one call of a routine while it runs.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_PROCEDURE_FRAME_INTERNAL_H
#define CAIRN_SQL_PROCEDURE_FRAME_INTERNAL_H

#include "base/map.h"
#include "data/plan_cache.h"
#include "scalar/value/array_edit.h"
#include "sql/catalog/txn/error_texts.h"
#include "sql/catalog/txn/txn.h"
#include "sql/procedure/program.h"
#include "sql/session/nested.h"
#include "sql/storage/write/triggers.h"

/* The fields of a row type. */
struct layout {
    struct record_shape shape;
    int32_t *typmods;
    struct bytes collations; /* see field_collation */
};

struct full_type {
    uint32_t type;
    int32_t typmod;
    const struct layout *layout; /* NULL unless it is a row of known fields */
    uint32_t collation;
};

struct typed_value {
    uint32_t type;
    struct value value;
    struct bytes field_collations; /* of a record */
    int32_t typmod;                /* of a computed expression, if it names a domain */
};

struct variable {
    struct full_type is;
    struct value value;
    struct buf memory;           /* the value's bytes, once it has been assigned */
    struct buf field_collations; /* of a record without a layout: those of the row that it was assigned */
    struct array_room room;      /* of an array in `memory` */
};

/* A session's parsed form of a routine, with its plans. A trigger's function has one for each trigger. */
struct compiled {
    size_t references;
    struct arena arena;
    const struct relation *object; /* NULL for DO */
    const struct routine *routine;
    struct program program;
    struct statement **statements; /* by the number of their text, each NULL until it first runs; or a body in SQL */
    size_t statement_count;
    struct formula **formulas; /* as `statements`; NULL for a body in SQL */

    struct schema_view *view; /* in which `types` and `formulas` were found */
    uint64_t plan_hash;
    struct arena type_arena;
    struct full_type *types; /* by variable; TYPE_NONE until it is first declared */

    const struct relation *table; /* of a trigger */
    const struct layout *table_layout;
    struct relation *transitions[2]; /* the old rows and the new ones, as virtual relations; or NULL */

    struct routine_session *session; /* that lists it under `key`, until the plan cache evicts it; or NULL */
    uint64_t key;
    struct plan_cache_entry cached;
    size_t statement_bytes; /* of `statements` */
};
void compiled_count_statement(struct compiled *compiled, struct sql_txn *txn,
                              const struct statement *statement); /* a new one */

struct caught_error {
    struct sql_error error;
    const char *texts[ERROR_TEXT_COUNT]; /* whole */
};

struct routine_frame {
    struct variable_source source;
    struct sql_txn *txn;
    struct sql_error *err;
    struct routine_frame *caller;
    struct compiled *compiled;
    struct variable *variables;
    const struct name *scope; /* of the text that is being bound */
    const struct trigger_call *trigger;
    struct sql_context context; /* with `scratch`, which each step leaves as it found it */
    struct arena *scratch;
    struct arena_mark mark; /* of `scratch` before the frame */

    uint32_t collation; /* of the call's arguments, or 0 */
    bool read_only, may_commit;
    bool entered; /* it has suspended the statement that called it */
    struct suspended_statement suspended;
    unsigned open_handlers;            /* blocks with an EXCEPTION clause whose bodies run */
    const struct caught_error *caught; /* in a handler */
    const struct step *step, *leaving;
    size_t statement_number; /* of a body in SQL, from 1, once it runs */
    bool has_context;        /* the error names this frame already */
    uint64_t row_count;
    size_t copied_bytes; /* into its variables */

    struct full_type result_type;
    struct arena result_memory;
    struct value result;
    struct returned_set *set; /* of a function that returns one */
};

struct routine_session {
    struct map compiled; /* by the oids of the routine and of the trigger */
    struct routine_frame *top;
    struct arena scratch;
    size_t variable_bytes; /* of all frames */
    uint64_t unnamed_cursors;
    unsigned steps; /* since the last poll */
};

/* Each call, step and round of a loop counts, so no routine holds the event loop or outlasts statement_timeout. */
static inline bool frame_count_step(struct routine_frame *frame)
{
    enum { STEPS_PER_POLL = 256 };
    return ++frame->txn->routines->steps % STEPS_PER_POLL != 0 || sql_txn_poll(frame->txn, frame->err);
}

static inline bool compiled_fits_view(const struct compiled *compiled, const struct sql_txn *txn)
{
    return compiled->view == txn->names.view && compiled->plan_hash == txn->settings->plan_hash;
}

/* ---- formula.c ---- */

/* False is no error: the expression's plan has to compute it. */
bool formula_compute(const struct routine_frame *frame, const struct sql_text *text, struct typed_value *out);
void formula_learn(struct routine_frame *frame, const struct sql_text *text); /* after its plan has computed it */
void formula_forget(struct formula *formula);                                 /* NULL is fine */

/* ---- variables.c ---- */

void compiled_follow_view(struct compiled *compiled, const struct sql_txn *txn); /* forgets what it found in another */
void variables_init(struct routine_frame *frame);
void variables_deinit(struct routine_frame *frame);
const struct layout *layout_of_relation(const struct relation *relation, struct arena *arena);
const struct layout *layout_of_record(struct value record, struct arena *arena);
const struct layout *layout_of_columns(const struct function_column *columns, struct arena *arena); /* NULL for NULL */
struct full_type full_type_of(struct routine_frame *frame, uint32_t type, int32_t typmod, struct arena *arena);
/* As in PostgreSQL, the collation of a call's arguments replaces that of a parameter's or a variable's named type. */
struct full_type with_call_collation(const struct routine_frame *frame, struct full_type type);
bool variable_find_type(struct routine_frame *frame, int number, struct full_type *out); /* from its declaration */
bool variable_declare(struct routine_frame *frame, int number); /* and gives it its first value */
/* As an assignment does: by a cast, or else through text. Results lie in the scratch arena. */
bool frame_convert(struct routine_frame *frame, struct typed_value from, struct full_type to, struct value *out);
bool frame_to_text(struct routine_frame *frame, struct typed_value from, const char **out); /* NULL for NULL */
bool variable_assign(struct routine_frame *frame, int number, struct typed_value value);
bool variable_is_editable(const struct variable *variable);
bool variable_append(struct routine_frame *frame, const struct nested_append *append, struct value added);
bool target_assign(struct routine_frame *frame, const struct target *target, struct typed_value value);
bool targets_assign_row(struct routine_frame *frame, const struct target *targets, struct typed_value row);
bool target_is_row(const struct routine_frame *frame, const struct target *target);

/* ---- queries.c ---- */

/* Before the first statement that uses the transaction. */
bool frame_enter(struct routine_frame *frame);
bool frame_statement(struct routine_frame *frame, const struct sql_text *text, struct statement **out);
bool frame_run(struct routine_frame *frame, struct statement *statement, struct nested_options options,
               struct portal **out);
bool frame_evaluate(struct routine_frame *frame, const struct sql_text *text, struct typed_value *out);
bool frame_evaluate_as(struct routine_frame *frame, const struct sql_text *text, uint32_t type, struct value *out);
/* The row as a record; one of NULLs if `row` is NULL. */
bool frame_record(struct routine_frame *frame, const struct portal *portal, const struct value *row,
                  struct typed_value *out);
/* Opens the rows of FOR, RETURN QUERY or OPEN. */
bool frame_open_rows(struct routine_frame *frame, const struct step *step, struct portal **out);
bool run_assign_step(struct routine_frame *frame, const struct step *step);
bool run_sql_step(struct routine_frame *frame, const struct step *step);
bool run_fetch_step(struct routine_frame *frame, const struct step *step);
bool frame_find_cursor(struct routine_frame *frame, int variable, struct portal **out);
static inline void frame_set_found(struct routine_frame *frame, bool found)
{
    frame->variables[frame->compiled->program.found].value = value_bool(found);
}

/* ---- built_in_triggers.c ---- */

uint32_t built_in_trigger_named(const char *name); /* or 0 */
const char *built_in_trigger_name(uint32_t oid);   /* or NULL */
bool built_in_trigger_fire(struct sql_txn *txn, const struct trigger_call *call, struct arena *arena,
                           struct value **out_row, struct sql_error *err); /* as routine_fire */

/* ---- interpret.c, raise.c, call.c ---- */

bool frame_interpret(struct routine_frame *frame);
bool run_raise_step(struct routine_frame *frame, const struct step *step);
bool run_assert_step(struct routine_frame *frame, const struct step *step);
bool run_diagnostics_step(struct routine_frame *frame, const struct step *step);
void frame_add_context(struct routine_frame *frame); /* to its error */
bool frame_add_result(struct routine_frame *frame, struct typed_value value);
bool frame_add_result_row(struct routine_frame *frame, const struct portal *portal, const struct value *row);
bool frame_add_outputs(struct routine_frame *frame); /* its OUT parameters as a result */
bool frame_check_stack(struct routine_frame *frame);

#endif
