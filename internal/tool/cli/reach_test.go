package cli

import (
	"crypto/x509"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheHintTellsABootstrapServerFromAnAdvertisedBroker(t *testing.T) {
	dialErr := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	for id, want := range map[int32]string{-2: "Start a broker", 3: "broker 3 does not at localhost:9093"} {
		var said strings.Builder
		c := &Call{Command: &Command{Options: []Option{Bootstrap}}, Err: &said}
		c.reach.OnBrokerConnect(kgo.BrokerMetadata{NodeID: id, Host: "localhost", Port: 9093}, 0, nil, dialErr)
		if c.Hint(dialErr); !strings.Contains(said.String(), want) {
			t.Errorf("hint for broker %d = %q, want it to contain %q", id, &said, want)
		}
	}
}

func TestTheHintLeadsToTheSameClusterOrToARunbook(t *testing.T) {
	expired := fmt.Errorf("unable to dial: %w", x509.CertificateInvalidError{Reason: x509.Expired})
	for want, err := range map[string]error{
		`"barnabas topics list --profile prod"`: kerr.UnknownTopicOrPartition,
		"docs/recover/expired-certificate.md":   expired,
		"docs/recover/lost-region.md":           &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED},
	} {
		var said strings.Builder
		c := &Call{Command: &Command{Name: "status", Options: []Option{Bootstrap}}, Profile: &Profile{Name: "prod"}, Err: &said}
		c.Hint(err)
		if !strings.Contains(said.String(), want) {
			t.Errorf("hint for %v = %q, want it to contain %q", err, &said, want)
		}
	}
}

func TestAProducerThatIsDeniedItsIDLearnsWhichRightItLacks(t *testing.T) {
	for command, want := range map[string]string{"produce": "--produce TOPIC", "status": "is not authorized"} {
		var said strings.Builder
		c := &Call{Command: &Command{Name: command, Options: []Option{Bootstrap}}, Err: &said}
		c.Hint(kerr.ClusterAuthorizationFailed)
		if !strings.Contains(said.String(), want) {
			t.Errorf("hint for %v = %q, want it to contain %q", command, &said, want)
		}
	}
}
