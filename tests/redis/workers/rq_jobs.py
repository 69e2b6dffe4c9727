"""The job of RQ's workers in libraries_test.py. Run as a program, it enqueues the jobs."""
# SPDX-License-Identifier: Apache-2.0
import os

import redis  # type: ignore[import]
from rq import Queue

connection = redis.Redis.from_url(os.environ["REDIS_URL"])


def work(number):
    connection.rpush("done", number)
    connection.blpop("permits")
    return number


if __name__ == "__main__":
    for number in range(int(os.environ["JOBS"])):
        Queue(connection=connection).enqueue("rq_jobs.work", number)
