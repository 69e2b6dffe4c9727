/* lifecycle.c - a bucket's lifecycle rules, and when they make something due.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A rule is stored as its fields in the order of the struct: numbers as varints, and texts after their length. */
#include "blob/files/lifecycle.h"

#include "base/hex.h"

void transition_put(struct buf *list, const struct transition *transition)
{
    buf_put_u8(list, transition->to);
    buf_put_u8(list, transition->is_of_noncurrent);
    buf_put_u8(list, transition->has_date);
    buf_put_varint(list, transition->when);
    buf_put_varint(list, transition->noncurrent_kept);
}

bool transition_next(struct bytes *list, struct transition *out)
{
    struct reader r = reader_of(*list);
    out->to = reader_u8(&r);
    out->is_of_noncurrent = reader_u8(&r) != 0;
    out->has_date = reader_u8(&r) != 0;
    out->when = reader_varint(&r);
    out->noncurrent_kept = reader_varint(&r);
    if (r.failed || (out->to >= STORAGE_CLASS_COUNT && out->to != TO_GLACIER && out->to != TO_DEEP_ARCHIVE))
        return false;
    *list = bytes_of(r.p, reader_left(&r));
    return true;
}

void lifecycle_put(struct buf *rules, const struct lifecycle_rule *rule)
{
    const uint64_t numbers[] = {rule->size_above,      rule->size_below,      rule->days,       rule->date_ms,
                                rule->noncurrent_days, rule->noncurrent_kept, rule->upload_days};
    buf_put_varint(rules, rule->flags);
    buf_put_lp(rules, rule->id);
    buf_put_lp(rules, rule->prefix);
    buf_put_lp(rules, rule->tags);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(rules, numbers[i]);
    if ((rule->flags & RULE_HAS_TRANSITIONS) != 0) buf_put_lp(rules, rule->transitions);
}

bool lifecycle_next(struct bytes *rules, struct lifecycle_rule *out)
{
    uint64_t *const numbers[] = {&out->size_above,      &out->size_below,      &out->days,       &out->date_ms,
                                 &out->noncurrent_days, &out->noncurrent_kept, &out->upload_days};
    if (rules->n == 0) return false;
    struct reader r = reader_of(*rules);
    out->flags = reader_varint(&r);
    out->id = reader_lp(&r);
    out->prefix = reader_lp(&r);
    out->tags = reader_lp(&r);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) *numbers[i] = reader_varint(&r);
    out->transitions = (out->flags & RULE_HAS_TRANSITIONS) != 0 ? reader_lp(&r) : (struct bytes){0};
    if (r.failed) return false;
    *rules = bytes_of(r.p, reader_left(&r));
    return true;
}

struct bytes lifecycle_rules_of(const struct bucket *bucket, struct buf *out)
{
    const char *hex = pairs_get(bucket->root.attributes, BUCKET_LIFECYCLE);
    size_t size = hex != NULL ? strlen(hex) / 2 : 0;
    buf_clear(out);
    if (size != 0 && !hex_parse(bytes_str(hex), buf_extend(out, size), size)) buf_clear(out);
    return buf_view(out);
}

const char *lifecycle_text(struct bytes rules, struct buf *out)
{
    buf_clear(out);
    hex_format(rules, (char *)buf_extend(out, 2 * rules.n + 1));
    return (const char *)out->p;
}

static struct bytes take_tag(struct bytes *list)
{
    const uint8_t *end = memchr(list->p, '&', list->n);
    struct bytes tag = bytes_of(list->p, end != NULL ? (size_t)(end - list->p) : list->n);
    size_t used = tag.n + (end != NULL);
    *list = bytes_of(list->p + used, list->n - used);
    return tag;
}

static bool has_tags(const struct file *file, struct bytes wanted)
{
    const char *stored = pairs_get(file->attributes, FILE_ATTRIBUTE_TAGS);
    bool found = true;
    while (found && wanted.n != 0) {
        struct bytes tag = take_tag(&wanted), own = bytes_str(stored != NULL ? stored : "");
        for (found = false; !found && own.n != 0;) found = bytes_equal(take_tag(&own), tag);
    }
    return found;
}

static bool applies(const struct lifecycle_rule *rule, const struct lifecycle_subject *subject)
{
    uint64_t size = subject->file->size;
    if ((rule->flags & RULE_ENABLED) == 0) return false;
    if (rule->prefix.n != 0 && strncmp(subject->path, (const char *)rule->prefix.p, rule->prefix.n) != 0) return false;
    if ((rule->flags & RULE_HAS_SIZE_ABOVE) != 0 && size <= rule->size_above) return false;
    if ((rule->flags & RULE_HAS_SIZE_BELOW) != 0 && size >= rule->size_below) return false;
    return rule->tags.n == 0 || subject->tags_unknown || has_tags(subject->file, rule->tags);
}

static uint64_t after_days(uint64_t since_ms, uint64_t days, uint64_t day_ms)
{
    uint64_t day, due_ms;
    if (days == 0 || __builtin_add_overflow(since_ms / day_ms + (since_ms % day_ms != 0), days, &day) ||
        __builtin_mul_overflow(day, day_ms, &due_ms))
        return LIFECYCLE_NEVER;
    return due_ms;
}

static uint64_t due_by(const struct lifecycle_rule *rule, uint64_t day_ms, const struct lifecycle_subject *subject)
{
    const struct file *file = subject->file;
    if (subject->kind == SUBJECT_UPLOAD) return after_days(file->modified_ms, rule->upload_days, day_ms);
    if (subject->kind == SUBJECT_NONCURRENT)
        return subject->newer >= rule->noncurrent_kept
                   ? after_days(file->version.replaced_ms, rule->noncurrent_days, day_ms)
                   : LIFECYCLE_NEVER;
    if (subject->kind == SUBJECT_LONE_MARKER && (rule->flags & RULE_EXPIRES_MARKERS) != 0) return 0;
    return (rule->flags & RULE_HAS_DATE) != 0 ? rule->date_ms : after_days(file->modified_ms, rule->days, day_ms);
}

uint64_t lifecycle_due_ms(struct bytes rules, uint64_t day_ms, const struct lifecycle_subject *subject,
                          struct lifecycle_rule *out_rule)
{
    uint64_t earliest_ms = LIFECYCLE_NEVER;
    for (struct lifecycle_rule rule; lifecycle_next(&rules, &rule);) {
        uint64_t due_ms = applies(&rule, subject) ? due_by(&rule, day_ms, subject) : LIFECYCLE_NEVER;
        if (due_ms >= earliest_ms) continue;
        earliest_ms = due_ms;
        *out_rule = rule;
    }
    return earliest_ms;
}

static uint64_t transition_due_ms(const struct transition *t, uint64_t day_ms, const struct lifecycle_subject *subject)
{
    const struct file *file = subject->file;
    if (subject->kind != (t->is_of_noncurrent ? SUBJECT_NONCURRENT : SUBJECT_CURRENT) ||
        (t->is_of_noncurrent && subject->newer < t->noncurrent_kept))
        return LIFECYCLE_NEVER;
    if (t->has_date) return t->when;
    uint64_t since_ms = t->is_of_noncurrent ? file->version.replaced_ms : file->modified_ms;
    return t->when == 0 ? since_ms : after_days(since_ms, t->when, day_ms);
}

/* Of two that came due together, one that keeps the content on the nodes wins. Clients would not read a file of the two archive
 * classes, so it gets the class that S3 has for archives which can be read at once. */
bool lifecycle_due_class(struct bytes rules, uint64_t day_ms, uint64_t now_ms, const struct lifecycle_subject *subject,
                         enum storage_class *out, bool *out_needs_tags)
{
    uint64_t latest_ms = 0;
    bool found = false;
    *out_needs_tags = false;
    for (struct lifecycle_rule rule; lifecycle_next(&rules, &rule);) {
        if (rule.transitions.n == 0 || !applies(&rule, subject)) continue;
        for (struct transition t; transition_next(&rule.transitions, &t);) {
            uint64_t due_ms = transition_due_ms(&t, day_ms, subject);
            if (due_ms > now_ms) continue;
            *out_needs_tags = *out_needs_tags || rule.tags.n != 0;
            if (found && (due_ms < latest_ms || (due_ms == latest_ms && t.to != CLASS_STANDARD))) continue;
            *out = t.to < STORAGE_CLASS_COUNT ? (enum storage_class)t.to : CLASS_GLACIER_IR;
            latest_ms = due_ms;
            found = true;
        }
    }
    return found;
}
