package jmx

import (
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"barnabas/internal/metrics/exposition"
	"barnabas/test/support/testseed"
)

func TestSubjectsOfOneShapeMatchAlike(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	parts := []string{`a`, `aa`, `aba`, `b-`, `1`, `(?i:a)`, `(?i:k1)`, `(\w+)`, `(\d*)`, `([^-]+?)`, `(.*)`, `(.+?)`, `\b`, `\B`,
		`^`, `$`, `(?m:^)`, `(ab|ac|1)`, `(b)?`, `(?:a1)+`, `[a-c]{2}`, `é`, `(?s:.)`}
	characters := []rune("aaabbcdkAK12-_ \né")

	for range 300 {
		source := ""
		for range 1 + random.IntN(4) {
			source += parts[random.IntN(len(parts))]
		}
		pattern := regexp.MustCompile(source)
		s, matches := newShaper(pattern), shapeMatches{}

		for range 300 {
			subject := randomText(random, characters, random.IntN(6))
			if got, want := matches.groups(s, subject), pattern.FindStringSubmatch(subject); !slices.Equal(got, want) {
				t.Fatalf("groups of %q in %q = %q, want %q", source, subject, got, want)
			}
		}
	}
}

func randomText(random *rand.Rand, characters []rune, length int) string {
	text := make([]rune, length)
	for i := range text {
		text[i] = characters[random.IntN(len(characters))]
	}
	return string(text)
}

// listReplicas lists the MBeans of topics with five partitions each.
func listReplicas(p *Page, replicas int) {
	for i := range replicas {
		topic, partition := fmt.Sprintf("orders.%x-events", i/5), strconv.Itoa(i%5)
		for _, name := range []string{"Size", "LogStartOffset", "LogEndOffset", "NumLogSegments"} {
			p.Bean("kafka.log:type=Log", "name", name, "topic", topic, "partition", partition).Gauge(0)
		}
	}
}

func TestAFirstScrapeRunsNoPatternForEachPartition(t *testing.T) {
	const replicas = 1000
	p := newPage(t, Naming0, string(defaultRules))
	runs := 0
	lines := scrape(p, func(p *Page) {
		listReplicas(p, replicas)
		for _, shapes := range p.matches {
			runs += len(shapes)
		}
	})

	if len(lines) != 4*replicas || runs == 0 || runs > 40 {
		t.Errorf("%d series took %d runs of a pattern, want %d series and 1 to 40 runs", len(lines), runs, 4*replicas)
	}
	if len(p.matches) > 0 {
		t.Errorf("the matches of %d rules outlast the scrape", len(p.matches))
	}
}

func BenchmarkFirstScrape(b *testing.B) {
	for b.Loop() {
		p := newPage(b, Naming0, string(defaultRules))
		p.Begin(time.Now())
		listReplicas(p, 5000)
		p.End(exposition.NewWriter(io.Discard))
	}
}
