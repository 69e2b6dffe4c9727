// BullMQ in libraries_test.py: with the argument "work" a worker; else it adds the jobs and checks their results.
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { FlowProducer, Queue, QueueEvents, Worker } from 'bullmq';
import Redis from 'ioredis';

const { port, username, password } = new URL(process.env.REDIS_URL);
const connection = { host: '127.0.0.1', port: Number(port), username, password };

if (process.argv[2] === 'work') {
  const redis = new Redis(connection);
  new Worker('jobs', async (job) => {
    await redis.rpush('done', job.data.number);
    await redis.blpop('permits', 0);
    return job.data.number;
  }, { connection });
} else {
  const queue = new Queue('jobs', { connection });
  const events = new QueueEvents('jobs', { connection });
  const flows = new FlowProducer({ connection });
  await events.waitUntilReady();
  const job = (number) => ({ name: 'work', queueName: 'jobs', data: { number } });
  const flow = await flows.add({ ...job(0), children: [job(1)] });
  const jobs = [flow.job, flow.children[0].job];
  for (let number = 2; number < Number(process.env.JOBS); number++) {
    jobs.push(await queue.add('work', { number }, [{}, { delay: 100 }, { priority: 2 }][number % 3]));
  }
  for (const [number, added] of jobs.entries()) assert.equal(await added.waitUntilFinished(events), number);
  await Promise.all([queue.close(), events.close(), flows.close()]);
}
