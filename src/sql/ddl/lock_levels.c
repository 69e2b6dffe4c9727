/* lock_levels.c - see lock_levels.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The levels are PostgreSQL's, but the build of an index locks the range of the table's rows, and so also stops those who lock single rows.
 * A change that concerns no writer takes SHARE UPDATE EXCLUSIVE instead, unless its statement stops readers. */
#include "sql/ddl/lock_levels.h"

#define ACTION(name) PG_QUERY__ALTER_TABLE_TYPE__AT_##name

static enum ddl_reach reach_of_action(const PgQuery__AlterTableCmd *command)
{
    switch (command->subtype) {
    case ACTION(AddConstraint):
        return command->def->constraint->contype == PG_QUERY__CONSTR_TYPE__CONSTR_FOREIGN ? DDL_STOPS_WRITERS
                                                                                          : DDL_STOPS_READERS;
    case ACTION(EnableTrig):
    case ACTION(EnableAlwaysTrig):
    case ACTION(EnableReplicaTrig):
    case ACTION(EnableTrigAll):
    case ACTION(EnableTrigUser):
    case ACTION(DisableTrig):
    case ACTION(DisableTrigAll):
    case ACTION(DisableTrigUser): return DDL_STOPS_WRITERS;
    case ACTION(AttachPartition):
    case ACTION(ValidateConstraint):
    case ACTION(SetStatistics):
    case ACTION(SetOptions):
    case ACTION(ResetOptions):
    case ACTION(SetRelOptions):
    case ACTION(ResetRelOptions):
    case ACTION(ClusterOn):
    case ACTION(DropCluster): return DDL_STOPS_LOCKERS;
    default: return DDL_STOPS_READERS;
    }
}

static enum ddl_reach reach_of_actions(const PgQuery__AlterTableStmt *node)
{
    enum ddl_reach widest = DDL_STOPS_WRITERS;
    for (size_t i = 0; i < node->n_cmds && widest != DDL_STOPS_READERS; i++) {
        enum ddl_reach reach = reach_of_action(node->cmds[i]->alter_table_cmd);
        if (reach != DDL_STOPS_WRITERS) widest = reach;
    }
    return widest;
}

enum ddl_reach ddl_reach_of(const PgQuery__Node *node)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_ALTER_TABLE_STMT: return reach_of_actions(node->alter_table_stmt);
    case PG_QUERY__NODE__NODE_CREATE_TRIG_STMT: return DDL_STOPS_WRITERS;
    case PG_QUERY__NODE__NODE_CREATE_STMT:
        return node->create_stmt->partbound != NULL ? DDL_STOPS_READERS : DDL_STOPS_WRITERS;
    case PG_QUERY__NODE__NODE_REFRESH_MAT_VIEW_STMT:
        return node->refresh_mat_view_stmt->concurrent ? DDL_STOPS_LOCKERS : DDL_STOPS_READERS;
    case PG_QUERY__NODE__NODE_RENAME_STMT:
        return node->rename_stmt->rename_type == OBJECT_TYPE(INDEX) ? DDL_STOPS_LOCKERS : DDL_STOPS_READERS;
    case PG_QUERY__NODE__NODE_ALTER_OBJECT_SCHEMA_STMT:
    case PG_QUERY__NODE__NODE_ALTER_POLICY_STMT:
    case PG_QUERY__NODE__NODE_CLUSTER_STMT:
    case PG_QUERY__NODE__NODE_CREATE_POLICY_STMT:
    case PG_QUERY__NODE__NODE_DROP_OWNED_STMT:
    case PG_QUERY__NODE__NODE_DROP_STMT:
    case PG_QUERY__NODE__NODE_REINDEX_STMT:
    case PG_QUERY__NODE__NODE_TRUNCATE_STMT:
    case PG_QUERY__NODE__NODE_VIEW_STMT: return DDL_STOPS_READERS;
    default: return DDL_STOPS_LOCKERS;
    }
}
