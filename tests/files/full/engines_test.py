#!/usr/bin/python3
"""Programs that Debian does not package, from conda-forge: Spark, Flink, the AWS CLI and pyarrow.

Each case installs its environment under build/conda, or under CAIRN_CONDA_ROOT.
"""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
# test-cases: yes
import os
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
PACKAGES = {"spark": ["pyspark=4.1"], "flink": ["apache-flink=2.1"], "aws": ["awscli=2"], "arrow": ["pyarrow"]}

if sys.argv[1] == "--cases":
    print(*PACKAGES, sep="\n")
    sys.exit(0)

sys.path.insert(0, str(HERE.parent))
from cluster import Cluster  # noqa: E402
from conda import conda_environment  # noqa: E402
from file_clients import MIB, cairn, content, hdfs, s3_client  # noqa: E402


def environment(name):
    return conda_environment(name, *PACKAGES[name])


def run_job(cluster, name, *arguments, **variables):
    python = environment(name) / "bin/python"
    variables |= {"PATH": f"{python.parent}:{os.environ['PATH']}", "PYTHONPATH": "", "PYSPARK_PYTHON": str(python)}
    subprocess.run([python, HERE / f"{name}_job.py", *map(str, arguments)], env=os.environ | variables,
                   cwd=cluster.directory, check=True)


def spark(cluster):
    victim = cluster.nodes[2]
    run_job(cluster, "spark", f"webhdfs://{cluster.nodes[0].address}/spark", victim.process.pid,
            SPARK_LOCAL_IP="127.0.0.1")
    assert victim.wait_for_end() == -9, "the job has killed a node"
    keys = [entry["Key"] for entry in s3_client(cluster.nodes[1]).list_objects_v2(Bucket="spark")["Contents"]]
    assert "numbers/_SUCCESS" in keys and not any("_temporary" in key for key in keys), keys


def flink(cluster):
    node = cluster.nodes[0]
    jars = ":".join(map(str, environment("spark").glob("lib/python*/site-packages/pyspark/jars/hadoop-client-*.jar")))
    run_job(cluster, "flink", f"webhdfs://{node.address}/flink", HADOOP_CLASSPATH=jars)
    assert b"/_metadata\n" in cairn(node, "fs", "ls", "-r", "/flink/checkpoints")


def aws(cluster):
    def run(*arguments):
        command = [environment("aws") / "bin/aws", "--endpoint-url", f"http://{cluster.nodes[0].address}", *arguments]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, env=os.environ | {"PYTHONPATH": ""}).stdout

    tree = cluster.directory / "tree"
    tree.mkdir()
    (tree / "small ü").write_bytes(b"small")
    (tree / "large").write_bytes(content(20 * MIB))
    run("s3", "mb", "s3://cli")
    run("s3", "sync", tree, "s3://cli/tree")
    assert run("s3", "sync", tree, "s3://cli/tree") == b"", "nothing is left to do"
    run("s3", "mv", "s3://cli/tree/large", "s3://cli/moved")
    assert run("s3", "cp", "s3://cli/moved", "-") == content(20 * MIB)
    run("s3", "rb", "--force", "s3://cli")


def arrow(cluster):
    node = cluster.nodes[0]
    cairn(node, "bucket", "create", "arrow", "--erasure", "2+1")
    run_job(cluster, "arrow", node.address)
    statuses = hdfs(node, "GET", "/arrow/dataset", "LISTSTATUS")[1]["FileStatuses"]["FileStatus"]
    assert [status["pathSuffix"] for status in statuses] == ["part=0", "part=1"]


environment(sys.argv[2])
with Cluster(sys.argv[1], nodes=3) as three_nodes:
    globals()[sys.argv[2]](three_nodes)
