"""A job queue with FOR UPDATE SKIP LOCKED, beside PostgreSQL.

A worker takes the oldest job that nobody holds, deletes it and commits. Each turn gets a new table of --jobs jobs, and
lasts until the workers, which are spread over Cairn's nodes, have done them all. Each job must be taken exactly once.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15
from databases import counted, database_arguments, databases, pgbench, sql, variant
from figures import Sample, Work
from rounds import Failed, Run, System

SCHEMA = """
CREATE TABLE jobs (id bigint PRIMARY KEY, payload text);
INSERT INTO jobs SELECT id, repeat('x', 100) FROM generate_series(1, {jobs}) id;
ANALYZE jobs;
"""
# \gset fails unless its statement gives exactly one row.
WORKER = """BEGIN;
SELECT id, payload FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED \\gset
DELETE FROM jobs WHERE id = :id RETURNING id \\gset
COMMIT;
"""


def drain(system: System, workers: int, jobs: int) -> Sample:
    """All workers do equally many jobs. As many jobs as there are workers stay, so none finds the queue empty."""
    each = max(jobs // workers, 1)
    sql(system.port, SCHEMA.format(jobs=(each + 1) * workers))
    sample = pgbench(system, system.ports, workers, "-n", "-j", 2, "-t", each, "-f", "-", script=WORKER, to_end=True)
    if (left := int(sql(system.port, "SELECT count(*) FROM jobs"))) != workers:
        raise Failed(f"{system.name} has {left} jobs left, not {workers}")
    sql(system.port, "DROP TABLE jobs")
    return sample


def main() -> None:
    parser = database_arguments(__doc__, rounds=5, jobs=10_240)
    parser.add_argument("--workers", type=int, nargs="+", default=[16, 256])
    options = parser.parse_args()
    with Run(options, variant(options)) as run, databases(options) as systems:
        for workers in options.workers:
            run.compare(Work(f"Jobs, {counted(workers, 'worker')}", target=0.8 if options.nodes > 1 else 0.7), systems,
                        lambda system: drain(system, workers, options.jobs))


if __name__ == "__main__":
    main()
