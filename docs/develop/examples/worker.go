//go:build ignore

// Worker takes one job at a time from a queue, and renews its lock for as long as the job runs.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// work stands for your job. Here a job is a number of seconds to wait.
func work(job string) error {
	duration, err := time.ParseDuration(job + "s")
	if err != nil {
		return err
	}
	time.Sleep(duration)
	fmt.Println("done", job)
	return nil
}

// run renews a record's lock until its job has ended.
func run(record *kgo.Record) error {
	result := make(chan error, 1)
	go func() { result <- work(string(record.Value)) }()

	for {
		select {
		case err := <-result:
			return err
		case <-time.After(3 * time.Second):
			record.Ack(kgo.AckRenew)
		}
	}
}

func main() {
	worker, err := kgo.NewClient(
		kgo.SeedBrokers("localhost:9092"),
		kgo.ShareGroup("workers"),
		kgo.ConsumeTopics("jobs"),
		kgo.ShareMaxRecords(1),
		kgo.ShareMaxRecordsStrict(),            // and not the rest of the record's batch
		kgo.FetchMaxWait(100*time.Millisecond), // the client asks one broker at a time
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if err := results.Error(); err != nil {
				log.Print("a job may run again: ", err)
			}
		}),
	)
	if err != nil {
		log.Fatal(err)
	}
	defer worker.Close() // hands the partitions to the other workers at once

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	for ctx.Err() == nil {
		fetches := worker.PollRecords(ctx, 1)
		if err := fetches.Err(); err != nil && ctx.Err() == nil {
			log.Print(err)
		}

		for _, record := range fetches.Records() {
			if err := run(record); err != nil {
				log.Print("failed: ", err)
				record.Ack(kgo.AckRelease) // AckReject would skip the remaining attempts
			} else {
				record.Ack(kgo.AckAccept)
			}
		}
		_ = worker.FlushAcks(ctx) // fails only after a signal, and then Close sends them
	}
}
