package bench

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
)

// sample has the figures of one slice, by their units.
type sample map[string]float64

const (
	rateFigure   = "records/s"
	cpuFigure    = "CPU µs/record"
	bytesFigure  = "bytes/record"
	writesFigure = "writes/1000 records"
	p50Figure    = "p50 ms"
	p99Figure    = "p99 ms"
	memoryFigure = "peak MB"
)

// The baselines of a row.
const (
	besideKafka     = "Kafka 4.4"
	besideFloor     = "the disk's floor"
	besideNoJournal = "ext4 without a journal"
)

// rowResult is the pairs of one row of "make bench-sustained".
type rowResult struct {
	Name, Title string
	Baseline    string
	Paced       bool `json:",omitempty"` // both systems got the same rate
	Build, Date string
	Checksum    string     // of the binary, since builds with uncommitted changes have the same name
	Pairs       [][]sample // the baseline's sample, and then that of Barnabas
}

// of returns a figure of the baseline, which is system 0, or of system 1.
func (r *rowResult) of(system int, figure string) (values series) {
	for _, pair := range r.Pairs {
		if value, ok := pair[system][figure]; ok {
			values = append(values, value)
		}
	}
	return values
}

// ratios is empty unless both systems have the figure.
func (r *rowResult) ratios(figure string) (ratios series) {
	for _, pair := range r.Pairs {
		if baseline := pair[0][figure]; baseline > 0 {
			ratios = append(ratios, pair[1][figure]/baseline)
		}
	}
	return ratios
}

// finished reports whether the row needs no further pair.
func (r *rowResult) finished() bool {
	open := func(figure string) bool {
		ratios := r.ratios(figure)
		return len(ratios) > 0 && !ratios.established()
	}
	return len(r.Pairs) >= maxPairs || len(r.Pairs) >= minPairs && !slices.ContainsFunc([]string{rateFigure, cpuFigure, p50Figure}, open)
}

// sustainedResults is a file of samples.
type sustainedResults struct {
	Machine string
	Rows    []*rowResult
}

// readResults returns no rows if the file does not exist.
func readResults(path string) (*sustainedResults, error) {
	var results sustainedResults
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &results, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &results)
	}
	if err != nil {
		return nil, fmt.Errorf("read the samples in %s: %w", path, err)
	}
	return &results, nil
}

func (s *sustainedResults) save(path string) error {
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+".tmp", append(data, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(path+".tmp", path)
}

// row returns nil for a row that was not measured.
func (s *sustainedResults) row(name string) *rowResult {
	if i := slices.IndexFunc(s.Rows, func(r *rowResult) bool { return r.Name == name }); i >= 0 {
		return s.Rows[i]
	}
	return nil
}

// put adds a row, or replaces the one with its name.
func (s *sustainedResults) put(row *rowResult) {
	if old := s.row(row.Name); old != nil {
		*old = *row
	} else {
		s.Rows = append(s.Rows, row)
	}
}
