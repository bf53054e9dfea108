package cli

import (
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAShortRequestTimeoutAppliesOnlyToConsumers(t *testing.T) {
	for _, c := range []struct {
		value           string
		admin, consumer time.Duration
	}{
		{"", 10 * time.Second, 10 * time.Second},
		{"1", 10 * time.Second, minOverhead},
		{"10000", 10 * time.Second, 5 * time.Second},
		{"60000", time.Minute, 30 * time.Second},
		{"2147483647", maxOverhead, maxOverhead / 2},
	} {
		props := map[string]string{requestTimeoutKey: c.value}
		options, err := ClientOptions("127.0.0.1:1", props, config.JVMOptions{})
		if err != nil {
			t.Fatal(err)
		}
		overhead := func(more ...kgo.Opt) any {
			k, err := kgo.NewClient(append(options, more...)...)
			if err != nil {
				t.Fatal(err)
			}
			defer k.Close()
			return k.OptValue(kgo.RequestTimeoutOverhead)
		}
		if admin, consumer := overhead(), overhead(ConsumerTimeouts(props)...); admin != c.admin || consumer != c.consumer {
			t.Errorf("%+v: got %v and %v", c, admin, consumer)
		}
	}
}

func TestAnInvalidTimeoutIsNamed(t *testing.T) {
	_, err := ClientOptions("127.0.0.1:1", map[string]string{setupTimeoutKey: "5s"}, config.JVMOptions{})
	if err == nil || !strings.Contains(err.Error(), setupTimeoutKey) {
		t.Errorf("got %v", err)
	}
}
