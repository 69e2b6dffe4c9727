/* type_io.h - the formats of a built-in type that has a file of its own.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_VALUE_TYPE_IO_H
#define CAIRN_SCALAR_VALUE_TYPE_IO_H

#include "base/status.h"
#include "scalar/value/scalar.h"

/* None takes NULL. The text that `parse` gets is valid UTF-8. */
struct type_io {
    bool (*parse)(struct sql_context *context, uint32_t type, struct bytes text, struct value *out);
    /* NULL: the value's bytes are its text. */
    bool (*format)(struct sql_context *context, uint32_t type, struct value value, struct buf *out);
    /* Both NULL: the binary format is the text. The caller of `receive` reports too few bytes, and too many. */
    bool (*receive)(struct sql_context *context, uint32_t type, struct reader *in, struct value *out);
    bool (*send)(struct sql_context *context, uint32_t type, struct value value, struct buf *out);
    bool unordered; /* it has no = and < */
    /* The casts from and to this type that cast.c lists, but for those of the string types. May be NULL. */
    bool (*convert)(struct sql_context *context, uint32_t from, uint32_t to, int32_t modifier, struct value value,
                    struct value *out);
    /* Applies a modifier, which is one number from 1 to modifier_max. NULL: the type takes none. */
    bool (*fit)(struct sql_context *context, uint32_t type, int32_t modifier, bool is_explicit, struct value *value);
    int32_t modifier_max;
    /* Appends bytes that sort as the value does, and that differ for different values. NULL: its own bytes do. The binder
     * compares these as it does the sort keys of a collation. */
    void (*put_sort_key)(struct arena *arena, struct value value, struct buf *out);
};

extern const struct type_io bit_io, citext_io, hstore_io, multirange_io, range_io, vector_io;

/* For sql/built_in: the formats of a type that a higher folder implements. */
void type_io_register(uint32_t type, const struct type_io *io);

static inline const struct type_io *type_io_of(uint32_t type)
{
    if (type_is_user_range(type)) return type % 4 == 0 ? &range_io : &multirange_io;
    const struct type_info *info = type_info(type);
    if (info == NULL || info->io == NULL) return NULL;
    ASSERT(info->io->parse != NULL && "sql_register_built_ins was not called");
    return info->io;
}

/* Whether the type, or that of its elements, has put_sort_key. */
static inline bool type_sorts_by_key(uint32_t type)
{
    const struct type_io *io = type_io_of(type_is_array(type) ? type_element(type) : type);
    return io != NULL && io->put_sort_key != NULL;
}

/* The extension that has this type, or its elements; else NULL. */
const char *type_extension(uint32_t type);
/* As type_by_name, for the types of extensions. */
uint32_t extension_type_by_name(const char *name);

#endif
