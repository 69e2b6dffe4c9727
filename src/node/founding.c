/* founding.c - see founding.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * MESH_EMPTY:       format u8 | founds u8 | lp address of the caller
 * MESH_EMPTY_REPLY: format u8 | state u8 | lists the caller u8 | uuid 16 */
#include "node/founding.h"

#include "base/mutation.h"

#define FORMAT 1

void founding_question_encode(const struct founding_question *question, struct buf *out)
{
    buf_put_u8(out, FORMAT);
    buf_put_u8(out, question->founds);
    buf_put_lp(out, bytes_str(question->address));
}

bool founding_question_decode(struct bytes body, struct founding_question *out)
{
    struct reader r = reader_of(body);
    uint8_t format = reader_u8(&r), founds = reader_u8(&r);
    struct bytes address = reader_lp(&r);
    if (!reader_done(&r) || format != FORMAT || address.n == 0 || address.n >= sizeof out->address) return false;
    *out = (struct founding_question){.founds = founds != 0};
    memcpy(out->address, address.p, address.n);
    return true;
}

void founding_answer_encode(const struct founding_answer *answer, struct buf *out)
{
    buf_put_u8(out, FORMAT);
    buf_put_u8(out, (uint8_t)answer->state);
    buf_put_u8(out, answer->lists_caller);
    buf_put(out, answer->uuid, sizeof answer->uuid);
}

bool founding_answer_decode(struct bytes body, struct founding_answer *out)
{
    struct reader r = reader_of(body);
    uint8_t format = reader_u8(&r), state = reader_u8(&r), lists_caller = reader_u8(&r);
    struct bytes uuid = reader_bytes(&r, sizeof out->uuid);
    if (!reader_done(&r) || format != FORMAT || state > FOUNDING_EXPECTED) return false;
    *out = (struct founding_answer){state, lists_caller != 0};
    memcpy(out->uuid, uuid.p, uuid.n);
    return true;
}

void founding_init(struct founding *f, const uint8_t own_uuid[16], size_t count)
{
    ASSERT(count != 0 && count <= ADDRESS_LIST_MAX);
    *f = (struct founding){.count = count, .missing = count, .round = 1, .all_list_it = true};
    memcpy(f->own_uuid, own_uuid, sizeof f->own_uuid);
}

static enum founding_obstacle judge(struct founding *f, size_t entry, const struct founding_answer *answer)
{
    if (answer == NULL) return MUTATION("init_skips_silent_nodes") ? OBSTACLE_NONE : OBSTACLE_SILENT;
    bool is_itself = memcmp(answer->uuid, f->own_uuid, sizeof f->own_uuid) == 0;
    f->lists_itself = f->lists_itself || is_itself;
    f->all_list_it = f->all_list_it && answer->lists_caller;
    if (answer->state == FOUNDING_MEMBER) return OBSTACLE_MEMBER;
    if (answer->state == FOUNDING_EXPECTED) return OBSTACLE_EXPECTED;
    if (answer->state == FOUNDING_UNDER_WAY && !is_itself && !MUTATION("inits_overlap")) return OBSTACLE_OTHER_INIT;
    if (f->round == 1) memcpy(f->uuids[entry], answer->uuid, sizeof answer->uuid);
    return memcmp(f->uuids[entry], answer->uuid, sizeof answer->uuid) == 0 ? OBSTACLE_NONE : OBSTACLE_CHANGED;
}

enum founding_step founding_hear(struct founding *f, size_t entry, const struct founding_answer *answer)
{
    ASSERT(entry < f->count);
    ASSERT(f->missing != 0);
    enum founding_obstacle obstacle = judge(f, entry, answer);
    if (obstacle > f->obstacle) {
        f->obstacle = obstacle;
        f->obstacle_at = entry;
    }
    if (--f->missing != 0) return FOUNDING_WAIT;
    if (f->obstacle == OBSTACLE_NONE && !f->lists_itself && !f->all_list_it) f->obstacle = OBSTACLE_NOT_LISTED;
    if (f->obstacle != OBSTACLE_NONE) return FOUNDING_REFUSE;
    if (f->round++ == 2) return FOUNDING_GO;
    f->missing = f->count;
    return FOUNDING_ASK_AGAIN;
}

size_t founding_node_count(const struct founding *f)
{
    size_t nodes = f->lists_itself ? 0 : 1;
    for (size_t i = 0; i < f->count; i++) {
        size_t first = 0;
        while (memcmp(f->uuids[first], f->uuids[i], sizeof f->uuids[i]) != 0) first++;
        nodes += first == i;
    }
    return nodes;
}

bool founding_was_mistaken(uint64_t founded_ns, uint64_t now_ns, bool has_peers)
{
    return founded_ns != 0 && now_ns - founded_ns < FOUNDING_DOUBT_NS && !has_peers;
}
