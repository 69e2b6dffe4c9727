// For bench/keys/redis_apps_bench.py: prints how many empty jobs a second BullMQ adds and completes. Arguments: port, jobs.
// SPDX-License-Identifier: Apache-2.0
import { Queue, Worker } from 'bullmq';

const [port, jobs] = process.argv.slice(2).map(Number);
const connection = { host: '127.0.0.1', port };
const queue = new Queue('rate', { connection });
const worker = new Worker('rate', async () => {}, { connection, concurrency: 32 });
await worker.waitUntilReady();

let completed = 0;
const done = new Promise((resolve) => worker.on('completed', () => ++completed === jobs && resolve()));
const began = performance.now();
await Promise.all(Array.from({ length: jobs }, (_, number) => queue.add('job', { number })));
await done;
console.log((jobs * 1000) / (performance.now() - began));
await Promise.all([worker.close(), queue.close()]);
