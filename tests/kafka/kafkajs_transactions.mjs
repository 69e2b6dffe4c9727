// kafkajs_transactions.mjs SERVER TOPIC GROUP…: for each group, KafkaJS aborts the record and the offset 1, commits 2, and aborts 3.
// SPDX-License-Identifier: Apache-2.0
import kafkajs from "kafkajs";

const [server, topic, ...groups] = process.argv.slice(2);
const kafka = new kafkajs.Kafka({ brokers: [server], connectionTimeout: 30000, logLevel: kafkajs.logLevel.NOTHING });
const producer = kafka.producer({ transactionalId: topic, idempotent: true, maxInFlightRequests: 1 });
await producer.connect();
for (const consumerGroupId of groups) {
  for (const offset of ["1", "2", "3"]) {
    const transaction = await producer.transaction();
    await transaction.send({ topic, messages: [{ value: offset }] });
    await transaction.sendOffsets({ consumerGroupId, topics: [{ topic, partitions: [{ partition: 0, offset }] }] });
    await (offset === "2" ? transaction.commit() : transaction.abort());
  }
}
await producer.disconnect();
