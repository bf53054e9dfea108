package rebalance

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/tool/cli"
)

const (
	// patience is how long a run tolerates nothing but errors, as during a failover.
	patience = 2 * time.Minute
	// progressEvery is the interval of progress lines.
	progressEvery = 5 * time.Second
)

// persist calls step until it is done, with a pause in between.
func persist(c *cli.Call, step func() (done bool, err error)) error {
	for succeeded := time.Now(); ; {
		began := time.Now()
		done, err := step()
		switch {
		case err == nil && done:
			return nil
		case err == nil:
			succeeded = time.Now()
		case mover.Denied(err), errors.Is(err, wire.InvalidReplicaAssignment), errors.Is(err, wire.InvalidRequest), time.Since(succeeded) > patience:
			return err
		}
		if !pacing.Sleep(c.Context, mover.Pause(time.Since(began))) {
			return c.Context.Err()
		}
	}
}

// progressPrinter prints to standard error: regularly, and when the problems change.
type progressPrinter struct {
	c       *cli.Call
	last    time.Time
	waiting string
}

func (w *progressPrinter) show(p mover.Progress) {
	waiting := strings.Join(p.Waiting, "\n  ")
	idle := p.Finished == p.Moves && waiting == "" // possibly the controller's last report of an earlier run
	if idle || (waiting == w.waiting && time.Since(w.last) < progressEvery) {
		return
	}
	fmt.Fprintf(w.c.Err, "%v.\n", p)
	if waiting != "" && waiting != w.waiting {
		fmt.Fprintf(w.c.Err, "Waiting:\n  %s\n", waiting)
	}
	w.last, w.waiting = time.Now(), waiting
}

// runIntent has the controller run an intent and waits, or else runs it itself.
func runIntent(c *cli.Call, client mover.Client, intent mover.Intent) error {
	var accepted bool
	err := persist(c, func() (done bool, err error) {
		accepted, err = client.Submit(c.Context, intent)
		return true, err
	})
	if err != nil {
		return err
	}
	printer := &progressPrinter{c: c}
	if accepted {
		canceled := false
		err = persist(c, func() (bool, error) {
			status, err := client.Status(c.Context)
			if accepted = err != nil || status != nil; err != nil || status == nil || status.Intent == nil {
				return true, err
			}
			canceled = status.Intent.Cancel && !intent.Cancel
			printer.show(status.Progress)
			return canceled, nil
		})
		if c.Context.Err() != nil {
			fmt.Fprintln(c.Err, "The controller continues. barnabas status shows its progress, and --cancel stops it.")
		} else if canceled {
			return cli.Errorf("the moves were canceled")
		}
		if accepted || err != nil {
			return err
		}
	}
	if err = driveMoves(c, client, intent, printer); err != nil {
		fmt.Fprintln(c.Err, "Moves in flight continue, throttled. Run this command again to finish, or with --cancel to stop them.")
	}
	return err
}

// driveMoves runs an intent over the Admin API.
func driveMoves(c *cli.Call, client mover.Client, intent mover.Intent, printer *progressPrinter) error {
	m, uncordoned := mover.New(client), slices.Clone(intent.Goal.Remove)
	intent.Throttle = cmp.Or(intent.Throttle, mover.DefaultThrottle)
	return persist(c, func() (bool, error) {
		cluster, err := mover.Snapshot(c.Context, client)
		if err != nil {
			return false, err
		}
		for _, id := range slices.Clone(uncordoned) {
			if cluster.Alive(id) { // only a broker itself changes its properties
				if err := mover.Cordon(c.Context, client, id, !intent.Cancel); err != nil {
					return false, err
				}
				uncordoned = balance.Without(uncordoned, []int32{id})
			}
		}
		progress, err := m.Step(c.Context, time.Now(), cluster, intent)
		printer.show(progress)
		return progress.Done, err
	})
}

func cancelIntent(c *cli.Call, client mover.Client, intent mover.Intent) error {
	status, err := client.Status(c.Context)
	if err != nil {
		return err
	}
	if c.DryRun() {
		c.Would("stop any moves in progress, and remove their throttles")
		for _, id := range intent.Goal.Remove {
			c.Would("uncordon broker %d", id)
		}
		return c.EndDryRun(nil)
	}
	if err := runIntent(c, client, mover.Intent{Goal: balance.Goal{Remove: intent.Goal.Remove}, Cancel: true}); err != nil {
		return err
	}
	if c.JSON {
		return c.PrintJSON(movesResult{Canceled: true})
	}
	c.Printf("Canceled. The moves have stopped, and their throttles are removed.\n")
	for _, id := range intent.Goal.Remove {
		c.Printf("Broker %d is no longer cordoned.\n", id)
	}
	if status != nil && status.Auto {
		c.Printf("Automatic balancing may start new moves; balance.auto.enable=false turns it off.\n")
	}
	return nil
}

// verifyGoal checks that a goal holds, and returns what its drained brokers are still
// needed for.
func verifyGoal(c *cli.Call, client mover.Client, goal balance.Goal) (removals []removal, err error) {
	var cluster *balance.Cluster
	var quorum *mover.Quorum
	err = persist(c, func() (done bool, err error) {
		if cluster, err = mover.Snapshot(c.Context, client); err == nil && len(goal.Remove) > 0 {
			quorum, err = client.Quorum(c.Context, cluster)
		}
		return true, err
	})
	if err != nil {
		return nil, err
	}
	if status, _ := client.Status(c.Context); status != nil {
		goal.DiskLimit = cmp.Or(goal.DiskLimit, status.DiskLimit)
	}
	if _, err := balance.Verify(cluster, goal); err != nil {
		return nil, cli.Errorf("the moves have ended, but %v", err)
	}
	for _, id := range goal.Remove {
		r := removal{Broker: id}
		embedded := false
		if quorum == nil && cluster.Alive(id) {
			if embedded, err = runsZooKeeper(c, client, id); err != nil {
				return nil, err
			}
		}
		switch {
		case quorum != nil && slices.Contains(quorum.Voters, id):
			r.Note = fmt.Sprintf("Broker %d has no replicas, but it is a voter. Remove it from the quorum (barnabas metadata-quorum remove-controller) before you turn it off.", id)
		case embedded:
			r.Note = fmt.Sprintf("Broker %d has no replicas, but it runs the cluster's embedded ZooKeeper. Do not turn it off.", id)
		case cluster.Alive(id) && cluster.Broker(id).Unlisted > 0:
			r.Note = fmt.Sprintf("Broker %d still has %d logs of topics that are not listed: they are being deleted, or this principal may not describe them. Check that before you turn it off.",
				id, cluster.Broker(id).Unlisted)
		case cluster.Alive(id):
			r.Safe, r.Note = true, fmt.Sprintf("Broker %d has no replicas and stays cordoned. It is safe to turn off.", id)
		default:
			r.Safe, r.Note = true, fmt.Sprintf("Broker %d is not running and has no replicas. It is safe to leave off.", id)
		}
		removals = append(removals, r)
	}
	return removals, nil
}

// runsZooKeeper reports whether a broker of a cluster without a quorum has no ensemble.
func runsZooKeeper(c *cli.Call, client mover.Client, id int32) (bool, error) {
	r := mover.BrokerResource(id)
	configs, err := client.Configs(c.Context, []mover.Resource{r}, []string{"zookeeper.connect"})
	return configs[r]["zookeeper.connect"] == "", err
}
