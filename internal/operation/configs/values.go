package configs

import (
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Values are the configs that apply to a resource, by name.
type Values map[string]Value

// Value is a config's text, and where it is set.
type Value struct {
	Text   string
	Source kmsg.ConfigSource
}

// Read is Describe for a caller that looks up single values. They are nil after an error.
func Read(ctx context.Context, k kmsg.Requestor, of Resource) (Values, error) {
	described, err := Describe(ctx, k, of)
	if err != nil {
		return nil, err
	}

	values := Values{}
	for _, c := range described {
		if c.Value != nil {
			values[c.Name] = Value{*c.Value, c.Source}
		}
	}
	return values, nil
}

// Text returns a value, or "" if there is none.
func (v Values) Text(name string) string { return v[name].Text }

// Int returns a number, or 0 if there is none.
func (v Values) Int(name string) int64 {
	n, _ := strconv.ParseInt(v.Text(name), 10, 64)
	return n
}
