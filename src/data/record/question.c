/* question.c - see question.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   parts, since_ms, step_ms, until_ms, earlier_ms, query_id, kinds, project, sight: varints | word lp | user lp */
#include "data/record/question.h"

#include <ctype.h>
#include <strings.h>

#include "base/status.h"

void record_question_put(const struct record_question *q, struct buf *out)
{
    const uint64_t numbers[] = {q->parts,
                                q->intervals.since_ms,
                                q->intervals.step_ms,
                                q->until_ms,
                                q->earlier_ms,
                                q->query_id,
                                q->kinds,
                                q->project,
                                q->sight};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(out, numbers[i]);
    buf_put_lp(out, q->word);
    buf_put_lp(out, q->user);
}

bool record_question_get(struct bytes encoded, struct record_question *out)
{
    struct reader in = reader_of(encoded);
    struct record_question q = {.parts = (uint32_t)reader_varint(&in)};
    q.intervals.since_ms = reader_varint(&in);
    q.intervals.step_ms = reader_varint(&in);
    q.until_ms = reader_varint(&in);
    q.earlier_ms = reader_varint(&in);
    q.query_id = reader_varint(&in);
    uint64_t kinds = reader_varint(&in);
    q.project = (uint32_t)reader_varint(&in);
    uint64_t sight = reader_varint(&in);
    q.word = reader_lp(&in);
    q.user = reader_lp(&in);
    if (in.failed || kinds > EVENTS_OF_JOBS || sight > SEES_ALL_PROJECTS) return false;
    q.kinds = (enum record_event_kinds)kinds;
    q.sight = (enum record_sight)sight;
    *out = q;
    return true;
}

static bool is_in_name(uint8_t byte) { return byte >= 0x80 || byte == '_' || isalnum(byte); }

bool record_has_word(struct bytes text, struct bytes word)
{
    for (size_t at = 0; word.n != 0 && at + word.n <= text.n; at++)
        if ((at == 0 || !is_in_name(text.p[at - 1])) && (at + word.n == text.n || !is_in_name(text.p[at + word.n])) &&
            strncasecmp((const char *)text.p + at, (const char *)word.p, word.n) == 0)
            return true;
    return false;
}

static bool is_about_cluster(const struct record_row *row)
{
    return row->project == RECORD_EVERY_PROJECT || row->partition != 0;
}

static bool may_see(const struct record_question *q, const struct record_row *row)
{
    if (q->sight == SEES_ALL_PROJECTS) return true;
    if (row->project != q->project && row->project != RECORD_EVERY_PROJECT) return false;
    if (q->sight == SEES_PROJECT) return true;
    return is_about_cluster(row) ? q->sight == SEES_CLUSTER : row->user.n != 0 && bytes_equal(row->user, q->user);
}

static bool is_of_kinds(enum record_event_kinds kinds, const struct record_row *row)
{
    if (row->part != RECORD_EVENT || kinds == EVENTS_ALL) return true;
    bool is_of_job = bytes_equal(row->name, BYTES_LIT(RECORD_JOB_FAILED));
    return kinds == EVENTS_OF_JOBS ? is_of_job : !is_of_job && !is_about_cluster(row);
}

bool record_question_chooses(const struct record_question *q, const struct record_row *row)
{
    return (q->parts & RECORD_PART(row->part)) != 0 && row->first_ms <= q->until_ms &&
           !record_is_before(row, record_question_first_ms(q)) && (q->query_id == 0 || row->query_id == q->query_id) &&
           may_see(q, row) && is_of_kinds(q->kinds, row) &&
           (q->word.n == 0 || record_has_word(row->object, q->word) || record_has_word(row->text, q->word));
}
