package users

import (
	"context"

	"barnabas/internal/operation/users"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// complete offers the actions, and then the users where an action takes an existing one.
func complete(ctx context.Context, c *cli.Command, before []string) []string {
	a, err := c.Parse(before)
	switch {
	case err != nil || len(a.Rest) > 1:
		return nil
	case len(a.Rest) == 0:
		return userActions
	case a.Rest[0] == "create" || a.Rest[0] == "list":
		return nil
	}
	return c.LookUp(ctx, before, func(ctx context.Context, k *kgo.Client) (names []string) {
		listed, _ := users.List(ctx, k) // completion shows no errors
		for _, user := range listed {
			names = append(names, user.Name)
		}
		return names
	})
}
