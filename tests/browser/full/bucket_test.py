#!/usr/bin/python3
"""A page in Chromium uploads to a bucket and downloads from it, without users and with them. Other pages can't."""
# SPDX-License-Identifier: Apache-2.0
import http.server
import json
import subprocess
import sys
import threading
from pathlib import Path

from cluster import Cluster, free_port

sys.path.append(str(Path(__file__).parents[2] / "files"))
from file_clients import create_user, s3_client  # noqa: E402

IMAGE = b'<svg xmlns="http://www.w3.org/2000/svg" width="1" height="1"/>'
STORED = b"<title>no script ran</title><script>document.title = 'ran'</script>"


class EmptyPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(b"<title>app</title>")


def start_site():
    server = http.server.ThreadingHTTPServer(("127.0.0.1", free_port()), EmptyPage)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.server_port}"


def use_bucket(bucket, key):
    s3 = s3_client(node, key, signature_version="s3v4")
    s3.create_bucket(Bucket=bucket)
    for name in ("public/image", "image"):
        s3.put_object(Bucket=bucket, Key=name, Body=IMAGE, ContentType="image/svg+xml")
    s3.put_object(Bucket=bucket, Key="public/page", Body=STORED, ContentType="text/html")
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [
        {"AllowedOrigins": [app], "AllowedMethods": ["GET", "PUT", "POST"], "AllowedHeaders": ["*"]}]})
    s3.delete_public_access_block(Bucket=bucket)
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": {
        "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/public/*"}}))

    def link(operation, name):
        return s3.generate_presigned_url(operation, {"Bucket": bucket, "Key": name})

    public = f"http://{node.address}/{bucket}/public"
    subprocess.run(["node", Path(__file__).parents[1] / "bucket.mjs", json.dumps({
        "app": app, "other": other, "node": f"http://{node.address}", "hasUsers": key is not None,
        "public": f"{public}/image", "stored": f"{public}/page", "image": link("get_object", "image"),
        "put": link("put_object", "text"), "get": link("get_object", "text"),
        "form": s3.generate_presigned_post(bucket, "forms/${filename}")})], check=True)
    assert s3.get_object(Bucket=bucket, Key="text")["Body"].read() == b"from a page"
    assert s3.get_object(Bucket=bucket, Key="forms/é; x.txt")["Body"].read() == b"x" * 3000000


app, other = start_site(), start_site()
with Cluster(sys.argv[1]) as cluster:
    node = cluster.nodes[0]
    use_bucket("without-users", None)
    use_bucket("with-users", create_user(node, "root", roles=["admin"]))
    node.stop()
