/* live_settings.h - the settings that may change while a node runs: on one node, or for the whole cluster.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a live setting takes the first value that exists among: the one given to the running node (CONFIG SET), the one
 *             given at its start (flag, environment or file), the cluster's in the catalog, and the default. Each shard works
 *             that out by itself, keeps the result in shard.options, and passes it on to its parts.
 * Ownership:  struct live_settings is part of a shard; all zeros is its initial state.
 * Threading:  the shard. A change for the node takes effect where it arrives, and is then sent through shard 0, which gives all
 *             shards the same order of changes. The cluster's values arrive with the catalog.
 * Errors:     ST_NOT_FOUND: no such setting. ST_DENIED: it is not live. ST_INVALID: a bad value.
 * Invariants: a shard's options agree with its catalog before any of its parts sees that catalog. So a decision that rests on
 *             both, such as how much history to keep, never mixes the stored state with a default. */
#ifndef CAIRN_NODE_LIVE_SETTINGS_H
#define CAIRN_NODE_LIVE_SETTINGS_H

#include "base/json.h"
#include "node/node.h"

struct control_options;
struct data_options;
struct data_session;
struct setting;
struct shard;

struct live_settings {
    /* What was given to the running node, by setting_index. */
    bool is_overridden[NODE_SETTINGS_MAX];
    uint64_t overrides[NODE_SETTINGS_MAX];
    uint64_t stored_digest; /* of the cluster's values that are in force, and of its largest value */
};

/* The row of a live setting, by its own name or that of Redis. */
enum status live_setting_find(const char *name, const struct setting **out, struct error *err);

/* Call it when shard.catalog has changed, before the shard's parts get that catalog. */
void live_settings_follow_catalog(struct shard *s);

/* For this node, until it restarts. */
void live_settings_override(struct shard *s, const struct setting *row, uint64_t value);
void live_settings_end_override(struct shard *s, const struct setting *row);

/* For the cluster; a NULL value resets it. It blocks until this shard has the change. The caller has checked the rights of the
 * session's user. ST_UNSUPPORTED: some node would not obey it. */
enum status live_settings_store(struct data_session *session, const char *name, const char *value, struct error *err);

void live_settings_configure_router(struct shard *s); /* call it for a new router */
/* These fill in the fields that follow from live settings. */
void live_settings_for_data(const struct node_options *o, struct data_options *out);
void live_settings_for_control(const struct node_options *o, struct control_options *out);

/* Its value on this node. */
enum status live_settings_show(void *shard, const char *name, char *out, size_t max);
/* The member "settings" of a page: each live setting with its value here, where that comes from, and the cluster's. */
void live_settings_put(const struct shard *s, struct json *j);

#endif
