// Secure-worker prints each record of the topic orders at least once. It uses franz-go, and logs in
// as the user baker to a cluster from "barnabas init". docs/develop/go.md shows how to create that user.
//
//	go run ./examples/secure-worker kafka1:9092,kafka2:9092,kafka3:9092 baker/ca.pem password
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: secure-worker BROKERS CA-FILE PASSWORD-FILE")
	}
	if err := run(os.Args[1], os.Args[2], os.Args[3]); err != nil {
		log.Fatal(err)
	}
}

func run(brokers, caFile, passwordFile string) error {
	ca, err := os.ReadFile(caFile)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)

	password, err := os.ReadFile(passwordFile)
	if err != nil {
		return err
	}
	login := scram.Auth{User: "baker", Pass: strings.TrimRight(string(password), "\r\n")}

	consumer, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(brokers, ",")...),
		kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
		kgo.SASL(login.AsSha512Mechanism()),
		kgo.ConsumerGroup("bakery"),
		kgo.ConsumeTopics("orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), // skip nothing if a commit is past the end
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.AutoCommitMarks(),      // commit only what is processed
		kgo.BlockRebalanceOnPoll(), // keep the partitions until then
	)
	if err != nil {
		return err
	}
	defer consumer.CloseAllowingRebalance()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := consumer.Ping(ctx); err != nil { // a poll would retry a wrong password silently
		return err
	}
	if err := work(ctx, consumer); err != nil {
		return err
	}

	shutdown, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	return consumer.CommitMarkedOffsets(shutdown)
}

func work(ctx context.Context, consumer *kgo.Client) error {
	for {
		fetches := consumer.PollRecords(ctx, 100) // a rebalance waits a minute for these
		if ctx.Err() != nil {
			return nil
		}
		fetches.EachError(func(topic string, partition int32, err error) {
			log.Printf("%s/%d: %v", topic, partition, err)
		})

		for record := range fetches.RecordsAll() {
			if _, err := fmt.Printf("%s\n", record.Value); err != nil { // your work goes here
				return err
			}
			consumer.MarkCommitRecords(record)
		}
		consumer.AllowRebalance()
	}
}
