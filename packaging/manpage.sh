#!/usr/bin/env bash
# manpage.sh [EMULATOR …] CAIRN: prints the man page, made from the binary's help.
# SPDX-License-Identifier: Apache-2.0
set -euo pipefail
cairn=("${@:?name the cairn binary}")

# The first line is the usage, indented options become a list, and examples keep their lines.
to_roff() {
    sed -e 's/\\/\\e/g' -e 's/-/\\-/g' -e 's/…/.../g' | awk '
        NR == 1 { print "\\fB" $0 "\\fR"; next }
        /^$/ { print ".PP"; next }
        /^  \\-\\-/ {
            text = substr($0, 3)
            match(text, /^[^ ]+( [^ ]+)?/)
            print ".TP\n\\fB" substr(text, 1, RLENGTH) "\\fR"
            text = substr(text, RLENGTH + 1)
            sub(/^ +/, "", text)
            print "\\&" text
            next
        }
        /^ / { print ".br" }
        { print "\\&" $0 }'
}

cat <<END
.TH CAIRN 1 "" "$("${cairn[@]}" version)" "User Commands"
.nh
.ad l
.SH NAME
cairn \\- a distributed data system in one binary
.SH SYNOPSIS
.B cairn
.I COMMAND
.RI [ OPTION ...]
.SH COMMANDS
END
for command in $("${cairn[@]}" help | awk '/^  cairn / { print $2 }'); do
    echo ".SS $command"
    "${cairn[@]}" help "$command" | to_roff
done
cat <<'END'
.SH EXIT STATUS
0 on success, 1 if the command failed, and 2 if the command line was wrong.
.SH SEE ALSO
The manual is installed in share/doc/cairn. Start with README.md.
END
