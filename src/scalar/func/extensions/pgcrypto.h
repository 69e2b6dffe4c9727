/* pgcrypto.h - what the files of the extension pgcrypto share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * OpenSSL's objects never live across an allocation of ours or a check for cancellation, where a worker may be stopped. */
#ifndef CAIRN_SCALAR_FUNC_EXTENSIONS_PGCRYPTO_H
#define CAIRN_SCALAR_FUNC_EXTENSIONS_PGCRYPTO_H

#include "scalar/func/func_internal.h"

/* Fails on the event loop, so that the call is made again on a worker. */
static inline bool leave_event_loop(struct sql_context *context)
{
    return context->too_heavy == NULL || value_check_size(context, VALUE_BYTES_MAX);
}

bool random_uuid(struct call *call, const struct value *args, struct value *out); /* misc.c */
bool base64_decode(struct call *call, struct bytes text, struct value *out);      /* binary.c */

bool pgp_sym_encrypt(struct call *call, const struct value *args, struct value *out);
bool pgp_sym_decrypt(struct call *call, const struct value *args, struct value *out);
bool pgp_armor(struct call *call, const struct value *args, struct value *out);
bool pgp_dearmor(struct call *call, const struct value *args, struct value *out);

#endif
