/* ltree.c - reads paths and their patterns, and matches one against the other.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/ltree.h"

#include <unicode/uchar.h>

#include "base/mem.h"
#include "base/status.h"
#include "scalar/value/charset.h"
#include "scalar/value/citext.h"

enum { LABEL_CHARACTERS_MAX = 255 };

bool ltree_next_part(struct bytes *rest, uint8_t separator, struct bytes *out)
{
    if (rest->n == 0) return false;
    const uint8_t *end = memchr(rest->p, separator, rest->n);
    *out = bytes_of(rest->p, end != NULL ? (size_t)(end - rest->p) : rest->n);
    *rest = text_from(*rest, out->n + (end != NULL));
    return true;
}

size_t ltree_depth(struct bytes path)
{
    size_t count = path.n != 0;
    for (size_t i = 0; i < path.n; i++) count += path.p[i] == '.';
    return count;
}

/* ---- reading ---- */

static bool syntax_error(struct sql_context *context, const char *type)
{
    return sql_fail(context->error, "42601", "%s syntax error", type);
}

static bool check_label(struct sql_context *context, const char *type, struct bytes label)
{
    size_t count = 0;
    for (size_t at = 0; at < label.n; at += utf8_width(label.p[at])) {
        UChar32 character = (UChar32)utf8_decode(label.p + at);
        if (character != '_' && !u_hasBinaryProperty(character, UCHAR_POSIX_ALNUM)) return syntax_error(context, type);
        if (++count > LABEL_CHARACTERS_MAX) return sql_fail(context->error, "42622", "label string is too long");
    }
    return (count != 0 || syntax_error(context, type)) && sql_work(context, 8 * label.n);
}

static bool check_levels(struct sql_context *context, const char *type, struct bytes text)
{
    if (text.n != 0 && text.p[text.n - 1] == '.') return syntax_error(context, type);
    return ltree_depth(text) <= LTREE_LEVELS_MAX ||
           sql_fail(context->error, "54000", "an %s has at most %d levels", type, LTREE_LEVELS_MAX);
}

static bool ltree_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    if (!check_levels(context, "ltree", text)) return false;
    for (struct bytes rest = text, label; ltree_next_part(&rest, '.', &label);)
        if (!check_label(context, "ltree", label)) return false;
    *out = value_bytes(text);
    return true;
}

/* One level of a pattern: `*`, or `!a|b`, with a count in braces or without. */
struct level {
    bool any, negated, counted;
    struct bytes choices;
    size_t low, high;
};

struct choice {
    struct bytes label;
    bool by_words, caseless, prefix;
};

static size_t take_number(struct bytes *text, size_t otherwise)
{
    size_t number = 0, at = 0;
    for (; at < text->n && ascii_is_digit(text->p[at]); at++)
        number = MIN(number * 10 + (size_t)(text->p[at] - '0'), (size_t)LTREE_LEVELS_MAX + 1);
    *text = text_from(*text, at);
    return at != 0 ? number : otherwise;
}

static bool take_byte(struct bytes *text, uint8_t wanted)
{
    if (text->n == 0 || text->p[0] != wanted) return false;
    *text = text_from(*text, 1);
    return true;
}

/* False if it is malformed. The choices are not looked at. */
static bool read_level(struct bytes text, struct level *out)
{
    *out = (struct level){.low = 1, .high = 1};
    out->counted = text.n != 0 && memchr(text.p, '{', text.n) != NULL;
    out->negated = take_byte(&text, '!');
    if (!ltree_next_part(&text, '{', &out->choices) || out->choices.n == 0) return false;
    out->any = !out->negated && bytes_equal(out->choices, BYTES_LIT("*"));
    if (out->any) out->low = 0, out->high = LTREE_LEVELS_MAX;
    if (!out->counted) return true;
    if (take_byte(&text, '}')) return false;
    out->low = take_number(&text, 0);
    out->high = take_byte(&text, ',') ? take_number(&text, LTREE_LEVELS_MAX) : out->low;
    return bytes_equal(text, BYTES_LIT("}"));
}

static struct choice read_choice(struct bytes text)
{
    struct choice choice = {text};
    for (; choice.label.n != 0; choice.label.n--) {
        uint8_t last = text.p[choice.label.n - 1];
        if (last == '%') choice.by_words = true;
        else if (last == '@') choice.caseless = true;
        else if (last == '*') choice.prefix = true;
        else break;
    }
    return choice;
}

static void put_count(struct level level, struct buf *out)
{
    bool unbounded = level.high == LTREE_LEVELS_MAX;
    if (!level.counted || (level.any && level.low == 0 && unbounded)) return;
    buf_put_u8(out, '{');
    if (level.low != 0 || level.high == 0) buf_printf(out, "%zu", level.low);
    if (level.low != level.high) buf_put_u8(out, ',');
    if (level.low != level.high && !unbounded) buf_printf(out, "%zu", level.high);
    buf_put_u8(out, '}');
}

static bool put_level(struct sql_context *context, struct bytes text, struct buf *out)
{
    struct level level;
    if (!read_level(text, &level) || level.choices.p[level.choices.n - 1] == '|')
        return syntax_error(context, "lquery");
    if (MAX(level.low, level.high) > LTREE_LEVELS_MAX)
        return sql_fail(context->error, "54000", "a limit in an lquery is at most %d", LTREE_LEVELS_MAX);
    if (level.low > level.high) return syntax_error(context, "lquery");
    buf_put_text(out, level.any ? "*" : level.negated ? "!" : "");
    for (struct bytes part; !level.any && ltree_next_part(&level.choices, '|', &part);) {
        struct choice choice = read_choice(part);
        if (!check_label(context, "lquery", choice.label)) return false;
        buf_put_bytes(out, choice.label);
        buf_printf(out, "%s%s%s%s", choice.by_words ? "%" : "", choice.caseless ? "@" : "", choice.prefix ? "*" : "",
                   level.choices.n != 0 ? "|" : "");
    }
    put_count(level, out);
    return true;
}

static bool lquery_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct buf written = {0};
    bool ok = (text.n != 0 || syntax_error(context, "lquery")) && check_levels(context, "lquery", text);
    for (struct bytes level; ok && ltree_next_part(&text, '.', &level);) {
        ok = put_level(context, level, &written);
        if (text.n != 0) buf_put_u8(&written, '.');
    }
    return value_from_buf(context, ok, &written, out);
}

/* The binary format is the version, 1, and the text. */
static bool receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    if (reader_u8(in) != 1) return sql_fail(context->error, "22P03", "unsupported ltree version number");
    struct bytes text = reader_bytes(in, reader_left(in));
    return client_text_receive(context, &text) && type_io_of(type)->parse(context, type, text, out);
}

static bool send_versioned(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    buf_put_u8(out, 1);
    buf_put_bytes(out, value_view(value));
    return client_text_send(context, out, out->n - value.n);
}

const struct type_io ltree_io = {ltree_parse, NULL, receive, send_versioned};
const struct type_io lquery_io = {lquery_parse, NULL, receive, send_versioned, .unordered = true};

/* ---- matching ---- */

/* The two cases of a letter may differ in their number of bytes. Before edition 2, a prefix was measured in bytes. */
static bool word_matches(struct choice choice, struct bytes wanted, struct bytes word, enum edition edition)
{
    if (choice.prefix && choice.caseless && edition >= EDITION_2) word.n = utf8_offset(word, utf8_length(wanted));
    else if (choice.prefix && word.n > wanted.n) word = utf8_clip(word, wanted.n);
    return choice.caseless ? citext_compare(wanted, word) == 0 : bytes_equal(wanted, word);
}

static bool choice_matches(struct choice choice, struct bytes label, enum edition edition)
{
    if (!choice.by_words) return word_matches(choice, choice.label, label, edition);
    for (struct bytes wanted; ltree_next_part(&choice.label, '_', &wanted);) {
        bool found = wanted.n == 0;
        for (struct bytes rest = label, word; !found && ltree_next_part(&rest, '_', &word);)
            found = word_matches(choice, wanted, word, edition);
        if (!found) return false;
    }
    return true;
}

static bool level_takes(struct sql_context *context, struct level level, struct bytes label, bool *out)
{
    bool found = level.any;
    for (struct bytes part; !found && ltree_next_part(&level.choices, '|', &part);) {
        if (!sql_work(context, 16 + part.n * label.n)) return false;
        found = choice_matches(read_choice(part), label, context->edition);
    }
    *out = found != level.negated;
    return sql_work(context, 16 + label.n);
}

/* before[i] says that the earlier levels can use up exactly i labels, and after[i] the same with this level. Of the places
 * where the level could begin, the last is the best: it needs the fewest labels to match. */
static bool advance(struct sql_context *context, struct level level, struct bytes path, const bool *before, bool *after)
{
    size_t first_allowed = 0, begin = SIZE_MAX;
    for (size_t end = 0;; end++) {
        if (end >= level.low && before[end - level.low]) begin = end - level.low;
        after[end] = begin != SIZE_MAX && begin >= first_allowed && end - begin <= level.high;
        struct bytes label;
        bool taken;
        if (!ltree_next_part(&path, '.', &label)) return true;
        if (!level_takes(context, level, label, &taken)) return false;
        if (!taken) first_allowed = end + 1;
    }
}

bool ltree_matches(struct sql_context *context, struct bytes path, struct bytes pattern, bool *out)
{
    size_t depth = ltree_depth(path);
    bool *reached = mem_zalloc(2 * (depth + 1)), *before = reached, *after = reached + depth + 1, ok = true;
    before[0] = true;
    struct level level;
    for (struct bytes text; ok && ltree_next_part(&pattern, '.', &text) && read_level(text, &level);) {
        ok = advance(context, level, path, before, after);
        memcpy(before, after, depth + 1);
    }
    *out = before[depth];
    mem_free(reached);
    return ok;
}
