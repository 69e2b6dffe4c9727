/* variables.h - the variables of a routine, as the statements inside it see them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The binder turns each variable, or field of one, into a parameter. A plan holds while their types stay the same. */
#ifndef CAIRN_QUERY_SQL_VARIABLES_H
#define CAIRN_QUERY_SQL_VARIABLES_H

#include "query/catalog/description.h"
#include "query/expr/builder.h"

struct variable_use {
    int number;        /* the source's own */
    const char *field; /* or NULL */
    uint32_t type;
    int32_t typmod;
    const struct record_shape *shape; /* of a row whose fields are known */
};

enum variable_conflict { VARIABLE_CONFLICT_ERROR, VARIABLE_CONFLICT_VARIABLE, VARIABLE_CONFLICT_COLUMN };

struct variable_source {
    enum variable_conflict conflict; /* what a name means that is a column too */
    /* What the dotted name means; out->type is TYPE_NONE if nothing. $1 has the name "$1". */
    bool (*find)(struct variable_source *source, const char *const *names, size_t count, struct arena *arena,
                 struct variable_use *out, struct sql_error *err);
    /* False if the variable no longer has the type and the fields of the use. */
    bool (*read)(struct variable_source *source, const struct variable_use *use, struct value *out);
    const struct relation *(*find_table)(struct variable_source *source, const char *name); /* a transition table */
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
