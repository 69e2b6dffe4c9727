#!/usr/bin/python3
"""Runs the `console` blocks of the README, the quick start, the guides and the reference, and compares what they print.

Each page gets one shell and a new cluster of three nodes, whose ports replace 7000 to 7002. A line that begins with
`$ ` is a command; a trailing backslash or a here-document continues it. In the output, `…` matches any text within a
line, and on a line of its own any number of lines. `$PID` is the process of the second node.
With `--one-cluster`, all pages but the README share a cluster, in the order of the manual's index. The guide
for teams begins with a cluster without users, and is left out.
With `--secure` as well, that cluster has TLS and a user, and every client logs in.
"""
# test-cases: yes
# SPDX-License-Identifier: Apache-2.0
import os
import re
import subprocess
import sys
from pathlib import Path

from cluster import PATIENCE_SECONDS, Cluster, wait_until

SEPARATOR = "--- next example ---"
# `cairn` finds this test's cluster, and redis-cli prints as it does on a terminal.
PRELUDE = """
cairn() { local name=$1; shift; "$CAIRN" "$name" --address "$CAIRN_ADDRESS" "$@"; }
redis-cli() { command redis-cli --no-raw "$@"; }
"""
SECURE_PRELUDE = """
export CAIRN_TLS=$CERTS CAIRN_USER=cairn CAIRN_PASSWORD=secret REDISCLI_AUTH=secret
export PGUSER=cairn PGPASSWORD=secret PGSSLMODE=verify-full PGSSLROOTCERT=$CERTS/ca.crt
redis-cli() { command redis-cli --no-raw --tls --cacert "$CERTS/ca.crt" --user cairn "$@"; }
curl() { command curl --cacert "$CERTS/ca.crt" --user cairn:secret --proto-default https "${@/#http:/https:}"; }
kcat() {
    command kcat -X security.protocol=sasl_ssl -X ssl.ca.location="$CERTS/ca.crt" -X sasl.mechanism=SCRAM-SHA-256 \\
        -X sasl.username=cairn -X sasl.password=secret "$@"
}
"""
SECURE = "--secure" in sys.argv


def examples(page, section=None):
    """Pairs of a command and its expected lines, of the whole page or of the section with that heading."""
    text = page.read_text()
    if section:
        text = text.split(f"\n## {section}\n")[1].partition("\n## ")[0]
    found = []
    for block in re.findall(r"^```console\n(.*?)^```", text, flags=re.M | re.S):
        lines = iter(block.splitlines())
        for line in lines:
            if not line.startswith("$ "):
                found[-1][1].append(line)
                continue
            command = [line[2:]]
            while command[-1].endswith("\\"):
                command.append(next(lines))
            here = re.search(r"<<'?(\w+)'?", "\n".join(command))
            while here and command[-1] != here[1]:
                command.append(next(lines))
            found.append(("\n".join(command), []))
    return found


def matches(expected, printed):
    pattern = "".join(r"(?:.*\n)*" if line == "…" else ".*".join(map(re.escape, line.rstrip().split("…"))) + r"\n"
                      for line in expected)
    return re.fullmatch(pattern, "".join(line.rstrip() + "\n" for line in printed.splitlines())) is not None


def new_cluster(binary):
    cluster = Cluster(binary, nodes=3, options=["--job-programs"])
    if SECURE:
        subprocess.run([binary, "cert", "node", "--dir", cluster.directory / "certs"], check=True, capture_output=True)
        cluster.options += ["--tls", str(cluster.directory / "certs/node")]
    return cluster


def create_user(cluster):
    subprocess.run([cluster.binary, "user", "create", "cairn", "--role", "admin", "--password-stdin", "--address",
                    cluster.nodes[0].address, "--tls", cluster.directory / "certs/node"], input=b"secret", check=True)
    for node in cluster.nodes:
        wait_until(lambda: b'"cairn"' in node.http("GET", "/api/users")[1], "every node knows the user")


def steps_of(page, ports):
    """The page's examples, with these ports in place of 7000 and the following."""
    def with_ports(text):
        return re.sub(rf"(?<![\d.])700([0-{len(ports) - 1}])\b", lambda port: str(ports[int(port[1])]), text)

    return [(with_ports(command), [with_ports(line) for line in lines]) for command, lines in examples(page)]


def script_of(steps):
    return "".join(f"{command}\necho \"{SEPARATOR} $?\"\n" for command, _ in steps)


def compare(page, steps, printed):
    printed = re.sub(r"(?m)^\(\d+\.\d\ds\)\n", "", printed)  # redis-cli adds the time of a slow command
    results = re.findall(rf"(.*?){SEPARATOR} (\d+)\n", printed, flags=re.S)
    assert len(results) == len(steps), f"the shell ended early:\n{printed}"
    # A command may fail only where the page shows its message.
    wrong = [f"$ {command}\n{output}(exit code {code}) but {page} says:\n" + "\n".join(expected)
             for (command, expected), (output, code) in zip(steps, results)
             if not matches(expected, output) or (code != "0" and set(expected) <= {"…"})]
    if wrong:
        sys.exit("\n\n".join(wrong))


def check(page, cluster):
    steps = steps_of(page, [node.port for node in cluster.nodes])
    script = PRELUDE + (SECURE_PRELUDE if SECURE else "") + script_of(steps)
    environment = os.environ | {"CAIRN": str(cluster.binary), "CAIRN_ADDRESS": cluster.nodes[0].address,
                                "PID": str(cluster.nodes[1].process.pid), "CERTS": str(cluster.directory / "certs")}
    printed = subprocess.run(["bash", "-c", script], cwd=cluster.directory, env=environment, text=True,
                             stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                             timeout=3 * PATIENCE_SECONDS).stdout
    if "kill -9 $PID" in script:
        assert cluster.nodes[1].wait_for_end() == -9
    compare(page, steps, printed)


def check_in_turn(pages, binary):
    index = Path("docs/README.md").read_text()
    guides = sorted(pages.keys() - {"README", "quick-start", "security", "teams"},
                    key=lambda name: index.index(f"({pages[name].relative_to('docs')})"))
    with new_cluster(binary) as cluster:
        if SECURE:
            create_user(cluster)
        for name in ["quick-start", *guides, *([] if SECURE else ["security"])]:  # that guide creates the first user
            check(pages[name], cluster)
            if not cluster.nodes[1].is_started:
                cluster.nodes[1].start()
                cluster.nodes[1].wait_ready()
                cluster.wait_healthy()


def main():
    paths = [Path("README.md"), Path("docs/quick-start.md"), *sorted(Path("docs/guides").glob("*.md"))]
    pages = {page.stem: page for page in paths}
    pages |= {f"reference-{page.stem}": page for page in sorted(Path("docs/reference").glob("*.md"))}
    pages = {name: page for name, page in pages.items() if "```console" in page.read_text()}
    if "--cases" in sys.argv:
        print("\n".join(pages))
        return
    if "--one-cluster" in sys.argv:
        check_in_turn(pages, sys.argv[1])
        return
    for name in sys.argv[2:] or pages:
        with new_cluster(sys.argv[1]) as cluster:
            check(pages[name], cluster)


if __name__ == "__main__":
    main()
