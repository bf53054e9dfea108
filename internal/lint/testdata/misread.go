// Package misread has the mistakes that the rule for broker properties must find.
package misread

import (
	"os"

	"barnabas/internal/config"
)

func direct(c *config.Broker) {
	c.Int("num.partitions")
	c.Int("num.partition")           // want no broker property
	c.IsSet("retention.ms")          // want no broker property
	c.Scoped("", "")("ssl.keystore") // want no broker property
	c.Bool("num.partitions")         // want is of type
	c.Int32("log.retention.bytes")   // want is of type
	c.Duration("num.partitions")     // want no unit of time
	c.String(os.Getenv("NAME"))      // want cannot be traced
}

func variables(c *config.Broker, other bool) {
	key := "num.partitions"
	if other {
		key = "in.variable"
	}
	c.Int(key) // want in.variable
	for _, key := range []string{"num.partitions", "in.slice"} {
		c.Int(key) // want in.slice
	}
	for _, row := range []struct{ key string }{{"num.partitions"}, {key: "in.field"}} {
		c.Int(row.key) // want in.field
	}
	c.Int(returned()) // want in.result
}

func returned() string { return "in.result" }

func callers(c *config.Broker) {
	wrapper(c, "partitions")
	wrapper(c, "wrapped")
	throughValue(c.Bool)
	throughInterface(c)
}

func wrapper(c *config.Broker, suffix string) {
	c.Int("num." + suffix) // want num.wrapped
}

func throughValue(get func(string) bool) {
	get("num.partitions") // want is of type
}

func throughInterface(c interface{ List(string) []string }) {
	c.List("num.partitions") // want is of type
}
