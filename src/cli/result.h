/* result.h - a command's result, in words or with --json as one JSON object.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a command states its result twice: with cli_say for people, and with CLI_RESULT for scripts. Only one of the two
 *            reaches standard output. The object is printed on one line when the command ends, also after a failure if it has members.
 * Threading: the main thread. */
#ifndef CAIRN_CLI_RESULT_H
#define CAIRN_CLI_RESULT_H

#include <jansson.h>
#include <stdio.h>

#include "base/bytes.h"

extern bool cli_json;
#define CLI_JSON_OPTION                                                \
    {                                                                  \
        "json", CLI_FLAG, &cli_json, NULL, "prints the result as JSON" \
    }

/* Prints a part of the result in words, unless --json was given. */
void cli_say(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Where questions, progress and warnings go: standard output, or with --json standard error. */
FILE *cli_remarks(void);

struct cli_field {
    const char *key;
    json_t *value;
};

json_t *cli_json_bytes(struct bytes text); /* what is not UTF-8 becomes U+FFFD; null if text.p is NULL */
json_t *cli_json_text(const char *text);   /* likewise */
json_t *cli_json_number(uint64_t number);
json_t *cli_json_flag(bool flag);
static inline json_t *cli_json_value(json_t *value) { return value != NULL ? value : json_null(); }

/* A json_t is taken over. A comparison has the type int, so it needs a cast to bool. */
#define FIELD(key, value) \
    ((struct cli_field){key, _Generic((value),   \
                            bool: cli_json_flag, \
                            char *: cli_json_text, \
                            const char *: cli_json_text, \
                            struct bytes: cli_json_bytes, \
                            json_t *: cli_json_value, \
                            default: cli_json_number)(value)})

/* CLI_RESULT(FIELD("name", name), …) sets members of the result. CLI_RESULT_ITEM appends an object to the array of that name. */
#define CLI_OBJECT(...)            cli_object((struct cli_field[]){__VA_ARGS__, {}})
#define CLI_RESULT(...)            cli_result_merge(CLI_OBJECT(__VA_ARGS__))
#define CLI_RESULT_ITEM(list, ...) cli_result_append(list, CLI_OBJECT(__VA_ARGS__))

/* These take their values over. */
json_t *cli_object(const struct cli_field *fields); /* up to the first without a key */
void cli_result_merge(json_t *object);
void cli_result_append(const char *list, json_t *item);

/* Prints the result and begins a new one. main calls it, and a command that repeats calls it after each round. */
void cli_result_end(void);

#endif
