/* parameters.h - the members of a request's JSON, and DynamoDB's errors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   reads typed members of a jsonb object (scalar/value/jsonb.h). A member that is absent or null leaves `out` as
 *            it is, so the caller sets the default first; bytes that stay unset have p == NULL.
 * Errors:    the engine reports through struct sql_error, as the storage below it does. Its own errors have the codes
 *            here in place of a SQLSTATE; wire/dynamo turns both kinds into exceptions.
 * Threading: pure. */
#ifndef CAIRN_DYNAMO_PARAMETERS_H
#define CAIRN_DYNAMO_PARAMETERS_H

#include "scalar/value/jsonb.h"
#include "scalar/value/scalar.h"

#define DYNAMO_VALIDATION           "DY001"
#define DYNAMO_SERIALIZATION        "DY002"
#define DYNAMO_NOT_FOUND            "DY003"
#define DYNAMO_IN_USE               "DY004"
#define DYNAMO_CONDITION_FAILED     "DY005"
#define DYNAMO_CANCELED             "DY006"
#define DYNAMO_TOKEN_MISMATCH       "DY007"
#define DYNAMO_UNKNOWN_OPERATION    "DY008"
#define DYNAMO_UNSIGNED             "DY009"
#define DYNAMO_INCOMPLETE_SIGNATURE "DY010"
#define DYNAMO_INVALID_SIGNATURE    "DY011"
#define DYNAMO_UNKNOWN_KEY          "DY012"
#define DYNAMO_TOO_LARGE            "DY013"
#define DYNAMO_TRIMMED              "DY014"
#define DYNAMO_DUPLICATE            "DY015"

#define dynamo_invalid(err, ...)    sql_fail(err, DYNAMO_VALIDATION, __VA_ARGS__)
#define INVALID_VALUES              "One or more parameter values were invalid: "

static inline bool text_is(struct bytes text, const char *word) { return bytes_equal(text, bytes_str(word)); }

/* Fails unless the node is an object whose members are all among the words of `known`, which spaces separate. */
bool parameters_check(struct bytes node, const char *known, struct sql_error *err);
bool parameter_is_given(struct bytes object, const char *name);
bool parameter_require(struct bytes object, const char *name, struct sql_error *err);

bool json_expect(struct bytes node, enum json_kind kind, struct bytes name, struct sql_error *err);
/* An object, an array or a string node. */
bool parameter_node(struct bytes object, const char *name, enum json_kind kind, struct bytes *out,
                    struct sql_error *err);
bool parameter_text(struct bytes object, const char *name, struct bytes *out, struct sql_error *err);
bool parameter_flag(struct bytes object, const char *name, bool *out, struct sql_error *err);
bool parameter_integer(struct bytes object, const char *name, int64_t min, int64_t max, int64_t *out,
                       struct sql_error *err);
/* The position of the member's text among the words, which end with NULL. */
bool parameter_choice(struct bytes object, const char *name, const char *const *words, int *out, struct sql_error *err);

static inline size_t json_count_or_zero(struct bytes container)
{
    return container.p != NULL ? jsonb_count(container) : 0;
}

#endif
