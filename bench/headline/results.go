//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
)

// metric names a measured quantity and its unit.
type metric string

const (
	cpuPerRecord metric = "cpu_us_per_record"
	rate         metric = "records_per_s"
	consumeRate  metric = "consumed_per_s"
	p50          metric = "p50_ms"
	p99          metric = "p99_ms"
	elapsed      metric = "elapsed_ms"
	resident     metric = "resident_mb"
)

// sample is the result of one round.
type sample map[metric]float64

// cell holds the rounds of one workload on one system.
type cell struct {
	Workload, System string
	Build            string // of Barnabas in that run
	Rounds           []sample
	Error            string `json:",omitempty"`
}

type results struct {
	Environment [][]string // pairs of name and value
	Seconds     int
	Cells       []*cell
}

// cell returns an empty cell for a combination that was not run.
func (r *results) cell(workload, system string) *cell {
	for _, c := range r.Cells {
		if c.Workload == workload && c.System == system {
			return c
		}
	}
	return &cell{}
}

func (r *results) failures() (err error) {
	for _, c := range r.Cells {
		if c.Error != "" {
			err = errors.Join(err, fmt.Errorf("%s failed on %s: %s", c.Workload, c.System, c.Error))
		}
	}
	return err
}

func readResults(path string) (*results, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var r results
	if err := json.Unmarshal(data, &r); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &r, nil
}

func (r *results) save(path string) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(path+".tmp", append(data, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(path+".tmp", path)
}

func sorted(samples []sample, m metric) (values []float64) {
	for _, s := range samples {
		if v, ok := s[m]; ok {
			values = append(values, v)
		}
	}
	slices.Sort(values)
	return values
}

// spread returns the minimum, median and maximum, or NaNs if there is no result.
func (c *cell) spread(m metric) (low, median, high float64) {
	v := sorted(c.Rounds, m)
	if len(v) == 0 || c.Error != "" {
		return math.NaN(), math.NaN(), math.NaN()
	}
	return v[0], (v[(len(v)-1)/2] + v[len(v)/2]) / 2, v[len(v)-1]
}
