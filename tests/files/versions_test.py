#!/usr/bin/python3
"""Versions, object lock and lifecycle rules on three nodes, as S3, WebHDFS, SQL and a backup see them."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import sys
import unittest

from botocore.exceptions import ClientError
from cluster import Cluster, wait_until
from file_clients import cairn, content, hdfs, request, s3_client, wait_for_chunks

LATER = datetime.datetime(2100, 1, 2, 3, 4, 5, 678000, datetime.timezone.utc)


class Versions(unittest.TestCase):
    def setUp(self):
        self.bucket = self.id().rsplit(".test_")[-1].replace("_", "-")[:50].rstrip("-")
        s3.create_bucket(Bucket=self.bucket)

    def versioning(self, status):
        s3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": status})

    def put(self, key, body=b"", **more):
        return s3.put_object(Bucket=self.bucket, Key=key, Body=body, **more).get("VersionId", "null")

    def get(self, key, **more):
        return reader.get_object(Bucket=self.bucket, Key=key, **more)["Body"].read()

    def versions(self, **more):
        """Each as (key, id, size or None for a delete marker), in the order of the listing."""
        pages = reader.get_paginator("list_object_versions").paginate(Bucket=self.bucket, MaxKeys=1, **more)
        return [(entry["Key"], entry["VersionId"], entry.get("Size"))
                for page in pages for entry in page.get("Versions", []) + page.get("DeleteMarkers", [])]

    def refused(self, code, call, **arguments):
        with self.assertRaises(ClientError) as caught:
            call(Bucket=self.bucket, **arguments)
        self.assertEqual(caught.exception.response["Error"]["Code"], code)

    def rules(self, *rules):
        rules = [{"ID": str(i), "Status": "Enabled", "Filter": {}} | rule for i, rule in enumerate(rules)]
        s3.put_bucket_lifecycle_configuration(Bucket=self.bucket, LifecycleConfiguration={"Rules": rules})
        self.assertEqual(reader.get_bucket_lifecycle_configuration(Bucket=self.bucket)["Rules"], rules)

    def drop(self):
        objects = [{"Key": key, "VersionId": version} for key, version, _ in self.versions()]
        s3.delete_objects(Bucket=self.bucket, Delete={"Objects": objects}, BypassGovernanceRetention=True)
        s3.delete_bucket(Bucket=self.bucket)

    tearDown = drop

    def test_versions_stack_and_come_back(self):
        self.put("k", content(70001))
        self.versioning("Enabled")
        second = self.put("k", content(70002), Tagging="a=1")
        marker = s3.delete_object(Bucket=self.bucket, Key="k")["VersionId"]
        self.assertEqual(self.versions(), [("k", marker, None), ("k", second, 70002), ("k", "null", 70001)])
        self.refused("NoSuchKey", reader.get_object, Key="k")
        self.refused("MethodNotAllowed", reader.get_object, Key="k", VersionId=marker)
        self.refused("NoSuchVersion", reader.get_object, Key="k", VersionId="0" * 32)
        self.refused("InvalidArgument", reader.get_object, Key="k", VersionId="x")
        self.assertEqual(request(node, "PUT", f"/{self.bucket}/k?versionId={second}", b"")[0], 400)
        self.refused("BucketNotEmpty", s3.delete_bucket)
        self.assertEqual(self.get("k", VersionId="null"), content(70001))
        s3.delete_object(Bucket=self.bucket, Key="k", VersionId=marker)
        self.assertEqual(self.get("k"), content(70002))
        third = s3.copy_object(Bucket=self.bucket, Key="k", CopySource=f"{self.bucket}/k?versionId=null")["VersionId"]
        s3.delete_object_tagging(Bucket=self.bucket, Key="k", VersionId=second)
        self.assertEqual(reader.get_object_tagging(Bucket=self.bucket, Key="k", VersionId=second)["TagSet"], [])
        self.versioning("Suspended")
        self.put("k", b"abc")
        self.assertEqual(self.versions(), [("k", "null", 3), ("k", third, 70001), ("k", second, 70002)])

    def test_the_tree_and_sql_see_current_versions(self):
        top = f"/{self.bucket}"
        self.versioning("Enabled")
        old = self.put("d/a.csv", b"n\n1\n")
        self.assertEqual(hdfs(node, "PUT", f"{top}/d/a.csv", "CREATE", b"n\n20\n", data="true", overwrite="true")[0],
                         201)
        gone = self.put("d/b.csv", b"n\n300\n")
        cairn(node, "fs", "rm", f"{top}/d/b.csv")
        self.assertEqual(cairn(node, "sql", "--csv", f"SELECT sum(n) FROM read_csv('{top}/d')"), b"sum\n20\n")
        self.assertNotIn(b"b.csv", cairn(node, "fs", "ls", f"{top}/d"))
        self.assertIn(b"has versioning", cairn(node, "fs", "mv", f"{top}/d", f"{top}/e", code=1))
        self.assertIn("has versioning", str(hdfs(node, "POST", f"{top}/d/a.csv", "APPEND", b"4\n", data="true")))
        cairn(node, "fs", "rm", "-r", f"{top}/d")
        cairn(node, "sql", f"COPY (SELECT 5 AS n) TO '{top}/d/a.csv' (FORMAT csv)")
        self.assertEqual([size for _, _, size in self.versions(Prefix="d/a")], [2, None, 5, 4])
        self.assertEqual([self.get("d/a.csv", VersionId=old), self.get("d/b.csv", VersionId=gone)],
                         [b"n\n1\n", b"n\n300\n"])

    def test_a_forced_drop_takes_all_versions(self):
        self.put("k", b"null")
        self.versioning("Enabled")
        self.put("k", content(70003))
        s3.delete_objects(Bucket=self.bucket, Delete={"Objects": [{"Key": key} for key in "jkl" * 50]})
        self.put("l")
        cairn(node, "fs", "rm", "-r", f"/{self.bucket}", code=1)
        cairn(node, "bucket", "drop", "--force", self.bucket)
        self.refused("NoSuchBucket", s3.list_object_versions)
        s3.create_bucket(Bucket=self.bucket)
        self.put("new")
        self.assertEqual(self.versions(), [("new", "null", 0)])

    def test_a_locked_version_stays(self):
        lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Years": 1}}}
        self.refused("InvalidRequest", s3.put_object, Key="k", ObjectLockLegalHoldStatus="ON")
        self.refused("InvalidBucketState", s3.put_object_lock_configuration, ObjectLockConfiguration=lock)
        self.versioning("Enabled")
        s3.put_object_lock_configuration(Bucket=self.bucket, ObjectLockConfiguration=lock)
        self.refused("InvalidBucketState", s3.put_bucket_versioning, VersioningConfiguration={"Status": "Suspended"})
        cairn(node, "fs", "cp", "-", f"cairn:/{self.bucket}/k", stdin=b"kept")
        version = {"Key": "k", "VersionId": self.versions()[0][1]}
        retention = {"Mode": "GOVERNANCE", "RetainUntilDate": LATER}
        self.refused("AccessDenied", s3.delete_object, **version)
        s3.put_object_retention(Bucket=self.bucket, Retention=retention, **version)
        self.assertEqual(reader.get_object_retention(Bucket=self.bucket, **version)["Retention"], retention)
        self.refused("AccessDenied", s3.put_object_retention, Retention={}, **version)
        s3.put_object_legal_hold(Bucket=self.bucket, LegalHold={"Status": "ON"}, **version)
        self.refused("AccessDenied", s3.delete_object, BypassGovernanceRetention=True, **version)
        cairn(node, "fs", "rm", f"/{self.bucket}/k")
        cairn(node, "fs", "rm", "-r", f"/{self.bucket}", code=1)
        self.put("a")
        self.assertIn(b"object lock", cairn(node, "bucket", "drop", "--force", self.bucket, code=1))
        self.assertEqual(len(self.versions()), 3)
        self.assertEqual(self.get("k", VersionId=version["VersionId"]), b"kept")
        s3.put_object_legal_hold(Bucket=self.bucket, LegalHold={"Status": "OFF"}, **version)

    def test_rules_remove_what_they_name_and_no_more(self):
        self.versioning("Enabled")
        kept = [self.put("kept/k", content(70000, i)) for i in range(4)]
        self.put("gone/k", content(70000), Tagging="a=1&b=2")
        spared = self.put("gone/untagged", Tagging="a=2")
        for key in ("gone/upload", "kept/upload"):
            upload = s3.create_multipart_upload(Bucket=self.bucket, Key=key)["UploadId"]
            s3.upload_part(Bucket=self.bucket, Key=key, UploadId=upload, PartNumber=1, Body=content(70000))
        self.rules({"Filter": {"And": {"Prefix": "gone/", "Tags": [{"Key": "a", "Value": "1"}]}},
                    "Expiration": {"Days": 1}},
                   {"Filter": {"Prefix": "gone/"}, "NoncurrentVersionExpiration": {"NoncurrentDays": 1},
                    "Expiration": {"ExpiredObjectDeleteMarker": True},
                    "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1}},
                   {"NoncurrentVersionExpiration": {"NoncurrentDays": 1, "NewerNoncurrentVersions": 1}},
                   {"Status": "Disabled", "Expiration": {"Days": 1}},
                   {"Filter": {"ObjectSizeGreaterThan": 69999}, "Expiration": {"Date": LATER.replace(
                       hour=0, minute=0, second=0, microsecond=0)}})
        self.assertEqual(reader.head_object(Bucket=self.bucket, Key="kept/k")["Expiration"],
                         'expiry-date="Sat, 02 Jan 2100 00:00:00 GMT", rule-id="4"')
        wait_until(lambda: [version for _, version, _ in self.versions()] == [spared, kept[3], kept[2]], "expiry")
        wait_until(lambda: [upload["Key"] for upload in s3.list_multipart_uploads(Bucket=self.bucket)["Uploads"]]
                   == ["kept/upload"], "the abandoned upload is aborted")
        for rule, code in (("<Expiration><Days>0</Days></Expiration>", b"InvalidArgument"), ("", b"InvalidRequest"),
                           ("<Filter><Suffix>a</Suffix></Filter><Expiration><Days>1</Days></Expiration>", b"Malformed"),
                           ("<Transition/>", b"InvalidStorageClass")):
            body = f"<LifecycleConfiguration><Rule><Status>Enabled</Status>{rule}</Rule></LifecycleConfiguration>"
            self.assertIn(code, request(node, "PUT", f"/{self.bucket}?lifecycle", body)[2])

    def test_storage_classes_are_labels(self):
        bucket = {"Bucket": self.bucket}

        def classes():
            listed = {each["Key"]: each["StorageClass"] for each in reader.list_objects_v2(**bucket)["Contents"]}
            for key, name in listed.items():
                self.assertEqual(s3.head_object(**bucket, Key=key).get("StorageClass", "STANDARD"), name)
                attributes = s3.get_object_attributes(**bucket, Key=key, ObjectAttributes=["StorageClass"])
                self.assertEqual(attributes["StorageClass"], name)
            return listed

        self.put("a", b"data", StorageClass="STANDARD_IA")
        self.put("b", b"data")
        s3.copy_object(**bucket, Key="b", CopySource=bucket | {"Key": "b"}, StorageClass="GLACIER_IR")
        s3.copy_object(**bucket, Key="c", CopySource=bucket | {"Key": "a"})
        upload = bucket | {"Key": "d"}
        upload["UploadId"] = s3.create_multipart_upload(**upload, StorageClass="ONEZONE_IA")["UploadId"]
        part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}
        self.assertEqual(s3.list_parts(**upload)["StorageClass"], "ONEZONE_IA")
        self.assertEqual(s3.list_multipart_uploads(**bucket)["Uploads"][0]["StorageClass"], "ONEZONE_IA")
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
        s3.put_object_tagging(**bucket, Key="a", Tagging={"TagSet": []})
        self.assertEqual(classes(), {"a": "STANDARD_IA", "b": "GLACIER_IR", "c": "STANDARD", "d": "ONEZONE_IA"})
        self.assertEqual(self.get("b"), b"data")
        self.versioning("Enabled")
        self.put("a", b"newer", StorageClass="REDUCED_REDUNDANCY")
        self.assertEqual([each["StorageClass"] for each in s3.list_object_versions(**bucket, Prefix="a")["Versions"]],
                         ["REDUCED_REDUNDANCY", "STANDARD_IA"])
        for name in "GLACIER", "DEEP_ARCHIVE", "standard":
            self.refused("InvalidStorageClass", s3.put_object, Key="e", StorageClass=name)

    def test_a_backup_keeps_versions_and_locks(self):
        self.put("k", content(70001))
        self.versioning("Enabled")
        s3.put_object_lock_configuration(Bucket=self.bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
        locked = self.put("k", content(70002), ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=LATER)
        s3.delete_object(Bucket=self.bucket, Key="k")
        self.rules({"Expiration": {"Days": 1000000}})
        s3.delete_public_access_block(Bucket=self.bucket)
        s3.put_bucket_policy(Bucket=self.bucket, Policy="""{"Statement": {"Effect": "Allow", "Principal": "*",
            "Action": "s3:GetObject", "NotResource": "arn:aws:s3:::%s/k"}}""" % self.bucket)
        before, place = self.versions(), cluster.directory / "backup"
        cairn(node, "backup", "create", "--to", place)
        cairn(node, "backup", "restore", "--from", place, "--bucket", self.bucket, "--as", "restored")
        self.drop()
        self.bucket = "restored"
        self.assertEqual(self.versions(), before)
        self.assertEqual([self.get("k", VersionId=each) for each in ("null", locked)], [content(70001), content(70002)])
        self.refused("AccessDenied", s3.delete_object, Key="k", VersionId=locked)
        self.assertIn("arn:aws:s3:::restored/k", s3.get_bucket_policy(Bucket=self.bucket)["Policy"])
        self.assertEqual(s3.get_bucket_lifecycle_configuration(Bucket=self.bucket)["Rules"][0]["Status"], "Disabled")


OPTIONS = ["--free-deleted-after", "1s", "--lifecycle-day", "1s"]
with Cluster(sys.argv[1], nodes=3, options=OPTIONS) as cluster:
    node = cluster.nodes[0]
    s3, reader = map(s3_client, cluster.nodes[:2])
    assert unittest.main(argv=sys.argv[:1] + sys.argv[2:], exit=False).result.wasSuccessful()
    wait_for_chunks(node, "the content of all removed versions is freed", chunks=0, fragments=0)
    for each in cluster.nodes:
        each.stop()
