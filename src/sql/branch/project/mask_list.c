/* mask_list.c - see mask_list.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The stored form:  0 u8 | the length of the text u32 | a zstd frame */
#include "sql/branch/project/mask_list.h"

#include <stdlib.h>
#include <zstd.h>

#include "model/kv/kv.h"
#include "sql/branch/project/mask_pattern.h"

#define BLANKS " \t\r"
enum { PACKED_HEAD_BYTES = 5, COMPRESSION_LEVEL = 3 };

static const struct {
    const char *word;
    const char *parts; /* of its name, for an error; NULL: it has none */
    bool has_scope, has_patterns;
} kinds[MASK_KINDS] = {
    [MASK_TABLE] = {"table", "SCHEMA.NAME", true},
    [MASK_LARGE_OBJECTS] = {"large-objects", NULL, false, true},
    [MASK_CQL] = {"cql", "KEYSPACE.NAME", true},
    [MASK_DYNAMODB] = {"dynamodb", "NAME"},
    [MASK_COLLECTION] = {"collection", "DATABASE.NAME", true},
    [MASK_KEYS] = {"keys", "TABLE", false, true},
    [MASK_TOPIC] = {"topic", "NAME"},
    [MASK_BUCKET] = {"bucket", "NAME", false, true},
};

/* ---- lines and names ---- */

struct parser {
    struct arena *arena;
    struct mask_list *list;
    struct error *err;
    const char *database;
    const char *at; /* in the current line */
    unsigned line;
    bool has_entry;   /* a rule belongs to the last one */
    bool is_optional; /* the line has begun with that word */
};

static bool is_blank(uint8_t c) { return c != 0 && strchr(BLANKS, c) != NULL; }

/* Takes lines off the text up to the next that is neither empty nor a comment. */
static bool next_line(struct bytes *text, unsigned *number, struct bytes *out)
{
    while (text->n != 0) {
        const uint8_t *end = memchr(text->p, '\n', text->n);
        struct bytes line = bytes_of(text->p, end != NULL ? (size_t)(end - text->p) : text->n);
        size_t taken = line.n + (end != NULL);
        *text = bytes_of(text->p + taken, text->n - taken);
        ++*number;
        while (line.n != 0 && is_blank(line.p[0])) line = bytes_of(line.p + 1, line.n - 1);
        while (line.n != 0 && is_blank(line.p[line.n - 1])) line.n--;
        *out = line;
        if (line.n != 0 && line.p[0] != '#') return true;
    }
    return false;
}

static bool take_heading(struct bytes *text, unsigned *number)
{
    struct bytes line;
    return next_line(text, number, &line) && bytes_equal(line, BYTES_LIT(MASK_LIST_HEADING));
}

bool mask_text_is_list(struct bytes text) { return take_heading(&text, &(unsigned){0}); }

static bool take_word(struct parser *p, const char *word)
{
    const char *start = p->at + strspn(p->at, BLANKS);
    if (!bytes_equal(bytes_of(start, strcspn(start, BLANKS)), bytes_str(word))) return false;
    p->at = start + strlen(word);
    return true;
}

static bool take_character(struct parser *p, char c)
{
    p->at += strspn(p->at, BLANKS);
    if (*p->at != c) return false;
    p->at++;
    return true;
}

static bool is_at_end(const struct parser *p) { return p->at[strspn(p->at, BLANKS)] == 0; }

/* NULL if none follows. One without quotes ends before any of `stops`. */
static const char *take_name(struct parser *p, const char *stops)
{
    if (!take_character(p, '"')) {
        struct bytes name = bytes_of(p->at, strcspn(p->at, stops));
        p->at += name.n;
        return name.n != 0 ? arena_string(p->arena, name) : NULL;
    }
    struct buf name = {0};
    for (; *p->at != 0 && (p->at[0] != '"' || p->at[1] == '"'); p->at += *p->at == '"' ? 2 : 1)
        buf_put_u8(&name, (uint8_t)*p->at);
    const char *kept = take_character(p, '"') && name.n != 0 ? arena_string(p->arena, buf_view(&name)) : NULL;
    buf_deinit(&name);
    return kept;
}

static enum status refuse(const struct parser *p, const char *expected, const char *more)
{
    return error_set(p->err, ST_INVALID, "line %u of the mask: write %s%s%s", p->line, expected,
                     more != NULL ? " " : "", more != NULL ? more : "");
}

/* ---- entries and rules ---- */

static enum status parse_entry(struct parser *p, enum mask_kind kind)
{
    struct mask_object object = {kind, kind == MASK_TABLE || kind == MASK_LARGE_OBJECTS ? p->database : "", "", ""};
    if (kinds[kind].has_scope) object.scope = take_name(p, BLANKS ",\".");
    bool ok = !kinds[kind].has_scope || (object.scope != NULL && take_character(p, '.'));
    if (ok && kinds[kind].parts != NULL) object.name = take_name(p, BLANKS ",\"");
    if (!ok || object.name == NULL || !is_at_end(p)) return refuse(p, kinds[kind].word, kinds[kind].parts);
    struct mask_list *list = p->list;
    list->entries = arena_grow(p->arena, list->entries, list->count, sizeof *list->entries);
    list->entries[list->count++] = (struct mask_entry){object, .line = p->line};
    p->has_entry = true;
    return ST_OK;
}

static enum status add_rule(struct parser *p, struct mask_rule rule)
{
    if (!p->has_entry) return refuse(p, "the table, collection or other object before its rules", NULL);
    struct mask_entry *entry = &p->list->entries[p->list->count - 1];
    if (entry->rule_count == MASK_RULES_MAX)
        return error_set(p->err, ST_INVALID, "line %u of the mask: an object has at most %d rules", p->line,
                         MASK_RULES_MAX);
    if (entry->object.kind == MASK_LARGE_OBJECTS && rule.verb == MASK_REPLACE)
        return refuse(p, "keep or drop, because large objects can't be replaced", NULL);
    if (entry->object.kind == MASK_TOPIC && strcmp(rule.name, "key") != 0 && strcmp(rule.name, "value") != 0 &&
        strcmp(rule.name, "headers") != 0)
        return refuse(p, "key, value or headers, which are the parts of a topic's records", NULL);
    if (p->is_optional && !kinds[entry->object.kind].has_patterns)
        return refuse(p, "optional only before patterns", NULL);
    rule.is_optional = p->is_optional;
    entry->rules = arena_grow(p->arena, entry->rules, entry->rule_count, sizeof *entry->rules);
    entry->rules[entry->rule_count++] = rule;
    return ST_OK;
}

static enum status parse_names(struct parser *p, enum mask_verb verb)
{
    const char *word = mask_verb_word(verb);
    do {
        const char *name = take_name(p, BLANKS ",\"");
        enum status st = name != NULL ? add_rule(p, (struct mask_rule){verb, name, .line = p->line})
                                      : refuse(p, word, "NAME, NAME");
        if (st != ST_OK) return st;
    } while (take_character(p, ','));
    return is_at_end(p) ? ST_OK : refuse(p, word, "NAME, NAME");
}

static enum status parse_replacement(struct parser *p)
{
    const char *name = take_name(p, BLANKS ",\"");
    if (name == NULL || !take_word(p, "with") || is_at_end(p)) return refuse(p, "replace NAME with EXPRESSION", NULL);
    return add_rule(p, (struct mask_rule){MASK_REPLACE, name, p->at + strspn(p->at, BLANKS), p->line});
}

static enum status parse_line(struct parser *p)
{
    p->is_optional = take_word(p, "optional");
    if (take_word(p, "drop")) return parse_names(p, MASK_DROP);
    if (take_word(p, "replace")) return parse_replacement(p);
    if (p->is_optional) return refuse(p, "drop or replace after optional", NULL);
    if (take_word(p, "keep")) return parse_names(p, MASK_KEEP);
    for (enum mask_kind kind = 0; kind < MASK_KINDS; kind++)
        if (take_word(p, kinds[kind].word)) return parse_entry(p, kind);
    if (!take_word(p, "database"))
        return refuse(p, "keep, replace, drop, database, table, large-objects, cql, dynamodb, collection, keys,",
                      "topic or bucket");
    p->has_entry = false;
    p->database = take_name(p, BLANKS ",\"");
    return p->database != NULL && is_at_end(p) ? ST_OK : refuse(p, "database NAME", NULL);
}

static int compare_texts(const char *a, const char *b) { return strcmp(a != NULL ? a : "", b != NULL ? b : ""); }

static int compare_entries(const void *x, const void *y)
{
    const struct mask_object *a = &((const struct mask_entry *)x)->object, *b = &((const struct mask_entry *)y)->object;
    int order = (int)a->kind - (int)b->kind;
    if (order == 0) order = compare_texts(a->database, b->database);
    if (order == 0) order = compare_texts(a->scope, b->scope);
    return order != 0 ? order : compare_texts(a->name, b->name);
}

/* Here a dot sorts before all other characters, so that a field is next to its first part. */
static int compare_rules(const void *x, const void *y)
{
    const uint8_t *a = (const uint8_t *)((const struct mask_rule *)x)->name;
    const uint8_t *b = (const uint8_t *)((const struct mask_rule *)y)->name;
    for (; *a != 0 && *a == *b; a++) b++;
    return (*a == '.' ? 1 : 2 * *a) - (*b == '.' ? 1 : 2 * *b);
}

/* If "keep address" could stand beside "drop address.street", one of the two would not hold. */
static enum status check_rules_are_apart(struct mask_entry *entry, struct error *err)
{
    enum mask_kind kind = entry->object.kind;
    if (kinds[kind].has_patterns || entry->rule_count == 0) return ST_OK;
    qsort(entry->rules, entry->rule_count, sizeof *entry->rules, compare_rules);
    for (const struct mask_rule *rule = entry->rules + 1; rule < entry->rules + entry->rule_count; rule++) {
        size_t length = strlen(rule[-1].name);
        if (strncmp(rule[-1].name, rule->name, length) == 0 &&
            (rule->name[length] == 0 ||
             (rule->name[length] == '.' && (kind == MASK_COLLECTION || kind == MASK_DYNAMODB))))
            return error_set(err, ST_INVALID, "lines %u and %u of the mask both have a rule for \"%.200s\"",
                             MIN(rule[-1].line, rule->line), MAX(rule[-1].line, rule->line), rule->name);
    }
    return ST_OK;
}

enum status mask_list_parse(struct bytes text, struct arena *arena, struct mask_list *out, struct error *err)
{
    struct mask_list list = {0};
    struct parser p = {arena, &list, err, "cairn"};
    enum status st = ST_OK;
    if (text.n > MASK_LIST_BYTES_MAX)
        return error_set(err, ST_INVALID, "a mask's list has at most %d KiB", MASK_LIST_BYTES_MAX >> 10);
    if (!take_heading(&text, &p.line) || memchr(text.p, 0, text.n) != NULL)
        return error_set(err, ST_INVALID, "a mask's list is text that begins with the line '" MASK_LIST_HEADING "'");
    for (struct bytes line; st == ST_OK && next_line(&text, &p.line, &line);) {
        p.at = arena_string(arena, line);
        st = parse_line(&p);
    }
    if (st == ST_OK && list.count != 0) qsort(list.entries, list.count, sizeof *list.entries, compare_entries);
    for (size_t i = 0; st == ST_OK && i < list.count; i++) {
        struct mask_entry *entry = &list.entries[i];
        st = i == 0 || compare_entries(entry - 1, entry) != 0
                 ? check_rules_are_apart(entry, err)
                 : error_set(err, ST_INVALID, "lines %u and %u of the mask name the same object",
                             MIN(entry[-1].line, entry->line), MAX(entry[-1].line, entry->line));
    }
    if (st == ST_OK) *out = list;
    return st;
}

/* ---- the stored form ---- */

void mask_list_pack(struct bytes text, struct buf *out)
{
    ASSERT(text.n <= MASK_LIST_BYTES_MAX);
    size_t room = ZSTD_compressBound(text.n);
    buf_put_u8(out, 0);
    buf_put_u32(out, (uint32_t)text.n);
    size_t size = ZSTD_compress(buf_extend(out, room), room, text.p, text.n, COMPRESSION_LEVEL);
    ASSERT(!ZSTD_isError(size));
    out->n -= room - size;
}

bool mask_is_packed_list(struct bytes stored) { return stored.n > PACKED_HEAD_BYTES && stored.p[0] == 0; }

enum status mask_list_unpack(struct bytes stored, struct arena *arena, struct mask_list *out, struct error *err)
{
    size_t length = mask_is_packed_list(stored) ? get_u32(stored.p + 1) : SIZE_MAX;
    uint8_t *text = length <= MASK_LIST_BYTES_MAX ? arena_alloc(arena, length + 1) : NULL;
    if (text == NULL ||
        ZSTD_decompress(text, length, stored.p + PACKED_HEAD_BYTES, stored.n - PACKED_HEAD_BYTES) != length)
        return error_set(err, ST_CORRUPT, "the branch's mask can't be decoded");
    return mask_list_parse(bytes_of(text, length), arena, out, err);
}

/* ---- questions ---- */

struct mask_entry *mask_list_find(const struct mask_list *list, struct mask_object object)
{
    if (list->count == 0) return NULL;
    struct mask_entry *entry = bsearch(&(struct mask_entry){object}, list->entries, list->count, sizeof *entry,
                                       compare_entries);
    if (entry != NULL) entry->is_found = true;
    return entry;
}

const struct mask_rule *mask_rule_named(const struct mask_entry *entry, struct bytes name)
{
    for (size_t i = 0; entry != NULL && i < entry->rule_count; i++)
        if (bytes_equal(bytes_str(entry->rules[i].name), name)) return &entry->rules[i];
    return NULL;
}

const struct mask_rule *mask_rule_matching(const struct mask_entry *entry, struct bytes name)
{
    for (size_t i = 0; entry != NULL && i < entry->rule_count; i++)
        if (kv_glob(bytes_str(entry->rules[i].name), name)) return &entry->rules[i];
    return NULL;
}

bool mask_has_patterns(const struct mask_entry *entry) { return kinds[entry->object.kind].has_patterns; }

/* "keep a:*" before "drop *" is an exception to the second. Before "drop *:token" it is none, and nothing says which is to win. */
const struct mask_rule *mask_apply_patterns(const struct mask_entry *entry, struct bytes name)
{
    const struct mask_rule *first = mask_rule_matching(entry, name);
    if (first == NULL) return NULL;
    struct mask_rule *rule = &entry->rules[first - entry->rules];
    rule->matches++;
    while (first->verb == MASK_KEEP && ++rule < entry->rules + entry->rule_count) {
        if (!kv_glob(bytes_str(rule->name), name)) continue;
        if (rule->verb != MASK_KEEP && !mask_pattern_covers(rule->name, first->name)) rule->overruled_by = first;
        if (rule->verb != MASK_KEEP) break;
    }
    return first;
}

void mask_forget_matches(const struct mask_list *list)
{
    for (const struct mask_entry *entry = list->entries; entry < list->entries + list->count; entry++)
        for (struct mask_rule *rule = entry->rules; rule < entry->rules + entry->rule_count; rule++) {
            rule->matches = 0;
            rule->overruled_by = NULL;
        }
}

/* ---- printing ---- */

static void put_name(const char *name, const char *stops, struct buf *out)
{
    bool is_plain = name[strcspn(name, stops)] == 0;
    if (!is_plain) buf_put_u8(out, '"');
    for (const char *c = name; *c != 0; c++) {
        if (*c == '"') buf_put_u8(out, '"');
        buf_put_u8(out, *c == '\n' ? '?' : (uint8_t)*c); /* a name must not begin another rule */
    }
    if (!is_plain) buf_put_u8(out, '"');
}

const char *mask_verb_word(enum mask_verb verb)
{
    return verb == MASK_KEEP ? "keep" : verb == MASK_DROP ? "drop" : "replace";
}

void mask_put_name(const char *name, struct buf *out) { put_name(name, BLANKS ",\"", out); }

void mask_put_object(struct mask_object object, struct buf *out)
{
    buf_printf(out, "%s%s", kinds[object.kind].word, kinds[object.kind].parts != NULL ? " " : "");
    if (kinds[object.kind].has_scope) {
        put_name(object.scope, BLANKS ",\".", out);
        buf_put_u8(out, '.');
    }
    if (kinds[object.kind].parts != NULL) mask_put_name(object.name, out);
}
