/* unpack.c - copies or decodes Protocol Buffers messages, driven by protobuf-c's descriptors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The library builds the structs that we want, but gives them only packed. Packing takes several times as long as parsing, because it
 * tries each of a Node's more than 200 fields. So this program defines the two functions by which the library packs a tree, and the
 * dynamic linker prefers them to the library's own. They copy the tree instead. A library that was linked to call its own functions
 * (-Bsymbolic) still gives bytes, which are decoded. */
#include "sql/parse/unpack.h"

#include "base/status.h"
#include "sql/parse/parse.h"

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

/* ---- copying ---- */

/* The copy's strings and children are still the original's, until it is taken from `shallow`. */
static void *copy_message(struct arena *arena, struct buf *shallow, const ProtobufCMessageDescriptor *descriptor,
                          const void *original)
{
    ProtobufCMessage *copy = arena_alloc(arena, descriptor->sizeof_message);
    if (original != NULL) memcpy(copy, original, descriptor->sizeof_message);
    else descriptor->message_init(copy);
    buf_put(shallow, &copy, sizeof(void *));
    return copy;
}

static void copy_field(struct arena *arena, struct buf *shallow, uint8_t *message,
                       const ProtobufCFieldDescriptor *field)
{
    void **place = (void **)(message + field->offset);
    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        size_t *count = (size_t *)(message + field->quantifier_offset), original_count = *count;
        void **originals = *place;
        *place = NULL;
        *count = 0;
        for (size_t i = 0; i < original_count; i++) {
            void **item = field_place(arena, message, field);
            *item = copy_message(arena, shallow, field->descriptor, originals[i]);
        }
    } else if (field->type == PROTOBUF_C_TYPE_STRING) {
        const char *text = *place;
        *place = text != NULL && *text != 0 ? arena_strdup(arena, text) : (void *)field->default_value;
    } else if (field->type == PROTOBUF_C_TYPE_MESSAGE && *place != NULL) {
        *place = copy_message(arena, shallow, field->descriptor, *place);
    }
}

static void copy_fields(struct arena *arena, struct buf *shallow, ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *descriptor = message->descriptor;
    const ProtobufCFieldDescriptor *field = descriptor->fields, *end = field + descriptor->n_fields;
    if (descriptor == &pg_query__node__descriptor) {
        field = protobuf_c_message_descriptor_get_field(descriptor, ((PgQuery__Node *)message)->node_case);
        end = field != NULL ? field + 1 : NULL;
    }
    for (; field != end; field++) {
        bool is_oneof = field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF;
        if (!is_oneof || *(uint32_t *)((uint8_t *)message + field->quantifier_offset) == field->id)
            copy_field(arena, shallow, (uint8_t *)message, field);
    }
}

struct wanted_tree {
    struct arena *arena;
    struct buf *messages;
    void *copy;
};

static _Thread_local struct wanted_tree *wanted; /* NULL: the library's caller wants bytes */

size_t pg_query__parse_result__get_packed_size(const PgQuery__ParseResult *message)
{
    return wanted != NULL ? 0 : protobuf_c_message_get_packed_size(&message->base);
}

size_t pg_query__parse_result__pack(const PgQuery__ParseResult *message, uint8_t *out)
{
    if (wanted == NULL) return protobuf_c_message_pack(&message->base, out);
    struct buf shallow = {0};
    wanted->copy = copy_message(wanted->arena, &shallow, message->base.descriptor, message);
    while (shallow.n != 0) {
        ProtobufCMessage *next;
        shallow.n -= sizeof(void *);
        memcpy(&next, shallow.p + shallow.n, sizeof(void *));
        if (wanted->messages != NULL) buf_put(wanted->messages, &next, sizeof(void *));
        copy_fields(wanted->arena, &shallow, next);
    }
    buf_deinit(&shallow);
    return 0;
}

PgQueryProtobufParseResult sql_parse_to_arena(const char *text, struct arena *arena, void **out_tree,
                                              struct buf *out_messages)
{
    struct wanted_tree tree = {arena, out_messages};
    wanted = &tree;
    PgQueryProtobufParseResult result = pg_query_parse_protobuf(text);
    wanted = NULL;
    if (result.error != NULL) {
        if (out_messages != NULL) buf_clear(out_messages); /* it has the empty tree */
        return result;
    }
    *out_tree = tree.copy != NULL
                    ? tree.copy
                    : sql_unpack(&pg_query__parse_result__descriptor,
                                 bytes_of(result.parse_tree.data, result.parse_tree.len), arena, out_messages);
    return result;
}
