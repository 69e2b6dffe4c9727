#!/usr/bin/python3
"""The chart passes Helm's linter, agrees with the binary, and refuses bad values by name."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
import re
import subprocess
import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("kubernetes", "lib")]
from container import IMAGE  # noqa: E402
from control_plane import CHART, kubernetes_programs  # noqa: E402


def helm(command, *options, code=0):
    done = subprocess.run([kubernetes_programs() / "helm", command, CHART, "--set", "image.repository=cairn", *options],
                          text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode == code, done.stdout
    return done.stdout


assert IMAGE["USER"] == "100:101", "the volumes of earlier images belong to these ids"
helm("lint", "--strict", "--set", "image.pullSecrets[0].name=registry", "--set-string", "podAnnotations.scrape=true")
version = subprocess.check_output([sys.argv[1], "version"], text=True).split()[1]
rendered = helm("template", "--set-json", 'settings={"split-keys": 8000000, "job-programs": true}')
for text in (f'"cairn:{version}"', '"runAsUser":10001,', "--split-keys=8000000",
             "--job-programs=yes", "-init-1"):
    assert text in rendered, text
assert "-init-" not in helm("template", "--is-upgrade")
assert "CAIRN_HOLD_UPGRADE" in rendered and "CAIRN_HOLD_UPGRADE" in helm("template", "--set", "holdUpgrade=null")
assert "CAIRN_HOLD_UPGRADE" not in helm("template", "--set", "holdUpgrade=false")
names = [re.findall(r"name: (\S+-init-\S+)", helm("template", "--name-template", "d" * 52, "--set", f"image.tag={tag}"))
         for tag in ("old", "old", "new")]
assert names[0] == names[1] != names[2] and len(names[0][0]) <= 63, names
assert "backup" not in rendered
scheduled = helm("template", "--set", "backup.to=s3://vault/db,backup.s3Endpoint=https://s3.example.com",
                 "--set", "backup.keySecret=backup-key,backup.s3Secret=s3-keys")
for text in ("--backup-places=https://s3.example.com/vault/db", "--to=s3://vault/db", "--retain=14d", "--archive",
             "--key-file=/run/backup/key", 'secretName: "backup-key"', 'secretRef: {name: "s3-keys"}'):
    assert text in scheduled, text
assert "s3Endpoint" in helm("template", "--set", "backup.to=s3://vault/db", code=1)
assert "external" not in rendered and "external" not in helm("template", "--set", "external=null")
exposed = helm("template", "--name-template", "db", "--set", "external.domain=example.com")
for text in ("--client-networks=external=$(POD_NAME).example.com:7000@7100", "{name: external, containerPort: 7100}",
             '"db.example.com"', '"db-2.example.com"', "pod-name: db-2"):
    assert text in exposed, text
assert exposed.count("targetPort: external") == 4
ROLE = '{"eks.amazonaws.com/role-arn":"arn:aws:iam::1:role/backups"}'
labelled = helm("template", "--is-upgrade", "--set", "initAgain=true,backup.to=/mnt/backups", "--set-json",
                f'podLabels={{"azure.workload.identity/use":"true"}},serviceAccount.annotations={ROLE}')
assert labelled.count('\n        "azure.workload.identity/use": "true"\n') == labelled.count("\n  template:") == 4
assert [part.count("kind: ServiceAccount\n") for part in labelled.split("---") if ROLE in part] == [1]
assert helm("template", "--set", "podLabels=null,serviceAccount=null") == helm("template")
assert "the chart sets it" in helm("template", "--set-json", 'podLabels={"app.kubernetes.io/name":"db"}', code=1)
assert "ClusterRole" not in helm("template", "--set", "zoneLabel=")
for value in ("replicas=0", "replicaCount=3", "image.repository=", "settings.join=db:7000", "storage.class=fast",
              "image.pullSecrets={registry}", "podAnnotations.scrape=true", "service.annotations.port=7000",
              "nodeSelector.ssd=true", "backup.to=relative", "backup.every=often", "backup.keep=3",
              "external.domain=https://db", "podLabels.tier=1", "serviceAccount.name=db"):
    assert value.split("=")[0].split(".")[-1] in helm("template", "--set", value, code=1), value
