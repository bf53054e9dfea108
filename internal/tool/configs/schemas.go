package configs

import (
	"context"

	"barnabas/internal/operation/registries"
	"barnabas/internal/operation/topics"
	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// SchemaWarner warns of topics that are to validate by a schema that is missing or unusable.
// The command's goroutine owns it.
type SchemaWarner struct {
	Call    *cli.Call
	Client  *kgo.Client
	Planned []string // subjects that are about to get a schema

	registry *schema.Registry // nil until a topic needs it
	timedOut bool             // each further topic would wait as long
}

// Check warns if a change makes a topic validate by such a schema.
func (w *SchemaWarner) Check(topic string, change topics.ConfigChange) {
	if w.Call.Script || w.timedOut {
		return
	}

	ctx, cancel := context.WithTimeout(w.Call.Context, lookupTimeout)
	defer cancel()
	check := topics.SchemaCheck{Registry: func() (*schema.Registry, error) { return w.findRegistry(ctx) }, Planned: w.Planned}
	warnings, err := check.Warnings(ctx, topic, change)
	for _, warning := range warnings {
		w.Call.Warnf("%s", warning)
	}

	switch {
	case err != nil && ctx.Err() != nil:
		w.timedOut = true
		w.Call.Warnf("the schemas of topic %s and of any further topics could not be checked: %s", topic, cli.ErrorText(err))
	case err != nil:
		w.Call.Warnf("the schemas of topic %s could not be checked: %s", topic, cli.ErrorText(err))
	}
}

func (w *SchemaWarner) findRegistry(ctx context.Context) (*schema.Registry, error) {
	if w.registry != nil {
		return w.registry, nil
	}

	props, err := cli.ReadProperties(w.Call.Args.Text("command-config"))
	if err != nil {
		return nil, err
	}
	if props, err = registries.Find(ctx, w.Client, props); err != nil {
		return nil, err
	}
	w.registry, err = registries.New(props)
	return w.registry, err
}
