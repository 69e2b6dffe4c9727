/* project.c - cairn project: creates, lists, drops and limits projects.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/project/project.h"

#include <stdio.h>
#include <time.h>

#include "cli/project/project_environment.h"
#include "cli/project/share_options.h"

#define ANSWER_NS (90 * NS_PER_S)

static struct {
    const char *address, *as;
    struct share_options share;
    uint64_t id;
    bool purge, json;
} options = {.address = DEFAULT_ADDRESS};

static const struct cli_option option_table[] = {
    {"purge", CLI_FLAG, &options.purge, NULL, "removes the project's data at once, so the drop can't be undone"},
    {"as", CLI_TEXT, &options.as, "NAME", "undoes the drop under this name"},
    {"id", CLI_NUMBER, &options.id, "N", "picks one of several projects with the name, as 'list' shows them", 1,
     UINT32_MAX},
    PROJECT_SHARE_OPTION_ROWS(options.share),
    {"json", CLI_FLAG, &options.json, NULL, "prints the node's answer as JSON"},
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "any node of the cluster [" DEFAULT_ADDRESS "]"},
};

void project_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    cli_help_text("\nExample: cairn project create shop > shop.env\n"
                  "         cairn project share shop --weight 3 --stored 100GiB\n");
}

/* ---- printing ---- */

static const char *text_of(const json_t *object, const char *field)
{
    const char *text = json_string_value(json_object_get(object, field));
    return text != NULL ? text : "";
}

static json_int_t number_of(const json_t *object, const char *field)
{
    return json_integer_value(json_object_get(object, field));
}

static void print_expiry(const char *before, const json_t *project)
{
    time_t seconds = (time_t)(number_of(project, "expires_ms") / 1000);
    struct tm civil;
    char text[40];
    if (seconds != 0 && gmtime_r(&seconds, &civil) != NULL && strftime(text, sizeof text, "%F %T", &civil) != 0)
        printf("%s %s UTC", before, text);
}

static void print_project(const json_t *project, int name_width)
{
    printf("%-*s  %5lld  %5lld  %6lld  %10lld  %s", name_width, text_of(project, "name"), number_of(project, "id"),
           number_of(project, "users"), number_of(project, "tables"), number_of(project, "partitions"),
           text_of(project, "state"));
    if (strcmp(text_of(project, "state"), "building") != 0) print_expiry(", kept until", project);
    if (text_of(project, "branch_of")[0] != 0) printf(", a branch of %s", text_of(project, "branch_of"));
    use_print(json_object_get(project, "use"));
    if (json_object_get(project, "share") != NULL) {
        printf(", ");
        share_print(json_object_get(project, "share"));
    }
    printf("\n");
}

static bool print_list(const json_t *answer)
{
    const json_t *projects = json_object_get(answer, "projects");
    int width = (int)strlen("PROJECT");
    for (size_t i = 0; i < json_array_size(projects); i++)
        width = MAX(width, (int)strlen(text_of(json_array_get(projects, i), "name")));
    if (json_array_size(projects) == 0) printf("there is only the default project\n");
    else printf("%-*s     ID  USERS  TABLES  PARTITIONS  STATE\n", width, "PROJECT");
    for (size_t i = 0; i < json_array_size(projects); i++) print_project(json_array_get(projects, i), width);
    return true;
}

static bool print_environment(const json_t *answer) { return project_print_environment(options.address, answer); }

/* ---- requests ---- */

static const struct verb {
    const char *name;
    const char *options; /* those that it takes beside --address and --json */
    bool (*print)(const json_t *answer);
    const char *done; /* printed before the name instead */
} verbs[] = {
    {"list", "", print_list},
    {"create", "", print_environment},
    {"credentials", "", print_environment},
    {"enter", "", print_environment},
    {"leave", "", NULL, "left the project"},
    {"drop", "purge id", NULL, "dropped the project"},
    {"undo", "as id", NULL, "brought back the project"},
    {"share", PROJECT_SHARE_OPTION_NAMES, NULL, "set the share of"},
    {"drop-share", "", NULL, "dropped the share of"},
};

static bool is_given(const struct cli_option *option)
{
    if (option->type == CLI_FLAG) return *(const bool *)option->out;
    return option->type == CLI_NUMBER ? *(const uint64_t *)option->out != 0 : *(const char **)option->out != NULL;
}

static bool takes_given_options(const struct verb *verb)
{
    for (const struct cli_option *option = option_table; option->out != &options.json; option++) {
        if (!is_given(option) || strstr(verb->options, option->name) != NULL) continue;
        cli_error("cairn project %s does not take --%s", verb->name, option->name);
        return false;
    }
    return true;
}

static int append_text(const char *text, size_t size, void *out)
{
    buf_put(out, text, size);
    return 0;
}

static bool encode_request(const char *name, struct buf *out)
{
    json_t *body = options.as != NULL ? json_pack("{s:s, s:s}", "name", name, "as", options.as)
                                      : json_pack("{s:s}", "name", name);
    if (body == NULL) {
        cli_error("the name is not UTF-8");
        return false;
    }
    if (options.purge) json_object_set_new(body, "purge", json_true());
    if (options.id != 0) json_object_set_new(body, "id", json_integer((json_int_t)options.id));
    bool ok = share_options_put(&options.share, body) && json_dump_callback(body, append_text, out, JSON_COMPACT) == 0;
    json_decref(body);
    return ok;
}

static bool print_answer(const struct verb *verb, const json_t *answer)
{
    if (verb->print != NULL) return verb->print(answer);
    printf("%s %s", verb->done, text_of(answer, "name"));
    print_expiry("; 'cairn project undo' brings it back until", answer);
    printf("\n");
    return true;
}

static bool send_request(const struct verb *verb, struct bytes request)
{
    char route[64] = "/api/projects";
    struct buf reply = {0};
    struct error err = {0};
    if (request.n != 0) snprintf(route, sizeof route, "/api/projects/%s", verb->name);
    int status = cli_http(options.address, request.n != 0 ? "POST" : "GET", route, request, ANSWER_NS, &reply, &err);
    json_t *answer = json_loadb((const char *)reply.p, reply.n, 0, NULL);
    bool done = status == 200 && answer != NULL;
    if (!done) cli_refusal(options.address, status, buf_view(&reply), &err);
    else if (options.json) fwrite(reply.p, 1, reply.n, stdout);
    else done = print_answer(verb, answer);
    json_decref(answer);
    buf_deinit(&reply);
    return done;
}

int project_main(int argc, char **argv)
{
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 2)) return EXIT_USAGE;
    const struct verb *verb = verbs;
    while (argc > 1 && verb < verbs + ARRAY_COUNT(verbs) && strcmp(verb->name, argv[1]) != 0) verb++;
    if (verb == verbs + ARRAY_COUNT(verbs)) {
        cli_error("cairn project has no '%.60s': 'cairn help project' lists what it has", argv[1]);
        return EXIT_USAGE;
    }
    bool has_name = verb->print != print_list;
    if (has_name != (argc == 3)) {
        cli_error("write: cairn project %s%s", verb->name, has_name ? " NAME" : "");
        return EXIT_USAGE;
    }
    struct buf request = {0};
    int code = EXIT_USAGE;
    if (takes_given_options(verb) && (!has_name || encode_request(argv[2], &request)))
        code = send_request(verb, buf_view(&request)) ? EXIT_OK : EXIT_FAILED;
    buf_deinit(&request);
    return code;
}
