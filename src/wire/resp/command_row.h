/* command_row.h - how a row of the table of commands is written.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   DATA_ROW and DOOR_ROW take every column, so a row that leaves one out does not compile. command.h explains the
 *            fields, and command_test.c checks that the columns of a row agree. */
#ifndef CAIRN_WIRE_RESP_COMMAND_ROW_H
#define CAIRN_WIRE_RESP_COMMAND_ROW_H

#include "data/access/policy.h"
#include "table/notify.h"
#include "wire/resp/command.h"

/* A command that builds an op. Its file defines ROW_GROUP. It needs the right to read or to write the connection's table. */
#define DATA_ROW(name_, arity_, scope, flags_, keys, event, parts, build_)                            \
    {                                                                                                 \
        .name = (name_), .arity = (arity_), .group = ROW_GROUP, .flags = (flags_), .build = (build_), \
        .grant = {(flags_)&COMMAND_ALL_TABLES ? TARGET_CLUSTER : TARGET_CURRENT_TABLE,                \
                  (flags_)&COMMAND_WRITE ? MAY_WRITE : MAY_READ},                                     \
        scope, keys, event, parts                                                                     \
    }

/* A command that a handler answers. */
#define DOOR_ROW(name_, arity_, group_, flags_, keys, grant, in_script_, run_)                               \
    {                                                                                                        \
        .name = (name_), .arity = (arity_), .group = GROUP_##group_, .scope = SCOPE_DOOR, .flags = (flags_), \
        .in_script = (in_script_), .run = (run_), keys, grant                                                \
    }
#define NO_SCRIPT NULL

/* A name that only has sub-commands, which are rows "name|sub". Alone it fails the check of its arity. */
#define CONTAINER_ROW(name, group) \
    DOOR_ROW(name, -2, group, COMMAND_CONTAINER, NO_KEYS, GRANT(CLUSTER, MAY_ADMINISTER), NO_SCRIPT, NULL)

/* Scope. */
#define ONE_SLOT                .scope = SCOPE_SLOT
#define FANOUT(merge_)          .scope = SCOPE_FANOUT, .merge = MERGE_##merge_
#define EVERY_PARTITION(merge_) .scope = SCOPE_ALL, .merge = MERGE_##merge_

/* Keys: where they are, and what the command does with them, in Redis's words. */
enum key_flags { RO = 1, RW = 2, OW = 4, RM = 8, ACCESS = 16, UPDATE = 32, INSERT = 64, DELETE = 128, VARIABLE = 256 };
#define NO_KEYS .key_first = 0
#define KEYS(first_, last, step, use) \
    .key_first = (first_), .key_last = (last), .key_step = (step), .key_use.first = (use)
#define KEYS_UNLIKE(first, last, step, use, others_) KEYS(first, last, step, use), .key_use.others = (others_)
#define KEYS_NOTED(first, last, step, use, notes_)   KEYS(first, last, step, use), .key_use.notes = (notes_)

/* The keyspace event of each key that it changes. Where it varies, its op's body (resp_notify.c) or its program names it. */
#define NO_EVENT                                     .event = {0, NULL}
#define EVENT(class, name)                           .event = {NOTIFY_##class, (name)}
#define EVENT_VARIES(class)                          .event = {NOTIFY_##class, NULL}

/* On a round-robin or salted key: refused, asked of all parts, or in its plain form of one (struct command_parts). */
#define ANY_PARTS                                    0
#define NO_PARTS                                     .parts = {.merge = PARTS_REFUSED}
#define NO_PARTS_ANY_TYPE                            .parts = {.merge = PARTS_REFUSED_ANY_TYPE}
#define NO_PARTS_EXPIRY                              .parts = {.merge = PARTS_REFUSED_EXPIRY}
#define PARTS(of_, merge_, ids_)                     .parts = {.merge = PARTS_##merge_, .ids = (ids_), .of = (of_)}
#define ONE_PART(of_, merge_, ids_)                  .parts = {.merge = PARTS_##merge_, .ids = (ids_), .of = (of_), .one = true}
#define ONE_PART_ONLY(of)                            ONE_PART(of, REFUSED, 0)

/* The grant that it needs. */
#define GRANT(target, privileges)                    .grant = {TARGET_##target, (privileges)}
#define ANY_USER                                     GRANT(CLUSTER, 0)
#define NO_LOGIN                                     GRANT(NOBODY, 0)

#endif
