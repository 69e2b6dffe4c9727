// main.go - transfers between two accounts as MULTI, DECRBY, INCRBY, EXEC, in a closed loop. Prints how many commit in a second.
// SPDX-License-Identifier: Apache-2.0
package main

import (
	"bufio"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

var (
	addresses = flag.String("addresses", "127.0.0.1:7000", "nodes; clients are spread over them")
	clients   = flag.Int("clients", 64, "clients, each with one transfer open")
	accounts  = flag.Int("accounts", 100000, "pairs of accounts, chosen uniformly")
	seconds   = flag.Float64("seconds", 5, "how long")
	tags      = flag.String("tags", "a,a", "hash tags of the paying and the receiving account")
	committed int64
)

func run(address string, seed int64, end time.Time) {
	connection, err := net.Dial("tcp", address)
	if err != nil {
		log.Fatal(err)
	}
	replies, dice, tag := bufio.NewReader(connection), rand.New(rand.NewSource(seed)), strings.Split(*tags, ",")
	for time.Now().Before(end) {
		fmt.Fprintf(connection, "MULTI\r\nDECRBY {%s}from%d 1\r\nINCRBY {%s}to%d 1\r\nEXEC\r\n",
			tag[0], dice.Intn(*accounts), tag[1], dice.Intn(*accounts))
		for _, expected := range "+++*::" {
			line, err := replies.ReadString('\n')
			if err != nil || rune(line[0]) != expected {
				log.Fatal(line, err)
			}
		}
		atomic.AddInt64(&committed, 1)
	}
}

func main() {
	flag.Parse()
	nodes := strings.Split(*addresses, ",")
	end := time.Now().Add(time.Duration(*seconds * 1e9))
	var running sync.WaitGroup
	for i := 0; i < *clients; i++ {
		running.Add(1)
		go func(i int) {
			defer running.Done()
			run(nodes[i%len(nodes)], int64(i), end)
		}(i)
	}
	running.Wait()
	fmt.Println(float64(committed) / *seconds)
}
