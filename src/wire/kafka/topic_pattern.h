/* topic_pattern.h - the regular expression by which a consumer subscribes to topics.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   matches whole names, as Kafka does. Kafka's syntax is RE2's, which PCRE2 reads alike. Each match takes bounded time.
 * Ownership: a pattern lives in its arena.
 * Threading: pure.
 * Errors:    ST_INVALID: the pattern is malformed, or too complex for the name. */
#ifndef CAIRN_WIRE_KAFKA_TOPIC_PATTERN_H
#define CAIRN_WIRE_KAFKA_TOPIC_PATTERN_H

#include "base/arena.h"
#include "base/status.h"

struct topic_pattern;

enum status topic_pattern_compile(struct arena *arena, struct bytes text, struct topic_pattern **out,
                                  struct error *err);
enum status topic_pattern_match(struct topic_pattern *pattern, struct bytes name, bool *out_matches, struct error *err);

#endif
