/* mongo_message.c - parses requests and frames replies.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/mongo/mongo_message.h"

#include "base/hash.h"
#include "scalar/value/value.h"

enum { OP_REPLY = 1, OP_QUERY = 2004, OP_MSG = 2013 };
enum { CHECKSUM_PRESENT = 1, MORE_TO_COME = 2, REQUIRED_FLAGS = 0xffff, EXHAUST_ALLOWED = 0x10000 };
enum { COMMAND_DEPTH_MAX = BSON_DEPTH_MAX + 20 };

/* Reads something that begins with its own size. */
static struct bytes read_sized(struct reader *in)
{
    size_t size = reader_left(in) >= 4 ? get_u32(in->p) : 0;
    if (size < 5) in->failed = true;
    return reader_bytes(in, size);
}

static struct bson read_document(struct reader *in)
{
    struct bytes data = read_sized(in);
    if (!in->failed && bson_check(data, COMMAND_DEPTH_MAX)) return (struct bson){BSON_DOCUMENT, data};
    in->failed = true;
    return BSON_NONE;
}

static const char *read_name(struct reader *in)
{
    struct sql_error ignored;
    struct bytes name = reader_bytes(in, reader_left(in) != 0 ? strnlen((const char *)in->p, reader_left(in)) + 1 : 1);
    if (!in->failed && !sql_check_utf8(bytes_of(name.p, name.n - 1), &ignored)) in->failed = true;
    return in->failed ? "" : (const char *)name.p;
}

static void read_sequence(struct doc_context *context, struct reader *in, struct mongo_message *out)
{
    struct reader section = reader_of(read_sized(in));
    reader_u32(&section);
    const char *name = read_name(&section);
    struct doc_list *list = strcmp(name, "nsInfo") == 0 ? &out->namespaces : &out->sequence;
    if (list == &out->namespaces ? list->count != 0 : out->sequence_name != NULL) in->failed = true;
    if (list == &out->sequence) out->sequence_name = name;
    while (reader_left(&section) != 0 && list->count <= MONGO_BATCH_MAX)
        doc_list_add(context, list, read_document(&section));
    if (!reader_done(&section)) in->failed = true;
}

static void read_sections(struct doc_context *context, struct bytes whole, struct reader *in, struct mongo_message *out)
{
    uint32_t flags = reader_u32(in);
    out->wants_reply = (flags & MORE_TO_COME) == 0;
    out->allows_repeats = (flags & (EXHAUST_ALLOWED | MORE_TO_COME | CHECKSUM_PRESENT)) == EXHAUST_ALLOWED;
    if ((flags & REQUIRED_FLAGS & ~(CHECKSUM_PRESENT | MORE_TO_COME)) != 0) in->failed = true;
    if ((flags & CHECKSUM_PRESENT) != 0) {
        if (reader_left(in) >= 4 && crc32c(0, whole.p, whole.n - 4) == get_u32(in->end - 4)) in->end -= 4;
        else in->failed = true;
    }
    while (reader_left(in) != 0) {
        uint8_t kind = reader_u8(in);
        if (kind == 0 && out->body.type == BSON_MISSING) out->body = read_document(in);
        else if (kind == 1) read_sequence(context, in, out);
        else in->failed = true;
    }
    out->database = bson_text(bson_get(out->body, "$db"));
}

static void read_query(struct doc_context *context, struct reader *in, struct mongo_message *out)
{
    reader_u32(in); /* flags */
    const char *name = read_name(in);
    reader_u64(in); /* how many to skip and to return */
    out->body = read_document(in);
    if (bson_get(out->body, "$query").type == BSON_DOCUMENT) out->body = bson_get(out->body, "$query");
    out->database = arena_string(&context->arena, doc_path_head(name));
    if (!in->failed && strcmp(name + strlen(out->database), ".$cmd") != 0)
        doc_unsupported(context, "OP_QUERY on the collection", name);
}

bool mongo_message_parse(struct doc_context *context, struct bytes whole, struct mongo_message *out)
{
    struct reader in = reader_of(whole);
    reader_bytes(&in, MONGO_HEADER_BYTES);
    uint32_t opcode = get_u32(whole.p + 12);
    *out = (struct mongo_message){get_u32(whole.p + 4), opcode == OP_QUERY, true, .database = ""};
    if (opcode == OP_QUERY) read_query(context, &in, out);
    else if (opcode == OP_MSG) read_sections(context, whole, &in, out);
    else doc_fail(context, DOC_NOT_IMPLEMENTED, "opcode %u is not supported", opcode);
    if (!reader_done(&in) || out->body.type == BSON_MISSING)
        doc_fail(context, DOC_INVALID_BSON, "the message is malformed, or nested deeper than %d levels",
                 COMMAND_DEPTH_MAX);
    return doc_ok(context);
}

void mongo_reply_put(struct buf *out, const struct mongo_message *request, struct bson reply)
{
    if (!request->wants_reply) return;
    size_t start = out->n;
    buf_put_u64(out, 0); /* the length, and an id that nothing answers to */
    buf_put_u32(out, request->request_id);
    buf_put_u32(out, request->is_legacy ? OP_REPLY : OP_MSG);
    buf_put_u32(out, request->repeats ? MORE_TO_COME : 0);
    if (request->is_legacy) {
        buf_put_u64(out, 0); /* no cursor */
        buf_put_u32(out, 0); /* its position */
        buf_put_u32(out, 1); /* one document */
    } else {
        buf_put_u8(out, 0); /* the body section */
    }
    buf_put_bytes(out, reply.data);
    put_u32(out->p + start, (uint32_t)(out->n - start));
}
