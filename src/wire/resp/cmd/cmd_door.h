/* cmd_door.h - the handlers of the commands that have no op.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each writes exactly one reply, to resp_conn_out, or begins a job that will. Arity has been checked. */
#ifndef CAIRN_WIRE_RESP_CMD_DOOR_H
#define CAIRN_WIRE_RESP_CMD_DOOR_H

#include "wire/resp/resp_internal.h"

#define DOOR_HANDLER(name) void name(struct resp_conn *c, const struct bytes *argv, size_t argc)
/* cmd_door.c */
DOOR_HANDLER(cmd_ping);
DOOR_HANDLER(cmd_echo);
DOOR_HANDLER(cmd_hello);
DOOR_HANDLER(cmd_auth);
DOOR_HANDLER(cmd_quit);
DOOR_HANDLER(cmd_reset);
DOOR_HANDLER(cmd_readonly);
DOOR_HANDLER(cmd_readwrite);
DOOR_HANDLER(cmd_asking);
DOOR_HANDLER(cmd_time);
DOOR_HANDLER(cmd_role);
DOOR_HANDLER(cmd_wait);
DOOR_HANDLER(cmd_help);
/* resp_access.c */
DOOR_HANDLER(cmd_acl_whoami);
/* cmd_client.c */
DOOR_HANDLER(cmd_client_id);
DOOR_HANDLER(cmd_client_info);
DOOR_HANDLER(cmd_client_list);
DOOR_HANDLER(cmd_client_kill);
DOOR_HANDLER(cmd_client_setname);
DOOR_HANDLER(cmd_client_getname);
DOOR_HANDLER(cmd_client_setinfo);
DOOR_HANDLER(cmd_client_reply);
DOOR_HANDLER(cmd_client_on_off);
DOOR_HANDLER(cmd_client_capa);
DOOR_HANDLER(cmd_client_tracking);
DOOR_HANDLER(cmd_client_trackinginfo);
DOOR_HANDLER(cmd_client_getredir);
DOOR_HANDLER(cmd_client_caching);
DOOR_HANDLER(cmd_client_pause);
DOOR_HANDLER(cmd_client_unpause);
DOOR_HANDLER(cmd_client_unblock);
/* cmd_server.c */
DOOR_HANDLER(cmd_info);
DOOR_HANDLER(cmd_config_get);
DOOR_HANDLER(cmd_config_set);
DOOR_HANDLER(cmd_config_resetstat);
DOOR_HANDLER(cmd_config_rewrite);
/* cmd_command.c */
DOOR_HANDLER(cmd_command);
DOOR_HANDLER(cmd_command_count);
DOOR_HANDLER(cmd_command_info);
DOOR_HANDLER(cmd_command_docs);
DOOR_HANDLER(cmd_command_list);
DOOR_HANDLER(cmd_command_getkeys);
DOOR_HANDLER(cmd_command_getkeysandflags);
/* cmd_cluster.c */
DOOR_HANDLER(cmd_cluster_slots);
DOOR_HANDLER(cmd_cluster_shards);
DOOR_HANDLER(cmd_cluster_nodes);
DOOR_HANDLER(cmd_cluster_info);
DOOR_HANDLER(cmd_cluster_keyslot);
DOOR_HANDLER(cmd_cluster_myid);
DOOR_HANDLER(cmd_cluster_replicas);
DOOR_HANDLER(cmd_cluster_links);
DOOR_HANDLER(cmd_cluster_keys);
/* cmd_table.c */
DOOR_HANDLER(cmd_select);
DOOR_HANDLER(cmd_swapdb);
DOOR_HANDLER(cmd_table_create);
DOOR_HANDLER(cmd_table_alter);
DOOR_HANDLER(cmd_table_drop);
DOOR_HANDLER(cmd_table_repartition);
DOOR_HANDLER(cmd_table_cancel);
DOOR_HANDLER(cmd_table_assign);
DOOR_HANDLER(cmd_table_unassign);
DOOR_HANDLER(cmd_table_tenants);
DOOR_HANDLER(cmd_table_salt);
DOOR_HANDLER(cmd_table_unsalt);
DOOR_HANDLER(cmd_table_use);
DOOR_HANDLER(cmd_table_show);
DOOR_HANDLER(cmd_table_compact);
DOOR_HANDLER(cmd_table_list);
/* cmd_range.c */
DOOR_HANDLER(cmd_range);
/* cmd_changes.c */
DOOR_HANDLER(cmd_changes);
/* resp_level.c */
DOOR_HANDLER(cmd_multi_key);
DOOR_HANDLER(cmd_consistency);
DOOR_HANDLER(cmd_session);
DOOR_HANDLER(cmd_receipt);
/* resp_execute.c */
DOOR_HANDLER(cmd_at);
/* resp_pubsub.c */
DOOR_HANDLER(cmd_subscribe);
DOOR_HANDLER(cmd_unsubscribe);
DOOR_HANDLER(cmd_publish);
DOOR_HANDLER(cmd_pubsub_topics);
DOOR_HANDLER(cmd_pubsub_subscribers);
DOOR_HANDLER(cmd_monitor);
DOOR_HANDLER(cmd_replconf);
DOOR_HANDLER(cmd_sync);
/* resp_stats.c */
DOOR_HANDLER(cmd_slowlog);
/* script/script_command.c */
DOOR_HANDLER(cmd_script_load);
DOOR_HANDLER(cmd_script_exists);
DOOR_HANDLER(cmd_script_flush);
DOOR_HANDLER(cmd_script_kill);

/* script/function_command.c */
DOOR_HANDLER(cmd_function_load);
DOOR_HANDLER(cmd_function_delete);
DOOR_HANDLER(cmd_function_flush);
DOOR_HANDLER(cmd_function_restore);
DOOR_HANDLER(cmd_function_list);
DOOR_HANDLER(cmd_function_dump);
DOOR_HANDLER(cmd_function_stats);
#undef DOOR_HANDLER

/* script/script_redis.c: what these commands do when a script calls them. */
#define SCRIPT_CALL(name) \
    void name(struct script *s, const struct command *command, const struct bytes *argv, size_t argc)
SCRIPT_CALL(script_call_echo);
SCRIPT_CALL(script_call_publish);
SCRIPT_CALL(script_call_select);
SCRIPT_CALL(script_call_time);
#undef SCRIPT_CALL

/* A name without blanks and control characters, as CLIENT SETNAME demands. */
bool resp_name_valid(struct bytes name);
/* Redis's glob pattern (*, ?, [a-z], [^…], \x), without regard to case. */
bool resp_glob(struct bytes pattern, struct bytes text);

#endif
