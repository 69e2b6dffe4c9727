#!/usr/bin/env bash
# The usual linter for each shell, Python and JavaScript file, except those in exempt.txt.
# SPDX-License-Identifier: Apache-2.0
# test-build: none
# test-kind: compute
# test-cases: yes
set -euo pipefail
if [[ $1 == --cases ]]; then
    echo shellcheck flake8 mypy eslint
    exit
fi
cd "$(dirname "$0")/../.."

linter=$2

files() { # PATTERN …
    python3 tests/lint/unchecked_files.py "lint/scripts/$linter" "$@" | { grep -vxFf tests/lint/exempt.txt || true; }
}

case $linter in
shellcheck) files '*.sh' dev .ci/run | xargs -r -d '\n' shellcheck ;;
flake8) files '*.py' | xargs -r -d '\n' flake8 ;;
mypy) # a folder at a time, as scripts in different folders may have the same name
    sources=$(files '*.py' ':!*_test.py' .mypy.ini)
    [[ -n $sources ]] || exit 0
    unset CAIRN_TEST_QUICK # all of them, as a change can break the files that import it
    sources=$(files '*.py' ':!*_test.py')
    xargs -d '\n' dirname <<<"$sources" | sort -u | while IFS= read -r folder; do
        grep "^$folder/[^/]*$" <<<"$sources" | MYPYPATH=tests/lib:bench/lib xargs -d '\n' mypy
    done
    ;;
eslint) files '*.js' '*.mjs' '*.cjs' | xargs -r -d '\n' tests/lint/node_modules/.bin/eslint -c tests/lint/eslint.config.mjs ;;
esac
