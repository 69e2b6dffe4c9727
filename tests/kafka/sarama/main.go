// sarama SERVERS TOPIC: Sarama produces numbers until its input ends, and consumes them in a group.
// It prints "sent N" for each acknowledged number, and "got PARTITION OFFSET N" for each record.
// SPDX-License-Identifier: Apache-2.0
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/Shopify/sarama"
)

type reader struct{ seen sync.Map }

func (*reader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*reader) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (r *reader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for record := range claim.Messages() {
		fmt.Printf("got %d %d %s\n", record.Partition, record.Offset, record.Value)
		r.seen.Store(string(record.Value), true)
		session.MarkMessage(record, "")
	}
	return nil
}

func (r *reader) has(number string) bool {
	_, found := r.seen.Load(number)
	return found
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	servers, topic := strings.Split(os.Args[1], ","), os.Args[2]
	config := sarama.NewConfig()
	config.Version = sarama.V2_0_0_0
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Compression = sarama.CompressionSnappy
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Group.Heartbeat.Interval = 500 * time.Millisecond

	admin, err := sarama.NewClusterAdmin(servers, config)
	check(err)
	check(admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: 3, ReplicationFactor: 3}, false))
	check(admin.Close())

	client, err := sarama.NewClient(servers, config)
	check(err)
	group, err := sarama.NewConsumerGroupFromClient(topic, client)
	check(err)
	var records reader
	go func() {
		for { // it returns at each rebalance, and when it has lost its coordinator
			if err := group.Consume(context.Background(), []string{topic}, &records); err != nil {
				fmt.Fprintln(os.Stderr, "Sarama's group:", err)
				client.RefreshCoordinator(topic) // Sarama 1.22 would dial the dead one for ever
				time.Sleep(100 * time.Millisecond)
			}
		}
	}()

	input, inputEnded := context.WithCancel(context.Background())
	go func() {
		io.Copy(io.Discard, os.Stdin)
		inputEnded()
	}()
	producer, err := sarama.NewSyncProducer(servers, config)
	check(err)
	var sent []string
	for number := int32(0); input.Err() == nil; number++ {
		text := strconv.Itoa(int(number))
		record := sarama.ProducerMessage{Topic: topic, Partition: number % 3, Value: sarama.StringEncoder(text)}
		if _, _, err := producer.SendMessage(&record); err == nil {
			fmt.Println("sent", text)
			sent = append(sent, text)
		}
		time.Sleep(10 * time.Millisecond)
	}
	for _, text := range sent {
		for !records.has(text) {
			time.Sleep(10 * time.Millisecond)
		}
	}
}
