# shellcheck shell=sh
# Runs `cairn` against the node at ADDRESS. CAIRN names the binary.
# SPDX-License-Identifier: Apache-2.0
cairn() {
    verb=$1
    shift
    command "${CAIRN:-cairn}" "$verb" --address "${ADDRESS:-127.0.0.1:7000}" "$@"
}
