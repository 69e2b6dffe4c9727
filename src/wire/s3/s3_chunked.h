/* s3_chunked.h - decodes "aws-chunked" bodies: sized chunks, perhaps signed, and a trailer with a checksum.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors:     ST_INVALID: the framing is wrong; ST_DENIED: a signature is.
 * Threading:  pure. */
#ifndef CAIRN_WIRE_S3_S3_CHUNKED_H
#define CAIRN_WIRE_S3_S3_CHUNKED_H

#include "wire/s3/s3_sign.h"

#define S3_CHUNKED_LINE_MAX 255u

enum s3_chunked_state { CHUNKED_SIZE, CHUNKED_DATA, CHUNKED_DATA_END, CHUNKED_TRAILER };

/* Zero-initialised is ready. */
struct s3_chunked {
    struct s3_signature *signature; /* of the request, if the chunks' signatures are to be verified */
    char trailer_name[S3_CHUNKED_LINE_MAX + 1], trailer_value[S3_CHUNKED_LINE_MAX + 1]; /* "": there was none */
    /* The rest is the decoder's. */
    enum s3_chunked_state state;
    uint64_t left; /* of the chunk's data */
    char line[S3_CHUNKED_LINE_MAX + 1], claimed[S3_CHUNKED_LINE_MAX + 1];
    size_t line_bytes, blank_lines;
    struct digest sha256;
    bool trailer_signed;
};

/* Takes bytes off *input up to the end of the next run of data, which *out then points at. *out may be empty. */
enum status s3_chunked_step(struct s3_chunked *d, struct bytes *input, struct bytes *out, struct error *err);
/* At the end of the input: was the body whole? */
enum status s3_chunked_finish(const struct s3_chunked *d, struct error *err);

#endif
