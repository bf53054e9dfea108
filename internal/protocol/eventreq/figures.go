package eventreq

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Figures is what one node measured in the period that began at Time. Its JSON is a string: see [Figures.MarshalText].
type Figures struct {
	Time   int64
	Topics map[string]Traffic // "" is the sum of those that are not listed
	Lag    map[string]int64   // each group's highest, in records
	Disk   int                // the fullest, in percent
}

// Traffic is a topic's totals of a period.
type Traffic struct {
	In      int64  `json:"in,omitempty"`
	Records int64  `json:"records,omitempty"`
	Out     int64  `json:"out,omitempty"`
	User    string `json:"user,omitempty"` // the largest writer
	Client  string `json:"client_id,omitempty"`
}

// Add sums traffic, and keeps the highest lag and disk use.
func (f *Figures) Add(other Figures) {
	if f.Topics == nil {
		f.Topics, f.Lag = map[string]Traffic{}, map[string]int64{}
	}
	for name, t := range other.Topics {
		sum := f.Topics[name]
		if t.User != "" && (sum.User == "" || t.In > sum.In) {
			sum.User, sum.Client = t.User, t.Client
		}
		sum.In, sum.Records, sum.Out = sum.In+t.In, sum.Records+t.Records, sum.Out+t.Out
		f.Topics[name] = sum
	}
	for group, lag := range other.Lag {
		f.Lag[group] = max(f.Lag[group], lag)
	}
	f.Disk = max(f.Disk, other.Disk)
}

// MarshalText returns words, whose fields are separated by commas. Names are escaped as in a URL's path.
//
//	TIME,DISK  t,TOPIC,IN,RECORDS,OUT,USER,CLIENT ...  g,GROUP,LAG ...
//
// A request for a week reads 400,000 topics and groups, which as JSON objects take several times as long.
func (f Figures) MarshalText() ([]byte, error) {
	const usualSize = 2048
	text := strconv.AppendInt(make([]byte, 0, usualSize), f.Time, 10)
	text = appendNumber(text, int64(f.Disk))
	for _, name := range slices.Sorted(maps.Keys(f.Topics)) {
		t := f.Topics[name]
		text = appendName(append(text, " t"...), name)
		text = appendNumber(appendNumber(appendNumber(text, t.In), t.Records), t.Out)
		text = appendName(appendName(text, t.User), t.Client)
	}
	for _, name := range slices.Sorted(maps.Keys(f.Lag)) {
		text = appendNumber(appendName(append(text, " g"...), name), f.Lag[name])
	}
	return text, nil
}

func appendNumber(text []byte, n int64) []byte { return strconv.AppendInt(append(text, ','), n, 10) }

func appendName(text []byte, name string) []byte {
	return append(append(text, ','), url.PathEscape(name)...)
}

// UnmarshalText replaces the content of f, and reuses its maps. It skips the words and fields that a later release may add.
func (f *Figures) UnmarshalText(text []byte) error {
	first, words, _ := strings.Cut(string(text), " ")
	if f.Topics == nil {
		f.Topics, f.Lag = make(map[string]Traffic, strings.Count(words, "t,")), make(map[string]int64, strings.Count(words, " g,"))
	}
	clear(f.Topics)
	clear(f.Lag)

	r := fields{rest: first}
	f.Time, f.Disk = r.number(), int(r.number())
	for r.rest = range strings.SplitSeq(words, " ") {
		switch kind, name := r.next(), r.name(); kind {
		case "t":
			f.Topics[name] = Traffic{In: r.number(), Records: r.number(), Out: r.number(), User: r.name(), Client: r.name()}
		case "g":
			f.Lag[name] = r.number()
		}
	}
	return r.err
}

// fields reads the fields of a word, and remembers that one was damaged.
type fields struct {
	rest string
	err  error
}

func (r *fields) next() (field string) {
	field, r.rest, _ = strings.Cut(r.rest, ",")
	return field
}

func (r *fields) number() int64 {
	n, err := strconv.ParseInt(r.next(), 10, 64)
	if err != nil {
		r.err = err
	}
	return n
}

func (r *fields) name() string {
	name := r.next()
	if !strings.Contains(name, "%") { // the usual case, for which this is faster
		return name
	}
	name, err := url.PathUnescape(name)
	if err != nil {
		r.err = err
	}
	return name
}
