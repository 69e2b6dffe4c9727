#!/usr/bin/python3
"""Backups and verifications fail if a rule of the bucket expires the place. Other dangers are named."""
# SPDX-License-Identifier: Apache-2.0
import re
import sys

from backup_client import cairn, keys_client, refused
from cluster import Cluster
from mock_aws import Identities, Store, error

EXPIRES = "<Expiration><Days>30</Days></Expiration>"
TAG = "<Tag><Key>a</Key><Value>b</Value></Tag>"
HARMFUL = {
    "all": "<Filter/>" + EXPIRES,
    "above": "<Filter><Prefix>sh</Prefix></Filter>" + EXPIRES,
    "below": "<Prefix>shop/blocks/a</Prefix><Expiration><Date>2040-01-01T00:00:00Z</Date></Expiration>",
    "large": "<Filter><And><Prefix>shop/</Prefix><ObjectSizeGreaterThan>9</ObjectSizeGreaterThan></And></Filter>"
             + EXPIRES,
    "cold": "<Transition><Days>9</Days><StorageClass>GLACIER</StorageClass></Transition>"}
HARMLESS = {
    "beside": "<Filter><Prefix>shop2/</Prefix></Filter>" + EXPIRES,
    "logs": "<Prefix>shop/logs/</Prefix>" + EXPIRES,
    "tagged": f"<Filter><And><Prefix>shop/</Prefix>{TAG}</And></Filter>" + EXPIRES,
    "versions": "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>"
                "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>",
    "instant": "<Transition><Days>9</Days><StorageClass>GLACIER_IR</StorageClass></Transition>"}


def set_schedule():
    return cairn(node, "backup", "schedule", "set", "--to", "s3://vault/shop", "--every", "1h", "--retain", "14d",
                 **variables)


def create(place):
    return cairn(node, "backup", "create", "--to", place, **variables)


def keep_only_what_was_written(prefix):
    written = {name for method, name, _ in list(store.served) if method == "PUT"}
    for name in set(store.names(prefix)) - written:
        del store.objects[name]


def verify_newest(place, code=0):
    name = max(store.names(f"{place}/manifests/")).split("/")[-1]
    return cairn(node, "backup", "verify", name, "--from", f"s3://{place}", code=code, **variables)


def lifecycle_rules_are_named():
    assert set_schedule() == "the schedule is set, and 1 of 1 nodes can run it\n"
    rules = "".join(f"<Rule><ID>{name}</ID><Status>Enabled</Status>{rule}</Rule>"
                    for name, rule in (HARMLESS | HARMFUL).items())
    rules += f"<Rule><ID>off</ID><Status>Disabled</Status>{EXPIRES}</Rule>"
    store.configurations = {"lifecycle": f"<LifecycleConfiguration>{rules}</LifecycleConfiguration>"}
    said = set_schedule()
    assert re.findall(r"lifecycle rule '(\w+)'", said) == list(HARMFUL), said
    assert "'all' expires objects of this place after 30 days" in said
    for _ in range(2):
        store.served.clear()
        refused("the backup is whole, but the bucket's lifecycle rule 'all'", node, "backup", "create", "--to",
                "s3://vault/other", **variables)
    keep_only_what_was_written("vault/other/")
    said = verify_newest("vault/other", code=1)
    assert "is whole" in said and "lifecycle rule 'all'" in said, said
    store.interfere = lambda request: error(403, "AccessDenied") if "?lifecycle" in request.path else None
    assert "s3:GetLifecycleConfiguration" in set_schedule()
    store.interfere = lambda request: None


def object_lock_is_named():
    lock = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>{}</ObjectLockConfiguration>"
    store.configurations = {"object-lock": lock.format("")}
    assert "warning" not in set_schedule()
    for unit in "Days", "Years":
        rule = f"<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><{unit}>7</{unit}></DefaultRetention></Rule>"
        store.configurations = {"object-lock": lock.format(rule)}
        for said in set_schedule(), create(f"s3://locked/{unit}"):
            assert f"Object Lock protects a block for 7 {unit.lower()}" in said, said

    # The advice holds: a full backup relies on no object that it has not written.
    store.served.clear()
    cairn(node, "backup", "create", "--to", "s3://locked/Days", "--full", **variables)
    keep_only_what_was_written("locked/Days/")
    assert "is whole" in verify_newest("locked/Days")


with Cluster(sys.argv[1], 0) as cluster:
    identities = Identities(cluster.directory)
    store = Store(identities)
    variables = store.variables | identities.issue("test").variables()
    node = cluster.new_node()
    node.options += ["--backup-places", store.service.url]
    node.variables |= variables
    node.start()
    node.wait_ready()
    keys_client(node).set("key", "value")
    lifecycle_rules_are_named()
    object_lock_is_named()
