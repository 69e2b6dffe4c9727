"""The task of Celery's workers in libraries_test.py. Run as a program, it sends the tasks and checks their results."""
# SPDX-License-Identifier: Apache-2.0
import os

import redis  # type: ignore[import]
from celery import Celery

URL = os.environ["REDIS_URL"]
app = Celery("celery_jobs", broker=URL, backend=URL)
connection = redis.Redis.from_url(URL)


@app.task(name="work")
def work(number):
    connection.rpush("done", number)
    connection.blpop("permits")
    return number


if __name__ == "__main__":
    numbers = list(range(int(os.environ["JOBS"])))
    results = [work.delay(number) for number in numbers]
    assert [result.get(timeout=300) for result in results] == numbers
