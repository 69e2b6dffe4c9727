# Bash completion for cairn. Commands, subcommands and options come from the binary's own help.
# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash

_cairn() {
    local program=$1 word=${COMP_WORDS[COMP_CWORD]} command=${COMP_WORDS[1]} choices
    if ((COMP_CWORD == 1)) || [[ $command == help ]]; then
        choices=$("$program" help 2>/dev/null | awk '/^  cairn / { print $2 }')
    elif [[ $word == -* ]]; then
        choices="--help $("$program" help "$command" 2>/dev/null | awk '/^  --/ { print $1 }')"
    elif ((COMP_CWORD == 2)); then
        # The lower-case words of the usage line that are not options: "cairn node list | drain ID …".
        choices=$("$program" help "$command" 2>/dev/null | head -1 | cut -d' ' -f3- | tr '[]| ' '\n' | grep -x '[a-z]\+')
    fi
    mapfile -t COMPREPLY < <(compgen -W "${choices-}" -- "$word")
}

complete -o default -F _cairn cairn
