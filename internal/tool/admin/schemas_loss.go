package admin

import (
	"context"
	"errors"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/registry"
	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// acceptSchemaLoss goes to the brokers, because the record of a loss is in ZooKeeper.
func acceptSchemaLoss(c *cli.Call) error {
	if err := c.Args.Require("bootstrap-server"); err != nil {
		return err
	}
	if c.DryRun() { // brokers know no dry run of this request, so none is sent
		c.Would("end the problem schemas-lost, if barnabas status reports it")
		return c.EndDryRun(nil)
	}
	if err := c.Confirm("Records with the ids of lost schemas stay unreadable."); err != nil {
		return err
	}
	return withPatientClient(c, func(k *kgo.Client) error {
		var accepted registry.AcceptedLoss
		if err := command.CallController(c.Context, k, registry.AcceptLossCommand, struct{}{}, &accepted); err != nil {
			return err
		}
		switch {
		case c.JSON:
			return c.PrintJSON(accepted)
		case accepted.Lost:
			c.Printf("The loss is no longer reported. New schemas get ids above %d.\n", accepted.HighestID)
		default:
			c.Printf("No schemas are reported as lost.\n")
		}
		return nil
	})
}

// checkSchemasNotOwned keeps --zookeeper from bypassing the brokers' guard of the registry's topic.
func checkSchemasNotOwned(ctx context.Context, zk *zookeeper.Client, topic string) error {
	if topic != wire.SchemasTopic {
		return nil
	}
	_, owned, err := zk.Exists(ctx, znode.RegistryPath)
	if err != nil || !owned {
		return err
	}
	return cli.Errorf("The topic %s belongs to the schema registry. Use --bootstrap-server, with which the brokers "+
		"check the change unless %s=false.", topic, wire.SchemasGuardProperty)
}

// schemasGuardHint supplies the message that a DeleteRecords response cannot carry, or returns "".
func schemasGuardHint(r kadm.DeleteRecordsResponse) string {
	if r.Topic != wire.SchemasTopic || !errors.Is(r.Err, kerr.PolicyViolation) {
		return ""
	}
	return "Records cannot be deleted from " + wire.SchemasTopic + " while it is compacted, mirrored, or owned by the " +
		"schema registry. The broker setting " + wire.SchemasGuardProperty + "=false lifts the registry's guard."
}
