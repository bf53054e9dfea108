//go:build bench

package bench

import (
	"fmt"
	"os/exec"
	"time"

	"barnabas/test/support/real"
)

// batchRecords of 100 bytes fit into one batch of the Java producer.
const batchRecords = 100

// roundsClient is a process that serves all systems, so that a JVM warms up once. It takes an order
// on each line, and responds with "done":
//
//	BROKERS ACKS TOPIC PARTITIONS FIRST TURNS RECORDS
//	close
//
// The first sends RECORDS records of 100 bytes to each of TURNS partitions in turn, from FIRST on. If RECORDS
// is 1, it waits for each. It keeps a producer for BROKERS until "close". The process exits if a record fails.
type roundsClient struct{ *lineClient }

// client returns the process of a client, which is warm.
func (c *contender) client(name string) *roundsClient {
	c.cluster() // Kafka's warm-up starts a client itself
	if c.clients[name] != nil {
		return c.clients[name]
	}

	var cmd *exec.Cmd
	switch name {
	case "java":
		cmd = real.Java(c.t, "4.4.0", "testdata/Rounds.java")
	case "java-0.8":
		cmd = real.Java(c.t, "0.8.2.2", "testdata/Rounds.java")
	case "librdkafka":
		cmd = real.Python(c.t, "testdata/rounds.py")
	}

	client := &roundsClient{startLineClient(c.t, name, cmd)}
	c.clients[name] = client
	if name != "librdkafka" {
		client.warmUp(c, time.Second)
	}
	return client
}

// warmUp sends single records and batches for some time.
func (r *roundsClient) warmUp(c *contender, length time.Duration) {
	const partitions, turns = 48, 96
	topic := c.topic(partitions)
	await := c.expectRecords(topic)
	send := func(records int) {
		r.order(c.cluster().Bootstrap, "all", topic, partitions, 0, turns, records)
		await(turns * records)
	}

	send(1) // loads the classes
	for began := time.Now(); time.Since(began) < length; {
		send(1)
		send(batchRecords)
	}
	r.order("close")
}

func clientRows() (rows []fsyncRow) {
	for _, client := range []string{"java", "librdkafka", "java-0.8"} {
		for _, partitions := range []int{1, 48, 1000} {
			for _, acks := range []string{"0", "1", "all"} {
				rows = append(rows, clientRow(client, acks, "one", 1, partitions), clientRow(client, acks, "batch", batchRecords, partitions))
			}
		}
	}
	return rows
}

func clientRow(name, acks, mode string, records, partitions int) fsyncRow {
	prepare := func(c *contender) func() []figure {
		client := c.client(name)
		c.afterRow = append(c.afterRow, func() { client.order("close") })
		topic := c.topic(partitions)
		await := c.expectRecords(topic)

		next := 0
		return c.sized("records", records, func(turns int) usage {
			send := func() {
				client.order(c.cluster().Bootstrap, acks, topic, partitions, next, turns, records)
				next = (next + turns) % partitions
			}
			visible := func() { await(turns * records) }
			if acks != "0" {
				return c.measure(send, visible)
			}
			return c.measure(func() {
				send()
				visible()
			})
		})
	}
	return fsyncRow{name: fmt.Sprintf("%s/%s/%s/%d", name, acks, mode, partitions), noKafka: name == "java-0.8", prepare: prepare}
}
