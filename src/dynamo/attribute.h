/* attribute.h - DynamoDB's values: how they are read, written, measured and compared.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    an item is an attribute of type ATTRIBUTE_MAP. Its form in requests and in tables is DynamoDB's JSON, such as
 *             {"id": {"N": "7"}}, as jsonb.
 * Ownership:  attributes point into the context's arena and into the jsonb that they were read from.
 * Threading:  pure.
 * Invariants: a map is sorted as jsonb sorts keys, and a set by value. A number is plain decimal text without needless
 *             zeros, so equal numbers have equal bytes. */
#ifndef CAIRN_DYNAMO_ATTRIBUTE_H
#define CAIRN_DYNAMO_ATTRIBUTE_H

#include "dynamo/parameters.h"

enum { ITEM_BYTES_MAX = 400 << 10, ITEM_NESTING_MAX = 32, ATTRIBUTE_NAME_BYTES_MAX = 65535 };

enum attribute_type {
    ATTRIBUTE_STRING,
    ATTRIBUTE_NUMBER,
    ATTRIBUTE_BINARY,
    ATTRIBUTE_STRING_SET,
    ATTRIBUTE_NUMBER_SET,
    ATTRIBUTE_BINARY_SET,
    ATTRIBUTE_LIST,
    ATTRIBUTE_MAP,
    ATTRIBUTE_BOOL,
    ATTRIBUTE_NULL,
    ATTRIBUTE_TYPE_COUNT
};

struct attribute {
    struct bytes name; /* in a map */
    enum attribute_type type;
    union {
        struct bytes text; /* of a string, a number or a binary, which is decoded */
        bool truth;
        struct {
            struct attribute *children; /* of a set, a list or a map */
            uint32_t count;
            uint32_t capacity; /* 0: others may share the children, so they are copied before a change */
        };
    };
};

extern const char *const attribute_type_names[ATTRIBUTE_TYPE_COUNT + 1]; /* "S", "N" and so on; then NULL */
bool attribute_type_named(struct bytes name, enum attribute_type *out);

static inline bool attribute_is_scalar(const struct attribute *a) { return a->type <= ATTRIBUTE_BINARY; }
static inline bool attribute_is_set(const struct attribute *a)
{
    return a->type >= ATTRIBUTE_STRING_SET && a->type <= ATTRIBUTE_BINARY_SET;
}
static inline enum attribute_type attribute_element_type(const struct attribute *set)
{
    return (enum attribute_type)(set->type - ATTRIBUTE_STRING_SET);
}

/* These check all of DynamoDB's rules, those for size and nesting too. */
bool attribute_read(struct sql_context *context, struct bytes node, struct attribute *out);
bool item_read(struct sql_context *context, struct bytes node, struct attribute *out);
bool attribute_read_number(struct sql_context *context, struct bytes text, struct bytes *out);
bool attribute_sort_set(struct attribute *set, struct sql_error *err); /* fails if it is empty or has duplicates */
bool attribute_check_name(struct bytes name, struct sql_error *err);
bool item_check_limits(const struct attribute *item, struct sql_error *err); /* after a change */

bool item_to_jsonb(struct sql_context *context, const struct attribute *item, struct value *out);
void item_print(const struct attribute *item, struct buf *out);
struct bytes attribute_scalar_text(struct arena *arena, const struct attribute *scalar); /* as it stands in JSON */

size_t attribute_size(const struct attribute *attribute); /* as DynamoDB counts it, without its own name */
size_t item_size(const struct attribute *item);

int attribute_compare(const struct attribute *a, const struct attribute *b); /* scalars of one type */
/* The least bytes that come after all that begin with the prefix; false if there are none. */
bool attribute_prefix_end(struct arena *arena, struct bytes prefix, struct bytes *out);
bool attribute_equal(const struct attribute *a, const struct attribute *b);
bool attribute_add_numbers(struct sql_context *context, const struct attribute *a, const struct attribute *b,
                           bool subtract, struct attribute *out);

const struct attribute *attribute_member(const struct attribute *map, struct bytes name); /* or NULL */
/* Whether the map has the name; *out_position is where it is or belongs. */
bool attribute_locate(const struct attribute *map, struct bytes name, size_t *out_position);
int attribute_compare_names(struct bytes a, struct bytes b);
bool attribute_set_has(const struct attribute *set, const struct attribute *element);

/* Changes to a list or a map. They never touch children that are shared. */
void attribute_own_children(struct arena *arena, struct attribute *parent);
void attribute_insert(struct arena *arena, struct attribute *parent, size_t position, struct attribute child);
void attribute_remove(struct arena *arena, struct attribute *parent, size_t position);
void attribute_put_member(struct arena *arena, struct attribute *map, struct attribute member);

#endif
