package console

import (
	"cmp"
	"math/rand/v2"
	"strconv"
	"time"

	"barnabas/internal/tool/cli"
)

// newerPerfOptions are those that Kafka has added to producer-perf-test since 3.9.
var newerPerfOptions = []cli.Option{
	{Name: "command-property", Arg: "name=value...", Text: "The newer name of --producer-props."},
	{Name: "reporting-interval", Arg: "ms", Default: "5000", Text: "The time between the lines of progress."},
	{Name: "warmup-records", Arg: "count", Default: "0", Text: "Print a second summary, without this many of the first records."},
	{Name: "key-distribution", Arg: "kind", Default: "none", Values: []string{"none", "range", "random"},
		Text: "With range, the keys count up to --record-key-range and start again. With random, they are drawn from that range."},
	{Name: "record-key-range", Arg: "count", Text: "The number of different keys, which are the numbers from 0 on."},
	{Name: "random-seed", Arg: "number", Default: "0", Text: "The seed for random keys and values."},
}

// readNewerOptions reads newerPerfOptions, except the properties. one returns an option's value, or "".
func (r *perfRun) readNewerOptions(a *cli.Args, one func(string) string) error {
	for _, o := range newerPerfOptions {
		if value := one(o.Name); value != "" && o.Name != "command-property" {
			a.Set(o.Name, value)
		}
	}

	interval, _, badInterval := a.Integer("reporting-interval", 32)
	warmup, _, badWarmup := a.Integer("warmup-records", 64)
	seed, _, badSeed := a.Integer("random-seed", 64)
	keys, hasKeys, badKeys := a.Integer("record-key-range", 32)
	switch err := cmp.Or(badInterval, badWarmup, badSeed, badKeys); {
	case err != nil:
		return err
	case interval <= 0:
		return cli.Terse("--reporting-interval takes a number of milliseconds above zero, not %d.", interval)
	case warmup < 0, warmup > 0 && warmup >= r.records:
		return cli.Terse("--warmup-records must be from 0 to one less than --num-records, not %d.", warmup)
	}
	r.interval = time.Duration(interval) * time.Millisecond
	r.warmup = warmup
	r.random = rand.New(rand.NewPCG(uint64(seed), 0))

	switch kind := a.Text("key-distribution"); {
	case kind == "none" && hasKeys:
		return cli.Terse("--record-key-range needs --key-distribution range or random.")
	case kind == "none":
		r.key = func(int64) []byte { return nil }
	case kind != "range" && kind != "random":
		return cli.Terse("--key-distribution takes none, range or random, not %q.", kind)
	case keys <= 0:
		return cli.Terse("--key-distribution %s needs a --record-key-range from 1 on.", kind)
	case kind == "range":
		r.key = func(n int64) []byte { return strconv.AppendInt(nil, n%keys, 10) }
	default:
		r.key = func(int64) []byte { return strconv.AppendInt(nil, r.random.Int64N(keys), 10) }
	}
	return nil
}
