package clientconn

import (
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOnlyTheShortestResponseCountsAsTheNetworksTime(t *testing.T) {
	connector, err := New(Config{Servers: "127.0.0.1:1"})
	if err != nil {
		t.Fatal(err)
	}
	k, err := connector.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()

	for _, step := range []struct {
		name string
		seen kgo.BrokerE2E
		want time.Duration
	}{
		{"a failure", kgo.BrokerE2E{BytesRead: 1, ReadWait: time.Millisecond, ReadErr: io.EOF}, 0},
		{"a pause", kgo.BrokerE2E{BytesRead: 1, ReadWait: 8 * time.Second}, maxRoundTrip},
		{"a response", kgo.BrokerE2E{BytesRead: 1, ReadWait: time.Second}, time.Second},
		{"a slower response", kgo.BrokerE2E{BytesRead: 1, ReadWait: 2 * time.Second}, time.Second},
		{"a produce without acks", kgo.BrokerE2E{TimeToWrite: time.Millisecond}, time.Second},
	} {
		connector.roundTrip.OnBrokerE2E(kgo.BrokerMetadata{}, 0, step.seen)
		if got, want := NetworkTime(k), tripsPerStep*step.want; got != want {
			t.Errorf("NetworkTime after %s = %v, want %v", step.name, got, want)
		}
	}
}
