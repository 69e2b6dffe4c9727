"""pgbench between hosts whose packets are delayed and sometimes lost, beside PostgreSQL.

Each server has a network namespace, and the clients have one more. Every packet takes --delay-us, so a round trip
takes twice that. --loss-ppm of a million packets are dropped. The clients are spread over Cairn's nodes, or with
--led connect to the leader. It needs root.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 iproute2:ip
from databases import add_led, counted, pgbench, placed, postgres, tool
from figures import Work
from network import NEEDS, ClusterOnHosts, Network, is_possible
from rounds import Failed, Run, arguments
from servers import cairn_of


def main() -> None:
    parser = arguments(__doc__, rounds=3, scale=16, seconds=3, delay_us=1000, loss_ppm=1000)
    parser.add_argument("--clients", type=int, nargs="+", default=[1, 16])
    add_led(parser)
    options = parser.parse_args()
    with Run(options, "led" * options.led) as run:
        if not is_possible():
            raise Failed(NEEDS)
        with (Network(3, options.delay_us, options.loss_ppm / 1e6) as network,
              ClusterOnHosts(options.cairn, network.hosts) as cluster, postgres(3, hosts=network.hosts) as theirs):
            systems, round_trip_ms = [cairn_of(cluster), theirs], network.round_trip_ms()
            for system in reversed(systems):
                tool("pgbench", system.port, "-i", "-s", options.scale, host=system.host_of(system.port))
            for clients in options.clients:
                for script in ("tpcb-like", "select-only"):
                    work = Work(f"{script} at scale {options.scale}, {counted(clients, 'client')}")
                    run.compare(work, systems, lambda system: pgbench(system, placed(system, options).ports, clients,
                                                                      "-b", script, "-T", options.seconds, "-n"))
            carried, dropped = network.packets()
            run.note(f"A round trip took {round_trip_ms:.2f} ms, and {dropped / (carried + dropped):.2%} of the "
                     "packets were lost.")


if __name__ == "__main__":
    main()
