"""Real nodes in three regions. A relay before each delays what comes from another region, or holds it back."""
# SPDX-License-Identifier: Apache-2.0
import asyncio
import contextlib
import struct
import subprocess
import threading
import time
from typing import Any

from cluster import PATIENCE_SECONDS, PATIENT, Cluster, Node, free_port, wait_until

REGIONS = ("eu", "uk", "us")
ROUND_TRIP_MS = {frozenset(("eu", "uk")): 30, frozenset(("uk", "us")): 60, frozenset(("eu", "us")): 80}
MESH_MAGIC = b"CAIRNMSH"
SENDER_AT = len(MESH_MAGIC) + 12 + 24  # of the node's id in the hello: see src/mesh/mesh_frame.h


class FarCluster(Cluster):
    """Node i, from 0, has the id i + 1 and is in region i % 3. Clients of a node's own port are not delayed."""

    def __init__(self, binary: str, nodes: int, options: tuple[str, ...] = (), delays: bool = True) -> None:
        super().__init__(binary, nodes, (*PATIENT, *options))  # requests must outlast a cut link
        self.delays = delays
        self.cut_off: str | None = None
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def new_node(self, address: str | None = None) -> Node:
        index = len(self.nodes)
        node = super().new_node(address)
        node.options += ["--region", REGIONS[index % 3], "--zone", f"z{index // 3}"]
        if self.delays:
            port = free_port()
            node.options += ["--advertise", f"127.0.0.1:{port}"]
            server = asyncio.start_server(lambda r, w: self.relay(index, r, w), "127.0.0.1", port)
            asyncio.run_coroutine_threadsafe(server, self.loop).result()
        return node

    def nodes_in(self, region: str) -> list[Node]:
        return self.nodes[REGIONS.index(region)::3]

    async def relay(self, index: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError, asyncio.IncompleteReadError), contextlib.closing(writer):
            first, regions = await reader.readexactly(len(MESH_MAGIC)), {REGIONS[index % 3]}
            if first == MESH_MAGIC:
                first += await reader.readexactly(SENDER_AT + 8 - len(first))
                sender = struct.unpack_from("<Q", first, SENDER_AT)[0]
                regions |= {REGIONS[(sender - 1) % 3]} if sender != 0 else set()
            answers, to_node = await asyncio.open_connection(self.nodes[index].host, self.nodes[index].port)
            await asyncio.gather(self.carry(first, reader, to_node, frozenset(regions)),
                                 self.carry(b"", answers, writer, frozenset(regions)))

    async def carry(self, data: bytes, reader: asyncio.StreamReader, writer: asyncio.StreamWriter,
                    regions: frozenset[str]) -> None:
        under_way: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()
        way = ROUND_TRIP_MS.get(regions, 0) / 2000

        async def deliver() -> None:
            while (item := await under_way.get())[1]:
                await asyncio.sleep(item[0] - time.monotonic())
                while len(regions) == 2 and self.cut_off in regions:
                    await asyncio.sleep(0.05)
                if not writer.is_closing():
                    writer.write(item[1])
            writer.close()

        delivering = asyncio.create_task(deliver())
        with contextlib.suppress(OSError):
            while data := data or await reader.read(1 << 16):
                under_way.put_nowait((time.monotonic() + way, data))
                data = b""
        under_way.put_nowait((0, b""))
        await delivering

    def cairn(self, node: Node, command: str, *arguments: str) -> str:
        """What the command prints, errors included."""
        return subprocess.run([str(self.binary), command, "--address", node.address, *arguments], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=PATIENCE_SECONDS).stdout

    def wait_for_goals(self, count: int) -> None:
        """Until there are at least so many, all are met, and every partition has its preferred leader."""
        def met(status: dict[str, Any]) -> bool:
            goals = status.get("goals", [])
            return len(goals) >= count and all(goal["state"] == "met" for goal in goals) and all(
                replica["node"] == partition["leader_node"]
                for partition in status["partitions"] if partition["table"] != 0
                for replica in partition["replicas"] if replica["preferred"])

        wait_until(lambda: all(met(node.status()) for node in self.nodes if node.process), "all goals are met")
