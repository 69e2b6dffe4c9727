// kafkajs_transactions.mjs SERVER TOPIC GROUP…: for each group, KafkaJS aborts the record and the offset 1, commits 2, and aborts 3.
// Before the first commit, its connections break.
// SPDX-License-Identifier: Apache-2.0
import net from "node:net";
import { setTimeout } from "node:timers/promises";
import kafkajs from "kafkajs";

const [server, topic, ...groups] = process.argv.slice(2);
const sockets = [];
const socketFactory = ({ host, port, onConnect }) => sockets[sockets.push(net.connect({ host, port }, onConnect)) - 1];
const kafka = new kafkajs.Kafka({ brokers: [server], socketFactory, connectionTimeout: 30000, logLevel: kafkajs.logLevel.NOTHING });
const producer = kafka.producer({ transactionalId: topic, idempotent: true, maxInFlightRequests: 1 });
await producer.connect();
for (const consumerGroupId of groups) {
  for (const offset of ["1", "2", "3"]) {
    const transaction = await producer.transaction();
    await transaction.send({ topic, messages: [{ value: offset }] });
    await transaction.sendOffsets({ consumerGroupId, topics: [{ topic, partitions: [{ partition: 0, offset }] }] });
    if (offset === "2" && consumerGroupId === groups[0]) {
      for (const socket of sockets) socket.destroy(new Error("reset"));
      await setTimeout(10);
    }
    await (offset === "2" ? transaction.commit() : transaction.abort());
  }
}
await producer.disconnect();
