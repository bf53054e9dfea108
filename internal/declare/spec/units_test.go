package spec

import (
	"strings"
	"testing"
)

const (
	topicWith   = "topics:\n  - name: t\n    config:\n      "
	groupWith   = "groups:\n  - name: g\n    config:\n      "
	clusterWith = "cluster:\n  config:\n    "
	quotaWith   = "quotas:\n  - user: u\n    "
)

func TestAValueWithAUnitDeclaresTheSameAsItsNumber(t *testing.T) {
	for _, c := range []struct{ start, value, number string }{
		{topicWith + "retention.ms: ", "7d", "604800000"},
		{topicWith + "retention.ms: ", `" 1d12h "`, "129600000"},
		{topicWith + "retention.ms: ", "7 d", "604800000"},
		{topicWith + "retention.ms: ", "1.5 h", "5400000"},
		{topicWith + "retention.ms: ", "30 min", "1800000"},
		{topicWith + "retention.ms: ", "0.5 s", "500"},
		{topicWith + "segment.ms: ", "PT90M", "5400000"},
		{topicWith + "retention.bytes: ", "10GiB", "10737418240"},
		{topicWith + "max.message.bytes: ", "1.5Mi", "1572864"},
		{groupWith + "share.record.lock.duration.ms: ", "45s", "45000"},
		{clusterWith + "log.retention.ms: ", "2w", "1209600000"},
		{clusterWith + "message.max.bytes: ", "2 MiB", "2097152"},
		{clusterWith + "listener.name.client.connections.max.reauth.ms: ", "1h", "3600000"},
		{quotaWith + "producerByteRate: ", "5MiB", "5242880"},
		{quotaWith + "consumerByteRate: ", "512KiB", "524288"},
		{"apiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaTopic\nmetadata: {name: t}\nspec:\n  config:\n    retention.ms: ", "7d", "604800000"},
	} {
		got, want := written(t, mustLoad(t, c.start+c.value)), written(t, mustLoad(t, c.start+c.number))
		if got != want || !strings.Contains(got, c.number) {
			t.Errorf("%s%s declares\n%s\nwant\n%s", c.start, c.value, got, want)
		}
	}
}

func TestAUnitThatDoesNotFitItsKeyIsAFaultOfItsLine(t *testing.T) {
	for text, want := range map[string]string{
		topicWith + "retention.bytes: 10GB":    ":4: retention.bytes=10GB is ambiguous: write 10GiB",
		topicWith + "retention.ms: 6M":         ":4: retention.ms=6M is ambiguous",
		topicWith + "retention.ms: 7 days":     ":4: retention.ms=7 days is neither a number of milliseconds nor a time",
		topicWith + "retention.ms: 1GiB":       ":4: retention.ms=1GiB is a size",
		topicWith + "segment.bytes: 4GiB":      ":4: segment.bytes=4GiB is 4294967296, and this config holds at most",
		topicWith + "min.insync.replicas: 2x":  ":4: min.insync.replicas=2x has a unit",
		clusterWith + "log.retention.ms: 1y":   ":3: log.retention.ms=1y is ambiguous",
		quotaWith + "producerByteRate: 5MB":    ":3: producerByteRate=5MB is ambiguous: write 5MiB",
		quotaWith + "producerByteRate: 0MiB":   ":3: producerByteRate must be a number above 0",
		quotaWith + "requestPercentage: 10MiB": ":3: requestPercentage=10MiB has a unit",
	} {
		if _, err := load(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error = %v, want %q", text, err, want)
		}
	}
}

func TestARetentionInMinutesGetsANote(t *testing.T) {
	const want = "retention.ms=6m is 6 minutes"
	if notes := strings.Join(mustLoad(t, topicWith+"retention.ms: 6m").Notes, "\n"); !strings.Contains(notes, want) {
		t.Errorf("notes = %q, want %q", notes, want)
	}
}

func TestARetentionThatLacksItsUnitGetsANote(t *testing.T) {
	const note = "retention.ms is in milliseconds: 7 deletes records after 7ms"
	for value, want := range map[string]bool{"7": true, "7ms": false, "7d": false} {
		notes := strings.Join(mustLoad(t, topicWith+"retention.ms: "+value).Notes, "\n")
		if strings.Contains(notes, note) != want {
			t.Errorf("notes of retention.ms=%s = %q, want %q in them: %t", value, notes, note, want)
		}
	}
}
