/* unpack.c - a Protocol Buffers decoder driven by protobuf-c's descriptors.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/unpack.h"

#include "base/status.h"

/* A message that is allocated, but whose fields are still to be read. */
struct unread {
    ProtobufCMessage *message;
    struct bytes packed;
};

/* Where the next value of a field goes. */
static void *field_place(struct arena *arena, uint8_t *message, const ProtobufCFieldDescriptor *field)
{
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) *(uint32_t *)(message + field->quantifier_offset) = field->id;
    if (field->label != PROTOBUF_C_LABEL_REPEATED) return message + field->offset;
    ASSERT(field->type == PROTOBUF_C_TYPE_MESSAGE); /* other lists occur only in analysed trees */
    size_t *count = (size_t *)(message + field->quantifier_offset);
    void ***items = (void ***)(message + field->offset);
    *items = arena_grow(arena, *items, *count, sizeof **items);
    return &(*items)[(*count)++];
}

static void read_scalar(struct arena *arena, ProtobufCType type, struct reader *in, void *place)
{
    switch (type) {
    case PROTOBUF_C_TYPE_STRING: *(char **)place = arena_string(arena, reader_lp(in)); break;
    case PROTOBUF_C_TYPE_DOUBLE: reader_take(in, place, sizeof(double)); break;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64: *(uint64_t *)place = reader_varint(in); break;
    default: *(uint32_t *)place = (uint32_t)reader_varint(in); break;
    }
}

static void *add_message(struct arena *arena, struct buf *unread, const ProtobufCMessageDescriptor *descriptor,
                         struct bytes packed)
{
    struct unread added = {arena_alloc(arena, descriptor->sizeof_message), packed};
    descriptor->message_init(added.message);
    buf_put(unread, &added, sizeof added);
    return added.message;
}

static void read_fields(struct arena *arena, struct buf *unread, struct unread current)
{
    struct reader in = reader_of(current.packed);
    while (reader_left(&in) != 0) {
        unsigned number = (unsigned)(reader_varint(&in) >> 3);
        const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(current.message->descriptor,
                                                                                        number);
        ASSERT(field != NULL);
        void *place = field_place(arena, (uint8_t *)current.message, field);
        if (field->type != PROTOBUF_C_TYPE_MESSAGE) read_scalar(arena, field->type, &in, place);
        else *(void **)place = add_message(arena, unread, field->descriptor, reader_lp(&in));
    }
    ASSERT(reader_done(&in));
}

void *sql_unpack(const ProtobufCMessageDescriptor *descriptor, struct bytes packed, struct arena *arena,
                 struct buf *out_messages)
{
    struct buf unread = {0};
    void *root = add_message(arena, &unread, descriptor, packed);
    while (unread.n != 0) {
        struct unread next;
        unread.n -= sizeof next;
        memcpy(&next, unread.p + unread.n, sizeof next);
        if (out_messages != NULL) buf_put(out_messages, &next.message, sizeof(void *));
        read_fields(arena, &unread, next);
    }
    buf_deinit(&unread);
    return root;
}
