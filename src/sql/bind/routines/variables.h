/* variables.h - the variables of a routine, as the statements inside it see them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The binder turns each variable, or field of one, into a parameter. A plan holds while their types and collations
 * stay the same. */
#ifndef CAIRN_SQL_BIND_ROUTINES_VARIABLES_H
#define CAIRN_SQL_BIND_ROUTINES_VARIABLES_H

#include "scalar/expr/builder.h"
#include "sql/catalog/description.h"

struct variable_use {
    int number;        /* the source's own */
    const char *field; /* or NULL */
    uint32_t type;
    int32_t typmod;
    const struct record_shape *shape; /* of a row whose fields are known */
    uint32_t collation;
    struct bytes field_collations;
};

/* Sets an item of a list for field_collation, which begins empty. */
static inline void field_collation_set(struct arena *arena, struct bytes *list, size_t count, size_t position,
                                       uint32_t collation)
{
    if (collation == 0) return;
    if (list->n == 0) *list = bytes_of(arena_zalloc(arena, 4 * count), 4 * count);
    put_u32((uint8_t *)list->p + 4 * position, collation);
}

static inline struct bytes field_collations_copy(struct arena *arena, struct bytes list)
{
    return list.n != 0 ? bytes_of(arena_copy(arena, list.p, list.n), list.n) : list;
}

enum variable_conflict { VARIABLE_CONFLICT_ERROR, VARIABLE_CONFLICT_VARIABLE, VARIABLE_CONFLICT_COLUMN };

struct variable_source {
    enum variable_conflict conflict; /* what a name means that is a column too */
    /* What the dotted name means; out->type is TYPE_NONE if nothing. $1 has the name "$1". */
    bool (*find)(struct variable_source *source, const char *const *names, size_t count, struct arena *arena,
                 struct variable_use *out, struct sql_error *err);
    /* False if the variable no longer has the type, the collation and the fields of the use. */
    bool (*read)(struct variable_source *source, const struct variable_use *use, struct value *out);
    const struct relation *(*find_table)(struct variable_source *source, const char *name); /* a transition table */
    bool of_stored_text; /* the statements are resolved */
};

/* `out` has room for the statement's parameters, or is NULL. False if it must be planned again. */
static inline bool variables_read(struct variable_source *source, const struct query_description *description,
                                  struct value *out)
{
    struct value unused;
    for (size_t i = 0; i < description->parameter_count; i++)
        if (!source->read(source, &description->variables[i], out != NULL ? &out[i] : &unused)) return false;
    return true;
}

#endif
