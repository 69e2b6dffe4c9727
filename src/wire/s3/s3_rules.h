/* s3_rules.h - lifecycle rules as XML.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_WIRE_S3_S3_RULES_H
#define CAIRN_WIRE_S3_S3_RULES_H

#include "wire/s3/s3_xml.h"

/* Appends the rules of a LifecycleConfiguration, in the form of blob/files/lifecycle.h. ST_INVALID with a text, and with S3's
 * error code in *out_code. */
enum status s3_rules_parse(const struct s3_element *root, struct buf *out, const char **out_code, struct error *err);
void s3_rules_put_xml(struct bytes rules, struct buf *xml); /* the Rule elements */

#endif
