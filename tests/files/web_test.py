#!/usr/bin/python3
"""What pages and strangers get of a bucket: CORS, links, forms, policies, ACLs and hosts named after buckets."""
# SPDX-License-Identifier: Apache-2.0
import base64
import hashlib
import io
import json
import sys
import unittest
import urllib.parse

from botocore.auth import S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError
from cluster import Cluster
from file_clients import MIB, content, create_user, request, s3_client

APP = "https://app.test"
IMAGE = {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "no-cors"}
PAGE = {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "cors", "Origin": APP}


def target_of(url):
    return urllib.parse.urlsplit(url)._replace(scheme="", netloc="").geturl()


class Case(unittest.TestCase):
    def setUp(self):
        self.bucket = self.id().rsplit(".test_")[-1].replace("_", "-")[:50].rstrip("-")
        self.s3.create_bucket(Bucket=self.bucket)
        self.s3.delete_public_access_block(Bucket=self.bucket)
        for key in ("public/a", "private/a"):
            self.s3.put_object(Bucket=self.bucket, Key=key, Body=key)

    def status(self, method, path="", headers=None, body=None):
        return request(node, method, f"/{self.bucket}{path}", body, headers)[0]

    def link(self, operation, key, s3=None, **more):
        return target_of((s3 or self.s3).generate_presigned_url(operation, {"Bucket": self.bucket, "Key": key}, **more))

    def cors(self, origin, *methods, **more):
        rule = {"AllowedOrigins": [origin], "AllowedMethods": list(methods), **more}
        self.s3.put_bucket_cors(Bucket=self.bucket, CORSConfiguration={"CORSRules": [rule]})
        self.assertEqual(self.s3.get_bucket_cors(Bucket=self.bucket)["CORSRules"], [rule])

    def statement(self, action, keys, effect="Allow", principal="*", **more):
        return {"Effect": effect, "Principal": principal, "Action": action,
                "Resource": f"arn:aws:s3:::{self.bucket}{keys}", **more}

    def policy(self, *statements):
        self.s3.put_bucket_policy(Bucket=self.bucket,
                                  Policy=json.dumps({"Version": "2012-10-17", "Statement": statements}))

    def refused(self, code, call, **arguments):
        with self.assertRaises(ClientError) as caught:
            call(Bucket=self.bucket, **arguments)
        self.assertEqual(caught.exception.response["Error"]["Code"], code)

    def post(self, fields, data=b"data", headers=PAGE, end=b"\r\n--edge--\r\n"):
        parts = [f'--edge\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
                 for name, value in fields.items()]
        parts.append('--edge\r\nContent-Disposition: form-data; name="file"; filename="C:\\dir\\n.txt"\r\n\r\n')
        return request(node, "POST", f"/{self.bucket}", "".join(parts).encode() + data + end,
                       headers | {"Content-Type": "multipart/form-data; boundary=edge"})


class WithoutUsers(Case):
    @classmethod
    def setUpClass(cls):
        cls.s3 = s3_client(node, signature_version="s3v4")

    def test_a_foreign_page_gets_only_what_the_bucket_opens(self):
        get, put = self.link("get_object", "private/a"), self.link("put_object", "new")
        form = self.s3.generate_presigned_post(self.bucket, "new")["fields"]
        for origin in (None, "*", "https://*", "null"):
            if origin:
                self.cors(origin, "GET", "PUT", "POST")
            for page in (IMAGE, PAGE, PAGE | {"Origin": "null"}):
                self.assertEqual([request(node, "GET", get, None, page)[0], request(node, "PUT", put, b"", page)[0],
                                  self.post(form, headers=page)[0], self.status("GET", "", page)], [403] * 4)
        self.cors(APP, "GET", "PUT", "POST")
        self.assertEqual([request(node, "GET", get, None, PAGE)[0], request(node, "PUT", put, b"", PAGE)[0],
                          self.post(form)[0]], [200, 200, 204])
        self.s3.create_bucket(Bucket="closed")
        self.s3.put_object(Bucket="closed", Key="a")
        self.assertEqual([request(node, "PUT", put, b"", PAGE | {"x-amz-copy-source": "closed/a"})[0],
                          request(node, "PUT", f"/{self.bucket}?policy&{put.split('?')[1]}", b"", PAGE)[0],
                          request(node, "GET", "/?" + get.split("?")[1], None, PAGE)[0],
                          request(node, "DELETE", put, None, PAGE)[0], self.status("GET", "/private/a", PAGE),
                          request(node, "GET", f"/webhdfs/v1/{self.bucket}/new?op=OPEN", None, PAGE)[0]], [403] * 6)
        self.policy(self.statement("s3:GetObject", "/public/*"))
        self.assertEqual([self.status("GET", key, IMAGE) for key in ("/public/a", "/private/a")], [200, 403])

    def test_under_a_buckets_name_every_path_is_a_key(self):
        host = {"Host": f"{self.bucket}.files.test:{node.port}"}
        for key in ("status.json", "api/tables", "console/", "webhdfs/v1/x", "api/jobs"):
            self.assertEqual(request(node, "PUT", f"/{key}", b"mine", host)[0], 200)
            _, headers, body = request(node, "GET", f"/{key}", None, host)
            self.assertEqual((body, headers["Content-Security-Policy"]), (b"mine", "sandbox"))
            self.assertEqual(self.status("GET", f"/{key}"), 200)
        self.assertIn(b"<Key>api/jobs</Key>", request(node, "GET", "/", None, host)[2])
        self.assertEqual(request(node, "GET", "/public/a", None, host | {"Sec-Fetch-Site": "none"})[0], 200)
        self.assertEqual(request(node, "GET", "/public/a", None, host | {"Sec-Fetch-Site": "same-site"})[0], 403)

    def test_a_name_before_localhost_is_a_bucket(self):
        self.s3.create_bucket(Bucket="web")
        key, host = f"{self.bucket}/public/a", {"Host": f"web.localhost:{node.port}"}
        self.s3.put_object(Bucket="web", Key=key)
        self.assertEqual(request(node, "DELETE", f"/{key}", None, host)[0], 204)
        self.assertEqual((self.status("GET", "/public/a"), request(node, "GET", f"/web/{key}")[0]), (200, 404))
        for absent in "absent.localhost", "absent.localhost.", "ABSENT.Localhost":
            self.assertIn(request(node, "DELETE", f"/{key}", None, {"Host": absent})[0], (400, 404))
        self.assertEqual(self.status("GET", "/public/a", {"Host": "localhost"}), 200)
        signed = host | {"x-amz-content-sha256": "UNSIGNED-PAYLOAD"}
        self.assertEqual(request(node, "PUT", "/status.json", b"mine", signed)[0], 200)
        self.assertEqual(request(node, "GET", "/status.json", None, signed)[2], b"mine")
        self.assertIn("cluster_version", json.loads(request(node, "GET", "/status.json", None, host)[2]))


class WithUsers(Case):
    @classmethod
    def setUpClass(cls):
        cls.key = create_user(node, "root", roles=["admin"])
        cls.s3 = s3_client(node, cls.key, signature_version="s3v4")
        cls.ann = s3_client(node, create_user(node, "ann", by=cls.key), signature_version="s3v4")

    def test_links_work_in_a_page_and_saved_passwords_do_not(self):
        self.assertEqual(request(node, "GET", self.link("get_object", "private/a"), None, IMAGE)[2], b"private/a")
        put, asking = self.link("put_object", "new"), {"Access-Control-Request-Method": "PUT"}
        self.assertEqual(request(node, "OPTIONS", put, None, PAGE | asking)[0], 403)
        self.cors("https://*.test", "GET", "PUT", AllowedHeaders=["x-*"], ExposeHeaders=["ETag"], MaxAgeSeconds=9)
        for names, expected in (("X-a, x-b", 200), ("x-a, other", 403)):
            asking["Access-Control-Request-Headers"] = names
            self.assertEqual(request(node, "OPTIONS", put, None, PAGE | asking)[0], expected)
        for link, expected in ((put, 200), (self.link("put_object", "new", ExpiresIn=0), 403), (put + "0", 400)):
            status, headers, _ = request(node, "PUT", link, b"", PAGE)
            self.assertEqual((status, headers["Access-Control-Allow-Origin"], headers["Access-Control-Expose-Headers"]),
                             (expected, APP, "ETag"))
        saved = {"Authorization": "Basic " + base64.b64encode(b"root:a password").decode()}
        self.assertEqual([self.status("GET", "/private/a", saved | page) for page in ({}, PAGE)], [200, 403])
        old = self.link("put_object", "new", s3_client(node, self.key, signature_version="s3"))
        self.assertEqual([request(node, "PUT", old + more, b"")[0] for more in ("", "&legal-hold")], [200, 403])

    def test_signatures_cover_a_bucket_in_the_host(self):
        for version in ("s3", "s3v4"):
            s3 = s3_client(node, self.key, f"http://files.test:{node.port}", signature_version=version)
            url = s3.generate_presigned_url("get_object", {"Bucket": self.bucket, "Key": "private/a"})
            host = urllib.parse.urlsplit(url).netloc
            self.assertEqual(request(node, "GET", target_of(url), None, {"Host": host})[2], b"private/a")
            self.assertEqual(request(node, "GET", target_of(url), None, {"Host": "x" + host})[0], 403)

    def test_a_form_uploads_only_what_its_policy_says(self):
        data = content(2 * MIB) + b"\r\n--edg"
        conditions = [["content-length-range", 4, len(data)], ["starts-with", "$Content-Type", "image/"]]
        for version in ("s3", "s3v4"):
            s3 = s3_client(node, self.key, signature_version=version)
            form = s3.generate_presigned_post(self.bucket, "up/${filename}", None, list(conditions))["fields"]
            form["Content-Type"] = "image/png"
            self.assertEqual(self.post(form, data)[0], 204)
            for change in ({"key": "private/a"}, {"acl": "public-read"}, {"Content-Type": "image/png, text/html"},
                           {"policy": form["policy"][4:]}):
                self.assertEqual(self.post(form | change)[0], 403, change)
            self.assertIn(b"EntityTooLarge", self.post(form, data + b"x")[2])
            self.assertIn(b"EntityTooSmall", self.post(form, b"x")[2])
            self.assertIn(b"MalformedPOSTRequest", self.post(form, end=b"")[2])
            self.assertIn(b"twice", self.post(form | {"KEY": "private/a"})[2])
            self.assertIn(b"64 KiB", self.post(form | {"x-ignore-a": "x" * 70000})[2])
            stored = self.s3.get_object(Bucket=self.bucket, Key="up/n.txt")
            self.assertEqual((stored["Body"].read(), stored["ContentType"]), (data, "image/png"))
        for form in (self.ann.generate_presigned_post(self.bucket, "k")["fields"], {"key": "k"},
                     self.s3.generate_presigned_post(self.bucket, "k", ExpiresIn=-1)["fields"],
                     self.s3.generate_presigned_post("elsewhere", "k")["fields"] | {"bucket": "elsewhere"}):
            self.assertEqual(self.post(form)[0], 403)

    def test_a_policy_grants_nothing_that_it_does_not_say(self):
        self.policy(self.statement("s3:GetObject", "/public/*"))
        self.assertEqual(request(node, "GET", f"/{self.bucket}/public/a", None, IMAGE)[2], b"public/a")
        paths = ["/private/a", "/public/absent", "/PUBLIC/a", "/public/../private/a", "", "?versions", "?uploads",
                 "?policy", "?acl", "?cors"]
        paths += [f"/public/a?{name}" for name in ("versionId=null", "tagging", "acl", "attributes", "retention")]
        for method, path in [*(("GET", path) for path in paths), ("PUT", "/public/a"), ("DELETE", "/public/a"),
                             ("PUT", "/public/a?acl"), ("POST", "/public/a?uploads"), ("PUT", "?acl"), ("PUT", "")]:
            self.assertEqual(self.status(method, path), 403, (method, path))
        self.assertEqual(self.status("PUT", "/public/a?tagging", body="<Tagging><TagSet/></Tagging>"), 403)
        self.assertEqual(request(node, "GET", f"/webhdfs/v1/{self.bucket}/public/a?op=OPEN")[0], 401)
        self.policy(self.statement(["s3:PutObject", "s3:DeleteObject"], "/public/*"))
        self.assertEqual(self.status("PUT", "/public/b", body=b""), 200)
        for more in ({"x-amz-copy-source": f"{self.bucket}/private/a"}, {"x-amz-acl": "public-read"},
                     {"x-amz-tagging": "a=b"}, {"x-amz-object-lock-legal-hold": "ON"}):
            self.assertEqual(self.status("PUT", "/public/b", more, b""), 403, more)
        result = self.ann.delete_objects(Bucket=self.bucket, Delete={"Objects": [
            {"Key": "private/a"}, {"Key": "public/a", "VersionId": "null"}, {"Key": "public/b"}]})
        self.assertEqual((result["Deleted"], len(result["Errors"])), ([{"Key": "public/b"}], 2))
        self.policy(self.statement("s3:*", "*"))
        self.assertEqual([self.status("GET", "/absent"), self.status("DELETE", "?policy")], [404, 403])

    def test_users_conditions_and_denials(self):
        ann = {"AWS": "arn:aws:iam:::user/ann"}
        self.policy(self.statement("s3:*Object", "/home/${aws:username}/*", principal=ann),
                    self.statement("s3:GetObject", "/*", Condition={"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}}),
                    self.statement("s3:GetObject", "/public/*",
                                   Condition={"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}),
                    self.statement("s3:*", "/private/*", "Deny", Condition={"Bool": {"aws:SecureTransport": False}}),
                    self.statement("s3:*", "", "Deny"))
        self.ann.put_object(Bucket=self.bucket, Key="home/ann/a")
        self.refused("AccessDenied", self.ann.put_object, Key="home/bob/a")
        self.assertEqual([self.status("GET", key) for key in ("/home/ann/a", "/public/a")], [403, 200])
        self.refused("AccessDenied", self.s3.get_object, Key="private/a")
        self.refused("AccessDenied", self.s3.copy_object, Key="b", CopySource=f"{self.bucket}/private/a")
        self.refused("AccessDenied", self.s3.list_objects)
        self.s3.delete_bucket_policy(Bucket=self.bucket)
        self.assertEqual(self.status("GET", "/public/a"), 403)
        for bad in ("{", "[" * 9999, json.dumps({"Statement": self.statement("s3:GetObject", "x/*")})):
            self.refused("MalformedPolicy", self.s3.put_bucket_policy, Policy=bad)

    def test_a_denial_holds_for_the_null_version(self):
        null = {"Key": "private/a", "VersionId": "null"}
        actions = ["s3:GetObject", "s3:DeleteObject", "s3:*ObjectTagging", "s3:*ObjectAcl"]
        self.policy(self.statement(actions, "/private/*", "Deny"), self.statement("s3:ListBucket", "", "Deny"))
        self.refused("AccessDenied", self.s3.list_object_versions)
        for _ in ("without versions", "with them"):
            for call in (self.s3.get_object, self.s3.delete_object, self.s3.get_object_tagging,
                         self.s3.delete_object_tagging, self.s3.get_object_acl):
                self.refused("AccessDenied", call, **null)
            self.refused("AccessDenied", self.s3.put_object_acl, ACL="public-read", **null)
            self.refused("AccessDenied", self.s3.put_object_tagging, Tagging={"TagSet": []}, **null)
            self.refused("AccessDenied", self.s3.get_object_attributes, ObjectAttributes=["ETag"], **null)
            self.refused("AccessDenied", self.s3.copy_object, Key="b", CopySource={"Bucket": self.bucket, **null})
            result = self.s3.delete_objects(Bucket=self.bucket, Delete={"Objects": [null]})
            self.assertEqual([error["Code"] for error in result["Errors"]], ["AccessDenied"])
            self.s3.get_object(Bucket=self.bucket, Key="public/a", VersionId="null")
            self.s3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": "Enabled"})
        self.assertEqual(len(self.s3.list_object_versions(Bucket=self.bucket)["Versions"]), 2)

    def test_an_expected_owner_is_checked(self):
        owner = self.s3.get_bucket_acl(Bucket=self.bucket)["Owner"]["ID"]
        copy = {"Key": "b", "CopySource": f"{self.bucket}/public/a"}
        self.s3.copy_object(Bucket=self.bucket, ExpectedBucketOwner=owner, ExpectedSourceBucketOwner=owner, **copy)
        self.refused("AccessDenied", self.s3.copy_object, ExpectedBucketOwner="111122223333", **copy)
        self.refused("AccessDenied", self.s3.copy_object, ExpectedSourceBucketOwner="111122223333", **copy)

    def test_a_new_bucket_is_closed_to_the_public(self):
        writer = s3_client(node, create_user(node, "uploader", by=self.key, roles=["write"]))
        writer.create_bucket(Bucket="by-s3")
        login = {"Authorization": f"Bearer {self.key['key']}.{self.key['secret']}"}
        request(node, "PUT", "/webhdfs/v1/by-hdfs?op=MKDIRS", None, login)
        for self.bucket in ("by-s3", "by-hdfs"):
            block = self.s3.get_public_access_block(Bucket=self.bucket)["PublicAccessBlockConfiguration"]
            self.assertEqual(list(block.values()), [True] * 4)
            for call in (writer.put_object, writer.create_multipart_upload):
                self.refused("AccessDenied", call, Key="a", ACL="public-read")
            self.refused("AccessDenied", lambda Bucket: self.policy(self.statement("s3:GetObject", "/*")))
            self.refused("AccessDenied", writer.delete_public_access_block)
            self.s3.delete_public_access_block(Bucket=self.bucket)
            writer.create_bucket(Bucket=self.bucket)  # as clients do unasked
            writer.put_object(Bucket=self.bucket, Key="a", ACL="public-read")
            self.assertEqual(self.status("GET", "/a"), 200)
        self.bucket = "born-open"
        self.refused("InvalidBucketAclWithBlockPublicAccessError", self.s3.create_bucket, ACL="public-read")

    def test_public_acls_and_their_blocks(self):
        self.s3.put_object_acl(Bucket=self.bucket, Key="public/a", ACL="public-read")
        self.s3.copy_object(Bucket=self.bucket, Key="copy", CopySource=f"{self.bucket}/public/a")
        acl = self.s3.get_object_acl(Bucket=self.bucket, Key="public/a")
        self.s3.put_object_acl(Bucket=self.bucket, Key="private/a",
                               AccessControlPolicy={"Grants": acl["Grants"], "Owner": acl["Owner"]})
        self.assertEqual([self.status("GET", key) for key in ("/public/a", "/private/a", "/copy", "")],
                         [200, 200, 403, 403])
        self.policy(self.statement("s3:GetObject", "/*"))
        self.s3.put_public_access_block(Bucket=self.bucket, PublicAccessBlockConfiguration=dict.fromkeys(
            ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"], True))
        self.assertEqual(self.status("GET", "/public/a"), 403)
        self.refused("AccessDenied", self.s3.put_object, Key="k", ACL="public-read")
        self.refused("AccessDenied", lambda Bucket: self.policy(self.statement("s3:GetObject", "/*")))
        self.s3.put_bucket_ownership_controls(Bucket=self.bucket, OwnershipControls={
            "Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]})
        self.refused("AccessControlListNotSupported", self.s3.put_bucket_acl, ACL="public-read")

    def test_a_rename_into_another_bucket_drops_the_acl(self):
        self.s3.create_bucket(Bucket="blocking")
        self.s3.put_public_access_block(Bucket="blocking", PublicAccessBlockConfiguration={"BlockPublicAcls": True})
        self.s3.put_object(Bucket=self.bucket, Key="a", ACL="public-read", ContentType="image/png")
        login = {"Authorization": f"Bearer {self.key['key']}.{self.key['secret']}"}
        for old, new, expected in (("a", f"/{self.bucket}/b", 200), ("b", "/blocking/c", 403)):
            request(node, "PUT", f"/webhdfs/v1/{self.bucket}/{old}?op=RENAME&destination={new}", None, login)
            self.assertEqual(request(node, "GET", new)[0], expected)
        self.assertEqual(self.s3.head_object(Bucket="blocking", Key="c")["ContentType"], "image/png")

    def test_a_policy_judges_parts_by_the_start_of_their_upload(self):
        wanted = {"s3:x-amz-acl": "bucket-owner-full-control", "s3:RequestObjectTag/team": "red"}
        self.policy(self.statement(["s3:PutObject", "s3:PutObjectTagging"], "/*", Condition={"StringEquals": wanted}))
        for upload_id in (self.s3.create_multipart_upload(Bucket=self.bucket, Key="k")["UploadId"], "absent"):
            self.refused("AccessDenied", self.ann.upload_part, Key="k", UploadId=upload_id, PartNumber=1)
            self.refused("AccessDenied", self.ann.complete_multipart_upload, Key="k", UploadId=upload_id,
                         MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": "0"}]})
        data = content(9 * MIB)
        self.ann.upload_fileobj(io.BytesIO(data), self.bucket, "k",
                                {"ACL": "bucket-owner-full-control", "Tagging": "team=red"})
        self.assertEqual(self.s3.get_object(Bucket=self.bucket, Key="k")["Body"].read(), data)
        self.refused("NotImplemented", self.s3.put_object, Key="k", ACL="bucket-owner-misspelled")

    def test_a_link_may_have_the_checksum_of_no_bytes(self):
        def put(query, **headers):
            link = AWSRequest("PUT", f"http://{node.address}/{self.bucket}/k?{query}", headers)
            S3SigV4QueryAuth(Credentials(self.key["key"], self.key["secret"]), "s3", "us-east-1").add_auth(link)
            return request(node, "PUT", target_of(link.url), b"content", headers)[0]

        self.assertEqual(put("x-amz-checksum-crc32=AAAAAA%3D%3D&x-amz-sdk-checksum-algorithm=CRC32"), 200)
        self.assertEqual(self.s3.get_object(Bucket=self.bucket, Key="k")["Body"].read(), b"content")
        self.assertEqual(put("x-amz-checksum-crc32=AAAAAQ%3D%3D"), 400)
        self.assertEqual(put("", **{"x-amz-checksum-crc32": "AAAAAA=="}), 400)

    def test_the_headers_in_a_link_may_have_capitals(self):
        checksum = urllib.parse.quote(base64.b64encode(hashlib.sha256(b"right").digest()), safe="")
        link = AWSRequest("PUT", f"http://{node.address}/{self.bucket}/k?X-Amz-Checksum-Sha256={checksum}")
        S3SigV4QueryAuth(Credentials(self.key["key"], self.key["secret"]), "s3", "us-east-1").add_auth(link)
        self.assertEqual([request(node, "PUT", target_of(link.url), body)[0] for body in (b"wrong", b"right")],
                         [400, 200])
        old = self.link("put_object", "k", s3_client(node, self.key, signature_version="s3"))
        self.assertEqual(request(node, "PUT", old + "&X-Amz-Acl=public-read", b"")[0], 403)

    def test_only_an_administrator_overrides_a_lock(self):
        self.s3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": "Enabled"})
        self.s3.put_object_lock_configuration(Bucket=self.bucket, ObjectLockConfiguration={
            "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}})
        writer = s3_client(node, create_user(node, "writer", by=self.key, roles=["write"]))
        version = {"Key": "k", "VersionId": writer.put_object(Bucket=self.bucket, Key="k")["VersionId"]}
        self.refused("AccessDenied", writer.delete_object, BypassGovernanceRetention=True, **version)
        writer.put_object_legal_hold(Bucket=self.bucket, LegalHold={"Status": "ON"}, **version)
        self.refused("AccessDenied", writer.put_object_legal_hold, LegalHold={"Status": "OFF"}, **version)
        self.s3.put_object_legal_hold(Bucket=self.bucket, LegalHold={"Status": "OFF"}, **version)
        self.s3.put_object_retention(Bucket=self.bucket, BypassGovernanceRetention=True, **version,
                                     Retention={"Mode": "COMPLIANCE", "RetainUntilDate": "2100-01-01"})
        self.refused("AccessDenied", self.s3.delete_object, BypassGovernanceRetention=True, **version)


with Cluster(sys.argv[1], options=["--s3-domain", "files.test"]) as cluster:
    node = cluster.nodes[0]
    assert unittest.main(argv=[sys.argv[0], "WithoutUsers", "WithUsers"], exit=False).result.wasSuccessful()
    node.stop()
