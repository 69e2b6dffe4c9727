/* json_tree.h - a JSON document in memory: parsing, printing and comparing, as RedisJSON does them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   members keep their order, and integers stay apart from other numbers, which neither jsonb nor BSON's JSON gives.
 * Ownership: values live in a work's arena, and borrow from the text that they were parsed from.
 * Errors:    the work keeps its first error, as a reply's text. Whatever is called after that ends quickly.
 * Threading: pure. */
#ifndef CAIRN_WIRE_RESP_JSON_JSON_TREE_H
#define CAIRN_WIRE_RESP_JSON_JSON_TREE_H

#include "base/arena.h"
#include "base/status.h"

#define JSON_DEPTH_MAX  128u
#define JSON_MEMORY_MAX (256u << 20) /* of one command's values and matches */
#define JSON_STEPS_MAX  100000000u   /* of one command: about one for each value that it visits */

enum json_kind {
    JSON_IS_NULL,
    JSON_IS_BOOLEAN,
    JSON_IS_INTEGER,
    JSON_IS_NUMBER,
    JSON_IS_STRING,
    JSON_IS_ARRAY,
    JSON_IS_OBJECT
};

struct json_content {
    uint8_t kind;   /* enum json_kind */
    uint32_t count; /* of children */
    union {
        int64_t integer; /* also of a boolean */
        struct {
            double number;
            const uint8_t *
                digits; /* not NULL: it is an integer from 2^63 to 2^64 - 1, which is printed as these `count` digits */
        };
        struct bytes string;
        struct {
            struct json_node *first, *last;
        };
    };
};

struct json_node {
    struct json_content is;
    struct bytes name; /* in an object */
    struct json_node *parent, *next;
    bool is_deleted; /* it is neither found nor printed, but its parent still counts it */
};

struct json_work {
    struct arena arena;
    uint64_t steps;
    char error[320]; /* empty: none */
};

/* Returns false. */
bool json_fail(struct json_work *work, const char *format, ...) __attribute__((format(printf, 2, 3)));
static inline bool json_has_failed(const struct json_work *work) { return work->error[0] != 0; }
bool json_spend(struct json_work *work, uint64_t steps); /* and checks the memory. False: the work has failed */

struct json_node *json_parse(struct json_work *work, struct bytes text); /* NULL after an error */
/* Takes a string in single or double quotes, or a number, off the front of *text. */
bool json_take_string(struct json_work *work, struct bytes *text, struct bytes *out);
bool json_take_number(struct json_work *work, struct bytes *text, struct json_content *out);

struct json_layout {
    struct bytes indent, newline, space;
};
/* Appends it. It fails if `out` grows beyond bytes_max, or the value is nested more than depth_max deep. `layout` may be NULL. */
bool json_print(struct json_work *work, const struct json_content *value, const struct json_layout *layout,
                unsigned depth_max, size_t bytes_max, struct buf *out);
void json_print_number(const struct json_content *number, struct buf *out);

struct json_node *json_append(struct json_work *work, struct json_node *parent, struct bytes name,
                              struct json_content is);
struct json_node *json_member(struct json_work *work, const struct json_content *object, struct bytes name);
struct json_node *json_element(struct json_work *work, const struct json_content *array, int64_t index);
bool json_is_same(struct json_work *work, const struct json_content *a,
                  const struct json_content *b); /* 1 is not 1.0 */

static inline bool json_is_container(const struct json_content *value) { return value->kind >= JSON_IS_ARRAY; }
static inline bool json_is_number(const struct json_content *value)
{
    return value->kind == JSON_IS_INTEGER || value->kind == JSON_IS_NUMBER;
}
static inline double json_as_double(const struct json_content *number)
{
    return number->kind == JSON_IS_INTEGER ? (double)number->integer : number->number;
}

#endif
