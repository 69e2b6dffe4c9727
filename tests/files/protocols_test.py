#!/usr/bin/python3
"""S3 through boto3, WebHDFS and the command line on three nodes: all show the same bytes, and refuse bad input."""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
import base64
import hashlib
import io
import socket
import sys
import tempfile
import unittest
import zlib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from botocore.exceptions import ClientError
from cluster import Cluster, wait_until
from file_clients import MIB, cairn, content, hdfs, request, s3_client, volume_bytes, wait_for_chunks

ODD_KEYS = ["a/../b", "../../etc/passwd", "a//b", "/lead", "100%", "a+b c", "ü/日本語/🙂", "<&>\"'", "a", "a/b", "a/b/c"]


def crc32(data):
    return base64.b64encode(zlib.crc32(data).to_bytes(4, "big")).decode()


class Case(unittest.TestCase):
    def setUp(self):
        self.node, self.other = cluster.nodes[0], cluster.nodes[1]
        self.s3, self.reader = clients
        self.bucket = self.id().rsplit(".test_")[-1].replace("_", "-")[:60].rstrip("-")
        self.s3.create_bucket(Bucket=self.bucket)

    def tearDown(self):
        self.assertEqual(hdfs(self.node, "DELETE", f"/{self.bucket}", "DELETE", recursive="true")[0], 200)

    def put(self, key, body=b"", **more):
        return self.s3.put_object(Bucket=self.bucket, Key=key, Body=body, **more)

    def get(self, key, **more):
        return self.reader.get_object(Bucket=self.bucket, Key=key, **more)["Body"].read()

    def keys(self):
        return [entry["Key"] for entry in self.reader.list_objects_v2(Bucket=self.bucket).get("Contents", [])]

    def refused(self, code, call, *arguments, **more):
        with self.assertRaises(ClientError) as caught:
            call(*arguments, **more)
        self.assertEqual(caught.exception.response["Error"]["Code"], code)
        return caught.exception.response["Error"]["Message"]


class S3(Case):
    def test_sizes_and_ranges(self):
        cairn(self.node, "bucket", "create", "coded", "--erasure", "2+1")
        for self.bucket in (self.bucket, "coded"):
            for size in (0, 1, 65536, 65537, 4 * MIB, 5 * MIB + 3):
                data = content(size)
                self.assertEqual(self.put("k", data)["ETag"], f'"{hashlib.md5(data).hexdigest()}"')
                self.assertEqual(self.get("k"), data)
            for first, last in ((0, 0), (65535, 65536), (2 * MIB - 1, 2 * MIB), (4 * MIB - 7, 4 * MIB + 7)):
                self.assertEqual(self.get("k", Range=f"bytes={first}-{last}"), data[first:last + 1])
            self.assertEqual(self.get("k", Range="bytes=-5"), data[-5:])
            self.refused("InvalidRange", self.get, "k", Range=f"bytes={len(data)}-")
            self.refused("BucketNotEmpty", self.s3.delete_bucket, Bucket=self.bucket)
            self.s3.delete_object(Bucket=self.bucket, Key="k")
            self.refused("NoSuchKey", self.get, "k")

    def test_odd_keys_stay_keys(self):
        for key in ODD_KEYS:
            self.put(key, key.encode())
        self.assertEqual([self.get(key).decode() for key in ODD_KEYS], ODD_KEYS)
        self.assertEqual(self.keys(), sorted(ODD_KEYS, key=str.encode))
        self.refused("KeyTooLongError", self.put, "k" * 1025)
        self.s3.delete_objects(Bucket=self.bucket, Delete={"Objects": [{"Key": key} for key in ODD_KEYS * 2]})
        self.assertEqual(self.keys(), [])

    def test_listings_page_like_a_sorted_list(self):
        keys = sorted([f"big/{i:02}" for i in range(40)] + ["big", "big.txt", "big/", "c/d/e", "c/f", "z-a-b", "z-c"])
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(self.put, keys))
        for operation in ("list_objects", "list_objects_v2"):
            for prefix, delimiter, size in (("", "/", 1), ("", "/", 99), ("", "", 20), ("c/", "/", 1), ("z", "-", 2)):
                cuts = [(key, key.find(delimiter, len(prefix)) if delimiter else -1) for key in keys]
                expected = sorted({key[:at + 1] if at >= 0 else key for key, at in cuts if key.startswith(prefix)})
                listed = []
                for page in self.reader.get_paginator(operation).paginate(
                        Bucket=self.bucket, Prefix=prefix, Delimiter=delimiter, PaginationConfig={"PageSize": size}):
                    listed += sorted([entry["Key"] for entry in page.get("Contents", [])] +
                                     [entry["Prefix"] for entry in page.get("CommonPrefixes", [])])
                self.assertEqual(listed, expected)
        self.assertEqual([v["Key"] for v in self.s3.list_object_versions(Bucket=self.bucket)["Versions"]], keys)

    def test_multipart_and_copies(self):
        data = content(9 * MIB)
        self.s3.upload_fileobj(io.BytesIO(data), self.bucket, "big", ExtraArgs={"Metadata": {"color": "red"}})
        head = self.reader.head_object(Bucket=self.bucket, Key="big")
        self.assertEqual((head["Metadata"], head["ETag"][-3:]), ({"color": "red"}, '-2"'))
        upload = dict(Bucket=self.bucket, Key="joined")
        upload["UploadId"] = self.s3.create_multipart_upload(**upload)["UploadId"]
        first = self.s3.upload_part_copy(**upload, PartNumber=1, CopySource=f"{self.bucket}/big",
                                         CopySourceRange=f"bytes={4 * MIB}-{9 * MIB - 1}")["CopyPartResult"]
        second = self.s3.upload_part(**upload, PartNumber=7, Body=b"tail")
        self.s3.upload_part(**upload, PartNumber=9, Body=content(100000))
        parts = [{"PartNumber": 1, "ETag": first["ETag"]}, {"PartNumber": 7, "ETag": second["ETag"]}]
        self.assertEqual([p["PartNumber"] for p in self.reader.list_parts(**upload)["Parts"]], [1, 7, 9])
        self.refused("InvalidPartOrder", self.s3.complete_multipart_upload, **upload,
                     MultipartUpload={"Parts": parts[::-1]})
        self.refused("NoSuchKey", self.get, "joined")
        for _ in range(2):
            self.s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
        self.s3.copy_object(Bucket=self.bucket, Key="copy", CopySource=f"{self.bucket}/joined")
        self.s3.delete_object(Bucket=self.bucket, Key="joined")
        self.assertEqual(self.get("copy"), data[4 * MIB:] + b"tail")
        self.s3.create_multipart_upload(Bucket=self.bucket, Key="left to the bucket's end")

    def test_one_conditional_write_wins(self):
        def create(i):
            return request(cluster.nodes[i % 3], "PUT", f"/{self.bucket}/lock", b"%d" % i, {"If-None-Match": "*"})[0]

        with ThreadPoolExecutor(9) as pool:
            statuses = list(pool.map(create, range(9)))
        self.assertEqual(sorted(statuses), [200] + [412] * 8)
        self.assertEqual(self.get("lock"), b"%d" % statuses.index(200))
        self.refused("PreconditionFailed", self.get, "lock", IfMatch='"other"')
        self.refused("304", self.get, "lock", IfNoneMatch=hashlib.md5(self.get("lock")).hexdigest())

    def test_tags_and_presigned_urls(self):
        self.put("k", b"<script>", Tagging="a=1&b=%26", ContentType="text/html")
        self.assertEqual(self.reader.get_object_tagging(Bucket=self.bucket, Key="k")["TagSet"],
                         [{"Key": "a", "Value": "1"}, {"Key": "b", "Value": "&"}])
        for version in ("s3", "s3v4"):
            signer = s3_client(self.node, signature_version=version)
            lasting, brief = (
                signer.generate_presigned_url("get_object", {"Bucket": self.bucket, "Key": "k"}, lifetime)
                .split(self.node.address)[1] for lifetime in (3600, 1))
            wait_until(lambda: b"Request has expired" in request(self.node, "GET", brief)[2], "the link expires")
            for target, expected in ((lasting, 200), (brief, 403)):
                status, headers, _ = request(self.node, "GET", target)
                self.assertEqual((status, headers["Content-Security-Policy"]), (expected, "sandbox"))
        self.assertEqual(request(self.node, "DELETE", f"/{self.bucket}/k", None, {"Origin": "http://a.test"})[0], 403)

    def test_trailers_and_wrong_checksums(self):
        data = content(70000)

        def send(checksum, length=len(data)):
            body = b"%x\r\n%s\r\n0\r\nx-amz-checksum-crc32:%s\r\n\r\n" % (len(data), data, checksum.encode())
            return request(self.node, "PUT", f"/{self.bucket}/k", iter([body[:3], body[3:]]), {
                "Content-Encoding": "aws-chunked", "x-amz-content-sha256": "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
                "x-amz-trailer": "x-amz-checksum-crc32", "x-amz-decoded-content-length": str(length)})

        self.assertIn(b"BadDigest", send(crc32(b"other"))[2])
        self.assertIn(b"IncompleteBody", send(crc32(data), len(data) + 1)[2])
        wrong_md5 = {"Content-MD5": base64.b64encode(bytes(16))}
        self.assertIn(b"BadDigest", request(self.node, "PUT", f"/{self.bucket}/k", data, wrong_md5)[2])
        with socket.create_connection(("127.0.0.1", self.node.port)) as cut:
            cut.sendall(f"PUT /{self.bucket}/k HTTP/1.1\r\nHost: x\r\nContent-Length: {6 * MIB}\r\n\r\n".encode())
            cut.sendall(content(5 * MIB))
            cut.shutdown(socket.SHUT_WR)
            self.assertIn(b"IncompleteBody", cut.makefile("rb").read())
        self.assertEqual(self.keys(), [])
        self.assertEqual(send(crc32(data))[0], 200)
        answer = self.reader.get_object(Bucket=self.bucket, Key="k", ChecksumMode="ENABLED")
        self.assertEqual((answer["Body"].read(), answer["ChecksumCRC32"]), (data, crc32(data)))
        self.assertNotIn("ContentEncoding", answer)

    def test_refusals_name_their_cause(self):
        self.assertIn("websites", self.refused("NotImplemented", self.s3.delete_bucket_website, Bucket=self.bucket))
        self.assertIn("canned", self.refused("NotImplemented", self.put, "k", GrantRead="id=someone"))
        self.assertIn("encryption", self.refused("NotImplemented", self.put, "k", ServerSideEncryption="AES256"))
        self.refused("InvalidBucketName", self.s3.create_bucket, Bucket="metrics")
        self.refused("NoSuchBucket", self.s3.put_object, Bucket="nowhere", Key="k")
        self.assertIn(b"needs 6 nodes", cairn(self.node, "bucket", "create", "wide", "--erasure", "4+2", code=1))
        for xml in ('<!DOCTYPE d [<!ENTITY e "x">]><Delete><Object><Key>&e;</Key></Object></Delete>', "<a>" * 9999):
            self.assertIn(b"MalformedXML", request(self.node, "POST", f"/{self.bucket}?delete", xml)[2])

    def test_idle_clients_hold_up_nobody(self):
        self.put("big", content(8 * MIB))
        idle = [socket.create_connection(("127.0.0.1", self.other.port)) for _ in range(300)]
        for i, connection in enumerate(idle):
            target = f"/{self.bucket}/big" if i < 3 else f"/{self.bucket}"
            connection.sendall(f"GET {target} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
        self.assertEqual({connection.recv(12) for connection in idle}, {b"HTTP/1.1 200"})
        self.assertEqual(self.get("big"), content(8 * MIB))
        for connection in idle:
            connection.close()


class WebHdfs(Case):
    def call(self, method, path, op, body=None, **params):
        return hdfs(self.other, method, f"/{self.bucket}{path}", op, body, **params)

    def create(self, path, body=b"", **params):
        return self.call("PUT", path, "CREATE", body, data="true", **params)

    def rename(self, source, target, **params):
        return self.call("PUT", source, "RENAME", destination=f"/{self.bucket}{target}", **params)[1]

    def names(self, path):
        statuses = self.call("GET", path, "LISTSTATUS")[1]["FileStatuses"]["FileStatus"]
        return [status["pathSuffix"] + "/" * (status["type"] == "DIRECTORY") for status in statuses]

    def test_both_protocols_show_the_same_bytes(self):
        data = content(5 * MIB)
        status, headers, _ = request(self.node, "PUT", f"/webhdfs/v1/{self.bucket}/d/%C3%BC+x?op=CREATE", None,
                                     {"Host": "name.test:1"})
        self.assertEqual(status, 307)
        second_step = headers["Location"].removeprefix("http://name.test:1")
        self.assertEqual(request(self.node, "PUT", second_step, data)[0], 201)
        self.assertEqual(self.get("d/ü+x"), data)
        self.assertEqual(self.call("GET", "/d/ü+x", "OPEN", offset=4 * MIB - 1, length=9)[1], data[4 * MIB - 1:][:9])
        blocks = self.call("GET", "/d/ü+x", "GETFILEBLOCKLOCATIONS")[1]["BlockLocations"]["BlockLocation"]
        self.assertEqual([(block["length"], sorted(block["names"])) for block in blocks],
                         [(len(data), sorted(node.address for node in cluster.nodes))])
        for key in ("a", "a/b", "a.txt"):
            self.put(key, b"12")
        listing = self.call("GET", "", "LISTSTATUS", omitinvalid="true")[1]["FileStatuses"]["FileStatus"]
        self.assertEqual([(entry["pathSuffix"], entry["type"]) for entry in listing],
                         [("a", "DIRECTORY"), ("a.txt", "FILE"), ("d", "DIRECTORY")])
        summary = self.call("GET", "", "GETCONTENTSUMMARY")[1]["ContentSummary"]
        self.assertEqual((summary["directoryCount"], summary["fileCount"], summary["length"]), (3, 4, len(data) + 6))

    def test_keys_that_are_no_paths_are_reported(self):
        for key in ("hidden/a", "hidden/a/b", "doubled//a", "dots/../a", "fine/a/b"):
            self.put(key, b"12")
        for marker in ("fine/", "fine/a"):
            self.put(marker, b"")
        for name, omitted in (("hidden", 1), ("doubled", 1), ("dots", 1), ("fine", None)):
            for operation in ("LISTSTATUS", "LISTSTATUS_BATCH"):
                self.assertEqual("not valid paths" in str(self.call("GET", f"/{name}", operation)[1]), bool(omitted))
            listing = self.call("GET", f"/{name}", "LISTSTATUS", omitinvalid="true")[1]["FileStatuses"]
            self.assertEqual(listing.get("omittedEntries"), omitted)
            said = cairn(self.node, "fs", "cp", "-r", f"cairn:/{self.bucket}/{name}", cluster.directory / name,
                         code=1 if omitted else 0)
            self.assertEqual(b"not valid paths" in said, bool(omitted))

    def test_flags_of_create(self):
        def outcome(path, body=b"", **params):
            status, answer = self.create(path, body, **params)
            return status if status == 201 else answer["RemoteException"]["exception"]

        self.assertEqual(outcome("/d/a", createparent="false"), "FileNotFoundException")
        self.assertEqual(outcome("/a", createflag="OVERWRITE"), "FileNotFoundException")
        self.assertEqual(self.names(""), [])
        self.assertEqual(outcome("/a", b"1", createflag="CREATE,SYNC_BLOCK", createparent="false"), 201)
        self.assertEqual(outcome("/a", createflag="CREATE"), "FileAlreadyExistsException")
        self.assertEqual(outcome("/a/b", createparent="false"), "ParentNotDirectoryException")
        self.assertEqual(outcome("/a", createflag="CREATE,APPEND"), "UnsupportedOperationException")
        self.assertEqual(outcome("/a", createflag="SOON"), "IllegalArgumentException")
        for flags in ("create,overwrite", "OVERWRITE"):
            self.assertEqual((outcome("/a", flags.encode(), createflag=flags), self.get("a")), (201, flags.encode()))

    def test_a_permission_that_would_restrict_is_refused(self):
        self.assertEqual(self.create("/d/a", permission="644")[0], 201)
        for status, answer in (self.call("PUT", "/d/a", "SETPERMISSION", permission="600"),
                               self.call("PUT", "/d/a", "SETPERMISSION", permission="444"),
                               self.call("PUT", "/d", "SETPERMISSION", permission="744"),
                               self.call("PUT", "", "SETPERMISSION", permission="700"),
                               self.call("PUT", "/e", "MKDIRS", permission="750"), self.create("/b", permission="640")):
            self.assertEqual(status, 400)
            self.assertIn("would not be enforced", answer["RemoteException"]["message"])
        self.assertEqual(self.names(""), ["d/"])
        for path, mode in (("/d/a", "664"), ("/d", "1777")):
            self.assertEqual(self.call("PUT", path, "SETPERMISSION", permission=mode)[0], 200)
            self.assertEqual(self.call("GET", path, "GETFILESTATUS")[1]["FileStatus"]["permission"], mode)

    def test_appends(self):
        self.create("/log")
        whole = b""
        for size in (10, 0, 70000, 5, 2 * MIB, 7, 7):
            self.assertEqual(self.call("POST", "/log", "APPEND", content(size), data="true")[0], 200)
            whole += content(size)
            self.assertEqual(self.get("log"), whole)

    def test_renames_and_errors(self):
        for path in ("/tmp/x/1", "/tmp/x/sub/2", "/file"):
            self.create(path, path.encode())
        self.call("PUT", "/out", "MKDIRS")
        for source, target in (("/none", "/n"), ("/tmp/x/1", "/file"), ("/tmp", "/tmp/x/y"), ("/file", "/no/parent")):
            self.assertEqual(self.rename(source, target), {"boolean": False})
        self.assertEqual(self.rename("/tmp/x", "/out"), {"boolean": True})
        self.assertEqual((self.names("/tmp"), self.names("/out/x")), ([], ["1", "sub/"]))
        self.assertEqual(self.rename("/out/x/sub/2", "/file", renameoptions="OVERWRITE"), b"")
        self.assertEqual(self.get("file"), b"/tmp/x/sub/2")
        for answer, exception in (
                (self.rename("/file", "/out", renameoptions="NONE"), "FileAlreadyExistsException"),
                (self.create("/file")[1], "FileAlreadyExistsException"),
                (self.create("/file/below")[1], "ParentNotDirectoryException"),
                (self.create("/a/../b")[1], "IllegalArgumentException"),
                (self.call("DELETE", "/out", "DELETE")[1], "PathIsNotEmptyDirectoryException"),
                (self.call("GET", "/none", "GETFILESTATUS")[1], "FileNotFoundException"),
                (self.call("PUT", "/file", "SETACL")[1], "UnsupportedOperationException")):
            self.assertEqual(answer["RemoteException"]["exception"], exception)

    def test_a_directory_is_renamed_at_once(self):
        for i in range(10):
            self.create(f"/d0/{i}")
        with ThreadPoolExecutor(1) as pool:
            renames = pool.submit(lambda: [self.rename(f"/d{i}", f"/d{i + 1}") for i in range(8)])
            while not renames.done():
                keys = self.keys()
                self.assertEqual((len(keys), len({key.split("/")[0] for key in keys})), (11, 1))
        self.assertEqual(renames.result(), [{"boolean": True}] * 8)

    def test_a_directory_that_moves_is_read_whole_or_not_at_all(self):
        def count(op, answer):
            if op == "GETCONTENTSUMMARY":
                return answer["ContentSummary"]["fileCount"]
            listing = answer["DirectoryListing"]["partialListing"] if op == "LISTSTATUS_BATCH" else answer
            return len(listing["FileStatuses"]["FileStatus"])

        def counts(op):
            seen = set()
            while not renames.done():
                status, answer = self.call("GET", "/here", op)[:2]
                seen.add(count(op, answer) if status == 200 else status)
            return seen

        for i in range(3):
            self.create(f"/here/{i}")
        with ThreadPoolExecutor(4) as pool:
            renames = pool.submit(lambda: [self.rename(*way) for way in [("/here", "/away"), ("/away", "/here")] * 20])
            seen = list(pool.map(counts, ["LISTSTATUS", "LISTSTATUS_BATCH", "GETCONTENTSUMMARY"]))
        self.assertEqual(renames.result(), [{"boolean": True}] * 40)
        self.assertEqual(seen, [{3, 404}] * 3)


class CommandLine(Case):
    def test_a_moved_file_gets_the_redundancy_of_its_bucket(self):
        data, source = content(5 * MIB), f"/{self.bucket}/d"
        self.put("d/f", data)
        for bucket, option, value, nodes in (("single", "--replicas", 1, 1), ("striped", "--erasure", "2+1", 3),
                                             ("pair", "--replicas", 2, 2), ("triple", "--replicas", 3, 3)):
            cairn(self.node, "bucket", "create", bucket, option, value)
            cairn(self.node, "fs", "mv", source, f"/{bucket}/d")
            source = f"/{bucket}/d"

            def holders():
                self.assertEqual(request(self.other, "GET", f"{source}/f")[2], data)
                answer = hdfs(self.node, "GET", f"{source}/f", "GETFILEBLOCKLOCATIONS")[1]
                return len(answer["BlockLocations"]["BlockLocation"][0]["names"])

            wait_until(lambda: holders() == nodes, f"the file is on {nodes} nodes")
        cairn(self.node, "fs", "rm", "-r", source)

    def test_links_are_copied_or_fail(self):
        with tempfile.TemporaryDirectory() as directory:
            tree, other = Path(directory, "tree"), Path(directory, "other")
            tree.mkdir()
            other.mkdir()
            (other / "a").write_bytes(b"a")
            for name in ("one", "two"):
                (tree / name).symlink_to(other)
            self.assertIn(b"copied 2 files", cairn(self.node, "fs", "cp", "-r", tree, f"cairn:/{self.bucket}"))
            self.assertEqual([self.get("tree/one/a"), self.get("tree/two/a")], [b"a", b"a"])
            for target, error in ((tree, b"leads back"), (directory, b"leads back"), ("absent", b"No such file"),
                                  ("/dev/null", b"neither a file")):
                (other / "odd").symlink_to(target)
                said = cairn(self.node, "fs", "cp", "-r", tree, f"cairn:/{self.bucket}", code=1)
                self.assertIn(error, said)
                self.assertIn(b"2 could not be copied, and 2 were", said)
                (other / "odd").unlink()

    def test_a_tree_goes_there_and_back(self):
        files = {"a": b"", "sub/b c%": content(70000), "sub/deep/\x1b[2J": b"x"}
        with tempfile.TemporaryDirectory() as directory:
            local = Path(directory)
            (local / "tree/empty").mkdir(parents=True)
            for name, data in files.items():
                (local / "tree" / name).parent.mkdir(parents=True, exist_ok=True)
                (local / "tree" / name).write_bytes(data)
            top = f"/{self.bucket}"
            self.assertIn(b"--recursive", cairn(self.node, "fs", "cp", local / "tree", f"cairn:{top}", code=1))
            self.assertIn(b"copied 3 files", cairn(self.node, "fs", "cp", "-r", local / "tree", f"cairn:{top}"))
            cairn(self.node, "fs", "cp", "-r", f"cairn:{top}/tree", f"cairn:{top}/copy")
            cairn(self.node, "fs", "mv", f"{top}/copy", f"{top}/moved")
            cairn(self.node, "fs", "rm", "-r", f"{top}/tree")
            cairn(self.other, "fs", "cp", "-r", f"cairn:{top}/moved", local / "back")
            self.assertEqual({str(path.relative_to(local / "back")): path.read_bytes()
                              for path in (local / "back").rglob("*") if path.is_file()}, files)
            self.assertTrue((local / "back/empty").is_dir())
        self.assertIn(b"/moved/sub/deep/\\x1b[2J\n", cairn(self.node, "fs", "ls", "-r", top))
        self.assertIn(b" 3 files", cairn(self.node, "fs", "du", top))
        cairn(self.node, "fs", "cp", "-", f"cairn:{top}/piped", stdin=b"piped")
        self.assertEqual(cairn(self.node, "fs", "cat", f"{top}/piped"), b"piped")
        self.assertIn(b"does not exist", cairn(self.node, "fs", "rm", f"{top}/tree", code=1))
        self.assertIn(b"redundancy  replicas 3\n", cairn(self.node, "bucket", "show", self.bucket))
        self.assertIn(self.bucket.encode(), cairn(self.node, "bucket", "list"))
        self.assertIn(b"not empty", cairn(self.node, "bucket", "drop", self.bucket, code=1))


if __name__ == "__main__":
    with Cluster(sys.argv[1], nodes=3, options=["--free-deleted-after", "2s"]) as cluster:
        clients = [s3_client(node) for node in cluster.nodes[:2]]
        assert unittest.main(argv=sys.argv[:1] + sys.argv[2:], exit=False).result.wasSuccessful()
        wait_for_chunks(cluster.nodes[0], "all that was deleted or abandoned is freed", chunks=0, fragments=0)
        wait_until(lambda: sum(map(volume_bytes, cluster.nodes)) == 0, "the volume files are gone")
        for node in cluster.nodes:
            node.stop()
