/* aws.c - keeps the AWS clients of a run's commands on this machine.
 * SPDX-License-Identifier: Apache-2.0
 *
 * boto3 before 1.28, which Debian 12 has, and the AWS CLI of its time ignore AWS_ENDPOINT_URL. They would send a test's data to Amazon.
 * But they take their table of endpoints from AWS_DATA_PATH, so the run gives them one in which every service of every region is the
 * first node. An endpoint that the application names still wins. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/run/run_internal.h"

#define ENDPOINTS_FORMAT                                                                        \
    "{\"version\": 3, \"partitions\": [{\"partition\": \"aws\", \"partitionName\": \"Cairn\", " \
    "\"dnsSuffix\": \"localhost\", \"regionRegex\": \".*\", \"regions\": {}, "                  \
    "\"services\": {\"s3\": {\"partitionEndpoint\": \"us-east-1\", \"endpoints\": {}}}, "       \
    "\"defaults\": {\"hostname\": \"%s\", \"protocols\": [\"http\"], \"signatureVersions\": [\"v4\"]}}]}\n"

static void prepend(const char *variable, const char *item, char separator, const char *rest)
{
    struct buf list = {0};
    buf_printf(&list, "%s", item);
    if (rest != NULL && rest[0] != 0) buf_printf(&list, "%c%s", separator, rest);
    buf_put_u8(&list, 0);
    setenv(variable, (const char *)list.p, 1);
    buf_deinit(&list);
}

/* Clients differ in which spelling they prefer, so one that was not set takes the other's value. */
static void bypass_proxies(void)
{
    const char *lower = getenv("no_proxy"), *upper = getenv("NO_PROXY");
    const char *list = lower != NULL ? lower : upper;
    if (list != NULL && strcmp(list, "*") == 0) return;
    prepend("no_proxy", "127.0.0.1", ',', list);
    upper = getenv("NO_PROXY");
    if (upper != NULL) prepend("NO_PROXY", "127.0.0.1", ',', upper);
    else prepend("NO_PROXY", getenv("no_proxy"), ',', NULL);
}

bool run_confine_aws_clients(const struct run *run, const char *address)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/endpoints.json", run->directory);
    FILE *file = fopen(path, "we");
    bool is_written = file != NULL && fprintf(file, ENDPOINTS_FORMAT, address) > 0;
    if (file == NULL || fclose(file) != 0 || !is_written) {
        cli_error("can't write %s: %s", path, strerror(errno));
        return false;
    }
    prepend("AWS_DATA_PATH", run->directory, ':', getenv("AWS_DATA_PATH"));
    setenv("AWS_STS_REGIONAL_ENDPOINTS", "regional", 1);       /* the global one is in no table */
    setenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "false", 1); /* whatever ~/.aws/config says */
    setenv("AWS_EC2_METADATA_DISABLED", "true", 1);
    bypass_proxies();
    return true;
}
