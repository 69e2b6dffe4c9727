#!/usr/bin/env bash
# The usual linter for each shell, Python and JavaScript file, except those in exempt.txt.
# SPDX-License-Identifier: Apache-2.0
# test-tier: ci
# test-build: none
# test-kind: compute
# test-cases: yes
set -euo pipefail
if [[ $1 == --cases ]]; then
    echo shellcheck flake8 mypy eslint
    exit
fi
cd "$(dirname "$0")/../.."

files() { # PATTERN …
    local file
    git ls-files --cached --others --exclude-standard -- "$@" | grep -vxFf tests/lint/exempt.txt |
        while IFS= read -r file; do [[ ! -f $file ]] || echo "$file"; done
}

case $2 in
shellcheck) files '*.sh' dev .ci/run | xargs -d '\n' shellcheck ;;
flake8) files '*.py' | xargs -d '\n' flake8 ;;
mypy) # a folder at a time, as scripts in different folders may have the same name
    sources=$(files '*.py' ':!*_test.py')
    xargs -d '\n' dirname <<<"$sources" | sort -u | while IFS= read -r folder; do
        grep "^$folder/[^/]*$" <<<"$sources" | MYPYPATH=tests/lib:bench/lib xargs -d '\n' mypy
    done
    ;;
eslint) files '*.js' '*.mjs' '*.cjs' | xargs -d '\n' tests/lint/node_modules/.bin/eslint -c tests/lint/eslint.config.mjs ;;
esac
