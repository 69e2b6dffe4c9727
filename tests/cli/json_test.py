#!/usr/bin/python3
"""Every command and subcommand that the help lists runs with --json, and each subcommand has a help of its own."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import re
import shlex
import struct
import subprocess
import sys

from cluster import Cluster, wait_until

# They serve until they are stopped, or print files, simulations or prose.
WITHOUT_RESULT = {"serve", "local", "run", "sim", "help", "fs cat",
                  "demo cap", "demo async", "demo distance", "demo regions"}
# They take --json, but stay in the foreground, or need a second cluster or programs. Their own tests run them.
ONLY_IN_HELP = {"backup archive", "backup schedule", "standby start", "standby demote", "job mapreduce", "job run",
                "job replace", "cold set"}
# In this order. After "=>" stands a part of the output; with "!" the command fails, and prints nothing else.
RUNS = """
version => "version":"
init --if-needed => "founded":false
status
settings
settings set replace-after 30m
settings reset replace-after
upgrade
upgrade hold
upgrade finish
alerts
alerts history
alerts silence NodeDown
alerts webhook none
alerts long-transaction 1h
alerts lag 1h
alerts disk-free 1
cold show => "place":null
cold remove => "removed":false
node list => "answers":true
node ready => "ready":true
import empty.rdb --check --skip-refused => "refused":[]
node undrain 1 => "change":"undrain"
! node drain 1
! node decommission 1
! node remove 1
rebalance --explain
moves
moves pause
moves resume
! moves cancel 999
moves rate 1MiB
moves min-rate 0
recover --explain => "partitions":[]
recover --log => "recoveries":[]
debug bundle --output bundle.tgz => "file":"bundle.tgz"
table create keys --partitions 1 => "name":"keys"
table show keys
table list
table alter keys --retention 1m => "name":"keys"
table repartition keys --partitions 2 => "name":"keys"
table drop keys --yes => "dropped":"keys"
table create shops --partitioning directory --tenant until:/
table assign shops acme --no-wait => "assigned":1
table tenants shops
table unassign shops acme => "unassigned":1
query SET count 1 => {"reply":"OK"}
query INCR count => {"reply":2}
query MGET count none => {"reply":["2",null]}
! query HGET count field => {"error":"WRONGTYPE
table salt default count --parts 2 => "salted":"count"
table unsalt default count => "unsalted":"count"
table create ranges --partitioning range
partition split ranges m => "partition":
! partition merge 999
! partition unsplit 999
! partition unmerge 999
load people.csv --prefix p: => "records":2
load people.csv --sql people => {"name":"born","in_file":"Born","type":"date","notice":null}
sql "SELECT id, 1.10, 'NaN'::float8, true, NULL, '[1,\\n2]', '[1]'::jsonb FROM people ORDER BY 1 LIMIT 1" \
=> "rows":[[1,1.10,"NaN",true,null,"[1,\\\\n2]",[1]]],"tag":"SELECT 1"}
! sql "SELECT 1 / (3000 - n) FROM generate_series(1, 3000) n"
check
top => "statements":[
advise => "capacity":[
advise indexes => "indexes":[
advise capacity => "capacity":[
why => "causes":[
why slow --span 1m => "causes":[
why slower => "statements":[
why changed => "changes":[
why failed => "failures":[
hot
locks
sizes
sql "DROP TABLE people" => {"tag":"DROP TABLE"}
undo => "name":"public.people"
undo people => "undone":[{"kind":"table"
topic create orders --partitions 2 => {"name":"orders"}
sql "SELECT cairn.produce('orders', 'k', 'v')"
topic list => {"topics":[{"name":"orders","partitions":2,"offsets":1,"bytes":
bucket create files => "name":"files"
! bucket alter files --home nowhere
fs cp people.csv cairn:/files/a => "files":1
fs mv /files/a /files/b => {"from":"/files/a","to":"/files/b"}
fs ls /files => {"paths":[{"path":"/files/b","directory":false,"bytes":
fs du /files => "files":1
bucket show files => "files":1
bucket list => {"buckets":[{"name":"files"
fs rm /files/b => {"paths":[{"path":"/files/b"}]}
fs ls /files => {"paths":[]}
bucket drop files => {"dropped":"files"}
job sql "CREATE TABLE by_job ()"
job list
job show 1
job logs 1
! job cancel 999
! job pause 999
! job resume 999
! job forget 1
bench --requests 10 --clients 1
checkpoint => "checkpoint":"
checkpoint list => "checkpoints":[
restore --from CHECKPOINT --data restored => "partitions":
cert db1 => "certificates":[{"host":"db1","directory":"certs/db1"}]
backup create --to place => "added_bytes":
backup list --from place => "projects":[]}],"archived":[]}
backup verify --from place => "whole":[{"name":
! backup forget 2000-01-01T00:00:00Z --from place
backup restore --from place --table shops --as again => "keys":
backup abandon => {"abandoned":false}
backup dismiss
backup expect 0s
backup end-archive
backup schedule set --to PLACE --every 1h => "able_nodes":1
backup schedule show
backup schedule remove => {"removed":true}
standby show
standby promote => "role":"primary"
project create shop
project list
project credentials shop
project share shop --weight 2
project drop-share shop
branch draft-mask --project shop => {"mask":"
branch create twig --project shop
branch list --project shop
branch diff twig --project shop
branch reset twig --project shop
branch drop twig --project shop => {"dropped":"twig"}
project drop shop
project undo shop
user create admin --role admin --password-stdin
project enter shop
project leave shop
user whoami
user cluster-key
user create-role staff
user grant staff read --table shops
user revoke staff read --table shops
user share admin --weight 2
user drop-share admin
user password admin --password-stdin
user key admin
! user drop-key admin none
user drop staff
user list
"""


def cairn(*words):
    return subprocess.run([cluster.binary, *words], env=variables, cwd=cluster.directory, input="a password\n",
                          capture_output=True, text=True)


def all_commands():
    """Each has its help. A command whose usage begins with a subcommand does nothing by itself."""
    helps = {}
    for command in re.findall(r"^  cairn (\w+)", cairn("help").stdout, re.M):
        whole = cairn("help", command).stdout
        listed = re.search(r"^Subcommands.*\n((?:  .*\n)+)", whole, re.M)
        names = re.findall(r"^  (\S+(?: \S+)?)  ", listed[1], re.M) if listed else []
        usage = whole.splitlines()[0].removeprefix(f"cairn {command}").strip()
        in_usage = set(re.findall(r"(?:^\[?|\| )([a-z][a-z-]*)", usage))
        assert in_usage <= {name.split()[0] for name in names}, (command, in_usage)
        if not names or usage.startswith("["):
            helps[command] = whole
        for name in names:
            own = helps[f"{command} {name}"] = cairn(command, *name.split(), "--help").stdout
            assert own.startswith(f"cairn {command} {name}") and len(own) < len(whole), own
            assert not re.search(rf"Example: cairn {command} (?!{name})", own), own
            shown = set(re.findall(r"^  (--\S+)", own, re.M))
            assert set(re.findall(r"--[a-z][a-z-]*", own.splitlines()[0])) <= shown, own
        options = {option for name in names for option in re.findall(r"^  (--\S+)", helps[f"{command} {name}"], re.M)}
        assert not names or options == set(re.findall(r"^  (--\S+)", whole, re.M)), (command, options)
    return helps


def run_line(line, commands):
    """Returns the command's name."""
    text, _, expected = line.partition(" => ")
    words = shlex.split(text.removeprefix("! "))
    if "CHECKPOINT" in words:
        words[words.index("CHECKPOINT")] = str(next(cluster.directory.glob("*/checkpoints/*")))
    words = [str(cluster.directory / "scheduled") if word == "PLACE" else word for word in words]
    done = cairn(words[0], "--json", *words[1:])
    try:
        assert done.returncode == (1 if text.startswith("!") else 0) and expected in done.stdout
        if done.stdout or done.returncode == 0:
            json.loads(done.stdout)
    except (AssertionError, json.JSONDecodeError):
        wrong.append(f"{line}: exit code {done.returncode}, {done.stdout!r}, {done.stderr!r}")
    if words[:2] == ["user", "create"]:
        variables.update(CAIRN_USER="admin", CAIRN_PASSWORD="a password")
    return next(name for count in (3, 2, 1) if (name := " ".join(words[:count])) in commands)


with Cluster(sys.argv[1], 0) as cluster:
    node = cluster.new_node()
    node.options += ["--backup-places", str(cluster.directory)]
    node.start()
    node.wait_ready()
    variables = os.environ | {"CAIRN_ADDRESS": node.address}
    (cluster.directory / "people.csv").write_text("id,Born\n1,1815/12/10\n2,1912/6/23\n")
    (cluster.directory / "empty.rdb").write_bytes(b"REDIS0015\xff" + struct.pack("<Q", 0))
    helps = all_commands()
    assert {name for name, text in helps.items() if "\n  --json " not in text} == WITHOUT_RESULT
    assert "--keep" in helps["backup create"] and "--resume" not in helps["backup create"]
    wait_until(lambda: cairn("node", "ready").returncode == 0, "the node is ready")
    wrong = []
    have_run = {run_line(line, helps) for line in RUNS.strip().splitlines()}
    assert not wrong, "\n".join(wrong)
    assert set(helps) - have_run == WITHOUT_RESULT | ONLY_IN_HELP, set(helps) - have_run
