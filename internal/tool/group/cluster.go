package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/protocol/grouplist"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// cluster is a command's connection.
type cluster struct {
	*kadm.Client
	kafka *kgo.Client
	// incomplete is where listGroups leaves the error that ends the command once it has printed the groups that it has.
	incomplete *error
}

func withCluster(c *cli.Call, f func(cluster) error) error {
	var incomplete error
	err := c.WithAdmin(func(admin *kadm.Client, k *kgo.Client) error { return f(cluster{admin, k, &incomplete}) })
	if incomplete != nil && errors.Is(err, cli.ErrReported) { // the other error has been printed
		return incomplete
	}
	return cmp.Or(err, incomplete)
}

// listGroups returns the groups that isWanted selects, or all for nil, for a command that works on all of them.
// If some may be missing, the command fails. One that prints text still prints the others first.
func (admin cluster) listGroups(ctx context.Context, c *cli.Call, isWanted func(kadm.ListedGroup) bool, states ...string) (kadm.ListedGroups, error) {
	listed, err := c.ListGroups(ctx, admin.kafka, states...)
	maps.DeleteFunc(listed, func(_ string, g kadm.ListedGroup) bool { return isWanted != nil && !isWanted(g) })

	if grouplist.IsPartial(err) && c.Args.Count("list", "describe") > 0 && !c.JSON {
		*admin.incomplete = err
		return listed, nil
	}
	return listed, err
}

// nearestGroup returns cli.DidYouMean for a group.
func nearestGroup(c *cli.Call, admin cluster, name string) string {
	if c.Script {
		return ""
	}
	listed, _ := operation.ListGroups(c.Context, admin.kafka) // a suggestion is optional
	return cli.DidYouMean(name, listed.Groups())
}

// unknownGroup describes a group that no coordinator knows. It may still have members in ZooKeeper.
func unknownGroup(c *cli.Call, admin cluster, name string) string {
	const format = "Consumer group '%s' does not exist on the brokers.%s\nThey do not see a group that ZooKeeper coordinates. %s"
	return fmt.Sprintf(format, name, nearestGroup(c, admin, name), zookeeperAdvice(name))
}

// zookeeperAdvice ends a message that has mentioned the groups that ZooKeeper coordinates.
func zookeeperAdvice(name string) string {
	checker := problem.Remedy{Command: []string{"consumer-offset-checker", "--group", name, "--zookeeper", "HOST:PORT"}, Offline: true}
	return "For one of those, run: " + checker.CommandLine(problem.Connection{})
}

// withNearestGroup adds a suggestion to the error for a group that does not exist.
func withNearestGroup(c *cli.Call, admin cluster, name string, err error) error {
	if !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	return cli.Wrapf(err, "%s%s", cli.ErrorText(err), nearestGroup(c, admin, name))
}

// missingTopic returns the error for a topic that does not exist. That of Kafka's script does not name it.
func missingTopic(c *cli.Call, admin cluster, name string) error {
	if c.Script {
		return kerr.UnknownTopicOrPartition
	}
	listed, _ := admin.ListTopics(c.Context) // a suggestion is optional
	return cli.Wrapf(kerr.UnknownTopicOrPartition, "Topic '%s' does not exist.%s", name, cli.DidYouMean(name, listed.Names()))
}

// onCoordinator retries f while __consumer_offsets is being created, which the first
// command on a new cluster triggers. f has printed nothing when it fails that way.
func onCoordinator(c *cli.Call, f func() error) error {
	for start := time.Now(); ; {
		err := f()
		if !errors.Is(err, kerr.CoordinatorNotAvailable) || time.Since(start) > cli.RequestTimeout || !pacing.Sleep(c.Context, 100*time.Millisecond) {
			return err
		}
	}
}
