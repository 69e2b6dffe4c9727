/* mask_list.h - a mask that lists what a branch keeps or replaces. docs/reference/masks.md has its syntax.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: a parsed list lies in the caller's arena.
 * Threading: pure.
 * Errors:    ST_INVALID, with the number of the line. */
#ifndef CAIRN_SQL_BRANCH_PROJECT_MASK_LIST_H
#define CAIRN_SQL_BRANCH_PROJECT_MASK_LIST_H

#include "base/arena.h"
#include "base/status.h"

#define MASK_LIST_HEADING "mask list"
enum { MASK_LIST_BYTES_MAX = 512 << 10, MASK_RULES_MAX = 2000 /* of one entry */ };

enum mask_kind {
    MASK_TABLE,
    MASK_LARGE_OBJECTS,
    MASK_CQL,
    MASK_DYNAMODB,
    MASK_COLLECTION,
    MASK_KEYS,
    MASK_TOPIC,
    MASK_BUCKET,
    MASK_KINDS
};
enum mask_verb { MASK_DROP, MASK_KEEP, MASK_REPLACE };

struct mask_rule {
    enum mask_verb verb;
    const char *name;       /* of a column or a field; or a pattern of keys, paths or oids */
    const char *expression; /* SQL; only of MASK_REPLACE */
    unsigned line;
    bool is_optional; /* a pattern that may match nothing. From FEATURE_KNOWN_NAMES */
    /* What mask_apply_patterns has noted. */
    uint64_t matches;
    const struct mask_rule *overruled_by; /* a rule that has kept a name which this one was to hide; or NULL */
};

/* The parts that a kind does not have are NULL or empty. */
struct mask_object {
    enum mask_kind kind;
    const char *database; /* of a table or of large objects */
    const char *scope;    /* a schema, a keyspace or a MongoDB database */
    const char *name;
};

struct mask_entry {
    struct mask_object object;
    struct mask_rule *rules;
    size_t rule_count;
    unsigned line;
    bool is_found; /* mask_list_find has returned it */
};

struct mask_list {
    struct mask_entry *entries;
    size_t count;
};

/* Whether the first line that is no comment is the heading. Any other mask is a script. */
bool mask_text_is_list(struct bytes text);
enum status mask_list_parse(struct bytes text, struct arena *arena, struct mask_list *out, struct error *err);

/* The form in which a branch stores the text. It is no script, so an earlier release could only fail on it. */
void mask_list_pack(struct bytes text, struct buf *out);
bool mask_is_packed_list(struct bytes stored);
enum status mask_list_unpack(struct bytes stored, struct arena *arena, struct mask_list *out, struct error *err);

struct mask_entry *mask_list_find(const struct mask_list *list, struct mask_object object); /* NULL: it is unlisted */
bool mask_has_patterns(const struct mask_entry *entry);
/* The entry may be NULL. Both return the first rule that applies, or NULL. */
const struct mask_rule *mask_rule_named(const struct mask_entry *entry, struct bytes name);
const struct mask_rule *mask_rule_matching(const struct mask_entry *entry, struct bytes name);
/* As mask_rule_matching, and notes the match in the rules. Call it once for each name. */
const struct mask_rule *mask_apply_patterns(const struct mask_entry *entry, struct bytes name);
void mask_forget_matches(const struct mask_list *list);
static inline enum mask_verb mask_verb_of(const struct mask_rule *rule)
{
    return rule != NULL ? rule->verb : MASK_DROP;
}

/* These append what the parser reads back. The last is the line that begins an entry, without its end. */
const char *mask_verb_word(enum mask_verb verb);
void mask_put_name(const char *name, struct buf *out);
void mask_put_object(struct mask_object object, struct buf *out);

#endif
