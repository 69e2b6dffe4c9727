// kafkajs.mjs SERVERS TOPIC: KafkaJS produces numbers until its input ends, and consumes them in a group.
// It prints "sent N" for each acknowledged number, and "got PARTITION OFFSET N" for each record.
// SPDX-License-Identifier: Apache-2.0
import kafkajs from "kafkajs";

const [servers, topic] = process.argv.slice(2);
const kafka = new kafkajs.Kafka({
  brokers: servers.split(","),
  logLevel: kafkajs.logLevel.NOTHING,
  retry: { retries: 1000, maxRetryTime: 500 },
});

const admin = kafka.admin();
await admin.connect();
await admin.createTopics({ topics: [{ topic, numPartitions: 3 }] });
await admin.disconnect();

const unseen = new Set();
const seen = new Set();
const consumer = kafka.consumer({ groupId: topic, sessionTimeout: 10000, heartbeatInterval: 500, maxWaitTimeInMs: 200 });
await consumer.connect();
await consumer.subscribe({ topic, fromBeginning: true });
await consumer.run({
  async eachMessage({ partition, message }) {
    console.log(`got ${partition} ${message.offset} ${message.value}`);
    seen.add(Number(message.value));
    unseen.delete(Number(message.value));
  },
});

let producing = true;
process.stdin.on("end", () => (producing = false)).resume();
const pause = () => new Promise((resolve) => setTimeout(resolve, 10));
const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 });
await producer.connect();
for (let number = 0; producing; number++) {
  const messages = [{ value: String(number), partition: number % 3 }];
  await producer.send({ topic, messages, compression: kafkajs.CompressionTypes.GZIP });
  console.log(`sent ${number}`);
  if (!seen.has(number)) unseen.add(number);
  await pause();
}
while (unseen.size > 0) await pause();
await producer.disconnect();
await consumer.disconnect();
