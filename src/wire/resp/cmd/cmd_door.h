/* cmd_door.h - the handlers of the commands that have no op.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each writes exactly one reply, to resp_conn_out, or begins a job that will. Arity has been checked. */
#ifndef CAIRN_WIRE_RESP_CMD_DOOR_H
#define CAIRN_WIRE_RESP_CMD_DOOR_H

#include "wire/resp/resp_internal.h"

#define CLIENT_ROUND (COMMAND_ADMIN | COMMAND_APART) /* it asks the other shards */

#define TABLE_CHANGE (COMMAND_ADMIN | COMMAND_NO_MULTI)
#define SUBSCRIBES   (COMMAND_VERSION_2 | COMMAND_NO_MULTI)
#define ASKS_PEERS   (COMMAND_VERSION_2 | COMMAND_APART)
#define FOLLOWS      (COMMAND_READONLY | COMMAND_BLOCKING | COMMAND_NO_MULTI | COMMAND_NEEDS_CATALOG)
#define SCANS        (COMMAND_NEEDS_CATALOG | COMMAND_APART)
#define LISTS_NODES  (COMMAND_NEEDS_CATALOG | COMMAND_ADMIN)
#define LISTS_TABLES (COMMAND_NEEDS_CATALOG | COMMAND_NO_MULTI)

/* One row per command: name, arity, flags, first key, last key, handler, barrier. A container (its sub-commands are
 * rows "name|sub") has no handler. */
#define DOOR_COMMANDS(X)                                                               \
    X("ping", -1, COMMAND_FAST, 0, 0, cmd_ping, false)                                 \
    X("echo", 2, COMMAND_FAST, 0, 0, cmd_echo, false)                                  \
    X("hello", -1, COMMAND_FAST, 0, 0, cmd_hello, true)                                \
    X("auth", -2, COMMAND_FAST, 0, 0, cmd_auth, false)                                 \
    X("acl", -2, 0, 0, 0, NULL, false)                                                 \
    X("acl|whoami", 2, 0, 0, 0, cmd_acl_whoami, false)                                 \
    X("acl|help", 2, 0, 0, 0, cmd_help, false)                                         \
    X("select", 2, COMMAND_FAST | COMMAND_NO_MULTI, 0, 0, cmd_select, true)            \
    X("move", 3, COMMAND_WRITE | COMMAND_NO_MULTI, 1, 1, cmd_move, false)              \
    X("swapdb", 3, COMMAND_WRITE | COMMAND_NO_MULTI, 0, 0, cmd_swapdb, false)          \
    X("quit", -1, COMMAND_FAST, 0, 0, cmd_quit, true)                                  \
    X("reset", 1, COMMAND_FAST, 0, 0, cmd_reset, true)                                 \
    X("readonly", 1, COMMAND_FAST, 0, 0, cmd_readonly, false)                          \
    X("readwrite", 1, COMMAND_FAST, 0, 0, cmd_readwrite, false)                        \
    X("asking", 1, COMMAND_FAST, 0, 0, cmd_asking, false)                              \
    X("time", 1, COMMAND_FAST, 0, 0, cmd_time, false)                                  \
    X("role", 1, COMMAND_FAST, 0, 0, cmd_role, false)                                  \
    X("info", -1, COMMAND_APART, 0, 0, cmd_info, true)                                 \
    X("wait", 3, COMMAND_APART, 0, 0, cmd_wait, true)                                  \
    X("multi", 1, COMMAND_FAST, 0, 0, resp_txn_begin, false)                           \
    X("exec", 1, 0, 0, 0, resp_txn_exec, true)                                         \
    X("discard", 1, COMMAND_FAST, 0, 0, resp_txn_discard, false)                       \
    X("watch", -2, COMMAND_FAST, 1, -1, resp_txn_watch, true)                          \
    X("unwatch", 1, COMMAND_FAST, 0, 0, resp_txn_unwatch, false)                       \
    X("client", -2, 0, 0, 0, NULL, false)                                              \
    X("client|id", 2, 0, 0, 0, cmd_client_id, false)                                   \
    X("client|info", 2, 0, 0, 0, cmd_client_info, false)                               \
    X("client|list", -2, CLIENT_ROUND, 0, 0, cmd_client_list, true)                    \
    X("client|kill", -3, CLIENT_ROUND, 0, 0, cmd_client_kill, true)                    \
    X("client|setname", 3, 0, 0, 0, cmd_client_setname, false)                         \
    X("client|getname", 2, 0, 0, 0, cmd_client_getname, false)                         \
    X("client|setinfo", 4, 0, 0, 0, cmd_client_setinfo, false)                         \
    X("client|reply", 3, 0, 0, 0, cmd_client_reply, true)                              \
    X("client|no-evict", 3, COMMAND_ADMIN, 0, 0, cmd_client_on_off, false)             \
    X("client|no-touch", 3, 0, 0, 0, cmd_client_on_off, false)                         \
    X("client|capa", -3, 0, 0, 0, cmd_client_capa, true)                               \
    X("client|tracking", -3, 0, 0, 0, cmd_client_tracking, false)                      \
    X("client|trackinginfo", 2, 0, 0, 0, cmd_client_trackinginfo, false)               \
    X("client|getredir", 2, 0, 0, 0, cmd_client_getredir, false)                       \
    X("client|caching", 3, 0, 0, 0, cmd_client_caching, false)                         \
    X("client|pause", -3, CLIENT_ROUND, 0, 0, cmd_client_pause, true)                  \
    X("client|unpause", 2, CLIENT_ROUND, 0, 0, cmd_client_unpause, true)               \
    X("client|unblock", -3, CLIENT_ROUND, 0, 0, cmd_client_unblock, true)              \
    X("client|help", 2, 0, 0, 0, cmd_help, false)                                      \
    X("command", -1, 0, 0, 0, cmd_command, false)                                      \
    X("command|count", 2, 0, 0, 0, cmd_command_count, false)                           \
    X("command|info", -2, 0, 0, 0, cmd_command_info, false)                            \
    X("command|docs", -2, 0, 0, 0, cmd_command_docs, false)                            \
    X("command|list", -2, 0, 0, 0, cmd_command_list, false)                            \
    X("command|getkeys", -4, 0, 0, 0, cmd_command_getkeys, false)                      \
    X("command|getkeysandflags", -4, 0, 0, 0, cmd_command_getkeysandflags, false)      \
    X("command|help", 2, 0, 0, 0, cmd_help, false)                                     \
    X("config", -2, 0, 0, 0, NULL, false)                                              \
    X("config|get", -3, COMMAND_ADMIN, 0, 0, cmd_config_get, false)                    \
    X("config|set", -4, CLIENT_ROUND, 0, 0, cmd_config_set, true)                      \
    X("config|resetstat", 2, CLIENT_ROUND, 0, 0, cmd_config_resetstat, true)           \
    X("config|rewrite", 2, COMMAND_ADMIN, 0, 0, cmd_config_rewrite, false)             \
    X("config|help", 2, 0, 0, 0, cmd_help, false)                                      \
    X("cluster", -2, 0, 0, 0, NULL, false)                                             \
    X("cluster|slots", 2, COMMAND_NEEDS_CATALOG, 0, 0, cmd_cluster_slots, false)       \
    X("cluster|shards", 2, COMMAND_NEEDS_CATALOG, 0, 0, cmd_cluster_shards, false)     \
    X("cluster|nodes", 2, COMMAND_NEEDS_CATALOG, 0, 0, cmd_cluster_nodes, false)       \
    X("cluster|info", 2, 0, 0, 0, cmd_cluster_info, false)                             \
    X("cluster|keyslot", 3, 0, 0, 0, cmd_cluster_keyslot, false)                       \
    X("cluster|myid", 2, COMMAND_NEEDS_CATALOG, 0, 0, cmd_cluster_myid, false)         \
    X("cluster|replicas", 3, LISTS_NODES, 0, 0, cmd_cluster_replicas, false)           \
    X("cluster|links", 2, 0, 0, 0, cmd_cluster_links, false)                           \
    X("cluster|countkeysinslot", 3, SCANS, 0, 0, cmd_cluster_keys, true)               \
    X("cluster|getkeysinslot", 4, SCANS, 0, 0, cmd_cluster_keys, true)                 \
    X("cluster|help", 2, 0, 0, 0, cmd_help, false)                                     \
    X("xgroup", -2, 0, 0, 0, NULL, false)                                              \
    X("xgroup|help", 2, 0, 0, 0, cmd_help, false)                                      \
    X("xinfo", -2, 0, 0, 0, NULL, false)                                               \
    X("xinfo|help", 2, 0, 0, 0, cmd_help, false)                                       \
    X("table", -2, 0, 0, 0, NULL, false)                                               \
    X("table|create", -3, TABLE_CHANGE, 0, 0, cmd_table_create, true)                  \
    X("table|alter", -5, TABLE_CHANGE, 0, 0, cmd_table_alter, true)                    \
    X("table|drop", -3, TABLE_CHANGE, 0, 0, cmd_table_drop, true)                      \
    X("table|repartition", -3, TABLE_CHANGE, 0, 0, cmd_table_repartition, true)        \
    X("table|cancel-repartition", -3, TABLE_CHANGE, 0, 0, cmd_table_cancel, true)      \
    X("table|assign", -4, TABLE_CHANGE, 0, 0, cmd_table_assign, true)                  \
    X("table|unassign", -4, TABLE_CHANGE, 0, 0, cmd_table_unassign, true)              \
    X("table|salt", -4, TABLE_CHANGE, 0, 0, cmd_table_salt, true)                      \
    X("table|unsalt", -4, TABLE_CHANGE, 0, 0, cmd_table_unsalt, true)                  \
    X("table|tenants", 3, COMMAND_NO_MULTI, 0, 0, cmd_table_tenants, true)             \
    X("table|use", 3, COMMAND_NO_MULTI, 0, 0, cmd_table_use, true)                     \
    X("table|show", 3, COMMAND_NO_MULTI, 0, 0, cmd_table_show, true)                   \
    X("table|list", 2, LISTS_TABLES, 0, 0, cmd_table_list, true)                       \
    X("table|help", 2, 0, 0, 0, cmd_help, false)                                       \
    X("range", -3, COMMAND_READONLY | SCANS, 0, 0, cmd_range, true)                    \
    X("siblings", 2, COMMAND_READONLY | COMMAND_NO_MULTI, 1, 1, cmd_multi_key, true)   \
    X("conflicts", -2, COMMAND_WRITE | COMMAND_NO_MULTI, 1, 1, cmd_multi_key, true)    \
    X("resolve", -3, COMMAND_WRITE | COMMAND_NO_MULTI, 1, 1, cmd_multi_key, true)      \
    X("consistency", -1, COMMAND_FAST | COMMAND_NO_MULTI, 0, 0, cmd_consistency, true) \
    X("session", -1, COMMAND_FAST | COMMAND_NO_MULTI, 0, 0, cmd_session, true)         \
    X("receipt", -1, COMMAND_FAST | COMMAND_NO_MULTI, 0, 0, cmd_receipt, true)         \
    X("at", -3, COMMAND_NO_MULTI, 3, 3, cmd_at, false)                                 \
    X("changes", -2, FOLLOWS, 0, 0, cmd_changes, true)                                 \
    X("subscribe", -2, SUBSCRIBES, 0, 0, cmd_subscribe, true)                          \
    X("psubscribe", -2, SUBSCRIBES, 0, 0, cmd_subscribe, true)                         \
    X("ssubscribe", -2, SUBSCRIBES, 0, 0, cmd_subscribe, true)                         \
    X("unsubscribe", -1, SUBSCRIBES, 0, 0, cmd_unsubscribe, true)                      \
    X("punsubscribe", -1, SUBSCRIBES, 0, 0, cmd_unsubscribe, true)                     \
    X("sunsubscribe", -1, SUBSCRIBES, 0, 0, cmd_unsubscribe, true)                     \
    X("publish", 3, ASKS_PEERS | COMMAND_FAST, 0, 0, cmd_publish, true)                \
    X("spublish", 3, ASKS_PEERS | COMMAND_FAST, 0, 0, cmd_publish, true)               \
    X("pubsub", -2, 0, 0, 0, NULL, false)                                              \
    X("pubsub|channels", -2, ASKS_PEERS, 0, 0, cmd_pubsub_topics, true)                \
    X("pubsub|shardchannels", -2, ASKS_PEERS, 0, 0, cmd_pubsub_topics, true)           \
    X("pubsub|numpat", 2, ASKS_PEERS, 0, 0, cmd_pubsub_topics, true)                   \
    X("pubsub|numsub", -2, ASKS_PEERS, 0, 0, cmd_pubsub_subscribers, true)             \
    X("pubsub|shardnumsub", -2, ASKS_PEERS, 0, 0, cmd_pubsub_subscribers, true)        \
    X("pubsub|help", 2, 0, 0, 0, cmd_help, false)                                      \
    X("script", -2, 0, 0, 0, NULL, false)                                              \
    X("script|load", 3, ASKS_PEERS, 0, 0, cmd_script_load, true)                       \
    X("script|exists", -3, ASKS_PEERS, 0, 0, cmd_script_exists, true)                  \
    X("script|flush", -2, ASKS_PEERS, 0, 0, cmd_script_flush, true)                    \
    X("script|kill", 2, ASKS_PEERS, 0, 0, cmd_script_kill, true)                       \
    X("script|help", 2, 0, 0, 0, cmd_help, false)                                      \
    X("function", -2, 0, 0, 0, NULL, false)                                            \
    X("function|flush", -2, 0, 0, 0, cmd_function_flush, false)                        \
    X("monitor", 1, SUBSCRIBES | COMMAND_ADMIN, 0, 0, cmd_monitor, true)               \
    X("slowlog", -2, 0, 0, 0, NULL, false)                                             \
    X("slowlog|get", -2, CLIENT_ROUND, 0, 0, cmd_slowlog, true)                        \
    X("slowlog|len", 2, CLIENT_ROUND, 0, 0, cmd_slowlog, true)                         \
    X("slowlog|reset", 2, CLIENT_ROUND, 0, 0, cmd_slowlog, true)                       \
    X("slowlog|help", 2, 0, 0, 0, cmd_help, false)                                     \
    X("memory", -2, 0, 0, 0, NULL, false)                                              \
    X("memory|help", 2, 0, 0, 0, cmd_help, false)                                      \
    X("object", -2, 0, 0, 0, NULL, false)                                              \
    X("object|help", 2, 0, 0, 0, cmd_help, false)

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
DOOR_HANDLER(cmd_move);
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
/* resp_stats.c */
DOOR_HANDLER(cmd_slowlog);
/* script/script_command.c */
DOOR_HANDLER(cmd_script_load);
DOOR_HANDLER(cmd_script_exists);
DOOR_HANDLER(cmd_script_flush);
DOOR_HANDLER(cmd_script_kill);
DOOR_HANDLER(cmd_function_flush);
#undef DOOR_HANDLER

/* A name without blanks and control characters, as CLIENT SETNAME demands. */
bool resp_name_valid(struct bytes name);
/* Redis's glob pattern (*, ?, [a-z], [^…], \x), without regard to case. */
bool resp_glob(struct bytes pattern, struct bytes text);

#endif
