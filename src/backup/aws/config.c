/* config.c - the settings that the AWS SDKs share.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   # a comment
 *   [profile NAME]        in the file of credentials: [NAME]. Other sections of the config are skipped
 *   key = value
 *   s3 =
 *     key = value         a line that is indented further than the key before it belongs to that key, and is skipped */
#include "backup/aws/config.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>

#include "base/pairs.h"
#include "env/fiber.h"
#include "env/variable.h"
#include "env/watched_file.h"
#include "wire/http/http_url.h"

enum { PROFILE_NAME_MAX = 255 };

/* ---- parsing ---- */

static struct bytes trimmed(struct bytes text)
{
    while (text.n != 0 && isspace(text.p[0])) text = bytes_of(text.p + 1, text.n - 1);
    while (text.n != 0 && isspace(text.p[text.n - 1])) text.n--;
    return text;
}

/* The length of the text up to the first of these characters. */
static size_t length_until(struct bytes text, const char *ends)
{
    size_t length = 0;
    while (length < text.n && (text.p[length] == 0 || strchr(ends, text.p[length]) == NULL)) length++;
    return length;
}

static struct bytes after(struct bytes text, size_t length)
{
    return bytes_of(text.p + MIN(length, text.n), text.n - MIN(length, text.n));
}

static struct bytes without_comment(struct bytes line)
{
    for (size_t i = 0; i < line.n; i++)
        if ((line.p[i] == '#' || line.p[i] == ';') && (i == 0 || isspace(line.p[i - 1]))) line.n = i;
    return line;
}

/* A section [services NAME] is stored like a profile, under its whole heading. Empty for any other that is not a profile. */
static struct bytes profile_of_section(enum aws_file file, struct bytes section)
{
    size_t length = length_until(section, " \t");
    if (file == AWS_FILE_CREDENTIALS || bytes_equal(section, BYTES_LIT("default"))) return section;
    if (bytes_equal(bytes_of(section.p, length), BYTES_LIT("services"))) return section;
    return bytes_equal(bytes_of(section.p, length), BYTES_LIT("profile")) ? trimmed(after(section, length))
                                                                          : (struct bytes){0};
}

static void put_value(struct buf *values, struct bytes profile, struct bytes key, struct bytes value)
{
    if (profile.n == 0) return;
    buf_put_bytes(values, profile);
    buf_put_u8(values, '\n');
    for (size_t i = 0; i < key.n; i++) buf_put_u8(values, (uint8_t)tolower(key.p[i]));
    buf_put_u8(values, 0);
    buf_put_bytes(values, value);
    buf_put_u8(values, 0);
}

/* An indented line belongs to the key above it, and is stored as "OUTER.INNER". */
static void put_nested_value(struct buf *values, struct bytes profile, struct bytes outer, struct bytes line)
{
    struct buf key = {0};
    size_t length = length_until(line, "=:");
    buf_put_bytes(&key, outer);
    buf_put_u8(&key, '.');
    buf_put_bytes(&key, trimmed(bytes_of(line.p, length)));
    put_value(values, profile, buf_view(&key), trimmed(after(line, length + 1)));
    buf_deinit(&key);
}

enum status aws_config_parse(struct aws_config *config, enum aws_file file, struct bytes text, struct error *err)
{
    struct bytes profile = {0}, key = {0};
    size_t key_indent = SIZE_MAX;
    if (text.n != 0 && memchr(text.p, 0, text.n) != NULL) return error_set(err, ST_INVALID, "it is not text");
    for (unsigned number = 1; text.n != 0; number++) {
        struct bytes whole = bytes_of(text.p, length_until(text, "\n")), line = trimmed(without_comment(whole));
        size_t indent = (size_t)(line.p - whole.p), key_length = length_until(line, "=:");
        text = after(text, whole.n + 1);
        if (line.n == 0) continue;
        if (indent > key_indent && line.p[0] != '[') {
            put_nested_value(&config->values, profile, key, line);
        } else if (line.p[0] == '[' && length_until(line, "]") < line.n) {
            profile = profile_of_section(file, trimmed(bytes_of(line.p + 1, length_until(line, "]") - 1)));
            if (profile.n > PROFILE_NAME_MAX)
                return error_set(err, ST_INVALID, "line %u: the profile's name is longer than %d bytes", number,
                                 PROFILE_NAME_MAX);
            put_value(&config->values, profile, (struct bytes){0}, (struct bytes){0}); /* so that an empty one exists */
            key_indent = SIZE_MAX;
        } else if (key_length != 0 && key_length < line.n) {
            key = trimmed(bytes_of(line.p, key_length));
            put_value(&config->values, profile, key, trimmed(after(line, key_length + 1)));
            key_indent = indent;
        } else {
            return error_set(err, ST_INVALID, "line %u is neither [PROFILE] nor KEY = VALUE", number);
        }
    }
    return ST_OK;
}

/* ---- looking up ---- */

static const char *find_value(const struct aws_config *config, const char *profile, const char *key)
{
    struct bytes rest = buf_view(&config->values);
    const char *found = NULL;
    size_t length = strlen(profile);
    for (struct pair pair; pairs_next(&rest, &pair);)
        if (strncmp(pair.name, profile, length) == 0 && pair.name[length] == '\n' &&
            strcmp(pair.name + length + 1, key) == 0)
            found = pair.value;
    return found;
}

bool aws_has_profile(const struct aws_config *config, const char *profile)
{
    return find_value(config, profile, "") != NULL;
}

const char *aws_profile_value(const struct aws_config *config, const char *profile, const char *key)
{
    const char *value = find_value(config, profile, key);
    return value != NULL && value[0] != 0 ? value : NULL;
}

const char *aws_setting(const struct aws_config *config, const char *variable, const char *key)
{
    const char *value = env_variable(config->env, variable);
    return value != NULL ? value : aws_profile_value(config, config->profile, key);
}

static const char *either_variable(struct env *env, const char *first, const char *second)
{
    const char *value = env_variable(env, first);
    return value != NULL ? value : env_variable(env, second);
}

const char *aws_region(const struct aws_config *config)
{
    const char *region = env_variable(config->env, "AWS_REGION");
    return region != NULL ? region : aws_setting(config, "AWS_DEFAULT_REGION", "region");
}

const char *aws_endpoint(const struct aws_config *config, const char *variable, const char *service)
{
    char section[PROFILE_NAME_MAX + 1], key[32];
    const char *endpoint = either_variable(config->env, variable, "AWS_ENDPOINT_URL");
    const char *services = aws_profile_value(config, config->profile, "services");
    if (endpoint == NULL && services != NULL) {
        snprintf(section, sizeof section, "services %s", services);
        snprintf(key, sizeof key, "%s.endpoint_url", service);
        endpoint = aws_profile_value(config, section, key);
    }
    return endpoint != NULL ? endpoint : aws_profile_value(config, config->profile, "endpoint_url");
}

/* As in s3.eu-west-1.amazonaws.com, or s3.dualstack.eu-west-1.amazonaws.com. */
static bool find_region_in_endpoint(const char *endpoint, char out[AWS_REGION_BYTES])
{
    struct http_url url;
    if (!http_url_parse(bytes_str(endpoint), &url)) return false;
    if (strncmp(url.host, "s3", 2) != 0 &&
        strncmp(url.host, AWS_BUCKET_IN_HOST "s3", strlen(AWS_BUCKET_IN_HOST "s3")) != 0)
        return false;
    char *end = strstr(url.host, ".amazonaws.com");
    if (end == NULL) return false;
    *end = 0;
    const char *dot = strrchr(url.host, '.');
    if (dot == NULL || strchr(dot, '-') == NULL) return false;
    snprintf(out, AWS_REGION_BYTES, "%s", dot + 1);
    return true;
}

const char *aws_s3_region(const struct aws_config *config, const char *endpoint, char room[AWS_REGION_BYTES])
{
    const char *region = either_variable(config->env, "AWS_REGION", "AWS_DEFAULT_REGION");
    if (region == NULL) region = find_region_in_endpoint(endpoint, room) ? room : aws_region(config);
    return region != NULL ? region : "us-east-1";
}

/* ---- files ---- */

struct file_read {
    const char *path;
    struct buf *content;
    int error;
};

static void read_on_worker(void *ctx)
{
    struct file_read *read = ctx;
    read->error = small_file_read(read->path, read->content);
}

/* Returns 0 or an errno. */
static int read_file(struct env_worker *worker, const char *path, struct buf *out)
{
    struct file_read read = {path, out, ECANCELED};
    buf_clear(out);
    fiber_offload(worker, read_on_worker, &read);
    return read.error;
}

static enum status unreadable(const char *path, int error, struct error *err)
{
    char reason[128];
    return error_set(err, ST_INVALID, "'%.200s' can't be read: %s", path, strerror_r(error, reason, sizeof reason));
}

enum status aws_read_token(struct env_worker *worker, const char *path, struct buf *out, struct error *err)
{
    int error = read_file(worker, path, out);
    if (error != 0) return unreadable(path, error, err);
    struct bytes token = trimmed(buf_view(out));
    memmove(out->p, token.p, token.n);
    out->n = token.n;
    buf_put_u8(out, 0);
    return ST_OK;
}

static enum status load_file(struct aws_config *config, struct env_worker *worker, enum aws_file file,
                             struct error *err)
{
    static const char *const variables[] = {"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"};
    static const char *const usual_paths[] = {"~/.aws/config", "~/.aws/credentials"};
    const char *named = env_variable(config->env, variables[file]), *home = env_variable(config->env, "HOME");
    const char *given = named != NULL ? named : usual_paths[file];
    bool is_in_home = strncmp(given, "~/", 2) == 0;
    struct buf name = {0}, text = {0};
    if (is_in_home && home == NULL) return ST_OK;
    buf_printf(&name, "%s%s%c", is_in_home ? home : "", given + is_in_home, 0);
    const char *path = (const char *)name.p;
    int error = read_file(worker, path, &text);
    /* A service often may not enter the home directory that it was given. */
    bool is_absent = error == ENOENT || error == ENOTDIR || error == ENODATA || (error == EACCES && named == NULL);
    enum status st = error == 0 || is_absent ? ST_OK : unreadable(path, error, err);
    if (error == 0 && aws_config_parse(config, file, buf_view(&text), err) != ST_OK)
        st = error_prefix(err, ST_INVALID, "'%.200s': ", path);
    buf_deinit(&name);
    buf_deinit(&text);
    return st;
}

enum status aws_config_load(struct env *env, struct env_worker *worker, struct aws_config *out, struct error *err)
{
    const char *named = either_variable(env, "AWS_PROFILE", "AWS_DEFAULT_PROFILE");
    *out = (struct aws_config){env, named != NULL ? named : "default"};
    if (env_variable(env, "AWS_ACCESS_KEY_ID") != NULL) return ST_OK;
    enum status st = load_file(out, worker, AWS_FILE_CONFIG, err);
    if (st == ST_OK) st = load_file(out, worker, AWS_FILE_CREDENTIALS, err);
    if (st != ST_OK || strcmp(out->profile, "default") == 0 || aws_has_profile(out, out->profile)) return st;
    return error_set(err, ST_INVALID, "$AWS_PROFILE names the profile '%.100s', which does not exist", out->profile);
}

void aws_config_deinit(struct aws_config *config) { buf_deinit(&config->values); }
