// Package unquoted prints commands, of which some have words that a shell would interpret.
package unquoted

import (
	"fmt"

	"barnabas/internal/protocol/problem"
)

func Print(inFormat, inSum, inGoQuotes, afterOption, name string, number int) {
	fmt.Printf("Run \"barnabas groups describe %s\", since group %s lags.", inFormat, name)
	fmt.Println("barnabas why --group " + inSum + " explains " + name)
	fmt.Printf("barnabas why --group %q", inGoQuotes)
	fmt.Printf("barnabas consume %s --partition %d --verbose --offset 0 --group=%s. %s", problem.Quote(name), number, afterOption, name)

	quoted, copied := problem.Quote(name), name
	fmt.Println("barnabas groups describe " + quoted + " " + copied)
}
