// Package journals writes a broker's history, for tests that need a past of days. A broker reads its
// journals for each request, so it may be running.
package journals

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
)

// Lines is the content of one file of a journal.
type Lines struct{ text strings.Builder }

// AddFigures adds the line of the minute that begins at f.Time.
func (l *Lines) AddFigures(f eventreq.Figures) { l.add(f.Time+time.Minute.Milliseconds(), f) }

// AddEvent adds an event. Its time is also its id, so a node can have only one in each millisecond.
func (l *Lines) AddEvent(e eventreq.Event) {
	l.add(max(e.Time, e.Until), struct {
		ID int64 `json:"id"`
		eventreq.Event
	}{e.Time, e})
}

func (l *Lines) add(at int64, entry any) {
	encoded, _ := json.Marshal(entry) // the types have no value that can fail
	fmt.Fprintf(&l.text, "%d %s\n", at, encoded)
}

// Write replaces a file, such as "figures_older", in a log directory.
func (l *Lines) Write(t testing.TB, dir, name string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, ".barnabas_history_"+name), []byte(l.text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
}

// FillWeek fills a node's journals of figures and changes with the last seven days. They name the topics
// orders.payments.0 to 19, and the groups billing-service-0 to 19.
func FillWeek(t testing.TB, dir string, node int32) {
	t.Helper()
	fill(t, dir, "figures", 15<<20, time.Minute, func(l *Lines, at int64) { l.AddFigures(figuresAt(at)) })
	fill(t, dir, "changes", 4<<20, time.Millisecond, func(l *Lines, at int64) { l.AddEvent(changeAt(node, at)) })
}

// fill spreads as many lines over the last seven days as fill both files, but at most one for each leastStep.
func fill(t testing.TB, dir, name string, fileBytes int, leastStep time.Duration, add func(l *Lines, at int64)) {
	const week = 7 * 24 * 60 * 60_000
	now := time.Now().Truncate(time.Minute).UnixMilli()
	var sample Lines
	add(&sample, now)
	step := max(week/int64(2*fileBytes/sample.text.Len())+1, leastStep.Milliseconds())

	for i, suffix := range []string{"_older", ""} {
		var lines Lines
		from := now - week + int64(i)*week/2
		for at := from; at < from+week/2; at += step {
			add(&lines, at)
		}
		lines.Write(t, dir, name+suffix)
	}
}

func figuresAt(at int64) eventreq.Figures {
	f := eventreq.Figures{Time: at - at%60_000, Disk: 50, Topics: map[string]eventreq.Traffic{}, Lag: map[string]int64{}}
	for i := range int64(20) {
		bytes := 60<<20 + at%1_000_003*i
		f.Topics[fmt.Sprint("orders.payments.", i)] = eventreq.Traffic{In: bytes, Out: bytes, Records: bytes >> 10, User: "User:shop", Client: "checkout-service"}
		f.Lag[fmt.Sprint("billing-service-", i)] = at % 100_003
	}
	return f
}

func changeAt(node int32, at int64) eventreq.Event {
	return eventreq.Event{
		Time: at, Node: node, Kind: eventreq.Change, Resource: problem.Topic(fmt.Sprint("orders.payments.", at%20)), User: "User:bob",
		Text: "IncrementalAlterConfigs", Values: []eventreq.Value{{Name: "retention.ms", Old: "259200000", New: fmt.Sprint(at)}},
	}
}
