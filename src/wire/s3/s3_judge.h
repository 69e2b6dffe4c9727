/* s3_judge.h - bucket policies for requests that do not come through S3 (blob/files/permit.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    puts such a request into S3's terms. It has no headers. A job has no address either, so a statement with a
 *             condition on the address does not apply to it, and its transport counts as secure.
 * Threading:  pure. */
#ifndef CAIRN_WIRE_S3_S3_JUDGE_H
#define CAIRN_WIRE_S3_S3_JUDGE_H

#include "blob/files/permit.h"

extern const struct policy_judge s3_judge;

#endif
