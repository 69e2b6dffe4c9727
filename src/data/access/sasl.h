/* sasl.h - reads the messages of the SASL mechanisms that have one step.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: the results point into the message.
 * Threading: pure.
 * Errors:    ST_DENIED. */
#ifndef CAIRN_DATA_ACCESS_SASL_H
#define CAIRN_DATA_ACCESS_SASL_H

#include "base/bytes.h"
#include "base/status.h"

enum status sasl_read_plain(struct bytes message, struct bytes *out_user, struct bytes *out_password,
                            struct error *err);
/* The user is empty if the client names none. */
enum status sasl_read_bearer(struct bytes message, struct bytes *out_user, struct bytes *out_token, struct error *err);

#endif
