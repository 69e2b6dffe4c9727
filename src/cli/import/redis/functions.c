/* functions.c - carries the source's libraries of functions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * FUNCTION is no part of a transaction, so it cannot commit with the import's record. Each command is therefore sent in a form that
 * may be repeated, after all earlier changes and before the record passes it. The cutover compares the libraries. */
#include "cli/import/redis/redis_internal.h"

struct bytes redis_library_title(struct bytes code)
{
    const uint8_t *end = code.n != 0 ? memchr(code.p, '\n', code.n) : NULL;
    return end != NULL ? bytes_of(code.p, (size_t)(end - code.p)) : code;
}

struct bytes redis_library_name(struct bytes code)
{
    static const char option[] = "name=", ends[] = " \t\r\"'";
    struct bytes title = redis_library_title(code);
    size_t from = 0, length = sizeof option - 1;
    while (from + length <= title.n && !bytes_equal_nocase(bytes_of(title.p + from, length), option)) from++;
    if (from + length > title.n) return title;
    for (from += length; from < title.n && strchr(ends, title.p[from]) != NULL;) from++;
    for (length = 0; from + length < title.n && strchr(ends, title.p[from + length]) == NULL;) length++;
    return bytes_of(title.p + from, length);
}

/* Reads the answer. What Cairn refuses is named, and the next commit fails. */
static bool read_outcome(struct redis_import *im, struct bytes what)
{
    struct bytes reply;
    if (!redis_link_reply(&im->target, &reply)) return false;
    if (!redis_begins(reply, "-ERR")) return redis_link_accepts(&im->target, reply);
    if (redis_begins(reply, "-ERR Library not found")) return true;
    struct bytes why = redis_next(&reply).text;
    say("not applied: FUNCTION %.*s: %.*s", SHOWN(what), SHOWN(why));
    im->passed_over++;
    return true;
}

bool redis_load_library(struct redis_import *im, struct bytes code)
{
    redis_send(&im->target, "FUNCTION LOAD REPLACE %b", code);
    return read_outcome(im, redis_library_title(code));
}

bool redis_replay_function(struct redis_import *im, const struct bytes *argv, size_t argc)
{
    if (!redis_commit(im)) return false;
    if (bytes_equal_nocase(argv[1], "load")) return redis_load_library(im, argv[argc - 1]);
    if (argc == 2 || bytes_equal_nocase(argv[1], "flush")) redis_send(&im->target, "FUNCTION %b", argv[1]);
    else if (!bytes_equal_nocase(argv[1], "restore")) redis_send(&im->target, "FUNCTION %b %b", argv[1], argv[2]);
    else if (argc > 3 && bytes_equal_nocase(argv[3], "flush"))
        redis_send(&im->target, "FUNCTION RESTORE %b FLUSH", argv[2]);
    else redis_send(&im->target, "FUNCTION RESTORE %b REPLACE", argv[2]);
    return read_outcome(im, argv[1]);
}

bool redis_has_library(struct redis_import *im, const struct bytes *code, bool *out)
{
    struct bytes reply;
    if (!redis_ask(&im->target, &reply, "FUNCTION LIST WITHCODE")) return false;
    *out = redis_next(&reply).count != 0 && code == NULL;
    for (struct reply_part part; code != NULL && !*out && (part = redis_next(&reply)).type != 0;)
        *out = bytes_equal(part.text, *code);
    return true;
}
