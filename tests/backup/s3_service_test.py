#!/usr/bin/python3
"""A backup into a bucket that demands checksums, as one with Object Lock does, and whose uploads time out."""
# SPDX-License-Identifier: Apache-2.0
import base64
import hashlib
import http.server
import sys
import threading

from backup_client import cairn, keys_client, request
from cluster import Cluster, free_port


class Service(http.server.BaseHTTPRequestHandler):
    """Refuses what S3 would, and passes the rest on to a bucket of the node."""
    timed_out: set[str] = set()

    def serve(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.command != "PUT":
            status, answer = request(node, self.command, self.path)
        elif self.headers["Content-MD5"] != base64.b64encode(hashlib.md5(body).digest()).decode():
            status, answer = 400, b"<Error><Code>InvalidRequest</Code><Message>no checksum</Message></Error>"
        elif self.path not in self.timed_out:
            self.timed_out.add(self.path)
            status, answer = 400, b"<Error><Code>RequestTimeout</Code><Message>idle</Message></Error>"
        else:
            status, answer = request(node, "PUT", self.path, body)
        self.send_response(status)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    do_GET = do_PUT = do_DELETE = serve

    def log_message(self, *_):
        pass


with Cluster(sys.argv[1], 1) as cluster, \
        http.server.ThreadingHTTPServer(("127.0.0.1", free_port()), Service) as service:
    node = cluster.nodes[0]
    threading.Thread(target=service.serve_forever, daemon=True).start()
    keys_client(node).set("k", "v")
    cairn(node, "bucket", "create", "vault")
    s3 = {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{service.server_port}", "AWS_ACCESS_KEY_ID": "test",
          "AWS_SECRET_ACCESS_KEY": "test-secret", "AWS_EC2_METADATA_DISABLED": "true"}
    cairn(node, "backup", "create", "--to", "s3://vault", **s3)
    assert Service.timed_out and "is whole" in cairn(node, "backup", "verify", "--from", "s3://vault", **s3)
    service.shutdown()
