#!/usr/bin/python3
"""Every operation of S3 and WebHDFS runs in one project, and neither shows nor changes the same names in others."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import re
import sys
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from botocore.exceptions import ClientError
from cluster import Cluster, by_tier, wait_until
from projects import change_projects, create_project

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/files"))
from file_clients import content, create_user, request, s3_client, wait_for_chunks  # noqa: E402

BUCKET = {"Bucket": "uploads"}
FILE = BUCKET | {"Key": "file"}
CHUNKED_BYTES = 100_000


class Tenant:
    """A project, or the default one, with the same bucket and file as the others, and its marker in all of them."""

    def __init__(self, name):
        self.name, self.marker, self.origin = name, f"marker-{name}", f"https://marker-{name}.example"
        self.key = vars(create_project(node, name)) if name != "default" else None
        self.login = {"Authorization": "Bearer {key}.{secret}".format(**self.key)} if self.key else {}
        self.s3 = s3 = s3_client(node, self.key, signature_version="s3v4")
        self.tags = {"TagSet": [{"Key": "of", "Value": self.marker}]}
        self.cors = {"CORSRules": [{"AllowedOrigins": [self.origin], "AllowedMethods": ["GET", "PUT", "POST"]}]}
        self.rules = {"Rules": [{"ID": self.marker, "Status": "Enabled", "Prefix": f"old-{name}",
                                 "Expiration": {"Days": 1}}]}
        self.policy = json.dumps({"Id": self.marker, "Statement": [{
            "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::uploads/public"}]})
        assert s3.list_buckets()["Buckets"] == []
        s3.create_bucket(Bucket=self.marker)
        s3.create_bucket(Bucket="empty")
        s3.create_bucket(Bucket="tree")
        s3.create_bucket(**BUCKET, ObjectLockEnabledForBucket=True)
        s3.put_bucket_tagging(**BUCKET, Tagging=self.tags)
        s3.put_bucket_cors(**BUCKET, CORSConfiguration=self.cors)
        s3.put_public_access_block(**BUCKET, PublicAccessBlockConfiguration={"BlockPublicPolicy": False})
        s3.put_bucket_policy(**BUCKET, Policy=self.policy)
        s3.put_bucket_lifecycle_configuration(**BUCKET, LifecycleConfiguration=self.rules)
        for bucket in ("uploads", "tree"):
            for key in ("file", "public", self.marker):
                s3.put_object(Bucket=bucket, Key=key, Body=self.marker, Tagging=f"of={self.marker}")
        self.upload = FILE | {"UploadId": s3.create_multipart_upload(**FILE)["UploadId"]}

    def ask(self, method, target, body=None, **headers):
        status, _, answer = request(node, method, target, body, self.login | headers)
        return status, re.sub(r"<RequestId>\w+", "", answer.decode())

    def state(self):
        targets = [f"/uploads{'/file' * (on == 'OBJECT')}?{subresource.strip(chr(34))}".replace("?NULL", "")
                   for _, on, method, subresource in S3_ROUTES if method == "GET"]
        targets += ["/", "/tree", "/tree/file", f"/uploads/file?uploadId={self.upload['UploadId']}",
                    "/webhdfs/v1/tree?op=LISTSTATUS"]
        return {target: self.ask("GET", target) for target in targets}


def check_unmarked(what, answer):
    assert not any(other.marker in str(answer) for other in others), (what, answer)


def error_of(call, **arguments):
    try:
        call(**arguments)
    except ClientError as error:
        return error.response["Error"]["Code"]


def target_of(url):
    return urllib.parse.urlsplit(url)._replace(scheme="", netloc="").geturl()


def post_form(s3, bucket="uploads", **changed):
    fields = s3.generate_presigned_post("uploads", "posted")["fields"] | changed | {"file": "by a form"}
    body = "".join(f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
                   for name, value in fields.items()) + "--b--\r\n"
    status, headers, _ = request(node, "POST", f"/{bucket}", body,
                                 {"Content-Type": "multipart/form-data; boundary=b", "Origin": shop.origin})
    return status, headers.get_all("Access-Control-Allow-Origin")


def every_kind_of_login():
    for version in ("s3", "s3v4"):
        s3 = s3_client(node, shop.key, signature_version=version)
        assert s3.get_object(**FILE)["Body"].read().decode() == shop.marker
        link = target_of(s3.generate_presigned_url("get_object", FILE))
        assert request(node, "GET", link)[2].decode() == shop.marker
        for tenant in (shop, *others):
            page = {"Origin": tenant.origin, "Access-Control-Request-Method": "GET"}
            for target in (link, "/uploads~shop/file"):
                assert request(node, "OPTIONS", target, headers=page)[0] == (200 if tenant is shop else 403)
        assert post_form(s3) == post_form(s3, "uploads~shop") == (204, [shop.origin])
        assert post_form(s3, key="other") == (403, [shop.origin])
        assert post_form(s3, "uploads~blog") == (403, None)
        for wrong, code in (({"secret": "x"}, "SignatureDoesNotMatch"),
                            ({"key": shop.key["key"][:-1] + "0"}, "InvalidAccessKeyId")):
            s3 = s3_client(node, shop.key | wrong, signature_version=version)
            assert error_of(s3.get_object, **FILE) == code
            assert post_form(s3)[0] == 403
    basic = "Basic " + base64.b64encode("{user}:{password}".format(**shop.key).encode()).decode()
    assert shop.ask("GET", "/uploads/file", Authorization=basic) == (200, shop.marker)


def names_lead_to_no_other_project():
    for tenant in others:
        assert tenant.ask("GET", "/uploads~shop/public") == (200, shop.marker)
        refusals = {tenant.ask("GET", target)[1].replace(target, "")
                    for target in ("/uploads~shop/file", "/uploads~shop", "/none~shop/file", "/uploads~none", "/~shop")}
        assert len(refusals) == 1 and "AccessDenied" in refusals.pop(), refusals
        for bucket in ("uploads~shop", "~00000001uploads"):  # the second is how the keys of shop's rows begin
            assert tenant.ask("GET", f"/webhdfs/v1/{bucket}/file?op=OPEN&data=true")[0] == 404
            assert tenant.ask("PUT", "/uploads/copy", **{"x-amz-copy-source": f"{bucket}/file"})[0] == 404
        for call in (shop.s3.list_parts, shop.s3.abort_multipart_upload):
            assert error_of(call, **tenant.upload) == "NoSuchUpload"


def every_s3_operation():
    s3 = shop.s3
    second = FILE | {"UploadId": s3.create_multipart_upload(**FILE)["UploadId"]}
    part = s3.upload_part_copy(**shop.upload, PartNumber=1, CopySource=FILE)["CopyPartResult"]["ETag"]
    calls = {
        "ListBuckets": {},
        "CreateBucket": {"Bucket": "another"},
        "DeleteBucket": {"Bucket": "empty"},
        "PutBucketVersioning": {"Bucket": "tree", "VersioningConfiguration": {"Status": "Suspended"}},
        "PutBucketAcl": BUCKET | {"ACL": "authenticated-read"},
        "PutBucketTagging": BUCKET | {"Tagging": shop.tags},
        "PutBucketPolicy": BUCKET | {"Policy": shop.policy},
        "PutBucketCors": BUCKET | {"CORSConfiguration": shop.cors},
        "PutBucketNotification": BUCKET | {"NotificationConfiguration": {}},
        "PutBucketLifecycle": BUCKET | {"LifecycleConfiguration": shop.rules},
        "PutPublicAccessBlock": BUCKET | {"PublicAccessBlockConfiguration": {"IgnorePublicAcls": True}},
        "PutBucketOwnershipControls": BUCKET | {"OwnershipControls": {"Rules": [{"ObjectOwnership": "ObjectWriter"}]}},
        "PutBucketEncryption": BUCKET | {"ServerSideEncryptionConfiguration": {"Rules": [
            {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}, "BucketKeyEnabled": True}]}},
        "PutObjectLockConfiguration": BUCKET | {"ObjectLockConfiguration": {
            "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}},
        "PutObject": FILE | {"Body": content(CHUNKED_BYTES)},
        "UploadPart": second | {"PartNumber": 1, "Body": b"part"},
        "ListParts": shop.upload,
        "CompleteMultipartUpload": shop.upload | {"MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": part}]}},
        "AbortMultipartUpload": second,
        "PutObjectAcl": FILE | {"ACL": "public-read"},
        "PutObjectTagging": FILE | {"Tagging": shop.tags},
        "PutObjectRetention": FILE | {"Retention": {"Mode": "GOVERNANCE", "RetainUntilDate": "2100-01-01"}},
        "PutObjectLegalHold": FILE | {"LegalHold": {"Status": "ON"}},
        "GetObjectAttributes": FILE | {"ObjectAttributes": ["ETag"]},
        "DeleteObjects": BUCKET | {"Delete": {"Objects": [{"Key": "public"}]}},
    }
    calls |= dict.fromkeys("""GetObject HeadObject GetObjectAcl GetObjectTagging GetObjectRetention GetObjectLegalHold
        CreateMultipartUpload DeleteObjectTagging DeleteObject""".split(), FILE)
    calls["GetBucketNotification"] = BUCKET
    calls |= dict.fromkeys("""GetBucketLocation ListObjectVersions ListMultipartUploads GetBucketVersioning GetBucketAcl
        GetBucketTagging GetBucketPolicy GetBucketPolicyStatus GetPublicAccessBlock GetBucketOwnershipControls
        GetBucketCors GetBucketLifecycle GetObjectLockConfiguration ListObjects HeadBucket DeleteBucketTagging
        DeleteBucketPolicy DeletePublicAccessBlock DeleteBucketOwnershipControls DeleteBucketCors
        DeleteBucketLifecycle GetBucketEncryption DeleteBucketEncryption""".split(), BUCKET)
    assert post_form(s3)[0] == 204
    assert (answer := shop.ask("PUT", "/uploads?home", **{"x-cairn-home": "east"}))[0] == 200, answer
    wait_until(lambda: any(goal["table"] == "_files" for goal in node.status()["goals"]), "the rows have a home")
    assert not (unlisted := {*calls, "PostObject", "PutBucketHome"} ^ {route[0] for route in S3_ROUTES}), unlisted
    methods = {operation: method for method, operation in s3.meta.method_to_api_mapping.items()}
    for operation, arguments in calls.items():
        answer = getattr(s3, methods[operation])(**arguments)
        assert "Body" not in answer or answer["Body"].read().decode() == shop.marker
        check_unmarked(operation, answer)
        if by_tier(quick=operation == "GetObject", full=True):  # that one comes between the settings and their removal
            check_others_unchanged(operation)


def every_webhdfs_operation():
    source = (ROOT / "src/wire/hdfs/hdfs_request.c").read_text()
    methods = {op: method for method, op in re.findall(r'\{"(\w+)", "(\w+)", hdfs_', source)}
    calls = dict.fromkeys("""OPEN GETFILESTATUS GETFILELINKSTATUS GETFILEBLOCKLOCATIONS GETHOMEDIRECTORY GETTRASHROOT
        GETSERVERDEFAULTS APPEND""".split(), "tree/file?") | {
        "LISTSTATUS": "?", "LISTSTATUS_BATCH": "tree?", "GETCONTENTSUMMARY": "?", "MKDIRS": "tree/directory?",
        "CHECKACCESS": "tree/file?fsaction=rw-", "CREATE": "tree/file?overwrite=true", "SETOWNER": "tree/file?owner=x",
        "SETPERMISSION": "tree/file?permission=664", "SETTIMES": "tree/file?modificationtime=1000",
        "SETREPLICATION": "tree/file?replication=3", "RENAME": "tree/file?destination=/tree/moved",
        "DELETE": "tree/public?"}
    assert calls.keys() == methods.keys(), calls.keys() ^ methods.keys()
    answers = {}
    for op, target in calls.items():
        status, answers[op] = shop.ask(methods[op], f"/webhdfs/v1/{target}&op={op}&data=true",
                                       "more" if op in ("CREATE", "APPEND") else None)
        assert status in (200, 201), (op, answers[op])
        check_unmarked(op, answers[op])
    assert all(shop.marker in answers[op] for op in ("OPEN", "LISTSTATUS", "LISTSTATUS_BATCH"))
    own_files = sum(shop.s3.list_objects_v2(Bucket=bucket)["KeyCount"] for bucket in ("uploads", "tree"))
    assert json.loads(answers["GETCONTENTSUMMARY"])["ContentSummary"]["fileCount"] == own_files


def check_others_unchanged(after):
    for other, before in zip(others, states):
        assert other.state() == before, (after, other.name)


def lifecycle_rules_are_the_projects_own():
    for tenant in others:
        for owner in others:
            tenant.s3.put_object(**BUCKET, Key=f"old-{owner.name}")
    for tenant, other in (others, others[::-1]):
        wait_until(lambda: tenant.ask("GET", f"/uploads/old-{tenant.name}")[0] == 404, "the file has expired")
        assert tenant.ask("GET", f"/uploads/old-{other.name}")[0] == 200


def a_purge_frees_the_content():
    """Also that of an upload."""
    upload = FILE | {"UploadId": shop.s3.create_multipart_upload(**FILE)["UploadId"]}
    shop.s3.upload_part(**upload, PartNumber=1, Body=content(CHUNKED_BYTES))
    wait_for_chunks(node, "the chunks are counted", chunks=2)
    for listed in shop.s3.list_object_versions(**BUCKET)["Versions"]:
        version = BUCKET | {"Key": listed["Key"], "VersionId": listed["VersionId"]}
        shop.s3.put_object_legal_hold(**version, LegalHold={"Status": "OFF"})
        shop.s3.put_object_retention(**version, Retention={}, BypassGovernanceRetention=True)
    change_projects(node, "drop", name="shop", purge=True)
    assert error_of(shop.s3.get_object, **FILE) == "InvalidAccessKeyId"
    assert shop.ask("GET", "/webhdfs/v1/?op=LISTSTATUS")[0] == 401
    wait_for_chunks(node, "the chunks are freed", chunks=0)


def object_lock_keeps_projects_and_branches():
    def refused(verb, **fields):
        status, answer = node.http("POST", f"/api/projects/{verb}", json.dumps(fields))
        assert status == 403 and "protected by object lock" in str(answer), (verb, status, answer)

    def branch(name, **more):
        return s3_client(node, change_projects(node, "branch", name=name, project="vault", **more))

    def states(name):
        return [each["state"] for each in json.loads(node.http("GET", "/api/projects")[1])["projects"]
                if each["name"] == name]

    vault = create_project(node, "vault")
    s3 = s3_client(node, vars(vault))
    s3.create_bucket(**BUCKET, ObjectLockEnabledForBucket=True)
    s3.put_object_lock_configuration(**BUCKET, ObjectLockConfiguration={
        "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}})
    version = FILE | {"VersionId": s3.put_object(**FILE, Body="kept")["VersionId"]}
    s3.delete_object(**FILE)
    refused("drop", name="vault", purge=True)

    branch("copied").put_object(**FILE)  # neither the parent's locks nor its default retention keep a branch
    change_projects(node, "reset", name="copied")
    change_projects(node, "drop-branch", name="copied")
    assert "dropped" in states("copied"), "it is closed, and then read again for a lock that came meanwhile"
    branch("extended").put_object_retention(**version,
                                            Retention={"Mode": "COMPLIANCE", "RetainUntilDate": "2100-01-01"})
    for verb in ("drop-branch", "reset"):
        refused(verb, name="extended")

    assert node.http("POST", "/api/cluster-settings?name=undo-retention&value=1s")[0] == 200
    create_project(node, "plain")
    for name in ("vault", "plain"):
        change_projects(node, "drop", name=name)
    wait_until(lambda: "plain" not in str(node.http("GET", "/api/projects")), "the later project has expired")
    refused("drop", name="vault", purge=True)
    change_projects(node, "undo", name="vault")
    wait_until(lambda: not states("copied"), "the branch without locks of its own is purged")
    assert s3.get_object(**version)["Body"].read() == b"kept"


def a_lock_and_a_purge_never_both_succeed():
    """The purge reads the buckets in order, so the lock comes behind the reading while that is in the second."""
    s3 = s3_client(node, vars(create_project(node, "racing")))
    for bucket in ("first", "second"):
        s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket="first", Key="late")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: s3.put_object(Bucket="second", Key=str(key)), range(300)))
        purge = pool.submit(node.http, "POST", "/api/projects/drop", json.dumps({"name": "racing", "purge": True}))
        try:
            s3.head_object(Bucket="first", Key="late")
            s3.put_object_legal_hold(Bucket="first", Key="late", LegalHold={"Status": "ON"})
        except ClientError:
            return
        assert purge.result()[0] == 403, purge.result()


def forms_obey_the_limit():
    assert post_form(blog.s3)[0] == 204
    change_projects(node, "share", name="blog", stored_bytes=1)
    wait_until(lambda: post_form(blog.s3)[0] == 403, "the form is refused")


def the_clusters_administrator_is_a_stranger():
    """Its role has the same id as a project's first."""
    default.login = {"Authorization": "Bearer {key}.{secret}".format(**create_user(node, "root", roles=["admin"]))}
    assert default.ask("GET", "/uploads/file") == (200, default.marker)
    assert default.ask("GET", "/uploads~blog/file")[0] == 403
    assert blog.s3.get_object(**FILE)["Body"].read().decode() == blog.marker


S3_ROUTES = re.findall(r'\{"(\w+)", ON_(\w+), "(\w+)", ([^,]+),', (ROOT / "src/wire/s3/s3_request.c").read_text())
OPTIONS = ["--free-deleted-after", "1s", "--lifecycle-day", "1s", "--region", "east", "--partitions", "1"]
with Cluster(sys.argv[1], 0, OPTIONS, aged=False) as cluster:
    disk_key = cluster.directory / "key"  # for the calls on a bucket's encryption
    disk_key.write_text(content(32).hex())
    for zone in "abc":
        node = cluster.new_node()
        node.options += ["--zone", zone, "--encryption-key-file", str(disk_key)]
        node.start()
        node.wait_ready()
    cluster.wait_healthy()
    shop, blog, default = map(Tenant, ("shop", "blog", "default"))
    others = [blog, default]
    states = [other.state() for other in others]
    for step in (every_kind_of_login, names_lead_to_no_other_project, every_webhdfs_operation, every_s3_operation,
                 a_purge_frees_the_content):
        step()
        check_others_unchanged(step.__name__)
    lifecycle_rules_are_the_projects_own()
    a_lock_and_a_purge_never_both_succeed()
    object_lock_keeps_projects_and_branches()
    forms_obey_the_limit()
    the_clusters_administrator_is_a_stranger()
    node.stop()
