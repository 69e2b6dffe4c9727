#!/usr/bin/python3
"""The chart passes Helm's linter, agrees with the binary, and refuses bad values by name."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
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
assert "ClusterRole" not in helm("template", "--set", "zoneLabel=")
for value in ("replicas=0", "replicaCount=3", "image.repository=", "settings.join=db:7000", "storage.class=fast",
              "image.pullSecrets={registry}", "podAnnotations.scrape=true", "service.annotations.port=7000",
              "nodeSelector.ssd=true"):
    assert value.split("=")[0].split(".")[-1] in helm("template", "--set", value, code=1), value
