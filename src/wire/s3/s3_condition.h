/* s3_condition.h - the patterns and conditions of bucket policies. For s3_policy.c.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_WIRE_S3_S3_CONDITION_H
#define CAIRN_WIRE_S3_S3_CONDITION_H

#include "wire/s3/s3_policy.h"

/* The state of one judgement. The caller deinits `pattern`. */
struct s3_matcher {
    const struct s3_facts *facts;
    bool has_variables; /* "${aws:username}" is one; before the policy language of 2012 it is plain text */
    bool exhausted;     /* result: the work reached its bound, and the answers since then mean nothing */
    size_t steps;
    struct buf pattern;
};

enum s3_match_flag { MATCH_WILDCARDS = 1, MATCH_ANY_CASE = 2 };
bool s3_match(struct s3_matcher *m, const char *pattern, const char *text, unsigned flags);
enum status s3_check_variables(const char *pattern, struct error *err);

/* One value, or the elements of an array. */
struct s3_values {
    const char **items;
    size_t count;
};
/* ST_INVALID unless there is at least one, and each is a string, a number or a truth value. */
enum status s3_values_of(const struct s3_json *node, struct arena *arena, struct s3_values *out, struct error *err);

struct s3_condition; /* a list; NULL is the empty one */
enum status s3_conditions_parse(const struct s3_json *block, bool has_variables, struct arena *arena,
                                struct s3_condition **out, struct error *err);
bool s3_conditions_hold(struct s3_matcher *m, const struct s3_condition *list);
bool s3_conditions_use_key(const struct s3_condition *list, const char *key);
bool s3_conditions_name_user(const struct s3_condition *list, const char *user); /* as a value of aws:username */
/* Does one of them admit only a network, or only named users? */
bool s3_conditions_confine(const struct s3_condition *list);

#endif
