#!/usr/bin/env bash
# cli_test.sh CAIRN: what the commands say and how they end: usage errors end with 2, failures with 1, each with one line on
# stderr that names the thing. Every node it starts listens on loopback and is ended again.
# SPDX-License-Identifier: Apache-2.0
set -uo pipefail
cairn=$(realpath "$1")
port=$("$(dirname "$0")/lib/first_port.sh" 40)
work=$(mktemp -d)
cd "$work" || exit 1
passed=0 failed=0 node=

finish() {
    [[ -n $node ]] && kill -KILL "$node" 2>/dev/null
    chmod -R u+w "$work" 2>/dev/null
    rm -rf "$work"
}
trap finish EXIT

good() { passed=$((passed + 1)); }
bad() {
    failed=$((failed + 1))
    printf 'not ok: %s\n' "$1"
    shift
    printf '    %s\n' "$@"
}

# expect CODE PATTERN ARGUMENT … : exit code, and a single line on stderr that matches the pattern.
expect() {
    local code=$1 pattern=$2 got=0 err
    shift 2
    timeout 20 "$cairn" "$@" >out 2>err </dev/null || got=$?
    err=$(cat err)
    if ((got != code)); then bad "cairn $*" "exit code $got instead of $code" "$err"
    elif [[ $(wc -l <err) != 1 ]]; then bad "cairn $*" "not one line on stderr:" "$err"
    elif [[ ! $err =~ $pattern ]]; then bad "cairn $*" "no match of '$pattern' in:" "$err"
    else good
    fi
}
# says PATTERN ARGUMENT … : ends with 0 and prints something that matches.
says() {
    local pattern=$1 got=0
    shift
    timeout 20 "$cairn" "$@" >out 2>err </dev/null || got=$?
    if ((got != 0)); then bad "cairn $*" "exit code $got" "$(cat err)"
    elif [[ ! $(cat out) =~ $pattern ]]; then bad "cairn $*" "no match of '$pattern' in:" "$(head -20 out)"
    else good
    fi
}
# comes PATTERN ARGUMENT … : the same, within 20 s
comes() {
    local pattern=$1 until=$((SECONDS + 20))
    shift
    until timeout 20 "$cairn" "$@" >out 2>err </dev/null && [[ $(cat out) =~ $pattern ]]; do
        ((SECONDS < until)) || { bad "cairn $* (for 20 s)" "no match of '$pattern' in:" "$(head -20 out err)"; return; }
        sleep 0.1
    done
    good
}
# written PATTERN FILE: what runs in the background has written that, within 60 s
written() {
    local until=$((SECONDS + 60))
    until grep -qE "$1" "$2"; do
        ((SECONDS < until)) || { bad "no match of '$1' in $2:" "$(cat "$2")"; return 1; }
        sleep 0.05
    done
    good
}

# http METHOD PATH [HEADER …]: status line and body from $port, without headers
http() {
    local line="$1 $2" host='Host: x'
    shift 2
    [[ "$*" == *Host:* ]] && host=''
    exec 9<>"/dev/tcp/127.0.0.1/$port" || return
    printf '%s HTTP/1.1\r\nConnection: close\r\nContent-Length: %d\r\n' "$line" "${#body}" >&9
    printf '%s\r\n' ${host:+"$host"} "$@" '' >&9
    printf %s "$body" >&9
    tr -d '\r' <&9 | awk 'NR == 1 { print } body { print } $0 == "" { body = 1 }'
    exec 9>&-
}
# answers PATTERN METHOD PATH [HEADER …]: status line and body match; `body` is sent
body=
answers() {
    local got pattern=$1
    shift
    got=$(http "$@")
    if [[ $got =~ $pattern ]]; then good; else bad "$*" "no match of '$pattern' in:" "$got"; fi
}

# streams PATTERN PATH [HEADER …]: what has come of the answer, headers too, matches at some time; it need not end. It stays in $streamed
streams() {
    local pattern=$1 path=$2 line
    shift 2
    streamed=
    exec 9<>"/dev/tcp/127.0.0.1/$port" || return
    printf '%s\r\n' "GET $path HTTP/1.1" 'Host: x' 'Connection: close' "$@" '' >&9
    while read -r -t 10 line <&9; do
        streamed+=${line%$'\r'}$'\n'
        [[ $streamed =~ $pattern ]] && break
    done
    exec 9>&-
    streamed+=$line # what ends without a line's end
    if [[ $streamed =~ $pattern ]]; then good; else bad "GET $path $*" "no match of '$pattern' in:" "$streamed"; fi
}

start() { # ARGUMENT … : a node on $port; waits until it is ready
    : >node.out # now: the next line may do so only after the first look
    "$cairn" serve --listen "127.0.0.1:$port" --log-level warn --shards 2 "$@" >node.out 2>node.err &
    node=$!
    for _ in $(seq 300); do
        grep -q 'is ready' node.out && return
        kill -0 $node 2>/dev/null || break
        sleep 0.05
    done
    bad "serve $*" "it did not become ready" "$(cat node.out node.err)"
    return 1
}
stop() { # expects an orderly end
    local code=0
    kill -TERM "$node"
    kill -TERM "$node" 2>/dev/null # at once again is the same wish
    wait "$node" || code=$?
    node=
    if ((code == 0)); then good; else bad "stopping the node" "exit code $code" "$(cat node.err)"; fi
}

# ---- usage ----
says 'Get started:.*cairn local.*cairn status.*Set up a cluster:.*cairn serve' help
says 'cairn [0-9]+\.[0-9]+\.[0-9]+' version
says 'cairn [0-9]' --version
says '--value-max SIZE.*16MiB' help serve
says '--pipeline' bench --help
says '^cairn table salt NAME KEY.*--parts N .*--as TYPE [^-]*--json [^-]*Example: cairn table salt' table salt --help
says '^cairn table unsalt NAME KEY.*--no-wait [^-]*--json [^-]*(Example: cairn table unsalt.*)?$' help table unsalt
expect 2 "no command 'sevre'.*Did you mean 'cairn serve'" sevre
expect 2 "no command 'xyzzy'.*cairn help" xyzzy
expect 2 "no command 'xyzzy'" help xyzzy
expect 2 '--liste.*Did you mean listen' serve --liste 127.0.0.1:1
expect 2 '--frobnicate.*cairn help serve' serve --frobnicate yes
expect 2 "'extra' is not expected" serve extra
expect 2 '--listen needs a value' serve --listen
expect 2 "--listen: 'localhost' is not an address" serve --listen localhost
expect 2 '--listen: .* stands in brackets' serve --listen ::1:7000
expect 2 "--value-max: 1TiB is too large.*1KiB to 512MiB" serve --value-max 1TiB
expect 2 "--value-max: '12 bananas' is not a value.*such as 64MiB" serve --value-max '12 bananas'
expect 2 '--request-timeout: .*a whole number with a unit' serve --request-timeout 5
expect 2 '--shards: 0 is too small.*1 to 256' serve --shards 0
expect 2 '--log-level: .*debug, info, warn or error' serve --log-level loud
expect 2 "--listen: '127.0.0.1:99999' is not an address: its port is a number up to 65535" serve --listen 127.0.0.1:99999
expect 2 '--port: there is no such setting. Did you mean listen HOST:PORT' serve --port 7000
expect 2 "a command comes before '--listen'.*cairn serve --listen" --listen 127.0.0.1:7000
expect 2 "--address: 'foo' is not an address: give HOST:PORT" status --address foo
expect 2 "--address: 'b' is not an address: give HOST:PORT" bench --address 127.0.0.1:1,b
expect 2 '--value-size: 1GiB is out of range: give 0.* to 512MiB' bench --value-size 1GiB
expect 2 "--seed takes a number from 0 to .*, not 'x'" sim --seed x
expect 2 '--profile needs a value.*cairn help sim' sim --profile
expect 2 '--history needs a value' sim --history
expect 2 "--profile: there is no 'x'; there are: none .*" sim --profile x
expect 2 "--faults: there is no kind 'x'; the kinds are: kill .*" sim --faults kill,x
expect 2 "there is no option '--nods'.*cairn help sim" sim --nods 3
expect 2 "--config: '.' is not a file" serve --config .
expect 2 "--config: '/dev/stdin' is not a file" serve --config /dev/stdin
expect 1 '--join names this node itself' serve --listen "127.0.0.1:$port" --join "127.0.0.1:$port" --data self --log-level error
for command in serve local status hot node table checkpoint restore query load bench sim version help; do
    says "cairn $command" help $command
    [[ $(cat out) == *Options:* || $(cat out) == *Settings* || $command == version || $command == help ]] && good || bad "help $command has no options"
done
expect 2 'no passwords.*--insecure' serve --listen "0.0.0.0:$port"
expect 2 'no passwords.*--insecure' serve --listen "127.0.0.1.example.org:$port"
CAIRN_ENCRYPTION_KEYFILE=key expect 2 'mean CAIRN_ENCRYPTION_KEY_FILE' serve --listen "127.0.0.1:$port"
expect 2 '--advertise' serve --listen "0.0.0.0:$port" --insecure
expect 2 '--nodes: 0 is out of range.*1 to 64' local --nodes 0
expect 2 'beyond 65535' local --nodes 3 --port 65534
expect 2 'cairn node list.*cairn node drain, undrain or decommission' node
expect 2 "'x' is not the id of a node" node decommission x
expect 2 "'x' is not the id of a node" node remove x
expect 2 'it is any, map or leader' bench --route nearest
expect 2 'needs a connection' bench --clients 1 --threads 2
expect 2 'with --table it can only be any' bench --table events --route map
expect 2 'cairn load FILE' load
expect 2 'what to send' query
expect 2 'usage: cairn moves' moves stop
expect 2 "'x' is not a partition id" moves pause x
expect 2 "'much' is not a size" moves rate much

# ---- settings from file and environment ----
printf 'value-max = 1MiB # small\n\nclients-max=7\n' >good.conf
printf 'value-max = 1MiB\nshard = 1\n' >unknown.conf
printf 'value-max = 1MiB\nvalue-max = 2MiB\n' >twice.conf
printf 'value-max\n' >noequals.conf
expect 2 "'unknown.conf', line 2: shard.*Did you mean shards" serve --config unknown.conf
expect 2 "'twice.conf', line 2: value-max is set twice" serve --config twice.conf
expect 2 "'noequals.conf', line 1: there is no '='" serve --config noequals.conf
printf '\xef\xbb\xbfshards = 0\n' >bom.conf
expect 2 "'bom.conf', line 1: shards: 0 is too small" serve --config bom.conf
printf '# é\r\nshards = 0\r\n' | iconv -f utf-8 -t utf-16 >wide.conf
expect 2 "'wide.conf', line 2: shards: 0 is too small" serve --config wide.conf
printf '\xff\xfe\n\0z' >cut.conf
expect 2 "'cut.conf': line 2: the text is not valid UTF-16" serve --config cut.conf
expect 2 "'missing.conf': No such file" serve --config missing.conf
CAIRN_VALUE_MAX=huge expect 2 "CAIRN_VALUE_MAX: 'huge' is not a value" serve

# ---- nobody there ----
expect 1 "no node answers at 127.0.0.1:$port" status --address "127.0.0.1:$port"
expect 1 "no node answers at 127.0.0.1:$port" node list --address "127.0.0.1:$port"
expect 1 "no node answers at 127.0.0.1:$port" moves --address "127.0.0.1:$port"
expect 1 "no reply from 127.0.0.1:$port.*nothing listens" query --address "127.0.0.1:$port" PING
expect 1 "127.0.0.1:$port: nothing listens" bench --route map --address "127.0.0.1:$port" --duration 1s --quiet
expect 1 "127.0.0.1:$port: nothing listens" bench --address "127.0.0.1:$port" --duration 1s --quiet
expect 1 "can't open 'missing'" load --deb822 missing

# ---- a node ----
CAIRN_CLIENTS_MAX=9 start --data data --config good.conf --value-max 2MiB && {
    address=127.0.0.1:$port
    says 'PONG' query --address "$address" PING
    says '"9"' query --address "$address" CONFIG GET maxclients           # the environment wins over the file
    says '"2097152"' query --address "$address" CONFIG GET proto-max-bulk-len # the flag wins over both
    says 'OK' query --address "$address" CONFIG SET maxclients 100
    says 'maxclients:100' query --address "$address" --raw INFO clients
    "$cairn" query --address "$address" NOSUCH >out 2>err
    if [[ $? == 1 && $(cat out) == '(error) ERR unknown command'* ]]; then good; else bad "query NOSUCH" "$(cat out err)"; fi
    says 'Cluster .*default.*Healthy' status --address "$address"
    says '"ready":true' status --json --address "$address"
    says "127.0.0.1:$port" node list --address "$address"
    expect 1 'there is no node 99' node decommission 99 --address "$address"
    expect 1 "node 1 can't be removed" node decommission 1 --address "$address"
    printf 'Package: a\nX: 1\n\nPackage: b\nX: two\n words\n' >list
    says '2 records' load --deb822 list --address "$address"
    says 'two.n words' query --address "$address" HGET package:b X
    printf 'Package: a\nbroken line\n\n' >list
    expect 1 "'list'.*line 2 has no field name" load --deb822 list --address "$address"
    says '"all":..count":100,' bench --address "$address" --requests 100 --clients 2 --json --quiet
    says 'all  *7 ' bench --address "$address" --requests 7 --clients 1 --quiet --log answers
    if [[ $(grep -cE '^[0-9]+ [0-9]+$' answers) == 7 ]]; then good; else bad "cairn bench --log" "$(cat answers)"; fi
    expect 1 '--log /dev/full: not all of it' bench --address "$address" --requests 1 --clients 1 --quiet --log /dev/full
    says 'filled 50 keys.*reads' bench --address "$address" --requests 100 --keys 50 --fill --clients 2 --quiet
    says '"route":"map".*"errors":0' bench --address "$address" --requests 100 --clients 2 --pipeline 4 --route map --json --quiet
    says '"writes":..count":0,.*"errors":0' bench --address "$address" --requests 10 --clients 2 --read-percent 100 --wait 1 --json --quiet
    says '"rate":500' bench --address "$address" --rate 500 --duration 300ms --clients 4 --json --quiet

    # HTTP
    answers ' 200 .*"status":"ok"' GET /health
    answers ' 200 .*"leaderless":0,"under_replicated":0' GET /status.json
    answers ' 404 .*"error":"there is no such route' GET /nothing
    answers ' 405 .*"error":"this name takes POST' GET '/api/nodes/decommission?id=1'
    answers ' 400 .*specify which node' POST /api/nodes/decommission
    answers ' 404 .*there is no node 99' POST '/api/nodes/decommission?id=99'
    answers " 409 .*node 1 can't be removed" POST '/api/nodes/decommission?id=1'
    answers ' 200 .*"value-max":"2MiB"' GET /api/settings
    answers ' 200 .*"request-timeout":"3s"' POST '/api/settings?name=request-timeout&value=3s'
    answers ' 400 .*1KiB to 512MiB' POST '/api/settings?name=value-max&value=1TiB'
    answers " 400 .*can't be changed while the node runs" POST '/api/settings?name=data&value=x'
    answers ' 404 .*there is no setting' POST '/api/settings?name=nothing&value=x'
    answers ' 200 .*"paused":false,"rate":0,"held":\[\],"moves":\[\]' GET /moves.json
    answers ' 400 .*specify which partition' POST /api/moves/cancel
    answers ' 404 .*there is no partition 99' POST '/api/moves/pause?id=99'
    answers ' 404 .*no replica of partition 2 is being moved' POST '/api/moves/cancel?id=2'
    answers ' 400 .*specify how much copying may take' POST '/api/moves/rate?bytes=much'
    answers ' 200 .*"partition":2,"held":true' POST '/api/moves/pause?id=2'
    answers ' 200 .*"partition":2,"held":false' POST '/api/moves/resume?id=2'
    # What a browser may be made to send by a page of another site
    answers ' 403 .*web page of another site .Origin: http://evil.example' POST '/api/settings?name=value-max&value=1MiB' \
        "Host: 127.0.0.1:$port" 'Origin: http://evil.example'
    answers ' 403 .*no name that this cluster knows' POST '/api/settings?name=value-max&value=1MiB' \
        "Host: evil.example:$port" "Origin: http://evil.example:$port"
    answers ' 415 .*application/json' POST '/api/nodes/decommission?id=1' 'Content-Type: application/x-www-form-urlencoded'
    answers ' 403 .*Sec-Fetch-Site: cross-site' POST '/api/nodes/decommission?id=1' "Host: 127.0.0.1:$port" 'Sec-Fetch-Site: cross-site'
    answers ' 200 .*"value-max":"2MiB"' POST '/api/settings?name=request-timeout&value=3s' "Host: 127.0.0.1:$port" \
        "Origin: http://127.0.0.1:$port" 'Content-Type: application/json'
    # CLIENT LIST and KILL see the connections of both shards, whichever serves the caller
    for i in 0 1 2 3 4 5 6 7 8 9; do
        eval "exec {held$i}<>/dev/tcp/127.0.0.1/$port"
        fd=held$i
        printf 'CLIENT SETNAME held%s\r\n' "$i" >&"${!fd}"
        read -r _ <&"${!fd}"
    done
    for _ in 1 2 3 4; do
        n=$("$cairn" query --address "$address" --raw CLIENT LIST | grep -c ' name=held[0-9] ')
        if [[ $n == 10 ]]; then good; else bad "CLIENT LIST" "$n of 10 connections"; fi
    done
    says 'integer. 10$' query --address "$address" CLIENT KILL TYPE normal
    says 'integer. 0' query --address "$address" CLIENT KILL ADDR 127.0.0.1:1
    n=0
    for i in 0 1 2 3 4 5 6 7 8 9; do
        fd=held$i
        read -r -t 5 _ <&"${!fd}"
        (($? == 1)) && n=$((n + 1)) # above 128: nothing came in time
        eval "exec {held$i}>&-"
    done
    if [[ $n == 10 ]]; then good; else bad "CLIENT KILL" "$n of 10 connections ended"; fi

    # The text format of Prometheus: each sample belongs to the TYPE before it, and stands there once.
    http GET /metrics >metrics
    if awk 'NR == 1 { next } /^# HELP / { next } /^# TYPE / { if ($3 in type) bad = 1; type[$3] = $4; now = $3; next }
            { name = $1; sub(/\{.*/, "", name); if (type[now] == "histogram") sub(/_(bucket|sum|count)$/, "", name)
              if (name != now || $1 in seen || $2 !~ /^[0-9.]+$/ || NF != 2) { print; bad = 1 }
              seen[$1] = 1; n++ } END { exit bad || n < 100 }' metrics; then good; else bad metrics "$(head -50 metrics)"; fi

    # two nodes, one thing
    expect 1 "listen on '$address'.*another process listens there" serve --listen "$address" --data data2
    expect 1 "directory 'data' is in use by process $node" serve --listen 127.0.0.1:0 --data data
    stop
}
expect 1 "no node answers" status --address "127.0.0.1:$port"

# ---- its directory ----
start --data data && { # the data is there again
    says '"two.n words"' query --address "127.0.0.1:$port" HGET package:b X
    says '"1"' query --address "127.0.0.1:$port" HGET package:a X
    stop
}
printf 'garbage' >data3; expect 1 "'data3'" serve --listen 127.0.0.1:0 --data data3
mkdir -p data4; printf 'this is no identity' >data4/identity
expect 1 "'data4/identity' is not a Cairn identity file" serve --listen 127.0.0.1:0 --data data4
cp -r data data5; printf '\x63' | dd of=data5/identity bs=1 seek=4 conv=notrunc status=none
expect 1 "'data5/identity' has format 99.*use the newer cairn" serve --listen 127.0.0.1:0 --data data5
cp -r data data8; printf '\x63' | dd of=data8/catalog bs=1 seek=4 conv=notrunc status=none
expect 1 "'data8/catalog' has format 99.*use the newer cairn" serve --listen 127.0.0.1:0 --data data8 --log-level error
cp -r data data6; was=$(od -An -tu1 -j20 -N1 data6/identity) # a random byte: it may be any
printf "\\x$(printf %02x $((was ^ 255)))" | dd of=data6/identity bs=1 seek=20 conv=notrunc status=none
expect 1 "'data6/identity' is damaged" serve --listen 127.0.0.1:0 --data data6
rm -rf data7; cp -r data data7; rm -rf data7/store-0; "$cairn" serve --listen 127.0.0.1:0 --data other --log-level warn >o.out 2>&1 &
other=$!
for _ in $(seq 200); do grep -q 'is ready' o.out && break; sleep 0.05; done
kill -TERM $other; wait $other
cp -r other/store-0 data7/store-0 # a store of another node
expect 1 "data7/store-0" serve --listen 127.0.0.1:0 --data data7 --log-level error # other shards open their stores meanwhile
start --data data && { # it was told to join one cluster, and has the data of another
    expect 1 "127.0.0.1:$port. is of another cluster than the data in 'other'.*leave --join out" \
        serve --listen 127.0.0.1:0 --data other --join "127.0.0.1:$port" --log-level error
    stop
}
mkdir locked; chmod 500 locked
as_user=$cairn
if ((EUID == 0)); then # root may write anywhere: another user tries, with a copy of the program that it can reach
    chmod 711 .
    cp "$cairn" cairn-of-nobody
    printf '#!/bin/sh\nexec setpriv --reuid=65534 --regid=65534 --clear-groups ./cairn-of-nobody "$@"\n' >as-nobody
    chmod 755 cairn-of-nobody as-nobody
    as_user=./as-nobody
fi
cairn=$as_user expect 1 "'locked/data': Permission denied" serve --listen 127.0.0.1:0 --data locked/data
expect 1 "/proc/nothing" serve --listen 127.0.0.1:0 --data /proc/nothing/here

# ---- tables ----
if start --data tables --stores 1 --partitions 2 --zone a --region eu --capacity 200 --repartition-pause 10s; then
    at="127.0.0.1:$port"
    says "$at .* eu/a  *200 " node list --address "$at"
    says "table 'orders' created.*hash-of *until:/.*partitions *3" table create orders --partitions 3 --hash-of until:/ --address "$at"
    expect 1 "table 'orders' already exists" table create orders --address "$at"
    expect 1 "there is no partitioning 'heap': hash .*, range .*, directory .*, single .*, round-robin .* and salted-sets" table create t --partitioning heap --address "$at"
    says 'partitioning *round-robin' table create log --partitioning round-robin --address "$at"
    expect 1 "can't have keys-max" table create t --partitioning salted-sets --keys-max 10 --address "$at"
    expect 1 "can't have keys-max" table alter log --keys-max 10 --address "$at"
    expect 1 'a single table has one partition' table create t --partitioning single --partitions 2 --address "$at"
    expect 1 "partitions can't be altered" table alter orders --partitions 4 --address "$at"
    expect 1 "there is no table 'nobody'" table show nobody --address "$at"
    says 'salted-counters' table create likes --partitioning salted-counters --partitions 1 --address "$at"
    says 'likes .* none salted-counters ' table list --address "$at"
    says "table 'likes' is dropped" table drop likes --yes --address "$at"
    says 'orders.*until:/' table list --address "$at"
    expect 1 "table 'log' has parts in 16 fixed places.*cairn partition split" table repartition log --partitions 6 --address "$at"
    says 'created' table create clicks --partitioning round-robin --partitions 2 --address "$at"
    says 'writes  *100 ' bench --table clicks --streams --keys 3 --read-percent 0 --requests 100 --quiet --address "$at"
    says 'done.*partitioning *range' table repartition clicks --partitioning range --address "$at"
    says 'created' table create words --partitions 1 --address "$at"
    says 'writes  *1 ' bench --table words --keys 1 --read-percent 0 --requests 1 --quiet --address "$at"
    expect 1 "can't be in a round-robin table: it is no stream" table repartition words --partitioning round-robin --address "$at"
    for name in clicks words; do says "is dropped" table drop $name --yes --address "$at"; done
    expect 1 "can't be cut into the parts" table repartition orders --partitioning salted-sets --address "$at"
    says 'log .* round-robin .* parts' status --address "$at"
    says 'orders.*hash  *3' status --address "$at"
    epoch=$("$cairn" table show orders --address "$at" | sed -n 's/^epoch *//p')
    says 'retention *1h' table alter orders --retention 1h --if-epoch "$epoch" --address "$at"
    expect 1 "table 'orders' was changed: it is at epoch .*, not $epoch" table alter orders --retention 2h --if-epoch "$epoch" --address "$at"
    expect 1 "'orders' was changed" table drop orders --yes --if-epoch "$epoch" --address "$at"
    expect 1 "the default table can't be dropped" table drop default --yes --address "$at"
    expect 1 'nothing was dropped' table drop orders --address "$at"
    if [[ $("$cairn" table drop orders --address "$at" <<<'orders') =~ 'is dropped' ]]; then good; else bad 'a drop that was confirmed'; fi
    expect 1 "there is no table 'orders'" table drop orders --yes --address "$at"
    says "table 'busy' created" table create busy --partitions 1 --address "$at"
    exec {user}<>"/dev/tcp/127.0.0.1/$port"
    printf 'TABLE USE busy\r\n' >&$user
    read -r _ <&$user
    expect 1 "table 'busy' is in use by 1 connection: nothing was dropped" table drop busy --yes --address "$at"
    says "table 'busy' is dropped" table drop busy --yes --force --address "$at"
    exec {user}>&-
    expect 1 "there is no table 'busy'" table repartition busy --partitioning range --address "$at"
    body='{"name":"web","partitions":1}' answers ' 200 .*"name":"web".*"partitions":1' POST /api/tables
    body='{"name":"web","colour":"red"}' answers " 400 .*a table has no option 'colour': it has model" POST /api/tables
    body='{"name":"evil"}' answers ' 403 .*web page' POST /api/tables 'Origin: http://evil.example'
    body='name=evil' answers ' 415 ' POST /api/tables 'Content-Type: application/x-www-form-urlencoded'
    body='[1]' answers ' 400 .*has to be a JSON object' POST /api/tables
    answers ' 200 .*"tables":.*"name":"default".*"name":"web"' GET /api/tables
    answers ' 404 ' GET '/api/tables?name=evil'
    answers ' 200 .*"dropped":"web"' DELETE '/api/tables?name=web'
    answers ' 404 ' DELETE '/api/tables?name=web'

    says 'partitioning *directory.*tenant *until:/' table create shops --partitioning directory --tenant until:/ --address "$at"
    says '2 tenants with dedicated partitions' table assign shops acme initech --address "$at"
    says 'acme  *1  done.*initech  *1  done' table tenants shops --address "$at"
    expect 1 'tenant "acme" has partitions of its own already: nothing was changed' table assign shops new acme --address "$at"
    expect 1 "'moon' is not a valid place: use zone:NAME" table assign shops new --on moon --address "$at"
    expect 1 "nodes:1,7: there is no node '7'" table assign shops new --on nodes:1,7 --address "$at"
    expect 1 'nodes:1: that is 1 node, and table .* has 3 replicas' table assign shops acme --on nodes:1 --address "$at"
    expect 1 "has the delimiter '/' in it" table assign shops a/b --address "$at"
    expect 1 "'' is none" table assign shops '' --address "$at"
    expect 2 'argument 4 is not UTF-8' table assign shops new $'\xff' --address "$at"
    expect 1 "table 'default' has no directory" table assign default acme --address "$at"
    expect 1 "table 'default' has no directory" table tenants default --address "$at"
    [[ $("$cairn" query --address "$at" TABLE TENANTS default) == *"ERR table 'default' has no directory"* ]] && good || bad 'TABLE TENANTS default'
    expect 1 'keys sort by their bytes: put "c14" before "c5"' table create t --partitioning range --split-at c5,c14 --address "$at"
    expect 1 'split-at cuts twice at "c5"' table create t --partitioning range --split-at c5,c5 --address "$at"
    expect 1 "there is no table 'nobody'" table assign nobody acme --address "$at"
    expect 1 "split-at '' is where the table begins" table create log --partitioning range --split-at ,a --address "$at"
    expect 1 "4 parts of a key can't lie in 8 partitions" table create likes --partitioning salted-sets:4 --partitions 8 --address "$at"
    expect 1 "'shops' was changed: it is at epoch .*, not 1" table assign shops new --if-epoch 1 --address "$at"
    expect 1 'tenants with partitions of their own: take them away first' table repartition shops --partitioning hash --address "$at"
    says '1 tenant will share partitions again' table unassign shops acme --address "$at"

    says "table 'goods' created" table create goods --partitions 2 --address "$at"
    "$cairn" bench --address "$at" --table goods --fill --keys 300 --requests 1 --clients 2 --quiet >/dev/null
    says "table 'goods' is being repartitioned.*done.*partitioning *range.*partitions *3" \
        table repartition goods --partitioning range --split-at a,m --address "$at"
    expect 1 'a number of partitions is not enough' table repartition goods --partitions 5 --address "$at"
    says 'created' table create carts --partitions 1 --hash-of until:/ --address "$at"
    says 'done.*hash-of *until:/.*partitions *2' table repartition carts --partitions 2 --address "$at"
    "$cairn" bench --address "$at" --fill --keys 40000 --value-size 1000 --requests 1 --clients 8 --pipeline 16 --quiet >/dev/null
    says "table 'default' is being repartitioned" table repartition default --partitions 5 --no-wait --address "$at"
    says "table 'default' stays as it is" table repartition default --cancel --address "$at"
    says 'partitions *2' table show default --address "$at"
    says 40000 query --address "$at" DBSIZE
    expect 1 "no table 'goods' is being repartitioned" table repartition goods --cancel --address "$at"
    body='{"name":"shops","tenants":["acme"]}' answers ' 200 .*"name":"shops"' POST /api/tenants
    answers ' 200 .*"tenant":"acme","partitions":[01],"on":"any","state":"[a-z]*"}.*"tenant":"initech","partitions":1,"on":"any","state":"done"' GET '/api/tenants?name=shops'
    body='{"name":"shops","tenants":["nobody"]}' answers ' 404 .*has no partitions of its own' DELETE /api/tenants
    body='{"name":"shops","tenants":[]}' answers ' 400 .*list of 1 to 1000 names' POST /api/tenants
    stop
fi

# ---- history ----
expect 2 'usage: cairn' table
expect 2 "'9lives' is not a valid table name" table create 9lives
expect 2 'there is no option --partition. Did you mean --partitions' table create t --partition 4
expect 1 'no node answers' table alter default --retention 1h --address 127.0.0.1:1
# until PATTERN: what /status.json says of the replicas matches, within 15 s
until_status() {
    local got
    for _ in $(seq 150); do
        got=$(http GET /status.json)
        [[ $got =~ $1 ]] && good && return
        sleep 0.1
    done
    bad "status shows $1" "$got"
}
if start --data history --stores 1 --partitions 1 --retention 1500ms; then
    says 'OK' query --address "127.0.0.1:$port" SET kept one
    says 'OK' query --address "127.0.0.1:$port" SET kept two
    until_status '"retention_ms":1500,"watermark_ms":[1-9]'
    expect 1 'at most 9600h' table alter default --retention 1000000h --address "127.0.0.1:$port"
    says 'altered.*retention *2h' table alter default --retention 2h --address "127.0.0.1:$port"
    until_status '"retention_ms":7200000,"watermark_ms":[1-9]'
    stop
    if start --data history --retention 1s; then # counts only when a cluster is founded
        until_status '"retention_ms":7200000,"watermark_ms":[1-9]'
        says 'two' query --address "127.0.0.1:$port" GET kept
        body='{"name":"default","retention":"0s"}' answers ' 200 .*"retention":"0s"' PATCH /api/tables
        until_status '"retention_ms":0,"watermark_ms":[1-9]'
        stop
    fi
fi

# ---- keys and changes over HTTP ----
if start --data doors --stores 1 --partitions 2 --retention 1h; then
    at="127.0.0.1:$port"
    says OK query --address "$at" SET city Oslo
    streams ' 200 .*Cairn-Receipt: asked=strong; got=strong; node=1; role=leader; timestamp=[1-9][0-9]*; .*Oslo' '/api/key?key=city'
    streams ' 200 .*Cairn-Receipt: asked=eventual; got=.*Oslo' '/api/key?key=city&consistency=eventual'
    streams ' 404 .*Cairn-Receipt: .*there is no such key' '/api/key?key=nothing'
    answers ' 400 .*specify the key' GET /api/key
    answers ' 400 ' GET '/api/key?key=city&consistency=best'
    answers ' 404 .*no such table' GET '/api/key?key=city&table=nobody'
    for conflicts in lww paxos; do
        says '' table create $conflicts --replication multi --replicas 1 --conflicts $conflicts --address "$at"
        exec 9<>"/dev/tcp/127.0.0.1/$port"
        printf 'TABLE USE %s\r\nSET city Bergen\r\nQUIT\r\n' $conflicts >&9
        timeout 30 cat <&9 >/dev/null
        exec 9>&-
        streams ' 200 .*Cairn-Receipt: .*node=1; role=coordinator; .*Bergen' "/api/key?key=city&table=$conflicts"
        streams ' 404 .*Cairn-Receipt: .*there is no such key' "/api/key?key=nothing&table=$conflicts"
    done
    streams ' 200 .*Cairn-Receipt: asked=all; got=all; .*Bergen' '/api/key?key=city&table=lww&consistency=all'
    answers ' 409 ' GET '/api/key?key=city&table=lww&consistency=two'
    answers " 409 .*can't promise strong" GET '/api/key?key=city&table=lww&consistency=strong'

    # A client that comes back says the last id it saw, and gets what came after it: once, and nothing else.
    for _ in $(seq 100); do # a new table keeps history after a moment
        exec 9<>"/dev/tcp/127.0.0.1/$port"
        printf 'GET /api/tables/default/changes HTTP/1.1\r\nHost: x\r\n\r\n' >&9
        read -r -t 10 line <&9
        exec 9>&-
        [[ $line == *' 200 '* ]] && break
        sleep 0.1
    done
    streams 'text/event-stream.*id: [0-9]+-[0-9]+' '/api/tables/default/changes?prefix=user:'
    began=$(grep -m1 -oP '^id: \K.*' <<<"$streamed")
    for i in 1 2 3; do says OK query --address "$at" SET user:$i x; done
    says OK query --address "$at" SET other x
    streams '"user:1".*"user:2".*"user:3"' '/api/tables/default/changes?prefix=user:' "Last-Event-ID: $began"
    second=$(grep -oP '"time":"\K[^"]*(?=.*"user:2")' <<<"$streamed")
    streams '"user:3"' '/api/tables/default/changes?prefix=user:' "Last-Event-ID: $second"
    if [[ $streamed == *user:[12]* ]]; then bad 'Last-Event-ID' "told again: $streamed"; else good; fi
    streams '"user:2","is":"string"' '/api/tables/default/changes?key=user:2' "Last-Event-ID: $began"
    streams ' 400 .*Last-Event-ID are the id of an event' '/api/tables/default/changes' 'Last-Event-ID: yesterday'
    streams ' 410 ' '/api/tables/default/changes' 'Last-Event-ID: 1000-0'
    answers " 404 .*no table 'nobody'" GET /api/tables/nobody/changes
    stop
fi

# ---- demonstrations: real nodes on a simulated network ----
expect 2 'cairn demo cap, cairn demo async' demo
says 'async> SET balance 70 +OK.*GET balance +100.*raft> +SET balance 70 +UN' demo async
says 'GET balance +UNAVAILABLE not executed.*never arrives.*SMEMBERS cart +apples pears plums.*CONFLICTS address .*Oslo' demo cap
says 'classic.* = 2\.0 round trips.*fast.* = 1\.0 round trips' demo distance
says 'goal zone .* 0 messages.*nothing lost; writes after' demo regions

# ---- splits and merges ----
expect 2 'usage: cairn' partition
expect 2 "'two' is not a partition id" partition split two
expect 2 'at is for split' partition unsplit 2 --at 5
expect 1 'no node answers' partition split 2 --address 127.0.0.1:1
if start --data splits --stores 1 --partitions 1; then
    address=127.0.0.1:$port
    "$cairn" bench --address "$address" --fill --keys 500 --requests 1 --clients 2 --quiet >/dev/null
    answers '400.*specify which partition' POST '/api/partitions/split'
    answers '404.*no partition 9' POST '/api/partitions/split?id=9'
    answers '409.*DENIED' POST '/api/partitions/split?id=1'
    answers '409.*no split of partition 2' POST '/api/partitions/unsplit?id=2'
    says 'at slot 8192' partition split 2 --address "$address"
    until_status '"slot_first":8192,"slot_last":16383,"epoch"'
    says '500' query --address "$address" DBSIZE
    says 'at slot 100' partition split 2 --at 100 --address "$address"
    until_status '"slot_first":100,"slot_last":8191,"epoch"'
    says '500' query --address "$address" DBSIZE
    answers '400.*specify the first of the two partitions' POST '/api/partitions/merge'
    answers '409.*is the last of its table' POST '/api/partitions/merge?id=3'
    answers '409.*not to take over' POST '/api/partitions/unmerge?id=2'
    says 'takes over partition 4' partition merge 2 --address "$address"
    until_status '"slot_first":0,"slot_last":8191,"epoch"'
    says '500' query --address "$address" DBSIZE
    says 'partitioning *range' table create events --partitioning range --partitions 1 --address "$address"
    says 'is being split at "m"' partition split events m --address "$address"
    until_status '"from":"\\"m\\""'

    # A sample is cut into even parts, in whatever order it is; of a large one, or one that is piped, a part is sent.
    printf '%s\r\n' pear apple fig date cherry kiwi >fruit
    says 'partitions *3' table create fruit --partitioning range --sample fruit --partitions 3 --address "$address"
    comes 'fruit +""–"d" .*fruit +"d"–"k" .*fruit +"k"– ' status --all --address "$address"
    awk 'BEGIN { for (i = 0; i < 200000; i++) printf "%02d\n", i * 7 % 100 }' >short
    says 'partitions *2' table create short --partitioning range --sample short --partitions 2 --address "$address"
    says 'partitions *2' table create piped --partitioning range --sample <(seq -w 0 199999) --partitions 2 --address "$address"
    comes 'piped +""–"(09[5-9]|10[0-4])[0-9]*" ' status --all --address "$address"
    expect 1 'specify into how many partitions' table create t --partitioning range --sample fruit --address "$address"
    expect 1 'give only one of them' table create t --partitioning range --sample fruit --split-at m --address "$address"
    expect 1 'are for range tables' table create t --sample fruit --partitions 2 --address "$address"
    expect 1 "'missing' has no keys, or can't be read" table create t --partitioning range --sample missing --address "$address"
    printf 'a\n\xff\n' >binary
    expect 1 "'binary', line 2: .*not UTF-8" table create t --partitioning range --sample binary --partitions 2 --address "$address"
    body='{"name":"web","partitioning":"range","partitions":2,"sample":["z","a"]}' answers ' 200 .*"partitions":2' POST /api/tables
    body='{"name":"t","partitioning":"range","partitions":2,"sample":[1]}' answers ' 400 .*lists of texts' POST /api/tables
    stop
    if start --data splits; then
        says '500' query --address "127.0.0.1:$port" DBSIZE
        stop
    fi
fi

# ---- checkpoints ----
expect 2 'specify what to restore' restore
expect 1 'no checkpoint' restore --from history --data nowhere
expect 1 'no node answers' checkpoint --address 127.0.0.1:1
if start --data first --stores 2 --partitions 5; then
    address=127.0.0.1:$port
    "$cairn" bench --address "$address" --fill --keys 2000 --requests 1 --clients 2 --quiet >/dev/null
    awk 'BEGIN { for (i = 0; i < 300; i++) printf "Package: p%d\nX: %d\nY: y\n\n", i, i }' >list
    says '300 records' load --deb822 list --address "$address"
    says 'OK' query --address "$address" SET before yes
    says 'directory' table create shops --partitioning directory --partitions 1 --replication primary:async --address "$address"
    says '1 tenant with' table assign shops acme --address "$address"
    for _ in $(seq 200); do grep -qa term-0 first/catalog && break || sleep 0.1; done # until a leader has registered its term
    says 'first/checkpoints/[0-9]+' checkpoint --address "$address"
    checkpoint=$(cat out)
    says 'OK' query --address "$address" SET after yes
    says "${checkpoint##*/}" checkpoint list --address "$address"
    says 'restored 2,301 keys in 9 partitions' restore --from "$checkpoint" --data second
    grep -qa term-0 "$checkpoint/catalog" && ! grep -qa term-0 second/catalog && good || bad "terms begin anew, so none stays registered"
    expect 1 'not empty' restore --from "$checkpoint" --data second
    # a damaged file is found: the checksums of all blocks are read
    cp -r "$checkpoint" damaged
    sst=$(ls damaged/engine-0/*.sst | head -1)
    printf 'XXXXXXXX' | dd of="$sst" bs=1 seek=40 conv=notrunc 2>/dev/null
    expect 1 'not restored' restore --from damaged --data third
    cp -r "$checkpoint" later; printf '\x63' | dd of=later/CHECKPOINT bs=1 seek=4 conv=notrunc status=none
    expect 1 "'later/CHECKPOINT' has format 99.*use the newer cairn" restore --from later --data third
    [[ ! -e third/identity ]] && good || bad "a failed restore leaves no node"
    old_cluster=$(http GET /status.json | grep -o '"cluster":"[0-9a-f]*"')
    stop
    if start --data second --partitions 9; then # what the catalog says counts
        says '"yes"' query --address "$address" GET before
        says 'nil' query --address "$address" GET after
        says '2301' query --address "$address" DBSIZE
        says '"299"' query --address "$address" HGET package:p299 X
        says 'acme *1' table tenants shops --address "$address"
        says 'OK' query --address "$address" SET after too
        [[ $(http GET /status.json | grep -o '"cluster":"[0-9a-f]*"') != "$old_cluster" ]] && good || bad "a restored cluster is a new one"
        answers '"leaderless":0' GET /status.json
        stop
        start --data second && says '"too"' query --address "$address" GET after && stop
    fi
fi

# ---- an op whose rows do not fit into memory together ----
if start --data small --stores 1 --partitions 1 --rows-memory 4MiB --engine-cache 1MiB --engine-write-buffer 1MiB; then
    exec 9<>"/dev/tcp/127.0.0.1/$port"
    awk 'BEGIN { v = sprintf("%5000s", ""); gsub(/ /, "x", v)
                 for (i = 0; i < 3000; i++) { f = "f" i; printf "*4\r\n$4\r\nHSET\r\n$3\r\nbig\r\n$%d\r\n%s\r\n$5000\r\n%s\r\n", length(f), f, v } }' >&9 &
    head -n 3000 <&9 >/dev/null
    exec 9>&-
    says '1' query --address "127.0.0.1:$port" COPY big '{big}2'
    says '3000' query --address "127.0.0.1:$port" HLEN '{big}2'
    stop
fi

# ---- cairn local ----
"$cairn" local --nodes 2 --port $((port + 10)) --dir local -- --partitions 4 >local.out 2>&1 &
node=$!
written Ctrl-C local.out
if grep -q '2 nodes ready' local.out; then good; else bad "local --nodes 2" "$(cat local.out local/node-*/log.txt)"; fi
says 'OK' query --address "127.0.0.1:$((port + 11))" SET kept yes

# ---- a node is emptied and gets its copies again, when moves may go on ----
address=127.0.0.1:$((port + 10))
comes '"id":2,[^}]*"copies":5' status --json --address "$address"
expect 1 "node 2 can't be drained now: table 'default' has 2 replicas .*--force" node drain 2 --address "$address"
says 'node 2 is being drained.*node 2 is empty' node drain 2 --force --address "$address"
says 'all moves are paused' moves pause --address "$address"
says 'copying takes at most 8.00 MiB/s' moves rate 8MiB --address "$address"
says 'may take 4.00 MiB/s .* even if requests suffer' moves min-rate 4MiB --address "$address"
comes '"min_rate": 4194304' moves --json --address "$address"
says 'copying yields to requests' moves min-rate 0 --address "$address"
says 'partition 3 is paused' moves pause 3 --address "$address"
comes 'All moves are paused.*Held.*: partition 3 .*at most 8.00 MiB/s' moves --address "$address"
says 'node 2 is undrained: it gets its share' node undrain 2 --address "$address"
comes 'Nothing to do now.*Moves are paused' rebalance --explain --address "$address"
says 'all moves resume' moves resume --address "$address"
comes '"id":2,[^}]*"copies":4' status --json --address "$address"
says '"held": \[[^0-9]*3[^0-9]*\]' moves --json --address "$address"
comes '^Nothing moves.*Held' moves --address "$address"
says '"id":3,"table":1,[^[]*\[\{[^}]*"node":1,[^}]*\}\]' status --json --address "$address" # the one that node 2 lacks
says 'partition 3 may move' moves resume 3 --address "$address"
says 'copying has no rate limit' moves rate 0 --address "$address"
comes '"id":2,[^}]*"copies":5' status --json --address "$address"
comes '^Nothing moves.$' moves --address "$address"
expect 1 'no replica of partition 2 is being moved' moves cancel 2 --address "$address"
says '"yes"' query --address "127.0.0.1:$((port + 11))" GET kept

# ---- a hot key is named within ten seconds, whichever node is asked ----
expect 1 'no node answers' hot --address 127.0.0.1:1
nodes=127.0.0.1:$((port + 10)),127.0.0.1:$((port + 11))
says 'nothing has to be done' hot --address "127.0.0.1:$((port + 10))"
"$cairn" bench --address "$nodes" --keys 100000 --read-percent 100 --pipeline 16 --duration 60s --quiet >cold.out 2>&1 &
cold=$!
"$cairn" bench --address "$nodes" --keys 1 --prefix $'planted\e[31m:' --read-percent 100 --pipeline 16 --duration 60s --quiet >hot.out 2>&1 &
hot=$!
SECONDS=0
until "$cairn" hot --json --address "127.0.0.1:$((port + 11))" | grep -q '"keys":\[{"key":"planted' || ((SECONDS > 10)); do sleep 0.2; done
if ((SECONDS <= 10)); then good; else bad "a hot key is named within ten seconds" "$("$cairn" hot --address "127.0.0.1:$((port + 11))")"; fi
comes 'The key "planted\\x1b\[31m:0*" takes [0-9]+ % of what node [12] is asked for.*reads' hot --address "127.0.0.1:$((port + 10))"
comes 'one key takes [0-9]+ % of what node [12] is asked for: "planted' status --address "127.0.0.1:$((port + 10))"
kill $cold $hot 2>/dev/null
wait $cold $hot 2>/dev/null

# ---- a key is salted, and made whole again ----
says OK query --address "127.0.0.1:$((port + 10))" SET visits 41
expect 1 'there is no such key yet' table salt default nobody --address "127.0.0.1:$((port + 10))"
expect 1 'not salted: it is a string, not a set' table salt default visits --as set --address "127.0.0.1:$((port + 10))"
says 'the counter is salted, in 2 parts' table salt default visits --parts 2 --address "127.0.0.1:$((port + 11))"
says 'salted +"visits": a counter in 2 parts' table show default --address "127.0.0.1:$((port + 10))"
says 'default \(salted key\) .* 2 parts of "visits"' status --address "127.0.0.1:$((port + 10))"
says 'integer' query --address "127.0.0.1:$((port + 10))" INCR visits
says 'the key is whole again' table unsalt default visits --address "127.0.0.1:$((port + 10))"
says '"42"' query --address "127.0.0.1:$((port + 11))" GETDEL visits

expect 1 "does not remove 'local/node-.*in use by process" local --nodes 2 --port $((port + 20)) --dir local --fresh
child=$(sed -nE 's/^ +2 +127\.0\.0\.1:[0-9]+ +([0-9]+) .*/\1/p' local.out)
kill -KILL "$child"
for _ in $(seq 100); do grep -q 'node 2 .*signal 9' local.out && break; sleep 0.05; done
if grep -q 'node 2 (process .*signal 9.*' local.out && kill -0 $node; then good; else bad "a killed node is reported" "$(cat local.out)"; fi
expect 1 "does not remove 'local/node-1'" local --nodes 2 --port $((port + 20)) --dir local --fresh
expect 1 "port $((port + 10)) is taken by another program" local --nodes 2 --port $((port + 9)) --dir another
[[ -e local/node-2/identity ]] && good || bad "--fresh removes all or nothing"
stop
expect 1 "'local' was made with --port $((port + 10))" local --nodes 2 --port $((port + 20)) --dir local
: >local.out
"$cairn" local --nodes 2 --port $((port + 10)) --dir local >local.out 2>&1 &
node=$!
written Ctrl-C local.out
says '"yes"' query --address "127.0.0.1:$((port + 10))" GET kept
children=$(sed -nE 's/^ +[12] +127\.0\.0\.1:[0-9]+ +([0-9]+) .*/\1/p' local.out)
kill -KILL "$node" # its nodes end with it
wait "$node" 2>/dev/null
node=
for _ in $(seq 200); do
    alive=0
    for child in $children; do kill -0 "$child" 2>/dev/null && alive=1; done
    ((alive)) || break
    sleep 0.05
done
if [[ -n $children ]] && ((!alive)); then good; else bad "nodes end with a killed cairn local" "$children"; fi

# ---- what waits for paused moves says so; a node that is removed has not crashed ----
address=127.0.0.1:$((port + 31))
: >local.out
"$cairn" local --nodes 4 --port $((port + 30)) --dir leaving -- --partitions 2 >local.out 2>&1 &
node=$!
if written Ctrl-C local.out; then
    says 'created' table create shops --partitioning directory --partitions 1 --address "$address"
    says '1 tenant with' table assign shops acme --on nodes:1,2,3 --address "$address"
    comes '"acme:"–"acme;"' status --address "$address"
    acme=$(awk '/"acme:"–"acme;"/ { print $1 }' out)
    says 'all moves are paused' moves pause --address "$address"
    : >assign.out
    timeout 100 "$cairn" table assign shops acme --on nodes:2,3,4 --address "$address" >assign.out 2>&1 &
    assign=$!
    written 'all moves are paused: cairn moves resume' assign.out
    says 'is paused' moves pause "$acme" --address "$address"
    for i in 30 31 32 33; do comes '"moves_paused":true.*"held":true' status --json --address "127.0.0.1:$((port + i))"; done
    comes "by itself.*are paused: cairn moves resume.*partition $acme while that is held: cairn moves resume $acme" \
        node decommission 1 --address "$address"
    comes '"id":1,[^}]*"state":"removed"' status --json --address "127.0.0.1:$((port + 30))" # by its own word too
    # Its version is known: it was asked, so what it leads is known too.
    comes " removed [- ]*100 [0-9].*node 1 keeps its replicas .*: cairn moves resume.*cairn moves resume $acme" \
        status --address "$address"
    says 'all moves resume' moves resume --address "$address"
    says 'may move' moves resume "$acme" --address "$address"
    wait $assign && [[ $(grep -c paused assign.out) == 1 ]] && good || bad 'assign says once why it waits' "$(cat assign.out)"
    written '^node 1 .* was removed from the cluster' local.out
    stop
    if grep -qE 'exit code|bring it back' local.out; then bad 'a removed node has not crashed' "$(cat local.out)"; else good; fi
    : >local.out
    "$cairn" local --nodes 5 --port $((port + 30)) --dir leaving >local.out 2>&1 &
    node=$!
    written '^node 1 .* was removed from the cluster' local.out
    written Ctrl-C local.out
    comes OK query --address "127.0.0.1:$((port + 34))" SET kept yes # it has joined, though the founder is gone
    stop
fi

printf '%d passed, %d failed\n' $passed $failed
exit $((failed != 0))
