package configs

import (
	"io"
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/operation/units"
	"barnabas/internal/tool/cli"
)

// convert takes a line such as "topics retention.ms=7d".
func convert(line string, isScript bool) (string, error) {
	kind, pair, _ := strings.Cut(line, " ")
	key, value, _ := strings.Cut(pair, "=")
	values, err := ConvertUnits(&cli.Call{Err: io.Discard, Script: isScript}, kind, map[string]string{key: value})
	return values[key], err
}

func TestAValueWithAUnitBecomesANumberInItsKeysUnit(t *testing.T) {
	for line, want := range map[string]string{
		"topics retention.ms=7d":                                       "604800000",
		"topics retention.ms=1d12h":                                    "129600000",
		"topics retention.ms=1.5h":                                     "5400000",
		"topics segment.ms=PT90M":                                      "5400000",
		"topics flush.ms=0s":                                           "0",
		"topics retention.bytes=10GiB":                                 "10737418240",
		"topics retention.bytes=10 gib":                                "10737418240",
		"topics retention.bytes=7EiB":                                  "8070450532247928832",
		"topics max.message.bytes=1.5Mi":                               "1572864",
		"topics index.interval.bytes=010B":                             "10",
		"groups consumer.session.timeout.ms=50s":                       "50000",
		"brokers log.retention.hours=7d":                               "168",
		"brokers log.retention.minutes=2h":                             "120",
		"brokers quota.window.size.seconds=1m":                         "60",
		"brokers log.cleaner.dedupe.buffer.size=1GiB":                  "1073741824",
		"brokers log.cleaner.io.max.bytes.per.second=1MiB":             "1048576",
		"brokers leader.replication.throttled.rate=1MiB":               "1048576",
		"brokers listener.name.a.connections.max.reauth.ms=1h":         "3600000",
		"brokers listener.name.a.sasl.server.max.receive.size=1024KiB": "1048576",
		"users producer_byte_rate=5MiB":                                "5242880",
	} {
		if got, err := convert(line, false); got != want || err != nil {
			t.Errorf("converted value of %s = %q, %v; want %s", line, got, err, want)
		}
		if got, err := convert(line, true); !strings.HasSuffix(line, "="+got) || err != nil {
			t.Errorf("%s = %q, %v in Kafka's script, want it unchanged", line, got, err)
		}
	}
}

func TestOtherValuesStayAsTheyAre(t *testing.T) {
	for _, line := range []string{
		"topics retention.ms=-1", "topics retention.ms=+007", "topics retention.ms=", "topics retention.ms=abc",
		"topics retention.ms=99999999999999999999", "topics cleanup.policy=7d", "topics unknown.ms=7d",
		"topics min.cleanable.dirty.ratio=0.5d", "brokers log.cleaner.io.max.bytes.per.second=7d", // Java's doubles
		"users producer_byte_rate=1e6", "users producer_byte_rate=0x1p20", "users SCRAM-SHA-256=7d",
		"brokers log.retention.ms=${env:RETENTION}", "brokers ssl.key.password=10GiB",
		"brokers retention.ms=7d", "brokers plugin.log.retention.ms=7d", // a broker stores unknown keys
	} {
		if got, err := convert(line, false); !strings.HasSuffix(line, "="+got) || err != nil {
			t.Errorf("%s = %q, %v, want it unchanged", line, got, err)
		}
	}
}

func TestAValueThatDoesNotFitItsKeyIsRejected(t *testing.T) {
	for line, want := range map[string]string{
		"brokers log.retention.hours=90m":              "not a whole number of hours",
		"topics retention.ms=500us":                    "not a whole number of milliseconds",
		"topics retention.ms=0.0000000001s":            "not a whole number of milliseconds",
		"topics retention.bytes=0.1KiB":                "not a whole number of bytes",
		"topics segment.bytes=2GiB":                    "at most 2147483647",
		"topics retention.bytes=8EiB":                  "at most 9223372036854775807",
		"brokers sasl.login.refresh.buffer.seconds=1d": "at most 32767",
		"topics retention.ms=999999d":                  "at most 290 years",
		"topics retention.ms=10GiB":                    "is a size",
		"topics retention.bytes=7d":                    "is a time",
		"topics retention.bytes=10G":                   "write 10GiB",
		"topics retention.bytes=10GB":                  "write 10GiB",
		"topics retention.bytes=10m":                   "write 10MiB",
		"topics retention.ms=1M":                       "ambiguous",
		"topics retention.ms=1y":                       "ambiguous",
		"topics retention.ms=P1M":                      "neither",
		"topics retention.ms=7 days":                   "neither",
		"topics retention.ms=-1d":                      "neither",
		"topics retention.bytes=-1KiB":                 "neither",
		"topics flush.messages=1KiB":                   "plain number",
		"brokers group.max.size=1KiB":                  "plain number",
	} {
		if got, err := convert(line, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s = %q, %v, want an error with %q", line, got, err, want)
		}
	}
}

func TestATopicConfigAndItsBrokerPropertyTakeTheSameUnits(t *testing.T) {
	for _, d := range config.TopicDefinitions() {
		broker := units.FindDefinition("brokers", d.BrokerKey)
		for _, text := range []string{"2h", "2MiB"} {
			want, _ := units.Convert(d, text)
			if got, _ := units.Convert(broker, text); broker != nil && got != want {
				t.Errorf("%s=%s is %q, want %q as for %s", broker.Name, text, got, want, d.Name)
			}
		}
	}
}
