/* team_links.c - carries the messages of a team over a mesh that loses, repeats and reorders.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A link is one channel between two members. Messages are cut into numbered frames, each with a byte of enum frame_kind before it.
 * A sender is at most WINDOW_FRAMES ahead of what its receiver has taken, and keeps each frame until then.
 *   TEAM_FRAME    the sequence is its number.
 *   TEAM_TAKEN    all frames before the sequence have been taken.
 *   TEAM_MISSING  the same, from a receiver that has waited for the next one. The sender repeats its window, and answers with a
 *                 TEAM_TAKEN of its own, so that the receiver can tell a slow member from one that it can't reach. */
#include "base/buf_array.h"
#include "base/mem.h"
#include "sql/distribute/team_internal.h"

#define MISSING_NS (200 * NS_PER_MS)

enum { WINDOW_FRAMES = 4, WINDOWS_BYTES = 8 << 20, FRAME_BYTES_MAX = 256 << 10, HELD_BYTES_MAX = 32 << 20 };
enum frame_kind { FRAME_PART, FRAME_LAST_PART, FRAME_CLOSE };

struct sent_frame {
    uint8_t *bytes; /* NULL: it lies in the file */
    size_t size;
    struct spill_block block; /* of the file */
};

struct link_end {
    uint32_t channel;
    size_t peer;

    struct buf frames; /* to the peer, from number `taken` on */
    uint32_t taken, sent;
    bool is_to_load;

    struct buf arrived[WINDOW_FRAMES]; /* from the peer, by their number; empty: not yet */
    uint32_t next;
    struct buf message; /* its parts so far */
    bool is_closed;
};

struct channel {
    struct link_end *links[TEAM_MEMBERS_MAX];
    size_t turn; /* whose messages are looked for first */
};

static struct channel *channel_of(struct team *team, uint32_t number)
{
    struct channel *channel = map_get(&team->channels, (uint64_t)number + 1);
    if (channel == NULL) map_set(&team->channels, (uint64_t)number + 1, channel = mem_zalloc(sizeof *channel));
    return channel;
}

static struct link_end *link_of(struct team *team, uint32_t channel, size_t peer)
{
    struct link_end **link = &channel_of(team, channel)->links[peer];
    if (*link == NULL) *link = mem_copy(&(struct link_end){channel, peer}, sizeof **link);
    return *link;
}

static size_t frame_count(const struct link_end *link) { return BUF_COUNT(link->frames, struct sent_frame); }

static struct sent_frame *frame_at(const struct link_end *link, uint32_t number)
{
    return &BUF_ITEMS(link->frames, struct sent_frame)[number - link->taken];
}

static size_t frame_bytes(const struct team *team)
{
    return MIN(WINDOWS_BYTES / WINDOW_FRAMES / team->size, (size_t)FRAME_BYTES_MAX);
}

size_t team_message_bytes(const struct team *team) { return frame_bytes(team) / 4 * 3; }

static void drop_frames(struct team *team, struct link_end *link, size_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct sent_frame *frame = frame_at(link, link->taken + i);
        if (frame->bytes != NULL) team->held_bytes -= frame->size;
        mem_free(frame->bytes);
    }
    if (count != 0) buf_consume(&link->frames, count * sizeof(struct sent_frame));
    link->taken += (uint32_t)count;
}

void team_links_free(struct team *team)
{
    uint64_t number;
    void *channel;
    for (size_t at = 0; map_each(&team->channels, &at, &number, &channel);) {
        for (size_t peer = 0; peer < TEAM_MEMBERS_MAX; peer++) {
            struct link_end *link = ((struct channel *)channel)->links[peer];
            if (link == NULL) continue;
            drop_frames(team, link, frame_count(link));
            buf_deinit(&link->frames);
            for (size_t i = 0; i < WINDOW_FRAMES; i++) buf_deinit(&link->arrived[i]);
            buf_deinit(&link->message);
            mem_free(link);
        }
        mem_free(channel);
    }
    map_deinit(&team->channels);
    spill_file_clear(team->service->data, &team->file);
    buf_deinit(&team->to_load);
    buf_deinit(&team->received);
}

/* ---- sending ---- */

static void load_frames(void *ctx);

static void post_frame(struct team *team, const struct link_end *link, uint32_t number)
{
    const struct sent_frame *frame = frame_at(link, number);
    team_post(team, link->peer,
              (struct message){MESSAGE_TEAM_FRAME, .exchange = link->channel, .sequence = number,
                               .body = bytes_of(frame->bytes, frame->size)});
}

static void fill_window(struct team *team, struct link_end *link)
{
    uint32_t end = link->taken + (uint32_t)MIN(frame_count(link), (size_t)WINDOW_FRAMES);
    while (link->sent < end && frame_at(link, link->sent)->bytes != NULL) post_frame(team, link, link->sent++);
    if (link->sent == end || link->is_to_load) return;
    link->is_to_load = true;
    buf_put(&team->to_load, (const void *)&link, sizeof(void *));
    if (team->is_loading) return;
    team->is_loading = true;
    team->references++;
    data_spawn(team->service->data, load_frames, team);
}

static void fail_file(struct team *team, enum status st, const struct error *cause)
{
    struct sql_error error = {0};
    sql_error_set(&error, st == ST_STOPPED ? "57P01" : "53100", "%s", cause->text);
    team_fail(team, &error);
}

/* A frame that has not been sent can't be taken, so link->sent stays while it is read. */
static void load_frames(void *ctx)
{
    struct team *team = ctx;
    while (team->to_load.n != 0 && !team->failed) {
        struct link_end *link = BUF_ITEMS(team->to_load, struct link_end *)[0];
        struct sent_frame frame = *frame_at(link, link->sent);
        struct error cause;
        buf_consume(&team->to_load, sizeof(void *));
        frame.bytes = mem_alloc(frame.size);
        enum status st = spill_file_read(data_spill_place(team->service->data), &team->file, frame.block, frame.bytes,
                                         &cause);
        if (st != ST_OK) {
            mem_free(frame.bytes);
            fail_file(team, st, &cause);
            break;
        }
        *frame_at(link, link->sent) = frame;
        team->held_bytes += frame.size;
        link->is_to_load = false;
        fill_window(team, link);
    }
    team->is_loading = false;
    team_unref(team);
}

static bool add_frame(struct team *team, struct link_end *link, enum frame_kind kind, struct bytes part,
                      struct sql_error *err)
{
    struct sent_frame frame = {mem_alloc(1 + part.n), 1 + part.n};
    frame.bytes[0] = (uint8_t)kind;
    if (part.n != 0) memcpy(frame.bytes + 1, part.p, part.n);
    if (team->held_bytes > HELD_BYTES_MAX && frame_count(link) >= WINDOW_FRAMES) {
        struct error cause;
        enum status st = spill_file_write(data_spill_place(team->service->data), &team->file,
                                          bytes_of(frame.bytes, frame.size), &frame.block, &cause);
        if (st != ST_OK) fail_file(team, st, &cause);
        mem_free(frame.bytes);
        frame.bytes = NULL;
    } else {
        team->held_bytes += frame.size;
    }
    buf_put(&link->frames, &frame, sizeof frame);
    if (!team->failed) fill_window(team, link);
    return team_check(team, err);
}

bool team_send(struct team *team, uint32_t channel, size_t to, struct bytes message, struct sql_error *err)
{
    struct link_end *link = link_of(team, channel, to);
    size_t most = frame_bytes(team);
    for (; message.n > most; message = bytes_of(message.p + most, message.n - most))
        if (!add_frame(team, link, FRAME_PART, bytes_of(message.p, most), err)) return false;
    return add_frame(team, link, FRAME_LAST_PART, message, err);
}

bool team_close(struct team *team, uint32_t channel, size_t to, struct sql_error *err)
{
    for (size_t rank = 0; rank < team->size; rank++)
        if ((to == TEAM_ANY || to == rank) &&
            !add_frame(team, link_of(team, channel, rank), FRAME_CLOSE, BYTES_LIT(""), err))
            return false;
    return true;
}

bool team_await_room(struct team *team, uint32_t channel, size_t to, struct sql_error *err)
{
    const struct link_end *link = link_of(team, channel, to);
    while (team_check(team, err)) {
        if (frame_count(link) <= WINDOW_FRAMES) return true;
        team_wait(team);
    }
    return false;
}

/* ---- receiving ---- */

void team_links_deliver(struct team *team, const struct message *message)
{
    size_t peer = message->producer;
    if (peer >= TEAM_MEMBERS_MAX || team->failed) return;
    struct link_end *link = link_of(team, message->exchange, peer);
    team->members[peer].heard_ns = service_clock_ns(team->service);
    if (message->kind == MESSAGE_TEAM_FRAME) {
        struct buf *place = &link->arrived[message->sequence % WINDOW_FRAMES];
        if (message->sequence - link->next < WINDOW_FRAMES && place->n == 0) buf_put_bytes(place, message->body);
    } else if (peer < team->size && team->order.n != 0) {
        if (message->sequence > link->taken && message->sequence <= link->sent)
            drop_frames(team, link, message->sequence - link->taken);
        if (message->kind == MESSAGE_TEAM_MISSING) {
            for (uint32_t number = link->taken; number < link->sent; number++) post_frame(team, link, number);
            team_post(team, peer,
                      (struct message){MESSAGE_TEAM_TAKEN, .exchange = link->channel, .sequence = link->next});
        }
        fill_window(team, link);
    }
    team_wake(team);
}

/* Takes the frames that have arrived, up to the end of a message. Returns whether link->message is whole. */
static bool take_frames(struct team *team, struct link_end *link)
{
    for (struct buf *frame; (frame = &link->arrived[link->next % WINDOW_FRAMES])->n != 0;) {
        enum frame_kind kind = frame->p[0];
        buf_put(&link->message, frame->p + 1, frame->n - 1);
        buf_deinit(frame);
        link->next++;
        link->is_closed = kind == FRAME_CLOSE;
        if (!link->is_closed)
            team_post(team, link->peer,
                      (struct message){MESSAGE_TEAM_TAKEN, .exchange = link->channel, .sequence = link->next});
        if (kind == FRAME_LAST_PART) return true;
    }
    return false;
}

static void ask_again(struct team *team, uint32_t channel, size_t from, uint64_t began_ns)
{
    for (size_t rank = 0; rank < team->size; rank++) {
        if (from != TEAM_ANY && from != rank) continue;
        const struct link_end *link = link_of(team, channel, rank);
        if (link->is_closed) continue;
        if (service_clock_ns(team->service) - MAX(began_ns, team->members[rank].heard_ns) > TEAM_SILENCE_NS)
            team_lose(team, rank);
        team_post(team, rank, (struct message){MESSAGE_TEAM_MISSING, .exchange = channel, .sequence = link->next});
    }
}

bool team_receive(struct team *team, uint32_t channel, size_t from, struct bytes *out, struct sql_error *err)
{
    size_t *turn = &channel_of(team, channel)->turn;
    uint64_t began_ns = service_clock_ns(team->service), asked_ns = began_ns;
    buf_deinit(&team->received);
    while (team_check(team, err)) {
        bool some_are_open = false;
        for (size_t i = 0; i < (from == TEAM_ANY ? team->size : 1); i++) {
            struct link_end *link = link_of(team, channel, from == TEAM_ANY ? ++*turn % team->size : from);
            if (take_frames(team, link)) {
                team->received = link->message;
                link->message = (struct buf){0};
                *out = team->received.n != 0 ? buf_view(&team->received) : BYTES_LIT("");
                return true;
            }
            some_are_open = some_are_open || !link->is_closed;
        }
        *out = (struct bytes){0};
        if (!some_are_open) return true;
        if (service_clock_ns(team->service) - asked_ns >= MISSING_NS) {
            asked_ns = service_clock_ns(team->service);
            ask_again(team, channel, from, began_ns);
        }
        team_wait(team);
    }
    return false;
}
