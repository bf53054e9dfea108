package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"barnabas/internal/backup"
	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/cluster/voters"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The exit statuses of the status command. 1 is an error, as for every command.
const (
	exitDegraded    = 2
	exitUnavailable = 3
)

// mostListed bounds each list of partitions in text output.
const mostListed = 10

// StatusCommand summarizes a cluster. Kafka has no counterpart.
func StatusCommand() *cli.Command {
	return &cli.Command{
		Name: "status", Short: "Show brokers, disks, skew, unhealthy partitions and moves",
		Purpose: "This tool shows the state of a cluster on one screen: brokers, the metadata quorum, disks, skew, unhealthy partitions and moves in progress.",
		Long: "The exit status is 0 if the cluster is healthy, 1 if it could not be described, 2 if it is degraded, and 3 if a partition is offline or below min.insync.replicas. " +
			"Degraded means that a broker, voter or log directory is down, a broker is suspect or cannot reach another, a replica is out of sync or damaged, a disk is above the limit, moves are stalled, the backup is late, a mirror link has a problem, " +
			"dead letters cannot be written, or the loss of one rack would stop a partition that can be placed better. Skew alone is healthy.",
		Example: []string{"barnabas status --bootstrap-server localhost:9092", "barnabas status --output json"},
		Options: []cli.Option{cli.Bootstrap, cli.CommandConfig},
		Run:     runStatus,
	}
}

// ClusterStatus is the output of the status command.
type ClusterStatus struct {
	State      string               `json:"state"` // healthy, degraded or unavailable
	Problems   []string             `json:"problems"`
	Warnings   []string             `json:"warnings,omitempty"` // risks that do not affect State
	Controller int32                `json:"controller"`
	Quorum     *mover.Quorum        `json:"quorum"`
	Brokers    []BrokerStatus       `json:"brokers"`
	Partitions int                  `json:"partitions"`
	Skew       Skew                 `json:"skew"`
	Unhealthy  []UnhealthyPartition `json:"unhealthy"`
	Exposed    []ExposedPartition   `json:"exposed_to_rack_loss,omitempty"`
	Backup     *backup.Status       `json:"backup,omitempty"`
	Moves      []MoveStatus         `json:"moves"`
	Balancer   *mover.Status        `json:"balancer"` // nil under a Kafka controller
}

// BrokerStatus is a broker and its load.
type BrokerStatus struct {
	ID       int32         `json:"id"`
	Address  string        `json:"address"`
	Rack     string        `json:"rack"`
	State    string        `json:"state"` // up, cordoned or down
	Replicas int           `json:"replicas"`
	Leaders  int           `json:"leaders"`
	Bytes    int64         `json:"bytes"`
	Dirs     []balance.Dir `json:"dirs"`
}

// Skew is the difference between the most and the least loaded broker that is up.
type Skew struct {
	Replicas int   `json:"replicas"`
	Leaders  int   `json:"leaders"`
	Bytes    int64 `json:"bytes"`
}

// UnhealthyPartition is a partition that lacks a leader or a replica.
type UnhealthyPartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Problem   string  `json:"problem"` // offline, under-min-isr or under-replicated
	Replicas  []int32 `json:"replicas"`
	ISR       []int32 `json:"isr"`
}

// ExposedPartition would be offline or below min.insync.replicas without one rack, and can
// be spread better.
type ExposedPartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	Rack      string  `json:"rack"`
	Survivors int     `json:"survivors"`
	MinISR    int     `json:"min_isr"`
}

// MoveStatus is a reassignment, or a move between log directories, in progress.
type MoveStatus struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Adding    []int32 `json:"adding"`
	Removing  []int32 `json:"removing"`
	Dir       string  `json:"dir,omitempty"`
	Bytes     int64   `json:"bytes"`
	Copied    int64   `json:"copied_bytes"`
}

const minISRKey = "min.insync.replicas"

// DescribeStatus collects the state of a cluster.
func DescribeStatus(ctx context.Context, k *kgo.Client) (*ClusterStatus, error) {
	client := mover.Client{Kafka: k}
	c, err := mover.Snapshot(ctx, client)
	if err != nil {
		return nil, cmp.Or(quorumOutage(ctx, k), err)
	}
	s := &ClusterStatus{State: "healthy", Problems: []string{}, Controller: c.Controller, Partitions: len(c.Partitions), Moves: []MoveStatus{}}
	if s.Balancer, err = client.Status(ctx); err != nil {
		s.degrade("the controller did not report on its moves: %v", err)
	}
	limit := balance.DefaultDiskLimit
	if s.Balancer != nil {
		limit = s.Balancer.DiskLimit
		for _, reason := range slices.Concat(s.Balancer.Problems, s.Balancer.Progress.Waiting) {
			s.degrade("%s", reason)
		}
		s.Balancer.Problems = nil
		s.addLinks(ctx, k)
	}
	if s.Quorum, err = client.Quorum(ctx, c); err != nil {
		s.degrade("the quorum could not be described: %v", err)
	} else if s.Quorum != nil && len(s.Quorum.Lagging) > 0 {
		s.degrade("voters %v are out of contact with the quorum's leader", s.Quorum.Lagging)
	}
	s.addBackup(ctx, k)
	if s.Quorum != nil {
		s.Warnings = voterWarnings(c, s.Quorum.Voters)
	}
	s.addBrokers(c, limit)
	s.addMoves(c)
	if err := s.addExposed(ctx, client, c); err != nil {
		return s, err
	}
	return s, s.addUnhealthy(ctx, client, c)
}

// quorumOutage returns the reason if a bootstrap server reports that the quorum has no
// leader. Its metadata then still lists the brokers that are down.
func quorumOutage(ctx context.Context, k *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for _, seed := range k.SeedBrokers() {
		out, err := seed.Request(ctx, voters.DescribeRequest())
		if err != nil {
			continue
		}
		if r := out.(*kmsg.DescribeQuorumResponse); r.ErrorCode == kerr.LeaderNotAvailable.Code && r.ErrorMessage != nil {
			return fmt.Errorf("the metadata quorum is unavailable: %s", *r.ErrorMessage)
		}
		break
	}
	return nil
}

func (s *ClusterStatus) degrade(format string, args ...any) {
	s.State, s.Problems = "degraded", append(s.Problems, fmt.Sprintf(format, args...))
}

func (s *ClusterStatus) addBrokers(c *balance.Cluster, diskLimit int) {
	s.Brokers = make([]BrokerStatus, len(c.Brokers))
	byID := map[int32]*BrokerStatus{}
	for i, b := range c.Brokers {
		s.Brokers[i] = BrokerStatus{ID: b.ID, Address: b.Address, Rack: b.Rack, State: "up", Dirs: append([]balance.Dir{}, b.Dirs...)}
		if byID[b.ID] = &s.Brokers[i]; !b.Alive {
			s.Brokers[i].State = "down"
			s.degrade("broker %d is down", b.ID)
		} else if b.Cordoned {
			s.Brokers[i].State = "cordoned"
		}
		if b.TierProblem != "" {
			s.degrade("tiered storage on broker %d: %s", b.ID, b.TierProblem)
		}
		if len(b.StuckLetters) > 0 {
			s.degrade("broker %d cannot write dead letters; see barnabas why TOPIC for %s", b.ID, someTopics(b.StuckLetters))
		}
		for _, d := range b.Dirs {
			if d.Offline {
				s.degrade("%s on broker %d is offline", d.Path, b.ID)
			} else if d.UsedPercent() > diskLimit {
				s.degrade("%s on broker %d is %d%% full", d.Path, b.ID, d.UsedPercent())
			}
			if d.Damaged > 0 {
				s.degrade("%s on broker %d has %d replicas with missing or corrupt records; see barnabas why TOPIC for %s", d.Path, b.ID, d.Damaged, someTopics(d.DamagedTopics))
			}
		}
	}
	for _, p := range c.Partitions {
		for _, id := range slices.Concat(p.Replicas, p.Removing) {
			byID[id].Replicas++
		}
		if b := byID[p.Leader]; b != nil {
			b.Leaders++
		}
		for _, l := range p.Logs {
			byID[l.Broker].Bytes += l.Size
		}
	}
	for _, a := range s.Brokers {
		for _, b := range s.Brokers {
			if a.State == "up" && b.State == "up" {
				s.Skew = Skew{max(s.Skew.Replicas, a.Replicas-b.Replicas), max(s.Skew.Leaders, a.Leaders-b.Leaders), max(s.Skew.Bytes, a.Bytes-b.Bytes)}
			}
		}
	}
}

func (s *ClusterStatus) addMoves(c *balance.Cluster) {
	for _, p := range c.Partitions {
		m := MoveStatus{Topic: p.Topic, Partition: p.Partition, Adding: append([]int32{}, p.Adding...), Removing: append([]int32{}, p.Removing...), Bytes: p.Size * int64(len(p.Adding))}
		for _, l := range p.Logs {
			if l.Future {
				s.Moves = append(s.Moves, MoveStatus{p.Topic, p.Partition, []int32{l.Broker}, []int32{}, l.Dir, p.Size, l.Size})
			} else if slices.Contains(p.Adding, l.Broker) {
				m.Copied += l.Size
			}
		}
		if p.Reassigning() {
			s.Moves = append(s.Moves, m)
		}
	}
}

func (s *ClusterStatus) addExposed(ctx context.Context, client mover.Client, c *balance.Cluster) error {
	exposures := balance.Exposures(c)
	var topics []mover.Resource
	for _, e := range exposures {
		topics = append(topics, mover.TopicResource(e.Topic))
	}
	configs, err := mover.ConfigsFrom(ctx, client.Kafka.Broker(int(c.Controller)), slices.Compact(topics), []string{minISRKey})
	for _, e := range exposures {
		least, _ := strconv.Atoi(configs[mover.TopicResource(e.Topic)][minISRKey])
		if least = max(least, 1); e.Survivors < least {
			s.Exposed = append(s.Exposed, ExposedPartition{e.Topic, e.Partition.Partition, e.Replicas, e.Rack, e.Survivors, least})
		}
	}
	if len(s.Exposed) > 0 {
		s.degrade("the loss of one rack would stop %d partitions; barnabas rebalance spreads them better", len(s.Exposed))
	}
	return err
}

// addUnhealthy lists the partitions with a problem. A replica that is being added is none.
func (s *ClusterStatus) addUnhealthy(ctx context.Context, client mover.Client, c *balance.Cluster) error {
	s.Unhealthy = []UnhealthyPartition{}
	var topics []mover.Resource
	for _, p := range c.Partitions {
		replicas := slices.Concat(balance.Without(p.Replicas, p.Adding), p.Removing)
		if p.Leader < 0 {
			s.Unhealthy = append(s.Unhealthy, UnhealthyPartition{p.Topic, p.Partition, "offline", replicas, p.ISR})
		} else if len(balance.Without(replicas, p.ISR)) > 0 {
			s.Unhealthy = append(s.Unhealthy, UnhealthyPartition{p.Topic, p.Partition, "under-replicated", replicas, p.ISR})
			topics = append(topics, mover.TopicResource(p.Topic))
		}
	}
	// The controller has just responded. Any other broker may be the one that is frozen.
	configs, err := mover.ConfigsFrom(ctx, client.Kafka.Broker(int(c.Controller)), slices.Compact(topics), []string{minISRKey})
	if err != nil || len(s.Unhealthy) == 0 {
		return err
	}
	if len(s.Unhealthy) == 1 {
		s.degrade("1 partition is unhealthy")
	} else {
		s.degrade("%d partitions are unhealthy", len(s.Unhealthy))
	}
	for i := range s.Unhealthy {
		p := &s.Unhealthy[i]
		if least, _ := strconv.Atoi(configs[mover.TopicResource(p.Topic)][minISRKey]); p.Problem != "offline" && len(p.ISR) < least {
			p.Problem = "under-min-isr"
		}
		if p.Problem != "under-replicated" {
			s.State = "unavailable"
		}
	}
	slices.SortStableFunc(s.Unhealthy, func(a, b UnhealthyPartition) int { return strings.Compare(a.Problem, b.Problem) }) // the worst first
	return nil
}

func runStatus(c *cli.Call) error {
	if len(c.Args.Rest) > 0 {
		return cli.Usage("Unexpected argument %q.", c.Args.Rest[0])
	}
	return c.WithAdmin(func(_ *kadm.Client, k *kgo.Client) error {
		s, err := DescribeStatus(c.Context, k)
		if err != nil {
			return err
		}
		if c.JSON {
			err = c.PrintJSON(s)
		} else {
			err = s.print(c)
		}
		if code := map[string]int{"degraded": exitDegraded, "unavailable": exitUnavailable}[s.State]; err == nil && code != 0 {
			return &cli.ExitError{Code: code}
		}
		return err
	})
}

func (s *ClusterStatus) print(c *cli.Call) error {
	c.Printf("The cluster is %s: %s, %s, controller %d.\n",
		s.State, cli.Counted(len(s.Brokers), "broker"), cli.Counted(s.Partitions, "partition"), s.Controller)
	for _, problem := range s.Problems {
		c.Printf("  %s\n", problem)
	}
	if s.Quorum != nil {
		c.Printf("Quorum: leader %d, voters %v.\n", s.Quorum.Leader, s.Quorum.Voters)
	}
	printBackup(c, s.Backup)
	printWarnings(c, s.Warnings)
	w := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nBROKER\tADDRESS\tRACK\tSTATE\tREPLICAS\tLEADERS\tSIZE\tDISKS")
	for _, b := range s.Brokers {
		var disks []string
		for _, d := range b.Dirs {
			disks = append(disks, diskText(d))
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%d\t%d\t%s\t%s\n", b.ID, b.Address, b.Rack, b.State, b.Replicas, b.Leaders, balance.FormatBytes(b.Bytes), strings.Join(disks, ", "))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	c.Printf("\nSkew: %s, %s, %s.\n",
		cli.Counted(s.Skew.Replicas, "replica"), cli.Counted(s.Skew.Leaders, "leader"), balance.FormatBytes(s.Skew.Bytes))
	printSome(c, "Unhealthy partitions", s.Unhealthy, mostListed, func(p UnhealthyPartition) string {
		return fmt.Sprintf("%s-%d is %s: replicas %v, in sync %v", p.Topic, p.Partition, p.Problem, p.Replicas, p.ISR)
	})
	printSome(c, "Partitions that depend on one rack", s.Exposed, mostListed, func(p ExposedPartition) string {
		return fmt.Sprintf("%s-%d: replicas %v, %d of them outside rack %s, %s=%d",
			p.Topic, p.Partition, p.Replicas, p.Survivors, p.Rack, minISRKey, p.MinISR)
	})
	printSome(c, "Moves in progress", s.Moves, mostListed, func(m MoveStatus) string {
		what := fmt.Sprintf("adding %v, removing %v", m.Adding, m.Removing)
		if m.Dir != "" {
			what = fmt.Sprintf("to %s on broker %d", m.Dir, m.Adding[0])
		}
		return fmt.Sprintf("%s-%d: %s, %s of %s copied", m.Topic, m.Partition, what, balance.FormatBytes(m.Copied), balance.FormatBytes(m.Bytes))
	})
	if b := s.Balancer; b != nil {
		if b.Progress.Moves > b.Progress.Finished {
			c.Printf("Balancing: %v.\n", b.Progress)
		}
		switch {
		case b.Auto && b.Paused != "":
			c.Printf("Automatic balancing is paused: %s.\n", b.Paused)
		case b.Auto:
			c.Printf("Automatic balancing is on.\n")
		default:
			c.Printf("Automatic balancing is off.\n")
		}
	}
	return nil
}

// someTopics names the first topics of a list.
func someTopics(topics []string) string {
	if more := len(topics) - mostListed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(topics[:mostListed], ", "), more)
	}
	return strings.Join(topics, ", ")
}

func diskText(d balance.Dir) string {
	switch {
	case d.Offline:
		return d.Path + " offline"
	case d.Total == 0:
		return d.Path
	case d.Cordoned:
		return fmt.Sprintf("%s %d%% cordoned", d.Path, d.UsedPercent())
	}
	return fmt.Sprintf("%s %d%%", d.Path, d.UsedPercent())
}

// printSome prints the beginning of a list under a heading, unless it is empty.
func printSome[T any](c *cli.Call, heading string, list []T, most int, line func(T) string) {
	if len(list) > 0 {
		c.Printf("%s (%d):\n", heading, len(list))
	}
	for _, item := range list[:min(len(list), most)] {
		c.Printf("  %s\n", line(item))
	}
	if len(list) > most {
		c.Printf("  and %d more; --output json lists all\n", len(list)-most)
	}
}
