/* pg_replication_command.h - parses the commands of a replication connection.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_WIRE_PG_PG_REPLICATION_COMMAND_H
#define CAIRN_WIRE_PG_PG_REPLICATION_COMMAND_H

#include "sql/replication/pgoutput.h"

enum replication_verb {
    REPLICATION_SQL, /* the text is none of these commands */
    REPLICATION_IDENTIFY,
    REPLICATION_CREATE_SLOT,
    REPLICATION_DROP_SLOT,
    REPLICATION_START,
};

enum slot_snapshot { SNAPSHOT_EXPORT, SNAPSHOT_USE, SNAPSHOT_NOTHING };

enum { REPLICATION_OPTIONS_MAX = 16 };

struct replication_command {
    enum replication_verb verb;
    const char *slot, *plugin;
    bool temporary, waits;
    enum slot_snapshot snapshot;
    uint64_t start_lsn;
    struct pgoutput_option options[REPLICATION_OPTIONS_MAX];
    size_t option_count;
};

/* The texts of the result lie in the arena. What belongs to physical replication is error 0A000. */
bool replication_command_parse(const char *text, struct arena *arena, struct replication_command *out,
                               struct sql_error *err);

#endif
