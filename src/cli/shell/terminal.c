/* terminal.c - the session at a terminal: prompts, editing and history, by libedit.
 * SPDX-License-Identifier: Apache-2.0 */
#include <ctype.h>
#include <histedit.h>
#include <limits.h>
#include <locale.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "cli/shell/programs.h"
#include "cli/shell/shell.h"

enum { HISTORY_ENTRIES = 1000, OFFERS_SHOWN_MAX = 100, OFFERS_WIDTH = 80 };

struct terminal {
    struct shell *shell;
    struct shell_input input;
    EditLine *editor;
    FILE *screen;
    HistoryW *history;
    char history_path[PATH_MAX]; /* empty: the history is not saved */
    struct buf entry;            /* the lines of the statement so far, which become one entry of the history */
    char prompt[128];
    bool reads_row;
};

static volatile sig_atomic_t interrupted;

static void on_interrupt(int signal_number) { interrupted = interrupted + 1; }

static struct terminal *terminal_of(EditLine *editor)
{
    void *terminal = NULL;
    el_get(editor, EL_CLIENTDATA, &terminal);
    return terminal;
}

/* ---- history ---- */

/* This uses libedit's functions for wide characters, because the simulator has a history_end of its own. */
static HistoryW *load_history(const char *path)
{
    HistEventW event;
    HistoryW *entries = history_winit();
    ASSERT(entries != NULL);
    history_w(entries, &event, H_SETSIZE, HISTORY_ENTRIES);
    history_w(entries, &event, H_SETUNIQUE, 1);
    if (*path != 0) history_w(entries, &event, H_LOAD, path);
    return entries;
}

static void find_history(char out[PATH_MAX])
{
    const char *given = getenv("CAIRN_SQL_HISTORY"), *home = getenv("HOME");
    struct stat file;
    if (given != NULL) snprintf(out, PATH_MAX, "%s", given);
    else if (home != NULL) snprintf(out, PATH_MAX, "%s/.cairn_sql_history", home);
    if (stat(out, &file) == 0 && !S_ISREG(file.st_mode)) *out = 0; /* libedit would change the mode of /dev/null */
}

static bool may_hold_secret(const char *text)
{
    const char *url = strstr(text, "://");
    return strcasestr(text, "password") != NULL || strcasestr(text, "secret") != NULL ||
           strcasestr(text, "register_bucket") != NULL || (url != NULL && strchr(url, '@') != NULL);
}

/* The file is read again before it is written, so that it keeps the entries of other sessions. */
static void remember_entry(struct terminal *t)
{
    HistEventW event;
    while (t->entry.n != 0 && isspace(t->entry.p[t->entry.n - 1])) t->entry.n--;
    if (t->entry.n == 0) return;
    buf_put_u8(&t->entry, 0);
    const char *text = (const char *)t->entry.p;
    wchar_t *wide = mem_zalloc(t->entry.n * sizeof *wide);
    mbstowcs(wide, text, t->entry.n - 1);
    history_w(t->history, &event, H_ENTER, wide);
    if (t->history_path[0] != 0 && !may_hold_secret(text)) {
        HistoryW *saved = load_history(t->history_path);
        history_w(saved, &event, H_ENTER, wide);
        history_w(saved, &event, H_SAVE, t->history_path);
        history_wend(saved);
    }
    mem_free(wide);
    buf_clear(&t->entry);
}

/* ---- keys ---- */

static unsigned char on_control_c(EditLine *editor, int key)
{
    interrupted = 1;
    return CC_EOF;
}

static void show_offers(FILE *screen, struct bytes offers)
{
    size_t width = OFFERS_WIDTH, at = 0;
    for (size_t count = 0; at < offers.n && count < OFFERS_SHOWN_MAX; count++) {
        const char *offer = (const char *)offers.p + at;
        if (width + strlen(offer) >= OFFERS_WIDTH) width = 0;
        width += (size_t)fprintf(screen, "%s%s", width == 0 ? "\n" : "  ", offer);
        at += strlen(offer) + 1;
    }
    fprintf(screen, "%s\n", at < offers.n ? "  …" : "");
}

/* Replaces the word with what all offers begin with. If that adds nothing, it shows them. */
static unsigned char take_offers(struct terminal *t, struct bytes word, struct buf *offers)
{
    char *first = (char *)offers->p;
    size_t common = strlen(first) + 1;
    for (const char *offer = first; offer < first + offers->n; offer += strlen(offer) + 1)
        while (strncasecmp(first, offer, common) != 0) common--;
    bool is_only = common > strlen(first);
    common -= is_only;
    while (common != 0 && (first[common] & 0xc0) == 0x80) common--;
    if (!is_only && common <= word.n) {
        show_offers(t->screen, buf_view(offers));
        return CC_REDISPLAY;
    }
    for (size_t i = 0; i < word.n; i++)
        if ((word.p[i] & 0xc0) != 0x80) el_deletestr(t->editor, 1);
    first[common] = 0;
    el_insertstr(t->editor, first);
    if (is_only && common != 0 && first[common - 1] != '.') el_insertstr(t->editor, " ");
    return CC_REFRESH;
}

static bool ends_in_code(struct bytes text)
{
    struct lines lines = {0};
    struct splitter splitter = {0};
    buf_put_bytes(&lines.buffer, text);
    for (struct bytes line; lines_next(&lines, &line);)
        while (splitter_feed(&splitter, &line, 0) == SPLIT_STATEMENT) splitter_reset(&splitter);
    bool is_code = splitter.place == IN_CODE || splitter.place == IN_NAME;
    splitter_reset(&splitter);
    lines_deinit(&lines);
    return is_code;
}

/* A tab is itself where it indents, in a string or a row of COPY, and in pasted text, which shows by the input behind it. */
static unsigned char on_tab(EditLine *editor, int key)
{
    struct terminal *t = terminal_of(editor);
    const LineInfo *line = el_line(editor);
    struct bytes typed = bytes_of(line->buffer, (size_t)(line->cursor - line->buffer));
    struct buf text = {0}, offers = {0};
    int waiting = 0;
    unsigned char action = CC_REFRESH;
    ioctl(STDIN_FILENO, FIONREAD, &waiting);
    buf_put_bytes(&text, buf_view(&t->input.splitter.text));
    buf_put_bytes(&text, typed);
    if (t->reads_row || waiting != 0 || text_trim_blanks(typed).n == 0 || !ends_in_code(buf_view(&text))) {
        el_insertstr(editor, "\t");
    } else {
        struct bytes word = completion_find(t->shell, buf_view(&text), &offers);
        action = offers.n != 0 ? take_offers(t, word, &offers) : CC_REFRESH_BEEP;
    }
    buf_deinit(&text);
    buf_deinit(&offers);
    return action;
}

/* ---- reading ---- */

/* As psql's: the database, what the statement so far has left open, and the state of the transaction. */
static char *prompt(EditLine *editor)
{
    static const char marks[] = {
        [IN_CODE] = '-', [IN_STRING] = '\'', [IN_NAME] = '"', [IN_DOLLAR_STRING] = '$', [IN_COMMENT] = '*'};
    static const char *const states[] = {
        [SQL_CLIENT_IDLE] = "", [SQL_CLIENT_IN_TRANSACTION] = "*", [SQL_CLIENT_FAILED] = "!", [SQL_CLIENT_LOST] = "?"};
    struct terminal *t = terminal_of(editor);
    const struct splitter *s = &t->input.splitter;
    int mark = s->place == IN_CODE && s->text.n == 0        ? '='
               : s->place == IN_CODE && s->parentheses != 0 ? '('
                                                            : marks[s->place];
    if (t->reads_row) snprintf(t->prompt, sizeof t->prompt, ">> ");
    else
        snprintf(t->prompt, sizeof t->prompt, "%.63s%c%s> ", t->shell->database, mark,
                 states[sql_client_state(t->shell->client)]);
    return t->prompt;
}

/* The words that people try before they know the commands. */
static const char *translate(const char *line)
{
    struct bytes word = text_trim_blanks(bytes_str(line));
    if (word.n != 0 && word.p[word.n - 1] == ';') word.n--;
    if (bytes_equal_nocase(word, "quit") || bytes_equal_nocase(word, "exit")) return "\\q\n";
    return bytes_equal_nocase(word, "help") ? "\\?\n" : line;
}

/* After a forgotten quote, not even \q is a command. But EXIT is a statement in the body of a function. */
static bool asks_for_way_out(const struct splitter *statement, const char *line)
{
    return (statement->place != IN_CODE && strcmp(line, "\\q\n") == 0) ||
           (statement->place != IN_DOLLAR_STRING && translate(line) != line);
}

/* Statements that were meant for a lost transaction must not commit one by one in a new session. */
static void reconnect(struct shell *shell)
{
    if (shell->transaction_line != 0)
        output_complain("the connection was lost inside a transaction: \\c connects again");
    else if (shell_connect(shell, shell->database)) output_complain("connected again, in a new session");
}

bool terminal_read(struct terminal *terminal, bool is_row)
{
    struct terminal *t = terminal;
    struct splitter *statement = &t->input.splitter;
    bool is_first_line = statement->text.n == 0 && statement->place == IN_CODE;
    int count;
    interrupted = 0;
    if (is_first_line) remember_entry(t);
    if (is_first_line && sql_client_state(t->shell->client) == SQL_CLIENT_LOST) reconnect(t->shell);
    fflush(stdout);
    t->reads_row = is_row;
    t->input.lines.buffer.n = t->input.lines.at = 0;
    el_set(t->editor, EL_PREP_TERM, 1); /* before the prompt, so that no key after it is the kernel's to handle */
    const char *line = el_gets(t->editor, &count);
    el_set(t->editor, EL_PREP_TERM, 0);
    if (line == NULL || interrupted) {
        fprintf(t->screen, "%s\n", interrupted ? "^C" : "");
        if (!is_row) splitter_reset(statement);
        return interrupted && !is_row;
    }
    if (!is_row && !is_first_line && asks_for_way_out(statement, line))
        output_complain("this line has become part of an unfinished statement: Ctrl-C forgets that, and Ctrl-D quits");
    if (!is_row) buf_put_bytes(&t->entry, bytes_str(line));
    buf_put_bytes(&t->input.lines.buffer, bytes_str(is_first_line ? translate(line) : line));
    return true;
}

bool terminal_edit(struct terminal *terminal)
{
    struct shell_input *input = &terminal->input;
    struct buf text = {0};
    struct error err;
    buf_put_bytes(&text, buf_view(input->splitter.text.n != 0 ? &input->splitter.text : &terminal->shell->last_typed));
    if (editor_edit(&text, &err) != ST_OK) {
        buf_deinit(&text);
        return shell_fail(terminal->shell, "%s", err.text);
    }
    buf_put_u8(&text, '\n');
    splitter_reset(&input->splitter);
    buf_clear(&terminal->entry);
    buf_put_bytes(&terminal->entry, buf_view(&text));
    buf_deinit(&input->lines.buffer);
    input->lines.buffer = text;
    input->lines.at = 0;
    return true;
}

static void open_editor(struct terminal *t)
{
    static const char *const keys[][2] = {{"^I", "complete"},
                                          {"^C", "cancel"},
                                          {"^R", "em-inc-search-prev"},
                                          {"^W", "ed-delete-prev-word"},
                                          {"\\e[3~", "ed-delete-next-char"},
                                          {"\\e[1;5C", "em-next-word"},
                                          {"\\e[1;5D", "ed-prev-word"}};
    /* The node takes only UTF-8, and in the locale C libedit would drop all but ASCII. */
    if (setlocale(LC_CTYPE, "C.UTF-8") == NULL) setlocale(LC_CTYPE, "");
    find_history(t->history_path);
    t->history = load_history(t->history_path);
    t->editor = el_init("cairn", stdin, t->screen, stderr);
    ASSERT(t->editor != NULL);
    el_set(t->editor, EL_CLIENTDATA, t);
    el_set(t->editor, EL_EDITOR, "emacs");
    el_set(t->editor, EL_SIGNAL, 1);
    el_set(t->editor, EL_PROMPT, prompt);
    el_wset(t->editor, EL_HIST, history_w, t->history);
    el_set(t->editor, EL_ADDFN, "complete", "Complete the word", on_tab);
    el_set(t->editor, EL_ADDFN, "cancel", "Forget the statement", on_control_c);
    el_set(t->editor, EL_SETTY, "-d", "-intr", NULL); /* while a line is edited, Ctrl-C is a key and no signal */
    el_source(t->editor, NULL);
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) el_set(t->editor, EL_BIND, keys[i][0], keys[i][1], NULL);
}

bool terminal_run(struct shell *shell)
{
    struct terminal t = {shell, {INPUT_TERMINAL, .terminal = &t}, .screen = isatty(STDOUT_FILENO) ? stdout : stderr};
    shell->interrupted = &interrupted;
    if (!shell_connect(shell, shell->database)) return false;
    sigaction(SIGINT, &(struct sigaction){.sa_handler = on_interrupt}, NULL);
    open_editor(&t);
    shell->output.uses_pager = t.screen == stdout;
    fprintf(t.screen, "Connected to %s. End a statement with a semicolon. \\? lists the commands, and \\q quits.\n",
            shell->address);
    bool ok = shell_run_each(shell, &t.input);
    if (sql_client_state(shell->client) == SQL_CLIENT_IN_TRANSACTION)
        output_complain("the open transaction is rolled back");
    el_end(t.editor);
    history_wend(t.history);
    buf_deinit(&t.entry);
    lines_deinit(&t.input.lines);
    return ok;
}
