package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"barnabas/internal/backup/backupreq"
	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/operation"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// recheckAfter lets the metadata catch up with the leaders.
const recheckAfter = 500 * time.Millisecond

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
	Backup     *backupreq.Status    `json:"backup,omitempty"`
	Moves      []MoveStatus         `json:"moves"`
	Balancer   *mover.Status        `json:"balancer"` // nil under a Kafka controller, or without one
	// Findings are the problems and warnings in full, with their codes and remedies.
	Findings []Finding `json:"findings"`

	Report *survey.Report `json:"-"`

	// contradicted is set if the brokers listed no problem, and the metadata then showed unhealthy partitions.
	contradicted bool
}

// BrokerStatus is a broker and its load.
type BrokerStatus struct {
	ID       int32         `json:"id"`
	Address  string        `json:"address"`
	Rack     string        `json:"rack"`
	State    string        `json:"state"` // up, cordoned or down
	Release  string        `json:"release,omitempty"`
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

// DescribeStatus collects the state of a cluster. If only the details fail, it returns the verdict
// and the problems with the error.
func DescribeStatus(ctx context.Context, k *kgo.Client) (*ClusterStatus, error) {
	s, err := describeOnce(ctx, k)
	if err != nil || !s.contradicted {
		return s, err
	}
	// The two were read at different moments, and the metadata lags behind the leaders.
	pacing.Sleep(ctx, recheckAfter)
	return describeOnce(ctx, k)
}

func describeOnce(ctx context.Context, k *kgo.Client) (*ClusterStatus, error) {
	report, err := survey.Fetch(ctx, k)
	if err != nil {
		return nil, err
	}
	s := &ClusterStatus{
		Report: report, Controller: report.Controller,
		Brokers: []BrokerStatus{}, Unhealthy: []UnhealthyPartition{}, Moves: []MoveStatus{},
	}
	err = s.addDetails(ctx, k)
	if err != nil {
		report.AddFailure("the cluster could not be described in full: " + operation.ErrorText(err))
	}
	s.Summarize()
	return s, err
}

// addDetails adds the figures and lists. Of these, only unhealthy partitions can change the verdict.
func (s *ClusterStatus) addDetails(ctx context.Context, k *kgo.Client) error {
	c, err := s.Report.Snapshot(ctx, k)
	if err != nil {
		return err
	}
	s.Partitions = len(c.Partitions)
	s.addBrokers(c)
	s.addLastAddresses(ctx, k)
	s.addMoves(c)
	if err := s.addPartitions(ctx, k, c); err != nil || !s.Report.HasWorkingController() {
		return err
	}
	client := mover.Client{Kafka: k}
	if s.Quorum, err = client.Quorum(ctx, c); err != nil {
		return err
	}
	if s.Balancer, err = client.Status(ctx); s.Balancer == nil {
		return err
	}
	s.Balancer.Problems = nil // they are among the findings
	s.Backup, err = DescribeBackup(ctx, k, s.Controller)
	return err
}

// DescribeBackup returns nil if the cluster neither has a backup nor was restored from one.
func DescribeBackup(ctx context.Context, k *kgo.Client, controller int32) (*backupreq.Status, error) {
	var status backupreq.Status
	err := command.Call(ctx, k.Broker(int(controller)).Request, backupreq.StatusCommand, struct{}{}, &status)
	if errors.Is(err, command.ErrUnsupported) {
		return nil, nil
	}
	if err != nil || (!status.Enabled && status.Paused == 0) {
		return nil, err
	}
	return &status, nil
}

func (s *ClusterStatus) addBrokers(c *balance.Cluster) {
	s.Brokers = make([]BrokerStatus, len(c.Brokers))
	byID := map[int32]*BrokerStatus{}
	described := map[string]bool{}
	for _, p := range c.Partitions {
		described[p.Topic] = true
	}

	for i, b := range c.Brokers {
		s.Brokers[i] = BrokerStatus{ID: b.ID, Address: b.Address, Rack: b.Rack, State: "up", Dirs: append([]balance.Dir{}, b.Dirs...)}
		s.Brokers[i].Release = s.Report.Node(b.ID).Release
		byID[b.ID] = &s.Brokers[i]
		for j, d := range b.Dirs {
			// DescribeLogDirs also names the topics that the caller may not describe.
			s.Brokers[i].Dirs[j].DamagedTopics = slices.DeleteFunc(d.DamagedTopics, func(topic string) bool { return !described[topic] })
		}
		if !b.Alive {
			s.Brokers[i].State = "down"
		} else if b.Cordoned {
			s.Brokers[i].State = "cordoned"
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

// addLastAddresses says which machine to start for a broker that is down, if the controller remembers it.
func (s *ClusterStatus) addLastAddresses(ctx context.Context, k *kgo.Client) {
	lacksAddress := func(b BrokerStatus) bool { return b.Address == "" }
	if !slices.ContainsFunc(s.Brokers, lacksAddress) || !s.Report.HasWorkingController() {
		return
	}
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true
	response, err := request.RequestWith(ctx, k.Broker(int(s.Controller)))
	if err != nil {
		return // Kafka before 2.8 lacks the request
	}
	for _, known := range response.Brokers {
		i := slices.IndexFunc(s.Brokers, func(b BrokerStatus) bool { return b.ID == known.NodeID && lacksAddress(b) })
		if i >= 0 && known.Host != "" {
			s.Brokers[i].Address = net.JoinHostPort(known.Host, fmt.Sprint(known.Port))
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

// addPartitions lists those that are unhealthy or depend on one rack.
func (s *ClusterStatus) addPartitions(ctx context.Context, k *kgo.Client, c *balance.Cluster) error {
	var topics []string
	var unhealthy []balance.Partition
	for i := range c.Partitions {
		if p := &c.Partitions[i]; survey.PartitionState(p, 0) != "" {
			unhealthy = append(unhealthy, *p)
			topics = append(topics, p.Topic)
		}
	}
	exposures := balance.Exposures(c)
	for _, e := range exposures {
		topics = append(topics, e.Topic)
	}
	minISR, err := s.Report.MinISR(ctx, k, topics)
	s.addUnhealthy(unhealthy, minISR)
	for _, e := range exposures {
		if least := max(minISR[e.Topic], 1); survey.StopsWithoutRack(e, least) {
			s.Exposed = append(s.Exposed, ExposedPartition{e.Topic, e.Partition.Partition, e.Replicas, e.Rack, e.Survivors, least})
		}
	}
	slices.SortStableFunc(s.Exposed, func(a, b ExposedPartition) int { return survey.CompareTopics(a.Topic, b.Topic) })
	return err
}

// addUnhealthy lists partitions, and keeps the verdict from calling them healthy.
func (s *ClusterStatus) addUnhealthy(unhealthy []balance.Partition, minISR map[string]int) {
	for i := range unhealthy {
		p := &unhealthy[i]
		state := survey.PartitionState(p, minISR[p.Topic])
		s.Unhealthy = append(s.Unhealthy, UnhealthyPartition{p.Topic, p.Partition, state, survey.SettledReplicas(p), p.ISR})
	}
	if len(unhealthy) > 0 && s.Report.State() == survey.Healthy {
		s.contradicted = true
		s.Report.AddPartitions(unhealthy, minISR)
	}
	// By name, the worst state comes first.
	slices.SortStableFunc(s.Unhealthy, func(a, b UnhealthyPartition) int {
		return cmp.Or(strings.Compare(a.Problem, b.Problem), survey.CompareTopics(a.Topic, b.Topic))
	})
}

// Finding is a problem in the JSON output of a command.
type Finding struct {
	survey.Finding
	// CommandLine is the remedy's command with the user's own connection options.
	CommandLine string `json:"command_line,omitempty"`
	Runbook     string `json:"runbook"`
}

// WithCommandLines completes the remedies for a user of a connection.
func WithCommandLines(findings []survey.Finding, connection problem.Connection) []Finding {
	all := make([]Finding, len(findings))
	for i, f := range findings {
		all[i] = Finding{f, f.Remedy.CommandLine(connection), survey.Runbook(f.Code)}
	}
	return all
}

// Summarize fills in State, Problems and Warnings.
func (s *ClusterStatus) Summarize() {
	s.State = s.Report.State()
	s.Problems = s.Lines(s.Report.Active(), len(s.Unhealthy))
	s.Warnings = nil
	for _, f := range s.Report.Active() {
		if f.Severity == problem.Warning {
			s.Warnings = append(s.Warnings, f.Cause)
		}
	}
}

// Lines describes the findings that are worse than warnings, which concern a number of unhealthy
// partitions. Those get one line for all topics, since Unhealthy and Exposed list them.
func (s *ClusterStatus) Lines(findings []survey.Finding, partitions int) []string {
	lines := []string{}
	var unhealthy, exposed bool
	for _, f := range findings {
		switch {
		case f.Severity == problem.Warning:
		case f.IsPartitionState() && !f.Hidden && len(s.Unhealthy) > 0:
			unhealthy = true
		case f.IsRackExposure() && !f.Hidden && len(s.Exposed) > 0:
			exposed = true
		default:
			lines = append(lines, f.Cause)
		}
	}
	if exposed {
		line := fmt.Sprintf("the loss of one rack would stop %d partitions; barnabas rebalance spreads them better", len(s.Exposed))
		lines = append(lines, line)
	}
	if unhealthy && partitions == 1 {
		lines = append(lines, "1 partition is unhealthy")
	} else if unhealthy && partitions > 1 {
		lines = append(lines, fmt.Sprintf("%d partitions are unhealthy", partitions))
	}
	return lines
}
