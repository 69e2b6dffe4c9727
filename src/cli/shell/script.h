/* script.h - a script is one transaction, unless the user gives --autocommit.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: the shell sends BEGIN before the first statement, and COMMIT after the last. Nothing in a script changes that: the
 *          node refuses a statement that needs its own transaction, and the script's own COMMIT is held back until it has
 *          proved to be the last statement. An earlier one only ends a block, which is committed with the rest. A lone statement needs no BEGIN, so it may be one such as VACUUM.
 * Errors:  a function that returns false has printed why. */
#ifndef CAIRN_CLI_SHELL_SCRIPT_H
#define CAIRN_CLI_SHELL_SCRIPT_H

#include "cli/shell/splitter.h"

#define SCRIPT_HINT "a script is one transaction; --autocommit commits each statement by itself"

enum script_state {
    SCRIPT_AUTOCOMMIT, /* also at a terminal, and for a lone statement */
    SCRIPT_NOT_BEGUN,
    SCRIPT_OPEN,
    SCRIPT_ENDED, /* by its own COMMIT, which is held back, or by its ROLLBACK */
};

struct shell_script {
    enum script_state state;
    bool has_own_begin;     /* so only its own COMMIT commits it */
    bool has_work;          /* a statement that is no BEGIN has been admitted */
    bool has_earlier_work;  /* before the latest BEGIN or COMMIT, so the script's own ROLLBACK does not mean it */
    bool has_local_setting; /* which would outlast its block */
    struct splitter commit; /* its own, while that is held back */
};

struct shell;
struct shell_input;

bool shell_run_script(struct shell *shell, struct shell_input *input, bool autocommit);
bool script_admit(struct shell *shell, enum split_control control); /* before each statement, and before \copy */
/* Of an admitted statement. True: it is the script's COMMIT, which has been taken out of the splitter and is not to run yet. */
bool script_holds_back(struct shell_script *script, struct splitter *statement);

#endif
