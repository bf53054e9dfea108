package console

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// openEnd is the last number of a range such as "21-".
const openEnd = math.MaxInt64

// numberRange is the lines or offsets from first to last, both included.
type numberRange struct{ first, last int64 }

// parseRange reads "21", "21-30" or "21-".
func parseRange(text string) (r numberRange, ok bool) {
	from, to, isRange := strings.Cut(strings.TrimSpace(text), "-")
	first, err := strconv.ParseInt(from, 10, 64)
	switch {
	case err != nil:
		return r, false
	case !isRange:
		return numberRange{first, first}, true
	case to == "":
		return numberRange{first, openEnd}, true
	}
	last, err := strconv.ParseInt(to, 10, 64)
	return numberRange{first, last}, err == nil && first <= last
}

// String returns the form that parseRange reads.
func (r numberRange) String() string {
	switch r.last {
	case r.first:
		return fmt.Sprint(r.first)
	case openEnd:
		return fmt.Sprintf("%d-", r.first)
	}
	return fmt.Sprintf("%d-%d", r.first, r.last)
}

// lineSet is some lines of the input, as ascending ranges that do not touch.
type lineSet []numberRange

// parseLineSet reads ranges that commas separate, in any order.
func parseLineSet(text string) (s lineSet, ok bool) {
	var ranges []numberRange
	for part := range strings.SplitSeq(text, ",") {
		r, ok := parseRange(part)
		if !ok || r.first == 0 {
			return nil, false
		}
		ranges = append(ranges, r)
	}
	return unite(ranges), true
}

func unite(ranges []numberRange) (s lineSet) {
	ranges = slices.Clone(ranges)
	sort.Slice(ranges, func(i, j int) bool { return ranges[i].first < ranges[j].first })
	for _, r := range ranges {
		if n := len(s); n > 0 && r.first-1 <= s[n-1].last {
			s[n-1].last = max(s[n-1].last, r.last)
		} else {
			s = append(s, r)
		}
	}
	return s
}

// from returns the ranges that end at or after a line.
func (s lineSet) from(line int64) lineSet {
	return s[sort.Search(len(s), func(i int) bool { return s[i].last >= line }):]
}

func (s lineSet) contains(line int64) bool {
	rest := s.from(line)
	return len(rest) > 0 && rest[0].first <= line
}

func (s lineSet) without(holes lineSet) (rest lineSet) {
	for _, r := range s {
		done := r.first - 1 // the lines up to here are kept or dropped
		for _, hole := range holes.from(r.first) {
			if hole.first > r.last {
				break
			}
			if hole.first > done+1 {
				rest = append(rest, numberRange{done + 1, hole.first - 1})
			}
			done = hole.last
		}
		if done < r.last {
			rest = append(rest, numberRange{done + 1, r.last})
		}
	}
	return rest
}

// String returns the form that parseLineSet reads.
func (s lineSet) String() string {
	var parts []string
	for _, r := range s {
		parts = append(parts, r.String())
	}
	return strings.Join(parts, ",")
}
