/* s3_action.h - what a request may be allowed to do, by the names that policies use.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_WIRE_S3_S3_ACTION_H
#define CAIRN_WIRE_S3_S3_ACTION_H

enum s3_action {
    /* No policy or ACL allows these three. */
    S3_LIST_BUCKETS,
    S3_OTHER_READ,
    S3_OTHER_WRITE,
    /* on a bucket */
    S3_LIST,
    S3_LIST_VERSIONS,
    S3_LIST_UPLOADS,
    S3_DELETE_BUCKET,
    S3_GET_LOCATION,
    S3_GET_BUCKET_ACL,
    S3_PUT_BUCKET_ACL,
    S3_GET_BUCKET_TAGS,
    S3_PUT_BUCKET_TAGS,
    S3_GET_VERSIONING,
    S3_PUT_VERSIONING,
    S3_PUT_HOME,
    S3_GET_CORS,
    S3_PUT_CORS,
    S3_GET_LIFECYCLE,
    S3_PUT_LIFECYCLE,
    S3_GET_NOTIFICATIONS,
    S3_PUT_NOTIFICATIONS,
    S3_GET_LOCK,
    S3_PUT_LOCK,
    S3_GET_PUBLIC_BLOCK,
    S3_PUT_PUBLIC_BLOCK,
    S3_GET_OWNERSHIP,
    S3_PUT_OWNERSHIP,
    S3_GET_ENCRYPTION,
    S3_PUT_ENCRYPTION,
    S3_GET_POLICY_STATUS,
    S3_GET_POLICY,
    S3_PUT_POLICY,
    S3_DELETE_POLICY,
    /* on an object */
    S3_GET,
    S3_PUT,
    S3_DELETE,
    S3_GET_ATTRIBUTES,
    S3_GET_ACL,
    S3_PUT_ACL,
    S3_GET_TAGS,
    S3_PUT_TAGS,
    S3_DELETE_TAGS,
    S3_LIST_PARTS,
    S3_ABORT_UPLOAD,
    S3_GET_RETENTION,
    S3_PUT_RETENTION,
    S3_GET_HOLD,
    S3_PUT_HOLD,
    S3_LIFT_HOLD,
    S3_BYPASS_GOVERNANCE,
    S3_ACTION_COUNT
};

enum s3_action_flag {
    ACTION_BY_BUCKET_READ = 1,  /* an ACL allows it: READ on the bucket, … */
    ACTION_BY_BUCKET_WRITE = 2, /* … WRITE on the bucket, … */
    ACTION_BY_OBJECT_READ = 4,  /* … or READ on the object */
    ACTION_NEEDS_OBJECT = 8,    /* the object is read first, and conditions see its tags */
    ACTION_LISTS = 16,          /* conditions see the listing's parameters */
    ACTION_CREATES = 32,        /* conditions see the request's x-amz- headers and tags */
    ACTION_ON_POLICY = 64,      /* a policy can't deny it to an administrator, who could then never mend the policy */
};

struct s3_action_info {
    const char *name;         /* NULL: policies have none for it */
    const char *version_name; /* if the request names a version; NULL: the same */
    unsigned privileges;      /* the grant on the bucket that allows it */
    unsigned flags;
};

extern const struct s3_action_info s3_actions[S3_ACTION_COUNT];

#endif
