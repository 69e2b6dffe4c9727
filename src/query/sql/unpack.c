/* unpack.c - a Protocol Buffers decoder driven by protobuf-c's descriptors.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/sql/unpack.h"

#include "base/status.h"

struct unpacker {
    struct arena *arena;
    size_t depth, depth_max;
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

static void *unpack_message(struct unpacker *unpacker, const ProtobufCMessageDescriptor *descriptor, struct reader in)
{
    uint8_t *message = arena_alloc(unpacker->arena, descriptor->sizeof_message);
    descriptor->message_init((ProtobufCMessage *)message);
    unpacker->depth++;
    unpacker->depth_max = MAX(unpacker->depth_max, unpacker->depth);
    while (reader_left(&in) != 0) {
        unsigned number = (unsigned)(reader_varint(&in) >> 3);
        const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(descriptor, number);
        ASSERT(field != NULL);
        void *place = field_place(unpacker->arena, message, field);
        if (field->type == PROTOBUF_C_TYPE_MESSAGE)
            *(void **)place = unpack_message(unpacker, field->descriptor, reader_of(reader_lp(&in)));
        else read_scalar(unpacker->arena, field->type, &in, place);
    }
    ASSERT(reader_done(&in));
    unpacker->depth--;
    return message;
}

void *sql_unpack(const ProtobufCMessageDescriptor *descriptor, struct bytes packed, struct arena *arena,
                 size_t *out_depth)
{
    struct unpacker unpacker = {.arena = arena};
    void *message = unpack_message(&unpacker, descriptor, reader_of(packed));
    *out_depth = unpacker.depth_max;
    return message;
}
