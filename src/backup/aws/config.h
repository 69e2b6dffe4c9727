/* config.h - the settings that the AWS SDKs share: variables, and the profiles of ~/.aws/config and ~/.aws/credentials.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership:  the texts that are returned are valid as long as the config is.
 * Threading:  loading needs a fiber, and reads files on the worker. The rest is pure. */
#ifndef CAIRN_BACKUP_AWS_CONFIG_H
#define CAIRN_BACKUP_AWS_CONFIG_H

#include "env/env.h"

struct aws_config {
    struct env *env;
    const char *profile; /* the one that is chosen */
    struct buf
        values; /* pairs; a name is the profile's, a newline, and the key. A later pair overrides an earlier one */
};

/* With $AWS_ACCESS_KEY_ID it reads no file, so that a script which gives its keys does not depend on its user's profiles.
 * ST_INVALID: a file is malformed, or $AWS_PROFILE names no profile. Deinit it also after an error. */
enum status aws_config_load(struct env *env, struct env_worker *worker, struct aws_config *out, struct error *err);
void aws_config_deinit(struct aws_config *config);

enum aws_file { AWS_FILE_CONFIG, AWS_FILE_CREDENTIALS };
/* Adds the profiles in the text of a file. ST_INVALID names the line. */
enum status aws_config_parse(struct aws_config *config, enum aws_file file, struct bytes text, struct error *err);

bool aws_has_profile(const struct aws_config *config, const char *profile);
const char *aws_profile_value(const struct aws_config *config, const char *profile, const char *key); /* NULL: none */
/* The variable, or else the key of the chosen profile. NULL: neither is set. */
const char *aws_setting(const struct aws_config *config, const char *variable, const char *key);

const char *aws_region(const struct aws_config *config); /* NULL: none is set */
/* In the SDKs' order: the service's own variable, $AWS_ENDPOINT_URL, the service's entry in the profile's `services`, and the profile's
 * `endpoint_url`. NULL: none is set. */
const char *aws_endpoint(const struct aws_config *config, const char *variable, const char *service);
/* An endpoint's host may begin with this, which stands for the bucket's name. */
#define AWS_BUCKET_IN_HOST "{bucket}."
enum { AWS_REGION_BYTES = 64 };
/* The region to sign for: that of the variables, of an endpoint of Amazon's, or of the profile; or else us-east-1. */
const char *aws_s3_region(const struct aws_config *config, const char *endpoint, char room[AWS_REGION_BYTES]);

/* Replaces the content of `out` by a token's file, without the white space around it and with a terminating zero. ST_INVALID. */
enum status aws_read_token(struct env_worker *worker, const char *path, struct buf *out, struct error *err);

#endif
